"""A bar for each node of a drain."""

import math
from collections.abc import Sequence

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.questions.drain.drain_plan import DrainPlan, DrainRow
from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan, UpgradeRow
from gxsim.commands.failures.drain.report.drain_outages import affected_name
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas
from gxsim.report.text.formatting import listed
from gxsim.simulation.dependencies.graph import ENTRY, PATH
from gxsim.simulation.upgrade import REPLACED
from gxsim.util.units import counted, human_duration, plural

PERMANENT, TEMPORARY = Key("stays down", "bad"), Key("down temporarily", "warn")
DRAIN, BLOCKED = Key("drain", "answering"), Key("blocked", "bad")
REST = Key("reboot or new node", "whole")


def draw_drains(plan: DrainPlan | UpgradePlan, canvas: Canvas) -> None:
    """Draw when each node is drained, in the order of the plan, and below that what goes down."""
    nodes = plan.nodes.records()
    last_s = max((time_s or 0.0 for node in nodes for time_s in (node.starts_s, node.ends_s)), default=0.0)
    rows = [
        _upgrade_row(node) if isinstance(node, UpgradeRow) else _drain_row(node, 1.25 * last_s or 60) for node in nodes
    ]
    if plan.assumed or plan.is_drawn:
        canvas.notes.append("Showing one run. Pod start and stop times vary; the nodes table has the ranges.")
    outages = [] if canvas.is_single_panel else [impact for impact in plan.impacts if impact.is_felt]
    if any(impact.object.kind == ENTRY for impact in outages):  # the users stand for their request paths
        outages = [impact for impact in outages if impact.object.kind != PATH]
    importance = plan.judged.judge.importance
    outages.sort(key=lambda impact: importance.rank_object(impact.object))
    shown = outages[: canvas.max_rows // 3]
    each = math.ceil(len(rows) / (canvas.max_rows - len(shown))) or 1
    groups = [_merge_rows(rows[first : first + each]) for first in range(0, len(rows), each)]
    panels = canvas.add_panels([count_lines(len(groups)), *([count_lines(len(shown))] if shown else [])])
    unit, unit_s = choose_time_unit(last_s)
    draw_rows(canvas, panels[0], groups, f"{unit} since the start", unit=unit_s)
    if shown:
        longest_s = max((impact.downtime_s or 1.0 for impact in shown if not impact.is_permanent), default=60.0)
        unit, unit_s = choose_time_unit(longest_s)
        outage_rows = [_outage_row(impact, 1.25 * longest_s) for impact in shown]
        draw_rows(canvas, panels[1], outage_rows, f"downtime ({unit})", unit=unit_s)
        canvas.set_panel_title(panels[0], _describe_drains(rows))
        canvas.set_panel_title(panels[1], _describe_outages(outages))
        if isinstance(plan, UpgradePlan) and any(node.blocked for node in plan.nodes.records()):
            canvas.notes.append("Add the time for which a drain is blocked to the downtime that it causes.")
        if all(impact.is_permanent for impact in shown):
            panels[1].set(xticks=[], xlabel="downtime")
    if len(shown) < len(outages):
        canvas.notes.append(f"Showing the worst {len(shown)} of {len(outages)} outages.")


def _describe_drains(rows: Sequence[BarRow]) -> str:
    blocked = sum(any(bar.key is BLOCKED for bar in row.bars) for row in rows)
    if blocked:
        return f"The drain is blocked on {blocked} of {counted(len(rows), 'node')}."
    drained = sum(bool(row.bars) for row in rows)
    return f"{drained} of {counted(len(rows), 'node')} {plural(drained, 'is', 'are')} drained."


def _describe_outages(outages: Sequence[Impact]) -> str:
    if permanent := [affected_name(impact) for impact in outages if impact.is_permanent]:
        return f"{listed(permanent, 2)} {plural(len(permanent), 'stays', 'stay')} down."
    longest = max(outages, key=lambda impact: impact.downtime_s or 0.0)
    if longest.downtime_s is None:
        return "The downtime is unknown."
    return f"The longest outage is that of {affected_name(longest)}: {human_duration(longest.downtime_s)}."


def _outage_row(impact: Impact, open_end_s: float) -> BarRow:
    if impact.is_permanent:
        return BarRow(affected_name(impact), [Bar(0, open_end_s, PERMANENT, is_open=True)], PERMANENT.label)
    if impact.downtime_s is None:
        return BarRow(affected_name(impact), (), UNKNOWN)
    return BarRow(affected_name(impact), [Bar(0, impact.downtime_s, TEMPORARY)], human_duration(impact.downtime_s))


def _merge_rows(rows: list[BarRow]) -> BarRow:
    """Merge the rows of consecutive nodes."""
    if len(rows) == 1:
        return rows[0]
    bars = [bar for row in rows for bar in row.bars]
    counts = {"blocked": sum(bar.key is BLOCKED for bar in bars), "not done": sum(not row.bars for row in rows)}
    text = ", ".join(f"{count} {words}" for words, count in counts.items() if count)
    return BarRow(f"{rows[0].label} and {len(rows) - 1} more", bars, text)


def _drain_row(node: DrainRow, open_end_s: float) -> BarRow:
    """Build the bar for the drain of *node*. A blocked drain extends to *open_end_s*."""
    start_s, end_s = node.starts_s, node.ends_s
    if start_s is None:
        return BarRow(node.node, (), "not started")
    if end_s is None:
        return BarRow(node.node, [Bar(start_s, open_end_s, BLOCKED, is_open=True)], "blocked")
    text = f"{human_duration(end_s - start_s)}, {counted(node.evicted, 'pod')} evicted"
    return BarRow(node.node, [Bar(start_s, end_s, DRAIN)], text)


def _upgrade_row(node: UpgradeRow) -> BarRow:
    start_s, drain_s, end_s = node.starts_s, node.drain_s, node.ends_s
    if start_s is None or end_s is None:
        return BarRow(node.node, (), node.outcome or "not upgraded")
    if node.blocked or drain_s is None:
        return BarRow(node.node, [Bar(start_s, end_s, BLOCKED)], "blocked (wait not shown)")
    text = f"drain {human_duration(drain_s)}"
    if node.outcome == REPLACED:  # the new node starts first
        return BarRow(node.node, [Bar(start_s, end_s - drain_s, REST), Bar(end_s - drain_s, end_s, DRAIN)], text)
    return BarRow(node.node, [Bar(start_s + drain_s, end_s, REST), Bar(start_s, start_s + drain_s, DRAIN)], text)
