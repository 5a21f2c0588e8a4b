"""Compute a pod's effective requests and limits from its containers, sidecars, init containers and overhead.

The functions take a pod ``spec`` as it is and apply no defaults. Sums are exact and are rounded up once at the end: CPU
to millicores and other resources to whole units. The rules follow Kubernetes' ``component-helpers/resource``.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal

from gxsim.util.units import Quantity, read_quantity

Amounts = dict[str, int]
Quantities = dict[str, Quantity]
Part = Literal["requests", "limits"]
MAX_AMOUNT = 2**60

# The scheduler's defaults for a container without a request (DefaultMilliCPURequest and DefaultMemoryRequest in
# kubernetes pkg/scheduler/util/pod_resources.go).
_DEFAULT_SCORED_REQUESTS = {"cpu": read_quantity("100m"), "memory": read_quantity("200Mi")}


def effective_requests(pod_spec: Mapping[str, Any]) -> Amounts:
    """Return the pod's total requests, as the scheduler's filter and ResourceQuota count them."""
    return in_units(pod_quantities(pod_spec, "requests"))


def effective_limits(pod_spec: Mapping[str, Any]) -> Amounts:
    """Return the pod's total limits, as ResourceQuota counts them."""
    return in_units(pod_quantities(pod_spec, "limits"))


def scored_requests(pod_spec: Mapping[str, Any]) -> tuple[int, int]:
    """Return the (millicores, memory bytes) that a bound pod contributes to NodeResourcesFit's score.

    A container or init container without a request counts as 100m and 200Mi. In a pod with pod-level requests, these
    defaults apply only to resources that are not set anywhere (calculateResource and getNonMissingContainerRequests in
    kubernetes pkg/scheduler/framework/types.go).
    """
    pod_level = pod_level_resources(pod_spec, "requests")
    named = pod_quantities(pod_spec, "requests") if pod_level else {}
    stand_ins = {name: value for name, value in _DEFAULT_SCORED_REQUESTS.items() if name not in named}
    total = (
        _container_sum(pod_spec, lambda container: stand_ins | declared_resources(container, "requests")) | pod_level
    )
    amounts = in_units(add_quantities(total, _overhead(pod_spec)))
    return amounts.get("cpu", 0), amounts.get("memory", 0)


def incoming_scored_requests(pod_spec: Mapping[str, Any]) -> tuple[int, int]:
    """Return the scored (millicores, memory bytes) of a pod being scheduled, ignoring pod-level resources.

    NewFit leaves its scorer's ``enablePodLevelResources`` unset (kubernetes
    pkg/scheduler/framework/plugins/noderesources/fit.go, and calculatePodResourceRequest in resource_allocation.go).
    """
    return scored_requests({**pod_spec, "resources": None})


def resized_spec(pod_spec: Mapping[str, Any], status: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return *pod_spec* with the requests that the scheduler counts during an in-place resize.

    Each request is the maximum of the desired, allocated and actual amounts. The desired amount is ignored if the
    resize is infeasible (``PodRequests`` with ``UseStatusResources``).
    """
    by_name = {
        container.get("name"): container
        for group in ("containerStatuses", "initContainerStatuses")
        for container in status.get(group) or ()
        if (container.get("resources") or {}).get("requests") or container.get("allocatedResources")
    }
    has_pod_level = bool(pod_spec.get("resources") and (status.get("resources") or status.get("allocatedResources")))
    if not (by_name or has_pod_level):
        return pod_spec
    infeasible = any(
        condition.get("type") == "PodResizePending" and condition.get("reason") == "Infeasible"
        for condition in status.get("conditions") or ()
    )
    resized: dict[str, Any] = {}
    for group in ("initContainers", "containers"):
        new_containers = [
            _resized(container, by_name.get(container.get("name")), infeasible)
            for container in pod_spec.get(group) or ()
        ]
        if any(new is not old for new, old in zip(new_containers, pod_spec.get(group) or (), strict=True)):
            resized[group] = new_containers
    if has_pod_level and (requests := _resized_pod_level(pod_spec, status, infeasible)):
        resized["resources"] = {**pod_spec["resources"], "requests": requests}
    return {**pod_spec, **resized} if resized else pod_spec


def _resized_pod_level(pod_spec: Mapping[str, Any], status: Mapping[str, Any], infeasible: bool) -> dict[str, str]:
    """Return the effective pod-level requests during a resize, or nothing if they are those of *pod_spec*.

    The amounts in a pod's status include its overhead.
    """
    desired = pod_level_resources(pod_spec, "requests")
    reported = _max_quantities(read_resources(status.get("allocatedResources")), declared_resources(status, "requests"))
    overhead = in_units(_overhead(pod_spec))
    before, after = in_units(desired), in_units(desired)
    for name, amount in in_units(reported).items():
        if name in before:
            current = max(amount - overhead.get(name, 0), 0)
            after[name] = current if infeasible else max(current, before[name])
    if after == before:
        return {}
    return {name: f"{amount}m" if name == "cpu" else str(amount) for name, amount in after.items()}


def _resized(container: Mapping[str, Any], status: Mapping[str, Any] | None, infeasible: bool) -> Mapping[str, Any]:
    """Return *container* with its effective requests during a resize, or the same object if they are unchanged."""
    if status is None:
        return container
    spec = (container.get("resources") or {}).get("requests") or {}
    allocated = status.get("allocatedResources") or {}
    actual = (status.get("resources") or {}).get("requests") or {}
    if all(other in ({}, spec) for other in (allocated, actual)):
        return container
    total: dict[str, Any] = {}
    for listed in (allocated, actual) if infeasible else (spec, allocated, actual):
        for name, text in listed.items():
            if name not in total or read_quantity(text).value > read_quantity(total[name]).value:
                total[name] = text
    return {**container, "resources": {**(container.get("resources") or {}), "requests": total}}


def qos_class(pod_spec: Mapping[str, Any]) -> str:
    """Return Guaranteed, Burstable or BestEffort from CPU and memory. Pod-level resources take precedence."""
    holders = [pod_spec] if pod_spec.get("resources") else list(containers(pod_spec))
    parts = {part: [_positive(holder, part) for holder in holders] for part in ("requests", "limits")}
    if not any(parts["requests"]) and not any(parts["limits"]):
        return "BestEffort"
    limited = all(limits.keys() == {"cpu", "memory"} for limits in parts["limits"])
    return "Guaranteed" if limited and parts["requests"] == parts["limits"] else "Burstable"


def pod_quantities(pod_spec: Mapping[str, Any], part: Part) -> Quantities:
    """Return the pod's total requests or limits as exact quantities.

    Pod-level resources replace the container sums. Overhead is added last, and only to limits that are set.
    """
    total = container_quantities(pod_spec, part) | pod_level_resources(pod_spec, part)
    overhead = _overhead(pod_spec)
    if part == "limits":
        overhead = {name: value for name, value in overhead.items() if name in total}
    return add_quantities(total, overhead)


def container_quantities(pod_spec: Mapping[str, Any], part: Part) -> Quantities:
    """Return the containers' combined requests or limits, excluding pod-level resources and overhead."""
    return _container_sum(pod_spec, lambda container: declared_resources(container, part))


def read_resources(quantities: Mapping[str, Any] | None) -> Quantities:
    """Parse a resource list into exact quantities."""
    return {name: read_quantity(text) for name, text in (quantities or {}).items()}


def in_units(quantities: Mapping[str, Quantity]) -> Amounts:
    """Round quantities up to integers: millicores for CPU (including ``requests.cpu``), otherwise whole units.

    Amounts are capped at 2**60, so that a few of them can be added in 64 bits.
    """
    return {
        name: min(math.ceil(quantity.value * (1000 if name.rpartition(".")[2] == "cpu" else 1)), MAX_AMOUNT)
        for name, quantity in quantities.items()
    }


def containers(pod_spec: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the init containers and the containers of a pod spec."""
    yield from pod_spec.get("initContainers") or ()
    yield from pod_spec.get("containers") or ()


def is_pod_level(resource: str) -> bool:
    """Return True if *resource* can be set in pod-level resources."""
    return resource in ("cpu", "memory") or resource.startswith("hugepages-")


def is_extended(resource: str) -> bool:
    """Return True if *resource* is an extended resource, with a domain other than kubernetes.io."""
    return "/" in resource and "kubernetes.io/" not in resource and not resource.startswith("requests.")


def _container_sum(pod_spec: Mapping[str, Any], get_amounts: Callable[[Mapping[str, Any]], Quantities]) -> Quantities:
    """Combine the amounts that *get_amounts* returns for each container into the pod's peak usage.

    Containers and sidecars run together. A regular init container runs beside the sidecars declared before it, and
    counts if that total exceeds the steady state.
    """
    steady: Quantities = {}
    for container in pod_spec.get("containers") or ():
        steady = add_quantities(steady, get_amounts(container))
    sidecars: Quantities = {}
    peak: Quantities = {}
    for container in pod_spec.get("initContainers") or ():
        moment = add_quantities(sidecars, get_amounts(container))
        if container.get("restartPolicy") == "Always":
            sidecars = moment
        peak = _max_quantities(peak, moment)
    return _max_quantities(add_quantities(steady, sidecars), peak)


def declared_resources(container: Mapping[str, Any], part: Part) -> Quantities:
    """Return the requests or limits in the ``resources`` field of a container, pod spec or PVC spec."""
    return read_resources((container.get("resources") or {}).get(part))


def pod_level_resources(pod_spec: Mapping[str, Any], part: Part) -> Quantities:
    """Return the requests or limits that *pod_spec* sets for the whole pod."""
    return {name: value for name, value in declared_resources(pod_spec, part).items() if is_pod_level(name)}


def _overhead(pod_spec: Mapping[str, Any]) -> Quantities:
    return read_resources(pod_spec.get("overhead"))


def _positive(holder: Mapping[str, Any], part: Part) -> dict[str, Any]:
    """Return the positive CPU and memory requests or limits of a container or pod spec."""
    return {
        name: quantity.value
        for name, quantity in declared_resources(holder, part).items()
        if name in ("cpu", "memory") and quantity.value > 0
    }


def add_quantities(left: Quantities, right: Quantities) -> Quantities:
    """Add two resource lists."""
    return left | {name: left[name] + value if name in left else value for name, value in right.items()}


def _max_quantities(left: Quantities, right: Quantities) -> Quantities:
    """Return the larger quantity of each resource in two resource lists."""
    larger = {name: value for name, value in right.items() if name not in left or value.value > left[name].value}
    return left | larger
