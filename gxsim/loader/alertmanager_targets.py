"""Which Alertmanagers of an input the entries under ``alerting`` of a Prometheus mean."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gxsim.loader.alertmanager_servers import AlertmanagerServer
from gxsim.loader.monitoring_objects import MonitoringObjects
from gxsim.loader.monitoring_programs import ALWAYS_RUNS
from gxsim.loader.prometheus_servers import PrometheusServer
from gxsim.loader.relabelings import META, label_name
from gxsim.model.cluster import Service
from gxsim.model.labels import pattern_of
from gxsim.model.notes import ASSUMED, NO_EFFECT, UNKNOWN
from gxsim.model.prometheus import Alertmanager, ScrapeConfig

_LOCAL = ("localhost", "127.0.0.1")
_OPERATED = "alertmanager-operated"  # the Service that the operator makes for all Alertmanagers of a namespace
_KNOWN_LABELS = tuple(f"{META}{name}" for name in ("namespace", "service_name", "pod_label_"))


def alertmanagers_for(
    objects: MonitoringObjects, sender: PrometheusServer, servers: Sequence[AlertmanagerServer]
) -> tuple[Alertmanager, ...]:
    """The Alertmanagers that *sender* sends to, among *servers* or unknown; what is assumed is noted."""
    if sender.alerting is None:
        near = [server for server in servers if server.namespace == sender.defaults.namespace] or servers
        for server in near:
            objects.note(ASSUMED, f"alerting of {sender.subject}", f"it is taken to send to {server.subject}")
        return tuple(_alertmanager(server, None) for server in near) or (Alertmanager(routing=None),)
    if not sender.alerting:
        reason = "it names no Alertmanager under alerting, so that its alerts are sent nowhere"
        objects.note(NO_EFFECT, f"alerts of {sender.subject}", reason, sender.source, first=True)
    found: dict[AlertmanagerServer | None, Alertmanager] = {}
    for entry in sender.alerting:
        for meant, targets in _meant(objects, sender, entry, servers):
            earlier = found[meant].targets if meant in found else None
            if earlier and targets and earlier.relabelings == targets.relabelings:
                targets = replace(earlier, discoveries=(*earlier.discoveries, *targets.discoveries))
            found[meant] = _alertmanager(meant, targets) if meant else Alertmanager(routing=None)
    return tuple(found.values())


def _alertmanager(server: AlertmanagerServer, targets: ScrapeConfig | None) -> Alertmanager:
    workload = server.program.workload if server.program else None
    return Alertmanager(routing=server.routing, workload=workload, targets=targets if workload else None)


def _meant(
    objects: MonitoringObjects, sender: PrometheusServer, entry: ScrapeConfig, servers: Sequence[AlertmanagerServer]
) -> Iterator[tuple[AlertmanagerServer | None, ScrapeConfig | None]]:
    """Each server that *entry* means, None for an unknown one, and *entry* where the input shows the way there."""
    services = {server: _services(objects, server) for server in servers}
    subject = f"Alertmanager of {sender.subject}"
    if reached := [server for server in servers if _reaches(sender, entry, server, services[server])]:
        yield from ((server, entry) for server in reached)
        return
    namespaces = {namespace for discovery in entry.discoveries for namespace in discovery.namespaces}
    near = [server for server in servers if server.namespace in namespaces] or servers
    hosts = [host for discovery in entry.discoveries for host in map(_host, discovery.targets)]
    names_operated = any(_OPERATED in text for text in (*hosts, *(one.regex for one in entry.relabelings)))
    if unshown := [server for server in near if names_operated or not services[server]]:
        named = [s for s in unshown if s.program and s.program.workload.name in {r.regex for r in entry.relabelings}]
        for server in named or unshown:
            if server.program:
                reason = f"the input lacks the Service that leads there; taken as the pods of {server.subject}"
                objects.note(ASSUMED, subject, reason, entry.source)
            yield server, None
    elif near and entry.discoveries and all(map(_is_in_cluster, hosts)):
        reason = f"it leads to no pod of {near[0].subject}, whose Service is {services[near[0]][0].key}"
        objects.note(NO_EFFECT, subject, reason, entry.source, first=True)
        yield near[0], entry
    else:
        objects.note(UNKNOWN, subject, f"it is not in the input, and is {ALWAYS_RUNS}", entry.source)
        yield None, None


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


def _may_keep(entry: ScrapeConfig, labels: Mapping[str, str]) -> bool:
    """Whether the relabelings of *entry* keep a target, as far as its namespace, Service and pod *labels* decide."""
    for one in entry.relabelings:
        if one.action in ("keep", "drop") and all(name.startswith(_KNOWN_LABELS) for name in one.source_labels):
            value = one.separator.join(labels.get(name, "") for name in one.source_labels)
            if bool(pattern_of(one.regex).fullmatch(value)) != (one.action == "keep"):
                return False
    return True


def _host(target: str) -> str:
    return target.rpartition(":")[0] or target


def _is_in_cluster(host: str) -> bool:
    return host.count(".") <= 1 or ".svc" in host
