"""Signals: piecewise linear functions of time that give the value of a metric at any moment.

A condition is a signal that is 1 while it holds and 0 otherwise. Functions that combine signals treat them as step
functions and ignore slopes, unless they say otherwise.
"""

import math
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from gxsim.monitoring.promql.series import Floats
from gxsim.util.kernels.intervals import runs

# The state at t = 0 is assumed to have held for this long, the longest window of a stock alert.
HISTORY_S = 3 * 86400.0
SUM_BATCH_SIZE = 32  # Signals summed per batch. Each is evaluated at the change points of the whole batch.
ABSENT = np.nan  # The value while a metric is not exposed.


class Signal(NamedTuple):
    """A piecewise linear function.

    From ``times_s[i]`` on, it starts at ``values[i]`` and rises by ``slopes[i]`` per second.

    All arrays have shape (pieces,). Times are seconds since the start of the run and increase strictly. The first is
    ``-HISTORY_S``.
    """

    times_s: Floats
    values: Floats
    slopes: Floats

    def pieces_at(self, times_s: ArrayLike) -> np.ndarray:
        """Return the index of the piece that applies at each of *times_s*."""
        return self.times_s[1:].searchsorted(times_s, side="right")

    def at(self, times_s: ArrayLike) -> Floats:
        """Return the values at *times_s*. A change at exactly such a time is included."""
        piece = self.pieces_at(times_s)
        return self.values[piece] + self.slopes[piece] * (np.asarray(times_s) - self.times_s[piece])

    @property
    def is_never(self) -> bool:
        """True if no piece starts above 0."""
        return not (self.values[0] > 0 if len(self.values) == 1 else (self.values > 0).any())

    def scaled(self, factor: float, offset: float = 0.0) -> Signal:
        """Return ``factor * signal + offset``."""
        return Signal(self.times_s, self.values * factor + offset, self.slopes * factor)

    def during(self, condition: Signal, otherwise: float = ABSENT) -> Signal:
        """Return a signal that equals this one while *condition* is above 0, and *otherwise* at other times."""
        if len(condition.values) == 1 and condition.values[0] > 0:
            return self
        times_s = np.union1d(self.times_s, condition.times_s)
        holds = condition.at(times_s) > 0
        slopes = np.where(holds, self.slopes[self.pieces_at(times_s)], 0.0)
        return _merge_equal_pieces(Signal(times_s, np.where(holds, self.at(times_s), otherwise), slopes))

    def frozen_unless(self, is_current: Signal) -> Signal:
        """Return a step signal that follows this one while *is_current* is above 0 and keeps its last value otherwise.

        The first value is always visible.
        """
        if len(self.values) == 1 or is_current.values.min() > 0:
            return self
        times_s = np.union1d(self.times_s, is_current.times_s)
        last_seen = np.maximum.accumulate(np.where(is_current.at(times_s) > 0, np.arange(len(times_s)), 0))
        return _merge_equal_pieces(Signal(times_s, self.at(times_s)[last_seen], np.zeros(len(times_s))))

    def intervals(self) -> list[tuple[float, float]]:
        """Return the start and end in seconds of each interval in which the signal is above 0.

        If the signal stays above 0 to its end, the last interval ends at infinity.
        """
        if len(self.values) == 1:
            return [(-HISTORY_S, np.inf)] if self.values[0] > 0 else []
        bounds_s, (starts, ends) = np.append(self.times_s, np.inf), runs(self.values > 0)
        return list(zip(bounds_s[starts].tolist(), bounds_s[ends].tolist(), strict=True))


@lru_cache(maxsize=4096)
def constant(value: float) -> Signal:
    """Return a signal that is always *value*. Its arrays are shared and read-only."""
    columns = np.array([[-HISTORY_S], [value], [0.0]], float)
    columns.flags.writeable = False
    return Signal(*columns)


ALWAYS, NEVER = constant(1.0), constant(0.0)


def since(time_s: float) -> Signal:
    """Return a signal that is 0 before *time_s* and 1 from then on. *time_s* may be negative."""
    if not -HISTORY_S < time_s < np.inf:
        return ALWAYS if time_s < 0 else NEVER
    return Signal(np.array([-HISTORY_S, time_s]), np.array([0.0, 1.0]), np.zeros(2))


def step_signal(times_s: ArrayLike, values: ArrayLike, before: float = 0.0) -> Signal:
    """Build a step signal that takes *values* at the sorted *times_s* and is *before* until the first.

    If times are equal, the last value wins. The value at t = 0 also applies to the history before the run.
    """
    times = np.asarray(times_s, float)
    if not len(times) or times[-1] <= 0:
        return constant(float(np.asarray(values)[-1]) if len(times) else before)
    times = np.concatenate([[-HISTORY_S], np.where(times > 0, times, -HISTORY_S)])
    is_last = np.append(times[1:] > times[:-1], True)
    levels = np.concatenate([[before], np.asarray(values, float)])[is_last]
    return _merge_equal_pieces(Signal(times[is_last], levels, np.zeros(len(levels))))


def interval_signal(intervals: Iterable[tuple[float, float]]) -> Signal:
    """Return a signal that is 1 inside any of *intervals* and 0 elsewhere. The intervals may overlap."""
    bounds = np.array([*intervals], float).reshape(-1)
    order = np.argsort(bounds, kind="stable")
    is_finite = np.isfinite(bounds[order]) | (bounds[order] < 0)
    return step_signal(bounds[order][is_finite], (np.cumsum(1 - 2 * (order % 2)) > 0)[is_finite])


def combine(function: Callable[..., ArrayLike], *signals: Signal) -> Signal:
    """Apply *function* pointwise to step *signals*. It receives one array of values per signal."""
    if all(len(signal.values) == 1 for signal in signals):
        return constant(np.asarray(function(*(signal.values for signal in signals)), float).item())
    times_s = np.unique(np.concatenate([signal.times_s for signal in signals]))
    values = np.asarray(function(*(signal.at(times_s) for signal in signals)), float)
    return _merge_equal_pieces(Signal(times_s, values, np.zeros(len(times_s))))


def product(*factors: Signal) -> Signal:
    """Multiply step signals pointwise."""
    return combine(lambda *values: np.prod(values, axis=0), *factors)


def all_of(*conditions: Signal) -> Signal:
    """Return the logical AND of 0/1 signals."""
    return _reduce_conditions(np.minimum, conditions, ALWAYS)


def any_of(*conditions: Signal) -> Signal:
    """Return the logical OR of 0/1 signals."""
    return _reduce_conditions(np.maximum, conditions, NEVER)


def _reduce_conditions(function: np.ufunc, conditions: Iterable[Signal], neutral: Signal) -> Signal:
    """Reduce 0/1 signals with *function*, whose identity is *neutral*. Constant signals take a fast path."""
    changing = []
    for condition in conditions:
        if len(condition.values) > 1:
            changing.append(condition)
        elif condition is not neutral and condition.values[0] != neutral.values[0]:
            return condition
    if len(changing) < 2:
        return changing[0] if changing else neutral
    return combine(lambda *values: function.reduce(values), *changing)


def sum_signals(signals: Iterable[Signal]) -> Signal:
    """Add *signals*, including their slopes. An absent value counts as 0."""
    parts = [constant(0.0), *signals]
    while len(parts) > SUM_BATCH_SIZE + 1:
        parts = [sum_signals(parts[first : first + SUM_BATCH_SIZE]) for first in range(0, len(parts), SUM_BATCH_SIZE)]
    times_s = np.unique(np.concatenate([part.times_s for part in parts]))
    values, slopes = np.zeros(len(times_s)), np.zeros(len(times_s))
    for part in parts:
        if len(part.values) == 1 and not part.slopes[0]:
            values += 0.0 if math.isnan(part.values[0]) else part.values[0]
            continue
        values += np.nan_to_num(part.at(times_s))
        slopes += part.slopes[part.pieces_at(times_s)]
    return _merge_equal_pieces(Signal(times_s, values, slopes))


def counter(rate: Signal, resets_s: ArrayLike = ()) -> Signal:
    """Integrate the per-second step signal *rate* into a counter that resets to 0 at each of *resets_s*."""
    if len(rate.values) == 1 and not np.size(resets_s):  # as for most pods, whose usage never changes
        return Signal(rate.times_s, np.zeros(1), np.where(np.isnan(rate.values), 0.0, rate.values))
    begins_s = np.union1d(resets_s, [-HISTORY_S])
    times_s = np.union1d(rate.times_s, begins_s)
    slopes = np.nan_to_num(rate.at(times_s))
    sums = np.concatenate([[0.0], np.cumsum(slopes[:-1] * np.diff(times_s))])
    last_reset = np.searchsorted(times_s, begins_s[np.searchsorted(begins_s, times_s, side="right") - 1])
    return Signal(times_s, sums - sums[last_reset], slopes)


def _merge_equal_pieces(signal: Signal) -> Signal:
    """Drop each flat piece that only continues the previous one."""
    _, values, slopes = signal
    is_same = (values[1:] == values[:-1]) | (np.isnan(values[1:]) & np.isnan(values[:-1]))
    is_new = np.append(True, ~is_same | (slopes[1:] != 0) | (slopes[:-1] != 0))
    return signal if is_new.all() else Signal(*(column[is_new] for column in signal))
