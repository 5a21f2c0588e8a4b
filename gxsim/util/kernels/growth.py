"""Project the growth of stored data over many Monte Carlo paths: accumulation, retention, and when a limit is reached.

Days are the last axis, so that they are contiguous for each path: comparing and searching then take a third of a
nanosecond per value.
"""

from collections.abc import Iterable, Sequence
from statistics import NormalDist

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

WINDOW_DAYS = 32  # about the square root of a typical horizon, which balances windows against days per window


def range_quantiles(uniform: NDArray, ends: tuple[float, float], distribution: str = "uniform") -> NDArray:
    """Map *uniform* numbers in [0, 1] to quantiles of a *distribution* over the range *ends*.

    ``uniform`` and ``triangular`` (peaking in the middle) stay within the range. For ``lognormal`` the ends are P10 and
    P90.
    """
    low, high = ends
    if distribution == "lognormal":
        normal = NormalDist()
        probabilities = np.maximum(uniform, 1e-300)
        scores = np.array([normal.inv_cdf(probability) for probability in probabilities.ravel()])
        sigma = np.log(high / low) / (2 * normal.inv_cdf(0.9))
        return np.sqrt(low * high) * np.exp(sigma * scores.reshape(probabilities.shape))
    share = uniform
    if distribution == "triangular":
        share = np.where(uniform < 0.5, np.sqrt(uniform / 2), 1 - np.sqrt((1 - uniform) / 2))
    return low + (high - low) * share


def accumulate_growth(per_day: NDArray, trend: NDArray, days: NDArray, age: float = 0.0) -> NDArray:
    """Return the total growth from *age* days before day 0 until each of *days*, as (paths, days).

    *per_day* (paths,) is the daily amount up to day 0. From then on it grows by the fraction *trend* (paths,) each day.
    Day d adds per_day · (1 + trend)^(d − 1), so d days add per_day · ((1 + trend)^d − 1) / trend.
    """
    before = np.clip(days + age, 0.0, age)
    after = np.maximum(days, 0.0)
    if not np.any(trend):
        return per_day[:, None] * (before + after)
    total = np.log1p(trend)[:, None] * after
    np.expm1(total, out=total)
    total /= np.where(trend != 0, trend, 1.0)[:, None]
    total[trend == 0] = after
    total += before
    total *= per_day[:, None]
    return total


def oldest_kept(days: NDArray, retention: float | None, purge_every: float = 1.0) -> NDArray:
    """Return for each of *days* the day from which data is still retained; -inf without *retention*.

    Data older than *retention* days is purged every *purge_every* days, so the retained span is a sawtooth between
    *retention* and *retention* + *purge_every*.
    """
    if retention is None:
        return np.full(len(days), -np.inf)
    return np.floor(days / purge_every) * purge_every - retention


def backup_sizes(levels: NDArray, days: NDArray, *, every: float, keep: int) -> NDArray:
    """Return the total size of the backups of *levels* that exist on each day, as (paths, days).

    *days* are consecutive integers. A backup is taken at each multiple of *every* days from the first day on, and the
    last *keep* are retained. Levels are interpolated linearly between days.
    """
    last = np.floor(days / every + 1e-9).astype(int)  # index of the newest backup on each day
    first = int(np.ceil(days[0] / every - 1e-9))
    moment = np.arange(first, last[-1] + 1) * every - days[0]
    before = np.floor(moment + 1e-9).astype(int)
    sizes = _columns(levels, before)
    if np.any(moment != before):
        rises = np.diff(levels, axis=1, append=levels[:, -1:].astype(float)).take(before, axis=1)
        rises *= moment - before
        sizes = np.add(sizes, rises, out=rises)
    keep = min(keep, len(moment))
    sums = np.empty((len(levels), keep + 1 + len(moment)))  # running totals, padded with *keep* zeros
    sums[:, : keep + 1] = 0.0
    np.cumsum(sizes, axis=1, out=sums[:, keep + 1 :])
    count = last - first + 1
    return _columns(sums, count + keep) - _columns(sums, count)


def _columns(table: NDArray, columns: NDArray) -> NDArray:
    """Select *columns* of *table*, as a view if they are evenly spaced, as with daily or hourly backups."""
    steps = np.diff(columns)
    if len(steps) and steps[0] > 0 and (steps == steps[0]).all():
        return table[:, columns[0] : columns[-1] + 1 : steps[0]]
    return table.take(columns, axis=1)


class DayWindows:
    """The (paths, days) *values* of a curve, cut into windows of days. A single row stands for all paths."""

    def __init__(self, values: NDArray):
        self.values, days = values, values.shape[1]
        self.width = min(WINDOW_DAYS, days)
        self.starts = np.arange(0, days, self.width)
        self.highest = np.maximum.reduceat(values, self.starts, axis=1)
        self.starts[-1] = days - self.width  # the last window is as wide as the others
        self._windows = sliding_window_view(values, self.width, axis=1)

    def select(self, paths: NDArray, starts: NDArray) -> NDArray:
        """Return the (paths, width) values of each of *paths* from its day in *starts* on."""
        return self._windows[paths if len(self.values) > 1 else 0, starts]


def first_days_at_limit(curves: Sequence[DayWindows], factors: Sequence[NDArray], limits: NDArray) -> NDArray[np.int32]:
    """Return the first day on which a sum reaches each of *limits*, as (limits, paths); the number of days if never.

    The sum is that of one or more *curves*, each times its non-negative (paths, 1) factor. It is never computed in
    full: 60 sums over three years and 10,000 paths are 657 million values (benchmarks/test_growth.py). Only windows of
    days in which the curves' maxima add up to a limit are searched.
    """
    paths, days, starts = len(factors[0]), curves[0].values.shape[1], curves[0].starts
    first = np.full((len(limits), paths), days, np.int32)
    bound = weighted_sum((curve.highest for curve in curves), factors, (paths, len(starts)))
    to_search = ~(bound < limits[:, None, None])  # (limits, paths, windows)
    limit, path = np.nonzero(to_search.any(axis=2))
    while len(path):
        window = to_search[limit, path].argmax(axis=1)
        start = starts[window]
        selected = (curve.select(path, start) for curve in curves)
        level = weighted_sum(selected, (factor[path] for factor in factors), (len(path), curves[0].width))
        met = level >= limits[limit, None]
        is_reached = met.any(axis=1)
        first[limit, path] = np.where(is_reached, start + met.argmax(axis=1), days)
        if is_reached.all():
            break
        to_search[limit, path, window] = False
        is_unresolved = ~is_reached & to_search[limit, path].any(axis=1)
        limit, path = limit[is_unresolved], path[is_unresolved]
    return first


def weighted_sum(levels: Iterable[NDArray], weights: Iterable[NDArray], shape: tuple[int, ...]) -> NDArray:
    """Sum *levels*, each multiplied by its weight and broadcast to *shape*.

    The order is fixed, whereas the rounding of a matrix product depends on its size and on the processor.
    """
    total = np.zeros(shape)
    for level, weight in zip(levels, weights, strict=True):
        total += level * weight
    return total
