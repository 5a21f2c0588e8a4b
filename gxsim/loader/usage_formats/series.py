"""Measured usage as series of samples, independent of the file format."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import reduce
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.metrics import MetricSeries, ObservedCall

if TYPE_CHECKING:
    from gxsim.loader.traces.batch import SpanBatch

USAGE_SERIES = "UsageSeries"  # the kind of the document that holds a UsageFile
CPU, MEMORY, DISK_USED, DISK_AVAILABLE, DISK_CAPACITY, INODES_USED, INODES_FREE, INODES_TOTAL = range(8)
BYTE_RESOURCES = DISK_USED, DISK_AVAILABLE, DISK_CAPACITY
INODE_RESOURCES = INODES_USED, INODES_FREE, INODES_TOTAL
DISK_RESOURCES = *BYTE_RESOURCES, *INODE_RESOURCES
MAX_USAGE = 2.0**56  # of either resource: more than any machine has, yet a hundred of them fit in int64
LOOKBACK_S = 300  # how long a sample stays valid: Prometheus' --query.lookback-delta
# By convention, on a server that holds several clusters.
CLUSTER_LABELS = ("cluster", "cluster_id", "cluster_name", "k8s_cluster", "k8s_cluster_name", "kubernetes_cluster")
PAUSE = "POD"  # the name of the pause container in cAdvisor and kubectl top


class UsageSubject(NamedTuple):
    """The object measured: a ``pod`` or its ``container``, any pod of a ``workload``, a ``node`` or a ``pvc``."""

    namespace: str = ""
    pod: str = ""
    container: str = ""
    workload: str = ""
    node: str = ""
    pvc: str = ""
    mountpoint: str = ""  # of a node's file system

    @property
    def key(self) -> str:
        """The name of a node, and otherwise ``namespace/name``."""
        return self.node or f"{self.namespace}/{self.pod or self.workload or self.pvc}"


class UsageSeries(NamedTuple):
    """The ``values`` of one ``resource`` at ``times_s``, in millicores, bytes or inodes. NaN means unknown."""

    subject: UsageSubject
    resource: int
    times_s: NDArray[np.float64]
    values: NDArray[np.float64]


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class UsageFile:
    """The ``series`` of one file or server. Unless it ``has_times``, their times only number the samples.

    ``may_be_containers`` means that it has no header, so the namespace and pod columns may really be pod and container.
    If it ``has_bare_names``, what it calls a pod may be a node or a workload.
    ``assumed`` and ``unknown`` are reasons to report as notes. ``calls`` is None unless it holds call metrics
    or the ``spans`` of traces.
    ``clusters`` has a selector for each cluster that it names. A server was asked for a period of ``requested_s``, and
    may have said that its response ``is_partial``. It ``lacks_disks`` if the queries for those failed, even in part.
    """

    series: Sequence[UsageSeries] = field(repr=False)
    has_times: bool = True
    may_be_containers: bool = False
    has_bare_names: bool = False
    assumed: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    calls: tuple[ObservedCall, ...] | None = None
    spans: SpanBatch | None = field(default=None, repr=False)
    clusters: tuple[str, ...] = ()
    requested_s: float = 0.0
    is_partial: bool = False
    lacks_disks: bool = False
    is_cpu_guessed: bool = False  # only the size of the values suggests that they are CPU


class UsageRows:
    """Collects the rows of a table into series."""

    def __init__(self) -> None:
        self._rows = defaultdict[UsageSubject, list[tuple[float, float, float]]](list)

    def add(self, subject: UsageSubject, time_s: float | None, amounts: Sequence[float]) -> None:
        """Add CPU and memory *amounts* for *subject*. Without a time, each further row counts as a later sample."""
        rows = self._rows[subject]
        rows.append((len(rows) * LOOKBACK_S if time_s is None else time_s, amounts[CPU], amounts[MEMORY]))

    def series(self) -> list[UsageSeries]:
        tables = ((subject, np.array(rows, float)) for subject, rows in self._rows.items())
        return [
            UsageSeries(key, resource, rows[:, 0], rows[:, 1 + resource])
            for key, rows in tables
            for resource in (CPU, MEMORY)
        ]


def merge_series(parts: Iterable[UsageSeries]) -> MetricSeries:
    """Merge the known samples of *parts*, which measure the same thing. At equal times, keep the largest.

    A container has two series while it restarts, or if it is scraped twice.
    """
    times_s, values = map(np.concatenate, zip(*((part.times_s, part.values) for part in parts), strict=True))
    is_known = (values >= 0) & (values < MAX_USAGE)
    times_s, values = times_s[is_known], values[is_known]
    if (np.diff(times_s) > 0).all():
        return MetricSeries(times_s, values)
    order = np.lexsort((-values, times_s))
    times_s, first = np.unique(times_s[order], return_index=True)
    return MetricSeries(times_s, values[order][first])


def pod_total(containers: Mapping[str, MetricSeries]) -> MetricSeries:
    """Sum the samples of a pod's *containers*. The unnamed total is used only if there are no named ones.

    Times at which a usually present container has no sample are dropped, because the sum would be too low.
    """
    parts = [samples for name, samples in containers.items() if name] or [containers[""]]
    if len(parts) == 1:
        return parts[0]
    if all(np.array_equal(part.times_s, parts[0].times_s) for part in parts[1:]):
        return MetricSeries(parts[0].times_s, np.sum([part.values for part in parts], axis=0))
    times_s = reduce(np.union1d, (part.times_s for part in parts))
    total, is_complete = np.zeros(len(times_s)), np.ones(len(times_s), bool)
    for part in parts:
        last = np.searchsorted(part.times_s, times_s, side="right") - 1
        is_fresh = (last >= 0) & (times_s - part.times_s[last] < LOOKBACK_S)
        total += np.where(is_fresh, part.values[last], 0)
        is_complete &= is_fresh | (is_fresh.mean() <= 0.5)
    return MetricSeries(times_s[is_complete], total[is_complete]) if is_complete.any() else MetricSeries(times_s, total)


def counter_rates(times_s: NDArray[np.float64], counts: NDArray[np.float64]) -> tuple[NDArray, NDArray]:
    """Return the times and per-second rates of a counter. A reset gives a negative rate, meaning unknown."""
    steps_s = np.diff(times_s)
    return times_s[1:], np.diff(counts) / np.where(steps_s > 0, steps_s, np.nan)


def find_clusters(label_sets: Iterable[Mapping[str, str]]) -> tuple[str, ...]:
    """Return a selector for each cluster in *label_sets*, by the label that tells the most apart."""
    selectors = defaultdict[str, set[str]](set)
    for labels in label_sets:
        for label in filter(labels.get, CLUSTER_LABELS):
            selectors[label].add(f"{label}={labels[label]}")
    return tuple(sorted(max(selectors.values(), key=len, default=())))
