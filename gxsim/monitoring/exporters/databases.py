"""Exporters of databases: they answer a scrape while their database does not, and say so in a metric."""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.dependencies.graph import FROM_MODEL, SERVICE, Vertex, service_vertex
from gxsim.dependencies.host_names import Host, host_names
from gxsim.model.paths import Station
from gxsim.model.pod import PodTemplate
from gxsim.monitoring.addresses import template_of
from gxsim.monitoring.exporter import NONE, Endpoint, Exporter, Exposed, Metric
from gxsim.monitoring.exporters.played_calls import calls_at
from gxsim.monitoring.exporters.programs import image_name, settings_of
from gxsim.monitoring.exporters.requests import steps_of_pods
from gxsim.monitoring.policy_blocks import Block, blocks_to
from gxsim.monitoring.reachability import Destination, Route, addressed, reaches, route_to, service_at
from gxsim.monitoring.run import Run
from gxsim.monitoring.signals import (
    HISTORY_S,
    Signal,
    any_of,
    combined,
    constant,
    counter,
    product,
    since,
    steps,
    total,
)
from gxsim.nodes.connections import DEFAULTS
from gxsim.observe.connections import Pools, connection_pools
from gxsim.storage.contents import saved_data

OfServer = Callable[[Run, int], Signal | None]  # by the row of its pod; None where the input does not give it


class Database(NamedTuple):
    """The *prefix* of an exporter's metrics, the names of its *images*, and the *words* and *port* of the database."""

    prefix: str
    images: tuple[str, ...]
    words: tuple[str, ...]
    port: int
    not_simulated: dict[str, str]

    def is_exported_at(self, endpoint: Endpoint) -> bool:
        """Whether *endpoint* is one of its exporters."""
        return endpoint.pod != NONE and image_name(endpoint).endswith(self.images)

    def runs_in(self, template: PodTemplate) -> bool:
        """Whether a container of *template* is such a database, by its image."""
        return any(word in one.image_name for one in template.containers if not one.is_observer for word in self.words)


POSTGRESQL = Database(
    "pg",
    ("postgres-exporter", "postgresql-exporter"),
    ("postgres", "postgis", "timescaledb", "spilo"),
    5432,
    {
        "pg_stat_database_[bcdht]*": "the rows and caches within a database",
        "pg_stat_database_xact_rollback": "transactions that are rolled back",
        "pg_stat_[bsu]*": "the statements, tables and checkpoints within a database",
        "pg_locks_*": "locks within a database",
    },
)
DATABASES = (
    POSTGRESQL,
    Database(
        "redis",
        ("redis-exporter",),
        ("redis", "valkey"),
        6379,
        {
            "redis_*_keys*": "the keys of Redis",
            "redis_connected_slave*": "the replicas of Redis as its exporter reads them",
            "redis_rdb_*": "single snapshots of Redis",
        },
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
        {"couchdb_d*": "the documents of CouchDB", "couchdb_httpd_*request*": "the requests of peers to CouchDB"},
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
    servers = [Endpoint(pod=pod, port=database.port) for pod in pods]
    blocks = tuple(block for server in servers for block in blocks_to(run, endpoint.pod, server))
    return Destination(tuple(Route(server, reaches(run, endpoint.pod, server)) for server in servers), blocks=blocks)


def blocks_of_exporter(run: Run, endpoint: Endpoint) -> Iterator[Block]:
    """What network policies refuse between an exporter at *endpoint* and its database; nothing for other programs."""
    for database in (one for one in DATABASES if one.is_exported_at(endpoint)):
        yield from (_destination(run, endpoint, database) or Destination()).blocks


def _is_up(database: Database) -> Metric:
    def metric(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        if (destination := _destination(run, endpoint, database)) is not None:
            yield Exposed({}, destination.answered)

    return metric


def _pools(run: Run) -> list[Pools]:
    return list(connection_pools(run.timeline, run.case.model))


def _of_pools(value: Callable[[Run, Pools], Signal]) -> OfServer:
    """A value of a server to which the Model's callers keep pools."""

    def of_server(run: Run, pod: int) -> Signal | None:
        own = (pools for pools in run.once(_pools) if pod in run.health.own.pods(service_vertex(pools.step)))
        return next((value(run, pools) for pools in own), None)

    return of_server


def _connections(_: Run, pools: Pools) -> Signal:
    return steps(pools.times_s, np.minimum(pools.wanted // pools.servers.clip(min=1), pools.accepted.most))


def _most_of_postgresql(run: Run, pools: Pools) -> Signal:
    station, reserved = run.case.model.station_of(pools.step), DEFAULTS["PostgreSQL"]["superuser_reserved_connections"]
    return constant((station and station.max_connections) or pools.accepted.most + reserved)


def _saved_data(run: Run) -> dict[str, tuple[float, float]]:
    return saved_data(run.state, run.case.model)


def _data_bytes(run: Run, pod: int) -> Signal | None:
    """What is on the claims of *pod*; it has grown through the history, and grows while a pod of its name runs."""
    template, data = template_of(run, pod), run.once(_saved_data)
    amounts = [data[key] for claim in template.claims if (key := f"{template.namespace}/{claim}") in data]
    if not amounts:
        return None
    at_start, rate = np.sum(amounts, axis=0).tolist()
    grown_s = min(HISTORY_S, at_start / rate) if rate > 0 else 0.0
    own = run.health.own
    alike = (one for one in own.pods(own.pod_workloads[pod]) if template_of(run, one).claims == template.claims)
    is_written = product(any_of(*(run.column("pod_running", one) for one in alike)), since(-grown_s))
    return counter(is_written.scaled(rate)).scaled(1, at_start - rate * grown_s)


def _calls(share: Callable[[Station | None], float | None]) -> OfServer:
    """The count of a *share* of the calls of request paths, by the station of each step; None: that is not known."""

    def of_server(run: Run, pod: int) -> Signal | None:
        shares = {step: share(run.case.model.station_of(step)) for step in run.once(steps_of_pods).get(pod, ())}
        rates = [total(calls_at(run, step, pod)).scaled(part) for step, part in shares.items() if part is not None]
        return counter(total(rates), run.starts_s(pod)) if rates else None

    return of_server


class Source(NamedTuple):
    """What the input *needs* to have for some *metrics* of a server, and the *assumption* that they rest on."""

    needs: str
    assumption: str
    metrics: dict[str, OfServer]


SOURCES = (
    Source(
        "a `pool` at the database's station in the Model, and for Redis `maxConnections`",
        "the connections are the pools of the Model's callers",
        {
            "pg_stat_activity_count": _of_pools(_connections),
            "pg_stat_database_numbackends": _of_pools(_connections),
            "pg_settings_max_connections": _of_pools(_most_of_postgresql),
            "mysql_global_status_threads_connected": _of_pools(_connections),
            "mysql_global_variables_max_connections": _of_pools(lambda _, pools: constant(pools.accepted.most)),
            "redis_connected_clients": _of_pools(_connections),
        },
    ),
    Source(
        "a `growth` of the database's volume in the Model",
        "the data is the middle of the Model's `growth` of the volume, without the WAL, at the rate of the first day",
        {"pg_database_size_bytes": _data_bytes, "redis_memory_used_bytes": _data_bytes},
    ),
    Source(
        "a path of the Model that calls the database",
        "each call of a path of the Model, a read too, is one transaction or command",
        {
            "pg_stat_database_xact_commit": _calls(lambda _: 1.0),
            "redis_commands_processed_total": _calls(lambda _: 1.0),
        },
    ),
    Source(
        "a `hitRatio` at the cache's station in the Model",
        "the stated `hitRatio` holds at all times, also in a cache that has just started",
        {
            "redis_keyspace_hits_total": _calls(lambda station: (station and station.hit_ratio) or None),
            "redis_keyspace_misses_total": _calls(lambda one: 1 - one.hit_ratio if one and one.hit_ratio else None),
        },
    ),
)


def of_servers(database: Database, series: Callable[[Run, Endpoint, int], Iterable[Exposed]]) -> Metric:
    """The metric with the *series* of the pod that answers the exporter, which they get by its row."""

    def metric(run: Run, endpoint: Endpoint) -> Iterator[Exposed]:
        parts: dict[tuple[tuple[str, str], ...], list[Signal]] = {}
        for server, answers in (_destination(run, endpoint, database) or Destination()).routes:
            for labels, signal in series(run, endpoint, server.pod) if server.pod != NONE else ():
                parts.setdefault(tuple(labels.items()), []).append(signal.during(answers))
        for key, own in parts.items():
            yield Exposed(dict(key), total(own).during(any_of(*(combined(np.isfinite, part) for part in own))))

    return metric


def _of_server(database: Database, value: OfServer) -> Metric:
    """The metric with the *value* of the pod that answers the exporter."""
    return of_servers(database, lambda run, _, pod: [] if (one := value(run, pod)) is None else [Exposed({}, one)])


def _exporter(database: Database) -> Exporter:
    up = f"{database.prefix}_up"
    own = {name: one for one in SOURCES for name in one.metrics if name.startswith(f"{database.prefix}_")}
    return Exporter(
        name=database.images[0],
        serves=lambda _, endpoint: database.is_exported_at(endpoint),
        metrics={up: _is_up(database), **{name: _of_server(database, one.metrics[name]) for name, one in own.items()}},
        not_simulated=database.not_simulated,
        in_part={
            up: "it needs the exporter's address of its database, and has no labels",
            **{name: f"it needs {one.needs}, and has no labels" for name, one in own.items()},
        },
        assumptions={
            up: "where the input lacks the exporter's address of its database, that is the one in its pod, the one "
            "that the Model says it needs, the one named as its container, or the only one, and of a StatefulSet the "
            "first pod; else there is no series",
            **{name: f"{one.assumption}, in one series for the whole server" for name, one in own.items()},
        },
    )


DATABASE_EXPORTERS = tuple(map(_exporter, DATABASES))
