"""Decode gxsim's own documents into dataclasses declared with ``spec()``, rejecting unknown fields.

msgspec decodes all other files. It cannot be used here, because it knows neither the units in field names nor the
alternative spellings, bounds and suggestions that the declarations provide.

"""

import dataclasses
import math
import typing
from collections.abc import Collection, Iterable, Mapping
from difflib import get_close_matches
from functools import cache, partial
from pathlib import PurePath
from typing import Any

from gxsim.errors import ErrorCollector, InvalidField, ScenarioError
from gxsim.loader.files.cache import cache_for
from gxsim.loader.files.documents import Document
from gxsim.model.base.fields import unit_of, yaml_name
from gxsim.model.spec.expectation import CitedExpectation, Expectation
from gxsim.util.nested_fields import field_at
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
MIN_TYPO_SIMILARITY = 0.8  # from here on, an unknown field is checked as the field that it resembles
SYNONYMS = {  # the fields that a name from another tool may stand for
    "duration": ("horizon",),
    "description": ("question",),
    "cluster": ("manifests",),
    "snapshot": ("manifests",),
    "files": ("manifests",),
    "failures": ("faults",),
    "events": ("faults",),
    "expectations": ("expect",),
    "targets": ("expect", "selector"),
    "dependencies": ("needs",),
    "type": ("kind",),
    "start": ("at",),
    "for": ("duration",),
    "service": ("step", "object", "workload"),
    "expires": ("lastDay",),
    "until": ("lastDay",),
    "rps": ("rate",),
}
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

    Raises ScenarioError with file, line and path for every unknown, missing or invalid field.
    """
    try:
        return _read_object(cls, field_at(document.value, *path), document, path)
    except RecursionError:
        raise document.error(path, "nested too deeply") from None


def suggest_name(name: object, known: Collection[str]) -> str:
    """Return an error hint for an unknown *name*: the closest of the *known* names, or else a list of them."""
    namesakes = (other for other in known if str(other).endswith(f"/{name}"))
    close = nearest_name(name, known) or min(namesakes, key=len, default="")
    return f"did you mean {close!r}?" if close else expected_names(known)


def expected_names(known: Collection[str]) -> str:
    """Format ``expected one of a, b`` with up to MAX_LISTED_NAMES of the *known* names."""
    more = ", …" if len(known) > MAX_LISTED_NAMES else ""
    return f"expected one of {', '.join([*known][:MAX_LISTED_NAMES])}{more}" if known else "the input has none"


def nearest_name(name: object, known: Collection[str]) -> str:
    """Return the known name that is closest to *name*, or "" if none is close."""
    return next(iter(get_close_matches(str(name), known, n=1, cutoff=0.6)), "")


@cache
def _declaration(cls: type) -> tuple[dict[str, Any], dict[str, dataclasses.Field]]:
    """Return the type hints of *cls* by Python name, and its fields by YAML name."""
    return typing.get_type_hints(cls), {yaml_name(f.name, f.metadata.get("name")): f for f in dataclasses.fields(cls)}


def _read_object(cls: type, value: Any, document: Document, path: Path) -> Any:
    """Decode a mapping as the dataclass *cls*. The result is cached, because edited documents share mappings."""
    if (cached := cache_for("fields")) is None:
        return _read_object_uncached(cls, value, document, path)
    if (key := (cls, id(value))) not in cached:
        # Keep the value alive, so that its id is not reused.
        cached[key] = _read_object_uncached(cls, value, document, path), value
    return cached[key][0]


def _read_object_uncached(cls: type, value: Any, document: Document, path: Path) -> Any:
    """Decode the mapping *value* at *path* as the dataclass *cls*.

    Raises ScenarioError for every unknown, missing or invalid field. A ValueError from *cls* of the form ``field:
    problem`` is reported at that field.
    """
    if not isinstance(value, dict):
        raise document.error(path, f"expected a mapping of {cls.__name__} fields, got {_quoted(value)}")
    hints, declared = _declaration(cls)
    values, errors, suggested = {}, ErrorCollector(), set[str]()
    for name, part in value.items():
        with errors:
            if field := declared.get(name):
                values[field.name] = _read_value(hints[field.name], part, field, document, (*path, name))
            else:
                suggested.add(guess_field(cls, name))
                _reject_unknown_field(cls, value, document, (*path, name))
    for name, field in declared.items():
        is_required = field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING
        if is_required and name not in value and name not in suggested:
            doc = field.metadata["doc"]
            errors.add(document.error(path, f"missing field {name!r}: {doc[0].lower()}{doc[1:]}"))
    errors.raise_if_any()
    try:
        return cls(**values)
    except ValueError as error:
        name, _, problem = str(error).partition(": ")  # "field: problem", or a problem across fields
        where, text = ((*path, name), problem) if name in declared else (path, str(error))
        raise document.error(where, text) from None


def guess_field(cls: type, name: object) -> str:
    """Return the field of *cls* that *name* may mean, or one a level down such as ``selector.nodes``, or ""."""
    hints, declared = _declaration(cls)
    for synonym in SYNONYMS.get(str(name), ()):
        if synonym in declared and name not in declared:
            return synonym
    nearest = nearest_name(name, declared)
    if is_typo(name, nearest):
        return nearest
    for parent, field in declared.items():
        if dataclasses.is_dataclass(hints[field.name]):
            child = nearest_name(name, _declaration(hints[field.name])[1])
            if is_typo(name, child):
                return f"{parent}.{child}"
    return nearest


def describe_unknown_field(hint: Any, path: Path) -> str:
    """Name the first step of *path* that the type *hint* does not declare, with a suggestion. Return "" if none."""
    if not path:
        return ""
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Union:
        return max(describe_unknown_field(argument, path) for argument in arguments)
    if arguments:  # a tuple or a mapping
        return describe_unknown_field(arguments[0 if origin is tuple else -1], path[1:])
    if not (dataclasses.is_dataclass(hint) and isinstance(hint, type)):
        return ""
    hints, declared = _declaration(hint)
    if field := declared.get(str(path[0])):
        return describe_unknown_field(hints[field.name], path[1:])
    return f"unknown field {path[0]!r}; {suggest_name(path[0], declared)}"


def is_typo(name: object, known: str) -> bool:
    return bool(get_close_matches(str(name), [known], cutoff=MIN_TYPO_SIMILARITY))


def _reject_unknown_field(cls: type, mapping: dict[Any, Any], document: Document, path: Path) -> None:
    """Raise ScenarioError for the key of *mapping* that ends *path*. For an evident typo, also check its value."""
    hints, declared = _declaration(cls)
    name, errors = path[-1], ErrorCollector()
    guess = guess_field(cls, name)
    hint = f"did you mean {guess!r}?" if guess else expected_names(declared)
    unknown = document.key_error(path, f"unknown field; {hint}")
    errors.add(unknown)
    is_evident = guess in SYNONYMS.get(str(name), ()) or is_typo(name, guess)
    if is_evident and guess not in mapping and (field := declared.get(guess)):
        unknown.invalid_field = InvalidField(document.source, path, guess)
        with errors:
            _read_value(hints[field.name], mapping[name], field, document, path)
    errors.raise_if_any()


def _read_items(
    items: Iterable[tuple[Any, Any, Any]], field: dataclasses.Field, document: Document, path: Path
) -> dict[str, Any]:
    """Decode each (key or index, type, value) in *items*. Raises ScenarioError with the errors of all."""
    values, errors = {}, ErrorCollector()
    for step, hint, value in items:
        with errors:
            values[str(step)] = _read_value(hint, value, field, document, (*path, step))
    errors.raise_if_any()
    return values


def _read_value(hint: Any, value: Any, field: dataclasses.Field, document: Document, path: Path) -> Any:
    """Decode *value* as the type *hint*. *field* supplies its unit and bounds."""
    if hint in (str, float, int, bool):  # most fields
        return _read_scalar(hint, value, field, document, path)
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Union:
        if value is None and type(None) in arguments:
            return None
        return _read_union([a for a in arguments if a is not type(None)], value, field, document, path)
    if origin is tuple:
        return _read_tuple(arguments, value, field, document, path)
    if origin is not None and issubclass(origin, Mapping):
        if not isinstance(value, dict):
            raise document.error(path, f"expected a mapping, got {_quoted(value)}")
        return _read_items(((key, arguments[1], part) for key, part in value.items()), field, document, path)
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
        raise document.error(path, f"expected a list, got {_quoted(value)}{_list_hint(hints, value)}")
    if len(hints) == 2 and hints[1] is Ellipsis:
        hints = hints[:1] * len(value)
    if len(value) != len(hints):
        raise document.error(path, f"expected {len(hints)} values, got {len(value)}")
    items = zip(range(len(value)), hints, value, strict=True)
    return tuple(_read_items(items, field, document, path).values())


def _list_hint(hints: tuple[Any, ...], value: Any) -> str:
    """Say how to turn *value* into a list of the types *hints*."""
    if value is None:
        return "; add an entry, or remove the field"
    if isinstance(value, dict):
        return "; start each entry with a dash"
    if hints == (float, float):
        return f"; give both ends of the range, as in [{value}, {value}]"
    return f"; write [{_quoted(value)}]" if hints in ((str, ...), (Expectation, ...)) else ""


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
    except ValueError, TypeError, OverflowError:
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
    """Raise ScenarioError if *value* is outside the choices, format or bounds that *field* declares."""
    declared = field.metadata
    choices = declared.get("choices")
    if choices and value not in choices:
        raise document.error(path, f"unknown value {value!r}; {suggest_name(value, choices)}")
    if check := declared.get("check"):
        try:
            check(value)
        except ValueError as error:
            raise document.error(path, str(error)) from None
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
