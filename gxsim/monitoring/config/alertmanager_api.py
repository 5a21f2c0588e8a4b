"""Check that an Alertmanager serves the path and API version to which a Prometheus posts alerts."""

import re
from typing import NamedTuple

from gxsim.model.prometheus.prometheus import ScrapeConfig
from gxsim.monitoring.config.alertmanager_servers import AlertmanagerServer
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.prometheus_servers import PrometheusServer

_V1_REMOVED_IN_MINOR = 27  # The first minor version that answers 410: api/v1_deprecation_router.go in Alertmanager.
_MINOR_VERSION = re.compile(r"v?0\.(\d{1,4})\b")
_BEFORE_PATH = re.compile(r"^\w+://[^/]*")


class PostRejection(NamedTuple):
    """The *reason* why every post fails. *is_certain* is False if something not simulated may let them through."""

    reason: str
    is_certain: bool = True


def find_post_rejection(
    sender: PrometheusServer, entry: ScrapeConfig, server: AlertmanagerServer
) -> PostRejection | None:
    """Return why *server* rejects the alerts that *sender* posts through its ``alerting`` *entry*, or None."""
    if entry.api_version == "v1" and sender.prometheus.version >= 3:
        # SupportedAlertmanagerAPIVersions in config/config.go of Prometheus.
        reason = "Prometheus 3 does not start with api_version: v1 under alerting.alertmanagers; use v2"
        return PostRejection(reason, is_certain=sender.version is not None)
    minor = _minor_version(server)
    if entry.api_version == "v1" and (minor is None or minor >= _V1_REMOVED_IN_MINOR):
        reason = f"Prometheus posts to API v1, which Alertmanager removed in 0.{_V1_REMOVED_IN_MINOR}; use v2"
        return PostRejection(reason, is_certain=minor is not None)
    served, requested = _route_prefix(server), _normalize_path(entry.path_prefix)
    if served is None or served == requested:
        return None
    reason = f"{server.subject} serves its API under {served}, and Prometheus posts under {requested}"
    field = "pathPrefix" if sender.subject.startswith("Prometheus ") else "path_prefix"
    is_relabeled = any(relabeling.target_label == "__alerts_path__" for relabeling in entry.relabelings)
    if "$" in served or is_relabeled or _may_have_proxy(server):
        return PostRejection(f"{reason}, unless a variable, a relabeling or a proxy makes them equal", is_certain=False)
    return PostRejection(f"{reason}; set {field}: {served} under alerting.alertmanagers")


def _route_prefix(server: AlertmanagerServer) -> str | None:
    """Return the path prefix under which *server* serves, or None if the input lacks its flags.

    It defaults to the path of the external URL (app/app.go in Alertmanager 0.34), but the operator always sets it
    (pkg/alertmanager/statefulset.go in prometheus-operator 0.93).
    """
    if server.owner:
        return _normalize_path(str(_spec(server).get("routePrefix") or ""))
    if server.program is None:
        return None
    options = server.program.options
    return _normalize_path(options.get("web.route-prefix") or _BEFORE_PATH.sub("", options.get("web.external-url", "")))


def _minor_version(server: AlertmanagerServer) -> int | None:
    """Return the minor version of *server*, such as 27 for 0.27, or None if it is unknown.

    An operator object that names no image is assumed to run a current version.
    """
    texts = [str(_spec(server).get(name) or "") for name in ("image", "tag", "version")]
    texts = (
        [server.program.container.image, *texts] if server.program and ":" in server.program.container.image else texts
    )
    if server.owner and not any(texts):
        return _V1_REMOVED_IN_MINOR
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
    """Return the ``spec`` of the operator object of *server*, or an empty dict if there is none."""
    spec = ConfigNode.root(server.owner)["spec"].value if server.owner else None
    return spec if isinstance(spec, dict) else {}


def _normalize_path(path: str) -> str:
    return f"/{path.strip('/')}"
