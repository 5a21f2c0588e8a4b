"""Recognise a change that leaves every rendered document as it was, without loading the cluster."""

import filecmp
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.commands.changes.review.source.both_sides import Variables, comparison_key, is_about_skipped
from gxsim.commands.changes.review.source.changed_files import SideFiles
from gxsim.commands.changes.review.source.sides import RenderedSides, Sides
from gxsim.errors import ScenarioError
from gxsim.loader.files.files import LARGE_BYTES, override_folders
from gxsim.loader.reading import read_paths
from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS
from gxsim.loader.render.rendering import Rendering, folder_override
from gxsim.loader.render.unrendered import Unrendered
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.model.base.notes import NoteCode

# In YAML, indented JSON or compact JSON. ``gxsim snapshot`` keeps only the uid.
_LIVE_OBJECT = re.compile(rb'^ *"?(?:resourceVersion|uid)"?: |"(?:resourceVersion|uid)":"', re.MULTILINE)
_HEAD_BYTES = 1 << 16


class EqualDocuments(NamedTuple):
    """A change without effect. The ``unrendered`` releases are the same on both sides."""

    unrendered: tuple[Unrendered, ...]


def find_equal_documents(sides: Sides) -> EqualDocuments | None:
    """Return EqualDocuments if both *sides* surely load as the same cluster, or else None.

    A snapshot that both sides share is not parsed. None is also returned if the input is invalid, or if anything was
    assumed or skipped that could hide an edit, so that the full comparison reports it.
    """
    old, new = sides.paths
    is_repeatable = all(path.is_file() or path.is_dir() for path in (*old, *new))  # a pipe is read only once
    if not (old and new and is_repeatable):
        return None
    pairs = zip(old, new, strict=False)
    snapshots = {path for pair in pairs if _is_same_snapshot(*pair) for path in pair}
    if not snapshots.issuperset(sides.untracked):
        return None
    try:
        rendered = sides.rendered
        before, after = _read_both(old, new, rendered, sides.variables, without=snapshots)
        if snapshots and (before.has_charts or after.has_charts):  # Helm sees the cluster's version and APIs
            before, after = _read_both(old, new, rendered, sides.variables, without=set())
    except ScenarioError:
        return None
    renderings = (*rendered.sources.old, *rendered.sources.new)
    notes = (*rendered.notes, *(note for rendering in renderings for note in rendering.notes), *after.notes)
    if any(note.about == ABOUT_PLACEHOLDERS for note in notes) or rendered.unused_values or not after.objects:
        return None
    if any(note.code is NoteCode.DAMAGED_FILE for note in (*before.notes, *after.notes)):
        return None
    if any(after.own.values()):  # they may refer to further files
        return None
    if before.suites or after.suites:  # only the cluster shows whether their targets match anything
        return None
    if _contents(before) != _contents(after):
        return None
    files = [file for rendering in renderings for file in rendering.files]
    old_files = SideFiles(old, [*before.digests, *files], before.unrendered)
    new_files = SideFiles(new, [*after.digests, *files], after.unrendered)
    old_gaps, new_gaps = sides.account(old_files, new_files)
    return None if any(entry.changed_files for entry in (*old_gaps, *new_gaps)) else EqualDocuments(new_gaps)


def _is_same_snapshot(old: Path, new: Path) -> bool:
    """Return True if both paths are large files of live objects with the same content."""
    if not (old.is_file() and new.is_file()) or new.stat().st_size < LARGE_BYTES:
        return False
    with new.open("rb") as file:
        is_live = _LIVE_OBJECT.search(file.read(_HEAD_BYTES)) is not None
    return is_live and (old == new or filecmp.cmp(old, new, shallow=False))


def _read_both(
    old: Sequence[Path], new: Sequence[Path], rendered: RenderedSides, variables: Variables, *, without: set[Path]
) -> tuple[InputDocuments, InputDocuments]:
    def read(paths: Sequence[Path], renderings: Sequence[Rendering]) -> InputDocuments:
        with override_folders(folder_override(renderings)):
            return read_paths([path for path in paths if path not in without], variables).inputs

    return read(old, rendered.sources.old), read(new, rendered.sources.new)


def _contents(inputs: InputDocuments) -> list[Any]:
    """Return everything in *inputs* that a comparison depends on, without files and lines."""
    groups = (inputs.objects, inputs.needs, inputs.monitoring, *inputs.own.values())
    skipped = [comparison_key(note) for note in inputs.notes if is_about_skipped(note)]
    unrendered = [(entry.key, entry.digest) for entry in inputs.unrendered]
    releases = [*inputs.releases, *(document.release for document in inputs.objects)]
    return [*([document.value for document in group] for group in groups), skipped, unrendered, releases]
