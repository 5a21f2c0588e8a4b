"""Accumulate sums and histograms by population and time slot. Memory does not grow with the number of requests."""

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.util.kernels.histogram import BINS, bin_indices

CAUSES = (
    "answered",
    "edge_down",
    "rate_limited",
    "no_endpoint",
    "refused",
    "no_connection",
    "no_answer",
    "full",
    "read_only",
    "lost",
    "timed_out",
    "too_late",
    "needs_unmet",
    "no_lookup",
    "denied",
)
ANSWERED, EDGE_DOWN, RATE_LIMITED, NO_ENDPOINT, DEAD_POD, DEAD_NODE = range(6)
HANGING_POD, FULL, READ_ONLY, LOST, TIMED_OUT, TOO_LATE, NEEDS_UNMET, NO_LOOKUP, DENIED = range(6, 15)
VISITS, TRAVEL, WAIT, SERVICE = range(4)


class RequestCounts:
    """The counters that both engines fill.

    A slot is a reporting interval, bounded by ``edges_s``. A *key* is ``population * slots + slot``, for the slot in
    which a request was sent. A route is a request path, a stop is a Service, edge proxy or connection pool, a replica
    is one lifetime of its pod, and a visit is one call to a replica.

    Attributes
    ----------
    sent, outcomes
        Requests as (routes, keys), and their outcomes as (routes, causes, keys).
    attempts
        (keys,) requests including retries, each in the slot of its own send time.
    histograms, latency_s, answers
        For successful requests: latency as (routes, keys, BINS), its sum, and the sum of the response's travel time.
    steps, replicas
        Visits and the sums of their travel, wait and service times. ``steps[route][step]`` is (4, keys), and
        ``replicas[stop]`` is (4, replicas, keys).
    busy_s, last_s
        By stop, (replicas,) the service actually performed, and when it last was.
    held_s
        (replicas, keys) how long servers were held, for stops that hold them. ``held`` maps stops to its indices.
    moved_s
        By stop, the (replicas, slots + 1) correction from work by send slot to work by the slot in which it was done.
        The last column is the time after the run.
    moved_visits
        The same correction for the number of visits, at stops where they may wait for CPU.
    unserved, unlisted
        By stop, (keys,) calls whose endpoint hung, refused or was unreachable, and calls that found no endpoint.
    warm_s
        By stop, (replicas,) when a cache that started cold was warm.
    """

    def __init__(self, plan: TrafficPlan, populations: int, edges_s: NDArray):
        routes, keys = len(plan.routes), populations * (len(edges_s) - 1)
        self.keys, self.edges_s = keys, edges_s
        self.key_ends_s = np.tile(edges_s[1:], populations)
        self.sent = np.zeros((routes, keys), np.int64)
        self.attempts = np.zeros(keys, np.int64)
        self.outcomes = np.zeros((routes, len(CAUSES), keys), np.int64)
        self.histograms = np.zeros((routes, keys, BINS), np.int32)
        self.latency_s = np.zeros((routes, keys))
        self.answers = np.zeros((routes, keys))
        self.steps = [np.zeros((len(route.stops), 4, keys)) for route in plan.routes]
        self.replicas = [np.zeros((4, len(stop.endpoints.replicas.node), keys)) for stop in plan.stops]
        self.busy_s = [np.zeros(len(stop.endpoints.replicas.node)) for stop in plan.stops]
        holding = [index for index, stop in enumerate(plan.stops) if stop.station.holds]
        self.held_s = [np.zeros((len(plan.stops[index].endpoints.replicas.node), keys)) for index in holding]
        self.held = {stop_index: position for position, stop_index in enumerate(holding)}
        self.moved_s = [np.zeros((len(stop.endpoints.replicas.node), len(edges_s))) for stop in plan.stops]
        self.moved_visits = [np.zeros_like(moved_s) for moved_s in self.moved_s]
        self.unserved = [np.zeros(keys, np.int64) for _ in plan.stops]
        self.unlisted = [np.zeros(keys, np.int64) for _ in plan.stops]
        self.warm_s = [np.full(len(stop.endpoints.replicas.node), np.inf) for stop in plan.stops]
        self.last_s = [np.zeros(len(stop.endpoints.replicas.node)) for stop in plan.stops]

    def count_sent(self, route: NDArray, key: NDArray) -> None:
        """Count requests that are sent for the first time, by the index of their *route* and their counter *key*."""
        self.sent += np.bincount(route * self.keys + key, minlength=self.sent.size).reshape(self.sent.shape)
        self.attempts += np.bincount(key, minlength=self.keys)

    def count_misses(self, stop: int, key: NDArray, is_listed: NDArray) -> None:
        """Count calls that no pod of the Service with the index *stop* serves.

        *key* has the counter index (population and reporting interval) of each. *is_listed* marks those that found an
        endpoint.
        """
        self.unserved[stop] += np.bincount(key[is_listed], minlength=self.keys)
        self.unlisted[stop] += np.bincount(key[~is_listed], minlength=self.keys)

    def count_outcomes(self, route: int, cause: int, key: NDArray) -> None:
        """Count requests on the path *route* that end with *cause*.

        *key* has the counter index (population and reporting interval) of each.
        """
        self.outcomes[route, cause] += np.bincount(key, minlength=self.keys)

    def count_responses(self, route: int, key: NDArray, latency_s: NDArray, travel_s: NDArray) -> None:
        """Record the latency of successful requests, and the travel time of their responses."""
        cells = np.bincount(key * BINS + bin_indices(latency_s), minlength=self.keys * BINS)
        self.histograms[route] += cells.reshape(self.keys, BINS).astype(np.int32)
        self.latency_s[route] += np.bincount(key, latency_s, self.keys)
        self.answers[route] += np.bincount(key, travel_s, self.keys)

    def count_visits(
        self, route: int, step: int, stop: int, cell: NDArray, sums: tuple[NDArray, NDArray, NDArray]
    ) -> None:
        """Add calls to the totals of a *step* of the path *route*, and to those of the pods of the Service *stop*.

        *cell* has each call's flat (pod, counter) index. *sums* are the network, queueing and service times in seconds.
        """
        replicas = self.replicas[stop]
        size = replicas.shape[1] * self.keys
        totals = np.empty((4, size))
        totals[VISITS] = np.bincount(cell, minlength=size)
        for row, values in zip((TRAVEL, WAIT, SERVICE), sums, strict=True):
            totals[row] = np.bincount(cell, values, size) if values.any() else 0.0
        by_replica = totals.reshape(replicas.shape)
        replicas += by_replica
        self.steps[route][step] += by_replica.sum(axis=1)

    def count_work(self, stop: int, replica: NDArray, done_s: NDArray, departures_s: NDArray) -> None:
        """Add each call's service time *done_s* to the busy time of its pod, and track when each pod was last busy.

        *stop* is the index of the Service, and *replica* holds the pod index of each call.
        """
        busy = self.busy_s[stop]
        busy += np.bincount(replica, done_s, len(busy))
        np.maximum.at(self.last_s[stop], replica, departures_s)

    def shift_work(
        self, stop: int, replica: NDArray, key: NDArray, begin_s: NDArray, end_s: NDArray, work_s: NDArray
    ) -> None:
        """Move work that outlasts the reporting interval of its request to the intervals in which it is done.

        *stop* is the index of the Service. Each call has a pod index in *replica* and a counter index in *key*. Its
        *work_s* is spread evenly from *begin_s* to *end_s*.
        """
        late = np.flatnonzero(end_s > self.key_ends_s.take(key))
        if len(late) == 0:
            return
        begin_s, end_s, work_s, replica, key = (column[late] for column in (begin_s, end_s, work_s, replica, key))
        edges_s, slots = self.edges_s, len(self.edges_s) - 1
        rate = work_s / np.maximum(end_s - begin_s, np.finfo(float).tiny)
        first, last = (np.searchsorted(edges_s, when_s, side="right") - 1 for when_s in (begin_s, end_s))
        inside, shape = first == last, self.moved_s[stop].shape
        head_s = np.where(inside, work_s, rate * (edges_s[np.minimum(first + 1, slots)] - begin_s))
        tail_s = np.where(inside, 0.0, rate * (end_s - edges_s[last]))
        changes = np.zeros((shape[0], slots + 2))  # changes in the work rate of visits that span whole slots
        for slot, sign in ((first + 1, 1.0), (np.maximum(last, first + 1), -1.0)):
            changes += np.bincount(replica * (slots + 2) + slot, sign * rate, changes.size).reshape(changes.shape)
        moved_s = self.moved_s[stop]
        moved_s[:, :slots] += np.cumsum(changes, axis=1)[:, :slots] * np.diff(edges_s)
        for slot, part_s in ((key % slots, -work_s), (first, head_s), (last, tail_s)):
            moved_s += np.bincount(replica * shape[1] + slot, part_s, moved_s.size).reshape(shape)

    def check(self, plan: TrafficPlan) -> None:
        """Raise InvariantError unless every request has ended exactly once and no pod has exceeded its capacity."""
        ended = self.outcomes.sum(axis=1)
        if not np.array_equal(ended, self.sent):
            raise InvariantError(f"{int(self.sent.sum())} requests were sent and {int(ended.sum())} ended")
        for stop, busy_s, last_s in zip(plan.stops, self.busy_s, self.last_s, strict=True):
            replicas = stop.endpoints.replicas
            capacity_s = stop.initial_servers * (np.minimum(last_s, replicas.end_s) - replicas.begin_s).clip(min=0.0)
            if (busy_s > capacity_s * (1 + 1e-9) + 1e-9).any():
                raise InvariantError(f"{stop.name} works more than its servers can")
