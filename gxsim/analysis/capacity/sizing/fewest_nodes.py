"""Find the fewest or cheapest existing nodes that hold all pods if any pod may move, with a proven bound."""

from collections.abc import Collection, Iterator
from itertools import islice
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.sizing.repacking import (
    MAX_PACKINGS,
    extra_node_steps,
    find_resilient_packing,
    group_equivalent_nodes,
    remove_nodes_from_problem,
)
from gxsim.analysis.fit.packing.groups import Floats, Ints, PackingProblem
from gxsim.analysis.fit.packing.kinds import MixChecker
from gxsim.analysis.fit.packing.mixes import MixSolver
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import ClusterState

MAX_REFUTED_MIXES = 4  # node sets proven infeasible; each may tighten the bound
COST_ROUNDING = 1 + 1e-9  # relative tolerance for sums of costs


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
        self._nodes_by_kind = group_equivalent_nodes(
            probe, existing, [(costs[node], node in removable) for node in existing]
        )
        firsts, self._total_counts = (
            [nodes[0] for nodes in self._nodes_by_kind],
            np.array([len(nodes) for nodes in self._nodes_by_kind]),
        )
        self._kinds, min_counts = (
            MixChecker(probe, firsts, survive),
            self._total_counts * [node not in removable for node in firsts],
        )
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
            if (
                self.bound <= saved
                or (min_counts := self._solve_cheapest(by_patterns=True)) is None
                or self._kinds.is_inconclusive
            ):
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
        return sorted(
            node for nodes, count in zip(self._nodes_by_kind, kept.tolist(), strict=True) for node in nodes[count:]
        )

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
            return self._kinds.find_packing(
                problem._replace(groups=groups, free=problem.free * is_kept[:, None]), node_kinds
            )
        return find_resilient_packing(
            remove_nodes_from_problem(problem, np.flatnonzero(~is_kept).tolist()), self._kinds, node_kinds
        )
