"""Choose the chart of a forecast, and draw the disks, volumes and measured trends that reach their limits first."""

import math
import textwrap
from collections.abc import Sequence
from datetime import date
from functools import partial
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from numpy.typing import NDArray

from gxsim.commands.capacity.forecast.report.forecast import group_identical_volumes, group_name
from gxsim.commands.capacity.forecast.report.plan_plot import (
    draw_plan,
    draw_pools,
    draw_spending,
    list_changing_spending,
)
from gxsim.commands.capacity.forecast.report.trends import describe_trend
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.trends import TrendForecast, TrendLimit
from gxsim.commands.capacity.forecast.urgency import YEAR_DAYS
from gxsim.commands.capacity.forecast.wording.steps import STORAGE_NOUNS
from gxsim.commands.capacity.forecast.wording.times import describe_day
from gxsim.errors import ScenarioError
from gxsim.report.charts.canvas import Canvas, Chart, draw_chart, get_colour, use_dates
from gxsim.report.charts.figure_svg import render_svg
from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.picture_file import write_picture
from gxsim.report.text.printable import printable_line
from gxsim.simulation.storage.byte_format import format_size, is_binary_size
from gxsim.simulation.storage.forecast import ALERT_SHARE, FULL, P10, P50, Forecast, has_hard_limit
from gxsim.util.kernels.trend import DAY_S
from gxsim.util.units import counted

COLUMNS, MAX_PANELS, PANEL_LINES = 2, 4, 12
OVERSHOOT = 1.5  # the axis extends to this multiple of the probable day of the limit


def write_chart(result: StorageForecast, title: str, file: Path) -> None:
    """Write the chart of *result* to *file*. Raises ScenarioError if there is nothing to draw."""
    if not (result.plan or result.is_trend_first or result.levels.rows):
        raise ScenarioError("plot", "there is no disk usage to draw; add growth to a Model")
    write_picture(partial(draw_chart, partial(draw_forecast, result), title), file)


def render_page_charts(result: StorageForecast) -> dict[str, str]:
    """Return the charts of the page of *result* as SVG elements, by subject. None of them is empty."""
    charts: dict[str, Chart] = {}
    if result.trends and result.is_trend_first and choose_trends(result.trends):
        charts["Measured trends"] = partial(draw_trends, result.trends, start=result.origin)
    if result.plan:
        if list_changing_spending(result.plan):
            charts["Cost"] = partial(draw_spending, result.plan)
        charts["Nodes"] = partial(draw_pools, result.plan)
    elif not result.is_trend_first and _choose_panels(result.levels):
        charts["Storage"] = partial(draw_levels, result.levels, start=result.origin)
    return {subject: render_svg(partial(_draw_untitled, chart), subject) for subject, chart in charts.items()}


def draw_forecast(result: StorageForecast, canvas: Canvas) -> None:
    """Draw the measured trends if they lead, or else the plan, or else the disks."""
    if result.trends and result.is_trend_first:
        draw_trends(result.trends, canvas, result.origin)
    elif result.plan:
        draw_plan(result.plan, canvas)
    else:
        draw_levels(result.levels, canvas, result.origin)


def draw_levels(forecast: Forecast, canvas: Canvas, start: date | None = None) -> None:
    """Draw the earliest limits, enforced ones first. Disks with unknown growth are only counted."""
    shown = _choose_panels(forecast)[: 1 if canvas.is_single_panel else MAX_PANELS]
    unknown = sum(row.kind == "node" and row.is_growth_unknown for row in forecast.rows)
    if shown and len(shown) + unknown < len(forecast.rows):
        canvas.notes.append("Showing the disks and volumes that fill up first.")
    if unknown:
        canvas.notes.append(f"Not shown: {counted(unknown, 'node')} with unknown disk growth.")
    if not shown:
        canvas.notes.append("No growth of a disk or volume is known.")
        return
    panels = _add_panels(canvas, [_describe_level(forecast, row, name, start) for row, name in shown])
    for ax, (row, _) in zip(panels, shown, strict=True):
        _draw_fan(ax, forecast, row, start)


def _add_panels(canvas: Canvas, titles: Sequence[str]) -> list[Axes]:
    """Add a panel with each of *titles*."""
    columns = min(COLUMNS, len(titles))
    panels = canvas.add_panels([PANEL_LINES] * math.ceil(len(titles) / columns), columns)
    for ax, title in zip(panels, titles, strict=False):
        lines = textwrap.wrap(printable_line(title), canvas.count_letters(0.8 / columns), break_on_hyphens=False)
        ax.set_title("\n".join(lines), fontsize="medium", loc="left")
    for ax in panels[len(titles) :]:
        ax.remove()
    return panels[: len(titles)]


def _draw_untitled(chart: Chart, canvas: Canvas) -> None:
    """Draw *chart* without a common title, because each of its panels states a message."""
    canvas.title = ""
    chart(canvas)


def _choose_panels(forecast: Forecast) -> list[tuple[int, str]]:
    """Return the panels of all that may fill up, the most urgent first. If nothing may, return that of the fullest."""

    def order(panel: tuple[int, str]) -> tuple[bool, list[float]]:
        return not has_hard_limit(forecast.rows[panel[0]]), _urgency(forecast, panel[0])

    known = sorted((panel for panel in _panels(forecast) if not forecast.rows[panel[0]].is_growth_unknown), key=order)
    return [panel for panel in known if np.isfinite(forecast.dates[0, panel[0], P10])] or known[:1]


def _describe_level(forecast: Forecast, row: int, name: str, start: date | None) -> str:
    """Say when the forecast *row* is likely to reach its size, or else how full it gets."""
    disk, days = forecast.rows[row], forecast.dates[FULL, row, P50]
    subject = f"The {name} ({format_size(disk.size_bytes)})"
    if np.isfinite(days):
        event = "is full" if has_hard_limit(disk) else "outgrows its size"
        return f"{subject} {event} {describe_day(days, start)}."
    share = forecast.levels_bytes[row, :, P50].max() / (disk.size_bytes or np.nan)
    return f"{subject} reaches {share:.0%} of its size." if np.isfinite(share) else f"The {name} has no known limit."


def _panels(forecast: Forecast) -> list[tuple[int, str]]:
    """Return the forecast row and title of each disk, and of each group of equal volumes with a known date."""
    panels = [(i, f"disk of {row.name}") for i, row in enumerate(forecast.rows) if row.kind == "node"]
    for group in group_identical_volumes(forecast):
        row = forecast.rows[group[0]]
        if row.kind in ("volume", "copies", "etcd") and not np.isnan(forecast.dates[1, group[0], 1]):
            panels.append((group[0], group_name(f"{STORAGE_NOUNS[row.kind]} {row.name}", group)))
    return panels


def _urgency(forecast: Forecast, i: int) -> list[float]:
    """Return a sort key: the day a row is full, its first alert, its highest level. Unknown values sort last."""
    fullest = forecast.levels_bytes[i, :, 2].max() / (forecast.rows[i].size_bytes or np.nan)
    return [np.inf if np.isnan(key) else key for key in (forecast.dates[1, i, 1], forecast.dates[0, i, 0], -fullest)]


def _draw_fan(ax: Axes, forecast: Forecast, row: int, start: date | None) -> None:
    """Plot the median usage of forecast *row* in its p10 to p90 band, with lines at its size and alert level."""
    days, levels = forecast.shown_days, forecast.levels_bytes[row]
    size = forecast.rows[row].size_bytes
    filled = float(np.max(np.nan_to_num(levels[:, 2])))
    small, large = (("Gi", 2.0**30), ("Ti", 2.0**40)) if is_binary_size(size) else (("GB", 1e9), ("TB", 1e12))
    unit, scale = large if np.fmax(size, filled) >= large[1] else small
    if start is not None:
        times = np.datetime64(start) + days.astype("timedelta64[D]")
        use_dates(ax, max_ticks=5)
    else:
        in_years = days[-1] >= 2 * YEAR_DAYS
        times = days / YEAR_DAYS if in_years else days
        ax.set_xlabel("years" if in_years else "days")
    low, median, high = levels.T / scale
    ax.plot(times, median, color=LIGHT["answering"], label="likely usage")
    ax.fill_between(times, low, high, color=LIGHT["arrived"], alpha=0.5, linewidth=0, label="80% range")
    if has_hard_limit(forecast.rows[row]):
        ax.axhline(ALERT_SHARE * size / scale, color=LIGHT["warn"], linestyle="--", label=f"{ALERT_SHARE:.0%} full")
        ax.axhline(size / scale, color=LIGHT["bad"], label="full")
    else:
        ax.axhline(size / scale, color=LIGHT["down"], linestyle=":", label="size of a local PVC, not enforced")
    ax.set(xlim=(times[0], times[-1]), ylabel=unit)
    ax.set_ylim(0, (np.fmax(1.08 * size, 1.05 * filled) or scale) / scale, auto=None)


def draw_trends(trends: TrendForecast, canvas: Canvas, start: date | None = None) -> None:
    """Draw the trends that reach a limit, or else the one closest to it. Times are dates if *start* is given."""
    shown = choose_trends(trends)[: 1 if canvas.is_single_panel else MAX_PANELS]
    if not shown:
        canvas.notes.append("The history is too short for a trend.")
        return
    if len(shown) < len(trends.limits):
        canvas.notes.append(f"Showing the most urgent {len(shown)} of {len(trends.limits)} trends.")
    panels = _add_panels(canvas, [describe_trend(limit, trends, start) for limit in shown])
    for ax, limit in zip(panels, shown, strict=True):
        _draw_trend(ax, limit, trends.horizon_days, start)


def choose_trends(trends: TrendForecast) -> list[TrendLimit]:
    """Return the trends that are worth a panel, the most urgent first. Each has samples or a fit to draw."""
    undated = trends.too_short if trends.is_undecided else trends.erratic or trends.limits
    closest = sorted(undated, key=lambda limit: -limit.peak_share)
    urgent = trends.reached or trends.near
    drawable = [limit for limit in urgent or closest if limit.history or limit.trend]
    return drawable if urgent else drawable[:1]


def _draw_trend(ax: Axes, limit: TrendLimit, horizon_days: int, start: date | None) -> None:
    """Plot the samples, the forecast of their peaks in its range, and the limit."""

    def to_times(days: NDArray[np.float64]) -> NDArray:
        return days if start is None else np.datetime64(start) + (days * DAY_S).astype("timedelta64[s]")

    unit, scale = "Gi", 2**30
    if limit.cause or limit.is_inodes:
        unit, scale = "inodes" if limit.is_inodes else "multiple of today's peak", 1
    if start is None:
        ax.set_xlabel("days from the last sample")
    else:
        use_dates(ax, max_ticks=6)
    if history := limit.history:
        days = (history.times_s - history.times_s[-1]) / DAY_S
        ax.plot(to_times(days), history.values / scale, color=get_colour("ink"), linewidth=1, label="measured")
    if trend := limit.trend:
        until_days = OVERSHOOT * limit.days[1] if limit.days[1] <= horizon_days else 0
        days = np.array([0.0, until_days if trend.rise_s and until_days else max(until_days, trend.history_days)])
        peaks = (trend.level + days * trend.per_day[1]) / scale
        low, high = np.transpose([trend.range_after(day) for day in days]) / scale
        ax.plot(to_times(days), peaks, "--", color=get_colour("answering"), label="probable peak")
        ax.fill_between(to_times(days), low, high, color=get_colour("arrived"), alpha=0.5, linewidth=0, label="range")
    ax.axhline(limit.limit / scale, color=get_colour("bad"), label="limit")
    ax.set_ylabel(unit)
    ax.set_ylim(bottom=0)
    ax.grid(axis="y", alpha=0.2)
