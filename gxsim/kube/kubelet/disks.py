"""Disk usage of every node over time: volumes, images, logs and data written by faults.

Everything on a node shares one disk, as in K3s, and a local-path volume is a directory whose PVC size is not enforced.
Pods write while they run. Their logs, writable layers and emptyDirs are freed with them, but PVC data stays.

Usage is linear between changes, so a month of growth needs no events. Each disk has a clock that stops while it is
full, which keeps every writer's share exact.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.state import PENDING, PHASE_RUNNING, STORAGE, ClusterState
from gxsim.kube.state.node_resources import DiskUse, DiskWriter
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels.levels import Levels

NETWORK = -1  # Node row of a network volume.
HOST = -1  # Writer that is not a pod.
CLEAR_S, CLEAR_BYTES = 2.0, 1024.0  # Safety margins larger than any rounding error.


def disk_bytes(state: ClusterState) -> NDArray[np.int64]:
    """Return each node's disk size: its ephemeral-storage capacity, or else its allocatable amount."""
    offered = state.allocatable[:, STORAGE].tolist()
    return np.array(
        [node.capacity.get("ephemeral-storage", offered[i]) for i, node in enumerate(state.nodes)], np.int64
    )


def disk_empty_dirs(template: PodTemplate) -> list[Mapping[str, Any]]:
    """Return the template's emptyDir volumes that are backed by disk rather than memory."""
    volumes = (volume for volume in template.volumes if "emptyDir" in volume)
    return [volume for volume in volumes if (volume["emptyDir"] or {}).get("medium") != "Memory"]


def count_disk_empty_dirs(template: PodTemplate) -> int:
    """Count the template's disk-backed emptyDir volumes."""
    return len(disk_empty_dirs(template))


class NetworkVolume(NamedTuple):
    """A network volume: its PVC key, its size (inf if unknown), its initial usage and its growth per second."""

    claim: str
    size_bytes: float
    used_bytes: float
    rate_bytes: float


class ReplicaVolume(NamedTuple):
    """A member of a replicated datastore: the key of its PVC, and the row of the volume's node or NETWORK."""

    claim: str
    node: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Replication:
    """A primary (the first of ``members``) and the standbys for which it retains WAL.

    A replication slot is dropped when it reaches its size limit or after ``timeout_s``. A standby is promoted after
    ``failover_s``. For all three, inf means never. See ``kubelet.replication_slots``.
    """

    members: tuple[ReplicaVolume, ...]
    wal_rate_bytes: float
    max_wal_bytes: float
    timeout_s: float
    failover_s: float


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskContents:
    """Disk usage at t = 0 and its growth per second. Arrays have shape (nodes,).

    ``used_bytes`` is the total, including what pods wrote outside volumes. A disk of unknown size is infinite.
    ``host_rate_bytes`` is always written, and ``claim_rates_bytes`` is written per PVC while its pod runs. Each
    container and emptyDir has an initial size and grows while its pod runs. ``quota_reached_s`` is when each
    datastore, by name, reaches its quota.
    """

    disk_bytes: NDArray
    used_bytes: NDArray
    host_rate_bytes: NDArray
    unused_image_bytes: NDArray
    unused_image_rate_bytes: NDArray | float = 0.0  # Included in host_rate_bytes.
    claim_rates_bytes: Mapping[str, float] = field(default_factory=dict)
    container_bytes: float = 0.0
    container_rate_bytes: float = 0.0
    empty_dir_bytes: float = 0.0
    empty_dir_rate_bytes: float = 0.0
    replications: tuple[Replication, ...] = ()
    network_volumes: tuple[NetworkVolume, ...] = ()
    quota_reached_s: Mapping[str, float] = field(default_factory=dict)

    @classmethod
    def nothing(cls, state: ClusterState) -> DiskContents:
        """Create the contents of empty disks that nothing writes to."""
        sizes, none = unknown_size_to_inf(disk_bytes(state)), np.zeros(len(state.nodes))
        return cls(disk_bytes=sizes, used_bytes=none, host_rate_bytes=none, unused_image_bytes=none)

    def pod_bytes(self, template: PodTemplate) -> float:
        """Return the bytes that a pod of *template* has outside its PVCs at t = 0."""
        return len(template.containers) * self.container_bytes + count_disk_empty_dirs(template) * self.empty_dir_bytes

    def pod_rate_bytes(self, template: PodTemplate) -> float:
        """Return the bytes per second that a pod of *template* writes outside its PVCs."""
        return (
            len(template.containers) * self.container_rate_bytes
            + count_disk_empty_dirs(template) * self.empty_dir_rate_bytes
        )

    def claims_rate_bytes(self, template: PodTemplate) -> float:
        """Return the bytes per second that a pod of *template* writes to its PVCs."""
        rates, namespace = self.claim_rates_bytes, template.namespace
        return sum(rates.get(f"{namespace}/{claim}", 0.0) for claim in template.claims) if rates else 0.0


def unknown_size_to_inf(disks: NDArray) -> NDArray[np.float64]:
    """Replace unknown disk sizes, which are 0, with inf."""
    return np.where(disks > 0, disks, np.inf)


def initial_disk_use(contents: DiskContents) -> DiskUse:
    """Create the disk usage record for t = 0."""
    return DiskUse(
        levels=Levels.create(contents.used_bytes, contents.host_rate_bytes, contents.disk_bytes),
        unused_image_bytes=contents.unused_image_bytes.copy(),
        inodes_used=np.zeros(len(contents.disk_bytes)),
    )


class Disks:
    """The fill level of every node's disk, as changed by pods, images and faults."""

    def __init__(self, contents: DiskContents, use: DiskUse | None = None):
        """Resume from the state record *use*, or start from *contents* if it is None."""
        self.contents, self.disk_bytes = contents, contents.disk_bytes
        self.use = use = use or initial_disk_use(contents)
        self.levels, self.rate_bytes = use.levels, use.levels.rate
        self.unused_image_bytes, self.inodes_used = use.unused_image_bytes, use.inodes_used
        self.unused_image_rates = np.broadcast_to(contents.unused_image_rate_bytes, self.disk_bytes.shape)
        self._pods, self._claim_rates, self._fills = use.pods, use.claim_rates, use.fills
        self.never_fill = False  # see ``look_ahead``
        # The end of the run, and the most that each disk may hold until then.
        self._lookahead = (math.inf, self.disk_bytes)

    # ---- queries ------------------------------------------------------------------------------------------------

    def look_ahead(self, until_s: float, min_free_bytes: NDArray | float = 0.0) -> None:
        """Determine whether every disk will keep more than *min_free_bytes* free until *until_s* at its current rate.

        If so, per-step disk checks are skipped until a change makes that uncertain.
        """
        until_s, max_bytes = self._lookahead = until_s + CLEAR_S, self.disk_bytes - min_free_bytes - CLEAR_BYTES
        is_clear = self.levels.upper_bound(slice(None), until_s) < max_bytes
        self.never_fill = bool(is_clear.all() and not self.inodes_used.any())

    def available_bytes(self, now: float) -> NDArray[np.float64]:
        """Return the free bytes on each disk, which are never negative."""
        return self.levels.free(now)

    def changed_nodes(self, now: float) -> list[int]:
        """Return the nodes whose disk usage jumped or changed its rate at *now*."""
        return (self.levels.since_s == now).nonzero()[0].tolist()

    def used_bytes(self, node: int, now: float) -> float:
        return self.levels.at(node, now)

    def removable_bytes(self, node: int, now: float) -> float:
        """Return the size of the unused images on *node*, including those accumulated during the run."""
        return float(self.unused_image_bytes[node] + self.unused_image_rates[node] * self.levels.clock(node, now))

    def falls_to_s(self, available_bytes: NDArray | float, now: float) -> NDArray[np.float64]:
        """Return when each disk's free space falls to *available_bytes*: *now* if it already has, inf if never."""
        return self.levels.crossing_time_s(available_bytes, now)

    def written_bytes(self, pod: int, now: float) -> float:
        """Return the bytes that *pod* has written outside its PVCs, which are freed when it is deleted."""
        return sum(self._amount(fill, now) for fill in self._pod_writers(pod))

    def filled_bytes(self, name: str, node: int, now: float) -> float:
        """Return the bytes that the host-level writer *name* has written on *node*."""
        fill = self._fills.get((name, node, HOST))
        return self._amount(fill, now) if fill else 0.0

    def writers(self) -> list[int]:
        """Return the pods that a fault has made write to disk."""
        return sorted({writer for _, _, writer in self._fills if writer != HOST})

    def exceeds_s(self, pod: int, amount_bytes: float, now: float) -> float:
        """Return when the data of *pod* exceeds *amount_bytes* at its current rate: *now* if it does, inf if never."""
        missing = amount_bytes - self.written_bytes(pod, now)
        rate_bytes = sum(fill.rate_bytes for fill in self._pod_writers(pod))
        if missing < 0:
            return now
        return now + missing / rate_bytes if rate_bytes > 0 else math.inf

    def _pod_writers(self, pod: int) -> list[DiskWriter]:
        """Return the writers of the pod's ephemeral storage: its regular writes and those that faults started."""
        regular = [self._pods[pod]] if pod in self._pods else []
        return regular + [fill for (_, _, writer), fill in self._fills.items() if writer == pod]

    def _amount(self, fill: DiskWriter, now: float) -> float:
        """Return the bytes that the writer *fill* has on its disk at *now*."""
        written_s = self.levels.clock(fill.node, now) - fill.clock_s
        return min(fill.max_bytes, fill.amount_bytes + fill.rate_bytes * written_s)

    # ---- updates ------------------------------------------------------------------------------------------------

    def add(self, node: int, amount_bytes: float, now: float, rate_bytes: float = 0.0) -> None:
        """Add *amount_bytes* to a disk at once, and change its growth by *rate_bytes* per second.

        Both may be negative.
        """
        self.levels.add(node, amount_bytes, now, rate_bytes)
        until_s, max_bytes = self._lookahead
        self.never_fill = self.never_fill and bool(self.levels.upper_bound(node, until_s) < max_bytes[node])

    def take_inodes(self, node: int, share: float) -> None:
        """Use an additional fraction *share* of the inodes on *node*, or free it if it is negative."""
        self.inodes_used[node] = min(max(0.0, self.inodes_used[node] + share), 1.0)
        self.never_fill = False

    def is_full(self, now: float) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the disks that have no free bytes or no free inodes."""
        rounding = 1.0 + 10 * TOLERANCE_S * np.maximum(self.rate_bytes, 0.0)  # Allows for rounding in the clock.
        return (self.available_bytes(now) < rounding) | (self.inodes_used >= 1.0)

    def fill(
        self, name: str, node: int, amount_bytes: float, now: float, rate_bytes: float = math.inf, *, pod: int = HOST
    ) -> None:
        """Start a writer *name* that writes up to *amount_bytes* on *node*, at once or at *rate_bytes* per second.

        If *pod* is given, the data counts as that pod's ephemeral storage and is freed with it.
        """
        if math.isinf(rate_bytes):
            amount = min(amount_bytes, float(self.available_bytes(now)[node]))
            self.add(node, amount, now)
            self._fills[name, node, pod] = DiskWriter(node, amount, 0.0, 0.0)
            return
        self.add(node, 0.0, now, rate_bytes)
        self._fills[name, node, pod] = DiskWriter(node, 0.0, rate_bytes, float(self.levels.clock_s[node]), amount_bytes)

    def set_write_rate(self, name: str, node: int, rate_bytes: float, now: float) -> None:
        """Change the rate of the host-level writer *name*, keeping the data it has written."""
        fill = self._fills.get((name, node, HOST))
        before_bytes = fill.rate_bytes if fill else 0.0
        if rate_bytes != before_bytes:
            amount_bytes = self.filled_bytes(name, node, now)
            self.add(node, 0.0, now, rate_bytes - before_bytes)
            self._fills[name, node, HOST] = DiskWriter(node, amount_bytes, rate_bytes, float(self.levels.clock_s[node]))

    def empty(self, name: str, node: int, now: float, *, pod: int = HOST) -> None:
        """Stop the writer *name* on *node* and free its data, unless that was already freed with its pod."""
        fill = self._fills.pop((name, node, pod), None)
        if fill is not None:
            self.add(node, -self._amount(fill, now), now, -fill.rate_bytes)

    def erase(self, node: int, now: float) -> None:
        """Wipe the disk of *node*. Active writers continue."""
        self.add(node, -self.used_bytes(node, now), now)
        self.unused_image_bytes[node] -= self.removable_bytes(node, now)
        self.inodes_used[node] = 0.0
        for fill in (*self._pods.values(), *self._fills.values()):
            if fill.node == node:
                fill.amount_bytes, fill.clock_s = 0.0, float(self.levels.clock_s[node])

    def collect_images(self, node: int, amount_bytes: float, now: float) -> None:
        """Remove *amount_bytes* of unused images from *node*."""
        self.unused_image_bytes[node] -= amount_bytes
        self.add(node, -amount_bytes, now)

    def advance(self, now: float) -> None:
        """Stop the writers that have written their full amount or whose disk is full."""
        if not self._fills or (self.never_fill and self.due_s(now) == math.inf):
            return
        full = self.is_full(now)
        for fill in self._fills.values():
            if fill.rate_bytes and (self._ends_s(fill, now) <= now + TOLERANCE_S or full[fill.node]):
                fill.amount_bytes = self._amount(fill, now)
                self.add(fill.node, 0.0, now, -fill.rate_bytes)
                fill.rate_bytes = 0.0

    def due_s(self, now: float) -> float:
        """Return when the next writer finishes, or inf."""
        ending = (fill for fill in self._fills.values() if fill.max_bytes < math.inf and fill.rate_bytes)
        return min((self._ends_s(fill, now) for fill in ending), default=math.inf)

    def _ends_s(self, fill: DiskWriter, now: float) -> float:
        """Return when the writer *fill* has written its full amount at its current rate, or inf if it has no limit."""
        if fill.max_bytes == math.inf:
            return math.inf
        return now + max(0.0, fill.max_bytes - self._amount(fill, now)) / fill.rate_bytes

    # ---- pods ---------------------------------------------------------------------------------------------------

    def sync(self, state: ClusterState, now: float) -> None:
        """Start or stop the writes of changed pods, and free the ephemeral storage of finished ones."""
        for pod in self.use.touched.read_new(state.touched):
            node = int(state.pod_node[pod])
            if node == PENDING:
                continue
            is_live = bool(state.pod_exists[pod]) and state.pod_phase[pod] <= PHASE_RUNNING
            if is_live:
                self._write(pod, node, state.template_of(pod), now, bool(state.pod_running[pod]))
            elif pod in self._pods:
                fill = self._pods.pop(pod)
                rate_bytes = fill.rate_bytes + self._claim_rates.pop(pod)
                self.add(node, -self._amount(fill, now), now, -rate_bytes)
                for name, fill_node, writer in [key for key in self._fills if key[2] == pod]:
                    self.empty(name, fill_node, now, pod=writer)
        self.use.began = True

    def _write(self, pod: int, node: int, template: PodTemplate, now: float, runs: bool) -> None:
        """Set the write rates of *pod* according to whether it *runs*.

        A pod present at t = 0 starts with initial data.
        """
        if pod not in self._pods:
            amount = 0.0 if self.use.began else self.contents.pod_bytes(template)
            self._pods[pod] = DiskWriter(node, amount, 0.0, float(self.levels.clock_s[node]))
            self._claim_rates[pod] = 0.0
        fill = self._pods[pod]
        outside = self.contents.pod_rate_bytes(template) if runs else 0.0
        to_claims = self.contents.claims_rate_bytes(template) if runs else 0.0
        if (fill.rate_bytes, self._claim_rates[pod]) == (outside, to_claims):
            return
        fill.amount_bytes = self._amount(fill, now)
        self.add(node, 0.0, now, outside - fill.rate_bytes + to_claims - self._claim_rates[pod])
        fill.rate_bytes, fill.clock_s = outside, float(self.levels.clock_s[node])
        self._claim_rates[pod] = to_claims
