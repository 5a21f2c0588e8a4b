"""The table of CronJob runs: which started on time, which were late or skipped, and why."""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Annotated

import numpy as np

from gxsim.kube.controllers.common.informer import TOLERANCE_S
from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.state import Event
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Jobs
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.results.jobs import (
    COMPLETE,
    JOBS,
    LATE_S,
    AssumedRun,
    JobOutcomeRow,
    JobPods,
    assumed_run_s,
    counted_job_rows,
    job_rows,
)
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at

FORBID, DEADLINE, CONTROLLER_DOWN, SUSPENDED, OTHER = range(5)  # the reasons for skipped runs that have a column
# nothing went wrong; the Job just takes longer than the schedule allows
STILL_RUNNING = "the previous Job is still running"
IS_SUSPENDED = "the CronJob is suspended"
ON_SCHEDULE = ("", IS_SUSPENDED, STILL_RUNNING)  # reasons for skipped or late runs that no fault causes
CONTROL_PLANE_IS_DOWN = "the control plane is down"


class CronJobRow(Row, frozen=True):
    """Scheduled, started, late and skipped runs of each CronJob, and the results of its Jobs."""

    cron_job: Annotated[str, "Namespace and name of the CronJob", "CronJob"]
    schedule: Annotated[str, "Cron schedule"]
    concurrency_policy: Annotated[str, "Allow, Forbid or Replace"]
    due: Annotated[int, "Scheduled runs, including a missed run from before the start that was caught up", "Due"]
    started: Annotated[int, "Runs for which a Job was created", "Started"]
    late: Annotated[int, "Runs that started more than a minute late", "Late"]
    most_late_s: Annotated[float | None, "Longest delay; empty if no run was late"]
    made_up_s: Annotated[float | None, "Start time of the most delayed run"]
    skipped: Annotated[int, "Runs for which no Job was created", "Skipped"]
    skipped_forbid: Annotated[int, "Runs skipped by concurrencyPolicy: Forbid"]
    skipped_deadline: Annotated[int, "Runs that missed startingDeadlineSeconds while the control plane was down"]
    skipped_controller_away: Annotated[
        int, "Other runs missed while the control plane was down; only the latest is caught up"
    ]
    skipped_suspended: Annotated[int, "Runs skipped because the CronJob was suspended"]
    skipped_other: Annotated[int, "Runs skipped for another reason, such as a quota"]
    succeeded: Annotated[int, "Jobs that completed during the run", "Succeeded"]
    failed: Annotated[int, "Jobs that failed or have the FailureTarget condition", "Failed"]
    without_success_s: Annotated[
        float, "Longest time without a completed Job, including the start and end of the run", "No success for"
    ]
    why_skipped: Annotated[str, "Main reason for skipped runs, if any"]
    skipped_for_that: Annotated[int, "Runs skipped for that reason"]
    why_late: Annotated[str, "Reason for the longest delay, if any"]
    assumed_run_s: AssumedRun


CRON_JOBS = TableSchema.of(CronJobRow, "cron_jobs", given_by=("gxsim run", "gxsim lose"))


def job_tables(timeline: Timeline, model: Model, began_unix_s: float) -> tuple[Table[JobOutcomeRow], Table[CronJobRow]]:
    """Build the tables ``jobs`` and ``cron_jobs`` for a run that starts at the Unix time *began_unix_s*."""
    pods, owners = JobPods(timeline), timeline.state.owners
    jobs = job_rows(pods, model)
    jobs_by_parent = defaultdict[int, dict[int, JobOutcomeRow]](dict)
    for job, row in jobs.items():
        jobs_by_parent[owners[job].parent][job] = row
    events_by_name = group_by((e for e in timeline.events if e.kind == "CronJob"), lambda event: event.name)
    all_jobs, counted_by_parent = list(jobs.values()), defaultdict[int, list[JobOutcomeRow]](list)
    for cron_job, job_row in counted_job_rows(timeline, model):
        counted_by_parent[cron_job].append(job_row)
        all_jobs.append(job_row)
    all_jobs.sort(key=lambda job: job.created_s)
    rows = [
        _CronJobRuns(pods, row, jobs_by_parent[row], counted_by_parent[row], events_by_name[owner.key]).row(
            model, began_unix_s
        )
        for row, owner in enumerate(owners)
        if owner.kind == "CronJob"
    ]
    return JOBS.build(all_jobs), CRON_JOBS.build(rows)


class _CronJobRuns:
    """The runs of the CronJob in owner *row*.

    *jobs* holds the ``jobs`` table rows of its simulated Jobs by owner row, and *counted* those of its other Jobs.
    """

    def __init__(
        self,
        pods: JobPods,
        row: int,
        jobs: Mapping[int, JobOutcomeRow],
        counted: Sequence[JobOutcomeRow],
        events: Sequence[Event],
    ):
        self.pods, self.timeline, self.owner_row, self.jobs = pods, pods.timeline, row, jobs
        self.owner = pods.state.owners[row]
        assert self.owner.workload.cron is not None
        self.cron = self.owner.workload.cron
        self.starts_s = [event.time_s for event in events if event.reason == "SuccessfulCreate"]
        self.starts_s = sorted([*self.starts_s, *(job.created_s for job in counted)])
        ends_s = (job.ended_s for job in (*jobs.values(), *counted) if job.outcome == COMPLETE)
        self.successes_s = sorted(ended_s for ended_s in ends_s if ended_s is not None)
        self.rejection = next((e.message for e in events if e.reason in ("FailedCreate", "UnknownTimeZone")), "")
        self.by_creation = sorted((job.created_s, owner) for owner, job in jobs.items())
        self.levels = [self.timeline.levels(name) for name in ("control_plane", "etcd_quorum")]

    def row(self, model: Model, began_unix_s: float) -> CronJobRow:
        """Build this CronJob's row of the table ``cron_jobs``."""
        late, skipped_s = self._late_and_skipped(self._due_s(model, began_unix_s), model)
        skips = [self._obstacle(due_s) for due_s in skipped_s]
        counts = Counter(obstacle for obstacle, _ in skips)
        reason_counts = Counter(why for _, why in skips)
        why_skipped = max(reason_counts, key=lambda why: (why != STILL_RUNNING, reason_counts[why]), default="")
        most_late_s, made_up_s = max(late, default=(None, None))
        milestones_s = [max(0.0, self.owner.created_s), *self.successes_s, self._until_s()]
        return CronJobRow(
            cron_job=self.owner.key,
            schedule=self.cron.schedule,
            concurrency_policy=self.cron.concurrency_policy,
            due=len(self.starts_s) + len(skips),
            started=len(self.starts_s),
            late=len(late),
            most_late_s=most_late_s,
            made_up_s=made_up_s,
            skipped=len(skips),
            skipped_forbid=counts[FORBID],
            skipped_deadline=counts[DEADLINE],
            skipped_controller_away=counts[CONTROLLER_DOWN],
            skipped_suspended=counts[SUSPENDED],
            skipped_other=counts[OTHER],
            succeeded=len(self.successes_s),
            failed=sum(job.has_failed for job in self.jobs.values()),
            without_success_s=float(np.diff(milestones_s).max()),
            why_skipped=why_skipped,
            skipped_for_that=reason_counts[why_skipped],
            why_late=self._why_late(late),
            assumed_run_s=assumed_run_s(self.pods.state, self.owner_row, model),
        )

    def _until_s(self) -> float:
        """Return the end of the run, or for a deleted CronJob the first operator action after its last Job."""
        last_s = max([self.owner.created_s, *self.starts_s[-1:]])
        actions_s = (e.time_s for e in self.timeline.fault_events if e.by_operator and e.time_s >= last_s)
        return min(actions_s if self.owner.deleted else (), default=self.timeline.horizon_s)

    def _due_s(self, model: Model, began_unix_s: float) -> list[float]:
        """Return all times in the run at which the schedule fires."""
        try:
            schedule = Schedule(self.cron.schedule, self.cron.time_zone or model.control_plane.time_zone)
        except ValueError, KeyError:  # an unknown time zone; the controller starts none of these runs
            schedule = Schedule(self.cron.schedule)
        unix_s, until_s = began_unix_s + max(0.0, self.owner.created_s), self._until_s()
        if schedule.every_s:  # aligned with status.lastScheduleTime
            last_unix_s = self.pods.state.records.get_or_create(Jobs).scheduled_unix_s.get(self.owner_row, unix_s)
            unix_s -= (unix_s - last_unix_s) % schedule.every_s
        due_s = []
        while (unix_s := schedule.after(unix_s)) - began_unix_s <= until_s:
            due_s.append(unix_s - began_unix_s)
        return due_s

    def _late_and_skipped(self, due_s: list[float], model: Model) -> tuple[list[tuple[float, float]], list[float]]:
        """Return the (delay, start time) of each late run, and the due time of each skipped run.

        A Job belongs to the latest scheduled time before its creation (mostRecentScheduleTime).
        """
        starts_s = {bisect_right(due_s, start_s + TOLERANCE_S) - 1: start_s for start_s in reversed(self.starts_s)}
        delays = [(start_s - due_s[run], start_s) for run, start_s in starts_s.items() if run >= 0]
        last_s = self.timeline.horizon_s - model.control_plane.cron_start_delay_s - 1.0  # later runs may still start
        skipped_s = [time_s for run, time_s in enumerate(due_s) if run not in starts_s and time_s < last_s]
        return [delay for delay in delays if delay[0] > LATE_S], skipped_s

    def _why_late(self, late: Sequence[tuple[float, float]]) -> str:
        """Explain the longest delay in *late*; "" if no run was late."""
        if not late:
            return ""
        delay_s, start_s = max(late)
        obstacle, why = self._obstacle(start_s - delay_s)
        return CONTROL_PLANE_IS_DOWN if obstacle == DEADLINE else why

    def _obstacle(self, due_s: float) -> tuple[int, str]:
        """Explain why the run due at *due_s* did not start on time.

        Return the kind of obstacle, such as ``FORBID``, and the explanation as a clause.
        """
        if self.cron.suspend:
            return SUSPENDED, IS_SUSPENDED
        if self._is_control_plane_down(due_s + 1.0):
            deadline_s = self.cron.starting_deadline_s
            if deadline_s is not None and self._is_control_plane_down(due_s + deadline_s):
                return DEADLINE, f"startingDeadlineSeconds expires while {CONTROL_PLANE_IS_DOWN}"
            return CONTROLLER_DOWN, CONTROL_PLANE_IS_DOWN
        job = self._active_job(due_s) if self.cron.concurrency_policy == "Forbid" else None
        if job is None:
            return OTHER, f"no Job is created ({self.rejection or 'reason unknown'})"
        if self.pods.has_pending_pod(job, due_s):
            return FORBID, "the previous Job's pod is Pending"
        if held := self.pods.describe_stuck_pod(job, due_s):
            return FORBID, f"its Job cannot finish while {held}"
        setback = self.pods.describe_disruption(job)
        return FORBID, f"the previous Job has not finished: {setback}" if setback else STILL_RUNNING

    def _is_control_plane_down(self, time_s: float) -> bool:
        """Return True if a control-plane component is down, or etcd accepts no writes, at *time_s*."""
        return any(at(times_s, values, time_s, 1.0) < 1 for times_s, values in self.levels)

    def _active_job(self, time_s: float) -> int | None:
        """Return the owner row of the latest Job created before *time_s* if it was still active then; else None."""
        position = bisect_right(self.by_creation, (time_s, -1))
        if not position:
            return None
        job = self.by_creation[position - 1][1]
        ended_s = self.jobs[job].ended_s
        return job if ended_s is None or ended_s >= time_s else None
