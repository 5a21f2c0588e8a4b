"""Match, provision and bind PVs for PVCs, and infer the node affinity of a newly provisioned PV."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.state import ClusterState
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.k8s.volume_drivers import (
    STATIC_PROVISIONER,
    ZONE,
    is_csi,
    is_exclusive,
    known_driver,
    why_not_provisioned,
)

NO_PROVISIONER = ("", STATIC_PROVISIONER)


class FreeVolumes:
    """The Available PVs of a state, smallest first in ``volumes``. PVs with the same node affinity form a group."""

    def __init__(self, state: ClusterState):
        self._state = state
        self._unclaimed = state.storage.unclaimed.copy()
        available = (volume for volume in self._unclaimed.values() if volume.phase == "Available")
        self.volumes = tuple(sorted(available, key=lambda volume: (volume.size_bytes, volume.name)))
        self._numbers = {volume.name: number for number, volume in enumerate(self.volumes)}
        self._free = np.ones(len(self.volumes), bool)
        self._serving: dict[Hashable, NDArray[np.bool_]] = {}  # PVC requirements -> mask of the PVs that satisfy them
        first: dict[Hashable, int] = {}  # A group is identified by the index of its first PV.
        self._group = np.array([first.setdefault(v.node_affinity, n) for n, v in enumerate(self.volumes)], np.intp)
        pairs = [(group, node) for group in first.values() for node in volume_nodes(state, self.volumes[group])]
        # Pairs of a group and a node that can access it.
        self._groups, self._nodes = np.array(pairs, np.intp).reshape(-1, 2).T

    def catch_up(self) -> bool:
        """Mark newly claimed PVs as taken. Return False if new PVs appeared, so that the index must be rebuilt."""
        unclaimed = self._state.storage.unclaimed
        if not unclaimed.items() <= self._unclaimed.items():
            return False
        for name in self._unclaimed.keys() - unclaimed.keys() if len(unclaimed) < len(self._unclaimed) else ():
            del self._unclaimed[name]
            if name in self._numbers:
                self._free[self._numbers[name]] = False
        return True

    def smallest(self, claim: Claim, taken: Sequence[NDArray[np.intp]]) -> NDArray[np.intp]:
        """Return the index of the smallest PV that satisfies *claim* on each node, or -1 where there is none.

        *taken* holds the results for the pod's other PVCs, whose PVs are excluded.
        """
        none = len(self.volumes)
        requirements = (claim.size_bytes, claim.volume_mode, claim.storage_class, claim.selector, claim.access_modes)
        if requirements not in self._serving:
            self._serving[requirements] = np.array([can_bind(volume, claim) for volume in self.volumes], bool)
        left = self._free & self._serving[requirements]
        chosen = np.full(len(self._state.nodes), none)
        for _ in range(len(taken) + 1):  # One of the first len(taken) + 1 PVs in a group is free.
            numbers, first = np.flatnonzero(left), np.full(none, none)
            np.minimum.at(first, self._group[numbers], numbers)
            offered = first[self._groups]
            for other in taken:
                offered[offered == other[self._nodes]] = none
            np.minimum.at(chosen, self._nodes, offered)
            left[first[first < none]] = False
        return np.where(chosen < none, chosen, -1)


def can_bind(volume: Volume, claim: Claim) -> bool:
    """Return True if *volume* is reserved for *claim* or is unclaimed and compatible, and is large enough."""
    if volume.size_bytes < claim.size_bytes or volume.volume_mode != claim.volume_mode:
        return False
    if volume.claim:
        return volume.claim == claim.key and volume.claim_uid in ("", claim.uid)
    return (
        volume.storage_class == (claim.storage_class or "")
        and (claim.selector is None or claim.selector.matches(volume.labels))
        and set(claim.access_modes) <= set(volume.access_modes)
    )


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
    # An earlier PVC with this name may have used that PV name.
    if volume.name in state.records.get_or_create(LostDisks).volumes:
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


def provisioned_node_affinity(state: ClusterState, claim: Claim, provisioner: str, node: int) -> NodeSelector | None:
    """Return the node affinity of the PV that *provisioner* creates for *claim* when its pod goes to *node*."""
    selected_node = state.nodes[node]
    (keys,) = topology_keys(state, claim, provisioner, [selected_node])
    keys = (ZONE,) if keys is None else keys  # Assume a zonal disk, which is the most common kind.
    values = {key: selected_node.labels[key] for key in keys if key in selected_node.labels}
    if HOSTNAME in keys:
        values.setdefault(HOSTNAME, selected_node.name)
    return selector_from_labels(values) if values else None


def topology_keys(
    state: ClusterState, claim: Claim, provisioner: str, nodes: Sequence[Node]
) -> list[tuple[str, ...] | None]:
    """Return, for each of *nodes*, the label keys that a new PV for *claim* is tied to, or None if unknown.

    Evidence from the cluster takes precedence over the list of known provisioners. The provisioner's existing PVs come
    first, then its driver's ``topologyKeys`` in the CSINode, which the external-provisioner uses for the node affinity
    (pkg/controller/topology.go).
    """
    if claim.volume_mode == "Filesystem" and not is_exclusive(claim):
        return [()] * len(nodes)  # Pods on several nodes share it.
    volumes = state.cluster.volumes
    observed = [_affinity_keys(volume) for volume in _sample_volumes(volumes, claim, provisioner)] if volumes else []
    registered = {csi_node.name: csi_node.topology_keys.get(provisioner) for csi_node in state.cluster.csi_nodes}
    driver = known_driver(provisioner)
    known = None if driver is None else tuple(filter(None, [driver.topology]))
    choices = []
    for node in nodes:
        keys = next((keys for keys in observed if all(key in node.labels for key in keys)), registered.get(node.name))
        choices.append(known if keys is None else keys)
    return choices


def selector_from_labels(values: Mapping[str, str]) -> NodeSelector:
    """Build a node selector that requires the label *values*."""
    return NodeSelector((NodeSelectorTerm(tuple(Requirement(key, "In", (values[key],)) for key in values)),))


def _sample_volumes(volumes: Iterable[Volume], claim: Claim, provisioner: str) -> Iterator[Volume]:
    """Yield up to two sample PVs from the input: one of the PVC's StorageClass and one from *provisioner*."""
    from_input = (volume for volume in volumes if volume.claim and volume.spec)  # Simulated PVs have no spec.
    similar = [volume for volume in from_input if is_exclusive(volume) == is_exclusive(claim)]
    same_class = (volume for volume in similar if claim.storage_class and volume.storage_class == claim.storage_class)
    same_driver = (volume for volume in similar if volume.csi_driver == provisioner)
    yield from (volume for volume in (next(same_class, None), next(same_driver, None)) if volume is not None)


def _affinity_keys(volume: Volume) -> tuple[str, ...]:
    """Return the distinct node label keys that the node affinity of *volume* tests."""
    terms = volume.node_affinity.terms if volume.node_affinity else ()
    return tuple(dict.fromkeys(expression.key for term in terms for expression in term.expressions))
