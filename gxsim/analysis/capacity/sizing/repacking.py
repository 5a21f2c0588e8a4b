"""Unbind every pod that could run elsewhere, and pack them again so that each failure is survived."""

from collections.abc import Collection, Hashable, Sequence

import numpy as np

from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, is_reschedulable
from gxsim.analysis.fit.packing.groups import Ints, PackingProblem, build_packing_problem
from gxsim.analysis.fit.packing.kinds import MAX_KINDS, MixChecker, is_pinned
from gxsim.analysis.fit.placer import recreate
from gxsim.analysis.state.initial_state import build_unscheduled_state
from gxsim.kube.scheduler import place, trial_state
from gxsim.kube.state import PENDING, ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.node import zone_of


def unbind_movable_pods(case: Case, ignored: Collection[str] = ()) -> ClusterState:
    """Return the state of *case* in which only the pods that cannot move have a node.

    Pods in *ignored* stay on their nodes, or are deleted if they are Pending.
    """
    state = build_unscheduled_state(case)
    for pod in np.flatnonzero(state.pod_active).tolist():
        node = int(state.pod_node[pod])
        if state.pod_key(pod) in ignored:
            if node == PENDING:
                state.delete(pod)
        elif (
            node != PENDING and not state.pod_static[pod] and is_reschedulable(state, pod, [node], NodeDisruption.DRAIN)
        ):
            recreate(state, pod)
    place(state, [pod for pod in state.pending_pods() if belongs_to_node(state, pod)], profile=case.profile)
    return state


def remove_nodes_from_problem(
    problem: PackingProblem, nodes: Sequence[int], *, is_zone: bool = False
) -> PackingProblem:
    """Return *problem* without *nodes*, their pods, and the Pending pods that are pinned to them.

    *is_zone* means that the nodes may make up a whole zone, which also pins pods with a network disk.
    """
    if not nodes:
        return problem
    state = trial_state(problem.state)
    is_surviving = state.node_exists & ~np.isin(np.arange(len(state.nodes)), nodes)
    unplaceable = (group for group in problem.groups if not (group.allowed & is_surviving).any())
    pinned = [group for group in unplaceable if is_pinned(state, group, to_zone=is_zone)]
    bound_pods = np.flatnonzero(state.pod_exists & np.isin(state.pod_node, nodes)).tolist()
    for pod in (*bound_pods, *(pod for group in pinned for pod in group.pods)):
        state.delete(pod)
    for node in nodes:
        state.remove_node(node)
    return build_packing_problem(state, problem.profile)


def group_equivalent_nodes(
    problem: PackingProblem, nodes: Sequence[int], tags: Sequence[Hashable] | None = None
) -> list[list[int]]:
    """Group *nodes* into kinds with the same free capacity, allowed pods, zone and entry in *tags*."""
    allowed = np.array([*{group.allowed.tobytes(): group.allowed for group in problem.groups}.values()])
    kinds = dict[Hashable, list[int]]()
    for position, node in enumerate(nodes):
        key = problem.free[node].tobytes(), allowed[:, node].tobytes(), zone_of(problem.state.nodes[node])
        kinds.setdefault((key, tags and tags[position]), []).append(node)
    return [*kinds.values()]


MAX_PACKINGS = 4  # attempts on ever more nodes, starting with the cheapest mix


def extra_node_steps(nodes: int) -> list[int]:
    """Return the numbers of extra nodes with which to retry a packing on *nodes* nodes, in increasing order."""
    return [extra * max(1, nodes // 500) for extra in (0, 1, 2, 3, 5, 8, 13, 21)]


def find_resilient_packing(problem: PackingProblem, kinds: MixChecker, node_kinds: Ints) -> ClusterState | bool:
    """Find a node for every pod of *problem*, provided that all pods also fit after each failure to survive.

    *kinds* describes the groups of equivalent nodes and the failures. *node_kinds* gives each node's group, or -1 for a
    node that is not used. Return the packed state, False if no such packing exists, or True if the search is
    inconclusive.
    """
    counts, state, is_inconclusive = np.bincount(node_kinds[node_kinds >= 0], minlength=len(kinds.zones)), None, False
    for surviving in kinds.distinct_survivors(counts):
        failed_nodes = [
            int(node)
            for kind, count in enumerate(counts - surviving)
            for node in np.flatnonzero(node_kinds == kind)[:count]
        ]
        if state and not failed_nodes:
            continue
        restricted = _avoid_nodes(problem, failed_nodes) if kinds.is_node_local or not failed_nodes else None
        surviving_kinds = np.where(np.isin(np.arange(len(node_kinds)), failed_nodes), -1, node_kinds)
        remaining = restricted or remove_nodes_from_problem(problem, failed_nodes, is_zone=kinds.survive.zone)
        if (result := kinds.find_packing(remaining, surviving_kinds)) is False:
            return False
        is_inconclusive |= result is True
        state = result if restricted and isinstance(result, ClusterState) else state
    is_sampled = kinds.survive.nodes and np.count_nonzero(counts) > MAX_KINDS
    return True if is_inconclusive or is_sampled or state is None else state


def _avoid_nodes(problem: PackingProblem, nodes: Sequence[int]) -> PackingProblem | None:
    """Return *problem* with no pod allowed on *nodes*, so that its packing is valid with or without them.

    Return None if a pod can only run on *nodes*.
    """
    is_surviving = ~np.isin(np.arange(len(problem.free)), nodes)
    groups = [group._replace(allowed=group.allowed & is_surviving) for group in problem.groups]
    return problem._replace(groups=groups) if not nodes or all(group.allowed.any() for group in groups) else None
