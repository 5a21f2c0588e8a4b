"""Define measures: functions that compute one value of a cluster, with evidence and a command that shows it."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from gxsim.commands.studies.audit.quantities import ValueKind

ASSUMPTION_SUFFIX = "which is an assumption that the command treats as fact"


def is_assumed(*sources: str) -> bool:
    """Return True if any of these ``source`` fields of a Model contains the word "chosen" or "assumed"."""
    return any(re.search(r"\b(chosen|assumed)\b", source, re.IGNORECASE) for source in sources)


Range = tuple[float, float]
Value = bool | float | Range | str | frozenset[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Measurement:
    """The result of a measure.

    Attributes:
        value: The value in the base unit of the measure's kind, or None if the input does not determine it. A range
            means that the value lies somewhere within it.
        evidence: One sentence on how the value was derived, or on why there is none.
        command: A command other than ``audit`` that shows the value.
        is_per_object: The range spans several objects, so both of its ends actually occur.
        depends_on: An assumed or missing input that decides the value. The verdict is then "depends", unless
            *bounds* decide it.
        bounds: The range in which the value lies, whatever that input is.
        holding_depends_on: An input of which only some cases were tested. They can contradict a claim, but not
            prove it.
        read_from: The ``file:line`` of the fields that give the value.
        unmatched: For a count, a message that one of its names matches nothing.
    """

    value: Value | None
    evidence: str
    command: str = ""
    is_per_object: bool = False
    depends_on: str = ""
    bounds: Range | None = None
    holding_depends_on: str = ""
    read_from: tuple[str, ...] = ()
    unmatched: str = ""


class MeasureSpec(NamedTuple):
    """A measure that claims can call.

    ``measure(subject, *arguments)`` returns a value of *kind*, and raises ValueError for an invalid argument.
    *arguments* are the parameter names, with optional ones in brackets: ``("PODS", "[NODE]")``. With *is_minimum*, a
    stated value means "at least" unless the claim says otherwise.
    """

    kind: ValueKind
    arguments: tuple[str, ...]
    meaning: str
    measure: Callable[..., Measurement]
    is_minimum: bool = False


type MeasureFunction = Callable[..., Measurement]


class MeasureTopic(dict[str, MeasureSpec]):
    """The measures of one module by name, in the order of the manual."""

    def declare(
        self, usage: str, kind: ValueKind, meaning: str, /, *, is_minimum: bool = False, **bound: object
    ) -> Callable[[MeasureFunction], MeasureFunction]:
        """Return a decorator that adds a measure whose *usage* is written as in ``pods(PODS, [NODES])``.

        A function that serves several measures is declared once for each, with the keyword arguments *bound*.
        """
        name, *arguments = re.findall(r"[^(), ]+", usage)

        def add(measure: MeasureFunction) -> MeasureFunction:
            self[name] = MeasureSpec(kind, tuple(arguments), meaning, partial(measure, **bound), is_minimum)
            return measure

        return add


def not_measured(why: str, *, lacking: str, command: str = "") -> Measurement:
    """Build a result without a value. *why* is its evidence, and *lacking* names the missing input."""
    return Measurement(value=None, evidence=why, depends_on=lacking, command=command)
