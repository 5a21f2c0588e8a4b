"""The three-way strategic merge that ``kubectl apply`` performs on a live object and its manifest.

The rules follow CreateThreeWayMergePatch in k8s.io/apimachinery/pkg/util/strategicpatch/patch.go.
"""

import json
from collections.abc import Mapping, Sequence
from typing import Any

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
# Metadata that the server sets regardless of the manifest (ObjectMeta in apimachinery/pkg/apis/meta/v1).
SERVER_METADATA = (
    *("uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds"),
    *("managedFields", "selfLink"),
)
# Lists that are merged by key (patchMergeKey in k8s.io/api/core/v1/types.go). All others are replaced.
MERGE_KEYS = {
    "containers": "name",
    "env": "name",
    "evictionResponders": "name",
    "hostAliases": "ip",
    "imagePullSecrets": "name",
    "initContainers": "name",
    "ports": "containerPort",
    "resourceClaims": "name",
    "schedulingGates": "name",
    "topologySpreadConstraints": "topologyKey",
    "volumeDevices": "devicePath",
    "volumeMounts": "mountPath",
    "volumes": "name",
}
# patchStrategy retainKeys: fields absent from the manifest are cleared, since a volume has only one source.
RETAINED_KEYS = ("resourceClaims", "strategy", "volumes")


def three_way_merge(live: Mapping[str, Any], manifest: Mapping[str, Any]) -> dict[str, Any]:
    """Merge *manifest* into *live*, keeping the status and other server-set fields.

    A field is removed if it was applied before and is no longer in the manifest. If *live* has no record of what was
    applied, nothing is removed.
    """
    last = last_applied(live)
    before = strip_server_fields(last) if isinstance(last, dict) else {}
    result: dict[str, Any] = _merge_value("", live, before, strip_server_fields(manifest))
    return result


def strip_server_fields(obj: Mapping[str, Any]) -> dict[str, Any]:
    """Return *obj* without its status and server-set metadata, as it would be written in a manifest."""
    metadata = {name: value for name, value in (obj.get("metadata") or {}).items() if name not in SERVER_METADATA}
    return {name: value for name, value in obj.items() if name != "status"} | {"metadata": metadata}


def last_applied(live: Mapping[str, Any]) -> Any:
    """Return the last applied configuration from kubectl's annotation or from ``managedFields``, or None."""
    metadata = live["metadata"]
    text = (metadata.get("annotations") or {}).get(LAST_APPLIED)
    if text:
        try:
            return json.loads(text)
        except ValueError:
            return None
    for entry in metadata.get("managedFields") or ():
        fields = entry.get("fieldsV1") or {}
        if is_applier_entry(entry) and _covers_whole_manifest(live, fields):
            return _extract_managed(live, fields)
    return None


def is_applier_entry(entry: Mapping[str, Any]) -> bool:
    """Return True if a ``managedFields`` *entry* belongs to a tool that applies manifests."""
    return entry.get("operation") == "Apply" or entry.get("manager") == "helm"


def _covers_whole_manifest(live: Mapping[str, Any], fields: Mapping[str, Any]) -> bool:
    """Return True if the managed *fields* cover a whole manifest rather than a controller's partial update."""
    spec = live.get("spec") or {}
    return "selector" not in spec or "f:selector" in fields.get("f:spec", ())


def _extract_managed(value: Any, fields: Mapping[str, Any]) -> Any:
    """Return the part of *value* that the managed *fields* cover (FieldsV1 in apimachinery pkg/apis/meta/v1)."""
    if not fields:
        return value
    if isinstance(value, dict):
        return {
            name: _extract_managed(inner, fields[f"f:{name}"]) for name, inner in value.items() if f"f:{name}" in fields
        }
    if isinstance(value, list):
        items = [(json.loads(name[2:]), inner) for name, inner in fields.items() if name.startswith("k:")]
        return [
            {**keys, **_extract_managed(item, inner)}
            for item in value
            for keys, inner in items
            if isinstance(item, dict) and keys.items() <= item.items()
        ]
    return value


def _merge_value(field: str, live: Any, last: Any, manifest: Any) -> Any:
    """Merge the *live*, *last* applied and *manifest* values of one *field*."""
    if isinstance(live, dict) and isinstance(manifest, dict):
        last = last if isinstance(last, dict) else {}
        from_live = {} if field in RETAINED_KEYS else {name: value for name, value in live.items() if name not in last}
        from_manifest = {
            name: _merge_value(name, live.get(name), last.get(name), value) for name, value in manifest.items()
        }
        return {name: value for name, value in {**from_live, **from_manifest}.items() if value is not None}
    if field in MERGE_KEYS and isinstance(live, list) and isinstance(manifest, list):
        return _merge_list(field, live, last if isinstance(last, list) else [], manifest)
    return manifest


def _merge_list(field: str, live: Sequence[Any], last: Sequence[Any], manifest: Sequence[Any]) -> Sequence[Any]:
    """Merge a keyed list in manifest order, keeping items that others added in place (mergeSortedSlice)."""
    key = MERGE_KEYS[field]
    if field == "ports" and not any(isinstance(item, dict) and key in item for item in manifest):
        key = "port"  # Service ports use this key.
    old, before, new = (
        {item.get(key): item for item in items if isinstance(item, dict)} for items in (live, last, manifest)
    )
    if None in new or len(new) < len(manifest) or len(old) < len(live):
        return manifest  # The keys are not unique, as with one port for both TCP and UDP.
    order = {name: index for index, name in enumerate(old)}
    others = [name for name in old if name not in new and name not in before]
    result = []
    for name, item in new.items():
        while others and order[others[0]] < order.get(name, 0):
            result.append(old[others.pop(0)])
        result.append(_merge_value(field, old.get(name), before.get(name), item))
    return [*result, *(old[name] for name in others)]


def apply_merge_patch(target: Any, patch: Any) -> Any:
    """Apply a JSON merge *patch* (RFC 7386) to *target* and return the result. Neither argument is modified."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = apply_merge_patch(result.get(key), value)
    return result
