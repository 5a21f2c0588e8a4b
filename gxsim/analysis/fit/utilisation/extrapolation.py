"""Give the range of a capacity that lies far above the load at which the cost of a request was measured.

That cost changes with load, in either direction. In load tests, the real capacity was 0.78 to 1.83 times the
estimate (docs/concepts/accuracy.md). The range is only shown: verdicts and objectives follow the estimate.
"""

import math
from typing import NamedTuple

LOW_RATIO, HIGH_RATIO, FULL_FACTOR = 0.75, 1.9, 2.5  # the range narrows for estimates below this factor
MIN_FACTOR = 1.5  # assumed: a capacity below this multiple of the measured load needs no range


class CapacityRange(NamedTuple):
    """An ``estimate`` of the capacity, its range, and the ``measured`` load. All have the same unit."""

    measured: float
    low: float
    estimate: float
    high: float

    def includes(self, load: float) -> bool:
        """Return True if the real capacity may lie on either side of *load*."""
        return self.low <= load <= self.high

    def describe(self, separator: str = "–") -> str:
        """Give both ends with two significant digits, such as ``5.4–14``."""
        return separator.join(f"{float(f'{end:.2g}'):g}" for end in (self.low, self.high))


def find_capacity_range(estimate: float, measured: float) -> CapacityRange | None:
    """Return the range around the *estimate*, or None if that is infinite or near the *measured* load."""
    if not 0 < MIN_FACTOR * measured <= estimate < math.inf:
        return None
    reach = min(math.log(estimate / measured, FULL_FACTOR), 1.0)
    return CapacityRange(measured, estimate * LOW_RATIO**reach, estimate, estimate * HIGH_RATIO**reach)
