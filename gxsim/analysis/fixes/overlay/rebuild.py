"""Rebuild a cluster from edited documents, keeping the current state of everything that was not edited."""

from collections.abc import Collection, Container, Iterable, Iterator, Sequence, Set
from dataclasses import replace
from itertools import filterfalse

from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.apiserver.admission_context import build_admission_context
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.load_share import fit_memory_growth
from gxsim.kube.demand.processes import list_measured_processes
from gxsim.kube.demand.workloads import build_demand, build_demand_with_requests
from gxsim.loader.apply.assumed_storage import with_working_storage
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.apply.missing_pvcs import with_missing_storage
from gxsim.loader.apply.pod_security import ClusterBeforeEdit, drop_rejected_pods, with_pod_security
from gxsim.loader.apply.required_objects import with_required_objects
from gxsim.loader.apply.service_lb import service_of_lb_pod
from gxsim.loader.canonical_order import in_canonical_order
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.node_pools.node_sets import NodeSet
from gxsim.loader.node_pools.offerings import SOURCE as POOL_SOURCE
from gxsim.loader.node_pools.pools import retire_groups, with_node_pools
from gxsim.loader.nodes.assumed_nodes import is_assumed
from gxsim.loader.nodes.cloned_nodes import documents_by_name
from gxsim.loader.nodes.node_shape import SOURCE
from gxsim.loader.nodes.typed_nodes import notes_on_types, notes_on_zones
from gxsim.loader.objects.hpa import KIND
from gxsim.loader.objects.not_modelled import notes_on_fractional_bytes, notes_on_missing_runtime_classes
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.loader.objects.priorities import notes_on_unknown_priorities
from gxsim.loader.operators.detection import with_current_settings
from gxsim.loader.operators.instance_managers import with_instance_managers
from gxsim.loader.usage.metrics import is_metrics
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import (
    ADMITTING_KINDS,
    CONFIGURING_KINDS,
    PLACING_KINDS,
    Cluster,
    Workload,
)
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.metrics import LoadFactors
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import find_pool
from gxsim.model.k8s.status_reports import Trouble
from gxsim.model.spec.model import Model
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted

Key = tuple[str, str, str]  # kind, namespace, name
# An edit of these may end what a snapshot records, such as a rejected pod. ``overlay_on_state`` judges those of Nodes.
UNBLOCKING_KINDS = (ADMITTING_KINDS | CONFIGURING_KINDS | PLACING_KINDS) - {"Node"}


def build_edited_cluster(
    present: Cluster,
    before: Sequence[Document],
    after: Sequence[Document],
    *,
    model: Model,
    strict: bool = False,
    running: ClusterBeforeEdit | None = None,
    load: LoadFactors | None = None,
    removal: NodeSet | None = None,
) -> Cluster:
    """Build the cluster that results from editing the documents *before* into *after*.

    The documents hold only the snapshot and its manifests. The effects of earlier rollouts, such as deleted pods, exist
    only in *present*, so objects that the edit does not touch are taken from there. With *strict*, an object that the
    API server rejects raises ScenarioError. If *present* is already edited, *running* is the cluster in which its pods
    were created. *load* multiplies the load factors of *present*. *removal* has the nodes and node groups that the
    edit removes, as the documents may not show them.
    """
    edited = _find_edited_keys(before, after)
    cluster = _build_with_usage(present, before, after, strict=strict)
    has_usage = present.measured.table or present.measured.hpa_cpu_milli or model.usage
    if has_usage and not cluster.measured.processes:
        cluster = replace(cluster, measured=replace(cluster.measured, processes=list_measured_processes(present)))
    cluster = in_canonical_order(cluster, {workload.full_key for workload in present.workloads})
    cluster = replace(  # the snapshot's coverage is kept, even if a namespace loses its last pods
        cluster,
        load=present.load.times(load) if load else present.load,
        partial_kinds=present.partial_kinds,
        shown_namespaces=present.namespaces_with_known_pods,
        exported_kinds=cluster.exported_kinds | present.exported_kinds,
        confirmed_replicas=cluster.confirmed_replicas | present.confirmed_replicas,
        with_standby=present.with_standby,
    )
    edited |= _find_servicelb_daemonsets(edited, (*present.workloads, *cluster.workloads))
    nodes = tuple(replace(node, source=SOURCE) if node.source == f"{SOURCE}:1" else node for node in cluster.nodes)
    cluster, notes = with_missing_storage(replace(cluster, nodes=_share_nodes(nodes, present, edited)))
    if has_assumed_nodes(present):
        nodes = (*(node for node in present.nodes if is_assumed(node)), *cluster.nodes)
        cluster, notes = replace(with_working_storage(cluster, present), nodes=nodes), []
    notes += [
        *notes_on_unknown_priorities(cluster),
        *notes_on_fractional_bytes(cluster),
        *notes_on_types(cluster.nodes),
    ]
    notes += notes_on_zones(cluster.nodes)
    if cluster.runtime_classes is None:
        notes += _notes_on_runtime_classes(before, after)
    current = {workload.full_key: workload for workload in present.workloads}
    pods = {(pod.template.namespace, pod.name) for pod in present.pods}
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    deleted = edited - workloads.keys()
    unchanged = {
        key: workload for key, workload in current.items() if key not in edited and workload.owner_key not in deleted
    }
    workloads |= unchanged
    scaled = _find_manually_scaled(before, after)
    notes += [note for note in present.notes if note.code is NoteCode.SCALED_UNDER_HPA and note.first]  # earlier edits
    bounds = {hpa.key: (hpa.min_replicas, hpa.max_replicas) for hpa in present.autoscalers}
    for hpa in cluster.autoscalers:
        if bounds.get(hpa.key) != (hpa.min_replicas, hpa.max_replicas):  # an HPA of KEDA may have no document
            edited.add((KIND, hpa.target[1], hpa.name))
        key, subject = hpa.target, f"{hpa.target[0]} {'/'.join(hpa.target[1:])}"
        if key not in workloads or {key, (KIND, key[1], hpa.name)}.isdisjoint(edited):
            continue
        if key in scaled:
            reason = _describe_hpa_reaction(hpa, workloads[key].replicas)
            bounded = hpa.replicas(workloads[key].replicas, 0)
            is_undone, workloads[key] = bounded != workloads[key].replicas, replace(workloads[key], replicas=bounded)
            note = Note(category=ASSUMED, subject=subject, reason=reason, first=is_undone, objects=(ObjectRef(*key),))
            notes.append(replace(note, code=NoteCode.SCALED_UNDER_HPA))
        else:
            replicas = hpa.replicas(workloads[key].replicas, current[key].replicas if key in current else 0)
            workloads[key] = replace(workloads[key], replicas=replicas)
    cluster = with_current_settings(replace(cluster, workloads=tuple(workloads.values())), cluster)
    cluster, rescaled = follow_demand(present, cluster, model, scaled)
    cluster = with_loaded_memory(cluster, model)
    moved = {note.subject for note in rescaled}  # Their HPAs do not leave them at the requested count after all.
    notes = [
        note for note in notes if note.first or note.code is not NoteCode.SCALED_UNDER_HPA or note.subject not in moved
    ]
    notes += rescaled
    cluster, required = with_required_objects(cluster, edited, present.workloads)
    cluster = with_pod_security(cluster, model, after, running or ClusterBeforeEdit(present, before))
    cluster = drop_rejected_pods(cluster, {pod.key for pod in present.pods})
    retired_pvcs = present.retired_pvcs.union(_list_retired_pvcs(present, cluster))
    cluster = replace(
        cluster, software=model.software, retired_groups=present.retired_groups, retired_pvcs=retired_pvcs
    )
    if removal:
        cluster = retire_groups(cluster, removal.groups, removal.nodes)
    cluster = _with_launched_nodes(with_node_pools(cluster, in_apply_order(after), model), present, before, removal)
    cluster = replace(
        cluster,
        notes=(*cluster.notes, *notes, *required),
        pods=tuple(
            pod
            for pod in cluster.pods
            if (pod.template.namespace, pod.name) in pods or ("Pod", pod.template.namespace, pod.name) in edited
        ),
    )
    return with_instance_managers(_outdate_statuses(cluster, present, {*before} ^ {*after}))


def _list_retired_pvcs(present: Cluster, cluster: Cluster) -> Iterator[str]:
    """Yield the keys of the PVCs of each store in *present* that *cluster* has replaced and no longer runs."""
    retired = {item.old_key for item in cluster.replacements} - {workload.key for workload in cluster.workloads}
    for store in (workload for workload in present.workloads if workload.key in retired):
        if not store.claim_templates:  # Otherwise a shared PVC holds other files, such as dumps, which nobody copies.
            yield from store.template.persistent_claim_keys
        for ordinal in range(store.first_ordinal, store.first_ordinal + store.replicas):
            for template in store.claim_templates:
                yield f"{store.namespace}/{store.pvc_name(template, f'{store.name}-{ordinal}')}"


def _outdate_statuses(cluster: Cluster, present: Cluster, changed: Collection[Document]) -> Cluster:
    """Return *cluster* with what the *changed* documents mean for the statuses that the snapshot has recorded.

    An object that is edited in place keeps its status, which says as little afterwards as it does after a manifest.
    """
    edited = {_key(document.value) for document in changed if document.is_live}
    kinds = present.applied_kinds | {kind for kind, _, _ in edited}
    old_limits = {pool.name: pool.limits for pool in present.node_pools}
    if any(pool.limits != old_limits.get(pool.name, pool.limits) for pool in cluster.node_pools):
        kinds |= {"NodePool"}  # The limit of a node group is in no object of its own.
    reports = []
    for report in cluster.status_reports:
        is_unedited = report in present.status_reports and report.full_key not in edited
        if is_unedited or report.trouble is not Trouble.STALLED:
            reports.append(report)
    applied_kinds = cluster.applied_kinds | (kinds & UNBLOCKING_KINDS)
    return replace(cluster, applied_kinds=applied_kinds, status_reports=tuple(reports))


def follow_demand(present: Cluster, cluster: Cluster, model: Model, scaled: Set[Key]) -> tuple[Cluster, list[Note]]:
    """Return the edited *cluster* with the replicas at which its HPAs settle, and a note on each change.

    An HPA whose steady state is the same as in *present* keeps its replicas: the edit is not what would move them. A
    workload that was *scaled* by hand keeps at least that count. *model* has the request rates of *present*.
    """
    if not (cluster.autoscalers and ((demand := build_demand_with_requests(cluster, model, present)) or demand.memory)):
        return cluster, []
    before = find_steady_states(present, build_demand_with_requests(present, model), model.control_plane)
    after = find_steady_states(cluster, demand, model.control_plane)
    workloads, notes = [], []
    for workload in cluster.workloads:
        old, new, replicas = before.get(workload.key), after.get(workload.key), workload.replicas
        if new and new.hpa.target == workload.full_key:
            if workload.full_key in scaled:
                replicas = max(new.replicas, replicas)
            elif old is None or old.replicas != new.replicas:
                replicas = new.replicas
            if replicas != workload.replicas:
                reason = f"HPA {new.hpa.name} scales it from {workload.replicas} to {counted(replicas, 'replica')}"
                if new.is_held_by_memory:
                    reason += " on memory"
                subject = f"{workload.kind} {workload.key}"
                notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))
                workload = replace(workload, replicas=replicas)
        workloads.append(workload)
    if len(notes) > 1:  # Beside the verdict, their names alone would not say what is assumed.
        subject = f"HPAs have scaled {counted(len(notes), 'workload')}"
        summary = Note(category=ASSUMED, subject=subject, reason="they follow the measured usage", first=True)
        notes = [summary, *(replace(note, first=False) for note in notes)]
    return replace(cluster, workloads=tuple(workloads)), notes


def _share_nodes(nodes: Iterable[Node], present: Cluster, edited: Container[Key]) -> tuple[Node, ...]:
    """Return *nodes* with the objects of *present* for the unchanged ones, so that its initial state can be copied."""
    unedited = {node.name: node for node in present.nodes if ("Node", "default", node.name) not in edited}
    return tuple(unedited[node.name] if unedited.get(node.name) == node else node for node in nodes)


def _with_launched_nodes(
    cluster: Cluster, present: Cluster, documents: Sequence[Document], removal: NodeSet | None
) -> Cluster:
    """Return *cluster* with the nodes that pools added to *present* in earlier rollouts, which *documents* lack.

    The nodes in *documents* that pools have replaced since are left out, and so are those of the *removal*.
    """
    if present.node_pools and present.nodes:
        replaced = documents_by_name(documents, "Node").keys() - {node.name for node in present.nodes}
        cluster = replace(cluster, nodes=tuple(node for node in cluster.nodes if node.name not in replaced))
    launched = {node.name: node for node in present.nodes if node.source == POOL_SOURCE}
    for name in documents_by_name(documents, "Node") if launched else ():
        launched.pop(name, None)
    if removal:
        for node in list(launched.values()):
            if node.name in removal.node_names or find_pool(removal.groups, node):
                del launched[node.name]
    csi_nodes = (csi_node for csi_node in present.csi_nodes if csi_node.name in launched)
    return replace(cluster, nodes=(*cluster.nodes, *launched.values()), csi_nodes=(*cluster.csi_nodes, *csi_nodes))


def _build_with_usage(
    present: Cluster, before: Sequence[Document], after: Sequence[Document], *, strict: bool
) -> Cluster:
    """Build the cluster of *after* with the measured usage of *present*, unless the edit changes the metrics.

    This keeps the usage of pods and nodes that the edit deletes.
    """
    if any(map(is_metrics, {*before} ^ {*after})):
        cluster, old = build_cluster(after, strict=strict), present.measured
        measured = replace(
            cluster.measured,
            replicas=old.replicas,
            languages=old.languages,
            hpa_cpu_milli=old.hpa_cpu_milli,
            hpa_memory_bytes=old.hpa_memory_bytes,
        )
        return replace(cluster, measured=measured)
    return replace(build_cluster([*filterfalse(is_metrics, after)], strict=strict), measured=present.measured)


def share_unchanged_documents(before: Sequence[Document], after: Sequence[Document]) -> list[Document]:
    """Return *after* with each unchanged document replaced by the equal one from *before*.

    Edits are detected by object identity, so this makes two separately loaded inputs comparable.
    """
    known = group_by(before, lambda document: document.identity)
    return [next((old for old in known[new.identity] if old is new or old.value == new.value), new) for new in after]


def _find_servicelb_daemonsets(edited: Container[Key], workloads: Iterable[Workload]) -> set[Key]:
    """Return the keys of the K3s ServiceLB DaemonSets among *workloads* whose Services are *edited*."""
    served = ((workload, service_of_lb_pod(workload.template.labels)) for workload in workloads)
    return {workload.full_key for workload, service in served if service and ("Service", *service) in edited}


def _notes_on_runtime_classes(before: Sequence[Document], after: Sequence[Document]) -> Iterator[Note]:
    """Yield the assumptions about RuntimeClasses that edited snapshot objects refer to."""
    old, new = (
        [document.outline for document in documents if document.is_live] for documents in (before, {*after} - {*before})
    )
    classes = [document.value for document in after if document.kind == "RuntimeClass"]
    return notes_on_missing_runtime_classes(sorted(new, key=_key), build_admission_context(classes), old)


def _describe_hpa_reaction(hpa: HorizontalPodAutoscaler, replicas: int) -> str:
    """Describe what the HPA does after its workload is scaled manually to *replicas*."""
    name, bounded = f"{KIND} {hpa.name}", hpa.replicas(replicas, 0)
    if bounded == replicas:
        return f"{name} is assumed to leave it at {replicas} replicas"
    bound = f"{'minimum' if bounded > replicas else 'maximum'} of {counted(bounded, 'replica')}"
    field = "minReplicas" if bounded > replicas else "maxReplicas"
    edit = f"--set {hpa.target[1]}/hpa/{hpa.name}:spec.{field}={replicas}"
    return f"{name} sets it back from {replicas} to its {bound}. To simulate {replicas}, add {edit}"


def _find_edited_keys(before: Sequence[Document], after: Sequence[Document]) -> set[Key]:
    """Return the keys of the objects whose documents were added, removed or changed."""
    changed = (document.value for document in {*before} ^ {*after})
    return {_key(value) for value in changed if isinstance(value, dict)}


def _find_manually_scaled(before: Sequence[Document], after: Sequence[Document]) -> set[Key]:
    """Return the keys of the workloads whose ``replicas`` were edited in place.

    An applied manifest does not count, because it adds a document.
    """
    if len(before) != len(after):
        return set()
    pairs = ((old.outline, new.outline) for old, new in zip(before, after, strict=True) if old is not new)
    edited = ((old, new) for old, new in pairs if _key(old) == _key(new))
    return {_key(new) for old, new in edited if field_at(old, "spec", "replicas") != field_at(new, "spec", "replicas")}


def _key(value: object) -> Key:
    """Return the kind, namespace and name of the manifest *value*."""
    namespace, name = (value_at(value, ("metadata", field)) for field in ("namespace", "name"))
    return value_at(value, ("kind",)), namespace or "default", name


def with_loaded_memory(cluster: Cluster, model: Model) -> Cluster:
    """Return *cluster* with the memory that its load factors add to each pod, once its HPAs have scaled."""
    measured = cluster.measured
    if not (cluster.load and measured.cpu_series):
        return cluster
    demand, added = build_demand(cluster, model.usage), {}
    states = find_steady_states(cluster, demand, model.control_plane)
    for row, entry in enumerate(demand.entries):
        key = entry.workload.key
        growth = fit_memory_growth(measured.table[key]) if entry.series and demand.factors[row] > 1 else None
        if growth is None:
            continue
        pod_milli = growth.busy_milli * demand.factors[row]
        if entry.shares_work:
            replicas = max(states[key].replicas if key in states else 0, entry.workload.replicas, 1)
            pod_milli = demand.cpu_milli[row] / replicas
        if added_bytes := growth.find_added_bytes(float(pod_milli)):
            added[key] = added_bytes
    if added == measured.loaded_memory_bytes:
        return cluster
    return replace(cluster, measured=replace(measured, loaded_memory_bytes=added))
