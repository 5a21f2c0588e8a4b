"""Select the subjects that get an availability, and those among them that count toward overall availability."""

from collections.abc import Collection, Mapping
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.base.state.service_status import ServiceStatus, find_planned_paths
from gxsim.analysis.failures.outage.find_impacts import WITHOUT_OUTAGE
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.ingress_paths import BlockedIngress, IngressPaths
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.entry_nodes import active_populations
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, GROUP, PATH, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.results.scope import NamespaceScope

PRODUCT = "product"
SUBJECT_KINDS = {PATH: "path", ENTRY: "entry", SERVICE: "Service", GROUP: "consensus group", CHANNEL: "channel"}


class AvailabilitySubject(NamedTuple):
    """Something that has an availability.

    *kind* is ``PRODUCT`` or a value of ``SUBJECT_KINDS``; *name* is like ``shop/cart``.
    """

    kind: str
    name: str

    @property
    def key(self) -> str:
        """The subject's name in the fault tree, such as ``Service shop/cart`` or ``product``."""
        return PRODUCT if self.kind == PRODUCT else f"{self.kind} {self.name}"


class SubjectSelection:
    """The subjects of a cluster. Raises ScenarioError if nothing in *scope* could go down.

    Attributes:
        all: Every subject, by vertex.
        reported: The subjects in *scope*, and the members of the product.
        background: The subjects that are background software.
        product: The request paths that users take or, if there are none, the Services outside kube-system and the
            background. It also has the users' entry points, and the ingress controllers and authentication Services of
            the ``routes``.
        served: The members of the product without entry points, ingress controllers and authentication Services.
        not_in_product: The keys of the members that *excluded* removed.
    """

    def __init__(
        self,
        points: SinglePoints,
        ways: IngressPaths,
        scope: NamespaceScope,
        statuses: Mapping[str, ServiceStatus],
        classifier: ImpactClassifier,
        *,
        excluded: Collection[str] = (),
    ):
        self._points, self._scope, self.ways, entries = points, scope, ways, ways.entries
        self._statuses = statuses
        self._planned_paths = find_planned_paths(points.model, statuses)
        self._used_paths = {path.name for path in points.model.paths if path.share > 0}
        self.all = {
            vertex: AvailabilitySubject(kind, vertex.key)
            for vertex_kind, kind in SUBJECT_KINDS.items()
            for vertex in sorted(points.graph.vertices_by_kind(vertex_kind))
            if self._has_availability(vertex)
        }
        in_scope = [vertex for vertex in self.all if vertex.kind != ENTRY and scope.has(vertex.key, vertex.kind)]
        if not in_scope:
            where = scope.namespace or "the input"
            raise ScenarioError("", f"{where} has no Services with pods, request paths or consensus groups")
        paths = {vertex for vertex in in_scope if vertex.kind == PATH and vertex.name in self._used_paths}
        self.background = frozenset(filter(classifier.is_background, self.all))
        felt = [vertex for vertex in in_scope if vertex not in self.background]
        served = (
            paths
            or {vertex for vertex in felt if vertex.kind == SERVICE and vertex.namespace != "kube-system"}
            or {*(felt or in_scope)}
        )
        self._first_steps = {Vertex(PATH, "", path.name): path.steps[0] for path in points.model.paths}
        first_steps = {self._first_steps[path] for path in paths}
        internal_first_steps = {
            key for key, service in entries.services.items() if key in first_steps and service.type not in EXPOSED
        }
        self.routes = [
            route
            for route in entries.routed_entries()
            if route.service in internal_first_steps or service_vertex(route.service) in served
        ]
        ingress_services = {service_vertex(route.proxy) for route in self.routes if route.proxy}
        ingress_services.update(filter(None, map(entries.auth_service, self.routes)))
        self.served = served - ingress_services or served
        whole = {*served, *points.graph.vertices_by_kind(ENTRY), *ingress_services}
        removed = {vertex for vertex, subject in self.all.items() if vertex in whole and subject.key in excluded}
        kept = whole if self.served <= removed else whole - removed
        reported = whole.union(in_scope)
        self.reported = {vertex: subject for vertex, subject in self.all.items() if vertex in reported}
        self.product = [vertex for vertex in self.all if vertex in kept]
        self.not_in_product = tuple(self.all[vertex].key for vertex in sorted(whole - kept))

    @cached_property
    def product_dependencies(self) -> Collection[Vertex]:
        """The members of the product and all their direct and indirect dependencies."""
        return dict.fromkeys(self._points.graph.with_dependencies(self.product))

    @cached_property
    def closed(self) -> list[BlockedIngress]:
        """The blocked entry points of the product's members, and of Services in scope that the input lacks."""
        called, present = set(map(self._first_service, self.product)), self.ways.entries.services
        closed = self.ways.blocked.items()
        return [
            blocked
            for key, blocked in closed
            if key in called or (key not in present and self._scope.has(key, SERVICE))
        ]

    @cached_property
    def shut_out(self) -> dict[Vertex, BlockedIngress]:
        """The members of the product that no user can reach. Services with callers inside the cluster do not count."""
        certain = {blocked.service: blocked for blocked in self.closed if blocked.is_certain}
        for_users = (
            member for member in self.product if member.kind == PATH or not self._points.graph.direct_dependents(member)
        )
        return {member: certain[key] for member in for_users if (key := self._first_service(member)) in certain}

    def list_unneeded_workloads(self) -> list[str]:
        """List the long-running workloads outside kube-system that the product has no known dependency on.

        Those in scope come first.
        """
        running = {self._points.workloads[pod] for pod in self.ways.state.pod_active.nonzero()[0]}
        long_running = (
            workload for workload in running if workload.kind not in BATCH_KINDS and workload.namespace != "kube-system"
        )
        names = {workload.key for workload in long_running if workload not in self.product_dependencies}
        return sorted(names, key=lambda name: (not self._scope.has(name, SERVICE), name))

    def _first_service(self, member: Vertex) -> str:
        """Return the Service that users call for *member*, or an empty string if it is neither a path nor a Service."""
        return member.key if member.kind == SERVICE else self._first_steps.get(member, "")

    def _has_availability(self, vertex: Vertex) -> bool:
        """Return True if *vertex* is a subject, with its own availability.

        A Service is not one if it is unused or planned, its pods are unknown or run to completion, or it only names
        something external. An entry point is not one if all users share it and use request paths, which fail with it.
        Nor is a path to a planned Service.
        """
        members, graph = self._points.members, self._points.graph
        if vertex.kind == ENTRY:
            return len(active_populations(self._points.model)) > 1 or not self._used_paths
        if vertex.kind != SERVICE:
            return vertex.kind != PATH or vertex.name not in self._planned_paths
        if vertex in members:
            return self._statuses.get(vertex.key) not in WITHOUT_OUTAGE
        return any(
            dependency.target.kind == SERVICE and dependency.target in members
            for dependency in graph.direct_dependencies(vertex)
        )
