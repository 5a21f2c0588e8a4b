"""Pods that rollouts replace; rollouts that do not go on, at the end of a run or until an undo or another template."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import cache, partial
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.common.bad_revisions import (
    CRASH,
    LABELLED,
    NEVER_READY,
    BadRevisions,
    Revision,
    present_revision,
    revision_of,
)
from gxsim.kube.controllers.common.names import template_hash
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, roots
from gxsim.kube.state.autoscaling import replica_changes
from gxsim.kube.state.names import pods_by_root
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Rollouts
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.scalings import resized_pods, scaled_pods
from gxsim.util.kernels.intervals import at

STUCK = {  # by the cause of the new pods
    Cause.UNSCHEDULABLE: "its new pods are unschedulable",
    Cause.MISSING_PVC: "its new pods reference a missing PVC",
    Cause.NOT_READY: "its new pods do not become Ready",
    Cause.PROBE: "its new pods fail their probes",
    Cause.ATTACH: "its volume is attached to another node",
    Cause.IMAGE: "its new image cannot be pulled",
    Cause.LOCAL_IMAGE: "its new image is not in any registry",
    Cause.IMAGE_NEVER_PULLED: "its new image is not on the node",
}
BAD = {CRASH: "its new pods crash", NEVER_READY: STUCK[Cause.NOT_READY]}  # by what the pods of a release do


class Stall(NamedTuple):
    """The rollout of *workload* does not go on, and *why*; that is empty where only its deadline shows it.

    *span_s* is from when to when, if it is over; *deadline_s* when it exceeded its progress deadline, if it did.
    """

    workload: Owner
    why: str
    span_s: tuple[float, float] | None = None
    deadline_s: float | None = None


class Course(NamedTuple):
    """The last rollout of *workload*; without *from_s* no operation began it, without *to_s* it is not done."""

    workload: Owner
    from_s: float | None
    to_s: float | None


def last_rollouts(timeline: Timeline) -> list[Course]:
    """The last rollout of each workload that has pods of two revisions in the run."""
    state, courses = timeline.state, []
    for row, pods in pods_by_root(state).items():
        if row == NO_OWNER or state.owners[row].deleted or state.owners[row].kind not in ("Deployment", *LABELLED):
            continue
        owner, present = state.owners[row], present_revision(state, row)
        if not _is_rolled(owner) and len({revision_of(state, pod) for pod in pods}) < 2:
            continue
        new = [pod for pod in pods if revision_of(state, pod) == present]
        old = sorted(set(pods) - set(new))
        first_s = min(state.pod_created_s[new].tolist(), default=timeline.horizon_s)
        begins_s = [
            event.time_s
            for event in timeline.fault_events
            if event.begins
            if (event.action.startswith("rollout-") and owner.key in event.targets)
            or (event.action == "apply" and event.time_s <= first_s)
        ]
        from_s = max(begins_s, default=None)
        gone_s = max([from_s or 0.0, *np.nan_to_num(state.pod_deleted_s[old]).tolist()])
        if state.pod_active[old].any():
            courses.append(Course(owner, from_s, None))
        elif gone_s > 0:
            courses.append(Course(owner, from_s, _all_ready_s(timeline, row, new, gone_s)))
    return courses


def _all_ready_s(timeline: Timeline, row: int, pods: list[int], from_s: float) -> float | None:
    """The first time from *from_s* on at which as many of *pods* are Ready as the workload *row* wants then."""
    state = timeline.state
    series = [timeline.changes("pod_ready").of(pod) for pod in pods]
    changes = [change for change in replica_changes(state) if change.owner == row]
    changed_s = np.array([change.time_s for change in changes])
    times_s = np.unique(np.concatenate([[from_s], changed_s, *(times for times, _ in series)]))
    times_s = times_s[times_s >= from_s]
    ready = sum((at(times, values, times_s, 0) > 0 for times, values in series), np.zeros(len(times_s), np.int64))
    last = int(state.pod_active[pods].sum()) if state.owners[row].kind == "DaemonSet" else state.owners[row].replicas
    wanted = np.array([*(change.before for change in changes), last])[changed_s.searchsorted(times_s, "right")]
    done_s = times_s[ready >= wanted]
    return float(done_s[0]) if len(done_s) else None


def replaced_pods(state: ClusterState) -> list[int]:
    """Pods that a rollout deleted during the run: a pod of another revision was there by then, or was the next one.

    What was scaled away is not among them.
    """
    scaled_away = resized_pods(state)[1] | scaled_pods(state)[1]
    root, replaced = roots(state), []
    is_deleted = (state.pod_deleted_s >= 0) & (state.pod_grace_s > 0) & ~state.details.pod_disrupted[: len(root)]
    revision = cache(partial(revision_of, state))
    for pod in np.flatnonzero(is_deleted & (root != NO_OWNER)).tolist():
        if pod in scaled_away or state.owners[root[pod]].kind not in ("Deployment", *LABELLED):
            continue
        later = pod + 1 + np.flatnonzero(root[pod + 1 :] == root[pod])
        by_then = np.count_nonzero(state.pod_created_s[later] < state.pod_deleted_s[pod])
        if any(revision(other) != revision(pod) for other in later[by_then::-1].tolist()):
            replaced.append(pod)
    return replaced


def stuck_rollouts(timeline: Timeline) -> dict[int, str]:
    """The rows of the workloads whose rollout is stuck at the end, each with the reason."""
    causes = PodReasons(timeline)
    return dict([*_stuck_deployments(timeline.state, causes), *_stuck_in_place(timeline, causes)])


def stalled_rollouts(timeline: Timeline) -> list[Stall]:
    """Rollouts that are stuck at the end, then bad releases that were ended, then others that were late."""
    state, stuck = timeline.state, stuck_rollouts(timeline)
    late = defaultdict[str, list[float]](list)
    for event in timeline.events:
        if event.reason == "ProgressDeadlineExceeded":
            late[event.name] += sorted({event.time_s, event.last_s or event.time_s})

    def deadlines_s(row: int) -> list[float]:
        owner = state.owners[row]
        return late[owner.key] if owner.kind == "Deployment" else []

    ended = []
    for row, why, (from_s, to_s) in _ended_releases(state):
        deadline_s = next((time_s for time_s in deadlines_s(row) if from_s <= time_s <= to_s), None)
        deadlines_s(row)[:] = [time_s for time_s in deadlines_s(row) if not from_s <= time_s <= to_s]
        ended.append(Stall(state.owners[row], why, (from_s, to_s), deadline_s))
    # A Deployment whose first pods never get ready exceeds its deadline, too; it has no rollout to tell of.
    others = [row for row, owner in enumerate(state.owners) if _is_rolled(owner) and row not in stuck]
    return [
        *(Stall(state.owners[row], why, deadline_s=max(deadlines_s(row), default=None)) for row, why in stuck.items()),
        *ended,
        *(Stall(state.owners[row], "", deadline_s=deadlines_s(row)[0]) for row in others if deadlines_s(row)),
    ]


def _is_rolled(owner: Owner) -> bool:
    """Whether *owner* got another template; a StatefulSet only until all its pods have it."""
    return owner.current_template is not None and not owner.deleted


def _stuck_deployments(state: ClusterState, causes: PodReasons) -> Iterator[tuple[int, str]]:
    """Each Deployment that ends the run in a rollout without some ready new pods, and why."""
    is_ready = state.pod_active & state.pod_ready
    ready, all_ready = (Counter(rows[is_ready].tolist()) for rows in (state.pod_owner, roots(state)))
    complete = state.records.take(Rollouts).complete
    for row, owner in enumerate(state.owners):
        if owner.kind != "ReplicaSet" or owner.parent == NO_OWNER or owner.deleted:
            continue
        deployment = state.owners[owner.parent]
        is_under_way = _is_rolled(deployment) and complete.get(owner.parent) != row  # also without ready old pods
        desired = owner.replicas if is_under_way else min(owner.replicas, all_ready[owner.parent])
        if ready[row] >= desired or template_hash(owner.template) != template_hash(deployment.template):
            continue
        unready = _unready(state, row)
        if unready and (reason := causes.of_pod(unready[0])) and (why := STUCK.get(reason.cause)):
            yield owner.parent, why
        elif not unready and (denial := causes.denial(row)):
            yield owner.parent, f"its new pods are rejected ({denial.problem.rstrip('.')})"


def _stuck_in_place(timeline: Timeline, causes: PodReasons) -> Iterator[tuple[int, str]]:
    """The same for StatefulSets and DaemonSets, whose pods of all revisions have one owner."""
    state = timeline.state
    for row, owner in enumerate(state.owners):
        if owner.kind not in LABELLED or not _is_rolled(owner):
            continue
        present, pods = present_revision(state, row), np.flatnonzero(state.pod_owner == row).tolist()
        new = [pod for pod in pods if revision_of(state, pod) == present]
        has_old = any(state.pod_active[pod] for pod in set(pods) - set(new))
        is_under_way = has_old or not any(timeline.changes("pod_ready").of(pod)[1].any() for pod in new)
        for pod in _unready(state, row):
            cause = reason.cause if (reason := causes.of_pod(pod)) else Cause.NONE
            if cause is Cause.OLD_REVISION:
                yield row, f"{state.pod_names[pod]} is stuck on a revision that never becomes Ready; delete that pod"
                break
            if cause in STUCK and pod in new and is_under_way and owner.workload.update_strategy != "OnDelete":
                yield row, STUCK[cause]
                break


def _unready(state: ClusterState, owner: int) -> list[int]:
    return np.flatnonzero(state.pod_active & ~state.pod_ready & (state.pod_owner == owner)).tolist()


def _ended_releases(state: ClusterState) -> Iterator[tuple[int, str, tuple[float, float]]]:
    """Each bad release that has no pods any more: its workload, what they did, the first creation and last deletion."""
    releases = state.records.take(BadRevisions).releases
    bad = {one: BAD[how] for one, how in releases.items() if how in BAD and one != present_revision(state, one[0])}
    pods = defaultdict[Revision, list[int]](list)
    for pod in np.flatnonzero(np.isin(roots(state), [row for row, _ in bad])).tolist():
        if (revision := revision_of(state, pod)) in bad:
            pods[revision].append(pod)
    for revision, own in pods.items():
        deleted_s = state.pod_deleted_s[own]
        if not state.pod_active[own].any() and not np.isnan(deleted_s).all():
            yield revision[0], bad[revision], (float(state.pod_created_s[own].min()), float(np.nanmax(deleted_s)))
