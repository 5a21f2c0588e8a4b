"""The history of a suite's metrics: a JSON Lines file with one line per commit."""

import json
from collections.abc import Sequence
from datetime import UTC
from pathlib import Path

from msgspec import DecodeError, Struct, to_builtins
from msgspec.json import decode
from msgspec.structs import replace

from gxsim.commands.studies.bench.bench_measurement import CaseMeasurement
from gxsim.errors import Argument, ScenarioError
from gxsim.util.atomic_write import write_file
from gxsim.util.file_formats import BENCH_HISTORY_FORMAT
from gxsim.util.git_commit import find_commit
from gxsim.version import VERSION


class _Header(Struct):
    format: int | None = None


class HistoryEntry(Struct, kw_only=True, frozen=True):
    """The metrics of each case at one *commit*. Its *date* is in UTC, or None if git does not know the commit."""

    commit: str
    date: str | None = None
    suite: str
    gxsim: str = VERSION
    format: int = BENCH_HISTORY_FORMAT.version
    cases: dict[str, dict[str, int | float]]  # integers stay integers when the file is rewritten


def make_entry(
    suite: str, measured: Sequence[CaseMeasurement], commit: str, *, date: str | None = None
) -> HistoryEntry:
    """Build the history entry for the cases *measured* at *commit*."""
    return HistoryEntry(commit=commit, date=date, suite=suite, cases={case.name: case.all_figures for case in measured})


def commit_and_date(folder: Path, name: str = "") -> tuple[str, str | None]:
    """Return the hash and UTC date of the commit *name*, or of HEAD, in the repository around *folder*.

    A *name* that git does not know is returned as it is, without a date. Raises ScenarioError if there is neither a
    name nor a HEAD.
    """
    if commit := find_commit(folder, name or "HEAD"):
        return commit.hash, commit.made.astimezone(UTC).isoformat()
    if name:
        return name, None
    problem = f"no git commit found in {folder}; name this run with "
    raise ScenarioError(Argument("history"), problem, Argument("commit", "NAME"))


def read_history(path: Path, suite: str) -> list[HistoryEntry]:
    """Read the benchmark history of *suite* from *path*, merged by commit; empty if the file does not exist.

    Raises ScenarioError if the file is unreadable, or a line is malformed or belongs to another suite.
    """
    try:
        lines = path.read_bytes().splitlines() if path.exists() else []
    except OSError as error:
        raise ScenarioError(str(path), f"cannot be read: {error.strerror}") from None
    entries: list[HistoryEntry] = []
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        try:
            BENCH_HISTORY_FORMAT.check(decode(line, type=_Header).format, f"{path}:{number}")
            entry = decode(line, type=HistoryEntry)
        except (DecodeError, UnicodeDecodeError) as error:
            problem = f"expected a line that gxsim bench --history writes ({error}); repair it, or name another file"
            raise ScenarioError(f"{path}:{number}", problem) from None
        if entry.suite != suite:
            problem = f"belongs to suite {entry.suite!r}, not {suite!r}; name another file"
            raise ScenarioError(f"{path}:{number}", problem)
        entries.append(entry)
    return merge_by_commit(entries)


def merge_by_commit(entries: Sequence[HistoryEntry]) -> list[HistoryEntry]:
    """Merge *entries* into one per commit, keeping the latest metrics of each case.

    They are sorted oldest first if all have a date, and otherwise keep their order.
    """
    merged: dict[str, HistoryEntry] = {}
    for entry in entries:
        earlier = merged.get(entry.commit, entry)
        merged[entry.commit] = replace(entry, cases=earlier.cases | entry.cases)
    has_dates = all(entry.date for entry in merged.values())
    return sorted(merged.values(), key=lambda entry: entry.date or "") if has_dates else [*merged.values()]


def write_history(path: Path, entries: Sequence[HistoryEntry]) -> None:
    """Overwrite *path* with *entries*. Raises ScenarioError if it is not writable."""
    write_file(path, (json.dumps(to_builtins(entry)).encode() + b"\n" for entry in entries))
