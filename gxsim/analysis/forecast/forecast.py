"""Forecast when volumes and disks fill up, when to resize them, and the impact of losing their data."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from gxsim.analysis.core.arguments import parse_days
from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.input_summary import InputSummary
from gxsim.analysis.core.result import CommandResult, tables_by_name
from gxsim.analysis.core.verdict import Verdict, qualify_verdict
from gxsim.analysis.edits.replica_growth import notes_on_growth
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.forecast.growth import PodGrowthForecast, forecast_pod_growth, parse_growth_rate
from gxsim.analysis.forecast.load_growth import LoadForecast, forecast_load
from gxsim.analysis.forecast.urgency import find_filling, judge_storage
from gxsim.analysis.placement.place import place_case
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.size_limits import check_forecast
from gxsim.model.base.notes import Action
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES
from gxsim.simulation.results.scope import NamespaceScope, resolve_scope
from gxsim.simulation.storage import forecast as storage
from gxsim.simulation.storage.assumptions import deciding_inputs, uncounted_data_caveats, workloads_without_store
from gxsim.simulation.storage.failing_services import FullDiskOutage, find_full_disk_outages
from gxsim.simulation.storage.forecast import (
    FULL,
    P50,
    QUANTILES,
    Forecast,
    ImageLimit,
    LostStandby,
    Purchase,
    StorageRow,
    VolumeMove,
    restart_times_by_pvc,
)
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS, RandomDraws, TrafficGrowth, traffic_growths
from gxsim.simulation.storage.retention import ShorterRetention, find_shorter_retentions
from gxsim.simulation.storage.rpo_rto import (
    DoubleDiskFailure,
    Exposure,
    compute_exposures,
    find_double_disk_failures,
    repair_notes,
)
from gxsim.simulation.storage.statements import StatementCheck, check_statements
from gxsim.util.rng import Streams

QUANTILE_NAMES = tuple(f"p{100 * quantile:.0f}" for quantile in QUANTILES)


def _quantile_columns(name: str, meaning: str) -> list[Column]:
    """Build one column per quantile for the metric *name*, which is sampled from the Model's ranges."""
    return [
        Column(f"{quantile}_{name}", float, f"{meaning}; {quantile[1:]}th percentile") for quantile in QUANTILE_NAMES
    ]


GIVEN_BY = ("gxsim forecast",)
DISK_COLUMNS = (  # the columns that identify a disk or volume
    Column("name", str, "Name of the disk or volume"),
    Column(
        "kind",
        str,
        "volume, copies, node (its disk), cluster (all disks), away (copies elsewhere), etcd (its quota)",
    ),
    Column("node", str, "Name of its node"),
    Column("size_bytes", float, "Its size; inf: it has none of its own; empty: unknown"),
)
MIN_DOWNTIME = Column("least_away_s", float, "Minimum downtime of the pod")
MAX_DOWNTIME = Column("most_away_s", float, "Maximum downtime of the pod")
EXPOSURE_S = {
    "lost_s": "How far back acknowledged writes are lost",
    "outage_s": "How long the data is not served",
    "exposed_s": "How long the data is under-replicated",
}
DISKS = TableSchema(
    "disks",
    "Disks and volumes with the days until they are 85 % full and until they are full, inf beyond the horizon, "
    "empty where the size or the growth is unknown",
    (
        *DISK_COLUMNS,
        Column("promised_bytes", float, "Sizes of the volumes on it"),
        Column("holds", str, "What is on it"),
        Column("assumes", str, "Inputs that decide the date, for the disk and the PVC that fill up first"),
        *_quantile_columns("alert_days", "Days until 85 % are used"),
        *_quantile_columns("full_days", "Days until it is full"),
        Column("full_probability", float, "Share of the samples in which it is full within the horizon, 0 to 1"),
    ),
    GIVEN_BY,
)
ROWS = TableSchema(
    "rows",
    "Older name and form of `disks`: the list `rows` of the document, with all quantiles of a metric in one cell",
    (
        *DISK_COLUMNS,
        Column("alert_days", dict, "Days until 85 % are used, by p10, p50 and p90"),
        Column("full_days", dict, "Days until it is full, by p10, p50 and p90"),
    ),
    GIVEN_BY,
)
LEVELS = TableSchema(
    "levels",
    "What each disk and volume holds on some days of the forecast",
    (
        Column("name", str, "Name of the disk or volume"),
        Column("day", float, "Day of the forecast"),
        *_quantile_columns("bytes", "What it holds then"),
    ),
    GIVEN_BY,
)
RETENTIONS = TableSchema(
    "retentions",
    "Shorter backup retentions that keep a disk or volume from filling up, or at least double the time until then",
    (
        *DISK_COLUMNS,
        Column("backup", str, "Name of the backup in the Model"),
        Column("keep", int, "Copies kept now"),
        Column("proposed_keep", int, "Copies to keep"),
        *_quantile_columns("full_days", "Days until it is full with that many"),
    ),
    GIVEN_BY,
)
PURCHASES = TableSchema(
    "purchases",
    "Disks and volumes to resize, with deadlines; a pod is down while its volume is moved",
    (
        *DISK_COLUMNS,
        Column("by_days", float, "Day by which to resize it", "Resize by"),
        Column("needed_bytes", float, "Size that it needs", "Size needed"),
        Column("why", str, "Why"),
        MIN_DOWNTIME,
        MAX_DOWNTIME,
    ),
    GIVEN_BY,
)
MOVES = TableSchema(
    "moves",
    "What it takes to move each volume that cannot be expanded, a year ahead",
    (
        Column("claim", str, "Namespace and name of the PersistentVolumeClaim", "PVC"),
        Column("level_bytes", float, "Data to copy", "Data"),
        Column("least_copy_s", float, "Time to copy it, at least"),
        Column("most_copy_s", float, "Time to copy it, at most"),
        Column("restart_s", float, "Time to stop and start the pod", "Restart"),
        MIN_DOWNTIME,
        MAX_DOWNTIME,
    ),
    GIVEN_BY,
)
EXPOSURES = TableSchema(
    "exposures",
    "RPO, RTO and under-replicated time of each stateful workload for each kind of failure, "
    "as deployed (in_force) and under its other variants",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("variant", str, "Name of the variant of its storage", "Variant"),
        Column("in_force", bool, "Whether this variant is deployed"),
        Column("loss", str, "What fails", "Failure"),
        *(column for name, meaning in EXPOSURE_S.items() for column in _quantile_columns(name, meaning)),
        Column("how", str, "How the data is recovered", "Recovery"),
    ),
    GIVEN_BY,
)
SECOND_LOSSES = TableSchema(
    "second_losses",
    "What is lost if a second disk fails before the data of the first is restored",
    (
        Column("first", str, "Node whose disk fails first"),
        Column("second", str, "Node whose disk fails then"),
        Column("probability", float, "Probability of the second failure in that time, 0 to 1", "Probability"),
        Column("exposed_s", float, "How long the data of the first is being restored", "Restore time"),
        Column("gone_together", str, "Workloads whose data is lost because both fail", "Lost with both"),
        Column("gone_with_first", str, "Workloads whose data is lost with the first alone"),
        Column("gone_with_second", str, "Workloads whose data is lost with the second alone"),
        Column("quorums", str, "Consensus groups that lose quorum", "Quorum lost"),
        Column("perhaps_gone", str, "Workloads with data on these disks alone, whose backups are unknown"),
    ),
    GIVEN_BY,
)
FAILING_SERVICES = TableSchema(
    "failing_services",
    "Services that are down or at risk when a disk or a group of PVCs is full",
    (
        Column("name", str, "Name of the disk or volume", "Disk or PVC"),
        Column("service", str, "Namespace and name of the Service"),
        Column("state", str, "fails, or may fail: through an inferred dependency, rejected writes or a full PVC"),
        Column("what", str, "What happens to the programs there", "What happens"),
    ),
    GIVEN_BY,
)
LOST_STANDBYS = TableSchema(
    "lost_standbys",
    "When a primary is full if a standby is lost on day 0 and its replication slot keeps the WAL; empty: unknown",
    (
        Column("workload", str, "Namespace and name of the workload", "Primary of"),
        Column("claim", str, "Namespace and name of the primary's PersistentVolumeClaim"),
        Column("node", str, "Node with that volume; empty for a network volume", "Node"),
        Column("least_wal_bytes", float, "WAL of a day, at least"),
        Column("most_wal_bytes", float, "WAL of a day, at most"),
        *_quantile_columns("claim_full_days", "Days until the PVC is full"),
        *_quantile_columns("disk_full_days", "Days until the node's disk is full"),
    ),
    GIVEN_BY,
)
STATEMENTS = TableSchema(
    "statements",
    "Documented values, compared with those derived from the Model",
    (
        Column("text", str, "What is documented", "Statement"),
        Column("source", str, "Where", "Source"),
        Column("stated", str, "The documented value"),
        Column("derived", str, "The value derived from the Model"),
        Column("arithmetic", str, "How it follows", "Calculation"),
        Column("verdict", str, "Whether the two agree", "Verdict"),
    ),
    GIVEN_BY,
)
GROWTH_BY_TRAFFIC = TableSchema(
    "growth_by_traffic",
    "Daily growth as configured, and as derived from the writes of the request paths",
    (
        Column("name", str, "Name of the growth in the model", "Data"),
        Column("workload", str, "Namespace and name of the workload"),
        Column("writes_per_day", float, "Writes of the request paths"),
        Column("least_stated_bytes", float, "Configured daily growth, at least"),
        Column("most_stated_bytes", float, "Configured daily growth, at most"),
        Column("least_by_traffic_bytes", float, "Daily growth from these writes, at least"),
        Column("most_by_traffic_bytes", float, "Daily growth from these writes, at most"),
    ),
    GIVEN_BY,
)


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
    left_out : sequence of str
        What the forecast does not count.
    without_store : sequence of str
        Workloads for which the impact of data loss is unknown.
    pairs_left_out : int
        Number of node pairs with volumes that ``second_losses`` omits.
    pod_growth : PodGrowthForecast or None
        When growing workloads run out of capacity. Set only if a growth rate was given.
    load_growth : LoadForecast or None
        When growing load overloads a workload. Set only if a rate was given as ``load``.
    image_limit : ImageLimit or None
        When the kubelet starts image garbage collection on the disk that fills up first.
    retentions : sequence of ShorterRetention
        How many backups to keep where they fill a disk or volume, and when it is full then.
    """

    levels: Forecast
    purchases: Sequence[Purchase]
    moves: Sequence[VolumeMove]
    exposures: Sequence[Exposure]
    second_losses: Sequence[DoubleDiskFailure]
    statements: Sequence[StatementCheck]
    growth: Sequence[TrafficGrowth]
    from_traffic: bool
    beginning: InputSummary
    outages: Sequence[FullDiskOutage] = ()
    lost_standbys: Sequence[LostStandby] = ()
    assumes: Mapping[int, Sequence[str]] = field(default_factory=dict)
    left_out: Sequence[str] = ()
    without_store: Sequence[str] = ()
    pairs_left_out: int = 0
    pod_growth: PodGrowthForecast | None = None
    load_growth: LoadForecast | None = None
    image_limit: ImageLimit | None = None
    retentions: Sequence[ShorterRetention] = ()

    @property
    def verdict(self) -> Verdict:
        """The highest urgency: of storage, and of growing pods or load if those were asked for."""
        growth, verdict = self.pod_growth or self.load_growth, judge_storage(self.levels)
        if growth is not None:
            verdict = max(growth.verdict, verdict) if find_filling(self.levels) else growth.verdict
        return qualify_verdict(verdict, self.beginning.gaps)

    @property
    def is_storage_first(self) -> bool:
        """True if a disk or volume is full before growing pods or load reach a limit, or they were not asked for.

        If their limit is unknown, only storage that is at risk comes first.
        """
        growth, filling = self.pod_growth or self.load_growth, find_filling(self.levels)
        if growth is None or not filling:
            return growth is None
        if growth.verdict is Verdict.UNKNOWN and judge_storage(self.levels) < Verdict.UNKNOWN:
            return False
        full_days = float(self.levels.dates[FULL, filling[0], P50])
        return growth.first_month is None or full_days < growth.first_month * MONTH_DAYS

    @property
    def tables(self) -> Mapping[str, Table]:
        return tables_by_name(
            *(self.pod_growth.tables.values() if self.pod_growth else ()),
            *(self.load_growth.tables.values() if self.load_growth else ()),
            _disks_table(self.levels, self.assumes),
            _levels_table(self.levels),
            _purchases_table(self.purchases),
            _retentions_table(self.retentions),
            _moves_table(self.moves),
            _exposures_table(self.exposures),
            _second_losses_table(self.second_losses),
            _statements_table(self.statements),
            _growth_by_traffic_table(self.growth),
            _failing_services_table(self.outages, self.levels),
            _lost_standbys_table(self.lost_standbys),
            _legacy_rows_table(self.levels),
        )


def forecast(
    case: Input,
    *,
    horizon_days: float | str = 1096,
    from_traffic: bool = False,
    paths: int = 10_000,
    seed: int | None = None,
    namespace: str = "",
    growth: str | None = None,
    load: str | None = None,
    autoscaling: bool = True,
) -> StorageForecast:
    """Forecast when disks and volumes fill up, and the impact of losing their data.

    Data growth comes from ``growth`` in a Model.

    Parameters
    ----------
    case : path, list of paths or Case
        Manifests or a snapshot with a Model, a Scenario, or a loaded Case.
    horizon_days : float or str, default 1096
        Length of the forecast, in days or as a duration such as ``"3y"``.
    from_traffic : bool, default False
        Use the growth per write instead of the growth per day, where the Model has both.
    paths : int, default 10000
        Number of Monte Carlo samples of the Model's ranges.
    seed : int, optional
        Random seed. Defaults to the Scenario's seed.
    namespace : str, optional
        Report only this namespace's volumes and Services, the volumes that they depend on, and node disks.
    growth : str, optional
        A replica growth rate such as ``"3%/month"``. Also forecast the month in which pods no longer fit in the
        cluster. Replicas grow as with ``grow`` in ``whatif``. This needs no Model.
    load : str, optional
        Instead of *growth*, a rate at which the measured CPU load grows. Forecast the month in which it overloads a
        workload: with all nodes up, a node down and a zone down.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    StorageForecast
        Fill dates with quantiles, resize deadlines, and RPO and RTO per workload.

    Raises
    ------
    ScenarioError
        If the input or an argument is invalid.

    Examples
    --------
    >>> result = gxsim.forecast(["shop.yaml", "model.yaml"], paths=1000)
    >>> volume = next(row for row in result.tables["disks"].rows() if row["kind"] == "volume")
    >>> round(volume["p50_full_days"] / 30)  # months
    7
    """
    whole_days = parse_days("horizon_days", horizon_days)
    check_forecast(whole_days, paths)
    rate = None if growth is None else parse_growth_rate(growth)
    load_rate = None if load is None else parse_growth_rate(load, "load")
    if rate and load_rate:
        raise ScenarioError(Argument("load"), "cannot be combined with ", Argument("growth"))
    case = resolve_case(case, autoscaling=autoscaling).with_seed(seed)
    scope = resolve_scope(case, namespace)
    today, model, streams = Revision.first(case), case.model, Streams(case.scenario.seed)
    placed = today.placed if (rate or load_rate) and today.has_nodes else place_case(case)
    state, pod_growth = placed.state, forecast_pod_growth(today, rate, whole_days) if rate else None
    beginning = placed.beginning
    if growth:
        beginning = beginning.with_notes(notes_on_growth([growth], today.growth_basis)).touching(Action.COUNT)
    load_growth = forecast_load(today.placed, load_rate, whole_days) if load_rate else None
    if load_growth:
        beginning = beginning.with_notes(load_growth.notes).touching(Action.COUNT)
    if (pod_growth or load_growth) and not (model.growth or model.host_growth):
        return replace(_without_storage(beginning, whole_days), pod_growth=pod_growth, load_growth=load_growth)
    levels = storage.forecast_storage(
        state, model, streams, horizon_days=whole_days, paths=paths, from_traffic=from_traffic
    )
    restarts = restart_times_by_pvc(state, model)
    exposed = compute_exposures(state, model, RandomDraws(streams, paths), levels.pvc_levels_bytes())
    pairs = find_double_disk_failures(state, model, exposed)
    answer = StorageForecast(
        levels=levels,
        purchases=storage.find_needed_resizes(levels, restarts),
        moves=storage.estimate_moves(levels, restarts),
        exposures=exposed,
        second_losses=pairs.listed,
        pairs_left_out=pairs.left_out,
        statements=check_statements(state, model),
        growth=traffic_growths(model),
        from_traffic=from_traffic,
        beginning=replace(beginning, notes=(*beginning.notes, *repair_notes(model), *pairs.notes())),
        outages=find_full_disk_outages(state, model, levels),
        lost_standbys=storage.forecast_lost_standbys(
            state, model, case.scenario.seed, horizon_days=whole_days, paths=paths, from_traffic=from_traffic
        ),
        image_limit=storage.forecast_image_gc(
            state, model, Streams(case.scenario.seed), levels, from_traffic=from_traffic
        ),
        retentions=find_shorter_retentions(state, model, case.scenario.seed, levels, from_traffic=from_traffic),
        left_out=uncounted_data_caveats(state, model),
        without_store=workloads_without_store(state, model),
        pod_growth=pod_growth,
        load_growth=load_growth,
    )
    answer = _restrict_to_scope(answer, scope) if namespace else answer
    rows, headline_rows = answer.levels.rows, answer.levels.headline_rows()
    return replace(
        answer, assumes={i: deciding_inputs(rows[i], state, model, from_traffic=from_traffic) for i in headline_rows}
    )


def _without_storage(beginning: InputSummary, horizon_days: int) -> StorageForecast:
    """Build a result without disks and volumes, for input that configures no data growth."""
    levels = Forecast(
        rows=(),
        horizon_days=horizon_days,
        paths=0,
        shown_days=np.array([0, horizon_days]),
        levels_bytes=np.empty((0, 2, len(QUANTILES))),
        dates=np.empty((2, 0, len(QUANTILES))),
        reached=np.empty((2, 0)),
    )
    return StorageForecast(
        levels=levels,
        purchases=(),
        moves=(),
        exposures=(),
        second_losses=(),
        statements=(),
        growth=(),
        from_traffic=False,
        beginning=beginning,
    )


def _restrict_to_scope(answer: StorageForecast, scope: NamespaceScope) -> StorageForecast:
    """Return *answer* restricted to the volumes, workloads and Services that concern *scope*."""
    scoped_outages = [
        replace(
            outage, fails=tuple(filter(scope.has, outage.fails)), may_fail=tuple(filter(scope.has, outage.may_fail))
        )
        for outage in answer.outages
    ]
    affecting_rows = {row for outage in scoped_outages if outage.fails or outage.may_fail for row in outage.rows}
    kept = [i for i, row in enumerate(answer.levels.rows) if scope.has(row.workload) or i in affecting_rows]
    levels, new_index = answer.levels.select_rows(kept), {row: position for position, row in enumerate(kept)}
    names = {row.name for row in levels.rows}
    return replace(
        answer,
        levels=levels,
        purchases=[purchase for purchase in answer.purchases if purchase.row.name in names],
        retentions=[retention for retention in answer.retentions if retention.row.name in names],
        moves=[move for move in answer.moves if move.claim in names],
        exposures=[exposure for exposure in answer.exposures if exposure.namespace == scope.namespace],
        growth=[coupling for coupling in answer.growth if coupling.growth.namespace == scope.namespace],
        outages=[
            replace(outage, rows=rows)
            for outage in scoped_outages
            if (rows := tuple(new_index[i] for i in outage.rows if i in new_index))
        ],
        lost_standbys=[standby for standby in answer.lost_standbys if scope.has(standby.workload)],
        without_store=[*filter(scope.has, answer.without_store)],
    )


def _table(schema: TableSchema, rows: Iterable[Mapping[str, Any]]) -> Table:
    """Build a table from *rows*, converting NaN (unknown) to None."""
    return schema.table(
        {name: None if isinstance(value, float) and np.isnan(value) else value for name, value in row.items()}
        for row in rows
    )


def _quantile_cells(name: str, values: Iterable[float]) -> dict[str, float]:
    """Return the cells for the quantile columns of the metric *name*, given one of *values* per quantile."""
    return {f"{quantile}_{name}": float(value) for quantile, value in zip(QUANTILE_NAMES, values, strict=True)}


def _disk_cells(row: StorageRow) -> dict[str, Any]:
    return {column.name: getattr(row, column.name) for column in DISK_COLUMNS}


def _disks_table(levels: Forecast, assumes: Mapping[int, Sequence[str]]) -> Table:
    """Build the table of when each disk or volume is nearly full and full.

    *assumes* holds the assumptions behind each row of *levels*, by its index.
    """
    rows = [
        {
            **_disk_cells(row),
            "promised_bytes": row.promised_bytes,
            "holds": ", ".join(row.holds),
            "assumes": ", ".join(assumes.get(i, ())),
            **_quantile_cells("alert_days", levels.dates[0, i]),
            **_quantile_cells("full_days", levels.dates[1, i]),
            "full_probability": float(levels.reached[1, i]),
        }
        for i, row in enumerate(levels.rows)
    ]
    return _table(DISKS, rows)


def _legacy_rows_table(levels: Forecast) -> Table:
    """Build the legacy ``rows`` table, which has all quantiles of a metric in one cell."""

    def days(threshold: int, i: int) -> dict[str, float]:
        return dict(zip(QUANTILE_NAMES, levels.dates[threshold, i].tolist(), strict=True))

    rows = (
        {**_disk_cells(row), "alert_days": days(0, i), "full_days": days(1, i)} for i, row in enumerate(levels.rows)
    )
    return _table(ROWS, rows)


def _levels_table(levels: Forecast) -> Table:
    """Build the table of the bytes used on each disk or volume on selected days."""
    rows = [
        {"name": row.name, "day": float(day), **_quantile_cells("bytes", levels.levels_bytes[i, shown])}
        for i, row in enumerate(levels.rows)
        for shown, day in enumerate(levels.shown_days)
    ]
    return _table(LEVELS, rows)


def _purchases_table(purchases: Sequence[Purchase]) -> Table:
    """Build the table of the disks and volumes to resize, with their deadlines."""
    rows = [
        {
            **_disk_cells(purchase.row),
            "by_days": purchase.by_days,
            "needed_bytes": purchase.needed_bytes,
            "why": purchase.why,
            "least_away_s": purchase.move.downtime_s[0] if purchase.move else None,
            "most_away_s": purchase.move.downtime_s[1] if purchase.move else None,
        }
        for purchase in purchases
    ]
    return _table(PURCHASES, rows)


def _retentions_table(retentions: Sequence[ShorterRetention]) -> Table:
    rows = (
        {
            **_disk_cells(retention.row),
            "backup": retention.backup.name,
            "keep": retention.backup.keep,
            "proposed_keep": retention.keep,
            **_quantile_cells("full_days", retention.full_days),
        }
        for retention in retentions
    )
    return _table(RETENTIONS, rows)


def _moves_table(moves: Sequence[VolumeMove]) -> Table:
    """Build the table of the copy time and downtime for moving each volume that cannot be expanded."""
    rows = [
        {
            "claim": move.claim,
            "level_bytes": move.level_bytes,
            "least_copy_s": move.copy_s[0],
            "most_copy_s": move.copy_s[1],
            "restart_s": move.restart_s,
            "least_away_s": move.downtime_s[0],
            "most_away_s": move.downtime_s[1],
        }
        for move in moves
    ]
    return _table(MOVES, rows)


def _exposures_table(exposed: Sequence[Exposure]) -> Table:
    """Build the table of RPO, RTO and under-replicated time, by stateful workload and kind of failure."""
    rows = []
    for exposure in exposed:
        row = {
            "workload": f"{exposure.namespace}/{exposure.workload}",
            "variant": exposure.store.name,
            "in_force": exposure.store.in_force,
            "loss": exposure.loss,
            "how": exposure.how,
        }
        for name in EXPOSURE_S:
            row |= _quantile_cells(name, np.quantile(getattr(exposure, name), QUANTILES, method="inverted_cdf"))
        rows.append(row)
    return _table(EXPOSURES, rows)


def _second_losses_table(losses: Sequence[DoubleDiskFailure]) -> Table:
    """Build the table of what is lost if a second disk fails before the first is restored."""
    names = ("first", "second", "probability", "exposed_s")
    lists = ("gone_together", "gone_with_first", "gone_with_second", "quorums", "perhaps_gone")
    rows = [
        {name: getattr(loss, name) for name in names} | {name: ", ".join(getattr(loss, name)) for name in lists}
        for loss in losses
    ]
    return _table(SECOND_LOSSES, rows)


def _failing_services_table(disk_outages: Sequence[FullDiskOutage], levels: Forecast) -> Table:
    """Build the table of the Services that are down or at risk when a disk or volume is full."""
    return FAILING_SERVICES.table(
        {"name": levels.rows[i].name, "service": service, "state": STATES[state], "what": outage.what}
        for outage in disk_outages
        for i in outage.rows
        for state, services in ((FAILS, outage.fails), (MAY_FAIL, outage.may_fail))
        for service in services
    )


def _lost_standbys_table(standbys: Sequence[LostStandby]) -> Table:
    """Build the table of when retained WAL fills a primary's storage after its standby fails."""
    rows = [
        {
            "workload": standby.workload,
            "claim": standby.claim,
            "node": standby.node,
            "least_wal_bytes": float(standby.wal_per_day_bytes[0]),
            "most_wal_bytes": float(standby.wal_per_day_bytes[1]),
            **_quantile_cells("claim_full_days", standby.claim_days),
            **_quantile_cells("disk_full_days", standby.disk_days),
        }
        for standby in standbys
    ]
    return _table(LOST_STANDBYS, rows)


def _statements_table(findings: Sequence[StatementCheck]) -> Table:
    """Build the table that compares documented values with those derived from the Model."""
    return STATEMENTS.table(
        {
            "text": finding.statement.text,
            "source": finding.statement.source,
            "stated": finding.stated,
            "derived": finding.derived,
            "arithmetic": finding.arithmetic,
            "verdict": finding.verdict,
        }
        for finding in findings
    )


def _growth_by_traffic_table(growth: Sequence[TrafficGrowth]) -> Table:
    """Build the table that compares configured daily growth with that derived from write traffic."""
    return GROWTH_BY_TRAFFIC.table(
        {
            "name": coupling.growth.name,
            "workload": f"{coupling.growth.namespace}/{coupling.growth.workload}",
            "writes_per_day": coupling.writes_per_day,
            "least_stated_bytes": coupling.growth.per_day_bytes[0],
            "most_stated_bytes": coupling.growth.per_day_bytes[1],
            "least_by_traffic_bytes": coupling.by_traffic_bytes[0],
            "most_by_traffic_bytes": coupling.by_traffic_bytes[1],
        }
        for coupling in growth
    )
