"""Decode the pods of a JSON snapshot straight into the model, once per distinct template.

Most of a snapshot is pods, and the pods of one template have almost the same spec. A spec therefore stays JSON text
until that text proves to be new. Anything unusual is left to the general path, which reports errors with their line.
"""

import re
from collections.abc import Mapping
from functools import lru_cache
from sys import intern
from typing import Any, Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from gxsim.kube.apiserver.live_types import find_type_error
from gxsim.kube.apiserver.pod_requests import resized_spec
from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.pods import RESIZING, build_pod, decode_shared_fields, newest_timestamp_s
from gxsim.loader.files.strip_fields import PodStatus, drop_unread_metadata
from gxsim.model.k8s.pod import Pod
from gxsim.util.interning import Interner

Object = dict[str, Any]

# Admission adds a token volume with a random name to each pod, and mounts it in every container
# (ServiceAccountVolumeName in kubernetes plugin/pkg/admission/serviceaccount/admission.go).
_TOKEN_VOLUME = re.compile(rb"kube-api-access-[a-z0-9]{5}")
_SHARED_METADATA = ("namespace", "generateName", "labels", "annotations", "ownerReferences", "managedFields")
_MAX_TEMPLATES = 1 << 6  # a few suffice, because the pods of one workload are adjacent
_MAX_AFFINITIES = 1 << 13  # DaemonSet pods have one per node


class DecodedPod(msgspec.Struct, frozen=True, gc=False):
    """A live pod in the model's form.

    ``outline`` is the pod object with only the phase in its status, and ``packed_status`` is the status as MessagePack.
    """

    pod: Pod
    newest_unix_s: float
    outline: Object
    packed_status: bytes

    def to_object(self) -> Object:
        """Return the pod object with its status."""
        return {**self.outline, "status": msgspec.msgpack.decode(self.packed_status)}


class _Item(msgspec.Struct, forbid_unknown_fields=True, gc=False):
    """A pod whose spec fields are still JSON text. The items of a PodList have no ``apiVersion`` and ``kind``."""

    metadata: Object
    spec: dict[str, msgspec.Raw]
    status: PodStatus
    apiVersion: Literal["v1"] | msgspec.UnsetType = msgspec.UNSET
    kind: Literal["Pod"] | msgspec.UnsetType = msgspec.UNSET


class _SpecPart(NamedTuple):
    """Type-checked fields of a pod spec, plain and as a struct. ``token`` is the name of the token volume in them."""

    plain: Object
    typed: kubernetes.PodSpec
    token: str = ""


_ITEM = msgspec.json.Decoder(_Item)
_PACKER = msgspec.msgpack.Encoder()
_TEXT = msgspec.json.Decoder(str)
_VALUE = msgspec.json.Decoder()


class PodDecoder:
    """Decodes the live pods of one input. They share their equal parts through *interner*."""

    def __init__(self, interner: Interner) -> None:
        self._interner = interner
        self._buffer = bytearray()
        self._last_metadata: Object = {}
        self._last_spec: Object = {}
        # By JSON text without the token volume's name. A template comes with its PodTemplate fields.
        self._templates: dict[tuple[bytes, tuple[str, ...]], tuple[_SpecPart, dict[str, Any]]] = {}
        self._volumes: dict[bytes, _SpecPart] = {}
        self._affinities: dict[bytes, _SpecPart] = {}

    def decode(self, raw: msgspec.Raw, header: Mapping[str, Any], source: str) -> DecodedPod | None:
        """Decode the list item *raw*. Return None unless it is a well-formed live pod that is not being resized.

        *header* has the ``apiVersion`` and ``kind`` that the list implies. *source* is the item's ``file:line``.
        """
        try:
            item = _ITEM.decode(raw)
            is_pod = (item.apiVersion or header.get("apiVersion"), item.kind or header.get("kind")) == ("v1", "Pod")
            return self._decode(item, source) if is_pod else None
        except msgspec.DecodeError, AttributeError, KeyError, TypeError, ValueError:
            return None

    def _decode(self, item: _Item, source: str) -> DecodedPod | None:
        metadata, status = item.metadata, item.status
        obj = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
        if not (metadata.get("uid") and metadata.get("name") and metadata.get("namespace")) or find_type_error(obj):
            return None
        drop_unread_metadata(obj)
        self._share_metadata(metadata)
        spec, typed_spec, shared_fields = self._decode_spec(item.spec)
        typed_status = msgspec.convert(status, kubernetes.PodStatus, strict=False)
        if resized_spec(spec, status) is not spec or any(c.type in RESIZING for c in typed_status.conditions or ()):
            return None
        obj["spec"] = spec
        typed = kubernetes.Pod(msgspec.convert(metadata, kubernetes.ObjectMeta), typed_spec, typed_status)
        typed.metadata.labels, typed.metadata.annotations = metadata.get("labels"), metadata.get("annotations")
        _PACKER.encode_into(status, self._buffer)  # the result of encode() would keep its spare capacity
        return DecodedPod(
            pod=build_pod(obj, typed, shared_fields, source),
            newest_unix_s=newest_timestamp_s({**obj, "status": status}),
            outline={**obj, "status": _status_with_phase(typed_status.phase)},
            packed_status=bytes(self._buffer),
        )

    def _share_metadata(self, metadata: Object) -> None:
        """Replace the fields of *metadata* that equal those of the last pod."""
        for name in _SHARED_METADATA:
            if (value := self._last_metadata.get(name)) and value == metadata.get(name):
                metadata[name] = value
        self._last_metadata = metadata

    def _decode_spec(self, fields: dict[str, msgspec.Raw]) -> tuple[Object, kubernetes.PodSpec, dict[str, Any]]:
        """Return a spec as a plain object and as a struct, and the PodTemplate fields of its template.

        The template is the spec without the fields in which the pods of one workload differ.
        """
        spec: Object = dict.fromkeys(fields)
        for name in ("nodeName", "hostname"):
            if name in fields:
                spec[name] = intern(_TEXT.decode(fields.pop(name)))
        affinity, token = None, b""
        if "affinity" in fields:
            part = self._decode_affinity(bytes(fields.pop("affinity")))
            spec["affinity"], affinity = part.plain["affinity"], part.typed.affinity
        if "volumes" in fields:
            text = bytes(fields.pop("volumes"))
            token = match[0] if (match := _TOKEN_VOLUME.search(text)) else b""
            spec["volumes"] = self._decode_volumes(text, token)
        template, shared_fields = self._decode_template(fields, token)
        spec |= _with_token_renamed(template, intern(token.decode()))
        typed = replace(template.typed, node_name=spec.get("nodeName"), affinity=affinity, volumes=spec.get("volumes"))
        return spec, typed, shared_fields

    def _decode_affinity(self, text: bytes) -> _SpecPart:
        if (part := self._affinities.get(text)) is None:
            part = self._decode_part({"affinity": text})
            _remember(self._affinities, text, part, _MAX_AFFINITIES)
        return part

    def _decode_volumes(self, text: bytes, token: bytes) -> list[Object] | None:
        key = _without(text, token)
        if (part := self._volumes.get(key)) is None:
            part = self._decode_part({"volumes": text}, token)
            _remember(self._volumes, key, part, _MAX_TEMPLATES)
        volumes: list[Object] | None = _with_token_renamed(part, intern(token.decode()))["volumes"]
        return volumes

    def _decode_template(self, fields: Mapping[str, msgspec.Raw], token: bytes) -> tuple[_SpecPart, dict[str, Any]]:
        key = _without(b",".join(fields.values()), token), tuple(fields)
        if (template := self._templates.get(key)) is None:
            part = self._decode_part(fields, token)
            template = part, decode_shared_fields(part.typed)
            _remember(self._templates, key, template, _MAX_TEMPLATES)
        return template

    def _decode_part(self, fields: Mapping[str, bytes | msgspec.Raw], token: bytes = b"") -> _SpecPart:
        """Decode spec *fields*. Raise ValueError if one is malformed or uses *token* for more than a volume's name."""
        plain = {name: _VALUE.decode(text) for name, text in fields.items()}
        if problem := find_type_error({"kind": "Pod", "spec": plain}):
            raise ValueError(problem)
        self._interner.share(plain, self._last_spec)
        self._last_spec |= plain
        part = _SpecPart(plain, msgspec.convert(plain, kubernetes.PodSpec, strict=False), intern(token.decode()))
        if token and token in msgspec.json.encode(_with_token_renamed(part, "")):
            raise ValueError(f"{part.token} is not only a volume's name")
        return part


@lru_cache
def _status_with_phase(phase: str | None) -> Object:
    return {"phase": phase}


def _remember(cache: dict[Any, Any], key: Any, value: Any, limit: int) -> None:
    if len(cache) >= limit:
        del cache[next(iter(cache))]
    cache[key] = value


def _without(text: bytes, token: bytes) -> bytes:
    """Replace *token* in the JSON *text* with a byte that JSON cannot contain."""
    return text.replace(token, b"\0") if token else text


def _with_token_renamed(part: _SpecPart, token: str) -> Object:
    """Return the plain fields of *part*, with the token volume and its mounts named *token*."""
    old = part.token
    if not old or old == token:
        return part.plain
    spec = part.plain.copy()
    if volumes := spec.get("volumes"):
        spec["volumes"] = _renamed(volumes, old, token)
    for group in ("initContainers", "containers"):
        if containers := spec.get(group):
            spec[group] = [
                {**container, "volumeMounts": _renamed(mounts, old, token)}
                if (mounts := container.get("volumeMounts"))
                else container
                for container in containers
            ]
    return spec


def _renamed(items: list[Object], old: str, new: str) -> list[Object]:
    return [{**item, "name": new} if item.get("name") == old else item for item in items]
