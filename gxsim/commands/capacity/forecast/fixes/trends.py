"""Advise on the limits that measured storage, memory and load reach. No trial can change a measurement."""

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping, Sequence

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.commands.capacity.forecast.fixes.plan import describe_history, load_option
from gxsim.commands.capacity.forecast.fixes.subjects import Subject, trend_key
from gxsim.commands.capacity.forecast.plan.storage import round_size
from gxsim.commands.capacity.forecast.trends import (
    FULL_WITHIN_DAYS,
    LimitKind,
    TrendForecast,
    TrendLimit,
    describe_storage_fix,
)
from gxsim.commands.capacity.forecast.urgency import SOON_DAYS
from gxsim.commands.capacity.forecast.wording.days import describe_horizon
from gxsim.simulation.storage.forecast import ALERT_SHARE
from gxsim.util.kernels.trend import MIN_DAYS
from gxsim.util.sentences import Sentence
from gxsim.util.units import human_bytes


def advise_on_trends(
    trends: TrendForecast, needed_bytes: Mapping[str, float], advised: Container[str]
) -> Iterator[Fix]:
    """Yield the advice on *trends*, except on the limits whose keys are *advised* already.

    *needed_bytes* has the size that lasts the horizon, by key. The PVCs that one field sizes share their advice.
    """
    groups = defaultdict[object, list[TrendLimit]](list)
    for limit in trends.warned:
        is_left_to_plan = bool(limit.cause and trends.unplanned)  # It calls for a plan at its own rate.
        if trend_key(limit) not in advised and not is_left_to_plan:
            groups[limit.size_field or trend_key(limit)].append(limit)
    for limits in groups.values():
        first, subjects = limits[0], tuple(dict.fromkeys(map(trend_key, limits)))
        if first.is_storage:
            text = _describe_resize(limits, max(needed_bytes.get(key, 0.0) for key in subjects), trends.horizon_days)
        else:
            text = _describe_relief(first, is_growing=first in trends.reached)
        yield Fix(Label.TO_DO, text, subjects)
    for growth in trends.unplanned[:1]:
        text = Sentence("Plan for that growth with ", load_option(growth.measured, "measured"), ".")
        yield Fix(Label.TO_DO, text, (Subject.UNPLANNED_GROWTH,))
    if trends.is_undecided:
        text = f"At least {MIN_DAYS} days of history, such as " + describe_history(FULL_WITHIN_DAYS) + "."
        yield Fix(Label.NEEDS, text, (Subject.SHORT_HISTORY,))


def _describe_resize(limits: Sequence[TrendLimit], needed_bytes: float, horizon_days: int) -> str:
    """Give the *limits* that share a size one for three months, or else the *needed_bytes* for the whole horizon.

    A volume cannot shrink again, and a few days of history say little about the next years.
    """
    first = limits[0]
    levels = [limit.level + SOON_DAYS * limit.trend.per_day[2] for limit in limits if limit.trend]
    soon_bytes = min(max(levels, default=0.0) / ALERT_SHARE, needed_bytes)
    if needed_bytes <= first.limit or first.kind is LimitKind.QUOTA:
        return f"{describe_storage_fix(first)}."
    size, period = round_size(needed_bytes), describe_horizon(horizon_days)
    if first.limit + first.reserved_bytes < soon_bytes < needed_bytes:
        size, period = round_size(soon_bytes), "3 months"
    return f"{describe_storage_fix(first, size)}. At this growth, {size} lasts {period}."


def _describe_relief(limit: TrendLimit, *, is_growing: bool) -> str:
    if proposal := limit.proposal:
        return Sentence(str(proposal), ".")
    if limit.kind is LimitKind.NODE_MEMORY:
        return "Raise memory requests to what pods use, and add nodes for the pods that no longer fit."
    container = f" (container {limit.container})" if limit.container else ""
    name, size = f"{limit.object}{container}", human_bytes(limit.limit)
    more = f"run it on a node with more than {size}" if limit.fills_node else f"raise its memory limit above {size}"
    return f"Find out why the memory of {name} grows, or {more}." if is_growing else f"For {name}, {more}."
