"""Convert NetworkPolicy objects (k8s.io/api networking/v1/types.go), and dispatch the other policy kinds."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.apiserver.decoding import with_zero_values
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE, DEFAULTS
from gxsim.kube.apiserver.kinds import lookup_kind, unqualified_kind
from gxsim.kube.apiserver.syntax import parse_cidr
from gxsim.kube.decode.selectors import selector_from_dict
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import NOT_ON_PLACEMENT
from gxsim.loader.objects import cni_policies as plugin_policies
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.network_policy import (
    CLUSTER_KINDS,
    EGRESS,
    GROUP,
    INGRESS,
    LAST_PORT,
    PROTOCOLS,
    IPBlock,
    NetworkPolicy,
    Peers,
    PodSelection,
    PolicyPort,
    PolicyRule,
)
from gxsim.util.nested_fields import field_at, text_at
from gxsim.util.units import listed
lazy from gxsim.loader.objects.cluster_network_policies import parse_cluster_network_policy

Object = Mapping[str, Any]

PEERS = {INGRESS: "from", EGRESS: "to"}


def is_network_policy(obj: Object) -> bool:
    """Return True if ``parse_network_policy`` supports *obj*."""
    return unqualified_kind(obj).endswith("NetworkPolicy") and _parser_for(obj) is not None


def parse_network_policy(obj: Object, source: str = "") -> NetworkPolicy:
    """Convert a Kubernetes, cluster-wide or CNI policy. *obj* must satisfy ``is_network_policy``."""
    parse = _parser_for(obj)
    assert parse is not None
    return parse(obj, source)


def notes_on_missing_namespaces(cluster: Cluster, documents: Iterable[Document]) -> Iterator[Note]:
    """Yield a note for each policy without a namespace that selects no pods in ``default`` but would elsewhere."""
    policies = [policy for policy in cluster.network_policies if policy.namespace == DEFAULT_NAMESPACE]
    if not policies:
        return
    without_namespace = {
        (document.source, text_at(document.value, "metadata", "name"))
        for document in documents
        if document.kind.endswith("NetworkPolicy") and not field_at(document.value, "metadata", "namespace")
    }
    templates = cluster.templates
    in_default = [template for template in templates if template.namespace == DEFAULT_NAMESPACE]
    for policy in (policy for policy in policies if (policy.source, policy.name) in without_namespace):
        selects = policy.subject.pods.matches
        if any(selects(template.labels) for template in in_default):
            continue
        if others := sorted({template.namespace for template in templates if selects(template.labels)}):
            reason = (
                f"has no namespace and selects no pods in {DEFAULT_NAMESPACE}, but would in {listed(others)}; set "
                "metadata.namespace"
            )
            note = Note(category=NO_EFFECT, subject=policy.title, reason=reason, source=policy.source, first=True)
            yield note.as_gap(spares=NOT_ON_PLACEMENT)


def _parser_for(obj: Object) -> Callable[[Object, str], NetworkPolicy] | None:
    """Return the function that converts a policy of the kind of *obj*, or None if the kind is unsupported."""
    group = str(obj.get("apiVersion")).rpartition("/")[0]
    if group == GROUP and obj["kind"] in CLUSTER_KINDS:
        return parse_cluster_network_policy
    if unqualified_kind(obj) in plugin_policies.KINDS.get(group, ()):
        return plugin_policies.parse_cni_policy
    return _namespaced_policy if lookup_kind(obj) else None


def _namespaced_policy(obj: Object, source: str) -> NetworkPolicy:
    """Convert a NetworkPolicy. Rules for a direction that is not in ``policyTypes`` are ignored."""
    namespace, spec = object_namespace(obj), with_zero_values(obj, obj["kind"]).get("spec") or {}
    types = spec.get("policyTypes") or ["Ingress", *(["Egress"] if spec.get(EGRESS) else [])]
    ingress, egress = (_rules(spec, side, namespace) if side.title() in types else None for side in PEERS)
    return NetworkPolicy(
        namespace=namespace,
        name=obj["metadata"]["name"],
        subject=PodSelection(namespace=namespace, pods=selector_from_dict(spec.get("podSelector"))),
        ingress=ingress,
        egress=egress,
        source=source,
    )


def _rules(spec: Object, side: str, namespace: str) -> tuple[PolicyRule, ...]:
    return tuple(_rule(rule, f"{side}[{n}]", PEERS[side], namespace) for n, rule in enumerate(spec.get(side) or ()))


def _rule(rule: Object, path: str, field: str, namespace: str) -> PolicyRule:
    """Convert the ingress or egress *rule* at *path*. *field* names its list of peers: ``from`` or ``to``."""
    peers = rule.get(field) or ()
    blocks = [peer["ipBlock"] for peer in peers if peer.get("ipBlock")]
    selected = Peers(
        pods=tuple(_selection(peer, namespace) for peer in peers if not peer.get("ipBlock")),
        blocks=tuple(map(_block, blocks)),
    )
    ports = tuple(map(_port, rule.get("ports") or ()))
    return PolicyRule(path=path, peers=selected if peers else None, ports=ports)


def _block(written: Object) -> IPBlock:
    block = IPBlock(written["cidr"], tuple(written.get("except") or ()))
    if not all(map(parse_cidr, (block.cidr, *block.excepted))):
        raise ValueError(f"ipBlock {block.cidr}: expected CIDRs such as 10.0.0.0/8")
    return block


def _selection(peer: Object, namespace: str) -> PodSelection:
    pods, namespaces = selector_from_dict(peer.get("podSelector")), peer.get("namespaceSelector")
    if namespaces is None:
        return PodSelection(namespace=namespace, pods=pods)
    return PodSelection(namespaces=selector_from_dict(namespaces), pods=pods)


def _port(written: Object) -> PolicyPort:
    protocol, port = written.get("protocol") or DEFAULTS["NetworkPolicyPort"]["protocol"], written.get("port")
    if protocol not in PROTOCOLS:
        raise ValueError(f"expected one of the protocols {', '.join(PROTOCOLS)}, got {protocol!r}")
    if isinstance(port, str):
        return PolicyPort(protocol=protocol, name=port)
    return PolicyPort(protocol=protocol, first=int(port or 1), last=int(written.get("endPort") or port or LAST_PORT))
