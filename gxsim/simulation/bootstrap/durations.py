"""Learn start-up and run times from a snapshot. Replacement pods and future Jobs are assumed to take as long.

The shortest start-up among a workload's pods counts, because later readiness changes can only lengthen what one shows.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups, PodLifecycles, RunTimes
from gxsim.kube.kubelet.probes import ContainerRun, readiness_passed_s
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, top_owner
from gxsim.model.base.notes import (
    ABOUT_PULLS,
    ABOUT_RUN_TIMES,
    ABOUT_START_UPS,
    ASSUMED,
    UNKNOWN,
    NamedAssumption,
    Note,
)
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.pod import Pod
from gxsim.util.units import human_duration

# The default progressDeadlineSeconds (kubernetes pkg/apis/apps/v1/defaults.go). A longer time may come from a probe
# that failed for a while.
MAX_PLAUSIBLE_S = 600.0
CONFIRMATION_TOLERANCE = 0.1  # the relative difference within which two long start-ups confirm each other
MIN_SIGNIFICANT_S = 10.0  # the default probe period; shorter times say little about the application

Sample = tuple[float, float]  # how long a pod took, and when its containers started


def restore_startup_times(state: ClusterState, owners: Sequence[int]) -> None:
    """Record the start-up times of each workload. *owners* holds each snapshot pod's owner row."""
    pods_by_owner: dict[int, list[Pod]] = defaultdict(list)
    for pod, owner in zip(state.cluster.pods, owners, strict=True):
        if owner != NO_OWNER:
            pods_by_owner[top_owner(state, owner)].append(pod)
    for owner, pods in pods_by_owner.items():
        state.records.get_or_create(ObservedStartups).by_owner[owner] = _estimate_startup(pods)


def startup_notes(state: ClusterState, timings: PodLifecycles) -> Iterator[Note]:
    """Yield a note for each start-up time that comes from the snapshot rather than *timings*, longest first."""
    start_ups = state.records.get_or_create(ObservedStartups)
    for row in sorted(start_ups.by_owner, key=lambda row: -start_ups.usual_s(row)):
        owner, start_up = state.owners[row], start_ups.by_owner[row]
        subject = owner.subject
        gives_start, gives_ready = timings.has_start_time(owner.template), timings.has_ready_time(owner.template)
        parts = [0.0 if gives_start else start_up.init_s, 0.0 if gives_ready else start_up.ready_s]
        if any(part != 0.0 for part in parts):
            yield _note(subject, parts, "pod startup time", ABOUT_START_UPS)
        if start_up.pull_s != 0.0 and not gives_start and not timings.has_pull_time(owner.template):
            yield _note(subject, [start_up.pull_s], "image pull time", ABOUT_PULLS)


def _note(subject: str, parts_s: Sequence[float | None], label: str, about: str) -> Note:
    """Build the note for a duration that is the sum of *parts_s*, where None is an unknown part.

    *label* names the duration, such as "image pull time". *subject* and *about* are passed on to the Note.
    """
    known_s = sum(part or 0.0 for part in parts_s)
    if None not in parts_s:
        reason = f"{label}, measured from the snapshot"
        return Note(category=ASSUMED, subject=subject, reason=reason, value=human_duration(known_s), about=about)
    reason = f"the snapshot does not show the {label}; assuming {human_duration(known_s) if known_s else '0s'}"
    return Note(category=UNKNOWN, subject=subject, reason=reason, about=about, no_gap=NamedAssumption.USUAL_TIMES)


def _estimate_startup(pods: Sequence[Pod]) -> ObservedStartup:
    """Estimate a workload's start-up times from its *pods*. Pods that found their image cached say nothing of pulls."""
    pulls = [sample for sample in _samples(pods, "pull_s") if sample[0] > MIN_SIGNIFICANT_S]
    inits, readies = _samples(pods, "init_s"), _samples(pods, "start_up_s")
    fastest = min(pods, key=lambda pod: float("inf") if pod.start_up_s is None else pod.start_up_s)
    is_slow_to_answer = readies and readies[0][0] > _probe_delay_s(fastest) + MIN_SIGNIFICANT_S
    return ObservedStartup(
        pull_s=_shortest_plausible_s(pulls),
        init_s=_shortest_plausible_s(inits) if inits and inits[0][0] > MIN_SIGNIFICANT_S else 0.0,
        ready_s=_shortest_plausible_s(readies) if is_slow_to_answer else 0.0,
        shown_s=_shortest_plausible_s(readies) if readies else None,
        template=fastest.template,
    )


def _samples(pods: Sequence[Pod], field: str) -> list[Sample]:
    """Return (duration, container start time) for each of *pods* that has the duration *field*, shortest first."""
    return sorted((getattr(pod, field), pod.started_unix_s or 0.0) for pod in pods if getattr(pod, field) is not None)


def _shortest_plausible_s(samples: Sequence[Sample]) -> float | None:
    """Return the shortest of the sorted *samples*; 0 if there are none, and None if it is implausibly long.

    A long time is accepted if another pod, started at a different time, took about as long.
    """
    if not samples:
        return 0.0
    first_s, started_s = samples[0]
    tolerance_s = CONFIRMATION_TOLERANCE * first_s
    confirmed = any(
        took_s - first_s <= tolerance_s and abs(other_s - started_s) > tolerance_s for took_s, other_s in samples[1:]
    )
    return first_s if first_s <= MAX_PLAUSIBLE_S or confirmed else None


def _probe_delay_s(pod: Pod) -> float:
    """Return how long its probes alone can delay the readiness of *pod*."""
    startup = [c.startup_probe for c in pod.template.containers if c.startup_probe]
    readiness = [c.readiness_probe for c in pod.template.containers if c.readiness_probe]
    return readiness_passed_s(readiness, startup, ContainerRun(started_s=0.0, seen_s=1.0, answers_s=0.0, share=1.0))


def restore_run_times(state: ClusterState, owners: Sequence[int]) -> None:
    """Record the longest pod run time of each Job or CronJob. *owners* holds each snapshot pod's owner row.

    The longest is the conservative choice, because a node failure ends whatever is still running. If the pods are gone,
    the Job's status gives the time.
    """
    pod_times_s: dict[int, list[float]] = defaultdict(list)
    job_times_s: dict[int, list[float]] = defaultdict(list)
    for pod, row in zip(state.cluster.pods, owners, strict=True):
        if row != NO_OWNER and state.owners[row].kind == "Job" and pod.ran_s is not None:
            pod_times_s[top_owner(state, row)].append(pod.ran_s)
    for row, owner in enumerate(state.owners):
        if owner.kind == "Job" and (ran_s := _estimate_pod_run_s(owner.workload)) is not None:
            job_times_s[top_owner(state, row)].append(ran_s)
    for row, times_s in (job_times_s | pod_times_s).items():
        state.records.get_or_create(RunTimes).run_s[row] = max(times_s)


def run_time_notes(state: ClusterState, timings: PodLifecycles) -> Iterator[Note]:
    """Yield a note on the assumed run time of each unfinished Job and active CronJob that *timings* do not cover."""
    yield from _overdue_job_notes(state, timings)
    run_times = state.records.get_or_create(RunTimes).run_s
    for row, owner in enumerate(state.owners):
        is_top_level_job = owner.kind in ("CronJob", "Job") and owner.parent == NO_OWNER
        if not is_top_level_job or owner.workload.finished or timings.has_run_time(owner.template):
            continue
        if owner.workload.cron is not None and owner.workload.cron.suspend:
            continue
        run_s = run_times.get(row)
        default = human_duration(timings.parameters.run_s)
        unknown = f"no completed pod shows the run time; assuming {default}"
        yield Note(
            category=UNKNOWN if run_s is None else ASSUMED,
            subject=owner.subject,
            reason=unknown if run_s is None else "longest pod run time in the snapshot",
            value=None if run_s is None else human_duration(run_s),
            about=ABOUT_RUN_TIMES,
            no_gap=NamedAssumption.USUAL_TIMES,
        )


def _overdue_job_notes(state: ClusterState, timings: PodLifecycles) -> Iterator[Note]:
    """Yield a note for each Job whose pods have already run longer than its predecessors did."""
    run_times = state.records.get_or_create(RunTimes).run_s
    running = np.flatnonzero(state.pod_running & (state.pod_owner != NO_OWNER)).tolist()
    jobs = {int(state.pod_owner[pod]): pod for pod in running if pod_top_owner(state, pod) in run_times}
    for row, pod in jobs.items():
        if state.pod_started_s[pod] + timings.for_pod(state, pod).run_s < 0:
            yield Note(
                category=UNKNOWN,
                subject=f"Job {state.owners[row].key}",
                reason="remaining run time; it has already run longer than earlier Jobs",
                about=ABOUT_RUN_TIMES,
                no_gap=NamedAssumption.USUAL_TIMES,
            )


def _estimate_pod_run_s(job: Workload) -> float | None:
    """Estimate the run time of one pod of *job* from its start and completion.

    None unless it succeeded without failures.
    """
    if not job.finished or job.failed or job.started_unix_s is None or job.finished_unix_s is None:
        return None
    rounds = math.ceil((job.completions or 1) / max(1, min(job.parallelism, job.completions or 1)))
    return (job.finished_unix_s - job.started_unix_s) / rounds if job.succeeded else None
