"""Cut sets and importance of a subject that is too large to solve, but is down when any of some smaller gates is."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import combinations

from gxsim.reliability.cut_sets import CutSets, Members
from gxsim.reliability.exact import Exact, Importance, solve_each
from gxsim.reliability.part_states import states_of
from gxsim.reliability.system import Effect, System


@dataclass(frozen=True)
class Approximation:
    """The minimal cut sets of a subject, and what follows if no two of them are ever down at once.

    The sets are exact. The unavailability of each is the highest that it has for one of the smaller gates, which is
    too low where these are down at different times after the failure. *unavailability* is their sum.
    """

    unavailability: float
    cut_sets: CutSets
    importance: Mapping[int, Importance]


def approximate(system: System, subject: str, order: int = 3) -> Approximation | None:
    """The rare-event approximation of *subject*; None unless it is "any of" gates that can each be solved."""
    kind, count, inputs = system.formula.gates[system.subjects[subject]]
    if (kind, count) != ("at_least", 1):
        return None
    results = solve_each(replace(system, subjects={str(gate): gate for gate in inputs}), order).values()
    terms = [result for result in results if isinstance(result, Exact)]
    if len(terms) < len(inputs):
        return None
    order = min(term.cut_sets.order for term in terms)
    worst_term = _worst_terms(terms, order)
    shares = {parts: term.cut_sets.unavailability[parts] for parts, term in worst_term.items()}
    total = sum(shares.values())
    gains: dict[int, float] = defaultdict(float)
    faster: dict[int, float] = defaultdict(float)
    for parts, term in worst_term.items():
        for part in (part for part in parts if shares[parts] and term.importance[part].gain):
            gains[part] += shares[parts]
            faster[part] += shares[parts] * term.importance[part].gain_if_faster / term.importance[part].gain
    effects_of: dict[int, list[Effect]] = defaultdict(list)
    for effect in system.effects:
        effects_of[effect.part].append(effect)
    importance = {
        part: Importance(
            gain / states_of(system.parts[part], effects_of[part]).shares.out, gain / total, gain, faster[part]
        )
        for part, gain in sorted(gains.items())
    }
    return Approximation(total, CutSets(shares, order), importance)


def _worst_terms(terms: list[Exact], order: int) -> dict[Members, Exact]:
    """The cut sets of *terms* that have no other in them, each with the term that it takes down the longest."""
    worst: dict[Members, Exact] = {}
    for term in terms:
        for parts, share in term.cut_sets.unavailability.items():
            if len(parts) <= order and (parts not in worst or share > worst[parts].cut_sets.unavailability[parts]):
                worst[parts] = term
    return {
        parts: term
        for parts, term in worst.items()
        if not any(fewer in worst for size in range(len(parts)) for fewer in combinations(parts, size))
    }
