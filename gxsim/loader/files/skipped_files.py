"""Collect the notes on skipped files. ``manifest_signs`` recognises those that can change an answer.

A file that may define objects is a gap. An error message lists the collected notes too, because a skipped file may hold
what is missing.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from gxsim.errors import ScenarioError
from gxsim.model.base.notes import FILE, NO_EFFECT, UNKNOWN, Action, Gap, GapReason, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef

# What a file of usage data or traces cannot affect.
NOT_MEASURING = ~(Action.MEASURE | Action.FILL)
_SKIPPED: ContextVar[list[Note]] = ContextVar("skipped")


class DamagedFileError(ScenarioError):
    """A file cannot be parsed or decompressed. ``files`` has all such files of its folder or archive, if it has one."""

    files: tuple[str, ...] = ()


@contextmanager
def skipped_files() -> Iterator[list[Note]]:
    """Yield a list that receives a note for each file skipped in this context."""
    notes = list[Note]()
    with _SKIPPED.set(notes):
        yield notes


def record_skipped(note: Note) -> Note:
    """Add *note* to the active ``skipped_files`` list, if there is one, and return it."""
    _SKIPPED.get([]).append(note)
    return note


def note_skipped_file(
    name: str,
    reason: str,
    *,
    gap: GapReason = GapReason.UNREAD_FILE,
    spares: Action = Action.NONE,
    mentions: tuple[str, ...] = (),
) -> Note:
    """Record and return a note that the file or folder *name* was skipped, although an answer may depend on it.

    *mentions* are the other paths in *reason*.
    """
    note = Note(
        category=UNKNOWN,
        subject=name,
        reason=reason,
        files=(name, *mentions),
        first=True,
        code=NoteCode.SKIPPED_FILE,
        gap=Gap((ObjectRef(FILE, "", name),), gap),
        spares=spares,
    )
    return record_skipped(note)


def note_ignored_file(name: str, reason: str, *, first: bool = True) -> Note:
    """Record and return a note that the file *name* was skipped, and that no answer depends on it."""
    note = Note(category=NO_EFFECT, subject=name, reason=reason, files=(name,), first=first, code=NoteCode.SKIPPED_FILE)
    return record_skipped(note)
