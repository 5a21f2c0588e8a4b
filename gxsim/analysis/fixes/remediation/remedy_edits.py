"""Turn the remedies that are settings into edits of documents. A migration has stages instead.

They take the keys and values that the remedy prints. A chart is not rendered: its entry says what the pods become.
"""

from collections.abc import Mapping
from typing import Any

from gxsim.analysis.fixes.overlay.deletions import delete_objects
from gxsim.analysis.fixes.overlay.resource_edits import build_resource, react_to_edit, resource_key
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.inputs.edit import WITH_SOURCE, Documents
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS
from gxsim.loader.files.documents import Document
from gxsim.loader.operators.documents import read_profiles
from gxsim.loader.scenario.field_paths import parse_field_path, with_field
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.util.nested_fields import text_at


def edit_for_remedy(remedy: KnownRemedy, documents: Documents) -> Documents:
    """Return *documents* as *remedy* leaves them. It must have neither an obstacle nor stages."""
    entry, workloads = remedy.entry, remedy.workloads
    stand_in, replicas = entry.becomes, entry.replicas
    if entry.resource:
        documents = _edit_resource(remedy, documents)
    elif replicas:
        old = find_workload_document(documents, workloads[0])
        documents = _with_document(documents, old, _with_values(old, {"spec.replicas": replicas}))
    if stand_in and stand_in.removes:
        removed = (other for other in workloads if other.name.endswith(stand_in.removes))
        documents = delete_objects(documents, [find_workload_document(documents, other) for other in removed])
    if stand_in and stand_in.store and workloads:
        old = find_workload_document(documents, workloads[0])
        declared = filter(None, (text_at(old.value, "metadata", "annotations", STORE_ANNOTATION), stand_in.store))
        path = ("metadata", None), ("annotations", None), (STORE_ANNOTATION, None)
        documents = _with_document(documents, old, with_field(old, path, ", ".join(declared)))
    return documents


def _edit_resource(remedy: KnownRemedy, documents: Documents) -> Documents:
    """Set the remedy's fields in its resource, and let the operator react."""
    entry = remedy.entry
    key = entry.resource, remedy.target.namespace, remedy.target.name
    candidates = (document for document in reversed(documents) if document.kind in (remedy.target.kind, entry.resource))
    old = next((document for document in candidates if resource_key(document) == key), None)
    new = _with_values(old or build_resource(key, WITH_SOURCE), entry.set)
    # A snapshot leaves out the kinds that no profile reads. Added to it, they would count as not simulated.
    if old or any(entry.resource in profile.resource_fields for profile in read_profiles(documents)):
        documents = _with_document(documents, old, new)
    return react_to_edit(documents, new, list(entry.set))[0]


def _with_values(document: Document, values: Mapping[str, Any]) -> Document:
    for path, value in values.items():
        document = with_field(document, parse_field_path(path), value)
    return document


def _with_document(documents: Documents, old: Document | None, new: Document) -> Documents:
    """Return *documents* with *new* in the place of *old*, or at the end if they lack that."""
    if old not in documents:
        return [*documents, new]
    return [new if document is old else document for document in documents]


def find_workload_document(documents: Documents, workload: Workload) -> Document:
    """Return the last document of *workload*. If a snapshot has only its pods, build one."""
    for document in reversed(documents):
        if document.identity and document.identity[1:] == workload.full_key:
            return document
    template = workload.template
    spec = {
        "replicas": workload.replicas,
        "selector": {"matchLabels": dict(template.labels)},
        "template": {"metadata": {"labels": dict(template.labels)}, "spec": template.manifest["spec"]},
    }
    metadata = {"name": workload.name, "namespace": workload.namespace}
    return Document({"apiVersion": "apps/v1", "kind": workload.kind, "metadata": metadata, "spec": spec}, WITH_SOURCE)


def list_own_labels(workload: Workload) -> dict[str, str]:
    """Return the labels of the pods of *workload*, without those that its controller adds."""
    return {key: value for key, value in workload.template.labels.items() if key not in CONTROLLER_LABELS}
