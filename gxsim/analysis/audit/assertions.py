"""A statement taken apart into assertions: each is one stated value, and the call of a measure that gives gxsim's."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.analysis.audit.claims_file import Claim
from gxsim.analysis.audit.measure import Measure, Range
from gxsim.analysis.audit.quantities import (
    BYTES,
    NAMES,
    TEXT,
    TRUTH,
    Kind,
    decimal_unit_of,
    read_amount,
    shown_range,
    size_of_unit,
)
from gxsim.analysis.audit.registry import MEASURES
from gxsim.loader.files.fields import unknown_name
from gxsim.monitoring.config.parts import Part

EQUAL, ABOUT, AT_MOST, AT_LEAST = "", "about", "at most", "at least"
OPERATORS = {"==": EQUAL, "<=": AT_MOST, ">=": AT_LEAST}
KEY, ITEM, ANY = "{key}", "{item}", "*"
_GRAMMAR = re.compile(
    r"(?P<name>\w+)\s*(?:\((?P<arguments>[^()]*)\))?"
    r"(?:\s*(?P<operator>[=<>]=)\s*(?P<literal>.+)|(?:\s+in\s+(?P<unit>[^,]+?))?(?:\s*,\s*(?P<bound>.+))?)"
)
Stated = bool | Range | str | frozenset[str]


class Call(NamedTuple):
    """A measure by its *name*, with its *arguments*."""

    name: str
    arguments: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.name}({', '.join(self.arguments)})" if self.arguments else self.name


@dataclass(frozen=True, slots=True, kw_only=True)
class Assertion:
    """That *call*, written at *place*, gives what is *stated*, as exactly as *bound* says; no call if none is written.

    *label* has the keys and words of the statement's value that lead to it, *unit* is the one to show numbers in.
    One that *is a condition* says what the last words of its label mean; with *names from the value* these are
    among the arguments of its call.
    """

    label: str
    call: Call | None
    stated: Stated
    bound: str = EQUAL
    unit: str = ""
    is_condition: bool = False
    names_from_value: bool = False
    place: Part

    @property
    def kind(self) -> Kind:
        return MEASURES[self.call.name].kind if self.call else TEXT

    @property
    def text(self) -> str:
        """What is stated, such as ``at most 60 s``."""
        return f"{self.bound} {self.shown(self.stated)}".strip()

    def shown(self, value: Stated | float) -> str:
        """A *value* of its measure."""
        if isinstance(value, bool):
            return "yes" if value else "no"
        if isinstance(value, str | frozenset):
            return value if isinstance(value, str) else ", ".join(sorted(value)) or "none"
        return shown_range(self.kind, *(value if isinstance(value, tuple) else (value, value)), self.unit)


class _Written(NamedTuple):
    """A part of ``measure``, and what stands for the placeholders in it."""

    part: Part
    placeholders: Mapping[str, str] = {}

    def below(self, name: str, placeholder: str) -> "_Written":
        """That for the key or the words *name*; what a ``*`` in its own key stands for replaces *placeholder*."""
        if not isinstance(self.part.value, dict):
            return _Written(self.part, {**self.placeholders, placeholder: name})
        keys = {str(key): key for key in self.part.names()}
        for pattern in () if name in keys else sorted(keys, key=len, reverse=True):
            if ANY in pattern and (match := re.fullmatch("(.+)".join(map(re.escape, pattern.split(ANY, 1))), name)):
                return _Written(self.part[keys[pattern]], {**self.placeholders, placeholder: match[1]})
        return _Written(self.part[keys.get(name, name)], self.placeholders)

    def lacks(self, placeholder: str) -> bool:
        """Whether it is a text in which *placeholder* is still to be replaced."""
        text = self.part.value
        return isinstance(text, str) and placeholder in text and placeholder not in self.placeholders

    def entries(self) -> list["_Written"]:
        return [_Written(entry, self.placeholders) for entry in self.part.entries()]


def assertions_of(claim: Claim) -> list[Assertion]:
    """All that *claim* asserts; raises ScenarioError where its measure does not fit its value."""
    return list(_assertions(claim.value, _Written(claim.measure), ()))


def _assertions(value: Part, measure: _Written, label: tuple[str, ...]) -> Iterator[Assertion]:
    written = measure.part.value
    if isinstance(value.value, dict):
        if not (written is None or isinstance(written, dict) or measure.lacks(KEY)):
            raise measure.part.error(f"the value has keys; expected a measure for each, or one with {KEY} in it")
        for key in value.names():
            yield from _assertions(value[key], measure.below(str(key), KEY), (*label, str(key)))
    elif written is None:
        yield Assertion(label=" ".join(label), call=None, stated=_as_text(value), place=value)
    elif isinstance(written, dict) or measure.lacks(ITEM):
        for item in value.entries() if isinstance(value.value, list) else [value]:
            yield from _conditions(item, measure.below(item.text(), ITEM), (*label, item.text()))
    elif isinstance(written, list):
        own = measure.entries()
        values = value.entries() if isinstance(value.value, list) else [value] * len(own)
        if len(values) != len(own):
            raise value.error(f"expected {len(own)} values, to match the measure at {measure.part.source}")
        for one, other in zip(values, own, strict=True):
            yield from _assertions(one, other, label)
    else:
        yield _assertion(measure, label, value)


def _conditions(words: Part, measure: _Written, label: tuple[str, ...]) -> Iterator[Assertion]:
    """What *words* mean."""
    if not measure.part:
        yield Assertion(label=" ".join(label[:-1]), call=None, stated=words.text(), place=words)
    for one in measure.entries() if isinstance(measure.part.value, list) else [measure] * bool(measure.part):
        yield _assertion(one, label, None)


def _assertion(measure: _Written, label: tuple[str, ...], value: Part | None) -> Assertion:
    """That of a stated *value*; without one, that of a condition."""
    place, text = measure.part, measure.part.text().strip()
    for placeholder, words in measure.placeholders.items():
        text = text.replace(placeholder, words)
    if not (match := _GRAMMAR.fullmatch(text)):
        raise place.error(f"expected a measure such as 'pods(shop)' or 'unavailable(*) in s, at most', got {text!r}")
    call, unit = _call(match["name"], match["arguments"] or "", place), match["unit"] or ""
    kind, usual = MEASURES[call.name].kind, AT_LEAST if MEASURES[call.name].is_promised else EQUAL
    bound = OPERATORS.get(match["operator"], match["bound"] or usual)
    if bound not in (EQUAL, ABOUT, AT_MOST, AT_LEAST) or (bound and kind in (TEXT, TRUTH)):
        allowed = "nothing" if kind in (TEXT, TRUTH) else f"{ABOUT}, {AT_MOST} or {AT_LEAST}"
        raise place.error(f"{bound!r} cannot follow {call.name}; {allowed} can")
    if bool(match["operator"]) == (value is not None) and not (value is None and kind is TRUTH):
        misplaced = f"nest a condition under the words that it defines, as in {{WORDS: {text}}}"
        raise place.error(misplaced if value else f"expected a condition, such as '{call} == VALUE'")
    if unit:
        place.parsed(lambda _: size_of_unit(kind, unit))
    written = replace(place, value=_literal(kind, match["literal"] or "true")) if value is None else value
    stated = _stated(kind, written, unit)
    unit = unit or decimal_unit_of(written.value) * (kind is BYTES)
    return Assertion(
        label=" ".join(label),
        call=call,
        stated=stated,
        bound=bound,
        unit=unit,
        is_condition=not value,
        names_from_value=text != place.text().strip(),
        place=place,
    )


def _call(name: str, written: str, place: Part) -> Call:
    if name not in MEASURES:
        raise place.error(f"unknown measure {name!r}; {unknown_name(name, MEASURES)}")
    arguments = tuple(one.strip() for one in written.split(",")) if written.strip() else ()
    names = MEASURES[name].arguments
    if not sum(not one.startswith("[") for one in names) <= len(arguments) <= len(names):
        raise place.error(f"expected {usage_of(name, MEASURES[name])}, got {Call(name, arguments)}")
    return Call(name, arguments)


def usage_of(name: str, measure: Measure) -> str:
    """Such as ``pods(PODS, [NODE])``."""
    return str(Call(name, measure.arguments))


def _literal(kind: Kind, text: str) -> object:
    """What stands right of the operator of a condition."""
    if kind is NAMES:
        return [] if text == "none" else text.split()
    return {"true": True, "false": False}.get(text, text) if kind is TRUTH else text


def _stated(kind: Kind, value: Part, unit: str) -> Stated:
    if kind is TRUTH:
        return value.flag()
    if kind is TEXT:
        return value.text()
    ends = value.value if isinstance(value.value, list) else [value.value]
    if kind is NAMES:
        return frozenset(map(str, ends))
    try:
        amounts = [read_amount(kind, end, unit) for end in ends]
    except ValueError as error:
        raise value.error(str(error)) from None
    if len(amounts) not in (1, 2) or amounts[0] > amounts[-1]:
        raise value.error("expected one value, or a range with its lower end first, such as [20, 50]")
    return amounts[0], amounts[-1]


def _as_text(value: Part) -> str:
    return ", ".join(map(str, value.value)) if isinstance(value.value, list) else value.text()
