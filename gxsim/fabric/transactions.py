"""A columnar container for transactions that are not yet in a block."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class Transactions:
    """Transactions in flight, as one array per timestamp. A time is NaN until that stage is passed.

    ``read_s`` is when the transaction was endorsed, which may be long ago for a resubmitted envelope.
    ``acknowledged_s`` and ``answered_s`` are the first and the latest response of an orderer. ``original_s`` is when an
    earlier attempt of the same command was committed, or inf.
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
    def from_created(cls, created_s: NDArray) -> Transactions:
        """Create new outbox entries, whose ``arrival_s`` is their creation time."""
        unset, never = np.full(len(created_s), np.nan), np.full(len(created_s), np.inf)
        columns = dict.fromkeys(cls.__slots__, unset) | {"created_s": created_s, "arrival_s": created_s}
        return cls(**columns | {"original_s": never, "attempts": np.zeros(len(created_s), np.int64)})

    def __len__(self) -> int:
        return len(self.created_s)

    def pick(self, rows: NDArray | slice) -> Transactions:
        """Select *rows* by mask, indices or slice."""
        return Transactions(**{name: getattr(self, name)[rows] for name in self.__slots__})

    def split(self, by: str, until_s: float) -> tuple[Transactions, Transactions]:
        """Split into the transactions whose column *by* is at most *until_s*, and the rest.

        That column must be sorted.
        """
        return self.split_at(int(getattr(self, by).searchsorted(until_s, "right")))

    def split_at(self, count: int) -> tuple[Transactions, Transactions]:
        """Split into the first *count* transactions and the rest."""
        if count >= len(self):
            return self, NO_TRANSACTIONS
        return (self.pick(slice(0, count)), self.pick(slice(count, None))) if count else (NO_TRANSACTIONS, self)

    def merged(self, other: Transactions) -> Transactions:
        """Merge with *other* in order of ``arrival_s``. Both must be sorted by it."""
        if not len(self) or not len(other):
            return self if len(self) else other
        combined = concatenate([self, other])
        return (
            combined
            if self.arrival_s[-1] <= other.arrival_s[0]
            else combined.pick(np.argsort(combined.arrival_s, kind="stable"))
        )


NO_TRANSACTIONS = Transactions.from_created(np.empty(0))


def concatenate(parts: list[Transactions]) -> Transactions:
    """Concatenate *parts* in order."""
    filled = [part for part in parts if len(part)] or parts[:1]
    if len(filled) == 1:
        return filled[0]
    return Transactions(
        **{name: np.concatenate([getattr(part, name) for part in filled]) for name in Transactions.__slots__}
    )
