"""The configuration of an Alertmanager, as in https://prometheus.io/docs/alerting/latest/configuration/."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Routing:
    """Routes, receivers, inhibition rules and time intervals; *source* is the ``file:line`` of the configuration."""

    source: str = ""
