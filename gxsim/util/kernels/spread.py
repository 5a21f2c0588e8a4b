"""The arithmetic of the PodTopologySpread plugin: the global minimum for skew, and the score."""

import math

import numpy as np
from numpy.typing import NDArray


def global_minimum(matching: NDArray[np.int64], eligible: NDArray[np.bool_], min_domains: int) -> int:
    """Return the fewest matching pods in an eligible domain; 0 if there are no or fewer than *min_domains*."""
    domains = int(np.count_nonzero(eligible))
    if domains < max(min_domains, 1):
        return 0
    return int(matching.min() if domains == len(matching) else matching[eligible].min())


def constraint_score(matching: NDArray[np.int64], domains: int, max_skew: int) -> NDArray[np.float64]:
    """Return one constraint's part of each node's raw score: ``count · ln(domains + 2) + maxSkew − 1``."""
    part: NDArray[np.float64] = matching.astype(np.float64)
    part *= math.log(domains + 2)
    if max_skew != 1:
        part += max_skew - 1.0
    return part


def rounded(total: NDArray[np.float64]) -> NDArray[np.int64]:
    """Round half away from zero. Adding 0.5 is exact, because sums of constraint scores are 0 or at least 1."""
    return (total + 0.5).astype(np.int64)
