"""Declare a document field once, with its default, unit, bounds and documentation."""

from collections.abc import Callable, Sequence
from dataclasses import MISSING, field, fields, is_dataclass
from functools import cache
from typing import Any, get_args, get_type_hints

INFORMATIONAL = "informational only"  # a reason for no_effect

MAX_SERVERS = 10_000_000  # threads or connections per pod; each one is tracked

SUFFIXES = {  # Python name suffix -> unit; the YAML name omits the suffix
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
    check: Callable[[Any], object] | None = None,
    name: str | None = None,
    names: str = "",
    no_effect: str = "",
    small: bool = False,
    time_of_day: bool = False,
    endless: bool = False,
    merge_key: Sequence[str] = (),
) -> Any:
    """Declare a dataclass field that can be read from a gxsim document.

    Parameters
    ----------
    default, factory
        The default value, or a function that creates it. Without either, the field is required.
    doc
        The description in the reference and the JSON Schema.
    gt, ge, le
        Bounds for a number.
    choices
        The valid values of a string.
    check
        A function that raises ValueError for a malformed value.
    name
        The YAML name. Defaults to camelCase without the unit suffix: ``start_delay_s`` becomes ``startDelay``.
    names
        The category that the value refers to, such as ``node``. The loader checks that it exists.
    no_effect
        Why the field changes no answer. The reference and every answer whose input sets it repeat this.
    small
        Accept small byte counts without a unit. By default they are rejected as a likely mistake.
    time_of_day
        Accept a time such as ``14:30`` as a duration since midnight.
    endless
        Accept ``inf``.
    merge_key
        The YAML names of the fields that identify an entry of this list when one document extends another.
    """
    if merge_key:
        doc += f". Merge key: {', '.join(f'`{key}`' for key in merge_key)}"
    metadata: dict[str, Any] = {"doc": doc, "name": name, "names": names, "merge_key": tuple(merge_key)}
    metadata |= {"gt": gt, "ge": ge, "le": le, "choices": choices, "check": check}
    metadata |= {"no_effect": no_effect, "small": small, "time_of_day": time_of_day, "endless": endless}
    if factory is not MISSING:
        return field(default_factory=factory, metadata=metadata)
    return field(default=default, metadata=metadata)


def check_fields(value: Any) -> None:
    """Apply the ``check`` of each field of the dataclass instance *value*. Raises ValueError as ``field: problem``."""
    for declared in fields(value):
        if check := declared.metadata.get("check"):
            try:
                check(getattr(value, declared.name))
            except ValueError as error:
                raise ValueError(f"{yaml_name(declared.name)}: {error}") from None


@cache
def yaml_name(python_name: str, declared: str | None = None) -> str:
    """Return a field's YAML name: *declared* if set, otherwise camelCase without the unit suffix."""
    if declared:
        return declared
    for suffix in SUFFIXES:
        python_name = python_name.removesuffix(suffix)
    first, *rest = python_name.split("_")
    return first + "".join(word.capitalize() for word in rest)


def python_names(cls: type) -> dict[str, str]:
    """Map the YAML names of the fields of the dataclass *cls* to their Python names."""
    return {yaml_name(field.name, field.metadata["name"]): field.name for field in fields(cls)}


def merge_keys(cls: type) -> dict[str, tuple[str, ...]]:
    """Return the merge key of each list in the dataclass *cls* and in its parts, by the list's YAML name."""
    keys: dict[str, tuple[str, ...]] = {}
    hints = get_type_hints(cls)
    for declared in fields(cls):
        if declared.metadata.get("merge_key"):
            keys[yaml_name(declared.name, declared.metadata["name"])] = declared.metadata["merge_key"]
            continue
        for part in (hints[declared.name], *get_args(hints[declared.name])):
            if isinstance(part, type) and is_dataclass(part):
                keys |= merge_keys(part)
    return keys


def unit_of(python_name: str) -> str:
    """Return the unit of a field's suffix: ``duration``, ``bytes``, ``cpu``, ``rate``, ``percentage`` or ""."""
    return next((unit for suffix, unit in SUFFIXES.items() if python_name.endswith(suffix)), "")
