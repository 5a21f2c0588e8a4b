"""Guess how much each workload matters, and so what every screen shows first. Start with ``Importance.of``.

The guess reads the input and never a result, so that all commands agree. It only orders and folds rows. Verdicts and
exit codes follow from ``ImpactClass`` and from recovery targets instead.

The main signal is replication: whoever pays for two replicas cares about that workload and all that it calls. PDBs,
priority classes and hosts are no signals, because charts add them to a blog as readily as to a checkout.
"""

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from enum import Enum, IntEnum
from functools import cached_property
from typing import Annotated, Any

from msgspec import Struct

from gxsim.analysis.failures.outage.impact import ImpactClass
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import (
    CONTROL_PLANE_APPLICATION,
    DNS_APPLICATION,
    Application,
    ApplicationKind,
    Applications,
)
from gxsim.analysis.failures.targets.environments import EnvironmentSign, find_non_production_sign
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.openshift import is_openshift_component
from gxsim.model.catalogue.software import Category
from gxsim.model.spec.dependencies import DEGRADES, TELEMETRY
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, ENTRY, GROUP, PATH, WEBHOOK, Vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, plural

MODELLED_USER_KINDS = (PATH, ENTRY, CHANNEL)
SCALABLE_KINDS = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController", "Rollout")
# Storage is no foundation as a whole: the workloads that need a volume have an edge to its provider.
FOUNDATION_CATEGORIES = (Category.DNS, Category.INGRESS, Category.MESH)
TOOL_CATEGORIES = (
    *(Category.MONITORING, Category.EXPORTER, Category.GITOPS, Category.REGISTRY, Category.ADMISSION),
    *(Category.CONTROLLER, Category.NODE_AGENT, Category.STORAGE, Category.NETWORK, Category.LOAD_BALANCER),
)
ANY_EXPORTER = "exporter"  # the catalogue's entry for every image named *-exporter, which may be a business program
SYSTEM_NAMESPACE = "kube-system"
ImportanceNumber = Annotated[
    int, "How much it is guessed to matter: 1 declared, 2 foundation, 3 relied on, 4 ordinary, 5 tool, 6 not production"
]
ImportanceReason = Annotated[str, "The evidence for that class"]


class ImportanceClass(IntEnum):
    """The importance of a workload. A class with a lower number is shown first."""

    DECLARED = 1
    FOUNDATION = 2
    RELIED_ON = 3
    ORDINARY = 4
    TOOL = 5
    NOT_PRODUCTION = 6


class Evidence(Enum):
    """The reason for an importance class. Within a class, the first comes first."""

    MODEL = "your users need it"
    ANNOTATION = "you declared that it matters"
    TARGET = "a recovery target covers it"
    CLUSTER = "the cluster runs on it"
    CALLERS = "{callers} {need} it"
    QUORUM = "a quorum of a datastore that services need"
    UNKNOWN_CALLERS = "a datastore with unknown clients"
    REPLICATED = "it runs several replicas"
    MARKED_ORDINARY = "you marked it as ordinary"
    NONE = "no replicated service needs it"
    TOOL = "a platform tool"
    MARKED_BACKGROUND = "you marked it as background"
    ENVIRONMENT_LABEL = "not production, by its label"
    APPLICATION_NAME = "not production, by its name"
    NAMESPACE_NAME = "not production, by its namespace"


EVIDENCE_ORDER = {evidence: position for position, evidence in enumerate(Evidence)}
EVIDENCE_BY_SIGN = {
    EnvironmentSign.LABEL: Evidence.ENVIRONMENT_LABEL,
    EnvironmentSign.APPLICATION_NAME: Evidence.APPLICATION_NAME,
    EnvironmentSign.NAMESPACE_NAME: Evidence.NAMESPACE_NAME,
}


class Rating(Struct, frozen=True):
    """The class of a workload, the *evidence* for it, and the number of other replicated workloads that need it."""

    importance_class: ImportanceClass
    evidence: Evidence
    callers: int = 0

    @property
    def rank(self) -> tuple[int, int, int]:
        """A sort key that is smaller for what matters more."""
        return self.importance_class, -self.callers, EVIDENCE_ORDER[self.evidence]

    @property
    def is_key(self) -> bool:
        """True for classes 1 to 3, for which the input shows that somebody cares."""
        return self.importance_class <= ImportanceClass.RELIED_ON

    @property
    def is_minor(self) -> bool:
        """True for tools and for what is not production."""
        return self.importance_class >= ImportanceClass.TOOL

    @property
    def reason(self) -> str:
        """The evidence as a clause, such as "8 services need it"."""
        need = plural(self.callers, "needs", "need")
        return self.evidence.value.format(callers=counted(self.callers, "service"), need=need)

    @property
    def cells(self) -> dict[str, Any]:
        """The values of the columns ``importance`` and ``importance_reason``."""
        return {"importance": int(self.importance_class), "importance_reason": self.reason}


ORDINARY = Rating(ImportanceClass.ORDINARY, Evidence.NONE)
FOUNDATION = Rating(ImportanceClass.FOUNDATION, Evidence.CLUSTER)


class Importance:
    """The rating of everything in the cluster of *classifier*. A recovery target names the *targeted* objects."""

    def __init__(self, classifier: ImpactClassifier, applications: Applications, targeted: Iterable[ObjectRef] = ()):
        self._classifier, self._applications, self._graph = classifier, applications, classifier.graph
        self._targeted = tuple(targeted)
        self._ratings: dict[Vertex, Rating] = {}
        self._by_object: dict[ObjectRef, Rating] = {}

    def of(self, ref: ObjectRef) -> Rating:
        """Return the rating of any object: that of the best workload behind it, or else of its application."""
        if ref not in self._by_object:
            self._by_object[ref] = self._of_object(ref)
        return self._by_object[ref]

    def _of_object(self, ref: ObjectRef) -> Rating:
        if workloads := self._applications.workloads(ref):
            return _find_best(map(self._of_workload, workloads))
        return self.of_application(self._applications.of(ref))

    def of_application(self, application: Application) -> Rating:
        """Return the rating of the best workload of *application*, or else what its namespace implies."""
        if application.kind is not ApplicationKind.APP:
            return Rating(ImportanceClass.DECLARED, Evidence.MODEL)
        if workloads := self._workloads_by_application.get(application):
            return _find_best(map(self._of_workload, workloads))
        if not application.namespace:  # a node, a webhook or another part of the cluster itself
            return FOUNDATION
        return self._guess_environment(application, {}) or self._of_namespace(application.namespace)

    @cached_property
    def has_modelled_users(self) -> bool:
        """True if a Model declares request paths, populations or channels, so that harm to users can be measured."""
        return any(self._graph.vertices_by_kind(kind) for kind in MODELLED_USER_KINDS)

    def rank_object(self, ref: ObjectRef) -> tuple[Any, ...]:
        """Return a sort key for what a failure takes down: users, then hosts, then workloads, and minor ones last.

        Of two hosts, the one with more production pods behind it is taken for the main site.
        """
        rating = self.of(ref)
        host = replace(ref, name=ref.name.partition("/")[0])
        pods = self._pods_by_host[host.name] if host in self._classifier.routes_by_host else -1
        return rating.is_minor, ref.kind not in MODELLED_USER_KINDS, -pods, rating.rank

    def _of_workload(self, workload: Vertex) -> Rating:
        if workload not in self._ratings:
            self._ratings[workload] = self._classify(workload)
        return self._ratings[workload]

    def _classify(self, workload: Vertex) -> Rating:
        """Give *workload* the first class whose evidence it has."""
        callers = self._count_callers(workload)
        configured = self._classifier.configured_class(workload)
        if configured is ImpactClass.BACKGROUND:
            return Rating(ImportanceClass.TOOL, Evidence.MARKED_BACKGROUND)
        if configured is ImpactClass.ORDINARY:
            return Rating(ImportanceClass.ORDINARY, Evidence.MARKED_ORDINARY, callers)
        if workload in self._declared:
            return Rating(ImportanceClass.DECLARED, self._declared[workload], callers)
        if self._is_foundation(workload):
            return Rating(ImportanceClass.FOUNDATION, Evidence.CLUSTER, callers)
        if callers:  # even a tool, or what its name calls a test
            return Rating(ImportanceClass.RELIED_ON, Evidence.CALLERS, callers)
        if self._keeps_needed_quorum(workload):
            return Rating(ImportanceClass.RELIED_ON, Evidence.QUORUM)
        if workload in self._minor:
            return self._minor[workload]
        if self._category(workload) is Category.DATASTORE and not self._has_known_client(workload):
            # Its address is often in a Secret, which the input lacks.
            neighbours = sum(other.namespace == workload.namespace for other in self._replicated - {workload})
            if neighbours or workload in self._replicated:
                return Rating(ImportanceClass.RELIED_ON, Evidence.UNKNOWN_CALLERS, neighbours)
            return Rating(ImportanceClass.ORDINARY, Evidence.UNKNOWN_CALLERS)
        if workload in self._replicated:
            return Rating(ImportanceClass.RELIED_ON, Evidence.REPLICATED)
        return ORDINARY

    def _count_callers(self, workload: Vertex) -> int:
        return self._callers[workload] - (workload in self._replicated)

    def _keeps_needed_quorum(self, workload: Vertex) -> bool:
        """Return True if *workload* is a quorum of a datastore that has callers, as Kafka's controllers are."""
        if self._category(workload) is not Category.DATASTORE:
            return False
        if not any(edge.target.kind == GROUP for edge in self._graph.direct_dependencies(workload)):
            return False
        software = self._classifier.software
        parts = self._workloads_by_application[self._applications.of(ObjectRef(*workload))]
        return any(self._count_callers(part) for part in parts if software.get(part) == software[workload])

    def _has_known_client(self, store: Vertex) -> bool:
        """Return True if anything calls a datastore in the application of *store*, such as the primary of a replica."""
        parts = self._workloads_by_application[self._applications.of(ObjectRef(*store))]
        return any(part in self._called and self._category(part) is Category.DATASTORE for part in parts)

    def _of_namespace(self, namespace: str) -> Rating:
        """Return the rating of an object that belongs to no workload. Among tools alone, it is part of a tool."""
        ratings = [self._of_workload(vertex) for vertex in self._graph.workloads if vertex.namespace == namespace]
        if ratings and all(rating.is_minor for rating in ratings):
            return _find_best(ratings)
        return ORDINARY

    @cached_property
    def _declared(self) -> dict[Vertex, Evidence]:
        """The objects that a Model's users need, that are critical or that a target names, and their dependencies."""
        graph, classifier = self._graph, self._classifier
        users = [vertex for kind in MODELLED_USER_KINDS for vertex in graph.vertices_by_kind(kind)]
        critical = [vertex for vertex in graph.vertices if classifier.configured_class(vertex) is ImpactClass.CRITICAL]
        targeted = []
        for ref in self._targeted:
            targeted += self._applications.workloads(ref)
            targeted += (route.backend for route in classifier.routes_by_host.get(ref, ()))
        declared: dict[Vertex, Evidence] = {}
        for evidence, roots in ((Evidence.MODEL, users), (Evidence.ANNOTATION, critical), (Evidence.TARGET, targeted)):
            for vertex in self._list_needed(roots):
                declared.setdefault(vertex, evidence)
        return declared

    def _is_foundation(self, workload: Vertex) -> bool:
        if workload in self._foundations:
            return True
        if self._applications.of(ObjectRef(*workload)) in (CONTROL_PLANE_APPLICATION, DNS_APPLICATION):
            return True
        return self._category(workload) in FOUNDATION_CATEGORIES and not self._classifier.is_background(workload)

    @cached_property
    def _foundations(self) -> set[Vertex]:
        """DNS, the control plane, the proxies of hosts and the webhooks that admit pods, with all that they need."""
        webhooks = self._graph.vertices_by_kind(WEBHOOK)
        return set(self._list_needed([DNS, CONTROL_PLANE, *self._classifier.proxies, *webhooks]))

    @cached_property
    def _replicated(self) -> set[Vertex]:
        """The production workloads, other than tools, that have two replicas or an HPA."""
        state, replicated = self._classifier.state, set()
        scaled = {Vertex(*hpa.target) for hpa in state.cluster.autoscalers}
        for workload, rows in self._graph.workloads.items():
            is_candidate = rows and workload.kind in SCALABLE_KINDS and workload not in self._minor
            if is_candidate and (state.owners[rows[0]].replicas > 1 or workload in scaled):
                replicated.add(workload)
        return replicated

    @cached_property
    def _callers(self) -> Counter[Vertex]:
        """The number of replicated workloads that depend on each vertex, including the vertex itself."""
        callers = Counter[Vertex]()
        for workload in self._replicated:
            callers.update(self._list_needed([workload]))
        return callers

    @cached_property
    def _called(self) -> set[Vertex]:
        """All that any workload other than a datastore needs. The members of a store call each other."""
        targets: list[Vertex] = []
        for workload in self._graph.workloads:
            if self._category(workload) is not Category.DATASTORE:
                edges = self._graph.direct_dependencies(workload)
                targets += (edge.target for edge in edges if edge.kind not in (TELEMETRY, DEGRADES))
        return set(self._list_needed(targets))

    @cached_property
    def _minor(self) -> dict[Vertex, Rating]:
        """The rating of each tool and of what is not production, unless a production workload needs it."""
        tools, environments = {}, {}
        has_production = False
        for workload in self._graph.workloads:
            if self._classifier.configured_class(workload) in (ImpactClass.CRITICAL, ImpactClass.ORDINARY):
                has_production = True
                continue
            definition = self._applications.find_workload(workload)
            labels = {**definition.labels, **definition.template.labels} if definition else {}
            environment = self._guess_environment(self._applications.of(ObjectRef(*workload)), labels)
            if environment:
                environments[workload] = environment
            if self._is_tool(workload):
                tools[workload] = Rating(ImportanceClass.TOOL, Evidence.TOOL)
            elif not (environment or self._is_foundation(workload)):
                has_production = True
        # In a cluster that runs nothing else, the test environment is what its owner asks about.
        return tools | environments if has_production else tools

    def _guess_environment(self, application: Application, labels: dict[str, str]) -> Rating | None:
        """Return the rating of what is not production, by its own *labels*, those of its namespace, or their names."""
        namespace = application.namespace
        namespace_labels = self._classifier.case.cluster.namespaces.get(namespace, {})
        sign = find_non_production_sign(application.name, namespace, labels, namespace_labels)
        return Rating(ImportanceClass.NOT_PRODUCTION, EVIDENCE_BY_SIGN[sign]) if sign else None

    def _is_tool(self, workload: Vertex) -> bool:
        application = self._applications.of(ObjectRef(*workload))
        definition = self._applications.find_workload(workload)
        is_shipped = workload.namespace == SYSTEM_NAMESPACE or is_openshift_component(workload.namespace, definition)
        if is_shipped or application in self._tool_applications:
            return True
        return self._classifier.is_background(workload)

    @cached_property
    def _tool_applications(self) -> set[Application]:
        """The applications of which at least half are catalogued tools. Their datastores do not count either way."""
        applications = set()
        for application, workloads in self._workloads_by_application.items():
            programs = tools = 0
            for workload in workloads:
                software = self._classifier.software.get(workload)
                is_store = software is not None and software.category is Category.DATASTORE
                programs += workload.kind not in BATCH_KINDS and not is_store
                tools += software is not None and software.category in TOOL_CATEGORIES and software.name != ANY_EXPORTER
            if tools and 2 * tools >= programs:
                applications.add(application)
        return applications

    @cached_property
    def _workloads_by_application(self) -> dict[Application, list[Vertex]]:
        return dict(group_by(self._graph.workloads, lambda workload: self._applications.of(ObjectRef(*workload))))

    @cached_property
    def _pods_by_host(self) -> Counter[str]:
        pods, owners = Counter[str](), self._classifier.state.owners
        for host, routes in self._classifier.routes_by_host.items():
            backends = {workload for route in routes for workload in self._graph.backends.get(route.backend, ())}
            for workload in backends.difference(self._minor):
                pods[host.name] += sum(owners[row].replicas for row in self._graph.workloads[workload])
        return pods

    def _category(self, workload: Vertex) -> Category | None:
        software = self._classifier.software.get(workload)
        return software.category if software else None

    def _list_needed(self, roots: Iterable[Vertex]) -> list[Vertex]:
        """List *roots* and all that they need. Inferred calls count, because most databases are reached by no other."""
        return self._graph.with_dependencies(roots, lambda edge: edge.kind not in (TELEMETRY, DEGRADES))


def _find_best(ratings: Iterable[Rating]) -> Rating:
    return min(ratings, key=lambda rating: rating.rank)
