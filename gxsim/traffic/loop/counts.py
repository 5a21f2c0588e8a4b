"""Record visits, work and responses in the arrays that the loop shares with ``RequestCounts``."""

from gxsim.traffic.loop.structs import WRITTEN, LoopCall, LoopReplica, World
from gxsim.traffic.vectorized.tally import SERVICE, TRAVEL, VISITS, WAIT
from gxsim.util.kernels.arrays import count_up_to
from gxsim.util.kernels.histogram import bin_index


def count_visit(call: LoopCall, service_s: float, now_s: float) -> None:
    """Add the network, queueing and service time of *call* to the totals of its pod and its request path step.

    The call was served for *service_s*. The rest of its time in the pod until *now_s* counts as queueing.
    """
    stop_sums, step_sums, replica, key = call.step.stop.sums, call.step.sums, call.replica.number, call.key
    travel_s, wait_s = call.arrived_s - call.left_s, max(now_s - service_s - call.arrived_s, 0.0)
    stop_sums[VISITS, replica, key] += 1
    stop_sums[TRAVEL, replica, key] += travel_s
    stop_sums[WAIT, replica, key] += wait_s
    stop_sums[SERVICE, replica, key] += service_s
    step_sums[VISITS, key] += 1
    step_sums[TRAVEL, key] += travel_s
    step_sums[WAIT, key] += wait_s
    step_sums[SERVICE, key] += service_s


def count_work(world: World, replica: LoopReplica, from_s: float, to_s: float) -> None:
    """Record that one worker of the pod *replica* was busy from *from_s* to *to_s*.

    The busy time is split over the reporting intervals that it overlaps.
    """
    stop, edges_s, number = replica.stop, world.edges_s, replica.number
    stop.busy_s[number] += to_s - from_s
    stop.last_s[number] = max(stop.last_s[number], to_s)
    slot = slot_at(world, from_s)
    while slot + 1 < len(edges_s) and edges_s[slot + 1] < to_s:
        stop.worked_s[number, slot] += edges_s[slot + 1] - from_s
        slot += 1
        from_s = edges_s[slot]
    stop.worked_s[number, slot] += to_s - from_s


def move_visit(world: World, call: LoopCall, now_s: float) -> None:
    """Record that *call*, which is counted in the reporting interval of its request, was served at *now_s*."""
    moved, number = call.step.stop.moved_visits, call.replica.number
    moved[number, call.key % (len(world.edges_s) - 1)] -= 1
    moved[number, slot_at(world, now_s)] += 1


def slot_at(world: World, at_s: float) -> int:
    """Return the index of the reporting interval that contains *at_s*, or the number of intervals after the last.

    The previous result is tried first, because consecutive times are usually close.
    """
    edges_s, slot = world.edges_s, world.slot
    if not (slot + 1 < len(edges_s) and edges_s[slot] <= at_s < edges_s[slot + 1]):
        world.slot = count_up_to(edges_s, at_s) - 1
    return world.slot


def count_write(world: World, call: LoopCall, now_s: float) -> None:
    """Record the time and request path of a completed write, as input for the Fabric ledger simulation."""
    count = world.counts[WRITTEN]
    world.written_s[count], world.written_by[count] = now_s, call.step.route.number
    world.counts[WRITTEN] = count + 1


def count_response(world: World, request: LoopCall, now_s: float) -> None:
    """Record the latency of a successful *request* and the travel time of its response."""
    route, latency_s = request.step.route.number, now_s - request.born_s
    world.histograms[route, request.key, bin_index(latency_s)] += 1
    world.latency_s[route, request.key] += latency_s
    world.answers[route, request.key] += now_s - request.left_s
