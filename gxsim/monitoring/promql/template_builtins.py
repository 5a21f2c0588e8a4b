"""The built-in functions of Go templates (https://pkg.go.dev/text/template#hdr-Functions).

The parameter annotations of each function are the types that a template must pass to it.
"""

from collections.abc import Callable
from typing import Any
from urllib.parse import quote_plus

from gxsim.monitoring.promql.go_format import StringMap, sprint, sprintf, type_name
from gxsim.monitoring.promql.template_syntax import TemplateError

_HTML = str.maketrans({'"': "&#34;", "'": "&#39;", "&": "&amp;", "<": "&lt;", ">": "&gt;", "\0": "\ufffd"})
_JAVASCRIPT = str.maketrans(
    {letter: f"\\{letter}" for letter in "\\'\""}
    | {letter: f"\\u{ord(letter):04X}" for letter in ("<", ">", "&", "=", *map(chr, range(32)))}
)
INCOMPATIBLE = "incompatible types for comparison"


def _equal(left: object, *others: object) -> bool:
    """Implement ``eq``: return True if *left* equals any of *others*."""
    if not others:
        raise TemplateError("missing argument for comparison")
    for other in others:
        if type(left) is not type(other) and left is not None and other is not None:
            raise TemplateError(INCOMPATIBLE)
        if left == other:
            return True
    return False


def _less(left: Any, right: Any) -> bool:
    if not all(isinstance(side, int | float | str) and not isinstance(side, bool) for side in (left, right)):
        raise TemplateError("invalid type for comparison")
    if type(left) is not type(right):
        raise TemplateError(INCOMPATIBLE)
    return bool(left < right)


def _length(value: object) -> int:
    if not isinstance(value, str | list | dict):
        raise TemplateError(f"len of type {type_name(value)}")
    return len(value.encode() if isinstance(value, str) else value)


def _index(value: Any, *keys: object) -> object:
    """Implement ``index``: look up each of *keys* in turn. Strings are indexed by byte."""
    for key in keys:
        if isinstance(value, dict):
            if not isinstance(key, str):
                raise TemplateError(f"value has type {type_name(key)}; should be string")
            value = value[key] if isinstance(value, StringMap) else value.get(key)
        elif isinstance(value, str | list):
            elements = value.encode() if isinstance(value, str) else value
            value = elements[_check_index(key, len(elements) - 1)]
        else:
            raise TemplateError(f"can't index item of type {type_name(value)}")
    return value


def _slice(value: object, *bounds: object) -> object:
    """Implement ``slice``: return ``value[start:stop]`` for up to two *bounds*. Strings are sliced by byte."""
    if not isinstance(value, str | list):
        raise TemplateError(f"can't slice item of type {type_name(value)}")
    positions = [_check_index(bound, _length(value)) for bound in bounds]
    start, stop = [*positions, *(0, _length(value))[len(positions) :]][:2]
    if start > stop:
        raise TemplateError(f"invalid slice index: {start} > {stop}")
    return value.encode()[start:stop].decode(errors="replace") if isinstance(value, str) else value[start:stop]


def _check_index(index: object, max_index: int) -> int:
    """Return *index* if it is an int from 0 to *max_index*. Raise TemplateError otherwise."""
    if type(index) is not int:
        raise TemplateError(f"cannot index slice/array with type {type_name(index)}")
    if not 0 <= index <= max_index:
        raise TemplateError(f"index out of range: {index}")
    return index


BUILTINS: dict[str, Callable[..., object]] = {
    "and": lambda first, *others: next((value for value in (first, *others) if not value), (first, *others)[-1]),
    "or": lambda first, *others: next((value for value in (first, *others) if value), (first, *others)[-1]),
    "not": lambda value: not value,
    "eq": _equal,
    "ne": lambda left, right: not _equal(left, right),
    "lt": _less,
    "le": lambda left, right: _less(left, right) or left == right,
    "gt": lambda left, right: not (_less(left, right) or left == right),
    "ge": lambda left, right: not _less(left, right),
    "len": _length,
    "index": _index,
    "slice": _slice,
    "print": sprint,
    "printf": sprintf,
    "println": lambda *values: " ".join(map(sprint, values)) + "\n",
    "html": lambda *values: sprint(*values).translate(_HTML),
    "js": lambda *values: sprint(*values).translate(_JAVASCRIPT),
    "urlquery": lambda *values: quote_plus(sprint(*values)),
}
