"""Group the faults of a run into failures, and attribute each alert to the failure that is its root cause.

The last fault before an alert is often not its cause, and an expectation could pass by that mistake. An alert therefore
belongs to the failure without which it does not fire, as shown by replaying the run without the later faults. Where no
replay is available, the cause is guessed from the alert's labels and timing.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import pod_workload_key, pod_workload_kind
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.prometheus.labels import Labels
from gxsim.model.spec.fault import FaultEffect
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.diagnosis.known_metrics import rule_expressions
from gxsim.monitoring.diagnosis.not_firing import first_pending_s
from gxsim.monitoring.diagnosis.observation import Firing, MonitoringObservation
from gxsim.monitoring.rules.dependencies import reach_ms
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

# Labels that differ for a replacement pod, from its target, cAdvisor and kube-state-metrics.
POD_SPECIFIC_LABELS = frozenset({"instance", "uid", "id", "name", "node", "container_id", "pod_ip", "host_ip"})
POD_LABELS = ("pod", "exported_pod", "kubernetes_pod_name")
SAME_TIME_S = 120.0  # Assumed. The phases of scrapes and evaluations can shift an alert by this much.
RECOVERY_S = 900.0  # Assumed: 5m each for eviction from a failed node, the longest back-off and the lookback.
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


class FiringIndex:
    """An index of the *firings* of a reference run, such as the baseline or a replay."""

    def __init__(self, run: MonitoredRun, firings: Iterable[Firing]):
        self._firings = group_by(firings, lambda firing: (firing.rule, _workload_labels(run, firing.labels)))

    def has(self, run: MonitoredRun, firing: Firing, *, later_s: float = 0.0, is_exact: bool = False) -> bool:
        """Return True if the alert *firing* of *run* also fires here at that time, or up to *later_s* after it.

        Unless *is_exact* is set, the same alert for another pod of the workload counts too.
        """
        candidates = self._firings.get((firing.rule, _workload_labels(run, firing.labels)), ())
        same = (other for other in candidates if not is_exact or other.labels == firing.labels)
        return any(other.firing_s - later_s <= firing.firing_s < other.ended_s for other in same)


class Replay(NamedTuple):
    """The result of a run with fewer faults: the names of its *failures* by start time, and what *fired*."""

    failures: Mapping[float, str]
    fired: FiringIndex


class UnconfirmedCause(NamedTuple):
    """Marks an attribution that no replay confirms. *others* are the other failures that may be the cause.

    It is empty if all others ended RECOVERY_S before the earliest time that the rule reads.
    """

    others: tuple[ObservedFailure, ...]


def attribute_firings(
    watch: MonitoringObservation,
    firings: Iterable[Firing],
    failures: Sequence[ObservedFailure],
    replay_before: Callable[[float], Replay | None],
) -> list[dict[Firing, UnconfirmedCause | None]]:
    """Attribute each of *firings* to the failure that caused it.

    Return one dict per entry of *failures*. It maps each firing to None if the cause is confirmed, or else to the other
    possible causes. *replay_before* returns the replay with only the faults that start before a given time, or None if
    there is none. A failure is not the cause of an alert that also fires without it.
    """
    caused: list[dict[Firing, UnconfirmedCause | None]] = [{} for _ in failures]
    positions = {failure.from_s: position for position, failure in enumerate(failures)}
    for firing in firings:
        rule = watch.rules[firing.rule]
        replicas = watch.replicas_evaluating(rule)
        pending_s = first_pending_s(replicas, rule, firing)
        possible = failures[
            : _count_started(failures, max(pending_s, 0.0)) or _count_started(failures, firing.firing_s)
        ]
        while fewer := next(_narrow_causes(watch.run, firing, possible, replay_before), None):
            possible = fewer
        if len(possible) > 1:
            reads_from_s = pending_s - sum(map(reach_ms, rule_expressions(replicas[0], rule))) / 1000
            recent = [failure for failure in possible if failure.over_s + RECOVERY_S > reads_from_s] or possible
            cause = _most_likely_cause(firing, recent)
            caused[positions[cause.from_s]][firing] = UnconfirmedCause(
                tuple(failure for failure in recent if failure is not cause)
            )
        elif possible:
            caused[positions[possible[0].from_s]][firing] = None
    return caused


def _narrow_causes(
    run: MonitoredRun,
    firing: Firing,
    possible: Sequence[ObservedFailure],
    replay_before: Callable[[float], Replay | None],
) -> Iterator[list[ObservedFailure]]:
    """Yield the *possible* causes of *firing* that remain after each replay that rules some out.

    Replays around the most likely cause come first. A failure that the alert's labels name is not ruled out merely
    because the alert also needs a later fault, which may change only its time or labels.
    """
    if len(possible) < 2:
        return
    likeliest = _most_likely_cause(firing, possible)
    index = possible.index(likeliest)
    for cut in (*possible[max(index, 1) :], *reversed(possible[1:index])):
        if (replay := replay_before(cut.from_s)) is None:
            continue
        if replay.fired.has(run, firing, later_s=SAME_TIME_S, is_exact=_mentions_failure(firing, cut)):
            remaining = [failure for failure in possible if failure.from_s in replay.failures]
        else:
            remaining = [failure for failure in possible if replay.failures.get(failure.from_s) != failure.name]
            if likeliest not in remaining and _mentions_failure(firing, likeliest):
                continue
        if 0 < len(remaining) < len(possible):
            yield remaining


def _count_started(failures: Sequence[ObservedFailure], time_s: float) -> int:
    """Count the *failures* that have started by *time_s*."""
    return bisect_right(failures, time_s, key=lambda failure: failure.from_s)


def _most_likely_cause(firing: Firing, failures: Sequence[ObservedFailure]) -> ObservedFailure:
    """Return the last ongoing failure that the labels of *firing* name, or else the last of *failures*."""
    ongoing = (failure for failure in reversed(failures) if failure.to_s > failures[-1].from_s)
    return next((failure for failure in ongoing if _mentions_failure(firing, failure)), failures[-1])


def _mentions_failure(firing: Firing, failure: ObservedFailure) -> bool:
    """Return True if a label of *firing* names an object that *failure* affects."""
    values = (value for name, value in firing.labels if name not in ("alertname", "namespace", "severity"))
    return not failure.subjects.isdisjoint(values)


def _workload_labels(run: MonitoredRun, labels: Labels) -> Labels:
    """Replace the pod name in *labels* with its workload and drop the pod-specific labels."""
    workloads = run.cached(_workloads_by_pod)
    if not any(name in POD_LABELS and value in workloads for name, value in labels):
        return labels
    kept = ((name, value) for name, value in labels if name not in POD_SPECIFIC_LABELS)
    return tuple((name, workloads.get(value, value) if name in POD_LABELS else value) for name, value in kept)


def _workloads_by_pod(run: MonitoredRun) -> dict[str, str]:
    """Map each pod name to its workload. StatefulSet pods map to themselves, as replacements keep the name."""
    state = run.state
    pods = (pod for pod in range(len(state.pod_names)) if pod_workload_kind(state, pod) != "StatefulSet")
    return {name: name for name in state.pod_names} | {
        state.pod_names[pod]: pod_workload_key(state, pod) for pod in pods
    }
