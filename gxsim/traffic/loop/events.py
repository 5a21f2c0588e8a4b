"""The main loop: take the next event, and follow its call until it could interact with another call."""

import math

from gxsim.traffic.loop.calls import on_arrive, on_done, on_response, on_send, on_served, on_timeout
from gxsim.traffic.loop.cpu import on_cpu_event
from gxsim.traffic.loop.event_heap import cancel, reschedule_event, schedule
from gxsim.traffic.loop.free_list import free_all_calls
from gxsim.traffic.loop.queues import drop_calls, on_change, start_waiting_calls
from gxsim.traffic.loop.structs import (
    BACK,
    CHANGE,
    CPU_EVENT,
    DONE,
    IN_FLIGHT,
    SEND,
    SERVED,
    TIMEOUT,
    WAKE,
    WRITTEN,
    LoopCall,
    World,
)
from gxsim.traffic.loop.users import new_request, on_request_done, on_user_response, on_user_send, schedule_next_request
from gxsim.traffic.topology.routes import USER
from gxsim.util.kernels.arrays import Floats, Ints

BEGIN, ADVANCE, END = range(3)
REACHED = -1
MAX_EVENTS_PER_CALL = 5_000_000  # a fraction of a second; compiled code cannot react to Ctrl-C


def run(world: World, job: int, times_s: Floats, idents: Ints, until_s: float) -> int:
    """Run one *job*: ``BEGIN``, ``ADVANCE`` or ``END``. A single entry point means that the loop is compiled once.

    ``ADVANCE`` uses the other arguments and returns the result of ``_advance``. The other jobs return ``REACHED``.
    """
    if job == BEGIN:
        _begin(world)
    elif job == END:
        free_all_calls(world)
    return _advance(world, times_s, idents, until_s) if job == ADVANCE else REACHED


def _begin(world: World) -> None:
    """Schedule the first capacity change of each pod and the first request of each closed-loop user."""
    for stop in range(len(world.stops)):
        for number in range(len(world.stops[stop].replicas)):
            replica = world.stops[stop].replicas[number]
            if len(replica.changes):
                reschedule_event(world.agenda, replica.change, replica.changes[0].time_s)
    for number in range(len(world.populations)):
        population = world.populations[number]
        for user in range(population.users):
            schedule_next_request(world, population, user % population.clients, 0.0, 0.0)


def _advance(world: World, times_s: Floats, idents: Ints, until_s: float) -> int:
    """Send the requests with the IDs *idents* at *times_s*, and process all events before *until_s*.

    Return ``REACHED`` (-1) when done. If it stops early, return the number of requests sent; call it again with the
    rest.
    """
    sent = 0
    for _ in range(MAX_EVENTS_PER_CALL):
        if world.counts[WRITTEN] == len(world.written_s) or world.counts[IN_FLIGHT] > world.most_calls:
            break
        event = world.agenda.first
        if sent < len(times_s) and (event is None or times_s[sent] <= event.at_s):
            event = new_request(world, int(idents[sent]), float(times_s[sent])).event
            sent += 1
        elif event is not None and event.at_s < until_s:
            cancel(world.agenda, event)
        elif until_s == math.inf and world.counts[IN_FLIGHT]:
            _break_deadlock(world)
            continue
        else:
            return REACHED
        world.now_s = event.at_s
        if event.kind == CHANGE:
            on_change(world, event.replica, event.at_s)
        elif event.kind == WAKE:
            start_waiting_calls(world, event.replica, event.at_s)
        elif event.kind == CPU_EVENT:
            on_cpu_event(world, event.cgroup, event.at_s)
        else:
            _follow(world, event.call, event.kind)
    return sent


def _follow(world: World, first: LoopCall, kind: int) -> None:
    """Handle an event of the call *first*, then run its later events ahead of time while they affect no other call."""
    call: LoopCall | None = on_timeout(world, first, world.now_s) if kind == TIMEOUT else first
    while call is not None:
        call = _handle(world, call)
        if call is not None and (call.step.in_order >> call.event.kind & 1 or call.cache is not None):
            schedule(world.agenda, call.event)
            return


def _handle(world: World, call: LoopCall) -> LoopCall | None:
    """Dispatch the next event of *call* to its handler, and return the call that continues, if any."""
    kind, now_s, is_request = call.event.kind, call.event.at_s, call.step.number == USER
    if kind == SEND:
        return on_user_send(world, call, now_s) if is_request else on_send(world, call, now_s)
    if kind == SERVED:
        return on_served(world, call, now_s)
    if kind == DONE:
        return on_request_done(world, call, now_s) if is_request else on_done(world, call, now_s)
    if kind == BACK:
        return on_user_response(world, call, now_s) if is_request else on_response(world, call, now_s)
    return on_arrive(world, call, now_s)


def _break_deadlock(world: World) -> None:
    """Fail the calls that still wait when no events remain, because the threads they need are deadlocked or gone."""
    for stop in range(len(world.stops)):
        for number in range(len(world.stops[stop].replicas)):
            replica = world.stops[stop].replicas[number]
            drop_calls(world, replica, max(world.now_s, world.edges_s[-1]), replica.first is None)
    assert world.agenda.first is not None, "calls are under way and nowhere"
