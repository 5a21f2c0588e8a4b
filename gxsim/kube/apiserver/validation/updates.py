"""Validate updates to existing objects against their immutable fields."""

from collections.abc import Callable
from dataclasses import replace
from fractions import Fraction
from typing import Any

from gxsim.kube.apiserver.field_errors import (
    FORBIDDEN,
    FieldError,
    FieldErrors,
    Object,
    forbidden,
    format_field_value,
    invalid,
)
from gxsim.util.units import parse_quantity

_STATEFUL_SET_MUTABLE = (
    "replicas",
    "ordinals",
    "template",
    "updateStrategy",
    "revisionHistoryLimit",
    "persistentVolumeClaimRetentionPolicy",
    "minReadySeconds",
)
_POD_TEXT = (
    "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
    "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
    "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"
)
_CLAIM_TEXT = (
    "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"
)
_RESIZE_TEXT = (
    "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
)
_JOB_IMMUTABLE = ("completions", "completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "selector")
# Scheduling fields that may change in the template of a suspended Job.
_JOB_PLACEMENT = ("nodeSelector", "affinity", "tolerations", "schedulingGates")
_IMMUTABLE = "field is immutable"


def update_violations(old: Object, new: Object) -> FieldErrors:
    """Yield the errors of updating *old* to *new*. Both must already be defaulted."""
    rule = _RULES.get(str(new.get("kind")))
    if rule is not None:
        yield from rule(old, new)


def _validate_selector_update(old: Object, new: Object) -> FieldErrors:
    yield from _require_unchanged(old["spec"], new["spec"], "spec.", "selector")


def _validate_stateful_set_update(old: Object, new: Object) -> FieldErrors:
    fixed = sorted((old["spec"].keys() | new["spec"].keys()) - set(_STATEFUL_SET_MUTABLE))
    changed = [name for name in fixed if old["spec"].get(name) != new["spec"].get(name)]
    if changed:
        quoted = [f"'{name}'" for name in _STATEFUL_SET_MUTABLE]
        listed = f"{', '.join(quoted[:-1])} and {quoted[-1]}"
        error = forbidden("spec", f"updates to statefulset spec for fields other than {listed} are forbidden")
        yield replace(error, hint=f"the manifest changes {', '.join(changed)}")


def _validate_job_update(old: Object, new: Object) -> FieldErrors:
    before, after = old["spec"], new["spec"]
    yield from _require_unchanged(before, after, "spec.", *_JOB_IMMUTABLE)
    mutable = _JOB_PLACEMENT if before.get("suspend") else ()
    specs = [_without((spec.get("template") or {}).get("spec") or {}, mutable) for spec in (before, after)]
    if specs[0] != specs[1]:
        yield invalid("spec.template.spec", specs[1], _IMMUTABLE)


def _validate_service_update(old: Object, new: Object) -> FieldErrors:
    """Yield an error if the update changes the cluster IP, unless either Service is of type ExternalName."""
    before, after = old["spec"], new["spec"]
    if "ExternalName" in (before.get("type"), after.get("type")):
        return
    # The old Service has an IP that the input may omit, but it would never omit "None".
    if after.get("clusterIP") and after.get("clusterIP") != before.get("clusterIP"):
        addresses = after.get("clusterIPs") or [after["clusterIP"]]
        yield invalid("spec.clusterIPs[0]", addresses, "may not change once set")


def _validate_pvc_update(old: Object, new: Object) -> FieldErrors:
    if old["spec"] != new["spec"]:
        bound = (old.get("status") or {}).get("phase") == "Bound"
        free = ("resources", "volumeAttributesClassName") if bound else ()
        if _without(old["spec"], free) != _without(new["spec"], free):
            yield forbidden("spec", _CLAIM_TEXT)
        capacity = (old.get("status") or {}).get("capacity") or {}
        if _requested_storage(new) < min(_requested_storage(old), parse_quantity(capacity.get("storage", 0))):
            yield forbidden("spec.resources.requests.storage", "field can not be less than status.capacity")


def resize_violations(old: Object, new: Object, storage_class: Object) -> FieldErrors:
    """Yield an error if a PVC grows although its *storage_class* does not allow volume expansion.

    See allowResize in kubernetes plugin/pkg/admission/storage/persistentvolume/resize/admission.go.
    """
    if _requested_storage(new) > _requested_storage(old) and not storage_class.get("allowVolumeExpansion"):
        yield FieldError("spec.resources.requests.storage", _RESIZE_TEXT, FORBIDDEN)


def _requested_storage(claim: Object) -> Fraction:
    return parse_quantity(((claim["spec"].get("resources") or {}).get("requests") or {}).get("storage", 0))


def _validate_pod_update(old: Object, new: Object) -> FieldErrors:
    before, after = old["spec"], new["spec"]
    resized = [
        group
        for group in ("containers", "initContainers")
        if len(before.get(group) or ()) != len(after.get(group) or ())
    ]
    for group in resized:
        yield forbidden(f"spec.{group}", "pod updates may not add or remove containers")
    if resized:
        return
    deadlines = before.get("activeDeadlineSeconds"), after.get("activeDeadlineSeconds")
    if deadlines[0] is not None and deadlines[1] is None:
        detail = "must not update from a positive integer to nil value"
        yield invalid("spec.activeDeadlineSeconds", None, detail)
    elif deadlines[0] is not None and deadlines[1] > deadlines[0]:
        detail = "must be less than or equal to previous value"
        yield invalid("spec.activeDeadlineSeconds", deadlines[1], detail)
    old_tolerations, new_tolerations = (
        [_without(toleration, ("tolerationSeconds",)) for toleration in spec.get("tolerations") or ()]
        for spec in (before, after)
    )
    if any(toleration not in new_tolerations for toleration in old_tolerations):
        detail = "existing toleration can not be modified except its tolerationSeconds"
        yield forbidden("spec.tolerations", detail)
    if _immutable_part(before) != _immutable_part(after):
        yield forbidden("spec", _POD_TEXT)


def _immutable_part(spec: Object) -> Object:
    """Return a pod spec without the fields that may change in an existing pod."""
    fixed = _without(spec, ("activeDeadlineSeconds", "tolerations"))
    for group in ("containers", "initContainers"):
        fixed[group] = [_without(container, ("image",)) for container in spec.get(group) or ()]
    return fixed


def _validate_priority_class_update(old: Object, new: Object) -> FieldErrors:
    if (old.get("value") or 0) != (new.get("value") or 0):
        yield forbidden("value", "may not be changed in an update.")
    yield from _require_unchanged(old, new, "", "preemptionPolicy")


def _validate_storage_class_update(old: Object, new: Object) -> FieldErrors:
    yield from _require_unchanged(old, new, "", "parameters", "provisioner", "reclaimPolicy", "volumeBindingMode")


def _validate_binding_update(old: Object, new: Object) -> FieldErrors:
    if old.get("roleRef") != new.get("roleRef"):
        yield invalid("roleRef", new.get("roleRef"), "cannot change roleRef")


def _validate_data_update(old: Object, new: Object) -> FieldErrors:
    """Yield the errors of changing a Secret's type, or the content of an immutable ConfigMap or Secret."""
    if new.get("kind") == "Secret":
        yield from _require_unchanged(old, new, "", "type")
    if not old.get("immutable"):
        return
    detail = "field is immutable when `immutable` is set"
    if not new.get("immutable"):
        yield forbidden("immutable", detail)
    for field in ("data", "binaryData", "stringData"):
        if old.get(field) != new.get(field):
            yield forbidden(field, detail)


def _validate_pv_update(old: Object, new: Object) -> FieldErrors:
    mutable = ("accessModes", "capacity", "claimRef", "mountOptions", "persistentVolumeReclaimPolicy")
    checked_separately = ("nodeAffinity", "storageClassName", "volumeAttributesClassName", "volumeMode")
    if _without(old["spec"], (*mutable, *checked_separately)) != _without(new["spec"], (*mutable, *checked_separately)):
        detail = "spec.persistentvolumesource is immutable after creation"
        yield forbidden("spec.persistentvolumesource", detail)
    yield from _require_unchanged(old["spec"], new["spec"], "spec.", "volumeMode")
    if old["spec"].get("nodeAffinity"):  # ValidatePersistentVolumeUpdate in kubernetes pkg/apis/core/validation
        yield from _require_unchanged(old["spec"], new["spec"], "", "nodeAffinity")


def _validate_quota_update(old: Object, new: Object) -> FieldErrors:
    yield from _require_unchanged(old["spec"], new["spec"], "spec.", "scopes")


def _require_unchanged(old: Object, new: Object, prefix: str, *fields: str) -> FieldErrors:
    """Yield a "field is immutable" error for each of *fields* that changed. *prefix* starts each field path."""
    for field in fields:
        if format_field_value(old.get(field)) != format_field_value(new.get(field)):
            yield invalid(f"{prefix}{field}", new.get(field), _IMMUTABLE)


def _without(obj: Object, fields: tuple[str, ...]) -> dict[str, Any]:
    return {name: value for name, value in obj.items() if name not in fields}


_RULES: dict[str, Callable[[Object, Object], FieldErrors]] = {
    "ClusterRoleBinding": _validate_binding_update,
    "ConfigMap": _validate_data_update,
    "DaemonSet": _validate_selector_update,
    "Deployment": _validate_selector_update,
    "Job": _validate_job_update,
    "PersistentVolume": _validate_pv_update,
    "PersistentVolumeClaim": _validate_pvc_update,
    "Pod": _validate_pod_update,
    "PriorityClass": _validate_priority_class_update,
    "ReplicaSet": _validate_selector_update,
    "ResourceQuota": _validate_quota_update,
    "RoleBinding": _validate_binding_update,
    "Secret": _validate_data_update,
    "Service": _validate_service_update,
    "StatefulSet": _validate_stateful_set_update,
    "StorageClass": _validate_storage_class_update,
}
