"""Read existing kubectl exports, so that they can be saved as one snapshot."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gxsim.analysis.snapshot.anonymise import is_supported_kind
from gxsim.analysis.snapshot.custom_resources import SavedResources
from gxsim.analysis.snapshot.node_pools import is_pool_object, reduce_pool_object
from gxsim.analysis.snapshot.saved_dependencies import annotate_dependencies
from gxsim.errors import ScenarioError
from gxsim.loader.objects.ingress_annotations import strip_ingress_annotations
from gxsim.loader.operators.documents import is_operator_profile, read_profiles
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.snapshot.same_cluster import check_same_cluster
from gxsim.model.k8s.cluster import CONFIGURING_KINDS
from gxsim.model.k8s.snapshot_header import SnapshotHeader


def read_exported_objects(paths: Sequence[Path], *, anonymise: bool) -> tuple[list[dict[str, Any]], SnapshotHeader]:
    """Read the objects in *paths*, and the header of any snapshot among them.

    Unless *anonymise* will follow, ConfigMaps and Secrets are reduced to the Services that they name. Kinds that gxsim
    does not read are reduced to their metadata, as custom resources may hold passwords. The fields that an
    OperatorProfile reads are kept. The profile itself is returned only for *anonymise*, which needs its words. Raise
    ScenarioError for anything that is not an object, and for files from two clusters.
    """
    inputs = InputDocuments({}, whole=True)
    inputs.add(paths)
    resources = SavedResources.for_profiles(read_profiles(inputs.objects))
    profiles = [document.value for document in inputs.objects if is_operator_profile(document)]
    inputs.objects = [document for document in inputs.objects if not is_operator_profile(document)]
    if not inputs.objects:
        raise ScenarioError(", ".join(map(str, paths)), "no Kubernetes objects found; expected a cluster export")
    for document in inputs.objects:
        value = document.value
        metadata = value.get("metadata") if isinstance(value, dict) else None
        if not isinstance(metadata, dict) or not (value.get("kind") and metadata.get("name")):
            raise document.error((), "expected a Kubernetes object with kind and metadata.name")
    check_same_cluster(inputs.objects, inputs.notes)
    origin = next((document.origin for document in inputs.objects if document.origin), SnapshotHeader())
    objects = [document.value for document in inputs.objects]
    objects = [obj for obj in objects if resources.is_read(obj) or not resources.has_kind(obj)]
    if anonymise:
        return [*objects, *profiles], origin
    objects = annotate_dependencies(objects, complete=False)
    objects = [obj for obj in objects if obj["kind"] not in CONFIGURING_KINDS or is_pool_object(obj)]
    return [resources.reduce(obj) if resources.is_read(obj) else _strip_unread_content(obj) for obj in objects], origin


def _strip_unread_content(obj: dict[str, Any]) -> dict[str, Any]:
    """Reduce an object of a kind that gxsim does not read to its name, labels and owners."""
    if is_pool_object(obj):
        return reduce_pool_object(obj)
    if is_supported_kind(obj):
        return strip_ingress_annotations(obj)
    metadata = {name: value for name, value in obj["metadata"].items() if name not in ("annotations", "managedFields")}
    return {"apiVersion": obj.get("apiVersion", ""), "kind": obj["kind"], "metadata": metadata}
