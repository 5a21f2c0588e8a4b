"""The outcome of each Job: complete, failed, running or unable to finish, and why."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated

from gxsim.kube.kubelet.pod_timing import PodLifecycles, RunTimes
from gxsim.kube.state import NO_OWNER, ClusterState, Event, top_owner
from gxsim.kube.state.ownership import owners_of_kind
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Jobs
from gxsim.model.base.model_options import ADD_RUN_TIME
from gxsim.model.base.table import Row, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.results.job_pods import JobPods
from gxsim.simulation.results.pod_reasons import missing_pvc_reason
from gxsim.util.units import human_duration, listed

COMPLETE, FAILED, CANNOT_END, RUNNING, WAITING = "complete", "failed", "cannot end", "running", "waiting"
SUSPENDED, REPLACED, DELETED = "suspended", "replaced", "deleted"
# Reasons of the condition Failed, and the interim conditions (kubernetes staging/src/k8s.io/api/batch/v1/types.go).
FAILURES = ("BackoffLimitExceeded", "DeadlineExceeded", "PodFailurePolicy", "FailedIndexes", "MaxFailedIndexesExceeded")
COMPLETED = "Completed"  # an Event reason
FAILURE_TARGET, SUCCESS_CRITERIA_MET = INTERIM = ("FailureTarget", "SuccessCriteriaMet")
AssumedRun = Annotated[float | None, "Assumed pod run time; empty if the Model configures it"]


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
    owners, named = timeline.state.owners, defaultdict[str, list[int]](list)
    for row in owners_of_kind(timeline.state, "Job"):
        named[owners[row].key].append(row)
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
