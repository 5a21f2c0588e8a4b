"""The Job controller, which runs pods until enough of them succeed (pkg/controller/job)."""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import ClassVar

from msgspec import Struct

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.pod_control import NewPod, try_create_pod
from gxsim.kube.controllers.common.deletion import delete_pod, has_finalizer
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.workloads.job_counts import (
    COMPLETIONS_REACHED,
    DEADLINE,
    count_pods,
    count_remaining_pods,
    evaluate_job_limits,
    finished_s,
    is_failed,
    replaces_only_failed,
    track_job_pod,
)
from gxsim.kube.controllers.workloads.replica_set import is_active, new_replica, next_pod_name
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, PHASE_SUCCEEDED, ClusterState, Event
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.records import CONTROLLERS, LogCursor, copy_record
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.control_plane import ControlPlane
from gxsim.model.k8s.job import FAILURE_TARGET, SUCCESS_CRITERIA_MET, JobEnd

PodRank = tuple[tuple[float, ...], str, int]

NO_INDEX = -1
# The Job and then its pod, or after a restart its status and then the finalizers (trackJobStatusAndRemoveFinalizers).
FIRST_WRITES = 2
# SyncJobBatchPeriod, DefaultJobApiBackOff and MaxJobApiBackOff in pkg/controller/job/job_controller.go
BATCH_PERIOD_S = 1.0
RETRY_S, MAX_RETRY_S = 1.0, 60.0


class Job:
    """Runs up to ``parallelism`` pods at once, and replaces failed pods up to ``backoffLimit`` times."""

    watches = frozenset({"Job"})

    def __init__(
        self,
        state: ClusterState,
        control_plane: ControlPlane,
        *,
        informer: Informer,
        admission: Admission,
        began_unix_s: float = 0.0,
        restarted_s: float | None = None,
        new_uid: Callable[[int], str] | None = None,
        burst_write_s: float = 0.0,
    ):
        """Create the controller. Simulation time 0 is the Unix time *began_unix_s*.

        If *restarted_s* is given, the controller restarted then and has lost all back-offs. Among equal excess pods,
        the one with the lowest *new_uid* is deleted first, or the youngest by default. *burst_write_s* is the latency
        of each write before a Job's first sync when many Jobs start together.
        """
        self._restarted_s = -math.inf if restarted_s is None else restarted_s
        self._new_uid, self._burst_write_s = new_uid or (lambda pod: ""), burst_write_s
        self.control_plane, self.informer, self.admission = control_plane, informer, admission
        self.began_unix_s = began_unix_s
        self.queue, self.statuses = state.records.get_or_create(JobQueue), state.records.get_or_create(Jobs).statuses
        if restarted_s is not None:
            for status in self.statuses.values():
                status.failures = 0

    def reconcile(self, state: ClusterState, now: float) -> bool:
        changed = [owner for owner in self.queue.owners.read_new(state.revised) if state.owners[owner].kind == "Job"]
        self._watch_pods(state, now)
        return self.work(state, now, changed)

    def due(self, state: ClusterState, now: float) -> float:
        return min(self.queue.due_s.values(), default=math.inf)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return the next sync or deadline, ignoring retries that failed since the last change at *still_s*."""
        idle = self._idle_retries(state, still_s)
        deadlines_s = (self._deadline_s(state.owners[job].workload, job) - MAX_RETRY_S for job in idle)
        return min([*deadlines_s, *(s for job, s in self.queue.due_s.items() if job not in idle)], default=math.inf)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s*, counting the retries that would fail as they have since *still_s*."""
        for job, event in self._idle_retries(state, still_s).items():
            if (tries := SkippedRetries.before(until_s, self.queue.due_s[job], MAX_RETRY_S)).times:
                state.emit(tries.aggregate(event))
                self.queue.failures[job] += tries.times
                self.queue.due_s[job] = tries.last_s + MAX_RETRY_S

    def _idle_retries(self, state: ClusterState, still_s: float) -> dict[int, Event]:
        """Return the last FailedCreate Event of each Job that was rejected after *still_s* and will retry the same pod.

        A Job with an index still in back-off is excluded.
        """
        return {
            job: event
            for job, event in self.queue.failure_events.items()
            if event.time_s > still_s
            and all(
                self._backoff_end_s(state, job, i, still_s) < still_s for i in self.statuses[job].awaiting_replacement
            )
        }

    def work(self, state: ClusterState, now: float, changed: Sequence[int] = ()) -> bool:
        """Sync the *changed* Jobs in order, then the due Jobs in random order. Return True if any Job was processed."""
        jobs = dict.fromkeys([*changed, *sorted(self.queue.take(now), key=state.owner_draw_key.__getitem__)])
        for job in jobs:
            if now < (first_s := self._first_sync_s(state, job)) - TOLERANCE_S:
                self.queue.add(job, first_s)
                continue
            self.informer.sync(state)
            self._sync(state, job, now)
        return bool(jobs)

    def fires_s(self, state: ClusterState) -> float:
        """Return when the next ``activeDeadlineSeconds`` expires, or inf."""
        return min(self._deadlines_s(state).values(), default=math.inf)

    def fire(self, state: ClusterState, now: float) -> bool:
        """Fail the Jobs whose deadline has expired, using the last known state of their pods.

        Return True if there were any.
        """
        late = [job for job, time_s in self._deadlines_s(state).items() if time_s <= now + TOLERANCE_S]
        for job in late:
            pods = [pod for pod in self.statuses[job].pods if state.pod_exists[pod] and is_active(state, pod)]
            self._decide(state, job, DEADLINE, now)
            count_remaining_pods(self.statuses[job])
            self._delete(state, pods, now)
        return bool(late)

    def _deadlines_s(self, state: ClusterState) -> dict[int, float]:
        """Return the deadline of each queued Job whose outcome is still undecided."""
        jobs = (job for job in self.queue.due_s if job in self.statuses and not state.owners[job].deleted)
        return {job: self._deadline_s(state.owners[job].workload, job) for job in jobs if not self.statuses[job].end}

    def _first_sync_s(self, state: ClusterState, job: int) -> float:
        """Return the earliest time at which *job* can sync after a burst of writes.

        Bursts occur because CronJobs start together and because a controller restart syncs all Jobs.
        """
        owner = state.owners[job]
        began_s = max(self._restarted_s, -math.inf if owner.parent == NO_OWNER else owner.created_s)
        return began_s + FIRST_WRITES * self._burst_write_s

    def _watch_pods(self, state: ClusterState, now: float) -> None:
        """Queue the Jobs whose pods have changed."""
        for pod in self.queue.pods.read_new(state.touched):
            owner = int(state.pod_owner[pod])
            if owner != NO_OWNER and state.owners[owner].kind == "Job" and not state.owners[owner].deleted:
                status = self.statuses.setdefault(owner, JobStatus())
                if status.ended_s is None:
                    track_job_pod(state, status, pod, now)
                    self.queue.add_batched(owner, now)

    def _sync(self, state: ClusterState, job: int, now: float) -> None:
        """Advance, expire or clean up *job*, then delete the pods that only its finalizer was keeping."""
        status = self.statuses.setdefault(job, JobStatus())
        pods = self.informer.pods_of(job)
        if state.owners[job].deleted:  # The garbage collector does this in a real cluster.
            self.queue.forget(job)
            self._delete(state, [pod for pod in pods if not state.pod_terminating[pod]], now)
        elif status.ended_s is not None:
            self._expire(state, job, status.ended_s, now)
        else:
            self._sync_unfinished(state, job, status, pods, now)
        for pod in pods:  # Remove pods that only their finalizer was keeping.
            is_due = state.pod_exists[pod] and state.details.pod_released[pod]
            if is_due and not has_finalizer(state, pod):
                state.delete(pod)

    def _sync_unfinished(self, state: ClusterState, job: int, status: JobStatus, pods: list[int], now: float) -> None:
        """Sync a Job that has not yet completed or failed (syncJob)."""
        workload = state.owners[job].workload
        if status.end is None:
            if status.started_s is None and not workload.suspend:
                status.started_s = self._to_api_time_s(now)
            unwritten = copy_record(status) if self._may_reject_status(state, workload, status, pods) else None
            end = count_pods(state, workload, status, now)
            end = end or evaluate_job_limits(state, workload, status, pods, is_late=self._is_late(workload, job, now))
            if end is None:
                if self._manage(state, job, status, pods, now) and unwritten is not None:
                    self.statuses[job] = unwritten
                    return
                end = COMPLETIONS_REACHED if _is_complete(state, workload, status, pods) else None
            if end is not None:
                self._decide(state, job, end, now)
        if status.end is not None:
            self._end(state, job, status, pods, now)
        if status.ended_s is None:
            self.informer.sync(state)
            self.queue.write(job, _counts(state, status, self.informer.pods_of(job)), now)

    def _may_reject_status(self, state: ClusterState, workload: Workload, status: JobStatus, pods: list[int]) -> bool:
        """Return True if the API server would reject a status update that counts a failed pod before a back-off.

        Some versions report 0 active pods during a back-off, which is invalid while a pod is Ready (kubernetes#139428).
        The failed pod then stays.
        """
        return (
            self.control_plane.job_backoff_keeps_pods
            and any(is_failed(state, workload, pod) for pod in status.pods)
            and any(state.pod_ready[pod] and is_active(state, pod) for pod in pods)
        )

    def _to_api_time_s(self, time_s: float) -> float:
        """Round a simulation time down to a whole Unix second, as API timestamps are."""
        fraction_s = self.began_unix_s % 1
        return math.floor(fraction_s + time_s + TOLERANCE_S) - fraction_s if math.isfinite(time_s) else time_s

    def _emit(self, state: ClusterState, job: int, reason: str, message: str, now: float, related: str = "") -> None:
        controller = state.owners[job]
        state.emit(Event(now, "Job", controller.key, reason, message, related=related))

    # ---- completion and failure ---------------------------------------------------------------------------------

    def _is_late(self, workload: Workload, job: int, now: float) -> bool:
        """Return True if ``activeDeadlineSeconds`` has expired. Otherwise queue a sync for when it will."""
        deadline_s = self._deadline_s(workload, job)
        if now + TOLERANCE_S < deadline_s < math.inf:
            self.queue.add(job, deadline_s)
        return deadline_s <= now + TOLERANCE_S

    def _deadline_s(self, workload: Workload, job: int) -> float:
        """Return when ``activeDeadlineSeconds`` expires, or inf if it is unset or the Job is not running."""
        status = self.statuses[job]
        if workload.active_deadline_s is None or status.started_s is None or workload.suspend or status.suspended:
            return math.inf
        return status.started_s + workload.active_deadline_s

    def _decide(self, state: ClusterState, job: int, end: JobEnd, now: float) -> None:
        """Record the Job's outcome *end*, which sets its interim condition, FailureTarget or SuccessCriteriaMet."""
        self.statuses[job].end = end
        if self.control_plane.job_end_waits_for_pods:
            self._emit(
                state, job, SUCCESS_CRITERIA_MET if end.succeeded else FAILURE_TARGET, end.message, now, end.reason
            )

    def _end(self, state: ClusterState, job: int, status: JobStatus, pods: list[int], now: float) -> None:
        """Delete the Job's remaining pods, and set Complete or Failed once none is terminating (enactJobFinished).

        A pod on a failed node can therefore keep its Job from finishing.
        """
        assert status.end is not None
        count_remaining_pods(status)
        running = [pod for pod in pods if state.pod_exists[pod] and state.pod_phase[pod] <= PHASE_RUNNING]
        self._delete(state, [pod for pod in running if not state.pod_terminating[pod]], now)
        if running and self.control_plane.job_end_waits_for_pods:
            return
        status.ended_s, status.complete = now, status.end.succeeded
        reason, message = ("Completed", "Job completed") if status.complete else (status.end.reason, status.end.message)
        self._emit(state, job, reason, message, now)
        self.queue.forget(job)
        state.touch_owner(job)

    def _expire(self, state: ClusterState, job: int, ended_s: float, now: float) -> None:
        """Delete a finished Job once ``ttlSecondsAfterFinished`` has passed (pkg/controller/ttlafterfinished)."""
        ttl_s = state.owners[job].workload.ttl_s
        if ttl_s is None:
            return
        expires_s = self._to_api_time_s(ended_s) + ttl_s
        if now < expires_s - TOLERANCE_S:
            self.queue.add(job, expires_s)
        else:
            state.delete_owner(job)

    # ---- pod management -----------------------------------------------------------------------------------------

    def _manage(self, state: ClusterState, job: int, status: JobStatus, pods: list[int], now: float) -> bool:
        """Create or delete pods to reach the desired active count (manageJob).

        Return True if a back-off delays creation.

        Excess pods are deleted without counting as failures.
        """
        workload = state.owners[job].workload
        active = [pod for pod in pods if is_active(state, pod)]
        _release_replaced(state, status, active)
        desired = 0 if workload.suspend else _desired_pods(workload, len(active), status.succeeded)
        waits = False
        if surplus := _surplus(state, workload, active, desired, key=lambda pod: self._rank_pod(state, pod)):
            for pod in surplus:
                status.pods.pop(pod, None)
            status.counted.update(surplus)
            self._delete(state, surplus, now)
        else:
            ending = [pod for pod in pods if state.pod_terminating[pod] and state.pod_phase[pod] <= PHASE_RUNNING]
            present = [*active, *(ending if replaces_only_failed(workload) else ())]
            indexes = _missing_indexes(state, workload, status, present=present, desired=desired)
            allowed = self._without_back_off(state, job, indexes, now)
            self._create(state, job, allowed, now)
            waits = bool(indexes) and not allowed
        self._sync_suspension(state, job, status, now)
        return waits

    def _rank_pod(self, state: ClusterState, pod: int) -> PodRank:
        """Return a sort key that puts the least advanced pod first.

        This follows ActivePods.Less in kubernetes pkg/controller/controller_utils.go. Times are compared in whole
        seconds. Kubernetes breaks ties by the arbitrary order of its cache.
        """
        ready = bool(state.pod_ready[pod])
        stages = (
            bool(state.pod_node[pod] != PENDING),
            int(state.pod_phase[pod]),
            ready,
            -self._to_api_time_s(float(state.pod_ready_since_s[pod])) if ready else 0.0,
            -int(state.pod_restarts[pod]),
            -self._to_api_time_s(float(state.pod_created_s[pod])),
        )
        return stages, self._new_uid(pod), -pod

    def _sync_suspension(self, state: ClusterState, job: int, status: JobStatus, now: float) -> None:
        """Update the Suspended condition. Resuming a Job restarts its deadline."""
        workload = state.owners[job].workload
        if workload.suspend == status.suspended:
            return
        status.suspended = workload.suspend
        status.started_s = None if workload.suspend else self._to_api_time_s(now)
        reason, message = ("Suspended", "Job suspended") if workload.suspend else ("Resumed", "Job resumed")
        self._emit(state, job, reason, message, now)
        self.queue.add(job, now + BATCH_PERIOD_S)

    def _without_back_off(self, state: ClusterState, job: int, indexes: list[int], now: float) -> list[int]:
        """Return the *indexes* that are not in back-off. If all are, queue a sync for when the first one expires."""
        allowed_s = [self._backoff_end_s(state, job, index, now) for index in indexes]
        allowed = [index for index, time_s in zip(indexes, allowed_s, strict=True) if time_s <= now + TOLERANCE_S]
        if indexes and not allowed:
            self.queue.add(job, max(min(allowed_s), now + BATCH_PERIOD_S))
        return allowed

    def _backoff_end_s(self, state: ClusterState, job: int, index: int, now: float) -> float:
        """Return when the Job's exponential back-off ends, or that of *index* with ``backoffLimitPerIndex``.

        Return -inf if there is no back-off.
        """
        status = self.statuses[job]
        failures, failed_s = status.failures, status.last_failure_s
        if state.owners[job].workload.job_rules.backoff_limit_per_index is not None:
            if index not in status.awaiting_replacement:
                return -math.inf
            failures = sum(status.index_failures[index])
            failed_s = finished_s(state, status.awaiting_replacement[index], status.index_failure_s[index], now)
        if failures == 0 or math.isinf(failed_s):
            return -math.inf
        backoff_s = self.control_plane.job_backoff_s * 2.0 ** min(failures - 1, 60)
        return self._to_api_time_s(failed_s) + min(self.control_plane.job_backoff_cap_s, backoff_s)

    def _create(self, state: ClusterState, job: int, indexes: list[int], now: float) -> None:
        """Create a pod for each of *indexes*, stopping at the first rejection."""
        for index in indexes:
            pod = try_create_pod(state, _new_pod(state, job, index), self.admission, now)
            if pod is None:
                self.queue.retry(job, now, state.last_event)
                return
            self.statuses[job].pods[pod] = math.inf
            self._emit(state, job, "SuccessfulCreate", f"Created pod: {state.pod_names[pod]}", now)
        self.queue.failures.pop(job, None)

    def _delete(self, state: ClusterState, pods: list[int], now: float) -> None:
        for pod in pods:
            delete_pod(state, pod, now)


class DueSyncs(Struct, frozen=True):
    """Runs the Job controller's due syncs before the kubelets, whose reports of the same instant are still in flight.

    The order decides how a pod is counted if it stops after exactly one batch period.
    """

    controller: Job

    def reconcile(self, state: ClusterState, now: float) -> bool:
        return bool(self.controller.queue.due_s) and self.controller.work(state, now)

    def due(self, state: ClusterState, now: float) -> float:
        return math.inf


def missing_job_pods(state: ClusterState, owner: int, pods: Sequence[int]) -> Iterator[NewPod]:
    """Yield the pods that a Job with existing *pods* should create, assuming that none has failed."""
    workload, active = state.owners[owner].workload, [pod for pod in pods if is_active(state, pod)]
    succeeded = [pod for pod in pods if state.pod_phase[pod] == PHASE_SUCCEEDED]
    status = JobStatus(completed_indexes={int(state.pod_ordinal[pod]) for pod in succeeded})
    desired = _desired_pods(workload, len(active), len(succeeded))
    for index in _missing_indexes(state, workload, status, present=active, desired=desired):
        yield _new_pod(state, owner, index)


def _new_pod(state: ClusterState, job: int, index: int) -> NewPod:
    """Build the next pod of *job*. For an Indexed Job, the completion *index* is its ordinal and part of its name."""
    pod = new_replica(state, job)
    return pod if index == NO_INDEX else replace(pod, name=next_pod_name(state, job, index=index), ordinal=index)


def _desired_pods(workload: Workload, active: int, succeeded: int) -> int:
    """Return the desired number of active pods. Without ``completions``, no pod is added after the first success."""
    if workload.completions is None:
        return active if succeeded else workload.parallelism
    return max(0, min(workload.parallelism, workload.completions - succeeded))


def _missing_indexes(
    state: ClusterState, workload: Workload, status: JobStatus, *, present: Sequence[int], desired: int
) -> list[int]:
    """Return the completion index of each pod to create, lowest first, or NO_INDEX if the Job is not Indexed.

    Pods are added to the *present* ones until there are *desired* pods. See firstPendingIndexes.
    """
    missing = max(0, desired - len(present))
    if not workload.job_rules.indexed:
        return [NO_INDEX] * missing
    taken = {int(state.pod_ordinal[pod]) for pod in present} | status.failed_indexes
    pending = (i for i in range(workload.completions or 0) if i not in status.completed_indexes and i not in taken)
    return list(islice(pending, missing))


def _surplus(
    state: ClusterState, workload: Workload, active: Sequence[int], desired: int, *, key: Callable[[int], PodRank]
) -> list[int]:
    """Return the *active* pods to delete (activePodsForRemoval).

    Pods beyond the last completion index come first, followed by the excess pods with the lowest *key*.
    """
    last = (workload.completions or 0) - 1 if workload.job_rules.indexed else math.inf
    beyond = [pod for pod in active if state.pod_ordinal[pod] > last]
    others = [pod for pod in active if pod not in beyond]
    return [*beyond, *sorted(others, key=key)[: len(others) - desired]] if len(others) > desired else beyond


def _release_replaced(state: ClusterState, status: JobStatus, active: Sequence[int]) -> None:
    """Remove the finalizer of each failed pod whose index is running again or is done.

    See getPodsWithDelayedDeletionPerIndex.
    """
    running = {int(state.pod_ordinal[pod]) for pod in active} if status.awaiting_replacement else set()
    for index in list(status.awaiting_replacement):
        if index in running or index in status.completed_indexes or index in status.failed_indexes:
            status.counted.add(status.awaiting_replacement.pop(index))


def _is_complete(state: ClusterState, workload: Workload, status: JobStatus, pods: Sequence[int]) -> bool:
    """Return True if enough pods have succeeded and none is active."""
    desired = 1 if workload.completions is None else workload.completions
    return status.succeeded >= desired and not any(is_active(state, pod) for pod in pods)


def _counts(state: ClusterState, status: JobStatus, pods: Sequence[int]) -> tuple[int, ...]:
    """Return the Job's counts of active, ready, terminating, succeeded and failed pods."""
    active = [pod for pod in pods if is_active(state, pod)]
    running = sum(bool(state.pod_phase[pod] <= PHASE_RUNNING) for pod in pods)
    ready = sum(bool(state.pod_ready[pod]) for pod in active)
    return len(active), ready, running - len(active), status.succeeded, status.failed


@dataclass(slots=True)
class JobQueue:
    """State record of the Job controller's work queue. Each Job is queued once, for its earliest time.

    A changed Job syncs immediately, and a changed pod syncs its Job after a batch period. Source:
    enqueueSyncJobImmediately, enqueueSyncJobBatched and enqueueSyncJobWithDelay in job_controller.go.
    """

    process: ClassVar[str] = CONTROLLERS
    pods: LogCursor = field(default_factory=LogCursor)
    owners: LogCursor = field(default_factory=LogCursor)
    due_s: dict[int, float] = field(default_factory=dict)
    failures: dict[int, int] = field(default_factory=dict)  # Consecutive syncs in which a pod was rejected.
    # The last rejection, once the back-off is at its maximum.
    failure_events: dict[int, Event] = field(default_factory=dict)
    # The pod counts last written to the status, and when.
    written: dict[int, tuple[tuple[int, ...], float]] = field(default_factory=dict)

    def add(self, job: int, time_s: float) -> None:
        """Sync *job* at *time_s*, unless it is already queued for an earlier time."""
        self.due_s[job] = min(time_s, self.due_s.get(job, math.inf))

    def add_batched(self, job: int, now: float) -> None:
        """Sync *job* after the batch period, or with the batch started by its last status write.

        The sync that follows a status write has nothing to do unless a pod changed, so it is queued only here.
        """
        open_s = self.written.get(job, ((), -math.inf))[1] + BATCH_PERIOD_S
        self.add(job, open_s if open_s > now + TOLERANCE_S else now + BATCH_PERIOD_S)

    def write(self, job: int, counts: tuple[int, ...], now: float) -> None:
        """Record a status write if the pod *counts* of *job* have changed."""
        if job not in self.written or self.written[job][0] != counts:
            self.written[job] = counts, now

    def retry(self, job: int, now: float, event: Event | None) -> None:
        """Requeue *job* with exponential back-off after the rejection in *event*."""
        failures = self.failures.get(job, 0)
        self.failures[job] = failures + 1
        backoff_s = min(MAX_RETRY_S, RETRY_S * 2.0 ** min(failures, 60))
        self.add(job, now + backoff_s)
        if event and self.due_s[job] == now + MAX_RETRY_S:
            self.failure_events[job] = event

    def take(self, now: float) -> list[int]:
        """Dequeue and return the Jobs that are due."""
        jobs = [job for job, time_s in self.due_s.items() if time_s <= now + TOLERANCE_S]
        for job in jobs:
            del self.due_s[job]
            self.failure_events.pop(job, None)
        return jobs

    def forget(self, job: int) -> None:
        """Drop the back-off and status of a finished or deleted *job*."""
        self.failures.pop(job, None)
        self.written.pop(job, None)
