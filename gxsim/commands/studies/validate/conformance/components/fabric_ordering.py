"""Check block cutting against recordings of real Fabric orderers: what each block holds, and when it arrives.

The recording machine was shared and busy (see its README), so blocks arrive late, most of all at low rates. The
tolerances on times allow for that. Counts and order are not affected.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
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
)
from gxsim.commands.studies.validate.conformance.base.sampled import check_quantiles, numeric_column
from gxsim.commands.studies.validate.conformance.components import fabric_kills
from gxsim.commands.studies.validate.conformance.components.fabric_kills import (
    ENVELOPE_BYTES,
    HANDLE_S,
    LOOPBACK_S,
    MIB,
    NOISE_MS,
    cutting_rules,
)
from gxsim.util.kernels.batching import BlockCutterRules, Blocks, cut_blocks
from gxsim.util.rng import Streams

REPLICATIONS = 20  # simulated runs per load; recorded runs last 20 to 80 s
# Batch timeout, message count and preferred bytes of the channels in row-only recordings, from their README.
CHANNELS = {"ch2s": (2.0, 500, 2 * MIB), "ch1s": (1.0, 500, 2 * MIB), "ch10": (2.0, 10, 512 * 1024)}
SAMPLED_ROW_COUNT = 3000  # a configuration with this many transactions holds only a sample
FULL_BLOCK_TOLERANCE_MS = 15.0  # allowed lateness of a full block, which waits for no timer
RATE_TOLERANCE = 0.05  # tolerance of a latency or KS distance; the offered rate is known to a few percent
MIN_EXPLAINED_SHARE = 0.98  # required share of blocks and neighbors; arrivals within 1 ms may swap
MIN_PUNCTUAL_SHARE = 0.85  # required share of transactions; one stall delays a block, a tenth of a recording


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
) -> Callable[[Sequence[AnyRow]], Iterator[ConformanceCheck]]:
    """Build a replay function that applies *check_rows* per channel and rate. Unknown channels are skipped."""

    def key(row: AnyRow) -> tuple[str, float]:
        return row.channel, row.rate_tx_s

    def checks(rows: Sequence[AnyRow]) -> Iterator[ConformanceCheck]:
        for (channel, rate), group in groupby(sorted(rows, key=key), key):
            if channel in CHANNELS:
                yield from check_rows(channel, rate, list(group))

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


# ---- summaries ------------------------------------------------------------------------------------------------------


def _check_load(recorded: LoadSummary) -> Iterator[ConformanceCheck]:
    """Check the quantiles of block size, block interval and latency against Poisson arrivals at the recorded rate."""
    batching, name = recorded.batching, f"{recorded.channel} at {recorded.rate_tx_s:g}/s"
    amount, unit = batching.preferred_max_bytes.split()
    preferred = int(amount) * {"KB": 1024, "MB": MIB}[unit]
    rules = cutting_rules(batching.batch_timeout_ms / 1000, batching.max_message_count, preferred)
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


# ---- rows -----------------------------------------------------------------------------------------------------------


def _check_blocks(channel: str, rate: float, rows: Sequence[BlockRow]) -> Iterator[ConformanceCheck]:
    """Check why each block was cut, and that block sizes and intervals match those of Poisson arrivals.

    A block that is not full must have been cut by a timer that started after the previous block.
    """
    rules, name = cutting_rules(*CHANNELS[channel]), f"{channel} at {rate:g}/s"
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
    rules, name = cutting_rules(*CHANNELS[channel]), f"{channel} at {rate:g}/s"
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
    *fabric_kills.FORMS,
    RecordingFormat.table(LoadSummary, _check_loads, "batching", "block_tx"),
    RecordingFormat.table(BlockRow, _for_each_load(_check_blocks), *_BLOCK_COLUMNS),
    RecordingFormat.table(TransactionRow, _for_each_load(_check_transactions), *_TRANSACTION_COLUMNS),
)
# A tenth of the checks may fail, because no timer rule holds where the machine stalled for a second.
FAMILY = RecordingFamily(name="fabric_ordering", bound=0.9, forms=_FORMS)
