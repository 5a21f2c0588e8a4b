"""Break scheduler ties so that redundant pods end up in different zones and on different nodes.

kube-scheduler does not do this. It is for made-up nodes, where pods should share a failure domain only if their own
rules put them there. For the same reason, pods that share a ReadWriteOnce PVC end up on different nodes:
kube-scheduler does not keep them together, so sharing a node by luck would hide a Multi-Attach error.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner, pod_top_owners
from gxsim.model.k8s.node import ZONE_LABELS
from gxsim.model.k8s.scheduler_profile import WorkloadKey
from gxsim.model.k8s.volume_drivers import is_exclusive


class RedundancyTieBreaker:
    """Chooses among equally scored nodes. Each of *groups* lists workloads that back each other up."""

    def __init__(self, state: ClusterState, groups: Iterable[tuple[WorkloadKey, ...]]):
        self._state = state
        self._groups = defaultdict[WorkloadKey, list[set[WorkloadKey]]](list)
        for group in sorted(groups, key=len):
            for workload in group:
                self._groups[workload].append(set(group) - {workload})

    def choose(self, pod: int, tied: NDArray[np.intp], nodes: NodeTable, reserved: Mapping[int, int]) -> int:
        """Return the row among *tied* whose zone, then node, has the fewest peers of *pod*; else the first row.

        Smaller groups decide first. Before that, nodes where other pods use a ReadWriteOnce PVC of *pod* are avoided.
        *reserved* maps the pods that wait for their volumes to their nodes.
        """
        state, zones = self._state, nodes.topology(ZONE_LABELS[0])
        pod_nodes = state.pod_node.copy()
        pod_nodes[list(reserved)] = list(reserved.values())
        is_placed = state.pod_active & (pod_nodes != PENDING)
        is_placed[pod] = False
        if sharing := self._templates_sharing_pvc(pod):
            tied = _least_crowded(tied, nodes.rows, pod_nodes[np.isin(state.pod_template, sharing) & is_placed])
        # Pods of an older ReplicaSet do not count, because they are about to be deleted.
        is_replica = (state.pod_owner == state.pod_owner[pod]) & (state.pod_owner != NO_OWNER)
        for others in (set[WorkloadKey](), *self._groups.get(self._workload_of(pod), ())):
            is_peer = is_replica | self._pods_of(others) if others else is_replica
            peer_nodes = pod_nodes[is_peer & is_placed]
            for domains in (zones.codes, nodes.rows):
                tied = _least_crowded(tied, domains, peer_nodes)
        return int(tied[0])

    def _templates_sharing_pvc(self, pod: int) -> list[int]:
        """Return the rows of the templates that mount a ReadWriteOnce PVC of *pod*, including its own."""
        state, claims = self._state, self._state.storage.claims
        mounted = state.template_of(pod).claim_keys
        exclusive = {key for key in mounted if key in claims and is_exclusive(claims[key])}
        if not exclusive:
            return []
        return [row for row, template in enumerate(state.templates) if not exclusive.isdisjoint(template.claim_keys)]

    def _workload_of(self, pod: int) -> WorkloadKey:
        state, owner = self._state, pod_top_owner(self._state, pod)
        if owner != NO_OWNER:
            return state.owners[owner].full_key
        return "Pod", state.template_of(pod).namespace, state.pod_names[pod]

    def _pods_of(self, workloads: set[WorkloadKey]) -> NDArray[np.bool_]:
        """Return a mask over all pods that selects those of *workloads*."""
        owners = pod_top_owners(self._state)
        mask = np.isin(owners, [row for row, owner in enumerate(self._state.owners) if owner.full_key in workloads])
        for pod in np.flatnonzero(owners == NO_OWNER).tolist():
            mask[pod] = self._workload_of(pod) in workloads
        return mask


def _least_crowded(tied: NDArray[np.intp], domains: NDArray[Any], peer_nodes: NDArray[Any]) -> NDArray[np.intp]:
    """Return the rows among *tied* whose domain has the fewest of *peer_nodes*. *domains* holds that of each node."""
    peers = np.count_nonzero(domains[tied, None] == domains[peer_nodes], axis=1)
    return tied[np.flatnonzero(peers == peers.min())]
