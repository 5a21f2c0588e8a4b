"""Exact FIFO queueing stations: every start time is bit-identical to what an event loop would compute.

Times are absolute, so ``start = max(arrival, earliest free server)`` and ``departure = start + service`` are the same
additions that an event loop makes. The state of a station is the sorted times at which its servers become free (Kiefer
and Wolfowitz 1955). Idle servers have times in the past, or ``-inf`` if they have never served.
"""

from bisect import insort
from collections.abc import Callable
from functools import partial

import numpy as np
from numpy.typing import NDArray

IDLE = -np.inf
SEGMENTS = 8  # checkpoints per chunk at which a repeated pass tests whether it has converged with the previous one
MAX_PASSES = 24  # near saturation chunks do not converge, and the plain loop is faster
MIN_LANES, MIN_CHUNK = 16, 64  # below these sizes numpy's call overhead dominates
FEW_SERVERS = 32  # up to this many, the compiled loop is faster than testing whether anyone waits
MAX_EXCHANGE_SERVERS = 8  # up to this many servers, two numpy calls each are faster than copying all
FIRST_CUSTOMERS = 1024  # most stations that queue at all do so within this many customers

Loop = Callable[[NDArray, NDArray, NDArray, int, bool], tuple[NDArray, NDArray]]  # the signature of plain_loop


def idle_servers(servers: int) -> NDArray[np.float64]:
    """Return the state of a station whose *servers* have never served."""
    return np.full(servers, IDLE)


def fifo_rows(arrivals: NDArray, services: NDArray, free: NDArray) -> NDArray:
    """Return the start times (steps, lanes) of independent stations, one per lane.

    *free* (servers, lanes) is sorted with the earliest time in the first row, and is updated in place. A customer with
    arrival ``-inf`` and service 0 has no effect, and serves as padding.
    """
    starts = np.empty_like(arrivals)
    departure = np.empty(arrivals.shape[1])
    for step in range(len(arrivals)):
        start = starts[step]
        np.maximum(arrivals[step], free[0], out=start)
        np.add(start, services[step], out=departure)
        _replace_earliest(free, departure)
    return starts


def _replace_earliest(free: NDArray, departure: NDArray) -> None:
    """Drop the first row of *free* and insert *departure* in sorted order. *departure* is overwritten."""
    if len(free) > MAX_EXCHANGE_SERVERS:
        later = np.maximum(free[1:], departure)  # rows are sorted, so this is what compare-exchange would carry on
        np.minimum(free[1], departure, out=free[0])
        np.minimum(free[2:], later[:-1], out=later[:-1])
        free[1:] = later
        return
    for server in range(len(free) - 1):
        np.minimum(free[server + 1], departure, out=free[server])
        np.maximum(free[server + 1], departure, out=departure)
    free[-1] = departure


def fifo(arrivals: NDArray, services: NDArray, free: NDArray, compiled: Loop | None = None) -> tuple[NDArray, NDArray]:
    """Return the start times of customers with sorted *arrivals*, and the station's new state. *free* is its old state.

    The fastest applicable method is used, and all give identical bits: a shortcut if nobody waits, the *compiled* loop
    if given, time-parallel simulation of chunks until their states converge, or the plain loop.
    """
    if len(arrivals) == 0:
        return np.empty(0), free
    if compiled is None or len(free) > FEW_SERVERS:
        departures = arrivals + services
        if _none_waits(arrivals, departures, free):
            return arrivals.copy(), state_after(free, departures)
    if compiled is None and (starts := _time_parallel(arrivals, services, free)) is not None:
        return starts, state_after(free, starts + services)
    return (compiled or plain_loop)(arrivals, services, free, len(free), False)


def state_after(free: NDArray, departures: NDArray) -> NDArray:
    """Return the station's state after these *departures*.

    The earliest server is always taken, so the latest remain.
    """
    servers = len(free)
    if len(departures) > servers:
        departures = departures[departures >= departures[-servers:].min()]
    return np.sort(np.concatenate([free, departures]))[len(departures) :]


def fifo_any_order(
    arrivals: NDArray, services: NDArray, free: NDArray, compiled: Loop | None = None
) -> tuple[NDArray, NDArray]:
    """Run ``fifo`` on customers that are listed in any order."""
    return _by_arrival(partial(fifo, free=free, compiled=compiled), arrivals, services)


def bounded_any_order(
    arrivals: NDArray, services: NDArray, last: NDArray, servers: int, compiled: Loop | None = None
) -> tuple[NDArray, NDArray, NDArray]:
    """Simulate a station that holds at most ``len(last)`` customers. Return starts, departures and the new *last*.

    Customers may be in any order. Those rejected because the station is full get NaN. *last* has the station's latest
    departure times. Without a *compiled* loop, the plain loop runs only if someone is rejected.
    """

    def bounded(arrivals: NDArray, services: NDArray) -> tuple[NDArray, NDArray]:
        if compiled is None or servers > FEW_SERVERS:
            starts, _ = fifo(arrivals, services, last[len(last) - servers :], compiled)
            departures = starts + services
            if _none_waits(arrivals, departures, last):  # the station is never full
                return starts, state_after(last, departures)
        return (compiled or plain_loop)(arrivals, services, last, servers, True)

    starts, latest = _by_arrival(bounded, arrivals, services)
    return starts, starts + services, latest


def _by_arrival(
    station: Callable[[NDArray, NDArray], tuple[NDArray, NDArray]], arrivals: NDArray, services: NDArray
) -> tuple[NDArray, NDArray]:
    """Run *station* on the customers sorted by arrival. Return their starts in the original order, and its state."""
    if (arrivals[:-1] <= arrivals[1:]).all():
        return station(arrivals, services)
    order = np.argsort(arrivals, kind="stable")  # merge sort is fast on nearly sorted input
    starts = np.empty(len(arrivals))
    starts[order], state = station(arrivals.take(order), services.take(order))
    return starts, state


def fifo_lanes(
    arrivals: NDArray, services: NDArray, replica: NDArray, free: list[NDArray], compiled: Loop | None = None
) -> NDArray:
    """Return the start times of customers in any order, each queueing at the station with its index in *replica*.

    The state of each station in *free* is updated in place.
    """
    starts = np.empty(len(arrivals))
    for number, customers in by_replica(replica, len(free)):
        starts[customers], free[number] = fifo_any_order(
            arrivals[customers], services[customers], free[number], compiled
        )
    return starts


def by_replica(replica: NDArray, replicas: int) -> list[tuple[int, NDArray | slice]]:
    """List each replica that has customers, with their indices in *replica* in the original order."""
    if len(replica) and replica.min() == replica.max():
        return [(int(replica[0]), slice(None))]
    # numpy uses radix sort for up to 16 bits
    order = np.argsort(replica.astype(np.min_scalar_type(replicas)), kind="stable")
    parts = np.split(order, np.cumsum(np.bincount(replica, minlength=replicas))[:-1])
    return [(number, customers) for number, customers in enumerate(parts) if len(customers)]


def _none_waits(arrivals: NDArray, departures: NDArray, free: NDArray) -> bool:
    """Return True if a server is free at every arrival.

    As long as nobody has waited, customer n finds a free server exactly if n + 1 of the initial and departure times are
    at or before its arrival. A service too short to advance the clock would count its own departure, so it gives False.
    """
    if not (departures > arrivals).all():
        return False
    for count in sorted({min(FIRST_CUSTOMERS + 4 * len(free), len(arrivals)), len(arrivals)}):
        ends = np.sort(np.concatenate([free, departures[:count]]), kind="stable")
        if (ends[:count] > arrivals[:count]).any():
            return False
    return True


def _time_parallel(arrivals: NDArray, services: NDArray, free: NDArray) -> NDArray | None:
    """Compute start times by simulating chunks in parallel; None if they are too few or do not converge."""
    count, servers = len(arrivals), len(free)
    steps = max(MIN_CHUNK, 4 * servers, round(np.sqrt(count / 8)))
    lanes = -(-count // steps)
    if lanes < MIN_LANES:
        return None
    steps = -(-steps // SEGMENTS) * SEGMENTS
    lanes = -(-count // steps)
    columns = [np.full(lanes * steps, IDLE), np.zeros(lanes * steps)]
    for padded, values in zip(columns, (arrivals, services), strict=True):
        padded[:count] = values
    rows = [np.ascontiguousarray(padded.reshape(lanes, steps).T) for padded in columns]
    starts = _settle(rows[0], rows[1], free)
    return None if starts is None else np.ascontiguousarray(starts.T).reshape(-1)[:count]


def _settle(arrivals: NDArray, services: NDArray, free: NDArray) -> NDArray | None:
    """Return the starts (steps, chunks), or None if they do not converge within MAX_PASSES.

    All chunks first run from an idle state. Those whose true initial state differs are then rerun.
    """
    lanes, servers = arrivals.shape[1], len(free)
    begin = np.full((servers, lanes), IDLE)
    begin[:, 0] = free
    starts = np.empty_like(arrivals)
    states = np.empty((SEGMENTS, servers, lanes))  # after each segment, from the last pass
    redo = np.arange(lanes)
    for number in range(MAX_PASSES):
        _pass(arrivals, services, begin[:, redo], starts, states, redo, repeated=number > 0)
        true_begin = np.concatenate([free[:, None], states[-1][:, :-1]], axis=1)
        redo = np.flatnonzero((true_begin != begin).any(axis=0))
        if len(redo) == 0:
            return starts
        begin = true_begin
    return None


def _pass(
    arrivals: NDArray,
    services: NDArray,
    state: NDArray,
    starts: NDArray,
    states: NDArray,
    lanes: NDArray,
    *,
    repeated: bool,
) -> None:
    """Run the chunks *lanes* from *state* (servers, lanes). A repeated chunk stops once it matches its last run."""
    size = len(arrivals) // SEGMENTS
    whole = len(lanes) == arrivals.shape[1]
    state = np.ascontiguousarray(state)
    for segment in range(SEGMENTS):
        part = slice(segment * size, (segment + 1) * size)
        if whole:
            starts[part] = fifo_rows(arrivals[part], services[part], state)
        else:
            starts[part, lanes] = fifo_rows(arrivals[part][:, lanes], services[part][:, lanes], state)
        if repeated:
            apart = (states[segment][:, lanes] != state).any(axis=0)
            states[segment][:, lanes] = state
            lanes, state = lanes[apart], np.ascontiguousarray(state[:, apart])
            whole = False
            if len(lanes) == 0:
                return
        else:
            states[segment] = state


def plain_loop(
    arrivals: NDArray, services: NDArray, last: NDArray, servers: int, is_bounded: bool
) -> tuple[NDArray, NDArray]:
    """Simulate sorted arrivals one by one. Return their start times, and the ``len(last)`` latest departures.

    The last *servers* entries of *last* are the times at which the servers become free. If *is_bounded*, each entry is
    a slot in the station, and a customer who finds all slots taken gets the start NaN.
    """
    times, starts = last.tolist(), []
    for arrival, service in zip(arrivals.tolist(), services.tolist(), strict=True):
        if is_bounded and times[0] > arrival:
            starts.append(np.nan)
            continue
        earliest = times[-servers]
        start = arrival if arrival > earliest else earliest
        starts.append(start)
        del times[0]
        insort(times, start + service)
    return np.array(starts, float), np.array(times)
