"""Attribute failed requests to a step, cause and interval, by comparing the counts with the state of each step."""

import math
from collections import defaultdict
from collections.abc import Iterator
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.call_tree import call_stack, is_awaited_by_user
from gxsim.simulation.dependencies.paths import is_lookup_certain
from gxsim.traffic.capacity import call_tree_factory
from gxsim.traffic.denied_paths import CALL, LOOKUP, denied_shares_by_step
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.denials import is_denial_certain
from gxsim.traffic.topology.endpoints import HANGING, REFUSED, SILENT
from gxsim.traffic.topology.keepalive import stale_windows
from gxsim.traffic.topology.phases import AFTER, BEFORE
from gxsim.traffic.topology.routes import RequestRoute, RouteStop, is_external
from gxsim.traffic.vectorized import tally
from gxsim.util.kernels.uptime import within


class RequestFailureRow(Row, frozen=True):
    """Failed requests by path, cause and step, largest count first. If several steps fail in one way at the same
    time, requests are attributed in proportion to their failing endpoints.
    """

    path: Annotated[str, "Name of the request path", "Path"]
    step: Annotated[str, "Step at which they fail; empty: before the first, or unknown", "Step"]
    cause: Annotated[str, "Cause, named as in the columns of the table `paths`", "Cause"]
    failed: Annotated[int, "Requests that fail", "Failed"]
    certain: Annotated[bool, "Whether the failure is certain; false if the call is inferred or its DNS lookup assumed"]
    from_start: Annotated[bool, "Whether they fail from the start; a later surge has its own row"]
    from_s: Annotated[float, "Start of the first interval with such failures", "From"]
    to_s: Annotated[float, "End of the last such interval", "To"]


REQUEST_FAILURES = TableSchema.of(RequestFailureRow, "request_failures", given_by=("gxsim paths",))
LOAD_CAUSES = (tally.FULL, tally.TOO_LATE, tally.TIMED_OUT, tally.RATE_LIMITED)  # causes that can occur without a fault
MIN_SIGNIFICANT_FAILURES = 10  # assumed: with this many failures per slot, several slots without any are not random
SURGE_FACTOR, SURGE_SHARE = 2.0, 0.05  # assumed: how far a failure share must exceed the baseline to be a surge
SAMPLES = 16  # times per slot at which the state of the steps is sampled
SLOW_SHARE = 0.01  # assumed: of the response timeout; a step that is faster on average explains no timeouts
UNKNOWN_STEP = -1
# The target codes that explain each cause of failure.
TARGETS = {
    tally.DEAD_POD: (REFUSED,),
    tally.DEAD_NODE: (SILENT,),
    tally.HANGING_POD: (HANGING,),
    tally.TIMED_OUT: (SILENT, HANGING),
}


class FailureKey(NamedTuple):
    """A class of failed requests: ``route``, ``step`` and ``cause`` indices, and whether they fail from the start."""

    route: int
    step: int
    cause: int
    from_start: bool


class RequestFailures:
    """The failed requests of *traffic*. ``counts`` maps each ``FailureKey`` to its failures per reporting interval."""

    def __init__(self, traffic: Traffic):
        self.traffic, self.slots = traffic, traffic.slots
        shape = traffic.tally.outcomes.shape[:2]
        outcomes = traffic.tally.outcomes.reshape(*shape, -1, len(self.slots.phase)).sum(axis=2)
        self.times_s = self.slots.edges_s[:-1, None] + np.outer(self.slots.lengths_s, np.arange(SAMPLES) / SAMPLES)
        self.counts = dict[FailureKey, NDArray]()
        for route, cause in np.argwhere(outcomes.any(axis=2)).tolist():
            if cause != tally.ANSWERED:
                counts = outcomes[route, cause]
                if cause == tally.LOST:
                    counts = self._shift_lost_requests(traffic.plan.routes[route], counts)
                for step, step_counts in self._split_by_step(route, cause, counts):
                    baseline = self._baseline_failures(
                        step_counts, outcomes[route].sum(axis=0), is_load_related=cause in LOAD_CAUSES
                    )
                    parts = {
                        FailureKey(route, step, cause, True): baseline,
                        FailureKey(route, step, cause, False): step_counts - baseline,
                    }
                    self.counts |= {key: part for key, part in parts.items() if part.any()}

    def table(self) -> Table[RequestFailureRow]:
        """Build the ``request_failures`` table, largest count first."""
        return REQUEST_FAILURES.build(sorted(map(self._row, self.counts), key=lambda row: -row.failed))

    def _baseline_failures(self, counts: NDArray, sent: NDArray, *, is_load_related: bool) -> NDArray:
        """Return the part of the failures *counts* that continues failures from the first half of the initial period.

        *counts* and *sent* are requests per reporting interval. If the cause *is_load_related*, a queue that overflows
        only after a while and later surges are not part of the baseline.
        """
        rise_s = self.traffic.load.rises_s.min(initial=np.inf) if is_load_related else np.inf
        first = np.flatnonzero((self.slots.stretch == 0) & (self.slots.edges_s[:-1] < rise_s))
        is_baseline = self.slots.phase[0] == BEFORE or not self.slots.stretch.any()
        is_long = self.slots.lengths_s[first].sum() > 1.0
        half = first[: max(1, len(first) // 2) if rise_s < np.inf else len(first) // 2]
        if not (is_baseline or is_long) or not counts[half].any():
            return np.zeros_like(counts)
        if not is_load_related:
            return counts
        begins = int(np.argmax(counts[first] > 0))
        if (
            begins > 1
            and (counts[first[begins + 1 :]] > 0).all()
            and counts[first[begins:]].mean() >= MIN_SIGNIFICANT_FAILURES
        ):
            return np.zeros_like(counts)
        shares = counts / sent.clip(min=1)
        is_surge = (shares > SURGE_FACTOR * shares[first].max() + SURGE_SHARE) & (counts >= MIN_SIGNIFICANT_FAILURES)
        return counts * ~is_surge

    def failing_slots(self, counts: NDArray) -> NDArray:
        """Return a mask of the reporting intervals with failures, given the failed requests *counts* in each.

        A healthy interval just before a fault or load increase is left out: its requests were in flight when that
        began.
        """
        fails, stretch = counts > 0, self.slots.stretch
        is_last = np.append(np.diff(stretch) > 0, False) & np.isin(self.slots.phase, (BEFORE, AFTER))
        fails &= ~(is_last & (np.bincount(stretch, fails)[stretch] == 1))
        before_rise = np.isin(self.slots.edges_s[1:], self.traffic.load.rises_s)
        before_rise &= ~np.isin(self.slots.edges_s[:-1], self.traffic.load.rises_s) & ~np.append(True, fails[:-1])
        return fails & ~(before_rise & np.isin(self.slots.phase, (BEFORE, AFTER)) & np.append(fails[1:], False))

    def span_s(self, counts: NDArray) -> tuple[float, float]:
        """Return the start and end time of the failures *counts*, which are given per reporting interval."""
        edges_s, failing = self.slots.edges_s, np.flatnonzero(self.failing_slots(counts))
        if not len(failing):
            ends_s = edges_s[np.flatnonzero(counts) + 1]
            return float(ends_s[0]), float(ends_s[-1])
        return float(edges_s[failing[0]]), float(edges_s[failing[-1] + 1])

    def _row(self, key: FailureKey) -> RequestFailureRow:
        (route_index, step, cause, from_start), plan = key, self.traffic.plan
        route = plan.routes[route_index]
        name = "" if step == UNKNOWN_STEP else route.steps[step]
        is_certain = name not in route.path.inferred
        if cause == tally.NO_LOOKUP:
            steps = [route.steps[index] for index in route.lookups] or route.path.steps
            is_certain = any(is_lookup_certain(plan.model, route.path, looked_up) for looked_up in steps)
        from_s, to_s = self.span_s(self.counts[key])
        if cause == tally.DENIED and step in route.denials:
            is_certain = any(
                is_denial_certain(plan.model, route.path, name, denial) for denial in route.denials[step].listed
            )
        return RequestFailureRow(
            path=route.path.name,
            step=name,
            cause=tally.CAUSES[cause],
            failed=int(self.counts[key].sum()),
            certain=is_certain,
            from_start=from_start,
            from_s=0.0 if from_start else from_s,
            to_s=to_s,
        )

    def _shift_lost_requests(self, route: RequestRoute, counts: NDArray) -> NDArray:
        """Move lost requests from a healthy period to the start of the next period, in which their pods ended.

        *counts* and the result are the lost requests of the path *route* per reporting interval.
        """
        stops = [self.traffic.plan.stops[index] for index in route.stops]
        stretch, counts = self.slots.stretch, counts.copy()
        if any(stop.station.changes for stop in stops):
            return counts
        ends = np.histogram(np.concatenate([stop.endpoints.replicas.end_s for stop in stops]), self.slots.edges_s)[0]
        for first in np.flatnonzero(np.diff(stretch)) + 1:
            before = stretch == stretch[first - 1]
            if self.slots.phase[first - 1] in (BEFORE, AFTER) and not ends[before].any():
                counts[first], counts[before] = counts[first] + counts[before].sum(), 0
        return counts

    def _split_by_step(self, route_index: int, cause: int, counts: NDArray) -> Iterator[tuple[int, NDArray]]:
        """Attribute the requests of one path that fail with *cause* to the steps of that path.

        *counts* has the failures per reporting interval. Yield (step index or ``UNKNOWN_STEP``, its part of *counts*).
        """
        if cause == tally.DENIED:
            weights = self._denied_shares(route_index)
        else:
            weights = self._step_weights(self.traffic.plan.routes[route_index], cause)
        if cause == tally.TIMED_OUT:
            weights = np.where(weights.any(axis=0), weights, self._slowest_steps(route_index))
        for shift in (-1, 1):  # requests are counted when sent, but fail slightly later
            weights = np.where(weights.any(axis=0), weights, np.roll(weights, shift, axis=1))
        weights = np.where(weights.any(axis=0), weights, weights.sum(axis=1, keepdims=True))
        weights = np.vstack([~weights.any(axis=0), weights])
        parts = np.diff(np.rint(counts * weights.cumsum(axis=0) / weights.sum(axis=0)), axis=0, prepend=0)
        yield from ((step, part.astype(np.int64)) for step, part in enumerate(parts, UNKNOWN_STEP) if part.any())

    def _slowest_steps(self, route_index: int) -> NDArray:
        """Return a (steps, reporting intervals) mask of the step at which a path's requests spend the most time.

        No step is marked while all are far from any timeout.
        """
        route, sums = self.traffic.plan.routes[route_index], self.traffic.tally.steps[route_index]
        sums = sums.reshape(*sums.shape[:2], -1, len(self.slots.phase)).sum(axis=2)
        mean_s = (sums[:, tally.WAIT] + sums[:, tally.SERVICE]) / sums[:, tally.VISITS].clip(min=1)
        mean_s[[not is_awaited_by_user(route.calls, step) for step in range(len(mean_s))]] = 0.0
        return (mean_s == mean_s.max(axis=0)) & (mean_s > SLOW_SHARE * route.timeout_s)

    def _denied_shares(self, route_index: int) -> NDArray:
        """Return the expected share of a path's requests that NetworkPolicies deny, by step and reporting interval."""
        plan = self.traffic.plan
        steps, changes_s = len(plan.routes[route_index].stops), plan.changes_s
        if len(denials := plan.routes[route_index].denials) == 1:
            return np.outer(np.isin(np.arange(steps), list(denials)), np.ones(len(self.times_s)))
        epochs, slot_epoch = np.unique(
            np.searchsorted(changes_s, self.times_s[:, 0], side="right"), return_inverse=True
        )
        trees = (call_tree_factory(plan, time_s)(route_index) for time_s in changes_s[epochs - 1].tolist())
        by_epoch = np.array([denied_shares_by_step(tree)[:, [CALL, LOOKUP]].sum(axis=1) for tree in trees])
        shares = by_epoch.T[:, slot_epoch]
        return shares if shares.any() else np.outer(np.isin(np.arange(steps), list(denials)), np.ones(len(slot_epoch)))

    def _step_weights(self, route: RequestRoute, cause: int) -> NDArray:
        """Return weights in proportion to the requests of the path *route* that are expected to fail with *cause*.

        The shape is (steps, reporting intervals).
        """
        plan, weights, reaching = self.traffic.plan, [], np.ones(self.times_s.shape)
        for step, stop in enumerate(plan.stops[index] for index in route.stops):
            if not is_awaited_by_user(route.calls, step):
                weights.append(np.zeros(len(self.times_s)))
                continue
            probability = math.prod(route.calls[enclosing].probability for enclosing in call_stack(route.calls, step))
            callers = None if is_external(plan, route, step) else plan.stops[route.stops[route.callers[step]]]
            shares = self._failure_shares(stop, callers)
            for window in stale_windows(plan, route.stops[step]):
                for stale_cause in (tally.DEAD_NODE, tally.HANGING_POD, tally.TIMED_OUT):
                    shares[stale_cause] += within(self.times_s, window) / stop.endpoints.count.max(initial=1)
            weights.append((reaching * probability * shares.get(cause, 0.0)).mean(axis=1))
            if cause == tally.LOST and not stop.is_pool:
                weights[-1] = np.histogram(stop.endpoints.replicas.end_s - 1e-6, self.slots.edges_s)[0].astype(float)
            failing = sum(
                share for other_cause, share in shares.items() if other_cause not in (tally.TIMED_OUT, tally.FULL)
            )
            reaching = reaching * np.clip(1 - probability * failing, 1e-6, 1)
        return np.array(weights)

    def _failure_shares(self, stop: RouteStop, callers: RouteStop | None) -> dict[int, NDArray]:
        """Return, by failure cause, the share of calls from *callers* to the Service or pool *stop* that fails.

        Each array is (reporting intervals, sample times). *callers* is None for calls from outside the cluster.
        """
        shares = defaultdict[int, NDArray](lambda: np.zeros(self.times_s.shape))
        shares[tally.FULL] += stop.is_bounded
        if stop.is_pool or stop.edge is not None:
            return shares
        endpoints = stop.endpoints.for_callers(external=callers is None)
        epoch = np.searchsorted(endpoints.times_s, self.times_s, side="right") - 1
        nodes = np.empty(0) if callers is None else callers.endpoints.replicas.node
        views = [view for side, view in endpoints.views if not view.dropped.all() or np.isin(side.nodes, nodes).any()]
        views = views or [endpoints]
        for view in views:
            shares[tally.NO_ENDPOINT] += (view.count == 0)[epoch] / len(views)
            for cause, codes in TARGETS.items():
                dead = np.isin(view.target, codes).sum(axis=1) / view.count.clip(min=1)
                shares[cause] += (dead ** _max_tries(stop))[epoch] / len(views)
        for cause, by_replica in ((tally.NEEDS_UNMET, stop.dependencies_up), (tally.READ_ONLY, stop.writable)):
            for replica, windows in by_replica.items():
                share = (endpoints.target == replica).sum(axis=1) / endpoints.count.clip(min=1)
                shares[cause] += share[epoch] * ~within(self.times_s, windows)
        return shares


def _max_tries(stop: RouteStop) -> int:
    """Return how many endpoints of the Service *stop* one call may try: 1, unless an nginx upstream tries others."""
    upstream = stop.station.upstream
    return 1 if upstream is None else upstream.tries or max(1, int(stop.endpoints.count.max()))
