"""Log-scale histograms of durations. Bins come from the bits of the float, so no logarithm is computed."""

import math

import numpy as np
from numpy.typing import NDArray

MIN_EXPONENT, MAX_EXPONENT = -17, 17  # 8 µs to 36 h; values outside go to the nearest bin
MANTISSA_BITS = 6
BINS = (MAX_EXPONENT - MIN_EXPONENT) << MANTISSA_BITS
QUANTILE_RELATIVE_ERROR = 2.0 ** -(MANTISSA_BITS + 1)  # half of the widest bin
_SHIFT = 52 - MANTISSA_BITS
_FIRST = int(np.float64(2.0**MIN_EXPONENT).view(np.int64)) >> _SHIFT


def bin_indices(durations_s: NDArray) -> NDArray:
    """Return the bin of each duration, made of its exponent and the leading bits of its mantissa."""
    return ((np.ascontiguousarray(durations_s).view(np.int64) >> _SHIFT) - _FIRST).clip(0, BINS - 1)


def bin_index(duration_s: float) -> int:
    """Return the bin of a single duration, like ``bin_indices``."""
    mantissa, exponent = math.frexp(min(max(duration_s, 2.0**MIN_EXPONENT), 2.0**MAX_EXPONENT))
    return min(((exponent - 1 - MIN_EXPONENT) << MANTISSA_BITS) + int((2 * mantissa - 1) * 2**MANTISSA_BITS), BINS - 1)


def edges_s() -> NDArray:
    """Return the BINS + 1 bin edges in seconds. A bin's width is at most 1/64 of its lower edge."""
    return ((np.arange(BINS + 1) + _FIRST) << _SHIFT).view(np.float64)


def quantile(counts: NDArray, probability: float) -> NDArray:
    """Estimate a quantile in seconds, within 0.8%, from each histogram in *counts* (..., BINS); NaN if it is empty."""
    total = counts.sum(axis=-1)
    rank = np.maximum(np.ceil(probability * total), 1)
    bin_ = (np.cumsum(counts, axis=-1) < rank[..., None]).sum(axis=-1)
    edges = edges_s()
    middle = (edges[:-1] + edges[1:]) / 2
    return np.where(total > 0, middle[np.minimum(bin_, BINS - 1)], math.nan)
