"""The detail tables of a storage forecast."""

from collections import defaultdict
from collections.abc import Sequence, Sized
from datetime import date

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.capacity.forecast.plan.storage import round_size
from gxsim.commands.capacity.forecast.result import EXPOSURES, SECOND_LOSSES, STATEMENTS, StorageForecast
from gxsim.commands.capacity.forecast.urgency import SOON_DAYS, YEAR_DAYS
from gxsim.commands.capacity.forecast.wording.times import describe_horizon, format_day
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.text.formatting import approximate_duration, approximate_range, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, heading, headings, row
from gxsim.simulation.storage.byte_format import format_byte_range, format_bytes_like, format_size
from gxsim.simulation.storage.estimates import StatementCheck
from gxsim.simulation.storage.forecast import (
    ALERT_SHARE,
    COPY_RATE_BYTES,
    QUANTILES,
    Forecast,
    LostStandby,
    Purchase,
    has_hard_limit,
)
from gxsim.simulation.storage.growth_drivers import DAY_S, TrafficGrowth
from gxsim.simulation.storage.rpo_rto import STORAGE_FAILURES, WHICH_PAIRS, DoubleDiskFailure, Exposure

TOTALS = ("node", "cluster", "away")  # kinds of rows that add up others
VERDICT_TONES: dict[str, Tone] = {"contradicted": "bad", "depends": "warn", "holds": "good"}  # worst first


def storage_grids(result: StorageForecast, start: date | None) -> list[Grid]:
    """Return the tables of *result* that have rows. *start* is the date of day 0."""
    levels = result.levels
    groups = group_identical_volumes(levels)
    disks = [group for group in groups if levels.rows[group[0]].kind in (*TOTALS, "etcd")]
    volumes = sorted((group for group in groups if group not in disks), key=lambda group: _urgency(levels, group[0]))
    grids = [
        _levels_grid(levels, disks, start, name="disks", title=f"Disks over {describe_horizon(levels.horizon_days)}"),
        _levels_grid(levels, volumes, start, name="volumes", title="PVCs"),
        Grid(name="left_out", title="Not counted", columns=(Heading("Note"),), rows=tuple(map(row, result.left_out))),
        _resize_grid(result.purchases, start),
        _outages_grid(result),
        _standby_grid(result.lost_standbys, start),
        traffic_growth_grid(result.growth, from_traffic=result.from_traffic),
        _recovery_grid(result.exposures, result.without_store),
        _second_failure_grid(result.second_losses, result.pairs_left_out),
        _statements_grid(result.statements),
    ]
    return [grid for grid in grids if grid.rows]


def urgency_tone(days: NDArray) -> Tone:
    """Colour a limit by the earliest of the *days* on which it may be reached."""
    if np.min(days) <= SOON_DAYS:
        return "bad"
    return "warn" if np.min(days) <= YEAR_DAYS else ""


def group_identical_volumes(levels: Forecast) -> list[list[int]]:
    """Group the rows of *levels* that have the same size and growth. Nodes are never grouped."""
    groups = defaultdict(list)
    for index, disk in enumerate(levels.rows):
        identity = index if disk.kind in TOTALS else -1
        groups[identity, disk.kind, str(disk.size_bytes), levels.levels_bytes[index].tobytes()].append(index)
    return list(groups.values())


def group_name(first: str, group: Sized) -> str:
    """Return the name of the *first* volume in a *group* of identical ones, with a count of the rest."""
    return first if len(group) == 1 else f"{first} and {len(group) - 1} more"


def _urgency(levels: Forecast, index: int) -> tuple[float, ...]:
    """Return a sort key for row *index*: the days until its usage alert, then the fullest first. NaN sorts last."""
    order = [*levels.dates[0, index], -float(levels.levels_bytes[index, -1, 1] / levels.rows[index].size_bytes)]
    return tuple(np.nan_to_num(order, nan=np.inf, posinf=np.inf))


def _dates_cell(days: NDArray, start: date | None) -> Cell:
    """Format the p10 and p90 of the day on which a limit is reached."""
    if np.isnan(days).any():
        return Cell(UNKNOWN)
    early, late = format_day(days[0], start), format_day(days[2], start)
    if early == late:
        return Cell(early, urgency_tone(days))
    return Cell(f"{early} to {late}" if np.isfinite(days[2]) else f"{early} or later", urgency_tone(days))


def _levels_grid(levels: Forecast, groups: Sequence[list[int]], start: date | None, *, name: str, title: str) -> Grid:
    """Tabulate the size, growth and fill dates of disks or volumes, with one row per group of row indexes."""
    growth_bytes, rows = levels.first_month_bytes(), []
    for group in groups:
        index = group[0]
        disk, used_bytes = levels.rows[index], levels.levels_bytes[index]
        monthly_bytes = np.fmax(growth_bytes[index], 0)
        size, is_unknown = disk.size_bytes, disk.is_growth_unknown
        rows.append(
            row(
                group_name(disk.name, group),
                "–" if np.isinf(size) else format_size(size),
                format_bytes_like(disk.promised_bytes, size) if disk.promised_bytes and name == "disks" else "–",
                format_bytes_like(used_bytes[0, 1], size),
                UNKNOWN if is_unknown else format_byte_range(monthly_bytes.min(), monthly_bytes.max(), like=size),
                format_byte_range(used_bytes[-1, 0], used_bytes[-1, 2], like=size),
                _dates_cell(levels.dates[0, index], start),
                _dates_cell(levels.dates[1, index], start),
                UNKNOWN if is_unknown else listed(disk.holds, most=5),
            )
        )
    columns = (
        Heading("Name"),
        Heading("Size", True),
        Heading("Size of its PVCs", True, 80),
        Heading("Used now", True, 150),
        Heading("Growth a month", True, 110),
        Heading("Used at the horizon", True),
        Heading(f"{ALERT_SHARE:.0%} full", True, 130),
        Heading("Full", True),
        Heading("Holds", False, 150),
    )
    return Grid(
        name=name, title=title, legend="Ranges cover 8 of 10 samples (p10 to p90).", columns=columns, rows=tuple(rows)
    )


def _resize_grid(purchases: Sequence[Purchase], start: date | None) -> Grid:
    """Tabulate by when and to what size each disk or PVC must be resized. *start* is the date of day 0."""
    groups = defaultdict(list)
    for purchase in purchases:
        node = purchase.row.name if purchase.row.kind == "node" else ""
        groups[node, purchase.why, purchase.by_days, purchase.needed_bytes].append(purchase)
    rows = tuple(
        row(
            group_name(purchase.row.name, group),
            Cell(format_day(purchase.by_days, start), urgency_tone(np.array([purchase.by_days]))),
            format_size(purchase.row.size_bytes),
            str(round_size(purchase.needed_bytes)),
            "yes" if has_hard_limit(purchase.row) else Cell("no", "quiet"),
            "–" if purchase.move is None else _time_range(purchase.move.downtime_s),
        )
        for group in groups.values()
        for purchase in group[:1]
    )
    amounts = (Heading(title, True) for title in ("Resize by", "Size now", "Size needed"))
    columns = (Heading("Disk or PVC"), *amounts, Heading("Size is enforced"), Heading("Downtime", True))
    legend = f"These dates and sizes keep usage below {ALERT_SHARE:.0%} in 9 of 10 samples."
    if any(purchase.move for purchase in purchases):
        legend += f" A volume that cannot be expanded is copied at {format_byte_range(*COPY_RATE_BYTES)}/s."
    return Grid(name="purchases", title="Resizing", legend=legend, columns=columns, rows=rows)


def _outages_grid(result: StorageForecast) -> Grid:
    rows = tuple(
        row(
            group_name(result.levels.rows[outage.rows[0]].name, outage.rows),
            Cell(listed(outage.fails, most=3), "bad") if outage.fails else "–",
            Cell(listed(outage.may_fail, most=3), "warn") if outage.may_fail else "–",
            outage.what,
        )
        for outage in result.outages
        if outage.fails or outage.may_fail
    )
    columns = (
        Heading("Disk or PVC"),
        Heading("Down"),
        Heading("May go down"),
        Heading("Effect", min_terminal_width=160),
    )
    return Grid(name="failing_services", title="Services affected when full", columns=columns, rows=rows)


def _standby_grid(standbys: Sequence[LostStandby], start: date | None) -> Grid:
    """Tabulate when retained WAL fills the PVC and disk of each primary if its standby fails today."""
    rows = tuple(
        row(
            standby.workload,
            standby.node or "–",
            format_byte_range(*standby.wal_per_day_bytes),
            _dates_cell(standby.claim_days, start),
            _dates_cell(standby.disk_days, start),
        )
        for standby in standbys
    )
    amounts = (Heading(title, True) for title in ("WAL per day", "PVC full", "Disk full"))
    columns = (Heading("Primary"), Heading("Node"), *amounts)
    legend = "The replication slot of a failed standby makes the primary keep its WAL."
    return Grid(name="lost_standbys", title="If a standby fails today", legend=legend, columns=columns, rows=rows)


def traffic_growth_grid(couplings: Sequence[TrafficGrowth], *, from_traffic: bool) -> Grid:
    """Compare the configured daily growth with the growth that the request paths cause."""
    rows = []
    for coupling in couplings:
        low, high = coupling.growth.per_day_bytes
        rows.append(
            row(
                coupling.growth.name,
                format_byte_range(low, high) if high else "–",
                format_byte_range(*coupling.growth.per_write_bytes or (0, 0)),
                Cell(format_byte_range(*coupling.by_traffic_bytes), "bad" if coupling.contradicts_daily_rate else ""),
                "traffic" if from_traffic or not high else "configured",
            )
        )
    amounts = (Heading(title, True) for title in ("Configured per day", "Per write", "By traffic per day"))
    columns = (Heading("Data"), *amounts, Heading("Forecast uses"))
    legend = f"The mean is {couplings[0].writes_per_day / DAY_S:.3g} writes per second." if couplings else ""
    return Grid(name="growth_by_traffic", title="Growth by traffic", legend=legend, columns=columns, rows=tuple(rows))


def _time_range(times_s: tuple[float, float]) -> str:
    return UNKNOWN if np.isnan(times_s).any() else approximate_range(times_s)


def _recovery_grid(exposures: Sequence[Exposure], without_store: Sequence[str]) -> Grid:
    """Tabulate RPO and RTO by kind of storage failure.

    *without_store* names the workloads that have no store in the Model. Their values are shown as unknown.
    """
    examples: dict[tuple[str, str], str] = {}  # a store with a pattern covers several workloads alike
    rows = []
    for exposure in exposures:
        store = exposure.store
        name = f"{store.namespace}/{store.workload}"
        if examples.setdefault((name, store.name), exposure.workload) != exposure.workload:
            continue
        is_first, is_severe = exposure.loss == STORAGE_FAILURES[0], exposure.is_total_loss or exposure.lost_s.max() > 60
        variant = Cell(store.name) if store.in_force else Cell(f"{store.name} (not in use)", "quiet")
        rows.append(
            row(
                *((name, variant) if is_first else ("", "")),
                exposure.loss,
                Cell(
                    "everything" if exposure.is_total_loss else _median_and_p90(exposure.lost_s),
                    "bad" if is_severe else "",
                ),
                _median_and_p90(exposure.outage_s),
                _median_and_p90(exposure.exposed_s),
                exposure.how,
            )
        )
    if without_store:
        rows.append(row(listed(without_store, most=3), "", "any", UNKNOWN, UNKNOWN, UNKNOWN, "add stores to the Model"))
    columns = (
        Heading("Workloads"),
        *headings(EXPOSURES, "variant", "loss"),
        Heading("Writes lost (RPO)"),
        Heading("Downtime (RTO)"),
        Heading("Time under-replicated", min_terminal_width=110),
        heading(EXPOSURES["how"], 140),
    )
    title, legend = "Data loss (RPO) and recovery time (RTO)", "Times are the median (p90), with a year's data."
    return Grid(name=EXPOSURES.name, title=title, legend=legend, columns=columns, rows=tuple(rows))


def _median_and_p90(times_s: NDArray) -> str:
    _, median_s, p90_s = np.quantile(times_s, QUANTILES, method="inverted_cdf").tolist()
    if not np.isfinite(median_s):
        return UNKNOWN if np.isnan(median_s) else "permanent"
    return f"{approximate_duration(median_s)} ({approximate_duration(p90_s)})" if p90_s else "none"


def _second_failure_grid(failures: Sequence[DoubleDiskFailure], pairs_left_out: int) -> Grid:
    """Tabulate what is lost if a second node's disk fails while the first is being restored."""
    rows = tuple(
        row(
            f"{failure.first}, {failure.second}",
            UNKNOWN if np.isnan(failure.exposed_s) else approximate_duration(failure.exposed_s),
            UNKNOWN if np.isnan(failure.probability) else f"{100 * failure.probability:.2g}%",
            _data_loss_cell(failure.gone_together, failure),
            _data_loss_cell((*failure.gone_with_first, *failure.gone_with_second), failure),
            Cell(listed(failure.quorums), "bad" if failure.quorums else ""),
        )
        for failure in failures
    )
    columns = (
        Heading("Nodes"),
        *headings(SECOND_LOSSES, "exposed_s", "probability", "gone_together"),
        Heading("Lost with either"),
        *headings(SECOND_LOSSES, "quorums"),
    )
    legend = f"{pairs_left_out:,} pairs are not shown: {WHICH_PAIRS}." if pairs_left_out else ""
    title = "Second disk failure during a restore"
    return Grid(name=SECOND_LOSSES.name, title=title, legend=legend, columns=columns, rows=rows)


def _data_loss_cell(workloads: Sequence[str], failure: DoubleDiskFailure) -> Cell:
    """List the *workloads* that lose their data. Without any, say ``none``, or unknown if data may be lost."""
    if workloads:
        return Cell(listed(workloads, most=3), "bad")
    return Cell(UNKNOWN if failure.perhaps_gone else "none")


def _statements_grid(findings: Sequence[StatementCheck]) -> Grid:
    """Compare the documented storage values with those derived from the Model."""
    rows = tuple(
        row(
            finding.statement.text,
            finding.statement.source,
            finding.stated,
            finding.derived,
            Cell(finding.verdict, VERDICT_TONES[finding.verdict]),
            finding.arithmetic,
        )
        for finding in sorted(findings, key=lambda finding: list(VERDICT_TONES).index(finding.verdict))
    )
    columns = (
        heading(STATEMENTS["text"]),
        heading(STATEMENTS["source"], 110),
        Heading("Documented", True),
        Heading("Derived", True),
        *headings(STATEMENTS, "verdict", "arithmetic"),
    )
    legend = '"depends" means that the value holds for only part of a range in the Model.'
    return Grid(name=STATEMENTS.name, title="Documented values", legend=legend, columns=columns, rows=rows)
