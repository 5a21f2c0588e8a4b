"""Record why a drain takes down a Service or workload. The run itself only shows that its last pod stopped.

One cause is a drain that cordons every node of the only pool that some pods may use.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace

from msgspec import structs

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.roles import explain_failover, explain_switchovers
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.usable_nodes import find_usable_nodes
from gxsim.analysis.questions.drain.blockers import WITHOUT_NODE, Obstacle
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import get_service_table
from gxsim.loader.node_pools.membership import Pool, find_pools
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, ReasonCode

# The reasons of a run that say no more than that pods stopped.
SYMPTOM_CODES = (ReasonCode.BECAUSE, ReasonCode.FROM_THE_START, ReasonCode.UNREPLICATED_DATA)
ONE_AT_A_TIME = (
    "To upgrade the pool, replace one node at a time: gxsim drain pool/{pool} --all --surge 1. "
    "To retire it, first let these pods select or tolerate other nodes"
)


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


def find_drained_pools(state: ClusterState, drained: Collection[int]) -> list[Pool]:
    """Return the pools of several nodes that are all among the rows *drained*."""
    if len(drained) < 2:
        return []
    return [pool for pool in find_pools(state) if len(pool.nodes) > 1 and set(pool.nodes).issubset(drained)]


def find_pool_name(state: ClusterState, drained: Collection[int]) -> str:
    """Return the name of the pool that consists of the rows *drained*, or "" if there is none."""
    pools = find_drained_pools(state, drained)
    return next((pool.name for pool in pools if len(pool.nodes) == len(drained)), "")


def with_pool_causes(
    obstacles: Sequence[Obstacle], state: ClusterState, drained: Collection[int], final_state: ClusterState
) -> list[Obstacle]:
    """Give that cause, and its fix, to the *obstacles* whose pods may only run in a pool that is *drained* whole."""
    pools = find_drained_pools(state, drained)
    if not pools:
        return list(obstacles)
    rows = {final_state.pod_key(pod): pod for pod in range(len(final_state.pod_names))}
    explained = []
    for obstacle in obstacles:
        if obstacle.cause in WITHOUT_NODE and not obstacle.remedy and obstacle.pod in rows:
            usable = find_usable_nodes(state, final_state.template_of(rows[obstacle.pod]))
            # A pod that may use only one node would wait for it in an upgrade too.
            if pool := next((pool for pool in pools if len(usable) > 1 and usable.issubset(pool.nodes)), None):
                why = Reason(ReasonCode.POOL_DRAINED, pool.name)
                obstacle = structs.replace(obstacle, why=why, remedy=_propose_upgrade(pool.name))
        explained.append(obstacle)
    return explained


def propose_for_drained_pool(impact: Impact) -> Proposal | None:
    """Return the fix for *impact* if no node of its pool is left. A replica would stay Pending too."""
    if isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.POOL_DRAINED:
        return _propose_upgrade(impact.reason.object)
    return None


def _propose_upgrade(pool: str) -> Proposal:
    return Proposal.from_text(ONE_AT_A_TIME.format(pool=pool))
