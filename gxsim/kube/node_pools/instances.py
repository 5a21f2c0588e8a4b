"""Stop and terminate the machines behind nodes."""

from dataclasses import replace

import numpy as np

from gxsim.kube.kubelet.node_local_data import mount_without_directory
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.columns import EXIT_UNKNOWN
from gxsim.kube.state.control_plane import TerminatedInstances
from gxsim.kube.state.lost_disks import DISK_LOST, LostDisks, LostVolume
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.volume_nodes import disk_nodes


def stop_host(state: ClusterState, node: int) -> None:
    """Stop the host of *node* and kill its containers. The control plane notices only later."""
    state.fail(node)
    for pod in np.flatnonzero(state.pod_running & (state.pod_node == node)):
        state.crash(int(pod), EXIT_UNKNOWN)


def terminate_instance(state: ClusterState, node: int, now: float) -> None:
    """Stop *node* permanently and mark the volumes on its disks as lost."""
    stop_host(state, node)
    state.records.get_or_create(PoolActivity).terminated.setdefault(node, now)
    if state.nodes[node].is_deleted_with_instance:
        state.records.get_or_create(TerminatedInstances).nodes.add(node)
    lose_volumes(state, node, now, comes_back=False)


def lose_volumes(state: ClusterState, node: int, now: float, *, comes_back: bool) -> None:
    """Mark the volumes on *node* as lost. If the node *comes_back*, record whether each then mounts empty."""
    name = state.nodes[node].name
    for volume in state.storage.volumes.values():
        if node in disk_nodes(state, volume):
            lost = LostVolume(claim=volume.claim, node=node, lost_s=now)
            if comes_back:
                mount = mount_without_directory(state, volume)
                lost = replace(lost, starts_empty=mount.starts_empty, is_assumed=mount.is_assumed)
            state.records.get_or_create(LostDisks).volumes.setdefault(volume.name, lost)
            message = f"the volume of PVC {volume.claim} was on {name}"
            state.emit(Event(now, "PersistentVolume", volume.name, DISK_LOST, message))


def retire(state: ClusterState, node: int) -> None:
    """Take *node* out of its pool on purpose, so that the cloud launches no replacement."""
    activity = state.records.get_or_create(PoolActivity)
    activity.replaced.add(node)
    activity.starting = [launch for launch in activity.starting if launch.replaces != node]
