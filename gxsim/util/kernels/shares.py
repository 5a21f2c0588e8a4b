"""Divide contended CPU between cgroups as Linux's Completely Fair Scheduler does."""

import numpy as np
from numpy.typing import NDArray

BISECTIONS = 52  # the precision of a float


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


def saturating_shares(capacity: float, bases: NDArray, slopes: NDArray, limits: NDArray, weights: NDArray) -> NDArray:
    """Return what each group with a slope uses when a growing load first gets it less than it demands.

    A group demands ``base + slope * load``, up to its limit, and gets its part of ``fair_shares``. The groups beyond
    the length of *slopes* have a constant demand.
    """
    count = len(slopes)
    growth = np.zeros((count, len(bases)))  # of each group's demand, per unit of that of the row's group
    np.divide(slopes, slopes[:, None], out=growth[:, :count], where=slopes[:, None] > 0)
    np.fill_diagonal(growth, 1.0)

    def is_granted(shares: NDArray) -> NDArray:
        demands = np.minimum(bases + growth * (shares - bases[:count]).clip(min=0.0)[:, None], limits)
        return np.minimum(demands, np.outer(shares / weights[:count], weights)).sum(axis=1) <= capacity

    low, high = np.zeros(count), np.minimum(limits[:count], capacity)
    if is_granted(high).all():
        return high
    for _ in range(BISECTIONS):
        middle = (low + high) / 2
        fits = is_granted(middle)
        low, high = np.where(fits, middle, low), np.where(fits, high, middle)
    return high


def share_under_stress(capacity: float, demand: float, threads: float, stress: float, stressing: float) -> float:
    """Return the CPU that *threads* with a total *demand* get of a cgroup's *capacity* under stress.

    *stressing* other threads demand *stress*. All threads of a cgroup have equal weight.
    """
    if stress == 0:
        return min(capacity, demand)
    shares = fair_shares(capacity, np.array([demand, stress]), np.array([threads, stressing]))
    return float(shares[0])
