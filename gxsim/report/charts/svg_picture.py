"""Draw a Picture as SVG that the script of a run's page can zoom. Its colours are CSS variables."""

import json
import math
import re
from html import escape
from itertools import groupby
from typing import NamedTuple

from gxsim.report.charts.shapes import (
    AXIS_WIDTH,
    GRID_WIDTH,
    HATCH_WIDTH,
    TICK_LENGTH,
    Area,
    Line,
    Picture,
    Point,
    RowTooltip,
    Text,
)
from gxsim.report.charts.short_labels import shorten_labels, shorten_texts

ANCHORS = {"left": "start", "center": "middle", "right": "end"}
ABOVE, CENTRED = -0.24, 0.26  # offset of the baseline below a text's point, in font sizes
TICK_LABELS = 22  # pixels from the axis to the bottom of its labels
HATCH_GAP = 4.25  # pixels between two lines of a hatch
RESOLUTION_S = 0.05  # of a zoomable picture
LABEL_LETTERS = (120, 90, 70, 56, 48, 42, 36)  # the script takes the longest form of a label that fits the window
BACKING = 4  # width of the paper-coloured outline around a text


class Frame(NamedTuple):
    """The size of the element and the edges of its axes, in pixels from the top left corner."""

    width: int
    height: int
    left: int
    right: int
    top: int
    bottom: int


def svg_element(picture: Picture, frame: Frame, name: str, *, label: str = "", zooms: bool = False) -> str:
    """Return *picture* as an element of a page. *name* must be unique on it, and *label* is for screen readers.

    If it *zooms*, the page's script redraws it from its ``data-chart`` and its elements of class ``shape``.
    """
    hatch = "hatch-" + re.sub(r"\W", "-", name)
    (start, end), (low, high) = picture.x_limits, picture.y_limits
    across, upwards = (frame.right - frame.left) / (end - start), (frame.bottom - frame.top) / (high - low)
    digits = max(2, math.ceil(-math.log10(across * RESOLUTION_S))) if zooms else 2

    def placed(point: Point) -> Point:
        x, y = frame.left + (point[0] - start) * across, frame.bottom - (point[1] - low) * upwards
        return round(x, digits), round(y, 2)

    def row(reading: RowTooltip, *shorter: str) -> dict[str, object]:
        values = {text: i for i, text in enumerate(dict.fromkeys(text for _, text in reading.steps))}
        steps = [next(equal) for _, equal in groupby(reading.steps, key=lambda step: step[1])]
        return {
            "label": reading.label,
            "shorter": [form for form in dict.fromkeys(shorter) if form != reading.label],
            "label_y": placed((start, reading.label_y))[1],
            "bottom": placed((start, reading.bottom))[1],
            "values": list(values),
            "steps": [(round(time_s, 2), values[text]) for time_s, text in steps],
        }

    attributes = f' role="img" aria-label="{escape(label)}"' if label else ""
    if zooms:
        forms = [shorten_labels([reading.label for reading in picture.readings], letters) for letters in LABEL_LETTERS]
        chart = json.dumps(
            {**frame._asdict(), "rows": [*map(row, picture.readings, *forms, strict=False)]}, separators=(",", ":")
        )
        attributes += " data-chart='" + escape(chart, quote=False).replace("'", "&#39;") + "'"  # avoids many &quot;

    ticks = [(placed((tick.x, low))[0], tick) for tick in picture.ticks]
    areas = [area._replace(polygons=[[*map(placed, corners)] for corners in area.polygons]) for area in picture.areas]
    lines = [line._replace(start=placed(line.start), end=placed(line.end)) for line in picture.lines]
    axis = [Line((x, frame.bottom), (x, frame.bottom + TICK_LENGTH), "faint", AXIS_WIDTH) for x, _ in ticks]
    axis.append(Line((frame.left, frame.bottom), (frame.right, frame.bottom), "faint", AXIS_WIDTH))
    texts = [text._replace(at=placed(text.at)) for text in shorten_texts(picture, frame.right - frame.left).texts]
    texts += [
        Text((x, frame.bottom + TICK_LABELS), tick.label, "faint", align=picture.tick_alignment(tick))
        for x, tick in ticks
    ]
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {frame.width} {frame.height}"{attributes}>',
        *([_hatch(hatch)] if any(area.hatched for area in areas) else []),
        *(_line(Line((x, frame.bottom), (x, frame.top), "line", GRID_WIDTH)) for x, _ in ticks),
        *(_area(area, hatch) for area in areas),
        *(_line(line, is_shape=line.start[1] == line.end[1]) for line in lines),
        *map(_line, axis),
        *map(_text, texts),
        "</svg>",
    ]
    return "\n".join(parts)


def _hatch(name: str) -> str:
    stroke = _line(Line((HATCH_GAP / 2, 0), (HATCH_GAP / 2, HATCH_GAP), "ink", HATCH_WIDTH))
    tile = f'width="{HATCH_GAP}" height="{HATCH_GAP}" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"'
    return f'<pattern id="{name}" {tile}>{stroke}</pattern>'


def _area(area: Area, hatch: str) -> str:
    outline = "".join(f"M{' '.join(f'{x:.11g},{y:g}' for (x, y), _ in groupby(corners))}Z" for corners in area.polygons)
    colour = f"var(--{area.colour})"
    fills = [f"{colour};stroke:{colour}" if area.outlined else colour]
    if area.hatched:
        fills.append(f"url(#{hatch})")
    return "".join(f'<path class="shape" d="{outline}" style="fill:{fill}"/>' for fill in fills)


def _line(line: Line, *, is_shape: bool = False) -> str:
    ends = " ".join(f"{x:g},{y:g}" for x, y in (line.start, line.end))
    dashes = f";stroke-dasharray:{','.join(map(str, line.dashes))}" if line.dashes else ""
    kind = ' class="shape"' if is_shape else ""
    return f'<path{kind} d="M{ends}" style="stroke:var(--{line.colour});stroke-width:{line.width:g}{dashes}"/>'


def _text(text: Text) -> str:
    x, y = text.at[0], text.at[1] + text.size * (CENTRED if text.centred else ABOVE)
    style = f"fill:var(--{text.colour});font-size:{text.size:g}px;text-anchor:{ANCHORS[text.align]};white-space:pre"
    if text.italic:
        style += ";font-style:italic"
    if text.backed:
        style += f";stroke:var(--paper);stroke-width:{BACKING};stroke-linejoin:round;paint-order:stroke"
    return f'<text x="{x:g}" y="{y:.2f}" style="{style}">{escape(text.text, quote=False)}</text>'
