"""Read and validate Suite and BenchSuite documents."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple

from msgspec import Struct

from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import read_fields, suggest_name
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.typed_values import read_typed
from gxsim.loader.scenario.kinds import check_header
from gxsim.model.spec.suite import (
    BENCH_SUITE,
    RULE_IDS,
    SUITE,
    TOLERATED,
    UNAVAILABLE,
    BenchSuite,
    is_target,
    read_expectation,
    with_current_names,
)


class SuiteFile(NamedTuple):
    """A *suite* used for its expectations and exceptions, with its *document* for error locations."""

    suite: BenchSuite
    document: Document

    @property
    def relaxes(self) -> bool:
        """True if an outage that meets its targets is no longer a problem. A BenchSuite only adds conditions."""
        return self.document.kind == SUITE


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
    check_header(document, BENCH_SUITE if document.kind == BENCH_SUITE else SUITE)
    suite: BenchSuite = read_fields(BenchSuite, document, ("spec",))
    names = [case.name for case in suite.cases]
    for i, case in enumerate(suite.cases):
        if names.index(case.name) != i:
            raise document.error(("spec", "cases", i, "name"), f"{case.name!r} is the name of another case already")
        if bool(case.files) == bool(case.trace_nodes and case.trace_pods):
            raise document.error(("spec", "cases", i), "expected either files, or traceNodes and tracePods")
        _check_tolerance(document, case.tolerance, ("spec", "cases", i, "tolerance"))
        _check_expectations(document, case.expect, ("spec", "cases", i, "expect"))
    _check_tolerance(document, suite.tolerance, ("spec", "tolerance"))
    _check_expectations(document, suite.expect, ("spec", "expect"))
    for i, exception in enumerate(suite.exceptions):
        if not any(fnmatchcase(rule, exception.rule) for rule in RULE_IDS):
            problem = f"unknown rule {exception.rule!r}; {suggest_name(exception.rule, sorted(RULE_IDS))}"
            raise document.error(("spec", "exceptions", i, "rule"), problem)
    metadata = read_typed(_Metadata, document, document.value.get("metadata") or {}, ("metadata",))
    return replace(suite, name=str(metadata.name or Path(document.file).stem))


def _check_tolerance(document: Document, tolerance: Mapping[str, float], path: tuple[str | int, ...]) -> None:
    for metric in with_current_names(tolerance):
        if metric not in TOLERATED:
            raise document.error((*path, metric), f"unknown metric; {suggest_name(metric, TOLERATED)}")


def _check_expectations(document: Document, texts: Sequence[str], path: tuple[str | int, ...]) -> None:
    """Raise an error for the first of *texts* that is no valid expectation. *path* locates the list in *document*."""
    for position, text in enumerate(texts):
        try:
            expectation = read_expectation(text)
        except ValueError as error:
            raise document.error((*path, position), str(error)) from None
        needs_bound = expectation.measure == UNAVAILABLE and (document.kind == SUITE or expectation.failure)
        if needs_bound and not is_target(expectation):
            raise document.error((*path, position), "expected an upper bound, such as < 2m or == 0s")
