"""Track persistent connections. Each stays with its pod until the pod closes it or a call on it times out.

Callers on the same node share the destinations of their connections. A partition between pods, rather than nodes,
closes no connection.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.topology.denials import HopDenials, denied_by_node
from gxsim.traffic.topology.endpoints import EMPTY, HANGING, REFUSED, SILENT, STALE, EndpointHistory, ReplicaLifetimes
from gxsim.traffic.topology.routes import USER, RequestRoute, TrafficPlan, is_external
from gxsim.util.kernels.balancing import pick_random
from gxsim.util.kernels.intervals import runs
from gxsim.util.rng import Streams

NO_POD = -1
MAX_RECONNECTS = 200  # per epoch; only reached if almost no endpoint responds
MIN_REQUEST_INTERVAL_S = 1e-3  # between two requests of a closed-loop user


@dataclass(frozen=True, slots=True, kw_only=True)
class PinnedConnections:
    """The destination of each persistent connection from each of ``times_s`` on.

    ``target`` (times, nodes, connections) is a replica index, ``STALE``, ``HANGING``, or ``SILENT`` while the
    connection is being opened. ``EMPTY`` means that there is no connection, so each call picks an endpoint.
    """

    times_s: NDArray
    target: NDArray


@dataclass(frozen=True, slots=True, kw_only=True)
class KeepAlive:
    """How the callers of a Service keep ``connections`` open on each node. ``callers`` is empty if users call it.

    A connection is closed after ``response_timeout_s`` without a response, or after ``connect_timeout_s`` if it cannot
    be opened. With ``round_robin``, each node assigns new connections in turn, as IPVS does. With ``affinity``, a new
    connection goes to the same pod as long as that pod is an endpoint.
    """

    connections: int
    response_timeout_s: float
    connect_timeout_s: float
    round_robin: bool
    affinity: bool
    callers: tuple[ReplicaLifetimes, ...]
    denials: tuple[HopDenials, ...] = ()  # NetworkPolicy denials of the calls to the stop


def stop_connections(plan: TrafficPlan, stop_index: int, streams: Streams) -> dict[bool, PinnedConnections]:
    """Simulate the persistent connections to the Service ``plan.stops[stop_index]``.

    The result is keyed by whether the callers are outside the cluster. It is empty without persistent connections.
    """
    stop, keepalive, nodes = plan.stops[stop_index], keepalive_settings(plan, stop_index), len(plan.node_names)
    if keepalive is None:
        return {}
    rng, outside = streams.take(f"traffic/connections/{stop.name}"), stop.endpoints.outside
    inside = simulate_connections(stop.endpoints, nodes, keepalive, rng)
    return {False: inside, True: inside if outside is None else simulate_connections(outside, nodes, keepalive, rng)}


def keepalive_settings(plan: TrafficPlan, stop_index: int) -> KeepAlive | None:
    """Return how callers keep connections open to the Service ``plan.stops[stop_index]``, or None if they do not.

    The shortest timeout of all paths applies. It counts from the next call on the connection, which comes after the
    mean idle time. In a pool only that call fails, so the connection lasts for the idle time or the timeout, whichever
    is longer.
    """
    stop, station = plan.stops[stop_index], plan.stops[stop_index].station
    if not station.connections or stop.service is None:
        return None
    calls = [(route, step) for route in plan.routes for step, index in enumerate(route.stops) if index == stop_index]
    if not calls:
        return None
    configured = plan.model.find_station(stop.name) or station
    try_s = (station.retries.timeout_s if station.retries else None) or math.inf
    idle_s = _mean_idle_s(plan, calls, configured.pool or configured.connections)

    def lasts_s(timeouts_s: Iterator[float]) -> float:
        timeout_s = min(try_s, *timeouts_s)
        if configured.pool:
            return max(timeout_s, idle_s)
        return timeout_s + idle_s if configured.connections else 0.0

    from_users = any(route.callers[step] == USER for route, step in calls)
    return KeepAlive(
        connections=station.connections,
        response_timeout_s=lasts_s(route.path.answer_timeout_s for route, _ in calls),
        connect_timeout_s=lasts_s(route.path.connect_timeout_s for route, _ in calls),
        round_robin=station.balancing == "roundRobin",
        affinity=stop.service.session_affinity == "ClientIP",
        callers=() if from_users else tuple(_calling_replicas(plan, route, step) for route, step in calls),
        denials=tuple(route.denials[step] for route, step in calls if step in route.denials),
    )


def _calling_replicas(plan: TrafficPlan, route: RequestRoute, step: int) -> ReplicaLifetimes:
    return plan.stops[route.stops[route.callers[step]]].endpoints.replicas


def _mean_idle_s(plan: TrafficPlan, calls: list[tuple[RequestRoute, int]], connections: int) -> float:
    """Return the mean time between two calls on one connection, from the configured rates and the initial callers.

    *calls* are the (route, step) pairs that use the connections, and each calling node or pool keeps *connections*.
    """
    populations = plan.model.populations
    entries = set(plan.entry.tolist() if all(users.edge for users in populations) else plan.balanced_nodes.tolist())
    per_request, holders = 0.0, set[int]()
    for route, step in calls:
        per_request += route.path.share * route.mean_calls[step]
        if is_external(plan, route, step):
            holders |= entries
            continue
        callers, is_pool = _calling_replicas(plan, route, step), plan.stops[route.stops[step]].station.pool > 0
        holders.update((callers.pod if is_pool else callers.node)[callers.begin_s <= 0].tolist())
    rate = per_request * sum(
        users.rate or users.users / max(users.think_s, MIN_REQUEST_INTERVAL_S) for users in populations
    )
    return connections * len(holders) / rate if rate else 0.0


def stale_windows(plan: TrafficPlan, stop_index: int) -> list[NDArray]:
    """Find when persistent connections may still lead to an unreachable or hung pod that is no longer an endpoint.

    Each window is a (1, 2) array of its start and end time.
    """
    keepalive, endpoints = keepalive_settings(plan, stop_index), plan.stops[stop_index].endpoints
    if keepalive is None or not keepalive.response_timeout_s:
        return []
    times_s, is_listed, windows = np.append(endpoints.times_s, np.inf), _endpoint_mask(endpoints), []
    is_dead = _is_dead(endpoints.owner_target)
    for owner in np.flatnonzero(is_dead.any(axis=0)).tolist():
        for first, past in zip(*runs(is_dead[:, owner]), strict=True):
            listed = np.flatnonzero(is_listed[first:past, owner])
            from_s = times_s[first + listed[-1] + 1 if len(listed) else first]
            if from_s < times_s[past] and (len(listed) or (first and endpoints.owner_target[first - 1, owner] >= 0)):
                retry_s = (
                    keepalive.connect_timeout_s
                    if endpoints.owner_target[first, owner] == SILENT
                    else keepalive.response_timeout_s
                )
                closed_s = times_s[first] + keepalive.response_timeout_s
                closed_s += retry_s * math.ceil(max(from_s - closed_s, 0.0) / retry_s)
                windows.append(np.array([[from_s, min(closed_s, times_s[past])]]))
    return windows


def simulate_connections(
    endpoints: EndpointHistory, node_count: int, keepalive: KeepAlive, rng: np.random.Generator
) -> PinnedConnections:
    """Simulate where the persistent connections of the callers on each node lead over time.

    A pod that ends or receives SIGTERM closes its connections, and callers reconnect at once. A hung or unreachable pod
    closes none: they stay open until they time out, even if its endpoint is removed, and new ones may lead to it again.
    A pod that recovers before the timeout keeps its connections. Pods that start later get none of the existing ones. A
    NetworkPolicy that denies a caller has the same effect on the connections of its node as an unreachable pod.
    """
    shape = (node_count, keepalive.connections)
    views = [(side.nodes, view) for side, view in endpoints.views] or [(np.arange(node_count), endpoints)]
    listings = [_endpoint_mask(view) for _, view in views]
    turns = rng.integers(1 << 30, size=(node_count, 1)) if keepalive.round_robin else None
    owner, closes_s, is_opening = np.full(shape, NO_POD), np.full(shape, np.inf), np.zeros(shape, bool)
    times_s, rows = list[float](), list[NDArray]()
    changes_s = np.unique(np.concatenate([endpoints.times_s, *(denials.times_s for denials in keepalive.denials)]))
    for time_s, end_s in pairwise([*changes_s.tolist(), math.inf]):
        epoch = int(np.searchsorted(endpoints.times_s, time_s, side="right")) - 1
        owner_target = np.full((node_count, endpoints.owner_target.shape[1] + 1), REFUSED)
        is_listed = np.zeros(shape, bool)
        has_choice, reconnects = np.zeros((node_count, 1), bool), 0
        for view_nodes, view in views:
            owner_target[view_nodes, :-1] = view.owner_target[epoch]
            has_choice[view_nodes] = (view.target[epoch] >= 0).any()
        replica = owner_target.copy()
        if keepalive.denials:
            denied = denied_by_node(keepalive.denials, time_s)
            owner_target[(replica >= 0) & np.take_along_axis(denied, replica.clip(min=0), axis=1)] = SILENT
            for view_nodes, view in views:
                serving = view.target[epoch][view.target[epoch] >= 0]
                has_choice[view_nodes, 0] = ~denied[view_nodes][:, serving].all(axis=1)
        while time_s < end_s:
            target = np.take_along_axis(owner_target, owner, axis=1)
            called_s = _first_caller_s(keepalive, node_count, time_s)
            is_dead = _is_dead(target)
            closes_s = np.where(
                is_dead, np.where(closes_s < np.inf, closes_s, time_s + keepalive.response_timeout_s), np.inf
            )
            is_opening = is_dead & (is_opening | (closes_s <= time_s))
            for (view_nodes, _), listing in zip(views, listings, strict=True) if keepalive.affinity else ():
                is_listed[view_nodes] = np.append(listing[epoch], False)[owner[view_nodes]]
            is_new = (target == REFUSED) | ((closes_s <= time_s) & ~is_listed) | (called_s > time_s)
            if turns is None:
                draws = rng.random(shape)
            else:
                draws = turns + np.cumsum(is_new, axis=1)
                turns = draws[:, -1:]
            for view_nodes, view in views:
                picks = _pick_owners(view, epoch, draws[view_nodes], round_robin=keepalive.round_robin)
                owner[view_nodes] = np.where(is_new[view_nodes], picks, owner[view_nodes])
            target = np.take_along_axis(owner_target, owner, axis=1)
            is_dead = _is_dead(target)
            is_opening = is_dead & (is_opening | is_new)
            timeout_s = np.where(target == SILENT, keepalive.connect_timeout_s, keepalive.response_timeout_s)
            closes_s = np.where(is_new, np.where(is_dead, called_s + timeout_s, np.inf), closes_s)
            # If no endpoint responds, it does not matter which one is tried.
            is_unconnected = (target == REFUSED) | (is_new & is_dead & (~has_choice | (reconnects >= MAX_RECONNECTS)))
            owner[is_unconnected], closes_s[is_unconnected] = NO_POD, np.inf
            target = np.where(is_unconnected, EMPTY, np.where((target == SILENT) & ~is_opening, STALE, target))
            if keepalive.denials:  # point at the running pod; each call is checked against its own policies
                running = np.take_along_axis(replica, owner, axis=1)
                target = np.where(running >= 0, running, target)
            if not rows or (target != rows[-1]).any():
                times_s.append(time_s)
                rows.append(target)
            time_s, reconnects = float(closes_s.min(initial=np.inf, where=closes_s > time_s)), reconnects + 1
    return PinnedConnections(times_s=np.array(times_s), target=np.array(rows))


def _is_dead(target: NDArray) -> NDArray[np.bool_]:
    """Return a mask of the connections whose *target* code means that no response comes: an unreachable or hung pod."""
    return (target == SILENT) | (target == HANGING)


def _endpoint_mask(endpoints: EndpointHistory) -> NDArray[np.bool_]:
    """Return a mask of the pods that are endpoints, with one row per period of unchanged *endpoints*."""
    is_listed, columns = np.zeros_like(endpoints.owner, bool), np.arange(endpoints.owner.shape[1])
    np.put_along_axis(is_listed, endpoints.owner, columns < (endpoints.count - endpoints.dropped)[:, None], axis=1)
    return is_listed


def _first_caller_s(keepalive: KeepAlive, node_count: int, time_s: float) -> NDArray:
    """Return the (nodes, 1) earliest time from *time_s* on at which each node has a caller, or inf if it never does."""
    from_s = np.full(node_count, np.inf if keepalive.callers else time_s)
    for callers in keepalive.callers:
        later = callers.end_s > time_s
        np.minimum.at(from_s, callers.node[later], callers.begin_s[later].clip(min=time_s))
    return from_s[:, None]


def _pick_owners(endpoints: EndpointHistory, epoch: int, draws: NDArray, *, round_robin: bool) -> NDArray:
    """Pick the pod of each new connection from the *endpoints* of the period with the index *epoch*.

    *draws* are round-robin counters if *round_robin* is set, and otherwise random numbers in [0, 1).
    """
    count = endpoints.count[epoch]
    if not count or endpoints.dropped[epoch]:
        return np.full(draws.shape, NO_POD)
    return endpoints.owner[epoch, draws % count if round_robin else pick_random(draws, count)]
