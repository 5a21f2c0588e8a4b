"""Index the available PVs by the nodes that can access them, to match PVCs on all nodes at once."""

from collections.abc import Hashable, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.model.k8s.cluster import Claim, Volume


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
