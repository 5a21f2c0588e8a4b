"""Prometheus's own metrics as its mixin reads them, and the helpers that Alertmanager and the operator share."""

from collections.abc import Iterator

import numpy as np

from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS, Prometheus
from gxsim.monitoring.base.addresses import join_host_port, pod_ip
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.processes import PORTS, endpoint_at_port
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, HISTORY_S, Signal, all_of, constant, counter, step_signal, sum_signals
from gxsim.monitoring.exporters.hosts import constant_metric
from gxsim.monitoring.promql.series import Floats
from gxsim.monitoring.scrape.reachability import reaches, reaches_api_server
from gxsim.monitoring.scrape.replicas import workload_pods
from gxsim.monitoring.scrape.targets import list_targets, listed_for_pod, resolve_target

RETRY_RATE = 1 / 45  # An informer retries every 30 to 60 s (NewReflectorWithOptions in client-go tools/cache).


def process_counter(run: MonitoredRun, endpoint: ScrapeEndpoint, rate: Signal) -> Signal:
    """Return a counter that increases by *rate* per second and resets when the process at *endpoint* restarts."""
    return counter(rate, _starts_s(run, endpoint))


def process_start_time(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return the ``process_start_time_seconds`` series of the process at *endpoint*."""
    starts_s = _starts_s(run, endpoint)
    return [ExposedSeries({}, step_signal(starts_s, starts_s, -HISTORY_S).scaled(1.0, run.case.began_unix_s))]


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
            for manager_pod in (
                manager_pod for manager_pod in workload_pods(run, alertmanager.workload) if pod_ip(run, manager_pod)
            ):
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
        signal = process_counter(run, endpoint, counts.scaled(SEND_RATE)).during(is_listed)
        yield ExposedSeries({"alertmanager": f"http://{address}/api/v2/alerts"}, signal)


def _discovery_failures(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
    """Yield the counter of failed Kubernetes discovery requests, which grows while the API server is unreachable."""
    jobs = endpoint.prometheus.jobs if endpoint.prometheus else ()
    watches = any(discovery.role != "static" for job in jobs for discovery in job.discoveries)
    fails = reaches_api_server(run, endpoint.pod).scaled(-1.0, 1.0)
    yield ExposedSeries({}, process_counter(run, endpoint, fails.scaled(RETRY_RATE if watches else 0.0)))


def _appended(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return the counter of ingested samples, which grows at the assumed SAMPLE_RATE."""
    return [ExposedSeries({"type": "float"}, process_counter(run, endpoint, constant(SAMPLE_RATE)))]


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
