"""Find the Jobs that fail permanently because of a drain or an upgrade.

An upgrade can last for days. Once the work budget for Jobs is used, it leaves out the CronJobs whose Jobs are short,
retry, and have no deadline, failure policy or dependency that affects their pods. Those pods could still prolong
outages or preempt others, so an upgrade without certain damage is simulated again with every Job.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Any

from gxsim.analysis.drain.blockers import observe_drain_run
from gxsim.analysis.drain.ranges import pair_rows
from gxsim.analysis.outage.failed_jobs import failed_jobs_table
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.runs.runner import CompletedRun, SimulationStart
from gxsim.analysis.runs.work_budget import DEFAULT_WORK, WORK_PER_JOB
from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.kube.state import NO_OWNER
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.results.job_pods import JobPods
from gxsim.simulation.results.jobs import JOBS, JobOutcomeRow, assumed_run_s, job_rows

DRAIN_JOBS = TableSchema(
    "drain_jobs",
    "Jobs that fail permanently because of the drain, with one row per CronJob",
    (
        Column("object", str, "Namespace and name of the Job, or of its CronJob"),
        Column("kind", str, "Job or CronJob"),
        Column("failed", int, "Jobs that fail in the first run"),
        Column("fewest_failed", int, "Minimum over all simulated pod timings and seeds"),
        Column("most_failed", int, "Maximum"),
        Column("runs_failed", int, "Runs in which one fails"),
        JOBS["assumed_run_s"],
    ),
    given_by=("gxsim drain", "gxsim drain --all"),
)
HOUR_S = 3600.0
JOB_WORK = DEFAULT_WORK // 2  # what an upgrade may spend on Jobs that cannot change its verdict
NO_FAILURES = dict.fromkeys(("failed", "fewest_failed", "most_failed", "runs_failed"), 0)


def affordable_jobs_s(cluster: Cluster) -> float:
    """Return how long the CronJobs of *cluster* take to start the Jobs that the work budget allows, in whole hours."""
    crons = (workload.cron for workload in cluster.workloads if workload.cron and not workload.cron.suspend)
    daily_work = WORK_PER_JOB * sum(starts_per_day(cron.schedule) for cron in crons)
    return HOUR_S * math.ceil(24 * JOB_WORK / daily_work) if daily_work else math.inf


def find_failed_jobs(run: ObservedRun) -> Table:
    """Build the ``drain_jobs`` table: the Jobs that fail in *run* but not in its baseline."""
    failed = set(run.derive(failed_jobs_table).columns["job"])
    jobs_by_owner = defaultdict[tuple[str, str], list[JobOutcomeRow]](list)
    for job in job_rows(JobPods(run.timeline), run.case.model).values() if failed else ():
        if (name := job.job) in failed:
            jobs_by_owner[("CronJob", job.cron_job) if job.cron_job else ("Job", name)].append(job)
    return DRAIN_JOBS.table(
        {"object": name, "kind": kind, "runs_failed": 1, "assumed_run_s": jobs[0].assumed_run_s}
        | dict.fromkeys(("failed", "fewest_failed", "most_failed"), len(jobs))
        for (kind, name), jobs in jobs_by_owner.items()
    )


def add_long_running_jobs(
    jobs: Table, start: SimulationStart, simulate: Callable[[SimulationStart], CompletedRun]
) -> Table:
    """Extend the table *jobs* with standalone Jobs that fail only if they run longer than assumed.

    *simulate* repeats the drain or upgrade. It is given a copy of the initial state *start* in which Jobs never finish.
    """
    state, known = start.state, {(row["kind"], row["object"]) for row in jobs.rows()}
    run_s = {
        owner.key: assumed_run_s(state, row, start.case.model)
        for row, owner in enumerate(state.owners)
        if owner.kind == "Job" and owner.parent == NO_OWNER and not owner.workload.finished
    }
    assumed = {name for name in run_s if run_s[name] is not None and ("Job", name) not in known}
    if not assumed:
        return jobs
    endless = start.with_endless_jobs()
    rows = (
        row for row in find_failed_jobs(observe_drain_run(endless, simulate(endless))).rows() if row["kind"] == "Job"
    )
    at_risk: Iterable[dict[str, Any]] = (
        row | NO_FAILURES | {"most_failed": 1} for row in rows if row["object"] in assumed
    )
    return DRAIN_JOBS.table([*jobs.rows(), *(row | {"assumed_run_s": run_s[row["object"]]} for row in at_risk)])


def widen_jobs(jobs: Table, others: Table, *, is_run: bool) -> Table:
    """Merge two tables of failed Jobs, so that the fewest and most failures of each Job cover both simulations.

    *others* comes from another seed if *is_run* is set, which adds to ``runs_failed``, and otherwise from other pod
    timings.
    """
    return DRAIN_JOBS.table(
        row
        | {
            "fewest_failed": min(row["fewest_failed"], other["fewest_failed"]),
            "most_failed": max(row["most_failed"], other["most_failed"]),
            "runs_failed": row["runs_failed"] + (other["runs_failed"] if is_run else 0),
        }
        for row, other in pair_rows(jobs, others, ("kind", "object"), lambda row: row | NO_FAILURES)
    )
