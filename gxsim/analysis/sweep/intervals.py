"""The mean of a measure over runs with its 95 % interval, and whether that is as narrow as wanted."""

import math
from collections.abc import Sequence
from operator import lt
from statistics import NormalDist, fmean, stdev
from typing import NamedTuple

from scipy.special import betaincinv, stdtrit

from gxsim.analysis.sweep.measures import DURATION, HOLDS, PERCENT
from gxsim.util.units import duration_s

TAIL = 0.025
FEWEST_RUNS = 10  # before a precision may end them (Law, Simulation Modeling and Analysis, sequential procedure)


class Estimate(NamedTuple):
    """A mean and the ends of its interval; one run, or an endless value, gives no interval."""

    mean: float | None = None
    low: float | None = None
    high: float | None = None


def student(values: Sequence[float]) -> Estimate:
    """The mean of independent *values* with Student's interval."""
    if len(values) < 2 or not all(map(math.isfinite, values)):
        return Estimate(sum(values) / len(values)) if values else Estimate()
    mean, half = fmean(values), float(stdtrit(len(values) - 1, 1 - TAIL)) * stdev(values) / math.sqrt(len(values))
    return Estimate(mean, mean - half, mean + half)


def estimate(values: Sequence[float], unit: str) -> Estimate:
    """The same within what *unit* allows; for the share in which a comparison holds, that of Clopper and Pearson."""
    mean, low, high = student(values)
    if low is None or high is None:
        return Estimate(mean)
    if unit == HOLDS:
        hits, misses = sum(values), len(values) - sum(values)
        low = float(betaincinv(hits, misses + 1, TAIL)) if hits else 0.0
        high = float(betaincinv(hits + 1, misses, 1 - TAIL)) if misses else 1.0
    return Estimate(mean, max(low, 0.0) if min(values) >= 0 else low, min(high, 100.0) if unit == PERCENT else high)


def difference(old: Sequence[float], new: Sequence[float]) -> Estimate:
    """The mean of *new* less that of *old*, paired over the seeds that both have; what rounding leaves counts as none.

    The further runs of one side are independent of the pairs, so that the two errors add in their squares.
    """
    pairs, longer = [*zip(old, new, strict=False)], max(old, new, key=len)
    if not pairs or len(old) == len(new):
        return student([0.0 if math.isclose(a, b) else b - a for a, b in pairs])
    mean = 0.0 if math.isclose(fmean(old), fmean(new)) else fmean(new) - fmean(old)
    _, low, high = student([len(pairs) * (b / len(new) - a / len(old)) for a, b in pairs])
    _, own_low, own_high = student(longer)
    if low is None or high is None or own_low is None or own_high is None:
        return Estimate(mean)
    half = math.hypot(high - low, (own_high - own_low) * math.sqrt(1 - len(pairs) / len(longer))) / 2
    return Estimate(mean, mean - half, mean + half)


def difference_of_shares(old: Sequence[float], new: Sequence[float]) -> Estimate:
    """The same of values 0 and 1, by Agresti and Min (2005): half a pair is added to each of the four cases."""
    gained, lost, pairs = sum(map(lt, old, new)), sum(map(lt, new, old)), len(old) + 2
    centre = (gained - lost) / pairs
    half = NormalDist().inv_cdf(1 - TAIL) * math.sqrt(gained + lost + 1 - pairs * centre**2) / pairs
    return Estimate((gained - lost) / len(old), max(centre - half, -1.0), min(centre + half, 1.0))


class Precision(NamedTuple):
    """The half of an interval that is wanted: an amount, or a share of the mean if it *is relative*."""

    text: str
    half: float
    is_relative: bool

    @classmethod
    def parse(cls, value: str | float, unit: str) -> "Precision":
        """Of a measure that is a share itself, ``5%`` means percentage points. Raises ValueError."""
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

    def is_missed_by(self, figure: Estimate) -> bool:
        """Whether more runs are needed; none help a mean without an interval."""
        if figure.mean is None or figure.low is None or figure.high is None:
            return False
        allowed = abs(figure.mean) * self.half / (1 + self.half) if self.is_relative else self.half  # of the true mean
        return max(figure.high - figure.mean, figure.mean - figure.low) > allowed
