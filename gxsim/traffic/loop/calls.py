"""Handle the life cycle of a call: send, arrive, serve, call downstream, respond and possibly retry.

Each handler processes one kind of event. It returns the call that continues, with its next event set, or None.

``answerTimeout`` covers the whole request, because all callers on a path share it and the outermost expires first.
Waits for dead endpoints do not count, or no retry after a connect timeout of 60 s could succeed.
"""

import math

from gxsim.traffic.loop.caches import is_hit, store_page
from gxsim.traffic.loop.counts import count_write
from gxsim.traffic.loop.draws import draw_key, retry_ident, service_time_s
from gxsim.traffic.loop.endpoint_choice import is_within, pick_target
from gxsim.traffic.loop.event_heap import cancel, reschedule_event, schedule
from gxsim.traffic.loop.free_list import acquire_call, acquire_related_call, recycle_call
from gxsim.traffic.loop.links import is_lookup_denied, request_arrival_s, response_arrival_s
from gxsim.traffic.loop.queues import abandon_queue, enqueue, finish_service, release_server
from gxsim.traffic.loop.rate_limits import apply_step_limits_s
from gxsim.traffic.loop.structs import (
    ABANDONED,
    ARRIVE,
    BACK,
    DONE,
    ENTER,
    SEND,
    SERVED,
    LoopCall,
    LoopStep,
    RetryPolicy,
    World,
)
from gxsim.traffic.topology.endpoints import EMPTY, FILTERED, HANGING, REFUSED, SILENT, STALE
from gxsim.traffic.topology.routes import USER
from gxsim.traffic.vectorized.stages import CALL_DRAW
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
from gxsim.util.kernels.upstream import NO_PEER, release_peer

NEVER_SENT = (DEAD_POD, DEAD_NODE, DENIED, NO_ENDPOINT, NO_LOOKUP)  # no pod can have acted on these
# nginx counts these as failures of a peer regardless of proxy_next_upstream (ngx_http_upstream_module, max_fails).
ALWAYS_COUNTED = (DEAD_POD, DEAD_NODE, DENIED, HANGING_POD, LOST, TIMED_OUT)


def set_next_event(call: LoopCall, kind: int, at_s: float) -> LoopCall:
    """Set the next event of *call* to *kind* at *at_s*, without scheduling it, and return the call."""
    call.event.kind, call.event.at_s = kind, at_s
    return call


def fail_call(call: LoopCall, cause: int, known_s: float) -> LoopCall:
    """Mark *call* as failed with *cause*, an index into ``CAUSES``, and return it. Its caller notices at *known_s*."""
    call.cause = cause
    return set_next_event(call, BACK, known_s)


def on_send(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Send *call* from its caller: resolve the name, pick an endpoint, and try others while connections fail."""
    step, origin = call.step, call.origin
    stop, route, tries = step.stop, step.route, step.stop.tries
    call.cause, call.fails_itself, call.next_step = ANSWERED, True, step.number + 1
    if call.is_bypassing:
        return _bypass(world, call, now_s)
    if stop.is_pool:
        call.replica = stop.replicas[origin.number]
        return set_next_event(call, ARRIVE, now_s)
    if is_lookup_denied(call, now_s):
        return fail_call(call, DENIED, now_s + _excuse(world, call, route.lookup_timeout_s))
    # The caller of a bypassed cache has no windows of its own, and takes those of one of the cache's pods.
    if len(step.resolves) and not is_within(step.resolves[origin.number % len(step.resolves)], now_s):
        return fail_call(call, NO_LOOKUP, now_s)
    is_upstream = len(stop.balancers) > 0
    if tries is not None and not is_upstream and tries.timeout_s < math.inf:
        set_timer(world, call, math.inf, now_s + tries.timeout_s)
    target = EMPTY
    for attempt in range(1 if stop.is_edge or is_upstream else route.retries + 1):
        target = pick_target(world, call, now_s, attempt)
        if target >= 0:
            break
        stop.unserved[call.key] += target != EMPTY
        stop.unlisted[call.key] += target == EMPTY and call.tried is None
        if target in (SILENT, FILTERED):
            now_s += _excuse(world, call, route.connect_timeout_s)
        elif target in (HANGING, STALE):
            wait_s = tries.timeout_s if tries is not None and is_upstream else route.answer_timeout_s
            now_s += _excuse(world, call, wait_s)
    if target < 0:
        return fail_call(call, _failure_cause(call, target), now_s)
    call.replica = stop.replicas[target]
    if stop.is_edge:
        return set_next_event(call, ARRIVE, now_s)
    if tries is not None and is_upstream:
        set_timer(world, call, math.inf, now_s + tries.timeout_s)
    elif tries is not None and tries.timeout_s == math.inf:
        set_timer(world, call, now_s + route.timeout_s, math.inf)
    at_s = request_arrival_s(world, call, now_s, world.node_s[origin.node, call.replica.node])
    if at_s - now_s > route.answer_timeout_s:
        return fail_call(call, DEAD_NODE, now_s + route.answer_timeout_s)
    return set_next_event(call, ARRIVE, at_s)


def set_timer(world: World, call: LoopCall, at_s: float, latest_s: float) -> None:
    """Let *call* time out at *at_s* or *latest_s*, whichever is first. Excused time postpones only the former."""
    call.latest_timeout_s = latest_s
    reschedule_event(world.agenda, call.timer, min(at_s, latest_s))


def _excuse(world: World, call: LoopCall, lost_s: float) -> float:
    """Keep the time that *call* loses to a timeout from counting towards the path's response timeout, and return it.

    All callers on a path share that timeout, so no retry or fallback after it could succeed otherwise.
    """
    call.excused_s += lost_s
    parent = call.parent
    while parent is not None and parent.turn == call.parent_turn:
        if parent.timer.is_scheduled and parent.timer.at_s < parent.latest_timeout_s:
            set_timer(world, parent, parent.timer.at_s + lost_s, parent.latest_timeout_s)
        call, parent = parent, parent.parent
    return lost_s


def _bypass(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Let the caller make the downstream calls of *call*, which goes to a failed cache or to a pool of that cache."""
    call.is_bypassing, call.replica, call.peer = True, call.origin, NO_PEER
    call.cause, call.next_step, call.left_s = ANSWERED, call.step.number + 1, now_s
    return call_next_step(world, call, now_s)


def _failure_cause(call: LoopCall, target: int) -> int:
    """Map the negative code *target* of a failed connection, such as ``REFUSED``, to a cause of request failure.

    An nginx upstream that has run out of peers reports the cause of the last one that it tried.
    """
    if target == EMPTY:
        return NO_ENDPOINT if call.tried is None else call.tried.cause
    if target == FILTERED:
        return DENIED
    return DEAD_POD if target == REFUSED else HANGING_POD if target == HANGING else DEAD_NODE


def on_arrive(world: World, call: LoopCall, now_s: float) -> LoopCall | None:
    """Apply the pod's rate limits to *call*, and queue it. Return None if the queue will schedule its next event."""
    stop = call.step.stop
    if len(call.step.limits) and call.event.kind == ARRIVE:
        address = call.population.first_address + call.client if call.step.sees_client else call.origin.node
        held_s = apply_step_limits_s(call.step, call.replica.number, address, now_s)
        if held_s == math.inf:
            call.cause = RATE_LIMITED
            return set_next_event(call, DONE, now_s)
        if held_s > 0:
            return set_next_event(call, ENTER, now_s + held_s)
    samples = call.step.samples
    if samples is not None:
        call.service_s = samples.service_s[call.trace]
    else:
        call.service_s = service_time_s(stop.service, draw_key(call)) * call.step.time_scale
    served_s = enqueue(world, call, now_s)
    return set_next_event(call, SERVED, served_s) if served_s < math.inf else None


def on_served(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Finish the pod's own work on *call*: check for errors and cache hits, then make its downstream calls."""
    finish_service(world, call, now_s)
    step, replica = call.step, call.replica
    call.left_s = now_s
    if call.cause == ANSWERED and step.writes and not is_within(replica.writable, now_s):
        call.cause = READ_ONLY
    if call.cause == ANSWERED and not is_within(replica.dependencies_up, now_s):
        call.cause = NEEDS_UNMET
    if call.cause != ANSWERED:
        return set_next_event(call, DONE, now_s)
    if step.writes and world.keeps_writes:
        count_write(world, call, now_s)
    if step.stop.hit_ratio > 0 and step.number + 1 < step.hit_end and is_hit(call):
        call.next_step = step.hit_end
    return call_next_step(world, call, now_s)


def call_next_step(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Start the next downstream call of *call* and return it, or return *call* itself as done if there is none.

    Further parallel calls, and calls that are not awaited, are scheduled directly.
    """
    while call.cause == ANSWERED and call.next_step < call.step.end:
        step = call.step.route.steps[call.next_step]
        call.next_step = step.past
        if step.is_parallel:
            first = _fork(world, call, step, now_s)
            if first is not None:
                return first
            call.left_s = now_s
        elif _is_called(call, step):
            child = _new_child_call(world, call, step, now_s)
            if step.is_awaited:
                return child
            child.parent = None
            schedule(world.agenda, child.event)
    return set_next_event(call, DONE, now_s)


def _fork(world: World, call: LoopCall, step: LoopStep, now_s: float) -> LoopCall | None:
    """Start the parallel calls that begin with *step*. Return the first, or None if the request makes none of them."""
    first: LoopCall | None = None
    number = step.number
    call.responses_required, call.failures_tolerated = step.required, -step.required
    while number < step.past:
        member = step.route.steps[number]
        number = member.end
        call.failures_tolerated += 1
        if not _is_called(call, member):
            call.responses_required -= 1
        elif first is None:
            first = _new_child_call(world, call, member, now_s)
        else:
            schedule(world.agenda, _new_child_call(world, call, member, now_s).event)
    return first


def _is_called(parent: LoopCall, step: LoopStep) -> bool:
    """Draw whether *parent* calls *step*."""
    samples = step.samples
    if samples is not None:
        return samples.is_made[parent.trace]
    if step.probability == 1:
        return True
    return uniform(step.stop.hit_salt, parent.ident, CALL_DRAW + step.number) < step.probability


def _new_child_call(world: World, parent: LoopCall, step: LoopStep, now_s: float) -> LoopCall:
    """Create the call that *parent* makes to *step*, ready to be sent once its delay after *now_s* is over."""
    samples = step.samples
    now_s += step.delay_s if samples is None else samples.delay_s[parent.trace]
    call = acquire_related_call(world, parent)
    call.step, call.parent, call.parent_turn, call.origin = step, parent, parent.turn, parent.replica
    call.first_sent_s, call.is_bypassing = now_s, parent.is_bypassing and step.stop.is_pool
    if step.workers > 1:
        call.worker = int(uniform(0, call.ident, 0) * step.workers)
    return set_next_event(call, SEND, now_s)


def on_done(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Free the thread or connection that the finished *call* holds, and send its response or error to the caller."""
    step, cache = call.step, call.cache
    if call.is_holding:
        release_server(world, call, now_s)
    if cache is not None and call.cause == ANSWERED and call.next_step >= call.page_end:
        store_page(cache, call.page, now_s)
        call.cache = None
    at_s, deadline_s = now_s, now_s + step.route.answer_timeout_s
    if not (step.stop.is_pool or call.is_bypassing or (step.stop.is_edge and step.caller == USER)):
        at_s = response_arrival_s(world, call, now_s, world.node_s[call.replica.node, call.origin.node])
    if call.cause == ANSWERED and (at_s > deadline_s or at_s > call.origin.end_s):
        call.cause, call.fails_itself = LOST, False
    return set_next_event(call, BACK, min(at_s, deadline_s))


def on_timeout(world: World, call: LoopCall, now_s: float) -> LoopCall:
    """Stop waiting for *call*, and return a failed stand-in that reports the timeout to the caller.

    The abandoned call is still processed. A call that times out while waiting for a pooled connection just fails.
    """
    if call.step.number != USER and call.step.stop.is_pool:
        abandon_queue(call)
        return set_next_event(call, SERVED, now_s)
    stand_in = acquire_related_call(world, call)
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
    cause, tries = call.cause if is_unreached else TIMED_OUT, call.step.stop.tries
    if call.step.number == USER:
        cause = TOO_LATE if now_s >= call.latest_timeout_s else TIMED_OUT
    elif tries is not None and tries.timeout_s == math.inf:
        _excuse(world, stand_in, call.step.route.timeout_s)
    elif tries is not None and tries.timeout_s >= call.step.route.timeout_s:
        _excuse(world, stand_in, tries.timeout_s)
    call.parent_turn, call.peer = ABANDONED, NO_PEER
    call.tried = None
    return fail_call(stand_in, cause, now_s)


def on_response(world: World, call: LoopCall, now_s: float) -> LoopCall | None:
    """Deliver the outcome of *call* to its caller, and return the retry or the call that continues.

    Return None if the caller still waits for parallel calls, has already given up, or never waited.
    """
    cancel(world.agenda, call.timer)
    parent, tries = call.parent, call.step.stop.tries
    has_failed = call.cause != ANSWERED and not call.is_bypassing
    is_retryable = tries is not None and has_failed and _is_retryable(tries, call)
    had_peer = call.peer != NO_PEER
    if had_peer:
        release_peer(
            call.balancer, call.peer, now_s, is_retryable or (call.fails_itself and call.cause in ALWAYS_COUNTED)
        )
    is_wanted = call.parent_turn != ABANDONED and (parent is None or parent.turn == call.parent_turn)
    has_another = had_peer or len(call.step.stop.balancers) == 0
    if tries is not None and is_wanted and is_retryable and has_another and _can_retry(tries, call, now_s):
        return _retry(world, call, tries, now_s)
    if has_failed and call.fails_itself and call.step.is_bypassed and call.parent_turn != ABANDONED:
        return _bypass(world, call, now_s)
    if parent is None or not is_wanted:
        recycle_call(world, call)
        return None
    continues = _report_to_parent(parent, call, now_s)
    recycle_call(world, call)
    return call_next_step(world, parent, now_s) if continues else None


def _is_retryable(tries: RetryPolicy, call: LoopCall) -> bool:
    """Return True if the retry policy *tries* covers the kind of failure that *call* had."""
    return tries.repeated[call.cause] if call.fails_itself else tries.after_errors


def _can_retry(tries: RetryPolicy, call: LoopCall, now_s: float) -> bool:
    """Return True if the retry policy *tries* allows another try of *call* at *now_s*.

    Tries and time must be left, the calling pod must still run, and a write must be safe to repeat.
    """
    if call.tries + 1 == tries.max_tries or now_s - call.first_sent_s >= tries.for_s or now_s > call.origin.end_s:
        return False
    return tries.repeats_writes or not call.step.route.writes or (call.fails_itself and call.cause in NEVER_SENT)


def _retry(world: World, call: LoopCall, tries: RetryPolicy, now_s: float) -> LoopCall:
    """Send *call* again after its backoff, remembering which upstream peer it has tried."""
    if call.peer != NO_PEER:
        record = acquire_call(world)
        record.peer, record.cause, record.tried = call.peer, call.cause, call.tried
        call.peer, call.tried = NO_PEER, record
    at_s = now_s + retry_backoff_s(world, call, tries)
    call.tries, call.ident = call.tries + 1, retry_ident(call)
    call.cache = None
    return set_next_event(call, SEND, at_s)


def retry_backoff_s(world: World, call: LoopCall, tries: RetryPolicy) -> float:
    """Return the exponential backoff, with jitter, that the policy *tries* adds before *call* is retried."""
    backoff_s = tries.backoff_s * math.pow(tries.factor, call.tries)
    return backoff_s * (1 - tries.jitter * uniform(world.retry_salt, call.ident, 0))


def _report_to_parent(parent: LoopCall, call: LoopCall, now_s: float) -> bool:
    """Pass the outcome of *call* to *parent*. Return False if the parent still waits for other parallel calls."""
    step, cause = call.step, call.cause
    parent.next_step, parent.left_s = call.next_step, call.left_s
    if step.is_parallel:
        parent.responses_required -= cause == ANSWERED
        parent.failures_tolerated -= cause != ANSWERED
        if parent.responses_required > 0 and parent.failures_tolerated >= 0:
            return False
        parent.next_step, parent.left_s = step.past, now_s
    if call.cache is not None:
        parent.cache, parent.page, parent.page_end = call.cache, call.page, call.page_end
    parent.turn += 1
    parent.cause, parent.fails_itself, parent.excused_s = cause, False, call.excused_s
    return True
