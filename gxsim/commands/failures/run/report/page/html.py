"""The page of a run: one offline HTML file with verdict, tiles and timeline first, and collapsed details."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import accumulate
from typing import Any, NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.lost_data import find_pvcs_without_pv
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.lose.report.screen import lose_answer
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.quorum.report import tables as quorum
from gxsim.commands.failures.run.report.cells import duration_cell, time_cell, time_column
from gxsim.commands.failures.run.report.expectations import describe_expectations
from gxsim.commands.failures.run.report.node_grids import is_down_from_start
from gxsim.commands.failures.run.report.page.dashboards import dashboard_section
from gxsim.commands.failures.run.report.page.placement_map import placement
from gxsim.commands.failures.run.report.page.plots import ERRORS, PODS_BY_NODE, TIMELINE, Chart, page_charts
from gxsim.commands.failures.run.report.screen import summary_answer
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.commands.failures.run.report.workload_grids import POD_TONES
from gxsim.kube.state import PENDING
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import Table
from gxsim.report.charts.time_axis import STEPS_S, all_marks, zoom_spans
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.faults import describe_faults
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.outline import build_outline
from gxsim.report.common.ranges import of_first_run
from gxsim.report.common.recorded import recorded_lines
from gxsim.report.common.unknown import NO_VALUE, UNKNOWN_CELL, why_data_is_unknown
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.page_blocks import ListedBlock, list_first_steps
from gxsim.report.page.templating import Tile, page_context, render_page
from gxsim.report.text.formatting import approximate_duration, counted, duration, percent, plural
from gxsim.report.text.grid import Cell, Grid, Heading, drop_constant_columns, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.events import EVENTS
from gxsim.simulation.results.incident.timeline import INCIDENT, INCIDENT_OBJECTS, IncidentObjectRow
from gxsim.simulation.results.nodes import DOCUMENTED_LOAD
from gxsim.simulation.results.placement import PLACEMENT
from gxsim.simulation.results.pods import PODS
from gxsim.simulation.results.volumes import VOLUMES
from gxsim.simulation.results.workloads import NODE_LOSSES, WORKLOADS
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import combine

MAX_BYTES = 1_000_000  # so that the page can be sent by mail
SCALES = (1, 0.7, 0.5, 0.3, 0.2, 0.1, 0.05)  # of the limits below; the first that fits MAX_BYTES is used
MAX_ROWS, MAX_MARKS, MAX_CHART_BYTES, MAX_DASHBOARD_BYTES = 300, 1000, 200_000, 400_000

IMPACT, PODS_AND_NODES = "Impact", "Pods and nodes"
# The groups of collapsed tables, each with the beginnings of its tables' names. IMPACT also takes any other table.
GROUPS: dict[str, tuple[str, ...]] = {
    IMPACT: (),
    "Timeline": ("faults", "incident", "events", "returns", "node_losses", "races"),
    PODS_AND_NODES: ("pod", "workloads", "node", "headroom", "scal", "new_nodes", "pool", "jobs", "cron_jobs", "evict"),
    "Requests and connections": (
        *("path", "request", "traffic", "latency", "load_latency", "stations", "saturation", "waterfall", "delays"),
        *("connections", "refused_connections", "denied_calls", "network"),
    ),
    "Quorum and data": (
        *("quorum", "consensus", "leaders", "write_gaps", "round_trips", "ledger", "lags"),
        *("volumes", "data_at_risk", "disks", "full_disks"),
    ),
    "Input and assumptions": ("assumptions", "notes", "placement", "documented_load", "tables"),
}
NOTE_WIDTH = 48  # characters in the two lines of a tile
MIN_PENDING_S = 60.0  # every new pod is Pending for a moment


class Drawing(NamedTuple):
    """A chart with the SVG of each of its panels."""

    chart: Chart
    images: list[str]


class RunPageSection(NamedTuple):
    """A collapsed table, with the chart that illustrates it and the file that has all its rows."""

    grid: Grid
    drawing: Drawing | None
    source: str


def render(result: Result, loss: LossAnswer | None = None) -> str:
    """Return the page. A large result is cut to ``MAX_BYTES``, and the page says where.

    If *result* is the run of a *loss*, the page opens with the verdict, root causes and fixes of ``gxsim lose``.
    """
    summary, scenario = RunSummary(result, result.namespace), result.case.scenario
    answer = summary_answer(summary, with_fixes=loss is None)
    answer = replace(
        answer, foot=replace(answer.foot, checked=[*map(Essential, recorded_lines(scenario))], next_step=None)
    )
    answer = _explain_gaps_portably(answer) if loss is None else _as_loss(answer, loss)
    picture = draw_causes(loss.judged) if loss is not None and loss.judged else None
    context: dict[str, Any] = page_context(answer) | {"picture": picture}
    if picture:  # it stands for the causes, so the fixes follow it at once
        context["first_steps"] = list_first_steps(map(ListedBlock, build_outline(answer).blocks))
    is_until_repair = loss is not None and loss.duration_s is None
    details = [grid for grid in context.pop("details") if grid.name != "recorded"]
    details += map(drop_constant_columns, page_details(result))
    context |= {
        "name": scenario.name,
        "question": scenario.question or scenario.name,
        "faults": describe_faults(result)
        if loss is None
        else f"Simulated {duration(scenario.horizon_s - loss.lost_s)}.",
        "expectations": describe_expectations(result),
        "passed": result.passed,
        "tiles": tiles(summary, is_until_repair=is_until_repair),
        "seed": result.seed,
        "digests": sorted(result.case.digests.items()),
    }
    dashboards = dashboard_section(result)
    for scale in SCALES:
        context["dashboards"] = dashboards.within(MAX_DASHBOARD_BYTES * scale)
        page = render_page("run.html.j2", **context, **_scaled_context(result, details, scale))
        if len(page.encode()) < MAX_BYTES:
            break
    return page


def _explain_gaps_portably(answer: Answer) -> Answer:
    """Add the gaps to *answer*, with file names that do not depend on the working directory."""
    return explain_gaps(replace(answer, beginning=answer.beginning and answer.beginning.with_portable_paths()))


def _as_loss(answer: Answer, loss: LossAnswer) -> Answer:
    """Return the summary of *loss* with the details of its run."""
    summary = _explain_gaps_portably(lose_answer(loss))
    return replace(
        summary,
        foot=replace(summary.foot, next_step=None),
        details=answer.details,
        beginning=answer.beginning,
        about=answer.about,
    )


def _scaled_context(result: Result, details: Sequence[Grid], scale: float) -> dict[str, Any]:
    """Return the parts that grow with the cluster and the run, within *scale* times their limits."""
    marks = all_marks(result)
    drawings = {chart.name: Drawing(chart, images) for chart, images in page_charts(result, MAX_CHART_BYTES * scale)}
    return {
        "axis": {
            "start_s": result.case.scenario.clock_s,
            "horizon_s": result.timeline.horizon_s,
            "spans": [(span.title, span.from_s, span.to_s) for span in zoom_spans(result)],
            "marks": marks[: int(MAX_MARKS * scale)],
            "all_marks": len(marks),
            "steps_s": STEPS_S,
        },
        "timeline": drawings.get(TIMELINE),
        "error_chart": drawings.get(ERRORS),
        "node_chart": drawings.get(PODS_BY_NODE),
        "placement": placement(result, scale),
        "groups": _group_sections(_sections(result, details, drawings)),
        "map_group": PODS_AND_NODES,
        "max_rows": int(MAX_ROWS * scale),
    }


def _group_sections(sections: Sequence[RunPageSection]) -> dict[str, list[RunPageSection]]:
    """Sort *sections* into ``GROUPS`` and drop the empty ones. The group with the map of the pods always stays."""
    groups: dict[str, list[RunPageSection]] = {title: [] for title in GROUPS}
    for section in sections:
        titles = (title for title, prefixes in GROUPS.items() if section.grid.name.startswith(prefixes))
        groups[next(titles, IMPACT)].append(section)
    return {title: members for title, members in groups.items() if members or title == PODS_AND_NODES}


def _sections(result: Result, details: Sequence[Grid], drawings: Mapping[str, Drawing]) -> list[RunPageSection]:
    """Attach each chart to the first table that has its name."""
    unused = dict(drawings)
    return [
        RunPageSection(
            grid,
            unused.pop(grid.name, None),
            f"tables/{grid.name}.csv" if grid.name in result.tables else "result.json",
        )
        for grid in details
    ]


def tiles(summary: RunSummary, *, is_until_repair: bool = False) -> list[Tile]:
    """Return the headline metrics of the first run for the page.

    With *is_until_repair*, an outage that outlasts the run reads "until repair" instead of "ongoing".
    """
    longest = _longest_outage(summary, is_until_repair=is_until_repair)
    return [_services_down(summary), longest, _detection(summary), _pending(summary), _data_loss(summary)]


def _names(summary: RunSummary, impacts: list[Impact]) -> str:
    return list_whole_names(list(dict.fromkeys(map(summary.title, impacts))), NOTE_WIDTH)


def _services_down(summary: RunSummary) -> Tile:
    """Build the summary tile that counts the Services that go down in the run."""
    title, down = "Services down", summary.services_down
    value = f"{len(down)} of {summary.service_count}"
    if down:
        return Tile(title, value, _names(summary, down), "bad")
    services = [impact for impact in summary.impacts if impact.object.kind == SERVICE]
    if others := [impact for impact in services if impact.verdict is not Verdict.OK and not impact.is_preexisting]:
        effect = summary.describe(others[0]).outcome
        return Tile(title, value, f"{effect}: {_names(summary, others[:1])}", "warn")
    already = sum(impact.is_preexisting for impact in services)
    note = f"{already} more {plural(already, 'was', 'were')} already down" if already else "at any time"
    if summary.ongoing and already:
        return Tile(title, value, note, "bad")
    return Tile(title, value, note, "good" if summary.service_count else "")


def _longest_outage(summary: RunSummary, *, is_until_repair: bool) -> Tile:
    """Build the summary tile with the longest outage.

    A permanent outage reads ``until repair`` if *is_until_repair*, and otherwise ``ongoing`` with its downtime so far.
    """
    title = "Longest outage"
    if not summary.outages:
        if summary.result.verdict >= Verdict.OUTAGE or summary.result.verdict is Verdict.UNKNOWN:
            return Tile(title, "–", "see the table below")
        return Tile(title, "none", "nothing goes down", "good")
    worst = max(summary.outages, key=lambda item: (item.verdict, round(item.observed_s), not item.dependency))
    downtime = approximate_duration(worst.observed_s)
    if worst.verdict is Verdict.PERMANENT_OUTAGE:
        if is_until_repair:
            return Tile(title, "until repair", summary.title(worst), "bad")
        return Tile(title, "ongoing", f"{summary.title(worst)}, {downtime} so far", "bad")
    return Tile(title, downtime, summary.title(worst), "bad")


def _detection(summary: RunSummary) -> Tile:
    """Build the tile with the longest time to detect a failed node, or else a dead pod."""
    title, result = "Detected after", summary.result
    failures = [item for item in NODE_LOSSES.read(result.tables) if not is_down_from_start(result, item)]
    if undetected := [item.node for item in failures if item.noticed_s is None]:
        return Tile(title, "not detected", f"failure of {list_whole_names(undetected, NOTE_WIDTH)}", "warn")
    if detected := [(item.noticed_s - item.lost_s, item.node) for item in failures if item.noticed_s is not None]:
        delay_s, node = max(detected)
        return Tile(title, approximate_duration(delay_s), f"{node} is marked NotReady")
    delays = [(pod.undetected_s, pod.workload) for pod in PODS.read(result.tables) if pod.undetected_s]
    if not delays:
        return Tile(title, "–", "no failure goes undetected")
    delay_s, workload = max(delays)
    return Tile(title, approximate_duration(delay_s), f"a dead pod of {summary.short_name(workload)} stays Ready")


def _pending(summary: RunSummary) -> Tile:
    """Build the tile that counts the pods that are Pending at the end of the run."""
    title, workloads = "Pods Pending at the end", WORKLOADS.read(summary.result.tables)
    if pending := {summary.short_name(item.workload): item.pending for item in workloads if item.pending}:
        return Tile(title, str(sum(pending.values())), list_whole_names(list(pending), NOTE_WIDTH), "bad")
    if peak := _peak_pending(summary.result):
        return Tile(title, "0", f"up to {peak} earlier, for over a minute", "warn")
    return Tile(title, "0", "every pod has a node", "good")


def _peak_pending(result: Result) -> int:
    """Return the most pods at once that are Pending for longer than ``MIN_PENDING_S``, but not at the end."""
    changes = [result.timeline.changes(name) for name in ("pod_exists", "pod_node")]
    times_s, pods, values = combine([(series.times_s, series.rows, series.values) for series in changes], [0, PENDING])
    are_pending = (values[:, 0] > 0) & (values[:, 1] == PENDING)
    since_s, steps = dict[int, float](), list[tuple[float, int]]()
    for time_s, pod, is_pending in zip(times_s.tolist(), pods.tolist(), are_pending.tolist(), strict=True):
        if is_pending:
            since_s.setdefault(pod, time_s)
        elif time_s - (from_s := since_s.pop(pod, time_s)) > MIN_PENDING_S:
            steps += [(from_s, 1), (time_s, -1)]
    return max(accumulate(step for _, step in sorted(steps)), default=0)


def _data_loss(summary: RunSummary) -> Tile:
    title, result = "Data loss", summary.result
    if lost := [impact for impact in summary.caused if impact.effect is Effect.DATA_LOST]:
        return Tile(title, counted(len(lost), "store"), _names(summary, lost), "bad")
    if copies := [impact for impact in summary.caused if impact.effect is Effect.COPY_LOST]:
        return Tile(title, counted(len(copies), "replica"), _names(summary, copies), "warn")
    if emptied := [impact for impact in summary.caused if impact.effect is Effect.STARTS_EMPTY]:
        count = len({impact.name for impact in emptied})
        return Tile(title, counted(count, "workload"), f"emptyDir: {_names(summary, emptied)}", "warn")
    if moved := [impact for impact in summary.caused if impact.effect is Effect.LEAVES_FILES]:
        return Tile(title, "left behind", f"hostPath: {_names(summary, moved)}", "warn")
    claims = find_pvcs_without_pv(result.state, result.case.cluster, sorted(_find_pods_on_failed_nodes(result)))
    if why := why_data_is_unknown(result.state, len(claims)):
        return Tile(title, UNKNOWN, why, "warn")
    if unreachable := sum(volume.unreachable_s > 0 for volume in VOLUMES.read(summary.result.tables)):
        return Tile(title, "none", f"if the disks survive; {counted(unreachable, 'volume')} unreachable", "warn")
    return Tile(title, "none", "no volume is lost", "good")


def _find_pods_on_failed_nodes(result: Result) -> set[int]:
    """Return the rows of the pods that were on a node when it failed."""
    timeline, pods = result.timeline, set[int]()
    for failure in NODE_LOSSES.read(result.tables):
        is_on_node = timeline.at("pod_node", failure.lost_s) == result.state.node_index[failure.node]
        pods.update(np.flatnonzero(is_on_node & (timeline.at("pod_exists", failure.lost_s) > 0)).tolist())
    return pods


def page_details(result: Result) -> list[Grid]:
    """Return the tables that have rows."""
    grids = [
        *(of_first_run(build(result), result.runs) for build in (_each_pod, _timeline_objects, _events)),
        quorum.round_trip_grid(result.tables),
        quorum.subsets_grid(result.tables, "nodes"),
        quorum.subsets_grid(result.tables, "members"),
        _placement(result),
        _documented_load(result),
        _catalogue(result),
    ]
    return [grid for grid in grids if grid.rows]


def _each_pod(result: Result) -> Grid:
    """Tabulate when each failed pod was detected, deleted and replaced."""
    fates = PODS.read(result.tables)
    return draw_table(
        PODS.build(fates),
        "Each failed pod",
        "pod",
        "node",
        ("lost_s", lambda fate: time_cell(fate.lost_s, result)),
        time_column("Not Ready", fates, lambda fate: fate.noticed_s, result),
        time_column("Deleted", fates, lambda fate: fate.evicted_s, result),
        ("successor", lambda fate: fate.successor if fate.successor != fate.pod else "same name"),
        ("successor_node", lambda fate: fate.successor_node or NO_VALUE),
        time_column("Scheduled", fates, lambda fate: fate.bound_s, result),
        time_column("Serving", fates, lambda fate: fate.serving_s, result),
        ("without_s", lambda fate: duration_cell(fate.without_s)),
        ("outcome", lambda fate: Cell(fate.outcome, POD_TONES.get(fate.outcome, ""))),
    )


def _timeline_objects(result: Result) -> Grid:
    """Tabulate the timeline with one row per affected object."""
    entries = {entry.entry: entry for entry in INCIDENT.read(result.tables)}
    objects: Table[IncidentObjectRow] = result.tables[INCIDENT_OBJECTS.name]
    return draw_table(
        objects,
        "Timeline by object",
        (Heading("Time", numeric=True), lambda item: time_cell(entries[item.entry].time_s, result)),
        (Heading("Event"), lambda item: entries[item.entry].event),
        *(Heading(name.capitalize(), column=name) for name in ("kind", "object", "node", "detail")),
    )


def _events(result: Result) -> Grid:
    """Tabulate the Kubernetes events, grouped by reason and object kind."""
    groups = group_by(EVENTS.read(result.tables), lambda event: (event.reason, event.kind))
    rows = (
        structs.replace(
            max(events, key=lambda event: event.count),
            count=sum(event.count for event in events),
            first_s=min(event.first_s for event in events),
            last_s=max(event.last_s for event in events),
        )
        for events in groups.values()
    )
    return draw_table(
        EVENTS.build(rows),
        "Kubernetes events",
        "reason",
        "kind",
        "count",
        ("first_s", lambda event: time_cell(event.first_s, result)),
        ("last_s", lambda event: time_cell(event.last_s, result)),
        (Heading("Example"), lambda event: f"{event.object}: {event.message}"),
    )


def _placement(result: Result) -> Grid:
    """Compare the given initial placement of each workload with the scheduler's choice."""
    return draw_table(
        PLACEMENT.build(sorted(PLACEMENT.read(result.tables), key=lambda item: item.same)),
        "Initial placement",
        "workload",
        Heading("Given", column="given"),
        ("scheduled", lambda item: Cell(item.scheduled, "" if item.same else "warn")),
        Heading("Rule that would force it", column="would_guarantee"),
        legend="The rules are not advice, because forcing a placement prevents failover.",
    )


def _documented_load(result: Result) -> Grid:
    """Compare the documented load of each node with the usage and requests of its pods."""

    def share(amount: int | None, allocatable: int | None) -> str | Cell:
        return UNKNOWN_CELL if amount is None or not allocatable else percent(100.0 * amount / allocatable)

    rows = []
    for load in DOCUMENTED_LOAD.read(result.tables):
        cpu = load.documented_cpu_milli, load.modelled_cpu_milli, load.requests_cpu_milli
        memory = load.documented_memory_bytes, load.modelled_memory_bytes, load.requests_memory_bytes
        rows.append(row(load.node, "cpu", *(share(amount, load.allocatable_cpu_milli) for amount in cpu), load.source))
        rows.append(
            row("", "memory", *(share(amount, load.allocatable_memory_bytes) for amount in memory), load.source)
        )
    totals = (Heading(title, numeric=True) for title in ("Documented", "Pod usage", "Pod requests"))
    columns = (Heading("Node"), Heading("Resource"), *totals, Heading("Source"))
    legend = "Percent of allocatable."
    return Grid(name="documented_load", title="Documented load", legend=legend, columns=columns, rows=tuple(rows))


def _catalogue(result: Result) -> Grid:
    """List the result tables that are written to tables/."""
    rows = tuple(row(name, str(len(table)), table.about) for name, table in sorted(result.tables.items()))
    columns = (Heading("Table"), Heading("Rows", numeric=True), Heading("Content"))
    return Grid(name="tables", title="Files in tables/", columns=columns, rows=rows)
