"""Choose the endpoint of each connection as kube-proxy does: randomly (iptables) or round robin (IPVS)."""

import numpy as np
from numpy.typing import NDArray


def pick_random(uniforms: NDArray, counts: NDArray | int) -> NDArray:
    """Return the endpoint index that an iptables chain of *counts* rules picks for each of *uniforms*.

    Rule i of n matches with probability 1/(n − i), so all endpoints get equal shares. The result is −1 if there is no
    endpoint, in which case the connection is rejected.
    """
    return np.where(counts > 0, (uniforms * counts).astype(np.int64), -1)


def pick_round_robin(times_s: NDArray, callers: NDArray, counts: NDArray, turns: NDArray) -> NDArray:
    """Return the endpoint index of each connection when every caller goes round robin in time order (IPVS rr).

    *counts* has the number of endpoints at the time of each connection; the result is −1 where it is 0. *turns* counts
    the connections of each caller so far, and is updated in place.
    """
    order = np.lexsort((times_s, callers))
    caller = callers[order]
    first = np.searchsorted(caller, caller)  # first connection of the same caller
    turn = np.empty(len(order), np.int64)
    turn[order] = turns[caller] + np.arange(len(order)) - first
    turns += np.bincount(callers, minlength=len(turns))
    return np.where(counts > 0, turn % np.maximum(counts, 1), -1)
