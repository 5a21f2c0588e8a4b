"""Choose the failures that a capacity check tries.

A small cluster gets all of them. In a large one, the sample has those that cost the most capacity, and the worst of
each group of nodes that the others cannot stand in for.
"""

import heapq
import math
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import combinations, islice
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import zone_failures
from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.node_affinity import required_nodes
from gxsim.kube.state import CPU, MEMORY, PODS, ClusterState

MAX_NODE_SETS = 64  # default cap on the node failures that a capacity check tries
MAX_CHECKED_FAILURES = 1_000  # sets of nodes, for a finished plan; this covers all pairs of 45 nodes
MIN_FAILURES = 16  # checked even in the largest clusters
MAX_POD_COPIES = 800_000  # total over all failures; each is simulated on its own copy of the state
MAX_FURTHER_POD_COPIES = 3_200_000  # each failure copies the state; this covers 300 nodes of 35 pods
MAX_EXHAUSTIVE_WORK = 4000  # failures times pods, up to which all are checked in each state of a search
MAX_SAMPLED_PODS = 2000  # beyond which one failure per pool is checked, because no single node matters much
SAMPLED_SETS = 4  # of several nodes that fail at once


class FailureTolerance(NamedTuple):
    """The failure after which every pod must still fit: any ``nodes`` nodes, or any one ``zone``."""

    nodes: int = 0
    zone: bool = False


def enumerate_failures(
    state: ClusterState, survive: FailureTolerance, limit: int = MAX_NODE_SETS
) -> Iterator[tuple[Nodes, str]]:
    """Yield the node indices of each failure to *survive*, with the zone name for a zone failure and "" otherwise.

    Of more than *limit* sets of nodes, only the largest are yielded.
    """
    if survive.zone:
        yield from ((zone.nodes, zone.name) for zone in zone_failures(state, include_only_zone=True))
    if survive.nodes:
        everything = tuple(np.flatnonzero(state.node_exists).tolist())
        yield from ((nodes, "") for nodes in choose_node_sets(state, survive.nodes, limit) or [everything])


def failure_kind(nodes: Nodes, zone: str) -> str:
    """Name the failure of *nodes* as ``node``, ``nodes`` or ``zone``. It is empty if none has failed."""
    return "zone" if zone else {0: "", 1: "node"}.get(len(nodes), "nodes")


def name_failure(state: ClusterState, nodes: Nodes, zone: str) -> str:
    """Name the failed *zone*, or else the failed *nodes*."""
    return f"zone {zone}" if zone else " and ".join(state.nodes[node].name for node in nodes)


def choose_node_sets(state: ClusterState, size: int, limit: int = MAX_NODE_SETS) -> list[tuple[int, ...]]:
    """List the sets of *size* node rows to fail, provided that a node remains.

    If there are more than *limit* sets, return the *limit* whose failure costs the most capacity. Single nodes include
    the costliest of each kind, because a small pool gets no capacity from the others if it has GPUs or taints, or if
    its pods select a label.
    """
    nodes = np.flatnonzero(state.node_exists).tolist()
    if len(nodes) <= size:
        return []
    if math.comb(len(nodes), size) <= limit:
        return list(combinations(nodes, size))
    cost = _failure_cost(state)
    if size == 1:
        ranked = sorted(nodes, key=lambda node: -cost[node])
        leaders = dict.fromkeys([*_find_first_of_each_kind(state, ranked), *_find_hosts_of_selectors(state, cost)])
        chosen = set(list(dict.fromkeys([*islice(leaders, limit // 2), *ranked]))[:limit])
        return [(node,) for node in ranked if node in chosen]
    costliest = heapq.nlargest(size + limit, nodes, key=lambda node: cost[node])
    node_sets = combinations(costliest, size)
    return heapq.nlargest(limit, node_sets, key=lambda node_set: sum(cost[node] for node in node_set))


def choose_single_nodes(state: ClusterState) -> list[Nodes]:
    """List the single-node failures to try, in node order. Unlike ``choose_node_sets``, this includes a sole node."""
    return sorted(choose_node_sets(state, 1)) or [(node,) for node in np.flatnonzero(state.node_exists).tolist()]


def choose_copied_failures(state: ClusterState, size: int) -> list[Nodes]:
    """Answer like ``choose_node_sets``, with fewer sets in a large cluster, where each needs a copy of the state."""
    affordable = MAX_POD_COPIES // max(1, len(state.pod_names))
    return choose_node_sets(state, size, min(MAX_NODE_SETS, max(MIN_FAILURES, affordable)))


def count_further_failures(state: ClusterState) -> int:
    """Return how many node failures a capacity check may reschedule besides those of ``choose_node_sets``."""
    return MAX_FURTHER_POD_COPIES // max(1, len(state.pod_names))


def _failure_cost(state: ClusterState) -> NDArray[np.float64]:
    """Return each node's allocatable plus requested resources as a share of the cluster.

    The largest of the shares of CPU, memory and pods counts.
    """
    allocatable = state.allocatable[:, [CPU, MEMORY, PODS]].astype(float)
    total = np.maximum(allocatable[state.node_exists].sum(axis=0), 1.0)
    return ((allocatable + state.requested[:, [CPU, MEMORY, PODS]]) / total).max(axis=1)


def _find_first_of_each_kind(state: ClusterState, nodes: Sequence[int]) -> list[int]:
    """Return those of *nodes* that differ from all earlier ones in their taints or in the resources that they have."""
    has_resource, first = state.allocatable > 0, dict[Hashable, int]()
    for node in nodes:
        first.setdefault((has_resource[node].tobytes(), state.nodes[node].taints), node)
    return list(first.values())


def _find_hosts_of_selectors(state: ClusterState, cost: NDArray[np.float64]) -> list[int]:
    """For each set of nodes that pods require, return the costliest node with such a pod. Small sets come first."""
    pods = state.bound_pods()
    pods = pods[np.argsort(-cost[state.pod_node[pods]], kind="stable")]
    _, first_of_template = np.unique(state.pod_template[pods], return_index=True)
    first_by_selector = dict[Hashable, int]()
    for pod in pods[np.sort(first_of_template)].tolist():
        template = state.template_of(pod)
        if (template.node_selector or template.node_affinity) and not belongs_to_node(state, pod):
            first_by_selector.setdefault((*template.node_selector.items(), template.node_affinity), pod)

    node_table, hosts = NodeTable(state), dict[bytes, tuple[int, int]]()
    for pod in first_by_selector.values():
        template = state.template_of(pod)
        is_selected = required_nodes(node_table, template)
        if is_selected is None or is_selected[state.node_exists].all():
            continue
        size = int(np.count_nonzero(is_selected & state.node_exists))
        if size > 1 or not template.names_its_nodes:  # No capacity helps a pod that names its only node.
            hosts.setdefault(is_selected.tobytes(), (size, state.pod_node.item(pod)))
    return [node for _, node in sorted(hosts.values())]


def sample_failures(
    state: ClusterState, survive: FailureTolerance, pools: Iterable[Sequence[int]]
) -> Iterator[tuple[Nodes, str]]:
    """Yield like ``enumerate_failures``, but in a large cluster only the worst nodes of each of the *pools*.

    This is for a search that checks many states, such as each month of a forecast.
    """
    if math.comb(len(state.nodes), survive.nodes) * len(state.pod_names) <= MAX_EXHAUSTIVE_WORK:
        yield from enumerate_failures(state, survive)
        return
    yield from enumerate_failures(state, survive._replace(nodes=0))
    if survive.nodes > 1:
        yield from ((nodes, "") for nodes in choose_node_sets(state, survive.nodes, SAMPLED_SETS))
    for rows in pools if survive.nodes else ():
        for order in np.argsort(-_score_nodes(state, rows), axis=0, kind="stable").T:
            yield tuple(sorted(rows[index] for index in order[: survive.nodes].tolist())), ""


def _score_nodes(state: ClusterState, rows: Sequence[int]) -> np.ndarray:
    """Score how hard the pods of the nodes *rows* are to reschedule, with one column for each way of being hard."""
    resources = [CPU, MEMORY, PODS]
    pods = state.bound_pods()
    shares = state.requested[rows][:, resources] / np.maximum(state.allocatable[rows][:, resources].sum(axis=0), 1)
    if len(pods) > MAX_SAMPLED_PODS:
        return np.asarray(shares[:, [shares.sum(axis=0).argmax()]])
    largest = np.zeros((len(state.nodes), 2), np.int64)
    np.maximum.at(largest, state.pod_node[pods], state.requests_of(pods)[:, [CPU, MEMORY]])
    return np.column_stack([shares, largest[rows] + shares[:, :2]])


def list_pool_failures(state: ClusterState, pools: Iterable[Sequence[int]], size: int) -> list[tuple[Nodes, str]]:
    """List the failure of the *size* nodes with the most requested CPU in each of the *pools*."""
    fullest = (heapq.nlargest(size, rows, key=lambda row: state.requested[row, CPU]) for rows in pools)
    return [(tuple(sorted(nodes)), "") for nodes in fullest if nodes]
