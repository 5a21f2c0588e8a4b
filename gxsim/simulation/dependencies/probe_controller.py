"""Apply dependency failures to pods during a simulation: they wait to start, fail their probes, or exit."""

import math
from collections import defaultdict
from collections.abc import Iterator
from functools import cache, partial

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.state import PENDING, ClusterState, Event, pod_top_owners
from gxsim.kube.state.columns import AT_EACH_START, IN_INIT_CONTAINER, NO_WAIT, UnmetDependencies
from gxsim.kube.state.control_plane import FailingServices
from gxsim.kube.state.roles import count_terms
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.spec.dependencies import ALIVE, READY, START
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.channels import idle_projections, projection_vertex
from gxsim.simulation.dependencies.connections import Connections
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DEPENDENCY_LOST,
    DNS,
    HOST_KINDS,
    NODE,
    REGISTRY,
    SERVICE,
    WEBHOOK,
    WRONG_ADDRESS,
    Dependency,
    Graph,
    Vertex,
    group_vertex,
    split_into_groups,
)
from gxsim.simulation.dependencies.lags import EVERY_POD, Lags, pipeline_stages
from gxsim.simulation.dependencies.propagation import FAILING, FAILS, PROPAGATING, WORKING, PropagatedStates
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores, voting_groups
from gxsim.simulation.dependencies.reachability import (
    Barrier,
    PartitionBarrier,
    PodSamples,
    PolicyBarrier,
    ProcessLocations,
    Reachability,
    Voters,
    host_processes,
    receives_traffic,
)
from gxsim.simulation.dependencies.voter_links import MemberDnsDenials, find_isolated_members, update_dns_denials
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, pod_workload_vertex
from gxsim.simulation.raft.members import count_members_up, live_voter_nodes, member_pods
from gxsim.simulation.raft.write_stalls import is_too_slow
from gxsim.util.grouping import group_by
from gxsim.util.kernels.quorum import majority

Pods = NDArray[np.intp]
LOOKUP = Dependency(source=DNS, target=DNS)  # any pod's DNS lookup


class PendingExits(Struct):
    """State record that maps each pod row to when its containers will exit, and to the missing dependency."""

    pods: dict[int, tuple[float, str]] = {}


class DisconnectedPods(Struct):
    """State record of the pods that started while DNS was unreachable, and so have no open connections."""

    pods: set[int] = set()


class ProbeController:
    """Controller that reports unmet dependencies and failed registries to kubelets, and failed webhooks to admission.

    It solves the graph only when a watched object fails or recovers.
    """

    def __init__(self, state: ClusterState, model: Model):
        self.model, self.pending_exits = model, state.records.get_or_create(PendingExits).pods
        self.disconnected = state.records.get_or_create(DisconnectedPods).pods
        self.lags = state.records.get_or_create(Lags)
        self._synced_s = -math.inf
        self._idle_projections = idle_projections(model)
        self._ages_s = {projection_vertex(ledger): ledger.projection_age_s for ledger in model.ledgers}
        self._watch(state, get_graph(state, model))

    def _watch(self, state: ClusterState, graph: Graph) -> None:
        """Index the dependencies that affect pods, and everything that decides whether their targets fail."""
        self.graph = graph
        self._pod_dependencies = group_by(graph.dependencies_affecting_pods, lambda dependency: dependency.source)
        on_pods = [*edges for edges in self._pod_dependencies.values()]
        self._lagging = [d for d in on_pods if d.older_than_s is not None]
        self._seen = (-1, -1, b"", -1)
        self._webhooks = graph.webhook_dependencies
        self._watched = dict.fromkeys(d.target for d in (*on_pods, *self._webhooks))
        self._registries = graph.vertices_by_kind(REGISTRY)
        self._watched |= dict.fromkeys(self._registries)
        self._transitive = list[Dependency]()
        self._watch_transitive(list(self._watched))
        if not (self._watched or self._pod_dependencies):
            return
        self._first_lookups = [lookup for vertex in self._watched if (lookup := graph.initial_dns_dependency(vertex))]
        probing = [d.source for d in on_pods if d.kind != START and d.is_certain]
        self._dns_clients = dict.fromkeys(filter(graph.uses_cluster_dns, probing))
        self._dns_clients |= dict.fromkeys(d.source for d in self._first_lookups)
        if self._dns_clients and DNS not in self._watched:
            self._watched[DNS] = None
            self._watch_transitive([DNS])
        self._names_pods = any(d.pods for d in (*on_pods, *self._transitive))
        self._services = {service.key: service for service in state.cluster.services}
        self._groups = {group_vertex(group.name): group for group in voting_groups(state, self.model)}
        stores = find_quorum_stores(state) if self._watched else ()
        self._stores = {group_vertex(store.name): store for store in stores}
        self._has_selector = {key for key, service in self._services.items() if service.selector is not None}
        self._by_owner, self._workload_pods = graph.workloads_by_owner, defaultdict[Vertex, list[int]](list)
        self._pods: dict[Vertex, Pods] = {}
        self._terms = 0
        self._pod_status = np.empty(0, np.uint8)  # what decides whether each pod is an endpoint, as of the last sync
        self._local = defaultdict[str, list[Vertex]](list)  # the watched vertices whose pods are in that namespace
        self._cluster_wide = list[Vertex]()  # the others
        for vertex in self._watched:
            if self._is_local(vertex):
                self._local[vertex.namespace].append(vertex)
            else:
                self._cluster_wide.append(vertex)
        self._local_down: dict[str, list[Vertex]] = {}  # those of ``_local`` that were down when last checked
        self._pod_count, self._failing, self._lookups = -1, set[Vertex](), list[Dependency]()
        self._blocked, self._reaches = list[Dependency](), list[Reachability]()
        self._states, self._failed = PropagatedStates(graph, lambda _: WORKING, ()), dict[Vertex, bool]()
        self._last_check: tuple[object, int] = None, 0  # the inputs shared by all pods, and the length of ``touched``
        # members that policies cut off from the largest part of a group
        self._isolated_members: dict[Vertex, frozenset[int]] = {}
        self._isolation_keys: dict[Vertex, list[bytes]] = {}  # the pods, nodes and start times behind that result
        deniable, watching = graph.restrictions.deniable, {*self._watched, *self._pod_dependencies}
        self._firewall: PolicyBarrier | None = None
        if any(d.source in watching or d.source.kind == WEBHOOK for d in deniable):
            calls = Connections(state, graph, self.model)
            self._firewall = PolicyBarrier(calls, get_network_policies(state.cluster), deniable)

    def _watch_transitive(self, waiting: list[Vertex]) -> None:
        """Also watch the transitive, certain dependencies of the vertices in *waiting*."""
        while waiting:
            for dependency in self.graph.direct_dependencies(waiting.pop()):
                if dependency.kind in PROPAGATING and dependency.is_certain:
                    self._transitive.append(dependency)
                    if dependency.target not in self._watched:
                        waiting.append(dependency.target)
                    self._watched[dependency.target] = None

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Recheck the dependencies if the cluster or a lag has changed, and crash the containers whose exit is due.

        Return True if anything changed.
        """
        if (graph := get_graph(state, self.model)) is not self.graph:
            self._watch(state, graph)
        if not self._watched:
            return False
        changed = False
        seen = len(state.touched), len(state.published), state.node_down.tobytes(), state.degradations.revision
        if seen != self._seen or self.lags.next_limit_s(self._synced_s) <= now + TOLERANCE_S:
            self._seen, self._synced_s = seen, now
            changed = self._sync(state, now)
        return self._exit_due_containers(state, now) or changed

    def due(self, state: ClusterState, now: float) -> float:
        """Return when to reconcile next: when a lag reaches its limit or a container must exit; inf if never."""
        return min([self.lags.next_limit_s(now), *(time_s for time_s, _ in self.pending_exits.values())])

    def is_followed(self, workload: Vertex) -> bool:
        """Return True if a dependency can affect the pods of *workload*, or it can affect other pods."""
        return workload in self._pod_dependencies or workload in self._watched

    @property
    def has_failures(self) -> bool:
        """True if a dependency of some pod is, or may be, unmet."""
        if not self._watched:
            return False
        is_cut = self._blocked or self._names_pods or self._firewall or any(self._isolated_members.values())
        return bool(is_cut or self._failing or self.disconnected or self.lags.ongoing)

    # ---- which objects are down ---------------------------------------------------------------------------------

    def _sync(self, state: ClusterState, now: float) -> bool:
        """Recompute which watched objects are down and update the affected pods. Return True on a change."""
        if self._terms != (terms := count_terms(state)):  # Services that select a role have other pods now.
            self._terms, self._pods, self._local_down = terms, {}, {}
        if self._pod_count != len(state.pod_names) or not self._pods:
            self._index_new_pods(state)
        serving = state.pod_serving
        self._update_isolated_members(state, serving, now)
        failing = self._find_failing(state, serving, now)
        has_cut = self._names_pods or bool(self._firewall) or any(cut.is_partial for cut in state.degradations.open)
        if not (
            failing
            or state.records.get_or_create(FailingServices).names
            or self._failing
            or self._blocked
            or has_cut
            or any(self._isolated_members.values())
            or state.details.pod_lacks.any()
            or self.pending_exits
            or self.disconnected
            or self.lags.ongoing
        ):
            self._update_lags(state, serving, now)
            return False
        self._reaches = self._compute_reachability(state, serving) if has_cut else []
        blocked = [d for d in self._transitive if self._is_blocked(state, d, serving)] if has_cut else []
        if failing != self._failing or blocked != self._blocked:
            self._blocked = blocked
            self._solve(failing, self._lookups)
        self._update_disconnected(state, now)
        lookups = [lookup for lookup in self._first_lookups if self._is_disconnected(state, lookup.source, serving)]
        if lookups != self._lookups:
            self._solve(failing, lookups)
        self._update_lags(state, serving, now)
        failed_webhooks = {
            d.target.key for d in self._webhooks if self._has_failed(d.target) or self._is_webhook_denied(state, d)
        }
        record = state.records.get_or_create(FailingServices)
        changed, record.names = failed_webhooks != record.names, failed_webhooks
        images = state.records.get_or_create(Images)
        for registry in self._registries:
            changed |= images.set_registry(registry.name, now, is_down=self._has_failed(registry))
        is_stale = self._pods_to_recheck(state, now, has_cut=has_cut)
        for workload, dependencies in self._pod_dependencies.items():
            pods = self._pods[workload]
            if len(pods := pods[is_stale[pods]]):
                changed |= self._apply_to_pods(state, pods, dependencies, serving, now)
        return changed

    def _find_failing(self, state: ClusterState, serving: NDArray[np.bool_], now: float) -> set[Vertex]:
        """Return the watched objects that are down themselves. Those in an unchanged namespace stay as they were."""
        earlier, status = self._pod_status, state.pod_endpoint.astype(np.uint8)
        for flag in (state.pod_terminating, state.pod_ready, serving):  # One byte for each pod compares fastest.
            status = status + status + flag.view(np.uint8)
        self._pod_status = status
        changed = np.flatnonzero(self._pod_status[: len(earlier)] != earlier).tolist()
        changed += range(len(earlier), len(serving))
        namespaces = {state.templates[row].namespace for row in set(state.pod_template[changed].tolist())}
        failing = {vertex for vertex in self._cluster_wide if self._is_down(state, vertex, serving, now)}
        for namespace, vertices in self._local.items():
            if namespace in namespaces or namespace not in self._local_down:
                self._local_down[namespace] = [
                    vertex for vertex in vertices if self._is_down(state, vertex, serving, now)
                ]
            failing.update(self._local_down[namespace])
        return failing

    def _is_local(self, vertex: Vertex) -> bool:
        """Return True if all pods of *vertex* are in its own namespace."""
        return vertex in self.graph.workloads or (vertex.kind == SERVICE and vertex.key in self._has_selector)

    def _pods_to_recheck(self, state: ClusterState, now: float, *, has_cut: bool) -> NDArray[np.bool_]:
        """Return a mask of the pods whose unmet dependencies may have changed since the last check.

        *has_cut* is True if a partition, a NetworkPolicy or a dependency on named pods can affect pods differently. If
        that is not so and the same objects are down, only the pods that changed need checking.
        """
        is_uniform = not (has_cut or any(self._isolated_members.values()) or self._has_failed(DNS))
        common = (self._states, self.lags.over_limit(now), state.node_down.tobytes()) if is_uniform else None
        (before, touched), self._last_check = self._last_check, (common, len(state.touched))
        is_stale = np.full(len(state.pod_names), common is None or common != before)
        is_stale[state.touched[touched:]] = True
        return is_stale & state.pod_exists

    def _update_lags(self, state: ClusterState, serving: NDArray[np.bool_], now: float) -> None:
        """Record which pods lag behind their ``olderThan`` dependencies, and since when."""
        lags, present = self.lags, set[tuple[Dependency, int]]()
        for dependency in self._lagging:
            if dependency.target in self._ages_s:
                projection = dependency.target
                stages = pipeline_stages(self.graph.direct_dependencies(projection), self._states, now)
                since_s = {EVERY_POD: lags.update_projection(projection, stages, now, age_s=self._ages_s[projection])}
            else:
                pods = self._pods[dependency.source]
                scheduled = pods[state.pod_exists[pods] & (state.pod_node[pods] != PENDING)].tolist()
                lagging = [EVERY_POD] if self._has_failed(dependency.target) else []
                lagging += [pod for pod in scheduled if self._is_unavailable(state, pod, dependency, serving)]
                since_s = {pod: lags.since_s(dependency, pod, now) for pod in lagging}
            for pod, time_s in since_s.items():
                lags.record(dependency, pod, time_s, now)
                present.add((dependency, pod))
        for dependency, pod in [key for key in lags.ongoing if key not in present]:
            lags.record(dependency, pod, None, now)

    def _solve(self, failing: set[Vertex], lookups: list[Dependency]) -> None:
        """Recompute the states of the watched objects, given that those in *failing* are down themselves.

        *lookups* are extra DNS edges for the workloads whose serving pods have no open connections.
        """
        self._failing, self._lookups, self._failed = failing, lookups, {}
        edges, cuts = [*self._transitive, *lookups], dict.fromkeys(self._blocked, FAILING)
        self._states = PropagatedStates(
            self.graph, lambda vertex: FAILING if vertex in failing else WORKING, edges, cuts
        )

    def _update_isolated_members(self, state: ClusterState, serving: NDArray[np.bool_], now: float) -> None:
        """Update which members of each watched consensus group NetworkPolicies cut off from the rest."""
        if not get_network_policies(state.cluster):
            record = state.records.get_or_create(MemberDnsDenials)
            record.since_s, record.back_s = {}, {}
            return
        for group in filter(self._watched.__contains__, (*self._groups, *self._stores)):
            pods = self._pods[group][state.pod_exists[self._pods[group]]]
            key = [array.tobytes() for array in (pods, serving[pods], state.pod_node[pods], state.pod_started_s[pods])]
            if key != self._isolation_keys.get(group):
                self._isolation_keys[group] = key
                update_dns_denials(state, pods.tolist(), now)
                members = pods[serving[pods]].tolist()
                self._isolated_members[group] = find_isolated_members(state, members, self._groups.get(group))

    def _update_disconnected(self, state: ClusterState, now: float) -> None:
        """Update the set of pods without open connections. Pods that run at time 0 are connected."""
        has_failed = bool(self._dns_clients) and self._has_failed(DNS)
        if not has_failed and not self._reaches:
            self.disconnected.clear()
            return
        for pods in (self._pods[workload] for workload in self._dns_clients):
            for pod in pods[state.pod_exists[pods]].tolist():
                if not has_failed and not self._is_cut(pod, LOOKUP):
                    self.disconnected.discard(pod)
                elif not state.pod_running[pod] or 0 < now == state.pod_started_s[pod]:
                    self.disconnected.add(pod)

    def _is_disconnected(self, state: ClusterState, workload: Vertex, serving: NDArray[np.bool_]) -> bool:
        """Return True if *workload* has serving pods and none of them has an open connection."""
        if not self.disconnected:
            return False
        answering = _serving_ready_pods(state, self._pods[workload], serving).tolist()
        return bool(answering) and self.disconnected.issuperset(answering)

    def _index_new_pods(self, state: ClusterState) -> None:
        """Refresh the pod rows of each relevant vertex that may have gained new pods."""
        new, self._pod_count = range(max(0, self._pod_count), len(state.pod_names)), len(state.pod_names)
        for pod in new:
            self._workload_pods[pod_workload_vertex(state, pod, self._by_owner)].append(pod)
        namespaces = {state.template_of(pod).namespace for pod in new}
        for vertex in (*self._watched, *self._pod_dependencies):
            if self._is_local(vertex) and vertex in self._pods and vertex.namespace not in namespaces:
                continue
            if vertex.kind == SERVICE and vertex.key in self._services:
                self._pods[vertex] = np.flatnonzero(service_pod_mask(state, self._services[vertex.key]))
            elif vertex in self._groups:
                self._pods[vertex] = np.flatnonzero(member_pods(state, self._groups[vertex]))
            elif vertex in self._stores:
                self._pods[vertex] = np.flatnonzero(np.isin(pod_top_owners(state), self._stores[vertex].voters))
            else:
                self._pods[vertex] = np.array(self._workload_pods.get(vertex, ()), np.intp)

    def _is_down(self, state: ClusterState, vertex: Vertex, serving: NDArray[np.bool_], now: float) -> bool:
        """Return True if *vertex* is down regardless of its dependencies. This mirrors ``IntrinsicHealth``."""
        pods, isolated = self._pods[vertex], len(self._isolated_members.get(vertex, ()))
        if vertex.kind == SERVICE:
            service = self._services.get(vertex.key)
            if service is None or service.outside_endpoints or (service.selector is None and not len(pods)):
                return False
            if not len(pods) and (service.owner or state.cluster.lacks("Pod", service.namespace)):
                return False
            return not len(self._endpoints(state, vertex, serving))
        if vertex in self._idle_projections or vertex.kind == WRONG_ADDRESS:
            return True
        if vertex.kind == NODE:
            return bool(vertex.name in state.node_index and state.node_down[state.node_index[vertex.name]])
        if vertex in self._groups:
            group = self._groups[vertex]
            up, voters = count_members_up(state, group)
            lacks_quorum = bool(voters > 0 and up - isolated < majority(voters))
            has_timers = group in self.model.consensus_groups
            return lacks_quorum or (has_timers and is_too_slow(state, group, now))
        if vertex in self._stores:  # members waiting for quorum are not Ready, but they vote
            return bool(serving[pods].sum() - isolated < count_required(state, self._stores[vertex]))
        if vertex in self.graph.workloads and vertex.kind not in BATCH_KINDS:
            return not len(_serving_ready_pods(state, pods, serving))
        return False

    def _endpoints(self, state: ClusterState, vertex: Vertex, serving: NDArray[np.bool_]) -> Pods:
        """Return the rows of the pods that are serving endpoints of the Service *vertex*."""
        service, pods = self._services[vertex.key], self._pods[vertex]
        return pods[serving[pods] & receives_traffic(service, state.pod_endpoint[pods], state.pod_terminating[pods])]

    def _has_failed(self, vertex: Vertex) -> bool:
        """Return True if *vertex* is down, itself or through a dependency, as of the last ``_solve``."""
        if vertex not in self._failed:
            self._failed[vertex] = bool(self._states.overall(vertex).states[0] == FAILS)
        return self._failed[vertex]

    # ---- the effect on pods -------------------------------------------------------------------------------------

    def _apply_to_pods(
        self, state: ClusterState, pods: Pods, dependencies: list[Dependency], serving: NDArray[np.bool_], now: float
    ) -> bool:
        """Record which of *dependencies* each of *pods* lacks, and schedule exits. Return True on a change."""
        changed = False
        for pod in pods.tolist():
            node = int(state.pod_node[pod])
            # On a node that is down, the pod may still reach what is partitioned with it.
            is_node_down = node >= 0 and state.node_down[node] > 0
            unmet = [] if is_node_down else list(self._unmet(state, pod, dependencies, serving, now))
            waits = [_wait_kind(dependency) for dependency in unmet if dependency.blocks_startup]
            kinds = {dependency.kind for dependency in unmet}
            lacks = UnmetDependencies(max(waits, default=NO_WAIT), READY in kinds, ALIVE in kinds)
            changed |= state.set_unmet_dependencies(pod, lacks, now)
            exits = [(now + d.ends_after_s, d.target.title) for d in unmet if d.ends_after_s is not None]
            if exits and state.pod_running[pod]:
                self.pending_exits.setdefault(pod, min(exits))
            else:
                self.pending_exits.pop(pod, None)
        return changed

    def _unmet(
        self, state: ClusterState, pod: int, dependencies: list[Dependency], serving: NDArray[np.bool_], now: float
    ) -> Iterator[Dependency]:
        """Yield one unavailable dependency for each group of *dependencies* that *pod* cannot satisfy."""
        for group in split_into_groups(dependencies):
            lost = [d for d in group if d.older_than_s is None and self._is_unavailable(state, pod, d, serving)]
            lost += [d for d in group if d.older_than_s is not None and self.lags.is_too_old(d, pod, now)]
            if len(group) - len(lost) < (group[0].enough if group[0].group else 1):
                yield lost[0]

    def _is_unavailable(
        self, state: ClusterState, pod: int, dependency: Dependency, serving: NDArray[np.bool_]
    ) -> bool:
        """Return True if *pod* cannot reach the target of *dependency*, or needs DNS and cannot reach that."""
        is_isolated = pod in self._isolated_members.get(dependency.target, ())
        if is_isolated or self._lacks_named_pods(state, dependency, serving):
            return True
        required = [dependency]
        uses_dns = dependency.source in self._dns_clients and dependency.target.kind in (SERVICE, *HOST_KINDS)
        if uses_dns and not self._has_connection(state, pod, dependency):
            required.append(LOOKUP)
        return any(self._has_failed(edge.target) or self._is_cut(pod, edge) for edge in required)

    def _has_connection(self, state: ClusterState, pod: int, dependency: Dependency) -> bool:
        """Return True if *pod* needs no DNS lookup for *dependency*. A failing probe has no connection."""
        if dependency.kind == READY:
            return bool(state.pod_ready[pod]) and pod not in self.disconnected
        if dependency.kind == ALIVE:
            return bool(state.details.pod_unalive_s[pod] == np.inf) and pod not in self.disconnected
        return dependency.ends_after_s is None or pod not in self.disconnected

    def _is_cut(self, pod: int, dependency: Dependency) -> bool:
        """Return True if a partial partition or a policy blocks *pod* from the target of *dependency*."""
        pods = np.array([pod])
        return not all(reach.can_reach(reach.moments.locations(pods), dependency).all() for reach in self._reaches)

    def _is_webhook_denied(self, state: ClusterState, webhook: Dependency) -> bool:
        """Return True if policies block all API servers from the Service of *webhook*."""
        if self._firewall is None or webhook not in self._firewall.deniable:
            return False
        servers = host_processes(self._firewall.calls.caller_nodes(CONTROL_PLANE))
        reach = next(reach for reach in self._reaches if reach.barrier is self._firewall)
        return bool(reach.blocks_all(servers, state.node_down[servers.node, None] == 0, webhook).all())

    def _compute_reachability(self, state: ClusterState, serving: NDArray[np.bool_]) -> list[Reachability]:
        """Compute the current reachability across each open partial partition and under the policies."""

        def pods(vertex: Vertex) -> Pods:
            if vertex.kind != SERVICE:
                return self._pods[vertex]
            is_known = vertex.key in self._services and vertex in self._pods
            return self._endpoints(state, vertex, serving) if is_known else np.empty(0, np.intp)

        moments = PodSamples(state, serving[:, None], cache(pods), cache(partial(self._voters, state, serving)))
        workloads = [vertex for vertex in self._watched if vertex in self.graph.workloads]
        barriers: list[Barrier] = [PartitionBarrier(cut) for cut in state.degradations.open if cut.is_partial]
        barriers += [self._firewall] if self._firewall else []
        return [Reachability(self.graph, barrier, moments, workloads) for barrier in barriers]

    def _voters(self, state: ClusterState, serving: NDArray[np.bool_], group: Vertex) -> Voters | None:
        """Return the current voters of *group*, or None if it is not a consensus group.

        *serving* is a mask over all pods of those that serve now.
        """
        if group in self._groups:
            nodes, voters = live_voter_nodes(state, self._groups[group])
            needed = int(majority(voters)) - self._groups[group].outside
            if not self._groups[group].namespace:
                inside = [node for node in nodes if node != PENDING]
                return Voters(host_processes(inside), np.ones((len(inside), 1), bool), needed)
        elif group in self._stores:
            needed = count_required(state, self._stores[group])
        else:
            return None
        pods = self._pods[group]
        return Voters(ProcessLocations(state.pod_node[pods], pods), serving[pods, None], needed)

    def _is_blocked(self, state: ClusterState, dependency: Dependency, serving: NDArray[np.bool_]) -> bool:
        """Return True if the source of *dependency* is blocked from a target that may still serve others."""
        caller = dependency.source if dependency.source in self.graph.workloads else dependency.caller
        pods = self._pods[caller] if caller and caller in self._pods else np.empty(0, np.intp)
        onward = [edge for edge in self.graph.onward_dependencies(dependency) if edge.is_certain]
        if onward and all(self._is_blocked(state, edge, serving) for edge in onward):
            return True
        callers = ProcessLocations(state.pod_node[pods], pods)
        is_cut = any(reach.blocks_all(callers, serving[pods, None], dependency).all() for reach in self._reaches)
        return is_cut or self._lacks_named_pods(state, dependency, serving)

    def _lacks_named_pods(self, state: ClusterState, dependency: Dependency, serving: NDArray[np.bool_]) -> bool:
        """Return True if *dependency* names specific pods and none of them is a serving endpoint."""
        backends = self._pods[dependency.target].tolist() if dependency.pods else []
        named = [pod for pod in backends if state.pod_names[pod] in dependency.pods]
        return bool(named) and not np.isin(named, self._endpoints(state, dependency.target, serving)).any()

    def _exit_due_containers(self, state: ClusterState, now: float) -> bool:
        """Crash the containers whose exit is due. Return True if any exit was due."""
        due = sorted(pod for pod, (time_s, _) in self.pending_exits.items() if time_s <= now + TOLERANCE_S)
        for pod in due:
            _, lacking = self.pending_exits.pop(pod)
            if state.pod_running[pod]:
                message = f"Container exited because {lacking} is unavailable"
                state.emit(Event(now, "Pod", state.pod_key(pod), DEPENDENCY_LOST, message))
                state.crash(pod)
        return bool(due)


def _wait_kind(dependency: Dependency) -> int:
    """Return at which starts a pod waits for *dependency*. A sidecar keeps running when the application restarts."""
    return AT_EACH_START if dependency.is_certain and dependency.need is None else IN_INIT_CONTAINER


def _serving_ready_pods(state: ClusterState, pods: Pods, serving: NDArray[np.bool_]) -> Pods:
    """Return the rows in *pods* that are Ready, not terminating, and set in the mask *serving*."""
    return pods[serving[pods] & state.pod_ready[pods] & ~state.pod_terminating[pods]]
