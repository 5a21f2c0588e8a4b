"""How long a pod takes to pull images, start, respond, become Ready and stop, and with which exit code.

A running container does not serve requests until its application has started up. That delay is independent of the
kubelet, probes and the API server: without a readiness probe, a pod is Ready before it can respond.

All containers of a pod share one exit code.

The simulation counts an unknown start time as zero. A promised recovery time needs ``find_start_evidence`` first.
"""

import heapq
import math
import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Any

from msgspec import Struct

from gxsim.kube.controllers.common.informer import TOLERANCE_S, LogCursor
from gxsim.kube.datastores.seals import is_restarted_member, needs_manual_unsealing
from gxsim.kube.demand.containers import is_sidecar, native_sidecars
from gxsim.kube.kubelet.slow_starts import find_response_time_s, find_start_deadline
from gxsim.kube.state import NO_OWNER, ClusterState, owner_name, pod_top_owner
from gxsim.kube.state.columns import EXIT_KILLED, EXIT_TERMINATED
from gxsim.model.k8s.control_plane import Duration, PodTiming
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.pod import PodTemplate, Probe
from gxsim.util.nested_fields import list_at

_ONLY_SLEEP = re.compile(r"(?:\S*sh -c )?(?:\S*/)?sleep (\d+)s?")
ASSUMED_START_S = 60.0  # assumed: an application whose start time is unknown listens within this time


def natural_exit_code(state: ClusterState, pod: int, configured: PodTiming) -> int:
    """Return the code with which the pod's containers exit on their own in the current attempt."""
    if not configured.exit_codes or (
        configured.exit_indexes and int(state.pod_ordinal[pod]) not in configured.exit_indexes
    ):
        return 0
    return configured.exit_codes[min(int(state.pod_restarts[pod]), len(configured.exit_codes) - 1)]


def stop_exit_code(state: ClusterState, pod: int, configured: PodTiming, *, is_killed: bool) -> int:
    """Return the exit code of containers that the kubelet stops: 0 for servers, and the signal's code for Jobs.

    *is_killed* means that they outlast the grace period. The Model can configure another code.
    """
    owner = int(state.pod_owner[pod])
    if owner == NO_OWNER or state.owners[owner].kind != "Job":
        return configured.stop_exit_code or 0
    if is_killed:
        return EXIT_KILLED
    return EXIT_TERMINATED if configured.stop_exit_code is None else configured.stop_exit_code


# Assumed spread of start times. It is too small to affect reported times, but makes replicas become Ready one after
# another as real ones do. A Deployment then replaces them one by one, which can violate a spread constraint.
START_SPREAD_S = 0.04

_UNTIMED = PodTiming()


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedStartup:
    """Startup durations observed for a workload's pods in a snapshot. None means unknown."""

    pull_s: float | None = 0.0  # To pull the images that the node lacked.
    init_s: float | None = 0.0  # To run the init containers, and to start the native sidecars.
    ready_s: float | None = 0.0  # From Running to Ready, if probes alone do not explain it.
    shown_s: float | None = None  # From Running to Ready, including short times that mostly reflect probes.
    template: PodTemplate | None = field(default=None, compare=False)  # Of the pod that showed ``ready_s``.

    def response_s(self, template: PodTemplate) -> float | None:
        """Return how long the startup or liveness probe of *template* is known to fail, or None."""
        return find_response_time_s(self.template, self.ready_s, template) if self.template and self.ready_s else None


class ObservedStartups(Struct):
    """State record of the observed startup durations by top-level owner. Replacement pods take the same time."""

    by_owner: dict[int, ObservedStartup] = {}

    def copy(self) -> ObservedStartups:
        return ObservedStartups(self.by_owner.copy())

    def usual_s(self, owner: int) -> float:
        """Return the observed time from binding to Ready for the pods of *owner*, counting unknown parts as 0."""
        start_up = self.by_owner.get(owner, ObservedStartup())
        return (start_up.pull_s or 0.0) + (start_up.init_s or 0.0) + (start_up.ready_s or 0.0)


class RunTimes(Struct):
    """State record of the Job pod durations observed in a snapshot, by top-level owner."""

    run_s: dict[int, float] = {}


class StopSignals(Struct):
    """State record of when each terminating pod receives SIGTERM, which is after its preStop hook."""

    signal_s: dict[int, float] = {}

    def send(self, pod: int, at_s: float) -> None:
        """Record a SIGTERM for *pod* at *at_s*, keeping the earliest."""
        self.signal_s[pod] = min(at_s, self.signal_s.get(pod, math.inf))


@dataclass(frozen=True, slots=True, kw_only=True)
class PodLifecycle:
    """The lifecycle durations and probes of a pod."""

    pull_s: float  # Added if the node lacks an image.
    start_s: float  # Includes the init containers.
    ready_s: float  # From container start until the application responds.
    min_ready_s: float  # Minimum time until Ready, regardless of probes.
    never_restarts: bool
    run_s: float  # inf if the containers are always restarted.
    deadline_s: float  # activeDeadlineSeconds, or inf.
    stop_s: float
    pre_stop_s: float
    minimum_grace_s: float
    startup: tuple[Probe, ...]
    readiness: tuple[Probe, ...]
    liveness: tuple[Probe, ...]
    # Ranges of the random durations, whose fields hold the mean until drawn.
    ranges_s: Mapping[str, tuple[float, float]]
    configured: PodTiming  # The Model's entry for these pods.
    restarts_sealed: bool = False  # A restarted pod responds only once a person has unsealed it.

    def signalled_after_s(self, grace_s: float) -> float:
        """Return the time from deletion to SIGTERM, which is the preStop duration capped at *grace_s*."""
        return min(self.pre_stop_s, grace_s)

    def stops_after_s(self, grace_s: float) -> float:
        """Return the time from deletion to exit: the preStop hook, then shutdown within the remaining grace period."""
        left_s = max(grace_s - self.pre_stop_s, self.minimum_grace_s)
        return self.signalled_after_s(grace_s) + min(self.stop_s, left_s)

    def hangs_for_s(self, grace_s: float) -> float:
        """Return the time from deletion to exit for a hung application, which is killed after the grace period."""
        return max(grace_s, self.minimum_grace_s)


class PodLifecycles:
    """Determines the lifecycle durations of each pod from the Model, the snapshot and the kubelet's defaults."""

    def __init__(
        self,
        parameters: Parameters,
        pod_timings: Sequence[PodTiming],
        recoveries_s: Mapping[tuple[str, str], float] | None = None,
        *,
        draw: Callable[[str, int, int], float] | None = None,
        start_spread_s: float = 0.0,
    ):
        """Index the Model's *pod_timings*.

        *recoveries_s* gives each workload's crash recovery time by (namespace, name). *draw* returns a uniform random
        number for (stream name, pod key, counter); without it, ranges use their means. The kubelet's default start time
        varies by *start_spread_s*.
        """
        self.parameters, self.pod_timings, self.recoveries_s = parameters, tuple(pod_timings), recoveries_s or {}
        # Indices of the entries by namespace; "" applies to all.
        self._in_namespace = defaultdict[str, list[int]](list)
        for index, timing in enumerate(self.pod_timings):
            for namespace in timing.namespaces or ("",):
                self._in_namespace[namespace].append(index)
        self._known: dict[int, PodLifecycle] = {}
        self._with_spread: dict[int, PodTiming] = {}  # Keyed by the id of an entry without a start time.
        self.draw, self.start_spread_s = draw, min(start_spread_s, parameters.start_s)
        self._drawn = dict[tuple[int, int], PodLifecycle]()  # Keyed by (pod, restart count).

    def for_pod(self, state: ClusterState, pod: int) -> PodLifecycle:
        """Return the durations for *pod*. After a crash, a datastore needs at least its recovery time to respond."""
        timing = self._template_timing(state, pod)
        timing = self._draw_durations(state, pod, timing) if timing.ranges_s else timing
        if not self.recoveries_s:
            return timing
        namespace = state.template_of(pod).namespace
        recovery_s = self.recoveries_s.get((namespace, owner_name(state, pod)), 0.0)
        is_later = recovery_s > timing.ready_s and _has_crashed(state, pod)
        return replace(timing, ready_s=recovery_s) if is_later else timing

    def stays_sealed(self, state: ClusterState, pod: int) -> bool:
        """Return True if the containers of *pod*, once started, serve nothing until a person unseals them."""
        return self._template_timing(state, pod).restarts_sealed and is_restarted_member(state, pod)

    def _draw_durations(self, state: ClusterState, pod: int, timing: PodLifecycle) -> PodLifecycle:
        """Return *timing* with random durations drawn for the pod's current containers."""
        key, restarts = int(state.pod_draw_key[pod]), int(state.pod_restarts[pod])
        if self.draw and (pod, restarts) not in self._drawn:
            drawn_s: dict[str, Any] = {
                name: getattr(timing, name) + (self.draw(f"kubelet/{name}", key, restarts) - 0.5) * (max_s - min_s)
                for name, (min_s, max_s) in timing.ranges_s.items()
            }
            self._drawn[pod, restarts] = replace(timing, **drawn_s)
        return self._drawn.get((pod, restarts), timing)

    def _template_timing(self, state: ClusterState, pod: int) -> PodLifecycle:
        """Return the mean durations for the pod's template. The Model takes precedence over the snapshot."""
        index = int(state.pod_template[pod])
        if index not in self._known:
            template = state.templates[index]
            observed = state.records.get_or_create(ObservedStartups).by_owner.get(
                pod_top_owner(state, pod), ObservedStartup()
            )
            if self.has_ready_time(template):
                observed = replace(observed, ready_s=None)
            if self.has_start_time(template):
                observed = replace(observed, pull_s=None, init_s=None)
            elif template.init_containers:
                init_s = _sidecar_probes_s(template) + _init_sleeps_s(template)
                observed = replace(observed, init_s=max(observed.init_s or 0.0, init_s))
            run_s = self._run_s(state, pod)
            pod_timing = self._pod_timing(template)
            if pod_timing.start_s is None and self.start_spread_s:
                pod_timing = self._add_start_spread(pod_timing)
            timing = _build_timing(template, self.parameters, pod_timing, observed, run_s=run_s)
            self._known[index] = replace(timing, restarts_sealed=True) if needs_manual_unsealing(state, pod) else timing
        return self._known[index]

    def _add_start_spread(self, pod_timing: PodTiming) -> PodTiming:
        """Return *pod_timing* with a range around the kubelet's default start time."""
        if id(pod_timing) not in self._with_spread:
            usual_s, half_s = self.parameters.start_s, self.start_spread_s / 2
            self._with_spread[id(pod_timing)] = replace(pod_timing, start_s=(usual_s - half_s, usual_s + half_s))
        return self._with_spread[id(pod_timing)]

    def _run_s(self, state: ClusterState, pod: int) -> float:
        """Return how long *pod* runs before it finishes. Only Job pods finish, whatever the restart policy."""
        owner = int(state.pod_owner[pod])
        if owner == NO_OWNER or state.owners[owner].kind != "Job":
            return math.inf
        return state.records.get_or_create(RunTimes).run_s.get(pod_top_owner(state, pod), self.parameters.run_s)

    def job_run_s(self, state: ClusterState, owner: int) -> float:
        """Return how long each pod of the top-level Job or CronJob *owner* runs."""
        configured_s = self._pod_timing(state.owners[owner].template).run_s
        if configured_s is not None:
            return configured_s
        return state.records.get_or_create(RunTimes).run_s.get(owner, self.parameters.run_s)

    def _pod_timing(self, template: PodTemplate) -> PodTiming:
        """Return the first entry of the Model that selects pods of *template*, or an empty one."""
        namespace, labels, annotations = template.namespace, template.labels, template.annotations
        candidates = (
            self.pod_timings[index] for index in sorted(self._in_namespace[namespace] + self._in_namespace[""])
        )
        return next((timing for timing in candidates if timing.selects(namespace, labels, annotations)), _UNTIMED)

    def has_start_time(self, template: PodTemplate) -> bool:
        """Return True if the Model configures the container start time of *template*."""
        return self._pod_timing(template).start_s is not None

    def has_pull_time(self, template: PodTemplate) -> bool:
        """Return True if the Model configures the image pull time of *template*."""
        return self._pod_timing(template).pull_s is not None or bool(self.parameters.image_pull_s)

    def has_ready_time(self, template: PodTemplate) -> bool:
        """Return True if the Model configures how long pods of *template* take to respond."""
        return self.configured_ready_s(template) is not None

    def configured_ready_s(self, template: PodTemplate) -> float | None:
        """Return the longest configured time that pods of *template* take to respond, or None if unset."""
        ready_s = self._pod_timing(template).ready_s
        if isinstance(ready_s, tuple):
            return ready_s[1]
        if ready_s is None:
            return self.parameters.ready_s or None
        return ready_s

    def source_of(self, template: PodTemplate) -> str:
        """Return the source that the Model cites for the timings of *template*."""
        return self._pod_timing(template).source

    def has_run_time(self, template: PodTemplate) -> bool:
        """Return True if the Model configures how long pods of *template* run before they finish."""
        return self._pod_timing(template).run_s is not None or self.parameters.run_s != Parameters().run_s


def _has_crashed(state: ClusterState, pod: int) -> bool:
    """Return True if the pod's containers have restarted, or if the pod it replaces died with its node."""
    if state.pod_restarts[pod]:
        return True
    same_replica = (state.pod_owner[:pod] == state.pod_owner[pod]) & (state.pod_ordinal[:pod] == state.pod_ordinal[pod])
    predecessors = same_replica.nonzero()[0]
    return len(predecessors) > 0 and bool(state.details.pod_rebooted[predecessors[-1]])


def _build_timing(
    template: PodTemplate, parameters: Parameters, pod_timing: PodTiming, observed: ObservedStartup, *, run_s: float
) -> PodLifecycle:
    """Combine the Model's *pod_timing*, the *observed* startup and the kubelet's defaults into a pod's durations.

    *run_s* is the run time to use if *pod_timing* sets none.
    """

    def probes(name: str) -> tuple[Probe, ...]:
        return tuple(probe for c in template.containers if (probe := getattr(c, name)) is not None)

    shown_s = max(observed.ready_s or 0.0, _sidecar_readiness_s(template, observed.init_s or 0.0))
    run_s = run_s if pod_timing.run_s is None else pod_timing.run_s
    return PodLifecycle(
        pull_s=_mean_s(pod_timing.pull_s, parameters.image_pull_s or observed.pull_s or 0.0),
        start_s=_mean_s(pod_timing.start_s, parameters.start_s) + (observed.init_s or 0.0),
        ready_s=_mean_s(pod_timing.ready_s, parameters.ready_s or _fatal_response_s(template, observed)),
        min_ready_s=shown_s if probes("readiness_probe") else max(shown_s, pod_timing.unprobed_ready_s),
        never_restarts=template.restart_policy == "Never",
        run_s=math.inf if template.restart_policy == "Always" else run_s,
        deadline_s=math.inf if template.active_deadline_s is None else template.active_deadline_s,
        stop_s=_mean_s(pod_timing.stop_s, parameters.stop_s),
        pre_stop_s=max((container.pre_stop_s for container in template.containers), default=0.0),
        minimum_grace_s=parameters.minimum_grace_s,
        startup=probes("startup_probe"),
        readiness=probes("readiness_probe"),
        liveness=probes("liveness_probe"),
        ranges_s=pod_timing.ranges_s,
        configured=pod_timing,
    )


def _init_sleeps_s(template: PodTemplate) -> float:
    """Return the time of the init containers whose whole command is a sleep."""
    total_s = 0.0
    for container in list_at(template.manifest, "spec", "initContainers"):
        words = [*list_at(container, "command"), *list_at(container, "args")]
        sleep = _ONLY_SLEEP.fullmatch(" ".join(map(str, words)).strip())
        if sleep and container.get("restartPolicy") != "Always":
            total_s += float(sleep[1])
    return total_s


def _sidecar_probes_s(template: PodTemplate) -> float:
    """Return how long the startup probes of native sidecars hold back the containers, if the sidecars respond at once.

    The kubelet starts the next container only after such a probe has passed (computeInitContainerActions in kubernetes
    pkg/kubelet/kuberuntime). On average, the probe first runs half a period after its initial delay.
    """
    probes = [sidecar.startup_probe for sidecar in native_sidecars(template) if sidecar.startup_probe]
    return sum(probe.initial_delay_s + probe.period_s / 2 for probe in probes)


def _sidecar_readiness_s(template: PodTemplate, init_s: float) -> float:
    """Return how long the readiness probes of native sidecars keep a pod unready after its *init_s* have passed."""
    probes = [sidecar.readiness_probe for sidecar in native_sidecars(template) if sidecar.readiness_probe]
    return max((probe.initial_delay_s - init_s for probe in probes), default=0.0)


def _fatal_response_s(template: PodTemplate, observed: ObservedStartup) -> float:
    """Return the *observed* time until the application responds if a probe is sure to kill it before, or else 0."""
    response_s = observed.response_s(template)
    if response_s and (deadline := find_start_deadline(template)) and deadline.latest_s < response_s:
        return response_s
    return 0.0


def _mean_s(configured: Duration | None, otherwise_s: float) -> float:
    """Return a configured duration, the midpoint of a configured range, or *otherwise_s* if it is unset."""
    if configured is None:
        return otherwise_s
    return sum(configured) / 2 if isinstance(configured, tuple) else configured


@dataclass(slots=True)
class StartingPods:
    """State record of the pods whose applications are starting up."""

    pods: LogCursor = field(default_factory=LogCursor)
    # Heap of (time it responds, pod, container start time).
    answers: list[tuple[float, int, float]] = field(default_factory=list)


class ApplicationStartups:
    """Marks each pod as responding once its startup time has passed since its containers started."""

    def __init__(self, timings: PodLifecycles, starting: StartingPods):
        self.timings, self._pods, self._answers = timings, starting.pods, starting.answers

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Mark the pods whose startup time has passed as responding, and return True if there were any."""
        for pod in self._pods.read_new(state.touched):
            waits = state.pod_running[pod] and not state.pod_answering[pod] and not state.details.pod_stuck[pod]
            waits = waits and not self.timings.stays_sealed(state, pod)
            if waits and not math.isinf(ready_s := self.timings.for_pod(state, pod).ready_s):
                started_s = float(state.pod_started_s[pod])
                heapq.heappush(self._answers, (started_s + ready_s, pod, started_s))
        changed = False
        while self._answers and self._answers[0][0] <= now + TOLERANCE_S:
            _, pod, started_s = heapq.heappop(self._answers)
            if state.pod_running[pod] and not state.pod_answering[pod] and state.pod_started_s[pod] == started_s:
                state.answer(pod)
                changed = True
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        return self._answers[0][0] if self._answers else math.inf


class StartEvidence(Enum):
    """The source of a start time, or the reason why there is none."""

    CONFIGURED = auto()  # in the Model's podTimings
    OBSERVED = auto()  # a probed pod of the snapshot shows it
    UNMEASURED = auto()  # a probe keeps requests away from a starting pod, but no pod shows for how long
    UNPROBED = auto()  # the pod is Ready, and gets requests, as soon as its containers run

    @property
    def is_known(self) -> bool:
        return self in (StartEvidence.CONFIGURED, StartEvidence.OBSERVED)


def find_start_evidence(
    state: ClusterState, timings: PodLifecycles, owner: int, template: PodTemplate
) -> StartEvidence:
    """Return what is known about the start time of the pods of *template*, whose top-level *owner* is a row."""
    if is_unprobed(timings, template):
        return StartEvidence.UNPROBED
    if timings.has_ready_time(template):
        return StartEvidence.CONFIGURED
    return StartEvidence.OBSERVED if is_start_observed(state, owner) else StartEvidence.UNMEASURED


def is_unprobed(timings: PodLifecycles, template: PodTemplate) -> bool:
    """Return True if neither a probe nor the Model says when pods of *template* respond."""
    return not (timings.has_ready_time(template) or has_start_probe(template))


def is_start_observed(state: ClusterState, owner: int) -> bool:
    """Return True if a pod of the top-level *owner* shows a plausible start time, which a probe has measured."""
    observed = state.records.get_or_create(ObservedStartups).by_owner.get(owner)
    if observed is None or observed.shown_s is None or observed.template is None:
        return False
    return has_start_probe(observed.template)


def has_start_probe(template: PodTemplate) -> bool:
    """Return True if pods of *template* become Ready only once their application responds.

    The probe of a proxy or an exporter says nothing about the application. An operator adds its own probes, and a
    readiness gate waits for a load balancer's health check.
    """
    if template.managed or (template.manifest.get("spec") or {}).get("readinessGates"):
        return True
    applications = [spec for spec in template.containers if not is_sidecar(spec)] or template.containers
    return any(container.readiness_probe or container.startup_probe for container in applications)
