"""Check against recordings of real Fabric orderers, killed or under steady load.

Kills show elections, client responses, and acknowledged but lost writes. Summaries and trial rows give the election
times. Trial rows and logged events also say when a leader existed, so each trial can be checked on its own.

Steady loads show what each block holds, and when it arrives. The recording machine was shared and busy (see its
README), so blocks arrive late, most of all at low rates. The tolerances on times allow for that. Counts and order are
not affected.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import Annotated

import numpy as np
from msgspec import Meta, Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    Positive,
    RecordingFamily,
    RecordingFormat,
    Replay,
    first_value,
    has_keys,
)
from gxsim.commands.studies.validate.conformance.base.sampled import (
    SampleSummary,
    check_mean,
    check_proportion,
    check_quantiles,
    numeric_column,
)
from gxsim.commands.studies.validate.conformance.components.etcd_outages import simulate_quorum_loss
from gxsim.fabric.leader_terms import ACCEPTED, FORWARDED, REJECTED, LeaderTerms, PersistentStreams, classify_responses
from gxsim.model.spec.ledger import LedgerPatience
from gxsim.simulation.raft.group import RaftCluster, uniform_delays
from gxsim.simulation.raft.profiles import PROFILES
from gxsim.simulation.raft.voter import NO_MEMBER, VoterRole
from gxsim.util.grouping import group_by
from gxsim.util.kernels.batching import BlockCutterRules, Blocks, cut_blocks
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

REPLICATIONS = 20  # simulated runs per load; recorded runs last 20 to 80 s
# Batch timeout, message count and preferred bytes of the channels in row-only recordings, from their README.
CHANNELS = {"ch2s": (2.0, 500, 2 * MIB), "ch1s": (1.0, 500, 2 * MIB), "ch10": (2.0, 10, 512 * 1024)}
SAMPLED_ROW_COUNT = 3000  # a configuration with this many transactions holds only a sample
FULL_BLOCK_TOLERANCE_MS = 15.0  # allowed lateness of a full block, which waits for no timer
RATE_TOLERANCE = 0.05  # tolerance of a latency or KS distance; the offered rate is known to a few percent
MIN_EXPLAINED_SHARE = 0.98  # required share of blocks and neighbors; arrivals within 1 ms may swap
MIN_PUNCTUAL_SHARE = 0.85  # required share of transactions; one stall delays a block, a tenth of a recording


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


def _cutting_rules(timeout_s: float, count: int, preferred_bytes: int) -> BlockCutterRules:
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
    rules = _cutting_rules(TIMEOUT_S, 500, 2 * MIB)
    blocks, _ = cut_blocks(arrival_s[order], np.full(len(order), ENVELOPE_BYTES), rules, end_s + TIMEOUT_S)
    block = np.searchsorted(blocks.end, np.array([np.flatnonzero(order < len(kept_s))[0], 0]), side="right")
    kept_block_s, first_block_s = blocks.committed_s[block].tolist()
    return first_block_s, kept_block_s


# ---- kill summaries -------------------------------------------------------------------------------------------------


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


# ---- kill trials ----------------------------------------------------------------------------------------------------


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


# ---- kill events ----------------------------------------------------------------------------------------------------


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


# ---- steady load -----------------------------------------------------------------------------------------------------


class Batching(Struct):
    batch_timeout_ms: Positive
    max_message_count: Count
    preferred_max_bytes: Annotated[str, Meta(pattern="^[0-9]+ (KB|MB)$", description="a size such as 2 MB")]


class Mean(Struct):
    mean: Positive


class QuantileSummary(Struct):
    """Quantiles of *n* values."""

    n: Count
    p5: float
    p50: float
    p95: float


class MeanSpread(QuantileSummary, kw_only=True):
    mean: Positive


class LoadSummary(Struct):
    """The summary of one load on one channel, and of the resulting blocks."""

    channel: str
    rate_tx_s: float
    seconds: Positive
    sent: Count
    batching: Batching
    block_bytes: Mean
    block_tx: MeanSpread
    block_interval_ms: QuantileSummary
    send_to_deliver_from_leader_ms: QuantileSummary


class ChannelRow(Struct):
    """The columns that block rows and transaction rows share."""

    channel: str
    rate_tx_s: Positive


class BlockRow(ChannelRow):
    block_seen_at_ms: float
    transactions: Positive
    bytes: Positive


class TransactionRow(ChannelRow):
    sent_at_ms: float
    deliver_latency_leader_ms: float
    block: int


def _check_loads(recording: Sequence[LoadSummary]) -> Iterator[ConformanceCheck]:
    for recorded in recording:
        yield from _check_load(recorded)


def _for_each_load[AnyRow: ChannelRow](
    check_rows: Callable[[str, float, list[AnyRow]], Iterator[ConformanceCheck]],
) -> Replay:
    """Build a replay function that applies *check_rows* per channel and rate. Unknown channels are skipped."""

    def checks(rows: Sequence[AnyRow]) -> Iterator[ConformanceCheck]:
        for (channel, rate), group in sorted(group_by(rows, lambda row: (row.channel, row.rate_tx_s)).items()):
            if channel in CHANNELS:
                yield from check_rows(channel, rate, group)

    return checks


def cut_uniform_blocks(sent_s: NDArray, rules: BlockCutterRules, sizes_bytes: float) -> Blocks:
    """Cut equally large transactions that are sent at the times *sent_s* into blocks."""
    arrival_s = np.sort(sent_s) + HANDLE_S
    sizes = np.full(len(arrival_s), round(sizes_bytes))
    blocks, _ = cut_blocks(arrival_s, sizes, rules, float(arrival_s[-1]) + rules.batch_timeout_s)
    return blocks


def _simulate_load(
    rules: BlockCutterRules, rate: float, seconds: float, size_bytes: float, name: str
) -> tuple[NDArray, ...]:
    """Simulate Poisson arrivals repeatedly. Return transactions per block, and block intervals and latencies in ms.

    Each repetition sends *rate* transactions per second, of *size_bytes* each, for *seconds*. *name* selects the random
    stream.
    """
    rng = Streams(0).take(f"validate/fabric/{name}")
    sizes, intervals_ms, latencies_ms = [], [], []
    for _ in range(REPLICATIONS):
        sent_s = np.sort(rng.uniform(0, seconds, rng.poisson(rate * seconds)))
        blocks = cut_uniform_blocks(sent_s, rules, size_bytes)
        sizes.append(blocks.end - blocks.first)
        intervals_ms.append(np.diff(blocks.committed_s) * 1000)
        seen_s = np.repeat(blocks.committed_s, sizes[-1]) + LOOPBACK_S
        latencies_ms.append((seen_s - sent_s[: len(seen_s)]) * 1000)
    return np.concatenate(sizes), np.concatenate(intervals_ms), np.concatenate(latencies_ms)


def _check_close(name: str, value: float, expected: float, allowed: float) -> ConformanceCheck:
    detail = f"{value:.4g}, recorded {expected:.4g} +- {allowed:.3g}"
    return ConformanceCheck(name, abs(value - expected) <= allowed, detail)


# ---- load summaries -------------------------------------------------------------------------------------------------


def _check_load(recorded: LoadSummary) -> Iterator[ConformanceCheck]:
    """Check the quantiles of block size, block interval and latency against Poisson arrivals at the recorded rate."""
    batching, name = recorded.batching, f"{recorded.channel} at {recorded.rate_tx_s:g}/s"
    amount, unit = batching.preferred_max_bytes.split()
    preferred = int(amount) * {"KB": 1024, "MB": MIB}[unit]
    rules = _cutting_rules(batching.batch_timeout_ms / 1000, batching.max_message_count, preferred)
    size_bytes = recorded.block_bytes.mean / recorded.block_tx.mean
    seconds = recorded.seconds
    sizes, intervals_ms, latencies_ms = _simulate_load(rules, recorded.sent / seconds, seconds, size_bytes, name)
    simulated = {
        "block_tx": (sizes, 1.0),
        "block_interval_ms": (intervals_ms, NOISE_MS),
        "send_to_deliver_from_leader_ms": (latencies_ms, NOISE_MS),
    }
    for metric, (values, slack) in simulated.items():
        quantiles: QuantileSummary = getattr(recorded, metric)
        for level in (5, 50, 95):
            if quantiles.n * min(level, 100 - level) < 2 * 100:
                continue  # fewer than two observations lie beyond this quantile
            expected, value = getattr(quantiles, f"p{level}"), float(np.quantile(values, level / 100))
            spread = 3 * float(values.std()) / math.sqrt(quantiles.n)  # rough error of a recorded quantile
            allowed = slack + max(0.1 * expected, spread)
            yield _check_close(f"{name} {metric} p{level}", value, expected, allowed)


# ---- load rows ------------------------------------------------------------------------------------------------------


def _check_blocks(channel: str, rate: float, rows: Sequence[BlockRow]) -> Iterator[ConformanceCheck]:
    """Check why each block was cut, and that block sizes and intervals match those of Poisson arrivals.

    A block that is not full must have been cut by a timer that started after the previous block.
    """
    rules, name = _cutting_rules(*CHANNELS[channel]), f"{channel} at {rate:g}/s"
    seen_ms, transactions, size_bytes = (
        numeric_column(rows, column) for column in ("block_seen_at_ms", "transactions", "bytes")
    )
    gaps_ms = np.diff(seen_ms)
    each_bytes = float(size_bytes.sum() / transactions.sum())
    full = (transactions >= rules.max_message_count) | (size_bytes + 2 * each_bytes > rules.preferred_max_bytes)
    explained = float(np.mean(full[1:] | (gaps_ms >= rules.batch_timeout_s * 1000 - NOISE_MS)))
    detail = f"{explained:.3f} of the blocks are full, or a time-out after the one before"
    yield ConformanceCheck(f"{name} reasons", explained >= MIN_EXPLAINED_SHARE, detail)
    seconds = float(seen_ms[-1] - seen_ms[0]) / 1000
    offered = float(transactions[1:].sum()) / seconds
    sizes, intervals_ms, _ = _simulate_load(rules, offered, seconds, each_bytes, f"{name} blocks")
    levels = (np.arange(len(rows)) + 0.5) / len(rows)
    recorded = np.sort(transactions).tolist()
    yield check_quantiles(f"{name} sizes", sizes, levels, recorded, len(rows), slack=RATE_TOLERANCE)
    late_ms = float(np.median(gaps_ms) - np.median(intervals_ms))
    allowed_ms = _lateness_ms(rules, offered) + 3 * 1.25 * float(intervals_ms.std()) / math.sqrt(len(gaps_ms))
    detail = f"the median interval is {late_ms:.1f} ms longer; allowed {allowed_ms:.1f}"
    yield ConformanceCheck(f"{name} intervals", abs(late_ms) <= allowed_ms, detail)


def _lateness_ms(rules: BlockCutterRules, rate: float) -> float:
    """Return the timing tolerance for delays on the busy recording machine.

    It is smaller if blocks fill long before their batch timeout.
    """
    return FULL_BLOCK_TOLERANCE_MS if rules.max_message_count < 0.5 * rate * rules.batch_timeout_s else NOISE_MS


def _check_transactions(channel: str, rate: float, rows: Sequence[TransactionRow]) -> Iterator[ConformanceCheck]:
    """Check which transactions share a block and when they are delivered, given their recorded send times.

    If the recording holds only a sample, compare its latencies with those of Poisson arrivals instead.
    """
    rules, name = _cutting_rules(*CHANNELS[channel]), f"{channel} at {rate:g}/s"
    sent_ms, latency_ms = numeric_column(rows, "sent_at_ms"), numeric_column(rows, "deliver_latency_leader_ms")
    if len(rows) >= SAMPLED_ROW_COUNT:
        seconds = float(sent_ms[-1] - sent_ms[0]) / 1000
        _, _, simulated_ms = _simulate_load(rules, rate, seconds, ENVELOPE_BYTES, f"{name} transactions")
        for level in (0.05, 0.5, 0.95):
            value, expected = float(np.quantile(simulated_ms, level)), float(np.quantile(latency_ms, level))
            allowed = _lateness_ms(rules, rate) + RATE_TOLERANCE * expected
            yield _check_close(f"{name} p{100 * level:g}", value, expected, allowed)
        return
    recorded = np.array([row.block for row in rows])
    blocks = cut_uniform_blocks(sent_ms / 1000, rules, ENVELOPE_BYTES)
    sizes = blocks.end - blocks.first
    same = float(np.mean(np.diff(np.repeat(np.arange(len(sizes)), sizes)) == np.diff(recorded)))
    yield ConformanceCheck(f"{name} blocks", same >= MIN_EXPLAINED_SHARE, f"{same:.3f} of neighbours as recorded")
    delivery_ms = (np.repeat(blocks.committed_s, sizes) + LOOPBACK_S) * 1000 - sent_ms
    near = float(np.mean(np.abs(delivery_ms - latency_ms) <= NOISE_MS))
    detail = f"{near:.3f} of the transactions within {NOISE_MS:.0f} ms of when they came"
    yield ConformanceCheck(f"{name} delivery", near >= MIN_PUNCTUAL_SHARE, detail)


_BLOCK_COLUMNS = ("channel", "rate_tx_s", "block_seen_at_ms", "transactions")
_TRANSACTION_COLUMNS = ("channel", "rate_tx_s", "sent_at_ms", "block")
_FORMS = (
    RecordingFormat.table(
        KillTrial, _check_trials, "scenario", "t_first_campaign_ms", "acked_success_never_in_a_block"
    ),
    RecordingFormat.table(TrialLog, _check_responses, "scenario", "blocks_seen_at_one_survivor_time_txs", "events"),
    RecordingFormat(
        lambda document: has_keys(first_value(document), "acked_success_never_in_a_block"),
        KillSummaries,
        _check_summaries,
    ),
    RecordingFormat.table(LoadSummary, _check_loads, "batching", "block_tx"),
    RecordingFormat.table(BlockRow, _for_each_load(_check_blocks), *_BLOCK_COLUMNS),
    RecordingFormat.table(TransactionRow, _for_each_load(_check_transactions), *_TRANSACTION_COLUMNS),
)
# A tenth of the checks may fail, because no timer rule holds where the machine stalled for a second.
FAMILY = RecordingFamily(name="fabric_ordering", bound=0.9, forms=_FORMS)
