"""Bar charts for headroom, survive and drain, with a bar per situation, failure or node."""

import math
from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.analysis.drain.drain_plan import DrainPlan
from gxsim.analysis.drain.upgrade_plan import UpgradePlan
from gxsim.analysis.edits.percentile_requests import P95
from gxsim.analysis.headroom.fits import FitCount, read_fit_count, stops_scheduling
from gxsim.analysis.headroom.result import Headroom
from gxsim.analysis.outage.damage import ONE_NODE, TWO_NODES, Damage, EvaluationMethod, sort_worst_first
from gxsim.analysis.survive.result import Survival
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.capacity.charts import build_load_rows
from gxsim.report.capacity.headroom import SITUATIONS, limit_text
from gxsim.report.capacity.node_blocks import CURVE_LINES, draw_fullness
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_bar_chart, draw_rows
from gxsim.report.charts.canvas import Canvas
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.simulation.upgrade import REPLACED
from gxsim.util.units import counted, human_duration

MEASURES = {
    "requests": Key("by requests", "answering"),
    "usage": Key("by usage", "arrived", dotted=True),
    P95: Key("requests at p95", "warn"),
}
NO_OUTAGE = "no outage"
PERMANENT, TEMPORARY = Key("down until repair", "bad"), Key("down temporarily", "warn", dotted=True)
DRAIN, BLOCKED = Key("drain", "answering"), Key("blocked", "bad", dotted=True)
REST = Key("reboot or new node", "whole")
NAME_LETTERS = 44  # for the nodes of one failure


def draw_headroom(answer: Headroom, canvas: Canvas) -> None:
    """Draw the load or the copies that fit in each situation, and below that how full the nodes are."""
    if answer.load and answer.leads_with_load:
        rows, xlabel = build_load_rows(answer.load), "CPU load, as a multiple of the current load"
    else:
        rows, xlabel = _build_copy_rows(answer), f"more {answer.nouns[1]} that fit"
    if (p95 := answer.p95) is not None and p95.known:
        coverage = f" It is known for {p95.known} of {counted(p95.pods, 'pod')}." if p95.is_partial else ""
        canvas.notes.append(f"At p95: pods request the 95th percentile of their workload's usage.{coverage}")
    panels = canvas.add_panels([count_lines(len(rows)), CURVE_LINES])
    draw_rows(canvas, panels[0], rows, xlabel)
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


def draw_survival(answer: Survival, canvas: Canvas) -> None:
    """Draw the outages of each failure, worst first. Node pairs appear only if they cause additional outages."""
    singles = {damage.nodes[0]: damage for damage in answer.damages if damage.kind == ONE_NODE}
    shown = [
        damage for damage in answer.damages if damage.kind != TWO_NODES or not singles or damage.added_impacts(singles)
    ]
    kinds = list(dict.fromkeys(damage.kind for damage in shown))
    by_kind = ([damage for damage in shown if damage.kind == kind] for kind in kinds)
    rows = [row for damages in by_kind for row in _damage_rows(damages)]
    draw_bar_chart(canvas, rows, "Services, workloads and quorums down")


def _damage_rows(damages: list[Damage]) -> list[BarRow]:
    """Return a row per failure of one kind, worst first. Harmless failures share a row."""
    harmful = [damage for damage in damages if damage.outages or damage.may_fail]
    if (harmless := len(damages) - len(harmful)) < 2:
        return [*map(_damage_row, sort_worst_first(damages))]
    noun = {ONE_NODE: "node", TWO_NODES: "pair"}.get(damages[0].kind, damages[0].kind)
    label = f"any of {counted(harmless, f'other {noun}' if harmful else noun)}"
    return [*map(_damage_row, sort_worst_first(harmful)), BarRow(label, (), NO_OUTAGE)]


def _damage_row(damage: Damage) -> BarRow:
    permanent, total = sum(outage.is_permanent for outage in damage.outages), len(damage.outages)
    label = damage.label if damage.kind in (ONE_NODE, TWO_NODES) else f"{damage.kind} {damage.label}"
    if damage.method != EvaluationMethod.SIMULATED:
        label += " (screened)"
    text = f"{len(damage.may_fail)} at risk" if damage.may_fail else NO_OUTAGE
    if total:
        text = f"{total}: {damage.outages[0].name}{' and others' if total > 1 else ''}"
    return BarRow(label, [Bar(0, permanent, PERMANENT), Bar(permanent, total, TEMPORARY)], text)


def draw_drains(plan: DrainPlan | UpgradePlan, canvas: Canvas) -> None:
    """Draw when each node is drained, in the order of the plan."""
    nodes = [*plan.nodes.rows()]
    last_s = max((node[name] or 0.0 for node in nodes for name in ("starts_s", "ends_s")), default=0.0)
    rows = [
        _upgrade_row(node) if isinstance(plan, UpgradePlan) else _drain_row(node, 1.25 * last_s or 60) for node in nodes
    ]
    if plan.assumed or plan.is_drawn:
        canvas.notes.append("Showing one run. Pod start and stop times vary; the nodes table has the ranges.")
    each = math.ceil(len(rows) / canvas.max_rows) or 1
    groups = [_merge_rows(rows[first : first + each]) for first in range(0, len(rows), each)]
    unit, unit_s = choose_time_unit(last_s)
    draw_bar_chart(canvas, groups, f"{unit} since the start", unit=unit_s)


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
        return BarRow(node["node"], [Bar(start_s, open_end_s, BLOCKED)], "blocked")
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
