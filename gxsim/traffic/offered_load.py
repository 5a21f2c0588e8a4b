"""Compare the configured load of each pod with its capacity over a run, without simulating requests."""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.call_tree import is_awaited_by_user
from gxsim.traffic.capacity import CORES, RESOURCES, WORKERS, MeasuredLoad, demand_by_route
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan
from gxsim.util.kernels.intervals import at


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
