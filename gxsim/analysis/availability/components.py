"""List the parts of a cluster that fail at random, each with the fault that simulates its failure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from gxsim.analysis.availability.fault_tree.system import Part
from gxsim.analysis.availability.rates import CONTROL_PLANE, DISK, HOUR_S, LINK, NODE, POD, ZONE, Rate
from gxsim.analysis.availability.steady_state import Rest
from gxsim.analysis.availability.timers import Timers
from gxsim.analysis.core.runner import Start, node_stop
from gxsim.analysis.outage.failure_sweep import build_faults
from gxsim.analysis.outage.loss import faults_of
from gxsim.analysis.outage.lost_data import claims_of
from gxsim.analysis.outage.standard_failures import COMPONENT_FAILURES
from gxsim.kube.kubelet.empty_dirs import WITHOUT_OWN_DATA
from gxsim.kube.kubelet.empty_dirs import host_paths
from gxsim.kube.state import PENDING, ClusterState, kind_of, owner_name
from gxsim.kube.state.degradation import PARTITION
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.scenario.targets import Target, targets
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup
from gxsim.simulation.engine.control_plane_restart import sides


class OnDisk(NamedTuple):
    """Data of *pod* on the disk of *node*. *restore_s* is the mean restore time, or None if no backup survives."""

    pod: int
    node: int
    restore_s: float | None


def on_disks(state: ClusterState, pods: Iterable[int], backups: Sequence[Backup] = ()) -> Iterator[OnDisk]:
    """Yield an entry for each of *pods* that keeps data in a local PV or a hostPath on its node."""
    nodes_by_pvc, surviving = (
        local_claims(state),
        [backup for backup in backups if backup.off_node or backup.replicated],
    )
    for pod in pods:
        template, node = state.templates[state.pod_template[pod]], int(state.pod_node[pod])
        has_volume = any(node in nodes_by_pvc.get(pvc, ()) for pvc in claims_of(state, pod))
        if node != PENDING and (has_volume or has_data_in_host_path(state, pod)):
            backup = next(
                (
                    candidate
                    for candidate in surviving
                    if candidate.is_about(template.namespace, owner_name(state, pod))
                ),
                None,
            )
            yield OnDisk(pod, node, sum(backup.restore_s) / 2 if backup else None)


def has_data_in_host_path(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* keeps application data in a hostPath. Node agents and static pods do not count."""
    return not state.pod_static[pod] and kind_of(state, pod) not in WITHOUT_OWN_DATA and bool(host_paths(state, pod))


def local_claims(state: ClusterState) -> dict[str, list[int]]:
    """Map each bound PVC to the nodes whose disks hold its data. A network volume has none."""
    return {volume.claim: disk_nodes(state, volume) for volume in state.storage.volumes.values() if volume.claim}


Described = tuple[str, str, str, Fault]  # kind, name and title of a part, and its fault


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A part and the *fault* that simulates its failure for *duration_s*.

    *title* names the part in a sentence: ``node worker-2``, ``region east``, ``link of zone a``. *starts_s* is the
    longest time that pods may need to start after the repair. *pod* is the pod's row if the part is a pod.
    """

    part: Part
    title: str
    fault: Fault
    duration_s: float
    starts_s: float
    pod: int | None = None


def failures_of(steady: Rest, rates: Mapping[str, Rate], pods: Sequence[int], *, timers: Timers) -> list[Failure]:
    """List the failures of all nodes, disks, zones, links, control-plane components and *pods*.

    Kinds of parts that have no entry in *rates* are omitted. A simulated failure lasts the mean repair time, up to two
    hours beyond the longest toleration. If a repair can take that long, it lasts at least until all *timers* have
    fired.
    """
    state, model = steady.then.state, steady.then.case.model
    longest_s = 2 * HOUR_S + timers.toleration_s

    def failure(kind: str, name: str, title: str, fault: Fault, pod: int | None = None) -> Failure:
        part = Part(name, kind, rates[kind].mtbf_s, rates[kind].repair_s)
        duration_s = round(max(min(part.mean_repair_s, longest_s), min(part.repair_s[1], timers.settled_s), 1.0))
        timed = replace(fault, name=title, at_s=steady.at_s, duration_s=float(duration_s))
        return Failure(part=part, title=title, fault=timed, duration_s=duration_s, starts_s=timers.starts_s, pod=pod)

    parts = (*_of_nodes(state, pods), *_of_areas(state, model), *_of_links(steady.then, rates), *_of_components(state))
    failures = [failure(*description) for description in parts if description[0] in rates]
    for pod in pods if POD in rates else ():
        key = state.pod_key(pod)
        (fault,) = faults_of(state, [Target(kind="Pod", name=key, pods=(pod,))], 0.0, None)
        if pod >= len(steady.start.state.pod_names):  # the ``pods`` selector only matches pods that exist at the start
            namespace, name = split_key(key)
            selector = FaultSelector(namespaces=(namespace,), field_selectors={"metadata.name": name})
            fault = replace(fault, selector=selector)
        failures.append(failure(POD, key, f"pod {key}", fault, pod))
    return failures


def _of_nodes(state: ClusterState, pods: Sequence[int]) -> Iterator[Described]:
    """Describe each running node, and the disk of each running node that holds data."""
    names = _names_up(state, range(len(state.nodes)))
    for name in names:
        yield NODE, name, f"node {name}", _stop([name])
    with_data = {data.node for data in on_disks(state, pods)}.union(*local_claims(state).values())
    for name in _names_up(state, sorted(with_data)):
        erased = replace(_stop([name]), action="node-reinstall", parameters={"rejoinsEtcd": True})
        yield DISK, name, f"disk of {name}", erased


def _of_areas(state: ClusterState, model: Model) -> Iterator[Described]:
    """Describe each zone, region and failure domain. A region that has zones fails only zone by zone."""
    areas = _areas(state)
    in_zones = {node for area in areas if area.kind == "Zone" for node in area.nodes}
    for area in (area for area in areas if area.kind == "Zone" or not in_zones.issuperset(area.nodes)):
        yield ZONE, area.name, f"{area.kind.lower()} {area.name}", _stop(_names_up(state, area.nodes))
    for name in dict.fromkeys(domain.name for domain in model.failure_domains):
        selector = FaultSelector(failure_domains=(name,))
        if any(domain.has(node) for domain in model.failure_domains if domain.name == name for node in state.nodes):
            yield ZONE, name, f"failure domain {name}", replace(_stop(()), selector=selector)


def _of_links(start: Start, rates: Mapping[str, Rate]) -> Iterator[Described]:
    """Describe the network partitions that cut off a zone or region.

    The side that loses the control plane counts as down. Partitions that take down the same nodes are one link. A
    region that has all nodes has a link, to its users, only if the Model gives a failure rate for it.
    """
    state, links = start.state, dict[tuple[str, ...], Target]()
    members = list(start.roles.etcd or start.roles.api_servers)
    outside = start.etcd_outside if start.etcd else len(members)
    for area in _areas(state):
        area_nodes = frozenset(area.nodes)
        other_nodes = frozenset(range(len(state.nodes))) - area_nodes
        if _names_up(state, other_nodes):
            cut_off, _ = sides([(area_nodes, other_nodes)], members, state.node_down == 0, outside)
            names = _names_up(state, sorted(cut_off))
            # Prefer to name a link after the area that it cuts off.
            if names not in links or (cut_off == area_nodes and cut_off != {*links[names].nodes}):
                links[names] = area
        elif area.kind == "Region" and LINK in rates and not rates[LINK].is_default:
            links[_names_up(state, area.nodes)] = area
    for names, area in links.items():
        if names:
            partition = replace(_stop(names), kind="NetworkChaos", action=PARTITION)
            yield LINK, area.name, f"link of {area.kind.lower()} {area.name}", partition


def _areas(state: ClusterState) -> list[Target]:
    """Return the zones and regions that have a running node."""
    return [area for area in targets(state) if area.kind in ("Zone", "Region") and _names_up(state, area.nodes)]


def _of_components(state: ClusterState) -> Iterator[Described]:
    for failure in COMPONENT_FAILURES:
        yield CONTROL_PLANE, failure.name, failure.name, build_faults(state, failure, 0.0, None)[0]


def _stop(names: Sequence[str]) -> Fault:
    return node_stop(names, 0.0, None)


def _names_up(state: ClusterState, nodes: Iterable[int]) -> tuple[str, ...]:
    return tuple(state.nodes[node].name for node in nodes if state.node_exists[node] and not state.node_down[node])
