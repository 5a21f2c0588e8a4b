"""Estimate how long a visit holds a worker or a pooled connection, without simulating requests.

A held worker waits for its calls: for the network, for the slowest of parallel calls, and for each backend's queue.
Those queues depend on the request rate, and the workers in front of them bound their length. This is a layered queueing
network, which is solved here with the mean and variance of each time.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.call_tree import CallSamples
from gxsim.traffic.topology.cgroups import PERIOD_S
from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan
from gxsim.util.kernels.service_times import drawn_scv
from gxsim.util.kernels.waiting import approximate_erlang_c, bounded_wait
from gxsim.util.order_statistics import kth_shortest

# Assumed: a backend this busy is itself the bottleneck, because more workers in front of it would gain almost nothing.
BOTTLENECK_UTILISATION = 0.95
RATE_PRECISION = 0.005  # relative


class Duration(NamedTuple):
    """The mean and variance of a time, by pod."""

    mean_s: NDArray
    variance: NDArray

    @property
    def mean_square(self) -> NDArray:
        return self.variance + self.mean_s**2


Waits = Mapping[int, Duration]  # the time in the queue, by index into `plan.stops`


class Hop(NamedTuple):
    """The (calling pods, called pods) ``calls`` to ``step`` per visit of the caller, and their ``round_trip_s``.

    ``fallback`` is what the caller calls instead, where the step is a cache that it cannot reach.
    """

    step: int
    calls: NDArray
    round_trip_s: NDArray | float
    fallback: Sequence[Stage]


class Stage(NamedTuple):
    """Simultaneous ``hops``, of which ``required`` must respond. ``share`` of each pod's visits get this far."""

    hops: Sequence[Hop]
    required: int
    share: NDArray


class RouteTimes:
    """The times of the visits on *route*, whose steps wait for their *stages* one after another."""

    def __init__(self, plan: TrafficPlan, route: RequestRoute, stages: Mapping[int, Sequence[Stage]]):
        self.route, self.stages = route, stages
        self.stops = [plan.stops[stop] for stop in route.stops]
        self.holders = [0] * len(self.stops)  # by step, the number of held workers that wait for it
        for step, caller in enumerate(route.callers[1:], 1):
            if route.calls[step].awaited:
                self.holders[step] = self.holders[caller] + self.stops[caller].station.holds

    @cached_property
    def _service_times(self) -> list[Duration]:
        times = []
        for stop, call in zip(self.stops, self.route.calls, strict=True):
            station = stop.station
            mean_s = np.full(len(stop.endpoints.replicas.node), station.visit_time_s(call))
            variance = mean_s**2 * drawn_scv(station.scv, station.distribution, station.samples_s)
            if call.samples and not stop.is_pool:
                variance[:] = call.samples.service_s[call.samples.is_made].var()
            times.append(Duration(mean_s, variance))
        return times

    def compute_held(self, waits: Waits) -> list[Duration]:
        """Return the time for which a visit to each step occupies a worker, given the *waits* at its backends."""
        held, responses = list(self._service_times), dict[int, Duration]()
        for step in reversed(range(len(held))):
            holds = self.stops[step].station.holds
            if not (holds or self.holders[step]):
                continue
            visit = self._add_stages(held[step], self.stages[step], responses, held)
            if holds:
                held[step] = visit
            wait = waits.get(self.route.stops[step])
            responses[step] = visit if wait is None else _add(visit, wait)
        return held

    def _add_stages(
        self, total: Duration, stages: Sequence[Stage], responses: Mapping[int, Duration], held: Sequence[Duration]
    ) -> Duration:
        for stage in stages:
            times, ahead = [], defaultdict[int, list[NDArray]](list)
            for hop in stage.hops:
                response = responses[hop.step]
                mean_s = response.mean_s + hop.round_trip_s + self.route.calls[hop.step].delay_s
                if len(stage.hops) > 1:
                    siblings, workers = ahead[self.route.stops[hop.step]], self.stops[hop.step].station.servers
                    mean_s = mean_s + _count_turns(siblings, workers) * held[hop.step].mean_s
                    siblings.append(_divide(hop.calls, stage.share[:, None]))
                time = _from_moments(
                    (hop.calls * mean_s).sum(axis=1), (hop.calls * (mean_s**2 + response.variance)).sum(axis=1)
                )
                times.append(self._add_stages(time, hop.fallback, responses, held))
            total = _add(total, times[0] if len(times) == 1 else self._join(times, stage))
        return total

    def _join(self, times: Sequence[Duration], stage: Stage) -> Duration:
        """Return the time until enough of the parallel calls of *stage*, which take *times*, have responded."""
        made = _from_moments(
            _divide(np.array([time.mean_s for time in times]), stage.share),
            _divide(np.array([time.mean_square for time in times]), stage.share),
        )
        calls = [self.route.calls[hop.step] for hop in stage.hops]
        if caller := self.route.calls[calls[0].caller].samples:
            joined = _join_traced(caller, [call.samples for call in calls if call.samples], made.mean_s)
        else:
            joined = Duration(*kth_shortest(made.mean_s, made.variance, stage.required))
        return _from_moments(stage.share * joined.mean_s, stage.share * joined.mean_square)


def _count_turns(siblings: Sequence[NDArray], workers: int) -> NDArray | float:
    """Return how many service times a call waits for the parallel calls that its caller has sent to the same pod.

    *siblings* has the (calling pods, called pods) probability of each such call.
    """
    if len(siblings) < workers:
        return 0.0
    return (np.sum(siblings, axis=0) - (workers - 1)).clip(min=0.0) / workers


def _join_traced(caller: CallSamples, calls: Sequence[CallSamples], means_s: NDArray) -> Duration:
    """Return the time of the slowest of the parallel *calls* in each trace, so that slow calls stay together.

    Each call is stretched to its (calls, pods) *means_s*, which include queues.
    """
    traced_s = np.array([call.response_s[caller.is_made] for call in calls])
    stretches = _divide(means_s, traced_s.mean(axis=1, keepdims=True))
    distinct, position = np.unique(stretches.T, axis=0, return_inverse=True)
    slowest_s = np.array([(stretch[:, None] * traced_s).max(axis=0) for stretch in distinct])
    slowest_s = slowest_s.reshape(len(distinct), traced_s.shape[1])
    return Duration(slowest_s.mean(axis=1)[position.ravel()], slowest_s.var(axis=1)[position.ravel()])


def _add(first: Duration, second: Duration) -> Duration:
    return Duration(first.mean_s + second.mean_s, first.variance + second.variance)


def _from_moments(mean_s: NDArray, mean_square: NDArray) -> Duration:
    return Duration(mean_s, np.maximum(mean_square - mean_s**2, 0.0))


def _divide(part: NDArray, total: NDArray) -> NDArray:
    return np.divide(part, total, out=np.zeros(part.shape), where=total > 0)


class BackendQueues:
    """The queues that held workers wait for.

    *routes* pairs the times of each path with the visits to the pods of its steps, per request on any path. *workers*
    has the workers or connections of the pods of each stop, and *cpu_rates* the request rates that use all their CPU.
    """

    def __init__(
        self,
        plan: TrafficPlan,
        routes: Sequence[tuple[RouteTimes, Sequence[NDArray]]],
        workers: Sequence[NDArray],
        cpu_rates: Sequence[NDArray],
    ):
        self._stops, self._routes, self._cpu_rates = plan.stops, routes, cpu_rates
        self._workers = [np.maximum(count, 1.0) for count in workers]
        self._visits = [np.zeros(len(count)) for count in workers]
        self._layers = max(max(times.holders) for times, _ in routes)
        backends = set[int]()
        for times, visits in routes:
            for step, stop in enumerate(times.route.stops):
                self._visits[stop] += visits[step]
                if times.holders[step] and visits[step].any() and not plan.stops[stop].station.assumed:
                    backends.add(stop)
        self._customers = {stop: count for stop, count in self._count_customers().items() if stop in backends}

    def find_waits_at_saturation(self, max_rate: float) -> Waits:
        """Return the waits at the request rate that saturates the first pod, which is *max_rate* without queues.

        A backend that is the bottleneck has no wait, so that its callers are not blamed for it.
        """
        if not self._customers:
            return {}
        low, high = 0.0, max_rate
        rate = max_rate * (1 - RATE_PRECISION / 2)
        unqueued = self._compute_held({})
        stable_waits: Waits = {}
        while high - low > RATE_PRECISION * high:
            held, waits = unqueued, dict[int, Duration]()
            for _ in range(self._layers):  # Each pass settles one more layer of workers, from the back.
                waits = {stop: self._compute_wait(stop, held[stop], rate) for stop in self._customers}
                held = self._compute_held(waits)
            busiest = [self._utilisation(stop, time, rate).max(initial=0.0) for stop, time in enumerate(held)]
            peak = max(busy for busy, stop in zip(busiest, self._stops, strict=True) if not stop.station.assumed)
            if peak > 1:
                high = rate
            else:
                low, high = rate, min(high, rate / peak) if peak else high
                stable_waits = {
                    stop: wait
                    for stop, wait in waits.items()
                    if max(busiest[stop], rate / self._cpu_rates[stop].min()) < BOTTLENECK_UTILISATION
                }
            # Waits grow with the rate, so the result lies between `rate` and `rate / peak`.
            rate = (low + high) / 2 if low else rate / min(peak * (1 + RATE_PRECISION / 2), 2.0)
        return stable_waits

    def _utilisation(self, stop: int, held: Duration, rate: float) -> NDArray:
        return rate * self._visits[stop] * held.mean_s / self._workers[stop]

    def _compute_wait(self, stop: int, held: Duration, rate: float) -> Duration:
        scv = _divide(held.variance, held.mean_s**2)
        customers = min(self._customers[stop], self._stops[stop].station.places or math.inf)
        mean, variance = bounded_wait(self._workers[stop], self._utilisation(stop, held, rate), scv, customers)
        wait = Duration(mean * held.mean_s, variance * held.mean_s**2)
        if np.isinf(self._cpu_rates[stop]).all():
            return wait
        # A call waits in one queue, whichever resource causes it.
        return Duration(*np.maximum(wait, self._compute_cpu_wait(stop, scv, customers, rate)))

    def _compute_cpu_wait(self, stop: int, scv: NDArray, customers: float, rate: float) -> Duration:
        """Treat the CPU of a pod as one server, for which calls wait only once the quota of a period is spent."""
        busy = rate / self._cpu_rates[stop]
        visit_s = _divide(busy, rate * self._visits[stop])
        visits_per_period = _divide(np.full(len(busy), PERIOD_S), visit_s).clip(min=1.0)
        throttled = _divide(approximate_erlang_c(visits_per_period, busy), busy)
        mean, variance = bounded_wait(np.ones(len(busy)), busy, scv, customers)
        return _from_moments(throttled * mean * visit_s, throttled * (variance + mean**2) * visit_s**2)

    def _compute_held(self, waits: Waits) -> list[Duration]:
        """Return the time for which a visit to each stop occupies a worker, over all paths."""
        sums = [np.zeros((2, len(visits))) for visits in self._visits]
        for times, visits in self._routes:
            for stop, step_visits, held in zip(times.route.stops, visits, times.compute_held(waits), strict=True):
                sums[stop] += step_visits * (held.mean_s, held.mean_square)
        return [_from_moments(*_divide(total, visits)) for total, visits in zip(sums, self._visits, strict=True)]

    def _count_customers(self) -> dict[int, float]:
        """Return how many calls can be at one pod of each stop at once.

        Callers with separate workers count by their share of the calls, as the classes of mean value analysis do.
        """
        calls, crowding = defaultdict[tuple[int, int], float](float), defaultdict[tuple[int, int], float](float)
        for times, visits in self._routes:
            for step, (count, holder) in enumerate(self._bound_calls(times)):
                stop = times.route.stops[step]
                if visits[step].any():
                    share = visits[step].sum() / self._visits[stop].sum()
                    calls[stop, holder] += share
                    crowding[stop, holder] += share / count
        inverse = defaultdict[int, float](float)
        for (stop, holder), share in calls.items():
            inverse[stop] += share * crowding[stop, holder]
        return {stop: 1 / value if value else math.inf for stop, value in inverse.items()}

    def _bound_calls(self, times: RouteTimes) -> list[tuple[float, int]]:
        """Return, for each step, the most concurrent calls to one pod and the stop whose workers set that bound."""
        route, unbounded = times.route, (math.inf, -1)
        copies: dict[int, float] = {}
        for group in route.groups.values():
            called = Counter(route.stops[step] for step in group.members)
            is_awaited = group.required == len(group.members)
            copies |= {step: called[route.stops[step]] if is_awaited else math.inf for step in group.members}
        in_total, per_pod = [unbounded], [unbounded]
        for step, caller in enumerate(route.callers[1:], 1):
            total = local = in_total[caller]
            stop = route.stops[caller]
            workers = self._workers[stop][self._visits[stop] > 0]
            if times.stops[caller].station.holds and len(workers):
                total = local = min(total, (workers.sum(), stop))
                if times.stops[step].is_pool:
                    local = min(total, (workers.max(), stop))
            factor = copies.get(step, 1) if route.calls[step].awaited else math.inf
            in_total.append((total[0] * factor, total[1]))
            per_pod.append((local[0] * factor, local[1]))
        return per_pod
