"""The health of each object regardless of its dependencies: its endpoints, Ready pods, quorum or node status."""

from collections.abc import Hashable, Iterable, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.datastores.store import QUOTA_REACHED, ResolvedStore
from gxsim.kube.state import PENDING, pod_top_owners
from gxsim.kube.state.degradation import DISK_SLOW, LINK_ACTIONS, Degradation
from gxsim.kube.state.lost_disks import LostDisks, LostVolume
from gxsim.kube.state.selection import (
    get_service_table,
    idle_services,
    idle_workloads,
    may_have_unseen_pods,
    service_membership,
)
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.volume_nodes import disk_nodes, volume_nodes
from gxsim.model.k8s.cluster import Service, Volume
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import node_zone
from gxsim.simulation.dependencies.channels import idle_projections
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series
from gxsim.simulation.dependencies.entry_nodes import EntryNodes
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DISK,
    DOMAIN,
    ENTRY,
    GROUP,
    LEADER_LOCK,
    LINK,
    NODE,
    SERVICE,
    SIDECAR,
    SLOW_DISK,
    VOLUME,
    VOLUME_SERVER,
    WRONG_ADDRESS,
    ZONE,
    Graph,
    Vertex,
    group_vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.infrastructure import find_uninjected_pods
from gxsim.simulation.dependencies.name_servers import find_name_servers
from gxsim.simulation.dependencies.operators import lock_state, server_recovery_state
from gxsim.simulation.dependencies.policy_denials import PolicyDenials
from gxsim.simulation.dependencies.propagation import (
    DEGRADED,
    FAILING,
    FAILS,
    WORKING,
    WORKS,
    StateSeries,
    align_series,
    state_during,
    worst,
)
from gxsim.simulation.dependencies.quorum_stores import count_required, find_quorum_stores, member_count, voting_groups
from gxsim.simulation.dependencies.voter_links import VoterLinks, count_connected_members, members_under_policies
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, POD, pod_workload_vertices
from gxsim.simulation.raft.members import Members, find_unreported_members, member_nodes, member_pods
from gxsim.simulation.raft.write_stalls import LEADERLESS
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at, combine, count, steps
from gxsim.util.kernels.quorum import majority

NODE_STATES = {"node_down": FAILS, "node_kubelet_down": DEGRADED, "unschedulable": DEGRADED}  # while the column is set
ANSWERING = ("pod_ready", "pod_serving", "pod_terminating")
DISK_PRESSURE = "node.kubernetes.io/disk-pressure"


class Votes(NamedTuple):
    """How many of a consensus group's *members* can vote: ``up[i]`` from ``times_s[i]`` on. It needs *quorum*."""

    members: int
    times_s: NDArray
    up: NDArray
    quorum: int


class IntrinsicHealth:
    """The health of each vertex of *graph* over *timeline*, ignoring its dependencies.

    Call it with a vertex to get that vertex's ``StateSeries``; results are cached. *services* are the endpoint counts
    of the run.
    """

    def __init__(self, timeline: Timeline, graph: Graph, model: Model, services: Sequence[ServiceSeries]):
        self.timeline, self.state, self.graph = timeline, timeline.state, graph
        self.series = {series.name: series for series in services}
        self._model = model
        self.groups = {group_vertex(group.name): group for group in voting_groups(self.state, model)}
        self.domains = {domain.name: domain for domain in model.failure_domains}
        self.entries = EntryNodes(timeline, model)
        self._cache: dict[Vertex, StateSeries] = dict.fromkeys(idle_projections(model), FAILING)
        self._votes: dict[Vertex, Votes] = {}
        self._member_pods: dict[Vertex, list[int]] = {}
        self._nodes: dict[Hashable, list[Vertex]] = {}  # this and the next two caches are keyed by _nodes_key
        self._failed_nodes: dict[tuple[Hashable, float], Vertex | None] = {}
        self._all_down: dict[Hashable, StateSeries] = {}

    def __call__(self, vertex: Vertex) -> StateSeries:
        if vertex not in self._cache:
            default = IntrinsicHealth._workload_state if vertex in self.graph.workloads else None
            compute = STATE_BY_KIND.get(vertex.kind, default)
            steps = compute(self, vertex) if compute else WORKING
            if vertex in self.over_quota_s:
                steps = worst(steps, StateSeries.from_changes(np.array([self.over_quota_s[vertex]]), np.array([FAILS])))
            if steps.states[-1] == FAILS and vertex in self._idle:
                steps = StateSeries.from_changes(steps.times_s, np.append(steps.states[:-1], WORKS))
            self._cache[vertex] = steps if steps is not WORKING and steps.states.any() else WORKING
        return self._cache[vertex]

    @cached_property
    def services(self) -> dict[str, Service]:
        """The Services by ``namespace/name``."""
        return get_service_table(self.state).by_key

    @cached_property
    def steady_services(self) -> set[Vertex]:
        """Services that certainly work throughout the run. A failure leaves most of them untouched."""
        if self.empty_pods or self.over_quota_s:
            return set()
        vertices = self.graph.services_by_key
        return {vertices[name] for name, series in self.series.items() if series.is_steady and name in vertices}

    # ---- pods ---------------------------------------------------------------------------------------------------

    @cached_property
    def pod_workloads(self) -> list[Vertex]:
        """The workload of every pod, indexed by pod row."""
        return pod_workload_vertices(self.state, self.graph)

    @cached_property
    def serving_changes(self) -> tuple[NDArray, NDArray, NDArray]:
        """The times, pod rows and +1/-1 steps at which pods start or stop serving as Ready replicas, sorted by pod."""
        changes = [self.timeline.changes(quantity) for quantity in ANSWERING]
        columns = [(change.times_s, change.rows, change.values) for change in changes]
        if self.empty_pods:
            columns.append(self._empty_changes())
        times_s, rows, values = combine(columns, [0] * len(columns))
        return steps(times_s, rows, (values[:, 0] > 0) & (values[:, 1] > 0) & ~values[:, 2:].any(axis=1))

    @cached_property
    def empty_pods(self) -> dict[int, list[tuple[float, float]]]:
        """The intervals in which a pod of a store lacks its data, by pod row. It may be Ready, but does not serve."""
        return self.state.records.read(LostDisks).empty_pods

    def _empty_changes(self) -> tuple[NDArray, NDArray, NDArray]:
        intervals = [(pod, *interval) for pod, intervals in self.empty_pods.items() for interval in intervals]
        changes = [(from_s, pod, 1) for pod, from_s, _ in intervals]
        changes += [(to_s, pod, 0) for pod, _, to_s in intervals if to_s < np.inf]
        times_s, pods, is_empty = map(np.array, zip(*sorted(changes), strict=True))
        return times_s, pods, is_empty

    @cached_property
    def _pods_by_owner(self) -> tuple[NDArray[np.intp], NDArray[np.intp]]:
        """The pod rows sorted by top-level owner, and the position at which the pods of each owner begin."""
        tops = pod_top_owners(self.state)
        return np.argsort(tops, kind="stable"), np.bincount(tops + 1, minlength=len(self.state.owners) + 1).cumsum()

    @cached_property
    def _pods_without_workload(self) -> dict[Vertex, list[int]]:
        """The rows of the pods that are a vertex of their own, such as bare pods."""
        pods = np.flatnonzero(~np.isin(pod_top_owners(self.state), list(self.graph.workloads_by_owner)))
        return group_by(pods.tolist(), lambda pod: self.pod_workloads[pod])

    def pods(self, vertex: Vertex) -> list[int]:
        """Return the rows of all pods that a workload, Service or consensus group has had during the run."""
        if vertex not in self._member_pods:
            find = self._find_member_pods if vertex.kind in (SERVICE, GROUP) else self._find_workload_pods
            self._member_pods[vertex] = find(vertex)
        return self._member_pods[vertex]

    def _find_workload_pods(self, workload: Vertex) -> list[int]:
        pods = list(self._pods_without_workload.get(workload, ())) if workload.kind == POD else []
        order, firsts = self._pods_by_owner
        for owner in self.graph.workloads.get(workload, ()):
            pods += order[firsts[owner] : firsts[owner + 1]].tolist()
        return sorted(pods)

    def _find_member_pods(self, vertex: Vertex) -> list[int]:
        """Return the rows of all pods that a Service or consensus group has had; empty for other vertices."""
        if vertex.kind == SERVICE and vertex.key in self.services:
            return np.flatnonzero(service_membership(self.state, self.services[vertex.key]).ever).tolist()
        if vertex in self.groups:
            return np.flatnonzero(member_pods(self.state, self.groups[vertex])).tolist()
        if vertex.kind == GROUP and vertex in self.stores:
            return np.flatnonzero(np.isin(pod_top_owners(self.state), self.stores[vertex].voters)).tolist()
        return []

    def change_indices(self, pods: Sequence[int]) -> NDArray[np.intp]:
        """Return the indices into ``serving_changes`` that belong to *pods*."""
        firsts = self._first_points
        return np.array([point for pod in pods for point in range(firsts[pod], firsts[pod + 1])], np.intp)

    @cached_property
    def _first_points(self) -> NDArray[np.intp]:
        """The index of each pod's first entry in ``serving_changes``, followed by the total number of entries."""
        return np.append(0, np.bincount(self.serving_changes[1], minlength=len(self.state.pod_names)).cumsum())

    def serving_changes_for(self, pods: Sequence[int]) -> tuple[NDArray, NDArray, NDArray]:
        """Return the part of ``serving_changes`` that belongs to *pods*."""
        (times_s, rows, step), points = self.serving_changes, self.change_indices(pods)
        return times_s[points], rows[points], step[points]

    def pod_stops(self, vertex: Vertex) -> tuple[NDArray, NDArray]:
        """Return the times, in order, at which pods of *vertex* stopped serving, and the rows of those pods.

        Members of a consensus group count even if they are not Ready.
        """
        pods = self.pods(vertex)
        if vertex in self.groups:
            serving = self.timeline.changes("pod_serving")
            stopped = np.isin(serving.rows, pods) & (serving.values == 0)
            return serving.times_s[stopped], serving.rows[stopped]
        times_s, rows, step = self.serving_changes_for(pods)
        order = np.argsort(times_s[step < 0], kind="stable")
        return times_s[step < 0][order], rows[step < 0][order]

    @cached_property
    def _idle(self) -> set[Vertex]:
        """The workloads and Services that end the run without pods because nothing demands one, which is no failure."""
        workloads = (Vertex(*owner.full_key) for owner in idle_workloads(self.state))
        return {*workloads, *map(service_vertex, idle_services(self.state))}

    def _workload_state(self, workload: Vertex) -> StateSeries:
        """Return FAILS while no pod of *workload* serves, and DEGRADED while fewer do than at first or writes fail.

        Jobs and CronJobs always work.
        """
        if workload.kind in BATCH_KINDS or (workload in self._steady_workloads and not self._has_full_disk):
            return WORKING
        pods = self.pods(workload)
        return worst(self._pods_state(pods), self._write_state(pods))

    @cached_property
    def _steady_workloads(self) -> set[Vertex]:
        """The workloads that serve from the start, and of which no pod starts or stops serving."""
        times_s, pods, _ = self.serving_changes
        workload_of = self.pod_workloads.__getitem__
        return set(map(workload_of, pods.tolist())).difference(map(workload_of, pods[times_s > 0].tolist()))

    def uninjected_pods(self, sidecar: Vertex) -> list[int]:
        """Return the pods that lack *sidecar* because all its injectors were down when they were created."""
        injectors = [self(dependency.target) for dependency in self.graph.direct_dependencies(sidecar)]
        if any(steps is WORKING for steps in injectors):
            return []
        times_s, states = align_series(injectors)
        pods = [pod for workload in self.graph.direct_dependents(sidecar) for pod in self.pods(workload)]
        return find_uninjected_pods(self.state, pods, StateSeries(times_s, states.min(axis=0)))

    def _sidecar_state(self, sidecar: Vertex) -> StateSeries:
        """Return FAILS while a pod serves without *sidecar*."""
        if not (pods := self.uninjected_pods(sidecar)):
            return WORKING
        times_s, states = self._pods_state(pods)
        return StateSeries.from_changes(times_s, np.where(states == FAILS, WORKS, FAILS))

    def _lock_state(self, lock: Vertex) -> StateSeries:
        return lock_state(self.timeline, lock, self._pods_state)

    def _pods_state(self, pods: Sequence[int]) -> StateSeries:
        """Return FAILS while none of *pods* serves, and DEGRADED while fewer do than at first."""
        times_s, _, step = self.serving_changes_for(pods)
        return _state_from_counts(*count(np.append(0.0, times_s), np.append(0, step)), 1)

    def named_pods_state(self, service: Vertex, names: Sequence[str]) -> StateSeries:
        """Return a state that fails while no pod of *service* with one of these *names* serves.

        It always works if the Service never had such a pod. A pod with the same PVCs, such as a Deployment's
        replacement pod, counts as the named pod.
        """
        state = self.state
        pvcs = {pod: state.template_of(pod).persistent_claims for pod in self.pods(service)}
        named = {pod for pod in pvcs if state.pod_names[pod] in names}
        volumes = {pvcs[pod] for pod in named if state.pod_ordinal[pod] < 0} - {()}
        pods = [pod for pod in pvcs if pod in named or pvcs[pod] in volumes]
        return self._pods_state(pods) if pods else WORKING

    def _service_state(self, service: Vertex) -> StateSeries:
        endpoints, data = self.endpoint_state(service), self.data_state(service)
        return endpoints if data is WORKING else worst(endpoints, data)

    def data_state(self, service: Vertex) -> StateSeries:
        """Return FAILS while no pod of *service* serves with its data, if any of them loses it."""
        if self.empty_pods and not self.empty_pods.keys().isdisjoint(self.pods(service)):
            return self._pods_state(self.pods(service))
        return WORKING

    def endpoint_state(self, service: Vertex) -> StateSeries:
        """Return FAILS while no endpoint of *service* serves, and DEGRADED while fewer do than at first.

        A Service that never has a pod fails throughout if it has a selector, unless the input may lack its pods.
        """
        series = self.series.get(service.key)
        if series is not None and len(series.times_s) == 1 and series.answering[0]:
            return WORKING
        if series is not None:
            # a new Service fails only after it has served
            is_new = series.added & (np.maximum.accumulate(series.answering) == 0)
            return _state_from_counts(series.times_s, np.where(is_new, 1, series.answering), 1)
        known = self.services.get(service.key)
        if known is None or known.selector is None or self.pods(service):
            return WORKING
        return WORKING if may_have_unseen_pods(self.state.cluster, known) else FAILING

    # ---- consensus groups ---------------------------------------------------------------------------------------

    @cached_property
    def stores(self) -> dict[Vertex, ResolvedStore]:
        """The quorum-based datastores that were recognised by their images."""
        return {group_vertex(store.name): store for store in find_quorum_stores(self.state, self._model)}

    @cached_property
    def over_quota_s(self) -> dict[Vertex, float]:
        """The time at which each datastore reaches its quota, by workload and Service. It keeps its quorum."""
        since_s = dict[Vertex, float]()
        for store in find_stores(self.state):
            for time_s in self.timeline.levels(QUOTA_REACHED, store.name)[0].tolist():
                workloads = {self.graph.workloads_by_owner[row] for row in store.members}
                services = (service for service, backends in self.graph.backends.items() if set(backends) == workloads)
                since_s |= dict.fromkeys((*workloads, *services), time_s)
        return since_s

    @cached_property
    def voter_links(self) -> dict[Vertex, VoterLinks]:
        """The connections within each consensus group that runs in pods. Empty without NetworkPolicies."""
        denials = PolicyDenials(self.timeline)
        groups = [group for group in {**self.groups, **self.stores} if self.pods(group)] if denials else []
        servers = find_name_servers(self.state) if groups else []
        return {
            vertex: VoterLinks(self.timeline, denials, servers, self.pods(vertex), self.groups.get(vertex))
            for vertex in groups
        }

    def members(self, group: Vertex) -> Members:
        """Return the voters of a configured consensus group over time, with NetworkPolicies applied."""
        return members_under_policies(self.timeline, self.groups[group])

    def votes(self, group: Vertex) -> Votes:
        """Return the number of available voters of a consensus group or datastore. All commands use this count."""
        if group not in self._votes:
            self._votes[group] = self._count_votes(group)
        return self._votes[group]

    def _count_votes(self, group: Vertex) -> Votes:
        if group in self.groups:
            voters = self.members(group)
            return Votes(len(voters.names), voters.times_s, voters.up.sum(axis=1), int(majority(len(voters.names))))
        series = ready_series(self.timeline, {group.key: self.pods(group)})
        times_s, up = (series[0].times_s, series[0].answering) if series else (np.zeros(1), np.zeros(1, np.int64))
        if (links := self.voter_links.get(group)) and links.has_denials:
            times_s, up = count_connected_members(links, self.serving_changes_for(links.pods))
        unreported_s, is_unreported = find_unreported_members(self.timeline, np.array(self.pods(group), np.intp))
        if is_unreported.any():
            grid = np.union1d(times_s, unreported_s)
            times_s, up = grid, at(times_s, up, grid) + at(unreported_s, is_unreported.sum(axis=1), grid)
        store = self.stores[group]
        votes = Votes(member_count(self.state, store), times_s, up, count_required(self.state, store))
        return self._with_waiting_members(votes, self.pods(group)) if store.peer_need.is_known else votes

    def _with_waiting_members(self, votes: Votes, pods: list[int]) -> Votes:
        """Also count those *pods* as up that are not Ready only because too few of them run for a quorum."""
        changes = self.timeline.changes("pod_serving")
        times_s = np.union1d(votes.times_s, changes.times_s[np.isin(changes.rows, pods)])
        serving = np.array([np.count_nonzero(self.timeline.at("pod_serving", time_s)[pods]) for time_s in times_s])
        ready = at(votes.times_s, votes.up, times_s)
        up = np.where(serving < votes.quorum, np.maximum(ready, serving), ready)
        return Votes(votes.members, times_s, up, votes.quorum)

    def _group_state(self, group: Vertex) -> StateSeries:
        """Return FAILS while *group* lacks quorum or cannot keep a leader, and DEGRADED while it has lost voters."""
        if group not in self.groups and group not in self.stores:
            return WORKING
        votes = self.votes(group)
        return worst(_state_from_counts(votes.times_s, votes.up, votes.quorum), self.leaderless_state(group))

    def leaderless_state(self, group: Vertex) -> StateSeries:
        """Return a state that fails while *group* has quorum but cannot keep a leader (see ``raft.write_stalls``)."""
        return self._level_state(LEADERLESS, group.key, when_set=FAILS)

    def _control_plane_state(self, _: Vertex) -> StateSeries:
        """Return FAILS while the Timeline records the control plane as down."""
        times_s, works = self.timeline.levels("control_plane")
        return StateSeries.from_changes(times_s, np.where(works > 0, WORKS, FAILS))

    # ---- nodes, links and disks ---------------------------------------------------------------------------------

    def _node_state(self, node: Vertex) -> StateSeries:
        """Return FAILS while *node* is down or cut off, and DEGRADED while it is cordoned or its kubelet is stopped."""
        row, series = self.state.node_index.get(node.name, PENDING), []
        if row not in self._affected_nodes:
            return WORKING
        for quantity, state in NODE_STATES.items():
            times_s, values = self.timeline.changes(quantity).for_row(row)
            if len(times_s):
                series.append(StateSeries.from_changes(times_s, np.where(values > 0, state, WORKS)))
        return worst(*series)

    @cached_property
    def _affected_nodes(self) -> set[int]:
        """The rows of the nodes that are unhealthy at some time."""
        return {row for quantity in NODE_STATES for row in self.timeline.changes(quantity).rows.tolist()}

    def _align_nodes(self, vertex: Vertex) -> tuple[NDArray, NDArray]:
        """Call ``align_series`` on the states of the nodes of *vertex*, with one row for all that always work."""
        return align_series(list({id(steps): steps for steps in map(self, self.nodes(vertex))}.values()))

    def nodes(self, vertex: Vertex) -> list[Vertex]:
        """Return the nodes of a zone, failure domain or consensus group, or the nodes to which a volume is pinned."""
        key = self._nodes_key(vertex)
        if key not in self._nodes:
            self._nodes[key] = self._find_nodes(vertex)
        return self._nodes[key]

    def failed_node(self, vertex: Vertex, time_s: float) -> Vertex | None:
        """Return the most recently failed node of *vertex* that is down at *time_s*, or None."""
        key = self._nodes_key(vertex), time_s
        if key not in self._failed_nodes:
            self._failed_nodes[key] = self.last_down(self.nodes(vertex), time_s)
        return self._failed_nodes[key]

    def last_down(self, nodes: Iterable[Vertex], time_s: float) -> Vertex | None:
        """Return the most recently failed of the *nodes* that are down at *time_s*, or None."""
        down = [node for node in nodes if self(node).at(time_s) == FAILS]
        return max(down, key=lambda node: self(node).since_s(time_s), default=None)

    def _nodes_key(self, vertex: Vertex) -> Hashable:
        """Return a cache key for the nodes of *vertex*. All volumes with the same node affinity share one."""
        volume = self._volume(vertex) if vertex.kind == VOLUME else None
        return volume.node_affinity if volume else vertex

    def _find_nodes(self, vertex: Vertex) -> list[Vertex]:
        state = self.state
        if vertex.kind == GROUP:
            has_nodes = vertex in self.groups and not self.groups[vertex].namespace
            rows = member_nodes(state, self.groups[vertex]) if has_nodes else []
            return [Vertex(NODE, "", state.nodes[row].name) for row in rows]
        if vertex.kind == ZONE:
            return [Vertex(NODE, "", node.name) for node in state.nodes if node_zone(node) == vertex.name]
        if vertex.kind == DOMAIN:
            return [Vertex(NODE, "", node.name) for node in state.nodes if self.domains[vertex.name].has(node)]
        volume = self._volume(vertex)
        rows = volume_nodes(state, volume) if volume and volume.node_affinity else []
        return [Vertex(NODE, "", state.nodes[row].name) for row in rows]

    def _zone_state(self, zone: Vertex) -> StateSeries:
        """Return the state of the healthiest node of *zone*, but at least DEGRADED while any node is unhealthy."""
        times_s, states = self._align_nodes(zone)
        partly_down = np.minimum(states.max(axis=0), DEGRADED)
        return StateSeries.from_changes(times_s, np.maximum(states.min(axis=0), partly_down))

    def _degradation_state(self, link: Vertex) -> StateSeries:
        """Return the state of a Link or SlowDisk during its fault: FAILS if that blocks all traffic, else DEGRADED."""
        cuts = [cut for cut in self.timeline.degradations if cut.fault == link.name]
        return worst(*(state_during(cut.begin_s, cut.end_s, FAILS if cut.severs else DEGRADED) for cut in cuts))

    def _disk_state(self, disk: Vertex) -> StateSeries:
        """Return FAILS while *disk* is full, and DEGRADED while it is low on space or has DiskPressure."""
        short = self._level_state("disk_short", disk.name, when_set=DEGRADED)
        tainted = self._level_state("taint", disk.name, DISK_PRESSURE, "NoSchedule", when_set=DEGRADED)
        return worst(self._full_disk_state(disk.name), short, tainted)

    def _level_state(self, *key: str, when_set: int = WORKS, when_zero: int = WORKS) -> StateSeries:
        """Convert the Timeline's level *key* to a state. One that is never recorded always works."""
        times_s, levels = self.timeline.levels(*key)
        return StateSeries.from_changes(times_s, np.where(levels > 0, when_set, when_zero)) if len(times_s) else WORKING

    def _full_disk_state(self, node: str) -> StateSeries:
        """Return FAILS while the disk of the node named *node* is too full to write to."""
        return self._level_state("writable", node, when_zero=FAILS)

    @cached_property
    def _has_full_disk(self) -> bool:
        nodes = (key[1] for key in self.timeline.level_keys if key[0] == "writable")
        return any(self._full_disk_state(node).states.any() for node in nodes)

    def _write_state(self, pods: Sequence[int]) -> StateSeries:
        """Return DEGRADED while one of *pods* serves on a full disk and rejects or drops writes."""
        state, series = self.state, []
        for pod in pods if self._has_full_disk else ():
            at_full = identify_datastore(state.template_of(pod)).at_full
            if at_full in ("refuses", "drops") and state.pod_node[pod] != PENDING:
                disk = self._full_disk_state(state.nodes[state.pod_node[pod]].name)
                serving = StateSeries.from_changes(*self.timeline.changes("pod_serving").for_row(pod))
                times_s, states = align_series([disk, serving])
                series.append(StateSeries.from_changes(times_s, np.where(states.all(axis=0), DEGRADED, WORKS)))
        return worst(*series)

    def _volume_state(self, vertex: Vertex) -> StateSeries:
        """Return FAILS while the volume is lost or all its nodes are down, and DEGRADED while it is full or wiped."""
        volume, full = self._volume(vertex), self.full_pvc_state(vertex)
        if volume is None or not self.nodes(vertex):
            return full
        series = [self._all_nodes_down_state(vertex), full]
        for lost in self.lost_volumes.get(vertex.key, ()):
            series.append(state_during(lost.lost_s, lost.replaced_s, DEGRADED if lost.starts_empty else FAILS))
        for row in disk_nodes(self.state, volume) if self._has_full_disk else ():
            disk = self._full_disk_state(self.state.nodes[row].name)
            series.append(StateSeries.from_changes(disk.times_s, np.minimum(disk.states, DEGRADED)))
        return worst(*series)

    def _volume(self, vertex: Vertex) -> Volume | None:
        """Return the PV that is bound to the PVC *vertex*, or None."""
        pvc = self.state.storage.claims.get(vertex.key)
        return self.state.storage.volumes.get(pvc.volume) if pvc else None

    def _all_nodes_down_state(self, volume: Vertex) -> StateSeries:
        """Return a state that fails while all nodes of *volume* are down."""
        key = self._nodes_key(volume)
        if key not in self._all_down:
            times_s, states = self._align_nodes(volume)
            down = np.where((states == FAILS).all(axis=0), FAILS, WORKS)
            self._all_down[key] = StateSeries.from_changes(times_s, down) if down.any() else WORKING
        return self._all_down[key]

    def full_pvc_state(self, volume: Vertex) -> StateSeries:
        """Return a state that is DEGRADED while *volume*, a PVC with its own capacity, is full."""
        return self._level_state("writable_claim", volume.key, when_zero=DEGRADED)

    @cached_property
    def lost_volumes(self) -> dict[str, list[LostVolume]]:
        """The volumes that were destroyed during the run, by PVC key."""
        return group_by(self.state.records.get_or_create(LostDisks).volumes.values(), lambda volume: volume.claim)


STATE_BY_KIND = {
    SERVICE: IntrinsicHealth._service_state,
    GROUP: IntrinsicHealth._group_state,
    CONTROL_PLANE.kind: IntrinsicHealth._control_plane_state,
    NODE: IntrinsicHealth._node_state,
    ZONE: IntrinsicHealth._zone_state,
    DOMAIN: IntrinsicHealth._zone_state,
    LINK: IntrinsicHealth._degradation_state,
    SLOW_DISK: IntrinsicHealth._degradation_state,
    DISK: IntrinsicHealth._disk_state,
    VOLUME: IntrinsicHealth._volume_state,
    ENTRY: lambda intrinsic, vertex: intrinsic.entries.entry_state(vertex),
    SIDECAR: IntrinsicHealth._sidecar_state,
    LEADER_LOCK: IntrinsicHealth._lock_state,
    VOLUME_SERVER: lambda intrinsic, vertex: server_recovery_state(intrinsic.timeline, vertex),
    WRONG_ADDRESS: lambda intrinsic, vertex: FAILING,
}


def degradation_vertex(degradation: Degradation) -> Vertex | None:
    """Return the Link or SlowDisk vertex of *degradation*, or None if it affects neither links nor disks."""
    if degradation.action in LINK_ACTIONS:
        return Vertex(LINK, "", degradation.fault)
    if degradation.action == DISK_SLOW:
        return Vertex(SLOW_DISK, "", degradation.fault)
    return None


def _state_from_counts(times_s: NDArray, counts: NDArray, needed: int) -> StateSeries:
    """Return FAILS while *counts* is below *needed*, and DEGRADED while it is below its initial value."""
    if len(counts) == 1 and counts[0] >= needed:
        return WORKING
    while_up = np.where(counts < counts[0], DEGRADED, WORKS)
    return StateSeries.from_changes(times_s, np.where(counts < needed, FAILS, while_up))
