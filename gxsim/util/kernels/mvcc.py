"""Fabric's MVCC check: a transaction is invalid if a key that it read has changed since its endorsement."""

import numpy as np
from numpy.typing import NDArray


def draw_keys(rng: np.random.Generator, transactions: int, each: int, total: int) -> NDArray:
    """Draw *each* different keys out of *total* for each transaction. The result has one row per transaction."""
    if 2 * each > total:  # any two transactions share a key, as if there were only one
        return np.zeros((transactions, 1), np.int64)
    keys = np.sort(rng.integers(0, total, (transactions, each)))
    while (is_repeated := keys[:, 1:] == keys[:, :-1]).any():
        keys[:, 1:][is_repeated] = rng.integers(0, total, int(is_repeated.sum()))
        keys.sort()
    return keys


def validate_transactions(
    keys: NDArray, read_s: NDArray, committed_s: NDArray, written_s: NDArray
) -> NDArray[np.bool_]:
    """Return a mask of the valid transactions. They are in ledger order, and each reads and writes its row of *keys*.

    *written_s* has the time of the last valid write to each key, and is updated in place. Invalid transactions write
    nothing, so only the last valid one counts, even if it is in the same block.
    """
    accesses, width = keys.ravel(), keys.shape[1]
    order = np.argsort(accesses, kind="stable")
    # The version that each access leaves behind if it is valid, followed by its key's version before this batch.
    versions_s = np.concatenate([np.repeat(committed_s, width), written_s[accesses]])
    previous = np.arange(len(accesses), 2 * len(accesses))
    is_same_key = accesses[order[1:]] == accesses[order[:-1]]
    previous[order[1:][is_same_key]] = order[:-1][is_same_key]
    sources = previous.reshape(keys.shape)
    valid = versions_s[sources].max(axis=1) <= read_s
    doubtful, latest_s = np.flatnonzero(~valid), versions_s.tolist()  # valid only if those before them are not
    for row, earlier, time_s in zip(
        doubtful.tolist(), sources[doubtful].tolist(), read_s[doubtful].tolist(), strict=True
    ):
        seen_s = [latest_s[access] for access in earlier]
        if max(seen_s) <= time_s:
            valid[row] = True
        else:
            latest_s[row * width : (row + 1) * width] = seen_s
    np.maximum.at(written_s, keys[valid].ravel(), np.repeat(committed_s[valid], width))
    return valid
