"""Estimate the calls at each request path step from the Model's configured rates and the health of the steps."""

from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.hpa.load import StatedLoad
from gxsim.kube.state import ENDPOINT_READY
from gxsim.model.spec.request_paths import USER, Call, Path
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, combined, product, steps, total
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.states import FAILS, Steps

LOOK_S, MOST_LOOKS = 15.0, 20_000  # The configured rate is sampled this often, up to this many times per run.


class Calls(NamedTuple):
    """The calls per second that a pod answers successfully (*good*) and with an error (*bad*)."""

    good: Signal
    bad: Signal


def stated_calls(run: Run, step: str, pod: int) -> Calls:
    """Return the rates of calls to *step* that *pod* receives under the configured load."""
    is_called = product(run.column_in("pod_endpoint", pod, ENDPOINT_READY), run.column("pod_serving", pod))
    return Calls(*(product(rate, is_called) for rate in run.once(_rates, step)))


def succeeding(run: Run, path: Path, position: int) -> Signal:
    """Return the fraction of the calls at *position* of *path* whose dependencies all answer."""
    has_dependencies = _working(run.health.unplayed.by_needs(service_vertex(path.steps[position])))
    return product(_shares(run, path, position)[1], has_dependencies)


def _stated_rate(run: Run) -> Signal:
    """Return the requests per second that all user populations send."""
    horizon_s = run.timeline.horizon_s
    times_s = np.arange(0.0, horizon_s, max(LOOK_S, horizon_s / MOST_LOOKS))
    return steps(times_s, StatedLoad(run.case.model, run.case.began_unix_s).rates(times_s))


def _working(states: Steps) -> Signal:
    """Return a signal that is 1 unless *states* says that the object is definitely down."""
    return steps(states.times_s, states.states != FAILS)


def _answered_share(run: Run, step: str) -> Signal:
    """Return the fraction of calls that *step* itself answers. Dead endpoints get calls until they are removed."""
    health = run.health
    if "/" not in step:
        return ALWAYS
    works, series = _working(health.unplayed.of(service_vertex(step))), health.own.series.get(step)
    if series is None:
        return works
    return product(works, steps(series.times_s, series.answering / series.believed.clip(min=1)))


def _outcomes(run: Run, step: str) -> tuple[Signal, Signal]:
    """Return the fractions of calls that *step* answers from its cache and that continue to the next step."""
    answered, station = run.once(_answered_share, step), run.case.model.station_of(step)
    hits = answered.scaled(station.hit_ratio if station else 0.0)
    return hits, hits.scaled(-1, 1) if station and station.passed_over else combined(np.subtract, answered, hits)


def is_below(calls: list[Call], position: int, caller: int) -> bool:
    """Return True if the call at *position* is made on behalf of the call at *caller*, directly or indirectly."""
    while position not in (caller, USER):
        position = calls[position].caller
    return position == caller


def _shares(run: Run, path: Path, position: int) -> tuple[Signal, Signal]:
    """Return the fraction of all requests that reaches *position* of *path*, and their success rate."""
    calls, succeeds = path.calls(), ALWAYS
    before = (_outcomes(run, call.step)[1] for call in calls[:position])
    for later in range(len(calls) - 1, position, -1):
        if is_below(calls, later, position):
            hits, continues = _outcomes(run, calls[later].step)
            succeeds = total([hits, product(continues, succeeds)])
    return product(ALWAYS, *before).scaled(path.share * path.times_called(position)), succeeds


def _rates(run: Run, step: str) -> Calls:
    """Return the call rates at each ready endpoint of *step*."""
    occurrences = [(path, at) for path in run.case.model.paths for at, name in enumerate(path.steps) if name == step]
    arriving = [_shares(run, *occurrence)[0] for occurrence in occurrences]
    good = [
        product(share, succeeding(run, *occurrence)) for share, occurrence in zip(arriving, occurrences, strict=True)
    ]
    bad = [combined(np.subtract, *pair) for pair in zip(arriving, good, strict=True)]
    series = run.health.own.series.get(step)
    endpoint_share = steps(series.times_s, 1 / series.believed.clip(min=1)) if series else NEVER
    return Calls(*(product(run.once(_stated_rate), endpoint_share, total(parts)) for parts in (good, bad)))
