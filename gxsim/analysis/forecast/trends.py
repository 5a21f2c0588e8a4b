"""Extend the measured history of storage, memory and load to the day on which each reaches its limit."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

import numpy as np

from gxsim.analysis.core.reschedule import reschedule_stranded_pods
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.analysis.core.work_budget import WorkBudget
from gxsim.analysis.edits.load import LoadScope
from gxsim.analysis.forecast.growth import single_node_failures
from gxsim.analysis.forecast.urgency import SOON_DAYS
from gxsim.analysis.headroom.confirmation import confirm_load_limits
from gxsim.analysis.headroom.load_limits import N_MINUS_1, NOW, find_load_limits
from gxsim.analysis.placement.place import Placed
from gxsim.kube.demand.containers import find_memory_peaks
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.kube.demand.workloads import Demand
from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.kube.state import MEMORY, ClusterState
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.model.k8s.metrics import WHOLE_POD, CpuSeries, Series
from gxsim.model.spec.model import Model
from gxsim.simulation.results.overloads import ShortOfCpu
from gxsim.simulation.storage.forecast import FULL, Forecast
from gxsim.simulation.storage.measured_growth import MEASURED_DATA
from gxsim.util.kernels.trend import Trend, fit_trend

# Assumed: data accumulates, but memory and load change with each release. A week of them tells about a quarter.
REACH_PER_DAY = 13
MAX_OWN_TRENDS = 5  # workloads that grow faster than the rest, and get a search for their own limit
FASTER_RATIO = 1.25
FULL_WITHIN_DAYS = 14
UNDECIDED_SHARE = 0.5  # of a disk, above which too short a history leaves the answer open

TRENDS = TableSchema(
    "trends",
    "With usage over time: the fitted growth of storage, memory and load, and when each reaches its limit",
    (
        Column("kind", str, "volume, node, memory, load, or load-n-1 (with the worst node down)"),
        Column("object", str, "The PVC, node or workload that reaches the limit"),
        Column("container", str, "For memory, the container whose limit it is"),
        Column("level", float, "Today's peak: in bytes, or 1 for load"),
        Column("limit", float, "In the same unit. A node disk: where eviction starts; unlimited memory: a node"),
        Column("per_day", float, "Probable growth per day; empty: the history is too short"),
        Column("history_days", float, "Days of history that the trend is fitted to"),
        Column("earliest_days", float, "Earliest day of the limit, from the last sample; empty: no date"),
        Column("probable_days", float, "Probable day of the limit"),
        Column("latest_days", float, "Latest day of the limit; empty: it may never be reached"),
    ),
    ("gxsim forecast",),
)


class LimitKind(StrEnum):
    VOLUME = "volume"
    NODE_DISK = "node"
    MEMORY = "memory"
    LOAD = "load"
    LOAD_N_MINUS_1 = "load-n-1"


@dataclass(frozen=True, slots=True, kw_only=True)
class TrendLimit:
    """A measured ``level`` on its way to a ``limit``. ``trend`` is None if the history is too short.

    For load, ``cause`` is what then overloads the workload, and ``notes`` are on HPAs whose scaling is unknown.
    The limit of a node's disk is its eviction threshold, which leaves ``reserved_bytes`` free.
    """

    kind: LimitKind
    object: ObjectRef
    level: float
    limit: float
    trend: Trend | None
    history: Series | None = field(default=None, repr=False, compare=False)  # of storage and memory
    reserved_bytes: float = 0.0
    container: str = ""
    cause: ShortOfCpu | None = None
    notes: tuple[Note, ...] = ()

    @property
    def is_storage(self) -> bool:
        return self.kind in (LimitKind.VOLUME, LimitKind.NODE_DISK)

    @property
    def reach_days(self) -> float:
        """The period for which the trend is valid. The fluctuation of a disk may hide growth."""
        if self.trend is None:
            return math.inf
        if not self.is_storage:
            return REACH_PER_DAY * self.trend.history_days
        return math.inf if self.trend.is_growing else self.trend.days_below(self.limit)

    @property
    def is_erratic(self) -> bool:
        """True for a disk without a date that fluctuates enough to reach its limit within two weeks."""
        return self.is_storage and self.level < self.limit and self.reach_days <= FULL_WITHIN_DAYS

    @property
    def days(self) -> tuple[float, float, float]:
        """The earliest, probable and latest day of the limit; inf for no date."""
        if self.is_storage and self.level >= self.limit:
            return 0.0, 0.0, 0.0
        if self.trend and self.trend.is_growing and (days := self.trend.days_until(self.limit))[1] <= self.reach_days:
            return days
        return math.inf, math.inf, math.inf


@dataclass(frozen=True, slots=True, kw_only=True)
class TrendForecast:
    """All measured ``limits``, the earliest first."""

    limits: Sequence[TrendLimit]
    horizon_days: int

    @property
    def reached(self) -> list[TrendLimit]:
        """The limits that are probably reached within the horizon. N-1 comes last if it fails even without growth."""
        reached = (limit for limit in self.limits if limit.days[1] <= self.horizon_days)
        return sorted(reached, key=lambda limit: limit.kind is LimitKind.LOAD_N_MINUS_1 and limit.limit < 1)

    @property
    def too_short(self) -> list[TrendLimit]:
        return [limit for limit in self.limits if limit.trend is None and limit.days[1]]

    @property
    def erratic(self) -> list[TrendLimit]:
        return [limit for limit in self.limits if limit.is_erratic]

    @property
    def is_undecided(self) -> bool:
        """True if too short a history hides every trend, or that of a disk which is well filled."""
        is_filled = (limit.is_storage and limit.level > UNDECIDED_SHARE * limit.limit for limit in self.too_short)
        return len(self.too_short) == len(self.limits) or any(is_filled)

    @property
    def verdict(self) -> Verdict:
        """AT_RISK if a limit may be reached within three months, and WARNING for a later one or an erratic disk."""
        is_soon = any(limit.days[0] <= SOON_DAYS for limit in self.reached)
        has_warnings = bool(self.reached or self.erratic)
        return derive_verdict(is_at_risk=is_soon, is_uncertain=self.is_undecided, has_warnings=has_warnings)

    @property
    def table(self) -> Table:
        return TRENDS.table(map(_to_row, self.limits))

    def refine_dates(self, levels: Forecast) -> Forecast:
        """Return *levels*, which count whole days, with the exact dates of the rows that only a trend fills."""
        full = (replace(limit, limit=limit.limit + limit.reserved_bytes) for limit in self.limits)
        dates, days = levels.dates.copy(), {(limit.kind.value, str(limit.object)): limit.days for limit in full}
        for index, row in enumerate(levels.rows):
            if row.holds == (MEASURED_DATA,) and (exact := days.get((row.kind, row.name))):
                dates[FULL, index] = [day if day <= self.horizon_days else math.inf for day in exact]
        return replace(levels, dates=np.minimum(dates, dates[FULL]))


def _to_row(limit: TrendLimit) -> dict[str, Any]:
    days = zip(("earliest_days", "probable_days", "latest_days"), limit.days, strict=True)
    return {
        "kind": limit.kind.value,
        "object": limit.object,
        "container": limit.container,
        "level": limit.level,
        "limit": limit.limit,
        "per_day": limit.trend.per_day[1] if limit.trend else None,
        "history_days": limit.trend.history_days if limit.trend else None,
        **{name: day if day < math.inf else None for name, day in days},
    }


def forecast_trends(today: Placed, horizon_days: int, namespace: str, *, with_load: bool) -> TrendForecast | None:
    """Fit what is measured in *namespace*, or everywhere. Return None if nothing is measured over time."""
    limits = [*find_storage_limits(today.state, today.case.model), *_find_memory_limits(today.state)]
    if with_load and today.state.cluster.measured.cpu_series:
        limits += _find_load_limits(today, namespace)
    limits = [limit for limit in limits if not namespace or limit.object.namespace in ("", namespace)]
    limits.sort(key=lambda limit: (limit.days[1], limit.kind, limit.object, limit.container))
    return TrendForecast(limits=limits, horizon_days=horizon_days) if limits else None


def find_storage_limits(state: ClusterState, model: Model) -> Iterator[TrendLimit]:
    """Yield the trend of each measured PVC and node disk whose size is known."""
    measured = state.cluster.measured
    for key, disk in measured.volumes.items():
        if (claim := state.storage.claims.get(key)) and (size_bytes := disk.capacity_bytes or claim.size_bytes):
            ref = ObjectRef("PersistentVolumeClaim", claim.namespace, claim.name)
            yield _fit(LimitKind.VOLUME, ref, disk.used, size_bytes)
    for node, node_bytes in zip(state.nodes, disk_bytes(state).tolist(), strict=True):
        if (usage := measured.node_disks.get(node.name)) and (size_bytes := usage.capacity_bytes or node_bytes):
            # Not the threshold of imagefs, which healthy nodes touch before each image garbage collection.
            reserved_bytes = model.kubelet.nodefs_available * size_bytes
            limit = _fit(LimitKind.NODE_DISK, ObjectRef("Node", "", node.name), usage.used, size_bytes - reserved_bytes)
            yield replace(limit, reserved_bytes=reserved_bytes)


def _fit(kind: LimitKind, ref: ObjectRef, series: Series, limit: float, container: str = "") -> TrendLimit:
    trend = fit_trend(*series)
    level = trend.level if trend else float(series.values[-1])
    return TrendLimit(
        kind=kind, object=ref, level=level, limit=float(limit), trend=trend, history=series, container=container
    )


def _find_memory_limits(state: ClusterState) -> Iterator[TrendLimit]:
    """Yield the trend of each measured container. Without a limit, it can grow to the size of the largest node."""
    node_bytes, keys = (
        state.allocatable[:, MEMORY].max(initial=0) or math.inf,
        {w.full_key for w in state.cluster.workloads},
    )
    for workload in state.cluster.workloads:
        usage = state.cluster.measured.table.get(workload.key)
        if usage is None or workload.kind not in POD_REPLACING_KINDS or workload.owner_key in keys:
            continue
        for name, peak in find_memory_peaks(usage, workload.template).items():
            series = usage.pod.memory if peak.is_assumed else usage.containers.get(name, usage.pod).memory
            limit_bytes = peak.limit_bytes if name == WHOLE_POD else min(peak.limit_bytes, node_bytes)
            if series and limit_bytes < math.inf:
                yield _fit(LimitKind.MEMORY, ObjectRef(*workload.full_key), series, limit_bytes, name)


def _find_load_limits(today: Placed, namespace: str) -> list[TrendLimit]:
    """Return the limits of the common load, and of the most urgent workloads that grow faster than it."""
    today = replace(today, state=reschedule_stranded_pods(today.state, today.framework.profile))
    cpu = build_cpu_model(today.state, today.case.model)
    by_row = dict(_following_series(cpu.demand, namespace))
    if not by_row:
        return []
    times_s = max((series.times_s for series in by_row.values()), key=len)
    common = _fit_load(
        CpuSeries(times_s=times_s, total_milli=np.sum([s.held_at(times_s) for s in by_row.values()], axis=0))
    )
    min_rate, saturation = FASTER_RATIO * max(common.per_day[1] if common else 0.0, 0.0), cpu.find_supply().saturation
    faster = {
        row: trend for row, series in by_row.items() if (trend := _fit_load(series)) and trend.per_day[1] > min_rate
    }
    urgent = sorted(faster, key=lambda row: faster[row].days_until(1 / max(float(saturation[row]), 1e-9))[1])
    budget = WorkBudget()
    limits = list(_search_limits(today, LoadScope(namespace=namespace), common, budget))
    for row in urgent[:MAX_OWN_TRENDS]:
        limits += _search_limits(today, LoadScope(workload=cpu.demand.entries[row].workload.key), faster[row], budget)
    latest_first = sorted(limits, key=lambda limit: -limit.days[1])
    return list({(limit.kind, limit.object): limit for limit in latest_first}.values())


def _following_series(demand: Demand, namespace: str) -> Iterator[tuple[int, CpuSeries]]:
    """Yield the CPU that follows the load, by row of *demand*."""
    following = demand.following.milli if demand.following else {}
    for row, entry in enumerate(demand.entries):
        if entry.series and entry.follows_load and namespace in ("", entry.workload.namespace):
            yield row, replace(entry.series, total_milli=following.get(row, entry.series.total_milli))


def _fit_load(series: CpuSeries) -> Trend | None:
    """Fit the busy times of *series* as multiples of the busiest, to which load factors refer."""
    means = series.window_means(series.total_milli)
    trend = fit_trend(series.times_s[: len(means)], means / (means.max() or 1.0), is_traffic=True)
    return trend._replace(level=1.0, above=max(trend.level + trend.above - 1, 0.0)) if trend else None


def _search_limits(today: Placed, scope: LoadScope, trend: Trend | None, budget: WorkBudget) -> Iterator[TrendLimit]:
    """Yield the load in *scope* that overloads a workload, and the lower one at N-1 if the load grows."""
    failures = single_node_failures(today) if trend and trend.is_growing else None
    load = find_load_limits(today.state, today.case.model, today.framework.profile, failures, scope)
    if load is None:
        return
    if failures:
        without_zones = {name: limit for name, limit in load.limits.items() if name in (NOW, N_MINUS_1)}
        load = confirm_load_limits(today, replace(load, limits=without_zones), budget)
    for situation, kind in ((NOW, LimitKind.LOAD), (N_MINUS_1, LimitKind.LOAD_N_MINUS_1)):
        limit = load.limits.get(situation)
        if limit and limit.overloaded and (situation == NOW or limit.factor < load.limits[NOW].factor):
            workload, cause = limit.overloaded[0]
            yield TrendLimit(
                kind=kind, object=workload, level=1.0, limit=limit.factor, trend=trend, cause=cause, notes=load.notes
            )
