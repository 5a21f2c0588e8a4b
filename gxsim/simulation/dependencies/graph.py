"""The dependency graph: its vertices (Services, workloads, nodes and so on) and its edges.

The graph uses plain dictionaries. Its rules (k of n, at risk, the workloads behind a Service) are not reachability
questions, so a graph library would not shorten them.
"""

import copy
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import cached_property
from typing import NamedTuple

from gxsim.kube.netpol.verdicts import ConnectionVerdict
from gxsim.model.base.notes import Note
from gxsim.model.spec.dependencies import ALIVE, ANSWER, DEGRADES, READY, START
from gxsim.util.graph_search import reachable
from gxsim.util.grouping import group_by

# Vertex kinds other than workload kinds. A Proxy is an entry of a Model's ``edges``. A Link is a network fault.
SERVICE, VOLUME, NODE, DISK, ZONE, LINK = "Service", "Volume", "Node", "Disk", "Zone", "Link"
GROUP, CHANNEL, ORGANISATION, PATH, PROXY = "ConsensusGroup", "Channel", "Organisation", "Path", "Proxy"
EXTERNAL, WEBHOOK, DOMAIN = "External", "Webhook", "FailureDomain"
REGISTRY = "Registry"  # an image registry that runs in the cluster, named after its host
SIDECAR = "Sidecar"  # the injected proxy of a workload, named after it; down while a pod lacks it
ENTRY = "Entry"  # the entry point of a user population with an ``edge``, named after the population
UNRESOLVED = "Unresolved"  # a cluster DNS name that matches no Service in the input
WRONG_ADDRESS = "Address"  # such a name, when the Model has the Service in another namespace; always down
SLOW_DISK = "SlowDisk"  # the disks that one fault slows down, named after the fault like a Link
# From operator profiles: what provides a volume, by its layout; one failure domain of that; the lock of a leader.
VOLUME_SERVER, VOLUME_REPLICAS, STORAGE_POOL = "VolumeServer", "VolumeReplicas", "StoragePool"
STORAGE_DOMAIN, LEADER_LOCK = "StorageDomain", "LeaderLock"
OPERATOR_KINDS = (VOLUME_SERVER, VOLUME_REPLICAS, STORAGE_POOL, STORAGE_DOMAIN, LEADER_LOCK)
PROVIDER_NAMES = {  # as in "depends on ..."
    VOLUME_SERVER: "its volume's server",
    VOLUME_REPLICAS: "its volume's copies",
    STORAGE_POOL: "pool {name}",
}
HOST_KINDS = (EXTERNAL, UNRESOLVED)

DEPENDENCY_LOST = "DependencyLost"  # Event reason (gxsim's own) for a container that exits because a dependency is down

# The origin of a dependency. For one workload and one Service, the first four take precedence in this order.
FROM_MODEL, FROM_PATHS, FROM_CHANNELS, INFERRED, FROM_OBJECTS = "model", "paths", "channels", "inferred", "objects"

# How much is known about a workload's dependencies. FROM_MODEL and INFERRED are also possible.
ALL_STATED, NONE_FOUND, UNKNOWN = "all stated", "none found", "unknown"


class StartupNeed(Enum):
    """The dependencies that a new pod needs before its own containers can start."""

    ADMISSION = "admission"
    IMAGE = "image"
    NETWORK = "network"
    MESH = "mesh"


class Vertex(NamedTuple):
    """An object in the dependency graph. *namespace* is empty for cluster-scoped objects."""

    kind: str
    namespace: str
    name: str

    @property
    def key(self) -> str:
        """The name used in result tables, such as ``shop/cart``."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def qualified_name(self) -> str:
        """A name that is unique across kinds, such as ``shop/Service/cart`` or ``Node/worker-2``."""
        return "/".join(filter(None, (self.namespace, self.kind, self.name)))

    @property
    def title(self) -> str:
        """The name used in messages, such as ``Service shop/cart``."""
        return TITLES.get(self) or f"{self.kind} {self.key}"


DNS, CONTROL_PLANE = Vertex("DNS", "", "cluster"), Vertex("ControlPlane", "", "cluster")
TITLES = {DNS: "DNS", CONTROL_PLANE: "the control plane"}


def service_vertex(key: str) -> Vertex:
    """Return the vertex of the Service with the key ``namespace/name``."""
    namespace, _, name = key.partition("/")
    return Vertex(SERVICE, namespace, name)


def group_vertex(name: str) -> Vertex:
    """Return the vertex of a consensus group, given its name in the Model or a datastore's ``namespace/name``."""
    namespace, _, short_name = name.rpartition("/")
    return Vertex(GROUP, namespace, short_name)


class ListingFile(NamedTuple):
    """Identifies a mounted file by what a snapshot keeps of it. Each workload may have its own copy."""

    name: str
    service_count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Dependency:
    """An edge of the graph: *source* depends on *target*.

    Attributes
    ----------
    kind, start, group, enough
        As in a Model's ``needs``.
    need
        Set if the cluster, and not the application, needs the target to start a pod.
    origin, why
        Where the edge comes from: a constant such as ``FROM_MODEL``, and a description for the reader.
    certain
        If False, the source is only at risk while the target is down, as with an inferred edge.
    is_observed
        Tracing or a service mesh has recorded the calls of this inferred edge.
    listed_in
        The file that this edge is inferred from, if it names several Services.
    ends_after_s
        The source's containers exit this long after the target goes down. None if they keep running.
    pods
        The pods of the target Service that the source calls; one of them is enough. Empty for any pod.
    by_data
        The source calls all pods, but only *pods* hold the data that it asks for.
    name_only
        The source only waits for a DNS name. A Service with a cluster IP resolves even without endpoints.
    port
        The Service port named in the source's settings; 0 if none is named.
    is_direct
        If False, something else (the kubelet, an intermediate Service) opens the connection.
    older_than_s
        The source's probe fails only after the target has been down this long. None if it fails at once.
    caller
        The object whose pods open the connection, if the source has no pods.
    onward
        The target can serve the source only while the target reaches this vertex.
    """

    source: Vertex
    target: Vertex
    kind: str = ANSWER
    need: StartupNeed | None = None
    origin: str = FROM_OBJECTS
    why: str = ""
    start: bool = False
    group: str = ""
    enough: int = 1
    certain: bool = True
    is_observed: bool = False
    listed_in: ListingFile | None = field(default=None, compare=False)
    ends_after_s: float | None = None
    pods: tuple[str, ...] = ()
    by_data: bool = False
    name_only: bool = False
    port: int = 0
    is_direct: bool = True
    older_than_s: float | None = None
    caller: Vertex | None = None
    onward: Vertex | None = None

    @property
    def is_certain(self) -> bool:
        """True if the source is known to fail when the target fails."""
        return self.certain and self.origin != INFERRED

    @property
    def is_startup_dependency(self) -> bool:
        """True if pods contact the target before they start. The kubelet handles volumes itself."""
        return (self.start or self.kind == START) and self.target.kind != VOLUME

    @property
    def blocks_startup(self) -> bool:
        """True if pods cannot start while the target is down. An image may be cached, so the kubelet decides that."""
        return self.is_startup_dependency and not self.name_only and self.need in (None, StartupNeed.MESH)

    @property
    def affects_pods(self) -> bool:
        """True if pods cannot start, become unready or exit while the target is down."""
        return self.blocks_startup or self.kind in (READY, ALIVE) or self.ends_after_s is not None

    def as_serving_dependency(self) -> Dependency:
        """Return the edge as it acts in the long run, once probes have reached their thresholds.

        A readiness or liveness dependency becomes a serving dependency, because an unready or restarting pod does not
        serve. One that tolerates lag only degrades the source, which serves stale data.
        """
        if self.older_than_s is not None:
            return replace(self, kind=DEGRADES, group="")
        return replace(self, kind=ANSWER) if self.kind in (READY, ALIVE) else self


class DenialMessage(NamedTuple):
    """The parts of a message such as ``web`` ``cannot reach db``: ``no rule admits it``."""

    subject: str
    predicate: str
    cause: str = ""

    def __str__(self) -> str:
        statement = f"{self.subject} {self.predicate}"
        return f"{statement}: {self.cause}" if self.cause else statement


class DeniedDependency(NamedTuple):
    """A dependency that NetworkPolicies deny, may deny, or deny between some pods.

    *state* is FAILS, MAY_FAIL or DEGRADED respectively. *policy* is the deciding policy and *source* its file and line.
    *verdict* applies to *port*. The last field lists the workloads behind the target that can still be called.
    """

    state: int
    message: DenialMessage
    policy: Vertex
    source: str
    verdict: ConnectionVerdict
    port: tuple[int | None, str]
    reachable_backends: tuple[Vertex, ...] = ()

    @property
    def why(self) -> str:
        return str(self.message)


class PolicyRestrictions(NamedTuple):
    """The effect of NetworkPolicies on the graph.

    *denied* holds the dependencies that are denied at the start. *removed* lists those of them that were only inferred
    and are dropped from the graph. *deniable* holds all that the current policies could deny under any pod placement.
    """

    denied: Mapping[Dependency, DeniedDependency]
    removed: tuple[Dependency, ...]
    deniable: frozenset[Dependency]


class Graph:
    """The objects of a cluster and its Model, and the dependencies between them. Immutable once built.

    Attributes
    ----------
    workloads
        The rows of each workload's top-level owners; empty for a bare pod.
    backends
        The workloads that each Service selects.
    known
        How much is known about each workload's dependencies, such as ``ALL_STATED`` or ``UNKNOWN``.
    notes
        Remarks for the reader, such as Model entries that have no effect.
    restrictions
        The dependencies that NetworkPolicies deny.
    unreplicated
        For each Service, the names of the pods that hold the only copy of their data.
    internal
        The workloads and Services whose failure is no outage in itself, such as an operator's parts and static pods.
    diagnostics
        Those of ``internal`` that only collect a dump or serve a debugging session.
    redundant_members
        The consensus groups and channels of each Service that stands for one member, which no client needs alone.
    """

    def __init__(
        self,
        vertices: Iterable[Vertex],
        dependencies: Iterable[Dependency],
        *,
        workloads: Mapping[Vertex, tuple[int, ...]] | None = None,
        backends: Mapping[Vertex, tuple[Vertex, ...]] | None = None,
        known: Mapping[Vertex, str] | None = None,
        notes: Iterable[Note] = (),
        restrictions: PolicyRestrictions | None = None,
    ):
        self.dependencies = tuple(dict.fromkeys(dependencies))
        ends = (vertex for dependency in self.dependencies for vertex in (dependency.source, dependency.target))
        self.vertices = dict.fromkeys((*vertices, *ends))
        self.workloads, self.backends, self.known = workloads or {}, backends or {}, known or {}
        self.notes, self.restrictions = tuple(notes), restrictions or PolicyRestrictions({}, (), frozenset())
        self.unreplicated: Mapping[Vertex, tuple[str, ...]] = {}
        self.internal: frozenset[Vertex] = frozenset()  # no outage is reported for these
        self.diagnostics: frozenset[Vertex] = frozenset()
        self.redundant_members: Mapping[Vertex, list[Vertex]] = {}
        self._outgoing = defaultdict[Vertex, list[Dependency]](list)
        self._dependents = defaultdict[Vertex, list[Vertex]](list)
        for dependency in self.dependencies:
            self._outgoing[dependency.source].append(dependency)
            self._dependents[dependency.target].append(dependency.source)

    def with_vertices(self, vertices: Iterable[Vertex]) -> Graph:
        """Return a graph that also has *vertices*, and shares everything else with this one."""
        larger = copy.copy(self)
        larger.vertices = self.vertices | dict.fromkeys(vertices)
        vars(larger).pop("_vertices_by_kind", None)
        return larger

    def direct_dependencies(self, vertex: Vertex) -> list[Dependency]:
        """Return the outgoing edges of *vertex*."""
        return self._outgoing.get(vertex, [])

    def direct_dependents(self, vertex: Vertex) -> list[Vertex]:
        """Return the vertices that depend directly on *vertex*."""
        return self._dependents.get(vertex, [])

    def resolve_target(self, dependency: Dependency) -> tuple[Vertex, tuple[str, ...]]:
        """Return the vertex that the source of *dependency* connects to, and the pods it calls (empty: any).

        DNS and ExternalName Services resolve to the Service behind them.
        """
        target, pods, seen = dependency.target, () if dependency.by_data else dependency.pods, set[Vertex]()
        while target not in seen and (target == DNS or target.kind == SERVICE):
            seen.add(target)
            for alias in (alias for alias in self.direct_dependencies(target) if alias.target.kind == SERVICE):
                target, pods = alias.target, alias.pods
        return target, pods

    def onward_dependencies(self, dependency: Dependency) -> list[Dependency]:
        """Return the edges by which the target's backends reach what they need to serve *dependency*.

        That is the vertex ``dependency.onward``. The list is empty unless every backend has such an edge.
        """
        backends = self.backends.get(dependency.target, ()) if dependency.onward else ()
        edges = {
            backend: edge
            for backend in backends
            for edge in self.direct_dependencies(backend)
            if edge.target == dependency.onward
        }
        return list(edges.values()) if len(edges) == len(backends) else []

    def uses_cluster_dns(self, workload: Vertex) -> bool:
        """Return True if the pods of *workload* use cluster DNS to resolve the hosts that they call."""
        return any(edge.target == DNS and edge.kind == ANSWER for edge in self.direct_dependencies(workload))

    def initial_dns_dependency(self, workload: Vertex) -> Dependency | None:
        """Return the DNS dependency that applies to *workload* while none of its pods has an open connection.

        Return None if it does not use cluster DNS, or has no declared dependency on a Service or host.
        """
        serving = (edge for edge in self.direct_dependencies(workload) if edge.kind == ANSWER)
        declared = (edge.target for edge in serving if edge.origin in (FROM_MODEL, FROM_CHANNELS))
        called = next((target for target in declared if target.kind in (SERVICE, *HOST_KINDS)), None)
        if called is None or not self.uses_cluster_dns(workload):
            return None
        why = f"its pods started while DNS was down and cannot resolve {called.title}"
        return Dependency(source=workload, target=DNS, origin=FROM_MODEL, why=why)

    def serving_closure(self, vertex: Vertex) -> list[Vertex]:
        """Return *vertex* and the transitive dependencies that it needs to serve requests, except DNS."""
        return self.with_dependencies(
            [vertex], lambda edge: edge.as_serving_dependency().kind == ANSWER and edge.target != DNS
        )

    def with_dependencies(
        self, vertices: Iterable[Vertex], follow: Callable[[Dependency], bool] | None = None
    ) -> list[Vertex]:
        """Return *vertices* and their transitive dependencies, breadth first. *follow* selects the edges."""
        return reachable(
            vertices, lambda source: (edge.target for edge in filter(follow, self.direct_dependencies(source)))
        )

    def subgraph(self, sources: Iterable[Vertex]) -> Graph:
        """Return the graph of *sources* and their transitive dependencies."""
        vertices = self.with_dependencies(sources)
        return Graph(
            vertices,
            [dependency for vertex in vertices for dependency in self.direct_dependencies(vertex)],
            workloads={vertex: self.workloads[vertex] for vertex in vertices if vertex in self.workloads},
            backends={vertex: self.backends[vertex] for vertex in vertices if vertex in self.backends},
            restrictions=self.restrictions,
        )

    def with_dependents(self, vertices: Iterable[Vertex]) -> list[Vertex]:
        """Return *vertices* and their transitive dependents, in graph order. Unknown vertices are ignored."""
        reached = reachable((vertex for vertex in vertices if vertex in self.vertices), self.direct_dependents)
        return sorted(reached, key=self._positions.__getitem__)

    def services_selecting(self, workload: Vertex) -> list[Vertex]:
        """Return the Services that select *workload*."""
        return self._services_by_workload.get(workload, [])

    @cached_property
    def _positions(self) -> dict[Vertex, int]:
        return {vertex: position for position, vertex in enumerate(self.vertices)}

    @cached_property
    def _services_by_workload(self) -> dict[Vertex, list[Vertex]]:
        services = defaultdict[Vertex, list[Vertex]](list)
        for service, workloads in self.backends.items():
            for workload in workloads:
                services[workload].append(service)
        return services

    def vertices_by_kind(self, kind: str) -> list[Vertex]:
        """Return all vertices of the given *kind*."""
        return list(self._vertices_by_kind.get(kind, ()))

    @cached_property
    def _vertices_by_kind(self) -> dict[str, list[Vertex]]:
        return group_by(self.vertices, lambda vertex: vertex.kind)

    @cached_property
    def services_by_key(self) -> dict[str, Vertex]:
        """The vertices of the Services, by ``namespace/name``."""
        return {service.key: service for service in self.vertices_by_kind(SERVICE)}

    @cached_property
    def workloads_by_owner(self) -> dict[int, Vertex]:
        """The workload of each top-level owner row."""
        return {row: vertex for vertex, rows in self.workloads.items() for row in rows}

    @cached_property
    def dependencies_affecting_pods(self) -> list[Dependency]:
        """The dependencies that keep pods from starting or make their probes fail."""
        return [dependency for dependency in self.dependencies if dependency.affects_pods]

    @cached_property
    def dependencies_on_named_pods(self) -> list[Dependency]:
        """The dependencies on certain pods of a Service."""
        return [dependency for dependency in self.dependencies if dependency.pods]

    @cached_property
    def webhook_dependencies(self) -> list[Dependency]:
        """The dependencies of admission webhooks."""
        return [dependency for dependency in self.dependencies if dependency.source.kind == WEBHOOK]

    def workloads_named(self, key: str) -> list[Vertex]:
        """Return the workloads of any kind whose ``namespace/name`` is *key*."""
        return [workload for workload in self.workloads if workload.key == key]

    def __repr__(self) -> str:
        return f"<Graph: {len(self.vertices)} objects, {len(self.dependencies)} dependencies>"


def split_into_groups(dependencies: Iterable[Dependency]) -> Iterator[list[Dependency]]:
    """Yield the dependencies of one source as lists: each ungrouped one alone, then each k-of-n group."""
    groups = defaultdict[str, list[Dependency]](list)
    for dependency in dependencies:
        if dependency.group:
            groups[dependency.group].append(dependency)
        else:
            yield [dependency]
    yield from groups.values()
