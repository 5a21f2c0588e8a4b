"""Validation errors in the API server's wording (``field.Error``)."""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

INVALID = "FieldValueInvalid"
REQUIRED = "FieldValueRequired"
DUPLICATE = "FieldValueDuplicate"
FORBIDDEN = "FieldValueForbidden"
NOT_FOUND = "FieldValueNotFound"
NOT_SUPPORTED = "FieldValueNotSupported"
TOO_LONG = "FieldValueTooLong"
# The document cannot be decoded at all, which is HTTP 400 rather than 422.
UNDECODABLE = "BadRequest"


@dataclass(frozen=True, slots=True)
class FieldError:
    """A validation error at the field ``path``.

    ``hint`` is gxsim's own addition, such as the closest field name. If ``message`` includes a dump of an object or
    list, ``detail`` is the message without it.
    """

    path: str
    message: str
    reason: str
    hint: str = ""
    detail: str = ""
    is_unknown_value: bool = False  # a later version may add the value

    def __str__(self) -> str:
        text = f"{self.path}: {self.message}" if self.path else self.message
        return f"{text}; {self.hint}" if self.hint else text


Object = Mapping[str, Any]  # what a rule validates: a decoded object, or a part of one
FieldErrors = Iterator[FieldError]
Syntax = Callable[[Any], list[str]]  # a check from ``syntax``


def invalid(path: str, value: Any, detail: str) -> FieldError:
    """Build an "Invalid value" error."""
    message = _with_detail(f"Invalid value: {format_field_value(value)}", detail)
    return FieldError(path, message, INVALID, detail=detail if isinstance(value, dict | list) else "")


def required(path: str, detail: str = "") -> FieldError:
    """Build a "Required value" error."""
    return FieldError(path, _with_detail("Required value", detail), REQUIRED)


def forbidden(path: str, detail: str) -> FieldError:
    """Build a "Forbidden" error."""
    return FieldError(path, _with_detail("Forbidden", detail), FORBIDDEN)


def duplicate(path: str, value: Any) -> FieldError:
    """Build a "Duplicate value" error."""
    return FieldError(path, f"Duplicate value: {format_field_value(value)}", DUPLICATE)


def not_found(path: str, value: Any, detail: str = "") -> FieldError:
    """Build a "Not found" error."""
    return FieldError(path, _with_detail(f"Not found: {format_field_value(value)}", detail), NOT_FOUND)


def not_supported(path: str, value: Any, supported: Iterable[str]) -> FieldError:
    """Build an "Unsupported value" error that lists the *supported* values."""
    known = ", ".join(format_field_value(name) for name in supported)
    message = f"Unsupported value: {format_field_value(value)}: supported values: {known}"
    return FieldError(path, message, NOT_SUPPORTED, is_unknown_value=True)


def invalid_choice(path: str, value: Any, detail: str) -> FieldError:
    """Build an "Invalid value" error for a value that is none of those in *detail*."""
    return replace(invalid(path, value, detail), is_unknown_value=True)


def too_long(path: str, limit: int) -> FieldError:
    """Build a "Too long" error for a limit in bytes."""
    return FieldError(path, f"Too long: may not be more than {limit} bytes", TOO_LONG)


def each_invalid(path: str, value: Any, details: Iterable[str]) -> FieldErrors:
    """Yield an "Invalid value" error for each message in *details*."""
    for detail in details:
        yield invalid(path, value, detail)


def well_formed(path: str, value: Any, syntax: Syntax) -> FieldErrors:
    """Yield the errors if *value* is set but violates *syntax*."""
    if value:
        yield from each_invalid(path, value, syntax(value))


def required_well_formed(path: str, value: Any, syntax: Syntax) -> FieldErrors:
    """Yield the errors if *value* is missing or violates *syntax*."""
    if not value:
        yield required(path)
    yield from well_formed(path, value, syntax)


def required_fields(path: str, parent: Object, *fields: str) -> FieldErrors:
    """Yield an error for each of *fields* that is missing in *parent*, which is at *path*."""
    for field in fields:
        if not parent.get(field):
            yield required(f"{path}.{field}")


def one_of(path: str, value: Any, supported: Iterable[str]) -> FieldErrors:
    """Yield an error if *value* is set but is not one of *supported*."""
    names = tuple(supported)
    if value is not None and value not in names:
        yield not_supported(path, value, names)


def required_one_of(path: str, value: Any, supported: Iterable[str]) -> FieldErrors:
    """Yield an error if *value* is missing or is not one of *supported*."""
    if not value:
        yield required(path)
    else:
        yield from one_of(path, value, supported)


def not_negative(path: str, value: int | None) -> FieldErrors:
    """Yield an error if *value* is negative."""
    if value is not None and value < 0:
        yield invalid(path, value, "must be greater than or equal to 0")


def format_field_value(value: Any) -> str:
    """Format *value* as the API server prints it, with strings quoted and objects as compact JSON."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, sort_keys=False)


def _with_detail(start: str, detail: str) -> str:
    return f"{start}: {detail}" if detail else start
