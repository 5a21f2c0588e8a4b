"""Evaluate one connection: its verdict, the rules that decide it, and a NetworkPolicy that would allow it."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_network
from itertools import product
from typing import Any, NamedTuple

from msgspec import Struct

from gxsim.analysis.inputs.connectivity.open_ports import ConnectionEvaluator, ExposedPort, is_proxied
from gxsim.analysis.inputs.connectivity.peers import ConnectionPeer
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.kube.netpol.connections import ConnectionVerdict, OpenPorts, PortSet
from gxsim.kube.netpol.peers import NetworkPeer
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS
from gxsim.kube.netpol.tiers import ConnectionSide
from gxsim.kube.netpol.verdicts import ITSELF, OWN_NODE
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.k8s.cluster import Cluster, ServicePort
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    DENY,
    EGRESS,
    INGRESS,
    LAST_PORT,
    PROTOCOLS,
    NetworkPolicy,
    PolicyRule,
)
from gxsim.model.k8s.webhook import NAMESPACE_LABEL

ALLOWED, DENIED, PARTLY = "allowed", "denied", "partly allowed"
NOT_IN_SNAPSHOT = "the snapshot does not include NetworkPolicies"
_PORTS = re.compile(r"(\d{1,5})(?:-(\d{1,5}))?(?:/([a-z]+))?", re.ASCII | re.IGNORECASE)


def parse_ports(text: str) -> PortSet:
    """Parse text such as ``443``, ``53/UDP`` or ``3001-3007,8080``. Raises ValueError if it is malformed."""
    parts = []
    for part in text.split(","):
        match = _PORTS.fullmatch(part.strip())
        first, last = (int(match[1]), int(match[2] or match[1])) if match else (0, 0)
        protocol = ((match and match[3]) or DEFAULT_PROTOCOL).upper()
        if not 1 <= first <= last <= LAST_PORT or protocol not in PROTOCOLS:
            raise ValueError(
                f"expected ports from 1 to {LAST_PORT}, such as 443, 53/UDP or 3001-3007, got {text!r:.60}"
            )
        parts.append(PortSet.of(protocol, first, last))
    return PortSet.union(parts)


def port_verdict(ports: OpenPorts, asked: PortSet | None) -> str:
    """Return ALLOWED, DENIED, PARTLY or UNKNOWN for a connection whose open ports are *ports*.

    To be allowed, all ports *asked* must certainly be open. If none are asked, any open port suffices.
    """
    is_certainly_open = asked <= ports.certain if asked else bool(ports.certain)
    if is_certainly_open:
        return ALLOWED
    if not ports.possible & (asked or ALL_PORTS):
        return DENIED
    return PARTLY if asked and ports.certain & asked and not asked <= ports.possible else UNKNOWN


def lacks_policies(cluster: Cluster, parties: Iterable[ConnectionPeer]) -> bool:
    """Return True if the snapshot lacks the NetworkPolicies of any namespace in which the peers *parties* have pods."""
    namespaces = {end.namespace for party in parties for end in party.ends if end.is_on_pod_network}
    return any(cluster.lacks("NetworkPolicy", namespace) for namespace in namespaces)


class Ruling(NamedTuple):
    """The *action* that a *rule* of a *policy* takes on *ports*, for the ingress or egress *side*.

    *place* is its ``file:line``. Without a rule, the policy isolates the side and no rule matches. Without a policy,
    nothing restricts the side.
    """

    side: str
    action: str
    ports: PortSet
    policy: NetworkPolicy | None = None
    rule: PolicyRule | None = None
    place: str = ""


class _Attempt(NamedTuple):
    """A connection from one end to any of the *ports* of another."""

    source: NetworkPeer
    target: NetworkPeer
    ports: PortSet


class ConnectionResult(Struct, frozen=True, kw_only=True):
    """The *verdict* on a connection to the ports *asked* of *target* (None for any), and *why*.

    *ports* are all open ports. *at_pods* are the pod ports that the asked ports lead to. *entrances* admit an external
    host through nodes, each with its nodePort, or 0 if that is not set. *without_dns* says why the source's DNS lookups
    are denied. *patch* has the NetworkPolicies that would allow the connection.
    """

    source: ConnectionPeer
    target: ConnectionPeer
    asked: PortSet | None
    verdict: str
    why: str
    ports: OpenPorts
    at_pods: PortSet
    rulings: tuple[Ruling, ...] = ()
    entrances: tuple[tuple[ExposedPort, int], ...] = ()
    without_dns: str = ""
    patch: tuple[Mapping[str, Any], ...] = ()


def evaluate_connection(
    connections: ConnectionEvaluator,
    locations: SourceLocations,
    *,
    source: ConnectionPeer,
    target: ConnectionPeer,
    asked: PortSet | None,
) -> ConnectionResult:
    """Evaluate the connection from *source* to the ports *asked* of *target*, or to any port if None."""
    ports, attempts = connections.between(source, target), list(_attempts(source, target, asked))
    at_pods = PortSet.union(attempt.ports for attempt in attempts)
    common: dict[str, Any] = {"source": source, "target": target, "asked": asked, "ports": ports, "at_pods": at_pods}
    if not attempts:
        return ConnectionResult(verdict=DENIED, why="no pod has the Service's targetPort", **common)
    entrances = tuple(_entrances(connections, locations, target, at_pods)) if source.is_outside else ()
    verdicts = {attempt: _evaluate_attempt(connections, attempt) for attempt in attempts}
    verdict, why = _explain_verdict(port_verdict(ports, asked), list(verdicts.values()), entrances)
    if entrances and verdict == ALLOWED:
        attempts = [attempt._replace(source=entrances[0][0].nodes[0].ends[0]) for attempt in attempts]
    decided = [attempt for attempt in attempts if verdicts.get(attempt) not in (ITSELF, OWN_NODE)]
    sides = [(side, attempt.ports) for attempt in decided for side in _sides(connections, attempt)]
    rulings = tuple(
        dict.fromkeys(ruling for side, side_ports in sides for ruling in _rulings(locations, side, side_ports))
    )
    can_be_patched = verdict == DENIED and (asked or is_proxied(target))
    return ConnectionResult(
        verdict=verdict,
        why=why,
        rulings=rulings,
        entrances=entrances,
        without_dns="" if verdict == DENIED else _dns_denial(connections, source, target),
        patch=tuple(_allowing_policies(connections, (source, target), at_pods, rulings)) if can_be_patched else (),
        **common,
    )


def unknown_connection(source: ConnectionPeer, target: ConnectionPeer, asked: PortSet | None) -> ConnectionResult:
    """Return the result for a connection whose policies the snapshot lacks."""
    ports, why = OpenPorts(NO_PORTS, ALL_PORTS), NOT_IN_SNAPSHOT
    return ConnectionResult(
        source=source, target=target, asked=asked, verdict=UNKNOWN, why=why, ports=ports, at_pods=NO_PORTS
    )


def to_service_ports(
    target: ConnectionPeer, asked: PortSet | None, locations: SourceLocations, where: Argument | str
) -> PortSet | None:
    """Replace the nodePorts in *asked* with the ports of the Service *target*.

    Raises ScenarioError about *where* for a port that the Service lacks.
    """
    if asked is None or target.service is None or not is_proxied(target):
        return asked
    declared = PortSet.union(PortSet.of(port.protocol, port.port) for port in target.service.ports)
    for (port, protocol), node_port in locations.node_ports(*target.vertex[1:]).items():
        if (asked - declared).has(node_port, protocol):
            asked = (asked - PortSet.of(protocol, node_port)) | PortSet.of(protocol, port)
    if not asked <= declared:
        raise ScenarioError(where, f"Service {target.vertex.key} has no port {asked - declared}; it has {declared}")
    return asked


def service_ports(target: ConnectionPeer, asked: PortSet | None) -> list[ServicePort]:
    """List the ports of the Service *target* that are *asked*, or all of them if None."""
    ports = target.service.ports if target.service else ()
    return [port for port in ports if asked is None or asked.has(port.port, port.protocol)]


def _attempts(source: ConnectionPeer, target: ConnectionPeer, asked: PortSet | None) -> Iterator[_Attempt]:
    """Yield each (source endpoint, target endpoint, pod ports) to test, translating Service ports to targetPorts."""
    for source_end, target_end in product(source.ends, target.ends):
        if not is_proxied(target):
            yield _Attempt(source_end, target_end, asked or ALL_PORTS)
            continue
        numbers = ((port.protocol, target_end.resolve_target_port(port)) for port in service_ports(target, asked))
        if ports := PortSet.union(PortSet.of(protocol, number) for protocol, number in numbers if number):
            yield _Attempt(source_end, target_end, ports)


def _evaluate_attempt(connections: ConnectionEvaluator, attempt: _Attempt) -> ConnectionVerdict:
    """Return the policy verdict on the first open port of *attempt*, or else on its first port."""
    source, target, ports = attempt
    if ports == ALL_PORTS:
        return connections.policies.verdict(source, target, None, "")
    certain, possible = connections.policies.open_ports(source, target)
    protocol, port, _ = (ports & certain or ports & possible or ports).ranges()[0]
    return connections.policies.verdict(source, target, port, protocol)


def _explain_verdict(
    verdict: str, pod_verdicts: Sequence[ConnectionVerdict], entrances: Sequence[object]
) -> tuple[str, str]:
    """Refine the port-based *verdict* with the verdicts on the individual pods, and return it with a reason.

    *entrances* are the NodePort and LoadBalancer ports through which traffic may arrive instead.
    """
    denial = next((result for result in pod_verdicts if not result.allowed), None)
    uncertain = next((result for result in pod_verdicts if not result.is_certain), None)
    if verdict == ALLOWED:
        is_direct = not (denial or uncertain) or not entrances
        return verdict, pod_verdicts[0].why if is_direct else "traffic arrives through a node whose address is allowed"
    if verdict == DENIED:
        return verdict, (denial or pod_verdicts[0]).why
    if uncertain:
        return UNKNOWN, uncertain.why
    if denial:
        return PARTLY, f"for some of the pods, {denial.why}"
    if verdict == PARTLY:
        return verdict, "not all of these ports are open"
    return UNKNOWN, "the source address is allowed, but SNAT on a node may replace it"


def _entrances(
    connections: ConnectionEvaluator, locations: SourceLocations, target: ConnectionPeer, at_pods: PortSet
) -> Iterator[tuple[ExposedPort, int]]:
    """Yield the NodePort and LoadBalancer ports that lead to the pod ports *at_pods* of *target*.

    Each comes with its explicit nodePort, or 0 if it has none.
    """
    for entrance in connections.entrances(target):
        service, port, _ = entrance
        if any((number := end.resolve_target_port(port)) and at_pods.has(number, port.protocol) for end in target.ends):
            yield entrance, locations.node_ports(service.namespace, service.name).get((port.port, port.protocol), 0)


def _sides(connections: ConnectionEvaluator, attempt: _Attempt) -> list[ConnectionSide]:
    """Return the egress and ingress side of *attempt*, except for an end that is not on the pod network."""
    sides = connections.policies.sides(attempt.source, attempt.target)
    return [side for side, end in zip(sides, attempt[:2], strict=True) if end.is_on_pod_network]


def _rulings(locations: SourceLocations, side: ConnectionSide, ports: PortSet) -> Iterator[Ruling]:
    """Yield which policy rule allows or denies each part of *ports*, for the ingress or egress *side* of a connection.

    If any port will do and some are allowed, default denials are omitted.
    """
    decisions = [
        decision._replace(ports=decision.ports & ports) for decision in side.decisions() if decision.ports & ports
    ]
    is_any_enough = ports == ALL_PORTS and any(decision.action == ACCEPT for decision in decisions)
    for decision in decisions:
        if decision.rule or decision.action != DENY or not is_any_enough:
            for policy in decision.policies or (None,):
                place = locations.policy_location(policy, decision.rule) if policy else ""
                yield Ruling(side.name, decision.action, decision.ports, policy, decision.rule, place)


def _dns_denial(connections: ConnectionEvaluator, source: ConnectionPeer, target: ConnectionPeer) -> str:
    """Explain why the pods of *source* cannot resolve *target*; empty if they can, or use another DNS server."""
    if target.vertex == connections.dns.vertex or not connections.dns_denied([source])[0]:
        return ""
    attempt = next(_attempts(source, connections.dns, PortSet.of("UDP", 53)), None)
    return _evaluate_attempt(connections, attempt).why if attempt else ""


def _allowing_policies(
    connections: ConnectionEvaluator,
    parties: tuple[ConnectionPeer, ConnectionPeer],
    ports: PortSet,
    rulings: Sequence[Ruling],
) -> Iterator[dict[str, Any]]:
    """Yield a NetworkPolicy for each side that denies the connection.

    Nothing is yielded if an explicit Deny rule applies, or if no selector or address identifies one of the peers.
    """
    denials = [ruling for ruling in rulings if ruling.action == DENY]
    peers = [_policy_peer(connections, party) for party in parties]
    if not all(peers) or any(ruling.rule for ruling in denials):
        return
    policy_ports = [
        {"protocol": protocol, "port": first} | ({"endPort": last} if last > first else {})
        for protocol, first, last in ports.ranges()
    ]
    name = "-to-".join(re.sub(r"[^a-z0-9]+", "-", party.vertex.name).strip("-") for party in parties)
    for index, (side, word) in enumerate(((EGRESS, "to"), (INGRESS, "from"))):
        if any(ruling.side == side for ruling in denials):
            yield {
                "apiVersion": "networking.k8s.io/v1",
                "kind": "NetworkPolicy",
                "metadata": {"name": f"{name}-{side}", "namespace": parties[index].vertex.namespace},
                "spec": {
                    "podSelector": peers[index]["podSelector"],
                    "policyTypes": [side.capitalize()],
                    side: [{word: [peers[1 - index]], "ports": policy_ports}],
                },
            }


def _policy_peer(connections: ConnectionEvaluator, party: ConnectionPeer) -> dict[str, Any]:
    """Express *party* as the peer of a NetworkPolicy rule; empty if neither labels nor an address identify it."""
    end = party.ends[0]
    if not all(other.is_on_pod_network for other in party.ends):
        has_single_address = end.address and not party.ends[1:]
        return {"ipBlock": {"cidr": str(ip_network(end.address, strict=False))}} if has_single_address else {}
    labels = connections.parties.selecting_labels(party)
    namespace = {"matchLabels": {NAMESPACE_LABEL: end.namespace}}
    return {"namespaceSelector": namespace, "podSelector": {"matchLabels": labels}} if labels else {}
