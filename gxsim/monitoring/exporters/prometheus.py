"""What Prometheus says of itself; the names are those that the rules of its mixin read."""

from collections.abc import Iterator

from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS, Prometheus
from gxsim.monitoring.base.addresses import pod_ip, with_port
from gxsim.monitoring.base.exporter import Endpoint, Exporter, Exposed
from gxsim.monitoring.base.processes import PORTS, endpoint_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, constant, total
from gxsim.monitoring.exporters.monitoring_metrics import RETRY_RATE, fixed, process_start_time, since_start
from gxsim.monitoring.scrape.reachability import reaches, reaches_api_server
from gxsim.monitoring.scrape.replicas import pods_of
from gxsim.monitoring.scrape.targets import as_seen_by, destination_of, listings

SEND_RATE = 1 / 60  # one alert that always fires, by the default of --rules.alert.resend-delay
SAMPLE_RATE = 1000.0  # chosen: rules ask only whether it is above 0
QUEUE_CAPACITY, CONCURRENT_QUERIES = 10_000, 20  # defaults of its options, in prometheus cmd/prometheus/main.go
Alertmanagers = dict[str, tuple[Signal, Signal]]  # by address: 1 while it is discovered, and while it answers

# Counters that stay at 0, with what would raise them.
NEVER_RAISED = {
    "prometheus_sd_refresh_failures_total": "discovery outside Kubernetes",
    "prometheus_tsdb_reloads_failures_total": "faults of the storage of Prometheus",
    "prometheus_tsdb_compactions_failed_total": "faults of the storage of Prometheus",
    "prometheus_target_scrapes_sample_duplicate_timestamp_total": "samples that Prometheus rejects",
    "prometheus_target_scrapes_sample_out_of_order_total": "samples that Prometheus rejects",
    "prometheus_rule_evaluation_failures_total": "the count of evaluations that fail",
    "prometheus_rule_group_iterations_missed_total": "the time that evaluations take",
    "prometheus_target_scrape_pool_exceeded_target_limit_total": "limits of scrapes",
    "prometheus_target_scrape_pool_exceeded_label_limits_total": "limits of scrapes",
    "prometheus_target_scrapes_exceeded_body_size_limit_total": "limits of scrapes",
    "prometheus_target_scrapes_exceeded_sample_limit_total": "limits of scrapes",
    "prometheus_target_sync_failed_total": "targets with invalid labels",
}


def _alertmanagers(run: Run, prometheus: Prometheus | None, pod: int) -> Alertmanagers:
    """Those that the replica of *prometheus* in *pod* ever sends to."""
    found: Alertmanagers = {}
    for alertmanager in prometheus.alertmanagers if prometheus else ():
        if alertmanager.why_unreached and not alertmanager.may_be_reached:
            continue
        if alertmanager.targets:
            for listing in listings(run, alertmanager.targets):
                answers = destination_of(run, listing, pod).answered
                found[listing.request.address] = as_seen_by(run, pod, listing), answers
        elif alertmanager.workload is None:
            found[ALERTMANAGER] = ALWAYS, ALWAYS
        else:
            port = PORTS[ALERTMANAGER][0]
            for own in (own for own in pods_of(run, alertmanager.workload) if pod_ip(run, own)):
                is_listed = all_of(run.column("pod_exists", own), run.column_in("pod_terminating", own, 0))
                found[with_port(pod_ip(run, own), port)] = is_listed, reaches(run, pod, endpoint_of(run, own, port))
    return found


def _discovered(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    if endpoint.prometheus:
        found = run.once(_alertmanagers, endpoint.prometheus, endpoint.pod)
        yield Exposed({}, total(is_listed for is_listed, _ in found.values()))


def _notifications(run: Run, endpoint: Endpoint, *, failed: bool) -> Iterator[Exposed]:
    for address, (is_listed, answers) in run.once(_alertmanagers, endpoint.prometheus, endpoint.pod).items():
        counts = all_of(is_listed, answers.scaled(-1.0, 1.0)) if failed else is_listed
        signal = since_start(run, endpoint, counts.scaled(SEND_RATE)).during(is_listed)
        yield Exposed({"alertmanager": f"http://{address}/api/v2/alerts"}, signal)


def _discovery_failures(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
    jobs = endpoint.prometheus.jobs if endpoint.prometheus else ()
    watches = any(discovery.role != "static" for job in jobs for discovery in job.discoveries)
    fails = reaches_api_server(run, endpoint.pod).scaled(-1.0, 1.0)
    yield Exposed({}, since_start(run, endpoint, fails.scaled(RETRY_RATE * watches)))


def _appended(run: Run, endpoint: Endpoint) -> list[Exposed]:
    return [Exposed({"type": "float"}, since_start(run, endpoint, constant(SAMPLE_RATE)))]


def _rules(run: Run, endpoint: Endpoint) -> list[Exposed]:
    groups = endpoint.prometheus.groups if endpoint.prometheus else ()
    return [Exposed({"rule_group": group.name}, constant(len(group.rules))) for group in groups]


PROMETHEUS_SERVER = Exporter(
    name="Prometheus",
    serves=lambda run, endpoint: endpoint.process == PROMETHEUS and endpoint.path.endswith("/metrics"),
    metrics={
        "process_start_time_seconds": process_start_time,
        "prometheus_config_last_reload_successful": fixed(1),
        "prometheus_engine_queries": fixed(0),
        "prometheus_engine_queries_concurrent_max": fixed(CONCURRENT_QUERIES),
        "prometheus_notifications_alertmanagers_discovered": _discovered,
        "prometheus_notifications_errors_total": lambda run, endpoint: _notifications(run, endpoint, failed=True),
        "prometheus_notifications_sent_total": lambda run, endpoint: _notifications(run, endpoint, failed=False),
        "prometheus_notifications_queue_capacity": fixed(QUEUE_CAPACITY),
        "prometheus_notifications_queue_length": fixed(0),
        "prometheus_rule_group_rules": _rules,
        "prometheus_sd_kubernetes_failures_total": _discovery_failures,
        "prometheus_tsdb_head_samples_appended_total": _appended,
        **dict.fromkeys(NEVER_RAISED, fixed(0)),
    },
    not_simulated={
        **NEVER_RAISED,
        "prometheus_config_last_reload_successful": "reloads of a broken configuration",
        "prometheus_engine_queries*": "the load of queries",
        "prometheus_notifications_queue_*": "the queue of alerts to send",
        "prometheus_remote_storage_*": "remote write",
        "prometheus_target_metadata_cache_entries": "the number of samples that Prometheus stores",
        "prometheus_tsdb_head_samples_appended_total": "the number of samples that Prometheus stores",
        "scrape_duration_seconds": "the time that scrapes take",
        "scrape_s*": "the number of samples in a scrape",
    },
    assumptions={
        "prometheus_notifications_*_total": "one alert that is sent each minute, as Watchdog is",
        "prometheus_sd_kubernetes_failures_total": "a release of Prometheus that has this counter",
    },
)
