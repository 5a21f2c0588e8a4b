"""Check that gxsim reproduces eight relations that published measurements of Hyperledger Fabric show.

Sources: "Benchmarking Hyperledger Fabric 2.5 Performance" (Hyperledger blog, 2023) for ``LARGE``, arXiv 1805.11390 for
``EARLY``, hyperledger/caliper-benchmarks for ``SHARED``, SamYuan1990/Probe for ``LAPTOP``.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from gxsim.analysis.conformance.base.record import Check
from gxsim.analysis.conformance.components.fabric_performance_rows import BULK, Row, trial_of
from gxsim.analysis.conformance.components.fabric_performance_trials import (
    LATENCY_FACTOR,
    RATE_FACTOR,
    capacity_of,
    outcome_of,
)
from gxsim.fabric.capacity import COMMIT, limits
from gxsim.fabric.saturation import measure
from gxsim.model.spec.ledger import COUCHDB, GOLEVELDB

RATIO_FACTOR = 1.3  # for the ratio of two values of one network, whose errors partly cancel
CLOSE_FACTOR = 1.1  # if the measured difference is small, or the costs were fitted to this value

LARGE = Row(
    fabric_version="2.5",
    organisations=2,
    endorsements=1,
    max_message_count=500,
    logical_cpus=40,
    disk="SSD behind RAID controller",
    payload_bytes=100,
    note="gateway limit 20000",
)
EARLY = Row(
    fabric_version="1.0",
    organisations=4,
    peers=8,
    endorsements=3,
    max_message_count=30,
    batch_timeout_s=1,
    logical_cpus=32,
    payload_bytes=20,
)
IMPROVED = replace(EARLY, fabric_version="1.1", max_message_count=500)
SHARED = Row(fabric_version="2.1", organisations=2, logical_cpus=8, machines=1, payload_bytes=100, in_flight=250)
LAPTOP = Row(fabric_version="2.2", organisations=2, batch_timeout_s=0.5, machines=1, note="sent at once")


@dataclass(frozen=True, slots=True)
class Figure:
    """A simulated *value* with the *measured* range. It may lie outside that range by ``factor``."""

    name: str
    value: float
    measured: tuple[float, float]
    factor: float = 1.0

    @property
    def holds(self) -> bool:
        """Whether the value is within its tolerance."""
        return self.measured[0] / self.factor <= self.value <= self.measured[1] * self.factor

    def __str__(self) -> str:
        low, high = self.measured
        if low == high:
            measured = f"{low:g}"
        else:
            measured = f"at least {low:g}" if high == math.inf else f"{low:g} to {high:g}"
        tolerance = f" within a factor of {self.factor:g}" if self.factor > 1 else ""
        return f"{self.name}: {self.value:.4g}, expected {measured}{tolerance}"


def _rate(row: Row, **changes: Any) -> float:
    """Return the capacity, in transactions per second, of the network *row* with *changes* to its columns."""
    return capacity_of(trial_of(replace(row, **changes)))


def _latency_s(row: Row, rate: float, **changes: Any) -> float:
    """Return the mean latency of the network *row*, with *changes* to its columns, at the offered *rate*."""
    return outcome_of(trial_of(replace(row, submitted_tps=rate, **changes))).latency_s


def _cpus() -> Iterator[Figure]:
    """Yield the values that show that validation and commit limit the rate, and that it grows with CPUs."""
    networks = (("1.0", EARLY, 140, RATE_FACTOR), ("1.1", IMPROVED, 2250, RATE_FACTOR))
    for version, row, rate, factor in (*networks, ("2.5", LARGE, 2947, CLOSE_FACTOR)):
        yield Figure(f"rate of {version}", _rate(row), (rate, rate), factor)
        commit = next(limit for limit in limits(trial_of(row).channel) if limit.stage == COMMIT)
        yield Figure(f"rate of {version} over that of {COMMIT}", _rate(row) / commit.rate, (1, 1))
    yield Figure("40 CPUs over 4", _rate(LARGE) / _rate(LARGE, logical_cpus=4), (2, math.inf))
    yield Figure("16 channels over 1", _rate(EARLY, note="16 channels") / _rate(EARLY), (9.4, 13.6), RATE_FACTOR)


def _block_size() -> Iterator[Figure]:
    """Yield the rates at several block sizes."""
    for count, rate in ((1, 157), (40, 854), (320, 1168), (720, 1283)):
        yield Figure(f"rate with blocks of {count}", _rate(LAPTOP, max_message_count=count), (rate, rate), RATE_FACTOR)
    ratio = _rate(LARGE, max_message_count=50) / _rate(LARGE)
    yield Figure("blocks of 50 over 500 with 40 CPUs", ratio, (1, 1), CLOSE_FACTOR)


def _couchdb() -> Iterator[Figure]:
    """Yield the slowdown of CouchDB relative to goleveldb, and its rates by the number of keys written."""
    for row, measured in ((SHARED, (1.7, 2)), (EARLY, (3, 3)), (IMPROVED, (3, 3))):
        ratio = _rate(row) / _rate(row, state_database=COUCHDB)
        yield Figure(f"goleveldb over CouchDB in {row.fabric_version}", ratio, measured, RATIO_FACTOR)
    for version, rates in (("1.0", (50, 26, 18)), (f"1.0 + {BULK}", (115, 100, 90))):
        for keys, rate in zip((1, 3, 5), rates, strict=True):
            value = _rate(EARLY, fabric_version=version, state_database=COUCHDB, keys_written=keys)
            factor = RATIO_FACTOR if version == "1.0" else CLOSE_FACTOR
            yield Figure(f"rate of {version}, keys written: {keys}", value, (rate, rate), factor)


def _payload() -> Iterator[Figure]:
    """Yield the effect of the payload size on rate and latency."""
    for database, measured in ((GOLEVELDB, (5, 7)), (COUCHDB, (4, 5))):
        small, large = (_rate(SHARED, state_database=database, payload_bytes=size) for size in (100, 64_000))
        yield Figure(f"100 bytes over 64,000 with {database}", small / large, measured, RATIO_FACTOR)
    yield Figure("100 bytes over 1,000", _rate(LARGE) / _rate(LARGE, payload_bytes=1000), (1, 1), CLOSE_FACTOR)
    rate = _rate(LARGE)
    ratio = _latency_s(LARGE, rate, payload_bytes=1000) / _latency_s(LARGE, rate)
    yield Figure("latency with 1,000 bytes over that with 100, at the capacity for 100", ratio, (1.1, math.inf))


def _endorsements() -> Iterator[Figure]:
    """Yield the rate with two endorsements relative to one, for several networks."""
    empty = replace(SHARED, payload_bytes=0, keys_written=0, in_flight=1000)
    networks = {
        "goleveldb": empty,
        "CouchDB": replace(empty, state_database=COUCHDB),
        "JavaScript": replace(empty, note="JavaScript chaincode"),
        "40 CPUs": LARGE,
    }
    for name, row in networks.items():
        ratio = _rate(row, endorsements=2) / _rate(row, endorsements=1)
        yield Figure(f"two endorsements over one with {name}", ratio, (0.87, 1.05))


def _light_load() -> Iterator[Figure]:
    """Yield the latency at light load for small and large blocks."""
    small_s, large_s = (_latency_s(EARLY, 50, max_message_count=count) for count in (10, 100))
    yield Figure("latency with blocks of 10", small_s, (0.24, 0.24), LATENCY_FACTOR)
    yield Figure("latency with blocks of 100", large_s, (1.25, 1.25), LATENCY_FACTOR)
    yield Figure("the second over the first", large_s / small_s, (5.2, 5.2), RATIO_FACTOR)


def _load() -> Iterator[Figure]:
    """Yield latency and throughput below, at and above capacity.

    Below capacity this uses blocks of 50, because a block of 500 takes longer to fill than the measured latency.
    """
    small_blocks, capacity = replace(LARGE, max_message_count=50), _rate(LARGE)
    for share in (0.5, 0.85):
        latency_s = _latency_s(small_blocks, share * _rate(small_blocks))
        yield Figure(f"latency at {share:.0%} of capacity", latency_s, (0.06, 0.11), LATENCY_FACTOR)
    yield Figure("latency at capacity", _latency_s(LARGE, capacity), (0.3, 1.5), RATIO_FACTOR)
    early = measure(trial_of(EARLY).channel, 150 / 140 * _rate(EARLY))
    yield Figure("latency of 1.0 after 2 to 4 minutes at 107% of capacity", early.latency_s, (10, math.inf))
    above = measure(trial_of(LARGE).channel, 1.5 * capacity, 40.0)
    yield Figure("throughput at 150% of capacity over capacity", above.confirmed_per_s / capacity, (0.1, 0.9))
    yield Figure("share that fails there", above.failed_per_s / above.rate, (0.1, 0.9))


def _weak_peers() -> Iterator[Figure]:
    """Yield the slowdown from two weak peers. Of 850 offered per second, 417 writes or 307 read-writes committed."""
    rate = min(_rate(EARLY, note="16 channels"), 850)
    weak = _rate(EARLY, note="16 channels; 2 of the 8 peers have 2 CPUs")
    yield Figure("rate with two weak peers over that without", weak / rate, (0.36, 0.49), RATIO_FACTOR)


RELATIONS: dict[str, Callable[[], Iterator[Figure]]] = {
    "1, validation and commit are the limit": _cpus,
    "2, block size": _block_size,
    "3, CouchDB": _couchdb,
    "4, payload": _payload,
    "5, endorsements": _endorsements,
    "6, latency at light load": _light_load,
    "7, latency and rate": _load,
    "8, the weakest peers count": _weak_peers,
}


def check_relations() -> Iterator[Check]:
    """Yield one check per relation. It agrees if all its values are within their tolerance."""
    for name, values in RELATIONS.items():
        wrong = [str(value) for value in values() if not value.holds]
        yield Check(name=f"relation {name}", agreed=not wrong, detail="; ".join(wrong))
