"""Check NetworkPolicy verdicts, and the pods behind each Service port.

The recordings are of kube-network-policies, the EndpointSlice controller and kube-proxy.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Annotated, Literal

import numpy as np
from msgspec import Meta, Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    DecodableObject,
    RecordingFamily,
    RecordingFormat,
    StoredObject,
    check_equal,
)
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import external_peer, input_pod_peer, pod_peer
from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.state import ENDPOINT_READY, ENDPOINT_SERVING, ENDPOINT_TERMINATING, NO_ENDPOINT, ClusterState
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.network_policy import EGRESS, INGRESS
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.traffic.topology.kube_proxy import EndpointSlices, usable_endpoints

Port = Annotated[int, Meta(ge=1, le=65_535, description="a port from 1 to 65535")]
Query = tuple[str, str, Port, Literal["TCP", "UDP", "SCTP"], bool, bool, bool]


class _PolicyRecording(Struct):
    objects: list[DecodableObject]
    queries: list[Query]
    externals: list[str] = []


def _check_policies(recording: _PolicyRecording) -> Iterator[ConformanceCheck]:
    """Yield a check for each query: the ingress verdict, the egress verdict, and the cell of the combined matrix."""
    cluster = build_cluster((Document(dict(obj), "objects") for obj in recording.objects), strict=True)
    policies = get_network_policies(cluster)
    ends = {pod.key: input_pod_peer(pod) for pod in cluster.pods} | {
        ip: external_peer(ip) for ip in recording.externals
    }
    rows = {name: row for row, name in enumerate(ends)}
    table, answers = policies.port_matrix([*ends.values()], [*ends.values()])
    by_pair = {}
    for source, target, port, protocol, *recorded in recording.queries:
        if (source, target) not in by_pair:
            if unknown := sorted({source, target} - ends.keys()):
                raise ScenarioError("queries", f"{unknown[0]} is neither a pod of objects nor one of externals")
            sides = (policies.open_ports(ends[source], ends[target], side) for side in (INGRESS, EGRESS))
            by_pair[source, target] = *sides, answers[table[rows[source], rows[target]]]
        actual = [ports.allow(port, protocol) for ports in by_pair[source, target]]
        detail = "" if actual == recorded else f"ingress, egress, allowed: {actual}, recorded {recorded}"
        yield ConformanceCheck(f"{source} to {target} {protocol} {port}", not detail, detail)


class _Port(Struct):
    port: Port
    protocol: str
    endpoints: list[tuple[str, str, int, bool, bool, bool]]  # pod, address, port, ready, serving, terminating
    targets: list[str]


class _Service(Struct):
    service: str
    ports: list[_Port]


class _EndpointRecording(Struct):
    objects: list[StoredObject]
    services: list[_Service]


def _check_endpoints(recording: _EndpointRecording) -> Iterator[ConformanceCheck]:
    """Yield two checks per Service port: its endpoints with their conditions, and those that kube-proxy uses.

    Pods whose Node is gone are not compared, because ``gxsim snapshot`` omits them and no run starts with one.
    """
    given = assemble_cluster(recording.objects)
    nodes = {"", *(node.name for node in given.nodes)}
    orphans = {pod.key for pod in given.pods if pod.node_name not in nodes}
    state = ClusterState(replace(given, pods=tuple(pod for pod in given.pods if pod.key not in orphans)))
    initialize_state(state, Framework(state), schedules=False)
    EndpointSlice(state).reconcile(state, 0.0)
    ports = {
        (service.key, port.port, port.protocol): (service, port)
        for service in state.cluster.services
        for port in service.ports
    }
    for recorded in recording.services:
        for port in recorded.ports:
            name = f"{recorded.service} {port.protocol} {port.port}"
            if (key := (recorded.service, port.port, port.protocol)) not in ports:
                raise ScenarioError("services", f"{name} is not a port of any Service in objects")
            endpoints = sorted(_endpoints(state, *ports[key]))
            listed = sorted((row[0], *row[2:]) for row in port.endpoints if row[0] not in orphans)
            yield check_equal(f"endpoints of {name}", endpoints, listed)
            if not ports[key][0].headless:
                yield check_equal(f"targets of {name}", _proxy_targets(endpoints), sorted(set(port.targets) - orphans))


def _endpoints(state: ClusterState, service: Service, port: ServicePort) -> Iterator[tuple[str, int, bool, bool, bool]]:
    """Yield (pod, port, ready, serving, terminating) for each endpoint of the Service *port*."""
    for pod, endpoint in enumerate(state.pod_endpoint.tolist()):
        number = pod_peer(state, pod).resolve_target_port(port)
        if endpoint != NO_ENDPOINT and number and service.reaches(state.template_of(pod)):
            ready = endpoint == ENDPOINT_READY or service.publish_not_ready_addresses
            serving = endpoint in (ENDPOINT_READY, ENDPOINT_SERVING)
            yield state.pod_key(pod), number, ready, serving, endpoint in (ENDPOINT_SERVING, ENDPOINT_TERMINATING)


def _proxy_targets(endpoints: list[tuple[str, int, bool, bool, bool]]) -> list[str]:
    """Return the pods among *endpoints* that kube-proxy sends connections to."""
    ready, serving, terminating = (np.array([[row[column] for row in endpoints]], bool) for column in (2, 3, 4))
    used = usable_endpoints(
        EndpointSlices(ready=ready, terminating=serving & terminating & ~ready, node=np.zeros(ready.shape, int))
    )
    return [row[0] for row, is_used in zip(endpoints, used[0].tolist(), strict=True) if is_used]


_FORMS = (
    RecordingFormat.mapping(_PolicyRecording, _check_policies, "objects", "queries"),
    RecordingFormat.mapping(_EndpointRecording, _check_endpoints, "objects", "services"),
)
FAMILY = RecordingFamily(name="network policy", bound=1.0, forms=_FORMS)
