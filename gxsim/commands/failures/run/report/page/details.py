"""The detail tables that only the page of a run shows, because they are long or rarely needed."""

from msgspec import structs

from gxsim.analysis.scenario.result import Result
from gxsim.commands.failures.quorum.report import tables as quorum
from gxsim.commands.failures.run.report.cells import NO_VALUE, duration_cell, time_cell, time_column
from gxsim.commands.failures.run.report.workload_grids import POD_TONES
from gxsim.model.base.table import Table
from gxsim.report.common.ranges import of_first_run
from gxsim.report.common.unknown import UNKNOWN_CELL
from gxsim.report.text.formatting import percent
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.events import EVENTS
from gxsim.simulation.results.incident.timeline import INCIDENT, INCIDENT_OBJECTS, IncidentObjectRow
from gxsim.simulation.results.nodes import DOCUMENTED_LOAD
from gxsim.simulation.results.placement import PLACEMENT
from gxsim.simulation.results.pods import PODS
from gxsim.util.grouping import group_by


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
