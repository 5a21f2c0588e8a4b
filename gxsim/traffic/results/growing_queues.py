"""Queues that grow for as long as the load lasts: at which pod, and by how many requests a second."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.request_paths import USER
from gxsim.traffic.capacity import LIMITS, is_sticky, limit_of
from gxsim.traffic.results.overloads import BRIEF_S, FULL_LOAD, Overloads
from gxsim.traffic.results.replica_sums import replica_sums, work_asked_s, work_done_s
from gxsim.traffic.topology.phases import PHASES
from gxsim.traffic.topology.routes import Plan, Route
from gxsim.traffic.vectorized.tally import VISITS, WAIT

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic

SIGMAS = 3.0  # by which a queue has to grow beyond the random walk of one that is just always busy
# Chosen: a pod at which requests wait for less than this part of the time that its backlog takes is behind a queue.
OWN_WAIT = 0.25

GROWING_QUEUES = TableSchema(
    "growing_queues",
    "Pods that receive more requests than they serve at the end of an interval, fastest growth first. Rates cover "
    "the second half of the interval; a steep change in load starts a new interval. The table is absent "
    "if no queue grows",
    (
        Column("step", str, "Step of a request path; `A > B`: the connections of A to B"),
        Column("pod", str, "Pod, or host of an edge, at which the requests wait"),
        Column("limit", str, f"What they wait for: {', '.join(LIMITS)}"),
        Column("phase", str, f"Phase of the run: {', '.join(PHASES)}"),
        Column("from_s", float, "Start of the interval"),
        Column("to_s", float, "End of the interval"),
        Column("offered_rate", float, "Visits per second that are sent to the pod"),
        Column("served_rate", float, "Visits per second that it serves"),
        Column("growth_rate", float, "Growth of the queue in requests per second"),
        Column("endless", bool, "Whether it grows at the end of the run, or from the start until the step fails"),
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


def growing_queues(overloads: Overloads) -> list[GrowingQueue]:
    """The queues that grow up to the end of a stretch, fastest growth first.

    Those are the queues whose stated load is at or above what their pods serve, and those that are seen to grow where
    the stated load does not tell all.
    """
    traffic = overloads.traffic
    stretch, queues = traffic.slots.stretch, list[GrowingQueue]()
    for index in np.unique(stretch).tolist():
        queues += _in_stretch(overloads, _lasting(traffic, np.flatnonzero(stretch == index)))
    at_end = {queue.stop for queue in queues if queue.endless}
    last = np.flatnonzero(stretch == stretch[-1])
    for position, queue in enumerate(queues):
        if queue.slots[0] == 0 and (queue.stop in at_end or not replica_sums(traffic, queue.stop, last)[0].any()):
            queues[position] = replace(queue, endless=True)
    return sorted(queues, key=lambda queue: queue.served_rate - queue.offered_rate)


def _lasting(traffic: Traffic, stretch: NDArray) -> NDArray:
    """The slots of a *stretch* since the last steep change of the load that is not just before its end."""
    edges_s, steep_s = traffic.slots.edges_s, traffic.load.steep_s
    since_s = steep_s[steep_s <= edges_s[stretch[-1] + 1] - BRIEF_S].max(initial=0.0)
    return stretch[edges_s[stretch + 1] > since_s]


def _last_part(traffic: Traffic, slots: NDArray, share: float) -> NDArray:
    """Those of *slots* that have the last *share* of their time; at least one."""
    lengths_s = traffic.slots.lengths_s[slots]
    to_end_s = lengths_s[::-1].cumsum()[::-1] - lengths_s / 2
    return slots[-max(1, int((to_end_s <= (share + 1e-9) * lengths_s.sum()).sum())) :]


def _in_stretch(overloads: Overloads, slots: NDArray) -> Iterator[GrowingQueue]:
    traffic, plan = overloads.traffic, overloads.traffic.plan
    half, growing = _last_part(traffic, slots, 1 / 2), set[int]()
    is_stated = not plan.feeds_back and not plan.degradations and not any(stop.station.changes for stop in plan.stops)
    for number in plan.order or range(len(plan.stops)):
        offered, served = _growth(traffic, number, slots)
        utilisation, visits = overloads.means(number, half)
        is_over = _is_over(overloads, number, slots) & (not _is_bounded(plan, number, growing))
        grows = is_over | ((offered > served) & (not is_stated or is_sticky(plan.stops[number])))
        by_load = is_over & (is_stated | (offered <= served))
        offered[by_load], served[by_load] = visits[by_load], visits[by_load] / np.maximum(utilisation[by_load], 1.0)
        growing |= {number} if grows.any() else set()
        for replica in np.flatnonzero(grows).tolist():
            yield GrowingQueue(
                stop=number,
                replica=replica,
                slots=slots,
                offered_rate=float(offered[replica]),
                served_rate=float(served[replica]),
                endless=int(slots[-1]) + 1 == len(traffic.slots.phase),
            )


def _is_over(overloads: Overloads, number: int, slots: NDArray) -> NDArray:
    """(replicas,) whether the stated load is at or above what each serves up to the end of *slots*, and does come."""
    traffic = overloads.traffic
    half, quarter = _last_part(traffic, slots, 1 / 2), _last_part(traffic, slots, 1 / 4)
    (utilisation, visits), (at_end, _) = overloads.means(number, half), overloads.means(number, quarter)
    stated = visits * traffic.slots.lengths_s[half].sum()
    does_come = replica_sums(traffic, number, half)[0][VISITS] >= stated - (SIGMAS + 1) * np.sqrt(stated)
    return (utilisation >= FULL_LOAD) & (at_end >= FULL_LOAD) & does_come


def _is_bounded(plan: Plan, number: int, growing: set[int]) -> bool:
    """Whether a stop refuses visits, or all its calls wait in threads or pools that do, or that are *growing*."""

    def is_held_back(route: Route, step: int) -> bool:
        callers = (route.stops[caller] for caller in route.back_to(step, USER)[1:])
        return any(plan.stops[one].station.holds and (plan.stops[one].is_bounded or one in growing) for one in callers)

    calls = ((route, step) for route in plan.routes for step, stop in enumerate(route.stops) if stop == number)
    return plan.stops[number].is_bounded or all(is_held_back(*call) for call in calls)


def _growth(traffic: Traffic, number: int, stretch: NDArray) -> tuple[NDArray, NDArray]:
    """(replicas,) visits per second offered and served in the second half of a *stretch*; equal if no queue grows."""
    scv, slots = traffic.plan.stops[number].station.scv, _last_part(traffic, stretch, 1 / 2)
    sums, alive_s = replica_sums(traffic, number, slots)
    visits, lasts_s = sums[VISITS], float(traffic.slots.lengths_s[slots].sum())
    excess = _excess(traffic, number, slots, stretch=stretch)
    grows = excess > SIGMAS * np.sqrt(visits * (1 + max(scv, 1.0)))
    if grows.any():
        grows &= _excess(traffic, number, _last_part(traffic, slots, 1 / 4), stretch=stretch) > 0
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
