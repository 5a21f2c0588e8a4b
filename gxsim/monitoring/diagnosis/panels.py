"""The dashboards of a run, with the title, unit and query of each panel.

Every query aggregates, so the remaining labels name its lines. ``$__rate_interval`` is Grafana's variable.
"""

from collections.abc import Mapping
from typing import Literal, NamedTuple

RATE_INTERVAL = "$__rate_interval"
Unit = Literal["count", "height", "share", "per second", "seconds", "bytes", "bytes per day", "yes or no"]


class DashboardPanel(NamedTuple):
    """A dashboard panel.

    Attributes
    ----------
    rest
        How the lines that are not shown are combined into one.
    is_harm
        Whether higher values are worse.
    needs_usage
        Whether the panel is meaningless if the input has no CPU and memory usage.
    if_zero
        If set, the reason why the panel is left out when all its values are 0.
    needs
        What the input must have for the panel to get series.
    about
        With a SeriesFocus, a panel about nodes or Services covers only some of them, and one about pods needs all
        unsteady pods.
    """

    title: str
    unit: Unit
    query: str
    rest: Literal["sum", "highest", "lowest"] = "sum"
    is_harm: bool = False
    needs_usage: bool = False
    if_zero: str = ""
    needs: str = ""
    about: Literal["", "nodes", "pods", "Services"] = ""
    max_lines: int = 4  # Includes the line for the rest.


class Dashboard(NamedTuple):
    """A group of panels. *not_simulated* maps the titles of omitted panels to what gxsim lacks for them."""

    title: str
    panels: tuple[DashboardPanel, ...]
    not_simulated: Mapping[str, str] = frozendict()


def _rate(selector: str) -> str:
    return f"rate({selector}[{RATE_INTERVAL}])"


def _requests_query(resource: str) -> str:
    """Build the query for the fraction of each node's allocatable *resource* that its pods request."""
    return (
        f'sum by (node) (kube_pod_container_resource_requests{{resource="{resource}"}} and on (namespace, pod) '
        f'kube_pod_status_phase{{phase=~"Pending|Running"}} == 1) '
        f'/ sum by (node) (kube_node_status_allocatable{{resource="{resource}"}})'
    )


def _quantile(share: float, histogram: str, by: str) -> str:
    """Build the query for the quantile *share* (0 to 1) of the metric *histogram*, grouped by the labels *by*."""
    return f"histogram_quantile({share}, sum by ({by}, le) ({_rate(f'{histogram}_bucket')}))"


def _response_time(percentile: int) -> DashboardPanel:
    """Build the dashboard panel for a *percentile* of the response time of each Service."""
    query = _quantile(percentile / 100, "http_request_duration_seconds", "service")
    return DashboardPanel(
        f"Response time (p{percentile} of successful requests)", "seconds", query, "highest", needs=_NEEDS_TRAFFIC
    )


_IDLE = _rate('node_cpu_seconds_total{mode="idle"}')
_REQUESTS, _FAILED = _rate("http_requests_total"), _rate('http_requests_total{status=~"5.."}')
_HITS, _MISSES = _rate("redis_keyspace_hits_total"), _rate("redis_keyspace_misses_total")
_NEEDS_PATHS = "paths in the Model and a job that scrapes their pods"
_NEEDS_TRAFFIC = "`dataPlane: [traffic]` and a job that scrapes the applications of the paths"
_NO_CONTENTS = "the input has no disk usage"

NODES = DashboardPanel(
    "Ready nodes",
    "count",
    'max by (node) (kube_node_status_condition{condition="Ready", status="true"})',
)
PHASES = DashboardPanel("Pods by phase", "count", "sum by (phase) (kube_pod_status_phase)", max_lines=5)
NOT_RUNNING = DashboardPanel(
    "Pods not Running", "count", 'sum by (phase) (kube_pod_status_phase{phase!="Running"})', about="pods"
)
NOT_READY = DashboardPanel(
    "Pods not Ready",
    "count",
    'sum by (namespace) (kube_pod_status_ready{condition="false"} and on (namespace, pod) '
    'kube_pod_status_phase{phase=~"Pending|Running"} == 1)',
    is_harm=True,
    about="pods",
)
RESTARTS = DashboardPanel(
    "Container restarts per 10 minutes",
    "count",
    "round(sum by (namespace) (increase(kube_pod_container_status_restarts_total[10m])))",
    is_harm=True,
    about="pods",
)
TARGETS = DashboardPanel("Targets down", "count", "sum by (job) (1 - up)", is_harm=True, about="nodes")
ETCD = DashboardPanel("etcd members with a leader", "count", "sum(etcd_server_has_leader)")
ENDPOINTS = DashboardPanel(
    "Ready endpoints",
    "count",
    'count by (namespace, endpoint) (count by (namespace, endpoint, ip) (kube_endpoint_address{ready="true"})) '
    "or 0 * count by (namespace, endpoint) (kube_endpoint_info)",
    if_zero="kube_endpoint_address has no ready address",
    about="Services",
)
UNAVAILABLE = DashboardPanel(
    "Unavailable Deployment replicas",
    "count",
    "max by (namespace, deployment) (kube_deployment_status_replicas_unavailable)",
    is_harm=True,
)
REQUESTS = DashboardPanel("Request rate", "per second", f"sum by (service) ({_REQUESTS})", needs=_NEEDS_PATHS)
ERRORS = DashboardPanel(
    "Error rate (5xx)",
    "share",
    f"sum by (service) ({_FAILED}) / sum by (service) ({_REQUESTS})",
    "highest",
    is_harm=True,
    needs=_NEEDS_PATHS,
)
P50, P95, P99 = map(_response_time, (50, 95, 99))
STATUS_CODES = DashboardPanel("Status codes", "per second", f"sum by (status) ({_REQUESTS})", needs=_NEEDS_PATHS)
DATABASES = DashboardPanel(
    "Databases up",
    "count",
    "max by (pod, instance, database) (pg_up or redis_up or mysql_up or mongodb_up or couchdb_httpd_up)",
    needs="a job that scrapes an exporter of a database",
)
CONNECTIONS = DashboardPanel(
    "PostgreSQL connections",
    "count",
    "sum by (pod, instance) (pg_stat_activity_count)",
    needs="postgres-exporter and a `pool` in the Model",
)
COMMITS = DashboardPanel(
    "Transaction count", "per second", f"sum by (pod, instance) ({_rate('pg_stat_database_xact_commit')})"
)
DATABASE_SIZE = DashboardPanel("Database size", "bytes", "sum by (pod, instance) (pg_database_size_bytes)")
REPLICATION_LAG = DashboardPanel(
    "Standby replication lag",
    "seconds",
    "max by (pod, instance) (pg_replication_lag_seconds and pg_replication_is_replica == 1)",
    "highest",
    needs="a postgres-exporter of a standby, and a store with `replicas` in the Model",
)
QUERY_TIME = DashboardPanel(
    "Query latency (mean)",
    "seconds",
    f"sum by (service) ({_rate('database_query_duration_seconds_sum')}) "
    f"/ sum by (service) ({_rate('database_query_duration_seconds_count')})",
    "highest",
    needs=f"{_NEEDS_TRAFFIC} which call a database directly",
)
CACHE_HITS = DashboardPanel(
    "Cache hit rate",
    "share",
    f"sum by (pod, instance) ({_HITS}) / sum by (pod, instance) ({_HITS} + {_MISSES})",
    "lowest",
    needs="redis-exporter and a `hitRatio` in the Model",
)
STATEFUL_SETS = DashboardPanel(
    "Ready StatefulSet replicas",
    "count",
    "max by (namespace, statefulset) (kube_statefulset_status_replicas_ready)",
)
VOLUMES = DashboardPanel(
    "Volume usage",
    "share",
    "max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_used_bytes / kubelet_volume_stats_capacity_bytes)",
    "highest",
    about="nodes",
    if_zero=_NO_CONTENTS,
)
UNSCHEDULED = DashboardPanel(
    "Unschedulable pods",
    "count",
    "sum(kube_pod_status_unschedulable) or 0 * count(kube_node_info)",
    is_harm=True,
    about="pods",
)
JOBS = DashboardPanel("Active Job pods", "count", "sum by (namespace) (kube_job_status_active)")
OUTBOX = DashboardPanel("Outbox queue depth", "count", "max by (channel) (outbox_command_queue_depth)", is_harm=True)
PROJECTOR = DashboardPanel(
    "Projector lag", "seconds", "max by (channel) (projector_lag_milliseconds) / 1000", "highest", is_harm=True
)
CPU = DashboardPanel(
    "Node CPU utilisation",
    "share",
    f"1 - avg by (node, instance) ({_IDLE})",
    "highest",
    needs_usage=True,
    about="nodes",
)
POD_CPU = DashboardPanel(
    "Pod CPU usage",
    "count",
    "sum by (namespace, pod) ({})".format(_rate('container_cpu_usage_seconds_total{container!=""}')),
    about="nodes",
    needs_usage=True,
)
MEMORY = DashboardPanel(
    "Node memory utilisation",
    "share",
    "max by (node, instance) (1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes)",
    "highest",
    about="nodes",
    needs_usage=True,
)
DISKS = DashboardPanel(
    "Node disk usage",
    "share",
    "max by (node, instance) (1 - node_filesystem_avail_bytes / node_filesystem_size_bytes)",
    "highest",
    about="nodes",
    if_zero=_NO_CONTENTS,
)
CPU_REQUESTS = DashboardPanel("Node CPU requests", "share", _requests_query("cpu"), "highest", about="nodes")
MEMORY_REQUESTS = DashboardPanel("Node memory requests", "share", _requests_query("memory"), "highest", about="nodes")
AUTOSCALERS = DashboardPanel(
    "HPA replicas",
    "count",
    "max by (namespace, horizontalpodautoscaler) (kube_horizontalpodautoscaler_status_current_replicas)",
)
CLUSTER_CPU = DashboardPanel("Cluster CPU utilisation", "share", f"1 - avg({_IDLE})", needs_usage=True, about="nodes")
CLUSTER_MEMORY = DashboardPanel(
    "Cluster memory utilisation",
    "share",
    "1 - sum(node_memory_MemAvailable_bytes) / sum(node_memory_MemTotal_bytes)",
    about="nodes",
    needs_usage=True,
)
GROWTH = DashboardPanel(
    "Storage growth rate",
    "bytes per day",
    f"0 - 86400 * sum by (node, instance) (deriv(node_filesystem_avail_bytes[{RATE_INTERVAL}]))",
    if_zero="the input has no disk growth",
    about="nodes",
)
POD_COUNT = DashboardPanel(
    "Pods per node, as a share of the limit",
    "share",
    'count by (node) (kube_pod_info) / sum by (node) (kube_node_status_allocatable{resource="pods"})',
    "highest",
    about="nodes",
)
HEIGHT = DashboardPanel(
    "Block height of peers", "height", "max by (channel, pod, instance) (fabric_ledger_height)", "lowest"
)
LEADER = DashboardPanel(
    "Orderer is the leader", "yes or no", "max by (channel, pod, instance) (fabric_orderer_consensus_state)", "highest"
)
THROUGHPUT = DashboardPanel(
    "Transaction throughput", "per second", f"max by (channel) ({_rate('ledger_transaction_count')})"
)
GOSSIP = DashboardPanel(
    "Peer gossip messages", "per second", f"sum by (pod, instance) ({_rate('fabric_peer_gossip_messages_sent_total')})"
)
CHAINCODE = DashboardPanel(
    "Chaincode execution time (mean, as at an idle peer)",
    "seconds",
    f"sum by (channel) ({_rate('fabric_chaincode_execution_duration_seconds_sum')}) "
    f"/ sum by (channel) ({_rate('fabric_chaincode_execution_duration_seconds_count')})",
    "highest",
)
BLOCK_TIME = DashboardPanel(
    "Average block time", "seconds", f"1 / (max by (channel) ({_rate('fabric_ledger_height')}) > 0)", "highest"
)

FOCUS_SUBSTITUTES = {PHASES: NOT_RUNNING}  # Substitutes for the panels that need every pod.
CLUSTER_DASHBOARDS = (
    Dashboard("Cluster", (NODES, PHASES, NOT_READY, RESTARTS, TARGETS, ETCD)),
    Dashboard("Services", (ENDPOINTS, UNAVAILABLE, REQUESTS, ERRORS, P95)),
    Dashboard("Databases", (DATABASES, CONNECTIONS, QUERY_TIME, REPLICATION_LAG, CACHE_HITS, STATEFUL_SETS, VOLUMES)),
    Dashboard("Queues and lag", (UNSCHEDULED, JOBS)),
    Dashboard("Capacity", (CPU_REQUESTS, MEMORY_REQUESTS, CPU, MEMORY, DISKS, AUTOSCALERS)),
)

# §8.2 of the report on the documented cluster; TARGETS, DATABASES, STATEFUL_SETS and ENDPOINTS are not in it.
_NETWORK = "node network traffic"
LEDGER_DASHBOARDS = (
    Dashboard("Blockchain overview", (HEIGHT, LEADER, THROUGHPUT, BLOCK_TIME, GOSSIP, CHAINCODE)),
    Dashboard(
        "Cluster health", (NODES, PHASES, CPU, POD_CPU, MEMORY, DISKS, VOLUMES, TARGETS), {"Network I/O": _NETWORK}
    ),
    Dashboard(
        "Database performance",
        (DATABASES, CONNECTIONS, QUERY_TIME, COMMITS, DATABASE_SIZE, REPLICATION_LAG, CACHE_HITS, STATEFUL_SETS),
        {"Quantiles of the query latency": "single queries"},
    ),
    Dashboard(
        "CQRS health",
        (OUTBOX, PROJECTOR),
        {
            "Outbox processing rate": "a counter of the submitter",
            "Event processing rate": "a counter of the projector",
            "Failed projections": "errors of the projector",
        },
    ),
    Dashboard(
        "API gateway",
        (REQUESTS, P50, P95, P99, ERRORS, STATUS_CODES, ENDPOINTS),
        {"Rate limited requests": "a counter of the gateway"},
    ),
    Dashboard(
        "Capacity planning", (CLUSTER_CPU, CLUSTER_MEMORY, GROWTH, POD_COUNT), {"Network bandwidth trend": _NETWORK}
    ),
)
