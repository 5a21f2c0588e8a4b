"""When a step is sent more than its busiest pod serves, why, and until when requests wait for it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.traffic.capacity import LIMITS, is_sticky, limit_of
from gxsim.traffic.offered_load import OfferedLoad, offered_loads
from gxsim.traffic.results.replica_sums import replica_sums, work_done_by_slot_s
from gxsim.traffic.topology.stated_load import BURST, PROFILE, TRACE
from gxsim.traffic.vectorized.tally import RATE_LIMITED, VISITS
from gxsim.util.kernels.intervals import runs

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic

START, LESS_CAPACITY, RETRIES = "start", "less capacity", "retries"
LOAD_FALLS, MORE_CAPACITY = "less load", "more capacity"
FULL_LOAD = 1 - 1e-9  # utilisation
ALWAYS_BUSY = 0.97  # chosen: the utilisation from which waits tell of the callers' load, and not of the pod
BUSY = 0.5  # chosen: where no pod is so busy in a slot, none is overloaded in it
MULTIPLIED, SIGMAS = 1.2, 4.0  # chosen: retries multiply calls by this factor at least, and beyond chance
BRIEF_S = 10.0  # chosen: an overload or a pause in one that is shorter says little

OVERLOADS = TableSchema(
    "overloads",
    "Intervals in which the configured load, with or without retries, saturates the busiest pod of a step. "
    "Values are for the worst moment, and rates cover all paths; absent if there is no overload",
    (
        Column("step", str, "Step of a request path; `A > B`: the connections of A to B"),
        Column("from_s", float, "Start of the overload"),
        Column("to_s", float, "End of the overload"),
        Column("busy_until_s", float, "When the pods have worked off their queues"),
        Column("cause", str, f"Cause: {', '.join((START, BURST, PROFILE, TRACE, LESS_CAPACITY, RETRIES))}"),
        Column("population", str, "Population whose rate rose most; empty: none rose"),
        Column("ended_by", str, f"{LOAD_FALLS} or {MORE_CAPACITY}; empty: it lasts to the end of the run"),
        Column("offered_rate", float, "Requests per second that users send, excluding retries and closed-loop users"),
        Column("retried_rate", float, "Requests per second including retries, if those are the cause"),
        Column("saturation_rate", float, "Requests per second that saturate the busiest pod"),
        Column("pods", int, "Pods that receive requests"),
        Column("pods_at_start", int, "Pods that received requests at the start of the run"),
        Column("pod", str, "Most loaded pod or edge host"),
        Column("node", str, "Node of that pod"),
        Column("limit", str, f"Limiting resource: {', '.join(LIMITS)}"),
        Column("pod_servers", float, "Servers, cores or connections of that pod"),
        Column("taken_s", float, "Mean time that a call holds one of them"),
        Column("bounded", bool, "Whether the pod rejects requests that exceed its queue length or timeout"),
        Column("assumed", bool, "Whether its service time and servers are placeholders"),
    ),
    given_by=("gxsim run", "gxsim paths"),
)


class Overloads:
    """The load of the stops of *traffic* in pieces of time, within which no slot, rate or endpoint changes.

    ``edges_s`` (pieces + 1,) bound them, and ``slot`` (pieces,) has each. ``loads`` are by stop, and 0 in stretches in
    which no pod is busy. ``busy`` (replicas, slots) is, by stop, the utilisation that the requests of the run gave.
    """

    def __init__(self, traffic: Traffic):
        self.traffic, slots, stops = traffic, traffic.slots, traffic.plan.stops
        self.changes_s = traffic.plan.changes_s
        edges_s = np.unique(np.concatenate([slots.edges_s, traffic.load.times_s, self.changes_s]))
        self.edges_s = edges_s[(edges_s >= 0) & (edges_s <= traffic.horizon_s)]
        self.lengths_s = np.diff(self.edges_s)
        self.slot = np.searchsorted(slots.edges_s, self.edges_s[:-1], side="right") - 1
        self.rates = traffic.load.at(self.edges_s[:-1])
        self.busy = [_busy(traffic, number) for number in range(len(stops))]
        self.loads = self._loads()

    def table(self) -> Table:
        """The table ``overloads``."""
        rows = [row for number in self.loads for row in self._rows(number)]
        return OVERLOADS.table(sorted(rows, key=lambda row: row["from_s"]))

    def means(self, number: int, slots: NDArray) -> tuple[NDArray, NDArray]:
        """(replicas,) the utilisation of a stop and its visits a second, by the stated load of some *slots*."""
        if number not in self.loads:
            return np.zeros(len(self.busy[number])), np.zeros(len(self.busy[number]))
        load, lengths_s = self.loads[number], self.lengths_s * np.isin(self.slot, slots)
        weights = load.reaching * lengths_s / lengths_s.sum()
        return weights @ load.utilisation, weights @ load.visits

    def _loads(self) -> dict[int, OfferedLoad]:
        """The loads of the stops that are ever busy."""
        traffic, stretch = self.traffic, self.traffic.slots.stretch
        is_busy = np.array([(own >= BUSY).any(axis=0) for own in self.busy])
        loads = {}
        for number in np.flatnonzero(is_busy.any(axis=1)).tolist():
            visits, work, servers = np.zeros((3, len(self.slot), len(self.busy[number])))
            loads[number] = OfferedLoad(visits=visits, work=work, servers=servers, reaching=np.ones(len(self.slot)))
        rates = self._admitted()[:, :, None] * self.rates[:, None]
        epoch = np.searchsorted(self.changes_s, self.edges_s[:-1], side="right")
        for index in np.unique(stretch[is_busy.any(axis=0)]).tolist():
            inside, sticky = stretch[self.slot] == index, _sticky_visits(traffic, np.flatnonzero(stretch == index))
            for pieces in (np.flatnonzero(inside & (epoch == own)) for own in np.unique(epoch[inside])):
                parts = offered_loads(traffic.plan, self.edges_s[pieces], rates[pieces], sticky)
                for number, load in loads.items():
                    load.visits[pieces], load.work[pieces] = parts[number].visits, parts[number].work
                    load.servers[pieces], load.reaching[pieces] = parts[number].servers, parts[number].reaching
        return loads

    def _admitted(self) -> NDArray:
        """(pieces, routes) the share of all requests that takes each route, and that its rate limits let pass."""
        plan, tally = self.traffic.plan, self.traffic.tally
        shape = (len(plan.routes), len(plan.entry), -1)
        sent, limited = (counts.reshape(shape).sum(axis=1) for counts in (tally.sent, tally.outcomes[:, RATE_LIMITED]))
        shares = np.array([route.path.share for route in plan.routes])
        return (1 - limited / sent.clip(min=1)).T[self.slot] * shares / shares.sum()

    def _rows(self, number: int) -> Iterator[dict[str, Any]]:
        load, busy = self.loads[number], self.busy[number].max(axis=0)
        worst = load.utilisation.max(axis=1) * load.reaching
        is_over = (worst >= FULL_LOAD) & (busy[self.slot] >= BUSY)
        is_over = self._without_pauses(is_over)
        factors = self._retry_factors(number)
        is_retried = ((busy >= ALWAYS_BUSY) & (factors > 1))[self.slot] & (worst * factors[self.slot] >= 1) & ~is_over
        for first, past in zip(*runs(is_over), strict=True):
            yield self._row(number, first, past, first + int(np.argmax(worst[first:past].round(9))))
        for begin, end in zip(*runs(self._without_pauses(is_retried | is_over)), strict=True):
            if not len(pieces := begin + np.flatnonzero(is_retried[begin:end])):
                continue
            first, past = int(pieces[0]), int(pieces[-1]) + 1
            lengths_s = self.lengths_s[pieces]
            row = self._row(number, first, past, pieces[np.searchsorted(lengths_s.cumsum(), lengths_s.sum() / 2)])
            factor = np.average(factors[self.slot[pieces]], weights=lengths_s)
            yield row | {"cause": RETRIES, "retried_rate": float(factor * row["offered_rate"])}

    def _without_pauses(self, holds: NDArray) -> NDArray:
        """*holds* (pieces,), also in brief times between two in which it does."""
        holds, (firsts, pasts) = holds.copy(), runs(holds)
        for past, first in zip(pasts[:-1], firsts[1:], strict=True):
            holds[past:first] = self.edges_s[first] - self.edges_s[past] < BRIEF_S
        return holds

    def _retry_factors(self, number: int) -> NDArray:
        """(slots,) how many times the stated visits come to a stop with retries; 1 where that is not many more."""
        plan, tally, slots = self.traffic.plan, self.traffic.tally, len(self.traffic.slots.phase)
        first, again = tally.sent.reshape(-1, slots).sum(axis=0), tally.attempts.reshape(-1, slots).sum(axis=0)
        has_retries = any(stop.station.retries or stop.station.upstream for stop in plan.stops)
        has_retries = has_retries or any(users.retries for users in plan.model.populations)
        if has_retries and not any(stop.starts_empty.any() for stop in plan.stops):  # misses add visits, too
            first = np.bincount(self.slot, self.loads[number].visits.sum(axis=1) * self.lengths_s, slots)
            is_stated = [not users.users for users in plan.model.populations]
            again = tally.replicas[number][VISITS].sum(axis=0).reshape(-1, slots)[is_stated].sum(axis=0)
        is_more = (first > 0) & (again > np.maximum(MULTIPLIED * first, first + SIGMAS * np.sqrt(first)))
        return np.divide(again, first, out=np.ones(slots), where=is_more)

    def _row(self, number: int, first: int, past: int, worst: int) -> dict[str, Any]:
        """The overload of a stop from piece *first* up to *past*, with the figures of the piece *worst*."""
        stop, load, sent = self.traffic.plan.stops[number], self.loads[number], self.rates.sum(axis=1)
        replica, time_s = int(np.argmax(load.utilisation[worst])), float(self.edges_s[worst])
        rise = self.traffic.load.rise_at(float(self.edges_s[first]))
        has_risen = first > 0 and (self.rates[first] > self.rates[first - 1]).any()
        has_fallen = past < len(sent) and (self.rates[past] < self.rates[past - 1]).any()
        return {
            "step": stop.name,
            "from_s": float(self.edges_s[first]),
            "to_s": float(self.edges_s[past]),
            "busy_until_s": self._busy_until_s(number, past),
            "cause": START if first == 0 else rise[0] if rise and has_risen else LESS_CAPACITY,
            "population": rise and rise[1],
            "ended_by": None if past == len(sent) else LOAD_FALLS if has_fallen else MORE_CAPACITY,
            "offered_rate": float(sent[worst]),
            "retried_rate": None,
            "saturation_rate": float(sent[worst] / load.utilisation[worst, replica]),
            "pods": int(np.count_nonzero(load.visits[worst])),
            "pods_at_start": int((stop.endpoints.target[0] >= 0).sum()),
            "pod": stop.name_of(replica),
            "node": self.traffic.plan.node_names[stop.endpoints.replicas.node[replica]],
            "limit": limit_of(stop, replica, time_s),
            "pod_servers": float(load.servers[worst, replica]),
            "taken_s": float(load.work[worst, replica] / load.visits[worst, replica]),
            "bounded": stop.is_bounded,
            "assumed": stop.station.assumed,
        }

    def _busy_until_s(self, number: int, past: int) -> float:
        """The end of the first slot from piece *past* on in which no pod of a stop is always busy."""
        is_free = self.busy[number].max(axis=0)[self.slot[past:]] < ALWAYS_BUSY
        if not is_free.any():
            return self.traffic.horizon_s
        return float(self.traffic.slots.edges_s[self.slot[past + int(np.argmax(is_free))] + 1])


def _busy(traffic: Traffic, number: int) -> NDArray:
    """(replicas, slots) the share of each slot for which the servers of each pod of a stop were taken."""
    stop, edges_s = traffic.plan.stops[number], traffic.slots.edges_s
    done_s, could_s = work_done_by_slot_s(traffic, number), stop.could_by_time_s(edges_s[:-1], edges_s[1:])
    return np.divide(done_s, could_s, out=np.zeros(done_s.shape), where=could_s > 0)


def _sticky_visits(traffic: Traffic, slots: NDArray) -> dict[int, NDArray]:
    """By stop whose pods are chosen by kept connections or hashes, (replicas,) the visits a second in *slots*."""
    sums = {n: replica_sums(traffic, n, slots) for n, stop in enumerate(traffic.plan.stops) if is_sticky(stop)}
    return {number: own[VISITS] / alive_s.clip(min=1e-9) for number, (own, alive_s) in sums.items()}
