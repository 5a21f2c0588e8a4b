"""Extract node and pod milestones, in the same terms, from a recording and from gxsim's Timeline."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from gxsim.commands.studies.validate.conformance.kubernetes.failures_cluster import number_revisions, workload_name
from gxsim.commands.studies.validate.conformance.kubernetes.failures_fields import RecordedPod, RunSummary
from gxsim.commands.studies.validate.conformance.kubernetes.failures_jobs import is_job_pod, replica_group
from gxsim.commands.studies.validate.conformance.kubernetes.failures_replay import (
    START_S,
    ReplayResult,
    revision_number,
)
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
        node = state.nodes[state.pod_node[pod]].name if state.pod_node[pod] != PENDING else ""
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
    swept = {time_s for time_s, key, reason in _pod_gc_deletions(replayed) if key == replayed.state.pod_key(pod)}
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


def _pod_gc_deletions(replayed: ReplayResult) -> list[tuple[float, str, str]]:
    """Return (time, pod key, reason) for each pod that pod GC deleted. Such pods never report not Ready."""
    return [
        (event.time_s - START_S, event.name, event.reason)
        for event in replayed.timeline.events
        if event.reason == "DeletionByPodGC"
    ]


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
