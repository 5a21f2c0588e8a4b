"""Choose placeholders that the API server accepts, so that a made-up value never gets a manifest rejected.

The name of a variable only hints at its type. If an object is invalid and another placeholder cures that, the fault was
gxsim's. The errors that remain are the user's.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.decoding import drop_unknown_fields, find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.field_errors import UNDECODABLE
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import dotted_path, split_path
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.model.base.origin import FieldPath
from gxsim.util.nested_fields import field_at, walk_leaves, with_leaf
lazy from gxsim.kube.apiserver.validate import validate_object

ANY_TEXT = "stand-in"
# Keyed by the last word of a name. Two replicas are the minimum that exercises anti-affinity and spread rules.
PLACEHOLDERS = {
    r"replicas|replica-?count": "2",
    r"port|count|available|unavailable|surge|seconds|threshold": "1",
    r"cpu": "100m",
    r"memory": "128Mi",
    r"storage|size|capacity": "1Gi",
    r"time-?zone|tz": "Etc/UTC",
}
# For the fields that have no default and accept no plain name. The first network admits every peer.
_FORMATS = (
    *(1, 2, 3, 100, 30080, True, "1Gi", "1Ti"),
    *("/stand-in", "stand-in.example", "stand-in.example/stand-in", "0 0 * * *"),
    *("192.0.2.1", "0.0.0.0/0", "192.0.2.0/24"),
    *("ReadWriteOnce", "Prefix", "In", "Ingress", "Never", "ScheduleAnyway", "NoSchedule"),
)
_WORD_BOUNDARY = re.compile(r"[^A-Za-z0-9]+|(?<=[a-z0-9])(?=[A-Z])")

Object = dict[str, Any]


class _Error(NamedTuple):
    """A FieldError without its message, which quotes the value."""

    path: str
    reason: str


def placeholder_for(name: str, otherwise: str = ANY_TEXT) -> str:
    """Return the placeholder that the *name* of a field or variable suggests, or *otherwise* if any text will do."""
    words = _WORD_BOUNDARY.sub("-", name).lower()
    return next((text for end, text in PLACEHOLDERS.items() if re.search(f"(^|-)({end})$", words)), otherwise)


def parse_placeholder(text: str) -> str | int:
    """Return the placeholder *text* as YAML reads it."""
    return int(text) if text.isdecimal() else text


def find_placeholders(obj: Object, texts: Sequence[str]) -> dict[FieldPath, str]:
    """Return the fields of *obj* that may hold one of the placeholders *texts*, each with its made-up part.

    A number counts only by itself. A field with several placeholders is made up as a whole.
    """
    placeholders = {}
    for path, leaf in walk_leaves(obj) if texts else ():
        value = str(leaf)
        if found := {text for text in texts if (text == value if text.isdecimal() else text in value)}:
            placeholders[path] = found.pop() if len(found) == 1 else value
    return placeholders


def repair_placeholders(obj: Object, placeholders: Mapping[FieldPath, str]) -> Object:
    """Return *obj* with other values for those of the *placeholders*, by field, that the API server would reject."""
    if not placeholders or lookup_kind(obj) is None:
        return obj
    errors, tried = _find_errors(obj), set[_Error]()
    while untried := errors - tried:
        error = min(untried)
        tried.add(error)
        for candidate in _list_candidates(obj, placeholders, error):
            remaining = _find_errors(candidate)
            # A type error hides all others, so its cure may reveal some.
            if remaining < errors or (error.reason == UNDECODABLE and error not in remaining):
                obj, errors = candidate, remaining
                break
    return obj


def _list_candidates(obj: Object, placeholders: Mapping[FieldPath, str], error: _Error) -> Iterator[Object]:
    """Yield *obj* with one placeholder replaced, most likely first. None leaves the field to its default."""
    named = [path for path in placeholders if split_path(dotted_path(path)) == split_path(error.path)]
    # Elsewhere, a placeholder could only hide a type error behind another.
    for path in named if named or error.reason == UNDECODABLE else placeholders:
        field = next(step for step in reversed(path) if isinstance(step, str))
        current, text = field_at(obj, *path), placeholders[path]
        values: Iterable[object]
        if isinstance(current, str) and text in current and text != current:  # the rest of it is the user's
            values = (current.replace(text, str(value)) for value in (ANY_TEXT, *_FORMATS))
        else:
            values = (text, parse_placeholder(placeholder_for(field)), None, *_FORMATS)
        yield from (with_leaf(obj, path, value) for value in values)


def _find_errors(obj: Object) -> set[_Error]:
    """Return the errors for which the API server would reject *obj*."""
    try:
        known, _ = drop_unknown_fields(convert_to_current_version(obj))
        errors = find_decoding_errors(known) or validate_object(default_and_mutate(known, AdmissionContext()))
    except READ_ERRORS:
        return {_Error("", UNDECODABLE)}
    return {_Error(error.path, error.reason) for error in errors}
