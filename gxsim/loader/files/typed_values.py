"""Plain values as declared types: msgspec decodes, and what does not fit is named with its field and what is expected.

A type says by ``Meta(description=...)`` what its values are called, such as "a weight from 1 to 100". A class that
msgspec does not know has a method ``of``, which takes a plain value or raises ValueError.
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
    """A value that does not fit its declared type; *steps* lead to it."""

    def __init__(self, steps: Path, problem: str):
        super().__init__(dotted_path(steps), problem)
        self.steps = steps


def check_kind(document: Document, kind: str, api_version: str) -> None:
    """Raise ScenarioError unless *document* says that it is a *kind* of *api_version*."""
    value = document.value if isinstance(document.value, dict) else {}
    if (value.get("kind"), value.get("apiVersion")) != (kind, api_version):
        found = f"{value.get('kind') or 'no kind'} of {value.get('apiVersion') or 'no apiVersion'}"
        raise document.error((), f"expected a {kind} of {api_version}, got {found}")


def read_typed(cls: type[T], document: Document, value: Any, path: Path = ()) -> T:
    """*value*, which stands at *path* of *document*, as a *cls*.

    Raises ScenarioError (file, line, path) for an unknown or missing field and for a value of another type.
    """
    try:
        return exactly_typed(cls, value, path)
    except Misfit as misfit:
        raise document.error(misfit.steps, misfit.problem) from None


def exactly_typed(cls: type[T], value: Any, path: Path = ()) -> T:
    """*value*, which stands at *path*, as a *cls*; raises Misfit, also for a field that this does not have."""
    try:
        result = typed(cls, value)
        for stranger in _strangers(cls, value, ()):
            raise stranger
    except Misfit as misfit:
        raise Misfit((*path, *misfit.steps), misfit.problem) from None
    return result


def typed(cls: type[T], value: Any, *, strict: bool = True) -> T:
    """*value* as a *cls*, without the fields that this does not have; raises Misfit.

    Unless *strict*, texts stand for numbers, as in CSV.
    """
    try:
        return convert(value, cls, strict=strict, dec_hook=_of)
    except ValidationError as error:
        raise _misfit(cls, value, (), error, strict) from None


def _of(cls: Any, value: Any) -> Any:
    return cls.of(value)


def _misfit(kind: Any, value: Any, path: Path, error: ValidationError, strict: bool) -> Misfit:
    """What is wrong with the innermost part of *value* that does not fit; *error* is that of the whole."""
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
            return Misfit(path, str(error))  # of the type's __post_init__
        misspelt = get_close_matches(missing, [name for name in value if name not in declared], n=1)
        if misspelt:
            return Misfit((*path, *misspelt), f"unknown field; did you mean {missing!r}?")
        return Misfit(path, f"missing field {missing!r}")
    if isinstance(plain, type) and plain not in _PLAIN and not declared:
        return Misfit(path, str(error))  # of the class
    return Misfit(path, f"expected {_expected(kind)}, got {value!r:.60}")


def _strangers(kind: Any, value: Any, path: Path) -> Iterator[Misfit]:
    """The fields of *value* that are not declared."""
    if isinstance(value, dict) and (declared := _declared(_plain(kind))):
        names = (name for name in value if name not in declared)
        yield from (Misfit((*path, name), f"unknown field; {unknown_name(name, list(declared))}") for name in names)
    for step, part, part_kind in _parts(kind, value):
        yield from _strangers(part_kind, part, (*path, step))


def _parts(kind: Any, value: Any) -> Iterator[tuple[str | int, Any, Any]]:
    """Field or index, value and type of each part of *value* that has a declared type."""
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
    """The fields of a Struct by their names in files; none of any other type."""
    is_struct = isinstance(plain, type) and issubclass(plain, Struct)
    return {field.encode_name: field for field in fields(plain)} if is_struct else {}


def _plain(kind: Any) -> Any:
    """*kind* without what is said about it, and without None."""
    if get_origin(kind) is Annotated:
        return _plain(get_args(kind)[0])
    if get_origin(kind) in (types.UnionType, Union):
        return _plain(get_args(kind)[0])
    return kind


def _expected(kind: Any) -> str:
    """What a value of *kind* is called."""
    if get_origin(kind) in (types.UnionType, Union):
        return _expected(get_args(kind)[0])
    said = (note.description for note in getattr(kind, "__metadata__", ()) if isinstance(note, Meta))
    plain = _plain(kind)
    return next(filter(None, said), None) or _PLAIN.get(get_origin(plain) or plain, "a mapping")
