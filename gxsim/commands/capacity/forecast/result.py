"""Define ``StorageForecast``, the result of ``forecast``: storage, measured trends and the capacity plan."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, timedelta

import numpy as np

from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.forecast.capacity_forecast import CapacityForecast
from gxsim.commands.capacity.forecast.dates import ForecastStart
from gxsim.commands.capacity.forecast.growth import PodGrowthForecast
from gxsim.commands.capacity.forecast.load_growth import LoadForecast
from gxsim.commands.capacity.forecast.plan.steps import PLAN, CapacityPlan, PlanStep
from gxsim.commands.capacity.forecast.storage_tables import list_storage_tables
from gxsim.commands.capacity.forecast.trends import TrendForecast
from gxsim.commands.capacity.forecast.urgency import find_filling, has_any_date, judge_storage
from gxsim.kube.state.volume_nodes import may_be_on_other_disks
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.simulation.storage.assumptions import AssumedGrowth
from gxsim.simulation.storage.failing_services import FullDiskOutage
from gxsim.simulation.storage.forecast import FULL, P50, Forecast, ImageLimit, LostStandby, Purchase, VolumeMove
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS, TrafficGrowth
from gxsim.simulation.storage.measured_growth import MEASURED_DATA
from gxsim.simulation.storage.plan import StorageRow
from gxsim.simulation.storage.retention import ShorterRetention
from gxsim.simulation.storage.rpo_rto import DoubleDiskFailure, Exposure
from gxsim.simulation.storage.statements import StatementCheck


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageForecast(CommandResult):
    """The result of ``forecast``. ``tables`` presents all of it.

    Attributes
    ----------
    levels : Forecast
        The fill level of each disk and volume over time. Empty if only pod growth was requested and no Model
        configures data growth.
    growth : sequence of Coupling
        Configured daily growth compared with that derived from traffic. ``from_traffic`` says which was used.
    assumes : mapping of int to sequence of str
        The inputs that decide the earliest dates, by row of ``levels``.
    assumed_growth : AssumedGrowth or None
        The unmeasured growth that contributes most to the first full disk, or to the fullest if none fills.
    left_out : sequence of str
        What the forecast does not count.
    without_store : sequence of str
        Workloads for which the impact of data loss is unknown.
    pairs_left_out : int
        Number of node pairs with volumes that ``second_losses`` omits.
    capacity : CapacityForecast or None
        The capacity plan, and the limits that are reached without it. Set only if a rate was given.
    pod_growth : PodGrowthForecast or None
        The plan for growing workloads, and when capacity runs out without it. Set only if a growth rate was given.
    load_growth : LoadForecast or None
        The plan for growing load, and when that overloads a workload without it. Set only with ``load``.
    image_limit : ImageLimit or None
        When the kubelet starts image garbage collection on the disk that fills up first.
    retentions : sequence of ShorterRetention
        How many backups to keep where they fill a disk or volume, and when it is full then.
    trends : TrendForecast or None
        When measured storage, memory and load reach their limits. Set only with usage over time.
    trend_steps : sequence of Step
        The resizes and decisions that ``trends`` call for. With a rate, they are in ``plan`` instead.
    unchecked_replicas : sequence of str
        The PVCs on Longhorn whose disks the input lacks, so that it is unknown whether they can take a resize.
    start : ForecastStart
        The given start and the date of the input. The days of disks and trends count from its ``origin``.
    fixes : Table
        The first steps of the plan, and what to do about each disk and trend that reaches its limit.
    """

    levels: Forecast
    purchases: Sequence[Purchase] = ()
    moves: Sequence[VolumeMove] = ()
    exposures: Sequence[Exposure] = ()
    second_losses: Sequence[DoubleDiskFailure] = ()
    statements: Sequence[StatementCheck] = ()
    growth: Sequence[TrafficGrowth] = ()
    from_traffic: bool = False
    beginning: InputSummary
    outages: Sequence[FullDiskOutage] = ()
    lost_standbys: Sequence[LostStandby] = ()
    assumes: Mapping[int, Sequence[str]] = field(default_factory=dict)
    assumed_growth: AssumedGrowth | None = None
    left_out: Sequence[str] = ()
    without_store: Sequence[str] = ()
    pairs_left_out: int = 0
    unchecked_replicas: Sequence[str] = ()
    capacity: CapacityForecast | None = None
    image_limit: ImageLimit | None = None
    retentions: Sequence[ShorterRetention] = ()
    trends: TrendForecast | None = None
    trend_steps: Sequence[PlanStep] = ()
    start: ForecastStart = field(default_factory=ForecastStart)
    case: Case | None = field(default=None, repr=False, compare=False)  # that the forecast starts from
    fixes: Table = field(default_factory=lambda: tabulate_fixes(()), repr=False, compare=False)

    @property
    def pod_growth(self) -> PodGrowthForecast | None:
        demand = self.capacity.demand if self.capacity else None
        return demand if isinstance(demand, PodGrowthForecast) else None

    @property
    def load_growth(self) -> LoadForecast | None:
        demand = self.capacity.demand if self.capacity else None
        return demand if isinstance(demand, LoadForecast) else None

    @property
    def plan(self) -> CapacityPlan | None:
        """The dated changes and purchases. It is None without a rate, and for load without usage."""
        return self.capacity.plan if self.capacity else None

    @property
    def first_day(self) -> date | None:
        """The day on which the report begins, or None if it has no calendar."""
        return self.plan.start if self.plan else self.start.day

    @property
    def origin(self) -> date | None:
        """The date of day 0 of disks and trends, or None without a calendar."""
        return self.first_day - timedelta(self.start.lead_days) if self.first_day else None

    @property
    def harm(self) -> Verdict:
        """The highest urgency: of storage, of measured trends, and of growing pods or load if those were asked for."""
        verdict = judge_storage(self.levels)
        if self.capacity:
            verdict = max(self.capacity.verdict, verdict) if find_filling(self.levels) else self.capacity.verdict
        if self.trends and self.has_only_trends:
            verdict = max(verdict, self.trends.verdict) if has_any_date(self.levels) else self.trends.verdict
        elif self.trends and self.trends.has_warnings:
            verdict = max(verdict, self.trends.verdict)
        return max(verdict, Verdict.WARNING) if self.contradicted_growth else verdict

    def find_oversized_volumes(self, disk: StorageRow) -> list[str]:
        """List the growing local volumes that are each larger than the node *disk*, and so may be on another one."""
        volumes = (row for row in self.levels.rows if row.kind == "volume" and row.holds and row.node == disk.name)
        return [
            row.name
            for row in sorted(volumes, key=lambda row: -row.size_bytes)
            if disk.kind == "node" and may_be_on_other_disks(row.size_bytes, disk.size_bytes)
        ]

    @property
    def contradicted_growth(self) -> list[TrafficGrowth]:
        """The daily growth that the dates rest on, although the write rate of the Model contradicts it."""
        return [] if self.from_traffic else [coupling for coupling in self.growth if coupling.contradicts_daily_rate]

    @property
    def has_only_trends(self) -> bool:
        """True if neither the Model nor an argument gives any growth."""
        is_configured = any(name != MEASURED_DATA for row in self.levels.rows for name in row.holds)
        return not (self.capacity or is_configured)

    @property
    def is_trend_first(self) -> bool:
        """True if a measured trend reaches its limit before any configured growth does, or there is no such growth."""
        if self.trends is None:
            return False
        if self.trends.unplanned and self.trends.reached and self.trends.reached[0].cause:
            return False  # The plan stays in view, and says that the load outgrows it.
        if not self.trends.reached:
            return self.has_only_trends or (bool(self.trends.near) and not self._has_configured_limit)
        others = [float(self.levels.dates[FULL, row, P50]) for row in find_filling(self.levels)]
        if self.capacity and self.capacity.first_month is not None:
            others.append((self.start.lead_months + self.capacity.first_month) * MONTH_DAYS)
        return self.trends.reached[0].days[1] <= min(others, default=np.inf)

    @property
    def _has_configured_limit(self) -> bool:
        """True if the configured growth reaches a limit, or it is unknown whether pods or load do."""
        return bool(find_filling(self.levels)) or (
            self.capacity is not None and self.capacity.verdict is not Verdict.OK
        )

    @property
    def tables(self) -> Mapping[str, Table]:
        return tables_by_name(
            *(self.capacity.tables.values() if self.capacity else ()),
            *([self.trends.table] if self.trends else ()),
            *([PLAN.build(step.row for step in self.trend_steps)] if self.trends and not self.plan else ()),
            *list_storage_tables(self),
            self.fixes,
        )
