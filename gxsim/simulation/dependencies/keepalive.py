"""Keep-alive connections during a DNS outage. A pod without an open connection cannot resolve its target and fails."""

from collections.abc import Mapping, Sequence

import numpy as np

from gxsim.model.spec.dependencies import ANSWER
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.graph import (
    DNS,
    FROM_PATHS,
    PATH,
    SERVICE,
    Dependency,
    Graph,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.intrinsic_health import IntrinsicHealth
from gxsim.simulation.dependencies.paths import calling_step, needs_lookup_per_call
from gxsim.simulation.dependencies.policy_denials import container_lifetimes
from gxsim.simulation.dependencies.propagation import (
    FAILS,
    WORKING,
    WORKS,
    PropagatedStates,
    StateSeries,
    align_series,
    state_during,
    worst,
)
from gxsim.util.kernels.intervals import runs


def keeps_connections(model: Model, path: Path, step: str) -> bool:
    """Return True if pods call the Service *step* of *path* over keep-alive connections.

    Only new connections then need DNS. The result is False for calls from users, calls from or to a proxy, and a step
    without an entry in the Model's ``stations``.
    """
    proxies = {edge.name for edge in model.edges}
    between_pods = step not in proxies and calling_step(path, step) not in ("", *proxies)
    return between_pods and model.find_station(step) is not None and not needs_lookup_per_call(model, path, step)


def disconnected_state(
    intrinsic: IntrinsicHealth, model: Model, *, pod: int, step: str, dns: StateSeries
) -> StateSeries:
    """Return a state that fails while *pod* runs without a connection to *step* and *dns* is down.

    A pod has no connection if its containers started during the DNS outage, or if all pods of *step* that predate the
    outage have stopped. An nginx ``upstream`` keeps the address that it resolved at start-up, so only the first case
    applies to it.
    """
    station = model.find_station(step)
    return _disconnected_state(intrinsic, pod=pod, step=None if station and station.upstream else step, dns=dns)


def _disconnected_state(intrinsic: IntrinsicHealth, *, pod: int, step: str | None, dns: StateSeries) -> StateSeries:
    """Return a state that fails while *pod* runs without a connection to the Service *step* and *dns* is down.

    The pod has no connection if its containers started during the DNS outage, or once all pods of *step* that predate
    the outage have stopped. If *step* is None, only the first case applies.
    """
    ends_s, gaps = np.append(dns.times_s, np.inf), list[StateSeries]()
    for first, past in zip(*runs(dns.states == FAILS), strict=True):
        from_s, to_s = float(ends_s[first]), float(ends_s[past])
        kept_s = np.inf if step is None else _last_stop_s(intrinsic, step, from_s)
        for start_s, stop_s in container_lifetimes(intrinsic.timeline, pod):
            begin_s = kept_s if _predates_outage(start_s, from_s) else start_s
            end_s = min(stop_s, to_s)
            if begin_s < end_s:
                gaps.append(state_during(begin_s, end_s, FAILS))
    return worst(*gaps)


def _predates_outage(start_s: float, failure_s: float) -> bool:
    """Return True if a container started at *start_s* predates the DNS outage. One that runs at time 0 always does."""
    return start_s < failure_s or start_s == 0


def _last_stop_s(intrinsic: IntrinsicHealth, step: str, failure_s: float) -> float:
    """Return when the last pod of *step* that predates the DNS outage stops, and at least *failure_s*."""
    lives = (*container_lifetimes(intrinsic.timeline, pod) for pod in intrinsic.pods(service_vertex(step)))
    return max([failure_s, *(stop_s for start_s, stop_s in lives if _predates_outage(start_s, failure_s))])


def add_dns_connection_failures(
    states: PropagatedStates, intrinsic: IntrinsicHealth, model: Model | None = None
) -> PropagatedStates:
    """Extend *states* so that a workload fails while all of its serving pods lack both a connection and DNS.

    With a *model*, a request path also fails while no serving pod of one of its steps can call the next step.
    """
    dns, failed_lookups = states.overall(DNS), dict[Dependency, StateSeries]()
    if dns.states.max() != FAILS:
        return states
    for lookup in filter(None, map(states.graph.initial_dns_dependency, states.graph.workloads)):
        pods = intrinsic.pods(lookup.source)
        gaps = [_disconnected_state(intrinsic, pod=pod, step=None, dns=dns) for pod in pods]
        failed_lookups[lookup] = _all_disconnected_state(intrinsic, pods, gaps)
    failed_lookups |= _failed_path_lookups(states.graph, intrinsic, model, dns) if model else {}
    failed_lookups = {dependency: steps for dependency, steps in failed_lookups.items() if steps.states.any()}
    return _StatesWithLookups(states, failed_lookups) if failed_lookups else states


def _failed_path_lookups(
    graph: Graph, intrinsic: IntrinsicHealth, model: Model, dns: StateSeries
) -> dict[Dependency, StateSeries]:
    """Return a DNS edge for each request-path step with keep-alive connections, mapped to when that edge fails.

    It fails while *dns* is down and none of the serving pods that call the step has an open connection.
    """
    failed_lookups = dict[Dependency, StateSeries]()
    for path in model.paths:
        source = Vertex(PATH, "", path.name)
        for dependency in graph.direct_dependencies(source):
            step = dependency.target.key
            if dependency.kind == ANSWER and dependency.target.kind == SERVICE and keeps_connections(model, path, step):
                pods = intrinsic.pods(service_vertex(calling_step(path, step)))
                gaps = [disconnected_state(intrinsic, model, pod=pod, step=step, dns=dns) for pod in pods]
                why = f"new connections resolve {step}"
                lookup = Dependency(source=source, target=DNS, origin=FROM_PATHS, why=why)
                failed_lookups[lookup] = _all_disconnected_state(intrinsic, pods, gaps)
    return failed_lookups


def _all_disconnected_state(
    intrinsic: IntrinsicHealth, pods: Sequence[int], gaps: Sequence[StateSeries]
) -> StateSeries:
    """Return a state that fails while some of *pods* serve and all of those are disconnected.

    *gaps* has one series per pod, which fails while that pod has neither an open connection nor DNS.
    """
    if all(gap is WORKING for gap in gaps):
        return WORKING
    times_s, _, change = intrinsic.serving_changes
    points_by_pod = (intrinsic.change_indices([pod]) for pod in pods)
    serving = [StateSeries.from_changes(times_s[points], change[points] > 0) for points in points_by_pod]
    grid_s, states = align_series([*gaps, *serving])
    is_disconnected, is_serving = states[: len(pods)] == FAILS, states[len(pods) :] > 0
    is_down = is_serving.any(axis=0) & (is_disconnected | ~is_serving).all(axis=0)
    return StateSeries.from_changes(grid_s, np.where(is_down, FAILS, WORKS))


class _StatesWithLookups(PropagatedStates):
    """*states* plus DNS dependencies that apply only at times. *failed_lookups* says when each of them fails."""

    def __init__(self, states: PropagatedStates, failed_lookups: Mapping[Dependency, StateSeries]):
        self.failed_lookups = failed_lookups
        dependencies = [*states.dependencies, *failed_lookups]
        super().__init__(states.graph, states.intrinsic, dependencies, states.cuts, states.caps)

    def target_state(self, dependency: Dependency) -> StateSeries:
        return self.failed_lookups.get(dependency) or super().target_state(dependency)
