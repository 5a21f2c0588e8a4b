"""Chart the first measure of a study: a heat map, the best points, the effects and a panel per axis."""

import math
from collections.abc import Callable, Sequence
from typing import Any

from gxsim.analysis.sweep.axes import ResolvedAxis, format_axis_value
from gxsim.analysis.sweep.results import Row, Sweep
from gxsim.model.spec.study import GRID
from gxsim.report.charts.shapes import Picture, Tick
from gxsim.report.charts.sheet import AXIS_HEIGHT, LINE, SMALL, TEXT, Box, Key, Paper, Sheet, cut, text_width
from gxsim.report.sections.measure_values import format_amount, format_column, format_mean

ROW, PANEL = 22, 170  # heights in pixels
MAX_BARS, MAX_PANELS, MAX_CELLS_PER_AXIS = 20, 6, 50
SHADES = ("whole", "starting", "warn", "bad")  # from the best to the worst value
OUTLIER_FACTOR = 10  # an outlier is this many times further from the best than the previous point
BEST, LIKE_BEST, OTHER, BASELINE = "good", "arrived", "down", "ink"
KEYS = (Key("best", BEST, sign="★"), Key("statistically tied", LIKE_BEST))
NO_VALUE = Key("no value", "line", dotted=True)


def sweep_pictures(answer: Sweep, paper: Paper) -> dict[str, Picture]:
    """Return the charts by title, most informative first. There are none if no point has a finite value."""
    plan, measure = answer.plan, answer.plan.measures[0].text
    if not (points := [point for point in answer.ranking if math.isfinite(point["mean"])]):
        return {}
    order = [influence["axis"] for influence in answer.influences()] or [axis.name for axis in plan.dimensions]
    axes = sorted(plan.dimensions, key=lambda axis: order.index(axis.name))
    effects = [influence for influence in answer.influences() if influence["effect"]]
    sheets = dict[str, Sheet]()

    def sheet(title: str) -> Sheet:
        return sheets.setdefault(title, Sheet(paper, title))

    if plan.not_varied is None:
        if (
            plan.design.name == GRID
            and len(axes) > 1
            and all(len(axis.values) <= MAX_CELLS_PER_AXIS for axis in axes[:2])
        ):
            _draw_map(sheet(f"{measure} by {axes[0].name} and {axes[1].name}"), answer, *axes[:2])
        _draw_ranking(sheet(f"Best points by {measure}"), answer, points, axes)
    if effects and len(axes) > 1:
        _draw_effects(sheet(f"Effect of each axis on {measure}"), effects)
    _draw_panels(sheet(f"{measure} along each axis"), answer, points, axes)
    return {title: drawn.picture() for title, drawn in sheets.items()}


def _value(answer: Sweep, point: Row, axis: ResolvedAxis) -> Any:
    return next(value for dimension, value in answer.plan.values(point["point"]) if dimension is axis)


def _colour(point: Row) -> str:
    if point["rank"] == 1:
        return BEST
    return LIKE_BEST if point["like_best"] else OTHER


def _star(point: Row) -> str:
    return "★" if point["rank"] == 1 else ""


def _scale(low: float, high: float, start: float, end: float) -> Callable[[float], float]:
    """Return a linear function from values between *low* and *high* to positions between *start* and *end*."""
    return lambda value: start + (end - start) * ((value - low) / (high - low) if not math.isclose(low, high) else 0.5)


def _label_width(labels: Sequence[str], most: float) -> float:
    return min(most, max(text_width(label, TEXT) for label in labels))


def _shade_limits(means: Sequence[float], best: float) -> dict[str, float]:
    """Map each heat map colour to the worst of the *means* that it covers.

    The colours divide the distance from *best* equally, except that outliers get the last colour alone.
    """
    finite = sorted(filter(math.isfinite, means), key=lambda mean: abs(mean - best))
    if not finite:
        return {}
    gaps = [abs(mean - best) for mean in finite]
    jumps = (i for i in range(max(1, len(gaps) // 3), len(gaps)) if gaps[i] > OUTLIER_FACTOR * gaps[i - 1])
    near = finite[: next(jumps, None)]
    shades = SHADES if near == finite else SHADES[:-1]
    ends = {shade: best + (near[-1] - best) * i / len(shades) for i, shade in enumerate(shades, 1)}
    return ends | {shades[-1]: near[-1], SHADES[-1]: finite[-1]}


def _draw_map(sheet: Sheet, answer: Sweep, *both: ResolvedAxis) -> None:
    """Draw a heat map of the best mean for each pair of values of the two axes *both*."""
    across, down = sorted(both, key=lambda axis: sum(len(format_axis_value(value)) + 4 for value in axis.values))
    ranking = answer.ranking
    cells = {
        tuple(format_axis_value(_value(answer, point, axis)) for axis in (across, down)): point
        for point in ranking[::-1]
    }
    columns, rows = ([*map(format_axis_value, axis.values)] for axis in (across, down))
    best, unit = ranking[0]["mean"], ranking[0]["unit"]
    ends = _shade_limits([point["mean"] for point in cells.values() if not point["like_best"]], best)
    if len(answer.plan.dimensions) > 2:
        sheet.write("Each cell shows the best point over the other axes.")
    bounds = [Key(f"up to {format_amount(end, unit)}", shade) for shade, end in ends.items()]
    if len(cells) < len(columns) * len(rows):
        bounds.append(NO_VALUE)
    sheet.legend([*KEYS, *bounds])
    free, left = sheet.free.below(2 * LINE), _label_width([*rows, down.name], 220) + 8
    width, height = min(130, (free.width - left) / len(columns)), min(34, free.height / len(rows))
    sheet.text(free.left + left, free.top - 1.5 * LINE, across.name, colour="faint")
    sheet.text(free.left + left - 8, free.top - LINE / 2, cut(down.name, 220, TEXT), colour="faint", align="right")
    every = math.ceil((_label_width(columns, 60) + 6) / width)
    for j, name in [*enumerate(rows)][:: math.ceil(TEXT / height)]:
        sheet.text(free.left + left - 8, free.top + (j + 0.5) * height, cut(name, 220, TEXT), align="right")
    for i, column in enumerate(columns):
        x = free.left + left + i * width
        if i % every == 0:
            sheet.text(x + width / 2, free.top - LINE / 2, cut(column, every * width - 4, TEXT), align="center")
        for j, name in enumerate(rows):
            box = Box(x + 1, free.top + j * height + 1, width - 2, height - 2)
            if (column, name) not in cells:
                sheet.fill(box, NO_VALUE.colour, dotted=True)
                continue
            point = cells[column, name]
            shades = (shade for shade, end in ends.items() if abs(point["mean"] - best) <= abs(end - best))
            colour = _colour(point) if point["like_best"] else next(shades, SHADES[-1])
            text = f"{_star(point)} {format_mean(point)}".strip()
            sheet.fill(box, colour)
            sheet.sign(box, text if text_width(text, SMALL) <= box.width else _star(point), colour)
            if colour == BEST:
                sheet.frame(box, "ink", 2)


def _labelled_rows(sheet: Sheet, labels: Sequence[str], values: Sequence[str]) -> Box:
    """Write *labels* and *values* in two columns, and return the space to their right."""
    free = sheet.free
    left = _label_width(labels, 0.55 * free.width)
    middle = left + _label_width(values, free.width) + 12
    for i, (label, value) in enumerate(zip(labels, values, strict=True)):
        sheet.text(free.left, free.top + (i + 0.5) * ROW, cut(label, left, TEXT))
        sheet.text(free.left + middle, free.top + (i + 0.5) * ROW, value, align="right")
    return Box(free.left + middle + 16, free.top, free.width - middle - 46, len(labels) * ROW)


def _label(answer: Sweep, point: Row, axes: Sequence[ResolvedAxis]) -> str:
    """Label *point* with its number and values. The axis names would not fit."""
    values = " · ".join(format_axis_value(_value(answer, point, axis)) for axis in axes if point["point"])
    return f"{_star(point)} {point['point']}: {values or 'baseline'}".strip()


def _draw_ranking(sheet: Sheet, answer: Sweep, points: Sequence[Row], axes: Sequence[ResolvedAxis]) -> None:
    """Draw the mean and confidence interval of the leading *points* and of the baseline."""
    baseline, unit = answer.of_measure()[0], points[0]["unit"]
    sheet.legend([*KEYS, Key("worse", OTHER), Key("baseline", BASELINE)])
    sheet.write(f"Point: {' · '.join(axis.name for axis in axes)}")
    shown = [*points[: min(MAX_BARS, int((sheet.free.height - AXIS_HEIGHT) / ROW) - 1)]]
    if baseline["mean"] is not None and math.isfinite(baseline["mean"]):
        shown.append(baseline)
    labels = [_label(answer, point, axes) for point in shown]
    box = _labelled_rows(sheet, labels, [format_mean(point) for point in shown])
    ends = [point[end] for point in shown for end in ("low", "mean", "high") if point[end] is not None]
    x = _scale(min(ends), max(ends), box.left, box.right)
    for i, point in enumerate(shown):
        y, colour = box.top + (i + 0.5) * ROW, _colour(point) if point["point"] else BASELINE
        if point["low"] is not None:
            sheet.fill(Box(x(point["low"]), y - 1, x(point["high"]) - x(point["low"]), 2), colour)
        sheet.fill(Box(x(point["mean"]) - 5, y - 5, 10, 10), colour)
    ticks = {
        Tick(x(value), format_amount(value, unit)) for value in (min(ends), (min(ends) + max(ends)) / 2, max(ends))
    }
    sheet.axis(box, sorted(ticks), "mean and 95% interval" if answer.plan.runs > 1 else "one run each")


def _draw_effects(sheet: Sheet, influences: Sequence[Row]) -> None:
    """Draw a bar for the effect of each axis on the metric."""
    shown = influences[: min(MAX_BARS, int(sheet.free.height / ROW))]
    box = _labelled_rows(sheet, [row["axis"] for row in shown], [format_column(row, "effect") for row in shown])
    effects = [row["effect"] for row in shown]
    finite = [effect for effect in effects if math.isfinite(effect)]
    longest = max(finite, default=1.0) * (1 if len(finite) == len(shown) else 2)
    for i, effect in enumerate(effects):
        width = max(1, box.width * min(effect / longest, 1))
        sheet.fill(Box(box.left, box.top + i * ROW + 4, width, ROW - 8), "answering", dotted=math.isinf(effect))


def _draw_panels(sheet: Sheet, answer: Sweep, points: Sequence[Row], axes: Sequence[ResolvedAxis]) -> None:
    """Draw one scatter plot per axis, with the mean of each point against its value on that axis."""
    sheet.legend([*KEYS, Key("other points", OTHER)])
    means, unit = [point["mean"] for point in points], points[0]["unit"]
    levels = {format_amount(level, unit): level for level in (min(means), (min(means) + max(means)) / 2, max(means))}
    left, height, free = _label_width([*levels], 120) + 4, PANEL + AXIS_HEIGHT + LINE, sheet.free
    columns = free.columns(min(2, len(axes)), 20)
    for place, axis in enumerate(axes[: min(MAX_PANELS, 2 * int(free.height / height))]):
        column = columns[place % 2]
        box = Box(column.left + left, free.top + 8 + place // 2 * height, column.width - left, PANEL)
        y = _scale(min(means), max(means), box.bottom - 8, box.top + 8)
        for text, level in levels.items():
            sheet.text(box.left - 4, y(level), text, size=SMALL, colour="faint", align="right")
            sheet.fill(Box(box.left, y(level), box.width, 0.7), "line", layer=-1)
        x, ticks = _along(axis, box)
        sheet.axis(box, ticks, cut(axis.name, box.width, SMALL))
        dots = dict.fromkeys(
            (round(x(_value(answer, point, axis))), round(y(point["mean"])), _colour(point)) for point in points
        )
        for across, down, colour in dots:
            half = 7 if colour == BEST else 2.5
            dot = Box(across - half, down - half, 2 * half, 2 * half)
            sheet.fill(dot, colour, layer=(OTHER, LIKE_BEST, BEST).index(colour))
            sheet.sign(dot, "★" if colour == BEST else "", colour)


def _along(axis: ResolvedAxis, box: Box) -> tuple[Callable[[Any], float], list[Tick]]:
    """Return a function from values of *axis* to positions in *box*, and the ticks that fit."""
    places = {format_axis_value(value): place for place, value in enumerate(axis.values)}

    def number(value: Any) -> float:
        if axis.notation is None:
            return places[format_axis_value(value)]
        return math.log(axis.notation.read(value)) if axis.is_log else axis.notation.read(value)

    values = sorted([*axis.values, *([axis.value_at(0.5)] if axis.is_range else [])], key=number)
    spacing = max(60.0, box.width / len(values)) if axis.notation is None else 60.0
    x = _scale(number(values[0]), number(values[-1]), box.left + spacing / 2, box.right - spacing / 2)
    ticks = list[Tick]()
    for value in values:
        if not ticks or x(number(value)) - ticks[-1].x >= spacing - 1:
            ticks.append(Tick(x(number(value)), cut(format_axis_value(value), spacing - 4, SMALL)))
    return lambda value: x(number(value)), ticks
