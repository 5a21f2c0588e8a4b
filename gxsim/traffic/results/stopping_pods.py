"""What it costs that callers know late, or keep what they have: requests that fail, and pods that stay idle."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.traffic.topology.dns import answers
from gxsim.traffic.topology.endpoints import REFUSED, SILENT, Endpoints
from gxsim.traffic.topology.kube_proxy import ANYWHERE
from gxsim.traffic.topology.load_balancers import load_balancer_of
from gxsim.traffic.topology.routes import Plan, Route, is_external
from gxsim.traffic.vectorized.tally import DEAD_NODE, DEAD_POD, VISITS
from gxsim.util.kernels.intervals import at

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic

STOPPING, NO_POD_AT_ENTRY, NO_POD_AT_CALLER = "stopping pods", "externalTrafficPolicy", "internalTrafficPolicy"
KEPT, AFFINITY, NOT_READY = "kept connections", "sessionAffinity", "publishNotReadyAddresses"
ON_THE_WAY_S = 1.0  # chosen: requests are counted by when they were sent, and reach a step up to so much later
IDLE_SHARE, FEWEST_VISITS = 0.05, 20  # chosen: a pod is idle below this share of the mean, if that is so many visits
CALLERS = TableSchema(
    "callers",
    "Requests that fail because of stale endpoints, unready pods or a Local traffic policy, and pods that "
    "long-lived connections leave idle; absent if there are none. Simultaneous failures of one kind "
    "are shared among causes",
    (
        Column("step", str, "The Service that is called", "Step"),
        Column(
            "cause", str, ", ".join([STOPPING, NOT_READY, NO_POD_AT_ENTRY, NO_POD_AT_CALLER, KEPT, AFFINITY]), "Cause"
        ),
        Column("requests", int, "User requests that fail for this cause", "Requests"),
        Column("requests_percent", float, "Their share of all requests"),
        Column("where", str, "Space-separated pods that refuse or are idle, or nodes that drop requests"),
        Column("delay_s", float, "Time until callers notice a stopped pod, including health checks; empty: never"),
        Column("pre_stop_s", float, "Shortest preStop sleep of the stopping pods, or of all if none stops"),
        Column("grace_s", float, "Shortest grace period of those pods"),
        Column("container", str, "Container with that sleep, if the pod has several"),
        Column("new_pods", int, "How many of the idle pods are new; the others have recovered from a fault"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)
Key = tuple[int, str]  # a stop and a cause


def caller_tables(traffic: Traffic, state: ClusterState) -> list[Table]:
    """The table ``callers``, if it has a row."""
    rows = [*_failures(traffic, state), *_idle_pods(traffic, state)]
    return [CALLERS.table(rows)] if rows else []


def _failures(traffic: Traffic, state: ClusterState) -> Iterator[dict[str, Any]]:
    plan, edges_s = traffic.plan, traffic.slots.edges_s
    requests, places = dict[Key, float](), dict[Key, set[int]]()
    for route, outcomes in zip(plan.routes, traffic.tally.outcomes, strict=True):
        for population, failed in enumerate(np.split(outcomes, len(plan.model.populations), axis=1)):
            for code, outcome in ((REFUSED, DEAD_POD), (SILENT, DEAD_NODE)):
                if not failed[outcome].any():
                    continue
                exposures = list(_exposures(plan, route, population, code, edges_s))
                total_s = sum(exposed_s for _, exposed_s, _ in exposures)
                for key, exposed_s, where in exposures:
                    if key[1] and (count := failed[outcome] @ (exposed_s / np.maximum(total_s, 1e-12))):
                        requests[key] = requests.get(key, 0.0) + count
                        places.setdefault(key, set()).update(where)
    for (number, cause), count in requests.items():
        if round(count):
            yield _row(traffic, state, (number, cause), round(count), sorted(places[number, cause]))


def _exposures(
    plan: Plan, route: Route, population: int, code: int, edges_s: NDArray
) -> Iterator[tuple[Key, NDArray, list[int]]]:
    """By stop and cause, which is empty for any other: (slots,) for how long calls find *code*, and at which places.

    Time counts by the share of calls that find it. Places are the owners that refuse, or the nodes that drop.
    """
    entry = answers(plan, population)
    for step, number in enumerate(route.stops):
        stop, external = plan.stops[number], is_external(plan, route, step)
        if stop.edge is not None or stop.within:
            continue
        endpoints = stop.endpoints.for_callers(external=external)
        callers = None if external else plan.stops[route.stops[route.callers[step]]].endpoints
        grid = np.union1d(endpoints.times_s, entry[0].clip(min=0.0) if callers is None else callers.times_s)
        epoch = np.searchsorted(endpoints.times_s, grid, side="right") - 1
        calls = _calls_by_node(len(plan.node_names), grid, entry, callers)
        views = [(side.nodes, view) for side, view in endpoints.views] or [(np.arange(calls.shape[1]), endpoints)]
        cause = STOPPING if code == REFUSED else NO_POD_AT_ENTRY if external else NO_POD_AT_CALLER
        if code == REFUSED and stop.service is not None and stop.service.publish_not_ready_addresses:
            cause = NOT_READY
        for nodes, view in views:
            each = calls[:, nodes].sum(axis=1, keepdims=True) / np.maximum(view.count[epoch, None], 1)
            shares, owner = each * (view.target[epoch, :-1] == code), view.owner[epoch]
            if code == REFUSED:
                is_meant = np.take_along_axis(view.stopping[epoch], owner, axis=1) | (cause == NOT_READY)
                where = owner[is_meant & (shares > 0)]
            else:
                is_meant = view.dropped[epoch, None]
                where = nodes[calls[view.dropped[epoch]][:, nodes].any(axis=0)]
            yield (number, cause), _by_slot(grid, (shares * is_meant).sum(axis=1), edges_s), where.tolist()
            yield (number, ""), _by_slot(grid, (shares * ~is_meant).sum(axis=1), edges_s), []


def _calls_by_node(nodes: int, grid: NDArray, entry: tuple[NDArray, NDArray], callers: Endpoints | None) -> NDArray:
    """(times, nodes) the share of calls from each node: that of the *entry*, or those of the pods of *callers*."""
    calls = np.zeros((len(grid), nodes))
    if callers is None:
        calls[np.arange(len(grid)), at(*entry, grid)] = 1.0
        return calls
    for node, begin_s, end_s in zip(
        callers.replicas.node, callers.replicas.begin_s, callers.replicas.end_s, strict=True
    ):
        calls[:, node] += (begin_s <= grid) & (grid < end_s)
    return calls / np.maximum(calls.sum(axis=1, keepdims=True), 1)


def _by_slot(grid: NDArray, share: NDArray, edges_s: NDArray) -> NDArray:
    """(slots,) the integral of *share*, which holds from each time of *grid* on, over what requests of a slot meet."""
    times_s = np.append(grid, max(grid[-1], edges_s[-1]) + ON_THE_WAY_S)
    integral_s = np.append(0.0, np.cumsum(share * np.diff(times_s)))
    return np.interp(edges_s[1:] + ON_THE_WAY_S, times_s, integral_s) - np.interp(edges_s[:-1], times_s, integral_s)


def _idle_pods(traffic: Traffic, state: ClusterState) -> Iterator[dict[str, Any]]:
    """Pods that came or came back in the run, are ready at its end, and have had next to none of the visits since."""
    edges_s = traffic.slots.edges_s
    for number, stop in enumerate(traffic.plan.stops):
        endpoints, replicas = stop.endpoints, stop.endpoints.replicas
        if not stop.station.connections or stop.service is None or endpoints.policy != ANYWHERE or endpoints.outside:
            continue
        targets = endpoints.target[np.searchsorted(endpoints.times_s, edges_s[-1], side="right") - 1]
        ready = targets[targets >= 0]
        visits = traffic.tally.replicas[number][VISITS, ready]
        slot_s = np.tile(edges_s[:-1], len(traffic.plan.model.populations))
        idle = []
        for row, replica in enumerate(ready.tolist()):
            since = visits[:, slot_s >= replicas.begin_s[replica]].sum(axis=1)
            if (
                replicas.begin_s[replica] > 0
                and since.mean() >= FEWEST_VISITS
                and since[row] < IDLE_SHARE * since.mean()
            ):
                idle.append(int(replicas.owner[replica]))
        if idle:
            cause = AFFINITY if stop.service.session_affinity == "ClientIP" else KEPT
            new_pods = sum(np.count_nonzero(replicas.owner == owner) == 1 for owner in idle)
            yield _row(traffic, state, (number, cause), 0, idle) | {"new_pods": int(new_pods)}


def _row(traffic: Traffic, state: ClusterState, key: Key, requests: int, where: list[int]) -> dict[str, Any]:
    plan, (number, cause) = traffic.plan, key
    stop = plan.stops[number]
    replicas = stop.endpoints.replicas
    names = plan.node_names if cause in (NO_POD_AT_ENTRY, NO_POD_AT_CALLER) else replicas.names
    pods = (replicas.pod[np.isin(replicas.owner, where)] if cause in (STOPPING, NOT_READY) else replicas.pod).tolist()
    templates = [state.templates[state.pod_template[pod]] for pod in pods]
    serving = [(stop.service.container_in(one), one) for one in templates] if stop.service is not None else []
    first, its_template = min(serving, key=lambda pair: pair[0].listens_for_s, default=(None, None))
    return {
        "step": stop.name,
        "cause": cause,
        "requests": requests,
        "requests_percent": 100 * requests / int(traffic.tally.sent.sum()),
        "where": " ".join(dict.fromkeys(names[place] for place in where)),
        "delay_s": _delay_s(plan, key),
        "pre_stop_s": first.listens_for_s if first else None,
        "grace_s": min((template.termination_grace_period_s for template in templates), default=None),
        "container": first.name if first and its_template and len(its_template.containers) > 1 else "",
        "new_pods": None,
    }


def _delay_s(plan: Plan, key: Key) -> float | None:
    """How long after a pod's deletion calls go elsewhere at the latest; None where they never do."""
    stop, cause = plan.stops[key[0]], key[1]
    if cause == STOPPING:
        return stop.delay_s
    balancers = (load_balancer_of(plan, population) for population in range(len(plan.model.populations)))
    checks = [balancer.check for balancer in balancers if balancer and any(local is stop for local in balancer.local)]
    if cause != NO_POD_AT_ENTRY or not checks:
        return None
    return stop.delay_s + max(check.interval_s * check.failures for check in checks)
