"""Horizontal bar charts, and axes for counts and times."""

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple

from gxsim.report.charts.shapes import Tick
from gxsim.report.charts.sheet import (
    AXIS_HEIGHT,
    LINE,
    SMALL,
    TEXT,
    Box,
    Key,
    Sheet,
    fit_labels,
    text_width,
    wrap_text,
)
from gxsim.report.charts.time_axis import STEPS_S
from gxsim.report.text.formatting import DAY_S

MIN_ROW_HEIGHT, MAX_ROW_HEIGHT, MAX_ROWS = 17, 30, 40
MAX_ROW_HEIGHT_ON_SLIDE, LINE_IN_ROW = 52, 12  # in pixels
UNITS_S = {"days": DAY_S, "hours": 3600, "minutes": 60, "seconds": 1}


class Bar(NamedTuple):
    """An interval on the axis."""

    start: float
    end: float
    key: Key


class BarRow(NamedTuple):
    """Bars between a label and a text. ``begins_group`` adds a gap above the row."""

    label: str
    bars: Sequence[Bar]
    text: str
    begins_group: bool = False


class Scale(NamedTuple):
    """An axis from 0 to ``end``."""

    end: float
    ticks: Sequence[Tick]
    title: str


def count_scale(maximum: float, title: str) -> Scale:
    """Return an axis of whole numbers."""
    maximum = max(maximum, 1)
    step = next(step * 10**power for power in range(19) for step in (1, 2, 5) if maximum <= 6 * step * 10**power)
    return Scale(maximum, [Tick(count, str(count)) for count in range(0, int(maximum) + 1, step)], title)


def time_scale(end_s: float, since: str) -> Scale:
    """Return an axis of the time *since* an event, in the largest unit that gives whole numbers."""
    end_s = max(end_s, 1)
    step_s = next((step for step in STEPS_S if end_s <= 6 * step), math.ceil(end_s / (6 * DAY_S)) * DAY_S)
    unit = next(name for name, unit_s in UNITS_S.items() if not step_s % unit_s)
    ticks = [Tick(second, str(second // UNITS_S[unit])) for second in range(0, int(end_s) + 1, step_s)]
    return Scale(end_s, ticks, f"{unit} since {since}")


def rows_that_fit(sheet: Sheet, count: int, *, reserved: float = 0, min_height: float = MIN_ROW_HEIGHT) -> int:
    """Return how many of *count* rows fit below *reserved* pixels, leaving a line to mention the rest."""
    height = sheet.free.height - reserved - AXIS_HEIGHT - 6
    return count if count <= min(MAX_ROWS, height // min_height) else int(min(MAX_ROWS, (height - LINE) // min_height))


def row_height(sheet: Sheet, height: float, count: int) -> float:
    """Return the height of each of *count* rows. On a slide, few rows grow to fill it."""
    return min(MAX_ROW_HEIGHT_ON_SLIDE if sheet.paper.is_fixed else MAX_ROW_HEIGHT, height / count)


def draw_rows(sheet: Sheet, rows: Sequence[BarRow], scale: Callable[[float], Scale]) -> None:
    """Draw *rows* as a horizontal bar chart with a legend. *scale* builds the axis from the largest bar end."""
    sheet.legend([*dict.fromkeys(bar.key for row in rows for bar in row.bars if bar.end > bar.start)])
    gaps = 6 * sum(row.begins_group for row in rows)
    if (count := rows_that_fit(sheet, len(rows), reserved=gaps)) < len(rows):
        sheet.write(f"Showing {count} of {len(rows)} rows.")
    rows, box = rows[:count], sheet.free.below(6)
    if not rows:
        return
    height = row_height(sheet, box.height - AXIS_HEIGHT - gaps, count)
    size = TEXT if height >= 20 else SMALL
    labels = fit_labels([row.label for row in rows], 0.3 * box.width, size)
    left = box.left + max(text_width(label, size) for label in labels) + 10
    ends = [max((bar.end for bar in row.bars), default=0.0) for row in rows]
    axis, whole = scale(max(ends)), box.right - left - 10
    widths = [
        (whole - text_width(row.text, SMALL)) * axis.end / end for row, end in zip(rows, ends, strict=True) if end
    ]
    width = max(0.4 * whole, min([whole, *widths]))
    y, pixels = box.top, width / axis.end
    for row, label, end in zip(rows, labels, ends, strict=True):
        y += 6 * row.begins_group
        sheet.text(left - 10, y + height / 2, label, size=size, align="right")
        for start, stop, key in row.bars:
            if stop > start:
                bar_box = Box(left + start * pixels, y + 0.15 * height, max(1.5, (stop - start) * pixels), 0.7 * height)
                sheet.fill(bar_box, key.colour, dotted=key.dotted, layer=1)
        x = left + end * pixels + 6
        lines = wrap_text(row.text, box.right - x, SMALL, 2 if height >= 2 * LINE_IN_ROW else 1)
        for index, text in enumerate(lines):
            middle = y + height / 2 + (index - (len(lines) - 1) / 2) * LINE_IN_ROW
            sheet.fill(Box(x - 2, middle - 7, text_width(text, SMALL) + 4, 14), "paper")  # hides the grid
            sheet.text(x, middle, text, size=SMALL)
        y += height
    ticks = [tick._replace(x=left + tick.x * pixels) for tick in axis.ticks]
    sheet.axis(Box(left, box.top, width, y - box.top + 2), ticks, axis.title)
