"""Sets of time intervals in whole milliseconds, for fast lookups of single timestamps."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

NEVER = 1 << 62


@dataclass(frozen=True, slots=True)
class IntervalSet:
    """Disjoint half-open intervals. *edges_ms* increases strictly and alternates between starts and ends."""

    edges_ms: tuple[int, ...] = ()

    def __contains__(self, time_ms: int) -> bool:
        return bisect_right(self.edges_ms, time_ms) % 2 == 1

    def edge_after(self, time_ms: int) -> int:
        """Return the first start or end after *time_ms*, or NEVER."""
        index = bisect_right(self.edges_ms, time_ms)
        return self.edges_ms[index] if index < len(self.edges_ms) else NEVER

    def between(self, begin_ms: int, end_ms: int) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each interval, clipped to the range from *begin_ms* to *end_ms*."""
        begin_ms = begin_ms if begin_ms in self else self.edge_after(begin_ms)
        while begin_ms < end_ms:
            edge_ms = self.edge_after(begin_ms)
            yield begin_ms, min(edge_ms, end_ms)
            begin_ms = self.edge_after(edge_ms)


def merge_intervals(intervals_ms: Iterable[tuple[int, int]]) -> IntervalSet:
    """Return the union of *intervals_ms*."""
    edges_ms: list[int] = []
    for begin_ms, end_ms in sorted(intervals_ms):
        if edges_ms and begin_ms <= edges_ms[-1]:
            edges_ms[-1] = max(edges_ms[-1], end_ms)
        elif begin_ms < end_ms:
            edges_ms += (begin_ms, end_ms)
    return IntervalSet(tuple(edges_ms))
