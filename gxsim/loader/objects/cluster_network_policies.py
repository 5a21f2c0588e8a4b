"""Convert ClusterNetworkPolicies and their predecessors, AdminNetworkPolicies and BaselineAdminNetworkPolicies.

Fields and bounds follow apis/v1alpha1 and apis/v1alpha2 in kubernetes-sigs/network-policy-api.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, Literal

from msgspec import Meta, Struct, field, to_builtins

from gxsim.kube.apiserver.default_values import DEFAULT_PROTOCOL
from gxsim.kube.apiserver.syntax import parse_cidr
from gxsim.kube.apiserver.validation.metadata import selector_violations
from gxsim.kube.decode.selectors import selector_from_dict
from gxsim.loader.files.typed_values import InvalidFieldError, Path, convert_exact
from gxsim.model.k8s.network_policy import (
    ACCEPT,
    ADMIN,
    BASELINE,
    EGRESS,
    INGRESS,
    LAST_PORT,
    IPBlock,
    NetworkPolicy,
    Peers,
    PodSelection,
    PolicyPort,
    PolicyRule,
)
from gxsim.model.k8s.selectors import LabelSelector

Number = Annotated[int, Meta(ge=1, le=LAST_PORT, description="a port from 1 to 65535")]
Priority = Annotated[int, Meta(ge=0, le=1000, description="an integer from 0 to 1000")]
Protocol = Literal["TCP", "UDP", "SCTP"]


class _Fields(Struct, rename="camel", kw_only=True):
    """Base class of these APIs' structs."""


class _Expression(_Fields):
    key: str
    operator: Literal["In", "NotIn", "Exists", "DoesNotExist"]
    values: list[str] | None = None


class _Selector(_Fields):
    match_labels: dict[str, str] | None = None
    match_expressions: list[_Expression] | None = None


class _Pods(_Fields):
    namespace_selector: _Selector | None = None
    pod_selector: _Selector | None = None


class _PolicySubject(_Fields):
    namespaces: _Selector | None = None
    pods: _Pods | None = None


class _EgressPeer(_PolicySubject):
    nodes: _Selector | None = None
    networks: list[str] | None = None
    domain_names: list[str] | None = None


class _Range(_Fields):
    start: Number
    end: Number


class _Port(_Fields):
    number: Number | None = None
    range: _Range | None = None


class _ProtocolPort(_Fields):
    destination_port: _Port


class _Protocol(_Fields):
    tcp: _ProtocolPort | None = None
    udp: _ProtocolPort | None = None
    sctp: _ProtocolPort | None = None
    destination_named_port: str | None = None


class _Rule(_Fields, kw_only=True):
    name: str | None = None
    action: Literal["Accept", "Deny", "Pass"]
    protocols: list[_Protocol] | None = None


class _Ingress(_Rule, kw_only=True):
    peers: list[_PolicySubject] = field(name="from")


class _Egress(_Rule, kw_only=True):
    peers: list[_EgressPeer] = field(name="to")


class _Spec(_Fields):
    tier: Literal["Admin", "Baseline"]
    priority: Priority
    subject: _PolicySubject
    ingress: list[_Ingress] | None = None
    egress: list[_Egress] | None = None


class _V1Alpha1PortNumber(_Fields):
    port: Number
    protocol: Protocol | None = None


class _V1Alpha1PortRange(_Range):
    protocol: Protocol | None = None


class _V1Alpha1Port(_Fields):
    port_number: _V1Alpha1PortNumber | None = None
    port_range: _V1Alpha1PortRange | None = None
    named_port: str | None = None


class _V1Alpha1Rule(_Fields, kw_only=True):
    name: str | None = None
    action: Literal["Allow", "Deny", "Pass"]
    ports: list[_V1Alpha1Port] | None = None


class _V1Alpha1Ingress(_V1Alpha1Rule, kw_only=True):
    peers: list[_PolicySubject] = field(name="from")


class _V1Alpha1Egress(_V1Alpha1Rule, kw_only=True):
    peers: list[_EgressPeer] = field(name="to")


class _BaselineSpec(_Fields):
    subject: _PolicySubject
    ingress: list[_V1Alpha1Ingress] | None = None
    egress: list[_V1Alpha1Egress] | None = None


class _AdminSpec(_BaselineSpec, kw_only=True):
    priority: Priority


_AnyRule = _Ingress | _Egress | _V1Alpha1Ingress | _V1Alpha1Egress
_SPECS: dict[str, type[_Spec | _BaselineSpec]] = {
    "ClusterNetworkPolicy": _Spec,
    "AdminNetworkPolicy": _AdminSpec,
    "BaselineAdminNetworkPolicy": _BaselineSpec,
}


def parse_cluster_network_policy(obj: Mapping[str, Any], source: str = "") -> NetworkPolicy:
    """Convert a policy of any of the three kinds. Raises InvalidFieldError if the API server would reject it."""
    if not (obj.get("metadata") or {}).get("name"):
        raise InvalidFieldError(("metadata",), "missing field 'name'")
    spec: _Spec | _BaselineSpec = convert_exact(_SPECS[obj["kind"]], obj.get("spec") or {}, ("spec",))
    _check_one_field(spec.subject, ("spec", "subject"))
    if isinstance(spec, _Spec):
        tier: str = spec.tier
    else:
        tier = ADMIN if isinstance(spec, _AdminSpec) else BASELINE
    return NetworkPolicy(
        kind=obj["kind"],
        name=obj["metadata"]["name"],
        tier=tier,
        priority=spec.priority if isinstance(spec, _Spec | _AdminSpec) else 0,
        subject=_selection(spec.subject, ("spec", "subject")),
        ingress=_rules(spec.ingress or (), INGRESS, "from"),
        egress=_rules(spec.egress or (), EGRESS, "to"),
        source=source,
    )


def _rules(rules: Sequence[_AnyRule], side: str, peers: str) -> tuple[PolicyRule, ...] | None:
    """Convert the ingress or egress *rules*, or return None if there are none. *peers* is ``from`` or ``to``."""
    converted = (
        PolicyRule(
            path=f"{side}[{number}]",
            name=rule.name or "",
            action=ACCEPT if rule.action == "Allow" else rule.action,
            peers=_peers(rule.peers, ("spec", side, number, peers)),
            ports=tuple(_ports(rule, ("spec", side, number))),
        )
        for number, rule in enumerate(rules)
    )
    return tuple(converted) or None


def _peers(peers: Sequence[_PolicySubject], path: Path) -> Peers:
    """Convert a rule's *peers* to pod selections, node selectors, CIDRs and domain names. Raises InvalidFieldError."""
    if not peers:
        raise InvalidFieldError(path, "expected at least one peer; use {namespaces: {}} to match every pod")
    pods, blocks, nodes, names = [], list[IPBlock](), [], list[str]()
    for number, peer in enumerate(peers):
        _check_one_field(peer, (*path, number))
        if not isinstance(peer, _EgressPeer) or peer.pods is not None or peer.namespaces is not None:
            pods.append(_selection(peer, (*path, number)))
        elif peer.nodes is not None:
            nodes.append(_selector(peer.nodes, (*path, number, "nodes")))
        else:
            blocks += (_block(cidr, (*path, number, "networks", n)) for n, cidr in enumerate(peer.networks or ()))
            names += peer.domain_names or ()
    return Peers(pods=tuple(pods), blocks=tuple(blocks), nodes=tuple(nodes), domain_names=tuple(names))


def _block(cidr: str, path: Path) -> IPBlock:
    if parse_cidr(cidr) is None:
        raise InvalidFieldError(path, f"expected a CIDR such as 10.0.0.0/8, got {cidr!r}")
    return IPBlock(cidr)


def _selection(subject: _PolicySubject, path: Path) -> PodSelection:
    if subject.pods is None:
        return PodSelection(namespaces=_selector(subject.namespaces, (*path, "namespaces")))
    return PodSelection(
        namespaces=_selector(subject.pods.namespace_selector, (*path, "pods", "namespaceSelector")),
        pods=_selector(subject.pods.pod_selector, (*path, "pods", "podSelector")),
    )


def _selector(selector: _Selector | None, path: Path) -> LabelSelector:
    written = to_builtins(selector)
    for violation in selector_violations("selector", written):
        raise InvalidFieldError(path, violation.message)
    return selector_from_dict(written)


def _ports(rule: _AnyRule, path: Path) -> Iterator[PolicyPort]:
    if isinstance(rule, _Rule):
        return (_protocol_port(protocol, (*path, "protocols", n)) for n, protocol in enumerate(rule.protocols or ()))
    return (_v1alpha1_port(port, (*path, "ports", n)) for n, port in enumerate(rule.ports or ()))


def _protocol_port(protocol: _Protocol, path: Path) -> PolicyPort:
    """Convert a protocol entry to a TCP, UDP or SCTP port or range, or to a named port. Raises InvalidFieldError."""
    _check_one_field(protocol, path)
    for name, given in (("tcp", protocol.tcp), ("udp", protocol.udp), ("sctp", protocol.sctp)):
        if given is not None:
            port, path = given.destination_port, (*path, name, "destinationPort")
            _check_one_field(port, path)
            if port.number is not None:
                return PolicyPort(protocol=name.upper(), first=port.number, last=port.number)
            assert port.range is not None
            return _port_range(name.upper(), port.range, (*path, "range"))
    return PolicyPort(protocol="", name=protocol.destination_named_port or "")


def _v1alpha1_port(port: _V1Alpha1Port, path: Path) -> PolicyPort:
    _check_one_field(port, path)
    if number := port.port_number:
        return PolicyPort(protocol=number.protocol or DEFAULT_PROTOCOL, first=number.port, last=number.port)
    if port.port_range:
        return _port_range(port.port_range.protocol or DEFAULT_PROTOCOL, port.port_range, (*path, "portRange"))
    return PolicyPort(protocol="", name=port.named_port or "")


def _port_range(protocol: str, ports: _Range, path: Path) -> PolicyPort:
    if ports.end < ports.start:
        raise InvalidFieldError(path, f"end must be greater than start ({ports.start}), got {ports.end}")
    return PolicyPort(protocol=protocol, first=ports.start, last=ports.end)


def _check_one_field(value: _Fields, path: Path) -> None:
    """Raise InvalidFieldError unless exactly one field of *value* is set."""
    fields = to_builtins(value)
    if sum(given not in (None, "") for given in fields.values()) != 1:
        raise InvalidFieldError(path, f"expected exactly one of {', '.join(fields)}")
