"""Handle requests on the user's side: send them, receive the outcome, retry, and send the next."""

import math

from gxsim.traffic.loop.calls import fail, go_on, pause_s, then
from gxsim.traffic.loop.counts import count_answer, slot_at
from gxsim.traffic.loop.draws import exponential
from gxsim.traffic.loop.event_heap import add, move, remove
from gxsim.traffic.loop.free_list import give_back, take
from gxsim.traffic.loop.limits import held_back_s
from gxsim.traffic.loop.links import back_s, there_s
from gxsim.traffic.loop.structs import BACK, NOT_AWAITED, SEND, Call, Population, World
from gxsim.traffic.topology.load_balancers import SPREAD_DRAW
from gxsim.traffic.vectorized.arrivals import ATTEMPT_BITS
from gxsim.traffic.vectorized.tally import ANSWERED, EDGE_DOWN, LOST, RATE_LIMITED, TOO_LATE
from gxsim.util.kernels.arrays import count_up_to
from gxsim.util.kernels.keyed import uniform

LEAST_TURN_S = 1e-3  # between requests of a closed-loop user, so that time advances even if all are refused


def new_request(world: World, ident: int, at_s: float) -> Call:
    """Create and count the request *ident*, to be sent at *at_s*. Its population and route follow from the ID."""
    population = world.populations[(ident >> ATTEMPT_BITS) % len(world.populations)]
    shares = world.route_shares
    route = world.routes[min(count_up_to(shares, uniform(world.route_salt, ident, 0) * shares[-1]), len(shares) - 1)]
    request = take(world)
    request.step, request.origin, request.population = route.user, world.outside, population
    request.ident, request.born_s, request.key = ident, at_s, _key(world, population, at_s)
    request.parent = None
    request.parent_turn, request.client = 0, _client(population, ident) if population.needs_client else 0
    world.sent[route.number, request.key] += 1
    return then(request, SEND, at_s)


def plan_request(world: World, population: Population, client: int, earliest_s: float, from_s: float) -> None:
    """Schedule the next request of a closed-loop user, who thinks from *from_s* on and sends from *earliest_s* on.

    Nothing is scheduled after the end of the run.
    """
    ident = (population.sent * len(world.populations) + population.number) << ATTEMPT_BITS
    population.sent += 1
    at_s = max(earliest_s, from_s + population.think_s * exponential(world.think_salt, ident, 0))
    if at_s < world.edges_s[-1]:
        request = new_request(world, ident, at_s)
        request.client = client
        add(world.agenda, request.event)


def send_request(world: World, request: Call, now_s: float) -> Call:
    """Send *request*, or a retry of it, to its entry node and through the rate limit of the edge."""
    population, route = request.population, request.step.route
    if len(population.spreads):
        spread = population.spreads[route.number]
        epoch = count_up_to(spread.times_s, now_s) - 1
        node = spread.nodes[
            epoch, int(uniform(population.client_salt, request.ident, SPREAD_DRAW) * spread.count[epoch])
        ]
    else:
        node = _node(population, request.client, now_s)
    request.replica, request.first_sent_s, request.left_s = world.entries[node], now_s, now_s
    request.cause, request.fails_itself, request.next_step = ANSWERED, True, 0
    world.attempts[_key(world, population, now_s)] += 1
    if route.patience_s < math.inf and _acts_on_failures(population):
        move(world.agenda, request.timer, now_s + route.patience_s)
    at_s, limit = there_s(world, request, now_s, population.delay_s[node]), population.limits[route.number]
    if at_s < math.inf and limit.rate_milli and not _is_down(world, node, at_s):
        held_s = held_back_s(limit, node, request.client, at_s)
        if held_s == math.inf:
            request.cause = RATE_LIMITED
            return go_on(world, request, at_s)
        at_s += held_s
    if at_s == math.inf or _is_down(world, node, at_s):
        return fail(request, EDGE_DOWN, now_s + (population.connect_timeout_s or route.connect_timeout_s))
    return go_on(world, request, at_s)


def answer_user(world: World, request: Call, now_s: float) -> Call:
    """Send the response or error for *request* from its entry node back to the user."""
    at_s = back_s(world, request, now_s, request.population.delay_s[request.replica.node])
    if at_s == math.inf:
        cause = LOST if request.cause == ANSWERED else request.cause
        return fail(request, cause, now_s + request.step.route.answer_timeout_s)
    return then(request, BACK, at_s)


def hear(world: World, request: Call, now_s: float) -> Call | None:
    """Deliver the outcome of *request* to its user.

    Return it if the user retries; otherwise count it and return None.
    """
    remove(world.agenda, request.timer)
    population, route, tries = request.population, request.step.route, request.population.tries
    if request.parent_turn == NOT_AWAITED:
        give_back(world, request)
        return None
    if request.cause == ANSWERED and now_s - request.first_sent_s > route.patience_s:
        request.cause = TOO_LATE
    if request.cause != ANSWERED and request.tries + 1 < tries.most and tries.repeated[request.cause]:
        at_s = now_s + pause_s(world, request, tries)
        request.tries, request.ident = request.tries + 1, request.ident + 1
        request.cache = None
        return then(request, SEND, at_s)
    world.outcomes[route.number, request.cause, request.key] += 1
    if request.cause == ANSWERED:
        count_answer(world, request, now_s)
    if population.users:
        plan_request(world, population, request.client, request.first_sent_s + LEAST_TURN_S, now_s)
    give_back(world, request)
    return None


def _acts_on_failures(population: Population) -> bool:
    """Return True if users retry or wait for responses, so that the time at which they give up matters."""
    return population.users > 0 or population.tries.most > 1


def _key(world: World, population: Population, at_s: float) -> int:
    """Return the key under which a request that *population* sends at *at_s* is counted."""
    slots = len(world.edges_s) - 1
    return population.number * slots + min(slot_at(world, at_s), slots - 1)


def _client(population: Population, ident: int) -> int:
    """Draw the index of the client that sends the request *ident*."""
    drawn = uniform(population.client_salt, ident, 0)
    if len(population.client_shares) == 0:
        return int(drawn * population.clients)
    return min(count_up_to(population.client_shares, drawn), population.clients - 1)


def _node(population: Population, client: int, now_s: float) -> int:
    """Return the entry node in the DNS cache of *client* at *now_s*, as ``topology.dns.resolve_cached`` does."""
    if len(population.answers) == 1:
        return population.answers[0]
    phase, ttl_s = population.phases[client], population.ttl_s[client]
    asked_s = (math.floor(now_s / ttl_s - phase) + phase) * ttl_s if ttl_s > 0 else now_s
    return population.answers[max(count_up_to(population.answers_s, asked_s) - 1, 0)]


def _is_down(world: World, node: int, at_s: float) -> bool:
    """Return True if *node* is down or cut off from users at *at_s*."""
    return world.down[count_up_to(world.down_s, at_s) - 1, node]
