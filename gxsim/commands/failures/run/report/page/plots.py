"""The charts of a run: their titles and legends, as a matplotlib figure or as SVG for the page."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from msgspec import Struct

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.node_grids import MAX_NODES, rank_nodes
from gxsim.commands.failures.run.report.page.charts import (
    CONDITION_WORDS,
    CONDITIONS,
    LEDGER_QUANTITIES,
    error_picture,
    ledger_picture,
    load_picture,
    node_picture,
    quorum_picture,
    replica_picture,
    service_picture,
)
from gxsim.commands.failures.run.report.page.pods_over_time import DEAD, failed_replicas, node_pods
from gxsim.report.charts.shapes import Picture
from gxsim.report.charts.svg_picture import Frame, svg_element
from gxsim.report.charts.time_axis import TimeSpan, first_failure_s, spans
from gxsim.report.failures.user_rows import USER_KINDS, UserRow, list_user_rows
from gxsim.report.text.formatting import counted, listed, percent, plural, time_of_day
from gxsim.simulation.dependencies.graph import CHANNEL, service_vertex
from gxsim.simulation.results.health import FAILING, dependent_counts
from gxsim.simulation.results.nodes import NODES, initial_usage_coverage
from gxsim.simulation.results.pods import PODS
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.simulation.results.services import SERVICES, ServiceEndpointsRow
from gxsim.simulation.results.workloads import NODE_LOSSES
from gxsim.util.kernels.quorum import majority
lazy from gxsim.commands.failures.run.report.page.overview import OverviewRow, draw_overview

if TYPE_CHECKING:
    from matplotlib.figure import Figure

MAX_SERVICES, MAX_PODS, MAX_GROUPS, MAX_CHANNELS, MIN_ROWS = 24, 40, 24, 8, 3
MAX_ERROR_ROWS = 12
MAX_TIMELINE_ROWS = 7  # what fits the first screen at 1366 x 768
# Other charts are named after the table that they illustrate.
TIMELINE, PODS_BY_NODE, ERRORS = "timeline", "pods by node", "errors"
WIDTH = 480  # of a panel, in pixels at the natural size of the page
ABOVE, BELOW, SIDE, MARGIN = 24, 32, 6, 62
Draw = Callable[..., Picture]  # result, span, what is shown
MAX_NAMES = 2


class Panel(Struct, frozen=True):
    """One picture of a chart. Its axes are ``height`` pixels high and start ``margin`` pixels from the left."""

    title: str
    height: int
    draw: Callable[[], Picture]
    margin: int = SIDE
    is_whole_run: bool = False


@dataclass(frozen=True, slots=True)
class Chart:
    """Panels that share a legend of (label, colour, is hatched). Only ``overview`` charts appear in the figure.

    ``left_out`` says what the chart omits, and ``table`` names the result table that has it.
    """

    name: str
    title: str
    caption: str
    legend: tuple[tuple[str, str, bool], ...]
    panels: tuple[Panel, ...]
    overview: bool = True
    left_out: str = ""
    table: str = ""


class Extent(NamedTuple):
    """How much of a chart is drawn: a share of its rows, and of the time after the first failure."""

    rows: float = 1.0
    time: float = 1.0

    def limit(self, rows: int) -> int:
        """Scale down the row limit *rows*, to no fewer than ``MIN_ROWS``."""
        return max(MIN_ROWS, int(rows * self.rows))

    def cut_s(self, result: Result) -> float:
        """Return the time in the run at which drawing stops, or inf to draw all of it."""
        first_s = first_failure_s(result) or 0.0
        return first_s + self.time * (result.timeline.horizon_s - first_s) if self.time < 1 else math.inf


EXTENTS = (Extent(), Extent(1 / 2), Extent(1 / 4), *(Extent(1 / 8, 2.0**-halvings) for halvings in range(16)))


def charts(result: Result) -> list[Chart]:
    """Return every chart that has something to show."""
    built = [build(result, Extent()) for build in BUILDERS]
    return [chart for chart in built if any(panel.height for panel in chart.panels)]


def page_charts(result: Result, max_bytes: float) -> list[tuple[Chart, list[str]]]:
    """Return each chart with the SVG of its panels.

    A chart that exceeds *max_bytes* is redrawn with fewer rows, and then over a shorter time.
    """
    drawn = []
    for build in (_timeline, *BUILDERS):
        for extent in EXTENTS:
            chart = build(result, extent)
            label = f"{chart.title}; the values are in the table below"
            images = [svg(panel, f"{chart.name}/{i}", label) for i, panel in enumerate(chart.panels) if panel.height]
            if sum(map(len, images)) <= max_bytes or not any(panel.is_whole_run for panel in chart.panels):
                break
        if extent.time < 1:
            end = time_of_day(extent.cut_s(result), result.case.scenario.clock_s)
            chart = replace(chart, left_out=f"{chart.left_out} The chart ends at {end}.".strip())
        if images:
            drawn.append((chart, images))
    return drawn


def figure(result: Result, title: str = "") -> Figure:
    """Draw the overview of a run: pods per node, Service endpoints, quorums, ledgers and node load.

    Parameters
    ----------
    result
        The result of ``run``.
    title
        Text above the charts.

    Returns
    -------
    matplotlib.figure.Figure

    Examples
    --------
    >>> overview = gxsim.figure(gxsim.run("shop.yaml"), title="Baseline")
    >>> overview.texts[0].get_text()
    'Baseline'
    >>> overview.savefig("overview.png")
    """
    rows = []
    for chart in charts(result):
        if chart.overview:
            is_over_time = any(panel.is_whole_run for panel in chart.panels)
            panels = chart.panels[:1] if is_over_time else chart.panels  # the outage, without the rest of the run
            pictures = {panel.title: panel.draw() for panel in panels}
            height_pt = max(panel.height for panel in chart.panels)
            rows.append(OverviewRow(chart.title, chart.left_out, chart.legend, pictures, height_pt))
    return draw_overview(rows, title, result.case.scenario.began_unix_s)


def svg(panel: Panel, name: str, label: str = "") -> str:
    """Return *panel* as an SVG element that uses the page's colours. *name* must be unique on the page."""
    bottom = ABOVE + panel.height
    frame = Frame(WIDTH, bottom + BELOW, panel.margin, WIDTH - SIDE, ABOVE, bottom)
    return svg_element(panel.draw(), frame, name, label=label, zooms=panel.is_whole_run)


def _over_time(result: Result, draw: Draw, shown: Sequence[Any], row_height: int, extent: Extent) -> tuple[Panel, ...]:
    """Return a panel per time span, in which *draw* plots a row of *row_height* pixels for each of *shown*."""

    def panel(span: TimeSpan) -> Panel:
        is_whole = (span.from_s, span.to_s) == (0, result.timeline.horizon_s)
        return Panel(span.title, row_height * len(shown), lambda: draw(result, span, shown), is_whole_run=is_whole)

    return tuple(panel(span._replace(cut_s=extent.cut_s(result))) for span in spans(result))


def _left_out(shown: int, total: int, which: str) -> str:
    return f"Showing {shown} of {total} {which}." if shown < total else ""


def _nodes(result: Result, extent: Extent) -> Chart:
    """Build the chart of the pods on each node over time."""
    legend = tuple((words, *CONDITIONS[kind]) for kind, words in CONDITION_WORDS.items())
    caption = "The height is the number of pods. Terminating pods count until their node confirms the deletion."
    limit = extent.limit(MAX_NODES)
    shown = node_pods(result.timeline, limit)
    panels = _over_time(result, node_picture, shown, 80 if len(shown) <= MAX_NODES // 2 else 56, extent)
    left_out = _left_out(limit, len(result.timeline.state.nodes), "nodes, those with the most changes")
    title = describe_nodes(result)
    return Chart(PODS_BY_NODE, title, caption, legend, panels, left_out=left_out, table="pods")


def _timeline(result: Result, extent: Extent) -> Chart:
    """Build the chart at the top of the page: users and ledgers, or else the worst Services, or else failed pods."""
    chart = _users(result, extent)
    if not any(panel.height for panel in chart.panels):
        chart = _services(result, extent, MAX_TIMELINE_ROWS)
    if not any(panel.height for panel in chart.panels):
        chart = _failed_pods(result, extent, MAX_TIMELINE_ROWS)
    return replace(chart, name=TIMELINE)


def _services(result: Result, extent: Extent, max_rows: int = MAX_SERVICES) -> Chart:
    """Build the chart of the Services that lose endpoints over time, worst first."""
    legend = (
        ("up", "whole", False),
        ("degraded", "warn", False),
        ("down", "bad", False),
        ("not yet detected", "down", True),
    )
    touched = [row for row in SERVICES.read(result.tables) if row.degraded_s or row.none_s]
    dependants = dependent_counts(FAILING.read(result.tables))
    touched.sort(
        key=lambda row: (
            not row.none_s,
            -dependants[service_vertex(row.service).qualified_name],
            -row.none_s,
            -row.degraded_s,
            row.service,
        )
    )
    shown = [row.service for row in touched[: extent.limit(max_rows)]]
    caption = "The upper bar is the actual state. The lower bar is the EndpointSlices, which route the traffic."
    panels = _over_time(result, service_picture, shown, 42, extent)
    left_out = _left_out(len(shown), len(touched), "Services that lose endpoints")
    title = describe_services(touched)
    return Chart("services", title, caption, legend, panels, left_out=left_out, table="service_intervals")


def _users(result: Result, extent: Extent) -> Chart:
    """Build the chart of the populations, ledgers, hosts and request paths that the run disturbs."""
    rows = list_user_rows(result.impacts, result.errors)
    shown = rows[: extent.limit(MAX_TIMELINE_ROWS)]
    legend = [("succeed", "whole", False), ("fail", "bad", False)]
    if any(row.stalled for row in shown):
        legend.append(("writes may stall", "warn", True))
    has_ledger = any(impact.object.kind == CHANNEL for impact in result.impacts)
    title = describe_users(result, rows, has_ledger=has_ledger)
    caption = "The height is the share that fails, for new connections and without retries."
    panels = _over_time(result, error_picture, shown, 42, extent)
    left_out = _left_out(len(shown), len(rows), "rows")
    return Chart(TIMELINE, title, caption, tuple(legend), panels, overview=False, left_out=left_out, table="impacts")


def _errors(result: Result, extent: Extent) -> Chart:
    """Build the chart of the share of new connections to each Service that fail."""
    legend = (("succeed", "whole", False), ("fail", "bad", False))
    rows = [UserRow(str(ref), errors=series) for ref, series in result.errors.items() if ref.kind not in USER_KINDS]
    shown = rows[: extent.limit(MAX_ERROR_ROWS)]
    caption = "The height is the share that fails, without retries. It includes the errors of required dependencies."
    if len(shown) < len(rows):
        caption += f" {_left_out(len(shown), len(rows), 'objects')}"
    panels = _over_time(result, error_picture, shown, 56, extent)
    return Chart(ERRORS, describe_errors(rows), caption, legend, panels, overview=False)


def _failed_pods(result: Result, extent: Extent, max_rows: int = MAX_PODS) -> Chart:
    """Build the chart that follows each failed pod and its replacements over time."""
    legend = (
        ("serving", "answering", False),
        ("serving on another node", "arrived", False),
        (CONDITION_WORDS[DEAD], "bad", True),
        ("missing", "down", False),
    )
    replicas = failed_replicas(PODS.read(result.tables))
    shown = replicas[: extent.limit(max_rows)]
    caption = "Each row follows a failed pod and its replacements."
    panels = _over_time(result, replica_picture, shown, 42, extent)
    left_out = _left_out(len(shown), len(replicas), "failed pods")
    title = f"{counted(len(replicas), 'replica')} {plural(len(replicas), 'fails', 'fail')}"
    return Chart("pods", title, caption, legend, panels, overview=False, left_out=left_out, table="pods")


def _quorum(result: Result, extent: Extent) -> Chart:
    """Build the chart of how many members of each consensus group are up over time."""
    legend = (("members up, with quorum", "answering", False), ("members up, no quorum", "bad", False))
    groups, limit = result.quorum, extent.limit(MAX_GROUPS)
    shown = groups if len(groups) <= limit else sorted(groups, key=lambda group: group.up.min() / group.voters)[:limit]
    panels = _over_time(result, quorum_picture, shown, 80, extent)
    left_out = _left_out(len(shown), len(groups), "groups")
    title, caption = describe_quorum(groups), "The dashed line is the quorum."
    return Chart("quorum", title, caption, legend, panels, left_out=left_out, table="quorum")


def _ledger(result: Result, extent: Extent) -> Chart:
    """Build the chart of each Fabric channel's commit rate, outbox backlog and p99 commit latency over time."""
    legend = (("committed", "answering", False), ("backlog and delay", "warn", False))
    channels = result.ledgers[: extent.limit(MAX_CHANNELS)]
    shown = [(series, quantity) for series in channels for quantity in LEDGER_QUANTITIES]
    caption = "Each row has its own scale."
    panels = _over_time(result, ledger_picture, shown, 80, extent)
    left_out = _left_out(len(channels), len(result.ledgers), "channels")
    title = describe_ledgers(result)
    return Chart("ledger", title, caption, legend, panels, left_out=left_out, table="ledger")


def _load(result: Result, extent: Extent) -> Chart:
    """Build the chart of the CPU and memory requests, usage and limits of each node."""
    nodes = NODES.read(result.tables)
    legend = [("requests", "arrived", False)]
    if not initial_usage_coverage(nodes).is_unknown:
        legend.append(("usage", "answering", False))
    if any(load.limits_cpu_milli or load.limits_memory_bytes for load in nodes):
        legend.append(("limits", "bad", False))
    ranked = rank_nodes(nodes)
    sized = {row.node for row in nodes if row.allocatable_cpu_milli is not None}
    shown = [name for name in ranked.shown if name in sized]

    def panel(title: str, resource: str) -> Panel:
        return Panel(title, 84 * len(shown), lambda: load_picture(result, resource, shown), MARGIN)

    panels = (panel("CPU", "cpu"), panel("Memory", "memory"))
    left_out = _left_out(len(shown), len(result.timeline.state.nodes), "nodes")
    caption = "The solid line is 100% of allocatable."
    title = describe_node_load(result)
    return Chart("nodes", title, caption, tuple(legend), panels, left_out=left_out, table="nodes")


BUILDERS = (_nodes, _services, _errors, _quorum, _ledger, _load, _failed_pods)


def describe_users(result: Result, rows: Sequence[UserRow], *, has_ledger: bool) -> str:
    """Say between which times the requests and writes of *rows* fail."""
    periods_s: list[tuple[float, float]] = []
    for row in rows:
        periods_s += [*row.down, *row.stalled]
        if row.errors:
            periods_s += [(segment.from_s, segment.to_s) for segment in row.errors.segments]
    subject = "User requests or ledger writes" if has_ledger else "User requests"
    if not periods_s:
        return subject
    verb = "fail" if any(row.down or row.errors for row in rows) else "may stall"
    first_s, last_s = min(from_s for from_s, _ in periods_s), max(to_s for _, to_s in periods_s)
    clock_s = result.case.scenario.clock_s
    end = "the end of the run" if last_s >= result.timeline.horizon_s else time_of_day(last_s, clock_s)
    return f"{subject} {verb} between {time_of_day(first_s, clock_s)} and {end}"


def describe_services(services: Sequence[ServiceEndpointsRow]) -> str:
    """Count the *services*, which are rows of the table ``services``, that lose all or some of their endpoints."""
    down = sum(1 for service in services if service.none_s)
    degraded = len(services) - down
    if not down:
        return f"{counted(degraded, 'Service')} {plural(degraded, 'loses', 'lose')} some endpoints"
    text = f"{counted(down, 'Service')} {plural(down, 'loses', 'lose')} all endpoints"
    return f"{text}, and {degraded} {plural(degraded, 'loses', 'lose')} some" if degraded else text


def describe_errors(rows: Sequence[UserRow]) -> str:
    """Name the object of *rows* with the highest share of failed connections."""
    peaks = {row.label: row.errors.peak for row in rows if row.errors}
    label = max(peaks, key=peaks.__getitem__, default="")
    return f"Up to {percent(100 * peaks.get(label, 0))} of new connections to {label} fail"


def describe_nodes(result: Result) -> str:
    """Say which nodes and how many pods fail."""
    nodes = list(dict.fromkeys(failure.node for failure in NODE_LOSSES.read(result.tables)))
    if nodes:
        return f"{listed(nodes, MAX_NAMES)} {plural(len(nodes), 'goes', 'go')} down"
    return "No node goes down"


def describe_quorum(groups: Sequence[QuorumSeries]) -> str:
    """Name the *groups* that have too few members up at some time."""
    if names := [group.name for group in groups if group.up.min() < majority(group.voters)]:
        return f"Too few members are up for a quorum in {listed(names, MAX_NAMES)}"
    return "Every consensus group has a majority of its members up"


def describe_ledgers(result: Result) -> str:
    """Name the channel with the largest backlog."""
    worst = max(result.ledgers, key=lambda series: series.most_outbox.max(), default=None)
    if worst is None or worst.most_outbox.max() < 1:
        return "No channel builds up a backlog"
    return f"The backlog of channel {worst.name} peaks at {counted(round(worst.most_outbox.max()), 'command')}"


def describe_node_load(result: Result) -> str:
    """Name the node and the resource of which the highest share is requested."""
    shares = []
    for row in NODES.read(result.tables):
        for resource, load in (("CPU", row.cpu), ("memory", row.memory)):
            if load.allocatable:
                shares.append((100 * load.requests / load.allocatable, resource, row.node))
    if not shares:
        return "No node has allocatable CPU or memory"
    share, resource, node = max(shares)
    return f"Requests reach {percent(share)} of the {resource} of {node}"
