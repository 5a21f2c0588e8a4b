"""Retries that fail identically while the cluster is unchanged.

``engine.fast_forward`` counts them without simulating them.
"""

import math
from typing import NamedTuple

from gxsim.kube.state.columns import Event
from gxsim.kube.state.records import TOLERANCE_S


class SkippedRetries(NamedTuple):
    """A series of ``times`` retries, evenly spaced from ``first_s`` to ``last_s``."""

    times: int
    first_s: float
    last_s: float

    @classmethod
    def before(cls, until_s: float, first_s: float, period_s: float) -> SkippedRetries:
        """Return the retries that start at *first_s*, repeat every *period_s* and precede *until_s*.

        There may be none.
        """
        times = max(0, math.ceil((until_s - 2 * TOLERANCE_S - first_s) / period_s))
        return cls(times, first_s, first_s + (times - 1) * period_s)

    def aggregate(self, event: Event) -> Event:
        """Return *event* aggregated over these retries."""
        return event._replace(time_s=self.first_s, count=self.times, last_s=self.last_s)
