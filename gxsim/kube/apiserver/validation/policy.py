"""Validate ResourceQuotas, LimitRanges, PriorityClasses, ConfigMaps, Secrets and RBAC objects."""

from typing import Any

from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    each_invalid,
    forbidden,
    invalid,
    invalid_choice,
    not_supported,
    one_of,
    required,
    required_fields,
    required_well_formed,
    too_long,
    well_formed,
)
from gxsim.kube.apiserver.pod_requests import read_resources
from gxsim.kube.apiserver.syntax import config_key, dns_subdomain, path_segment
from gxsim.kube.apiserver.validation.resources import QUOTA_RESOURCES, amount_violations, resource_name_violations

_RBAC_GROUP = "rbac.authorization.k8s.io"
_MAX_USER_PRIORITY = 1_000_000_000
_DATA_LIMIT_BYTES = 1024 * 1024
_EXISTS_ONLY = ("Terminating", "NotTerminating", "BestEffort", "NotBestEffort", "CrossNamespacePodAffinity")
_SCOPES = (*_EXISTS_ONLY, "PriorityClass", "VolumeAttributesClass")
_POD_COMPUTE = frozenset(
    {"pods", "count/pods", "cpu", "memory", "ephemeral-storage"}
    | {f"{part}.{name}" for part in ("requests", "limits") for name in ("cpu", "memory", "ephemeral-storage")}
)
# The resources that a quota with each scope may limit.
_SCOPE_RESOURCES = dict.fromkeys(_SCOPES, _POD_COMPUTE) | {"BestEffort": frozenset({"pods", "count/pods"})}
_CONFLICTS = ({"BestEffort", "NotBestEffort"}, {"Terminating", "NotTerminating"})
_SECRET_KEYS = {
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
}
# (lower field, higher field, field that is reported, message)
_LIMIT_ORDER = (
    ("min", "max", "min", "min value {} is greater than max value {}"),
    ("min", "defaultRequest", "defaultRequest", "min value {} is greater than default request value {}"),
    ("defaultRequest", "max", "defaultRequest", "default request value {} is greater than max value {}"),
    ("defaultRequest", "default", "defaultRequest", "default request value {} is greater than default limit value {}"),
    ("min", "default", "default", "min value {} is greater than default value {}"),
    ("default", "max", "default", "default value {} is greater than max value {}"),
)
_LIMIT_TYPES = ("Pod", "Container", "PersistentVolumeClaim")


def quota_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a ResourceQuota."""
    spec = obj.get("spec") or {}
    hard = read_resources(spec.get("hard"))
    for name, quantity in hard.items():
        path = f"spec.hard[{name}]"
        yield from resource_name_violations(path, name)
        if "/" not in name and name not in QUOTA_RESOURCES and "hugepages-" not in name:
            yield invalid(path, name, "must be a standard resource for quota")
        yield from amount_violations(path, name, quantity)
    scopes = spec.get("scopes") or []
    for scope in sorted(set(scopes)):
        yield from _scope_violations("spec.scopes", scopes, scope, hard.keys())
    if any(conflict.issubset(scopes) for conflict in _CONFLICTS):
        yield invalid("spec.scopes", scopes, "conflicting scopes")
    terms = (spec.get("scopeSelector") or {}).get("matchExpressions") or []
    path = "spec.scopeSelector.matchExpressions"
    for term in terms:
        yield from _scope_term_violations(path, term, hard.keys())
    if any(conflict <= {term.get("scopeName") for term in terms} for conflict in _CONFLICTS):
        yield invalid(path, terms, "conflicting scopes")


def _scope_violations(path: str, reported_value: Any, scope: str, limited_resources: Any) -> FieldErrors:
    """Yield an error that prints *reported_value* if *scope* is unknown or does not support *limited_resources*."""
    if scope not in _SCOPES:
        yield invalid_choice(path, reported_value, "unsupported scope")
    elif any(name not in _SCOPE_RESOURCES[scope] for name in limited_resources if _is_quota_standard(name)):
        yield invalid(path, reported_value, "unsupported scope applied to resource")


def _scope_term_violations(path: str, term: Object, limited_resources: Any) -> FieldErrors:
    """Yield the errors of one ``scopeSelector`` expression in a quota that limits *limited_resources*."""
    scope, operator, values = term.get("scopeName") or "", term.get("operator"), term.get("values") or []
    yield from _scope_violations(f"{path}.scopeName", scope, scope, limited_resources)
    if scope in _EXISTS_ONLY and operator != "Exists":
        kinds = [f"ResourceQuotaScope{name}" for name in _EXISTS_ONLY]
        detail = f"must be 'Exists' when scope is any of {', '.join(kinds[:-1])} or {kinds[-1]}"
        yield invalid(f"{path}.operator", operator, detail)
    if operator in ("In", "NotIn"):
        if not values:
            detail = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"
            yield required(f"{path}.values", detail)
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            detail = "must be no value when `operator` is 'Exists' or 'DoesNotExist' for scope selector"
            yield invalid(f"{path}.values", values, detail)
    else:
        yield invalid_choice(f"{path}.operator", operator, "not a valid selector operator")


def _is_quota_standard(name: str) -> bool:
    """Return True if *name* is a built-in quota resource or an object count such as ``count/jobs.batch``."""
    return name in QUOTA_RESOURCES or name.startswith("count/")


def limit_range_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a LimitRange."""
    seen: set[str] = set()
    for index, limit in enumerate((obj.get("spec") or {}).get("limits") or ()):
        path, kind = f"spec.limits[{index}]", limit.get("type")
        if kind not in _LIMIT_TYPES and "/" not in str(kind):
            yield invalid(f"{path}.type", kind, "must be a standard limit type or fully qualified")
        if kind in seen:
            yield duplicate(f"{path}.type", kind)
        seen.add(str(kind))
        for field in ("default", "defaultRequest"):
            if kind == "Pod" and limit.get(field):
                yield forbidden(f"{path}.{field}", "may not be specified when `type` is 'Pod'")
        if kind == "PersistentVolumeClaim" and not (limit.get("min") or limit.get("max")):
            yield required(
                f"{path}.limits", "either minimum or maximum storage value is required, but neither was provided"
            )
        yield from _ordered_violations(path, limit)


def _ordered_violations(path: str, limit: Object) -> FieldErrors:
    """Yield the errors of a LimitRange item whose amounts violate min <= defaultRequest <= default <= max."""
    amounts = {field: read_resources(limit.get(field)) for field in ("min", "defaultRequest", "default", "max")}
    for low, high, blamed, text in _LIMIT_ORDER:
        for name in sorted(amounts[low].keys() & amounts[high].keys()):
            below, above = amounts[low][name], amounts[high][name]
            if below.value > above.value:
                value = str(amounts[blamed][name])
                yield invalid(f"{path}.{blamed}[{name}]", value, text.format(below, above))
    for name, ratio in read_resources(limit.get("maxLimitRequestRatio")).items():
        if ratio.value < 1:
            detail = f"ratio {ratio} is less than 1"
            yield invalid(f"{path}.maxLimitRequestRatio[{name}]", str(ratio), detail)


def priority_class_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a PriorityClass."""
    name, value = (obj.get("metadata") or {}).get("name") or "", obj.get("value") or 0
    if name.startswith("system-"):
        if SYSTEM_PRIORITIES.get(name) != value:
            expected = f"value of {name} PriorityClass must be {SYSTEM_PRIORITIES.get(name)}"
            cause = expected if name in SYSTEM_PRIORITIES else f"{name} is not a known system priority class"
            detail = "priority class names with 'system-' prefix are reserved for system use only"
            yield forbidden("metadata.name", f"{detail}. error: {cause}")
    elif value > _MAX_USER_PRIORITY:
        detail = f"maximum allowed value of a user defined priority is {_MAX_USER_PRIORITY}"
        yield forbidden("value", detail)
    yield from one_of("preemptionPolicy", obj.get("preemptionPolicy"), ("PreemptLowerPriority", "Never"))


def config_map_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a ConfigMap."""
    text, binary = obj.get("data") or {}, obj.get("binaryData") or {}
    for field, values in (("data", text), ("binaryData", binary)):
        for key in values:
            yield from each_invalid(f"{field}[{key}]", key, config_key(key))
            if field == "data" and key in binary:
                yield invalid(f"data[{key}]", key, "duplicate of key present in binaryData")
    if sum(len((value or "").encode()) for value in (*text.values(), *binary.values())) > _DATA_LIMIT_BYTES:
        yield too_long("", _DATA_LIMIT_BYTES)


def secret_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Secret."""
    data = (obj.get("data") or {}) | (obj.get("stringData") or {})
    for key in data:
        yield from each_invalid(f"data[{key}]", key, config_key(key))
    kind = obj.get("type")
    for key in _SECRET_KEYS.get(str(kind), ()):
        if key not in data:
            yield required(f"data[{key}]")
    if kind == "kubernetes.io/basic-auth" and not data.keys() & {"username", "password"}:
        yield required("data[username]")
        yield required("data[password]")
    account = "kubernetes.io/service-account.name"
    annotations = (obj.get("metadata") or {}).get("annotations") or {}
    if kind == "kubernetes.io/service-account-token" and not annotations.get(account):
        yield required(f"metadata.annotations[{account}]")


def role_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Role or ClusterRole."""
    for index, rule in enumerate(obj.get("rules") or ()):
        path, urls = f"rules[{index}]", rule.get("nonResourceURLs") or []
        if not rule.get("verbs"):
            yield required(f"{path}.verbs", "verbs must contain at least one value")
        if urls:
            if obj.get("kind") == "Role":
                detail = "namespaced rules cannot apply to non-resource URLs"
                yield invalid(f"{path}.nonResourceURLs", urls, detail)
            if any(rule.get(field) for field in ("apiGroups", "resources", "resourceNames")):
                detail = "rules cannot apply to both regular resources and non-resource URLs"
                yield invalid(f"{path}.nonResourceURLs", urls, detail)
            continue
        if not rule.get("apiGroups"):
            yield required(f"{path}.apiGroups", "resource rules must supply at least one api group")
        if not rule.get("resources"):
            yield required(f"{path}.resources", "resource rules must supply at least one resource")


def binding_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a RoleBinding or ClusterRoleBinding."""
    cluster, role = obj.get("kind") == "ClusterRoleBinding", obj.get("roleRef") or {}
    if role.get("apiGroup") != _RBAC_GROUP:
        yield not_supported("roleRef.apiGroup", role.get("apiGroup") or "", (_RBAC_GROUP,))
    kinds = ("ClusterRole",) if cluster else ("Role", "ClusterRole")
    if role.get("kind") not in kinds:
        yield not_supported("roleRef.kind", role.get("kind") or "", kinds)
    yield from required_well_formed("roleRef.name", role.get("name"), path_segment)
    for index, subject in enumerate(obj.get("subjects") or ()):
        yield from _subject_violations(f"subjects[{index}]", subject, cluster=cluster)


def _subject_violations(path: str, subject: Object, *, cluster: bool) -> FieldErrors:
    """Yield the errors of an RBAC *subject*. *cluster* means that it is in a ClusterRoleBinding."""
    kind, name, group = subject.get("kind"), subject.get("name") or "", subject.get("apiGroup") or ""
    yield from required_fields(path, subject, "name")
    if kind == "ServiceAccount":
        yield from well_formed(f"{path}.name", name, dns_subdomain)
        if group:
            yield not_supported(f"{path}.apiGroup", group, ("",))
        if cluster and not subject.get("namespace"):
            yield required(f"{path}.namespace")
    elif kind in ("User", "Group"):
        if group != _RBAC_GROUP:
            yield not_supported(f"{path}.apiGroup", group, (_RBAC_GROUP,))
    else:
        yield not_supported(f"{path}.kind", kind or "", ("ServiceAccount", "User", "Group"))
