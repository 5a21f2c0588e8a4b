"""Limit the commands in flight, for a gateway's concurrency limit or for submitters that wait for each commit."""

import numpy as np
from numpy.typing import NDArray

TIME_TOLERANCE = 1e-13  # relative error between the same sum in two orders


class Slots:
    """A pool of ``count`` slots. Each command takes the earliest free one.

    ``free_s`` holds the sorted release times that are known so far. A *round* is ``count`` consecutive commands, and
    ``used_s`` holds the slot release times used by the last two rounds.
    """

    def __init__(self, count: int):
        self.count, self.free_s, self.used_s = count, np.full(count, -np.inf), np.empty(0)

    def begin_s(self, ready_s: NDArray) -> NDArray:
        """Return when the first commands, ready at *ready_s*, can be sent without exceeding the concurrency limit.

        The result omits the commands that wait for a slot whose release time is not known yet.
        """
        count = min(len(ready_s), len(self.free_s))
        return np.maximum(ready_s[:count], self.free_s[:count])

    def take(self, free_s: NDArray) -> None:
        """Occupy the ``len(free_s)`` earliest slots, and remember that they became free at *free_s*."""
        self.free_s, self.used_s = self.free_s[len(free_s) :], np.append(self.used_s, free_s)[-2 * self.count :]

    def forget_rounds(self) -> None:
        """Discard the history of slot reuse, so that ``round_s`` is None until there is a new one."""
        self.used_s = np.empty(0)

    @property
    def round_s(self) -> float | None:
        """The period with which every slot was last reused; None if the slots differ or the history is too short."""
        if not 0 < 2 * self.count == len(self.used_s) or not np.isfinite(self.used_s).all():
            return None
        before_s, last_s = self.used_s.reshape(2, -1)
        round_s = float((last_s - before_s).mean())
        return round_s if round_s > 0 and _are_close(before_s + round_s, last_s) else None

    def predict_free_s(self, round_s: float, until_s: float) -> NDArray:
        """Predict when slots become free until past *until_s*, assuming that each is reused every *round_s*."""
        last_s = self.used_s[self.count :]
        rounds = max(int((until_s - last_s[0]) / round_s), 0) + 2
        return (last_s + round_s * np.arange(1, rounds + 1)[:, None]).ravel()

    def matches_prediction(self, predicted_s: NDArray, begun: int) -> bool:
        """Return True if the next *begun* slots, and one more if known, really became free at *predicted_s*."""
        free_s = self.free_s[: begun + 1]
        return begun <= len(free_s) and _are_close(free_s, predicted_s[: len(free_s)])

    def release(self, times_s: NDArray) -> None:
        """Make one slot available at each of *times_s*."""
        if len(times_s):
            self.free_s = np.sort(np.concatenate([self.free_s, times_s]), kind="stable")  # merges sorted runs

    def had_capacity_for(self, begun_s: NDArray) -> bool:
        """Return True if the commands that started at *begun_s* stayed within the concurrency limit.

        Call this after releasing their slots.
        """
        return len(begun_s) <= len(self.free_s) and bool((self.free_s[: len(begun_s)] <= begun_s).all())


def _are_close(times_s: NDArray, others_s: NDArray) -> bool:
    return bool((np.abs(times_s - others_s) <= TIME_TOLERANCE * others_s).all())
