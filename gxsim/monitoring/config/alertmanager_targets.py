"""Match the ``alerting.alertmanagers`` entries of a Prometheus to the Alertmanagers in the input.

The default Service of the operator follows makeStatefulSetService in pkg/alertmanager/statefulset.go of
prometheus-operator 0.93.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, NOT_MODELLED, UNKNOWN
from gxsim.model.k8s.cluster import Service
from gxsim.model.prometheus.labels import pattern_of
from gxsim.model.prometheus.prometheus import ALERTMANAGER, Alertmanager, Relabeling, ScrapeConfig
from gxsim.monitoring.config.alertmanager_servers import AlertmanagerServer
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.monitoring_programs import ASSUMED_ALWAYS_UP, NO_REPLICAS, is_scaled_to_zero
from gxsim.monitoring.config.operator_pods import placeholder_pod
from gxsim.monitoring.config.prometheus_servers import PrometheusServer
from gxsim.monitoring.config.relabelings import META, sanitize_label_name
from gxsim.util.units import listed

OPERATED_SERVICE = "alertmanager-operated"  # Shared by all Alertmanagers of a namespace that have no serviceName.

_V1_REMOVED_IN_MINOR = 27  # The first minor version that answers 410: api/v1_deprecation_router.go in Alertmanager.
_MINOR_VERSION = re.compile(r"v?0\.(\d{1,4})\b")
_BEFORE_PATH = re.compile(r"^\w+://[^/]*")


class PostRejection(NamedTuple):
    """The *reason* why every post fails. *is_certain* is False if something not simulated may let them through."""

    reason: str
    is_certain: bool = True


def endpoint_labels(objects: MonitoringObjects, owner: Document) -> list[Mapping[str, str]]:
    """Return the discovery labels of each endpoint that serves the API of the Alertmanager object *owner*.

    Raise ScenarioError if the object is invalid.
    """
    spec, pod = ConfigNode.root(owner)["spec"], placeholder_pod(owner, ALERTMANAGER)
    services = [service for service in objects.of_kind("Service") if object_namespace(service.value) == pod.namespace]
    if not spec["serviceName"].text() and OPERATED_SERVICE not in (object_name(service.value) for service in services):
        ports = [{"name": pod.port_name, "port": pod.port}]
        service_spec = {"selector": {"app.kubernetes.io/name": ALERTMANAGER}, "ports": ports}
        services.append(
            Document(
                {"metadata": {"name": OPERATED_SERVICE, "namespace": pod.namespace}, "spec": service_spec}, owner.file
            )
        )
    if spec["listenLocal"].flag():
        return []
    return [endpoint.labels for service in services for endpoint in pod.as_endpoints(service)]


def has_other_ports(owner: Document) -> bool:
    """Return True if *owner* adds container ports, as for a proxy. Raise ScenarioError if it is invalid."""
    return any(container["ports"].entries() for container in ConfigNode.root(owner)["spec"]["containers"].entries())


_LOCAL = ("localhost", "127.0.0.1")
_SERVICE, _PORT = f"{META}service_name", f"{META}endpoint_port_name"
_KNOWN_LABELS = tuple(f"{META}{name}" for name in ("namespace", "service_name", "pod_label_"))
_ENDPOINT_LABELS = (*_KNOWN_LABELS, _PORT, f"{META}endpointslice_port_name", f"{META}pod_container_port_")


def resolve_alertmanagers(
    objects: MonitoringObjects, sender: PrometheusServer, servers: Sequence[AlertmanagerServer]
) -> tuple[Alertmanager, ...]:
    """Return the Alertmanagers to which the Prometheus *sender* posts, adding a note for each assumption.

    One that is not among *servers* has no routing. One that *sender* misses, or that rejects its posts, is included
    with the reason.
    """
    nearby = [server for server in servers if server.namespace == sender.defaults.namespace] or servers
    if sender.alerting is None:
        for server in nearby:
            objects.note(ASSUMED, f"alerting of {sender.subject}", f"it is assumed to send to {server.subject}")
        return tuple(_to_alertmanager(server, None) for server in nearby) or (Alertmanager(routing=None),)
    if not sender.alerting:
        problem = "names no Alertmanager under alerting.alertmanagers"
        reason = f"it {problem}, so its alerts are sent nowhere"
        objects.note(NO_EFFECT, f"alerts of {sender.subject}", reason, sender.source, first=True)
        return tuple(
            Alertmanager(routing=server.routing, why_unreached=f"{sender.subject} {problem}") for server in nearby
        )
    missed: dict[AlertmanagerServer | None, Alertmanager] = {}
    resolved: dict[tuple[AlertmanagerServer | None, tuple[Relabeling, ...]], Alertmanager] = {}
    for entry in sender.alerting:
        matches = list(_match_entry(objects, sender, entry, servers))
        if not matches:
            server, alertmanager = _explain_miss(objects, sender, entry, servers)
            missed[server] = max(
                missed.get(server, alertmanager), alertmanager, key=lambda candidate: candidate.may_be_reached
            )
        for matched, targets in matches:
            if matched and (rejecting := _check_posts_accepted(objects, sender, entry, matched, targets)):
                missed[matched] = max(
                    rejecting, missed.get(matched, rejecting), key=lambda candidate: candidate.may_be_reached
                )
                continue
            key = matched, entry.alert_relabelings
            earlier = resolved[key].targets if key in resolved else None
            if earlier and targets and earlier.relabelings == targets.relabelings:
                targets = replace(earlier, discoveries=(*earlier.discoveries, *targets.discoveries))
            alertmanager = _to_alertmanager(matched, targets) if matched else Alertmanager(routing=None)
            resolved[key] = replace(alertmanager, alert_relabelings=entry.alert_relabelings)
    reached = {server for server, _ in resolved}
    return (*(unreached for server, unreached in missed.items() if server not in reached), *resolved.values())


def _check_posts_accepted(
    objects: MonitoringObjects,
    sender: PrometheusServer,
    entry: ScrapeConfig,
    server: AlertmanagerServer,
    targets: ScrapeConfig | None,
) -> Alertmanager | None:
    """Return an unreachable Alertmanager, with a note, if *server* rejects the posts of *entry*.

    Otherwise return None.
    """
    if (rejection := _find_post_rejection(sender, entry, server)) is None:
        return None
    subject = f"Alertmanager of {sender.subject}"
    objects.note(NO_EFFECT if rejection.is_certain else UNKNOWN, subject, rejection.reason, entry.source, first=True)
    reason = "prometheus_notifications_errors_total does not count them"
    objects.note(NOT_MODELLED, f"rejected posts of {sender.subject}", reason, entry.source)
    return replace(
        _to_alertmanager(server, targets), why_refused=rejection.reason, may_be_reached=not rejection.is_certain
    )


def _to_alertmanager(server: AlertmanagerServer, targets: ScrapeConfig | None) -> Alertmanager:
    """Convert *server* to the model's Alertmanager, which Prometheus discovers through *targets*."""
    if server.owner and is_scaled_to_zero(server.owner):
        return Alertmanager(routing=server.routing, why_unreached=f"{server.subject} {NO_REPLICAS}")
    workload = server.program.workload if server.program else None
    return Alertmanager(
        routing=server.routing,
        why_unrouted=server.why_unrouted,
        workload=workload,
        targets=targets if workload else None,
    )


def _match_entry(
    objects: MonitoringObjects, sender: PrometheusServer, entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]
) -> Iterator[tuple[AlertmanagerServer | None, ScrapeConfig | None]]:
    """Yield (server, targets) for each of *servers* that an ``alerting.alertmanagers`` *entry* addresses.

    The server is None if it is not in the input. The targets are *entry*, or None if the connection is only assumed.
    Yield nothing if *entry* misses the operator-managed Alertmanagers whose pods the input lacks.
    """
    services = {server: _selecting_services(objects, server) for server in servers}
    subject = f"Alertmanager of {sender.subject}"
    if reached := [
        server
        for server in servers
        if (not _lacks_pods(objects, server) and _addresses_pods(sender, entry, server, services[server]))
        or _matches_any_endpoint(entry, _assumed_endpoints(objects, server))
    ]:
        yield from ((server, entry) for server in reached)
        return
    nearby = [server for server in _servers_in_namespaces(entry, servers) if not _lacks_pods(objects, server)]
    if servers and not nearby:
        return
    hosts = [host for discovery in entry.discoveries for host in map(_host, discovery.targets)]
    names_operated = any(
        OPERATED_SERVICE in text for text in (*hosts, *(relabeling.regex for relabeling in entry.relabelings))
    )
    if without_service := [server for server in nearby if names_operated or not services[server]]:
        named = [
            server
            for server in without_service
            if server.program and server.program.workload.name in {relabeling.regex for relabeling in entry.relabelings}
        ]
        for server in named or without_service:
            if server.program:
                reason = f"its Service is not in the input; it is assumed to point to the pods of {server.subject}"
                objects.note(ASSUMED, subject, reason, entry.source)
            yield server, None
    elif nearby and entry.discoveries and all(map(_is_in_cluster, hosts)):
        reason = f"it matches no pod of {nearby[0].subject}, whose Service is {services[nearby[0]][0].key}"
        objects.note(NO_EFFECT, subject, reason, entry.source, first=True)
        yield nearby[0], entry
    else:
        objects.note(UNKNOWN, subject, f"it is not in the input, and is {ASSUMED_ALWAYS_UP}", entry.source)
        yield None, None


def _servers_in_namespaces(entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]) -> Sequence[AlertmanagerServer]:
    """Return the *servers* in the namespaces that *entry* names, or all of them if there are none."""
    return [server for server in servers if server.namespace in _namespaces(entry)] or servers


def _namespaces(entry: ScrapeConfig) -> list[str]:
    return sorted({namespace for discovery in entry.discoveries for namespace in discovery.namespaces})


def _lacks_pods(objects: MonitoringObjects, server: AlertmanagerServer) -> bool:
    """Return True if *server* is managed by the operator and its pods are not in the input, or only generated."""
    return server.owner is not None and (server.program is None or server.owner.identity in objects.with_generated_pods)


def _assumed_endpoints(objects: MonitoringObjects, server: AlertmanagerServer) -> list[Mapping[str, str]]:
    """Return the endpoint labels of an operator-managed *server* whose pods the input lacks."""
    try:
        return endpoint_labels(objects, server.owner) if server.owner and _lacks_pods(objects, server) else []
    except ScenarioError:
        return []


def _matches_any_endpoint(entry: ScrapeConfig, endpoints: Sequence[Mapping[str, str]]) -> bool:
    """Return True if *entry* keeps one of the *endpoints* or names its Service as a static target."""
    for labels in endpoints:
        namespace = labels[f"{META}namespace"]
        for discovery in entry.discoveries:
            if discovery.role == "static":
                names = (_host(target).partition(".svc")[0].split(".") for target in discovery.targets)
                if any(words[-2:] in ([labels[_SERVICE]], [labels[_SERVICE], namespace]) for words in names):
                    return True
            elif namespace in (discovery.namespaces or (namespace,)) and _may_keep(entry, labels, _ENDPOINT_LABELS):
                return True
    return False


def _explain_miss(
    objects: MonitoringObjects, sender: PrometheusServer, entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]
) -> tuple[AlertmanagerServer, Alertmanager]:
    """Explain why the ``alerting.alertmanagers`` *entry* of *sender* reaches none of *servers*, and add a note.

    Return the server that it seems meant for, whose pods the input lacks, and an Alertmanager that carries the reason.
    """
    server, namespaces = _servers_in_namespaces(entry, servers)[0], _namespaces(entry)
    endpoints = _assumed_endpoints(objects, server)
    filters = [relabeling for relabeling in entry.relabelings if relabeling.action == "keep"]
    name_filters = [relabeling for relabeling in filters if relabeling.source_labels == (_SERVICE,)]
    name = name_filters[0].regex if name_filters else ""
    named = [
        service for service in objects.cluster.services if service.name == name and service.namespace in namespaces
    ]
    addressed = (
        f"Service {listed([f'{namespace}/{name}' for namespace in namespaces] or [name])}" if name else "an address"
    )
    port_filters = [relabeling for relabeling in filters if "_port_" in "".join(relabeling.source_labels)]
    addressed += f" with the port {port_filters[0].regex}" if port_filters else ""
    alternatives = listed(
        [f"{server.namespace}/{endpoint[_SERVICE]} with the port {endpoint[_PORT]}" for endpoint in endpoints]
    )
    is_service_known = name == OPERATED_SERVICE or any(service.selector is not None for service in named)
    is_certain = is_service_known and not _may_forward(objects, server, named)
    relation = "which does not lead to" if is_certain else "which according to the input may not lead to"
    reason = f"alerting.alertmanagers names {addressed}, {relation} {server.subject}" + (
        f"; {alternatives} does" if alternatives else ""
    )
    if _matches_any_endpoint(replace(entry, relabelings=(*name_filters[:1], *port_filters[:1])), endpoints):
        reason, is_certain = f"the relabelings under alerting.alertmanagers drop every pod of {server.subject}", True
    objects.note(
        NO_EFFECT if is_certain else UNKNOWN, f"Alertmanager of {sender.subject}", reason, entry.source, first=True
    )
    if server.owner and is_scaled_to_zero(server.owner):
        return server, _to_alertmanager(server, None)
    return server, Alertmanager(routing=server.routing, why_unreached=reason, may_be_reached=not is_certain)


def _may_forward(objects: MonitoringObjects, server: AlertmanagerServer, services: Sequence[Service]) -> bool:
    """Return True if a proxy in the pods of *server*, or behind one of *services*, may forward alerts."""
    try:
        if server.owner and has_other_ports(server.owner):
            return True
    except ScenarioError:
        return True
    others = [
        template
        for template in objects.cluster.templates
        if not server.program or template is not server.program.template
    ]
    return any(service.selects(template) for service in services for template in others)


def _selecting_services(objects: MonitoringObjects, server: AlertmanagerServer) -> list[Service]:
    program = server.program
    return [service for service in objects.cluster.services if program and service.selects(program.template)]


def _addresses_pods(
    sender: PrometheusServer, entry: ScrapeConfig, server: AlertmanagerServer, services: Sequence[Service]
) -> bool:
    """Return True if *entry* addresses the pods of *server* or one of their *services*."""
    if server.program is None:
        return False
    pod_labels = {
        f"{META}pod_label_{sanitize_label_name(key)}": value for key, value in server.program.template.labels.items()
    }
    pod_labels[f"{META}namespace"] = server.namespace
    for discovery in entry.discoveries:
        if discovery.role == "static":
            hosts = list(map(_host, discovery.targets))
            is_same_workload = sender.program is not None and sender.program.workload == server.program.workload
            is_local = is_same_workload and any(host in _LOCAL for host in hosts)
            if is_local or any(_is_service_host(host, service, sender) for host in hosts for service in services):
                return True
        elif not discovery.namespaces or server.namespace in discovery.namespaces:
            names = [""] if discovery.role == "pod" else [service.name for service in services]
            if any(_may_keep(entry, {**pod_labels, f"{META}service_name": name}) for name in names):
                return True
    return False


def _is_service_host(host: str, service: Service, sender: PrometheusServer) -> bool:
    """Return True if *sender* resolves *host* to *service* or to a pod behind it."""
    words = host.partition(".svc")[0].split(".")
    is_near = sender.program is None or service.namespace == sender.defaults.namespace
    return words[-2:] == [service.name, service.namespace] or (is_near and words[-1] == service.name)


def _may_keep(entry: ScrapeConfig, labels: Mapping[str, str], known_prefixes: tuple[str, ...] = _KNOWN_LABELS) -> bool:
    """Return False if the relabelings of *entry* drop a target with *labels*.

    Only rules whose source labels all start with one of *known_prefixes* are evaluated.
    """
    for relabeling in entry.relabelings:
        if relabeling.action in ("keep", "drop") and all(
            name.startswith(known_prefixes) for name in relabeling.source_labels
        ):
            value = relabeling.separator.join(labels.get(name, "") for name in relabeling.source_labels)
            if bool(pattern_of(relabeling.regex).fullmatch(value)) != (relabeling.action == "keep"):
                return False
    return True


def _host(target: str) -> str:
    return target.rpartition(":")[0] or target


def _is_in_cluster(host: str) -> bool:
    """Return True if *host* looks like a Service name: it has at most one dot or contains ``.svc``."""
    return host.count(".") <= 1 or ".svc" in host


def _find_post_rejection(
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
    names = []
    if isinstance(containers, list):
        names = [str(container.get("name")) for container in containers if isinstance(container, dict)]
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
