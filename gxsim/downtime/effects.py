"""The gaps of played failures as basic events, and the gates of what is down by itself."""

import math
from collections import defaultdict
from collections.abc import Collection, Mapping

from gxsim.dependencies.graph import Vertex
from gxsim.downtime.parts import Failure
from gxsim.downtime.recoveries import Gap, Place, Recovery
from gxsim.reliability.system import Effect, Formula


class Events:
    """The ``effects`` of parts, each once, and their events in ``formula`` by what they take down.

    ``on`` has those that single failures were seen to have on a place or vertex.
    ``moving`` has for a place the parts after whose failure it answers elsewhere, ``waiting`` those for whose repair it
    waits. By part, ``away`` lasts until its pods could answer again, and ``moved_s`` until the last has moved.
    """

    def __init__(self) -> None:
        self.formula = Formula()
        self.effects = list[Effect]()
        self.moving, self.waiting = defaultdict[Place, list[int]](list), defaultdict[Place, list[int]](list)
        self.away, self.moved_s = dict[int, Effect](), defaultdict[int, float](float)
        self._gates, self._below = dict[Effect, int](), dict[int, dict[int, Effect]]()
        self.on = defaultdict[Place | Vertex, list[Effect]](list)

    def add(self, part: int, failure: Failure, recovery: Recovery, restores_s: Mapping[int, float]) -> None:
        """Add the *recovery* from the *failure* of *part*; *restores_s* is what the data of pods take on top."""
        self.away[part] = Effect(part, after_repair_s=recovery.start_s)
        for vertex, gaps in recovery.vertices.items():
            self.on[vertex] += (_effect(part, failure, gap, recovery.start_s) for gap in gaps)
        for place, gaps in recovery.places.items():
            restore_s = restores_s.get(place.pod, 0.0)
            self.on[place] += (_effect(part, failure, gap, recovery.start_s, restore_s) for gap in gaps)
            if gaps[0].from_s == 0 and gaps[0].to_s >= failure.duration_s:
                self.waiting[place].append(part)
            elif gaps[0].from_s == 0 and place.pod in recovery.moved:
                self.moving[place].append(part)
                self.moved_s[part] = max(self.moved_s[part], gaps[0].to_s)

    def event(self, effect: Effect) -> int:
        """The gate of *effect*."""
        if effect not in self._gates:
            self._gates[effect] = self.formula.event(len(self.effects))
            self.effects.append(effect)
        return self._gates[effect]

    def down(self, what: Place | Vertex, parts: Collection[int] | None = None) -> list[int]:
        """The gates of all that was seen to take *what* down alone, or of that which comes from *parts*."""
        return [self.event(effect) for effect in self.on.get(what, ()) if parts is None or effect.part in parts]

    def below(self, gate: int) -> Mapping[int, Effect]:
        """The effects that *gate* depends on, by their indices."""
        if gate not in self._below:
            self._below[gate] = {event: self.effects[event] for event in self.formula.events_of([gate])}
        return self._below[gate]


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
