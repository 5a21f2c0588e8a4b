"""Request paths made ready to run: stations in the order requests reach them, and the caller of each."""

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
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import TELEMETRY
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import USER, Call, Path, Station
from gxsim.model.spec.users import Edge
from gxsim.simulation.dependencies.delays import node_delays, user_delays
from gxsim.simulation.dependencies.graph import Graph, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import keeps_connections
from gxsim.simulation.dependencies.paths import looks_up
from gxsim.simulation.dependencies.unreachable_nodes import away, node_changes_s
from gxsim.traffic.topology.call_order import calls_of
from gxsim.traffic.topology.denials import EACH_CALL, EACH_CONNECTION, Denial, Denials, Hop, denials_of
from gxsim.traffic.topology.endpoints import Endpoints, edge_endpoints, service_endpoints, stopped_templates
from gxsim.traffic.topology.needs import connected_of, dns_reached_of, lookups_of, needs_met_of, without_data
from gxsim.traffic.topology.pool_sizes import PoolSizes, pool_sizes
from gxsim.traffic.topology.processors import Cores, replica_cores
from gxsim.traffic.topology.read_only import room_of
from gxsim.util.kernels.uptime import Windows

MOST_PINNED = 256  # chosen: connections of a node whose pods are kept track of; more would spread a little more evenly
RESOLVER_TIMEOUT_S = 10.0  # two attempts of 5 s: resolv.conf(5)
NOWHERE = -1  # column of a node that does not host the edge
# LabelNodeExcludeBalancers in k8s.io/api core/v1; kubeadm puts it on the nodes of the control plane.
NOT_BALANCED = "node.kubernetes.io/exclude-from-external-load-balancers"


@dataclass(frozen=True, slots=True, kw_only=True)
class Stop:
    """A step of some paths with what a visit costs there and who answers.

    *edge* is set for a proxy on nodes; ``column`` (nodes,) is then where each node stands among its hosts. ``cores``
    (replicas,) is the CPU that all visits of a pod share, from when on, at a station that computes; None where its
    servers serve in turn. ``within`` is set for connections that a pod of the step before keeps: visits stay in that
    pod. ``room`` is when replicas took writes, of those that refuse them at some time; none where no path writes.
    ``needs_met`` is when replicas had what they need to answer, of those that lack it at some time. ``pool_sizes`` is
    set for a pool whose database accepts too few connections at some time. Callers know of changes to the endpoints of
    its ``service`` after ``delay_s``; ``stopped`` are the templates of its pods that get SIGTERM.
    """

    name: str
    station: Station
    endpoints: Endpoints
    edge: Edge | None
    column: NDArray
    cores: tuple[Cores, ...] | None
    room: Mapping[int, Windows]
    needs_met: Mapping[int, Windows] = field(default_factory=dict)
    denied_needs: tuple[Denial, ...] = ()  # the calls for those needs that network policies refuse
    within: bool = False
    service: Service | None = None
    delay_s: float = 0.0
    stopped: tuple[PodTemplate, ...] = ()
    pool_sizes: PoolSizes | None = None

    def name_of(self, replica: int) -> str:
        """``namespace/pod`` of a *replica*, or the name of the host of an edge."""
        replicas = self.endpoints.replicas
        name = replicas.names[replicas.owner[replica]]
        return name if self.edge is not None else f"{self.name.partition('/')[0]}/{name}"

    @property
    def starts_empty(self) -> NDArray[np.bool_]:
        """(replicas,) those of a cache with stated pages that begin in the run."""
        return (self.endpoints.replicas.begin_s > 0) & (self.station.pages > 0)

    @property
    def is_bounded(self) -> bool:
        """Whether visits fail that find no place, or no connection in time, so that no queue grows for ever."""
        return self.station.places is not None or (self.within and self.station.pool_timeout_s is not None)

    @property
    def capacities(self) -> NDArray:
        """(replicas,) seconds of service that each can do in a second as it begins."""
        if self.cores is None:
            return np.full(len(self.endpoints.replicas.node), float(self.station.servers))
        return np.array([own[0][1] for own in self.cores], float)

    @property
    def over_time(self) -> Sequence[Cores] | None:
        """(replicas,) the cores of each, or the connections that its pool gets, from when on; None where they stay."""
        sizes, replicas = self.pool_sizes, self.endpoints.replicas
        if sizes is None or not sizes.accepted.stated:
            return self.cores
        lives = (
            (sizes.times_s >= begin_s) & (sizes.times_s < end_s)
            for begin_s, end_s in zip(replicas.begin_s, replicas.end_s, strict=True)
        )
        return [
            list(zip(sizes.times_s[life].tolist(), sizes.connections[life, replica].tolist(), strict=True))
            for replica, life in enumerate(lives)
        ]

    def could_s(self, begin_s: NDArray, end_s: NDArray) -> NDArray:
        """(replicas,) seconds of service that each could do within the stretches of time from *begin_s* to *end_s*."""
        return self.could_by_time_s(begin_s, end_s).sum(axis=1)

    def could_by_time_s(self, begin_s: NDArray, end_s: NDArray) -> NDArray:
        """(replicas, times) as ``could_s``, for each stretch of time."""
        replicas = self.endpoints.replicas
        fixed = [[(begin, servers)] for begin, servers in zip(replicas.begin_s, self.capacities, strict=True)]
        steps = self.over_time or fixed
        found = np.zeros((len(replicas.node), len(begin_s)))
        for replica, own in enumerate(steps):
            times_s = [time_s for time_s, _ in own[1:]]
            for from_s, to_s, (_, cores) in zip(
                [replicas.begin_s[replica], *times_s], [*times_s, replicas.end_s[replica]], own, strict=True
            ):
                found[replica] += cores * (np.minimum(to_s, end_s) - np.maximum(from_s, begin_s)).clip(min=0.0)
        return found

    @property
    def most(self) -> NDArray:
        """(replicas,) seconds of service that each can do in a second at its best."""
        if self.cores is None:
            return self.capacities
        return np.array([max(cores for _, cores in own) for own in self.cores], float)


@dataclass(frozen=True, slots=True)
class Group:
    """Steps ``first`` up to (not including) ``past``, called at the same time; ``enough`` answers end the wait."""

    first: int
    past: int
    enough: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """A path as positions: ``stops[i]`` of its i-th step, and the step that calls it (``USER`` for the first).

    ``steps`` are their names, pools of connections among them; ``groups`` are by their first step. Each call of
    the steps in ``lookups`` begins with a name lookup. ``denials`` are by step, of those whose calls or lookups network
    policies refuse at some time.
    """

    path: Path
    steps: tuple[str, ...]
    stops: tuple[int, ...]
    callers: tuple[int, ...]
    groups: Mapping[int, Group]
    lookups: frozenset[int]
    seeing_clients: frozenset[int] = frozenset()  # steps whose rate limit tells users apart by their own addresses
    denials: Mapping[int, Denials] = field(default_factory=dict)

    @property
    def lookup_timeout_s(self) -> float:
        """How long a caller waits for a name server that does not answer."""
        return min(RESOLVER_TIMEOUT_S, self.path.connect_timeout_s)

    def back_to(self, step: int, caller: int) -> list[int]:
        """Steps whose answers pass on the way from *step* back to *caller*: *step* first, *caller* left out."""
        answering = []
        while step != caller:
            answering.append(step)
            step = self.callers[step]
        return answering


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """Everything about the traffic of a run that no request changes.

    ``order`` lists stops so that every path visits them forwards; None where one comes back to a stop.
    ``node_s`` (nodes, nodes) and ``user_s`` (populations, nodes) are one-way delays.
    """

    model: Model
    routes: tuple[Route, ...]
    stops: tuple[Stop, ...]
    order: tuple[int, ...] | None
    node_names: tuple[str, ...]
    node_s: NDArray
    user_s: NDArray
    entry: NDArray  # (populations,) the node that DNS answers while all is well; 0 for those without an edge
    balanced_nodes: NDArray  # those over which a load balancer spreads populations without an edge
    down_s: NDArray  # (epochs,) when a node went down or came back
    down: NDArray  # (epochs, nodes) which are down, or cut off from users, from then on
    degradations: tuple[Degradation, ...]  # what slows links, processors and disks down
    dns_works: Mapping[int, Windows]  # when pods can look names up, by node; on other nodes they always can
    dns_reached: Mapping[int, Windows]  # when no partition keeps them from it, by pod
    # By route and step with kept connections, then by replica of the caller: when it has one or can open one.
    connected: Mapping[tuple[int, int], Mapping[int, Windows]]

    @property
    def visited_stops(self) -> list[Stop]:
        """The stops of ``routes``."""
        return [self.stops[number] for number in sorted({number for route in self.routes for number in route.stops})]

    @property
    def changes_s(self) -> NDArray:
        """When endpoints change, or what network policies refuse."""
        times_s = [stop.endpoints.times_s for stop in self.stops]
        times_s += [denials.times_s for route in self.routes for denials in route.denials.values()]
        return np.unique(np.concatenate(times_s))

    @property
    def feeds_back(self) -> bool:
        """Whether what happens at a step, or to a user, changes what happened before it on the way."""
        stations = (stop.station for stop in self.stops)
        at_stops = any(one.holds or one.upstream or one.retries or one.rate_limit for one in stations)
        at_stops = at_stops or any(route.path.rate_limits for route in self.routes)
        at_stops = at_stops or any(
            _stands_in(route, step, self.stops) for route in self.routes for step in route.denials
        )
        at_users = any(population.retries or population.users for population in self.model.populations)
        return self.order is None or at_stops or at_users or any(stop.starts_empty.any() for stop in self.stops)

    def node_down(self, node: NDArray, at_s: NDArray) -> NDArray:
        """(requests,) whether each node is down at each time."""
        if not self.down.any():
            return np.zeros(len(node), bool)
        return self.down[np.searchsorted(self.down_s, at_s, side="right") - 1, node]


def _stands_in(route: Route, step: int, stops: Sequence[Stop]) -> bool:
    """Whether the caller of *step* may be passed over, so that the pod before that makes the call."""
    return step > 0 and stops[route.stops[route.callers[step]]].station.passed_over


def is_external(plan: Plan, route: Route, step: int) -> bool:
    """Whether *step* of *route* is called from outside the cluster: by users or by an edge."""
    caller = route.callers[step]
    return caller == USER or plan.stops[route.stops[caller]].edge is not None


def found_from(plan: Plan, route: Route, step: int, node: int) -> Endpoints:
    """What a caller on *node* finds behind *step* of *route*, with the epochs, replicas and columns of its stop."""
    endpoints = plan.stops[route.stops[step]].endpoints
    return endpoints.for_callers(external=is_external(plan, route, step)).seen_from(node)


def plan_traffic(model: Model, timeline: Timeline, health: Health | None = None) -> Plan:
    """The plan of *model*'s paths that carry requests, on the cluster as *timeline* saw it.

    *health* is that of the run, where it is worked out already. Raises ScenarioError for paths that cannot be played.
    """
    health = health or Health(timeline, model)
    state = timeline.state
    paths = [path for path in model.paths if path.share > 0]
    names = list(dict.fromkeys(step for path in paths for step in path.steps))
    written = {path.steps[-1] for path in paths if path.writes}
    known = {name: _stop(model, health, name, written=name in written) for name in names}
    ways = [_with_pools(path, calls_of(path, health), known) for path in paths]
    known |= _bounded_pools(model, timeline, known)
    index = {name: number for number, name in enumerate(known)}
    stops = tuple(known.values())
    routes = tuple(_route(health, path, way, index) for path, way in zip(paths, ways, strict=True))
    routes = _with_denials(health, routes, stops) if health.refusals else routes
    down_s = node_changes_s(timeline)
    kept = {
        (number, step): (stops[route.stops[route.callers[step]]].endpoints.replicas, name)
        for number, route in enumerate(routes)
        for step, name in enumerate(route.steps)
        if name in route.path.steps and keeps_connections(model, route.path, name)
    }
    looks = [stops[route.stops[route.callers[step]]].endpoints.replicas for route in routes for step in route.lookups]
    dns_works = lookups_of(health) if looks or kept else {}
    return Plan(
        model=model,
        routes=routes,
        stops=stops,
        order=_order(routes, len(known)),
        node_names=tuple(node.name for node in state.nodes),
        node_s=node_delays(model.network, state.nodes),
        user_s=user_delays(model.network, model.populations, state.nodes),
        entry=np.array([state.node_index[p.edge] if p.edge else 0 for p in model.populations], np.int64),
        balanced_nodes=_balanced_nodes(state.nodes),
        down_s=down_s,
        down=away(timeline, down_s),
        degradations=timeline.degradations,
        dns_works=dns_works if looks else {},
        dns_reached=dns_reached_of(health, looks),
        connected={call: lacking for call, ends in kept.items() if (lacking := connected_of(health, dns_works, *ends))},
    )


def _balanced_nodes(nodes: Sequence[Node]) -> NDArray:
    included = [row for row, node in enumerate(nodes) if NOT_BALANCED not in node.labels]
    return np.array(included or range(len(nodes)), np.int64)


def _stop(model: Model, health: Health, name: str, *, written: bool) -> Stop:
    timeline, state = health.timeline, health.timeline.state
    station = model.station_of(name)
    assert station is not None, name
    edge = next((edge for edge in model.edges if edge.name == name), None)
    column = np.full(len(state.nodes), NOWHERE)
    if edge is not None:
        column[[state.node_index[host] for host in edge.nodes]] = np.arange(len(edge.nodes))
        endpoints = edge_endpoints(timeline, edge)
        return Stop(name=name, station=station, endpoints=endpoints, edge=edge, column=column, cores=None, room={})
    service = _with_called_ports(health.own.services[name], health.graph)
    delay_s = model.callers.delay_s(station, headless=service.headless)
    endpoints = service_endpoints(
        timeline,
        service,
        delay_s=delay_s,
        accepts_while_stopping=station.accepts_while_stopping,
        by_kube_proxy=station.upstream is None,
    )
    if service.session_affinity == "ClientIP" and station.upstream is None:
        station = dataclasses.replace(station, connections=1)  # all that comes from one address goes to one pod
    station = _with_connections(station, endpoints)
    room = room_of(timeline, endpoints.replicas) if written else {}
    needs_met, denied_needs = needs_met_of(health, endpoints.replicas)
    needs_met = {**needs_met, **without_data(health, endpoints.replicas)}
    cores = None
    if station.cpu_bound:
        cores = replica_cores(
            model, timeline, service.container_in, replicas=endpoints.replicas, threads=station.servers
        )
    return Stop(
        name=name,
        station=station,
        endpoints=endpoints,
        edge=None,
        column=column,
        cores=cores,
        room=room,
        needs_met=needs_met,
        denied_needs=denied_needs,
        service=service,
        delay_s=delay_s,
        stopped=stopped_templates(state, endpoints.replicas),
    )


def _with_called_ports(service: Service, graph: Graph) -> Service:
    """*service* with the ports that its callers name in their settings, beside those of its routes."""
    vertex = service_vertex(service.key)
    needs = (need for caller in graph.needed_by(vertex) for need in graph.needs(caller) if need.target == vertex)
    ports = [need.port for need in needs if need.port and need.kind != TELEMETRY]
    return dataclasses.replace(service, called_ports=(*service.called_ports, *ports)) if ports else service


def _with_connections(station: Station, endpoints: Endpoints) -> Station:
    """*station* with what follows from its ``pool``, or without one from its ``max_connections``.

    The connections of a pool stay with their pods. Without a pool each call has a connection, which a full pod refuses;
    where connections are kept open, calls wait for one.
    """
    most = station.max_connections
    if station.pool:
        is_pinned = not station.connections and station.upstream is None and endpoints.count.max() > 1
        return dataclasses.replace(station, connections=min(station.pool, MOST_PINNED)) if is_pinned else station
    if most is None:
        return station
    waits = station.connections or station.holds or station.changes or station.cpu_bound
    places = station.places if waits else min(station.places or most, most)
    return dataclasses.replace(station, servers=min(station.servers, most), places=places)


def _with_pools(path: Path, calls: Sequence[Call], known: dict[str, Stop]) -> list[Call]:
    """*calls* of a path, and pools of connections on the way.

    A pool is a stop inside the calling pod whose servers, the connections, are held until the answer; it joins *known*.
    """
    way, places = list[Call](), {USER: USER}
    for number, call in enumerate(calls):
        called, caller = known[call.step].station, places[call.caller]
        if called.pool and caller != USER:
            if call.together is not None:
                problem = f"{call.step} is called in parallel with other steps; remove its pool"
                raise ScenarioError("paths", f"{path.name}: {problem}")
            name = f"{way[caller].step} > {call.step}"
            known.setdefault(name, _pool(name, known[way[caller].step], called))
            way.append(Call(name, caller))
            caller = len(way) - 1
        places[number] = len(way)
        way.append(call._replace(caller=caller))
    return way


def _pool(name: str, caller: Stop, called: Station) -> Stop:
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
        caller, name=name, station=connections, cores=None, needs_met={}, denied_needs=(), within=True
    )


def _bounded_pools(model: Model, timeline: Timeline, known: Mapping[str, Stop]) -> dict[str, Stop]:
    """The pools among *known* that get fewer connections than they want; servers are the most that a pod gets."""
    bounded = {}
    for step in (name for name, stop in known.items() if stop.station.pool and not stop.within):
        for caller, sizes in pool_sizes(model, timeline, step).items():
            if pool := known.get(f"{caller} > {step}"):
                most = int(sizes.connections.max(initial=1)) if sizes.accepted.stated else sizes.wanted
                station = dataclasses.replace(pool.station, servers=most)
                bounded[pool.name] = dataclasses.replace(pool, station=station, pool_sizes=sizes)
    return bounded


def _route(health: Health, path: Path, way: Sequence[Call], index: Mapping[str, int]) -> Route:
    model, steps = health.model, tuple(call.step for call in way)
    first = {number: call.together for number, call in enumerate(way) if call.together and call.is_first}
    return Route(
        path=path,
        steps=steps,
        stops=tuple(index[step] for step in steps),
        callers=tuple(call.caller for call in way),
        groups={n: Group(n, n + len(one.steps), one.wait_for or len(one.steps)) for n, one in first.items()},
        lookups=frozenset(
            number for number, step in enumerate(steps) if step in path.steps and looks_up(model, path, step)
        ),
        seeing_clients=frozenset(number for number, call in enumerate(way) if _sees_clients(health, path, call)),
    )


def _with_denials(health: Health, routes: Sequence[Route], stops: Sequence[Stop]) -> tuple[Route, ...]:
    """*routes* with what network policies refuse of their calls; a hop that several have is judged once."""

    @cache
    def of_hop(number: int, callers: tuple[int, ...], lookups: str) -> Denials | None:
        stop, calling = stops[number], [stops[one] for one in callers]
        if stop.within or stop.service is None:
            return None
        hop = Hop(
            caller=calling[0].name.partition(" > ")[0] if calling else "",
            callers=tuple(one.endpoints.replicas for one in calling),
            service=stop.service,
            replicas=stop.endpoints.replicas,
            lookups=lookups,
            calling=tuple(one.service for one in calling if one.service),
        )
        return denials_of(health, hop)

    def of_step(route: Route, step: int) -> Denials | None:
        callers = [step]
        while callers[-1] > 0 and (len(callers) == 1 or _stands_in(route, callers[-2], stops)):
            callers.append(route.callers[callers[-1]])
        if (name := route.steps[step]) in route.path.indirect:
            return None
        is_kept = name in route.path.steps and keeps_connections(health.model, route.path, name)
        is_kept = is_kept and stops[route.stops[step]].station.upstream is None
        lookups = EACH_CALL if step in route.lookups else EACH_CONNECTION if is_kept else ""
        return of_hop(route.stops[step], tuple(route.stops[one] for one in callers[1:]), lookups)

    return tuple(
        dataclasses.replace(route, denials={n: own for n in range(len(route.stops)) if (own := of_step(route, n))})
        for route in routes
    )


def _sees_clients(health: Health, path: Path, call: Call) -> bool:
    """Whether the rate limit of a step knows the addresses of users.

    kube-proxy gives what comes from outside the address of the node, unless the policy is Local ("Using Source IP").
    """
    station, service = health.model.station_of(call.step), health.own.services.get(call.step)
    limits = [*(path.rate_limits if call.caller == USER else ()), station.rate_limit if station else None]
    is_kept = call.caller == USER and (service is None or service.external_traffic_policy == "Local")
    return any(is_kept if limit.client_address is None else limit.client_address for limit in limits if limit)


def _order(routes: Sequence[Route], stops: int) -> tuple[int, ...] | None:
    import networkx as nx  # start-up time: it takes as long as numpy, and runs without requests need none

    graph = nx.DiGraph()
    graph.add_nodes_from(range(stops))
    for route in routes:
        nx.add_path(graph, route.stops)
    return tuple(nx.lexicographical_topological_sort(graph)) if nx.is_directed_acyclic_graph(graph) else None
