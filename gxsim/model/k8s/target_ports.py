"""Ports of Services that lead to a number which the pods do not declare.

A process may listen on a port that its container does not declare, so that this is never more than a warning.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed

TCP = "TCP"  # the default of a port, and what all probes use
PROBES = ("startupProbe", "readinessProbe", "livenessProbe")


class UndeclaredPort(NamedTuple):
    """The *port* at *position* among those of a Service, and the ports that its pods have *declared* instead."""

    position: int
    port: ServicePort
    declared: tuple[str, ...]

    @property
    def what(self) -> str:
        """What is wrong, to follow the name of the Service."""
        declared = listed(self.declared, 4)
        return f"targets port {port_text(self.port.target_port, self.port.protocol)}, but its pods declare {declared}"


def port_text(number: int | str, protocol: str) -> str:
    """``8080``, or ``8080/UDP`` where the protocol is not the default."""
    return str(number) if protocol == TCP else f"{number}/{protocol}"


def declares(template: PodTemplate, port: ServicePort) -> bool:
    """Whether a container of *template* has the target of *port*, by number or name, with its protocol."""
    ports = (own for container in _containers(template) for own in container.get("ports") or ())
    alike = (own for own in ports if port.target_port in (own.get("containerPort"), own.get("name")))
    return any((own.get("protocol") or TCP) == port.protocol for own in alike)


def undeclared_ports(service: Service, templates: Sequence[PodTemplate]) -> Iterator[UndeclaredPort]:
    """The ports of *service* whose number and protocol none of the *templates* that it selects declares or probes.

    There are none where a container that may serve declares no port at all, nor for a headless Service, whose callers
    connect to the pods themselves.
    """
    if service.headless or service.type == "ExternalName" or not templates or not all(map(_declares_ports, templates)):
        return
    containers = [container for template in templates for container in _containers(template)]
    ports = (port for container in containers for port in container.get("ports") or ())
    declared = {(port.get("containerPort"), port.get("protocol") or TCP) for port in ports}
    numbered = sorted(one for one in declared if isinstance(one[0], int))
    for position, port in enumerate(service.ports):
        number = port.target_port
        if not isinstance(number, int) or (number, port.protocol) in declared:
            continue
        if port.protocol != TCP:
            yield UndeclaredPort(position, port, tuple(f"{own}/{protocol}" for own, protocol in numbered))
        elif not any(_probes(one, number) for one in containers):
            yield UndeclaredPort(position, port, tuple(port_text(*one) for one in numbered))


def _containers(template: PodTemplate) -> list[Mapping[str, Any]]:
    spec = template.manifest.get("spec") or {}
    return [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]


def _declares_ports(template: PodTemplate) -> bool:
    """Whether each container has a port, but for those that only watch the others."""
    with_ports = {container.get("name") for container in _containers(template) if container.get("ports")}
    return bool(with_ports) and all(one.name in with_ports or one.is_observer for one in template.containers)


def _probes(container: Mapping[str, Any], number: int) -> bool:
    probes = (container.get(name) or {} for name in PROBES)
    actions = (probe.get(kind) or {} for probe in probes for kind in ("httpGet", "tcpSocket", "grpc"))
    return any(action.get("port") == number for action in actions)
