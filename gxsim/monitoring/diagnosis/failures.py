"""Group the faults of a run into failures by start time, and find what each affects."""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.spec.fault import FaultEffect
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.util.units import listed

MAX_NAMED = 2
MAX_REPEAT_GAP_S = 900.0  # Assumed. A fault that recurs within this time after its end belongs to the same failure.
NOUNS = {"scale": "scaling"}  # For actions whose name is not a noun.


class ObservedFailure(NamedTuple):
    """The faults that start at the same time, with their repeats. *to_s* is infinite if one never ends.

    *services* are the Services that go down before the next failure. *subjects* holds the names, without namespace, of
    those and of the affected nodes, pods and workloads. From *over_s* on none of its faults is active; a fault that
    deletes pods is over at once.
    """

    name: str
    from_s: float
    to_s: float
    services: tuple[str, ...] = ()
    subjects: frozenset[str] = frozenset()
    over_s: float = math.inf


def find_failures(run: MonitoredRun) -> list[ObservedFailure]:
    """Return the failures of *run* in chronological order."""
    events = run.timeline.fault_events
    ends_s = defaultdict[tuple[str, str], list[float]](list)
    for event in (event for event in events if not event.begins):
        for target in event.targets or ("",):
            ends_s[event.fault, target].append(event.time_s)

    lost_volumes = [
        volume
        for volume in run.state.records.get_or_create(LostDisks).volumes.values()
        if volume.claim and not volume.starts_empty
    ]

    def end_s(event: FaultEvent) -> float:
        """Return when the fault *event* ends. One that erases volumes lasts until their PVCs are recreated."""
        target_ends_s = (ends_s[event.fault, target] for target in event.targets or ("",))
        over_s = max(
            min(times_s[bisect_right(times_s, event.time_s) :][:1], default=math.inf) for times_s in target_ends_s
        )
        erased = (
            volume
            for volume in lost_volumes
            if volume.lost_s == event.time_s and run.state.nodes[volume.node].name in event.targets
        )
        return max([over_s, *(volume.replaced_s for volume in erased)])

    groups = _group_events((event for event in events if event.begins), end_s)
    begins_s = [group[0].time_s for group in groups]
    failing, pods = _failing_services(run, begins_s), _pods_by_key(run)
    return [
        ObservedFailure(
            name=_describe_failure(run, group, pods),
            from_s=group[0].time_s,
            to_s=max(end_s(event) for event in group if event.time_s == group[-1].time_s),
            services=tuple(sorted(failing[position])),
            subjects=frozenset(
                name.rpartition("/")[2] for name in (*_affected_names(run, group, pods), *failing[position])
            ),
            over_s=max(event.time_s if event.effect is FaultEffect.DELETES_PODS else end_s(event) for event in group),
        )
        for position, group in enumerate(groups)
    ]


def _group_events(beginnings: Iterable[FaultEvent], end_s: Callable[[FaultEvent], float]) -> list[list[FaultEvent]]:
    """Group fault *beginnings* into failures: simultaneous ones, and repeats of the same faults soon after."""
    failures, last = list[list[FaultEvent]](), dict[frozenset[str], list[FaultEvent]]()
    for time_s, simultaneous in groupby(beginnings, lambda event: event.time_s):
        events = list(simultaneous)
        faults = frozenset(event.fault for event in events)
        if earlier := last.get(faults):
            ended_s = end_s(earlier[-1])
            gap_s = time_s - (ended_s if math.isfinite(ended_s) else earlier[-1].time_s)
            if gap_s <= MAX_REPEAT_GAP_S:
                earlier += events
                continue
        failures.append(events)
        last[faults] = events
    return failures


def _pods_by_key(run: MonitoredRun) -> dict[str, int]:
    return {run.state.pod_key(pod): pod for pod in range(len(run.state.pod_names))}


def _failing_services(run: MonitoredRun, begins_s: Sequence[float]) -> defaultdict[int, set[str]]:
    """Map the index of each start time in *begins_s* to the Services that go down before the next one."""
    failing = defaultdict[int, set[str]](set)
    for vertex in run.health.graph.vertices_by_kind(SERVICE) if begins_s else ():
        for interval in run.health.intervals(vertex, begins_s[0]):
            if interval.state == FAILS:
                failing[bisect_right(begins_s, interval.from_s) - 1].add(vertex.key)
    return failing


def _describe_failure(run: MonitoredRun, events: Sequence[FaultEvent], pods: dict[str, int]) -> str:
    """Describe a failure, such as ``node-stop of worker-2``. Pods are named by their workload."""
    by_action = defaultdict[str, dict[str, None]](dict)
    for event in events:
        names = (pod_workload_key(run.state, pods[name]) if name in pods else name for name in event.targets)
        by_action[NOUNS.get(event.action, event.action)].update(
            dict.fromkeys([event.domain] if event.domain else names)
        )
    named = [
        f"{action} of {listed([*names], MAX_NAMED + 1)}" if names else action for action, names in by_action.items()
    ]
    return listed(named, MAX_NAMED + 1)


def _affected_names(run: MonitoredRun, events: Sequence[FaultEvent], pods: dict[str, int]) -> Iterator[str]:
    """Yield the targets of *events*, the pods on targeted nodes, and the workloads of all those pods."""
    state, targets = run.state, [name for event in events for name in event.targets]
    rows = [pods[name] for name in targets if name in pods]
    if nodes := [state.node_index[name] for name in targets if name in state.node_index]:
        rows += np.flatnonzero(np.isin(run.timeline.at("pod_node", events[0].time_s), nodes)).tolist()
    yield from targets
    for pod in rows:
        yield from (state.pod_names[pod], pod_workload_key(state, pod))
