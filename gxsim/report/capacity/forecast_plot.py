"""Fan charts of disk usage over time, with a panel for each disk or volume that fills up first."""

from datetime import date, timedelta
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from gxsim.errors import ScenarioError
from gxsim.report.capacity.forecast import group_identical_volumes, group_name
from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.picture_file import matplotlib_style, write_picture
from gxsim.report.charts.sheet import MARGIN, MAX_TITLE_LINES, SMALL, TITLE, Paper, fit_labels, text_width, wrap_text
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.simulation.storage.byte_format import format_size, is_binary_size
from gxsim.simulation.storage.forecast import ALERT_SHARE, Forecast
from gxsim.util.units import counted

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from gxsim.report.charts.notebook import ShownFigure

COLUMNS, MAX_NODES, MAX_VOLUMES = 3, 11, 6
TITLE_LETTERS = 60
LEGEND = "Disk usage: p50 (line), p10 to p90 (shaded), 85% (dashed), capacity (solid)"
MIN_DAYS_FOR_MONTHS = 365  # a shorter horizon is labelled with days


def draw(forecast: Forecast, file: Path, start: date | None = None) -> None:
    """Write the figure to *file*. Raises ScenarioError if there is nothing to draw."""
    write_picture(lambda: figure(forecast, start), file)


def figure(forecast: Forecast, start: date | None = None) -> "Figure":
    """Draw the fan charts, disks first. Identical volumes share a panel."""
    from matplotlib.figure import Figure  # after the handler in picture_file

    panels = _panels(forecast)
    lines = -(-len(panels) // COLUMNS)
    drawn = Figure(figsize=(4.6 * COLUMNS, 2.5 * lines + 0.5), layout="constrained", facecolor=LIGHT["paper"])
    axes = drawn.subplots(lines, COLUMNS, squeeze=False)
    titles = [f"{name} ({format_size(forecast.rows[row].size_bytes)})" for row, name in panels]
    for panel, (row, _), title in zip(axes.flat, panels, shorten_labels(titles, TITLE_LETTERS), strict=False):
        _fan(panel, forecast, row, title, start)
    for empty in axes.flat[len(panels) :]:
        empty.set_visible(False)
    nodes = sum(row.kind == "node" for row in forecast.rows)
    left_out = f". Showing the {MAX_NODES} of {nodes} nodes that fill up first" if nodes > MAX_NODES else ""
    drawn.suptitle(
        f"{LEGEND}{left_out}",
        fontsize=9,
        color=LIGHT["faint"],
    )
    return drawn


def answer_figure(forecast: Forecast, paper: Paper, title: str, start: date | None = None) -> "ShownFigure":
    """Draw the fan charts that fit on *paper* under *title*: disks that fill up, then the rest by date.

    Times are dates if *start* is given. Disks with unknown growth are left out, unless there are no others.
    """
    from gxsim.report.charts.notebook import empty_figure  # start-up time

    def order(panel: tuple[int, str]) -> tuple[bool, list[float]]:
        urgency = _urgency(forecast, panel[0])
        return forecast.rows[panel[0]].kind != "node" or urgency[0] == np.inf, urgency

    panels = sorted(_panels(forecast), key=order)
    known = [panel for panel in panels if not forecast.rows[panel[0]].is_growth_unknown]
    shown = (known or panels)[: COLUMNS * (2 if paper.is_fixed else 3)]
    unknown = sum(row.kind == "node" and row.is_growth_unknown for row in forecast.rows) if known else 0
    is_cut = len(shown) + unknown < len(forecast.rows)
    notes = [f"{LEGEND}. Showing those that fill up first." if is_cut else f"{LEGEND}."]
    if unknown:
        notes.append(f"Not shown: {counted(unknown, 'node')} with unknown disk growth.")
    columns = max(1, 2 if len(shown) == 4 else min(COLUMNS, len(shown)))
    lines, width = max(1, -(-len(shown) // columns)), paper.width - 2 * MARGIN
    heading = wrap_text(title, width, TITLE, MAX_TITLE_LINES)
    above = MARGIN + 1.4 * (TITLE * len(heading) + SMALL * len(notes))
    height = paper.height if paper.is_fixed else above + 190 * lines
    sizes = [f" ({format_size(forecast.rows[row].size_bytes)})" for row, _ in shown]
    ticks = 3 if start and forecast.shown_days[-1] < MIN_DAYS_FOR_MONTHS else 4  # days are wide
    with matplotlib_style():
        drawn = empty_figure(paper, height)
        drawn.set_layout_engine("constrained", rect=(0.01, 0, 0.98, 1 - above / height))
        texts = [*((line, TITLE, "ink") for line in heading), *((note, SMALL, "faint") for note in notes)]
        for index, (text, size, colour) in enumerate(texts):
            y = 1 - (MARGIN + 1.4 * sum(height for _, height, _ in texts[:index]) + 5) / height
            drawn.text(MARGIN / paper.width, y, text, size=size * paper.points, color=LIGHT[colour], va="center")
        label_width = width / columns - 50 - max((text_width(size, SMALL) for size in sizes), default=0)
        labels = fit_labels([name for _, name in shown], label_width, SMALL)
        for index, ((row, _), label) in enumerate(zip(shown, labels, strict=True)):
            axes = drawn.add_subplot(lines, columns, index + 1, facecolor=LIGHT["paper"])
            _fan(axes, forecast, row, label + sizes[index], start, size_pt=SMALL * paper.points - 0.5, ticks=ticks)
    return drawn


def _panels(forecast: Forecast) -> list[tuple[int, str]]:
    """Return the forecast row and title of each disk and volume to draw. Raises ScenarioError without rows."""
    if not forecast.rows:
        raise ScenarioError("plot", "there is no disk usage to draw; add growth to a Model")
    nodes = [i for i, row in enumerate(forecast.rows) if row.kind == "node"]
    if len(nodes) > MAX_NODES:
        nodes.sort(key=lambda i: _urgency(forecast, i))
    clusters = [i for i, row in enumerate(forecast.rows) if row.kind == "cluster"]
    disks = [(i, forecast.rows[i].name) for i in (*nodes[:MAX_NODES], *clusters)]
    volumes = [
        group for group in group_identical_volumes(forecast) if forecast.rows[group[0]].kind in ("volume", "copies")
    ]
    volumes = [group for group in volumes if not np.isnan(forecast.dates[1, group[0], 1])]
    volumes.sort(key=lambda group: _urgency(forecast, group[0]))
    return disks + [(group[0], _title(forecast, group)) for group in volumes[:MAX_VOLUMES]]


def _title(forecast: Forecast, group: list[int]) -> str:
    name = forecast.rows[group[0]].name.split("/")[-1]
    return group_name(name, group)


def _urgency(forecast: Forecast, i: int) -> list[float]:
    """Return a sort key: the day a row is full, its first alert, its highest level. Unknown values sort last."""
    fullest = forecast.levels_bytes[i, :, 2].max() / (forecast.rows[i].size_bytes or np.nan)
    return [np.inf if np.isnan(key) else key for key in (forecast.dates[1, i, 1], forecast.dates[0, i, 0], -fullest)]


def _fan(
    axes: "Axes", forecast: Forecast, row: int, title: str, start: date | None, *, size_pt: float = 8, ticks: int = 4
) -> None:
    """Plot the median usage of forecast *row* in its p10 to p90 band, with lines at its size and alert level."""
    days, levels = forecast.shown_days, forecast.levels_bytes[row]
    size = forecast.rows[row].size_bytes
    filled = float(np.max(np.nan_to_num(levels[:, 2])))
    small, large = (("Gi", 2.0**30), ("Ti", 2.0**40)) if is_binary_size(size) else (("GB", 1e9), ("TB", 1e12))
    unit, scale = large if np.fmax(size, filled) >= large[1] else small
    axes.fill_between(days, levels[:, 0] / scale, levels[:, 2] / scale, color=LIGHT["arrived"], alpha=0.5, linewidth=0)
    axes.plot(days, levels[:, 1] / scale, color=LIGHT["answering"], linewidth=1.6)
    axes.axhline(size / scale, color=LIGHT["bad"], linewidth=1.3)
    axes.axhline(ALERT_SHARE * size / scale, color=LIGHT["warn"], linewidth=1.1, linestyle=(0, (4, 3)))
    axes.set_title(title, fontsize=size_pt + 0.5, loc="left", color=LIGHT["ink"])
    axes.set(xlim=(0, days[-1]), ylim=(0, (np.fmax(1.08 * size, 1.05 * filled) or scale) / scale))
    if forecast.rows[row].is_growth_unknown:
        axes.text(0.5, 0.5, "unknown", transform=axes.transAxes, ha="center", size=size_pt + 2, color=LIGHT["faint"])
    axes.set_ylabel(unit, fontsize=size_pt, color=LIGHT["faint"])
    positions = np.linspace(0, days[-1], ticks)
    axes.set_xticks(positions, [_label(day, float(days[-1]), start) for day in positions])
    axes.tick_params(labelsize=size_pt, colors=LIGHT["faint"])
    for side in ("top", "right"):
        axes.spines[side].set_visible(False)


def _label(day: float, horizon_days: float, start: date | None) -> str:
    if start is not None:
        return (start + timedelta(days=round(day))).strftime(
            "%Y-%m-%d" if horizon_days < MIN_DAYS_FOR_MONTHS else "%Y-%m"
        )
    return f"{day / 365.25:.3g} y" if horizon_days > 600 else f"{day:.0f} d"
