"""The objects that exist already when an input is applied, as those of the old side of a change do for the new one."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from gxsim.kube.apiserver.identity import Identity
from gxsim.loader.apply.hooks import retaining_tool
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note

_EXISTING: ContextVar[Mapping[Identity, Sequence[Document]]] = ContextVar("existing")


@contextmanager
def applied_after(documents: Iterable[Document], notes: Iterable[Note]) -> Iterator[None]:
    """Let the objects of *documents* exist for what is loaded within, but for those that *notes* leave out.

    They keep their quota and their node ports, wherever the new ones stand in the files.
    """
    left_out = {note.subject for note in notes if note.category == LEFT_OUT}
    existing: dict[Identity, list[Document]] = {}
    for document in documents:
        if document.identity and not (left_out and subject_of(document) in left_out):
            existing.setdefault(document.identity, []).append(document)
    token = _EXISTING.set(existing)
    try:
        yield
    finally:
        _EXISTING.reset(token)


def existing_objects() -> frozenset[Identity]:
    """Those of ``applied_after``; none outside it."""
    return frozenset(_EXISTING.get({}))


def find_retained(documents: Sequence[Document], notes: list[Note]) -> list[Document]:
    """Return the existing manifests that *documents* no longer have but that the deployment tool keeps.

    *notes* receives a note for each.
    """
    if not (existing := _EXISTING.get({})):
        return []
    applied = _manifests_among(documents)
    retained = []
    for identity, manifest in _manifests_among([version for group in existing.values() for version in group]).items():
        if identity not in applied and (tool := retaining_tool([version.value for version in existing[identity]])):
            reason = f"removed from the manifests but annotated for {tool} to keep, so it stays in the cluster"
            notes.append(Note(category=ASSUMED, subject=subject_of(manifest), reason=reason, first=True))
            retained.append(manifest)
    return retained


def _manifests_among(documents: Sequence[Document]) -> dict[Identity, Document]:
    objects = [document for document in documents if document.identity]
    snapshots = snapshot_files(objects) & {document.file for document in objects if document.is_live}
    manifests = (document for document in objects if not document.is_live and document.file not in snapshots)
    return {manifest.identity: manifest for manifest in manifests if manifest.identity}
