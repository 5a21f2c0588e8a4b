"""Track the endpoints of a stop over time: those that callers know of, and the true state of the pods behind them.

A replica is one lifetime of a pod or edge host, from when it starts to respond until it stops. Requests in it are lost
when it ends, and the next lifetime starts empty.

Callers learn of endpoint changes after a delay, all at once. kube-proxy and ingress-nginx each take up to about a
second in a small cluster. Callers of a headless Service lag by the whole DNS TTL, which is the worst case.

``node_down`` counts a node that is cut off from the control plane as down. For requests, a node is down only if its
host is, or if a partition without a target also cuts it off from users.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.pod_timing import StopSignals
from gxsim.kube.state import ENDPOINT_READY, ENDPOINT_SERVING, NO_ENDPOINT, ClusterState
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.selection import service_membership
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.users import Edge
from gxsim.simulation.dependencies.entry_nodes import cut_off_nodes, node_changes_s, node_partitions, unreachable_nodes
from gxsim.traffic.topology.kube_proxy import (
    ANYWHERE,
    EndpointSlices,
    routing_groups,
    routing_policy,
    usable_endpoints,
    zone_ids,
)
from gxsim.util.kernels.intervals import runs


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionSide:
    """A group of ``nodes`` that all partitions of a run affect in the same way.

    ``cut_off`` (times,) is True while they get no updates from the control plane. ``unreachable`` (times, nodes) marks
    the nodes that they cannot connect to.
    """

    nodes: NDArray
    cut_off: NDArray
    unreachable: NDArray


def partition_sides(timeline: Timeline, times_s: NDArray, groups: NDArray | None = None) -> list[PartitionSide]:
    """Split all nodes into the sides of the run's partitions. Return no sides if there is no node partition.

    If *groups* (nodes,) is given, nodes with different group numbers are also split, even without a partition.
    """
    partitions = node_partitions(timeline)
    if not partitions and groups is None:
        return []
    nodes, is_cut_off = np.arange(len(timeline.node_names)), cut_off_nodes(timeline, times_s)
    near, far = np.zeros((2, len(partitions), len(nodes)), bool)
    lasts = np.zeros((len(times_s), len(partitions)), bool)
    for index, partition in enumerate(partitions):
        near[index], lasts[:, index] = np.isin(nodes, partition.near.nodes), partition.is_active_at(times_s)
        far[index] = ~near[index] if partition.far is None else np.isin(nodes, partition.far.nodes)
    traits = np.vstack([near, far, is_cut_off, *([] if groups is None else [groups])])
    _, first_nodes, node_side = np.unique(traits, axis=1, return_index=True, return_inverse=True)
    return [
        PartitionSide(
            nodes=np.flatnonzero(node_side.ravel() == side),
            cut_off=is_cut_off[:, node],
            unreachable=lasts @ ((near[:, [node]] & far) | (far[:, [node]] & near)),
        )
        for side, node in enumerate(first_nodes.tolist())
    ]


# Target codes, used in place of a replica index. REFUSED: the pod is gone but its node is up. SILENT: packets get no
# reply. EMPTY: there is no endpoint. HANGING: the pod accepts the connection and never responds.
REFUSED, SILENT, EMPTY, HANGING = -1, -2, -3, -4
STALE = -5  # a persistent connection is dead, so the caller waits for the response timeout, not the connect timeout
FILTERED = -6  # a NetworkPolicy drops this caller's packets


@dataclass(frozen=True, slots=True, kw_only=True)
class ProcessLifetimes:
    """The node row, pod row and serving interval of some processes. All arrays are (processes,)."""

    node: NDArray
    pod: NDArray
    begin_s: NDArray
    end_s: NDArray

    def is_alive(self, time_s: NDArray | float) -> NDArray[np.bool_]:
        """Return a mask of the processes that serve at *time_s*, with one row per time if it is an array."""
        at_s = np.asarray(time_s)[..., None]
        return (self.begin_s <= at_s) & (at_s < self.end_s)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaLifetimes(ProcessLifetimes):
    """The uninterrupted lifetimes of the pods of a Service or the hosts of an edge proxy, one array element each.

    A pod that restarts has several. ``node`` and ``pod`` are row indices; ``pod`` is ``OUTSIDE`` for a process on the
    host. ``owner`` indexes ``names``, the names of the pods or hosts. ``end_s`` is inf for one that outlives the run.
    """

    owner: NDArray
    names: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class EndpointHistory:
    """The endpoints of a Service or edge proxy as callers see them over time.

    An epoch is a period without changes; epochs start at ``times_s``. An owner is a pod or host, and a replica is one
    uninterrupted lifetime of it. The arrays describe callers that can reach the control plane.

    Attributes
    ----------
    count
        (epochs,) the number of endpoints that callers know of.
    target
        (epochs, owners + 1) the replica behind each endpoint, or ``REFUSED``, ``SILENT`` or ``HANGING``. The columns
        from ``count`` on are ``EMPTY``.
    owner
        (epochs, owners) the owner of each column of ``target``.
    owner_node
        (epochs, owners) the node of each owner.
    owner_target
        (epochs, owners) the replica or target code of each owner, whether or not it is an endpoint.
    stopping
        (epochs, owners) mask of the pods that have received SIGTERM but that callers still consider ready, while
        another pod is ready.
    has_ready
        (epochs,) whether callers use ready endpoints.
    dropped
        (epochs,) whether the caller's node drops the calls. This appears as a single ``SILENT`` endpoint.
    views
        What each group of nodes sees, if the run has partitions or ``policy`` prefers nearby pods.
    outside
        What callers outside the cluster see, if that differs.
    """

    replicas: ReplicaLifetimes
    times_s: NDArray
    count: NDArray
    target: NDArray
    owner: NDArray
    owner_node: NDArray
    owner_target: NDArray
    stopping: NDArray
    has_ready: NDArray
    dropped: NDArray
    policy: str = ANYWHERE
    views: tuple[tuple[PartitionSide, EndpointHistory], ...] = ()
    outside: EndpointHistory | None = None

    def for_callers(self, *, external: bool) -> EndpointHistory:
        """Return the endpoints that apply to callers outside the cluster if *external*, and otherwise to pods."""
        return self.outside if external and self.outside is not None else self

    def seen_from(self, node: int) -> EndpointHistory:
        """Return the endpoints as callers on the node with this row index see them."""
        return next((view for side, view in self.views if node in side.nodes), self)


def service_endpoints(
    timeline: Timeline,
    service: Service,
    *,
    delay_s: float = 0.0,
    accepts_while_stopping: bool = True,
    by_kube_proxy: bool = True,
) -> EndpointHistory:
    """Return the endpoints of *service* as callers know them, *delay_s* later than the control plane.

    A node that is cut off from the control plane keeps the last endpoints it knew. A pod refuses connections from
    SIGTERM on, unless *accepts_while_stopping* is set. Traffic policies apply only if calls are routed *by_kube_proxy*.
    """
    pods, changes_s, published, replicas, owner_target = _read_service_history(timeline, service)
    signal_s = np.array([_stops_listening_s(timeline.state, service, pod) for pod in pods.tolist()])
    closes_s = np.full(len(pods), np.inf) if accepts_while_stopping else signal_s
    listing = np.hstack([published.ready, published.terminating])
    updates = np.flatnonzero(np.append(True, (listing[1:] != listing[:-1]).any(axis=1)))
    learned_s = np.append(0.0, changes_s[updates[1:]] + delay_s)
    epochs = np.unique(np.concatenate([changes_s, learned_s, signal_s[np.isfinite(signal_s)].clip(min=0.0)]))
    actual_epoch = np.searchsorted(changes_s, epochs, side="right") - 1
    actual = published.at(actual_epoch)
    known = replace(published.at(updates[np.searchsorted(learned_s, epochs, side="right") - 1]), node=actual.node)
    owner_target = np.where(
        (owner_target[actual_epoch] >= 0) & (epochs[:, None] >= closes_s), REFUSED, owner_target[actual_epoch]
    )
    withdrawn = (epochs[:, None] >= signal_s) & ~actual.ready
    zones, is_cut_off = zone_ids(timeline.state.nodes), cut_off_nodes(timeline, epochs)

    def view(slices: EndpointSlices, unreachable: NDArray, policy: str = ANYWHERE, node: int = 0) -> EndpointHistory:
        listed = usable_endpoints(slices, policy, node=node, zones=zones)
        endpoints = _build_endpoints(
            epochs,
            replicas,
            listed,
            np.where(_node_values_by_pod(unreachable, known.node), SILENT, owner_target),
            known.node,
        )
        # A node without a local endpoint drops packets. It rejects them only if the Service has no endpoint at all
        # (syncProxyRules in kubernetes pkg/proxy/iptables/proxier.go).
        dropped = np.logical_and(usable_endpoints(slices).any(axis=1), endpoints.count == 0)
        endpoints.target[dropped, 0] = SILENT
        has_other = (usable_endpoints(actual, policy, node=node, zones=zones) & actual.ready).any(axis=1, keepdims=True)
        return replace(
            endpoints,
            count=endpoints.count + dropped,
            stopping=withdrawn & slices.ready & has_other,
            has_ready=(listed & slices.ready).any(axis=1),
            dropped=dropped,
        )

    def routed(policy: str) -> EndpointHistory:
        groups = partition_sides(
            timeline, epochs, None if policy == ANYWHERE else routing_groups(policy, zones, known.node)
        )
        views = [
            (side, view(known.at(_last_synced_epoch(side)), side.unreachable, policy, int(side.nodes[0])))
            for side in groups
        ]
        return replace(view(known, is_cut_off), policy=policy, views=tuple(views))

    inner, outer = (
        routing_policy(service, external=external) if by_kube_proxy else ANYWHERE for external in (False, True)
    )
    return replace(routed(inner), outside=None if outer == inner else routed(outer))


def service_replicas(timeline: Timeline, service: Service) -> ReplicaLifetimes:
    """Return only the ``replicas`` of ``service_endpoints``, which need no view of any caller."""
    _, _, _, replicas, _ = _read_service_history(timeline, service)
    return replicas


def steady_endpoints(nodes: NDArray, zones: NDArray, policy: str = ANYWHERE) -> EndpointHistory:
    """Return endpoints that never change, with one ready replica on each of *nodes*. *zones* is by node."""
    count, rows = len(nodes), np.arange(len(nodes))
    replicas = ReplicaLifetimes(
        node=nodes, pod=rows, owner=rows, begin_s=np.zeros(count), end_s=np.full(count, np.inf), names=("",) * count
    )
    slices = EndpointSlices(ready=np.ones((1, count), bool), terminating=np.zeros((1, count), bool), node=nodes[None])
    endpoints = _build_endpoints(np.zeros(1), replicas, slices.ready, rows[None], slices.node)
    if policy == ANYWHERE:
        return endpoints
    groups, views = routing_groups(policy, zones, nodes), []
    for group in np.unique(groups):
        callers = np.flatnonzero(groups == group)
        side = PartitionSide(nodes=callers, cut_off=np.zeros(1, bool), unreachable=np.zeros((1, len(zones)), bool))
        listed = usable_endpoints(slices, policy, node=int(callers[0]), zones=zones)
        views.append((side, _build_endpoints(np.zeros(1), replicas, listed, rows[None], slices.node)))
    return replace(endpoints, policy=policy, views=tuple(views))


def pod_lifetimes(timeline: Timeline, pods: Sequence[int]) -> ReplicaLifetimes:
    """Return the intervals in which the *pods* (row indices) run, whether or not a Service selects them."""
    rows = np.array(pods, np.int64)
    epochs = _change_times_s(timeline, rows)
    running, node = (
        np.array([timeline.at(name, t)[rows] for t in epochs.tolist()]) for name in ("pod_running", "pod_node")
    )
    names = tuple(timeline.pod_names[pod] for pod in pods)
    return _split_into_replicas(epochs, (running > 0) & (node >= 0), node, rows, np.full(node.shape, REFUSED), names)[0]


def terminated_templates(state: ClusterState, replicas: ReplicaLifetimes) -> tuple[PodTemplate, ...]:
    """Return the distinct pod templates of the *replicas* that receive SIGTERM during the run."""
    signals_s = state.records.get_or_create(StopSignals).signal_s
    pods = (pod for pod in replicas.pod.tolist() if pod in signals_s)
    return tuple(dict.fromkeys(state.template_of(pod) for pod in pods))


def _read_service_history(
    timeline: Timeline, service: Service
) -> tuple[NDArray, NDArray, EndpointSlices, ReplicaLifetimes, NDArray]:
    """Read the history of *service* from the timeline, divided into periods in which its pods do not change.

    Return its pod rows, the start time of each period, its EndpointSlices in each, the lifetimes of its pods, and a
    (periods, pods) array. That holds the index of each pod's current lifetime, or a negative failure code such as
    ``REFUSED``.
    """
    state = timeline.state
    membership = service_membership(state, service)
    members = membership.ever
    pods, endpoints = np.flatnonzero(members), timeline.changes("pod_endpoint")
    if service.selector is None:
        endpoints = timeline.selectorless_endpoints(members)
    epochs = np.union1d(_change_times_s(timeline, pods), endpoints.times_s[members[endpoints.rows]])
    epochs = np.union1d(epochs, membership.from_s[np.isfinite(membership.from_s)])
    shape = (len(epochs), len(pods))
    endpoint_state, serving, node = np.empty(shape, np.int64), np.empty(shape, bool), np.empty(shape, np.int64)
    hanging = np.empty(shape, bool)
    for epoch, time_s in enumerate(epochs.tolist()):
        endpoint_state[epoch] = endpoints.at(time_s, len(members))[pods]
        running, stalled = timeline.at("pod_running", time_s)[pods], timeline.at("pod_stalled", time_s)[pods] > 0
        serving[epoch] = running & timeline.at("pod_answering", time_s)[pods] & ~stalled
        node[epoch] = timeline.at("pod_node", time_s)[pods]
        hanging[epoch] = running & stalled
    endpoint_state[~membership.pods[:, pods][membership.period(epochs)]] = NO_ENDPOINT
    ready = endpoint_state != NO_ENDPOINT if service.publish_not_ready_addresses else endpoint_state == ENDPOINT_READY
    # The name of a headless Service resolves to ready endpoints only.
    terminating = (endpoint_state == ENDPOINT_SERVING) & ~ready & (not service.headless)
    names = tuple(timeline.pod_names[pod] for pod in pods)
    silent = _node_values_by_pod(unreachable_nodes(timeline, epochs), node) | _isolated_pods(timeline, epochs, pods)
    failure_code = np.select([silent, hanging], [SILENT, HANGING], REFUSED)
    replicas, owner_target = _split_into_replicas(
        epochs, serving & ~silent & (node >= 0), node, pods, failure_code, names
    )
    return pods, epochs, EndpointSlices(ready=ready, terminating=terminating, node=node), replicas, owner_target


def _stops_listening_s(state: ClusterState, service: Service, pod: int) -> float:
    """Return when the container of *pod* that serves *service* stops listening, or inf if it gets no SIGTERM.

    The state records only the pod's last SIGTERM, but each container is stopped after its own preStop hook
    (killContainersWithSyncResult in pkg/kubelet/kuberuntime/kuberuntime_container.go).
    """
    last_s = state.records.get_or_create(StopSignals).signal_s.get(pod, np.inf)
    if last_s == np.inf:
        return last_s
    template, grace_s = state.template_of(pod), float(state.pod_grace_s[pod])
    serving_s = service.serving_container(template).listens_for_s
    longest_s = max((container.pre_stop_s for container in template.containers), default=0.0)
    return last_s - (min(longest_s, grace_s) - min(serving_s, grace_s))


def _node_values_by_pod(node_values: NDArray, node: NDArray) -> NDArray:
    """Look up *node_values* (periods, nodes) for the node that each pod is on, given as *node* (periods, pods)."""
    return np.take_along_axis(node_values, node.clip(min=0), axis=1)


def _last_synced_epoch(side: PartitionSide) -> NDArray:
    """Return, for each period, the latest period so far in which the nodes of *side* could reach the control plane."""
    return np.maximum.accumulate(np.where(side.cut_off, 0, np.arange(len(side.cut_off))))


def _isolated_pods(timeline: Timeline, epochs: NDArray, pods: NDArray) -> NDArray[np.bool_]:
    """Return a (periods, pods) mask of the *pods* that a network fault cuts off from all callers, running or not.

    *epochs* holds the start time of each period.
    """
    severed = np.zeros((len(epochs), len(pods)), bool)
    for fault in timeline.degradations:
        if fault.severs and fault.far is None:
            severed |= fault.is_active_at(epochs)[:, None] & np.isin(pods, fault.near.pods)
    return severed


def edge_endpoints(timeline: Timeline, edge: Edge) -> EndpointHistory:
    """Return the hosts of *edge* as endpoints.

    Callers address one host, so ``target`` keeps them in the edge's order.
    """
    state = timeline.state
    nodes = np.array([state.node_index[name] for name in edge.nodes])
    epochs = _change_times_s(timeline, nodes[:0])
    up = ~unreachable_nodes(timeline, epochs)[:, nodes]
    host_nodes = np.broadcast_to(nodes, up.shape)
    in_no_pod = np.full(len(nodes), OUTSIDE)
    replicas, owner_target = _split_into_replicas(
        epochs, up, host_nodes, in_no_pod, np.full(up.shape, SILENT), edge.nodes
    )
    return _build_endpoints(epochs, replicas, np.ones_like(up), owner_target, host_nodes)


def _change_times_s(timeline: Timeline, pods: NDArray) -> NDArray:
    """Return the sorted times, from 0 on, at which one of *pods* changes state or a node fails or recovers."""
    times = [node_changes_s(timeline)]
    for quantity in ("pod_serving", "pod_node", "pod_running", "pod_answering", "pod_stalled"):
        changes = timeline.changes(quantity)
        times.append(changes.times_s[np.isin(changes.rows, pods)])
    return np.unique(np.concatenate(times))


def _split_into_replicas(
    epochs: NDArray,
    serving: NDArray,
    node: NDArray,
    pods: NDArray,
    failure_code: NDArray,
    names: tuple[str, ...],
) -> tuple[ReplicaLifetimes, NDArray]:
    """Split the history of each of *pods* into lifetimes: uninterrupted runs of periods in which it is *serving*.

    *epochs* holds the start time of each period. Also return a (periods, pods) array with the index of each pod's
    current lifetime, or its *failure_code* where it is not serving.
    """
    ends = np.append(epochs[1:], np.inf)
    replica = failure_code.copy()
    lifetimes: list[tuple[int, int, float, float]] = []
    for owner in range(serving.shape[1]):
        for first, past in zip(*runs(serving[:, owner]), strict=True):
            replica[first:past, owner] = len(lifetimes)
            lifetimes.append((int(node[first, owner]), owner, float(epochs[first]), float(ends[past - 1])))
    replicas = ReplicaLifetimes(
        node=np.array([lifetime[0] for lifetime in lifetimes], np.int64),
        pod=pods[np.array([lifetime[1] for lifetime in lifetimes], np.int64)],
        owner=np.array([lifetime[1] for lifetime in lifetimes], np.int64),
        begin_s=np.array([lifetime[2] for lifetime in lifetimes], float),
        end_s=np.array([lifetime[3] for lifetime in lifetimes], float),
        names=names,
    )
    return replicas, replica


def _build_endpoints(
    epochs: NDArray, replicas: ReplicaLifetimes, listed: NDArray, replica: NDArray, node: NDArray
) -> EndpointHistory:
    """Build the endpoint history for the periods that start at the times *epochs*.

    Three (periods, pods) arrays describe each pod: whether it is *listed* as an endpoint, its *node*, and in *replica*
    its index into the lifetimes *replicas* or a negative failure code.
    """
    count = listed.sum(axis=1)
    front = np.argsort(~listed, axis=1, kind="stable")  # endpoints first, in their original order
    target = np.full((len(epochs), listed.shape[1] + 1), EMPTY)
    target[:, :-1] = np.where(
        np.take_along_axis(listed, front, axis=1), np.take_along_axis(replica, front, axis=1), EMPTY
    )
    return EndpointHistory(
        replicas=replicas,
        times_s=epochs,
        count=count,
        target=target,
        owner=front,
        owner_node=node,
        owner_target=replica,
        stopping=np.zeros_like(listed),
        has_ready=count > 0,
        dropped=np.zeros(len(epochs), bool),
    )
