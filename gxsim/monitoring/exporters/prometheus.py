"""The metrics of Prometheus, Alertmanager, their operator and its config-reloader, as far as their mixins read them."""

from collections.abc import Callable, Iterator
from functools import partial

import numpy as np

from gxsim.kube.state import PHASE_RUNNING
from gxsim.model.k8s.pod import Container
from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS, Prometheus
from gxsim.monitoring.base.addresses import join_host_port, pod_ip
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.processes import PORTS, endpoint_at_port
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, constant, counter, sum_signals
from gxsim.monitoring.exporters.hosts import constant_metric, start_time
from gxsim.monitoring.promql.series import Floats
from gxsim.monitoring.scrape.reachability import reaches, reaches_api_server
from gxsim.monitoring.scrape.replicas import workload_pods
from gxsim.monitoring.scrape.targets import list_targets, listed_for_pod, resolve_target

RETRY_RATE = 1 / 45  # An informer retries every 30 to 60 s (NewReflectorWithOptions in client-go tools/cache).
CLUSTER_PORT = 9094  # The default of --cluster.listen-address.
CONTROLLERS = ("alertmanager", "prometheus")
WATCH_RATE = 1 / 450  # A watch lasts 5 to 10 minutes (defaultMinWatchTimeout in client-go tools/cache/reflector.go).


def _process_counter(run: MonitoredRun, endpoint: ScrapeEndpoint, rate: Signal) -> Signal:
    """Return a counter that increases by *rate* per second and resets when the process at *endpoint* restarts."""
    return counter(rate, _starts_s(run, endpoint))


def process_start_time(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return the ``process_start_time_seconds`` series of the process at *endpoint*."""
    return [ExposedSeries({}, start_time(run, _starts_s(run, endpoint)))]


def _starts_s(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Floats:
    return np.empty(0) if endpoint.pod == NONE else run.container_starts_s(endpoint.pod)


SEND_RATE = 1 / 60  # One always-firing alert, at the default --rules.alert.resend-delay.
SAMPLE_RATE = 1000.0  # Assumed. Rules only check that it is above 0.
QUEUE_CAPACITY, CONCURRENT_QUERIES = 10_000, 20  # Flag defaults in prometheus cmd/prometheus/main.go.
AlertmanagerSignals = dict[str, tuple[Signal, Signal]]  # By address: signals for "discovered" and "answers".

# Counters that stay at 0, each with the cause that would increase it.
ALWAYS_ZERO = {
    "prometheus_sd_refresh_failures_total": "discovery outside Kubernetes",
    "prometheus_tsdb_reloads_failures_total": "Prometheus storage faults",
    "prometheus_tsdb_compactions_failed_total": "Prometheus storage faults",
    "prometheus_target_scrapes_sample_duplicate_timestamp_total": "samples that Prometheus rejects",
    "prometheus_target_scrapes_sample_out_of_order_total": "samples that Prometheus rejects",
    "prometheus_rule_evaluation_failures_total": "the count of failed rule evaluations",
    "prometheus_rule_group_iterations_missed_total": "rule evaluation duration",
    "prometheus_target_scrape_pool_exceeded_target_limit_total": "scrape limits",
    "prometheus_target_scrape_pool_exceeded_label_limits_total": "scrape limits",
    "prometheus_target_scrapes_exceeded_body_size_limit_total": "scrape limits",
    "prometheus_target_scrapes_exceeded_sample_limit_total": "scrape limits",
    "prometheus_target_sync_failed_total": "targets with invalid labels",
}


def _alertmanagers(run: MonitoredRun, prometheus: Prometheus | None, pod: int) -> AlertmanagerSignals:
    """Return the Alertmanagers to which the replica of *prometheus* in *pod* ever posts, by address.

    Each has two signals: one that is 1 while it is discovered, and one that is 1 while it answers.
    """
    by_address: AlertmanagerSignals = {}
    for alertmanager in prometheus.alertmanagers if prometheus else ():
        if alertmanager.why_unreached and not alertmanager.may_be_reached:
            continue
        if alertmanager.targets:
            for listing in list_targets(run, alertmanager.targets):
                answers = resolve_target(run, listing, pod).answered
                by_address[listing.request.address] = listed_for_pod(run, pod, listing), answers
        elif alertmanager.workload is None:
            by_address[ALERTMANAGER] = ALWAYS, ALWAYS
        else:
            port = PORTS[ALERTMANAGER][0]
            for manager_pod in filter(partial(pod_ip, run), workload_pods(run, alertmanager.workload)):
                is_listed = all_of(
                    run.column("pod_exists", manager_pod), run.column_in("pod_terminating", manager_pod, 0)
                )
                by_address[join_host_port(pod_ip(run, manager_pod), port)] = (
                    is_listed,
                    reaches(run, pod, endpoint_at_port(run, manager_pod, port)),
                )
    return by_address


def _discovered(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the number of Alertmanagers that this Prometheus has discovered."""
    if endpoint.prometheus:
        by_address = run.cached(_alertmanagers, endpoint.prometheus, endpoint.pod)
        yield ExposedSeries({}, sum_signals(is_listed for is_listed, _ in by_address.values()))


def _notifications(run: MonitoredRun, endpoint: ScrapeEndpoint, *, failed: bool) -> Iterator[ExposedSeries]:
    """Yield the counter of alerts sent to each Alertmanager or, with *failed*, of those that failed."""
    for address, (is_listed, answers) in run.cached(_alertmanagers, endpoint.prometheus, endpoint.pod).items():
        counts = all_of(is_listed, answers.scaled(-1.0, 1.0)) if failed else is_listed
        signal = _process_counter(run, endpoint, counts.scaled(SEND_RATE)).during(is_listed)
        yield ExposedSeries({"alertmanager": f"http://{address}/api/v2/alerts"}, signal)


def _discovery_failures(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the counter of failed Kubernetes discovery requests, which grows while the API server is unreachable."""
    jobs = endpoint.prometheus.jobs if endpoint.prometheus else ()
    watches = any(discovery.role != "static" for job in jobs for discovery in job.discoveries)
    fails = reaches_api_server(run, endpoint.pod).scaled(-1.0, 1.0)
    yield ExposedSeries({}, _process_counter(run, endpoint, fails.scaled(RETRY_RATE if watches else 0.0)))


def _appended(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return the counter of ingested samples, which grows at the assumed SAMPLE_RATE."""
    return [ExposedSeries({"type": "float"}, _process_counter(run, endpoint, constant(SAMPLE_RATE)))]


def _rules(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return the number of rules in each rule group."""
    groups = endpoint.prometheus.groups if endpoint.prometheus else ()
    return [ExposedSeries({"rule_group": group.name}, constant(len(group.rules))) for group in groups]


PROMETHEUS_SERVER = Exporter(
    name="Prometheus",
    serves=lambda run, endpoint: endpoint.process == PROMETHEUS and endpoint.path.endswith("/metrics"),
    metrics={
        "process_start_time_seconds": process_start_time,
        "prometheus_config_last_reload_successful": constant_metric(1),
        "prometheus_engine_queries": constant_metric(0),
        "prometheus_engine_queries_concurrent_max": constant_metric(CONCURRENT_QUERIES),
        "prometheus_notifications_alertmanagers_discovered": _discovered,
        "prometheus_notifications_errors_total": lambda run, endpoint: _notifications(run, endpoint, failed=True),
        "prometheus_notifications_sent_total": lambda run, endpoint: _notifications(run, endpoint, failed=False),
        "prometheus_notifications_queue_capacity": constant_metric(QUEUE_CAPACITY),
        "prometheus_notifications_queue_length": constant_metric(0),
        "prometheus_rule_group_rules": _rules,
        "prometheus_sd_kubernetes_failures_total": _discovery_failures,
        "prometheus_tsdb_head_samples_appended_total": _appended,
        **dict.fromkeys(ALWAYS_ZERO, constant_metric(0)),
    },
    not_simulated={
        **ALWAYS_ZERO,
        "prometheus_config_last_reload_successful": "failed configuration reloads",
        "prometheus_engine_queries*": "query load",
        "prometheus_notifications_queue_*": "the notification queue",
        "prometheus_remote_storage_*": "remote write",
        "prometheus_target_metadata_cache_entries": "the number of samples that Prometheus stores",
        "prometheus_tsdb_head_samples_appended_total": "the number of samples that Prometheus stores",
        "scrape_duration_seconds": "scrape duration",
        "scrape_s*": "the number of samples in a scrape",
    },
    assumptions={
        "prometheus_notifications_*_total": "one alert, such as Watchdog, is sent every minute",
        "prometheus_sd_kubernetes_failures_total": "the Prometheus version exposes this counter",
    },
)


def _peers(run: MonitoredRun, endpoint: ScrapeEndpoint) -> dict[int, Signal]:
    """Map each other pod of the StatefulSet to a signal that is 1 while it is reachable.

    Pods of other workload kinds do not form a cluster.
    """
    local_health = run.health.intrinsic
    if endpoint.pod == NONE or local_health.pod_workloads[endpoint.pod].kind != "StatefulSet":
        return {}
    others = (pod for pod in local_health.pods(local_health.pod_workloads[endpoint.pod]) if pod != endpoint.pod)
    return {pod: reaches(run, endpoint.pod, ScrapeEndpoint(pod=pod, port=CLUSTER_PORT)) for pod in others}


def _members(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Count the members of the Alertmanager cluster that this pod can reach, including itself."""
    return [ExposedSeries({}, sum_signals([ALWAYS, *_peers(run, endpoint).values()]))]


def _failed_peers(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Count the peers that are Running but unreachable."""
    failed = (
        all_of(run.column("pod_exists", pod), run.column_in("pod_phase", pod, PHASE_RUNNING), reached.scaled(-1.0, 1.0))
        for pod, reached in _peers(run, endpoint).items()
    )
    return [ExposedSeries({}, sum_signals(failed))]


ALERTMANAGER_SERVER = Exporter(
    name="Alertmanager",
    serves=lambda run, endpoint: endpoint.process == ALERTMANAGER and endpoint.path.endswith("/metrics"),
    metrics={
        "alertmanager_cluster_failed_peers": _failed_peers,
        "alertmanager_cluster_members": _members,
        "alertmanager_config_hash": constant_metric(1),
        "alertmanager_config_last_reload_successful": constant_metric(1),
        "process_start_time_seconds": process_start_time,
    },
    not_simulated={
        "alertmanager_config_hash": "configuration drift between replicas",
        "alertmanager_config_last_reload_successful": "failed configuration reloads",
        "alertmanager_notifications_*": "receiver failures",
    },
    assumptions={
        "alertmanager_cluster_*": ("the pods of one StatefulSet form the cluster and detect a failed peer immediately")
    },
)


def _runs_image(name: str) -> Callable[[MonitoredRun, ScrapeEndpoint], bool]:
    """Build a predicate that is True for endpoints whose image name ends with *name*."""
    return lambda run, endpoint: Container(name="", image=endpoint.image).image_name.endswith(name)


def _operations_counter(healthy_rate: float) -> MetricFunction:
    """Build a counter that increases by *healthy_rate*, or at the retry rate while the API server is unreachable."""

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
        rate = reaches_api_server(run, endpoint.pod).scaled(healthy_rate - RETRY_RATE, RETRY_RATE)
        return [ExposedSeries({"controller": name}, _process_counter(run, endpoint, rate)) for name in CONTROLLERS]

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
