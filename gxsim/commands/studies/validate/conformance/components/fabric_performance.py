"""Check gxsim's Fabric throughput and latency against published measurements, and eight relations that they show.

A row agrees if the rate is within a factor of 1.5 and, if its load is given, the latency is within a factor of 2.

Sources: "Benchmarking Hyperledger Fabric 2.5 Performance" (Hyperledger blog, 2023) for ``LARGE``, arXiv 1805.11390 for
``EARLY``, hyperledger/caliper-benchmarks for ``SHARED``, SamYuan1990/Probe for ``LAPTOP``.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RecordingFamily,
    RecordingFormat,
    has_keys,
)
from gxsim.commands.studies.validate.conformance.components.fabric_performance_rows import (
    BULK,
    LATENCY_FACTOR,
    RATE_FACTOR,
    PublishedMeasurement,
    TrialOutcome,
    build_trial,
    exclusion_reason,
    simulate_trial,
    trial_capacity,
)
from gxsim.errors import ScenarioError
from gxsim.fabric.capacity import COMMIT, stage_limits
from gxsim.fabric.saturation import run_load_test
from gxsim.loader.files.typed_values import convert_typed
from gxsim.model.spec.ledger import COUCHDB, GOLEVELDB
from gxsim.util.nested_fields import field_at

RATIO_FACTOR = 1.3  # for the ratio of two values of one network, whose errors partly cancel
CLOSE_FACTOR = 1.1  # if the measured difference is small, or the costs were fitted to this value

LARGE = PublishedMeasurement(
    fabric_version="2.5",
    organisations=2,
    endorsements=1,
    max_message_count=500,
    logical_cpus=40,
    disk="SSD behind RAID controller",
    payload_bytes=100,
    note="gateway limit 20000",
)
EARLY = PublishedMeasurement(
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
SHARED = PublishedMeasurement(
    fabric_version="2.1", organisations=2, logical_cpus=8, machines=1, payload_bytes=100, in_flight=250
)
LAPTOP = PublishedMeasurement(
    fabric_version="2.2", organisations=2, batch_timeout_s=0.5, machines=1, note="sent at once"
)


def parse_measurement(cells: Mapping[str, Any]) -> PublishedMeasurement:
    """Decode the *cells* of a table row as a measurement. Raises ScenarioError."""
    filled = {name: cell for name, cell in cells.items() if cell != ""}
    return convert_typed(PublishedMeasurement, filled, strict=False)


def check_row(name: str, row: PublishedMeasurement) -> ConformanceCheck:
    """Check the simulated rate against the measurement *row*, and also the latency if the row gives its load."""
    trial = build_trial(row)
    if row.latency_s is None:
        outcome = TrialOutcome(min(trial_capacity(trial), trial.rate or math.inf), math.nan)
    else:
        outcome = simulate_trial(trial)
    metrics = (
        (outcome.rate, row.achieved_tps, RATE_FACTOR, "/s"),
        (outcome.latency_s, row.latency_s, LATENCY_FACTOR, " s"),
    )
    differences = [
        f"{simulated:.4g}{unit}, measured {measured:g}{unit}"
        for simulated, measured, factor, unit in metrics
        if measured is not None and not measured / factor <= simulated <= measured * factor
    ]
    return ConformanceCheck(name, not differences, "; ".join(differences))


def replay(table: Sequence[Mapping[str, Any]]) -> Iterator[ConformanceCheck]:
    """Yield a check for each row that describes its conditions well enough. An unreadable row is a failed check."""
    for number, cells in enumerate(table, 1):
        try:
            row = parse_measurement(cells)
        except ScenarioError as error:
            yield ConformanceCheck(f"row {number}", False, str(error))
        else:
            if not exclusion_reason(row):
                yield check_row(f"row {number}", row)


class RelationValue(Struct, frozen=True):
    """A simulated *value* with the *measured* range. It may lie outside that range by ``factor``."""

    name: str
    value: float
    measured: tuple[float, float]
    factor: float = 1.0

    @property
    def holds(self) -> bool:
        """True if the value is within its tolerance."""
        return self.measured[0] / self.factor <= self.value <= self.measured[1] * self.factor

    def __str__(self) -> str:
        low, high = self.measured
        if low == high:
            measured = f"{low:g}"
        else:
            measured = f"at least {low:g}" if high == math.inf else f"{low:g} to {high:g}"
        tolerance = f" within a factor of {self.factor:g}" if self.factor > 1 else ""
        return f"{self.name}: {self.value:.4g}, expected {measured}{tolerance}"


def _capacity_tps(row: PublishedMeasurement, **changes: Any) -> float:
    """Return the capacity, in transactions per second, of the network *row* with *changes* to its columns."""
    return trial_capacity(build_trial(replace(row, **changes)))


def _latency_s(row: PublishedMeasurement, rate: float, **changes: Any) -> float:
    """Return the mean latency of the network *row*, with *changes* to its columns, at the offered *rate*."""
    return simulate_trial(build_trial(replace(row, submitted_tps=rate, **changes))).latency_s


def _cpu_relation() -> Iterator[RelationValue]:
    """Yield the values that show that validation and commit limit the rate, and that it grows with CPUs."""
    networks = (("1.0", EARLY, 140, RATE_FACTOR), ("1.1", IMPROVED, 2250, RATE_FACTOR))
    for version, row, rate, factor in (*networks, ("2.5", LARGE, 2947, CLOSE_FACTOR)):
        yield RelationValue(f"rate of {version}", _capacity_tps(row), (rate, rate), factor)
        commit = next(limit for limit in stage_limits(build_trial(row).channel) if limit.stage == COMMIT)
        yield RelationValue(f"rate of {version} over that of {COMMIT}", _capacity_tps(row) / commit.rate, (1, 1))
    yield RelationValue("40 CPUs over 4", _capacity_tps(LARGE) / _capacity_tps(LARGE, logical_cpus=4), (2, math.inf))
    yield RelationValue(
        "16 channels over 1", _capacity_tps(EARLY, note="16 channels") / _capacity_tps(EARLY), (9.4, 13.6), RATE_FACTOR
    )


def _block_size_relation() -> Iterator[RelationValue]:
    """Yield the rates at several block sizes."""
    for count, rate in ((1, 157), (40, 854), (320, 1168), (720, 1283)):
        yield RelationValue(
            f"rate with blocks of {count}", _capacity_tps(LAPTOP, max_message_count=count), (rate, rate), RATE_FACTOR
        )
    ratio = _capacity_tps(LARGE, max_message_count=50) / _capacity_tps(LARGE)
    yield RelationValue("blocks of 50 over 500 with 40 CPUs", ratio, (1, 1), CLOSE_FACTOR)


def _couchdb_relation() -> Iterator[RelationValue]:
    """Yield the slowdown of CouchDB relative to goleveldb, and its rates by the number of keys written."""
    for row, measured in ((SHARED, (1.7, 2)), (EARLY, (3, 3)), (IMPROVED, (3, 3))):
        ratio = _capacity_tps(row) / _capacity_tps(row, state_database=COUCHDB)
        yield RelationValue(f"goleveldb over CouchDB in {row.fabric_version}", ratio, measured, RATIO_FACTOR)
    for version, rates in (("1.0", (50, 26, 18)), (f"1.0 + {BULK}", (115, 100, 90))):
        for keys, rate in zip((1, 3, 5), rates, strict=True):
            value = _capacity_tps(EARLY, fabric_version=version, state_database=COUCHDB, keys_written=keys)
            factor = RATIO_FACTOR if version == "1.0" else CLOSE_FACTOR
            yield RelationValue(f"rate of {version}, keys written: {keys}", value, (rate, rate), factor)


def _payload_relation() -> Iterator[RelationValue]:
    """Yield the effect of the payload size on rate and latency."""
    for database, measured in ((GOLEVELDB, (5, 7)), (COUCHDB, (4, 5))):
        small, large = (_capacity_tps(SHARED, state_database=database, payload_bytes=size) for size in (100, 64_000))
        yield RelationValue(f"100 bytes over 64,000 with {database}", small / large, measured, RATIO_FACTOR)
    yield RelationValue(
        "100 bytes over 1,000", _capacity_tps(LARGE) / _capacity_tps(LARGE, payload_bytes=1000), (1, 1), CLOSE_FACTOR
    )
    rate = _capacity_tps(LARGE)
    ratio = _latency_s(LARGE, rate, payload_bytes=1000) / _latency_s(LARGE, rate)
    yield RelationValue("latency with 1,000 bytes over that with 100, at the capacity for 100", ratio, (1.1, math.inf))


def _endorsement_relation() -> Iterator[RelationValue]:
    """Yield the rate with two endorsements relative to one, for several networks."""
    empty = replace(SHARED, payload_bytes=0, keys_written=0, in_flight=1000)
    networks = {
        "goleveldb": empty,
        "CouchDB": replace(empty, state_database=COUCHDB),
        "JavaScript": replace(empty, note="JavaScript chaincode"),
        "40 CPUs": LARGE,
    }
    for name, row in networks.items():
        ratio = _capacity_tps(row, endorsements=2) / _capacity_tps(row, endorsements=1)
        yield RelationValue(f"two endorsements over one with {name}", ratio, (0.87, 1.05))


def _light_load_relation() -> Iterator[RelationValue]:
    """Yield the latency at light load for small and large blocks."""
    small_s, large_s = (_latency_s(EARLY, 50, max_message_count=count) for count in (10, 100))
    yield RelationValue("latency with blocks of 10", small_s, (0.24, 0.24), LATENCY_FACTOR)
    yield RelationValue("latency with blocks of 100", large_s, (1.25, 1.25), LATENCY_FACTOR)
    yield RelationValue("the second over the first", large_s / small_s, (5.2, 5.2), RATIO_FACTOR)


def _load_relation() -> Iterator[RelationValue]:
    """Yield latency and throughput below, at and above capacity.

    Below capacity this uses blocks of 50, because a block of 500 takes longer to fill than the measured latency.
    """
    small_blocks = replace(LARGE, max_message_count=50, note=f"200 workers, {LARGE.note}")
    capacity = _capacity_tps(LARGE)
    for share in (0.5, 0.85):
        latency_s = _latency_s(small_blocks, share * _capacity_tps(small_blocks))
        yield RelationValue(f"latency at {share:.0%} of capacity", latency_s, (0.06, 0.11), LATENCY_FACTOR)
    yield RelationValue("latency at capacity", _latency_s(LARGE, capacity), (0.3, 1.5), RATIO_FACTOR)
    early = run_load_test(build_trial(EARLY).channel, 150 / 140 * _capacity_tps(EARLY))
    yield RelationValue("latency of 1.0 after 2 to 4 minutes at 107% of capacity", early.latency_s, (10, math.inf))
    above = run_load_test(build_trial(LARGE).channel, 1.5 * capacity, 40.0)
    yield RelationValue("throughput at 150% of capacity over capacity", above.confirmed_per_s / capacity, (0.1, 0.9))
    yield RelationValue("share that fails there", above.failed_per_s / above.rate, (0.1, 0.9))


def _weak_peer_relation() -> Iterator[RelationValue]:
    """Yield the slowdown from two weak peers. Of 850 offered per second, 417 writes or 307 read-writes committed."""
    rate = min(_capacity_tps(EARLY, note="16 channels"), 850)
    weak = _capacity_tps(EARLY, note="16 channels; 2 of the 8 peers have 2 CPUs")
    yield RelationValue("rate with two weak peers over that without", weak / rate, (0.36, 0.49), RATIO_FACTOR)


RELATIONS: dict[str, Callable[[], Iterator[RelationValue]]] = {
    "1, validation and commit are the limit": _cpu_relation,
    "2, block size": _block_size_relation,
    "3, CouchDB": _couchdb_relation,
    "4, payload": _payload_relation,
    "5, endorsements": _endorsement_relation,
    "6, latency at light load": _light_load_relation,
    "7, latency and rate": _load_relation,
    "8, the weakest peers count": _weak_peer_relation,
}


def check_relations() -> Iterator[ConformanceCheck]:
    """Yield one check per published trend in RELATIONS, such as throughput by block size.

    A check agrees if all its simulated values are within their tolerance.
    """
    for name, values in RELATIONS.items():
        wrong = [str(value) for value in values() if not value.holds]
        yield ConformanceCheck(f"relation {name}", not wrong, "; ".join(wrong))


def _is_table(document: Any) -> bool:
    return has_keys(field_at(document, 0), "fabric_version", "phase", "achieved_tps")


_TABLE = tuple[dict[str, Any], ...]
_RELATIONS_FAMILY = RecordingFamily(
    name="fabric performance, relations",
    bound=1.0,
    forms=(RecordingFormat(_is_table, _TABLE, lambda _: check_relations(), PublishedMeasurement),),
)
FAMILY = RecordingFamily(
    name="fabric performance",
    bound=0.8,
    forms=(RecordingFormat(_is_table, _TABLE, replay, PublishedMeasurement),),
    alternative=_RELATIONS_FAMILY,
)
