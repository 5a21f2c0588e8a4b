"""Analyse the rollouts of a run: their duration, the pods that they replaced, and why they got stuck."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.common.bad_revisions import (
    CRASH,
    NEVER_READY,
    REVISION_LABEL_KINDS,
    BadRevisions,
    Revision,
    current_revision,
    pod_revision,
)
from gxsim.kube.controllers.common.names import template_hash
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, pod_top_owners
from gxsim.kube.state.autoscaling import replica_changes
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Rollouts
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.util.kernels.intervals import at

STUCK_MESSAGES = {  # by the cause that blocks the new pods
    Cause.UNSCHEDULABLE: "its new pods are unschedulable",
    Cause.MISSING_PVC: "its new pods reference a missing PVC",
    Cause.NOT_READY: "its new pods do not become Ready",
    Cause.PROBE: "its new pods fail their probes",
    Cause.ATTACH: "its volume is attached to another node",
    Cause.IMAGE: "its new image cannot be pulled",
    Cause.LOCAL_IMAGE: "its new image is not in any registry",
    Cause.IMAGE_NEVER_PULLED: "its new image is not on the node",
}
# By the configured behaviour of a bad release.
BAD_RELEASE_MESSAGES = {CRASH: "its new pods crash", NEVER_READY: STUCK_MESSAGES[Cause.NOT_READY]}


class StalledRollout(NamedTuple):
    """A stalled rollout of *workload*. *why* is empty if only the exceeded progress deadline shows the stall.

    *span_s* is the start and end of a stall that is over.
    """

    workload: Owner
    why: str
    span_s: tuple[float, float] | None = None


class RolloutSpan(NamedTuple):
    """The last rollout of *workload*. *from_s* is None if no operation started it, and *to_s* if it is unfinished."""

    workload: Owner
    from_s: float | None
    to_s: float | None


def last_rollouts(timeline: Timeline) -> list[RolloutSpan]:
    """Return the last rollout of each workload that has pods of more than one revision during the run."""
    state, rollouts = timeline.state, []
    for row, pods in pods_by_top_owner(state).items():
        owner = None if row == NO_OWNER else state.owners[row]
        if owner is None or owner.deleted or owner.kind not in ("Deployment", *REVISION_LABEL_KINDS):
            continue
        present = current_revision(state, row)
        if not _has_new_template(owner) and len({pod_revision(state, pod) for pod in pods}) < 2:
            continue
        new = [pod for pod in pods if pod_revision(state, pod) == present]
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
            rollouts.append(RolloutSpan(owner, from_s, None))
        elif gone_s > 0:
            rollouts.append(RolloutSpan(owner, from_s, _all_ready_s(timeline, row, new, gone_s)))
    return rollouts


def _all_ready_s(timeline: Timeline, row: int, pods: list[int], from_s: float) -> float | None:
    """Return the first time from *from_s* on at which enough *pods* are Ready for the workload in *row*, or None."""
    state = timeline.state
    series = [timeline.changes("pod_ready").for_row(pod) for pod in pods]
    changes = [change for change in replica_changes(state) if change.owner == row]
    changed_s = np.array([change.time_s for change in changes])
    times_s = np.unique(np.concatenate([[from_s], changed_s, *(times for times, _ in series)]))
    times_s = times_s[times_s >= from_s]
    ready = sum((at(times, values, times_s, 0) > 0 for times, values in series), np.zeros(len(times_s), np.int64))
    last = int(state.pod_active[pods].sum()) if state.owners[row].kind == "DaemonSet" else state.owners[row].replicas
    wanted = np.array([*(change.before for change in changes), last])[changed_s.searchsorted(times_s, "right")]
    done_s = times_s[ready >= wanted]
    return float(done_s[0]) if len(done_s) else None


def stuck_rollouts(timeline: Timeline) -> dict[int, str]:
    """Map the owner row of each workload whose rollout is stuck at the end of the run to the reason."""
    reasons = PodReasons(timeline)
    return dict([*_stuck_deployments(timeline.state, reasons), *_stuck_stateful_and_daemon_sets(timeline, reasons)])


def stalled_rollouts(timeline: Timeline) -> list[StalledRollout]:
    """Return the rollouts that are stuck at the end, then the reverted bad releases, then other late ones."""
    state, stuck = timeline.state, stuck_rollouts(timeline)
    late = defaultdict[tuple[str, str], list[float]](list)
    for event in timeline.events:
        if event.reason == "ProgressDeadlineExceeded":
            late["Deployment", event.name] += event.time_s, event.last_s or event.time_s
    stalls = [StalledRollout(state.owners[row], why) for row, why in stuck.items()]
    for row, why, (from_s, to_s) in _ended_releases(state):
        owner = state.owners[row]
        stalls.append(StalledRollout(owner, why, (from_s, to_s)))
        late[owner.kind, owner.key] = [time_s for time_s in late[owner.kind, owner.key] if not from_s <= time_s <= to_s]
    # A Deployment whose first pods never become Ready also exceeds its deadline, but has no rollout to report.
    others = (owner for row, owner in enumerate(state.owners) if _has_new_template(owner) and row not in stuck)
    return stalls + [StalledRollout(owner, "") for owner in others if late[owner.kind, owner.key]]


def _has_new_template(owner: Owner) -> bool:
    """Return True if the template of *owner* has changed. For a StatefulSet, only until the update completes."""
    return owner.current_template is not None and not owner.deleted


def _stuck_deployments(state: ClusterState, reasons: PodReasons) -> Iterator[tuple[int, str]]:
    """Yield the owner row and reason of each Deployment whose rollout lacks Ready new pods at the end."""
    is_ready = state.pod_active & state.pod_ready
    ready, all_ready = (Counter(rows[is_ready].tolist()) for rows in (state.pod_owner, pod_top_owners(state)))
    complete = state.records.get_or_create(Rollouts).complete
    for row, owner in enumerate(state.owners):
        if owner.kind != "ReplicaSet" or owner.parent == NO_OWNER or owner.deleted:
            continue
        deployment = state.owners[owner.parent]
        # A rollout can be under way even without Ready old pods.
        is_under_way = _has_new_template(deployment) and complete.get(owner.parent) != row
        desired = owner.replicas if is_under_way else min(owner.replicas, all_ready[owner.parent])
        if ready[row] >= desired or template_hash(owner.template) != template_hash(deployment.template):
            continue
        unready = _unready(state, row)
        if unready and (reason := reasons.explain_pod(unready[0])) and (why := STUCK_MESSAGES.get(reason.cause)):
            yield owner.parent, why
        elif not unready and (denial := reasons.denial(row)):
            yield owner.parent, f"its new pods are rejected ({denial.problem.rstrip('.')})"


def _stuck_stateful_and_daemon_sets(timeline: Timeline, reasons: PodReasons) -> Iterator[tuple[int, str]]:
    """Yield the owner row and reason of each StatefulSet and DaemonSet whose rollout is stuck at the end."""
    state = timeline.state
    for row, owner in enumerate(state.owners):
        if owner.kind not in REVISION_LABEL_KINDS or not _has_new_template(owner):
            continue
        present, pods = current_revision(state, row), np.flatnonzero(state.pod_owner == row).tolist()
        new = [pod for pod in pods if pod_revision(state, pod) == present]
        has_old = any(state.pod_active[pod] for pod in set(pods) - set(new))
        is_under_way = has_old or not any(timeline.changes("pod_ready").for_row(pod)[1].any() for pod in new)
        for pod in _unready(state, row):
            cause = reason.cause if (reason := reasons.explain_pod(pod)) else Cause.NONE
            if cause is Cause.OLD_REVISION:
                yield row, f"{state.pod_names[pod]} is stuck on a revision that never becomes Ready; delete that pod"
                break
            if cause in STUCK_MESSAGES and pod in new and is_under_way and owner.workload.update_strategy != "OnDelete":
                yield row, STUCK_MESSAGES[cause]
                break


def _unready(state: ClusterState, owner: int) -> list[int]:
    return np.flatnonzero(state.pod_active & ~state.pod_ready & (state.pod_owner == owner)).tolist()


def _ended_releases(state: ClusterState) -> Iterator[tuple[int, str, tuple[float, float]]]:
    """Yield (owner row, symptom, (first creation, last deletion)) for each bad release whose pods are gone."""
    releases = state.records.get_or_create(BadRevisions).releases
    bad = {
        release: BAD_RELEASE_MESSAGES[behaviour]
        for release, behaviour in releases.items()
        if behaviour in BAD_RELEASE_MESSAGES and release != current_revision(state, release[0])
    }
    pods = defaultdict[Revision, list[int]](list)
    for pod in np.flatnonzero(np.isin(pod_top_owners(state), [row for row, _ in bad])).tolist():
        if (revision := pod_revision(state, pod)) in bad:
            pods[revision].append(pod)
    for revision, rows in pods.items():
        deleted_s = state.pod_deleted_s[rows]
        if not state.pod_active[rows].any() and not np.isnan(deleted_s).all():
            yield revision[0], bad[revision], (float(state.pod_created_s[rows].min()), float(np.nanmax(deleted_s)))
