"""Account for pod startup times, which are part of every recovery time but are not in manifests."""

import math
from collections.abc import Iterable
from dataclasses import replace

from gxsim.analysis.audit.measure import Measured, is_chosen
from gxsim.analysis.audit.measures.asked_pods import AskedPod, matching_pods
from gxsim.analysis.audit.subject import Subject
from gxsim.kube.kubelet.pod_timing import StartUp, StartUps, Timings
from gxsim.kube.state import root_of
from gxsim.util.units import listed


def with_start_ups(subject: Subject, workloads: Iterable[str], measured: Measured) -> Measured:
    """Mark the recovery time *measured* as dependent if any of *workloads* has an assumed startup time."""
    value = measured.value
    assert isinstance(value, float | int | tuple)
    low_s, high_s = value if isinstance(value, tuple) else (value, value)
    pods = (next((pod for pod in matching_pods(subject, name) if pod.node), None) for name in dict.fromkeys(workloads))
    assumed_s = {pod.workload: time_s for pod in pods if pod and (time_s := _open_start_up_s(subject, pod)) is not None}
    if measured.depends_on or not (assumed_s and 0 < high_s < math.inf):
        return measured
    open_input = f"how long {listed([*assumed_s], 2)} takes to start, which is not measured (podTimings)"
    return replace(measured, depends_on=open_input, bounds=(max(low_s - max(assumed_s.values()), 0.0), math.inf))


def _open_start_up_s(subject: Subject, pod: AskedPod) -> float | None:
    """Return the startup time that is assumed for *pod*, or None if a snapshot or a measured Model value gives it."""
    model, state = subject.case.model, subject.placed.state
    timings = Timings(model.kubelet, model.pod_timings)
    if (given_s := timings.given_ready_s(pod.template)) is not None:
        return given_s if is_chosen(timings.source_of(pod.template)) else None
    shown_s = state.records.take(StartUps).of_owner.get(root_of(state, pod.row), StartUp()).shown_s
    return 0.0 if shown_s is None else None
