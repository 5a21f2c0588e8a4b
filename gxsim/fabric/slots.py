"""A limit to the commands that are under way: those of a gateway, or of submitters that wait for each commit."""

import numpy as np
from numpy.typing import NDArray

ROUNDING = 1e-13  # of a time: what two orders of the same sums may differ by


class Slots:
    """A command takes the slot that is free first; ``free_s`` are the times of those whose command's end is known.

    In a round, as many commands begin as there are slots. ``used_s`` is when the slots of the last two were free.
    """

    def __init__(self, count: int):
        self.count, self.free_s, self.used_s = count, np.full(count, -np.inf), np.empty(0)

    def begin_s(self, ready_s: NDArray) -> NDArray:
        """When the first of the commands that are ready at *ready_s* get a slot: as many as that is known of."""
        count = min(len(ready_s), len(self.free_s))
        return np.maximum(ready_s[:count], self.free_s[:count])

    def take(self, free_s: NDArray) -> None:
        """Take the first slots, which are free at *free_s*."""
        self.free_s, self.used_s = self.free_s[len(free_s) :], np.append(self.used_s, free_s)[-2 * self.count :]

    def forget_rounds(self) -> None:
        self.used_s = np.empty(0)

    @property
    def round_s(self) -> float | None:
        """By how much each slot was later in the last round than in the one before; None unless all by the same."""
        if not 0 < 2 * self.count == len(self.used_s) or not np.isfinite(self.used_s).all():
            return None
        before_s, last_s = self.used_s.reshape(2, -1)
        round_s = float((last_s - before_s).mean())
        return round_s if round_s > 0 and _same(before_s + round_s, last_s) else None

    def foreseen_s(self, round_s: float, until_s: float) -> NDArray:
        """When the next slots are free if the last round repeats every *round_s*; the last is after *until_s*."""
        last_s = self.used_s[self.count :]
        rounds = max(int((until_s - last_s[0]) / round_s), 0) + 2
        return (last_s + round_s * np.arange(1, rounds + 1)[:, None]).ravel()

    def were_free_at(self, foreseen_s: NDArray, begun: int) -> bool:
        """Whether the slots of so many commands, and the next one if that is known, were free as foreseen."""
        free_s = self.free_s[: begun + 1]
        return begun <= len(free_s) and _same(free_s, foreseen_s[: len(free_s)])

    def release(self, times_s: NDArray) -> None:
        if len(times_s):
            self.free_s = np.sort(np.concatenate([self.free_s, times_s]), kind="stable")  # merges sorted runs

    def were_enough(self, begun_s: NDArray) -> bool:
        """Whether commands that have begun without asking, and whose ends are released by now, had a slot each."""
        return len(begun_s) <= len(self.free_s) and bool((self.free_s[: len(begun_s)] <= begun_s).all())


def _same(times_s: NDArray, others_s: NDArray) -> bool:
    return bool((np.abs(times_s - others_s) <= ROUNDING * others_s).all())
