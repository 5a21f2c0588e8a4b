"""Say where the fixes of a plan are written, and what could not be written."""

import os
import shlex
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path

from gxsim.analysis.fixes.edits.at_source import SourceChange
from gxsim.loader.write_back.editor import BareChart, Place
from gxsim.report.common.patch_files import diff_roots, git_apply_options, repository_of, values_file
from gxsim.report.text.formatting import listed
from gxsim.report.text.short_names import list_whole_names
from gxsim.report.text.wrapping import DEFAULT_WIDTH
from gxsim.util.output_record import PATCHES, SUMMARY
from gxsim.util.sentences import Code, Sentence
from gxsim.util.units import counted, plural

MAX_FILES_WIDTH = 52  # keeps the sentence on one line


def describe_place(place: Place) -> str:
    """Name the file of *place*, relative to its repository or to the output folder."""
    if isinstance(place.target, BareChart):
        return values_file(place.target)
    return place.target.relative_to(repository_of(place.target)).as_posix()


def source_instructions(change: SourceChange, folder: Path) -> Iterator[str]:
    """Yield sentences on how to use the files of *change* in the output *folder*, and on what they lack."""
    yield from apply_instructions(change, folder)
    yield from source_caveats(change)
    yield from describe_previews(change)


def with_location(instructions: Sequence[str], folder: Path, contents: str) -> list[str]:
    """Lead the *instructions* with the *contents* of *folder*, or with a shorter location if that saves a line."""
    for location, shared in product((folder / "report.html", f"{folder}/"), instructions):
        line = f"Written: {location}. {shared}"
        if len(line) <= DEFAULT_WIDTH:
            return [line, *(text for text in instructions if text != shared)]
    return [f"Written: {contents}", *instructions]


def apply_instructions(change: SourceChange, folder: Path) -> Iterator[str]:
    """Yield the steps that apply the files of *change* in the output *folder*."""
    for name, root in diff_roots(change).items():
        diff = shlex.quote(str(folder / name))
        apply = " ".join(["apply", *git_apply_options(change, root)])
        command = f"git {apply} {diff}"
        if root != Path.cwd().resolve():  # git would look for a file argument in the root, but the shell looks here
            command = f"git -C {shlex.quote(min(str(root), os.path.relpath(root), key=len))} {apply} < {diff}"
        files = sum(repository_of(file) == root for file in change.texts)
        yield Sentence(f"Change {counted(files, 'file')} of the source: ", Code(command))
    if charts := [*change.chart_values]:
        first = folder / values_file(charts[0])
        values = f"the files in {first.parent}/" if charts[1:] else str(first)
        releases = f"{plural(len(charts), 'release', 'releases')} {listed([chart.release for chart in charts], 3)}"
        yield f"Add {values} to the values of Helm {releases}."


def source_caveats(change: SourceChange) -> Iterator[str]:
    """Yield sentences on the fixes that the source of their workload does not take, or that do not work there."""
    groups = dict[tuple[bool, str], list[str]]()
    for edit in (edit for edit in change.edits if not edit.lacks_source):
        for omission in edit.omissions:
            groups.setdefault((bool(edit.places), str(omission)), []).append(str(edit.workload))
    for (is_partial, reason), names in sorted(groups.items()):
        yield f"{'Partly' if is_partial else 'Not'} written at the source for {listed(names, 3)}: {reason}."
    if change.other_environments:
        yield f"The other environments render as before: {listed(change.other_environments, 3)}."
    elif files := [describe_place(Place(file)) for file in change.referenced_files]:
        yield f"Check whether other overlays or clusters use {list_whole_names(files, MAX_FILES_WIDTH)}."
    if change.verification and (unfixed := change.verification.unfixed):
        yield f"With the edited source alone, {listed(unfixed, 3)} can still go down."


def describe_previews(change: SourceChange) -> Iterator[str]:
    """Yield a sentence on the patches to releases whose source is not in the input, if there are any."""
    if releases := [*dict.fromkeys(edit.release.label for edit in change.edits if edit.lacks_source and edit.release)]:
        names = counted(len(releases), "release") if releases[2:] else listed(releases)
        yield (
            f"{PATCHES}/ is only a preview for {names}: an upgrade or sync would undo or reject it. "
            f"See {SUMMARY}, or add the chart or repository with -f."
        )
