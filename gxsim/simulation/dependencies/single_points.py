"""Find single points of failure: pods, volumes, nodes and zones whose failure alone causes an outage.

This is a static analysis of the dependency graph. Nothing is simulated.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import PENDING, ClusterState, roots
from gxsim.kube.state.selection import ever, lasting_services, one_off_pods, pods_on_unknown_nodes
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import graph_of, zone_of
from gxsim.simulation.dependencies.graph import (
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
from gxsim.simulation.dependencies.states import FAILS, MAY_FAIL, failing_by_policies, failing_without
from gxsim.simulation.dependencies.stores import has_several, member_count, stores, voting_groups
from gxsim.simulation.dependencies.workloads import POD, TO_AN_END, workloads_of_pods
from gxsim.simulation.raft.members import nodes_of_voters, pods_of_voters
from gxsim.util.kernels.quorum import majority

Subject = Vertex | Dependency  # a dependency on specific pods of a Service fails with those pods


class Members(NamedTuple):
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
    """Finds the single points of failure of *state* and stores them in ``points``.

    If the input has no nodes, every pod counts as Ready.
    """

    def __init__(self, state: ClusterState, model: Model):
        self.state, self.model, self.graph = state, model, graph_of(state, model)
        self.workloads = workloads_of_pods(state, self.graph)
        self._is_up = state.pod_active & (state.pod_ready if state.nodes else True)
        self.voters: dict[Vertex, int] = {}  # the voter count of each consensus group
        self.members: dict[Subject, Members] = {**self._of_workloads(), **self._of_services(), **self._of_groups()}
        self.members |= self._of_named_pods()
        self.found = list(self._find())

    def _find(self) -> Iterator[SinglePoint]:
        """Yield the single points, smallest first. Skip a node or zone whose impact smaller points already cover."""
        covered = defaultdict[Vertex, set[Vertex]](set)  # the impact of the smaller points in each node or zone
        for point in self._of_pods():
            yield point
            for domain in (domain for pod in point.pods for domain in self._places(pod)):
                covered[domain].update(point.hit, point.fails)
        for volume, affected in self._lost_with(VOLUME).items():
            if len({pod for pods in affected.values() for pod in pods}) > 1:  # otherwise the pod's own point covers it
                yield self._point(volume, affected)
        for kind in (NODE, ZONE):
            for domain, affected in self._lost_with(kind).items():
                point = self._point(domain, affected, self.nodes_in(domain))
                if remainder := _beyond(point, covered[domain]):
                    yield remainder
                    for zone in self._zones.get(domain, ()):
                        covered[zone].update(point.hit, point.fails)

    # ---- members ------------------------------------------------------------------------------------------------

    def _any_of(self, pods: Iterable[int]) -> Members:
        """Describe an object that works while at least one of *pods* is up."""
        up = [pod for pod in pods if self._is_up[pod]]
        return Members(up, len(up) - 1)

    def _of_workloads(self) -> dict[Subject, Members]:
        state, pods = self.state, defaultdict[Vertex, list[int]](list)
        for pod in np.flatnonzero(state.pod_active & ~one_off_pods(state)).tolist():
            pods[self.workloads[pod]].append(pod)
        return {workload: self._any_of(rows) for workload, rows in pods.items() if workload.kind not in TO_AN_END}

    def _of_services(self) -> dict[Subject, Members]:
        members = dict[Subject, Members]()
        services = {service.key: service for service in self.state.cluster.services}
        is_active = self.state.pod_active
        for key, periods in lasting_services(self.state).items():
            service, pods = services[key], [pod for pod in ever(periods) if is_active[pod]]
            if service.outside_endpoints or not (pods or (service.selector and self.state.nodes)):
                continue
            if not (pods and all(self.workloads[pod].kind in TO_AN_END for pod in pods)):
                members[service_vertex(key)] = self._any_of(pods)
        return members

    def _of_groups(self) -> dict[Subject, Members]:
        """Return the redundancy of the consensus groups that run in pods. The graph covers those on nodes."""
        state, members = self.state, dict[Subject, Members]()
        for group in voting_groups(state, self.model):
            vertex = group_vertex(group.name)
            self.voters[vertex] = nodes_of_voters(state, group)[1]
            if group.namespace and self.voters[vertex]:
                selects = [group.selects_pod(template.namespace, template.labels) for template in state.templates]
                selected_pods = np.flatnonzero(self._is_up & np.array(selects, bool)[state.pod_template]).tolist()
                up = pods_of_voters(state, group) if state.nodes else selected_pods
                members[vertex] = self._majority(up, vertex, group.outside)
        for store in (store for store in stores(state) if has_several(state, store)):
            vertex = group_vertex(store.name)
            if vertex in self.graph.vertices and vertex not in members:
                self.voters[vertex] = member_count(state, store)
                pods = np.flatnonzero(self._is_up & np.isin(roots(state), store.voters)).tolist()
                members[vertex] = self._majority(pods, vertex)
        return members

    def _majority(self, pods: Sequence[int], group: Vertex, outside: int = 0) -> Members:
        """Describe a *group* that needs a quorum of its voters: *pods*, plus *outside* members elsewhere."""
        return Members(pods, len(pods) + outside - int(majority(self.voters[group])))

    def _of_named_pods(self) -> dict[Subject, Members]:
        members = dict[Subject, Members]()
        for dependency in (
            dependency
            for dependency in self.graph.dependencies
            if dependency.pods and dependency.target in self.members
        ):
            if pods := [
                pod for pod in self.members[dependency.target].pods if self.state.pod_names[pod] in dependency.pods
            ]:
                members[dependency] = self._any_of(pods)
        return members

    # ---- failures -----------------------------------------------------------------------------------------------

    def _of_pods(self) -> Iterator[SinglePoint]:
        """Yield a point for each pod that is an object's only one, and each group that can spare no member."""
        sole_pod_of = defaultdict[int, list[Subject]](list)
        for subject, (pods, spare) in self.members.items():
            if spare == 0 and len(pods) == 1:
                sole_pod_of[pods[0]].append(subject)
            elif spare == 0 and isinstance(subject, Vertex):
                yield self._point(subject, {subject: pods})
        for pod, subjects in sole_pod_of.items():
            yield self._point(self._pod_vertex(pod), dict.fromkeys(subjects, (pod,)))

    def _lost_with(self, kind: str) -> dict[Vertex, dict[Subject, Sequence[int]]]:
        """Map each volume, node or zone (by *kind*) to the objects with too many pods in it, and those pods."""
        affected = defaultdict[Vertex, dict[Subject, Sequence[int]]](dict)
        for subject, (pods, spare) in self.members.items():
            counts = Counter(domain for pod in pods for domain in self._places(pod) if domain.kind == kind)
            for domain in (domain for domain, count in counts.items() if count > spare >= 0):
                affected[domain][subject] = [pod for pod in pods if domain in self._places(pod)]
        for node in (node for node in self.graph.of_kind(NODE) if self.graph.needed_by(node)):
            affected |= {
                container: affected[container]
                for container in (node, *self._zones.get(node, ()))
                if container.kind == kind
            }
        for pod, _ in self._unreplicated:
            affected |= {domain: affected[domain] for domain in self._places(pod) if domain.kind == kind}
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

    def _point(self, lost: Vertex, hit: dict[Subject, Sequence[int]], nodes: Collection[Vertex] = ()) -> SinglePoint:
        """Propagate the failure of *lost*, with the objects it has *hit* and its *nodes*, through the graph."""
        vertices = [subject for subject in hit if isinstance(subject, Vertex)]
        cut = [subject for subject in hit if isinstance(subject, Dependency)]
        failed = {*vertices, *nodes}
        is_needed = cut or any(source not in failed for vertex in failed for source in self.graph.needed_by(vertex))
        states = failing_without(self.graph, failed, cut=cut, down=self._down) if is_needed else {}
        for pod, service in self._unreplicated:  # as in Health.missing_data, this does not propagate to callers
            if service not in hit and lost in (self._pod_vertex(pod), *self._places(pod)):
                hit = hit | {service: [pod]}
                vertices.append(service)
                failed.add(service)
        others = {
            vertex: state for vertex, state in states.items() if vertex not in failed and vertex not in self._down
        }
        failed_groups = [vertex for vertex, state in others.items() if (vertex.kind, state) == (GROUP, FAILS)]
        return SinglePoint(
            lost=lost,
            pods=tuple(dict.fromkeys(pod for pods in hit.values() for pod in pods)),
            hit=(*failed_groups, *(vertex for vertex in vertices if vertex not in self._down)),
            fails=tuple(vertex for vertex, state in others.items() if state == FAILS and vertex.kind != GROUP),
            may_fail=tuple(vertex for vertex, state in others.items() if state == MAY_FAIL),
        )

    @cached_property
    def _down(self) -> frozenset[Vertex]:
        """The vertices that are already down before any failure."""
        down = [
            subject for subject, members in self.members.items() if members.spare < 0 and isinstance(subject, Vertex)
        ]
        down += [Vertex(NODE, "", self.state.nodes[row].name) for row in np.flatnonzero(self.state.node_down).tolist()]
        failing = (vertex for vertex, state in failing_without(self.graph, down).items() if state == FAILS)
        return frozenset((*down, *failing, *failing_by_policies(self.graph)))

    # ---- failure domains ----------------------------------------------------------------------------------------

    @cached_property
    def _zones(self) -> dict[Vertex, tuple[Vertex, ...]]:
        """The zone of each node that has one. Empty if all nodes are in the same zone."""
        zones = {Vertex(NODE, "", node.name): zone_of(node) for node in self.state.nodes}
        has_several_zones = len(set(zones.values()) - {""}) > 1
        return {node: (Vertex(ZONE, "", zone),) for node, zone in zones.items() if zone and has_several_zones}

    def nodes_in(self, domain: Vertex) -> list[Vertex]:
        """Return the nodes that fail with *domain*: all nodes of a zone, a node itself, or none."""
        if domain.kind == ZONE:
            return [node for node, zones in self._zones.items() if domain in zones]
        return [domain] if domain.kind == NODE else []

    def _places(self, pod: int) -> tuple[Vertex, ...]:
        """Return the volumes, node and zone of *pod*, as far as the input shows them."""
        return self._places_of_pods[pod]

    @cached_property
    def _places_of_pods(self) -> list[tuple[Vertex, ...]]:
        state, nodes = self.state, [Vertex(NODE, "", node.name) for node in self.state.nodes]
        node_domains = {row: (node, *self._zones.get(node, ())) for row, node in enumerate(nodes)} | {PENDING: ()}
        volumes = [
            tuple(Vertex(VOLUME, template.namespace, name) for name in dict.fromkeys(template.lasting_claims))
            for template in state.templates
        ]
        rows = np.where(pods_on_unknown_nodes(state), PENDING, state.pod_node).tolist()
        return [
            volumes[template_row] + node_domains[row]
            for template_row, row in zip(state.pod_template.tolist(), rows, strict=True)
        ]


def _beyond(point: SinglePoint, covered: set[Vertex]) -> SinglePoint | None:
    """Remove from *point* the objects that smaller points have *covered*. Return None if nothing is left."""
    hit, fails, may_fail = (
        tuple(vertex for vertex in vertices if vertex not in covered)
        for vertices in (point.hit, point.fails, point.may_fail)
    )
    further = sum(vertex.kind == SERVICE and vertex in covered for vertex in (*point.hit, *point.fails))
    paths = tuple(vertex for vertex in point.fails if vertex.kind == PATH and vertex in covered)
    remainder = point._replace(hit=hit, fails=fails, may_fail=may_fail, further=further, further_paths=paths)
    return remainder if hit or fails else None
