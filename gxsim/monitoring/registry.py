"""Every exporter that gxsim simulates."""

from gxsim.monitoring.exporter import Exporter
from gxsim.monitoring.exporters.databases import DATABASE_EXPORTERS
from gxsim.monitoring.exporters.kube_state.server import OBJECTS, TELEMETRY
from gxsim.monitoring.exporters.ledgers import LEDGER_EXPORTERS
from gxsim.monitoring.exporters.requests import REQUESTS

EXPORTERS: tuple[Exporter, ...] = (
    OBJECTS,
    TELEMETRY,
    *DATABASE_EXPORTERS,
    *LEDGER_EXPORTERS,
    REQUESTS,
)
