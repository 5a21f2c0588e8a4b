"""A FIFO queue whose servers work only during given time windows. The Fabric pipeline uses it."""

import copy
import math

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.uptime import UpTime, Windows, round_robin_departures

MAX_SCALAR_ARRIVALS = 12  # up to this many arrivals, plain floats are faster than some twenty numpy calls


class IntermittentServers:
    """Servers that take work round-robin during *windows*. ``free_s`` is when each is next free, counted in uptime."""

    def __init__(self, windows: Windows, servers: int = 1):
        self.windows, self.up_time, self.free_s = windows, UpTime(windows), np.full(servers, -np.inf)

    def __deepcopy__(self, _: object) -> IntermittentServers:
        twin = copy.copy(self)
        twin.free_s = self.free_s.copy()
        return twin

    def serve(self, arrival_s: NDArray, service_s: NDArray | float) -> NDArray:
        """Serve work that arrives at the sorted times *arrival_s*. Return the departure times; inf if never served."""
        up_time = self.up_time
        if (
            0 < len(arrival_s) <= MAX_SCALAR_ARRIVALS
            and len(self.free_s) == 1
            and (done_s := self._serve_scalar(arrival_s, service_s)) is not None
        ):
            return done_s
        done = round_robin_departures(
            up_time.to_uptime(arrival_s), service_s, servers=len(self.free_s), free_s=self.free_s
        )
        done_s = up_time.to_clock(np.maximum.accumulate(done))
        return np.maximum(done_s, up_time.next_up(arrival_s))  # even work that takes no time needs a running server

    def _serve_scalar(self, arrival_s: NDArray, service_s: NDArray | float) -> NDArray | None:
        """Serve a few arrivals on one server with plain floats, giving the same bits as the numpy path.

        Return None if the server does not stay up until all are done.
        """
        arrivals_s = arrival_s.tolist()
        start_s, end_s, before_s, after_s = self.up_time.window_at(arrivals_s[0])
        if not start_s <= arrivals_s[0] <= arrivals_s[-1] < end_s:
            return None
        services_s = service_s.tolist() if isinstance(service_s, np.ndarray) else [service_s] * len(arrivals_s)
        free_s, busy_s, begun_s, last_s, done_s = self.free_s.item(), 0.0, -math.inf, -math.inf, []
        for time_s, takes_s in zip(arrivals_s, services_s, strict=True):
            busy_s += takes_s
            begun_s = max(begun_s, max(before_s + time_s - start_s, free_s) - busy_s + takes_s)
            last_s = max(last_s, begun_s + busy_s)
            if not before_s <= last_s < after_s:
                return None
            done_s.append(max(start_s + last_s - before_s, time_s))
        self.free_s[0] = begun_s + busy_s
        return np.array(done_s)
