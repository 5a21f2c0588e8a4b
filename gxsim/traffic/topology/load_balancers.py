"""Decide which nodes an external load balancer sends to, based on its health checks.

Users with an edge are sent to one node at a time. Users without one are spread over all healthy nodes.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.users import HealthCheck
from gxsim.simulation.dependencies.entry_nodes import first_healthy, run_health_checks, sort_by_preference
from gxsim.traffic.topology.kube_proxy import LOCAL
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan, is_external


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadBalancer:
    """A load balancer in front of the nodes ``hosts``. ``local`` are its Services with externalTrafficPolicy Local."""

    check: HealthCheck
    hosts: NDArray
    local: tuple[RouteStop, ...]


def find_load_balancer(plan: TrafficPlan, population: int) -> LoadBalancer | None:
    """Return the load balancer that the users of *population* come through, or None.

    An edge with a ``healthCheck`` is one. Users who call a LoadBalancer Service with externalTrafficPolicy Local
    without an edge get one with default checks, unless the Model configures DNS.
    """
    first_stops = [plan.stops[route.stops[0]] for route in plan.routes]
    for stop in first_stops:
        if stop.edge is not None and stop.edge.health_check and stop.host_column[plan.entry[population]] >= 0:
            backends = [
                plan.stops[stop_index]
                for route in plan.routes
                for step, stop_index in enumerate(route.stops)
                if plan.stops[route.stops[0]] is stop and is_external(plan, route, step)
            ]
            local = tuple(filter(has_local_policy, backends))
            return LoadBalancer(check=stop.edge.health_check, hosts=np.flatnonzero(stop.host_column >= 0), local=local)
    local = tuple(
        stop for stop in first_stops if has_local_policy(stop) and stop.service and stop.service.type == "LoadBalancer"
    )
    if not local or plan.model.dns is not None:
        return None
    return LoadBalancer(check=HealthCheck(), hosts=np.arange(len(plan.node_names)), local=local)


def balancer_targets(plan: TrafficPlan, balancer: LoadBalancer, population: int) -> tuple[NDArray, NDArray]:
    """Return the times at which *balancer* moves a population to another node, and the node from each time on.

    It prefers the population's own node, then the nearest healthy one. If none is healthy, it uses their own.
    """
    hosts = sort_by_preference(balancer.hosts, int(plan.entry[population]), plan.user_s[population])
    return first_healthy(hosts, *healthy_hosts(plan, balancer, hosts))


def healthy_hosts(plan: TrafficPlan, balancer: LoadBalancer, hosts: NDArray) -> tuple[NDArray, NDArray]:
    """Return change times starting at -inf, and a (changes, hosts) mask of the *hosts* that pass the health checks."""
    times_s = np.unique(np.concatenate([plan.down_s, *(stop.endpoints.times_s for stop in balancer.local)]))
    passes = ~plan.down[np.searchsorted(plan.down_s, times_s, side="right") - 1][:, hosts]
    for stop in balancer.local:
        outside = stop.endpoints.for_callers(external=True)
        epoch = np.searchsorted(outside.times_s, times_s, side="right") - 1
        passes &= np.array([outside.seen_from(host).has_ready[epoch] for host in hosts.tolist()]).T
    return run_health_checks(balancer.check, times_s, passes)


def has_local_policy(stop: RouteStop) -> bool:
    """Return True if *stop*, a called step of a request path, is a Service with externalTrafficPolicy Local."""
    return stop.endpoints.for_callers(external=True).policy == LOCAL


SPREAD_DRAW = 1  # index of the random draw that picks a request's node; draw 0 picks its client


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class NodeSpread:
    """The nodes over which a load balancer spreads requests evenly.

    In the period that starts at ``times_s[i]``, it uses the first ``count[i]`` entries of ``nodes[i]``.
    """

    times_s: NDArray
    count: NDArray
    nodes: NDArray

    def pick_nodes(self, times_s: NDArray, draws: NDArray) -> NDArray:
        """Return the node of each request sent at *times_s*, given one uniform random number per request."""
        epoch = np.searchsorted(self.times_s, times_s, side="right") - 1
        return self.nodes[epoch, (draws * self.count[epoch]).astype(np.int64)]

    def share_to_failed_nodes(self, plan: TrafficPlan, times_s: NDArray) -> NDArray:
        """Return, for each of *times_s*, the share of requests that is sent to nodes that are down."""
        epoch = np.searchsorted(self.times_s, times_s, side="right") - 1
        down = plan.down[np.searchsorted(plan.down_s, times_s, side="right") - 1]
        is_used = np.arange(self.nodes.shape[1]) < self.count[epoch, None]
        return (np.take_along_axis(down, self.nodes[epoch], axis=1) & is_used).sum(axis=1) / self.count[epoch]


def route_spreads(plan: TrafficPlan) -> tuple[NodeSpread, ...]:
    """Return, for each request path, the nodes over which the load balancer spreads its requests.

    A Service with externalTrafficPolicy Local has its own health checks.
    """
    first_stops = [route.stops[0] for route in plan.routes]
    shared = _build_spread(plan, ())
    local_spreads = {
        first: _build_spread(plan, (plan.stops[first],))
        for first in set(first_stops)
        if has_local_policy(plan.stops[first])
    }
    return tuple(local_spreads.get(first, shared) for first in first_stops)


def pick_entry_nodes(spreads: Sequence[NodeSpread], route: NDArray, times_s: NDArray, draws: NDArray) -> NDArray:
    """Return the entry node of each request, given its route index, send time and a uniform random number."""
    nodes = np.empty(len(times_s), np.int64)
    for spread in dict.fromkeys(spreads):
        uses_spread = np.array([other is spread for other in spreads])[route]
        nodes[uses_spread] = spread.pick_nodes(times_s[uses_spread], draws[uses_spread])
    return nodes


def _build_spread(plan: TrafficPlan, local: tuple[RouteStop, ...]) -> NodeSpread:
    """Build the spread of a load balancer with default health checks, which also probe the *local* Services."""
    hosts = plan.balanced_nodes
    times_s, healthy = healthy_hosts(plan, LoadBalancer(check=HealthCheck(), hosts=hosts, local=local), hosts)
    healthy |= ~healthy.any(axis=1, keepdims=True)  # fail open: if no node is healthy, all receive requests
    return NodeSpread(
        times_s=times_s, count=healthy.sum(axis=1), nodes=hosts[np.argsort(~healthy, axis=1, kind="stable")]
    )
