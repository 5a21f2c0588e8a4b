"""A strict reader from documents to declared dataclasses: unknown fields are refused with the nearest name."""

import dataclasses
import math
import types
import typing
from collections.abc import Collection, Mapping
from difflib import get_close_matches
from functools import cache, partial
from pathlib import PurePath
from typing import Any

from gxsim.errors import ScenarioError
from gxsim.loader.files.cache import results_of
from gxsim.loader.files.documents import Document
from gxsim.model.base.fields import file_name, unit_of
from gxsim.model.spec.expectation import CitedExpectation, Expectation
from gxsim.util.units import (
    TwoMeanings,
    bytes_per_s,
    cpu_milli,
    duration_s,
    fraction,
    human_bytes,
    human_duration,
    own_bytes,
    refuse_comma,
    refuse_missing_unit,
    since_midnight_s,
)

Path = tuple[str | int, ...]
LARGEST_AMOUNT = 2**63 - 1  # of a quantity (k8s.io/apimachinery pkg/api/resource/quantity.go)
MOST_NAMES = 40  # that are listed where none is near
_UNITS = {
    "duration": (duration_s, "a duration such as 250ms, 5m or 2h"),
    "bytes": (own_bytes, "a quantity such as 512Mi or 20G"),
    "cpu": (cpu_milli, "a CPU quantity such as 500m or 2"),
    "rate": (bytes_per_s, "a rate such as 10mbit, 1mbps (bytes) or 2Mi"),
    "percentage": (fraction, "a percentage from 0 to 100, such as 5 or 5%"),
}
WRITERS = {"duration": human_duration, "bytes": human_bytes}  # by the unit of a field
_PLAIN = {str: "a string", int: "an integer", float: "a number", bool: "true or false"}


def read_fields(cls: type, document: Document, path: Path = ()) -> Any:
    """The object of dataclass *cls* that stands at *path* of *document*; everything it leaves out has its default.

    Raises ScenarioError (file, line, path) for an unknown or missing field and for a value of the wrong kind.
    """
    try:
        return _read_object(cls, _value_at(document, path), document, path)
    except RecursionError:
        raise document.error(path, "nested too deeply") from None


def unknown_name(name: object, known: Collection[str]) -> str:
    """What to say of a *name* that is not among *known*: the nearest one, or the first of them."""
    close = nearest_name(name, known)
    return f"did you mean {close!r}?" if close else expected_names(known)


def expected_names(known: Collection[str]) -> str:
    """``expected one of a, b``, with the first of *known*."""
    more = ", …" if len(known) > MOST_NAMES else ""
    return f"expected one of {', '.join([*known][:MOST_NAMES])}{more}" if known else "the input has none"


def nearest_name(name: object, known: Collection[str]) -> str:
    """The one of *known* that *name* is nearest to; empty where none is near."""
    return next(iter(get_close_matches(str(name), known, n=1, cutoff=0.6)), "")


def _value_at(document: Document, path: Path) -> Any:
    value = document.value
    for step in path:
        value = value[step]
    return value


@cache
def _declaration(cls: type) -> tuple[dict[str, Any], dict[str, dataclasses.Field]]:
    """The types of the fields of *cls* by their Python names, and the fields by their names in a file."""
    return typing.get_type_hints(cls), {file_name(f.name, f.metadata.get("name")): f for f in dataclasses.fields(cls)}


def _read_object(cls: type, value: Any, document: Document, path: Path) -> Any:
    """The dataclass *cls* of a mapping, which an edited document may share with its original."""
    if (known := results_of("fields")) is None:
        return _new_object(cls, value, document, path)
    if (key := (cls, id(value))) not in known:
        known[key] = _new_object(cls, value, document, path), value  # which keeps its id
    return known[key][0]


def _new_object(cls: type, value: Any, document: Document, path: Path) -> Any:
    """Raises ScenarioError at the field that is wrong."""
    if not isinstance(value, dict):
        raise document.error(path, f"expected a mapping of {cls.__name__} fields, got {_quoted(value)}")
    hints, declared = _declaration(cls)
    for name in value:
        if name not in declared:
            raise document.error((*path, name), f"unknown field; {unknown_name(name, list(declared))}")
    values = {}
    for name, field in declared.items():
        if name in value:
            values[field.name] = _read_value(hints[field.name], value[name], field, document, (*path, name))
        elif field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            raise document.error(
                path, f"missing field {name!r}: {field.metadata['doc'][0].lower()}{field.metadata['doc'][1:]}"
            )
    try:
        return cls(**values)
    except ValueError as error:
        name, _, problem = str(error).partition(": ")  # of one field, or of how several go together
        where, text = ((*path, name), problem) if name in declared else (path, str(error))
        raise document.error(where, text) from None


def _read_value(hint: Any, value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """*value* as the type *hint* of its field."""
    if hint in (str, float, int, bool):  # most fields
        return _read_scalar(hint, value, field, document, path)
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin in (types.UnionType, typing.Union):
        if value is None and type(None) in arguments:
            return None
        return _read_union([a for a in arguments if a is not type(None)], value, field, document, path)
    if origin is tuple:
        return _read_tuple(arguments, value, field, document, path)
    if origin is not None and issubclass(origin, Mapping):
        if not isinstance(value, dict):
            raise document.error(path, f"expected a mapping, got {_quoted(value)}")
        return {str(k): _read_value(arguments[1], v, field, document, (*path, k)) for k, v in value.items()}
    if hint is Expectation and not isinstance(value, str):
        return _read_cited(value, document, path)
    if dataclasses.is_dataclass(hint) and isinstance(hint, type):
        if isinstance(value, str) and hasattr(hint, "parse"):
            return _read_text(hint, value, document, path)
        return _read_object(hint, value, document, path)
    if hint is Any:
        return value
    return _read_scalar(hint, value, field, document, path)


def _read_text(hint: Any, value: str, document: Document, path: Path) -> Any:
    """A noun that has a notation of its own."""
    try:
        return hint.parse(value)
    except ValueError as error:
        raise document.error(path, str(error)) from None


def _read_cited(value: Any, document: Document, path: Path) -> Expectation:
    """An expectation that is written with its source."""
    if not isinstance(value, dict):
        raise document.error(path, f"expected a comparison such as 'pending == 0', got {_quoted(value)}")
    cited = _read_object(CitedExpectation, value, document, path)
    expectation: Expectation = _read_text(Expectation, cited.that, document, (*path, "that"))
    return dataclasses.replace(expectation, source=cited.source)


def _read_union(hints: list[Any], value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """*value* as the first of *hints* that it fits; where it fits none, the error is of one with its shape."""
    hints = [hint for hint in hints if (typing.get_origin(hint) is tuple) == isinstance(value, list)] or hints
    for hint in hints[:-1]:
        try:
            return _read_value(hint, value, field, document, path)
        except ScenarioError:
            continue
    return _read_value(hints[-1], value, field, document, path)


def _read_tuple(hints: tuple[Any, ...], value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    if not isinstance(value, list):
        is_range = hints == (float, float) and isinstance(value, str | int | float)
        hint = f"; give both ends of the range, as in [{value}, {value}]" if is_range else ""
        raise document.error(path, f"expected a list, got {_quoted(value)}{hint}")
    if len(hints) == 2 and hints[1] is Ellipsis:
        return tuple(_read_value(hints[0], v, field, document, (*path, i)) for i, v in enumerate(value))
    if len(value) != len(hints):
        raise document.error(path, f"expected {len(hints)} values, got {len(value)}")
    return tuple(
        _read_value(h, v, field, document, (*path, i)) for i, (h, v) in enumerate(zip(hints, value, strict=True))
    )


def _read_scalar(hint: Any, value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """*value* as a number or text, converted from the unit that ends the field's name."""
    if field.metadata.get("endless") and value in ("inf", math.inf):
        return math.inf
    is_number = hint in (int, float)
    unit = unit_of(field.name) if is_number else ""
    convert, expected = _UNITS[unit] if unit else (partial(_of_type, hint), _PLAIN[hint])
    if hint is float and field.metadata.get("le") == 1 and str(value).endswith("%"):
        convert, expected = _UNITS["percentage"]  # 50% is 0.5
    if field.metadata.get("time_of_day"):
        convert, expected = since_midnight_s, "a time of day such as 14:30, or a duration such as 2h"
    try:
        if is_number:
            refuse_comma(value)
        if unit == "bytes" and not field.metadata.get("small"):
            refuse_missing_unit(value)
        result = hint(convert(value))
        if unit in ("cpu", "bytes") and abs(result) > LARGEST_AMOUNT:
            raise ValueError
    except TwoMeanings as error:
        raise document.error(path, str(error)) from None
    except (ValueError, TypeError):
        raise document.error(path, f"expected {expected}, got {_as_written(value, document, path)}") from None
    _check_bounds(result, field, document, path)
    return result


def _of_type(hint: type, value: Any) -> Any:
    """*value* if it is text, a number or a truth value, as *hint* says; raises TypeError."""
    fits = isinstance(value, hint) or (hint is float and isinstance(value, int))
    if not fits or (isinstance(value, bool) and hint is not bool):
        raise TypeError
    return value


def _check_bounds(value: Any, field: dataclasses.Field, document: Document, path: Path) -> None:
    declared = field.metadata
    choices = declared.get("choices")
    if choices and value not in choices:
        raise document.error(path, f"unknown value {value!r}; {unknown_name(value, choices)}")
    if isinstance(value, str):
        return
    for bound, fits, words in (
        ("gt", lambda limit: value > limit, "more than"),
        ("ge", lambda limit: value >= limit, "at least"),
        ("le", lambda limit: value <= limit, "at most"),
    ):
        limit = declared.get(bound)
        if limit is not None and not fits(limit):
            expected, found = (in_unit(number, field) for number in (limit, value))
            likely = f"; did you mean {value / 100:g}?" if bound == "le" and limit == 1 and 2 <= value <= 100 else ""
            raise document.error(path, f"expected {words} {expected}, got {found}{likely}")


def in_unit(number: float, field: dataclasses.Field) -> str:
    """*number* as a value of *field* is written."""
    return WRITERS.get(unit_of(field.name), "{:,.10g}".format)(number) if number else "0"


def _as_written(value: Any, document: Document, path: Path) -> str:
    """*value* for a message; a number as it stands at *path*, since YAML reads ``010`` as 8."""
    text = document.text_at(path) if type(value) in (int, float) else ""
    return _cut(text) if text else _quoted(value)


def _quoted(value: Any) -> str:
    return _cut(repr(value))


def _cut(text: str) -> str:
    return text if len(text) <= 60 else text[:57] + "..."


def items_of(value: Any) -> list[Any]:
    """The items of *value* as a list; a text, path or number may stand for a list of itself alone."""
    return [value] if isinstance(value, str | PurePath | float | int) else list(value)
