"""Tables on the failure tolerance, commit latency and failover time of consensus groups."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.failures.outage.quorum_domains import (
    Voters,
    find_critical_domains,
)
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.spec.model import Network
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.raft.failover import TRIALS, simulate_failover
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import TIMERS, RaftProfile, group_profile
from gxsim.simulation.raft.subsets import FailureSubsets, member_subsets, node_subsets, without_failure
from gxsim.simulation.results.consensus import is_commit_latency_known
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.pairs import GroupedMatrix, PairMatrix, submatrix
from gxsim.util.kernels.quorum import majority
from gxsim.util.rng import Streams

MAX_SUBSET_MEMBERS = 10  # 1 024 subsets; QuorumSubsetRow names this limit
MODELLED = "as modelled"
NO_DELAY = " and no delay between nodes"
COMPARISON_TRIALS = 500  # elections per compared network, which gives the mean to 1%

GroupName = Annotated[str, "Name of the consensus group", "Group"]
MemberCount = Annotated[int, "Voting members"]
MembersUp = Annotated[int, "Members that are up"]
MembersNeeded = Annotated[int, "Members needed for quorum", "Needed"]
NodeCount = Annotated[int, "Nodes that the members run on"]
MemberTolerance = Annotated[int, "Member failures tolerated; -1 without quorum", "Tolerates members"]
NodeTolerance = Annotated[int, "Node failures tolerated; -1 without quorum", "Tolerates nodes"]
LeastCommit = Annotated[float | None, "Commit latency with the best leader; inf if none can commit; empty if unknown"]
MostCommit = Annotated[float | None, "Commit latency with the worst leader"]
Forwarded = Annotated[float | None, "Commit latency of a write that the farthest follower forwards", "Forwarded"]
RepeatedElections = Annotated[float, "Share of elections that take more than one term, 0 to 1", "More than one term"]


class ConsensusGroupRow(Row, frozen=True):
    """Failure tolerance, commit latency and failover time of each consensus group at the start."""

    group: GroupName
    protocol: Annotated[str, "Protocol, which sets the timers; or a detected datastore, which has no timings"]
    heartbeat_s: Annotated[float | None, "Heartbeat interval"]
    election_timeout_s: Annotated[float | None, "Minimum election timeout"]
    members: MemberCount
    up: MembersUp
    needed: MembersNeeded
    nodes: NodeCount
    tolerates_members: MemberTolerance
    tolerates_nodes: NodeTolerance
    least_commit_s: LeastCommit
    most_commit_s: MostCommit
    forwarded_s: Forwarded
    mean_gap_s: Annotated[float | None, "Mean write pause after the leader fails; inf if none is elected"]
    p99_gap_s: Annotated[float | None, "p99 of the write pause after the leader fails"]
    assumes: Annotated[str, "Assumed values behind its timings"]


CONSENSUS_GROUPS = TableSchema.of(ConsensusGroupRow, "consensus_groups", given_by=("gxsim run", "gxsim quorum"))


class QuorumSubsetRow(Row, frozen=True):
    """Quorum after each combination of member or node failures, in groups of up to 10 members or nodes."""

    group: GroupName
    losing: Annotated[str, "What fails: members or nodes"]
    lost: Annotated[str, "Names of the failed members or nodes, if any"]
    up: Annotated[int, "Members that are left", "Up"]
    quorum: Annotated[bool, "Whether they form a quorum", "Quorum"]
    tolerates_members: Annotated[int, "Further member failures tolerated; -1 without quorum", "Tolerates members"]
    tolerates_nodes: Annotated[int, "Further node failures tolerated; -1 without quorum", "Tolerates nodes"]


QUORUM_SUBSETS = TableSchema.of(QuorumSubsetRow, "quorum_subsets", given_by=("gxsim run", "gxsim quorum"))


class RoundTripRow(Row, frozen=True):
    """Commit latency and failover time of each consensus group at several round-trip times."""

    group: GroupName
    network: Annotated[str, "Network between the nodes: as modelled, or others to compare with", "Network"]
    round_trip_s: Annotated[float | None, "Longest round-trip time between two members; empty if unknown", "Round trip"]
    least_commit_s: LeastCommit
    most_commit_s: MostCommit
    forwarded_s: Forwarded
    mean_gap_s: Annotated[float, "Mean write pause after the leader fails; inf if none is elected", "Failover"]
    more_than_one_term: RepeatedElections


ROUND_TRIPS = TableSchema.of(RoundTripRow, "round_trips", given_by=("gxsim run", "gxsim quorum"))


class ElectionTimeRow(Row, frozen=True):
    """Election time of each consensus group, with its own timers and with those of other systems."""

    group: GroupName
    timers: Annotated[str, "Timers of the group itself (as modelled), or of another system", "Timers"]
    heartbeat_s: Annotated[float, "Heartbeat interval", "Heartbeat"]
    election_timeout_s: Annotated[float, "Minimum election timeout", "Timeout"]
    mean_s: Annotated[float, "Mean time to elect a new leader; inf if none is elected", "Mean"]
    median_s: Annotated[float, "Median time to elect a new leader", "Median"]
    p99_s: Annotated[float, "p99 of the time to elect a new leader", "p99"]
    mean_gap_s: Annotated[float, "Mean time without writes", "No writes"]
    more_than_one_term: RepeatedElections


FAILOVER = TableSchema.of(ElectionTimeRow, "failover", given_by=("gxsim quorum",))


class QuorumDomainRow(Row, frozen=True):
    """Each failure domain whose failure alone breaks the quorum of a consensus group, as placed at the start."""

    group: GroupName
    domain_kind: Annotated[str, "node, zone, region, or domain for one that the Model declares", "Kind"]
    domain: Annotated[str, "Name of the failure domain", "Domain"]
    up: Annotated[int, "Members that are left", "Left"]
    needed: MembersNeeded


QUORUM_DOMAINS = TableSchema.of(QuorumDomainRow, "quorum_domains", given_by=("gxsim quorum",))


class WorstMomentRow(Row, frozen=True):
    """Each consensus group when it tolerates the fewest further failures. Only for a Scenario with faults."""

    group: GroupName
    time_s: Annotated[float, "When the group first is in this state"]
    members: MemberCount
    up: MembersUp
    needed: MembersNeeded
    nodes: NodeCount
    tolerates_members: MemberTolerance
    tolerates_nodes: NodeTolerance
    down: Annotated[tuple[str, ...], "Members that are down"]
    critical_domains: Annotated[tuple[str, ...], "Domains whose failure would then break the quorum, as kind/name"]


WORST_MOMENT = TableSchema.of(WorstMomentRow, "quorum_worst_moment", given_by=("gxsim quorum",))


class DetectedGroup(NamedTuple):
    """The *voters* of a datastore whose *software* is recognised by its image. Its timers are unknown."""

    voters: Voters
    software: str


def group_table(
    groups: Sequence[Members],
    delays_s: PairMatrix,
    streams: Streams,
    detected: Sequence[DetectedGroup] = (),
    *,
    has_network: bool = True,
) -> Table[ConsensusGroupRow]:
    """Tabulate each group's timers, failure tolerance, commit latency and failover time.

    Commit latency is unknown unless the Model *has_network*: it would reflect only the assumed disk write.
    """
    rows = []
    for members in groups:
        profile, between_s = group_profile(members.group), _member_delays_s(members, delays_s)
        commit_s, forwarded_s = _commit_latencies_s(profile, between_s, members.up[0])
        failovers = _failover_stats(
            members, profile, between_s, streams, f"consensus/{members.group.name}/failover", trials=TRIALS
        )
        min_commit_s, max_commit_s = _finite_range(commit_s)
        is_known = is_commit_latency_known(members, has_network=has_network)
        rows.append(
            ConsensusGroupRow(
                group=members.group.name,
                protocol=members.group.protocol,
                heartbeat_s=profile.tick_s * profile.heartbeat_ticks,
                election_timeout_s=profile.election_timeout_s,
                **_tolerance_columns(members.node[0], members.up[0]),
                least_commit_s=_if_known(min_commit_s, is_known),
                most_commit_s=_if_known(max_commit_s, is_known),
                forwarded_s=_if_known(_finite_range(forwarded_s)[1], is_known),
                mean_gap_s=failovers.mean_gap_s,
                p99_gap_s=failovers.p99_gap_s,
                assumes=_assumptions(profile, has_network),
            )
        )
    for voters, software in detected:
        rows.append(
            ConsensusGroupRow(
                group=voters.group,
                protocol=software,
                heartbeat_s=None,
                election_timeout_s=None,
                **_tolerance_columns(voters.node, voters.up, voters.needed),
                least_commit_s=None,
                most_commit_s=None,
                forwarded_s=None,
                mean_gap_s=None,
                p99_gap_s=None,
                assumes="",
            )
        )
    return CONSENSUS_GROUPS.build(rows)


def domain_table(groups: Sequence[Voters], domains: Sequence[Failure]) -> Table[QuorumDomainRow]:
    """Tabulate the *domains* that the quorum of each group depends on."""
    return QUORUM_DOMAINS.build(
        QuorumDomainRow(
            group=voters.group,
            domain_kind=critical.failure.kind.value,
            domain=critical.failure.name,
            up=critical.left,
            needed=voters.needed,
        )
        for voters in groups
        for critical in find_critical_domains(voters, domains)
    )


def worst_moment_table(groups: Sequence[Voters], domains: Sequence[Failure]) -> Table[WorstMomentRow]:
    """Tabulate *groups*, each given at its worst moment."""
    return WORST_MOMENT.build(
        WorstMomentRow(
            group=voters.group,
            time_s=voters.time_s,
            **_tolerance_columns(voters.node, voters.up, voters.needed),
            down=tuple(name for name, is_up in zip(voters.names, voters.up, strict=True) if not is_up),
            critical_domains=tuple(domain.failure.key.target for domain in find_critical_domains(voters, domains)),
        )
        for voters in groups
    )


def _tolerance_columns(node: NDArray, up: NDArray, needed: int = 0) -> dict[str, int]:
    """Compute the cells on size and failure tolerance from each member's *node* row and whether it is *up*."""
    intact = without_failure(node, up, needed)
    return {
        "members": len(up),
        "up": int(up.sum()),
        "needed": needed or int(majority(len(up))),
        "nodes": len(_member_nodes(node)),
        "tolerates_members": int(intact.tolerates_members[0]),
        "tolerates_nodes": int(intact.tolerates_nodes[0]),
    }


def subset_table(
    groups: Sequence[Members], node_names: Sequence[str], detected: Sequence[DetectedGroup] = ()
) -> Table[QuorumSubsetRow]:
    """Tabulate the quorum after each combination of member failures, and of node failures.

    Groups with more than ``MAX_SUBSET_MEMBERS`` members or nodes are skipped.
    """
    rows = list[QuorumSubsetRow]()
    placements = [(members.group.name, members.names, members.node[0], members.up[0], 0) for members in groups]
    placements += [(voters.group, voters.names, voters.node, voters.up, voters.needed) for voters, _ in detected]
    for name, member_names, node, up, needed in placements:
        labels = [node_names[row] for row in _member_nodes(node)]
        if len(node) <= MAX_SUBSET_MEMBERS:
            subsets = member_subsets(node, up, needed)
            rows += _subset_rows(name, "members", subsets, subsets.lost, member_names)
        if len(labels) <= MAX_SUBSET_MEMBERS:
            subsets = node_subsets(node, up, needed)
            rows += _subset_rows(name, "nodes", subsets, subsets.nodes_lost, labels)
    return QUORUM_SUBSETS.build(rows)


def round_trip_table(
    groups: Sequence[Members], networks: Mapping[str, PairMatrix], streams: Streams, *, has_network: bool = True
) -> Table[RoundTripRow]:
    """Tabulate commit latency and failover time under each of the *networks*, given as one-way node delays.

    Groups on a single node have no round trip and are left out.
    """
    rows = []
    for members in groups:
        if len(_member_nodes(members.node[0])) < 2:
            continue
        profile = group_profile(members.group)
        for name, delays_s in networks.items():
            between_s = _member_delays_s(members, delays_s)
            commit_s, forwarded_s = _commit_latencies_s(profile, between_s, members.up[0])
            stream = f"consensus/{members.group.name}/round trips/{name}"
            failovers = _failover_stats(members, profile, between_s, streams, stream, trials=COMPARISON_TRIALS)
            min_commit_s, max_commit_s = _finite_range(commit_s)
            is_known = has_network or name != MODELLED
            rows.append(
                RoundTripRow(
                    group=members.group.name,
                    network=name,
                    round_trip_s=_if_known(float((between_s + between_s.T).max()), is_known),
                    least_commit_s=_if_known(min_commit_s, is_known),
                    most_commit_s=_if_known(max_commit_s, is_known),
                    forwarded_s=_if_known(_finite_range(forwarded_s)[1], is_known),
                    mean_gap_s=failovers.mean_gap_s,
                    more_than_one_term=failovers.more_than_one_term,
                )
            )
    return ROUND_TRIPS.build(rows)


def failover_table(
    groups: Sequence[Members], delays_s: PairMatrix, streams: Streams, *, trials: int
) -> Table[ElectionTimeRow]:
    """Tabulate the time without a leader, and without writes, after a leader fails, for several sets of timers.

    Times are inf if the group cannot elect another leader. Single-member groups are left out.
    """
    rows = []
    for members in groups:
        if len(members.names) < 2:
            continue
        for name, profile in {MODELLED: group_profile(members.group), **TIMERS}.items():
            stream = f"consensus/{members.group.name}/failover/{name}"
            failovers = _failover_stats(
                members, profile, _member_delays_s(members, delays_s), streams, stream, trials=trials
            )
            rows.append(
                ElectionTimeRow(
                    group=members.group.name,
                    timers=name,
                    heartbeat_s=profile.tick_s * profile.heartbeat_ticks,
                    election_timeout_s=profile.election_timeout_s,
                    mean_s=failovers.mean_s,
                    median_s=failovers.median_s,
                    p99_s=failovers.p99_s,
                    mean_gap_s=failovers.mean_gap_s,
                    more_than_one_term=failovers.more_than_one_term,
                )
            )
    return FAILOVER.build(rows)


def _if_known(time_s: float, is_known: bool) -> float | None:
    """Return *time_s* if *is_known*, else None. An infinite time is always returned, as no delay can change it."""
    return time_s if is_known or time_s == np.inf else None


def _assumptions(profile: RaftProfile, has_network: bool) -> str:
    """Describe the assumed disk latency, and the absence of network delays if the Model has none."""
    disk = f"{1000 * profile.persist_s:.3g}ms for a write to disk"
    return disk if has_network else disk + NO_DELAY


def _member_delays_s(members: Members, delays_s: PairMatrix) -> NDArray:
    """Return the matrix of one-way delays between the members at time 0."""
    return submatrix(delays_s, np.maximum(members.node[0], 0))


class _FailoverStats(NamedTuple):
    """Statistics over many simulated failovers: the write gap, and the time until a new leader is elected."""

    mean_gap_s: float
    p99_gap_s: float
    more_than_one_term: float
    mean_s: float
    median_s: float
    p99_s: float


def _failover_stats(
    members: Members, profile: RaftProfile, between_s: NDArray, streams: Streams, stream: str, *, trials: int
) -> _FailoverStats:
    """Simulate *trials* failovers of a group. Each member that is up is the failed leader equally often.

    *between_s* is the matrix of network delays between the members. *stream* names the random stream to use.
    """
    up, delays_s = tuple(members.up[0].tolist()), tuple(map(tuple, between_s.tolist()))
    return _simulate_failovers(
        profile, up, delays_s, stream_key=(streams.seed, streams.replication, stream), trials=trials
    )


@lru_cache(maxsize=1024)  # independent of faults, so all runs of a cluster and seed share the result
def _simulate_failovers(
    profile: RaftProfile,
    up: tuple[bool, ...],
    delays_s: tuple[tuple[float, ...], ...],
    *,
    stream_key: tuple[int, int, str],
    trials: int,
) -> _FailoverStats:
    """Simulate *trials* failovers from hashable arguments. *stream_key* is (seed, replication, stream name)."""
    seed, replication, stream = stream_key
    leaders, down = np.flatnonzero(up).tolist(), np.flatnonzero(np.logical_not(up)).tolist()
    rng = Streams(seed, replication).take(stream)
    failovers = simulate_failover(profile, np.array(delays_s), leaders, rng, down=down, trials=trials)
    return _FailoverStats(
        mean_gap_s=float(failovers.write_gap_s.mean()),
        p99_gap_s=_quantile(failovers.write_gap_s, 0.99),
        more_than_one_term=float(np.mean(failovers.terms > 1)),
        mean_s=float(failovers.new_leader_s.mean()),
        median_s=_quantile(failovers.new_leader_s, 0.5),
        p99_s=_quantile(failovers.new_leader_s, 0.99),
    )


def _member_nodes(node: NDArray) -> NDArray:
    """Return the distinct node rows of the members that are scheduled."""
    return np.unique(node[node >= 0])


def _commit_latencies_s(profile: RaftProfile, between_s: NDArray, up: NDArray) -> tuple[NDArray, NDArray]:
    """Return the direct and the forwarded commit latency with each member as leader; inf if that member is down.

    *between_s* is the matrix of one-way delays between the members, and *up* masks those that run. A forwarded write
    adds the round trip to the most distant member that is up.
    """
    commit_s = commit_latency(
        between_s, up, persist_s=profile.persist_s, leader_writes_first=profile.leader_writes_first
    )
    return commit_s, commit_s + ((between_s + between_s.T) * up).max(axis=1)


def _finite_range(commit_s: NDArray) -> tuple[float, float]:
    """Return the minimum and maximum of the finite latencies, or inf twice if there is none."""
    finite_s = commit_s[np.isfinite(commit_s)]
    return (float(finite_s.min()), float(finite_s.max())) if len(finite_s) else (np.inf, np.inf)


def _quantile(values_s: NDArray, p: float) -> float:
    """Return the quantile *p* without interpolation, which would turn infinite values into NaN."""
    return float(np.quantile(values_s, p, method="higher"))


def _subset_rows(
    group: str, what: str, subsets: FailureSubsets, lost: NDArray, labels: Sequence[str]
) -> list[QuorumSubsetRow]:
    """Build one row per subset of failed members or nodes. *lost* masks the *labels* that fail in each."""
    return [
        QuorumSubsetRow(
            group=group,
            losing=what,
            lost=", ".join(label for label, has_failed in zip(labels, lost[i], strict=True) if has_failed),
            up=int(subsets.up[i]),
            quorum=bool(subsets.quorum[i]),
            tolerates_members=int(subsets.tolerates_members[i]),
            tolerates_nodes=int(subsets.tolerates_nodes[i]),
        )
        for i in range(len(lost))
    ]


ROUND_TRIPS_S = {"1ms": 0.001, "5ms": 0.005}


def static_quorum_tables(
    case: Case, state: ClusterState, groups: Sequence[Members], streams: Streams, detected: Sequence[DetectedGroup] = ()
) -> list[AnyTable]:
    """Build the tables that depend only on where the members of *groups* run at time 0.

    *detected* adds the datastores with a quorum that the Model does not list. Elections are simulated when their table
    is first read.
    """
    delays_s = delays_by_region(case.model.network, state.nodes)
    has_network = case.model.network is not None
    networks = _comparison_networks(case.model.network, state, delays_s)
    return [
        CONSENSUS_GROUPS.deferred(lambda: group_table(groups, delays_s, streams, detected, has_network=has_network)),
        subset_table(groups, [node.name for node in state.nodes], detected),
        ROUND_TRIPS.deferred(lambda: round_trip_table(groups, networks, streams, has_network=has_network)),
    ]


def _comparison_networks(
    network: Network | None, state: ClusterState, delays_s: GroupedMatrix
) -> dict[str, GroupedMatrix]:
    """Return the node delays to compare, by name: the Model's, fixed round trips, and its other delay source."""
    same_s = network.same_node_delay_s if network else 0.0
    networks = {MODELLED: delays_s}
    for name, trip_s in ROUND_TRIPS_S.items():
        networks[name] = GroupedMatrix(np.zeros(len(state.nodes), np.intp), np.array([[trip_s / 2]]), same_s)
    if network and network.links:
        other = {"links": "distance", "distance": "links"}[network.delays]
        networks[f"by {other}"] = delays_by_region(replace(network, delays=other), state.nodes)
    return networks
