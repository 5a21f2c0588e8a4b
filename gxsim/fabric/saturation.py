"""Simulate a channel at even rates below and above its capacity: throughput, latency and failures.

A stage counts as saturated when its wait keeps growing. Utilisation would miss a stage that back-pressure holds up.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.capacity import ENDORSEMENT, SUBMITTER, cost_range, stage_limits, without_faults
from gxsim.fabric.channel import STAGES, Channel
from gxsim.fabric.pipeline import simulate_transactions
from gxsim.fabric.tables import LedgerChannelRow
from gxsim.model.base.table import Table, TableSchema
from gxsim.util.kernels.uptime import within

DURATION_S = 240.0  # of one load test; long compared with batches, polls and gossip
MAX_WAIT_GROWTH = 0.02  # seconds of wait gained per second, above which a queue does not keep up
LOADS = (0.25, 0.5, 0.75, 0.95, 1.1, 1.5)  # fractions of the capacity
MIN_BLOCKS = 40  # per load test; also the minimum number of outbox polls
SLOT_ROUNDS = 30  # a load test may end early once each in-flight slot could be used this often
LATENCY_SAMPLES, MAX_POLLS = 1000, 1_000_000  # random arrivals for a mean latency, unless that takes more outbox polls

LowLatency = Annotated[float | None, "Mean time from submission to commit with fast peers; empty: unbounded"]
HighLatency = Annotated[float | None, "Mean time from submission to commit with slow peers; empty: unbounded"]


class LoadTestRow(LedgerChannelRow, frozen=True):
    """Throughput, latency and failures of the channel at each simulated rate without faults, and the stage whose
    queue grows fastest.
    """

    offered_per_s: Annotated[float, "Commands offered per second", "Offered"]
    committed_per_s: Annotated[float, "Commands committed per second", "Committed"]
    saturated: Annotated[bool, "Whether a stage does not keep up"]
    stage: Annotated[str, "The stage that falls behind most; empty: none", "Falls behind"]
    growth: Annotated[float, "Seconds by which its wait grows each second", "Delay added per second"]
    confirmed_per_s: Annotated[float, "Commits per second that are confirmed to the client", "Confirmed"]
    failed_per_s: Annotated[float, "Commands that a saturated gateway rejects, or that exceed commitTimeout", "Failed"]
    retried_per_s: Annotated[float, "Commands that the gateway rejects at first, but that succeed on retry"]
    latency_s: Annotated[float | None, "Mean time from submission to commit; empty: unbounded", "Latency"]
    low_latency_s: LowLatency
    high_latency_s: HighLatency
    conflicts_per_s: Annotated[float, "Committed commands that a read conflict invalidates", "Conflicts"]


LEDGER_SATURATION = TableSchema.of(LoadTestRow, "ledger_saturation", given_by=("gxsim run", "gxsim ledger"))


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadPoint:
    """The result of a load test at one ``rate``, measured over its second half.

    ``stage`` is the stage that does not keep up, or empty. ``growth`` is the wait that it gains per second.
    ``latency_s`` is the mean time from submission to commit, or NaN if nothing commits.
    """

    rate: float
    committed_per_s: float
    confirmed_per_s: float
    failed_per_s: float
    conflicts_per_s: float
    retried_per_s: float
    latency_s: float
    stage: str
    growth: float


def load_test_duration_s(channel: Channel, rate: float) -> float:
    """Return the length of a load test at *rate*: ``DURATION_S``, adjusted for a reasonable number of blocks."""
    ledger, slots = channel.ledger, channel.max_in_flight
    enough_s = min(DURATION_S, SLOT_ROUNDS * slots / rate if slots else np.inf)
    return max(
        enough_s,
        MIN_BLOCKS * min(ledger.batch_timeout_s, channel.full_block / rate),
        MIN_BLOCKS / rate,
        MIN_BLOCKS * ledger.poll_s,
    )


def run_load_test(
    channel: Channel,
    rate: float,
    duration_s: float = DURATION_S,
    *,
    burst: int = 1,
    rng: np.random.Generator | None = None,
) -> LoadPoint:
    """Run a load test on a fault-free *channel* at *rate*, with even arrivals or, given *rng*, random ones.

    Even arrivals come *burst* at a time.

    A full gateway can reject any of a command's calls, including the final one for its commit status. That call is
    assumed to succeed as often as the others, so fewer commits are confirmed as the offered load rises.
    """
    even_s = (np.arange(int(rate * duration_s)) // burst * burst + 0.5) / rate
    sent_s = even_s if rng is None else np.sort(rng.uniform(0.0, duration_s, len(even_s)))
    chunks = np.array_split(sent_s, max(1, len(sent_s) // 200_000))
    parts = list(simulate_transactions(replace(channel, rate=rate), chunks, duration_s))
    is_valid = np.concatenate([part.valid[~part.again] for part in parts])
    times_s = {
        name: np.concatenate([getattr(part, name)[~part.again] for part in parts])
        for name in ("created_s", *STAGES.values())
    }
    committed_s = times_s["committed_s"]
    is_measured = within(committed_s, np.array([[duration_s / 2, duration_s]]))
    in_time = committed_s[is_measured] - times_s["proposed_s"][is_measured] <= channel.ledger.patience.commit_timeout_s
    committed = _commit_rate(committed_s[is_measured], duration_s / 2)
    confirmed = committed * (float(in_time.mean()) if len(in_time) else 1.0)
    failed, stages = committed - confirmed, stage_limits(channel)
    bottleneck, (stage, growth) = stages[0], _fastest_growing_stage(times_s, duration_s)
    sent = min(rate, *(limit.rate for limit in stages if limit.kind == SUBMITTER))
    if failed:  # the wait keeps growing, so uncommitted commands will time out too
        failed = max(sent - confirmed, failed)
    if sent > bottleneck.rate and any(part.refused for part in parts):
        confirmed = min(confirmed * bottleneck.rate / sent, sent)
        failed, stage = sent - confirmed, bottleneck.stage
    elif rate > bottleneck.rate and (stage in ("", ENDORSEMENT) or channel.ledger.waits_for_commit):
        stage = bottleneck.stage  # the queue is back-pressure from a later stage
    return LoadPoint(
        rate=rate,
        committed_per_s=committed,
        confirmed_per_s=confirmed,
        failed_per_s=failed,
        conflicts_per_s=committed * float((~is_valid[is_measured]).mean()) if is_measured.any() else 0.0,
        retried_per_s=0.0 if stage else sum(part.refused for part in parts) / duration_s,
        latency_s=float((committed_s - times_s["taken_s"])[is_measured].mean()) if is_measured.any() else np.nan,
        stage=stage,
        growth=growth,
    )


def simulate_latency_range_s(channel: Channel, rate: float, *, is_random: bool) -> tuple[float | None, float | None]:
    """Return the mean commit latency of a fault-free *channel* at *rate* with the fastest and with the slowest peers.

    An end is None if those peers cannot sustain *rate*, or if nothing commits. Arrivals are even unless *is_random*.
    """
    costs = cost_range(channel)
    return _mean_latency_s(costs.fastest, rate, is_random), _mean_latency_s(costs.slowest, rate, is_random)


def _mean_latency_s(channel: Channel, rate: float, is_random: bool) -> float | None:
    if not 0 < rate < stage_limits(channel)[0].rate:
        return None
    duration_s, rng = load_test_duration_s(channel, rate), None
    if is_random:
        duration_s = max(duration_s, min(LATENCY_SAMPLES / rate, MAX_POLLS * channel.ledger.poll_s))
        rng = np.random.default_rng(0)
    latency_s = run_load_test(channel, rate, duration_s, rng=rng).latency_s
    return None if np.isnan(latency_s) else latency_s


def _commit_rate(committed_s: NDArray, duration_s: float) -> float:
    """Return the commands per second between the first and the last commit, which avoids bias from whole blocks.

    With only one block, average over *duration_s* instead.
    """
    after = committed_s[committed_s > committed_s[0]] if len(committed_s) else committed_s
    return float(len(after) / (after[-1] - committed_s[0])) if len(after) else len(committed_s) / duration_s


def _fastest_growing_stage(times_s: dict[str, NDArray], duration_s: float) -> tuple[str, float]:
    """Return the stage whose wait grows fastest and its growth rate, or ("", 0.0) if all stages keep up."""
    growths = [
        _wait_growth(before_s, after_s - before_s, duration_s) for before_s, after_s in pairwise(times_s.values())
    ]
    return (list(STAGES)[int(np.argmax(growths))], max(growths)) if max(growths) > MAX_WAIT_GROWTH else ("", 0.0)


def _wait_growth(at_s: NDArray, wait_s: NDArray, duration_s: float) -> float:
    """Return the seconds of wait gained per second, comparing arrivals in the third and fourth quarters of the test."""
    inside = np.isfinite(wait_s) & (at_s < duration_s)
    at_s, wait_s = at_s[inside], wait_s[inside]
    end_s = float(at_s[-1]) if len(at_s) >= 8 else 0.0
    third, fourth = (within(at_s, end_s * np.array([[q, q + 0.25]])) for q in (0.5, 0.75))
    return (
        float((wait_s[fourth].mean() - wait_s[third].mean()) / (0.25 * end_s)) if third.any() and fourth.any() else 0.0
    )


def saturation_sweep(channel: Channel, rates: Sequence[float] = ()) -> Table[LoadTestRow]:
    """Build the ``ledger_saturation`` table from a load test at each of *rates*, by default six around the capacity."""
    channel = without_faults(channel)
    rates = sorted(rates) or [float(f"{load * stage_limits(channel)[0].rate:.3g}") for load in LOADS]
    return LEDGER_SATURATION.build(_sweep_row(channel, rate) for rate in rates)


def _sweep_row(channel: Channel, rate: float) -> LoadTestRow:
    point = run_load_test(channel, rate, load_test_duration_s(channel, rate))
    low_latency_s, high_latency_s = simulate_latency_range_s(channel, rate, is_random=False)
    return LoadTestRow(
        channel=channel.ledger.name,
        offered_per_s=point.rate,
        committed_per_s=point.committed_per_s,
        saturated=bool(point.stage),
        stage=point.stage,
        growth=point.growth,
        confirmed_per_s=point.confirmed_per_s,
        failed_per_s=point.failed_per_s,
        conflicts_per_s=point.conflicts_per_s,
        retried_per_s=point.retried_per_s,
        latency_s=None if point.stage or np.isnan(point.latency_s) else point.latency_s,
        low_latency_s=low_latency_s,
        high_latency_s=high_latency_s,
    )
