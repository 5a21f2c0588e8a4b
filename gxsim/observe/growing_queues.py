"""Queues that grow for as long as the load lasts: at which pod, and by how many requests a second."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from gxsim.observe.replica_sums import replica_sums, work_asked_s, work_done_s
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.traffic.capacity import LIMITS, limit_of
from gxsim.traffic.phases import PHASES
from gxsim.traffic.tally import VISITS, WAIT

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic

SIGMAS = 3.0  # by which a queue has to grow beyond the random walk of one that is just always busy
# Chosen: a pod at which requests wait for less than this part of the time that its backlog takes is behind a queue.
OWN_WAIT = 0.25

GROWING_QUEUES = TableSchema(
    "growing_queues",
    "Pods that are sent more than they serve up to the end of a stretch of the run, fastest growth first; rates are "
    "those of the second half of the stretch; the table is absent where there is none",
    (
        Column("step", str, "Step of a request path; `A > B`: the connections of A to B"),
        Column("pod", str, "Pod, or host of an edge, at which the requests wait"),
        Column("limit", str, f"What they wait for: {', '.join(LIMITS)}"),
        Column("phase", str, f"Phase of the run: {', '.join(PHASES)}"),
        Column("from_s", float, "When the stretch begins"),
        Column("to_s", float, "When it ends"),
        Column("offered_rate", float, "Visits per second that are sent to the pod"),
        Column("served_rate", float, "Visits per second that it serves"),
        Column("growth_rate", float, "Requests per second by which its queue grows"),
        Column("endless", bool, "Whether it grows before any fault or at the end of the run"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowingQueue:
    """The queue of a ``replica`` of a ``stop`` in the ``slots`` of one stretch; rates are visits per second."""

    stop: int
    replica: int
    slots: NDArray
    offered_rate: float
    served_rate: float
    endless: bool


def growing_queues(traffic: Traffic) -> list[GrowingQueue]:
    """The queues that grow up to the end of a stretch, fastest growth first."""
    queues, stretch = [], traffic.slots.stretch
    for index in np.unique(stretch).tolist():
        slots = np.flatnonzero(stretch == index)
        for number in range(len(traffic.plan.stops)):
            offered, served = _growth(traffic, number, slots)
            queues += [
                GrowingQueue(
                    stop=number,
                    replica=replica,
                    slots=slots,
                    offered_rate=float(offered[replica]),
                    served_rate=float(served[replica]),
                    endless=index in (stretch[0], stretch[-1]),
                )
                for replica in np.flatnonzero(offered > served).tolist()
            ]
    return sorted(queues, key=lambda queue: queue.served_rate - queue.offered_rate)


def _growth(traffic: Traffic, number: int, stretch: NDArray) -> tuple[NDArray, NDArray]:
    """(replicas,) visits per second offered and served in the second half of a *stretch*; equal if no queue grows."""
    scv, slots = traffic.plan.stops[number].station.scv, stretch[len(stretch) // 2 :]
    sums, alive_s = replica_sums(traffic, number, slots)
    visits, lasts_s = sums[VISITS], float(traffic.slots.lengths_s[slots].sum())
    excess = _excess(traffic, number, slots, stretch=stretch)
    grows = excess > SIGMAS * np.sqrt(visits * (1 + max(scv, 1.0)))
    if grows.any():
        grows &= _excess(traffic, number, slots[-max(1, len(slots) // 4) :], stretch=stretch) > 0
        grows &= (sums[WAIT] > OWN_WAIT * excess * lasts_s) & (alive_s > lasts_s / 2)
    return visits / lasts_s, (visits - excess * grows) / lasts_s


def _excess(traffic: Traffic, number: int, slots: NDArray, *, stretch: NDArray) -> NDArray:
    """(replicas,) visits of the requests sent in *slots* of a *stretch*, less those served in them.

    Requests that wait beyond the stretch hold servers as long as is usual in the next one, so its first requests
    tell how long that is within it.
    """
    holds = traffic.plan.stops[number].station.holds
    typical = stretch[: max(1, len(stretch) // 8)] if holds and stretch[-1] + 1 < len(traffic.slots.phase) else slots
    visits, typical_visits = (replica_sums(traffic, number, part)[0][VISITS] for part in (slots, typical))
    asked_s, done_s = work_asked_s(traffic, number, typical, holds), work_done_s(traffic, number, slots, holds)
    return visits - np.divide(typical_visits * done_s, asked_s, out=visits.copy(), where=asked_s > 0)


def growing_queue_table(traffic: Traffic, queues: Sequence[GrowingQueue]) -> Table:
    """One row for each of *queues*."""
    rows = []
    for queue in queues:
        stop, edges_s = traffic.plan.stops[queue.stop], traffic.slots.edges_s
        rows.append(
            {
                "step": stop.name,
                "pod": stop.name_of(queue.replica),
                "limit": limit_of(stop, queue.replica, float(edges_s[queue.slots[-1]])),
                "phase": PHASES[traffic.slots.phase[queue.slots[0]]],
                "from_s": float(edges_s[queue.slots[0]]),
                "to_s": float(edges_s[queue.slots[-1] + 1]),
                "offered_rate": queue.offered_rate,
                "served_rate": queue.served_rate,
                "growth_rate": queue.offered_rate - queue.served_rate,
                "endless": queue.endless,
            }
        )
    return GROWING_QUEUES.table(rows)


def in_endless_queues(traffic: Traffic, queues: Sequence[GrowingQueue]) -> NDArray:
    """(routes, populations, slots) requests that wait in an endless one of *queues*.

    A stop whose queue grows both before any fault and at the end of the run counts for all the time between. Paths
    with a patience have none: what waits so long is no answer.
    """
    tally, slots = traffic.tally, len(traffic.slots.phase)
    waiting = np.zeros((len(traffic.plan.routes), len(traffic.plan.entry), slots))
    for number in {queue.stop for queue in queues if queue.endless}:
        visits = tally.replicas[number][VISITS].reshape(-1, *waiting.shape[1:])
        grows = np.zeros((len(visits), 1, slots), bool)
        own = [queue for queue in queues if queue.stop == number and queue.endless]
        for queue in own:
            grows[queue.replica, :, queue.slots] = True
        if grows[..., 0].any() and grows[..., -1].any():
            grows |= grows.any(axis=2, keepdims=True) & ~grows.any(axis=0, keepdims=True)
        share = (visits * grows).sum(axis=0) / visits.sum(axis=0).clip(min=1.0)
        for index, route in enumerate(traffic.plan.routes):
            if number in route.stops and route.path.patience_s is None:
                reaching = tally.steps[index][route.stops.index(number)][VISITS].reshape(share.shape)
                waiting[index] = np.maximum(waiting[index], share * reaching)
    return waiting
