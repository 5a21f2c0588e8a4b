"""Ask the dependency graph when the pods on a request path have their dependencies and can resolve names.

The dependency graph sees a partition from the side of the control plane, and treats a workload as a whole. That is too
coarse for requests, which go to individual pods. During partitions and NetworkPolicy denials, reachability is therefore
decided pod by pod.
"""

from collections.abc import Iterable, Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.state.degradation import OUTSIDE, change_times
from gxsim.model.spec.dependencies import ANSWER, DEGRADES
from gxsim.simulation.dependencies.entry_nodes import node_changes_s, unreachable_nodes
from gxsim.simulation.dependencies.graph import DNS, GROUP, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import disconnected_state
from gxsim.simulation.dependencies.partitions import dns_partition_state
from gxsim.simulation.dependencies.propagation import FAILS, WORKS, StateSeries
from gxsim.simulation.dependencies.quorum_stores import count_required
from gxsim.traffic.topology.denials import CallDenial, HopDenials, ServiceHop, evaluate_hop
from gxsim.traffic.topology.endpoints import ReplicaLifetimes, pod_lifetimes, service_endpoints
from gxsim.traffic.topology.read_only import window_edges_s
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.quorum import majority
from gxsim.util.kernels.uptime import (
    Windows,
    intersect_windows,
    subtract_windows,
    union_windows,
    windows_from_steps,
    within,
)

Mask = NDArray[np.bool_]  # (times,)


def dependency_windows(
    health: Health, replicas: ReplicaLifetimes
) -> tuple[Mapping[int, Windows], tuple[CallDenial, ...]]:
    """Return when the dependencies of each pod in *replicas* are up, and the calls to them that NetworkPolicies deny.

    The mapping is keyed by index into *replicas*, and omits pods whose dependencies are always up.
    """
    pods, pod_workloads = replicas.pod.tolist(), health.intrinsic.pod_workloads
    workloads = dict.fromkeys(pod_workloads[pod] for pod in pods)
    denials = list[CallDenial]()
    if health.denials or any(cut.is_partial for cut in health.timeline.degradations):
        reachability = {workload: DependencyReachability(health, workload) for workload in workloads}
        up_windows = [reachability[pod_workloads[pod]].windows(pod) for pod in pods]
        denials = [denial for dependencies in reachability.values() for denial in dependencies.denied]
    else:
        by_workload = {workload: health.dependencies_up_windows(workload) for workload in workloads}
        up_windows = [by_workload[pod_workloads[pod]] for pod in pods]
    for replica, pod in enumerate(pods):
        if empty := health.intrinsic.empty_pods.get(pod):  # a store also depends on its data
            up_windows[replica] = subtract_windows(up_windows[replica], [np.array(empty)])
    affected = {replica: windows for replica, windows in enumerate(up_windows) if not _is_always(windows)}
    return affected, tuple(denials if affected else ())


def replicas_without_data(health: Health, replicas: ReplicaLifetimes) -> Mapping[int, Windows]:
    """Find the pods that can never serve, because they are not among the ``podsWithData`` of their datastore.

    The result maps their indices in *replicas* to an empty array of time windows.
    """
    stores = index_declared_stores(health.timeline.state, health.model)
    if not any(store.pods_with_data for store in stores.values()):
        return {}
    never, names = dict[int, Windows](), health.timeline.pod_names
    for replica, pod in enumerate(replicas.pod.tolist()):
        workload = health.intrinsic.pod_workloads[pod]
        store = stores.get((workload.namespace, workload.name))
        if store and store.lacks_data(names[pod], workload.name):
            never[replica] = np.empty((0, 2))
    return never


def dns_windows_by_node(health: Health) -> Mapping[int, Windows]:
    """Return when DNS lookups succeed, by node row. Nodes on which they always succeed are omitted.

    They succeed while cluster DNS works. On a node that is cut off from the control plane, they succeed while it can
    reach a DNS pod.
    """
    works, timeline = health.up_windows(DNS), health.timeline
    by_node = dict.fromkeys(range(len(timeline.node_names)), works)
    keys = {dependency.target.key for dependency in health.graph.direct_dependencies(DNS)}
    for service in timeline.state.cluster.services:
        if service.key not in keys:
            continue
        for side, view in service_endpoints(timeline, service).views:
            connected = intersect_windows(works, windows_from_steps(view.times_s, ~side.cut_off))
            isolated = windows_from_steps(view.times_s, side.cut_off & (view.target >= 0).any(axis=1))
            by_node |= dict.fromkeys(side.nodes.tolist(), union_windows([connected, isolated]))
    return {node: windows for node, windows in by_node.items() if not _is_always(windows)}


def dns_reachability_by_pod(health: Health, callers: Iterable[ReplicaLifetimes]) -> Mapping[int, Windows]:
    """Return when no partition separates each pod of *callers* from DNS, by pod row. Unaffected pods are omitted."""
    pods = sorted({pod for replicas in callers for pod in replicas.pod.tolist()})
    cuts = {pod: dns_partition_state(health.partitions, pod) for pod in pods}
    return {pod: windows_from_steps(cut.times_s, cut.states != FAILS) for pod, cut in cuts.items() if cut.states.any()}


def connection_windows(
    health: Health, dns_works: Mapping[int, Windows], replicas: ReplicaLifetimes, step: str
) -> Mapping[int, Windows]:
    """Return when each calling pod in *replicas* has a connection to the Service *step* or can open one.

    *dns_works* has the time windows in which DNS lookups succeed, by node row. Pods that can always connect are
    omitted.
    """
    windows: dict[int, Windows] = {}
    for replica, (pod, node) in enumerate(zip(replicas.pod.tolist(), replicas.node.tolist(), strict=True)):
        if node not in dns_works:
            continue
        times_s = np.union1d(0.0, window_edges_s({node: dns_works[node]}))
        dns = StateSeries.from_changes(times_s, np.where(within(times_s, dns_works[node]), WORKS, FAILS))
        gaps = disconnected_state(health.intrinsic, health.model, pod=pod, step=step, dns=dns)
        if gaps.states.any():
            windows[replica] = windows_from_steps(gaps.times_s, gaps.states != FAILS)
    return windows


def _is_always(windows: Windows) -> bool:
    return len(windows) == 1 and bool(np.isinf(windows).all())


class DependencyReachability:
    """When each pod of *workload* can reach its dependencies, in a run with partial partitions or NetworkPolicies."""

    def __init__(self, health: Health, workload: Vertex):
        self.health, self.intrinsic, self.timeline = health, health.intrinsic, health.timeline
        self.cuts = [cut for cut in self.timeline.degradations if cut.is_partial]
        self.dependencies = _hard_dependencies(health, workload)
        services = (vertex for vertex in self.dependencies if vertex.kind == SERVICE and self.intrinsic.pods(vertex))
        self.endpoints = {
            service: service_endpoints(self.timeline, self.intrinsic.services[service.key]) for service in services
        }
        self.denials = dict(self._evaluate_policies()) if health.denials else {}
        self.times_s = self._changes_s()
        self.node_down = unreachable_nodes(self.timeline, self.times_s)
        active = [cut.is_active_at(self.times_s) for cut in self.cuts]
        active += [denials.calls[denials.epochs(self.times_s)].any(axis=(1, 2)) for denials in self.denials.values()]
        self.is_cut = np.any(active, axis=0)
        self.satisfied = {
            pod: np.ones(len(self.times_s), bool) for vertex in self.dependencies for pod in self.intrinsic.pods(vertex)
        }
        while self._propagate_failures():  # from "all satisfied", so that a dependency cycle does not fail by itself
            pass

    def windows(self, pod: int) -> Windows:
        """Return the intervals in which all dependencies of the pod with this row index are available to it."""
        return windows_from_steps(self.times_s, self.satisfied[pod])

    @property
    def denied(self) -> list[CallDenial]:
        """The calls to these dependencies that NetworkPolicies certainly deny."""
        return [denial for denials in self.denials.values() for denial in denials.listed if not denial.verdict.allowed]

    def _evaluate_policies(self) -> Iterator[tuple[tuple[Vertex, Vertex], HopDenials]]:
        """Yield ((calling workload, called Service), denials) for each dependency that NetworkPolicies affect."""
        for workload in (vertex for vertex in self.dependencies if vertex in self.health.graph.workloads):
            dependencies = (
                dependency for group in self.dependencies[workload] for dependency in group if dependency.is_certain
            )
            called = dict.fromkeys(
                self.health.graph.resolve_target(dependency)[0]
                for dependency in dependencies
                if dependency.target.kind == SERVICE
            )
            for service in (vertex for vertex in called if vertex in self.endpoints):
                hop = ServiceHop(
                    caller=workload.key,
                    callers=(pod_lifetimes(self.timeline, self.intrinsic.pods(workload)),),
                    service=self.intrinsic.services[service.key],
                    replicas=self.endpoints[service].replicas,
                )
                if denials := evaluate_hop(self.health, hop):
                    yield (workload, service), denials

    def _changes_s(self) -> NDArray:
        """Return the sorted times at which the availability or reachability of any dependency can change."""
        states = self.health.states_without_data_plane
        times_s = [node_changes_s(self.timeline), change_times(self.cuts)]
        times_s += [denials.times_s for denials in self.denials.values()]
        times_s += [endpoints.times_s for endpoints in self.endpoints.values()]
        times_s += [states.from_dependencies(vertex).times_s for vertex in self.dependencies]
        dependencies = (dependency for groups in self.dependencies.values() for group in groups for dependency in group)
        times_s += [states.target_state(dependency).times_s for dependency in dependencies]
        times_s += [
            self.intrinsic.members(vertex).times_s for vertex in self.dependencies if vertex in self.intrinsic.groups
        ]
        store_pods = (
            pod for vertex in self.dependencies if vertex.kind == GROUP for pod in self.intrinsic.pods(vertex)
        )
        times_s += [self.timeline.changes("pod_running").for_row(pod)[0] for pod in store_pods]
        return np.unique(np.concatenate(times_s))

    def _propagate_failures(self) -> bool:
        """Re-evaluate the dependencies of every pod once. Return True if any result changed."""
        changed = False
        for workload in (vertex for vertex in self.dependencies if vertex in self.health.graph.workloads):
            without_cut = self.health.states_without_data_plane.from_dependencies(workload).at(self.times_s) != FAILS
            for pod in self.intrinsic.pods(workload):
                satisfied = np.where(self.is_cut, self._reaches_all(pod, workload), without_cut)
                changed |= not np.array_equal(satisfied, self.satisfied[pod])
                self.satisfied[pod] = satisfied
        return changed

    def _reaches_all(self, pod: int, workload: Vertex) -> Mask:
        """Return a (times,) mask of when *pod* reaches enough members of every dependency group of its *workload*."""
        satisfied = np.ones(len(self.times_s), bool)
        for group in self.dependencies[workload]:
            required = min(group[0].enough, len(group)) if group[0].group else 1
            satisfied &= np.sum([self._reaches_dependency(pod, dependency) for dependency in group], axis=0) >= required
        return satisfied

    def _reaches_dependency(self, pod: int, dependency: Dependency, aliases: tuple[Vertex, ...] = ()) -> Mask:
        """Return a (times,) mask of when the target of *dependency* responds to *pod*.

        *aliases* are the ExternalName Services followed so far, to stop at a cycle.
        """
        target = dependency.target
        if not dependency.is_certain or target in aliases:
            return np.ones(len(self.times_s), bool)
        service = self.intrinsic.services.get(target.key) if target.kind == SERVICE else None
        if service and service.external_name:
            return self._reaches_dependency(pod, self.dependencies[target][0][0], (*aliases, target))
        if service and target in self.endpoints and not service.outside_endpoints:
            return self._reaches_endpoint(pod, dependency)
        if target in self.intrinsic.groups or (target.kind == GROUP and target in self.intrinsic.stores):
            return self._reaches_quorum(pod, target)
        return self.health.states_without_data_plane.target_state(dependency).at(self.times_s) != FAILS

    def _reaches_endpoint(self, pod: int, dependency: Dependency) -> Mask:
        """Return a (times,) mask of when *pod* reaches a known endpoint whose own dependencies are satisfied."""
        view = self.endpoints[dependency.target].seen_from(int(self.intrinsic.state.pod_node[pod]))
        targets = view.target[np.searchsorted(view.times_s, self.times_s, side="right") - 1]
        named = [
            other for other in view.replicas.pod.tolist() if self.intrinsic.state.pod_names[other] in dependency.pods
        ]
        available, denied = np.zeros(len(self.times_s), bool), self._denied_replicas(pod, dependency.target)
        for replica, (other, node) in enumerate(
            zip(view.replicas.pod.tolist(), view.replicas.node.tolist(), strict=True)
        ):
            if other in named or not named:
                reaches = self._reaches(pod, node, other) & ~denied[:, replica]
                available |= (targets == replica).any(axis=1) & reaches & self.satisfied[other]
        return available

    def _denied_replicas(self, pod: int, service: Vertex) -> Mask:
        """Return a (times, replicas) mask of when NetworkPolicies deny *pod* each replica of *service*."""
        denials = self.denials.get((self.intrinsic.pod_workloads[pod], service))
        if denials is None or pod not in denials.callers.pod:
            return np.zeros((len(self.times_s), len(self.endpoints[service].replicas.pod)), bool)
        return denials.calls[denials.epochs(self.times_s), np.argmax(denials.callers.pod == pod)]

    def _reaches_quorum(self, pod: int, group: Vertex) -> Mask:
        """Return a (times,) mask of when *pod* reaches a quorum of the members of *group*, counting running ones."""
        state = self.intrinsic.state
        if group in self.intrinsic.groups:
            voters = self.intrinsic.members(group)
            now = np.searchsorted(voters.times_s, self.times_s, side="right") - 1
            needed = majority(len(voters.names))
            members = list(zip(voters.running[now].T, voters.node[now].T, voters.pod[now].T, strict=True))
        else:
            needed, running = count_required(state, self.intrinsic.stores[group]), self.timeline.changes("pod_running")
            members = [
                (at(*running.for_row(member), self.times_s) > 0, state.pod_node[member], member)
                for member in self.intrinsic.pods(group)
            ]
        reached = [runs & self._reaches(pod, node, member) for runs, node, member in members]
        return np.sum(reached, axis=0) >= needed

    def _reaches(self, pod: int, node: NDArray | int, other: NDArray | int) -> Mask:
        """Return a (times,) mask of when *pod* can reach pod *other* on *node*, which may be (times,) arrays."""
        near = np.asarray(self.intrinsic.state.pod_node[pod]), np.asarray(pod)
        far = np.asarray(node), np.asarray(other)
        unreachable = self.node_down[np.arange(len(self.times_s)), node] & (far[0] != OUTSIDE)
        for cut in (cut for cut in self.timeline.degradations if cut.severs):
            unreachable |= (
                cut.is_active_at(self.times_s)
                & (cut.affects_link(*near, *far) | cut.affects_link(*far, *near))
                & (far[1] != pod)
            )
        return ~unreachable


def _hard_dependencies(health: Health, workload: Vertex) -> dict[Vertex, list[list[Dependency]]]:
    """Map *workload* and its transitive dependencies to the dependency groups without which each certainly fails."""
    by_vertex: dict[Vertex, list[list[Dependency]]] = {}
    pending = [workload]
    while pending:
        vertex = pending.pop()
        if vertex not in by_vertex:
            groups = health.states_without_data_plane.groups(vertex)
            by_vertex[vertex] = [
                group for group in groups if group[0].kind == ANSWER or (group[0].kind == DEGRADES and group[0].group)
            ]
            for group in by_vertex[vertex]:
                pending += [dependency.target for dependency in group if dependency.is_certain]
    return by_vertex
