"""Build the NetworkPolicies that give the pods of a new store the connections of the old ones, and those to each other.

A policy isolates the pods that it selects. So a direction gets rules only if the old or the new pods are isolated in it
already, and no existing policy is edited.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.migration.files import Object, build_header
from gxsim.analysis.migration.old_store import OldStore
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.new_stores.base import NewStore
from gxsim.model.k8s.network_policy import EGRESS, INGRESS, NAMESPACED, NetworkPolicy, PodSelection, PolicyRule
from gxsim.model.k8s.replacement import REPLACES
from gxsim.util.nested_fields import list_at, mapping_at

KIND = "NetworkPolicy"
NAMESPACE_LABEL = "kubernetes.io/metadata.name"
PEERS = {INGRESS: "from", EGRESS: "to"}
DNS_PORTS = [{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}]
API_SERVER_PORTS = (443, 6443)  # No selector names the API server, and plugins see its port before or after NAT.


class MigrationPolicies:
    """The policies with which the store *new*, which has this *name*, takes the place of *old*."""

    def __init__(self, old: OldStore, new: NewStore, name: str):
        self._old, self._new, self._name = old, new, name
        self._cluster = old.objects.cluster
        policies = [policy for policy in self._cluster.network_policies if policy.tier == NAMESPACED]
        # Those of an unfinished migration would be copied again.
        self._policies = [policy for policy in policies if name != policy.name and not policy.name.endswith(f"-{name}")]
        self._local = [policy for policy in self._policies if policy.namespace == old.namespace]

    def list_added(self) -> list[Object]:
        """Return the policies to apply before the new pods start."""
        return [*self._build_own(), *self._build_for_copy(), *self._build_for_others()]

    def list_unused(self) -> list[ObjectRef]:
        """Return the policies that select no pod once the old store is gone."""
        unused = [policy.name for policy in self._local if self._old.is_alone_in(policy.subject.pods)]
        unused = [name for name in unused if not self._selects_new(self._find(name))]
        unused += (policy["metadata"]["name"] for policy in self._build_for_copy())
        return [ObjectRef(KIND, self._old.namespace, name) for name in unused]

    def has_other_kinds(self) -> bool:
        """Return True if a policy of the cluster or of its network plugin may apply to the new pods."""
        policies = self._cluster.network_policies
        return any(item.tier != NAMESPACED and item.namespace in ("", self._old.namespace) for item in policies)

    def _find(self, name: str) -> NetworkPolicy:
        return next(policy for policy in self._local if policy.name == name)

    def _selects_new(self, policy: NetworkPolicy) -> bool:
        return any(map(policy.subject.pods.matches, self._new.pods.values()))

    def _build_own(self) -> Iterator[Object]:
        """Yield the policy of the new pods: their peers, what they need, and the rules of the old pods."""
        peers, operator = [_select(self._new.selector)], self._old.product.operator
        rules: dict[str, list[Object]] = {INGRESS: [{"from": peers}], EGRESS: [{"to": peers}, {"ports": DNS_PORTS}]}
        if operator and operator.ports:
            anywhere = {"namespaceSelector": {}, **_select(operator.labels)}
            rules[INGRESS].append({"from": [anywhere], "ports": _list_ports(*operator.ports)})
        if self._new.calls_api_server:
            rules[EGRESS].append({"ports": _list_ports(*API_SERVER_PORTS)})
        rules[EGRESS].append({"to": [self._select_old()], "ports": _list_ports(self._old.client_port)})
        isolated = set[str]()
        for policy in self._local:
            selects_old = self._old.is_selected_by(policy.subject.pods)
            selects_all_new = all(map(policy.subject.pods.matches, self._new.pods.values()))
            for side in (side for side in PEERS if policy.rules(side) is not None):
                if selects_old or self._selects_new(policy):
                    isolated.add(side)
                for written in list_at(self._read_spec(policy), side) if selects_old else ():
                    rule = self._with_new_ports(written) if side == INGRESS else written
                    if (rule != written or not selects_all_new) and rule not in rules[side]:
                        rules[side].append(rule)
        if isolated:
            own = {side: rules[side] for side in PEERS if side in isolated}
            added = _build_policy(self._old.namespace, self._name, _select(self._new.selector), own)
            added["metadata"]["annotations"] = {REPLACES: self._old.primary.name}  # so it may precede its pods
            yield added

    def _build_for_copy(self) -> Iterator[Object]:
        """Yield the policy that lets the new pods read the old data."""
        if any(item.ingress is not None and item.subject.pods.matches(self._old.pod_labels[0]) for item in self._local):
            rule = {"from": [_select(self._new.selector)], "ports": _list_ports(self._old.client_port)}
            yield _build_policy(self._old.namespace, f"copy-to-{self._name}", self._select_old(), {INGRESS: [rule]})

    def _build_for_others(self) -> Iterator[Object]:
        """Yield a policy for the subject of each policy whose rules name the old pods, with the new ones instead."""
        peer = {"namespaceSelector": {"matchLabels": {NAMESPACE_LABEL: self._old.namespace}}}
        peer |= _select(self._new.selector)
        for policy in self._policies:
            if policy in self._local and self._old.is_alone_in(policy.subject.pods):
                continue
            spec, rules = self._read_spec(policy), dict[str, list[Object]]()
            for side, field in PEERS.items():
                for rule, written in zip(policy.rules(side) or (), list_at(spec, side), strict=False):
                    copy = self._with_new_ports(written) if side == EGRESS else written
                    reaches_new = all(self._admits(rule, [labels]) for labels in self._new.pods.values())
                    if self._admits(rule, self._old.pod_labels) and (copy != written or not reaches_new):
                        rules.setdefault(side, []).append({**copy, field: [peer]})
            if rules:
                subject = {"podSelector": dict(mapping_at(spec, "podSelector"))}
                yield _build_policy(policy.namespace, f"{policy.name}-{self._name}", subject, rules)

    def _admits(self, rule: PolicyRule, pods: Sequence[Mapping[str, str]]) -> bool:
        """Return True if *rule* applies to any of the *pods* in the store's namespace."""
        if rule.peers is None:
            return True
        selections = filter(self._covers_namespace, rule.peers.pods)
        return any(selection.pods.matches(labels) for selection in selections for labels in pods)

    def _covers_namespace(self, selection: PodSelection) -> bool:
        namespace = self._old.namespace
        if selection.namespace:
            return selection.namespace == namespace
        return selection.namespaces.matches({**self._cluster.namespaces.get(namespace, {}), NAMESPACE_LABEL: namespace})

    def _with_new_ports(self, rule: Object) -> Object:
        """Return *rule* with the port of the new server wherever it has that of the old one, perhaps by its name."""
        ports = []
        for item in list_at(rule, "ports"):
            is_server = "endPort" not in item and self._old.resolve_port(item.get("port", "")) == self._old.client_port
            ports.append({**item, "port": self._old.translate_port(item["port"])} if is_server else item)
        return {**rule, "ports": ports} if ports else rule

    def _select_old(self) -> Object:
        primary = self._old.primary
        keys = [rule.key for rule in primary.selector.requirements] if primary.selector else []
        labels = primary.template.labels
        return _select({key: labels[key] for key in keys if key in labels} or labels)

    def _read_spec(self, policy: NetworkPolicy) -> Mapping[str, Any]:
        document = self._old.objects.find(ObjectRef(KIND, policy.namespace, policy.name))
        return mapping_at(document and document.value, "spec")


def _select(labels: Mapping[str, str]) -> Object:
    return {"podSelector": {"matchLabels": dict(labels)}}


def _list_ports(*numbers: int) -> list[Object]:
    return [{"protocol": "TCP", "port": number} for number in numbers]


def _build_policy(namespace: str, name: str, subject: Object, rules: Mapping[str, list[Object]]) -> Object:
    spec = {**subject, "policyTypes": [side.capitalize() for side in rules], **rules}
    return build_header(ObjectRef(KIND, namespace, name)) | {"spec": spec}
