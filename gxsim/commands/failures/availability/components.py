"""List the parts of a cluster that fail at random, each with the fault that simulates its failure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.analysis.base.runs.runner import SimulationStart, node_stop_fault
from gxsim.analysis.failures.outage.failure_sweep import build_faults
from gxsim.analysis.failures.outage.simulated_failure import area_outage_fault, build_target_faults
from gxsim.analysis.failures.outage.standard_failures import COMPONENT_FAILURES
from gxsim.commands.failures.availability.fault_tree.system import RepairablePart
from gxsim.commands.failures.availability.rates import CONTROL_PLANE, DISK, HOUR_S, LINK, NODE, POD, ZONE, PartRate
from gxsim.commands.failures.availability.steady_state import FailureFreeState
from gxsim.commands.failures.availability.timers import ClusterTimers
from gxsim.kube.kubelet.node_local_data import WITHOUT_OWN_DATA, host_paths
from gxsim.kube.state import PENDING, ClusterState, owner_name, pod_workload_kind
from gxsim.kube.state.degradation import PARTITION
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.scenario.targets import ObjectTarget, list_targets
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup
from gxsim.simulation.engine.control_plane_recovery import resolve_partitions
from gxsim.util.sentences import NamedNode, Sentence

MAX_NODES_FOR_LONG_RUNS = 200  # a chosen limit
NODE_NOUN = "node "  # opens the title of a node


class NodeLocalData(NamedTuple):
    """Data of *pod* on the disk of *node*. *restore_s* is the mean restore time, or None if no backup survives."""

    pod: int
    node: int
    restore_s: float | None


def find_node_local_data(
    state: ClusterState, pods: Iterable[int], backups: Sequence[Backup] = ()
) -> Iterator[NodeLocalData]:
    """Yield an entry for each of *pods* that keeps data in a local PV or a hostPath on its node.

    The restore time comes from the first of *backups* that covers the pod's workload and is off-node or replicated.
    """
    nodes_by_pvc = disk_nodes_by_pvc(state)
    surviving = [backup for backup in backups if backup.off_node or backup.replicated]
    for pod in pods:
        template, node = state.template_of(pod), int(state.pod_node[pod])
        has_volume = any(node in nodes_by_pvc.get(pvc, ()) for pvc in state.template_of(pod).persistent_claim_keys)
        if node != PENDING and (has_volume or has_data_in_host_path(state, pod)):
            workload = template.namespace, owner_name(state, pod)
            backup = next((candidate for candidate in surviving if candidate.matches_workload(*workload)), None)
            yield NodeLocalData(pod, node, sum(backup.restore_s) / 2 if backup else None)


def has_data_in_host_path(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* keeps application data in a hostPath. Node agents and static pods do not count."""
    return (
        not state.pod_static[pod]
        and pod_workload_kind(state, pod) not in WITHOUT_OWN_DATA
        and bool(host_paths(state, pod))
    )


def disk_nodes_by_pvc(state: ClusterState) -> dict[str, list[int]]:
    """Map each bound PVC to the nodes whose disks hold its data. A network volume has none."""
    return {volume.claim: disk_nodes(state, volume) for volume in state.storage.volumes.values() if volume.claim}


PartDescription = tuple[str, str, str, Fault]  # kind, name and title of a part, and its fault


@dataclass(frozen=True, slots=True, kw_only=True)
class PartFailure:
    """A part and the *fault* that simulates its failure for *duration_s*.

    *title* names the part in a sentence: ``node worker-2``, ``region east``, ``link of zone a``. *starts_s* is the
    longest time that pods may need to start after the repair. *pod* is the pod's row if the part is a pod.
    """

    part: RepairablePart
    title: str
    fault: Fault
    duration_s: float
    starts_s: float
    pod: int | None = None


def list_part_failures(
    steady: FailureFreeState, rates: Mapping[str, PartRate], pods: Sequence[int], *, timers: ClusterTimers
) -> list[PartFailure]:
    """List the failures of all nodes, disks, zones, links, control-plane components and *pods*.

    Kinds of parts that have no entry in *rates* are omitted. A simulated failure lasts the mean repair time, up to two
    hours beyond the longest toleration. If a repair can take that long, it lasts at least until all *timers* have
    fired. In a large cluster it lasts no longer than that, because crash-looping pods make each quiet hour costly.
    """
    state, model = steady.settled.state, steady.settled.case.model
    longest_s = 2 * HOUR_S + timers.toleration_s if len(state.nodes) <= MAX_NODES_FOR_LONG_RUNS else timers.settled_s

    def failure(kind: str, name: str, title: str, fault: Fault, pod: int | None = None) -> PartFailure:
        part = RepairablePart(name, kind, rates[kind].mtbf_s, rates[kind].repair_s)
        duration_s = round(max(min(part.mean_repair_s, longest_s), min(part.repair_s[1], timers.settled_s), 1.0))
        timed = replace(fault, name=str(title), at_s=steady.at_s, duration_s=float(duration_s))
        return PartFailure(
            part=part, title=title, fault=timed, duration_s=duration_s, starts_s=timers.starts_s, pod=pod
        )

    parts = (
        *_describe_nodes_and_disks(state, pods),
        *_describe_zones(state, model),
        *_describe_links(steady.settled, rates),
        *_describe_control_plane(state),
    )
    failures = [failure(*description) for description in parts if description[0] in rates]
    for pod in pods if POD in rates else ():
        key = state.pod_key(pod)
        (fault,) = build_target_faults(state, [ObjectTarget(kind="Pod", name=key, pods=(pod,))], 0.0, None)
        if pod >= len(steady.start.state.pod_names):  # the ``pods`` selector only matches pods that exist at the start
            namespace, name = split_key(key)
            selector = FaultSelector(namespaces=(namespace,), field_selectors={"metadata.name": name})
            fault = replace(fault, selector=selector)
        failures.append(failure(POD, key, f"pod {key}", fault, pod))
    return failures


def _describe_nodes_and_disks(state: ClusterState, pods: Sequence[int]) -> Iterator[PartDescription]:
    """Yield the kind, name, title and fault of each running node, and of its disk if that holds data.

    A disk holds data if it backs a bound local PV, or if one of *pods* keeps data in a hostPath on it. Its failure is
    simulated as a reinstall of the node.
    """
    names = _running_node_names(state, range(len(state.nodes)))
    for name in names:
        yield NODE, name, Sentence(NODE_NOUN, NamedNode(name)), _node_stop_fault([name])
    with_data = {data.node for data in find_node_local_data(state, pods)}.union(*disk_nodes_by_pvc(state).values())
    for name in _running_node_names(state, sorted(with_data)):
        erased = replace(_node_stop_fault([name]), action="node-reinstall", parameters={"rejoinsEtcd": True})
        yield DISK, name, Sentence("disk of ", NamedNode(name)), erased


def _describe_zones(state: ClusterState, model: Model) -> Iterator[PartDescription]:
    """Yield the kind, name, title and fault of each zone, region and failure domain.

    A region whose nodes are all in zones fails only zone by zone.
    """
    areas = _zones_and_regions(state)
    in_zones = {node for area in areas if area.kind == "Zone" for node in area.nodes}
    for area in (area for area in areas if area.kind == "Zone" or not in_zones.issuperset(area.nodes)):
        stop = _node_stop_fault(_running_node_names(state, area.nodes))
        if outage := area_outage_fault(state, area, 0.0, None):
            stop = replace(stop, kind=outage.kind, action=outage.action)
        yield ZONE, area.name, f"{area.kind.lower()} {area.name}", stop
    for name in dict.fromkeys(domain.name for domain in model.failure_domains):
        selector = FaultSelector(failure_domains=(name,))
        if any(domain.has(node) for domain in model.failure_domains if domain.name == name for node in state.nodes):
            yield ZONE, name, f"failure domain {name}", replace(_node_stop_fault(()), selector=selector)


def _describe_links(start: SimulationStart, rates: Mapping[str, PartRate]) -> Iterator[PartDescription]:
    """Yield the kind, name, title and fault of each network partition that cuts off a zone or region.

    The side that loses the control plane counts as down. Partitions that take down the same nodes are one link. A
    region that has all nodes has a link, to its users, only if the Model gives a failure rate for it in *rates*.
    """
    state, links = start.state, dict[tuple[str, ...], ObjectTarget]()
    members = list(start.roles.etcd or start.roles.api_servers)
    outside = start.external_etcd_members if start.etcd_nodes else len(members)
    for area in _zones_and_regions(state):
        area_nodes = frozenset(area.nodes)
        other_nodes = frozenset(range(len(state.nodes))) - area_nodes
        if _running_node_names(state, other_nodes):
            cut_off, _ = resolve_partitions([(area_nodes, other_nodes)], members, state.node_down == 0, outside)
            names = _running_node_names(state, sorted(cut_off))
            # Prefer to name a link after the area that it cuts off.
            if names not in links or (cut_off == area_nodes and cut_off != {*links[names].nodes}):
                links[names] = area
        elif area.kind == "Region" and LINK in rates and not rates[LINK].is_default:
            links[_running_node_names(state, area.nodes)] = area
    for names, area in links.items():
        if names:
            partition = replace(_node_stop_fault(names), kind="NetworkChaos", action=PARTITION)
            yield LINK, area.name, f"link of {area.kind.lower()} {area.name}", partition


def _zones_and_regions(state: ClusterState) -> list[ObjectTarget]:
    """Return the zones and regions that have a running node."""
    return [
        area
        for area in list_targets(state)
        if area.kind in ("Zone", "Region") and _running_node_names(state, area.nodes)
    ]


def _describe_control_plane(state: ClusterState) -> Iterator[PartDescription]:
    """Yield the kind, name, title and fault of each standard control-plane component failure."""
    for failure in COMPONENT_FAILURES:
        yield CONTROL_PLANE, failure.name, failure.name, build_faults(state, failure, 0.0, None)[0]


def _node_stop_fault(names: Sequence[str]) -> Fault:
    return node_stop_fault(names, 0.0, None)


def _running_node_names(state: ClusterState, nodes: Iterable[int]) -> tuple[str, ...]:
    return tuple(state.nodes[node].name for node in nodes if state.node_exists[node] and not state.node_down[node])
