"""Draw a capacity plan: the money that it spends, and for each pool the resource that forces its new nodes."""

import math
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Any, NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.ticker import MaxNLocator, StrMethodFormatter

from gxsim.commands.capacity.forecast.plan.spending import (
    PoolChange,
    Spending,
    SpendingKind,
    list_pool_changes,
    list_spending,
)
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, CauseKind, PlanStep, PodGap, PoolMonth
from gxsim.commands.capacity.forecast.report.budget import format_purchases
from gxsim.commands.capacity.forecast.report.plan import CONDITIONS, describe_cause
from gxsim.commands.capacity.forecast.report.plan_page import format_total_range
from gxsim.commands.capacity.forecast.wording.steps import describe_failure
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.loader.nodes.prices import format_money
from gxsim.report.capacity.names import join_names
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted, human_bytes, human_cpu

PANEL_LINES, MIN_PANEL_LINES, MAX_POOLS = 10, 9, 4
MAX_INTERVALS, TICK_MONTHS = 6, (1, 2, 3, 6)  # and whole years
MAX_NODE_LABELS, MAX_EXPLAINED_GAPS, NAME_LENGTH = 14, 2, 44
MIN_LIMIT_DISTANCE = 0.6  # of the period, between two labels that may each be a third of it wide
END_MARGIN = 0.03  # of the period; it shows the nodes that are needed at the horizon
HEADROOM = 1.15  # above the highest value, for its label
RANGE_LABEL, LIMIT_LABEL = "range of growth rates", "limit reached"


class PlottedResource(NamedTuple):
    """A resource whose fields in ``PoolMonth`` end with ``suffix``, and count ``scale`` for one ``unit``."""

    label: str
    suffix: str
    unit: str
    scale: int

    def read(self, months: Sequence[PoolMonth], amount: str) -> list[float]:
        return [getattr(entry, f"{amount}_{self.suffix}") / self.scale for entry in months]

    def measure_peak_share(self, months: Sequence[PoolMonth]) -> float:
        """Return the highest share of the capacity that is requested in any of *months*."""
        pairs = zip(self.read(months, "requested"), self.read(months, "allocatable"), strict=True)
        return max(requested / (allocatable or math.inf) for requested, allocatable in pairs)


RESOURCES = {
    "cpu": PlottedResource("CPU", "cpu_milli", "cores", 1000),
    "memory": PlottedResource("memory", "memory_bytes", "GiB", 2**30),
}


def draw_plan(plan: CapacityPlan, canvas: Canvas) -> None:
    """Draw the money of *plan* above its pools. A single panel shows the pool that grows most."""
    spending = [] if canvas.is_single_panel else list_changing_spending(plan)[:1]
    _draw_panels(plan, spending, _choose_pools(plan, canvas, len(spending)), canvas)


def draw_spending(plan: CapacityPlan, canvas: Canvas) -> None:
    """Draw only the money of *plan*, which must have some that changes."""
    _draw_panels(plan, list_changing_spending(plan), [], canvas)


def draw_pools(plan: CapacityPlan, canvas: Canvas) -> None:
    """Draw only the pools of *plan*."""
    _draw_panels(plan, [], _choose_pools(plan, canvas, 0), canvas)


def list_changing_spending(plan: CapacityPlan) -> list[Spending]:
    """Return the spending that is worth a chart. A constant bill is not."""
    return [spending for spending in list_spending(plan) if len(set().union(*_read_money(spending))) > 1]


def _draw_panels(plan: CapacityPlan, spending: Sequence[Spending], pools: Sequence[PoolChange], canvas: Canvas) -> None:
    panels = canvas.add_panels([PANEL_LINES] * (len(spending) + len(pools)), sharex=True)
    for ax, entry in zip(panels, spending, strict=False):
        _draw_money(ax, entry)
        canvas.set_panel_title(ax, _describe_money(entry, plan))
    names = canvas.shorten([pool.name for pool in pools], 0.4)
    for ax, pool, name in zip(panels[len(spending) :], pools, names, strict=True):
        variants = _find_variants(plan, pool.name)
        resource = _choose_resource([pool, *variants])
        if resource:
            _draw_resource(ax, pool, variants, resource, describe_failure(plan.survive))
            _mark_limits(ax, plan, pool, resource)
        else:
            _draw_node_count(ax, pool, variants)
        canvas.set_panel_title(ax, f"Pool {name} {_describe_pool(pool, resource, plan)}.")
    for ax in panels:
        ax.set_ylim(0, HEADROOM * ax.dataLim.ymax or 1)
        ax.grid(axis="y", alpha=0.2)
    _label_months(panels[-1], plan)
    if pools:
        canvas.notes.extend(_list_pool_notes(plan, pools))


# ---- money


def _read_money(spending: Spending) -> list[tuple[float, ...]]:
    """Return the running total of purchases, or else the bill of each month: of the plan, then of its range."""
    series = [spending.by_month, *spending.range_ends]
    return [tuple(accumulate(amounts)) for amounts in series] if spending.kind is SpendingKind.PURCHASES else series


def _draw_money(ax: Axes, spending: Spending) -> None:
    series, label, unit = _read_money(spending), "monthly bill", f"{spending.currency or 'Cost'} a month"
    if spending.kind is SpendingKind.PURCHASES:
        label, unit = "ordered so far", spending.currency or "Cost"
    _draw_steps(ax, 0, series[0], color=get_colour("good"), linewidth=2, label=label)
    _draw_band(ax, 0, series)
    ax.set_ylabel(unit)
    ax.yaxis.set_major_locator(MaxNLocator(5, integer=True))
    ax.yaxis.set_major_formatter(StrMethodFormatter("{x:,.0f}"))


def _describe_money(spending: Spending, plan: CapacityPlan) -> str:
    if spending.kind is SpendingKind.PURCHASES:
        bounds = f" (range: {format_total_range(spending, plan)})" if spending.range_ends else ""
        return f"The orders add up to {format_purchases(plan)}{bounds}."
    subject = "The monthly bill" if spending.kind is SpendingKind.BILL else "The monthly bill for new nodes"
    first, highest = spending.by_month[0], max(spending.by_month)
    amount, when = format_money(highest, spending.currency), Calendar.of(plan).at(spending.by_month.index(highest))
    if highest == first:
        return f"{subject} is at most {amount}."
    rise = f"from {format_money(first, '')} to" if first else "to"
    return f"{subject} rises {rise} {amount} {when}."


# ---- pools


def _choose_pools(plan: CapacityPlan, canvas: Canvas, other_panels: int) -> list[PoolChange]:
    """Return as many of the pools that change at any rate as fit. If none changes, return the fullest."""
    pools = list_pool_changes(plan)
    changing = [pool for pool in pools if not all(end.is_constant for end in (pool, *_find_variants(plan, pool.name)))]
    if not changing:
        return [max(pools, key=lambda pool: _find_fullest_resource(pool).measure_peak_share(pool.months))]
    count = MAX_POOLS if canvas.grows else canvas.max_rows // MIN_PANEL_LINES - other_panels
    return changing[: 1 if canvas.is_single_panel else max(1, count)]


def _find_variants(plan: CapacityPlan, name: str) -> list[PoolChange]:
    """Return the pool *name* at each end of the range of rates."""
    return [pool for end in plan.range_plans for pool in list_pool_changes(end) if pool.name == name]


def _choose_resource(variants: Sequence[PoolChange]) -> PlottedResource | None:
    """Return the resource that forces the new nodes of a pool, or None if that is neither CPU nor memory."""
    for pool in variants:
        if pool.cause:
            return RESOURCES.get(pool.resource)
    return _find_fullest_resource(variants[0])


def _find_fullest_resource(pool: PoolChange) -> PlottedResource:
    return max(RESOURCES.values(), key=lambda resource: resource.measure_peak_share(pool.months))


def _draw_resource(
    ax: Axes, pool: PoolChange, variants: Sequence[PoolChange], resource: PlottedResource, failure: str
) -> None:
    """Draw the demand for *resource* below the capacity of *pool*, and below what the *failure* leaves of that."""
    first, blue = pool.months[0].month, get_colour("answering")
    demand, capacity = resource.read(pool.months, "requested"), resource.read(pool.months, "allocatable")
    _draw_steps(ax, first, demand, color=get_colour("ink"), label="demand", zorder=3)
    comparable = [variant for variant in variants if variant.months[0].month == first]
    _draw_band(ax, first, [demand, *(resource.read(variant.months, "requested") for variant in comparable)])
    _draw_steps(ax, first, capacity, color=blue, linewidth=2, label="planned capacity")
    ax.fill_between(*_extend(first, capacity), step="post", color=get_colour("whole"), alpha=0.25, linewidth=0)
    if failure and not pool.is_autoscaled:  # An autoscaler replaces a failed node, so the plan keeps no spare.
        surviving = resource.read(pool.months, "surviving")
        _draw_steps(ax, first, surviving, color=blue, linewidth=1, linestyle="--", label=f"with {failure} down")
    _label_nodes(ax, pool, capacity)
    ax.set_ylabel(f"{resource.label} ({resource.unit})")


def _mark_limits(ax: Axes, plan: CapacityPlan, pool: PoolChange, resource: PlottedResource) -> None:
    """Mark the demand at which the nodes of *pool* no longer suffice, and name each limit at its first mark."""
    months = [entry.month for entry in pool.months]
    demand = dict(zip(months, resource.read(pool.months, "requested"), strict=True))
    marked = sorted({step.month for step in _list_additions(plan, pool)})
    if not marked:
        return
    colour = get_colour("bad")
    ax.plot(marked, [demand[month] for month in marked], "o", color=colour, zorder=4, clip_on=False, label=LIMIT_LABEL)
    previous = -math.inf
    for step in _list_first_limits(plan, pool):
        if step.month - previous < MIN_LIMIT_DISTANCE * plan.months:
            continue
        previous, cause = step.month, step.cause
        text = f"{join_names([cause.workload], NAME_LENGTH)} does not fit" if cause.gap else describe_cause(cause)
        side, level = "right" if step.month > plan.months / 2 else "left", demand[step.month]
        # Halfway down, the text is clear of the demand on both sides.
        ax.vlines(step.month, level / 2, level, color=colour, linewidth=0.8)
        ax.text(step.month, level / 2, text, ha=side, va="top", color=colour, fontsize="small")


def _list_additions(plan: CapacityPlan, pool: PoolChange) -> list[PlanStep]:
    return [
        step for step in plan.steps if step.subject == pool.name and step.nodes > 0 and 0 <= step.month <= plan.months
    ]


def _list_first_limits(plan: CapacityPlan, pool: PoolChange) -> list[PlanStep]:
    """Return the first step for each limit that adds nodes to *pool*."""
    first_steps: dict[tuple[CauseKind, str, str], PlanStep] = {}
    for step in _list_additions(plan, pool):
        first_steps.setdefault((step.cause.kind, step.cause.name, step.cause.workload), step)
    return list(first_steps.values())


def _explain_gap(step: PlanStep, gap: PodGap, plan: CapacityPlan) -> str:
    """Say why *step* adds nodes although its pool as a whole may have capacity left."""
    cause, when = step.cause, Calendar.of(plan).at(step.month)
    request, free = human_bytes(gap.request), human_bytes(gap.max_free)
    if cause.resource == "cpu":
        request, free = f"{human_cpu(gap.request)} CPU", human_cpu(gap.max_free)
    lack = f"no node has more than {free} free" if gap.max_free < gap.request else "no eligible node has that much free"
    if not gap.max_free:
        lack = "no node has any free"
    failure = f"{CONDITIONS[cause.failure]}, " if cause.failure else ""
    return f"{when[0].upper()}{when[1:]}, a pod of {cause.workload} needs {request}, but {failure}{lack}."


def _draw_node_count(ax: Axes, pool: PoolChange, variants: Sequence[PoolChange]) -> None:
    first = pool.months[0].month
    comparable = [variant for variant in (pool, *variants) if variant.months[0].month == first]
    counts = [[entry.nodes for entry in variant.months] for variant in comparable]
    _draw_steps(ax, first, counts[0], color=get_colour("answering"), linewidth=2, label="planned capacity")
    _draw_band(ax, first, counts)
    ax.set_ylabel("nodes")
    ax.yaxis.set_major_locator(MaxNLocator(5, integer=True))


def _label_nodes(ax: Axes, pool: PoolChange, capacity: Sequence[float]) -> None:
    """Write the number of nodes above each step of the *capacity* that has space for it. The latest come first."""
    counts = [entry.nodes for entry in pool.months]
    changes = [index for index, count in enumerate(counts) if not index or count != counts[index - 1]]
    min_distance, previous = len(counts) / MAX_NODE_LABELS, math.inf
    for index in reversed(changes):
        if previous - index >= min_distance:
            previous, point = index, (pool.months[index].month, capacity[index])
            text = counted(counts[index], "node") if index == 0 else str(counts[index])
            ax.annotate(text, point, (3, 3), textcoords="offset points", fontsize="small")


def _describe_pool(pool: PoolChange, resource: PlottedResource | None, plan: CapacityPlan) -> str:
    """Continue a sentence about *pool* with its numbers of nodes, and the reason for the new ones."""
    if pool.is_constant:
        text = f"keeps its {counted(pool.final, 'node')}"
        if resource:
            text += f", and demand reaches {resource.measure_peak_share(pool.months):.0%} of their {resource.label}"
        return text
    when = Calendar.of(plan).by(plan.months)
    highest = max(entry.nodes for entry in pool.months)
    if pool.is_autoscaled:
        text = f"scales from {counted(pool.today, 'node')} today up to {highest} {when}"
    elif pool.final == pool.today:
        text = f"still has {counted(pool.final, 'node')} {Calendar.of(plan).at(plan.months)}"
    else:
        text = f"goes from {pool.today} to {counted(pool.final, 'node')} {when}"
    if pool.cause is None:
        return text
    return f"{text}, {'partly ' if pool.has_other_causes else ''}because {describe_cause(pool.cause)}"


def _list_pool_notes(plan: CapacityPlan, shown: Sequence[PoolChange]) -> Iterator[str]:
    """Yield what reconciles the panels with the table of steps, which counts all pools and all orders."""
    pools, names = list_pool_changes(plan), {pool.name for pool in shown}
    if not names.isdisjoint(plan.hourly_pools):
        yield "Demand and nodes are those of each month's peak."
    if added_now := sum(step.nodes for step in plan.steps if step.month <= 0 and step.subject in names):
        yield f"The first month includes {counted(added_now, 'new node')}."
    limits = [step for pool in shown for step in _list_first_limits(plan, pool)]
    gaps = [_explain_gap(step, step.cause.gap, plan) for step in limits if step.cause.gap]
    yield from gaps[:MAX_EXPLAINED_GAPS]
    if retired := sum(pool.retired for pool in shown):
        yield f"{counted(retired, 'node')} {'retires' if retired == 1 else 'retire'}."
    if later := sum(pool.later for pool in shown):
        horizon = Calendar.of(plan).name(plan.months)
        yield f"The orders include {counted(later, 'node')} for after {horizon}."
    if omitted := [pool for pool in pools if pool.name not in names]:
        reason = " (no change)" if all(pool.is_constant for pool in omitted) else ""
        yield f"Not shown: pool {listed([pool.name for pool in omitted], 3)}{reason}."
    if len(pools) > 1:
        final = counted(plan.count_nodes(plan.months), "node")
        yield f"All pools together go from {plan.nodes_today} to {final}."


# ---- months


def _extend(first: int, values: Sequence[float]) -> tuple[range, list[float]]:
    """Return the months from *first* and their *values*, of which the last holds until its month ends."""
    return range(first, first + len(values) + 1), [*values, values[-1]]


def _draw_steps(ax: Axes, first: int, values: Sequence[float], **style: Any) -> None:
    ax.step(*_extend(first, values), where="post", **style)


def _draw_band(ax: Axes, first: int, series: Sequence[Sequence[float]]) -> None:
    """Shade the range of the *series* of several rates, for the months that all of them have."""
    length = min(map(len, series))
    values = np.array([amounts[:length] for amounts in series])
    if np.all(values == values[0]):
        return
    months, low = _extend(first, values.min(axis=0).tolist())
    _, high = _extend(first, values.max(axis=0).tolist())
    ax.fill_between(months, low, high, step="post", color=get_colour("down"), alpha=0.3, linewidth=0, label=RANGE_LABEL)


def _label_months(ax: Axes, plan: CapacityPlan) -> None:
    wanted = plan.months / MAX_INTERVALS
    interval = next((months for months in TICK_MONTHS if months >= wanted), 12 * math.ceil(wanted / 12))
    # With a calendar, the month at the horizon is outside the period.
    ticks, name = range(0, plan.months if plan.start else plan.months + 1, interval), Calendar.of(plan).name
    ax.set_xticks(ticks, [name(month, is_short=True) if month or plan.start else "now" for month in ticks])
    has_last_step = any(step.node_count and step.month == plan.months for step in plan.steps)
    ax.set_xlim(0, plan.months * (1 + END_MARGIN) if has_last_step else plan.months)
