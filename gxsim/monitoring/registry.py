"""Every exporter that gxsim simulates."""

from gxsim.monitoring.exporter import Exporter
from gxsim.monitoring.exporters.alertmanager import ALERTMANAGER_SERVER
from gxsim.monitoring.exporters.blackbox import BLACKBOX
from gxsim.monitoring.exporters.databases import DATABASE_EXPORTERS
from gxsim.monitoring.exporters.kube_state.server import OBJECTS, TELEMETRY
from gxsim.monitoring.exporters.ledgers import LEDGER_EXPORTERS
from gxsim.monitoring.exporters.prometheus import PROMETHEUS_SERVER
from gxsim.monitoring.exporters.prometheus_operator import CONFIG_RELOADER, OPERATOR
from gxsim.monitoring.exporters.requests import REQUESTS

EXPORTERS: tuple[Exporter, ...] = (
    PROMETHEUS_SERVER,
    ALERTMANAGER_SERVER,
    OPERATOR,
    CONFIG_RELOADER,
    BLACKBOX,
    OBJECTS,
    TELEMETRY,
    *DATABASE_EXPORTERS,
    *LEDGER_EXPORTERS,
    REQUESTS,
)
