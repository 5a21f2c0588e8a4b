"""The times at which a rule is evaluated, its results as runs, and the series that Prometheus writes from them."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.series import Bools, Floats, Ints, TimeSeries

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


class ResultRuns(NamedTuple):
    """Runs of results. All arrays have shape (runs,).

    The label set with index *row* has the value ``value + k * increment`` at *count* consecutive evaluations from
    *start_ms* on.
    """

    row: Ints
    start_ms: Ints
    count: Ints  # type: ignore[assignment]  # Shadows tuple.count.
    value: Floats
    increment: Floats

    @classmethod
    def concatenate(cls, parts: Sequence[ResultRuns], interval_ms: int) -> ResultRuns:
        """Concatenate *parts*, sort them by row and time, and merge adjacent runs that have the same constant value."""
        runs = cls(*map(np.concatenate, zip(NO_RUNS, *parts, strict=True)))
        runs = runs.take(np.lexsort((runs.start_ms, runs.row)))
        if not len(runs.row):
            return runs
        continues = (np.diff(runs.row) == 0) & (runs.start_ms[1:] == runs.last_ms(interval_ms)[:-1] + interval_ms)
        continues &= is_same(runs.value[1:], runs.value[:-1]) & (runs.increment[1:] == 0) & (runs.increment[:-1] == 0)
        firsts = np.flatnonzero(np.append(True, ~continues))
        return runs.take(firsts)._replace(count=np.add.reduceat(runs.count, firsts))

    @classmethod
    def from_samples(cls, times_ms: Ints, values: Floats, present: Bools, interval_ms: int) -> ResultRuns:
        """Compress *values* and their presence mask, both of shape (rows, times), into constant runs."""
        continues = present[:, 1:] & present[:, :-1] & is_same(values[:, 1:], values[:, :-1])
        continues &= np.diff(times_ms) == interval_ms
        begins, ends = present.copy(), present.copy()
        begins[:, 1:] &= ~continues
        ends[:, :-1] &= ~continues
        row, first = np.nonzero(begins)
        return cls(row, times_ms[first], np.nonzero(ends)[1] - first + 1, values[row, first], np.zeros(len(row)))

    def take(self, which: Ints | Bools) -> ResultRuns:
        """Return the runs that the indices or mask *which* select."""
        return ResultRuns(*(column[which] for column in self))  # type: ignore[arg-type]

    def last_ms(self, interval_ms: int) -> Ints:
        """Return the time of the last evaluation of each run."""
        return self.start_ms + (self.count - 1) * interval_ms

    def clip_to(self, schedule: EvaluationSchedule) -> ResultRuns:
        """Clip and split the runs so that they cover only the evaluations in *schedule*."""
        if not len(self.row):
            return self
        breaks, interval_ms = schedule.breaks, schedule.interval_ms
        firsts_ms, lasts_ms = schedule.times_ms[breaks[:-1]], schedule.times_ms[breaks[1:] - 1]
        first_part = np.searchsorted(lasts_ms, self.start_ms)
        run, k = expand_counts(np.searchsorted(firsts_ms, self.last_ms(interval_ms), side="right") - first_part)
        runs, part = self.take(run), first_part[run] + k
        start_ms = np.maximum(runs.start_ms, firsts_ms[part])
        count = (np.minimum(runs.last_ms(interval_ms), lasts_ms[part]) - start_ms) // interval_ms + 1
        value = runs.value + (start_ms - runs.start_ms) // interval_ms * runs.increment
        return ResultRuns(runs.row, start_ms, count, value, runs.increment)

    def over_limit_ms(self, schedule: EvaluationSchedule, limit: int) -> Ints:
        """Return the evaluation times of *schedule* that have more than *limit* results."""
        first, size = np.searchsorted(schedule.times_ms, self.start_ms), len(schedule.times_ms) + 1
        covering = np.cumsum(np.bincount(first, minlength=size) - np.bincount(first + self.count, minlength=size))
        return schedule.times_ms[covering[:-1] > limit]

    def overlaps_ms(self, interval_ms: int) -> Ints:
        """Return the evaluation times at which there is more than one result for the same label set."""
        times_ms = np.concatenate([self.start_ms, self.start_ms + self.count * interval_ms])
        change = np.repeat([1, -1], len(self.row))
        order = np.lexsort((change, times_ms, np.tile(self.row, 2)))
        times_ms, doubled = times_ms[order], np.flatnonzero(np.cumsum(change[order]) > 1)
        span, k = expand_counts((times_ms[doubled + 1] - times_ms[doubled]) // interval_ms)
        return np.unique(times_ms[doubled][span] + k * interval_ms)


NO_RUNS = ResultRuns(np.empty(0, np.int64), np.empty(0, np.int64), np.empty(0, np.int64), np.empty(0), np.empty(0))


class RuleResults(NamedTuple):
    """The *runs* of each label set in *labels* at the successful evaluations, and the first *error* of the others."""

    labels: list[Labels]
    runs: ResultRuns
    schedule: EvaluationSchedule
    error: str = ""

    def with_failures(self, times_ms: Ints, error: str) -> RuleResults:
        """Return the results after failing the evaluations at *times_ms* with *error*."""
        if not len(times_ms):
            return self
        schedule = self.schedule.without(times_ms)
        return RuleResults(self.labels, self.runs.clip_to(schedule), schedule, self.error or error)

    def series(self, query_offset_ms: int) -> list[TimeSeries]:
        """Return the series that Prometheus stores.

        A series gets a staleness marker at the next evaluation by the same process that has no result for it.
        """
        schedule = self.schedule
        runs = ResultRuns.concatenate([self.runs], schedule.interval_ms).clip_to(schedule)
        if not len(runs.row):
            return []
        last_ms = runs.last_ms(schedule.interval_ms)
        after = np.searchsorted(schedule.times_ms, last_ms, side="right")
        next_ms = schedule.times_ms[np.minimum(after, len(schedule.times_ms) - 1)]
        is_followed = np.append((np.diff(runs.row) == 0) & (runs.start_ms[1:] == next_ms[:-1]), False)
        is_marked = (
            ~is_followed & (next_ms > last_ms) & (schedule.lifetime_index(next_ms) == schedule.lifetime_index(last_ms))
        )
        run, is_stale = expand_counts(1 + is_marked)
        return self._build_series(runs.take(run), next_ms[run], is_stale > 0, query_offset_ms)

    def _build_series(
        self, runs: ResultRuns, marker_ms: Ints, is_stale: Bools, query_offset_ms: int
    ) -> list[TimeSeries]:
        """Build one series per row. A run flagged in *is_stale* becomes a staleness marker at *marker_ms*."""
        start_ms = np.where(is_stale, marker_ms, runs.start_ms) - query_offset_ms
        step_ms = np.full(len(start_ms), self.schedule.interval_ms)
        count, increment = np.where(is_stale, 1, runs.count), np.where(is_stale, 0.0, runs.increment)
        value = np.where(is_stale, np.nan, runs.value)
        rows, firsts = np.unique(runs.row, return_index=True)
        return [
            TimeSeries(
                labels=self.labels[row],
                start_ms=start_ms[part],
                step_ms=step_ms[part],
                count=count[part],
                value=value[part],
                increment=increment[part],
                is_stale=is_stale[part],
            )
            for row, part in zip(rows.tolist(), map(slice, firsts, [*firsts[1:], None], strict=False), strict=True)
        ]


def expand_counts(counts: Ints) -> tuple[Ints, Ints]:
    """Return the group index of each item and its position in the group, for groups of the sizes *counts*.

    For example, ``[2, 1]`` gives ``[0, 0, 1]`` and ``[0, 1, 0]``.
    """
    owner = np.repeat(np.arange(len(counts)), counts)
    return owner, np.arange(len(owner)) - (np.cumsum(counts) - counts)[owner]


def is_same(left: Floats | Bools, right: Floats | Bools) -> Bools:
    """Compare elementwise, treating two NaNs as equal."""
    return (left == right) | ((left != left) & (right != right))


def assign_rows(labels: Sequence[Labels], row_index: dict[Labels, int]) -> Ints:
    """Return the row of each label set in *row_index*, adding new label sets to it."""
    return np.array([row_index.setdefault(label_set, len(row_index)) for label_set in labels], np.int64)
