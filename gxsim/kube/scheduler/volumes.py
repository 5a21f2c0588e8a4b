"""Match, provision and bind PVs for PVCs with the WaitForFirstConsumer binding mode."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.free_volumes import FreeVolumes, can_bind
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.volume_topology import provisioned_node_affinity
from gxsim.kube.state import ClusterState
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm
from gxsim.model.k8s.volume_drivers import STATIC_PROVISIONER, is_csi, why_not_provisioned

NO_PROVISIONER = ("", STATIC_PROVISIONER)


class PodVolumes(NamedTuple):
    """A pod's unbound PVCs on one node: those ``matched`` to existing PVs, and those to be ``provisioned``."""

    matched: tuple[tuple[Claim, Volume], ...] = ()
    provisioned: tuple[Claim, ...] = ()


class VolumeChoice(Struct, frozen=True):
    """The PV that a PVC would bind to on each node. ``chosen`` indexes ``volumes``, or is -1 if none matches."""

    claim: Claim
    volumes: tuple[Volume, ...]
    chosen: NDArray[np.intp]


class VolumeFinder:
    """Matches PVCs to PVs and checks whether they can be provisioned, for all nodes at once."""

    def __init__(self, nodes: NodeTable):
        self._nodes = nodes
        self._state = nodes.state
        cluster = nodes.state.cluster
        self.classes = {c.name: c for c in cluster.storage_classes}
        # Capacity tracking is ignored if the input has no CSIStorageCapacity objects at all.
        tracking = cluster.csi_drivers if cluster.csi_storage_capacities else ()
        self._tracking = {d.name for d in tracking if d.storage_capacity}
        self._free: FreeVolumes | None = None
        self._nowhere, self._everywhere = np.zeros(nodes.count, bool), np.ones(nodes.count, bool)
        self._unmatched = np.full(nodes.count, -1)

    def is_delayed_binding(self, claim: Claim) -> bool:
        """Return True if *claim* uses the WaitForFirstConsumer binding mode."""
        storage_class = self.classes.get(claim.storage_class or "")
        return storage_class is not None and storage_class.binding_mode == "WaitForFirstConsumer"

    def accessible_nodes(self, volume: Volume) -> NDArray[np.bool_]:
        """Return a (nodes,) mask of the nodes that match the PV's node affinity."""
        if volume.node_affinity is None:
            return self._everywhere
        return self._nodes.selected_by(volume.node_affinity)

    def match(self, claims: Sequence[Claim]) -> list[VolumeChoice]:
        """Choose the smallest suitable PV for each PVC on each node, smallest PVC first and using no PV twice."""
        storage, choices = self._state.storage, []
        taken: list[NDArray[np.intp]] = []
        for claim in sorted(claims, key=lambda c: c.size_bytes):
            reserved = [volume for volume in storage.volumes_for_claim(claim.key) if can_bind(volume, claim)]
            if reserved:  # A PVC with a reserved PV can bind only to that one.
                volume = min(reserved, key=lambda v: (v.size_bytes, v.name))
                choices.append(VolumeChoice(claim, (volume,), np.where(self.accessible_nodes(volume), 0, -1)))
            elif not storage.unclaimed:
                choices.append(VolumeChoice(claim, (), self._unmatched))
            else:
                if self._free is None or not self._free.catch_up():
                    self._free = FreeVolumes(self._state)
                taken.append(self._free.smallest(claim, taken))
                choices.append(VolumeChoice(claim, self._free.volumes, taken[-1]))
        return choices

    def check_provisioning(self, claim: Claim) -> tuple[NDArray[np.bool_], NDArray[np.bool_]]:
        """Return two node masks: where a PV can be provisioned for *claim*, and where there is capacity for it."""
        nowhere, everywhere = self._nowhere, self._everywhere
        storage_class = self.classes.get(claim.storage_class or "")
        if storage_class is None or storage_class.provisioner in NO_PROVISIONER:
            return nowhere, everywhere
        # The pod stays Pending, and a note says why.
        if why_not_provisioned(claim, storage_class, self._state.cluster):
            return nowhere, everywhere
        topologies = storage_class.allowed_topologies
        allowed = everywhere if topologies is None else self._nodes.selected_by(topologies)
        if without := self._state.cluster.nodes_without_driver(storage_class.provisioner):
            allowed = allowed & ~self._nodes.named(without)  # This is not a scheduler rule; see the loader's note.
        if storage_class.provisioner not in self._tracking:
            return allowed, everywhere
        return allowed, self.capacity_bytes(claim) >= 0

    def capacity_bytes(self, claim: Claim) -> NDArray[np.int64]:
        """Return each node's free bytes in the first CSIStorageCapacity that fits *claim*, or -1 if none does."""
        free_bytes = np.full(self._nodes.count, -1, np.int64)
        storage_class = self.classes.get(claim.storage_class or "")
        if storage_class is None or storage_class.provisioner not in self._tracking:
            return free_bytes
        used_bytes = self._provisioned_bytes(storage_class.name)
        for capacity in self._state.cluster.csi_storage_capacities:
            if (
                capacity.storage_class == storage_class.name
                and capacity.node_topology is not None
                and capacity.limit_bytes is not None
                and capacity.limit_bytes >= claim.size_bytes
            ):
                in_topology = self._nodes.selected_by(
                    NodeSelector((NodeSelectorTerm(capacity.node_topology.requirements),))
                )
                used = int(used_bytes[in_topology].max(initial=0)) if capacity.refreshed else 0
                if not (used and capacity.capacity_bytes) or capacity.capacity_bytes - used >= claim.size_bytes:
                    free_bytes[in_topology & (free_bytes < 0)] = max(0, capacity.capacity_bytes - used)
        return free_bytes

    def _provisioned_bytes(self, storage_class: str) -> NDArray[np.int64]:
        """Return the bytes of PVs provisioned during the simulation that each node can access.

        The provisioner subtracts them from its published capacity. Source: the refresh after CreateVolume in
        kubernetes-csi/external-provisioner pkg/capacity/provision.go.
        """
        provisioned = np.zeros(self._nodes.count, np.int64)
        for volume in self._state.storage.volumes.values():
            if volume.storage_class == storage_class and volume.is_new:
                provisioned += self.accessible_nodes(volume) * volume.size_bytes
        return provisioned


def bind_volumes(state: ClusterState, volumes: PodVolumes, node: int) -> None:
    """Bind the matched PVCs in *volumes*, and provision and bind the others on *node*."""
    for claim, volume in volumes.matched:
        bind_claim(state, claim, volume)
    for claim in volumes.provisioned:
        provision(state, claim, node)


def bind_claim(state: ClusterState, claim: Claim, volume: Volume) -> None:
    """Bind *claim* and *volume* to each other."""
    state.storage.put_volume(replace(volume, claim=claim.key, claim_uid=claim.uid, phase="Bound"))
    state.storage.put_claim(replace(claim, volume=volume.name, bound=True))


def provision(state: ClusterState, claim: Claim, node: int) -> None:
    """Provision a PV for *claim* on *node*, and bind the PVC to it."""
    volume = provisioned_volume(state, claim, node)
    state.storage.put_volume(volume)
    state.storage.put_claim(replace(claim, volume=volume.name, bound=True, selected_node=state.nodes[node].name))


def provisioned_volume(state: ClusterState, claim: Claim, node: int) -> Volume:
    """Build the PV that is provisioned for *claim* when its pod is scheduled to *node*."""
    storage_class = next(c for c in state.cluster.storage_classes if c.name == claim.storage_class)
    affinity = provisioned_node_affinity(state, claim, storage_class.provisioner, node)
    volume = new_volume(state.cluster, claim, storage_class, affinity)
    if (
        volume.name in state.records.get_or_create(LostDisks).volumes
    ):  # An earlier PVC with this name used that PV name.
        return replace(volume, name=f"{volume.name}-{state.storage.deletions[claim.key]}")
    return volume


def new_volume(cluster: Cluster, claim: Claim, storage_class: StorageClass, affinity: NodeSelector | None) -> Volume:
    """Build a PV of *storage_class* that is bound to *claim*."""
    name = f"pvc-{claim.uid or f'{claim.namespace}-{claim.name}'}" + (f"-{claim.pod_row}" if claim.pod else "")
    csi_driver = storage_class.provisioner if is_csi(storage_class.provisioner, cluster) else ""
    return Volume(
        name=name,
        storage_class=storage_class.name,
        size_bytes=claim.size_bytes,
        access_modes=claim.access_modes,
        node_affinity=affinity,
        claim=claim.key,
        claim_uid=claim.uid,
        phase="Bound",
        volume_mode=claim.volume_mode,
        reclaim_policy=storage_class.reclaim_policy,
        csi_driver=csi_driver,
        csi_handle=name if csi_driver else "",
        is_new=True,
    )
