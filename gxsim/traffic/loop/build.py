"""Convert a traffic plan into the structs of the event loop. Their counters share memory with a ``RequestCounts``."""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import LINK_ACTIONS, OUTSIDE, Degradation, Ends
from gxsim.model.base.input_limits import TIMES
from gxsim.model.spec.request_paths import Station
from gxsim.model.spec.users import FAILURES
from gxsim.traffic.loop import structs
from gxsim.traffic.loop.structs import (
    Agenda,
    Change,
    Event,
    Filter,
    Limit,
    Link,
    Population,
    Replica,
    Route,
    Service,
    Spans,
    Spread,
    Step,
    Stop,
    Tries,
    View,
    World,
    blank,
)
from gxsim.traffic.topology import routes as planned
from gxsim.traffic.topology.denials import Denials
from gxsim.traffic.topology.endpoints import Endpoints
from gxsim.traffic.topology.keepalive import Pinned
from gxsim.traffic.topology.processors import Cores
from gxsim.traffic.topology.routes import USER, Plan
from gxsim.traffic.vectorized.arrivals import Source
from gxsim.traffic.vectorized.stages import Stage, stage_of
from gxsim.traffic.vectorized.tally import (
    CAUSES,
    DEAD_NODE,
    DEAD_POD,
    DENIED,
    FULL,
    HANGING_POD,
    LOST,
    NEEDS_UNMET,
    RATE_LIMITED,
    READ_ONLY,
    TIMED_OUT,
    Tally,
)
from gxsim.util.kernels import upstream as nginx
from gxsim.util.kernels.keyed import MOST_PHASES, salt_of
from gxsim.util.kernels.service_times import DISTRIBUTIONS, balanced_share, erlang_phases, lognormal_sigma, usual
from gxsim.util.kernels.uptime import Windows, both
from gxsim.util.rng import Streams

MOST_CALLS = 5_000_000 * TIMES  # in flight at once; each takes about 400 bytes
WRITES_AT_ONCE = 1 << 16
NO_FLOATS, NO_INTS, NO_FLAGS = np.empty(0), np.empty(0, np.int64), np.empty(0, bool)
ALWAYS = Spans(edges_s=NO_FLOATS)
NOT_PINNED = Pinned(times_s=NO_FLOATS, found=np.empty((0, 0, 0), np.int64))
# The causes that each proxy_next_upstream condition covers. limit_req and a full pod respond with 503.
NEXT_ON = {
    nginx.ERROR: (DEAD_POD, LOST),
    nginx.TIMEOUT: (DEAD_NODE, DENIED, HANGING_POD, TIMED_OUT),
    nginx.HTTP_500: (READ_ONLY, NEEDS_UNMET),
    nginx.HTTP_503: (FULL, RATE_LIMITED),
}


def world_of(plan: Plan, sources: Sequence[Source], streams: Streams, tally: Tally, *, keep_writes: bool) -> World:
    """Build the state of the loop before the first request, with the same random salts as the vectorized engine."""
    stages = [stage_of(plan, index, streams, tally.edges_s) for index in range(len(plan.stops))]
    addresses = np.cumsum([len(plan.node_names), *(source.noun.clients for source in sources)]).tolist()
    stops = [_stop(plan, stage, tally) for stage in stages]
    pods = 1 + max(int(stop.endpoints.replicas.pod.max(initial=0)) for stop in plan.stops)
    external = replace(blank(Replica), node=OUTSIDE, pod=OUTSIDE, end_s=math.inf, hung_until_s=NO_FLOATS)
    routes = [_route(plan, index, stages, stops, tally) for index in range(len(plan.routes))]
    _add_limits(plan, routes, addresses[-1])
    return World(
        agenda=Agenda(),
        routes=routes,
        route_shares=np.cumsum([route.path.share for route in plan.routes], dtype=float),
        stops=stops,
        populations=[
            _population(plan, source, first_address) for source, first_address in zip(sources, addresses, strict=False)
        ],
        entries=[replace(external, node=node) for node in range(len(plan.node_names))],
        outside=external,
        node_s=_floats(plan.node_s),
        down_s=_floats(plan.down_s),
        down=np.ascontiguousarray(plan.down),
        links=[_link(fault, len(plan.node_names), pods) for fault in plan.degradations if fault.action in LINK_ACTIONS],
        link_salt=salt_of(streams.take("traffic/links")),
        route_salt=salt_of(streams.take("traffic/routes")),
        retry_salt=salt_of(streams.take("traffic/retries")),
        think_salt=salt_of(streams.take("traffic/think")),
        edges_s=_floats(tally.edges_s),
        sent=tally.sent,
        attempts=tally.attempts,
        outcomes=tally.outcomes,
        histograms=tally.histograms,
        latency_s=tally.latency_s,
        answers=tally.answers,
        keeps_writes=keep_writes,
        written_s=np.empty(WRITES_AT_ONCE),
        written_by=np.empty(WRITES_AT_ONCE, np.int64),
        counts=np.zeros(2, np.int64),
        most_calls=MOST_CALLS,
    )


def _floats(values: NDArray | Sequence[float]) -> NDArray:
    return np.ascontiguousarray(values, float)


def _ints(values: NDArray) -> NDArray:
    return np.ascontiguousarray(values, np.int64)


def _spans(windows: Windows | None) -> Spans:
    """Flatten *windows* into alternating start and end times. None means always."""
    return ALWAYS if windows is None else Spans(edges_s=np.append(windows.ravel(), math.inf))


def _among(causes: Sequence[int]) -> NDArray:
    """Return a mask over ``CAUSES`` that is True at the indices *causes*."""
    return np.isin(np.arange(len(CAUSES)), causes)


def _limit(rate: float, *, burst: int, delay: int, shape: tuple[int, int]) -> Limit:
    """Create an empty limit_req state for *rate* requests per second. *shape* is (zones, client addresses)."""
    excess, last_ms = np.zeros(shape, np.int64), np.zeros(shape, np.int64)
    return Limit(rate_milli=max(1, round(1000 * rate)), burst=burst, delay=delay, excess=excess, last_ms=last_ms)


# ---- stops and their replicas ----------------------------------------------------------------------------------------


def _stop(plan: Plan, stage: Stage, tally: Tally) -> Stop:
    """Build the struct for one stop, with its replicas and nginx balancers."""
    stop, station, stop_index = stage.stop, stage.stop.station, stage.number
    replicas = len(stop.endpoints.replicas.node)
    weights = np.arange(1.0, station.pages + 1) ** -station.page_skew
    loop_stop = Stop(
        replicas=[],
        service=_service(station, stage.salts.service),
        is_plain=not (station.holds or station.changes or station.places or stop.cores is not None),
        is_pool=stop.within,
        is_edge=stop.edge is not None,
        holds=station.holds,
        shares_cpu=stop.cores is not None,
        passed_over=station.passed_over,
        places=station.places or 0,
        wait_timeout_s=(station.pool_timeout_s if stop.within else None) or math.inf,
        request_bytes=station.request_bytes,
        answer_bytes=station.answer_bytes,
        times_s=_floats(stop.endpoints.times_s),
        column=_ints(stop.column),
        turns=NO_INTS if stage.now.turns is None else stage.now.turns,
        balancers=[],
        workers=0,
        tries=_tries(station),
        pick_salt=stage.salts.pick,
        connection_salt=stage.salts.connection,
        hit_ratio=station.hit_ratio,
        hit_salt=stage.salts.hit,
        page_shares=np.cumsum(weights / weights.sum()) if station.pages else NO_FLOATS,
        warm_s=tally.warm_s[stop_index],
        sums=tally.replicas[stop_index],
        held_s=tally.held_s[tally.held[stop_index]] if station.holds else np.empty((0, 0)),
        busy_s=tally.busy_s[stop_index],
        last_s=tally.last_s[stop_index],
        worked_s=tally.moved_s[stop_index],
        unserved=tally.unserved[stop_index],
        unlisted=tally.unlisted[stop_index],
    )
    loop_stop.replicas = [
        _replica(stage, loop_stop, *numbered_schedule)
        for numbered_schedule in enumerate(stop.over_time or [None] * replicas)
    ]
    if station.upstream is not None and stop.edge is None:
        _add_balancers(plan, stage, loop_stop)
    return loop_stop


def _service(station: Station, salt: int) -> Service:
    """Choose the service time distribution of *station* and compute its parameters."""
    kind = usual(station.scv) if station.distribution == "auto" else station.distribution
    phases = erlang_phases(station.scv) if kind == "erlang" else 1
    kind = "lognormal" if phases > MOST_PHASES else kind
    return Service(
        salt=salt,
        kind=DISTRIBUTIONS.index(kind),
        mean_s=station.service_time_s,
        phases=phases,
        shape=lognormal_sigma(station.scv) if kind == "lognormal" else balanced_share(station.scv),
        samples_s=_floats(station.samples_s),
    )


def _tries(station: Station) -> Tries | None:
    """Build the retry policy for calls to *station* from its ``upstream`` or ``retries``.

    Return None without either.
    """
    if upstream := station.upstream:
        return Tries(
            most=upstream.tries,
            for_s=upstream.try_for_s or math.inf,
            timeout_s=upstream.read_timeout_s,
            backoff_s=0.0,
            factor=1.0,
            jitter=0.0,
            repeated=_among([cause for word in upstream.next_upstream for cause in NEXT_ON.get(word, ())]),
            after_errors=nginx.HTTP_500 in upstream.next_upstream,
            repeats_writes=nginx.NON_IDEMPOTENT in upstream.next_upstream,
        )
    if retries := station.retries:
        return Tries(
            most=1 + retries.attempts,
            for_s=math.inf,
            timeout_s=retries.timeout_s or math.inf,
            backoff_s=retries.backoff_s,
            factor=retries.factor,
            jitter=retries.jitter,
            repeated=np.ones(len(CAUSES), bool),
            after_errors=retries.after_errors,
            repeats_writes=retries.writes,
        )
    return None


def _replica(stage: Stage, stop: Stop, index: int, schedule: Cores | None) -> Replica:
    """Build the struct for replica *index*. Unless the stop is plain FIFO, its end is a change that drops all calls."""
    replicas, station = stage.stop.endpoints.replicas, stage.stop.station
    servers, changes = _servers(stage, index, schedule)
    replica = Replica(
        number=index,
        node=int(replicas.node[index]),
        pod=int(replicas.pod[index]),
        end_s=float(replicas.end_s[index]),
        stop=stop,
        room=_spans(stage.stop.room.get(index)),
        needs_met=_spans(stage.stop.needs_met.get(index)),
        servers=servers,
        changes=changes,
        change=replace(blank(Event), kind=structs.CHANGE),
        wake=replace(blank(Event), kind=structs.WAKE),
        ends_s=np.empty(station.servers if stop.is_plain else 0),
        sharing=Agenda(),
        pages=np.zeros(station.pages, bool) if stage.stop.starts_empty[index] else NO_FLAGS,
        hung_until_s=np.zeros(station.servers if stop.is_pool else 0),
    )
    replica.change.replica = replica.wake.replica = replica
    if not stop.is_plain and replica.end_s < math.inf:
        end_s = replica.end_s
        last = Change(time_s=end_s, until_s=end_s, servers=0.0, work=structs.LOSES, keeps_queue=False)
        replica.changes = [*(change for change in changes if change.time_s < end_s), last]
    return replica


def _servers(stage: Stage, replica: int, schedule: Cores | None) -> tuple[float, list[Change]]:
    """Return the servers, cores or connections that *replica* starts with, and the later changes to them."""
    if schedule is not None:
        (_, first), *later = schedule
        return first, [
            Change(time_s=at_s, until_s=at_s, servers=cores, work=structs.FINISHED, keeps_queue=True)
            for at_s, cores in later
        ]
    if stage.now.disrupted is None:
        return stage.stop.station.servers, []
    station = stage.now.disrupted[replica]
    return len(station.free), [
        Change(
            time_s=disruption.time_s,
            until_s=disruption.until_s or disruption.time_s,
            servers=disruption.servers,
            work=structs.WORK.index(disruption.work),
            keeps_queue=disruption.keeps_queue,
        )
        for disruption in station.changes
    ]


def _add_balancers(plan: Plan, stage: Stage, stop: Stop) -> None:
    """Give *stop* one nginx balancer for each worker process on each node that calls it."""
    upstream, pods = stage.stop.station.upstream, len(stage.stop.endpoints.replicas.names)
    assert upstream is not None
    calls = [(route, step) for route in plan.routes for step, index in enumerate(route.stops) if index == stage.number]
    nodes = {node for route, step in calls for node in _calling_nodes(plan, route, step)}
    stop.workers = max(_workers(plan, route, step) for route, step in calls)

    def new() -> nginx.Balancer:
        rules = {"max_fails": upstream.max_fails, "fail_timeout_s": upstream.fail_timeout_s}
        return nginx.new_balancer(pods, policy=upstream.policy, **rules)  # type: ignore[arg-type]

    unused = new()
    stop.balancers = [
        new() if node in nodes else unused for node in range(len(plan.node_names)) for _ in range(stop.workers)
    ]


def _calling_nodes(plan: Plan, route: planned.Route, step: int) -> Sequence[int]:
    """Return the row indices of the nodes from which *step* can be called."""
    if route.callers[step] == USER:
        return range(len(plan.node_names))
    return plan.stops[route.stops[route.callers[step]]].endpoints.replicas.node.tolist()


def _workers(plan: Plan, route: planned.Route, step: int) -> int:
    """Return how many processes per node call *step*, each with its own counts of failures and connections.

    nginx workers share these counts only with the ``zone`` directive, which is off by default
    (ngx_http_upstream_module).
    """
    upstream, caller = plan.stops[route.stops[step]].station.upstream, route.callers[step]
    edge = plan.stops[route.stops[caller]] if caller != USER else None
    return edge.station.servers if edge and edge.edge and upstream and not upstream.zone else 1


# ---- routes ----------------------------------------------------------------------------------------------------------


def _route(plan: Plan, route_index: int, stages: Sequence[Stage], stops: Sequence[Stop], tally: Tally) -> Route:
    """Build the struct for one route, with its steps and the pseudo-step of the user."""
    route, path = plan.routes[route_index], plan.routes[route_index].path
    loop_route = Route(
        user=blank(Step),
        steps=[],
        retries=path.retries,
        connect_timeout_s=path.connect_timeout_s,
        answer_timeout_s=path.answer_timeout_s,
        lookup_timeout_s=route.lookup_timeout_s,
        patience_s=path.patience_s or math.inf,
        writes=path.writes,
        number=route_index,
    )
    ordered_events = _bits(structs.SEND) | _bits(structs.BACK) * (path.patience_s is not None)
    loop_route.user = replace(
        loop_route.user, number=USER, route=loop_route, stop=stops[route.stops[0]], in_order=ordered_events
    )
    groups = {step: group for group in route.groups.values() for step in range(group.first, group.past)}
    for step, stop in enumerate(stops[index] for index in route.stops):
        group = groups.get(step)
        loop_route.steps.append(
            Step(
                number=step,
                route=loop_route,
                stop=stop,
                caller=route.callers[step],
                visit=route.stops[:step].count(route.stops[step]),
                is_joined=group is not None,
                past=group.past if group else step + 1,
                enough=group.enough if group else 1,
                workers=_workers(plan, route, step),
                limits=[],
                sees_client=step in route.seeing_clients,
                views=_views(plan, route, step, stages[route.stops[step]]),
                resolves=_resolves(plan, route_index, step),
                filter=_filter(route.denials[step]) if step in route.denials else None,
                in_order=_in_order(stop, is_joined=group is not None),
                sums=tally.steps[route_index][step],
            )
        )
    return loop_route


def _add_limits(plan: Plan, routes: Sequence[Route], addresses: int) -> None:
    """Give each step the rate limit of its station, and each first step those of its path. Equal zones are shared."""
    zones = dict[tuple[int, object], Limit]()
    for route, loop_route in zip(plan.routes, routes, strict=True):
        for stop, step in zip(route.stops, loop_route.steps, strict=True):
            path_limits = enumerate(route.path.rate_limits if step.caller == USER else ())
            limits = {
                (limit.zone or (loop_route.number, position), limit.rate, limit.burst, limit.delay)
                for position, limit in path_limits
            }
            if limit := plan.stops[stop].station.rate_limit:
                limits.add((limit.zone, limit.rate, limit.burst, limit.delay))
            for zone in limits:
                if (stop, zone) not in zones:
                    _, rate, burst, delay = zone
                    shape = (len(step.stop.replicas), addresses)
                    zones[stop, zone] = _limit(rate, burst=burst, delay=delay, shape=shape)
                step.limits.append(zones[stop, zone])


def _bits(*kinds: int) -> int:
    return sum(1 << kind for kind in kinds)


def _in_order(stop: Stop, *, is_joined: bool) -> int:
    """Return a bit mask of the event kinds that affect other calls at *stop*, and so must run in order of time."""
    matters = {
        structs.SEND: len(stop.turns) or stop.tries is not None,
        structs.SERVED: len(stop.page_shares),
        structs.DONE: stop.holds,
        structs.BACK: is_joined or stop.tries is not None,
    }
    return _bits(structs.ARRIVE, structs.ENTER, *(kind for kind, applies in matters.items() if applies))


def _views(plan: Plan, route: planned.Route, step: int, stage: Stage) -> list[View]:
    """Return the endpoints of *step* as seen from each node. Nodes that see the same share one struct."""
    stop, views = plan.stops[route.stops[step]], dict[int, View]()
    by_node = [planned.found_from(plan, route, step, node) for node in range(len(plan.node_names))]
    pinned = stage.pinned.get(planned.is_external(plan, route, step), NOT_PINNED)
    for endpoints in by_node:
        if id(endpoints) not in views:
            views[id(endpoints)] = View(
                count=_ints(endpoints.count),
                target=_ints(endpoints.target),
                pinned=_ints(pinned.found),
                pinned_s=_floats(pinned.times_s),
                peers=_peers(plan, stop, endpoints),
            )
    return [views[id(endpoints)] for endpoints in by_node]


def _peers(plan: Plan, stop: planned.Stop, endpoints: Endpoints) -> list[nginx.Peers]:
    """List the pods that the nginx upstream knows in each epoch, with their node weights. Empty without an upstream."""
    upstream, peers = stop.station.upstream, list[nginx.Peers]()
    if upstream is None:
        return peers
    for epoch, count in enumerate(endpoints.count.tolist()):
        pods = endpoints.owner[epoch, :count]
        weights = [upstream.weights.get(plan.node_names[node], 1) for node in endpoints.home[epoch, pods].tolist()]
        peers.append(nginx.peers_of(pods.tolist(), weights))
    return peers


def _resolves(plan: Plan, route_index: int, step: int) -> list[Spans]:
    """Return when each calling replica has the address of *step*. An empty list means that all always have it."""
    route = plan.routes[route_index]
    if route.callers[step] == USER:
        return []
    callers = plan.stops[route.stops[route.callers[step]]].endpoints.replicas
    if step not in route.lookups or not (plan.dns_works or plan.dns_reached):
        connected = plan.connected.get((route_index, step))
        return [_spans(connected.get(replica)) for replica in range(len(callers.node))] if connected else []
    always, ends = np.array([[-math.inf, math.inf]]), zip(callers.node.tolist(), callers.pod.tolist(), strict=True)
    return [_spans(both(plan.dns_works.get(node, always), plan.dns_reached.get(pod, always))) for node, pod in ends]


def _filter(denials: Denials) -> Filter:
    calls, lookups = np.ascontiguousarray(denials.calls), np.ascontiguousarray(denials.lookups)
    return Filter(
        times_s=_floats(denials.times_s), nodes=denials.nodes, rows=_ints(denials.rows), calls=calls, lookups=lookups
    )


# ---- users and links -------------------------------------------------------------------------------------------------


def _population(plan: Plan, source: Source, first_address: int) -> Population:
    """Build the struct for the users of *source*, whose client addresses are numbered from *first_address*."""
    users, retries, limits = source.noun, source.noun.retries, dict[str, Limit]()
    edges, nodes = [plan.stops[route.stops[0]].edge for route in plan.routes], int(max(source.answers[1])) + 1
    for edge in (edge for edge in edges if edge is not None and edge.rate_limit):
        rate = edge.rate_limit or 0.0
        limits[edge.name] = _limit(rate, burst=edge.burst, delay=edge.delay, shape=(nodes, users.clients))
    causes = [1 + FAILURES.index(name) for name in (retries.failures or FAILURES)] if retries else []
    causes += [DENIED] if DEAD_NODE in causes else []  # a dropped packet looks like a dead node
    tries = Tries(
        most=1 + (retries.attempts if retries else 0),
        for_s=math.inf,
        timeout_s=math.inf,
        backoff_s=retries.backoff_s if retries else 0.0,
        factor=retries.factor if retries else 1.0,
        jitter=retries.jitter if retries else 0.0,
        repeated=_among(causes),
        after_errors=True,
        repeats_writes=True,
    )
    has_zones = any(stop.station.rate_limit or stop.station.upstream for stop in plan.stops)
    has_zones = has_zones or any(route.path.rate_limits for route in plan.routes)
    return Population(
        number=source.number,
        delay_s=_floats(plan.user_s[source.number]),
        clients=users.clients,
        first_address=first_address,
        client_salt=source.salt,
        client_shares=source.shares if users.skew else NO_FLOATS,
        needs_client=bool(limits) or has_zones or len(source.answers[0]) > 1,
        answers_s=_floats(source.answers[0]),
        answers=_ints(source.answers[1]),
        phases=source.phases,
        ttl_s=_floats(source.ttl_s),
        spreads=[
            Spread(times_s=_floats(spread.times_s), count=_ints(spread.count), nodes=_ints(spread.nodes))
            for spread in source.spreads
        ],
        limits=[limits.get(edge.name if edge else "", blank(Limit)) for edge in edges],
        tries=tries,
        connect_timeout_s=retries.connect_timeout_s if retries else 0.0,
        users=users.users,
        think_s=users.think_s,
    )


def _link(fault: Degradation, node_count: int, pod_count: int) -> Link:
    """Convert a network *fault* into masks over *node_count* nodes and *pod_count* pods."""
    near, far = fault.near, fault.far or Ends()

    def flags(rows: Sequence[int], count: int) -> NDArray:
        return np.append(np.isin(np.arange(count), rows), False)

    return Link(
        action=LINK_ACTIONS.index(fault.action),
        severs=fault.severs,
        amount=fault.amount,
        spread=fault.spread,
        begin_s=fault.begin_s,
        end_s=fault.end_s,
        near_nodes=flags(near.nodes, node_count),
        near_pods=flags(near.pods, pod_count),
        far_nodes=flags(far.nodes, node_count),
        far_pods=flags(far.pods, pod_count),
        far_is_rest=fault.far is None,
        in_pods=bool(near.pods or far.pods),
        acts_out=fault.direction != "from",
        acts_back=fault.direction != "to",
    )
