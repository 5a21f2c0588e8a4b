"""Test simulated samples against recorded means, proportions and distributions."""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Annotated, Any

import numpy as np
from msgspec import Meta, Struct
from numpy.typing import NDArray

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    Count,
    NotNegative,
    Positive,
    Replay,
    Share,
)
from gxsim.util.grouping import group_by

MAX_STANDARD_ERRORS = 3.0  # tolerance in standard errors of the difference
MEAN_TOLERANCE = 0.02  # means within this relative difference always agree
KS_AT_1_PERCENT = 1.63  # Kolmogorov: sqrt(n m / (n + m)) D exceeds this for 1% of samples from one distribution


class SampleSummary(Struct):
    """Summary statistics of recorded values. ``quantiles`` are keyed by level, such as ``p50``."""

    count: int = 0
    mean: float = math.nan
    sd: float | None = None
    se: float | None = None
    quantiles: dict[Annotated[str, Meta(pattern="^p[0-9]+$")], float] = {}


class Proportion(Struct):
    """The fraction of trials in which something happened."""

    p: Share


class RaftLibraryConfig(Struct, kw_only=True):
    """Settings of the Raft library in a recording made in virtual time."""

    nodes: Annotated[int, Meta(ge=1, le=99, description="a whole number from 1 to 99")]
    tick_ms: Positive
    election_tick: Count
    heartbeat_tick: Count = 1
    one_way_delay_min_ms: NotNegative
    one_way_delay_max_ms: NotNegative
    loss_probability: Annotated[float, Meta(ge=0, le=0.9, description="a number from 0 to 0.9")] = 0.0
    prevote: bool
    check_quorum: bool
    proposals_per_tick: int
    persist_ms: NotNegative


def for_each_config(check_trials: Callable[[str, list[Any]], Iterable[ConformanceCheck]]) -> Replay:
    """Build a replay that applies *check_trials* to the name and rows of each ``config``, in file order."""

    def replay(rows: Sequence[Any]) -> Iterator[ConformanceCheck]:
        for name, trials in group_by(rows, lambda row: row.config).items():
            yield from check_trials(name, trials)

    return replay


def numeric_column(rows: Sequence[Struct], name: str) -> NDArray:
    """Return the values of the column *name* as floats, skipping rows that leave it empty."""
    return np.array([value for row in rows if (value := getattr(row, name)) is not None], float)


def check_mean(name: str, values: NDArray, recorded: SampleSummary, *, slack: float = 0.0) -> ConformanceCheck:
    """Check that the means agree within three standard errors of their difference or 2%, plus *slack*.

    A small sample estimates its own spread poorly, so the larger of the two spreads is used.
    """
    spread = max(float(values.std()), recorded.sd or 0.0)
    error = math.hypot(recorded.se or 0.0, spread / math.sqrt(len(values)))
    mean, expected = float(values.mean()), recorded.mean
    allowed = max(MAX_STANDARD_ERRORS * error, MEAN_TOLERANCE * abs(expected)) + slack
    return ConformanceCheck(
        name, abs(mean - expected) <= allowed, f"mean {mean:.4g}, recorded {expected:.4g} +- {allowed:.3g}"
    )


def check_proportion(name: str, holds: NDArray, recorded: float, trials: int) -> ConformanceCheck:
    """Check that the fraction of True in *holds* agrees with *recorded* within three standard errors.

    Each error is computed with one success and one failure added, so that it is never zero.
    """
    share, count = float(holds.mean()), len(holds)
    smoothed = (share * count + 1) / (count + 2), (recorded * trials + 1) / (trials + 2)
    error = math.sqrt(sum(p * (1 - p) / n for p, n in zip(smoothed, (count, trials), strict=True)))
    allowed = MAX_STANDARD_ERRORS * error
    return ConformanceCheck(
        name, abs(share - recorded) <= allowed, f"share {share:.4f}, recorded {recorded:.4f} +- {allowed:.4f}"
    )


def check_quantiles(
    name: str, values: NDArray, probabilities: NDArray, quantiles: Sequence[float], count: int, *, slack: float
) -> ConformanceCheck:
    """Run a Kolmogorov-Smirnov test at the 1% level against the recorded *quantiles* of *count* values.

    *probabilities* are the levels of the quantiles. *slack* is added to the allowed distance. A value that occurs
    repeatedly spans a range of levels, of which the nearest counts.
    """
    ordered = np.sort(values)
    below = np.searchsorted(ordered, quantiles, side="left") / len(ordered)
    upto = np.searchsorted(ordered, quantiles, side="right") / len(ordered)
    distance = float(np.maximum(np.maximum(probabilities - upto, below - probabilities), 0.0).max())
    allowed = KS_AT_1_PERCENT * math.sqrt(1 / len(values) + 1 / count) + slack
    return ConformanceCheck(name, distance <= allowed, f"KS distance {distance:.4f}, allowed {allowed:.4f}")


def check_distribution(name: str, values: NDArray, recorded: NDArray, *, slack: float) -> ConformanceCheck:
    """Run a two-sample Kolmogorov-Smirnov test at the 1% level. *slack* is added to the allowed distance."""
    both = np.concatenate([values, recorded])
    shares, recorded_shares = (
        np.searchsorted(np.sort(sample), both, side="right") / len(sample) for sample in (values, recorded)
    )
    distance = float(np.abs(shares - recorded_shares).max())
    allowed = KS_AT_1_PERCENT * math.sqrt(1 / len(values) + 1 / len(recorded)) + slack
    return ConformanceCheck(name, distance <= allowed, f"KS distance {distance:.3f}, allowed {allowed:.3f}")


def summarize_sample(values: NDArray) -> SampleSummary:
    """Compute the count, mean, standard deviation and standard error of *values*."""
    spread = float(values.std(ddof=1)) if len(values) > 1 else 0.0
    return SampleSummary(len(values), float(values.mean()), spread, spread / math.sqrt(len(values)))
