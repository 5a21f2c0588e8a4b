"""Whether one party may connect to another, which rules decide that, and which policy would allow it."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_network
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

from gxsim.analysis.connectivity.open_ports import Connections, Entrance, is_proxied, port_at
from gxsim.analysis.connectivity.peers import Party
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.kube.netpol.connections import OpenPorts, PortSet, Verdict
from gxsim.kube.netpol.peers import End
from gxsim.kube.netpol.ranges import ALL_PORTS, NO_PORTS
from gxsim.kube.netpol.tiers import Side
from gxsim.kube.netpol.verdicts import ITSELF, OWN_NODE
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, steps
from gxsim.loader.files.file_names import source_in_documents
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


def read_ports(text: str) -> PortSet:
    """The ports of ``443``, ``53/UDP`` or ``3001-3007,8080``; raises ValueError."""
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


def verdict_on(ports: OpenPorts, asked: PortSet | None) -> str:
    """Whether all ports *asked* are among the open *ports*, or without these whether any port is open."""
    if asked <= ports.certain if asked else ports.certain:
        return ALLOWED
    if not ports.possible & (asked or ALL_PORTS):
        return DENIED
    return PARTLY if asked and ports.certain & asked and not asked <= ports.possible else UNKNOWN


def lacks_policies(cluster: Cluster, parties: Iterable[Party]) -> bool:
    """Whether a snapshot does not show the NetworkPolicies that would be about the pods of *parties*."""
    namespaces = {end.namespace for party in parties for end in party.ends if end.is_on_pod_network}
    return any(cluster.lacks("NetworkPolicy", namespace) for namespace in namespaces)


class Written:
    """Where the objects of a *case* stand."""

    def __init__(self, case: Case):
        self._documents = {one.identity[1:]: one for one in case.objects if one.identity}
        self._file_names = case.file_names

    def document(self, kind: str, namespace: str, name: str) -> Document | None:
        """That of an object; a manifest may leave its namespace out."""
        return self._documents.get((kind, namespace, name)) or self._documents.get((kind, "", name))

    def place(self, policy: NetworkPolicy, rule: PolicyRule | None = None) -> str:
        """``file:line`` of a *policy*, or of its *rule*."""
        document = self.document(policy.kind, policy.namespace, policy.name)
        place = document.at(("spec", *steps(rule.path))) if document and rule else policy.source
        return source_in_documents(place, self._file_names) if Path(place).is_absolute() else place

    def field_place(self, key: tuple[str, str, str], path: tuple[str | int, ...]) -> str:
        """``file:line`` of a field of the object with *key*; empty where the input lacks the object."""
        document = self.document(*key)
        return source_in_documents(document.at(path), self._file_names) if document else ""

    def node_ports(self, namespace: str, name: str) -> dict[tuple[int, str], int]:
        """The nodePort that a Service states for each of its ports, by number and protocol."""
        document = self.document("Service", namespace, name)
        ports = ((document.value.get("spec") or {}).get("ports") or ()) if document else ()
        return {
            (one["port"], one.get("protocol") or DEFAULT_PROTOCOL): one["nodePort"]
            for one in ports
            if one.get("nodePort")
        }


class Ruling(NamedTuple):
    """What a *rule* of a *policy* at *place* does with *ports* on one *side*.

    Without a rule the policy isolates the side and has no rule for them; without a policy none restricts it.
    """

    side: str
    action: str
    ports: PortSet
    policy: NetworkPolicy | None = None
    rule: PolicyRule | None = None
    place: str = ""


class _Attempt(NamedTuple):
    """A connection from one end to any of the *ports* of another."""

    source: End
    target: End
    ports: PortSet


@dataclass(frozen=True, slots=True, kw_only=True)
class Connection:
    """The *verdict* on the ports *asked* of *target*, None for any, and *why*; *ports* are all that are open.

    *at_pods* are the ports of pods that those of a Service lead to. *entrances* let a host outside in through nodes,
    each with its nodePort, 0 where none is stated. *without_dns* says why lookups of *source* are refused. *patch* are
    the NetworkPolicies that would allow it.
    """

    source: Party
    target: Party
    asked: PortSet | None
    verdict: str
    why: str
    ports: OpenPorts
    at_pods: PortSet
    rulings: tuple[Ruling, ...] = ()
    entrances: tuple[tuple[Entrance, int], ...] = ()
    without_dns: str = ""
    patch: tuple[Mapping[str, Any], ...] = ()


def connection_of(
    connections: Connections, written: Written, *, source: Party, target: Party, asked: PortSet | None
) -> Connection:
    """Whether *source* may connect to the ports *asked* of *target*, or to any, by the policies of the input."""
    ports, attempts = connections.between(source, target), list(_attempts(source, target, asked))
    at_pods = PortSet.union(attempt.ports for attempt in attempts)
    common: dict[str, Any] = {"source": source, "target": target, "asked": asked, "ports": ports, "at_pods": at_pods}
    if not attempts:
        return Connection(verdict=DENIED, why="no pod has the Service's targetPort", **common)
    entrances = tuple(_entrances(connections, written, target, at_pods)) if source.is_outside else ()
    verdicts = {attempt: _judged(connections, attempt) for attempt in attempts}
    verdict, why = _verdict(verdict_on(ports, asked), list(verdicts.values()), entrances)
    if entrances and verdict == ALLOWED:
        attempts = [one._replace(source=entrances[0][0].nodes[0].ends[0]) for one in attempts]
    decided = [one for one in attempts if verdicts.get(one) not in (ITSELF, OWN_NODE)]
    sides = [(side, one.ports) for one in decided for side in _sides(connections, one)]
    rulings = tuple(dict.fromkeys(ruling for side, own in sides for ruling in _rulings(written, side, own)))
    can_be_patched = verdict == DENIED and (asked or is_proxied(target))
    return Connection(
        verdict=verdict,
        why=why,
        rulings=rulings,
        entrances=entrances,
        without_dns="" if verdict == DENIED else _without_dns(connections, source, target),
        patch=tuple(_patch(connections, (source, target), at_pods, rulings)) if can_be_patched else (),
        **common,
    )


def unknown_connection(source: Party, target: Party, asked: PortSet | None) -> Connection:
    """One of which a snapshot lacks the policies."""
    ports, why = OpenPorts(NO_PORTS, ALL_PORTS), NOT_IN_SNAPSHOT
    return Connection(
        source=source, target=target, asked=asked, verdict=UNKNOWN, why=why, ports=ports, at_pods=NO_PORTS
    )


def in_terms_of(target: Party, asked: PortSet | None, written: Written, where: Argument | str) -> PortSet | None:
    """*asked* with the port of a Service in place of its nodePort; raises ScenarioError for one that it lacks."""
    if asked is None or target.service is None or not is_proxied(target):
        return asked
    own = PortSet.union(PortSet.of(port.protocol, port.port) for port in target.service.ports)
    for (port, protocol), node_port in written.node_ports(*target.vertex[1:]).items():
        if (asked - own).has(node_port, protocol):
            asked = (asked - PortSet.of(protocol, node_port)) | PortSet.of(protocol, port)
    if not asked <= own:
        raise ScenarioError(where, f"Service {target.vertex.key} has no port {asked - own}; it has {own}")
    return asked


def service_ports(target: Party, asked: PortSet | None) -> list[ServicePort]:
    """Those ports of the Service *target* that are *asked*, or all."""
    ports = target.service.ports if target.service else ()
    return [port for port in ports if asked is None or asked.has(port.port, port.protocol)]


def _attempts(source: Party, target: Party, asked: PortSet | None) -> Iterator[_Attempt]:
    for one, other in product(source.ends, target.ends):
        if not is_proxied(target):
            yield _Attempt(one, other, asked or ALL_PORTS)
            continue
        numbers = ((port.protocol, port_at(other, port)) for port in service_ports(target, asked))
        if ports := PortSet.union(PortSet.of(protocol, number) for protocol, number in numbers if number):
            yield _Attempt(one, other, ports)


def _judged(connections: Connections, attempt: _Attempt) -> Verdict:
    """The verdict on the first port of *attempt* that is open, else on its first."""
    source, target, ports = attempt
    if ports == ALL_PORTS:
        return connections.policies.verdict(source, target, None, "")
    certain, possible = connections.policies.open_ports(source, target)
    protocol, port, _ = (ports & certain or ports & possible or ports).ranges()[0]
    return connections.policies.verdict(source, target, port, protocol)


def _verdict(verdict: str, of_pods: Sequence[Verdict], entrances: Sequence[object]) -> tuple[str, str]:
    """The *verdict* by the open ports as the verdicts *of pods* tell it more closely, and why."""
    refusal = next((one for one in of_pods if not one.allowed), None)
    doubt = next((one for one in of_pods if not one.is_certain), None)
    if verdict == ALLOWED:
        is_direct = not (refusal or doubt) or not entrances
        return verdict, of_pods[0].why if is_direct else "traffic arrives through a node whose address is allowed"
    if verdict == DENIED:
        return verdict, (refusal or of_pods[0]).why
    if doubt:
        return UNKNOWN, doubt.why
    if refusal:
        return PARTLY, f"for some of the pods, {refusal.why}"
    if verdict == PARTLY:
        return verdict, "not all of these ports are open"
    return UNKNOWN, "the source address is allowed, but SNAT on a node may replace it"


def _entrances(
    connections: Connections, written: Written, target: Party, at_pods: PortSet
) -> Iterator[tuple[Entrance, int]]:
    for entrance in connections.entrances(target):
        service, port, _ = entrance
        if any((number := port_at(end, port)) and at_pods.has(number, port.protocol) for end in target.ends):
            yield entrance, written.node_ports(service.namespace, service.name).get((port.port, port.protocol), 0)


def _sides(connections: Connections, attempt: _Attempt) -> list[Side]:
    """Those of the two sides that policies can be about."""
    sides = connections.policies.sides(attempt.source, attempt.target)
    return [side for side, end in zip(sides, attempt[:2], strict=True) if end.is_on_pod_network]


def _rulings(written: Written, side: Side, ports: PortSet) -> Iterator[Ruling]:
    """What decides on *ports*; where all are asked and some are accepted, not that the others lack a rule."""
    decisions = [one._replace(ports=one.ports & ports) for one in side.decisions() if one.ports & ports]
    is_any_enough = ports == ALL_PORTS and any(one.action == ACCEPT for one in decisions)
    for decision in decisions:
        if decision.rule or decision.action != DENY or not is_any_enough:
            for policy in decision.policies or (None,):
                place = written.place(policy, decision.rule) if policy else ""
                yield Ruling(side.name, decision.action, decision.ports, policy, decision.rule, place)


def _without_dns(connections: Connections, source: Party, target: Party) -> str:
    """Why the pods of *source* cannot look *target* up; empty where they can, or ask another server."""
    if target.vertex == connections.dns.vertex or not connections.refused_by_dns([source])[0]:
        return ""
    attempt = next(_attempts(source, connections.dns, PortSet.of("UDP", 53)), None)
    return _judged(connections, attempt).why if attempt else ""


def _patch(
    connections: Connections, parties: tuple[Party, Party], ports: PortSet, rulings: Sequence[Ruling]
) -> Iterator[dict[str, Any]]:
    """A NetworkPolicy for each side that refuses; none where a rule denies, or no selector names a party."""
    denials = [one for one in rulings if one.action == DENY]
    peers = [_peer(connections, party) for party in parties]
    if not all(peers) or any(one.rule for one in denials):
        return
    own_ports = [
        {"protocol": protocol, "port": first} | ({"endPort": last} if last > first else {})
        for protocol, first, last in ports.ranges()
    ]
    name = "-to-".join(re.sub(r"[^a-z0-9]+", "-", party.vertex.name).strip("-") for party in parties)
    for own, (side, word) in enumerate(((EGRESS, "to"), (INGRESS, "from"))):
        if any(one.side == side for one in denials):
            yield {
                "apiVersion": "networking.k8s.io/v1",
                "kind": "NetworkPolicy",
                "metadata": {"name": f"{name}-{side}", "namespace": parties[own].vertex.namespace},
                "spec": {
                    "podSelector": peers[own]["podSelector"],
                    "policyTypes": [side.capitalize()],
                    side: [{word: [peers[1 - own]], "ports": own_ports}],
                },
            }


def _peer(connections: Connections, party: Party) -> dict[str, Any]:
    """*party* as the peer of a rule; empty where neither labels nor an address name it."""
    end = party.ends[0]
    if not all(one.is_on_pod_network for one in party.ends):
        is_one = end.address and not party.ends[1:]
        return {"ipBlock": {"cidr": str(ip_network(end.address, strict=False))}} if is_one else {}
    labels = connections.parties.selecting_labels(party)
    namespace = {"matchLabels": {NAMESPACE_LABEL: end.namespace}}
    return {"namespaceSelector": namespace, "podSelector": {"matchLabels": labels}} if labels else {}
