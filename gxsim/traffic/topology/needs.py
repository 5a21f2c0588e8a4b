"""Ask the dependency graph when the pods on a request path have their dependencies and can resolve names."""

from collections.abc import Iterable, Mapping

import numpy as np

from gxsim.simulation.dependencies.graph import DNS
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import unconnected
from gxsim.simulation.dependencies.partitions import cut_from_dns
from gxsim.simulation.dependencies.states import FAILS, WORKS, Steps
from gxsim.traffic.topology.denials import Denial
from gxsim.traffic.topology.endpoints import Replicas, service_endpoints
from gxsim.traffic.topology.needs_across_cuts import NeedsAcrossCuts
from gxsim.traffic.topology.read_only import changes_s
from gxsim.util.kernels.uptime import Windows, both, either, windows_of, within


def needs_met_of(health: Health, replicas: Replicas) -> tuple[Mapping[int, Windows], tuple[Denial, ...]]:
    """Return when the dependencies of each replica are up, and the calls to them that NetworkPolicies deny.

    The mapping is keyed by replica index and omits replicas whose dependencies are always up.
    """
    pods, pod_workloads = replicas.pod.tolist(), health.own.pod_workloads
    workloads = dict.fromkeys(pod_workloads[pod] for pod in pods)
    denials = list[Denial]()
    if health.refusals or any(cut.is_partial for cut in health.timeline.degradations):
        reachability = {workload: NeedsAcrossCuts(health, workload) for workload in workloads}
        up_windows = [reachability[pod_workloads[pod]].windows(pod) for pod in pods]
        denials = [denial for dependencies in reachability.values() for denial in dependencies.denied]
    else:
        by_workload = {workload: health.needs_met(workload) for workload in workloads}
        up_windows = [by_workload[pod_workloads[pod]] for pod in pods]
    affected = {replica: windows for replica, windows in enumerate(up_windows) if not _always(windows)}
    return affected, tuple(denials if affected else ())


def without_data(health: Health, replicas: Replicas) -> Mapping[int, Windows]:
    """Map each replica whose pod is not among the ``podsWithData`` of its store to no windows: it can never serve."""
    stores = [store for store in health.model.stores if store.in_force]
    if not any(store.pods_with_data for store in stores):
        return {}
    never, names = dict[int, Windows](), health.timeline.pod_names
    for replica, pod in enumerate(replicas.pod.tolist()):
        workload = health.own.pod_workloads[pod]
        store = next((store for store in stores if store.is_about(workload.namespace, workload.name)), None)
        if store and store.lacks_data(names[pod], workload.name):
            never[replica] = np.empty((0, 2))
    return never


def lookups_of(health: Health) -> Mapping[int, Windows]:
    """Return when DNS lookups succeed, by node row. Nodes on which they always succeed are omitted.

    They succeed while cluster DNS works. On a node that is cut off from the control plane, they succeed while it can
    reach a DNS pod.
    """
    works, timeline = health.works(DNS), health.timeline
    by_node = dict.fromkeys(range(len(timeline.node_names)), works)
    keys = {dependency.target.key for dependency in health.graph.needs(DNS)}
    for service in timeline.state.cluster.services:
        if service.key not in keys:
            continue
        for side, view in service_endpoints(timeline, service).views:
            connected = both(works, windows_of(view.times_s, ~side.cut_off))
            isolated = windows_of(view.times_s, side.cut_off & (view.target >= 0).any(axis=1))
            by_node |= dict.fromkeys(side.nodes.tolist(), either([connected, isolated]))
    return {node: windows for node, windows in by_node.items() if not _always(windows)}


def dns_reached_of(health: Health, callers: Iterable[Replicas]) -> Mapping[int, Windows]:
    """Return when no partition separates each pod of *callers* from DNS, by pod row. Unaffected pods are omitted."""
    pods = sorted({pod for replicas in callers for pod in replicas.pod.tolist()})
    cuts = {pod: cut_from_dns(health.partitions, pod) for pod in pods}
    return {pod: windows_of(cut.times_s, cut.states != FAILS) for pod, cut in cuts.items() if cut.states.any()}


def connected_of(
    health: Health, dns_works: Mapping[int, Windows], replicas: Replicas, step: str
) -> Mapping[int, Windows]:
    """Return when each of *replicas* has a connection to *step* or can open one. Those that always can are omitted."""
    windows: dict[int, Windows] = {}
    for replica, (pod, node) in enumerate(zip(replicas.pod.tolist(), replicas.node.tolist(), strict=True)):
        if node not in dns_works:
            continue
        times_s = np.union1d(0.0, changes_s({node: dns_works[node]}))
        dns = Steps.of(times_s, np.where(within(times_s, dns_works[node]), WORKS, FAILS))
        gaps = unconnected(health.own, health.model, pod=pod, step=step, dns=dns)
        if gaps.states.any():
            windows[replica] = windows_of(gaps.times_s, gaps.states != FAILS)
    return windows


def _always(windows: Windows) -> bool:
    return len(windows) == 1 and bool(np.isinf(windows).all())
