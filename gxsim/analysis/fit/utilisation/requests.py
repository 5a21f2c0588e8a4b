"""The CPU, workers and connections that the requests of a Model occupy in each pod.

``traffic.capacity`` follows the calls, as it does for ``paths``. A step that has no pod in the input is assumed to run
elsewhere: it has no limit, and it passes on its calls.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.utilisation.table import NO_POD, Limit, LimitReading, Load, Pods
from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.demand.visit_cpu import find_measured_endpoints
from gxsim.kube.demand.workloads import CpuDemand, build_entry_from_requests
from gxsim.kube.state import NO_OWNER, pod_top_owners
from gxsim.kube.state.selection import PodMembership, get_service_table, service_membership
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import Node
from gxsim.model.spec.call_tree import call_stack
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import peak_rate
from gxsim.model.spec.request_paths import CPU_BOUND_SERVERS, TracedPath
from gxsim.model.spec.users import Population
from gxsim.simulation.dependencies.entry_nodes import entry_nodes
from gxsim.simulation.results.overloads import Basis, Resource
from gxsim.traffic.capacity import (
    CORES,
    MAX_CONNECTIONS,
    RESOURCES,
    WORKERS,
    MeasuredLoad,
    demand_by_route,
    limiting_resource,
)
from gxsim.traffic.topology.pool_sizes import callers_by_step, granted_connections
from gxsim.traffic.topology.routes import RequestRoute, RouteStop, called_services
from gxsim.traffic.topology.steady import Replicas, SteadyTopology, find_delays_s

MAX_CACHED_WORK = 256  # sets of endpoints
Arrivals = Mapping[tuple[int, str], float]  # as in ``Load``


class _StopWork(NamedTuple):
    """A ``stop`` with its endpoints, and their (resources, replicas, routes) seconds of work per request."""

    stop: RouteStop
    work_s: NDArray[np.float64]


class RequestDemand(NamedTuple):
    """The resource demand of requests at one instant.

    ``cpu_milli`` is by pod, and NaN unless requests of a known cost are routed to it. ``rate`` is the requests per
    second that arrive, before the factors on paths.
    """

    cpu_milli: NDArray[np.float64]
    readings: list[LimitReading]
    rate: float
    stopped_paths: frozenset[str]


class RequestMeter:
    """Routes the requests of *model* over the pods of *usage*. Raises ScenarioError if a path cannot be simulated.

    *earlier* is the meter of the state that this one is a copy of. Its endpoints are those whose usage was measured.
    """

    def __init__(self, model: Model, usage: CpuModel, began_unix_s: float, earlier: RequestMeter | None = None):
        self._model, self._usage, self._state = model, usage, usage.state
        if earlier and earlier.topology.services is not self._state.cluster.services:
            earlier = None
        self.topology: SteadyTopology = earlier.topology if earlier else SteadyTopology(model, self._state)
        self.load: ConfiguredLoad = earlier.load if earlier else ConfiguredLoad(model, began_unix_s)
        self._work: dict[object, list[_StopWork]] = earlier._work if earlier else {}
        self._members = dict(self._find_members())
        self._called = called_services(self.topology.routes, self.topology.stops)
        self.measured_pods: dict[str, NDArray[np.int64]] = dict(earlier.measured_pods) if earlier else {}
        for step, members in self._members.items():
            if step in self._called and step not in self.measured_pods:
                selected = members.pods[-1] if members.pods[-1].any() else members.ever
                self.measured_pods[step] = find_measured_endpoints(self._state, selected)
        self._was_running: NDArray[np.bool_] = earlier._was_running if earlier else self._state.pod_active.copy()
        self._was_running = np.pad(self._was_running, (0, len(usage.rows) - len(self._was_running)))
        calls = {step: called.mean_calls for step, called in self._called.items()}
        self.costs = self.load.measure_visit_cpu(usage, self._was_running, self.measured_pods, calls)
        self._steps_with_cpu = [step for step in self.measured_pods if self._find_request_cpu_s(step).any()]
        self._limited = [index for index in range(len(self.topology.stops)) if self._has_limit(index)]

    def _find_members(self) -> Iterator[tuple[str, PodMembership]]:
        services = get_service_table(self._state).by_key
        for step in dict.fromkeys(step for path in self._model.paths for step in path.steps):
            if step in services and (members := service_membership(self._state, services[step])).pods.any():
                yield step, members

    @cached_property
    def is_on_path(self) -> NDArray[np.bool_]:
        """A mask of the pods that are ever endpoints of a step."""
        return np.any([np.zeros(len(self._usage.rows), bool), *(pods.ever for pods in self._members.values())], axis=0)

    @property
    def role_changes_s(self) -> list[NDArray[np.float64]]:
        """The times at which each Service starts to select other pods."""
        return [members.from_s for members in self._members.values()]

    def loses_step(self, serving: NDArray[np.bool_]) -> bool:
        """Return True if a step with requests has none of its pods among those *serving*."""
        return not all(serving[pods].any() for pods in self.measured_pods.values())

    # ---- limits

    @property
    def unknown_steps(self) -> list[str]:
        """The steps whose workers are unknown."""
        return [stop.name for stop in self.topology.stops if not _has_known_workers(stop)]

    def find_untraced_workloads(self, paths: Container[str]) -> set[ObjectRef]:
        """Return the workloads that the named *paths* call according to the manifests alone, without a CPU time."""
        traced = (path for path in self._model.paths if isinstance(path, TracedPath) and path.name in paths)
        steps = {step for path in traced for step in path.untraced if step in self.measured_pods}
        pods = [pod for step in steps.difference(self._steps_with_cpu) for pod in self.measured_pods[step].tolist()]
        owners = set(pod_top_owners(self._state)[pods].tolist()) - {NO_OWNER}
        return {ObjectRef(*self._state.owners[owner].full_key) for owner in owners}

    def list_limits(self, basis: Basis) -> list[Limit]:
        """List the limits that ``measure`` reads."""
        limits, stops = [], self.topology.stops
        for index in self._limited:
            caller, called = self.topology.pools.get(index, (index, index))
            namespace, _, name = stops[caller].name.rpartition("/")
            subject = ObjectRef("Edge" if stops[caller].edge else "Service", namespace, name)
            resource = Resource.CONNECTION_POOL if stops[index].is_pool else Resource.WORKERS
            limits.append(Limit(subject, resource, stops[called].name, basis))
        return limits

    def _has_limit(self, index: int) -> bool:
        stops = self.topology.stops
        (caller, called), station = self.topology.pools.get(index, (index, index)), stops[index].station
        if self._runs_elsewhere(stops[caller]) or stops[called].station.assumed or not _has_known_workers(stops[index]):
            return False
        is_unlimited = station.cpu_bound and station.servers == CPU_BOUND_SERVERS and not station.max_connections
        is_unlimited = is_unlimited or station.has_stand_in_servers
        return not is_unlimited and all(change.servers is None for change in station.changes)

    def _runs_elsewhere(self, stop: RouteStop) -> bool:
        if stop.edge:
            return self._state.node_index.keys().isdisjoint(stop.edge.nodes)
        return stop.name not in self._members

    # ---- the CPU demand of whole workloads

    def _find_request_cpu_s(self, step: str) -> NDArray[np.float64]:
        """Return the CPU seconds per user request in each measured pod of *step*, if they share its calls evenly."""
        called, pods = self._called[step], self.measured_pods[step]
        derived_s, cpu_s = self.costs.at(step, pods), np.zeros(len(pods))
        for call, count in called.mean_calls:
            cpu_s += count * (called.station.configured_cpu_s(call) or derived_s * call.cpu_weight)
        return cpu_s / len(pods)

    def build_peak_demand(self) -> tuple[CpuDemand, set[int]]:
        """Return the demand at the daily peak, and the rows in which it follows from CPU times instead of usage.

        Workloads without usage get further rows.
        """
        usage, state, rate = self._usage, self._state, sum(map(peak_rate, self.load.populations))
        request_milli, services = np.zeros(len(usage.rows)), {}
        owners, entries, configured = pod_top_owners(state), list(usage.demand.entries), set()
        for step in self._steps_with_cpu:
            request_milli[self.measured_pods[step]] += 1000 * rate * self._find_request_cpu_s(step)
            services.update(dict.fromkeys(owners[self.measured_pods[step]].tolist(), self._called[step].service))
        for owner, service in services.items():
            pods = np.flatnonzero((owners == owner) & (request_milli > 0))
            if owner == NO_OWNER or not len(pods):
                continue
            row, milli = int(usage.rows[pods[0]]), float((request_milli + 1000 * self.costs.base_cores)[pods].sum())
            if row == NO_ROW:
                configured.add(len(entries))
                entries.append(build_entry_from_requests(state.cluster, state.owners[owner].workload, service, milli))
                continue
            unexplained, factor = float(self.costs.unexplained_share[pods[0]]), float(usage.demand.factors[row])
            if not unexplained and service.key not in self.costs.visit_s:
                configured.add(row)
            if entries[row].shares_work and factor:
                total_milli = round(unexplained * entries[row].total_milli + milli / factor, 6)
                entries[row] = entries[row]._replace(total_milli=total_milli)
        return replace(usage.demand, entries=tuple(entries)), configured

    # ---- one instant

    def find_arrivals(self, rates: Sequence[float], failed_nodes: Sequence[int]) -> Arrivals:
        """Return where the populations send their *rates* once DNS and load balancers have noticed *failed_nodes*."""
        failed, arrivals = {self._state.nodes[node].name for node in failed_nodes}, {}
        for index, (users, rate) in enumerate(zip(self._model.populations, rates, strict=True)):
            if (entry := self.find_entry(users, failed)) is not None:
                arrivals[index, entry] = rate
        return arrivals

    def find_entry(self, users: Population, failed: set[str]) -> str | None:
        """Return the entry node of *users*, "" for any, or None if they are locked out. A removed node is replaced."""
        model, state = self._model, self._state
        is_removed = users.edge not in state.node_index
        if not users.edge or not (is_removed or users.edge in failed):
            return users.edge
        if is_removed:
            names = {name for edge in model.edges if users.edge in edge.nodes for name in edge.nodes}
        else:
            names = entry_nodes(model, state.cluster, users)
        if nodes := [node for node in state.nodes if node.name in names and node.name not in failed]:
            return nodes[int(find_delays_s(model, (users,), nodes)[1].argmin())].name
        return "" if is_removed else None

    def measure(self, cpu: CpuModel, pods: Pods, load: Load, new_nodes: Sequence[Node]) -> RequestDemand:
        """Route *load* over *pods*, whose CPU limits are those in *cpu*."""
        topology, arrivals = self.topology, load.arrivals
        if arrivals is None:
            arrivals = self.find_arrivals(list(map(peak_rate, self.load.populations)), pods.failed_nodes)
        endpoints = {}
        for step, members in self._members.items():
            endpoints[step] = np.flatnonzero(pods.serving & members.pods[members.period(np.array(pods.time_s))])
        replicas = self._list_replicas(cpu, pods, endpoints)
        work = self._compute_work(replicas, arrivals, [*self._state.nodes, *new_nodes], pods.failed_nodes)
        rates = np.array([self._admit(route, arrivals, replicas) for route in topology.routes])
        rates *= [load.paths.get(route.path.name, 1.0) for route in topology.routes]
        shares = np.ones(len(cpu.rows)) if load.pod_shares is None else np.append(load.pod_shares, 1.0)[cpu.rows]
        cpu_milli, readings = np.full(len(cpu.rows), np.nan), []
        for index, (stop, work_s) in enumerate(work):
            caller, _ = topology.pools.get(index, (index, index))
            rows, busy = endpoints.get(topology.stops[caller].name), work_s @ rates
            if rows is not None:
                busy *= shares[rows]
                if stop.cpu:
                    cpu_milli[rows] = np.fmax(cpu_milli[rows], 0.0) + 1000 * busy[CORES]
            if index in self._limited:
                readings.append(_read_workers(stop, busy[WORKERS], rows))
        stopped = frozenset(route.path.name for route in topology.routes if _is_stopped(route, replicas))
        return RequestDemand(cpu_milli, readings, sum(arrivals.values()), stopped)

    def _admit(self, route: RequestRoute, arrivals: Arrivals, replicas: Sequence[Replicas]) -> float:
        """Return the requests per second on *route*, at most as many as the rate limits of its first step allow."""
        first, pods = self.topology.stops[route.stops[0]], len(replicas[route.stops[0]].nodes)
        share = route.path.share / sum(other.path.share for other in self.topology.routes)
        limits = [limit.rate * pods for limit in (*route.path.rate_limits, first.station.rate_limit) if limit]
        admitted = 0.0
        for (population, entry), rate in arrivals.items():
            clients = self._model.populations[population].clients
            if first.edge and first.edge.rate_limit:
                rate = min(rate, clients * first.edge.rate_limit * (1 if entry else pods))
            addresses = max(clients, len(self._state.nodes))  # Pods may see the addresses of the entry nodes.
            admitted += min(rate * share, addresses * min(limits, default=np.inf))
        return admitted

    def _list_replicas(self, cpu: CpuModel, pods: Pods, endpoints: Mapping[str, NDArray]) -> list[Replicas]:
        """List the replicas of each stop. Where nodes do not matter, all are on the first."""
        topology, replicas = self.topology, list[Replicas]()
        nodes = pods.nodes if topology.depends_on_placement else np.zeros_like(pods.nodes)
        for index, stop in enumerate(topology.stops):
            if stop.is_pool:
                caller, database = topology.pools[index]
                granted = self._grant_connections(database, endpoints).get(topology.stops[caller].name, ())
                replicas.append(Replicas(replicas[caller].nodes, connections=granted))
            elif stop.edge or stop.name not in endpoints:
                replicas.append(Replicas(self._find_hosts(stop, pods.failed_nodes)))
            elif stop.name in self._steps_with_cpu:
                rows = endpoints[stop.name]
                cores = np.minimum(cpu.usable[rows], cpu.capacity[pods.nodes[rows]]) / 1000
                columns = (nodes[rows], self.costs.at(stop.name, rows).round(12), cores)
                replicas.append(Replicas(*(tuple(column.tolist()) for column in columns)))
            else:
                replicas.append(Replicas(tuple(nodes[endpoints[stop.name]].tolist())))
        return replicas

    def _find_hosts(self, stop: RouteStop, failed_nodes: Sequence[int]) -> tuple[int, ...]:
        """Return the nodes of an edge proxy, or those through which a step that runs elsewhere makes its calls."""
        rows = self._state.node_index
        if stop.edge and not self._runs_elsewhere(stop):
            return tuple(rows[name] for name in stop.edge.nodes if name in rows and rows[name] not in failed_nodes)
        if self.topology.depends_on_placement:
            return tuple(row for row in rows.values() if row not in failed_nodes)
        return (0,)

    def _grant_connections(self, database: int, endpoints: Mapping[str, NDArray]) -> dict[str, tuple[int, ...]]:
        """Share the connections of *database* among the pods of its callers. New pods get those that are left."""
        stop, accepted = self.topology.stops[database], self.topology.connection_limits.get(database)
        callers = [step for step in self._callers[stop.name] if step in endpoints]
        if accepted is None or not callers:
            return {}
        pods = np.concatenate([endpoints[step] for step in callers])
        limit = accepted.max_connections * (len(endpoints[stop.name]) if stop.name in endpoints else 1)
        if limit >= stop.station.pool * len(pods):
            return {}
        wanted = stop.station.pool * np.array([self._was_running[pods], np.ones(len(pods))], np.int64)
        granted = granted_connections(wanted, [limit, limit])[-1]
        parts = np.split(granted, np.cumsum([len(endpoints[step]) for step in callers])[:-1])
        return {step: tuple(part.tolist()) for step, part in zip(callers, parts, strict=True)}

    @cached_property
    def _callers(self) -> Mapping[str, list[str]]:
        return callers_by_step(self._model)

    def _compute_work(
        self, replicas: Sequence[Replicas], arrivals: Arrivals, nodes: list[Node], failed_nodes: Sequence[int]
    ) -> list[_StopWork]:
        """Return the work at each stop. It is linear in the request rate, so other rates reuse it."""
        total, mix = sum(arrivals.values()), dict[tuple[int, str], float]()
        if not self.topology.depends_on_nodes:
            nodes, failed_nodes = nodes[:1], ()
            mix[0, nodes[0].name] = 1.0
        elif total:
            mix.update((source, round(rate / total, 6)) for source, rate in arrivals.items() if rate)
        else:
            mix[0, ""] = 1.0
        key = tuple(replicas), tuple(mix.items()), tuple(failed_nodes), tuple(node.name for node in nodes)
        if key not in self._work:
            users = tuple(replace(self._model.populations[index], edge=entry) for index, entry in mix)
            plan = self.topology.build_plan(replicas, users, nodes, failed_nodes)
            work_s = [np.zeros((len(RESOURCES), len(stop.nodes), len(plan.routes))) for stop in replicas]
            senders = MeasuredLoad(rates=np.array(list(mix.values())))
            for route, index, _, step_work_s in demand_by_route(plan, senders, 0.0, with_queues=True):
                work_s[index][..., route] += step_work_s
            if len(self._work) == MAX_CACHED_WORK:
                self._work.clear()
            self._work[key] = list(map(_StopWork, plan.stops, work_s, strict=False))
        return self._work[key]


def _has_known_workers(stop: RouteStop) -> bool:
    return not (stop.station.assumed or stop.station.has_unknown_servers)


def _read_workers(stop: RouteStop, busy: NDArray[np.float64], pods: NDArray | None) -> LimitReading:
    """Compare the *busy* workers or connections of the fullest replica of *stop* with those that it has."""
    if not len(busy):
        return LimitReading()
    workers = stop.pool_sizes.at(0.0) if stop.pool_sizes else stop.initial_servers
    replica = int(np.argmax(busy / np.maximum(workers, 1e-9)))
    lacks_connections = limiting_resource(stop, replica, is_cpu_bound=False) == MAX_CONNECTIONS
    return LimitReading(
        demand=float(busy[replica]),
        supply=float(workers[replica]),
        pods=len(busy),
        busiest_pod=NO_POD if pods is None else int(pods[replica]),
        resource=Resource.MAX_CONNECTIONS if lacks_connections else None,
    )


def _is_stopped(route: RequestRoute, replicas: Sequence[Replicas]) -> bool:
    """Return True if *route* waits for a step that has no replica, and has no way around it."""
    for step, index in enumerate(route.stops):
        if not (replicas[index].nodes or step in route.bypassed):
            calls = [route.calls[position] for position in call_stack(route.calls, step)]
            is_bypassed_pool = route.steps[step] not in route.path.steps
            if all(call.awaited and not call.wait_for for call in calls) and not is_bypassed_pool:
                return True
    return False
