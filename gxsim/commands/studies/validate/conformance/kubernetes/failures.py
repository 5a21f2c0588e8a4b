"""Check failure timelines against recordings of a real control plane, with one check per node, pod or Job milestone.

A recording cannot show the phases of periodic loops or the outcome of races, so these are fitted. The ``failures``
family is the one that counts. It fits only the phases of the node monitor and of pod GC, and ties between equal
candidates. A second family also fits the phases of kubelets, lost watches and restarted controllers.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest
from operator import attrgetter
from typing import Any

import numpy as np
from msgspec import Struct, field

from gxsim.commands.studies.validate.conformance.base.record import ConformanceCheck, RecordingFamily, RecordingFormat
from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import (
    START_S,
    FailureRecording,
    Object,
    RecordedPod,
    RunSummary,
    is_job_pod,
    number_revisions,
    replica_group,
    workload_name,
)
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import (
    FailureReplay,
    FittedPhases,
    ReplayResult,
    revision_number,
    timed_actions,
    unsupported_actions,
)
from gxsim.kube.controllers.workloads.job import BATCH_PERIOD_S
from gxsim.kube.state import (
    ENDPOINT_NOT_READY,
    ENDPOINT_READY,
    ENDPOINT_SERVING,
    ENDPOINT_TERMINATING,
    NO_ENDPOINT,
    NO_OWNER,
    PENDING,
    PHASE_RUNNING,
    PHASES,
    READY,
    UNKNOWN,
    Event,
)
from gxsim.model.k8s.job import COMPLETE, FAILED, FAILURE_TARGET, SUCCESS_CRITERIA_MET
from gxsim.model.k8s.names import name_in
from gxsim.util.grouping import group_by

TAINTED = "taintAdded unreachable:NoExecute"
READY_UNKNOWN = "Ready=Unknown"
MAX_PASS_S = 2.0  # no recorded pass of the node monitor took longer
# The milestones that only a pass of the node monitor causes.
MONITOR_MILESTONES = (READY_UNKNOWN, "taintRemoved unreachable:NoExecute")
TOLERANCE_S, TOLERANCE_SHARE = 0.5, 0.01
BURST_S = 0.5  # pods created within this time may come in any order
ORDERING_MILESTONES = ("deletion", "bound")  # milestones that order the pods of one burst

MATCH_KEYS = (attrgetter("revision", "node"), attrgetter("revision"), attrgetter("group"))

Milestones = dict[str, list[float]]  # sorted times in seconds of the recording's clock, by milestone

SINGLE_MILESTONES = {  # fields of a recorded pod that have a single time
    "created_ms": "created",
    "bound_ms": "bound",
    "running_ms": "running",
    "disruptionTarget_ms": "disruptionTarget",
    "deletionTimestamp_ms": "deletion",
    "gone_ms": "gone",
}
REPEATED_MILESTONES = {"notReady_ms": "notReady", "ready_ms": "ready"}
ENDPOINT_NAMES = {
    ENDPOINT_NOT_READY: "notReady",
    ENDPOINT_READY: "ready",
    ENDPOINT_TERMINATING: "notReady terminating",
    ENDPOINT_SERVING: "notReady serving terminating",
    NO_ENDPOINT: "removed",
}
CONDITIONS = {UNKNOWN: "Ready=Unknown", READY: "Ready=True"}
# condition by Event reason
SUSPENSIONS = {"Suspended": "Suspended=True JobSuspended", "Resumed": "Suspended=False JobResumed"}
DISRUPTION_REASONS = ("TaintManagerEviction", "DeletionByPodGC", "EvictionByEvictionAPI", "Preempted", "Evicted")


def replay(document: Object) -> list[ConformanceCheck]:
    """Simulate the recorded cluster under the recorded actions, and compare the milestones.

    Fitted once per run: the phases of the node monitor and of pod GC, the choice among equal nodes, and the order of
    simultaneous events.
    """
    recording = FailureRecording(document)
    return [*_check_actions(recording), *fit_strictly(recording)[1]]


def _check_actions(recording: FailureRecording) -> Iterator[ConformanceCheck]:
    for what in unsupported_actions(recording):
        yield ConformanceCheck(f"{recording.name}: action {what}", False, "unsupported action")


def fit_strictly(recording: FailureRecording) -> tuple[FittedPhases, list[ConformanceCheck]]:
    """Find the timer offsets and race outcomes with which the simulation best matches *recording*.

    Only the node monitor, pod GC and the order of simultaneous events are fitted, as the ``failures`` family requires.
    Return the best fit and its comparisons.
    """
    nodes = _recorded_nodes(recording.run.summary)
    base = FittedPhases(raced=_raced_nodes(nodes), node_order=_node_order(nodes))
    return _fit_greedily(
        recording, base, [_monitor_phases(recording), _pod_gc_phases(recording), _job_races(recording)]
    )


def replay_fitted(document: Object) -> list[ConformanceCheck]:
    """Replay *document* like ``replay``, but also fit the timing of kubelets, watch retries and controller starts.

    Return the comparisons of the extended fit, or those of the strict fit if that is no worse.
    """
    recording = FailureRecording(document)
    nodes, pods = _recorded_nodes(recording.run.summary), recording.run.summary.pods
    strict, comparisons = fit_strictly(recording)
    status_s, reconcile_s = _kubelet_phases(nodes, pods)
    base = replace(strict, status_s=status_s, reconcile_s=reconcile_s)
    free = _fit_greedily(recording, base, [_watch_phases(recording), _start_phases(recording)])[1]
    return [*_check_actions(recording), *min(comparisons, free, key=_count_disagreements)]


def _fit_greedily(
    recording: FailureRecording, phases: FittedPhases, candidates: list[list[dict[str, Any]]]
) -> tuple[FittedPhases, list[ConformanceCheck]]:
    """Improve *phases* by simulating alternative values, and return the best fit and its comparisons.

    Each list in *candidates* holds alternative updates of the fields of *phases*. From each list in turn, the update
    that most reduces the disagreements with *recording* is kept.
    """
    best = list(_simulate_and_compare(recording, phases))
    for values in candidates:
        fixed = phases
        for changed in values:
            if not _count_disagreements(best):
                break
            candidate = replace(fixed, **changed)
            comparisons = list(_simulate_and_compare(recording, candidate))
            if _count_disagreements(comparisons) < _count_disagreements(best):
                best, phases = comparisons, candidate
    return phases, best


def _monitor_phases(recording: FailureRecording) -> list[dict[str, Any]]:
    """Return the offsets of the node monitor's timer to try.

    They are near its recorded passes, or cover its whole period after an API server outage.
    """
    passes_s = _observed_pass_times(recording)
    period_s = recording.control_plane.node_monitor_period_s
    if passes_s and "kube-apiserver" in _stopped_components(recording):
        return [{"monitor_s": float(phase_s)} for phase_s in np.arange(0.0, period_s, 0.25)]
    phases_s = [
        *_candidate_phases(passes_s, (0.02, 0.25), period_s),
        *_candidate_phases(_centered_pass_starts(recording), (0.0,), period_s),
    ]
    return [{"monitor_s": phase_s} for phase_s in dict.fromkeys(phases_s)]


def _centered_pass_starts(recording: FailureRecording) -> list[float]:
    """Estimate the start in seconds of each node monitor pass that set a node to Ready=Unknown.

    A simulated pass that starts then has the same midpoint as the recorded one, which ends when the node's last pod is
    marked not Ready.
    """
    summary, middles_s = recording.run.summary, []
    marking_s = recording.control_plane.node_monitor_marking_s
    for node, milestones in _recorded_nodes(summary).items():
        marks_s = [time_ms / 1000 for pod in summary.pods if pod.node == node for time_ms in pod.notReady_ms]
        for began_s in milestones.get(READY_UNKNOWN, ()):
            ended_s = max((time_s for time_s in marks_s if 0 <= time_s - began_s < MAX_PASS_S), default=None)
            middles_s.append(began_s if ended_s is None else (began_s + ended_s - marking_s) / 2)
    return middles_s


def _pod_gc_phases(recording: FailureRecording) -> list[dict[str, Any]]:
    """Return the offsets of pod GC's timer to try.

    If a Node was deleted, try each with the node's quarantine ending before and after a simultaneous GC pass.
    """
    failed = [pod for pod in recording.run.summary.pods if pod.phaseAtEnd == "Failed"]
    # a finalizer keeps some pods longer
    swept = [(pod.finished_ms or pod.gone_ms) / 1000 for pod in failed if pod.gone_ms]
    phases_s = _candidate_phases(swept, (0.05,), recording.control_plane.pod_gc_period_s)
    is_raced = any((action.verb, action.kind) == ("delete", "Node") for _, action in timed_actions(recording))
    orders = (True, False) if is_raced else (True,)
    return [{"pod_gc_s": phase_s, "quarantine_first": first} for first in orders for phase_s in phases_s]


def _job_races(recording: FailureRecording) -> list[dict[str, Any]]:
    """Return the option to let a pod exit before its Job syncs, or an empty list if the two never race.

    They race if a pod exits one batch period of the Job controller after its deletion.
    """
    stops_s = [
        (pod.finished_ms - pod.deletionTimestamp_ms) / 1000
        for pod in recording.run.summary.pods
        if (pod.owner or "").startswith("Job/") and pod.finished_ms and pod.deletionTimestamp_ms
    ]
    return [{"syncs_first": False}] if any(_is_within_tolerance(stop_s, BATCH_PERIOD_S) for stop_s in stops_s) else []


def _watch_phases(recording: FailureRecording) -> list[dict[str, Any]]:
    """Return the combinations of watch back-off jitter and monitor phase to try after an API server outage."""
    if "kube-apiserver" not in _stopped_components(recording) or not _observed_pass_times(recording):
        return []
    phases_s = np.arange(0.0, recording.control_plane.node_monitor_period_s, 0.5)
    return [
        {"monitor_s": float(phase_s), "watch_jitter": float(jitter)}
        for phase_s in phases_s
        for jitter in np.arange(0.1, 1.0, 0.1)
    ]


def _start_phases(recording: FailureRecording) -> list[dict[str, Any]]:
    """Return the delays to try between a controller restart and its first pass."""
    has_restart = _stopped_components(recording) & {"kube-controller-manager", "kube-apiserver", "etcd"}
    if not has_restart or not _observed_pass_times(recording):
        return []
    starts_s = np.arange(0.1, recording.control_plane.node_monitor_period_s, 0.5)
    return [{"component_start_s": float(start_s)} for start_s in starts_s]


def _observed_pass_times(recording: FailureRecording) -> list[float]:
    """Return the times of the recorded milestones that only the node monitor causes."""
    nodes = _recorded_nodes(recording.run.summary)
    return [
        time_s for milestones in nodes.values() for what in MONITOR_MILESTONES for time_s in milestones.get(what, ())
    ]


def _stopped_components(recording: FailureRecording) -> set[str]:
    """Components that were stopped in the run."""
    return {action.component for _, action in timed_actions(recording) if action.verb == "stop"}


def _candidate_phases(times_s: list[float], delays_s: tuple[float, ...], period_s: float) -> list[float]:
    """Return the distinct offsets at which a timer with *period_s* fires one of *delays_s* before one of *times_s*."""
    return list(dict.fromkeys(round((time_s - delay_s) % period_s, 2) for delay_s in delays_s for time_s in times_s))


def _kubelet_phases(
    nodes: Mapping[str, Milestones], pods: Iterable[RecordedPod]
) -> tuple[dict[str, float], dict[str, float]]:
    """Return, by node, when its kubelet last corrected the node status, and when it last corrected a pod status."""
    status_s = {node: milestones["Ready=True"][-1] for node, milestones in nodes.items() if "Ready=True" in milestones}
    ready = {pod.node: pod.ready_ms[-1] / 1000 for pod in pods if pod.node and pod.initial and pod.ready_ms}
    return status_s, ready


def _raced_nodes(nodes: Mapping[str, Milestones]) -> frozenset[str]:
    """Return the nodes that got the unreachable NoExecute taint during a node monitor pass that set Ready=Unknown."""
    marked_s = [time_s for milestones in nodes.values() for time_s in milestones.get(READY_UNKNOWN, ())]
    return frozenset(
        node
        for node, milestones in nodes.items()
        if any(0 <= tainted_s - time_s < MAX_PASS_S for tainted_s in milestones.get(TAINTED, ()) for time_s in marked_s)
    )


def _node_order(nodes: Mapping[str, Milestones]) -> tuple[str, ...]:
    """Return the nodes in the order in which they were tainted, which is the order of the monitor's pass."""
    tainted = {node: milestones[TAINTED][0] for node, milestones in nodes.items() if milestones.get(TAINTED)}
    return tuple(sorted(tainted, key=lambda node: tainted[node]))


def _simulate_and_compare(recording: FailureRecording, phases: FittedPhases) -> Iterator[ConformanceCheck]:
    """Simulate *recording* with *phases*, and yield a comparison for each milestone of its nodes, Jobs and pods."""
    replayed, summary = FailureReplay(recording, phases).run(), recording.run.summary
    for prefix, recorded, simulated in (
        ("", _recorded_nodes(summary), _simulated_nodes(replayed)),
        ("Job ", _recorded_jobs(summary), simulated_jobs(replayed)),
    ):
        for name in sorted({*recorded, *simulated}):
            yield from _compare_milestones(recording, prefix + name, recorded.get(name, {}), simulated.get(name, {}))
    for pair in match_pods(_recorded_pods(summary), simulated_pods(replayed)):
        name = next(pod.name for pod in pair if pod)
        yield from _compare_milestones(recording, name, *(pod.milestones if pod else {} for pod in pair))


def _count_disagreements(comparisons: list[ConformanceCheck]) -> int:
    return sum(not check.agreed for check in comparisons)


def _is_within_tolerance(simulated_s: float, recorded_s: float) -> bool:
    """Return True if *simulated_s* is within 0.5 s plus 1% of *recorded_s*."""
    return abs(simulated_s - recorded_s) <= TOLERANCE_S + TOLERANCE_SHARE * abs(recorded_s)


def _compare_milestones(
    recording: FailureRecording, subject: str, recorded: Milestones, simulated: Milestones
) -> Iterator[ConformanceCheck]:
    """Compare the n-th occurrence of each milestone on both sides, up to the horizon.

    A milestone that only one side has disagrees, unless it is close to the horizon.
    """
    horizon_s = recording.horizon_s
    for milestone in sorted({*recorded, *simulated}):
        name = f"{recording.name}: {subject} {milestone}"
        recorded_times = [time_s for time_s in recorded.get(milestone, ()) if time_s < horizon_s]
        simulated_times = [time_s for time_s in simulated.get(milestone, ()) if time_s < horizon_s]
        for recorded_s, simulated_s in zip_longest(recorded_times, simulated_times):
            if recorded_s is None or simulated_s is None:
                side, only_s = ("recorded", recorded_s) if simulated_s is None else ("gxsim", simulated_s)
                if not _is_within_tolerance(only_s, horizon_s):  # the other side may have it just after the horizon
                    yield ConformanceCheck(name, False, f"only {side} has it, at {only_s:.2f} s")
            else:
                detail = f"at {simulated_s:.2f} s, recorded {recorded_s:.2f} s"
                yield ConformanceCheck(name, _is_within_tolerance(simulated_s, recorded_s), detail)


def match_pods(
    recorded: Sequence[PodMilestones], simulated: Sequence[PodMilestones]
) -> Iterator[tuple[PodMilestones | None, PodMilestones | None]]:
    """Yield matching (recorded, simulated) pods, with None where one side has no counterpart.

    StatefulSet pods match by name. Others match in order within their workload: first by ReplicaSet and node, then by
    ReplicaSet, then freely.
    """
    candidates = group_by(_sort_pods(simulated), lambda run: run.group)
    unmatched = _sort_pods(recorded)
    for key in MATCH_KEYS:
        waiting, unmatched = unmatched, []
        for run in waiting:
            same = next((other for other in candidates[run.group] if key(other) == key(run)), None)
            if same is None:
                unmatched.append(run)
            else:
                candidates[run.group].remove(same)
                yield run, same
    yield from ((run, None) for run in unmatched)
    yield from ((None, run) for runs in candidates.values() for run in runs)


def _sort_pods(runs: Sequence[PodMilestones]) -> list[PodMilestones]:
    """Sort pods by creation. Pods of one burst are interchangeable, so sort those by deletion, then by binding."""
    keys: dict[int, tuple[float, ...]] = {}
    burst_s: dict[str, float] = {}  # when the last burst of each group began
    for i in sorted(range(len(runs)), key=lambda i: runs[i].created_s):
        run = runs[i]
        if run.created_s > burst_s.get(run.group, -math.inf) + BURST_S:
            burst_s[run.group] = run.created_s
        keys[i] = (
            burst_s[run.group],
            *(min(run.milestones.get(what, ()), default=math.inf) for what in ORDERING_MILESTONES),
        )
    return [runs[i] for i in sorted(keys, key=lambda i: keys[i])]


_KEYS = ("effectiveDefaults", "initialState", "summary", "events")
_STRICT_FORM = RecordingFormat.mapping(Object, replay, *_KEYS)
_FITTED_FORM = RecordingFormat.mapping(Object, replay_fitted, *_KEYS)
FITTED = RecordingFamily(name="failures, every phase fitted", bound=0.95, forms=(_FITTED_FORM,))
FAMILY = RecordingFamily(name="failures", bound=0.95, forms=(_STRICT_FORM,), alternative=FITTED)


class PodMilestones(Struct):
    """The milestones of one pod, recorded or simulated."""

    name: str
    group: str  # its workload, or its own name if that is not generated
    node: str
    initial: bool
    revision: int = 0  # index of its ReplicaSet; for a new Job pod, its completion index
    milestones: Milestones = field(default_factory=lambda: defaultdict(list))

    @property
    def created_s(self) -> float:
        return -1.0 if self.initial else min(self.milestones["created"], default=-1.0)


# ---- recorded milestones --------------------------------------------------------------------------------------------


def _recorded_nodes(summary: RunSummary) -> dict[str, Milestones]:
    """Return the recorded milestones of each node, by name."""
    result: dict[str, Milestones] = {}
    for node, entries in summary.nodes.items():
        milestones = result.setdefault(node, defaultdict(list))
        for time_ms, what in entries:
            milestones[what].append(time_ms / 1000)
    return result


def _recorded_pods(summary: RunSummary) -> list[PodMilestones]:
    """Return the recorded milestones of each pod."""
    numbers = number_revisions(summary.pods)
    return [_recorded_pod(pod, numbers.get(pod.owner, 0)) for pod in summary.pods]


def _recorded_pod(pod: RecordedPod, revision: int) -> PodMilestones:
    """Convert a recorded *pod* to milestones in seconds since the fault.

    *revision* is the index of its ReplicaSet. A Job pod gets its completion index instead.
    """
    named = (pod.owner or "").startswith("StatefulSet/")
    group = pod.name if named else workload_name(pod.owner) or pod.name
    run = PodMilestones(pod.name, group, pod.node or "", pod.initial, revision)
    for key, name in SINGLE_MILESTONES.items():
        if (time_ms := getattr(pod, key)) is not None:
            run.milestones[name].append(time_ms / 1000)
    for key, name in REPEATED_MILESTONES.items():
        run.milestones[name] += [time_ms / 1000 for time_ms in getattr(pod, key)]
    if (pod.owner or "").startswith("Job/"):
        run.revision = pod.completionIndex or 0
        finished_s = run.milestones[f"finished {pod.finalPhase}"]
        if pod.finished_ms is not None:
            finished_s.append(pod.finished_ms / 1000)
    for time_ms, what in pod.endpoint_ms:
        run.milestones[f"endpoint {what}"].append(time_ms / 1000)
    return run


def _recorded_jobs(summary: RunSummary) -> dict[str, Milestones]:
    """Return the recorded milestones of each Job: its creation, and each condition with its reason."""
    jobs: dict[str, Milestones] = {}
    for job in summary.jobs:
        milestones = jobs[job.name] = defaultdict(list)
        if job.created_ms is not None:
            milestones["created"].append(job.created_ms / 1000)
        for time_ms, condition, reason in job.conditions_ms:
            milestones[f"{condition} {reason}"].append(time_ms / 1000)
    return jobs


# ---- simulated milestones -------------------------------------------------------------------------------------------


def _simulated_nodes(replayed: ReplayResult) -> dict[str, Milestones]:
    """Return the simulated milestones of each node: Ready conditions, cordons, deletion and taints."""
    timeline = replayed.timeline
    result: dict[str, Milestones] = {node.name: defaultdict(list) for node in replayed.state.nodes}
    for row, node in enumerate(replayed.state.nodes):
        milestones = result[node.name]
        for time_s, value in _changes(replayed, "node_ready", row):
            if value in CONDITIONS:
                milestones[CONDITIONS[int(value)]].append(time_s)
        for time_s, value in _changes(replayed, "unschedulable", row):
            milestones[f"unschedulable={'true' if value else 'false'}"].append(time_s)
        milestones["deleted"] = [time_s for time_s, value in _changes(replayed, "node_exists", row) if not value]
    for level in timeline.level_keys:
        if level[0] == "taint":
            _, node_name, key, effect = level
            times, values = timeline.levels(*level)
            short = f"{key.rpartition('/')[2]}:{effect}"
            for time_s, value in zip(times.tolist(), values.tolist(), strict=True):
                if time_s > 0:
                    result[node_name][f"taint{'Added' if value else 'Removed'} {short}"].append(time_s - START_S)
    return result


def simulated_pods(replayed: ReplayResult) -> list[PodMilestones]:
    """Return the simulated milestones of each pod. Initial pods get their recorded names."""
    state, recorded = replayed.state, {row: name for name, row in replayed.rows.items()}
    disrupted = _disruptions(replayed.timeline.events)
    runs = []
    for pod in range(len(state.pod_names)):
        node = state.node_name(int(state.pod_node[pod]))
        owner = int(state.pod_owner[pod])
        named = owner != NO_OWNER and state.owners[owner].kind == "StatefulSet"
        group = state.pod_names[pod] if named else replica_group(state, pod)
        run = PodMilestones(
            recorded.get(pod, state.pod_names[pod]), group, node, pod in recorded, revision_number(state, pod)
        )
        for name, time_s in sorted(_pod_milestones(replayed, pod)):
            run.milestones[name].append(time_s)
        if is_job_pod(state, pod):
            run.revision = 0 if run.initial else max(0, int(state.pod_ordinal[pod]))
            ends_s = [time_s for time_s, phase in _changes(replayed, "pod_phase", pod) if phase > PHASE_RUNNING]
            run.milestones[f"finished {PHASES[state.pod_phase[pod]]}"] += ends_s
        begun_s = float(state.pod_created_s[pod]) if pod not in recorded else -np.inf
        gone_s = min(run.milestones["gone"], default=np.inf) + START_S
        run.milestones["disruptionTarget"] += [
            time_s - START_S
            for time_s in disrupted.get(state.pod_key(pod), ())
            if time_s > begun_s and time_s <= gone_s
        ][:1]
        runs.append(run)
    return runs


def _pod_milestones(replayed: ReplayResult, pod: int) -> Iterator[tuple[str, float]]:
    """Yield (milestone, time) for each change of *pod*. Changes in one kubelet status update count once."""
    deletions = (event for event in replayed.timeline.events if event.reason == "DeletionByPodGC")
    key = replayed.state.pod_key(pod)
    swept = {event.time_s - START_S for event in deletions if event.name == key}  # such pods never report not Ready
    running: set[float] = set()
    for quantity, value_is, name in COLUMN_MILESTONES:
        for time_s, value in _changes(replayed, quantity, pod):
            if value_is(value):
                if name == "running":
                    running.add(time_s)
                yield name, time_s
    ready = _changes(replayed, "pod_ready", pod)
    for time_s, value in ready:
        if value or time_s not in swept:
            yield ("ready" if value else "notReady"), time_s
    reported = {time_s for time_s, _ in ready}
    yield from (("notReady", time_s) for time_s in sorted(running - reported))
    phases = [change for change in _changes(replayed, "pod_phase", pod, initial=True) if change[1] >= PHASE_RUNNING]
    for time_s, phase in phases[:1]:
        if phase > PHASE_RUNNING and time_s > -START_S and time_s not in swept:
            yield "notReady", time_s  # the only status of a pod that is stopped before it ran
    before = NO_ENDPOINT
    for time_s, value in _changes(replayed, "pod_endpoint", pod, initial=True):
        if time_s > -START_S:
            added = "added " if before == NO_ENDPOINT and value != NO_ENDPOINT else ""
            yield f"endpoint {added}{ENDPOINT_NAMES[int(value)]}", time_s
        before = int(value)


COLUMN_MILESTONES: tuple[tuple[str, Any, str], ...] = (
    ("pod_exists", bool, "created"),
    ("pod_exists", lambda value: not value, "gone"),
    ("pod_node", lambda value: value != PENDING, "bound"),
    ("pod_phase", lambda value: value == PHASE_RUNNING, "running"),
    ("pod_terminating", bool, "deletion"),
)


def _disruptions(events: tuple[Event, ...]) -> dict[str, list[float]]:
    """Return the times at which each pod got the DisruptionTarget condition, by pod key."""
    times_s: dict[str, list[float]] = defaultdict(list)
    for event in events:
        if event.reason in DISRUPTION_REASONS and not event.message.startswith("Cancelling"):
            times_s[event.name].append(event.time_s)
    return times_s


def _changes(replayed: ReplayResult, quantity: str, row: int, *, initial: bool = False) -> list[tuple[float, float]]:
    """Return the (time, value) changes of *quantity* for *row* in the recording's time.

    The value at the start is included only with *initial*.
    """
    times, values = replayed.timeline.changes(quantity).for_row(row)
    pairs = list(zip((times - START_S).tolist(), values.tolist(), strict=True))
    return pairs if initial else [pair for pair in pairs if pair[0] > -START_S]


def simulated_jobs(replayed: ReplayResult) -> dict[str, Milestones]:
    """Return the milestones of each simulated Job by name, derived from its Events and named as in recordings."""
    jobs: dict[str, Milestones] = {}
    for owner in replayed.state.owners:
        if owner.kind == "Job":
            milestones = jobs.setdefault(owner.name, defaultdict(list))
            milestones["created"] += [owner.created_s - START_S] if owner.created_s > 0 else []
    reasons: dict[str, str] = {}  # why each Job is ending
    for event in replayed.timeline.events:
        if event.kind == "Job" and (condition := _condition(event, reasons)):
            jobs[name_in(event.name)][condition].append(event.time_s - START_S)
    return jobs


def _condition(event: Event, reasons: dict[str, str]) -> str:
    """Return the Job condition that accompanies *event*, or "" if none does.

    The reasons of interim conditions are stored in *reasons*, because the final condition repeats them.
    """
    if event.reason in (FAILURE_TARGET, SUCCESS_CRITERIA_MET):
        reasons[event.name] = event.related
        return f"{event.reason}=True {event.related}"
    if event.name in reasons and event.reason in ("Completed", reasons[event.name]):
        return f"{COMPLETE if event.reason == 'Completed' else FAILED}=True {reasons[event.name]}"
    return SUSPENSIONS.get(event.reason, "")
