"""Pod deletion with grace periods and finalizers, and the order in which a ReplicaSet scales down.

Sources: CheckGracefulDelete in kubernetes pkg/registry/core/pod, and ActivePodsWithRanks.Less in
pkg/controller/controller_utils.go.
"""

import math
import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cmp_to_key

from msgspec import Struct

from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, ClusterState
from gxsim.kube.state.workloads import Jobs
from gxsim.util.rng import Streams

DELETION_COST = "controller.kubernetes.io/pod-deletion-cost"  # Pods with a lower cost are deleted first.
UID_DIGITS = 12  # Hex digits of a generated UID; enough to tell pods apart.
COST = re.compile(r"0|-\d+|[1-9]\d*")  # Other values count as 0 (GetDeletionCostFromPodAnnotations).


class DeletionCandidate(Struct, frozen=True):
    """The attributes by which a pod is ranked for deletion. Durations derive from whole-second API timestamps."""

    usefulness: tuple[float, ...]  # (bound, running, Ready, deletion cost, -related pods on its node)
    ready_for_s: float | None  # None if not Ready.
    restarts: int
    age_s: float
    uid: str


def sort_for_deletion(
    state: ClusterState, pods: Sequence[int], related: Iterable[int], now: float, new_uid: Callable[[int], str]
) -> list[int]:
    """Sort *pods* so that the first is deleted first.

    Pods that share a node with more of the *related* pods go earlier. Ages are compared on a log2 scale, and within one
    bucket the lowest UID goes first. *new_uid* provides the UID of a pod that is not in the snapshot. Kubernetes breaks
    exact ties by the arbitrary order of its cache; here *new_uid* breaks them too.
    """
    pods_per_node = Counter(int(state.pod_node[pod]) for pod in related)
    uids = {pod: new_uid(pod) for pod in pods}
    candidates = {
        pod: _make_candidate(state, pod, pods_per_node[int(state.pod_node[pod])], now, uids[pod]) for pod in pods
    }
    listed = sorted(pods, key=lambda pod: (uids[pod], -pod))

    def compare(pod: int, other: int) -> int:
        return _compare(candidates[pod], candidates[other])

    return sorted(listed, key=cmp_to_key(compare))


def make_uid_generator(streams: Streams, state: ClusterState) -> Callable[[int], str]:
    """Return a function that maps a pod row to a random but reproducible UID prefix."""

    def generate_uid(pod: int) -> str:
        share = streams.draw_one("replica-set/victims", int(state.pod_draw_key[pod]))
        return f"{int(share * 16**UID_DIGITS):0{UID_DIGITS}x}"

    return generate_uid


def _make_candidate(state: ClusterState, pod: int, colocated: int, now: float, new_uid: str) -> DeletionCandidate:
    """Collect the attributes that rank *pod* for deletion. *colocated* counts the related pods on its node."""
    ready = bool(state.pod_ready[pod])
    cost = deletion_cost(state.template_of(pod).annotations)
    bound, running = state.pod_node[pod] != PENDING, state.pod_phase[pod] == PHASE_RUNNING
    return DeletionCandidate(
        usefulness=(bound, running, ready, cost, -colocated),
        ready_for_s=now - to_api_time_s(state, float(state.pod_ready_since_s[pod])) if ready else None,
        restarts=int(state.pod_restarts[pod]),
        age_s=now - to_api_time_s(state, float(state.pod_created_s[pod])),
        uid=state.input_uid(pod) or new_uid,
    )


def deletion_cost(annotations: Mapping[str, str]) -> int:
    cost = annotations.get(DELETION_COST, "")
    return int(cost) if COST.fullmatch(cost) else 0


def to_api_time_s(state: ClusterState, time_s: float) -> float:
    """Round a simulation time down to a whole Unix second, as API timestamps are."""
    epoch_s = state.cluster.taken_unix_s or 0.0
    return math.floor(round(epoch_s + time_s, 3)) - epoch_s


def _compare(first: DeletionCandidate, second: DeletionCandidate) -> int:
    """Return a negative number if *first* is deleted before *second*, a positive one if after, and 0 for a tie."""
    if first.usefulness != second.usefulness:
        return -1 if first.usefulness < second.usefulness else 1
    if first.ready_for_s is not None and second.ready_for_s is not None and first.ready_for_s != second.ready_for_s:
        return _compare_ages(first.ready_for_s, second.ready_for_s) or _compare_uids(first.uid, second.uid)
    if first.restarts != second.restarts:
        return second.restarts - first.restarts
    if first.age_s != second.age_s:
        return _compare_ages(first.age_s, second.age_s) or _compare_uids(first.uid, second.uid)
    return 0


def _compare_ages(age_s: float, other_s: float) -> int:
    """Compare two ages by the floor of their log2 in nanoseconds (logarithmicRankDiff).

    Negative means *age_s* is younger.
    """
    rank, other = (int(math.log2(span_s * 1e9)) if span_s * 1e9 >= 1 else -1 for span_s in (age_s, other_s))
    return rank - other


def _compare_uids(uid: str, other: str) -> int:
    return (uid > other) - (uid < other)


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
    status = state.records.get_or_create(Jobs).statuses.get(owner)
    return (
        status is not None and status.ended_s is None and pod not in status.counted and state.pod_node[pod] != PENDING
    )
