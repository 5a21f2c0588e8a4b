"""Determine a database's limit on client connections, including idle ones."""

import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from gxsim.kube.datastores.catalog import find_datastores
from gxsim.model.k8s.pod import PodTemplate

_SETTING = re.compile(r"(?<![a-z])(max_connections|superuser_reserved_connections|reserved_connections)[=\s]+(\d+)")
# Images that take the limit from an environment variable.
_VARIABLE = re.compile(r"(?:POSTGRESQL|POSTGRES|MYSQL|MARIADB)_MAX_CONNECTIONS")


class ConnectionLimit(NamedTuple):
    """The connection limit for regular clients, and whether the pod configures it or it is the default."""

    max_connections: int
    is_configured: bool


# PostgreSQL manual, 'Connection Settings'; MySQL Reference Manual, 'Server System Variables'
DEFAULTS: Mapping[str, Mapping[str, int]] = {
    "PostgreSQL": {"max_connections": 100, "superuser_reserved_connections": 3, "reserved_connections": 0},
    "MySQL": {"max_connections": 151},  # One more is reserved for an administrator.
}


def connection_limit(template: PodTemplate) -> ConnectionLimit | None:
    """Return the connection limit of pods of *template*, or None unless they run PostgreSQL or MySQL."""
    names = (datastore.name for datastore in find_datastores(template, has_volume=bool(template.persistent_claims)))
    defaults = next((DEFAULTS[name] for name in names if name in DEFAULTS), None)
    if defaults is None:
        return None
    configured = _settings((template.manifest.get("spec") or {}).get("containers") or ())
    settings = {name: configured.get(name, default) for name, default in defaults.items()}
    reserved = sum(amount for name, amount in settings.items() if name != "max_connections")
    return ConnectionLimit(max(0, settings["max_connections"] - reserved), "max_connections" in configured)


def _settings(containers: Any) -> dict[str, int]:
    """Parse the connection settings from the command lines and environment variables of *containers*."""
    settings = {}
    for container in containers:
        words = [str(word) for part in ("command", "args") for word in container.get(part) or ()]
        line = " ".join(words).replace("-connections", "_connections")  # mysqld accepts both spellings.
        settings.update({name: int(value) for name, value in _SETTING.findall(line)})
        for variable in container.get("env") or ():
            value = str(variable.get("value") or "")
            if _VARIABLE.fullmatch(variable["name"]) and value.isdecimal():
                settings["max_connections"] = int(value)
    return settings
