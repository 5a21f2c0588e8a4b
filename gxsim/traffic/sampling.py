"""Simulate only a sample of the requests in long steady periods, and extrapolate their counts.

In a reporting interval (slot) far from any change, the engine first simulates a window of requests. If that window
shows a steady state, the other requests of the slot are drawn and counted, but not simulated. The number of requests by
path and population is therefore exact, and later requests get the same random draws as without sampling.

Queues and rate limits are empty at the start of the next window. The checks here keep that error far below the noise.
"""

import math
from collections.abc import Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.topology.configured_load import ConfiguredLoad
from gxsim.traffic.topology.phases import AFTER, BEFORE, TimeSlots
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.entry import pick_routes
from gxsim.traffic.vectorized.flow import VectorizedEngine
from gxsim.traffic.vectorized.tally import ANSWERED, SERVICE, VISITS, WAIT, RequestCounts

# Requests of a steady period that are simulated before any is skipped. A kind of failure that none of them has affects
# fewer than six in a million, with 95% confidence.
MIN_REFERENCE_REQUESTS = 500_000
MIN_WINDOW_REQUESTS = 50_000
MIN_WINDOW_GROUP_REQUESTS = 100  # of the rarest path and population; its quantiles pool the windows of a phase
MIN_WINDOW_FAILURES = 100  # of each cause that occurs; rarer failures are not extrapolated
# A window lasts at least this many times as long as a call stays in a pod, and as a rate limit remembers a request.
WINDOW_OVER_VISIT, WINDOW_OVER_LIMIT = 1_000, 100
MAX_UTILISATION = 0.8  # of the busiest pod; a queue near saturation takes long to reach its steady state
MAX_UNFINISHED_SHARE = 0.01
MAX_SIGMAS = 4.0  # between the failures in a window and those that the earlier requests predict


class SteadyStateSampler:
    """Advances an *engine* and withholds the requests that need no simulation. With *exact*, it withholds none."""

    def __init__(
        self, engine: VectorizedEngine | EventLoopEngine, slots: TimeSlots, load: ConfiguredLoad, *, exact: bool
    ):
        self.engine, self.edges_s = engine, slots.edges_s
        self.window_ends_s = np.full(len(slots.phase), math.inf)  # by slot; infinite if it cannot be sampled
        if not exact and _can_be_steady(engine.plan):
            self.window_ends_s = _plan_windows(engine.plan, engine.sources, slots, load)
        self.skipped = np.zeros_like(engine.tally.sent)
        self._skipped_slot: int | None = None

    @property
    def decision_times_s(self) -> NDArray:
        """The times that ``advance`` must be called with, among others: the ends of the windows and of their slots."""
        has_window = np.isfinite(self.window_ends_s)
        return np.union1d(self.window_ends_s[has_window], self.edges_s[1:][has_window])

    def advance(self, until_s: float) -> None:
        """Simulate or skip the requests that are sent before *until_s*."""
        slot = int(np.searchsorted(self.edges_s, until_s)) - 1
        if slot == self._skipped_slot:
            self._skip(slot, until_s)
        self.engine.advance(until_s)
        if until_s == self.window_ends_s[slot] and self._is_steady(slot):
            self._skipped_slot = slot

    def finish(self) -> tuple[RequestCounts, NDArray]:
        """Return the counts of all requests, and the share of the requests of each slot that was simulated."""
        tally = self.engine.finish()
        simulated, skipped = (self._by_slot(counts).sum(axis=0) for counts in (tally.sent, self.skipped))
        if skipped.any():
            _extrapolate(tally, self.skipped)
        return tally, 1 - skipped / (simulated + skipped).clip(min=1)

    def _by_slot(self, counts: NDArray) -> NDArray:
        """Sum the last axis of *counts*, which holds the keys of ``RequestCounts``, over the populations."""
        return counts.reshape(*counts.shape[:-1], len(self.engine.sources), len(self.window_ends_s)).sum(axis=-2)

    def _skip(self, slot: int, until_s: float) -> None:
        shares = np.cumsum([route.path.share for route in self.engine.plan.routes])
        for source in self.engine.sources:
            routes = pick_routes(self.engine.route_salt, shares, source.requests_before(until_s).ident)
            key = source.number * len(self.window_ends_s) + slot
            self.skipped[:, key] += np.bincount(routes, minlength=len(shares))
            source.discard_before(until_s)

    def _is_steady(self, slot: int) -> bool:
        """Return True if the window of *slot*, which has just ended, can stand for the rest of the slot."""
        first = slot
        while first > 0 and self.window_ends_s[first - 1] < math.inf:
            first -= 1
        sent = self._by_slot(self.engine.tally.sent).sum(axis=0)
        outcomes = self._by_slot(self.engine.tally.outcomes).sum(axis=0)
        window, reference = outcomes[:, slot], outcomes[:, first:slot].sum(axis=1)
        unfinished = sent.sum() - outcomes.sum()
        if reference.sum() < MIN_REFERENCE_REQUESTS or unfinished > MAX_UNFINISHED_SHARE * sent[slot]:
            return False
        expected = np.delete(reference * (window.sum() / reference.sum()), ANSWERED)
        is_rare = (expected > 0) & (expected < MIN_WINDOW_FAILURES)
        is_surprising = np.abs(np.delete(window, ANSWERED) - expected) > MAX_SIGMAS * np.sqrt(expected)
        return not (is_rare | is_surprising).any() and self._are_queues_short(slot)

    def _are_queues_short(self, slot: int) -> bool:
        """Return True if, in the window of *slot*, no pod is near saturation or keeps its calls for long."""
        tally, begin_s, end_s = self.engine.tally, self.edges_s[slot], self.window_ends_s[slot]
        for index, stop in enumerate(self.engine.plan.stops):
            sums = self._by_slot(tally.replicas[index])[..., slot]
            busy_s = self._by_slot(tally.held_s[tally.held[index]])[:, slot] if index in tally.held else sums[SERVICE]
            capacity_s = stop.total_capacity_s(np.array([begin_s]), np.array([end_s]))
            is_saturated = busy_s > MAX_UTILISATION * capacity_s
            if stop.cpu is not None:
                cores_s = stop.cores_at(np.array([begin_s]))[0] * (end_s - begin_s)
                is_saturated |= sums[VISITS] * stop.cpu.visit_s > MAX_UTILISATION * cores_s
            is_slow = WINDOW_OVER_VISIT * (sums[WAIT] + busy_s) > sums[VISITS] * (end_s - begin_s)
            if (is_saturated | is_slow).any():
                return False
        return True


# ---- where sampling is possible --------------------------------------------------------------------------------------


def _can_be_steady(plan: TrafficPlan) -> bool:
    """Return False if rare events can decide the result, as with retries and pauses, or if the load is not Poisson."""
    if any(users.users or users.trace or users.retries for users in plan.model.populations):
        return False
    return not any(stop.station.retries or stop.station.changes for stop in plan.stops)


def _plan_windows(
    plan: TrafficPlan, sources: Sequence[RequestSource], slots: TimeSlots, load: ConfiguredLoad
) -> NDArray:
    """Return when the window of each slot ends, or inf if the slot must be simulated in full.

    A slot can be sampled if nothing changes in it or in its neighbours, so that every change meets realistic queues.
    """
    begins_s, ends_s = slots.edges_s[:-1], slots.edges_s[1:]
    has_change = ~np.isin(slots.phase, (BEFORE, AFTER))
    has_change[1:] |= np.diff(slots.stretch) != 0
    for from_s, to_s in _changes(plan, sources, load):
        if to_s > 0:
            has_change |= (begins_s <= to_s) & (from_s < ends_s)
    is_near_change = has_change | np.append(False, has_change[:-1]) | np.append(has_change[1:], False)
    rates = load.at(begins_s)
    shares = np.array([route.path.share for route in plan.routes])
    rarest_rate = rates.min(axis=1, where=rates > 0, initial=math.inf) * shares[shares > 0].min() / shares.sum()
    with np.errstate(divide="ignore"):
        window_s = np.maximum(MIN_WINDOW_REQUESTS / rates.sum(axis=1), MIN_WINDOW_GROUP_REQUESTS / rarest_rate)
    window_ends_s = begins_s + window_s.clip(min=WINDOW_OVER_LIMIT * _rate_limit_memory_s(plan))
    return np.where(is_near_change | (window_ends_s >= ends_s), math.inf, window_ends_s)


def _changes(
    plan: TrafficPlan, sources: Sequence[RequestSource], load: ConfiguredLoad
) -> Iterator[tuple[float, float]]:
    """Yield the start and end of the changes that can occur within one phase: to load, pods, cores and DNS records."""
    times_s = [*load.times_s, *plan.down_s]
    for stop in plan.stops:
        replicas = stop.endpoints.replicas
        times_s += [*stop.endpoints.times_s, *replicas.begin_s, *replicas.end_s]
        schedules = stop.cpu.cores if stop.cpu and stop.cpu.may_bind else stop.server_schedules
        times_s += [at_s for schedule in schedules or () for at_s, _ in schedule]
        yield from ((begin_s, math.inf) for begin_s in replicas.begin_s[stop.starts_cold])
    yield from ((at_s, at_s) for at_s in set(times_s))
    for source in sources:
        yield from ((at_s, at_s + source.ttl_s.max()) for at_s in source.answers[0] if at_s > 0)


def _rate_limit_memory_s(plan: TrafficPlan) -> float:
    """Return the longest time for which one request counts against an nginx rate limit."""
    limits = [limit for route in plan.routes for limit in route.path.rate_limits]
    limits += [stop.station.rate_limit for stop in plan.stops if stop.station.rate_limit]
    memories_s = [(limit.burst + 1) / limit.rate for limit in limits]
    memories_s += [(edge.burst + 1) / edge.rate_limit for edge in plan.model.edges if edge.rate_limit]
    return max(memories_s, default=0.0)


# ---- extrapolation ---------------------------------------------------------------------------------------------------


def _extrapolate(tally: RequestCounts, skipped: NDArray) -> None:
    """Add the *skipped* requests, given as (routes, keys), to *tally* as if they fared like the simulated ones.

    Outcomes still add up to the requests sent, and histograms to the successful ones.
    """
    sent, answered = tally.sent + skipped, tally.outcomes[:, ANSWERED].copy()
    by_route, overall = _ratio(sent, tally.sent), _ratio(sent.sum(axis=0), tally.sent.sum(axis=0))
    tally.sent[:] = sent
    tally.attempts += skipped.sum(axis=0)
    for route in range(len(sent)):
        keys = np.flatnonzero(skipped[route])
        outcomes = _apportion(tally.outcomes[route][:, keys].T, sent[route, keys])
        tally.outcomes[route][:, keys] = outcomes.T
        tally.histograms[route, keys] = _apportion(tally.histograms[route, keys], outcomes[:, ANSWERED])
        tally.steps[route] *= by_route[route]
        tally.steps[route][:, VISITS] = tally.steps[route][:, VISITS].round()
    for sums_s in (tally.latency_s, tally.answers):
        sums_s *= _ratio(tally.outcomes[:, ANSWERED], answered)
    for sums in (*tally.replicas, *tally.held_s):
        sums *= overall
    for counts in (*tally.unserved, *tally.unlisted):
        counts[:] = (counts * overall).round()


def _ratio(totals: NDArray, samples: NDArray) -> NDArray:
    return np.divide(totals, samples, out=np.ones(totals.shape), where=samples > 0)


def _apportion(counts: NDArray, totals: NDArray) -> NDArray:
    """Scale each row of *counts* to integers whose sum is the matching element of *totals*."""
    cumulative = counts.cumsum(axis=1, dtype=np.int64)
    scaled = (cumulative * _ratio(totals, cumulative[:, -1])[:, None]).round().astype(np.int64)
    return np.diff(scaled, axis=1, prepend=0)
