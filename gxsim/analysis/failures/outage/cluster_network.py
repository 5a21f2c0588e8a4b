"""Evaluate the network policies of one cluster, for ``check``, ``survive`` and each side of ``diff``."""

from collections.abc import Container, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.failures.outage.ingress_paths import is_namespace_isolated, routed_ports
from gxsim.analysis.inputs.connectivity.connection import ALLOWED, DENIED, ConnectionResult, evaluate_connection
from gxsim.analysis.inputs.connectivity.open_ports import ConnectionEvaluator
from gxsim.analysis.inputs.connectivity.peers import OUTSIDE, ConnectionPeer, ConnectionPeers
from gxsim.kube.netpol.connections import PortSet
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.ingresses import find_backends
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.k8s.network_policy import EGRESS, INGRESS, NetworkPolicy
from gxsim.model.k8s.route import RouteBackend
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.denied_dependencies import find_denied_declared
from gxsim.simulation.dependencies.entry_points import EntryPointFinder
from gxsim.simulation.dependencies.graph import DNS, HOST_KINDS, SERVICE, DenialMessage, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health, steady_state_health
from gxsim.simulation.dependencies.proxies import EXPOSED

DNS_PORTS = PortSet.of("UDP", 53)
UNKNOWN_CONTROLLER = ConnectionPeer(Vertex("", "", "the ingress controller"), OUTSIDE.ends)


class EntryCall(NamedTuple):
    """A connection that brings requests from outside to a Service."""

    source: ConnectionPeer
    target: ConnectionPeer
    ports: PortSet | None
    purpose: str
    route: RouteBackend | None = None


class EntryDenial(NamedTuple):
    """The verdict on an EntryCall that is not allowed, and its explanation."""

    verdict: str
    why: DenialMessage


class DeniedTraffic(NamedTuple):
    """Requests from outside to the Service *party* (ingress), or DNS lookups of the workload *party* (egress).

    It *is_outage* unless the denial may be deliberate or harmless. *route* brings the requests, if any does.
    """

    party: ConnectionPeer
    direction: str
    is_outage: bool
    why: str
    route: RouteBackend | None = None


class ClusterNetwork:
    """The connections that the policies of one cluster allow.

    *chosen* names the pods whose node gxsim chose; see ``ConnectionPeers``.
    """

    def __init__(self, case: Case, state: ClusterState, chosen: Container[str] = ()):
        self.case, self.state, self.parties = case, state, ConnectionPeers(state, chosen)
        self.policies, self.connections = self.parties.policies, ConnectionEvaluator(self.parties)

    @cached_property
    def graph(self) -> Graph:
        """The dependency graph."""
        return get_graph(self.state, self.case.model)

    @cached_property
    def health(self) -> Health:
        """The health of all objects without any fault."""
        return steady_state_health(self.state, self.case.model)

    @cached_property
    def members_without_dns(self) -> set[str]:
        """The workloads whose pods are consensus members and cannot resolve each other's names."""
        links = self.health.intrinsic.voter_links.values()
        return {pod_workload_key(self.state, pod) for group_links in links for pod in group_links.dns_denials}

    def party(self, vertex: Vertex) -> ConnectionPeer:
        """Return the ConnectionPeer of the workload or Service *vertex*.

        Any other vertex is treated as an external host.
        """
        known = self.parties.workloads.get(vertex) or self.parties.services.get(vertex)
        return known or ConnectionPeer(vertex, OUTSIDE.ends)

    def find_denied_traffic(self) -> Iterator[DeniedTraffic]:
        """Yield the denied ingress traffic and DNS lookups that are no declared dependency."""
        for call in self.entry_calls(self.case.objects):
            denial = self.entry_denial(call)
            if denial and denial.verdict == DENIED:
                # A NodePort often serves only a proxy in the cluster, so closing it to clients may be deliberate.
                service = call.target.service
                is_node_port = call.source is OUTSIDE and service is not None and service.type == "NodePort"
                why = f"{denial.why} ({call.purpose})"
                yield DeniedTraffic(call.target, INGRESS, not is_node_port, why, call.route)
        declared = {dependency.source for dependency, _ in find_denied_declared(self.graph) if dependency.target == DNS}
        for party in self.workloads_without_dns():
            if party.vertex in declared or party.key in self.members_without_dns:
                continue
            if lookup := self.connection(party, self.connections.dns, DNS_PORTS):
                yield DeniedTraffic(party, EGRESS, self.needs_dns(party), f"pods cannot reach DNS: {lookup.why}")

    def workloads_without_dns(self) -> list[ConnectionPeer]:
        """List the workloads whose DNS lookups a policy denies."""
        workloads = list(self.parties.workloads.values())
        return [workloads[row] for row in np.flatnonzero(self.connections.dns_denied(workloads)).tolist()]

    def needs_dns(self, party: ConnectionPeer) -> bool:
        """Return True if the workload calls a Service, a host or its peers by name."""
        removed = (dependency for dependency in self.graph.restrictions.removed if dependency.source == party.vertex)
        dependencies = (*self.graph.direct_dependencies(party.vertex), *removed)
        calls = any(dependency.target.kind in (SERVICE, *HOST_KINDS) for dependency in dependencies)
        return calls or party.key in self.members_without_dns

    def entry_calls(self, objects: Sequence[Document]) -> Iterator[EntryCall]:
        """Yield the calls of ingress controllers to their backends, and those of clients to exposed Services."""
        routes = find_backends(objects)
        for entry in EntryPointFinder(self.state, self.graph, routes).find_all() if routes else ():
            if entry.route is None:
                continue
            target, purpose = self.party(service_vertex(entry.service)), f"the backend of {entry.why}"
            controllers = self.parties.backends(service_vertex(entry.proxy)) if entry.proxy else [UNKNOWN_CONTROLLER]
            for controller in controllers:
                yield EntryCall(controller, target, routed_ports(target, entry.route), purpose, entry.route)
        for target in self.parties.services.values():
            if target.service and target.service.type in EXPOSED:
                yield EntryCall(OUTSIDE, target, None, f"a Service of type {target.service.type}")

    def entry_denial(self, call: EntryCall) -> EntryDenial | None:
        """Return why policies deny *call*. Admitting only some outside addresses is assumed to be deliberate."""
        source, target = call.source.vertex.name, call.target.vertex.name
        if call.source is UNKNOWN_CONTROLLER:
            party = self.resolve(call.target)
            why = DenialMessage("no rule", f"admits another namespace or an address to {target}")
            return EntryDenial(DENIED, why) if party and is_namespace_isolated(self.policies, party) else None
        connection = self.connection(call.source, call.target, call.ports)
        if connection is None or connection.verdict == ALLOWED:
            return None
        if connection.verdict == DENIED:
            return EntryDenial(DENIED, DenialMessage(source, f"cannot reach {target}", connection.why))
        why = DenialMessage(source, f"may not reach {target}", connection.why)
        return None if call.source is OUTSIDE else EntryDenial(connection.verdict, why)

    def resolve(self, party: ConnectionPeer) -> ConnectionPeer | None:
        """Return this cluster's version of a peer from before or after the change, or None if it is missing here."""
        if party.vertex == self.connections.dns.vertex:
            return self.connections.dns
        if not party.vertex.namespace:
            return party
        return self.parties.workloads.get(party.vertex) or self.parties.services.get(party.vertex)

    def connection(
        self, source: ConnectionPeer, target: ConnectionPeer, asked: PortSet | None
    ) -> ConnectionResult | None:
        """Evaluate the connection from *source* to *target* on the ports *asked* (None for any).

        Returns None if this cluster lacks either end or its pods.
        """
        local_source, local_target = self.resolve(source), self.resolve(target)
        if not (local_source and local_target and local_source.ends and local_target.ends):
            return None
        return evaluate_connection(
            self.connections, self._written, source=local_source, target=local_target, asked=asked
        )

    @cached_property
    def _written(self) -> SourceLocations:
        return SourceLocations(self.case)


def policy_key(policy: NetworkPolicy) -> tuple[str, str, str]:
    """Return the kind, namespace and name of *policy*."""
    return policy.kind, policy.namespace, policy.name
