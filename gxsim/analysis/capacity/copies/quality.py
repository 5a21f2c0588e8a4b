"""Deterministic metrics for the quality of a placement."""

from collections import Counter
from collections.abc import Mapping

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.capacity.copies.free_capacity import CapacityAfterFailures, SearchOptions, count_capacity
from gxsim.analysis.capacity.copies.requested_increment import median_pod
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.pool_requests import measure_cluster
from gxsim.analysis.fit.placement.resource_measures import REQUESTS
from gxsim.analysis.fit.sampling import MAX_NODE_SETS, choose_node_sets
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.skews import measure_skews
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, PENDING, ClusterState, owner_name, pod_top_owners
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.placement_metrics import METRICS
from gxsim.simulation.dependencies.quorum_stores import quorum_tolerance


class PlacementQuality(Struct, frozen=True, kw_only=True):
    """The ``metrics`` of a placement, by the names in ``METRICS``.

    ``quorum`` is the number of node failures that each consensus group tolerates. ``pending`` is the number of Pending
    pods after each checked failure.
    """

    metrics: Mapping[str, float]
    quorum: Mapping[str, int]
    pending: Mapping[Nodes, int]


def measure_quality(
    placed: Placed, typical: PodIncrement | None = None, *, max_failures: int = MAX_NODE_SETS
) -> PlacementQuality:
    """Compute all metrics of *placed*. Headroom is counted in *typical* pods, by default of the median size.

    If there are more than *max_failures* failures of one size, only a sample is checked.
    """
    state, profile = placed.state, placed.framework.profile
    typical = typical or median_pod(state)
    survival, pending = _measure_resilience(state, typical, profile, max_failures)
    active_templates = state.pod_template[state.pod_active].tolist()
    metrics: dict[str, float] = {
        "nodes": int(np.count_nonzero(state.node_exists)),
        "pods": int(np.count_nonzero(state.pod_active)),
        "pending": len(state.pending_pods()),
        "refused": placed.count_rejected(),
        **_utilisation_metrics(state),
        "fragmentation_percent": fragmentation_percent(state),
        "memory_fragmentation_percent": fragmentation_percent(state, MEMORY),
        "gpu_fragmentation_percent": gpu_fragmentation_percent(state),
        "spread_violations": sum(skew > constraint.max_skew for _, constraint, skew in measure_skews(state)),
        "replicas_together": _count_colocated_replicas(state),
        "on_one_node": _count_single_node_workloads(state),
        "guarded": sum(_has_hard_spread_rule(state.templates[row]) for row in active_templates),
        **survival,
    }
    groups = quorum_tolerance(state, placed.case.model)
    return PlacementQuality(metrics={name: round(metrics[name], 6) for name in METRICS}, quorum=groups, pending=pending)


def _utilisation_metrics(state: ClusterState) -> dict[str, float]:
    """Return the requested percentage of CPU and memory, overall and on the fullest node, and the imbalance.

    The imbalance is the standard deviation of the percentage over the nodes.
    """
    exists = state.node_exists
    allocatable = state.allocatable[exists][:, [CPU, MEMORY]].astype(float)
    requested = state.requested[exists][:, [CPU, MEMORY]]
    total = measure_cluster(state)
    share = 100.0 * requested / np.maximum(allocatable, 1.0)
    return {
        "cpu_percent": 100 * total.share(CPU),
        "memory_percent": 100 * total.share(MEMORY),
        "fullest_percent": float(share.max(initial=0.0)),
        "imbalance_percent": float(share.std(axis=0).max()) if len(share) else 0.0,
    }


def fragmentation_percent(state: ClusterState, resource: int = CPU) -> float:
    """Return the percentage of free *resource* on nodes that cannot fit a pod drawn at random from the cluster.

    This is the metric of Weng et al., "Beware of Fragmentation" (USENIX ATC 2023), applied to CPU and memory.
    """
    return _stranded_percent(state, np.flatnonzero(state.pod_active), resource)


def gpu_fragmentation_percent(state: ClusterState) -> float:
    """Return the percentage of free GPUs on nodes that cannot fit a random GPU pod, or 0 if there is no such pod.

    A GPU is an extended resource with ``gpu`` in its name. With several, whose units may differ, the worst counts.
    """
    pods = np.flatnonzero(state.pod_active)
    requests = state.requests_of(pods)
    gpus = (column for name, column in state.resource_index.items() if "/" in name and "gpu" in name.lower())
    return max((_stranded_percent(state, pods[requests[:, gpu] > 0], gpu) for gpu in gpus), default=0.0)


def _stranded_percent(state: ClusterState, pods: NDArray[np.intp], resource: int) -> float:
    """Return the percentage of free *resource* that is on nodes too full for a given pod, averaged over *pods*.

    *resource* is a column of the resource arrays. The result is 0 if *pods* is empty or nothing is free.
    """
    requests, counts = np.unique(state.requests_of(pods), axis=0, return_counts=True)
    free = (state.allocatable - state.requested)[state.node_exists]
    total = float(np.maximum(free[:, resource], 0).sum())
    if not len(pods) or total <= 0:
        return 0.0
    stranded = 0.0
    for request, count in zip(requests, counts.tolist(), strict=True):
        fits = ((free >= request) | (request == 0)).all(axis=1)
        stranded += count * float(np.maximum(free[~fits, resource], 0).sum())
    return 100.0 * stranded / (len(pods) * total)


def _count_colocated_replicas(state: ClusterState) -> int:
    """Count the pods that share a node with an earlier replica of their workload, except DaemonSet and bare pods."""
    owned = (pod for pod in state.bound_pods().tolist() if state.pod_owner[pod] != NO_OWNER)
    pods = [pod for pod in owned if state.owners[state.pod_owner[pod]].kind != "DaemonSet"]
    places = {(state.template_of(pod).namespace, owner_name(state, pod), int(state.pod_node[pod])) for pod in pods}
    return len(pods) - len(places)


def _count_single_node_workloads(state: ClusterState) -> int:
    """Count the replicated workloads whose pods all run on a single node."""
    pods = np.flatnonzero(state.pod_active & (state.pod_node != PENDING) & (state.pod_owner != NO_OWNER))
    places = set(zip(pod_top_owners(state)[pods].tolist(), state.pod_node[pods].tolist(), strict=True))
    nodes = Counter(owner for owner, _ in places)
    return sum(count == 1 and state.owners[owner].kind in SCALABLE_KINDS for owner, count in nodes.items())


def _has_hard_spread_rule(template: PodTemplate) -> bool:
    """Return True if *template* has a required anti-affinity or a DoNotSchedule topology spread constraint."""
    is_spread = any(rule.when_unsatisfiable == "DoNotSchedule" for rule in template.topology_spread_constraints)
    return is_spread or bool(template.pod_anti_affinity.required)


def _measure_resilience(
    state: ClusterState, typical: PodIncrement, profile: SchedulerProfile, max_failures: int
) -> tuple[dict[str, float], dict[Nodes, int]]:
    """Return the headroom, N-1 and N-2 metrics, and the number of Pending pods after each checked failure.

    Headroom is counted in *typical* pods. At most *max_failures* one-node failures and as many two-node failures are
    checked.
    """
    search = SearchOptions(profile=profile)
    now = count_capacity(state, typical, REQUESTS, search).fits
    capacities = CapacityAfterFailures(state, typical, [REQUESTS], search)

    def evaluate(failed_nodes: Nodes) -> tuple[int, int]:
        rescheduled = FitChecker(state, profile).reschedule(failed_nodes)
        return len(rescheduled.pending), capacities.after(rescheduled)[0].fits if len(failed_nodes) == 1 else now

    failures = [*choose_node_sets(state, 1, max_failures), *choose_node_sets(state, 2, max_failures)]
    outcomes = map_failures(evaluate, failures)
    pending = {failed_nodes: count for failed_nodes, (count, _) in zip(failures, outcomes, strict=True)}
    after_failure = min((fits for _, fits in outcomes), default=0)  # nothing fits without the only node
    metrics: dict[str, float] = {"headroom": now, "headroom_n1": min(now, after_failure)}
    for size in (1, 2):
        counts = [count for failed_nodes, count in pending.items() if len(failed_nodes) == size]
        metrics[f"pending_n{size}"] = max(counts, default=0)
        metrics[f"lost_n{size}"] = sum(count > 0 for count in counts)
    return metrics, pending
