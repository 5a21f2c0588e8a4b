"""Validate Services."""

from collections.abc import Collection, Sequence
from typing import Any

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    each_invalid,
    forbidden,
    invalid,
    one_of,
    required,
    required_one_of,
    required_well_formed,
)
from gxsim.kube.apiserver.syntax import (
    ADDRESS_TEXT,
    NETWORK_TEXT,
    dns_label,
    dns_subdomain,
    is_ip_address,
    parse_cidr,
    port_number,
)
from gxsim.kube.apiserver.validation.containers import PROTOCOLS, target_port_violations
from gxsim.kube.apiserver.validation.metadata import label_violations

_TYPES = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
_TRAFFIC = ("Cluster", "Local")
_FAMILIES = ("IPv4", "IPv6")
_MAX_AFFINITY_S = 86_400


def service_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of a Service that do not depend on API server flags."""
    spec = obj.get("spec") or {}
    kind, ports = spec.get("type"), spec.get("ports") or []
    headless = spec.get("clusterIP") == "None"
    if not ports and not headless and kind != "ExternalName":
        yield required("spec.ports")
    if kind == "ExternalName":
        yield from _external_name_violations(spec)
    yield from _port_violations(ports, str(kind))
    yield from label_violations("spec.selector", spec.get("selector"))
    yield from _affinity_violations(spec)
    yield from required_one_of("spec.type", kind, _TYPES)
    yield from _address_violations(spec)
    yield from _traffic_violations(spec)
    yield from _balancer_violations(spec)


def service_configuration_violations(
    obj: Object, families: Sequence[str] | None, node_ports: tuple[int, int] | None
) -> FieldErrors:
    """Yield the errors of a Service outside the cluster's IP *families* or *node_ports* range."""
    spec = obj.get("spec") or {}
    if families is not None:
        policy = spec.get("ipFamilyPolicy")
        if policy == "RequireDualStack" and len(families) < 2:
            detail = "this cluster is not configured for dual-stack services"
            yield invalid("spec.ipFamilyPolicy", policy, detail)
        for index, family in enumerate(spec.get("ipFamilies") or ()):
            if family in _FAMILIES and family not in families:
                yield invalid(f"spec.ipFamilies[{index}]", family, "not configured on this cluster")
    if node_ports is None or spec.get("type") == "ClusterIP":
        return
    first, last = node_ports
    for index, port in enumerate(spec.get("ports") or ()):
        node_port = port.get("nodePort") or 0
        if node_port and not first <= node_port <= last:
            detail = f"provided port is not in the valid range. The range of valid ports is {first}-{last}"
            yield invalid(f"spec.ports[{index}].nodePort", node_port, detail)


def taken_node_port_violations(obj: Object, taken: Collection[int]) -> FieldErrors:
    """Yield an error for each node port of a new Service that is already *taken*, in any protocol.

    Source: initNodePorts in kubernetes pkg/registry/core/service/storage/alloc.go.
    """
    for index, port in enumerate(obj["spec"].get("ports") or ()):
        if port.get("nodePort") in taken:
            yield invalid(f"spec.ports[{index}].nodePort", port["nodePort"], "provided port is already allocated")


def _external_name_violations(spec: Object) -> FieldErrors:
    reported_names = {"clusterIP": "clusterIPs", "ipFamilies": "ipFamilies", "ipFamilyPolicy": "ipFamilyPolicy"}
    for field, named_as in reported_names.items():
        if spec.get(field):
            yield forbidden(f"spec.{named_as}", "may not be set for ExternalName services")
    name = (spec.get("externalName") or "").removesuffix(".")
    yield from required_well_formed("spec.externalName", name, dns_subdomain)


def _port_violations(ports: Sequence[Object], kind: str) -> FieldErrors:
    """Yield the errors of a Service's *ports*. *kind* is the Service's type, such as ``ClusterIP``."""
    names: set[str] = set()
    for index, port in enumerate(ports):
        path, name, number = f"spec.ports[{index}]", port.get("name"), port.get("port") or 0
        if not name and len(ports) > 1:
            yield required(f"{path}.name")
        elif name:
            yield from each_invalid(f"{path}.name", name, dns_label(name))
            if name in names:
                yield duplicate(f"{path}.name", name)
            names.add(name)
        yield from each_invalid(f"{path}.port", number, port_number(number))
        yield from required_one_of(f"{path}.protocol", port.get("protocol"), PROTOCOLS)
        yield from target_port_violations(f"{path}.targetPort", port.get("targetPort"))
        node_port = port.get("nodePort") or 0
        if node_port and kind == "ClusterIP":
            yield forbidden(f"{path}.nodePort", "may not be used when `type` is 'ClusterIP'")
    yield from _repeated_port_violations(ports)


def _repeated_port_violations(ports: Sequence[Object]) -> FieldErrors:
    service_ports: set[tuple[Any, Any]] = set()
    node_ports: set[tuple[Any, Any]] = set()
    for index, port in enumerate(ports):
        service_port = (port.get("protocol"), port.get("port"))
        if service_port in service_ports:
            yield duplicate(f"spec.ports[{index}]", {"protocol": service_port[0], "port": service_port[1]})
        service_ports.add(service_port)
        node_port = (port.get("protocol"), port.get("nodePort"))
        if node_port[1] and node_port in node_ports:
            yield duplicate(f"spec.ports[{index}].nodePort", node_port[1])
        node_ports.add(node_port)


def _affinity_violations(spec: Object) -> FieldErrors:
    """Yield the errors of a Service's session affinity."""
    affinity, config = spec.get("sessionAffinity"), spec.get("sessionAffinityConfig")
    yield from required_one_of("spec.sessionAffinity", affinity, ("ClientIP", "None"))
    if affinity == "None" and config is not None:
        detail = "must not be set when session affinity is None"
        yield forbidden("spec.sessionAffinityConfig", detail)
    if affinity == "ClientIP":
        seconds = ((config or {}).get("clientIP") or {}).get("timeoutSeconds")
        if seconds is None:
            detail = "when session affinity type is ClientIP"
            yield required("spec.sessionAffinityConfig", detail)
        elif not 0 < seconds <= _MAX_AFFINITY_S:
            detail = f"must be greater than 0 and less than {_MAX_AFFINITY_S}"
            yield invalid("spec.sessionAffinityConfig.clientIP.timeoutSeconds", seconds, detail)


def _address_violations(spec: Object) -> FieldErrors:
    """Yield the errors of a Service's cluster IP, external IPs and IP families."""
    kind, address = spec.get("type"), spec.get("clusterIP")
    if address == "None" and kind in ("LoadBalancer", "NodePort"):
        yield invalid("spec.clusterIPs[0]", "None", f"may not be set to 'None' for {kind} services")
    elif address and address != "None" and not is_ip_address(address):
        yield invalid("spec.clusterIPs[0]", address, ADDRESS_TEXT)
    for index, external in enumerate(spec.get("externalIPs") or ()):
        if not is_ip_address(external):
            yield invalid(f"spec.externalIPs[{index}]", external, ADDRESS_TEXT)
    policy = spec.get("ipFamilyPolicy")
    yield from one_of("spec.ipFamilyPolicy", policy, ("SingleStack", "PreferDualStack", "RequireDualStack"))
    for index, family in enumerate(spec.get("ipFamilies") or ()):
        yield from one_of(f"spec.ipFamilies[{index}]", family, _FAMILIES)


def _traffic_violations(spec: Object) -> FieldErrors:
    """Yield the errors of a Service's traffic policies and ``healthCheckNodePort``."""
    external, internal = spec.get("externalTrafficPolicy"), spec.get("internalTrafficPolicy")
    exposed = spec.get("type") in ("NodePort", "LoadBalancer") or spec.get("externalIPs")
    if external is not None and not exposed:
        detail = "may only be set for externally-accessible services"
        yield invalid("spec.externalTrafficPolicy", external, detail)
    else:
        yield from one_of("spec.externalTrafficPolicy", external, _TRAFFIC)
    yield from one_of("spec.internalTrafficPolicy", internal, _TRAFFIC)
    if spec.get("healthCheckNodePort") and not (spec.get("type") == "LoadBalancer" and external == "Local"):
        detail = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
        yield invalid("spec.healthCheckNodePort", spec["healthCheckNodePort"], detail)


def _balancer_violations(spec: Object) -> FieldErrors:
    """Yield the errors of the fields that only a Service of type LoadBalancer may set."""
    balanced = spec.get("type") == "LoadBalancer"
    for field in ("loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"):
        if spec.get(field) is not None and not balanced:
            yield forbidden(f"spec.{field}", "may only be used when `type` is 'LoadBalancer'")
    for index, source in enumerate(spec.get("loadBalancerSourceRanges") or ()):
        if balanced and parse_cidr(source.strip()) is None:
            yield invalid(f"spec.loadBalancerSourceRanges[{index}]", source, NETWORK_TEXT)
