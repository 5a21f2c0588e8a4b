"""Find single points of failure: pods, volumes, nodes and zones whose failure alone causes an outage.

This is a static analysis of the dependency graph. Nothing is simulated.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PENDING, ClusterState, pod_top_owners
from gxsim.kube.state.node_domains import find_zone_domains
from gxsim.kube.state.operators import group_pods
from gxsim.kube.state.roles import leader_services
from gxsim.kube.state.selection import (
    all_member_pods,
    idle_services,
    long_running_services,
    may_have_unseen_pods,
    one_off_pods,
    pods_on_unknown_nodes,
)
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import (
    DNS,
    GROUP,
    NODE,
    PATH,
    SERVICE,
    VOLUME,
    ZONE,
    Dependency,
    Vertex,
    group_vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, find_down_by_policy, propagate_failure
from gxsim.simulation.dependencies.quorum_stores import (
    count_required,
    find_quorum_stores,
    is_replicated,
    member_count,
    voting_groups,
)
from gxsim.simulation.dependencies.workloads import BATCH_KINDS, POD, pod_workload_vertices
from gxsim.simulation.raft.members import live_voter_nodes, live_voter_pods
from gxsim.util.grouping import group_by
from gxsim.util.kernels.quorum import majority

Dependent = Vertex | Dependency  # a dependency on specific pods of a Service fails with those pods


class Redundancy(NamedTuple):
    """The *pods* that an object relies on, and how many of them it can *spare* (negative if it is already down)."""

    pods: Sequence[int]
    spare: int


class SinglePoint(NamedTuple):
    """A single point of failure and its impact.

    Attributes
    ----------
    lost
        The object that fails. It is a consensus group if every member of the group is required.
    pods, hit
        The pods that go down with it, and the objects that lose too many pods as a result.
    fails, may_fail
        The objects that are down, or at risk, because they depend on those in *hit*.
    further, further_paths
        The number of Services, and the request paths, that also fail with a node or zone but are reported
        under a smaller single point inside it.
    """

    lost: Vertex
    pods: tuple[int, ...]
    hit: tuple[Vertex, ...]
    fails: tuple[Vertex, ...]
    may_fail: tuple[Vertex, ...]
    further: int = 0
    further_paths: tuple[Vertex, ...] = ()


class SinglePoints:
    """Finds the single points of failure of *state*, which must not change meanwhile.

    If the input has no nodes, every pod counts as Ready. A leader that can fail over is no single point of failure.
    """

    def __init__(self, state: ClusterState, model: Model):
        self.state, self.model, self.graph = state, model, get_graph(state, model)
        self.workloads = pod_workload_vertices(state, self.graph)
        self._is_up = state.pod_active & (state.pod_ready if state.nodes else True)
        self.voters: dict[Vertex, int] = {}  # the voter count of each consensus group
        self.quorums: dict[Vertex, int] = {}  # how many voters each of them needs
        self.leader_services = leader_services(state)
        self.members: dict[Dependent, Redundancy] = {
            **self._workload_redundancy(),
            **self._service_redundancy(),
            **self._group_redundancy(),
        }
        self.members |= self._named_pod_redundancy()

    @cached_property
    def points(self) -> list[SinglePoint]:
        """The single points of failure."""
        return list(self._find())

    def is_critical(self, point: SinglePoint) -> bool:
        """Return True if one pod or node breaks a replicated quorum, or one of several nodes takes down cluster DNS."""
        has_all_dns_pods = point.lost.kind == NODE and len(self.state.nodes) > 1 and DNS in point.fails
        return has_all_dns_pods or self.breaks_quorum(point)

    def breaks_quorum(self, point: SinglePoint) -> bool:
        """Return True if *point* is smaller than a zone, and takes down a quorum of several members."""
        return point.lost.kind != ZONE and any(self.voters.get(vertex, 0) > 1 for vertex in point.hit)

    def is_down_without(self, vertex: Vertex, nodes: Collection[int]) -> bool:
        """Return True if *vertex* is down while the nodes in the rows *nodes* are, before any pod is replaced."""
        failed = [Vertex(NODE, "", self.state.nodes[row].name) for row in nodes]
        for subject, (pods, spare) in self.members.items():
            if isinstance(subject, Vertex) and sum(self.state.pod_node[pod] in nodes for pod in pods) > spare:
                failed.append(subject)
        return propagate_failure(self.graph, failed).get(vertex) == FAILS

    def find_new_node_points(self, pod_nodes: NDArray[np.int64]) -> Iterator[SinglePoint]:
        """Yield a point for each object that survives any node failure now, but not with its pods on *pod_nodes*."""
        for subject, (pods, spare) in self.members.items():
            if spare < 1 or _find_overfull_nodes(self.state.pod_node[list(pods)].tolist(), spare):
                continue
            for row in _find_overfull_nodes(pod_nodes[list(pods)].tolist(), spare):
                node = Vertex(NODE, "", self.state.nodes[row].name)
                yield self._build_point(node, {subject: [pod for pod in pods if pod_nodes[pod] == row]})

    def _find(self) -> Iterator[SinglePoint]:
        """Yield the single points of failure: pods and consensus groups, then volumes, nodes and zones.

        Skip a node or zone whose whole impact is already reported for something inside it.
        """
        covered = defaultdict[Vertex, set[Vertex]](set)  # the impact of the smaller points in each node or zone
        for point in self._pod_points():
            yield point
            for domain in (domain for pod in point.pods for domain in self._domains[pod]):
                covered[domain].update(point.hit, point.fails)
        for volume, affected in self._affected_by_domain(VOLUME).items():
            if len({pod for pods in affected.values() for pod in pods}) > 1:  # otherwise the pod's own point covers it
                yield self._build_point(volume, affected)
        for kind in (NODE, ZONE):
            for domain, affected in self._affected_by_domain(kind).items():
                point = self._build_point(domain, affected, self.nodes_in(domain))
                if remainder := _without_covered(point, covered[domain]):
                    yield remainder
                    for zone in self._zones.get(domain, ()):
                        covered[zone].update(point.hit, point.fails)

    # ---- members ------------------------------------------------------------------------------------------------

    def _one_required(self, pods: Iterable[int]) -> Redundancy:
        """Return the redundancy of an object that works while at least one of *pods* is up."""
        up = [pod for pod in pods if self._is_up[pod]]
        return Redundancy(up, len(up) - 1)

    def _workload_redundancy(self) -> dict[Dependent, Redundancy]:
        """Return the redundancy of each long-running workload that has active pods."""
        rows = np.flatnonzero(self.state.pod_active & ~one_off_pods(self.state)).tolist()
        pods = group_by(rows, self.workloads.__getitem__)
        return {workload: self._one_required(pods[workload]) for workload in pods if workload.kind not in BATCH_KINDS}

    def _service_redundancy(self) -> dict[Dependent, Redundancy]:
        """Return the redundancy of each Service that relies on long-running pods and has no external endpoints."""
        members = dict[Dependent, Redundancy]()
        services = {service.key: service for service in self.state.cluster.services}
        is_active, idle = self.state.pod_active, idle_services(self.state)
        for key, periods in long_running_services(self.state).items():
            service, pods = services[key], [pod for pod in all_member_pods(periods) if is_active[pod]]
            if pods and (group := self.leader_services.get(key)):  # any of them can take over
                pods = [pod for pod in group_pods(self.state, group) if is_active[pod]]
            if service.outside_endpoints:
                continue
            if not pods and (not (service.selector and self.state.nodes) or key in idle):
                continue
            if not all_member_pods(periods) and may_have_unseen_pods(self.state.cluster, service):
                continue
            if not (pods and all(self.workloads[pod].kind in BATCH_KINDS for pod in pods)):
                members[service_vertex(key)] = self._one_required(pods)
        return members

    def _group_redundancy(self) -> dict[Dependent, Redundancy]:
        """Return the redundancy of the consensus groups that run in pods. The graph covers those on nodes."""
        state, members = self.state, dict[Dependent, Redundancy]()
        for group in voting_groups(state, self.model):
            vertex = group_vertex(group.name)
            self.voters[vertex] = live_voter_nodes(state, group)[1]
            self.quorums[vertex] = int(majority(self.voters[vertex]))
            if group.namespace and self.voters[vertex]:
                selects = [group.selects_pod(template.namespace, template.labels) for template in state.templates]
                selected_pods = np.flatnonzero(self._is_up & np.array(selects, bool)[state.pod_template]).tolist()
                up = live_voter_pods(state, group) if state.nodes else selected_pods
                members[vertex] = Redundancy(up, len(up) + group.outside - self.quorums[vertex])
        for store in (store for store in find_quorum_stores(state) if is_replicated(state, store)):
            vertex = group_vertex(store.name)
            if vertex in self.graph.vertices and vertex not in members:
                self.voters[vertex], self.quorums[vertex] = member_count(state, store), count_required(state, store)
                pods = np.flatnonzero(self._is_up & np.isin(pod_top_owners(state), store.voters)).tolist()
                members[vertex] = Redundancy(pods, len(pods) - self.quorums[vertex])
        return members

    def _named_pod_redundancy(self) -> dict[Dependent, Redundancy]:
        """Return the redundancy of each dependency that names specific pods of a Service."""
        members = dict[Dependent, Redundancy]()
        for dependency in self.graph.dependencies:
            if not dependency.pods or dependency.target not in self.members:
                continue
            backends = self.members[dependency.target].pods
            if pods := [pod for pod in backends if self.state.pod_names[pod] in dependency.pods]:
                members[dependency] = self._one_required(pods)
        return members

    # ---- failures -----------------------------------------------------------------------------------------------

    def _pod_points(self) -> Iterator[SinglePoint]:
        """Yield a point for each pod that is an object's only one, and each group that can spare no member."""
        sole_pod_of = defaultdict[int, list[Dependent]](list)
        for subject, (pods, spare) in self.members.items():
            if spare == 0 and len(pods) == 1:
                sole_pod_of[pods[0]].append(subject)
            elif spare == 0 and isinstance(subject, Vertex):
                yield self._build_point(subject, {subject: pods})
        for pod, subjects in sole_pod_of.items():
            yield self._build_point(self._pod_vertex(pod), dict.fromkeys(subjects, (pod,)))

    def _affected_by_domain(self, kind: str) -> dict[Vertex, dict[Dependent, Sequence[int]]]:
        """Map each volume, node or zone (by *kind*) to the objects that go down with it, and their pods in it.

        An object goes down if it has more pods there than it can spare.
        """
        affected = defaultdict[Vertex, dict[Dependent, Sequence[int]]](dict)
        for subject, (pods, spare) in self.members.items():
            counts = Counter(domain for pod in pods for domain in self._domains[pod] if domain.kind == kind)
            for domain in (domain for domain, count in counts.items() if count > spare >= 0):
                affected[domain][subject] = [pod for pod in pods if domain in self._domains[pod]]
        for node in (node for node in self.graph.vertices_by_kind(NODE) if self.graph.direct_dependents(node)):
            domains = (node, *self._zones.get(node, ()))
            affected |= {domain: affected[domain] for domain in domains if domain.kind == kind}
        for pod, _ in self._unreplicated:
            affected |= {domain: affected[domain] for domain in self._domains[pod] if domain.kind == kind}
        return affected

    @cached_property
    def _unreplicated(self) -> list[tuple[int, Vertex]]:
        """The pods with the only copy of their data, each with the Service that is down without it."""
        return [
            (pod, service)
            for service, names in self.graph.unreplicated.items()
            if service in self.members
            for pod in self.members[service].pods
            if self.state.pod_names[pod] in names
        ]

    def _pod_vertex(self, pod: int) -> Vertex:
        return Vertex(POD, self.workloads[pod].namespace, self.state.pod_names[pod])

    def _build_point(
        self, lost: Vertex, hit: dict[Dependent, Sequence[int]], nodes: Collection[Vertex] = ()
    ) -> SinglePoint:
        """Build the single point of failure for *lost* by propagating its failure through the graph.

        *hit* maps each object that goes down directly to the pods that it loses. *nodes* are the nodes that fail with
        *lost*.
        """
        vertices = [subject for subject in hit if isinstance(subject, Vertex)]
        cut = [subject for subject in hit if isinstance(subject, Dependency)]
        failed = {*vertices, *nodes}
        is_needed = cut or not all(failed.issuperset(self.graph.direct_dependents(vertex)) for vertex in failed)
        states = propagate_failure(self.graph, failed, cut=cut, down=self._already_down) if is_needed else {}
        for pod, service in self._unreplicated:  # as in Health.missing_data, this does not propagate to callers
            if service not in hit and lost in (self._pod_vertex(pod), *self._domains[pod]):
                hit = hit | {service: [pod]}
                vertices.append(service)
                failed.add(service)
        already_down = self._already_down
        others = {
            vertex: state for vertex, state in states.items() if vertex not in failed and vertex not in already_down
        }
        failed_groups = [vertex for vertex, state in others.items() if (vertex.kind, state) == (GROUP, FAILS)]
        return SinglePoint(
            lost=lost,
            pods=tuple(dict.fromkeys(pod for pods in hit.values() for pod in pods)),
            hit=(*failed_groups, *(vertex for vertex in vertices if vertex not in self._already_down)),
            fails=tuple(vertex for vertex, state in others.items() if state == FAILS and vertex.kind != GROUP),
            may_fail=tuple(vertex for vertex, state in others.items() if state == MAY_FAIL),
        )

    @cached_property
    def _already_down(self) -> frozenset[Vertex]:
        """The vertices that are already down before any failure."""
        short = (subject for subject, members in self.members.items() if members.spare < 0)
        down = [subject for subject in short if isinstance(subject, Vertex)]
        down += [Vertex(NODE, "", self.state.nodes[row].name) for row in np.flatnonzero(self.state.node_down).tolist()]
        failing = (vertex for vertex, state in propagate_failure(self.graph, down).items() if state == FAILS)
        return frozenset((*down, *failing, *find_down_by_policy(self.graph)))

    # ---- failure domains ----------------------------------------------------------------------------------------

    @cached_property
    def _zones(self) -> dict[Vertex, tuple[Vertex, ...]]:
        """The zone of each node that has one. Empty if all nodes are in the same zone."""
        nodes, zones = self.state.nodes, find_zone_domains(self.state)
        return {Vertex(NODE, "", nodes[row].name): (Vertex(ZONE, "", zone),) for zone in zones for row in zones[zone]}

    def nodes_in(self, domain: Vertex) -> list[Vertex]:
        """Return the nodes that fail with *domain*: all nodes of a zone, a node itself, or none."""
        if domain.kind == ZONE:
            return [node for node, zones in self._zones.items() if domain in zones]
        return [domain] if domain.kind == NODE else []

    @cached_property
    def _domains(self) -> list[tuple[Vertex, ...]]:
        """The volumes, node and zone of each pod row, as far as the input shows them."""
        state, nodes = self.state, [Vertex(NODE, "", node.name) for node in self.state.nodes]
        node_domains = {row: (node, *self._zones.get(node, ())) for row, node in enumerate(nodes)} | {PENDING: ()}
        volumes = [
            tuple(Vertex(VOLUME, template.namespace, name) for name in dict.fromkeys(template.persistent_claims))
            for template in state.templates
        ]
        rows = np.where(pods_on_unknown_nodes(state), PENDING, state.pod_node).tolist()
        return [
            volumes[template_row] + node_domains[row]
            for template_row, row in zip(state.pod_template.tolist(), rows, strict=True)
        ]


def _find_overfull_nodes(pod_nodes: Iterable[int], spare: int) -> list[int]:
    """Return the nodes that have more than *spare* pods, given the node of each pod."""
    return [node for node, count in Counter(pod_nodes).items() if node != PENDING and count > spare]


def _without_covered(point: SinglePoint, covered: set[Vertex]) -> SinglePoint | None:
    """Remove from the impact of *point* the objects in *covered*, which are reported for something inside it.

    Return None if no object that goes down is left.
    """
    hit, fails, may_fail = (
        tuple(vertex for vertex in vertices if vertex not in covered)
        for vertices in (point.hit, point.fails, point.may_fail)
    )
    further = sum(vertex.kind == SERVICE and vertex in covered for vertex in (*point.hit, *point.fails))
    paths = tuple(vertex for vertex in point.fails if vertex.kind == PATH and vertex in covered)
    remainder = point._replace(hit=hit, fails=fails, may_fail=may_fail, further=further, further_paths=paths)
    return remainder if hit or fails else None
