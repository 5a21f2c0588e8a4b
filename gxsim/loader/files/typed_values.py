"""Convert plain values to msgspec types, with errors that name the field and the expected value.

``Meta(description=...)`` supplies the wording, such as "a weight from 1 to 100". A class that msgspec does not know
needs a classmethod ``of`` that takes a plain value or raises ValueError.
"""

from collections.abc import Iterator
from difflib import get_close_matches
from functools import cache
from itertools import repeat
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from msgspec import Meta, Struct, ValidationError, convert
from msgspec.structs import FieldInfo, fields

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import suggest_name

Path = tuple[str | int, ...]
_PLAIN = {
    str: "a string",
    int: "an integer",
    float: "a number",
    bool: "true or false",
    list: "a list",
    tuple: "a list",
    dict: "a mapping",
}


class InvalidFieldError(ScenarioError, ValueError):
    """A value that does not match its declared type. ``steps`` is the path to it."""

    def __init__(self, steps: Path, problem: str):
        super().__init__(dotted_path(steps), problem)
        self.steps = steps


def check_kind(document: Document, kind: str, api_version: str) -> None:
    """Raise ScenarioError unless *document* has this *kind* and *api_version*."""
    value = document.value if isinstance(document.value, dict) else {}
    if (value.get("kind"), value.get("apiVersion")) != (kind, api_version):
        actual = f"{value.get('kind') or 'no kind'} of {value.get('apiVersion') or 'no apiVersion'}"
        raise document.error((), f"expected a {kind} of {api_version}, got {actual}")


def read_typed[T](cls: type[T], document: Document, value: Any, path: Path = ()) -> T:
    """Convert *value*, found at *path* of *document*, to *cls*.

    Raises ScenarioError with file, line and path for an unknown, missing or wrongly typed field.
    """
    try:
        return convert_exact(cls, value, path)
    except InvalidFieldError as error:
        raise document.error(error.steps, error.problem) from None


def convert_exact[T](cls: type[T], value: Any, path: Path = ()) -> T:
    """Convert *value*, found at *path*, to *cls*. Raises InvalidFieldError, also for unknown fields."""
    try:
        result = convert_typed(cls, value)
        for unknown in _unknown_fields(cls, value, ()):
            raise unknown
    except InvalidFieldError as error:
        raise InvalidFieldError((*path, *error.steps), error.problem) from None
    return result


def convert_typed[T](cls: type[T], value: Any, *, strict: bool = True) -> T:
    """Convert *value* to *cls*, ignoring unknown fields. Raises InvalidFieldError.

    Unless *strict*, strings are accepted as numbers, as in CSV.
    """
    try:
        return convert(value, cls, strict=strict, dec_hook=_decode_custom)
    except ValidationError as error:
        raise _explain_error(cls, value, (), error, strict) from None


def _decode_custom(cls: Any, value: Any) -> Any:
    return cls.of(value)


def _explain_error(kind: Any, value: Any, path: Path, error: ValidationError, strict: bool) -> InvalidFieldError:
    """Describe the innermost part of *value* that does not match the type *kind*. *error* is for the whole value."""
    for step, part, part_kind in _typed_children(kind, value):
        try:
            convert(part, part_kind, strict=strict, dec_hook=_decode_custom)
        except ValidationError as inner:
            return _explain_error(part_kind, part, (*path, step), inner, strict)
    plain = _unwrap(kind)
    declared = _struct_fields(plain)
    if get_origin(plain) is Literal:
        return InvalidFieldError(path, f"unknown value {value!r}; {suggest_name(value, get_args(plain))}")
    if isinstance(value, dict) and declared:
        missing = next((name for name, field in declared.items() if field.required and name not in value), None)
        if missing is None:
            return InvalidFieldError(path, str(error))  # from the type's __post_init__
        misspelt = get_close_matches(missing, [name for name in value if name not in declared], n=1)
        if misspelt:
            return InvalidFieldError((*path, *misspelt), f"unknown field; did you mean {missing!r}?")
        return InvalidFieldError(path, f"missing field {missing!r}")
    if isinstance(plain, type) and plain not in _PLAIN and not declared:
        return InvalidFieldError(path, str(error))  # from the class's `of`
    return InvalidFieldError(path, f"expected {_expected(kind)}, got {value!r:.60}")


def _unknown_fields(kind: Any, value: Any, path: Path) -> Iterator[InvalidFieldError]:
    """Yield an error for each undeclared field in *value*, recursively."""
    if isinstance(value, dict) and (declared := _struct_fields(_unwrap(kind))):
        names = (name for name in value if name not in declared)
        yield from (
            InvalidFieldError((*path, name), f"unknown field; {suggest_name(name, list(declared))}") for name in names
        )
    for step, part, part_kind in _typed_children(kind, value):
        yield from _unknown_fields(part_kind, part, (*path, step))


def _typed_children(kind: Any, value: Any) -> Iterator[tuple[str | int, Any, Any]]:
    """Yield the key or index, value and declared type of each child of *value*."""
    plain = _unwrap(kind)
    declared, arguments = _struct_fields(plain), get_args(plain)
    if isinstance(value, dict):
        if declared:
            yield from ((name, value[name], field.type) for name, field in declared.items() if name in value)
        elif get_origin(plain) is dict:
            yield from ((name, part, arguments[1]) for name, part in value.items())
    elif isinstance(value, list) and get_origin(plain) in (list, tuple):
        kinds = repeat(arguments[0]) if len(arguments) == 1 or arguments[1] is Ellipsis else arguments
        yield from ((index, part, kind) for index, (part, kind) in enumerate(zip(value, kinds, strict=False)))


@cache
def _struct_fields(plain: Any) -> dict[str, FieldInfo]:
    """Return the fields of a Struct type by YAML name, or {} for any other type."""
    is_struct = isinstance(plain, type) and issubclass(plain, Struct)
    return {field.encode_name: field for field in fields(plain)} if is_struct else {}


def _unwrap(kind: Any) -> Any:
    """Strip ``Annotated`` and ``| None`` from a type."""
    if get_origin(kind) in (Annotated, Union):
        return _unwrap(get_args(kind)[0])
    return kind


def _expected(kind: Any) -> str:
    """Describe the values of the type *kind* for an error message, such as "an integer"."""
    if get_origin(kind) is Union:
        return _expected(get_args(kind)[0])
    descriptions = (meta.description for meta in getattr(kind, "__metadata__", ()) if isinstance(meta, Meta))
    plain = _unwrap(kind)
    return next(filter(None, descriptions), None) or _PLAIN.get(get_origin(plain) or plain, "a mapping")
