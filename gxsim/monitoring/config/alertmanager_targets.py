"""Which Alertmanagers of an input the entries under ``alerting`` of a Prometheus mean."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.errors import ScenarioError
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, NOT_MODELLED, UNKNOWN
from gxsim.model.k8s.cluster import Service
from gxsim.model.prometheus.labels import pattern_of
from gxsim.model.prometheus.prometheus import Alertmanager, Relabeling, ScrapeConfig
from gxsim.monitoring.config.alertmanager_api import refusal_of
from gxsim.monitoring.config.alertmanager_servers import AlertmanagerServer
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.monitoring_programs import ALWAYS_RUNS, NO_REPLICAS, is_scaled_to_zero
from gxsim.monitoring.config.operator_services import OPERATED, endpoint_labels, has_other_ports
from gxsim.monitoring.config.prometheus_servers import PrometheusServer
from gxsim.monitoring.config.relabelings import META, label_name
from gxsim.util.units import listed

_LOCAL = ("localhost", "127.0.0.1")
_SERVICE, _PORT = f"{META}service_name", f"{META}endpoint_port_name"
_KNOWN_LABELS = tuple(f"{META}{name}" for name in ("namespace", "service_name", "pod_label_"))
_ENDPOINT_LABELS = (*_KNOWN_LABELS, _PORT, f"{META}endpointslice_port_name", f"{META}pod_container_port_")


def alertmanagers_for(
    objects: MonitoringObjects, sender: PrometheusServer, servers: Sequence[AlertmanagerServer]
) -> tuple[Alertmanager, ...]:
    """The Alertmanagers that *sender* sends to, among *servers* or unknown; what is assumed is noted."""
    near = [server for server in servers if server.namespace == sender.defaults.namespace] or servers
    if sender.alerting is None:
        for server in near:
            objects.note(ASSUMED, f"alerting of {sender.subject}", f"it is assumed to send to {server.subject}")
        return tuple(_alertmanager(server, None) for server in near) or (Alertmanager(routing=None),)
    if not sender.alerting:
        lack = "names no Alertmanager under alerting.alertmanagers"
        reason = f"it {lack}, so its alerts are sent nowhere"
        objects.note(NO_EFFECT, f"alerts of {sender.subject}", reason, sender.source, first=True)
        return tuple(Alertmanager(routing=one.routing, why_unreached=f"{sender.subject} {lack}") for one in near)
    missed: dict[AlertmanagerServer | None, Alertmanager] = {}
    found: dict[tuple[AlertmanagerServer | None, tuple[Relabeling, ...]], Alertmanager] = {}
    for entry in sender.alerting:
        meanings = list(_meant(objects, sender, entry, servers))
        if not meanings:
            server, alertmanager = _missed(objects, sender, entry, servers)
            missed[server] = max(missed.get(server, alertmanager), alertmanager, key=lambda one: one.may_be_reached)
        for meant, targets in meanings:
            if meant and (refusing := _refusing(objects, sender, entry, meant, targets)):
                missed[meant] = max(refusing, missed.get(meant, refusing), key=lambda one: one.may_be_reached)
                continue
            key = meant, entry.alert_relabelings
            earlier = found[key].targets if key in found else None
            if earlier and targets and earlier.relabelings == targets.relabelings:
                targets = replace(earlier, discoveries=(*earlier.discoveries, *targets.discoveries))
            alertmanager = _alertmanager(meant, targets) if meant else Alertmanager(routing=None)
            found[key] = replace(alertmanager, alert_relabelings=entry.alert_relabelings)
    reached = {server for server, _ in found}
    return (*(one for server, one in missed.items() if server not in reached), *found.values())


def _refusing(
    objects: MonitoringObjects,
    sender: PrometheusServer,
    entry: ScrapeConfig,
    server: AlertmanagerServer,
    targets: ScrapeConfig | None,
) -> Alertmanager | None:
    """The Alertmanager of *server* if it takes no post of *entry*, which is noted."""
    if (refusal := refusal_of(sender, entry, server)) is None:
        return None
    subject = f"Alertmanager of {sender.subject}"
    objects.note(NO_EFFECT if refusal.is_sure else UNKNOWN, subject, refusal.why, entry.source, first=True)
    reason = "prometheus_notifications_errors_total does not count them"
    objects.note(NOT_MODELLED, f"rejected posts of {sender.subject}", reason, entry.source)
    return replace(_alertmanager(server, targets), why_refused=refusal.why, may_be_reached=not refusal.is_sure)


def _alertmanager(server: AlertmanagerServer, targets: ScrapeConfig | None) -> Alertmanager:
    if server.owner and is_scaled_to_zero(server.owner):
        return Alertmanager(routing=server.routing, why_unreached=f"{server.subject} {NO_REPLICAS}")
    workload = server.program.workload if server.program else None
    return Alertmanager(
        routing=server.routing,
        why_unrouted=server.why_unrouted,
        workload=workload,
        targets=targets if workload else None,
    )


def _meant(
    objects: MonitoringObjects, sender: PrometheusServer, entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]
) -> Iterator[tuple[AlertmanagerServer | None, ScrapeConfig | None]]:
    """Each server that *entry* means, None for an unknown one, and *entry* where the input shows the way there.

    There is none where it misses the Alertmanagers of the operator whose pods the input lacks.
    """
    services = {server: _services(objects, server) for server in servers}
    subject = f"Alertmanager of {sender.subject}"
    if reached := [
        server
        for server in servers
        if _reaches(sender, entry, server, services[server]) or _finds(entry, _endpoints(objects, server))
    ]:
        yield from ((server, entry) for server in reached)
        return
    near = [server for server in _near(entry, servers) if not _lacks_pods(server)]
    if servers and not near:
        return
    hosts = [host for discovery in entry.discoveries for host in map(_host, discovery.targets)]
    names_operated = any(OPERATED in text for text in (*hosts, *(one.regex for one in entry.relabelings)))
    if unshown := [server for server in near if names_operated or not services[server]]:
        named = [s for s in unshown if s.program and s.program.workload.name in {r.regex for r in entry.relabelings}]
        for server in named or unshown:
            if server.program:
                reason = f"the input lacks the Service that leads there; assumed to be the pods of {server.subject}"
                objects.note(ASSUMED, subject, reason, entry.source)
            yield server, None
    elif near and entry.discoveries and all(map(_is_in_cluster, hosts)):
        reason = f"it leads to no pod of {near[0].subject}, whose Service is {services[near[0]][0].key}"
        objects.note(NO_EFFECT, subject, reason, entry.source, first=True)
        yield near[0], entry
    else:
        objects.note(UNKNOWN, subject, f"it is not in the input, and is {ALWAYS_RUNS}", entry.source)
        yield None, None


def _near(entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]) -> Sequence[AlertmanagerServer]:
    """The *servers* in the namespaces that *entry* names; all where there is none."""
    return [server for server in servers if server.namespace in _namespaces(entry)] or servers


def _namespaces(entry: ScrapeConfig) -> list[str]:
    return sorted({namespace for discovery in entry.discoveries for namespace in discovery.namespaces})


def _lacks_pods(server: AlertmanagerServer) -> bool:
    return server.owner is not None and server.program is None


def _endpoints(objects: MonitoringObjects, server: AlertmanagerServer) -> list[Mapping[str, str]]:
    """The labels of the endpoints of a *server* of the operator whose pods the input lacks."""
    try:
        return endpoint_labels(objects, server.owner) if server.owner and _lacks_pods(server) else []
    except ScenarioError:
        return []


def _finds(entry: ScrapeConfig, endpoints: Sequence[Mapping[str, str]]) -> bool:
    """Whether *entry* keeps one of the *endpoints*, or has the name of its Service."""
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


def _missed(
    objects: MonitoringObjects, sender: PrometheusServer, entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]
) -> tuple[AlertmanagerServer, Alertmanager]:
    """The server without pods that *entry* seems meant for, and its Alertmanager with why *entry* misses it."""
    server, namespaces = _near(entry, servers)[0], _namespaces(entry)
    endpoints = _endpoints(objects, server)
    of_names = [one for one in entry.relabelings if one.action == "keep" and one.source_labels == (_SERVICE,)]
    name = of_names[0].regex if of_names else ""
    named = [one for one in objects.cluster.services if one.name == name and one.namespace in namespaces]
    what = f"Service {listed([f'{namespace}/{name}' for namespace in namespaces] or [name])}" if name else "an address"
    of_ports = [one for one in entry.relabelings if one.action == "keep" and "_port_" in "".join(one.source_labels)]
    ports = [one.regex for one in of_ports]
    what += f" with the port {ports[0]}" if ports else ""
    ways = listed([f"{server.namespace}/{one[_SERVICE]} with the port {one[_PORT]}" for one in endpoints])
    is_shown = name == OPERATED or any(one.selector is not None for one in named)
    is_sure = is_shown and not _may_lead_on(objects, server, named)
    how = "which does not lead to" if is_sure else "which the input does not show to lead to"
    why = f"alerting.alertmanagers names {what}, {how} {server.subject}" + (f"; {ways} does" if ways else "")
    if _finds(replace(entry, relabelings=(*of_names[:1], *of_ports[:1])), endpoints):
        why, is_sure = f"the relabelings under alerting.alertmanagers drop each pod of {server.subject}", True
    objects.note(NO_EFFECT if is_sure else UNKNOWN, f"Alertmanager of {sender.subject}", why, entry.source, first=True)
    if server.owner and is_scaled_to_zero(server.owner):
        return server, _alertmanager(server, None)
    return server, Alertmanager(routing=server.routing, why_unreached=why, may_be_reached=not is_sure)


def _may_lead_on(objects: MonitoringObjects, server: AlertmanagerServer, services: Sequence[Service]) -> bool:
    """Whether a proxy, in the pods of *server* or in those of one of the *services*, may pass alerts on."""
    try:
        if server.owner and has_other_ports(server.owner):
            return True
    except ScenarioError:
        return True
    return any(service.selects(template) for service in services for template in objects.cluster.templates)


def _services(objects: MonitoringObjects, server: AlertmanagerServer) -> list[Service]:
    program = server.program
    return [service for service in objects.cluster.services if program and service.selects(program.template)]


def _reaches(
    sender: PrometheusServer, entry: ScrapeConfig, server: AlertmanagerServer, services: Sequence[Service]
) -> bool:
    """Whether *entry* names the pods of *server*, or one of their *services*."""
    if server.program is None:
        return False
    of_pod = {f"{META}pod_label_{label_name(key)}": value for key, value in server.program.template.labels.items()}
    of_pod[f"{META}namespace"] = server.namespace
    for discovery in entry.discoveries:
        if discovery.role == "static":
            hosts = list(map(_host, discovery.targets))
            is_beside = sender.program is not None and sender.program.workload == server.program.workload
            is_local = is_beside and any(host in _LOCAL for host in hosts)
            if is_local or any(_names(host, service, sender) for host in hosts for service in services):
                return True
        elif not discovery.namespaces or server.namespace in discovery.namespaces:
            names = [""] if discovery.role == "pod" else [service.name for service in services]
            if any(_may_keep(entry, {**of_pod, f"{META}service_name": name}) for name in names):
                return True
    return False


def _names(host: str, service: Service, sender: PrometheusServer) -> bool:
    """Whether *host* is a name of *service*, or of a pod behind it, for *sender*."""
    words = host.partition(".svc")[0].split(".")
    is_near = sender.program is None or service.namespace == sender.defaults.namespace
    return words[-2:] == [service.name, service.namespace] or (is_near and words[-1] == service.name)


def _may_keep(entry: ScrapeConfig, labels: Mapping[str, str], known: tuple[str, ...] = _KNOWN_LABELS) -> bool:
    """Whether the relabelings of *entry* keep a target, as far as its *labels* with the prefixes *known* decide."""
    for one in entry.relabelings:
        if one.action in ("keep", "drop") and all(name.startswith(known) for name in one.source_labels):
            value = one.separator.join(labels.get(name, "") for name in one.source_labels)
            if bool(pattern_of(one.regex).fullmatch(value)) != (one.action == "keep"):
                return False
    return True


def _host(target: str) -> str:
    return target.rpartition(":")[0] or target


def _is_in_cluster(host: str) -> bool:
    return host.count(".") <= 1 or ".svc" in host
