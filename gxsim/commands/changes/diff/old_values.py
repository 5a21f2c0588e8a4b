"""Propose to keep the old value of the setting whose edit causes a finding."""

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.remediation.changes import set_field
from gxsim.commands.changes.review.base.edits import MINOR_FIELDS, ObjectEdits, at_path
from gxsim.commands.changes.review.base.object_changes import SENSITIVE_FIELDS, ObjectChange, is_public_kind
from gxsim.commands.changes.review.findings import FieldPath, Finding, Key, qualified_name
from gxsim.loader.files.documents import dotted_path
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.util.units import counted, listed

REPLICAS = ("spec", "replicas")
CONTAINER_LISTS = ("containers", "initContainers")
MAX_SETTINGS = 2  # such as minAvailable and maxUnavailable; more would undo edits that may be harmless
PLAIN_KEY = re.compile(r"[\w-]+")
JSON_SCALAR = re.compile(r"true|false|null|-?[\d.]+")


def propose_old_values(finding: Finding, edits: ObjectEdits, changes: Sequence[ObjectChange]) -> Fix | None:
    """Return the candidate that undoes the edit behind *finding*, or None unless that is an evident, public setting."""
    change = next((change for change in changes if change.key == finding.cause), None)
    if change is None or change.written_kind or not is_public_kind(change.key[0]):
        return None
    old, new = edits[change.key]
    if old is None or new is None:
        return None
    paths = _choose_paths(change, finding.path)
    if not 0 < len(paths) <= MAX_SETTINGS:
        return None
    values = {path: at_path(old.value, path) for path in paths}
    for path, value in values.items():
        is_same_container = at_path(old.value, _name_path(path)) == at_path(new.value, _name_path(path))
        if not (is_same_container and SENSITIVE_FIELDS.isdisjoint([*path, *_list_keys(value)])):
            return None
    options = tuple(_assign(change.key, path, value) for path, value in values.items())
    workloads = frozenset(map(qualified_name, finding.workloads))
    return Fix(Label.TO_DO, _describe(change.key, values), changes=options, workloads=workloads)


def _choose_paths(change: ObjectChange, blamed: FieldPath) -> list[FieldPath]:
    """Return a path for each edited setting below *blamed*, or else for all. Labels and images do not count."""
    by_setting: dict[FieldPath, list[FieldPath]] = {}
    for field in change.fields:
        if set(MINOR_FIELDS).isdisjoint(field.path):
            by_setting.setdefault(_find_setting(change.key[0], field.path), []).append(field.path)
    related = [setting for setting in by_setting if setting[: len(blamed)] == blamed[: len(setting)]]
    paths = []
    for setting in related or by_setting:
        leaf, *others = by_setting[setting]
        is_plain = all(isinstance(step, str) and PLAIN_KEY.fullmatch(step) for step in leaf[len(setting) :])
        paths.append(leaf if is_plain and not others else setting)
    return paths


def _find_setting(kind: str, path: FieldPath) -> FieldPath:
    """Return the start of *path* that names one field of a container, of the pod spec or of the spec."""
    prefix = pod_spec_path(kind)
    if not prefix or path[: len(prefix)] != prefix or path == prefix:
        return path[:2]
    return path[: len(prefix) + (3 if path[len(prefix)] in CONTAINER_LISTS else 1)]


def _name_path(path: FieldPath) -> FieldPath:
    """Return the path of the name of the container that *path* lies in, or else that of the object's kind."""
    for position, step in enumerate(path):
        if step in CONTAINER_LISTS:
            return (*path[: position + 2], "name")
    return ("kind",)


def _list_keys(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from value
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _list_keys(item)


def _assign(key: Key, path: FieldPath, value: Any) -> Change:
    kind, namespace, name = key
    if path == REPLICAS and kind in SCALABLE_KINDS and value is not None:  # --scale would override a --set
        return Change("scale", f"{namespace}/{kind.lower()}/{name}={value}")
    needs_quotes = isinstance(value, str) and JSON_SCALAR.fullmatch(value)
    return set_field(ObjectRef(*key), dotted_path(path), json.dumps(value) if needs_quotes else value)


def _describe(key: Key, values: dict[FieldPath, Any]) -> str:
    name = qualified_name(key) if pod_spec_path(key[0]) else f"{key[0]} {qualified_name(key)}"
    [(path, value), *others] = values.items()
    fields = listed([_name_field(key[0], path) for path in values])
    if others or isinstance(value, dict | list):
        return f"Keep the old {fields} of {name}"
    if value is None:
        return f"Do not set {fields} in {name}"
    if path == REPLICAS:
        return f"Keep {counted(value, 'replica')} of {name}"
    return f"Keep {fields} of {name} at {value if isinstance(value, str) else json.dumps(value)}"


def _name_field(kind: str, path: FieldPath) -> str:
    return dotted_path(path[len(_find_setting(kind, path)) - 1 :])
