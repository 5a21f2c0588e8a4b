"""Approximate cut sets and importance for a subject that is too large to solve, but is an OR of smaller gates."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import combinations

from gxsim.commands.failures.availability.fault_tree.bounds import UnionEstimator
from gxsim.commands.failures.availability.fault_tree.cut_sets import CutSets, Members
from gxsim.commands.failures.availability.fault_tree.exact import ExactSolution, PartImportance, solve_each
from gxsim.commands.failures.availability.fault_tree.system import FaultTree


class RareEventApproximation:
    """The minimal cut sets of an OR of the solved *terms*, and the results if no two sets ever overlap in time.

    The sets are exact. Each gets the highest unavailability that it has for any of the terms, which is too low if these
    are down at different times after the failure. The true unavailability is guaranteed to lie within ``bounds``, and
    ``any_of`` estimates it. Neither needs the cut sets, which are therefore found only on first access.
    """

    def __init__(self, terms: Sequence[ExactSolution]):
        self._terms = terms
        self.any_of = UnionEstimator([term.diagram for term in terms])

    @property
    def bounds(self) -> tuple[float, float]:
        return self.any_of.bounds

    @cached_property
    def unavailability(self) -> float:
        """The sum over the cut sets."""
        return sum(self.cut_sets.unavailability.values())

    @cached_property
    def cut_sets(self) -> CutSets:
        shares = {parts: term.cut_sets.unavailability[parts] for parts, term in self._worst_terms.items()}
        return CutSets(shares, self._order)

    @cached_property
    def importance(self) -> Mapping[int, PartImportance]:
        gains, gains_if_faster = defaultdict[int, float](float), defaultdict[int, float](float)
        for parts, term in self._worst_terms.items():
            share = self.cut_sets.unavailability[parts]
            for part in (part for part in parts if share and term.importance[part].gain):
                gains[part] += share
                gains_if_faster[part] += share * term.importance[part].gain_if_faster / term.importance[part].gain
        out = {layer.part: layer.states.shares.out for term in self._terms for layer in term.diagram.layers}
        return {
            part: PartImportance(min(gain / out[part], 1.0), gain / self.unavailability, gain, gains_if_faster[part])
            for part, gain in sorted(gains.items())
        }

    @cached_property
    def _order(self) -> int:
        return min(term.cut_sets.order for term in self._terms)

    @cached_property
    def _worst_terms(self) -> dict[Members, ExactSolution]:
        return _find_worst_terms(self._terms, self._order)


def approximate(
    system: FaultTree, subject: str, order: int = 3, *, solved: dict[int, ExactSolution | None] | None = None
) -> RareEventApproximation | None:
    """Approximate the unavailability of *subject* as the sum over its minimal cut sets of up to *order* parts.

    This is the rare-event approximation, which assumes that cut sets never overlap in time. Return None unless the
    subject is an OR of gates that can be solved exactly. *solved* caches the results by gate, with None for oversized
    gates. It is updated in place.
    """
    terms = _solve_or_terms(system, system.subjects[subject], order=order, solved={} if solved is None else solved)
    return RareEventApproximation(terms) if terms else None


def _solve_or_terms(
    system: FaultTree, top: int, *, order: int, solved: dict[int, ExactSolution | None]
) -> list[ExactSolution]:
    """Return the exact solutions of the inputs of the OR gate *top*, replacing oversized inputs by their own inputs.

    Return an empty list if *top* or an oversized input is not an OR. Cut sets have up to *order* parts. *solved* caches
    the results by gate, with None for oversized gates, and is updated in place.
    """
    gates, terms, too_large = system.formula.gates, dict[int, ExactSolution](), [top]
    while too_large:
        if any(gates[gate][:2] != ("at_least", 1) for gate in too_large):
            return []
        inputs = sorted({child for gate in too_large for child in gates[gate].inputs})
        new = {str(gate): gate for gate in inputs if gate not in solved}
        results = solve_each(replace(system, subjects=new), order)
        solved |= {gate: results.get(name) for name, gate in new.items()}
        terms |= {gate: term for gate in inputs if (term := solved[gate])}
        too_large = [gate for gate in inputs if gate not in terms]
    return list(terms.values())


def _find_worst_terms(terms: Sequence[ExactSolution], order: int) -> dict[Members, ExactSolution]:
    """Map each minimal cut set of up to *order* parts to the one of *terms* in which it causes most downtime.

    *terms* are the solved inputs of an OR gate. A cut set that contains a smaller one of any term is dropped.
    """
    worst: dict[Members, ExactSolution] = {}
    for term in terms:
        for parts, share in term.cut_sets.unavailability.items():
            if len(parts) <= order and (parts not in worst or share > worst[parts].cut_sets.unavailability[parts]):
                worst[parts] = term
    return {
        parts: term
        for parts, term in worst.items()
        if not any(subset in worst for size in range(len(parts)) for subset in combinations(parts, size))
    }
