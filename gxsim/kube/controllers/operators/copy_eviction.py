"""Decide which copies of volumes keep a storage pod on a drained node, and move them where the operator does that.

Source: canDeleteInstanceManagerPDB in controller/instance_manager_controller.go, shouldEvictReplica in
controller/node_controller.go and ListVolumePDBProtectedHealthyReplicasRO in datastore/longhorn.go, of
longhorn/longhorn-manager 5ddaa36. A move takes no time.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import PHASE_RUNNING, ClusterState
from gxsim.kube.state.operators import MovedCopies, group_pods, is_available
from gxsim.kube.state.provided_volumes import (
    VolumeProvider,
    find_volume_providers,
    first_consumer_nodes,
    volume_attributes,
)
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.operator_profile import (
    AFTER_DETACH,
    ALLOW,
    BLOCK_IF_IN_USE,
    MOVE,
    MOVE_ALL,
    REPLICAS,
    ManagedGroup,
    VolumeCopies,
)
from gxsim.model.k8s.replica_storage import NewReplica

Providers = Mapping[str, Sequence[VolumeProvider]]  # by PVC


class CopyEviction(NamedTuple):
    """The ``pvcs`` whose copies block a drain, and the copies once the others have ``moved``.

    With ``lacks_disk``, the operator would move the blocking copies, but no other node can take them. With
    ``is_rebuilding``, each is getting another copy. ``cordoned_holders`` are nodes whose copies would otherwise count.
    """

    pvcs: tuple[str, ...]
    moved: MovedCopies
    lacks_disk: bool = False
    is_rebuilding: bool = False
    cordoned_holders: tuple[str, ...] = ()


def plan_copy_eviction(state: ClusterState, pod: int, providers: Providers | None = None) -> CopyEviction:
    """Work out what becomes of the copies beside the storage *pod* when its node is drained. *state* is not changed."""
    group, moved = state.template_of(pod).managed, state.records.read(MovedCopies)
    pdbs = group and group.component.pdbs
    if not (group and pdbs) or pdbs.release != AFTER_DETACH or pdbs.last_copy == ALLOW or state.pod_node[pod] < 0:
        return CopyEviction((), moved)
    node = _DrainedNode(state, group, state.nodes[state.pod_node[pod]].name, pdbs.last_copy)
    blocking = dict(node.evict_copies(find_volume_providers(state) if providers is None else providers))
    if not blocking:
        return CopyEviction((), node.moved)
    cordoned = {state.nodes[row].name for row in np.flatnonzero(state.unschedulable).tolist()} - {node.name}
    holders = [cordoned.intersection(copies.healthy) for copies in blocking.values()]
    return CopyEviction(
        tuple(blocking),
        moved,
        lacks_disk=pdbs.last_copy in (MOVE, MOVE_ALL),
        is_rebuilding=all(copies.healthy and copies.unfinished for copies in blocking.values()),
        cordoned_holders=tuple(sorted(set[str]().union(*holders))) if all(holders) else (),
    )


class _DrainedNode:
    """Applies the *policy* of *group* to the copies on the node *name*, and collects their moves in ``moved``."""

    def __init__(self, state: ClusterState, group: ManagedGroup, name: str, policy: str):
        self._state, self._group, self.name, self._policy = state, group, name, policy
        earlier = state.records.read(MovedCopies)
        self.moved = MovedCopies({**earlier.nodes}, {**earlier.targets}, earlier.disks or group.storage.disks)
        rows = (int(state.pod_node[pod]) for pod in group_pods(state, group) if is_available(state, pod))
        # A copy on another cordoned node does not count, because that node may be drained at the same time.
        self._others = {state.nodes[row].name for row in rows if not state.unschedulable[row]} - {name}

    def evict_copies(self, providers: Providers) -> Iterator[tuple[str, VolumeCopies]]:
        """Move the copies that have to leave, largest first, and yield each PVC that blocks the drain."""
        own = []
        for pvc, entries in providers.items():
            volume = self._state.storage.volumes[self._state.storage.claims[pvc].volume]
            for provider in entries:
                if provider.group.key == self._group.key and provider.settings.layout == REPLICAS:
                    own.append((pvc, volume, provider))
        if self._policy in (MOVE, MOVE_ALL):
            own.sort(key=lambda entry: -entry[1].size_bytes)
        for pvc, volume, provider in own:
            copies = self._locate_copies(pvc, volume, provider)
            if not self._lets_go(pvc, volume, provider, copies):
                yield pvc, copies or VolumeCopies()

    def _lets_go(self, pvc: str, volume: Volume, provider: VolumeProvider, copies: VolumeCopies | None) -> bool:
        """Return True if the volume has no copy here that blocks the drain, after moving it if the policy says so."""
        if copies is None:  # It has several copies, on any of the nodes.
            is_evicted = self._policy == MOVE_ALL and self.name in provider.domains
            has_spare = len(self._others) >= (provider.copies if is_evicted else 1)
            return has_spare or self.name not in provider.domains
        is_last = self._others.isdisjoint(copies.healthy)
        if self.name not in copies.healthy:
            return not (is_last and self.name in copies.failed)  # A failed copy may be all that is left to salvage.
        if self._policy == MOVE_ALL or (self._policy == MOVE and is_last):
            return self._move(volume, provider, copies)
        return not is_last or (self._policy == BLOCK_IF_IN_USE and pvc not in self._pvcs_used_elsewhere)

    def _locate_copies(self, pvc: str, volume: Volume, provider: VolumeProvider) -> VolumeCopies | None:
        """Return the copies of *volume*. A single one whose node is unknown is assumed to be where it is used."""
        handle = volume.csi_handle or volume.name
        recorded = self._group.copies.get(handle)
        if handle in self.moved.nodes:
            return (recorded or VolumeCopies())._replace(healthy=self.moved.nodes[handle])
        if recorded:
            return recorded
        if provider.is_unlocated_copy:
            user = self._consumer_nodes.get(pvc)
            return VolumeCopies((user if user and user in provider.domains else min(provider.domains),))
        # With as many copies as nodes, each node has one.
        return VolumeCopies(tuple(provider.domains)) if provider.sufficient == 1 else None

    def _move(self, volume: Volume, provider: VolumeProvider, copies: VolumeCopies) -> bool:
        """Move the copy of *volume* to another node. Return False if none can take it."""
        attributes, handle = volume_attributes(self._state, volume), volume.csi_handle or volume.name
        if provider.settings.is_local(attributes):
            return False
        staying = [node for node in copies.healthy if node != self.name]
        # A copy that is being rebuilt is the one that will be left.
        rebuilt = min(self._others.intersection(copies.unfinished).difference(staying), default=None)
        target = rebuilt if rebuilt and self._policy == MOVE else None
        target = target or self._reserve_space(volume, attributes, [*staying, *copies.unfinished])
        if target is None:
            return False
        self.moved.nodes[handle] = tuple(sorted({*staying, target}))
        self.moved.targets[handle] = (*self.moved.targets.get(handle, ()), target)
        return True

    def _reserve_space(self, volume: Volume, attributes: Mapping[str, str], holders: Sequence[str]) -> str | None:
        """Return a node for a new copy beside those on *holders*. Without known disks, any node has space."""
        storage, disks = self._group.storage, list(self.moved.disks)
        handle = volume.csi_handle or volume.name
        rules = storage.find_rules(handle, attributes)
        if not disks:
            zones = {node.name: zone_of(node) for node in self._state.nodes}
            taken = {node: zones.get(node, "") for node in holders}
            return min((node for node in self._others if rules.is_apart(node, zones[node], taken)), default=None)
        located = storage.replicas.get(handle, ())
        # The recorded disk stands for its node, and otherwise any disk of that node.
        by_node = {disks[position].node: position for position in (*range(len(disks)), *located)}
        source = by_node.get(self.name)
        data_bytes = volume.size_bytes if source is None else disks[source].estimate_data_bytes(volume.size_bytes)
        replica = NewReplica(volume.size_bytes, data_bytes, rules, [by_node[n] for n in holders if n in by_node])
        chosen = storage.choose_disk(disks, replica, self._others)
        if chosen is None:
            return None
        disks[chosen] = disks[chosen].with_replica(volume.size_bytes, data_bytes)
        if source is not None:
            disks[source] = disks[source].with_replica(-volume.size_bytes, -data_bytes)
        self.moved.disks = tuple(disks)
        return disks[chosen].node

    @cached_property
    def _consumer_nodes(self) -> dict[str, str]:
        return first_consumer_nodes(self._state)

    @cached_property
    def _pvcs_used_elsewhere(self) -> set[str]:
        """The PVCs of the pods that run on other nodes. Their copies keep running while this node is drained."""
        state = self._state
        is_elsewhere = (state.pod_node >= 0) & (state.pod_node != state.node_index[self.name])
        pods = np.flatnonzero(state.pod_exists & is_elsewhere & (state.pod_phase == PHASE_RUNNING))
        return {key for pod in pods.tolist() for key in state.template_of(pod).claim_keys}
