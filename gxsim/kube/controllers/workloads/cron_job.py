"""The CronJob controller (pkg/controller/cronjob).

A CronJob's Jobs share its pod template. Adding the Job name labels would create one template per Job, and nothing here
selects by them. A skipped run emits one Event, whereas Kubernetes repeats JobAlreadyActive on every sync.
"""

import math
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from email.utils import format_datetime
from typing import NamedTuple

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import admit_owner
from gxsim.kube.controllers.common.informer import TOLERANCE_S, WorkQueue
from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.state import NO_OWNER, ClusterState, Event, Owner
from gxsim.kube.state.ownership import owners_of_kind
from gxsim.kube.state.workloads import CountedJob, Jobs
from gxsim.model.k8s.cluster import CronSchedule
from gxsim.model.k8s.control_plane import ControlPlane

SAME_TIME_S = 60.0  # Tolerance for rounding between the start time and the snapshot time.
ON_TIME_S = 0.001  # Tolerance for rounding in Unix times.
MANY_MISSED = 100  # More missed starts than this cause a warning. Only the last one is run.


class DueRun(NamedTuple):
    """A run of the CronJob in row ``cron_job``. ``previous_job`` is NO_OWNER if it has had none."""

    cron_job: int
    due_unix_s: float
    previous_job: int
    is_certain: bool  # to start now
    next_s: float  # when the CronJob is synced for its next run


class _RunTimes(NamedTuple):
    due_unix_s: float
    is_on_time: bool
    next_s: float


class CronJob:
    """Creates Jobs on schedule, and runs the most recent missed start if its deadline allows."""

    watches = frozenset({"CronJob"})

    def __init__(self, control_plane: ControlPlane, *, admission: Admission, began_unix_s: float = 0.0):
        """Create the controller. Simulation time 0 is the Unix time *began_unix_s*."""
        self.control_plane, self.admission, self.began_unix_s = control_plane, admission, began_unix_s
        self.queue = WorkQueue("CronJob", control_plane)
        self._schedules: dict[tuple[str, str | None], Schedule] = {}  # Keyed by (expression, time zone).
        self._jobs: dict[int, list[int]] = {}  # CronJob -> its Jobs, oldest first
        self._latest_job: dict[int, int] = {}  # by CronJob, even if the Job was deleted
        self._seen_jobs = 0

    def reconcile(self, state: ClusterState, now: float) -> bool:
        jobs = owners_of_kind(state, "Job")
        for row in jobs[self._seen_jobs :]:
            owner = state.owners[row]
            self._latest_job[owner.parent] = row
            if not owner.deleted:
                self._jobs.setdefault(owner.parent, []).append(row)
        self._seen_jobs = len(jobs)
        return self.queue.work(state, now, self._sync)

    def due(self, state: ClusterState, now: float) -> float:
        return self.queue.due_s

    def _sync(self, state: ClusterState, owner: int, now: float) -> bool:
        """Prune the CronJob's history and start its due run, or delete its Jobs if it was deleted.

        Return True if a Job was created or deleted.
        """
        controller = state.owners[owner]
        jobs = self._jobs[owner] = [job for job in self._jobs.get(owner, ()) if not state.owners[job].deleted]
        if controller.deleted:
            for job in jobs:
                state.delete_owner(job)
            return bool(jobs)
        assert controller.workload.cron is not None
        changed = bool(jobs) and self._clean_up_history(state, controller.workload.cron, jobs)
        schedule = self._schedule(state, owner, controller.workload.cron, now)
        if schedule is None or controller.workload.cron.suspend or owner in state.records.get_or_create(Jobs).omitted:
            return changed
        return self._start_missed(state, owner, schedule, now) or changed

    def _schedule(self, state: ClusterState, owner: int, cron: CronSchedule, now: float) -> Schedule | None:
        """Return the parsed schedule. If its time zone is unknown, emit an Event and return None."""
        key = (cron.schedule, cron.time_zone or self.control_plane.time_zone)
        if key not in self._schedules:
            try:
                self._schedules[key] = Schedule(*key)
            except ValueError, KeyError:  # zoneinfo raises these for invalid and unknown names.
                self._emit(state, owner, "UnknownTimeZone", f"invalid timeZone: {cron.time_zone}", now)
                return None
        return self._schedules[key]

    # ---- starts -------------------------------------------------------------------------------------------------

    def _start_missed(self, state: ClusterState, owner: int, schedule: Schedule, now: float) -> bool:
        """Start the most recent due run, subject to the deadline and concurrency policy, and queue the next sync.

        Return True if a Job was created or deleted.
        """
        controller = state.owners[owner]
        cron = controller.workload.cron
        assert cron is not None
        unix_s = self.began_unix_s + now + TOLERANCE_S
        next_s = self._next_sync_s(schedule, unix_s)
        if not math.isinf(next_s):
            self.queue.add([owner], next_s)
        jobs = state.records.get_or_create(Jobs)
        known_s = jobs.scheduled_unix_s.get(owner, self.began_unix_s + max(controller.created_s, 0.0))
        if abs(self.began_unix_s - (state.cluster.taken_unix_s or self.began_unix_s)) > SAME_TIME_S:
            known_s = max(known_s, self.began_unix_s)  # The run starts at a different time from the snapshot.
        since_s = known_s if cron.starting_deadline_s is None else max(known_s, unix_s - cron.starting_deadline_s)
        due_s = schedule.last(unix_s, since_s)
        if math.isinf(due_s):
            late_s = schedule.last(unix_s, max(known_s, self.began_unix_s))
            if not math.isinf(late_s) and _record_skipped_run(jobs, owner, late_s):
                message = (
                    f"Missed scheduled time to start a job: {format_datetime(datetime.fromtimestamp(late_s, UTC))}"
                )
                self._emit(state, owner, "MissSchedule", message, now)
            return False
        if _count_missed_starts(schedule, since_s, unix_s) > MANY_MISSED:
            message = "too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew"
            self._emit(state, owner, "TooManyMissedTimes", message, now)
        active = [job for job in self._jobs[owner] if not jobs.is_finished(job)]
        if active and cron.concurrency_policy == "Forbid":
            message = "Not starting job because prior execution is running and concurrency policy is Forbid"
            if _record_skipped_run(jobs, owner, due_s):
                self._emit(state, owner, "JobAlreadyActive", message, now)
            return False
        if cron.concurrency_policy == "Replace":
            for job in active:
                state.delete_owner(job)
                self._emit(state, owner, "SuccessfulDelete", f"Deleted job {state.owners[job].name}", now)
        if not self._create(state, owner, due_s, now):
            self.queue.retry(state, owner, now)
            return bool(active) and cron.concurrency_policy == "Replace"
        self.queue.forget(owner)
        jobs.scheduled_unix_s[owner] = due_s
        return True

    def _next_sync_s(self, schedule: Schedule, unix_s: float) -> float:
        return schedule.after(unix_s) - self.began_unix_s + self.control_plane.cron_start_delay_s

    def _create(self, state: ClusterState, owner: int, due_s: float, now: float) -> bool:
        """Create the Job that is due at the Unix time *due_s*. Return False if a quota rejects it."""
        job = build_job(state, owner, _job_name(state.owners[owner], due_s), now)
        if not admit_owner(state, job, self.admission, now):
            return False
        state.add_owner(job)
        self._emit(state, owner, "SuccessfulCreate", f"Created job {job.name}", now)
        return True

    # ---- fast-forward -------------------------------------------------------------------------------------------

    def find_due_runs(self, state: ClusterState, now: float) -> tuple[list[DueRun], float]:
        """Return the runs that are due at *now*, and when the next sync of any CronJob follows."""
        owners, next_s = self.queue.peek(now)
        jobs, runs = state.records.get_or_create(Jobs), []
        times: dict[tuple[str, str | None, float], _RunTimes] = {}  # Many CronJobs have the same schedule.
        for owner in owners:
            if owner in jobs.omitted:
                continue
            controller = state.owners[owner]
            cron = controller.workload.cron
            assert cron is not None
            since_s = jobs.scheduled_unix_s.get(owner)
            if since_s is None:
                since_s = self.began_unix_s + max(controller.created_s, 0.0)
            key = cron.schedule, cron.time_zone, since_s
            if (known := times.get(key)) is None:
                if (schedule := self._schedule(state, owner, cron, now)) is None:
                    continue
                known = times[key] = self._find_run_times(schedule, since_s, now)
                next_s = min(next_s, known.next_s)
            is_idle = all(map(jobs.is_finished, self._jobs.get(owner, ())))
            starts = known.is_on_time and is_idle and not (cron.suspend or controller.deleted)
            runs.append(DueRun(owner, known.due_unix_s, self._latest_job.get(owner, NO_OWNER), starts, known.next_s))
        return runs, next_s

    def _find_run_times(self, schedule: Schedule, since_unix_s: float, now: float) -> _RunTimes:
        unix_s = self.began_unix_s + now + TOLERANCE_S
        due_unix_s = schedule.last(unix_s, since_unix_s)
        is_on_time = unix_s - due_unix_s < self.control_plane.cron_start_delay_s + ON_TIME_S
        return _RunTimes(due_unix_s, is_on_time, self._next_sync_s(schedule, unix_s))

    def count_runs(self, state: ClusterState, durations_s: Mapping[DueRun, float], now: float) -> None:
        """Record that each run in *durations_s* starts at *now* and completes, and move its sync to the next run."""
        jobs = state.records.get_or_create(Jobs)
        for run, took_s in durations_s.items():
            name = _job_name(state.owners[run.cron_job], run.due_unix_s)
            jobs.counted.append(CountedJob(run.cron_job, name, now, now + took_s))
            jobs.scheduled_unix_s[run.cron_job] = run.due_unix_s
        self.queue.postpone({run.cron_job: run.next_s for run in durations_s}, now)

    def omit_runs(self, state: ClusterState, cron_job: int) -> None:
        """Leave out the due run of *cron_job* and all later ones."""
        state.records.get_or_create(Jobs).omitted.add(cron_job)

    # ---- history ------------------------------------------------------------------------------------------------

    def _clean_up_history(self, state: ClusterState, cron: CronSchedule, jobs: list[int]) -> bool:
        """Delete the oldest finished Jobs beyond the successful and failed history limits."""
        records = state.records.get_or_create(Jobs)
        finished = [job for job in jobs if records.is_finished(job)]
        old: list[int] = []
        for complete, limit in ((True, cron.successful_history), (False, cron.failed_history)):
            ended = [job for job in finished if records.statuses[job].complete == complete]
            old += ended[: max(0, len(ended) - limit)]
        for job in old:
            state.delete_owner(job)
        return bool(old)

    def _emit(self, state: ClusterState, owner: int, reason: str, message: str, now: float) -> None:
        controller = state.owners[owner]
        state.emit(Event(now, "CronJob", controller.key, reason, message))


def _job_name(cron_job: Owner, due_unix_s: float) -> str:
    """Name a Job after its scheduled minute."""
    return f"{cron_job.name}-{int(due_unix_s // 60)}"


def _record_skipped_run(jobs: Jobs, cron_job: int, due_unix_s: float) -> bool:
    """Record that the run due at *due_unix_s* was skipped, and return True the first time so that it gets one Event."""
    is_new = jobs.skipped_unix_s.get(cron_job) != due_unix_s
    jobs.skipped_unix_s[cron_job] = due_unix_s
    return is_new


def _count_missed_starts(schedule: Schedule, since_s: float, unix_s: float) -> float:
    """Estimate the number of missed starts from the interval between the first two (mostRecentScheduleTime)."""
    first_s = schedule.after(since_s)
    second_s = schedule.after(first_s)
    return 0.0 if unix_s < second_s else (unix_s - first_s) // (second_s - first_s) + 1


def build_job(state: ClusterState, cron_job: int, name: str, now: float) -> Owner:
    """Build a Job called *name* that shares the pod template of *cron_job*."""
    owner = state.owners[cron_job]
    workload = replace(
        owner.workload, kind="Job", name=name, cron=None, template=owner.template, replicas=owner.replicas
    )
    return Owner.from_workload(workload, parent=cron_job, created_s=now)
