"""Report when measured storage, memory and load reach their limits."""

import math
from collections.abc import Iterator
from dataclasses import replace
from datetime import date

import numpy as np

from gxsim.analysis.forecast.trends import TRENDS, LimitKind, TrendForecast, TrendLimit
from gxsim.analysis.remediation.propose import propose_for_overload
from gxsim.report.capacity.forecast import format_day, urgency_tone
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Answer, Fix
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.util.kernels.trend import MIN_DAYS, WEEKLY_DAYS
from gxsim.util.units import human_bytes, listed

# The row label and the event of each kind of limit.
TEXTS = {
    LimitKind.VOLUME: ("PVC {}", "The PVC {} is full"),
    LimitKind.NODE_DISK: ("disk of {}", "The disk of {} reaches its eviction threshold"),
    LimitKind.MEMORY: ("memory of {}", "{} runs out of memory"),
    LimitKind.LOAD: ("load on {}", "{} is overloaded"),
    LimitKind.LOAD_N_MINUS_1: ("load on {} at N-1", "With a node down, {} is overloaded"),
}
STORAGE_NOUNS = {LimitKind.VOLUME: "PVCs", LimitKind.NODE_DISK: "node disks"}


def trend_answer(trends: TrendForecast, base: Answer, start: date | None) -> Answer:
    """Return *base* led by the earliest measured limit, with dates from *start* if it is given."""
    columns = tuple(map(Heading, ("Trend", "Now", "Limit", "Per day", "Reached", "Range")))
    rows = tuple(row(*_cells(limit, start)) for limit in trends.reached)
    return replace(
        base,
        headline=trend_headline(trends, start),
        table=Grid(name=TRENDS.name, title="Measured trends", columns=columns, rows=rows) if rows else None,
        facts=list(_facts(trends)),
        fixes=list(dict.fromkeys(_fixes(trends))),
        caveats=list(_caveats(trends)),
    )


def trend_headline(trends: TrendForecast, start: date | None) -> str:
    """Say which limit comes first and when, or why there is no date."""
    if trends.reached:
        first = trends.reached[0]
        when = _format_range(first.days, start)
        if start is None and first.days[1]:
            when = f"in {when}"
        return f"{TEXTS[first.kind][1].format(first.object)} {when}."
    if trends.is_undecided:
        return f"The history of {_names(trends.too_short)} is too short for a date."
    if trends.erratic:
        return _describe_erratic(trends)
    days = min(trends.horizon_days, *(limit.reach_days for limit in trends.limits))
    return f"No measured trend reaches a limit within {format_day(days, None)}."


def _describe_erratic(trends: TrendForecast) -> str:
    return f"{_names(trends.erratic)} may fill within two weeks; usage varies too much for a date."


def _format_range(days: tuple[float, float, float], start: date | None) -> str:
    """Format the earliest and the latest of *days*, rounded outwards."""
    if not days[1]:
        return "now"
    first, last = (format_day(day, start) for day in (np.floor(days[0]), np.ceil(days[2])))
    if start is None and days[0] < 1:
        first = f"{math.floor(24 * days[0])}h"
        last = f"{math.ceil(24 * days[2])}h" if days[2] < 2 else last
    if math.isinf(days[2]):
        return f"{first} or later"
    if start is not None:
        return f"between {first} and {last}"
    number, _, unit = first.partition(" ")
    return first if first == last else f"{number if unit and unit in last else first} to {last}"


def _cells(limit: TrendLimit, start: date | None) -> tuple[str | Cell, ...]:
    rate = limit.trend.per_day[1] if limit.trend else 0.0
    if limit.cause:
        amounts = "1x", f"{limit.limit:g}x", f"+{rate:.1%}"
    else:
        amounts = human_bytes(limit.level), human_bytes(limit.limit), f"+{human_bytes(rate)}" if rate > 0 else "–"
    name = TEXTS[limit.kind][0].format(join_names([str(limit.object)], 36))
    probable = Cell(format_day(limit.days[1], start), urgency_tone(np.array(limit.days)))
    return name, *amounts, probable, _format_range(limit.days, None)


def _names(limits: list[TrendLimit]) -> str:
    return join_names(list(dict.fromkeys(str(limit.object) for limit in limits)), 40)


def _facts(trends: TrendForecast) -> Iterator[str]:
    if days := [limit.trend.history_days for limit in trends.reached[:1] or trends.limits if limit.trend]:
        yield f"Fitted to the peaks of {format_day(max(days), None)}. Times count from the last sample."
    if trends.erratic and (trends.reached or trends.is_undecided):
        yield _describe_erratic(trends)


def _fixes(trends: TrendForecast) -> Iterator[Fix]:
    for limit in (*trends.reached, *trends.erratic):
        if limit.cause:
            yield Fix(f"{propose_for_overload(limit.cause)}.")
        elif limit.is_storage:
            yield Fix(f"Resize the {TEXTS[limit.kind][0].format(limit.object)}, or delete data.")
        else:
            container = f" (container {limit.container})" if limit.container else ""
            yield Fix(f"Find the leak in {limit.object}{container}, or give it more memory.")
    if trends.is_undecided:
        yield Fix(f"Supply at least {MIN_DAYS} days of history, for example with --prometheus URL --since 14d.")


def _caveats(trends: TrendForecast) -> Iterator[str]:
    if trends.too_short and (trends.reached or not trends.is_undecided):
        yield f"No date for {_names(trends.too_short)}: the history is too short."
    if any(limit.cause and limit.trend and not limit.trend.covers_weekly_cycle for limit in trends.limits):
        yield f"Load growth is hard to tell from the weekly cycle in under {WEEKLY_DAYS} days; use --since 28d."
    kinds = {limit.kind for limit in trends.limits}
    if missing := [noun for kind, noun in STORAGE_NOUNS.items() if kind not in kinds]:
        yield f"Not measured: {listed(missing)}."
