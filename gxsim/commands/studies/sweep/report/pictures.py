"""Chart the first measure of a study: a heat map, the best points, the effects and a panel per axis."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np

from gxsim.commands.studies.sweep.axes import ResolvedAxis, format_axis_value
from gxsim.commands.studies.sweep.report.measure_values import format_amount, format_mean, format_measured
from gxsim.commands.studies.sweep.results import Sweep
from gxsim.commands.studies.sweep.tables import PointRow, SensitivityRow
from gxsim.model.spec.study import GRID
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, count_lines, draw_bar_chart
from gxsim.report.charts.canvas import Canvas, Chart, get_colour
from gxsim.report.text.printable import printable_line

MAX_BARS, MAX_PANELS, MAX_CELLS_PER_AXIS, MAX_LABELLED_COLUMNS = 20, 6, 50, 8
PANEL_LINES = 9
OUTLIER_FACTOR = 10  # an outlier is this many times further from the best than the previous point
BEST, LIKE_BEST = Key("best", "good"), Key("statistically tied", "arrived")
WORSE, BASELINE = Key("worse", "down"), Key("baseline", "ink")
MARKERS = {WORSE: ".", LIKE_BEST: "o", BASELINE: "s", BEST: "*"}  # in drawing order
EFFECT, UNBOUNDED = Key("effect", "answering"), Key("unbounded", "bad")


def list_sweep_charts(answer: Sweep) -> dict[str, Chart]:
    """Return the charts by title, most informative first. There are none if no point has a finite value."""
    plan, measure = answer.plan, answer.plan.measures[0].text
    if not (points := [point for point in answer.ranked_points if math.isfinite(point.mean_or_nan)]):
        return {}
    order = [influence.axis for influence in answer.influences()] or [axis.name for axis in plan.dimensions]
    axes = sorted(plan.dimensions, key=lambda axis: order.index(axis.name))
    effects = [influence for influence in answer.influences() if influence.effect]
    charts: dict[str, Chart] = {}
    if plan.not_varied is None:
        is_grid = plan.design.name == GRID and len(axes) > 1
        if is_grid and all(len(axis.values) <= MAX_CELLS_PER_AXIS for axis in axes[:2]):
            charts[f"{measure} by {axes[0].name} and {axes[1].name}"] = partial(_draw_map, answer, axes[:2])
        charts[f"Best points by {measure}"] = partial(_draw_ranking, answer, points, axes)
    if effects and len(axes) > 1:
        charts[f"Effect of each axis on {measure}"] = partial(_draw_effects, effects)
    charts[f"{measure} along each axis"] = partial(_draw_panels, answer, points, axes)
    return charts


def _value(answer: Sweep, point: PointRow, axis: ResolvedAxis) -> Any:
    return next(value for dimension, value in answer.plan.values(point.point) if dimension is axis)


def _classify(point: PointRow) -> Key:
    if not point.point:
        return BASELINE
    if point.rank == 1:
        return BEST
    return LIKE_BEST if point.like_best else WORSE


def _star(point: PointRow) -> str:
    return {BEST: "★", LIKE_BEST: "☆"}.get(_classify(point), "")


def _style(key: Key) -> dict[str, Any]:
    size = 12 if key is BEST else 6
    return {
        "marker": MARKERS[key],
        "markersize": size,
        "ls": "none",
        "color": get_colour(key.colour),
        "label": key.label,
    }


def _format_tick(unit: str, value: float, _position: int) -> str:
    return format_amount(value, unit)


def find_colour_limits(means: Sequence[float], best: float) -> tuple[float, float]:
    """Return the range of the finite *means* that the colours span. It leaves out outliers, which would flatten it."""
    finite = sorted(filter(math.isfinite, means), key=lambda mean: abs(mean - best))
    gaps = [abs(mean - best) for mean in finite]
    jumps = (i for i in range(max(1, len(gaps) // 3), len(gaps)) if gaps[i] > OUTLIER_FACTOR * gaps[i - 1] > 0)
    near = finite[: next(jumps, None)]
    return min(near, default=0.0), max(near, default=0.0)


def _draw_map(answer: Sweep, both: Sequence[ResolvedAxis], canvas: Canvas) -> None:
    """Draw a heat map of the best mean for each pair of values of the two axes *both*."""
    across, down = sorted(both, key=lambda axis: sum(len(format_axis_value(value)) + 4 for value in axis.values))
    columns, rows = ([*map(format_axis_value, axis.values)] for axis in (across, down))
    cells: dict[tuple[int, int], PointRow] = {}
    for point in answer.ranked_points:
        row, column = (format_axis_value(_value(answer, point, axis)) for axis in (down, across))
        cells.setdefault((rows.index(row), columns.index(column)), point)
    best = answer.ranked_points[0]
    low, high = find_colour_limits([point.mean_or_nan for point in cells.values()], best.mean_or_nan)
    (ax,) = canvas.add_panels([max(PANEL_LINES, count_lines(len(rows)))])
    means = np.full((len(rows), len(columns)), np.nan)
    has_space = len(columns) <= MAX_LABELLED_COLUMNS and len(rows) <= canvas.max_rows
    for (y, x), point in cells.items():
        means[y, x] = np.nan_to_num(point.mean_or_nan, posinf=high, neginf=low)
        if text := f"{_star(point)} {format_mean(point) if has_space else ''}".strip():
            ax.text(x, y, text, ha="center", va="center", size="small")
    # Translucent colours keep the text legible on a light and on a dark background.
    colours = "YlOrRd" if best.mean_or_nan <= low else "YlOrRd_r"
    xs, ys = np.arange(len(columns) + 1) - 0.5, np.arange(len(rows) + 1) - 0.5
    mesh = ax.pcolormesh(xs, ys, means, cmap=colours, vmin=low, vmax=high, alpha=0.5)
    if not has_space:
        colour_bar = canvas.figure.colorbar(mesh, ax=ax, extend="both")
        colour_bar.ax.yaxis.set_major_formatter(partial(_format_tick, best.unit))
        for gradient in colour_bar.ax.collections:
            gradient.set_rasterized(False)  # the content security policy of a page blocks embedded bitmaps
    step = math.ceil(len(columns) / MAX_LABELLED_COLUMNS)
    ax.set_xticks(range(0, len(columns), step), canvas.shorten(columns[::step], 0.6 * step / len(columns)))
    step = math.ceil(len(rows) / canvas.max_rows)
    ax.set_yticks(range(0, len(rows), step), canvas.shorten(rows[::step], 0.25))
    ax.set(xlabel=printable_line(across.name), ylabel=canvas.shorten([down.name], 0.2)[0], ylim=(len(rows) - 0.5, -0.5))
    has_tie = any(_classify(point) is LIKE_BEST for point in cells.values())
    canvas.notes.append(
        "★ is the best point, and ☆ is statistically tied with it." if has_tie else "★ is the best point."
    )
    if len(answer.plan.dimensions) > 2:
        canvas.notes.append("Each cell shows the best point over the other axes.")


def _label(answer: Sweep, point: PointRow, axes: Sequence[ResolvedAxis]) -> str:
    """Label *point* with its number and values. The axis names would not fit."""
    values = " · ".join(format_axis_value(_value(answer, point, axis)) for axis in axes if point.point)
    return f"{_star(point)} {point.point}: {values or 'baseline'}".strip()


def _draw_ranking(answer: Sweep, points: Sequence[PointRow], axes: Sequence[ResolvedAxis], canvas: Canvas) -> None:
    """Draw the mean and confidence interval of the leading *points* and of the baseline."""
    shown, baseline = [*points[: min(MAX_BARS, canvas.max_rows - 1)]], answer.of_measure()[0]
    if math.isfinite(baseline.mean_or_nan):
        shown.append(baseline)
    rows = [BarRow(_label(answer, point, axes), (), format_mean(point)) for point in shown]
    ax = draw_bar_chart(canvas, rows, "mean and 95% interval" if answer.plan.runs > 1 else "one run each")
    for y, point in enumerate(shown):
        style = _style(_classify(point))
        if point.low is not None and point.high is not None:
            ax.plot([point.low, point.high], [y, y], color=style["color"])
        ax.plot(point.mean_or_nan, y, **style)
    ax.relim()  # means are compared with each other, not with zero
    ax.locator_params(axis="x", nbins=5)
    ax.xaxis.set_major_formatter(partial(_format_tick, points[0].unit))
    canvas.notes.append(f"Point: {' · '.join(axis.name for axis in axes)}")


def _draw_effects(influences: Sequence[SensitivityRow], canvas: Canvas) -> None:
    """Draw a bar for the effect of each axis on the metric."""
    effects = [row.effect or 0.0 for row in influences]
    longest = max(filter(math.isfinite, effects), default=1.0)
    rows = []
    for row, effect in zip(influences[:MAX_BARS], effects, strict=False):
        bar = Bar(0, effect, EFFECT) if math.isfinite(effect) else Bar(0, 2 * longest, UNBOUNDED)
        rows.append(BarRow(row.axis, [bar], format_measured(row, row.effect)))
    ax = draw_bar_chart(canvas, rows, "effect")
    ax.locator_params(axis="x", nbins=5)
    ax.xaxis.set_major_formatter(partial(_format_tick, influences[0].unit))


def _draw_panels(answer: Sweep, points: Sequence[PointRow], axes: Sequence[ResolvedAxis], canvas: Canvas) -> None:
    """Draw one scatter plot per axis, with the mean of each point against its value on that axis."""
    shown = axes[:MAX_PANELS]
    panels = canvas.add_panels([PANEL_LINES] * math.ceil(len(shown) / 2), min(2, len(shown)), sharey=True)
    for ax, axis in zip(panels, shown, strict=False):
        for key in MARKERS:
            if chosen := [point for point in points if _classify(point) is key]:
                positions = [_position(axis, _value(answer, point, axis)) for point in chosen]
                ax.plot(positions, [point.mean_or_nan for point in chosen], **_style(key))
        ax.set(xscale="log" if axis.is_log else "linear", xlabel=canvas.shorten([axis.name], 0.42)[0])
        ticks = [*axis.values[:: math.ceil(len(axis.values) / 5)], *([axis.value_at(0.5)] if axis.is_range else [])]
        labels = canvas.shorten([*map(format_axis_value, ticks)], 0.4 / len(ticks))
        ax.set_xticks([_position(axis, value) for value in ticks], labels)
        ax.minorticks_off()
        ax.margins(0.1)
        ax.yaxis.set_major_formatter(partial(_format_tick, points[0].unit))
        ax.grid(alpha=0.4)
    for ax in panels[len(shown) :]:
        ax.remove()


def _position(axis: ResolvedAxis, value: Any) -> float:
    """Return the amount that *value* stands for, or else its index among the values of *axis*."""
    if axis.notation is None:
        return [*map(format_axis_value, axis.values)].index(format_axis_value(value))
    return axis.notation.read(value)
