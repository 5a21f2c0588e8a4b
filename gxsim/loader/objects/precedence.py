"""Decide which document of an object is the live version and which are manifests applied to it.

File order does not matter. An object that no server returned is a manifest. If several files have a server-returned
version, the live one is in the file with the most live objects. The others are edited exports, which ``kubectl apply``
also treats as manifests. Two files that both have Nodes and Pods are two snapshots. The later one wins unless
timestamps show which is newer (see ``snapshot.outdated``).
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.kinds import Identity, identity
from gxsim.kube.apiserver.merge import strip_server_fields
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document
from gxsim.loader.files.live_objects import is_live_object
from gxsim.model.base.notes import ASSUMED, Note


def is_from_server(obj: Mapping[str, Any]) -> bool:
    """Return True if *obj* has a uid or resourceVersion, which only an API server assigns."""
    metadata = obj.get("metadata") or {}
    return bool(metadata.get("uid") or metadata.get("resourceVersion"))


def in_apply_order(documents: Sequence[Document], notes: list[Note] | None = None) -> list[Document]:
    """Return *documents* in the order of application: live objects first, then manifests.

    Edited exports are converted to manifests, and unchanged duplicates are dropped. *notes* receives one note per file
    with edited exports.
    """
    live = [document for document in documents if document.is_live]
    exports = _find_duplicate_exports(live) if len({document.file for document in live}) > 1 else {}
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
    """Return True if *value*, which may be anything, is an object that an API server returned."""
    return is_live_object(value) and isinstance(value.get("apiVersion"), str)


def snapshot_files(documents: Iterable[Document]) -> set[str]:
    """Return the files that contain both Nodes and Pods. No filtered export would have both."""
    kinds = defaultdict[str, set[str]](set)
    for document in documents:
        kinds[document.file].add(document.kind)
    return {file for file, names in kinds.items() if {"Node", "Pod"} <= names}


def _find_duplicate_exports(documents: Sequence[Document]) -> dict[int, Document]:
    """Map the id of each document that duplicates a live object from another file to the original document."""
    counts, snapshots = Counter(document.file for document in documents), snapshot_files(documents)

    def rank(document: Document) -> tuple[bool, int, bool]:
        """Sort snapshots first, then larger files, then files in a folder or archive before named ones."""
        return document.file not in snapshots, -counts[document.file], document.named

    originals, first = dict[int, Document](), dict[Identity, Document]()
    for document in sorted(documents, key=rank):
        original = first.setdefault(identity(convert_to_current_version(document.value)), document)
        if original.file != document.file and document.file not in snapshots:
            originals[id(document)] = original
    return originals


def as_manifest(obj: Mapping[str, Any]) -> dict[str, Any]:
    """Return *obj* without its server-set fields. A Node keeps its resources, so that users can edit them."""
    manifest = strip_server_fields(obj)
    if obj["kind"] == "Node":
        status = obj.get("status") or {}
        manifest["status"] = {name: status[name] for name in ("allocatable", "capacity") if name in status}
    return manifest


def _note(file: str, original: str) -> Note:
    reason = f"treated as manifests applied on top of {original}"
    return Note(category=ASSUMED, subject=f"edited objects in {file}", reason=reason, files=(file, original))
