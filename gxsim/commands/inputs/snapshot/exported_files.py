"""Read kubectl exports and manifests, rendered as for any command, so that they can be saved as one snapshot."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.inputs.snapshot.anonymise import is_supported_kind
from gxsim.commands.inputs.snapshot.custom_resources import (
    SavedResources,
    reduce_release,
    select_fields,
    without_driver_config,
)
from gxsim.commands.inputs.snapshot.node_pools import is_pool_object, reduce_pool_object
from gxsim.commands.inputs.snapshot.saved_dependencies import annotate_dependencies, with_metadata
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.loader.custom_resources import cloudnative_pg, keda
from gxsim.loader.custom_resources.generated import with_generated_objects
from gxsim.loader.custom_resources.operator_workloads import TEMPLATES, find_embedded_specs, has_lost_spec
from gxsim.loader.custom_resources.read_fields import ReadFields, index_read_fields
from gxsim.loader.files.documents import Document, find_headers
from gxsim.loader.files.list_metadata import find_empty_kinds
from gxsim.loader.files.live_releases import build_release_marks, is_live_release
from gxsim.loader.files.monitoring_files import OPERATOR_GROUP, OPERATOR_KINDS
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.objects.cni_policies import minimal_spec
from gxsim.loader.objects.devices import is_device_object
from gxsim.loader.objects.ingress_annotations import strip_ingress_annotations
from gxsim.loader.objects.network_policies import is_network_policy
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.loader.operators.documents import is_operator_profile, read_profiles, resource_name
from gxsim.loader.render.unrendered import unrendered_error
from gxsim.loader.scenario.inputs import SCHEDULER, InputDocuments
from gxsim.loader.snapshot.missing_nodes import MissingNodes
from gxsim.loader.snapshot.outdated import drop_outdated
from gxsim.loader.snapshot.same_cluster import check_same_cluster
from gxsim.loader.snapshot.saved_gaps import save_gap
from gxsim.model.base.notes import UNKNOWN, Action, Note
from gxsim.model.k8s.cluster import CONFIGURING_KINDS, RUNNING_KINDS
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.model.k8s.replacement import REPLACES
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.util.credentials import mask_setting, mask_text
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at

# Kinds that are read from an export but not listed in a running cluster, with the fields to keep.
SPEC_FIELDS: dict[str, dict[str, None]] = {
    "CustomResourceDefinition.apiextensions.k8s.io": dict.fromkeys(("group", "names", "scope", "versions")),
}
# Fields of the Prometheus Operator's resources that may hold credentials in the clear.
OPAQUE_FIELDS = ("containers", "initContainers", "headers", "bearerToken", "volumes")

_IDENTITY = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp", "labels", "ownerReferences")
_ANNOTATIONS = (STORE_ANNOTATION, REPLACES, cloudnative_pg.HIBERNATION, *keda.PAUSED)
_COMMON_FIELDS = {
    *("apiVersion", "kind"),
    *(f"metadata.{name}" for name in _IDENTITY),
    *(f"metadata.annotations.{name}" for name in _ANNOTATIONS),
}
_POSTGRES_FIELDS = {f"spec.{name}" for name in (*cloudnative_pg.READ_FIELDS, "managed.services")}


def read_exported_objects(paths: Sequence[Path], *, anonymise: bool) -> tuple[list[dict[str, Any]], SnapshotHeader]:
    """Read the objects in *paths*, and the header of any snapshot among them.

    Unless *anonymise* will follow, ConfigMaps and Secrets are reduced to the Services that they name. Kinds that gxsim
    does not read are reduced to their metadata, as custom resources may hold passwords. The fields from which pods
    are generated are kept, and so are those that an OperatorProfile reads. The profile itself is returned only for
    *anonymise*, which needs its words. Raise ScenarioError for anything that is not an object, and for files from two
    clusters.
    """
    inputs = InputDocuments({}, whole=True)
    inputs.add(paths)
    specs = (mapping_at(scenario.value, "spec") for scenario in inputs.own["Scenario"])
    if not inputs.objects and any(spec.get("manifests") or spec.get("base") for spec in specs):
        _add_cluster_of_scenario(inputs, paths)
    resources = SavedResources.for_profiles(read_profiles(inputs.objects))
    profiles = [document.value for document in inputs.objects if is_operator_profile(document)]
    documents = _select_objects(inputs.list_deployed())
    if not documents:
        if inputs.unrendered:
            raise unrendered_error(inputs.unrendered, "there is nothing to save")
        raise ScenarioError(", ".join(map(str, paths)), "no Kubernetes objects found; expected a cluster export")
    files = check_same_cluster(documents, inputs.notes)
    if len({document.file for document in documents if document.is_live}) > 1:  # One file cannot say which is newer.
        documents = in_apply_order(drop_outdated(documents, inputs.notes, files))
    documents = _select_latest(documents)
    origin = _build_header(inputs)
    if anonymise:  # The fields from which objects are generated cannot be anonymised.
        documents = [document for document in _select_latest(with_generated_objects(documents)) if document.identity]
    documents = [item for item in documents if resources.is_read(item.value) or not resources.has_kind(item.value)]
    documents = [_with_release_marks(document) for document in documents]
    objects = [document.value for document in documents]
    if anonymise:
        return [*objects, *profiles], origin
    pod_sources = _reduce_pod_sources(documents, resources)
    objects = annotate_dependencies(objects, complete=False)
    objects = [obj for obj in objects if obj["kind"] not in CONFIGURING_KINDS or is_pool_object(obj)]
    return [pod_sources.get(id(obj)) or _strip_unread_content(obj, resources) for obj in objects], origin


def _add_cluster_of_scenario(inputs: InputDocuments, paths: Sequence[Path]) -> None:
    """Add to *inputs* what the Scenario among *paths* refers to, as that of a bundled example does."""
    case = resolve_case(list(paths), missing_nodes=MissingNodes.RESCHEDULE, allow_all_rejected=True)
    inputs.objects += case.objects
    for document in case.own_documents:
        if document.kind != "Scenario" and not inputs.own[document.kind]:
            inputs.own[document.kind].append(document)


def _select_objects(documents: Sequence[Document]) -> list[Document]:
    """Return the documents to save. Raise ScenarioError if the user named a file that holds something else."""
    objects = []
    for document in documents:
        if is_operator_profile(document):
            continue
        if document.kind and text_at(document.value, "metadata", "name"):
            objects.append(document)
        elif document.named and not text_at(document.value, "metadata", "generateName"):
            raise document.error((), "expected a Kubernetes object with kind and metadata.name")
    return objects


def _select_latest(documents: Sequence[Document]) -> list[Document]:
    """Drop the manifests that a later one overrides. In a single file, they would be in conflict with it."""
    manifests = [item for item in documents if item.identity and not (item.is_live or is_partial(item))]
    overridden = set(manifests) - {*{document.identity: document for document in manifests}.values()}
    return [document for document in documents if document not in overridden]


def _build_header(inputs: InputDocuments) -> SnapshotHeader:
    """Return the header of the first snapshot in *inputs*, with the gaps of all and one for each unsaved document."""
    headers = list(find_headers(inputs.objects).values())
    header = next(iter(headers), SnapshotHeader())
    unsaved = [*inputs.own["Model"], *inputs.needs, *inputs.own["Placement"], *inputs.own[SCHEDULER]]
    supplied = {document.kind for document in unsaved}
    gaps = [gap for other in headers for gap in other.gaps if gap.closed_by not in supplied]
    kinds = (*header.kinds, *sorted(find_empty_kinds(inputs.notes) - {*header.kinds}))
    return with_unsaved_gaps(replace(header, kinds=kinds, gaps=tuple(gaps)), unsaved)


def with_unsaved_gaps(header: SnapshotHeader, unsaved: Sequence[Document]) -> SnapshotHeader:
    """Return *header* with a gap for each of the documents, such as a Model, that a snapshot cannot hold."""
    gaps = list(header.gaps)
    for document in unsaved:
        name = PurePath(document.file).name
        note = Note(category=UNKNOWN, subject=name, reason="a snapshot holds only the objects of a cluster")
        gaps.append(replace(save_gap(note.as_gap(Action.NONE)), closed_by=document.kind))
    return replace(header, gaps=tuple(dict.fromkeys(gaps)))


def _with_release_marks(document: Document) -> Document:
    """Mark a rendered object as its release would in a cluster, so that it stays in the same application."""
    release = document.helm_release or document.release
    if release is None or document.is_live:
        return document
    return document.with_value(with_metadata(document.value, **build_release_marks(release)))


def _reduce_pod_sources(documents: Sequence[Document], resources: SavedResources) -> dict[int, dict[str, Any] | None]:
    """Reduce the custom resources from which objects are generated, and index them by the id of their value."""
    has_live_workloads = any(document.is_live and document.kind in RUNNING_KINDS for document in documents)
    # ConfigMaps are not saved. A resource that takes settings from one must stay a gap.
    embedded = {key for key, _ in find_embedded_specs(documents)}
    incomplete = {
        key for key, entry in TEMPLATES.items() if embedded & {(link.group, link.kind) for link in entry.links}
    }
    reduced = {}
    for document in documents:
        if document.identity and document.identity[:2] in incomplete:
            continue
        if not (document.is_live and has_live_workloads):  # otherwise the export has the generated objects
            more_paths = resources.paths.get(resource_name(document.value), ())
            reduced[id(document.value)] = _reduce_pod_source(document, more_paths)
    return reduced


def _strip_unread_content(obj: dict[str, Any], resources: SavedResources) -> dict[str, Any]:
    """Reduce *obj* to what gxsim reads. Of an unknown kind, that is its name, labels and owners."""
    if resources.is_read(obj):
        return resources.reduce(obj)
    if is_device_object(obj):
        return without_driver_config(obj)
    if is_pool_object(obj):
        return reduce_pool_object(obj)
    if is_live_release(obj):
        return reduce_release(obj)
    if is_supported_kind(obj):
        return strip_ingress_annotations(obj)
    metadata = {name: value for name, value in obj["metadata"].items() if name not in ("annotations", "managedFields")}
    if replaced := field_at(obj, "metadata", "annotations", REPLACES):
        metadata["annotations"] = {REPLACES: replaced}
    header = {"apiVersion": obj.get("apiVersion", ""), "kind": obj["kind"], "metadata": metadata}
    if is_network_policy(obj):
        return header | {"kind": unqualified_kind(obj), "spec": minimal_spec(obj)}
    if obj["kind"] in OPERATOR_KINDS and resource_name(obj).endswith(OPERATOR_GROUP):
        spec = _without_credentials(obj.get("spec"))
        if containers := list_at(obj, "spec", "containers"):
            spec["containers"] = select_fields(containers, dict.fromkeys(("name", "image", "resources")))
        return header | {"spec": spec}
    if resource_name(obj) in SPEC_FIELDS:
        return header | {"spec": select_fields(obj.get("spec"), SPEC_FIELDS[resource_name(obj)])}
    return header


def _without_credentials(value: Any, field: str = "") -> Any:
    """Return part of a monitoring resource without ``OPAQUE_FIELDS``, and with the credentials in its texts masked."""
    if isinstance(value, dict):
        return {name: _without_credentials(part, name) for name, part in value.items() if name not in OPAQUE_FIELDS}
    if isinstance(value, list):
        return [_without_credentials(part, field) for part in value]
    return mask_setting(field, value) if isinstance(value, str) and field not in ("expr", "key") else value


def _reduce_pod_source(document: Document, more_paths: Sequence[str] = ()) -> dict[str, Any] | None:
    """Return the fields from which objects are generated, and those at *more_paths*, with credentials masked.

    Return None if nothing is generated from *document*.
    """
    read = _find_read_fields(document)
    if read is None or has_lost_spec(document):
        return None
    kept = ReadFields({*read.copied, *more_paths, *_COMMON_FIELDS}, read.tested).select(document.value)
    return {**kept, "spec": _mask_texts(kept.get("spec") or {})}


def _find_read_fields(document: Document) -> ReadFields | None:
    if document.identity is None:
        return None
    if not document.is_live and cloudnative_pg.is_postgres_cluster(document):
        return ReadFields(_POSTGRES_FIELDS)
    if bounds := keda.find_bounds(document):
        return ReadFields({"spec.scaleTargetRef", *(".".join(("spec", *path)) for path in bounds.values())})
    return index_read_fields().get(document.identity[:2])


def _mask_texts(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _mask_texts(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_mask_texts(part) for part in value]
    return mask_text(value) if isinstance(value, str) else value
