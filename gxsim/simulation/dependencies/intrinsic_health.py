"""The health of each object regardless of its dependencies: its endpoints, Ready pods, quorum or node status."""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import software_of
from gxsim.kube.state import PENDING, roots
from gxsim.kube.state.degradation import DISK_SLOW, LINK_ACTIONS, Degradation
from gxsim.kube.state.lost_disks import LostDisks, LostVolume
from gxsim.kube.state.selection import members_of
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.volume_nodes import disk_nodes, volume_nodes
from gxsim.model.k8s.cluster import Volume
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import zone_of
from gxsim.simulation.dependencies.channels import quiet_projections
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series
from gxsim.simulation.dependencies.entry_nodes import EntryNodes
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DISK,
    DOMAIN,
    ENTRY,
    GROUP,
    LINK,
    NODE,
    SERVICE,
    SLOW_DISK,
    VOLUME,
    WRONG_ADDRESS,
    ZONE,
    Graph,
    Vertex,
    group_vertex,
)
from gxsim.simulation.dependencies.refusals import Refusals
from gxsim.simulation.dependencies.states import DEGRADED, FAILING, FAILS, WORKING, WORKS, Steps, on_one_grid, worst
from gxsim.simulation.dependencies.stores import Store, member_count, stores, voting_groups
from gxsim.simulation.dependencies.voter_links import VoterLinks, linked_count, linked_members
from gxsim.simulation.dependencies.workloads import TO_AN_END, workloads_of_pods
from gxsim.simulation.raft.members import Members, member_nodes, member_pods
from gxsim.simulation.raft.slow_disks import LEADERLESS
from gxsim.util.kernels.intervals import combine, count, steps
from gxsim.util.kernels.quorum import majority

ANSWERING = ("pod_ready", "pod_serving", "pod_terminating")
DISK_PRESSURE = "node.kubernetes.io/disk-pressure"


class Votes(NamedTuple):
    """How many of a consensus group's *members* can vote: ``up[i]`` from ``times_s[i]`` on."""

    members: int
    times_s: NDArray
    up: NDArray

    @property
    def needed(self) -> int:
        """The quorum size."""
        return int(majority(self.members))


class OwnStates:
    """The intrinsic state of each vertex of *graph* over *timeline*. Call it with a vertex; results are cached.

    *services* are the endpoint counts of the run.
    """

    def __init__(self, timeline: Timeline, graph: Graph, model: Model, services: Sequence[ServiceSeries]):
        self.timeline, self.state, self.graph = timeline, timeline.state, graph
        self.series = {series.name: series for series in services}
        self.services = {service.key: service for service in self.state.cluster.services}
        self.groups = {group_vertex(group.name): group for group in voting_groups(self.state, model)}
        self.domains = {domain.name: domain for domain in model.failure_domains}
        self.entries = EntryNodes(timeline, model)
        self._known: dict[Vertex, Steps] = dict.fromkeys(quiet_projections(model), FAILING)
        self._nodes: dict[Hashable, list[Vertex]] = {}  # this and the next two caches are keyed by _nodes_key
        self._lost_nodes: dict[tuple[Hashable, float], Vertex | None] = {}
        self._all_down: dict[Hashable, Steps] = {}

    def __call__(self, vertex: Vertex) -> Steps:
        if vertex not in self._known:
            compute = OF_KIND.get(vertex.kind, OwnStates._of_workload if vertex in self.graph.workloads else None)
            steps = compute(self, vertex) if compute else WORKING
            self._known[vertex] = steps if steps is not WORKING and steps.states.any() else WORKING
        return self._known[vertex]

    # ---- pods ---------------------------------------------------------------------------------------------------

    @cached_property
    def pod_workloads(self) -> list[Vertex]:
        """The workload of every pod, indexed by pod row."""
        return workloads_of_pods(self.state, self.graph)

    @cached_property
    def answering(self) -> tuple[NDArray, NDArray, NDArray]:
        """The times, pod rows and +1/-1 steps at which pods start or stop serving as Ready replicas, sorted by pod."""
        changes = [self.timeline.changes(quantity) for quantity in ANSWERING]
        times_s, rows, values = combine([(c.times_s, c.rows, c.values) for c in changes], [0, 0, 0])
        return steps(times_s, rows, (values[:, 0] > 0) & (values[:, 1] > 0) & (values[:, 2] == 0))

    @cached_property
    def _pods(self) -> dict[Vertex, list[int]]:
        pods = defaultdict[Vertex, list[int]](list)
        for pod, workload in enumerate(self.pod_workloads):
            pods[workload].append(pod)
        return pods

    def pods(self, vertex: Vertex) -> list[int]:
        """Return the rows of all pods that a workload, Service or consensus group has had during the run."""
        if vertex not in self._pods:
            self._pods[vertex] = self._members_of(vertex)
        return self._pods[vertex]

    def _members_of(self, vertex: Vertex) -> list[int]:
        if vertex.kind == SERVICE and vertex.key in self.services:
            return np.flatnonzero(members_of(self.state, self.services[vertex.key]).ever).tolist()
        if vertex in self.groups:
            return np.flatnonzero(member_pods(self.state, self.groups[vertex])).tolist()
        if vertex.kind == GROUP and vertex in self.stores:
            return np.flatnonzero(np.isin(roots(self.state), self.stores[vertex].voters)).tolist()
        return []

    def points_of(self, pods: Sequence[int]) -> NDArray[np.intp]:
        """Return the indices into ``serving_changes`` that belong to *pods*."""
        firsts = self._first_points
        return np.array([point for pod in pods for point in range(firsts[pod], firsts[pod + 1])], np.intp)

    @cached_property
    def _first_points(self) -> list[int]:
        return np.searchsorted(self.answering[1], np.arange(len(self.state.pod_names) + 1)).tolist()

    def answering_of(self, pods: Sequence[int]) -> tuple[NDArray, NDArray, NDArray]:
        """Return the part of ``serving_changes`` that belongs to *pods*."""
        (times_s, rows, step), points = self.answering, self.points_of(pods)
        return times_s[points], rows[points], step[points]

    def stops(self, vertex: Vertex) -> tuple[NDArray, NDArray]:
        """Return the times, in order, at which pods of *vertex* stopped serving, and the rows of those pods.

        Members of a consensus group count even if they are not Ready.
        """
        pods = self.pods(vertex)
        if vertex in self.groups:
            serving = self.timeline.changes("pod_serving")
            stopped = np.isin(serving.rows, pods) & (serving.values == 0)
            return serving.times_s[stopped], serving.rows[stopped]
        times_s, rows, step = self.answering_of(pods)
        order = np.argsort(times_s[step < 0], kind="stable")
        return times_s[step < 0][order], rows[step < 0][order]

    def _of_workload(self, workload: Vertex) -> Steps:
        if workload.kind in TO_AN_END:
            return WORKING
        pods = self.pods(workload)
        times_s, _, step = self.answering_of(pods)
        if len(step) and not times_s.any() and not self._has_full_disk:
            return WORKING
        return worst(_by_count(*count(np.append(0.0, times_s), np.append(0, step)), 1), self._of_writes(pods))

    def of_named_pods(self, service: Vertex, names: Sequence[str]) -> Steps:
        """Return a state that fails while no pod of *service* with one of these *names* serves.

        It always works if the Service never had such a pod. A pod with the same PVCs, such as a Deployment's
        replacement pod, counts as the named pod.
        """
        state = self.state
        pvcs = {pod: state.templates[state.pod_template[pod]].lasting_claims for pod in self.pods(service)}
        named = {pod for pod in pvcs if state.pod_names[pod] in names}
        volumes = {pvcs[pod] for pod in named if state.pod_ordinal[pod] < 0} - {()}
        pods = [pod for pod in pvcs if pod in named or pvcs[pod] in volumes]
        times_s, _, step = self.answering_of(pods)
        return _by_count(*count(np.append(0.0, times_s), np.append(0, step)), 1) if pods else WORKING

    def _of_service(self, service: Vertex) -> Steps:
        series = self.series.get(service.key)
        if series is not None and len(series.times_s) == 1 and series.answering[0]:
            return WORKING
        if series is not None:
            # a new Service fails only after it has served
            is_new = series.added & (np.maximum.accumulate(series.answering) == 0)
            return _by_count(series.times_s, np.where(is_new, 1, series.answering), 1)
        known = self.services.get(service.key)
        is_empty = known is not None and known.selector is not None and known.owner is None
        return FAILING if is_empty and not self.state.cluster.lacks("Pod", service.namespace) else WORKING

    # ---- consensus groups ---------------------------------------------------------------------------------------

    @cached_property
    def stores(self) -> dict[Vertex, Store]:
        """The quorum-based datastores that were recognised by their images."""
        return {group_vertex(store.name): store for store in stores(self.state)}

    @cached_property
    def voter_links(self) -> dict[Vertex, VoterLinks]:
        """The connections within each consensus group that runs in pods. Empty without NetworkPolicies."""
        denials = Refusals(self.timeline)
        groups = [group for group in {**self.groups, **self.stores} if self.pods(group)] if denials else []
        return {
            vertex: VoterLinks(self.timeline, denials, self.pods(vertex), self.groups.get(vertex)) for vertex in groups
        }

    def members(self, group: Vertex) -> Members:
        """Return the voters of a configured consensus group over time, with NetworkPolicies applied."""
        return linked_members(self.timeline, self.groups[group])

    def votes(self, group: Vertex) -> Votes:
        """Return the number of available voters of a consensus group or datastore. All commands use this count."""
        if group in self.groups:
            voters = self.members(group)
            return Votes(len(voters.names), voters.times_s, voters.up.sum(axis=1))
        series = ready_series(self.timeline, {group.key: self.pods(group)})
        times_s, up = (series[0].times_s, series[0].answering) if series else (np.zeros(1), np.zeros(1, np.int64))
        if (links := self.voter_links.get(group)) and links.are_refused:
            times_s, up = linked_count(links, self.answering_of(links.pods))
        return Votes(member_count(self.state, self.stores[group]), times_s, up)

    def _of_group(self, group: Vertex) -> Steps:
        if group not in self.groups and group not in self.stores:
            return WORKING
        votes = self.votes(group)
        return worst(_by_count(votes.times_s, votes.up, votes.needed), self.without_leader(group))

    def without_leader(self, group: Vertex) -> Steps:
        """Return a state that fails while *group* has quorum but cannot keep a leader (see ``raft.write_stalls``)."""
        times_s, is_leaderless = self.timeline.levels(LEADERLESS, group.key)
        return Steps.of(times_s, np.where(is_leaderless > 0, FAILS, WORKS)) if len(times_s) else WORKING

    def _of_control_plane(self, _: Vertex) -> Steps:
        times_s, works = self.timeline.levels("control_plane")
        return Steps.of(times_s, np.where(works > 0, WORKS, FAILS))

    # ---- nodes, links and disks ---------------------------------------------------------------------------------

    def _of_node(self, node: Vertex) -> Steps:
        """Return FAILS while *node* is down or cut off, and DEGRADED while it is cordoned or its kubelet is stopped."""
        row, series = self.state.node_index.get(node.name, PENDING), []
        for quantity, state in (("node_down", FAILS), ("node_kubelet_down", DEGRADED), ("unschedulable", DEGRADED)):
            times_s, values = self.timeline.changes(quantity).of(row)
            if len(times_s):
                series.append(Steps.of(times_s, np.where(values > 0, state, WORKS)))
        return worst(*series)

    def nodes(self, vertex: Vertex) -> list[Vertex]:
        """Return the nodes of a zone, failure domain or consensus group, or the nodes to which a volume is pinned."""
        key = self._nodes_key(vertex)
        if key not in self._nodes:
            self._nodes[key] = self._nodes_of(vertex)
        return self._nodes[key]

    def lost_node(self, vertex: Vertex, time_s: float) -> Vertex | None:
        """Return the most recently failed node of *vertex* that is down at *time_s*, or None."""
        key = self._nodes_key(vertex), time_s
        if key not in self._lost_nodes:
            self._lost_nodes[key] = self.last_down(self.nodes(vertex), time_s)
        return self._lost_nodes[key]

    def last_down(self, nodes: Iterable[Vertex], time_s: float) -> Vertex | None:
        """Return the most recently failed of the *nodes* that are down at *time_s*, or None."""
        down = [node for node in nodes if self(node).at(time_s) == FAILS]
        return max(down, key=lambda node: self(node).since_s(time_s), default=None)

    def _nodes_key(self, vertex: Vertex) -> Hashable:
        """Return a cache key for the nodes of *vertex*. All volumes with the same node affinity share one."""
        volume = self._volume(vertex) if vertex.kind == VOLUME else None
        return volume.node_affinity if volume else vertex

    def _nodes_of(self, vertex: Vertex) -> list[Vertex]:
        state = self.state
        if vertex.kind == GROUP:
            has_nodes = vertex in self.groups and not self.groups[vertex].namespace
            rows = member_nodes(state, self.groups[vertex]) if has_nodes else []
            return [Vertex(NODE, "", state.nodes[row].name) for row in rows]
        if vertex.kind == ZONE:
            return [Vertex(NODE, "", node.name) for node in state.nodes if zone_of(node) == vertex.name]
        if vertex.kind == DOMAIN:
            return [Vertex(NODE, "", node.name) for node in state.nodes if self.domains[vertex.name].has(node)]
        volume = self._volume(vertex)
        rows = volume_nodes(state, volume) if volume and volume.node_affinity else []
        return [Vertex(NODE, "", state.nodes[row].name) for row in rows]

    def _of_zone(self, zone: Vertex) -> Steps:
        times_s, states = on_one_grid([self(node) for node in self.nodes(zone)])
        return Steps.of(times_s, np.maximum(states.min(axis=0), np.minimum(states.max(axis=0), DEGRADED)))

    def _of_link(self, link: Vertex) -> Steps:
        cuts = [cut for cut in self.timeline.degradations if cut.fault == link.name]
        return worst(*(during(cut.begin_s, cut.end_s, FAILS if cut.severs else DEGRADED) for cut in cuts))

    def _of_disk(self, disk: Vertex) -> Steps:
        """Return FAILS while *disk* is full, and DEGRADED while it is low on space or has DiskPressure."""
        keys = (("disk_short", disk.name), ("taint", disk.name, DISK_PRESSURE, "NoSchedule"))
        levels = (self.timeline.levels(*key) for key in keys)
        short = (
            Steps.of(times_s, np.where(is_short > 0, DEGRADED, WORKS)) for times_s, is_short in levels if len(times_s)
        )
        return worst(self._full(disk.name), *short)

    def _full(self, node: str) -> Steps:
        times_s, writable = self.timeline.levels("writable", node)
        return Steps.of(times_s, np.where(writable > 0, WORKS, FAILS)) if len(times_s) else WORKING

    @cached_property
    def _has_full_disk(self) -> bool:
        return any(self._full(key[1]).states.any() for key in self.timeline.level_keys if key[0] == "writable")

    def _of_writes(self, pods: Sequence[int]) -> Steps:
        """Return DEGRADED while one of *pods* serves on a full disk and rejects or drops writes."""
        state, series = self.state, []
        for pod in pods if self._has_full_disk else ():
            at_full = software_of(state.templates[state.pod_template[pod]]).at_full
            if at_full in ("refuses", "drops") and state.pod_node[pod] != PENDING:
                disk = self._full(state.nodes[state.pod_node[pod]].name)
                times_s, states = on_one_grid([disk, Steps.of(*self.timeline.changes("pod_serving").of(pod))])
                series.append(Steps.of(times_s, np.where(states.all(axis=0), DEGRADED, WORKS)))
        return worst(*series)

    def _of_volume(self, vertex: Vertex) -> Steps:
        """Return FAILS while the volume is lost or all its nodes are down, and DEGRADED while it is full or wiped."""
        volume, full = self._volume(vertex), self.full_claim(vertex)
        if volume is None or not self.nodes(vertex):
            return full
        series = [self._unreached(vertex), full]
        for lost in self.lost_volumes.get(vertex.key, ()):
            series.append(during(lost.lost_s, lost.replaced_s, DEGRADED if lost.starts_empty else FAILS))
        for row in disk_nodes(self.state, volume) if self._has_full_disk else ():
            disk = self._full(self.state.nodes[row].name)
            series.append(Steps.of(disk.times_s, np.minimum(disk.states, DEGRADED)))
        return worst(*series)

    def _volume(self, vertex: Vertex) -> Volume | None:
        pvc = self.state.storage.claims.get(vertex.key)
        return self.state.storage.volumes.get(pvc.volume) if pvc else None

    def _unreached(self, volume: Vertex) -> Steps:
        """Return a state that fails while all nodes of *volume* are down."""
        key = self._nodes_key(volume)
        if key not in self._all_down:
            times_s, states = on_one_grid([self(node) for node in self.nodes(volume)])
            is_down = (states == FAILS).all(axis=0)
            self._all_down[key] = Steps.of(times_s, np.where(is_down, FAILS, WORKS)) if is_down.any() else WORKING
        return self._all_down[key]

    def full_claim(self, volume: Vertex) -> Steps:
        """Return a state that is DEGRADED while *volume*, a PVC with its own capacity, is full."""
        times_s, writable = self.timeline.levels("writable_claim", volume.key)
        return Steps.of(times_s, np.where(writable > 0, WORKS, DEGRADED)) if len(times_s) else WORKING

    @cached_property
    def lost_volumes(self) -> dict[str, list[LostVolume]]:
        """The volumes that were destroyed during the run, by PVC key."""
        lost: dict[str, list[LostVolume]] = {}
        for volume in self.state.records.take(LostDisks).volumes.values():
            lost.setdefault(volume.claim, []).append(volume)
        return lost


OF_KIND = {
    SERVICE: OwnStates._of_service,
    GROUP: OwnStates._of_group,
    CONTROL_PLANE.kind: OwnStates._of_control_plane,
    NODE: OwnStates._of_node,
    ZONE: OwnStates._of_zone,
    DOMAIN: OwnStates._of_zone,
    LINK: OwnStates._of_link,
    SLOW_DISK: OwnStates._of_link,
    DISK: OwnStates._of_disk,
    VOLUME: OwnStates._of_volume,
    ENTRY: lambda intrinsic, vertex: intrinsic.entries.of(vertex),
    WRONG_ADDRESS: lambda intrinsic, vertex: FAILING,
}


def vertex_of_fault(degradation: Degradation) -> Vertex | None:
    """Return the Link or SlowDisk vertex of *degradation*, or None if it affects neither links nor disks."""
    if degradation.action in LINK_ACTIONS:
        return Vertex(LINK, "", degradation.fault)
    if degradation.action == DISK_SLOW:
        return Vertex(SLOW_DISK, "", degradation.fault)
    return None


def during(begin_s: float, end_s: float, state: int) -> Steps:
    """Return a series that has *state* from *begin_s* to *end_s* (which may be infinite), and works otherwise."""
    times_s = np.array([begin_s, end_s])
    return Steps.of(times_s[np.isfinite(times_s)], np.array([state, WORKS])[np.isfinite(times_s)])


def _by_count(times_s: NDArray, counts: NDArray, needed: int) -> Steps:
    """Return FAILS while *counts* is below *needed*, and DEGRADED while it is below its initial value."""
    if len(counts) == 1 and counts[0] >= needed:
        return WORKING
    return Steps.of(times_s, np.where(counts < needed, FAILS, np.where(counts < counts[0], DEGRADED, WORKS)))
