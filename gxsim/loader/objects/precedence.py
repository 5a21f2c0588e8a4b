"""Which of the documents of one object is the live one, and which are manifests that are applied to it.

The order of the files does not decide that. What a server never returned is a manifest. Where several files have an
object as a server returned it, it is live in the snapshot, the file with the most such objects; in the others it is an
export that was edited, which kubectl apply takes as a manifest, too. Two files that both hold Nodes and Pods are two
snapshots, of which the later one holds where no time in them says which is newer (``outdated``).
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.identity import Identity, identity
from gxsim.kube.apiserver.merge import without_identity
from gxsim.kube.apiserver.versions import in_current_version
from gxsim.loader.files.documents import Document
from gxsim.model.base.notes import ASSUMED, Note


def identity_of(document: Document) -> Identity | None:
    """What tells the object of *document* from all others; None where it is none."""
    return document.identity


def is_returned(obj: Mapping[str, Any]) -> bool:
    """Whether an API server returned *obj*: only a server gives an object its uid and its version."""
    metadata = obj.get("metadata") or {}
    return bool(metadata.get("uid") or metadata.get("resourceVersion"))


def manifests_last(documents: Sequence[Document], notes: list[Note] | None = None) -> list[Document]:
    """*documents* in the order in which they are applied: those of the snapshot first.

    Edited exports become the manifests that they stand for, and those that say nothing new are dropped. *notes*
    receives a note for each file of the former.
    """
    live = [document for document in documents if document.is_live]
    exports = _exports(live) if len({document.file for document in live}) > 1 else {}
    snapshot = [document for document in live if id(document) not in exports]
    edited = dict[str, str]()
    manifests = []
    for document in documents:
        if id(document) in exports:
            original, manifest = exports[id(document)], as_manifest(document.value)
            if manifest == as_manifest(original.value):
                continue
            edited[document.file] = original.file
            manifests.append(document.with_value(manifest))
        elif not document.is_live:
            manifests.append(document)
    if notes is not None:
        notes += [_note(file, original) for file, original in edited.items()]
    return snapshot + manifests


def is_live(value: Any) -> bool:
    """Whether *value* is an object as a server returned it."""
    if not isinstance(value, dict) or not isinstance(value.get("metadata"), dict):
        return False
    return isinstance(value.get("apiVersion"), str) and isinstance(value.get("kind"), str) and is_returned(value)


def snapshot_files(documents: Iterable[Document]) -> set[str]:
    """The files that have both Nodes and Pods among live *documents*: no label and no field selects them together."""
    kinds = defaultdict[str, set[str]](set)
    for document in documents:
        kinds[document.file].add(document.value["kind"])
    return {file for file, names in kinds.items() if {"Node", "Pod"} <= names}


def _exports(documents: Sequence[Document]) -> dict[int, Document]:
    """The document of the snapshot for each of *documents* that repeats it, by the id of the latter."""
    counts, snapshots = Counter(document.file for document in documents), snapshot_files(documents)

    def rank(document: Document) -> tuple[bool, int, bool]:
        """Of equals, as where each object has its file, the one of a folder or archive comes first."""
        return document.file not in snapshots, -counts[document.file], document.named

    originals, first = dict[int, Document](), dict[Identity, Document]()
    for document in sorted(documents, key=rank):
        original = first.setdefault(identity(in_current_version(document.value)), document)
        if original.file != document.file and document.file not in snapshots:
            originals[id(document)] = original
    return originals


def as_manifest(obj: Mapping[str, Any]) -> dict[str, Any]:
    """What *obj* says as a manifest; of a Node also its amounts, which a user may want to try."""
    manifest = without_identity(obj)
    if obj["kind"] == "Node":
        status = obj.get("status") or {}
        manifest["status"] = {name: status[name] for name in ("allocatable", "capacity") if name in status}
    return manifest


def _note(file: str, original: str) -> Note:
    reason = f"treated as manifests applied on top of {original}"
    return Note(category=ASSUMED, subject=f"edited objects in {file}", reason=reason, files=(file, original))
