"""Metrics of the Prometheus operator and its config-reloader sidecar."""

from collections.abc import Callable

from gxsim.model.k8s.pod import Container
from gxsim.monitoring.base.exporter import Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.hosts import constant_metric
from gxsim.monitoring.exporters.prometheus import RETRY_RATE, process_counter, process_start_time
from gxsim.monitoring.scrape.reachability import reaches_api_server

CONTROLLERS = ("alertmanager", "prometheus")
WATCH_RATE = 1 / 450  # A watch lasts 5 to 10 minutes (defaultMinWatchTimeout in client-go tools/cache/reflector.go).


def _runs_image(name: str) -> Callable[[MonitoredRun, ScrapeEndpoint], bool]:
    """Build a predicate that is True for endpoints whose image name ends with *name*."""
    return lambda run, endpoint: Container(name="", image=endpoint.image).image_name.endswith(name)


def _operations_counter(healthy_rate: float) -> MetricFunction:
    """Build a counter that increases by *healthy_rate*, or at the retry rate while the API server is unreachable."""

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
        rate = reaches_api_server(run, endpoint.pod).scaled(healthy_rate - RETRY_RATE, RETRY_RATE)
        return [ExposedSeries({"controller": name}, process_counter(run, endpoint, rate)) for name in CONTROLLERS]

    return metric


OPERATOR_METRICS = Exporter(
    name="Prometheus operator",
    serves=_runs_image("prometheus-operator"),
    metrics={
        "process_start_time_seconds": process_start_time,
        "prometheus_operator_list_operations_failed_total": _operations_counter(0.0),
        "prometheus_operator_list_operations_total": _operations_counter(0.0),
        "prometheus_operator_ready": constant_metric(1, controller="prometheus"),
        "prometheus_operator_watch_operations_failed_total": _operations_counter(0.0),
        "prometheus_operator_watch_operations_total": _operations_counter(WATCH_RATE),
    },
    not_simulated={
        "prometheus_operator_managed_resources": "objects that the operator rejects",
        "prometheus_operator_node_address_lookup_errors_total": "nodes without an address",
        "prometheus_operator_ready": "operator startup",
        "prometheus_operator_reconcile_*": "operator reconciliation",
        "prometheus_operator_status_update_*": "operator reconciliation",
        "prometheus_operator_syncs": "operator reconciliation",
    },
    assumptions={"prometheus_operator_*_operations_*": "both lists and watches fail while the API server is down"},
)

CONFIG_RELOADER = Exporter(
    name="config-reloader",
    serves=_runs_image("prometheus-config-reloader"),
    metrics={"process_start_time_seconds": process_start_time, "reloader_last_reload_successful": constant_metric(1)},
    not_simulated={"reloader_last_reload_successful": "failed configuration reloads"},
)
