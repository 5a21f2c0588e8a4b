"""Declaring a field once: default, unit, bound and prose belong together."""

from collections.abc import Sequence
from dataclasses import MISSING, field, fields
from functools import cache
from typing import Any

FOR_READERS = "informational only"  # a reason for no_effect

MOST_SERVERS = 10_000_000  # of one pod, connections among them: each is remembered

SUFFIXES = {  # of a Python name; the file's name goes without
    "_bytes_per_s": "rate",
    "_s": "duration",
    "_bytes": "bytes",
    "_milli": "cpu",
    "_fraction": "percentage",
}


def spec(
    default: Any = MISSING,
    *,
    doc: str,
    factory: Any = MISSING,
    gt: float | None = None,
    ge: float | None = None,
    le: float | None = None,
    choices: Sequence[str] | None = None,
    name: str | None = None,
    names: str = "",
    no_effect: str = "",
    small: bool = False,
    time_of_day: bool = False,
    endless: bool = False,
) -> Any:
    """A dataclass field with its meaning.

    ``gt``, ``ge`` and ``le`` bound the number, ``choices`` the text; *name* is the name in the file where it is not the
    Python name in camelCase without its unit (``start_delay_s`` reads ``startDelay: 2s``). *names* says of what each
    text is a name, such as ``node``; the loader checks that it exists. *no_effect* says why the value
    changes no answer; the documentation and each answer whose input sets it repeat that. *small* amounts of bytes are
    ordinary values of the field; else a small number without a unit is refused. A duration since midnight may be
    written as a *time_of_day*, and one that may be *endless* as ``inf``.
    """
    metadata = {"doc": doc, "gt": gt, "ge": ge, "le": le, "choices": choices, "name": name, "names": names}
    metadata |= {"no_effect": no_effect, "small": small, "time_of_day": time_of_day, "endless": endless}
    if factory is not MISSING:
        return field(default_factory=factory, metadata=metadata)
    return field(default=default, metadata=metadata)


@cache
def file_name(python_name: str, declared: str | None = None) -> str:
    """The field's name in a file: camelCase, without the unit suffix."""
    if declared:
        return declared
    for suffix in SUFFIXES:
        python_name = python_name.removesuffix(suffix)
    first, *rest = python_name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def python_names(cls: type) -> dict[str, str]:
    """The names of the fields of the dataclass *cls* by their names in a file."""
    return {file_name(field.name, field.metadata["name"]): field.name for field in fields(cls)}


def unit_of(python_name: str) -> str:
    """``duration``, ``bytes``, ``cpu``, ``rate``, ``percentage`` or nothing, by the suffix of the Python name."""
    return next((unit for suffix, unit in SUFFIXES.items() if python_name.endswith(suffix)), "")
