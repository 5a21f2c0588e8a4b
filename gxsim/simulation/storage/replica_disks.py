"""Decide whether Longhorn's disks can take a new or larger volume, or new replicas after a node failure.

Source: ValidateDiskAvailableForExpansion and CheckReplicasSizeExpansion in longhorn-manager 5ddaa36,
scheduler/replica_scheduler.go.
"""

import math
from bisect import bisect_left
from collections import Counter
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.kube.state import READY, ClusterState
from gxsim.kube.state.provided_volumes import volume_attributes
from gxsim.loader.files.documents import Document
from gxsim.loader.operators.longhorn_disks import DRIVER, REPLICA_COUNT, read_longhorn_storage
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.replica_storage import NewReplica, ReplicaStorage, StorageDisk

GIB = 2**30


class SmallDisk(NamedTuple):
    """The disk of *size_bytes* on *node*, which must grow to *needed_bytes*."""

    node: str
    size_bytes: int
    needed_bytes: float


class UnrestoredVolume(NamedTuple):
    """The volume of the PVC *claim*, for whose lost replica no disk is left."""

    claim: str
    size_bytes: int


class NewVolume(NamedTuple):
    """The new volume of the PVC *claim*, of whose *replicas* only those *placed* have a disk.

    *largest_bytes* is the size up to which all of them would have had one.
    """

    claim: str
    size_bytes: int
    replicas: int
    placed: int
    can_attach: bool
    largest_bytes: int


class Provisioning(NamedTuple):
    """New *volumes*, and all *disks* once their replicas are scheduled."""

    volumes: Sequence[NewVolume]
    disks: Sequence[StorageDisk]


class ReplicaDisks:
    """The disks that hold the replicas of the Longhorn volumes in *state*, as far as *documents* show them.

    The documents of a simulated cluster still have replicas on nodes that are down. These count as rebuilt elsewhere.
    """

    def __init__(self, state: ClusterState, documents: Iterable[Document]):
        self._state, self._volumes = state, dict[str, Volume]()
        for key, claim in state.storage.claims.items():
            volume = state.storage.volumes.get(claim.volume)
            if volume and volume.csi_driver == DRIVER:
                self._volumes[key] = volume
        self._storage = read_longhorn_storage(documents)
        # Longhorn schedules no replica on a node that is cordoned or not Ready.
        is_ready = state.node_exists & (state.node_ready == READY)
        self._usable = {node.name for row, node in enumerate(state.nodes) if is_ready[row] and not node.unschedulable}
        disk_nodes = {disk.node for disk in self._storage.disks}
        self._down = disk_nodes - {node.name for row, node in enumerate(state.nodes) if is_ready[row]}
        if disk_nodes.isdisjoint(state.node_index):  # The input lacks the Nodes.
            self._usable, self._down = disk_nodes, set()
        if self._down:
            self._storage, _ = self._rebuild_replicas(self._down)

    @property
    def has_disks(self) -> bool:
        """True if the input shows Longhorn's disks."""
        return bool(self._storage.disks)

    def list_new_claims(self) -> list[str]:
        """List the PVCs whose volumes the simulation has provisioned, and that Longhorn does not have yet.

        A saved simulation no longer marks them. There they are the volumes for which the disks have nothing scheduled.
        """
        claims, storage = [], self._storage
        known_bytes = sum(volume.size_bytes * len(self._locate(claim)) for claim, volume in self._volumes.items())
        is_all_explained = self.has_disks and sum(disk.scheduled_bytes for disk in storage.disks) <= known_bytes
        for claim, volume in sorted(self._volumes.items()):
            handle = volume.csi_handle or volume.name
            is_known = handle in storage.replica_nodes or handle in storage.volume_settings
            if (volume.is_new or is_all_explained) and not (is_known or self._state.storage.claims[claim].assumed):
                claims.append(claim)
        return claims

    def place_new_volumes(self, earlier: Container[str] = ()) -> Provisioning:
        """Schedule the replicas of the new volumes, if the disks are known. Those of the PVCs *earlier* go first."""
        disks, volumes = list(self._storage.disks), []
        for claim in sorted(self.list_new_claims(), key=lambda claim: claim not in earlier) if disks else ():
            size_bytes = self._volumes[claim].size_bytes
            attributes = volume_attributes(self._state, self._volumes[claim])
            replicas, before = self.count_replicas(attributes), tuple(disks)
            placed = self._place_replicas(disks, size_bytes, attributes)
            can_attach = placed == replicas or (placed > 0 and self._storage.creates_degraded)
            largest_bytes = size_bytes if placed == replicas else self.find_largest_volume(before, attributes)
            volumes.append(NewVolume(claim, size_bytes, replicas, placed, can_attach, largest_bytes))
        return Provisioning(volumes, disks)

    def find_largest_volume(self, disks: Sequence[StorageDisk], attributes: Mapping[str, str]) -> int:
        """Return the bytes of the largest new volume, in whole GiB, of which *disks* take all replicas."""
        replicas = self.count_replicas(attributes)
        sizes = range(GIB, max(map(self.find_space, disks), default=0) + 1, GIB)
        return GIB * bisect_left(
            sizes, True, key=lambda size: self._place_replicas([*disks], size, attributes) < replicas
        )

    def count_replicas(self, attributes: Mapping[str, str]) -> int:
        """Return the replicas of a new volume with these *attributes*."""
        count = str(attributes.get(REPLICA_COUNT, ""))
        return (count.isdecimal() and int(count)) or self._storage.default_replicas

    def is_selected(self, disk: StorageDisk, attributes: Mapping[str, str]) -> bool:
        """Return True if *disk* has the type and tags for a new volume with these *attributes*."""
        return self._storage.find_rules("", attributes).selects(disk)

    def find_space(self, disk: StorageDisk) -> int:
        """Return the bytes of the largest empty replica that *disk* takes."""
        return self._storage.find_space(disk) if disk.node in self._usable else 0

    def _place_replicas(self, disks: list[StorageDisk], size_bytes: int, attributes: Mapping[str, str]) -> int:
        """Add the empty replicas of a new volume to *disks*, and return how many of them fit."""
        holders: list[int] = []
        replica = NewReplica(size_bytes, 0, self._storage.find_rules("", attributes), holders)
        while len(holders) < self.count_replicas(attributes):
            chosen = self._storage.choose_disk(disks, replica, self._usable)
            if chosen is None:
                break
            disks[chosen] = disks[chosen].with_replica(size_bytes, 0)
            holders.append(chosen)
        return len(holders)

    def list_unchecked(self, nodes: Collection[str] | None = None) -> list[str]:
        """List the PVCs on Longhorn whose disks the input lacks, and that may have a replica on one of *nodes*."""
        unchecked = []
        for claim, volume in sorted(self._volumes.items()):
            holders = self._storage.replica_nodes.get(volume.csi_handle or volume.name)
            if not self._locate(claim) and (nodes is None or holders is None or not holders.isdisjoint(nodes)):
                unchecked.append(claim)
        return unchecked

    def find_small_disks(self, resizes: Sequence[tuple[str, float]]) -> Iterator[tuple[SmallDisk, ...]]:
        """Yield for each of *resizes*, a PVC and its new size, the disks that cannot take it after the earlier ones."""
        disks = list(self._storage.disks)
        for claim, size_bytes in resizes:
            small = []
            for position, count in sorted(Counter(self._locate(claim)).items()):
                disk = disks[position]
                added_bytes = count * max(0, math.ceil(size_bytes) - self._volumes[claim].size_bytes)
                needed_bytes = self._find_size_for_expansion(disk, added_bytes)
                if added_bytes and needed_bytes > disk.size_bytes:
                    small.append(SmallDisk(disk.node, disk.size_bytes, needed_bytes))
                disks[position] = disk.with_replica(added_bytes, added_bytes)  # The data will fill what is added.
            yield tuple(small)

    def find_unrestored(self, failed_nodes: Collection[str]) -> list[UnrestoredVolume]:
        """List the volumes that keep a replica after *failed_nodes* are lost, but cannot get all the others back."""
        _, unrestored = self._rebuild_replicas(failed_nodes)
        return unrestored

    def _rebuild_replicas(self, failed_nodes: Collection[str]) -> tuple[ReplicaStorage, list[UnrestoredVolume]]:
        """Return the storage once the replicas on *failed_nodes* are rebuilt, and the volumes that lack a disk for it.

        The largest volumes go first, each to the disk with the most unscheduled space.
        """
        disks, replicas, unrestored = list(self._storage.disks), dict(self._storage.replicas), []
        usable, down = self._usable.difference(failed_nodes), self._down.union(failed_nodes)
        for claim, volume in sorted(self._volumes.items(), key=lambda item: (-item[1].size_bytes, item[0])):
            handle, positions = volume.csi_handle or volume.name, list(self._locate(claim))
            holders = [position for position in positions if disks[position].node not in down]
            lost = [position for position in positions if disks[position].node in failed_nodes]
            for position in lost if holders else ():
                rules = self._storage.find_rules(handle, volume_attributes(self._state, volume))
                data_bytes = self._storage.disks[position].estimate_data_bytes(volume.size_bytes)
                replica = NewReplica(volume.size_bytes, data_bytes, rules, holders)
                chosen = self._storage.choose_disk(disks, replica, usable)
                if chosen is None:
                    unrestored.append(UnrestoredVolume(claim, volume.size_bytes))
                    break
                disks[chosen] = disks[chosen].with_replica(volume.size_bytes, data_bytes)
                disks[position] = disks[position].without_replica(volume.size_bytes)
                holders.append(chosen)
                positions[positions.index(position)] = chosen
                replicas[handle] = tuple(positions)
        return replace(self._storage, disks=tuple(disks), replicas=replicas), unrestored

    def count_possible_replicas(self, claim: str) -> int | None:
        """Count the nodes that have a replica of the PVC *claim* or room for one. None if its disks are unknown."""
        disks, holders = self._storage.disks, list(self._locate(claim))
        if not holders:
            return None
        volume = self._volumes[claim]
        rules = self._storage.find_rules(volume.csi_handle or volume.name, volume_attributes(self._state, volume))
        data_bytes = disks[holders[0]].estimate_data_bytes(volume.size_bytes)
        while True:
            nodes = {disks[position].node for position in holders}
            replica = NewReplica(volume.size_bytes, data_bytes, rules, holders)
            chosen = self._storage.choose_disk(disks, replica, self._usable - nodes)
            if chosen is None:
                return len(nodes)
            holders.append(chosen)

    def _locate(self, claim: str) -> tuple[int, ...]:
        volume = self._volumes.get(claim)
        return self._storage.replicas.get(volume.csi_handle or volume.name, ()) if volume else ()

    def _find_size_for_expansion(self, disk: StorageDisk, added_bytes: int) -> float:
        """Return the smallest size of *disk* at which Longhorn lets its replicas grow by *added_bytes*."""
        storage = self._storage
        if not storage.over_provisioning:
            return math.inf
        used_bytes = disk.size_bytes - disk.available_bytes
        used_after_bytes = used_bytes - disk.reserved_bytes + added_bytes  # Longhorn leaves out the reserved space.
        provisioned_bytes = max(disk.scheduled_bytes + added_bytes, used_after_bytes)
        return max(
            provisioned_bytes / storage.over_provisioning + disk.reserved_bytes,
            max(used_bytes, used_after_bytes) / (1 - storage.min_available),
        )
