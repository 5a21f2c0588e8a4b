"""The risks of ``lose``, and its table ``fixes``."""

from collections.abc import Callable, Iterator

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.quorum_loss import find_kept_quorums
from gxsim.analysis.failures.targets.event_risks import EventRecords
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.failure_trials import AskedEvent, EventOutcome, FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import PENDING_PODS, RiskFixes, build_manual_finding, build_other_findings
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.commands.failures.lose.immediate_impact import ImmediateImpact
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.model.base.object_ref import CLUSTER
from gxsim.model.k8s.names import name_in
from gxsim.simulation.dependencies.graph import CONTROL_PLANE
from gxsim.simulation.dependencies.outages import OutageKind
from gxsim.util.units import listed

LOST_VOTERS, LONGHORN_DISKS = "lost voters", "Longhorn disks"  # the subjects of fixes that belong to no risk
ADD_DISK = "Add or enlarge a Longhorn disk on a node that has no replica of these volumes"
# These are no risks of their own. A report sums them up.
SUMMARISED_EFFECTS = frozenset(
    {Effect.FAILS_OVER, Effect.LOSES_VOTER, Effect.UNKNOWN_PLACEMENT, Effect.STARTS_EMPTY, Effect.LEAVES_FILES}
)


def list_notable_impacts(result: LossAnswer) -> list[Impact]:
    """Return the impacts of *result* that are reported one by one."""
    assert result.judged is not None
    missed = (judgement.impact for judgement in result.judged.judgements if judgement.status is Status.VIOLATED)
    slow = {impact.object for impact in missed if impact.effect is Effect.FAILS_OVER and not impact.dependency}
    return [
        impact
        for impact in result.impacts
        if _is_notable(impact) or (impact.effect is Effect.FAILS_OVER and impact.object in slow)
    ]


def _is_notable(impact: Impact) -> bool:
    if impact.is_preexisting or impact.object == CLUSTER:
        return impact.vertex == CONTROL_PLANE or (impact.is_incident and impact.outage is not None)
    if impact.effect in (Effect.DOWN, Effect.AT_RISK):
        return impact.outage is not None or (impact.effect is Effect.AT_RISK and is_route(impact))
    if isinstance(impact.payload, MissingPods) and impact.payload.is_outage:  # the outage of its Service says so
        return False
    if impact.is_undecided_failover:
        return impact.dependency is None
    is_harmless = impact.verdict is Verdict.OK and not impact.is_downtime
    return not (is_harmless or impact.effect in SUMMARISED_EFFECTS or is_race(impact))


def find_loss_risks(result: LossAnswer | ImmediateImpact) -> EventRecords:
    """Return the risks of *result*. A member of a group that keeps its quorum is none."""
    assert result.judged is not None
    if isinstance(result, ImmediateImpact):
        return EventRecords(result.impacts, result.judged)
    kept = {quorum.group for quorum in find_kept_quorums(result.health, result.lost_s, result.impacts)}
    impacts = list_notable_impacts(result)
    impacts = [item for item in impacts if item.effect is not Effect.LOSES_MEMBER or item.dependency not in kept]
    return EventRecords(impacts, result.judged)


def list_lost_voters(result: LossAnswer) -> list[str]:
    """Name the Raft members that lose their log, although their group keeps its quorum."""
    lost_quorums = {outage.name for outage in result.outages if outage.kind is OutageKind.QUORUM}
    return [name_in(voter.pod) for voter in result.lost_voters.records() if voter.group not in lost_quorums]


def find_immediate_fixes(result: ImmediateImpact, _budget: TrialBudget | None) -> list[Fix]:
    """Return the fixes of *result*. Without Nodes, none can be tried."""
    assert result.judged is not None
    return RiskFixes(find_loss_risks(result).open, result.judged, Adviser(result.judged.judge)).find()


def find_loss_fixes(
    result: LossAnswer,
    start: SimulationStart,
    lose_again: Callable[[SimulationStart], LossAnswer],
    budget: TrialBudget | None,
    *,
    is_brief: bool,
) -> list[Fix]:
    """Return the fixes of *result*, which is about the cluster at *start*. No fix prevents a failure of pods."""
    assert result.judged is not None
    risks, failure, trials = find_loss_risks(result).open, result.unavailability, None
    if all(target.nodes for target in result.targets):
        event = AskedEvent(_summarise(result), lambda changed: _summarise(lose_again(changed)), failure)
        sweep = FailureSweep(start, duration_s=result.duration_s, tolerance=result.judged.judge.suite.error_tolerance)
        trials = FailureTrials(result.judged, start, sweep, event)
    for_pending = result.propose_for_pending()
    proposals = {}
    for risk in risks:  # one set of nodes takes the pods of all these workloads
        if for_pending and risk.impacts[0].missing_pods and str(risk.subject) in for_pending.workloads:
            proposals[risk.key] = for_pending
    adviser = Adviser(result.judged.judge, event=failure, for_pending=for_pending, budget=budget)
    fixes = RiskFixes(risks, result.judged, adviser, trials, budget, proposals, result.advice, is_brief)
    others = list(_list_other_findings(result, fixes))
    if for_pending and not (proposals or fixes.has_block_for(for_pending)):
        others += build_other_findings(PENDING_PODS, [for_pending], adviser)
    return fixes.find(others)


def _summarise(result: LossAnswer) -> EventOutcome:
    assert result.judged is not None
    return EventOutcome(result.judged, result.impacts, result.verdict)


def _list_other_findings(result: LossAnswer, fixes: RiskFixes) -> Iterator[TrialFinding]:
    yield from fixes.list_pool_findings(result.pools.pool_refusals)
    if result.local_data.unrestored_volumes:
        yield build_manual_finding(LONGHORN_DISKS, ADD_DISK)
    if voters := list_lost_voters(result):
        yield build_manual_finding(LOST_VOTERS, f"If it happens, remove and re-add {listed(voters, 2)}")
    yield from fixes.list_race_findings(result.races)
