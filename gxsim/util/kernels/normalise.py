"""Normalise a scheduler plugin's raw scores to 0..100. Results for infeasible nodes are meaningless."""

import numpy as np
from numpy.typing import NDArray

MAX_SCORE = 100


def by_maximum(raw: NDArray[np.int64], feasible: NDArray[np.bool_], *, reverse: bool = False) -> NDArray[np.int64]:
    """Return ``100 · raw / max`` in integers, or 100 minus that if *reverse*. A maximum of 0 scales to 0."""
    highest = int((raw * feasible).max(initial=0))
    scaled = raw * MAX_SCORE // highest if highest else np.zeros_like(raw)
    return MAX_SCORE - scaled if reverse else scaled


def by_range(raw: NDArray[np.int64], low: int, high: int) -> NDArray[np.int64]:
    """Return ``100 · (raw − low) / (high − low)``, computed in floats and truncated; 0 if the bounds are equal."""
    if low == high:
        return np.zeros(len(raw), np.int64)
    scaled = (raw - low).astype(np.float64)
    scaled /= high - low
    scaled *= MAX_SCORE
    return scaled.astype(np.int64)


def inverted(raw: NDArray[np.int64], low: int, high: int) -> NDArray[np.int64]:
    """Return ``100 · (high + low − raw) / high`` in integers; 100 if *high* is 0."""
    if high == 0:
        return np.full(len(raw), MAX_SCORE)
    scaled = (high + low) - raw
    scaled *= MAX_SCORE
    scaled //= high
    return scaled


def bounds(raw: NDArray[np.int64], counted: NDArray[np.bool_]) -> tuple[int, int]:
    """Return the minimum and maximum of *raw* where the mask *counted* is set. At least one must be."""
    least, greatest = raw.argmin(), raw.argmax()
    if not (counted[least] and counted[greatest]):  # usually both are counted, which saves a copy
        raw = raw[counted]
        least, greatest = raw.argmin(), raw.argmax()
    return raw.item(least), raw.item(greatest)
