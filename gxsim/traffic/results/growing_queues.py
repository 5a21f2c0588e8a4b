"""Detect queues that grow without bound, and measure their growth.

Percentiles of such a queue reflect the length of the run rather than the cluster, so reports do not show them.
"""

import copy
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.call_tree import USER, is_awaited_by_user
from gxsim.traffic.capacity import LIMITS, is_sticky, limiting_resource
from gxsim.traffic.results.overloads import BRIEF_S, FULL_LOAD, Overloads
from gxsim.traffic.results.replica_sums import replica_sums, work_done_s, work_offered_s
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.phases import PHASES
from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan
from gxsim.traffic.vectorized.tally import VISITS, WAIT

SIGMAS = 3.0  # standard deviations by which growth must exceed the random walk of a queue at exactly 100% load
# Assumed: if requests wait at a pod for less than this share of its apparent backlog, the real queue is upstream.
MIN_LOCAL_WAIT_SHARE = 0.25


class GrowingQueueRow(Row, frozen=True):
    """Pods that receive more requests than they serve at the end of an interval, fastest growth first. Rates cover
    the second half of the interval; a steep change in load starts a new interval. The table is absent if no queue
    grows.
    """

    step: Annotated[str, "Step of a request path; `A > B`: the connections of A to B"]
    pod: Annotated[str, "Pod, or host of an edge, at which the requests wait"]
    limit: Annotated[str, f"What they wait for: {', '.join(LIMITS)}"]
    phase: Annotated[str, f"Phase of the run: {', '.join(PHASES)}"]
    from_s: Annotated[float, "Start of the interval"]
    to_s: Annotated[float, "End of the interval"]
    offered_rate: Annotated[float, "Visits per second that are sent to the pod"]
    served_rate: Annotated[float | None, "Visits per second that it serves"]
    growth_rate: Annotated[float | None, "Growth of the queue in requests per second"]
    endless: Annotated[bool, "Whether it grows at the end of the run, or from the start until the step fails"]

    def without_capacity(self) -> GrowingQueueRow:
        return copy.replace(self, served_rate=None, growth_rate=None)


GROWING_QUEUES = TableSchema.of(GrowingQueueRow, "growing_queues", given_by=("gxsim run", "gxsim paths"))


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowingQueue:
    """A queue that grows at one pod during the reporting intervals ``slots``. Rates are calls per second.

    ``stop`` is the index of the Service, edge proxy or connection pool, and ``replica`` is the index of its pod.
    """

    stop: int
    replica: int
    slots: NDArray
    offered_rate: float
    served_rate: float
    endless: bool
    is_cpu_bound: bool

    @property
    def excess_share(self) -> float:
        """The share of the calls that the pod cannot serve. It is above 0 even at exactly full load."""
        return max(1 - self.served_rate / self.offered_rate, 1 - FULL_LOAD)


def find_growing_queues(overloads: Overloads) -> list[GrowingQueue]:
    """Find the pod queues that still grow at the end of a period of unchanged conditions, fastest growth first.

    A queue grows if its configured load is at or above capacity. Where the configured load is not conclusive, observed
    growth also counts.
    """
    traffic = overloads.traffic
    stretch, queues = traffic.slots.stretch, list[GrowingQueue]()
    for index in np.unique(stretch).tolist():
        queues += _find_in_stretch(overloads, _steady_load_slots(traffic, np.flatnonzero(stretch == index)))
    at_end = {queue.stop for queue in queues if queue.endless}
    last = np.flatnonzero(stretch == stretch[-1])
    for position, queue in enumerate(queues):
        if queue.slots[0] == 0 and (queue.stop in at_end or not replica_sums(traffic, queue.stop, last)[0].any()):
            queues[position] = replace(queue, endless=True)
    return sorted(queues, key=lambda queue: queue.served_rate - queue.offered_rate)


def _steady_load_slots(traffic: Traffic, stretch: NDArray) -> NDArray:
    """Return the indices of the reporting intervals since the last steep load change in the period *stretch*.

    The period is one in which the cluster's condition does not change. Load changes just before its end are ignored.
    """
    edges_s, steep_s = traffic.slots.edges_s, traffic.load.steep_s
    since_s = steep_s[steep_s <= edges_s[stretch[-1] + 1] - BRIEF_S].max(initial=0.0)
    return stretch[edges_s[stretch + 1] > since_s]


def _last_part(traffic: Traffic, slots: NDArray, share: float) -> NDArray:
    """Return the last reporting intervals in *slots* that cover the fraction *share* of their time; at least one."""
    lengths_s = traffic.slots.lengths_s[slots]
    to_end_s = lengths_s[::-1].cumsum()[::-1] - lengths_s / 2
    return slots[-max(1, int((to_end_s <= (share + 1e-9) * lengths_s.sum()).sum())) :]


def _find_in_stretch(overloads: Overloads, slots: NDArray) -> Iterator[GrowingQueue]:
    """Yield the queues that grow during *slots*, the indices of consecutive reporting intervals with steady load."""
    traffic, plan = overloads.traffic, overloads.traffic.plan
    half, growing = _last_part(traffic, slots, 1 / 2), set[int]()
    is_analytic = (
        not plan.has_feedback and not plan.degradations and not any(stop.station.changes for stop in plan.stops)
    )
    for stop_index in plan.order or range(len(plan.stops)):
        offered, served = _observed_rates(traffic, stop_index, slots)
        utilisation, visits = overloads.mean_load(stop_index, half)
        is_overloaded = _is_overloaded(overloads, stop_index, slots) & (not _is_bounded(plan, stop_index, growing))
        grows = is_overloaded | ((offered > served) & (not is_analytic or is_sticky(plan.stops[stop_index])))
        # In a sample, calls that queued upstream arrive after its end, which distorts the observed growth.
        is_distorted = traffic.simulated_share[half].min() < 1 and not plan.stops[stop_index].station.holds
        by_load = is_overloaded & (is_analytic | is_distorted | (offered <= served))
        offered[by_load], served[by_load] = visits[by_load], visits[by_load] / np.maximum(utilisation[by_load], 1.0)
        if grows.any():
            growing.add(stop_index)
        for replica in np.flatnonzero(grows).tolist():
            yield GrowingQueue(
                stop=stop_index,
                replica=replica,
                slots=slots,
                offered_rate=float(offered[replica]),
                served_rate=float(served[replica]),
                endless=int(slots[-1]) + 1 == len(traffic.slots.phase),
                is_cpu_bound=overloads.is_cpu_bound(stop_index, replica, int(slots[-1])),
            )


def _is_overloaded(overloads: Overloads, stop_index: int, slots: NDArray) -> NDArray:
    """Return a mask of the pods of one Service or pool whose configured load saturates them and really arrives.

    The overload must last to the end of the reporting intervals *slots*. *stop_index* indexes ``plan.stops``.
    """
    traffic = overloads.traffic
    half, quarter = _last_part(traffic, slots, 1 / 2), _last_part(traffic, slots, 1 / 4)
    (utilisation, visits), (at_end, _) = overloads.mean_load(stop_index, half), overloads.mean_load(stop_index, quarter)
    expected = visits * traffic.slots.lengths_s[half].sum()
    noise = np.sqrt(expected / traffic.simulated_share[half].min())
    arrives = replica_sums(traffic, stop_index, half)[0][VISITS] >= expected - (SIGMAS + 1) * noise
    return (utilisation >= FULL_LOAD) & (at_end >= FULL_LOAD) & arrives


def _is_bounded(plan: TrafficPlan, stop_index: int, growing: set[int]) -> bool:
    """Return True if the queues of the Service or pool ``plan.stops[stop_index]`` cannot grow without bound.

    That is so if it rejects calls, or if all its callers are throttled. A caller is throttled if it holds a thread or
    pooled connection whose own queue is bounded or whose index is in *growing*.
    """

    def is_throttled(route: RequestRoute, step: int) -> bool:
        callers = (route.stops[caller] for caller in route.return_path(step, USER)[1:])
        return is_awaited_by_user(route.calls, step) and any(
            plan.stops[index].station.holds and (plan.stops[index].is_bounded or index in growing) for index in callers
        )

    calls = ((route, step) for route in plan.routes for step, stop in enumerate(route.stops) if stop == stop_index)
    return plan.stops[stop_index].is_bounded or all(is_throttled(*call) for call in calls)


def _observed_rates(traffic: Traffic, stop_index: int, stretch: NDArray) -> tuple[NDArray, NDArray]:
    """Return the calls per second that each pod of one Service or pool receives, and those that it serves.

    Both are measured in the second half of the reporting intervals *stretch*. They are equal unless the queue grows
    significantly. *stop_index* indexes ``plan.stops``.
    """
    scv, slots = traffic.plan.stops[stop_index].station.scv, _last_part(traffic, stretch, 1 / 2)
    sums, alive_s = replica_sums(traffic, stop_index, slots)
    visits, lasts_s = sums[VISITS], float(traffic.slots.lengths_s[slots].sum())
    excess = _unserved_visits(traffic, stop_index, slots, stretch=stretch)
    grows = excess > SIGMAS * np.sqrt(visits * (1 + max(scv, 1.0)))
    if grows.any():
        grows &= _unserved_visits(traffic, stop_index, _last_part(traffic, slots, 1 / 4), stretch=stretch) > 0
        grows &= (sums[WAIT] > MIN_LOCAL_WAIT_SHARE * excess * lasts_s) & (alive_s > lasts_s / 2)
    return visits / lasts_s, (visits - excess * grows) / lasts_s


def _unserved_visits(traffic: Traffic, stop_index: int, slots: NDArray, *, stretch: NDArray) -> NDArray:
    """Return by how many calls the queue of each pod of one Service or pool grows in the reporting intervals *slots*.

    *slots* are part of *stretch*, a period of unchanged conditions. Requests that wait beyond it hold threads for as
    long as is typical of the next period. The holding time is therefore estimated from its first requests.
    """
    holds = traffic.plan.stops[stop_index].station.holds
    typical = stretch[: max(1, len(stretch) // 8)] if holds and stretch[-1] + 1 < len(traffic.slots.phase) else slots
    visits, typical_visits = (replica_sums(traffic, stop_index, part)[0][VISITS] for part in (slots, typical))
    offered_s = work_offered_s(traffic, stop_index, typical, holds)
    done_s = work_done_s(traffic, stop_index, slots, holds)
    return visits - np.divide(typical_visits * done_s, offered_s, out=visits.copy(), where=offered_s > 0)


def growing_queue_table(traffic: Traffic, queues: Sequence[GrowingQueue]) -> Table[GrowingQueueRow]:
    """Build the ``growing_queues`` table, with one row for each of *queues*."""
    rows = []
    for queue in queues:
        stop, edges_s = traffic.plan.stops[queue.stop], traffic.slots.edges_s
        rows.append(
            GrowingQueueRow(
                step=stop.name,
                pod=stop.replica_name(queue.replica),
                limit=limiting_resource(
                    stop, queue.replica, float(edges_s[queue.slots[-1]]), is_cpu_bound=queue.is_cpu_bound
                ),
                phase=PHASES[traffic.slots.phase[queue.slots[0]]],
                from_s=float(edges_s[queue.slots[0]]),
                to_s=float(edges_s[queue.slots[-1] + 1]),
                offered_rate=queue.offered_rate,
                served_rate=queue.served_rate,
                growth_rate=queue.offered_rate - queue.served_rate,
                endless=queue.endless,
            )
        )
    return GROWING_QUEUES.build(rows)


def count_in_endless_queues(traffic: Traffic, queues: Sequence[GrowingQueue]) -> NDArray:
    """Estimate how many requests wait in the endlessly growing *queues*, by path, population and reporting interval.

    Paths with a ``patience`` count none, because their users give up instead.
    """
    waiting = _count_requests(traffic, queues, lambda queue: 1.0)
    waiting[[route.path.patience_s is not None for route in traffic.plan.routes]] = 0.0
    return waiting


def count_excess_requests(traffic: Traffic, queues: Sequence[GrowingQueue]) -> NDArray:
    """Estimate how many requests the endlessly growing *queues* cannot serve, by path, population and interval.

    The simulation serves them in the end, but only because the load stops at the horizon.
    """
    return _count_requests(traffic, queues, lambda queue: queue.excess_share)


def _count_requests(
    traffic: Traffic, queues: Sequence[GrowingQueue], counted_share: Callable[[GrowingQueue], float]
) -> NDArray:
    """Count a share of the requests that reach each endless queue, as (paths, populations, reporting intervals).

    If a queue grows both before any fault and at the end of the run, the time between counts too.
    """
    tally, slots = traffic.tally, len(traffic.slots.phase)
    waiting = np.zeros((len(traffic.plan.routes), len(traffic.plan.entry), slots))
    for stop_index in {queue.stop for queue in queues if queue.endless}:
        visits = tally.replicas[stop_index][VISITS].reshape(-1, *waiting.shape[1:])
        grows = np.zeros((len(visits), 1, slots))
        stop_queues = [queue for queue in queues if queue.stop == stop_index and queue.endless]
        for queue in stop_queues:
            grows[queue.replica, :, queue.slots] = counted_share(queue)
        if grows[..., 0].any() and grows[..., -1].any():
            grows = np.where(grows.any(axis=0, keepdims=True), grows, grows.max(axis=2, keepdims=True))
        share = (visits * grows).sum(axis=0) / visits.sum(axis=0).clip(min=1.0)
        for index, route in enumerate(traffic.plan.routes):
            steps = (step for step, stop in enumerate(route.stops) if stop == stop_index)
            if awaited := [step for step in steps if is_awaited_by_user(route.calls, step)]:
                reaching = tally.steps[index][awaited, VISITS].max(axis=0).reshape(share.shape)
                requests = np.minimum(reaching, tally.sent[index].reshape(share.shape))  # a call may be repeated
                waiting[index] = np.maximum(waiting[index], share * requests)
    return waiting
