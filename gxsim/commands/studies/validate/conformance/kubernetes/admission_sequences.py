"""Replay a recorded sequence of creates and deletes in one namespace with ResourceQuotas and LimitRanges."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Literal

from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    DecodableObject,
    RawObject,
    RecordingFamily,
    RecordingFormat,
    has_keys,
    with_default_namespace,
)
from gxsim.kube.apiserver.admission import AdmissionResult, admit
from gxsim.kube.apiserver.admission_context import build_admission_context, object_name
from gxsim.kube.apiserver.kinds import KINDS, lookup_kind
from gxsim.kube.apiserver.pod_requests import Quantities, qos_class, read_resources
from gxsim.kube.apiserver.quota import add_usage, parse_quota, subtract_usage, usage_by_quota
from gxsim.loader.files.typed_values import convert_typed
from gxsim.util.nested_fields import field_at, list_at
from gxsim.util.units import Quantity

Object = dict[str, Any]

# Cluster-scoped objects that existed during every sequence. They were recorded once, in a separate file.
_CLUSTER_OBJECTS: tuple[Object, ...] = (
    {
        "kind": "StorageClass",
        "metadata": {
            "name": "local-path",
            "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
        },
    },
    {"kind": "StorageClass", "metadata": {"name": "fast"}},
    {"kind": "StorageClass", "metadata": {"name": "slow"}},
    {"kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000},
    {"kind": "PriorityClass", "metadata": {"name": "mid"}, "value": 500},
    {"kind": "PriorityClass", "metadata": {"name": "low"}, "value": -10},
    {
        "kind": "RuntimeClass",
        "metadata": {"name": "kata"},
        "overhead": {"podFixed": {"cpu": "250m", "memory": "160Mi"}},
    },
)


class QuotaUsage(dict[str, Quantity]):
    """The usage of each resource that a quota has counted."""

    @classmethod
    def of(cls, value: Any) -> QuotaUsage:
        """Parse a mapping of quantities exactly. Raises ValueError."""
        return cls(read_resources(convert_typed(dict[str, Any], value)))


class AdmissionStep(Struct):
    """One request: what was created or deleted, the response, and the usage of each quota afterwards."""

    op: Literal["create", "delete"]
    httpStatus: int
    object: RawObject | None = None  # for a create
    kind: str = ""  # with the name, for a delete
    name: str = ""
    allowed: bool = False
    message: str = ""
    admitted: dict[str, Any] | None = None
    used: dict[str, QuotaUsage] = {}

    def __post_init__(self) -> None:
        if self.op == "create" and self.object is None:
            raise ValueError("the field 'object' is missing")


class AdmissionSequence(Struct):
    """A recorded quota or LimitRange scenario. ``setup`` holds the objects that the namespace started with."""

    namespace: str
    setup: tuple[DecodableObject, ...]
    steps: tuple[AdmissionStep, ...]
    id: str = ""
    initialUsed: dict[str, QuotaUsage] | None = None


def _replay(sequence: AdmissionSequence) -> Iterator[ConformanceCheck]:
    """Yield one check per step: its verdict and message, the admitted object, and the quota usage afterwards."""
    namespace = sequence.namespace
    setup = [with_default_namespace(obj, namespace) for obj in (*_CLUSTER_OBJECTS, *sequence.setup)]
    quotas = [parse_quota(obj) for obj in setup if obj["kind"] == "ResourceQuota"]
    context = build_admission_context(setup)
    used: dict[str, Quantities] = {**(sequence.initialUsed or {})}
    stored: dict[tuple[str, str], Object] = {}
    for position, step in enumerate(sequence.steps):
        if step.object is not None:
            admission = admit(with_default_namespace(step.object, namespace), context, quotas=quotas, used=used)
            actual, expected = _outcome(admission, step)
            if admission.refusal is None:
                obj = admission.stored
                stored[obj["kind"], object_name(obj)] = obj
                used = add_usage(used, usage_by_quota(quotas, obj))
        else:
            gone = stored.pop((step.kind, step.name), None)
            used = subtract_usage(used, usage_by_quota(quotas, gone)) if gone else used
            actual, expected = {"exists": gone is not None}, {"exists": step.httpStatus == 200}
        actual["used"], expected["used"] = _plain_usage(used), _plain_usage(step.used)
        differing = [key for key in expected if actual.get(key) != expected[key]]
        detail = "; ".join(f"{key}: got {actual.get(key)}, recorded {expected[key]}" for key in differing)
        yield ConformanceCheck(f"{sequence.id or namespace} step {position}", not differing, detail)


def _outcome(admission: AdmissionResult, step: AdmissionStep) -> tuple[Object, Object]:
    """Return the verdict, message and admitted object of *step*, as simulated and as recorded."""
    rejection = admission.refusal
    actual = {"allowed": rejection is None, "message": _split_message(rejection.message if rejection else "")}
    expected = {"allowed": step.allowed, "message": _split_message(step.message)}
    # The recorder saved the stored form only of pods, PVCs and quotas.
    if rejection is None and step.admitted is not None:
        actual["admitted"], expected["admitted"] = _recorded_fields(admission.stored), step.admitted
    return actual, expected


def _split_message(message: str) -> tuple[str, frozenset[str]]:
    """Split a message into its subject and the set of its errors, which Go lists in random map order."""
    subject, _, rest = message.partition("[")
    return subject, frozenset(re.sub(r"\]$", "", rest).split(", "))


def _plain_usage(used: Mapping[str, Quantities]) -> dict[str, dict[str, Any]]:
    return {name: {key: quantity.value for key, quantity in amounts.items()} for name, amounts in used.items()}


def _recorded_fields(obj: Object) -> Object:
    """Reduce a stored object to the fields that the recorder saved."""
    spec = obj.get("spec") or {}
    if lookup_kind(obj) is not KINDS["Pod"]:
        return {"spec": spec}
    fields: Object = {
        "containers": {container["name"]: container.get("resources") or {} for container in spec["containers"]},
        "priority": spec["priority"],
        "preemptionPolicy": spec["preemptionPolicy"],
        "qosClass": qos_class(spec),
    }
    if spec.get("initContainers"):
        fields["initContainers"] = {
            container["name"]: container.get("resources") or {} for container in spec["initContainers"]
        }
    for field in ("overhead", "priorityClassName", "resources", "runtimeClassName"):
        if spec.get(field):
            fields[field] = spec[field]
    if obj["metadata"].get("annotations"):
        fields["annotations"] = obj["metadata"]["annotations"]
    return fields


def _declare_family(name: str, *, with_limit_range: bool) -> RecordingFamily:
    def recognises(document: Any) -> bool:
        has_limit_range = any(field_at(obj, "kind") == "LimitRange" for obj in list_at(document, "setup"))
        return has_keys(document, "setup", "steps", "namespace") and has_limit_range == with_limit_range

    return RecordingFamily(name=name, bound=1.0, forms=(RecordingFormat(recognises, AdmissionSequence, _replay),))


QUOTA_FAMILY = _declare_family("quota", with_limit_range=False)
LIMIT_RANGE_FAMILY = _declare_family("limit_range", with_limit_range=True)
