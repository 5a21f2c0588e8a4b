"""The kube-state-metrics process: which metrics its version and flags enable, and what it sees of the API.

Its series freeze while it cannot reach the API server.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import KUBE_STATE_METRICS
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, all_of, combine, counter
from gxsim.monitoring.exporters.kube_state import jobs, nodes, pods, policies, services, volumes, workloads
from gxsim.monitoring.exporters.kube_state.families import LABEL, MetricFamily, exposed_label, negate
from gxsim.monitoring.exporters.kube_state.pods import ASSUMED_AGE
from gxsim.monitoring.exporters.programs import container_settings, endpoint_settings, flag_value, image_version
from gxsim.monitoring.scrape.reachability import pod_responds, reaches_api_server

KINDS = (nodes, pods, workloads, jobs, policies, volumes, services)
TELEMETRY_PORT = "8081"  # kube-state-metrics docs/developer/cli-arguments.md
# The releases that removed a default or a metric, or added a label (kube-state-metrics CHANGELOG.md).
LABELS_ON_REQUEST, NO_ADDRESS_COUNTS, CONDITION_REASONS, ENDPOINTS_ON_REQUEST = (2, 10), (2, 14), (2, 17), (2, 18)
# A watch lasts 5 to 10 minutes. A failed one is retried every 30 to 60 s (client-go tools/cache/reflector.go).
WATCH_S, RETRY_S = 450.0, 45.0


class MetricFilters(NamedTuple):
    """The filters that the flags of kube-state-metrics set.

    Empty *resources* or *namespaces* mean the default. *allowed* and *denied* are patterns of metric names. *labels* is
    the label allowlist by resource.
    """

    resources: list[str]
    namespaces: list[str]
    denied_namespaces: list[str]
    allowed: list[str]
    denied: list[str]
    labels: dict[str, list[str]]


def _parse_filters(run: MonitoredRun, endpoint: ScrapeEndpoint) -> MetricFilters:
    """Parse the resource, namespace, metric and label filters from the flags of kube-state-metrics."""
    settings = endpoint_settings(run, endpoint)
    names = ("resources", "namespaces", "namespaces-denylist", "metric-allowlist", "metric-denylist")
    resources, namespaces, denied_namespaces, allowed, denied = (
        re.findall("[^,]+", flag_value(settings, name)) for name in names
    )
    lists = re.findall(r"([\w*]+)=\[([^\]]*)\]", flag_value(settings, "metric-labels-allowlist"))
    return MetricFilters(
        resources,
        namespaces,
        denied_namespaces,
        allowed,
        denied,
        {resource: keys.split(",") for resource, keys in lists},
    )


def _resource(name: str) -> str:
    """Return the resource of a metric, such as ``pods`` for ``kube_pod_info``."""
    return f"{name.split('_')[1]}s"


def _has_metric(name: str, filters: MetricFilters, version: tuple[int, int] | None) -> bool:
    """Return True if kube-state-metrics exposes the metric *name* with *filters* in its (major, minor) *version*.

    If the version is unknown, it is assumed to be current and to have the flags that enable the metric.
    """
    resource, old = _resource(name), version or (2, 0)
    if name.endswith("_labels") and old >= LABELS_ON_REQUEST and not {resource, "*"} & filters.labels.keys():
        return False
    if name.startswith("kube_endpoint_address_") and (version or NO_ADDRESS_COUNTS) >= NO_ADDRESS_COUNTS:
        return False
    is_default = resource != "endpoints" or old < ENDPOINTS_ON_REQUEST
    is_watched = resource in filters.resources if filters.resources else is_default
    return (
        is_watched and not _matches(filters.denied, name) and (not filters.allowed or _matches(filters.allowed, name))
    )


def _matches(patterns: list[str], name: str) -> bool:
    """Return True if one of the regular expressions *patterns* occurs in *name*. An invalid one ends the search."""
    try:
        return any(re.search(pattern, name) for pattern in patterns)
    except re.error:
        return False


def _has_listed(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 once the process in *pod* has reached the API server since it last started."""
    if pod == NONE or run.cached(_watches_api, pod) is ALWAYS:
        return ALWAYS
    sees, running = run.cached(_watches_api, pod), run.column("pod_running", pod)
    return sees.frozen_unless(combine(lambda reaches, is_running: (reaches > 0) | (is_running == 0), sees, running))


def _watches_api(run: MonitoredRun, pod: int) -> Signal:
    """Return a signal that is 1 while the process in *pod* can watch the API server."""
    api = reaches_api_server(run, pod)
    return api if api is ALWAYS else all_of(api, pod_responds(run, pod))


def _filtered_metric(name: str, family: MetricFamily) -> MetricFunction:
    """Expose *family* as the metric *name*, applying the filters, version and API connectivity of the process."""

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        filters, version = run.cached(_parse_filters, endpoint), image_version(endpoint)
        if not _has_metric(name, filters, version):
            return
        keys = filters.labels.get(_resource(name)) or filters.labels.get("*", [])
        kept = set(map(exposed_label, keys))
        sees, has_listed = reaches_api_server(run, endpoint.pod), _has_listed(run, endpoint.pod)
        lacks_reason = name == "kube_deployment_status_condition" and (version or CONDITION_REASONS) < CONDITION_REASONS
        for labels, signal in run.cached(_all_series, family):
            namespace = labels.get("namespace")
            if namespace and (
                namespace in filters.denied_namespaces or namespace not in (filters.namespaces or [namespace])
            ):
                continue
            if name.endswith("_labels") and "*" not in keys:
                labels = {key: value for key, value in labels.items() if key in kept or not key.startswith(LABEL)}
            elif lacks_reason:
                labels = {key: value for key, value in labels.items() if key != "reason"}
            yield ExposedSeries(labels, signal.frozen_unless(sees).during(has_listed))

    return metric


def _all_series(run: MonitoredRun, family: MetricFamily) -> list[ExposedSeries]:
    """Return the series of *family* that have a value at some time."""
    return [series for series in family(run) if len(series.signal.values) > 1 or series.signal.values[0] >= 0]


def _is_telemetry(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    """Return True if *endpoint* is the self-metrics port of the process, or a proxy in front of it."""
    telemetry_port = flag_value(endpoint_settings(run, endpoint), "telemetry-port") or TELEMETRY_PORT
    containers = container_settings(run, endpoint.pod).values() if endpoint.pod != NONE else ()
    proxies = (
        settings
        for settings in containers
        if flag_value(settings, "secure-listen-address").endswith(f":{endpoint.port}")
    )
    return str(endpoint.port) == telemetry_port or any(
        f":{telemetry_port}" in flag_value(proxy, "upstream") for proxy in proxies
    )


def _request_counter(every_s: float | None) -> MetricFunction:
    """Build the metric that counts the successful and failed API requests of kube-state-metrics.

    It counts watches that restart every *every_s* seconds, or lists if that is None. Only pods are reported, standing
    for all resources.
    """

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        resets_s = () if endpoint.pod == NONE else run.container_starts_s(endpoint.pod)
        reaches, has_listed = reaches_api_server(run, endpoint.pod), _has_listed(run, endpoint.pod)
        fails = all_of(negate(reaches), has_listed) if every_s else negate(has_listed)
        successes = counter(reaches.scaled(1 / every_s), resets_s) if every_s else ALWAYS
        yield ExposedSeries({"resource": "*v1.Pod", "result": "success"}, successes)
        yield ExposedSeries({"resource": "*v1.Pod", "result": "error"}, counter(fails.scaled(1 / RETRY_S), resets_s))

    return metric


KUBE_STATE_OBJECTS = Exporter(
    name=KUBE_STATE_METRICS,
    serves=lambda run, endpoint: endpoint.process == KUBE_STATE_METRICS and not _is_telemetry(run, endpoint),
    metrics={name: _filtered_metric(name, family) for kind in KINDS for name, family in kind.FAMILIES.items()},
    not_simulated={
        "kube_pod_init_container_*": "the status of individual init containers",
        "kube_horizontalpodautoscaler_status_condition": "HPA conditions",
        "kube_horizontalpodautoscaler_status_target_metric": "the metric values that an HPA observes",
        "kube_horizontalpodautoscaler_status_desired_replicas": "an HPA that fails to scale its target",
        "kube_persistentvolume_status_phase": "a PV whose deletion or recycling fails",
        "kube_endpointslice_*": "EndpointSlices",
        "kube_*_annotations": "annotations exposed as labels",
    },
    assumptions={
        **dict.fromkeys(("kube_pod_created", "kube_pod_*_time", "kube_pod_container_state_started"), ASSUMED_AGE),
        "kube_pod_container_status_*": (
            "all containers of a pod start and exit together; one that waits for a dependency stays in "
            "CrashLoopBackOff without further restarts"
        ),
        "kube_cronjob_status_last_*": "a CronJob from a manifest succeeded at its last scheduled time before the run",
        "kube_node_status_capacity": "capacity equals allocatable if the input has none",
        "kube_endpoint_address_*": (
            "it was removed in kube-state-metrics 2.14; an image without a version is assumed to be newer"
        ),
        "kube_endpoint_*": (
            "kube-state-metrics 2.18 and later expose it only with --resources; an image without a version is assumed "
            "to expose it"
        ),
        "kube_*_labels": (
            "kube-state-metrics 2.10 and later require a label allowlist; an image without a version is assumed to "
            "expose it"
        ),
        "kube_resourcequota": "the usage of objects missing from the input comes from the quota's status, or else is 0",
    },
)
KUBE_STATE_TELEMETRY = Exporter(
    name=f"{KUBE_STATE_METRICS} telemetry",
    serves=lambda run, endpoint: endpoint.process == KUBE_STATE_METRICS and _is_telemetry(run, endpoint),
    metrics={
        "kube_state_metrics_list_total": _request_counter(None),
        "kube_state_metrics_watch_total": _request_counter(WATCH_S),
        "kube_state_metrics_shard_ordinal": lambda *_: [ExposedSeries({"shard_ordinal": "0"}, NEVER)],
        "kube_state_metrics_total_shards": lambda *_: [ExposedSeries({}, ALWAYS)],
    },
    not_simulated={
        "kube_state_metrics_*shard*": "kube-state-metrics sharding; each shard is assumed to see all objects"
    },
    assumptions={
        "kube_state_metrics_*_total": (
            "requests follow client-go's intervals and fail only while the API server is unreachable"
        )
    },
)
