"""A pod's sandbox needs the CNI plugin of its node, unless the pod uses the host network.

On a real node without a CNI configuration, the kubelet also reports NotReady, so that pods wait in Pending. Here they
wait on the node.
"""

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.daemon_set import daemon_tolerations, node_should_run_daemon_pod
from gxsim.kube.state import PHASE_RUNNING, ClusterState
from gxsim.model.catalogue.lookup import list_software
from gxsim.model.catalogue.software import NetworkPlugin
from gxsim.model.k8s.pod import PodTemplate


class NetworkDaemonSets(Struct):
    """State record that caches the CNI DaemonSets by owner row, with the number of owners that were searched."""

    plugins: dict[int, NetworkPlugin] = {}
    owners: int = 0


def find_network_daemon_sets(state: ClusterState) -> dict[int, NetworkPlugin]:
    """Return the CNI plugin of each DaemonSet that runs one, by owner row."""
    cached = state.records.get_or_create(NetworkDaemonSets)
    for row in range(cached.owners, len(state.owners)):
        if state.owners[row].kind == "DaemonSet" and (plugin := _find_plugin(state.owners[row].template)):
            cached.plugins[row] = plugin
    cached.owners = len(state.owners)
    return cached.plugins


def find_missing_plugin(state: ClusterState, pod: int) -> int | None:
    """Return the owner row of the CNI DaemonSet that *pod* waits for, or None if its network can be set up."""
    plugins = find_network_daemon_sets(state)
    if not plugins or state.template_of(pod).host_network:
        return None
    node, missing = state.pod_node.item(pod), None
    neighbours = np.flatnonzero(state.pod_node == node)
    for owner, plugin in plugins.items():
        agents = neighbours[state.pod_owner[neighbours] == owner]
        has_run = (state.pod_phase[agents] >= PHASE_RUNNING).any()
        if state.pod_running[agents].any() or (has_run and not plugin.needs_agent):
            return None
        if not has_run and _has_network(state, neighbours):
            return None  # something that the input does not show sets it up
        if node_should_run_daemon_pod(state, owner, node, daemon_tolerations(state.owners[owner].template))[1]:
            missing = owner
    return missing


def _has_network(state: ClusterState, pods: NDArray[np.intp]) -> bool:
    """Return True if one of *pods* runs in the pod network."""
    rows = np.unique(state.pod_template[pods[state.pod_running[pods]]]).tolist()
    return not all(state.templates[row].host_network for row in rows)


def _find_plugin(template: PodTemplate) -> NetworkPlugin | None:
    plugins = (software for software in list_software(template) if isinstance(software, NetworkPlugin))
    return next(plugins, None) if template.host_network else None
