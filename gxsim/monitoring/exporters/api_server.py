"""Metrics of kube-apiserver: requests, the effect of etcd failures on them, and aggregated APIs.

Names and labels follow pkg/endpoints/metrics/metrics.go in kubernetes/apiserver and pkg/controllers/status/metrics in
kubernetes/kube-aggregator.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from gxsim.kube.controllers.hpa.metrics import find_metrics_server
from gxsim.model.prometheus.prometheus import API_SERVER
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, combine, constant, counter, step_signal
from gxsim.monitoring.exporters.components import (
    COMPONENT_ASSUMPTIONS,
    COMPONENT_METRICS,
    component_runs,
    etcd_failures,
    restarts_s,
)
from gxsim.monitoring.exporters.histograms import Observations, histogram
from gxsim.monitoring.exporters.hosts import endpoint_node, event_counter, rising_edges_s
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.propagation import FAILS

BOUNDS_S = (0.05, 0.1, 0.4, 1, 2, 5, 10, 30, 60)  # The subset of the real buckets that SLOs use.
BASELINE_LATENCY_S = 0.01  # Assumed request latency without faults.
METRICS_API = "v1beta1.metrics.k8s.io"
ASSUMED_REQUESTS = (
    "each API server receives 10 reads and 10 writes per second; all use etcd and take 10 ms plus any commit delay; "
    "all time out without etcd quorum, and writes fail while etcd exceeds its quota"
)


class ApiRequests(NamedTuple):
    """A kind of API request and its *rate* per second at each API server."""

    verb: str
    group: str
    resource: str
    scope: str
    rate: float

    @property
    def labels(self) -> dict[str, str]:
        request_labels = {"verb": self.verb, "group": self.group, "resource": self.resource, "scope": self.scope}
        return request_labels | {"version": "v1", "component": "apiserver"}


REQUESTS = (  # Assumed: one kind for each SLO of kubernetes-mixin.
    ApiRequests("GET", "coordination.k8s.io", "leases", "resource", 8.0),
    ApiRequests("LIST", "", "pods", "namespace", 1.0),
    ApiRequests("LIST", "", "nodes", "cluster", 1.0),
    ApiRequests("PUT", "coordination.k8s.io", "leases", "resource", 10.0),
)


def _shares_by_code(run: MonitoredRun, endpoint: ScrapeEndpoint, requests: ApiRequests) -> Mapping[str, Signal]:
    """Return the fraction of *requests* that gets each HTTP status code."""
    time_out, refuses_writes = run.cached(etcd_failures, endpoint_node(run, endpoint))
    if requests.verb != "PUT":
        return {"200": time_out.scaled(-1.0, 1.0), "504": time_out}
    succeed = combine(lambda late, refused: 1 - late - refused, time_out, refuses_writes)
    return {"200": succeed, "500": refuses_writes, "504": time_out}


def _requests(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield a counter for each kind of API request and each HTTP status code."""
    for requests in REQUESTS:
        for code, share in _shares_by_code(run, endpoint, requests).items():
            count = counter(share.scaled(requests.rate), restarts_s(run, endpoint))
            yield ExposedSeries(requests.labels | {"code": code}, count)


def _terminations(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield a counter for each kind of API request of those that time out on etcd with status 504."""
    time_out = run.cached(etcd_failures, endpoint_node(run, endpoint)).time_out
    for requests in REQUESTS:
        count = counter(time_out.scaled(requests.rate), restarts_s(run, endpoint))
        yield ExposedSeries(requests.labels | {"code": "504"}, count)


def _durations(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    """Yield the rate and latency of each kind of request. Writes include the etcd commit time."""
    time_out = run.cached(etcd_failures, endpoint_node(run, endpoint)).time_out
    timeout_s = run.case.model.control_plane.request_timeout_s
    for requests in REQUESTS:
        commit_s = run.level("etcd_commit_s") if requests.verb == "PUT" else constant(0.0)
        duration_s = commit_s.scaled(1.0, BASELINE_LATENCY_S).during(time_out.scaled(-1.0, 1.0), timeout_s)
        yield Observations(requests.labels, constant(requests.rate), duration_s, restarts_s(run, endpoint))


def _aggregated_apis(run: MonitoredRun) -> Mapping[str, Signal]:
    """Map each APIService name to a signal that is 1 while its Service is down.

    metrics-server has an APIService even if the input lacks it.
    """
    server = find_metrics_server(run.state)
    services = {METRICS_API: server.key} if server else {}
    for document in run.case.objects:
        if document.kind == "APIService" and (service := (document.value.get("spec") or {}).get("service")):
            services[document.value["metadata"]["name"]] = f"{service.get('namespace')}/{service.get('name')}"
    states = {name: run.health.states.overall(service_vertex(key)) for name, key in services.items()}
    return {name: step_signal(times_s, state == FAILS) for name, (times_s, state) in states.items()}


def _unavailable(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Return a series per APIService that is 1 while its Service is down."""
    return (ExposedSeries({"name": name}, fails) for name, fails in run.cached(_aggregated_apis).items())


def _times_unavailable(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Count how often each APIService has become unavailable."""
    for name, fails in run.cached(_aggregated_apis).items():
        count = event_counter(rising_edges_s(fails), restarts_s(run, endpoint))
        yield ExposedSeries({"name": name, "reason": "MissingEndpoints"}, count)


API_SERVER_METRICS = Exporter(
    name=API_SERVER,
    serves=lambda run, endpoint: endpoint.process == API_SERVER and endpoint.path.endswith("/metrics"),
    answers=component_runs,
    metrics={
        **COMPONENT_METRICS,
        "apiserver_request_total": _requests,
        "apiserver_request_terminations_total": _terminations,
        **histogram("apiserver_request_duration_seconds", BOUNDS_S, _durations),
        **histogram("apiserver_request_sli_duration_seconds", BOUNDS_S, _durations),
        "aggregator_unavailable_apiservice": _unavailable,
        "aggregator_unavailable_apiservice_total": _times_unavailable,
    },
    not_simulated={
        "apiserver_client_certificate_*": "certificate expiry",
        "apiserver_flowcontrol_*": "API server load",
        "apiserver_current_in*": "API server load",
    },
    assumptions={
        **COMPONENT_ASSUMPTIONS,
        "apiserver_request_*": ASSUMED_REQUESTS,
        "up": (
            "an API server keeps running without etcd quorum; a real one may be restarted by its liveness probe or by "
            "K3s"
        ),
    },
)
