"""What has an availability, and what of that makes the product."""

from collections.abc import Collection
from typing import NamedTuple

from gxsim.dependencies.entries import EXPOSED, Entries
from gxsim.dependencies.entry_nodes import senders
from gxsim.dependencies.graph import CHANNEL, ENTRY, GROUP, PATH, SERVICE, Vertex, service_vertex
from gxsim.dependencies.single_points import SinglePoints
from gxsim.errors import ScenarioError
from gxsim.observe.scope import Scope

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
    of users, and the ingress controllers of the ``routes`` that lead there. ``not_in_product`` has the keys of the
    members that are *left out*. Raises ScenarioError where nothing could be down.
    """

    def __init__(self, points: SinglePoints, entries: Entries, scope: Scope, *, left_out: Collection[str] = ()):
        self._points, self.entries = points, entries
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
            raise ScenarioError("", f"{where} has no Service with pods, no request path and no consensus group")
        paths = {vertex for vertex in own if vertex.kind == PATH and vertex.name in self._taken}
        served = paths or {one for one in own if one.kind == SERVICE and one.namespace != "kube-system"} or {*own}
        firsts = {path.steps[0] for path in points.model.paths if Vertex(PATH, "", path.name) in paths}
        inner = {key for key, service in entries.services.items() if key in firsts and service.type not in EXPOSED}
        self.routes = [one for one in entries.routed() if one.service in inner or service_vertex(one.service) in served]
        whole = {*served, *points.graph.of_kind(ENTRY), *(service_vertex(r.proxy) for r in self.routes if r.proxy)}
        out = {vertex for vertex, one in self.all.items() if vertex in whole and one.key in left_out}
        kept, asked = whole if served <= out else whole - out, whole.union(own)
        self.asked = {vertex: one for vertex, one in self.all.items() if vertex in asked}
        self.product = [vertex for vertex in self.all if vertex in kept]
        self.not_in_product = tuple(self.all[vertex].key for vertex in sorted(whole - kept))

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
