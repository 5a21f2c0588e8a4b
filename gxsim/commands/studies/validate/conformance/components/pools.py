"""Check a multi-server queue against recorded waits for a connection of a PostgreSQL pool.

A stall of the host stops every connection at once, and the queue that builds up waits for all of it. The frequency and
length of stalls are inferred from how far the recorded service times exceed the statement's own sleep.
"""

import math
from collections.abc import Callable, Sequence

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    Positive,
    RecordingFamily,
    RecordingFormat,
)
from gxsim.util.kernels.choices import RESUMED
from gxsim.util.kernels.disruption import StationDisruption, fifo_disrupted
from gxsim.util.kernels.service_times import service_times
from gxsim.util.rng import Streams

SLEEP_MS = 20.0
# The squared coefficient of variation and the quantile function of each service's sleep. tpcb also waits for locks and
# the disk, so no station describes it.
SLEEPS: dict[str, tuple[float, Callable[[float], float]]] = {
    "exp20ms": (1.0, lambda share: -SLEEP_MS * math.log1p(-share)),
    "fixed20ms": (0.0, lambda share: SLEEP_MS),
}
RECORDED_QUANTILES = {"p90": 0.90, "p95": 0.95, "p99": 0.99}
REPLICATIONS = 10
TOLERANCE_FACTOR = 2.5  # the host was crowded, so this tests shapes rather than speeds
FLOOR_MS = 3.0  # what the host's scheduler adds to a near-zero wait


class PoolRun(Struct):
    """The results of one service under one load."""

    service: str
    pool: Count
    offered_tps: Positive
    duration_s: Positive
    wait_mean_ms: float
    service_mean_ms: Positive
    service_p50_ms: float
    service_p90_ms: float
    service_p95_ms: float
    service_p99_ms: float


def replay(rows: Sequence[PoolRun]) -> list[ConformanceCheck]:
    """Compare each row's mean wait for a pool connection with equally long simulations that start from an idle pool.

    Rows whose service is not in SLEEPS are skipped.
    """
    return [_check_mean_wait(row) for row in rows if row.service in SLEEPS]


def _check_mean_wait(row: PoolRun) -> ConformanceCheck:
    """Check that the recorded mean wait lies within the range of the simulated ones, widened by the tolerances."""
    waits_ms = _mean_waits_ms(row)
    low, high = float(waits_ms.min()) / TOLERANCE_FACTOR - FLOOR_MS, float(waits_ms.max()) * TOLERANCE_FACTOR + FLOOR_MS
    recorded = row.wait_mean_ms
    name = f"{row.service} pool {row.pool} at {row.offered_tps}/s"
    return ConformanceCheck(name, low <= recorded <= high, f"{recorded} ms is not in {low:.1f} to {high:.1f}")


def _mean_waits_ms(row: PoolRun) -> NDArray:
    """Simulate independent runs of the recorded length, and return the mean wait of each."""
    pool, rate, lasts_s = row.pool, row.offered_tps, row.duration_s
    rng = Streams(0).take(f"validate/pool/{row.service}/{pool}/{rate}")
    means = []
    for _ in range(REPLICATIONS):
        arrivals = np.cumsum(rng.standard_exponential(math.ceil(rate * lasts_s)) / rate)
        begins_s, lengths_s = draw_stalls(rng, row)
        stalled_s = lengths_s.sum() * _mean_in_service(row) / (rate * lasts_s)  # per visit, on average
        mean_s = row.service_mean_ms / 1000 - stalled_s
        services = service_times(rng, len(arrivals), mean_s, scv=SLEEPS[row.service][0])
        pauses = [
            StationDisruption(time_s=begin_s, until_s=begin_s + length_s, servers=pool, work=RESUMED)
            for begin_s, length_s in zip(begins_s.tolist(), lengths_s.tolist(), strict=True)
        ]
        means.append(1000 * float((fifo_disrupted(arrivals, services, pool, pauses).begun - arrivals).mean()))
    return np.array(means)


def draw_stalls(rng: np.random.Generator, row: PoolRun) -> tuple[NDArray, NDArray]:
    """Draw host stalls that match the service times of *row*. Return their starts and lengths in seconds.

    A stall extends every visit in service by its length. The rate of stalls beyond some length is therefore the share
    of visits that exceed their sleep by that much, times the visit rate, over the visits in service. The log of that
    share is assumed to be linear between the recorded quantiles and beyond the last. Stalls shorter than ``FLOOR_MS``
    are dropped.
    """
    sleep = SLEEPS[row.service][1]
    usual_ms = row.service_p50_ms - sleep(0.5)
    excess_ms = [
        getattr(row, f"service_{name}_ms") - sleep(share) - usual_ms for name, share in RECORDED_QUANTILES.items()
    ]
    depth = -np.log1p(-np.array(list(RECORDED_QUANTILES.values())))
    first, last_s = 1 - min(RECORDED_QUANTILES.values()), row.duration_s
    count = int(rng.poisson(first * row.offered_tps / _mean_in_service(row) * last_s))
    drawn = depth[0] + rng.standard_exponential(count)
    slope = max(0.0, (excess_ms[-1] - excess_ms[-2]) / (depth[-1] - depth[-2]))
    lengths_ms = np.interp(drawn, depth, excess_ms) + slope * (drawn - depth[-1]).clip(min=0.0)
    lengths_ms = lengths_ms[lengths_ms > FLOOR_MS]
    return np.sort(rng.random(len(lengths_ms))) * last_s, lengths_ms / 1000


def _mean_in_service(row: PoolRun) -> float:
    """Return the mean number of busy pool connections, by Little's law."""
    return min(row.offered_tps * row.service_mean_ms / 1000, row.pool)


_FORM = RecordingFormat.table(PoolRun, replay, *PoolRun.__struct_fields__)
FAMILY = RecordingFamily(name="pools", bound=0.9, forms=(_FORM,))
