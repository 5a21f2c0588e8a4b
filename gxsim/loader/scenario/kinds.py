"""Scenario, Model and Placement: gxsim's own kinds, read strictly; and the scenarios that come with gxsim."""

import dataclasses
import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from importlib import resources
from pathlib import Path
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import STDIN, Document, read_one, steps
from gxsim.loader.files.fields import read_fields, unknown_name
from gxsim.loader.files.size_limits import check_steps
from gxsim.loader.scenario.times_of_day import with_times_from_start
from gxsim.model.base.fields import python_names
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import Placement
from gxsim.model.spec.scenario import Scenario

API_VERSION = "gxsim/v1alpha1"
CLUSTER = "gx"  # the bundled cluster itself, without a fault
BEFORE = f"{CLUSTER}/before/"  # begins the name of the state on the day before an incident
BEFORE_FOLDER = "gx/overlays/history/day-before"
KINDS = {"Scenario": Scenario, "Model": Model, "Placement": Placement}


@cache
def bundled() -> Path:
    """The folder of the scenarios that come with gxsim: in the wheel, or in a checkout."""
    packaged = Path(str(resources.files("gxsim"))) / "scenarios"
    return packaged if packaged.is_dir() else packaged.parent.parent / "scenarios"


def find_scenario(path: str | Path) -> Path:
    """The file that *path* means; raises ScenarioError with the nearest bundled name."""
    file = Path(path)
    if file.is_file() or str(path) == STDIN:
        return file
    if found := bundled_files().get(str(path)):
        return found
    raise ScenarioError(str(path), f"no such scenario file or bundled scenario; {unknown_scenario(path)}")


def bundled_files() -> dict[str, Path]:
    """The file of each bundled name: the cluster, its scenarios, and the unlisted days before incidents."""
    files = {name: bundled() / f"{Path(name).name}.yaml" for name in (CLUSTER, *scenario_names())}
    return files | {BEFORE + file.stem: file for file in sorted((bundled() / BEFORE_FOLDER).glob("[0-9]*.yaml"))}


def unknown_scenario(name: str | Path) -> str:
    """The words on the bundled names that *name* may mean."""
    days = [one for one in bundled_files() if one.startswith(BEFORE)]
    return unknown_name(name, days if str(name).startswith(BEFORE) else scenario_names())


def scenario_names() -> list[str]:
    """Names of the bundled scenarios, sorted: ``gx/NAME`` for the file NAME.yaml about the cluster in ``gx/``."""
    return sorted(f"gx/{file.stem}" for file in bundled().glob("*.yaml") if file.stem != CLUSTER)


def bundled_name(path: str | Path) -> str:
    """The name of the bundled scenario in the file at *path*; empty for any other."""
    file = Path(path).resolve()
    if file.parent == (bundled() / BEFORE_FOLDER).resolve() and BEFORE + file.stem in bundled_files():
        return BEFORE + file.stem
    if file.parent != bundled().resolve() or file.suffix != ".yaml":
        return ""
    return file.stem if file.stem == CLUSTER else f"{CLUSTER}/{file.stem}"


def incident_names() -> list[str]:
    """Names of the bundled scenarios that play a recorded incident, by the date that they begin with."""
    return [name for name in scenario_names() if re.match(r"gx/\d{4}-\d\d-\d\d-", name)]


def questions() -> dict[str, str]:
    """The question of each bundled scenario by its name; nothing that a scenario refers to is read."""
    return {name: read_kind(read_one(find_scenario(name)), "Scenario").question for name in scenario_names()}


def read_kind(document: Document, kind: str) -> Any:
    """The Scenario, Model or Placement (*kind*) of a document; raises ScenarioError with file, line and path."""
    check_header(document, kind)
    metadata = document.value.get("metadata") or {}
    if not isinstance(metadata, dict) or set(metadata) - {"name"}:
        raise document.error(("metadata",), "metadata must contain only a name")
    if kind == "Scenario":
        check_steps(document)
    result = read_fields(KINDS[kind], with_times_from_start(document) if kind == "Scenario" else document, ("spec",))
    return dataclasses.replace(result, name=str(metadata.get("name") or Path(document.file).stem))


@contextmanager
def located(*documents: Document) -> Iterator[None]:
    """Errors about a field of *documents* of gxsim that turn up within get its file and line."""
    try:
        yield
    except ScenarioError as error:
        path = [] if ":" in error.path else steps(error.path)
        for document in documents:
            if path and path[0] in python_names(KINDS[document.value["kind"]]):
                raise document.error(("spec", *path), error.problem) from None
        raise


@contextmanager
def named_in(scenario: Document, field: str) -> Iterator[None]:
    """Errors about a whole file, which *field* of *scenario* names, that turn up within get the place of the name."""
    try:
        yield
    except ScenarioError as error:
        if ":" in error.path:
            raise
        raise scenario.error(("spec", field), str(error)) from None


def check_header(document: Document, kind: str) -> None:
    """Raise ScenarioError unless *document* is a gxsim file of this *kind* with a ``spec``."""
    value = document.value
    if not isinstance(value, dict):
        raise document.error((), f"expected a {kind} (apiVersion: {API_VERSION}), got {type(value).__name__}")
    for name, expected in (("apiVersion", API_VERSION), ("kind", kind)):
        if value.get(name) != expected:
            raise document.error((name,), f"expected {expected!r}, got {value.get(name)!r}")
    known = ("apiVersion", "kind", "metadata", "spec")
    for name in value:
        if name not in known:
            raise document.error((name,), f"unknown field; {unknown_name(name, known)}")
    if "spec" not in value:
        raise document.error((), "missing field 'spec'")
