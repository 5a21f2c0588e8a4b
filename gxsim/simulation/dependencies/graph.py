"""The graph itself: objects, and what each of them needs."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from gxsim.kube.netpol.verdicts import Verdict
from gxsim.model.base.notes import Note
from gxsim.model.spec.dependencies import ALIVE, ANSWER, DEGRADES, READY, START
from gxsim.util.graph_search import reachable

# Kinds of vertex beside those of workloads. A Proxy is an entry of a Model's ``edges``, a Link a partition.
SERVICE, VOLUME, NODE, DISK, ZONE, LINK = "Service", "Volume", "Node", "Disk", "Zone", "Link"
GROUP, CHANNEL, ORGANISATION, PATH, PROXY = "ConsensusGroup", "Channel", "Organisation", "Path", "Proxy"
EXTERNAL, WEBHOOK, DOMAIN = "External", "Webhook", "FailureDomain"
ENTRY = "Entry"  # the way in of a population that has an ``edge``, by the name of the population
UNRESOLVED = "Unresolved"  # a host name of the cluster that no Service of the input has
WRONG_ADDRESS = "Address"  # such a name, where the Model has the Service in another namespace; it always fails
SLOW_DISK = "SlowDisk"  # the disks that one fault slows down, by its name, as a Link is named by its fault
HOSTS = (EXTERNAL, UNRESOLVED)

ENDED = "DependencyLost"  # reason of the Event of a pod that ends without what it needs; gxsim's own

# Where a dependency comes from. Of the first four, the earliest holds for a workload and a Service.
FROM_MODEL, FROM_PATHS, FROM_CHANNELS, INFERRED, FROM_OBJECTS = "model", "paths", "channels", "inferred", "objects"

# What is known of the needs of a workload, beside FROM_MODEL and INFERRED.
ALL_STATED, NONE_FOUND, UNKNOWN = "all stated", "none found", "unknown"


class Vertex(NamedTuple):
    """An object of the graph; *namespace* is empty where it has none."""

    kind: str
    namespace: str
    name: str

    @property
    def key(self) -> str:
        """``shop/cart``, as tables name it."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def written(self) -> str:
        """``shop/Service/cart``, ``Node/worker-2``: a name that no other object has."""
        return "/".join(filter(None, (self.namespace, self.kind, self.name)))

    @property
    def title(self) -> str:
        """``Service shop/cart``, as sentences name it."""
        return TITLES.get(self) or f"{self.kind} {self.key}"


DNS, CONTROL_PLANE = Vertex("DNS", "", "cluster"), Vertex("ControlPlane", "", "cluster")
TITLES = {DNS: "DNS", CONTROL_PLANE: "the control plane"}


def service_vertex(key: str) -> Vertex:
    """The Service that is written ``namespace/name``."""
    namespace, _, name = key.partition("/")
    return Vertex(SERVICE, namespace, name)


def group_vertex(name: str) -> Vertex:
    """The consensus group of a Model with this *name*, or the datastore that is written ``namespace/name``."""
    namespace, _, own = name.rpartition("/")
    return Vertex(GROUP, namespace, own)


@dataclass(frozen=True, slots=True, kw_only=True)
class Dependency:
    """*source* needs *target*; *kind*, *start*, *group* and *enough* are as in a Model's ``needs``.

    *why* says where that is written. The source of one that is not *certain* may fail with its target, as what was
    inferred does. Its containers end *ends_after_s* after the target has failed; None: they run on.
    It calls only these *pods* of a Service, of which one is enough; none: any. They are named *by_data* where it
    calls all, and only these have what it asks for.
    A wait for the *name_only* ends without an endpoint, as the name of a Service with a cluster IP always resolves.
    *port* is the port of a Service that its settings name; 0: none. Unless it *is_direct*, others connect for it.
    Its probe fails only once the target has failed for *older_than_s*; None: at once.
    The pods of *caller* connect for a source that has none. Its target serves it only while that reaches *onward*.
    """

    source: Vertex
    target: Vertex
    kind: str = ANSWER
    origin: str = FROM_OBJECTS
    why: str = ""
    start: bool = False
    group: str = ""
    enough: int = 1
    certain: bool = True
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
        """Whether its source is known to fail with its target."""
        return self.certain and self.origin != INFERRED

    @property
    def is_at_start(self) -> bool:
        """Whether pods ask for its target before they start; for volumes the kubelet sees to that itself."""
        return (self.start or self.kind == START) and self.target.kind != VOLUME

    @property
    def holds_start(self) -> bool:
        """Whether pods do not start while its target fails."""
        return self.is_at_start and not self.name_only

    @property
    def acts_on_pods(self) -> bool:
        """Whether pods do not start, are not Ready, or end without its target."""
        return self.holds_start or self.kind in (READY, ALIVE) or self.ends_after_s is not None

    def as_need_to_answer(self) -> "Dependency":
        """The same once probes have had their time: what is not Ready, or is restarted, does not answer.

        What may lag answers with what it has.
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


class RefusedNeed(NamedTuple):
    """What network policies make of a dependency: a *state* of ``STATES``, and *why*, in a sentence.

    It is degraded where they refuse it between some pods only. The *policy* that decides is written at *source*.
    *reached* are the workloads behind its target that may still be called. The *verdict* is on one *port*.
    """

    state: int
    message: DenialMessage
    policy: Vertex
    source: str
    verdict: Verdict
    port: tuple[int | None, str]
    reached: tuple[Vertex, ...] = ()

    @property
    def why(self) -> str:
        return str(self.message)


class Restrictions(NamedTuple):
    """The dependencies that policies have *refused* at the start, and those of them that are *removed* from the graph.

    Under the present policies, only the *refusable* ones can be refused, wherever pods run.
    """

    refused: Mapping[Dependency, RefusedNeed]
    removed: tuple[Dependency, ...]
    refusable: frozenset[Dependency]


class Graph:
    """All *vertices* of a cluster and its Model, and their *dependencies*; it does not change.

    ``workloads`` has the rows of the topmost owners of each, none for a pod without one; ``backends`` the workloads
    that each Service selects; ``known`` what is known of the needs of each workload; ``notes`` what has no effect;
    ``restrictions`` what network policies make of the dependencies; ``unreplicated`` the names of the pods behind each
    Service that hold the only copy of their data.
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
        restrictions: Restrictions | None = None,
    ):
        self.dependencies = tuple(dict.fromkeys(dependencies))
        ends = (vertex for dependency in self.dependencies for vertex in (dependency.source, dependency.target))
        self.vertices = dict.fromkeys((*vertices, *ends))
        self.workloads, self.backends, self.known = workloads or {}, backends or {}, known or {}
        self.notes, self.restrictions = tuple(notes), restrictions or Restrictions({}, (), frozenset())
        self.unreplicated: Mapping[Vertex, tuple[str, ...]] = {}
        self._needs, self._needed_by = (
            defaultdict[Vertex, list[Dependency]](list),
            defaultdict[Vertex, list[Vertex]](list),
        )
        for dependency in self.dependencies:
            self._needs[dependency.source].append(dependency)
            self._needed_by[dependency.target].append(dependency.source)

    def needs(self, vertex: Vertex) -> list[Dependency]:
        """The dependencies of *vertex*."""
        return self._needs.get(vertex, [])

    def needed_by(self, vertex: Vertex) -> list[Vertex]:
        """What has a dependency on *vertex*."""
        return self._needed_by.get(vertex, [])

    def called(self, dependency: Dependency) -> tuple[Vertex, tuple[str, ...]]:
        """To what the source of *dependency* connects, and to which pods of that (none: any).

        That is its target, or the Service behind it where it is DNS or an ExternalName.
        """
        target, pods, seen = dependency.target, () if dependency.by_data else dependency.pods, set[Vertex]()
        while target not in seen and (target == DNS or target.kind == SERVICE):
            seen.add(target)
            for need in (need for need in self.needs(target) if need.target.kind == SERVICE):
                target, pods = need.target, need.pods
        return target, pods

    def onward_needs(self, dependency: Dependency) -> list[Dependency]:
        """For each workload behind the target of *dependency* its need for ``onward``; none unless each has one."""
        behind = self.backends.get(dependency.target, ()) if dependency.onward else ()
        needs = {one: need for one in behind for need in self.needs(one) if need.target == dependency.onward}
        return list(needs.values()) if len(needs) == len(behind) else []

    def looks_up(self, workload: Vertex) -> bool:
        """Whether the pods of *workload* ask the cluster's DNS for what they call."""
        return any(need.target == DNS and need.kind == ANSWER for need in self.needs(workload))

    def first_lookup(self, workload: Vertex) -> Dependency | None:
        """The need for DNS that *workload* has while none of its pods has a connection to what it is stated to need."""
        stated = (
            d.target for d in self.needs(workload) if d.origin in (FROM_MODEL, FROM_CHANNELS) and d.kind == ANSWER
        )
        called = next((target for target in stated if target.kind in (SERVICE, *HOSTS)), None)
        if called is None or not self.looks_up(workload):
            return None
        why = f"its pods started while DNS was down and cannot resolve {called.title}"
        return Dependency(source=workload, target=DNS, origin=FROM_MODEL, why=why)

    def below(self, vertex: Vertex) -> list[Vertex]:
        """Return *vertex* and the transitive dependencies that it needs to serve requests, except DNS."""
        return self.with_dependencies(
            [vertex], lambda need: need.as_need_to_answer().kind == ANSWER and need.target != DNS
        )

    def with_dependencies(
        self, vertices: Iterable[Vertex], follow: Callable[[Dependency], bool] | None = None
    ) -> list[Vertex]:
        """Return *vertices* and their transitive dependencies, breadth first. *follow* selects the edges."""
        return reachable(vertices, lambda source: (need.target for need in filter(follow, self.needs(source))))

    def subgraph(self, sources: Iterable[Vertex]) -> "Graph":
        """Return the graph of *sources* and their transitive dependencies."""
        vertices = self.with_dependencies(sources)
        return Graph(
            vertices,
            [dependency for vertex in vertices for dependency in self.needs(vertex)],
            workloads={vertex: self.workloads[vertex] for vertex in vertices if vertex in self.workloads},
            backends={vertex: self.backends[vertex] for vertex in vertices if vertex in self.backends},
            restrictions=self.restrictions,
        )

    def above(self, vertices: Iterable[Vertex]) -> list[Vertex]:
        """Those of *vertices* that the graph has and all that needs them, itself or through others, in its order."""
        reached = reachable((vertex for vertex in vertices if vertex in self.vertices), self.needed_by)
        return sorted(reached, key=self._positions.__getitem__)

    def selecting(self, workload: Vertex) -> list[Vertex]:
        """The Services that select *workload*."""
        return self._selecting.get(workload, [])

    @cached_property
    def _positions(self) -> dict[Vertex, int]:
        return {vertex: position for position, vertex in enumerate(self.vertices)}

    @cached_property
    def _selecting(self) -> dict[Vertex, list[Vertex]]:
        services = defaultdict[Vertex, list[Vertex]](list)
        for service, workloads in self.backends.items():
            for workload in workloads:
                services[workload].append(service)
        return services

    def of_kind(self, kind: str) -> list[Vertex]:
        """The vertices of one *kind*."""
        return [vertex for vertex in self.vertices if vertex.kind == kind]

    def workloads_named(self, key: str) -> list[Vertex]:
        """The workloads that are written ``namespace/name``."""
        return [workload for workload in self.workloads if workload.key == key]

    def __repr__(self) -> str:
        return f"<Graph: {len(self.vertices)} objects, {len(self.dependencies)} dependencies>"


def grouped(dependencies: Iterable[Dependency]) -> Iterator[list[Dependency]]:
    """*dependencies* of one source, those of a group together and each other one alone."""
    groups = defaultdict[str, list[Dependency]](list)
    for dependency in dependencies:
        if dependency.group:
            groups[dependency.group].append(dependency)
        else:
            yield [dependency]
    yield from groups.values()
