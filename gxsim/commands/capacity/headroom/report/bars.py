"""Bar charts for headroom, with a bar per situation, limit or node."""

from collections.abc import Iterator

from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW, ZONE_DOWN, LoadLimits
from gxsim.analysis.fixes.edits.percentile_requests import P95
from gxsim.commands.capacity.headroom.fits import FitCount, HeadroomRow, read_fit_count, stops_scheduling
from gxsim.commands.capacity.headroom.report.headroom import SITUATIONS, limit_text
from gxsim.commands.capacity.headroom.report.limits import format_full_at, format_used, name_limit
from gxsim.commands.capacity.headroom.result import Headroom
from gxsim.model.base.notes import UNKNOWN
from gxsim.report.capacity.load import describe_outage
from gxsim.report.capacity.node_blocks import CURVE_LINES, describe_fullest_node, draw_fullness
from gxsim.report.charts.bar_rows import TIP_SHARE, Bar, BarRow, Key, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted

MEASURES = {
    "requests": Key("by requests", "answering"),
    "usage": Key("by usage", "arrived"),
    P95: Key("by requests at p95", "warn"),
}
NAME_LETTERS = 44  # for the nodes of one failure
CARRIED = {
    NOW: Key("no node fails", "whole"),
    N_MINUS_1: Key("a node down", "answering"),
    ZONE_DOWN: Key("a zone down", "arrived"),
}
EXCESS_LOAD = Key("not carried", "bad")
AXIS_RANGE = 4  # bars end at this multiple of the first limit


def draw_headroom(answer: Headroom, canvas: Canvas) -> None:
    """Draw the limits on load or the copies that fit in each situation, and below that how full the nodes are."""
    load = answer.load if answer.load and answer.load.rows and answer.is_about_load else None
    if load:
        rows, xlabel = build_load_rows(load), "load, as a multiple of the current load"
        canvas.notes.extend(map(describe_outage, load.outages[:1]))
    else:
        rows, xlabel = build_copy_rows(answer), f"more {answer.nouns[1]} that fit"
        if unknown := _list_unknown_measures(answer):
            canvas.notes.append(f"How many fit {listed(unknown)} is unknown.")
    if (p95 := answer.p95) is not None and p95.known:
        coverage = f" It is known for {p95.known} of {counted(p95.pods, 'pod')}." if p95.is_partial else ""
        canvas.notes.append(f"At p95: pods request the 95th percentile of their workload's usage.{coverage}")
    panels = canvas.add_panels([count_lines(len(rows)), CURVE_LINES])
    draw_rows(canvas, panels[0], rows, xlabel)
    if load:
        panels[0].axvline(1, color=get_colour("ink"), linewidth=1, linestyle="--", label="current load")
    if not canvas.is_single_panel:
        percents = _compute_percents(answer)
        draw_fullness(canvas, panels[1], percents)
        canvas.set_panel_title(panels[1], describe_fullest_node(percents))
        if panels[0].collections:
            panels[0].legend(loc="lower left", bbox_to_anchor=(0, 1), ncols=5, fontsize="small", frameon=False)


def _compute_percents(answer: Headroom) -> dict[str, dict[str, float]]:
    """Return the requests and the known usage of each node, in percent of allocatable."""
    percents: dict[str, dict[str, float]] = {}
    for measure in ("requests", "usage"):
        cpu = percents[f"CPU {measure}"] = {}
        memory = percents[f"memory {measure}"] = {}
        for node in answer.nodes.records():
            cpu_milli, memory_bytes = node.free_by_measure[measure]
            if cpu_milli is not None and node.allocatable_cpu_milli:
                cpu[node.node] = 100 * (1 - cpu_milli / node.allocatable_cpu_milli)
            if memory_bytes is not None and node.allocatable_memory_bytes:
                memory[node.node] = 100 * (1 - memory_bytes / node.allocatable_memory_bytes)
    return {label: series for label, series in percents.items() if series}


def build_copy_rows(answer: Headroom) -> list[BarRow]:
    """Return the copies that fit in each situation: by requests, by usage, and with requests at p95."""
    fits = {(fit.situation, fit.counting): fit for fit in answer.fits.records()}
    known = {measure for (_, measure), fit in fits.items() if fit.fits is not None}
    measures = [measure for measure in MEASURES if measure in known]
    rows = []
    for situation, label in SITUATIONS.items():
        present = (fits[situation, measure] for measure in measures if (situation, measure) in fits)
        rows += [row for fit in present for row in _fit_rows(fit, label, measures)]
    return rows


def _list_unknown_measures(answer: Headroom) -> list[str]:
    """Name the ways of counting that give no count. The percentile is among them only if it was asked for."""
    known = {fit.counting for fit in answer.fits.records() if fit.fits is not None}
    asked = [measure for measure in MEASURES if measure != P95 or answer.p95 is not None]
    return [MEASURES[measure].label for measure in asked if measure not in known]


def _fit_rows(fit: HeadroomRow, situation: str, measures: list[str]) -> Iterator[BarRow]:
    """Yield a bar for *fit*. A failure that stops all scheduling gets its own row, so as not to hide the capacity."""
    key = MEASURES[fit.counting]
    label = f"{situation}, {key.label}" if len(measures) > 1 else situation
    if capacity := read_fit_count(fit):
        yield BarRow(label, [Bar(0, capacity.count, key)], _capacity_text(capacity, fit))
    if not stops_scheduling(fit):
        if capacity is None:
            yield BarRow(label, (), UNKNOWN)
    elif capacity is None or fit.counting == measures[-1]:
        cause = "the control plane" if fit.losses_of_control_plane else "a webhook"
        label = f"{situation}, worst case" if capacity else label
        yield BarRow(label, (), f"0 if {_shorten_names(fit.worst_loss)} fails: {cause} is down")


def _capacity_text(capacity: FitCount, fit: HeadroomRow) -> str:
    """Label a headroom bar with the count, the worst node failure and the limit. *fit* is its ``headroom`` row."""
    text = f"at least {capacity.count}" if capacity.is_lower_bound else str(capacity.count)
    if nodes := capacity.failed_nodes:
        scope = f" of the {fit.losses_asked} largest" if fit.losses_asked < fit.losses else ""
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


def build_load_rows(load: LoadLimits) -> list[BarRow]:
    """Return a row for each limit, with the load that fills it in each situation."""
    rows, end = [], AXIS_RANGE * max(load.limits[NOW].factor, 1)
    for limit in load.rows:
        bars, texts = [], []
        for position, (situation, full) in enumerate(limit.full_at.items()):
            is_open = situation == NOW and (full.is_lower_bound or full.factor > end)
            height = 1 - position / len(limit.full_at)
            length = min(full.factor, end if situation == NOW else (1 - TIP_SHARE) * end)
            bars += [Bar(0, length, CARRIED[situation], height, is_open), Bar(full.factor, 1, EXCESS_LOAD, height)]
            factor = format_full_at(full)
            if situation == NOW:
                texts.append(f"full at {factor}")
            elif factor != format_full_at(limit.full_at[NOW]):
                texts.append(f"{factor} with {CARRIED[situation].label}")
        rows.append(BarRow(name_limit(limit), bars, f"{format_used(limit)} used, {'; '.join(texts)}"))
    return rows
