"""Draw the answer of ``size``: the recommended nodes, or the price of each level of resilience."""

from collections.abc import Sequence
from functools import partial

from gxsim.analysis.capacity.sizing.mix_table import ResilienceRow
from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.analysis.capacity.sizing.surplus_tables import IdlePart, IdlePartRow
from gxsim.commands.capacity.size.report.foot import NO_NODES
from gxsim.commands.capacity.size.report.grids import (
    FAILURES,
    IdleUnit,
    describe_plan,
    explain_unreachable,
    format_cost_change,
    group_by_part,
    name_part,
)
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.report.capacity.node_blocks import draw_nodes
from gxsim.report.capacity.node_contents import ADDED, collect_contents
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, draw_bar_chart
from gxsim.report.charts.canvas import Canvas
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted

EXISTING, NEW = Key("existing nodes", "whole"), Key("new nodes", "answering")
REMOVABLE = Key("can be removed", "good")
KEEPS_N_MINUS_1 = "Nodes are removed only if N-1 capacity remains."

COLOURS = {
    IdlePart.REMOVABLE: "good",
    IdlePart.WITHHELD: "warn",
    IdlePart.FAILOVER: "arrived",
    IdlePart.PINNED: "waiting",
    IdlePart.STRANDED: "down",
}
MIN_LABELLED_SHARE = 0.07  # of the longest bar


def draw_sizing(result: Sizing, canvas: Canvas) -> None:
    """Draw the cost of resilience if it was compared, or else the idle capacity or the recommended nodes."""
    if result.resilience is not None:
        _draw_resilience(result, result.resilience.records(), canvas)
    elif result.idle is not None:
        _draw_idle(result, result.idle, canvas)
    else:
        draw_planned_nodes(result, canvas)


def draw_planned_nodes(result: Sizing, canvas: Canvas) -> None:
    """Draw the recommended nodes with their pods."""
    if result.state is not None:
        added = {node.name: ADDED for node in result.state.nodes[result.present :]}
        draw_nodes([collect_contents(result.state, conditions=added)], canvas)
    elif not result.plans_nodes:
        canvas.notes.append(NO_NODES)
    else:
        canvas.notes.append("No set of nodes was found that fits all pods.")


def _draw_resilience(result: Sizing, levels: Sequence[ResilienceRow], canvas: Canvas) -> None:
    """Draw the price, or else the node count, needed to survive each kind of failure."""
    reachable = [level for level in levels if level.nodes is not None]
    is_priced = _are_prices_comparable(reachable)
    if reachable:
        canvas.title = _describe_dearest(reachable, is_priced=is_priced)
    notes = ["Failures are checked for capacity only."]
    if rejected := sum(row.missing for row in result.beginning.refused.records()):
        notes.append(f"Not included: {counted(rejected, 'pod')} that admission rejects.")
    if "none" in result.levels and result.levels["none"].is_enough:
        notes.append(KEEPS_N_MINUS_1)
    if result.price_dates:
        notes.append(f"Prices are on-demand list prices of {listed(result.price_dates)}, unless configured.")
    canvas.notes += notes
    unit = f"{reachable[0].currency or 'price'} a month" if is_priced else "nodes"
    draw_bar_chart(canvas, [_bar_row(result, level, is_priced) for level in levels], unit)


def _describe_dearest(levels: Sequence[ResilienceRow], *, is_priced: bool) -> str:
    """Compare the most expensive of the reachable *levels* with the first."""
    measure = partial(_measure_total, is_priced=is_priced)
    first, dearest = levels[0], max(reversed(levels), key=measure)
    amount = _format_total(dearest, is_priced=is_priced)
    need = f"costs {amount} a month" if is_priced else f"takes {amount}"
    sentence = f"Capacity for {FAILURES[dearest.survive]} {need}"
    if dearest is first:
        return f"{sentence}."
    is_equal = measure(dearest) == measure(first)
    comparison = "as much as" if is_equal else f"against {_format_total(first, is_priced=is_priced)}"
    return f"{sentence}, {comparison} for {FAILURES[first.survive]}."


def _measure_total(level: ResilienceRow, *, is_priced: bool) -> float:
    return (level.cost_per_month if is_priced else level.nodes) or 0


def _format_total(level: ResilienceRow, *, is_priced: bool) -> str:
    return format_money(level.cost_per_month, level.currency) if is_priced else counted(level.nodes or 0, "node")


def _are_prices_comparable(levels: Sequence[ResilienceRow]) -> bool:
    are_known = all(level.cost_per_month is not None for level in levels)
    return are_known and len({level.currency for level in levels}) == 1


def _bar_row(result: Sizing, level: ResilienceRow, is_priced: bool) -> BarRow:
    """Build the chart row of one resilience *level*, split into existing, new and removable capacity.

    The bars measure monthly cost if *is_priced*, otherwise the number of nodes.
    """
    failure = FAILURES[level.survive]
    if level.nodes is None:
        return BarRow(failure, (), explain_unreachable(result, level))
    total = _measure_total(level, is_priced=is_priced)
    change = level.cost_added_per_month if is_priced else level.nodes_added
    before = total - (change or 0) if result.present else 0
    bars = [Bar(0, min(before, total), EXISTING), Bar(before, total, NEW)]
    if not result.beginning.has_uncounted_demand:
        bars.append(Bar(total, before, REMOVABLE))
    text = f"{_format_total(level, is_priced=is_priced)}: {describe_plan(result, level)}"
    if level.cost_added_per_month and (result.present or not is_priced):
        text += f", {format_cost_change(level)} a month"
    return BarRow(failure, [bar for bar in bars if bar.end > bar.start], text)


def _draw_idle(result: Sizing, idle: Table[IdlePartRow], canvas: Canvas) -> None:
    """Draw the *idle* capacity of each pool of *result*."""
    unit, parts = IdleUnit.of(idle), group_by_part(idle)
    keys = {}
    for part, entries in parts.items():
        keys[part] = Key(f"{name_part(part, result)} ({unit.format(unit.sum(entries))})", COLOURS[part])

    rows = []
    for pool in dict.fromkeys(entry.pool for entry in idle.records()):
        entries = [entry for entry in idle.records() if entry.pool == pool and entry.percent]
        bars, end = [], 0.0
        for entry in entries:
            bars.append(Bar(end, end + unit.measure(entry), keys[IdlePart(entry.part)]))
            end = bars[-1].end
        percent = sum(entry.percent for entry in entries)
        label = f"{unit.format(end)} ({percent:.0f}% of the pool)"
        rows.append(BarRow(pool, bars or [Bar(0, 0, Key("", "line"))], label))
    rows.sort(key=lambda row: -row.bars[-1].end)

    per_month = f"{unit.currency} a month".strip()
    total = unit.format(unit.sum(idle.records()))
    worth = f"{total} {per_month}" if unit.is_money else f"{total} nodes"
    saving = unit.format(unit.sum(parts[IdlePart.REMOVABLE])) if IdlePart.REMOVABLE in parts else "none"
    subject = "With the new requests, idle capacity" if result.requests else "Idle capacity"
    canvas.title = f"{subject} is worth {worth}, of which {saving} can go now."
    if unit.is_money and result.prices.spot:
        canvas.notes.append("Spot nodes are counted at on-demand prices.")
    ax = draw_bar_chart(canvas, rows, f"idle, in {per_month if unit.is_money else 'nodes'}")
    for y, row in enumerate(rows[: canvas.max_rows]):
        for bar in row.bars:
            if bar.end - bar.start > MIN_LABELLED_SHARE * rows[0].bars[-1].end:
                text, middle = unit.format(bar.end - bar.start), (bar.start + bar.end) / 2
                ax.annotate(text, (middle, y), ha="center", va="center", size="small", color="black")
