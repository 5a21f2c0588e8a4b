"""Check against recordings of killed Fabric orderers: elections, client responses, and acknowledged but lost writes.

Summaries and trial rows give the election times. Trial rows and logged events also say when a leader existed, so the
consequences can be checked for each trial on its own.
"""

import math
from collections.abc import Iterator, Sequence
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RecordingFormat,
    first_value,
    has_keys,
)
from gxsim.commands.studies.validate.conformance.base.sampled import (
    SampleSummary,
    check_mean,
    check_proportion,
    check_quantiles,
)
from gxsim.commands.studies.validate.conformance.components.etcd_outages import simulate_quorum_loss
from gxsim.fabric.broadcast import ACCEPTED, FORWARDED, REJECTED, PersistentStreams, classify_responses
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.model.spec.ledger import LedgerPatience
from gxsim.simulation.raft.group import RaftCluster, uniform_delays
from gxsim.simulation.raft.profiles import PROFILES
from gxsim.simulation.raft.voter import NO_MEMBER, VoterRole
from gxsim.util.kernels.batching import BlockCutterRules, cut_blocks
from gxsim.util.rng import Streams

ORDERERS = 5
LOOPBACK_S, WRITE_S, HANDLE_S = 0.0003, 0.002, 0.001  # one-way delay; one synchronous write; client to leader
COMMIT_S = 2 * LOOPBACK_S + WRITE_S
MIB = 1024**2
# Five orderers write each block to their log and to their ledger, all on one disk of about 200 MiB/s.
WRITE_S_PER_BYTE = 10 / (200 * MIB)
NOISE_MS = 60.0  # blocks arrived this late on the busy machine, most of all at low rates
ENVELOPE_BYTES = 1924
KILLS_PER_TRIAL = 4  # simulated kills per recorded kill
TIMEOUT_S = 1.0  # batch timeout of the recorded channel
STALLED_MS = 600.0  # a campaign that wins this late was rejected first
RATE = 100.0  # transactions per second over all clients, half of them on fresh streams
STREAM_GAP_S = 0.1  # between two messages of one persistent stream
SURVIVOR_STREAMS = 8.0  # streams to survivors; each acknowledges one message that the dead leader never received
MIN_TRIALS = 10  # with fewer trials, distributions are not tested
STALL_MS = 150.0  # typical delay of single blocks and responses on the busy machine
MIN_MATCHING_SHARE = 0.9  # required share of a trial's responses; the others hit a stall of the machine
BROKEN_MS = 350.0  # for this long, messages to the dead leader go into a breaking connection
STATUS = {"SUCCESS": ACCEPTED, "SERVICE_UNAVAILABLE: timed": FORWARDED, "SERVICE_UNAVAILABLE: no Ra": REJECTED}


class LeaderKilled(Struct):
    """The summary of all trials in which the leader is killed."""

    trials: Annotated[int, Meta(ge=1, le=1000, description="a whole number from 1 to 1000")]
    kill_to_first_campaign_ms: SampleSummary
    kill_to_new_leader_ms: SampleSummary
    first_campaign_to_new_leader_ms: SampleSummary
    kill_to_first_block_with_fresh_stream_tx_ms: SampleSummary
    kill_to_first_block_with_persistent_stream_tx_ms: SampleSummary
    acked_success_never_in_a_block: SampleSummary


class MajorityKilled(Struct):
    restart_to_serving_ms: SampleSummary
    restart_to_leader_ms: SampleSummary


class KillSummaries(Struct):
    leader_killed: LeaderKilled | None = None
    three_killed_then_one_restarted: MajorityKilled | None = None


class KillTrial(Struct, kw_only=True):
    """One recorded kill. Times are counted from the kill."""

    scenario: str
    trial: str
    t_first_campaign_ms: float
    t_new_leader_ms: float
    t_leader_accepting_ms: float
    t_first_block_with_fresh_stream_tx_ms: float | None = None
    t_first_block_with_persistent_stream_tx_ms: float | None = None
    last_block_before_gap_ms: float
    acked_success_never_in_a_block: float


class OrdererEvent(Struct):
    event: str
    orderer: int
    t_ms: float


class TrialLog(Struct):
    """The orderers' log events of one trial, and each transaction that was sent on a fresh stream.

    A transaction is (orderer, sent time, response time, response, delivery time).
    """

    scenario: str
    trial: int
    events: tuple[OrdererEvent, ...]
    fresh_stream_orderer_sent_ack_status_deliver: tuple[tuple[int, float, float, str, float | None], ...] | None = None


def cutting_rules(timeout_s: float, count: int, preferred_bytes: int) -> BlockCutterRules:
    return BlockCutterRules(
        batch_timeout_s=timeout_s,
        max_message_count=count,
        preferred_max_bytes=preferred_bytes,
        write_s=WRITE_S,
        write_s_per_byte=WRITE_S_PER_BYTE,
        commit_s=(COMMIT_S,),
    )


def simulate_leader_kills(count: int, rng: np.random.Generator) -> NDArray:
    """Simulate *count* leader kills, restarting the orderer after each.

    Return the seconds until the first campaign and until a new leader, with the shape (count, 2).
    """
    group = RaftCluster(PROFILES["fabric"], uniform_delays(LOOPBACK_S, ORDERERS), rng)
    results: list[tuple[float, float]] = []
    while len(results) < count:
        while not group.is_steady():
            group.run(group.profile.election_timeout_s)
        group.run(group.profile.election_timeout_s * rng.uniform(1, 2))
        killed, start_s, campaign_s = group.leader, group.now_s, math.nan
        group.crash(killed)
        while group.leader == NO_MEMBER:
            for moment in group.advance(group.next_s):
                if math.isnan(campaign_s) and moment.after.role is VoterRole.PRE_CANDIDATE:
                    campaign_s = moment.time_s - start_s
        results.append((campaign_s, group.now_s - start_s))
        group.run(rng.uniform(0, group.profile.election_timeout_s))
        for _ in group.restart(killed):
            pass
    return np.array(results)


def first_block_times_s(campaign_s: float, leader_s: float, rng: np.random.Generator) -> tuple[float, float]:
    """Return when the first block with a new transaction commits, for a fresh and for a persistent stream.

    The leader dies at time 0, the first campaign is at *campaign_s*, and a new leader accepts from *leader_s*. The
    first persistent stream to recover is that of the campaigning orderer. Its first message after the crash hits a
    broken connection, and its second is forwarded.
    """
    leader_terms = LeaderTerms.from_intervals([(-np.inf, 0.0, campaign_s), (leader_s, np.inf, np.inf)], COMMIT_S)
    end_s = leader_s + 2 * LedgerPatience().forward_timeout_s
    sent_s = np.arange(STREAM_GAP_S + rng.uniform(0, STREAM_GAP_S), end_s, STREAM_GAP_S)
    kept_s = PersistentStreams(1, leader_terms, LedgerPatience()).taken_s(sent_s)
    fresh_s = np.arange(leader_s, end_s, 2 / RATE)
    arrival_s = np.concatenate([kept_s, fresh_s]) + HANDLE_S
    order = np.argsort(arrival_s, kind="stable")
    rules = cutting_rules(TIMEOUT_S, 500, 2 * MIB)
    blocks, _ = cut_blocks(arrival_s[order], np.full(len(order), ENVELOPE_BYTES), rules, end_s + TIMEOUT_S)
    block = np.searchsorted(blocks.end, np.array([np.flatnonzero(order < len(kept_s))[0], 0]), side="right")
    kept_block_s, first_block_s = blocks.committed_s[block].tolist()
    return first_block_s, kept_block_s


# ---- summaries ------------------------------------------------------------------------------------------------------


def _check_summaries(recording: KillSummaries) -> Iterator[ConformanceCheck]:
    """Check each kind of kill that the summary file contains."""
    rng = Streams(0).take("validate/fabric/kills")
    if recording.leader_killed:
        yield from _check_leader_killed(recording.leader_killed, rng)
    if returned := recording.three_killed_then_one_restarted:
        back_ms = simulate_quorum_loss(PROFILES["fabric"], ORDERERS, leader_too=True, rng=rng)[:, 1] * 1000
        start_ms = returned.restart_to_serving_ms.mean
        yield check_mean("leader after lost quorum", back_ms + start_ms, returned.restart_to_leader_ms, slack=NOISE_MS)


def _check_leader_killed(recorded: LeaderKilled, rng: np.random.Generator) -> Iterator[ConformanceCheck]:
    """Check the election times, the first block for both kinds of stream, and the acknowledged but lost writes."""
    trials = recorded.trials
    simulated_s = np.concatenate([simulate_leader_kills(trials, rng) for _ in range(KILLS_PER_TRIAL)])
    yield check_mean("first campaign", simulated_s[:, 0] * 1000, recorded.kill_to_first_campaign_ms)
    yield check_mean("new leader", simulated_s[:, 1] * 1000, recorded.kill_to_new_leader_ms)
    slow = recorded.first_campaign_to_new_leader_ms
    levels = [float(name.removeprefix("p")) / 100 for name in slow.quantiles]
    share = float(np.interp(STALLED_MS, list(slow.quantiles.values()), levels))
    yield check_proportion(
        "won after more than 600 ms", np.diff(simulated_s)[:, 0] * 1000 > STALLED_MS, 1 - share, trials
    )
    blocks_ms = (
        np.array([first_block_times_s(campaign_s, leader_s, rng) for campaign_s, leader_s in simulated_s.tolist()])
        * 1000
    )
    for style, values in zip(("fresh", "persistent"), blocks_ms.T, strict=True):
        recorded_summary: SampleSummary = getattr(recorded, f"kill_to_first_block_with_{style}_stream_tx_ms")
        yield check_mean(f"first block of a {style} stream", values, recorded_summary, slack=NOISE_MS)
    lost = rng.uniform(0, TIMEOUT_S, 1000) * RATE + SURVIVOR_STREAMS / 2
    recorded_summary = recorded.acked_success_never_in_a_block
    yield check_mean("acknowledged but lost", lost, recorded_summary, slack=SURVIVOR_STREAMS / 2)


# ---- trials ---------------------------------------------------------------------------------------------------------


def _check_trials(rows: Sequence[KillTrial]) -> Iterator[ConformanceCheck]:
    """Check each trial against its own election times, and the distribution of the election times overall."""
    rng = Streams(0).take("validate/fabric/trials")
    for row in rows:
        yield from _check_trial(row, rng)
    killed = [row for row in rows if row.scenario == "leader_killed"]
    if len(killed) >= MIN_TRIALS:
        simulated_ms = simulate_leader_kills(KILLS_PER_TRIAL * len(killed), rng) * 1000
        levels = (np.arange(len(killed)) + 0.5) / len(killed)
        for column, name in enumerate(("t_first_campaign_ms", "t_new_leader_ms")):
            recorded = sorted(getattr(row, name) for row in killed)
            yield check_quantiles(name, simulated_ms[:, column], levels, recorded, len(killed), slack=0.0)


def _check_trial(row: KillTrial, rng: np.random.Generator) -> Iterator[ConformanceCheck]:
    """Check the first blocks of one trial given its election, and its lost writes given the age of the open batch."""
    name = f"{row.scenario} {row.trial}"
    campaign_s, leader_s = row.t_first_campaign_ms / 1000, row.t_leader_accepting_ms / 1000
    fresh_s, persistent_s = first_block_times_s(campaign_s, leader_s, rng)
    first_block_s = {"fresh": fresh_s, "persistent": persistent_s}
    allowed_ms = {"fresh": STALL_MS, "persistent": STALL_MS + TIMEOUT_S * 1000}  # may be one block earlier or later
    for style, value_s in first_block_s.items():
        recorded_ms: float | None = getattr(row, f"t_first_block_with_{style}_stream_tx_ms")
        if recorded_ms is None:
            continue
        late_ms = recorded_ms - value_s * 1000
        detail = f"{late_ms:.0f} ms later; allowed {allowed_ms[style]:.0f}"
        yield ConformanceCheck(f"{name} {style}", abs(late_ms) <= allowed_ms[style], detail)
    pending = min(-row.last_block_before_gap_ms / 1000, TIMEOUT_S) * RATE
    lost, slack = row.acked_success_never_in_a_block, STALL_MS / 1000 * RATE
    agreed = pending - slack <= lost <= pending + SURVIVOR_STREAMS + slack
    detail = f"{lost:.0f} lost; {pending:.0f} were in the batch"
    yield ConformanceCheck(f"{name} lost", agreed, detail)


# ---- events ---------------------------------------------------------------------------------------------------------


def _check_responses(trials: Sequence[TrialLog]) -> Iterator[ConformanceCheck]:
    """Check the response to each fresh-stream transaction against the leader that its orderer knew at the time."""
    for trial in trials:
        sent = trial.fresh_stream_orderer_sent_ack_status_deliver
        if not sent:
            continue
        orderer, sent_ms, answered_ms = (np.array([row[i] for row in sent], float) for i in range(3))
        status = np.array(
            [next((code for prefix, code in STATUS.items() if row[3].startswith(prefix)), -1) for row in sent]
        )
        predicted = np.full(len(sent), -1)
        for number in np.unique(orderer):
            is_own_orderer = orderer == number
            predicted[is_own_orderer] = classify_responses(
                sent_ms[is_own_orderer] / 1000, _leader_terms_seen_by(trial.events, int(number))
            )
        known = sent_ms > BROKEN_MS
        share = float(np.mean((status == predicted)[known]))
        name = f"{trial.scenario} {trial.trial}"
        yield ConformanceCheck(f"{name} answers", share >= MIN_MATCHING_SHARE, f"{share:.3f} answered as the rule says")
        waited_ms = answered_ms[known & (status == FORWARDED)] - LedgerPatience().forward_timeout_s * 1000
        late_ms = float(np.median(waited_ms)) if len(waited_ms) else 0.0
        detail = f"forwarded transactions are answered {late_ms:.0f} ms after the time-out"
        yield ConformanceCheck(f"{name} time-out", -1.0 <= late_ms <= STALL_MS, detail)


def _leader_terms_seen_by(events: Sequence[OrdererEvent], orderer: int) -> LeaderTerms:
    """Return the periods in which *orderer* knew a leader, according to its log *events*.

    It follows the killed leader until its first logged leader change, and the new leader from the last one that names a
    leader.
    """
    changes = [event for event in events if event.orderer == orderer and event.event.startswith("leader_is_")]
    named = [event.t_ms / 1000 for event in changes if event.event != "leader_is_0"]
    first_s = changes[0].t_ms / 1000 if changes else np.inf
    leads_s = named[-1] if named else np.inf
    return LeaderTerms.from_intervals([(-np.inf, 0.0, first_s), (leads_s, np.inf, np.inf)], COMMIT_S)


FORMS = (
    RecordingFormat.table(
        KillTrial, _check_trials, "scenario", "t_first_campaign_ms", "acked_success_never_in_a_block"
    ),
    RecordingFormat.table(TrialLog, _check_responses, "scenario", "blocks_seen_at_one_survivor_time_txs", "events"),
    RecordingFormat(
        lambda document: has_keys(first_value(document), "acked_success_never_in_a_block"),
        KillSummaries,
        _check_summaries,
    ),
)
