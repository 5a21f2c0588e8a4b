"""Job and CronJob metrics (kube-state-metrics internal/store/job.go and cronjob.go)."""

from collections.abc import Iterable, Iterator
from operator import attrgetter

import numpy as np

from gxsim.kube.controllers.workloads.cron_schedule import Schedule
from gxsim.kube.state import PHASE_SUCCEEDED, Owner
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.signals import ABSENT, ALWAYS, NEVER, Signal, all_of, combine, constant, since, step_signal
from gxsim.monitoring.exporters.kube_state.controllers import (
    WorkloadHistory,
    owner_reference,
    spec_metric,
    spec_samples,
    status_metric,
    workload_families,
)
from gxsim.monitoring.exporters.kube_state.families import (
    Sample,
    above_zero,
    equal_to,
    negate,
    over_time,
    sum_counts,
    unix_s,
)
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory

FAILURE_REASONS = ("BackoffLimitExceeded", "DeadlineExceeded", "Evicted")  # jobFailureReasons in job.go
MAX_SCHEDULE_PERIOD_S = 366 * 86400.0  # How far back the last scheduled time is searched.


def _final_status(job: WorkloadHistory) -> JobStatus:
    """Return the status of *job* at the end of the run."""
    return job.run.state.records.get_or_create(Jobs).statuses.get(job.row) or JobStatus()


def _has_ended(job: WorkloadHistory, *, complete: bool | None = None) -> Signal:
    """Return a signal that is 1 once *job* has finished.

    If *complete* is True only success counts, and if it is False only failure.
    """
    final = _final_status(job)
    return since(final.ended_s) if final.ended_s is not None and complete in (None, final.complete) else NEVER


def _final_condition(job: WorkloadHistory, *, complete: bool) -> Iterator[ExposedSeries]:
    """Yield the Complete or Failed condition of *job*, which exists only once it has that outcome."""
    ended = job.object._replace(exists=all_of(job.object.exists, _has_ended(job, complete=complete)))
    return ended.condition(ALWAYS)


def _ended_pods(job: WorkloadHistory, *, succeeded: bool) -> Signal:
    """Count the pods of *job* that have succeeded or, if *succeeded* is False, have failed or been deleted.

    The count never exceeds that of the Job's final status.
    """

    def has_ended(pod: PodHistory) -> Signal:
        active, has_succeeded = pod.is_active, pod.phase.values[-1] == PHASE_SUCCEEDED
        end_s = active.times_s[-1] if len(active.values) > 1 and not active.values[-1] else np.inf
        return since(float(end_s)) if has_succeeded == succeeded else NEVER

    name = "succeeded" if succeeded else "failed"
    first, last = getattr(job.owner.workload, name), getattr(_final_status(job), name)
    counted = (job.count(has_ended), _has_ended(job))
    return job.status(combine(lambda pods, is_over: np.where(is_over, last, np.minimum(first + pods, last)), *counted))


def _failed_pods(job: WorkloadHistory) -> Iterator[ExposedSeries]:
    """Yield ``kube_job_status_failed``. Once the Job fails for a known reason, that reason replaces the count."""
    count, end = _ended_pods(job, succeeded=False), _final_status(job).end
    has_reasons = all_of(_has_ended(job, complete=False), above_zero(count))
    for reason in FAILURE_REASONS:
        yield job.object.series(constant(end is not None and end.reason == reason).during(has_reasons), reason=reason)
    yield job.object.series(count.during(negate(has_reasons)) if end and end.reason in FAILURE_REASONS else count)


def _timestamp_series(job: WorkloadHistory, time_s: float | None) -> Iterator[ExposedSeries]:
    """Yield a series with the Unix time of *time_s* from then on, or nothing if it is None."""
    if time_s is not None:
        yield job.object.series(constant(unix_s(job.run, time_s)).during(since(time_s)))


def _latest_timestamp(updates: Iterable[tuple[float, float]], before: float | None) -> Signal:
    """Build a signal from *updates*, pairs of a time of the run and the Unix timestamp written then.

    Before the first it is *before*, or absent if that is None.
    """
    pairs = sorted(updates)
    return step_signal([at_s for at_s, _ in pairs], [value for _, value in pairs], ABSENT if before is None else before)


def _last_schedule(cron_job: WorkloadHistory) -> Signal:
    """Return ``lastScheduleTime``. Jobs created in the run are named after the minute in which they were due."""
    made = (job.owner for job in cron_job.children if job.owner.created_s >= 0)
    due = [(job.created_s, job.name.rpartition("-")[2]) for job in made]
    minutes = ((at_s, 60.0 * int(minute)) for at_s, minute in due if minute.isdecimal())
    return _latest_timestamp(minutes, cron_job.owner.workload.last_schedule_unix_s or _last_due_unix_s(cron_job))


def _parse_schedule(cron_job: WorkloadHistory) -> Schedule | None:
    """Parse the schedule of *cron_job*. Return None if its time zone is unknown."""
    cron = cron_job.owner.workload.cron
    assert cron is not None
    try:
        return Schedule(cron.schedule, cron.time_zone or cron_job.run.case.model.control_plane.time_zone)
    except ValueError, KeyError:
        return None


def _last_due_unix_s(cron_job: WorkloadHistory) -> float | None:
    """Return when a CronJob from a manifest was last due before the run.

    Return None if it is a live object, created during the run, or suspended.
    """
    owner, schedule, start_unix_s = cron_job.owner, _parse_schedule(cron_job), unix_s(cron_job.run, 0.0)
    if owner.workload.uid or owner.created_s > 0 or _is_suspended(owner) or schedule is None:
        return None
    due_unix_s = schedule.last(start_unix_s, start_unix_s - MAX_SCHEDULE_PERIOD_S)
    return due_unix_s if np.isfinite(due_unix_s) else None


def _next_schedule(cron_job: WorkloadHistory) -> Iterator[ExposedSeries]:
    """Yield the Unix time at which *cron_job* is next due. It is absent while the CronJob is suspended."""
    if (schedule := _parse_schedule(cron_job)) is None:
        return
    created_unix_s = unix_s(cron_job.run, max(cron_job.owner.created_s, 0.0))
    due = combine(
        lambda lasts: [schedule.after(created_unix_s if np.isnan(last) else last) for last in lasts],
        _last_schedule(cron_job),
    )
    yield cron_job.object.series(due.during(equal_to(over_time(cron_job.versions, _is_suspended), 0)))


def _last_success(cron_job: WorkloadHistory) -> Iterator[ExposedSeries]:
    """Yield the ``lastSuccessfulTime`` of *cron_job*.

    Without a recorded one, its last due Job is assumed to have succeeded.
    """
    ends_s = [
        final.ended_s for final in map(_final_status, cron_job.children) if final.complete and final.ended_s is not None
    ]
    before = cron_job.owner.workload.last_success_unix_s or _last_due_unix_s(cron_job)
    ends = [(end_s, end_unix_s) for end_s in ends_s if (end_unix_s := unix_s(cron_job.run, end_s)) > (before or 0)]
    yield cron_job.object.series(_latest_timestamp(ends, before))


def _active_jobs(cron_job: WorkloadHistory) -> Signal:
    return sum_counts(
        all_of(over_time(job.versions, lambda _: 1), negate(_has_ended(job))) for job in cron_job.children
    )


def _is_suspended(owner: Owner) -> bool:
    return owner.workload.cron is not None and owner.workload.cron.suspend


def _cron_info(owner: Owner) -> Iterator[Sample]:
    if (cron := owner.workload.cron) is not None:
        labels = {"schedule": cron.schedule, "concurrency_policy": cron.concurrency_policy}
        yield {**labels, "timezone": cron.time_zone or "local"}, 1


FAMILIES = {
    **workload_families(
        "Job",
        {
            "complete": lambda job: _final_condition(job, complete=True),
            "failed": lambda job: _final_condition(job, complete=False),
            "info": spec_metric(lambda _: 1),
            "owner": owner_reference,
            "spec_active_deadline_seconds": spec_metric(attrgetter("workload.active_deadline_s")),
            "spec_completions": spec_metric(attrgetter("workload.completions")),
            "spec_parallelism": spec_metric(attrgetter("workload.parallelism")),
            "status_active": status_metric(lambda job: job.count(attrgetter("is_active"))),
            "status_completion_time": lambda job: _timestamp_series(
                job, _final_status(job).ended_s if _final_status(job).complete else None
            ),
            "status_failed": _failed_pods,
            "status_start_time": lambda job: _timestamp_series(job, _final_status(job).started_s),
            "status_succeeded": lambda job: [job.object.series(_ended_pods(job, succeeded=True))],
        },
    ),
    **workload_families(
        "CronJob",
        {
            "info": spec_samples(_cron_info),
            "next_schedule_time": _next_schedule,
            "spec_suspend": spec_metric(_is_suspended),
            "status_active": status_metric(_active_jobs),
            "status_last_schedule_time": status_metric(_last_schedule),
            "status_last_successful_time": _last_success,
        },
    ),
}
