"""Decide whether the files of a folder or archive that cannot be parsed are gaps or errors.

The user can repair a manifest, but often cannot take a dump again. So a dump is read without its damaged files.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, describe_document
from gxsim.loader.files.files import InputText
from gxsim.loader.files.list_metadata import implied_header
from gxsim.loader.files.skipped_files import DamagedFileError, note_skipped_file
from gxsim.model.base.notes import Note, NoteCode

MIN_DUMP_FILES = 2  # a single snapshot in a folder usually lies beside the user's own manifests
# A document or a snapshot header of gxsim.
_OWN_DOCUMENT = re.compile(rb"""apiVersion["']?: *["']?gxsim/|["\s]gxsim"?:\s*[{\n]""")
# Collectors that write one file twice leave the end of the longer text behind. It starts in the middle of a line.
_STRAY_LINE = re.compile(rb"^[^\s:#{}\[\]-][^:\n]*\n", re.MULTILINE)


class FileDamage(NamedTuple):
    """The *error* in a file. If it *is_salvaged*, the objects before the error were read."""

    error: ScenarioError
    is_salvaged: bool = False


def may_be_damaged(text: InputText) -> bool:
    """Return False if an error in *text* is the user's to see, because they named the file or it is gxsim's own."""
    return not (text.named or _OWN_DOCUMENT.search(text.data))


def cut_stray_text(text: InputText) -> InputText | None:
    """Return the YAML in *text* without the stray lines at its end, or None if it has none."""
    stray = _STRAY_LINE.search(text.data)
    if stray is None or b"\n---" in text.data[stray.start() :]:
        return None
    return replace(text, data=text.data[: stray.start()], stored=None)


def describe_stray_text(intact: InputText, last: Document) -> FileDamage:
    """Describe the stray text that follows the *intact* part of a file, which ends with the object *last*."""
    line = intact.data.count(b"\n") + 1
    problem = f"stray text follows {describe_document(last)}; delete it"
    return FileDamage(ScenarioError(f"{intact.name}:{line}", problem), is_salvaged=True)


def note_damaged_files(damages: Mapping[str, FileDamage], documents: Sequence[Document]) -> list[Note]:
    """Return a gap for each damaged file, given the *documents* that were read from the same folder or archive.

    Raises DamagedFileError unless these are a dump, and if only some Nodes are lost, which would pass for deleted.
    """
    if not damages:
        return []
    lost = [name for name, damage in damages.items() if not damage.is_salvaged]
    lost_nodes = [name for name in lost if implied_header(name).get("kind") == "Node"]
    if not _is_dump(documents):
        raise _combine_damages(damages, next(iter(damages)))
    if lost_nodes and any(document.kind == "Node" for document in documents):
        raise _combine_damages(damages, lost_nodes[0])
    return [
        replace(note_skipped_file(name, error.problem), source=error.path, code=NoteCode.DAMAGED_FILE)
        for name, (error, _) in damages.items()
    ]


def _is_dump(documents: Sequence[Document]) -> bool:
    """Return True if most files with objects were exported from a cluster."""
    files = {document.file for document in documents if document.kind}
    exported = {document.file for document in documents if document.is_live}
    return len(exported) >= MIN_DUMP_FILES and 2 * len(exported) > len(files)


def _combine_damages(damages: Mapping[str, FileDamage], name: str) -> DamagedFileError:
    """Return the error in the file *name*, with the names of all damaged files."""
    error = DamagedFileError(*damages[name].error.args)
    error.files = tuple(damages)
    return error


def require_intact_files(notes: Sequence[Note]) -> None:
    """Raise ScenarioError if a file of a dump is damaged. A gate must not pass, as the file may hold what blocks it."""
    damaged = [note for note in notes if note.code is NoteCode.DAMAGED_FILE]
    if damaged:
        error = ScenarioError(damaged[0].source, damaged[0].reason)
        error.add_note(advise_exclusion(" ".join(dict.fromkeys(note.gap.cause for note in damaged if note.gap))))
        raise error


def advise_exclusion(options: str) -> str:
    """Say, below the error about a damaged file, that the ``--exclude`` *options* leave it out."""
    return f"To leave out damaged files that hold no node and nothing that a workload needs, add {options}"
