"""Validate HPAs and PDBs."""

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    forbidden,
    invalid,
    invalid_choice,
    one_of,
    required,
    required_fields,
)
from gxsim.kube.apiserver.validation.int_or_percent import count_or_percent_violations, max_percent_violations
from gxsim.kube.apiserver.validation.metadata import selector_violations
from gxsim.util.units import parse_quantity

# Metric type -> its source field, in validation order.
_METRIC_FIELDS = {
    "Object": "object",
    "External": "external",
    "Pods": "pods",
    "Resource": "resource",
    "ContainerResource": "containerResource",
}
_MAX_WINDOW_S = 3600
_MAX_PERIOD_S = 1800


def hpa_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of an HPA."""
    spec = obj.get("spec") or {}
    min_replicas, max_replicas = spec.get("minReplicas"), spec.get("maxReplicas") or 0
    if min_replicas is not None and min_replicas < 1:
        yield invalid("spec.minReplicas", min_replicas, "must be greater than or equal to 1")
    if max_replicas < 1:
        yield invalid("spec.maxReplicas", max_replicas, "must be greater than 0")
    if min_replicas is not None and max_replicas < min_replicas:
        yield invalid("spec.maxReplicas", max_replicas, "must be greater than or equal to `minReplicas`")
    yield from required_fields("spec.scaleTargetRef", spec.get("scaleTargetRef") or {}, "kind", "name")
    usage = spec.get("targetCPUUtilizationPercentage")
    if usage is not None and usage < 1:
        # autoscaling/v1 is validated as the equivalent v2 metric.
        path = "spec.metrics[0].resource.target.averageUtilization"
        yield invalid(path, usage, "must be greater than 0")
    for index, metric in enumerate(spec.get("metrics") or ()):
        yield from _metric_violations(f"spec.metrics[{index}]", metric)
    for direction in ("scaleUp", "scaleDown"):
        rules = (spec.get("behavior") or {}).get(direction)
        if rules is not None:
            yield from _scaling_violations(f"spec.behavior.{direction}", rules)


def pdb_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a PDB."""
    spec = obj.get("spec") or {}
    min_available, max_unavailable = spec.get("minAvailable"), spec.get("maxUnavailable")
    if min_available is not None and max_unavailable is not None:
        yield invalid("spec", dict(spec), "minAvailable and maxUnavailable cannot be both set")
    for field, value in (("minAvailable", min_available), ("maxUnavailable", max_unavailable)):
        yield from count_or_percent_violations(f"spec.{field}", value)
        yield from max_percent_violations(f"spec.{field}", value)
    yield from selector_violations("spec.selector", spec.get("selector"))
    eviction = spec.get("unhealthyPodEvictionPolicy")
    yield from one_of("spec.unhealthyPodEvictionPolicy", eviction, ("AlwaysAllow", "IfHealthyBudget"))


def _metric_violations(path: str, metric: Object) -> FieldErrors:
    kind = metric.get("type") or ""
    if not kind:
        yield required(f"{path}.type", "must specify a metric source type")
    yield from one_of(f"{path}.type", kind, sorted(_METRIC_FIELDS))
    sources = [other for other, field in _METRIC_FIELDS.items() if metric.get(field) is not None]
    for first in sources[:1]:
        field = _METRIC_FIELDS[first]
        yield from _source_violations(f"{path}.{field}", first, metric[field])
    if kind in _METRIC_FIELDS and kind not in sources:
        detail = "must populate information for the given metric source"
        yield required(f"{path}.{_METRIC_FIELDS[kind]}", detail)
    if len(sources) > 1:
        for other in sources:
            if other != kind:
                detail = "must populate the given metric source only"
                yield forbidden(f"{path}.{_METRIC_FIELDS[other]}", detail)


def _source_violations(path: str, kind: str, source: Object) -> FieldErrors:
    """Yield the errors of an HPA metric *source* of type *kind*, such as Resource or External."""
    target = source.get("target") or {}
    usage, average, value = (target.get(field) for field in ("averageUtilization", "averageValue", "value"))
    yield from _target_violations(f"{path}.target", target)
    if kind in ("Resource", "ContainerResource"):
        if not source.get("name"):
            yield required(f"{path}.name", "must specify a resource name")
        if kind == "ContainerResource" and not source.get("container"):
            yield required(f"{path}.container", "must specify a container")
        if usage is None and average is None:
            detail = "must set either a target raw value or a target utilization"
            yield required(f"{path}.target.averageUtilization", detail)
        if usage is not None and average is not None:
            detail = "may not set both a target raw value and a target utilization"
            yield forbidden(f"{path}.target.averageValue", detail)
        return
    if not (source.get("metric") or {}).get("name"):
        yield required(f"{path}.metric.name", "must specify a metric name")
    if kind == "Pods" and average is None:
        yield required(f"{path}.target.averageValue", "must specify a positive target averageValue")
    elif kind == "Object" and value is None and average is None:
        yield required(f"{path}.target.averageValue", "must set either a target value or averageValue")
    elif kind == "External" and value is None and average is None:
        detail = "must set either a target value for metric or a per-pod target"
        yield required(f"{path}.target.averageValue", detail)
    elif kind == "External" and value is not None and average is not None:
        detail = "may not set both a target value for metric and a per-pod target"
        yield forbidden(f"{path}.target.value", detail)


def _target_violations(path: str, target: Object) -> FieldErrors:
    kind, usage = target.get("type") or "", target.get("averageUtilization")
    if not kind:
        yield required(f"{path}.type", "must specify a metric target type")
    if kind not in ("Utilization", "Value", "AverageValue"):
        yield invalid_choice(f"{path}.type", kind, "must be either Utilization, Value, or AverageValue")
    for field in ("value", "averageValue"):
        if target.get(field) is not None and parse_quantity(target[field]) <= 0:
            yield invalid(f"{path}.{field}", str(target[field]), "must be positive")
    if usage is not None and usage < 1:
        yield invalid(f"{path}.averageUtilization", usage, "must be greater than 0")


def _scaling_violations(path: str, rules: Object) -> FieldErrors:
    """Yield the errors of an HPA's ``scaleUp`` or ``scaleDown`` *rules*."""
    window = rules.get("stabilizationWindowSeconds")
    if window is not None and window < 0:
        yield invalid(f"{path}.stabilizationWindowSeconds", window, "must be greater than or equal to zero")
    if window is not None and window > _MAX_WINDOW_S:
        detail = f"must be less than or equal to {_MAX_WINDOW_S}"
        yield invalid(f"{path}.stabilizationWindowSeconds", window, detail)
    yield from one_of(f"{path}.selectPolicy", rules.get("selectPolicy"), ("Disabled", "Max", "Min"))
    if not rules.get("policies"):
        yield required(f"{path}.policies", "must specify at least one Policy")
    for index, policy in enumerate(rules.get("policies") or ()):
        field_path = f"{path}.policies[{index}]"
        yield from one_of(f"{field_path}.type", policy.get("type") or "", ("Percent", "Pods"))
        for field in ("value", "periodSeconds"):
            if (policy.get(field) or 0) <= 0:
                yield invalid(f"{field_path}.{field}", policy.get(field) or 0, "must be greater than zero")
        if (policy.get("periodSeconds") or 0) > _MAX_PERIOD_S:
            detail = f"must be less than or equal to {_MAX_PERIOD_S}"
            yield invalid(f"{field_path}.periodSeconds", policy["periodSeconds"], detail)
