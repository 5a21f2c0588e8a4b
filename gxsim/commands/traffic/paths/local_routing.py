"""Try ``externalTrafficPolicy: Local`` on the Services that users enter at, and compare latency with and without it.

Both runs are short and get the same requests, so they differ only by the policy.
"""

import math
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.questions.scenario.traffic_problems import all_users
from gxsim.commands.traffic.paths.simulate import LocalOverload, PathsAnswer, simulate_paths
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.traffic.results.request_failures import LOAD_CAUSES
from gxsim.traffic.results.saturation import SATURATION
from gxsim.traffic.results.tables import ALL, PATHS, PathName, PathRow, PopulationName
from gxsim.traffic.topology.kube_proxy import ANYWHERE, LOCAL, routing_policy
from gxsim.traffic.topology.load_balancers import find_load_balancer
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan, is_external
from gxsim.traffic.vectorized.tally import ANSWERED

SAFE_UTILISATION = 0.6  # low enough that queueing does not hide the saving
TRIAL_REQUESTS = 100_000  # gives a median for every path and population with 0.2% of the requests
MIN_GAIN_SHARE, MIN_GAIN_S = 0.1, 0.005  # of the mean latency of all users, for the change to be worth its risk
MAX_EXTRA_FAILURE_SHARE = 0.001  # timing alone moves this many requests across a rate limit or a timeout


class LocalRoutingRow(Row, frozen=True):
    """Latency before and after externalTrafficPolicy: Local is set on the `local_services`, from two short runs with
    the same requests. Present only if that is faster on average and no more requests fail.
    """

    path: PathName
    population: PopulationName
    sent: Annotated[int, "Requests sent in each run"]
    p50_s: Annotated[float | None, "Median latency as configured", "p50"]
    local_p50_s: Annotated[float | None, "Median latency with the policy", "p50 if Local"]
    p99_s: Annotated[float | None, "p99 latency as configured", "p99"]
    local_p99_s: Annotated[float | None, "p99 latency with the policy", "p99 if Local"]


LOCAL_ROUTING = TableSchema.of(LocalRoutingRow, "local_routing", given_by=("gxsim paths",))


class LocalServiceRow(Row, frozen=True):
    """Services for which externalTrafficPolicy: Local is proposed, with its cost in availability and capacity."""

    service: Annotated[str, "The Service", "Service"]
    min_pods: Annotated[int, "Fewest pods on a node that has any", "Pods per node"]
    health_checked: Annotated[bool, "Whether a load balancer avoids nodes without a pod", "Health check"]
    saturation_rate: Annotated[float | None, "Requests per second that saturate the bottleneck of all paths"]
    local_saturation_rate: Annotated[float | None, "The same with the policy on all these Services"]


LOCAL_SERVICES = TableSchema.of(LocalServiceRow, "local_services", given_by=("gxsim paths",))


class LocalRoutingTrial(NamedTuple):
    """The *tables* ``local_routing`` and ``local_services`` if the policy is a gain, or else any *overload* by it."""

    tables: Mapping[str, AnyTable] = {}
    overload: LocalOverload | None = None


def find_local_candidates(result: PathsAnswer) -> set[str]:
    """Return the Services of *result* on which the policy is worth a trial."""
    return set(_find_candidates(result.traffic.plan)) if result.compares_regions and result.is_baseline_up else set()


def try_local_routing(result: PathsAnswer) -> LocalRoutingTrial:
    """Simulate the policy on those Services of *result* that it does not harm."""
    plan, services = result.traffic.plan, find_local_candidates(result)
    sent = int(result.traffic.tally.sent.sum())
    if not services or not sent:
        return LocalRoutingTrial()
    scenario, namespace = result.case.scenario, result.scope.namespace
    horizon_s = scenario.horizon_s * min(1.0, TRIAL_REQUESTS / sent)
    case = replace(result.case, model=plan.model, scenario=replace(scenario, horizon_s=horizon_s))
    before = result if sent <= TRIAL_REQUESTS else simulate_paths(case, namespace=namespace)
    after = simulate_paths(_with_local_policy(case, services), namespace=namespace)
    rejected = LocalRoutingTrial(overload=None if _find_overload(before) else _find_overload(after))
    if harmed := _find_harmed_services(before, after) & services:
        services -= harmed
        if not services:
            return rejected
        after = simulate_paths(_with_local_policy(case, services), namespace=namespace)
    if _find_harmed_services(before, after) or after.verdict > before.verdict or not _is_faster(before, after):
        return rejected
    return LocalRoutingTrial(tables_by_name(_latency_table(before, after), _service_table(before, after, services)))


def _find_overload(result: PathsAnswer) -> LocalOverload | None:
    step = next(iter(SATURATION.read(result.tables)), None)
    if step and step.saturation_rate and step.saturation_rate < step.offered_rate:
        max_load = result.case.cluster.load.cluster * step.saturation_rate / step.offered_rate
        return LocalOverload(step.step, step.saturation_rate, _round_down(SAFE_UTILISATION * max_load))
    return None


def _round_down(factor: float) -> float:
    """Round *factor* down to one significant digit."""
    unit = 10.0 ** math.floor(math.log10(factor))
    return math.floor(factor / unit) * unit


def _find_candidates(plan: TrafficPlan) -> Iterator[str]:
    """Yield the NodePort and LoadBalancer Services that send outside calls to any of their pods, on several nodes."""
    for route in plan.routes:
        for step, stop in enumerate(plan.stops[index] for index in route.stops):
            service = stop.service
            if service is None or service.type not in EXPOSED or not is_external(plan, route, step):
                continue
            is_balanced = stop.station.upstream is None and routing_policy(service, external=True) == ANYWHERE
            if is_balanced and len(_count_pods_by_node(stop)) > 1:
                yield service.key


def _count_pods_by_node(stop: RouteStop) -> list[int]:
    """Count the initial endpoints of *stop* on each node that has any."""
    replicas = stop.endpoints.replicas
    return np.unique(replicas.node[replicas.begin_s <= 0], return_counts=True)[1].tolist()


def _with_local_policy(case: Case, keys: Collection[str]) -> Case:
    services = tuple(
        replace(service, external_traffic_policy=LOCAL) if service.key in keys else service
        for service in case.cluster.services
    )
    return replace(case, cluster=replace(case.cluster, services=services))


def _first_phase_rows(result: PathsAnswer) -> Mapping[tuple[str, str], PathRow]:
    """Map (path, population) to its first row in the table ``paths``."""
    rows = dict[tuple[str, str], PathRow]()
    for row in PATHS.read(result.tables):
        rows.setdefault((row.path, row.population), row)
    return rows


def _find_harmed_services(before: PathsAnswer, after: PathsAnswer) -> set[str]:
    """Return the steps of the paths on which more requests fail *after* the change."""
    old, new = (result.traffic.tally.outcomes.sum(axis=2) for result in (before, after))  # (paths, outcomes)
    added = new - old
    by_load = added[:, LOAD_CAUSES].sum(axis=1)
    by_other_causes = -added[:, ANSWERED] - by_load
    is_harmed = (by_load > MAX_EXTRA_FAILURE_SHARE * new.sum(axis=1)) | (by_other_causes > 0)
    return {step for index in np.flatnonzero(is_harmed) for step in after.traffic.plan.routes[index].steps}


def _is_faster(before: PathsAnswer, after: PathsAnswer) -> bool:
    """Return True if the mean latency of all users falls enough to matter."""
    (users,) = all_users(before.tables["paths"])
    old, new = (_first_phase_rows(result)[ALL, users] for result in (before, after))
    if old.mean_s is None or new.mean_s is None or new.is_endless("p50"):
        return False
    return old.mean_s - new.mean_s >= max(MIN_GAIN_S, MIN_GAIN_SHARE * old.mean_s)


def _latency_table(before: PathsAnswer, after: PathsAnswer) -> Table[LocalRoutingRow]:
    local = _first_phase_rows(after)
    return LOCAL_ROUTING.build(
        LocalRoutingRow(
            path=row.path,
            population=row.population,
            sent=row.sent,
            p50_s=row.p50_s,
            local_p50_s=local[key].p50_s,
            p99_s=row.p99_s,
            local_p99_s=local[key].p99_s,
        )
        for key, row in _first_phase_rows(before).items()
    )


def _service_table(before: PathsAnswer, after: PathsAnswer, services: Collection[str]) -> Table[LocalServiceRow]:
    plan = after.traffic.plan
    old_rate, new_rate = (SATURATION.read(result.tables)[0].saturation_rate for result in (before, after))
    return LOCAL_SERVICES.build(
        LocalServiceRow(
            service=stop.name,
            min_pods=min(_count_pods_by_node(stop)),
            health_checked=_is_health_checked(plan, stop),
            saturation_rate=old_rate,
            local_saturation_rate=new_rate,
        )
        for stop in plan.visited_stops
        if stop.name in services
    )


def _is_health_checked(plan: TrafficPlan, stop: RouteStop) -> bool:
    """Return True if all users come through a load balancer that checks each node for a pod of *stop*."""
    for index, population in enumerate(plan.model.populations):
        balancer = find_load_balancer(plan, index)
        if population.edge and not (balancer and any(checked is stop for checked in balancer.local)):
            return False
    return True
