"""All detail tables of a run, in the order in which an operator asks for them."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence

from msgspec import structs

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.quorum.report.tables import groups_grid
from gxsim.commands.failures.run.report.cells import time_cell, time_column
from gxsim.commands.failures.run.report.expectations import expectations_grid
from gxsim.commands.failures.run.report.node_grids import node_grids
from gxsim.commands.failures.run.report.storage_grids import storage_grids
from gxsim.commands.failures.run.report.workload_grids import workload_grids
from gxsim.model.base.table import Table
from gxsim.report.common.advice import recovery_grids
from gxsim.report.common.faults import describe_fault
from gxsim.report.common.ranges import grid_of_ranges, of_first_run, uptime_grid
from gxsim.report.common.recorded import recorded_grid
from gxsim.report.common.unknown import NO_VALUE
from gxsim.report.sections.connections import connections_grid
from gxsim.report.sections.node_pools import find_pool_tables, pool_grids
from gxsim.report.sections.refused_connections import refusals_grid
from gxsim.report.sections.scalings import scalings_grid
from gxsim.report.text.formatting import duration, latency, listed, percent
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.consensus import LEADERS, WRITE_GAPS, LeaderRow, WriteGapRow
from gxsim.simulation.results.degradations import DEGRADATIONS, DegradationRow
from gxsim.simulation.results.incident.context import CONTROL_PLANE, PEOPLE, SERVICE, TRUTH
from gxsim.simulation.results.incident.services import FAILING, WORKING_AGAIN
from gxsim.simulation.results.incident.timeline import INCIDENT, IncidentRow
from gxsim.simulation.results.recovery_order import RETURNS, RecoveryOrderRow
from gxsim.util.units import human_bytes, human_cpu
lazy from gxsim.report.sections.channel_grids import channel_grids
lazy from gxsim.report.sections.denied_calls import denied_calls_grid
lazy from gxsim.report.sections.request_grids import request_grids

EVENT_SOURCES = {TRUTH: "actual state", CONTROL_PLANE: "control plane", SERVICE: "clients", PEOPLE: "operator"}
EVENT_TONES: dict[str, Tone] = {
    **dict.fromkeys(("struck", "volumes lost", "dead", "degraded", FAILING, "unrecovered"), "bad"),
    **dict.fromkeys(("unnoticed", "refused", "unplaced"), "warn"),
    **dict.fromkeys((WORKING_AGAIN, "whole"), "good"),
}
MAX_NAMES = 3
SAME_RECOVERY_S = 10.0  # objects that recover this close together for the same reason share a row

MIN_SLOWDOWN = 1.5  # of the slowest commit over the fastest, for a stable leader to be listed


def run_details(result: Result) -> list[Grid]:
    """Return the tables of ``-v`` that have rows."""
    scenario = result.case.scenario
    faults = [describe_fault(fault, scenario.clock_s) for fault in scenario.faults]
    grids = [
        expectations_grid(result),
        recorded_grid(scenario),
        _list_grid("faults", "Faults", "Fault", faults),
        grid_of_ranges(result.tables.get("ranges"), result.seed, result.runs),
        uptime_grid(result),
        *(of_first_run(grid, result.runs) for grid in _single_run_grids(result)),
        *recovery_grids(result.tables),
        _list_grid("assumptions", "Simulation model", "Assumption", result.assumptions),
    ]
    return [grid for grid in grids if grid.rows]


def _single_run_grids(result: Result) -> Iterator[Grid]:
    """Yield the detail tables that describe a single run, as opposed to ranges over several seeds."""
    tables, clock_s = result.tables, result.case.scenario.clock_s
    yield _timeline(result)
    yield from workload_grids(result)
    yield _recovery_order(result)
    yield scalings_grid(tables.get("scalings"), clock_s)
    yield from pool_grids(*find_pool_tables(tables))
    yield _network_faults(result)
    yield refusals_grid(tables.get("refused_connections"), clock_s)
    if "connections" in tables:
        yield connections_grid(tables["connections"])
    if "paths" in tables:
        yield from request_grids(tables, result.case.model)
    if "denied_calls" in tables:
        yield denied_calls_grid(tables["denied_calls"])
    if result.ledgers:
        yield from channel_grids(result)
    yield from node_grids(result)
    yield from consensus_grids(result)
    yield from storage_grids(result)


def _list_grid(name: str, title: str, heading: str, texts: Sequence[str]) -> Grid:
    return Grid(name=name, title=title, columns=(Heading(heading),), rows=tuple(map(row, texts)))


def _timeline(result: Result) -> Grid:
    entries: Table[IncidentRow] = result.tables[INCIDENT.name]
    return draw_table(
        entries,
        "Timeline",
        ("time_s", lambda entry: time_cell(entry.time_s, result)),
        (Heading("Seen by"), lambda entry: EVENT_SOURCES[entry.what]),
        ("sentence", lambda entry: Cell(entry.sentence, EVENT_TONES.get(entry.event, ""))),
    )


def _recovery_order(result: Result) -> Grid:
    """Tabulate when objects recover and what they waited for. Similar recoveries share a row."""
    groups, latest = list[list[RecoveryOrderRow]](), dict[tuple[str, str, bool], list[RecoveryOrderRow]]()
    for item in RETURNS.read(result.tables):
        key = item.kind, str(item.why), item.back_s is None
        if key not in latest or (item.back_s or 0.0) - (latest[key][0].back_s or 0.0) > SAME_RECOVERY_S:
            latest[key] = []
            groups.append(latest[key])
        latest[key].append(item)
    groups.sort(key=lambda group: group[0].back_s is not None)
    rows = [structs.replace(group[-1], object=listed([item.object for item in group], MAX_NAMES)) for group in groups]
    return draw_table(
        RETURNS.build(rows),
        "Order of recovery",
        time_column("Recovered", rows, lambda item: item.back_s, result),
        (Heading("Delay"), _recovery_delay),
        "kind",
        "object",
        "why",
        legend="The delay counts from when the last node has booted.",
    )


def _recovery_delay(item: RecoveryOrderRow) -> Cell:
    if item.after_s is None:
        return Cell("still down", "bad")
    delay_s = math.floor(round(item.after_s, 3))
    return Cell(f"{'-' if delay_s < 0 else '+'}{duration(abs(delay_s))}")


def _network_faults(result: Result) -> Grid:
    faults: Table[DegradationRow] = result.tables[DEGRADATIONS.name]
    return draw_table(
        faults,
        "Partitions and slowdowns",
        (Heading("Fault"), lambda fault: f"{fault.action} {_format_amount(fault.amount, fault.unit)}".strip()),
        "at",
        (Heading("Direction"), lambda fault: fault.direction or NO_VALUE),
        (Heading("Peers"), lambda fault: fault.towards or NO_VALUE),
        ("from_s", lambda fault: time_cell(fault.from_s, result)),
        ("to_s", lambda fault: time_cell(fault.to_s, result)),
    )


def _format_amount(amount: float | None, unit: str) -> str:
    if amount is None:
        return ""
    match unit:
        case "share":
            return percent(100 * amount)
        case "bytes/s":
            return f"{human_bytes(amount)}/s"
        case "cores":
            return f"{human_cpu(1000 * amount)} cores"
    return duration(amount)


def consensus_grids(result: Result) -> list[Grid]:
    """Return the detail tables for the consensus groups of a run."""
    return [groups_grid(result.tables), leaders(result), write_gaps(result)]


def leaders(result: Result) -> Grid:
    """Tabulate the terms of the groups whose leader changed or slowed down."""
    terms, gaps = LEADERS.read(result.tables), WRITE_GAPS.read(result.tables)
    term_counts = Counter(term.group for term in terms)
    slowed = {term.group for term in terms if (term.slowest_commit_s or 0) > MIN_SLOWDOWN * (term.commit_s or 0)}

    def format_commit(term: LeaderRow, commit_s: float | None) -> str:
        return latency(commit_s) if commit_s or _can_commit(term, gaps) else "–"

    return draw_table(
        LEADERS.build(term for term in terms if term_counts[term.group] > 1 or term.group in slowed),
        "Leader changes",
        "group",
        ("from_s", lambda term: time_cell(term.from_s, result)),
        ("leader", lambda term: term.leader or Cell("none", "bad")),
        "term",
        ("commit_s", lambda term: format_commit(term, term.commit_s)),
        ("slowest_commit_s", lambda term: format_commit(term, term.slowest_commit_s)),
        ("rival", lambda term: f"{term.rival} for {duration(term.rival_s)}" if term.rival else "–"),
    )


def write_gaps(result: Result) -> Grid:
    """Tabulate the intervals in which a group committed no write."""
    return draw_table(
        WRITE_GAPS.build(WRITE_GAPS.read(result.tables)),
        "Write gaps",
        "group",
        ("from_s", lambda gap: time_cell(gap.from_s, result)),
        ("gap_s", lambda gap: Cell(duration(gap.gap_s), "bad" if gap.gap_s > gap.patience_s else "warn")),
        ("led", lambda gap: gap.led or "–"),
        ("leads", lambda gap: gap.leads or "none yet"),
        "patience_s",
    )


def _can_commit(term: LeaderRow, gaps: Sequence[WriteGapRow]) -> bool:
    """Return True if *term* has a leader and does not lie entirely within a write gap."""
    group_gaps = (gap for gap in gaps if gap.group == term.group)
    is_in_gap = any(gap.from_s <= term.from_s and term.to_s <= gap.to_s for gap in group_gaps)
    return bool(term.leader) and not is_in_gap
