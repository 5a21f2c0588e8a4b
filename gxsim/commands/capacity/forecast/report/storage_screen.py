"""Report when disks, volumes and the etcd quota fill up."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.commands.capacity.forecast.fixes.subjects import Subject, disk_key, trend_key
from gxsim.commands.capacity.forecast.report.forecast import group_identical_volumes, storage_grids, urgency_tone
from gxsim.commands.capacity.forecast.report.section import DatedBlock, Section
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.urgency import find_filling, find_missing_input, has_date
from gxsim.commands.capacity.forecast.wording.steps import STORAGE_NOUNS, name_storage
from gxsim.commands.capacity.forecast.wording.times import describe_day, describe_horizon, format_day
from gxsim.model.k8s.names import namespace_in
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.storage.byte_format import format_byte_range, format_bytes_like, format_size
from gxsim.simulation.storage.forecast import ALERT_SHARE, FULL, P10, P50, has_hard_limit
from gxsim.simulation.storage.growth_drivers import DAY_S, MEASURED_DATA, MONTH_DAYS
from gxsim.simulation.storage.plan import StorageRow
from gxsim.util.sentences import Sentence, capitalise, set_in_model

UNCHECKED_DISKS = "Longhorn's disks are not in the input, so they may be too small for the resize."


def storage_section(result: StorageForecast, fixes: Sequence[Fix]) -> Section:
    """Report when disks, PVCs and the etcd quota fill up."""
    levels, filling = result.levels, find_filling(result.levels)
    resized = [purchase.row for purchase in result.purchases if has_hard_limit(purchase.row)]
    at_risk = [*(levels.rows[index] for index in filling), *(resized if result.plan else ())]
    is_uneventful = not (at_risk or levels.first_full() or result.contradicted_growth or find_missing_input(levels))
    return Section(
        headline=_build_headline(result, filling),
        has_finding=bool(result.contradicted_growth) or not all(_repeats_trend(result, disk) for disk in at_risk),
        holds=is_uneventful,
        blocks=[*_build_disk_blocks(result, fixes), *_build_input_blocks(result, fixes)],
        table=_fill_grid(result),
        foot=Foot(
            findings=list(_describe_image_limit(result)),
            assumed=list(_list_assumptions(result, filling)),
            not_checked=list(_list_uncounted(result)),
        ),
        details=lambda: storage_grids(result, result.origin),
    )


def _repeats_trend(result: StorageForecast, disk: StorageRow) -> bool:
    """Return True if *disk* fills only by a measured trend, which has a block of its own."""
    warned = result.trends.warned if result.trends else ()
    return set(disk.holds) <= {MEASURED_DATA} and disk_key(disk) in map(trend_key, warned)


def _build_headline(result: StorageForecast, filling: Sequence[int]) -> str:
    """Say when the first of the rows that are *filling* is full. Otherwise say that none is, or what is missing."""
    levels = result.levels
    if missing := find_missing_input(levels):
        return f"Cannot forecast disk usage: {missing}."
    resizes = [purchase for purchase in result.purchases if has_hard_limit(purchase.row)]
    consequence = ""
    if filling:
        when = describe_day(levels.dates[FULL, filling[0], P50], result.origin)
        fact = f"The {name_storage(levels.rows[filling[0]])} is full {when}"
        if any(filling[0] in outage.rows and outage.paths for outage in result.outages):
            consequence = ", and requests then fail"
    elif result.plan and resizes:  # They are steps of the plan.
        when = describe_day(resizes[0].by_days, result.origin)
        fact = f"The {name_storage(resizes[0].row)} may be {ALERT_SHARE:.0%} full {when}"
    else:
        limits = [index for index, disk in enumerate(levels.rows) if has_hard_limit(disk)]
        is_partial = any(disk.is_growth_unknown for disk in levels.rows) or not all(has_date(levels, i) for i in limits)
        disks = "No disk with known growth" if is_partial else "No disk"
        fact = f"{disks} is likely to fill up within {describe_horizon(levels.horizon_days)}"
        if outgrown := len(levels.first_full()):
            excess = plural(outgrown, "outgrows its PVC", "outgrow their PVCs")
            consequence = f", but {counted(outgrown, 'local volume')} {excess}"
        elif result.contradicted_growth:
            consequence = ", but the write rate in the Model contradicts that"
    return f"{fact}{' at the assumed growth' if result.assumed_growth else ''}{consequence}."


def _build_disk_blocks(result: StorageForecast, fixes: Sequence[Fix]) -> Iterator[DatedBlock]:
    """Yield a block on each disk or volume that has a fix."""
    for index, disk in enumerate(result.levels.rows):
        own_fixes = select_fixes(fixes, [disk_key(disk)])
        early_days, median_days = result.levels.dates[FULL, index, [P10, P50]]
        if not own_fixes or _repeats_trend(result, disk) or not np.isfinite(early_days):
            continue
        days, outcome = (median_days, "full") if np.isfinite(median_days) else (early_days, "10% chance to be full")
        block = Block(
            title=f"{capitalise(name_storage(disk))}: {outcome} {describe_day(days, result.origin)}",
            why=_describe_growth(result, index, days),
            breaks=_describe_outage(result, index),
            fixes=own_fixes,
        )
        yield DatedBlock(float(days), block, namespace_in(disk.name))


def _describe_growth(result: StorageForecast, index: int, days: float) -> str:
    """Say what fills the row *index* within so many *days*. The rate is the mean that leads to that date."""
    disk = result.levels.rows[index]
    size, free_bytes = disk.size_bytes, disk.size_bytes - result.levels.levels_bytes[index, 0, P50]
    backups = [retention.backup for retention in result.retentions if retention.row == disk]
    names = [name for name in disk.holds if all(name != backup.name for backup in backups)]
    data = f"The data of {listed(names, 3)}" if names else "Its data"
    copies = "".join(f", counting the {backup.keep} copies of the backup {backup.name}" for backup in backups[:1])
    if free_bytes <= 0 or not days:
        return f"{data} already takes all of its {format_size(size)}{copies}."
    free, rate = (format_bytes_like(amount, size) for amount in (free_bytes, free_bytes / days))
    return f"It has {free} of {format_size(size)} free. {data} grows by {rate} a day on average{copies}."


def _describe_outage(result: StorageForecast, index: int) -> str:
    for outage in result.outages:
        if index in outage.rows and (names := outage.fails or outage.may_fail):
            verb = plural(len(names), "goes", "go") if outage.fails else "may go"
            return f"When it is full, {listed(names, 2)} {verb} down."
    return ""


def _build_input_blocks(result: StorageForecast, fixes: Sequence[Fix]) -> Iterator[DatedBlock]:
    """Yield blocks on growth that is missing, or that the write rate of the Model contradicts."""
    if needs := select_fixes(fixes, [Subject.STORAGE_INPUT]):
        why = f"No date follows, because {find_missing_input(result.levels)}."
        yield DatedBlock(0, Block(title="Disks and volumes: not forecast", why=why, fixes=needs))
    if result.contradicted_growth:
        fastest = max(result.contradicted_growth, key=lambda coupling: coupling.by_traffic_bytes)
        rate, implied = f"{fastest.writes_per_day / DAY_S:,.4g}", format_byte_range(*fastest.by_traffic_bytes)
        block = Block(
            title=f"Growth of {fastest.growth.name}: the write rate in the Model contradicts it",
            why=f"These dates ignore the {rate} writes a second, which imply {implied} a day.",
            fixes=select_fixes(fixes, [Subject.WRITE_RATE]),
        )
        yield DatedBlock(0, block)


def _fill_grid(result: StorageForecast) -> Grid:
    """Tabulate what fills up, enforced limits first and then by date. If nothing does, list all limits."""
    levels, start = result.levels, result.origin
    groups = [group for group in group_identical_volumes(levels) if has_date(levels, group[0])]
    groups = [group for group in groups if np.isfinite(levels.dates[FULL, group[0], P10])] or groups
    groups.sort(key=lambda group: (not has_hard_limit(levels.rows[group[0]]), *levels.dates[FULL, group[0], 1::-1]))
    rows = []
    for group in groups:
        disk, days = levels.rows[group[0]], levels.dates[FULL, group[0]]
        tone = urgency_tone(days) if has_hard_limit(disk) else "quiet"
        name = listed([_name_storage(levels.rows[index]) for index in group], 1)
        dates = (Cell(format_day(days[quantile], start), tone) for quantile in (P50, P10))
        rows.append(row(name, format_size(disk.size_bytes), *dates, _impact(result, group[0])))
    when, by = ("on", "by") if start else ("in", "within")
    columns = tuple(map(Heading, ("Storage", "Size", f"Likely full {when}", f"10% chance full {by}", "Effect")))
    harmless = sum(not has_hard_limit(levels.rows[group[0]]) for group in groups) if find_filling(levels) else 0
    return Grid(name="disks", title="Storage", columns=columns, rows=tuple(rows), minor_rows=harmless)


def _name_storage(disk: StorageRow) -> str:
    """Name *disk* for a cell. A long noun comes last, because it would wrap onto a line of its own."""
    name = join_names([disk.name], 36)
    return f"{name} backups" if disk.kind == "copies" else f"{STORAGE_NOUNS[disk.kind]} {name}"


def _impact(result: StorageForecast, index: int) -> Cell:
    """Say what happens when the disk or volume in row *index* is full."""
    disk = result.levels.rows[index]
    if not has_hard_limit(disk):
        return Cell("none; size not enforced", "quiet")
    if disk.kind == "etcd":
        return Cell("writes fail" if disk.workload else "API is read-only", "bad")
    for outage in result.outages:
        if index in outage.rows and outage.fails:
            return Cell(f"{counted(len(outage.fails), 'Service')} down", "bad")
        if index in outage.rows and outage.may_fail:
            return Cell(f"{counted(len(outage.may_fail), 'Service')} may go down", "warn")
    return Cell("–")


def _describe_image_limit(result: StorageForecast) -> Iterator[str]:
    if (limit := result.image_limit) and limit.days < MONTH_DAYS:
        when = describe_day(limit.days, result.origin)
        yield f"Image garbage collection on {limit.node} starts {when} (at {limit.unused.limit:.0%} full)."


def _list_assumptions(result: StorageForecast, filling: Sequence[int]) -> Iterator[str]:
    """Yield the assumptions behind the date of the first of the rows that are *filling*."""
    if filling and (volumes := result.find_oversized_volumes(result.levels.rows[filling[0]])):
        names = join_names(volumes, 40)
        yield Essential(f"{names} is on this disk, although it is larger. On another disk, the date does not apply.")
    if growth := result.assumed_growth:
        fact = f'The data "{growth.name}" grows by {format_byte_range(*growth.per_day_bytes)} a day'
        fact += ", before backups" if result.retentions else ""
        yield Sentence(f"{fact}. To change it: ", set_in_model(growth.assignment))
        if growth.source:
            yield Detail(f'The source of that growth is "{growth.source}".')
    if filling and (assumptions := result.assumes.get(filling[0])):
        yield Detail(f"The date of the first full disk assumes {', '.join(assumptions)}.")


def _list_uncounted(result: StorageForecast) -> Iterator[str]:
    """Yield the sizes and the growth that the input lacks."""
    disks = result.levels.rows
    if not any(disk.holds for disk in disks):
        return
    if any(purchase.row.name in result.unchecked_replicas for purchase in result.purchases):
        yield Essential(UNCHECKED_DISKS)
    undated = [disk.name for disk in disks if disk.kind == "node" and disk.holds and np.isnan(disk.size_bytes)]
    undated += [disk.name for disk in disks if disk.kind == "volume" and disk.is_growth_unknown]
    if undated:
        yield f"{join_names(undated, 44)} may fill up too; the size or the growth is unknown."
    if hosts := sum(disk.kind == "node" and disk.has_unknown_host for disk in disks):
        yield f"The OS, images and logs of {counted(hosts, 'node')} are not counted, so disks may fill sooner."
