"""Metrics of kube-apiserver: requests, the effect of etcd failures on them, and aggregated APIs.

Names and labels follow pkg/endpoints/metrics/metrics.go in kubernetes/apiserver and pkg/controllers/status/metrics in
kubernetes/kube-aggregator.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from gxsim.kube.controllers.hpa.metrics import metrics_server
from gxsim.model.prometheus.prometheus import API_SERVER
from gxsim.monitoring.base.exporter import Endpoint, Exporter, Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, combined, constant, counter, steps
from gxsim.monitoring.exporters.components import (
    ASSUMED_BY_COMPONENTS,
    COMPONENT_METRICS,
    etcd_failures,
    restarts_s,
    runs,
)
from gxsim.monitoring.exporters.durations import Observed, histogram
from gxsim.monitoring.exporters.hosts import node_of, occurrences, rises_s
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.states import FAILS

BOUNDS_S = (0.05, 0.1, 0.4, 1, 2, 5, 10, 30, 60)  # The subset of the real buckets that SLOs use.
USUAL_S = 0.01  # Assumed request latency without faults.
METRICS_API = "v1beta1.metrics.k8s.io"
ASSUMED_REQUESTS = (
    "each API server receives 10 reads and 10 writes per second; all use etcd and take 10 ms plus any commit delay; "
    "all time out without etcd quorum, and writes fail while etcd exceeds its quota"
)


class Requests(NamedTuple):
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
    Requests("GET", "coordination.k8s.io", "leases", "resource", 8.0),
    Requests("LIST", "", "pods", "namespace", 1.0),
    Requests("LIST", "", "nodes", "cluster", 1.0),
    Requests("PUT", "coordination.k8s.io", "leases", "resource", 10.0),
)


def _shares_by_code(run: Run, endpoint: Endpoint, requests: Requests) -> Mapping[str, Signal]:
    """Return the fraction of *requests* that gets each HTTP status code."""
    time_out, refuses_writes = run.once(etcd_failures, node_of(run, endpoint))
    if requests.verb != "PUT":
        return {"200": time_out.scaled(-1.0, 1.0), "504": time_out}
    succeed = combined(lambda late, refused: 1 - late - refused, time_out, refuses_writes)
    return {"200": succeed, "500": refuses_writes, "504": time_out}


def _requests(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    for requests in REQUESTS:
        for code, share in _shares_by_code(run, endpoint, requests).items():
            count = counter(share.scaled(requests.rate), restarts_s(run, endpoint))
            yield Exposed(requests.labels | {"code": code}, count)


def _terminations(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    time_out = run.once(etcd_failures, node_of(run, endpoint)).time_out
    for requests in REQUESTS:
        count = counter(time_out.scaled(requests.rate), restarts_s(run, endpoint))
        yield Exposed(requests.labels | {"code": "504"}, count)


def _durations(run: Run, endpoint: Endpoint) -> Iterator[Observed]:
    """Yield the rate and latency of each kind of request. Writes include the etcd commit time."""
    time_out = run.once(etcd_failures, node_of(run, endpoint)).time_out
    timeout_s = run.case.model.control_plane.request_timeout_s
    for requests in REQUESTS:
        commit_s = run.level("etcd_commit_s") if requests.verb == "PUT" else constant(0.0)
        duration_s = commit_s.scaled(1.0, USUAL_S).during(time_out.scaled(-1.0, 1.0), timeout_s)
        yield Observed(requests.labels, constant(requests.rate), duration_s, restarts_s(run, endpoint))


def _aggregated_apis(run: Run) -> Mapping[str, Signal]:
    """Map each APIService name to a signal that is 1 while its Service is down.

    metrics-server has an APIService even if the input lacks it.
    """
    server = metrics_server(run.state)
    services = {METRICS_API: server.key} if server else {}
    for document in run.case.objects:
        if document.kind == "APIService" and (service := (document.value.get("spec") or {}).get("service")):
            services[document.value["metadata"]["name"]] = f"{service.get('namespace')}/{service.get('name')}"
    states = {name: run.health.states.of(service_vertex(key)) for name, key in services.items()}
    return {name: steps(times_s, state == FAILS) for name, (times_s, state) in states.items()}


def _unavailable(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    return (Exposed({"name": name}, fails) for name, fails in run.once(_aggregated_apis).items())


def _times_unavailable(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    """Count how often each APIService has become unavailable."""
    for name, fails in run.once(_aggregated_apis).items():
        count = occurrences(rises_s(fails), restarts_s(run, endpoint))
        yield Exposed({"name": name, "reason": "MissingEndpoints"}, count)


API_SERVER_METRICS = Exporter(
    name=API_SERVER,
    serves=lambda run, endpoint: endpoint.process == API_SERVER and endpoint.path.endswith("/metrics"),
    answers=runs,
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
        **ASSUMED_BY_COMPONENTS,
        "apiserver_request_*": ASSUMED_REQUESTS,
        "up": (
            "an API server keeps running without etcd quorum; a real one may be restarted by its liveness probe or by "
            "K3s"
        ),
    },
)
