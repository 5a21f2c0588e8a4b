"""Compute means over runs with 95% confidence intervals, and test them against a target precision.

An interval cannot show what no run had: n runs miss an event of probability 3/n one time in twenty.
"""

import math
from collections.abc import Sequence
from operator import lt
from statistics import NormalDist, fmean, stdev
from typing import NamedTuple

from scipy.special import betaincinv, stdtrit

from gxsim.commands.studies.sweep.metrics import DURATION, HOLDS, PERCENT
from gxsim.util.units import duration_s

TAIL = 0.025
MIN_RUNS = 10  # before a precision may stop the runs (Law, Simulation Modeling and Analysis, sequential procedure)


class MeanEstimate(NamedTuple):
    """A mean with its confidence interval. A single run or an infinite value gives no interval."""

    mean: float | None = None
    low: float | None = None
    high: float | None = None


def t_interval(values: Sequence[float]) -> MeanEstimate:
    """Return the mean of independent *values* with Student's t interval."""
    if len(values) < 2 or not all(map(math.isfinite, values)):
        return MeanEstimate(sum(values) / len(values)) if values else MeanEstimate()
    mean, half = fmean(values), float(stdtrit(len(values) - 1, 1 - TAIL)) * stdev(values) / math.sqrt(len(values))
    return MeanEstimate(mean, mean - half, mean + half)


def estimate_mean(values: Sequence[float], unit: str) -> MeanEstimate:
    """Return the mean of *values* with an interval that is clipped to the range of *unit*.

    The fraction of runs in which a comparison holds gets a Clopper-Pearson interval.
    """
    mean, low, high = t_interval(values)
    if low is None or high is None:
        return MeanEstimate(mean)
    if unit == HOLDS:
        hits, misses = sum(values), len(values) - sum(values)
        low = float(betaincinv(hits, misses + 1, TAIL)) if hits else 0.0
        high = float(betaincinv(hits + 1, misses, 1 - TAIL)) if misses else 1.0
    if min(values) >= 0:
        low = max(low, 0.0)
    if unit == PERCENT:
        high = min(high, 100.0)
    return MeanEstimate(mean, low, high)


def paired_difference(old: Sequence[float], new: Sequence[float]) -> MeanEstimate:
    """Estimate the mean of *new* minus that of *old*, paired by seed. Rounding errors count as no difference.

    If one side has extra runs, they are independent of the pairs, so the two errors add in quadrature.
    """
    pairs, longer = [*zip(old, new, strict=False)], max(old, new, key=len)
    if not pairs or len(old) == len(new):
        return t_interval([0.0 if math.isclose(a, b) else b - a for a, b in pairs])
    mean = 0.0 if math.isclose(fmean(old), fmean(new)) else fmean(new) - fmean(old)
    _, low, high = t_interval([len(pairs) * (b / len(new) - a / len(old)) for a, b in pairs])
    _, longer_low, longer_high = t_interval(longer)
    if low is None or high is None or longer_low is None or longer_high is None:
        return MeanEstimate(mean)
    half = math.hypot(high - low, (longer_high - longer_low) * math.sqrt(1 - len(pairs) / len(longer))) / 2
    return MeanEstimate(mean, mean - half, mean + half)


def paired_proportion_difference(old: Sequence[float], new: Sequence[float]) -> MeanEstimate:
    """Estimate the paired difference of two proportions from values of 0 and 1.

    This follows Agresti and Min (2005): half a pair is added to each of the four outcomes.
    """
    gained, lost, pairs = sum(map(lt, old, new, strict=True)), sum(map(lt, new, old, strict=True)), len(old) + 2
    centre = (gained - lost) / pairs
    half = NormalDist().inv_cdf(1 - TAIL) * math.sqrt(gained + lost + 1 - pairs * centre**2) / pairs
    return MeanEstimate((gained - lost) / len(old), max(centre - half, -1.0), min(centre + half, 1.0))


class Precision(NamedTuple):
    """The target half-width of an interval: an absolute amount, or a fraction of the mean if *is_relative*."""

    text: str
    half_width: float
    is_relative: bool

    @classmethod
    def parse(cls, value: str | float, unit: str) -> Precision:
        """Parse a precision for a metric in *unit*.

        For a proportion, ``5%`` means percentage points. Raises ValueError.
        """
        text = str(value).strip()
        try:
            if text.endswith("%"):
                half = float(text[:-1]) / (1 if unit == PERCENT else 100)
            else:
                half = duration_s(text) if unit == DURATION else float(text)
        except ValueError:
            half = 0.0
        if not 0 < half < math.inf:
            amount = "10s" if unit == DURATION else "0.1"
            raise ValueError(f"expected a percentage such as 5% or an amount such as {amount}, got {value!r}")
        return cls(text, half, text.endswith("%") and unit not in (PERCENT, HOLDS))

    def is_missed_by(self, interval: MeanEstimate) -> bool:
        """Return True if *interval* is wider than the target. More runs do not help a mean that has no interval."""
        if interval.mean is None or interval.low is None or interval.high is None:
            return False
        # A relative precision p refers to the true mean, so it is p / (1 + p) of the sampled one.
        allowed = abs(interval.mean) * self.half_width / (1 + self.half_width) if self.is_relative else self.half_width
        return max(interval.high - interval.mean, interval.mean - interval.low) > allowed
