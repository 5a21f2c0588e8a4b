"""Turn the downtime seen in single-failure runs into the basic events of the fault tree."""

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise

import numpy as np

from gxsim.commands.failures.availability.components import PartFailure
from gxsim.commands.failures.availability.fault_tree.system import FailureEffect, Formula
from gxsim.commands.failures.availability.recoveries import DownInterval, ObservedRecovery, ReplicaSlot
from gxsim.simulation.dependencies.graph import Vertex

MAX_DISTINCT_OUTAGES = 4  # more outages than this, as in a crash loop, are merged into this many; a chosen limit
# Pods that start faster share one start time, because each distinct time adds a state to the part. A chosen limit.
SLOW_START_S = 120.0


class BasicEvents:
    """The distinct effects of part failures, and the basic event of each in ``formula``.

    *min_start_s* is the shortest possible startup time of each pod.

    Attributes:
        observed: The effects that single failures had on each replica or vertex.
        moving: For each replica, the parts after whose failure it is rescheduled.
        waiting: For each replica, the parts whose repair it waits for.
        part_down: For each part, the effect that lasts from its failure until its pods could serve again.
        moved_s: For each part, the time from its failure until the last of its rescheduled pods serves again.
    """

    def __init__(self, min_start_s: Mapping[int, float]):
        self.formula, self._min_start_s = Formula(), min_start_s
        self.effects = list[FailureEffect]()
        self.moving, self.waiting = defaultdict[ReplicaSlot, list[int]](list), defaultdict[ReplicaSlot, list[int]](list)
        self.part_down, self.moved_s = dict[int, FailureEffect](), defaultdict[int, float](float)
        self._gates, self._below = dict[FailureEffect, int](), dict[int, dict[int, FailureEffect]]()
        self.observed = defaultdict[ReplicaSlot | Vertex, list[FailureEffect]](list)

    def add(self, part: int, failure: PartFailure, recovery: ObservedRecovery, restores_s: Mapping[int, float]) -> None:
        """Record the downtime that one simulated *failure* caused as effects of the part with the index *part*.

        *recovery* holds the observed downtime. *restores_s* is the extra time that each pod needs to restore its data.
        """
        self.part_down[part] = FailureEffect(part, after_repair_s=recovery.start_s)
        for vertex, gaps in recovery.vertices.items():
            self.observed[vertex] += (
                _generalize_outage(part, failure, gap, recovery.start_s) for gap in _drop_recurrences(gaps, failure)
            )
            self.observed[vertex] += _merge_recurrences(part, failure, gaps)
        for replica, all_gaps in recovery.replicas.items():
            gaps = _drop_recurrences(all_gaps, failure)  # repeated outages are counted on the vertices
            restore_s, pod_start_s = restores_s.get(replica.pod, 0.0), self._min_start_s[replica.pod]
            is_unseen = gaps[-1].to_s == math.inf and pod_start_s >= SLOW_START_S  # the run never showed it starting
            start_s = max(recovery.start_s, pod_start_s) if is_unseen else recovery.start_s
            self.observed[replica] += (_generalize_outage(part, failure, gap, start_s, restore_s) for gap in gaps)
            if (
                pod_start_s >= SLOW_START_S
                and replica.pod in recovery.moved
                and gaps[0].to_s < failure.duration_s + pod_start_s
            ):
                # a repair does not shorten a startup that has begun
                self.observed[replica][-len(gaps)] = FailureEffect(part, *gaps[0], pod_start_s)
            if gaps[0].from_s == 0 and gaps[0].to_s >= failure.duration_s:
                self.waiting[replica].append(part)
            elif gaps[0].from_s == 0 and replica.pod in recovery.moved:
                self.moving[replica].append(part)
                self.moved_s[part] = max(self.moved_s[part], gaps[0].to_s)

    def prolong(self, vertex: Vertex, extra_s: float) -> None:
        """Extend each outage of *vertex* by *extra_s*, unless the repair ends it first."""
        if vertex in self.observed:
            self.observed[vertex] = [
                effect._replace(until_s=effect.until_s + round(extra_s)) for effect in self.observed[vertex]
            ]

    def event(self, effect: FailureEffect) -> int:
        """Return the gate that is true while *effect* holds, and register the effect if it is new."""
        if effect not in self._gates:
            self._gates[effect] = self.formula.event(len(self.effects))
            self.effects.append(effect)
        return self._gates[effect]

    def observed_gates(self, target: ReplicaSlot | Vertex, parts: Collection[int] | None = None) -> list[int]:
        """Return the gates of the observed effects on *target*, optionally only those caused by *parts*."""
        return [self.event(effect) for effect in self.observed.get(target, ()) if parts is None or effect.part in parts]

    def below(self, gate: int) -> Mapping[int, FailureEffect]:
        """Return the effects that *gate* depends on, by event index."""
        if gate not in self._below:
            self._below[gate] = {event: self.effects[event] for event in self.formula.events_below([gate])}
        return self._below[gate]


def _is_recurring(gaps: Sequence[DownInterval], failure: PartFailure) -> bool:
    """Return True if the down intervals *gaps* keep recurring until the repair of *failure*, as in a crash loop.

    This takes more than ``MAX_DISTINCT_OUTAGES`` outages. Three are enough if a real repair can take longer than the
    simulated one.
    """
    begins_s = [gap.from_s for gap in gaps if gap.from_s < failure.duration_s]
    threshold = MAX_DISTINCT_OUTAGES if failure.duration_s >= failure.part.repair_s[1] else 2
    return len(begins_s) > threshold and failure.duration_s - begins_s[-1] < 2 * float(np.diff(begins_s).max())


def _drop_recurrences(gaps: Sequence[DownInterval], failure: PartFailure) -> Sequence[DownInterval]:
    """Remove the repeats from an outage that recurs until the repair, as in a crash loop.

    *gaps* are the down intervals of one replica or dependency graph vertex in the simulated *failure*. If they recur,
    return the first interval and all downtime after the repair; otherwise return *gaps* unchanged.
    ``_merge_recurrences`` accounts for the removed downtime.
    """
    if not _is_recurring(gaps, failure):
        return gaps
    repair_s = failure.duration_s
    return [gaps[0], *(DownInterval(max(gap.from_s, repair_s), gap.to_s) for gap in gaps if gap.to_s > repair_s)]


def _merge_recurrences(part: int, failure: PartFailure, gaps: Sequence[DownInterval]) -> Iterator[FailureEffect]:
    """Summarize the repeats of a crash-loop-like outage as a few effects with the same total downtime.

    *gaps* are the down intervals in the simulated *failure* of the part with the index *part*. The first outage is not
    included, and nothing is yielded unless the outages recur. From the end of the simulated failure until the longest
    repair, outages are assumed to continue at the rate of the second half of the run.
    """
    if not _is_recurring(gaps, failure):
        return
    simulated_s, (min_repair_s, max_repair_s) = failure.duration_s, failure.part.repair_s
    begins_s = [gap.from_s for gap in gaps if gap.from_s < simulated_s]

    def observed_down_s(from_s: float, to_s: float) -> float:
        return float(np.diff(np.clip(gaps, min(from_s, simulated_s), min(to_s, simulated_s))).sum())

    half_way_s = begins_s[len(begins_s) // 2]
    share = observed_down_s(half_way_s, begins_s[-1]) / (begins_s[-1] - half_way_s)
    for from_s, to_s in pairwise(
        np.append(0.0, np.linspace(min_repair_s, max_repair_s, MAX_DISTINCT_OUTAGES)).clip(begins_s[1]).tolist()
    ):
        if down_s := observed_down_s(from_s, to_s) + share * max(to_s - max(from_s, simulated_s), 0.0):
            yield FailureEffect(part, round((from_s + to_s - down_s) / 2), round((from_s + to_s + down_s) / 2))


def _generalize_outage(
    part: int, failure: PartFailure, gap: DownInterval, start_s: float, restore_s: float = 0.0
) -> FailureEffect:
    """Convert the simulated outage *gap* to an effect of the part with the index *part*, valid for any repair time.

    *start_s* is the time that a pod needs to serve again after the repair, and *restore_s* the time to restore its
    data. An outage that ended before the simulated repair of *failure* keeps its end, or ends *start_s* after an
    earlier repair. One that outlasted the repair ends equally long after any repair, plus *restore_s*. One that began
    after the repair keeps its length and its distance from the longest repair, so that it never overlaps an outage that
    it followed.
    """
    from_s, to_s = (time_s - failure.duration_s for time_s in gap)  # relative to the repair
    if to_s < 0:
        return FailureEffect(part, gap.from_s, gap.to_s, start_s)
    if from_s < 0:
        return FailureEffect(part, gap.from_s, math.inf, (start_s if to_s == math.inf else to_s) + restore_s)
    if to_s == math.inf:
        to_s = from_s + start_s
    min_repair_s, max_repair_s = failure.part.repair_s
    return FailureEffect(part, max_repair_s + from_s, max_repair_s + to_s, max_repair_s - min_repair_s + to_s)
