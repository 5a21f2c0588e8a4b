"""Extract node, pod and Job milestones, in the same terms, from a recording and from gxsim's Timeline."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import (
    START_S,
    RecordedPod,
    RunSummary,
    is_job_pod,
    number_revisions,
    replica_group,
    workload_name,
)
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import ReplayResult, revision_number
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


@dataclass(slots=True)
class PodMilestones:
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


# ---- recorded -------------------------------------------------------------------------------------------------------


def recorded_nodes(summary: RunSummary) -> dict[str, Milestones]:
    """Return the recorded milestones of each node, by name."""
    result: dict[str, Milestones] = {}
    for node, entries in summary.nodes.items():
        milestones = result.setdefault(node, defaultdict(list))
        for time_ms, what in entries:
            milestones[what].append(time_ms / 1000)
    return result


def recorded_pods(summary: RunSummary) -> list[PodMilestones]:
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


def recorded_jobs(summary: RunSummary) -> dict[str, Milestones]:
    """Return the recorded milestones of each Job: its creation, and each condition with its reason."""
    jobs: dict[str, Milestones] = {}
    for job in summary.jobs:
        milestones = jobs[job.name] = defaultdict(list)
        if job.created_ms is not None:
            milestones["created"].append(job.created_ms / 1000)
        for time_ms, condition, reason in job.conditions_ms:
            milestones[f"{condition} {reason}"].append(time_ms / 1000)
    return jobs


# ---- simulated ------------------------------------------------------------------------------------------------------


def simulated_nodes(replayed: ReplayResult) -> dict[str, Milestones]:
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
