"""Validate container and pod-level resource requirements."""

from fractions import Fraction

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    each_invalid,
    forbidden,
    invalid,
    not_found,
    not_supported,
    required,
)
from gxsim.kube.apiserver.pod_requests import (
    Quantities,
    container_quantities,
    declared_resources,
    is_extended,
    is_pod_level,
    read_resources,
)
from gxsim.kube.apiserver.syntax import qualified_name
from gxsim.util.units import Quantity, parse_quantity

_COMPUTE = ("cpu", "memory", "ephemeral-storage")
_COUNTED = (
    "pods",
    "services",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "configmaps",
    "persistentvolumeclaims",
    "services.nodeports",
    "services.loadbalancers",
)
QUOTA_RESOURCES = frozenset(
    {*_COMPUTE, *_COUNTED, "requests.storage"}
    | {f"{part}.{name}" for part in ("requests", "limits") for name in _COMPUTE}
)
_STANDARD = QUOTA_RESOURCES | {"storage"}
_HUGE_PAGES = "hugepages-"


def container_resource_violations(path: str, resources: Object, claims: list[str]) -> FieldErrors:
    """Yield the validation errors of a container's resources. *claims* names the pod's resource claims."""
    limits, requests = (read_resources(resources.get(part)) for part in ("limits", "requests"))
    for part, amounts in (("limits", limits), ("requests", requests)):
        for name, quantity in amounts.items():
            yield from _name_violations(f"{path}.{part}[{name}]", name)
            yield from amount_violations(f"{path}.{part}[{name}]", name, quantity)
            if part == "requests":
                yield from _request_violations(path, name, quantity, limits)
    yield from _huge_page_violations(path, limits, requests)
    for index, claim in enumerate(resources.get("claims") or ()):
        if claim.get("name") not in claims:
            known = " which is empty" if not claims else ""
            detail = f"must be one of the names in pod.spec.resourceClaims{known}"
            yield not_found(f"{path}.claims[{index}]", claim.get("name"), detail)


def all_resource_violations(pod_spec: Object) -> FieldErrors:
    """Yield the validation errors of the resources of all containers in a pod."""
    claims = [str(claim.get("name")) for claim in pod_spec.get("resourceClaims") or ()]
    for group in ("initContainers", "containers"):
        for index, container in enumerate(pod_spec.get(group) or ()):
            path = f"spec.{group}[{index}].resources"
            yield from container_resource_violations(path, container.get("resources") or {}, claims)


def pod_resource_violations(path: str, pod_spec: Object) -> FieldErrors:
    """Yield the validation errors of pod-level resources."""
    limits, requests = declared_resources(pod_spec, "limits"), declared_resources(pod_spec, "requests")
    for part, amounts in (("limits", limits), ("requests", requests)):
        for name, quantity in amounts.items():
            if not is_pod_level(name):
                yield not_supported(f"{path}.{part}[{name}]", name, ("cpu", _HUGE_PAGES, "memory"))
            yield from amount_violations(f"{path}.{part}[{name}]", name, quantity)
            if part == "requests":
                yield from _request_violations(path, name, quantity, limits)
    for name, total in container_quantities(pod_spec, "requests").items():
        if name in requests and requests[name].value < total.value:
            detail = f"must be greater than or equal to aggregate container requests of {total}"
            yield invalid(f"{path}.requests[{name}]", str(requests[name]), detail)
    for group in ("containers", "initContainers"):
        for index, container in enumerate(pod_spec.get(group) or ()):
            for name, limit in declared_resources(container, "limits").items():
                if name in limits and limit.value > limits[name].value:
                    detail = f"must be less than or equal to pod limits of {limits[name]}"
                    yield invalid(f"{path}.{group}[{index}][{name}].limits", str(limit), detail)


def amount_violations(path: str, name: str, quantity: Quantity) -> FieldErrors:
    """Yield an error if *quantity* is negative, or is fractional for a resource that must be an integer."""
    if quantity.value < 0:
        yield invalid(path, str(quantity), "must be greater than or equal to 0")
    if _is_integer_resource(name) and (quantity.value * 1000) % 1000:
        yield invalid(path, str(quantity), "must be an integer")


def resource_name_violations(path: str, name: str) -> FieldErrors:
    """Yield the errors if *name* is neither a standard resource nor fully qualified."""
    yield from each_invalid(path, name, qualified_name(name))
    if "/" not in name and name not in _STANDARD and not name.startswith((_HUGE_PAGES, f"requests.{_HUGE_PAGES}")):
        yield invalid(path, name, "must be a standard resource type or fully qualified")


def _name_violations(path: str, name: str) -> FieldErrors:
    yield from resource_name_violations(path, name)
    if "/" not in name and name not in _COMPUTE and not name.startswith(_HUGE_PAGES):
        yield invalid(path, name, "must be a standard resource for containers")


def _request_violations(path: str, name: str, request: Quantity, limits: Quantities) -> FieldErrors:
    """Yield an error if *request* exceeds its limit, or differs from it where overcommit is not allowed."""
    limit = limits.get(name)
    if limit is None:
        if not _can_overcommit(name):
            yield required(f"{path}.limits", "Limit must be set for non overcommitable resources")
    elif not _can_overcommit(name):
        if request.value != limit.value:
            yield invalid(f"{path}.requests", str(request), f"must be equal to {name} limit of {limit}")
    elif request.value > limit.value:
        yield invalid(f"{path}.requests", str(request), f"must be less than or equal to {name} limit of {limit}")


def _huge_page_violations(path: str, limits: Quantities, requests: Quantities) -> FieldErrors:
    names = limits.keys() | requests.keys()
    if any(name.startswith(_HUGE_PAGES) for name in names) and not names & {"cpu", "memory"}:
        yield forbidden(path, "HugePages require cpu or memory")
    for part, amounts in (("limits", limits), ("requests", requests)):
        for name, quantity in amounts.items():
            if name.startswith(_HUGE_PAGES) and not _is_page_multiple(name, quantity.value):
                detail = f"{quantity} is not positive integer multiple of {name}"
                yield invalid(f"{path}.{part}[{name}]", str(quantity), detail)


def _is_page_multiple(name: str, amount_bytes: Fraction) -> bool:
    """Return True if *amount_bytes* is a multiple of the page size in *name*, such as ``hugepages-2Mi``."""
    try:
        page_bytes = parse_quantity(name.removeprefix(_HUGE_PAGES))
    except ValueError:
        return False
    return page_bytes > 0 and amount_bytes % page_bytes == 0


def _is_integer_resource(name: str) -> bool:
    return name in _COUNTED or name.startswith("count/") or is_extended(name)


def _can_overcommit(name: str) -> bool:
    return not is_extended(name) and not name.startswith(_HUGE_PAGES)
