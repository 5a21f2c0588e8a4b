"""Ports of Services that lead to a number which the pods do not declare.

A process may listen on a port that its container does not declare, so that this is never more than a warning.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.model.cluster import Service, ServicePort
from gxsim.model.pod import PodTemplate
from gxsim.units import listed

PROBES = ("startupProbe", "readinessProbe", "livenessProbe")


class UndeclaredPort(NamedTuple):
    """The *port* at *position* among those of a Service, and the numbers that its pods have *declared* instead."""

    position: int
    port: ServicePort
    declared: tuple[int, ...]

    @property
    def what(self) -> str:
        """What is wrong, to follow the name of the Service."""
        return f"sends to port {self.port.target_port}, and its pods declare {listed(list(map(str, self.declared)), 4)}"


def undeclared_ports(service: Service, templates: Sequence[PodTemplate]) -> Iterator[UndeclaredPort]:
    """The ports of *service* whose number none of the *templates* that it selects declares or probes.

    There are none where a container that may serve declares no port at all, nor for a headless Service, whose callers
    connect to the pods themselves.
    """
    if service.headless or service.type == "ExternalName" or not templates or not all(map(_declares_ports, templates)):
        return
    containers = [container for template in templates for container in _containers(template)]
    declared = {port.get("containerPort") for container in containers for port in container.get("ports") or ()}
    numbers = tuple(sorted(number for number in declared if isinstance(number, int)))
    for position, port in enumerate(service.ports):
        number = port.target_port
        if isinstance(number, int) and number not in declared and not any(_probes(one, number) for one in containers):
            yield UndeclaredPort(position, port, numbers)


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
