"""A Picture as an SVG element of the page, whose style sheet has the colours as variables.

Importing matplotlib and laying out its texts would take longer than the run that the page is about.
"""

import re
from html import escape
from itertools import groupby
from typing import NamedTuple

from gxsim.report.shapes import AXIS_WIDTH, GRID_WIDTH, HATCH_WIDTH, TICK_LENGTH, Area, Line, Picture, Point, Text

ANCHORS = {"left": "start", "center": "middle", "right": "end"}
ABOVE, CENTRED = -0.24, 0.26  # of the size of a font: where its baseline is, downwards from the point of a text
TICK_LABELS = 22  # pixels from the axis to the bottom of its labels
HATCH_GAP = 4.25  # pixels between two lines of a hatch
BACKING = 4  # width of the outline in the colour of the paper around a text


class Room(NamedTuple):
    """The size of the element, and the edges of the axes in it; pixels from its upper left corner."""

    width: int
    height: int
    left: int
    right: int
    top: int
    bottom: int


def svg_element(picture: Picture, room: Room, name: str) -> str:
    """The element that shows *picture*; *name* is one that no other element of the page has."""
    hatch = "hatch-" + re.sub(r"\W", "-", name)
    (start, end), (low, high) = picture.x_limits, picture.y_limits
    across, upwards = (room.right - room.left) / (end - start), (room.bottom - room.top) / (high - low)

    def placed(point: Point) -> Point:
        return round(room.left + (point[0] - start) * across, 2), round(room.bottom - (point[1] - low) * upwards, 2)

    ticks = [(placed((tick.x, low))[0], tick) for tick in picture.ticks]
    areas = [area._replace(polygons=[[*map(placed, corners)] for corners in area.polygons]) for area in picture.areas]
    lines = [line._replace(start=placed(line.start), end=placed(line.end)) for line in picture.lines]
    lines += [Line((x, room.bottom), (x, room.bottom + TICK_LENGTH), "faint", AXIS_WIDTH) for x, _ in ticks]
    lines.append(Line((room.left, room.bottom), (room.right, room.bottom), "faint", AXIS_WIDTH))
    texts = [text._replace(at=placed(text.at)) for text in picture.texts]
    texts += [Text((x, room.bottom + TICK_LABELS), t.label, "faint", align=picture.align_of(t)) for x, t in ticks]
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {room.width} {room.height}">',
        *([_hatch(hatch)] if any(area.hatched for area in areas) else []),
        *(_line(Line((x, room.bottom), (x, room.top), "line", GRID_WIDTH)) for x, _ in ticks),
        *(_area(area, hatch) for area in areas),
        *map(_line, lines),
        *map(_text, texts),
        "</svg>",
    ]
    return "\n".join(parts)


def _hatch(name: str) -> str:
    stroke = _line(Line((HATCH_GAP / 2, 0), (HATCH_GAP / 2, HATCH_GAP), "ink", HATCH_WIDTH))
    tile = f'width="{HATCH_GAP}" height="{HATCH_GAP}" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"'
    return f'<pattern id="{name}" {tile}>{stroke}</pattern>'


def _area(area: Area, hatch: str) -> str:
    outline = "".join(f"M{' '.join(f'{x:g},{y:g}' for (x, y), _ in groupby(corners))}Z" for corners in area.polygons)
    fills = [f"var(--{area.colour})", *([f"url(#{hatch})"] if area.hatched else [])]
    return "".join(f'<path d="{outline}" style="fill:{fill}"/>' for fill in fills)


def _line(line: Line) -> str:
    ends = " ".join(f"{x:g},{y:g}" for x, y in (line.start, line.end))
    dashes = f";stroke-dasharray:{','.join(map(str, line.dashes))}" if line.dashes else ""
    return f'<path d="M{ends}" style="stroke:var(--{line.colour});stroke-width:{line.width:g}{dashes}"/>'


def _text(text: Text) -> str:
    x, y = text.at[0], text.at[1] + text.size * (CENTRED if text.centred else ABOVE)
    style = f"fill:var(--{text.colour});font-size:{text.size:g}px;text-anchor:{ANCHORS[text.align]};white-space:pre"
    if text.italic:
        style += ";font-style:italic"
    if text.backed:
        style += f";stroke:var(--paper);stroke-width:{BACKING};stroke-linejoin:round;paint-order:stroke"
    return f'<text x="{x:g}" y="{y:.2f}" style="{style}">{escape(text.text, quote=False)}</text>'
