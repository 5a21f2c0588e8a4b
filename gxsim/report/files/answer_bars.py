"""Bar charts for headroom and drain, with a bar per situation or node."""

import math
from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.analysis.drain.drain_plan import DrainPlan
from gxsim.analysis.drain.upgrade_plan import UpgradePlan
from gxsim.analysis.edits.percentile_requests import P95
from gxsim.analysis.headroom.fits import FitCount, read_fit_count, stops_scheduling
from gxsim.analysis.headroom.result import Headroom
from gxsim.analysis.outage.impact import Impact
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.capacity.charts import build_load_rows
from gxsim.report.capacity.headroom import SITUATIONS, limit_text
from gxsim.report.capacity.load import describe_outage
from gxsim.report.capacity.node_blocks import CURVE_LINES, draw_fullness
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.failures.drain_outages import affected_name
from gxsim.report.failures.user_rows import rank_for_users
from gxsim.simulation.upgrade import REPLACED
from gxsim.util.units import counted, human_duration

MEASURES = {
    "requests": Key("by requests", "answering"),
    "usage": Key("by usage", "arrived", dotted=True),
    P95: Key("requests at p95", "warn"),
}
PERMANENT, TEMPORARY = Key("stays down", "bad"), Key("down temporarily", "warn", dotted=True)
DRAIN, BLOCKED = Key("drain", "answering"), Key("blocked", "bad", dotted=True)
REST = Key("reboot or new node", "whole")
NAME_LETTERS = 44  # for the nodes of one failure


def draw_headroom(answer: Headroom, canvas: Canvas) -> None:
    """Draw the limits on load or the copies that fit in each situation, and below that how full the nodes are."""
    load = answer.load if answer.load and answer.load.rows and answer.is_about_load else None
    if load:
        rows, xlabel = build_load_rows(load), "load, as a multiple of the current load"
        canvas.notes.extend(map(describe_outage, load.outages[:1]))
    else:
        rows, xlabel = _build_copy_rows(answer), f"more {answer.nouns[1]} that fit"
    if (p95 := answer.p95) is not None and p95.known:
        coverage = f" It is known for {p95.known} of {counted(p95.pods, 'pod')}." if p95.is_partial else ""
        canvas.notes.append(f"At p95: pods request the 95th percentile of their workload's usage.{coverage}")
    panels = canvas.add_panels([count_lines(len(rows)), CURVE_LINES])
    draw_rows(canvas, panels[0], rows, xlabel)
    if load:
        panels[0].axvline(1, color=get_colour("ink"), linewidth=1, linestyle="--")
    if not canvas.is_single_panel:
        draw_fullness(canvas, panels[1], _compute_percents(answer))
        panels[1].set_title("How full the nodes are", loc="left", fontsize="medium")
        if panels[0].collections:
            panels[0].legend(loc="lower left", bbox_to_anchor=(0, 1), ncols=4, fontsize="small", frameon=False)


def _compute_percents(answer: Headroom) -> dict[str, dict[str, float]]:
    """Return the requests and the known usage of each node, in percent of allocatable."""
    percents = {}
    for measure in ("requests", "usage"):
        for resource, amount in (("CPU", "cpu_milli"), ("memory", "memory_bytes")):
            percents[f"{resource} {measure}"] = {
                node["node"]: 100 * (1 - free / allocatable)
                for node in answer.nodes.rows()
                if (free := node[f"{measure}_{amount}"]) is not None and (allocatable := node[f"allocatable_{amount}"])
            }
    return {label: series for label, series in percents.items() if series}


def _build_copy_rows(answer: Headroom) -> list[BarRow]:
    """Return the copies that fit in each situation: by requests, by usage, and with requests at p95."""
    fits = {(fit["situation"], fit["counting"]): fit for fit in answer.fits.typed_rows()}
    known = {measure for (_, measure), fit in fits.items() if fit["fits"] is not None}
    measures = [measure for measure in MEASURES if measure in known]
    rows = []
    for situation, label in SITUATIONS.items():
        present = (fits[situation, measure] for measure in measures if (situation, measure) in fits)
        rows += [row for fit in present for row in _fit_rows(fit, label, measures)]
    unknown = [measure for measure in MEASURES if measure not in known and (measure != P95 or answer.p95 is not None)]
    return rows + [BarRow(MEASURES[measure].label, (), UNKNOWN) for measure in unknown]


def _fit_rows(fit: Mapping[str, Any], situation: str, measures: list[str]) -> Iterator[BarRow]:
    """Yield a bar for *fit*. A failure that stops all scheduling gets its own row, so as not to hide the capacity."""
    key = MEASURES[fit["counting"]]
    label = f"{situation}, {key.label}" if len(measures) > 1 else situation
    if capacity := read_fit_count(fit):
        yield BarRow(label, [Bar(0, capacity.count, key)], _capacity_text(capacity, fit))
    if not stops_scheduling(fit):
        if capacity is None:
            yield BarRow(label, (), UNKNOWN)
    elif capacity is None or fit["counting"] == measures[-1]:
        cause = "the control plane" if fit["losses_of_control_plane"] else "a webhook"
        yield BarRow("" if capacity else label, (), f"0 if {_shorten_names(fit['worst_loss'])} fails: {cause} is down")


def _capacity_text(capacity: FitCount, fit: Mapping[str, Any]) -> str:
    """Label a headroom bar with the count, the worst node failure and the limit. *fit* is its ``headroom`` row."""
    text = f"at least {capacity.count}" if capacity.is_lower_bound else str(capacity.count)
    if nodes := capacity.failed_nodes:
        scope = f" of the {fit['losses_asked']} largest" if fit["losses_asked"] < fit["losses"] else ""
        if nodes == "any":
            failure = "any other failure" if stops_scheduling(fit) else "any failure"
            text += f" ({failure}{scope})"
        else:
            failure = "next worst failure" if stops_scheduling(fit) else "worst failure"
            text += f" ({failure}{scope}: {_shorten_names(nodes)})"
    if limit_text(capacity) and not capacity.is_lower_bound:
        text += f", limited by {limit_text(capacity).rstrip('.')}"
    return text


def _shorten_names(names: str) -> str:
    return shorten_labels([names], NAME_LETTERS)[0]


def draw_drains(plan: DrainPlan | UpgradePlan, canvas: Canvas) -> None:
    """Draw when each node is drained, in the order of the plan, and below that what goes down."""
    nodes = [*plan.nodes.rows()]
    last_s = max((node[name] or 0.0 for node in nodes for name in ("starts_s", "ends_s")), default=0.0)
    rows = [
        _upgrade_row(node) if isinstance(plan, UpgradePlan) else _drain_row(node, 1.25 * last_s or 60) for node in nodes
    ]
    if plan.assumed or plan.is_drawn:
        canvas.notes.append("Showing one run. Pod start and stop times vary; the nodes table has the ranges.")
    outages = [] if canvas.is_single_panel else [impact for impact in plan.impacts if impact.is_felt]
    outages.sort(key=lambda impact: rank_for_users(impact.object))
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
        if all(impact.is_permanent for impact in shown):
            panels[1].set(xticks=[], xlabel="downtime")
    if len(shown) < len(outages):
        canvas.notes.append(f"Showing the worst {len(shown)} of {len(outages)} outages.")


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


def _drain_row(node: Mapping[str, Any], open_end_s: float) -> BarRow:
    """Build the bar for the drain of *node*. A blocked drain extends to *open_end_s*."""
    start_s, end_s = node["starts_s"], node["ends_s"]
    if start_s is None:
        return BarRow(node["node"], (), "not started")
    if end_s is None:
        return BarRow(node["node"], [Bar(start_s, open_end_s, BLOCKED, is_open=True)], "blocked")
    text = f"{human_duration(end_s - start_s)}, {counted(node['evicted'], 'pod')} evicted"
    return BarRow(node["node"], [Bar(start_s, end_s, DRAIN)], text)


def _upgrade_row(node: Mapping[str, Any]) -> BarRow:
    start_s, drain_s, end_s = node["starts_s"], node["drain_s"], node["ends_s"]
    if start_s is None or end_s is None:
        return BarRow(node["node"], (), node["outcome"] or "not upgraded")
    if node["blocked"] or drain_s is None:
        return BarRow(node["node"], [Bar(start_s, end_s, BLOCKED)], "blocked (wait not shown)")
    text = f"drain {human_duration(drain_s)}"
    if node["outcome"] == REPLACED:  # the new node starts first
        return BarRow(node["node"], [Bar(start_s, end_s - drain_s, REST), Bar(end_s - drain_s, end_s, DRAIN)], text)
    return BarRow(node["node"], [Bar(start_s + drain_s, end_s, REST), Bar(start_s, start_s + drain_s, DRAIN)], text)
