"""The requests and limits of a pod's containers, as an HPA and the kernel see them."""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.metrics import WHOLE_POD, WorkloadUsage
from gxsim.model.k8s.pod import Container, PodTemplate


def long_running_containers(template: PodTemplate, name: str = "") -> list[Container]:
    """Return the regular and sidecar containers of *template*, or only the one called *name*."""
    if not (name or template.init_containers):
        return [*template.containers]
    long_running = [*template.containers, *native_sidecars(template)]
    return [container for container in long_running if name in ("", container.name)]


def native_sidecars(template: PodTemplate) -> list[Container]:
    """Return the init containers of *template* that keep running, because their restartPolicy is Always."""
    init_containers = template.manifest.get("spec", {}).get("initContainers") or ()
    sidecars = {container.get("name") for container in init_containers if container.get("restartPolicy") == "Always"}
    return [container for container in template.init_containers if container.name in sidecars]


def is_sidecar(container: Container) -> bool:
    """Return True if *container* is a known proxy or agent, or seems only to observe the application."""
    software = find_container_software(container)
    return container.is_observer or (software is not None and software.category is Category.SIDECAR)


def find_main_container(template: PodTemplate, resource: str = "cpu") -> Container:
    """Return the application's container: the first that is no sidecar and requests the most of *resource*."""
    return min(template.containers, key=lambda spec: (is_sidecar(spec), -spec.requests.get(resource, 0)))


def total_request(template: PodTemplate, resource: str, container: str, injected: Sequence[Container] = ()) -> int:
    """Return the request of the pod or of its named *container*, or 0 if any is missing (calculateRequests).

    *injected* are containers that a webhook adds to pods of *template*.
    """
    if not container and resource in (template.manifest.get("spec", {}).get("resources") or {}).get("requests", {}):
        return template.requests[resource]
    specs = [*long_running_containers(template, container), *(c for c in injected if container in ("", c.name))]
    requests = [spec.requests.get(resource) for spec in specs]
    return 0 if None in requests else sum(filter(None, requests))


def cpu_limit_milli(template: PodTemplate, container: str) -> float:
    """Return the CPU limit of the pod or of its named *container*, or inf if there is none."""
    containers_limit = sum(spec.limits.get("cpu") or math.inf for spec in long_running_containers(template, container))
    return min(containers_limit or math.inf, _pod_level_limit(template, "cpu"))


def usable_cpu_milli(template: PodTemplate, shares: Mapping[str, float]) -> float:
    """Return the CPU that a pod uses when its first container reaches its limit, or inf without limits.

    *shares* holds each container's fraction of the pod's usage. If they are unknown, all limits are added up.
    """
    limits = {spec.name: spec.limits.get("cpu") or math.inf for spec in long_running_containers(template)}
    ceilings = [limits[name] / share for name, share in shares.items() if share and name in limits]
    if not ceilings:
        return cpu_limit_milli(template, "")
    return min(*ceilings, _pod_level_limit(template, "cpu"))


def assume_cpu_shares(template: PodTemplate, pod_milli: float) -> dict[str, float]:
    """Split the usage of a whole pod cautiously: the main container has all that its limit allows, then the others.

    The result is empty if no split matters, because the pod has one container or its main one has no limit.
    """
    specs = long_running_containers(template)
    if len(specs) < 2 or not (main := find_main_container(template)).limits.get("cpu"):
        return {}
    if pod_milli <= main.limits["cpu"]:
        return {main.name: 1.0}
    total_milli = rest_milli = min(pod_milli, cpu_limit_milli(template, WHOLE_POD))
    shares = {}
    for spec in sorted(specs, key=lambda spec: spec is not main):
        used_milli = min(rest_milli, spec.limits.get("cpu") or math.inf)
        shares[spec.name] = used_milli / total_milli
        rest_milli -= used_milli
    return shares


class MemoryPeak(NamedTuple):
    """The most memory that a ``container`` or the WHOLE_POD used, and its limit, which may be inf.

    If it ``is_assumed``, the container is charged with all of its pod's usage that no other is known to have.
    """

    container: str
    peak_bytes: float
    limit_bytes: float
    is_assumed: bool = False


def find_memory_peaks(usage: WorkloadUsage, template: PodTemplate) -> dict[str, MemoryPeak]:
    """Pair the measured memory in *usage* with the limits of *template*, by container name."""
    pod_bytes = usage.pod.peak_memory_bytes
    if pod_bytes is None or not template.containers:
        return {}
    specs, main = long_running_containers(template), find_main_container(template, "memory")
    known = {name: part.peak_memory_bytes for name, part in usage.containers.items() if part.peak_memory_bytes}
    peaks = {WHOLE_POD: MemoryPeak(WHOLE_POD, pod_bytes, _pod_level_limit(template, "memory"))}
    for spec in specs:
        peak_bytes, limit_bytes = known.get(spec.name, 0), spec.limits.get("memory") or math.inf
        # A main container without a measurement of its own was renamed, so that the old name is no other container.
        others = known.keys() if peak_bytes else known.keys() & {other.name for other in specs}
        rest_bytes = pod_bytes - sum(known[name] for name in others - {spec.name})
        if spec is main and rest_bytes > peak_bytes + len(known):  # Each peak is rounded.
            peaks[spec.name] = MemoryPeak(spec.name, rest_bytes, limit_bytes, is_assumed=len(specs) > 1)
        elif peak_bytes:
            peaks[spec.name] = MemoryPeak(spec.name, peak_bytes, limit_bytes)
    return peaks


def _pod_level_limit(template: PodTemplate, resource: str) -> float:
    if resource in ((template.manifest.get("spec", {}).get("resources") or {}).get("limits") or {}):
        return template.limits[resource] or math.inf
    return math.inf
