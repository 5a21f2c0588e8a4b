"""Combine, evaluate and measure step functions that are given by their change points."""

from collections.abc import Iterable, Sequence

import numpy as np
from numpy.typing import NDArray

Changes = tuple[NDArray, NDArray, NDArray]  # times_s, rows, values; each sorted by time
MIN_SHORTCUT_SIZE = 1000  # of an array; from here on, checking for a shortcut costs little beside the work it may save


def combine(changes: list[Changes], blanks: list[float]) -> tuple[NDArray, NDArray, NDArray]:
    """Merge the change points of several quantities of the same rows.

    Returns times and rows, both (points,), sorted by row and then time with one point per row and time, and the values
    (points, quantities) that hold from each point on. A quantity that has not changed yet has its entry in *blanks*.
    """
    times = np.concatenate([c[0] for c in changes])
    rows = np.concatenate([c[1] for c in changes])
    which = np.concatenate([np.full(len(c[0]), q) for q, c in enumerate(changes)])
    new = np.concatenate([np.asarray(c[2], float) for c in changes])
    order = np.lexsort((times, rows))  # stable: later changes at one time stay later
    times, rows, which, new = times[order], rows[order], which[order], new[order]
    index = np.arange(len(times))
    first = np.maximum.accumulate(np.where(_starts(rows), index, 0)) if len(times) else index
    values = np.empty((len(times), len(changes)))
    for quantity, blank in enumerate(blanks):
        latest = np.maximum.accumulate(np.where(which == quantity, index, -1)) if len(times) else index
        values[:, quantity] = np.where(latest >= first, new[latest], blank)
    last = np.ones(len(times), bool)
    last[:-1] = (rows[1:] != rows[:-1]) | (times[1:] != times[:-1])
    return times[last], rows[last], values[last]


def steps(times_s: NDArray, rows: NDArray, holds: NDArray) -> tuple[NDArray, NDArray, NDArray]:
    """Convert a condition at each point (sorted by row, then time) into +1 and -1 steps. Return times, rows and steps.

    The condition is False before a row's first point.
    """
    before = np.zeros(len(holds), bool)
    before[1:] = holds[:-1]
    before[_starts(rows)] = False
    step = holds.astype(np.int64) - before
    changed = step != 0
    return times_s[changed], rows[changed], step[changed]


def count(times_s: NDArray, step: NDArray) -> tuple[NDArray, NDArray]:
    """Accumulate steps into a level. Return the sorted distinct times, and the level from each on."""
    order = times_s.argsort()
    times_s, is_last = times_s[order], np.ones(len(order), bool)
    is_last[:-1] = times_s[1:] != times_s[:-1]
    return times_s[is_last], step[order].cumsum(dtype=np.int64)[is_last]


def at(times_s: NDArray, levels: NDArray, when_s: NDArray | float, blank: float = 0) -> NDArray:
    """Return the level that holds at each of *when_s*, or *blank* before the first change."""
    return look_up(times_s, np.concatenate(([blank], levels)), when_s)


def look_up(times_s: NDArray, levels: NDArray, when_s: NDArray | float) -> NDArray:
    """Return for each of *when_s* the entry of *levels* that holds then.

    *levels* has one more entry than the sorted *times_s*; the first holds before any change.
    """
    if (
        isinstance(when_s, np.ndarray)
        and when_s.size >= MIN_SHORTCUT_SIZE
        and (low_s := when_s.min()) <= (high_s := when_s.max())
    ):
        first, last = np.searchsorted(times_s, (low_s, high_s), side="right")
        if first == last:
            return np.full(when_s.shape, levels[first])
    return levels[np.asarray(times_s).searchsorted(when_s, "right")]


def running_max(values: NDArray) -> NDArray:
    """Return the running maximum along the first axis. This may be *values* itself, if it never decreases."""
    if values.size >= MIN_SHORTCUT_SIZE and (values[1:] >= values[:-1]).all():
        return values
    return np.maximum.accumulate(values)


def durations(times_s: NDArray, end_s: float) -> NDArray:
    """Return how long the level at each change point holds, up to *end_s*."""
    edges_s = np.concatenate((times_s, [end_s]))
    return np.maximum(edges_s[1:] - edges_s[:-1], 0.0)


def total_duration_s(intervals: Iterable[Sequence[float]]) -> float:
    """Sum the lengths of disjoint *intervals*, whose first two items are their start and end."""
    return sum(interval[1] - interval[0] for interval in intervals)


def runs(holds: NDArray) -> tuple[NDArray, NDArray]:
    """Return the start and exclusive end indices of each run of True in *holds*."""
    padded = np.concatenate(([False], holds.astype(bool), [False]))
    edges = (padded[1:] != padded[:-1]).nonzero()[0]
    return edges[::2], edges[1::2]


def bursts(times_s: NDArray, gap_s: float) -> tuple[NDArray, NDArray]:
    """Split sorted times at gaps of at least *gap_s*. Return the start and exclusive end index of each burst."""
    if not len(times_s):
        return np.empty(0, np.int64), np.empty(0, np.int64)
    first = np.flatnonzero(np.concatenate([[True], np.diff(times_s) >= gap_s]))
    return first, np.append(first[1:], len(times_s))


def _starts(rows: NDArray) -> NDArray:
    """Return a mask of the first point of each row."""
    starts = np.ones(len(rows), bool)
    starts[1:] = rows[1:] != rows[:-1]
    return starts
