"""Where data is stored: the node of each bound PVC, and the workload that uses it."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import UNKNOWN, identify_datastore, saves_on_sigterm
from gxsim.kube.datastores.resolution import index_stores
from gxsim.kube.datastores.store import DataLimits, ResolvedStore
from gxsim.kube.kubelet.disks import NETWORK, count_disk_empty_dirs
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, owner_name
from gxsim.kube.state.volume_nodes import LOCAL_SOURCES, disk_nodes
from gxsim.model.catalogue.software import Datastore
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import WAL_NAME, Backup, Growth
from gxsim.simulation.storage.volume_expansion import VolumeExpansion, find_expansion


@dataclass(frozen=True, slots=True, kw_only=True)
class VolumeLocation:
    """A PVC and the row of the node that holds its volume, or NETWORK.

    *template* is that of the pod that uses it, or None. *ordinal* is that pod's StatefulSet ordinal, or -1. *store*
    is the record of its workload, if it has one. *users* has the workload and ordinal of all pods that share it.
    """

    claim: str
    namespace: str
    workload: str
    ordinal: int
    node: int
    size_bytes: int
    reclaim_policy: str
    expansion: VolumeExpansion
    template: PodTemplate | None = None
    store: ResolvedStore | None = None
    users: frozenset[tuple[str, int]] = frozenset()

    @property
    def is_wal_volume(self) -> bool:
        return self.store is not None and self.claim in self.store.wal_pvcs

    @property
    def limits(self) -> DataLimits:
        """The bounds that its store puts on the data in the volume."""
        return self.store.limits if self.store and not self.is_wal_volume else DataLimits()

    @property
    def software(self) -> Datastore:
        """The application that writes to the volume."""
        return identify_datastore(self.template) if self.template else UNKNOWN

    @property
    def saves_on_sigterm(self) -> bool:
        """True if the application writes a final snapshot when its pod is deleted."""
        return self.template is not None and saves_on_sigterm(self.template)

    def node_name(self, state: ClusterState) -> str:
        """Return the name of the node that holds the volume; "" for a network volume."""
        return "" if self.node == NETWORK else state.nodes[self.node].name

    def matches_growth(self, growth: Growth) -> bool:
        """Return True if the *growth* entry applies to this volume. A WAL volume takes the WAL, and nothing else."""
        if self.store and self.store.wal_pvcs and self.is_wal_volume != bool(WAL_NAME.search(growth.name)):
            return False
        users = self.users or {(self.workload, self.ordinal)}
        return growth.namespace == self.namespace and any(
            fnmatchcase(workload, growth.workload) and growth.ordinal in (None, ordinal) for workload, ordinal in users
        )

    def backups(self, backups: Sequence[Backup]) -> list[Backup]:
        """Return those of *backups* that cover this volume. The first is the one used for a restore."""
        return [backup for backup in backups if backup.matches_workload(self.namespace, self.workload)]


def find_volume_locations(
    state: ClusterState, model: Model | None = None, *, network: bool = False
) -> list[VolumeLocation]:
    """Return the location of every PVC whose volume is on a single node's disk, sorted by key.

    With *network*, include network disks and shared file systems, whose size is assumed to be that of their PV.
    """
    last_users, stores = {}, index_stores(state, model)
    users = defaultdict[str, set[tuple[str, int]]](set)
    for key, user in _users(state):
        last_users[key] = user
        users[key].add(user[:2])
    result = []
    for key in sorted(state.storage.claims):
        pvc = state.storage.claims[key]
        volume = state.storage.volumes.get(pvc.volume)
        nodes = disk_nodes(state, volume) if volume else []
        if network and volume and not nodes and not LOCAL_SOURCES & volume.spec.keys():
            nodes = [NETWORK]
        if volume is None or len(nodes) != 1:
            continue
        workload, ordinal, template = last_users.get(key, ("", -1, None))
        result.append(
            VolumeLocation(
                claim=key,
                namespace=pvc.namespace,
                workload=workload,
                ordinal=ordinal,
                node=nodes[0],
                size_bytes=volume.size_bytes,
                reclaim_policy=volume.reclaim_policy,
                expansion=find_expansion(state.cluster, volume.storage_class),
                template=template,
                store=stores.get((pvc.namespace, workload)),
                users=frozenset(users[key]),
            )
        )
    return result


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestedPvc:
    """A PVC that the manifests request, whether or not it is admitted and bound."""

    namespace: str
    workload: str
    size_bytes: int


def requested_pvcs(state: ClusterState) -> dict[str, RequestedPvc]:
    """Return all PVCs by key: those that exist, those in the input, and those that StatefulSets would create."""
    owners = {workload.full_key: Owner.from_workload(workload) for workload in state.cluster.workloads}
    owners |= {owner.full_key: owner for owner in state.owners}
    top_owners = [owner for owner in owners.values() if owner.parent == NO_OWNER and not owner.deleted]
    users = {f"{owner.namespace}/{pvc}": owner.name for owner in top_owners for pvc in owner.template.claims}
    users |= {key: workload for key, (workload, _, _) in _users(state)}
    requested = {}
    for owner in top_owners:
        for template in owner.workload.claim_templates:
            for ordinal in owner.ordinals:
                key = f"{owner.namespace}/{owner.workload.pvc_name(template, owner.pod_name(ordinal))}"
                requested[key] = RequestedPvc(
                    namespace=owner.namespace, workload=owner.name, size_bytes=template.size_bytes
                )
                users.setdefault(key, owner.name)
    for pvc in (*state.cluster.claims, *state.storage.claims.values()):
        if pvc.size_bytes or pvc.key not in requested:
            workload = users.get(pvc.key, "")
            requested[pvc.key] = RequestedPvc(namespace=pvc.namespace, workload=workload, size_bytes=pvc.size_bytes)
    return requested


def container_counts(state: ClusterState) -> NDArray[np.int64]:
    """Count the containers of the active pods on each node."""
    counts = np.zeros(len(state.nodes), np.int64)
    for pod in state.bound_pods():
        counts[state.pod_node[pod]] += len(state.template_of(pod).containers)
    return counts


def empty_dir_counts(state: ClusterState) -> NDArray[np.int64]:
    """Count the emptyDirs of the active pods on each node."""
    counts = np.zeros(len(state.nodes), np.int64)
    for pod in state.bound_pods():
        counts[state.pod_node[pod]] += count_disk_empty_dirs(state.template_of(pod))
    return counts


def _users(state: ClusterState) -> Iterator[tuple[str, tuple[str, int, PodTemplate]]]:
    """Yield each PVC key with the workload name, ordinal and template of each pod that uses it, oldest first."""
    for pod in range(len(state.pod_names)):
        template = state.template_of(pod)
        for key in template.claim_keys:
            yield key, (owner_name(state, pod), int(state.pod_ordinal[pod]), template)
