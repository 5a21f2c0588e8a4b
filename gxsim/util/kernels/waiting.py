"""Closed-form queueing results: Erlang B and C, and the mean wait of M/M/c, M/G/1 and, approximately, M/G/c."""

import math

import numpy as np
from numpy.typing import NDArray

MAX_UTILISATION = 1 - 1e-6  # keeps the wait at a saturated station finite


def erlang_b(servers: int, offered_load: float) -> float:
    """Return the share of customers that an M/M/c/c station blocks, by a recursion that is stable for many servers."""
    blocked = 1.0
    for count in range(1, servers + 1):
        blocked = offered_load * blocked / (count + offered_load * blocked)
    return blocked


def erlang_c(servers: int, offered_load: float) -> float:
    """Return the share of customers that wait at an M/M/c station; 1 if it is saturated."""
    if offered_load >= servers:
        return 1.0
    blocked = erlang_b(servers, offered_load)
    return servers * blocked / (servers - offered_load * (1 - blocked))


def mean_wait(servers: int, *, arrival_rate: float, service_time_s: float, scv: float = 1.0) -> float:
    """Return the mean wait in seconds; inf if the station is saturated.

    *scv* is the squared coefficient of variation of service times. The result is exact for M/M/c and M/G/1
    (Pollaczek-Khinchine). Otherwise it is the Allen-Cunneen approximation.
    """
    offered_load = arrival_rate * service_time_s
    if offered_load >= servers:
        return math.inf
    wait_s = erlang_c(servers, offered_load) * service_time_s / (servers - offered_load)
    return wait_s * (1 + scv) / 2


def approximate_erlang_c(servers: NDArray, utilisation: NDArray) -> NDArray:
    """Return Sakasegawa's approximation of ``erlang_c``, which also takes fractions of servers."""
    return utilisation ** (np.sqrt(2 * (servers + 1)) - 1)


def bounded_wait(servers: NDArray, utilisation: NDArray, scv: NDArray, customers: float) -> tuple[NDArray, NDArray]:
    """Approximate the mean and variance of the wait at stations with at most so many *customers*, in service times.

    With unlimited customers, this is ``mean_wait`` with Sakasegawa's approximation of Erlang C. With one exponential
    server, it is Schweitzer's mean value analysis. At full *utilisation*, all customers without a server wait.
    """
    busy, variability = utilisation.clip(max=MAX_UTILISATION), (1 + scv) / 2
    waiting = approximate_erlang_c(servers, busy) * (1 - servers / customers).clip(min=0.0)
    crowding = variability * busy / customers
    wait = variability / (servers * (1 - busy + crowding))
    # The wait in an unbounded queue is exponential. It varies less, the more the number of customers bounds it.
    wait_scv = (1 - busy) / (1 - busy + crowding)
    return waiting * wait, waiting * wait**2 * (1 + wait_scv - waiting)
