"""Check the names by which a Model or Placement refers to nodes, workloads and its own entries.

A Model may describe more than the input, for example all environments. An unknown name is therefore an error only if a
run needs it. Otherwise it is noted as having no effect.
"""

import dataclasses
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import expected_names, is_typo, nearest_name, suggest_name
from gxsim.loader.files.problems import NOT_ON_PLACEMENT
from gxsim.loader.objects.pod_owners import workload_key
from gxsim.model.base.fields import yaml_name
from gxsim.model.base.notes import NO_EFFECT, Action, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.spec.ledger import Ledger
from gxsim.model.spec.model import ConsensusGroup, Model
from gxsim.model.spec.placement import Placement
from gxsim.model.spec.request_paths import Path as RequestPath
from gxsim.model.spec.storage import Backup, Growth, HostGrowth, Store
from gxsim.model.spec.users import Edge, Population
from gxsim.util.glob_patterns import GlobPatterns

NO_LABELS = "its labels match nothing in the input"
DEFINED_IN = {"region": "network", "Service or edge": "edges", "consensus group": "consensusGroups"}  # Model fields
Path = tuple[str | int, ...]
KnownNames = Mapping[str, Collection[str]]  # valid names by category, as in spec(names=...)


class UnknownReference(NamedTuple):
    """A ``name`` at ``path`` that is not among the ``known`` names of its ``kind``.

    Names in ``siblings`` are already in the same list, so they are not suggested.
    """

    path: Path
    kind: str
    name: str
    known: Collection[str]
    siblings: Collection[str] = ()

    @property
    def nearest(self) -> str:
        return nearest_name(self.name, [name for name in self.known if name not in self.siblings] or self.known)

    @property
    def problem(self) -> str:
        hint = suggest_name(self.name, [self.nearest]) if self.nearest else expected_names(self.known)
        return f"{self.kind} {self.name!r} not found; {hint}"

    def note(self, document: Document, deleted_nodes: Collection[str] = ()) -> Note:
        """Build the note that the name has no effect. It leads the answer if the name looks misspelled.

        An evident typo is a gap. Other unknown names and *deleted_nodes* share one reason, because the input may be
        only part of the cluster.
        """
        is_near = bool(self.nearest) and not (self.kind == "node" and self.name in deleted_nodes)
        reason = self.problem if is_near else f"no such {self.kind} in the input"
        source = document.at(("spec", *self.path))
        note = Note(category=NO_EFFECT, subject=dotted_path(self.path), reason=reason, source=source, first=is_near)
        # Nodes and pods are numbered, so the name of a removed one resembles that of another.
        is_misspelt = is_near and self.kind not in ("node", "pod") and is_typo(self.name, self.nearest)
        return note.as_gap(spares=NOT_ON_PLACEMENT) if is_misspelt else note


def known_names(cluster: Cluster, model: Model) -> KnownNames:
    """Return every name that a field of *model* or of a Placement can refer to, by category."""
    services = [service.key for service in cluster.services]
    known = {
        "node": [node.name for node in cluster.nodes],
        "region": [region.name for region in model.network.regions] if model.network else [],
        "Service": services,
        "Service or edge": [*services, *(edge.name for edge in model.edges)],
        "workload": list_workload_keys(cluster) if model.ledgers else [],
        "namespace": list(cluster.namespaces),
        "consensus group": [group.name for group in model.consensus_groups],
    }
    return {kind: dict.fromkeys(names) for kind, names in known.items()}


def find_run_problems(
    model: Model, cluster: Cluster, data_planes: Collection[str], incomplete: Set[str] = frozenset()
) -> Iterator[tuple[Path, str]]:
    """Yield the field path and message of each unknown or duplicate name in the Model parts that a run uses.

    *data_planes* names what the run simulates besides the cluster, such as ``traffic``. Names that the *incomplete*
    fields of the Model may define are not checked.
    """
    known, first = known_names(cluster, model), dict[tuple[str | int, str], Path]()
    reported = set[Path]()
    for path, part in _parts_used_in_run(model, cluster, data_planes):
        for wrong in find_unknown_references(part, known, path):
            if DEFINED_IN.get(wrong.kind) not in incomplete:
                reported.add(wrong.path)
                yield wrong.path, wrong.problem
        if isinstance(part, ConsensusGroup | Edge | Ledger | Population):
            other = first.setdefault((path[0], part.name), path)
            if other != path:
                yield (*path, "name"), f"{part.name!r} is already the name of {dotted_path(other)}"
    network = model.network
    yield from _find_conflicts(
        ("network", "regions"), ((region.name, region) for region in (network.regions if network else ()))
    )
    links = ((" and ".join(sorted(link.between)), link.delay_s) for link in (network.links if network else ()))
    yield from _find_conflicts(("network", "links"), links)
    if "traffic" in data_planes:
        yield from _find_conflicts(("paths",), ((route.name, route) for route in model.paths))
        if incomplete.isdisjoint(("paths", "stations", "edges")):
            yield from (problem for problem in _find_step_problems(model, known) if problem[0] not in reported)


def _find_conflicts(list_path: Path, entries: Iterable[tuple[str, Any]]) -> Iterator[tuple[Path, str]]:
    """Yield a problem for each (name, entry) that differs from an earlier entry with that name."""
    first = dict[str, tuple[int, Any]]()
    for index, (name, entry) in enumerate(entries):
        other, earlier = first.setdefault(name, (index, entry))
        if entry != earlier:
            yield (*list_path, index), f"conflicts with {dotted_path((*list_path, other))}, which also defines {name}"


def _find_step_problems(model: Model, known: KnownNames) -> Iterator[tuple[Path, str]]:
    """Yield the field path and message of each problem with the steps of the Model's request paths.

    These are misspelled step names, steps without a service time under ``stations``, and populations whose ``edge``
    node does not run the first step.
    """
    unknown_steps = {
        wrong.name for route in model.paths if route.share > 0 for wrong in find_unknown_references(route, known)
    }
    explained = set[str]()  # steps whose missing station is already reported
    for wrong in _unmatched_steps(model):
        if wrong.nearest and wrong.nearest not in unknown_steps:
            explained.add(wrong.nearest)
            yield wrong.path, wrong.problem
    for index, route in enumerate(model.paths):
        for number, step in enumerate(route.steps if route.share > 0 else ()):
            if model.find_station(step) is None and step not in explained:
                explained.add(step)
                problem = f"step {step!r} has no service time; add an entry under stations"
                yield ("paths", index, "tree") if route.tree else ("paths", index, "steps", number), problem
        first = next((edge for edge in model.edges if edge.name == route.steps[0]), None)
        for number, population in enumerate(model.populations if first and route.share > 0 else ()):
            if first and population.edge not in first.nodes and not any(find_unknown_references(first, known)):
                lacks = (
                    f"does not run on {population.edge!r}" if population.edge else "requires a node for this population"
                )
                problem = f"{first.name!r} {lacks}; use one of {', '.join(first.nodes)}"
                yield ("populations", number, "edge"), problem


def _parts_used_in_run(model: Model, cluster: Cluster, data_planes: Collection[str]) -> Iterator[tuple[Path, Any]]:
    """Yield the Model parts that a run uses, with their paths.

    Unused paths and ledgers without orderers are skipped.
    """
    yield ("network",), model.network
    yield ("controlPlane",), model.control_plane
    for index, group in enumerate(model.consensus_groups):
        # The loader copies controlPlane.servers into the group of etcd.
        unchecked = tuple("" if node in model.control_plane.servers else node for node in group.nodes)
        yield ("consensusGroups", index), dataclasses.replace(group, nodes=unchecked) if group.control_plane else group
    steps = {step for route in model.paths if route.share > 0 for step in route.steps}
    for index, route in enumerate(model.paths if "traffic" in data_planes else ()):
        if route.share > 0:
            yield ("paths", index), route
    for index, edge in enumerate(model.edges if "traffic" in data_planes else ()):
        if edge.name in steps:
            yield ("edges", index), edge
    for index, population in enumerate(model.populations if "traffic" in data_planes else ()):
        yield ("populations", index), population
    absent = {group.name for group in model.consensus_groups if not _is_present(group, cluster)}
    for index, ledger in enumerate(model.ledgers if "ledger" in data_planes else ()):
        if ledger.orderers not in absent:
            yield ("ledgers", index), ledger


def find_unknown_references(value: Any, known: KnownNames, path: Path = ()) -> Iterator[UnknownReference]:
    """Yield the references in *value*, located at *path*, that are not among the *known* names."""
    if isinstance(value, tuple):
        for index, item in enumerate(value):
            yield from find_unknown_references(item, known, (*path, index))
    if isinstance(value, RequestPath) and value.tree:  # its steps only repeat the names in the tree
        yield from find_unknown_references(value.tree, known, (*path, "tree"))
        return
    for field in dataclasses.fields(value) if dataclasses.is_dataclass(value) else ():
        part, field_path = getattr(value, field.name), (*path, yaml_name(field.name, field.metadata.get("name")))
        kind = field.metadata.get("names")
        if not kind:
            yield from find_unknown_references(part, known, field_path)
            continue
        for where, name in _names_with_paths(part, field_path):
            if name and name not in known[kind]:
                yield UnknownReference(where, kind, name, known[kind], siblings=part if isinstance(part, tuple) else ())


def notes_on_unmatched_entries(model: Model, cluster: Cluster, document: Document) -> Iterator[Note]:
    """Yield a note for each Model entry whose pattern or labels match nothing in *cluster*.

    Entries for namespaces outside the input get none unless they look misspelled, because the input may be partial.
    """
    workloads = [*list_workload_keys(cluster), *(replacement.old_key for replacement in cluster.replacements)]
    namespaces = {workload.partition("/")[0] for workload in workloads}
    named = {
        entry.namespace for entries in (*_workload_parts(model).values(), model.consensus_groups) for entry in entries
    }
    elsewhere = {
        namespace for namespace in named - namespaces - {""} if not nearest_name(namespace, namespaces - named)
    }
    for reference in find_unmatched_workloads(model, workloads):
        if reference.name.partition("/")[0] not in elsewhere:
            yield reference.note(document)
    yield from _notes_on_pods_with_data(model, cluster, document)
    yield from _notes_on_pod_timings(model, cluster, document)
    yield from (reference.note(document) for reference in _unmatched_steps(model))
    host_parts: Mapping[str, Sequence[HostUsage | HostGrowth]] = {
        "hostUsage": model.host_usage,
        "hostGrowth": model.host_growth,
    }
    for part, hosts in host_parts.items():
        for index, host in enumerate(hosts):
            if not any(host.node_selector.items() <= node.labels.items() for node in cluster.nodes):
                yield _note_unmatched_labels(document, part, index)
    for index, group in enumerate(model.consensus_groups):
        if group.namespace not in elsewhere and not _is_present(group, cluster):
            yield _note_unmatched_labels(document, "consensusGroups", index)


def _note_unmatched_labels(document: Document, part: str, index: int) -> Note:
    source = document.at(("spec", part, index))
    return Note(category=NO_EFFECT, subject=f"{part}[{index}]", reason=NO_LABELS, source=source)


def _workload_parts(model: Model) -> Mapping[str, Sequence[Usage | Growth | Backup | Store]]:
    return {"usage": model.usage, "growth": model.growth, "backups": model.backups, "stores": model.stores}


def find_unmatched_workloads(model: Model, workloads: Collection[str]) -> Iterator[UnknownReference]:
    """Yield the entries of *model* whose pattern matches none of the *workloads*."""
    for part, entries in _workload_parts(model).items():
        patterns = [f"{entry.namespace}/{entry.workload}" for entry in entries]
        yield from _unmatched(patterns, workloads, (part, "workload"), "workload")


def _notes_on_pod_timings(model: Model, cluster: Cluster, document: Document) -> Iterator[Note]:
    """Yield a note for each ``podTimings`` entry whose labels select no pod, which makes downtimes too short."""
    templates = cluster.templates
    for index, timing in enumerate(model.pod_timings):
        in_scope = [
            template for template in templates if not timing.namespaces or template.namespace in timing.namespaces
        ]
        if in_scope and not any(timing.labels.items() <= template.labels.items() for template in in_scope):
            yield dataclasses.replace(_note_unmatched_labels(document, "podTimings", index), first=True)


def _notes_on_pods_with_data(model: Model, cluster: Cluster, document: Document) -> Iterator[Note]:
    """Yield a note for each ``podsWithData`` entry beyond its StatefulSet's current replicas.

    Raises ScenarioError if the list is empty, is combined with ``replicas``, names a pod of another workload, or names
    none of the existing pods.
    """
    for index, store in enumerate(model.stores):
        if store.pods_with_data is None:
            continue
        path = ("spec", "stores", index, "podsWithData")
        if store.replicas or not store.pods_with_data:
            raise document.error(path, "requires at least one pod and replicas: 0; omit it if every pod has the data")
        matching = [
            workload for workload in cluster.workloads if store.matches_workload(workload.namespace, workload.name)
        ]
        stateful_sets = {workload.name: workload for workload in matching if workload.kind == "StatefulSet"}
        bare = (
            pod for pod in cluster.pods if not pod.owner and store.matches_workload(pod.template.namespace, pod.name)
        )
        pods = [
            f"{name}-{workload.first_ordinal + number}"
            for name, workload in stateful_sets.items()
            for number in range(workload.replicas)
        ]
        pods += [
            *(workload.name for workload in matching if workload.kind == "Deployment"),
            *(pod.name for pod in bare),
        ]
        for position, pod in enumerate(store.pods_with_data if matching or pods else ()):
            if pod in pods:
                continue
            name, _, ordinal = pod.rpartition("-")
            if not (ordinal.isdigit() and name in stateful_sets) or (pods and {*pods}.isdisjoint(store.pods_with_data)):
                what = f"{'pod of StatefulSet' if stateful_sets else 'Deployment or bare pod'} {store.workload}"
                raise document.error((*path, position), f"{pod!r} is not a {what}; {suggest_name(pod, pods)}")
            yield UnknownReference((*path[1:], position), "pod", pod, pods, store.pods_with_data).note(document)


def notes_on_shadowed_entries(value: Model | Placement, document: Document) -> Iterator[Note]:
    """Yield a note for each entry that is overridden by a different entry with the same target."""
    if isinstance(value, Placement):
        pods = [(index, "/".join(entry.key), entry) for index, entry in enumerate(value.pods)]
        yield from _shadowed_notes("pods", reversed(pods), document)
    else:
        usage = [(index, f"{entry.namespace}/{entry.workload}", entry) for index, entry in enumerate(value.usage)]
        yield from _shadowed_notes("usage", usage, document)
        yield from _shadowed_notes(
            "stations", [(i, entry.step, entry) for i, entry in enumerate(value.stations)], document
        )
        rates = [(index, entry.target, entry) for index, entry in enumerate(value.failure_rates)]
        yield from _shadowed_notes("failureRates", rates, document)


def _shadowed_notes(part: str, entries: Iterable[tuple[int, str, Any]], document: Document) -> Iterator[Note]:
    """Yield notes on the overridden (index, subject, entry) items of the list *part*. The first match wins."""
    winners, patterns = dict[str, tuple[int, Any]](), list[str]()
    for index, subject, entry in entries:
        wider = next((pattern for pattern in patterns if fnmatchcase(subject, pattern)), subject)
        first, winner = winners.setdefault(wider, (index, entry))
        if "*" in subject and first == index:
            patterns.append(subject)
        if entry != winner:
            same = "has the same target" if wider == subject else f"also matches {subject}"
            source, reason = document.at(("spec", part, index)), f"{part}[{first}] {same} and takes precedence"
            note = Note(category=NO_EFFECT, subject=f"{part}[{index}]", reason=reason, source=source, first=True)
            yield note.as_gap(spares=~(Action.MEASURE | Action.CALL)) if part in ("usage", "stations") else note


def _unmatched(
    patterns: Sequence[str], names: Collection[str], field: tuple[str, str], kind: str
) -> Iterator[UnknownReference]:
    """Yield an UnknownReference for each of the glob *patterns* that matches none of *names*.

    *field* is the Model list and the field of its entries that holds the patterns. Names that another specific pattern
    covers are not suggested.
    """
    narrow = GlobPatterns(pattern for pattern in patterns if pattern.rpartition("/")[2] != "*")
    every = GlobPatterns(patterns)
    others = [name for name in names if narrow.first(name) is None]
    matched = {index for name in names for index in every.matching(name)}
    for index, pattern in enumerate(patterns):
        if index not in matched:
            yield UnknownReference((field[0], index, field[1]), kind, pattern, others)


def _unmatched_steps(model: Model) -> Iterator[UnknownReference]:
    """Yield the entries under ``stations`` whose ``step`` matches no step of any request path."""
    steps = sorted({step for route in model.paths for step in route.steps})
    return _unmatched([station.step for station in model.stations], steps, ("stations", "step"), "path step")


def _is_present(group: ConsensusGroup, cluster: Cluster) -> bool:
    """Return True if *cluster* has a member of *group*, or the group lists its members explicitly."""
    if group.namespace:
        pods = cluster.templates
        return any(group.selects_pod(pod.namespace, pod.labels) for pod in pods)
    return bool(group.nodes or group.outside) or any(group.selects_node(node.labels) for node in cluster.nodes)


def list_workload_keys(cluster: Cluster) -> list[str]:
    """Return ``namespace/name`` of each workload and bare pod, including workloads known only from their pods."""
    keys = [workload.full_key for workload in cluster.workloads]
    described = set(keys)
    for pod in cluster.pods:
        owner, hashed = pod.owner_key, pod.template.labels.get("pod-template-hash", "")
        if owner is None or owner[0] == "Node":  # a static pod goes by its own name
            keys.append(("Pod", pod.template.namespace, pod.name))
        elif (key := workload_key(owner, hashed, {})) not in described:
            keys += [key, owner]  # a run names a ReplicaSet without a Deployment by its own name
    return sorted({f"{namespace}/{name}" for _, namespace, name in keys})


def _names_with_paths(value: Any, path: Path) -> Iterator[tuple[Path, str]]:
    """Yield each string in *value* with its path. For a mapping to numbers, yield the keys."""
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, Mapping):
        for key, part in value.items():
            yield from _names_with_paths(part if isinstance(part, str | tuple) else key, (*path, key))
    else:
        for index, part in enumerate(value):
            yield from _names_with_paths(part, (*path, index))
