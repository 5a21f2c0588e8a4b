"""Track the objects that exist before an input is applied, such as those on the old side of a diff."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar

from gxsim.kube.apiserver.kinds import Identity
from gxsim.loader.apply.hooks import retaining_tool
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note

_EXISTING: ContextVar[Mapping[Identity, Sequence[Document]]] = ContextVar("existing")


@contextmanager
def with_existing_objects(documents: Iterable[Document], notes: Iterable[Note]) -> Iterator[None]:
    """Treat *documents* as already applied while loading in this context, except those that *notes* list as left out.

    Existing objects keep their quota and node ports, regardless of where new objects appear in the files.
    """
    left_out = {note.subject for note in notes if note.category == LEFT_OUT}
    existing: dict[Identity, list[Document]] = {}
    for document in documents:
        if document.identity and not (left_out and describe_document(document) in left_out):
            existing.setdefault(document.identity, []).append(document)
    token = _EXISTING.set(existing)
    try:
        yield
    finally:
        _EXISTING.reset(token)


def existing_objects() -> frozenset[Identity]:
    """Return the identities of the objects passed to ``with_existing_objects``.

    The set is empty outside that context.
    """
    return frozenset(_EXISTING.get({}))


def find_retained(documents: Sequence[Document], notes: list[Note]) -> list[Document]:
    """Return the existing manifests that are missing from *documents* but that the deployment tool keeps.

    A note for each is appended to *notes*.
    """
    if not (existing := _EXISTING.get({})):
        return []
    applied = _manifests_among(documents)
    retained = []
    for identity, manifest in _manifests_among([version for group in existing.values() for version in group]).items():
        if identity not in applied and (tool := retaining_tool([version.value for version in existing[identity]])):
            reason = f"removed from the manifests but annotated for {tool} to keep, so it stays in the cluster"
            notes.append(Note(category=ASSUMED, subject=describe_document(manifest), reason=reason, first=True))
            retained.append(manifest)
    return retained


def _manifests_among(documents: Sequence[Document]) -> dict[Identity, Document]:
    """Index the manifests by identity, leaving out live objects and everything in a snapshot file."""
    objects = [document for document in documents if document.identity]
    snapshots = snapshot_files(objects) & {document.file for document in objects if document.is_live}
    manifests = (document for document in objects if not document.is_live and document.file not in snapshots)
    return {manifest.identity: manifest for manifest in manifests if manifest.identity}
