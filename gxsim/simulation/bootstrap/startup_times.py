"""How long the pods of a snapshot took to become ready, which those that take their place need as well."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.kube.kubelet.pod_timing import StartUp, StartUps, Timings
from gxsim.kube.kubelet.probes import Run, passing_s
from gxsim.kube.state import NO_OWNER, ClusterState, top_owner
from gxsim.model.base.notes import ABOUT_PULLS, ABOUT_START_UPS, ASSUMED, UNKNOWN, Note
from gxsim.model.k8s.pod import Pod
from gxsim.util.units import human_duration

# A Deployment counts as failed when its pods take longer: progressDeadlineSeconds (kubernetes
# pkg/apis/apps/v1/defaults.go). What a pod shows later may be a probe that failed for a while.
LONGEST_S = 600.0
ALIKE = 0.1  # by which share start-ups of that length may differ and still confirm each other
SLIGHT_S = 10.0  # the usual period of a probe: what is shorter says little of the application

Shown = tuple[float, float]  # how long a pod took, and when its containers started


def restore_start_ups(state: ClusterState, owners: Sequence[int]) -> None:
    """Take note of how long the pods of each workload took; *owners* are those of the snapshot's pods."""
    pods_of: dict[int, list[Pod]] = defaultdict(list)
    for pod, owner in zip(state.cluster.pods, owners, strict=True):
        if owner != NO_OWNER:
            pods_of[top_owner(state, owner)].append(pod)
    for owner, pods in pods_of.items():
        state.records.take(StartUps).of_owner[owner] = _start_up(pods)


def start_up_notes(state: ClusterState, timings: Timings) -> Iterator[Note]:
    """What is inferred of start-ups where the Model, of which *timings* are, does not give them; the longest first."""
    start_ups = state.records.take(StartUps)
    for row in sorted(start_ups.of_owner, key=lambda row: -start_ups.usual_s(row)):
        owner, start_up = state.owners[row], start_ups.of_owner[row]
        subject = owner.subject
        gives_start = timings.gives_start(owner.template)
        parts = [
            0.0 if gives_start else start_up.init_s,
            0.0 if timings.gives_ready(owner.template) else start_up.ready_s,
        ]
        if any(part != 0.0 for part in parts):
            yield _note(subject, parts, "pod startup time", ABOUT_START_UPS)
        if start_up.pull_s != 0.0 and not gives_start and not timings.gives_pull(owner.template):
            yield _note(subject, [start_up.pull_s], "image pull time", ABOUT_PULLS)


def _note(subject: str, parts: Sequence[float | None], what: str, about: str) -> Note:
    """What is assumed of a time that consists of *parts*, of which None is not known."""
    known_s = sum(part or 0.0 for part in parts)
    if None not in parts:
        reason = f"{what}, measured from the snapshot"
        return Note(category=ASSUMED, subject=subject, reason=reason, value=human_duration(known_s), about=about)
    reason = (
        f"the snapshot does not show the {what}; assuming {human_duration(known_s) if known_s else '0s'} (set "
        "podTimings in a Model)"
    )
    return Note(category=UNKNOWN, subject=subject, reason=reason, about=about)


def _start_up(pods: Sequence[Pod]) -> StartUp:
    """What *pods* of one workload took. Images that a pod found on its node say nothing of the pull."""
    pulls = [shown for shown in _shown(pods, "pull_s") if shown[0] > SLIGHT_S]
    inits, readies = _shown(pods, "init_s"), _shown(pods, "start_up_s")
    first = min(pods, key=lambda pod: float("inf") if pod.start_up_s is None else pod.start_up_s)
    return StartUp(
        pull_s=_needed_s(pulls),
        init_s=_needed_s(inits) if inits and inits[0][0] > SLIGHT_S else 0.0,
        ready_s=_needed_s(readies) if readies and readies[0][0] > _probed_s(first) + SLIGHT_S else 0.0,
        shown_s=_needed_s(readies) if readies else None,
    )


def _shown(pods: Sequence[Pod], field: str) -> list[Shown]:
    """What those of *pods* took that show it, the shortest first."""
    return sorted((getattr(pod, field), pod.started_unix_s or 0.0) for pod in pods if getattr(pod, field) is not None)


def _needed_s(shown: Sequence[Shown]) -> float | None:
    """The shortest of the times *shown*, which are in that order; None where it may be a later change.

    Longer ones than usual count if another pod took as long that had started at another time.
    """
    if not shown:
        return 0.0
    first_s, started_s = shown[0]
    off_s = ALIKE * first_s
    confirmed = any(took_s - first_s <= off_s and abs(other_s - started_s) > off_s for took_s, other_s in shown[1:])
    return first_s if first_s <= LONGEST_S or confirmed else None


def _probed_s(pod: Pod) -> float:
    """How long the probes of *pod* alone may keep it from being ready."""
    startup = [c.startup_probe for c in pod.template.containers if c.startup_probe]
    readiness = [c.readiness_probe for c in pod.template.containers if c.readiness_probe]
    return passing_s(readiness, startup, Run(started_s=0.0, seen_s=1.0, answers_s=0.0, share=1.0))
