"""The history of each workload object over a run: its specs, its pods, and when its status was written."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cached_property

import numpy as np

from gxsim.kube.state import NO_OWNER, Event, Owner
from gxsim.kube.state.timeline import OwnerSpec
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, all_of, since, step_signal
from gxsim.monitoring.exporters.kube_state.families import (
    KubeObject,
    MetricFamily,
    Sample,
    Versions,
    object_labels,
    over_time,
    owner_labels,
    sum_counts,
    version_periods,
    versions_by_key,
)
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory, events_by_object, kind_and_name, pod_histories


class WorkloadHistory:
    """The workload object in owner *row*, with the *specs* that it has had."""

    def __init__(self, run: MonitoredRun, row: int, specs: Versions[OwnerSpec]):
        self.run, self.row, self.owner, self._specs = run, row, run.state.owners[row], specs
        self.children: list[WorkloadHistory] = []
        self.direct_pods: list[PodHistory] = []

    @cached_property
    def versions(self) -> Versions[Owner]:
        """The object at each change of its spec."""
        versions: list[tuple[float, Owner | None]] = []
        for index, (time_s, spec) in enumerate(self._specs):
            if spec is not None and not (index and _is_same_spec(spec, self._specs[index - 1][1])):
                replicas, template, workload, deleted = spec
                owner = replace(self.owner, replicas=replicas, template=template, workload=workload, deleted=False)
                versions.append((time_s, None if deleted else owner))
        return versions

    @cached_property
    def pods(self) -> list[PodHistory]:
        """The pods of the object and of its children, such as the ReplicaSets of a Deployment."""
        return [*self.direct_pods, *(pod for child in self.children for pod in child.direct_pods)]

    @cached_property
    def object(self) -> KubeObject:
        """The workload's identifying labels and the times at which it has series.

        If some of its pods are unready at the start of the run, its series begin with the earliest of theirs.
        """
        kind, name = kind_and_name(self.owner)
        shown_s = min((pod.shown_s for pod in self.pods if pod.is_unready_at_start), default=-np.inf)
        labels = {"namespace": self.owner.namespace, "job_name" if kind == "Job" else kind.lower(): name}
        return KubeObject(labels, all_of(over_time(self.versions, lambda _: 1), since(shown_s)))

    @cached_property
    def replicas(self) -> Signal:
        """The value of ``spec.replicas``."""
        return over_time(self.versions, lambda owner: owner.replicas)

    @cached_property
    def generation(self) -> Signal:
        """The value of ``metadata.generation``, which starts at 1."""
        return step_signal([time_s for time_s, _ in self.versions], np.arange(len(self.versions)) + 1)

    @property
    def events(self) -> list[Event]:
        return self.run.cached(events_by_object).get((self.owner.kind, self.owner.key), [])

    def count(self, condition: Callable[[PodHistory], Signal]) -> Signal:
        """Count its pods for which the signal that *condition* returns is 1."""
        return sum_counts(map(condition, self.pods))

    def is_available(self, pod: PodHistory) -> Signal:
        """Return a signal that is 1 while *pod* has been Ready for ``minReadySeconds``."""
        return pod.ready_for(self.owner.workload.min_ready_s)

    def revision_signals(self, revision_name: Callable[[Owner], str]) -> dict[str, Signal]:
        """Map each revision name, as computed by *revision_name*, to a signal that is 1 while it is current."""
        signals = defaultdict[str, list[Signal]](list)
        for owner, is_current in version_periods(self.versions):
            signals[revision_name(owner)].append(is_current)
        return {name: sum_counts(parts) for name, parts in signals.items()}

    def status(self, signal: Signal) -> Signal:
        """Return *signal* as the status shows it, frozen while the controller manager is down."""
        return signal.frozen_unless(self.run.cached(controllers_up))


def _is_same_spec(spec: OwnerSpec, other: OwnerSpec | None) -> bool:
    """Return True if both specs have the same replicas and otherwise identical objects."""
    return other is not None and spec[0] == other[0] and all(a is b for a, b in zip(spec[1:], other[1:], strict=True))


def controllers_up(run: MonitoredRun) -> Signal:
    """Return a signal that is 1 while the controller manager updates the status of objects."""
    return run.level("controllers_up", before=1)


def workload_histories(run: MonitoredRun) -> dict[int, WorkloadHistory]:
    """Return the history of every workload object, by owner row."""
    specs = versions_by_key(run.timeline.objects.owners)
    by_row = {row: WorkloadHistory(run, row, versions) for row, versions in specs.items()}
    for controller in by_row.values():
        if controller.owner.parent != NO_OWNER:
            by_row[controller.owner.parent].children.append(controller)
    for pod in run.cached(pod_histories):
        if pod.owner != NO_OWNER:
            by_row[pod.owner].direct_pods.append(pod)
    return by_row


def workloads_of_kind(run: MonitoredRun, kind: str) -> list[WorkloadHistory]:
    """Return the workloads of *kind*, excluding stand-ins for controllers of other kinds."""
    return [
        workload
        for workload in run.cached(workload_histories).values()
        if workload.owner.kind == kind == kind_and_name(workload.owner)[0]
    ]


WorkloadMetric = Callable[[WorkloadHistory], Iterable[ExposedSeries]]


def workload_families(kind: str, metrics: dict[str, WorkloadMetric]) -> dict[str, MetricFamily]:
    """Build the metric families of *kind*, including ``kube_KIND_labels``.

    *metrics* is keyed by the metric name without the prefix ``kube_KIND_``.
    """

    def family(metric: WorkloadMetric) -> MetricFamily:
        return lambda run: (series for workload in run.cached(workloads_of_kind, kind) for series in metric(workload))

    labels = spec_samples(lambda owner: [(object_labels(owner.workload.labels), 1)])
    return {f"kube_{kind.lower()}_{name}": family(metric) for name, metric in {"labels": labels, **metrics}.items()}


def spec_samples(samples: Callable[[Owner], Iterable[Sample]]) -> WorkloadMetric:
    """Build a metric from the *samples* that each version of the spec gives."""
    return lambda controller: controller.object.versioned_series(controller.versions, samples)


def spec_metric(value: Callable[[Owner], float | None]) -> WorkloadMetric:
    """Build a metric with one number from the spec. If *value* returns None, there is no sample."""
    return spec_samples(lambda owner: [({}, value(owner))])


def status_metric(signal: Callable[[WorkloadHistory], Signal]) -> WorkloadMetric:
    """Build a metric with one number from the status."""
    return lambda controller: [controller.object.series(controller.status(signal(controller)))]


def owner_reference(controller: WorkloadHistory) -> Iterator[ExposedSeries]:
    """Yield the series that names the owner of a ReplicaSet or Job."""
    owner, named = controller.owner, ("", "")
    if owner.parent != NO_OWNER:
        named = kind_and_name(controller.run.state.owners[owner.parent])
    elif owner.workload.owner is not None and owner.workload.owner.kind != owner.kind:
        named = owner.workload.owner.kind, owner.workload.owner.name
    yield controller.object.series(**owner_labels(*named))


GENERATION_METRICS: dict[str, WorkloadMetric] = {
    "metadata_generation": lambda controller: [controller.object.series(controller.generation)],
    "status_observed_generation": status_metric(lambda controller: controller.generation),
}
