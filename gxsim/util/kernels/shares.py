"""Divide contended CPU between cgroups as Linux's Completely Fair Scheduler does."""

import numpy as np
from numpy.typing import NDArray


def fair_shares(capacity: float, demands: NDArray, weights: NDArray) -> NDArray:
    """Divide *capacity* among groups in proportion to their positive *weights*, giving none more than it demands.

    What a group does not use is shared among the others (weighted max-min fairness).
    """
    if demands.sum() <= capacity:
        return demands.astype(float)
    order = np.argsort(demands / weights, kind="stable")
    amounts, weight = demands[order].astype(float), weights[order].astype(float)
    satisfied = np.concatenate([[0.0], np.cumsum(amounts)[:-1]])  # used by the groups with less demand per weight
    remaining = np.cumsum(weight[::-1])[::-1]
    level = (capacity - satisfied) / remaining  # per unit of weight, if the earlier groups are satisfied
    first = int(np.argmax(amounts / weight >= level))  # first group that demands more than its share
    return np.minimum(demands, level[first] * weights)


def share_under_stress(capacity: float, demand: float, threads: float, stress: float, stressing: float) -> float:
    """Return the CPU that *threads* with a total *demand* get of a cgroup's *capacity* under stress.

    *stressing* other threads demand *stress*. All threads of a cgroup have equal weight.
    """
    if stress == 0:
        return min(capacity, demand)
    shares = fair_shares(capacity, np.array([demand, stress]), np.array([threads, stressing]))
    return float(shares[0])
