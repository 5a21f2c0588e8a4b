"""The databases that have an exporter, and how to find the server that each exporter reads."""

from collections.abc import Iterator
from typing import NamedTuple

from gxsim.model.k8s.pod import PodTemplate
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.programs import endpoint_settings, image_name
from gxsim.monitoring.scrape.policy_blocks import PolicyBlock, blocks_to
from gxsim.monitoring.scrape.reachability import (
    Destination,
    EndpointRoute,
    reaches,
    resolve_address,
    route_to,
    service_at,
)
from gxsim.simulation.dependencies.graph import FROM_MODEL, SERVICE, Vertex
from gxsim.simulation.dependencies.host_names import HostMention, extract_hosts


class DatabaseEngine(NamedTuple):
    """A database engine: its metric *prefix*, exporter *images*, *words* in its own image names, and default *port*."""

    prefix: str
    images: tuple[str, ...]
    words: tuple[str, ...]
    port: int
    not_simulated: dict[str, str]

    def is_exported_at(self, endpoint: ScrapeEndpoint) -> bool:
        """Return True if *endpoint* is an exporter for this engine."""
        return endpoint.pod != NONE and image_name(endpoint).endswith(self.images)

    def runs_in(self, template: PodTemplate) -> bool:
        """Return True if a container of *template* runs this engine, judging by its image."""
        return any(
            word in container.image_name
            for container in template.containers
            if not container.is_observer
            for word in self.words
        )


POSTGRESQL = DatabaseEngine(
    "pg",
    ("postgres-exporter", "postgresql-exporter"),
    ("postgres", "postgis", "timescaledb", "spilo"),
    5432,
    {
        "pg_stat_database_[bcdht]*": "database row and cache statistics",
        "pg_stat_database_xact_rollback": "transaction rollbacks",
        "pg_stat_[bsu]*": "statement, table and checkpoint statistics",
        "pg_locks_*": "database locks",
    },
)
DATABASES = (
    POSTGRESQL,
    DatabaseEngine(
        "redis",
        ("redis-exporter",),
        ("redis", "valkey"),
        6379,
        {
            "redis_*_keys*": "Redis keys",
            "redis_connected_slave*": "Redis replication metrics",
            "redis_rdb_*": "Redis RDB snapshots",
        },
    ),
    DatabaseEngine(
        "mysql",
        ("mysqld-exporter",),
        ("mysql", "mariadb", "percona"),
        3306,
        {
            "mysql_slave_*": "MySQL replication metrics",
            "mysql_*_innodb_*": "InnoDB internals",
        },
    ),
    DatabaseEngine("mongodb", ("mongodb-exporter",), ("mongo",), 27017, {"mongodb_*_*": "MongoDB internals"}),
    DatabaseEngine(
        "couchdb_httpd",
        ("couchdb-prometheus-exporter",),
        ("couchdb",),
        5984,
        {"couchdb_d*": "CouchDB documents", "couchdb_httpd_*request*": "requests from peers to CouchDB"},
    ),
)


def _configured_hosts(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[HostMention]:
    """Return the hosts that the exporter's environment and command mention.

    If any is a Service, return only those. Otherwise return only the text that is certain to be a host name.
    """
    settings, namespace = endpoint_settings(run, endpoint), run.state.template_of(endpoint.pod).namespace
    texts = [*((value, name) for name, value in settings.variables.items()), (settings.command, "")]
    hosts = [host for text, name in texts for host in extract_hosts(text, name)]
    services = [host for host in hosts if service_at(run, host.name, namespace)]
    return services or [host for host in hosts if host.certain]


def _likely_workloads(run: MonitoredRun, endpoint: ScrapeEndpoint, database: DatabaseEngine) -> list[Vertex]:
    """Return the candidate workloads of *database* for an exporter without a configured host.

    The candidates are narrowed to its dependencies in the Model, then to those named like its container, where any
    match.
    """
    graph, local_health = run.health.graph, run.health.intrinsic
    servers = [
        server
        for server in graph.workloads
        if any(database.runs_in(run.state.template_of(pod)) for pod in local_health.pods(server)[:1])
    ]
    dependencies = (
        dependency.target
        for dependency in graph.direct_dependencies(local_health.pod_workloads[endpoint.pod])
        if dependency.origin == FROM_MODEL
    )
    required = {*graph.backends.get(target, ()) for target in dependencies if target.kind == SERVICE}
    servers = [server for server in servers if server in required] or servers
    return [server for server in servers if server.name == endpoint.container] or servers


def find_database(run: MonitoredRun, endpoint: ScrapeEndpoint, database: DatabaseEngine) -> Destination | None:
    """Find the database server that the exporter at *endpoint* reads. Return None if the input is ambiguous."""
    for host in _configured_hosts(run, endpoint)[:1]:
        return resolve_address(run, host.name, host.port or database.port, from_pod=endpoint.pod)
    if database.runs_in(run.state.template_of(endpoint.pod)):
        return route_to(run, ScrapeEndpoint(pod=endpoint.pod), from_pod=endpoint.pod)
    workloads = _likely_workloads(run, endpoint, database)
    if len(workloads) != 1:
        return None
    pods, names = run.health.intrinsic.pods(workloads[0]), run.state.pod_names
    if workloads[0].kind == "StatefulSet":  # An exporter queries one server, usually the primary.
        first = min(names[pod] for pod in pods)
        pods = [pod for pod in pods if names[pod] == first]
    servers = [ScrapeEndpoint(pod=pod, port=database.port) for pod in pods]
    blocks = tuple(block for server in servers for block in blocks_to(run, endpoint.pod, server))
    return Destination(
        tuple(EndpointRoute(server, reaches(run, endpoint.pod, server)) for server in servers), blocks=blocks
    )


def blocks_to_database(run: MonitoredRun, endpoint: ScrapeEndpoint) -> Iterator[PolicyBlock]:
    """Yield the NetworkPolicy denials between the exporter at *endpoint* and its database, if it has one."""
    for database in (engine for engine in DATABASES if engine.is_exported_at(endpoint)):
        yield from (find_database(run, endpoint, database) or Destination()).blocks
