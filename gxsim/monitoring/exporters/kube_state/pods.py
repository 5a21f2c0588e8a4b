"""The ``kube_pod_*`` metrics (kube-state-metrics docs/metrics/workload/pod-metrics.md)."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from operator import attrgetter

import numpy as np

from gxsim.kube.apiserver.pod_requests import qos_class
from gxsim.kube.state import PHASES
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.model.k8s.pod import Container
from gxsim.monitoring.base.addresses import node_ip, pod_ip
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.signals import ABSENT, ALWAYS, HISTORY_S, Signal, all_of, constant, since, step_signal
from gxsim.monitoring.exporters.hosts import rising_edges_s
from gxsim.monitoring.exporters.kube_state.families import (
    MetricFamily,
    Sample,
    any_of_many,
    equal_to,
    negate,
    object_labels,
    owner_labels,
    resource_samples,
    snapshot_s,
    unix_s,
)
from gxsim.monitoring.exporters.kube_state.pod_status import (
    RUNNING,
    TERMINATED,
    WAITING,
    ContainerStatus,
    PodHistory,
    pod_histories,
)
from gxsim.monitoring.promql.series import Floats

QOS_CLASSES = ("BestEffort", "Burstable", "Guaranteed")
PodMetric = Callable[[PodHistory], Iterable[ExposedSeries]]
ASSUMED_AGE = "a pod without timestamps in the input, such as one from a manifest, is three days old at the start"


def _by_node(pod: PodHistory) -> Iterator[tuple[str, Signal]]:
    """Yield each value of the ``node`` label of *pod* ("" while Pending), with a signal that is 1 meanwhile."""
    for node in dict.fromkeys(pod.node.values.astype(int).tolist()):
        yield pod.run.state.node_name(node), equal_to(pod.node, node)


def _info(pod: PodHistory) -> Iterator[ExposedSeries]:
    kind, name = pod.controller
    labels = {"created_by_kind": kind, "created_by_name": name, "priority_class": pod.template.priority_class_name}
    labels["host_network"] = str(pod.template.host_network).lower()
    for node, is_current in _by_node(pod):
        ips = {}
        if node:
            ips = {"pod_ip": pod_ip(pod.run, pod.row), "host_ip": node_ip(pod.run, int(pod.node.values[-1]))}
        yield pod.object.series_while(is_current, node=node, **labels, **ips)


def _deletion(pod: PodHistory) -> Iterator[ExposedSeries]:
    """Yield the ``deletionTimestamp`` of *pod*, the end of its grace period, while it terminates."""
    state = pod.run.state
    if np.isfinite(deleted_s := state.pod_deleted_s[pod.row] + state.pod_grace_s[pod.row]):
        terminating = pod.run.column("pod_terminating", pod.row)
        yield pod.object.series(constant(unix_s(pod.run, float(deleted_s))).during(terminating))


def _reason(pod: PodHistory) -> Iterator[ExposedSeries]:
    """Yield the status reason of *pod*: SchedulingGated until it is bound, and Evicted from its first eviction on."""
    if pod.template.scheduling_gates:
        yield pod.object.series_while(negate(pod.is_bound), reason="SchedulingGated")
    for event in [event for event in pod.events if event.reason == "Evicted"][:1]:
        yield pod.object.series_while(since(event.time_s), reason="Evicted")


def _unschedulable(pod: PodHistory) -> Iterator[ExposedSeries]:
    if pod.is_bound is not ALWAYS:
        yield pod.object.series_while(negate(pod.is_bound))


def _claims(pod: PodHistory) -> Iterator[ExposedSeries]:
    """Yield a series for each PVC of *pod*, labeled with the PVC and its volume name."""
    volumes = {
        (source.get("persistentVolumeClaim") or {}).get("claimName"): source.get("name")
        for source in pod.template.volumes
    }
    for claim in pod.template.claims:
        volume = volumes.get(claim) or claim.removesuffix(f"-{pod.object.labels['pod']}")
        yield pod.object.series(persistentvolumeclaim=claim, volume=str(volume))


def _qos_class(pod: PodHistory) -> Iterator[ExposedSeries]:
    position = QOS_CLASSES.index(qos_class(pod.template.manifest.get("spec") or {}))
    return pod.object.one_hot("qos_class", QOS_CLASSES, constant(position))


def _resource_metric(get_resources: Callable[[Container], Mapping[str, int]]) -> PodMetric:
    """Build a metric with the requests or limits that *get_resources* returns for each container."""

    def metric(pod: PodHistory) -> Iterator[ExposedSeries]:
        for node, is_current in _by_node(pod):
            for container in pod.template.containers:
                for labels, amount in resource_samples(get_resources(container)):
                    signal = constant(amount).during(is_current)
                    yield pod.object.series(signal, container=container.name, node=node, **labels)

    return metric


def _per_container(pod: PodHistory, signal: Signal, **labels: str) -> Iterator[ExposedSeries]:
    """Yield *signal* once for each container of *pod*, while the pod is bound."""
    return (pod.on_node.series(signal, container=container.name, **labels) for container in pod.template.containers)


def _container_info(pod: PodHistory) -> Iterator[ExposedSeries]:
    for container in pod.template.containers:
        yield pod.on_node.series(container=container.name, image=container.image, image_spec=container.image)


def _in_state(pod: PodHistory, state: str) -> Signal:
    """Return a signal that is 1 while the containers of *pod* are in *state*."""
    return any_of_many(is_current for status, is_current in pod.containers.items() if status.state == state)


def _ready(pod: PodHistory) -> Iterator[ExposedSeries]:
    """Yield container readiness. The node controller clears the pod's condition but not its container statuses."""
    return _per_container(pod, all_of(pod.ready.frozen_unless(pod.is_reported), _in_state(pod, RUNNING)))


def _started(pod: PodHistory) -> Iterator[ExposedSeries]:
    """Yield the last start time of each container of *pod* in Unix seconds, while it is running or terminated."""
    has_started = any_of_many(_in_state(pod, state) for state in (RUNNING, TERMINATED))
    return _per_container(pod, container_start_time(pod).during(has_started))


def _restarts(pod: PodHistory) -> Iterator[ExposedSeries]:
    return _per_container(pod, pod.run.column("pod_restarts", pod.row).frozen_unless(pod.is_reported))


def _status_metric(samples: Callable[[ContainerStatus], Iterable[Sample]]) -> PodMetric:
    """Build a per-container metric from the *samples* of each container status."""

    def metric(pod: PodHistory) -> Iterator[ExposedSeries]:
        periods = defaultdict[tuple[tuple[tuple[str, str], ...], float], list[Signal]](list)
        for status, is_current in pod.containers.items():
            for labels, value in samples(status):
                periods[tuple(labels.items()), value or 0].append(is_current)
        for (pairs, level), signals in periods.items():
            yield from _per_container(pod, constant(level).during(any_of_many(signals)), **dict(pairs))

    return metric


def _reason_metric(state: str) -> PodMetric:
    """Build a per-container metric that is 1, labeled with the reason, while the container is in *state*."""
    return _status_metric(lambda status: [({"reason": status.reason}, 1)] if status.state == state else [])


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


def _family(metric: PodMetric) -> MetricFamily:
    """Apply the per-pod *metric* to every pod in focus."""
    return lambda run: (*metric(pod) for pod in run.cached(pod_histories) if run.is_pod_in_focus(pod.row))


def _time_metric(get_time: Callable[[PodHistory], Signal]) -> PodMetric:
    return lambda pod: [pod.object.series(get_time(pod))]


def _state_metric(state: str) -> PodMetric:
    return lambda pod: _per_container(pod, _in_state(pod, state))


_POD_METRICS: dict[str, PodMetric] = {
    "kube_pod_info": _info,
    "kube_pod_labels": lambda pod: [pod.object.series(**object_labels(pod.template.labels))],
    "kube_pod_owner": lambda pod: [pod.object.series(**owner_labels(*pod.controller))],
    "kube_pod_created": _time_metric(created_time),
    "kube_pod_start_time": _time_metric(start_time),
    "kube_pod_status_ready_time": _time_metric(ready_time),
    "kube_pod_status_scheduled_time": _time_metric(scheduled_time),
    "kube_pod_deletion_timestamp": _deletion,
    "kube_pod_restart_policy": lambda pod: [pod.object.series(type=pod.template.restart_policy)],
    "kube_pod_spec_volumes_persistentvolumeclaims_info": _claims,
    "kube_pod_status_phase": lambda pod: pod.object.one_hot("phase", (*PHASES, "Unknown"), pod.phase),
    "kube_pod_status_qos_class": _qos_class,
    "kube_pod_status_ready": lambda pod: pod.on_node.condition(pod.ready),
    "kube_pod_status_reason": _reason,
    "kube_pod_status_scheduled": lambda pod: pod.object.condition(pod.is_bound),
    "kube_pod_status_unschedulable": _unschedulable,
    "kube_pod_container_info": _container_info,
    "kube_pod_container_resource_limits": _resource_metric(attrgetter("limits")),
    "kube_pod_container_resource_requests": _resource_metric(attrgetter("requests")),
    "kube_pod_container_state_started": _started,
    "kube_pod_container_status_ready": _ready,
    "kube_pod_container_status_restarts_total": _restarts,
    "kube_pod_container_status_running": _state_metric(RUNNING),
    "kube_pod_container_status_terminated": _state_metric(TERMINATED),
    "kube_pod_container_status_terminated_reason": _reason_metric(TERMINATED),
    "kube_pod_container_status_waiting": _state_metric(WAITING),
    "kube_pod_container_status_waiting_reason": _reason_metric(WAITING),
    "kube_pod_container_status_last_terminated_reason": _status_metric(
        lambda status: [({"reason": status.last_exit.reason}, 1)] if status.last_exit else []
    ),
    "kube_pod_container_status_last_terminated_exitcode": _status_metric(
        lambda status: [({}, status.last_exit.code)] if status.last_exit else []
    ),
}
FAMILIES: dict[str, MetricFamily] = {name: _family(metric) for name, metric in _POD_METRICS.items()}
