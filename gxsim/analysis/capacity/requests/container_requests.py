"""Compute the requests that each container of a workload should have, from its own usage.

A request is lowered if it is over twice the peak, and raised if it is below the usage. For CPU, the peak is the busiest
15 minutes, or a level that the usage reaches on two days. If only whole pods were measured, any container may account
for all of the usage, so no request is lowered below the usage of the pod.
"""

import math
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.requests.request_advice import (
    MAX_REQUEST_TO_USAGE,
    MIN_DIFFERENCE,
    RESOURCES,
    UsageAdviceRow,
)
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.limit_range import find_min_request
from gxsim.kube.demand.containers import find_main_container, long_running_containers
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.hpa import UTILIZATION, HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES, WHOLE_POD, ContainerUsage, CpuSeries, MetricSeries, WorkloadUsage
from gxsim.model.k8s.pod import Container

MARGIN = 1.25  # assumed ratio of a new request to the usage
DAY_S = 86_400
MAX_SCALE_DOWN_RATIO = 0.85  # of usage to target; an HPA ignores ratios from 0.9, its default tolerance
MEBIBYTE = 2**20
ROUNDING_STEPS = {"cpu": 10, "memory": 16 * MEBIBYTE}  # requests are rounded up to these millicores and bytes
Requests = dict[str, dict[str, int]]  # by resource and container


class Levels(NamedTuple):
    """The usage of one resource by a container or a pod.

    A request below the ``sustained`` level is too low, and a new one covers the ``peak``. An HPA must be able to scale
    down at the ``quiet`` level.
    """

    sustained: float
    peak: float
    quiet: float


def propose_requests(
    cluster: Cluster, workload: Workload, row: UsageAdviceRow, usage: WorkloadUsage | None
) -> Requests:
    """Return the requests of *workload* that should change. *row* is its row of the table ``usage``.

    *usage* is what was measured, or None if the Model configures it.
    """
    proposed = Requests()
    pod_level = (workload.template.manifest.get("spec", {}).get("resources") or {}).get("requests") or {}
    for amount, resource in RESOURCES.items():
        if resource in pod_level:  # The scheduler ignores those of the containers.
            continue
        if changed := _ResourceSizer(cluster, workload, row, usage, amount).propose():
            proposed[resource] = changed
    return proposed


class _ResourceSizer:
    """Sizes one resource of the containers of *workload*. *amount* is ``cpu_milli`` or ``memory_bytes``."""

    def __init__(
        self, cluster: Cluster, workload: Workload, row: UsageAdviceRow, usage: WorkloadUsage | None, amount: str
    ):
        self._template, self._pod_count, self._usage, self._amount = workload.template, row.pods, usage, amount
        self._resource = RESOURCES[amount]
        self._requested = row.requests_cpu_milli if self._resource == "cpu" else row.requests_memory_bytes
        self._used = row.usage_cpu_milli if self._resource == "cpu" else row.usage_memory_bytes
        self._hpa = next(iter(cluster.find_hpas(workload)), None)
        self._limit_ranges = [obj for obj in cluster.limit_ranges if object_namespace(obj) == workload.namespace]
        self._containers = long_running_containers(workload.template)

    def propose(self) -> dict[str, int]:
        """Return the new request of each container whose request is below its usage, or far above it."""
        by_container, changed = self._measure_containers(), {}
        for container in self._containers:
            # A container without usage of its own may account for all that of its pod.
            levels = by_container.get(container.name) or self._pod
            is_lowering = self._is_too_high(self._request(container), levels)
            is_raising = container.name in by_container and self._is_too_low(self._request(container), levels)
            if is_lowering or is_raising:
                new = self._fit(container, self._find_target(container.name, levels, is_lowering=is_lowering))
                if new != self._request(container) and is_lowering == (new < self._request(container)):
                    changed[container.name] = new
        if not by_container:
            return changed or self._raise_main_container(self._pod)
        return self._keep_pod_utilization(changed, by_container)

    def _raise_main_container(self, pod: Levels) -> dict[str, int]:
        """Give the main container what the whole *pod* lacks."""
        requested = self._requested
        if not self._is_too_low(requested, pod):
            return {}
        main = find_main_container(self._template, self._resource)
        lacking = self._find_target(main.name, pod, is_lowering=False) - requested
        new = self._fit(main, self._request(main) + lacking)
        return {main.name: new} if new > self._request(main) else {}

    def _keep_pod_utilization(self, changed: dict[str, int], by_container: Mapping[str, Levels]) -> dict[str, int]:
        """Return *changed* such that an HPA on whole pods adds no replicas.

        Such an HPA compares sums, so that the surplus of one container may have covered for another.
        """
        lowered = {spec.name for spec in self._containers if changed.get(spec.name, math.inf) < self._request(spec)}
        if not lowered or _find_hpa_ratio(self._hpa, self._resource, WHOLE_POD) is None:
            return changed
        balanced, shortfall = dict(changed), 0.0
        for container in self._containers:
            if levels := by_container.get(container.name):
                target = self._find_target(container.name, levels, is_lowering=True)
                if container.name not in lowered and self._fit(container, target) > self._request(container):
                    balanced[container.name] = self._fit(container, target)
                shortfall += target - balanced.get(container.name, self._request(container))
        if shortfall > 0:
            return {name: request for name, request in changed.items() if name not in lowered}
        return balanced

    def _request(self, container: Container) -> int:
        return container.requests.get(self._resource, 0)

    def _is_too_low(self, request: int, levels: Levels) -> bool:
        return bool(self._pod_count * (levels.sustained - request) >= MIN_DIFFERENCE[self._amount])

    def _is_too_high(self, request: int, levels: Levels) -> bool:
        is_worthwhile = self._pod_count * (request - levels.sustained) >= MIN_DIFFERENCE[self._amount]
        return bool(is_worthwhile and request > MAX_REQUEST_TO_USAGE * levels.peak)

    def _find_target(self, container: str, levels: Levels, *, is_lowering: bool) -> float:
        """Return ``MARGIN`` times the peak or, under an HPA, the request at which the peak meets its target.

        A lower one would only add replicas. The HPA must also be able to scale down.
        """
        ratio = _find_hpa_ratio(self._hpa, self._resource, container)
        if self._hpa is None or ratio is None:
            return MARGIN * levels.peak
        scale_down_target = ratio * levels.quiet / _find_scale_down_ratio(self._hpa)
        if self._resource == "memory":
            return max(max(ratio, 1.0) * levels.peak, scale_down_target)
        return max(ratio * levels.peak, scale_down_target if is_lowering else 0.0)

    def _fit(self, container: Container, target: float) -> int:
        """Round *target* up to a request that the limit of *container* and its LimitRanges allow."""
        unit, limit = ROUNDING_STEPS[self._resource], container.limits.get(self._resource)
        lowest = find_min_request(self._limit_ranges, self._resource, limit)
        new = unit * max(1, math.ceil(max(target, lowest) / unit))
        return min(new, limit or new)

    @cached_property
    def _pod(self) -> Levels:
        if self._usage and (levels := self._measure(self._usage.pod)):
            return levels
        used = self._used
        return Levels(used, used, used if self._resource == "memory" else 0.0)

    def _measure_containers(self) -> dict[str, Levels]:
        """Return the levels of each container, or {} if less is known of the containers than of their pods."""
        if self._usage is None:
            return {}
        pod, parts = self._usage.pod, self._usage.containers
        if self._resource == "memory":
            peaks_bytes = sum((part.peak_memory_bytes or 0) + 1 for part in parts.values())  # Each peak is rounded.
            is_complete = peaks_bytes >= (pod.peak_memory_bytes or 0)
            is_complete &= pod.memory is None or any(part.memory for part in parts.values())
        else:
            is_complete = pod.cpu is None or any(part.cpu for part in parts.values())
        by_container = {}
        for container in self._containers if is_complete else ():
            if container.name in parts and (levels := self._measure(parts[container.name])):
                by_container[container.name] = levels
        return by_container

    def _measure(self, usage: ContainerUsage) -> Levels | None:
        """A pod that lacks CPU is only slow, so a CPU peak counts if it recurs. One that lacks memory is killed."""
        if self._resource == "memory":
            if (peak_bytes := usage.peak_memory_bytes) is None:
                return None
            quiet_bytes = float(np.percentile(usage.memory.values, 95)) if usage.memory else peak_bytes
            return Levels(peak_bytes, peak_bytes, quiet_bytes)
        if usage.max_cpu_milli is None:
            return None
        if usage.cpu is None:
            return Levels(usage.max_cpu_milli, usage.max_cpu_milli, 0.0)
        total = usage.cpu.for_replicas(self._pod_count)
        assert total.pods is not None
        sustained_milli = _find_highest_p95(usage.cpu_by_pod.values()) or usage.max_cpu_milli
        mean = MetricSeries(total.times_s, total.total_milli / np.maximum(total.pods, 1))
        if self._hpa and any(metric.is_cpu and metric.target_type == UTILIZATION for metric in self._hpa.metrics):
            peak_milli = _find_recurring_peak(MetricSeries(total.times_s, total.total_milli / self._hpa.max_replicas))
        else:
            peak_milli = max(map(_find_recurring_peak, [mean, *usage.cpu_by_pod.values()]))
        return Levels(sustained_milli, max(sustained_milli, peak_milli), float(mean.values.min()))


def _find_highest_p95(pods: Iterable[MetricSeries]) -> float:
    """Return the highest 95th percentile of those *pods* that have enough samples, or 0."""
    percentiles = (np.percentile(pod.values, 95) for pod in pods if len(pod.values) >= MIN_P95_SAMPLES)
    return float(max(percentiles, default=0.0))


def _find_recurring_peak(cpu: MetricSeries) -> float:
    """Return the highest usage that two days reach, or that of the busy time, which may recur beyond the series."""
    _, firsts = np.unique((cpu.times_s - cpu.times_s[0]) // DAY_S, return_index=True)
    daily_milli = np.sort(np.maximum.reduceat(cpu.values, firsts))
    _, busy_milli = CpuSeries(times_s=cpu.times_s, total_milli=cpu.values).find_busy_time()
    return max(busy_milli, float(daily_milli[:-1].max(initial=0.0)))


def _find_hpa_ratio(hpa: HorizontalPodAutoscaler | None, resource: str, container: str) -> float | None:
    """Return the ratio of request to usage that *hpa* maintains in *container*, or None if it has no such target."""
    targets = [
        metric.target
        for metric in (hpa.metrics if hpa else ())
        if (metric.name, metric.target_type) == (resource, UTILIZATION) and metric.container in (WHOLE_POD, container)
    ]
    return 100 / min(targets) if targets else None


def _find_scale_down_ratio(hpa: HorizontalPodAutoscaler) -> float:
    """Return the ratio of usage to target up to which *hpa* returns to its minimum.

    It wants ceil(replicas * ratio) pods, so the last step down is the hardest.
    """
    fewest = max(hpa.min_replicas, 1)
    return min(fewest / (fewest + 1), MAX_SCALE_DOWN_RATIO)
