"""What happens to programs when not a byte is left on their node's disk, and when there is room again.

This is no controller's doing: it happens with or without a control plane. ``datastores.catalog`` says what each program
does at its first failed write.
"""

import math

import numpy as np

from gxsim.kube.controllers.common.informer import Informer
from gxsim.kube.datastores.catalog import software_of
from gxsim.kube.kubelet.disks import Disks
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.node_resources import FullDisks
from gxsim.kube.state.timeline import LevelKey

NO_SPACE = "no space left on device"
ROOM_BYTES = 64 * 1024**2  # what a start needs: etcd and Fabric preallocate log segments of 64 MB, PostgreSQL 16 MB


class NoSpace:
    """Which nodes can write, and the programs that end because theirs cannot.

    ``writable`` (nodes,) is recorded in the Timeline as the level ``writable/<node>``, from the first time a disk is
    full on: 0 while nothing can be written on it, volumes included, 1 again once there is room for a start.
    """

    def __init__(self, disks: Disks, informer: Informer, full: FullDisks):
        self.disks, self.informer, self.full = disks, informer, full
        self.writable, self.since_s = full.writable, full.since_s

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """End what cannot write, and what was started since on a full disk."""
        self.informer.follow(state)
        self.disks.follow(state, now)
        self.disks.advance(now)
        if self.disks.have_room:
            return False
        self._turn(state, now)
        changed = False
        for node in np.flatnonzero(~self.writable).tolist():
            for pod in self.informer.live_on(state, node):
                if state.pod_running[pod] and state.pod_phase[pod] == PHASE_RUNNING:
                    changed |= meet_full_disk(state, pod, float(self.since_s[node]), now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        """When the next disk is full, or the next fault has written all."""
        return min(next_full_s(self.disks, self.full, now), self.disks.due_s(now))

    def levels(self, state: ClusterState) -> dict[LevelKey, float]:
        """``("writable", node)`` of every node whose disk was full at some time."""
        full = np.flatnonzero(self.since_s >= 0).tolist()
        return {("writable", state.nodes[node].name): float(self.writable[node]) for node in full}

    def _turn(self, state: ClusterState, now: float) -> None:
        """Take note of disks that are full now, or have room again."""
        for node in turn(self.disks, self.full, now):
            reason, message = (
                ("SpaceLeft", "disk space is available again") if self.writable[node] else ("NoSpaceLeft", NO_SPACE)
            )
            state.emit(Event(now, "Node", state.nodes[node].name, reason, message))


def next_full_s(disks: Disks, known: FullDisks, now: float) -> float:
    """When the next of *disks* that is *known* to be writable is full."""
    if disks.have_room:
        return math.inf
    return float(np.min(disks.falls_to_s(0.0, now), where=known.writable, initial=math.inf))


def turn(disks: Disks, known: FullDisks, now: float) -> list[int]:
    """Write into *known* which of *disks* are full now or have room again, and return their rows."""
    full = disks.is_full(now)
    if np.count_nonzero(known.writable & ~full) == len(full):  # as nearly always
        return []
    room = ~full & (disks.available_bytes(now) >= np.minimum(ROOM_BYTES, disks.disk_bytes))
    rows = np.flatnonzero(np.where(known.writable, full, room))
    known.writable[rows], known.since_s[rows] = ~known.writable[rows], now
    return rows.tolist()


def meet_full_disk(state: ClusterState, pod: int, full_s: float, now: float) -> bool:
    """Whether the program of *pod* ends on a disk that is full since *full_s*: it may, and a start always fails."""
    if state.pod_started_s[pod] < full_s and software_of(state.templates[state.pod_template[pod]]).at_full != "ends":
        return False
    state.emit(Event(now, "Pod", state.pod_key(pod), "NoSpaceLeft", NO_SPACE))
    state.crash(pod)
    return True
