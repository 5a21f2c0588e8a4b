"""The figures of a suite over commits: a file of JSON Lines, with one line for each commit."""

import json
from collections.abc import Sequence
from datetime import UTC
from pathlib import Path

from msgspec import DecodeError, Struct, to_builtins
from msgspec.json import decode
from msgspec.structs import replace

from gxsim.analysis.review.bench import Measured
from gxsim.analysis.review.source.repository import commit_of
from gxsim.analysis.review.suite.suite import with_present_names
from gxsim.errors import Argument, ScenarioError
from gxsim.util.atomic_write import write_file
from gxsim.util.file_formats import BENCH_HISTORY_FORMAT
from gxsim.version import VERSION


class _Header(Struct):
    format: int | None = None


class Entry(Struct, kw_only=True, frozen=True):
    """The figures by case at one *commit*, whose *date* is in UTC; None: git does not know it."""

    commit: str
    date: str | None = None
    suite: str
    gxsim: str = VERSION
    format: int = BENCH_HISTORY_FORMAT.version
    cases: dict[str, dict[str, int | float]]  # whole numbers are written again as they were


def entry_of(suite: str, measured: Sequence[Measured], commit: str, *, date: str | None = None) -> Entry:
    """The line for *measured*."""
    return Entry(commit=commit, date=date, suite=suite, cases={case.name: case.all_figures for case in measured})


def commit_and_date(folder: Path, name: str = "") -> tuple[str, str | None]:
    """Hash and date of the commit *name*, or of HEAD, in the repository around *folder*; raises ScenarioError.

    A *name* that git does not know stands as it is.
    """
    if commit := commit_of(folder, name or "HEAD"):
        return commit.hash, commit.made.astimezone(UTC).isoformat()
    if name:
        return name, None
    problem = f"no git commit found in {folder}; name this run with "
    raise ScenarioError(Argument("history"), problem, Argument("commit", "NAME"))


def read_history(path: Path, suite: str) -> list[Entry]:
    """The lines of *path*, none if it is not there yet; raises ScenarioError for one that is not of *suite*."""
    try:
        lines = path.read_bytes().splitlines() if path.exists() else []
    except OSError as error:
        raise ScenarioError(str(path), f"cannot be read: {error.strerror}") from None
    entries: list[Entry] = []
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        try:
            BENCH_HISTORY_FORMAT.check(decode(line, type=_Header).format, f"{path}:{number}")
            entry = decode(line, type=Entry)
        except (DecodeError, UnicodeDecodeError) as error:
            problem = f"expected a line that gxsim bench --history writes ({error}); repair it, or name another file"
            raise ScenarioError(f"{path}:{number}", problem) from None
        if entry.suite != suite:
            problem = f"belongs to suite {entry.suite!r}, not {suite!r}; name another file"
            raise ScenarioError(f"{path}:{number}", problem)
        cases = {name: with_present_names(figures) for name, figures in entry.cases.items()}
        entries.append(replace(entry, cases=cases))
    return by_commit(entries)


def by_commit(entries: Sequence[Entry]) -> list[Entry]:
    """One of *entries* for each commit, with the last figures of each case; the oldest first where all have a date."""
    merged: dict[str, Entry] = {}
    for entry in entries:
        earlier = merged.get(entry.commit, entry)
        merged[entry.commit] = replace(entry, cases=earlier.cases | entry.cases)
    has_dates = all(entry.date for entry in merged.values())
    return sorted(merged.values(), key=lambda entry: entry.date or "") if has_dates else [*merged.values()]


def write_history(path: Path, entries: Sequence[Entry]) -> None:
    """Write *entries* in place of what *path* has; raises ScenarioError."""
    write_file(path, (json.dumps(to_builtins(entry)).encode() + b"\n" for entry in entries))
