"""Find the data that a node failure puts at risk: local volumes, hostPaths, emptyDirs and etcd."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Annotated

import numpy as np

from gxsim.analysis.base.state.volume_replicas import find_sole_replica_nodes
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.kube.kubelet.node_local_data import required_paths
from gxsim.kube.state import ClusterState
from gxsim.kube.state.columns import ORIGIN_SNAPSHOT
from gxsim.kube.state.volume_nodes import describe_volume_topology, disk_nodes
from gxsim.loader.operators.storage_systems import find_storage_system
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster, Volume
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.volume_drivers import is_attachment_assumed, is_exclusive
from gxsim.util.units import listed


class LocalVolumeRow(Row, frozen=True):
    """Local volumes on the failed nodes; their data is unavailable, and lost if the disk is."""

    claim: Annotated[str, "Namespace and name of the PersistentVolumeClaim"]
    node: Annotated[str, "The failed nodes that hold the data"]
    size_bytes: Annotated[int, "Size of the volume"]


LOCAL_VOLUMES = TableSchema.of(LocalVolumeRow, "local_volumes", given_by=("gxsim lose",))


class LostData:
    """The data that exists only on the nodes of a simulated failure."""

    def __init__(self, failure: SimulatedFailure):
        self.failure, self.state = failure, failure.state

    def list_pvcs(self, pods: Sequence[int]) -> list[str]:
        """List the keys of the PVCs of each of *pods*, except ephemeral ones."""
        return [key for pod in pods for key in self.state.template_of(pod).persistent_claim_keys]

    def _pod_volumes(self, pods: Sequence[int]) -> list[Volume]:
        """Return the PVs that were bound to *pods* at time 0."""
        storage = self.failure.start.state.storage
        claims = map(storage.claims.get, self.list_pvcs(pods))
        return [storage.volumes[claim.volume] for claim in claims if claim and claim.volume in storage.volumes]

    def describe_volume_zones(self, pods: Sequence[int]) -> str:
        """Return the zones or regions of the network disks of *pods* as a phrase, such as ``zone a``."""
        return listed(list(dict.fromkeys(filter(None, map(describe_volume_topology, self._pod_volumes(pods))))))

    def is_attachment_assumed(self, pods: Sequence[int]) -> bool:
        """Return True if a volume of *pods* is only assumed to need attaching, as its CSI driver is unknown."""
        drivers = self.state.cluster.csi_drivers
        return any(is_attachment_assumed(volume, drivers) for volume in self._pod_volumes(pods))

    @cached_property
    def required_paths_by_pod(self) -> dict[int, list[str]]:
        """The hostPaths that each rescheduled pod needs and that no pod on its new node proves to exist, by pod row."""
        state, missing = self.failure.start.state, dict[int, list[str]]()
        for pod, fate in self.failure.rescheduled.items():
            if paths := required_paths(self.state, pod):
                is_on_new_node = state.pod_node == state.node_index[fate.successor_node]
                neighbours = np.flatnonzero(state.pod_active & is_on_new_node)
                present = {path for other in neighbours.tolist() for path in required_paths(state, other)}
                missing[pod] = [path for path in paths if path not in present]
        return {pod: paths for pod, paths in missing.items() if paths}

    def required_paths_by_workload(self) -> dict[str, list[str]]:
        """Return the hostPaths that replacement pods need and their new node may lack, by workload."""
        return {self.failure.rescheduled[pod].workload: paths for pod, paths in self.required_paths_by_pod.items()}

    def is_topology_assumed(self, pods: Sequence[int]) -> bool:
        """Return True if it is only assumed which nodes can reach a volume of *pods*."""
        return not self.pvcs_with_assumed_topology.isdisjoint(self.list_pvcs(pods))

    def local_volumes_table(self) -> Table[LocalVolumeRow]:
        """Tabulate the bound PVs whose data is stored only on the failed nodes."""
        state, rows = self.failure.start.state, []
        for key, volume in self._bound_volumes():
            nodes = disk_nodes(state, volume)
            nodes = nodes if set(nodes) <= set(self.failure.nodes) else []
            nodes = nodes or self.sole_replica_nodes.get(volume.name) or []
            if nodes:
                names = ", ".join(state.nodes[node].name for node in nodes)
                rows.append(LocalVolumeRow(claim=key, node=names, size_bytes=volume.size_bytes))
        return LOCAL_VOLUMES.build(rows)

    def _bound_volumes(self) -> Iterator[tuple[str, Volume]]:
        """Yield the key and the PV of each PVC that was bound at time 0."""
        storage = self.failure.start.state.storage
        for claim in storage.claims.values():
            if (volume := storage.volumes.get(claim.volume)) is not None:
                yield claim.key, volume

    @cached_property
    def sole_replica_nodes(self) -> dict[str, list[int] | None]:
        """The result of ``find_sole_replica_nodes`` for the bound PVs that are not node-local."""
        state = self.failure.start.state
        volumes = [volume for _, volume in self._bound_volumes() if not disk_nodes(state, volume)]
        return find_sole_replica_nodes(state, volumes, self.failure.nodes)

    def systems_with_unknown_replicas(self) -> tuple[str, ...]:
        """Return the names of the storage systems with a volume that may have no replica on a surviving node."""
        volumes = (volume for _, volume in self._bound_volumes())
        unknown = (volume for volume in volumes if self.sole_replica_nodes.get(volume.name, []) is None)
        return tuple(dict.fromkeys(system.name for volume in unknown if (system := find_storage_system(volume))))

    def notes_on_unknown_volumes(self) -> Iterator[Note]:
        """Yield a gap for the PVCs on the failed nodes that may be local. One that several nodes share is not."""
        claims = self.failure.start.state.storage.claims
        keys = [key for key in self.pvcs_with_assumed_topology if key not in claims or is_exclusive(claims[key])]
        if refs := sorted(ObjectRef("PersistentVolumeClaim", *split_key(key)) for key in keys):
            gap = Gap(tuple(refs), GapReason.UNKNOWN_VOLUME)
            yield Note(category=UNKNOWN, subject="data loss", reason="the input lacks PVs and their classes", gap=gap)

    def is_cluster_state_lost(self) -> bool:
        """Return True if the failed nodes hold the only copies of etcd, or of the K3s datastore."""
        members = set(self.failure.start.etcd_nodes)
        failed_nodes = {self.state.nodes[node].name for node in self.failure.nodes}
        return bool(members) and members <= failed_nodes and not self.failure.start.external_etcd_members

    @cached_property
    def pvcs_with_assumed_topology(self) -> set[str]:
        """The ``pvcs_without_pv`` whose StorageClass is not in the input either."""
        if not self.pvcs_without_pv:
            return set()
        cluster = self.failure.start.case.cluster
        known_classes = {storage_class.name for storage_class in cluster.storage_classes if not storage_class.assumed}
        given = (claim for claim in cluster.claims if not claim.assumed)
        return self.pvcs_without_pv - {claim.key for claim in given if claim.storage_class in known_classes}

    @cached_property
    def pvcs_without_pv(self) -> set[str]:
        """The keys of the PVCs that pods on the failed nodes use and whose PV is missing from the snapshot."""
        state, cluster = self.failure.start.state, self.failure.start.case.cluster
        pods = np.flatnonzero(state.pod_active & np.isin(state.pod_node, self.failure.nodes)).tolist()
        return find_pvcs_without_pv(state, cluster, pods)


def find_pvcs_without_pv(state: ClusterState, cluster: Cluster, pods: Sequence[int]) -> set[str]:
    """Return the keys of the PVCs of *pods* whose PV should exist but is missing from the snapshot."""
    keys = {key for pod in pods for key in state.template_of(pod).persistent_claim_keys}
    if not keys:
        return set()
    claims = [claim for claim in cluster.claims if claim.key in keys]
    volumes = {volume.name for volume in cluster.volumes}
    known = {volume.claim for volume in cluster.volumes}
    known |= {claim.key for claim in claims if claim.volume in volumes}
    assumed = {claim.key for claim in claims if claim.assumed}
    used = keys & assumed
    for pod in pods:
        is_placed = pod < len(cluster.pods) and cluster.pods[pod].placed  # rolled-out pods replace pods that ran
        if is_placed or state.pod_origin[pod] == ORIGIN_SNAPSHOT:
            used.update(state.template_of(pod).persistent_claim_keys)
    unbound = {claim.key for claim in claims if not (claim.bound or claim.volume)}
    new = set() if cluster.lacks("PersistentVolumeClaim") else unbound  # such as PVCs that manifests add
    return used - ((known | new) - assumed)
