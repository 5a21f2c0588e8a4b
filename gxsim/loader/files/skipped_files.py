"""Collect notes on skipped files, so that an error message can mention them when loading fails."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from gxsim.model.base.notes import Note

_SKIPPED: ContextVar[list[Note]] = ContextVar("skipped")


@contextmanager
def skipped_files() -> Iterator[list[Note]]:
    """Yield a list that receives a note for each file skipped in this context."""
    notes = list[Note]()
    token = _SKIPPED.set(notes)
    try:
        yield notes
    finally:
        _SKIPPED.reset(token)


def record_skipped(note: Note) -> Note:
    """Add *note* to the active ``skipped_files`` list, if there is one, and return it."""
    _SKIPPED.get([]).append(note)
    return note
