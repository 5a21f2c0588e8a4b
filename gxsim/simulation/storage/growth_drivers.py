"""The drivers of storage growth: data sources and backups, with their daily levels for each random draw.

A source is configured or measured, and ends at the quota or retention of its datastore. In this module, a "path" is one
Monte Carlo draw of all the Model's ranges.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.datastores.store import DataLimits
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.metrics import DiskUsage
from gxsim.model.spec.model import Model, Monitoring
from gxsim.model.spec.rates import mean_write_rate
from gxsim.model.spec.storage import Growth, Series
from gxsim.simulation.storage.databases import prometheus_block_s
from gxsim.simulation.storage.growth_paths import (
    BackupCurve,
    ConstantCurve,
    CurveValues,
    GrowthCurve,
    Term,
    sum_factors,
)
from gxsim.simulation.storage.volume_locations import container_counts
from gxsim.util.kernels.growth import range_quantiles, weighted_sum
from gxsim.util.kernels.trend import Trend, fit_trend
from gxsim.util.rng import Streams

DAY_S = 86_400.0
MONTH_DAYS = 365.25 / 12
OVERHEAD_BYTES = 2**30  # assumed: the most that logs and snapshots add to a database at its limit
MEASURED_DATA = "measured data"


@dataclass(frozen=True, slots=True, kw_only=True)
class DataSource:
    """A source of data. ``per_day`` (bytes), ``trend`` and ``level`` (constant bytes) have one draw per path."""

    name: str
    per_day: NDArray  # (paths,)
    trend: NDArray  # (paths,) the relative increase of each day's amount over the previous day's
    level: NDArray  # (paths,)
    age_days: float = 0.0
    retention_days: float | None = None
    purge_days: float = 1.0
    saved: bool = True
    unused_share: float = 0.0  # the share that the kubelet's image garbage collection can remove

    def terms(self) -> list[Term]:
        """Return the terms that add up to the stored bytes."""
        terms = []
        if self.per_day.any():
            is_drawn = bool(np.ptp(self.trend))
            trends = np.asarray(self.trend if is_drawn else self.trend[:1], float).tobytes()
            curve = GrowthCurve(trends, is_drawn, self.age_days, self.retention_days, self.purge_days)
            terms.append(Term(curve, (self.per_day,)))
        if self.level.any():
            terms.append(Term(ConstantCurve(), (self.level,)))
        return terms

    def is_equivalent(self, other: DataSource) -> bool:
        """Return True if both sources grow identically in every Monte Carlo draw, so that one can represent both."""
        drawn = ("per_day", "trend", "level")
        plain = ("name", "age_days", "retention_days", "purge_days", "saved")
        return all(getattr(self, name) == getattr(other, name) for name in plain) and all(
            np.array_equal(getattr(self, name), getattr(other, name)) for name in drawn
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class BackupCopies:
    """The retained copies of a backup schedule.

    ``of`` lists the backed-up drivers as (index, multiplicity); they precede this one. ``away`` is True for off-node
    copies.
    """

    name: str
    of: tuple[tuple[int, float], ...]
    every_days: float
    keep: int
    ratio: NDArray  # (paths,) the size of one copy relative to the data
    away: bool

    def terms(self, by_driver: Sequence[Sequence[Term]]) -> list[Term]:
        """Return the terms that add up to the bytes of the copies, given those of the preceding drivers."""
        return [
            Term(BackupCurve(curve, self.every_days, self.keep), (*draws, self.ratio), weight * times)
            for source, times in self.of
            for curve, draws, weight in by_driver[source]
        ]


def driver_terms(drivers: Sequence[DataSource | BackupCopies]) -> list[list[Term]]:
    """Return the terms of each data source and backup in *drivers*."""
    by_driver: list[list[Term]] = []
    for driver in drivers:
        by_driver.append(driver.terms() if isinstance(driver, DataSource) else driver.terms(by_driver))
    return by_driver


def driver_levels(drivers: Sequence[DataSource | BackupCopies], days: NDArray, paths: slice) -> NDArray:
    """Return the bytes that each data source and backup in *drivers* holds on consecutive whole *days*.

    The result has the shape (drivers, paths, days), where *paths* selects Monte Carlo draws.
    """
    values, levels = CurveValues(days, paths), np.empty((len(drivers), paths.stop - paths.start, len(days)))
    for number, terms in enumerate(driver_terms(drivers)):
        factors = sum_factors(terms, paths)
        levels[number] = weighted_sum((values[curve] for curve in factors), factors.values(), levels.shape[1:])
    return levels


class RandomDraws:
    """Random draws from named ranges, one per path. Ranges with the same name share their random numbers."""

    def __init__(self, streams: Streams, paths: int):
        self._streams = streams
        self.paths = paths
        self._drawn: dict[str, NDArray] = {}
        self._spread: dict[tuple[str, tuple[float, float], str], NDArray] = {}

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """Return one draw per path from the range *ends* (see ``kernels.growth.spread``). Do not modify the result."""
        low, high = ends
        if low == high:
            return np.broadcast_to(float(low), self.paths)
        if name not in self._drawn:
            self._drawn[name] = self._streams.take(f"storage/{name}").random(self.paths)
        if (name, ends, distribution) not in self._spread:
            self._spread[name, ends, distribution] = range_quantiles(self._drawn[name], ends, distribution)
        return self._spread[name, ends, distribution]


class RangeEnds:
    """A stand-in for ``RandomDraws`` with two paths: the low and the high end of every range."""

    paths = 2

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """Return the two ends of the range, ignoring its distribution."""
        return np.array(ends, float)


class RangeMedians:
    """A stand-in for ``RandomDraws`` with one path: the median of every range."""

    paths = 1

    def between(self, name: str, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
        """Return the median of the range as an array of length 1."""
        return (
            range_quantiles(np.array([0.5]), ends, distribution) if ends[0] != ends[1] else np.array([float(ends[0])])
        )


def writes_per_day(model: Model) -> float:
    """Return the mean number of write requests per day."""
    return mean_write_rate(model) * DAY_S


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficGrowth:
    """A growth entry given per write, with the range of bytes per day that the configured traffic implies."""

    growth: Growth
    writes_per_day: float
    by_traffic_bytes: tuple[int, int]  # per day

    @property
    def contradicts_daily_rate(self) -> bool:
        """True if the entry also has a range per day, and the traffic implies a growth outside it."""
        (low, high), (traffic_low, traffic_high) = self.growth.per_day_bytes, self.by_traffic_bytes
        return high > 0 and (traffic_high < low or traffic_low > high)


def traffic_growths(model: Model) -> list[TrafficGrowth]:
    """Return the distinct growth entries given per write, with their implied daily growth; none without writes."""
    writes = writes_per_day(model)
    by_rate: dict[tuple[object, ...], TrafficGrowth] = {}
    for growth in model.growth:
        if growth.per_write_bytes is None or not writes:
            continue
        low, high = growth.per_write_bytes
        by_traffic = (round(low * writes), round(high * writes))
        coupling = TrafficGrowth(growth=growth, writes_per_day=writes, by_traffic_bytes=by_traffic)
        by_rate.setdefault((growth.name, growth.per_day_bytes, growth.per_write_bytes), coupling)
    return list(by_rate.values())


def with_traffic_growth(model: Model, *, every: bool = False) -> Model:
    """Return *model* with per-write growth converted to per-day growth.

    By default, only entries without their own daily rate are converted. With *every*, all are. Raise ScenarioError if
    an entry has only a per-write rate and no path writes.
    """
    writes = writes_per_day(model)
    return replace(model, growth=tuple(_by_day(growth, writes, every=every) for growth in model.growth))


def _by_day(growth: Growth, writes: float, *, every: bool) -> Growth:
    """Return *growth* with a daily rate derived from *writes* per day, as ``with_traffic_growth`` describes."""
    if growth.per_write_bytes is None or not (every or growth.per_day_bytes == (0, 0)):
        return growth
    if not writes:
        if growth.per_day_bytes == (0, 0):
            raise ScenarioError(
                f"growth {growth.name}", "cannot derive a rate from the request paths and perWrite; set perDay"
            )
        return growth
    low, high = growth.per_write_bytes
    return replace(growth, per_day_bytes=(round(low * writes), round(high * writes)))


def scrape_interval_s(monitoring: Monitoring, job: str) -> float:
    """Return the scrape interval of the Prometheus *job*."""
    return next((j.interval_s for j in monitoring.jobs if j.job == job), monitoring.scrape_interval_s)


def count_series_targets(state: ClusterState, series: Series) -> int:
    """Count the nodes, containers, pods or targets that each have the time series described by *series*."""
    if series.each == "node":
        return len(state.nodes)
    if series.each == "container":
        return int(container_counts(state).sum())
    if series.each == "pod":
        return int(state.pod_active.sum())
    return series.targets


def with_retention(source: DataSource, retention_s: float) -> DataSource:
    """Return *source* with the retention of its store, unless it has its own."""
    if source.retention_days is not None or math.isinf(retention_s):
        return source
    return replace(source, retention_days=retention_s / DAY_S, purge_days=prometheus_block_s(retention_s) / DAY_S)


def count_growing_days(limits: DataLimits, trend: Trend) -> float:
    """Return for how long a measured *trend* can go on until old data expires as fast as new data arrives.

    Growth that has outlasted the retention comes from rising ingestion, and has no end.
    """
    kept_days = (limits.retention_s + prometheus_block_s(limits.retention_s)) / DAY_S
    return kept_days - trend.history_days if trend.history_days < kept_days else math.inf


def find_ceiling_bytes(limits: DataLimits, trend: Trend | None, level_bytes: float) -> float:
    """Return the level at which a measured volume stops growing, or inf. A limit far below it bounds nothing."""
    ceiling_bytes = limits.max_bytes if level_bytes <= limits.max_bytes + OVERHEAD_BYTES else math.inf
    if trend and trend.is_growing:
        return min(ceiling_bytes, trend.range_after(count_growing_days(limits, trend))[1])
    return ceiling_bytes


def count_days_to_fill(contents: Sequence[tuple[DataSource, float]], size_bytes: float) -> float:
    """Return how many days of mean growth fit in *size_bytes*. It is negative if the fixed part alone does not fit.

    *contents* are the sources in a volume, and how many times it holds each.
    """
    free_bytes = size_bytes - sum(float(source.level.mean()) * times for source, times in contents)
    per_day_bytes = sum(float(source.per_day.mean()) * times for source, times in contents)
    return free_bytes / per_day_bytes if per_day_bytes else math.copysign(math.inf, free_bytes)


def stop_growth(source: DataSource, days: float) -> DataSource:
    """Return *source* with at most *days* of data. It grows at its mean rate, so that all draws end at one level."""
    zeros = np.zeros(len(source.per_day))
    mean = replace(source, per_day=zeros + source.per_day.mean(), trend=zeros, level=zeros + source.level.mean())
    if source.retention_days is not None and source.retention_days + source.purge_days <= days:
        return mean
    return replace(mean, retention_days=days, purge_days=1.0)


def measured_source(
    disk: DiskUsage, draws: RandomDraws | RangeMedians, limits: DataLimits | None = None, *, grows: bool = True
) -> DataSource | None:
    """Return the data on *disk* with its fitted growth, or None if its history is too short for that.

    The ends of the trend's range are its P10 and P90. Unless it *grows*, return only today's level.
    """
    zeros, level = np.zeros(draws.paths), float(disk.used.values[-1])
    per_day, days = zeros, np.inf
    if grows:
        if (trend := fit_trend(*disk.used)) is None:
            return None
        if trend.is_growing:
            per_day = np.interp(draws.between(MEASURED_DATA, (0.0, 1.0)), (0.1, 0.5, 0.9), trend.per_day).clip(min=0)
            days = count_growing_days(limits, trend) if limits else np.inf
    return DataSource(
        name=MEASURED_DATA,
        per_day=per_day,
        trend=zeros,
        level=zeros + level,
        retention_days=days if np.isfinite(days) else None,
    )
