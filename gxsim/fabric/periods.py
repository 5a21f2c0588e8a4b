"""Run a queue whose speed changes during a run. Each job uses the speed that holds when it starts."""

import copy
from bisect import bisect_right
from collections.abc import Sequence
from typing import Protocol

import numpy as np
from numpy.typing import NDArray


class FifoServer[Speed](Protocol):
    """A FIFO server that is busy until ``done_s``."""

    done_s: float

    def work(self, speed: Speed, arrival_s: NDArray, amounts: NDArray) -> NDArray:
        """Process jobs of these *amounts* at *speed*, and return their completion times."""


type Periods[Speed] = tuple[list[float], list[Speed]]  # the end time of each period (inf for the last), and its speed


def build_periods[Speed](times_s: NDArray, speeds: Sequence[Speed]) -> Periods[Speed]:
    """Return the end time and the speed of each period of constant speed, as two lists. The last end is inf.

    Each of *speeds* holds from the matching entry of *times_s* on.
    """
    changes = [number for number, speed in enumerate(speeds) if number == 0 or speed != speeds[number - 1]]
    return [*times_s[changes[1:]].tolist(), np.inf], [speeds[number] for number in changes]


def process_in_periods[Speed](
    station: FifoServer[Speed], periods: Periods[Speed], arrival_s: NDArray, amounts: NDArray
) -> NDArray:
    """Return when the server *station* completes each job, given sorted arrivals and the job sizes *amounts*.

    A job is processed at the speed of the period in which it starts.
    """
    (ends_s, speeds), parts = periods, []
    while len(amounts):
        period = min(bisect_right(ends_s, max(arrival_s[0], station.done_s)), len(speeds) - 1)
        speed, end_s, count = speeds[period], ends_s[period], len(amounts)
        before = None
        if end_s < np.inf and count > 1:
            count, before = int(np.searchsorted(arrival_s, end_s)), copy.deepcopy(vars(station))
        done_s = station.work(speed, arrival_s[:count], amounts[:count])
        if before and (begun := int(np.searchsorted(done_s, end_s)) + 1) < count:  # the rest start in a later period
            vars(station).update(before)
            count, done_s = begun, station.work(speed, arrival_s[:begun], amounts[:begun])
        parts.append(done_s)
        arrival_s, amounts = arrival_s[count:], amounts[count:]
    return parts[0] if len(parts) == 1 else np.concatenate([np.empty(0), *parts])
