"""The parts of a change that do not count: definitions that another one overrides, objects and files left out."""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.review.base.edits import differing_path
from gxsim.analysis.review.findings import WARNING, Finding, Key, name_of
from gxsim.analysis.review.source.sides import Sides
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.objects.precedence import identity_of
from gxsim.loader.render.placeholders import ABOUT_STAND_INS
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT, Note, NoteCode


def duplicate_findings(sides: Sides) -> Iterator[Finding]:
    """A warning for each new or edited definition of an object that a later, different one overrides."""
    subjects = {note.subject for note in sides.new.notes if note.code is NoteCode.DUPLICATE}
    if not subjects:
        return
    old, new = (_definitions(case) for case in (sides.old, sides.new))
    for key, (*overridden, last) in new.items():
        known = [last.value, *(one.value for one in old.get(key, ()))]
        for document in (one for one in overridden if one.value not in known and subject_of(one) in subjects):
            file, line = sides.locate(document, differing_path(last.value, document.value))
            other = ":".join(map(str, filter(None, sides.locate(last, ()))))
            yield Finding(
                object=name_of(key),
                rule="duplicate",
                severity=WARNING,
                before="",
                after=f"overridden by {other}",
                message=f"the {key[0]} is defined twice, and {other} overrides this edit",
                summary=f"{key[0]} {name_of(key)} is defined twice, in {file} and {other}",
                cause=key,
                file=file,
                line=line,
            )


def _definitions(case: Case) -> dict[Key, list[Document]]:
    manifests = defaultdict[Key, list[Document]](list)
    for document in case.objects:
        if not document.is_live and (identity := identity_of(document)):
            manifests[identity[1:]].append(document)
    return manifests


def notes_on_ignored(old: Iterable[Note], new: Sequence[Note]) -> list[Note]:
    """The notes of the *new* side on what does not count, unless the *old* side has them; every answer says them."""
    known = {_meaning(note) for note in old if note.category in (LEFT_OUT, NO_EFFECT)}
    added = (note for note in new if note.category in (LEFT_OUT, NO_EFFECT) and _meaning(note) not in known)
    return [replace(note, about=ABOUT_STAND_INS, first=True) for note in added]


def _meaning(note: Note) -> tuple[str, tuple[bytes, ...]]:
    """What *note* says without folders and lines, which differ between sides; with the content of skipped files."""
    text = f"{note.subject}: {note.reason}"
    for file in note.files:
        text = re.sub(rf"{re.escape(file)}(:\d+)?", Path(file).name.replace("\\", "/"), text)
    if note.subject in note.files:
        with suppress(OSError):
            path = Path(note.subject)
            return text, tuple(file.read_bytes() for file in (path, *sorted(path.rglob("*"))) if file.is_file())
    return text, ()
