"""Find the Services that users cannot reach even without a failure, because of a route or a NetworkPolicy."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.connectivity.one_connection import DENIED, Written, connection_of
from gxsim.analysis.connectivity.open_ports import Connections
from gxsim.analysis.connectivity.peers import OUTSIDE, Parties, Party
from gxsim.kube.netpol.connections import Policies, PortSet
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.objects.ingresses import ACTION_PORT, Backend, backends_of
from gxsim.model.k8s.network_policy import INGRESS, NAMESPACED
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.entry_points import EXPOSED, Entries, Entry
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.util.units import listed


class Closed(NamedTuple):
    """A blocked ingress path to *service*, with the reason. *is_certain* means that users have no other path."""

    service: str
    why: str
    is_certain: bool = True

    @property
    def text(self) -> str:
        return f"users {'cannot' if self.is_certain else 'may not'} reach {self.service}, because {self.why}"


def closed_text(blocked: Sequence[Closed]) -> str:
    """Describe the first blocked path with its reason, and only name the other Services."""
    others = [path.service for path in blocked[1:]]
    return blocked[0].text + (f"; ingress to {listed(others, 2)} is also affected" if others else "")


class WaysIn:
    """The ingress paths of a cluster: routes, exposed Services, and the first steps of the Model's request paths."""

    def __init__(self, case: Case, state: ClusterState):
        self.state, self.written = state, Written(case)
        self.entries = Entries(state, graph_of(state, case.model), backends_of(case.objects))
        self._firsts = {path.steps[0] for path in case.model.paths if path.share > 0}

    @cached_property
    def closed(self) -> dict[str, Closed]:
        """The first blocked path to each Service that has one, by Service key."""
        routes = defaultdict[str, list[Entry]](list)
        for entry in self.entries.routed():
            routes[entry.service].append(entry)
        blocked = {path.service: path for path in self._to_absent_services()}
        for key, service in self.entries.services.items():
            checks = [self._by_route(entry) for entry in routes[key]]
            if service.type == "LoadBalancer" or (service.type in EXPOSED and not checks):
                checks.append(self._from_outside(key))
            elif key in self._firsts and not checks:
                checks.append(self._from_unknown_caller(key))
            if first := next(filter(None, checks), None):
                blocked[key] = first._replace(is_certain=all(check and check.is_certain for check in checks))
        return dict(sorted(blocked.items()))

    @cached_property
    def _connections(self) -> Connections:
        return Connections(Parties(self.state))

    def _party(self, service: str) -> Party:
        return self._connections.parties.services[service_vertex(service)]

    def _to_absent_services(self) -> Iterator[Closed]:
        """Yield a blocked path for each route whose backend Service is not in the input."""
        present = {service.key for service in self.state.cluster.services}
        for route in self.entries.backends:
            if route.service not in present and route.port != ACTION_PORT:
                why = f"{route.kind} {route.name} routes to it and the input has no such Service"
                yield Closed(route.service, why, is_certain=False)

    def _by_route(self, entry: Entry) -> Closed | None:
        """Check the path through an Ingress or HTTPRoute and its controller. Return None if it is open."""
        assert entry.route is not None
        port, ports = entry.route.port, self.entries.services[entry.service].ports
        if (
            port
            and ports
            and not any(port in (declared.port, declared.name, declared.target_port) for declared in ports)
        ):
            return Closed(entry.service, f"it has no port {port}, to which {entry.why} routes", is_certain=False)
        if not self.state.cluster.network_policies:
            return None
        if not entry.proxy:
            return self._from_unknown_caller(entry.service)
        if self.entries.services[entry.proxy].type in EXPOSED and (blocked := self._from_outside(entry.proxy)):
            return Closed(entry.service, f"its ingress controller {entry.proxy} is unreachable: {blocked.why}")
        target = self._party(entry.service)
        why = self._refusal(self._party(entry.proxy), target, routed_ports(target, entry.route))
        return Closed(entry.service, f"its ingress controller {entry.proxy} cannot reach it: {why}") if why else None

    def _from_outside(self, service: str) -> Closed | None:
        """Check whether NetworkPolicies deny traffic from outside the cluster. Return None if they do not."""
        why = self._refusal(OUTSIDE, self._party(service)) if self.state.cluster.network_policies else ""
        return Closed(service, why) if why else None

    def _from_unknown_caller(self, service: str) -> Closed | None:
        """Check the path from a proxy that is not in the input. Return None if it may be open.

        The proxy might run in the same namespace, so the block is certain only if the policies have no ingress rule.
        """
        blocked = self._from_outside(service)
        if blocked is None:
            return None
        policies, target = self._connections.policies, self._party(service)
        if not is_shut(policies, target):
            return None
        has_rule = any(policy.ingress for end in target.ends for policy in policies.selecting(end, INGRESS))
        return Closed(service, "NetworkPolicies admit only pods of its namespace", False) if has_rule else blocked

    def _refusal(self, source: Party, target: Party, ports: PortSet | None = None) -> str:
        """Explain why NetworkPolicies deny the connection from *source* to *target*; empty if they do not."""
        if not (source.ends and target.ends):
            return ""
        connection = connection_of(self._connections, self.written, source=source, target=target, asked=ports)
        return connection.why if connection.verdict == DENIED else ""


def routed_ports(target: Party, route: Backend) -> PortSet | None:
    """Return the port of the Service *target* that *route* leads to, or None for any port."""
    ports = (port for port in target.service.ports if route.port in (port.port, port.name)) if target.service else ()
    return next((PortSet.of(port.protocol, port.port) for port in ports), None)


def is_shut(policies: Policies, target: Party) -> bool:
    """Return True if NetworkPolicies isolate all pods of *target* and admit only pods from their own namespace."""
    policies_by_pod = [policies.selecting(end, INGRESS) for end in target.ends]
    if not policies_by_pod or not all(policies_by_pod):
        return False
    selecting = [policy for pod_policies in policies_by_pod for policy in pod_policies]
    if any(policy.tier != NAMESPACED for policy in selecting):
        return False
    rule_peers = [rule.peers for policy in selecting for rule in policy.ingress or ()]
    return all(peers and not peers.blocks and all(pods.namespace for pods in peers.pods) for peers in rule_peers)
