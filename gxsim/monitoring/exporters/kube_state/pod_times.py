"""Pod timestamps as signals in Unix seconds, as kube-state-metrics internal/store/pod.go exposes them."""

import numpy as np

from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.monitoring.base.signals import ABSENT, HISTORY_S, Signal, all_of, constant, since, step_signal
from gxsim.monitoring.exporters.hosts import rising_edges_s
from gxsim.monitoring.exporters.kube_state.families import snapshot_s, unix_s
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory
from gxsim.monitoring.promql.series import Floats

ASSUMED_AGE = "a pod without timestamps in the input, such as one from a manifest, is three days old at the start"


def created_time(pod: PodHistory) -> Signal:
    """Return the ``creationTimestamp`` of *pod*."""
    return _latest_time(pod, _created_s(pod), np.empty(0))


def scheduled_time(pod: PodHistory) -> Signal:
    """Return the time at which *pod* was bound to its node."""
    return _first_time(pod, "scheduled_unix_s", pod.is_bound)


def start_time(pod: PodHistory) -> Signal:
    """Return the ``startTime`` of *pod*, when its kubelet first reported it."""
    return _first_time(pod, "start_s", all_of(pod.is_bound, pod.is_reported))


def ready_time(pod: PodHistory) -> Signal:
    """Return the time at which *pod* last became Ready. It is absent while the pod is not Ready."""
    return _latest_time(pod, _before_run_s(pod, "ready_since_unix_s"), rising_edges_s(pod.ready)).during(pod.ready)


def container_start_time(pod: PodHistory) -> Signal:
    """Return the time at which the containers of *pod* last started, as reported by its kubelet."""
    return _latest_time(pod, _before_run_s(pod, "started_unix_s"), pod.run.container_starts_s(pod.row)).frozen_unless(
        pod.is_reported
    )


def _input_time_s(pod: PodHistory, field: str) -> float:
    """Return the timestamp *field* of the input pod in seconds of the run, or -inf if it has none."""
    return snapshot_s(pod.run, None if pod.input_pod is None else getattr(pod.input_pod, field))


def _created_s(pod: PodHistory) -> float:
    if np.isfinite(input_s := _input_time_s(pod, "created_unix_s")):
        return input_s
    created_s = float(pod.run.state.pod_created_s[pod.row])
    return -HISTORY_S if created_s == LONG_AGO_S else created_s


def _before_run_s(pod: PodHistory, field: str) -> float:
    """Return the timestamp *field* of the input pod in seconds of the run, but not before its creation."""
    return max(_input_time_s(pod, field), _created_s(pod))


def _first_time(pod: PodHistory, field: str, condition: Signal) -> Signal:
    """Return the time at which *condition* first held. If that was before the run, take it from the input's *field*."""
    for from_s, _ in condition.intervals():
        return _latest_time(pod, max(from_s, _created_s(pod)) if from_s > 0 else _before_run_s(pod, field), np.empty(0))
    return constant(ABSENT)


def _latest_time(pod: PodHistory, first_s: float, later_s: Floats) -> Signal:
    """Return the most recent of *first_s* and *later_s* in Unix seconds. It is absent before *first_s*."""
    times = step_signal(later_s, [unix_s(pod.run, time_s) for time_s in later_s.tolist()], unix_s(pod.run, first_s))
    return times.during(since(first_s))
