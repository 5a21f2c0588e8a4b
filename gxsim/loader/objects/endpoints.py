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

KINDS = {"Endpoints": "", "EndpointSlice": "discovery.k8s.io"}  # kind -> API group
API_SERVERS = ("default", "kubernetes")  # the Service whose endpoints are the API servers
SERVICE_NAME, MANAGED_BY = "kubernetes.io/service-name", "endpointslice.kubernetes.io/managed-by"
MIRRORING = "endpointslicemirroring-controller.k8s.io"
SKIP_MIRROR, LEADER = "endpointslice.kubernetes.io/skip-mirror", "control-plane.alpha.kubernetes.io/leader"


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
        name = metadata.name
    else:
        endpoints = decode_struct(kubernetes.EndpointSlice, obj).endpoints or ()
        ready = [
            endpoint for endpoint in endpoints if endpoint.conditions is None or endpoint.conditions.ready is not False
        ]
        addresses = [_address(tuple(endpoint.addresses or ()), endpoint.target_ref, namespace) for endpoint in ready]
        name = str(labels.get(SERVICE_NAME, ""))  # may have any type in a corrupt export
    copied = labels.get(MANAGED_BY) == MIRRORING
    return ServiceEndpoints((namespace, name), tuple(addresses), copied, is_live=bool(metadata.uid))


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
    by_service = defaultdict[tuple[str, str], list[ServiceEndpoints]](list)
    for endpoints in records:
        by_service[endpoints.service].append(endpoints)
    complete = {endpoints.service[0] for endpoints in records if endpoints.is_live}
    everywhere = any(endpoints.is_live and endpoints.service == API_SERVERS for endpoints in records)
    by_ip: Mapping[str, str] | None = None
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


def _with_addresses(service: Service, records: Collection[ServiceEndpoints], by_ip: Mapping[str, str]) -> Service:
    """Return *service* with its endpoint pods and external addresses. Originals override mirrored slices."""
    if any(not endpoints.mirrored for endpoints in records):
        records = [endpoints for endpoints in records if not endpoints.mirrored]
    names, outside = dict[str, None](), dict[str, None]()
    for address in (address for endpoints in records for address in endpoints.addresses):
        if address.kind == "Pod":
            names[address.key] = None
        elif not address.kind:
            pod_key = next((by_ip[ip] for ip in address.ips if ip in by_ip), None)
            if pod_key is not None:
                names[pod_key] = None
            elif address.ips:
                outside[address.ips[0]] = None
    return replace(service, endpoints=tuple(names), outside_endpoints=tuple(outside))


def _pods_by_ip(pods: Sequence[Pod]) -> dict[str, str]:
    """Map each IP address to the ``namespace/name`` of its pod.

    Host-network pods share the node's address. A static pod wins then, because it never moves.
    """
    by_ip = dict[str, str]()
    for pod in sorted(pods, key=lambda pod: pod.static):
        if pod.phase not in ("Succeeded", "Failed"):
            by_ip |= dict.fromkeys(pod.ips, pod.key)
    return by_ip
