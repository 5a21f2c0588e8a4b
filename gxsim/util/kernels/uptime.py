"""Work with windows of uptime: combine them, and convert between clock time and accumulated uptime."""

from bisect import bisect_right

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.intervals import look_up, running_max, runs

Windows = NDArray  # (windows, 2) start and end times, sorted and disjoint; no rows means never up

ALWAYS = np.array([[-np.inf, np.inf]])
NEVER = np.empty((0, 2))
_FIRST, _LAST = ALWAYS.T


def windows_from_steps(times_s: NDArray, up: NDArray) -> Windows:
    """Return the windows in which a step function is *up*. Its first value also holds before the first time."""
    starts, ends = runs(up)
    from_s, to_s = np.append(-np.inf, times_s[1:]), np.append(times_s, np.inf)
    return np.column_stack([from_s[starts], to_s[ends]])


def intersect_windows(first: Windows, second: Windows) -> Windows:
    """Return the windows in which both are up."""
    return combine_windows([first, second], 2)


def union_windows(several: list[Windows]) -> Windows:
    """Return the windows in which at least one of *several* is up."""
    return combine_windows(several, 1)


def subtract_windows(windows: Windows, removed: list[Windows]) -> Windows:
    """Return the parts of *windows* that lie in none of *removed*."""
    gaps = np.concatenate([_FIRST, union_windows(removed).ravel(), _LAST]).reshape(-1, 2)
    return intersect_windows(windows, gaps)


def combine_windows(several: list[Windows], min_up: int) -> Windows:
    """Return the windows in which at least *min_up* of *several* are up."""
    edges = np.concatenate([*several, np.empty((0, 2))])
    times_s = np.unique(np.concatenate([[-np.inf], edges.ravel()]))
    level = np.searchsorted(np.sort(edges[:, 0]), times_s, side="right")
    level = level - np.searchsorted(np.sort(edges[:, 1]), times_s, side="right")
    return windows_from_steps(times_s, level >= min_up)


class UpTime:
    """Converts sorted clock times into the uptime accumulated since time 0, and back."""

    def __init__(self, windows: Windows):
        self.windows, self.always = windows, _always(windows)
        self.starts_s, self.ends_s = windows[:, 0].clip(min=0.0), windows[:, 1]
        # uptime before each window, and the total
        self.before_s = np.concatenate([[0.0], np.cumsum(self.ends_s - self.starts_s)])
        self._later_starts_s, self._later_before_s = self.starts_s[1:].tolist(), self.before_s[1:-1].tolist()
        self._ends_s, self._next_starts_s = self.ends_s.tolist(), np.append(windows[:, 0], np.inf)

    def window_at(self, time_s: float) -> tuple[float, float, float, float]:
        """Return (start, end, uptime at start, uptime at end) of the last window begun by *time_s*, or of the first."""
        if len(self.windows) == 0:
            return np.inf, np.inf, 0.0, 0.0
        window = bisect_right(self._later_starts_s, time_s)
        before_s = self.before_s
        return self.starts_s.item(window), self._ends_s[window], before_s.item(window), before_s.item(window + 1)

    def to_uptime(self, times_s: NDArray) -> NDArray:
        """Return the uptime accumulated from 0 until each of *times_s*."""
        if self.always or len(self.windows) == 0:
            return times_s
        window = _passed(self._later_starts_s, times_s)
        start_s = self.starts_s[window]
        return self.before_s[window] + np.minimum(np.maximum(times_s, start_s), self.ends_s[window]) - start_s

    def to_clock(self, worked_s: NDArray) -> NDArray:
        """Return the latest clock time at which each amount of uptime has accumulated; inf if it never does."""
        if self.always:
            return worked_s
        if len(self.windows) == 0:
            return np.full(worked_s.shape, np.inf)
        window = _passed(self._later_before_s, worked_s)
        times_s = self.starts_s[window] + worked_s - self.before_s[window]
        if len(worked_s) and worked_s[-1] > self.before_s[-1]:
            times_s[worked_s > self.before_s[-1]] = np.inf
        return times_s

    def next_up(self, times_s: NDArray) -> NDArray:
        """Return the first moment of uptime at or after each of the sorted *times_s*; inf if there is none."""
        return np.maximum(times_s, self._next_starts_s[_passed(self._ends_s, times_s)])


def _passed(edges: list[float], values: NDArray) -> NDArray | int:
    """Count the *edges* at or before each of the sorted *values*; a scalar if the count is the same for all."""
    if len(values) and (first := bisect_right(edges, values.item(0))) == bisect_right(edges, values.item(-1)):
        return first
    return np.searchsorted(edges, values, side="right")


def round_robin_departures(
    arrival_s: NDArray, service_s: NDArray | float, *, servers: int = 1, free_s: NDArray | None = None
) -> NDArray:
    """Return the departure times at a station whose servers take sorted arrivals round robin.

    *free_s* (servers,) has the time at which each server is free, and is updated in place. With one server, or equal
    service times, this is exactly FIFO. Each server is then an independent queue, which one array pass solves however
    overloaded it is, unlike ``queueing.fifo``.
    """
    free_s = np.full(servers, -np.inf) if free_s is None else free_s
    count = len(arrival_s)
    if count == 0:
        return np.empty(0)
    width, service_s = min(servers, count), np.full(count, service_s)
    if missing := -count % width:  # pad the last round with customers that take no time
        arrival_s = np.concatenate((arrival_s, np.full(missing, -np.inf)))
        service_s = np.concatenate((service_s, np.zeros(missing)))
    if width > 1:
        arrival_s, service_s = arrival_s.reshape(-1, width), service_s.reshape(-1, width)  # (turns, servers)
    busy_s = np.add.accumulate(service_s)
    departure_s = running_max(np.maximum(arrival_s, free_s[:width]) - busy_s + service_s) + busy_s
    free_s[:width] = departure_s[-1]
    if turn := count % servers:  # rotate, so that the next arrival goes to the next server
        free_s[:] = np.concatenate((free_s[turn:], free_s[:turn]))
    return departure_s.ravel()[:count]


def next_up(times_s: NDArray, windows: Windows) -> NDArray:
    """Return the first moment in a window at or after each time; inf if no window follows."""
    if _always(windows):
        return np.maximum(times_s, -np.inf)
    return np.maximum(times_s, look_up(windows[:, 1], np.concatenate((windows[:, 0], _LAST)), times_s))


def window_end(times_s: NDArray, windows: Windows) -> NDArray:
    """Return the end of the window that contains each time, or the time itself if none does."""
    return np.maximum(times_s, _latest_end(times_s, windows))


def within(times_s: NDArray, windows: Windows) -> NDArray:
    """Return a mask of the times that lie in a window."""
    return np.less(times_s, _latest_end(times_s, windows))


def _latest_end(times_s: NDArray, windows: Windows) -> NDArray | float:
    """Return the end of the last window that has begun by each time; -inf if none has."""
    if _always(windows):
        return np.inf
    return look_up(windows[:, 0], np.concatenate((_FIRST, windows[:, 1])), times_s)


def _always(windows: Windows) -> bool:
    return len(windows) == 1 and windows[0, 0] == -np.inf and windows[0, 1] == np.inf
