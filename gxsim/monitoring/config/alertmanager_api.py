"""Check that an Alertmanager serves the path and API version to which a Prometheus posts alerts."""

import re
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import ScrapeConfig
from gxsim.monitoring.config.alertmanager_servers import AlertmanagerServer
from gxsim.monitoring.config.parts import Part
from gxsim.monitoring.config.prometheus_servers import PrometheusServer

_WITHOUT_V1 = 27  # The first minor version that answers 410: api/v1_deprecation_router.go in Alertmanager.
_MINOR_VERSION = re.compile(r"v?0\.(\d{1,4})\b")
_BEFORE_PATH = re.compile(r"^\w+://[^/]*")


class Refusal(NamedTuple):
    """The *reason* why every post fails. *is_certain* is False if something not simulated may let them through."""

    why: str
    is_sure: bool = True


def refusal_of(sender: PrometheusServer, entry: ScrapeConfig, server: AlertmanagerServer) -> Refusal | None:
    """Return why *server* rejects the alerts that *sender* posts through its ``alerting`` *entry*, or None."""
    if entry.api_version == "v1" and sender.prometheus.version >= 3:
        # SupportedAlertmanagerAPIVersions in config/config.go of Prometheus.
        reason = "Prometheus 3 does not start with api_version: v1 under alerting.alertmanagers; use v2"
        return Refusal(reason, is_sure=sender.version is not None)
    minor = _minor_version(server)
    if entry.api_version == "v1" and (minor is None or minor >= _WITHOUT_V1):
        reason = f"Prometheus posts to API v1, which Alertmanager removed in 0.{_WITHOUT_V1}; use v2"
        return Refusal(reason, is_sure=minor is not None)
    served, requested = _route_prefix(server), _rooted(entry.path_prefix)
    if served is None or served == requested:
        return None
    reason = f"{server.subject} serves its API under {served}, and Prometheus posts under {requested}"
    field = "pathPrefix" if sender.subject.startswith("Prometheus ") else "path_prefix"
    is_relabeled = any(relabeling.target_label == "__alerts_path__" for relabeling in entry.relabelings)
    if "$" in served or is_relabeled or _may_have_proxy(server):
        return Refusal(f"{reason}, unless a variable, a relabeling or a proxy makes them equal", is_sure=False)
    return Refusal(f"{reason}; set {field}: {served} under alerting.alertmanagers")


def _route_prefix(server: AlertmanagerServer) -> str | None:
    """Return the path prefix under which *server* serves, or None if the input lacks its flags.

    It defaults to the path of the external URL (app/app.go in Alertmanager 0.34), but the operator always sets it
    (pkg/alertmanager/statefulset.go in prometheus-operator 0.93).
    """
    if server.owner:
        return _rooted(str(_spec(server).get("routePrefix") or ""))
    if server.program is None:
        return None
    options = server.program.options
    return _rooted(options.get("web.route-prefix") or _BEFORE_PATH.sub("", options.get("web.external-url", "")))


def _minor_version(server: AlertmanagerServer) -> int | None:
    """Return the minor version of *server*, such as 27 for 0.27, or None if it is unknown.

    An operator object that names no image is assumed to run a current version.
    """
    texts = [str(_spec(server).get(name) or "") for name in ("image", "tag", "version")]
    texts = [server.program.container.image, *texts] if server.program else texts
    if server.owner and not any(texts):
        return _WITHOUT_V1
    tags = (text.partition("@")[0].rpartition(":")[2] for text in texts)
    return next((int(match[1]) for tag in tags if (match := _MINOR_VERSION.match(tag))), None)


def _may_have_proxy(server: AlertmanagerServer) -> bool:
    """Return True if the pods of *server* have a container other than Alertmanager and its config reloader."""
    containers = _spec(server).get("containers")
    names = (
        [str(container.get("name")) for container in containers if isinstance(container, dict)]
        if isinstance(containers, list)
        else []
    )
    if program := server.program:
        names = [
            container.name for container in program.template.containers if container.name != program.container.name
        ]
    return any(name != "alertmanager" and "reload" not in name for name in names)


def _spec(server: AlertmanagerServer) -> dict[str, object]:
    spec = Part.of(server.owner)["spec"].value if server.owner else None
    return spec if isinstance(spec, dict) else {}


def _rooted(path: str) -> str:
    return f"/{path.strip('/')}"
