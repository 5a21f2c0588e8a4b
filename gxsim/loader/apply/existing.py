"""Track the objects that exist before an input is applied, such as those on the old side of a diff."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from gxsim.kube.apiserver.kinds import Identity
from gxsim.loader.apply.pruning import find_deletion
from gxsim.loader.files.documents import Document, describe_document, value_at
from gxsim.loader.objects.hooks import metadata_marks
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note
from gxsim.model.base.origin import OwningRelease
from gxsim.util.units import listed
lazy from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS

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
    with _EXISTING.set(existing):
        yield


def existing_objects() -> frozenset[Identity]:
    """Return the identities of the objects passed to ``with_existing_objects``.

    The set is empty outside that context.
    """
    return frozenset(_EXISTING.get({}))


def with_kept_objects(
    documents: Sequence[Document], releases: Sequence[OwningRelease], notes: list[Note]
) -> list[Document]:
    """Return *documents* with the existing objects that are not pruned, and the existing fields that are not updated.

    *releases* deploy the documents. A note on each such object is appended to *notes*.
    """
    if not (existing := _EXISTING.get({})):
        return [*documents]
    applied = _manifests_among(documents)
    before = _manifests_among([version for group in existing.values() for version in group])
    removed = {identity: manifest for identity, manifest in before.items() if identity not in applied}
    kept = {
        identity[1:]: manifest
        for identity, manifest in removed.items()
        if not find_deletion(
            metadata_marks([version.value for version in existing[identity]]), manifest.release, releases
        )
    }
    notes += _notes_on_kept([manifest for manifest in kept.values() if not _owner_of(manifest)])
    owned = [
        manifest for identity, manifest in removed.items() if _owner_of(manifest) in kept and identity[1:] not in kept
    ]
    updated = [_with_ignored_fields(document, before, notes) for document in documents]
    return [*updated, *kept.values(), *owned]


def _owner_of(manifest: Document) -> tuple[str, str, str] | None:
    kind, name = (value_at(manifest.value, ("metadata", "ownerReferences", 0, field)) for field in ("kind", "name"))
    return (kind, manifest.identity[2], name) if kind and manifest.identity else None


def _notes_on_kept(manifests: Sequence[Document]) -> Iterator[Note]:
    """Yield one note for the kept *manifests* of each release, and one for each that has no release."""
    by_release = defaultdict[OwningRelease, list[str]](list)
    for manifest in manifests:
        if manifest.release:
            by_release[manifest.release].append(describe_document(manifest))
        else:
            reason = "removed from the manifests but annotated to be kept, so it stays in the cluster"
            yield Note(category=ASSUMED, subject=describe_document(manifest), reason=reason, first=True)
    for release, names in by_release.items():
        reason = f"removed from the manifests, but left in the cluster by {release.ref.with_kind}"
        yield Note(category=ASSUMED, subject=listed(names, 2), reason=reason, about=ABOUT_PLACEHOLDERS, first=True)


def _with_ignored_fields(document: Document, before: Mapping[Identity, Document], notes: list[Note]) -> Document:
    """Return *document* with the values from *before* in the fields that its release does not update."""
    release = document.release
    if not (release and release.ignored_fields and document.identity in before):
        return document
    assert document.identity
    value, old = document.value, before[document.identity].value
    for ignored in release.ignored_fields:
        wanted = (ignored.objects.kind, ignored.objects.namespace, ignored.objects.name)
        if all(part in ("", "*", actual) for part, actual in zip(wanted, document.identity[1:], strict=True)):
            value = _with_old_field(value, old, ignored.path)
    if value == document.value:
        return document
    reason = f"{release.ref.with_kind} does not apply the edits under its ignoreDifferences"
    notes.append(
        Note(category=ASSUMED, subject=describe_document(document), reason=reason, about=ABOUT_PLACEHOLDERS, first=True)
    )
    return document.with_value(value)


def _with_old_field(new: Any, old: Any, path: Sequence[str]) -> Any:
    """Return *new* with the field at *path* as it is in *old*, if both have it."""
    if not path:
        return old
    step = path[0]
    if isinstance(new, dict) and isinstance(old, dict) and step in new and step in old:
        return new | {step: _with_old_field(new[step], old[step], path[1:])}
    if isinstance(new, list) and isinstance(old, list) and step.isdecimal() and int(step) < min(len(new), len(old)):
        index = int(step)
        return [*new[:index], _with_old_field(new[index], old[index], path[1:]), *new[index + 1 :]]
    return new


def _manifests_among(documents: Sequence[Document]) -> dict[Identity, Document]:
    """Index the manifests by identity, leaving out live objects and everything in a snapshot file."""
    objects = [document for document in documents if document.identity]
    snapshots = snapshot_files(objects) & {document.file for document in objects if document.is_live}
    manifests = (document for document in objects if not document.is_live and document.file not in snapshots)
    return {manifest.identity: manifest for manifest in manifests if manifest.identity}
