"""Find edited pod and Service fields that gxsim does not read, and whose effect is therefore unknown."""

import json
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, partial
from typing import Any

from msgspec import inspect

from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.kube.decode import structs as kubernetes
from gxsim.loader.custom_resources.generated import find_unread_edits
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import READ_ERRORS, pod_spec_path
from gxsim.util.nested_fields import field_at

# Fields that are read from the raw manifest rather than through the loader's structs.
READ_ELSEWHERE = ("serviceAccountName", "serviceAccount", "runtimeClassName", "overhead", "resources", "containerPort")
SETTINGS = frozenset({"env", "envFrom", "args", "command"})
NETWORK_HANDLERS = ("httpGet", "tcpSocket", "grpc")
_PROBES = ("readinessProbe", "livenessProbe", "startupProbe")
PROBE_HANDLERS = frozenset(f"{probe}.{handler}" for probe in _PROBES for handler in (*NETWORK_HANDLERS, "exec"))
MOUNTS = "volumeMounts"
INERT = frozenset(
    {"workingDir", "stdin", "stdinOnce", "tty", "terminationMessagePath", "terminationMessagePolicy", "postStart"}
    | {"enableServiceLinks", "resizePolicy"}
    | {"securityContext"}  # ``pod_security`` reports what admission rejects
)
# A pod runs with these values as it does without the field, although the API server stores them.
NEUTRAL_VALUES = {
    "os": {"name": "linux"},  # ``placement_gaps`` reports nodes with another OS
    "hostUsers": True,
    "automountServiceAccountToken": True,
    **dict.fromkeys(("hostPID", "hostIPC", "shareProcessNamespace", "setHostnameAsFQDN"), False),
}


def is_ordinary_field(name: str) -> bool:
    """Return True if the unread field *name* concerns only the program in a container, which is taken on trust."""
    return name in SETTINGS or name in PROBE_HANDLERS or name in INERT or name == MOUNTS


def edited_unread_fields(old: Document | None, new: Document | None, *, replaces_pods: bool) -> list[str]:
    """List the pod and Service fields that gxsim does not read, and that differ between *old* and *new*.

    Defaults and the order of named items are ignored. A live object has fields that its manifest lacks, and a snapshot
    omits others. A manifest is therefore compared with a live object only if it *replaces_pods*, and only in the fields
    that it sets.
    """
    if not (old and new):
        return []
    if lookup_kind(new.value) is None:
        return find_unread_edits(old, new)
    is_mixed = old.is_live != new.is_live
    if is_mixed and not (old.is_live and replaces_pods):
        return []
    if field_at(new.value, "metadata", "ownerReferences"):  # the edit is that of its owner
        return []
    with suppress(*READ_ERRORS):  # the loader reports malformed objects
        written = [convert_to_current_version(document.value) for document in (old, new)]
        differing = partial(_differing, ignores_removed=is_mixed)
        return sorted(differing(*written) & differing(*map(default_fields, written)))
    return []


def _differing(old: dict[str, Any], new: dict[str, Any], *, ignores_removed: bool) -> set[str]:
    """Return the names of the fields that gxsim does not read and that differ between two workload manifests.

    A renamed container is matched by its position. With *ignores_removed*, fields that only *old* has do not count.
    """
    place, renamed = pod_spec_path(new["kind"]), dict[str, str]()
    for group in ("containers", "initContainers"):
        before, after = (
            [container.get("name") for container in field_at(obj, *place, group) or ()] for obj in (old, new)
        )
        pairs = zip(before, after, strict=False)
        renamed |= {
            old_name: new_name for old_name, new_name in pairs if old_name not in after and new_name not in before
        }
    fields = {
        ((path[0], renamed[path[1]], *path[2:]) if path[2:] and path[1] in renamed else path, text)
        for path, text in _unread_fields(old)
    }
    changed = _unread_fields(new) - fields if ignores_removed else _unread_fields(new) ^ fields
    return {_field_name(path) for path, _ in changed}


def _field_name(path: tuple[str, ...]) -> str:
    """Return the last field in *path*, with its probe if it has one, as in ``readinessProbe.httpGet``."""
    return ".".join(path[-2:]) if path[1:] and path[-2].endswith("Probe") else path[-1]


def _unread_fields(obj: dict[str, Any]) -> set[tuple[tuple[str, ...], str]]:
    """Return (path, JSON text) for each field in the pod spec or Service spec of *obj* that gxsim does not read."""
    is_service = obj["kind"] == "Service"
    if not (path := ("spec",) if is_service else pod_spec_path(obj["kind"])):
        return set()
    spec = field_at(obj, *path)
    return set(_walk_unread(spec, _type_info(kubernetes.ServiceSpec if is_service else kubernetes.PodSpec), ()))


@cache
def _type_info(struct: type) -> inspect.Type:
    return inspect.type_info(struct)


def _walk_unread(value: Any, schema: inspect.Type, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield (path, JSON text) for each field of *value* that the msgspec type *schema* does not declare."""
    if isinstance(schema, inspect.UnionType):
        for variant in schema.types:
            yield from _walk_unread(value, variant, path)
    elif isinstance(schema, inspect.ListType) and isinstance(value, list):
        for element in value:
            yield from _walk_unread(element, schema.item_type, (*path, str(field_at(element, "name"))))
    elif isinstance(schema, inspect.StructType) and isinstance(value, dict):
        types = {field.encode_name: field.type for field in schema.fields}
        for name, inner in value.items():
            if name in types:
                yield from _walk_unread(inner, types[name], (*path, name))
            elif name not in READ_ELSEWHERE and inner not in ("", [], {}, NEUTRAL_VALUES.get(name, "")):
                parts = inner if isinstance(inner, list) and isinstance(inner[0], dict) else [inner]
                yield from (((*path, str(name)), json.dumps(part, sort_keys=True, default=str)) for part in parts)
