"""Report the releases that could not be rendered, so that ``check`` and ``diff`` never pass what they did not see."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from textwrap import shorten

from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import ERROR, UNRENDERED, Finding, Key, qualified_name
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause
from gxsim.model.base.notes import Note, NoteCode
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

MAX_NAMED_FILES = 3
MAX_ERROR_LENGTH = 240  # of a tool's error, outside -v


def group_by_release(entries: Iterable[Unrendered]) -> dict[Key, list[Unrendered]]:
    """Group *entries* by their HelmRelease, Application or other release."""
    return dict(group_by(entries, lambda entry: entry.key))


def find_changed(old: Sequence[Unrendered], new: Sequence[Unrendered]) -> list[Unrendered]:
    """Return the entries of the releases that a change adds, edits or removes, as on the *new* side if possible.

    A release also counts as edited if it could read a changed file. Its entries have those files of both sides.
    """
    before, after = group_by_release(old), group_by_release(new)

    def digests(releases: Mapping[Key, list[Unrendered]], key: Key) -> set[str]:
        return {entry.digest for entry in releases.get(key, ())}

    changed = list[Unrendered]()
    for key in after | before:
        files = {file for side in (before, after) for entry in side.get(key, ()) for file in entry.changed_files}
        if files or digests(before, key) != digests(after, key):
            changed += [replace(entry, changed_files=tuple(sorted(files))) for entry in after.get(key) or before[key]]
    return changed


def unrendered_findings(entries: Iterable[Unrendered]) -> Iterator[Finding]:
    """Yield an error for each release among *entries*. Its verdict is UNKNOWN."""
    for key, (first, *others) in group_by_release(entries).items():
        name, fix = qualified_name(key), first.cause.fix
        files = [file for file in first.changed_files if file != first.file]
        message = f"not rendered, but may read {listed(files, MAX_NAMED_FILES)}" if files else "not rendered"
        problem = f"not rendered, but may read {listed(files, 1)}" if files else f"not rendered ({first.cause.problem})"
        if first.cause is UnrenderedCause.RENDER_FAILED:
            message, problem = "not rendered", shorten(first.problem, MAX_ERROR_LENGTH, placeholder=" …")
        yield Finding(
            object=name,
            rule=UNRENDERED,
            severity=ERROR,
            after="not rendered",
            message=message,
            why="; ".join(dict.fromkeys(entry.problem for entry in (first, *others))),
            summary=f"{first.subject} could not be rendered",
            problem=problem,
            fix=f"{fix[0].upper()}{fix[1:]}, or accept the gap with --allow-unrendered",
            effect=Verdict.UNKNOWN,
            cause=key,
            target_namespace=first.target_namespace,
            location=FileLine(first.file, first.line),
        )


def demote_unrendered_notes(notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return *notes* without the loader's count of unrendered releases, which the reports word themselves."""
    return tuple(note for note in notes if not (note.code is NoteCode.UNRENDERED and note.first))


def with_file_names(entries: Iterable[Unrendered], rename: Callable[[str], str]) -> tuple[Unrendered, ...]:
    """Return *entries* with the file names that *rename* gives."""
    return tuple(replace(entry, file=rename(entry.file)) for entry in entries)
