"""Estimate unavailability by renewal Monte Carlo: simulate failures and repairs for years, and count the downtime.

A part's failures depend only on the seed and its name, so two variants of a cluster see the same failures.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from gxsim.commands.failures.availability.fault_tree.histories import (
    MAX_MATRIX_CELLS,
    YEAR_S,
    FailureHistory,
    Flags,
    Floats,
    SubjectTree,
    draw_repair_times_s,
    find_outages,
)
from gxsim.util.rng import Streams, object_key

BATCHES = 32
T_975 = 2.0395  # Student's t for BATCHES - 1 degrees of freedom
UNSEEN_EVENTS = -math.log(0.025)  # 97.5% upper bound on the expected number of events if none was seen
WINDOW_EFFECTS = 1 << 16  # about this many effects are in memory at once
WINDOW_FAILURES_PER_PART = 64  # or this many failures per part, if that is more
MAX_KEPT_LENGTHS = 1 << 18
MAX_EFFECTS_TESTED = 6  # all subsets of a part's effects are tested up to this many effects


@dataclass(frozen=True)
class OutageCount:
    """Downtime counted over *duration_s*: per batch and per whole year, with the lengths of the first outages."""

    duration_s: float
    batch_down_s: Floats
    year_down_s: Floats
    outages: int
    lengths_s: Floats
    longest_busy_s: float  # the longest mean time from a failure until its part can fail again

    @property
    def unavailability(self) -> float:
        return float(self.batch_down_s.sum()) / self.duration_s

    @property
    def interval(self) -> tuple[float, float]:
        """The 95% interval from Student's t over the batches. The upper end allows for outages too rare to be seen."""
        half = T_975 * float(self.batch_down_s.std(ddof=1)) * math.sqrt(BATCHES) / self.duration_s
        unseen = UNSEEN_EVENTS * self.longest_busy_s / self.duration_s
        return max(self.unavailability - half, 0.0), min(self.unavailability + half + unseen, 1.0)


def failure_rate(subject: SubjectTree) -> float:
    """Return the failures per second of all parts of *subject*. This is a slight overestimate."""
    return sum(1 / (part.mtbf_s + part.mean_repair_s) for part in subject.parts)


def count_outages(subject: SubjectTree, streams: Streams, duration_s: float) -> OutageCount:
    """Simulate *subject* for *duration_s* and count its outages and downtime."""
    marks_s = np.linspace(0, duration_s, BATCHES + 1), np.arange(duration_s // YEAR_S + 1) * YEAR_S
    down_s = [np.zeros(len(marks) - 1) for marks in marks_s]
    lengths_s = []
    outages = 0
    for begin_s, end_s in _simulate_outages(subject, streams, duration_s):
        for marks, sums in zip(marks_s, down_s, strict=True):
            _add_by_period(sums, marks, begin_s=begin_s, end_s=end_s)
        lengths_s.append((end_s - begin_s)[: max(MAX_KEPT_LENGTHS - outages, 0)].copy())
        outages += len(begin_s)
    longest_busy_s = max(
        float(subject.busy_s(index, np.array([part.mean_repair_s]))[0]) for index, part in enumerate(subject.parts)
    )
    return OutageCount(duration_s, down_s[0], down_s[1], outages, np.concatenate(lengths_s), longest_busy_s)


def _add_by_period(sums: Floats, marks_s: Floats, *, begin_s: Floats, end_s: Floats) -> None:
    """Add the downtime in each period to its entry of *sums*, in place.

    *marks_s* are the boundaries of the periods. *begin_s* and *end_s* are the sorted start and end times of outages.
    """
    if len(begin_s):
        first = max(int(np.searchsorted(marks_s, begin_s[0])) - 1, 0)
        near_s = marks_s[first : np.searchsorted(marks_s, end_s[-1]) + 1]
        total_s = np.append(0.0, np.cumsum(end_s - begin_s))
        begun = np.searchsorted(begin_s, near_s)
        still_to_come_s = np.maximum(np.append(0.0, end_s)[begun] - near_s, 0.0)
        sums[first : first + len(near_s) - 1] += np.diff(total_s[begun] - still_to_come_s)


def _simulate_outages(subject: SubjectTree, streams: Streams, duration_s: float) -> Iterator[tuple[Floats, Floats]]:
    """Yield the start and end times of complete outages, one time window at a time."""
    size = max(
        WINDOW_EFFECTS * len(subject.parts) / len(subject.effects), WINDOW_FAILURES_PER_PART * len(subject.parts)
    )
    windows = math.ceil(duration_s * failure_rate(subject) / size)
    histories = [_FailureStream(subject, part, streams) for part in range(len(subject.parts))]
    harmless = _harmless_alone(subject)
    carried_over: list[FailureHistory] = []
    open_since_s = np.empty(0)
    for from_s, until_s in itertools.pairwise(np.linspace(0, duration_s, windows + 1).tolist()):
        failures = FailureHistory.concatenate(
            carried_over + [piece for history in histories for piece in history.take(until_s)]
        )
        carried_over = [failures.select(np.flatnonzero(failures.end_s > until_s))]
        begin_s, end_s = find_outages(subject, _drop_harmless(failures, harmless), (from_s, until_s))
        if len(open_since_s) and len(begin_s) and begin_s[0] == from_s:
            begin_s[0] = open_since_s[0]
        elif len(open_since_s):
            begin_s, end_s = np.append(open_since_s, begin_s), np.append(from_s, end_s)
        complete = len(end_s) - int(len(end_s) > 0 and end_s[-1] == until_s < duration_s)
        open_since_s = begin_s[complete:]
        yield begin_s[:complete], end_s[:complete]


def _harmless_alone(subject: SubjectTree) -> Flags:
    """Return a mask of the parts whose failure is certain not to take the subject down while all others are up."""
    counts = np.diff(subject.first_effect)
    tested = np.flatnonzero(counts <= MAX_EFFECTS_TESTED)
    columns = np.append(0, np.cumsum(1 << counts[tested]))
    harmless = np.zeros(len(subject.parts), dtype=np.bool_)
    if len(subject.effects) * columns[-1] > MAX_MATRIX_CELLS:  # the mask only saves time
        return harmless
    events = np.zeros((len(subject.effects), columns[-1]), dtype=np.bool_)
    for part, column in zip(tested, columns, strict=False):
        first, count = subject.first_effect[part], counts[part]
        sets = np.arange(1 << count) >> np.arange(count)[:, None] & 1
        events[first : first + count, column : column + (1 << count)] = sets
    harmless[tested] = np.diff(np.append(0, np.cumsum(subject.is_down(events)))[columns]) == 0
    return harmless


def _drop_harmless(failures: FailureHistory, harmless: Flags) -> FailureHistory:
    """Drop the *failures* that overlap no other failure and whose part is *harmless* alone."""
    if not harmless.any():
        return failures
    order = np.argsort(failures.start_s, kind="stable")
    overlaps = np.flatnonzero(failures.start_s[order[1:]] < np.maximum.accumulate(failures.end_s[order[:-1]]))
    matters = ~harmless[failures.part]
    matters[order[overlaps]] = matters[order[overlaps + 1]] = True
    return failures.select(np.flatnonzero(matters))


class _FailureStream:
    """The failures of one part in time order. They do not depend on how time is cut into windows."""

    def __init__(self, subject: SubjectTree, index: int, streams: Streams):
        self._subject, self._index, self._part = subject, index, subject.parts[index]
        key = object_key("", self._part.kind, self._part.name)
        self._times_up = streams.generator("availability/failures", key)
        self._repairs = streams.generator("availability/repairs", key)
        self._drawn_until_s = 0.0
        self._waiting: list[FailureHistory] = []

    def take(self, until_s: float) -> list[FailureHistory]:
        """Return the failures before *until_s* that have not been returned yet, in batches."""
        while self._drawn_until_s < until_s:
            expected = (until_s - self._drawn_until_s) / (self._part.mtbf_s + self._part.mean_repair_s)
            self._waiting.append(self._draw(int(expected + 3 * math.sqrt(expected)) + 2))
        *taken, last = self._waiting
        count = int(np.searchsorted(last.start_s, until_s))
        self._waiting = [last.select(slice(count, None))]
        return [*taken, last.select(slice(count))]

    def _draw(self, count: int) -> FailureHistory:
        """Draw the next *count* failures of the part."""
        repair_s = draw_repair_times_s(self._part, self._repairs, count)
        busy_s = self._subject.busy_s(self._index, repair_s)
        end_s = self._times_up.standard_exponential(count)
        end_s *= self._part.mtbf_s
        end_s += busy_s
        end_s[0] += self._drawn_until_s
        np.cumsum(end_s, out=end_s)
        self._drawn_until_s = float(end_s[-1])
        return FailureHistory(np.full(count, self._index), end_s - busy_s, repair_s, end_s)
