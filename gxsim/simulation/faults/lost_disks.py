"""Faults that destroy a node's disks: the node is terminated, or is reinstalled empty under its old name."""

from dataclasses import dataclass, replace

import numpy as np

from gxsim.kube.kubelet.node_local_data import IN_CONTAINER, WITHOUT_OWN_DATA, data_directories, empty_dirs, host_paths
from gxsim.kube.kubelet.wiped_disks import mount_without_directory
from gxsim.kube.state import Event, pod_workload_kind
from gxsim.kube.state.control_plane import TerminatedInstances
from gxsim.kube.state.lost_disks import DIRECTORY_LOST, DISK_LOST, LostDisks, LostVolume
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.faults.fault_kind import FaultContext, FaultKind
from gxsim.simulation.faults.nodes import repair_node, stop_node
from gxsim.simulation.raft.lost_voters import DISK_ERASED, VOTER_LOST


def terminate_node(context: FaultContext, node: int) -> None:
    """Stop *node* permanently and mark the volumes on its disks as lost."""
    stop_node(context, node)
    if context.state.nodes[node].is_deleted_with_instance:
        context.state.records.get_or_create(TerminatedInstances).nodes.add(node)
    _lose_volumes(context, node, comes_back=False)


def _lose_volumes(context: FaultContext, node: int, *, comes_back: bool) -> None:
    """Mark the volumes on *node* as lost. If the node *comes_back*, record whether each then mounts empty."""
    state, name = context.state, context.state.nodes[node].name
    for volume in state.storage.volumes.values():
        if node in disk_nodes(state, volume):
            lost = LostVolume(claim=volume.claim, node=node, lost_s=context.now)
            if comes_back:
                mount = mount_without_directory(state, volume)
                lost = replace(lost, starts_empty=mount.starts_empty, is_assumed=mount.is_assumed)
            state.records.get_or_create(LostDisks).volumes.setdefault(volume.name, lost)
            message = f"the volume of PVC {volume.claim} was on {name}"
            state.emit(Event(context.now, "PersistentVolume", volume.name, DISK_LOST, message))


@dataclass(frozen=True, slots=True, kw_only=True)
class Reinstall:
    rejoins_etcd: bool = spec(
        False, doc="Whether to replace the node's etcd member. Requires a quorum of the other members"
    )


def wipe_node(context: FaultContext, node: int) -> None:
    """Stop *node* and erase its volumes, directories, images and logs."""
    state, components = context.state, context.components
    stop_node(context, node)
    state.records.get_or_create(LostDisks).reinstalls[node] += 1
    _lose_volumes(context, node, comes_back=True)
    for pod in np.flatnonzero(state.pod_active & (state.pod_node == node)).tolist():
        paths = [] if pod_workload_kind(state, pod) in WITHOUT_OWN_DATA else host_paths(state, pod)
        paths += [path for path in data_directories(state, pod, empty_dirs(state, pod)) if path != IN_CONTAINER]
        if paths:
            state.emit(Event(context.now, "Pod", state.pod_key(pod), DIRECTORY_LOST, ", ".join(paths)))
    components.images.empty(node)
    if components.storage.watched:
        components.storage.disks.erase(node, context.now)


def rejoin_node(context: FaultContext, node: int) -> None:
    """Bring *node* back under its old name. Its etcd member has no log, and votes only if it is re-added."""
    components, state = context.components, context.state
    if node in components.etcd:
        group = components.etcd_group
        components.status.without_log.add(node)
        if (context.parameters.rejoins_etcd or (group and group.rejoins_empty)) and components.has_quorum():
            components.status.without_log.remove(node)
        else:
            related = group.name if group else "etcd"
            state.emit(Event(context.now, "Node", state.nodes[node].name, VOTER_LOST, DISK_ERASED, related=related))
    repair_node(context, node)


KINDS = (
    FaultKind(
        kind="NodeChaos",
        action="node-terminate",
        aliases=("node_termination_scenario",),
        targets="nodes",
        effect=FaultEffect.STOPS_NODES,
        begins="{t}: destroyed with all its disks",
        begin=terminate_node,
    ),
    FaultKind(
        kind="NodeChaos",
        action="node-reinstall",
        targets="nodes",
        effect=FaultEffect.STOPS_NODES,
        begins="{t}: stopped for reinstallation, disks erased",
        ends="{t}: back with empty disks",
        parameters=Reinstall,
        begin=wipe_node,
        end=rejoin_node,
    ),
)
