"""What a loss or a drain ends before it is done, and that does not come back: Jobs that fail for good, pods alone."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from operator import itemgetter

import numpy as np

from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.runner import Future, play
from gxsim.analysis.outage.loss import PlayedLoss
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_FAILED, PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.selection import one_off_pods
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.notes import ABOUT_RUN_TIMES, UNKNOWN
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.job import FAILURE_TARGET
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.pod import OwnerReference
from gxsim.simulation.results.cron_jobs import job_tables

JOB_ENDS = {  # reasons of a Job's condition Failed, by the fields that decide them
    "BackoffLimitExceeded": "backoffLimit",
    "DeadlineExceeded": "activeDeadlineSeconds",
    "PodFailurePolicy": "podFailurePolicy",
    "FailedIndexes": "backoffLimitPerIndex",
    "MaxFailedIndexesExceeded": "maxFailedIndexes",
}

FAILED_JOBS = TableSchema(
    "failed_jobs",
    "Jobs that fail permanently because of the failure",
    (
        Column("job", str, "Namespace and name of the Job, or of its CronJob"),
        Column("failed_s", float, "When it fails"),
        Column("decided_by", str, "The field of the Job that makes it fail, such as backoffLimit"),
        Column("still_runs", bool, "Whether it is still running when the failure begins; empty if unknown"),
    ),
    given_by=("gxsim lose",),
)
FAILED_PODS = TableSchema(
    "failed_pods",
    "Run-to-completion pods without a Job that fail because of the failure",
    (
        Column("pod", str, "Namespace and name of the pod"),
        Column("controller", str, "Kind, namespace and name of its controller, if any"),
        Column("controller_kind", str, "Kind of its controller"),
    ),
    given_by=("gxsim lose",),
)


def job_ends(events: Iterable[Event]) -> Iterator[Event]:
    """Those of *events* that say that a Job has failed for good, the first of each Job, with the reason of its end.

    That is decided at FailureTarget; the condition Failed does not come while a pod is terminating on a lost node.
    """
    ends: dict[str, Event] = {}
    for event in events:
        reason = event.related if event.reason == FAILURE_TARGET else event.reason
        if event.kind == "Job" and reason in JOB_ENDS:
            ends.setdefault(event.name, event._replace(reason=reason))
    return iter(ends.values())


def failed_jobs(loss: PlayedLoss) -> Table:
    """Jobs that fail for good after the loss and not without it."""
    certain, possible = _ends_after(loss, loss.future), _possible_ends(loss)
    anyway = {event.name for event in job_ends(loss.quiet.timeline.events)} if certain or possible else set()
    return FAILED_JOBS.table(
        {
            "job": name,
            "failed_s": end.time_s,
            "decided_by": JOB_ENDS[end.reason],
            "still_runs": True if name in certain else None,
        }
        for name, end in sorted({**possible, **certain}.items(), key=itemgetter(0))
        if name not in anyway
    )


def _ends_after(loss: PlayedLoss, future: Future) -> dict[str, Event]:
    """Ends of Jobs that fail for good after the loss of *future*, by name."""
    ends = [event for event in job_ends(future.timeline.events) if event.time_s >= loss.lost_s]
    return {event.name: event for event in ends if is_in_namespace(event.name, loss.namespace)}


def _possible_ends(loss: PlayedLoss) -> dict[str, Event]:
    """The same of Jobs that may be over before a later loss, as nothing shows how long they run.

    Those of a CronJob have its name: which of them still runs is not known. What takes for ever misses its
    deadline, too, so that this says nothing.
    """
    notes = loss.start.state.notes
    if loss.lost_s == BEGIN_S or not any(n.about == ABOUT_RUN_TIMES and n.category == UNKNOWN for n in notes):
        return {}
    future = next(play(loss.start.with_endless_jobs(), (), [loss.future.loss]))
    ends, owners = _ends_after(loss, future), future.state.owners
    jobs = {owner.key: owner for owner in owners if owner.kind == "Job"}
    tops = {name: job if job.parent == NO_OWNER else owners[job.parent] for name, job in jobs.items()}
    return {tops[name].key: end for name, end in ends.items() if end.reason != "DeadlineExceeded"}


def jobs_after(loss: PlayedLoss, future: Future) -> list[Table]:
    """The tables ``jobs`` and ``cron_jobs`` of a *future* of *loss*, of the namespace that is asked for."""
    case = loss.start.case
    return [
        table.schema.table(row for row in table.rows() if is_in_namespace(row[name], loss.namespace))
        for table, name in zip(
            job_tables(future.timeline, case.model, case.began_unix_s), ("job", "cron_job"), strict=True
        )
    ]


def hurt_jobs(loss: PlayedLoss, jobs: Table, cron_jobs: Table) -> frozenset[str]:
    """Names of the CronJobs, and of the Jobs without one, that have other setbacks than without the loss."""
    setbacks = _setbacks(jobs, cron_jobs)
    anyway = _setbacks(*jobs_after(loss, loss.quiet)) if setbacks else {}
    return frozenset(name for name in setbacks if setbacks[name] != anyway.get(name))


def _setbacks(jobs: Table, cron_jobs: Table) -> dict[str, Counter[tuple[str, str]]]:
    """How often what went otherwise than planned, by CronJob or Job without one."""
    setbacks = defaultdict[str, Counter[tuple[str, str]]](Counter)
    for job in jobs.rows():
        if job["why"] or job["failed_pods"]:
            setbacks[job["cron_job"] or job["job"]][job["outcome"], job["why"]] += 1
    for cron in cron_jobs.rows():
        for column in ("skipped", "late"):
            if cron[column] and not cron["skipped_suspended"]:
                setbacks[cron["cron_job"]][column, cron[f"why_{column}"]] = cron[column]
    return setbacks


def failed_pods(timeline: Timeline, lost_s: float, namespace: str = "") -> Table:
    """Pods that ran to completion until *lost_s*, and have failed or are being deleted when the run ends."""
    state = timeline.state
    ran = (timeline.at("pod_phase", lost_s) == PHASE_RUNNING) & (timeline.at("pod_terminating", lost_s) == 0)
    away = (state.pod_node != PENDING) & (state.node_down[state.pod_node] > 0)
    gone = (state.pod_phase == PHASE_FAILED) | state.pod_terminating | away
    failed = [pod for pod in np.flatnonzero(one_off_pods(state) & ran & gone).tolist() if not returns(state, pod)]
    rows = []
    for pod in sorted(failed, key=state.pod_key):
        if is_in_namespace(state.pod_key(pod), namespace):
            owner = _reference(state, pod)
            kind = owner.kind if owner else ""
            rows.append({"pod": state.pod_key(pod), "controller": controller(state, pod), "controller_kind": kind})
    return FAILED_PODS.table(rows)


def controller(state: ClusterState, pod: int) -> str:
    """``Workflow ci/build`` for a *pod* of the input that runs to completion; empty where it has no controller."""
    owner = _reference(state, pod)
    return f"{owner.kind} {state.templates[state.pod_template[pod]].namespace}/{owner.name}" if owner else ""


def returns(state: ClusterState, pod: int) -> bool:
    """Whether *pod* serves its node, and is made anew with it."""
    owner = _reference(state, pod)
    return owner is not None and owner.returns_with_node


def _reference(state: ClusterState, pod: int) -> OwnerReference | None:
    return state.cluster.pods[pod].owner if pod < len(state.cluster.pods) else None
