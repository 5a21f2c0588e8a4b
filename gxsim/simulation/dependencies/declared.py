"""The ``needs`` of a Model as dependencies, with their names looked up."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace

from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.scenario.targets import Target, means
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.spec import dependencies as kinds
from gxsim.model.spec.dependencies import (
    ALIVE,
    ANSWER,
    NO_NEED,
    NOTHING,
    PROJECTION,
    READY,
    START,
    TELEMETRY,
    LocatedNeed,
    Need,
)
from gxsim.simulation.dependencies.cluster_names import host_vertex, named_service
from gxsim.simulation.dependencies.graph import FROM_MODEL, HOSTS, INFERRED, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.workloads import Workloads
from gxsim.util.units import listed

ByName = dict[str, list[Vertex]]
PROBES = {READY: "readiness_probe", ALIVE: "liveness_probe"}  # of a Container, by the kind of need
INFERRED_KINDS = (ANSWER, START, TELEMETRY)  # an entry of another kind was corrected, whatever its label says


@dataclass(slots=True)
class Stated:
    """What a Model says: ``dependencies``, the pairs that are ``wrong``, and the workloads that need nothing else."""

    dependencies: list[Dependency] = field(default_factory=list)
    wrong: set[tuple[Vertex, Vertex]] = field(default_factory=set)
    complete: set[Vertex] = field(default_factory=set)
    notes: list[Note] = field(default_factory=list)


def stated_needs(
    needs: Sequence[Need],
    workloads: Workloads,
    groups: Collection[Vertex],
    later: Collection[Vertex] = (),
    *,
    found: Collection[Dependency] = (),
) -> Stated:
    """What *needs* say of *workloads*, their Services, and the consensus *groups* and projections.

    Entries about the objects that a run applies *later* wait for them. Raises ScenarioError for a name that nothing
    has, or that several objects have. An entry that repeats an edge *found* in the manifests is no correction.
    """
    stated, hints = Stated(), {(d.source, d.target, d.kind) for d in found}
    sources = _by_name([*workloads.owners, *(vertex for vertex in later if vertex.kind != SERVICE)])
    targets = _by_name([*workloads.backends, *groups, *(vertex for vertex in later if vertex.kind == SERVICE)])
    places: dict[Dependency, str] = {}
    for index, need in enumerate(needs):
        place = need.at if isinstance(need, LocatedNeed) else f"needs[{index}]"
        is_inferred = need.label == kinds.INFERRED and need.kind in INFERRED_KINDS
        try:
            source = _find(need.workload, sources, f"{place}.from", "workload")
            target = None if need.to == NOTHING else _target(need, source, targets, sources, f"{place}.to")
        except ScenarioError as error:
            if not is_inferred:
                raise
            stated.notes.append(_without_effect(place, error.problem))  # the list is older than the cluster
            continue
        if target is None:
            stated.complete.add(source)
            continue
        if need.kind == NO_NEED:
            stated.wrong.add((source, target))
        elif source in workloads.owners:
            is_inferred |= need.label == kinds.INFERRED and (source, target, need.kind) in hints
            dependency = _dependency(need, source, target, INFERRED if is_inferred else FROM_MODEL)
            places[dependency] = place
            if probe := _lacking_probe(dependency, workloads):
                stated.notes.append(_without_effect(place, f"{source.title} has no {probe.replace('_', ' ')}"))
    corrected = {(d.source, d.target, d.kind) for d in places if d.origin == FROM_MODEL}
    corrected |= {
        (source, target, kind) for source, target in stated.wrong for kind in (*INFERRED_KINDS, kinds.DEGRADES)
    }
    kept = [d for d in places if d.origin == FROM_MODEL or (d.source, d.target, d.kind) not in corrected]
    stated.dependencies = list(_with_effect(kept, workloads))
    _check_groups(places)
    return stated


def _dependency(need: Need, source: Vertex, target: Vertex, origin: str) -> Dependency:
    return Dependency(
        source=source,
        target=target,
        kind=need.kind,
        origin=origin,
        why=need.source,
        start=need.start,
        group=need.group,
        enough=need.enough,
        older_than_s=need.older_than_s,
    )


def _by_name(vertices: Sequence[Vertex]) -> ByName:
    named: ByName = {}
    for vertex in dict.fromkeys(vertices):
        named.setdefault(vertex.name, []).append(vertex)
    return named


def _target(need: Need, source: Vertex, targets: ByName, workloads: ByName, place: str) -> Vertex:
    """What ``to`` of *need* names: without a namespace that of *source*, or else the only one of this name."""
    kind, _, host = need.to.partition("/")
    if kind in HOSTS and host:
        service, _ = named_service(host)
        return service if service and service in targets.get(service.name, ()) else host_vertex(host)
    if kind == PROJECTION:
        projections = [vertex for vertices in targets.values() for vertex in vertices if vertex.kind == PROJECTION]
        if not projections:
            raise ScenarioError(place, f"cannot depend on {need.to}: the Model has no ledgers")
        return _find(need.to, _by_name(projections), place, "projection")
    kinds_of_workloads = {vertex.kind for vertices in workloads.values() for vertex in vertices}
    if need.older_than_s is not None and kinds_of_workloads.intersection(need.to.split("/")[-2:-1]):
        return _find(need.to, workloads, place, "workload", need.namespace, near=source.namespace)
    return _find(need.to, targets, place, "Service or consensus group", need.namespace, near=source.namespace)


def _find(text: str, known: ByName, place: str, what: str, namespace: str = "", *, near: str = "") -> Vertex:
    """The one of *known* that *text* means, in *namespace* if that is given, and rather in the namespace *near*."""
    namesakes = (vertex for vertex in known.get(text.rpartition("/")[2], ()) if namespace in ("", vertex.namespace))
    matches = [v for v in namesakes if means(text, Target(kind=v.kind, name=v.name, namespace=v.namespace))]
    matches = [vertex for vertex in matches if vertex.namespace == near] or matches
    if len(matches) > 1:
        ways = " or ".join(vertex.written for vertex in matches[:4])
        raise ScenarioError(place, f"{text!r} matches {len(matches)} objects; use {ways}")
    if not matches:
        is_long = bool(namespace) or text.count("/") > 1
        names = [v.written if is_long else f"{v.kind}/{v.name}" for vertices in known.values() for v in vertices]
        name = f"{namespace}/{text}" if namespace else text
        raise ScenarioError(place, f"{what} {name!r} not found; {unknown_name(name, dict.fromkeys(names))}")
    return matches[0]


def _lacking_probe(dependency: Dependency, workloads: Workloads) -> str:
    """The probe of which *dependency* says what it asks, where no pod of its workload has one; else empty."""
    probe = PROBES.get(dependency.kind, "")
    containers = (c for template in workloads.templates[dependency.source] for c in template.containers)
    return "" if not probe or any(getattr(container, probe) for container in containers) else probe


def _with_effect(dependencies: Sequence[Dependency], workloads: Workloads) -> Iterator[Dependency]:
    """*dependencies* without what they say of probes that are not there."""
    for dependency in dependencies:
        if not _lacking_probe(dependency, workloads):
            yield dependency
        elif dependency.start:
            yield replace(dependency, kind=START)


def _without_effect(place: str, reason: str) -> Note:
    source, _, subject = place.rpartition(": spec.")
    return Note(category=NO_EFFECT, subject=subject, reason=reason, source=source, first=True)


def _check_groups(places: dict[Dependency, str]) -> None:
    """Raise ScenarioError for a group whose entries differ in what they say, or that has fewer than are enough."""
    firsts, sizes = dict[tuple[Vertex, str], Dependency](), Counter((d.source, d.group) for d in places)
    for dependency, place in places.items():
        if not dependency.group:
            continue
        key = dependency.source, dependency.group
        first = firsts.setdefault(key, dependency)
        differing = [name for name in ("kind", "enough", "start") if getattr(first, name) != getattr(dependency, name)]
        if differing:
            problem = (
                f"the entries of group {dependency.group!r} differ in {listed(differing)}; use the same values in "
                "all of them"
            )
            raise ScenarioError(place, problem)
        if dependency.enough > sizes[key]:
            problem = f"group {dependency.group!r} requires {dependency.enough} entries but has only {sizes[key]}"
            raise ScenarioError(f"{place}.enough", f"{problem}; use at most {sizes[key]}")
