"""Hold the changing state of each stop: pick endpoints for callers, and serve the queues of its pods."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.request_paths import StationChange
from gxsim.traffic.topology.endpoints import EMPTY
from gxsim.traffic.topology.keepalive import PinnedConnections, stop_connections
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan
from gxsim.traffic.vectorized.batches import RequestBatch
from gxsim.traffic.vectorized.tally import FULL, LOST, RequestCounts
from gxsim.util.kernels.balancing import pick_random, pick_round_robin
from gxsim.util.kernels.disruption import DisruptedStation, StationDisruption, make_customers
from gxsim.util.kernels.keyed import draw_salt, keyed_service_times, uniforms
from gxsim.util.kernels.queueing import Loop, bounded_any_order, by_replica, fifo_lanes, idle_servers
from gxsim.util.rng import Streams

CALL_DRAW = 2  # plus the step: the draw of ``Salts.hit`` that decides whether a call is made
ROUNDINGS = 4  # floating-point roundings per visit in the sums of the Little's law check


@dataclass(frozen=True, slots=True)
class Salts:
    """The salts that, together with the request ID, seed each kind of random draw at one Service or edge proxy."""

    service: int
    pick: int
    connection: int
    hit: int


@dataclass(slots=True)
class ReplicaQueues:
    """The queue state of all pods of a Service or edge proxy. Its queueing discipline decides which list is used.

    ``free`` holds the times at which FIFO threads become free, or the latest departures if the queue is bounded.
    ``disrupted`` is set for pods with scheduled changes. ``turns`` (nodes,) counts
    connections for round-robin balancing. ``inbox`` holds calls that are yet to be served, and ``in_flight`` those that
    have arrived but not finished.
    """

    free: list[NDArray]
    disrupted: list[DisruptedStation] | None = None
    turns: NDArray | None = None
    inbox: list[RequestBatch] = field(default_factory=list)
    in_flight: list[RequestBatch] = field(default_factory=list)
    present_s: float = 0.0  # total time that visits have spent here: departures minus arrivals
    rounding_s: float = 0.0  # bound on the floating-point error of `present_s`


@dataclass(slots=True)
class StopState:
    """A Service, edge proxy or pool during the simulation.

    ``number`` indexes ``plan.stops``; only ``queues`` changes.
    """

    number: int
    stop: RouteStop
    salts: Salts
    pinned: dict[bool, PinnedConnections]  # keyed by whether callers are external
    time_scales: dict[tuple[int, int], float]  # on the service times, by route and step
    queues: ReplicaQueues
    compiled: Loop | None = None  # the compiled FIFO queue, in large runs

    def service_times_s(self, batches: list[RequestBatch]) -> NDArray:
        """Draw the service time of each call in *batches*."""
        station = self.stop.station
        services_s = keyed_service_times(
            self.salts.service,
            _concat_column(batches, "ident"),
            station.service_time_s,
            scv=station.scv,
            distribution=station.distribution,
            samples=np.array(station.samples_s),
        )
        scales = [self.time_scales[batch.route, batch.step] for batch in batches]
        if any(scale != 1 for scale in scales):
            services_s *= np.repeat(scales, [len(batch.ident) for batch in batches])
        return services_s


@dataclass(frozen=True, slots=True, kw_only=True)
class ServedVisits:
    """The finished calls of ``batches``, as arrays in batch order.

    ``starts`` is NaN for calls that a full queue rejected. ``lost`` marks those that a scheduled change dropped.
    """

    batches: list[RequestBatch]
    services: NDArray
    starts: NDArray
    departures: NDArray
    lost: NDArray


def build_stop_state(plan: TrafficPlan, stop_index: int, streams: Streams, slot_edges_s: NDArray) -> StopState:
    """Create the empty queues and random seeds of the Service, edge proxy or pool ``plan.stops[stop_index]``.

    *slot_edges_s* bounds the reporting intervals. Pauses and crashes in the Model are scheduled up to its last value.
    """
    stop = plan.stops[stop_index]
    endpoints, station, nodes = stop.endpoints, stop.station, len(plan.node_s)
    pinned = stop_connections(plan, stop_index, streams)
    names = ("service", "picks", "keptopen", "hits")
    salts = Salts(*(draw_salt(streams.take(f"traffic/{name}/{stop.name}")) for name in names))
    replicas = len(endpoints.replicas.node)
    queues = ReplicaQueues(free=[idle_servers(station.places or station.servers) for _ in range(replicas)])
    if station.changes:
        rng = streams.take(f"traffic/changes/{stop.name}")
        queues.disrupted = [
            _build_disrupted_queue(stop, replica, rng, float(slot_edges_s[-1])) for replica in range(replicas)
        ]
    if station.balancing == "roundRobin":
        queues.turns = np.zeros(nodes, np.int64)
    scales = {
        (number, step): stop.time_scale(call)
        for number, route in enumerate(plan.routes)
        for step, call in enumerate(route.calls)
        if route.stops[step] == stop_index
    }
    return StopState(number=stop_index, stop=stop, salts=salts, pinned=pinned, time_scales=scales, queues=queues)


# ---- picking endpoints ----------------------------------------------------------------------------------------------


def pick_targets(
    stage: StopState, node: NDArray, at_s: NDArray, ident: NDArray, attempt: int = 0, *, external: bool = False
) -> NDArray:
    """Pick an endpoint of the Service *stage* for each connection that a caller on *node* makes at *at_s*.

    Return pod indices, or negative failure codes such as ``REFUSED``. The request IDs *ident* and the *attempt* number
    seed the choice. *external* means that the callers are outside the cluster. Round-robin order is by time among the
    connections passed here, which all belong to one path.
    """
    endpoints = stage.stop.endpoints.for_callers(external=external)
    if len(at_s) == 0:
        return np.empty(0, np.int64)
    epochs = np.searchsorted(endpoints.times_s, [at_s.min(), at_s.max()], side="right") - 1
    if epochs[0] == epochs[1]:
        epoch: NDArray = np.full(len(at_s), epochs[0])
    else:
        epoch = np.searchsorted(endpoints.times_s, at_s, side="right") - 1
    if stage.stop.edge is not None:
        return endpoints.target[epoch, stage.stop.host_column[node]]
    views = [(np.isin(node, side.nodes), view) for side, view in endpoints.views]
    count = endpoints.count[epoch]
    for callers, view in views:
        count[callers] = view.count[epoch[callers]]
    if stage.queues.turns is not None:
        pick = pick_round_robin(at_s, node, count, stage.queues.turns)
    else:
        pick = pick_random(uniforms(stage.salts.pick, ident, attempt), count)
    picked = endpoints.target[epoch, pick]  # a pick of -1 selects the last column, which is EMPTY
    for callers, view in views:
        picked[callers] = view.target[epoch[callers], pick[callers]]
    if not stage.pinned:
        return picked
    drawn = uniforms(stage.salts.connection, ident, attempt)
    pinned, connection = stage.pinned[external], (drawn * stage.stop.station.connections).astype(np.int64)
    persistent = pinned.target[np.searchsorted(pinned.times_s, at_s, side="right") - 1, node, connection]
    return np.where(persistent != EMPTY, persistent, picked)


# ---- serving visits -------------------------------------------------------------------------------------------------


def _serve_batches(stage: StopState, batches: list[RequestBatch], until_s: float) -> ServedVisits:
    """Serve the calls in *batches* at the Service *stage*, and return those whose outcome is final.

    *batches* must hold all calls that arrive before *until_s*.
    """
    if stage.queues.disrupted is not None:
        return _serve_with_changes(stage, batches, until_s)
    at_s, replica = _concat_column(batches, "at_s"), _concat_column(batches, "replica")
    services = stage.service_times_s(batches)
    starts, departures = _serve_fifo(stage, at_s, services, replica)
    return ServedVisits(
        batches=batches, services=services, starts=starts, departures=departures, lost=np.zeros(len(at_s), bool)
    )


def _concat_column(batches: list[RequestBatch], name: str) -> NDArray:
    """Concatenate the column *name* of all *batches*.

    Do not modify the result: a single batch's column is not copied.
    """
    if len(batches) == 1:
        return getattr(batches[0], name)
    kind = float if name == "at_s" else np.int64
    return np.concatenate([np.empty(0, kind), *(getattr(batch, name) for batch in batches)])


def _serve_with_changes(stage: StopState, batches: list[RequestBatch], until_s: float) -> ServedVisits:
    """Serve calls at a Service whose threads pause, crash or change in number. Return those done before *until_s*."""
    assert stage.queues.disrupted is not None
    at_s, replica, ident = (_concat_column(batches, name) for name in ("at_s", "replica", "ident"))
    services = stage.service_times_s(batches)
    left = []
    for index, disrupted in enumerate(stage.queues.disrupted):
        rows = np.flatnonzero(replica == index)
        rows = rows[np.lexsort((ident[rows], at_s[rows]))]
        arriving = make_customers(ident[rows], at_s[rows], services[rows])
        has_ended = stage.stop.endpoints.replicas.end_s[index] <= until_s  # so it gets no more calls
        left.append(disrupted.advance(arriving, np.inf if has_ended else until_s))
    stage.queues.in_flight += batches
    records = np.concatenate(left)
    finished, position = _take_finished(stage, records["ident"])
    records = records[position]
    begun = np.where(np.isnan(records["begun"]), records["departure"], records["begun"])
    services = np.where(records["lost"], records["departure"] - begun, records["service"])
    return ServedVisits(
        batches=finished,
        services=services,
        starts=records["departure"] - services,  # pauses and restarted work count as waiting
        departures=records["departure"],
        lost=records["lost"],
    )


def _take_finished(stage: StopState, idents: NDArray) -> tuple[list[RequestBatch], NDArray]:
    """Remove the calls with the request IDs *idents* from those in flight at the Service *stage*.

    Return their batches, and the index of each call in *idents*.
    """
    order = np.argsort(idents)
    sorted_idents = idents[order]
    finished, staying, positions = [], [], [np.empty(0, np.int64)]
    for batch in stage.queues.in_flight:
        index = np.searchsorted(sorted_idents, batch.ident).clip(max=max(len(sorted_idents) - 1, 0))
        is_finished = sorted_idents[index] == batch.ident if len(sorted_idents) else np.zeros(len(index), bool)
        if is_finished.any():
            finished.append(batch if is_finished.all() else batch.where(is_finished))
            positions.append(order[index[is_finished]])
        if not is_finished.all():
            staying.append(batch.where(~is_finished) if is_finished.any() else batch)
    stage.queues.in_flight = staying
    return finished, np.concatenate(positions)


def _serve_fifo(stage: StopState, at_s: NDArray, services: NDArray, replica: NDArray) -> tuple[NDArray, NDArray]:
    """Serve calls in the FIFO queues of their pods. Return their start and end times, NaN if the queue is full.

    Each call has an arrival time in *at_s*, a service time in *services* and a pod index in *replica*.
    """
    station, free = stage.stop.station, stage.queues.free
    if station.places is None:
        starts = fifo_lanes(at_s, services, replica, free, stage.compiled)
        return starts, starts + services
    starts, departures = np.empty(len(at_s)), np.empty(len(at_s))
    for index, visits in by_replica(replica, len(free)):
        starts[visits], departures[visits], free[index] = bounded_any_order(
            at_s[visits], services[visits], free[index], station.servers, stage.compiled
        )
    return starts, departures


def _build_disrupted_queue(
    stop: RouteStop, replica: int, rng: np.random.Generator, horizon_s: float
) -> DisruptedStation:
    """Build the queue of one pod with the pauses, crashes and thread changes that the Model schedules for it.

    *replica* is the pod's index in the Service *stop*, and changes are listed up to *horizon_s*. A pod that starts
    later has the number of threads that earlier changes set. A periodic change has a random phase for each pod.
    """
    replicas = stop.endpoints.replicas
    begin_s, name = float(replicas.begin_s[replica]), replicas.names[int(replicas.owner[replica])]
    occurrences: list[tuple[float, StationChange]] = []
    for change in stop.station.changes:
        phase = rng.random()  # drawn for every pod, so that narrowing the pattern does not shift other draws
        if fnmatchcase(name, change.pods):
            occurrences += [(time_s, change) for time_s in _occurrences_s(change, phase, horizon_s)]
    servers = initial_servers = stop.station.servers
    upcoming = []
    for time_s, change in sorted(occurrences, key=lambda occurrence: occurrence[0]):
        servers = servers if change.servers is None else change.servers
        if time_s <= begin_s:
            initial_servers = servers
            continue
        upcoming.append(
            StationDisruption(
                time_s=time_s,
                until_s=time_s + change.duration_s,
                servers=servers,
                work=change.work,
                keeps_queue=change.keeps_queue,
            )
        )
    return DisruptedStation(idle_servers(initial_servers), upcoming)


def _occurrences_s(change: StationChange, phase: float, horizon_s: float) -> list[float]:
    """List the times at which *change* occurs. A periodic one is shifted by the fraction *phase* of its period."""
    if change.every_s is None:
        return [change.at_s]
    return [float(time_s) for time_s in np.arange(change.at_s + phase * change.every_s, horizon_s, change.every_s)]


@dataclass(frozen=True, slots=True)
class Departures:
    """The finished calls of ``batch``, with their departure times and a mask of the failed ones for each cause."""

    batch: RequestBatch
    at_s: NDArray
    failed: dict[int, NDArray]


def serve(stage: StopState, until_s: float, tally: RequestCounts) -> list[Departures]:
    """Serve the calls that reach the Service *stage* before *until_s*. Count and return those that have finished."""
    due, later = [], []
    for batch in stage.queues.inbox:
        now = batch.at_s < until_s
        if now.all():
            due.append(batch)
            continue
        later.append(batch.where(~now))
        if now.any():
            due.append(batch.where(now))
    stage.queues.inbox = later
    return _count_departures(stage, _serve_batches(stage, due, until_s), tally) if due or stage.queues.in_flight else []


def _count_departures(stage: StopState, ended: ServedVisits, tally: RequestCounts) -> list[Departures]:
    """Count the finished calls *ended* in *tally*, and return them by batch. A call that outlasts its pod is lost."""
    if not ended.batches:
        return []
    at_s, replica = _concat_column(ended.batches, "at_s"), _concat_column(ended.batches, "replica")
    starts, departures, services = ended.starts, ended.departures, ended.services
    ends = stage.stop.endpoints.replicas.end_s[replica]
    rejected = np.isnan(starts)
    interrupted = (departures > ends) & ~rejected
    if rejected.any():
        starts, departures = np.where(rejected, at_s, starts), np.where(rejected, at_s, departures)
        services = np.where(rejected, 0.0, services)
    if interrupted.any():
        departures = np.maximum(at_s, np.minimum(departures, ends))
        starts = np.minimum(starts, departures)
        services = departures - starts
    lost = interrupted | ended.lost
    # For the check of Little's law.
    stage.queues.present_s += float((departures - at_s).sum())
    stage.queues.rounding_s += ROUNDINGS * np.finfo(float).eps * len(departures) * float(departures.max(initial=0.0))
    tally.count_work(stage.number, replica, services, departures)
    past, finished = 0, []
    for batch in ended.batches:
        part = slice(past, past + len(batch.at_s))
        past = part.stop
        sums = (batch.at_s - batch.left_s, starts[part] - batch.at_s, services[part])
        cell = batch.replica * tally.keys + batch.key
        tally.count_visits(batch.route, batch.step, stage.number, cell, sums)
        tally.shift_work(stage.number, batch.replica, batch.key, starts[part], departures[part], services[part])
        finished.append(Departures(batch, departures[part], {LOST: lost[part], FULL: rejected[part]}))
    return finished
