"""Compute how long it takes until some or all of several independent tasks are done."""

import numpy as np
from numpy.typing import NDArray
lazy from scipy.special import gammainc

MIN_SCV = 1e-12  # stands for a constant time
# Distances from the likely result at which the distribution is evaluated, in standard deviations.
GRID = np.append(0.0, np.geomspace(0.05, 30.0, 32))


def kth_shortest(means: NDArray, variances: NDArray, k: int) -> tuple[NDArray, NDArray]:
    """Return the mean and variance of the *k*-th shortest of independent times, counting from 1.

    *means* and *variances* are (times, cases). Each time is given the gamma distribution with those moments, which
    includes constant, Erlang and exponential times.
    """
    centre = np.sort(means, axis=0)[k - 1]
    spread = np.sqrt(variances.max(axis=0))
    below = np.minimum(spread, centre / 4)
    edges = np.concatenate([-np.minimum(GRID[:0:-1, None] * below, centre), GRID[:, None] * spread])
    offsets, widths = (edges[1:] + edges[:-1]) / 2, np.diff(edges, axis=0)
    done = np.zeros((len(means) + 1, *offsets.shape))  # the probability that exactly so many times have passed
    done[0] = 1.0
    for mean, variance in zip(means.clip(min=1e-12), variances, strict=True):
        shape = 1 / np.maximum(variance / mean**2, MIN_SCV)
        passed = done[:-1] * gammainc(shape, (centre + offsets) * shape / mean)
        done[:-1] -= passed
        done[1:] += passed
    excess = (done[:k].sum(axis=0) - (offsets < 0)) * widths
    shift = excess.sum(axis=0)
    return centre + shift, ((2 * offsets * excess).sum(axis=0) - shift**2).clip(min=0.0)
