"""Transactions that are on their way into a block, as columns."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class Waiting:
    """(transactions,) on their way into a block: when each passed what is behind it.

    ``read_s`` is when it was endorsed, which for an envelope sent again is long ago; ``answered_s`` when an orderer
    last acknowledged it, ``acknowledged_s`` when one first did; ``original_s`` when an earlier try of the same command
    was committed, inf for none.
    """

    created_s: NDArray
    taken_s: NDArray
    proposed_s: NDArray
    endorsed_s: NDArray
    read_s: NDArray
    acknowledged_s: NDArray
    answered_s: NDArray
    arrival_s: NDArray
    handled_s: NDArray
    original_s: NDArray
    attempts: NDArray

    @classmethod
    def fresh(cls, created_s: NDArray) -> "Waiting":
        """Commands as they stand in the outbox, from ``arrival_s`` on."""
        none, never = np.full(len(created_s), np.nan), np.full(len(created_s), np.inf)
        columns = dict.fromkeys(cls.__slots__, none) | {"created_s": created_s, "arrival_s": created_s}
        return cls(**columns | {"original_s": never, "attempts": np.zeros(len(created_s), np.int64)})

    def __len__(self) -> int:
        return len(self.created_s)

    def pick(self, rows: NDArray | slice) -> "Waiting":
        return Waiting(**{name: getattr(self, name)[rows] for name in self.__slots__})

    def split(self, by: str, until_s: float) -> tuple["Waiting", "Waiting"]:
        """What has its time *by* up to *until_s*, and the rest; sorted by it."""
        return self.parted(int(getattr(self, by).searchsorted(until_s, "right")))

    def parted(self, count: int) -> tuple["Waiting", "Waiting"]:
        """The first *count*, and the rest."""
        if count >= len(self):
            return self, NONE
        return (self.pick(slice(0, count)), self.pick(slice(count, None))) if count else (NONE, self)

    def merged(self, other: "Waiting") -> "Waiting":
        """Both, by arrival."""
        if not len(self) or not len(other):
            return self if len(self) else other
        both = joined([self, other])
        return (
            both if self.arrival_s[-1] <= other.arrival_s[0] else both.pick(np.argsort(both.arrival_s, kind="stable"))
        )


NONE = Waiting.fresh(np.empty(0))


def joined(parts: list[Waiting]) -> Waiting:
    """One after the other."""
    filled = [part for part in parts if len(part)] or parts[:1]
    if len(filled) == 1:
        return filled[0]
    return Waiting(**{name: np.concatenate([getattr(part, name) for part in filled]) for name in Waiting.__slots__})
