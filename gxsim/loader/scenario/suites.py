"""Read and validate Suite and BenchSuite documents."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import date
from fnmatch import fnmatchcase
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from msgspec import Struct

from gxsim.errors import ScenarioError, raise_all
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import read_fields, suggest_name
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.repair import FieldPath
from gxsim.loader.files.typed_values import read_typed
from gxsim.loader.scenario.kinds import collect_header_errors
from gxsim.model.spec.suite import (
    BENCH_SUITE,
    RULE_IDS,
    SUITE,
    TOLERATED,
    UNAVAILABLE,
    BenchSuite,
    is_target,
    read_expectation,
)
from gxsim.util.git_commit import find_commit
from gxsim.util.memory_files import is_live
from gxsim.util.nested_fields import list_at, mapping_at


class SuiteFile(NamedTuple):
    """A *suite* used for its expectations and exceptions, with its *document* for error locations."""

    suite: BenchSuite
    document: Document

    @property
    def relaxes(self) -> bool:
        """True if an outage that meets its targets is no longer a problem. A BenchSuite only adds conditions."""
        return self.document.kind == SUITE


def find_expiry_day(files: Iterable[SuiteFile], *, uses_today: bool) -> date | None:
    """Return the date against which the exceptions in *files* expire, or None if a file is in no git repository.

    That is the date of the HEAD commit, so that a later rerun gives the same result. For a live cluster, or with
    *uses_today*, it is today.
    """
    folders = {Path(file.document.file).parent for file in files if file.suite.exceptions}
    if not folders or uses_today or is_live():
        return date.today()
    commits = list(filter(None, map(find_commit, folders)))
    return max(commit.made.date() for commit in commits) if len(commits) == len(folders) else None


def read_suite_file(path: str | Path) -> SuiteFile:
    """Read the suite at *path* along with its document. Raises ScenarioError if it is invalid."""
    document = read_one(path)
    return SuiteFile(parse_suite(document), document)


class _Metadata(Struct):
    name: str | int | None = None


def read_suite(path: str | Path) -> BenchSuite:
    """Read the suite at *path*. Raises ScenarioError with the file, line and field of any problem."""
    return parse_suite(read_one(path))


def parse_suite(document: Document) -> BenchSuite:
    """Decode and validate the suite in *document*. Raises ScenarioError if it is invalid."""
    errors = collect_header_errors(document, BENCH_SUITE if document.kind == BENCH_SUITE else SUITE)
    with errors:
        metadata = read_typed(_Metadata, document, document.value.get("metadata") or {}, ("metadata",))
    with errors:
        suite: BenchSuite = read_fields(BenchSuite, document, ("spec",))
        raise_all(_find_case_errors(document, suite))
    raise_all(chain(errors.errors, _find_name_errors(document)))
    return replace(suite, name=str(metadata.name or Path(document.file).stem))


def _find_case_errors(document: Document, suite: BenchSuite) -> Iterator[ScenarioError]:
    names = [case.name for case in suite.cases]
    for i, case in enumerate(suite.cases):
        if names.index(case.name) != i:
            yield document.error(("spec", "cases", i, "name"), f"{case.name!r} is the name of another case already")
        if bool(case.files) == bool(case.trace_nodes and case.trace_pods):
            yield document.error(("spec", "cases", i), "expected either files, or traceNodes and tracePods")


def _find_name_errors(document: Document) -> Iterator[ScenarioError]:
    """Check the metrics, expectations and rules as written, so that an invalid field beside them hides nothing."""
    spec = document.value["spec"]
    parts: list[tuple[FieldPath, Any]] = [(("spec",), spec)]
    parts += [(("spec", "cases", i), case) for i, case in enumerate(list_at(spec, "cases"))]
    for path, part in parts:
        for metric in mapping_at(part, "tolerance"):
            if metric not in TOLERATED:
                yield document.error((*path, "tolerance", metric), f"unknown metric; {suggest_name(metric, TOLERATED)}")
        for i, text in enumerate(list_at(part, "expect")):
            if isinstance(text, str) and (problem := _find_expectation_problem(text, document.kind)):
                yield document.error((*path, "expect", i), problem)
    for i, exception in enumerate(list_at(spec, "exceptions")):
        pattern = exception.get("rule") if isinstance(exception, dict) else None
        if isinstance(pattern, str) and not any(fnmatchcase(rule, pattern) for rule in RULE_IDS):
            problem = f"unknown rule {pattern!r}; {suggest_name(pattern, sorted(RULE_IDS))}"
            yield document.error(("spec", "exceptions", i, "rule"), problem)


def _find_expectation_problem(text: str, kind: str) -> str:
    """Say why *text* is no valid expectation in a document of this *kind*, or return ""."""
    try:
        expectation = read_expectation(text)
    except ValueError as error:
        return str(error)
    needs_bound = expectation.measure == UNAVAILABLE and (kind == SUITE or expectation.failure)
    return "expected an upper bound, such as < 2m or == 0s" if needs_bound and not is_target(expectation) else ""
