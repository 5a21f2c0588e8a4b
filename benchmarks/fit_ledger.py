"""Fit the cost constants of a Fabric peer to a table of published measurements, and print them as Python source.

The fit is deterministic: the same table gives the same constants.

It minimises a pseudo-Huber loss on log ratios, with equal weight per source. A quarter of the rows, chosen by hash, is
held out. Run it with ``make fit TABLE=results.csv``. ``--agreement`` lists the disagreements and the latency ranges.

The table is not part of this repository. Its sources are hyperledger/caliper-benchmarks, the Hyperledger blog's
benchmark of 2.5 and its author's runs of 2.4, arXiv 1805.11390 and 1901.00910, SamYuan1990/Probe and
hyperledger-labs/fabric-machine. It has these columns:

- ``fabric_version``, ``phase`` (all, query or commit) and ``source`` are required.
- ``organisations``, ``peers``, ``endorsements``, ``state_database``, ``keys_written`` and ``payload_bytes`` default to
  two organisations with one peer each, a majority, goleveldb and one key.
- ``max_message_count`` and ``batch_timeout_s`` default to 50 and 250 ms.
- ``logical_cpus``, ``machines`` and ``disk`` default to 8 CPUs, one machine per peer and an SSD.
- Without ``in_flight`` and ``submitted_tps``, a row measures capacity.
- ``achieved_tps``, ``latency_avg_s`` and ``latency_median_s`` are the values to compare.

Only one of the seven published latencies of Fabric 2.4 and 2.5 agrees, and they cannot decide the model's accuracy:

- Four runs are at capacity, where latency is backlog. Over their 120 s, an error of 1% in capacity adds 0.6 s.
- Two runs contradict their stated blocks of 500. The last block would wait for the BatchTimeout of 2 s, yet their
  maximum latencies are 0.21 and 0.26 s. Their totals, 306,200 and 183,800, fit blocks of 50.
- One is a test of the maximum throughput of queries, whose queueing is not simulated.

Caliper's workers send at the same time (fixedRate.js in 0.5.0), and each burst queues. This is simulated if a row's
note says ``200 workers``, for example. The 2.4 total of 324,150 fits 2,700/s for 120 s, plus one for each of 150
workers. These conditions were inferred after seeing the results, so they do not count towards the agreement.
"""

import argparse
import hashlib
import math
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.components.fabric_performance import (
    RELATIONS,
    check_row,
    parse_measurement,
)
from gxsim.commands.studies.validate.conformance.components.fabric_performance_rows import (
    ALL,
    QUERY,
    BenchmarkOverheads,
    PublishedMeasurement,
    build_trial,
    exclusion_reason,
    trial_capacity,
)
from gxsim.errors import GxsimError
from gxsim.fabric.peer_costs import FittedCosts
from gxsim.fabric.saturation import simulate_latency_range_s
from gxsim.loader.files.csv_tables import read_table

# Assumed orders of magnitude. The fit starts from them, and they act as a prior where the data says little.
GUESS = {
    "endorse_s": 1.5e-3,
    "endorse_s_per_byte": 5e-8,
    "validate_s": 6e-4,
    "validate_s_per_endorsement": 4e-4,
    "validate_s_per_byte": 3e-8,
    "commit_s": 1.5e-4,
    "commit_s_per_key": 3e-5,
    "commit_s_per_byte": 2e-8,
    "couchdb_s": 3e-4,
    "couchdb_s_per_key": 4e-4,
    "couchdb_s_per_byte": 6e-8,
    "couchdb_block_s": 2e-2,
    "block_s": 6e-3,
    "cached_block_s": 1e-3,
    "generator_s": 3e-3,
    "generator_s_per_byte": 3e-7,
    "javascript_s": 2e-3,
    "javascript_s_per_key": 2e-3,
    "javascript_s_per_byte": 1e-6,
    "javascript_1_s_per_byte": 1e-6,
    "couchdb_cpus": 3.0,
    "uncached_s": 1e-3,
    "unbulked_s_per_key": 1e-2,
}
SETUP_CONSTANTS = [field.name for field in fields(BenchmarkOverheads)]
PEER_CONSTANTS = [name for name in GUESS if name not in SETUP_CONSTANTS]
GUESS_WEIGHT = 0.002  # of a constant's squared log ratio to its guess; each source has weight 1
LATENCY_WEIGHT = 0.25  # of a row's latency, relative to its rate
ROBUST_FROM = 0.2  # the log ratio above which the loss is linear rather than quadratic
STEP, MAX_STEPS, MIN_IMPROVEMENT = 0.02, 30, 1e-3
QUANTILE = 0.95  # of the capacity errors that a spread covers

Constants = Mapping[str, float]


@dataclass(frozen=True, slots=True)
class Measurement:
    """A row of the table with its number, its source, and whether it is held out for validation."""

    number: int
    source: str
    is_held_out: bool
    row: PublishedMeasurement


def read_measurements(path: Path) -> list[Measurement]:
    """Read all rows of the table. A hash, which must not change, selects the quarter that is held out."""
    return [
        Measurement(number, cells.get("source", ""), _digest(cells)[0] % 4 == 0, parse_measurement(cells))
        for number, cells in enumerate(read_table(path).dicts(), 1)
    ]


def _digest(cells: Mapping[str, str]) -> bytes:
    return hashlib.sha256(",".join(cells.values()).encode()).digest()


def _to_dataclasses(
    constants: Constants, near_spread: float = 1.0, far_spread: float = 1.0
) -> tuple[FittedCosts, BenchmarkOverheads]:
    fitted = FittedCosts(
        **{name: constants[name] for name in PEER_CONSTANTS}, near_spread=near_spread, far_spread=far_spread
    )
    return fitted, BenchmarkOverheads(**{name: constants[name] for name in SETUP_CONSTANTS})


def log_ratios(rows: Sequence[PublishedMeasurement], constants: Constants) -> NDArray:
    """Return the (rows, 2) log ratios of predicted to measured rate and latency.

    Latency follows from Little's law for closed loops at capacity, and its ratio is 0 for other rows. A row that was
    not driven to capacity is only a lower bound on the rate.
    """
    fitted, setup = _to_dataclasses(constants)
    ratios = np.zeros((len(rows), 2))
    for number, row in enumerate(rows):
        trial = build_trial(row, fitted, setup)
        rate = trial_capacity(trial) if row.is_at_capacity else min(trial_capacity(trial), row.achieved_tps)
        ratios[number, 0] = math.log(rate / row.achieved_tps)
        if trial.open and row.latency_s and row.is_at_capacity:
            ratios[number, 1] = math.log(trial.open / rate / row.latency_s)
    return ratios


def source_weights(measurements: Sequence[Measurement]) -> NDArray:
    """Return a weight per row such that each source has a total weight of 1."""
    counts = Counter(measurement.source for measurement in measurements)
    return np.array([1 / counts[measurement.source] for measurement in measurements])


def fit(measurements: Sequence[Measurement]) -> Constants:
    """Return the constants that fit *measurements* best. Their logarithms are fitted, so that none is negative."""
    rows = [measurement.row for measurement in measurements]
    shares = {
        "open_share": _open_share([row for row in rows if row.phase == ALL]),
        "query_open_share": _open_share([row for row in rows if row.phase == QUERY]),
    }

    def constants(logs: NDArray) -> Constants:
        return shares | {name: GUESS[name] * math.exp(log) for name, log in zip(GUESS, logs, strict=True)}

    weights = np.outer(source_weights(measurements), (1, LATENCY_WEIGHT)).ravel()
    return constants(_minimise(lambda logs: log_ratios(rows, constants(logs)).ravel(), weights, len(GUESS)))


def _open_share(rows: Sequence[PublishedMeasurement]) -> float:
    """Estimate the share of clients with a request in flight by Little's law, as a median; 1 without data.

    Gradient steps cannot fit this, because the number of clients is an integer.
    """
    closed = [row for row in rows if row.in_flight and row.latency_s and row.is_at_capacity]
    return float(np.median([row.achieved_tps * row.latency_s / row.in_flight for row in closed] or [1.0]))


def _minimise(residuals_at: Callable[[NDArray], NDArray], weights: NDArray, count: int) -> NDArray:
    """Find the *count* parameters with the lowest pseudo-Huber loss, by reweighted Gauss-Newton steps with halving."""

    def loss(point: NDArray, residuals: NDArray) -> float:
        robust = 2 * ROBUST_FROM * (np.hypot(ROBUST_FROM, residuals) - ROBUST_FROM)
        return float(weights @ robust + GUESS_WEIGHT * point @ point)

    point, unit = np.zeros(count), np.eye(count)
    residuals = residuals_at(point)
    for _ in range(MAX_STEPS):
        slopes = np.array([residuals_at(point + STEP * axis) - residuals for axis in unit]) / STEP
        weighted = slopes * weights * ROBUST_FROM / np.hypot(ROBUST_FROM, residuals)
        step = np.linalg.solve(weighted @ slopes.T + GUESS_WEIGHT * unit, weighted @ residuals + GUESS_WEIGHT * point)
        for halvings in range(6):
            trial = point - step / 2**halvings
            trial_residuals = residuals_at(trial)
            if loss(trial, trial_residuals) < (1 - MIN_IMPROVEMENT) * loss(point, residuals):
                point, residuals = trial, trial_residuals
                break
        else:
            break
    return point


def usable(measurements: Sequence[Measurement]) -> list[Measurement]:
    """Return the training rows: those that have a measured rate and are neither held out nor excluded."""
    return [
        measurement
        for measurement in measurements
        if measurement.row.achieved_tps and not (measurement.is_held_out or exclusion_reason(measurement.row))
    ]


def fit_all(measurements: Sequence[Measurement]) -> tuple[FittedCosts, BenchmarkOverheads]:
    """Fit the constants to three digits on the training rows. Raise ValueError if there are too few sources.

    ``near_spread`` is a quantile of the capacity errors. ``far_spread`` is that quantile for a source that is left out
    of the fit. There are few sources, so the worst one is used.
    """
    used = usable(measurements)
    capacities = [
        measurement for measurement in used if measurement.row.is_at_capacity and measurement.row.phase == ALL
    ]
    sources = sorted({measurement.source for measurement in capacities})
    if len(sources) < 2:
        raise ValueError("the table needs capacities with stated conditions from at least two sources")
    constants = fit(used)
    near = _spread(capacities, constants)
    far = max(
        _spread(
            [measurement for measurement in capacities if measurement.source == source],
            fit([measurement for measurement in used if measurement.source != source]),
        )
        for source in sources
    )
    spreads = {"near_spread": round(near, 1), "far_spread": round(max(near, far), 1)}
    return _to_dataclasses({name: float(f"{value:.3g}") for name, value in constants.items()}, **spreads)


def _spread(measurements: Sequence[Measurement], constants: Constants) -> float:
    """Return the ``QUANTILE`` of the factors by which *constants* mispredict the rates of *measurements*."""
    errors = abs(log_ratios([measurement.row for measurement in measurements], constants)[:, 0])
    return math.exp(np.quantile(errors, QUANTILE, weights=source_weights(measurements), method="inverted_cdf"))


def constant_lines(name: str, constants: FittedCosts | BenchmarkOverheads) -> Iterator[str]:
    """Yield the lines of Python source that assign *constants* to *name*."""
    yield f"{name} = {type(constants).__name__}("
    yield from (f"    {field}={value!r}," for field, value in asdict(constants).items())
    yield ")"


def agreement_lines(measurements: Sequence[Measurement]) -> Iterator[str]:
    """Yield a report on how gxsim's current constants agree with *measurements* and with the published relations."""
    reasons = Counter(exclusion_reason(measurement.row) for measurement in measurements)
    yield from (f"left out, {reason}: {count}" for reason, count in reasons.items() if reason)
    agreed: dict[str, list[bool]] = {"all": [], "held out": []}
    for measurement in measurements:
        if exclusion_reason(measurement.row):
            continue
        check = check_row(f"row {measurement.number}", measurement.row)
        groups = [measurement.source, "held out"] if measurement.is_held_out else [measurement.source]
        for group in ("all", *groups):
            agreed.setdefault(group, []).append(check.agreed)
        if not check.agreed:
            yield f"{check.name} ({', '.join(groups)}): {check.detail}"
    yield from (f"{group}: {sum(checks)} of {len(checks)} agree" for group, checks in agreed.items())
    yield from latency_range_lines(measurements)
    for name, figures in RELATIONS.items():
        yield f"relation {name}"
        yield from (f"  {figure}{'' if figure.holds else ': does not hold'}" for figure in figures())


def latency_range_lines(measurements: Sequence[Measurement]) -> Iterator[str]:
    """Yield the measured latency of each write at a fixed rate, beside the range that ``gxsim ledger`` would give."""
    yield "latency at a fixed rate"
    for measurement in measurements:
        row = measurement.row
        if exclusion_reason(row) or row.phase != ALL or not (row.submitted_tps and row.latency_s):
            continue
        trial = build_trial(row)
        ends_s = simulate_latency_range_s(trial.channel, row.submitted_tps, is_random=True)
        low_s, high_s = (math.inf if end_s is None else end_s for end_s in ends_s)
        position = "inside" if low_s <= row.latency_s <= high_s else "outside"
        yield (
            f"  row {measurement.number} ({measurement.source}) at {row.submitted_tps / trial_capacity(trial):.0%} "
            f"of capacity: {row.latency_s:g} s, {position} {low_s:.2g} to {high_s:.2g} s"
        )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("table", type=Path, help="CSV file with the columns that this script's docstring lists")
    parser.add_argument("--agreement", action="store_true", help="compare the current constants with the table")
    arguments = parser.parse_args()
    try:
        measurements = read_measurements(arguments.table)
        if arguments.agreement:
            lines = list(agreement_lines(measurements))
        else:
            fitted, setup = fit_all(measurements)
            lines = ["# gxsim/fabric/peer_costs.py", *constant_lines("FITTED", fitted)]
            lines += [
                "# gxsim/commands/studies/validate/conformance/components/fabric_performance_rows.py",
                *constant_lines("SETUP", setup),
            ]
    except (GxsimError, ValueError) as error:
        parser.error(str(error))
    sys.stdout.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
