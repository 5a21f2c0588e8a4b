"""Convert plain values to msgspec types, with errors that name the field and the expected value.

``Meta(description=...)`` supplies the wording, such as "a weight from 1 to 100". A class that msgspec does not know
needs a classmethod ``of`` that takes a plain value or raises ValueError.
"""

import types
from collections.abc import Iterator
from difflib import get_close_matches
from functools import cache
from itertools import repeat
from typing import Annotated, Any, Literal, TypeVar, Union, get_args, get_origin

from msgspec import Meta, Struct, ValidationError, convert
from msgspec.structs import FieldInfo, fields

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.files.fields import unknown_name

T = TypeVar("T")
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


class Misfit(ScenarioError, ValueError):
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


def read_typed(cls: type[T], document: Document, value: Any, path: Path = ()) -> T:
    """Convert *value*, found at *path* of *document*, to *cls*.

    Raises ScenarioError with file, line and path for an unknown, missing or wrongly typed field.
    """
    try:
        return exactly_typed(cls, value, path)
    except Misfit as error:
        raise document.error(error.steps, error.problem) from None


def exactly_typed(cls: type[T], value: Any, path: Path = ()) -> T:
    """Convert *value*, found at *path*, to *cls*. Raises InvalidFieldError, also for unknown fields."""
    try:
        result = typed(cls, value)
        for unknown in _strangers(cls, value, ()):
            raise unknown
    except Misfit as error:
        raise Misfit((*path, *error.steps), error.problem) from None
    return result


def typed(cls: type[T], value: Any, *, strict: bool = True) -> T:
    """Convert *value* to *cls*, ignoring unknown fields. Raises InvalidFieldError.

    Unless *strict*, strings are accepted as numbers, as in CSV.
    """
    try:
        return convert(value, cls, strict=strict, dec_hook=_of)
    except ValidationError as error:
        raise _misfit(cls, value, (), error, strict) from None


def _of(cls: Any, value: Any) -> Any:
    return cls.of(value)


def _misfit(kind: Any, value: Any, path: Path, error: ValidationError, strict: bool) -> Misfit:
    """Describe the innermost part of *value* that does not match the type *kind*. *error* is for the whole value."""
    for step, part, part_kind in _parts(kind, value):
        try:
            convert(part, part_kind, strict=strict, dec_hook=_of)
        except ValidationError as inner:
            return _misfit(part_kind, part, (*path, step), inner, strict)
    plain = _plain(kind)
    declared = _declared(plain)
    if get_origin(plain) is Literal:
        return Misfit(path, f"unknown value {value!r}; {unknown_name(value, get_args(plain))}")
    if isinstance(value, dict) and declared:
        missing = next((name for name, field in declared.items() if field.required and name not in value), None)
        if missing is None:
            return Misfit(path, str(error))  # from the type's __post_init__
        misspelt = get_close_matches(missing, [name for name in value if name not in declared], n=1)
        if misspelt:
            return Misfit((*path, *misspelt), f"unknown field; did you mean {missing!r}?")
        return Misfit(path, f"missing field {missing!r}")
    if isinstance(plain, type) and plain not in _PLAIN and not declared:
        return Misfit(path, str(error))  # from the class's `of`
    return Misfit(path, f"expected {_expected(kind)}, got {value!r:.60}")


def _strangers(kind: Any, value: Any, path: Path) -> Iterator[Misfit]:
    """Yield an error for each undeclared field in *value*, recursively."""
    if isinstance(value, dict) and (declared := _declared(_plain(kind))):
        names = (name for name in value if name not in declared)
        yield from (Misfit((*path, name), f"unknown field; {unknown_name(name, list(declared))}") for name in names)
    for step, part, part_kind in _parts(kind, value):
        yield from _strangers(part_kind, part, (*path, step))


def _parts(kind: Any, value: Any) -> Iterator[tuple[str | int, Any, Any]]:
    """Yield the key or index, value and declared type of each child of *value*."""
    plain = _plain(kind)
    declared, arguments = _declared(plain), get_args(plain)
    if isinstance(value, dict):
        if declared:
            yield from ((name, value[name], field.type) for name, field in declared.items() if name in value)
        elif get_origin(plain) is dict:
            yield from ((name, part, arguments[1]) for name, part in value.items())
    elif isinstance(value, list) and get_origin(plain) in (list, tuple):
        kinds = repeat(arguments[0]) if len(arguments) == 1 or arguments[1] is Ellipsis else arguments
        yield from ((index, part, kind) for index, (part, kind) in enumerate(zip(value, kinds, strict=False)))


@cache
def _declared(plain: Any) -> dict[str, FieldInfo]:
    """Return the fields of a Struct type by YAML name, or {} for any other type."""
    is_struct = isinstance(plain, type) and issubclass(plain, Struct)
    return {field.encode_name: field for field in fields(plain)} if is_struct else {}


def _plain(kind: Any) -> Any:
    """Strip ``Annotated`` and ``| None`` from a type."""
    if get_origin(kind) is Annotated:
        return _plain(get_args(kind)[0])
    if get_origin(kind) in (types.UnionType, Union):
        return _plain(get_args(kind)[0])
    return kind


def _expected(kind: Any) -> str:
    """Describe the values of the type *kind* for an error message, such as "an integer"."""
    if get_origin(kind) in (types.UnionType, Union):
        return _expected(get_args(kind)[0])
    descriptions = (meta.description for meta in getattr(kind, "__metadata__", ()) if isinstance(meta, Meta))
    plain = _plain(kind)
    return next(filter(None, descriptions), None) or _PLAIN.get(get_origin(plain) or plain, "a mapping")
