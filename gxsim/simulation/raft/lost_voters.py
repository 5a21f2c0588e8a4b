"""Member pods that start without the log of the voter whose place they take, and so cannot be that voter.

A leader tells a follower to commit what that has acknowledged. One that has forgotten it panics: 'tocommit is out of
range. Was the raft log corrupted, truncated, or lost?' (commitTo in etcd-io/raft log.go, which etcd, K3s and Fabric's
etcdraft run). It has to be removed from the group and added as a new member.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gxsim.kube.kubelet.empty_dirs import has_lasting_data, working_dirs
from gxsim.kube.kubelet.host_paths import host_paths
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.control_plane import Processes
from gxsim.kube.state.lost_disks import LostDisks, lost_volumes_of
from gxsim.kube.state.records import Log
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.voter_names import EndedMembers, voter_of

VOTER_LOST = "VoterLost"  # the reason of the Event
EMPTIED = "its log was on an erased disk"


class LogPlace(NamedTuple):
    """Where a pod has its Raft log: pods with an equal ``key`` find the same log; ``loss`` is why others do not."""

    key: tuple[object, ...]
    loss: str


@dataclass(slots=True)
class VoterLogs:
    """Where each voter has its log, and since when pods run without it; a record of the state, one per group."""

    pods: Log = field(default_factory=Log)
    places: dict[str, LogPlace] = field(default_factory=dict)  # by the name of the voter
    erasures: dict[str, int] = field(default_factory=dict)  # how often that place had been erased before
    lost_s: dict[int, float] = field(default_factory=dict)  # by the row of the pod
    rebooted: set[int] = field(default_factory=set)  # pods whose host has stopped under them


def voter_logs(state: ClusterState, group: ConsensusGroup) -> VoterLogs:
    """The record of *group*."""
    return state.records.take(VoterLogs, name=group.name)


class LostVoters:
    """Compares where each member pod that starts has its log with where its voter had it first."""

    def __init__(self, groups: Sequence[ConsensusGroup]):
        self.groups = [group for group in groups if group.namespace]

    def reconcile(self, state: ClusterState, now: float) -> bool:
        for group in self.groups:
            for pod in voter_logs(state, group).pods.news(state.touched):
                template = state.templates[state.pod_template[pod]]
                if not group.selects_pod(template.namespace, template.labels):
                    continue
                if state.pod_terminating[pod] or not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
                    state.records.take(EndedMembers).since_s.setdefault(pod, now)
                if not group.rejoins_empty:
                    _look(state, group, pod, now)
        return False

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf


def _look(state: ClusterState, group: ConsensusGroup, pod: int, now: float) -> None:
    logs, node = voter_logs(state, group), int(state.pod_node[pod])
    if not state.pod_running[pod]:
        if node >= 0 and state.node_down[node] > (node in state.records.read(Processes).cut_off):
            logs.rebooted.add(pod)
        return
    if pod in logs.lost_s:
        return
    place = _log_place(state, pod, rebooted=pod in logs.rebooted)
    voter, erasures = voter_of(state, pod), _erasures(state, pod)
    first = logs.places.setdefault(voter, place)
    if erasures != logs.erasures.setdefault(voter, erasures) or place.key != first.key:
        logs.lost_s[pod] = now
        why = EMPTIED if place.key == first.key else first.loss
        state.emit(Event(now, "Pod", state.pod_key(pod), VOTER_LOST, why, related=group.name))


def _erasures(state: ClusterState, pod: int) -> int:
    """How often the disk with the log of *pod* has been erased; a network volume never is."""
    is_elsewhere = has_lasting_data(state, pod) and not (host_paths(state, pod) or lost_volumes_of(state, pod))
    return 0 if is_elsewhere else state.records.take(LostDisks).reinstalls[int(state.pod_node[pod])]


def _log_place(state: ClusterState, pod: int, *, rebooted: bool) -> LogPlace:
    """The most lasting place that *pod* has for data (kubernetes.io/docs/concepts/storage/volumes)."""
    template = state.templates[state.pod_template[pod]]
    if has_lasting_data(state, pod):
        deletions = tuple(state.storage.deletions[key] for key in template.lasting_claim_keys)
        if host_paths(state, pod):
            node = int(state.pod_node[pod])
            return LogPlace(("host", node, sum(deletions)), "its log is in a hostPath on another node")
        return LogPlace(("volume", sum(deletions)), "its log was on a deleted PVC")
    if template.ephemeral_claims or working_dirs(state, pod, in_memory=False):
        return LogPlace(("pod", pod), "its log was in an emptyDir or ephemeral volume that was deleted with the pod")
    if working_dirs(state, pod, in_memory=True):
        return LogPlace(("memory", pod, rebooted), "its log was in a memory-backed emptyDir")
    restarts = int(state.pod_restarts[pod])
    return LogPlace(("container", pod, restarts), "its log was in the container filesystem")
