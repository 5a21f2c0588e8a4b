"""Metrics of HPAs, PDBs and namespaces."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.disruption.pdb import (
    covered_templates,
    desired_healthy,
    find_scale_error,
    uses_controller_scale,
)
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.ownership import top_owner
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.hpa import AVERAGE_VALUE, UTILIZATION, VALUE, HorizontalPodAutoscaler
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import NEVER, Signal, combine
from gxsim.monitoring.exporters.kube_state.controllers import controllers_up, workload_histories
from gxsim.monitoring.exporters.kube_state.families import (
    KubeObject,
    MetricFamily,
    Sample,
    Versions,
    any_of_many,
    object_from_versions,
    object_labels,
    policy_versions,
    sum_counts,
    version_periods,
)
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory, pod_histories

TARGET_TYPES = {UTILIZATION: "utilization", AVERAGE_VALUE: "average", VALUE: "value"}


def _hpas(run: MonitoredRun) -> list[tuple[KubeObject, Versions[HorizontalPodAutoscaler]]]:
    """Return each HPA's identifying labels and lifetime, together with its versions during the run."""
    named = policy_versions(
        run, lambda policies: {(hpa.target[1], hpa.name): hpa for hpa in policies.cluster.autoscalers}
    )
    return [
        (object_from_versions(versions, namespace=key[0], horizontalpodautoscaler=key[1]), versions)
        for key, versions in named.items()
    ]


def _hpa_family(samples: Callable[[HorizontalPodAutoscaler], Iterable[Sample]]) -> MetricFamily:
    """Build a metric from the *samples* of each version of each HPA."""
    return lambda run: (
        series for hpa, versions in run.cached(_hpas) for series in hpa.versioned_series(versions, samples)
    )


def _scale_target(autoscaler: HorizontalPodAutoscaler) -> Iterator[Sample]:
    yield {"scaletargetref_kind": autoscaler.target[0], "scaletargetref_name": autoscaler.target[2]}, 1


def _target_metrics(autoscaler: HorizontalPodAutoscaler) -> Iterator[Sample]:
    """Yield the target of each metric of the HPA: a utilization unchanged, any other converted from milli-units."""
    for metric in autoscaler.metrics:
        labels = {"metric_name": metric.name, "metric_target_type": TARGET_TYPES[metric.target_type]}
        yield labels, metric.target if metric.target_type == UTILIZATION else metric.target / 1000


def _scaled_replicas(run: MonitoredRun) -> Iterator[ExposedSeries]:
    """Yield the ``spec.replicas`` of each HPA's target, not its pod count.

    Source: reconcileAutoscaler in pkg/controller/podautoscaler.
    """
    targets = {
        workload.owner.workload.full_key: workload
        for workload in run.cached(workload_histories).values()
        if workload.owner.parent == NO_OWNER
    }
    for hpa, versions in run.cached(_hpas):
        scaled = ((targets.get(version.target), is_current) for version, is_current in version_periods(versions))
        replicas = sum_counts(
            target.replicas.during(is_current, 0) for target, is_current in scaled if target is not None
        )
        yield hpa.series(replicas.frozen_unless(run.cached(controllers_up)))


class PDBStatusSignals(NamedTuple):
    """The status fields of a PDB, named like their metrics."""

    current_healthy: Signal
    desired_healthy: Signal
    expected_pods: Signal
    pod_disruptions_allowed: Signal


def _pods_by_template(run: MonitoredRun) -> dict[int, list[PodHistory]]:
    pods = defaultdict[int, list[PodHistory]](list)
    for pod in run.cached(pod_histories):
        pods[int(run.state.pod_template[pod.row])].append(pod)
    return dict(pods)


def _expected_pods(run: MonitoredRun, pdb: PodDisruptionBudget, pods: list[PodHistory]) -> Signal:
    """Return ``expectedPods`` of *pdb*: the scale of the owners of its *pods*, or else their number."""
    if not uses_controller_scale(pdb):
        return sum_counts(pod.exists for pod in pods)
    state, by_owner = run.state, defaultdict[int, list[Signal]](list)
    owners = {pod.owner for pod in pods} - {NO_OWNER}
    if find_scale_error(state, owners, any_static=any(state.details.pod_static[pod.row] for pod in pods)):
        return NEVER
    for pod in pods:
        by_owner[top_owner(state, pod.owner)].append(pod.exists)
    scaled = run.cached(workload_histories)
    return sum_counts(
        scaled[row].replicas.during(any_of_many(existence), 0) for row, existence in by_owner.items() if row != NO_OWNER
    )


def _pdb_status(run: MonitoredRun, pdb: PodDisruptionBudget) -> PDBStatusSignals:
    """Compute the healthy, desired and expected pods and the allowed disruptions of *pdb* over time."""
    by_template = run.cached(_pods_by_template)
    pods = [pod for template in covered_templates(run.state, pdb) for pod in by_template.get(template, ())]
    healthy, expected = sum_counts(pod.is_healthy for pod in pods), _expected_pods(run, pdb, pods)
    desired = combine(lambda counts: [desired_healthy(pdb, int(count)) for count in counts], expected)
    allowed = combine(
        lambda healthy_pods, desired_pods, expected_pods: (
            np.maximum(healthy_pods - desired_pods, 0) * (expected_pods > 0)
        ),
        healthy,
        desired,
        expected,
    )
    return PDBStatusSignals(healthy, desired, expected, allowed)


def _pdbs(run: MonitoredRun) -> list[tuple[KubeObject, list[tuple[PDBStatusSignals, Signal]]]]:
    """Return each PDB with the status of each of its versions and a signal that is 1 while that version is current."""
    named = policy_versions(
        run, lambda policies: {(pdb.namespace, pdb.name): pdb for pdb in policies.cluster.disruption_budgets}
    )
    return [
        (
            object_from_versions(versions, namespace=namespace, poddisruptionbudget=name),
            [(_pdb_status(run, pdb), is_current) for pdb, is_current in version_periods(versions)],
        )
        for (namespace, name), versions in named.items()
    ]


def _pdb_family(field: Callable[[PDBStatusSignals], Signal]) -> MetricFamily:
    """Build a metric from one status *field* of each PDB."""

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for pdb, statuses in run.cached(_pdbs):
            count = sum_counts(field(status).during(is_current, 0) for status, is_current in statuses)
            yield pdb.series(count.frozen_unless(run.cached(controllers_up)))

    return family


def _namespace_family(samples: Callable[[dict[str, str]], Iterable[Sample]]) -> MetricFamily:
    """Build a metric from the *samples* that the labels of each namespace give."""

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for name, versions in policy_versions(run, attrgetter("cluster.namespaces")).items():
            yield from object_from_versions(versions, namespace=name).versioned_series(versions, samples)

    return family


FAMILIES: dict[str, MetricFamily] = {
    "kube_horizontalpodautoscaler_info": _hpa_family(_scale_target),
    "kube_horizontalpodautoscaler_spec_max_replicas": _hpa_family(lambda hpa: [({}, hpa.max_replicas)]),
    "kube_horizontalpodautoscaler_spec_min_replicas": _hpa_family(lambda hpa: [({}, hpa.min_replicas)]),
    "kube_horizontalpodautoscaler_spec_target_metric": _hpa_family(_target_metrics),
    "kube_horizontalpodautoscaler_status_current_replicas": _scaled_replicas,
    "kube_horizontalpodautoscaler_status_desired_replicas": _scaled_replicas,
    **{f"kube_poddisruptionbudget_status_{name}": _pdb_family(attrgetter(name)) for name in PDBStatusSignals._fields},
    "kube_namespace_labels": _namespace_family(lambda labels: [(object_labels(labels), 1)]),
    "kube_namespace_status_phase": _namespace_family(
        lambda _: [({"phase": "Active"}, 1), ({"phase": "Terminating"}, 0)]
    ),
}
