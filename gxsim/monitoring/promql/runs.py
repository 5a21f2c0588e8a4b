"""A table of the sample runs of many series, with lookups by time and by range.

Times and counts are float64, which represents them exactly and divides faster than int64.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.monitoring.promql.series import Bools, Floats, Ints, TimeSeries

_NEVER_MS = -(2.0**60)
_CHUNK_SAMPLES = 1 << 20  # The number of samples expanded per batch.


class SamplePosition(NamedTuple):
    """References to samples: sample *k* of the run with index *run*. Both arrays have the same shape."""

    run: Ints
    k: Floats

    def at(self, index: Ints | Bools) -> SamplePosition:
        """Return the positions that *index* selects."""
        return SamplePosition(self.run[index], self.k[index])


class MergeableSummary(NamedTuple):
    """A mergeable summary of samples, such as their sum, stored as an array of shape (fields, n).

    *from_run* summarizes a number of samples from a position on, all within one run. *merge* combines two summaries in
    any order.
    """

    from_run: Callable[[RunTable, SamplePosition, Floats], Floats]
    merge: Callable[[Floats, Floats], Floats]


@dataclass(frozen=True, eq=False)
class RunTable:
    """The columns of several Series, each of shape (runs,), sorted by series and time.

    An empty sentinel run precedes each series and follows the last one, so every time has a run at or before it.
    """

    series: Ints
    start_ms: Floats
    step_ms: Floats
    count: Floats
    value: Floats
    increment: Floats
    is_stale: Bools
    _trees: dict[MergeableSummary, list[Floats]] = field(default_factory=dict)

    @classmethod
    def from_columns(cls, series_count: int, series: Ints, columns: Sequence[Floats | Ints | Bools]) -> RunTable:
        """Build the table from each run's *series* index and its *columns*, in field order from ``start_ms`` on."""
        rows = np.arange(len(series)) + series + 1
        table = np.zeros((6, len(series) + series_count + 1))
        table[0], table[1] = _NEVER_MS, 1
        for row, column in zip(table, columns, strict=True):
            row[rows] = column
        start_ms, step_ms, count, value, increment, is_stale = table
        increment[(count < 2) | ~np.isfinite(value)] = 0
        step_ms[count < 2] = 1
        return cls(np.cumsum(count == 0) - 1, start_ms, step_ms, count, value, increment, is_stale > 0)

    @classmethod
    def from_series(cls, all_series: Sequence[TimeSeries]) -> RunTable:
        """Build the table from a list of series."""
        series = np.repeat(np.arange(len(all_series)), [len(entry.count) for entry in all_series])
        names = ("start_ms", "step_ms", "count", "value", "increment", "is_stale")
        columns = [np.concatenate([getattr(entry, name) for entry in all_series] or [[]]) for name in names]
        has_samples = columns[2] > 0
        return cls.from_columns(len(all_series), series[has_samples], [column[has_samples] for column in columns])

    @classmethod
    def from_grid(cls, times_ms: Ints, step_ms: int, values: Floats, present: Bools) -> RunTable:
        """Build the table from *values* of shape (series, times). Equal values *step_ms* apart become one run."""
        continues = np.zeros(present.shape, bool)
        continues[:, 1:] = present[:, 1:] & present[:, :-1] & (values[:, 1:] == values[:, :-1])
        continues[:, 1:] &= np.diff(times_ms) == step_ms
        series, first = np.nonzero(present & ~continues)
        _, last = np.nonzero(present & ~np.roll(continues, -1, axis=1))
        zeros = np.zeros(len(first))
        columns = (times_ms[first], zeros + step_ms, last - first + 1, values[series, first], zeros, zeros)
        return cls.from_columns(len(values), series, columns)

    @property
    def series_count(self) -> int:
        return int(self.series[-1])

    @cached_property
    def without_stale(self) -> RunTable:
        """The table without staleness markers, which range vectors exclude."""
        if not self.is_stale.any():
            return self
        keep = (self.count > 0) & ~self.is_stale
        columns = (self.start_ms, self.step_ms, self.count, self.value, self.increment, self.is_stale)
        return RunTable.from_columns(self.series_count, self.series[keep], [column[keep] for column in columns])

    @cached_property
    def samples_before(self) -> Floats:
        """The number of samples in the table before each run."""
        return np.cumsum(self.count) - self.count

    @cached_property
    def last_k(self) -> Floats:
        """The index of the last sample in each run."""
        return self.count - 1

    @cached_property
    def value_before(self) -> Floats:
        """The last value of the preceding run, for each run."""
        return np.roll(self.value + self.last_k * self.increment, 1)

    @cached_property
    def _search_keys(self) -> tuple[Ints, Floats]:
        """A sorted search key per run (its series, then the rank of its start), and the distinct start times."""
        starts_ms, rank = np.unique(self.start_ms, return_inverse=True)
        return self.series * len(starts_ms) + rank, starts_ms

    def run_at(self, times_ms: Floats) -> Ints:
        """Return the index of the last run that starts at or before each of the sorted *times_ms*.

        The result has shape (series, times).
        """
        shape = self.series_count, len(times_ms)
        if len(self.series) < 4 * shape[0] * shape[1]:
            first_cell = self.series * shape[1] + np.searchsorted(times_ms, self.start_ms)
            return np.repeat(np.arange(len(first_cell) - 1), np.diff(first_cell)).reshape(shape)
        keys, starts_ms = self._search_keys
        rank = np.searchsorted(starts_ms, times_ms, "right") - 1
        return np.searchsorted(keys, np.arange(shape[0])[:, None] * len(starts_ms) + rank, "right") - 1

    def sample_at(self, times_ms: Floats) -> SamplePosition:
        """Return the last sample at or before each time, with shape (series, times).

        ``k`` is -1 where there is none.
        """
        run = self.run_at(times_ms)
        k = times_ms - self.start_ms[run]
        k /= self.step_ms[run]
        return SamplePosition(run, np.minimum(np.floor(k, out=k), self.last_k[run], out=k))

    def latest(self, times_ms: Floats, lookback_ms: int) -> tuple[Floats, Bools]:
        """Return the latest value at each time, and whether it is younger than *lookback_ms* and not stale.

        Both arrays have shape (series, times).
        """
        ends_ms = np.where(self.is_stale, _NEVER_MS, self.start_ms + self.last_k * self.step_ms + lookback_ms)
        if self.step_ms.max() > lookback_ms:
            sample = self.sample_at(times_ms)
            is_recent = times_ms - self.times_ms(sample) < lookback_ms
            return self.values(sample), (times_ms < ends_ms[sample.run]) & is_recent
        if self.increment.any():
            sample = self.sample_at(times_ms)
            return self.values(sample), times_ms < ends_ms[sample.run]
        run = self.run_at(times_ms)
        return self.value[run], times_ms < ends_ms[run]

    def values(self, sample: SamplePosition) -> Floats:
        return self.value[sample.run] + sample.k * self.increment[sample.run]

    def times_ms(self, sample: SamplePosition) -> Floats:
        return self.start_ms[sample.run] + sample.k * self.step_ms[sample.run]

    def next_sample(self, sample: SamplePosition) -> SamplePosition:
        """Return the position after each *sample*."""
        is_last = sample.k == self.last_k[sample.run]
        return SamplePosition(sample.run + is_last, (sample.k + 1) * ~is_last)

    def previous_sample(self, sample: SamplePosition) -> SamplePosition:
        """Return the position before each *sample*."""
        run = sample.run - (sample.k == 0)
        return SamplePosition(run, np.where(sample.k == 0, self.last_k[run], sample.k - 1))

    def summarize(self, summary: MergeableSummary, first: SamplePosition, last: SamplePosition) -> Floats:
        """Summarize the samples from each *first* to its *last*, inclusive. The result has shape (fields, n).

        Whole runs in between come from a segment tree. Differences of prefix sums would lose small values next to large
        ones, and one NaN would corrupt all later ranges.
        """
        is_split = first.run < last.run
        result = summary.from_run(self, first, np.where(is_split, self.last_k[first.run], last.k) - first.k + 1)
        cells = np.flatnonzero(is_split)
        low, high = first.run[cells] + 1, last.run[cells]
        tail = summary.from_run(self, SamplePosition(high, np.zeros(len(cells))), last.k[cells] + 1)
        result[:, cells] = summary.merge(result[:, cells], tail)
        depth = 0
        while (is_open := low < high).any():
            cells, low, high, level = cells[is_open], low[is_open], high[is_open], self._tree_level(summary, depth)
            for is_odd, node in ((low % 2 == 1, low), (high % 2 == 1, high - 1)):
                result[:, cells[is_odd]] = summary.merge(result[:, cells[is_odd]], level[:, node[is_odd]])
            low, high, depth = (low + 1) // 2, high // 2, depth + 1
        return result

    def _tree_level(self, summary: MergeableSummary, depth: int) -> Floats:
        """Return the level of the segment tree whose nodes each summarize ``2 ** depth`` runs.

        The result has shape (fields, nodes).
        """
        levels = self._trees.setdefault(summary, [])
        if not levels:
            starts = SamplePosition(np.arange(len(self.count)), np.zeros(len(self.count)))
            levels.append(summary.from_run(self, starts, self.count))
        while len(levels) <= depth:
            levels.append(summary.merge(levels[-1][:, :-1:2], levels[-1][:, 1::2]))
        return levels[depth]


@dataclass(frozen=True, eq=False)
class RangeWindows:
    """The ranges of all series at all evaluation times that hold enough samples.

    *present* marks them and has shape (series, times). *ends_ms* has shape (times,), and the other arrays have one
    entry per window.
    """

    runs: RunTable
    present: Bools
    first: SamplePosition
    last: SamplePosition
    count: Floats
    ends_ms: Floats
    range_ms: int

    @classmethod
    def from_runs(
        cls, runs: RunTable, ends_ms: Floats, range_ms: int, *, is_left_open: bool, min_samples: int
    ) -> RangeWindows:
        """Select the ranges of length *range_ms* that end at *ends_ms* and hold at least *min_samples* samples."""
        before, last = runs.sample_at(ends_ms - range_ms - (not is_left_open)), runs.sample_at(ends_ms)
        count = runs.samples_before[last.run] - runs.samples_before[before.run] + last.k - before.k
        present = count >= min_samples
        first = runs.next_sample(before.at(present))
        return cls(runs, present, first, last.at(present), count[present], ends_ms, range_ms)

    def per_window(self, values: Floats) -> Floats:
        """Map *values*, with one entry per evaluation time, to one entry per window."""
        return np.broadcast_to(values, self.present.shape)[self.present]

    def summarize(self, summary: MergeableSummary) -> Floats:
        """Summarize each window. The result has shape (fields, windows)."""
        return self.runs.summarize(summary, self.first, self.last)

    def iter_samples(self, windows: Ints) -> Iterator[tuple[Ints, SamplePosition]]:
        """Yield batches of the window indices *windows*, each with the positions of its samples.

        The windows in a batch have equal sample counts, and the positions have shape (samples, windows). The size of a
        batch is bounded.
        """
        before = self.runs.samples_before
        windows = windows[np.argsort(self.count[windows], kind="stable")]
        for same_count in np.split(windows, np.flatnonzero(np.diff(self.count[windows])) + 1) if len(windows) else ():
            count = int(self.count[same_count[0]])
            size = max(1, _CHUNK_SAMPLES // count)
            for chunk in np.split(same_count, range(size, len(same_count), size)):
                index = (before[self.first.run[chunk]] + self.first.k[chunk])[:, None] + np.arange(count)
                run = np.searchsorted(before, index, "right") - 1
                yield chunk, SamplePosition(run.T, (index - before[run]).T)
