"""Compute the open ports between network peers: for one pair, through a Service, or for all pairs at once."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property, reduce
from itertools import product
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.inputs.connectivity.peers import ConnectionPeer, ConnectionPeers
from gxsim.kube.apiserver.syntax import is_ip_address
from gxsim.kube.netpol.connections import NetworkPolicies, OpenPorts, PortSet
from gxsim.kube.netpol.peers import DEFAULT_DNS_PEER, NetworkPeer, external_peer
from gxsim.kube.netpol.ranges import NO_PORTS
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.network_policy import ADMIN, NAMESPACED
from gxsim.simulation.dependencies.build import DNS_SERVICES
from gxsim.simulation.dependencies.graph import NODE, Vertex, service_vertex
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.util.grouping import group_by

CLOSED = OpenPorts(NO_PORTS, NO_PORTS)
DNS_PORT = ServicePort(name="dns", port=53, target_port=53, protocol="UDP")
Codes = NDArray[np.int32]


class PortMatrix(NamedTuple):
    """The open ports of many pairs. ``codes`` has shape (sources, targets), and holds indices into ``ports``."""

    codes: Codes
    ports: list[OpenPorts]

    def where(self, asked: PortSet, *, certain: bool = False) -> NDArray[np.bool_]:
        """Return a (sources, targets) mask of the pairs for which any of the ports *asked* may be open.

        With *certain*, the port must certainly be open.
        """
        is_open = [bool(asked & (ports.certain if certain else ports.possible)) for ports in self.ports]
        return np.array(is_open, bool)[self.codes]


def combine_pods(answers: Iterable[OpenPorts]) -> OpenPorts:
    """Combine results for several pods: a port is certain if it is in all of them, and possible if it is in any."""
    return reduce(lambda left, right: OpenPorts(left.certain & right.certain, left.possible | right.possible), answers)


def _combine_routes(answers: Iterable[OpenPorts]) -> OpenPorts:
    """Combine results for alternative routes: a port is open if it is in any of them."""
    routes = list(answers)
    return OpenPorts(
        PortSet.union(route.certain for route in routes), PortSet.union(route.possible for route in routes)
    )


def pod_port_matrix(
    policies: NetworkPolicies, sources: Sequence[ConnectionPeer], targets: Sequence[ConnectionPeer]
) -> PortMatrix:
    """Compute the pod ports of *targets* that are open to *sources*. A port is certain only if it is for all pods."""
    codes, ports = policies.port_matrix(*([end for party in side for end in party.ends] for side in (sources, targets)))
    numbers = {open_ports: number for number, open_ports in enumerate(ports)}
    codes = _merge_rows(_merge_rows(codes, sources, numbers).T, targets, numbers).T
    return PortMatrix(codes, list(numbers))


def _merge_rows(codes: Codes, parties: Sequence[ConnectionPeer], numbers: dict[OpenPorts, int]) -> Codes:
    """Reduce *codes* from one row per representative pod to one row for each of *parties*, as ``combine_pods`` does.

    *numbers* maps each OpenPorts value to its code, and receives the new combinations.
    """
    if len(codes) == len(parties):
        return codes
    counts = np.array([len(party.ends) for party in parties])
    firsts, ports = np.cumsum(counts) - counts, list(numbers)
    joined = codes[firsts]
    for row in np.flatnonzero(counts > 1).tolist():
        party_rows = codes[firsts[row] : firsts[row] + counts[row]]
        differing = np.flatnonzero((party_rows != party_rows[0]).any(axis=0))
        distinct, inverse = np.unique(party_rows[:, differing], axis=1, return_inverse=True)
        answers = [combine_pods(ports[code] for code in set(column)) for column in distinct.T.tolist()]
        joined[row, differing] = np.array([numbers.setdefault(answer, len(numbers)) for answer in answers])[
            inverse.ravel()
        ]
    return joined


def uniform_blocks(codes: NDArray[np.integer]) -> Iterator[tuple[list[int], list[int], int]]:
    """Group the cells of the matrix *codes* into few (rows, columns, code) sets whose cells all have that code.

    Negative cells are skipped. The rows and columns need not be adjacent.
    """
    equal_rows = group_by(np.flatnonzero((codes >= 0).any(axis=1)).tolist(), lambda row: codes[row].tobytes())
    blocks = defaultdict[tuple[bytes, int], list[int]](list)
    for rows in equal_rows.values():
        row_codes = codes[rows[0]]
        for code in np.unique(row_codes[row_codes >= 0]).tolist():
            blocks[np.flatnonzero(row_codes == code).tobytes(), code] += rows
    for (columns, code), rows in blocks.items():
        yield sorted(rows), np.frombuffer(columns, np.intp).tolist(), code


def is_proxied(party: ConnectionPeer) -> bool:
    """Return True if *party* is a Service that maps its ports to targetPorts: it has ports and is not headless."""
    return bool(party.service and party.service.ports and not party.service.headless)


class ExposedPort(NamedTuple):
    """A *port* of a NodePort or LoadBalancer *service*, and the *nodes* whose addresses its pods admit."""

    service: Service
    port: ServicePort
    nodes: tuple[ConnectionPeer, ...]


class ConnectionEvaluator:
    """Evaluates connections between the *parties* of one cluster."""

    def __init__(self, parties: ConnectionPeers):
        self.parties, self.policies = parties, parties.policies

    def between(self, source: ConnectionPeer, target: ConnectionPeer) -> OpenPorts:
        """Return the ports of *target* that are open to *source*: Service ports for a Service, otherwise pod ports.

        An external host can also enter through the nodes, if a Service exposes *target* there.
        """
        if target.service and is_proxied(target):
            return _combine_routes(self._at_service_port(source, target, port) for port in target.service.ports)
        direct = self._between_ends(source.ends, target.ends)
        entrances = self.entrances(target) if source.is_outside else []
        numbers = (
            (end.resolve_target_port(entrance.port), entrance.port.protocol)
            for entrance in entrances
            for end in target.ends
        )
        through = PortSet.union(PortSet.of(protocol, number) for number, protocol in numbers if number)
        return _combine_routes([direct, OpenPorts(through, through)])

    def matrix(self, sources: Sequence[ConnectionPeer], targets: Sequence[ConnectionPeer]) -> PortMatrix:
        """Compute the open ports of all pairs like ``pod_port_matrix``, also through Services and exposed ports."""
        codes, ports = pod_port_matrix(self.policies, sources, targets)
        numbers = {open_ports: number for number, open_ports in enumerate(ports)}
        rows = [row for row, source in enumerate(sources) if source.is_outside]
        columns = [column for column, target in enumerate(targets) if is_proxied(target)]
        exposed = [column for column, target in enumerate(targets) if rows and self.entrances(target)]
        for row, column in (*product(rows, exposed), *product(range(len(sources)), columns)):
            codes[row, column] = numbers.setdefault(self.between(sources[row], targets[column]), len(numbers))
        return PortMatrix(codes, list(numbers))

    def entrances(self, target: ConnectionPeer) -> list[ExposedPort]:
        """List the Service ports through which external hosts reach *target* with a node address that it admits.

        kube-proxy replaces the source address with the node's, unless externalTrafficPolicy is Local
        (kubernetes.io/docs/tutorials/services/source-ip).
        """
        services = [target.service] if target.service else self._exposing.get(target.vertex, [])
        candidates = (
            ExposedPort(service, port, tuple(node for node in self._nodes if self._is_admitted(node, target, port)[0]))
            for service in filter(self.masquerades_clients, services)
            for port in service.ports
        )
        return [entrance for entrance in candidates if entrance.nodes]

    def masquerades_clients(self, service: Service) -> bool:
        """Return True if external connections to *service* arrive with a node's address, and the input has those."""
        return service.type in EXPOSED and service.external_traffic_policy != "Local" and bool(self._nodes)

    @cached_property
    def dns(self) -> ConnectionPeer:
        """The cluster DNS Service, or the usual kube-dns if the input has none with pods."""
        known = (self.parties.services.get(service_vertex(key)) for key in DNS_SERVICES)
        usual = Service(namespace="kube-system", name="kube-dns", ports=(DNS_PORT,))
        return next(
            (service for service in known if service and service.ends),
            ConnectionPeer(service_vertex(usual.key), (DEFAULT_DNS_PEER,), usual),
        )

    @property
    def is_dns_assumed(self) -> bool:
        """Whether the input lacks the DNS pods."""
        return self.dns.ends[0] is DEFAULT_DNS_PEER

    def dns_denied(self, sources: Sequence[ConnectionPeer]) -> NDArray[np.bool_]:
        """Return a mask of the *sources* that use the cluster DNS and whose UDP lookups are all denied."""
        ports = (port for port in self.dns.service.ports if port.protocol == "UDP") if self.dns.service else ()
        number = next(
            (self.dns.ends[0].resolve_target_port(port) for port in ports if port.port == DNS_PORT.port), None
        )
        asked = PortSet.of("UDP", number or DNS_PORT.port)
        arrives = pod_port_matrix(self.policies, sources, [self.dns]).where(asked)[:, 0]
        return ~arrives & np.array([self.parties.uses_cluster_dns(source) for source in sources], bool)

    def is_isolated(self, party: ConnectionPeer, side: str) -> bool:
        """Return True if a policy restricts the ingress or egress (*side*) of every pod of *party*."""
        return all(self._is_isolated(end, side) for end in party.ends)

    def _is_isolated(self, end: NetworkPeer, side: str) -> bool:
        """Return True if a policy restricts the ingress or egress (*side*) of the pod *end*.

        An allow-all NetworkPolicy overrides the others and the Baseline tier.
        """
        policies = self.policies.selecting(end, side)
        has_allow_all = any(policy.tier == NAMESPACED and not policy.restricts(side) for policy in policies)
        return any(policy.restricts(side) and (policy.tier == ADMIN or not has_allow_all) for policy in policies)

    @cached_property
    def _nodes(self) -> list[ConnectionPeer]:
        """The nodes that have an address, as the pods of other nodes see them."""
        addresses = ((node, next(filter(is_ip_address, node.addresses), "")) for node in self.parties.state.nodes)
        return [
            ConnectionPeer(Vertex(NODE, "", node.name), (external_peer(address),))
            for node, address in addresses
            if address
        ]

    @cached_property
    def _exposing(self) -> dict[Vertex, list[Service]]:
        """The Services, by workload that they select, that replace external clients' addresses with a node's (SNAT)."""
        services = defaultdict(list)
        for service in filter(self.masquerades_clients, self.parties.state.cluster.services):
            for workload in self.parties.backends(service_vertex(service.key)):
                services[workload.vertex].append(service)
        return services

    def _between_ends(self, sources: Sequence[NetworkPeer], targets: Sequence[NetworkPeer]) -> OpenPorts:
        return combine_pods(self.policies.open_ports(*pair) for pair in product(sources, targets))

    def _is_admitted(self, source: ConnectionPeer, target: ConnectionPeer, port: ServicePort) -> tuple[bool, bool]:
        """Return (certainly, possibly) for whether the pods of *target* admit a connection to the Service *port*."""
        numbers = [(end, number) for end in target.ends if (number := end.resolve_target_port(port))]
        answers = [(self._between_ends(source.ends, [end]), number) for end, number in numbers]
        is_certain = bool(answers) and all(ports.certain.has(number, port.protocol) for ports, number in answers)
        return is_certain, any(ports.possible.has(number, port.protocol) for ports, number in answers)

    def _at_service_port(self, source: ConnectionPeer, target: ConnectionPeer, port: ServicePort) -> OpenPorts:
        """Evaluate one Service *port* for *source*. An external host may also enter through the nodes."""
        is_certain, is_possible = self._is_admitted(source, target, port)
        if source.is_outside and target.service and self.masquerades_clients(target.service):
            is_certain = any(self._is_admitted(node, target, port)[0] for node in self._nodes)
        port_set = PortSet.of(port.protocol, port.port)
        return OpenPorts(port_set if is_certain else NO_PORTS, port_set if is_certain or is_possible else NO_PORTS)
