"""Every exporter that gxsim simulates."""

from gxsim.monitoring.exporter import Exporter

EXPORTERS: tuple[Exporter, ...] = ()
