"""The chart of ``paths``: latency against load and by step, or the course of a run in which requests suffer."""

import math
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

lazy from matplotlib.axes import Axes

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.scenario.traffic_problems import all_users, format_rate, step_name
from gxsim.commands.traffic.paths.report.load_plot import PANEL_LINES, LoadCurve, plot_curves, read_curve
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.model.base.table import Table
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, choose_time_unit, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.common.assumed import mark_assumed
from gxsim.report.text.formatting import latency, listed, percent
from gxsim.report.text.printable import printable_line
from gxsim.traffic.results.assumed_steps import find_untimed_paths
from gxsim.traffic.results.tables import ALL, TrafficIntervalRow, WaterfallRow
from gxsim.util.grouping import group_by

PARTS = {
    "travel_s": Key("network", "arrived"),
    "wait_s": Key("queueing", "bad"),
    "service_s": Key("processing", "answering"),
}
RESPONSE = "answer"  # the last step of each path in the table ``waterfall``
POPULATION_COLOURS = ("bad", "answering", "warn", "good", "waiting", "arrived")
POPULATION_DASHES = ("-", "--", ":")  # lines with equal values stay visible
COURSE_LINES, MAX_STEPS = 9, 8
MIN_STEP_SHARE = 0.005  # of the slowest step; a shorter bar would be invisible
MIN_INTERVAL_REQUESTS = 50  # with fewer, a rate or a share is mostly noise
# Smaller changes over time are mostly sampling noise, and get no panel.
MIN_FAILED_PERCENT, MIN_LATENCY_RATIO, MIN_RETRY_RATIO = 1.0, 2.0, 1.2


class _PathsPanel(NamedTuple):
    """A panel that is ``lines`` of text high, and the ``message`` that is its title."""

    message: str
    lines: float
    draw: Callable[[Axes], None]


def draw_paths(result: PathsAnswer, canvas: Canvas) -> None:
    """Draw the panels that have something to show.

    If requests fail or slow down during the run, its course leads. Otherwise latency against load does, for which the
    load is swept now unless *result* has a sweep.
    """
    course = _list_course_panels(result)
    load_panels = []
    if not course or "load_latency" in result.tables:
        load_panels = _list_load_panels(result, canvas)
    panels = [*course, *load_panels]
    if not course:
        panels += _list_step_panels(result, canvas)
    if untimed := sorted(find_untimed_paths(result.traffic.plan)):
        canvas.notes.append(f"The latency of {listed(untimed, 3)} is unknown. Set service times in a Model.")
    if not panels:
        return
    if result.verdict is Verdict.OK and not course:  # its headline only says that requests succeed
        canvas.title = panels[0].message
    axes = canvas.add_panels([panel.lines for panel in panels])
    for ax, panel in zip(axes, panels, strict=False):
        panel.draw(ax)
        if panel.message != canvas.title:
            canvas.set_panel_title(ax, panel.message)


# ---- latency against load


def _list_load_panels(result: PathsAnswer, canvas: Canvas) -> list[_PathsPanel]:
    curve = read_curve(result.sweep_load(), result.tables["saturation"], "")
    if curve is None:
        return []
    if result.case.scenario.faults:
        canvas.notes.append("Latency against load is that before any fault.")
    return [_PathsPanel(_describe_load(result, curve), PANEL_LINES, partial(_draw_load, result, curve, canvas))]


def _draw_load(result: PathsAnswer, curve: LoadCurve, canvas: Canvas, ax: Axes) -> None:
    objectives = [judged.objective for judged in result.objectives]
    plot_curves(canvas, [curve], curve.offered_rate, _name_load(result), objectives, ax)
    if (p99_s := _get_current_p99_s(result, curve)) is not None:
        ax.plot(curve.offered_rate, 1000 * p99_s, "o", color=get_colour("warn"), markeredgecolor=get_colour("ink"))


def _get_current_p99_s(result: PathsAnswer, curve: LoadCurve) -> float | None:
    """Return the p99 of the run if it is a point of *curve*: that of all paths, at a constant load below saturation."""
    if _has_peak(result) or result.scope.namespace or curve.offered_rate >= curve.saturation_rate or not result.totals:
        return None
    return result.totals[0].p99_s


def _has_peak(result: PathsAnswer) -> bool:
    return result.bottleneck is not None and result.bottleneck.peak_from_s is not None


def _name_load(result: PathsAnswer) -> str:
    if _has_peak(result):
        return "peak load"
    return "changed load" if result.case.cluster.load else "current load"


def _describe_load(result: PathsAnswer, curve: LoadCurve) -> str:
    """Give the load with its p99, and the rate at which the bottleneck saturates."""
    step, load = result.bottleneck, _name_load(result)
    if (p99_s := _get_current_p99_s(result, curve)) is not None:
        now = f"p99 is {latency(p99_s)} at the {load} of {format_rate(curve.offered_rate)}."
    else:
        now = f"The {load} is {format_rate(curve.offered_rate)}."
    bottleneck = step_name(step.step) if step else "The cluster"
    about = "about " if result.capacity_range else ""
    limit = f"{bottleneck} saturates at {about}{format_rate(curve.saturation_rate)}."
    assumed_rate = result.beginning.assumed.requests
    return f"{mark_assumed(now, assumed_rate)} {mark_assumed(limit, result.assumed_bottleneck_usage)}"


# ---- latency by step


def _list_step_panels(result: PathsAnswer, canvas: Canvas) -> list[_PathsPanel]:
    times_s = _measure_steps(result.tables["waterfall"])
    totals_s = {step: sum(parts.values()) for step, parts in times_s.items()}
    mean_s = sum(totals_s.values())
    if not mean_s:
        return []
    steps = sorted(totals_s, key=lambda step: -totals_s[step])
    shown = [step for step in steps[:MAX_STEPS] if totals_s[step] >= MIN_STEP_SHARE * totals_s[steps[0]]]
    if len(shown) < len(steps):
        canvas.notes.append(f"Showing the slowest {len(shown)} of {len(steps)} steps.")
    rows = [_build_step_row(step, times_s[step]) for step in shown]
    network_s = sum(parts["travel_s"] for parts in times_s.values())
    if network_s > mean_s / 2:
        message = f"The network takes {percent(100 * network_s / mean_s)} of the time."
    else:
        message = f"{rows[0].label} takes {percent(100 * totals_s[steps[0]] / mean_s)} of the time."
    draw = partial(draw_rows, canvas, rows=rows, xlabel="mean time per request (ms)", unit=0.001)
    return [_PathsPanel(message, count_lines(len(rows)), draw)]


def _measure_steps(waterfall: Table[WaterfallRow]) -> dict[str, dict[str, float]]:
    """Return the mean time per request in each of the ``PARTS`` of each step, in the first phase of the run."""
    users, first_phase = all_users(waterfall), next((visit.phase for visit in waterfall.records()), None)
    visits = (visit for visit in waterfall.records() if visit.population in users and visit.phase == first_phase)
    rows: list[WaterfallRow] = []
    for steps in group_by(visits, lambda visit: visit.path).values():
        if steps[-1].step == RESPONSE and all(step.service_s is not None for step in steps):
            rows += steps
    requests = sum(row.visits for row in rows if row.step == RESPONSE)
    times_s = defaultdict[str, dict[str, float]](lambda: dict.fromkeys(PARTS, 0.0))
    for row in rows:
        for part in PARTS:
            times_s[row.step][part] += getattr(row, part) * row.visits / requests
    return times_s


def _build_step_row(step: str, times_s: dict[str, float]) -> BarRow:
    bars, end_s = [], 0.0
    for part, key in PARTS.items():
        bars.append(Bar(end_s, end_s + times_s[part], key))
        end_s += times_s[part]
    return BarRow("response to the user" if step == RESPONSE else step_name(step), bars, latency(end_s))


# ---- the course of the run


class _MergedInterval(NamedTuple):
    """Consecutive reporting intervals that together have enough requests for a share."""

    from_s: float
    to_s: float
    rate: float
    attempts_rate: float
    failed_percent: float


class _Steps(NamedTuple):
    """A line with one value for each interval of the table ``traffic_over_time``. None leaves a gap."""

    label: str
    intervals: Sequence[TrafficIntervalRow | _MergedInterval]
    values: Sequence[float | None]
    colour: str
    dashes: str = "-"

    @property
    def known(self) -> list[float]:
        return [value for value in self.values if value is not None]


def _list_course_panels(result: PathsAnswer) -> list[_PathsPanel]:
    """Return a panel each for failures, slowdowns and retries, if the run has them."""
    table: Table[TrafficIntervalRow] = result.tables["traffic_over_time"]
    by_population = group_by(table.records(), lambda interval: interval.population)
    overall = [interval for name in all_users(table) for interval in by_population[name]]
    by_population.pop(ALL, None)
    panels = (
        _build_failure_panel({name: _merge_small(intervals) for name, intervals in by_population.items()}),
        _build_latency_panel(overall),
        _build_retry_panel(_merge_small(overall)),
    )
    return [panel for panel in panels if panel]


def _merge_small(intervals: Sequence[TrafficIntervalRow]) -> list[_MergedInterval]:
    """Join consecutive *intervals* until each has ``MIN_INTERVAL_REQUESTS``. The result has no percentiles."""
    merged = []
    from_s = sent = failed = attempts = 0.0
    for interval in intervals:
        length_s = interval.to_s - interval.from_s
        sent += interval.rate * length_s
        attempts += (interval.attempts_rate or interval.rate) * length_s
        if interval.answered_percent is not None:
            failed += interval.rate * length_s * (1 - interval.answered_percent / 100)
        if sent >= MIN_INTERVAL_REQUESTS or (sent and interval is intervals[-1]):
            span_s = interval.to_s - from_s
            merged.append(_MergedInterval(from_s, interval.to_s, sent / span_s, attempts / span_s, 100 * failed / sent))
            from_s, sent, failed, attempts = interval.to_s, 0.0, 0.0, 0.0
    return merged


def _build_failure_panel(by_population: dict[str, list[_MergedInterval]]) -> _PathsPanel | None:
    failed = {name: [row.failed_percent for row in intervals] for name, intervals in by_population.items()}
    peaks = {name: max(shares, default=0.0) for name, shares in failed.items()}
    names = sorted((name for name in peaks if peaks[name] >= MIN_FAILED_PERCENT), key=lambda name: -peaks[name])
    if not names:
        return None
    lines = []
    for index, (name, colour) in enumerate(zip(names, POPULATION_COLOURS, strict=False)):
        dashes = POPULATION_DASHES[index % len(POPULATION_DASHES)]
        lines.append(_Steps(printable_line(name), by_population[name], failed[name], colour, dashes))
    whose = f"the requests from {names[0]}" if len(by_population) > 1 else "requests"
    message = f"At worst, {percent(peaks[names[0]])} of {whose} fail."
    return _PathsPanel(message, COURSE_LINES, partial(_draw_over_time, lines, "failed requests (%)"))


def _build_latency_panel(intervals: Sequence[TrafficIntervalRow]) -> _PathsPanel | None:
    lines = []
    p99_s, p50_s = [row.p99_s for row in intervals], [row.p50_s for row in intervals]
    for name, values_s, colour in (("p99", p99_s, "warn"), ("p50", p50_s, "answering")):
        values_ms = [None if value_s is None else 1000 * value_s for value_s in values_s]
        line = _Steps(name, intervals, values_ms, colour)
        if line.known:
            lines.append(line)
    changing = [line for line in lines if max(line.known) >= MIN_LATENCY_RATIO * line.known[0] > 0]
    if not changing:
        return None
    line = changing[0]
    message = f"{line.label} rises from {latency(line.known[0] / 1000)} to {latency(max(line.known) / 1000)}."
    return _PathsPanel(message, COURSE_LINES, partial(_draw_over_time, lines, "latency (ms)"))


def _build_retry_panel(intervals: Sequence[_MergedInterval]) -> _PathsPanel | None:
    if not any(row.attempts_rate > MIN_RETRY_RATIO * row.rate for row in intervals):
        return None
    attempts = _Steps("with retries", intervals, [row.attempts_rate for row in intervals], "waiting")
    first_tries = _Steps("without retries", intervals, [row.rate for row in intervals], "faint")
    message = f"Retries raise the load to {format_rate(max(attempts.known))}."
    return _PathsPanel(message, COURSE_LINES, partial(_draw_over_time, [attempts, first_tries], "requests per second"))


def _draw_over_time(lines: Sequence[_Steps], ylabel: str, ax: Axes) -> None:
    end_s = max(line.intervals[-1].to_s for line in lines)
    unit, unit_s = choose_time_unit(end_s)
    for line in lines:
        times = [edge_s / unit_s for row in line.intervals for edge_s in (row.from_s, row.to_s)]
        values = [math.nan if value is None else value for value in line.values for _ in range(2)]
        ax.plot(times, values, line.dashes, color=get_colour(line.colour), label=line.label)
    ax.set(xlabel=f"{unit} since the start", ylabel=ylabel, xlim=(0, end_s / unit_s), ylim=(0, None))
    ax.grid(alpha=0.4)
    ax.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False)
