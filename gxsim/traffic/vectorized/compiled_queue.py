"""Compile the FIFO queue of one station with numba. Only large runs repay the half second that it takes to load."""

from contextlib import suppress

import numba
import numpy as np
from numpy.typing import NDArray


def compiled_loop(
    arrivals: NDArray, services: NDArray, last: NDArray, servers: int, is_bounded: bool
) -> tuple[NDArray, NDArray]:
    """Serve sorted *arrivals* in FIFO order, with results bit-identical to ``kernels.queueing.plain_loop``.

    *last* holds the sorted latest departure times, one per queue place or server. Return the service start times (NaN
    if *is_bounded* and the queue is full) and the updated *last*.
    """
    starts, last = np.empty(len(arrivals)), last.copy()
    holding, free = last[: len(last) - servers], last[len(last) - servers :]
    first = _serve(np.ascontiguousarray(arrivals), np.ascontiguousarray(services), holding, free, is_bounded, starts)
    return starts, np.concatenate([holding[first:], holding[:first], free])


@numba.njit
def _serve(
    arrivals: NDArray, services: NDArray, holding: NDArray, free: NDArray, is_bounded: bool, starts: NDArray
) -> int:
    """Fill *starts*, and update the departure times of the servers (*free*) and of the queue places (*holding*).

    *holding* is a ring buffer. Return the index of its earliest departure.
    """
    first, earliest, servers = 0, free[0], len(free)
    for customer in range(len(arrivals)):
        arrival = arrivals[customer]
        if is_bounded and (holding[first] if len(holding) else earliest) > arrival:
            starts[customer] = np.nan
            continue
        if len(holding):
            holding[first] = earliest
            first = first + 1 if first + 1 < len(holding) else 0
        starts[customer] = start = max(arrival, earliest)
        departure = start + services[customer]
        if servers == 1:
            earliest = departure
            continue
        earliest, departure = min(free[1], departure), max(free[1], departure)
        for server in range(2, servers):  # compare-exchange, which avoids branch mispredictions
            free[server - 1], departure = min(free[server], departure), max(free[server], departure)
        free[servers - 1] = departure
    free[0] = earliest
    return first


with suppress(RuntimeError):  # no writable cache folder: each process compiles for itself
    _serve.enable_caching()
