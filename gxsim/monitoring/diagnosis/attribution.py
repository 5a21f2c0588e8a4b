"""Attribute each alert to the failure that is its root cause.

The last fault before an alert is often not its cause, and an expectation could pass by that mistake. An alert therefore
belongs to the failure without which it does not fire, as shown by replaying the run without the later faults. Where no
replay is available, the cause is guessed from the alert's labels and timing.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.kube.state import pod_workload_key, pod_workload_kind
from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.diagnosis.failures import ObservedFailure
from gxsim.monitoring.diagnosis.known_metrics import rule_expressions
from gxsim.monitoring.diagnosis.late_alerts import first_pending_s
from gxsim.monitoring.diagnosis.observation import Firing, MonitoringObservation
from gxsim.monitoring.rules.dependencies import reach_ms

# Labels that differ for a replacement pod, from its target, cAdvisor and kube-state-metrics.
POD_SPECIFIC_LABELS = frozenset({"instance", "uid", "id", "name", "node", "container_id", "pod_ip", "host_ip"})
POD_LABELS = ("pod", "exported_pod", "kubernetes_pod_name")
SAME_TIME_S = 120.0  # Assumed. The phases of scrapes and evaluations can shift an alert by this much.
RECOVERY_S = 900.0  # Assumed: 5m each for eviction from a failed node, the longest back-off and the lookback.


class FiringIndex:
    """An index of the *firings* of a reference run, such as the baseline or a replay."""

    def __init__(self, run: MonitoredRun, firings: Iterable[Firing]):
        self._firings = defaultdict[tuple[int, Labels], list[Firing]](list)
        for firing in firings:
            self._firings[firing.rule, _workload_labels(run, firing.labels)].append(firing)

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
