"""Turn the ``needs`` declared in a Model into graph edges, resolving their names."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from msgspec import Struct

from gxsim.errors import ErrorCollector, ScenarioError, combine_errors
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.scenario.targets import ObjectTarget, matches_target
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.spec import dependencies as kinds
from gxsim.model.spec.dependencies import (
    ALIVE,
    ANSWER,
    NO_DEPENDENCY,
    NOTHING,
    PROJECTION,
    READY,
    START,
    TELEMETRY,
    LocatedNeed,
    Need,
    ObservedName,
)
from gxsim.simulation.dependencies.cluster_dns_names import host_vertex, parse_service_host
from gxsim.simulation.dependencies.graph import FROM_MODEL, HOST_KINDS, INFERRED, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.workloads import WorkloadIndex
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

ByName = dict[str, list[Vertex]]
PROBES = {READY: "readiness_probe", ALIVE: "liveness_probe"}  # Container attributes, by dependency kind
INFERRED_KINDS = (ANSWER, START, TELEMETRY)  # an entry of another kind was edited by the user, whatever its label says


class DeclaredDependencies(Struct):
    """The resolved ``needs`` of a Model.

    ``excluded`` holds the (source, target) pairs declared with ``kind: none``. ``complete`` holds the workloads
    declared to have no further dependencies.
    """

    dependencies: list[Dependency] = []
    excluded: set[tuple[Vertex, Vertex]] = set()
    complete: set[Vertex] = set()
    notes: list[Note] = []


def resolve_declared_dependencies(
    needs: Sequence[Need],
    workloads: WorkloadIndex,
    groups: Collection[Vertex],
    later: Collection[Vertex] = (),
    *,
    ever_inferred: Collection[Dependency] = (),
) -> DeclaredDependencies:
    """Resolve *needs* against *workloads*, their Services, and the consensus *groups* and projections.

    Entries about objects that the run applies *later* take effect once those exist. An entry labelled ``inferred`` that
    repeats an edge in *ever_inferred* stays inferred. Raise ScenarioError for an unknown or ambiguous name.
    """
    declared, hints = DeclaredDependencies(), {(d.source, d.target, d.kind) for d in ever_inferred}
    sources = _index_by_name([*workloads.owners, *(vertex for vertex in later if vertex.kind != SERVICE)])
    targets = _index_by_name([*workloads.backends, *groups, *(vertex for vertex in later if vertex.kind == SERVICE)])
    locations: dict[Dependency, str] = {}
    errors = ErrorCollector()
    for index, need in enumerate(needs):
        location = need.at if isinstance(need, LocatedNeed) else f"needs[{index}]"
        is_inferred = need.label in kinds.UNCONFIRMED_LABELS and need.kind in INFERRED_KINDS
        unresolved, namespace = ErrorCollector(), None
        with unresolved:
            source = _resolve_name(need.workload, sources, f"{location}.from", "workload")
            namespace = source.namespace
        with unresolved:
            target = (
                None if need.to == NOTHING else _resolve_target(need, namespace, targets, sources, f"{location}.to")
            )
        if unresolved.errors:
            if is_inferred:  # the generated list is older than the cluster
                declared.notes.append(_no_effect_note(location, unresolved.errors[0].problem))
            else:
                errors.add(combine_errors(unresolved.errors))
            continue
        if target is None:
            declared.complete.add(source)
            continue
        if need.kind == NO_DEPENDENCY:
            declared.excluded.add((source, target))
        elif source in workloads.owners:
            is_inferred |= need.label in kinds.UNCONFIRMED_LABELS and (source, target, need.kind) in hints
            dependency = _to_dependency(need, source, target, INFERRED if is_inferred else FROM_MODEL)
            locations[dependency] = location
            if probe := _missing_probe(dependency, workloads):
                declared.notes.append(_no_effect_note(location, f"{source.title} has no {probe.replace('_', ' ')}"))
    errors.raise_if_any()
    corrected = {(d.source, d.target, d.kind) for d in locations if d.origin == FROM_MODEL}
    for source, target in declared.excluded:
        corrected.update((source, target, kind) for kind in (*INFERRED_KINDS, kinds.DEGRADES))
    kept = [d for d in locations if d.origin == FROM_MODEL or (d.source, d.target, d.kind) not in corrected]
    declared.dependencies = list(_drop_missing_probes(kept, workloads))
    _check_groups(locations)
    return declared


def resolve_observed_names(entries: Sequence[ObservedName], workloads: WorkloadIndex) -> dict[str, Vertex]:
    """Map the names in a Model's ``observedNames`` to their objects. Raise ScenarioError for an unknown object."""
    objects = _index_by_name([*workloads.owners, *workloads.backends])
    resolved = {}
    for index, entry in enumerate(entries):
        kind, _, host = entry.target.partition("/")
        if kind in HOST_KINDS and host:
            resolved[entry.name] = host_vertex(host)
        else:
            location = f"observedNames[{index}].object"
            resolved[entry.name] = _resolve_name(entry.target, objects, location, "workload or Service")
    return resolved


def _to_dependency(need: Need, source: Vertex, target: Vertex, origin: str) -> Dependency:
    return Dependency(
        source=source,
        target=target,
        kind=need.kind,
        origin=origin,
        why=need.source,
        is_observed=origin == INFERRED and need.label == kinds.OBSERVED,
        start=need.start,
        group=need.group,
        enough=need.enough,
        older_than_s=need.older_than_s,
    )


def _index_by_name(vertices: Sequence[Vertex]) -> ByName:
    return group_by(dict.fromkeys(vertices), lambda vertex: vertex.name)


def _resolve_target(need: Need, near: str | None, targets: ByName, workloads: ByName, location: str) -> Vertex:
    """Resolve ``need.to`` to a vertex. Without a namespace, prefer *near*, or else a unique match.

    *targets* holds the Services, consensus groups and projections. Only an entry with ``olderThan`` may name one of the
    *workloads*. Raise ScenarioError at *location* if there is no unique match.
    """
    kind, _, host = need.to.partition("/")
    if kind in HOST_KINDS and host:
        service, _ = parse_service_host(host)
        return service if service and service in targets.get(service.name, ()) else host_vertex(host)
    if kind == PROJECTION:
        projections = [vertex for vertices in targets.values() for vertex in vertices if vertex.kind == PROJECTION]
        if not projections:
            raise ScenarioError(location, f"cannot depend on {need.to}: the Model has no ledgers")
        return _resolve_name(need.to, _index_by_name(projections), location, "projection")
    workload_kinds = {vertex.kind for vertices in workloads.values() for vertex in vertices}
    if need.older_than_s is not None and workload_kinds.intersection(need.to.split("/")[-2:-1]):
        return _resolve_name(need.to, workloads, location, "workload", need.namespace, near=near)
    return _resolve_name(need.to, targets, location, "Service or consensus group", need.namespace, near=near)


def _resolve_name(
    text: str, known: ByName, location: str, noun: str, namespace: str = "", *, near: str | None = ""
) -> Vertex:
    """Return the vertex in *known* that *text* refers to, within *namespace* if given, preferring the namespace *near*.

    Raise ScenarioError at *location* if there is no unique match. *noun* names the expected kind in the message.
    """
    namesakes = (vertex for vertex in known.get(text.rpartition("/")[2], ()) if namespace in ("", vertex.namespace))
    matches = [
        v for v in namesakes if matches_target(text, ObjectTarget(kind=v.kind, name=v.name, namespace=v.namespace))
    ]
    matches = [vertex for vertex in matches if vertex.namespace == near] or matches
    if len(matches) > 1 and near is not None:  # None: the namespace that would decide is unknown
        choices = " or ".join(vertex.qualified_name for vertex in matches[:4])
        raise ScenarioError(location, f"{text!r} matches {len(matches)} objects; use {choices}")
    if not matches:
        is_long = bool(namespace) or text.count("/") > 1
        names = [v.qualified_name if is_long else f"{v.kind}/{v.name}" for vertices in known.values() for v in vertices]
        name = f"{namespace}/{text}" if namespace else text
        raise ScenarioError(location, f"{noun} {name!r} not found; {suggest_name(name, dict.fromkeys(names))}")
    return matches[0]


def _missing_probe(dependency: Dependency, workloads: WorkloadIndex) -> str:
    """Return the name of the probe that *dependency* refers to if the workload has no such probe; else ""."""
    probe = PROBES.get(dependency.kind, "")
    containers = (c for template in workloads.templates[dependency.source] for c in template.containers)
    return "" if not probe or any(getattr(container, probe) for container in containers) else probe


def _drop_missing_probes(dependencies: Sequence[Dependency], workloads: WorkloadIndex) -> Iterator[Dependency]:
    """Yield *dependencies* without those on missing probes, keeping their start-up part if they have one."""
    for dependency in dependencies:
        if not _missing_probe(dependency, workloads):
            yield dependency
        elif dependency.start:
            yield replace(dependency, kind=START)


def _no_effect_note(location: str, reason: str) -> Note:
    """Return a note that the ``needs`` entry at *location* has no effect, for this *reason*."""
    source, _, subject = location.rpartition(": spec.")
    return Note(category=NO_EFFECT, subject=subject, reason=reason, source=source, first=True)


def _check_groups(locations: dict[Dependency, str]) -> None:
    """Raise ScenarioError if the entries of a group disagree, or if there are fewer of them than ``enough``.

    *locations* maps each declared edge to the position of its entry in the Model, for the error message.
    """
    firsts, sizes = dict[tuple[Vertex, str], Dependency](), Counter((d.source, d.group) for d in locations)
    for dependency, location in locations.items():
        if not dependency.group:
            continue
        key = dependency.source, dependency.group
        first = firsts.setdefault(key, dependency)
        differing = [name for name in ("kind", "enough", "start") if getattr(first, name) != getattr(dependency, name)]
        if differing:
            problem = f"the entries of group {dependency.group!r} differ in {listed(differing)}"
            raise ScenarioError(location, f"{problem}; use the same values in all of them")
        if dependency.enough > sizes[key]:
            problem = f"group {dependency.group!r} requires {dependency.enough} entries but has only {sizes[key]}"
            raise ScenarioError(f"{location}.enough", f"{problem}; use at most {sizes[key]}")
