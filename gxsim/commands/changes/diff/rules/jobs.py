"""Report new and edited Jobs whose pods do not all fit at the same time, and Jobs that Kueue holds."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.placement.job_fit import (
    JobFit,
    count_parallel_pods,
    describe_job_fit,
    describe_job_fix,
    fit_jobs,
)
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, NOT_READY, WARNING, Finding, Key
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.job import DEFAULT_QUEUE, KUEUE_LABEL
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.nested_fields import mapping_at, text_at


def job_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the edited Jobs and parallel CronJobs that lack capacity, unless they lacked as much before."""
    if change.has_assumed_nodes:
        return
    keys = [
        key
        for key in sorted(change.new.workloads)
        if _is_edited(change, change.new.workloads[key].workload) and _starts_pods(change.new, key)
    ]
    if not keys:
        return
    old_fits = _fits(change.old, [key for key in keys if _starts_pods(change.old, key)])
    for key, fit in _fits(change.new, keys).items():
        old = old_fits.get(key)
        if old and old.wanted - old.running >= fit.wanted - fit.running and old.cannot_start >= fit.cannot_start:
            continue
        if not fit.fits:
            yield shortage_finding(key, fit)
        elif fit.is_queued:
            fix = f"Check that the queue of {fit.job.key} has quota for it"
            yield Finding.on_workload(key, "held", WARNING, describe_job_fit(fit), fix=fix)


def find_queue_of_resized_job(change: ReviewedChange, key: Key) -> str:
    """Return the Kueue queue of the Job or CronJob *key* if the change edits what its pods request, or else "".

    Even a smaller request can keep a Job waiting forever, if it names a resource that the queue does not cover.
    """
    old, new = change.old.workloads_and_hooks.get(change.old_key(key)), change.new.workloads_and_hooks.get(key)
    document = change.edits[key].new
    if not (old and new and document and key[0] in BATCH_KINDS):
        return ""
    before, after = old.workload, new.workload
    if before.template.requests == after.template.requests and before.parallelism == after.parallelism:
        return ""
    job = mapping_at(document.value, "spec", "jobTemplate") if after.cron else document.value
    default = DEFAULT_QUEUE if after.labels.get(KUEUE_LABEL) == DEFAULT_QUEUE else ""
    return text_at(job, "metadata", "labels", KUEUE_LABEL) or default


def _is_edited(change: ReviewedChange, job: Workload) -> bool:
    """Return True if *job* may be edited. The edit of a manifest with ``generateName`` has no name."""
    return job.full_key in change.edits or (not job.uid and (job.kind, job.namespace, "") in change.edits)


def _starts_pods(side: ClusterView, key: Key) -> bool:
    """Return True for an unfinished Job, or an active CronJob whose runs have several pods."""
    if key[0] not in ("Job", "CronJob") or key not in side.workloads:
        return False
    job = side.workloads[key].workload
    return count_parallel_pods(job) > bool(job.cron) and not (job.cron and job.cron.suspend)


def _fits(side: ClusterView, keys: list[Key]) -> dict[Key, JobFit]:
    rows = [side.state.owners.index(side.workloads[key]) for key in keys]
    return dict(zip(keys, fit_jobs(side.state, rows, side.placed.framework.profile), strict=True))


def shortage_finding(key: Key, fit: JobFit) -> Finding:
    """Build the finding on a Job whose pods do not all fit. It is an error if not even one starts."""
    is_error = fit.cannot_start and (fit.is_queued or not fit.job.suspend)
    finding = Finding.on_workload(key, NOT_READY, ERROR if is_error else WARNING, describe_job_fit(fit))
    return replace(finding, why=fit.why, effect=Verdict.DEGRADED, fix=describe_job_fix(fit))
