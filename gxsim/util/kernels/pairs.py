"""Store a value for every pair of many objects that fall into few groups, without a full square matrix."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray


class GroupedMatrix(NamedTuple):
    """The ``group`` index of each object, the values ``between`` groups, and the value of an object with ``itself``."""

    group: NDArray
    between: NDArray
    itself: float


PairMatrix = NDArray | GroupedMatrix  # (objects, objects)


def submatrix(pairs: PairMatrix, indices: NDArray) -> NDArray:
    """Return the square matrix of values between the objects at *indices*."""
    if not isinstance(pairs, GroupedMatrix):
        return pairs[np.ix_(indices, indices)]
    group, position = pairs.group[indices], indices % len(pairs.group)
    return np.where(position[:, None] == position, pairs.itself, pairs.between[np.ix_(group, group)])
