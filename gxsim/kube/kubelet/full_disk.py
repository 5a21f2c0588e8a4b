"""Crash programs whose node's disk is completely full, and let them start again once space is freed.

This happens with or without a control plane. ``datastores.catalog`` describes how each program reacts to a failed
write.
"""

import math

import numpy as np

from gxsim.kube.controllers.common.informer import Informer
from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.kubelet.disks import Disks
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.node_resources import FullDisks
from gxsim.kube.state.timeline import LevelKey

NO_SPACE = "no space left on device"
# Free space needed to start. etcd and Fabric preallocate 64 MB log segments, and PostgreSQL 16 MB.
MIN_FREE_BYTES = 64 * 1024**2


class NoSpace:
    """Tracks which nodes can write to disk, and crashes the programs that cannot.

    Once a disk has been full, ``writable`` is recorded in the Timeline as the level ``writable/<node>``. It is 0 while
    nothing can be written, including to local volumes, and 1 once a program could start again.
    """

    def __init__(self, disks: Disks, informer: Informer, full: FullDisks):
        self.disks, self.informer, self.full = disks, informer, full
        self.writable, self.since_s = full.writable, full.since_s

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Crash the programs on full disks that cannot tolerate it or that started after the disk filled."""
        self.informer.sync(state)
        self.disks.sync(state, now)
        self.disks.advance(now)
        if self.disks.never_fill:
            return False
        self._emit_transitions(state, now)
        changed = False
        for node in np.flatnonzero(~self.writable).tolist():
            for pod in self.informer.live_on(state, node):
                if state.pod_running[pod] and state.pod_phase[pod] == PHASE_RUNNING:
                    changed |= crash_on_full_disk(state, pod, float(self.since_s[node]), now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        """Return when the next disk fills up or the next fault finishes writing."""
        return min(next_full_s(self.disks, self.full, now), self.disks.due_s(now))

    def levels(self, state: ClusterState) -> dict[LevelKey, float]:
        """Return 1 if writable and 0 if full for each node whose disk has ever been full, by Timeline key."""
        full = np.flatnonzero(self.since_s >= 0).tolist()
        return {("writable", state.nodes[node].name): float(self.writable[node]) for node in full}

    def _emit_transitions(self, state: ClusterState, now: float) -> None:
        """Emit an Event for each disk that has just filled up or become writable again."""
        for node in update_writable(self.disks, self.full, now):
            if self.writable[node]:
                reason, message = "SpaceLeft", "disk space is available again"
            else:
                reason, message = "NoSpaceLeft", NO_SPACE
            state.emit(Event(now, "Node", state.nodes[node].name, reason, message))


def next_full_s(disks: Disks, record: FullDisks, now: float) -> float:
    """Return when the next disk that *record* marks as writable fills up, or inf."""
    if disks.never_fill:
        return math.inf
    return float(np.min(disks.falls_to_s(0.0, now), where=record.writable, initial=math.inf))


def update_writable(disks: Disks, record: FullDisks, now: float) -> list[int]:
    """Update *record* for the disks that have just filled up or become writable, and return their rows."""
    full = disks.is_full(now)
    if np.count_nonzero(record.writable & ~full) == len(full):  # Fast path for the usual case.
        return []
    has_space = ~full & (disks.available_bytes(now) >= np.minimum(MIN_FREE_BYTES, disks.disk_bytes))
    rows = np.flatnonzero(np.where(record.writable, full, has_space))
    record.writable[rows], record.since_s[rows] = ~record.writable[rows], now
    return rows.tolist()


def crash_on_full_disk(state: ClusterState, pod: int, full_s: float, now: float) -> bool:
    """Crash *pod* if it cannot run on a disk that has been full since *full_s*, and return True if it crashed.

    A program that was already running may survive, but a new start always fails.
    """
    if state.pod_started_s[pod] < full_s and identify_datastore(state.template_of(pod)).at_full != "ends":
        return False
    state.emit(Event(now, "Pod", state.pod_key(pod), "NoSpaceLeft", NO_SPACE))
    state.crash(pod)
    return True
