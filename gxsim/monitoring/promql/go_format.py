"""Format values as Go's fmt package does (https://pkg.go.dev/fmt).

Strings, numbers and booleans map to their Python types. nil is None, a slice is a list and a map is a dict.
"""

import math
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import NamedTuple, Protocol, runtime_checkable

from gxsim.monitoring.promql.template_syntax import ESCAPES

_DIRECTIVE = re.compile(r"%([-+# 0]*)(\*|\d{1,6})?(?:\.(\*|\d{0,6}))?(?:\[(\d{1,6})\])?(.?)", re.DOTALL)
_TYPES = {bool: "bool", int: "int", float: "float64", str: "string", type(None): "<nil>"}
_TYPES |= {list: "template.queryResult", dict: "map[string]interface {}"}
_ESCAPED = {letter: f"\\{name}" for name, letter in ESCAPES.items() if name != "'"}
_BASES = {"v": "d", "d": "d", "b": "b", "o": "o", "x": "x", "X": "X"}


@runtime_checkable
class GoValue(Protocol):
    """A value of a named Go type. ``str()`` formats it as Go does."""

    go_type: str


class StringMap(dict[str, str]):
    """Labels as a template sees them. A missing key gives the empty string."""

    def __missing__(self, key: str) -> str:
        return ""


class _Verb(NamedTuple):
    letter: str = "v"
    flags: str = ""
    width: int = 0
    precision: int | None = None


def type_name(value: object) -> str:
    """Return the Go type of *value*, as ``%T`` prints it."""
    return value.go_type if isinstance(value, GoValue) else _TYPES.get(type(value), "map[string]string")


def sprint(*values: object) -> str:
    """Format *values* like ``fmt.Sprint``, with a space between two neighbours if neither is a string."""
    parts = []
    for index, value in enumerate(values):
        if index and not isinstance(values[index - 1], str) and not isinstance(value, str):
            parts.append(" ")
        parts.append(_format_value(value, _Verb()))
    return "".join(parts)


def sprintf(layout: str, *values: object) -> str:
    """Format *values* like ``fmt.Sprintf``.

    A value that does not fit its verb is marked as in Go: ``%!d(string=a)``.
    """
    unused, is_reordered = iter(values), False

    def replace(directive: re.Match[str]) -> str:
        nonlocal unused, is_reordered
        flags, width, precision, index, letter = directive.groups()
        size = _parse_size(width, unused) or 0
        if size < 0:
            flags += "-"
        verb = _Verb(letter, flags, abs(size), _parse_size(precision, unused))
        if letter in ("%", ""):
            return letter or "%!(NOVERB)"
        if index:
            is_reordered = True
            if not 1 <= int(index) <= len(values):
                return f"%!{letter}(BADINDEX)"
            unused = iter(values[int(index) - 1 :])
        return next((_format_value(value, verb) for value in unused), f"%!{letter}(MISSING)")

    text = _DIRECTIVE.sub(replace, layout)
    extra = ", ".join(map(_format_with_type, unused))
    return f"{text}%!(EXTRA {extra})" if extra and not is_reordered else text


def quote(text: str) -> str:
    """Quote *text* as a Go string literal."""
    letters = (_ESCAPED.get(char) or (char if char.isprintable() else ascii(char)[1:-1]) for char in text)
    return f'"{"".join(letters)}"'


def _parse_size(text: str | None, unused: Iterator[object]) -> int | None:
    """Parse a width or precision. ``*`` consumes the next value from *unused*."""
    if text == "*":
        value = next(unused, None)
        return value if isinstance(value, int) and abs(value) < 10**6 else None
    return None if text is None else int(text or 0)


def _format_with_type(value: object) -> str:
    return "<nil>" if value is None else f"{type_name(value)}={sprint(value)}"


def _format_value(value: object, verb: _Verb) -> str:
    """Format one *value* according to *verb*."""
    match value:
        case _ if verb.letter == "T":
            return _pad(type_name(value), verb)
        case dict():
            return (
                f"map[{' '.join(f'{_format_value(k, verb)}:{_format_value(value[k], verb)}' for k in sorted(value))}]"
            )
        case list():
            return f"[{' '.join(_format_value(element, verb) for element in value)}]"
        case None if verb.letter == "v":
            return _pad("<nil>", verb)
        case bool() if verb.letter in "vt":
            return _pad(str(value).lower(), verb)
        case bool():
            pass
        case str() | GoValue() if verb.letter in "vsqxX":
            return _pad(_format_string(str(value)[: verb.precision], verb), verb)
        case int() if verb.letter in _BASES:
            prefix = ""
            if "#" in verb.flags:
                prefix = {"b": "0b", "o": "0", "x": "0x", "X": "0X"}.get(verb.letter, "")
            return _add_sign(
                prefix + format(abs(value), _BASES[verb.letter]).zfill(verb.precision or 0), value < 0, verb
            )
        case int() if verb.letter == "c" and 0 <= value < 0xD800:
            return _pad(chr(value), verb)
        case float() if verb.letter in "veEfFgG":
            return _format_float(value, verb)
    return f"%!{verb.letter}({'<nil>' if value is None else f'{type_name(value)}={_format_default(value, verb)}'})"


def _format_default(value: object, verb: _Verb) -> str:
    """Format *value* as ``%v`` with the flags, width and precision of *verb*."""
    return _format_value(value, verb._replace(letter="v"))


def _format_string(text: str, verb: _Verb) -> str:
    if verb.letter in "xX":
        return text.encode().hex() if verb.letter == "x" else text.encode().hex().upper()
    return quote(text) if verb.letter == "q" or (verb.letter == "v" and "#" in verb.flags) else text


def _format_float(value: float, verb: _Verb) -> str:
    if not math.isfinite(value):
        text = {"inf": "+Inf", "-inf": "-Inf", "nan": "NaN"}[str(value)]
        return _pad(text, verb._replace(flags=verb.flags.replace("0", "")))
    letter = verb.letter.replace("v", "g")
    if letter in "gG" and verb.precision is None:
        digits = _format_shortest(abs(value)).replace("e", "E" if letter == "G" else "e")
    else:
        digits = format(abs(value), f".{6 if verb.precision is None else verb.precision}{letter}")
    return _add_sign(digits, math.copysign(1, value) < 0, verb)


def _format_shortest(value: float) -> str:
    """Format *value* with the fewest digits that round-trip. Use an exponent below 1e-04 and from 1e+06 on."""
    number = Decimal(repr(float(value))).normalize()
    if -4 <= number.adjusted() < 6:
        return f"{number:f}"
    return f"{number.scaleb(-number.adjusted()):f}e{number.adjusted():+03d}"


def _add_sign(digits: str, is_negative: bool, verb: _Verb) -> str:
    """Add the sign and the padding that *verb* asks for to *digits*."""
    if is_negative:
        sign = "-"
    elif "+" in verb.flags and verb.letter != "v":
        sign = "+"
    else:
        sign = " " if " " in verb.flags else ""
    if "0" in verb.flags and "-" not in verb.flags:
        digits = digits.rjust(verb.width - len(sign), "0")
    return _pad(sign + digits, verb)


def _pad(text: str, verb: _Verb) -> str:
    return text.ljust(verb.width) if "-" in verb.flags else text.rjust(verb.width, "0" if "0" in verb.flags else " ")
