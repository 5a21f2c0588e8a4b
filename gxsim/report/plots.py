"""The pictures of a run: what each shows, as matplotlib figures, and as SVG for a page."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from gxsim.observe.nodes import coverage_at_start
from gxsim.report.charts import (
    LEDGER_QUANTITIES,
    ledger_picture,
    load_picture,
    node_picture,
    place_picture,
    quorum_picture,
    service_picture,
)
from gxsim.report.palette import LIGHT
from gxsim.report.picture_file import drawing
from gxsim.report.pods_over_time import node_pods, places
from gxsim.report.shapes import FONT_SIZE, HATCH_WIDTH, Picture
from gxsim.report.svg_picture import Room, svg_element
from gxsim.report.time_axis import Span, spans
from gxsim.report.unknown import usage_note
from gxsim.study.result import Result

if TYPE_CHECKING:
    from matplotlib.figure import Figure

MOST_NODES, MOST_SERVICES, MOST_PLACES = 10, 24, 40
WIDTH = 480  # of a panel; one unit of the picture is one pixel of a page at its natural size
TITLE, ABOVE, BELOW, SIDE, MARGIN = 70, 24, 32, 6, 62
Draw = Callable[..., Picture]  # result, span, what is shown
STYLE: dict[Any, Any] = {
    "svg.fonttype": "none",
    "font.family": "sans-serif",
    "font.size": FONT_SIZE,
    "hatch.linewidth": HATCH_WIDTH,
    "axes.facecolor": "none",
    "figure.facecolor": "none",
}


@dataclass(frozen=True, slots=True)
class Panel:
    """One picture of a chart: ``draw`` gives it, for axes ``height`` units high, ``margin`` units from the left."""

    title: str
    height: int
    draw: Callable[[], Picture]
    margin: int = SIDE
    is_whole_run: bool = False


@dataclass(frozen=True, slots=True)
class Chart:
    """Panels that share a legend (label, colour, whether hatched); what is no ``overview`` is for a page only."""

    name: str
    title: str
    caption: str
    legend: tuple[tuple[str, str, bool], ...]
    panels: tuple[Panel, ...]
    overview: bool = True


def charts(result: Result) -> list[Chart]:
    """Every chart that has something to show."""
    figures = [build(result) for build in (_nodes, _services, _quorum, _ledger, _load, _places)]
    return [chart for chart in figures if any(panel.height for panel in chart.panels)]


def figure(result: Result) -> Figure:
    """The overview of a run in one figure: a row per chart, its panels side by side."""
    from gxsim.report.notebook import ShownFigure

    rows = [chart for chart in charts(result) if chart.overview]
    heights = [TITLE + ABOVE + max(panel.height for panel in chart.panels) + BELOW for chart in rows]
    width, height = 2 * (WIDTH + SIDE), sum(heights) or TITLE
    with drawing({**STYLE, "figure.facecolor": "white"}):
        drawn = ShownFigure(figsize=(width / 72, height / 72), dpi=72)
        top = height
        for chart, room in zip(rows, heights, strict=True):
            _draw_row(drawn, chart, top, (width, height))
            top -= room
    return drawn


def _draw_row(drawn: Figure, chart: Chart, top: int, size: tuple[int, int]) -> None:
    """One chart with its title and legend; *top* is its upper edge, all in units of the picture."""
    from matplotlib.patches import Patch

    from gxsim.report.figure_picture import HATCH, draw_picture

    width, height = size
    across = 2 * (WIDTH + SIDE) // len(chart.panels)
    drawn.text(SIDE / width, (top - 14) / height, chart.title, fontweight="bold", va="center")
    patches = [
        Patch(label=text, facecolor=LIGHT[c], hatch=HATCH if hatched else "") for text, c, hatched in chart.legend
    ]
    under = (0, (top - 22) / height)
    drawn.legend(handles=patches, loc="upper left", bbox_to_anchor=under, ncols=6, frameon=False, fontsize=12)
    for index, panel in enumerate(chart.panels):
        left, bottom = index * across + panel.margin, top - TITLE - ABOVE - panel.height
        drawn.text(left / width, (top - TITLE + 8) / height, panel.title, color=LIGHT["faint"], va="center")
        inside = (left / width, bottom / height, (across - panel.margin - 2 * SIDE) / width, panel.height / height)
        draw_picture(panel.draw(), drawn.add_axes(inside))


def svg(panel: Panel, name: str, label: str = "") -> str:
    """The picture as an SVG element whose colours are the page's variables; no other of the page has this *name*."""
    bottom = ABOVE + panel.height
    room = Room(WIDTH, bottom + BELOW, panel.margin, WIDTH - SIDE, ABOVE, bottom)
    return svg_element(panel.draw(), room, name, label=label, zooms=panel.is_whole_run)


def _over_time(result: Result, draw: Draw, shown: Sequence[Any], row_height: int) -> tuple[Panel, ...]:
    """A panel for each stretch of time, with a row for each of *shown*."""

    def panel(span: Span) -> Panel:
        is_whole = (span.from_s, span.to_s) == (0, result.timeline.horizon_s)
        return Panel(span.title, row_height * len(shown), lambda: draw(result, span, shown), is_whole_run=is_whole)

    return tuple(panel(span) for span in spans(result))


def _nodes(result: Result) -> Chart:
    legend = (
        ("answers", "answering", False),
        ("answers, created since", "arrived", False),
        ("not Ready yet", "starting", False),
        ("dead, still believed Ready", "bad", True),
        ("down, and known to be", "down", False),
        ("Pending", "waiting", False),
    )
    caption = "Every pod bound to a node counts in its row, also one that is being deleted and waits for its node."
    shown = node_pods(result.timeline, MOST_NODES)
    return Chart("node-chart", "Pods on each node", caption, legend, _over_time(result, node_picture, shown, 80))


def _services(result: Result) -> Chart:
    legend = (
        ("every endpoint", "whole", False),
        ("fewer endpoints", "warn", False),
        ("none", "bad", False),
        ("… and not yet detected", "faint", True),
    )
    touched = [row for row in result.tables["services"].rows() if row["degraded_s"] or row["none_s"]]
    touched.sort(key=lambda row: (-row["none_s"], -row["degraded_s"], row["service"]))
    shown = [row["service"] for row in touched[:MOST_SERVICES]]
    caption = (
        "Services that had fewer answering endpoints than at the start. Upper bar: what truly answers; lower bar: what "
        f"the control plane believes, so where traffic goes.{_left_out(touched, MOST_SERVICES)}"
    )
    panels = _over_time(result, service_picture, shown, 46)
    return Chart("service-chart", "Service availability", caption, legend, panels)


def _places(result: Result) -> Chart:
    legend = (
        ("answers", "answering", False),
        ("answers on another node", "arrived", False),
        ("dead, still believed Ready", "bad", True),
        ("missing, and known to be", "down", False),
    )
    lost_places = places(result.tables["pods"])
    caption = f"Each pod that stopped answering, and those that took its place.{_left_out(lost_places, MOST_PLACES)}"
    panels = _over_time(result, place_picture, lost_places[:MOST_PLACES], 42)
    return Chart("place-chart", "Lost pods", caption, legend, panels, overview=False)


def _left_out(items: Sequence[Any], most: int) -> str:
    return f" {len(items) - most} more are left out." if len(items) > most else ""


def _quorum(result: Result) -> Chart:
    legend = (("members up, with quorum", "answering", False), ("members up, no quorum", "bad", False))
    panels = _over_time(result, quorum_picture, result.quorum, 80)
    return Chart("quorum-chart", "Members of consensus groups", "The dashed line is the majority.", legend, panels)


def _ledger(result: Result) -> Chart:
    legend = (("committed", "answering", False), ("piled up", "warn", False))
    shown = [(series, quantity) for series in result.ledgers for quantity in LEDGER_QUANTITIES]
    caption = "Each row against its own highest value."
    return Chart("ledger-chart", "Ledger over time", caption, legend, _over_time(result, ledger_picture, shown, 80))


def _fullness(load: Mapping[str, Any]) -> float:
    """The larger of the shares of a node's CPU and memory that pods request."""
    return max(load[f"requests_{of}"] / max(load[f"allocatable_{of}"], 1) for of in ("cpu_milli", "memory_bytes"))


def _load(result: Result) -> Chart:
    coverage = coverage_at_start(result.tables["nodes"])
    usage = () if coverage.is_unknown else (("usage", "answering", False),)
    legend = (("requests", "arrived", False), *usage, ("limits", "bad", False))
    caption = f"In percent of what the node can give (100%: the black line). {usage_note(coverage, 'add nothing')}"
    shown = list(dict.fromkeys(result.tables["nodes"].columns["node"]))
    if len(shown) > MOST_NODES:
        caption = f"{caption.strip()} The {MOST_NODES} fullest of {len(shown)} nodes."
        loads = sorted(result.tables["nodes"].rows(), key=_fullness, reverse=True)
        shown = list(dict.fromkeys(load["node"] for load in loads))[:MOST_NODES]

    def panel(title: str, resource: str) -> Panel:
        return Panel(title, 84 * len(shown), lambda: load_picture(result, resource, shown), MARGIN)

    panels = (panel("CPU", "cpu"), panel("Memory", "memory"))
    return Chart("load-chart", "Requests, limits and usage against what nodes offer", caption.strip(), legend, panels)
