"""A channel played at even rates below and above its capacity: what it commits, how late, and what fails."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.capacity import ENDORSEMENT, SUBMITTER, limits, without_faults
from gxsim.fabric.channel import STAGES, Channel
from gxsim.fabric.pipeline import passages
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.util.kernels.uptime import within

DURATION_S = 240.0  # of a try; long against batches, polls and gossip
GROWING = 0.02  # of the time that passes: a queue whose wait grows faster does not keep up
LOADS = (0.25, 0.5, 0.75, 0.95, 1.1, 1.5)  # shares of the capacity
BLOCKS = 40  # a try has at least so many, and as many looks at the outbox
ROUNDS = 30  # a try ends earlier once each slot for a command under way can have been used so often

LEDGER_SATURATION = TableSchema(
    "ledger_saturation",
    "Throughput, latency and failures of the channel at each simulated rate without faults, and the "
    "stage whose queue grows fastest",
    (
        Column("channel", str, "Name of the channel", "Channel"),
        Column("offered_per_s", float, "Commands offered per second", "Offered"),
        Column("committed_per_s", float, "Commands committed per second", "Committed"),
        Column("saturated", bool, "Whether a stage does not keep up"),
        Column("stage", str, "The stage that falls behind most; empty: none", "Falls behind"),
        Column("growth", float, "Seconds by which its wait grows each second", "Delay added per second"),
        Column("confirmed_per_s", float, "Commits per second that are confirmed to the client", "Confirmed"),
        Column(
            "failed_per_s", float, "Commands that a saturated gateway rejects, or that exceed commitTimeout", "Failed"
        ),
        Column("retried_per_s", float, "Commands that the gateway rejects at first, but that succeed on retry"),
        Column("latency_s", float, "Mean time from submission to commit; empty: unbounded", "Latency"),
    ),
    given_by=("gxsim run", "gxsim ledger"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadPoint:
    """One rate, and per second of the second half of its try what was committed, confirmed, and failed.

    ``stage`` does not keep up, or is empty; ``growth`` is the wait that is gained per second. ``latency_s`` is the mean
    from submission to commit, NaN without a commit.
    """

    rate: float
    committed_per_s: float
    confirmed_per_s: float
    failed_per_s: float
    retried_per_s: float
    latency_s: float
    stage: str
    growth: float


def duration_of(channel: Channel, rate: float) -> float:
    """For how long a try at *rate* is played: ``DURATION_S``, but neither for very many blocks nor for very few."""
    ledger, slots = channel.ledger, channel.most_under_way
    enough_s = min(DURATION_S, ROUNDS * slots / rate if slots else np.inf)
    return max(
        enough_s, BLOCKS * min(ledger.batch_timeout_s, channel.full_block / rate), BLOCKS / rate, BLOCKS * ledger.poll_s
    )


def measure(
    channel: Channel, rate: float, duration_s: float = DURATION_S, *, rng: np.random.Generator | None = None
) -> LoadPoint:
    """Send commands evenly at *rate* through a channel ``without_faults``; with *rng* at random times.

    A full gateway refuses any of a command's calls, also the last one, for the status of its commit. That is taken to
    get through as often as others: so the more is offered, the less of what is committed is confirmed.
    """
    even_s = (np.arange(int(rate * duration_s)) + 0.5) / rate
    sent_s = even_s if rng is None else np.sort(rng.uniform(0.0, duration_s, len(even_s)))
    parts = list(passages(channel, np.array_split(sent_s, max(1, len(sent_s) // 200_000)), duration_s))
    times_s = {
        name: np.concatenate([getattr(part, name)[~part.again] for part in parts])
        for name in ("created_s", *STAGES.values())
    }
    committed_s = times_s["committed_s"]
    late = within(committed_s, np.array([[duration_s / 2, duration_s]]))
    in_time = committed_s[late] - times_s["proposed_s"][late] <= channel.ledger.patience.commit_timeout_s
    committed = _rate_of(committed_s[late], duration_s / 2)
    confirmed = committed * (float(in_time.mean()) if len(in_time) else 1.0)
    failed, stages = committed - confirmed, limits(channel)
    least, (stage, growth) = stages[0], _most_growing(times_s, duration_s)
    sent = min(rate, *(limit.rate for limit in stages if limit.kind == SUBMITTER))
    if failed:  # the wait grows, so that what is not committed yet will be too late as well
        failed = max(sent - confirmed, failed)
    if sent > least.rate and any(part.refused for part in parts):
        confirmed = min(confirmed * least.rate / sent, sent)
        failed, stage = sent - confirmed, least.stage
    elif rate > least.rate and (stage in ("", ENDORSEMENT) or channel.ledger.waits_for_commit):  # the cause is later
        stage = least.stage
    return LoadPoint(
        rate=rate,
        committed_per_s=committed,
        confirmed_per_s=confirmed,
        failed_per_s=failed,
        retried_per_s=0.0 if stage else sum(part.refused for part in parts) / duration_s,
        latency_s=float((committed_s - times_s["taken_s"])[late].mean()) if late.any() else np.nan,
        stage=stage,
        growth=growth,
    )


def _rate_of(committed_s: NDArray, duration_s: float) -> float:
    """Commands per second from the first commit to the last: they come in blocks."""
    after = committed_s[committed_s > committed_s[0]] if len(committed_s) else committed_s
    return float(len(after) / (after[-1] - committed_s[0])) if len(after) else len(committed_s) / duration_s


def _most_growing(times_s: dict[str, NDArray], duration_s: float) -> tuple[str, float]:
    """The stage whose wait grows most and by how much; none if all keep up."""
    growths = [_growth(before_s, after_s - before_s, duration_s) for before_s, after_s in pairwise(times_s.values())]
    return (list(STAGES)[int(np.argmax(growths))], max(growths)) if max(growths) > GROWING else ("", 0.0)


def _growth(at_s: NDArray, wait_s: NDArray, duration_s: float) -> float:
    """Seconds of wait gained per second, between the third and the fourth quarter of those that came to a stage."""
    inside = np.isfinite(wait_s) & (at_s < duration_s)
    at_s, wait_s = at_s[inside], wait_s[inside]
    end_s = float(at_s[-1]) if len(at_s) >= 8 else 0.0
    third, fourth = (within(at_s, end_s * np.array([[q, q + 0.25]])) for q in (0.5, 0.75))
    return (
        float((wait_s[fourth].mean() - wait_s[third].mean()) / (0.25 * end_s)) if third.any() and fourth.any() else 0.0
    )


def saturation_sweep(channel: Channel, rates: Sequence[float] = ()) -> Table:
    """One row for each of *rates* in order, with the stage that fell behind; without any, around the capacity."""
    channel = without_faults(channel)
    rates = sorted(rates) or [float(f"{load * limits(channel)[0].rate:.3g}") for load in LOADS]
    return LEDGER_SATURATION.table(
        {
            "channel": channel.ledger.name,
            "offered_per_s": point.rate,
            "committed_per_s": point.committed_per_s,
            "saturated": bool(point.stage),
            "stage": point.stage,
            "growth": point.growth,
            "confirmed_per_s": point.confirmed_per_s,
            "failed_per_s": point.failed_per_s,
            "retried_per_s": point.retried_per_s,
            "latency_s": None if point.stage or np.isnan(point.latency_s) else point.latency_s,
        }
        for point in (measure(channel, rate, duration_of(channel, rate)) for rate in rates)
    )
