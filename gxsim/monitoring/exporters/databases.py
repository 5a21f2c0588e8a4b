"""Metrics of database exporters, which keep answering scrapes while their database is down and report that."""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.model.catalogue.store_settings import SUPERUSER_CONNECTIONS
from gxsim.model.spec.request_paths import Station
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import (
    HISTORY_S,
    Signal,
    any_of,
    combine,
    constant,
    counter,
    product,
    since,
    step_signal,
    sum_signals,
)
from gxsim.monitoring.exporters.calls import call_rates
from gxsim.monitoring.exporters.exported_databases import DATABASES, DatabaseEngine, find_database
from gxsim.monitoring.exporters.requests import steps_by_pod
from gxsim.monitoring.scrape.reachability import Destination
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.storage.contents import pvc_data_growth
from gxsim.traffic.results.connections import PoolDemand, connection_pools

# Takes the pod row of a database server. Returns None if the input lacks the data.
ServerValue = Callable[[MonitoredRun, int], Signal | None]


def _up_metric(database: DatabaseEngine) -> MetricFunction:
    """Build the ``*_up`` metric of *database*. It has no series if it is unknown which server the exporter reads."""

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        if (destination := find_database(run, endpoint, database)) is not None:
            yield ExposedSeries({}, destination.answered)

    return metric


def _pools(run: MonitoredRun) -> list[PoolDemand]:
    return list(connection_pools(run.timeline, run.case.model))


def _from_pools(value: Callable[[MonitoredRun, PoolDemand], Signal]) -> ServerValue:
    """Build a function that applies *value* to the Model's connection pools to a database pod.

    It returns None for a pod without pools.
    """

    def server_value(run: MonitoredRun, pod: int) -> Signal | None:
        server_pools = (
            pools for pools in run.cached(_pools) if pod in run.health.intrinsic.pods(service_vertex(pools.step))
        )
        return next((value(run, pools) for pools in server_pools), None)

    return server_value


def _connections(_: MonitoredRun, pools: PoolDemand) -> Signal:
    """Return the open connections per server, capped at what the server accepts."""
    return step_signal(
        pools.times_s, np.minimum(pools.wanted // pools.servers.clip(min=1), pools.accepted.max_connections)
    )


def _postgresql_max_connections(run: MonitoredRun, pools: PoolDemand) -> Signal:
    """Return ``max_connections``, including the connections reserved for superusers."""
    station, reserved = run.case.model.find_station(pools.step), SUPERUSER_CONNECTIONS.default
    return constant((station and station.max_connections) or pools.accepted.max_connections + reserved)


def _saved_data(run: MonitoredRun) -> dict[str, tuple[float, float]]:
    """Map each PVC key to its initial bytes and its growth in bytes per second, excluding WAL and backups."""
    return pvc_data_growth(run.state, run.case.model)


def _data_bytes(run: MonitoredRun, pod: int) -> Signal | None:
    """Return the bytes on the PVCs of *pod*, or None if the Model has no growth for them.

    The data has grown during the history and keeps growing while any pod with the same PVCs runs.
    """
    template, data = run.state.template_of(pod), run.cached(_saved_data)
    amounts = [data[key] for claim in template.claims if (key := f"{template.namespace}/{claim}") in data]
    if not amounts:
        return None
    at_start, rate = np.sum(amounts, axis=0).tolist()
    grown_s = min(HISTORY_S, at_start / rate) if rate > 0 else 0.0
    local_health = run.health.intrinsic
    same_claims = (
        other
        for other in local_health.pods(local_health.pod_workloads[pod])
        if run.state.template_of(other).claims == template.claims
    )
    is_written = product(any_of(*(run.column("pod_running", other) for other in same_claims)), since(-grown_s))
    return counter(is_written.scaled(rate)).scaled(1, at_start - rate * grown_s)


def _call_counter(share: Callable[[Station | None], float | None]) -> ServerValue:
    """Build a function that returns a database pod's counter of calls, such as commits or cache hits.

    *share* receives the Model's settings (Station) for a Service of the pod, or None without any. It returns the
    fraction of that Service's calls to count, or None if that is unknown. The built function returns None if no Service
    of the pod has a known fraction.
    """

    def server_value(run: MonitoredRun, pod: int) -> Signal | None:
        shares = {step: share(run.case.model.find_station(step)) for step in run.cached(steps_by_pod).get(pod, ())}
        rates = [
            sum_signals(call_rates(run, step, pod)).scaled(part) for step, part in shares.items() if part is not None
        ]
        return counter(sum_signals(rates), run.container_starts_s(pod)) if rates else None

    return server_value


class MetricGroup(NamedTuple):
    """Server *metrics* with the input that each *requires* and the *assumption* that they rest on."""

    requires: str
    assumption: str
    metrics: dict[str, ServerValue]


METRIC_GROUPS = (
    MetricGroup(
        "a `pool` at the database's station in the Model, and for Redis `maxConnections`",
        "the connections are those of the callers' pools in the Model",
        {
            "pg_stat_activity_count": _from_pools(_connections),
            "pg_stat_database_numbackends": _from_pools(_connections),
            "pg_settings_max_connections": _from_pools(_postgresql_max_connections),
            "mysql_global_status_threads_connected": _from_pools(_connections),
            "mysql_global_variables_max_connections": _from_pools(
                lambda _, pools: constant(pools.accepted.max_connections)
            ),
            "redis_connected_clients": _from_pools(_connections),
        },
    ),
    MetricGroup(
        "a `growth` for the database's volume in the Model",
        (
            "the data grows by the midpoint of the volume's `growth` in the Model, excluding the WAL, at the first "
            "day's rate"
        ),
        {"pg_database_size_bytes": _data_bytes, "redis_memory_used_bytes": _data_bytes},
    ),
    MetricGroup(
        "a request path in the Model that calls the database",
        "each call on a request path, including a read, is one transaction or command",
        {
            "pg_stat_database_xact_commit": _call_counter(lambda _: 1.0),
            "redis_commands_processed_total": _call_counter(lambda _: 1.0),
        },
    ),
    MetricGroup(
        "a `hitRatio` at the cache's station in the Model",
        "the configured `hitRatio` always applies, even to a cache that has just started",
        {
            "redis_keyspace_hits_total": _call_counter(lambda station: (station and station.hit_ratio) or None),
            "redis_keyspace_misses_total": _call_counter(
                lambda station: 1 - station.hit_ratio if station and station.hit_ratio else None
            ),
        },
    ),
)


def server_metric(
    database: DatabaseEngine, series: Callable[[MonitoredRun, ScrapeEndpoint, int], Iterable[ExposedSeries]]
) -> MetricFunction:
    """Build a metric from the *series* of whichever *database* pod currently answers the exporter.

    *series* receives the run, the exporter's endpoint and the pod row of the server.
    """

    def metric(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[ExposedSeries]:
        parts: dict[tuple[tuple[str, str], ...], list[Signal]] = {}
        for server, answers in (find_database(run, endpoint, database) or Destination()).routes:
            for labels, signal in series(run, endpoint, server.pod) if server.pod != NONE else ():
                parts.setdefault(tuple(labels.items()), []).append(signal.during(answers))
        for key, signals in parts.items():
            yield ExposedSeries(
                dict(key), sum_signals(signals).during(any_of(*(combine(np.isfinite, part) for part in signals)))
            )

    return metric


def _single_series_metric(database: DatabaseEngine, value: ServerValue) -> MetricFunction:
    """Build an unlabeled metric with the *value* of the pod that answers the exporter."""
    return server_metric(
        database, lambda run, _, pod: [] if (signal := value(run, pod)) is None else [ExposedSeries({}, signal)]
    )


def _build_exporter(database: DatabaseEngine) -> Exporter:
    """Build the exporter of *database*, with its ``*_up`` metric and the METRIC_GROUPS metrics that have its prefix."""
    up = f"{database.prefix}_up"
    groups = {
        name: group for group in METRIC_GROUPS for name in group.metrics if name.startswith(f"{database.prefix}_")
    }
    return Exporter(
        name=database.images[0],
        serves=lambda _, endpoint: database.is_exported_at(endpoint),
        metrics={
            up: _up_metric(database),
            **{name: _single_series_metric(database, group.metrics[name]) for name, group in groups.items()},
        },
        not_simulated=database.not_simulated,
        partly_simulated={
            up: "it requires the exporter's database address and has no labels",
            **{name: f"it requires {group.requires} and has no labels" for name, group in groups.items()},
        },
        assumptions={
            up: (
                "an exporter without a database address reads the first match of: the database in its pod, its "
                "dependency in the Model, the one named like its container, the only one; it reads the first pod of a "
                "StatefulSet, and has no series without a match"
            ),
            **{name: f"{group.assumption}; there is one series per server" for name, group in groups.items()},
        },
    )


DATABASE_EXPORTERS = tuple(map(_build_exporter, DATABASES))
