"""Turn a placed state into a snapshot, with changed manifests applied to it. Nothing is simulated."""

from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import fields, replace
from typing import Any

import numpy as np

from gxsim.analysis.fit.placement.place import Placed
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.controllers.admission.new_defaults import defaulting_context, is_equal_ignoring_defaults
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owners
from gxsim.loader.apply.inferred_workloads import infer_running_versions
from gxsim.loader.apply.storage_classes import with_retroactive_default
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.operators.detection import with_current_settings
from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Cluster, Workload, explain_held_back
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import OwnerReference, Pod
from gxsim.simulation.storage.volume_expansion import expand_volume
from gxsim.util.nested_fields import mapping_at

Key = tuple[str, str, str]  # kind, namespace, name
PodLabels = Mapping[str, Mapping[str, str | None]]  # by the key of the pod; None removes a label


def as_snapshot_case(placed: Placed) -> Case:
    """Return the Case of *placed* with its pods bound to their nodes, as a snapshot would show them."""
    return replace(placed.case, cluster=overlay_on_state(placed.state, placed.state.cluster), placement=None)


def overlay_on_state(state: ClusterState, cluster: Cluster, recreated: Container[Key] = ()) -> Cluster:
    """Return *cluster* combined with the pods, PVCs and PVs of *state*, as if its manifests were applied there.

    The workloads whose keys are in *recreated* are deleted first, so those of *cluster* are new objects.
    """
    pvcs = {pvc.key: pvc for pvc in cluster.claims}
    volumes = {volume.name: volume for volume in cluster.volumes} | dict(state.storage.volumes)
    for key, pvc in state.storage.claims.items():
        # Of the spec of a PVC, only its request can be raised.
        is_raised = key in pvcs and pvcs[key].size_bytes > pvc.size_bytes
        pvcs[key] = replace(pvc, size_bytes=pvcs[key].size_bytes) if is_raised else pvc
        if is_raised and pvc.volume in volumes:
            volumes[pvc.volume] = expand_volume(volumes[pvc.volume], pvcs[key].size_bytes, cluster)
    # nodeAffinity can be added to a PV, but not changed
    for volume in (volume for volume in cluster.volumes if volume.node_affinity):
        if volumes[volume.name].node_affinity is None:
            volumes[volume.name] = replace(volumes[volume.name], node_affinity=volume.node_affinity)
    cluster = _with_old_defaults(state.cluster, cluster)
    pods = tuple(_carry_over_pods(state, cluster, recreated))
    applied_kinds = cluster.applied_kinds
    if any(not pod.node_name and pod.owner is None for pod in pods):
        applied_kinds = applied_kinds | {"Pod"}
    old_nodes = {node.name: node for node in state.cluster.nodes}
    if any(
        node.name not in state.node_index or _may_take_more(node, old_nodes.get(node.name)) for node in cluster.nodes
    ):
        applied_kinds = applied_kinds | {"Node"}
    overlaid = replace(
        cluster.as_update_of(state.cluster.services, state.cluster.nodes),
        pods=pods,
        applied_kinds=applied_kinds,
        workloads=tuple(_link_live_workloads(cluster, state, recreated)),
        claims=tuple(pvcs.values()),
        volumes=tuple(volumes.values()),
        notes=(*cluster.notes, *notes_on_smaller_nodes(state, cluster)),
    )
    return with_current_settings(with_retroactive_default(overlaid), cluster)


def notes_on_smaller_nodes(state: ClusterState, cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each node that *cluster* shrinks below what its pods in *state* request."""
    for node in (node for node in cluster.nodes if node.name in state.node_index):
        row = state.node_index[node.name]
        for name, before in state.nodes[row].allocatable.items():
            now, column = node.allocatable.get(name, 0), state.resource_index.get(name)
            if column is not None and now < min(before, state.requested[row, column]):
                gap = Gap((ObjectRef("Node", "", node.name),), GapReason.OVERCOMMITTED_NODE, name)
                reason = f"which pods its kubelet rejects for lack of {name}"
                yield Note(category=NOT_MODELLED, subject=f"Node {node.name}", reason=reason, gap=gap)


# ---- workloads ------------------------------------------------------------------------------------------------------


def _workloads_by_key(cluster: Cluster) -> dict[Key, Workload]:
    return {workload.full_key: workload for workload in cluster.workloads}


def _may_take_more(node: Node, old: Node | None) -> bool:
    """Return True if an edit of the *old* node may end a rejection that the real scheduler has reported."""
    if old is None or old is node:
        return False
    is_larger = any(amount > old.allocatable.get(name, 0) for name, amount in node.allocatable.items())
    is_opened = (old.unschedulable and not node.unschedulable) or any(taint not in node.taints for taint in old.taints)
    return is_larger or is_opened or node.labels != old.labels


def _with_old_defaults(old: Cluster, new: Cluster) -> Cluster:
    """Return *new*, keeping the pod templates of *old* that differ only by admission defaults.

    A changed LimitRange or PriorityClass does not replace running pods.
    """
    policies = [
        (side.limit_ranges, [priority_class.manifest for priority_class in side.priority_classes])
        for side in (old, new)
    ]
    if policies[0] == policies[1] and not old.has_new_defaults:
        return new
    current, context = _workloads_by_key(old), defaulting_context(new)
    workloads = tuple(
        replace(workload, template=live.template)
        if (live := current.get(workload.full_key))
        and is_equal_ignoring_defaults(live.template, workload.template, context)
        else workload
        for workload in new.workloads
    )
    return replace(new, workloads=workloads, has_new_defaults=True)


def _link_live_workloads(cluster: Cluster, state: ClusterState, recreated: Container[Key]) -> Iterator[Workload]:
    """Yield the workloads of *cluster*.

    A changed one gets its current version from *state* as ``live``, which starts a rollout.
    """
    current = _workloads_by_key(state.cluster)
    current |= infer_running_versions([new for new in cluster.workloads if new.full_key not in current], cluster)
    for workload in cluster.workloads:
        live = current.get(workload.full_key)
        if live is None or workload.full_key in recreated:
            yield replace(workload, added=True)
            continue
        desired = _share_equal_template(live, workload)
        if desired.template is not live.template and not live.template.is_same_revision(desired.template):
            yield replace(desired, live=live)
        elif live.replicas != desired.replicas or explain_held_back(live) not in ("", explain_held_back(desired)):
            yield replace(
                desired, live=live if desired.template is live.template else replace(live, template=desired.template)
            )
        else:
            yield live if desired is live or desired == live else desired


def _share_equal_template(live: Workload, workload: Workload) -> Workload:
    """Return *workload* with the template object of *live* if both are equal. Templates are compared by identity."""
    old, new = live.template, workload.template
    is_copy = old is not new and all(getattr(old, field.name) == getattr(new, field.name) for field in fields(old))
    return replace(workload, template=old) if is_copy else workload


# ---- pods -----------------------------------------------------------------------------------------------------------


def _carry_over_pods(state: ClusterState, cluster: Cluster, recreated: Container[Key]) -> Iterator[Pod]:
    """Yield the pods of *state* that survive the change to *cluster*, each on its node, then the new pods."""
    known = {(pod.template.namespace, pod.name): pod for pod in state.cluster.pods}
    written = {(pod.template.namespace, pod.name): pod for pod in cluster.pods}
    old, new = _workloads_by_key(state.cluster), _workloads_by_key(cluster)
    labels = {node.name: node.labels for node in state.cluster.nodes}
    relabelled = {node.name: node for node in cluster.nodes if labels.get(node.name, node.labels) != node.labels}
    root, existing = pod_top_owners(state), set[tuple[str, str]]()
    for row in np.flatnonzero(state.pod_exists).tolist():
        name = (state.template_of(row).namespace, state.pod_names[row])
        existing.add(name)
        pod = _to_snapshot_pod(state, row, known.get(name))
        if pod is None:
            continue
        if root[row] == NO_OWNER:
            bare = written.get(name)
            if bare is not None:
                is_unchanged = bare.template.manifest.get("spec") == pod.template.manifest.get("spec")
                yield pod if is_unchanged else bare
            continue
        owner = state.owners[root[row]]
        key = owner.workload.full_key
        if owner.kind == "DaemonSet" and pod.node_name in relabelled:
            template = new[key].template if key in new else owner.template
            if not selects_node(template, relabelled[pod.node_name]):
                continue
        if (key in new or key not in old) and key not in recreated:
            yield pod
    yield from (pod for name, pod in written.items() if name not in existing)


def _to_snapshot_pod(state: ClusterState, row: int, pod: Pod | None) -> Pod | None:
    """Return the pod at index *row* as a snapshot would show it. *pod* is its definition in the input, if any.

    Return None for a Pending pod that is not in the input, because its controller recreates it.
    """
    node = int(state.pod_node[row])
    if pod is not None and (pod.node_name or node == PENDING):
        return pod
    if node == PENDING:
        return None
    running: dict[str, Any] = {"node_name": state.nodes[node].name, "phase": "Running", "ready": True}
    if pod is not None:
        return replace(pod, **running)
    owner, template = state.owners[state.pod_owner[row]], state.template_of(row)
    reference = OwnerReference(kind=owner.kind, name=owner.name)
    return Pod(name=state.pod_names[row], template=template, owner=reference, **running)


def find_edited_labels(before: Sequence[Document], after: Sequence[Document]) -> PodLabels:
    """Return the labels that differ between the documents of each Pod that both sides have."""
    edited = {document for document in {*before} ^ {*after} if document.kind == "Pod"}
    originals = {document.identity: document for document in before if document in edited}
    labels = {}
    for document in after:
        if document in edited and (original := originals.get(document.identity)):
            old, new = (mapping_at(side.value, "metadata", "labels") for side in (original, document))
            key = f"{object_namespace(document.value)}/{object_name(document.value)}"
            labels[key] = {name: new.get(name) for name in {**old, **new} if old.get(name) != new.get(name)}
    return labels


def relabel_pods(cluster: Cluster, labels: PodLabels) -> Cluster:
    """Give the pods of *cluster* the edited *labels*, as ``kubectl label`` does. They keep all their other labels."""
    pods = []
    for pod in cluster.pods:
        if edited := labels.get(pod.key):
            merged = {name: value for name, value in {**pod.template.labels, **edited}.items() if value is not None}
            pod = replace(pod, template=replace(pod.template, labels=merged))
        pods.append(pod)
    return replace(cluster, pods=tuple(pods))
