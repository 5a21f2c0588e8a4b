"""The fastest and slowest stop and start of pods, stated as ranges or not at all: the ends of a drain's range."""

from collections.abc import Iterable, Iterator
from copy import copy
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from gxsim.analysis.core.runner import Start
from gxsim.kube.kubelet.pod_timing import StartUp, StartUps, Timings
from gxsim.kube.state import NO_OWNER, ClusterState, root_of, top_owner, workload_of
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.control_plane import Kubelet, PodTiming
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.units import human_duration, listed

STOP = "stop_s"  # the one range of a PodTiming that is no part of the start
MARGIN_S = 1.0  # by which an application answers before the probe that would have it restarted


@dataclass(frozen=True, slots=True, kw_only=True)
class Extremes:
    """``starts`` with the times of all pods at an end of their ranges; none where no time has a range.

    The times of the workloads ``stopping`` and ``starting`` are assumed, those of the ``drawn`` ones stated as ranges.
    """

    starts: tuple[Start, ...]
    stopping: tuple[str, ...]
    starting: tuple[str, ...]
    drawn: tuple[str, ...]

    @property
    def assumed(self) -> str:
        """``stop and start``, ``stop`` or ``start``."""
        return " and ".join(word for word, names in (("stop", self.stopping), ("start", self.starting)) if names)

    def notes(self) -> Iterator[Note]:
        """What the range rests on, and how to state it."""
        if self.stopping:
            yield Note(
                category=ASSUMED,
                subject=f"stop time of {listed(self.stopping, 3)}",
                value=f"{human_duration(Kubelet().stop_s)} to the whole grace period",
                reason="set podTimings.stop in a Model",
            )
        if self.starting:
            yield Note(
                category=ASSUMED,
                subject=f"start time of {listed(self.starting, 3)}",
                value="immediate to the limit of the probes",
                reason="set podTimings.ready in a Model",
            )
        if self.drawn:
            reason = "each run samples the ranges in podTimings; both ends are simulated too"
            yield Note(category=ASSUMED, subject=f"times of {listed(self.drawn, 3)}", reason=reason)


def both_assumed(one: str, other: str) -> str:
    """``Extremes.assumed`` of two runs."""
    return " and ".join(word for word in ("stop", "start") if word in one or word in other)


def extremes(
    start: Start, state: ClusterState, evicted: Iterable[int], *, in_turn: bool, restarted: Iterable[int] = ()
) -> Extremes:
    """The ends of the times of the *evicted* and *restarted* pods, which are rows of *state*.

    Where nodes go *in_turn*, quick stops with slow starts are an end, too: the next drain begins soonest then, while
    the successors of the last one are not Ready.
    """
    model, stopping, starting = start.case.model, set[str](), set[str]()
    alike = {(int(state.pod_template[pod]), root_of(state, pod)): pod for pod in evicted}
    for (index, _), pod in alike.items():
        if _slowest_stop_s(model, state.templates[index]) is not None:
            stopping.add(workload_of(state, pod))
    alike |= {(int(state.pod_template[pod]), root_of(state, pod)): pod for pod in restarted}
    for (index, root), pod in alike.items():
        if _slowest_ready_s(model, state, state.templates[index], root) is not None:
            starting.add(workload_of(state, pod))
    ranges = {pod: _stated(model, state.templates[index]).ranges_s for (index, _), pod in alike.items()}
    stated = {name for own in ranges.values() for name in own}
    stop_varies, start_varies = bool(stopping or STOP in stated), bool(starting or stated - {STOP})
    is_played = {
        (False, False): bool(stated),  # what is assumed is at its fastest in every run
        (True, True): stop_varies or start_varies,
        (False, True): stop_varies and start_varies and in_turn,
    }
    return Extremes(
        starts=tuple(_at_ends(start, *ends) for ends in is_played if is_played[ends]),
        stopping=tuple(sorted(stopping)),
        starting=tuple(sorted(starting)),
        drawn=tuple(sorted({workload_of(state, pod) for pod in ranges if ranges[pod]})),
    )


def _at_ends(start: Start, stops_slowly: bool, starts_slowly: bool) -> Start:
    """*start* in which all pods stop, and start, at their fastest or their slowest."""

    def at_end(timing: PodTiming) -> PodTiming:
        ends: dict[str, Any] = {
            name: ends_s[stops_slowly if name == STOP else starts_slowly] for name, ends_s in timing.ranges_s.items()
        }
        return replace(timing, **ends)

    model = replace(start.case.model, pod_timings=tuple(map(at_end, start.case.model.pod_timings)))
    if starts_slowly:
        model = replace(model, pod_timings=_slowest_timings(model, start.state, stops_slowly=stops_slowly))
    twin = copy(start)
    twin.case = replace(start.case, model=model)
    return twin


def _slowest_timings(model: Model, state: ClusterState, *, stops_slowly: bool) -> tuple[PodTiming, ...]:
    """An entry for each workload and bare pod before those of *model*; the first match counts, so most labels first."""
    templates = [(owner.template, top_owner(state, row)) for row, owner in enumerate(state.owners)]
    bare = np.unique(state.pod_template[state.pod_active & (state.pod_owner == NO_OWNER)]).tolist()
    timings = []
    for template, root in [*templates, *((state.templates[index], NO_OWNER) for index in bare)]:
        timing = replace(_stated(model, template), namespaces=(template.namespace,), labels=template.labels)
        if stops_slowly and (stop_s := _slowest_stop_s(model, template)) is not None:
            timing = replace(timing, stop_s=stop_s)
        if (ready_s := _slowest_ready_s(model, state, template, root)) is not None:
            timing = replace(timing, ready_s=ready_s)
        timings.append(timing)
    return (*sorted(timings, key=lambda timing: -len(timing.labels)), *model.pod_timings)


def _stated(model: Model, template: PodTemplate) -> PodTiming:
    keys = template.namespace, template.labels, template.annotations
    return next((timing for timing in model.pod_timings if timing.selects(*keys)), PodTiming())


def _slowest_stop_s(model: Model, template: PodTemplate) -> float | None:
    """The grace period, after which the kubelet kills the containers; None where the stop time is given."""
    is_given = _stated(model, template).stop_s is not None or model.kubelet.stop_s != Kubelet().stop_s
    grace_s = template.termination_grace_period_s
    return None if is_given or grace_s <= Kubelet().stop_s else grace_s


def _slowest_ready_s(model: Model, state: ClusterState, template: PodTemplate, root: int) -> float | None:
    """What the probes allow; None where the time is given, or there is no owner *root* to start a pod anew."""
    if root == NO_OWNER:
        return None
    is_shown = state.records.take(StartUps).of_owner.get(root, StartUp()).shown_s is not None
    if is_shown or Timings(model.kubelet, model.pod_timings).gives_ready(template):
        return None
    return _allowed_s(template) or None


def _allowed_s(template: PodTemplate) -> float:
    """The longest start that no startup or liveness probe ends with a restart; 0 without any probe.

    A readiness probe ends nothing. Where there is no other, its threshold is taken as what its author expects
    (kubernetes.io/docs/tasks/configure-pod-container/configure-liveness-readiness-startup-probes).
    """
    for name in ("startup_probe", "liveness_probe", "readiness_probe"):
        if probes := [probe for container in template.containers if (probe := getattr(container, name))]:
            last_s = min(probe.initial_delay_s + probe.period_s * (probe.failure_threshold - 1) for probe in probes)
            return float(max(0.0, last_s - MARGIN_S))
    return 0.0
