"""Faults that destroy a node's disks: it is terminated, reclaimed, or reinstalled empty under its old name.

After a reinstallation, a pod with a ``local`` PV, or a hostPath of type Directory or File, stays in ContainerCreating
until ``force-delete`` with ``claims``. A pod with another hostPath or an emptyDir starts empty.
"""

from dataclasses import dataclass

import numpy as np

from gxsim.kube.kubelet.node_local_data import IN_CONTAINER, WITHOUT_OWN_DATA, data_directories, empty_dirs, host_paths
from gxsim.kube.node_pools.instances import lose_volumes, terminate_instance
from gxsim.kube.state import Event, pod_workload_kind
from gxsim.kube.state.lost_disks import DIRECTORY_LOST, LostDisks
from gxsim.model.base.fields import spec
from gxsim.simulation.faults.kinds import FaultContext
from gxsim.simulation.faults.nodes import node_fault, repair_node, stop_node
from gxsim.simulation.raft.lost_voters import DISK_ERASED, VOTER_LOST

# By providerID scheme. Sources: "Spot Instance interruption notices" (EC2), "Spot VMs" (GKE and Azure).
NOTICES_S = {"aws": 120.0, "gce": 30.0, "azure": 30.0}


@dataclass(frozen=True, slots=True, kw_only=True)
class Reinstall:
    rejoins_etcd: bool = spec(
        False, doc="Whether to replace the node's etcd member. Requires a quorum of the other members"
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Interruption:
    notice_s: float | None = spec(
        None, doc="Time from the notice until the instance ends. Defaults to 30s in GKE and AKS, or else 2m", ge=0
    )


def interrupt_node(context: FaultContext, node: int) -> None:
    """Announce that the cloud reclaims the Spot instance of *node*, which is terminated when the notice runs out."""
    notice_s = context.parameters.notice_s
    if notice_s is None:
        notice_s = NOTICES_S.get(context.state.nodes[node].provider_id.partition("://")[0], NOTICES_S["aws"])
    context.components.node_pools.interrupt(context.state, node, context.now, context.now + notice_s)


def wipe_node(context: FaultContext, node: int) -> None:
    """Stop *node* and erase its volumes, directories, images and logs."""
    state, components = context.state, context.components
    stop_node(context, node)
    state.records.get_or_create(LostDisks).reinstalls[node] += 1
    lose_volumes(state, node, context.now, comes_back=True)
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
    node_fault(
        action="node-terminate",
        aliases=("node_termination_scenario",),
        begins="{t}: destroyed with all its disks",
        begin=lambda context, node: terminate_instance(context.state, node, context.now),
    ),
    node_fault(
        action="spot-interruption",
        begins="{t}: Spot interruption notice",
        parameters=Interruption,
        begin=interrupt_node,
    ),
    node_fault(
        action="node-reinstall",
        begins="{t}: stopped for reinstallation, disks erased",
        ends="{t}: back with empty disks",
        parameters=Reinstall,
        begin=wipe_node,
        end=rejoin_node,
    ),
)
