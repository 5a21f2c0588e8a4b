"""The scoring arithmetic of the scheduler plugins NodeResourcesFit and NodeResourcesBalancedAllocation.

Inputs are (nodes, resources), and scores are (nodes,). ``capacity`` is allocatable with 0 replaced by 1; a resource
that a node lacks has weight 0 there. Division in float64 is exact enough: a non-integer quotient of at most 100 is at
least 1 / capacity away from an integer, which exceeds the rounding error for capacities below 2^46.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

MAX_SCORE = 100
# Constants as arrays: converting a scalar takes half the time of a numpy operation on a few nodes.
_ZERO, _HALF, _ONE, _HUNDRED = (np.array(number, np.float64) for number in (0, 0.5, 1, MAX_SCORE))

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]


class Weights(NamedTuple):
    """The weight of each resource and their sum: (resources,) and a scalar, or per node if nodes lack resources."""

    each: Floats
    total: float | Floats


def weights_for(allocatable: Ints, weights: Sequence[int]) -> Weights:
    """Build the Weights for nodes with *allocatable*, setting the weight of a resource that a node lacks to 0."""
    each = np.array(weights, np.float64)
    if allocatable.all():
        return Weights(each, float(each.sum()))
    per_node = each * (allocatable > 0)
    return Weights(per_node, per_node.sum(axis=1))


def least_allocated(requested: Ints, capacity: Floats, weights: Weights) -> Floats:
    """Score nodes by the weighted mean of ``(capacity − requested) · 100 / capacity``, flooring both steps."""
    score = capacity - requested.astype(np.float64)
    np.maximum(score, _ZERO, out=score)
    score *= _HUNDRED
    score /= capacity
    return _floored_mean(np.floor(score, out=score), weights)


def most_allocated(requested: Ints, capacity: Floats, weights: Weights) -> Floats:
    """Score nodes by the weighted mean of ``requested · 100 / capacity``, flooring both steps."""
    return _floored_mean(_utilisation(requested, capacity), weights)


def requested_to_capacity_ratio(
    requested: Ints, capacity: Floats, weights: Weights, shape: Sequence[tuple[int, int]]
) -> Floats:
    """Score nodes by a piecewise linear function of utilisation. Resources that score 0 are left out of the mean.

    *shape* lists (utilisation in percent, score from 0 to 10) by ascending utilisation. The mean is rounded half up.
    """
    line = [(utilisation, score * MAX_SCORE // 10) for utilisation, score in shape]
    score = broken_line(_utilisation(requested, capacity).astype(np.int64), line)
    counted = np.where(score > 0, weights.each, 0.0)
    total = counted.sum(axis=1)
    mean = np.divide((score * counted).sum(axis=1), total, out=np.zeros(len(score)), where=total > 0)
    return np.floor(mean + 0.5)


def broken_line(at: Ints, shape: Sequence[tuple[int, int]]) -> Ints:
    """Interpolate linearly between the points of *shape*, truncating towards zero. It is constant outside them."""
    value = np.full(at.shape, shape[-1][1], np.int64)
    for last in range(len(shape) - 1, 0, -1):
        (x0, y0), (x1, y1) = shape[last - 1], shape[last]
        rise = (y1 - y0) * (at - x0)
        value = np.where(at <= x1, y0 + np.sign(rise) * (np.abs(rise) // (x1 - x0)), value)
    return np.where(at <= shape[0][0], shape[0][1], value)


def balanced_allocation(requested: Ints, capacity: Floats, weights: Weights) -> Floats:
    """Score nodes by ``(1 − std) · 100`` of the used fractions, truncated. Fractions are capped at 1.

    Weights must be 0 or 1.
    """
    fraction = requested.astype(np.float64) / capacity
    np.minimum(fraction, _ONE, out=fraction)
    if fraction.shape[1] == 2:
        spread = np.abs(fraction[:, 0] - fraction[:, 1])
        spread *= _HALF if weights.each.ndim == 1 else (weights.total == 2) * _HALF  # 0 if a node lacks either
    else:
        spread = _standard_deviation(fraction, np.broadcast_to(weights.each > 0, fraction.shape))
    score = _ONE - spread
    score *= _HUNDRED
    return np.floor(score, out=score)


def _standard_deviation(fraction: Floats, present: NDArray[np.bool_]) -> Floats:
    """Return each node's population standard deviation over its *present* resources; for two, half the difference."""
    count = present.sum(axis=1)
    mean = np.where(present, fraction, 0.0).sum(axis=1) / np.maximum(count, 1)
    squares = np.where(present, (fraction - mean[:, None]) ** 2, 0.0).sum(axis=1)
    low = np.where(present, fraction, np.inf).min(axis=1, initial=np.inf)
    high = np.where(present, fraction, -np.inf).max(axis=1, initial=-np.inf)
    return np.where(count == 2, np.abs(high - low) / 2, np.sqrt(squares / np.maximum(count, 1)))


def _utilisation(requested: Ints, capacity: Floats) -> Floats:
    """Return the used share in whole percent, capped at 100."""
    used = np.minimum(capacity, requested)
    used *= _HUNDRED
    used /= capacity
    return np.floor(used, out=used)


def _floored_mean(score: Floats, weights: Weights) -> Floats:
    """Return each node's weighted mean over the resources, floored; 0 if all its weights are 0."""
    if weights.each.ndim == 1:
        return np.floor(score.dot(weights.each) / weights.total)
    total = weights.total
    return np.floor(np.divide((score * weights.each).sum(axis=1), total, out=np.zeros(len(score)), where=total > 0))


Strategy = Callable[[Ints, Floats, Weights], Floats]
STRATEGIES: dict[str, Strategy] = {"LeastAllocated": least_allocated, "MostAllocated": most_allocated}
