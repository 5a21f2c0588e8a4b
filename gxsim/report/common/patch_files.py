"""Write fixes as files: patches for kubectl, a diff for ``git apply``, and values for Helm."""

import difflib
import json
import os
import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.failures.targets.exception_entries import exception_fields
from gxsim.analysis.fixes.edits.at_source import SourceChange
from gxsim.loader.files.reader import SUGGESTED_PATCH
from gxsim.loader.render.checkout import find_checkout
from gxsim.loader.write_back.editor import BareChart
from gxsim.loader.write_back.shareable_lines import mark_harmless_lines, split_lines
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.model.spec.suite import SUITE, Accepted
from gxsim.report.common.document import API_VERSION
from gxsim.report.text.printable import printable_line
from gxsim.util.output_record import PATCHES, VALUES

EXCEPTIONS_USAGE = """\
# Exceptions proposed by gxsim.
# Each entry accepts a risk until its lastDay. Delete what you would rather fix, and put your own reasons.
# A node-loss entry without maxDowntime accepts an outage until repair.
# Without a target for zones, only --fail-on warning needs the zone-loss entries.
# takesDown lists what may go down with the object. A client that is added later needs to be listed too.
# gxsim ignores this file while its name ends in .proposed. Rename it and add it with -f. It is not for the cluster.
"""
UNIDIFF_ZERO = "--unidiff-zero"
MAX_STEM_LENGTH = 200  # file names are limited to 255 bytes, object names only to 253
CONTEXT_LINES = 3


def patch_files(patches: Iterable[Patch]) -> dict[str, str]:
    """Return the text of each distinct patch by its path in the output folder."""
    files: dict[str, str] = {}
    for patch in {json.dumps(patch.manifest): patch for patch in patches}.values():
        stem = "_".join(filter(None, [patch.namespace, patch.kind.lower(), patch.name, patch.purpose]))
        stem = safe_stem(stem)
        name = f"{stem}_{len(files)}.yaml" if f"{PATCHES}/{stem}.yaml" in files else f"{stem}.yaml"
        verb = ["create", "-f"] if patch.is_new else ["patch", patch.kind.lower(), patch.name, "--patch-file"]
        options = ["--type=merge"] if patch.kind in KEDA_BOUNDS else []  # a custom resource takes no strategic patch
        command = shlex.join(["kubectl", "-n", patch.namespace, *verb, name, *options])
        files[f"{PATCHES}/{name}"] = format_suggestion([*patch.notes, command], dump_yaml(patch.manifest))
    return files


def stage_files(stage: MigrationStage) -> dict[str, str]:
    """Return the text of the files of *stage* by their names in its folder."""
    return {
        file.name: format_suggestion(file.comments, "---\n".join(map(dump_yaml, file.documents)))
        for file in stage.files
    }


def source_files(change: SourceChange) -> dict[str, str]:
    """Return the text of the diffs and values files of *change* by their paths in the output folder."""
    files: dict[str, str] = {}
    for name, root in diff_roots(change).items():
        diffs = _diff_repository(change, root)
        notes = [f"Apply it with git apply {UNIDIFF_ZERO}: lines that may hold credentials are left out."]
        lacks_context = any(diff.lacks_context for diff in diffs)
        files[name] = format_suggestion(notes if lacks_context else [], "".join(diff.text for diff in diffs))
    for chart, values in change.chart_values.items():
        usage = f"Add to the values of release {chart.release}, or pass it to every helm upgrade as the last --values."
        files[values_file(chart)] = format_suggestion([usage], dump_yaml(values))
    return files


def git_apply_options(change: SourceChange, root: Path) -> list[str]:
    """Return the options that ``git apply`` needs for the diff of *change* in the repository *root*."""
    return [UNIDIFF_ZERO] if any(diff.lacks_context for diff in _diff_repository(change, root)) else []


def _diff_repository(change: SourceChange, root: Path) -> list[FileDiff]:
    return [diff_file(file, root, change.texts[file]) for file in sorted(change.texts) if repository_of(file) == root]


def format_suggestion(notes: Iterable[str], body: str) -> str:
    """Return a file with *body* below gxsim's header. Each of *notes* stays one comment, whatever text it quotes."""
    comments = (f"# {printable_line(' '.join(note.split()))}" for note in notes)
    return "\n".join([SUGGESTED_PATCH, *comments, body])


def values_file(chart: BareChart) -> str:
    """Return the path of the values for *chart* in the output folder."""
    return f"{VALUES}/{safe_stem('_'.join(filter(None, [chart.namespace, chart.release])))}.yaml"


def diff_roots(change: SourceChange) -> dict[str, Path]:
    """Map the name of each diff of *change* to the folder in which it applies. Each repository has its own."""
    roots = sorted({repository_of(file) for file in change.texts})
    return {f"source-{number}.diff" if number > 1 else "source.diff": root for number, root in enumerate(roots, 1)}


def repository_of(file: Path) -> Path:
    """Return the Git repository of the resolved *file*; without one, the working directory or the file's folder."""
    if checkout := find_checkout(file.parent):
        return checkout.root
    return Path.cwd().resolve() if file.is_relative_to(Path.cwd().resolve()) else file.parent


def safe_stem(stem: str) -> str:
    """Return *stem* as the name of a file without its suffix."""
    return re.sub(r"[^A-Za-z0-9_.-]", "-", stem)[:MAX_STEM_LENGTH]


def format_proposed_suite(exceptions: Iterable[Accepted]) -> str:
    """Return the text of the file in which ``survive`` and ``check`` propose *exceptions*."""
    spec = {"exceptions": [exception_fields(exception) for exception in exceptions]}
    suite = {"apiVersion": API_VERSION, "kind": SUITE, "metadata": {"name": "accepted-risks"}, "spec": spec}
    return f"{EXCEPTIONS_USAGE}{dump_yaml(suite)}"


class FileDiff(NamedTuple):
    """The diff of one file. With ``lacks_context``, git applies it only with ``--unidiff-zero``."""

    text: str
    lacks_context: bool


class _Change(NamedTuple):
    """The indices of the lines that are removed from the ``old`` text, and of those added to the ``new`` one."""

    old: range
    new: range


def diff_file(file: Path, root: Path, text: str) -> FileDiff:
    """Return the diff that gives *file*, in the repository *root*, the content *text*."""
    name, exists = file.relative_to(root).as_posix(), file.exists()
    old, new = split_lines(file.read_bytes().decode() if exists else ""), split_lines(text)
    is_harmless = mark_harmless_lines(old)
    lines, lacks_context, quoted_until = list[str](), False, 0
    for changes in _group_changes(old, new, is_harmless):
        start, end = changes[0].old.start, changes[-1].old.stop
        leading = _count_context(is_harmless[quoted_until:start][::-1])
        trailing = _count_context(is_harmless[end:])
        lines += _format_hunk(old, new, changes, leading, trailing)
        quoted_until = end + trailing
        # Git anchors a hunk without trailing context at the end of the file, and one that starts with "-1,0" at its
        # beginning. Source: apply_one_fragment in git's apply.c.
        lacks_context |= not trailing and (end < len(old) or (start == end == 1 and not leading))
    if not lines:
        return FileDiff("", lacks_context=False)
    header = f"--- {_quote(f'a/{name}') if exists else '/dev/null'}\n+++ {_quote(f'b/{name}')}\n"
    ended = (line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n" for line in lines)
    return FileDiff(header + "".join(ended), lacks_context)


def _group_changes(old: Sequence[str], new: Sequence[str], is_harmless: Sequence[bool]) -> list[list[_Change]]:
    """Group the changes into hunks. Neighbours share one if all lines between them can be context."""
    hunks = list[list[_Change]]()
    for tag, old_start, old_end, new_start, new_end in difflib.SequenceMatcher(None, old, new).get_opcodes():
        if tag == "equal":
            continue
        change = _Change(range(old_start, old_end), range(new_start, new_end))
        between = is_harmless[hunks[-1][-1].old.stop : old_start] if hunks else ()
        if hunks and len(between) <= 2 * CONTEXT_LINES and all(between):
            hunks[-1].append(change)
        else:
            hunks.append([change])
    return hunks


def _count_context(is_harmless: Sequence[bool]) -> int:
    return sum(takewhile(bool, is_harmless[:CONTEXT_LINES]))


def _format_hunk(
    old: Sequence[str], new: Sequence[str], changes: Sequence[_Change], leading: int, trailing: int
) -> Iterator[str]:
    first, last = changes[0], changes[-1]
    old_lines = range(first.old.start - leading, last.old.stop + trailing)
    new_lines = range(first.new.start - leading, last.new.stop + trailing)
    yield f"@@ -{_format_range(old_lines)} +{_format_range(new_lines)} @@\n"
    position = old_lines.start
    for change in changes:
        yield from (f" {line}" for line in old[position : change.old.start])
        yield from (f"-{old[index]}" for index in change.old)
        yield from (f"+{new[index]}" for index in change.new)
        position = change.old.stop
    yield from (f" {line}" for line in old[position : old_lines.stop])


def _format_range(lines: range) -> str:
    """Format *lines* for the header of a hunk. An empty range is named by the line before it."""
    if len(lines) == 1:
        return str(lines.stop)
    return f"{lines.start + 1 if lines else lines.start},{len(lines)}"


def _quote(name: str) -> str:
    """Quote the file *name* as git does, if it has to be."""
    if name.isprintable() and not any(character in name for character in ' "\\'):
        return name
    return '"' + "".join(map(_escape, name)) + '"'


def _escape(character: str) -> str:
    if character in '"\\':
        return f"\\{character}"
    return character if character.isprintable() else "".join(f"\\{byte:03o}" for byte in os.fsencode(character))
