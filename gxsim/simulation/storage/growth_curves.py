"""Stored bytes as a sum of terms, each a random factor per path times a curve over the days.

Retention and backups are linear, so they apply to a curve instead of to each path, which is one Monte Carlo draw. Only
a range of trends changes the shape of a curve. Such a curve is "drawn": it has one row per path instead of one for all.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.growth import accumulate_growth, backup_sizes, oldest_kept


@dataclass(frozen=True, slots=True)
class ConstantCurve:
    """One byte on every day."""

    is_drawn = False

    def evaluate(self, values: CurveValues) -> NDArray:
        return np.ones((1, len(values.days)))


@dataclass(frozen=True, slots=True)
class GrowthCurve:
    """The bytes stored on each day by a source that writes one byte per day and purges expired data.

    *trends* is a float array as bytes, so that equal curves hash alike.
    """

    trends: bytes = field(repr=False)
    is_drawn: bool
    age_days: float
    retention_days: float | None
    purge_days: float

    def evaluate(self, values: CurveValues) -> NDArray:
        trends = np.frombuffer(self.trends)[values.paths if self.is_drawn else slice(1)]
        per_day = np.ones(len(trends))
        level = accumulate_growth(per_day, trends, values.days, self.age_days)
        if self.retention_days is not None:
            cut = oldest_kept(values.days, self.retention_days, self.purge_days)
            level -= accumulate_growth(per_day, trends, cut, self.age_days)
        return level


@dataclass(frozen=True, slots=True)
class BackupCurve:
    """The last *keep* copies of *source*. It has no closed form, and needs consecutive whole days."""

    source: Curve
    every_days: float
    keep: int

    @property
    def is_drawn(self) -> bool:
        return self.source.is_drawn

    def evaluate(self, values: CurveValues) -> NDArray:
        return backup_sizes(values[self.source], values.days, every=self.every_days, keep=self.keep)


Curve = ConstantCurve | GrowthCurve | BackupCurve


class CurveValues(dict[Curve, NDArray]):
    """The (1 or paths, days) values of curves on *days* in the draws *paths*, each computed when it is first read."""

    def __init__(self, days: NDArray, paths: slice):
        self.days, self.paths = days, paths

    def __missing__(self, curve: Curve) -> NDArray:
        self[curve] = curve.evaluate(self)
        return self[curve]


class Term(NamedTuple):
    """*curve* times *weight* times each of *draws*, which have one non-negative value per path."""

    curve: Curve
    draws: tuple[NDArray, ...]
    weight: float = 1.0

    def scale(self, times: float) -> Term:
        return self._replace(weight=self.weight * times)


def sum_factors(terms: Iterable[Term], paths: slice) -> dict[Curve, NDArray]:
    """Return the total (paths, 1) factor of each distinct curve of *terms* in the draws *paths*."""
    factors: dict[Curve, NDArray] = {}
    for curve, draws, weight in terms:
        factor = weight * draws[0][paths, None]
        for draw in draws[1:]:
            factor *= draw[paths, None]
        factors[curve] = factor + factors.get(curve, 0.0)
    return factors
