"""The gaps of played failures as basic events, and the gates of what is down by itself."""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping

from gxsim.dependencies.graph import Vertex
from gxsim.downtime.parts import Failure
from gxsim.downtime.recoveries import Gap, Place, Recovery
from gxsim.reliability.system import Effect, Formula


class Events:
    """The ``effects`` of parts, each once, and their events in ``formula`` by what they take down."""

    def __init__(self) -> None:
        self.formula = Formula()
        self.effects = dict[Effect, int]()
        self._down = defaultdict[Place | Vertex, list[int]](list)
        self._unmoved = defaultdict[Place, list[int]](list)

    def add(self, part: int, failure: Failure, recovery: Recovery, restores_s: Mapping[int, float]) -> None:
        """Add the *recovery* from the *failure* of *part*; *restores_s* is what the data of pods take on top."""
        for vertex, gaps in recovery.vertices.items():
            self._down[vertex] += (self.event(_effect(part, failure, gap, recovery.start_s)) for gap in gaps)
        for place, gaps in recovery.places.items():
            for gap in gaps:
                effect = _effect(part, failure, gap, recovery.start_s, restores_s.get(place.pod, 0.0))
                self._down[place].append(self.event(effect))
            if gaps[0].from_s == 0 and gaps[0].to_s < failure.duration_s and place.pod in recovery.moved:
                self._unmoved[place].append(self.event(Effect(part, after_repair_s=recovery.start_s)))

    def event(self, effect: Effect) -> int:
        """The gate of *effect*."""
        return self.formula.event(self.effects.setdefault(effect, len(self.effects)))

    def of_vertex(self, vertex: Vertex) -> int:
        """The gate of all that was seen to make *vertex* fail alone."""
        return self.formula.any_of(self._down.get(vertex, ()))

    def of_places(self, places: Iterable[Place], cannot_move: Callable[[int], int]) -> list[int]:
        """The gate of each of *places*; one that would be moved stays down while *cannot_move* of its pod holds."""
        formula, gates = self.formula, []
        for place in places:
            unmoved = self._unmoved.get(place)
            held = [formula.all_of([cannot_move(place.pod), formula.any_of(unmoved)])] if unmoved else []
            gates.append(formula.any_of([*self._down.get(place, ()), *held]))
        return gates


def _effect(part: int, failure: Failure, gap: Gap, start_s: float, restore_s: float = 0.0) -> Effect:
    """A gap that ended before the repair ends after the same time, or *start_s* after an earlier repair.

    One that outlasted the repair ends as long after any repair. One that began after it keeps its length, and its
    distance from the mean repair.
    """
    from_s, to_s = (time_s - failure.duration_s for time_s in gap)  # after the repair
    if to_s < 0:
        return Effect(part, gap.from_s, gap.to_s, start_s)
    if from_s < 0:
        return Effect(part, gap.from_s, math.inf, (start_s if to_s == math.inf else to_s) + restore_s)
    mean_s, to_s = failure.part.mean_repair_s, from_s + start_s if to_s == math.inf else to_s
    return Effect(part, mean_s + from_s, mean_s + to_s, mean_s - failure.part.repair_s[0] + to_s)
