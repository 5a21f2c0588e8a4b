"""The axes of a study with their names and values."""

import json
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import combinations
from typing import Any

from gxsim.analysis.edits.edits import index_of, with_field
from gxsim.analysis.sweep.amounts import WHOLE, Notation, notation_of
from gxsim.analysis.sweep.settings import NODE_SHAPE, OWN, Field
from gxsim.analysis.sweep.tables import NUMBER, OWN_COLUMNS
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import items_of
from gxsim.model.spec.study import GRID, Axis, Study

STEPS, MOST_WHOLE_STEPS = 5, 10  # of a range in a grid that does not say how many
QUANTITIES = {"resources", "allocatable", "capacity", "hard", "limits", "overhead", "sizeLimit"}  # and what is in them
WHOLE_PERCENT = {"maxSurge", "maxUnavailable", "minAvailable"}  # IsValidPercent in apimachinery/pkg/util/validation


@dataclass(frozen=True, slots=True, kw_only=True)
class Dimension:
    """An Axis made ready. It has all its ``values``, or only the two ends of one that ``is_range``."""

    name: str
    fields: tuple[Field, ...]
    values: tuple[Any, ...]
    notation: Notation | None
    is_range: bool = False
    is_log: bool = False

    def at(self, share: float) -> Any:
        """Its value at a *share* of its length, 0 to 1; each of a list has an equal part."""
        if not self.is_range or share in (0, 1):
            return self.values[min(int(share * len(self.values)), len(self.values) - 1)]
        assert self.notation
        first, last = map(self.notation.read, self.values)
        return self.notation.write(first * (last / first) ** share if self.is_log else first + (last - first) * share)

    @property
    def has_units(self) -> bool:
        """Whether its values are texts that stand for numbers."""
        return self.notation is not None and any(isinstance(value, str) for value in self.values)


def value_text(value: Any) -> str:
    """A value of an axis in tables and sentences."""
    return value if isinstance(value, str) and value else json.dumps(value, ensure_ascii=False, default=str)


def dimensions_of(study: Study, document: Document, case: Case) -> list[Dimension]:
    """The axes of the *study* in *document*, whose input is *case*; raises ScenarioError."""
    dimensions = []
    for index, axis in enumerate(study.axes):
        try:
            dimensions.append(_dimension(axis, is_grid=study.design == GRID))
        except ValueError as error:
            raise document.error(("spec", "axes", index), str(error)) from None
    dimensions = _named(dimensions)
    taken = {*OWN_COLUMNS, *(one.name + NUMBER for one in dimensions)}
    for (_, earlier), (index, later) in combinations(enumerate(dimensions), 2):
        if any(_replaces(new, old, case) for old in earlier.fields for new in later.fields):
            raise document.error(("spec", "axes", index, "field"), f"sets the same field as the axis {earlier.name}")
    for index, dimension in enumerate(dimensions):
        if dimension.name in taken:
            problem = f"the name {dimension.name!r} is already used by an axis or column; rename this axis"
            raise document.error(("spec", "axes", index, "name"), problem)
        taken.add(dimension.name)
    return dimensions


def _replaces(new: Field, old: Field, case: Case) -> bool:
    """Whether *new* is *old* or holds it, however they name objects and the items of lists."""
    with suppress(ScenarioError, KeyError):  # they name what only some points have
        document, other = (_document_of(field, case) for field in (new, old))
        changed = [with_field(with_field(document, old.steps, value), new.steps, 0).value for value in (1, 2)]
        return document is other and changed[0] == changed[1]
    return new.target != NODE_SHAPE and old.words[: len(new.words)] == new.words


def _document_of(field: Field, case: Case) -> Document:
    if field.target in (*OWN, NODE_SHAPE):
        return {document.kind.lower(): document for document in case.own_documents}[field.target]
    return case.objects[index_of([*case.objects], field.target, Argument(field.text))]


def _dimension(axis: Axis, *, is_grid: bool) -> Dimension:
    """Raises ValueError."""
    fields = tuple(map(Field.parse, items_of(axis.field)))
    values, words = axis.values or (axis.first, axis.last), fields[0].words
    is_quantity = words[0] not in OWN and not QUANTITIES.isdisjoint(words)
    notation = notation_of(values, is_quantity=is_quantity, is_cpu=words[-1].lower().endswith("cpu"))
    if notation and words[-1] in WHOLE_PERCENT and str(values[-1]).endswith("%"):
        notation = notation._replace(write="{:.0f}%".format)
    if twice := [text for text, count in Counter(map(value_text, values)).items() if count > 1]:
        raise ValueError(f"duplicate value {twice[0]}")
    listed = Dimension(name=axis.name, fields=fields, values=values, notation=notation, is_log=axis.scale == "log")
    return listed if axis.values else _of_range(replace(listed, is_range=True), axis.steps, is_grid=is_grid)


def _of_range(whole: Dimension, steps: int | None, *, is_grid: bool) -> Dimension:
    """The *whole* range in so many *steps*; a sample takes any value of one without. Raises ValueError."""
    if whole.notation is None:
        ends = " and ".join(map(repr, whole.values))
        raise ValueError(f"expected from and to as two numbers, durations or amounts, got {ends}; or list the values")
    first, last = map(whole.notation.read, whole.values)
    if whole.is_log and min(first, last) <= 0:
        raise ValueError("with scale: log, from and to must be greater than 0")
    if not steps and whole.notation is WHOLE and abs(last - first) < MOST_WHOLE_STEPS:
        steps, whole = int(abs(last - first)) + 1, replace(whole, is_log=False)
    if not steps and not is_grid:
        return whole
    count, read = steps or STEPS, whole.notation.read  # type: ignore[union-attr]  # it has one, as above
    values = {read(value): value for value in (whole.at(step / (count - 1)) for step in range(count))}
    if len(values) < count:
        hint = f"; for fractions write from: {first:.1f}" if whole.notation is WHOLE else ""
        raise ValueError(f"{count} steps of this range give only {len(values)} distinct values{hint}")
    return replace(whole, values=tuple(values.values()), is_range=False)


def _named(dimensions: Sequence[Dimension]) -> list[Dimension]:
    """Each without a name gets the shortest one of its field that no other has."""
    choices = [[one.name] if one.name else _names(one.fields[0]) for one in dimensions]
    counts = Counter([*OWN_COLUMNS, *(name for names in choices for name in set(names))])
    names = (next((name for name in own if counts[name] == 1), own[-1]) for own in choices)
    return [replace(one, name=name) for one, name in zip(dimensions, names, strict=True)]


def _names(field: Field) -> list[str]:
    words = [word for word in field.words if not word.isdecimal()]
    return [words[-1], ".".join(words[-2:]), f"{field.target.rpartition('/')[2]}.{words[-1]}", field.text]
