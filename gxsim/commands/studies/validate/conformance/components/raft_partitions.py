"""Check the Raft model against recorded network partitions, by simulating each configuration several times."""

import math
from collections.abc import Callable, Iterator, Mapping
from typing import Literal

import numpy as np
from msgspec import Struct, field

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.commands.studies.validate.conformance.base.sampled import (
    Proportion,
    RaftLibraryConfig,
    SampleSummary,
    check_mean,
    check_proportion,
)
from gxsim.simulation.raft.group import RaftCluster, VoterChange, uniform_delays
from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.simulation.raft.voter import VoterRole
from gxsim.util.nested_fields import field_at
from gxsim.util.rng import Streams

TRIALS = 12  # per configuration; one takes 30 to 100 ms, and a recording has about fifty configurations
FLOOR_MS = 30.0  # resolution of a commit gap: the client's proposal interval plus a round trip
Links = list[tuple[int, int]]


def _links_across(side: set[int], voters: int) -> Links:
    """Return both directions of every link between the members *side* and the rest."""
    others = set(range(voters)) - side
    return [pair for i in sorted(side) for j in sorted(others) for pair in ((i, j), (j, i))]


def _inbound_links(member: int, voters: int) -> Links:
    """Return the links that lead to *member*."""
    return [(i, member) for i in range(voters) if i != member]


# The links that each scenario cuts, given the leader, the followers in random order, and the number of voters.
CUTS: Mapping[str, Callable[[int, list[int], int], Links]] = {
    "leader_in_minority": lambda leader, rest, n: _links_across({leader, *rest[: (n - 1) // 2 - 1]}, n),
    "leader_alone": lambda leader, rest, n: _links_across({leader}, n),
    "followers_in_minority": lambda leader, rest, n: _links_across(set(rest[: (n - 1) // 2]), n),
    "one_follower_isolated": lambda leader, rest, n: _links_across({rest[0]}, n),
    "leader_follower_link_cut": lambda leader, rest, n: [(leader, rest[0]), (rest[0], leader)],
    "deaf_follower": lambda leader, rest, n: _inbound_links(rest[0], n),
    "deaf_leader": lambda leader, rest, n: _inbound_links(leader, n),
}


class PartitionOutcome(Struct):
    """The outcome of one partition. Times are in milliseconds since the cut; commits are those that a client sees."""

    new_leader_ms: float = math.nan
    stepdown_ms: float = math.nan
    terms_gained: int = 0
    elections_after_heal: int = 0
    last_election_ms: float = math.nan  # since the heal
    commits_ms: list[float] = field(default_factory=list)


class PartitionSettings(RaftLibraryConfig):
    scenario: Literal[
        "leader_in_minority",
        "leader_alone",
        "followers_in_minority",
        "one_follower_isolated",
        "leader_follower_link_cut",
        "deaf_follower",
        "deaf_leader",
    ]
    proposals_per_tick: Count
    trials: int = 0


def simulate_partition(
    config: PartitionSettings, partition_ticks: int, after_heal_ticks: int, rng: np.random.Generator
) -> PartitionOutcome:
    """Simulate one partition of a stable group under load, heal it after *partition_ticks*, and keep observing."""
    tick_s, voters = config.tick_ms / 1000, config.nodes
    group = _steady_group(config, rng)
    interval_s = tick_s / config.proposals_per_tick
    leader, start_s = group.leader, group.now_s
    accepted = _ClientCommits()
    for _ in _run_with_load(group, interval_s, start_s + rng.uniform(1, 2) * tick_s):
        pass
    cut_s, term = group.now_s, group.voters[leader].term
    followers = [int(i) for i in rng.permutation(voters) if i != leader]
    group.cut(CUTS[config.scenario](leader, followers, voters))
    result, heal_s = PartitionOutcome(), cut_s + tick_s * partition_ticks
    for moment in _run_with_load(group, interval_s, heal_s):
        since_ms = (moment.time_s - cut_s) * 1000
        if accepted.observe(moment):
            result.commits_ms.append(since_ms)
        if is_election_win(moment) and moment.after.id != leader and math.isnan(result.new_leader_ms):
            result.new_leader_ms = since_ms
        if moment.after.id == leader and moment.after.role is not VoterRole.LEADER and math.isnan(result.stepdown_ms):
            result.stepdown_ms = since_ms
    result.terms_gained = max(voter.term for voter in group.voters) - term
    group.heal()
    for moment in _run_with_load(group, interval_s, heal_s + tick_s * after_heal_ticks):
        if accepted.observe(moment):
            result.commits_ms.append((moment.time_s - cut_s) * 1000)
        if is_election_win(moment):
            result.elections_after_heal += 1
            result.last_election_ms = (moment.time_s - heal_s) * 1000
    return result


class _ClientCommits:
    """Distinguishes commits of client proposals from commits of a new leader's empty entry."""

    def __init__(self) -> None:
        self.empty_entry_index: dict[int, int] = {}  # by leader

    def observe(self, moment: VoterChange) -> bool:
        """Process *moment*, and return True if a leader commits a client proposal in it."""
        if is_election_win(moment):
            self.empty_entry_index[moment.after.id] = moment.after.log.last_index
        leads = moment.after.role is VoterRole.LEADER and moment.before.role is VoterRole.LEADER
        return leads and moment.after.commit > max(moment.before.commit, self.empty_entry_index.get(moment.after.id, 0))


def is_election_win(moment: VoterChange) -> bool:
    return moment.after.role is VoterRole.LEADER and moment.before.role is not VoterRole.LEADER


def _steady_group(config: PartitionSettings, rng: np.random.Generator) -> RaftCluster:
    """Create a group that has followed one leader for two to three election timeouts."""
    tick_s = config.tick_ms / 1000
    low_s, high_s = config.one_way_delay_min_ms / 1000, config.one_way_delay_max_ms / 1000
    profile = RaftProfile(
        tick_s=tick_s,
        election_ticks=config.election_tick,
        heartbeat_ticks=config.heartbeat_tick,
        pre_vote=config.prevote,
        check_quorum=config.check_quorum,
        persist_s=config.persist_ms / 1000,
    )
    delays_s = uniform_delays(low_s, config.nodes)
    group = RaftCluster(profile, delays_s, rng, jitter_s=high_s - low_s, loss=config.loss_probability)
    while True:
        while not group.is_steady():
            group.run(tick_s)
        leader, term = group.leader, group.voters[group.leader].term
        group.run(profile.election_timeout_s * rng.uniform(2, 3))
        if group.leader == leader and group.voters[leader].term == term and group.is_steady():
            return group


def _run_with_load(group: RaftCluster, interval_s: float, until_s: float) -> Iterator[VoterChange]:
    """Advance *group* to *until_s* while a client proposes every *interval_s* at each voter that believes it leads."""
    start_s = group.now_s
    for i in range(1, math.floor((until_s - start_s) / interval_s) + 1):
        yield from group.advance(start_s + i * interval_s)
        for voter in group.voters:
            if voter.role is VoterRole.LEADER:
                yield from group.propose(voter.id)
    yield from group.advance(until_s)


def longest_gap_ms(commits_ms: list[float], start_ms: float, end_ms: float) -> float:
    """Return the longest time without a commit between *start_ms* and *end_ms*."""
    inside = [commit_ms for commit_ms in commits_ms if start_ms < commit_ms <= end_ms]
    return float(np.diff([start_ms, *inside, end_ms]).max())


# The value of a trial for each recorded mean, given the times of the heal and of the end of the observation.
MEANS: Mapping[str, Callable[[PartitionOutcome, float, float], float]] = {
    "time_to_new_leader_ms": lambda outcome, heal, end: outcome.new_leader_ms,
    "time_to_old_leader_stepdown_ms": lambda outcome, heal, end: outcome.stepdown_ms,
    "longest_commit_gap_during_partition_ms": lambda outcome, heal, end: longest_gap_ms(outcome.commits_ms, 0.0, heal),
    "longest_commit_gap_after_heal_ms": lambda outcome, heal, end: longest_gap_ms(outcome.commits_ms, heal, end),
    "highest_term_growth_during_partition": lambda outcome, heal, end: outcome.terms_gained,
}
SHARES: Mapping[str, Callable[[PartitionOutcome], bool]] = {
    "p_new_leader_during_partition": lambda outcome: not math.isnan(outcome.new_leader_ms),
    "p_old_leader_stepped_down_during_partition": lambda outcome: not math.isnan(outcome.stepdown_ms),
    "p_election_after_heal": lambda outcome: outcome.elections_after_heal > 0,
}


class PartitionResults(Struct):
    """One configuration, and the recorded effects of its partition."""

    name: str
    config: PartitionSettings
    partition_ticks: Count
    observed_after_heal_ticks: Count
    p_new_leader_during_partition: Proportion
    p_old_leader_stepped_down_during_partition: Proportion
    p_election_after_heal: Proportion
    time_to_new_leader_ms: SampleSummary | None = None
    time_to_old_leader_stepdown_ms: SampleSummary | None = None
    longest_commit_gap_during_partition_ms: SampleSummary | None = None
    longest_commit_gap_after_heal_ms: SampleSummary | None = None
    highest_term_growth_during_partition: SampleSummary | None = None


class PartitionRecording(Struct):
    configurations: tuple[PartitionResults, ...]


def replay(recording: PartitionRecording) -> Iterator[ConformanceCheck]:
    """Simulate ``TRIALS`` network partitions for each recorded configuration, and compare their statistics.

    Yield a check for each proportion in SHARES, and for each mean in MEANS that both sides have.
    """
    for recorded in recording.configurations:
        config, ticks = recorded.config, recorded.observed_after_heal_ticks
        rng = Streams(0).take(f"validate/{recorded.name}")
        trials = [simulate_partition(config, recorded.partition_ticks, ticks, rng) for _ in range(TRIALS)]
        heal_ms = config.tick_ms * recorded.partition_ticks
        end_ms = heal_ms + config.tick_ms * ticks
        for name, holds in SHARES.items():
            share: Proportion = getattr(recorded, name)
            yield check_proportion(
                f"{recorded.name} {name}", np.array([holds(outcome) for outcome in trials]), share.p, config.trials
            )
        for name, value in MEANS.items():
            values = np.array([value(outcome, heal_ms, end_ms) for outcome in trials])
            values, summary = values[~np.isnan(values)], getattr(recorded, name)
            if summary and len(values):
                slack = FLOOR_MS if name.endswith("_ms") else 0.0
                yield check_mean(f"{recorded.name} {name}", values, summary, slack=slack)


_FORM = RecordingFormat(
    lambda document: field_at(document, "configurations", 0, "config", "kind") == "partition",
    PartitionRecording,
    replay,
)
FAMILY = RecordingFamily(name="raft_partitions", bound=0.98, forms=(_FORM,))
