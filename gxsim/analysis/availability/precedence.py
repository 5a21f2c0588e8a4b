"""Approximate the order of two overlapping failures, in a formula that only knows what is down at one moment.

An obstacle blocks a replica if it began before the replica was rescheduled, or before its node was repaired. The true
age of the obstacle is replaced by a fixed time that gives the same mean over all ways in which the two can overlap.
"""

from collections.abc import Callable, Sequence
from functools import cache

import numpy as np

from gxsim.analysis.availability.effects import Events
from gxsim.analysis.availability.fault_tree.system import FALSE, Effect, Part
from gxsim.analysis.availability.rates import CONTROL_PLANE, DISK, LINK, NODE, ZONE

Repair = tuple[float, float]
# Repair times within this factor share one class, because each class adds a state to every node. A chosen limit.
ALIKE = 2.5
LEAST_WAIT = 0.05  # shorter waits, as a fraction of the repair time, are ignored; a chosen limit
STEPS = 4096  # for numerical integration over a repair time


class Precedence:
    """Builds gates that are true for only one order of two overlapping failures."""

    def __init__(self, events: Events, parts: Sequence[Part]):
        self.events, self.parts = events, parts
        self._repairs = list[Repair]()
        repair_by_kind = {part.kind: part.repair_s for part in parts}
        for repair_s in (
            repair_by_kind[kind] for kind in (NODE, LINK, CONTROL_PLANE, ZONE, DISK) if kind in repair_by_kind
        ):
            if all(_factor(mean_age_s(repair_s), mean_age_s(other)) > ALIKE for other in self._repairs):
                self._repairs.append(repair_s)
        self._repairs.sort(key=mean_age_s, reverse=True)
        self._lasting = dict[tuple[int, int | None], dict[int, Repair]]()

    def before_move(self, obstacle: int, part: int) -> int:
        """Return the gate that is true while *part* is down and the gate *obstacle* has held since before its pods
        moved.
        """
        return self._with(obstacle, part, lambda repair_s: self._early(part, repair_s))

    def before_repair(self, obstacle: int, part: int) -> int:
        """Return the gate that is true while the gate *obstacle* has held since before the repair of *part*."""

        def waiting(repair_s: Repair) -> Effect | None:
            wait_s = round(min(mean_age_s(repair_s), self.parts[part].mtbf_s / 2))
            is_long = wait_s > LEAST_WAIT * self.parts[part].mean_repair_s
            return Effect(part, after_repair_s=wait_s, is_aftermath=True) if is_long else None

        return self._with(obstacle, part, waiting)

    def in_turn(self, first: int, second: int) -> int:
        """Return the gate that is true while both parts are down and *first* failed first.

        It excludes the reverse order.
        """
        events, (lower, higher) = self.events, sorted((first, second))
        early = self._early(lower, self._nearest(mean_age_s(self.parts[higher].repair_s)))
        lower_down = early if lower == second else events.away[lower]._replace(from_s=early.until_s)
        moved = events.away[higher]._replace(from_s=events.moved_s[higher])
        return events.formula.all_of(map(events.event, (lower_down, moved)))

    def _early(self, part: int, other_repair_s: Repair) -> Effect:
        """Return the effect for the early part of the failure of *part*, while an obstacle is likely to predate the
        move.
        """
        until_s = _held_until_s(self.parts[part].repair_s, other_repair_s, self.events.moved_s[part])
        return self.events.away[part]._replace(until_s=until_s)

    def _with(self, obstacle: int, part: int, effect_for: Callable[[Repair], Effect | None]) -> int:
        """Return the gate that is true while *obstacle* coincides with the effect that *effect_for* gives for its
        repair class.
        """
        formula = self.events.formula
        return formula.any_of(
            formula.all_of([gate, self.events.event(effect)])
            for gate, repair_s in self._by_length(obstacle, part).items()
            if gate != FALSE and (effect := effect_for(repair_s))
        )

    def _by_length(self, obstacle: int, part: int) -> dict[int, Repair]:
        """Split *obstacle* by repair class, and map each resulting gate to its class.

        Each gate keeps only the effects of *part* and those that last at least as long as the class.
        """
        effects = self.events.below(obstacle)
        key = obstacle, part if any(effect.part == part for effect in effects.values()) else None
        if key not in self._lasting:
            ranks = {event: self._rank(effect) for event, effect in effects.items() if effect.part != part}
            gates = self._lasting[key] = {}
            for rank, repair_s in enumerate(self._repairs):
                shorter = {event for event in ranks if ranks[event] > rank}
                gates.setdefault(self.events.formula.without(obstacle, shorter), repair_s)
        return self._lasting[key]

    def _rank(self, effect: Effect) -> int:
        """Return the index of the repair class that best matches the duration of *effect*. Class 0 is the longest."""
        age_s = min(mean_age_s(self.parts[effect.part].repair_s), (effect.until_s - effect.from_s) / 2)
        return self._repairs.index(self._nearest(age_s))

    def _nearest(self, age_s: float) -> Repair:
        return min(self._repairs, key=lambda repair_s: _factor(age_s, mean_age_s(repair_s)))


def mean_age_s(repair_s: Repair) -> float:
    """Return the mean time since the failure of a part that is found down: E[R²] / 2 E[R] for a uniform repair R."""
    low_s, high_s = repair_s
    return (low_s**2 + low_s * high_s + high_s**2) / (3 * (low_s + high_s)) if high_s else 0.0


def _factor(first_s: float, second_s: float) -> float:
    """Return the ratio of the longer time to the shorter one, treating times below one second as one second."""
    return max(first_s, second_s, 1.0) / max(min(first_s, second_s), 1.0)


@cache
def _held_until_s(repair_s: Repair, other_repair_s: Repair, moved_s: float) -> float:
    """Find the T for which min(repair, T) has the same mean as min(repair, *moved_s* + age of the other failure)."""
    ages_s, others_s = (np.linspace(0, max(high_s, 1.0), STEPS) for _, high_s in (repair_s, other_repair_s))
    down, other_down = (
        np.interp(times_s, (low_s, high_s + 1e-3), (1.0, 0.0))
        for times_s, (low_s, high_s) in ((ages_s, repair_s), (others_s, other_repair_s))
    )
    older = 1 - np.interp(ages_s - moved_s, others_s, np.cumsum(other_down) / other_down.sum(), left=0.0)
    return float(round(np.interp((down * older).sum(), np.cumsum(down), ages_s)))
