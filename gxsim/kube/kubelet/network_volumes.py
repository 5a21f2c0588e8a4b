"""Usage of network volumes. Each has the size of its PVC and fills up independently of any node's disk."""

import math

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.disks import DiskContents, Disks, initial_disk_use
from gxsim.kube.kubelet.full_disk import NO_SPACE, crash_on_full_disk, next_full_s, update_writable
from gxsim.kube.state import PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.node_resources import DiskUse, FullDisks
from gxsim.kube.state.records import LogCursor
from gxsim.kube.state.timeline import LevelKey

RECORD = "network volumes"  # Name of their records in the state.
DATA = "data"  # Name of the writer for the growth configured in the Model.


class NetworkVolumes:
    """The network volumes that grow, modeled as ``disks`` with one row per PVC. ``rows`` maps PVC keys to rows."""

    def __init__(self, state: ClusterState, contents: DiskContents):
        self.volumes = volumes = contents.network_volumes
        self.rows = {volume.claim: row for row, volume in enumerate(volumes)}
        none = np.zeros(len(volumes))
        volume_contents = DiskContents(
            disk_bytes=np.array([volume.size_bytes for volume in volumes], float),
            used_bytes=np.array([volume.used_bytes for volume in volumes], float),
            host_rate_bytes=none,
            unused_image_bytes=none,
        )
        self.disks = Disks(
            volume_contents,
            state.records.get_or_create(DiskUse, lambda: initial_disk_use(volume_contents), name=RECORD),
        )
        self.full = state.records.get_or_create(
            FullDisks, lambda: FullDisks(watched=True, writable=none == 0, since_s=none - math.inf), name=RECORD
        )
        self._rate_bytes = np.array([volume.rate_bytes for volume in volumes], float)
        self._last_rates_bytes = np.full(len(volumes), np.nan)  # Each volume's rate since the last step.
        self._touched = LogCursor()
        self._templates = 0  # Number of templates examined.
        self._uses = np.zeros((0, 2), np.int64)  # (template, volume) pairs

    def _index_new_templates(self, state: ClusterState) -> None:
        """Record which volumes are used by the pod templates registered since the last call."""
        new = enumerate(state.templates[self._templates :], self._templates)
        claims = ((number, key) for number, template in new for key in template.claim_keys)
        if uses := [(number, self.rows[claim]) for number, claim in claims if claim in self.rows]:
            self._uses = np.vstack([self._uses, uses])
        self._templates = len(state.templates)

    def users(self, state: ClusterState, row: int) -> NDArray[np.bool_]:
        """Return a (pods,) mask of the pods that use the volume in *row*."""
        self._index_new_templates(state)
        return np.isin(state.pod_template, self._uses[self._uses[:, 1] == row, 0])

    def _in_use(self, state: ClusterState, pods: NDArray[np.bool_]) -> NDArray[np.bool_]:
        """Return a (volumes,) mask of the volumes used by any pod in the mask *pods*."""
        self._index_new_templates(state)
        has_pods = np.bincount(state.pod_template[pods], minlength=self._templates) > 0
        return np.bincount(self._uses[has_pods[self._uses[:, 0]], 1], minlength=len(self.volumes)) > 0

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Update the write rates of running pods, and crash the programs that cannot run on a full volume."""
        if not self._touched.read_new(state.touched) and self.disks.never_fill:
            return False
        self.disks.advance(now)
        for row in () if self.disks.never_fill else update_writable(self.disks, self.full, now):
            if self.full.writable[row]:
                reason, message = "SpaceLeft", "volume space is available again"
            else:
                reason, message = "NoSpaceLeft", NO_SPACE
            state.emit(Event(now, "PersistentVolumeClaim", self.volumes[row].claim, reason, message))
        running, changed = state.pod_running & (state.pod_phase == PHASE_RUNNING), False
        in_use = self._in_use(state, running)
        rates_bytes = np.where(in_use & self.full.writable, self._rate_bytes, 0.0)
        for row in np.flatnonzero(rates_bytes != self._last_rates_bytes).tolist():
            self.disks.set_write_rate(DATA, row, float(rates_bytes[row]), now)
        self._last_rates_bytes = rates_bytes
        for row in np.flatnonzero(in_use & ~self.full.writable).tolist():
            for pod in np.flatnonzero(self.users(state, row) & running).tolist():
                if state.pod_running[pod]:  # It may have just crashed on another volume.
                    changed |= crash_on_full_disk(state, pod, float(self.full.since_s[row]), now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        """Return when the next volume fills up."""
        return next_full_s(self.disks, self.full, now)

    def levels(self, now: float) -> dict[LevelKey, float]:
        """Return the volumes' current values for the Timeline, keyed by time series name and PVC key.

        ``writable_claim`` is 0 while a volume is full and is recorded only once it has been. ``disk_used`` and
        ``disk_rate`` mean the same as for a node.
        """
        levels: dict[LevelKey, float] = {}
        for row in np.flatnonzero(self.full.since_s >= 0).tolist():
            levels["writable_claim", self.volumes[row].claim] = float(self.full.writable[row])
        for row in self.disks.changed_nodes(now):
            levels["disk_used", self.volumes[row].claim] = self.disks.used_bytes(row, now)
            levels["disk_rate", self.volumes[row].claim] = float(self.disks.rate_bytes[row])
        return levels
