"""Check against recordings of real etcd in which a member receives nothing for a while ("deaf"), or quorum is lost."""

from collections.abc import Iterator, Sequence
from typing import Literal

import numpy as np
from msgspec import Struct
from msgspec.structs import replace
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RecordingFamily,
    RecordingFormat,
    Share,
)
from gxsim.commands.studies.validate.conformance.base.sampled import (
    SampleSummary,
    check_distribution,
    check_mean,
    check_proportion,
    for_each_config,
    numeric_column,
)
from gxsim.commands.studies.validate.conformance.components.etcd_settings import (
    EtcdSettings,
    Members,
    RecordedEtcdConfig,
    settings_from_name,
)
from gxsim.commands.studies.validate.conformance.components.raft_partitions import (
    PartitionOutcome,
    PartitionSettings,
    simulate_partition,
)
from gxsim.simulation.raft.group import RaftCluster, uniform_delays
from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.simulation.raft.voter import VoterRole
from gxsim.util.rng import Streams

DEAF_TRIALS, LOSS_TRIALS = 24, 200
LOOPBACK_MS, PERSIST_MS = 0.3, 2.0
START_MS = 200.0  # from the start of an etcd process until it participates
NOISE_SHARE = 0.05  # extra KS distance allowed
NOISE_MS = 150.0  # the machine ran several clusters at once
DEAF_TICKS, WATCHED_TICKS = 45, 80  # 4 to 5 election timeouts, then 8
DeafMode = Literal["deaf_follower", "deaf_leader"]


class DeafConfig(RecordedEtcdConfig, kw_only=True):
    mode: DeafMode


class DeafSummary(Struct):
    """The summary of all trials of one configuration in which a member is deaf for a while."""

    config: DeafConfig
    trials: int
    election_won_after_heal_share: Share
    heal_to_last_election_ms: SampleSummary
    term_growth_while_deaf: SampleSummary


class DeafTrial(Struct, kw_only=True):
    config: str
    members: Members
    prevote: bool
    deaf_member: str
    term_before: int
    highest_term_at_heal: int
    elections_won_after_heal: int
    heal_to_last_election_ms: float | None = None


class QuorumLossTimes(Struct):
    restart_to_first_write_ms: SampleSummary
    surviving_leader_stepdown_ms: SampleSummary


class QuorumLossSummary(Struct):
    """The summary of all trials of one configuration in which a majority is killed, with and without the leader."""

    config: RecordedEtcdConfig
    leader_killed: QuorumLossTimes
    leader_survived_kill: QuorumLossTimes


class QuorumLossTrial(EtcdSettings, kw_only=True):
    config: str
    leader_among_killed: bool
    writes_started_after_kill_that_succeeded: int
    surviving_leader_stepdown_ms: float | None = None
    restart_to_first_write_ms: float | None = None
    serializable_read: str
    linearizable_read: str
    put: str


def simulate_deaf_member(name: str, mode: DeafMode, settings: RecordedEtcdConfig) -> list[PartitionOutcome]:
    """Simulate trials in which one etcd member receives no messages for a while and then recovers.

    *mode* says whether it is the leader or a follower. *name* selects the random stream.
    """
    config = PartitionSettings(
        scenario=mode,
        nodes=settings.members,
        tick_ms=settings.heartbeat_ms,
        election_tick=settings.election_ticks,
        one_way_delay_min_ms=LOOPBACK_MS + settings.oneway_ms,
        one_way_delay_max_ms=LOOPBACK_MS + settings.oneway_ms,
        prevote=settings.prevote,
        check_quorum=True,
        proposals_per_tick=4,
        persist_ms=PERSIST_MS,
    )
    rng = Streams(0).take(f"validate/{name}")
    return [simulate_partition(config, DEAF_TICKS, WATCHED_TICKS, rng) for _ in range(DEAF_TRIALS)]


def _check_deaf_summary(recorded: DeafSummary) -> Iterator[ConformanceCheck]:
    """Simulate a member that temporarily receives no messages, and compare with the *recorded* summary.

    Check how often an election follows its recovery, the time until the last election, and the increase of the term.
    """
    config, name = recorded.config, recorded.config.label
    trials = simulate_deaf_member(name, config.mode, config)
    unseated = np.array([outcome.elections_after_heal > 0 for outcome in trials])
    yield check_proportion(f"{name} unseats", unseated, recorded.election_won_after_heal_share, recorded.trials)
    settled_ms = np.array([outcome.last_election_ms for outcome in trials])[unseated]
    if recorded.heal_to_last_election_ms.count and len(settled_ms):
        yield check_mean(f"{name} settles", settled_ms, recorded.heal_to_last_election_ms, slack=NOISE_MS)
    terms = np.array([outcome.terms_gained for outcome in trials])
    yield check_mean(f"{name} terms", terms, recorded.term_growth_while_deaf, slack=0.1)


def _check_deaf_trials(name: str, rows: Sequence[DeafTrial]) -> Iterator[ConformanceCheck]:
    """Simulate a member that temporarily receives no messages, and compare with the recorded trials in *rows*.

    Check how often an election follows its recovery, the time until the last election, and the increase of the term.
    """
    mode: DeafMode = "deaf_leader" if rows[0].deaf_member == "leader" else "deaf_follower"
    settings = replace(settings_from_name(name), members=rows[0].members, prevote=rows[0].prevote)
    trials = simulate_deaf_member(f"{name} trials", mode, settings)
    unseated = np.array([outcome.elections_after_heal > 0 for outcome in trials])
    won = numeric_column(rows, "elections_won_after_heal")
    yield check_proportion(f"{name} unseated", unseated, float(np.mean(won > 0)), len(rows))
    settled_ms = np.array([outcome.last_election_ms for outcome in trials])[unseated]
    recorded_ms = numeric_column(rows, "heal_to_last_election_ms")
    if len(settled_ms) and len(recorded_ms):
        yield check_distribution(f"{name} time to settle", settled_ms, recorded_ms, slack=NOISE_SHARE)
    grown = numeric_column(rows, "highest_term_at_heal") - numeric_column(rows, "term_before")
    gained = np.array([outcome.terms_gained for outcome in trials], float)
    yield check_distribution(f"{name} terms gained", gained, grown, slack=NOISE_SHARE)


def _simulate_restarts_ms(name: str, settings: EtcdSettings, *, leader_too: bool) -> tuple[NDArray, NDArray]:
    """Simulate quorum losses, and return the times to the leader's step-down and from the restart to the first write.

    *name* selects the random stream. Leaders that have not stepped down by the restart are left out.
    """
    profile = RaftProfile(
        tick_s=settings.heartbeat_ms / 1000,
        election_ticks=settings.election_ticks,
        pre_vote=settings.prevote,
        persist_s=PERSIST_MS / 1000,
    )
    rng = Streams(0).take(f"validate/{name}")
    stepdown_ms, writable_ms = simulate_quorum_loss(profile, settings.members, leader_too=leader_too, rng=rng).T * 1000
    return stepdown_ms[~np.isnan(stepdown_ms)], writable_ms + START_MS


def _check_quorum_loss_summary(recorded: QuorumLossSummary) -> Iterator[ConformanceCheck]:
    """Check a summary: when a leader without quorum steps down, and the time from a restart to the first write."""
    cases = {"leader_killed": recorded.leader_killed, "leader_survived_kill": recorded.leader_survived_kill}
    for case, times in cases.items():
        name = f"{recorded.config.label} {case}"
        stepdown_ms, write_ms = _simulate_restarts_ms(name, recorded.config, leader_too=case == "leader_killed")
        if times.surviving_leader_stepdown_ms.count:
            yield check_mean(f"{name} stepdown", stepdown_ms, times.surviving_leader_stepdown_ms, slack=NOISE_MS)
        yield check_mean(f"{name} first write", write_ms, times.restart_to_first_write_ms, slack=NOISE_MS)


def _check_quorum_loss_trials(name: str, rows: Sequence[QuorumLossTrial]) -> Iterator[ConformanceCheck]:
    """Check single trials: the step-down and first-write times, and that only local reads work without quorum."""
    for case, is_leader_killed in (("leader killed", True), ("leader survived", False)):
        runs = [row for row in rows if row.leader_among_killed == is_leader_killed]
        if not runs:
            continue
        stepdown_ms, write_ms = _simulate_restarts_ms(f"{name} trials {case}", rows[0], leader_too=is_leader_killed)
        recorded_ms = numeric_column(runs, "surviving_leader_stepdown_ms")
        if len(recorded_ms):
            yield check_distribution(f"{name} {case} stepdown", stepdown_ms, recorded_ms, slack=NOISE_SHARE)
        wrote_ms = numeric_column(runs, "restart_to_first_write_ms")
        yield check_distribution(f"{name} {case} first write", write_ms, wrote_ms, slack=NOISE_SHARE)
    for row in rows:
        timed_out = all("deadline exceeded" in answer for answer in (row.linearizable_read, row.put))
        no_writes = row.writes_started_after_kill_that_succeeded == 0
        yield ConformanceCheck(
            f"{name} no quorum",
            timed_out and no_writes and row.serializable_read == "ok",
            f"local read {row.serializable_read}, write {row.put}",
        )


def simulate_quorum_loss(profile: RaftProfile, voters: int, *, leader_too: bool, rng: np.random.Generator) -> NDArray:
    """Simulate killing a majority, with the leader if *leader_too*, and then restarting one member.

    Return seconds with the shape (trials, 2): from the kill until a surviving leader steps down (NaN if it does not),
    and from the restart until the group accepts writes.
    """
    timeout_s = profile.election_timeout_s
    results: list[tuple[float, float]] = []
    while len(results) < LOSS_TRIALS:
        group = RaftCluster(profile, uniform_delays(LOOPBACK_MS / 1000, voters), rng)
        while not group.is_steady():
            group.run(timeout_s)
        group.run(timeout_s * rng.uniform(2, 3))
        leader, start_s, stepdown_s = group.leader, group.now_s, np.nan
        others = [int(i) for i in rng.permutation(voters) if i != leader]
        killed = ([leader, *others] if leader_too else others)[: voters // 2 + 1]
        for member in killed:
            group.crash(member)
        for moment in group.advance(start_s + max(3.0, 1.6 * timeout_s) + timeout_s * rng.uniform(0, 1)):
            if moment.after.id == leader and moment.after.role is not VoterRole.LEADER and np.isnan(stepdown_s):
                stepdown_s = moment.time_s - start_s
        returned_s = group.now_s
        for _ in group.restart(int(rng.choice(killed))):
            pass
        while not group.is_writable():
            for _ in group.advance(group.next_s):
                pass
        results.append((stepdown_s, group.now_s - returned_s))
    return np.array(results)


_DEAF_COLUMNS = ("deaf_member", "deaf_ms", "heal_to_last_election_ms")
_QUORUM_LOSS_COLUMNS = ("leader_among_killed", "restart_to_first_write_ms", "linearizable_read")
_FORMS = (
    RecordingFormat.table(DeafTrial, for_each_config(_check_deaf_trials), *_DEAF_COLUMNS),
    RecordingFormat.table(QuorumLossTrial, for_each_config(_check_quorum_loss_trials), *_QUORUM_LOSS_COLUMNS),
    RecordingFormat.summaries(DeafSummary, _check_deaf_summary, "config", "heal_to_last_election_ms"),
    RecordingFormat.summaries(QuorumLossSummary, _check_quorum_loss_summary, "leader_killed", "leader_survived_kill"),
)
FAMILY = RecordingFamily(name="etcd_outages", bound=0.9, forms=_FORMS)
