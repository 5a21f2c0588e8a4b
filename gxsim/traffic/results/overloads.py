"""Find when a step receives more than its busiest pod can serve, why, and until when its queue lasts."""

import copy
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.call_tree import is_awaited_by_user
from gxsim.traffic.capacity import (
    CORES,
    LIMITS,
    RESOURCES,
    WORKERS,
    MeasuredLoad,
    demand_by_route,
    is_sticky,
    limiting_resource,
)
from gxsim.traffic.results.assumed_steps import is_limit_assumed
from gxsim.traffic.results.replica_sums import cpu_by_slot_s, replica_sums, work_done_by_slot_s
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.configured_load import BURST, PROFILE, TRACE
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan
from gxsim.traffic.vectorized.tally import RATE_LIMITED, VISITS
from gxsim.util.kernels.intervals import at, runs

START, LESS_CAPACITY, RETRIES = "start", "less capacity", "retries"
LOAD_FALLS, MORE_CAPACITY = "less load", "more capacity"
FULL_LOAD = 1 - 1e-9  # utilisation
SATURATED = 0.97  # assumed: above this utilisation, waiting times reflect the load rather than the pod
BUSY = 0.5  # assumed: a slot in which no pod reaches this utilisation has no overload
MIN_RETRY_FACTOR, SIGMAS = 1.2, 4.0  # assumed: retries must multiply calls by this factor, and beyond random variation
BRIEF_S = 10.0  # assumed: shorter overloads, and shorter gaps between them, are insignificant


@dataclass(frozen=True, slots=True, kw_only=True)
class OfferedLoad:
    """The load on the pods of one Service, edge proxy or connection pool, as (times, pods) arrays.

    ``visits`` are calls per second. ``work`` counts the busy workers and ``servers`` the available ones, or the cores
    where a pod ``is_cpu_bound``. If earlier steps are saturated, only the share ``reaching`` (times,) arrives.
    """

    visits: NDArray
    work: NDArray
    servers: NDArray
    is_cpu_bound: NDArray
    reaching: NDArray

    @property
    def utilisation(self) -> NDArray:
        """The busy share of each pod's threads or cores, as (times, pods). It is 0 for a pod that has none."""
        return np.divide(self.work, self.servers, out=np.zeros(self.work.shape), where=self.servers > 0)


def offered_loads(
    plan: TrafficPlan, times_s: NDArray, rates: NDArray, visits: Mapping[int, NDArray]
) -> list[OfferedLoad]:
    """Return the load on each Service, edge proxy and connection pool at *times_s*.

    *rates* are requests per second as (times, paths, populations). Endpoints must not change between *times_s*.
    *visits* holds measured calls per pod, as in ``MeasuredLoad``. Threads and connections are assumed to be held
    without downstream queueing.
    """
    shapes = [(len(times_s), len(stop.endpoints.replicas.node)) for stop in plan.stops]
    sent = [np.zeros(shape) for shape in shapes]
    work: list[dict[int, NDArray]] = [{} for _ in shapes]  # by stop and route
    edges = np.array([users.edge for users in plan.model.populations])
    for same_edge in (edges == edge for edge in np.unique(edges)):
        demands = demand_by_route(plan, MeasuredLoad(rates=same_edge.astype(float), visits=visits), float(times_s[0]))
        for route, stop_index, per_request, per_request_s in demands:
            rate = rates[:, route, same_edge].sum(axis=1, keepdims=True)
            sent[stop_index] += rate * per_request
            work[stop_index][route] = work[stop_index].get(route, 0.0) + rate * per_request_s[:, None]
    loads, passing = {}, np.ones((len(plan.routes), len(times_s), 1))
    for stop_index in plan.order or range(len(plan.stops)):
        stop = plan.stops[stop_index]
        workers, cores = _servers(stop, times_s), stop.cores_at(times_s)
        needed = sum(work[stop_index].values(), np.zeros((len(RESOURCES), *shapes[stop_index])))
        is_cpu_bound = needed[CORES] / cores > _share(needed[WORKERS], workers)
        servers = np.where(is_cpu_bound, cores, workers)
        by_route = {
            route: np.where(is_cpu_bound, both[CORES], both[WORKERS]) for route, both in work[stop_index].items()
        }
        total = sum(by_route.values(), np.zeros(shapes[stop_index]))
        arriving = sum(
            (route_work * passing[route] for route, route_work in by_route.items()), np.zeros(shapes[stop_index])
        )
        reaching = _share(arriving.sum(axis=1), total.sum(axis=1))
        loads[stop_index] = OfferedLoad(
            visits=sent[stop_index], work=total, servers=servers, is_cpu_bound=is_cpu_bound, reaching=reaching
        )
        served = np.minimum(1.0, _share(servers, arriving))
        for route, route_work in by_route.items():
            if is_awaited_by_user(plan.routes[route].calls, plan.routes[route].stops.index(stop_index)):
                passing[route, :, 0] *= _share((route_work * served).sum(axis=1), route_work.sum(axis=1))
    return [loads[stop_index] for stop_index in range(len(plan.stops))]


def _share(part: NDArray, total: NDArray) -> NDArray:
    """Divide *part* by *total*, giving 1 where the total is 0."""
    return np.divide(part, total, out=np.ones(total.shape), where=total > 0)


def _servers(stop: RouteStop, times_s: NDArray) -> NDArray:
    """Return the workers or connections of the Service or pool *stop* as a (times, pods) array.

    They are inf if scheduled ``changes`` in the Model set them.
    """
    servers = np.tile(stop.initial_servers, (len(times_s), 1))
    if any(change.servers is not None for change in stop.station.changes):
        return np.full(servers.shape, np.inf)
    for replica, schedule in enumerate(stop.server_schedules or ()):
        when_s, counts = np.array(schedule, float).reshape(-1, 2).T
        servers[:, replica] = at(when_s, counts, times_s)
    return servers


class StepOverloadRow(Row, frozen=True):
    """Intervals in which the configured load, with or without retries, saturates the busiest pod of a step. Values
    are for the worst moment, and rates cover all paths; absent if there is no overload.
    """

    step: Annotated[str, "Step of a request path; `A > B`: the connections of A to B"]
    from_s: Annotated[float, "Start of the overload"]
    to_s: Annotated[float, "End of the overload"]
    busy_until_s: Annotated[float, "When the pods have worked off their queues"]
    cause: Annotated[str, f"Cause: {', '.join((START, BURST, PROFILE, TRACE, LESS_CAPACITY, RETRIES))}"]
    population: Annotated[str | None, "Population whose rate rose most; empty: none rose"]
    ended_by: Annotated[str | None, f"{LOAD_FALLS} or {MORE_CAPACITY}; empty: it lasts to the end of the run"]
    offered_rate: Annotated[float, "Requests per second that users send, excluding retries and closed-loop users"]
    retried_rate: Annotated[float | None, "Requests per second including retries, if those are the cause"]
    saturation_rate: Annotated[float | None, "Requests per second that saturate the busiest pod"]
    pods: Annotated[int, "Pods that receive requests"]
    pods_at_start: Annotated[int, "Pods that received requests at the start of the run"]
    pod: Annotated[str, "Most loaded pod or edge host"]
    node: Annotated[str, "Node of that pod"]
    limit: Annotated[str, f"Limiting resource: {', '.join(LIMITS)}"]
    pod_servers: Annotated[float | None, "Servers, cores or connections of that pod"]
    taken_s: Annotated[float | None, "Mean time that a call holds one of them"]
    bounded: Annotated[bool, "Whether the pod rejects requests that exceed its queue length or timeout"]
    assumed: Annotated[bool, "Whether the limit is a placeholder; its capacity is then empty"]

    def without_capacity(self) -> StepOverloadRow:
        return copy.replace(self, saturation_rate=None, pod_servers=None, taken_s=None)


OVERLOADS = TableSchema.of(StepOverloadRow, "overloads", given_by=("gxsim run", "gxsim paths"))


class Overloads:
    """The configured load on each Service, edge proxy and connection pool over time.

    Time is divided into pieces within which no reporting interval, rate or endpoint changes. ``edges_s`` (pieces + 1,)
    bounds the pieces, and ``slot`` is the reporting interval of each. ``loads`` is keyed by index into ``plan.stops``,
    and is 0 in periods without a busy pod. ``busy`` holds the simulated (pods, intervals) utilisation of each.
    """

    def __init__(self, traffic: Traffic):
        self.traffic, slots, stops = traffic, traffic.slots, traffic.plan.stops
        self.changes_s = traffic.plan.changes_s
        edges_s = np.unique(np.concatenate([slots.edges_s, traffic.load.times_s, self.changes_s]))
        self.edges_s = edges_s[(edges_s >= 0) & (edges_s <= traffic.horizon_s)]
        self.lengths_s = np.diff(self.edges_s)
        self.slot = np.searchsorted(slots.edges_s, self.edges_s[:-1], side="right") - 1
        self.rates = traffic.load.at(self.edges_s[:-1])
        self.busy = [utilisation_by_slot(traffic, stop_index) for stop_index in range(len(stops))]
        self.loads = self._compute_loads()

    def table(self) -> Table[StepOverloadRow]:
        """Build the ``overloads`` table, in order of time."""
        rows = [row for stop_index in self.loads for row in self._rows(stop_index)]
        return OVERLOADS.build(sorted(rows, key=lambda row: row.from_s))

    def mean_load(self, stop_index: int, slots: NDArray) -> tuple[NDArray, NDArray]:
        """Return the mean utilisation and calls per second that the configured load gives each pod of a Service or
        pool.

        *stop_index* indexes ``plan.stops``, and *slots* are the reporting intervals to average over.
        """
        if stop_index not in self.loads:
            return np.zeros(len(self.busy[stop_index])), np.zeros(len(self.busy[stop_index]))
        load, lengths_s = self.loads[stop_index], self.lengths_s * np.isin(self.slot, slots)
        weights = load.reaching * lengths_s / lengths_s.sum()
        return weights @ load.utilisation, weights @ load.visits

    def is_cpu_bound(self, stop_index: int, replica: int, slot: int) -> bool:
        """Return True if a pod is shorter of CPU than of workers in the reporting interval *slot*."""
        load = self.loads.get(stop_index)
        return load is not None and bool(load.is_cpu_bound[self.slot == slot, replica].any())

    def _compute_loads(self) -> dict[int, OfferedLoad]:
        """Compute the offered load of each Service, edge proxy or pool that is ever busy, by its index in the plan."""
        traffic, stretch = self.traffic, self.traffic.slots.stretch
        is_busy = np.array([(utilisation >= BUSY).any(axis=0) for utilisation in self.busy])
        loads = {}
        for stop_index in np.flatnonzero(is_busy.any(axis=1)).tolist():
            visits, work, servers = np.zeros((3, len(self.slot), len(self.busy[stop_index])))
            loads[stop_index] = OfferedLoad(
                visits=visits,
                work=work,
                servers=servers,
                is_cpu_bound=np.zeros(work.shape, bool),
                reaching=np.ones(len(self.slot)),
            )
        rates = self._admitted_shares()[:, :, None] * self.rates[:, None]
        epoch = np.searchsorted(self.changes_s, self.edges_s[:-1], side="right")
        for index in np.unique(stretch[is_busy.any(axis=0)]).tolist():
            inside, sticky = stretch[self.slot] == index, _sticky_visits(traffic, np.flatnonzero(stretch == index))
            for pieces in (np.flatnonzero(inside & (epoch == value)) for value in np.unique(epoch[inside])):
                parts = offered_loads(traffic.plan, self.edges_s[pieces], rates[pieces], sticky)
                for stop_index, load in loads.items():
                    load.visits[pieces], load.work[pieces] = parts[stop_index].visits, parts[stop_index].work
                    load.servers[pieces], load.reaching[pieces] = parts[stop_index].servers, parts[stop_index].reaching
                    load.is_cpu_bound[pieces] = parts[stop_index].is_cpu_bound
        return loads

    def _admitted_shares(self) -> NDArray:
        """Return the share of all requests that takes each path and passes its rate limits, as (time pieces, paths)."""
        plan, tally = self.traffic.plan, self.traffic.tally
        shape = (len(plan.routes), len(plan.entry), -1)
        sent, limited = (counts.reshape(shape).sum(axis=1) for counts in (tally.sent, tally.outcomes[:, RATE_LIMITED]))
        shares = np.array([route.path.share for route in plan.routes])
        return (1 - limited / sent.clip(min=1)).T[self.slot] * shares / shares.sum()

    def _rows(self, stop_index: int) -> Iterator[StepOverloadRow]:
        """Yield an ``overloads`` row for each overload of the Service or pool ``plan.stops[stop_index]``.

        Overloads by the configured load come first, followed by those that retries sustain.
        """
        load, busy = self.loads[stop_index], self.busy[stop_index].max(axis=0)
        worst = load.utilisation.max(axis=1) * load.reaching
        is_overloaded = (worst >= FULL_LOAD) & (busy[self.slot] >= BUSY)
        is_overloaded = self._fill_short_gaps(is_overloaded)
        factors = self._retry_factors(stop_index)
        is_retried = (
            ((busy >= SATURATED) & (factors > 1))[self.slot] & (worst * factors[self.slot] >= 1) & ~is_overloaded
        )
        for first, past in zip(*runs(is_overloaded), strict=True):
            yield self._row(stop_index, first, past, first + int(np.argmax(worst[first:past].round(9))))
        for begin, end in zip(*runs(self._fill_short_gaps(is_retried | is_overloaded)), strict=True):
            if not len(pieces := begin + np.flatnonzero(is_retried[begin:end])):
                continue
            first, past = int(pieces[0]), int(pieces[-1]) + 1
            lengths_s = self.lengths_s[pieces]
            row = self._row(stop_index, first, past, pieces[np.searchsorted(lengths_s.cumsum(), lengths_s.sum() / 2)])
            factor = np.average(factors[self.slot[pieces]], weights=lengths_s)
            yield copy.replace(row, cause=RETRIES, retried_rate=float(factor * row.offered_rate))

    def _fill_short_gaps(self, mask: NDArray) -> NDArray:
        """Return a copy of *mask*, one flag per piece of time, with the gaps shorter than ``BRIEF_S`` set to True."""
        mask, (firsts, pasts) = mask.copy(), runs(mask)
        for past, first in zip(pasts[:-1], firsts[1:], strict=True):
            mask[past:first] = self.edges_s[first] - self.edges_s[past] < BRIEF_S
        return mask

    def _retry_factors(self, stop_index: int) -> NDArray:
        """Return by how much retries multiply the calls to a Service in each reporting interval; 1 if insignificant."""
        plan, tally, slots = self.traffic.plan, self.traffic.tally, len(self.traffic.slots.phase)
        first_tries: NDArray = tally.sent.reshape(-1, slots).sum(axis=0)
        all_tries = tally.attempts.reshape(-1, slots).sum(axis=0)
        has_retries = any(stop.station.retries or stop.station.upstream for stop in plan.stops)
        has_retries = has_retries or any(users.retries for users in plan.model.populations)
        if has_retries and not any(stop.starts_cold.any() for stop in plan.stops):  # cold caches also add visits
            first_tries = np.bincount(self.slot, self.loads[stop_index].visits.sum(axis=1) * self.lengths_s, slots)
            is_open_loop = [not users.users for users in plan.model.populations]
            all_tries = tally.replicas[stop_index][VISITS].sum(axis=0).reshape(-1, slots)[is_open_loop].sum(axis=0)
        is_significant = (first_tries > 0) & (
            all_tries > np.maximum(MIN_RETRY_FACTOR * first_tries, first_tries + SIGMAS * np.sqrt(first_tries))
        )
        return np.divide(all_tries, first_tries, out=np.ones(slots), where=is_significant)

    def _row(self, stop_index: int, first: int, past: int, worst: int) -> StepOverloadRow:
        """Build the ``overloads`` row of a Service or pool that is overloaded in the time pieces ``range(first,
        past)``.

        The row shows the values of the piece with the index *worst*.
        """
        stop, load, sent = self.traffic.plan.stops[stop_index], self.loads[stop_index], self.rates.sum(axis=1)
        replica, time_s = int(np.argmax(load.utilisation[worst])), float(self.edges_s[worst])
        rise = self.traffic.load.rise_at(float(self.edges_s[first]))
        has_risen = first > 0 and (self.rates[first] > self.rates[first - 1]).any()
        if first == 0:
            cause = START
        else:
            cause = rise[0] if rise and has_risen else LESS_CAPACITY
        limit = limiting_resource(stop, replica, time_s, is_cpu_bound=load.is_cpu_bound[worst, replica])
        ended_by = None
        if past < len(sent):
            ended_by = LOAD_FALLS if (self.rates[past] < self.rates[past - 1]).any() else MORE_CAPACITY
        return StepOverloadRow(
            step=stop.name,
            from_s=float(self.edges_s[first]),
            to_s=float(self.edges_s[past]),
            busy_until_s=self._busy_until_s(stop_index, past),
            cause=cause,
            population=rise[1] if rise else None,
            ended_by=ended_by,
            offered_rate=float(sent[worst]),
            retried_rate=None,
            saturation_rate=float(sent[worst] / load.utilisation[worst, replica]),
            pods=int(np.count_nonzero(load.visits[worst])),
            pods_at_start=int((stop.endpoints.target[0] >= 0).sum()),
            pod=stop.replica_name(replica),
            node=self.traffic.plan.node_names[stop.endpoints.replicas.node[replica]],
            limit=limit,
            pod_servers=float(load.servers[worst, replica]),
            taken_s=float(load.work[worst, replica] / load.visits[worst, replica]),
            bounded=stop.is_bounded,
            assumed=is_limit_assumed(self.traffic.plan, stop, limit),
        )

    def _busy_until_s(self, stop_index: int, past: int) -> float:
        """Return when a Service or pool has recovered from an overload that ends before the time piece *past*.

        This is the end of the next reporting interval without a saturated pod, or else the end of the run.
        """
        is_free = self.busy[stop_index].max(axis=0)[self.slot[past:]] < SATURATED
        if not is_free.any():
            return self.traffic.horizon_s
        return float(self.traffic.slots.edges_s[self.slot[past + int(np.argmax(is_free))] + 1])


def utilisation_by_slot(traffic: Traffic, stop_index: int) -> NDArray:
    """Return the (pods, reporting intervals) utilisation of each pod's workers or CPU, whichever is higher."""
    stop, edges_s = traffic.plan.stops[stop_index], traffic.slots.edges_s
    done_s = work_done_by_slot_s(traffic, stop_index)
    capacity_s = stop.capacity_per_interval_s(edges_s[:-1], edges_s[1:])
    cpu_s, cores_s = cpu_by_slot_s(traffic, stop_index)
    workers = np.divide(done_s, capacity_s, out=np.zeros(done_s.shape), where=capacity_s > 0)
    return np.maximum(workers, np.divide(cpu_s, cores_s, out=np.zeros(cpu_s.shape), where=cores_s > 0))


def _sticky_visits(traffic: Traffic, slots: NDArray) -> dict[int, NDArray]:
    """Return the calls per second to each pod of the Services that use persistent connections or hashing.

    The rates are measured in the reporting intervals *slots*, and keyed by index into ``plan.stops``.
    """
    sums = {
        index: replica_sums(traffic, index, slots) for index, stop in enumerate(traffic.plan.stops) if is_sticky(stop)
    }
    return {stop_index: totals[VISITS] / alive_s.clip(min=1e-9) for stop_index, (totals, alive_s) in sums.items()}
