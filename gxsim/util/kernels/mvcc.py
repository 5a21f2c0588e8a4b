"""Fabric's MVCC check: a transaction is invalid if a key that it read has changed since its endorsement."""

import numpy as np
from numpy.typing import NDArray


def validate_transactions(
    key: NDArray, endorsed_s: NDArray, committed_s: NDArray, written_s: NDArray
) -> NDArray[np.bool_]:
    """Return a mask of the valid transactions. They are in ledger order, and each reads and writes one *key*.

    *written_s* has the time of the last valid write to each key, and is updated in place. Invalid transactions write
    nothing, so only the last valid one counts, even if it is in the same block.
    """
    order = np.argsort(key, kind="stable")
    keys, read_s, commit_s = key[order], endorsed_s[order], committed_s[order]
    first = np.ones(len(order), bool)
    first[1:] = keys[1:] != keys[:-1]
    before_s = np.where(first, written_s[keys], np.roll(commit_s, 1))
    valid = before_s <= read_s  # the others are valid only if the transactions before them are invalid
    anchor_s = np.where(valid, commit_s, 0.0)  # commit time of the last valid transaction so far
    for i in np.flatnonzero(~valid):
        last_s = written_s[keys[i]] if first[i] else anchor_s[i - 1]
        valid[i] = last_s <= read_s[i]
        anchor_s[i] = commit_s[i] if valid[i] else last_s
    last = np.append(first[1:], True)[: len(order)]
    written_s[keys[last]] = anchor_s[last]
    result = np.empty(len(order), bool)
    result[order] = valid
    return result
