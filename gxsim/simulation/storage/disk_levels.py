"""The usage of a node's disk during a run, which is linear between the change-points of the Timeline."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import Timeline
from gxsim.util.kernels.intervals import at


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskLevels:
    """The usage of one disk. From ``times_s[i]`` on, ``used_bytes[i]`` grows by ``rate_bytes[i]`` per second.

    Growth stops when the disk is full. The last time is the horizon.
    """

    times_s: NDArray
    used_bytes: NDArray
    rate_bytes: NDArray
    disk_bytes: float

    @property
    def segment_end_bytes(self) -> NDArray:
        """The usage at the end of each linear segment. The last value is the usage at the horizon."""
        grown = self.used_bytes + self.rate_bytes * np.diff(self.times_s, append=self.times_s[-1])
        return np.minimum(grown, self.disk_bytes)

    def reaches_s(self, threshold_bytes: float) -> float:
        """Return the first time at which usage reaches *threshold_bytes*; inf if it never does."""
        for time_s, used, rate, until in zip(
            self.times_s, self.used_bytes, self.rate_bytes, self.segment_end_bytes, strict=True
        ):
            if used >= threshold_bytes:
                return float(time_s)
            if until >= threshold_bytes:
                return float(time_s + (threshold_bytes - used) / rate)
        return np.inf

    @property
    def peak_bytes(self) -> float:
        """The peak usage."""
        return float(max(self.used_bytes.max(), self.segment_end_bytes.max()))


def disk_levels(timeline: Timeline, node: str, disk_bytes: float) -> DiskLevels | None:
    """Return the usage of the disk of *node* during the run; None if that disk was not simulated."""
    known_s, amounts = timeline.levels("disk_used", node)
    rate_changes_s, rates = timeline.levels("disk_rate", node)
    if len(known_s) == 0:
        return None
    both_s = np.union1d(known_s, rate_changes_s)  # the Timeline omits a value that equals the previous one
    known_s, amounts = both_s, at(known_s, amounts, both_s)
    times_s = np.union1d(known_s, [timeline.horizon_s])
    rate = at(rate_changes_s, rates, times_s)
    written = np.concatenate([[0.0], np.cumsum(rate[:-1] * np.diff(times_s))])
    last = np.searchsorted(known_s, times_s, side="right") - 1
    used = amounts[last] + written - written[np.searchsorted(times_s, known_s)][last]
    return DiskLevels(times_s=times_s, used_bytes=np.minimum(used, disk_bytes), rate_bytes=rate, disk_bytes=disk_bytes)
