"""What each consensus group of a model can survive and how fast it is, as placed when the clock starts."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.raft.failover import TRIALS, failover
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import TIMERS, Profile, profile_of
from gxsim.simulation.raft.subsets import Subsets, member_subsets, node_subsets, without_failure
from gxsim.simulation.results.consensus import commit_is_known
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.pairs import Pairs, among
from gxsim.util.kernels.quorum import majority
from gxsim.util.rng import Streams

MOST_LISTED = 10  # 1 024 subsets
MODELLED = "as modelled"
NO_DELAY = " and no delay between nodes"
COMPARED = 500  # elections of one network among others: the mean is known to 1 %

GROUP = Column("group", str, "Name of the consensus group", "Group")
LEAST_COMMIT = Column(
    "least_commit_s", float, "Commit latency with the best leader; inf if none can commit; empty if unknown"
)
MOST_COMMIT = Column("most_commit_s", float, "Commit latency with the worst leader")
FORWARDED = Column("forwarded_s", float, "Commit latency of a write that the farthest follower forwards", "Forwarded")
MORE_THAN_ONE_TERM = Column(
    "more_than_one_term", float, "Share of elections that take more than one term, 0 to 1", "More than one term"
)

CONSENSUS_GROUPS = TableSchema(
    "consensus_groups",
    "Failure tolerance, commit latency and failover time of each consensus group at the start",
    (
        GROUP,
        Column("protocol", str, "Protocol, which sets the timers; or a detected datastore, which has no timings"),
        Column("heartbeat_s", float, "Heartbeat interval"),
        Column("election_timeout_s", float, "Minimum election timeout"),
        Column("members", int, "Voting members"),
        Column("up", int, "Members that are up"),
        Column("needed", int, "Members needed for quorum", "Needed"),
        Column("nodes", int, "Nodes that the members run on"),
        Column("tolerates_members", int, "Member failures tolerated; -1 without quorum", "Tolerates members"),
        Column("tolerates_nodes", int, "Node failures tolerated; -1 without quorum", "Tolerates nodes"),
        LEAST_COMMIT,
        MOST_COMMIT,
        FORWARDED,
        Column("mean_gap_s", float, "Mean write pause after the leader fails; inf if none is elected"),
        Column("p99_gap_s", float, "p99 of the write pause after the leader fails"),
        Column("assumes", str, "Assumed values behind its timings"),
    ),
    given_by=("gxsim run", "gxsim quorum"),
)
QUORUM_SUBSETS = TableSchema(
    "quorum_subsets",
    f"Quorum after each combination of member or node failures, in groups of up to {MOST_LISTED} members or nodes",
    (
        GROUP,
        Column("losing", str, "What fails: members or nodes"),
        Column("lost", str, "Names of the failed members or nodes, if any"),
        Column("up", int, "Members that are left", "Up"),
        Column("quorum", bool, "Whether they form a quorum", "Quorum"),
        Column("tolerates_members", int, "Further member failures tolerated; -1 without quorum", "Tolerates members"),
        Column("tolerates_nodes", int, "Further node failures tolerated; -1 without quorum", "Tolerates nodes"),
    ),
    given_by=("gxsim run", "gxsim quorum"),
)
COMMIT_LATENCY = TableSchema(
    "commit_latency",
    "Commit latency of each consensus group by leader",
    (
        GROUP,
        Column("leader", str, "Member that leads"),
        Column("commit_s", float, "Commit latency; inf if this member is down; empty if unknown"),
        FORWARDED,
    ),
    given_by=("gxsim run", "gxsim quorum"),
)
ROUND_TRIPS = TableSchema(
    "round_trips",
    "Commit latency and failover time of each consensus group at several round-trip times",
    (
        GROUP,
        Column("network", str, "Network between the nodes: as modelled, or others to compare with", "Network"),
        Column("round_trip_s", float, "Longest round-trip time between two members; empty if unknown", "Round trip"),
        LEAST_COMMIT,
        MOST_COMMIT,
        FORWARDED,
        Column("mean_gap_s", float, "Mean write pause after the leader fails; inf if none is elected", "Failover"),
        MORE_THAN_ONE_TERM,
    ),
    given_by=("gxsim run", "gxsim quorum"),
)
FAILOVER = TableSchema(
    "failover",
    "Election time of each consensus group, with its own timers and with those of other systems",
    (
        GROUP,
        Column("timers", str, "Timers of the group itself (as modelled), or of another system", "Timers"),
        Column("heartbeat_s", float, "Heartbeat interval", "Heartbeat"),
        Column("election_timeout_s", float, "Minimum election timeout", "Timeout"),
        Column("mean_s", float, "Mean time to elect a new leader; inf if none is elected", "Mean"),
        Column("median_s", float, "Median time to elect a new leader", "Median"),
        Column("p99_s", float, "p99 of the time to elect a new leader", "p99"),
        Column("mean_gap_s", float, "Mean time without writes", "No writes"),
        MORE_THAN_ONE_TERM,
    ),
    given_by=("gxsim quorum",),
)


class DetectedGroup(NamedTuple):
    """A datastore recognised by its image. Its timers are unknown; *node* and *up* have one entry per member."""

    name: str
    software: str
    members: tuple[str, ...]
    node: NDArray
    up: NDArray


def group_table(
    groups: Sequence[Members],
    delays_s: Pairs,
    streams: Streams,
    detected: Sequence[DetectedGroup] = (),
    *,
    has_network: bool = True,
) -> Table:
    """One row per group: its timers, members and nodes, what it survives, and how long a write and a failover take.

    Unless the Model *has_network*, the time of a write is unknown.
    """
    rows = []
    for members in groups:
        profile, between_s = profile_of(members.group), _between(members, delays_s)
        commit_s, forwarded_s = _commit(profile, between_s, members.up[0])
        failovers = _failovers(
            members, profile, between_s, streams, f"consensus/{members.group.name}/failover", trials=TRIALS
        )
        least_commit_s, most_commit_s = _range(commit_s)
        is_known = commit_is_known(members, has_network=has_network)
        rows.append(
            {
                "group": members.group.name,
                "protocol": members.group.protocol,
                "heartbeat_s": profile.tick_s * profile.heartbeat_ticks,
                "election_timeout_s": profile.election_timeout_s,
                **_tolerance_columns(members.node[0], members.up[0]),
                "least_commit_s": _if_known(least_commit_s, is_known),
                "most_commit_s": _if_known(most_commit_s, is_known),
                "forwarded_s": _if_known(_range(forwarded_s)[1], is_known),
                "mean_gap_s": failovers.mean_gap_s,
                "p99_gap_s": failovers.p99_gap_s,
                "assumes": _assumptions(profile, has_network),
            }
        )
    unknown = dict.fromkeys(column.name for column in CONSENSUS_GROUPS.columns)
    for group in detected:
        known = {"group": group.name, "protocol": group.software, "assumes": ""}
        rows.append(unknown | known | _tolerance_columns(group.node, group.up))
    return CONSENSUS_GROUPS.table(rows)


def _tolerance_columns(node: NDArray, up: NDArray) -> dict[str, int]:
    intact = without_failure(node, up)
    return {
        "members": len(up),
        "up": int(up.sum()),
        "needed": int(majority(len(up))),
        "nodes": len(_nodes(node)),
        "tolerates_members": int(intact.tolerates_members[0]),
        "tolerates_nodes": int(intact.tolerates_nodes[0]),
    }


def subset_table(groups: Sequence[Members], node_names: Sequence[str], detected: Sequence[DetectedGroup] = ()) -> Table:
    """One row per group and subset of its members, and per subset of its nodes, as placed when the clock started.

    Of more than ``MOST_LISTED`` members or nodes the subsets are not listed.
    """
    rows = []
    placements = [(members.group.name, members.names, members.node[0], members.up[0]) for members in groups]
    placements += [(group.name, group.members, group.node, group.up) for group in detected]
    for name, member_names, node, up in placements:
        labels = [node_names[row] for row in _nodes(node)]
        for what, count, enumerate_all in (
            ("members", len(node), member_subsets),
            ("nodes", len(labels), node_subsets),
        ):
            if count <= MOST_LISTED:
                subsets = _subset_rows(what, enumerate_all(node, up), member_names, labels)
                rows += [{"group": name, "losing": what, **row} for row in subsets]
    return QUORUM_SUBSETS.table(rows)


def latency_table(groups: Sequence[Members], delays_s: Pairs, *, has_network: bool = True) -> Table:
    """One row per group and possible leader: a commit through it, and through a follower, with all members up."""
    rows = []
    for members in groups:
        latencies_s = _commit(profile_of(members.group), _between(members, delays_s), members.up[0])
        is_known = commit_is_known(members, has_network=has_network)
        rows += [
            {
                "group": members.group.name,
                "leader": name,
                "commit_s": _if_known(float(commit_s), is_known),
                "forwarded_s": _if_known(float(forwarded_s), is_known),
            }
            for name, commit_s, forwarded_s in zip(members.names, *latencies_s, strict=True)
        ]
    return COMMIT_LATENCY.table(rows)


def round_trip_table(
    groups: Sequence[Members], networks: Mapping[str, Pairs], streams: Streams, *, has_network: bool = True
) -> Table:
    """One row per group and network, (nodes, nodes) one-way delays by name: what its round trips make of a write.

    Groups of one node, or of one member, have no round trip and are left out.
    """
    rows = []
    for members in groups:
        if len(_nodes(members.node[0])) < 2:
            continue
        profile = profile_of(members.group)
        for name, delays_s in networks.items():
            between_s = _between(members, delays_s)
            commit_s, forwarded_s = _commit(profile, between_s, members.up[0])
            stream = f"consensus/{members.group.name}/round trips/{name}"
            failovers = _failovers(members, profile, between_s, streams, stream, trials=COMPARED)
            least_commit_s, most_commit_s = _range(commit_s)
            is_known = has_network or name != MODELLED
            rows.append(
                {
                    "group": members.group.name,
                    "network": name,
                    "round_trip_s": _if_known(float((between_s + between_s.T).max()), is_known),
                    "least_commit_s": _if_known(least_commit_s, is_known),
                    "most_commit_s": _if_known(most_commit_s, is_known),
                    "forwarded_s": _if_known(_range(forwarded_s)[1], is_known),
                    "mean_gap_s": failovers.mean_gap_s,
                    "more_than_one_term": failovers.more_than_one_term,
                }
            )
    return ROUND_TRIPS.table(rows)


def failover_table(groups: Sequence[Members], delays_s: Pairs, streams: Streams, *, trials: int) -> Table:
    """One row per group and set of timers: how long it is without a leader, and without writes, when it loses its own.

    Each member is the leader that is lost equally often. A group that stands no such loss has inf; one of one member
    is left out.
    """
    rows = []
    for members in groups:
        if len(members.names) < 2:
            continue
        for name, profile in {MODELLED: profile_of(members.group), **TIMERS}.items():
            stream = f"consensus/{members.group.name}/failover/{name}"
            failovers = _failovers(members, profile, _between(members, delays_s), streams, stream, trials=trials)
            rows.append(
                {
                    "group": members.group.name,
                    "timers": name,
                    "heartbeat_s": profile.tick_s * profile.heartbeat_ticks,
                    "election_timeout_s": profile.election_timeout_s,
                    "mean_s": failovers.mean_s,
                    "median_s": failovers.median_s,
                    "p99_s": failovers.p99_s,
                    "mean_gap_s": failovers.mean_gap_s,
                    "more_than_one_term": failovers.more_than_one_term,
                }
            )
    return FAILOVER.table(rows)


def _if_known(time_s: float, is_known: bool) -> float | None:
    """*time_s*, or None where it is not known; that nothing is committed (inf) is known without a network."""
    return time_s if is_known or time_s == np.inf else None


def _assumptions(profile: Profile, has_network: bool) -> str:
    disk = f"{1000 * profile.persist_s:.3g}ms for a write to disk"
    return disk if has_network else disk + NO_DELAY


def _between(members: Members, delays_s: Pairs) -> NDArray:
    """(members, members) one-way delays as placed when the clock starts."""
    return among(delays_s, np.maximum(members.node[0], 0))


class _Figures(NamedTuple):
    """What the tables say of many failovers."""

    mean_gap_s: float
    p99_gap_s: float
    more_than_one_term: float
    mean_s: float
    median_s: float
    p99_s: float


def _failovers(
    members: Members, profile: Profile, between_s: NDArray, streams: Streams, stream: str, *, trials: int
) -> _Figures:
    """Many failovers of a group; each member that runs at the start is the lost leader equally often."""
    up, delays_s = tuple(members.up[0].tolist()), tuple(map(tuple, between_s.tolist()))
    return _figures(profile, up, delays_s, chance=(streams.seed, streams.replication, stream), trials=trials)


@lru_cache(maxsize=1024)  # they do not depend on faults: all runs of one cluster and seed ask for the same
def _figures(
    profile: Profile,
    up: tuple[bool, ...],
    delays_s: tuple[tuple[float, ...], ...],
    *,
    chance: tuple[int, int, str],
    trials: int,
) -> _Figures:
    """The figures of *trials* failovers; *chance* is the seed, the replication and the name of the stream."""
    seed, replication, stream = chance
    leaders, down = np.flatnonzero(up).tolist(), np.flatnonzero(np.logical_not(up)).tolist()
    rng = Streams(seed, replication).take(stream)
    failovers = failover(profile, np.array(delays_s), leaders, rng, down=down, trials=trials)
    return _Figures(
        mean_gap_s=float(failovers.write_gap_s.mean()),
        p99_gap_s=_quantile(failovers.write_gap_s, 0.99),
        more_than_one_term=float(np.mean(failovers.terms > 1)),
        mean_s=float(failovers.new_leader_s.mean()),
        median_s=_quantile(failovers.new_leader_s, 0.5),
        p99_s=_quantile(failovers.new_leader_s, 0.99),
    )


def _nodes(node: NDArray) -> NDArray:
    """Rows of the nodes that carry members at the start."""
    return np.unique(node[node >= 0])


def _commit(profile: Profile, between_s: NDArray, up: NDArray) -> tuple[NDArray, NDArray]:
    """(members,) a commit by who leads, and one that the farthest follower forwards; inf for a leader that is down."""
    commit_s = commit_latency(
        between_s, up, persist_s=profile.persist_s, leader_writes_first=profile.leader_writes_first
    )
    return commit_s, commit_s + ((between_s + between_s.T) * up).max(axis=1)


def _range(commit_s: NDArray) -> tuple[float, float]:
    """Least and most of those that can lead; inf without one."""
    some = commit_s[np.isfinite(commit_s)]
    return (float(some.min()), float(some.max())) if len(some) else (np.inf, np.inf)


def _quantile(values_s: NDArray, p: float) -> float:
    """An observed value, so that one of several inf is none."""
    return float(np.quantile(values_s, p, method="higher"))


def _subset_rows(what: str, subsets: Subsets, names: Sequence[str], nodes: Sequence[str]) -> list[dict[str, Any]]:
    lost, labels = (subsets.lost, names) if what == "members" else (subsets.nodes_lost, nodes)
    return [
        {
            "lost": ", ".join(label for label, gone in zip(labels, lost[i], strict=True) if gone),
            "up": int(subsets.up[i]),
            "quorum": bool(subsets.quorum[i]),
            "tolerates_members": int(subsets.tolerates_members[i]),
            "tolerates_nodes": int(subsets.tolerates_nodes[i]),
        }
        for i in range(len(lost))
    ]
