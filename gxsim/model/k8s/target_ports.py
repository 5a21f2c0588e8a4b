"""Find Service ports whose target port the pods do not declare.

A process can listen on an undeclared port, so this is only ever a warning.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed, plural

TCP = "TCP"  # the default protocol, and that of all probes
PROBES = ("startupProbe", "readinessProbe", "livenessProbe")


class UndeclaredPort(NamedTuple):
    """The Service ``port`` at index ``position``, and the ports that its pods have ``declared`` instead."""

    position: int
    port: ServicePort
    declared: tuple[str, ...]

    @property
    def problem(self) -> str:
        """The problem, worded to follow the Service's name."""
        return next(describe_undeclared_ports([self]))


def describe_undeclared_ports(ports: Iterable[UndeclaredPort]) -> Iterator[str]:
    """Word the problem of the *ports* of one Service, to follow its name. Ports with the same problem share a text."""
    targets: dict[tuple[str, ...], list[str]] = {}
    for entry in ports:
        targets.setdefault(entry.declared, []).append(format_port(entry.port.target_port, entry.port.protocol))
    for declared, numbers in targets.items():
        noun = plural(len(numbers), "port", "ports")
        yield f"targets {noun} {listed(numbers, len(numbers))}, but its pods declare {listed(declared, 4)}"


def format_port(number: int | str, protocol: str) -> str:
    """Format a port as ``8080``, or as ``8080/UDP`` if the protocol is not TCP."""
    return str(number) if protocol == TCP else f"{number}/{protocol}"


def has_target_port(template: PodTemplate, port: ServicePort) -> bool:
    """Return True if a container of *template* declares the target of *port*, by number or name, with its protocol."""
    ports = (entry for container in _containers(template) for entry in container.get("ports") or ())
    matching = (entry for entry in ports if port.target_port in (entry.get("containerPort"), entry.get("name")))
    return any((entry.get("protocol") or TCP) == port.protocol for entry in matching)


def find_undeclared_ports(service: Service, templates: Sequence[PodTemplate]) -> Iterator[UndeclaredPort]:
    """Yield the numeric target ports of *service* that none of its selected *templates* declares or probes.

    Nothing is yielded if a serving container declares no ports at all, or for a headless Service, whose clients connect
    to the pods directly.
    """
    if service.headless or service.type == "ExternalName" or not templates or not all(map(declares_ports, templates)):
        return
    containers = [container for template in templates for container in _containers(template)]
    ports = (port for container in containers for port in container.get("ports") or ())
    declared = {(port.get("containerPort"), port.get("protocol") or TCP) for port in ports}
    numbered = sorted(entry for entry in declared if isinstance(entry[0], int))
    for position, port in enumerate(service.ports):
        number = port.target_port
        if not isinstance(number, int) or (number, port.protocol) in declared:
            continue
        if port.protocol != TCP:
            texts = tuple(f"{declared_number}/{protocol}" for declared_number, protocol in numbered)
            yield UndeclaredPort(position, port, texts)
        elif not any(_has_probe_on(container, number) for container in containers):
            yield UndeclaredPort(position, port, tuple(format_port(*entry) for entry in numbered))


def _containers(template: PodTemplate) -> list[Mapping[str, Any]]:
    spec = template.manifest.get("spec") or {}
    return [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]


def declares_ports(template: PodTemplate) -> bool:
    """Return True if every container declares a port, except for sidecars that only observe."""
    with_ports = {container.get("name") for container in _containers(template) if container.get("ports")}
    return bool(with_ports) and all(
        container.name in with_ports or container.is_observer for container in template.containers
    )


def _has_probe_on(container: Mapping[str, Any], number: int) -> bool:
    probes = (container.get(name) or {} for name in PROBES)
    actions = (probe.get(kind) or {} for probe in probes for kind in ("httpGet", "tcpSocket", "grpc"))
    return any(action.get("port") == number for action in actions)
