"""The usage of node file systems and PVCs over a run."""

from typing import NamedTuple

import numpy as np

from gxsim.kube.kubelet.disks import disk_bytes
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import HISTORY_S, Signal, constant
from gxsim.monitoring.exporters.hosts import cap
from gxsim.simulation.storage.disk_levels import disk_levels

BYTES_PER_INODE = 16384  # inode_ratio in misc/mke2fs.conf.in of e2fsprogs
ASSUMED_BYTES = (
    "disks and volumes are empty except for the Model's `growth` and `hostGrowth` and the data that faults write"
)
ASSUMED_INODES = "there is one inode per 16 KiB, as in ext4, and only disk-fill with `inodes` uses them"


class FileSystem(NamedTuple):
    """The size of a file system, its used bytes, and the fraction of its inodes in use."""

    size_bytes: float
    used_bytes: Signal
    inodes_share: Signal

    @property
    def available_bytes(self) -> Signal:
        return self.used_bytes.scaled(-1.0, self.size_bytes)

    @property
    def inodes(self) -> float:
        return self.size_bytes // BYTES_PER_INODE

    @property
    def used_inodes(self) -> Signal:
        return self.inodes_share.scaled(self.inodes)

    @property
    def free_inodes(self) -> Signal:
        return self.inodes_share.scaled(-self.inodes, self.inodes)


def node_file_system(run: MonitoredRun, node: int) -> FileSystem | None:
    """Return the single file system of *node*, or None if the node reports no disk size."""
    name, size_bytes = run.state.nodes[node].name, float(run.cached(_disk_bytes)[node])
    if not size_bytes:
        return None
    return FileSystem(size_bytes, _used_bytes(run, name, size_bytes), run.level("inodes_used", name))


def network_file_system(run: MonitoredRun, claim: str, size_bytes: float) -> FileSystem:
    """Return the file system of the network volume behind the PVC *claim* (``namespace/name``)."""
    return FileSystem(size_bytes, _used_bytes(run, claim, size_bytes), constant(0.0))


def _used_bytes(run: MonitoredRun, name: str, size_bytes: float) -> Signal:
    """Return the bytes used on the disk or PVC *name*.

    Growth at t = 0 is extended back through the history, but not below empty.
    """
    levels = disk_levels(run.timeline, name, size_bytes)
    if levels is None:
        return constant(0.0)
    times_s, used, rates = levels.times_s, levels.used_bytes, levels.rate_bytes
    if times_s[0] == 0 and used[0] > 0:
        grown_s = min(HISTORY_S, used[0] / rates[0]) if rates[0] > 0 else HISTORY_S
        times_s, used = np.append(-grown_s, times_s[1:]), np.append(used[0] - rates[0] * grown_s, used[1:])
    if times_s[0] > -HISTORY_S:
        times_s, used, rates = np.append(-HISTORY_S, times_s), np.append(0.0, used), np.append(0.0, rates)
    return cap(Signal(times_s, used, rates), size_bytes)


def _disk_bytes(run: MonitoredRun) -> np.ndarray:
    return disk_bytes(run.state)
