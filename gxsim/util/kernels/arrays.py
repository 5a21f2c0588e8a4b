"""Array types that declare their dtype and number of dimensions, which compiled code needs."""

from typing import Annotated

import numpy as np
from numpy.typing import NDArray

Floats = Annotated[NDArray, np.float64, 1]
Floats2 = Annotated[NDArray, np.float64, 2]
Floats3 = Annotated[NDArray, np.float64, 3]
Ints = Annotated[NDArray, np.int64, 1]
Ints2 = Annotated[NDArray, np.int64, 2]
Ints3 = Annotated[NDArray, np.int64, 3]
Counts3 = Annotated[NDArray, np.int32, 3]
Flags = Annotated[NDArray, np.bool_, 1]
Flags2 = Annotated[NDArray, np.bool_, 2]
Flags3 = Annotated[NDArray, np.bool_, 3]


def count_up_to(ordered: NDArray, value: float) -> int:
    """Count the *ordered* numbers that are at most *value*, like a scalar ``searchsorted(side="right")``."""
    low, high = 0, len(ordered)
    while low < high:
        middle = (low + high) >> 1
        if ordered[middle] <= value:
            low = middle + 1
        else:
            high = middle
    return low
