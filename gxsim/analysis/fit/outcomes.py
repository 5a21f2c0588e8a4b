"""Describe a cluster after a rescheduling: the pods that lack a node, and those for which pools would add one."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.displaced_pods import is_pinned_to_nodes
from gxsim.analysis.fit.sampling import name_failure
from gxsim.kube.node_pools.repair import assume_repairs
from gxsim.kube.node_pools.scale_up import can_trigger_scale_up, plan_scale_up, record_launch
from gxsim.kube.scheduler import Decision, Framework, SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import PodUsage, host_usage, usable_memory_bytes
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import zone_of
from gxsim.model.spec.model import Model
from gxsim.simulation.reasons import Reason


@dataclass(frozen=True, slots=True, kw_only=True)
class Rescheduling:
    """The cluster after the pods of the unavailable ``nodes`` were rescheduled.

    ``affected_count`` counts the pods that ran on these nodes, and ``staying_count`` those that are not rescheduled.
    ``moved`` pairs each rescheduled pod with its replacement. ``pending`` includes the replacements of preempted pods.
    ``preemptors`` are the replacements that had to wait for others to terminate.
    """

    state: ClusterState
    nodes: tuple[int, ...]
    affected_count: int
    staying_count: int
    moved: tuple[tuple[int, int], ...]
    pending: tuple[Decision, ...]
    preemptors: tuple[int, ...]


class PendingPods(NamedTuple):
    """The indices of the ``pods`` that are Pending in ``state``.

    ``lost`` names the failed nodes or zone, and is empty if the pods are Pending without any failure.
    """

    state: ClusterState
    profile: SchedulerProfile
    pods: list[int]
    lost: str = ""
    zone: str = ""
    nodes: Nodes = ()  # that have failed

    @property
    def workload(self) -> str:
        """The workload of the first Pending pod."""
        return pod_workload_key(self.state, self.pods[0])

    @property
    def reason(self) -> Reason | None:
        """The reason why the first pod is Pending."""
        return pending_reason(Framework(self.state, self.profile).decide(self.pods[0]))

    @property
    def constraints(self) -> frozenset[Constraint]:
        """The constraints that block the first pod."""
        reason = self.reason
        return reason.fit_error.constraints if reason and reason.fit_error else frozenset()

    def without(self, ignored: Collection[str]) -> PendingPods | None:
        """Return the shortage without the pods *ignored* (``namespace/name``), or None if it has no others."""
        pods = [pod for pod in self.pods if self.state.pod_key(pod) not in ignored]
        return self._replace(pods=pods) if pods else None


def describe_shortage(
    state: ClusterState, profile: SchedulerProfile, after: Rescheduling, zone: str
) -> PendingPods | None:
    """Return the pods that are Pending *after* a failure in *state*, or None if there are none."""
    if not after.pending:
        return None
    nodes, pods = after.nodes, [decision.pod for decision in after.pending]
    return PendingPods(after.state, profile, pods, name_failure(state, nodes, zone), zone, nodes)


def pending_reason(decision: Decision) -> Reason | None:
    """Return why the scheduler left the pod Pending, or None if it found a node."""
    return Reason.unschedulable(error) if (error := decision.fit_error) else None


def list_unplaced_pods(after: Rescheduling) -> list[Decision]:
    """Return the decisions on the pods that a failure leaves Pending, except pinned ones. N-1 holds without any."""
    return [decision for decision in after.pending if not is_pinned_to_nodes(after.state, decision.pod, after.nodes)]


def pending_despite_pools(rescheduling: Rescheduling, profile: SchedulerProfile) -> list[Decision]:
    """Return the decisions on those Pending pods of *rescheduling* for which no pool adds or replaces a node."""
    if not (rescheduling.pending and rescheduling.state.cluster.node_pools):
        return list(rescheduling.pending)
    state = state_for_autoscalers(rescheduling, profile)
    awaiting = [pod for launch in state.records.read(PoolActivity).starting for pod in launch.pods]
    pods = [*awaiting, *(decision.pod for decision in rescheduling.pending)]
    refused = plan_scale_up(state, pods, profile, explains=False).refusals
    return [decision for decision in rescheduling.pending if decision.pod in refused]


def state_for_autoscalers(rescheduling: Rescheduling, profile: SchedulerProfile) -> ClusterState:
    """Return a copy of the state after *rescheduling* in which the moved pods run and failed zones are marked.

    A zone counts as down if it had several nodes and all of them are unavailable. Nodes are starting for the pods that
    were Pending before the failure, and in place of the failed nodes that their pools replace.
    """
    state = rescheduling.state
    sizes = Counter(zone_of(node) for node in state.nodes)
    failed = Counter(zone_of(state.nodes[node]) for node in rescheduling.nodes)
    state = state.copy()
    lost_zones = (zone for zone in failed if zone and 1 < failed[zone] == sizes[zone])
    state.records.get_or_create(PoolActivity).lost_zones.update(lost_zones)
    for _, replacement in rescheduling.moved:  # the autoscaler itself may have moved
        state.start(replacement, 0.0)
    displaced = {decision.pod for decision in rescheduling.pending}
    earlier = [pod for pod in state.pending_pods() if pod not in displaced and can_trigger_scale_up(state, pod)]
    for node in plan_scale_up(state, earlier, profile, explains=False).nodes:
        record_launch(state, node.pool, node.offering, 0.0, pods=node.pods)
    assume_repairs(state, rescheduling.nodes)
    return state


def nodes_out_of_memory(rescheduling: Rescheduling, model: Model) -> list[str] | None:
    """List the nodes that receive pods and then lack memory at their peak; None if usage is unknown."""
    state = rescheduling.state
    if not (model.usage or state.cluster.measured.pods or state.cluster.measured.max_memory_bytes):
        return None
    usage, host_bytes = PodUsage(model.usage), host_usage(state, model.host_usage)[:, 1]
    names = []
    for row in sorted({int(state.pod_node[replacement]) for _, replacement in rescheduling.moved}):
        used_bytes = usage.peak_memory_bytes(state, pods_on_nodes(state, [row]))
        if used_bytes > usable_memory_bytes(state.nodes[row], host_bytes[row]):
            names.append(state.nodes[row].name)
    return names
