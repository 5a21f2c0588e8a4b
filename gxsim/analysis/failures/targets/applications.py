"""Decide which application each object belongs to, and by which names a suite can refer to it."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import replace
from enum import StrEnum
from fnmatch import fnmatchcase
from functools import cached_property

from msgspec import Struct

from gxsim.analysis.base.application_names import ApplicationNames
from gxsim.analysis.failures.outage.impact import HOST
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.inputs.gaps.unseen_workloads import UnseenWorkload, find_api_groups, find_unseen_workloads
from gxsim.loader.scenario.targets import map_replica_sets
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, ENTRY, GROUP, PATH, SERVICE, Vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.grouping import group_by

CONTROL_PLANE_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


class ApplicationKind(StrEnum):
    """The kind of thing in a row of ``survive``. The value is the prefix by which a suite names it."""

    APP = "app"
    USERS = "users"
    CHANNEL = "channel"


PREFIXES = tuple(f"{kind}:" for kind in ApplicationKind)


class Application(Struct, frozen=True, order=True):
    """A release, an instance or a single workload; or else DNS, the control plane, users or a channel."""

    kind: ApplicationKind
    namespace: str
    name: str

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def selector(self) -> str:
        """The name in a suite, such as ``app:prod/shop``."""
        return f"{self.kind}:{self.key}"


DNS_APPLICATION = Application(ApplicationKind.APP, "", "dns")
CONTROL_PLANE_APPLICATION = Application(ApplicationKind.APP, "", "control-plane")
ALL_USERS = Application(ApplicationKind.USERS, "", "all")  # the request paths, which every population uses


def without_users(applications: Iterable[Application]) -> list[Application]:
    """Leave out the users, who have rows and targets like applications but are not counted as such."""
    return [application for application in applications if application.kind is not ApplicationKind.USERS]


def is_comparable(pattern: str, name: str) -> bool:
    """Return True if *pattern* may match *name*. A prefix such as ``app:`` must be written out, except in ``*``."""
    return pattern == "*" or pattern.startswith(PREFIXES) == name.startswith(PREFIXES)


def matches_pattern(pattern: str, name: str) -> bool:
    """Return True if the *pattern* of a target or an expectation matches *name*."""
    return is_comparable(pattern, name) and fnmatchcase(name, pattern)


class Applications:
    """The applications of the cluster that *classifier* describes."""

    def __init__(self, classifier: ImpactClassifier):
        self._classifier, self._graph = classifier, classifier.graph
        self._by_object: dict[ObjectRef, Application] = {}

    def of(self, ref: ObjectRef) -> Application:
        """Return the application of a workload, a Service, a host or any other object that can have an impact."""
        if ref not in self._by_object:
            self._by_object[ref] = self._identify(ref)
        return self._by_object[ref]

    @cached_property
    def objects(self) -> list[ObjectRef]:
        """Everything that can have a recovery target."""
        kinds = (SERVICE, GROUP, CHANNEL, ENTRY, PATH)
        vertices = [*self._graph.workloads, *(vertex for vertex in self._graph.vertices if vertex.kind in kinds)]
        simulated = [ObjectRef(*vertex) for vertex in (*vertices, DNS, CONTROL_PLANE)]
        return [*simulated, *self._classifier.hosts, *self.unseen]

    @cached_property
    def unseen(self) -> dict[ObjectRef, UnseenWorkload]:
        """The custom resources, releases and workloads that should run pods, but are not simulated."""
        workloads = find_unseen_workloads(self._classifier.case, self._classifier.state)
        return {workload.ref: workload for workload in workloads}

    @cached_property
    def api_groups(self) -> dict[ObjectRef, str]:
        """The API group of each custom resource that may run pods."""
        return find_api_groups(self._classifier.case)

    @cached_property
    def parts(self) -> dict[Application, list[ObjectRef]]:
        """The ``objects`` of each application."""
        return dict(group_by(self.objects, self.of))

    @cached_property
    def all(self) -> list[Application]:
        """The applications that keep running, sorted. DNS and the control plane count only if they are in the input."""
        graph = self._graph
        running = [vertex for vertex in graph.workloads if vertex.kind not in (*BATCH_KINDS, "Pod")]
        running += (vertex for vertex in graph.vertices if vertex.kind in (CHANNEL, ENTRY, PATH))
        running += (vertex for vertex, backends in graph.backends.items() if backends)
        running += filter(graph.direct_dependencies, [CONTROL_PLANE])
        return sorted({self.of(ObjectRef(*vertex)) for vertex in running if vertex not in graph.diagnostics})

    def label(self, application: Application) -> str:
        """Return the name of *application*, with its namespace only if another one has the same name."""
        if application.kind is not ApplicationKind.APP:
            return application.selector
        return application.name if self._name_counts[application.name] == 1 else application.key

    def label_workload(self, ref: ObjectRef) -> str:
        """Return the name of the only workload behind *ref*, or else its own, with the namespace if it is ambiguous."""
        workloads = self.workloads(ref)
        named = workloads[0] if len(workloads) == 1 else ref
        return named.name if len(self._workload_namespaces[named.name]) < 2 else f"{named.namespace}/{named.name}"

    def name_without_node(self, vertex: Vertex) -> str:
        """Return the name of *vertex*. That of a static pod is cut before the name of its node."""
        return self._static_pods.get(vertex.key, vertex.name) if vertex.kind == "Pod" else vertex.name

    def names(self, ref: ObjectRef) -> list[str]:
        """List the names that stand for *ref*: its own, that of its only workload, and those of its application.

        A new store also has the names of those that it replaces.
        """
        application, workloads = self.of(ref), self.workloads(ref)
        names = [str(ref)] if ref.namespace or ref.kind == GROUP else []
        if ref.kind == HOST:
            names += ref.name, ref.name.partition("/")[0]
        elif ref.kind == PATH:
            names.append(f"{ApplicationKind.USERS}:{ref.name}")
        elif len(workloads) == 1:
            names.append(workloads[0].key)
        elif ref in self.unseen and application.namespace:  # a release may deploy to another namespace than its own
            names.append(f"{application.namespace}/{ref.name}")
        names += application.selector, f"{application.kind}:{application.name}"
        for replacement in self._classifier.state.cluster.replacements:
            if [workload.key for workload in workloads] == [replacement.new_key]:
                names.append(replacement.old_key)
            if self.of(ObjectRef(*replacement.full_key)) == application:
                names += f"{application.kind}:{replacement.old_key}", f"{application.kind}:{replacement.old}"
        return [*dict.fromkeys(names)]

    def affected_names(self, ref: ObjectRef) -> list[str]:
        """List ``names``, and the names of whatever else is unavailable whenever *ref* is."""
        names, workloads = self.names(ref), self.workloads(ref)
        for workload in workloads:
            names += self.names(ObjectRef(*workload))
            if ref.kind != SERVICE:
                names += (service.key for service in self._graph.services_selecting(workload))
        if ref.kind == PATH:
            names += (f"{ApplicationKind.USERS}:{users.name}" for users in self._classifier.model.populations)
        elif ref.kind == ENTRY:
            names.append(ALL_USERS.selector)
        return [*dict.fromkeys(names)]

    def workloads(self, ref: ObjectRef) -> list[Vertex]:
        """List the workloads whose pods make up *ref*, which is a Service, a quorum, DNS or itself a workload."""
        graph, vertex = self._graph, Vertex(ref.kind, ref.namespace, ref.name)
        if vertex == DNS:
            services = (edge.target for edge in graph.direct_dependencies(DNS))
            return [workload for service in services for workload in graph.backends.get(service, ())]
        if ref.kind == GROUP:
            members = (member for member in graph.direct_dependents(vertex) if member in graph.workloads)
            edges = (edge for member in members for edge in graph.direct_dependencies(member))
            return sorted({edge.source for edge in edges if edge.target == vertex and edge.is_direct})
        return [vertex] if vertex in graph.workloads else sorted(graph.backends.get(vertex, ()))

    def find_workload(self, vertex: Vertex) -> Workload | None:
        """Return the definition of the workload *vertex*; None for a bare pod."""
        rows = self._graph.workloads.get(vertex)
        return self._classifier.state.owners[rows[0]].workload if rows else None

    @cached_property
    def deployment_keys(self) -> dict[str, str]:
        """The key of each Deployment that the input lacks, by the key of each ReplicaSet that stands in for it."""
        return map_replica_sets(self._classifier.state)

    def _identify(self, ref: ObjectRef) -> Application:
        vertex = Vertex(ref.kind, ref.namespace, ref.name)
        if ref.kind in (ENTRY, CHANNEL):
            return Application(ApplicationKind.USERS if ref.kind == ENTRY else ApplicationKind.CHANNEL, "", ref.name)
        if ref.kind == PATH:
            return ALL_USERS
        if vertex == CONTROL_PLANE or (ref.kind == GROUP and CONTROL_PLANE in self._graph.direct_dependents(vertex)):
            return CONTROL_PLANE_APPLICATION
        if vertex == DNS or vertex in self.workloads(ObjectRef(*DNS)) or DNS in self._graph.direct_dependents(vertex):
            return DNS_APPLICATION
        if workload := self.find_workload(vertex):
            return Application(ApplicationKind.APP, ref.namespace, self._names.of_workload(workload))
        if unseen := self.unseen.get(ref):
            name = self._names.of_unseen(ref, is_release=unseen.reason is GapReason.UNRENDERED)
            return Application(ApplicationKind.APP, unseen.namespace or ref.namespace, name)
        if ref.kind == "Pod" and (component := self._static_pods.get(str(ref))):
            if component.startswith(CONTROL_PLANE_PODS):
                return CONTROL_PLANE_APPLICATION
            return Application(ApplicationKind.APP, ref.namespace, component)
        host, _, path = ref.name.partition("/")
        if routes := self._classifier.routes_by_host.get(replace(ref, name=host)):
            route = min(routes, key=lambda route: (route.path != f"/{path}", route.path, route.backend))
            return self.of(ObjectRef(*route.backend))
        owners = {self.of(ObjectRef(*member)) for member in self.workloads(ref) if member != vertex}
        if len(owners) == 1 or (owners and ref.kind == SERVICE):
            return min(owners)
        return Application(ApplicationKind.APP, ref.namespace, ref.name)

    @cached_property
    def _names(self) -> ApplicationNames:
        workloads = filter(None, map(self.find_workload, self._graph.workloads))
        return ApplicationNames(self._classifier.case, workloads, self.unseen)

    @cached_property
    def _static_pods(self) -> dict[str, str]:
        """The name of each static pod without that of its node, by the pod's key."""
        state = self._classifier.state
        return {
            state.pod_key(pod): state.pod_names[pod].removesuffix(f"-{state.nodes[state.pod_node[pod]].name}")
            for pod in (state.pod_static & (state.pod_node >= 0)).nonzero()[0].tolist()
        }

    @cached_property
    def _workload_namespaces(self) -> defaultdict[str, set[str]]:
        namespaces = defaultdict[str, set[str]](set)
        for workload in self._graph.workloads:
            namespaces[workload.name].add(workload.namespace)
        return namespaces

    @cached_property
    def _name_counts(self) -> Counter[str]:
        return Counter(application.name for application in self.parts)
