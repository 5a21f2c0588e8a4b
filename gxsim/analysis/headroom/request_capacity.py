"""Compute how busy the stations, connection pools and ledgers of a Model are at the daily peak of its request rates."""

import math
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from gxsim.analysis.core.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.edits.load import LoadScope
from gxsim.analysis.headroom.request_limits import RequestLimit, RequestLimits
from gxsim.analysis.headroom.shortages import Resource, Shortage
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.scenario.channels import build_channels
from gxsim.analysis.scenario.data_plane import simulate_consensus
from gxsim.analysis.scenario.request_model import add_default_stations
from gxsim.errors import ScenarioError
from gxsim.fabric.capacity import stage_limits, without_faults
from gxsim.fabric.sharing import share_peer_resources
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.scenario.references import find_run_problems
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.rates import peak_rate, write_rate
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.capacity import (
    MAX_CONNECTIONS,
    WORKERS,
    MeasuredLoad,
    compute_capacity,
    demand_by_route,
    limiting_resource,
)
from gxsim.traffic.topology.pool_sizes import step_connection_limit
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan, plan_traffic
from gxsim.util.rng import Streams

BASELINE_S = 60.0  # long enough for the orderers to have a leader
POOL_ARROW = " > "  # between the caller and the called step in the name of a pool


def compute_request_limits(placed: Placed, scope: LoadScope) -> RequestLimits:
    """Compute the limits that the Model of *placed* gives for the load in *scope*."""
    case = placed.case
    peaks = (
        replace(users, rate=peak_rate(users), profile=(), bursts=(), trace=None) for users in case.model.populations
    )
    model = replace(case.model, populations=tuple(users for users in peaks if users.rate))
    has_requests = bool(model.populations) and any(path.share > 0 for path in model.paths)
    has_writes = any(write_rate(model, ledger) for ledger in model.ledgers)
    if not (has_requests or has_writes):
        return RequestLimits()
    scope, case = scope.with_requests(placed.state.cluster, model), add_default_stations(replace(case, model=model))
    start = SimulationStart(case, state=placed.state)
    timeline = next(simulate_failures(start, (), [RunSpec(faults=(), horizon_s=BASELINE_S)])).timeline
    health, limits, unknown_steps = Health(timeline, case.model), list[RequestLimit](), list[str]()
    if has_requests and (plan := _plan_traffic(case, health)):
        limits += _find_stop_limits(plan, placed.state, scope)
        unknown_steps += (stop.name for stop in plan.stops if stop.station.assumed)
    if has_writes and not any(find_run_problems(case.model, case.cluster, ("ledger",))):
        limits += _find_ledger_limits(case, health, scope)
    return RequestLimits(limits, unknown_steps)


def _plan_traffic(case: Case, health: Health) -> TrafficPlan | None:
    """Return None for paths that cannot be simulated. ``gxsim paths`` says why, and their limits count as unseen."""
    if any(find_run_problems(case.model, case.cluster, ("traffic",))):
        return None
    try:
        return plan_traffic(case.model, health.timeline, health)
    except ScenarioError:
        return None


def _find_stop_limits(plan: TrafficPlan, state: ClusterState, scope: LoadScope) -> Iterator[RequestLimit]:
    # Headroom compares usage with CPU limits and nodes itself, so that a station must not report the same shortage.
    stops = tuple(stop if stop.station.cpu_bound else replace(stop, cpu=None) for stop in plan.stops)
    plan = replace(plan, stops=stops)
    measured = MeasuredLoad(rates=np.array([users.rate for users in plan.model.populations]))
    capacity = compute_capacity(plan, measured)
    work_s, scoped_s = np.zeros(len(plan.stops)), np.zeros(len(plan.stops))
    for route, index, _, per_request_s in demand_by_route(plan, measured, 0.0):
        path = plan.routes[route].path
        work_s[index] += path.share * per_request_s[WORKERS].sum()
        scoped_s[index] += path.share * per_request_s[WORKERS].sum() * (path.name in scope.requests.paths)
    for index, stop in enumerate(plan.stops):
        caller, _, called = stop.name.rpartition(POOL_ARROW) if stop.is_pool else (stop.name, "", stop.name)
        if not work_s[index] or any(other.station.assumed for other in plan.stops if other.name == called):
            continue
        resource = Resource.CONNECTION_POOL if stop.is_pool else Resource.STATION
        if (
            limiting_resource(stop, int(capacity.replica[index]), is_cpu_bound=capacity.is_cpu_bound[index])
            == MAX_CONNECTIONS
        ):
            resource = Resource.MAX_CONNECTIONS
        namespace, _, name = caller.rpartition("/")
        saturation_rate = float(capacity.saturation_rate[index])
        yield RequestLimit(
            shortage=Shortage(ObjectRef("Edge" if stop.edge else "Service", namespace, name), resource, called),
            utilisation=capacity.rate / saturation_rate if saturation_rate else math.inf,
            share=float(scoped_s[index] / work_s[index]),
            service=stop.service,
            hosts=tuple(np.flatnonzero(stop.host_column >= 0).tolist()),
            replicas=_count_replicas(stop),
            pool=stop.station.pool if stop.is_pool else 0,
            spare_connections=_count_spare_connections(plan, state, called) if stop.is_pool else math.inf,
        )


def _count_replicas(stop: RouteStop) -> int:
    return int(np.count_nonzero(stop.endpoints.target[0] >= 0))


def _count_spare_connections(plan: TrafficPlan, state: ClusterState, step: str) -> float:
    """Return the connections that *step* accepts beyond today's pools. A database's default limit may be raised."""
    database = next(stop for stop in plan.stops if stop.name == step)
    accepted = step_connection_limit(state, database.station, step)
    if accepted is None or not accepted.is_configured:
        return math.inf
    callers = sum(_count_replicas(stop) for stop in plan.stops if stop.name.endswith(POOL_ARROW + step))
    return max(accepted.max_connections * _count_replicas(database) - database.station.pool * callers, 0)


def _find_ledger_limits(case: Case, health: Health, scope: LoadScope) -> Iterator[RequestLimit]:
    """Yield the slowest stage of each channel, with all its members up."""
    streams = Streams(case.scenario.seed)
    histories, _ = simulate_consensus(case, health.timeline, streams, with_answers=False)
    channels = list(build_channels(case, health, histories, streams))
    rates = [write_rate(case.model, channel.ledger) for channel in channels]
    for channel, rate in zip(share_peer_resources(channels, rates), rates, strict=True):
        slowest = stage_limits(without_faults(channel))[0]
        yield RequestLimit(
            shortage=Shortage(ObjectRef("Channel", "", channel.ledger.name), Resource.LEDGER, slowest.stage),
            utilisation=rate / slowest.rate if slowest.rate else math.inf,
            share=scope.find_write_share(case.model, channel.ledger),
        )
