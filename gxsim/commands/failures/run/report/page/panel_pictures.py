"""Draw a dashboard panel with a row per series, all on one scale."""

import math
from collections.abc import Callable

import numpy as np

from gxsim.analysis.questions.scenario.dashboards import ChartLine, Dashboards, PanelData
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.page.charts import BAND, bases, over_time, step_outline
from gxsim.monitoring.diagnosis.panels import DashboardPanel, Unit
from gxsim.monitoring.promql.series import Floats
from gxsim.report.charts.shapes import Area, Picture, Point, rectangle
from gxsim.report.charts.time_axis import TimeSpan
from gxsim.report.text.formatting import latency, percent
from gxsim.util.kernels.intervals import runs
from gxsim.util.units import human_bytes, human_duration

LEVELS = 48  # distinct heights in a row
PROMETHEUS_DOWN, NO_VALUE = "Prometheus is down", "no value"


def _amount(value: float) -> str:
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.3g}" if abs(value) >= 0.1 else f"{round(value, 3):g}"


FORMATS: dict[Unit, Callable[[float], str]] = {
    "count": _amount,
    "height": _amount,
    "share": lambda value: percent(round(100 * value, 1)),
    "per second": lambda value: f"{_amount(value)}/s",
    "seconds": lambda value: latency(value) if 0 < value < 10 else human_duration(value),
    "bytes": human_bytes,
    "bytes per day": lambda value: f"{'-' if value < 0 else ''}{human_bytes(abs(value))}/day",
    "yes or no": lambda value: "yes" if value else "no",
}


def panel_picture(result: Result, graph: PanelData, dashboards: Dashboards) -> Picture:
    """Draw the series of *graph* over the whole run. A row is empty where its series has no value."""
    panel, lines, horizon_s = graph.panel, graph.lines, result.timeline.horizon_s
    unsummed = np.array([line.values for line in lines if not _is_sum(panel, line)])
    outlines = [
        outline
        for base, line in zip(bases(lines), lines, strict=True)
        for outline in _outlines(dashboards, base, _heights(panel, line.values, np.append(unsummed, line.values)))
    ]
    away = [rectangle(from_s, min(to_s, horizon_s), 0, len(lines)) for from_s, to_s in dashboards.downtimes_s]
    areas = [Area(outlines, "warn" if panel.is_harm else "answering", outlined=True), Area(away, "line")]
    return over_time(
        result,
        TimeSpan("", 0.0, horizon_s),
        [_label(panel, line) for line in lines],
        [area for area in areas if area.polygons],
        tooltips=[_readings(panel, line, dashboards) for line in lines],
    )


def _is_sum(panel: DashboardPanel, line: ChartLine) -> bool:
    """Return True if *line* is a sum, which needs its own scale so as not to dwarf the others."""
    return line.is_rest and panel.rest == "sum"


def _heights(panel: DashboardPanel, values: Floats, scale: Floats) -> Floats:
    """Normalise *values* to the maximum of *scale*. Ledger block heights start at its minimum instead of 0.

    A share is scaled to 100%, unless it measures failures, where even 1% must be visible.
    """
    lowest, highest = float(np.nanmin(scale)), float(np.nanmax(scale))
    low = lowest if panel.unit == "height" else min(lowest, 0.0)
    high = max(highest, 1.0) if panel.unit == "share" and not panel.is_harm else highest
    return np.ceil(LEVELS * (values - low) / (high - low or 1.0)) / LEVELS


def _outlines(dashboards: Dashboards, base: int, heights: Floats) -> list[list[Point]]:
    """Return a polygon above the y coordinate *base* for each stretch of *heights* without NaN."""
    stretches = (slice(first, past + 1) for first, past in zip(*runs(~np.isnan(heights[:-1])), strict=True))
    floor = np.full(len(heights), float(base))
    return [step_outline(dashboards.times_s[part], floor[part], base + BAND * heights[part]) for part in stretches]


def _label(panel: DashboardPanel, line: ChartLine) -> str:
    """Return a label such as ``shop/cart and 2 more: 0 to 3``."""
    to_text, more = FORMATS[panel.unit], len(line.names) - 1
    lowest, highest = to_text(float(np.nanmin(line.values))), to_text(float(np.nanmax(line.values)))
    between = " or " if panel.unit == "yes or no" else " to "
    name = f"{line.names[0]} and {more} more" if more else line.names[0] or "all"
    name = f"{panel.rest} of the other {more + 1}" if line.is_rest else name
    gaps = f", or {NO_VALUE}" if line.has_gaps else ""
    return f"{name}: {between.join(dict.fromkeys((lowest, highest)))}{gaps}"


def _readings(panel: DashboardPanel, line: ChartLine, dashboards: Dashboards) -> list[tuple[float, str]]:
    """Return the tooltip of *line* from each of its changes on."""
    to_text, filled = FORMATS[panel.unit], np.nan_to_num(line.values, nan=np.finfo(float).max)
    changes = np.append(0, np.flatnonzero(filled[1:] != filled[:-1]) + 1)
    steps = {
        time_s: NO_VALUE if math.isnan(value) else to_text(value)
        for time_s, value in zip(dashboards.times_s[changes].tolist(), line.values[changes].tolist(), strict=True)
    }
    for from_s, to_s in dashboards.downtimes_s:
        steps = {to_s: NO_VALUE} | steps | {from_s: PROMETHEUS_DOWN}
    return sorted(steps.items())
