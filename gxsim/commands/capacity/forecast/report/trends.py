"""Report when measured storage, memory and load reach their limits."""

import math
from collections.abc import Iterator, Sequence
from datetime import date

import numpy as np

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.commands.capacity.forecast.fixes.subjects import Subject, trend_key
from gxsim.commands.capacity.forecast.measured_load import ADVISED_HISTORY_DAYS, UnplannedGrowth
from gxsim.commands.capacity.forecast.report.forecast import urgency_tone
from gxsim.commands.capacity.forecast.report.section import DatedBlock, Section
from gxsim.commands.capacity.forecast.report.storage_screen import UNCHECKED_DISKS
from gxsim.commands.capacity.forecast.trends import NEAR_SHARE, TRENDS, LimitKind, TrendForecast, TrendLimit
from gxsim.commands.capacity.forecast.urgency import SOON_DAYS
from gxsim.commands.capacity.forecast.wording.times import format_day
from gxsim.report.capacity.extrapolation import describe_extrapolation
from gxsim.report.capacity.load import name_bottleneck
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Detail, Essential
from gxsim.report.common.block import Block, Foot
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.kernels.trend import DAY_S, WEEKLY_DAYS
from gxsim.util.sentences import Option, Sentence, capitalise
from gxsim.util.units import counted, human_bytes, plural

# The label of each kind of limit, and its state once it is reached.
TEXTS = {
    LimitKind.VOLUME: ("PVC {}", "full"),
    LimitKind.QUOTA: ("etcd quota of {}", "full"),
    LimitKind.NODE_DISK: ("disk of {}", "at its eviction threshold"),
    LimitKind.VOLUME_INODES: ("inode table of PVC {}", "full"),
    LimitKind.NODE_INODES: ("inode table of {}", "at its eviction threshold"),
    LimitKind.MEMORY: ("memory of {}", "exhausted"),
    LimitKind.NODE_MEMORY: ("memory of node {}", "exhausted"),
    LimitKind.LOAD: ("load on {}", "too high"),
    LimitKind.LOAD_N_MINUS_1: ("load on {} with a node down", "too high"),
}
UNMEASURED_NOUNS = {LimitKind.VOLUME: "PVCs", LimitKind.NODE_DISK: "node disks"}
MIN_ROWS = 5  # The fullest objects fill the table up to these.


def trend_section(trends: TrendForecast, start: date | None, fixes: Sequence[Fix]) -> Section:
    """Report the measured limits, earliest first, with dates from *start* if it is given."""
    return Section(
        headline=_build_headline(trends, start),
        has_finding=trends.has_warnings,
        blocks=[*_build_input_blocks(trends, fixes), *_build_limit_blocks(trends, start, fixes)],
        table=_tabulate_trends(trends, start),
        foot=Foot(
            checked=list(_describe_retention(trends)),
            assumed=list(_list_assumptions(trends)),
            not_checked=[*_list_gaps(trends), *_describe_hidden_growth(trends)],
        ),
    )


def describe_trend(limit: TrendLimit, trends: TrendForecast, start: date | None) -> str:
    """Say when *limit*, which is one of *trends*, is reached, or else how close it has come."""
    verb = "is " if limit in trends.reached else ""
    return f"The {_label(limit)} {verb}{_describe_outcome(limit, trends, start)}."


def _build_headline(trends: TrendForecast, start: date | None) -> str:
    """Say which limit comes first and when, or why there is no date."""
    findings = [*map(_describe_unplanned, trends.unplanned[:1])]
    if trends.reached or trends.near or not trends.is_undecided:
        findings += [describe_trend(limit, trends, start) for limit in trends.warned[:1]]
    if findings:
        return " ".join(findings)
    if trends.is_undecided:
        return f"The history of {_names(trends.too_short)} is too short for a date."
    reach_days = min([trends.horizon_days, *(limit.reach_days for limit in trends.limits if not limit.is_too_short)])
    return f"No measured trend reaches a limit within {format_day(reach_days, None)}."


def _describe_outcome(limit: TrendLimit, trends: TrendForecast, start: date | None) -> str:
    if limit in trends.reached:
        days, state = limit.days[1], TEXTS[limit.kind][1]
        if not days:
            return f"{state} now"
        return f"{state} {'on' if start and days >= 1 else 'in'} about {_format_time(days, start)}"
    if limit.is_erratic and limit not in trends.near:
        return "may be full within two weeks"
    return f"has reached {_format_share(limit)} of its limit"


def _describe_unplanned(growth: UnplannedGrowth) -> str:
    rate = growth.measured
    load = f"The measured load on {rate.name}" if rate.name else "The measured load"
    return f"{load} grows by {rate.percent:g}% a month, but this plan assumes {growth.planned_percent:g}%."


def _build_limit_blocks(trends: TrendForecast, start: date | None, fixes: Sequence[Fix]) -> Iterator[DatedBlock]:
    """Yield a block on each limit that has a fix. The PVCs that share one are named in the block of the first."""
    days = 0.0
    for limit in trends.warned:
        if not (own_fixes := select_fixes(fixes, [trend_key(limit)])):
            continue
        bottleneck = f" (bottleneck: {name_bottleneck(limit.cause.limited_by)})" if limit.cause else ""
        why = f"It uses {_format_level(limit)}{bottleneck}"
        why += f", and grows by {_format_growth(limit)} a day." if limit.trend and limit.trend.is_growing else "."
        alike = [other for other in trends.warned if other is not limit and trend_key(other) in own_fixes[0].subjects]
        if alike:
            why += f" {listed([str(other.object) for other in alike], 3)} {plural(len(alike), 'fills', 'fill')} up too."
        title = f"{capitalise(_label(limit))}: {_describe_outcome(limit, trends, start)}"
        days = max(days, limit.days[1] if limit in trends.reached else SOON_DAYS)  # so that the blocks keep this order
        yield DatedBlock(days, Block(title=title, why=why, fixes=own_fixes), limit.object.namespace)


def _build_input_blocks(trends: TrendForecast, fixes: Sequence[Fix]) -> Iterator[DatedBlock]:
    """Yield blocks on load that outgrows a plan, and on too short a history."""
    if trends.unplanned:
        why, to_do = " ".join(map(_describe_unplanned, trends.unplanned)), [Subject.UNPLANNED_GROWTH]
        block = Block(title="The load: grows faster than this plan", why=why, fixes=select_fixes(fixes, to_do))
        yield DatedBlock(-1, block)  # before all steps, because they rest on too low a rate
    if trends.is_undecided:
        title, why = f"{_names(trends.too_short)}: no date", "The history is too short to show any growth."
        yield DatedBlock(SOON_DAYS, Block(title=title, why=why, fixes=select_fixes(fixes, [Subject.SHORT_HISTORY])))


def _tabulate_trends(trends: TrendForecast, start: date | None) -> Grid:
    """Tabulate the limits that are reached, and then the fullest. Without the former, there are no dates."""
    reached, rows = trends.reached, []
    for limit in (*reached, *trends.fullest[: max(len(trends.near), MIN_ROWS - len(reached))]):
        peak = Cell(_format_share(limit), "warn" if limit.peak_share >= NEAR_SHARE else "")
        dates = [Cell("–")] * (2 if reached else 0)
        if limit in reached:
            dates = [Cell(_format_time(days, start), urgency_tone(np.array(limit.days))) for days in limit.days[1::-1]]
        rows.append(row(_label(limit), _format_level(limit), peak, _format_growth(limit), *dates))
    titles = ["Measured", "Now", "Peak", "Growth a day"]
    if reached:
        titles += ["At its limit on", "Earliest"] if start else ["At its limit in", "Earliest"]
    return Grid(name=TRENDS.name, title="Measured trends", columns=tuple(map(Heading, titles)), rows=tuple(rows))


def _format_time(days: float, start: date | None = None) -> str:
    """Format a time from now: in minutes or hours if it is short, and otherwise as a date if there is a *start*."""
    if not days:
        return "now"
    if days >= (1 if start else 2):
        return format_day(days, start)
    return counted(round(24 * days), "hour") if 24 * days >= 2 else counted(max(round(24 * 60 * days), 1), "minute")


def _format_share(limit: TrendLimit) -> str:
    return f"{math.floor(100 * limit.peak_share + 1e-9)}%" if limit.limit else "over 100%"


def _format_amount(limit: TrendLimit, amount: float) -> str:
    if limit.cause:
        return f"{amount:.1%}"
    return f"{amount:,.0f}" if limit.is_inodes else human_bytes(amount)


def _format_level(limit: TrendLimit) -> str:
    if limit.cause:
        return f"{_format_share(limit)} of capacity"
    return f"{_format_amount(limit, limit.level)} of {_format_amount(limit, limit.limit)}"


def _format_growth(limit: TrendLimit) -> str:
    return _format_amount(limit, limit.trend.per_day[1]) if limit.trend and limit.trend.per_day[1] > 0 else "–"


def _label(limit: TrendLimit) -> str:
    return TEXTS[limit.kind][0].format(join_names([str(limit.object)], 36))


def _names(limits: list[TrendLimit]) -> str:
    return join_names([str(limit.object) for limit in limits], 40)


def _is_bounded_by_retention(limit: TrendLimit) -> bool:
    has_quota = limit.store_limits is not None and limit.store_limits.quota_bytes < math.inf
    return limit.levels_off and not has_quota and limit.trend is not None and limit.trend.is_growing


def _describe_retention(trends: TrendForecast) -> Iterator[str]:
    if retained := list(filter(_is_bounded_by_retention, trends.limits)):
        ceiling = human_bytes(max(limit.ceiling_bytes for limit in retained))
        yield f"Retention ends the growth of {_names(retained)} at about {ceiling}, at today's ingestion."


def _list_assumptions(trends: TrendForecast) -> Iterator[str]:
    if fitted := [limit.trend for limit in trends.reached[:1] or trends.limits if limit.trend]:
        days = max(trend.rise_s / DAY_S or trend.history_days for trend in fitted)
        yield f"Usage follows its trend of the last {_format_time(days)}. Times count from its last sample."
    for limit in trends.limits:
        if limit.capacity_range:
            if limit.enters_range_within(trends.horizon_days):
                yield f"Capacity is extrapolated from a lower load, so the date for {limit.object} is uncertain."
            yield Detail(describe_extrapolation(limit.capacity_range, str(limit.object)))


def _describe_hidden_growth(trends: TrendForecast) -> Iterator[str]:
    """Name the growth that the history cannot exclude: of the load, or else of the series that it exhausts first."""
    hidden = [limit for limit in trends.limits if limit.hidden_growth_days < math.inf and not limit.is_erratic]
    hidden.sort(key=lambda limit: (not limit.cause, limit.hidden_growth_days))
    for limit in hidden[:1]:
        assert limit.trend is not None
        growth = _format_amount(limit, MONTH_DAYS * limit.trend.per_day[2])
        growth = f"{limit.rate.max_percent:g}%" if limit.rate else growth
        sentence = f"The history cannot exclude that the {_label(limit)} grows by {growth} a month."
        yield Detail(sentence) if trends.reached else sentence


def _list_gaps(trends: TrendForecast) -> Iterator[str]:
    if any(limit.has_unchecked_disks for limit in trends.warned):
        yield Essential(UNCHECKED_DISKS)
    if trends.too_short and not trends.is_undecided:
        yield f"The history of {_names(trends.too_short)} is too short for a date."
    if any(limit.cause and limit.trend and not limit.trend.covers_weekly_cycle for limit in trends.limits):
        doubt = f"Load growth is hard to tell from the weekly cycle in under {WEEKLY_DAYS} days; use "
        yield Sentence(doubt, Option("--since", f"{ADVISED_HISTORY_DAYS}d"), ".")
    kinds = {limit.kind for limit in trends.limits}
    missing = [noun for kind, noun in UNMEASURED_NOUNS.items() if kind not in kinds]
    if LimitKind.VOLUME in kinds and trends.unmeasured_pvcs:
        missing.insert(0, f"PVC {join_names(trends.unmeasured_pvcs, 40)}")
    if missing:
        yield f"The usage does not cover {listed(missing, conjunction='or')}, which may fill up sooner."
