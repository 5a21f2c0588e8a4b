"""Find the Jobs that fail permanently because of a drain or an upgrade.

An upgrade can last for days. Once the work budget for Jobs is used, it leaves out the CronJobs whose Jobs are short,
retry, and have no deadline, failure policy or dependency that affects their pods. Those pods could still prolong
outages or preempt others, so an upgrade without certain damage is simulated again with every Job.
"""

import math
from collections import defaultdict
from collections.abc import Callable
from typing import Annotated

from msgspec import structs

from gxsim.analysis.base.runs.runner import CompletedRun, SimulationStart
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, WORK_PER_JOB
from gxsim.analysis.failures.outage.failed_jobs import failed_jobs_table
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.questions.drain.blockers import observe_drain_run
from gxsim.analysis.questions.drain.ranges import pair_rows
from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.kube.state import NO_OWNER
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.results.jobs import JobOutcomeRow, JobPods, assumed_run_s, job_rows


class DrainJobRow(Row, frozen=True):
    """Jobs that fail permanently because of the drain, with one row per CronJob."""

    object: Annotated[str, "Namespace and name of the Job, or of its CronJob"]
    kind: Annotated[str, "Job or CronJob"]
    failed: Annotated[int, "Jobs that fail in the first run"]
    fewest_failed: Annotated[int, "Minimum over all simulated pod timings and seeds"]
    most_failed: Annotated[int, "Maximum"]
    runs_failed: Annotated[int, "Runs in which one fails"]
    assumed_run_s: Annotated[float | None, "Assumed pod run time; empty if the Model configures it"]


DRAIN_JOBS = TableSchema.of(DrainJobRow, "drain_jobs", given_by=("gxsim drain", "gxsim drain --all"))
HOUR_S = 3600.0
JOB_WORK = DEFAULT_WORK // 2  # what an upgrade may spend on Jobs that cannot change its verdict


def affordable_jobs_s(cluster: Cluster) -> float:
    """Return how long the CronJobs of *cluster* take to start the Jobs that the work budget allows, in whole hours."""
    crons = (workload.cron for workload in cluster.workloads if workload.cron and not workload.cron.suspend)
    daily_work = WORK_PER_JOB * sum(starts_per_day(cron.schedule) for cron in crons)
    return HOUR_S * math.ceil(24 * JOB_WORK / daily_work) if daily_work else math.inf


def find_failed_jobs(run: ObservedRun) -> Table[DrainJobRow]:
    """Build the ``drain_jobs`` table: the Jobs that fail in *run* but not in its baseline."""
    failed = {job.job for job in run.derive(failed_jobs_table).records()}
    jobs_by_owner = defaultdict[tuple[str, str], list[JobOutcomeRow]](list)
    for job in job_rows(JobPods(run.timeline), run.case.model).values() if failed else ():
        if (name := job.job) in failed:
            jobs_by_owner[("CronJob", job.cron_job) if job.cron_job else ("Job", name)].append(job)
    return DRAIN_JOBS.build(
        DrainJobRow(
            object=name,
            kind=kind,
            failed=len(jobs),
            fewest_failed=len(jobs),
            most_failed=len(jobs),
            runs_failed=1,
            assumed_run_s=jobs[0].assumed_run_s,
        )
        for (kind, name), jobs in jobs_by_owner.items()
    )


def add_long_running_jobs(
    jobs: Table[DrainJobRow], start: SimulationStart, simulate: Callable[[SimulationStart], CompletedRun]
) -> Table[DrainJobRow]:
    """Extend the table *jobs* with standalone Jobs that fail only if they run longer than assumed.

    *simulate* repeats the drain or upgrade. It is given a copy of the initial state *start* in which Jobs never finish.
    """
    state, known = start.state, {(row.kind, row.object) for row in jobs.records()}
    run_s = {
        owner.key: assumed_run_s(state, row, start.case.model)
        for row, owner in enumerate(state.owners)
        if owner.kind == "Job" and owner.parent == NO_OWNER and not owner.workload.finished
    }
    assumed = {name for name in run_s if run_s[name] is not None and ("Job", name) not in known}
    if not assumed:
        return jobs
    endless = start.with_endless_jobs()
    rows = jobs.records()
    for row in find_failed_jobs(observe_drain_run(endless, simulate(endless))).records():
        if row.kind == "Job" and row.object in assumed:
            rows.append(structs.replace(_without_failures(row), most_failed=1, assumed_run_s=run_s[row.object]))
    return DRAIN_JOBS.build(rows)


def _without_failures(row: DrainJobRow) -> DrainJobRow:
    return structs.replace(row, failed=0, fewest_failed=0, most_failed=0, runs_failed=0)


def widen_jobs(jobs: Table[DrainJobRow], others: Table[DrainJobRow], *, is_run: bool) -> Table[DrainJobRow]:
    """Merge two tables of failed Jobs, so that the fewest and most failures of each Job cover both simulations.

    *others* comes from another seed if *is_run* is set, which adds to ``runs_failed``, and otherwise from other pod
    timings.
    """
    return DRAIN_JOBS.build(
        structs.replace(
            row,
            fewest_failed=min(row.fewest_failed, other.fewest_failed),
            most_failed=max(row.most_failed, other.most_failed),
            runs_failed=row.runs_failed + (other.runs_failed if is_run else 0),
        )
        for row, other in pair_rows(jobs, others, lambda row: (row.kind, row.object), _without_failures)
    )
