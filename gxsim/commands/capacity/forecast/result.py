"""Define ``StorageForecast``, the result of ``forecast``: storage, measured trends and the capacity plan."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.forecast.capacity_forecast import CapacityForecast
from gxsim.commands.capacity.forecast.dates import ForecastStart
from gxsim.commands.capacity.forecast.growth import PodGrowthForecast
from gxsim.commands.capacity.forecast.load_growth import LoadForecast
from gxsim.commands.capacity.forecast.plan.steps import GIVEN_BY, PLAN, CapacityPlan, PlanStep
from gxsim.commands.capacity.forecast.trends import TrendForecast
from gxsim.commands.capacity.forecast.urgency import find_filling, has_any_date, judge_storage
from gxsim.kube.state.volume_nodes import may_be_on_other_disks
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES
from gxsim.simulation.storage.assumptions import AssumedGrowth
from gxsim.simulation.storage.estimates import StatementCheck
from gxsim.simulation.storage.failing_services import FullDiskOutage
from gxsim.simulation.storage.forecast import (
    FULL,
    P50,
    QUANTILES,
    Forecast,
    ImageLimit,
    LostStandby,
    Purchase,
    VolumeMove,
)
from gxsim.simulation.storage.growth_drivers import MEASURED_DATA, MONTH_DAYS, TrafficGrowth
from gxsim.simulation.storage.plan import StorageRow
from gxsim.simulation.storage.retention import ShorterRetention
from gxsim.simulation.storage.rpo_rto import DoubleDiskFailure, Exposure

QUANTILE_NAMES = tuple(f"p{100 * quantile:.0f}" for quantile in QUANTILES)
MinDowntime = Annotated[float | None, "Minimum downtime of the pod"]
MaxDowntime = Annotated[float | None, "Maximum downtime of the pod"]


class SizedStorageRow(Row, frozen=True):
    """The columns that identify a disk or volume."""

    name: Annotated[str, "Name of the disk or volume"]
    kind: Annotated[
        str, "volume, copies, node (its disk), cluster (all disks), away (copies elsewhere), etcd (its quota)"
    ]
    node: Annotated[str, "Name of its node"]
    size_bytes: Annotated[float | None, "Its size; inf: it has none of its own; empty: unknown"]


class DiskForecastRow(SizedStorageRow, frozen=True):
    """Disks and volumes with the days until they are 85 % full and until they are full, inf beyond the horizon,
    empty where the size or the growth is unknown.
    """

    promised_bytes: Annotated[float | None, "Sizes of the volumes on it"]
    holds: Annotated[str, "What is on it, the fastest growing first"]
    assumes: Annotated[str, "Inputs that decide the date, for the disk and the PVC that fill up first"]
    p10_alert_days: Annotated[float | None, "Days until 85 % are used; 10th percentile"]
    p50_alert_days: Annotated[float | None, "Days until 85 % are used; 50th percentile"]
    p90_alert_days: Annotated[float | None, "Days until 85 % are used; 90th percentile"]
    p10_full_days: Annotated[float | None, "Days until it is full; 10th percentile"]
    p50_full_days: Annotated[float | None, "Days until it is full; 50th percentile"]
    p90_full_days: Annotated[float | None, "Days until it is full; 90th percentile"]
    full_probability: Annotated[float | None, "Share of the samples in which it is full within the horizon, 0 to 1"]


DISKS = TableSchema.of(DiskForecastRow, "disks", given_by=GIVEN_BY)


class ResizeRow(SizedStorageRow, frozen=True):
    """Disks and volumes to resize, with deadlines; a pod is down while its volume is moved."""

    by_days: Annotated[float | None, "Day by which to resize it", "Resize by"]
    needed_bytes: Annotated[float | None, "Size that it needs", "Size needed"]
    why: Annotated[str, "Why"]
    least_away_s: MinDowntime
    most_away_s: MaxDowntime


PURCHASES = TableSchema.of(ResizeRow, "purchases", given_by=GIVEN_BY)


class VolumeMoveRow(Row, frozen=True):
    """What it takes to move each volume that cannot be expanded, a year ahead."""

    claim: Annotated[str, "Namespace and name of the PersistentVolumeClaim", "PVC"]
    level_bytes: Annotated[float | None, "Data to copy", "Data"]
    least_copy_s: Annotated[float | None, "Time to copy it, at least"]
    most_copy_s: Annotated[float | None, "Time to copy it, at most"]
    restart_s: Annotated[float, "Time to stop and start the pod", "Restart"]
    least_away_s: MinDowntime
    most_away_s: MaxDowntime


MOVES = TableSchema.of(VolumeMoveRow, "moves", given_by=GIVEN_BY)


class DataExposureRow(Row, frozen=True):
    """RPO, RTO and under-replicated time of each stateful workload for each kind of failure, as deployed (in_force)
    and under its other variants.
    """

    workload: Annotated[str, "Namespace and name of the workload"]
    variant: Annotated[str, "Name of the variant of its storage", "Variant"]
    in_force: Annotated[bool, "Whether this variant is deployed"]
    loss: Annotated[str, "What fails", "Failure"]
    p10_lost_s: Annotated[float | None, "How far back acknowledged writes are lost; 10th percentile"]
    p50_lost_s: Annotated[float | None, "How far back acknowledged writes are lost; 50th percentile"]
    p90_lost_s: Annotated[float | None, "How far back acknowledged writes are lost; 90th percentile"]
    p10_outage_s: Annotated[float | None, "How long the data is not served; 10th percentile"]
    p50_outage_s: Annotated[float | None, "How long the data is not served; 50th percentile"]
    p90_outage_s: Annotated[float | None, "How long the data is not served; 90th percentile"]
    p10_exposed_s: Annotated[float | None, "How long the data is under-replicated; 10th percentile"]
    p50_exposed_s: Annotated[float | None, "How long the data is under-replicated; 50th percentile"]
    p90_exposed_s: Annotated[float | None, "How long the data is under-replicated; 90th percentile"]
    how: Annotated[str, "How the data is recovered", "Recovery"]


EXPOSURES = TableSchema.of(DataExposureRow, "exposures", given_by=GIVEN_BY)


class SecondFailureRow(Row, frozen=True):
    """What is lost if a second disk fails before the data of the first is restored."""

    first: Annotated[str, "Node whose disk fails first"]
    second: Annotated[str, "Node whose disk fails then"]
    probability: Annotated[float | None, "Probability of the second failure in that time, 0 to 1", "Probability"]
    exposed_s: Annotated[float | None, "How long the data of the first is being restored", "Restore time"]
    gone_together: Annotated[str, "Workloads whose data is lost because both fail", "Lost with both"]
    gone_with_first: Annotated[str, "Workloads whose data is lost with the first alone"]
    gone_with_second: Annotated[str, "Workloads whose data is lost with the second alone"]
    quorums: Annotated[str, "Consensus groups that lose quorum", "Quorum lost"]
    perhaps_gone: Annotated[str, "Workloads with data on these disks alone, whose backups are unknown"]


SECOND_LOSSES = TableSchema.of(SecondFailureRow, "second_losses", given_by=GIVEN_BY)


class FullDiskServiceRow(Row, frozen=True):
    """Services that go down or may go down when a disk or a group of PVCs is full."""

    name: Annotated[str, "Name of the disk or volume", "Disk or PVC"]
    service: Annotated[str, "Namespace and name of the Service"]
    state: Annotated[str, "fails, or may fail: through an inferred dependency, rejected writes or a full PVC"]
    what: Annotated[str, "What happens to the programs there", "What happens"]


FAILING_SERVICES = TableSchema.of(FullDiskServiceRow, "failing_services", given_by=GIVEN_BY)


class LostStandbyRow(Row, frozen=True):
    """When a primary is full if a standby is lost on day 0 and its replication slot keeps the WAL; empty: unknown."""

    workload: Annotated[str, "Namespace and name of the workload", "Primary of"]
    claim: Annotated[str, "Namespace and name of the primary's PersistentVolumeClaim"]
    node: Annotated[str, "Node with that volume; empty for a network volume", "Node"]
    least_wal_bytes: Annotated[float | None, "WAL of a day, at least"]
    most_wal_bytes: Annotated[float | None, "WAL of a day, at most"]
    p10_claim_full_days: Annotated[float | None, "Days until the PVC is full; 10th percentile"]
    p50_claim_full_days: Annotated[float | None, "Days until the PVC is full; 50th percentile"]
    p90_claim_full_days: Annotated[float | None, "Days until the PVC is full; 90th percentile"]
    p10_disk_full_days: Annotated[float | None, "Days until the node's disk is full; 10th percentile"]
    p50_disk_full_days: Annotated[float | None, "Days until the node's disk is full; 50th percentile"]
    p90_disk_full_days: Annotated[float | None, "Days until the node's disk is full; 90th percentile"]


LOST_STANDBYS = TableSchema.of(LostStandbyRow, "lost_standbys", given_by=GIVEN_BY)


class StatementRow(Row, frozen=True):
    """Documented values, compared with those derived from the Model."""

    text: Annotated[str, "What is documented", "Statement"]
    source: Annotated[str, "Where", "Source"]
    stated: Annotated[str, "The documented value"]
    derived: Annotated[str, "The value derived from the Model"]
    arithmetic: Annotated[str, "How it follows", "Calculation"]
    verdict: Annotated[str, "Whether the two agree", "Verdict"]


STATEMENTS = TableSchema.of(StatementRow, "statements", given_by=GIVEN_BY)


class TrafficGrowthRow(Row, frozen=True):
    """Daily growth as configured, and as derived from the writes of the request paths."""

    name: Annotated[str, "Name of the growth in the model", "Data"]
    workload: Annotated[str, "Namespace and name of the workload"]
    writes_per_day: Annotated[float, "Writes of the request paths"]
    least_stated_bytes: Annotated[float, "Configured daily growth, at least"]
    most_stated_bytes: Annotated[float, "Configured daily growth, at most"]
    least_by_traffic_bytes: Annotated[float, "Daily growth from these writes, at least"]
    most_by_traffic_bytes: Annotated[float, "Daily growth from these writes, at most"]


GROWTH_BY_TRAFFIC = TableSchema.of(TrafficGrowthRow, "growth_by_traffic", given_by=GIVEN_BY)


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
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()), repr=False, compare=False)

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
        if self.capacity and (month := self.capacity.demand.first_month) is not None:
            others.append((self.start.lead_months + month) * MONTH_DAYS)
        return self.trends.reached[0].days[1] <= min(others, default=np.inf)

    @property
    def _has_configured_limit(self) -> bool:
        """True if the configured growth reaches a limit, or it is unknown whether pods or load do."""
        return bool(find_filling(self.levels)) or (
            self.capacity is not None and self.capacity.verdict is not Verdict.OK
        )

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        levels = self.levels
        return tables_by_name(
            *(self.capacity.tables.values() if self.capacity else ()),
            *([self.trends.table] if self.trends else ()),
            *([PLAN.build(step.row for step in self.trend_steps)] if self.trends and not self.plan else ()),
            _table(DISKS, (_build_disk_row(levels, i, self.assumes.get(i, ())) for i in range(len(levels.rows)))),
            _table(PURCHASES, map(_build_resize_row, self.purchases)),
            _table(MOVES, map(_build_move_row, self.moves)),
            _table(EXPOSURES, map(_build_exposure_row, self.exposures)),
            _table(SECOND_LOSSES, map(_build_second_failure_row, self.second_losses)),
            STATEMENTS.build(map(_build_statement_row, self.statements)),
            GROWTH_BY_TRAFFIC.build(map(_build_growth_row, self.growth)),
            FAILING_SERVICES.build(_list_service_rows(self.outages, levels)),
            _table(LOST_STANDBYS, map(_build_standby_row, self.lost_standbys)),
            self.fixes,
        )


def _table[R: Row](schema: TableSchema[R], rows: Iterable[R]) -> Table[R]:
    """Build a table from *rows*, converting NaN (unknown) to None."""
    known = []
    for row in rows:
        cells = structs.astuple(row)
        known.append(type(row)(*(None if isinstance(cell, float) and np.isnan(cell) else cell for cell in cells)))
    return schema.build(known)


def _quantile_cells(name: str, values: Iterable[float]) -> dict[str, float]:
    """Return the cells for the quantile columns of the metric *name*, given one of *values* per quantile."""
    return {f"{quantile}_{name}": float(value) for quantile, value in zip(QUANTILE_NAMES, values, strict=True)}


def _build_disk_row(levels: Forecast, index: int, assumes: Sequence[str]) -> DiskForecastRow:
    disk = levels.rows[index]
    return DiskForecastRow(
        name=disk.name,
        kind=disk.kind,
        node=disk.node,
        size_bytes=disk.size_bytes,
        promised_bytes=disk.promised_bytes,
        holds=", ".join(disk.holds),
        assumes=", ".join(assumes),
        **_quantile_cells("alert_days", levels.dates[0, index]),
        **_quantile_cells("full_days", levels.dates[1, index]),
        full_probability=float(levels.reached[1, index]),
    )


def _build_resize_row(purchase: Purchase) -> ResizeRow:
    return ResizeRow(
        name=purchase.row.name,
        kind=purchase.row.kind,
        node=purchase.row.node,
        size_bytes=purchase.row.size_bytes,
        by_days=purchase.by_days,
        needed_bytes=purchase.needed_bytes,
        why=purchase.why,
        least_away_s=purchase.move.downtime_s[0] if purchase.move else None,
        most_away_s=purchase.move.downtime_s[1] if purchase.move else None,
    )


def _build_move_row(move: VolumeMove) -> VolumeMoveRow:
    return VolumeMoveRow(
        claim=move.claim,
        level_bytes=move.level_bytes,
        least_copy_s=move.copy_s[0],
        most_copy_s=move.copy_s[1],
        restart_s=move.restart_s,
        least_away_s=move.downtime_s[0],
        most_away_s=move.downtime_s[1],
    )


def _build_exposure_row(exposure: Exposure) -> DataExposureRow:
    cells: dict[str, float] = {}
    for name in ("lost_s", "outage_s", "exposed_s"):
        cells |= _quantile_cells(name, np.quantile(getattr(exposure, name), QUANTILES, method="inverted_cdf"))
    return DataExposureRow(
        workload=f"{exposure.namespace}/{exposure.workload}",
        variant=exposure.store.name,
        in_force=exposure.store.in_force,
        loss=exposure.loss,
        how=exposure.how,
        **cells,
    )


def _build_second_failure_row(loss: DoubleDiskFailure) -> SecondFailureRow:
    return SecondFailureRow(
        first=loss.first,
        second=loss.second,
        probability=loss.probability,
        exposed_s=loss.exposed_s,
        gone_together=", ".join(loss.gone_together),
        gone_with_first=", ".join(loss.gone_with_first),
        gone_with_second=", ".join(loss.gone_with_second),
        quorums=", ".join(loss.quorums),
        perhaps_gone=", ".join(loss.perhaps_gone),
    )


def _list_service_rows(outages: Sequence[FullDiskOutage], levels: Forecast) -> Iterator[FullDiskServiceRow]:
    return (
        FullDiskServiceRow(name=levels.rows[i].name, service=service, state=STATES[state], what=outage.what)
        for outage in outages
        for i in outage.rows
        for state, services in ((FAILS, outage.fails), (MAY_FAIL, outage.may_fail))
        for service in services
    )


def _build_standby_row(standby: LostStandby) -> LostStandbyRow:
    return LostStandbyRow(
        workload=standby.workload,
        claim=standby.claim,
        node=standby.node,
        least_wal_bytes=float(standby.wal_per_day_bytes[0]),
        most_wal_bytes=float(standby.wal_per_day_bytes[1]),
        **_quantile_cells("claim_full_days", standby.claim_days),
        **_quantile_cells("disk_full_days", standby.disk_days),
    )


def _build_statement_row(finding: StatementCheck) -> StatementRow:
    return StatementRow(
        text=finding.statement.text,
        source=finding.statement.source,
        stated=finding.stated,
        derived=finding.derived,
        arithmetic=finding.arithmetic,
        verdict=finding.verdict,
    )


def _build_growth_row(coupling: TrafficGrowth) -> TrafficGrowthRow:
    return TrafficGrowthRow(
        name=coupling.growth.name,
        workload=f"{coupling.growth.namespace}/{coupling.growth.workload}",
        writes_per_day=coupling.writes_per_day,
        least_stated_bytes=coupling.growth.per_day_bytes[0],
        most_stated_bytes=coupling.growth.per_day_bytes[1],
        least_by_traffic_bytes=coupling.by_traffic_bytes[0],
        most_by_traffic_bytes=coupling.by_traffic_bytes[1],
    )
