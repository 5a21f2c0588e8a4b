"""The risks and the fixes of a Spot reclaim. Start with ``list_spot_risks``.

A store that a reclaim takes down is a risk of its own. Stateless workloads are often meant to run on Spot nodes, so
they share one piece of advice.
"""

from collections import Counter
from collections.abc import Container, Iterable, Iterator
from functools import partial
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Measure
from gxsim.analysis.base.runs.failures import fail_nodes, spot_failures
from gxsim.analysis.failures.outage.damage import SPOT_POOLS, Damage
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import IMPACTS, Impact
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.risk_records import RiskRecord, build_record
from gxsim.analysis.failures.targets.root_causes import Harm, JudgedFailure, find_root_causes
from gxsim.analysis.failures.targets.stakes import weigh_cause
from gxsim.analysis.failures.targets.tiers import MAX_BLOCKS
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.failure_trials import FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import build_other_findings
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.spot_remedies import is_store, propose_for_spot_only, propose_on_demand
from gxsim.commands.failures.survive.result import Survival
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.k8s.cluster import Workload

SPOT_NODES = "Spot nodes"  # the subject of the shared advice


class SpotRisk(NamedTuple):
    """The *record* of what the *reclaim* of one pool does to the store *workload*, which runs these *pods*."""

    record: RiskRecord
    reclaim: Damage
    workload: Workload
    pods: tuple[int, ...]

    @property
    def key(self) -> str:
        """The name by which ``Fix.subjects`` refers to it."""
        return f"{SPOT_NODES}:{self.workload.key}"


def list_spot_risks(result: Survival) -> list[SpotRisk]:
    """Return the production stores that go down because a reclaim takes several of their pods, worst first."""
    judge, unaccepted = result.judge, result.spot_outages
    if not unaccepted or judge.suite.relaxes:  # With targets, only the failures that they name count.
        return []
    state = judge.classifier.state
    risks: dict[str, SpotRisk] = {}
    for reclaim in result.single_points(SPOT_POOLS):
        failure = JudgedFailure(reclaim.failure.name, None, judge.without_tracking().judge(reclaim.impacts, None))
        for cause in find_root_causes(judge, [failure], lambda judgement: judgement.impact.is_downtime):
            impact = cause.lead.impact
            if cause.harm is not Harm.OUTAGE or impact.dependency or impact not in unaccepted:
                continue
            for workload in filter(is_store, _list_workloads(judge, impact)):
                pods = _list_pods(state, workload)
                # The risk of a single pod is that of its node, which has a block already.
                if sum(state.pod_node[pod] in reclaim.failure.nodes for pod in pods) > 1:
                    record = build_record(judge, [impact], weigh_cause(judge, cause), cause)
                    risks.setdefault(workload.key, SpotRisk(record, reclaim, workload, pods))
    return sorted(risks.values(), key=lambda risk: risk.record.stake.rank)


def list_other_outages(result: Survival) -> list[Impact]:
    """Return the outages of production in a reclaim that no risk accounts for."""
    covered = set[str]()
    for risk in list_spot_risks(result):
        covered.update(risk.record.keys, (judgement.impact.name for judgement in risk.record.dependants))
    return [impact for impact in result.spot_outages if impact.name not in covered]


def list_spot_findings(result: Survival, adviser: Adviser, trials: FailureTrials) -> Iterator[TrialFinding]:
    """Yield the finding of each risk, and then the shared advice."""
    risks = list_spot_risks(result)
    for position, risk in enumerate(risks):
        impact, measures = risk.record.impacts[0], list[Measure]()
        if impact.downtime_s and position < MAX_BLOCKS:
            measure = Measure(IMPACTS.name, "downtime_s", (("object", impact.name), ("failure_kind", SPOT_POOLS)))
            before_s = _find_downtime_s(impact.name, result.single_points(SPOT_POOLS))
            measures.append(trials.track(measure, before_s, partial(_reclaim_again, impact.name, risk.workload)))
        proposal = propose_on_demand(trials.start.state, trials.start.case.model, risk.workload, risk.pods)
        yield TrialFinding((risk.key,), tuple(measures), adviser.list_candidates([proposal]))
    with_block = {risk.workload.key for risk in risks}
    yield from build_other_findings(SPOT_NODES, [_propose_for_others(result, with_block)], adviser)


def _reclaim_again(name: str, workload: Workload, sweep: FailureSweep) -> float:
    """Return the downtime of *name* in the worst reclaim. It is inf if the fix itself has taken that down.

    A fix that gathers the pods of *workload* on one node only moves the risk, so the failure of that node counts too.
    """
    if name in sweep.down_now:
        return inf
    state = sweep.start.state
    hosts = Counter(int(state.pod_node[pod]) for pod in _list_pods(state, workload))
    crowded = [fail_nodes(state, [node]) for node, pods in hosts.most_common(1) if pods > 1]
    return _find_downtime_s(name, map(sweep.evaluate, [*spot_failures(state), *crowded]))


def _list_pods(state: ClusterState, workload: Workload) -> tuple[int, ...]:
    return tuple(pod for pod in state.bound_pods().tolist() if pod_workload_key(state, pod) == workload.key)


def _find_downtime_s(name: str, reclaims: Iterable[Damage]) -> float:
    outages = (impact for reclaim in reclaims for impact in reclaim.impacts if impact.name == name and impact.is_down)
    return max((inf if impact.downtime_s is None else impact.downtime_s for impact in outages), default=0.0)


def _propose_for_others(result: Survival, with_block: Container[str]) -> Proposal | None:
    """Return the fix for what else goes down in a reclaim, if no replica or spread could avoid that."""
    judge = result.judge
    down = (impact for damage in result.single_points(SPOT_POOLS) for impact in damage.felt if not impact.dependency)
    ranked = sorted(down, key=lambda impact: judge.importance.of(impact.object).rank)
    # A fix for a test environment would seem to answer the outage in production.
    important = [impact for impact in ranked if not judge.importance.of(impact.object).is_minor] or ranked
    workloads = (workload for impact in important for workload in _list_workloads(judge, impact))
    others = [workload for workload in workloads if workload.key not in with_block]
    proposal = propose_for_spot_only(judge.classifier.state, others)
    return proposal.rename(judge.applications.deployment_keys) if proposal else None


def _list_workloads(judge: Judge, impact: Impact) -> list[Workload]:
    return list(filter(None, map(judge.applications.find_workload, judge.applications.workloads(impact.object))))
