"""The list of all exporters that gxsim simulates."""

from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.exporters.api_server import API_SERVER_METRICS
from gxsim.monitoring.exporters.blackbox import BLACKBOX
from gxsim.monitoring.exporters.cadvisor import CADVISOR
from gxsim.monitoring.exporters.components import CONTROLLER_MANAGER_METRICS, KUBE_PROXY_METRICS, SCHEDULER_METRICS
from gxsim.monitoring.exporters.coredns import COREDNS_METRICS
from gxsim.monitoring.exporters.databases import DATABASE_EXPORTERS
from gxsim.monitoring.exporters.etcd import ETCD_METRICS
from gxsim.monitoring.exporters.kube_state.server import KUBE_STATE_OBJECTS, KUBE_STATE_TELEMETRY
from gxsim.monitoring.exporters.kubelet import KUBELET_METRICS, KUBELET_PROBES
from gxsim.monitoring.exporters.ledgers import LEDGER_EXPORTERS
from gxsim.monitoring.exporters.node_exporter import NODE_METRICS
from gxsim.monitoring.exporters.prometheus import (
    ALERTMANAGER_SERVER,
    CONFIG_RELOADER,
    OPERATOR_METRICS,
    PROMETHEUS_SERVER,
)
from gxsim.monitoring.exporters.replication import REPLICATION_METRICS
from gxsim.monitoring.exporters.requests import HTTP_METRICS, QUERY_METRICS

EXPORTERS: tuple[Exporter, ...] = (
    PROMETHEUS_SERVER,
    ALERTMANAGER_SERVER,
    OPERATOR_METRICS,
    CONFIG_RELOADER,
    BLACKBOX,
    KUBE_STATE_OBJECTS,
    KUBE_STATE_TELEMETRY,
    NODE_METRICS,
    KUBELET_METRICS,
    KUBELET_PROBES,
    CADVISOR,
    API_SERVER_METRICS,
    SCHEDULER_METRICS,
    CONTROLLER_MANAGER_METRICS,
    KUBE_PROXY_METRICS,
    ETCD_METRICS,
    COREDNS_METRICS,
    *DATABASE_EXPORTERS,
    REPLICATION_METRICS,
    *LEDGER_EXPORTERS,
    HTTP_METRICS,
    QUERY_METRICS,
)
