"""The fastest and slowest pod start-up and shutdown times, which give the range of a drain's duration.

Without configured times, the slowest pod uses its whole grace period and becomes ready just before a probe reaches its
``failureThreshold``. Manifests do not bound image pulls or init containers, so those count only if ``podTimings`` sets
them. The range covers what was simulated and is not a proven bound. Recovery targets are judged without the
assumed extremes, as in ``survive``.
"""

from collections.abc import Iterable, Iterator
from copy import copy
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups, PodLifecycles
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, pod_workload_key, top_owner
from gxsim.model.base.model_options import ADD_START_TIME, ADD_STOP_TIME
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.catalogue.custom_resources import SLOWEST_TIMES, SlowestTimes
from gxsim.model.k8s.control_plane import Kubelet, PodTiming
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.sentences import Sentence
from gxsim.util.units import human_duration, listed

STOP = "stop_s"  # the only PodTiming range that is not part of start-up
MARGIN_S = 1.0  # the application answers this long before a probe would restart it


class TimingVariant(NamedTuple):
    """One extreme of the pod timings. ``assumed`` names those that no Model gives, which targets ignore."""

    stops_slowly: bool
    starts_slowly: bool
    only_configured: bool = False
    assumed: str = ""

    def apply_to(self, start: SimulationStart) -> SimulationStart:
        """Return a copy of *start* in which all pods stop and start at their fastest or slowest."""
        model = replace(start.case.model, pod_timings=tuple(map(self._pick_extreme, start.case.model.pod_timings)))
        if self.starts_slowly and not self.only_configured:
            slowest = _build_slowest_timings(model, start.state, stops_slowly=self.stops_slowly)
            model = replace(model, pod_timings=slowest)
        variant = copy(start)
        variant.case = replace(start.case, model=model)
        return variant

    def _pick_extreme(self, timing: PodTiming) -> PodTiming:
        ends: dict[str, Any] = {
            name: ends_s[self.stops_slowly if name == STOP else self.starts_slowly]
            for name, ends_s in timing.ranges_s.items()
        }
        return replace(timing, **ends)


@dataclass(frozen=True, slots=True, kw_only=True)
class ExtremeTimings:
    """Variants of an initial state in which all pods start and stop at their fastest or slowest.

    ``variants`` is empty if no timing varies. ``stopping`` and ``starting`` name the workloads
    whose shutdown or start-up time is assumed. ``sampled`` names those whose timings are configured as ranges.
    """

    variants: tuple[TimingVariant, ...]
    stopping: tuple[str, ...]
    starting: tuple[str, ...]
    sampled: tuple[str, ...]

    @property
    def assumed(self) -> str:
        """The timings that are assumed: ``stop``, ``start``, ``stop and start``, or empty."""
        return " and ".join(word for word, names in (("stop", self.stopping), ("start", self.starting)) if names)

    def limit_to(self, budget: WorkBudget, run_work: int, *, is_required: bool) -> ExtremeTimings:
        """Charge a run of each variant to *budget*. If they are optional and do not all fit, return none of them."""
        work = len(self.variants) * run_work
        if is_required or budget.can_afford(work):
            budget.charge(work)
            return self
        budget.note_skipped("pods start and stop quickly", "--runs 2 adds slower timings")
        return ExtremeTimings(variants=(), stopping=(), starting=(), sampled=())

    def notes(self) -> Iterator[Note]:
        """Yield a note for each assumption behind the range, with the Model field that replaces it."""
        if self.stopping:
            yield Note(
                category=ASSUMED,
                subject=f"stop time of {listed(self.stopping, 3)}",
                value=f"{human_duration(Kubelet().stop_s)} to the whole grace period",
                reason=Sentence("to give it, add ", ADD_STOP_TIME),
            )
        if self.starting:
            yield Note(
                category=ASSUMED,
                subject=f"start time of {listed(self.starting, 3)}",
                value="immediate to the limit of the probes",
                reason=Sentence("to give it, add ", ADD_START_TIME),
            )
        if self.sampled:
            reason = "each run samples the ranges in podTimings; both ends are simulated too"
            yield Note(category=ASSUMED, subject=f"times of {listed(self.sampled, 3)}", reason=reason)


def merge_assumed(first: str, second: str) -> str:
    """Combine two descriptions of the assumed pod timings, each ``stop``, ``start``, ``stop and start`` or empty."""
    return " and ".join(word for word in ("stop", "start") if word in first or word in second)


def find_extreme_timings(
    start: SimulationStart, state: ClusterState, evicted: Iterable[int], *, in_turn: bool, restarted: Iterable[int] = ()
) -> ExtremeTimings:
    """Find the fastest and slowest pod start-up and shutdown times to simulate as variants of *start*.

    *evicted* and *restarted* are pod indices into *state*. If several nodes are drained in sequence (*in_turn*), fast
    shutdown with slow start-up is an extreme too. The next drain then starts soonest, while the replacement pods of the
    previous one are not yet Ready.
    """
    model, stopping, starting = start.case.model, set[str](), set[str]()
    representatives = {(int(state.pod_template[pod]), pod_top_owner(state, pod)): pod for pod in evicted}
    for (index, _), pod in representatives.items():
        if _slowest_stop_s(model, state.templates[index]) is not None:
            stopping.add(pod_workload_key(state, pod))
    representatives |= {(int(state.pod_template[pod]), pod_top_owner(state, pod)): pod for pod in restarted}
    for (index, root), pod in representatives.items():
        if _slowest_ready_s(model, state, state.templates[index], root) is not None:
            starting.add(pod_workload_key(state, pod))
    ranges = {
        pod: _find_configured_timing(model, state.templates[index]).ranges_s
        for (index, _), pod in representatives.items()
    }
    configured = {name for pod_ranges in ranges.values() for name in pod_ranges}
    stop_varies, start_varies = bool(stopping or STOP in configured), bool(starting or configured - {STOP})
    timings = ExtremeTimings(
        variants=(),
        stopping=tuple(sorted(stopping)),
        starting=tuple(sorted(starting)),
        sampled=tuple(sorted({pod_workload_key(state, pod) for pod in ranges if ranges[pod]})),
    )
    variants = list[TimingVariant]()
    if configured:  # assumed timings are already at their fastest in every run
        variants.append(TimingVariant(stops_slowly=False, starts_slowly=False))
    if configured and timings.assumed:
        variants.append(TimingVariant(stops_slowly=True, starts_slowly=True, only_configured=True))
    if stop_varies or start_varies:
        variants.append(TimingVariant(stops_slowly=True, starts_slowly=True, assumed=timings.assumed))
    if stop_varies and start_varies and in_turn:
        assumed = "start" if starting else ""
        variants.append(TimingVariant(stops_slowly=False, starts_slowly=True, assumed=assumed))
    return replace(timings, variants=tuple(variants))


def _build_slowest_timings(model: Model, state: ClusterState, *, stops_slowly: bool) -> tuple[PodTiming, ...]:
    """Return the pod timings of *model*, preceded by a slowest-start entry for each workload and bare pod.

    The first matching entry applies, so entries with more labels come first.
    """
    templates = [(owner.template, top_owner(state, row)) for row, owner in enumerate(state.owners)]
    bare = np.unique(state.pod_template[state.pod_active & (state.pod_owner == NO_OWNER)]).tolist()
    timings = []
    for template, root in [*templates, *((state.templates[index], NO_OWNER) for index in bare)]:
        timing = replace(
            _find_configured_timing(model, template), namespaces=(template.namespace,), labels=template.labels
        )
        if stops_slowly and (stop_s := _slowest_stop_s(model, template)) is not None:
            timing = replace(timing, stop_s=stop_s)
        if (ready_s := _slowest_ready_s(model, state, template, root)) is not None:
            timing = replace(timing, ready_s=ready_s)
        timings.append(timing)
    return (*sorted(timings, key=lambda timing: -len(timing.labels)), *model.pod_timings)


def _find_configured_timing(model: Model, template: PodTemplate) -> PodTiming:
    """Return the first ``podTimings`` entry of *model* that selects *template*, or an empty one."""
    keys = template.namespace, template.labels, template.annotations
    return next((timing for timing in model.pod_timings if timing.selects(*keys)), PodTiming())


def _slowest_stop_s(model: Model, template: PodTemplate) -> float | None:
    """Return the longest shutdown of a pod of *template*: the grace period, after which the kubelet kills it.

    Return None if the stop time is configured, or the grace period is no longer than the default stop time.
    """
    is_given = _find_configured_timing(model, template).stop_s is not None or model.kubelet.stop_s != Kubelet().stop_s
    grace_s = min(template.termination_grace_period_s, _find_operator_limits(template).stop_s)
    return None if is_given or grace_s <= Kubelet().stop_s else grace_s


def _slowest_ready_s(model: Model, state: ClusterState, template: PodTemplate, root: int) -> float | None:
    """Return the longest start-up time that the probes of *template* allow.

    Return None if there is no probe, the time is configured or observed, or no owner *root* would recreate the pod.
    """
    if root == NO_OWNER:
        return None
    is_observed = (
        state.records.get_or_create(ObservedStartups).by_owner.get(root, ObservedStartup()).shown_s is not None
    )
    if is_observed or PodLifecycles(model.kubelet, model.pod_timings).has_ready_time(template):
        return None
    return min(_probe_deadline_s(template), _find_operator_limits(template).start_s) or None


def _find_operator_limits(template: PodTemplate) -> SlowestTimes:
    """Return the slowest times of an operator's pods, whose grace period and probes allow for emergencies."""
    matches = (times for label, times in SLOWEST_TIMES.items() if label in template.labels.items())
    return next(matches, SlowestTimes(stop_s=np.inf, start_s=np.inf))


def _probe_deadline_s(template: PodTemplate) -> float:
    """Return the longest start-up that does not trigger a restart by a startup or liveness probe, or 0 without probes.

    A readiness probe restarts nothing. If it is the only probe, its threshold is assumed to be what its author expects
    (kubernetes.io/docs/tasks/configure-pod-container/configure-liveness-readiness-startup-probes).
    """
    for name in ("startup_probe", "liveness_probe", "readiness_probe"):
        if probes := [probe for container in template.containers if (probe := getattr(container, name))]:
            last_s = min(probe.initial_delay_s + probe.period_s * (probe.failure_threshold - 1) for probe in probes)
            return float(max(0.0, last_s - MARGIN_S))
    return 0.0
