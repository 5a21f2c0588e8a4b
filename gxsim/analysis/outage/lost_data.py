"""Find the data that a node failure puts at risk: local volumes, hostPaths, emptyDirs and etcd."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any

import numpy as np

from gxsim.analysis.outage.loss import PlayedLoss
from gxsim.analysis.outage.volume_replicas import only_nodes
from gxsim.kube.kubelet.empty_dirs import data_directories, empty_dirs, host_paths, required_paths
from gxsim.kube.state import ClusterState, workload_of
from gxsim.kube.state.columns import ORIGIN_SNAPSHOT
from gxsim.kube.state.volume_nodes import area_of, disk_nodes
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster, Volume
from gxsim.model.k8s.volume_drivers import is_taken_to_attach, storage_system
from gxsim.util.units import listed

GIVEN_BY = ("gxsim lose",)
LOCAL_VOLUMES = TableSchema(
    "local_volumes",
    "Local volumes on the failed nodes; their data is unavailable, and lost if the disk is",
    (
        Column("claim", str, "Namespace and name of the PersistentVolumeClaim"),
        Column("node", str, "The failed nodes that hold the data"),
        Column("size_bytes", int, "Size of the volume"),
    ),
    GIVEN_BY,
)
HOST_PATHS = TableSchema(
    "host_paths",
    "hostPath directories on the failed nodes whose pods restart elsewhere without their data",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("node", str, "The failed node"),
        Column("path", str, "Path of the directory"),
    ),
    GIVEN_BY,
)
EMPTY_DIRS = TableSchema(
    "empty_dirs",
    "emptyDir data that is lost, excluding caches and scratch space; an empty path means the container's file system",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("node", str, "The failed node"),
        Column("path", str, "Path of the directory in the container"),
    ),
    GIVEN_BY,
)


class LostData:
    """The data that exists only on the nodes of a simulated failure."""

    def __init__(self, failure: PlayedLoss):
        self.loss, self.state = failure, failure.state

    def _volumes_of(self, pods: Sequence[int]) -> list[Volume]:
        """Return the PVs that were bound to *pods* at time 0."""
        storage = self.loss.start.state.storage
        claims = [storage.claims.get(key) for pod in pods for key in claims_of(self.state, pod)]
        return [storage.volumes[claim.volume] for claim in claims if claim and claim.volume in storage.volumes]

    def areas(self, pods: Sequence[int]) -> str:
        """Return the zones or regions of the network disks of *pods* as a phrase, such as ``zone a``."""
        return listed(list(dict.fromkeys(filter(None, map(area_of, self._volumes_of(pods))))))

    def is_taken_to_attach(self, pods: Sequence[int]) -> bool:
        """Return True if a volume of *pods* is only assumed to need attaching, as its CSI driver is unknown."""
        drivers = self.state.cluster.csi_drivers
        return any(is_taken_to_attach(volume, drivers) for volume in self._volumes_of(pods))

    @cached_property
    def required(self) -> dict[int, list[str]]:
        """The hostPaths that each rescheduled pod needs and that no pod on its new node proves to exist, by pod row."""
        state, missing = self.loss.start.state, dict[int, list[str]]()
        for pod, fate in self.loss.moved.items():
            if paths := required_paths(self.state, pod):
                neighbours = np.flatnonzero(
                    state.pod_active & (state.pod_node == state.node_index[fate["successor_node"]])
                )
                present = {path for other in neighbours.tolist() for path in required_paths(state, other)}
                missing[pod] = [path for path in paths if path not in present]
        return {pod: paths for pod, paths in missing.items() if paths}

    def required_paths(self) -> dict[str, list[str]]:
        """Return the hostPaths that replacement pods need and their new node may lack, by workload."""
        return {self.loss.moved[pod]["workload"]: paths for pod, paths in self.required.items()}

    def has_guessed(self, pods: Sequence[int]) -> bool:
        """Return True if it is only assumed which nodes can reach a volume of *pods*."""
        return any(self.guessed.intersection(claims_of(self.state, pod)) for pod in pods)

    def local_volumes(self) -> Table:
        """Tabulate the bound PVs whose data is stored only on the failed nodes."""
        state, rows = self.loss.start.state, list[dict[str, Any]]()
        for key, volume in self._bound_volumes():
            nodes = disk_nodes(state, volume)
            nodes = nodes if set(nodes) <= set(self.loss.nodes) else []
            nodes = nodes or self.copies.get(volume.name) or []
            if nodes:
                names = ", ".join(state.nodes[node].name for node in nodes)
                rows.append({"claim": key, "node": names, "size_bytes": volume.size_bytes})
        return LOCAL_VOLUMES.table(rows)

    def _bound_volumes(self) -> Iterator[tuple[str, Volume]]:
        """Yield the key and the PV of each PVC that was bound at time 0."""
        storage = self.loss.start.state.storage
        for claim in storage.claims.values():
            if (volume := storage.volumes.get(claim.volume)) is not None:
                yield claim.key, volume

    @cached_property
    def copies(self) -> dict[str, list[int] | None]:
        """The result of ``find_sole_replica_nodes`` for the bound PVs that are not node-local."""
        state = self.loss.start.state
        volumes = [volume for _, volume in self._bound_volumes() if not disk_nodes(state, volume)]
        return only_nodes(state, volumes, self.loss.nodes)

    def unknown_copies(self) -> tuple[str, ...]:
        """Return the names of the storage systems with a volume that may have no replica on a surviving node."""
        unknown = (volume for _, volume in self._bound_volumes() if self.copies.get(volume.name, []) is None)
        return tuple(dict.fromkeys(system.name for volume in unknown if (system := storage_system(volume))))

    def has_cluster_state(self) -> bool:
        """Return True if the failed nodes hold the only copies of etcd, or of the K3s datastore."""
        members = set(self.loss.start.etcd)
        failed_nodes = {self.state.nodes[node].name for node in self.loss.nodes}
        return bool(members) and members <= failed_nodes and not self.loss.start.etcd_outside

    def host_paths(self) -> Table:
        """Tabulate the hostPath directories that rescheduled pods leave behind on the failed nodes."""
        rows = dict.fromkeys(
            (fate["workload"], fate["node"], path)
            for pod, fate in self.loss.moved.items()
            if self.loss.is_asked_for(pod)
            for path in host_paths(self.state, pod)
        )
        return HOST_PATHS.table({"workload": workload, "node": node, "path": path} for workload, node, path in rows)

    @cached_property
    def guessed(self) -> set[str]:
        """The ``pvcs_without_pv`` whose StorageClass is not in the input either."""
        cluster = self.loss.start.case.cluster
        known_classes = {storage_class.name for storage_class in cluster.storage_classes if not storage_class.assumed}
        with_known_class = {
            claim.key for claim in cluster.claims if claim.storage_class in known_classes and not claim.assumed
        }
        return self.unknown_claims - with_known_class

    @cached_property
    def unknown_claims(self) -> set[str]:
        """The keys of the PVCs that pods on the failed nodes use and whose PV is missing from the snapshot."""
        state, cluster = self.loss.start.state, self.loss.start.case.cluster
        pods = np.flatnonzero(state.pod_active & np.isin(state.pod_node, self.loss.nodes)).tolist()
        return claims_without_volume(state, cluster, pods)

    def empty_dirs(self) -> Table:
        """Tabulate the data directories that stateful pods lose because they are not on a persistent volume."""
        state = self.state
        return EMPTY_DIRS.table(
            {"workload": workload_of(state, pod), "node": state.nodes[state.pod_node[pod]].name, "path": path}
            for pod in self.loss.there
            if self.loss.is_asked_for(pod)
            for path in data_directories(state, pod, self.emptied.get(pod, []))
        )

    @cached_property
    def emptied(self) -> dict[int, list[str]]:
        """The emptyDir volumes that lose their data, by the row of each pod on the failed nodes.

        A deleted pod loses all of them. A node restart empties only those with ``medium: Memory``.
        """
        is_kept = np.isnan(self.state.pod_deleted_s)
        in_scope = filter(self.loss.is_asked_for, self.loss.there)
        by_pod = {pod: empty_dirs(self.state, pod, in_memory=bool(is_kept[pod])) for pod in in_scope}
        return {pod: volumes for pod, volumes in by_pod.items() if volumes}


def claims_of(state: ClusterState, pod: int) -> list[str]:
    """Return the keys of the pod's PVCs, except ephemeral ones."""
    template = state.templates[state.pod_template[pod]]
    return template.lasting_claim_keys


def claims_without_volume(state: ClusterState, cluster: Cluster, pods: Sequence[int]) -> set[str]:
    """Return the keys of the PVCs of *pods* whose PV should exist but is missing from the snapshot."""
    volumes = {volume.name for volume in cluster.volumes}
    known = {volume.claim for volume in cluster.volumes}
    known |= {claim.key for claim in cluster.claims if claim.volume in volumes}
    ran = state.pod_origin == ORIGIN_SNAPSHOT
    ran[[row for row, pod in enumerate(cluster.pods) if pod.placed]] = True  # rolled-out pods replace pods that ran
    assumed = {claim.key for claim in cluster.claims if claim.assumed}
    used = {claim for pod in pods for claim in claims_of(state, pod) if ran[pod] or claim in assumed}
    unbound = {claim.key for claim in cluster.claims if not (claim.bound or claim.volume)}
    new = set() if cluster.lacks("PersistentVolumeClaim") else unbound  # such as PVCs that manifests add
    return used - ((known | new) - assumed)
