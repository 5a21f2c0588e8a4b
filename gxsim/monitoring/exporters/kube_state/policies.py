"""Metrics of HPAs, PDBs and namespaces."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from operator import attrgetter
from typing import NamedTuple

import numpy as np

from gxsim.kube.controllers.disruption.pdb import covered_templates, desired_healthy, goes_by_scale, without_scale
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.names import top_owner
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.hpa import AVERAGE_VALUE, UTILIZATION, VALUE, Autoscaler
from gxsim.monitoring.base.exporter import Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import NEVER, Signal, combined
from gxsim.monitoring.exporters.kube_state.controllers import controllers, controllers_up
from gxsim.monitoring.exporters.kube_state.families import (
    Family,
    KubeObject,
    Sample,
    Versions,
    applied,
    existing,
    object_labels,
    one_of,
    periods,
    summed,
)
from gxsim.monitoring.exporters.kube_state.pod_status import PodStatus, pod_statuses

TARGET_TYPES = {UTILIZATION: "utilization", AVERAGE_VALUE: "average", VALUE: "value"}


def _autoscalers(run: Run) -> list[tuple[KubeObject, Versions[Autoscaler]]]:
    named = applied(run, lambda policies: {(hpa.target[1], hpa.name): hpa for hpa in policies.cluster.autoscalers})
    return [
        (existing(versions, namespace=key[0], horizontalpodautoscaler=key[1]), versions)
        for key, versions in named.items()
    ]


def _of_autoscalers(samples: Callable[[Autoscaler], Iterable[Sample]]) -> Family:
    """Build a metric from the *samples* of each version of each HPA."""
    return lambda run: (
        series for hpa, versions in run.once(_autoscalers) for series in hpa.of_versions(versions, samples)
    )


def _scale_target(autoscaler: Autoscaler) -> Iterator[Sample]:
    yield {"scaletargetref_kind": autoscaler.target[0], "scaletargetref_name": autoscaler.target[2]}, 1


def _target_metrics(autoscaler: Autoscaler) -> Iterator[Sample]:
    for metric in autoscaler.metrics:
        labels = {"metric_name": metric.name, "metric_target_type": TARGET_TYPES[metric.target_type]}
        yield labels, metric.target if metric.target_type == UTILIZATION else metric.target / 1000


def _scaled_replicas(run: Run) -> Iterator[Exposed]:
    """Yield the ``spec.replicas`` of each HPA's target, not its pod count.

    Source: reconcileAutoscaler in pkg/controller/podautoscaler.
    """
    targets = {
        workload.owner.workload.full_key: workload
        for workload in run.once(controllers).values()
        if workload.owner.parent == NO_OWNER
    }
    for hpa, versions in run.once(_autoscalers):
        scaled = ((targets.get(version.target), is_current) for version, is_current in periods(versions))
        replicas = summed(target.replicas.during(is_current, 0) for target, is_current in scaled if target is not None)
        yield hpa.series(replicas.held(run.once(controllers_up)))


class BudgetStatus(NamedTuple):
    """The status fields of a PDB, named like their metrics."""

    current_healthy: Signal
    desired_healthy: Signal
    expected_pods: Signal
    pod_disruptions_allowed: Signal


def _pods_by_template(run: Run) -> dict[int, list[PodStatus]]:
    pods = defaultdict[int, list[PodStatus]](list)
    for pod in run.once(pod_statuses):
        pods[int(run.state.pod_template[pod.row])].append(pod)
    return dict(pods)


def _expected_pods(run: Run, pdb: PodDisruptionBudget, pods: list[PodStatus]) -> Signal:
    """Return ``expectedPods`` of *pdb*: the scale of the owners of its *pods*, or else their number."""
    if not goes_by_scale(pdb):
        return summed(pod.exists for pod in pods)
    state, by_owner = run.state, defaultdict[int, list[Signal]](list)
    owners = {pod.owner for pod in pods} - {NO_OWNER}
    if without_scale(state, owners, any_static=any(state.details.pod_static[pod.row] for pod in pods)):
        return NEVER
    for pod in pods:
        by_owner[top_owner(state, pod.owner)].append(pod.exists)
    scaled = run.once(controllers)
    return summed(
        scaled[row].replicas.during(one_of(existence), 0) for row, existence in by_owner.items() if row != NO_OWNER
    )


def _budget_status(run: Run, pdb: PodDisruptionBudget) -> BudgetStatus:
    by_template = run.once(_pods_by_template)
    pods = [pod for template in covered_templates(run.state, pdb) for pod in by_template.get(template, ())]
    healthy, expected = summed(pod.is_healthy for pod in pods), _expected_pods(run, pdb, pods)
    desired = combined(lambda counts: [desired_healthy(pdb, int(count)) for count in counts], expected)
    allowed = combined(
        lambda healthy_pods, desired_pods, expected_pods: (
            np.maximum(healthy_pods - desired_pods, 0) * (expected_pods > 0)
        ),
        healthy,
        desired,
        expected,
    )
    return BudgetStatus(healthy, desired, expected, allowed)


def _budgets(run: Run) -> list[tuple[KubeObject, list[tuple[BudgetStatus, Signal]]]]:
    """Return each PDB with the status of each of its versions and a signal that is 1 while that version is current."""
    named = applied(
        run, lambda policies: {(pdb.namespace, pdb.name): pdb for pdb in policies.cluster.disruption_budgets}
    )
    return [
        (
            existing(versions, namespace=namespace, poddisruptionbudget=name),
            [(_budget_status(run, pdb), is_current) for pdb, is_current in periods(versions)],
        )
        for (namespace, name), versions in named.items()
    ]


def _of_budgets(field: Callable[[BudgetStatus], Signal]) -> Family:
    """Build a metric from one status *field* of each PDB."""

    def family(run: Run) -> Iterator[Exposed]:
        for pdb, statuses in run.once(_budgets):
            count = summed(field(status).during(is_current, 0) for status, is_current in statuses)
            yield pdb.series(count.held(run.once(controllers_up)))

    return family


def _namespaces(samples: Callable[[dict[str, str]], Iterable[Sample]]) -> Family:
    def family(run: Run) -> Iterator[Exposed]:
        for name, versions in applied(run, attrgetter("cluster.namespaces")).items():
            yield from existing(versions, namespace=name).of_versions(versions, samples)

    return family


FAMILIES: dict[str, Family] = {
    "kube_horizontalpodautoscaler_info": _of_autoscalers(_scale_target),
    "kube_horizontalpodautoscaler_spec_max_replicas": _of_autoscalers(lambda hpa: [({}, hpa.most)]),
    "kube_horizontalpodautoscaler_spec_min_replicas": _of_autoscalers(lambda hpa: [({}, hpa.least)]),
    "kube_horizontalpodautoscaler_spec_target_metric": _of_autoscalers(_target_metrics),
    "kube_horizontalpodautoscaler_status_current_replicas": _scaled_replicas,
    "kube_horizontalpodautoscaler_status_desired_replicas": _scaled_replicas,
    **{f"kube_poddisruptionbudget_status_{name}": _of_budgets(attrgetter(name)) for name in BudgetStatus._fields},
    "kube_namespace_labels": _namespaces(lambda labels: [(object_labels(labels), 1)]),
    "kube_namespace_status_phase": _namespaces(lambda _: [({"phase": "Active"}, 1), ({"phase": "Terminating"}, 0)]),
}
