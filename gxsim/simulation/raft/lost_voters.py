"""Map member pods to stable voter names, and detect those that start without their voter's Raft log.

A leader tells a follower to commit what that follower has acknowledged. One that has lost those entries panics:
'tocommit is out of range. Was the raft log corrupted, truncated, or lost?' (commitTo in etcd-io/raft log.go, which
etcd, K3s and Fabric's etcdraft use). It cannot vote until it is removed from the group and added as a new member.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.kube.kubelet.node_local_data import has_persistent_data, host_paths, working_dirs
from gxsim.kube.state import NO_OWNER, PHASE_RUNNING, ClusterState, Event, pod_top_owner
from gxsim.kube.state.control_plane import ControlPlaneStatus
from gxsim.kube.state.lost_disks import LostDisks, find_lost_volumes
from gxsim.kube.state.ownership import pod_top_owners
from gxsim.kube.state.records import LogCursor
from gxsim.model.spec.model import ConsensusGroup

VOTER_LOST = "VoterLost"  # an Event reason
DISK_ERASED = "its log was on an erased disk"


class LogLocation(NamedTuple):
    """Where a pod keeps its Raft log.

    Pods with the same ``key`` share the log, and ``loss`` says why others lack it.
    """

    key: tuple[object, ...]
    loss: str


@dataclass(slots=True)
class VoterLogs:
    """State record, one per group, of where each voter's log is and since when pods have run without it."""

    pods: LogCursor = field(default_factory=LogCursor)
    locations: dict[str, LogLocation] = field(default_factory=dict)  # by voter name
    erasures: dict[str, int] = field(default_factory=dict)  # how often that disk had been erased before
    lost_s: dict[int, float] = field(default_factory=dict)  # by pod row
    rebooted: set[int] = field(default_factory=set)  # pods whose host stopped while they were on it


def voter_logs(state: ClusterState, group: ConsensusGroup) -> VoterLogs:
    """Return the ``VoterLogs`` record of *group*."""
    return state.records.get_or_create(VoterLogs, name=group.name)


class LostVoters:
    """Controller that compares the log location of each starting member pod with its voter's original one."""

    def __init__(self, groups: Sequence[ConsensusGroup]):
        self.groups = [group for group in groups if group.namespace]  # the others have no pods to follow

    def reconcile(self, state: ClusterState, now: float) -> bool:
        for group in self.groups:
            for pod in voter_logs(state, group).pods.read_new(state.touched):
                template = state.template_of(pod)
                if not group.selects_pod(template.namespace, template.labels):
                    continue
                if state.pod_terminating[pod] or not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
                    state.records.get_or_create(EndedMembers).since_s.setdefault(pod, now)
                if not group.rejoins_empty:
                    _check_pod(state, group, pod, now)
        return False

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf


def _check_pod(state: ClusterState, group: ConsensusGroup, pod: int, now: float) -> None:
    """Mark *pod* as a lost voter, with an Event, if it runs without its voter's original log."""
    logs, node = voter_logs(state, group), int(state.pod_node[pod])
    if not state.pod_running[pod]:
        if node >= 0 and state.node_down[node] > (node in state.records.read(ControlPlaneStatus).cut_off):
            logs.rebooted.add(pod)
        return
    if pod in logs.lost_s:
        return
    location = _log_location(state, pod, rebooted=pod in logs.rebooted)
    voter, erasures = voter_name_for_pod(state, pod), _count_erasures(state, pod)
    original = logs.locations.setdefault(voter, location)
    if erasures != logs.erasures.setdefault(voter, erasures) or location.key != original.key:
        logs.lost_s[pod] = now
        why = DISK_ERASED if location.key == original.key else original.loss
        state.emit(Event(now, "Pod", state.pod_key(pod), VOTER_LOST, why, related=group.name))


def _count_erasures(state: ClusterState, pod: int) -> int:
    """Count how often the disk that holds the log of *pod* has been erased; 0 for a network volume."""
    is_elsewhere = has_persistent_data(state, pod) and not (host_paths(state, pod) or find_lost_volumes(state, pod))
    return 0 if is_elsewhere else state.records.get_or_create(LostDisks).reinstalls[int(state.pod_node[pod])]


def _log_location(state: ClusterState, pod: int, *, rebooted: bool) -> LogLocation:
    """Return the most durable storage of *pod*, which is assumed to hold its Raft log.

    *rebooted* says whether the pod's host has stopped, which clears a memory-backed emptyDir. Source:
    kubernetes.io/docs/concepts/storage/volumes.
    """
    template = state.template_of(pod)
    if has_persistent_data(state, pod):
        deletions = tuple(state.storage.deletions[key] for key in template.persistent_claim_keys)
        if host_paths(state, pod):
            node = int(state.pod_node[pod])
            return LogLocation(("host", node, sum(deletions)), "its log is in a hostPath on another node")
        return LogLocation(("volume", sum(deletions)), "its log was on a deleted PVC")
    if template.ephemeral_claims or working_dirs(state, pod, in_memory=False):
        return LogLocation(("pod", pod), "its log was in an emptyDir or ephemeral volume that was deleted with the pod")
    if working_dirs(state, pod, in_memory=True):
        return LogLocation(("memory", pod, rebooted), "its log was in a memory-backed emptyDir")
    restarts = int(state.pod_restarts[pod])
    return LogLocation(("container", pod, restarts), "its log was in the container filesystem")


class EndedMembers(Struct):
    """State record of when each member pod finished or started terminating, by pod row."""

    since_s: dict[int, float] = {}


def voter_name_for_pod(state: ClusterState, pod: int) -> str:
    """Return the voter name of *pod*: its own name, or that of the original pod that it replaces."""
    root = pod_top_owner(state, pod)
    if root == NO_OWNER or (owner := state.owners[root]).kind not in ("Deployment", "ReplicaSet", "DaemonSet"):
        return state.pod_names[pod]
    pods = np.flatnonzero(pod_top_owners(state)[: pod + 1] == root).tolist()
    replicas = 0 if owner.kind == "DaemonSet" else owner.workload.replicas
    return state.pod_names[pods[0] if replicas == 1 else _find_original_pod(state, pods, replicas)]


def _find_original_pod(state: ClusterState, pods: list[int], replicas: int) -> int:
    """Return the first pod in the chain of replacements that ends with the last of *pods*, all from one workload.

    A new pod replaces one that has ended, preferably on its own node. A surge pod beyond *replicas* replaces the old
    pod that ends next. Any other pod is an additional member, and is its own original.
    """
    is_active, since_s = state.pod_active, state.records.read(EndedMembers).since_s
    ends_s = {pod: math.inf if is_active[pod] else since_s.get(pod, 0.0) for pod in pods}
    originals = dict[int, int]()  # by the pod that holds the slot now
    for pod in pods:
        free = [holder for holder in originals if ends_s[holder] <= max(0.0, state.pod_created_s[pod])]
        on_its_node = [holder for holder in free if state.pod_node[holder] == state.pod_node[pod]]
        holders = originals if len(originals) >= replicas else ()
        old = [holder for holder in holders if state.pod_owner[holder] != state.pod_owner[pod]]
        predecessor = min(on_its_node or free or old, key=ends_s.__getitem__, default=pod)
        originals[pod] = originals.pop(predecessor, pod)
    return originals[pods[-1]]
