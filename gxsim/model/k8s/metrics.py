"""A cluster's metrics: the usage table by workload, container and time, and the levels of its disks."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.fields import spec
from gxsim.model.k8s.traces import Traces

GROUP = "metrics.k8s.io"
POD_METRICS, NODE_METRICS = "PodMetrics", "NodeMetrics"
MEASURED = "measured"  # prefix of each measured entry's source
TAKE_USAGE = "gxsim snapshot records it from kubectl top"
WHOLE_POD = ""  # stands for all containers where a container name is expected
TYPICAL_POD = ""  # stands for each pod of a workload where the name of a pod is expected
MIN_P95_SAMPLES = 20  # samples needed for a 95th percentile
BUSY_WINDOW_S = 900.0  # assumed: shorter peaks, such as those of starting pods, do not make a busy time
# Annotations in a simulated snapshot. A workload says how many replicas were measured, and the PodMetrics of a pod that
# no longer runs name its workloads, so that the demand stays the same.
MEASURED_REPLICAS, MEASURED_WORKLOADS = "gxsim/measured-replicas", "gxsim/measured-workloads"


@dataclass(frozen=True, slots=True, kw_only=True)
class Usage:
    """The average CPU and memory that each running pod of a workload actually uses."""

    namespace: str = spec(doc="Namespace of the workload")
    workload: str = spec(doc="Name of the workload. Shell patterns such as orderer* are allowed")
    cpu_milli: int = spec(doc="Per-pod CPU usage", ge=0)
    memory_bytes: int = spec(doc="Memory working set per pod", ge=0)
    memory_per_day_bytes: int = spec(
        0, doc="Daily growth of the working set since container start, to model a memory leak", ge=0
    )
    source: str = spec("", doc="Source of these values")


@dataclass(frozen=True, slots=True, kw_only=True)
class HostUsage:
    """CPU and memory that each matching node uses outside pods, such as for K3s, etcd or the system.

    The first matching entry applies.
    """

    node_selector: Mapping[str, str] = spec(doc="Node labels to match. Empty matches all nodes", factory=dict)
    cpu_milli: int = spec(doc="Total CPU usage", ge=0)
    memory_bytes: int = spec(doc="Total memory usage", ge=0)
    source: str = spec("", doc="Source of these values")


class MetricSeries(NamedTuple):
    """Known ``values`` at strictly increasing ``times_s``."""

    times_s: NDArray[np.float64]
    values: NDArray[np.float64]

    def resample_peaks(self, times_s: NDArray[np.float64]) -> tuple[slice, NDArray[np.float64]]:
        """Return the part of *times_s* that the series covers, and its highest value from each of those to the next.

        A sample holds until the next one, and the last for one usual step.
        """
        steps = np.maximum(np.searchsorted(times_s, self.times_s, side="right") - 1, 0)
        last_step_s = float(np.median(np.diff(self.times_s))) if len(self.times_s) > 1 else 0.0
        past = max(np.searchsorted(times_s, self.times_s[-1] + last_step_s), steps[-1] + 1)
        covered = slice(int(steps[0]), int(past))
        held = np.maximum(np.searchsorted(self.times_s, times_s[covered], side="right") - 1, 0)
        peaks = self.values[held]
        np.maximum.at(peaks, steps - covered.start, self.values)
        return covered, peaks


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class CpuSeries:
    """The CPU usage of all ``pods`` of a workload together, at increasing Unix times.

    ``pods`` is None if the input describes one typical pod instead of each.
    """

    times_s: NDArray[np.float64]
    total_milli: NDArray[np.float64]
    pods: NDArray[np.int32] | None = None

    def for_replicas(self, replicas: int) -> CpuSeries:
        """Return the series of the whole workload, which has *replicas* pods unless the series counts them."""
        if self.pods is not None:
            return self
        pods = np.full(len(self.times_s), replicas, np.int32)
        return replace(self, total_milli=self.total_milli * replicas, pods=pods)

    def with_at_least(self, expected: NDArray[np.integer] | int) -> CpuSeries:
        """Return the series for the *expected* pods at each time. One without samples uses the mean of the others."""
        if self.pods is None or (self.pods >= expected).all():
            return self
        pods = np.maximum(self.pods, expected).astype(np.int32)
        return replace(self, total_milli=self.total_milli * pods / np.maximum(self.pods, 1), pods=pods)

    def at(self, unix_s: float) -> float:
        """Return the millicores at *unix_s*, interpolated between samples."""
        return float(np.interp(unix_s, self.times_s, self.total_milli))

    @property
    def step_s(self) -> float:
        """The usual time between two samples."""
        return float(np.median(np.diff(self.times_s)))

    def last_samples(self, unix_s: NDArray[np.float64]) -> NDArray[np.intp]:
        """Return the index of the last sample up to each of *unix_s*, or of the first if there is none."""
        return np.maximum(np.searchsorted(self.times_s, unix_s, side="right") - 1, 0)

    def held_at(self, unix_s: NDArray[np.float64]) -> NDArray[np.float64]:
        """Return the millicores at each of *unix_s* if every sample holds until the next."""
        return self.total_milli[self.last_samples(unix_s)]

    def window_means(self, values: NDArray[np.float64]) -> NDArray[np.float64]:
        """Return the mean of *values* over the ``BUSY_WINDOW_S`` from each sample on, up to the last full window."""
        first = np.arange(len(self.times_s))
        past = np.searchsorted(self.times_s, self.times_s + BUSY_WINDOW_S)
        sums = np.append(0.0, np.cumsum(values))
        means = np.round((sums[past] - sums[first]) / (past - first), 3)
        return means[: int(np.argmax(past == len(first))) + 1]

    def find_busy_time(self) -> tuple[float, float]:
        """Return the start of the ``BUSY_WINDOW_S`` with the highest mean usage, and that mean in millicores."""
        means = self.window_means(self.total_milli)
        return float(self.times_s[means.argmax()]), float(means.max())


class LoadChange(NamedTuple):
    """A ``factor`` on the load of a ``namespace`` or a ``workload``. Neither means the whole cluster."""

    namespace: str
    workload: str
    factor: float


@dataclass(frozen=True, slots=True)
class LoadFactors:
    """Factors on the measured load: for the whole ``cluster``, by namespace, and by a workload's ``namespace/name``.

    All factors that match a workload are multiplied. ``steps`` has the factors by which the request rate at the steps
    of the Model's paths was raised along with them. ``changes`` lists what the user asked for, in order.
    """

    cluster: float = 1.0
    namespaces: Mapping[str, float] = field(default_factory=dict)
    workloads: Mapping[str, float] = field(default_factory=dict)
    steps: Mapping[str, float] = field(default_factory=dict)
    changes: tuple[LoadChange, ...] = field(default=(), compare=False)

    def __bool__(self) -> bool:
        return self.cluster != 1.0 or bool(self.namespaces or self.workloads)

    def factor(self, workload: str, *, follows_load: bool = True) -> float:
        """Return the factor on *workload*. Unless it *follows_load*, only a factor that names it applies."""
        general = self.cluster * self.namespaces.get(workload.partition("/")[0], 1.0) if follows_load else 1.0
        return general * self.workloads.get(workload, 1.0)

    def times(self, other: LoadFactors) -> LoadFactors:
        """Return the factors that result from applying *other* on top of these."""
        return LoadFactors(
            cluster=self.cluster * other.cluster,
            namespaces=_multiply(self.namespaces, other.namespaces),
            workloads=_multiply(self.workloads, other.workloads),
            steps=_multiply(self.steps, other.steps),
            changes=(*self.changes, *other.changes),
        )


def _multiply(first: Mapping[str, float], second: Mapping[str, float]) -> dict[str, float]:
    return {key: first.get(key, 1.0) * second.get(key, 1.0) for key in {**first, **second}}


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ObservedCall:
    """Calls from the workload ``caller`` to ``target``, as ``system`` recorded them. A namespace is empty if unknown.

    Unless the record ``names_service``, the target is the name of an application.
    """

    caller_namespace: str
    caller: str
    target_namespace: str
    target: str
    names_service: bool
    system: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerUsage:
    """The usage of one container of a workload, or of its whole pods. What was not measured is None.

    Attributes
    ----------
    cpu_milli, memory_bytes
        The mean per pod.
    max_cpu_milli
        The highest mean of any pod.
    peak_memory_bytes
        The largest sample of any pod.
    steady_memory_bytes
        The highest mean of any pod, up to the limit that it ran under. A lower limit kills the container at once.
    cpu
        The total of all pods over time, with the recorded replicas.
    memory
        The highest value of any pod over time.
    cpu_by_pod, memory_by_pod
        The timestamped samples of each pod, by ``namespace/name`` or as TYPICAL_POD. They include deleted pods.
    """

    cpu_milli: float | None = None
    memory_bytes: float | None = None
    max_cpu_milli: float | None = None
    peak_memory_bytes: int | None = None
    steady_memory_bytes: int | None = None
    cpu: CpuSeries | None = field(default=None, compare=False)
    memory: MetricSeries | None = field(default=None, compare=False)
    cpu_by_pod: Mapping[str, MetricSeries] = field(default_factory=dict, compare=False)
    memory_by_pod: Mapping[str, MetricSeries] = field(default_factory=dict, compare=False)


@dataclass(frozen=True, kw_only=True, eq=False)
class MemoryHistory:
    """The memory of a workload's pods at ``times_s``, which all workloads share.

    ``series`` has the timestamped samples of each pod, and ``untimed_bytes`` the largest sample of each other pod.
    Without any series, arrays have a single value that holds at all times.
    """

    times_s: NDArray[np.float64]
    series: Mapping[str, MetricSeries]
    untimed_bytes: Mapping[str, float]

    def find_bytes(self, pods: Sequence[str]) -> NDArray[np.float64]:
        """Return the memory of *pods* that share a node, with shape (pods, times).

        A pod uses what was measured under its name. The others could be any replica, so they count as the largest.
        """
        ranked = self._ranked_bytes
        used = np.full((len(pods), ranked.shape[1]), np.nan)
        for row, pod in enumerate(pods):
            if pod in self.series:
                covered, values = self._resampled[pod]
                used[row, covered] = values
            elif not self.series:
                used[row] = self.untimed_bytes.get(pod, np.nan)
        is_unknown = np.isnan(used)
        if not is_unknown.any():
            return used
        largest_sums = ranked[np.minimum(np.arange(len(pods)), len(ranked) - 1)].cumsum(axis=0)
        unknown = np.maximum(is_unknown.sum(axis=0), 1)
        largest_bytes = largest_sums[unknown - 1, np.arange(len(unknown))]
        unclaimed_bytes = largest_sums[-1] - np.nansum(used, axis=0)
        used = np.where(is_unknown, np.minimum(largest_bytes, unclaimed_bytes) / unknown, used)
        return np.maximum(used, [[self.untimed_bytes.get(pod, 0.0)] for pod in pods])

    @cached_property
    def _resampled(self) -> Mapping[str, tuple[slice, NDArray[np.float64]]]:
        return {pod: series.resample_peaks(self.times_s) for pod, series in self.series.items()}

    @cached_property
    def _ranked_bytes(self) -> NDArray[np.float64]:
        """The memory of the largest pod at each time, then of the second largest, and so on.

        Where fewer pods were measured, the smallest fills the other ranks. Where none was, the mean fills all.
        """
        if not self.series:
            return np.array([[amount] for amount in sorted(self.untimed_bytes.values(), reverse=True)], float)
        steps, counts = np.arange(len(self.times_s)), np.zeros(len(self.times_s), np.intp)
        for covered, _ in self._resampled.values():
            counts[covered] += 1
        stacked, filled = np.full((counts.max(), len(steps)), np.nan), np.zeros_like(counts)
        for covered, values in self._resampled.values():
            stacked[filled[covered], steps[covered]] = values
            filled[covered] += 1
        smallest = np.where(counts > 0, np.fmin.reduce(stacked), np.nanmean(stacked))
        return np.sort(np.where(np.isnan(stacked), smallest, stacked), axis=0)[::-1]


class Coverage(NamedTuple):
    """The completeness of a workload's CPU metrics.

    ``pods`` is the most that were measured together, or None if the input describes one typical pod. The snapshot
    shows that ``expected_pods`` ran then, and that one ran for ``expected_s`` of the measured period. Manifests show
    neither, so that they have None and 0.
    """

    pods: int | None = None
    expected_pods: int | None = None
    measured_s: float = 0.0
    expected_s: float = 0.0


@dataclass(frozen=True, kw_only=True)
class WorkloadUsage:
    """One workload in the usage table: its whole ``pod``, and those ``containers`` whose own usage is known.

    ``pod_cpu_milli`` has the mean of each measured pod, by ``namespace/name``. ``p95`` is the 95th percentile per pod.
    Unless it ``is_supplied`` by a file or server, its CPU usage came with the snapshot. ``memory_history`` is what
    simulated pods use, or None if memory was not measured.
    """

    pod: ContainerUsage
    containers: Mapping[str, ContainerUsage] = field(default_factory=dict)
    pod_cpu_milli: Mapping[str, float] = field(default_factory=dict)
    p95: Usage | None = None
    coverage: Coverage = field(default_factory=Coverage)
    is_supplied: bool = False
    memory_history: MemoryHistory | None = field(default=None, compare=False)

    @cached_property
    def pod_busy_milli(self) -> Mapping[str, float]:
        """The CPU usage of each pod with a series during its own busiest ``BUSY_WINDOW_S``."""
        return {
            pod: CpuSeries(times_s=series.times_s, total_milli=series.values).find_busy_time()[1]
            for pod, series in self.pod.cpu_by_pod.items()
        }

    @property
    def cpu_shares(self) -> dict[str, float]:
        """Each container's fraction of the CPU usage; empty if it is unknown."""
        used = {name: usage.cpu_milli for name, usage in self.containers.items() if usage.cpu_milli is not None}
        total_milli = sum(used.values())
        return {name: milli / total_milli for name, milli in used.items()} if total_milli else {}


class InodeUsage(NamedTuple):
    """The inodes ``used`` on a file system over time, and the ``total`` that it has now."""

    used: MetricSeries
    total: float


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskUsage:
    """The bytes ``used`` on a PVC or a node's disk over time, and the level at which it is full now, if known."""

    used: MetricSeries = field(compare=False)
    capacity_bytes: float | None = None
    inodes: InodeUsage | None = field(default=None, compare=False)


class UsageFlaw(Enum):
    """Why usage that was supplied does not describe a workload."""

    UNMATCHED = auto()
    PARTIAL_RESPONSE = auto()
    SEVERAL_CLUSTERS = auto()


@dataclass(frozen=True, kw_only=True)
class MeasuredUsage:
    """Everything that was measured. Workloads, pods and PVCs are keyed by ``namespace/name``.

    Attributes
    ----------
    table, source
        The usage of each workload, and when it was measured. The properties are views of it.
    pods, hosts
        The mean usage of each measured pod, and of each node outside its pods.
    volumes, node_disks
        The levels of PVCs, and of each node's file system.
    flaws
        The workloads that the supplied usage should describe, but does not.
    requested_s
        The length of the period that a server was asked for, or 0.
    hpa_cpu_milli, hpa_memory_bytes
        The usage per pod in the status of a workload's HPA.
    replicas
        The number of pods before any change, to which usage per pod refers unless more were measured.
    processes
        The processes per pod before any change, by workload. It is empty until the first one.
    calls
        Calls that tracing or a service mesh has counted.
    traces
        The spans of all trace files, or None without any.
    languages
        The ``telemetry.sdk.language`` in the traces of each workload.
    loaded_memory_bytes
        The memory that a changed load adds to each pod of a workload, by container and for the WHOLE_POD.
    replay_start_unix_s
        Set only in a replay, whose demand follows the series from then on.
    """

    table: Mapping[str, WorkloadUsage] = field(default_factory=dict)
    source: str = MEASURED
    pods: Mapping[str, Usage] = field(default_factory=dict)
    hosts: Mapping[str, HostUsage] = field(default_factory=dict)
    volumes: Mapping[str, DiskUsage] = field(default_factory=dict)
    node_disks: Mapping[str, DiskUsage] = field(default_factory=dict)
    flaws: Mapping[str, UsageFlaw] = field(default_factory=dict)
    requested_s: float = 0.0
    hpa_cpu_milli: Mapping[str, float] = field(default_factory=dict)
    hpa_memory_bytes: Mapping[str, float] = field(default_factory=dict)
    replicas: Mapping[str, int] = field(default_factory=dict, compare=False)
    processes: Mapping[str, int | None] = field(default_factory=dict, compare=False)
    calls: tuple[ObservedCall, ...] = ()
    traces: Traces | None = None
    languages: Mapping[str, str] = field(default_factory=dict)
    loaded_memory_bytes: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    replay_start_unix_s: float | None = None

    @cached_property
    def workloads(self) -> Mapping[str, Usage]:
        """The mean usage per pod of the workloads with both CPU and memory."""
        return {
            key: build_usage(key, usage.pod.cpu_milli, usage.pod.memory_bytes, self.source)
            for key, usage in self.table.items()
            if usage.pod.cpu_milli is not None and usage.pod.memory_bytes is not None
        }

    @cached_property
    def p95(self) -> Mapping[str, Usage]:
        return {key: usage.p95 for key, usage in self.table.items() if usage.p95}

    @cached_property
    def max_memory_bytes(self) -> Mapping[str, int]:
        return {key: usage.pod.peak_memory_bytes for key, usage in self.table.items() if usage.pod.peak_memory_bytes}

    @cached_property
    def memory_times_s(self) -> NDArray[np.float64]:
        """The Unix times of every ``MemoryHistory``. It is empty if memory was not measured over time."""
        histories = (usage.memory_history for usage in self.table.values())
        return next((history.times_s for history in histories if history), np.zeros(0))

    @cached_property
    def cpu_series(self) -> Mapping[str, CpuSeries]:
        return {key: usage.pod.cpu for key, usage in self.table.items() if usage.pod.cpu}


def build_usage(key: str, cpu_milli: float, memory_bytes: float, source: str) -> Usage:
    """Build the rounded usage of the pod or workload *key*, which is ``namespace/name``."""
    namespace, _, name = key.partition("/")
    return Usage(
        namespace=namespace, workload=name, cpu_milli=round(cpu_milli), memory_bytes=round(memory_bytes), source=source
    )
