"""Build a snapshot that gives the answers of its input, although it keeps much less. Start with ``build_snapshot``.

The input is loaded as any command loads it. What gxsim derives from the parts that are dropped is written into the
snapshot. The snapshot is then loaded too, and its header gets every gap that it no longer shows. A new kind of gap
therefore needs no code here.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from msgspec.json import decode, encode

from gxsim.analysis.base.application_names import ApplicationNames
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.targets.environments import SAVED_SIGN, EnvironmentSign, find_non_production_sign
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.inputs.gaps.gap_notes import find_gap_notes
from gxsim.analysis.inputs.rbac.pod_groups import SAVED_SHIPPED, group_pods
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot, find_invalid_objects, is_among
from gxsim.commands.inputs.snapshot.redact import redact
from gxsim.commands.inputs.snapshot.saved_dependencies import annotate_dependencies, with_metadata
from gxsim.commands.inputs.snapshot.snapshot_file import BuiltSnapshot, encode_snapshot
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.apply.injection import save_injectors
from gxsim.loader.case import Case
from gxsim.loader.files.live_objects import is_live_object
from gxsim.loader.objects.pod_owners import Key
from gxsim.loader.operators.documents import is_operator_profile
from gxsim.loader.snapshot.missing_nodes import MissingNodes
from gxsim.loader.snapshot.saved_gaps import save_gap
from gxsim.model.base.notes import GapReason, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.diagnostic_pods import SAVED_DIAGNOSTIC
from gxsim.model.k8s.pod import SAVED_DEPENDENCIES
from gxsim.model.k8s.snapshot_header import SavedGap, SnapshotHeader
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.inferred import infer_from_secrets
from gxsim.simulation.dependencies.references import Reference, SavedReferences
from gxsim.simulation.dependencies.workloads import index_workloads, pod_workload_vertices
from gxsim.util.credentials import mask_text
from gxsim.util.memory_files import MemoryFile, mounted
from gxsim.util.nested_fields import text_at

Object = dict[str, Any]
MAY_RUN_PODS = (GapReason.UNKNOWN_KIND.value, GapReason.PODS_NOT_IN_INPUT.value)
UNLOADED = SavedGap(
    reason=GapReason.UNREAD_INPUT.value,
    cause="an error in the input of this snapshot",
    subject="the input of this snapshot",
    detail="it could not be loaded; run gxsim check on it",
)


def build_snapshot(
    objects: list[Object],
    header: SnapshotHeader,
    paths: Sequence[Path] = (),
    *,
    anonymise: bool = False,
    known_names: Mapping[str, str] | None = None,
    keep_values: bool = False,
    original: SimulationStart | None = None,
) -> BuiltSnapshot:
    """Redact or *anonymise* the *objects* that were read from *paths*, or else from a live cluster.

    For objects that were exported from a simulation, pass that as *original*. Raises ScenarioError if an object cannot
    be anonymised.
    """
    gaps = _list_gaps(original) if original else []
    if paths or anonymise:  # Otherwise there is nothing but the snapshot to compare it with.
        original = _load(paths) if paths else _load_objects(objects, header)
        gaps = _list_gaps(original) if original else [UNLOADED]
    inherited, recorded = len(header.gaps), set(map(_identify, header.gaps))
    gaps = [gap for gap in gaps if not (gap.objects and _identify(gap) in recorded)]  # as for an unrendered release
    header = replace(header, gaps=(*header.gaps, *gaps))
    if original:
        header = replace(header, injectors=save_injectors(original.case.cluster.injection))
    if anonymise:
        objects = with_derived_facts(objects, original) if original else objects
        built = anonymise_snapshot(objects, header, known_names)
    elif keep_values:
        built = BuiltSnapshot(objects, header, {})
    else:
        redacted = redact(objects, _list_declarations(original.case) if original else ())
        header = replace(header, gaps=tuple(map(_redact_gap, header.gaps)))
        built = BuiltSnapshot(redacted.objects, header, {}, redacted.count)
    has_custom_manifests = original and any(not entry.is_live for entry in original.case.cluster.unmodelled)
    return _reconcile_gaps(built, inherited) if gaps or has_custom_manifests else built


def _list_declarations(case: Case) -> list[Any]:
    """List the user's Models and operator profiles."""
    models = (document for document in case.own_documents if document.kind == "Model")
    return [document.value for document in (*models, *filter(is_operator_profile, case.objects))]


def _load(paths: Sequence[Path | str]) -> SimulationStart | None:
    """Load *paths* as leniently as any command does. Return None if none could."""
    for policy in (MissingNodes.PLACEHOLDERS, MissingNodes.RESCHEDULE):
        try:
            case = resolve_case(list(paths), missing_nodes=policy, allow_all_rejected=True, allow_unrendered=True)
            return SimulationStart(case)
        except ScenarioError:
            continue
    return None


def _load_objects(objects: Sequence[Object], header: SnapshotHeader) -> SimulationStart | None:
    content = b"".join(encode_snapshot(objects, header))
    file = MemoryFile("<snapshot>", lambda: content, ())
    with mounted(file):
        return _load([file.name])


def _list_gaps(start: SimulationStart) -> list[SavedGap]:
    """List the gaps of *start*, except those that the header of a snapshot has recorded."""
    notes = (*start.case.notes, *start.state.notes, *find_gap_notes(start.case, start.state))
    recorded = (NoteCode.SAVED_GAP, NoteCode.UNSAVED_INPUT)
    return list(dict.fromkeys(save_gap(note) for note in notes if note.gap and note.code not in recorded))


def _redact_gap(gap: SavedGap) -> SavedGap:
    """Mask credentials in the texts of *gap*, which may quote a URL or an invalid value."""
    return replace(gap, cause=mask_text(gap.cause), detail=mask_text(gap.detail))


def _reconcile_gaps(built: BuiltSnapshot, inherited: int) -> BuiltSnapshot:
    """Make the gaps of *built* those of its input, which its header lists after the *inherited* ones.

    A gap that the objects still show leaves the header, so that more input can close it. A custom resource is dropped
    if only its lost fields or names showed that it runs no pods, and so is an invalid manifest that has become valid.
    """
    kept, wanted = list(built.header.gaps[:inherited]), built.header.gaps[inherited:]
    saved = _load_objects(built.objects, replace(built.header, gaps=()))
    visible = Counter(map(_identify, _list_gaps(saved) if saved else [UNLOADED]))
    for gap in wanted:
        if visible[_identify(gap)]:
            visible[_identify(gap)] -= 1
        else:
            kept.append(gap)
    invented = {ref for reason, refs, _ in +visible if reason in MAY_RUN_PODS for ref in refs}
    dropped = invented | find_invalid_objects(kept)
    objects = [obj for obj in built.objects if is_live_object(obj) or not is_among(obj, dropped)]
    objects = objects or built.objects  # A header is read only along with an object.
    return built._replace(objects=objects, header=replace(built.header, gaps=tuple(kept)))


def _identify(gap: SavedGap) -> tuple[str, frozenset[ObjectRef], tuple[str, ...]]:
    return gap.reason, frozenset(gap.objects), gap.spares


# ---- What gxsim derives from names and labels, before anonymising replaces those ----


def with_derived_facts(objects: Sequence[Object], start: SimulationStart) -> list[Object]:
    """Mark the *objects* that are not production, that a distribution ships, or that are diagnostic pods.

    The clients of operators' Secrets get those dependencies. *start* is the input that the objects come from.
    """
    keys = [(obj["kind"], object_namespace(obj), object_name(obj)) for obj in objects]
    signs, shipped = _find_environment_signs(start, set(keys)), _find_shipped(start, set(keys))
    clients, diagnostics = _find_clients_of_secrets(start), _find_diagnostic_pods(start)
    marked, annotated = [], annotate_dependencies(objects, complete=True) if clients else objects
    for key, obj, with_dependencies in zip(keys, objects, annotated, strict=True):
        if key in signs:
            obj = with_metadata(obj, labels={SAVED_SIGN: signs[key].value})
        if key in shipped:
            obj = with_metadata(obj, labels={SAVED_SHIPPED: "true"})
        if key in diagnostics:
            obj = with_metadata(obj, labels={SAVED_DIAGNOSTIC: "true"})
        if key in clients:
            annotation = text_at(with_dependencies, "metadata", "annotations", SAVED_DEPENDENCIES) or "{}"
            earlier = decode(annotation, type=SavedReferences)
            saved = SavedReferences((*earlier.references, *clients[key]), earlier.complete)
            obj = with_metadata(obj, annotations={SAVED_DEPENDENCIES: encode(saved).decode()})
        marked.append(obj)
    return marked


def _find_environment_signs(start: SimulationStart, present: Collection[Key]) -> dict[Key, EnvironmentSign]:
    """Return the sign of each workload that is not production, or of its pods if its object is not *present*."""
    state, namespaces = start.state, start.case.cluster.namespaces
    names = ApplicationNames(start.case, [owner.workload for owner in state.owners], ())
    pods, signs = pods_by_top_owner(state), dict[Key, EnvironmentSign]()
    for row, owner in enumerate(state.owners):
        workload, namespace = owner.workload, owner.namespace
        if owner.parent != NO_OWNER:
            continue
        labels = {**workload.labels, **workload.template.labels}
        sign = find_non_production_sign(names.of_workload(workload), namespace, labels, namespaces.get(namespace, {}))
        if sign:
            pod_keys = [("Pod", namespace, state.pod_names[pod]) for pod in pods[row]]
            signs |= dict.fromkeys([workload.full_key] if workload.full_key in present else pod_keys, sign)
    return signs


def _find_shipped(start: SimulationStart, present: Collection[Key]) -> set[Key]:
    """Return the workloads that Kubernetes or its distribution installs, or their pods if they are not *present*."""
    shipped = set[Key]()
    for group in group_pods(start.state, {}):
        if group.is_shipped:
            pod_keys = [("Pod", group.namespace, name) for name in group.pods]
            shipped.update([group.workload] if group.workload in present else pod_keys)
    return shipped


def _find_diagnostic_pods(start: SimulationStart) -> set[Key]:
    """Return the pods of a dump's collector and of debugging sessions."""
    state, graph = start.state, get_graph(start.state, start.case.model)
    return {
        ("Pod", workload.namespace, state.pod_names[pod])
        for pod, workload in enumerate(pod_workload_vertices(state, graph))
        if workload in graph.diagnostics
    }


def _find_clients_of_secrets(start: SimulationStart) -> dict[Key, list[Reference]]:
    """Return the Services that each workload needs because it reads the Secret of their operator."""
    graph, clients = get_graph(start.state, start.case.model), defaultdict[Key, list[Reference]](list)
    for edge in dict.fromkeys(infer_from_secrets(index_workloads(start.state))):
        if edge in graph.direct_dependencies(edge.source):  # Other evidence may have overruled it.
            client, service = edge.source, edge.target
            reference = Reference(service.namespace, service.name, edge.kind, edge.why)
            clients[client.kind, client.namespace, client.name].append(reference)
    return clients
