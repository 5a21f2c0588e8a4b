"""The impacts that a drain or an upgrade shows, and when each ends."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.failures.outage.effects import DrainOutage, UnselectedPods
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.mechanisms import FailureSite, MechanismFinder
from gxsim.analysis.questions.drain.blockers import (
    LOST_VOTER,
    NO_CAPACITY,
    PREEMPTED,
)
from gxsim.analysis.questions.drain.downtime import API_SERVER
from gxsim.analysis.questions.drain.drain_plan import DrainPlan
from gxsim.analysis.questions.drain.evictions import NEVER, NOT_ON_UNCORDON, UNCORDON
from gxsim.analysis.questions.drain.fixes import DrainRecords, list_notable_impacts
from gxsim.analysis.questions.drain.impacts import TRAFFIC_KINDS
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
from gxsim.kube.state import pod_workload_key
from gxsim.report.common.risk import Risk
from gxsim.report.failures.event_risks import EventRisks
from gxsim.report.failures.impact_rows import (
    ImpactRow,
    describe_row,
)
from gxsim.report.failures.impacts import (
    TITLES,
    entry_point_name,
)
from gxsim.report.text.formatting import listed
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    SERVICE,
    service_vertex,
)
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.node_pools import uncertain_workloads

Plan = DrainPlan | UpgradePlan


UNTIL = {UNCORDON: "until uncordon", NOT_ON_UNCORDON: "even after uncordon", NEVER: "permanently"}
WHILE_BLOCKED = "plus the time that the drain is blocked"


def has_unknown_recovery(plan: Plan, service: str) -> bool:
    """Return True if a pod of *service* may come back through an owner or a node pool that is not simulated."""
    pods = plan.affected_pods.endpoints.get(service, ())
    if any(row.cause == Cause.UNSIMULATED_OWNER and row.pod in pods for row in plan.obstacles.records()):
        return True
    workloads = map(plan.affected_pods.workloads.get, pods)
    return not uncertain_workloads(plan.pool_refusals).isdisjoint(workloads)


def outage_end(plan: Plan, service: str = "") -> str:
    """Say when an outage ends that is still ongoing at the end of the simulation, such as ``until repair``.

    *service* names the Service that is down. Without it, the phrase covers the whole drain or upgrade.
    """
    if has_unknown_recovery(plan, service):
        return "for an unknown time"
    if isinstance(plan, UpgradePlan):
        return "until repair"
    if service and service_vertex(service) in plan.still_refused:
        return UNTIL[NOT_ON_UNCORDON]
    ends = {row.service: row.until for row in plan.services.records()}
    loses_voters = any(obstacle.cause == LOST_VOTER for obstacle in plan.obstacles.records())
    lacks_quorum = any(group.downtime.is_permanent for group in plan.observed.quorums)
    needs_voters = ends.get(service) == UNCORDON and loses_voters and lacks_quorum
    if ends.get(service) and not needs_voters:
        return UNTIL[ends[service]]
    may_last = loses_voters or not {NOT_ON_UNCORDON, NEVER}.isdisjoint(ends.values())
    return "until uncordon or longer" if may_last else UNTIL[UNCORDON]


def affected_name(impact: Impact) -> str:
    """Name the object of *impact*, such as ``shop/web``, ``API server`` or ``pay.example.com``."""
    if is_route(impact):
        return entry_point_name(impact)
    if impact.vertex == CONTROL_PLANE:
        return API_SERVER
    return TITLES[impact.object.kind].format(impact.name) if impact.object.kind in TRAFFIC_KINDS else impact.name


def lasts_while_blocked(impact: Impact) -> bool:
    """Return True if the outage of *impact* goes on for as long as the drain is blocked."""
    return isinstance(impact.payload, DrainOutage | UnselectedPods) and bool(impact.payload.blocked_nodes)


def outage_end_of(plan: Plan, impact: Impact) -> str:
    """Say when the permanent outage in *impact* ends, such as ``until uncordon``."""
    if impact.object.kind == SERVICE or is_route(impact):
        return outage_end(plan, str(impact.dependency) if is_route(impact) else impact.name)
    is_denied = isinstance(plan, DrainPlan) and impact.vertex in plan.still_refused
    return UNTIL[NOT_ON_UNCORDON] if is_denied else outage_end(plan)


class DrainWording:
    """Words the harmful ``impacts`` of *plan*, which *judge* has judged."""

    def __init__(self, plan: Plan, judge: Judge):
        self._plan, self._mechanisms = plan, MechanismFinder(judge, FailureSite())
        self.impacts, self._state = list_notable_impacts(plan), judge.classifier.state
        self._blocking_pods = {obstacle.pod for obstacle in plan.obstacles.records() if obstacle.blocks}

    def describe(self, impact: Impact) -> ImpactRow:
        """Word *impact*, with what ends it if it outlasts the drain."""
        end = outage_end_of(self._plan, impact) if impact.is_permanent else ""
        if impact.is_permanent and min(impact.downtimes_s) < math.inf:
            end += " in some runs"
        row = describe_row(impact, end, self._mechanisms.of_impact(impact), self._plan.beginning)
        if not (impact.is_permanent or impact.is_preexisting):  # a wait for a node or an eviction has a duration too
            row = replace(row, downtimes_s=impact.downtimes_s)
        if impact.obstacle and impact.missing_pods:
            is_pending = impact.obstacle.cause in (NO_CAPACITY, PREEMPTED, Cause.VOLUME, Cause.VOLUME_ZONE)
            effect = f"a pod is {'Pending' if is_pending else 'missing'} {UNTIL[impact.obstacle.until]}"
            if impact.obstacle.pod in self._blocking_pods:  # no outage reports it, since the run never evicts it
                state = self._state
                pods = sum(pod_workload_key(state, pod) == impact.name for pod in state.bound_pods().tolist())
                if pods == 1:
                    effect = f"it is down {UNTIL[impact.obstacle.until]}"
                effect = f"once evicted, {effect}"
            return replace(row, effect=effect)
        if lasts_while_blocked(impact) and not impact.is_pause:
            return replace(row, remark=WHILE_BLOCKED)
        return row


class DrainRisks(EventRisks):
    """The risks of *plan*, whose impacts are *judged*. ``all`` includes those that a recovery target allows."""

    def __init__(self, plan: Plan, judged: Assessment):
        self.wording = DrainWording(plan, judged.judge)
        super().__init__(DrainRecords(plan, judged), self.wording.describe)


def describe_safeguards(plan: Plan, risks: Sequence[Risk]) -> Iterator[str]:
    """Yield a warning if *plan* is blocked, and unblocking it sets off lost data or a lasting outage in production."""
    lasting = (risk for risk in risks if risk.stake.loses_data or risk.stake.is_permanent)
    names = list(dict.fromkeys(risk.short_name for risk in lasting if not risk.stake.is_minor))
    if names and plan.is_blocked:
        yield f"Unblocking the drain does not make it safe, so fix {listed(names, 3)} first."
