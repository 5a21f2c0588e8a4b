"""Embed a figure in a page as SVG whose colours follow the page's light or dark scheme."""

import io
import re
from html import escape

from matplotlib import style

from gxsim.report.charts.canvas import Chart, draw_chart
from gxsim.report.charts.palette import LIGHT

PAGE_STYLE = {
    "svg.fonttype": "none",  # text stays searchable
    "font.size": 9,
    "font.sans-serif": ["DejaVu Sans", "Arial"],
    **dict.fromkeys(("figure.facecolor", "axes.facecolor"), LIGHT["paper"]),
    **dict.fromkeys(("text.color", "axes.labelcolor", "xtick.color", "ytick.color"), LIGHT["ink"]),
    **dict.fromkeys(("axes.edgecolor", "grid.color"), LIGHT["faint"]),
}
NO_METADATA = dict.fromkeys(("Creator", "Date", "Format", "Type"))
VARIABLES = {colour: f"var(--{name},{colour})" for name, colour in LIGHT.items()}


def render_svg(chart: Chart, title: str = "") -> str:
    """Return *chart* as an SVG element. The user's matplotlib settings do not apply, so the bytes are reproducible."""
    file = io.StringIO()
    with style.context(["default", PAGE_STYLE]):
        draw_chart(chart, title).savefig(file, format="svg", metadata=NO_METADATA)
    element = f'<svg role="img" aria-label="{escape(title)}"{file.getvalue().partition("<svg")[2]}'
    return re.sub(r"<[^<>]+>", _adapt_tag, element)


def _adapt_tag(match: re.Match[str]) -> str:
    """Replace the colours in a tag by CSS variables, and drop a group's id, which other figures have too."""
    tag = re.sub(r'^<g id="[^"]*"', "<g", match[0])
    return re.sub(r"#[0-9a-f]{6}\b", lambda colour: VARIABLES.get(colour[0], colour[0]), tag)
