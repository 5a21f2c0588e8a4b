"""The history of each Job's pods, and its outcome: complete, failed, running or unable to finish, and why."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Annotated

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.job_counts import replaces_only_failed
from gxsim.kube.kubelet.pod_timing import PodLifecycles, RunTimes
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_FAILED,
    PHASE_RUNNING,
    PHASE_SUCCEEDED,
    ClusterState,
    Event,
    top_owner,
)
from gxsim.kube.state.ownership import owners_of_kind
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Jobs
from gxsim.model.base.model_options import ADD_RUN_TIME
from gxsim.model.base.table import Row, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.results.pod_reasons import missing_pvc_reason
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at, combine, steps
from gxsim.util.units import human_duration, listed

COMPLETE, FAILED, CANNOT_END, RUNNING, WAITING = "complete", "failed", "cannot end", "running", "waiting"
SUSPENDED, REPLACED, DELETED = "suspended", "replaced", "deleted"
# Reasons of the condition Failed, and the interim conditions (kubernetes staging/src/k8s.io/api/batch/v1/types.go).
FAILURES = ("BackoffLimitExceeded", "DeadlineExceeded", "PodFailurePolicy", "FailedIndexes", "MaxFailedIndexesExceeded")
COMPLETED = "Completed"  # an Event reason
FAILURE_TARGET, SUCCESS_CRITERIA_MET = INTERIM = ("FailureTarget", "SuccessCriteriaMet")
AssumedRun = Annotated[float | None, "Assumed pod run time; empty if the Model configures it"]
LATE_S = 60.0  # a delay below the finest step of a cron schedule does not count
SLOW_START_S = 600.0  # from binding; pulling a large image can take minutes
SIGNALLED = 128  # higher exit codes come from signals
SAME_SYNC_S = 5.0  # between a CronJob's new Job and the deletion of the replaced Job's pods


class JobOutcomeRow(Row, frozen=True):
    """Outcome of each Job that was active during the run, including those of CronJobs."""

    job: Annotated[str, "Namespace and name of the Job", "Job"]
    cron_job: Annotated[str, "Namespace and name of the owning CronJob, if any"]
    created_s: Annotated[float, "Creation time; 0 if it existed at the start", "Created"]
    ended_s: Annotated[float | None, "Time when it was marked Complete or Failed; empty if not during the run", "Ended"]
    took_s: Annotated[float | None, "Time from creation until it finished or the run ended; empty if it was deleted"]
    outcome: Annotated[
        str,
        "complete, failed, cannot end, running, waiting (for a node or a pod), suspended, replaced (by the next "
        "Job of its CronJob) or deleted",
        "Outcome",
    ]
    reason: Annotated[str, "Reason for the final or interim condition, such as FailureTarget, if any"]
    pods: Annotated[int, "Number of pods", "Pods"]
    failed_pods: Annotated[int, "Pods that failed or were deleted before finishing"]
    succeeded_pods: Annotated[int, "Pods that succeeded"]
    why: Annotated[str, "What blocked or delayed the Job, if anything", "Why"]
    assumed_run_s: AssumedRun

    @property
    def has_failed(self) -> bool:
        """True if the Job has failed, or has the FailureTarget condition."""
        return self.outcome == FAILED or self.reason == FAILURE_TARGET


JOBS = TableSchema.of(JobOutcomeRow, "jobs", given_by=("gxsim run", "gxsim lose"))


def job_rows(pods: JobPods, model: Model) -> dict[int, JobOutcomeRow]:
    """Build the rows of the table ``jobs``, keyed by each Job's owner row."""
    state, events = pods.state, _events_by_job(pods.timeline)
    jobs = [job for job in pods.pods_by_job if not state.owners[job].workload.finished]
    tops = {job: top_owner(state, job) for job in jobs}
    run_s = {top: assumed_run_s(state, top, model) for top in set(tops.values())}
    return {job: _row(pods, job, events[job], run_s[tops[job]]) for job in jobs}


def counted_job_rows(timeline: Timeline, model: Model) -> Iterator[tuple[int, JobOutcomeRow]]:
    """Yield the CronJob's owner row and the ``jobs`` row of each Job that was counted instead of simulated."""
    state = timeline.state
    jobs = state.records.read(Jobs).counted
    run_s = {cron_job: assumed_run_s(state, cron_job, model) for cron_job in {job.cron_job for job in jobs}}
    for job in jobs:
        owner, is_complete = state.owners[job.cron_job], job.ended_s <= timeline.horizon_s
        row = JobOutcomeRow(
            job=f"{owner.namespace}/{job.name}",
            cron_job=owner.key,
            created_s=job.created_s,
            ended_s=job.ended_s if is_complete else None,
            took_s=min(job.ended_s, timeline.horizon_s) - job.created_s,
            outcome=COMPLETE if is_complete else RUNNING,
            reason=COMPLETED if is_complete else "",
            pods=1,
            failed_pods=0,
            succeeded_pods=int(is_complete),
            why="",
            assumed_run_s=run_s[job.cron_job],
        )
        yield job.cron_job, row


def job_ends(timeline: Timeline) -> dict[int, tuple[float, bool]]:
    """Map each finished Job's owner row to its end time and whether it, or a later Job of its CronJob, completed."""
    owners = timeline.state.owners
    ends = {job: end for job, events in _events_by_job(timeline).items() if (end := _final_event(events))}
    last_done = {owners[job].parent: job for job in sorted(ends) if ends[job].reason == COMPLETED}
    last_done.pop(NO_OWNER, None)
    return {
        job: (end.time_s, end.reason == COMPLETED or job < last_done.get(owners[job].parent, job))
        for job, end in ends.items()
    }


def _final_event(events: Sequence[Event]) -> Event | None:
    """Return the first of a Job's *events* that marks it Complete or Failed, or None."""
    return next((event for event in events if event.reason in (COMPLETED, *FAILURES)), None)


def assumed_run_s(state: ClusterState, owner: int, model: Model) -> float | None:
    """Return the assumed pod run time of the top-level Job or CronJob *owner*; None if *model* configures it."""
    if PodLifecycles(model.kubelet, model.pod_timings).has_run_time(state.owners[owner].template):
        return None
    return state.records.get_or_create(RunTimes).run_s.get(owner, model.kubelet.run_s)


def describe_assumed_run_times(run_s: Mapping[str, float | None]) -> str:
    """Describe the assumed run times in *run_s*, which is keyed by Job or CronJob name; "" if all are None."""
    names = defaultdict[float, list[str]](list)
    for name, time_s in run_s.items():
        if time_s is not None:
            names[time_s].append(name)
    parts = [f"of {listed(names[time_s], 3)} run for {human_duration(time_s)}" for time_s in names]
    return f"pods {listed(parts, 3)} (to change that, add {ADD_RUN_TIME})" if parts else ""


def _events_by_job(timeline: Timeline) -> dict[int, list[Event]]:
    """Group Job Events by owner row. If Jobs share a name, an Event belongs to the latest one created by then."""
    owners = timeline.state.owners
    named = group_by(owners_of_kind(timeline.state, "Job"), lambda row: owners[row].key)
    events = defaultdict[int, list[Event]](list)
    for event in timeline.events:
        if event.kind == "Job" and (rows := named.get(event.name)):
            events[max((row for row in rows if owners[row].created_s <= event.time_s), default=rows[0])].append(event)
    return events


def _row(pods: JobPods, job: int, events: Sequence[Event], run_s: float | None) -> JobOutcomeRow:
    """Build the ``jobs`` row of the Job in owner row *job*, given its *events* and its assumed run time."""
    owners, pod_rows = pods.state.owners, pods.pods_by_job[job]
    owner, created_s = owners[job], max(0.0, owners[job].created_s)
    end = _final_event(events)
    interim = next((event.reason for event in events if event.reason in INTERIM), "")
    if end is None:
        outcome, why = _unfinished_outcome(pods, job)
    else:
        outcome, why = COMPLETE if end.reason == COMPLETED else FAILED, ""
    until_s = pods.timeline.horizon_s if end is None else end.time_s
    return JobOutcomeRow(
        job=owner.key,
        cron_job="" if owner.parent == NO_OWNER else owners[owner.parent].key,
        created_s=created_s,
        ended_s=None if end is None else end.time_s,
        took_s=None if outcome in (REPLACED, DELETED) else until_s - created_s,
        outcome=outcome,
        reason=interim if end is None else end.reason,
        pods=len(pod_rows),
        failed_pods=int(pods.failed[pod_rows].sum()),
        succeeded_pods=int(pods.succeeded[pod_rows].sum()),
        why=why or pods.describe_disruption(job),
        assumed_run_s=run_s,
    )


def _unfinished_outcome(pods: JobPods, job: int) -> tuple[str, str]:
    """Return the outcome of a Job that is neither Complete nor Failed at the end, and what blocks it."""
    owner, horizon_s = pods.state.owners[job], pods.timeline.horizon_s
    if owner.deleted:
        cron = None if owner.parent == NO_OWNER else pods.state.owners[owner.parent].workload.cron
        return REPLACED if cron is not None and cron.concurrency_policy == "Replace" else DELETED, ""
    if owner.workload.suspend:
        return SUSPENDED, ""
    if pods.has_pending_pod(job, horizon_s):
        causes = (missing_pvc_reason(pods.timeline, pod) for pod in pods.pods_by_job[job])
        return WAITING, "its pod is Pending" + next((f": {cause}" for cause in causes if cause), "")
    if held := pods.describe_stuck_pod(job, horizon_s):
        return CANNOT_END, held
    return RUNNING if pods.pods_by_job[job] else WAITING, ""


class JobPods:
    """The history of the Job pods in a run. Arrays are indexed by pod row, and a time is inf if it never came.

    ``interrupted`` pods stopped, failed or were deleted before they succeeded. ``replaced`` pods were deleted for the
    next Job of their CronJob (concurrencyPolicy: Replace). ``pods_by_job`` maps each Job's owner row to its pods.
    """

    def __init__(self, timeline: Timeline):
        state = timeline.state
        self.timeline, self.state = timeline, state
        self.pods_by_job: dict[int, list[int]] = {row: [] for row in owners_of_kind(state, "Job")}
        for pod in np.flatnonzero(np.isin(state.pod_owner, list(self.pods_by_job))).tolist():
            self.pods_by_job[int(state.pod_owner[pod])].append(pod)
        self.bound_s = self._first_s("pod_node", PENDING, equal=False)
        self.deleted_s = self._first_s("pod_terminating", 1)
        succeeded_s, failed_s = (self._first_s("pod_phase", phase) for phase in (PHASE_SUCCEEDED, PHASE_FAILED))
        self.ended_s = np.minimum(succeeded_s, failed_s)
        awaited = [job for job in self.pods_by_job if replaces_only_failed(state.owners[job].workload)]
        self.succeeded = np.isfinite(succeeded_s) & (
            (succeeded_s <= self.deleted_s) | np.isin(state.pod_owner, awaited)
        )
        self.failed = ~self.succeeded & np.isfinite(np.minimum(failed_s, self.deleted_s))
        starts_s = (self._first_s("pod_phase", PHASE_RUNNING), self.ended_s, self.deleted_s)
        until_s = np.minimum.reduce(starts_s).clip(max=timeline.horizon_s)
        self.starting_s = (until_s - self.bound_s).clip(min=0.0)  # the time between binding and running
        self.replaced = self._find_replaced()
        self.interrupted = self._find_interrupted() & (np.minimum(self.ended_s, self.deleted_s) > 0)

    def _first_s(self, quantity: str, value: int, *, equal: bool = True) -> NDArray:
        """Return when the Timeline column *quantity* of each pod first equals *value*; inf if it never does.

        With ``equal=False``, return when it first differs from *value*.
        """
        changes, first_s = self.timeline.changes(quantity), np.full(len(self.state.pod_names), np.inf)
        matching = (changes.values == value) == equal
        np.minimum.at(first_s, changes.rows[matching], changes.times_s[matching])
        return first_s

    def _find_replaced(self) -> NDArray[np.bool_]:
        """Return a mask of the unfinished pods that a CronJob with ``concurrencyPolicy: Replace`` deleted."""
        owners, replaced = self.state.owners, np.zeros(len(self.deleted_s), bool)
        owned = (job for job in self.pods_by_job if owners[job].parent != NO_OWNER)
        for parent, jobs in group_by(owned, lambda job: owners[job].parent).items():
            cron = owners[parent].workload.cron
            if cron is not None and cron.concurrency_policy == "Replace":
                for job, following in pairwise(jobs):
                    after_s = self.deleted_s[self.pods_by_job[job]] - owners[following].created_s
                    replaced[self.pods_by_job[job]] = (after_s >= 0) & (after_s < SAME_SYNC_S)
        return replaced & (self.deleted_s < self.ended_s)

    def _find_past_deadline(self) -> NDArray[np.bool_]:
        """Return a mask of the pods that their Job deleted because activeDeadlineSeconds had passed."""
        overdue = np.zeros(len(self.deleted_s), bool)
        reasons = ("DeadlineExceeded", "FailureTarget")
        ends_s = {e.name: e.time_s for e in reversed(self.timeline.events) if e.kind == "Job" and e.reason in reasons}
        for job, pods in self.pods_by_job.items():
            owner = self.state.owners[job]
            end_s, deadline_s = ends_s.get(owner.key), owner.workload.active_deadline_s
            if end_s is not None and deadline_s is not None and end_s > owner.created_s + deadline_s - SAME_SYNC_S:
                overdue[pods] = np.isfinite(self.deleted_s[pods]) & (self.deleted_s[pods] >= end_s)
        return overdue

    def _find_interrupted(self) -> NDArray[np.bool_]:
        """Return a mask of the pods that failed, restarted, lost their node or otherwise stopped before succeeding.

        Deletion by ``concurrencyPolicy: Replace`` or activeDeadlineSeconds does not count.
        """
        serving, restarts = (self.timeline.changes(quantity) for quantity in ("pod_serving", "pod_restarts"))
        times_s, rows, values = combine([(serving.times_s, serving.rows, serving.values)], [0])
        times_s, rows, step = steps(times_s, rows, values[:, 0] > 0)
        stops = (step < 0) & (times_s < self.deleted_s[rows])
        times_s, rows = times_s[stops], rows[stops]
        ends = self.succeeded.astype(int)  # a pod that succeeds stops exactly once
        interrupted = (self.failed & ~self.replaced & ~self._find_past_deadline()) | (
            np.bincount(rows, minlength=len(ends)) > ends
        )
        interrupted[rows[np.isin(times_s, self.timeline.changes("node_down").times_s)]] = True
        interrupted[restarts.rows[(restarts.times_s > 0) & (restarts.values > 0)]] = True
        return interrupted

    def waited_s(self, job: int) -> float:
        """Return the time from the creation of *job* (at least 0) until its first pod was scheduled or deleted."""
        pods, owner = self.pods_by_job[job], self.state.owners[job]
        if not pods and (owner.deleted or owner.workload.suspend or not owner.workload.parallelism):
            return 0.0
        until_s = min((min(self.bound_s[pod], self.deleted_s[pod]) for pod in pods), default=np.inf)
        return float(min(until_s, self.timeline.horizon_s)) - max(0.0, owner.created_s)

    def describe_disruption(self, job: int) -> str:
        """Describe what disrupted or delayed *job*; "" if it ran as planned."""
        if lost := [pod for pod in self.pods_by_job[job] if self.interrupted[pod]]:
            nodes = self.timeline.changes("pod_node").for_row(lost[0])[1]
            where = f" on {self.state.nodes[nodes[0]].name}" if len(nodes) else ""
            if self._are_application_failures(lost):
                code = int(self.state.details.pod_exit_code[lost[-1]])
                pods = f"its pod{where} fails" if len(lost) == 1 else f"{len(lost)} of its pods fail"
                return f"{pods} with exit code {code}"
            return f"its pod{where} is interrupted" if len(lost) == 1 else f"{len(lost)} of its pods are interrupted"
        if (starting_s := float(self.starting_s[self.pods_by_job[job]].max(initial=0.0))) > SLOW_START_S:
            return f"its pod does not start for {human_duration(starting_s)}"
        waited_s = self.waited_s(job)
        return f"its pods are Pending for {human_duration(waited_s)}" if waited_s > LATE_S else ""

    def _are_application_failures(self, pods: list[int]) -> bool:
        """Return True if all *pods* exited with their own error while their nodes were healthy."""
        for pod in pods:
            has_ended = self.ended_s[pod] < self.deleted_s[pod] or self.state.pod_restarts[pod] > 0
            if not has_ended or not 0 < self.state.details.pod_exit_code[pod] < SIGNALLED:
                return False
            node = int(self.timeline.changes("pod_node").for_row(pod)[1].max())
            until_s = min(self.ended_s[pod], self.deleted_s[pod])
            for quantity in ("node_down", "node_kubelet_down"):
                times_s, values = self.timeline.changes(quantity).for_row(node)
                if ((values > 0) & (times_s >= self.bound_s[pod]) & (times_s <= until_s)).any():
                    return False
        return True

    def describe_stuck_pod(self, job: int, time_s: float) -> str:
        """Describe the pod on a failed node that keeps *job* from finishing at *time_s*; "" if there is none."""
        description, has_live_pod = "", False
        for pod in self.pods_by_job[job]:
            node = int(self._at("pod_node", pod, time_s, PENDING))
            if node == PENDING or self.ended_s[pod] <= time_s or not self._at("pod_exists", pod, time_s):
                continue
            name = self.state.nodes[node].name
            if not (self._at("node_down", node, time_s) or self._at("node_kubelet_down", node, time_s)):
                has_live_pod |= bool(self.deleted_s[pod] > time_s)
            elif self.deleted_s[pod] <= time_s:
                description = description or f"its pod is Terminating on {name}"
            else:
                return f"its pod is stuck on {name}, which is unreachable"
        return "" if has_live_pod else description

    def has_pending_pod(self, job: int, time_s: float) -> bool:
        """Return True if a pod of *job* has been Pending for more than a minute at *time_s*."""
        pods = self.pods_by_job[job]
        until_s = np.minimum(self.bound_s[pods], self.deleted_s[pods])
        return bool(((self.state.pod_created_s[pods] + LATE_S < time_s) & (until_s > time_s)).any())

    def _at(self, quantity: str, row: int, time_s: float, blank: float = 0) -> float:
        """Return the Timeline column *quantity* of a pod or node *row* at *time_s*; *blank* if not yet recorded."""
        return float(at(*self.timeline.changes(quantity).for_row(row), time_s, blank))

    def routine_mask(self) -> NDArray[np.bool_]:
        """Return a mask of the pods of CronJob runs that went as planned."""
        routine = np.zeros(len(self.deleted_s), bool)
        for job, pods in self.pods_by_job.items():
            if self.state.owners[job].parent != NO_OWNER and not self.describe_disruption(job):
                routine[pods] = True
        return routine

    def undisturbed_mask(self) -> NDArray[np.bool_]:
        """Return a mask of the Job pods that ended without interruption, so that their stop is no failure."""
        ended = self.succeeded | self.replaced | self._find_past_deadline()
        return np.isin(self.state.pod_owner, list(self.pods_by_job)) & ~self.interrupted & ended
