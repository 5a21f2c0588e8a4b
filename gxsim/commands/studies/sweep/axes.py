"""Resolve the axes of a Study: their fields, names and values."""

import json
import math
import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import combinations
from typing import Any, NamedTuple

from gxsim.analysis.fixes.edits.lookup import find_document
from gxsim.commands.studies.sweep.settings import CONFIG_TARGETS, NODE_SHAPE, FieldRef
from gxsim.commands.studies.sweep.tables import NUMBER, RESERVED_COLUMNS
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list
from gxsim.loader.scenario.field_paths import with_field
from gxsim.model.spec.study import GRID, Axis, Study
from gxsim.util.units import cpu_milli, duration_s, exact_duration, format_quantity, parse_bytes

DEFAULT_STEPS, MAX_INTEGER_STEPS = 5, 10  # for a grid range without ``steps``
# fields at or below these keys are Kubernetes quantities
QUANTITIES = {"resources", "allocatable", "capacity", "hard", "limits", "overhead", "sizeLimit"}
# IsValidPercent in apimachinery/pkg/util/validation
INTEGER_PERCENT_FIELDS = {"maxSurge", "maxUnavailable", "minAvailable"}

_WITH_UNIT = re.compile(r"([+-]?[\d.]+) ?(%|[a-z]*(?:bit|bps))")


class Notation(NamedTuple):
    """Converters that *read* values of one kind as seconds, cores, bytes or plain numbers, and *write* them back."""

    read: Callable[[Any], float]
    write: Callable[[float], Any]


@dataclass(frozen=True, slots=True, kw_only=True)
class ResolvedAxis:
    """A resolved axis. ``values`` lists all its values, or only the two ends if it ``is_range``."""

    name: str
    fields: tuple[FieldRef, ...]
    values: tuple[Any, ...]
    notation: Notation | None
    is_range: bool = False
    is_log: bool = False

    def value_at(self, share: float) -> Any:
        """Return the value at the position *share*, from 0 to 1. Listed values each cover an equal interval."""
        if not self.is_range or share in (0, 1):
            return self.values[min(int(share * len(self.values)), len(self.values) - 1)]
        assert self.notation
        first, last = map(self.notation.read, self.values)
        return self.notation.write(first * (last / first) ** share if self.is_log else first + (last - first) * share)

    @property
    def has_units(self) -> bool:
        """Whether the values are strings that represent numbers, such as ``30s``."""
        return self.notation is not None and any(isinstance(value, str) for value in self.values)


def format_axis_value(value: Any) -> str:
    """Format an axis value for tables and messages."""
    return value if isinstance(value, str) and value else json.dumps(value, ensure_ascii=False, default=str)


def resolve_axes(study: Study, document: Document, case: Case) -> list[ResolvedAxis]:
    """Resolve the axes of *study* against its input *case*. Raises ScenarioError, located in *document*."""
    dimensions = []
    for index, axis in enumerate(study.axes):
        try:
            dimensions.append(_resolve_axis(axis, is_grid=study.design == GRID))
        except ValueError as error:
            raise document.error(("spec", "axes", index), str(error)) from None
    dimensions = _with_names(dimensions)
    taken = {*RESERVED_COLUMNS, *(dimension.name + NUMBER for dimension in dimensions)}
    for (_, earlier), (index, later) in combinations(enumerate(dimensions), 2):
        if any(_overwrites(new, old, case) for old in earlier.fields for new in later.fields):
            raise document.error(("spec", "axes", index, "field"), f"sets the same field as the axis {earlier.name}")
    for index, dimension in enumerate(dimensions):
        if dimension.name in taken:
            problem = f"the name {dimension.name!r} is already used by an axis or column; rename this axis"
            raise document.error(("spec", "axes", index, "name"), problem)
        taken.add(dimension.name)
    return dimensions


def _overwrites(new: FieldRef, old: FieldRef, case: Case) -> bool:
    """Return True if setting the field *new* overwrites *old*, however the two spell objects and list items."""
    with suppress(ScenarioError, KeyError):  # the field may exist only at some points
        document, other = (_target_document(field, case) for field in (new, old))
        changed = [with_field(with_field(document, old.steps, value), new.steps, 0).value for value in (1, 2)]
        return document is other and changed[0] == changed[1]
    return new.target != NODE_SHAPE and old.words[: len(new.words)] == new.words


def _target_document(field: FieldRef, case: Case) -> Document:
    """Return the document of *case* that *field* belongs to."""
    if field.target in (*CONFIG_TARGETS, NODE_SHAPE):
        return {document.kind.lower(): document for document in case.own_documents}[field.target]
    return case.objects[find_document([*case.objects], field.target, Argument(field.text))]


def _resolve_axis(axis: Axis, *, is_grid: bool) -> ResolvedAxis:
    """Parse the fields and values of *axis*. Raises ValueError."""
    fields = tuple(map(FieldRef.parse, as_list(axis.field)))
    values, words = axis.values or (axis.first, axis.last), fields[0].words
    is_quantity = words[0] not in CONFIG_TARGETS and not QUANTITIES.isdisjoint(words)
    notation = _detect_notation(values, is_quantity=is_quantity, is_cpu=words[-1].lower().endswith("cpu"))
    if notation and words[-1] in INTEGER_PERCENT_FIELDS and str(values[-1]).endswith("%"):
        notation = notation._replace(write="{:.0f}%".format)
    if duplicates := [text for text, count in Counter(map(format_axis_value, values)).items() if count > 1]:
        raise ValueError(f"duplicate value {duplicates[0]}")
    listed = ResolvedAxis(name=axis.name, fields=fields, values=values, notation=notation, is_log=axis.scale == "log")
    return listed if axis.values else _split_range(replace(listed, is_range=True), axis.steps, is_grid=is_grid)


def _split_range(axis: ResolvedAxis, steps: int | None, *, is_grid: bool) -> ResolvedAxis:
    """Split *axis* into *steps* values. Without *steps*, sampling designs keep the continuous range.

    A short integer range gets every integer. Raises ValueError.
    """
    if axis.notation is None:
        ends = " and ".join(map(repr, axis.values))
        raise ValueError(f"expected from and to as two numbers, durations or amounts, got {ends}; or list the values")
    first, last = map(axis.notation.read, axis.values)
    if axis.is_log and min(first, last) <= 0:
        raise ValueError("with scale: log, from and to must be greater than 0")
    if not steps and axis.notation is INTEGER_NOTATION and abs(last - first) < MAX_INTEGER_STEPS:
        steps, axis = int(abs(last - first)) + 1, replace(axis, is_log=False)
    if not steps and not is_grid:
        return axis
    count, read = steps or DEFAULT_STEPS, axis.notation.read  # type: ignore[union-attr]  # checked above
    values = {read(value): value for value in (axis.value_at(step / (count - 1)) for step in range(count))}
    if len(values) < count:
        hint = f"; for fractions write from: {first:.1f}" if axis.notation is INTEGER_NOTATION else ""
        raise ValueError(f"{count} steps of this range give only {len(values)} distinct values{hint}")
    return replace(axis, values=tuple(values.values()), is_range=False)


def _with_names(dimensions: Sequence[ResolvedAxis]) -> list[ResolvedAxis]:
    """Give each unnamed axis the shortest unique name that can be derived from its field."""
    choices = [[axis.name] if axis.name else _candidate_names(axis.fields[0]) for axis in dimensions]
    counts = Counter([*RESERVED_COLUMNS, *(name for names in choices for name in set(names))])
    names = (next((name for name in candidates if counts[name] == 1), candidates[-1]) for candidates in choices)
    return [replace(axis, name=name) for axis, name in zip(dimensions, names, strict=True)]


def _candidate_names(field: FieldRef) -> list[str]:
    """Return candidate axis names for *field*, shortest first."""
    words = [word for word in field.words if not word.isdecimal()]
    return [words[-1], ".".join(words[-2:]), f"{field.target.rpartition('/')[2]}.{words[-1]}", field.text]


def _detect_notation(values: Sequence[Any], *, is_quantity: bool, is_cpu: bool) -> Notation | None:
    """Return the first notation that parses all *values*, or None if they are not amounts.

    ``5m`` is read as a duration unless the field is a Kubernetes quantity.
    """
    if not all(type(value) in (int, float, str) for value in values):
        return None
    for notation in _candidate_notations(values, is_quantity=is_quantity, is_cpu=is_cpu):
        with suppress(ValueError, OverflowError):
            if all(math.isfinite(notation.read(value)) for value in values):
                return notation
    return None


def _candidate_notations(values: Sequence[Any], *, is_quantity: bool, is_cpu: bool) -> Iterator[Notation]:
    """Yield the notations that *values* may have, in order of preference."""
    if is_cpu:
        yield Notation(lambda text: cpu_milli(text) / 1000, lambda cores: f"{round(1000 * cores)}m")
    if not any(isinstance(value, str) for value in values):
        yield INTEGER_NOTATION if all(isinstance(value, int) for value in values) else Notation(float, _rounded)
        return
    if not is_quantity:
        yield Notation(duration_s, exact_duration)
    if is_quantity or all(str(value).endswith((*"kMGTPiB", "0")) for value in values):
        yield Notation(parse_bytes, _format_bytes)
    if match := _WITH_UNIT.fullmatch(str(values[-1])):
        yield Notation(partial(_without_unit, match[2]), lambda number: f"{number:g}{match[2]}")


def _without_unit(unit: str, text: Any) -> float:
    """Parse *text* as a number that may end in *unit*."""
    return float(str(text).removesuffix(unit))


def _rounded(number: float) -> float:
    """Round *number* to six significant digits."""
    return float(f"{number:.6g}")


def _format_bytes(amount: float) -> str:
    """Format *amount* as a whole number of the largest binary unit of which it has at least 100."""
    unit = max((1024**power for power in range(5) if 100 * 1024**power <= amount), default=1)
    return format_quantity(round(amount / unit) * unit, "binary")


INTEGER_NOTATION = Notation(float, round)
