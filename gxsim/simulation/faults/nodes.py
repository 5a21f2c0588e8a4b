"""Node failures, and operator actions on nodes such as cordon, drain and taint."""

from dataclasses import dataclass, replace
from functools import partial

from gxsim.kube.controllers.node.node_lifecycle import NO_EXECUTE, NO_SCHEDULE
from gxsim.kube.node_pools.instances import retire, stop_host
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.model.base.fields import spec
from gxsim.model.k8s.node import REGION_LABELS, ZONE_LABELS, Taint, zone_of
from gxsim.model.k8s.node_pool import find_pool
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.faults.kinds import FaultContext, FaultKind


def stop_node(context: FaultContext, node: int) -> None:
    """Stop the host of *node* and kill its containers. The control plane notices only later."""
    stop_host(context.state, node)
    activity = context.state.records.get_or_create(PoolActivity)
    activity.lost_zones.update(_lost_zones(context, node))
    if _is_as_brief_as_reboot(context, node):
        activity.rebooting.add(node)


def _is_as_brief_as_reboot(context: FaultContext, node: int) -> bool:
    """Return True if the fault ends so soon that the pool of *node* waits for it to return."""
    pool = find_pool(context.state.cluster.node_pools, context.state.nodes[node])
    duration_s = context.fault.duration_s
    return pool is not None and duration_s is not None and duration_s <= pool.max_reboot_s


def repair_node(context: FaultContext, node: int) -> None:
    context.state.repair(node)
    activity = context.state.records.get_or_create(PoolActivity)
    activity.lost_zones.subtract(_lost_zones(context, node))
    activity.rebooting.discard(node)


def _lost_zones(context: FaultContext, node: int) -> set[str]:
    """Return the zones in which no node can start because the fault takes down the zone or region of *node*."""
    selected, labels = context.fault.selector.node_selectors, context.state.nodes[node].labels
    hits_all = context.fault.mode == "all" and not context.fault.selector.leader_of
    selects_by_location = hits_all and selected and selected.keys() <= {*ZONE_LABELS, *REGION_LABELS}
    if context.fault.kind != "ZoneChaos" and not selects_by_location:
        return set()
    zones = {zone_of(context.state.nodes[node])}
    is_regional = context.fault.action == "region-outage" or (selected and selected.keys() <= {*REGION_LABELS})
    if is_regional and (key := next(filter(labels.get, REGION_LABELS), None)):
        offerings = (offering for pool in context.state.cluster.node_pools for offering in pool.offerings)
        zones |= {offering.zone for offering in offerings if offering.node.labels.get(key) == labels.get(key)}
    return zones


def reboot_node(context: FaultContext, node: int) -> None:
    """Stop *node* after a graceful node shutdown, in which the kubelet may terminate the pods first."""
    context.components.kubelets.shut_down(context.state, node, context.now)
    context.state.records.get_or_create(PoolActivity).rebooting.add(node)
    stop_node(context, node)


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


def delete_node(context: FaultContext, node: int) -> None:
    """Delete the Node object. If it was cordoned first, it is meant to go, and its pool does not replace it."""
    if context.state.unschedulable[node]:
        retire(context.state, node)
    context.state.remove_node(node)


node_fault = partial(FaultKind, kind="NodeChaos", targets="nodes", effect=FaultEffect.STOPS_NODES)
_operation = partial(node_fault, effect=FaultEffect.CHANGES_OBJECTS, by_operator=True)
NODE_STOP = node_fault(
    action="node-stop",
    aliases=("node_stop_scenario", "node_stop_start_scenario", "node-poweroff"),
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
    node_fault(
        action="kubelet-stop",
        aliases=(
            "stop_kubelet_scenario",
            "stop_start_kubelet_scenario",
            "restart_kubelet_scenario",
            "kubelet-service-kill",
        ),
        effect=FaultEffect.STOPS_COMPONENTS,
        begins="{t}: kubelet stopped, containers keep running",
        ends="{t}: kubelet restarted",
        begin=lambda context, node: context.state.stop_kubelet(node),
        end=lambda context, node: context.state.start_kubelet(node),
    ),
    _operation(
        action="node-cordon",
        aliases=("cordon",),
        begins="{t}: cordoned",
        ends="{t}: uncordoned",
        begin=lambda context, node: context.state.cordon(node),
        end=lambda context, node: context.state.uncordon(node),
    ),
    _operation(
        action="node-drain",
        aliases=("drain",),
        effect=FaultEffect.DRAINS_NODES,
        begins="{t}: cordoned, drain started",
        ends="{t}: uncordoned",
        begin=drain,
        end=end_drain,
    ),
    _operation(
        action="node-taint",
        aliases=("taint",),
        begins="{t}: tainted",
        ends="{t}: taint removed",
        parameters=TaintParameters,
        begin=add_taint,
        end=lambda context, node: context.state.untaint(node, context.parameters.key, context.parameters.effect),
    ),
    _operation(
        action="node-delete",
        only_deletes=True,
        begins="{t}: Node object deleted",
        ends="{t}: registered again",
        begin=delete_node,
        end=lambda context, node: context.state.restore_node(node),
    ),
    replace(
        NODE_STOP,
        kind="ZoneChaos",
        action="zone-outage",
        aliases=("zone_outage", "region-outage"),
        begins="{t}: down with its zone",
    ),
)
