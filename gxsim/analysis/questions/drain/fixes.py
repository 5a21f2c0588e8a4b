"""The risks of a drain or an upgrade, and its table ``fixes``."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.fix_table import Fix
from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import count_work, estimate_work
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, UnselectedPods
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.races import races_in_namespace
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.event_risks import EventRecords
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.risk_records import RiskRecord
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm, find_severe_impacts
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.fixes.advice.advice_tables import AdviceTables, with_fixes
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.failure_trials import AskedEvent, EventOutcome, FailureTrials
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.advice.risk_fixes import RiskFixes
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, choose_budget
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.questions.drain.causes import find_cause_of_blockage, propose_for_drained_pool
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan, propose_for_upgrade
from gxsim.model.base.object_ref import CLUSTER
from gxsim.simulation.dependencies.graph import ENTRY

MIN_UPGRADE_RUNS = 4  # assumed: its other timings and scheduling orders cost at least as much as this many runs

Plan = DrainPlan | UpgradePlan
DrainAgain = Callable[..., Plan]  # takes the start of a cluster, and for a drain optionally other ``nodes``


class DrainRecords(EventRecords):
    """The risks of *plan*, whose impacts are *judged*."""

    def __init__(self, plan: Plan, judged: Assessment):
        super().__init__(_without_consequences(plan, list_notable_impacts(plan)), judged)

    @property
    def open(self) -> list[RiskRecord]:
        return _join_quorums(super().open)

    def _build(self, impacts: Sequence[Impact]) -> RiskRecord:
        """Mark the risk with its severe harm, unless an exception accepts it."""
        risk = super()._build(impacts)
        if risk.stake.status <= Status.ACCEPTED or risk.stake.urgency is Urgency.BLOCKS_DRAIN:
            return risk
        state = self.assessment.judge.classifier.state
        harms = [classify_severe_harm(state, impact) for impact in risk.impacts]
        harms += (severe.harm for severe in find_severe_impacts(state, risk.dependants))
        harm = max(filter(None, harms), default=None)
        # A drain deletes the data in an emptyDir without any failure, so that leads its tier.
        deletes_data = not harm and risk.stake.urgency is Urgency.EPHEMERAL_DATA_LOSS
        urgency = Urgency.DATA_LOSS if deletes_data or harm is SevereHarm.LOST_DATA else risk.stake.urgency
        return replace(risk, stake=replace(risk.stake, severe_harm=harm, urgency=urgency))


def list_notable_impacts(plan: Plan) -> list[Impact]:
    """Return the impacts of *plan* that are reported one by one."""
    impacts = []
    for impact in plan.impacts:
        is_harmless = impact.verdict is Verdict.OK and not (impact.is_side_effect or impact.object.kind == ENTRY)
        if not (is_harmless or impact.object == CLUSTER or is_race(impact)):
            impacts.append(impact)
    return impacts


def with_drain_fixes[AnyPlan: (DrainPlan, UpgradePlan)](
    plan: AnyPlan, drain_again: DrainAgain, pod_order: int, *, is_brief: bool
) -> AnyPlan:
    """Return *plan* with its fixes, which are tried on first access. Its input has this *pod_order*."""
    advice = plan.advice
    assert isinstance(advice, AdviceTables)
    assert advice.start is not None
    start, run_work = advice.start.in_order(pod_order), count_work(advice.health.timeline)
    if isinstance(plan, UpgradePlan):  # once a fix has unblocked it, it drains every node, and in several orders
        run_work = max(run_work, MIN_UPGRADE_RUNS * len(start.state.nodes) * estimate_work(start.state))
    fixes = LazyFixes(
        partial(_find_fixes, plan, start, drain_again, run_work, is_brief=is_brief and not advice.advise), advice.advise
    )
    return replace(plan, lazy_fixes=fixes, advice=with_fixes(advice, fixes))


def _find_fixes(
    plan: Plan,
    start: SimulationStart,
    drain_again: DrainAgain,
    run_work: int,
    budget: TrialBudget | None,
    *,
    is_brief: bool,
) -> list[Fix]:
    outcome, nodes, for_pending = _summarise(plan), None, None
    if isinstance(plan, DrainPlan):
        nodes = Unavailability(tuple(start.state.node_index[node.node] for node in plan.nodes.records()))
        for_pending = plan.pending_fix
    event = AskedEvent(
        outcome, lambda changed: _summarise(drain_again(changed)), nodes, partial(_move_drain, drain_again)
    )
    trials = FailureTrials(outcome.judged, start, event=event)
    risks, for_upgrade = DrainRecords(plan, outcome.judged).open, propose_for_upgrade(plan)
    proposals = {}
    for risk in risks:
        impact = risk.impacts[0]
        if not risk.trouble and (proposal := for_upgrade.get(impact.object) or propose_for_drained_pool(impact)):
            proposals[risk.key] = proposal
    adviser = Adviser(outcome.judged.judge, event=nodes, for_pending=for_pending, budget=budget)
    budget = budget or choose_budget(run_work)
    fixes = RiskFixes(risks, outcome.judged, adviser, trials, budget, proposals, plan.advice, is_brief)
    races = races_in_namespace(plan.races, plan.namespace)
    return fixes.find([*fixes.list_pool_findings(plan.pool_refusals), *fixes.list_race_findings(races)])


def _summarise(plan: Plan) -> EventOutcome:
    return EventOutcome(plan.judged, plan.impacts, plan.verdict)


def _move_drain(drain_again: DrainAgain, start: SimulationStart, failure: Failure) -> Sequence[Impact]:
    return drain_again(
        start, nodes=list(map(start.state.node_name, failure.nodes)), selector="", with_range=False
    ).impacts


def _without_consequences(plan: Plan, impacts: Sequence[Impact]) -> list[Impact]:
    """Drop the Pending pods of what stays down anyway, and the blockers that only wait for another blocker."""
    endpoints = set[str]()
    for impact in impacts:
        if impact.verdict is Verdict.PERMANENT_OUTAGE:
            endpoints.update(plan.affected_pods.endpoints.get(impact.name, ()))
            endpoints.update(impact.payload.ready_pods if isinstance(impact.payload, UnselectedPods) else ())
    kept = []
    for impact in impacts:
        is_implied = impact.verdict is Verdict.DEGRADED and impact.obstacle and impact.obstacle.pod in endpoints
        if not (is_implied or find_cause_of_blockage(impact, impacts)):
            kept.append(impact)
    return kept


def _join_quorums(risks: Sequence[RiskRecord]) -> list[RiskRecord]:
    """Give a store that is down the fix of the eviction that breaks its quorum, in place of a risk for that."""
    down = {risk.subject for risk in risks if risk.stake.is_down}
    evictions = {risk.subject: risk for risk in risks if risk.impacts[0].effect is Effect.BREAKS_QUORUM}
    joined = []
    for risk in risks:
        if risk.stake.is_down and (eviction := evictions.get(risk.subject)):
            joined.append(replace(risk, trouble=eviction.origin or eviction.impacts[0]))
        elif not (risk.subject in down and evictions.get(risk.subject) is risk):
            joined.append(risk)
    return joined
