"""Find the pods of selectorless Services from their Endpoints and EndpointSlices."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from msgspec import Struct

from gxsim.kube.decode import structs as kubernetes
from gxsim.kube.decode.structs import decode_struct
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import Pod
from gxsim.util.grouping import group_by

KINDS = {"Endpoints": "", "EndpointSlice": "discovery.k8s.io"}  # kind -> API group
API_SERVERS = ("default", "kubernetes")  # the Service whose endpoints are the API servers
SERVICE_NAME, MANAGED_BY = "kubernetes.io/service-name", "endpointslice.kubernetes.io/managed-by"
MIRRORING = "endpointslicemirroring-controller.k8s.io"
SKIP_MIRROR, LEADER = "endpointslice.kubernetes.io/skip-mirror", "control-plane.alpha.kubernetes.io/leader"
PodsByIp = Mapping[str, Sequence[Pod]]


class EndpointAddress(Struct, frozen=True):
    """One ready endpoint: its IP addresses and, if it has a targetRef, the target's kind and ``namespace/name``."""

    ips: tuple[str, ...]
    kind: str = ""
    key: str = ""


class ServiceEndpoints(Struct, frozen=True):
    """The ready endpoints of one Endpoints object or EndpointSlice.

    ``mirrored`` marks a slice that was mirrored from Endpoints. ``is_live`` means that an API server returned it.
    """

    service: tuple[str, str]
    addresses: tuple[EndpointAddress, ...]
    mirrored: bool
    is_live: bool
    ports: tuple[int, ...] = ()


def parse_endpoints(obj: Mapping[str, Any]) -> ServiceEndpoints | None:
    """Convert an Endpoints object or EndpointSlice. Return None for other kinds and for objects that proxies ignore.

    Endpoints count only if they would be mirrored to EndpointSlices (shouldMirror in kubernetes
    pkg/controller/endpointslicemirroring/endpointslicemirroring_controller.go).
    """
    group = str(obj.get("apiVersion")).rpartition("/")[0]
    if KINDS.get(obj["kind"]) != group:
        return None
    metadata = decode_struct(kubernetes.ObjectMeta, obj["metadata"])
    namespace, labels = metadata.namespace, metadata.labels or {}
    if obj["kind"] == "Endpoints":
        if labels.get(SKIP_MIRROR) == "true" or LEADER in (metadata.annotations or {}):
            return None
        subsets = decode_struct(kubernetes.Endpoints, obj).subsets or ()
        addresses = [
            _address((address.ip,), address.target_ref, namespace)
            for part in subsets
            for address in part.addresses or ()
        ]
        name, ports = metadata.name, [port for part in subsets for port in part.ports or ()]
    else:
        decoded = decode_struct(kubernetes.EndpointSlice, obj)
        endpoints, ports = decoded.endpoints or (), decoded.ports or []
        ready = [
            endpoint for endpoint in endpoints if endpoint.conditions is None or endpoint.conditions.ready is not False
        ]
        addresses = [_address(tuple(endpoint.addresses or ()), endpoint.target_ref, namespace) for endpoint in ready]
        name = str(labels.get(SERVICE_NAME, ""))  # may have any type in a corrupt export
    copied = labels.get(MANAGED_BY) == MIRRORING
    numbers = tuple(port.port for port in ports if port.port)
    return ServiceEndpoints((namespace, name), tuple(addresses), copied, is_live=bool(metadata.uid), ports=numbers)


def _address(ips: tuple[str, ...], target: kubernetes.TargetReference | None, namespace: str) -> EndpointAddress:
    if target is None or not target.name:
        return EndpointAddress(ips)
    return EndpointAddress(ips, target.kind or "Pod", f"{target.namespace or namespace}/{target.name}")


def with_endpoints(
    services: Iterable[Service], records: Sequence[ServiceEndpoints], pods: Sequence[Pod]
) -> Iterator[Service]:
    """Yield *services*, with the pods and external addresses from *records* set on those without a selector.

    If a namespace's endpoints were exported, a Service without a record there has no endpoints. A selector overrides
    any record, because its controller rewrites them (syncService in kubernetes
    pkg/controller/endpointslice/endpointslice_controller.go).
    """
    by_service = group_by(records, lambda endpoints: endpoints.service)
    complete = {endpoints.service[0] for endpoints in records if endpoints.is_live}
    everywhere = any(endpoints.is_live and endpoints.service == API_SERVERS for endpoints in records)
    by_ip: PodsByIp | None = None
    for service in services:
        key = (service.namespace, service.name)
        if service.selector is not None:
            yield service
        elif service.type == "ExternalName" or key == API_SERVERS:
            yield replace(service, endpoints=())
        elif key in by_service:
            by_ip = _pods_by_ip(pods) if by_ip is None else by_ip
            yield _with_addresses(service, by_service[key], by_ip)
        else:
            yield replace(service, endpoints=()) if everywhere or service.namespace in complete else service


def api_server_addresses(records: Iterable[ServiceEndpoints]) -> tuple[str, ...]:
    """Return the IP addresses that the API servers publish as endpoints of ``default/kubernetes``."""
    servers = (endpoints for endpoints in records if endpoints.service == API_SERVERS)
    addresses = (address for endpoints in servers for address in endpoints.addresses)
    return tuple(dict.fromkeys(ip for address in addresses for ip in address.ips))


def _with_addresses(service: Service, records: Collection[ServiceEndpoints], by_ip: PodsByIp) -> Service:
    """Return *service* with its endpoint pods and external addresses. Originals override mirrored slices."""
    if any(not endpoints.mirrored for endpoints in records):
        records = [endpoints for endpoints in records if not endpoints.mirrored]
    listed = [port for endpoints in records for port in endpoints.ports]
    ports: Collection[int | str] = listed or [port.target_port for port in service.ports]
    names, outside = dict[str, None](), dict[str, str]()  # with the node that has each outside address, or ""
    for address in (address for endpoints in records for address in endpoints.addresses):
        if address.kind == "Pod":
            names[address.key] = None
        elif not address.kind and address.ips:
            pods = [pod for ip in address.ips for pod in by_ip.get(ip, ())]
            if listener := _find_listener(pods, ports):
                names[listener.key] = None
            else:
                outside[address.ips[0]] = pods[0].node_name if pods else ""
    nodes = tuple(dict.fromkeys(outside.values())) if not names and all(outside.values()) else ()
    return replace(service, endpoints=tuple(names), outside_endpoints=tuple(outside), endpoint_nodes=nodes)


def _find_listener(pods: Sequence[Pod], ports: Collection[int | str]) -> Pod | None:
    """Return the one of *pods*, which share an address, that listens on one of *ports*.

    Host-network pods share the node's address with its daemons, so they must declare the port.
    """
    for pod in reversed(pods):
        if not pod.template.host_network or any(map(pod.template.container_with_port, ports)):
            return pod
    return None


def _pods_by_ip(pods: Sequence[Pod]) -> PodsByIp:
    """Map each IP address to the pods that have it and have not finished."""
    by_ip = defaultdict[str, list[Pod]](list)
    for pod in pods:
        for ip in pod.ips if pod.phase not in ("Succeeded", "Failed") else ():
            by_ip[ip].append(pod)
    return by_ip
