"""Metrics of HPAs, PDBs, namespaces and ResourceQuotas."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.pod_requests import Quantities, read_resources
from gxsim.kube.apiserver.quota import ScopedQuota, parse_quota, usage_for_quota
from gxsim.kube.controllers.disruption.pdb import (
    covered_templates,
    desired_healthy,
    find_scale_error,
    uses_controller_scale,
)
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.ownership import top_owner
from gxsim.kube.state.timeline import PolicySnapshot
from gxsim.model.k8s.cluster import Claim, PodDisruptionBudget
from gxsim.model.k8s.hpa import AVERAGE_VALUE, UTILIZATION, VALUE, HorizontalPodAutoscaler
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, all_of, combine, constant, since, step_signal
from gxsim.monitoring.exporters.kube_state.controllers import controllers_up, workload_histories
from gxsim.monitoring.exporters.kube_state.families import (
    KubeObject,
    MetricFamily,
    Sample,
    Versions,
    any_of_many,
    negate,
    object_from_versions,
    object_labels,
    over_time,
    policy_versions,
    sum_counts,
    version_periods,
    versions_by_key,
)
from gxsim.monitoring.exporters.kube_state.pod_status import PodHistory, kind_and_name, pod_histories
from gxsim.util.grouping import group_by

TARGET_TYPES = {UTILIZATION: "utilization", AVERAGE_VALUE: "average", VALUE: "value"}
Object = Mapping[str, Any]
# Other controllers are in apps/v1.
API_VERSIONS = {"Job": "batch/v1", "CronJob": "batch/v1", "ReplicationController": "v1"}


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
    return lambda run: (*hpa.versioned_series(versions, samples) for hpa, versions in run.cached(_hpas))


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
    return group_by(run.cached(pod_histories), lambda pod: int(run.state.pod_template[pod.row]))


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


def _quota_manifests(policies: PolicySnapshot) -> dict[tuple[str, str], Object]:
    """Return the ResourceQuota manifests by namespace and name, with the limits that were set during the run."""
    quotas = {(object_namespace(quota), object_name(quota)): quota for quota in policies.cluster.quotas}
    for (namespace, name), hard in policies.quota_bounds.items():
        before = quotas.get((namespace, name), {"metadata": {"name": name}})
        quotas[namespace, name] = {**before, "spec": {**(before.get("spec") or {}), "hard": dict(hard)}}
    return quotas


def _is_charged(pod: PodHistory) -> Signal:
    """Return a signal that is 1 while *pod* counts against quotas.

    A pod stuck terminating counts until twice its grace period has passed (QuotaV1Pod in pkg/quota/v1/evaluator).
    """
    state = pod.run.state
    over_s = float(state.pod_deleted_s[pod.row] + 2 * state.pod_grace_s[pod.row])
    if over_s < pod.run.timeline.horizon_s:
        return all_of(pod.is_unfinished, negate(since(over_s)))
    return pod.is_unfinished


def _charged_objects(run: MonitoredRun) -> dict[str, list[tuple[Object, Signal]]]:
    """Return, per namespace, the manifest of each kind of object that quotas count and its number over time."""
    objects = defaultdict[str, list[tuple[Object, Signal]]](list)
    for row, pods in run.cached(_pods_by_template).items():
        template = run.state.templates[row]
        objects[template.namespace].append((template.manifest, sum_counts(map(_is_charged, pods))))
    claims: dict[str, list[tuple[float, Claim | None]]] = versions_by_key(run.timeline.objects.claims)
    for claim, is_current in (period for versions in claims.values() for period in version_periods(versions)):
        objects[claim.namespace].append((claim.manifest, is_current))
    for controller in run.cached(workload_histories).values():
        kind, _ = kind_and_name(controller.owner)
        head = {"apiVersion": API_VERSIONS.get(kind, "apps/v1"), "kind": kind}
        objects[controller.owner.namespace].append((head, over_time(controller.versions, lambda _: 1)))
    for service in run.case.cluster.services:
        spec = {"type": service.type, "ports": [{} for _ in service.ports]}
        objects[service.namespace].append(({"apiVersion": "v1", "kind": "Service", "spec": spec}, ALWAYS))
    for kind, namespace, _ in run.case.cluster.configurations:
        objects[namespace].append(({"apiVersion": "v1", "kind": kind}, ALWAYS))
    return dict(objects)


def _used(run: MonitoredRun, namespace: str, quota: ScopedQuota, reported: Quantities) -> dict[str, Signal]:
    """Return the usage of each resource that *quota* limits.

    If the quota's status *reported* more, the difference is attributed to objects that the input lacks.
    """
    milli: dict[str, list[Signal]] = {resource: [] for resource in quota.hard}
    for manifest, count in run.cached(_charged_objects).get(namespace, ()):
        for resource, amount in usage_for_quota(quota, dict(manifest)).items():
            milli[resource].append(count.scaled(round(amount.value * 1000)))
    used = {}
    for resource, parts in milli.items():
        known = sum_counts(parts)
        rest = max(0, round(reported[resource].value * 1000) - float(known.at(0.0))) if resource in reported else 0
        used[resource] = combine(lambda amount, more: (amount + more) / 1000, known, constant(float(rest)))
    return used


def _quotas(run: MonitoredRun) -> Iterator[ExposedSeries]:
    """Yield the ``hard`` and ``used`` series of each ResourceQuota.

    Usage freezes while the controller manager is down.
    """
    for (namespace, name), versions in policy_versions(run, _quota_manifests).items():
        named = object_from_versions(versions, namespace=namespace, resourcequota=name)
        quotas = [(time_s, parse_quota(dict(manifest))) for time_s, manifest in versions if manifest is not None]
        hard = named.versioned_series(
            quotas,
            lambda quota: (
                ({"resource": key, "type": "hard"}, float(limit.value)) for key, limit in quota.hard.items()
            ),
        )
        yield from hard
        bounded = replace(quotas[-1][1], hard={key: value for _, quota in quotas for key, value in quota.hard.items()})
        reported = read_resources(((versions[0][1] or {}).get("status") or {}).get("used"))
        for resource, used in _used(run, namespace, bounded, reported).items():
            is_bounded = step_signal([time_s for time_s, _ in quotas], [resource in quota.hard for _, quota in quotas])
            yield named.series(
                used.frozen_unless(run.cached(controllers_up)).during(is_bounded), resource=resource, type="used"
            )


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
    "kube_resourcequota": _quotas,
}
