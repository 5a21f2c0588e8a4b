"""The mutating admission plugins of a default API server.

They run in this order: LimitRanger, ServiceAccount, Priority, DefaultTolerationSeconds, ExtendedResourceToleration (if
enabled), DefaultStorageClass, RuntimeClass and DefaultIngressClass. The Pod registry then resolves matchLabelKeys. The
functions modify their argument, which is the private copy made by ``defaulting``.
"""

from collections.abc import Iterable

from gxsim.kube.apiserver.admission_context import (
    AdmissionContext,
    Object,
    find_default_storage_class,
    object_namespace,
)
from gxsim.kube.apiserver.default_values import DEFAULTS, STORAGE_CLASS_ANNOTATION
from gxsim.kube.apiserver.limit_range import apply_limit_range_defaults
from gxsim.kube.apiserver.pod_defaults import canonicalize_quantities, pod_affinity_terms
from gxsim.kube.apiserver.pod_requests import containers, is_extended, read_resources
from gxsim.util.nested_fields import mapping_at

_NOT_READY = "node.kubernetes.io/not-ready"
_UNREACHABLE = "node.kubernetes.io/unreachable"


def mutate(obj: Object, context: AdmissionContext) -> None:
    """Run the mutating plugins that apply to the kind of *obj*, modifying it in place."""
    spec, annotations = obj.get("spec") or {}, mapping_at(obj, "metadata", "annotations")
    if obj.get("kind") == "Pod":
        apply_limit_range_defaults(obj, context.limit_ranges_in(object_namespace(obj)))
        spec["serviceAccountName"] = spec["serviceAccount"] = spec.get("serviceAccountName") or "default"
        spec.update(_priority_fields(spec, context))  # ``admission`` rejects an unknown class
        _add_default_tolerations(spec, context)
        if context.tolerates_extended_resources:
            _tolerate_extended_resources(spec)
        _apply_runtime_class(spec, context)
        _merge_label_keys(obj)
    elif obj.get("kind") == "PersistentVolumeClaim":
        name = find_default_storage_class(context.storage_classes)
        if name and spec.get("storageClassName") is None and STORAGE_CLASS_ANNOTATION not in annotations:
            spec["storageClassName"] = name
    elif obj.get("kind") == "Ingress":
        name = context.default_ingress_class()
        if name and spec.get("ingressClassName") is None and annotations.get("kubernetes.io/ingress.class") is None:
            spec["ingressClassName"] = name


def _priority_fields(spec: Object, context: AdmissionContext) -> Object:
    """Return the pod spec fields set by its PriorityClass or the default, or ``{}`` for an unknown class."""
    class_name = spec.get("priorityClassName") or ""
    priority_class = context.priority_class(class_name) or {}
    if class_name and not priority_class:
        return {}
    return {
        **({"priorityClassName": priority_class["metadata"]["name"]} if priority_class else {}),
        "priority": int(priority_class.get("value", 0)),
        "preemptionPolicy": priority_class.get("preemptionPolicy") or DEFAULTS["PriorityClass"]["preemptionPolicy"],
    }


def check_priority(spec: Object, context: AdmissionContext) -> str | None:
    """Return the Priority plugin's error if *spec* contradicts its PriorityClass, otherwise None.

    See admitPod in kubernetes plugin/pkg/admission/priority/admission.go.
    """
    computed = _priority_fields(spec, context)
    for field, description in (
        ("priority", "integer value of priority"),
        ("preemptionPolicy", "string value of PreemptionPolicy"),
    ):
        if field in computed and spec.get(field) not in (None, computed[field]):
            return (
                f"the {description} ({spec[field]}) must not be provided in pod spec; priority admission controller "
                f"computed {computed[field]} from the given PriorityClass name"
            )
    return None


def check_overhead(spec: Object, context: AdmissionContext) -> str | None:
    """Return the error if the overhead in *spec* differs from its RuntimeClass's. Return None if equal or unknown.

    See setOverhead and validateOverhead in kubernetes plugin/pkg/admission/runtimeclass/admission.go.
    """
    name = spec.get("runtimeClassName") or ""
    runtime_class = context.runtime_class(name) if name else {}
    if not spec.get("overhead") or runtime_class is None:
        return None
    if runtime_class.get("overhead") is None:
        return "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead"
    declared, fixed = (
        {resource: amount.value for resource, amount in read_resources(amounts).items()}
        for amounts in (spec["overhead"], runtime_class["overhead"].get("podFixed"))
    )
    return None if declared == fixed else "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead"


def _add_default_tolerations(spec: Object, context: AdmissionContext) -> None:
    """Add the default not-ready and unreachable tolerations unless the pod already tolerates those taints."""
    tolerations = spec.get("tolerations") or []
    for key, seconds in (
        (_NOT_READY, context.not_ready_toleration_s),
        (_UNREACHABLE, context.unreachable_toleration_s),
    ):
        if not any(
            (toleration.get("key") or key) == key and (toleration.get("effect") or "NoExecute") == "NoExecute"
            for toleration in tolerations
        ):
            added = {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds}
            tolerations = [*tolerations, added]
    spec["tolerations"] = tolerations


def _tolerate_extended_resources(spec: Object) -> None:
    """Add a toleration for each requested extended resource.

    Source: Admit in kubernetes plugin/pkg/admission/extendedresourcetoleration/admission.go.
    """
    requested = {*((container.get("resources") or {}).get("requests") or ()) for container in containers(spec)}
    names = sorted(filter(is_extended, requested))
    _add_tolerations(spec, ({"key": name, "operator": "Exists", "effect": "NoSchedule"} for name in names))


def _add_tolerations(spec: Object, tolerations: Iterable[Object]) -> None:
    new = [toleration for toleration in tolerations if toleration not in spec["tolerations"]]
    spec["tolerations"] = [*spec["tolerations"], *new]


def _apply_runtime_class(spec: Object, context: AdmissionContext) -> None:
    """Add the overhead, node selector and tolerations of the pod's RuntimeClass."""
    runtime_class = context.runtime_class(spec.get("runtimeClassName") or "")
    if runtime_class is None:
        return
    if (runtime_class.get("overhead") or {}).get("podFixed"):
        spec["overhead"] = dict(runtime_class["overhead"]["podFixed"])
        canonicalize_quantities(spec, "overhead")
    scheduling = runtime_class.get("scheduling") or {}
    if scheduling.get("nodeSelector"):
        spec["nodeSelector"] = (spec.get("nodeSelector") or {}) | scheduling["nodeSelector"]
    _add_tolerations(spec, scheduling.get("tolerations") or ())


def _merge_label_keys(pod: Object) -> None:
    """Merge matchLabelKeys and mismatchLabelKeys into their selectors, using the pod's labels.

    Existing expressions are not duplicated, because exported pods have already been through this step.
    """
    labels = (pod.get("metadata") or {}).get("labels") or {}
    for term in (*pod_affinity_terms(pod["spec"]), *(pod["spec"].get("topologySpreadConstraints") or ())):
        selector = term.get("labelSelector")
        if selector is None:
            continue
        for field, operator in (("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")):
            for key in term.get(field) or ():
                expressions = selector.get("matchExpressions") or []
                if key in labels:
                    added = {"key": key, "operator": operator, "values": [labels[key]]}
                    selector["matchExpressions"] = list(expressions) if added in expressions else [*expressions, added]
