"""Pack the movable pods again so that each failure is survived, and find the fewest existing nodes that hold them.

Any pod may move here, so the result is a proven bound on what a plan can save.
"""

from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, is_reschedulable
from gxsim.analysis.fit.packing.groups import Floats, Ints, PackingProblem, build_packing_problem
from gxsim.analysis.fit.packing.kinds import MAX_KINDS, MixChecker, is_pinned
from gxsim.analysis.fit.packing.mixes import MixSolver
from gxsim.analysis.fit.placer import recreate
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.kube.scheduler import place, trial_state
from gxsim.kube.state import PENDING, ClusterState
from gxsim.loader.case import Case
from gxsim.model.k8s.node import zone_of

MAX_PACKINGS = 4  # attempts on ever more nodes, starting with the cheapest mix
MAX_REFUTED_MIXES = 4  # node sets proven infeasible; each may tighten the bound
COST_ROUNDING = 1 + 1e-9  # relative tolerance for sums of costs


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
        failed_counts = enumerate(counts - surviving)
        failed_nodes = [*np.flatnonzero(node_kinds == kind)[:count].tolist() for kind, count in failed_counts]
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


class Packing(NamedTuple):
    """A ``state`` in which every pod passed the scheduler's filters on some node other than the ``removed`` ones."""

    state: ClusterState
    removed: list[int]


class ConsolidationSearch:
    """Searches for the most valuable set of nodes that a packing of the pods of *probe* can do without.

    *costs* has one entry for each of the first nodes of *probe*, and only *candidates* may be removed. ``removed``
    holds the best nodes to remove, and ``bound`` an upper bound on the savings. With *cordons*, removed nodes are
    cordoned instead of deleted.
    """

    def __init__(
        self,
        probe: PackingProblem,
        candidates: Collection[int],
        costs: Floats,
        survive: FailureTolerance,
        *,
        cordons: bool = False,
    ):
        self.probe, self.costs, self.cordons, removable = probe, costs, cordons, set(candidates)
        existing = np.flatnonzero(probe.state.node_exists[: len(costs)]).tolist()
        tags = [(costs[node], node in removable) for node in existing]
        self._nodes_by_kind = group_equivalent_nodes(probe, existing, tags)
        firsts = [nodes[0] for nodes in self._nodes_by_kind]
        self._total_counts = np.array([len(nodes) for nodes in self._nodes_by_kind])
        self._kinds = MixChecker(probe, firsts, survive)
        min_counts = self._total_counts * [node not in removable for node in firsts]
        sizes, zones = np.ones(len(firsts)), self._kinds.zones
        self._mixes = MixSolver(
            costs=costs[firsts], min_counts=min_counts, max_counts=self._total_counts, sizes=sizes, zones=zones
        )
        self._trivial_bound = float(costs[self._removed_nodes(min_counts)].sum())
        self._solve_cheapest(by_patterns=False)

    def checked_bound(self, saved: float) -> float:
        """Return an upper bound on the savings that is consistent with a plan that has actually *saved* this much.

        If the plan saves more than ``bound``, fall back to the cost of all removable nodes.
        """
        return self._trivial_bound if saved > self.bound * COST_ROUNDING else max(self.bound, saved)

    def find_packing(self, saved: float) -> Packing | None:
        """Return a placement of all pods whose freed nodes cost more than *saved*, or None if none is found.

        This may tighten ``bound``.
        """
        saved *= COST_ROUNDING
        for _ in range(MAX_REFUTED_MIXES):
            min_counts = None if self.bound <= saved else self._solve_cheapest(by_patterns=True)
            if min_counts is None or self._kinds.is_inconclusive:
                break
            for kept in islice(self._candidate_mixes(min_counts, saved), MAX_PACKINGS):
                if isinstance(state := self._try_packing(kept), ClusterState):
                    return Packing(state, self._removed_nodes(kept))
                # running pods may violate their constraints
                if state is False and (kept == min_counts).all() and not self.cordons:
                    self._mixes.exclude(min_counts)
                    break
            else:
                break
        return None

    def _solve_cheapest(self, *, by_patterns: bool) -> Ints | None:
        """Return the cheapest number of nodes to keep from each group of equivalent nodes, or None if none suffices.

        Update ``removed`` and the upper ``bound`` on savings to match. *by_patterns* also checks how pods fit on single
        nodes (column generation), instead of only the resource totals.
        """
        kept = self._kinds.cheapest(self._mixes, by_patterns=by_patterns)
        self.removed = [] if kept is None else self._removed_nodes(kept)
        # A program that even rules out keeping every node is stricter than the running cluster, so it bounds nothing.
        is_bound = kept is not None and self._mixes.is_exact
        self.bound = float(self.costs[self.removed].sum()) if is_bound else self._trivial_bound
        return kept

    def _removed_nodes(self, kept: Ints) -> list[int]:
        """Return the indices of the nodes to remove if the first ``kept[i]`` of each group of equivalent nodes stay."""
        return sorted([*nodes[count:] for nodes, count in zip(self._nodes_by_kind, kept.tolist(), strict=True)])

    def _candidate_mixes(self, min_counts: Ints, saved: float) -> Iterator[Ints]:
        """Yield ever larger counts of nodes to keep per kind, starting at *min_counts* and adding kinds in turn.

        Counts that save no more than *saved*, or that are unlikely to hold all pods, are skipped.
        """
        spare = self._total_counts - min_counts
        kinds = [kind for turn in range(spare.max()) for kind in np.flatnonzero(spare > turn).tolist()]
        for extra in extra_node_steps(int(min_counts.sum())):
            kept = min_counts + np.bincount(np.array(kinds[:extra], np.intp), minlength=len(min_counts))
            if self.costs[self._removed_nodes(kept)].sum() > saved and not self._kinds.is_unlikely_to_pack(kept):
                yield kept

    def _try_packing(self, kept: Ints) -> ClusterState | bool:
        """Try to pack all pods onto a subset of the nodes: ``kept[i]`` of the i-th group of equivalent nodes.

        Return the packed state on success, and False if no packing exists. True does not mean success: the search was
        inconclusive.
        """
        state, node_kinds = trial_state(self.probe.state), np.full(len(self.probe.free), -1)
        for kind, nodes in enumerate(self._nodes_by_kind):
            node_kinds[nodes[: kept[kind]]] = kind
        for pod in set(state.pending_pods()).difference(*(group.pods for group in self.probe.groups)):
            state.delete(pod)  # no node is planned for it
        problem, is_kept = self.probe._replace(state=state), node_kinds >= 0
        if self.cordons:
            groups = [group._replace(allowed=group.allowed & is_kept) for group in problem.groups]
            problem = problem._replace(groups=groups, free=problem.free * is_kept[:, None])
            return self._kinds.find_packing(problem, node_kinds)
        problem = remove_nodes_from_problem(problem, np.flatnonzero(~is_kept).tolist())
        return find_resilient_packing(problem, self._kinds, node_kinds)
