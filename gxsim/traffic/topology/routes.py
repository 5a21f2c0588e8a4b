"""Build the traffic plan of a run: the stops that each request path visits, and the caller of each step.

The plan holds everything that requests cannot change, so both engines and the closed forms share it.
"""

import dataclasses
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.state.degradation import Degradation
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import USER, Path, PathCall, Station
from gxsim.model.spec.users import Edge
from gxsim.simulation.dependencies.delays import node_delays, user_delays
from gxsim.simulation.dependencies.entry_nodes import node_changes_s, unreachable_nodes
from gxsim.simulation.dependencies.graph import Graph, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import keeps_connections
from gxsim.simulation.dependencies.load_balancers import find_balanced_nodes
from gxsim.simulation.dependencies.paths import needs_lookup_per_call
from gxsim.traffic.topology.call_order import expand_calls
from gxsim.traffic.topology.cpu_shares import CoreSchedule, replica_cores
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
# LabelNodeExcludeBalancers in k8s.io/api core/v1; kubeadm sets it on control-plane nodes.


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
    cores
        For each replica of a CPU-bound station, the cores that its visits share over time. None for other stations.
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
    edge: Edge | None
    host_column: NDArray
    cores: tuple[CoreSchedule, ...] | None
    writable: Mapping[int, Windows]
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
        """Whether a queue limit or a pool timeout rejects calls, so that the queue cannot grow without bound."""
        return self.station.places is not None or (self.is_pool and self.station.pool_timeout_s is not None)

    @property
    def initial_servers(self) -> NDArray:
        """The threads or cores of each pod when it starts."""
        if self.cores is None:
            return np.full(len(self.endpoints.replicas.node), float(self.station.servers))
        return np.array([schedule[0][1] for schedule in self.cores], float)

    @property
    def server_schedules(self) -> Sequence[CoreSchedule] | None:
        """The (time, cores or pooled connections) pairs of each pod. None if these are constant."""
        sizes, replicas = self.pool_sizes, self.endpoints.replicas
        if sizes is None or not sizes.accepted.is_configured:
            return self.cores
        lifetimes = (
            (sizes.times_s >= begin_s) & (sizes.times_s < end_s)
            for begin_s, end_s in zip(replicas.begin_s, replicas.end_s, strict=True)
        )
        return [
            list(zip(sizes.times_s[is_alive].tolist(), sizes.connections[is_alive, replica].tolist(), strict=True))
            for replica, is_alive in enumerate(lifetimes)
        ]

    def total_capacity_s(self, begin_s: NDArray, end_s: NDArray) -> NDArray:
        """Return each pod's thread-seconds or core-seconds, summed over the intervals from *begin_s* to *end_s*."""
        return self.capacity_per_interval_s(begin_s, end_s).sum(axis=1)

    def capacity_per_interval_s(self, begin_s: NDArray, end_s: NDArray) -> NDArray:
        """Return the (pods, intervals) thread-seconds or core-seconds in each interval from *begin_s* to *end_s*."""
        replicas = self.endpoints.replicas
        fixed = [[(begin, servers)] for begin, servers in zip(replicas.begin_s, self.initial_servers, strict=True)]
        schedules = self.server_schedules or fixed
        capacity_s = np.zeros((len(replicas.node), len(begin_s)))
        for replica, schedule in enumerate(schedules):
            times_s = [time_s for time_s, _ in schedule[1:]]
            for from_s, to_s, (_, cores) in zip(
                [replicas.begin_s[replica], *times_s], [*times_s, replicas.end_s[replica]], schedule, strict=True
            ):
                capacity_s[replica] += cores * (np.minimum(to_s, end_s) - np.maximum(from_s, begin_s)).clip(min=0.0)
        return capacity_s

    @property
    def peak_servers(self) -> NDArray:
        """The most threads or cores that each pod ever has."""
        if self.cores is None:
            return self.initial_servers
        return np.array([max(cores for _, cores in schedule) for schedule in self.cores], float)


@dataclass(frozen=True, slots=True)
class ParallelCalls:
    """The steps ``range(first, past)``, which are called in parallel. The caller waits for ``required`` responses."""

    first: int
    past: int
    required: int


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestRoute:
    """A request path resolved to indices. Its steps are numbered in call order and include connection pools.

    Attributes
    ----------
    steps
        The name of each step.
    stops
        The index of each step's stop in the plan.
    callers
        The step that calls each step, or ``USER`` for the first.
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
    callers: tuple[int, ...]
    groups: Mapping[int, ParallelCalls]
    lookups: frozenset[int]
    client_ip_steps: frozenset[int] = frozenset()
    denials: Mapping[int, HopDenials] = field(default_factory=dict)

    @property
    def lookup_timeout_s(self) -> float:
        """The time that a caller waits for a DNS server that does not respond."""
        return min(RESOLVER_TIMEOUT_S, self.path.connect_timeout_s)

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
        """Whether the outcome at a step can affect earlier steps or what users send, which requires the event loop."""
        stations = (stop.station for stop in self.stops)
        return (
            self.order is None
            or any(station.holds or station.upstream or station.retries or station.rate_limit for station in stations)
            or any(route.path.rate_limits for route in self.routes)
            or any(_can_bypass_caller(route, step, self.stops) for route in self.routes for step in route.denials)
            or any(population.retries or population.users for population in self.model.populations)
            or any(stop.starts_cold.any() for stop in self.stops)
        )

    def is_node_down(self, node: NDArray, at_s: NDArray) -> NDArray:
        """Return a (requests,) mask that is True where the node with row index *node* is down at *at_s*."""
        if not self.down.any():
            return np.zeros(len(node), bool)
        return self.down[np.searchsorted(self.down_s, at_s, side="right") - 1, node]


def _can_bypass_caller(route: RequestRoute, step: int, stops: Sequence[RouteStop]) -> bool:
    """Return True if the caller of *step* is bypassed when it fails, so that its own caller makes the call."""
    return step > 0 and stops[route.stops[route.callers[step]]].station.passed_over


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


def plan_traffic(model: Model, timeline: Timeline, health: Health | None = None) -> TrafficPlan:
    """Build the plan for the paths of *model* that have a share of the requests, on the cluster in *timeline*.

    Pass the *health* of the run if it is already computed. Raise ScenarioError if a path cannot be simulated.
    """
    health = health or Health(timeline, model)
    state = timeline.state
    paths = [path for path in model.paths if path.share > 0]
    names = list(dict.fromkeys(step for path in paths for step in path.steps))
    written = {path.steps[-1] for path in paths if path.writes}
    stops_by_name = {name: _build_stop(model, health, name, written=name in written) for name in names}
    path_calls = [_insert_pools(path, expand_calls(path, health), stops_by_name) for path in paths]
    stops_by_name |= _limited_pools(model, timeline, stops_by_name)
    index = {name: number for number, name in enumerate(stops_by_name)}
    stops = tuple(stops_by_name.values())
    routes = tuple(_build_route(health, path, calls, index) for path, calls in zip(paths, path_calls, strict=True))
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
        order=_sort_stops(routes, len(stops_by_name)),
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
        return RouteStop(
            name=name, station=station, endpoints=endpoints, edge=edge, host_column=column, cores=None, writable={}
        )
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
    station = _apply_connection_limits(station, endpoints)
    writable = replica_writable_windows(timeline, endpoints.replicas) if written else {}
    dependencies_up, denied_dependencies = dependency_windows(health, endpoints.replicas)
    dependencies_up = {**dependencies_up, **replicas_without_data(health, endpoints.replicas)}
    cores = None
    if station.cpu_bound:
        cores = replica_cores(
            model, timeline, service.serving_container, replicas=endpoints.replicas, threads=station.servers
        )
    return RouteStop(
        name=name,
        station=station,
        endpoints=endpoints,
        edge=None,
        host_column=column,
        cores=cores,
        writable=writable,
        dependencies_up=dependencies_up,
        denied_dependencies=denied_dependencies,
        service=service,
        delay_s=delay_s,
        terminated_templates=terminated_templates(state, endpoints.replicas),
    )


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


def _apply_connection_limits(station: Station, endpoints: EndpointHistory) -> Station:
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


def _insert_pools(path: Path, calls: Sequence[PathCall], stops_by_name: dict[str, RouteStop]) -> list[PathCall]:
    """Return the *calls* of *path* with a pool step before each pooled call, and add the pools to *stops_by_name*.

    A connection pool is modelled as a queue inside the calling pod. A call holds one connection until its response
    arrives.
    """
    expanded, new_position = list[PathCall](), {USER: USER}
    for position, call in enumerate(calls):
        called, caller = stops_by_name[call.step].station, new_position[call.caller]
        if called.pool and caller != USER:
            if call.together is not None:
                problem = f"{call.step} is called in parallel with other steps; remove its pool"
                raise ScenarioError("paths", f"{path.name}: {problem}")
            name = f"{expanded[caller].step} > {call.step}"
            stops_by_name.setdefault(name, _build_pool_stop(name, stops_by_name[expanded[caller].step], called))
            expanded.append(PathCall(name, caller))
            caller = len(expanded) - 1
        new_position[position] = len(expanded)
        expanded.append(call._replace(caller=caller))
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
        caller, name=name, station=connections, cores=None, dependencies_up={}, denied_dependencies=(), is_pool=True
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


def _build_route(health: Health, path: Path, calls: Sequence[PathCall], stop_index: Mapping[str, int]) -> RequestRoute:
    """Resolve the *calls* of the request *path* to indices.

    *stop_index* maps step names to indices of ``plan.stops``.
    """
    model, steps = health.model, tuple(call.step for call in calls)
    parallel = {position: call.together for position, call in enumerate(calls) if call.together and call.is_first}
    return RequestRoute(
        path=path,
        steps=steps,
        stops=tuple(stop_index[step] for step in steps),
        callers=tuple(call.caller for call in calls),
        groups={
            first: ParallelCalls(first, first + len(group.steps), group.wait_for or len(group.steps))
            for first, group in parallel.items()
        },
        lookups=frozenset(
            position
            for position, step in enumerate(steps)
            if step in path.steps and needs_lookup_per_call(model, path, step)
        ),
        client_ip_steps=frozenset(
            position for position, call in enumerate(calls) if _sees_client_ip(health, path, call)
        ),
    )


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
        while chain[-1] > 0 and (len(chain) == 1 or _can_bypass_caller(route, chain[-2], stops)):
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


def _sees_client_ip(health: Health, path: Path, call: PathCall) -> bool:
    """Return True if a rate limit of the called step sees the users' own IP addresses.

    kube-proxy replaces an external source address with the node's, unless externalTrafficPolicy is Local ("Using Source
    IP").
    """
    station, service = health.model.find_station(call.step), health.intrinsic.services.get(call.step)
    limits = [*(path.rate_limits if call.caller == USER else ()), station.rate_limit if station else None]
    preserves_ip = call.caller == USER and (service is None or service.external_traffic_policy == "Local")
    return any(preserves_ip if limit.client_address is None else limit.client_address for limit in limits if limit)


def _sort_stops(routes: Sequence[RequestRoute], stop_count: int) -> tuple[int, ...] | None:
    """Order the *stop_count* Services, edge proxies and pools so that all request paths *routes* call them in turn.

    Return their indices, or None if the calls form a cycle.
    """
    import networkx as nx  # imported late: as slow to import as numpy, and only needed for requests

    graph = nx.DiGraph()
    graph.add_nodes_from(range(stop_count))
    for route in routes:
        nx.add_path(graph, route.stops)
    return tuple(nx.lexicographical_topological_sort(graph)) if nx.is_directed_acyclic_graph(graph) else None
