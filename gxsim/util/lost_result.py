"""The result types that all workers return to ``analysis.base.runs.parallel``."""

from enum import Enum


class Lost(Enum):
    """Stands for the result of an item whose worker has died, has met an error or could not start."""

    RESULT = "lost"


type Arrival[Result] = tuple[int, Result | Lost]  # with the index of its item; each index arrives once
