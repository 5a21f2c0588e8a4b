"""Draw a Picture with matplotlib."""

from matplotlib.axes import Axes
from matplotlib.collections import PolyCollection

from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.shapes import AXIS_WIDTH, GRID_WIDTH, TICK_LENGTH, Picture

HATCH, DOTS = "////", ".."
BACKING = {"facecolor": LIGHT["paper"], "edgecolor": "none", "pad": 0.5}


def draw_picture(picture: Picture, axes: Axes) -> None:
    """Draw *picture* on *axes*, with only the horizontal axis visible."""
    for area in picture.areas:
        colour, hatch = LIGHT[area.colour], HATCH if area.hatched else ""
        if area.dotted:
            hatch = DOTS
        polygons = PolyCollection(area.polygons, facecolor=colour, edgecolor=LIGHT["ink"], hatch=hatch, linewidth=0.0)
        axes.add_collection(polygons, autolim=False)
    for line in picture.lines:
        xs, ys = zip(line.start, line.end, strict=True)
        style = (0, line.dashes) if line.dashes else "solid"
        axes.plot(xs, ys, color=LIGHT[line.colour], linewidth=line.width, linestyle=style)
    for text in picture.texts:
        axes.text(
            *text.at,
            text.text,
            color=LIGHT[text.colour],
            fontsize=text.size,
            ha=text.align,
            va="center" if text.centred else "bottom",
            style="italic" if text.italic else "normal",
            bbox=BACKING if text.backed else None,
        )
    axes.set(xlim=picture.x_limits, ylim=picture.y_limits, yticks=[])
    axes.set_xticks([tick.x for tick in picture.ticks], [tick.label for tick in picture.ticks])
    for tick, label in zip(picture.ticks, axes.get_xticklabels(), strict=True):
        label.set_horizontalalignment(picture.tick_alignment(tick))
    for side in ("top", "left", "right"):
        axes.spines[side].set_visible(False)
    axes.spines["bottom"].set(color=LIGHT["faint"], linewidth=AXIS_WIDTH)
    axes.tick_params(axis="x", colors=LIGHT["faint"], length=TICK_LENGTH)
    axes.grid(axis="x", color=LIGHT["line"], linewidth=GRID_WIDTH)
    axes.set_axisbelow(True)
