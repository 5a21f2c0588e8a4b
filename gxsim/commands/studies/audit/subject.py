"""The input that claims are tested against, with a cache for everything computed from it."""

import os
import shlex
from collections.abc import Callable, Hashable, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fixes.edits.edits import Change
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import resolve_case
from gxsim.loader.case import Case
from gxsim.loader.files.reader import read_one
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.scenario.bases import has_manifests, load_layers
from gxsim.loader.scenario.kinds import bundled_name, find_scenario


class AuditSubject:
    """The cluster in *paths*, after *changes*. It is loaded on first use."""

    def __init__(self, paths: Sequence[str | Path], loading: LoadOptions | None = None, changes: Sequence[Change] = ()):
        self.paths, self._loading, self._changes = paths, loading or LoadOptions(), changes
        self._cache: dict[tuple[Hashable, ...], Any] = {}

    @cached_property
    def case(self) -> Case:
        case = resolve_case(self.paths, self._loading)
        return apply_changes(case, self._changes, self._loading.variables, strict=self._loading.strict)

    @cached_property
    def placed(self) -> Placed:
        """The cluster at the start, as ``gxsim place`` reports it."""
        return place_case(self.case)

    @property
    def name(self) -> str:
        """The input files, as a command line would name them."""
        return ", ".join(map(_short_name, self.paths))

    def cached[T](self, compute: Callable[..., T], *arguments: Hashable) -> T:
        """Return ``compute(self, *arguments)``, computing it only on the first call."""
        key = compute, *arguments
        if key not in self._cache:
            self._cache[key] = compute(self, *arguments)
        return self._cache[key]

    def peek[T](self, compute: Callable[..., T]) -> T | None:
        """Return the cached result of *compute* without arguments, or None if it has not been computed."""
        return self._cache.get((compute,))

    def is_cached(self, compute: Callable[..., Any]) -> bool:
        """Return True if *compute* has a cached result, for any arguments."""
        return any(key[0] is compute for key in self._cache)

    def with_scenario(self, scenario: str | Path) -> AuditSubject:
        """Return this cluster within *scenario*, or the scenario alone if it has its own manifests.

        Raises ScenarioError.
        """
        return self.cached(_in_scenario, os.path.normpath(find_scenario(scenario)))

    def command(self, *words: str) -> str:
        """Build a shell command line: ``gxsim``, *words*, and the options that give it this input."""
        files = (word for path in self.paths for word in ("-f", _short_name(path)))
        changes = (word for change in self._changes for word in (change.flag, change.masked_value))
        return shlex.join(["gxsim", *words, *files, *self._loading.words, *changes])


def _in_scenario(subject: AuditSubject, file: str) -> AuditSubject:
    """Create the subject for the Scenario *file*: alone if it has manifests, otherwise added to *subject*."""
    document = read_one(file)
    if isinstance(document.value, dict) and has_manifests(load_layers(document)):
        return AuditSubject([file], replace(subject._loading, node_shapes=()), subject._changes)
    return AuditSubject([*subject.paths, file], subject._loading, subject._changes)


def _short_name(path: str | Path) -> str:
    return bundled_name(path) or os.path.normpath(path)
