"""Check API defaulting against objects that a kube-apiserver returned from dry-run creates."""

import re
from collections.abc import Iterator, Sequence
from typing import Any

from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    DecodableObject,
    RawObject,
    RecordingFamily,
    RecordingFormat,
    check_equal,
    with_default_namespace,
)
from gxsim.kube.apiserver.admission import admit
from gxsim.kube.apiserver.admission_context import AdmissionContext, build_admission_context
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.pod_requests import qos_class
from gxsim.util.nested_fields import field_at

Object = dict[str, Any]

_NAMESPACE = "defs"
# Fields that are not compared, because the server allocates them or sets them for its own use.
_NOT_MODELLED = re.compile(
    r"""^(
        status(\..*)?                                                       # reported, not asked for
        | metadata\.(creationTimestamp|uid|resourceVersion|generation|managedFields|selfLink|finalizers)
        | spec\.finalizers                                                  # of a Namespace
        | spec\.(clusterIP|clusterIPs|ipFamilies|ipFamilyPolicy|healthCheckNodePort)(\[\d+\])?
        | spec\.ports\[\d+\]\.nodePort
        | spec\.(dataSource\.apiGroup|dataSourceRef)                        # two spellings of one reference
        | spec\.volumeClaimTemplates\[\d+\]\.status
    )$""",
    re.VERBOSE,
)
_MASKED = re.compile(r"<(allocated|rand|uid)>")
_TOKEN_VOLUME = "kube-api-access-"
# The objects that the recorder added for cases with a ``condition``.
_GLOBAL_DEFAULT = {
    "kind": "PriorityClass",
    "metadata": {"name": "gd"},
    "value": 7,
    "globalDefault": True,
    "preemptionPolicy": "Never",
}
_NEWER_DEFAULT = {
    "kind": "StorageClass",
    "metadata": {
        "name": "newer",
        "creationTimestamp": "9999-01-01T00:00:00Z",
        "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
    },
}


class DefaultingCase(Struct):
    """An object as it was sent, and either the *returned* object or the *message* that rejected it."""

    id: str
    sent: DecodableObject
    returned: RawObject | None = None
    condition: str = ""
    message: str = ""


class DefaultingRecording(Struct):
    """The recorded cases. ``extras`` were recorded with other cluster-scoped objects, as their condition says."""

    clusterObjects: tuple[DecodableObject, ...]
    cases: tuple[DefaultingCase, ...]
    extras: tuple[DefaultingCase, ...] = ()


def _replay(recording: DefaultingRecording) -> Iterator[ConformanceCheck]:
    """Yield one check per object, and one more per pod for its QoS class."""
    for case in (*recording.cases, *recording.extras):
        context = _context(recording.clusterObjects, case.condition)
        sent = with_default_namespace(case.sent, _NAMESPACE)
        if case.returned is None:
            rejection = admit(sent, context).refusal
            yield check_equal(case.id, rejection.message if rejection else "accepted", case.message)
            continue
        defaulted = default_and_mutate(sent, context)
        differences = list(_differences(defaulted, _without_token(case.returned), sent, ""))
        yield ConformanceCheck(case.id, not differences, "; ".join(differences))
        if case.returned["kind"] == "Pod":
            actual, expected = qos_class(defaulted["spec"]), field_at(case.returned, "status", "qosClass")
            yield check_equal(f"{case.id}: qosClass", actual, expected)


def _context(objects: Sequence[Object], condition: str) -> AdmissionContext:
    """Build the admission context from the cluster's *objects*, changed as the case's *condition* describes."""
    if "PriorityClass gd" in condition:
        objects = [*objects, _GLOBAL_DEFAULT]
    if "newer" in condition:
        objects = [*objects, _NEWER_DEFAULT]
    if condition == "no default StorageClass":
        objects = [obj for obj in objects if obj["kind"] != "StorageClass"]
    return build_admission_context(objects)


def _without_token(value: Any) -> Any:
    """Remove the ServiceAccount token volume and its mounts from a returned object."""
    if isinstance(value, dict):
        fields = {key: _without_token(inner) for key, inner in value.items()}
        return {
            key: inner
            for key, inner in fields.items()
            if not (key in ("volumes", "volumeMounts") and not inner and value[key])
        }
    if isinstance(value, list):
        return [
            _without_token(inner)
            for inner in value
            if not (isinstance(inner, dict) and str(inner.get("name", "")).startswith(_TOKEN_VOLUME))
        ]
    return value


def _differences(actual: Any, returned: Any, sent: Any, path: str) -> Iterator[str]:
    """Yield each difference between the defaulted object *actual* and the *returned* one, below *path*.

    Zero values that were *sent* and that Go drops are ignored, and so is the empty metadata that Go adds.
    """
    if _NOT_MODELLED.match(path) or (isinstance(returned, str) and _MASKED.search(returned)):
        return
    if isinstance(actual, dict) and isinstance(returned, dict):
        before = sent if isinstance(sent, dict) else {}
        for key in sorted(actual.keys() | returned.keys()):
            field_path = f"{path}.{key}" if path else key
            if key not in returned and not actual[key] and before.get(key) == actual[key]:
                continue
            if key == "metadata" and returned.get(key) == {} and key not in actual:
                continue
            yield from _differences(actual.get(key), returned.get(key), before.get(key), field_path)
    elif isinstance(actual, list) and isinstance(returned, list) and len(actual) == len(returned):
        before_items = sent if isinstance(sent, list) and len(sent) == len(actual) else [None] * len(actual)
        for index, parts in enumerate(zip(actual, returned, before_items, strict=True)):
            yield from _differences(*parts, f"{path}[{index}]")
    elif actual != returned:
        yield f"{path}: got {actual!r}, recorded {returned!r}"


_FORM = RecordingFormat.mapping(DefaultingRecording, _replay, "clusterObjects", "cases")
FAMILY = RecordingFamily(name="defaulting", bound=1.0, forms=(_FORM,))
