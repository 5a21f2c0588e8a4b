"""HTTP server metrics of the pods on the Model's request paths."""

from collections.abc import Callable, Iterable, Iterator, Mapping

from gxsim.monitoring.base.addresses import pod_template
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, counter
from gxsim.monitoring.exporters.histograms import bucket_label
from gxsim.monitoring.exporters.simulated_calls import BOUNDS_S, LatencyHistogram, call_rates, latency_histogram
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.inferred import is_self_contained

DURATION = "http_request_duration_seconds"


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
    return is_on_path and not is_self_contained(pod_template(run, endpoint.pod))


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
    containers = pod_template(run, endpoint.pod).containers if endpoint.pod != NONE and not endpoint.process else ()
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
