"""The traffic of a run: every request of every population through its path, on the timeline the cluster left."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from copy import copy
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.loop.run import Loop
from gxsim.traffic.topology.phases import Slots, slots, with_cold_caches, with_load_changes
from gxsim.traffic.topology.routes import Plan, plan_traffic
from gxsim.traffic.topology.stated_load import StatedLoad, stated_load
from gxsim.traffic.vectorized.arrivals import Source
from gxsim.traffic.vectorized.flow import Flow
from gxsim.traffic.vectorized.tally import Tally
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

REQUESTS_AT_ONCE = 800_000  # fewer, and each call does too little; more, and the arrays leave the cache
FEW_VISITS = 10_000  # Python plays them in the time that it takes to load the compiled loop
MANY_VISITS = 5_000_000  # from which on compiled queues save more than it takes to load them
PIECES_OF_WAITING_USERS = 50  # for the progress; how many requests they send is not known before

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
    "CPU-bound pods get the serving container's CPU limit, or a share by requests if the node is short of CPU.",
    "Service times of other pods do not grow with node load.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Traffic:
    """What was counted: ``tally`` by population and slot.

    ``writes_s`` are the times, in order, at which writes were done at the last step of their path, by that step's name;
    none unless they were asked for.
    """

    plan: Plan
    load: StatedLoad
    slots: Slots
    tally: Tally
    horizon_s: float
    writes_s: Mapping[str, NDArray]
    has_all_routes: bool = True

    def of_routes(self, numbers: Sequence[int]) -> "Traffic":
        """The requests of some routes; what is counted by stop or by population stays that of all."""
        tally, plan = copy(self.tally), replace(self.plan, routes=tuple(self.plan.routes[n] for n in numbers))
        for name in ("sent", "outcomes", "histograms", "latency_s", "answers"):
            setattr(tally, name, getattr(tally, name)[list(numbers)])
        tally.steps = [tally.steps[number] for number in numbers]
        return replace(self, plan=plan, tally=tally, has_all_routes=False)


def run_traffic(
    model: Model,
    timeline: Timeline,
    streams: Streams,
    *,
    health: Health | None = None,
    clock_s: float = 0.0,
    until_s: float | None = None,
    keep_writes: bool = False,
    progress: Callable[[float], None] | None = None,
) -> Traffic:
    """Send every request from 0 to *until_s* (None: the horizon) and follow it to its end.

    *clock_s* is the time of day at the start; *keep_writes* fills ``writes_s`` for the ledger. Queues are exact; pieces
    of time only bound memory. Requests under way at the horizon are served as if nothing changed any more. Raises
    ScenarioError for a model without users or paths, or with paths that lead nowhere. *health* is that of the
    run, where it is worked out already.
    """
    if not model.populations or not any(path.share > 0 for path in model.paths):
        raise ScenarioError("model", "no requests are configured; add populations, and paths with a share")
    end_s = timeline.horizon_s if until_s is None else until_s
    plan = plan_traffic(model, timeline, health)
    load = stated_load(model.populations, clock_s, end_s)
    cut = with_load_changes(slots(plan, end_s), load)
    sources = [Source(plan, timeline, number, clock_s, streams) for number in range(len(model.populations))]
    rate = sum(p.rate * max((c.factor for c in p.profile), default=1.0) for p in model.populations)
    has_waiting = any(population.users for population in model.populations)
    pieces = max(PIECES_OF_WAITING_USERS if has_waiting else 1, int(np.ceil(rate * end_s / REQUESTS_AT_ONCE)))
    visits = rate * end_s * max(len(route.stops) for route in plan.routes)
    with ExitStack() as stack, step(SIMULATE, "requests") as requests:
        moving: Flow | Loop
        if plan.feeds_back:
            is_large = has_waiting or visits > FEW_VISITS
            loop = Loop(plan, sources, streams, cut.edges_s, keep_writes=keep_writes, compiled=is_large)
            moving = stack.enter_context(loop)
        else:
            moving = Flow(plan, sources, streams, cut.edges_s, keep_writes=keep_writes, compiled=visits > MANY_VISITS)
        for piece_end_s in np.linspace(0.0, end_s, pieces + 1)[1:].tolist():
            moving.advance(piece_end_s)
            requests.advance(piece_end_s, end_s)
            if progress is not None:
                progress(piece_end_s)
        tally = moving.finish()
    cut = with_cold_caches(cut, plan, tally.warm_s)
    writes_s = {name: np.sort(np.concatenate(times)) for name, times in (moving.written_s or {}).items()}
    return Traffic(plan=plan, load=load, slots=cut, tally=tally, horizon_s=end_s, writes_s=writes_s)
