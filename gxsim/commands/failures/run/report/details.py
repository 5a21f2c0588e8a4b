"""All detail tables of a run, in the order in which an operator asks for them."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.scenario.result import Result
from gxsim.commands.failures.quorum.report.tables import groups_grid
from gxsim.commands.failures.run.report.expectations import expectations_grid
from gxsim.commands.failures.run.report.node_grids import node_grids
from gxsim.commands.failures.run.report.storage_grids import storage_grids
from gxsim.commands.failures.run.report.table_grid import NO_VALUE, Columns, Row, table_grid, table_rows
from gxsim.commands.failures.run.report.workload_grids import workload_grids
from gxsim.report.common.advice import recovery_grids
from gxsim.report.common.faults import describe_fault
from gxsim.report.common.ranges import grid_of_ranges, of_first_run, uptime_grid
from gxsim.report.common.recorded import recorded_grid
from gxsim.report.sections.connections import connections_grid
from gxsim.report.sections.node_pools import find_pool_tables, pool_grids
from gxsim.report.sections.refused_connections import refusals_grid
from gxsim.report.sections.scalings import scalings_grid
from gxsim.report.text.formatting import duration, latency, listed, percent, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.simulation.results.consensus import LEADERS, WRITE_GAPS
from gxsim.simulation.results.incident.context import CONTROL_PLANE, PEOPLE, SERVICE, TRUTH
from gxsim.simulation.results.incident.dependencies import FAILING, WORKING_AGAIN
from gxsim.util.units import human_bytes, human_cpu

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
    yield from _traffic_grids(result)
    yield from node_grids(result)
    yield from consensus_grids(result)
    yield from storage_grids(result)


def _traffic_grids(result: Result) -> Iterator[Grid]:
    """Yield the tables on requests and ledgers. Their modules are slow to import, and most runs have neither."""
    if "paths" in result.tables:
        from gxsim.report.sections.request_grids import request_grids

        yield from request_grids(result.tables, result.case.model)
    if "denied_calls" in result.tables:
        from gxsim.report.sections.denied_calls import denied_calls_grid

        yield denied_calls_grid(result.tables["denied_calls"])
    if result.ledgers:
        from gxsim.report.sections.channel_grids import channel_grids

        yield from channel_grids(result)


def _list_grid(name: str, title: str, heading: str, texts: Sequence[str]) -> Grid:
    return Grid(name=name, title=title, columns=(Heading(heading),), rows=tuple(map(row, texts)))


def _timeline(result: Result) -> Grid:
    columns: Columns = {
        "Time": "@time_s",
        "Seen by": lambda event: EVENT_SOURCES[event["what"]],
        "Event": lambda event: Cell(event["sentence"], EVENT_TONES.get(event["event"], "")),
    }
    return table_grid(result, "incident", "Timeline", columns)


def _recovery_order(result: Result) -> Grid:
    """Tabulate when objects recover and what they waited for. Similar recoveries share a row."""
    groups, latest = list[list[Row]](), dict[tuple[str, str, bool], list[Row]]()
    for item in table_rows(result, "returns"):
        key = item["kind"], item["why"], item["back_s"] is None
        if key not in latest or (item["back_s"] or 0.0) - (latest[key][0]["back_s"] or 0.0) > SAME_RECOVERY_S:
            latest[key] = []
            groups.append(latest[key])
        latest[key].append(item)
    groups.sort(key=lambda group: group[0]["back_s"] is not None)
    rows = ({**group[-1], "object": listed([item["object"] for item in group], MAX_NAMES)} for group in groups)
    columns: Columns = {
        "Recovered": "@back_s",
        "Delay": _recovery_delay,
        "Kind": "kind",
        "Object": "object",
        "Waited for": "why",
    }
    legend = "The delay counts from when the last node has booted."
    return table_grid(result, "returns", "Order of recovery", columns, rows=rows, legend=legend)


def _recovery_delay(item: Row) -> Cell:
    if item["back_s"] is None:
        return Cell("still down", "bad")
    delay_s = math.floor(round(item["after_s"], 3))
    return Cell(f"{'-' if delay_s < 0 else '+'}{duration(abs(delay_s))}")


def _network_faults(result: Result) -> Grid:
    columns: Columns = {
        "Fault": lambda fault: f"{fault['action']} {_format_amount(fault['amount'], fault['unit'])}".strip(),
        "At": "at",
        "Direction": lambda fault: fault["direction"] or NO_VALUE,
        "Peers": lambda fault: fault["towards"] or NO_VALUE,
        "From": "@from_s",
        "To": "@to_s",
    }
    return table_grid(result, "degradations", "Partitions and slowdowns", columns)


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
    terms, gaps = list(result.tables["leaders"].rows()) if "leaders" in result.tables else [], _gaps(result)
    term_counts = Counter(term["group"] for term in terms)
    slowed = {
        term["group"] for term in terms if (term["slowest_commit_s"] or 0) > MIN_SLOWDOWN * (term["commit_s"] or 0)
    }
    commits = ("commit_s", "slowest_commit_s")
    rows = tuple(
        row(
            term["group"],
            time_of_day(term["from_s"], result.case.scenario.clock_s),
            Cell(term["leader"]) if term["leader"] else Cell("none", "bad"),
            str(term["term"]),
            *(latency(term[name]) if term[name] or _can_commit(term, gaps) else "–" for name in commits),
            f"{term['rival']} for {duration(term['rival_s'])}" if term["rival"] else "–",
        )
        for term in terms
        if term_counts[term["group"]] > 1 or term["group"] in slowed
    )
    columns = headings(LEADERS, "group", "from_s", "leader", "term", *commits, "rival")
    return Grid(name="leaders", title="Leader changes", columns=columns, rows=rows)


def write_gaps(result: Result) -> Grid:
    """Tabulate the intervals in which a group committed no write."""
    rows = tuple(
        row(
            gap["group"],
            time_of_day(gap["from_s"], result.case.scenario.clock_s),
            Cell(duration(gap["gap_s"]), "bad" if gap["gap_s"] > gap["patience_s"] else "warn"),
            gap["led"] or "–",
            gap["leads"] or "none yet",
            duration(gap["patience_s"]),
        )
        for gap in _gaps(result)
    )
    columns = headings(WRITE_GAPS, "group", "from_s", "gap_s", "led", "leads", "patience_s")
    return Grid(name="write_gaps", title="Write gaps", columns=columns, rows=rows)


def _gaps(result: Result) -> list[dict[str, Any]]:
    return list(result.tables["write_gaps"].rows()) if "write_gaps" in result.tables else []


def _can_commit(term: Mapping[str, Any], gaps: Sequence[Mapping[str, Any]]) -> bool:
    """Return True if *term* has a leader and does not lie entirely within a write gap."""
    group_gaps = (gap for gap in gaps if gap["group"] == term["group"])
    is_in_gap = any(gap["from_s"] <= term["from_s"] and term["to_s"] <= gap["to_s"] for gap in group_gaps)
    return bool(term["leader"]) and not is_in_gap
