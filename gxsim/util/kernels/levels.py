"""Quantities that grow linearly between events, such as disk or memory use. A run acts only when one hits a bound.

``Levels`` change their rate when told to. ``Ramps`` are known in advance, and a level is their sum. Either way a month
of growth costs no events.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray


@dataclass(slots=True, kw_only=True)
class Levels:
    """Amounts that grow linearly between 0 and a cap. All arrays are (levels,) and are updated in place.

    Each level has its own clock, which stops while it is at the cap. Writers use it to work out how much they have
    added.
    """

    amount: NDArray[np.float64]  # at ``since_s``
    rate: NDArray[np.float64]  # per second
    highest: NDArray[np.float64]  # inf without a bound
    since_s: NDArray[np.float64]  # time of the last change
    clock_s: NDArray[np.float64]  # the level's own clock at that time

    @classmethod
    def create(cls, amount: NDArray, rate: NDArray, highest: NDArray) -> Levels:
        """Create levels at time 0."""
        since_s, clock_s = np.zeros((2, len(amount)))
        return cls(
            amount=np.minimum(amount, highest), rate=rate.copy(), highest=highest, since_s=since_s, clock_s=clock_s
        )

    def free(self, now: float) -> NDArray[np.float64]:
        """Return the space left below each cap at time *now*; never negative."""
        return np.maximum(self.highest - self.amount - self.rate * (now - self.since_s), 0.0)

    def at(self, row: int, now: float) -> float:
        """Return the amount of the level *row* at time *now*."""
        return float(self.amount[row] + self.rate[row] * self._grown_s(row, now))

    def upper_bound(self, rows: int | slice, until_s: float) -> NDArray[np.float64]:
        """Return an upper bound on each of *rows* up to *until_s*, provided that it is not changed."""
        return self.amount[rows] + abs(self.rate[rows]) * (until_s - self.since_s[rows])

    def crossing_time_s(self, free: NDArray | float, now: float) -> NDArray[np.float64]:
        """Return when each level has at most *free* left: *now* if it already has, and inf if it never will."""
        over = self.free(now) - free
        left_s = np.divide(over, self.rate, out=np.full(len(over), np.inf), where=self.rate > 0)
        return np.where(over <= 0, now, now + left_s)

    def clock(self, row: int, now: float) -> float:
        """Return the reading of the level's own clock at time *now*."""
        return float(self.clock_s[row]) + self._grown_s(row, now)

    def add(self, row: int, amount: float, now: float, rate: float = 0.0) -> None:
        """Add *amount* (which may be negative) to a level at time *now*, and add *rate* to its growth rate."""
        grown_s = self._grown_s(row, now)
        new = self.amount[row] + self.rate[row] * grown_s + amount
        self.amount[row] = min(max(new, 0.0), self.highest[row])
        self.since_s[row], self.clock_s[row] = now, self.clock_s[row] + grown_s
        self.rate[row] += rate

    def _grown_s(self, row: int, now: float) -> float:
        """Return the seconds since the last change during which the level was below its cap."""
        passed_s, rate = now - float(self.since_s[row]), float(self.rate[row])
        free = float(self.highest[row] - self.amount[row])
        return passed_s if rate * passed_s <= free else free / rate


class Ramps(NamedTuple):
    """Amounts that start at ``begins_s`` and grow until ``ends_s``. Each array is (ramps,)."""

    begins_s: NDArray[np.float64]
    ends_s: NDArray[np.float64]  # inf if it never stops
    step: NDArray[np.float64]  # the initial amount
    rate: NDArray[np.float64]  # at least 0


def amounts(ramps: Ramps, now: NDArray | float) -> NDArray[np.float64]:
    """Return the amount of each ramp at time *now*; 0 before it begins."""
    begun = now >= ramps.begins_s
    grown_s = np.minimum(now, ramps.ends_s) - np.minimum(ramps.begins_s, now)
    return np.where(begun, ramps.step + ramps.rate * grown_s, 0.0)


def reaches_s(ramps: Ramps, bound: float, now: float) -> float:
    """Return the first time from *now* on at which the sum of *ramps* is at least *bound*; inf if never."""
    turns = sorted(s for s in {now, *ramps.begins_s.tolist(), *ramps.ends_s.tolist()} if now <= s < np.inf)
    for begin_s, end_s in zip(turns, [*turns[1:], np.inf], strict=True):
        total = float(amounts(ramps, begin_s).sum())
        if total >= bound:
            return float(begin_s)
        grows = (ramps.begins_s <= begin_s) & (ramps.ends_s > begin_s)
        rate = float(ramps.rate[grows].sum())
        if rate > 0 and begin_s + (bound - total) / rate <= end_s:
            return float(begin_s + (bound - total) / rate)
    return float("inf")
