"""The times at which a rule is evaluated."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise

import numpy as np

from gxsim.monitoring.promql.series import Ints

Lifetimes = Sequence[tuple[int, int]]  # Start and end of each Prometheus process, in Unix milliseconds.


@dataclass(frozen=True, kw_only=True, eq=False)
class EvaluationSchedule:
    """Sorted evaluation times.

    They are *interval_ms* apart, except where an evaluation failed or Prometheus was down.
    """

    times_ms: Ints
    interval_ms: int
    lives_ms: Lifetimes

    @classmethod
    def from_lifetimes(cls, lives_ms: Lifetimes, interval_ms: int, phase_ms: int) -> EvaluationSchedule:
        """Schedule *phase_ms* plus each multiple of *interval_ms* within the process lifetimes *lives_ms*.

        A time that lies in two lifetimes belongs to the later one.
        """
        stops = [min(end + 1, next_start) for (_, end), (next_start, _) in pairwise(lives_ms)]
        stops += [end + 1 for _, end in lives_ms[-1:]]
        times_ms = [
            np.arange(start + (phase_ms - start) % interval_ms, stop, interval_ms, dtype=np.int64)
            for (start, _), stop in zip(lives_ms, stops, strict=True)
        ]
        return cls(
            times_ms=np.concatenate([np.empty(0, np.int64), *times_ms]), interval_ms=interval_ms, lives_ms=lives_ms
        )

    def without(self, times_ms: Ints) -> EvaluationSchedule:
        """Return the schedule without the evaluations at *times_ms*, all of which must be in it."""
        if not len(times_ms):
            return self
        return replace(self, times_ms=np.delete(self.times_ms, np.searchsorted(self.times_ms, times_ms)))

    def lifetime_index(self, times_ms: Ints) -> Ints:
        """Return the index of the process lifetime that contains each of *times_ms*."""
        return np.searchsorted([start for start, _ in self.lives_ms[1:]], times_ms, side="right")

    def lifetime_bounds(self) -> Ints:
        """Return the index of the first evaluation of each lifetime, followed by the number of evaluations."""
        later_starts_ms = np.array([start for start, _ in self.lives_ms[1:]], np.int64)
        return np.concatenate([[0], np.searchsorted(self.times_ms, later_starts_ms), [len(self.times_ms)]])

    @cached_property
    def breaks(self) -> Ints:
        """The index at which each gap-free sequence of evaluations starts, followed by the number of evaluations."""
        return np.union1d(np.flatnonzero(np.diff(self.times_ms) != self.interval_ms) + 1, self.lifetime_bounds())
