"""Tables about consensus groups as placed at the start: failure tolerance, commit latency and failover time."""

import math
from collections.abc import Mapping
from typing import Any

from gxsim.analysis.scenario.quorum_tables import FAILOVER, MODELLED, ROUND_TRIPS
from gxsim.analysis.scenario.traffic_problems import table_rows
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration, latency, percent
from gxsim.report.text.grid import Cell, Grid, Heading, headings, row

Tables = Mapping[str, Table]
TOLERANCES = ("Member failures tolerated", "Node failures tolerated")
REPEATED_ELECTIONS = Heading("Re-elections", numeric=True, meaning="share of failovers that take more than one term")


def groups_grid(tables: Tables) -> Grid:
    """Tabulate the size, timers, failure tolerance and latencies of each group."""
    rows = tuple(
        row(
            group["group"],
            f"{group['protocol']} {duration(group['heartbeat_s'])}" if group["heartbeat_s"] else group["protocol"],
            members_cell(group),
            str(group["nodes"]),
            *(tolerance_cell(group[name]) for name in ("tolerates_members", "tolerates_nodes")),
            commit_range(group),
            latency(group["forwarded_s"]),
            *(failover_cell(group[name]) for name in ("mean_gap_s", "p99_gap_s")),
        )
        for group in table_rows(tables, "consensus_groups")
    )
    columns = (
        Heading("Group"),
        Heading("Heartbeat", min_terminal_width=112),
        *_numeric("Up", "Nodes", *TOLERANCES, "Commit"),
        Heading("Commit via follower", numeric=True, min_terminal_width=124),
        *_numeric("Mean failover", "p99 failover"),
    )
    legend = timing_assumptions(tables)
    return Grid(name="consensus_groups", title="Consensus groups", legend=legend, columns=columns, rows=rows)


def subsets_grid(tables: Tables, losing: str) -> Grid:
    """Tabulate whether quorum survives each combination of failures. *losing* is "members" or "nodes"."""
    rows = tuple(
        row(
            subset["group"],
            subset["lost"] or "none",
            str(subset["up"]),
            Cell("kept", "good") if subset["quorum"] else Cell("lost", "bad"),
            *(str(subset[name]) if subset["quorum"] else "–" for name in ("tolerates_members", "tolerates_nodes")),
        )
        for subset in table_rows(tables, "quorum_subsets")
        if subset["losing"] == losing
    )
    columns = (Heading("Group"), Heading(f"Failed {losing}"), *_numeric("Up", "Quorum", *TOLERANCES))
    name = "quorum_subsets" if losing == "nodes" else "quorum_subsets-members"
    return Grid(name=name, title=f"Quorum by failed {losing}", columns=columns, rows=rows)


def round_trip_grid(tables: Tables) -> Grid:
    """Compare commit latency and failover time at other round-trip times between the nodes."""
    rows = tuple(
        row(
            network["group"],
            Cell(network["network"], "" if network["network"] == MODELLED else "quiet"),
            latency(network["round_trip_s"]),
            commit_range(network),
            latency(network["forwarded_s"]),
            failover_cell(network["mean_gap_s"]),
            _repeated_elections(network),
        )
        for network in table_rows(tables, "round_trips")
    )
    columns = (
        *headings(ROUND_TRIPS, "group", "network", "round_trip_s"),
        *_numeric("Commit", "Commit via follower", "Failover"),
        REPEATED_ELECTIONS,
    )
    return Grid(name="round_trips", title="Latency by round-trip time", columns=columns, rows=rows)


def failover_grid(tables: Tables) -> Grid:
    """Compare the time to elect a new leader under each group's own timers and those of other systems."""
    times = ("mean_s", "median_s", "p99_s", "mean_gap_s")
    rows = tuple(
        row(
            timers["group"],
            Cell(timers["timers"], "" if timers["timers"] == MODELLED else "quiet"),
            duration(timers["heartbeat_s"]),
            duration(timers["election_timeout_s"]),
            *(failover_cell(timers[name]) for name in times),
            _repeated_elections(timers),
        )
        for timers in table_rows(tables, "failover")
    )
    columns = (*headings(FAILOVER, "group", "timers", "heartbeat_s", "election_timeout_s", *times), REPEATED_ELECTIONS)
    return Grid(name="failover", title="Time to a new leader, by timer settings", columns=columns, rows=rows)


def timing_assumptions(tables: Tables) -> str:
    """Return a sentence on what the latencies assume, or an empty string."""
    assumed = dict.fromkeys(group["assumes"] for group in table_rows(tables, "consensus_groups") if group["assumes"])
    return f"Times assume {'; or '.join(assumed)}." if assumed else ""


def members_cell(group: Mapping[str, Any]) -> Cell:
    """Show how many members of *group* are up, as ``2 of 3``."""
    return Cell(f"{group['up']} of {group['members']}", "" if group["up"] == group["members"] else "warn")


def tolerance_cell(count: int) -> Cell:
    """Show how many failures a group tolerates. A negative *count* means that it has no quorum."""
    return Cell("no quorum" if count < 0 else str(count), "" if count > 0 else "bad")


def commit_range(group: Mapping[str, Any]) -> str:
    """Format the commit latency from the best to the worst leader."""
    best, worst = latency(group["least_commit_s"]), latency(group["most_commit_s"])
    if best == worst:
        return best
    return f"{best.removesuffix('ms') if worst.endswith('ms') else best}-{worst}"


def failover_cell(seconds: float | None) -> Cell:
    """Show a failover time, which is infinite if no leader can be elected."""
    if seconds is None:
        return Cell(latency(None), "quiet")
    return Cell("never", "bad") if math.isinf(seconds) else Cell(duration(seconds))


def _repeated_elections(failovers: Mapping[str, Any]) -> str:
    return "–" if math.isinf(failovers["mean_gap_s"]) else percent(100 * failovers["more_than_one_term"])


def _numeric(*titles: str) -> list[Heading]:
    return [Heading(title, numeric=True) for title in titles]
