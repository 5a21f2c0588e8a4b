"""Draw the dependency graph as a picture or in the DOT language, with dependencies to the right."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import fmean
from textwrap import shorten
from typing import Any, Literal, NamedTuple

import networkx as nx
lazy from matplotlib.axes import Axes
lazy from matplotlib.lines import Line2D
lazy from matplotlib.patches import Patch, PathPatch, Rectangle
lazy from matplotlib.path import Path

from gxsim.commands.traffic.graph.graph import GraphAnswer
from gxsim.commands.traffic.graph.report.screen import graph_headline
from gxsim.errors import Argument, ScenarioError
from gxsim.model.spec.dependencies import ALIVE, ASYNCHRONOUS, DEGRADES, READY, START, TELEMETRY
from gxsim.report.charts.palette import LIGHT
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.text.printable import printable_line
from gxsim.simulation.dependencies.graph import FROM_OBJECTS, HOST_KINDS, INFERRED, PATH, SERVICE, UNKNOWN, Vertex
from gxsim.util.grouping import group_by
lazy from gxsim.report.charts.canvas import ShownFigure

MAX_BOXES, MAX_LETTERS = 400, 34
MAX_ISOLATED = 15  # more boxes without an arrow would bury the graph
WIDTH, HEIGHT, COLUMN, ROW, LANE = 2.3, 0.4, 3.1, 0.52, 0.12  # inches: a box, the grid, a lane for a passing arrow
SWEEPS = 4  # of the barycentre method (Sugiyama, Tagawa and Toda 1981)
COLOURS = {
    **dict.fromkeys((START, READY, ALIVE), "bad"),
    **dict.fromkeys((DEGRADES, ASYNCHRONOUS), "good"),
    TELEMETRY: "line",
}
LEGEND = {
    "answering": "needed to answer",
    "bad": "needed to start or stay Ready",
    "good": "optional or asynchronous",
    "line": "telemetry",
}
UNKNOWN_FILL = LIGHT["starting"]
Point = tuple[float, float]


class Box(NamedTuple):
    """The label and fill colour of one object."""

    name: str
    detail: str
    fill: str


class Arrow(NamedTuple):
    source: Vertex
    target: Vertex
    kind: str
    inferred: bool

    @property
    def colour(self) -> str:
        return LIGHT[COLOURS.get(self.kind, "answering")]

    @property
    def line_style(self) -> Literal["--", "-"]:
        return "--" if self.inferred else "-"


@dataclass(frozen=True, slots=True)
class Drawing:
    """The content of the graph, independent of the output format."""

    title: str
    boxes: Mapping[Vertex, Box]
    arrows: Sequence[Arrow]


def build_drawing(answer: GraphAnswer, *, verbose: bool = False) -> Drawing:
    """Build the boxes and arrows for *answer*. A Service with one workload shares its box.

    *verbose* adds separate Services, request paths, telemetry, and implicit dependencies such as volumes.
    """
    backends = answer.graph.backends
    shared = (
        {} if verbose else {service: workloads[0] for service, workloads in backends.items() if len(workloads) == 1}
    )
    edges = [e for e in answer.edges if verbose or (e.origin != FROM_OBJECTS and e.source.kind != PATH)]
    removed = answer.graph.restrictions.removed
    edges = [edge for edge in edges if (verbose or edge.kind != TELEMETRY) and edge not in removed]
    arrows = [
        Arrow(shared.get(e.source, e.source), shared.get(e.target, e.target), e.kind, e.origin == INFERRED)
        for e in edges
    ]
    services = [] if verbose else [arrow.target for arrow in arrows if arrow.target.kind == SERVICE]
    arrows += [Arrow(service, backend, "", False) for service in services for backend in backends.get(service, ())]
    arrows = [arrow for arrow in dict.fromkeys(arrows) if arrow.source != arrow.target]
    vertices = dict.fromkeys([*(vertex for arrow in arrows for vertex in arrow[:2]), *answer.known])
    shows_namespace = len({vertex.namespace for vertex in vertices} - {""}) > 1
    boxes = {
        vertex: _box(vertex, answer.graph.known.get(vertex, ""), shows_namespace=shows_namespace) for vertex in vertices
    }
    return Drawing(graph_headline(answer).removesuffix("."), boxes, arrows)


def _box(vertex: Vertex, needs: str, *, shows_namespace: bool) -> Box:
    """Build the box for *vertex*. *needs* says how its dependencies are known, and selects the fill colour."""
    detail = f"{vertex.kind} in {vertex.namespace}" if shows_namespace and vertex.namespace else vertex.kind
    if needs:
        fill = UNKNOWN_FILL if needs == UNKNOWN else LIGHT["whole"]
    else:
        fill = LIGHT["paper" if vertex.kind in HOST_KINDS else "line"]
    return Box(printable_line(vertex.name), printable_line(detail), fill)


# ---- DOT ------------------------------------------------------------------------------------------------------------


def dot_lines(drawing: Drawing) -> Iterator[str]:
    """Yield *drawing* for Graphviz (graphviz.org/doc/info/lang.html)."""
    yield "digraph dependencies {"
    yield f"  graph [rankdir=LR, labelloc=t, label={_quoted(drawing.title)}];"
    yield '  node [shape=box, style="rounded,filled"];'
    for vertex, box in drawing.boxes.items():
        yield f'  {_quoted(vertex.qualified_name)} [label={_quoted(box.name, box.detail)}, fillcolor="{box.fill}"];'
    for arrow in drawing.arrows:
        style = f'label={_quoted(arrow.kind)}, color="{arrow.colour}", style={"dashed" if arrow.inferred else "solid"}'
        yield f"  {_quoted(arrow.source.qualified_name)} -> {_quoted(arrow.target.qualified_name)} [{style}];"
    yield "}"


def _quoted(*lines: str) -> str:
    """Quote *lines* as one DOT string. Graphviz expands HTML entities in every label."""
    escaped = (printable_line(line).replace("\\", "\\\\").replace('"', '\\"').replace("&", "&amp;") for line in lines)
    return '"' + "\\n".join(escaped) + '"'


# ---- picture --------------------------------------------------------------------------------------------------------


def figure(drawing: Drawing) -> ShownFigure:
    """Draw the graph. Raises ScenarioError if it has too many boxes to be legible."""
    drawing, omitted = _drop_isolated(drawing)
    if len(drawing.boxes) > MAX_BOXES:
        problem = f"{len(drawing.boxes)} objects are too many to draw (limit: {MAX_BOXES})"
        raise ScenarioError(Argument("plot", ""), f"{problem}; choose a namespace with -n, or use -o dot")
    places, routes = _layout(drawing)
    width = max((x for x, _ in places.values()), default=0.0) + WIDTH + 0.4
    width, height = max(width, 9.0), max((y for _, y in places.values()), default=0.0) + (1.55 if omitted else 1.3)
    drawn = ShownFigure(figsize=(width, height), facecolor=LIGHT["paper"])
    axes = drawn.add_axes((0, 0, 1, 1), xlim=(-0.2, width - 0.2), ylim=(height - 0.9, -0.9))
    axes.set_axis_off()
    axes.text(0, -0.65, drawing.title, fontsize=11, color=LIGHT["ink"])
    axes.text(0, height - 1.0, omitted, fontsize=8, color=LIGHT["ink"])
    _legend(axes, drawing)
    # Draw each segment once, because overlapping dashes look solid. Dependencies that block pods go on top.
    arrows = sorted(drawing.arrows, key=lambda arrow: (arrow.kind != TELEMETRY, arrow.kind in (START, READY, ALIVE)))
    pieces = {(*piece, a.colour, a.inferred): a for a in arrows for piece in pairwise(routes[a])}
    for (start, end, *_), arrow in pieces.items():
        _draw_piece(axes, arrow, places[start], places[end], is_last=end == arrow.target)
    for lane, arrow in {stop: routed for routed in arrows for stop in routes[routed][1:-1]}.items():
        x, y = places[lane]
        axes.plot((x - 0.05, x + WIDTH), (y, y), color=arrow.colour, linestyle=arrow.line_style, linewidth=1)
    for vertex, box in drawing.boxes.items():
        _draw_box(axes, box, places[vertex])
    return drawn


def _drop_isolated(drawing: Drawing) -> tuple[Drawing, str]:
    """Remove the boxes without an arrow if there are many, and return a sentence that counts them."""
    connected = {vertex for arrow in drawing.arrows for vertex in arrow[:2]}
    isolated = [box for vertex, box in drawing.boxes.items() if vertex not in connected]
    if len(isolated) <= MAX_ISOLATED:
        return drawing, ""
    sentence = f"Not shown: {len(isolated)} workloads without an arrow."
    if unknown := sum(box.fill == UNKNOWN_FILL for box in isolated):
        sentence += f" The dependencies of {unknown} of them are unknown."
    boxes = {vertex: box for vertex, box in drawing.boxes.items() if vertex in connected}
    return replace(drawing, boxes=boxes), sentence


def _layout(drawing: Drawing) -> tuple[dict[Hashable, Point], dict[Arrow, list[Hashable]]]:
    """Return the left midpoint of each box and lane, and the waypoints of each arrow.

    A lane carries arrows past a column. Connected components are stacked, with isolated boxes below them.
    """
    links: Any = nx.DiGraph([arrow[:2] for arrow in drawing.arrows])
    columns = _columns(links)
    routes: dict[Arrow, list[Hashable]] = {}
    passing: Any = nx.Graph()
    for arrow in drawing.arrows:
        first, last = columns[arrow.source], columns[arrow.target]
        lanes = {(arrow.target, arrow.colour, arrow.inferred, column): column for column in range(first + 1, last)}
        columns.update(lanes.items())
        routes[arrow] = [arrow.source, *lanes, arrow.target]
        passing.add_edges_from(pairwise(routes[arrow]))
    places: dict[Hashable, Point] = {}
    top, order = 0.0, {stop: index for index, stop in enumerate(passing)}
    for part in sorted(nx.connected_components(passing), key=len, reverse=True):
        heights = _heights(sorted(part, key=order.__getitem__), columns, passing)
        places |= {stop: (columns[stop] * COLUMN, top + y) for stop, y in heights.items()}
        top += max(heights.values()) + ROW + 0.15
    across = max(3, int((max(columns.values(), default=0) * COLUMN) // (WIDTH + 0.15)) + 1)
    for index, vertex in enumerate(vertex for vertex in drawing.boxes if vertex not in columns):
        places[vertex] = index % across * (WIDTH + 0.15), top + index // across * ROW
    return places, routes


def _columns(links: Any) -> dict[Hashable, int]:
    """Place each vertex to the right of its dependants. The vertices of a cycle share a column."""
    cycles = nx.condensation(links)
    columns = {cycle: column for column, layer in enumerate(nx.topological_generations(cycles)) for cycle in layer}
    for cycle in reversed(list(nx.topological_sort(cycles))):
        if cycles.out_degree(cycle) > cycles.in_degree(cycle):  # moving right shortens its arrows
            columns[cycle] = min(columns[needed] for needed in cycles[cycle]) - 1
    return {vertex: columns[cycles.graph["mapping"][vertex]] for vertex in links}


def _heights(stops: Sequence[Hashable], columns: Mapping[Hashable, int], passing: Any) -> dict[Hashable, float]:
    """Return the vertical offset of each box and arrow waypoint in *stops*.

    Each column is ordered by the mean offset of its members' neighbours in the graph *passing*.
    """
    by_column = group_by(stops, columns.__getitem__)
    heights = dict.fromkeys(stops, 0.0)
    for sweep in range(2 * SWEEPS + 1):
        for column in sorted(by_column, reverse=bool(sweep % 2)):
            wanted = {stop: fmean(heights[other] for other in passing[stop]) for stop in by_column[column]}
            by_column[column].sort(key=wanted.__getitem__)
            spans = [ROW if isinstance(stop, Vertex) else LANE for stop in by_column[column]]
            y = -sum(spans) / 2
            for stop, span in zip(by_column[column], spans, strict=True):
                heights[stop], y = y + span / 2, y + span
    top = min(heights.values())
    return {stop: y - top for stop, y in heights.items()}


def _draw_piece(axes: Axes, arrow: Arrow, start: Point, end: Point, *, is_last: bool) -> None:
    """Draw the segment of *arrow* between two adjacent columns."""
    (x, y), left = end, start[0] + WIDTH
    is_beside = start[0] == x  # in a cycle: out to the right, and back
    middle = left + 0.5 if is_beside else (left + x) / 2
    points = [(left, start[1]), (middle, start[1]), (middle, y), (left + 0.05 if is_beside else x - 0.05, y)]
    path = Path(points, [Path.MOVETO, Path.CURVE4, Path.CURVE4, Path.CURVE4])
    axes.add_artist(PathPatch(path, fill=False, color=arrow.colour, linestyle=arrow.line_style))
    if is_last:
        axes.plot(*points[-1], marker="<" if is_beside else ">", markersize=5, color=arrow.colour)


def _draw_box(axes: Axes, box: Box, place: Point) -> None:
    x, y = place
    axes.add_artist(
        Rectangle((x, y - HEIGHT / 2), WIDTH, HEIGHT, facecolor=box.fill, edgecolor=LIGHT["faint"], lw=0.6, zorder=3)
    )
    name, detail = shorten_labels([box.name], MAX_LETTERS)[0], shorten(box.detail, MAX_LETTERS + 8, placeholder="…")
    axes.text(x + 0.07, y - 0.01, name, fontsize=8, color=LIGHT["ink"], zorder=4)
    axes.text(x + 0.07, y + 0.14, detail, fontsize=6.5, color=LIGHT["ink"], zorder=4)


def _legend(axes: Axes, drawing: Drawing) -> None:
    used = {arrow.colour for arrow in drawing.arrows}
    handles: list[Any] = [Line2D([], [], color=LIGHT[c], label=text) for c, text in LEGEND.items() if LIGHT[c] in used]
    if any(arrow.inferred for arrow in drawing.arrows):
        handles.append(Line2D([], [], color=LIGHT["faint"], linestyle="--", label="inferred"))
    if any(box.fill == UNKNOWN_FILL for box in drawing.boxes.values()):
        handles.append(Patch(facecolor=UNKNOWN_FILL, label="dependencies unknown"))
    if not handles:
        return
    place = {"bbox_to_anchor": (0, -0.42), "bbox_transform": axes.transData, "borderaxespad": 0, "borderpad": 0}
    axes.legend(handles=handles, loc="center left", ncols=len(handles), frameon=False, fontsize=8, **place)
