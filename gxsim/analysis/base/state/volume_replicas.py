"""Decide whether failed nodes held all replicas of a volume on in-cluster storage.

A volume counts as safe only if it has more replicas than storage nodes have failed. What an operator's custom resources
say about copies takes precedence over what is known about the volume's driver.
"""

from collections.abc import Collection, Iterator

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.operators import managed_groups
from gxsim.kube.state.provided_volumes import find_volume_providers, volume_attributes
from gxsim.loader.operators.storage_systems import StorageSystem, find_storage_system
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.operator_profile import STRIPES


def find_sole_replica_nodes(
    state: ClusterState, volumes: Collection[Volume], failed_nodes: Collection[int]
) -> dict[str, list[int] | None]:
    """Map the name of each volume on in-cluster storage to the *failed_nodes* that hold all its replicas.

    The list is empty if a replica survives. The value is None if the input does not show it.
    """
    systems = {volume.name: find_storage_system(volume) for volume in volumes}
    hosts = {system: set(_storage_nodes(state, system)) for system in set(systems.values()) if system}
    nodes = {
        volume.name: _sole_replica_nodes(state, volume, system, hosts[system], failed_nodes)
        for volume in volumes
        if (system := systems[volume.name])
    }
    recorded = _from_recorded_copies(state, volumes, failed_nodes)
    return nodes | dict(recorded) | dict(_from_pool_sizes(state, volumes, failed_nodes))


def find_unlocated_copies(state: ClusterState) -> dict[str, frozenset[int]]:
    """Map each mounted PVC whose volume has one replica on an unknown node to the nodes that may have it."""
    single = {}
    for claim in state.storage.claims.values():
        volume = state.storage.volumes.get(claim.volume)
        if volume and (system := find_storage_system(volume)) and _count_replicas(state, volume, system) == 1:
            single[claim.key] = volume, system
    if not single:
        return {}
    mounted = {*state.templates[row].claim_keys for row in np.unique(state.pod_template[state.pod_active])}
    hosts = {system: frozenset(_storage_nodes(state, system)) for system in {system for _, system in single.values()}}
    unlocated: dict[str, frozenset[int]] = {}
    for system, nodes in hosts.items():
        volumes = {key: volume for key, (volume, used) in single.items() if used == system and key in mounted}
        if len(nodes) > 1:  # whether the location is known does not depend on which of them fails
            located = find_sole_replica_nodes(state, volumes.values(), [min(nodes)])
            unlocated |= {key: nodes for key, volume in volumes.items() if located[volume.name] is None}
    return unlocated


def _count_replicas(state: ClusterState, volume: Volume, system: StorageSystem) -> int:
    """Return the number of replicas that the attributes of *volume* ask for, or 0 if they do not say."""
    parameters = volume_attributes(state, volume)
    return next((int(parameters[key]) for key in system.copies if parameters.get(key, "").isdecimal()), 0)


def _from_recorded_copies(
    state: ClusterState, volumes: Collection[Volume], failed_nodes: Collection[int]
) -> Iterator[tuple[str, list[int]]]:
    """Decide ``find_sole_replica_nodes`` for the *volumes* whose copies an operator's custom resources locate."""
    for group in (group for group in managed_groups(state) if group.copies):
        for volume in volumes:
            names = group.find_copy_nodes(volume.csi_handle or volume.name)
            if rows := sorted(state.node_index[name] for name in names if name in state.node_index):
                yield volume.name, rows if set(rows) <= set(failed_nodes) else []


def _from_pool_sizes(
    state: ClusterState, volumes: Collection[Volume], failed_nodes: Collection[int]
) -> Iterator[tuple[str, list[int]]]:
    """Decide ``find_sole_replica_nodes`` for the *volumes* that are striped over a pool which the input describes."""
    providers = find_volume_providers(state) if any(group.pools for group in managed_groups(state)) else {}
    for volume in volumes:
        for provider in providers.get(volume.claim, ()):
            if provider.settings.layout == STRIPES and provider.name in provider.group.pools:
                domains = [set(state.pod_node[list(pods)].tolist()) for pods in provider.domains.values()]
                failed = [nodes.intersection(failed_nodes) for nodes in domains if not nodes.isdisjoint(failed_nodes)]
                has_lost_parts = len(failed) >= min(provider.settings.copies, len(domains))
                yield volume.name, sorted(set[int]().union(*failed)) if has_lost_parts else []


def _sole_replica_nodes(
    state: ClusterState, volume: Volume, system: StorageSystem, hosts: set[int], failed_nodes: Collection[int]
) -> list[int] | None:
    """Decide ``find_sole_replica_nodes`` for one *volume*, whose *system* stores data on the nodes *hosts*."""
    failed_hosts = hosts.intersection(failed_nodes)
    if not failed_hosts:
        return []
    if failed_hosts == hosts:
        return sorted(failed_hosts)
    parameters = volume_attributes(state, volume)
    if system.local and set(system.local) <= parameters.items():
        users = set(_consumer_nodes(state, volume))
        return sorted(users & failed_hosts) if users else None
    if system.colocated and set(system.colocated) <= parameters.items():
        return None
    replicas = _count_replicas(state, volume, system)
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


def _consumer_nodes(state: ClusterState, volume: Volume) -> Iterator[int]:
    """Yield the node row of each pod that uses *volume*."""
    for pod in np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist():
        template = state.template_of(pod)
        if volume.claim in template.claim_keys:
            yield int(state.pod_node[pod])
