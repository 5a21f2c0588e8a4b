"""What has an availability, and what of that makes the product."""

from collections.abc import Collection
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.outage.ingress_paths import Closed, WaysIn
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.entry_nodes import senders
from gxsim.simulation.dependencies.entry_points import EXPOSED
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, GROUP, PATH, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.dependencies.workloads import TO_AN_END
from gxsim.simulation.results.scope import Scope

PRODUCT = "product"
SUBJECT_KINDS = {PATH: "path", ENTRY: "entry", SERVICE: "Service", GROUP: "consensus group", CHANNEL: "channel"}


class Subject(NamedTuple):
    """What has an availability: its *kind* is ``PRODUCT`` or one of ``SUBJECT_KINDS``, its *name* ``shop/cart``."""

    kind: str
    name: str

    @property
    def key(self) -> str:
        """Its name in a System: ``Service shop/cart``, ``product``."""
        return PRODUCT if self.kind == PRODUCT else f"{self.kind} {self.name}"


class Subjects:
    """``all`` of a cluster, those that are ``asked`` for by *scope*, and the members of the ``product``.

    These are the request paths that users take, or without any the Services outside kube-system; with the entries
    of users, and the ingress controllers and authenticating Services of the ``routes`` that lead there. ``served``
    are the members without these. ``not_in_product`` has the keys of the members that are *left out*.
    Raises ScenarioError where nothing could be down.
    """

    def __init__(self, points: SinglePoints, ways: WaysIn, scope: Scope, *, left_out: Collection[str] = ()):
        self._points, self._scope, self.ways, entries = points, scope, ways, ways.entries
        self._taken = {path.name for path in points.model.paths if path.share > 0}
        self.all = {
            vertex: Subject(kind, vertex.key)
            for vertex_kind, kind in SUBJECT_KINDS.items()
            for vertex in sorted(points.graph.of_kind(vertex_kind))
            if self._has_availability(vertex)
        }
        own = [vertex for vertex in self.all if vertex.kind != ENTRY and scope.has(vertex.key, vertex.kind)]
        if not own:
            where = scope.namespace or "the input"
            raise ScenarioError("", f"{where} has no Services with pods, request paths or consensus groups")
        paths = {vertex for vertex in own if vertex.kind == PATH and vertex.name in self._taken}
        served = paths or {one for one in own if one.kind == SERVICE and one.namespace != "kube-system"} or {*own}
        self._firsts = {Vertex(PATH, "", path.name): path.steps[0] for path in points.model.paths}
        firsts = {self._firsts[path] for path in paths}
        inner = {key for key, service in entries.services.items() if key in firsts and service.type not in EXPOSED}
        self.routes = [one for one in entries.routed() if one.service in inner or service_vertex(one.service) in served]
        on_the_way = {service_vertex(route.proxy) for route in self.routes if route.proxy}
        on_the_way.update(filter(None, map(entries.authenticating, self.routes)))
        self.served, whole = served - on_the_way or served, {*served, *points.graph.of_kind(ENTRY), *on_the_way}
        out = {vertex for vertex, one in self.all.items() if vertex in whole and one.key in left_out}
        kept, asked = whole if self.served <= out else whole - out, whole.union(own)
        self.asked = {vertex: one for vertex, one in self.all.items() if vertex in asked}
        self.product = [vertex for vertex in self.all if vertex in kept]
        self.not_in_product = tuple(self.all[vertex].key for vertex in sorted(whole - kept))

    @cached_property
    def below_product(self) -> Collection[Vertex]:
        """The members of the product, and all that they need in any way."""
        return dict.fromkeys(self._points.graph.with_dependencies(self.product))

    @cached_property
    def closed(self) -> list[Closed]:
        """The closed ways to the members of the product, and to Services of the scope that the input lacks."""
        called, present = set(map(self._called, self.product)), self.ways.entries.services
        closed = self.ways.closed.items()
        return [one for key, one in closed if key in called or (key not in present and self._scope.has(key, SERVICE))]

    @cached_property
    def shut_out(self) -> dict[Vertex, Closed]:
        """The members that no user reaches; not Services that have callers in the cluster."""
        certain = {one.service: one for one in self.closed if one.is_certain}
        for_users = (one for one in self.product if one.kind == PATH or not self._points.graph.needed_by(one))
        return {one: certain[key] for one in for_users if (key := self._called(one)) in certain}

    def unneeded(self) -> list[str]:
        """The lasting workloads outside kube-system that the product is not known to need, those of the scope first."""
        running = {self._points.workloads[pod] for pod in self.ways.state.pod_active.nonzero()[0]}
        own = (one for one in running if one.kind not in TO_AN_END and one.namespace != "kube-system")
        names = {one.key for one in own if one not in self.below_product}
        return sorted(names, key=lambda name: (not self._scope.has(name, SERVICE), name))

    def _called(self, member: Vertex) -> str:
        """The Service that users call for *member*; empty for one that is no path or Service."""
        return member.key if member.kind == SERVICE else self._firsts.get(member, "")

    def _has_availability(self, vertex: Vertex) -> bool:
        """Not a Service that is only a name for something outside, or whose pods run to an end.

        Nor the entry of all users, where the paths fail with it.
        """
        members, graph = self._points.members, self._points.graph
        if vertex.kind == ENTRY:
            return len(senders(self._points.model)) > 1 or not self._taken
        if vertex.kind != SERVICE or vertex in members:
            return True
        return any(need.target.kind == SERVICE and need.target in members for need in graph.needs(vertex))
