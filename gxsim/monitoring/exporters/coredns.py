"""Metrics of CoreDNS: the queries that each pod answers. Names and labels follow its ``metrics`` plugin."""

from collections.abc import Iterator

from gxsim.model.prometheus.prometheus import COREDNS
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, constant, counter
from gxsim.monitoring.exporters.histograms import Observations, histogram
from gxsim.monitoring.exporters.hosts import constant_metric, start_time

SERVER = {"server": "dns://:53", "zone": "."}
BOUNDS_S = tuple(0.00025 * 2**power for power in range(16))  # TimeBuckets in plugin/plugin.go of coredns/coredns
QUERY_RATE, QUERY_S = 10.0, 0.0002  # Assumed.


def _serves(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    return endpoint.process == COREDNS and endpoint.pod != NONE


def _query_rate(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Signal:
    return run.column("pod_ready", endpoint.pod).scaled(QUERY_RATE)


def _query_counter(**labels: str) -> MetricFunction:
    """Build a counter of the queries that a pod answers, with the extra *labels*."""
    return lambda run, endpoint: [
        ExposedSeries(SERVER | labels, counter(_query_rate(run, endpoint), run.container_starts_s(endpoint.pod)))
    ]


def _durations(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[Observations]:
    yield Observations(SERVER, _query_rate(run, endpoint), constant(QUERY_S), run.container_starts_s(endpoint.pod))


COREDNS_METRICS = Exporter(
    name=COREDNS,
    serves=_serves,
    metrics={
        "coredns_build_info": constant_metric(1.0),
        "coredns_panics_total": constant_metric(0.0),
        "coredns_dns_requests_total": _query_counter(family="1", proto="udp", type="A"),
        "coredns_dns_responses_total": _query_counter(plugin="kubernetes", rcode="NOERROR"),
        **histogram("coredns_dns_request_duration_seconds", BOUNDS_S, _durations),
        "process_start_time_seconds": lambda run, endpoint: [
            ExposedSeries({}, start_time(run, run.container_starts_s(endpoint.pod)))
        ],
    },
    not_simulated={
        "coredns_panics_total": "CoreDNS panics",
        "coredns_forward_*": "upstream DNS servers",
        "coredns_proxy_*": "upstream DNS servers",
        "coredns_cache_*": "the CoreDNS cache",
    },
    assumptions={
        "coredns_dns_*": (f"each ready pod answers {QUERY_RATE:g} queries per second, immediately and without errors")
    },
)
