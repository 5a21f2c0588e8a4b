"""Simulate the requests of a run over the cluster's Timeline, with whichever engine the plan needs.

The vectorized engine is faster and needs no compiler, so it is used unless requests feed back on each other or may wait
for CPU. Random draws are hashes of the request's ID, so both engines give the same counts, however time is divided.
"""

import dataclasses
import math
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from copy import deepcopy

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.loop.compilation import COMPILATION_POLICY
from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.loop.users import MIN_REQUEST_INTERVAL_S
from gxsim.traffic.sampling import Sampler
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.configured_load import ConfiguredLoad, configured_load
from gxsim.traffic.topology.phases import TimeSlots, divide_into_slots, mark_cold_caches, split_at_load_changes
from gxsim.traffic.topology.routes import TrafficPlan, plan_traffic
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.flow import VectorizedEngine
from gxsim.util.kernels.uptime import within
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

REQUESTS_PER_CHUNK = 800_000  # with fewer, numpy's call overhead dominates; with more, arrays leave the CPU cache
REQUESTS_PER_LOOP_CHUNK = 100_000  # the event loop gains nothing from more
COMPILED_QUEUE_MIN_VISITS = 5_000_000  # above this, compiled queues save more time than loading them takes
CLOSED_LOOP_CHUNKS = 50  # for progress reports; the number of closed-loop requests is not known in advance
VISITS_PER_INTERPRETED_CHUNK = 10_000  # for progress reports

ASSUMPTIONS = (
    "Each step serves a request before it calls the next. A waiting thread is held only if the Model says so.",
    "A call costs one network round trip. It picks a new endpoint unless the Model sets `connections` or `pool`.",
    "A connection to a hung or unreachable pod stays open until a call times out, even if the endpoint is removed.",
    "A pooled connection carries one call at a time. A pool to a single pod is simulated as new connections.",
    "nginx 1.29.7 and later keep upstream connections open by default. Set `connections` on the step behind it.",
    "Edge requests are spread evenly over nginx workers. Each detects failed pods separately, unless `zone` is true.",
    "Without a `pool`, each call takes one of `maxConnections` or is refused.",
    "PostgreSQL accepts 97 connections by default (max_connections minus superuser_reserved_connections).",
    "Only a configured limit shrinks pools. Pods keep their connections, and later pods get what is left.",
    "The public name resolves to a node address, which clients cache for `dns.ttl`.",
    "Addresses do not change behind Cloudflare's proxy. Its DNS-only load balancers have their own TTL.",
    "Each call from a pod needs an uncached DNS lookup, unless its target sets `pool`, `connections` or `upstream`.",
    "Open connections need a lookup when their pod starts and, except for an `upstream`, once all targets stop.",
    "Edges call by address and need no DNS.",
    "A pod returns errors while a configured dependency is down. Inferred dependencies do not fail requests.",
    "Users still reach a node that is cut off from other nodes. Its kube-proxy keeps its last endpoints.",
    "Users and callers retry only as configured in the Model. Abandoned requests are still processed.",
    "A pod that stops loses its in-flight requests.",
    "Endpoint changes reach callers after 1s (headless: 5s), unless the Model sets `callers` or `endpointDelay`.",
    "A pod refuses connections after the preStop sleep of its serving container, unless `acceptsWhileStopping` is set.",
    "Users and edges follow externalTrafficPolicy, pods follow internalTrafficPolicy, and an `upstream` neither.",
    "A load balancer sends the users of an unhealthy node to the nearest healthy one.",
    "Connections to a dead pod are refused, those to an unreachable node time out, and a hung pod never responds.",
    "A CPU limit is a quota per 100ms. Pods share the cores of a busy node in proportion to their CPU requests.",
    "Without `cpuTime` or `cpuBound`, a visit's CPU time follows from usage. Without usage, CPU never delays it.",
)


def run_traffic(
    model: Model,
    timeline: Timeline,
    streams: Streams,
    *,
    health: Health | None = None,
    clock_s: float = 0.0,
    until_s: float | None = None,
    load_factor: float = 1.0,
    keep_writes: bool = False,
    is_judged: bool = False,
    progress: Callable[[float], None] | None = None,
) -> Traffic:
    """Send all requests from 0 to *until_s* (default: the horizon) and follow each to its end.

    *clock_s* is the time of day at the start. *keep_writes* fills ``writes_s`` for the ledger. Pass the *health* of the
    run if it is already computed. *progress* is called with the simulated time. If *model* has more or fewer requests
    than the run had, pass that *load_factor*, so that the CPU time of a visit stays the same.

    Queues are exact: time is processed in chunks only to bound memory. Requests in flight at the end are served as if
    nothing changed any more. Long steady periods are sampled, unless a ledger needs the time of every write.
    Set *is_judged* if objectives are decided on the result, so that rare requests keep their quantiles.

    Raise ScenarioError if the Model has no users or paths, or a path cannot be simulated.
    """
    if not model.populations or not any(path.share > 0 for path in model.paths):
        raise ScenarioError("model", "no requests are configured; add populations, and paths with a share")
    end_s = timeline.horizon_s if until_s is None else until_s
    plan = plan_traffic(model, timeline, health, clock_s=clock_s, load_factor=load_factor)
    load = configured_load(model.populations, clock_s, end_s)
    time_slots = split_at_load_changes(divide_into_slots(plan, end_s), load)

    def create_sources(streams: Streams, gaps_s: NDArray | None = None) -> list[RequestSource]:
        populations = range(len(model.populations))
        return [RequestSource(plan, timeline, index, clock_s, streams, gaps_s) for index in populations]

    with step(SIMULATE, "requests") as requests:

        def report(time_s: float) -> None:
            requests.advance(time_s, end_s)
            if progress is not None:
                progress(time_s)

        def simulate(slots: TimeSlots, streams: Streams, gaps_s: NDArray | None = None) -> Traffic:
            return _simulate(plan, load, slots, create_sources(streams, gaps_s), streams, keep_writes, report)

        if not (keep_writes and any(route.path.writes for route in plan.routes)):
            sampler = Sampler(plan, create_sources(deepcopy(streams)), time_slots, load, is_judged=is_judged)
            if traffic := sampler.run(lambda slots, gaps_s: simulate(slots, deepcopy(streams), gaps_s)):
                report(end_s)
                return traffic
        return simulate(time_slots, streams)


def _simulate(
    plan: TrafficPlan,
    load: ConfiguredLoad,
    slots: TimeSlots,
    sources: Sequence[RequestSource],
    streams: Streams,
    keep_writes: bool,
    progress: Callable[[float], None],
) -> Traffic:
    """Simulate every request that *sources* send until the end of *slots*."""
    populations, end_s = plan.model.populations, float(slots.edges_s[-1])
    rate = sum(users.rate * max((change.factor for change in users.profile), default=1.0) for users in populations)
    is_closed_loop = any(population.users for population in populations)
    per_chunk = REQUESTS_PER_LOOP_CHUNK if plan.needs_event_loop else REQUESTS_PER_CHUNK
    chunks = max(CLOSED_LOOP_CHUNKS if is_closed_loop else 1, math.ceil(rate * end_s / per_chunk))
    visits = _estimate_requests(load, end_s, sources[0].gaps_s) * max(len(route.stops) for route in plan.routes)
    with ExitStack() as stack:
        engine: VectorizedEngine | EventLoopEngine
        if plan.needs_event_loop:
            is_large = COMPILATION_POLICY.choose_compiled(visits)
            if not is_large:
                chunks = max(chunks, math.ceil(visits / VISITS_PER_INTERPRETED_CHUNK))
            loop = EventLoopEngine(plan, sources, streams, slots.edges_s, keep_writes=keep_writes, compiled=is_large)
            engine = stack.enter_context(loop)
        else:
            is_large = visits > COMPILED_QUEUE_MIN_VISITS
            engine = VectorizedEngine(plan, sources, streams, slots.edges_s, keep_writes=keep_writes, compiled=is_large)
        for chunk_end_s in np.linspace(0.0, end_s, chunks + 1)[1:].tolist():
            engine.advance(chunk_end_s)
            progress(chunk_end_s)
        tally = engine.finish()
    return Traffic(
        plan=plan,
        load=load,
        slots=mark_cold_caches(slots, plan, tally.warm_s),
        tally=tally,
        simulated_share=np.ones(len(slots.phase)),
        horizon_s=end_s,
        writes_s={name: np.sort(np.concatenate(times)) for name, times in (engine.written_s or {}).items()},
    )


def _estimate_requests(load: ConfiguredLoad, end_s: float, gaps_s: NDArray | None) -> float:
    """Estimate the requests before *end_s* and outside *gaps_s*. Closed-loop users count as if they never waited."""
    gaps_s = np.empty((0, 2)) if gaps_s is None else gaps_s
    edges_s = np.unique(np.concatenate([load.times_s, gaps_s.ravel(), [end_s]]).clip(max=end_s))
    middles_s = (edges_s[:-1] + edges_s[1:]) / 2
    requests = load.at(middles_s).sum(axis=1) * np.diff(edges_s)
    closed_loop_rate = sum(users.users / max(users.think_s, MIN_REQUEST_INTERVAL_S) for users in load.populations)
    return float(requests[~within(middles_s, gaps_s)].sum()) + closed_loop_rate * end_s


LEVELS = (0.1, 0.3, 0.5, 0.7, 0.8, 0.9, 0.95)  # as shares of the saturation rate
REQUESTS_PER_LEVEL = 200_000


def load_curve(
    model: Model, timeline: Timeline, seed: int, *, rate: float, saturation_rate: float, baseline_s: float
) -> list[tuple[float, Traffic]]:
    """Simulate *model* at each of ``LEVELS`` and return (request rate, traffic) pairs.

    *rate* is the model's own total rate. Load grows by adding clients rather than making each busier. No run is longer
    than *baseline_s*, the time until the first fault. All levels use the same random numbers, so they differ only in
    rate. The list is empty if *rate* is 0 or there is no finite, positive saturation rate.
    """
    if rate == 0 or not 0 < saturation_rate < math.inf:
        return []
    curve, health = [], Health(timeline, model)
    for level in LEVELS:
        factor = level * saturation_rate / rate
        populations = tuple(
            dataclasses.replace(
                users,
                rate=users.rate * factor,
                clients=max(1, round(users.clients * factor)),
                users=math.ceil(users.users * factor),
            )
            for users in model.populations
        )
        until_s = min(baseline_s, REQUESTS_PER_LEVEL / (level * saturation_rate))
        scaled = dataclasses.replace(model, populations=populations)
        traffic = run_traffic(scaled, timeline, Streams(seed), health=health, until_s=until_s, load_factor=factor)
        is_closed_loop = any(population.users for population in populations)  # they send less as latency grows
        curve.append((traffic.tally.sent.sum() / until_s if is_closed_loop else rate * factor, traffic))
    return curve
