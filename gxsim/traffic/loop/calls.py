"""Handle the life cycle of a call: send, arrive, serve, call downstream, respond and possibly retry.

Each handler processes one kind of event. It returns the call that continues, with its next event set, or None.
"""

import math

from gxsim.traffic.loop.caches import fill, is_hit
from gxsim.traffic.loop.choice import found_by, holds_at
from gxsim.traffic.loop.counts import count_write
from gxsim.traffic.loop.draws import chance_of, ident_of_next_try, service_time_s
from gxsim.traffic.loop.event_heap import add, move, remove
from gxsim.traffic.loop.free_list import give_back, take, take_like
from gxsim.traffic.loop.limits import held_back_by_all_s
from gxsim.traffic.loop.links import back_s, is_lookup_denied, there_s
from gxsim.traffic.loop.queues import enter, leave, release, stop_waiting
from gxsim.traffic.loop.structs import ARRIVE, BACK, DONE, ENTER, NOT_AWAITED, SEND, SERVED, Call, Step, Tries, World
from gxsim.traffic.topology.endpoints import EMPTY, FILTERED, HANGING, REFUSED, SILENT, STALE
from gxsim.traffic.topology.routes import USER
from gxsim.traffic.vectorized.tally import (
    ANSWERED,
    DEAD_NODE,
    DEAD_POD,
    DENIED,
    HANGING_POD,
    LOST,
    NEEDS_UNMET,
    NO_ENDPOINT,
    NO_LOOKUP,
    RATE_LIMITED,
    READ_ONLY,
    TIMED_OUT,
    TOO_LATE,
)
from gxsim.util.kernels.keyed import uniform
from gxsim.util.kernels.upstream import NO_PEER, done

NEVER_SENT = (DEAD_POD, DEAD_NODE, DENIED, NO_ENDPOINT, NO_LOOKUP)  # no pod can have acted on these
# nginx counts these as failures of a peer regardless of proxy_next_upstream (ngx_http_upstream_module, max_fails).
ALWAYS_COUNTED = (DEAD_POD, DEAD_NODE, DENIED, HANGING_POD, LOST, TIMED_OUT)


def then(call: Call, kind: int, at_s: float) -> Call:
    """Set the next event of *call* to *kind* at *at_s*, without scheduling it, and return the call."""
    call.event.kind, call.event.at_s = kind, at_s
    return call


def fail(call: Call, cause: int, known_s: float) -> Call:
    """Fail *call* with *cause*, which its caller notices at *known_s*, and return it."""
    call.cause = cause
    return then(call, BACK, known_s)


def send(world: World, call: Call, now_s: float) -> Call:
    """Send *call* from its caller: resolve the name, pick an endpoint, and try others while connections fail."""
    step, origin = call.step, call.origin
    stop, route, tries = step.stop, step.route, step.stop.tries
    call.cause, call.fails_itself, call.next_step = ANSWERED, True, step.number + 1
    if stop.is_pool:
        call.replica = stop.replicas[origin.number]
        return then(call, ARRIVE, now_s)
    if is_lookup_denied(call, now_s):
        return fail(call, DENIED, now_s + route.lookup_timeout_s)
    if len(step.resolves) and not holds_at(step.resolves[origin.number], now_s):
        return fail(call, NO_LOOKUP, now_s)
    is_upstream = len(stop.balancers) > 0
    if tries is not None and not is_upstream and tries.timeout_s < math.inf:
        move(world.agenda, call.timer, now_s + tries.timeout_s)
    target = EMPTY
    for attempt in range(1 if stop.is_edge or is_upstream else route.retries + 1):
        target = found_by(world, call, now_s, attempt)
        if target >= 0:
            break
        stop.unserved[call.key] += target != EMPTY
        stop.unlisted[call.key] += target == EMPTY and call.tried is None
        if target in (SILENT, FILTERED):
            now_s += route.connect_timeout_s
        elif target in (HANGING, STALE):
            now_s += tries.timeout_s if tries is not None and is_upstream else route.answer_timeout_s
    if target < 0:
        return fail(call, _cause_of(call, target), now_s)
    call.replica = stop.replicas[target]
    if stop.is_edge:
        return then(call, ARRIVE, now_s)
    if tries is not None and is_upstream:
        move(world.agenda, call.timer, now_s + tries.timeout_s)
    at_s = there_s(world, call, now_s, world.node_s[origin.node, call.replica.node])
    if at_s - now_s > route.answer_timeout_s:
        return fail(call, DEAD_NODE, now_s + route.answer_timeout_s)
    return then(call, ARRIVE, at_s)


def _cause_of(call: Call, target: int) -> int:
    """Map a *target* code to a cause of failure. An upstream that has run out of peers reports the last one's cause."""
    if target == EMPTY:
        return NO_ENDPOINT if call.tried is None else call.tried.cause
    if target == FILTERED:
        return DENIED
    return DEAD_POD if target == REFUSED else HANGING_POD if target == HANGING else DEAD_NODE


def arrive(world: World, call: Call, now_s: float) -> Call | None:
    """Apply the pod's rate limits to *call*, and queue it. Return None if the queue will schedule its next event."""
    stop = call.step.stop
    if len(call.step.limits) and call.event.kind == ARRIVE:
        address = call.population.first_address + call.client if call.step.sees_client else call.origin.node
        held_s = held_back_by_all_s(call.step, call.replica.number, address, now_s)
        if held_s == math.inf:
            call.cause = RATE_LIMITED
            return then(call, DONE, now_s)
        if held_s > 0:
            return then(call, ENTER, now_s + held_s)
    call.service_s = service_time_s(stop.service, chance_of(call))
    served_s = enter(world, call, now_s)
    return then(call, SERVED, served_s) if served_s < math.inf else None


def served(world: World, call: Call, now_s: float) -> Call:
    """Finish the pod's own work on *call*: check for errors and cache hits, then make its downstream calls."""
    leave(world, call, now_s)
    step, replica, steps = call.step, call.replica, len(call.step.route.steps)
    writes = step.route.writes and step.number + 1 == steps
    call.left_s = now_s
    if call.cause == ANSWERED and writes and not holds_at(replica.room, now_s):
        call.cause = READ_ONLY
    if call.cause == ANSWERED and not holds_at(replica.needs_met, now_s):
        call.cause = NEEDS_UNMET
    if call.cause != ANSWERED or step.is_joined:
        return then(call, DONE, now_s)
    if writes and world.keeps_writes:
        count_write(world, call, now_s)
    if step.stop.hit_ratio > 0 and step.number + 1 < steps and is_hit(call):
        call.next_step = steps
    return go_on(world, call, now_s)


def go_on(world: World, call: Call, now_s: float) -> Call:
    """Start the next downstream call of *call* and return it, or return *call* itself as done if there is none.

    Further parallel calls are scheduled directly. A call also makes the downstream calls of a cache that it bypassed.
    """
    steps = call.step.route.steps
    if call.cause != ANSWERED or call.next_step == len(steps) or steps[call.next_step].caller < call.step.number:
        return then(call, DONE, now_s)
    step = steps[call.next_step]
    call.answers_wanted, call.failures_borne = step.enough, step.past - step.number - step.enough
    for number in range(step.number + 1, step.past):
        add(world.agenda, _call_of(world, call, steps[number], now_s).event)
    return _call_of(world, call, step, now_s)


def _call_of(world: World, parent: Call, step: Step, now_s: float) -> Call:
    """Create the call that *parent* makes to *step*, ready to be sent at *now_s*."""
    call = take_like(world, parent)
    call.step, call.parent, call.parent_turn, call.origin = step, parent, parent.turn, parent.replica
    call.first_sent_s = now_s
    if step.workers > 1:
        call.worker = int(uniform(0, call.ident, 0) * step.workers)
    return then(call, SEND, now_s)


def answer(world: World, call: Call, now_s: float) -> Call:
    """Release the server of the finished *call*, and send its response or error back to the caller."""
    step, cache = call.step, call.cache
    if call.is_holding:
        release(world, call, now_s)
    if cache is not None and call.cause == ANSWERED and call.next_step == len(step.route.steps):
        fill(cache, call.page, now_s)
        call.cache = None
    at_s, deadline_s = now_s, now_s + step.route.answer_timeout_s
    if not step.stop.is_pool and not (step.stop.is_edge and step.caller == USER):
        at_s = back_s(world, call, now_s, world.node_s[call.replica.node, call.origin.node])
    if call.cause == ANSWERED and (at_s > deadline_s or at_s > call.origin.end_s):
        call.cause, call.fails_itself = LOST, False
    return then(call, BACK, min(at_s, deadline_s))


def time_out(world: World, call: Call, now_s: float) -> Call:
    """Stop waiting for *call*, and return a failed stand-in that reports the timeout to the caller.

    The abandoned call is still processed. A call that times out while waiting for a pooled connection just fails.
    """
    if call.step.number != USER and call.step.stop.is_pool:
        stop_waiting(call)
        return then(call, SERVED, now_s)
    stand_in = take_like(world, call)
    stand_in.step, stand_in.parent, stand_in.parent_turn, stand_in.origin = (
        call.step,
        call.parent,
        call.parent_turn,
        call.origin,
    )
    stand_in.first_sent_s, stand_in.tries, stand_in.tried, stand_in.worker = (
        call.first_sent_s,
        call.tries,
        call.tried,
        call.worker,
    )
    stand_in.balancer, stand_in.peer, stand_in.fails_itself, stand_in.next_step = (
        call.balancer,
        call.peer,
        True,
        call.step.number + 1,
    )
    is_unreached = call.fails_itself and call.cause in (DEAD_NODE, DENIED, HANGING_POD)
    cause = TOO_LATE if call.step.number == USER else call.cause if is_unreached else TIMED_OUT
    call.parent_turn, call.peer = NOT_AWAITED, NO_PEER
    call.tried = None
    return fail(stand_in, cause, now_s)


def back(world: World, call: Call, now_s: float) -> Call | None:
    """Deliver the outcome of *call* to its caller, which retries, continues, or keeps waiting (None)."""
    remove(world.agenda, call.timer)
    parent, tries = call.parent, call.step.stop.tries
    is_retryable = tries is not None and call.cause != ANSWERED and _leads_on(tries, call)
    had_peer = call.peer != NO_PEER
    if had_peer:
        done(call.balancer, call.peer, now_s, is_retryable or (call.fails_itself and call.cause in ALWAYS_COUNTED))
    if parent is None or parent.turn != call.parent_turn:
        give_back(world, call)
        return None
    has_another = had_peer or len(call.step.stop.balancers) == 0
    if tries is not None and is_retryable and has_another and _may_repeat(tries, call, now_s):
        return _again(world, call, tries, now_s)
    continues = _receive(parent, call, now_s)
    give_back(world, call)
    return go_on(world, parent, now_s) if continues else None


def _leads_on(tries: Tries, call: Call) -> bool:
    """Return True if the retry policy covers the kind of failure that *call* had."""
    return tries.repeated[call.cause] if call.fails_itself else tries.after_errors


def _may_repeat(tries: Tries, call: Call, now_s: float) -> bool:
    """Return True if tries and time are left, the caller is alive, and repeating *call* is allowed if it writes."""
    if call.tries + 1 == tries.most or now_s - call.first_sent_s >= tries.for_s or now_s > call.origin.end_s:
        return False
    return tries.repeats_writes or not call.step.route.writes or (call.fails_itself and call.cause in NEVER_SENT)


def _again(world: World, call: Call, tries: Tries, now_s: float) -> Call:
    """Send *call* again after its backoff, remembering which upstream peer it has tried."""
    if call.peer != NO_PEER:
        record = take(world)
        record.peer, record.cause, record.tried = call.peer, call.cause, call.tried
        call.peer, call.tried = NO_PEER, record
    at_s = now_s + pause_s(world, call, tries)
    call.tries, call.ident = call.tries + 1, ident_of_next_try(call)
    call.cache = None
    return then(call, SEND, at_s)


def pause_s(world: World, call: Call, tries: Tries) -> float:
    """Return the exponential backoff, with jitter, before the failed *call* is retried."""
    backoff_s = tries.backoff_s * math.pow(tries.factor, call.tries)
    return backoff_s * (1 - tries.jitter * uniform(world.retry_salt, call.ident, 0))


def _receive(parent: Call, call: Call, now_s: float) -> bool:
    """Pass the outcome of *call* to *parent*. Return False if the parent still waits for other parallel calls."""
    step, cause = call.step, call.cause
    parent.next_step, parent.left_s = call.next_step, call.left_s
    if step.is_joined:
        parent.answers_wanted -= cause == ANSWERED
        parent.failures_borne -= cause != ANSWERED
        if parent.answers_wanted > 0 and parent.failures_borne >= 0:
            return False
        parent.next_step, parent.left_s = step.past, now_s
    elif cause != ANSWERED and call.fails_itself and step.stop.passed_over and call.next_step < len(step.route.steps):
        cause, parent.left_s = ANSWERED, now_s
    if call.cache is not None:
        parent.cache, parent.page = call.cache, call.page
    parent.turn += 1
    parent.cause, parent.fails_itself = cause, False
    return True
