"""Tables about consensus groups as placed at the start: failure tolerance, commit latency and failover time."""

import math
from collections.abc import Mapping
from dataclasses import replace

from gxsim.analysis.questions.scenario.quorum_tables import (
    CONSENSUS_GROUPS,
    FAILOVER,
    MODELLED,
    QUORUM_SUBSETS,
    ROUND_TRIPS,
    ConsensusGroupRow,
    ElectionTimeRow,
    RoundTripRow,
    WorstMomentRow,
)
from gxsim.model.base.table import AnyTable
from gxsim.report.text.formatting import duration, latency, percent
from gxsim.report.text.grid import Cell, Grid, Heading
from gxsim.report.text.table_drawing import draw_table

Tables = Mapping[str, AnyTable]
MEMBER_TOLERANCE = Heading("Member failures tolerated", numeric=True)
NODE_TOLERANCE = Heading("Node failures tolerated", numeric=True)
REPEATED_ELECTIONS = Heading("Re-elections", numeric=True, meaning="share of failovers that take more than one term")


def groups_grid(tables: Tables) -> Grid:
    """Tabulate the size, timers, failure tolerance and latencies of each group."""

    def describe_timers(group: ConsensusGroupRow) -> str:
        return f"{group.protocol} {duration(group.heartbeat_s)}" if group.heartbeat_s else group.protocol

    return draw_table(
        CONSENSUS_GROUPS.build(CONSENSUS_GROUPS.read(tables)),
        "Consensus groups",
        "group",
        (Heading("Heartbeat", min_terminal_width=112), describe_timers),
        (Heading("Up", numeric=True), members_cell),
        Heading("Nodes", numeric=True, column="nodes"),
        (MEMBER_TOLERANCE, lambda group: tolerance_cell(group.tolerates_members)),
        (NODE_TOLERANCE, lambda group: tolerance_cell(group.tolerates_nodes)),
        (Heading("Commit", numeric=True), commit_range),
        (
            Heading("Commit via follower", numeric=True, min_terminal_width=124),
            lambda group: latency(group.forwarded_s),
        ),
        (Heading("Mean failover", numeric=True), lambda group: failover_cell(group.mean_gap_s)),
        (Heading("p99 failover", numeric=True), lambda group: failover_cell(group.p99_gap_s)),
        legend=timing_assumptions(tables),
    )


def subsets_grid(tables: Tables, losing: str) -> Grid:
    """Tabulate whether quorum survives each combination of failures. *losing* is "members" or "nodes"."""
    grid = draw_table(
        QUORUM_SUBSETS.build(subset for subset in QUORUM_SUBSETS.read(tables) if subset.losing == losing),
        f"Quorum by failed {losing}",
        "group",
        (Heading(f"Failed {losing}"), lambda subset: subset.lost or "none"),
        "up",
        (
            Heading("Quorum", numeric=True),
            lambda subset: Cell("kept", "good") if subset.quorum else Cell("lost", "bad"),
        ),
        (MEMBER_TOLERANCE, lambda subset: str(subset.tolerates_members) if subset.quorum else "–"),
        (NODE_TOLERANCE, lambda subset: str(subset.tolerates_nodes) if subset.quorum else "–"),
    )
    return grid if losing == "nodes" else replace(grid, name="quorum_subsets-members")


def round_trip_grid(tables: Tables) -> Grid:
    """Compare commit latency and failover time at other round-trip times between the nodes."""
    return draw_table(
        ROUND_TRIPS.build(ROUND_TRIPS.read(tables)),
        "Latency by round-trip time",
        "group",
        ("network", lambda trip: Cell(trip.network, "" if trip.network == MODELLED else "quiet")),
        ("round_trip_s", lambda trip: latency(trip.round_trip_s)),
        (Heading("Commit", numeric=True), commit_range),
        (Heading("Commit via follower", numeric=True), lambda trip: latency(trip.forwarded_s)),
        ("mean_gap_s", lambda trip: failover_cell(trip.mean_gap_s)),
        (REPEATED_ELECTIONS, _repeated_elections),
    )


def failover_grid(tables: Tables) -> Grid:
    """Compare the time to elect a new leader under each group's own timers and those of other systems."""
    return draw_table(
        FAILOVER.build(FAILOVER.read(tables)),
        "Time to a new leader, by timer settings",
        "group",
        ("timers", lambda election: Cell(election.timers, "" if election.timers == MODELLED else "quiet")),
        "heartbeat_s",
        "election_timeout_s",
        ("mean_s", lambda election: failover_cell(election.mean_s)),
        ("median_s", lambda election: failover_cell(election.median_s)),
        ("p99_s", lambda election: failover_cell(election.p99_s)),
        ("mean_gap_s", lambda election: failover_cell(election.mean_gap_s)),
        (REPEATED_ELECTIONS, _repeated_elections),
    )


def timing_assumptions(tables: Tables) -> str:
    """Return a sentence on what the latencies assume, or an empty string."""
    assumed = dict.fromkeys(group.assumes for group in CONSENSUS_GROUPS.read(tables) if group.assumes)
    return f"Times assume {'; or '.join(assumed)}." if assumed else ""


def members_cell(group: ConsensusGroupRow | WorstMomentRow) -> Cell:
    """Show how many members of *group* are up, as ``2 of 3``."""
    return Cell(f"{group.up} of {group.members}", "" if group.up == group.members else "warn")


def tolerance_cell(count: int) -> Cell:
    """Show how many failures a group tolerates. A negative *count* means that it has no quorum."""
    return Cell("no quorum" if count < 0 else str(count), "" if count > 0 else "bad")


def commit_range(group: ConsensusGroupRow | RoundTripRow) -> str:
    """Format the commit latency from the best to the worst leader."""
    best, worst = latency(group.least_commit_s), latency(group.most_commit_s)
    if best == worst:
        return best
    return f"{best.removesuffix('ms') if worst.endswith('ms') else best}-{worst}"


def failover_cell(seconds: float | None) -> Cell:
    """Show a failover time, which is infinite if no leader can be elected."""
    if seconds is None:
        return Cell(latency(None), "quiet")
    return Cell("never", "bad") if math.isinf(seconds) else Cell(duration(seconds))


def _repeated_elections(failovers: RoundTripRow | ElectionTimeRow) -> str:
    return "–" if math.isinf(failovers.mean_gap_s) else percent(100 * failovers.more_than_one_term)
