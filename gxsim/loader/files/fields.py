"""Decode gxsim's own documents into dataclasses declared with ``spec()``, rejecting unknown fields.

msgspec decodes all other files. It cannot be used here, because it knows neither the units in field names nor the
alternative spellings, bounds and suggestions that the declarations provide.
"""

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
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document
from gxsim.model.base.fields import unit_of, yaml_name
from gxsim.model.spec.expectation import CitedExpectation, Expectation
from gxsim.util.units import (
    AmbiguousValueError,
    bytes_per_s,
    cpu_milli,
    duration_s,
    human_bytes,
    human_duration,
    parse_bytes,
    parse_percentage,
    reject_comma,
    reject_missing_unit,
    since_midnight_s,
)

Path = tuple[str | int, ...]
MAX_QUANTITY = 2**63 - 1  # of a quantity (k8s.io/apimachinery pkg/api/resource/quantity.go)
MAX_LISTED_NAMES = 40  # listed in an error if none is close
_UNITS = {
    "duration": (duration_s, "a duration such as 250ms, 5m or 2h"),
    "bytes": (parse_bytes, "a quantity such as 512Mi or 20G"),
    "cpu": (cpu_milli, "a CPU quantity such as 500m or 2"),
    "rate": (bytes_per_s, "a rate such as 10mbit, 1mbps (bytes) or 2Mi"),
    "percentage": (parse_percentage, "a percentage from 0 to 100, such as 5 or 5%"),
}
WRITERS = {"duration": human_duration, "bytes": human_bytes}  # by unit
_PLAIN = {str: "a string", int: "an integer", float: "a number", bool: "true or false"}


def read_fields(cls: type, document: Document, path: Path = ()) -> Any:
    """Decode the value at *path* of *document* as the dataclass *cls*. Omitted fields get their defaults.

    Raises ScenarioError with file, line and path for an unknown, missing or invalid field.
    """
    try:
        return _read_object(cls, _value_at(document, path), document, path)
    except RecursionError:
        raise document.error(path, "nested too deeply") from None


def suggest_name(name: object, known: Collection[str]) -> str:
    """Return an error hint for an unknown *name*: the closest of the *known* names, or else a list of them."""
    close = nearest_name(name, known)
    return f"did you mean {close!r}?" if close else expected_names(known)


def expected_names(known: Collection[str]) -> str:
    """Format ``expected one of a, b`` with up to MAX_LISTED_NAMES of the *known* names."""
    more = ", …" if len(known) > MAX_LISTED_NAMES else ""
    return f"expected one of {', '.join([*known][:MAX_LISTED_NAMES])}{more}" if known else "the input has none"


def nearest_name(name: object, known: Collection[str]) -> str:
    """Return the known name that is closest to *name*, or "" if none is close."""
    return next(iter(get_close_matches(str(name), known, n=1, cutoff=0.6)), "")


def _value_at(document: Document, path: Path) -> Any:
    value = document.value
    for step in path:
        value = value[step]
    return value


@cache
def _declaration(cls: type) -> tuple[dict[str, Any], dict[str, dataclasses.Field]]:
    """Return the type hints of *cls* by Python name, and its fields by YAML name."""
    return typing.get_type_hints(cls), {yaml_name(f.name, f.metadata.get("name")): f for f in dataclasses.fields(cls)}


def _read_object(cls: type, value: Any, document: Document, path: Path) -> Any:
    """Decode a mapping as the dataclass *cls*. The result is cached, because edited documents share mappings."""
    if (cached := cache_for("fields")) is None:
        return _read_object_uncached(cls, value, document, path)
    if (key := (cls, id(value))) not in cached:
        cached[key] = (
            _read_object_uncached(cls, value, document, path),
            value,
        )  # keep value alive so that its id is not reused
    return cached[key][0]


def _read_object_uncached(cls: type, value: Any, document: Document, path: Path) -> Any:
    """Decode the mapping *value* at *path* as the dataclass *cls*.

    Raises ScenarioError for an unknown, missing or invalid field. A ValueError from *cls* of the form ``field:
    problem`` is reported at that field.
    """
    if not isinstance(value, dict):
        raise document.error(path, f"expected a mapping of {cls.__name__} fields, got {_quoted(value)}")
    hints, declared = _declaration(cls)
    for name in value:
        if name not in declared:
            raise document.error((*path, name), f"unknown field; {suggest_name(name, list(declared))}")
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
        name, _, problem = str(error).partition(": ")  # "field: problem", or a problem across fields
        where, text = ((*path, name), problem) if name in declared else (path, str(error))
        raise document.error(where, text) from None


def _read_value(hint: Any, value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """Decode *value* as the type *hint*. *field* supplies its unit and bounds."""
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
    """Parse a string with the ``parse`` method of the class *hint*."""
    try:
        return hint.parse(value)
    except ValueError as error:
        raise document.error(path, str(error)) from None


def _read_cited(value: Any, document: Document, path: Path) -> Expectation:
    """Decode an expectation that is written as a mapping with ``that`` and ``source``."""
    if not isinstance(value, dict):
        raise document.error(path, f"expected a comparison such as 'pending == 0', got {_quoted(value)}")
    cited = _read_object(CitedExpectation, value, document, path)
    expectation: Expectation = _read_text(Expectation, cited.that, document, (*path, "that"))
    return dataclasses.replace(expectation, source=cited.source)


def _read_union(hints: list[Any], value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """Decode *value* as the first of *hints* that fits. An error comes from a hint of the same shape."""
    hints = [hint for hint in hints if (typing.get_origin(hint) is tuple) == isinstance(value, list)] or hints
    for hint in hints[:-1]:
        try:
            return _read_value(hint, value, field, document, path)
        except ScenarioError:
            continue
    return _read_value(hints[-1], value, field, document, path)


def _read_tuple(hints: tuple[Any, ...], value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """Decode a list as a tuple whose type arguments are *hints*, of fixed length or ending in ``...``."""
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
    """Decode and bounds-check a scalar. A number is converted to the unit that ends the field's name."""
    if field.metadata.get("endless") and value in ("inf", math.inf):
        return math.inf
    is_number = hint in (int, float)
    unit = unit_of(field.name) if is_number else ""
    convert, expected = _UNITS[unit] if unit else (partial(_require_type, hint), _PLAIN[hint])
    if hint is float and field.metadata.get("le") == 1 and str(value).endswith("%"):
        convert, expected = _UNITS["percentage"]  # 50% is 0.5
    if field.metadata.get("time_of_day"):
        convert, expected = since_midnight_s, "a time of day such as 14:30, or a duration such as 2h"
    try:
        if is_number:
            reject_comma(value)
        if unit == "bytes" and not field.metadata.get("small"):
            reject_missing_unit(value)
        result = hint(convert(value))
        if unit in ("cpu", "bytes") and abs(result) > MAX_QUANTITY:
            raise ValueError
    except AmbiguousValueError as error:
        raise document.error(path, str(error)) from None
    except (ValueError, TypeError):
        raise document.error(path, f"expected {expected}, got {_as_written(value, document, path)}") from None
    _check_bounds(result, field, document, path)
    return result


def _require_type(hint: type, value: Any) -> Any:
    """Return *value* if it has the scalar type *hint*, otherwise raise TypeError. An int is a valid float."""
    fits = isinstance(value, hint) or (hint is float and isinstance(value, int))
    if not fits or (isinstance(value, bool) and hint is not bool):
        raise TypeError
    return value


def _check_bounds(value: Any, field: dataclasses.Field, document: Document, path: Path) -> None:
    """Raise ScenarioError if *value* is outside the choices or numeric bounds that *field* declares."""
    declared = field.metadata
    choices = declared.get("choices")
    if choices and value not in choices:
        raise document.error(path, f"unknown value {value!r}; {suggest_name(value, choices)}")
    if isinstance(value, str):
        return
    for bound, fits, words in (
        ("gt", lambda limit: value > limit, "more than"),
        ("ge", lambda limit: value >= limit, "at least"),
        ("le", lambda limit: value <= limit, "at most"),
    ):
        limit = declared.get(bound)
        if limit is not None and not fits(limit):
            expected, actual = (format_in_unit(number, field) for number in (limit, value))
            suggestion = (
                f"; did you mean {value / 100:g}?" if bound == "le" and limit == 1 and 2 <= value <= 100 else ""
            )
            raise document.error(path, f"expected {words} {expected}, got {actual}{suggestion}")


def format_in_unit(number: float, field: dataclasses.Field) -> str:
    """Format *number* in the unit of *field*, such as ``5m`` or ``2 GiB``."""
    return WRITERS.get(unit_of(field.name), "{:,.10g}".format)(number) if number else "0"


def _as_written(value: Any, document: Document, path: Path) -> str:
    """Format *value* for an error. Numbers keep their source text, because YAML reads ``010`` as 8."""
    text = document.text_at(path) if type(value) in (int, float) else ""
    return _truncate(text) if text else _quoted(value)


def _quoted(value: Any) -> str:
    return _truncate(repr(value))


def _truncate(text: str) -> str:
    return text if len(text) <= 60 else text[:57] + "..."


def as_list(value: Any) -> list[Any]:
    """Return *value* as a list. A string, path or number becomes a list of one."""
    return [value] if isinstance(value, str | PurePath | float | int) else list(value)
