"""FIFO queueing stations that change capacity, pause or crash.

At a disruption, the customers in service are those with ``start <= time < departure``. Waiting customers keep their
order. *work* says what happens to those in service:

``finished``   they complete, even if servers are removed
``resumed``    they stop, and later continue with their remaining time, ahead of the queue
``restarted``  they stop, and later start over, ahead of the queue
``lost``       they leave unserved, and so do the waiting ones unless *keeps_queue* is set
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.choices import FINISHED, LOST, RESUMED
from gxsim.util.kernels.queueing import fifo, idle_servers, state_after


@dataclass(frozen=True, slots=True, kw_only=True)
class StationDisruption:
    """From *time_s* on the station has *servers*. No service starts before *until_s*, if that is given."""

    time_s: float
    servers: int
    until_s: float | None = None
    work: str = FINISHED
    keeps_queue: bool = True


@dataclass(frozen=True, slots=True)
class Visits:
    """For each customer, its last start, its departure and its first start (``begun``); NaN if it was not served."""

    starts: NDArray
    departures: NDArray
    begun: NDArray


CUSTOMER = np.dtype([("ident", np.int64), ("lost", bool), *((name, float) for name in (
    "arrival", "service", "left", "start", "begun", "departure"
))])  # fmt: skip


def make_customers(idents: NDArray, arrivals: NDArray, services: NDArray) -> NDArray:
    """Build CUSTOMER records that have not started yet. Their field ``left`` is the remaining service time."""
    records = np.zeros(len(idents), CUSTOMER)
    records["ident"], records["arrival"], records["service"], records["left"] = idents, arrivals, services, services
    for name in ("start", "begun", "departure"):
        records[name] = np.nan
    return records


@dataclass(slots=True)
class DisruptedStation:
    """The state of a station, with its future *changes* in time order. Results do not depend on how time is split.

    ``free`` has the sorted times at which the servers become free. ``waiting`` (in queue order) and ``serving`` are
    CUSTOMER records.
    """

    free: NDArray
    changes: list[StationDisruption]
    waiting: NDArray = field(default_factory=lambda: np.zeros(0, CUSTOMER))
    serving: NDArray = field(default_factory=lambda: np.zeros(0, CUSTOMER))

    def advance(self, arriving: NDArray, until_s: float = np.inf) -> NDArray:
        """Advance to *until_s*, and return the customers that leave before it.

        *arriving* is sorted and before it too.
        """
        gone = []
        while self.changes and self.changes[0].time_s < until_s:
            change = self.changes.pop(0)
            upto = int(np.searchsorted(arriving["arrival"], change.time_s, side="left"))
            self._serve(arriving[:upto], change.time_s, side="right")
            arriving = arriving[upto:]
            done = self.serving["departure"] <= change.time_s
            gone.append(self.serving[done])
            self.serving = self.serving[~done]
            gone.append(self._change(change))
        self._serve(arriving, until_s, side="left")
        done = self.serving["departure"] < until_s
        gone.append(self.serving[done])
        self.serving = self.serving[~done]
        return np.concatenate(gone)

    def _serve(self, arriving: NDArray, end_s: float, *, side: Literal["left", "right"]) -> None:
        """Start the customers that get a server by *end_s*, and queue the others."""
        queue = np.concatenate([self.waiting, arriving])
        begun = 0
        if len(self.free):
            starts, _ = fifo(queue["arrival"], queue["left"], self.free)
            begun = int(np.searchsorted(starts, end_s, side=side))  # starts are sorted
        served = queue[:begun]
        if begun:
            served["start"] = starts[:begun]
            served["begun"] = np.fmin(served["begun"], starts[:begun])
            served["departure"] = starts[:begun] + served["left"]
            self.free = state_after(self.free, served["departure"])
        self.waiting, self.serving = queue[begun:], np.concatenate([self.serving, served])

    def _change(self, change: StationDisruption) -> NDArray:
        """Apply *change*, and return the customers that it drops."""
        until_s = change.time_s if change.until_s is None else change.until_s
        if change.work == FINISHED:
            self.free = np.maximum(_resized(self.free, change.servers, until_s), until_s)
            return self.serving[:0]
        stopped, self.serving = self.serving, self.serving[:0]
        self.free = np.full(change.servers, until_s)
        if change.work == LOST:
            return self._lose(stopped, change)
        if change.work == RESUMED:
            stopped["left"] = stopped["departure"] - change.time_s
        stopped["departure"] = np.nan
        first = np.lexsort((stopped["ident"], stopped["arrival"]))
        self.waiting = np.concatenate([stopped[first], self.waiting])
        return self.serving[:0]

    def _lose(self, stopped: NDArray, change: StationDisruption) -> NDArray:
        lost = stopped if change.keeps_queue else np.concatenate([stopped, self.waiting])
        if not change.keeps_queue:
            self.waiting = self.waiting[:0]
        lost["lost"], lost["departure"] = True, change.time_s
        return lost


def fifo_disrupted(
    arrivals: NDArray, services: NDArray, servers: int, disruptions: Sequence[StationDisruption] = ()
) -> Visits:
    """Simulate a FIFO station with *servers* through *disruptions*, which are in time order."""
    station = DisruptedStation(idle_servers(servers), list(disruptions))
    records = station.advance(make_customers(np.arange(len(arrivals)), arrivals, services))
    visits = Visits(*(np.full(len(arrivals), np.nan) for _ in range(3)))
    served = records[~records["lost"]]
    for column, name in ((visits.starts, "start"), (visits.departures, "departure"), (visits.begun, "begun")):
        column[served["ident"]] = served[name]
    return visits


def _resized(free: NDArray, servers: int, now: float) -> NDArray:
    """Return the free times for a new number of *servers*.

    Added ones are free *now*, and the earliest free go first.
    """
    if servers >= len(free):
        return np.sort(np.concatenate([free, np.full(servers - len(free), now)]))
    return free[len(free) - servers :]
