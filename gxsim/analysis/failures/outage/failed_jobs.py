"""Find the Jobs and run-to-completion pods that a failure or drain ends prematurely."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.result import ResultPart
from gxsim.analysis.base.runs.failures import MAX_WARM_UP_S
from gxsim.analysis.base.runs.runner import simulate_failures
from gxsim.analysis.failures.outage.effects import Effect, FailedJob, FailedPod
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_FAILED, PHASE_RUNNING, Event
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.ownership import describe_unsimulated_owner, unsimulated_owner
from gxsim.kube.state.selection import one_off_pods
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.notes import ABOUT_RUN_TIMES, UNKNOWN
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.job import FAILURE_TARGET
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.results.cron_jobs import CronJobRow, job_tables
from gxsim.simulation.results.jobs import JobOutcomeRow

JOB_FAILURE_FIELDS = {  # the Job field behind each reason of the condition Failed
    "BackoffLimitExceeded": "backoffLimit",
    "DeadlineExceeded": "activeDeadlineSeconds",
    "PodFailurePolicy": "podFailurePolicy",
    "FailedIndexes": "backoffLimitPerIndex",
    "MaxFailedIndexesExceeded": "maxFailedIndexes",
}


class FailedJobRow(Row, frozen=True):
    """Jobs that fail permanently because of the failure."""

    job: Annotated[str, "Namespace and name of the Job, or of its CronJob"]
    failed_s: Annotated[float, "When it fails"]
    decided_by: Annotated[str, "The field of the Job that makes it fail, such as backoffLimit"]
    still_runs: Annotated[bool | None, "Whether it is still running when the failure begins; empty if unknown"]


FAILED_JOBS = TableSchema.of(FailedJobRow, "failed_jobs", given_by=("gxsim lose",))


class FailedPodRow(Row, frozen=True):
    """Run-to-completion pods without a Job that fail because of the failure."""

    pod: Annotated[str, "Namespace and name of the pod"]
    controller: Annotated[str, "Kind, namespace and name of its controller, if any"]
    controller_kind: Annotated[str, "Kind of its controller"]


FAILED_PODS = TableSchema.of(FailedPodRow, "failed_pods", given_by=("gxsim lose",))


def job_failure_events(events: Iterable[Event]) -> Iterator[Event]:
    """Iterate over the first Event of each Job that marks its permanent failure, with the failure's reason.

    FailureTarget counts too, because the condition Failed is not set while a pod is Terminating on a failed node.
    """
    by_job: dict[str, Event] = {}
    for event in events:
        reason = event.related if event.reason == FAILURE_TARGET else event.reason
        if event.kind == "Job" and reason in JOB_FAILURE_FIELDS:
            by_job.setdefault(event.name, event._replace(reason=reason))
    return iter(by_job.values())


def detect_failed_jobs(run: ObservedRun) -> Iterator[Impact]:
    """Yield the Jobs that fail permanently, and the run-to-completion pods without a Job that fail."""
    for job in run.derive(failed_jobs_table).records():
        subject = run.derive(_index_cron_jobs).get(job.job, object_ref(job.job, "Job"))
        payload = FailedJob(job.job, job.still_runs)
        yield Impact(subject, Effect.JOB_FAILS, job.decided_by, payload, extra_details=structs.asdict(job))
    for pod in failed_pods_table(run.timeline, float(np.nextafter(run.from_s, 0.0)), run.namespace).records():
        subject, failed = object_ref(pod.pod, "Pod"), FailedPod(pod.controller_kind)
        yield Impact(subject, Effect.POD_DELETED, payload=failed, extra_details=structs.asdict(pod))


def _index_cron_jobs(run: ObservedRun) -> dict[str, ObjectRef]:
    """Map the key of each Job that a CronJob started to that CronJob, whose name is the same in every run."""
    owners = run.state.owners
    started = (owner for owner in owners if owner.kind == "Job" and owner.parent != NO_OWNER)
    return {job.key: ObjectRef(*owners[job.parent].full_key) for job in started}


def failed_jobs_table(run: ObservedRun) -> Table[FailedJobRow]:
    """Tabulate the Jobs that fail permanently in *run* but not in its baseline."""
    certain = _find_job_failures(run, run.timeline)
    possible = _find_possible_job_failures(run) if isinstance(run, SimulatedFailure) else {}
    in_baseline = set[str]()
    if (certain or possible) and run.baseline:
        in_baseline = {event.name for event in job_failure_events(run.baseline.timeline.events)}
    return FAILED_JOBS.build(
        FailedJobRow(
            job=name,
            failed_s=event.time_s,
            decided_by=JOB_FAILURE_FIELDS[event.reason],
            still_runs=True if name in certain else None,
        )
        for name, event in sorted({**possible, **certain}.items(), key=itemgetter(0))
        if name not in in_baseline
    )


def _find_job_failures(run: ObservedRun, timeline: Timeline) -> dict[str, Event]:
    """Map each Job that fails permanently in *timeline*, once *run* is disturbed, to its Event."""
    events = [event for event in job_failure_events(timeline.events) if event.time_s >= run.from_s]
    return {event.name: event for event in events if is_in_namespace(event.name, run.namespace)}


def _find_possible_job_failures(failure: SimulatedFailure) -> dict[str, Event]:
    """Find the Jobs with an unknown run time that fail if they still run when a delayed failure begins.

    They are simulated as endless, so a missed deadline means nothing and is ignored. A CronJob's Jobs are reported
    under its name, because it is unknown which of them would be running.
    """
    unknown = (note for note in failure.start.state.notes if note.category == UNKNOWN)
    if failure.lost_s <= MAX_WARM_UP_S or not any(note.about == ABOUT_RUN_TIMES for note in unknown):
        return {}
    run = next(simulate_failures(failure.start.with_endless_jobs(), (), [failure.run.spec]))
    events, owners = _find_job_failures(failure, run.timeline), run.state.owners
    jobs = {owner.key: owner for owner in owners if owner.kind == "Job"}
    top_owners = {name: job if job.parent == NO_OWNER else owners[job.parent] for name, job in jobs.items()}
    return {top_owners[name].key: event for name, event in events.items() if event.reason != "DeadlineExceeded"}


class JobOutcomes(ResultPart, frozen=True, kw_only=True):
    """The outcomes of Jobs and other run-to-completion pods during a failure.

    Attributes
    ----------
    failed_jobs
        Jobs that fail permanently.
    failed_pods
        Run-to-completion pods without a Job that fail.
    jobs, cron_jobs
        The Jobs and CronJobs of the run and their outcomes.
    affected
        CronJobs and standalone Jobs whose problems differ from the baseline.
    """

    failed_jobs: Table[FailedJobRow]
    failed_pods: Table[FailedPodRow]
    jobs: Table[JobOutcomeRow]
    cron_jobs: Table[CronJobRow]
    affected: frozenset[str]


def find_job_outcomes(failure: SimulatedFailure) -> JobOutcomes:
    """Collect the outcomes of the Jobs in the namespace of *failure*."""
    jobs, cron_jobs = _scoped_job_tables(failure, failure)
    problems = _count_job_problems(jobs, cron_jobs)
    in_baseline = _count_job_problems(*_scoped_job_tables(failure, failure.baseline)) if problems else {}
    return JobOutcomes(
        failed_jobs=failure.derive(failed_jobs_table),
        failed_pods=failed_pods_table(failure.timeline, float(np.nextafter(failure.lost_s, 0.0)), failure.namespace),
        jobs=jobs,
        cron_jobs=cron_jobs,
        affected=frozenset(name for name in problems if problems[name] != in_baseline.get(name)),
    )


def _scoped_job_tables(failure: SimulatedFailure, run: ObservedRun) -> tuple[Table[JobOutcomeRow], Table[CronJobRow]]:
    """Build the tables ``jobs`` and ``cron_jobs`` of *run*, limited to the failure's namespace."""
    case = failure.start.case
    jobs, cron_jobs = job_tables(run.timeline, case.model, case.began_unix_s)
    return (
        jobs.keep(lambda row: is_in_namespace(row.job, failure.namespace)),
        cron_jobs.keep(lambda row: is_in_namespace(row.cron_job, failure.namespace)),
    )


def _count_job_problems(
    jobs: Table[JobOutcomeRow], cron_jobs: Table[CronJobRow]
) -> dict[str, Counter[tuple[str, str]]]:
    """Count failures, skipped starts and late starts by (outcome, reason), per CronJob or standalone Job."""
    problems = defaultdict[str, Counter[tuple[str, str]]](Counter)
    for job in jobs.records():
        if job.why or job.failed_pods:
            problems[job.cron_job or job.job][job.outcome, job.why] += 1
    for cron in cron_jobs.records():
        for problem, count, why in (("skipped", cron.skipped, cron.why_skipped), ("late", cron.late, cron.why_late)):
            if count and not cron.skipped_suspended:
                problems[cron.cron_job][problem, why] = count
    return problems


def failed_pods_table(timeline: Timeline, lost_s: float, namespace: str = "") -> Table[FailedPodRow]:
    """Tabulate the run-to-completion pods that ran at *lost_s* and are failed, deleted or cut off at the end."""
    state = timeline.state
    was_running = (timeline.at("pod_phase", lost_s) == PHASE_RUNNING) & (timeline.at("pod_terminating", lost_s) == 0)
    on_failed_node = (state.pod_node != PENDING) & (state.node_down[state.pod_node] > 0)
    has_ended = (state.pod_phase == PHASE_FAILED) | state.pod_terminating | on_failed_node
    rows = []
    for pod in sorted(np.flatnonzero(one_off_pods(state) & was_running & has_ended).tolist(), key=state.pod_key):
        if is_in_namespace(state.pod_key(pod), namespace) and not returns_with_node(state.template_of(pod)):
            owner, controller = unsimulated_owner(state, pod), describe_unsimulated_owner(state, pod)
            rows.append(FailedPodRow(state.pod_key(pod), controller, controller_kind=owner.kind if owner else ""))
    return FAILED_PODS.build(rows)
