"""Project the growth of stored data over many Monte Carlo paths: accumulation, retention, and when a limit is reached.

A driver is a quantity that grows. A row is a weighted sum of drivers, such as a volume or a disk. Days are the last
axis, so that they are contiguous for each path: comparing and searching then take a third of a nanosecond per value.
"""

from collections.abc import Iterable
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


def accumulate_growth(
    per_day: NDArray, trend: NDArray, days: NDArray, age: float = 0.0, *, out: NDArray | None = None
) -> NDArray:
    """Return the total growth from *age* days before day 0 until each of *days*, as (paths, days), in *out* if given.

    *per_day* (paths,) is the daily amount up to day 0. From then on it grows by the fraction *trend* (paths,) each day.
    Day d adds per_day · (1 + trend)^(d − 1), so d days add per_day · ((1 + trend)^d − 1) / trend.
    """
    before = np.clip(days + age, 0.0, age)
    after = np.maximum(days, 0.0)
    if not np.any(trend):
        return np.multiply(per_day[:, None], before + after, out=out)
    exact = np.expm1(np.log1p(trend)[:, None] * after)
    with np.errstate(invalid="ignore", divide="ignore"):
        exact = np.where(trend[:, None] != 0, exact / trend[:, None], after)
    return np.multiply(per_day[:, None], before + exact, out=out)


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
        after = np.minimum(before + 1, len(days) - 1)
        sizes = sizes + (moment - before) * (_columns(levels, after) - sizes)
    keep = min(keep, len(moment))
    sums = np.empty((len(levels), keep + 1 + len(moment)))  # running totals, padded with *keep* zeros
    sums[:, : keep + 1] = 0.0
    np.cumsum(sizes, axis=1, out=sums[:, keep + 1 :])
    count = last - first + 1
    return _columns(sums, count + keep) - _columns(sums, count)


def _columns(table: NDArray, columns: NDArray) -> NDArray:
    """Select *columns* of *table*, as a view if they are consecutive, as with daily backups."""
    is_run = len(columns) and (np.diff(columns) == 1).all()
    return table[:, columns[0] : columns[-1] + 1] if is_run else table.take(columns, axis=1)


def first_days_at_limit(drivers: NDArray, weights: NDArray, limits: NDArray) -> NDArray[np.int32]:
    """Return the first day on which each row reaches each limit, as (limits, rows, paths); the number of days if never.

    *drivers* is (drivers, paths, days), *weights* is (rows, drivers) and non-negative, and *limits* is (limits, rows).
    The rows are never computed in full: 60 rows over three years and 10,000 paths are 657 million values
    (benchmarks/test_growth.py). Only windows of days in which the drivers' maxima add up to a limit are searched.
    """
    _, paths, days = drivers.shape
    first = np.full((len(limits), len(weights), paths), days, np.int32)
    width = min(WINDOW_DAYS, days)
    starts = np.arange(0, days, width)
    highest = np.maximum.reduceat(drivers, starts, axis=2)
    starts[-1] = days - width  # the last window is as wide as the others
    windows = sliding_window_view(drivers, width, axis=2)
    for row, row_weights in enumerate(weights):
        used = np.flatnonzero(row_weights)
        factors = row_weights[used].tolist()
        bound = weighted_sum((highest[driver] for driver in used), factors, highest.shape[1:])
        to_search = ~(bound < limits[:, row, None, None])  # (limits, paths, windows)
        limit, path = np.nonzero(to_search.any(axis=2))
        while len(path):
            window = to_search[limit, path].argmax(axis=1)
            start = starts[window]
            level = weighted_sum((windows[driver, path, start] for driver in used), factors, (len(path), width))
            met = level >= limits[limit, row, None]
            is_reached = met.any(axis=1)
            first[limit, row, path] = np.where(is_reached, start + met.argmax(axis=1), days)
            if is_reached.all():
                break
            to_search[limit, path, window] = False
            is_unresolved = ~is_reached & to_search[limit, path].any(axis=1)
            limit, path = limit[is_unresolved], path[is_unresolved]
    return first


def weighted_sum(levels: Iterable[NDArray], weights: Iterable[float], shape: tuple[int, ...]) -> NDArray:
    """Sum *levels*, arrays of this *shape*, each multiplied by its weight, in the given order."""
    total = np.zeros(shape)
    for level, weight in zip(levels, weights, strict=True):
        total += level if weight == 1.0 else level * weight
    return total
