"""An entry of a profile or of the catalogue, bound to its object. ``remedy_finder`` finds these."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from gxsim.analysis.base.stage import MigrationStage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Claim, Workload
from gxsim.model.k8s.remedy_entry import RemedyEntry
from gxsim.util.sentences import Aside
from gxsim.util.units import listed


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownRemedy:
    """An entry, and the object to which it applies. Equal ones are one task, whichever risk they were found for.

    Attributes
    ----------
    name, target
        The name of the entry, and the resource that it edits or else the workload that it changes.
    defined_with
        The object whose release or file is the place of the change.
    workloads
        Those whose pods it adds or replaces. The first is the one that is written to.
    pvcs
        The PVCs of the first pod of these workloads. With the risk LocalVolume, all that have to move.
    chart, release
        The Helm chart and release of which ``values`` are the values. Without a chart, they are fields of an object.
    is_dependency, alias
        True if another chart includes that one, so that its values are below its alias, or else its name.
    requires
        Another remedy without which it does not help.
    first_steps, conditions
        Clauses for the preconditions that fail, and for those that the input cannot settle.
    checked_with
        The last version that was checked, if the installed one is newer or unknown.
    obstacle
        Why it cannot be simulated, as a clause. It is empty if it can.
    stages, new_workloads
        The files of a migration, and the keys of the workloads that they add.
    unwritten
        Why those files are not fit for a plan, as a clause. It is then not tried, although ``--with`` simulates it.
    """

    name: str
    target: ObjectRef
    entry: RemedyEntry = field(compare=False, repr=False)
    defined_with: ObjectRef = field(compare=False)
    workloads: tuple[Workload, ...] = field(default=(), compare=False, repr=False)
    pvcs: tuple[Claim, ...] = field(default=(), compare=False, repr=False)
    chart: str = field(default="", compare=False)
    release: str = field(default="", compare=False)
    is_dependency: bool = field(default=False, compare=False)
    alias: str = field(default="", compare=False)
    requires: KnownRemedy | None = field(default=None, compare=False)
    first_steps: tuple[str, ...] = field(default=(), compare=False)
    conditions: tuple[str, ...] = field(default=(), compare=False)
    checked_with: str = field(default="", compare=False)
    obstacle: str = field(default="", compare=False)
    stages: tuple[MigrationStage, ...] = field(default=(), compare=False, repr=False)
    new_workloads: tuple[str, ...] = field(default=(), compare=False, repr=False)
    unwritten: str = field(default="", compare=False)

    @property
    def argument(self) -> str:
        """The text after ``--with remedy=``."""
        return f"{self.name}:{self.target}"

    @property
    def values(self) -> Mapping[str, Any]:
        """The keys and values for a person to set, by their dotted paths."""
        values = self.entry.set
        if chart_key := self.entry.chart_keys.get(self.chart):
            values = dict(zip([chart_key], values.values(), strict=True))
        return {self._to_full_key(key): value for key, value in values.items()}

    def _to_full_key(self, key: str) -> str:
        return f"{self.alias or self.chart}.{key}" if self.is_dependency else key

    @property
    def is_patch(self) -> bool:
        """True if setting the ``values`` is all that there is to do, so that a file can carry it out."""
        entry = self.entry
        return not (entry.is_migration or entry.action or entry.append or entry.then or self.first_steps)

    @property
    def action(self) -> str:
        """All steps in their order, with every key and value. It starts in lower case, and has no final full stop."""
        steps = ". Then ".join(filter(None, (*self.first_steps, self._change, self.entry.then)))
        return f"first {steps}" if self.first_steps else steps

    @property
    def remarks(self) -> tuple[str, ...]:
        """The clauses that must accompany the ``action``: its ``conditions``, and the version that was checked."""
        asides = [Aside(f"checked with {self.checked_with}")] if self.checked_with else []
        return (*self.conditions, *asides)

    @property
    def summary(self) -> str:
        """The ``action`` with its ``remarks`` in brackets. A migration is never named without its downside."""
        downside = self.entry.downside if self.entry.is_migration else ""
        remarks = "; ".join(filter(None, (downside, *self.remarks)))
        return f"{self.action} ({remarks})" if remarks else self.action

    @property
    def _change(self) -> str:
        entry, values = self.entry, _format_values(self.values)
        lines = [f"add {line} to {self._to_full_key(key)}" for key, line in entry.append.items()]
        if entry.action:
            action = f"{entry.action} with {values}" if values else entry.action
        elif not values:
            action = f"{lines.pop(0)} in {self._place}"
        elif entry.resource_name and not self.chart and list(self.values) == ["value"]:
            action = f"set {self.target.kind} {self.target} to {_format_value(self.values['value'])}"
        else:
            action = f"set {values} in {self._place}"
        required = [self.requires.action] if self.requires else []
        return ", and ".join([action, *lines, *required])

    @property
    def _place(self) -> str:
        if not self.chart:
            return self.target.with_kind
        if self.is_dependency:
            return f"the values of release {self.release}"
        # It may still be the dependency of a chart without workloads, which the input does not show.
        return f"chart {self.chart} of release {self.release}" if self.release else f"the values of chart {self.chart}"


def _format_values(values: Mapping[str, Any]) -> str:
    return listed([f"{key}: {_format_value(value)}" for key, value in values.items()], len(values)) if values else ""


def _format_value(value: Any) -> str:
    """Write *value* as YAML on one line. A string is quoted if it would be read as another type."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{key}: {_format_value(part)}" for key, part in value.items()) + "}"
    is_word = isinstance(value, str) and value[:1].isalpha() and value not in ("true", "false", "null")
    return value if is_word else json.dumps(value, default=str)
