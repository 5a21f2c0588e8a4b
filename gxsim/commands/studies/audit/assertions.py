"""Split a claim into assertions. Each pairs one stated value with the measure that computes the actual one."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from msgspec import Struct

from gxsim.commands.studies.audit.claims_file import DocumentedClaim
from gxsim.commands.studies.audit.measure import MeasureSpec, Range
from gxsim.commands.studies.audit.quantities import (
    BYTES,
    NAMES,
    TEXT,
    TRUTH,
    ValueKind,
    find_decimal_unit,
    format_range,
    read_amount,
    unit_size,
)
from gxsim.commands.studies.audit.registry import MEASURES
from gxsim.loader.files.fields import suggest_name
from gxsim.monitoring.config.config_node import ConfigNode

EQUAL, ABOUT, AT_MOST, AT_LEAST = "", "about", "at most", "at least"
OPERATORS = {"==": EQUAL, "<=": AT_MOST, ">=": AT_LEAST}
KEY, ITEM, ANY = "{key}", "{item}", "*"
_GRAMMAR = re.compile(
    r"(?P<name>\w+)\s*(?:\((?P<arguments>[^()]*)\))?"
    r"(?:\s*(?P<operator>[=<>]=)\s*(?P<literal>.+)|(?:\s+in\s+(?P<unit>[^,]+?))?(?:\s*,\s*(?P<bound>.+))?)"
)
StatedValue = bool | Range | str | frozenset[str]


class MeasureCall(NamedTuple):
    """A call of the measure *name* with its *arguments*, such as ``pods(shop/web)``."""

    name: str
    arguments: tuple[str, ...]

    def __str__(self) -> str:
        return f"{self.name}({', '.join(self.arguments)})" if self.arguments else self.name


class Assertion(Struct, frozen=True, kw_only=True):
    """One stated value, and the *call* that computes the actual one. *call* is None if the claim has no measure.

    *bound* says how closely the two must agree. *label* is the path of keys and words within the claim's value, and
    *unit* is the unit for display. An assertion with *is_condition* defines what the last words of its label mean. With
    *names_from_value*, those words are among the arguments of the call. *location* is its position in the file.
    """

    label: str
    call: MeasureCall | None
    stated: StatedValue
    bound: str = EQUAL
    unit: str = ""
    is_condition: bool = False
    names_from_value: bool = False
    location: ConfigNode

    @property
    def kind(self) -> ValueKind:
        return MEASURES[self.call.name].kind if self.call else TEXT

    @property
    def text(self) -> str:
        """The stated value with its bound, such as ``at most 60 s``."""
        return f"{self.bound} {self.format_value(self.stated)}".strip()

    def format_value(self, value: StatedValue | float) -> str:
        """Format a *value* of this assertion's measure in its unit."""
        if isinstance(value, bool):
            return "yes" if value else "no"
        if isinstance(value, str):
            return value
        if isinstance(value, frozenset):
            return ", ".join(sorted(value)) or "none"
        return format_range(self.kind, *(value if isinstance(value, tuple) else (value, value)), self.unit)


class _MeasureTemplate(NamedTuple):
    """A node of a claim's ``measure`` field, with the values of the placeholders that are bound so far."""

    part: ConfigNode
    placeholders: Mapping[str, str] = {}

    def descend(self, name: str, placeholder: str) -> _MeasureTemplate:
        """Return the measure for the key or words *name*.

        A key with a ``*`` matches as a pattern, and the matched text is bound to *placeholder*. A measure that is not a
        mapping binds all of *name*.
        """
        if not isinstance(self.part.value, dict):
            return _MeasureTemplate(self.part, {**self.placeholders, placeholder: name})
        keys = {str(key): key for key in self.part.names()}
        if name in keys:
            return _MeasureTemplate(self.part[keys[name]], self.placeholders)
        for pattern in sorted(keys, key=len, reverse=True):
            if ANY in pattern and (match := re.fullmatch("(.+)".join(map(re.escape, pattern.split(ANY, 1))), name)):
                return _MeasureTemplate(self.part[keys[pattern]], {**self.placeholders, placeholder: match[1]})
        return _MeasureTemplate(self.part[name], self.placeholders)

    def has_unbound(self, placeholder: str) -> bool:
        """Return True if the measure is a string that contains *placeholder* and has no value for it yet."""
        text = self.part.value
        return isinstance(text, str) and placeholder in text and placeholder not in self.placeholders

    def entries(self) -> list[_MeasureTemplate]:
        return [_MeasureTemplate(entry, self.placeholders) for entry in self.part.entries()]


def parse_assertions(claim: DocumentedClaim) -> list[Assertion]:
    """Split *claim* into its assertions. Raises ScenarioError if its measure does not match the shape of its value."""
    return list(_walk_value(claim.value, _MeasureTemplate(claim.measure), ()))


def _walk_value(value: ConfigNode, measure: _MeasureTemplate, label: tuple[str, ...]) -> Iterator[Assertion]:
    """Walk *value* and *measure* in parallel, and yield an assertion for each leaf. *label* is the path so far."""
    written = measure.part.value
    if isinstance(value.value, dict):
        if not (written is None or isinstance(written, dict) or measure.has_unbound(KEY)):
            raise measure.part.error(f"the value has keys; expected a measure for each, or one with {KEY} in it")
        for key in value.names():
            yield from _walk_value(value[key], measure.descend(str(key), KEY), (*label, str(key)))
    elif written is None:
        yield Assertion(label=" ".join(label), call=None, stated=_as_text(value), location=value)
    elif isinstance(written, dict) or measure.has_unbound(ITEM):
        for entry in value.entries() if isinstance(value.value, list) else [value]:
            yield from _parse_conditions(entry, measure.descend(entry.text(), ITEM), (*label, entry.text()))
    elif isinstance(written, list):
        measures = measure.entries()
        values = value.entries() if isinstance(value.value, list) else [value] * len(measures)
        if len(values) != len(measures):
            raise value.error(f"expected {len(measures)} values, to match the measure at {measure.part.source}")
        for entry_value, entry_measure in zip(values, measures, strict=True):
            yield from _walk_value(entry_value, entry_measure, label)
    else:
        yield _parse_assertion(measure, label, value)


def _parse_conditions(words: ConfigNode, measure: _MeasureTemplate, label: tuple[str, ...]) -> Iterator[Assertion]:
    """Yield the conditions that define the stated *words*, or one assertion without a call if there are none."""
    if not measure.part:
        yield Assertion(label=" ".join(label[:-1]), call=None, stated=words.text(), location=words)
        return
    for condition in measure.entries() if isinstance(measure.part.value, list) else [measure]:
        yield _parse_assertion(condition, label, None)


def _parse_assertion(measure: _MeasureTemplate, label: tuple[str, ...], value: ConfigNode | None) -> Assertion:
    """Parse one measure expression for the stated *value*. Without a value, the expression must be a condition."""
    location, text = measure.part, measure.part.text().strip()
    for placeholder, words in measure.placeholders.items():
        text = text.replace(placeholder, words)
    if not (match := _GRAMMAR.fullmatch(text)):
        raise location.error(f"expected a measure such as 'pods(shop)' or 'unavailable(*) in s, at most', got {text!r}")
    call, unit = _parse_call(match["name"], match["arguments"] or "", location), match["unit"] or ""
    kind, default_bound = MEASURES[call.name].kind, AT_LEAST if MEASURES[call.name].is_minimum else EQUAL
    bound = OPERATORS.get(match["operator"], match["bound"] or default_bound)
    if bound not in (EQUAL, ABOUT, AT_MOST, AT_LEAST) or (bound and kind in (TEXT, TRUTH)):
        allowed = "nothing" if kind in (TEXT, TRUTH) else f"{ABOUT}, {AT_MOST} or {AT_LEAST}"
        raise location.error(f"{bound!r} cannot follow {call.name}; {allowed} can")
    if bool(match["operator"]) == (value is not None) and not (value is None and kind is TRUTH):
        misplaced = f"nest a condition under the words that it defines, as in {{WORDS: {text}}}"
        raise location.error(misplaced if value else f"expected a condition, such as '{call} == VALUE'")
    if unit:
        location.parse_with(lambda _: unit_size(kind, unit))
    written = replace(location, value=_parse_literal(kind, match["literal"] or "true")) if value is None else value
    stated = _parse_stated(kind, written, unit)
    if not unit and kind is BYTES:
        unit = find_decimal_unit(written.value)
    return Assertion(
        label=" ".join(label),
        call=call,
        stated=stated,
        bound=bound,
        unit=unit,
        is_condition=not value,
        names_from_value=text != location.text().strip(),
        location=location,
    )


def _parse_call(name: str, written: str, location: ConfigNode) -> MeasureCall:
    """Build the call of the measure *name* from its comma-separated arguments. Raises ScenarioError at *location*."""
    if name not in MEASURES:
        raise location.error(f"unknown measure {name!r}; {suggest_name(name, MEASURES)}")
    arguments = tuple(argument.strip() for argument in written.split(",")) if written.strip() else ()
    names = MEASURES[name].arguments
    if not sum(not argument.startswith("[") for argument in names) <= len(arguments) <= len(names):
        raise location.error(f"expected {format_usage(name, MEASURES[name])}, got {MeasureCall(name, arguments)}")
    return MeasureCall(name, arguments)


def format_usage(name: str, measure: MeasureSpec) -> str:
    """Format the signature of a measure, such as ``pods(PODS, [NODE])``."""
    return str(MeasureCall(name, measure.arguments))


def _parse_literal(kind: ValueKind, text: str) -> object:
    """Convert the right-hand side of a condition to the YAML value that a claim would state."""
    if kind is NAMES:
        return [] if text == "none" else text.split()
    return {"true": True, "false": False}.get(text, text) if kind is TRUTH else text


def _parse_stated(kind: ValueKind, value: ConfigNode, unit: str) -> StatedValue:
    """Parse the stated *value* for a measure of *kind*. Amounts become a (low, high) range in the base unit."""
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


def _as_text(value: ConfigNode) -> str:
    return ", ".join(map(str, value.value)) if isinstance(value.value, list) else value.text()
