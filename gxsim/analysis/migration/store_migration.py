"""Move a store to a new one in four stages: prepare, install beside the old one, switch its Services, and retire it."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.stage import StageFile, StageFileRole
from gxsim.analysis.migration.files import (
    Migration,
    Object,
    StageDraft,
    build_deletions_file,
    build_header,
    build_objects_file,
    build_patch_file,
    build_preview_file,
)
from gxsim.analysis.migration.network_policies import MigrationPolicies
from gxsim.analysis.migration.old_store import OldStore
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.new_stores.base import Labels, NewStore, StoreOperator, StoreOrder
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.remedy_entry import RemedyEntry
from gxsim.util.sentences import Aside
from gxsim.util.units import listed, plural

RETAIN_PVCS = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}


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
