"""Find the part of each workload's CPU and memory that follows traffic, which is what a load factor multiplies.

The common load of a workload is the CPU of the others behind the Services of its namespace. Three parts of a series do
not follow it: short spikes that the others lack, bursts of background work, and the base that remains at no load.
Each is left out only on evidence. Where the series cannot tell, all steady CPU follows the load.

Memory grows with load only where a pod's memory follows its CPU over time. That fit is linear and includes time, so
that a leak under a growing load is not mistaken for it.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gxsim.model.k8s.metrics import WHOLE_POD, ContainerUsage, CpuSeries, MetricSeries, WorkloadUsage

Values = NDArray[np.float64]

# All thresholds are assumed.
MAX_SPIKE_S = 600.0  # Starting pods and garbage collection take no longer.
MIN_STEP_S, MAX_POINTS = 60.0, 10_000  # of the times at which series are compared
MIN_POINTS = 12
BURST_RATIO = 1.5  # times the usual usage
RISE_RATIO = 1.3  # by which the load must rise to tell anything
LOW, HIGH = 0.2, 0.8  # the quantiles of low and high load; what is rarer may be a job
FIT_TOLERANCE, NOISE_MILLI = 0.15, 2.0
# All thresholds are assumed.
MIN_CORRELATION = 0.8
MIN_POINTS, MAX_POINTS = 12, 2_000
MAX_PODS = 5  # of a workload; those with the most samples stand for the others


class Candidate(NamedTuple):
    """A workload that may follow the load. One that ``is_throttled`` at its limit looks flat whatever the load."""

    namespace: str
    series: CpuSeries
    has_service: bool
    has_hpa: bool
    is_throttled: bool


class _CommonLoad(NamedTuple):
    """The ``total`` and ``steady`` CPU of some workloads, and how many of them are ``varying`` broadly."""

    total: Values
    steady: Values
    varying: int


def find_following_cpu(candidates: Mapping[int, Candidate]) -> dict[int, Values]:
    """Return the millicores that follow the load at each sample of each of *candidates*, under the same keys."""
    times_s = _choose_times_s([candidate.series for candidate in candidates.values()])
    if len(times_s) < MIN_POINTS:
        return {}
    loads, members = {}, defaultdict[str, list[_CommonLoad]](list)
    for key, candidate in candidates.items():
        total = np.interp(times_s, candidate.series.times_s, candidate.series.total_milli)
        steady = _without_spikes(total, times_s[1] - times_s[0])
        loads[key] = _CommonLoad(total, steady, int(varies_broadly(steady)))
        for scope in (candidate.namespace, "") if candidate.has_service else ():
            members[scope].append(loads[key])
    sums = {scope: _CommonLoad._make(map(sum, zip(*parts, strict=True))) for scope, parts in members.items()}

    following = {}
    for key, candidate in candidates.items():
        own, common = loads[key], sums.get(candidate.namespace) or sums.get("")
        if common and candidate.has_service:
            common = _CommonLoad(common.total - own.total, common.steady - own.steady, common.varying - own.varying)
        milli = _follow(candidate, own, common) if common else own.steady
        share = np.divide(milli, own.total, out=np.ones(len(milli)), where=own.total > 0).clip(0, 1)
        if (share < 1).any():
            following[key] = candidate.series.total_milli * np.interp(candidate.series.times_s, times_s, share)
    return following


def _choose_times_s(all_series: list[CpuSeries]) -> Values:
    if not all_series:
        return np.zeros(0)
    first_s, last_s = min(s.times_s[0] for s in all_series), max(s.times_s[-1] for s in all_series)
    step_s = max(float(np.median([s.step_s for s in all_series])), MIN_STEP_S, (last_s - first_s) / MAX_POINTS)
    return np.arange(first_s, last_s + step_s / 2, step_s)


def _without_spikes(values: Values, step_s: float) -> Values:
    """Replace each spike with the running median. A rise at the very end stays, because it may last."""
    reach = int(MAX_SPIKE_S // step_s)
    if not 0 < 2 * reach < len(values):
        return values
    windows = sliding_window_view(np.pad(values, (0, reach), "edge"), 2 * reach + 1)
    usual = np.pad(np.median(windows, axis=1), (reach, 0), "edge")
    return np.where(_is_burst(values, usual), usual, values)


def _is_burst(values: Values, usual: Values) -> NDArray[np.bool_]:
    return values > BURST_RATIO * usual + NOISE_MILLI


def varies_broadly(values: Values) -> bool:
    """Return True if the millicores in *values* have high and low times that are too long for a job."""
    low, high = np.quantile(values, (LOW, HIGH))
    return bool(high > RISE_RATIO * low + NOISE_MILLI)


def _follow(candidate: Candidate, own: _CommonLoad, common: _CommonLoad) -> Values:
    """Return the part of the *own* CPU of *candidate* that follows the *common* load of the others."""
    is_shared_spike = common.total > RISE_RATIO * common.steady + NOISE_MILLI
    milli = np.where(is_shared_spike, own.total, own.steady)
    load, load_varies = common.steady, varies_broadly(common.steady)
    if candidate.has_service and (candidate.has_hpa or not load_varies):
        return milli
    base, slope = _fit_line(load, own.steady) if load_varies else (float(np.median(own.steady)), 0.0)
    fitted = base + slope * load
    if np.mean(np.abs(own.steady - fitted) <= FIT_TOLERANCE * fitted + NOISE_MILLI) < HIGH:
        if candidate.has_service or varies_broadly(own.steady + FIT_TOLERANCE * own.steady.max()):
            return milli  # It has traffic of its own.
        fitted, base = np.full(len(load), np.quantile(own.steady, HIGH)), 0.0  # It idles noisily between bursts.

    # A burst may be traffic if the common load is high just then or, without a Service, has a burst too.
    quiet_milli = np.median(load) if candidate.has_service else RISE_RATIO * np.quantile(load, HIGH)
    is_background = _is_burst(milli, fitted) & (load <= quiet_milli) & ~is_shared_spike
    milli = np.where(is_background, fitted, milli)
    # One varying neighbour does not show that a flat Service ignores traffic: each may have its own users.
    has_evidence = own.varying or common.varying > 1 or not candidate.has_service
    if load_varies and has_evidence and not (candidate.has_hpa or candidate.is_throttled):
        return milli - max(base, 0.0)
    return milli


def _fit_line(load: Values, milli: Values) -> tuple[float, float]:
    """Return the base and slope of the line through the medians at low and high *load*, which bursts do not move."""
    low, high = np.quantile(load, (LOW, HIGH))
    is_low, is_high = load <= low, load >= high
    rise = np.median(milli[is_high]) - np.median(milli[is_low])
    slope = max(float(rise / (np.median(load[is_high]) - np.median(load[is_low]))), 0.0)
    return float(np.median(milli - slope * load)), slope


class MemoryGrowth(NamedTuple):
    """The ``bytes_per_milli`` of a pod's CPU above ``busy_milli``, the highest that was measured.

    They are given for the WHOLE_POD and for containers, as far as their memory follows it.
    """

    bytes_per_milli: Mapping[str, float]
    busy_milli: float

    def find_added_bytes(self, pod_milli: float) -> dict[str, float]:
        """Return the memory above the measured one of a pod that needs *pod_milli*."""
        extra_milli = pod_milli - self.busy_milli
        return {name: slope * extra_milli for name, slope in self.bytes_per_milli.items()} if extra_milli > 1 else {}


def fit_memory_growth(usage: WorkloadUsage) -> MemoryGrowth | None:
    """Fit the memory in *usage* to its CPU. Return None if the load did not vary enough to tell."""
    cpu = usage.pod.cpu_by_pod
    longest = sorted(cpu.keys() & usage.pod.memory_by_pod.keys(), key=lambda pod: (-len(cpu[pod].values), pod))
    sampled = [pod for pod in longest[:MAX_PODS] if len(cpu[pod].values) >= MIN_POINTS]
    varying = {pod: cpu[pod] for pod in sampled if varies_broadly(cpu[pod].values)}
    if not varying:
        return None
    slopes = {name: _fit_container(part, varying) for name, part in usage.containers.items()}
    slopes[WHOLE_POD] = sum(slopes.values()) or _fit_container(usage.pod, varying)
    growing = {name: slope for name, slope in slopes.items() if slope}
    return MemoryGrowth(growing, max(usage.pod_busy_milli.values()) if growing else 0.0)


def _fit_container(usage: ContainerUsage, cpu_by_pod: Mapping[str, MetricSeries]) -> float:
    memory = usage.memory_by_pod
    slopes = [_fit_slope(cpu, memory[pod]) for pod, cpu in cpu_by_pod.items() if pod in memory]
    return float(np.median(slopes)) if slopes else 0.0


def _fit_slope(cpu: MetricSeries, memory: MetricSeries) -> float:
    """Return the bytes per millicore once both series are freed of their trend, or 0 if they hardly correlate."""
    stride = -(-len(cpu.times_s) // MAX_POINTS)
    times_s = cpu.times_s[::stride]
    columns = np.column_stack((cpu.values[::stride], np.interp(times_s, *memory)))
    offsets_s, columns = times_s - times_s.mean(), columns - columns.mean(axis=0)
    milli, used_bytes = (columns - np.outer(offsets_s, offsets_s @ columns / (offsets_s @ offsets_s))).T
    if milli.std() < 1 or used_bytes.std() < 1:
        return 0.0
    covariance = float(np.mean(milli * used_bytes))
    return covariance / float(milli.var()) if covariance >= MIN_CORRELATION * milli.std() * used_bytes.std() else 0.0
