"""Record why a drain takes down a Service or workload. The run itself only shows that its last pod stopped."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.roles import explain_failover, explain_switchovers
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.state.selection import get_service_table
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, ReasonCode

# The reasons of a run that say no more than that pods stopped.
SYMPTOM_CODES = (ReasonCode.BECAUSE, ReasonCode.FROM_THE_START, ReasonCode.UNREPLICATED_DATA)


class DrainCauses:
    """Explains the outages in the *run* of a drain or an upgrade. *stopped* are the impacts on pods that stay down."""

    def __init__(self, run: ObservedRun, stopped: Iterable[Impact]):
        self._run, self._start = run, run.start.state
        self._obstacles = {impact.obstacle.pod: impact.obstacle for impact in stopped if impact.obstacle}

    def record(self, impact: Impact) -> Impact:
        """Return *impact* with the cause as its reason, if it is a Service or workload that lacks its own pods."""
        has_pods = impact.object.kind == SERVICE or impact.vertex in self._run.health.graph.workloads
        is_own = impact.outage is not None and impact.outage.is_direct and not impact.dependency
        is_symptom = isinstance(impact.reason, Reason) and impact.reason.code in SYMPTOM_CODES
        if not (has_pods and is_own and is_symptom) or impact.is_preexisting:
            return impact
        return replace(impact, reason=self._explain(impact) or impact.reason)

    def _explain(self, impact: Impact) -> Reason | None:
        if impact.object.kind == SERVICE:
            for switchover in explain_switchovers(self._start, self._run.state, {impact.name}).values():
                return switchover
            if label_wait := self._explain_label_wait(impact):
                return label_wait
        pods = self._list_ready_pods(impact)
        for pod in pods:
            obstacle = self._obstacles.get(self._start.pod_key(pod))
            if obstacle is None or not obstacle.why:
                continue
            why = obstacle.why
            if not isinstance(why, Reason):
                why = Reason(ReasonCode.VERBATIM, details={"message": why})
            if why.code is ReasonCode.DRAIN_LOCAL_VOLUME:
                return Reason(ReasonCode.POD_STAYS_WITH_VOLUME, details={"place": f"on {obstacle.node}"})
            if why.code is ReasonCode.POOL_DRAINED:
                return why
            eviction = self._describe_eviction(pods)
            return eviction.also(why) if eviction else why
        eviction = self._describe_eviction(pods)
        if eviction and len(pods) > 1 and not any(pdbs_for_pod(self._start, pod) for pod in pods):
            return eviction.also(Reason(ReasonCode.NO_PDB))
        if pods and all(belongs_to_node(self._start, pod) for pod in pods):
            return Reason(ReasonCode.PODS_STOP_WITH_NODE)
        return eviction

    def _explain_label_wait(self, impact: Impact) -> Reason | None:
        """Return the reason if the Service of *impact* only lacks the label of a leader, while other members serve."""
        service = get_service_table(self._start).by_key.get(impact.name)
        if service is None or impact.outage is None:
            return None
        reason = explain_failover(self._run.health.timeline, service, impact.outage.start_s)
        return reason if reason and reason.code is ReasonCode.LABEL_WAITS_FOR_POD else None

    def _list_ready_pods(self, impact: Impact) -> list[int]:
        """Return the rows of the pods that served before the drain, or of the one whose data no other pod has."""
        is_ready = self._start.pod_active & self._start.pod_ready
        pods = [pod for pod in self._run.health.intrinsic.pods(impact.vertex) if pod < len(is_ready) and is_ready[pod]]
        if isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.UNREPLICATED_DATA:
            return [pod for pod in pods if self._start.pod_names[pod] == impact.reason.object]
        return pods

    def _describe_eviction(self, pods: Sequence[int]) -> Reason | None:
        """State that the drain evicts all *pods*. Return None if it does not."""
        if not pods or not all(pod in self._run.pods_to_evict for pod in pods):
            return None
        code = ReasonCode.ONLY_POD_EVICTED if len(pods) == 1 else ReasonCode.ALL_PODS_EVICTED
        return Reason(code, details={"count": len(pods), "noun": "replica"})


def find_cause_of_blockage(impact: Impact, impacts: Iterable[Impact]) -> Impact | None:
    """Return the blocked pod among *impacts* for whose volume the storage pod of *impact* waits, if it does."""
    if not (impact.obstacle and _awaits_detach(impact)):
        return None
    for other in impacts:
        is_beside = other.obstacle is not None and other.obstacle.node == impact.obstacle.node
        if is_beside and other.effect is impact.effect and not _awaits_detach(other):
            return other
    return None


def _awaits_detach(impact: Impact) -> bool:
    rule = impact.reason.details.get("rule") if isinstance(impact.reason, Reason) else None
    return rule is not None and rule.code is ReasonCode.PDB_AWAITS_DETACH
