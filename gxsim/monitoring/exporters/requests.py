"""Metrics of the pods on the Model's request paths: their HTTP requests and their database queries."""

from collections.abc import Callable, Iterable, Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.call_tree import USER
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, counter, step_signal
from gxsim.monitoring.exporters.calls import (
    BOUNDS_S,
    LatencyHistogram,
    call_rates,
    latency_histogram,
    pod_share,
    sum_by_slot,
)
from gxsim.monitoring.exporters.exported_databases import DATABASES
from gxsim.monitoring.exporters.histograms import bucket_label
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.inferred import is_self_contained
from gxsim.traffic.topology.routes import RequestRoute
from gxsim.traffic.vectorized.tally import SERVICE, TRAVEL, VISITS, WAIT

DURATION = "http_request_duration_seconds"
QUERY_DURATION = "database_query_duration_seconds"


def steps_by_pod(run: MonitoredRun) -> dict[int, list[str]]:
    """Map each pod row to the keys of its Services that are on a request path of the Model."""
    served: dict[int, list[str]] = {}
    for step in dict.fromkeys(step for path in run.case.model.paths for step in path.steps if "/" in step):
        for pod in run.health.intrinsic.pods(service_vertex(step)):
            served.setdefault(pod, []).append(step)
    return served


def _serves(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    """Return True if *endpoint* is an application on a request path, other than a database or cache."""
    is_on_path = endpoint.pod in run.cached(steps_by_pod) and is_application(run, endpoint)
    return is_on_path and not is_self_contained(run.state.template_of(endpoint.pod))


def _requests(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the pod's request counters per Service, with status 200 for successes and 500 for failures."""
    for step in run.cached(steps_by_pod)[endpoint.pod]:
        for status, rate in zip(("200", "500"), call_rates(run, step, endpoint.pod), strict=True):
            labels = {"service": service_vertex(step).name, "status": status}
            yield ExposedSeries(labels, counter(rate, run.container_starts_s(endpoint.pod)))


def _latency_metric(rates: Callable[[LatencyHistogram], Iterable[tuple[Mapping[str, str], Signal]]]) -> MetricFunction:
    """Build a counter metric from the latency histogram of each Service of a pod.

    *rates* extracts the extra labels and the per-second increase of each series from a histogram.
    """

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        for step in run.cached(steps_by_pod)[endpoint.pod]:
            durations = run.cached(latency_histogram, step, endpoint.pod)
            for labels, rate in rates(durations) if durations else ():
                yield ExposedSeries(
                    {"service": service_vertex(step).name, **labels},
                    counter(rate, run.container_starts_s(endpoint.pod)),
                )

    return metric


def is_application(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    """Return True if *endpoint* is the application container of a pod, not an exporter or other observer."""
    containers = run.state.template_of(endpoint.pod).containers if endpoint.pod != NONE and not endpoint.process else ()
    return any(
        container.name == endpoint.container and (len(containers) == 1 or not container.is_observer)
        for container in containers
    )


HTTP_METRICS = Exporter(
    name="HTTP server",
    serves=_serves,
    metrics={
        "http_requests_total": _requests,
        f"{DURATION}_bucket": _latency_metric(
            lambda latency: zip(map(bucket_label, BOUNDS_S), latency.buckets, strict=True)
        ),
        f"{DURATION}_sum": _latency_metric(lambda latency: [({}, latency.sum_s)]),
        f"{DURATION}_count": _latency_metric(lambda latency: [({}, latency.buckets[-1])]),
    },
    partly_simulated={
        "http_requests_total": "it has the labels service and status, which is 200 or 500",
        f"{DURATION}_*": (
            "it requires `dataPlane: [traffic]` and exists only for the first Service of each path, with the label "
            "service"
        ),
    },
    assumptions={
        "http_requests_total": (
            "pods on the Model's request paths expose this metric. With `dataPlane: [traffic]` it counts the "
            "simulated calls, averaged over short intervals, with status 500 if no response reaches the user in time. "
            "Otherwise it follows the configured rates, with status 500 if a dependency is down; overload, retries "
            "and users who cannot reach an edge are ignored"
        ),
        f"{DURATION}_*": (
            "durations are those of successful requests as users see them, including network time and retries, in the "
            "default buckets of the Prometheus clients; a real server measures shorter times"
        ),
    },
)


def _is_database(run: MonitoredRun, step: str) -> bool:
    """Return True if the pods of the Service *step* run a database other than Redis."""
    pods = run.health.intrinsic.pods(service_vertex(step))[:1] if "/" in step else []
    return any(
        engine.runs_in(run.state.template_of(pod)) for pod in pods for engine in DATABASES if engine.prefix != "redis"
    )


def _caller(route: RequestRoute, position: int) -> str:
    """Return the Service that makes call *position* of *route*, skipping connection pools, or "" for a user."""
    position = route.callers[position]
    while position != USER and route.steps[position] not in route.path.steps:
        position = route.callers[position]
    return "" if position == USER else route.steps[position]


def _queries(run: MonitoredRun, step: str) -> list[NDArray]:
    """Return the traffic totals of each database call that the Service *step* makes on a request path.

    Each array has the rows VISITS, TRAVEL, WAIT and SERVICE, and a column per user population and reporting interval.
    """
    assert run.traffic is not None
    return [
        sums[position]
        for route, sums in zip(run.traffic.plan.routes, run.traffic.tally.steps, strict=True)
        for position, called in enumerate(route.steps)
        if _caller(route, position) == step and called in route.path.steps and run.cached(_is_database, called)
    ]


def _tally_counter(*rows: int) -> MetricFunction:
    """Build a counter metric over a pod's database queries that adds up the given *rows* of the traffic totals.

    VISITS counts the queries. TRAVEL, WAIT and SERVICE are the parts of their duration in seconds.
    """

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        if (traffic := run.traffic) is None:
            return
        for step in run.cached(steps_by_pod)[endpoint.pod]:
            if queries := run.cached(_queries, step):
                amounts = sum_by_slot(traffic, np.array(queries)[:, rows]) * pod_share(traffic, step, endpoint.pod)
                rate = step_signal(traffic.slots.edges_s[:-1], amounts / traffic.slots.lengths_s)
                yield ExposedSeries(
                    {"service": service_vertex(step).name}, counter(rate, run.container_starts_s(endpoint.pod))
                )

    return metric


QUERY_METRICS = Exporter(
    name="database client",
    serves=_serves,
    metrics={
        f"{QUERY_DURATION}_sum": _tally_counter(TRAVEL, WAIT, SERVICE),
        f"{QUERY_DURATION}_count": _tally_counter(VISITS),
    },
    not_simulated=dict.fromkeys((QUERY_DURATION, f"{QUERY_DURATION}_bucket"), "query latency quantiles"),
    partly_simulated={f"{QUERY_DURATION}_*": "it requires `dataPlane: [traffic]`, and its only label is service"},
    assumptions={
        f"{QUERY_DURATION}_*": (
            "a query is a simulated database call, timed from getting a connection until the database finishes; a "
            "Service's queries are split among its pods in proportion to their requests"
        )
    },
)
