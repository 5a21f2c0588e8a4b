"""Read nested fields of parsed YAML or JSON. A field that is absent or has another type is never an error."""

from collections.abc import Iterator, Mapping
from typing import Any


def field_at(value: Any, *path: str | int) -> Any:
    """Return the field at *path*, or None. An integer step is an index into a list."""
    for step in path:
        if value is None:
            break
        if isinstance(value, (dict, Mapping)):  # the test for a dict is several times faster
            value = value.get(step)
        elif isinstance(value, list | tuple) and isinstance(step, int) and -len(value) <= step < len(value):
            value = value[step]
        else:
            return None
    return value


def text_at(value: Any, *path: str | int) -> str:
    """Return the scalar at *path* as text, or "" if it is absent."""
    field = field_at(value, *path)
    if isinstance(field, bool):
        return str(field).lower()
    return "" if field is None else str(field)


def mapping_at(value: Any, *path: str | int) -> Mapping[str, Any]:
    """Return the mapping at *path*, or an empty one."""
    field = field_at(value, *path)
    return field if isinstance(field, Mapping) else {}


def list_at(value: Any, *path: str | int) -> list[Any]:
    """Return the list at *path*, or an empty one."""
    field = field_at(value, *path)
    return field if isinstance(field, list) else []


def count_at(value: Any, *path: str | int) -> int:
    """Return the non-negative integer at *path*, or 0."""
    field = field_at(value, *path)
    return max(field, 0) if isinstance(field, int) else 0


def find_differences(first: Any, second: Any, path: tuple[str | int, ...] = ()) -> Iterator[tuple[str | int, ...]]:
    """Yield the path of each innermost field in which two values differ. An absent field equals null."""
    if first == second:
        return
    steps: list[str | int] = []
    if isinstance(first, dict | None) and isinstance(second, dict | None):
        steps = [*{**(first or {}), **(second or {})}]
    elif isinstance(first, list | None) and isinstance(second, list | None):
        steps = [*range(max(len(first or ()), len(second or ())))]
    if not steps:
        yield path
    for step in steps:
        yield from find_differences(field_at(first, step), field_at(second, step), (*path, step))


def walk_leaves(value: Any, path: tuple[str | int, ...] = ()) -> Iterator[tuple[tuple[str | int, ...], Any]]:
    """Yield the path and value of each scalar and null in *value*."""
    if isinstance(value, dict):
        for name, part in value.items():
            yield from walk_leaves(part, (*path, name))
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from walk_leaves(part, (*path, index))
    else:
        yield path, value


def with_leaf(parent: Any, path: tuple[str | int, ...], value: Any) -> Any:
    """Return *parent* with *value* in the existing field at *path*. Only the containers along the path are copied."""
    if not path:
        return value
    changed = parent.copy()
    changed[path[0]] = with_leaf(parent[path[0]], path[1:], value)
    return changed
