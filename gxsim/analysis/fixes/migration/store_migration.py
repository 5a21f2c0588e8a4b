"""Move a store to a new one in four stages: prepare, install beside the old one, switch its Services, and retire it.

NetworkPolicies give the new pods the connections of the old ones, and those to each other. A policy isolates the pods
that it selects. So a direction gets rules only if the old or the new pods are isolated in it already, and no existing
policy is edited.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.base.stage import StageFile, StageFileRole
from gxsim.analysis.fixes.migration.files import (
    Migration,
    Object,
    StageDraft,
    build_deletions_file,
    build_header,
    build_objects_file,
    build_patch_file,
    build_preview_file,
)
from gxsim.analysis.fixes.migration.old_store import OldStore
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.new_stores.base import Labels, NewStore, StoreOperator, StoreOrder
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.network_policy import EGRESS, INGRESS, NAMESPACED, NetworkPolicy, PodSelection, PolicyRule
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.remedy_entry import RemedyEntry
from gxsim.model.k8s.replacement import REPLACES
from gxsim.util.nested_fields import list_at, mapping_at
from gxsim.util.sentences import Aside
from gxsim.util.units import listed, plural

RETAIN_PVCS = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}
KIND = "NetworkPolicy"
NAMESPACE_LABEL = "kubernetes.io/metadata.name"
PEERS = {INGRESS: "from", EGRESS: "to"}
DNS_PORTS = [{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}]
API_SERVER_PORTS = (443, 6443)  # No selector names the API server, and plugins see its port before or after NAT.


def plan_store_migration(old: OldStore, entry: RemedyEntry, nodes: Sequence[Node]) -> Migration:
    """Return the migration from *old* to the store of *entry*, whose pods the *nodes* can run."""
    assert entry.becomes
    assert entry.replicas
    order = old.order_replacement(entry.replicas, nodes, entry.becomes.store)
    new = old.product.build(order)
    policies, operator = MigrationPolicies(old, new, order.name), _find_missing_operator(old)
    added = policies.list_added()
    conditions = [f"{operator.title} must be installed"] if operator else []
    if added:
        conditions.append(Aside("the new pods need NetworkPolicies of their own"))
    drafts = [
        _draft_prepare(old, new, added),
        _draft_install(old, new, order, entry, operator, has_other_policies=policies.has_other_kinds()),
        _draft_switch(old, new),
        _draft_retire(old, policies.list_unused()),
    ]
    workloads = tuple(f"{old.namespace}/{name}" for name in new.pods)
    return Migration(drafts, workloads, tuple(conditions), next(_list_objections(old, new), ""))


def _list_objections(old: OldStore, new: NewStore) -> Iterator[str]:
    """Yield what would make the files unsafe, or their gain unknown."""
    if pvc := old.find_owned_pvc():
        yield f"deleting the old workload would delete the PVC {pvc.key}"
    if not any(map(old.serves_clients, old.services)):
        yield "no Service selects only its pods, so gxsim cannot switch its clients"
    for service in old.objects.cluster.services:
        selector = service.selector if service.namespace == old.namespace else None
        if selector and old.is_selected_by(selector) and any(map(selector.matches, new.pods.values())):
            yield f"Service {service.key} would select the new pods before they have the data"


def _find_missing_operator(old: OldStore) -> StoreOperator | None:
    operator, workloads = old.product.operator, old.objects.cluster.workloads
    images = {container.image_name for workload in workloads for container in workload.template.containers}
    return operator if operator and operator.image not in images else None


def _draft_prepare(old: OldStore, new: NewStore, policies: Sequence[Object]) -> StageDraft:
    files, sentences = build_objects_file("network-policies.yaml", policies), []
    if policies:
        names = listed([policy["metadata"]["name"] for policy in policies], len(policies))
        kind = plural(len(policies), "NetworkPolicy", "NetworkPolicies")
        sentences.append(f"Add the {kind} {names}, to allow the connections of {new.title}.")
    for member in old.list_pvc_deleters():
        files.append(build_patch_file(build_header(ObjectRef(*member.full_key)) | RETAIN_PVCS))
        sentences.append(f"Set whenDeleted: Retain in StatefulSet {member.key}, so that its PVCs outlast it.")
    return StageDraft("prepare", " ".join(sentences), files)


def _draft_install(
    old: OldStore,
    new: NewStore,
    order: StoreOrder,
    entry: RemedyEntry,
    missing_operator: StoreOperator | None,
    *,
    has_other_policies: bool,
) -> StageDraft:
    files = build_objects_file("store.yaml", [item for item in (new.resource, new.pdb) if item])
    if new.values:
        files.append(StageFile("values.yaml", StageFileRole.VALUES, (new.values,), (new.command,)))
    files += build_preview_file(new.preview)
    sentences, assumes = [], [*new.assumes, "you carry over the settings of the old server"]
    if missing_operator:
        sentences.append(f"First install {missing_operator.title} ({missing_operator.guide}).")
        assumes.insert(0, f"you install {missing_operator.title}")
    if new.needs_password and not old.password:
        secret, key = order.password["name"], order.password["key"]
        sentences.append(f"Create the Secret {secret}, with the password of the old superuser in its key {key}.")
    if has_other_policies:
        assumes.append("the policies of the cluster and of its network plugin admit the new pods")
    sentences.append(f"Stop all writes to {old.primary.key} until the switch, and install {new.title} beside it.")
    sentences.append(new.data_step or f"To do so, {entry.action or 'set the values of the fix'}.")
    if entry.then:
        sentences.append(f"Then {entry.then}.")
    return StageDraft("install", " ".join(sentences), files, assumes)


def _draft_switch(old: OldStore, new: NewStore) -> StageDraft:
    services = list(filter(old.serves_clients, old.services))
    reach = {service.name: old.count_selected(service) for service in services}
    has_write_service = any(old.reaches_primary(service) and reach[service.name] == 1 for service in services)
    files = []
    for service in services:
        selector = new.writers if old.reaches_primary(service) else new.readers
        # Writers have a Service of their own, so this one stays up through a failover, as it has so far.
        if has_write_service and reach[service.name] > 1 and selector != new.readers:
            selector = new.selector
        files.append(build_patch_file(_repoint(old, service, selector)))
    names = f"{plural(len(services), 'Service', 'Services')} {listed([item.key for item in services], len(services))}"
    text = f"Once the new store has all data, point the {names} at it. Restart the clients, and resume writes."
    if services and (release := old.objects.name_release(ObjectRef("Service", old.namespace, services[0].name))):
        text += f" Make this change in {release}, which would undo a patch."
    assumes = []
    if old.primary.kind == "StatefulSet" and (headless := next((item for item in services if item.headless), None)):
        assumes.append(f"no client calls a pod by its own name, such as {old.primary.name}-0.{headless.name}")
    return StageDraft("switch", text, files, assumes)


def _repoint(old: OldStore, service: Service, selector: Labels) -> Object:
    """Return the patch after which *service* has only this *selector*, and keeps its own ports."""
    old_keys = [rule.key for rule in service.selector.requirements] if service.selector else []
    spec: Object = {"selector": dict.fromkeys(key for key in old_keys if key not in selector) | dict(selector)}
    targets = {port.port: old.translate_port(port.target_port) for port in service.ports}
    changed = (port for port in service.ports if targets[port.port] != port.target_port)
    if ports := [{"port": port.port, "targetPort": targets[port.port]} for port in changed]:
        spec["ports"] = ports
    return build_header(ObjectRef("Service", service.namespace, service.name)) | {"spec": spec}


def _draft_retire(old: OldStore, policies: Sequence[ObjectRef]) -> StageDraft:
    cluster, namespace = old.objects.cluster, old.namespace
    refs = [ObjectRef(*member.full_key) for member in old.members]
    for hpa in (hpa for member in old.members for hpa in cluster.find_hpas(member)):
        refs.append(ObjectRef("HorizontalPodAutoscaler", namespace, hpa.name))
    for pdb in cluster.disruption_budgets:
        if pdb.namespace == namespace and old.is_alone_in(pdb.selector):
            refs.append(ObjectRef("PodDisruptionBudget", namespace, pdb.name))
    refs += (ObjectRef("Service", namespace, item.name) for item in old.services if not old.serves_clients(item))
    refs += policies
    names = listed([f"{ref.kind} {ref.name}" for ref in refs], len(refs))
    text = f"Once the new store works and has backups, delete {names} in {namespace}. Keep the old PVCs."
    if release := old.objects.name_release(refs[0]):
        text += f" Remove only these objects from {release}, because uninstalling or pruning it can delete a PVC."
    return StageDraft("retire", text, [build_deletions_file(refs)])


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
        own = (policy for policy in self._local if self._old.is_alone_in(policy.subject.pods))
        unused = [policy.name for policy in own if not self._selects_new(policy)]
        unused += (policy["metadata"]["name"] for policy in self._build_for_copy())
        return [ObjectRef(KIND, self._old.namespace, name) for name in unused]

    def has_other_kinds(self) -> bool:
        """Return True if a policy of the cluster or of its network plugin may apply to the new pods."""
        policies = self._cluster.network_policies
        return any(item.tier != NAMESPACED and item.namespace in ("", self._old.namespace) for item in policies)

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
