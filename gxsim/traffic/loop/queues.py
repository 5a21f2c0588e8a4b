"""Serve calls within a pod, either first come first served or by processor sharing."""

import math

from gxsim.traffic.loop.counts import count_visit, count_work
from gxsim.traffic.loop.event_heap import cancel, reschedule_event, schedule
from gxsim.traffic.loop.structs import FINISHED, LOSES, RESUMED, SERVED, LoopCall, LoopReplica, World
from gxsim.traffic.vectorized.tally import FULL, LOST


def enqueue(world: World, call: LoopCall, now_s: float) -> float:
    """Add *call* to the queue of its pod, and return the time at which it is served or fails.

    Return inf if that is not known yet; an event is then scheduled for the call later.
    """
    replica, stop = call.replica, call.step.stop
    call.arrived_s, call.begun_s, call.work_s = now_s, math.inf, call.service_s
    is_refused = stop.is_pool and replica.servers == 0  # the database accepts no connection from this pod
    if now_s > replica.end_s or is_refused or (stop.places and replica.inside >= stop.places):
        call.cause = LOST if now_s > replica.end_s else FULL
        return now_s
    if stop.is_plain:
        call.begun_s = _reserve_earliest_server(replica, now_s, call.service_s)
        if call.begun_s + call.service_s > replica.end_s:
            call.cause = LOST
        return min(call.begun_s + call.service_s, replica.end_s)
    if stop.shares_cpu:
        _advance_virtual_time(world, replica, now_s)
    _append(replica, call)
    if stop.is_pool and replica.waiting is None and replica.busy < replica.servers:
        replica.busy, call.begun_s = replica.busy + 1, now_s
        return now_s
    call.event.kind = SERVED
    if stop.shares_cpu:
        call.begun_s, call.event.at_s = now_s, replica.virtual_s + call.service_s
        schedule(replica.sharing, call.event)
        _schedule_next_completion(world, replica)
        return math.inf
    if replica.waiting is None:
        replica.waiting = call
    if stop.wait_timeout_s < math.inf:
        reschedule_event(world.agenda, call.timer, now_s + stop.wait_timeout_s)
    _start_waiting_calls(world, replica, now_s)
    return math.inf


def finish_service(world: World, call: LoopCall, now_s: float) -> None:
    """Count a *call* that its pod has served or failed, and free its thread unless downstream calls hold it."""
    replica, stop = call.replica, call.step.stop
    service_s = call.service_s if call.cause != LOST and call.cause != FULL else max(now_s - call.begun_s, 0.0)
    service_s = min(service_s, call.service_s)
    count_visit(call, service_s, now_s)
    if service_s > 0 and not (stop.holds or stop.shares_cpu):
        count_work(world, replica, now_s - service_s, now_s, 1.0)
    if call.is_inside:
        _unlink(replica, call)
        if stop.holds:
            call.is_holding = True
        else:
            replica.busy -= 1
            _start_waiting_calls(world, replica, now_s)


def release_server(world: World, call: LoopCall, now_s: float) -> None:
    """Free the thread or pooled connection that *call* held while it waited for its downstream calls."""
    replica, until_s = call.replica, min(now_s, call.replica.end_s)
    call.is_holding = False
    replica.stop.held_s[replica.number, call.key] += until_s - call.begun_s
    count_work(world, replica, call.begun_s, until_s, 1.0)
    replica.busy -= 1
    _start_waiting_calls(world, replica, now_s)


def abandon_queue(call: LoopCall) -> None:
    """Remove *call* from its queue because its wait has timed out, and fail it as ``FULL``."""
    if call.replica.waiting is call:
        call.replica.waiting = call.later
    _unlink(call.replica, call)
    call.cause = FULL


def on_wake(world: World, replica: LoopReplica, now_s: float) -> None:
    """Resume the pod *replica* after a pause, or complete its next call if its calls share the CPU."""
    served = replica.sharing.first
    if served is None:
        _start_waiting_calls(world, replica, now_s)
        return
    _advance_virtual_time(world, replica, now_s)
    replica.virtual_s = served.at_s
    cancel(replica.sharing, served)
    _unlink(replica, served.call)
    reschedule_event(world.agenda, served, now_s)
    _schedule_next_completion(world, replica)


def on_change(world: World, replica: LoopReplica, now_s: float) -> None:
    """Apply the next scheduled pause, crash or capacity change to the pod *replica*, as ``kernels.disruption`` does."""
    due = replica.changes[replica.changed]
    replica.changed += 1
    if replica.changed < len(replica.changes):
        reschedule_event(world.agenda, replica.change, replica.changes[replica.changed].time_s)
    if replica.stop.shares_cpu:
        _advance_virtual_time(world, replica, now_s)
    replica.servers = due.servers
    replica.paused_until_s = max(replica.paused_until_s, due.until_s) if due.work == FINISHED else due.until_s
    if due.work == LOSES:
        drop_calls(world, replica, now_s, due.keeps_queue)
    elif due.work != FINISHED:
        _requeue_in_service(world, replica, now_s, due.work == RESUMED)
    if replica.stop.shares_cpu:
        _schedule_next_completion(world, replica)
    else:
        reschedule_event(world.agenda, replica.wake, replica.paused_until_s)


def drop_calls(world: World, replica: LoopReplica, now_s: float, keeps_queue: bool) -> None:
    """Fail the calls that *replica* is serving, and also the waiting ones unless *keeps_queue* is set."""
    call, is_served = replica.first, not replica.stop.shares_cpu
    while call is not None:
        is_served = is_served and call is not replica.waiting
        if keeps_queue and not is_served:
            return
        lost, call = call, call.later
        replica.busy -= is_served
        cancel(replica.sharing if replica.stop.shares_cpu else world.agenda, lost.event)
        if replica.stop.wait_timeout_s < math.inf:
            cancel(world.agenda, lost.timer)
        _unlink(replica, lost)
        lost.cause = LOST
        reschedule_event(world.agenda, lost.event, now_s)
    replica.waiting = None


def _requeue_in_service(world: World, replica: LoopReplica, now_s: float, resumes: bool) -> None:
    """Move the calls in service back to the head of the queue. They keep their progress only if *resumes* is set."""
    call = replica.first
    while call is not None and call is not replica.waiting:
        call.work_s = call.event.at_s - now_s if resumes else call.service_s
        cancel(world.agenda, call.event)
        replica.busy -= 1
        call = call.later
    replica.waiting = replica.first


def _start_waiting_calls(world: World, replica: LoopReplica, now_s: float) -> None:
    """Start serving waiting calls while the pod *replica* has free threads or connections and is not paused."""
    call = replica.waiting
    while call is not None and replica.busy < replica.servers and now_s >= replica.paused_until_s:
        replica.busy += 1
        call.begun_s, call.event.at_s = min(call.begun_s, now_s), now_s + call.work_s
        schedule(world.agenda, call.event)
        if replica.stop.wait_timeout_s < math.inf:
            cancel(world.agenda, call.timer)
        call = call.later
    replica.waiting = call


def _reserve_earliest_server(replica: LoopReplica, now_s: float, service_s: float) -> float:
    """Reserve the thread of the pod *replica* that is free first for *service_s*, and return when service starts.

    The heap of end times holds only as many threads as were ever busy at once.
    """
    ends_s, busy = replica.ends_s, replica.busy
    if busy == 0 or (ends_s[0] > now_s and busy < len(ends_s)):
        replica.busy, position = busy + 1, busy
        while position and ends_s[(position - 1) >> 1] > now_s + service_s:
            ends_s[position] = ends_s[(position - 1) >> 1]
            position = (position - 1) >> 1
        ends_s[position] = now_s + service_s
        return now_s
    begin_s, position = max(now_s, ends_s[0]), 0
    while 2 * position + 1 < busy:
        child = 2 * position + 1
        child += child + 1 < busy and ends_s[child + 1] < ends_s[child]
        if ends_s[child] >= begin_s + service_s:
            break
        ends_s[position], position = ends_s[child], child
    ends_s[position] = begin_s + service_s
    return begin_s


def _append(replica: LoopReplica, call: LoopCall) -> None:
    """Add *call* to the end of the linked list of calls in *replica*."""
    last = replica.last
    call.earlier, call.is_inside, replica.last = last, True, call
    call.later = None
    if last is None:
        replica.first = call
    else:
        last.later = call
    replica.inside += 1


def _unlink(replica: LoopReplica, call: LoopCall) -> None:
    """Remove *call* from the linked list of calls in *replica*."""
    earlier, later = call.earlier, call.later
    if earlier is None:
        replica.first = later
    else:
        earlier.later = later
    if later is None:
        replica.last = earlier
    else:
        later.earlier = earlier
    call.is_inside = False
    replica.inside -= 1


# ---- processor sharing, as in kernels.sharing -----------------------------------------------------------------------


def _advance_virtual_time(world: World, replica: LoopReplica, now_s: float) -> None:
    """Advance the processor-sharing clock of the pod *replica* to *now_s*, and count the work done meanwhile.

    This virtual time measures the CPU seconds that each call in the pod has received.
    """
    if replica.inside:
        replica.virtual_s += (now_s - replica.moved_s) * _speed(replica)
        count_work(world, replica, replica.moved_s, now_s, min(float(replica.inside), replica.servers))
    replica.moved_s = now_s


def _schedule_next_completion(world: World, replica: LoopReplica) -> None:
    """Schedule *replica* to wake when its next call completes at the current speed."""
    first = replica.sharing.first
    if first is None or replica.servers == 0:
        cancel(world.agenda, replica.wake)
    else:
        reschedule_event(
            world.agenda, replica.wake, replica.moved_s + max(first.at_s - replica.virtual_s, 0.0) / _speed(replica)
        )


def _speed(replica: LoopReplica) -> float:
    """Return the share of a core that each call in *replica* gets."""
    return min(1.0, replica.servers / replica.inside)
