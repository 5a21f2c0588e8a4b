"""Processor sharing: all customers of a station are served at once, each at an equal share of its servers."""

from bisect import insort
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray


@dataclass(slots=True)
class ProcessorSharingStation:
    """The state of a processor-sharing station. Each customer is served at the rate ``min(1, servers / present)``.

    ``servers`` may be fractional, like a CPU limit. ``changes`` lists future (time, servers) pairs in order, and is
    consumed as time passes. ``virtual_s`` is the service that a customer present since time 0 would have received;
    customers leave in the order of their virtual finish time. Both clocks advance only at arrivals, departures and
    changes, so splitting a run does not alter any bit. ``noted_s`` records the total work done at each of ``marks``,
    a sorted list of times that is consumed likewise.
    """

    servers: float
    changes: list[tuple[float, float]] = field(default_factory=list)
    now_s: float = 0.0
    virtual_s: float = 0.0
    # (virtual finish time, ticket) of the customers present
    ends: list[tuple[float, int]] = field(default_factory=list)
    marks: list[float] = field(default_factory=list)
    done_s: float = 0.0
    noted_s: list[float] = field(default_factory=list)

    def advance(
        self, arrivals: NDArray, services: NDArray, tickets: NDArray, until_s: float = np.inf
    ) -> tuple[NDArray, NDArray]:
        """Admit sorted *arrivals*, and return the tickets and departure times of all who leave before *until_s*.

        All arrivals must be before *until_s*. This is an event loop that takes about a microsecond per customer.
        """
        departures: list[tuple[int, float]] = []
        for arrival, service, ticket in zip(arrivals.tolist(), services.tolist(), tickets.tolist(), strict=True):
            departures += self._departures(arrival)
            self._move(arrival)
            insort(self.ends, (self.virtual_s + service, ticket))
        departures += self._departures(until_s)
        leaving = np.array([ticket for ticket, _ in departures], np.int64)
        return leaving, np.array([time_s for _, time_s in departures], float)

    def _departures(self, before_s: float) -> list[tuple[int, float]]:
        departures: list[tuple[int, float]] = []
        while self.changes and self.changes[0][0] < before_s:
            changes_s, servers = self.changes.pop(0)
            departures += self._departures_at_rate(changes_s)
            self._move(changes_s)
            self.servers = servers
        return departures + self._departures_at_rate(before_s)

    def _departures_at_rate(self, before_s: float) -> list[tuple[int, float]]:
        """Remove and return the customers who leave before *before_s*, with the number of servers constant."""
        departures = []
        while self.ends:
            leaves_s = self.now_s + (self.ends[0][0] - self.virtual_s) / self._rate()
            if leaves_s >= before_s:
                break
            self._work(leaves_s)
            self.virtual_s, ticket = self.ends.pop(0)
            self.now_s = leaves_s
            departures.append((ticket, leaves_s))
        return departures

    def _work(self, to_s: float) -> None:
        """Account for the work done from now until *to_s*, with the set of customers constant."""
        busy = min(float(len(self.ends)), self.servers)
        while self.marks and self.marks[0] <= to_s:
            self.noted_s.append(self.done_s + (self.marks.pop(0) - self.now_s) * busy)
        self.done_s += (to_s - self.now_s) * busy

    def _move(self, to_s: float) -> None:
        self._work(to_s)
        self.virtual_s += (to_s - self.now_s) * self._rate()
        self.now_s = to_s

    def _rate(self) -> float:
        return min(1.0, self.servers / len(self.ends)) if self.ends else 1.0
