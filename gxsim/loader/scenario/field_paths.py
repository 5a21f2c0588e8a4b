"""Set a field of a document by its path, such as ``spec.containers[web].image``."""

import copy
import re
from collections.abc import Sequence
from fnmatch import fnmatchcase
from functools import reduce
from typing import Any

from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path, nearest_name
from gxsim.util.units import listed

FieldPath = Sequence[tuple[str | None, str | None]]  # each step is (mapping key, None) or (None, text in brackets)
REMOVED = object()  # pass as a value to delete the field
NAME_FIELDS = ("name", "step", "workload", "node", "target", "alert", "job", "image")  # the first one names an entry
MAX_LISTED_NAMES = 12
_STEP = re.compile(r"((?:\\\.|[^.\[\]])+)|\[([^\]]+)\]")


def parse_field_path(path: str) -> FieldPath:
    """Parse a field path such as ``spec.containers[web].image``.

    A key that contains dots goes in brackets, or has a backslash before each dot, as in Helm's ``--set``.
    """
    return [(field.replace("\\.", ".") or None, subscript or None) for field, subscript in _STEP.findall(path)]


def with_field(document: Document, steps: FieldPath, value: Any) -> Document:
    """Return a copy of *document* with each field that *steps* match set to *value*, or deleted for ``REMOVED``.

    Missing parent mappings are created. Raises ScenarioError if a step matches no entry of a list.
    """
    changed = document.value
    for path in reversed(find_fields(document, steps)):  # backwards, because deleting an entry moves the later ones
        changed = _with_value_at(changed, path, value)
    return document.with_value(changed)


def with_value_at(document: Document, path: Path, value: Any) -> Document:
    """Return a copy of *document* with *value* at one of the paths that ``find_fields`` returns."""
    return document.with_value(_with_value_at(document.value, path, value))


def find_fields(document: Document, steps: FieldPath) -> list[Path]:
    """Return the keys and indices that lead to each field that *steps* match. The fields need not exist yet."""
    matches: list[tuple[Path, Any]] = [((), document.value)]
    for position, (field, subscript) in enumerate(steps, 1):
        parents, matches = matches, []
        for path, parent in parents:
            for key in _resolve_step(document, parent, field, subscript, path, is_last=position == len(steps)):
                matches.append(((*path, key), _child(parent, key)))
    return [path for path, _ in matches]


def read_field(document: Document, path: Path) -> Any:
    """Return the value at one of the paths that ``find_fields`` returns, or an empty mapping if it is not set."""
    return reduce(_child, path, document.value)


def _with_value_at(parent: Any, path: Path, value: Any) -> Any:
    """Copy each container along *path*, because equal parts, such as two containers' resources, may be one object."""
    key, changed = path[0], copy.copy(parent)
    if len(path) > 1:
        changed[key] = _with_value_at(_child(parent, key), path[1:], value)
        return changed
    changed[key] = value
    if value is REMOVED:
        del changed[key]
    return changed


def _child(parent: Any, key: str | int) -> Any:
    return parent.get(key, {}) if isinstance(parent, dict) else parent[key]


def _resolve_step(
    document: Document, parent: Any, field: str | None, subscript: str | None, path: Path, *, is_last: bool
) -> Sequence[str | int]:
    """Resolve one step to keys or list indices of *parent*. *path* leads to *parent*, for errors."""
    if field is not None and isinstance(parent, dict):
        return [field]
    if subscript is not None and isinstance(parent, dict) and _is_key(subscript, parent, is_last=is_last):
        return [subscript]
    if subscript is not None and isinstance(parent, list):
        return _select_entries(document, parent, subscript, path)
    if subscript is not None and parent == {}:
        raise document.error(path, f"no item [{subscript}], because the list is not set")
    raise document.error(
        path, f"expected a {'mapping' if field else 'list'} to step into by {field or f'[{subscript}]'}"
    )


def _is_key(subscript: str, parent: dict[str, Any], *, is_last: bool) -> bool:
    """Return True if *subscript* is a key of *parent*, which may be new.

    A field that is not set also looks like a mapping. A position, a pattern or a name with further steps means a list.
    """
    if subscript in parent or "." in subscript:
        return True
    return is_last and not (subscript.isdecimal() or "*" in subscript)


def _select_entries(document: Document, entries: list[Any], subscript: str, path: Path) -> list[int]:
    """Return the indices of the *entries* that *subscript* selects: by name, else by position, else as a pattern."""
    names = [_name_of(entry) for entry in entries]
    if subscript in names:
        return [index for index, name in enumerate(names) if name == subscript]
    if subscript.isdecimal() and int(subscript) < len(entries):
        return [int(subscript)]
    matching = [index for index, name in enumerate(names) if fnmatchcase(name, subscript)]
    if matching:
        return matching
    known = list(dict.fromkeys(filter(None, names)))
    near = nearest_name(subscript, known)
    if near:
        hint = f"; did you mean [{near}]?"
    elif known:
        hint = f"; the list has {listed(known, MAX_LISTED_NAMES)}"
    else:
        hint = "; select one by its position, such as [0]"
    raise document.error(path, f"no item [{subscript}] among {len(entries)}{hint}")


def _name_of(entry: Any) -> str:
    if isinstance(entry, dict):
        for field in NAME_FIELDS:
            if field in entry:
                return str(entry[field])
    return ""
