"""Network policies as the API writes them into nouns.

Sources: k8s.io/api networking/v1/types.go; apis/v1alpha1 and apis/v1alpha2 of kubernetes-sigs/network-policy-api.
"""

from collections.abc import Mapping
from typing import Any

from gxsim.api.context import namespace_of
from gxsim.api.kinds import kind_of
from gxsim.loader import kubernetes
from gxsim.loader.kubernetes import fields_of
from gxsim.loader.selectors import label_selector
from gxsim.model.network_policy import (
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
from gxsim.model.selectors import LabelSelector

Object = Mapping[str, Any]

PEERS = {INGRESS: "from", EGRESS: "to"}


def is_network_policy(obj: Object) -> bool:
    """Whether ``network_policy`` reads *obj*."""
    return obj["kind"] == "NetworkPolicy" and kind_of(obj) is not None


def network_policy(obj: Object, source: str = "") -> NetworkPolicy:
    """A NetworkPolicy; rules of a direction that is not among its policyTypes do not count."""
    namespace, spec = namespace_of(obj), obj.get("spec") or {}
    types = spec.get("policyTypes") or ["Ingress", *(["Egress"] if spec.get(EGRESS) else [])]
    ingress, egress = (_rules(spec, side, namespace) if side.title() in types else None for side in PEERS)
    return NetworkPolicy(
        namespace=namespace,
        name=obj["metadata"]["name"],
        subject=PodSelection(namespace=namespace, pods=selector_of(spec.get("podSelector"))),
        ingress=ingress,
        egress=egress,
        source=source,
    )


def selector_of(written: Object | None) -> LabelSelector:
    """A label selector; an absent one matches everything."""
    return label_selector(fields_of(kubernetes.LabelSelector, written or {})) or LabelSelector()


def _rules(spec: Object, side: str, namespace: str) -> tuple[PolicyRule, ...]:
    return tuple(
        _rule(rule or {}, f"{side}[{n}]", PEERS[side], namespace) for n, rule in enumerate(spec.get(side) or ())
    )


def _rule(rule: Object, path: str, field: str, namespace: str) -> PolicyRule:
    peers = rule.get(field) or ()
    blocks = [peer["ipBlock"] for peer in peers if peer.get("ipBlock")]
    selected = Peers(
        pods=tuple(_selection(peer, namespace) for peer in peers if not peer.get("ipBlock")),
        blocks=tuple(IPBlock(block["cidr"], tuple(block.get("except") or ())) for block in blocks),
    )
    ports = tuple(_port(port or {}) for port in rule.get("ports") or ())
    return PolicyRule(path=path, peers=selected if peers else None, ports=ports)


def _selection(peer: Object, namespace: str) -> PodSelection:
    pods, namespaces = selector_of(peer.get("podSelector")), peer.get("namespaceSelector")
    if namespaces is None:
        return PodSelection(namespace=namespace, pods=pods)
    return PodSelection(namespaces=selector_of(namespaces), pods=pods)


def _port(written: Object) -> PolicyPort:
    protocol, port = written.get("protocol") or "TCP", written.get("port")
    if isinstance(port, str):
        return PolicyPort(protocol=protocol, name=port)
    return PolicyPort(protocol=protocol, first=int(port or 1), last=int(written.get("endPort") or port or LAST_PORT))
