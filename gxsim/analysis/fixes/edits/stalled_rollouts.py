"""Advance the rollouts that stall for lack of capacity to their end, to find the capacity that they need."""

from dataclasses import replace

import numpy as np

from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.rollout_notes import STALLED
from gxsim.kube.controllers.workloads.deployment import find_new_replica_set, resolve_fenceposts
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owners
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import REVISION_LABEL


def finish_stalled_rollouts(case: Case, *, keeps_surge: bool) -> Case:
    """Return *case* without the old pods of each edit that waits for a node. Its controller creates all new pods.

    With *keeps_surge*, a Deployment that may have no unavailable pod keeps one old pod, as in its last step. The gaps
    stay, because these rollouts still stall on the present nodes.
    """
    stalled = {ref for note in case.notes if note.gap and note.gap.cause == STALLED for ref in note.gap.objects}
    if not stalled:
        return case
    state = place_case(case).state
    top_owners = pod_top_owners(state)
    workloads = {workload.full_key: workload for workload in case.cluster.workloads}
    dropped: set[str] = set()
    for row in set(top_owners[state.pending_pods()].tolist()):
        if row == NO_OWNER or ObjectRef(*state.owners[row].workload.full_key) not in stalled:
            continue
        workload, pods = state.owners[row].workload, np.flatnonzero(state.pod_active & (top_owners == row)).tolist()
        if workload.kind == "Deployment":
            replica_sets, old = _finish_deployment(state, row, pods, keeps_surge=keeps_surge)
            workloads |= {replica_set.full_key: replica_set for replica_set in replica_sets}
        elif workload.kind == "StatefulSet":
            old = [pod for pod in pods if state.template_of(pod).labels.get(REVISION_LABEL) != workload.update_revision]
            workloads[workload.full_key] = replace(workload, current_revision=workload.update_revision)
        else:
            continue
        dropped.update(state.pod_key(pod) for pod in pods if pod in old or state.pod_node[pod] == PENDING)
    remaining = tuple(pod for pod in case.cluster.pods if pod.key not in dropped)
    return replace(case, cluster=replace(case.cluster, workloads=tuple(workloads.values()), pods=remaining))


def _finish_deployment(
    state: ClusterState, row: int, pods: list[int], *, keeps_surge: bool
) -> tuple[list[Workload], list[int]]:
    """Return the ReplicaSets of the Deployment in *row* at the end of its rollout, and the *pods* that are gone."""
    deployment = state.owners[row]
    rows = [index for index, owner in enumerate(state.owners) if owner.parent == row and not owner.deleted]
    new = find_new_replica_set(state, deployment, rows)
    if new is None:
        return [], []
    replicas = dict.fromkeys(rows, 0) | {new: deployment.replicas}
    old = [pod for pod in pods if state.pod_owner[pod] != new and state.pod_node[pod] != PENDING]
    workload = deployment.workload
    _, max_unavailable = resolve_fenceposts(deployment.replicas, workload)
    if keeps_surge and old and not max_unavailable:
        replicas[int(state.pod_owner[old.pop()])] = 1
    return [replace(state.owners[index].workload, replicas=count) for index, count in replicas.items()], old
