"""Estimate the calls at each request path step from the Model's configured rates and the health of the steps."""

from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.state import ENDPOINT_READY
from gxsim.model.spec.call_tree import call_stack, list_stages
from gxsim.model.spec.request_paths import Path
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, combine, product, step_signal, sum_signals
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, StateSeries

SAMPLE_INTERVAL_S, MAX_SAMPLES = (
    15.0,
    20_000,
)  # The configured rate is sampled this often, up to this many times per run.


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
    works, series = (
        _is_up(health.states_without_data_plane.overall(service_vertex(step))),
        health.intrinsic.series.get(step),
    )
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
