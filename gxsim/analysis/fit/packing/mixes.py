"""Find the cheapest node count per kind that satisfies all constraints collected so far."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.packing.groups import Floats, Ints
from gxsim.analysis.fit.packing.program import LinearProgram, Solution, Status

TOLERANCE = 1e-5  # in nodes
COST_TOLERANCE = 1e-7  # as a fraction of the most expensive node


class Cut(NamedTuple):
    """A linear inequality that every sufficient mix satisfies: ``weights @ counts >= minimum``."""

    weights: Floats
    minimum: float

    def is_violated_by(self, counts: Ints) -> bool:
        """Return True if the node *counts* per kind violate the inequality."""
        return bool(self.weights @ counts < self.minimum - TOLERANCE * self.weights.max(initial=0))


class MixSolver:
    """An integer program over node counts. Each kind has a cost, a size, a zone, and a minimum and maximum count.

    Among mixes of equal cost, the one with the smallest total size wins, then the one spread most evenly over zones.
    ``is_exact`` becomes False once the solver fails or hits its limit. ``cheapest`` is then no longer a lower bound.
    """

    def __init__(self, *, costs: Floats, min_counts: Ints, max_counts: Ints, sizes: Floats, zones: Sequence[str]):
        self.min_counts, self.max_counts, self.zones = min_counts, max_counts, np.array(zones)
        self._costs, self._sizes = costs / max(costs.max(), COST_TOLERANCE), sizes
        self._disjunctions: list[Sequence[Cut]] = []  # at least one cut of each must hold
        self.is_exact = True

    def require(self, cut: Cut, *, given: Ints | None = None) -> None:
        """Add the linear constraint *cut* on the number of nodes of each kind.

        With *given*, it applies only to mixes that have at least those node counts.
        """
        alternatives = [cut]
        if given is not None:
            kinds = np.flatnonzero(given > self.min_counts).tolist()
            alternatives += [Cut(-self._unit_vector(kind), 1.0 - given[kind]) for kind in kinds]
        self._disjunctions.append(alternatives)

    def exclude(self, mix: Ints) -> None:
        """Rule out the node counts *mix*, and all smaller counts that use the same kinds of node.

        Dropping a kind entirely stays allowed, as it may help a topology spread constraint.
        """
        larger = [Cut(self._unit_vector(kind), mix[kind] + 1.0) for kind in np.flatnonzero(mix < self.max_counts)]
        dropped = [Cut(-self._unit_vector(kind), 0.0) for kind in np.flatnonzero(mix * (self.min_counts == 0))]
        self._disjunctions.append([*larger, *dropped])

    def exclude_larger(self, mix: Ints) -> None:
        """Rule out every combination of nodes that has at least the count in *mix* of each node kind."""
        kinds = np.flatnonzero(mix > self.min_counts)
        self._disjunctions.append([Cut(-self._unit_vector(kind), 1.0 - mix[kind]) for kind in kinds])

    def cheapest(self) -> Ints | None:
        """Return the node counts of the cheapest remaining mix, or None if none was found."""
        solution = self._solve(self._costs, None)
        self.is_exact &= solution.status is not Status.INCONCLUSIVE
        if solution.values is None:
            return None
        mix = self._to_mix(solution.values)
        tie_break = self._solve(self._sizes, float(self._costs @ mix) + COST_TOLERANCE)
        return mix if tie_break.values is None else self._to_mix(tie_break.values)

    def _to_mix(self, values: Floats) -> Ints:
        """Extract the node count of each kind from the solver's variable *values*."""
        return np.rint(values[: len(self.max_counts)]).astype(np.int64)

    def _unit_vector(self, kind: int | np.integer) -> Floats:
        return (np.arange(len(self.max_counts)) == kind).astype(float)

    def _solve(self, costs: Floats, max_cost: float | None) -> Solution:
        """Minimise *costs* over the remaining mixes.

        With *max_cost*, cap the price and also prefer an even spread over zones.
        """
        program = LinearProgram()
        for kind, cost in enumerate(costs.tolist()):
            count = program.add_variable(int(self.max_counts[kind]), cost=cost)
            program.add_constraint([(count, 1)], lower=int(self.min_counts[kind]))
        for cuts in self._disjunctions:
            chosen = [program.add_variable(1) for _ in cuts]
            program.add_constraint([(indicator, 1) for indicator in chosen], lower=1)
            for indicator, (weights, minimum) in zip(chosen, cuts, strict=True):
                scale = np.abs(weights).max() or 1.0
                lowest = np.minimum(weights * self.min_counts, weights * self.max_counts).sum() / scale
                terms = [*enumerate((weights / scale).tolist()), (indicator, lowest - minimum / scale)]
                program.add_constraint(terms, lower=lowest - TOLERANCE / 2)
        if max_cost is not None:
            program.add_constraint(enumerate(self._costs.tolist()), upper=max_cost)
            fullest = program.add_variable(cost=0.01, integer=False)
            for zone in np.unique(self.zones):
                program.add_constraint([*enumerate((self.zones == zone).tolist()), (fullest, -1)], upper=0)
        return program.solve()
