"""The ways on which users come to a Service, and those that are closed without any failure."""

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
    """*why* a way to *service* is closed, and whether it *is certain* that users have no other."""

    service: str
    why: str
    is_certain: bool = True

    @property
    def text(self) -> str:
        return f"users {'cannot' if self.is_certain else 'may not'} reach {self.service}, because {self.why}"


def closed_text(closed: Sequence[Closed]) -> str:
    """The first of *closed* with its reason, and the others by name."""
    others = [one.service for one in closed[1:]]
    return closed[0].text + (f"; ingress to {listed(others, 2)} is also affected" if others else "")


class WaysIn:
    """Those of *case* in *state*: its routes, its exposed Services, and the first steps of its paths."""

    def __init__(self, case: Case, state: ClusterState):
        self.state, self.written = state, Written(case)
        self.entries = Entries(state, graph_of(state, case.model), backends_of(case.objects))
        self._firsts = {path.steps[0] for path in case.model.paths if path.share > 0}

    @cached_property
    def closed(self) -> dict[str, Closed]:
        """By the key of each Service of which a way is closed."""
        routes = defaultdict[str, list[Entry]](list)
        for entry in self.entries.routed():
            routes[entry.service].append(entry)
        found = {one.service: one for one in self._to_absent_services()}
        for key, service in self.entries.services.items():
            ways = [self._by_route(entry) for entry in routes[key]]
            if service.type == "LoadBalancer" or (service.type in EXPOSED and not ways):
                ways.append(self._from_outside(key))
            elif key in self._firsts and not ways:
                ways.append(self._from_unknown_caller(key))
            if first := next(filter(None, ways), None):
                found[key] = first._replace(is_certain=all(way and way.is_certain for way in ways))
        return dict(sorted(found.items()))

    @cached_property
    def _connections(self) -> Connections:
        return Connections(Parties(self.state))

    def _party(self, service: str) -> Party:
        return self._connections.parties.services[service_vertex(service)]

    def _to_absent_services(self) -> Iterator[Closed]:
        present = {service.key for service in self.state.cluster.services}
        for route in self.entries.backends:
            if route.service not in present and route.port != ACTION_PORT:
                why = f"{route.kind} {route.name} routes to it and the input has no such Service"
                yield Closed(route.service, why, is_certain=False)

    def _by_route(self, entry: Entry) -> Closed | None:
        assert entry.route is not None
        port, ports = entry.route.port, self.entries.services[entry.service].ports
        if port and ports and not any(port in (one.port, one.name, one.target_port) for one in ports):
            return Closed(entry.service, f"it has no port {port}, to which {entry.why} routes", is_certain=False)
        if not self.state.cluster.network_policies:
            return None
        if not entry.proxy:
            return self._from_unknown_caller(entry.service)
        if self.entries.services[entry.proxy].type in EXPOSED and (shut := self._from_outside(entry.proxy)):
            return Closed(entry.service, f"its ingress controller {entry.proxy} is unreachable: {shut.why}")
        target = self._party(entry.service)
        why = self._refusal(self._party(entry.proxy), target, routed_ports(target, entry.route))
        return Closed(entry.service, f"its ingress controller {entry.proxy} cannot reach it: {why}") if why else None

    def _from_outside(self, service: str) -> Closed | None:
        why = self._refusal(OUTSIDE, self._party(service)) if self.state.cluster.network_policies else ""
        return Closed(service, why) if why else None

    def _from_unknown_caller(self, service: str) -> Closed | None:
        """A caller in the same namespace may pass, unless the policies have no rule at all."""
        closed = self._from_outside(service)
        if closed is None or not is_shut(policies := self._connections.policies, target := self._party(service)):
            return None
        has_rule = any(policy.ingress for end in target.ends for policy in policies.selecting(end, INGRESS))
        return Closed(service, "NetworkPolicies admit only pods of its namespace", False) if has_rule else closed

    def _refusal(self, source: Party, target: Party, ports: PortSet | None = None) -> str:
        if not (source.ends and target.ends):
            return ""
        connection = connection_of(self._connections, self.written, source=source, target=target, asked=ports)
        return connection.why if connection.verdict == DENIED else ""


def routed_ports(target: Party, route: Backend) -> PortSet | None:
    """The port of the Service *target* to which *route* leads; None: any."""
    ports = (one for one in target.service.ports if route.port in (one.port, one.name)) if target.service else ()
    return next((PortSet.of(one.protocol, one.port) for one in ports), None)


def is_shut(policies: Policies, target: Party) -> bool:
    """Whether NetworkPolicies isolate all pods of *target*, and admit none but pods of their own namespace."""
    selecting = [policies.selecting(end, INGRESS) for end in target.ends]
    if not selecting or not all(own and all(one.tier == NAMESPACED for one in own) for own in selecting):
        return False
    peers = [rule.peers for own in selecting for policy in own for rule in policy.ingress or ()]
    return all(one and not one.blocks and all(pods.namespace for pods in one.pods) for one in peers)
