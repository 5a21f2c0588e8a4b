"""Compute gxsim's rate and latency for the channel and load of a published measurement."""

import math
from dataclasses import dataclass

from gxsim.analysis.conformance.components.fabric_performance_rows import ALL, COMMIT, QUERY, Trial
from gxsim.fabric.capacity import commit_latency_s, commit_limit, limits
from gxsim.fabric.peer_speed import pace_at
from gxsim.fabric.saturation import measure

RATE_FACTOR, LATENCY_FACTOR = 1.5, 2.0  # allowed factors between gxsim and a measurement
# A trial runs for BLOCKS blocks and LATENCIES times its latency, within the three limits.
BLOCKS, LATENCIES, MOST_BLOCKS, MOST_COMMANDS, LONGEST_S = 40, 10, 3000, 200_000, 3600.0
EAGER = 2.0  # offered rate, as a multiple of capacity, for a generator with a fixed number of open requests


@dataclass(frozen=True, slots=True)
class Outcome:
    """A throughput in transactions per second, and the mean latency."""

    rate: float
    latency_s: float


def capacity_of(trial: Trial) -> float:
    """Return the highest throughput of *trial* at any offered rate, in transactions per second, in closed form."""
    channel = trial.channel
    if trial.phase == ALL:
        return limits(channel)[0].rate
    pace = pace_at(channel, 0.0)
    if trial.phase == COMMIT:
        return commit_limit(channel, pace).rate
    return min(1 / max(pace.endorsing_s.values()), (trial.open or math.inf) / _query_s(trial))


def outcome_of(trial: Trial) -> Outcome:
    """Simulate the pipeline of *trial* under its load. Queries bypass the pipeline, and follow Little's law."""
    channel, capacity = trial.channel, capacity_of(trial)
    rate, pace = min(trial.rate or math.inf, capacity), pace_at(channel, 0.0)
    open_s = trial.open / rate if trial.open and rate == capacity else 0.0
    if trial.phase == QUERY:
        return Outcome(rate, max(open_s, _query_s(trial)))
    if trial.phase == COMMIT:
        return Outcome(rate, pace.peers[channel.ledger.event_peer].latency_s(channel.full_block))
    size = min(channel.full_block, channel.most_under_way or math.inf)
    block_s = max(min(size / rate, channel.ledger.batch_timeout_s), 1 / rate)
    latency_s = max(open_s, commit_latency_s(channel, pace, rate * block_s))
    offered = min(trial.rate or math.inf, EAGER * capacity)
    duration_s = min(max(BLOCKS * block_s, LATENCIES * latency_s), MOST_BLOCKS * block_s, MOST_COMMANDS / offered)
    point = measure(channel, offered, min(duration_s, LONGEST_S))
    return Outcome(point.committed_per_s, point.latency_s)


def _query_s(trial: Trial) -> float:
    """Return the latency of one query without queueing: an endorsement and a round trip."""
    return trial.channel.endorsement_s + 2 * trial.channel.ledger.costs.hop_s
