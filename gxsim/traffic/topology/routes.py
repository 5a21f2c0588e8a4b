"""Build the traffic plan of a run: the stops that each request path visits, and the caller of each step.

The plan holds everything that requests cannot change, so both engines and the closed forms share it.
"""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.state import ClusterState
from gxsim.kube.state.degradation import Degradation
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.call_tree import NO_GROUP, USER, PathCall, count_calls, list_stages
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import ANSWER_TIMEOUT_S, Path, Station
from gxsim.model.spec.users import Edge
from gxsim.simulation.dependencies.delays import node_delays, user_delays
from gxsim.simulation.dependencies.entry_nodes import node_changes_s, unreachable_nodes
from gxsim.simulation.dependencies.graph import Graph, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import keeps_connections
from gxsim.simulation.dependencies.load_balancers import find_balanced_nodes
from gxsim.simulation.dependencies.paths import needs_lookup_per_call
from gxsim.traffic.topology.call_order import expand_calls
from gxsim.traffic.topology.cgroups import CpuPlanner, StopCpu
from gxsim.traffic.topology.cpu_costs import CalledService, CountedCall
from gxsim.traffic.topology.cpu_shares import CoreSchedule
from gxsim.traffic.topology.denials import EACH_CALL, EACH_CONNECTION, CallDenial, HopDenials, ServiceHop, evaluate_hop
from gxsim.traffic.topology.dependencies import (
    connection_windows,
    dependency_windows,
    dns_reachability_by_pod,
    dns_windows_by_node,
    replicas_without_data,
)
from gxsim.traffic.topology.endpoints import EndpointHistory, edge_endpoints, service_endpoints, terminated_templates
from gxsim.traffic.topology.pool_sizes import PoolSizes, pool_sizes
from gxsim.traffic.topology.read_only import replica_writable_windows
from gxsim.util.kernels.uptime import Windows

MAX_TRACKED_CONNECTIONS = 256  # assumed: connections tracked per node; more would spread the load slightly more evenly
RESOLVER_TIMEOUT_S = 10.0  # two attempts of 5 s: resolv.conf(5)
NOT_A_HOST = -1  # the `host_column` of a node that does not host the edge


@dataclass(frozen=True, slots=True, kw_only=True)
class RouteStop:
    """A stop on request paths: the pods of a Service, the hosts of an edge proxy, or a caller's connection pools.

    Its ``station`` holds the queueing parameters. A replica is one uninterrupted lifetime of a pod or host, and a visit
    is one call to it.

    Attributes
    ----------
    edge
        The proxy, if the stop runs on nodes rather than in pods.
    host_column
        (nodes,) the position of each node among the hosts of the edge.
    cpu
        The CPU that its visits need and that its replicas can get. None if their CPU time is unknown.
    writable
        When each replica accepts writes, for replicas whose disk fills up. Empty if no path writes to the stop.
    dependencies_up
        When the dependencies of each replica are available, for replicas that lose one at some time.
    denied_dependencies
        The calls to those dependencies that NetworkPolicies deny.
    is_pool
        Whether the stop is a connection pool. Its visits stay in the calling pod.
    delay_s
        The time until callers learn of an endpoint change.
    terminated_templates
        The templates of the pods that receive SIGTERM during the run.
    pool_sizes
        The connections that each pod gets, for a pool whose database accepts too few at some time.
    """

    name: str
    station: Station
    endpoints: EndpointHistory
    edge: Edge | None = None
    host_column: NDArray
    cpu: StopCpu | None = None
    writable: Mapping[int, Windows] = field(default_factory=dict)
    dependencies_up: Mapping[int, Windows] = field(default_factory=dict)
    denied_dependencies: tuple[CallDenial, ...] = ()
    is_pool: bool = False
    service: Service | None = None
    delay_s: float = 0.0
    terminated_templates: tuple[PodTemplate, ...] = ()
    pool_sizes: PoolSizes | None = None

    def replica_name(self, replica: int) -> str:
        """Return ``namespace/pod`` for the pod with the index *replica*, or the host name for an edge proxy."""
        replicas = self.endpoints.replicas
        name = replicas.names[replicas.owner[replica]]
        return name if self.edge is not None else f"{self.name.partition('/')[0]}/{name}"

    @property
    def starts_cold(self) -> NDArray[np.bool_]:
        """A (replicas,) mask of the cache pods that start during the run without their configured pages."""
        return (self.endpoints.replicas.begin_s > 0) & (self.station.pages > 0)

    @property
    def is_bounded(self) -> bool:
        """True if a queue limit or a pool timeout rejects calls, so that the queue cannot grow without bound."""
        return self.station.places is not None or (self.is_pool and self.station.pool_timeout_s is not None)

    @property
    def may_wait_for_cpu(self) -> bool:
        """True if a CPU limit or a busy node may delay visits."""
        return self.cpu is not None and self.cpu.may_bind

    def cpu_time_s(self, call: PathCall) -> NDArray:
        """Return the mean CPU time of *call* at each replica, or 0 if it is unknown."""
        replicas = len(self.endpoints.replicas.node)
        if self.cpu is None:
            return np.zeros(replicas)
        return np.full(replicas, self.station.configured_cpu_s(call) or self.cpu.derived_s * call.cpu_weight, float)

    def time_scale(self, call: PathCall) -> float:
        """Return the factor on the station's service times that gives those of *call*."""
        return call.service_time_s / self.station.service_time_s if call.service_time_s else 1.0

    def cores_at(self, times_s: NDArray) -> NDArray:
        """Return the (times, pods) cores that visits can get, which are inf if their CPU time is unknown."""
        cores = np.full((len(times_s), len(self.endpoints.replicas.node)), np.inf)
        for replica, schedule in enumerate(self.cpu.cores if self.cpu else ()):
            from_s, amounts = np.array(schedule).T
            cores[:, replica] = amounts[np.searchsorted(from_s[1:], times_s, side="right")]
        return cores

    @property
    def initial_servers(self) -> NDArray:
        """The workers or connections of each pod when it starts."""
        return np.full(len(self.endpoints.replicas.node), float(self.station.servers))

    @property
    def server_schedules(self) -> Sequence[CoreSchedule] | None:
        """The (time, pooled connections) pairs of each pod. None if these are constant."""
        sizes = self.pool_sizes
        if sizes is None or not sizes.accepted.is_configured:
            return None
        lifetimes = self.endpoints.replicas.is_alive(sizes.times_s).T
        return [
            list(zip(sizes.times_s[is_alive].tolist(), sizes.connections[is_alive, replica].tolist(), strict=True))
            for replica, is_alive in enumerate(lifetimes)
        ]

    def capacity_per_interval_s(self, begin_s: NDArray, end_s: NDArray) -> NDArray:
        """Return the (pods, intervals) worker-seconds in each interval from *begin_s* to *end_s*."""
        replicas = self.endpoints.replicas
        fixed = [[(begin, servers)] for begin, servers in zip(replicas.begin_s, self.initial_servers, strict=True)]
        return self.integrate(self.server_schedules or fixed, begin_s, end_s)

    def integrate(self, schedules: Sequence[CoreSchedule], begin_s: NDArray, end_s: NDArray) -> NDArray:
        """Integrate each pod's schedule of workers or cores over its life in each interval, as (pods, intervals)."""
        replicas = self.endpoints.replicas
        capacity_s = np.zeros((len(replicas.node), len(begin_s)))
        for replica, schedule in enumerate(schedules):
            times_s = [time_s for time_s, _ in schedule[1:]]
            for from_s, to_s, (_, cores) in zip(
                [replicas.begin_s[replica], *times_s], [*times_s, replicas.end_s[replica]], schedule, strict=True
            ):
                capacity_s[replica] += cores * (np.minimum(to_s, end_s) - np.maximum(from_s, begin_s)).clip(min=0.0)
        return capacity_s


@dataclass(frozen=True, slots=True)
class ParallelCalls:
    """The steps ``members``, called in parallel. After ``required`` responses, the request goes on at step ``past``."""

    members: tuple[int, ...]
    past: int
    required: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestRoute:
    """The call tree of a request path, resolved to indices.

    Its steps are numbered depth first. Each repeat of a call and each connection pool is a step of its own.

    Attributes
    ----------
    calls, steps, mean_calls
        The call to each step, its name, and how often a request makes it on average without failures.
    stops
        The index of each step's stop in the plan.
    callers
        The step that calls each step, or ``USER`` for the first.
    ends, hit_ends
        The step that follows all downstream calls of each step, and the one that follows a cache hit there.
    bypassed
        The caches whose failure counts as a miss. Their callers then make their downstream calls.
    write_step
        The step at which a write takes effect, or None if the path only reads.
    timeout_s
        How long users wait for a response.
    groups
        The parallel calls, keyed by their first step.
    lookups
        The steps whose calls each begin with a DNS lookup.
    client_ip_steps
        The steps whose rate limit sees the users' own IP addresses.
    denials
        The calls and lookups that NetworkPolicies deny, for the steps that have any.
    """

    path: Path
    steps: tuple[str, ...]
    stops: tuple[int, ...]
    calls: tuple[PathCall, ...]
    mean_calls: tuple[float, ...]
    callers: tuple[int, ...]
    ends: tuple[int, ...]
    hit_ends: tuple[int, ...]
    bypassed: frozenset[int]
    write_step: int | None
    timeout_s: float
    groups: Mapping[int, ParallelCalls]
    lookups: frozenset[int]
    client_ip_steps: frozenset[int] = frozenset()
    denials: Mapping[int, HopDenials] = field(default_factory=dict)

    @property
    def lookup_timeout_s(self) -> float:
        """The time that a caller waits for a DNS server that does not respond."""
        return min(RESOLVER_TIMEOUT_S, self.path.connect_timeout_s)

    def list_stages(self, caller: int) -> list[tuple[tuple[int, ...], int]]:
        """List what *caller* calls, in order: the steps that it calls at once, and how many responses it needs."""
        stages, step = [], caller + 1
        while step < self.ends[caller]:
            group = self.groups.get(step) or ParallelCalls((step,), self.ends[step], 1)
            stages.append((group.members, group.required))
            step = group.past
        return stages

    def return_path(self, step: int, caller: int) -> list[int]:
        """List the steps that a response passes from *step* (included) back to *caller* (excluded)."""
        answering = []
        while step != caller:
            answering.append(step)
            step = self.callers[step]
        return answering


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficPlan:
    """The request paths, network delays and failures of a run: everything that no request can change.

    ``routes`` are the paths, and ``stops`` are the Services, edge proxies and connection pools that they call.
    ``order`` lists the indices of ``stops`` so that every path calls them in that order. It is None if there is no such
    order, for example because a path calls a Service twice. ``node_s`` (nodes, nodes) and ``user_s`` (populations,
    nodes) are one-way network delays.
    """

    model: Model
    routes: tuple[RequestRoute, ...]
    stops: tuple[RouteStop, ...]
    order: tuple[int, ...] | None
    node_names: tuple[str, ...]
    node_s: NDArray
    user_s: NDArray
    entry: NDArray  # (populations,) the node that DNS returns without faults; 0 for a population without an edge
    balanced_nodes: NDArray  # the nodes over which a load balancer spreads populations without an edge
    down_s: NDArray  # (epochs,) when a node fails or recovers
    down: NDArray  # (epochs, nodes) mask of the nodes that are down or cut off from users
    degradations: tuple[Degradation, ...]  # faults that slow down links, CPUs and disks
    dns_works: Mapping[int, Windows]  # by node, when DNS lookups succeed; they always do on other nodes
    dns_reached: Mapping[int, Windows]  # by pod, when no partition separates it from DNS
    # By (route, step) with persistent connections, then by calling replica: when it has a connection or can open one.
    connected: Mapping[tuple[int, int], Mapping[int, Windows]]

    @property
    def visited_stops(self) -> list[RouteStop]:
        """The Services, edge proxies and connection pools that at least one request path calls."""
        return [self.stops[index] for index in sorted({index for route in self.routes for index in route.stops})]

    @property
    def changes_s(self) -> NDArray:
        """The sorted times at which endpoints or NetworkPolicy denials change."""
        times_s = [stop.endpoints.times_s for stop in self.stops]
        times_s += [denials.times_s for route in self.routes for denials in route.denials.values()]
        return np.unique(np.concatenate(times_s))

    @property
    def has_feedback(self) -> bool:
        """True if the outcome at a step can affect earlier steps or what users send."""
        stations = (stop.station for stop in self.stops)
        return (
            self.order is None
            or any(station.holds or station.upstream or station.retries or station.rate_limit for station in stations)
            or any(route.path.rate_limits for route in self.routes)
            or any(route.callers[step] in route.bypassed for route in self.routes for step in route.denials)
            or any(population.retries or population.users for population in self.model.populations)
            or any(stop.starts_cold.any() for stop in self.stops)
        )

    @property
    def needs_event_loop(self) -> bool:
        """True if requests feed back on each other, may wait for CPU or follow traces. Arrays simulate none."""
        is_traced = any(call.samples or call.delay_s for route in self.routes for call in route.calls)
        return self.has_feedback or is_traced or any(stop.may_wait_for_cpu for stop in self.stops)

    def is_node_down(self, node: NDArray, at_s: NDArray) -> NDArray:
        """Return a (requests,) mask that is True where the node with row index *node* is down at *at_s*."""
        if not self.down.any():
            return np.zeros(len(node), bool)
        return self.down[np.searchsorted(self.down_s, at_s, side="right") - 1, node]


def is_external(plan: TrafficPlan, route: RequestRoute, step: int) -> bool:
    """Return True if *step* of *route* is called from outside the cluster, by users or by an edge proxy."""
    caller = route.callers[step]
    return caller == USER or plan.stops[route.stops[caller]].edge is not None


def endpoints_seen_from(plan: TrafficPlan, route: RequestRoute, step: int, node: int) -> EndpointHistory:
    """Return the endpoints of a *step* of the request path *route* as a caller on *node* sees them over time.

    Periods and pods have the same indices for every node.
    """
    endpoints = plan.stops[route.stops[step]].endpoints
    return endpoints.for_callers(external=is_external(plan, route, step)).seen_from(node)


def plan_traffic(
    model: Model, timeline: Timeline, health: Health | None = None, *, clock_s: float = 0.0, load_factor: float = 1.0
) -> TrafficPlan:
    """Build the plan for the paths of *model* that have a share of the requests, on the cluster in *timeline*.

    Pass the *health* of the run if it is already computed. *clock_s* is the time of day at the start. *model* has
    *load_factor* times the requests of the run. Raise ScenarioError if a path cannot be simulated.
    """
    health = health or Health(timeline, model)
    state = timeline.state
    paths = [path for path in model.paths if path.share > 0]
    names = list(dict.fromkeys(step for path in paths for step in path.steps))
    written = {path.steps[-1] for path in paths if path.writes}
    stops_by_name = {name: _build_stop(model, health, name, written=name in written) for name in names}
    routes = build_routes(model, state, paths, stops_by_name)
    stops_by_name |= _limited_pools(model, timeline, stops_by_name)
    stops = tuple(stops_by_name.values())
    cpu = CpuPlanner(timeline, called_services(routes, stops), ConfiguredLoad(model, clock_s), load_factor).plan()
    stops = tuple(dataclasses.replace(stop, cpu=cpu.get(stop.name)) for stop in stops)
    routes = _add_denials(health, routes, stops) if health.denials else routes
    down_s = node_changes_s(timeline)
    persistent_calls = {
        (number, step): (stops[route.stops[route.callers[step]]].endpoints.replicas, name)
        for number, route in enumerate(routes)
        for step, name in enumerate(route.steps)
        if name in route.path.steps and keeps_connections(model, route.path, name)
    }
    dns_clients = [
        stops[route.stops[route.callers[step]]].endpoints.replicas for route in routes for step in route.lookups
    ]
    dns_works = dns_windows_by_node(health) if dns_clients or persistent_calls else {}
    return TrafficPlan(
        model=model,
        routes=routes,
        stops=stops,
        order=sort_stops(routes, len(stops_by_name)),
        node_names=tuple(node.name for node in state.nodes),
        node_s=node_delays(model.network, state.nodes),
        user_s=user_delays(model.network, model.populations, state.nodes),
        entry=np.array(
            [state.node_index[population.edge] if population.edge else 0 for population in model.populations], np.int64
        ),
        balanced_nodes=find_balanced_nodes(state, [stops[route.stops[0]].service for route in routes]),
        down_s=down_s,
        down=unreachable_nodes(timeline, down_s),
        degradations=timeline.degradations,
        dns_works=dns_works if dns_clients else {},
        dns_reached=dns_reachability_by_pod(health, dns_clients),
        connected={
            call: windows
            for call, ends in persistent_calls.items()
            if (windows := connection_windows(health, dns_works, *ends))
        },
    )


def build_routes(
    model: Model, state: ClusterState, paths: Sequence[Path], stops_by_name: dict[str, RouteStop]
) -> tuple[RequestRoute, ...]:
    """Resolve *paths* to the positions in *stops_by_name*, to which their connection pools are added."""
    path_calls = [_insert_pools(expand_calls(path, state), stops_by_name) for path in paths]
    stops = tuple(stops_by_name.values())
    return tuple(_build_route(model, path, calls, stops) for path, calls in zip(paths, path_calls, strict=True))


def _build_stop(model: Model, health: Health, name: str, *, written: bool) -> RouteStop:
    """Collect the endpoints, queueing parameters and failures of the Service or edge proxy called *name*.

    *written* says whether some request path writes to it.
    """
    timeline, state = health.timeline, health.timeline.state
    station = model.find_station(name)
    assert station is not None, name
    edge = next((edge for edge in model.edges if edge.name == name), None)
    column = np.full(len(state.nodes), NOT_A_HOST)
    if edge is not None:
        column[[state.node_index[host] for host in edge.nodes]] = np.arange(len(edge.nodes))
        endpoints = edge_endpoints(timeline, edge)
        station = dataclasses.replace(station, servers=station.threads)  # the CPU of hosts is not simulated
        return RouteStop(name=name, station=station, endpoints=endpoints, edge=edge, host_column=column)
    service = _with_called_ports(health.intrinsic.services[name], health.graph)
    delay_s = model.callers.delay_s(station, headless=service.headless)
    endpoints = service_endpoints(
        timeline,
        service,
        delay_s=delay_s,
        accepts_while_stopping=station.accepts_while_stopping,
        by_kube_proxy=station.upstream is None,
    )
    if service.session_affinity == "ClientIP" and station.upstream is None:
        station = dataclasses.replace(station, connections=1)  # one client address always reaches one pod
    station = apply_connection_limits(station, endpoints)
    writable = replica_writable_windows(timeline, endpoints.replicas) if written else {}
    dependencies_up, denied_dependencies = dependency_windows(health, endpoints.replicas)
    dependencies_up = {**dependencies_up, **replicas_without_data(health, endpoints.replicas)}
    return RouteStop(
        name=name,
        station=station,
        endpoints=endpoints,
        host_column=column,
        writable=writable,
        dependencies_up=dependencies_up,
        denied_dependencies=denied_dependencies,
        service=service,
        delay_s=delay_s,
        terminated_templates=terminated_templates(state, endpoints.replicas),
    )


def called_services(routes: Sequence[RequestRoute], stops: Sequence[RouteStop]) -> dict[str, CalledService]:
    """Collect the calls of all *routes* to each Service among *stops*."""
    services = {
        stop.name: CalledService(stop.service, stop.station, stop.endpoints)
        for stop in stops
        if stop.service is not None and not stop.is_pool
    }
    total = sum(route.path.share for route in routes)
    for route in routes:
        share, uncached = route.path.share / total, count_calls(route.calls, [0.0] * len(route.calls))
        for step, call in enumerate(route.calls):
            if call.step in services:
                counted = CountedCall(call, share * route.mean_calls[step], share * uncached[step])
                services[call.step].calls.append(counted)
    return services


def _with_called_ports(service: Service, graph: Graph) -> Service:
    """Add the ports that callers name in their configuration to the called ports of *service*."""
    vertex = service_vertex(service.key)
    dependencies = (
        dependency
        for caller in graph.direct_dependents(vertex)
        for dependency in graph.direct_dependencies(caller)
        if dependency.target == vertex
    )
    ports = [dependency.port for dependency in dependencies if dependency.port and dependency.kind != TELEMETRY]
    return dataclasses.replace(service, called_ports=(*service.called_ports, *ports)) if ports else service


def apply_connection_limits(station: Station, endpoints: EndpointHistory) -> Station:
    """Return the queueing parameters *station* with the limits that its pool or ``max_connections`` implies.

    Pooled connections stay with the pods that they were opened to. Without a pool, each call opens a connection, which
    a full pod refuses. With persistent connections, calls wait for a free one instead.
    """
    limit = station.max_connections
    if station.pool:
        is_pinned = not station.connections and station.upstream is None and endpoints.count.max() > 1
        return (
            dataclasses.replace(station, connections=min(station.pool, MAX_TRACKED_CONNECTIONS))
            if is_pinned
            else station
        )
    if limit is None:
        return station
    calls_wait = station.connections or station.holds or station.changes or station.cpu_bound
    places = station.places if calls_wait else min(station.places or limit, limit)
    return dataclasses.replace(station, servers=min(station.servers, limit), places=places)


def _insert_pools(calls: Sequence[PathCall], stops_by_name: dict[str, RouteStop]) -> list[PathCall]:
    """Return *calls* with a pool step before each pooled call, and add the pools to *stops_by_name*.

    A connection pool is modelled as a queue inside the calling pod. A call holds one connection until its response
    arrives.
    """
    expanded, new_position = list[PathCall](), {USER: USER}
    for position, call in enumerate(calls):
        called, caller = stops_by_name[call.step].station, new_position[call.caller]
        if called.pool and caller != USER:
            name = f"{expanded[caller].step} > {call.step}"
            stops_by_name.setdefault(name, _build_pool_stop(name, stops_by_name[expanded[caller].step], called))
            expanded.append(call._replace(step=name, caller=caller, service_time_s=None, cpu_time_s=None, delay_s=0.0))
            pool = len(expanded) - 1
            expanded.append(call._replace(caller=pool, group=NO_GROUP, wait_for=0, probability=1.0, awaited=True))
        else:
            expanded.append(call._replace(caller=caller))
        new_position[position] = len(expanded) - 1
    return expanded


def _build_pool_stop(name: str, caller: RouteStop, called: Station) -> RouteStop:
    """Build the queue for the connection pool that each pod of *caller* keeps to the step *called*."""
    connections = Station(
        step=name,
        service_time_s=0.0,
        scv=0.0,
        servers=called.pool,
        holds=True,
        pool=called.pool,
        pool_timeout_s=called.pool_timeout_s,
        source="pool",
    )
    return dataclasses.replace(
        caller, name=name, station=connections, dependencies_up={}, denied_dependencies=(), is_pool=True
    )


def _limited_pools(model: Model, timeline: Timeline, stops_by_name: Mapping[str, RouteStop]) -> dict[str, RouteStop]:
    """Return the connection pools that get fewer connections than configured, sized to the most that any pod gets."""
    limited = {}
    for step in (name for name, stop in stops_by_name.items() if stop.station.pool and not stop.is_pool):
        for caller, sizes in pool_sizes(model, timeline, step).items():
            if pool := stops_by_name.get(f"{caller} > {step}"):
                peak = int(sizes.connections.max(initial=1)) if sizes.accepted.is_configured else sizes.wanted
                station = dataclasses.replace(pool.station, servers=peak)
                limited[pool.name] = dataclasses.replace(pool, station=station, pool_sizes=sizes)
    return limited


def _build_route(model: Model, path: Path, calls: Sequence[PathCall], stops: Sequence[RouteStop]) -> RequestRoute:
    """Resolve the *calls* of the request *path*, which are listed depth first, to indices."""
    steps = tuple(call.step for call in calls)
    stop_index = {stop.name: index for index, stop in enumerate(stops)}
    stations = [stops[stop_index[step]].station for step in steps]
    ends = list(range(1, len(calls) + 1))
    for step in range(len(calls) - 1, 0, -1):
        ends[calls[step].caller] = max(ends[calls[step].caller], ends[step])
    hit_ends, bypassed = list[int](), set[int]()
    for step, call in enumerate(calls):
        hit_ends.append(ends[step] if call.bounds_hits else hit_ends[call.caller])
        has_fallback = step + 1 < hit_ends[step] or (path.tree is not None and step > 0)
        if stations[step].passed_over and has_fallback:
            bypassed.add(step)
    last_step = max(step for step, name in enumerate(steps) if name == path.steps[-1])
    return RequestRoute(
        path=path,
        steps=steps,
        stops=tuple(stop_index[step] for step in steps),
        calls=tuple(calls),
        mean_calls=tuple(count_calls(calls, [station.hit_ratio for station in stations])),
        callers=tuple(call.caller for call in calls),
        ends=tuple(ends),
        hit_ends=tuple(hit_ends),
        bypassed=frozenset(bypassed),
        write_step=last_step if path.writes else None,
        timeout_s=_request_timeout_s(path, stations),
        groups=_find_groups(calls, ends),
        lookups=frozenset(
            position
            for position, step in enumerate(steps)
            if step in path.steps and needs_lookup_per_call(model, path, step)
        ),
        client_ip_steps=frozenset(
            position for position, call in enumerate(calls) if _sees_client_ip(stops[stop_index[call.step]], path, call)
        ),
    )


def _find_groups(calls: Sequence[PathCall], ends: Sequence[int]) -> dict[int, ParallelCalls]:
    groups = {}
    for caller in dict.fromkeys(call.caller for call in calls if call.is_parallel):
        for members in list_stages(calls, caller):
            first = calls[members[0]]
            if first.is_parallel:
                groups[members[0]] = ParallelCalls(tuple(members), ends[members[-1]], first.wait_for or len(members))
    return groups


def _request_timeout_s(path: Path, stations: Sequence[Station]) -> float:
    """Return the response timeout of *path*. Its default does not cut short a longer timeout of one of *stations*."""
    if path.answer_timeout_s != ANSWER_TIMEOUT_S:
        return path.answer_timeout_s
    timeouts_s = [station.upstream.read_timeout_s for station in stations if station.upstream]
    timeouts_s += [station.retries.timeout_s or 0.0 for station in stations if station.retries]
    return max([ANSWER_TIMEOUT_S, *timeouts_s])


def _add_denials(
    health: Health, routes: Sequence[RequestRoute], stops: Sequence[RouteStop]
) -> tuple[RequestRoute, ...]:
    """Return the request paths *routes* with the calls that NetworkPolicies deny. Shared calls are evaluated once."""

    @cache
    def hop_denials(stop_index: int, caller_indices: tuple[int, ...], lookups: str) -> HopDenials | None:
        stop, callers = stops[stop_index], [stops[index] for index in caller_indices]
        if stop.is_pool or stop.service is None:
            return None
        hop = ServiceHop(
            caller=callers[0].name.partition(" > ")[0] if callers else "",
            callers=tuple(caller.endpoints.replicas for caller in callers),
            service=stop.service,
            replicas=stop.endpoints.replicas,
            lookups=lookups,
            caller_services=tuple(caller.service for caller in callers if caller.service),
        )
        return evaluate_hop(health, hop)

    def step_denials(route: RequestRoute, step: int) -> HopDenials | None:
        name = route.steps[step]
        if name in route.path.indirect:
            return None
        chain = [step]  # the step, its caller, and the steps that make the call when that caller is bypassed
        while chain[-1] > 0 and (len(chain) == 1 or chain[-1] in route.bypassed):
            chain.append(route.callers[chain[-1]])
        is_persistent = name in route.path.steps and keeps_connections(health.model, route.path, name)
        if step in route.lookups:
            lookups = EACH_CALL
        elif is_persistent and stops[route.stops[step]].station.upstream is None:
            lookups = EACH_CONNECTION
        else:
            lookups = ""
        return hop_denials(route.stops[step], tuple(route.stops[caller] for caller in chain[1:]), lookups)

    def route_denials(route: RequestRoute) -> dict[int, HopDenials]:
        return {step: denials for step in range(len(route.stops)) if (denials := step_denials(route, step))}

    return tuple(dataclasses.replace(route, denials=route_denials(route)) for route in routes)


def _sees_client_ip(stop: RouteStop, path: Path, call: PathCall) -> bool:
    """Return True if a rate limit of the called step sees the users' own IP addresses.

    kube-proxy replaces an external source address with the node's, unless externalTrafficPolicy is Local ("Using Source
    IP").
    """
    station, service = stop.station, stop.service
    limits = [*(path.rate_limits if call.caller == USER else ()), station.rate_limit]
    preserves_ip = call.caller == USER and (service is None or service.external_traffic_policy == "Local")
    return any(preserves_ip if limit.client_address is None else limit.client_address for limit in limits if limit)


def sort_stops(routes: Sequence[RequestRoute], stop_count: int) -> tuple[int, ...] | None:
    """Order the *stop_count* Services, edge proxies and pools so that all request paths *routes* call them in turn.

    Return their indices, or None if the calls form a cycle.
    """
    sorter = TopologicalSorter[int](dict.fromkeys(range(stop_count), ()))
    for route in routes:
        for earlier, later in pairwise(route.stops):
            sorter.add(later, earlier)
    try:
        return tuple(sorter.static_order())
    except CycleError:
        return None
