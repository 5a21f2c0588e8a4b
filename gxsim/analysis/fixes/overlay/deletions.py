"""Delete the objects that applied documents mark with ``$patch: delete``, as ``kubectl delete`` would."""

from collections.abc import Sequence

from gxsim.analysis.inputs.edit import Documents
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.files.documents import Document
from gxsim.loader.scenario.strategic_patch import DELETE, DIRECTIVE, patch_directive
from gxsim.util.nested_fields import list_at, text_at

Key = tuple[str, str, str]  # kind, namespace, name
RETENTION = "persistentVolumeClaimRetentionPolicy"
_LOSES_DATA = "to remove it from the input instead, list this file under patches in a Scenario"
INSTEAD_OF_DELETION = {
    "Node": "use --remove-node, which drains it first",
    "Namespace": _LOSES_DATA,
    "PersistentVolume": _LOSES_DATA,
    PVC_KIND: _LOSES_DATA,
}


def is_deletion(document: Document) -> bool:
    """Return True if *document* deletes its object. Raises ScenarioError for an unknown directive."""
    return patch_directive(document, document.value) == DELETE


def delete_objects(documents: Documents, deletions: Sequence[Document]) -> Documents:
    """Return *documents* without the objects of *deletions* and all that those own, except for PVCs.

    An object that is absent counts as deleted already. Raises ScenarioError if a deletion would remove data or a node.
    """
    for deletion in deletions:
        if not (deletion.identity and deletion.identity[3]):
            raise deletion.error((), "expected apiVersion, kind and metadata.name of the object to delete")
        if advice := INSTEAD_OF_DELETION.get(deletion.kind):
            raise deletion.error((DIRECTIVE,), f"gxsim does not apply the deletion of a {deletion.kind}; {advice}")
        if pvc := _describe_deleted_pvcs(documents, deletion):
            raise deletion.error((DIRECTIVE,), f"this would also delete {pvc}")
    identities = {deletion.identity for deletion in deletions}
    kept = [document for document in documents if document.identity not in identities]
    namespaces = {object_namespace(deletion.outline) for deletion in deletions}  # an owner is in its dependents' one
    nearby = (document for document in kept if _find_namespace(document) in namespaces and document.kind != PVC_KIND)
    owners_of = {document: _list_owners(document) for document in nearby}
    deleted, dependents = deletions, set[Document]()
    while owners := set(map(_find_key, deleted)):
        deleted = [document for document in owners_of.keys() - dependents if owners_of[document] & owners]
        dependents.update(deleted)
    return [document for document in kept if document not in dependents]


def _find_namespace(document: Document) -> str:
    return (document.identity and document.identity[2]) or DEFAULT_NAMESPACE


def _describe_deleted_pvcs(documents: Documents, deletion: Document) -> str:
    """Say which PVCs a real cluster deletes with the object of *deletion* and how to keep them, or return ""."""
    if deletion.kind == "StatefulSet":  # Its controller gives the PVCs their owners from this policy.
        versions = [document for document in documents if document.identity == deletion.identity]
        if versions and text_at(versions[-1].value, "spec", RETENTION, "whenDeleted") == "Delete":
            return f"its PVCs; first set spec.{RETENTION}.whenDeleted to Retain"
        return ""
    owner = _find_key(deletion)
    for pvc in (document for document in documents if document.kind == PVC_KIND):
        if owner in _list_owners(pvc):
            return f"the PVC {object_name(pvc.value)}; first remove its ownerReferences"
    return ""


def _find_key(document: Document) -> Key:
    return unqualified_kind(document.outline), object_namespace(document.outline), object_name(document.outline)


def _list_owners(document: Document) -> set[Key]:
    references = list_at(document.outline, "metadata", "ownerReferences")
    return {(text_at(item, "kind"), object_namespace(document.outline), text_at(item, "name")) for item in references}
