"""Reschedule the pods of failed or drained nodes, using the scheduler but not the simulation's clock.

``is_reschedulable`` tells whether a pod gets a replacement, and ``simulate_rescheduling`` where the replacements go.
Admission, the retry limits of Jobs and the health of the control plane are not considered. For PDBs, see
``pdb_eviction``.
"""

import heapq
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import combinations, islice
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.runs.control_plane_failures import ControlPlaneFailures
from gxsim.analysis.runs.parallel import Nodes, map_failures
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.volume.ephemeral_claims import create_trial_pod
from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.node_pools.repair import assume_repairs
from gxsim.kube.node_pools.scale_up import can_trigger_scale_up, plan_scale_up, record_launch
from gxsim.kube.scheduler import DEFAULT_PROFILE, Decision, Framework, SchedulerProfile, trial_state
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugin import POD_ADDED
from gxsim.kube.scheduler.plugins.node_affinity import required_nodes
from gxsim.kube.scheduler.plugins.priority_sort import sorted_queue
from gxsim.kube.scheduler.registry import retry_on
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PENDING, PODS, READY, ClusterState, pod_workload_kind
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.usage import PodUsage, host_usage, usable_memory_bytes
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import FitError
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.nodes import allocatable_resources, has_known_size
from gxsim.simulation.results.pod_reasons import owner_blocker, volume_blocker
from gxsim.util.rng import Streams

MAX_NODE_SETS = 64  # default cap on the node failures that a capacity check tries
MAX_FURTHER_POD_COPIES = 3_200_000  # each failure copies the state; this covers 300 nodes of 35 pods
HEADROOM = TableSchema(
    "headroom",
    "How the pods of each node are rescheduled if that node fails",
    (
        Column("node_lost", str, "The failed node", "Without"),
        Column("pods", int, "Pods on it", "Pods"),
        Column("stay_with_node", int, "Pods that are not rescheduled while the node is down", "Stay"),
        Column("to_move", int, "The other pods, which need a new node"),
        Column("placed", int, "Pods for which the scheduler finds a node", "Placed"),
        Column("pending", int, "Pods for which no node fits", "Pending"),
        Column("largest_cpu_percent", float, "Largest share of CPU requested on a remaining node", "Fullest cpu"),
        Column(
            "largest_memory_percent", float, "Largest share of memory requested on a remaining node", "Fullest memory"
        ),
        Column(
            "first_refusal",
            str,
            "The first Pending pod with the scheduler's reason, or why nothing is scheduled",
            "First refusal",
        ),
    ),
)


class NodeDisruption(Enum):
    """How nodes become unavailable.

    FAILURE
        They are unreachable and nobody intervenes. Evicted pods stay Terminating.
    FAILOVER
        As FAILURE, but a pod whose controller waits for it to terminate is force-deleted. Capacity planning assumes
        this, so that StatefulSets have somewhere to go.
    DRAIN
        They are drained or removed. Evicted pods terminate.
    """

    FAILURE = auto()
    FAILOVER = auto()
    DRAIN = auto()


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


def rescheduling_blocker(
    state: ClusterState, pod: int, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> Reason | None:
    """Return why the pod cannot be replaced outside the unavailable nodes, however much capacity is free.

    None means that a replacement reaches the scheduler; ``simulate_rescheduling`` tells whether it fits.
    """
    template = state.template_of(pod)
    if blocker := owner_blocker(state, pod):
        return blocker
    if template.node_name:
        return Reason(ReasonCode.NODE_NAME, template.node_name)
    if blocker := volume_blocker(state, pod, nodes):
        return blocker
    node_name = state.nodes[state.pod_node[pod]].name
    if math.isinf(_eviction_delay_s(state, pod, disruption)):
        return Reason(ReasonCode.TOLERATES_FAILURE, node_name, {"toleration_s": math.inf})
    if disruption is NodeDisruption.FAILURE and _owner_awaits_termination(state, pod):
        return Reason(ReasonCode.STUCK_TERMINATING, node_name)
    return None


def is_reschedulable(
    state: ClusterState, pod: int, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> bool:
    """Return True if the pod has no ``rescheduling_blocker``."""
    return rescheduling_blocker(state, pod, nodes, disruption) is None


def list_reschedulable_pods(
    state: ClusterState, nodes: Collection[int], disruption: NodeDisruption = NodeDisruption.FAILOVER
) -> list[int]:
    """Return the pods of the unavailable *nodes* that get a replacement."""
    return [pod for pod in pods_on_nodes(state, nodes) if is_reschedulable(state, pod, nodes, disruption)]


def list_eviction_waves(
    state: ClusterState, nodes: Collection[int], moving: Sequence[int], disruption: NodeDisruption
) -> list[list[int]]:
    """Group the pods *moving* and the other pods that leave the *nodes* by their time of eviction, earliest first."""
    replaced, waves = set(moving), defaultdict[float, list[int]](list)
    for pod in dict.fromkeys([*moving, *pods_on_nodes(state, nodes)]):
        delay_s = _eviction_delay_s(state, pod, disruption)
        if pod in replaced or (math.isfinite(delay_s) and not belongs_to_node(state, pod)):
            waves[delay_s].append(pod)
    return [pods for _, pods in sorted(waves.items())]


def simulate_rescheduling(
    state: ClusterState,
    nodes: Iterable[int],
    profile: SchedulerProfile = DEFAULT_PROFILE,
    *,
    disruption: NodeDisruption = NodeDisruption.FAILOVER,
    moving: Sequence[int] | None = None,
    ties: Streams | None = None,
    decided: Mapping[int, int] | None = None,
    by_priority: bool = True,
) -> Rescheduling:
    """Evict the pods of the given nodes and schedule their replacements, in a copy of the state.

    Pods that are evicted together are scheduled in queue order. ``moving`` overrides which pods are replaced, and
    breaks ties in that order; by default they are all reschedulable pods of the nodes. ``ties`` breaks the ties
    between nodes and between victims of preemption at random, instead of by name. ``decided`` has the new nodes of the
    first pods in the queue, if an earlier trial has found them. Without ``by_priority``, the scheduler takes each
    replacement as it arrives, in the order of ``moving``.
    """
    unavailable = tuple(nodes)
    affected = pods_on_nodes(state, unavailable)
    if moving is None:
        moving = list_reschedulable_pods(state, unavailable, disruption)
    replaced = set(moving)

    trial = trial_state(state)
    for node in unavailable:
        trial.cordon(node)
        trial.allocatable[node] = 0  # or pods that tolerate everything would move there
        trial.taint(node, replace(UNREACHABLE, effect="NoSchedule"))
        trial.taint(node, UNREACHABLE)
    rescheduler = Rescheduler(trial, profile, () if disruption is NodeDisruption.DRAIN else unavailable, ties)
    rescheduler.decided.update(decided or {})
    for pods in list_eviction_waves(state, unavailable, moving, disruption):
        for pod in pods:
            if trial.pod_exists[pod]:  # an earlier wave may have preempted it
                rescheduler.evict(pod, is_replaced=pod in replaced)
        if not by_priority:
            rescheduler.schedule_arrivals()
        rescheduler.schedule()
    drop_terminating(trial, moving)
    trial.allocatable[list(unavailable)] = state.allocatable[list(unavailable)]
    return Rescheduling(
        state=trial,
        nodes=unavailable,
        affected_count=len(affected),
        staying_count=len(affected) - len(moving),
        moved=tuple((pod, replacement) for pod, replacement in rescheduler.placed.items() if pod in replaced),
        pending=tuple(rescheduler.pending),
        preemptors=tuple(rescheduler.preemptors),
    )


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


class Rescheduler:
    """Evict pods and schedule their replacements, changing the state in place."""

    def __init__(
        self,
        state: ClusterState,
        profile: SchedulerProfile,
        unreachable: Iterable[int] = (),
        ties: Streams | None = None,
    ):
        self._state = state
        self._framework = Framework(state, profile, ties)
        self._unreachable = set(unreachable)
        self._queue: list[int] = []
        self._originals: dict[int, int] = {}  # by replacement
        self.decided: dict[int, int] = {}  # nodes that the scheduler is known to choose, by original pod
        self.placed: dict[int, int] = {}  # bound replacements, by original pod
        self.pending: list[Decision] = []
        self.preemptors: list[int] = []
        self.preemption_errors: list[FitError | None] = []  # why each of them found no node without victims
        self.victims: list[int] = []  # the pods that they preempted

    def add(self, pod: int) -> bool:
        """Bind a new pod, and queue replacements for any that it preempts. Return False if it stays Pending."""
        self._originals[pod] = pod
        return self._schedule_one(pod)

    def reschedule_victims(self) -> list[int]:
        """Schedule the replacements that ``add`` has queued, and return those that stay Pending."""
        self.pending.clear()
        self.schedule()
        return [decision.pod for decision in self.pending]

    def evict(self, pod: int, *, is_replaced: bool) -> None:
        """Evict the pod. On an unreachable node it stays Terminating, and still counts for inter-pod affinity."""
        state = self._state
        if state.pod_node[pod] in self._unreachable and stays_terminating(state, pod, is_replaced=is_replaced):
            state.terminate(pod, LONG_AGO_S)  # past its grace period, so that quotas no longer count it
            state.release_ephemeral_claims(pod)  # the replacement has the same name, and so do its PVCs
        else:
            state.delete(pod)
        original = self._originals.pop(pod, pod)
        self.placed.pop(original, None)
        if is_replaced:
            replacement = _create_replacement(state, pod)
            self._originals[replacement] = original
            self._queue.append(replacement)

    def schedule_arrivals(self) -> None:
        """Schedule the queue in the order of eviction, and queue the pods that are preempted or may fit on a retry."""
        arrivals, self._queue = self._queue, []
        for pod in arrivals:
            self._schedule_one(pod)
        self._queue_retries()

    def schedule(self) -> None:
        """Schedule the queue, then preempted pods, then Pending pods that the new placements may have helped.

        This ends because victims have a lower priority than their preemptor, and each retry follows a placement.
        """
        has_placed = False
        while self._queue:
            queue, self._queue = sorted_queue(self._state, self._queue), []
            for pod in queue:
                has_placed |= self._schedule_one(pod)
            if has_placed and not self._queue:
                self._queue_retries()
                has_placed = False

    def _queue_retries(self) -> None:
        """Queue the Pending pods that the placement of another pod may have helped."""
        self._queue += [decision.pod for decision in self.pending if POD_ADDED in retry_on(decision.plugins)]
        self.pending = [decision for decision in self.pending if POD_ADDED not in retry_on(decision.plugins)]

    def _schedule_one(self, pod: int) -> bool:
        """Bind the pod, preempting others if necessary. Return False if it stays Pending."""
        if (original := self._originals[pod]) in self.decided:
            self._framework.bind(pod, self.decided.pop(original))
            self.placed[original] = pod
            return True
        decision = self._framework.decide(pod)
        if nomination := self._framework.preempt(pod, decision):
            self.preemptors.append(pod)
            self.preemption_errors.append(decision.fit_error)
            self.victims += nomination.victims
            for victim in nomination.victims:
                self.evict(victim, is_replaced=self._state.pod_owner[victim] != NO_OWNER)
            decision = self._framework.decide(pod)
        if decision.scheduled:
            self._framework.bind(pod, decision.node)
            self.placed[self._originals[pod]] = pod
        else:
            self.pending.append(decision)
        return decision.scheduled


def stays_terminating(state: ClusterState, pod: int, *, is_replaced: bool) -> bool:
    """Return True if *pod* remains on its unreachable node once it is evicted, and False if it is force-deleted."""
    return not (is_replaced and _owner_awaits_termination(state, pod))


def drop_terminating(state: ClusterState, pods: Iterable[int]) -> None:
    """Delete replaced *pods* so that callers do not count them twice, unless they keep pods off other nodes."""
    nodes = NodeTable(state)
    for pod in pods:
        if state.pod_exists[pod] and not repels_beyond_node(state.template_of(pod), nodes):
            state.delete(pod, keep_claims=True)


def repels_beyond_node(template: PodTemplate, nodes: NodeTable) -> bool:
    """Return True if the template has required anti-affinity in a topology whose domains span several nodes."""
    return any(nodes.topology(term.topology_key).shared for term in template.pod_anti_affinity.required)


def _eviction_delay_s(state: ClusterState, pod: int, disruption: NodeDisruption) -> float:
    """Return how long the pod tolerates the disruption before it is evicted; inf if it never is."""
    if disruption is NodeDisruption.DRAIN or state.pod_node[pod] == PENDING:
        return 0.0
    return toleration_s(state.template_of(pod).tolerations, [UNREACHABLE])


def _owner_awaits_termination(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's controller creates no replacement while the pod is Terminating."""
    if state.pod_owner[pod] == NO_OWNER:
        return False
    owner = state.owners[state.pod_owner[pod]]
    return owner.kind == "StatefulSet" or (owner.kind == "Job" and replaces_only_failed(owner.workload))


def belongs_to_node(state: ClusterState, pod: int) -> bool:
    """Return True for DaemonSet pods and static pods, which are never evicted and end with their node."""
    return pod_workload_kind(state, pod) == "DaemonSet" or bool(state.details.pod_static[pod])


def pending_reason(decision: Decision) -> Reason | None:
    """Return why the scheduler left the pod Pending, or None if it found a node."""
    return Reason.unschedulable(error) if (error := decision.fit_error) else None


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


def pods_on_nodes(state: ClusterState, nodes: Iterable[int]) -> list[int]:
    """Return the rows of the active pods on the given node rows."""
    is_selected = np.zeros(len(state.nodes) + 1, bool)  # Pending pods index the extra, last entry
    is_selected[list(nodes)] = True
    return np.flatnonzero(state.pod_active & is_selected.take(state.pod_node)).tolist()


def find_stranded_pods(state: ClusterState) -> list[int]:
    """Return the indices of the pods on NotReady nodes that will be evicted and rescheduled."""
    not_ready = np.flatnonzero(state.node_exists & (state.node_ready != READY)).tolist()
    return [pod for pod in pods_on_nodes(state, not_ready) if is_reschedulable(state, pod, not_ready)]


def reschedule_stranded_pods(state: ClusterState, profile: SchedulerProfile) -> ClusterState:
    """Return *state* with the pods of NotReady nodes rescheduled onto the other nodes."""
    stranded = find_stranded_pods(state)
    if not stranded:
        return state
    return simulate_rescheduling(state, np.unique(state.pod_node[stranded]).tolist(), profile, moving=stranded).state


def recreate(state: ClusterState, pod: int) -> int:
    """Delete the pod and return the row of its unscheduled replacement."""
    state.delete(pod)
    return _create_replacement(state, pod)


def _create_replacement(state: ClusterState, pod: int) -> int:
    """Create an unscheduled pod with the name, template, owner and ordinal of *pod*, and return its row."""
    template = state.template_of(pod)
    owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
    return create_trial_pod(state, state.pod_names[pod], template, owner=owner, ordinal=ordinal)


def choose_node_sets(state: ClusterState, size: int, limit: int = MAX_NODE_SETS) -> list[tuple[int, ...]]:
    """List the sets of *size* node rows to fail, provided that a node remains.

    If there are more than *limit* sets, return the *limit* whose failure costs the most capacity. Single nodes include
    the costliest of each kind, because a small pool gets no capacity from the others if it has GPUs or taints, or if
    its pods select a label.
    """
    nodes = np.flatnonzero(state.node_exists).tolist()
    if len(nodes) <= size:
        return []
    if math.comb(len(nodes), size) <= limit:
        return list(combinations(nodes, size))
    cost = _failure_cost(state)
    if size == 1:
        ranked = sorted(nodes, key=lambda node: -cost[node])
        leaders = dict.fromkeys([*_find_first_of_each_kind(state, ranked), *_find_hosts_of_selectors(state, cost)])
        chosen = set(list(dict.fromkeys([*islice(leaders, limit // 2), *ranked]))[:limit])
        return [(node,) for node in ranked if node in chosen]
    costliest = heapq.nlargest(size + limit, nodes, key=lambda node: cost[node])
    return heapq.nlargest(
        limit, combinations(costliest, size), key=lambda node_set: sum(cost[node] for node in node_set)
    )


def _find_first_of_each_kind(state: ClusterState, nodes: Sequence[int]) -> list[int]:
    """Return those of *nodes* that differ from all earlier ones in their taints or in the resources that they have."""
    has_resource, first = state.allocatable > 0, dict[Hashable, int]()
    for node in nodes:
        first.setdefault((has_resource[node].tobytes(), state.nodes[node].taints), node)
    return list(first.values())


def _find_hosts_of_selectors(state: ClusterState, cost: NDArray[np.float64]) -> list[int]:
    """For each set of nodes that pods require, return the costliest node with such a pod. Small sets come first."""
    pods = state.bound_pods()
    pods = pods[np.argsort(-cost[state.pod_node[pods]], kind="stable")]
    _, first_of_template = np.unique(state.pod_template[pods], return_index=True)
    first_by_selector = dict[Hashable, int]()
    for pod in pods[np.sort(first_of_template)].tolist():
        template = state.template_of(pod)
        if (template.node_selector or template.node_affinity) and not belongs_to_node(state, pod):
            first_by_selector.setdefault((*template.node_selector.items(), template.node_affinity), pod)

    node_table, hosts = NodeTable(state), dict[bytes, tuple[int, int]]()
    for pod in first_by_selector.values():
        template = state.template_of(pod)
        is_selected = required_nodes(node_table, template)
        if is_selected is None or is_selected[state.node_exists].all():
            continue
        size = int(np.count_nonzero(is_selected & state.node_exists))
        if size > 1 or not template.names_its_nodes:  # No capacity helps a pod that names its only node.
            hosts.setdefault(is_selected.tobytes(), (size, state.pod_node.item(pod)))
    return [node for _, node in sorted(hosts.values())]


def count_further_failures(state: ClusterState) -> int:
    """Return how many node failures a capacity check may reschedule besides those of ``choose_node_sets``."""
    return MAX_FURTHER_POD_COPIES // max(1, len(state.pod_names))


def _failure_cost(state: ClusterState) -> NDArray[np.float64]:
    """Return each node's allocatable plus requested resources as a share of the cluster.

    The largest of the shares of CPU, memory and pods counts.
    """
    allocatable = state.allocatable[:, [CPU, MEMORY, PODS]].astype(float)
    total = np.maximum(allocatable[state.node_exists].sum(axis=0), 1.0)
    return ((allocatable + state.requested[:, [CPU, MEMORY, PODS]]) / total).max(axis=1)


def node_failure_headroom(
    state: ClusterState, model: Model | None = None, profile: SchedulerProfile = DEFAULT_PROFILE
) -> Table:
    """Tabulate how the pods of each node are rescheduled if that node fails.

    In a large cluster, only the costliest nodes get a row. With a *model*, no pod is placed after a failure that takes
    down the control plane.
    """
    control_plane = ControlPlaneFailures(state, model) if model else None

    def build_row(failed_nodes: Nodes) -> dict[str, Any]:
        rescheduling = simulate_rescheduling(state, failed_nodes, profile, disruption=NodeDisruption.FAILURE)
        if control_plane and (cause := control_plane.explain_outage(failed_nodes)):
            return _headroom_row(replace(rescheduling, state=state, moved=(), pending=())) | {"first_refusal": cause}
        return _headroom_row(rescheduling)

    return HEADROOM.table(map_failures(build_row, choose_single_nodes(state)))


def choose_single_nodes(state: ClusterState) -> list[Nodes]:
    """List the single-node failures to try, in node order. Unlike ``choose_node_sets``, this includes a sole node."""
    return sorted(choose_node_sets(state, 1)) or [
        (node,) for node in range(len(state.nodes)) if state.node_exists[node]
    ]


def _headroom_row(rescheduling: Rescheduling) -> dict[str, Any]:
    """Build the row of the table ``headroom`` for the failure of one node."""
    state = rescheduling.state
    remaining = np.ones(len(state.nodes), bool)
    remaining[list(rescheduling.nodes)] = False
    requested_percent = (
        100.0
        * state.requested[remaining][:, [CPU, MEMORY]]
        / np.maximum(allocatable_resources(state)[remaining, :2], 1)
    )
    largest = requested_percent.max(axis=0) if remaining.any() else np.zeros(2)
    is_known = has_known_size(state)[remaining].all()
    first_pending = rescheduling.pending[0] if rescheduling.pending else None
    return {
        "node_lost": state.nodes[rescheduling.nodes[0]].name,
        "pods": rescheduling.affected_count,
        "stay_with_node": rescheduling.staying_count,
        "to_move": rescheduling.affected_count - rescheduling.staying_count,
        "placed": len(rescheduling.moved),
        "pending": len(rescheduling.pending),
        "largest_cpu_percent": float(largest[0]) if is_known else None,
        "largest_memory_percent": float(largest[1]) if is_known else None,
        "first_refusal": f"{state.pod_key(first_pending.pod)}: {pending_reason(first_pending)}"
        if first_pending
        else "",
    }
