"""Describe what the manifests beside a snapshot changed, and how far their rollouts got."""

from collections.abc import Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Gap, GapReason, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Service
from gxsim.util.grouping import group_by
from gxsim.util.units import counted
lazy from gxsim.analysis.inputs.rollout_run import ManifestRollout

STALLED = "the rollout stalls"  # the cause of a gap that a later edit may close


def describe_rollout(
    rollout: ManifestRollout, created: Sequence[int], deleted: Sequence[int], preempted: Mapping[int, int]
) -> list[Note]:
    """Return a note on each workload, Service and node that *rollout* changed.

    *created* and *deleted* are the rows of its new and removed pods. *preempted* counts the preempted pods of other
    workloads, by owner row.
    """
    root = pod_top_owners(rollout.state)
    created_by_owner, deleted_by_owner = group_by(created, root.item), group_by(deleted, root.item)
    return [
        *(_workload_note(rollout, row, root, created_by_owner[row], deleted_by_owner[row]) for row in rollout.changed),
        *(_service_note(service) for service in rollout.cluster.services if service.live),
        *(_taint_note(rollout, node) for node in rollout.taints),
        *(_preemption_note(rollout, row, count) for row, count in preempted.items()),
    ]


def unsettled_note(key: tuple[str, str, str], reason: GapReason, cause: str) -> Note:
    """Build the note that *cause* keeps the object *key* from becoming what its manifest says."""
    ref = ObjectRef(*key)
    text = f"its change does not take full effect: {cause}"
    return Note(category=UNKNOWN, subject=ref.with_kind, reason=text, gap=Gap((ref,), reason, cause))


def _workload_note(
    rollout: ManifestRollout, row: int, root: NDArray[np.int64], created: Sequence[int], deleted: Sequence[int]
) -> Note:
    """Describe what a manifest changed in the workload in *row*, and how far its rollout got.

    *created* and *deleted* are the rows of its new and removed pods. *root* holds each pod's top-level owner row.
    """
    workload, live = rollout.changed[row], rollout.changed[row].live
    unready_text = ""
    if unready := sum(not rollout.state.pod_ready[pod] for pod in created):
        unready_text = f", {unready} not ready"
        if why := rollout.explain_volume_failure(created):
            unready_text += f" as {why}"
    if live is None:
        reason = f"a manifest adds it: {counted(len(created), 'pod')}{unready_text}"
    elif live.template is workload.template and live.replicas == workload.replicas:
        reason = f"a manifest lets its rollout go on: {counted(len(created), 'new pod')}{unready_text}"
    elif live.template is workload.template:
        reason = f"it is scaled from {counted(live.replicas, 'pod')} to {workload.replicas}{unready_text}"
    else:
        reason = "a manifest changes its pod template"
        if live.replicas != workload.replicas:
            reason += f" and scales it from {counted(live.replicas, 'pod')} to {workload.replicas}"
        if not created:
            reason += _explain_no_new_pods(rollout, row, root, deleted)
        else:
            reason += f": {counted(len(created), 'new pod')}"
            if unready:
                reason += f"{unready_text}: the rollout is stuck"
    if rejection := rollout.rejections.get(row, ""):
        reason += f"; new pods are rejected: {rejection}"
    code = NoteCode.MANIFEST_ADDS if live is None else NoteCode.MANIFEST_CHANGES
    return Note(
        category=ASSUMED,
        subject=f"{workload.kind} {workload.key}",
        reason=reason,
        source=workload.source,
        code=code,
    )


def _explain_no_new_pods(rollout: ManifestRollout, row: int, root: NDArray[np.int64], deleted: Sequence[int]) -> str:
    """Return a clause on why the changed template of the workload in *row* produced no new pod.

    The clause is empty if the workload is scaled to 0. *deleted* are the rows of its removed pods, and *root* holds
    each pod's top-level owner row.
    """
    if not rollout.changed[row].replicas and rollout.changed[row].kind != "DaemonSet":
        return ""
    active = np.flatnonzero(rollout.state.pod_active & (root == row)).tolist()
    if len(active) >= rollout.changed[row].replicas:
        updated = any(rollout.state.pod_owner[pod] != row and _is_updated(rollout.state, pod) for pod in active)
        return "; its pods have it already" if updated else "; no pod is replaced yet"
    if deleted:
        return f"; {counted(len(deleted), 'pod')} terminated, and no node fits new ones"
    return "; no pod is replaced yet"


def _is_updated(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's ReplicaSet has the current template of its Deployment."""
    owner = state.owners[int(state.pod_owner[pod])]
    return owner.parent != NO_OWNER and owner.template.matches_running_pod(state.owners[owner.parent].template)


def _taint_note(rollout: ManifestRollout, node: int) -> Note:
    """Describe how many pods the new NoExecute taint on *node* evicts."""
    name = rollout.state.nodes[node].name
    pods = sum(
        pod < len(rollout.cluster.pods) and rollout.cluster.pods[pod].node_name == name
        for pod in rollout.eviction_delays_s
    )
    reason = f"a manifest gives it a NoExecute taint, which evicts {counted(pods, 'pod')}"
    return Note(
        category=ASSUMED,
        subject=f"Node {name}",
        reason=reason,
        source=rollout.state.nodes[node].source,
        code=NoteCode.MANIFEST_CHANGES,
    )


def _preemption_note(rollout: ManifestRollout, row: int, pods: int) -> Note:
    owner = rollout.state.owners[row]
    preemptors = "the pods of removed nodes" if rollout.removed_rows else "the manifests beside the snapshot"
    reason = f"{counted(pods, 'pod')} preempted by {preemptors}"
    return Note(category=ASSUMED, subject=f"{owner.kind} {owner.key}", reason=reason)


def _service_note(service: Service) -> Note:
    subject, reason = f"Service {service.key}", "a manifest changes which pods are its endpoints"
    return Note(category=ASSUMED, subject=subject, reason=reason, source=service.source, code=NoteCode.MANIFEST_CHANGES)
