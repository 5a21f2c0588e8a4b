"""Find the Services that users cannot reach even without a failure, because of a route or a NetworkPolicy."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.inputs.connectivity.connection import DENIED, evaluate_connection
from gxsim.analysis.inputs.connectivity.open_ports import ConnectionEvaluator
from gxsim.analysis.inputs.connectivity.peers import OUTSIDE, ConnectionPeer, ConnectionPeers
from gxsim.kube.netpol.connections import NetworkPolicies, PortSet
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ACTION_PORT, find_backends
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.k8s.network_policy import INGRESS, NAMESPACED
from gxsim.model.k8s.route import RouteBackend
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_points import EntryPoint, EntryPointFinder
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.util.grouping import group_by
from gxsim.util.units import listed


class BlockedIngress(NamedTuple):
    """A blocked ingress path to *service*, with the reason. *is_certain* means that users have no other path."""

    service: str
    why: str
    is_certain: bool = True

    @property
    def text(self) -> str:
        return f"users {'cannot' if self.is_certain else 'may not'} reach {self.service}, because {self.why}"


def describe_blocked_ingress(blocked: Sequence[BlockedIngress]) -> str:
    """Describe the first blocked path with its reason, and only name the other Services."""
    others = [path.service for path in blocked[1:]]
    return blocked[0].text + (f"; ingress to {listed(others, 2)} is also affected" if others else "")


class IngressPaths:
    """The ingress paths of a cluster: routes, exposed Services, and the first steps of the Model's request paths."""

    def __init__(self, case: Case, state: ClusterState):
        self.state, self.written = state, SourceLocations(case)
        self.entries = EntryPointFinder(state, get_graph(state, case.model), find_backends(case.objects))
        self._first_steps = {path.steps[0] for path in case.model.paths if path.share > 0}

    @cached_property
    def blocked(self) -> dict[str, BlockedIngress]:
        """The first blocked path to each Service that has one, by Service key."""
        routes = group_by(self.entries.routed_entries(), lambda entry: entry.service)
        blocked = {path.service: path for path in self._find_missing_backends()}
        for key, service in self.entries.services.items():
            checks = [self._check_route(entry) for entry in routes[key]]
            if service.type == "LoadBalancer" or (service.type in EXPOSED and not checks):
                checks.append(self._check_external_access(key))
            elif key in self._first_steps and not checks:
                checks.append(self._check_unknown_caller(key))
            if first := next(filter(None, checks), None):
                blocked[key] = first._replace(is_certain=all(check and check.is_certain for check in checks))
        return dict(sorted(blocked.items()))

    @cached_property
    def _connections(self) -> ConnectionEvaluator:
        return ConnectionEvaluator(ConnectionPeers(self.state))

    def _party(self, service: str) -> ConnectionPeer:
        """Return the Service with the key *service* as one end of a connection, for NetworkPolicy checks."""
        return self._connections.parties.services[service_vertex(service)]

    def _find_missing_backends(self) -> Iterator[BlockedIngress]:
        """Yield a blocked path for each route whose backend Service is not in the input."""
        present = {service.key for service in self.state.cluster.services}
        for route in self.entries.backends:
            if route.service not in present and route.port != ACTION_PORT:
                why = f"{route.kind} {route.name} routes to it and the input has no such Service"
                yield BlockedIngress(route.service, why, is_certain=False)

    def _check_route(self, entry: EntryPoint) -> BlockedIngress | None:
        """Check the path through an Ingress or HTTPRoute and its controller. Return None if it is open."""
        assert entry.route is not None
        port, ports = entry.route.port, self.entries.services[entry.service].ports
        is_declared = any(port in (declared.port, declared.name, declared.target_port) for declared in ports)
        if port and ports and not is_declared:
            why = f"it has no port {port}, to which {entry.why} routes"
            return BlockedIngress(entry.service, why, is_certain=False)
        if not self.state.cluster.network_policies:
            return None
        if not entry.proxy:
            return self._check_unknown_caller(entry.service)
        if self.entries.services[entry.proxy].type in EXPOSED and (blocked := self._check_external_access(entry.proxy)):
            return BlockedIngress(entry.service, f"its ingress controller {entry.proxy} is unreachable: {blocked.why}")
        target = self._party(entry.service)
        if why := self._explain_denial(self._party(entry.proxy), target, routed_ports(target, entry.route)):
            return BlockedIngress(entry.service, f"its ingress controller {entry.proxy} cannot reach it: {why}")
        return None

    def _check_external_access(self, service: str) -> BlockedIngress | None:
        """Check whether NetworkPolicies deny traffic from outside the cluster. Return None if they do not."""
        why = self._explain_denial(OUTSIDE, self._party(service)) if self.state.cluster.network_policies else ""
        return BlockedIngress(service, why) if why else None

    def _check_unknown_caller(self, service: str) -> BlockedIngress | None:
        """Check the path from a proxy that is not in the input. Return None if it may be open.

        The proxy might run in the same namespace, so the block is certain only if the policies have no ingress rule.
        """
        blocked = self._check_external_access(service)
        if blocked is None:
            return None
        policies, target = self._connections.policies, self._party(service)
        if not is_namespace_isolated(policies, target):
            return None
        if any(policy.ingress for end in target.ends for policy in policies.selecting(end, INGRESS)):
            return BlockedIngress(service, "NetworkPolicies admit only pods of its namespace", is_certain=False)
        return blocked

    def _explain_denial(self, source: ConnectionPeer, target: ConnectionPeer, ports: PortSet | None = None) -> str:
        """Explain why NetworkPolicies deny the connection from *source* to *target*; empty if they do not."""
        if not (source.ends and target.ends):
            return ""
        connection = evaluate_connection(self._connections, self.written, source=source, target=target, asked=ports)
        return connection.why if connection.verdict == DENIED else ""


def routed_ports(target: ConnectionPeer, route: RouteBackend) -> PortSet | None:
    """Return the port of the Service *target* that *route* leads to, or None for any port."""
    ports = (port for port in target.service.ports if route.port in (port.port, port.name)) if target.service else ()
    return next((PortSet.of(port.protocol, port.port) for port in ports), None)


def is_namespace_isolated(policies: NetworkPolicies, target: ConnectionPeer) -> bool:
    """Return True if NetworkPolicies isolate all pods of *target* and admit only pods from their own namespace."""
    policies_by_pod = [policies.selecting(end, INGRESS) for end in target.ends]
    if not policies_by_pod or not all(policies_by_pod):
        return False
    selecting = [policy for pod_policies in policies_by_pod for policy in pod_policies]
    if any(policy.tier != NAMESPACED for policy in selecting):
        return False
    rule_peers = [rule.peers for policy in selecting for rule in policy.ingress or ()]
    return all(peers and not peers.blocks and all(pods.namespace for pods in peers.pods) for peers in rule_peers)
