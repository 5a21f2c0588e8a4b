"""Exporters of databases: they answer a scrape while their database does not, and say so in a metric."""

from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.dependencies.graph import FROM_MODEL, SERVICE, Vertex, service_vertex
from gxsim.dependencies.host_names import Host, host_names
from gxsim.model.pod import PodTemplate
from gxsim.monitoring.addresses import template_of
from gxsim.monitoring.exporter import NONE, Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.exporters.programs import image_name, settings_of
from gxsim.monitoring.reachability import Destination, Route, addressed, reaches, route_to, service_at
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import Signal, constant, steps
from gxsim.nodes.connections import DEFAULTS
from gxsim.observe.connections import Pools, connection_pools


class Database(NamedTuple):
    """The *prefix* of an exporter's metrics, the names of its *images*, and the *words* and *port* of the database."""

    prefix: str
    images: tuple[str, ...]
    words: tuple[str, ...]
    port: int
    not_simulated: dict[str, str]

    def runs_in(self, template: PodTemplate) -> bool:
        """Whether a container of *template* is such a database, by its image."""
        return any(word in one.image_name for one in template.containers if not one.is_observer for word in self.words)


DATABASES = (
    Database(
        "pg",
        ("postgres-exporter", "postgresql-exporter"),
        ("postgres", "postgis", "timescaledb", "spilo"),
        5432,
        {
            "pg_replication_*": "the lag of a standby as its exporter reads it",
            "pg_database_size_bytes": "the size of each database of a server",
            "pg_stat_database_[bcdtx]*": "the transactions, rows and caches within a database",
            "pg_stat_[bsu]*": "the statements, tables and checkpoints within a database",
            "pg_locks_*": "locks within a database",
        },
    ),
    Database(
        "redis", ("redis-exporter",), ("redis", "valkey"), 6379, {"redis_*_*": "the keys, clients and memory of Redis"}
    ),
    Database(
        "mysql",
        ("mysqld-exporter",),
        ("mysql", "mariadb", "percona"),
        3306,
        {
            "mysql_slave_*": "the lag of a replica as its exporter reads it",
            "mysql_*_innodb_*": "the inner state of InnoDB",
        },
    ),
    Database("mongodb", ("mongodb-exporter",), ("mongo",), 27017, {"mongodb_*_*": "the inner state of MongoDB"}),
    Database(
        "couchdb_httpd",
        ("couchdb-prometheus-exporter",),
        ("couchdb",),
        5984,
        {"couchdb_d*": "the documents of CouchDB"},
    ),
)


def _hosts(run: Run, endpoint: Endpoint) -> list[Host]:
    """The hosts in the settings of the exporter, Services first."""
    settings, namespace = settings_of(run, endpoint), template_of(run, endpoint.pod).namespace
    texts = [*((value, name) for name, value in settings.variables.items()), (settings.command, "")]
    hosts = [host for text, name in texts for host in host_names(text, name)]
    services = [host for host in hosts if service_at(run, host.name, namespace)]
    return services or [host for host in hosts if host.certain]


def _likely_workloads(run: Run, endpoint: Endpoint, database: Database) -> list[Vertex]:
    """The databases that the Model says the exporter needs, else those named as its container, else all."""
    graph, own = run.health.graph, run.health.own
    servers = [
        one for one in graph.workloads if any(database.runs_in(template_of(run, pod)) for pod in own.pods(one)[:1])
    ]
    needs = (need.target for need in graph.needs(own.pod_workloads[endpoint.pod]) if need.origin == FROM_MODEL)
    needed = {workload for target in needs if target.kind == SERVICE for workload in graph.backends.get(target, ())}
    servers = [one for one in servers if one in needed] or servers
    return [one for one in servers if one.name == endpoint.container] or servers


def _destination(run: Run, endpoint: Endpoint, database: Database) -> Destination | None:
    """The database of the exporter at *endpoint*; None where the input does not say which it is."""
    for host in _hosts(run, endpoint)[:1]:
        return addressed(run, host.name, host.port or database.port, from_pod=endpoint.pod)
    if database.runs_in(template_of(run, endpoint.pod)):
        return route_to(run, Endpoint(pod=endpoint.pod), from_pod=endpoint.pod)
    workloads = _likely_workloads(run, endpoint, database)
    if len(workloads) != 1:
        return None
    pods, names = run.health.own.pods(workloads[0]), run.state.pod_names
    if workloads[0].kind == "StatefulSet":  # an exporter asks one server, as a rule the primary
        first = min(names[pod] for pod in pods)
        pods = [pod for pod in pods if names[pod] == first]
    servers = (Endpoint(pod=pod) for pod in pods)
    return Destination(tuple(Route(server, reaches(run, endpoint.pod, server)) for server in servers))


def _is_up(database: Database) -> Metric:
    def metric(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        if (destination := _destination(run, endpoint, database)) is not None:
            yield Exposed({}, destination.answered)

    return metric


def _pools(run: Run) -> list[Pools]:
    return list(connection_pools(run.timeline, run.case.model))


def _of_pools(database: Database, value: Callable[[Run, Pools], Signal]) -> Metric:
    """A metric of a server to which the Model's callers keep pools, while it answers its exporter."""

    def metric(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        destination = _destination(run, endpoint, database) or Destination()
        pods = {route.endpoint.pod for route in destination.routes}
        own = (pools for pools in run.once(_pools) if pods & set(run.health.own.pods(service_vertex(pools.step))))
        if (pools := next(own, None)) is not None:
            yield Exposed({}, value(run, pools).during(destination.answered))

    return metric


def _connections(_: Run, pools: Pools) -> Signal:
    return steps(pools.times_s, np.minimum(pools.wanted // pools.servers.clip(min=1), pools.accepted.most))


def _most_of_postgresql(run: Run, pools: Pools) -> Signal:
    station, reserved = run.case.model.station_of(pools.step), DEFAULTS["PostgreSQL"]["superuser_reserved_connections"]
    return constant((station and station.max_connections) or pools.accepted.most + reserved)


OF_POOLS: dict[str, Callable[[Run, Pools], Signal]] = {
    "pg_stat_activity_count": _connections,
    "pg_stat_database_numbackends": _connections,
    "pg_settings_max_connections": _most_of_postgresql,
    "mysql_global_status_threads_connected": _connections,
    "mysql_global_variables_max_connections": lambda _, pools: constant(pools.accepted.most),
}


def _exporter(database: Database) -> Exporter:
    up, of_pools = f"{database.prefix}_up", [name for name in OF_POOLS if name.startswith(f"{database.prefix}_")]
    return Exporter(
        name=database.images[0],
        serves=lambda _, endpoint: endpoint.pod != NONE and image_name(endpoint).endswith(database.images),
        metrics={up: _is_up(database), **{name: _of_pools(database, OF_POOLS[name]) for name in of_pools}},
        not_simulated=database.not_simulated,
        assumptions={
            up: "where the input lacks the exporter's address of its database, that is the one in its pod, the one "
            "that the Model says it needs, the one named as its container, or the only one, and of a StatefulSet the "
            "first pod; else there is no series",
            **dict.fromkeys(
                of_pools,
                "the connections are the pools of the Model's callers, in one series for all databases and states; "
                "without a `pool` there is no series",
            ),
        },
    )


DATABASE_EXPORTERS = tuple(map(_exporter, DATABASES))
