"""Batch messages: poll an outbox, and cut blocks as a Hyperledger Fabric orderer does."""

from bisect import bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray


def poll_times(created_s: NDArray, polls_s: NDArray, batch: NDArray | int) -> NDArray:
    """Return the time at which each row is taken, when every poll takes at most *batch* of the oldest rows.

    The times must be sorted. Rows that no poll takes are missing from the end of the result. *batch* may differ per
    poll, and is 0 for a skipped poll.
    """
    capacity = np.cumsum(np.broadcast_to(batch, polls_s.shape))
    arrived = np.searchsorted(created_s, polls_s, side="right")
    spare = np.minimum.accumulate(np.minimum(arrived - capacity, 0)) if len(polls_s) else capacity
    taken = capacity + spare  # by the end of each poll: all arrivals, or the capacity since the backlog began
    return np.repeat(polls_s, np.diff(taken, prepend=0))


@dataclass(frozen=True, slots=True, kw_only=True)
class BlockCutterRules:
    """The parameters of Fabric's block cutter and Raft chain, and the time that a block costs the leader.

    Writing a block takes ``write_s`` plus ``write_s_per_byte``. It is committed ``commit_s[i]`` later, where i is the
    last entry of ``commit_from_s`` not after the write, because the latency changes as members fail or slow down.
    """

    batch_timeout_s: float
    max_message_count: int
    preferred_max_bytes: int
    max_inflight_blocks: int = 5
    write_s: float = 0.0
    write_s_per_byte: float = 0.0
    commit_s: tuple[float, ...] = (0.0,)
    commit_from_s: tuple[float, ...] = (-np.inf,)

    def committed_s(self, written_s: float) -> float:
        """Return the commit time of a block that the leader finished writing at *written_s*."""
        return written_s + self.commit_s[max(bisect_right(self.commit_from_s, written_s) - 1, 0)]


@dataclass(frozen=True, slots=True, kw_only=True)
class Blocks:
    """For each block, its messages ``first`` to ``end`` - 1, and when it was cut, written and committed."""

    first: NDArray
    end: NDArray
    cut_s: NDArray
    written_s: NDArray
    committed_s: NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class BlockCutterState:
    """The state of the block cutter, carried from one call of ``cut_blocks`` to the next."""

    timer_s: float = np.inf  # when the running batch timer expires
    pending: bool = False  # whether the next message is pending already
    taking_from_s: float = -np.inf  # no message is accepted before this time
    log_free_s: float = -np.inf
    inflight_s: tuple[float, ...] = ()  # commit times of the latest blocks, oldest first


def cut_blocks(
    arrival_s: NDArray,
    sizes_bytes: NDArray,
    rules: BlockCutterRules,
    until_s: float,
    cutter: BlockCutterState | None = None,
) -> tuple[Blocks, BlockCutterState]:
    """Cut messages with sorted arrival times into blocks up to *until_s*. Return the blocks and the cutter's state.

    The rules are those of orderer/common/blockcutter and etcdraft/chain.go. The timer starts with the first pending
    message and is not restarted. A message larger than the preferred size gets its own block. One that would overflow
    the batch cuts it, and starts the next batch under the old timer. No message is accepted while the maximum number of
    blocks is in flight.
    """
    state = cutter or BlockCutterState()
    # Memoryviews index as fast as lists, and cost nothing for the many elements that are never read.
    arrivals: Any = arrival_s.astype(float).data
    sums: Any = np.concatenate([[0], np.cumsum(sizes_bytes)]).data
    timer, pending, floor = state.timer_s, state.pending, state.taking_from_s
    free, inflight = state.log_free_s, list(state.inflight_s)
    rows: list[tuple[int, int, float, float, float]] = []
    first, count = 0, len(arrivals)
    while first < count:
        end, cut, next_timer, next_pending = _next_cut(arrivals, sums, first, rules, timer, pending, floor)
        if cut > until_s:
            break
        timer, pending = next_timer, next_pending
        written = max(cut, free) + rules.write_s + rules.write_s_per_byte * (sums[end] - sums[first])
        committed = max(rules.committed_s(written), inflight[-1] if inflight else -np.inf)
        free = written
        inflight.append(committed)
        del inflight[: -rules.max_inflight_blocks]
        if len(inflight) == rules.max_inflight_blocks and inflight[0] > cut:
            floor = max(floor, inflight[0])
        if pending:
            arrivals[end] = cut  # it was accepted when it cut the previous batch
        rows.append((first, end, cut, written, committed))
        first = end
    columns = np.array(rows).reshape(-1, 5).T
    blocks = Blocks(
        first=columns[0].astype(np.int64),
        end=columns[1].astype(np.int64),
        cut_s=columns[2],
        written_s=columns[3],
        committed_s=columns[4],
    )
    return blocks, BlockCutterState(
        timer_s=timer, pending=pending, taking_from_s=floor, log_free_s=free, inflight_s=tuple(inflight)
    )


def _next_cut(
    arrivals: Sequence[float],
    sums: Sequence[float],
    first: int,
    rules: BlockCutterRules,
    timer: float,
    pending: bool,
    floor: float,
) -> tuple[int, float, float, bool]:
    """Return (end index, cut time, next timer, whether a message is pending) for the block that starts at *first*.

    *sums* are cumulative message sizes, and no message is accepted before the time *floor*.
    """
    taken = arrivals[first] if pending else max(arrivals[first], floor)
    full, max_bytes = first + rules.max_message_count, sums[first] + rules.preferred_max_bytes
    last = full if full < len(arrivals) else len(arrivals)  # upper bound on the end of the block
    fits = last if sums[last] <= max_bytes else bisect_right(sums, max_bytes, first, last) - 1  # earlier messages fit
    if fits == first:
        return first + 1, taken, np.inf, False
    timer = min(timer, taken + rules.batch_timeout_s)
    expiry = first + 1 if timer < floor else bisect_right(arrivals, timer, first + 1, last)
    if fits == expiry == full:
        return full, max(arrivals[full - 1], floor, taken), np.inf, False
    if fits < expiry:
        oversize = sums[fits + 1] - sums[fits] > rules.preferred_max_bytes
        return fits, max(arrivals[fits], floor, taken), np.inf if oversize else timer, True
    return expiry, timer, np.inf, False
