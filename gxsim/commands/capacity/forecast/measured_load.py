"""Measure how fast the load grows, from the history of the CPU that follows it."""

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property

import numpy as np
from msgspec import Struct

from gxsim.analysis.fixes.edits.load import LoadScope, resolve_load_scope
from gxsim.commands.capacity.forecast.rates import MAX_MONTHLY_FACTOR, GrowthRate
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.demand.workloads import CpuDemand
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import CpuSeries
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.kernels.trend import Trend, fit_trend

ADVISED_HISTORY_DAYS = 90  # A shorter history often hides growth of a few percent a month.
FASTER_RATIO = 1.25  # assumed: times the growth of the total, beyond which a workload has a trend of its own

# Returns the growth that a plan assumes for a workload (``namespace/name``), in percent a month.
PlannedPercent = Callable[[str], float]


class MeasuredRate(Struct, frozen=True, kw_only=True):
    """The growth of the load on ``name`` in percent a month, as ``history_days`` show it.

    ``name`` is a namespace, a workload, or empty for the cluster. ``percent`` is 0 unless the growth stands out from
    the noise. The history excludes only rates below ``min_percent`` and above ``max_percent``.
    """

    name: str
    percent: float
    min_percent: float
    max_percent: float
    history_days: float

    @classmethod
    def from_trend(cls, name: str, trend: Trend) -> MeasuredRate:
        """Convert a *trend* of ``LoadHistory`` to compound rates, rounded to a tenth of a percent."""
        # Without a level for each weekday, the trend's own is that of the last day, which may be a Sunday.
        level = trend.level if trend.covers_weekdays and trend.level > 0 else 1.0
        logs = (min(per_day / level * MONTH_DAYS, math.log(MAX_MONTHLY_FACTOR)) for per_day in trend.per_day)
        slow, probable, fast = (round(100 * math.expm1(log), 1) for log in logs)
        return cls(
            name=name, percent=max(probable, 0.0), min_percent=slow, max_percent=fast, history_days=trend.history_days
        )


class UnplannedGrowth(Struct, frozen=True, kw_only=True):
    """A ``measured`` rate that is higher than the ``planned_percent`` a month."""

    measured: MeasuredRate
    planned_percent: float


class LoadHistory:
    """The CPU over time that follows the load in *scope*. ``series`` has it by row of *demand*.

    Trends are in multiples of the busiest time, to which load factors refer.
    """

    def __init__(self, demand: CpuDemand, scope: LoadScope):
        self._demand, self._name = demand, scope.workload or scope.namespace
        following = demand.following.milli if demand.following and not scope.workload else {}
        self.series: dict[int, CpuSeries] = {}
        for row, entry in enumerate(demand.entries):
            if entry.series and scope.has(entry.workload.key) and (entry.follows_load or scope.workload):
                self.series[row] = replace(entry.series, total_milli=following.get(row, entry.series.total_milli))

    @cached_property
    def total_trend(self) -> Trend | None:
        """The trend of all workloads together, or None if the history is too short."""
        if not self.series:
            return None
        times_s = max((series.times_s for series in self.series.values()), key=len)
        total_milli = np.sum([series.held_at(times_s) for series in self.series.values()], axis=0)
        return _fit_busy_times(CpuSeries(times_s=times_s, total_milli=total_milli))

    @property
    def total_rate(self) -> MeasuredRate | None:
        return MeasuredRate.from_trend(self._name, self.total_trend) if self.total_trend else None

    @cached_property
    def workload_trends(self) -> dict[int, Trend]:
        """The trends of the workloads that clearly grow, by row."""
        trends = {row: _fit_busy_times(series) for row, series in self.series.items()}
        return {row: trend for row, trend in trends.items() if trend and trend.is_growing}

    def workload_of(self, row: int) -> str:
        return self._demand.entries[row].workload.key

    def find_unplanned_total(self, planned: PlannedPercent) -> UnplannedGrowth | None:
        """Return the growth of the total if it exceeds the *planned* rates, weighted by the CPU of each workload."""
        rate = self.total_rate
        if rate is None or not rate.percent:
            return None
        percents = [planned(self.workload_of(row)) for row in self.series]
        # The measured rate is that of the daily peaks, so means would give constant workloads too much weight.
        weights = [series.window_means(series.total_milli).max() for series in self.series.values()]
        planned_percent = round(float(np.average(percents, weights=weights)), 1)
        return (
            UnplannedGrowth(measured=rate, planned_percent=planned_percent) if rate.percent > planned_percent else None
        )

    def find_faster_workloads(self, planned: PlannedPercent | None) -> dict[int, UnplannedGrowth]:
        """Return the workloads whose growth neither the trend of the total nor the *planned* rates cover, by row."""
        total_percent = self.total_rate.percent if self.total_rate else 0.0
        is_total_planned = planned is not None and self.find_unplanned_total(planned) is None
        faster = {}
        for row, trend in self.workload_trends.items():
            rate = MeasuredRate.from_trend(self.workload_of(row), trend)
            planned_percent = round(planned(rate.name), 1) if planned else 0.0
            # A total that the plan covers gets no trend, so it does not stand for a workload with a lower planned rate.
            common_percent = min(total_percent, planned_percent) if is_total_planned else total_percent
            if rate.percent > max(planned_percent, FASTER_RATIO * common_percent):
                faster[row] = UnplannedGrowth(measured=rate, planned_percent=planned_percent)
        return faster


def look_up_planned_percent(rates: Sequence[GrowthRate], cluster: Cluster) -> PlannedPercent:
    """Return the function that gives each workload of *cluster* the narrowest of the *rates* that covers it, or 0."""
    scopes = {}
    for rate in rates:
        with suppress(ScenarioError):  # The plan has checked the name, so it is that of a later launch.
            scopes[rate] = resolve_load_scope(rate.name, cluster, Argument("growth", rate.name))
    narrowest_first = sorted(scopes, key=lambda rate: (not scopes[rate].workload, not scopes[rate].namespace))

    def find_percent(workload: str) -> float:
        logs = (rate.monthly_log for rate in narrowest_first if scopes[rate].has(workload))
        return 100 * math.expm1(next(logs, 0.0))

    return find_percent


def _fit_busy_times(series: CpuSeries) -> Trend | None:
    means = series.window_means(series.total_milli)
    return fit_trend(series.times_s[: len(means)], means / (means.max() or 1.0), is_traffic=True)
