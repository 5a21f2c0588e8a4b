"""Resolve pods to their top-level workload by following owner references."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import NO_OWNER
from gxsim.kube.state.records import LogCursor, SharedGroups
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import OwnerReference


@dataclass(slots=True)
class TopOwners:
    """State record of the top-level owner of each owner seen so far. The extra last entry is for NO_OWNER (-1)."""

    rows: NDArray[np.int64] = field(default_factory=lambda: np.array([NO_OWNER], np.int64))


@dataclass(slots=True)
class LiveOwners:
    """State record of the owners that were not deleted when last read, among the first ``seen`` rows."""

    rows: tuple[int, ...] = ()
    seen: int = 0


@dataclass(slots=True)
class OwnerIndex:
    """State record of the owner rows by the fields that never change, among the first ``seen`` rows.

    Each list is sorted and includes deleted owners. Copies of the state share the lists until they add to them.
    """

    by_parent: SharedGroups[int, list[int]] = field(default_factory=lambda: SharedGroups(list))
    by_kind: SharedGroups[str, list[int]] = field(default_factory=lambda: SharedGroups(list))
    top_level_by_key: SharedGroups[str, list[int]] = field(default_factory=lambda: SharedGroups(list))
    seen: int = 0

    def copy(self) -> OwnerIndex:
        return OwnerIndex(self.by_parent.copy(), self.by_kind.copy(), self.top_level_by_key.copy(), self.seen)


def get_owner_index(state: ClusterState) -> OwnerIndex:
    """Return the index, updated for new owners."""
    index = state.records.get_or_create(OwnerIndex)
    for row in range(index.seen, len(state.owners)):
        owner = state.owners[row]
        index.by_parent.edit(owner.parent).append(row)
        index.by_kind.edit(owner.kind).append(row)
        if owner.parent == NO_OWNER:
            index.top_level_by_key.edit(owner.key).append(row)
    index.seen = len(state.owners)
    return index


def children_of(state: ClusterState, parent: int) -> Sequence[int]:
    """Return the rows of the owners that *parent* created, oldest first. Those of NO_OWNER are the top-level owners."""
    return get_owner_index(state).by_parent.get(parent, ())


def owners_of_kind(state: ClusterState, kind: str) -> Sequence[int]:
    """Return the sorted rows of the owners of *kind*, including the deleted ones."""
    return get_owner_index(state).by_kind.get(kind, ())


def owners_with_key(state: ClusterState, key: str) -> Sequence[int]:
    """Return the sorted rows of the top-level owners named ``namespace/name``, of any kind, including deleted ones."""
    return get_owner_index(state).top_level_by_key.get(key, ())


@dataclass(slots=True)
class DesiredReplicas:
    """State record of each owner's replicas, which are 0 once it is deleted."""

    counts: NDArray[np.int64] = field(default_factory=lambda: np.zeros(0, np.int64))
    revised: LogCursor = field(default_factory=LogCursor)


def desired_replicas(state: ClusterState) -> NDArray[np.int64]:
    """Return the replicas of each owner with shape (owners,), and 0 for a deleted one. Do not modify the result."""
    known = state.records.get_or_create(DesiredReplicas)
    if rows := known.revised.read_new(state.revised):
        known.counts = np.pad(known.counts, (0, len(state.owners) - len(known.counts)))
        known.counts[rows] = [0 if state.owners[row].deleted else state.owners[row].replicas for row in rows]
    return known.counts


def live_owners(state: ClusterState) -> tuple[int, ...]:
    """Return the sorted rows of the owners that are not deleted. In a long run, most rows are deleted Jobs."""
    known, owners = state.records.get_or_create(LiveOwners), state.owners
    known.rows = tuple([row for row in (*known.rows, *range(known.seen, len(owners))) if not owners[row].deleted])
    known.seen = len(owners)
    return known.rows


def pod_top_owner(state: ClusterState, pod: int) -> int:
    """Return the row of the pod's top-level owner, such as its Deployment, or NO_OWNER for a bare pod."""
    return top_owner(state, int(state.pod_owner[pod]))


def top_owner(state: ClusterState, owner: int) -> int:
    """Return the row of the top-level owner of *owner*, such as a ReplicaSet's Deployment or a Job's CronJob.

    An owner without a parent, or NO_OWNER, is returned unchanged.
    """
    while owner != NO_OWNER and state.owners[owner].parent != NO_OWNER:
        owner = state.owners[owner].parent
    return owner


def pod_top_owners(state: ClusterState, pods: NDArray[np.intp] | None = None) -> NDArray[np.int64]:
    """Return the row of the top-level owner, or NO_OWNER, of each of *pods*, which are by default all."""
    known = state.records.get_or_create(TopOwners)
    if unseen := range(len(known.rows) - 1, len(state.owners)):
        known.rows = np.append(known.rows[:-1], [*(top_owner(state, owner) for owner in unseen), NO_OWNER])
    return known.rows[state.pod_owner if pods is None else state.pod_owner[pods]]


@dataclass(slots=True)
class OwnedPods:
    """State record of the pod rows of each top-level owner, among the first ``seen`` rows. Copies share the lists."""

    by_owner: SharedGroups[int, list[int]] = field(default_factory=lambda: SharedGroups(list))
    seen: int = 0

    def copy(self) -> OwnedPods:
        return OwnedPods(self.by_owner.copy(), self.seen)


def active_pods_of(state: ClusterState, owner: int) -> NDArray[np.intp]:
    """Return the rows of the active pods whose top-level owner is *owner*."""
    known = state.records.get_or_create(OwnedPods)
    if known.seen < len(state.pod_owner):
        unseen = np.arange(known.seen, len(state.pod_owner))
        for pod, top in zip(unseen.tolist(), pod_top_owners(state, unseen).tolist(), strict=True):
            known.by_owner.edit(top).append(pod)
        known.seen = len(state.pod_owner)
    pods = np.array(known.by_owner.get(owner, ()), np.intp)
    return pods[state.pod_active[pods]]


def pods_by_top_owner(state: ClusterState, owners: Sequence[int] | None = None) -> defaultdict[int, list[int]]:
    """Group the pod rows of the top-level *owners*, by default all, by owner row. Bare pods are under NO_OWNER."""
    tops = pod_top_owners(state)
    rows = np.arange(len(tops)) if owners is None else np.flatnonzero(np.isin(tops, owners))
    pods = defaultdict[int, list[int]](list)
    for pod, top in zip(rows.tolist(), tops[rows].tolist(), strict=True):
        pods[top].append(pod)
    return pods


def owner_name(state: ClusterState, pod: int) -> str:
    """Return the name of the pod's top-level workload, or the pod's own name for a bare pod."""
    owner = pod_top_owner(state, pod)
    return state.pod_names[pod] if owner == NO_OWNER else state.owners[owner].name


def pod_workload(state: ClusterState, pod: int) -> Workload | None:
    """Return the pod's top-level workload, or None if it has none."""
    owner = pod_top_owner(state, pod)
    return None if owner == NO_OWNER else state.owners[owner].workload


def pod_workload_key(state: ClusterState, pod: int) -> str:
    """Return the ``namespace/name`` of the pod's top-level workload, or of the pod itself if it has none."""
    return f"{state.template_of(pod).namespace}/{owner_name(state, pod)}"


def pod_workload_kind(state: ClusterState, pod: int) -> str:
    """Return the kind of the pod's top-level workload, or ``Pod`` for a bare pod."""
    owner = pod_top_owner(state, pod)
    return "Pod" if owner == NO_OWNER else state.owners[owner].kind


def is_bare(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* is not static and has no owner of any kind, simulated or not."""
    return state.pod_owner[pod] == NO_OWNER and not state.pod_static[pod] and unsimulated_owner(state, pod) is None


def unsimulated_owner(state: ClusterState, pod: int) -> OwnerReference | None:
    """Return the owner of a pod that no simulated controller replaces. It need not be the pod's controller."""
    if state.pod_owner[pod] != NO_OWNER or state.pod_static[pod] or pod >= len(state.cluster.pods):
        return None
    return state.cluster.pods[pod].owner or state.cluster.pods[pod].other_owner


def describe_unsimulated_owner(state: ClusterState, pod: int) -> str:
    """Name the ``unsimulated_owner`` of *pod*, such as ``Workflow ci/build``; empty if it has none."""
    owner = unsimulated_owner(state, pod)
    return f"{owner.kind} {state.template_of(pod).namespace}/{owner.name}" if owner else ""
