"""Decide who notices that an object is down: find the entry points, and give each object its impact class."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.analysis.base.state.route_backends import BrokenBackend, find_broken_backends
from gxsim.analysis.failures.outage.impact import HOST, LEADING_KINDS, WORKLOAD, Impact, ImpactClass, is_route
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.roles import leader_services
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import find_routes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category, Software
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.route import RouteBackend
from gxsim.model.spec.dependencies import ALIVE, ANSWER, READY, TELEMETRY
from gxsim.model.spec.model import IMPACT_CLASS_ANNOTATION, IMPACT_CLASSES
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_points import EntryPointFinder
from gxsim.simulation.dependencies.graph import SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.sharing import SharedResults
lazy from gxsim.analysis.base.runs.runner import SimulationStart  # only commands that simulate load the simulator

SERVING_KINDS = (ANSWER, READY, ALIVE)  # the dependencies without which requests fail


class Route(NamedTuple):
    """The way from the URL *path* of a host to a *backend* Service. *proxy* is None if it is not in the input."""

    path: str
    backend: Vertex
    proxy: Vertex | None
    impact_class: ImpactClass

    @property
    def services(self) -> list[Vertex]:
        """The proxy, if it is known, and the backend."""
        return [service for service in (self.proxy, self.backend) if service]


class ImpactClassifier:
    """The entry points of *state*, and the impact class of each of its objects. Build it once for many failures."""

    def __init__(self, case: Case, state: ClusterState):
        self.case, self.state, self.model = case, state, case.model
        self.graph = get_graph(state, case.model)

    def classify(self, vertex: Vertex) -> ImpactClass:
        """Return the class of *vertex*: the configured one, or else what its dependents and its software imply."""
        if (configured := self.configured_class(vertex)) is not None:
            return configured
        if vertex.kind in LEADING_KINDS or vertex in self._critical:
            return ImpactClass.CRITICAL
        if backends := self.graph.backends.get(vertex):
            return max(map(self.classify, backends))
        return ImpactClass.BACKGROUND if vertex in self._background else ImpactClass.ORDINARY

    def classify_outage(self, vertex: Vertex, *, is_permanent: bool) -> ImpactClass:
        """Return the class of an outage of *vertex*. Known software is background only if it recovers by itself."""
        impact_class = self.classify(vertex)
        if impact_class is ImpactClass.BACKGROUND and is_permanent and self.configured_class(vertex) is None:
            return ImpactClass.ORDINARY
        return impact_class

    def classify_route(self, route: RouteBackend) -> ImpactClass:
        """Return the configured class of *route* or else of its Service. The default is critical."""
        for vertex in (Vertex(route.kind, *split_key(route.name)), service_vertex(route.service)):
            if (configured := self.configured_class(vertex)) is not None:
                return configured
        return ImpactClass.CRITICAL

    def classify_impact(self, impact: Impact) -> Impact:
        """Return *impact* with its class, and with the kind of a workload that was known only by name."""
        if is_route(impact):
            return impact
        if impact.object.kind == WORKLOAD and (workload := self._workloads_by_key.get(impact.name)):
            impact = replace(impact, object=ObjectRef(*workload))
        if self._is_bypassed(impact):
            return replace(impact, impact_class=ImpactClass.BACKGROUND)
        may_stay_down = impact.is_permanent or (impact.outage is not None and impact.outage.is_permanent)
        return replace(
            impact,
            impact_class=self.classify_outage(impact.vertex, is_permanent=may_stay_down),
            is_entry_point=impact.vertex in self.load_balancers,
        )

    def _is_bypassed(self, impact: Impact) -> bool:
        """Return True for a leader's Service that waits for its label, but has no client, as the store serves on.

        Its operator creates it in any case. Clients usually ask the store itself for the leader, as with Sentinel.
        """
        vertex = impact.vertex
        if vertex not in self._unused_leader_services or self.configured_class(vertex) is not None:
            return False
        return isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.LABEL_WAITS_FOR_POD

    @cached_property
    def _unused_leader_services(self) -> frozenset[Vertex]:
        """The internal Services that select a leader, and that no route or workload is known to call."""
        leading = leader_services(self.state)
        internal = (service.key for service in self.state.cluster.services if service.type == "ClusterIP")
        vertices = (service_vertex(key) for key in internal if key in leading)
        uncalled = (vertex for vertex in vertices if not self.graph.direct_dependents(vertex))
        return frozenset(vertex for vertex in uncalled if not self.count_hosts(vertex))

    def is_background(self, vertex: Vertex) -> bool:
        """Return True if a pause of *vertex* goes unnoticed."""
        return self.classify(vertex) is ImpactClass.BACKGROUND

    def is_user_interface(self, workload: Vertex) -> bool:
        """Return True if people call *workload* although its software is background, and it has no configured class."""
        software = self.software.get(workload)
        if software is None or self.configured_class(workload) is not None:
            return False
        template = self._template(workload)
        return template is not None and not template.labels.items().isdisjoint(software.user_interface_pods)

    def groups_covering(self, vertex: Vertex) -> list[Vertex]:
        """List the groups that can do without the member behind the Service *vertex*. Empty if a client needs it."""
        groups = self.graph.redundant_members.get(vertex, [])
        is_needed = groups and (self.count_hosts(vertex) or self.configured_class(vertex) is ImpactClass.CRITICAL)
        return [] if is_needed else groups

    def count_hosts(self, vertex: Vertex) -> int:
        """Count the hosts whose proxy or backend is the Service *vertex*."""
        return len(self._hosts_by_service.get(vertex, ()))

    def hosts_behind(self, down: Collection[Vertex]) -> list[ObjectRef]:
        """List the hosts that lose their proxy or a backend while the Services in *down* are down."""
        hosts = {position: host for vertex in down for position, host in self._hosts_by_service.get(vertex, ())}
        return [hosts[position] for position in sorted(hosts)]

    def list_needed(self, impact: Impact) -> list[Vertex]:
        """List what the object of *impact* is down with: itself, or the proxies and backends of a host."""
        if not is_route(impact):
            return [impact.vertex]
        host, _, path = impact.object.name.partition("/")
        routes = self.routes_by_host.get(replace(impact.object, name=host), ())
        routes = [route for route in routes if not path or route.path == f"/{path}"]
        return [service for route in routes for service in route.services]

    def proxies_of(self, namespace: str) -> set[str]:
        """Return the keys of the Services through which users reach the hosts of *namespace*."""
        routes = (*of_host for host, of_host in self.routes_by_host.items() if host.namespace == namespace)
        return {route.proxy.key for route in routes if route.proxy}

    @cached_property
    def proxies(self) -> frozenset[Vertex]:
        """The Services through which users reach any host."""
        return frozenset(route.proxy for routes in self.routes_by_host.values() for route in routes if route.proxy)

    @cached_property
    def routed_services(self) -> frozenset[Vertex]:
        """The proxies and backends of all hosts."""
        return frozenset(self._hosts_by_service)

    @cached_property
    def _hosts_by_service(self) -> dict[Vertex, list[tuple[int, ObjectRef]]]:
        """The hosts whose proxy or backend each Service is, with their positions in ``routes_by_host``."""
        hosts: dict[Vertex, list[tuple[int, ObjectRef]]] = {}
        for position, (host, routes) in enumerate(self.routes_by_host.items()):
            for vertex in {vertex for route in routes for vertex in route.services}:
                hosts.setdefault(vertex, []).append((position, host))
        return hosts

    @cached_property
    def load_balancers(self) -> frozenset[Vertex]:
        """The Services of type LoadBalancer."""
        services = self.state.cluster.services
        return frozenset(service_vertex(service.key) for service in services if service.type == "LoadBalancer")

    @cached_property
    def routes_by_host(self) -> Mapping[ObjectRef, list[Route]]:
        """The routes of each host. An Ingress or route that names no host stands for itself."""
        backends = [backend for backend in find_routes(self.case.objects) if backend.is_exposed]
        entries = EntryPointFinder(self.state, self.graph, backends).routed_entries() if backends else []
        routes = defaultdict[ObjectRef, list[Route]](list)
        for entry in entries:
            assert entry.route is not None
            backend, proxy = service_vertex(entry.service), service_vertex(entry.proxy) if entry.proxy else None
            for host in list_hosts(entry.route):
                routes[host].append(Route(entry.route.url_path, backend, proxy, self.classify_route(entry.route)))
        return dict(routes)

    @cached_property
    def broken_backends(self) -> list[BrokenBackend]:
        """The backends of routes whose Service or port is missing."""
        return list(find_broken_backends(self.case, self.state))

    @cached_property
    def hosts(self) -> list[ObjectRef]:
        """The keys of ``routes_by_host``, and the hosts whose backend is missing."""
        hosts = list(self.routes_by_host)
        for broken in self.broken_backends:
            if broken.backend.is_exposed:
                hosts += list_hosts(broken.backend)
        return list(dict.fromkeys(hosts))

    @cached_property
    def _critical(self) -> frozenset[Vertex]:
        """The entry points and their proxies, DNS, quorums and what is configured as critical, with all they need."""
        roots = [vertex for vertex in self.graph.vertices if vertex.kind in LEADING_KINDS]
        roots += self.load_balancers
        for workload, software in self.software.items():
            if software.category is Category.INGRESS and not software.is_background:
                roots.append(workload)
        for routes in self.routes_by_host.values():
            critical = (route for route in routes if route.impact_class is ImpactClass.CRITICAL)
            roots += (vertex for route in critical for vertex in route.services)
        roots = [vertex for vertex in roots if self.configured_class(vertex) is None]
        roots += (vertex for vertex in self.graph.workloads if self.configured_class(vertex) is ImpactClass.CRITICAL)
        roots += (vertex for vertex in self.graph.backends if self.configured_class(vertex) is ImpactClass.CRITICAL)
        return frozenset(self.graph.with_dependencies(roots, lambda dependency: dependency.kind in SERVING_KINDS))

    @cached_property
    def _background(self) -> frozenset[Vertex]:
        """The known controllers and exporters that no other software calls and no admission webhook needs."""
        known = {workload for workload, software in self.software.items() if software.is_background}
        for workload in self.graph.workloads:
            template = self._template(workload)
            if template and template.managed and template.managed.component.background:
                known.add(workload)
        needed = [
            dependency.target
            for dependency in self.graph.dependencies
            if dependency.kind != TELEMETRY and dependency.source not in known and dependency.source.kind != SERVICE
        ]
        awaited = self.graph.with_dependencies(needed, lambda dependency: dependency.kind != TELEMETRY)
        return frozenset(known.difference(awaited))

    def configured_class(self, vertex: Vertex) -> ImpactClass | None:
        """Return the class that the Model or an annotation gives *vertex* or all workloads behind it, if any."""
        if not (self.model.impact_classes or self._annotated):
            return None
        for entry in self.model.impact_classes:
            if vertex.namespace == entry.namespace and fnmatchcase(vertex.name, entry.name):
                return ImpactClass[entry.impact_class.upper()]
        if vertex in self._annotated:
            return self._annotated[vertex]
        classes = [self.configured_class(workload) for workload in self.graph.backends.get(vertex, ())]
        given = [impact_class for impact_class in classes if impact_class is not None]
        return max(given) if given and len(given) == len(classes) else None

    @cached_property
    def _annotated(self) -> dict[Vertex, ImpactClass]:
        """The classes in annotations. That of a workload overrides that of its pods."""
        return {vertex: _parse_class(vertex, value) for vertex, value in self._read_annotations()}

    def _read_annotations(self) -> Iterator[tuple[Vertex, Any]]:
        for workload in self.graph.workloads:
            template = self._template(workload)
            if template and IMPACT_CLASS_ANNOTATION in template.annotations:
                yield workload, template.annotations[IMPACT_CLASS_ANNOTATION]
        for document in self.case.objects:
            metadata = document.outline.get("metadata")
            annotations = metadata.get("annotations") if isinstance(metadata, Mapping) else None
            if isinstance(annotations, Mapping) and IMPACT_CLASS_ANNOTATION in annotations:
                vertex = Vertex(str(document.kind), metadata.get("namespace") or "default", str(metadata.get("name")))
                yield vertex, annotations[IMPACT_CLASS_ANNOTATION]

    def _template(self, workload: Vertex) -> PodTemplate | None:
        """Return the pod template of *workload*; None for a bare pod."""
        rows = self.graph.workloads[workload]
        return self.state.owners[rows[0]].template if rows else None

    @cached_property
    def software(self) -> dict[Vertex, Software]:
        """The catalogue entry of each long-running workload that has one."""
        catalogued = {}
        for workload in self.graph.workloads:
            template = None if workload.kind in BATCH_KINDS else self._template(workload)
            if template and (software := find_software(template, self.model.software)):
                catalogued[workload] = software
        return catalogued

    @cached_property
    def _workloads_by_key(self) -> dict[str, Vertex]:
        return {workload.key: workload for workload in self.graph.workloads}


_CLASSIFIERS = SharedResults["SimulationStart", ImpactClassifier]()


def get_classifier(start: SimulationStart) -> ImpactClassifier:
    """Return the classifier that all questions about *start* share."""
    return _CLASSIFIERS.get(start, (), lambda: ImpactClassifier(start.case, start.state))


def list_hosts(route: RouteBackend) -> list[ObjectRef]:
    """List the hosts of *route*. One that names no host stands for itself."""
    namespace, name = split_key(route.name)
    return [ObjectRef(HOST, namespace, host) for host in route.hosts] or [ObjectRef(route.kind, namespace, name)]


def _parse_class(vertex: Vertex, value: Any) -> ImpactClass:
    if value not in IMPACT_CLASSES:
        problem = f"annotation {IMPACT_CLASS_ANNOTATION}: expected one of {', '.join(IMPACT_CLASSES)}, got {value!r}"
        raise ScenarioError(vertex.title, problem)
    return ImpactClass[value.upper()]
