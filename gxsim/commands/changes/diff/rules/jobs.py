"""Report new and edited Jobs whose pods do not all fit at the same time, and Jobs that Kueue holds."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.placement.job_fit import (
    JobFit,
    count_parallel_pods,
    describe_job_fit,
    describe_job_fix,
    find_blocked_hooks,
    fit_jobs,
)
from gxsim.commands.changes.review.base.change import Change, ClusterView
from gxsim.commands.changes.review.findings import ERROR, NOT_READY, WARNING, Finding, Key
from gxsim.model.k8s.cluster import Workload


def job_findings(change: Change) -> Iterator[Finding]:
    """Report the edited Jobs and parallel CronJobs that lack capacity, unless they lacked as much before.

    An edited hook that cannot start fails the upgrade, whatever it did before.
    """
    if change.has_assumed_nodes:
        return
    for hook in find_blocked_hooks(change.new.state, change.new.placed.framework.profile):
        if _is_edited(change, hook.job):
            yield _shortage_finding(hook.job.full_key, hook)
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
            yield _shortage_finding(key, fit)
        elif fit.is_queued:
            fix = f"Check that the queue of {fit.job.key} has quota for it"
            yield Finding.on(key, "held", WARNING, describe_job_fit(fit), workloads=(key,), fix=fix)


def _is_edited(change: Change, job: Workload) -> bool:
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


def _shortage_finding(key: Key, fit: JobFit) -> Finding:
    is_error = fit.cannot_start and (fit.is_queued or not fit.job.suspend)
    finding = Finding.on(key, NOT_READY, ERROR if is_error else WARNING, describe_job_fit(fit), workloads=(key,))
    return replace(finding, why=fit.why, effect=Verdict.DEGRADED, fix=describe_job_fix(fit))
