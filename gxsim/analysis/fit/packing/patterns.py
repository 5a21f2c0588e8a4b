"""Check whether nodes of a few kinds can hold pods of a few sizes, using patterns: ways to fill a single node.

The method is the column generation of Gilmore and Gomory, "A Linear Programming Approach to the Cutting-Stock Problem"
(1961). It models requests and the kinds on which a pod is allowed, but no constraints between pods.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.packing.groups import Floats, Ints
from gxsim.analysis.fit.packing.mixes import TOLERANCE, Cut
from gxsim.analysis.fit.packing.program import LinearProgram

MAX_ROUNDS, MAX_EXACT_ROUNDS = 300, 12  # rounds of column generation, and those with exact pricing
MAX_SETS = 32  # subsets of kinds for which resource totals are compared
GREEDY_STARTS = 4  # different first pods from which a greedy pattern is built


class Pattern(NamedTuple):
    """One way to fill a node of a ``kind``: the number of ``pods`` of each size."""

    kind: int
    pods: Ints


class PatternSolver:
    """Column generation for one set of pod sizes and node kinds.

    *requests* has shape (sizes, resources), *allowed* (sizes, kinds) and *free* (kinds, resources).
    """

    def __init__(self, requests: Ints, allowed: NDArray[np.bool_], free: Ints):
        self.requests, self.allowed, self.free = requests, allowed, free
        copies = np.where(requests[:, None] > 0, free[None] // np.maximum(requests, 1)[:, None], np.iinfo(np.int32).max)
        self._max_per_node = copies.min(axis=2) * allowed  # shape (sizes, kinds)
        self._known: list[Pattern] = []

    def resource_cuts(self, demand: Ints) -> Iterator[Cut]:
        """Yield cuts that require enough of each resource for *demand*, the number of pods of each size.

        There are cuts for all kinds together, for each subset of kinds to which some pods are confined, and for each
        size.
        """
        sets = [np.ones(len(self.free), bool), *np.unique(self.allowed[demand > 0], axis=0)[:MAX_SETS]]
        for kinds in sets:
            confined = ~(self.allowed & ~kinds).any(axis=1)
            takes_any = (self.allowed[confined & (demand > 0)]).any(axis=0)
            for resource, total in enumerate((demand * confined) @ self.requests.astype(float)):
                if total:
                    yield Cut((self.free[:, resource] * takes_any).astype(float), total)
        for size in np.flatnonzero(demand):
            yield Cut(np.minimum(self._max_per_node[size], demand[size]).astype(float), float(demand[size]))

    def cover(self, demand: Ints, counts: Ints) -> Cut | list[tuple[Pattern, float]]:
        """Solve the linear relaxation of packing *demand* (pods per size) onto *counts* (nodes per kind).

        Return a violated cut if the nodes are proven too few. Otherwise return the patterns that cover as much of the
        demand as possible, each with its fractional number of uses.
        """
        program, sizes = LinearProgram(), len(demand)
        for _ in demand:
            program.add_constraint((), lower=0)
        for count in counts.tolist():
            program.add_constraint((), upper=count)
        program.add_variable(1, cost=-float(counts.sum()), integer=False, rows=enumerate((-demand).tolist()))
        used, new, exact_rounds = list[Pattern](), [*self._single_size_patterns(demand), *self._known], 0
        for _ in range(MAX_ROUNDS):
            for kind, pods in new:
                program.add_variable(integer=False, rows=[*enumerate(pods.tolist()), (sizes + kind, 1)])
            used += new
            solution = program.solve()
            if solution.values is None:
                return []
            if solution.values[0] > 1 - 1e-9:
                break
            values, worth = np.maximum(solution.duals[:sizes], 0), -solution.duals[sizes:] + TOLERANCE
            greedy = (*self._greedy_patterns(kind, values, demand) for kind in np.flatnonzero(counts).tolist())
            if not (new := [pattern for pattern in greedy if pattern.pods @ values > worth[pattern.kind]]):
                best = [self._solve_knapsack(kind, values, demand) for kind in range(len(counts))]
                cut = Cut(np.array([bound for _, bound in best]), float(values @ demand))
                if cut.is_violated_by(counts):
                    return cut
                exact = [pattern for pattern, _ in best if counts[pattern.kind]]
                new = [pattern for pattern in exact if pattern.pods @ values > worth[pattern.kind]]
                if not new or (exact_rounds := exact_rounds + 1) > MAX_EXACT_ROUNDS:
                    break
            self._known += new
        assert solution.values is not None
        cover = zip(used, solution.values[1:].tolist(), strict=True)
        return [(pattern, uses) for pattern, uses in cover if uses > 1e-9]

    def fill_nodes(self, cover: Sequence[tuple[Pattern, float]], demand: Ints, kinds: Ints) -> Ints:
        """Round *cover* to pod counts with shape (sizes, nodes), for nodes of the given *kinds*.

        Some *demand* may not fit.

        Each pattern is used a whole number of times. Remaining pods go to the fullest node that has capacity.
        """
        pods, is_empty = np.zeros((len(demand), len(kinds)), np.int64), np.ones(len(kinds), bool)
        for pattern, uses in cover:
            nodes = np.flatnonzero(is_empty & (kinds == pattern.kind))[: int(uses + 1e-6)]
            pods[:, nodes], is_empty[nodes] = pattern.pods[:, None], False
        pods = np.diff(np.minimum(pods.cumsum(axis=1), demand[:, None]), axis=1, prepend=0)
        spare, capacity = self.free[kinds] - pods.T @ self.requests, np.maximum(self.free[kinds], 1)
        largest_first = np.argsort(-(self.requests / capacity.sum(axis=0)).sum(axis=1), kind="stable")
        for size in largest_first.tolist():
            for _ in range(demand[size] - pods[size].sum()):
                after = spare - self.requests[size]
                if not (fits := (after >= 0).all(axis=1) & self.allowed[size, kinds]).any():
                    break
                node = np.where(fits, ((after / capacity) ** 2).sum(axis=1), np.inf).argmin()
                pods[size, node], spare[node] = pods[size, node] + 1, after[node]
        return pods

    def _single_size_patterns(self, demand: Ints) -> Iterator[Pattern]:
        """Yield, for each node kind and pod size that fits it, the way to fill one node with only that size.

        *demand* is the number of pods of each size, which also limits the pods on the node.
        """
        for size, kind in np.argwhere(self._max_per_node * demand[:, None]).tolist():
            yield Pattern(kind, (np.arange(len(demand)) == size) * min(self._max_per_node[size, kind], demand[size]))

    def _greedy_patterns(self, kind: int, values: Floats, demand: Ints) -> Iterator[Pattern]:
        """Yield greedy patterns for *kind*, given the dual *values* of the sizes.

        Each step adds the pod with the highest value relative to its share of the remaining capacity.
        """
        sizes = np.flatnonzero((values > 0) & (self._max_per_node[:, kind] > 0))
        requests, values = self.requests[sizes], values[sizes]

        def gains(left: Ints, pods: Ints) -> Floats:
            fits = (requests <= left).all(axis=1) & (pods < demand[sizes])
            return np.asarray(fits * values / (requests @ (1 / np.maximum(left, 1)) + 1e-12), float)

        for first in np.argsort(-gains(self.free[kind], np.zeros(len(sizes), np.int64)), kind="stable")[:GREEDY_STARTS]:
            spare, pods, size = self.free[kind].copy(), np.zeros(len(sizes), np.int64), int(first)
            while size >= 0:
                spare -= requests[size]
                pods[size] += 1
                size = int(gain.argmax()) if (gain := gains(spare, pods)).any() else -1
            yield Pattern(kind, np.bincount(sizes, pods, len(demand)).astype(np.int64))

    def _solve_knapsack(self, kind: int, values: Floats, demand: Ints) -> tuple[Pattern, float]:
        """Solve the knapsack problem for *kind* with the dual *values*.

        Return the best pattern found and an upper bound on its value.
        """
        max_pods, program = np.minimum(self._max_per_node[:, kind], demand) * (values > 0), LinearProgram()
        if not max_pods.any():
            return Pattern(kind, max_pods), 0.0
        for size, value in enumerate(values.tolist()):
            program.add_variable(int(max_pods[size]), cost=-value)
        for resource in np.flatnonzero(max_pods @ self.requests > self.free[kind]):
            shares = self.requests[:, resource] * (max_pods > 0) / self.free[kind, resource]
            program.add_constraint(enumerate(shares.tolist()), upper=1)
        solution = program.solve(200)
        ceiling = float(values @ max_pods)  # valid even if the solver fails
        if solution.values is None:
            return Pattern(kind, np.zeros_like(max_pods)), ceiling
        return Pattern(kind, np.rint(solution.values).astype(np.int64)), min(ceiling, -solution.bound)
