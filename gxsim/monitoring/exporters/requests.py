"""``http_requests_total`` of the pods on the request paths of a Model, from its stated rates and what answers."""

from collections.abc import Iterator

import numpy as np

from gxsim.controllers.autoscaler_load import StatedLoad
from gxsim.dependencies.graph import service_vertex
from gxsim.dependencies.inferred import is_self_contained
from gxsim.dependencies.states import FAILS, Steps
from gxsim.model.paths import USER, Call, Path
from gxsim.monitoring.addresses import template_of
from gxsim.monitoring.exporter import NONE, Endpoint, Exporter, Exposed
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import ALWAYS, NEVER, Signal, combined, counter, steps, total
from gxsim.state import ENDPOINT_READY

LOOK_S, MOST_LOOKS = 15.0, 20_000  # at the stated rate, in one run


def stated_rate(run: Run) -> Signal:
    """The requests per second that all populations send."""
    horizon_s = run.timeline.horizon_s
    times_s = np.arange(0.0, horizon_s, max(LOOK_S, horizon_s / MOST_LOOKS))
    return steps(times_s, StatedLoad(run.case.model, run.case.began_unix_s).rates(times_s))


def working(states: Steps) -> Signal:
    """1 while an object with these *states* does not fail for certain."""
    return steps(states.times_s, states.states != FAILS)


def product(*factors: Signal) -> Signal:
    """The product of the steps of *factors*."""
    return combined(lambda *values: np.prod(values, axis=0), *factors)


def _answered_share(run: Run, step: str) -> Signal:
    """The share of calls that *step* answers by itself: dead endpoints get theirs until they are withdrawn."""
    health = run.health
    if "/" not in step:
        return ALWAYS
    works, series = working(health.unplayed.of(service_vertex(step))), health.own.series.get(step)
    return (
        works
        if series is None
        else product(works, steps(series.times_s, series.answering / series.believed.clip(min=1)))
    )


def _outcomes(run: Run, step: str) -> tuple[Signal, Signal]:
    """The shares of calls that *step* answers from a cache, and after which the next step is called."""
    answered, station = run.once(_answered_share, step), run.case.model.station_of(step)
    hits = answered.scaled(station.hit_ratio if station else 0.0)
    return hits, hits.scaled(-1, 1) if station and station.passed_over else combined(np.subtract, answered, hits)


def _is_below(calls: list[Call], position: int, caller: int) -> bool:
    while position not in (caller, USER):
        position = calls[position].caller
    return position == caller


def _shares(run: Run, path: Path, position: int) -> tuple[Signal, Signal]:
    """The share of all requests that makes the call at *position* of *path*, and of those the share that succeeds."""
    calls, succeeds = path.calls(), ALWAYS
    before = (_outcomes(run, call.step)[1] for call in calls[:position])
    for later in range(len(calls) - 1, position, -1):
        if _is_below(calls, later, position):
            hits, goes_on = _outcomes(run, calls[later].step)
            succeeds = total([hits, product(goes_on, succeeds)])
    return product(ALWAYS, *before).scaled(path.share * path.times_called(position)), succeeds


def _rates(run: Run, step: str) -> dict[str, Signal]:
    """The requests per second at each ready endpoint of *step*, by their status."""
    health, paths = run.health, run.case.model.paths
    shares = [_shares(run, path, at) for path in paths for at, name in enumerate(path.steps) if name == step]
    has_needs, series = working(health.unplayed.by_needs(service_vertex(step))), health.own.series.get(step)
    each = steps(series.times_s, 1 / series.believed.clip(min=1)) if series else NEVER
    good = [product(arrives, succeeds, has_needs) for arrives, succeeds in shares]
    bad = [combined(np.subtract, arrives, answered) for (arrives, _), answered in zip(shares, good, strict=True)]
    return {
        status: product(run.once(stated_rate), each, total(parts)) for status, parts in (("200", good), ("500", bad))
    }


def _steps_of_pods(run: Run) -> dict[int, list[str]]:
    """The steps that each pod serves, but for databases and caches."""
    served: dict[int, list[str]] = {}
    for step in dict.fromkeys(step for path in run.case.model.paths for step in path.steps if "/" in step):
        for pod in run.health.own.pods(service_vertex(step)):
            if not is_self_contained(template_of(run, pod)):
                served.setdefault(pod, []).append(step)
    return served


def _requests(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    pod = endpoint.pod
    is_called = product(run.column_in("pod_endpoint", pod, ENDPOINT_READY), run.column("pod_serving", pod))
    for step in run.once(_steps_of_pods)[pod]:
        for status, rate in run.once(_rates, step).items():
            labels = {"service": service_vertex(step).name, "status": status}
            yield Exposed(labels, counter(product(rate, is_called), run.starts_s(pod)))


def is_application(run: Run, endpoint: Endpoint) -> bool:
    """Whether *endpoint* is a container of a pod that does its work, not one that watches it."""
    containers = template_of(run, endpoint.pod).containers if endpoint.pod != NONE and not endpoint.process else ()
    return any(one.name == endpoint.container and (len(containers) == 1 or not one.is_observer) for one in containers)


REQUESTS = Exporter(
    name="HTTP server",
    serves=lambda run, endpoint: endpoint.pod in run.once(_steps_of_pods) and is_application(run, endpoint),
    metrics={"http_requests_total": _requests},
    not_simulated={"*_duration_seconds*": "the latency of requests at each pod over time"},
    assumptions={
        "http_requests_total": "pods on the Model's paths count under this name, with the labels service and status, "
        "the stated rates of the populations; a request has status 500 if what it calls does not answer, and else 200. "
        "Overload, retries and users who do not reach an edge are left out"
    },
)
