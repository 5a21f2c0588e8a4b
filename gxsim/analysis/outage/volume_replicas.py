"""Decide whether failed nodes held all replicas of a volume on in-cluster storage, such as Longhorn or Rook.

A volume counts as safe only if it has more replicas than storage nodes have failed.
"""

from collections.abc import Collection, Iterator, Mapping

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.volume_drivers import StorageSystem, find_storage_system


def find_sole_replica_nodes(
    state: ClusterState, volumes: Collection[Volume], failed_nodes: Collection[int]
) -> dict[str, list[int] | None]:
    """Map the name of each volume on in-cluster storage to the *failed_nodes* that hold all its replicas.

    The list is empty if a replica survives. The value is None if the input does not show it.
    """
    systems = {volume.name: find_storage_system(volume) for volume in volumes}
    hosts = {system: set(_storage_nodes(state, system)) for system in set(systems.values()) if system}
    return {
        volume.name: _sole_replica_nodes(state, volume, system, hosts[system], failed_nodes)
        for volume in volumes
        if (system := systems[volume.name])
    }


def _sole_replica_nodes(
    state: ClusterState, volume: Volume, system: StorageSystem, hosts: set[int], failed_nodes: Collection[int]
) -> list[int] | None:
    """Decide ``find_sole_replica_nodes`` for one *volume*, whose *system* stores data on the nodes *hosts*."""
    failed_hosts = hosts.intersection(failed_nodes)
    if not failed_hosts:
        return []
    if failed_hosts == hosts:
        return sorted(failed_hosts)
    parameters = _volume_parameters(state, volume)
    if parameters.get("dataLocality") == "strict-local":  # longhorn.io/docs: one copy, on the node of the pod
        users = set(_consumer_nodes(state, volume))
        return sorted(users & failed_hosts) if users else None
    if parameters.get("replicaSoftAntiAffinity") == "enabled":  # Longhorn may then put all copies on one node
        return None
    replicas = next((int(parameters[key]) for key in system.copies if parameters.get(key, "").isdecimal()), 0)
    return [] if min(replicas, len(hosts)) > len(failed_hosts) else None


def _storage_nodes(state: ClusterState, system: StorageSystem) -> Iterator[int]:
    """Yield the rows of the nodes whose disks *system* uses.

    Without its pods, assume all nodes unless it may be external.
    """
    nodes = [
        int(state.pod_node[pod])
        for pod in np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist()
        if system.pods and state.pod_names[pod].startswith(system.pods) and "-prepare-" not in state.pod_names[pod]
    ]
    yield from nodes or (() if system.elsewhere else range(len(state.nodes)))


def _volume_parameters(state: ClusterState, volume: Volume) -> Mapping[str, str]:
    """Merge the StorageClass parameters with the volume's attributes, where Longhorn and Mayastor record them."""
    attributes = (volume.spec.get("csi") or {}).get("volumeAttributes") or {}
    classes = (
        storage_class.parameters
        for storage_class in state.cluster.storage_classes
        if storage_class.name == volume.storage_class
    )
    return {**next(classes, {}), **attributes}


def _consumer_nodes(state: ClusterState, volume: Volume) -> Iterator[int]:
    """Yield the node row of each pod that uses *volume*."""
    for pod in np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist():
        template = state.templates[state.pod_template[pod]]
        if volume.claim in template.claim_keys:
            yield int(state.pod_node[pod])
