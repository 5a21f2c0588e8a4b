"""The LimitRanger admission plugin: apply LimitRange defaults to containers, and enforce its bounds."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from gxsim.kube.apiserver.admission_context import Object, object_name
from gxsim.kube.apiserver.pod_requests import (
    Part,
    Quantities,
    container_quantities,
    containers,
    declared_resources,
    in_units,
    pod_level_resources,
    read_resources,
)
from gxsim.model.k8s.denial import LIMIT_RANGE, Denial
from gxsim.util.units import Quantity, read_quantity

_PARTS: tuple[Part, ...] = ("requests", "limits")
LIMIT_RANGER_ANNOTATION = "kubernetes.io/limit-ranger"


def container_defaults(limit: Mapping[str, Any]) -> dict[Part, Object]:
    """Return the default requests and limits from a LimitRange item of type Container.

    As in the API server, the default limit falls back to max, and the default request to the default limit and then to
    min.
    """
    limits = (limit.get("max") or {}) | (limit.get("default") or {})
    requests = (limit.get("min") or {}) | limits | (limit.get("defaultRequest") or {})
    return {"requests": requests, "limits": limits}


def apply_limit_range_defaults(pod: Object, limit_ranges: Iterable[Object]) -> None:
    """Add the default requests and limits that the containers of *pod* lack, modifying it in place.

    The first LimitRange with a default wins. Changes are recorded in the same annotation as the real plugin uses, and a
    later LimitRange overwrites it.
    """
    for limit_range in limit_ranges:
        notes = list(_merge(pod["spec"], limit_range))
        if notes:
            annotations = pod["metadata"].setdefault("annotations", {})
            annotations[LIMIT_RANGER_ANNOTATION] = f"LimitRanger plugin set: {'; '.join(notes)}"


def find_low_default_limit(pod: Object, limit_ranges: Iterable[Object]) -> str:
    """Return the name of the first LimitRange whose default limit is below the pod's request, or an empty string."""
    amounts = [[declared_resources(container, part) for part in _PARTS] for container in containers(pod["spec"])]
    low = {
        (name, limit.value)
        for requests, limits in amounts
        for name, limit in limits.items()
        if name in requests and requests[name].value > limit.value
    }
    for limit_range in limit_ranges:
        for entry in _container_items(limit_range):
            defaults = read_resources(container_defaults(entry)["limits"])
            if any((name, quantity.value) in low for name, quantity in defaults.items()):
                return object_name(limit_range)
    return ""


def find_min_request(limit_ranges: Iterable[Mapping[str, Any]], resource: str, limit: int | None) -> float:
    """Return the lowest request of *resource* that *limit_ranges* allow a container with *limit*, in the same unit."""
    lowest = 0.0
    for limit_range in limit_ranges:
        for entry in _container_items(limit_range):
            lowest = max(lowest, in_units(read_resources(entry.get("min"))).get(resource, 0))
            ratio = read_resources(entry.get("maxLimitRequestRatio")).get(resource)
            if limit and ratio and ratio.value:
                lowest = max(lowest, float(limit / ratio.value))
    return lowest


def check_limit_ranges(obj: Object, limit_ranges: Iterable[Object]) -> Denial | None:
    """Return the denial from the first LimitRange that rejects a Pod or PVC, or None."""
    for limit_range in limit_ranges:
        errors = dict.fromkeys(_limit_errors(obj, limit_range))
        if errors:
            problem = next(iter(errors)) if len(errors) == 1 else f"[{', '.join(errors)}]"
            return Denial(problem=problem, rule=LIMIT_RANGE, rule_name=object_name(limit_range))
    return None


def _merge(spec: Object, limit_range: Object) -> Iterator[str]:
    """Add one LimitRange's defaults to a pod spec, yielding a description of each change."""
    offers = [container_defaults(entry) for entry in _container_items(limit_range)]
    for group, word in (("containers", "container"), ("initContainers", "init container")):
        for container in spec.get(group) or ():
            resources = container.setdefault("resources", {})
            for part in _PARTS:
                existing = resources.get(part) or {}
                offered = {name: text for offer in offers for name, text in offer[part].items()}
                added = {name: str(read_quantity(text)) for name, text in offered.items() if name not in existing}
                if added:
                    resources[part] = existing | added
                    yield f"{', '.join(sorted(added))} {part.removesuffix('s')} for {word} {container.get('name')}"


def _limit_errors(obj: Object, limit_range: Object) -> Iterator[str]:
    """Yield the ways in which a Pod or PVC violates one LimitRange."""
    spec = obj.get("spec") or {}
    for limit in _items(limit_range):
        kind = limit.get("type")
        if obj.get("kind") == "PersistentVolumeClaim" and kind == "PersistentVolumeClaim":
            yield from _pvc_errors(limit, declared_resources(spec, "requests"))
        elif obj.get("kind") == "Pod" and kind == "Container":
            for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
                yield from _bound_errors(limit, *(declared_resources(container, part) for part in _PARTS))
        elif obj.get("kind") == "Pod" and kind == "Pod":
            yield from _bound_errors(limit, _pod_total(spec, "requests"), _pod_total(spec, "limits"))


def _pod_total(spec: Object, part: Part) -> Quantities:
    """Return the pod's total requests or limits. Unlike quota, LimitRanger ignores pod overhead."""
    return container_quantities(spec, part) | pod_level_resources(spec, part)


def _bound_errors(limit: Mapping[str, Any], requests: Quantities, limits: Quantities) -> Iterator[str]:
    """Yield the violations of a LimitRange item's min, max and maxLimitRequestRatio."""
    kind = limit["type"]
    for name, bound in read_resources(limit.get("min")).items():
        text = f"minimum {name} usage per {kind} is {bound}"
        yield from _minimum_errors(text, bound, requests.get(name), limits.get(name))
    for name, bound in read_resources(limit.get("max")).items():
        text = f"maximum {name} usage per {kind} is {bound}"
        request, limited = requests.get(name), limits.get(name)
        if limited is None:
            yield f"{text}.  No limit is specified"
        elif limited.value > bound.value:
            yield f"{text}, but limit is {limited}"
        elif request is not None and request.value > bound.value:
            yield f"{text}, but request is {request}"
    for name, bound in read_resources(limit.get("maxLimitRequestRatio")).items():
        text = f"{name} max limit to request ratio per {kind} is {bound}"
        request, limited = requests.get(name), limits.get(name)
        if request is None or not request.value:
            yield f"{text}, but no request is specified or request is 0"
        elif limited is None or not limited.value:
            yield f"{text}, but no limit is specified or limit is 0"
        elif limited.value > bound.value * request.value:
            yield f"{text}, but provided ratio is {float(limited.value / request.value):.6f}"


def _pvc_errors(limit: Mapping[str, Any], requests: Quantities) -> Iterator[str]:
    """Yield the ways in which a PVC's *requests* violate the min and max of the LimitRange item *limit*."""
    for name, bound in read_resources(limit.get("min")).items():
        text = f"minimum {name} usage per PersistentVolumeClaim is {bound}"
        yield from _minimum_errors(text, bound, requests.get(name), None)
    for name, bound in read_resources(limit.get("max")).items():
        request = requests.get(name)
        text = f"maximum {name} usage per PersistentVolumeClaim is {bound}"
        if request is None:
            yield f"{text}.  No request is specified"
        elif request.value > bound.value:
            yield f"{text}, but request is {request}"


def _minimum_errors(text: str, bound: Quantity, request: Quantity | None, limited: Quantity | None) -> Iterator[str]:
    """Yield an error starting with *text* if the request is missing, or it or the limit is below *bound*."""
    if request is None:
        yield f"{text}.  No request is specified"
    elif request.value < bound.value:
        yield f"{text}, but request is {request}"
    elif limited is not None and limited.value < bound.value:
        yield f"{text}, but limit is {limited}"


def _container_items(limit_range: Mapping[str, Any]) -> list[Object]:
    return [entry for entry in _items(limit_range) if entry.get("type") == "Container"]


def _items(limit_range: Mapping[str, Any]) -> list[Object]:
    return (limit_range.get("spec") or {}).get("limits") or []
