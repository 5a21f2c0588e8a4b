"""Read Scenario, Model and Placement documents strictly, and find the bundled scenarios.

A fault may start at a time of day, such as ``at: 2:30 pm``. Only am or pm marks one, because ``2:30`` could be a
duration. A Model that only lists dependencies (``needs``) extends the main Model instead of replacing it.
"""

import dataclasses
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from functools import cache
from importlib import resources
from pathlib import Path
from typing import Any

from gxsim.errors import ErrorCollector, ScenarioError, combine_errors
from gxsim.loader.files.documents import Document, split_path
from gxsim.loader.files.fields import read_fields, suggest_name
from gxsim.loader.files.files import STDIN
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.size_limits import check_steps
from gxsim.model.base.fields import python_names
from gxsim.model.spec.dependencies import LocatedNeed
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import Placement
from gxsim.model.spec.plan import KIND as PLAN
from gxsim.model.spec.plan import Plan
from gxsim.model.spec.scenario import Scenario
from gxsim.model.spec.suite import BENCH_SUITE, SUITE, BenchSuite
from gxsim.util.nested_fields import mapping_at
from gxsim.util.units import DAY_S, parse_time_of_day_s

_AM_PM_TIME = re.compile(r"[\d:]+\s*[ap]m", re.ASCII | re.IGNORECASE)


def _resolve_times_of_day(scenario: Document, errors: ErrorCollector) -> Document:
    """Replace each time-of-day ``at`` with the offset until the clock first shows it, or with 0 on *errors*."""
    spec = scenario.value["spec"]
    if not isinstance(spec, dict) or not isinstance(spec.get("faults"), list):
        return scenario
    faults = [_with_offset(fault, index, scenario, errors) for index, fault in enumerate(spec["faults"])]
    return scenario.with_value({**scenario.value, "spec": {**spec, "faults": faults}})


def _with_offset(fault: Any, index: int, scenario: Document, errors: ErrorCollector) -> Any:
    """Return *fault* with a time-of-day ``at`` converted to seconds from the start.

    *index* is its position, for errors.
    """
    at = fault.get("at") if isinstance(fault, dict) else None
    if not isinstance(at, str) or not _AM_PM_TIME.fullmatch(at.strip()):
        return fault
    path, spec = ("spec", "faults", index, "at"), scenario.value["spec"]
    after_s = 0
    with errors:
        if "clock" not in spec:
            problem = f"{at!r} is a time of day, but the scenario has no clock; add one, such as clock: '09:00'"
            raise scenario.error(path, f"{problem}, or use an offset from the start, such as 5m")
        after_s = _clock_s(at, scenario, path) - _clock_s(spec["clock"], scenario, ("spec", "clock"))
    return {**fault, "at": f"{after_s % DAY_S}s"}


def _clock_s(text: object, scenario: Document, path: tuple[str | int, ...]) -> int:
    """Parse a time of day into seconds since midnight. Raises ScenarioError at *path*."""
    try:
        return parse_time_of_day_s(str(text))
    except ValueError as error:
        raise scenario.error(path, str(error)) from None


API_VERSION = "gxsim/v1alpha1"
CLUSTER = "gx"  # the bundled cluster itself, without a fault
BUNDLED_SUITE = f"{CLUSTER}/suite"  # the recovery targets of that cluster
BEFORE = f"{CLUSTER}/before/"  # name prefix of the state on the day before an incident
BEFORE_FOLDER = "gx/overlays/history/day-before"
KINDS = {"Scenario": Scenario, "Model": Model, "Placement": Placement}
HEADER_FIELDS = ("apiVersion", "kind", "metadata", "spec")
_SPECS = {**KINDS, SUITE: BenchSuite, BENCH_SUITE: BenchSuite, PLAN: Plan}


@cache
def bundled_folder() -> Path:
    """Return the folder of the bundled scenarios, in the installed package or in a checkout."""
    packaged = Path(str(resources.files("gxsim"))) / "scenarios"
    return packaged if packaged.is_dir() else packaged.parent.parent / "scenarios"


def find_scenario(path: str | Path) -> Path:
    """Return the scenario file for a path or bundled name. Raises ScenarioError with a suggestion."""
    file = Path(path)
    if file.is_file() or str(path) == STDIN:
        return file
    if bundled_file := bundled_files().get(str(path)):
        return bundled_file
    raise ScenarioError(str(path), f"no such scenario file or bundled scenario; {suggest_scenario(path)}")


def bundled_files() -> dict[str, Path]:
    """Map each bundled name to its file: the example cluster, its scenarios, and its state before each incident.

    The last group is not in ``scenario_names``.
    """
    files = {name: bundled_folder() / f"{Path(name).name}.yaml" for name in (CLUSTER, *scenario_names())}
    return files | {BEFORE + file.stem: file for file in sorted((bundled_folder() / BEFORE_FOLDER).glob("[0-9]*.yaml"))}


def bundled_suite() -> Path:
    """Return the file of the Suite for the example cluster."""
    return bundled_folder() / f"{BUNDLED_SUITE}.yaml"


def suggest_scenario(name: str | Path) -> str:
    """Return an error hint with the bundled names that resemble *name*."""
    days = [candidate for candidate in bundled_files() if candidate.startswith(BEFORE)]
    return suggest_name(name, days if str(name).startswith(BEFORE) else scenario_names())


def scenario_names() -> list[str]:
    """Return the sorted names of the bundled scenarios. NAME.yaml is called ``gx/NAME``."""
    return sorted(f"gx/{file.stem}" for file in bundled_folder().glob("*.yaml") if file.stem != CLUSTER)


def bundled_name(path: str | Path) -> str:
    """Return the bundled name of the file at *path*, or "" if it is not a bundled scenario."""
    file = Path(path).resolve()
    if file == bundled_suite().resolve():
        return BUNDLED_SUITE
    if file.parent == (bundled_folder() / BEFORE_FOLDER).resolve() and BEFORE + file.stem in bundled_files():
        return BEFORE + file.stem
    if file.parent != bundled_folder().resolve() or file.suffix != ".yaml":
        return ""
    return file.stem if file.stem == CLUSTER else f"{CLUSTER}/{file.stem}"


def incident_names() -> list[str]:
    """Return the names of the bundled scenarios that replay a recorded incident. They start with its date."""
    return [name for name in scenario_names() if re.match(r"gx/\d{4}-\d\d-\d\d-", name)]


def scenario_questions() -> dict[str, str]:
    """Return the question of each bundled scenario by name, without reading the files that it references."""
    return {name: read_kind(read_one(find_scenario(name)), "Scenario").question for name in scenario_names()}


def read_kind(document: Document, kind: str) -> Any:
    """Decode *document* as a Scenario, Model or Placement (*kind*). Raises ScenarioError with file, line and path."""
    errors = collect_header_errors(document, kind)
    metadata = document.value.get("metadata") or {}
    if not isinstance(metadata, dict) or set(metadata) - {"name"}:
        errors.add(document.error(("metadata",), "metadata must contain only a name"))
    with errors:
        if kind == "Scenario":
            check_steps(document)
            document = _resolve_times_of_day(document, errors)
        result = read_fields(KINDS[kind], document, ("spec",))
    errors.raise_if_any()
    return dataclasses.replace(result, name=str(metadata.get("name") or Path(document.file).stem))


@contextmanager
def locate_errors(*documents: Document) -> Iterator[None]:
    """Add file and line to errors raised in this context about a field of one of the gxsim *documents*."""
    try:
        yield
    except ScenarioError as error:
        located = tuple(_locate(part, documents) for part in error.errors)
        if located == error.errors:
            raise
        raise combine_errors(located) from None


def _locate(error: ScenarioError, documents: Iterable[Document]) -> ScenarioError:
    path = [] if ":" in error.path else split_path(error.path)
    for document in documents:
        if path and path[0] in python_names(KINDS[document.value["kind"]]):
            return document.error(("spec", *path), error.problem)
    return error


@contextmanager
def attribute_errors_to(scenario: Document, field: str) -> Iterator[None]:
    """Attribute whole-file errors raised in this context to the *field* of *scenario* that references the file."""
    try:
        yield
    except ScenarioError as error:
        if ":" in error.path:
            raise
        raise scenario.error(("spec", field), str(error)) from None


def check_header(document: Document, kind: str) -> None:
    """Raise ScenarioError unless *document* is a gxsim file of this *kind* with a ``spec``."""
    collect_header_errors(document, kind).raise_if_any()


def collect_header_errors(document: Document, kind: str) -> ErrorCollector:
    """Return the errors outside ``spec``. Raise them if *document* has no ``spec`` of this *kind* to check next."""
    value, errors = document.value, ErrorCollector()
    if not isinstance(value, dict):
        raise document.error((), f"expected a {kind} (apiVersion: {API_VERSION}), got {type(value).__name__}")
    for name, expected in (("apiVersion", API_VERSION), ("kind", kind)):
        if value.get(name) != expected:
            errors.add(document.error((name,), f"expected {expected!r}, got {value.get(name)!r}"))
            if document.kind != kind:
                errors.raise_if_any()
    spec_fields = python_names(_SPECS[kind]) if kind in _SPECS else {}
    unknown = [name for name in value if name not in HEADER_FIELDS]
    for name in unknown:
        hint = "move it under spec" if name in spec_fields else suggest_name(name, HEADER_FIELDS)
        errors.add(document.key_error((name,), f"unknown field; {hint}"))
    if "spec" not in value:
        if not unknown:
            errors.add(document.error((), "missing field 'spec'"))
        errors.raise_if_any()
    return errors


def has_only_dependencies(document: Document) -> bool:
    """Return True if the Model in *document* has only ``needs``, as ``gxsim graph -o yaml`` prints."""
    return mapping_at(document.value, "spec").keys() == {"needs"}


def with_dependencies_from(model: Model, documents: Iterable[Document]) -> Model:
    """Return *model* with the ``needs`` of all Models in *documents*, each with its location. Raises ScenarioError."""
    needs = [
        LocatedNeed(**asdict(need), at=document.describe_location(("spec", "needs", index)))
        for document in documents
        if document.value["spec"].get("needs")
        for index, need in enumerate(read_kind(document, "Model").needs)
    ]
    return replace(model, needs=tuple(needs))
