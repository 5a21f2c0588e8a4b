"""Sample a signal into a series. The cost grows with the number of changes, not of samples.

Staleness follows prometheus scrape/scrape.go: a series gets a marker at the first scrape that fails or lacks it, and
none when Prometheus stops.
"""

import math
from collections.abc import Iterable, Sequence
from functools import cached_property
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.base.signals import HISTORY_S, Signal
from gxsim.monitoring.promql.series import Bools, Floats, Ints, TimeSeries

# endOfRunStaleness writes the markers of a dropped target this many intervals after its last scrape. They are
# timestamped one interval after that scrape, but no evaluation sees them before they are written.
DROPPED_TARGET_INTERVALS = 2.1
NO_MARKER = np.iinfo(np.int64).min
ROUNDING_MS = 1e-4  # Tolerance for floating-point times.


class ScrapeGrid(NamedTuple):
    """The scrape times of a target. Scrape ``k`` is ``phase_ms + k * interval_ms`` after *zero_ms*.

    *zero_ms* is the Unix time at which the run starts, and *horizon_s* is the length of the run.
    """

    zero_ms: int
    phase_ms: int
    interval_ms: int
    horizon_s: float

    def first_from(self, time_s: float) -> int:
        """Return the index of the first scrape at or after *time_s*, capped at the first one after the horizon."""
        after_horizon = math.floor((self.horizon_s * 1000 + ROUNDING_MS - self.phase_ms) / self.interval_ms) + 1
        if time_s > self.horizon_s:
            return after_horizon
        return math.ceil((time_s * 1000 - ROUNDING_MS - self.phase_ms) / self.interval_ms)


class ScrapeWindow(NamedTuple):
    """Consecutive successful scrapes, with indices from *first* up to but excluding *stop*.

    *marker_ms* is the time of the following staleness marker since the start of the run, or NO_MARKER.
    """

    first: int
    stop: int
    marker_ms: int


class SeriesColumns(NamedTuple):
    """The columns of a Series."""

    start_ms: Ints
    step_ms: Ints
    count: Ints  # type: ignore[assignment]  # Shadows tuple.count, to match Series.
    value: Floats
    increment: Floats
    is_stale: Bools


def find_scrape_windows(
    grid: ScrapeGrid, succeeds: Signal, listed: Signal, lives_s: Iterable[tuple[float, float]]
) -> list[ScrapeWindow]:
    """Find the windows of successful scrapes within the Prometheus process lifetimes *lives_s*.

    *succeeds* must be 1 only while the target is *listed*.
    """
    windows, listed_ranges = [], _scrape_ranges(grid, listed.intervals())
    for from_s, to_s in lives_s:
        first_alive, first_dead = grid.first_from(from_s), grid.first_from(to_s)
        for first, stop in _scrape_ranges(grid, succeeds.intervals()):
            first, stop = max(first, first_alive), min(stop, first_dead)
            is_tried = any(begin <= stop < end for begin, end in listed_ranges)
            marker_ms = grid.phase_ms + round(
                (stop - 1 + (1 if is_tried else DROPPED_TARGET_INTERVALS)) * grid.interval_ms
            )
            is_written = marker_ms < to_s * 1000 and marker_ms <= grid.horizon_s * 1000
            if first < stop:
                windows.append(ScrapeWindow(first, stop, marker_ms if is_written else NO_MARKER))
    # Prometheus rejects a marker that is not older than the next sample.
    for index, (window, later) in enumerate(pairwise(windows)):
        if grid.phase_ms + later.first * grid.interval_ms <= window.marker_ms:
            windows[index] = window._replace(marker_ms=NO_MARKER)
    return windows


def _scrape_ranges(grid: ScrapeGrid, intervals: Iterable[tuple[float, float]]) -> list[tuple[int, int]]:
    """Convert *intervals* in seconds to half-open ranges of scrape indices.

    Intervals and gaps that contain no scrape disappear.
    """
    ranges: list[tuple[int, int]] = []
    for from_s, to_s in intervals:
        first, stop = grid.first_from(from_s), grid.first_from(to_s)
        if ranges and ranges[-1][1] == first:
            ranges[-1] = ranges[-1][0], stop
        elif first < stop:
            ranges.append((first, stop))
    return ranges


class TargetScrapes:
    """Samples signals at the successful scrapes of one target.

    Without *marks_stale*, no staleness markers are written.
    """

    def __init__(self, grid: ScrapeGrid, windows: Sequence[ScrapeWindow], *, marks_stale: bool = True):
        self._grid, self._marks_stale = grid, marks_stale
        self._first, self._stop, self._marker_ms = np.array(windows, np.int64).reshape(-1, 3).T
        self._constant_cache: dict[float, SeriesColumns] = {}

    def sample(self, labels: Labels, signal: Signal) -> TimeSeries | None:
        """Sample *signal* into a series with *labels*. Return None if there are no samples."""
        if not len(self._first):
            return None
        runs = self._sample_line(signal) if len(signal.values) == 1 else self._sample_pieces(signal)
        if runs is None or not len(runs.count):
            return None
        start_ms, step_ms, count, value, increment, is_stale = runs
        return TimeSeries(
            labels=labels,
            start_ms=start_ms,
            step_ms=step_ms,
            count=count,
            value=value,
            increment=increment,
            is_stale=is_stale,
        )

    @cached_property
    def _clock(self) -> SeriesColumns:
        """The samples of a signal that counts the seconds since the start of the history."""
        return self._sample_pieces(Signal(np.array([-HISTORY_S]), np.zeros(1), np.ones(1)))

    def _sample_line(self, signal: Signal) -> SeriesColumns | None:
        """Sample a *signal* with a single piece, the common case. All such results share their time arrays."""
        level, slope, clock = signal.values.item(), signal.slopes.item(), self._clock
        if math.isnan(level):
            return None
        if not slope and level in self._constant_cache:
            return self._constant_cache[level]
        value = clock.value * slope + level
        runs = SeriesColumns(clock.start_ms, clock.step_ms, clock.count, value, clock.increment * slope, clock.is_stale)
        return runs if slope else self._constant_cache.setdefault(level, runs)

    def _sample_pieces(self, signal: Signal) -> SeriesColumns:
        """Sample any *signal*, adding a staleness marker wherever the series ends."""
        zero_ms, phase_ms, interval_ms, _ = self._grid
        changes = np.ceil((signal.times_s * 1000 - ROUNDING_MS - phase_ms) / interval_ms).astype(np.int64)
        edges = np.unique(np.concatenate([changes, self._first, self._stop]))
        first, stop = edges[:-1], edges[1:]
        window, piece = self._first.searchsorted(first, "right") - 1, changes.searchsorted(first, "right") - 1
        is_read = (window >= 0) & (first < self._stop[window]) & ~np.isnan(signal.values[piece])
        marker_ms = np.where(np.append(is_read[1:], False), NO_MARKER, phase_ms + stop * interval_ms)
        marker_ms = np.where(stop == self._stop[window], self._marker_ms[window], marker_ms)
        is_marked = is_read & (marker_ms != NO_MARKER) & self._marks_stale
        segment, is_stale = np.divmod(np.flatnonzero(np.column_stack([is_read, is_marked])), 2)
        stale, piece = is_stale.astype(bool), piece[segment]
        start_ms = np.where(stale, marker_ms[segment], phase_ms + first[segment] * interval_ms)
        slope = np.where(stale, 0.0, signal.slopes[piece])
        return SeriesColumns(
            start_ms=zero_ms + start_ms,
            step_ms=np.full(len(segment), interval_ms, np.int64),
            count=np.where(stale, 1, (stop - first)[segment]),
            value=signal.values[piece] + slope * (start_ms / 1000 - signal.times_s[piece]),
            increment=slope * (interval_ms / 1000),
            is_stale=stale,
        )


def merge_series(parts: Sequence[TimeSeries]) -> TimeSeries:
    """Merge series with the same labels, as when a Service switches to another pod.

    Where they overlap, the run that started first wins. A staleness marker is kept only if it follows a sample of its
    own part.
    """
    if len(parts) == 1:
        return parts[0]
    columns = {name: np.concatenate([getattr(part, name) for part in parts]) for name in SeriesColumns._fields}
    order = np.lexsort((columns["is_stale"], columns["start_ms"]))
    runs = TimeSeries(labels=parts[0].labels, is_histogram=False, **{name: columns[name][order] for name in columns})
    part = np.repeat(np.arange(len(parts)), [len(series.count) for series in parts])[order]
    last_ms = np.where(runs.is_stale, 0, runs.start_ms + (runs.count - 1) * runs.step_ms)
    before_ms = np.append(0, np.maximum.accumulate(last_ms)[:-1])
    skipped = np.maximum((before_ms - runs.start_ms) // runs.step_ms + 1, 0)
    has_samples = (skipped < runs.count) & ~runs.is_stale
    latest = np.maximum.accumulate(np.where(has_samples, np.arange(len(part)), 0))
    kept = has_samples | (runs.is_stale & (skipped == 0) & (part[latest] == part))
    return runs.trim(skipped, kept)
