"""Build the ``callers`` table: failures from stale endpoints and traffic policies, and idle pods."""

import copy
from collections.abc import Iterator
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.dns import entry_node_changes
from gxsim.traffic.topology.endpoints import REFUSED, SILENT, EndpointHistory
from gxsim.traffic.topology.kube_proxy import ANYWHERE
from gxsim.traffic.topology.load_balancers import find_load_balancer
from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan, is_external
from gxsim.traffic.vectorized.tally import DEAD_NODE, DEAD_POD, VISITS
from gxsim.util.kernels.intervals import at

STOPPING, NO_POD_AT_ENTRY, NO_POD_AT_CALLER = "stopping pods", "externalTrafficPolicy", "internalTrafficPolicy"
KEPT, AFFINITY, NOT_READY = "kept connections", "sessionAffinity", "publishNotReadyAddresses"
MAX_TRANSIT_S = 1.0  # assumed: requests are counted when sent, and reach a step up to this much later
IDLE_SHARE, MIN_MEAN_VISITS = 0.05, 20  # assumed: a pod below this share of the mean is idle, given enough visits


class CallerRow(Row, frozen=True):
    """Requests that fail because of stale endpoints, unready pods or a Local traffic policy, and pods that
    long-lived connections leave idle; absent if there are none. Simultaneous failures of one kind are shared among
    causes.
    """

    step: Annotated[str, "The Service that is called", "Step"]
    cause: Annotated[str, ", ".join([STOPPING, NOT_READY, NO_POD_AT_ENTRY, NO_POD_AT_CALLER, KEPT, AFFINITY]), "Cause"]
    requests: Annotated[int, "User requests that fail for this cause", "Requests"]
    requests_percent: Annotated[float, "Their share of all requests"]
    where: Annotated[str, "Space-separated pods that refuse or are idle, or nodes that drop requests"]
    delay_s: Annotated[float | None, "Time until callers notice a stopped pod, including health checks; empty: never"]
    pre_stop_s: Annotated[float | None, "Shortest preStop sleep of the stopping pods, or of all if none stops"]
    grace_s: Annotated[float | None, "Shortest grace period of those pods"]
    container: Annotated[str, "Container with that sleep, if the pod has several"]
    new_pods: Annotated[int | None, "How many of the idle pods are new; the others have recovered from a fault"]


CALLERS = TableSchema.of(CallerRow, "callers", given_by=("gxsim run", "gxsim paths"))
StopCause = tuple[int, str]  # stop index and cause


def caller_tables(traffic: Traffic, state: ClusterState) -> list[AnyTable]:
    """Return a list with the ``callers`` table, or an empty list if it has no rows."""
    rows = [*_failure_rows(traffic, state), *_idle_pod_rows(traffic, state)]
    return [CALLERS.build(rows)] if rows else []


def _failure_rows(traffic: Traffic, state: ClusterState) -> Iterator[CallerRow]:
    """Yield a ``callers`` row for each called Service and each reason why calls to it are refused or time out.

    The failed requests are attributed to the reasons in proportion to how long each one applied.
    """
    plan, edges_s = traffic.plan, traffic.slots.edges_s
    requests, locations = dict[StopCause, float](), dict[StopCause, set[int]]()
    for route, outcomes in zip(plan.routes, traffic.tally.outcomes, strict=True):
        for population, failed in enumerate(np.split(outcomes, len(plan.model.populations), axis=1)):
            for code, outcome in ((REFUSED, DEAD_POD), (SILENT, DEAD_NODE)):
                if not failed[outcome].any():
                    continue
                exposures = list(_exposures(plan, route, population, code, edges_s))
                total_s = sum(exposed_s for _, exposed_s, _ in exposures)
                for key, exposed_s, indices in exposures:
                    if key[1] and (count := failed[outcome] @ (exposed_s / np.maximum(total_s, 1e-12))):
                        requests[key] = requests.get(key, 0.0) + count
                        locations.setdefault(key, set()).update(indices)
    for (stop_index, cause), count in requests.items():
        if round(count):
            yield _row(traffic, state, (stop_index, cause), round(count), sorted(locations[stop_index, cause]))


def _exposures(
    plan: TrafficPlan, route: RequestRoute, population: int, code: int, edges_s: NDArray
) -> Iterator[tuple[StopCause, NDArray, list[int]]]:
    """Yield how long the calls of one *population* on the request path *route* are exposed to a connection failure.

    *code* is the kind of failure, such as ``REFUSED``, and *edges_s* bounds the reporting intervals. Each result is
    ((index of the called Service, cause), seconds per interval, locations).

    The seconds are weighted by the share of calls affected. The cause is empty for failures that this table does not
    explain. Locations are the indices of the pods that refuse connections or of the nodes that drop packets.
    """
    entry = entry_node_changes(plan, population)
    for step, stop_index in enumerate(route.stops):
        stop, external = plan.stops[stop_index], is_external(plan, route, step)
        if stop.edge is not None or stop.is_pool:
            continue
        endpoints = stop.endpoints.for_callers(external=external)
        callers = None if external else plan.stops[route.stops[route.callers[step]]].endpoints
        grid = np.union1d(endpoints.times_s, entry[0].clip(min=0.0) if callers is None else callers.times_s)
        epoch = np.searchsorted(endpoints.times_s, grid, side="right") - 1
        calls = _calls_by_node(len(plan.node_names), grid, entry, callers)
        views = [(side.nodes, view) for side, view in endpoints.views] or [(np.arange(calls.shape[1]), endpoints)]
        if code != REFUSED:
            cause = NO_POD_AT_ENTRY if external else NO_POD_AT_CALLER
        elif stop.service is not None and stop.service.publish_not_ready_addresses:
            cause = NOT_READY
        else:
            cause = STOPPING
        for nodes, view in views:
            per_endpoint = calls[:, nodes].sum(axis=1, keepdims=True) / np.maximum(view.count[epoch, None], 1)
            shares, owner = per_endpoint * (view.target[epoch, :-1] == code), view.owner[epoch]
            if code == REFUSED:
                is_explained = np.take_along_axis(view.stopping[epoch], owner, axis=1) | (cause == NOT_READY)
                locations = owner[is_explained & (shares > 0)]
            else:
                is_explained = view.dropped[epoch, None]
                locations = nodes[calls[view.dropped[epoch]][:, nodes].any(axis=0)]
            yield (
                (stop_index, cause),
                _integrate_by_slot(grid, (shares * is_explained).sum(axis=1), edges_s),
                locations.tolist(),
            )
            yield (stop_index, ""), _integrate_by_slot(grid, (shares * ~is_explained).sum(axis=1), edges_s), []


def _calls_by_node(
    node_count: int, grid: NDArray, entry: tuple[NDArray, NDArray], callers: EndpointHistory | None
) -> NDArray:
    """Return the share of calls that comes from each node at each time in *grid*, as a (times, nodes) array.

    Calls come evenly from the running pods of *callers*. If that is None, they come from the users' entry node, which
    *entry* gives as (change times, node rows).
    """
    calls = np.zeros((len(grid), node_count))
    if callers is None:
        calls[np.arange(len(grid)), at(*entry, grid)] = 1.0
        return calls
    for node, is_alive in zip(callers.replicas.node, callers.replicas.is_alive(grid).T, strict=True):
        calls[:, node] += is_alive
    return calls / np.maximum(calls.sum(axis=1, keepdims=True), 1)


def _integrate_by_slot(grid: NDArray, share: NDArray, edges_s: NDArray) -> NDArray:
    """Integrate the step function with the values *share* from the times *grid* on, over each reporting interval.

    *edges_s* bounds the intervals. Each is extended by the time for which its requests are in transit.
    """
    times_s = np.append(grid, max(grid[-1], edges_s[-1]) + MAX_TRANSIT_S)
    integral_s = np.append(0.0, np.cumsum(share * np.diff(times_s)))
    return np.interp(edges_s[1:] + MAX_TRANSIT_S, times_s, integral_s) - np.interp(edges_s[:-1], times_s, integral_s)


def _idle_pod_rows(traffic: Traffic, state: ClusterState) -> Iterator[CallerRow]:
    """Yield a ``callers`` row for each Service whose new or recovered pods are ready but have had almost no calls."""
    edges_s = traffic.slots.edges_s
    for stop_index, stop in enumerate(traffic.plan.stops):
        endpoints, replicas = stop.endpoints, stop.endpoints.replicas
        if not stop.station.connections or stop.service is None or endpoints.policy != ANYWHERE or endpoints.outside:
            continue
        targets = endpoints.target[np.searchsorted(endpoints.times_s, edges_s[-1], side="right") - 1]
        ready = targets[targets >= 0]
        visits = traffic.tally.replicas[stop_index][VISITS, ready]
        slot_s = np.tile(edges_s[:-1], len(traffic.plan.model.populations))
        idle = []
        for row, replica in enumerate(ready.tolist()):
            since = visits[:, slot_s >= replicas.begin_s[replica]].sum(axis=1)
            if (
                replicas.begin_s[replica] > 0
                and since.mean() >= MIN_MEAN_VISITS
                and since[row] < IDLE_SHARE * since.mean()
            ):
                idle.append(int(replicas.owner[replica]))
        if idle:
            cause = AFFINITY if stop.service.session_affinity == "ClientIP" else KEPT
            new_pods = sum(np.count_nonzero(replicas.owner == owner) == 1 for owner in idle)
            yield copy.replace(_row(traffic, state, (stop_index, cause), 0, idle), new_pods=int(new_pods))


def _row(traffic: Traffic, state: ClusterState, key: StopCause, requests: int, locations: list[int]) -> CallerRow:
    """Build the ``callers`` row for *requests* that fail. *key* is the index of the called Service and the cause.

    *locations* are node rows if the cause is a traffic policy, and otherwise indices into the Service's pod names.
    """
    plan, (stop_index, cause) = traffic.plan, key
    stop = plan.stops[stop_index]
    replicas = stop.endpoints.replicas
    names = plan.node_names if cause in (NO_POD_AT_ENTRY, NO_POD_AT_CALLER) else replicas.names
    pods = (
        replicas.pod[np.isin(replicas.owner, locations)] if cause in (STOPPING, NOT_READY) else replicas.pod
    ).tolist()
    templates = [state.template_of(pod) for pod in pods]
    serving = [(stop.service.serving_container(template), template) for template in templates] if stop.service else []
    container, container_template = min(serving, key=lambda pair: pair[0].listens_for_s, default=(None, None))
    return CallerRow(
        step=stop.name,
        cause=cause,
        requests=requests,
        requests_percent=100 * requests / int(traffic.tally.sent.sum()),
        where=" ".join(dict.fromkeys(names[index] for index in locations)),
        delay_s=_delay_s(plan, key),
        pre_stop_s=container.listens_for_s if container else None,
        grace_s=min((template.termination_grace_period_s for template in templates), default=None),
        container=(
            container.name if container and container_template and len(container_template.containers) > 1 else ""
        ),
        new_pods=None,
    )


def _delay_s(plan: TrafficPlan, key: StopCause) -> float | None:
    """Return the longest time from a pod's deletion until calls go elsewhere, or None if they never do.

    *key* is the index of the called Service and the cause of the failed calls.
    """
    stop, cause = plan.stops[key[0]], key[1]
    if cause == STOPPING:
        return stop.delay_s
    balancers = (find_load_balancer(plan, population) for population in range(len(plan.model.populations)))
    checks = [balancer.check for balancer in balancers if balancer and any(local is stop for local in balancer.local)]
    if cause != NO_POD_AT_ENTRY or not checks:
        return None
    return stop.delay_s + max(check.interval_s * check.failures for check in checks)
