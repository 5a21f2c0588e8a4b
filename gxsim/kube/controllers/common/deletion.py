"""Pod deletion with grace periods and finalizers (CheckGracefulDelete in pkg/registry/core/pod)."""

from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.workloads import Jobs

# An eviction writes the DisruptionTarget condition and then deletes the pod: addConditionAndDeletePod in kubernetes
# pkg/controller/tainteviction/taint_eviction.go, and pkg/registry/core/pod/storage/eviction.go.
EVICTION_WRITES = 2


def delete_pod(state: ClusterState, pod: int, now: float, grace_s: float | None = None) -> None:
    """Delete *pod* gracefully, or immediately if it is unscheduled, is finished or *grace_s* is 0.

    Static pods are unaffected: only their mirror pod would be deleted, and the kubelet recreates it at once
    (``tryReconcileMirrorPods`` in pkg/kubelet).
    """
    if not state.pod_exists[pod] or state.details.pod_static[pod]:
        return
    if state.pod_node[pod] == PENDING or state.pod_phase[pod] > PHASE_RUNNING or grace_s == 0:
        if not state.pod_terminating[pod]:
            state.terminate(pod, now, 0.0)
        remove_pod(state, pod, now)
    elif not state.pod_terminating[pod] or grace_s is not None:
        state.terminate(pod, now, grace_s)


def remove_pod(state: ClusterState, pod: int, now: float) -> None:
    """Remove the object of a terminating *pod*, unless its Job's finalizer still keeps it."""
    if not has_finalizer(state, pod):
        state.delete(pod)
    elif not state.details.pod_released[pod]:
        state.release(pod, now)


def has_finalizer(state: ClusterState, pod: int) -> bool:
    """Return True if the ``batch.kubernetes.io/job-tracking`` finalizer keeps *pod*.

    Unscheduled pods are never kept.
    """
    owner = int(state.pod_owner[pod])
    if owner == NO_OWNER or state.owners[owner].kind != "Job" or state.owners[owner].deleted:
        return False
    status = state.records.take(Jobs).statuses.get(owner)
    return (
        status is not None and status.ended_s is None and pod not in status.counted and state.pod_node[pod] != PENDING
    )
