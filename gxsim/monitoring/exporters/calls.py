"""The calls that each pod receives on the request paths, and their durations.

They come from the traffic simulation, or else from the Model's configured rates and the health of the steps.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.state import ENDPOINT_READY
from gxsim.model.base.table import SOONEST_S
from gxsim.model.spec.call_tree import call_stack, list_stages
from gxsim.model.spec.request_paths import Path
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, combine, product, step_signal, sum_signals
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, StateSeries
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.vectorized.tally import ANSWERED, VISITS
from gxsim.util.kernels.histogram import edges_s

BOUNDS_S = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, np.inf)  # DefBuckets of client_golang
# The configured rate is sampled this often, up to this many times per run.
SAMPLE_INTERVAL_S, MAX_SAMPLES = 15.0, 20_000


class LatencyHistogram(NamedTuple):
    """The responses per second within each bound of ``BOUNDS_S``, and their total duration per second."""

    buckets: list[Signal]
    sum_s: Signal


def call_rates(run: MonitoredRun, step: str, pod: int) -> CallRates:
    """Return the successful and failed calls per second that *pod* receives through the Service *step*.

    They come from the traffic simulation. Before t = 0, or without one, the Model's configured rates apply.
    """
    configured, traffic = configured_call_rates(run, step, pod), run.traffic
    if traffic is None or not _visits(traffic, step).any():
        return configured
    rates, failing = _visits(traffic, step, pod) / traffic.slots.lengths_s, run.cached(_failing_share, step)
    begins_s = np.append(SOONEST_S, traffic.slots.edges_s[1:-1])
    return CallRates(
        step_signal(begins_s, rates * (1 - failing), configured.good.values[0]),
        step_signal(begins_s, rates * failing, configured.bad.values[0]),
    )


def latency_histogram(run: MonitoredRun, step: str, pod: int) -> LatencyHistogram | None:
    """Return the latency histogram of *pod* for requests that enter the cluster at the Service *step*.

    Return None if no such request was simulated.
    """
    if (traffic := run.traffic) is None or (counts := run.cached(_latency_counts, step)) is None:
        return None
    share = pod_share(traffic, step, pod)
    *buckets, sum_s = (step_signal(traffic.slots.edges_s[:-1], row * share / traffic.slots.lengths_s) for row in counts)
    return LatencyHistogram(buckets, sum_s)


def pod_share(traffic: Traffic, step: str, pod: int) -> NDArray:
    """Return the fraction of the calls to the Service *step* that *pod* serves in each reporting interval."""
    return _visits(traffic, step, pod) / _visits(traffic, step).clip(min=1)


def sum_by_slot(traffic: Traffic, counts: NDArray) -> NDArray:
    """Sum *counts* into one value per reporting interval.

    Its last axis is indexed by user population, then interval.
    """
    return counts.reshape(-1, len(traffic.slots.lengths_s)).sum(axis=0)


def _visits(traffic: Traffic, step: str, pod: int | None = None) -> NDArray:
    """Count the calls to the Service *step* in each reporting interval, at one *pod* or at all pods if it is None."""
    visits = np.zeros(len(traffic.slots.lengths_s))
    for stop, sums in zip(traffic.plan.stops, traffic.tally.replicas, strict=True):
        if stop.name == step:
            visits += sum_by_slot(
                traffic, sums[VISITS] if pod is None else sums[VISITS, stop.endpoints.replicas.pod == pod]
            )
    return visits


def _failing_share(run: MonitoredRun, step: str) -> NDArray:
    """Return the fraction of the calls to the Service *step* that fails in each reporting interval."""
    traffic = run.traffic
    assert traffic is not None
    middles_s = traffic.slots.edges_s[:-1] + traffic.slots.lengths_s / 2
    failed = np.zeros(len(middles_s))
    for index, route in enumerate(traffic.plan.routes):
        if not (positions := [at for at, name in enumerate(route.path.steps) if name == step]):
            continue
        visits = sum_by_slot(traffic, traffic.tally.steps[index][np.array(route.steps) == step, VISITS])
        if _determines_response(run, route.path, positions):
            failed += (visits - sum_by_slot(traffic, traffic.tally.outcomes[index, ANSWERED])).clip(min=0)
        else:
            failed += visits * np.mean(
                [1 - success_share(run, route.path, at).at(middles_s) for at in positions], axis=0
            )
    return (failed / _visits(traffic, step).clip(min=1)).clip(max=1.0)


def _determines_response(run: MonitoredRun, path: Path, positions: list[int]) -> bool:
    """Return True if a request on *path* succeeds exactly when its only call to a Service does.

    *positions* are the indices of that Service on *path*. The traffic simulation records only the outcomes that users
    see.
    """
    position, calls = positions[0], path.calls
    enclosing = [calls[caller] for caller in call_stack(calls, position)]
    stations = [run.case.model.find_station(step) for step in path.steps[: position + 1]]
    return (
        len(positions) == 1
        and all(call.repeats == call.probability == 1 and call.awaited for call in enclosing)
        and all(position in call_stack(calls, later) for later in range(position, len(calls)))
        and not any(call.is_parallel for call in calls[: position + 1])
        and not any(station.hit_ratio or station.pages for station in stations[:-1] if station)
        and not any(station.passed_over for station in stations if station)
    )


def _latency_counts(run: MonitoredRun, step: str) -> NDArray | None:
    """Count the responses within each of BOUNDS_S, for requests that enter the cluster at the Service *step*.

    The shape is (bounds + 1, reporting intervals); the last row is the total latency in seconds. Return None if no such
    request was sent.
    """
    traffic = run.traffic
    assert traffic is not None
    entries = [next((name for name in route.path.steps if "/" in name), "") for route in traffic.plan.routes]
    routes = [index for index, entry in enumerate(entries) if entry == step]
    if not traffic.tally.sent[routes].any():
        return None
    ends = np.searchsorted((edges_s()[:-1] + edges_s()[1:]) / 2, BOUNDS_S)
    buckets = [
        sum(sum_by_slot(traffic, traffic.tally.histograms[n, :, :end].sum(axis=1)) for n in routes) for end in ends
    ]
    return np.array([*buckets, sum_by_slot(traffic, traffic.tally.latency_s[routes])])


class CallRates(NamedTuple):
    """The calls per second that a pod answers successfully (*good*) and with an error (*bad*)."""

    good: Signal
    bad: Signal


def configured_call_rates(run: MonitoredRun, step: str, pod: int) -> CallRates:
    """Return the successful and failed calls per second to *pod* through the Service *step*, at the Model's load."""
    is_called = product(run.column_in("pod_endpoint", pod, ENDPOINT_READY), run.column("pod_serving", pod))
    return CallRates(*(product(rate, is_called) for rate in run.cached(_rates_per_endpoint, step)))


def success_share(run: MonitoredRun, path: Path, position: int) -> Signal:
    """Return the fraction of the calls at *position* of *path* whose dependencies all answer."""
    has_dependencies = _is_up(
        run.health.states_without_data_plane.from_dependencies(service_vertex(path.steps[position]))
    )
    return product(sum_signals(list(_onward_outcomes(run, path, position))), has_dependencies)


def _configured_rate(run: MonitoredRun) -> Signal:
    """Return the requests per second that all user populations send."""
    horizon_s = run.timeline.horizon_s
    times_s = np.arange(0.0, horizon_s, max(SAMPLE_INTERVAL_S, horizon_s / MAX_SAMPLES))
    return step_signal(times_s, ConfiguredLoad(run.case.model, run.case.began_unix_s).rates(times_s))


def _is_up(states: StateSeries) -> Signal:
    """Return a signal that is 1 unless *states* says that the object is definitely down."""
    return step_signal(states.times_s, states.states != FAILS)


def _answered_share(run: MonitoredRun, step: str) -> Signal:
    """Return the fraction of calls that the Service *step* itself answers.

    Endpoints that no longer answer keep getting calls until they are removed from the Service.
    """
    health = run.health
    if "/" not in step:
        return ALWAYS
    works = _is_up(health.states_without_data_plane.overall(service_vertex(step)))
    series = health.intrinsic.series.get(step)
    if series is None:
        return works
    return product(works, step_signal(series.times_s, series.answering / series.believed.clip(min=1)))


def _outcomes(run: MonitoredRun, step: str) -> tuple[Signal, Signal]:
    """Return the fractions of the calls to *step* that are cache hits, and that continue along the request path."""
    answered, station = run.cached(_answered_share, step), run.case.model.find_station(step)
    hits = answered.scaled(station.hit_ratio if station else 0.0)
    return hits, hits.scaled(-1, 1) if station and station.passed_over else combine(np.subtract, answered, hits)


def _call_outcomes(run: MonitoredRun, path: Path, position: int) -> tuple[Signal, Signal]:
    """Return the fractions of the callers of *position* that skip their later calls after a hit, and that continue."""
    call = path.calls[position]
    if not call.awaited:
        return NEVER, ALWAYS
    hits, misses = _outcomes(run, call.step)
    onward_hits, onward = _onward_outcomes(run, path, position)
    hits, continues = sum_signals([hits, product(misses, onward_hits)]), product(misses, onward)
    if call.bounds_hits:
        return NEVER, sum_signals([hits, continues]).scaled(call.probability, 1 - call.probability)
    return hits, continues


def _onward_outcomes(run: MonitoredRun, path: Path, caller: int, before: int | None = None) -> tuple[Signal, Signal]:
    """Combine the ``_call_outcomes`` of the calls that *caller* makes: all, or those that end *before* another."""
    hits, continues = NEVER, ALWAYS
    for stage in list_stages(path.calls, caller):
        if before in stage:
            break
        for position in stage:
            call_hits, call_continues = _call_outcomes(run, path, position)
            hits, continues = sum_signals([hits, product(continues, call_hits)]), product(continues, call_continues)
    return hits, continues


def _count_arriving(run: MonitoredRun, path: Path, position: int) -> Signal:
    """Return the calls to entry *position* of *path* per user request."""
    arriving = ALWAYS.scaled(path.share)
    for enclosing in call_stack(path.calls, position)[:-1]:
        call = path.calls[enclosing]
        _, misses = _outcomes(run, path.steps[call.caller])
        _, continues = _onward_outcomes(run, path, call.caller, before=enclosing)
        arriving = product(arriving, misses, continues).scaled(call.repeats * call.probability)
    return arriving


def _rates_per_endpoint(run: MonitoredRun, step: str) -> CallRates:
    """Return the successful and failed calls per second at each ready endpoint of the Service *step*."""
    occurrences = [(path, at) for path in run.case.model.paths for at, name in enumerate(path.steps) if name == step]
    arriving = [_count_arriving(run, *occurrence) for occurrence in occurrences]
    good = [
        product(share, success_share(run, *occurrence)) for share, occurrence in zip(arriving, occurrences, strict=True)
    ]
    bad = [combine(np.subtract, *pair) for pair in zip(arriving, good, strict=True)]
    series = run.health.intrinsic.series.get(step)
    endpoint_share = step_signal(series.times_s, 1 / series.believed.clip(min=1)) if series else NEVER
    return CallRates(
        *(product(run.cached(_configured_rate), endpoint_share, sum_signals(parts)) for parts in (good, bad))
    )
