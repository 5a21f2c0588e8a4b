"""Provision PVs for new PVCs, either immediately or on the node selected for their first consumer."""

import math

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.volume.immediate_claims import (
    build_immediate_volume,
    find_matching_volume,
    immediate_claims,
)
from gxsim.kube.scheduler.volumes import bind_claim, provision
from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import ProvisionedClaims
from gxsim.kube.state.storage import RELEASED
from gxsim.model.k8s.cluster import Claim, Volume
from gxsim.model.k8s.control_plane import ControlPlane


class VolumeBinder:
    """The PV controller and external provisioner combined: it provisions, binds and reclaims PVs."""

    def __init__(self, control_plane: ControlPlane, leases: Leases, claims: ProvisionedClaims):
        self.control_plane, self.leases, self.claims = control_plane, leases, claims
        self._revision = -1
        self._orphans: list[str] = []  # PVs to delete once their node is online.

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Bind or provision the PVCs that are due, and delete released PVs. Return True if there were any."""
        if state.storage.revision != self._revision:
            self._revision = state.storage.revision
            new = (claim for claim in state.storage.claims.values() if claim.selected_node and not claim.bound)
            desired = [claim.key for claim in new if has_class(state, claim)]
            desired += [
                c.key
                for c in immediate_claims(state)
                if find_matching_volume(state, c) or build_immediate_volume(state, c)
            ]
            provisioned_s = now + self.control_plane.provision_s
            self.claims.ready_s = {key: self.claims.ready_s.get(key, provisioned_s) for key in desired}
            self._orphans = [volume.name for volume in state.storage.volumes.values() if _is_orphan(volume)]
        changed = self._reclaim(state)
        ready = [key for key in self.claims.ready_s if self._provisioned_s(state, key) <= now + TOLERANCE_S]
        for key in ready:
            del self.claims.ready_s[key]
            claim = state.storage.claims[key]
            if claim.selected_node:
                provision(state, claim, state.node_index[claim.selected_node])
            elif volume := find_matching_volume(state, claim) or build_immediate_volume(state, claim):
                bind_claim(state, claim, volume)
        return bool(ready) or changed

    def _reclaim(self, state: ClusterState) -> bool:
        """Delete released PVs, and return True if there were any.

        A PV with node affinity needs a matching node online.
        """
        to_delete = [name for name in self._orphans if self._is_reachable(state, state.storage.volumes[name])]
        for name in to_delete:
            self._orphans.remove(name)
            state.storage.delete_volume(name)
        return bool(to_delete)

    def _is_reachable(self, state: ClusterState, volume: Volume) -> bool:
        """Return True if the PV has no node affinity, or if a node that matches it has an online kubelet."""
        affinity = volume.node_affinity
        return affinity is None or any(
            self.leases.online[row] and affinity.matches(node.name, node.labels) for row, node in enumerate(state.nodes)
        )

    def due(self, state: ClusterState, now: float) -> float:
        return min((self._provisioned_s(state, key) for key in self.claims.ready_s), default=math.inf)

    def _provisioned_s(self, state: ClusterState, key: str) -> float:
        """Return when the PV for the PVC *key* is provisioned, or inf while its selected node is offline."""
        if not state.storage.claims[key].selected_node:
            return self.claims.ready_s[key]
        node = state.node_index.get(state.storage.claims[key].selected_node, -1)
        if node < 0 or not self.leases.online[node]:
            return math.inf
        return max(self.claims.ready_s[key], float(self.leases.since_s[node]))


def _is_orphan(volume: Volume) -> bool:
    """Return True if the PV is Released and has the reclaim policy Delete."""
    return volume.phase == RELEASED and volume.reclaim_policy == "Delete"


def has_class(state: ClusterState, claim: Claim) -> bool:
    """Return True if the PVC's StorageClass exists, which dynamic provisioning requires."""
    return any(storage_class.name == claim.storage_class for storage_class in state.cluster.storage_classes)
