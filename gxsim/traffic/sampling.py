"""Stop simulating requests once their result has settled, and extrapolate it to the horizon.

After the last change to pods, nodes or load, the time of a request no longer matters. A sample is a run in which the
reporting intervals (slots) after that change are shortened, and follow each other without a gap. Each slot thus has
requests of its own, and they meet the queues that the earlier ones left.

``plan_samples`` proposes ever longer samples. ``Sample.is_settled`` decides whether one can stand for the whole run.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.results.overloads import SATURATED, utilisation_by_slot
from gxsim.traffic.results.replica_sums import replica_sums, work_done_s, work_offered_s
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.topology.configured_load import ConfiguredLoad
from gxsim.traffic.topology.phases import AFTER, BEFORE, TimeSlots
from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.tally import ANSWERED, FULL, SERVICE, VISITS, WAIT
from gxsim.util.kernels.histogram import bin_index

# A kind of failure that none of so many requests has affects fewer than 15 or 2 in a million, with 95% confidence.
SMALL_SAMPLE, LARGE_SAMPLE = 200_000, 1_500_000
MIN_PATH_REQUESTS = 11_000  # of the rarest path or population, so that it has a p99
MIN_SLOT_REQUESTS = 100  # of the rarest pair of path and population
MIN_FAILURES = 400  # fewer give their share to no better than 10%
MAX_FAILURE_DRIFT = 0.1  # between the share of failures in one slot and that in all; overflows come in bursts
MEMORY_FACTOR = 1_000  # a sample lasts this many times as long as a call stays in a pod or counts against a rate limit
MAX_UTILISATION = 0.8  # a queue near saturation takes long to reach its steady state
MIN_BACKLOG_GROWTH = -0.01  # per second; a backlog that shrinks faster will end
MAX_SAMPLED_SHARE = 0.5  # of the horizon, for all samples together; they are wasted if none settles


def plan_samples(
    plan: TrafficPlan, sources: Sequence[RequestSource], slots: TimeSlots, load: ConfiguredLoad, *, is_judged: bool
) -> Iterator[TimeSlots]:
    """Yield the shortened *slots* of each sample that is worth trying. With *is_judged*, even the first is large.

    Each sample doubles the requests of the one before, and keeps more slots whole to let an overload take its course.
    """
    rates, shares = load.rates[-1][load.rates[-1] > 0], _path_shares(plan)
    if not (len(rates) and _can_settle(plan) and slots.phase[-1] in (BEFORE, AFTER)):
        return
    rarest_path = shares[shares > 0].min()
    requests = LARGE_SAMPLE if is_judged else MIN_PATH_REQUESTS / min(rarest_path, rates.min() / rates.sum())
    sample_s = max(np.clip(requests, SMALL_SAMPLE, LARGE_SAMPLE) / rates.sum(), MEMORY_FACTOR * _limit_memory_s(plan))
    changed_s, spent_s = _last_change_s(plan, sources, slots, load), 0.0
    first_steady = int(np.searchsorted(slots.edges_s, changed_s + sample_s)) if changed_s else 0
    for factor in (2**attempt for attempt in count()):
        first = first_steady + factor - 1
        lengths_s = slots.lengths_s[first:]
        if not len(lengths_s):
            return
        slot_s = factor * max(sample_s / len(lengths_s), MIN_SLOT_REQUESTS / (rarest_path * rates.min()))
        ends_s = slots.edges_s[first] + lengths_s.clip(max=slot_s).cumsum()
        spent_s += ends_s[-1]
        if spent_s > MAX_SAMPLED_SHARE * load.horizon_s:
            return
        yield replace(slots, edges_s=np.append(slots.edges_s[: first + 1], ends_s))


def _path_shares(plan: TrafficPlan) -> NDArray:
    shares = np.array([route.path.share for route in plan.routes])
    return shares / shares.sum()


def _can_settle(plan: TrafficPlan) -> bool:
    """Return False if rare events can decide the result, as with retries and pauses, or if the load is not Poisson."""
    if any(users.users or users.trace or users.retries for users in plan.model.populations):
        return False
    return not any(stop.station.retries or stop.station.changes or stop.starts_cold.any() for stop in plan.stops)


def _last_change_s(
    plan: TrafficPlan, sources: Sequence[RequestSource], slots: TimeSlots, load: ConfiguredLoad
) -> float:
    """Return the time of the last change to the phase, load, pods, cores or cached DNS records, or 0 without any."""
    times_s = [*slots.edges_s[1:-1][np.diff(slots.stretch) != 0], *load.times_s, *plan.down_s, *plan.changes_s]
    for stop in plan.stops:
        times_s += [*stop.endpoints.replicas.begin_s, *stop.endpoints.replicas.end_s]
        schedules = stop.cpu.cores if stop.cpu and stop.cpu.may_bind else stop.server_schedules
        times_s += [at_s for schedule in schedules or () for at_s, _ in schedule]
    times_s = [at_s for at_s in times_s if at_s < load.horizon_s]
    for source in sources:
        times_s += [at_s + source.ttl_s.max() for at_s in source.answers[0] if 0 < at_s < load.horizon_s]
    return float(max(times_s))


def _limit_memory_s(plan: TrafficPlan) -> float:
    """Return the longest time for which one request counts against an nginx rate limit."""
    limits = [limit for route in plan.routes for limit in route.path.rate_limits]
    limits += [stop.station.rate_limit for stop in plan.stops if stop.station.rate_limit]
    memories_s = [(limit.burst + 1) / limit.rate for limit in limits]
    memories_s += [(edge.burst + 1) / edge.rate_limit for edge in plan.model.edges if edge.rate_limit]
    return max(memories_s, default=0.0)


class Sample:
    """The *traffic* of a run with shortened slots, and the whole *slots* that they stand for."""

    def __init__(self, traffic: Traffic, slots: TimeSlots):
        self.traffic, self.slots = traffic, slots
        self.scale = (slots.lengths_s / traffic.slots.lengths_s).round(9)
        self.shortened = np.flatnonzero(self.scale > 1)
        self.outcomes = self._by_slot(traffic.tally.outcomes)[..., self.shortened]  # (paths, causes, slots)
        stops = range(len(traffic.plan.stops))
        self.utilisation = [utilisation_by_slot(traffic, index)[:, self.shortened].max(axis=1) for index in stops]

    @property
    def is_near_saturation(self) -> bool:
        """True if nothing fails and a pod is busy without being saturated. No longer sample would settle."""
        busiest = np.concatenate(self.utilisation).max(initial=0.0)
        return bool(MAX_UTILISATION < busiest < SATURATED and not self.outcomes[:, ANSWERED + 1 :].any())

    @property
    def is_settled(self) -> bool:
        """True if the rest of the run would have the same share of failures, and no queue could change that."""
        sent, answered = self.outcomes.sum(axis=(0, 1)), self.outcomes[:, ANSWERED].sum(axis=0)
        if failed := (sent - answered).sum():
            drift = np.abs(answered / sent - answered.sum() / sent.sum()).max()
            if failed < MIN_FAILURES or drift > MAX_FAILURE_DRIFT:
                return False
        elif sent.sum() < LARGE_SAMPLE and self._comes_close_to_timeout():
            return False
        return all(map(self._are_queues_settled, range(len(self.utilisation))))

    def _comes_close_to_timeout(self) -> bool:
        """Return True if any request takes half as long as its user waits."""
        for route, histogram in zip(self.traffic.plan.routes, self.traffic.tally.histograms, strict=True):
            if self._by_slot(histogram[:, bin_index(_timeout_s(route) / 2) :].sum(axis=1))[self.shortened].any():
                return True
        return False

    def _are_queues_settled(self, stop_index: int) -> bool:
        """Return True if each pod of a step has short queues and ample capacity, or an overload that cannot get worse.

        An overload cannot get worse once its queue overflows, its calls time out, or all its requests fail anyway.
        """
        traffic, stop = self.traffic, self.traffic.plan.stops[stop_index]
        sums = replica_sums(traffic, stop_index, self.shortened)[0]
        stay_s = sums[WAIT] + work_offered_s(traffic, stop_index, self.shortened, stop.station.holds)
        is_brief = MEMORY_FACTOR * stay_s <= sums[VISITS] * traffic.slots.lengths_s[self.shortened].sum()
        outcomes = self.outcomes[[stop_index in route.stops for route in traffic.plan.routes]].sum(axis=0)
        overflows = stop.is_bounded and outcomes[FULL].all()
        is_steady = is_brief & ((self.utilisation[stop_index] <= MAX_UTILISATION) | overflows)
        is_lost = self._is_timing_out(stop_index) | (not outcomes[ANSWERED].any())
        return bool((is_steady | (is_lost & (self._backlog_growth(stop_index) > MIN_BACKLOG_GROWTH))).all())

    def _is_timing_out(self, stop_index: int) -> NDArray:
        """Return a mask of the pods of a step whose calls wait for longer than any user, in every shortened slot."""
        routes = self.traffic.plan.routes
        timeout_s = max((_timeout_s(route) for route in routes if stop_index in route.stops), default=math.inf)
        sums = self._by_slot(self.traffic.tally.replicas[stop_index])[..., self.shortened]
        return np.all(sums[WAIT] / sums[VISITS].clip(min=1) > timeout_s, axis=1)

    def _backlog_growth(self, stop_index: int) -> NDArray:
        """Return by how many seconds per second the wait at each pod of a step grows."""
        arguments = self.traffic, stop_index, self.shortened, self.traffic.plan.stops[stop_index].station.holds
        return _ratio(work_offered_s(*arguments), work_done_s(*arguments)) - 1

    def _by_slot(self, counts: NDArray) -> NDArray:
        """Sum the last axis of *counts*, which holds the keys of ``RequestCounts``, over the populations."""
        return counts.reshape(*counts.shape[:-1], len(self.traffic.plan.entry), len(self.scale)).sum(axis=-2)

    # ---- extrapolation

    def extrapolate(self) -> Traffic:
        """Return the traffic of the whole run, whose tally is that of the sample, changed in place.

        A shortened slot gets the expected number of requests, and they fare like its simulated ones.
        """
        traffic, tally = self.traffic, self.traffic.tally
        self._grow_waits()
        expected = np.outer(_path_shares(traffic.plan), np.outer(traffic.load.rates[-1], self.slots.lengths_s))
        sent = np.where(np.tile(self.scale > 1, len(traffic.plan.entry)), expected.round(), tally.sent).astype(np.int64)
        simulated_share = _ratio(self._by_slot(tally.sent).sum(axis=0), self._by_slot(sent).sum(axis=0))
        self._scale_work(_ratio(sent.sum(axis=0), tally.sent.sum(axis=0)))
        self._scale_requests(sent)
        return replace(traffic, slots=self.slots, horizon_s=traffic.load.horizon_s, simulated_share=simulated_share)

    def _grow_waits(self) -> None:
        """Add the time by which the backlog of each overloaded pod grows while no request is simulated."""
        plan, tally = self.traffic.plan, self.traffic.tally
        skipped_s = self.slots.edges_s - self.traffic.slots.edges_s
        lag_s = np.tile((skipped_s[:-1] + skipped_s[1:]) / 2, len(plan.entry))
        mean_added_s = []
        for index, sums in enumerate(tally.replicas):
            growth = self._backlog_growth(index).clip(min=0.0) * self._is_timing_out(index)
            added_s = sums[VISITS] * np.outer(growth, lag_s)
            sums[WAIT] += added_s
            mean_added_s.append(added_s.sum(axis=0) / sums[VISITS].sum(axis=0).clip(min=1))
        for route, sums in zip(plan.routes, tally.steps, strict=True):
            sums[:, WAIT] += sums[:, VISITS] * np.array(mean_added_s)[list(route.stops)]

    def _scale_work(self, by_key: NDArray) -> None:
        """Scale the calls to each pod by the factors *by_key*. What it gets done scales with time instead."""
        tally = self.traffic.tally
        for index, sums in enumerate(tally.replicas):
            offered_s = tally.held_s[tally.held[index]] if index in tally.held else sums[SERVICE]
            for offered, moved in ((offered_s, tally.moved_s[index]), (sums[VISITS], tally.moved_visits[index])):
                done = (self._by_slot(offered) + moved[:, :-1]) * self.scale
                moved[:, :-1] = done - self._by_slot(offered * by_key)
        for totals in (*tally.replicas, *tally.held_s):
            totals *= by_key
        for counts in (tally.attempts, *tally.unserved, *tally.unlisted):
            counts[:] = (counts * by_key).round()

    def _scale_requests(self, sent: NDArray) -> None:
        """Scale the requests to *sent*. Outcomes still add up to those, and histograms to the successful ones."""
        tally = self.traffic.tally
        answered = tally.outcomes[:, ANSWERED].copy()
        for route, factors in enumerate(_ratio(sent, tally.sent)):
            tally.outcomes[route] = _apportion(tally.outcomes[route].T, sent[route]).T
            tally.histograms[route] = _apportion(tally.histograms[route], tally.outcomes[route, ANSWERED])
            tally.steps[route] *= factors
            tally.steps[route][:, VISITS] = tally.steps[route][:, VISITS].round()
        for sums_s in (tally.latency_s, tally.answers):
            sums_s *= _ratio(tally.outcomes[:, ANSWERED], answered)
        tally.sent[:] = sent


def _timeout_s(route: RequestRoute) -> float:
    return min(route.timeout_s, route.path.patience_s or math.inf)


def _ratio(totals: NDArray, samples: NDArray) -> NDArray:
    return np.divide(totals, samples, out=np.ones(totals.shape), where=samples > 0)


def _apportion(counts: NDArray, totals: NDArray) -> NDArray:
    """Scale each row of *counts* to integers whose sum is the matching element of *totals*."""
    cumulative = counts.cumsum(axis=1, dtype=np.int64)
    scaled = (cumulative * _ratio(totals, cumulative[:, -1])[:, None]).round().astype(np.int64)
    return np.diff(scaled, axis=1, prepend=0)
