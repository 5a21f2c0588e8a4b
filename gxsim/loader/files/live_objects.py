"""Type-check the objects that an API server returned, and store them compactly.

Most of a snapshot is pods, and the pods of one template have almost the same spec. In JSON, each distinct field of a
spec is therefore decoded and checked only once.
"""

import re
from collections.abc import Mapping
from sys import intern
from typing import Any, Literal

import msgspec

from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.live_types import find_type_error
from gxsim.loader.files.strip_fields import PodStatus, drop_unread, drop_unread_metadata
from gxsim.util.interning import Interner

Object = dict[str, Any]

# Admission adds a token volume with a random name to each pod, and mounts it in every container
# (ServiceAccountVolumeName in kubernetes plugin/pkg/admission/serviceaccount/admission.go).
_TOKEN_VOLUME = re.compile(rb"kube-api-access-[a-z0-9]{5}")
_FIELDS_WITH_TOKEN_VOLUME = frozenset({"containers", "initContainers", "volumes"})
_MAX_SPEC_FIELDS = 1 << 10  # a few suffice, because the pods of one workload are adjacent


class _Pod(msgspec.Struct, forbid_unknown_fields=True, gc=False):
    """A pod whose spec fields are still JSON text. The items of a PodList have no ``apiVersion`` and ``kind``."""

    metadata: Object
    spec: dict[str, msgspec.Raw]
    status: PodStatus
    apiVersion: Literal["v1"] | msgspec.UnsetType = msgspec.UNSET
    kind: Literal["Pod"] | msgspec.UnsetType = msgspec.UNSET


_POD = msgspec.json.Decoder(_Pod)
_VALUE = msgspec.json.Decoder()


def is_live_object(value: Any) -> bool:
    """Return True if *value* is an object with a uid or resourceVersion, so an API server returned it."""
    metadata = value.get("metadata") if isinstance(value, dict) and isinstance(value.get("kind"), str) else None
    return isinstance(metadata, dict) and bool(metadata.get("uid") or metadata.get("resourceVersion"))


class LiveObjects:
    """Checks and compacts the live objects of one input. With *whole*, they keep the fields that gxsim never reads."""

    def __init__(self, *, whole: bool) -> None:
        self._whole = whole
        self._interner = Interner()
        self._last_pod: Object = {"metadata": {}, "spec": {}, "status": {}}
        # By field name and JSON text without the token volume's name: the value, and the name that it uses.
        self._spec_fields: dict[tuple[str, bytes], tuple[Any, str]] = {}

    def add(self, obj: Object) -> FieldError | None:
        """Return the first type error of the live *obj*. If it has none, compact it in place and return None."""
        if obj is self._last_pod:
            return None
        if problem := find_type_error(obj):
            return problem
        if not self._whole:
            drop_unread(obj)
        if lookup_kind(obj):
            self._interner.add(obj)
        return None

    def decode_pod(self, raw: msgspec.Raw, header: Mapping[str, Any]) -> Object | None:
        """Return the list item *raw* as ``add`` would leave it, or None unless it is a well-formed live pod.

        *header* has the ``apiVersion`` and ``kind`` that the list implies.
        """
        if self._whole:
            return None
        try:
            return self._decode_pod(_POD.decode(raw), header)
        except msgspec.DecodeError:
            return None

    def _decode_pod(self, item: _Pod, header: Mapping[str, Any]) -> Object | None:
        version, kind = item.apiVersion or header.get("apiVersion"), item.kind or header.get("kind")
        pod = {"apiVersion": version, "kind": kind, "metadata": item.metadata, "spec": {}, "status": item.status}
        if version != "v1" or kind != "Pod" or not is_live_object(pod):
            return None
        spec, new_fields, new_keys = dict[str, Any](), dict[str, Any](), []
        for name, raw in item.spec.items():
            text, token = bytes(raw), ""
            if name in _FIELDS_WITH_TOKEN_VOLUME and (match := _TOKEN_VOLUME.search(text)):
                text, token = text.replace(match[0], b"\0"), match[0].decode()
            if known := self._spec_fields.get((name, text)):
                spec[name] = _with_volume_renamed(name, known[0], known[1], token) if token else known[0]
            else:
                spec[name] = new_fields[name] = _VALUE.decode(raw)
                new_keys.append((name, text, token))
        pod["spec"] = new_fields
        if find_type_error(pod):
            return None
        drop_unread_metadata(pod)
        self._share(pod)
        for name, text, token in new_keys:
            spec[name] = new_fields[name]
            self._remember(name, text, spec[name], token)
        pod["spec"], self._last_pod = spec, pod
        return pod

    def _share(self, pod: Object) -> None:
        """Share the parts of *pod* that equal those of the last pod. Conditions have their own times, so only text."""
        for part in ("metadata", "spec", "status"):
            self._interner.share(pod[part], self._last_pod[part], skip="conditions")
        for condition in pod["status"].get("conditions") or ():
            for name, text in condition.items():
                if text:
                    condition[name] = intern(text)

    def _remember(self, name: str, text: bytes, value: Any, token: str) -> None:
        """Keep the *value* of a spec field for later pods, unless it uses *token* for more than a volume's name."""
        if token and token.encode() in msgspec.json.encode(_with_volume_renamed(name, value, token, "")):
            return
        if len(self._spec_fields) >= _MAX_SPEC_FIELDS:
            self._spec_fields.clear()
        self._spec_fields[name, text] = value, token


def _with_volume_renamed(field: str, items: list[Object], old: str, new: str) -> list[Object]:
    """Return the volumes or containers in the spec's *field*, with the volume *old* named *new*."""
    if field == "volumes":
        return _renamed(items, old, new)
    return [
        {**container, "volumeMounts": _renamed(mounts, old, new)}
        if (mounts := container.get("volumeMounts"))
        else container
        for container in items
    ]


def _renamed(items: list[Object], old: str, new: str) -> list[Object]:
    return [{**item, "name": new} if item.get("name") == old else item for item in items]
