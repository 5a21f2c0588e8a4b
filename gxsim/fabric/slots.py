"""A limit to the commands that are under way: those of a gateway, or of submitters that wait for each commit."""

import numpy as np
from numpy.typing import NDArray


class Slots:
    """A command takes the slot that is free first; ``free_s`` are the times of those whose command's end is known."""

    def __init__(self, count: int):
        self.free_s = np.full(count, -np.inf)

    def begin_s(self, ready_s: NDArray) -> NDArray:
        """When the first of the commands that are ready at *ready_s* get a slot: as many as that is known of."""
        count = min(len(ready_s), len(self.free_s))
        return np.maximum(ready_s[:count], self.free_s[:count])

    def take(self, count: int) -> None:
        self.free_s = self.free_s[count:]

    def release(self, times_s: NDArray) -> None:
        if len(times_s):
            self.free_s = np.sort(np.concatenate([self.free_s, times_s]), kind="stable")  # merges sorted runs

    def were_enough(self, begun_s: NDArray) -> bool:
        """Whether commands that have begun without asking, and whose ends are released by now, had a slot each."""
        return len(begun_s) <= len(self.free_s) and bool((self.free_s[: len(begun_s)] <= begun_s).all())
