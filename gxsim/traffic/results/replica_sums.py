"""Sum the calls, queueing time and work of each pod of a Service, edge proxy or connection pool.

*stop_index* identifies it in ``traffic.plan.stops``, and *slots* selects the reporting intervals to sum over. A pod
that restarts has one entry per lifetime.
"""

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.simulated import Traffic
from gxsim.traffic.vectorized.tally import SERVICE, VISITS


def replica_sums(traffic: Traffic, stop_index: int, slots: NDArray) -> tuple[NDArray, NDArray]:
    """Total the calls to each pod of one Service, edge proxy or connection pool, and the time that they took.

    *stop_index* identifies it in ``traffic.plan.stops``. Only requests sent in the reporting intervals *slots* count.

    Return a (4, pods) array and the seconds for which each pod ran in those intervals. The array's rows are the number
    of calls (``VISITS``) and their total seconds on the network (``TRAVEL``), queued (``WAIT``) and being served
    (``SERVICE``).
    """
    edges_s, replicas = traffic.slots.edges_s, traffic.plan.stops[stop_index].endpoints.replicas
    by_slot = traffic.tally.replicas[stop_index].reshape(
        4, len(replicas.node), len(traffic.plan.entry), len(traffic.slots.phase)
    )
    begin, end = edges_s[:-1][slots], edges_s[1:][slots]
    overlap_s = np.minimum(replicas.end_s[:, None], end) - np.maximum(replicas.begin_s[:, None], begin)
    return by_slot[..., slots].sum(axis=(2, 3)), overlap_s.clip(min=0.0).sum(axis=1)


def work_offered_s(traffic: Traffic, stop_index: int, slots: NDArray, held: bool = False) -> NDArray:
    """Return the seconds of service that the requests sent in the reporting intervals *slots* need from each pod.

    The pods are those of ``traffic.plan.stops[stop_index]``. With *held*, return the seconds for which the requests
    hold a thread or connection, including the wait for downstream calls.
    """
    if not held:
        return replica_sums(traffic, stop_index, slots)[0][SERVICE]
    held_s = traffic.tally.held_s[traffic.tally.held[stop_index]]
    by_slot = held_s.reshape(len(held_s), len(traffic.plan.entry), len(traffic.slots.phase))
    return by_slot[..., slots].sum(axis=(1, 2))


def work_done_s(traffic: Traffic, stop_index: int, slots: NDArray, taken: bool = False) -> NDArray:
    """Return the seconds of service that each pod performed in the reporting intervals *slots*, for any request.

    The pods are those of ``traffic.plan.stops[stop_index]``. With *taken*, return the seconds for which their threads
    or connections were held, including the wait for downstream calls.
    """
    moved_s = traffic.tally.moved_s[stop_index][:, slots].sum(axis=1)
    return (work_offered_s(traffic, stop_index, slots, taken) + moved_s).clip(min=0.0)


def work_done_by_slot_s(traffic: Traffic, stop_index: int) -> NDArray:
    """Return the busy thread-seconds of each pod of a Service or pool, as a (pods, reporting intervals) array."""
    tally, slots = traffic.tally, len(traffic.slots.phase)
    offered_s = (
        tally.held_s[tally.held[stop_index]] if stop_index in tally.held else tally.replicas[stop_index][SERVICE]
    )
    by_slot_s = offered_s.reshape(len(offered_s), len(traffic.plan.entry), slots).sum(axis=1)
    return (by_slot_s + tally.moved_s[stop_index][:, :slots]).clip(min=0.0)


def cpu_by_slot_s(traffic: Traffic, stop_index: int) -> tuple[NDArray, NDArray]:
    """Return the core-seconds that each pod's visits used and could have used, as (pods, reporting intervals) arrays.

    Both are 0 if the CPU time is unknown.
    """
    stop, tally, edges_s = traffic.plan.stops[stop_index], traffic.tally, traffic.slots.edges_s
    moved = tally.moved_visits[stop_index][:, :-1]
    if stop.cpu is None:
        return np.zeros(moved.shape), np.zeros(moved.shape)
    visits = tally.replicas[stop_index][VISITS].reshape(len(moved), len(traffic.plan.entry), moved.shape[1]).sum(axis=1)
    used_s = (visits + moved) * stop.cpu.visit_s[:, None]
    return used_s, stop.integrate(stop.cpu.cores, edges_s[:-1], edges_s[1:])


def busiest_resource_s(traffic: Traffic, stop_index: int, slots: NDArray) -> tuple[NDArray, NDArray]:
    """Return the used and available seconds of each pod's workers in *slots*, or of its cores if those are busier."""
    stop, edges_s = traffic.plan.stops[stop_index], traffic.slots.edges_s
    busy_s = work_done_s(traffic, stop_index, slots, taken=stop.station.holds)
    capacity_s = stop.capacity_per_interval_s(edges_s[:-1][slots], edges_s[1:][slots]).sum(axis=1)
    cpu_s, cores_s = (by_slot[:, slots].sum(axis=1) for by_slot in cpu_by_slot_s(traffic, stop_index))
    if cpu_s.sum() * capacity_s.sum() > busy_s.sum() * cores_s.sum():
        return np.minimum(cpu_s, cores_s), cores_s
    return busy_s, capacity_s
