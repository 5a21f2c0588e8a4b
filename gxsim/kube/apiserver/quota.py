"""The ResourceQuota admission plugin: compute an object's usage, match quota scopes and reject excess.

For many pods of one template, check the required resources and compute the usage once. Only the comparison with the
hard limits then has to be repeated for each pod.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction

from gxsim.kube.apiserver.admission_context import Object, object_name
from gxsim.kube.apiserver.default_values import STORAGE_CLASS_ANNOTATION
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.pod_defaults import pod_affinity_terms
from gxsim.kube.apiserver.pod_requests import (
    Quantities,
    add_quantities,
    containers,
    declared_resources,
    is_extended,
    is_pod_level,
    pod_quantities,
    qos_class,
    read_resources,
)
from gxsim.model.k8s.denial import QUOTA_EXCEEDED, QUOTA_UNSPECIFIED, Denial
from gxsim.util.units import Quantity

UsageByQuota = Mapping[str, Quantities]

_ZERO, _ONE = Quantity(Fraction(0)), Quantity(Fraction(1))
# Counted under their plain plural as well as count/<plural>.
_PLAIN_COUNTS = frozenset(
    {"ConfigMap", "PersistentVolumeClaim", "ReplicationController", "ResourceQuota", "Secret", "Service"}
)
# A quota on one of these requires every container to specify it.
_REQUIRED = frozenset({"cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"})
_NATIVE = ("cpu", "memory", "ephemeral-storage")
_STORAGE_CLASS = ".storageclass.storage.k8s.io/"


@dataclass(frozen=True, slots=True, kw_only=True)
class ScopedQuota:
    """A ResourceQuota's hard limits, and the scopes that an object must match to count against it."""

    name: str
    hard: Quantities
    scopes: tuple[Object, ...] = ()


def parse_quota(obj: Object) -> ScopedQuota:
    """Parse a ResourceQuota manifest."""
    spec = obj.get("spec") or {}
    plain = tuple({"scopeName": name, "operator": "Exists"} for name in spec.get("scopes") or ())
    selected = tuple((spec.get("scopeSelector") or {}).get("matchExpressions") or ())
    return ScopedQuota(name=object_name(obj), hard=read_resources(spec.get("hard")), scopes=plain + selected)


def object_usage(obj: Object) -> Quantities:
    """Return the usage of *obj* under every resource name that an unscoped quota could limit."""
    kind = lookup_kind(obj)
    if kind is None:
        return {}
    usage: Quantities = {f"count/{kind.qualified_plural}": _ONE}
    if kind.name in _PLAIN_COUNTS:
        usage[kind.plural] = _ONE
    spec = obj.get("spec") or {}
    if kind.name == "Pod":
        usage["pods"] = _ONE
        usage |= _compute_usage(pod_quantities(spec, "requests"), pod_quantities(spec, "limits"))
    elif kind.name == "PersistentVolumeClaim":
        usage |= _pvc_usage(obj)
    elif kind.name == "Service":
        usage |= _service_usage(spec)
    return usage


def is_pod_or_pvc_resource(name: str) -> bool:
    """Return True if pods or PVCs use the quota resource *name*, unlike ``services`` or ``count/jobs.batch``."""
    is_count = name.removeprefix("count/") in ("pods", "persistentvolumeclaims")
    is_amount = name in _NATIVE or name.startswith(("requests.", "limits.", "hugepages-"))
    return is_count or is_amount or _STORAGE_CLASS in name


def usage_for_quota(quota: ScopedQuota, obj: Object) -> Quantities:
    """Return the usage of *obj* that *quota* limits. It is empty if the object is outside the quota's scopes."""
    if not _matches_scopes(quota, obj):
        return {}
    return {name: value for name, value in object_usage(obj).items() if name in quota.hard}


def usage_by_quota(quotas: Iterable[ScopedQuota], obj: Object) -> dict[str, Quantities]:
    """Return the usage of *obj* against each of *quotas*, by quota name."""
    return {quota.name: usage_for_quota(quota, obj) for quota in quotas}


def check_quotas(quotas: Sequence[ScopedQuota], used: UsageByQuota, obj: Object) -> Denial | None:
    """Return the denial if *quotas* reject *obj* given their *used* amounts, otherwise None.

    Missing requests or limits are reported before any amounts are compared.
    """
    return check_required_resources(quotas, obj) or check_exceeded(quotas, used, usage_by_quota(quotas, obj))


def check_required_resources(quotas: Iterable[ScopedQuota], obj: Object) -> Denial | None:
    """Return a denial if a container omits a resource that a quota limits, for the first such quota by name.

    Pods with pod-level resources are exempt.
    """
    spec = obj.get("spec") or {}
    if obj.get("kind") != "Pod" or _has_pod_level_resources(spec):
        return None
    for quota in sorted(quotas, key=lambda quota: quota.name):
        missing = _missing(quota, obj)
        if missing:
            resources = tuple(sorted(missing))
            listed = "; ".join(f"{name} for: {','.join(sorted(missing[name]))}" for name in resources)
            problem = f"failed quota: {quota.name}: must specify {listed}"
            return Denial(problem=problem, rule=QUOTA_UNSPECIFIED, rule_name=quota.name, resources=resources)
    return None


def check_exceeded(quotas: Iterable[ScopedQuota], used: UsageByQuota, request: UsageByQuota) -> Denial | None:
    """Return a denial for the first quota, by name, that *request* would exceed on top of *used*, or None."""
    for quota in sorted(quotas, key=lambda quota: quota.name):
        amounts, current = request.get(quota.name, {}), used.get(quota.name, {})
        totals = {name: current.get(name, _ZERO).value + amount.value for name, amount in amounts.items()}
        if over := tuple(sorted([name for name, total in totals.items() if total > quota.hard[name].value])):
            columns = (amounts, {name: current.get(name, _ZERO) for name in over}, quota.hard)
            listed = (",".join(f"{name}={column[name]}" for name in over) for column in columns)
            requested, before, limited = listed
            problem = f"exceeded quota: {quota.name}, requested: {requested}, used: {before}, limited: {limited}"
            return Denial(problem=problem, rule=QUOTA_EXCEEDED, rule_name=quota.name, resources=over)
    return None


def quota_headroom(
    quotas: Sequence[ScopedQuota], used: UsageByQuota, request: UsageByQuota
) -> tuple[int, Denial | None]:
    """Return how many objects with the usage *request* fit on top of *used*, and the denial for one more.

    The result is (0, None) if no quota limits them.
    """
    copies = [
        (quota.hard[name].value - used.get(quota.name, {}).get(name, _ZERO).value) // amount.value
        for quota in quotas
        for name, amount in request.get(quota.name, {}).items()
        if amount.value > 0
    ]
    count = max(0, min(copies, default=0))
    taken = {
        quota: {name: Quantity(amount.value * count, amount.family) for name, amount in amounts.items()}
        for quota, amounts in request.items()
    }
    return count, check_exceeded(quotas, add_usage(used, taken), request)


def usage_increase(old: UsageByQuota, new: UsageByQuota) -> dict[str, Quantities]:
    """Return the usage that an update requests, which is the positive part of *new* minus *old*.

    See CheckRequest in k8s.io/apiserver pkg/admission/plugin/resourcequota/controller.go.
    """
    return {
        name: {resource: amount for resource, amount in amounts.items() if amount.value > 0}
        for name, amounts in subtract_usage(new, old).items()
    }


def add_usage(used: UsageByQuota, request: UsageByQuota) -> dict[str, Quantities]:
    """Return *used* plus *request*, by quota and resource."""
    return {name: add_quantities(used.get(name, {}), request.get(name, {})) for name in used.keys() | request.keys()}


def subtract_usage(used: UsageByQuota, released: UsageByQuota) -> dict[str, Quantities]:
    """Return *used* minus *released*, by quota and resource."""
    return {
        name: {resource: value - released.get(name, {}).get(resource, _ZERO) for resource, value in amounts.items()}
        for name, amounts in used.items()
    }


def _compute_usage(requests: Quantities, limits: Quantities) -> Quantities:
    """Return a pod's or container's compute usage under its quota resource names, such as ``requests.cpu``."""
    usage: Quantities = {}
    for name, value in requests.items():
        if name in _NATIVE or name.startswith("hugepages-"):
            usage |= {name: value, f"requests.{name}": value}
        elif is_extended(name):
            usage[f"requests.{name}"] = value
    return usage | {f"limits.{name}": value for name, value in limits.items() if name in _NATIVE}


def _pvc_usage(claim: Object) -> Quantities:
    """Return a PVC's ``requests.storage``, and its count and storage under the quota names of its StorageClass."""
    spec = claim.get("spec") or {}
    request = declared_resources(spec, "requests").get("storage")
    usage: Quantities = {} if request is None else {"requests.storage": request}
    annotations = (claim.get("metadata") or {}).get("annotations") or {}
    storage_class = annotations.get(STORAGE_CLASS_ANNOTATION) or spec.get("storageClassName")
    if storage_class:
        usage[f"{storage_class}{_STORAGE_CLASS}persistentvolumeclaims"] = _ONE
        if request is not None:
            usage[f"{storage_class}{_STORAGE_CLASS}requests.storage"] = request
    return usage


def _service_usage(spec: Object) -> Quantities:
    """Return the node ports and load balancers that a Service with this *spec* counts against quotas."""
    ports = spec.get("ports") or []
    if spec.get("type") == "NodePort":
        return {"services.nodeports": Quantity(Fraction(len(ports)))}
    if spec.get("type") == "LoadBalancer":
        if spec.get("allocateLoadBalancerNodePorts") is False:
            ports = [port for port in ports if port.get("nodePort")]
        return {"services.nodeports": Quantity(Fraction(len(ports))), "services.loadbalancers": _ONE}
    return {}


def _missing(quota: ScopedQuota, obj: Object) -> dict[str, set[str]]:
    """Return the names of the containers that omit each resource that *quota* requires."""
    required = quota.hard.keys() & _REQUIRED
    missing: dict[str, set[str]] = {}
    if required and _matches_scopes(quota, obj):
        for container in containers(obj.get("spec") or {}):
            resources = container.get("resources") or {}
            specified = _compute_usage(*(read_resources(resources.get(part)) for part in ("requests", "limits")))
            for name in required - specified.keys():
                missing.setdefault(name, set()).add(str(container.get("name")))
    return missing


def _matches_scopes(quota: ScopedQuota, obj: Object) -> bool:
    return all(_in_scope(scope, obj) for scope in quota.scopes)


def _has_pod_level_resources(spec: Object) -> bool:
    resources = spec.get("resources") or {}
    return any(is_pod_level(name) for part in ("requests", "limits") for name in resources.get(part) or ())


def _in_scope(scope: Object, obj: Object) -> bool:
    """Return True if *obj* matches the quota *scope*. Only pods can."""
    test = _SCOPES.get(str(scope.get("scopeName")))
    return obj.get("kind") == "Pod" and test is not None and test(scope, obj.get("spec") or {})


def _matches_priority_class(scope: Object, spec: Object) -> bool:
    """Return True if the pod *spec* satisfies the operator and values of a PriorityClass quota *scope*."""
    name, operator = spec.get("priorityClassName"), scope.get("operator")
    if operator == "In":
        return bool(name) and name in (scope.get("values") or ())
    if operator == "NotIn":
        return not name or name not in (scope.get("values") or ())
    return bool(name) == (operator == "Exists")


def _has_cross_namespace_affinity(spec: Object) -> bool:
    """Return True if any pod affinity or anti-affinity term sets ``namespaces`` or ``namespaceSelector``."""
    return any(term.get("namespaces") or term.get("namespaceSelector") is not None for term in pod_affinity_terms(spec))


_SCOPES: dict[str, Callable[[Object, Object], bool]] = {
    "BestEffort": lambda scope, spec: qos_class(spec) == "BestEffort",
    "NotBestEffort": lambda scope, spec: qos_class(spec) != "BestEffort",
    "Terminating": lambda scope, spec: spec.get("activeDeadlineSeconds") is not None,
    "NotTerminating": lambda scope, spec: spec.get("activeDeadlineSeconds") is None,
    "PriorityClass": _matches_priority_class,
    "CrossNamespacePodAffinity": lambda scope, spec: _has_cross_namespace_affinity(spec),
}
