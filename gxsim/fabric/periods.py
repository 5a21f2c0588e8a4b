"""A queue whose speed changes during a run: each piece of work takes what holds when it begins."""

import copy
from bisect import bisect_right
from collections.abc import Sequence
from typing import Protocol, TypeVar

import numpy as np
from numpy.typing import NDArray

Speed = TypeVar("Speed", contravariant=True)


class Station(Protocol[Speed]):
    """It works in order, and has done so until ``done_s``."""

    done_s: float

    def work(self, speed: Speed, arrival_s: NDArray, amounts: NDArray) -> NDArray:
        """(pieces,) when each is done."""


Periods = tuple[list[float], list[Speed]]  # when each ends, the last one at inf, and its speed


def periods_of(times_s: NDArray, speeds: Sequence[Speed]) -> Periods[Speed]:
    """Of *speeds* that hold from each of *times_s* on; equal ones in a row are one."""
    changes = [number for number, speed in enumerate(speeds) if number == 0 or speed != speeds[number - 1]]
    return [*times_s[changes[1:]].tolist(), np.inf], [speeds[number] for number in changes]


def through_periods(station: Station[Speed], periods: Periods[Speed], arrival_s: NDArray, amounts: NDArray) -> NDArray:
    """(pieces,) when *station* is done with each; they arrive in order."""
    (ends_s, speeds), parts = periods, []
    while len(amounts):
        period = min(bisect_right(ends_s, max(arrival_s[0], station.done_s)), len(speeds) - 1)
        speed, end_s, count = speeds[period], ends_s[period], len(amounts)
        before = None
        if end_s < np.inf and count > 1:
            count, before = int(np.searchsorted(arrival_s, end_s)), copy.deepcopy(vars(station))
        done_s = station.work(speed, arrival_s[:count], amounts[:count])
        if before and (begun := int(np.searchsorted(done_s, end_s)) + 1) < count:  # the others have a later speed
            vars(station).update(before)
            count, done_s = begun, station.work(speed, arrival_s[:begun], amounts[:begun])
        parts.append(done_s)
        arrival_s, amounts = arrival_s[count:], amounts[count:]
    return parts[0] if len(parts) == 1 else np.concatenate([np.empty(0), *parts])
