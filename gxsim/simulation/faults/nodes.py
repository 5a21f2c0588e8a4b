"""Node failures, and operator actions on nodes such as cordon, drain and taint."""

from dataclasses import dataclass, replace

import numpy as np

from gxsim.kube.controllers.node.node_lifecycle import NO_EXECUTE, NO_SCHEDULE
from gxsim.kube.state.columns import EXIT_UNKNOWN
from gxsim.model.base.fields import spec
from gxsim.model.k8s.node import Taint
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.faults.fault_kind import FaultContext, FaultKind


def stop_node(context: FaultContext, node: int) -> None:
    """Stop the host of *node* and kill its containers. The control plane notices only later."""
    state = context.state
    state.fail(node)
    for pod in np.flatnonzero(state.pod_running & (state.pod_node == node)):
        state.crash(int(pod), EXIT_UNKNOWN)


def reboot_node(context: FaultContext, node: int) -> None:
    """Stop *node* after a graceful node shutdown, in which the kubelet may terminate the pods first."""
    context.components.kubelets.shut_down(context.state, node, context.now)
    stop_node(context, node)


def repair_node(context: FaultContext, node: int) -> None:
    context.state.repair(node)


def stop_kubelet(context: FaultContext, node: int) -> None:
    context.state.stop_kubelet(node)


def start_kubelet(context: FaultContext, node: int) -> None:
    context.state.start_kubelet(node)


def cordon(context: FaultContext, node: int) -> None:
    context.state.cordon(node)


def uncordon(context: FaultContext, node: int) -> None:
    context.state.uncordon(node)


def drain(context: FaultContext, node: int) -> None:
    """Cordon *node* and start evicting all its pods except those of DaemonSets, like kubectl drain."""
    context.state.cordon(node)
    context.components.evictions.drain(context.state, node, context.now)


def end_drain(context: FaultContext, node: int) -> None:
    """Stop evicting the pods of *node*, and uncordon it."""
    context.components.evictions.stop_drain(node)
    context.state.uncordon(node)


@dataclass(frozen=True, slots=True, kw_only=True)
class TaintParameters:
    key: str = spec("gxsim/fault", doc="Taint key")
    value: str = spec("", doc="Taint value")
    effect: str = spec(
        NO_EXECUTE,
        doc="Effect on pods that do not tolerate the taint",
        choices=(NO_SCHEDULE, "PreferNoSchedule", NO_EXECUTE),
    )


def add_taint(context: FaultContext, node: int) -> None:
    taint = context.parameters
    context.state.taint(node, Taint(taint.key, taint.value, taint.effect), context.now)


def remove_taint(context: FaultContext, node: int) -> None:
    context.state.untaint(node, context.parameters.key, context.parameters.effect)


def delete_node(context: FaultContext, node: int) -> None:
    context.state.remove_node(node)


def register_node(context: FaultContext, node: int) -> None:
    context.state.restore_node(node)


NODE_STOP = FaultKind(
    kind="NodeChaos",
    action="node-stop",
    aliases=("node_stop_scenario", "node_stop_start_scenario", "node-poweroff"),
    targets="nodes",
    effect=FaultEffect.STOPS_NODES,
    begins="{t}: stopped",
    ends="{t}: recovered",
    begin=stop_node,
    end=repair_node,
)
KINDS = (
    NODE_STOP,
    replace(NODE_STOP, action="node-crash", aliases=("node_crash_scenario",), begins="{t}: crashed"),
    replace(
        NODE_STOP,
        action="node-reboot",
        aliases=("node_reboot_scenario", "node-restart"),
        begins="{t}: rebooting",
        begin=reboot_node,
    ),
    FaultKind(
        kind="NodeChaos",
        action="kubelet-stop",
        aliases=(
            "stop_kubelet_scenario",
            "stop_start_kubelet_scenario",
            "restart_kubelet_scenario",
            "kubelet-service-kill",
        ),
        targets="nodes",
        effect=FaultEffect.STOPS_COMPONENTS,
        begins="{t}: kubelet stopped, containers keep running",
        ends="{t}: kubelet restarted",
        begin=stop_kubelet,
        end=start_kubelet,
    ),
    FaultKind(
        kind="NodeChaos",
        action="node-cordon",
        aliases=("cordon",),
        targets="nodes",
        effect=FaultEffect.CHANGES_OBJECTS,
        by_operator=True,
        begins="{t}: cordoned",
        ends="{t}: uncordoned",
        begin=cordon,
        end=uncordon,
    ),
    FaultKind(
        kind="NodeChaos",
        action="node-drain",
        aliases=("drain",),
        targets="nodes",
        effect=FaultEffect.DRAINS_NODES,
        by_operator=True,
        begins="{t}: cordoned, drain started",
        ends="{t}: uncordoned",
        begin=drain,
        end=end_drain,
    ),
    FaultKind(
        kind="NodeChaos",
        action="node-taint",
        aliases=("taint",),
        targets="nodes",
        effect=FaultEffect.CHANGES_OBJECTS,
        by_operator=True,
        begins="{t}: tainted",
        ends="{t}: taint removed",
        parameters=TaintParameters,
        begin=add_taint,
        end=remove_taint,
    ),
    FaultKind(
        kind="NodeChaos",
        action="node-delete",
        targets="nodes",
        effect=FaultEffect.CHANGES_OBJECTS,
        by_operator=True,
        only_deletes=True,
        begins="{t}: Node object deleted",
        ends="{t}: registered again",
        begin=delete_node,
        end=register_node,
    ),
    replace(
        NODE_STOP,
        kind="ZoneChaos",
        action="zone-outage",
        aliases=("zone_outage", "region-outage"),
        begins="{t}: down with its zone",
    ),
)
