"""Evaluate the CEL selectors of device classes and claims, with Kubernetes' quantity and semver functions.

The variable ``device`` is described under CELDeviceSelector in k8s.io/api resource/v1/types.go. The CEL library has no
custom types, so quantities and versions are maps with one key. It is imported on first use.
"""

import re
from collections import defaultdict
from collections.abc import Callable
from fractions import Fraction
from functools import cache
from typing import Any

lazy import cel

from gxsim.model.k8s.devices import Device
from gxsim.util.units import parse_quantity

Tagged = dict[str, str]

QUANTITY, SEMVER = "<quantity>", "<semver>"
_SEMVER = re.compile(r"(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(?:-([0-9A-Za-z.-]+))?(?:\+[0-9A-Za-z.-]+)?")
_DOMAIN = re.compile(r"""\b(attributes|capacity)\s*\[\s*["']([^"']+)["']\s*\]""")
_BIND = re.compile(r"\bcel\.bind\(\s*(\w+)\s*,([^,()]+),")
_UNSUPPORTED_SYNTAX = re.compile(r"\.\?|\[\?")  # optional values, which Kubernetes accepts
MAX_COST = 1_000_000  # CELSelectorExpressionMaxCost; each iteration of a macro costs at least 1
MAX_MAP_SIZE = 32  # assumed for what is no literal, such as the attributes of a device
_STRING = re.compile(r""" "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' """, re.VERBOSE)
_MACRO_OR_BRACKET = re.compile(r"\.\s*(?:all|exists|exists_one|existsOne|map|filter)\s*\(|[][(){},]")


class SelectorError(ValueError):
    """A selector cannot be parsed, or has no Boolean value for a device."""


def check_syntax(expression: str) -> None:
    """Raise SelectorError if Kubernetes cannot parse *expression*."""
    if not _UNSUPPORTED_SYNTAX.search(expression):
        _compile(expression)


def is_selected(expression: str, device: Device) -> bool:
    """Return the value of *expression* for *device*. Raises SelectorError."""
    if _estimate_iterations(expression) > MAX_COST:  # The library cannot be interrupted.
        raise SelectorError("its nested loops may exceed the cost limit of Kubernetes")
    program = _compile(expression)
    try:
        result = program.execute(cel.Context({"device": _as_variable(device, expression)}, _functions(expression)))
    except KeyError as error:
        raise SelectorError(f"no such key: {error.args[0]}") from None
    except (ArithmeticError, LookupError, RuntimeError, TypeError, ValueError) as error:
        raise SelectorError(str(error).partition(". ")[0]) from None
    if not isinstance(result, bool):
        raise SelectorError("the result is not a Boolean")
    return result


@cache
def _estimate_iterations(expression: str) -> int:
    """Estimate how often the innermost macro of *expression* iterates."""
    text = _STRING.sub("s", expression)
    largest, most = max(MAX_MAP_SIZE, text.count(",")), 1
    iterations, commas, literal = [1], [0], (0, 0)  # per open bracket; the end and length of the last list literal
    for token in _MACRO_OR_BRACKET.finditer(text):
        if token[0] == ",":
            commas[-1] += 1
        elif token[0] not in ")]}":
            size = literal[1] if literal[0] == token.start() else largest
            iterations.append(iterations[-1] * (size if token[0].startswith(".") else 1))
            commas.append(0)
            most = max(most, iterations[-1])
        elif len(commas) > 1:
            iterations.pop()
            if (count := commas.pop()) and token[0] == "]":
                literal = token.end(), count + 1
    return most


@cache
def _compile(expression: str) -> Any:
    try:
        return cel.compile(_BIND.sub(r"[\2].all(\1,", expression))  # The same as cel.bind if the body is a Boolean.
    except ValueError as error:
        problem = str(error).rpartition("ERROR: <input>:")[2].partition("\n")[0].partition(" expecting")[0]
        raise SelectorError(f"invalid CEL expression at {problem}") from None


def _as_variable(device: Device, expression: str) -> dict[str, Any]:
    """Return the value of ``device``. A domain that *expression* looks up and the device lacks is an empty map."""
    maps: dict[str, dict[str, dict[str, Any]]] = {"attributes": defaultdict(dict), "capacity": defaultdict(dict)}
    for name, domain in _DOMAIN.findall(expression):
        maps[name][domain] = {}
    for key, (value_type, value) in device.attributes.items():
        domain, _, name = key.partition("/")
        maps["attributes"][domain][name] = _semver(str(value)) if value_type == "version" else value
    for key, amount in device.capacity.items():
        domain, _, name = key.partition("/")
        maps["capacity"][domain][name] = {QUANTITY: str(amount)}
    return {"driver": device.driver, **{name: dict(domains) for name, domains in maps.items()}}


def _semver(text: str) -> Tagged:
    if not _SEMVER.fullmatch(text):
        raise ValueError(f"{text!r} is not a semantic version")
    return {SEMVER: text.partition("+")[0]}  # Build metadata does not count in comparisons.


def _precedence(version: Tagged) -> tuple[Any, ...]:
    """Return the sort key of a version (semver.org, item 11)."""
    release, _, pre_release = version[SEMVER].partition("-")
    parts = [(0, int(part), "") if part.isdecimal() else (1, 0, part) for part in pre_release.split(".")]
    return *map(int, release.split(".")), not pre_release, parts


def _amount(value: Tagged | int) -> Fraction:
    return Fraction(value if isinstance(value, int) else value[QUANTITY])


def _compare(left: Tagged, right: Tagged) -> int:
    if QUANTITY in left:
        difference = Fraction(left[QUANTITY]) - Fraction(right[QUANTITY])
        return (difference > 0) - (difference < 0)
    return (_precedence(left) > _precedence(right)) - (_precedence(left) < _precedence(right))


def _as_integer(quantity: Tagged) -> int:
    if _amount(quantity).denominator != 1:
        raise ValueError("the quantity is not an integer")
    return int(_amount(quantity))


# Kubernetes' quantity, semver and string libraries, as far as they are simulated. Any other call is a SelectorError.
_FUNCTIONS: dict[str, Callable[..., Any]] = {
    "quantity": lambda text: {QUANTITY: str(Fraction(parse_quantity(text)))},
    "semver": _semver,
    "isSemver": lambda text: bool(_SEMVER.fullmatch(text)),
    "compareTo": _compare,
    "isGreaterThan": lambda left, right: _compare(left, right) > 0,
    "isLessThan": lambda left, right: _compare(left, right) < 0,
    "add": lambda left, right: {QUANTITY: str(_amount(left) + _amount(right))},
    "sub": lambda left, right: {QUANTITY: str(_amount(left) - _amount(right))},
    "asInteger": _as_integer,
    "asApproximateFloat": lambda quantity: float(_amount(quantity)),
    "major": lambda version: _precedence(version)[0],
    "minor": lambda version: _precedence(version)[1],
    "patch": lambda version: _precedence(version)[2],
    "lowerAscii": lambda text: text.encode().lower().decode(),
    "upperAscii": lambda text: text.encode().upper().decode(),
}


@cache
def _functions(expression: str) -> dict[str, Callable[..., Any]]:
    return {name: function for name, function in _FUNCTIONS.items() if name in expression}
