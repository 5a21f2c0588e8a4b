"""The tables of leaders, terms and write gaps of each consensus group during a run."""

from collections.abc import Sequence
from typing import Annotated

import numpy as np

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import group_profile
from gxsim.util.kernels.intervals import durations, runs

FAULT_DOMINANCE_FACTOR = 10  # a commit this many times slower than the assumed disk write is dominated by faults


class LeaderRow(Row, frozen=True):
    """Leader of each consensus group over time, with its term and commit latency."""

    group: Annotated[str, "Name of the consensus group", "Group"]
    from_s: Annotated[float, "Start of the interval", "From"]
    to_s: Annotated[float, "End of the interval, or of the run"]
    leader: Annotated[str, "Leading member; empty if there is none", "Leader"]
    term: Annotated[int, "Raft term", "Term"]
    commit_s: Annotated[
        float | None, "Best-case commit latency; empty if unknown or nothing could be committed", "Commit"
    ]
    slowest_commit_s: Annotated[float | None, "Worst-case commit latency; empty if commit_s is", "Slowest"]
    rival: Annotated[str, "Partitioned member that still acted as leader in an older term, if any", "Stale leader"]
    rival_s: Annotated[float, "Time that the stale leader kept acting as leader"]


LEADERS = TableSchema.of(LeaderRow, "leaders")


class WriteGapRow(Row, frozen=True):
    """Intervals in which a consensus group could not commit writes because it had lost its leader or quorum."""

    group: Annotated[str, "Name of the consensus group", "Group"]
    from_s: Annotated[float, "Start of the interval", "From"]
    to_s: Annotated[float, "End of the interval, or of the run"]
    gap_s: Annotated[float, "Duration of the gap", "Write gap"]
    led: Annotated[str, "Leader before the gap, if any", "Leader before"]
    leads: Annotated[str, "Leader after the gap; empty if none was elected during the run", "Leader after"]
    terms: Annotated[int, "Increase in the Raft term"]
    patience_s: Annotated[float, "Timeout of a request that was forwarded to the failed leader", "Client timeout"]


WRITE_GAPS = TableSchema.of(WriteGapRow, "write_gaps")


def is_commit_latency_known(members: Members, *, has_network: bool) -> bool:
    """Return True if commit latency rests on round trips in a known network, not just an assumed disk write."""
    return has_network and len(members.names) > 1


def leader_table(histories: Sequence[LeaderHistory], horizon_s: float, *, has_network: bool = True) -> Table[LeaderRow]:
    """Build the table ``leaders``, with one row per group and leader term or leaderless period."""
    rows = []
    for history in histories:
        durations_s = durations(history.times_s, horizon_s)
        is_known = is_commit_latency_known(history.members, has_network=has_network)
        min_reported_s = 0.0 if is_known else FAULT_DOMINANCE_FACTOR * group_profile(history.members.group).persist_s
        changed = np.ones(len(history.times_s), bool)
        changed[1:] = (np.diff(history.leader) != 0) | ((np.diff(history.term) != 0) & (history.leader[1:] >= 0))
        starts = np.flatnonzero(changed)
        for start, end in zip(starts, [*starts[1:], len(history.times_s)], strict=True):
            until_s = float(history.times_s[end]) if end < len(history.times_s) else horizon_s
            commits_s = history.commit_s[start:end]
            commits_s = commits_s[np.isfinite(commits_s)]
            rivals = history.rival[start:end]
            rows.append(
                LeaderRow(
                    group=history.members.group.name,
                    from_s=float(history.times_s[start]),
                    to_s=until_s,
                    leader=_member_name(history, int(history.leader[start])),
                    term=int(history.term[end - 1]),
                    commit_s=_reportable_s(commits_s.min(initial=np.inf), min_reported_s),
                    slowest_commit_s=_reportable_s(commits_s.max(initial=-np.inf), min_reported_s),
                    rival=_member_name(history, int(rivals.max())),
                    rival_s=float(durations_s[start:end][rivals >= 0].sum()),
                )
            )
    return LEADERS.build(rows)


def _reportable_s(commit_s: float, minimum_s: float) -> float | None:
    """Return *commit_s* if it is finite and at least *minimum_s*; otherwise None."""
    return float(commit_s) if minimum_s <= commit_s < np.inf else None


def _member_name(history: LeaderHistory, member: int) -> str:
    return history.members.names[member] if member >= 0 else ""


def write_gap_table(histories: Sequence[LeaderHistory], horizon_s: float) -> Table[WriteGapRow]:
    """Build the table ``write_gaps``, with one row per group and interval in which no write could commit."""
    rows = []
    for history in histories:
        for first, end in zip(*runs(~history.writable), strict=True):
            from_s = float(history.times_s[first])
            to_s = float(history.times_s[end]) if end < len(history.times_s) else horizon_s
            has_ended = end < len(history.times_s)
            before = history.leader[first - 1] if first else -1
            terms = int(history.term[min(end, len(history.term) - 1)] - history.term[max(first - 1, 0)])
            rows.append(
                WriteGapRow(
                    group=history.members.group.name,
                    from_s=from_s,
                    to_s=to_s,
                    gap_s=to_s - from_s,
                    led=_member_name(history, int(before)),
                    leads=_member_name(history, int(history.leader[end])) if has_ended else "",
                    terms=terms,
                    patience_s=group_profile(history.members.group).request_timeout_s,
                )
            )
    return WRITE_GAPS.build(rows)
