"""Note the objects that several manifests define. The last definition is used.

A later input overrides an earlier one on purpose. Within one input, only the order of file names decides, so a
conflict there is a gap.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from gxsim.kube.apiserver.kinds import Identity, lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.declared_pods import find_possible_server
from gxsim.loader.files.documents import Document, describe_document, dotted_path, value_at
from gxsim.loader.files.field_effects import Conflict, find_conflict
from gxsim.loader.files.other_tools import is_piped
from gxsim.loader.files.partial_objects import is_partial
from gxsim.loader.files.reader import is_suggested_patch
from gxsim.loader.objects.hooks import HOOKS
from gxsim.loader.objects.precedence import snapshot_files
from gxsim.model.base.notes import NO_EFFECT, UNKNOWN, Gap, GapReason, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import CONFIGURING_KINDS


def notes_on_duplicates(documents: Sequence[Document], find_input: Callable[[Document], str]) -> Iterator[Note]:
    """Yield a note for each manifest that a different one overrides. *find_input* names the input of a document."""
    definitions = defaultdict[Identity, list[Document]](list)
    for document in documents:
        is_definition = not (document.is_live or is_partial(document))
        if is_definition and document.identity and document.identity[3] and not _is_hook(document):
            definitions[document.identity].append(document)
    repeated = [versions for versions in definitions.values() if len(versions) > 1]
    snapshots = snapshot_files(documents) if repeated else set()
    for *earlier, used in repeated:
        for dropped in earlier:
            if is_suggested_patch(dropped) and is_suggested_patch(used):  # each is merged into the object in turn
                continue
            values = convert_to_current_version(dropped.value), convert_to_current_version(used.value)
            if _may_belong_elsewhere(dropped) and _may_belong_elsewhere(used):
                yield _note_collision(used)
            elif values[0] != values[1]:
                updates_snapshot = dropped.file in snapshots and used.file not in snapshots
                is_intended = updates_snapshot or find_input(dropped) != find_input(used)
                conflict = None if is_intended else find_conflict(*values)
                yield note_conflict(dropped, used, conflict) if conflict else note_override(dropped, used)


def note_override(dropped: Document, used: Document) -> Note:
    """Return the note that *used* replaces *dropped*, either on purpose or without changing any answer."""
    which = f"the one in {used.file}" if used.file != dropped.file else f"the last one, at {used.source}"
    return Note(
        category=NO_EFFECT,
        subject=describe_document(dropped),
        reason=f"defined twice with different content; using {which}",
        source=dropped.source,
        files=(used.file,),
        first=True,
        code=NoteCode.DUPLICATE,
    )


def note_conflict(dropped: Document, used: Document, conflict: Conflict) -> Note:
    """Return the gap that *used* replaces *dropped*, although nothing says which of them the user means."""
    assert used.identity
    remedy = "remove one" if used.file == dropped.file else "pass only one with -f, or --exclude the other"
    return replace(
        note_override(dropped, used),
        category=UNKNOWN,
        reason=f"{dotted_path(conflict.path)} differs from {used.source}, which is used; {remedy}",
        gap=Gap((ObjectRef(*used.identity[1:]),), GapReason.CONFLICTING_DEFINITIONS),
        spares=conflict.spares,
    )


def _is_hook(document: Document) -> bool:
    has_annotation = any(value_at(document.value, ("metadata", "annotations", name)) for name in HOOKS)
    return has_annotation and document.kind in ("Pod", "Job")


def _may_belong_elsewhere(document: Document) -> bool:
    """Return True for a piped object without a namespace of its own. helmfile does not print that of a release."""
    kind = lookup_kind(document.value)
    if not is_piped(document.file) or document.kind in CONFIGURING_KINDS or (kind and not kind.namespaced):
        return False
    if kind is None and not find_possible_server(document.value):  # It may be cluster-scoped, as a CRD is.
        return False
    return not value_at(document.value, ("metadata", "namespace"))


def _note_collision(document: Document) -> Note:
    """Return the gap that *document* hides an object of the same name, which may be in another namespace."""
    subject = f"another {describe_document(document)}"
    reason = "both have no namespace; pipe in one namespace at a time"
    return Note(category=UNKNOWN, subject=subject, reason=reason, source=document.source, first=True)
