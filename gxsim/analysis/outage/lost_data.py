"""Data that a loss of nodes takes: volumes on their disks, hostPaths, emptyDirs, and what is unknown of them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any

import numpy as np

from gxsim.analysis.outage.loss import PlayedLoss
from gxsim.analysis.outage.volume_replicas import only_nodes
from gxsim.kube.kubelet.empty_dirs import data_directories, empty_dirs
from gxsim.kube.kubelet.host_paths import host_paths, required_paths
from gxsim.kube.state import ClusterState, workload_of
from gxsim.kube.state.columns import ORIGIN_SNAPSHOT
from gxsim.kube.state.volume_nodes import area_of, disk_nodes
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster, Volume
from gxsim.model.k8s.storage_systems import storage_system
from gxsim.model.k8s.volume_drivers import is_taken_to_attach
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
    """What the nodes of a *loss* have that no other node has."""

    def __init__(self, loss: PlayedLoss):
        self.loss, self.state = loss, loss.state

    def _volumes_of(self, pods: Sequence[int]) -> list[Volume]:
        """The PersistentVolumes that *pods* had when the clock started."""
        storage = self.loss.start.state.storage
        claims = [storage.claims.get(key) for pod in pods for key in claims_of(self.state, pod)]
        return [storage.volumes[claim.volume] for claim in claims if claim and claim.volume in storage.volumes]

    def areas(self, pods: Sequence[int]) -> str:
        """Where the network disks of *pods* are, such as ``zone a``."""
        return listed(list(dict.fromkeys(filter(None, map(area_of, self._volumes_of(pods))))))

    def is_taken_to_attach(self, pods: Sequence[int]) -> bool:
        """Whether it is only assumed that a volume of *pods* is attached to their node."""
        drivers = self.state.cluster.csi_drivers
        return any(is_taken_to_attach(volume, drivers) for volume in self._volumes_of(pods))

    @cached_property
    def required(self) -> dict[int, list[str]]:
        """The paths without which those pods do not start elsewhere, by their rows."""
        state, missing = self.loss.start.state, dict[int, list[str]]()
        for pod, fate in self.loss.moved.items():
            if paths := required_paths(self.state, pod):
                there = np.flatnonzero(state.pod_active & (state.pod_node == state.node_index[fate["successor_node"]]))
                present = {path for other in there.tolist() for path in required_paths(state, other)}
                missing[pod] = [path for path in paths if path not in present]
        return {pod: paths for pod, paths in missing.items() if paths}

    def required_paths(self) -> dict[str, list[str]]:
        """The same by workload."""
        return {self.loss.moved[pod]["workload"]: paths for pod, paths in self.required.items()}

    def has_guessed(self, pods: Sequence[int]) -> bool:
        """Whether it is only assumed which nodes reach a volume of *pods*."""
        return any(self.guessed.intersection(claims_of(self.state, pod)) for pod in pods)

    def local_volumes(self) -> Table:
        """Bound volumes on disks of the lost nodes, and of no others."""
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
        """The PersistentVolume of each claim that had one when the clock started."""
        storage = self.loss.start.state.storage
        for claim in storage.claims.values():
            if (volume := storage.volumes.get(claim.volume)) is not None:
                yield claim.key, volume

    @cached_property
    def copies(self) -> dict[str, list[int] | None]:
        """Which of the lost nodes have all copies of each volume of a storage system, as ``only_nodes`` says."""
        state = self.loss.start.state
        volumes = [volume for _, volume in self._bound_volumes() if not disk_nodes(state, volume)]
        return only_nodes(state, volumes, self.loss.nodes)

    def unknown_copies(self) -> tuple[str, ...]:
        """Storage systems of volumes of which the input does not show whether another node has a copy."""
        unknown = (volume for _, volume in self._bound_volumes() if self.copies.get(volume.name, []) is None)
        return tuple(dict.fromkeys(system.name for volume in unknown if (system := storage_system(volume))))

    def has_cluster_state(self) -> bool:
        """Whether the lost nodes are all that have the state of the cluster, in etcd or what K3s has in its place."""
        members = set(self.loss.start.etcd)
        lost = {self.state.nodes[node].name for node in self.loss.nodes}
        return bool(members) and members <= lost and not self.loss.start.etcd_outside

    def host_paths(self) -> Table:
        """What pods that move to other nodes have in directories of the lost ones."""
        rows = dict.fromkeys(
            (fate["workload"], fate["node"], path)
            for pod, fate in self.loss.moved.items()
            if self.loss.is_asked_for(pod)
            for path in host_paths(self.state, pod)
        )
        return HOST_PATHS.table({"workload": workload, "node": node, "path": path} for workload, node, path in rows)

    @cached_property
    def guessed(self) -> set[str]:
        """Those of the unknown claims of which nothing in the input says what made their volume."""
        cluster = self.loss.start.case.cluster
        stated = {storage_class.name for storage_class in cluster.storage_classes if not storage_class.assumed}
        shown = {claim.key for claim in cluster.claims if claim.storage_class in stated and not claim.assumed}
        return self.unknown_claims - shown

    @cached_property
    def unknown_claims(self) -> set[str]:
        """Claims of running pods on the lost nodes whose volume is not in the snapshot, but for those that had none."""
        state, cluster = self.loss.start.state, self.loss.start.case.cluster
        there = np.flatnonzero(state.pod_active & np.isin(state.pod_node, self.loss.nodes)).tolist()
        return claims_without_volume(state, cluster, there)

    def empty_dirs(self) -> Table:
        """Where pods like databases had data that is gone."""
        state = self.state
        return EMPTY_DIRS.table(
            {"workload": workload_of(state, pod), "node": state.nodes[state.pod_node[pod]].name, "path": path}
            for pod in self.loss.there
            if self.loss.is_asked_for(pod)
            for path in data_directories(state, pod, self.emptied.get(pod, []))
        )

    @cached_property
    def emptied(self) -> dict[int, list[str]]:
        """The emptyDir volumes of each pod on the lost nodes that lose their data, by its row.

        All of them go with a pod that is deleted; the restart of its node empties those in memory.
        """
        stays = np.isnan(self.state.pod_deleted_s)
        asked_for = filter(self.loss.is_asked_for, self.loss.there)
        by_pod = {pod: empty_dirs(self.state, pod, in_memory=bool(stays[pod])) for pod in asked_for}
        return {pod: volumes for pod, volumes in by_pod.items() if volumes}


def claims_of(state: ClusterState, pod: int) -> list[str]:
    """The claims that outlive *pod*, as ``namespace/name``."""
    template = state.templates[state.pod_template[pod]]
    return template.lasting_claim_keys


def claims_without_volume(state: ClusterState, cluster: Cluster, there: Sequence[int]) -> set[str]:
    """Claims of the pods *there* whose volume is not in the snapshot, but for those that had none."""
    volumes = {volume.name for volume in cluster.volumes}
    known = {volume.claim for volume in cluster.volumes}
    known |= {claim.key for claim in cluster.claims if claim.volume in volumes}
    ran = state.pod_origin == ORIGIN_SNAPSHOT
    ran[[row for row, pod in enumerate(cluster.pods) if pod.placed]] = True  # they replace such as ran
    assumed = {claim.key for claim in cluster.claims if claim.assumed}
    used = {claim for pod in there for claim in claims_of(state, pod) if ran[pod] or claim in assumed}
    unbound = {claim.key for claim in cluster.claims if not (claim.bound or claim.volume)}
    new = set() if cluster.lacks("PersistentVolumeClaim") else unbound  # as those of manifests beside a snapshot
    return used - ((known | new) - assumed)
