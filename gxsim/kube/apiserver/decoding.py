"""Check a document against its kind's schema for unknown fields, wrong types and bad quantities (HTTP 400)."""

import base64
import binascii
import difflib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from datetime import date
from typing import Any

from gxsim.kube.apiserver.field_errors import UNDECODABLE, FieldError
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.schema import structs
from gxsim.util.units import read_quantity

_QUANTITY_TEXT = r"quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
# What the API server parses as a number and a suffix before it looks up the suffix.
_QUANTITY_SHAPE = r"[+-]?(\d+\.?\d*|\.\d+)[eEinumkKMGTP]*[-+]?\d*"
_GO_TYPES = {"intOrString": "intstr.IntOrString", "time": "v1.Time", "base64": "[]uint8"}
# Types for which every value of the Python type is valid.
_PLAIN_TYPES = {"string": str, "time": str, "intOrString": str, "bool": bool}
# A YAML parser may already have converted a time to a date.
_ACCEPTED_TYPES: dict[str, Any] = {**_PLAIN_TYPES, "base64": str, "time": str | date, "intOrString": int | str}
_BOUNDS = {"int32": 2**31, "int64": 2**63}


def find_decoding_errors(obj: Mapping[str, Any], repeated: Sequence[str] = ()) -> list[FieldError]:
    """Return the errors that keep an API server from strictly decoding *obj*, or an empty list.

    *repeated* lists the duplicate fields found by ``read_json``, which a dict cannot show. Unknown kinds are not
    checked. As in the real decoder, the first type error hides all others, and unknown and duplicate fields are
    reported together only if there is no type error.
    """
    kind = lookup_kind(obj)
    if kind is None:
        return []
    version = str(obj.get("apiVersion") or "")
    if version not in kind.api_versions:
        message = f'no kind "{kind.name}" is registered for version "{version}"'
        return [FieldError("apiVersion", message, UNDECODABLE, f"expected {' or '.join(kind.api_versions)}")]
    prefix = f'{kind.name} in version "{version.rpartition("/")[2]}" cannot be handled as a {kind.name}: '
    problems = [] if _is_certainly_valid(obj, kind.name) else list(_struct_problems(obj, kind.name, "", ""))
    fatal = [problem for problem in problems if problem.reason == UNDECODABLE]
    if fatal:
        return [FieldError(fatal[0].path, prefix + fatal[0].message, UNDECODABLE)]
    problems += [FieldError(field, f'duplicate field "{field}"', "") for field in repeated]
    if not problems:
        return []
    messages = ", ".join(problem.message for problem in problems)
    hints = "; ".join(problem.hint for problem in problems if problem.hint)
    return [FieldError(problems[0].path, f"{prefix}strict decoding error: {messages}", UNDECODABLE, hints)]


def drop_unknown_fields(obj: Mapping[str, Any]) -> tuple[dict[str, Any], list[FieldError]]:
    """Decode *obj* as with ``fieldValidation: Warn``, and return it with the unknown fields that were dropped.

    Whole numbers written as ``2.0`` become integers, as in the JSON that kubectl sends. The result may share parts with
    *obj*.
    """
    kind = lookup_kind(obj)
    if kind is None or _is_certainly_valid(obj, kind.name):
        return dict(obj), []
    dropped: list[FieldError] = []
    return _prune(obj, kind.name, "", dropped), dropped


def _prune(value: Any, kind: str, path: str, dropped: list[FieldError]) -> Any:
    """Return *value* without the fields that the schema type *kind* lacks, appending each to *dropped*."""
    if isinstance(value, list) and kind.startswith("["):
        return [_prune(inner, kind[1:-1], f"{path}[{index}]", dropped) for index, inner in enumerate(value)]
    if isinstance(value, dict) and kind.startswith("{"):
        return {key: _prune(inner, kind[1:-1], f"{path}[{key}]", dropped) for key, inner in value.items()}
    if isinstance(value, dict) and (fields := structs().get(kind)) is not None:
        result = {}
        for key, inner in value.items():
            if key not in fields:
                dropped.append(FieldError(_join(path, str(key)), "unknown field", "", _suggest_field(key, fields)))
            elif isinstance(inner, (dict, list, float)):
                result[key] = _prune(inner, fields[key], _join(path, key), dropped)
            else:
                result[key] = inner
        return result
    if isinstance(value, float) and value.is_integer() and kind in (*_BOUNDS, "intOrString"):
        return int(value)
    return value


def _suggest_field(key: object, fields: Mapping[str, str]) -> str:
    suggestions = difflib.get_close_matches(str(key), fields, n=1)
    return f"did you mean '{suggestions[0]}'?" if suggestions else ""


def with_zero_values(value: Any, kind: str) -> Any:
    """Replace nulls in lists and maps with their type's zero value, and drop null fields. *kind* is the schema type.

    Go's encoding/json does the same, so ``ingress: [null]`` means ``ingress: [{}]``.
    """
    if value is None:
        if kind in structs():
            return {}
        return "" if kind == "string" else None
    if isinstance(value, list) and kind.startswith("["):
        return [with_zero_values(inner, kind[1:-1]) for inner in value]
    if isinstance(value, dict) and kind.startswith("{"):
        return {key: with_zero_values(inner, kind[1:-1]) for key, inner in value.items()}
    if isinstance(value, dict) and (fields := structs().get(kind)) is not None:
        given = ((key, inner) for key, inner in value.items() if inner is not None)
        return {key: with_zero_values(inner, fields.get(key, "any")) for key, inner in given}
    return value


def _is_certainly_valid(value: Any, kind: str) -> bool:
    """Return True if *value* is certainly valid for the type *kind*. This fast path builds no field paths."""
    if kind == "any":
        return True
    if isinstance(value, dict):
        fields = structs().get(kind, {})
        map_value_type = kind[1:-1] if kind.startswith("{") else ""
        for key, inner in value.items():
            part = fields.get(key, map_value_type)
            if _PLAIN_TYPES.get(part) is not type(inner) and not _is_certainly_valid(inner, part):
                return False
        return bool(fields or map_value_type)
    if isinstance(value, list):
        return kind.startswith("[") and all(_is_certainly_valid(inner, kind[1:-1]) for inner in value)
    if kind == "quantity":
        return not quantity_problem(value)
    if type(value) is int:
        return kind in ("int32", "int64", "intOrString") and abs(value) < _BOUNDS["int32"]
    return _PLAIN_TYPES.get(kind) is type(value) or (value is None and kind != "")


def _struct_problems(value: Mapping[str, Any], struct: str, path: str, plain: str) -> Iterator[FieldError]:
    """Yield the decoding errors in one struct. *path* includes list indices and *plain* does not, as in Go."""
    fields = structs()[struct]
    for key, inner in value.items():
        field_path, bare = _join(path, str(key)), _join(plain, str(key))
        if key not in fields:
            yield FieldError(field_path, f'unknown field "{field_path}"', "", _suggest_field(key, fields))
        elif inner is not None:
            yield from _value_problems(inner, fields[key], field_path, f"{struct}.{bare}")


def _value_problems(value: Any, kind: str, path: str, go_field: str) -> Iterator[FieldError]:
    """Yield the decoding errors in *value*. *go_field* is the ``Struct.path`` used in messages."""
    if kind == "any":
        return
    is_mapping = kind.startswith("{") or kind in structs()
    if (kind.startswith("[") and not isinstance(value, list)) or (is_mapping and not isinstance(value, dict)):
        yield _mismatch(value, kind, path, go_field)
    elif kind.startswith(("[", "{")):
        for key, inner in value.items() if is_mapping else enumerate(value):
            if inner is not None:
                yield from _value_problems(inner, kind[1:-1], f"{path}[{key}]", go_field)
    elif kind in structs():
        yield from _struct_problems(value, kind, path, go_field.partition(".")[2])
    else:
        yield from _scalar_problems(value, kind, path, go_field)


def _scalar_problems(value: Any, kind: str, path: str, go_field: str) -> Iterator[FieldError]:
    """Yield the decoding error if *value* is not a valid scalar of the schema type *kind*."""
    if kind == "quantity":
        if problem := quantity_problem(value):
            yield FieldError(path, problem, UNDECODABLE)
    elif not _has_scalar_type(value, kind):
        yield _mismatch(value, kind, path, go_field)
    elif kind == "base64" and not _is_base64(value):
        yield FieldError(path, f"illegal base64 data at input byte {_first_illegal(value)}", UNDECODABLE)


def _has_scalar_type(value: Any, kind: str) -> bool:
    if isinstance(value, bool):
        return kind == "bool"
    if kind in _BOUNDS:
        return isinstance(value, int) and -_BOUNDS[kind] <= value < _BOUNDS[kind]
    return isinstance(value, _ACCEPTED_TYPES[kind])


def quantity_problem(value: Any) -> str | None:
    """Return the API server's error for an invalid quantity, or None if *value* is valid."""
    try:
        read_quantity(value.strip() if isinstance(value, str) else value)
    except ValueError:
        shaped = isinstance(value, str) and re.fullmatch(_QUANTITY_SHAPE, value.strip(), re.ASCII)
        return "unable to parse quantity's suffix" if shaped else _QUANTITY_TEXT
    return None


def _is_base64(text: str) -> bool:
    try:
        base64.b64decode(text, validate=True)
    except binascii.Error:
        return False
    return True


def _first_illegal(text: str) -> int:
    """Return the offset of Go's base64 error: the first illegal character, else the end of the last full group."""
    foreign = re.search(r"[^A-Za-z0-9+/=\r\n]", text)
    return foreign.start() if foreign else len(text) - len(text) % 4


def read_json(text: str) -> tuple[Any, list[str]]:
    """Parse JSON *text*, and return its value and the paths of its duplicate fields.

    Raise ValueError if the text is not JSON.
    """
    repeated: list[str] = []
    return _pairs_to_dicts(json.loads(text, object_pairs_hook=_JsonPairs), "", repeated), repeated


class _JsonPairs(list[tuple[str, Any]]):
    """The (key, value) pairs of a JSON object, including duplicates."""


def _pairs_to_dicts(value: Any, path: str, repeated: list[str]) -> Any:
    """Convert parsed pairs to dicts, appending the paths of duplicate keys to *repeated*."""
    if isinstance(value, _JsonPairs):
        fields: dict[str, Any] = {}
        for key, inner in value:
            field_path = _join(path, key)
            if key in fields:
                repeated.append(field_path)
            fields[key] = _pairs_to_dicts(inner, field_path, repeated)
        return fields
    if isinstance(value, list):
        return [_pairs_to_dicts(inner, f"{path}[{index}]", repeated) for index, inner in enumerate(value)]
    return value


def _mismatch(value: Any, kind: str, path: str, go_field: str) -> FieldError:
    """Build Go's "cannot unmarshal" error for a *value* that does not have the schema type *kind*."""
    message = f"json: cannot unmarshal {_json_kind(value)} into Go struct field {go_field} of type {_go_type(kind)}"
    return FieldError(path, message, UNDECODABLE)


def _json_kind(value: Any) -> str:
    """Describe the JSON type of *value* as Go's "cannot unmarshal" error does, such as ``array`` or ``number 1.5``."""
    if isinstance(value, bool):
        return "bool"
    if isinstance(value, float):
        return f"number {value}"
    kinds = {int: "number", str: "string", list: "array", dict: "object"}
    return kinds.get(type(value), "object")


def _go_type(kind: str) -> str:
    """Return the Go name of the schema type *kind* for error messages, such as ``[]v1.Container``."""
    if kind.startswith("["):
        return f"[]{_go_type(kind[1:-1])}"
    if kind.startswith("{"):
        return f"map[string]{_go_type(kind[1:-1])}"
    return f"v1.{kind}" if kind in structs() else _GO_TYPES.get(kind, kind)


def _join(path: str, key: str) -> str:
    return f"{path}.{key}" if path else key
