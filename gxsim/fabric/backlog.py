"""Track a channel's backlogs exactly, per command and per block: peaks, stalls and recovery.

The pipeline yields times span by span, some of them far ahead. They are buffered until all earlier times are known.
Only the results are kept, so memory depends on the backlog and not on the length of the run.
"""

from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.capacity import commit_latency_s, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import speed_at
from gxsim.util.kernels.intervals import runs

MAX_NORMAL_LAG_BLOCKS = 2  # a peer this far behind is up to date, because blocks are in transit
STALLED, IDLE = "stalled", "idle"
MARGIN_S = 2.0  # allows for short queues, and is shorter than an election among Fabric's orderers
IDLE_S = 60.0  # a gap this long without commands counts as idle at any rate
# A shorter gap is idle if it is longer than the time in which this many preceding commands arrived. In a Poisson
# process of any rate, that happens to one gap in 2**RECENT_COMMANDS.
RECENT_COMMANDS = 30


def normal_latency_limit_s(channel: Channel) -> float:
    """Return the longest time that a command waits for its commit without faults or queueing, plus a margin."""
    channel, ledger = without_faults(channel), channel.ledger
    full_block_s = commit_latency_s(channel, speed_at(channel, 0.0), channel.full_block)
    return ledger.poll_s + ledger.costs.submit_s + ledger.batch_timeout_s + full_block_s + MARGIN_S


class TimeBuffer:
    """A buffer of times before *horizon_s*, which are added in any order and taken out in sorted order."""

    def __init__(self, horizon_s: float):
        self.horizon_s, self.times_s = horizon_s, np.empty(0)

    def add(self, times_s: NDArray) -> None:
        if len(times_s):
            self.times_s = np.concatenate([self.times_s, times_s[times_s < self.horizon_s]])
            self.times_s.sort(kind="stable")  # linear time for nearly sorted data

    def take(self, until_s: float) -> NDArray:
        """Remove and return the times before *until_s*."""
        taken_s, self.times_s = np.split(self.times_s, [np.searchsorted(self.times_s, until_s)])
        return taken_s


class Backlog:
    """The length of a queue over time, with its ``arrivals``, ``departures`` and peak per bin.

    The bins end at *ends_s*.
    """

    def __init__(self, ends_s: NDArray):
        self.ends_s, self.level = ends_s, 0
        self.arrivals, self.departures, self._peaks = np.zeros((3, len(ends_s)), np.int64)

    def record(self, arrivals_s: NDArray, departures_s: NDArray) -> None:
        """Record the sorted arrival and departure times of the next time span."""
        if not len(arrivals_s) and not len(departures_s):
            return
        # a merge; departures come first on ties
        order = np.argsort(np.concatenate([departures_s, arrivals_s]), kind="stable")
        positions = np.flatnonzero(order >= len(departures_s))  # number of events before each arrival
        levels = self.level + 1 + 2 * np.arange(len(arrivals_s)) - positions
        bins, first, counts = self._by_bin(arrivals_s)
        self.arrivals[bins] += counts
        self._peaks[bins] = np.maximum(self._peaks[bins], np.maximum.reduceat(levels, first))
        bins, _, counts = self._by_bin(departures_s)
        self.departures[bins] += counts
        self.level += len(arrivals_s) - len(departures_s)

    def _by_bin(self, times_s: NDArray) -> tuple[NDArray, NDArray, NDArray]:
        """Group the sorted *times_s* by time bin, leaving out empty bins.

        Return three arrays with one entry per bin: its index, the position of its first time, and its number of times.
        """
        low, high = np.searchsorted(self.ends_s, times_s[[0, -1]], side="right") if len(times_s) else (0, -1)
        past = np.searchsorted(times_s, self.ends_s[low : high + 1])
        counts = np.diff(past, prepend=0)
        filled = np.flatnonzero(counts)
        return low + filled, (past - counts)[filled], counts[filled]

    @property
    def at_ends(self) -> NDArray:
        """The queue length at the end of each bin."""
        return np.cumsum(self.arrivals - self.departures)

    @property
    def peaks(self) -> NDArray:
        """The peak queue length within each bin."""
        return np.maximum(self._peaks, self.at_ends - self.arrivals + self.departures)


@dataclass(frozen=True, slots=True, kw_only=True)
class Pause:
    """An interval without commits: ``STALLED`` if commands were waiting, and ``IDLE`` if there were none.

    ``caught_up_s`` is the first commit after a stall that leaves no command waiting longer than normal. ``shortest_s``
    is its duration with the best of Fabric's random picks, if that differs.
    """

    state: str
    from_s: float
    to_s: float
    caught_up_s: float | None = None
    shortest_s: float | None = None

    @property
    def duration_s(self) -> float:
        return self.to_s - self.from_s


class PauseDetector:
    """Detects gaps between commits that are longer than *usual_s*.

    Commands are assumed to commit in order of creation.
    """

    def __init__(self, usual_s: float):
        self.usual_s = usual_s
        self.pauses: list[Pause] = []
        self._open_stalls: list[int] = []  # indices of the stalls that the channel has not yet recovered from
        self._commit_s = 0.0  # the latest commit
        # the most recently committed commands, then the waiting ones
        self._created_s = np.full(RECENT_COMMANDS + 1, -np.inf)

    def record(self, created_s: NDArray, committed_s: NDArray) -> None:
        """Record the sorted creation and commit times of the commands in the next time span."""
        self._created_s = np.concatenate([self._created_s, created_s])
        if not len(committed_s):
            return
        first = np.flatnonzero(np.diff(committed_s, prepend=-np.inf))  # the first command of each block
        self._record_gaps(first, committed_s[first])
        if self._open_stalls:
            self._record_recovery(np.append(first[1:], len(committed_s)), committed_s[first])
        self._commit_s, self._created_s = float(committed_s[-1]), self._created_s[len(committed_s) :]

    def close(self, horizon_s: float) -> tuple[Pause, ...]:
        """Return all pauses in order, including one that is still going on at *horizon_s*."""
        self._created_s = np.append(self._created_s, horizon_s)
        self._record_gaps(np.zeros(1, np.intp), np.array([horizon_s]))
        merged: list[Pause] = []
        for pause in self.pauses:
            if merged and merged[-1].state == pause.state == STALLED and pause.from_s - merged[-1].to_s < MARGIN_S:
                merged[-1] = replace(pause, from_s=merged[-1].from_s)  # a stray block between them is no recovery
            else:
                merged.append(pause)
        return tuple(merged)

    def _record_gaps(self, committed: NDArray, to_s: NDArray) -> None:
        """Record an idle or stalled pause for each unusually long gap between commits.

        *to_s* holds the end of each gap, and *committed* the number of commands of this time span committed before it.
        """
        from_s = np.append(self._commit_s, to_s[:-1])
        waiting_s = np.maximum(from_s, self._created_s[committed + RECENT_COMMANDS + 1])
        latest_s, earlier_s = self._created_s[committed + RECENT_COMMANDS], self._created_s[committed]
        recent_s = latest_s.clip(min=0.0) - earlier_s
        idle = waiting_s - from_s > np.maximum(np.minimum(recent_s, IDLE_S), self.usual_s)
        stalled = to_s - waiting_s > self.usual_s
        for gap in np.flatnonzero(idle | stalled).tolist():
            if idle[gap]:
                self.pauses.append(Pause(state=IDLE, from_s=float(from_s[gap]), to_s=float(waiting_s[gap])))
            if stalled[gap]:
                self._open_stalls.append(len(self.pauses))
                self.pauses.append(Pause(state=STALLED, from_s=float(waiting_s[gap]), to_s=float(to_s[gap])))

    def _record_recovery(self, committed: NDArray, commits_s: NDArray) -> None:
        """Set ``caught_up_s`` of earlier stalls to the first of *commits_s* that leaves no command waiting too long.

        *committed* holds the number of commands of this time span committed after each commit.
        """
        oldest_s = np.append(self._created_s, np.inf)[committed + RECENT_COMMANDS + 1]
        normal_s = commits_s[commits_s - oldest_s <= self.usual_s]
        while self._open_stalls and len(normal_s) and self.pauses[self._open_stalls[0]].to_s <= normal_s[-1]:
            index = self._open_stalls.pop(0)
            stall = self.pauses[index]
            self.pauses[index] = replace(stall, caught_up_s=float(normal_s[np.searchsorted(normal_s, stall.to_s)]))


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerLag:
    """A peer's peak lag in ``blocks``.

    If the lag was above normal, ``from_s`` is when it began, ``caught_up_s`` when it ended, and ``catch_up_per_s`` the
    blocks committed per second while catching up.
    """

    blocks: int = 0
    from_s: float | None = None
    caught_up_s: float | None = None
    catch_up_per_s: float | None = None


class PeerLagTracker:
    """Finds the period in which one peer lagged furthest behind the orderers."""

    def __init__(self) -> None:
        self.worst = PeerLag()
        self._level = 0  # the lag before the buffered steps, which belong to an unfinished period
        self._times_s, self._steps = np.empty(0), np.empty(0, np.int64)

    def record(self, ordered_s: NDArray, committed_s: NDArray) -> None:
        """Record the times at which blocks were ordered, and committed by the peer, in the next time span."""
        times_s = np.concatenate([self._times_s, committed_s, ordered_s])
        if len(times_s) == len(self._times_s):
            return
        steps = np.concatenate([self._steps, np.full(len(committed_s), -1), np.full(len(ordered_s), 1)])
        order = np.argsort(times_s, kind="stable")
        times_s, steps = times_s[order], steps[order]
        levels = self._level + np.cumsum(steps)
        first, past = runs(levels > MAX_NORMAL_LAG_BLOCKS)
        peak = int(np.argmax(levels))
        blocks, period = int(levels[peak]), int(np.searchsorted(past, peak, side="right"))
        if blocks <= MAX_NORMAL_LAG_BLOCKS:
            self.worst = self.worst if blocks <= self.worst.blocks else PeerLag(blocks=blocks)
        elif blocks > self.worst.blocks or times_s[first[period]] == self.worst.from_s:
            self.worst = PeerLag(blocks=blocks, from_s=float(times_s[first[period]]))
            if past[period] < len(levels):
                falling = slice(peak, past[period] + 1)
                self.worst = _with_recovery(self.worst, times_s[falling][steps[falling] < 0])
        kept = int(first[-1]) if levels[-1] > MAX_NORMAL_LAG_BLOCKS else len(levels)
        self._level += int(steps[:kept].sum())
        self._times_s, self._steps = times_s[kept:], steps[kept:]


def _with_recovery(lag: PeerLag, commits_s: NDArray) -> PeerLag:
    """Return *lag* with the time and rate at which the peer caught up through its commits at *commits_s*."""
    took_s = float(commits_s[-1] - commits_s[0])
    rate = (len(commits_s) - 1) / took_s if took_s > 0 else None
    return replace(lag, caught_up_s=float(commits_s[-1]), catch_up_per_s=rate)
