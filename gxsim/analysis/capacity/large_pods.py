"""Find the pods that are so large that a plan buys nodes only to keep capacity for one of them.

kube-scheduler fills nodes evenly, so a pod of half a node fits only while some node is half empty. If it may preempt
smaller pods, which fit into the gaps, the cluster can be much fuller. A plan never relies on that, because it must
suffice without any other change. It only reports the smaller count.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.buying.offers import rank_existing_shapes
from gxsim.analysis.fit.displaced_pods import belongs_to_node, can_use_node
from gxsim.analysis.fixes.edits.stand_ins import find_original, is_stand_in
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key, pod_workload_kind, top_owner
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_pools, name_pools
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate

LARGE_SHARE = 0.25  # assumed: of a node's CPU or memory; the gaps that smaller pods need cost little
PEER_RATIO = 0.75  # assumed: pods of at least this share of the largest would force nearly the same plan
MIN_SAVING = 0.1  # assumed: a smaller share of a plan is not worth evicting pods


class PreemptionSaving(NamedTuple):
    """If the pods of ``workloads`` may preempt others, the nodes ``by_shape`` suffice in place of ``planned`` nodes.

    The keys of ``by_shape`` are values of ``--add-node``. The ``daemon_sets`` must get the higher priority too.
    """

    workloads: tuple[str, ...]
    planned: int
    by_shape: Mapping[str, int]
    daemon_sets: tuple[str, ...] = ()

    @property
    def nodes(self) -> int:
        """The number of nodes that then suffice."""
        return sum(self.by_shape.values())


def is_worth_preempting(planned_cost: float, cost: float) -> bool:
    """Return True if a plan that costs *cost* saves enough of the *planned_cost* to be mentioned."""
    return cost <= (1 - MIN_SAVING) * planned_cost + 1e-9 and cost < planned_cost


def find_large_workloads(state: ClusterState, new_nodes: Sequence[Node]) -> tuple[str, ...]:
    """Return the workloads of *state* with the largest pods in the pool that gets most of the *new_nodes*.

    The largest come first, and Pending pods count too. The result is empty if these pods are small, or if there are no
    smaller ones to preempt.
    """
    node = _find_typical_node(state, new_nodes)

    @cache
    def measure_share(template_row: int) -> float:
        template = state.templates[template_row]
        if not can_use_node(template, node):
            return 0.0
        return max(template.requests.get(name, 0) / max(node.allocatable.get(name, 0), 1) for name in ("cpu", "memory"))

    shares: dict[str, float] = {}
    for pod in np.flatnonzero(state.pod_active).tolist():
        workload = pod_workload_key(state, pod)
        if not (belongs_to_node(state, pod) or is_stand_in(workload)):
            shares[workload] = max(shares.get(workload, 0.0), measure_share(state.pod_template.item(pod)))
    min_share = max(LARGE_SHARE, PEER_RATIO * max(shares.values(), default=0.0))
    if not any(0 < share < min_share for share in shares.values()):
        return ()
    large = [workload for workload, share in shares.items() if share >= min_share]
    return tuple(sorted(large, key=lambda workload: (-shares[workload], workload)))


def find_exposed_daemon_sets(state: ClusterState, workloads: Sequence[str]) -> tuple[str, ...]:
    """Return the DaemonSets whose pods the *workloads* could preempt only with a higher priority.

    Such a victim has no other node to go to. It stays Pending however large the gaps elsewhere are, which would undo
    most of the saving.
    """
    pods = np.flatnonzero(state.pod_active).tolist()
    preemptors = {state.template_of(pod) for pod in pods if pod_workload_key(state, pod) in workloads}
    exposed = set()
    for pod in state.bound_pods().tolist():
        if pod_workload_kind(state, pod) != "DaemonSet" or not state.requests_of(pod)[[CPU, MEMORY]].any():
            continue
        priority, node = state.template_of(pod).priority, state.nodes[state.pod_node[pod]]
        if any(template.priority == priority and can_use_node(template, node) for template in preemptors):
            exposed.add(pod_workload_key(state, pod))
    return tuple(sorted(exposed))


def measure_pod_shares(state: ClusterState) -> NDArray[np.float64]:
    """Return the share of CPU or memory that each pod requests of a median node of its pool.

    It is 0 for a pod without a node, and for one that belongs to its node.
    """
    typical = np.ones((len(state.nodes), 2))
    for pool in find_pools(state):
        typical[list(pool.nodes)] = np.median(state.allocatable[list(pool.nodes)][:, [CPU, MEMORY]], axis=0)
    pods = [pod for pod in state.bound_pods().tolist() if not belongs_to_node(state, pod)]
    shares = np.zeros(len(state.pod_node))
    if pods:
        requests = state.requests_of(pods)[:, [CPU, MEMORY]]
        shares[pods] = (requests / np.maximum(typical[state.pod_node[pods]], 1)).max(axis=1)
    return shares


def name_original(state: ClusterState, pod: int) -> str:
    """Return the workload of *pod*, or the one that it stands in for."""
    workload = pod_workload_key(state, pod)
    return find_original(workload) or workload


def raise_priority(template: PodTemplate) -> PodTemplate:
    """Return *template* with the next higher priority, as ``--with priority=`` gives it."""
    return replace(template, priority=template.priority + 1, preemption_policy="PreemptLowerPriority")


def _find_typical_node(state: ClusterState, new_nodes: Sequence[Node]) -> Node:
    """Return the commonest existing worker of the pool that gets most of the *new_nodes*, or else one of those."""
    cluster = state.cluster
    pools = name_pools([*cluster.nodes, *new_nodes], cluster)[len(cluster.nodes) :]
    [(pool, _)] = Counter(pools).most_common(1)
    existing = (shape.node for shape in rank_existing_shapes(cluster.nodes, cluster) if shape.pool == pool)
    return new_node_like(next(existing, new_nodes[pools.index(pool)]))


def let_preempt(case: Case, state: ClusterState, workloads: Sequence[str]) -> Case:
    """Return *case* with a higher priority for the *workloads* and their stand-ins. *state* is its placement."""

    def is_chosen(key: str) -> bool:
        return (find_original(key) or key) in workloads

    raised = cache(raise_priority)  # Pods that share a template object count as the same revision.
    rows = np.flatnonzero(state.pod_active).tolist()
    pod_keys = {state.pod_key(pod) for pod in rows if is_chosen(pod_workload_key(state, pod))}
    chosen_rows = (row for row in range(len(state.owners)) if is_chosen(state.owners[top_owner(state, row)].key))
    owner_keys = {state.owners[row].full_key for row in chosen_rows}
    cluster = case.cluster
    pods = [replace(pod, template=raised(pod.template)) if pod.key in pod_keys else pod for pod in cluster.pods]
    owners = [
        replace(workload, template=raised(workload.template)) if workload.full_key in owner_keys else workload
        for workload in cluster.workloads
    ]
    return replace(case, cluster=replace(cluster, pods=tuple(pods), workloads=tuple(owners)))
