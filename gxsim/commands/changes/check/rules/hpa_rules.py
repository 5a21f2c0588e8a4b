"""Report HPAs that cannot work: without a request, beside another HPA, on one volume, or with ``minReplicas: 0``."""

from collections.abc import Iterator
from typing import NamedTuple

from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.next_pod import UNLESS_NODE_LOCAL, can_miss_volume, is_multi_attach_assumed
from gxsim.commands.changes.review.findings import CONDITION, WARNING, Finding, Key
from gxsim.kube.controllers.hpa.steady_state import metric_request_milli
from gxsim.kube.demand.containers import long_running_containers
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.hpa import RESOURCE_SOURCES, HorizontalPodAutoscaler, HpaMetric
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed, plural


class MissingRequest(NamedTuple):
    """A utilisation *metric* of *hpa* that has no value, because pods of *template* lack the request behind it."""

    hpa: HorizontalPodAutoscaler
    metric: HpaMetric
    template: PodTemplate


def find_missing_requests(side: ClusterView) -> dict[Key, list[MissingRequest]]:
    """Return the metrics that the HPA of each workload cannot compute. One pod without the request suffices.

    Source: calculateRequests in kubernetes pkg/controller/podautoscaler/replica_calculator.go.
    """
    missing: dict[Key, list[MissingRequest]] = {}
    for row, hpa in find_autoscaled_workloads(side.state):
        owner = side.state.owners[row]
        # Only the pods show the containers that a webhook injects.
        templates = dict.fromkeys(map(side.state.template_of, side.pods.get(owner.full_key, ()))) or [owner.template]
        for metric in (metric for metric in hpa.metrics if metric.source in RESOURCE_SOURCES):
            if lacking := [template for template in templates if not metric_request_milli(template, metric)]:
                missing.setdefault(owner.full_key, []).append(MissingRequest(hpa, metric, lacking[0]))
    return missing


def hpa_findings(inspection: Inspection) -> Iterator[Finding]:
    """Warn of each workload whose HPA cannot compute a metric."""
    for key, (first, *_) in find_missing_requests(inspection.side).items():
        yield inspection.with_cause_location(_missing_request_finding(key, first, cause=key))


def new_hpa_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of the HPAs that a change stops from working."""
    yield from _scale_to_zero_findings(change)
    yield from _rival_findings(change)
    yield from _shared_volume_findings(change)
    old = find_missing_requests(change.old)
    for key, missing in find_missing_requests(change.new).items():
        known = {entry.metric.name for entry in old.get(change.old_key(key), ())}
        if new := [entry for entry in missing if entry.metric.name not in known]:
            cause = change.edits.first([key, (AUTOSCALER, key[1], new[0].hpa.name)])
            yield _missing_request_finding(key, new[0], cause=cause)


def _missing_request_finding(key: Key, missing: MissingRequest, cause: Key | None) -> Finding:
    hpa, metric, template = missing
    resource = "CPU" if metric.is_cpu else metric.name
    containers = long_running_containers(template, metric.container)
    if names := [container.name for container in containers if not container.requests.get(metric.name)]:
        subject = f"{plural(len(names), 'container', 'containers')} {listed(names, 2)}"
        why = f"no {resource} request in {subject}"
        fix = f"Set a {resource} request in {subject} of {key[1]}/{key[2]}"
    else:
        why = f"its pods have no container {metric.container}"
        fix = f"Correct the container in the metrics of HPA {hpa.key}"
    problem = f"HPA cannot scale on {resource}"
    return Finding.on_workload(
        key,
        CONDITION,
        WARNING,
        f"its {problem}",
        why=why,
        problem=problem,
        fix=fix,
        cause=cause,
        path=(*pod_spec_path(key[0]), "containers") if cause == key else (),
    )


def _rival_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn if a workload newly has several HPAs. Kubernetes then stops all of them, with AmbiguousSelector.

    Source: validateAndParseSelector in kubernetes pkg/controller/podautoscaler/horizontal.go.
    """
    old = _list_hpa_names(change.old)
    for key, names in _list_hpa_names(change.new).items():
        if len(names) > 1 and len(old.get(change.old_key(key), ())) <= 1:
            problem = f"HPAs {listed(names, 3)} block each other"
            yield Finding.on_workload(
                key,
                CONDITION,
                WARNING,
                f"its {problem}",
                problem=problem,
                fix=f"Keep one HPA for {key[1]}/{key[2]}, with all the metrics",
                cause=change.edits.first((AUTOSCALER, key[1], name) for name in names),
            )


def _list_hpa_names(side: ClusterView) -> dict[Key, list[str]]:
    names: dict[Key, list[str]] = {}
    for row, hpa in find_autoscaled_workloads(side.state):
        names.setdefault(side.state.owners[row].full_key, []).append(hpa.name)
    return names


def _shared_volume_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn if an HPA may now add pods that cannot attach the volume of the first."""
    known = _find_hpas_on_one_volume(change.old)
    for key, hpa in _find_hpas_on_one_volume(change.new).items():
        # With more pods than one, the simulated rollout shows the error.
        if change.old_key(key) in known or change.new.workloads[key].replicas > 1:
            continue
        is_assumed = is_multi_attach_assumed(change.sides.new.cluster, change.new.workloads[key].workload.template)
        problem = "pods that its HPA adds can get a Multi-Attach error"
        yield Finding.on_workload(
            key,
            CONDITION,
            WARNING,
            f"{problem}{UNLESS_NODE_LOCAL if is_assumed else ''}",
            problem=problem,
            fix=f"Remove HPA {hpa.key}, or give {key[1]}/{key[2]} a ReadWriteMany PVC if its pods can share their data",
            cause=change.edits.first([(AUTOSCALER, key[1], hpa.name), key]),
        )


def _find_hpas_on_one_volume(side: ClusterView) -> dict[Key, HorizontalPodAutoscaler]:
    """Return the HPAs that may add pods to a Deployment whose volume attaches to one node, by Deployment."""
    hpas = {}
    for row, hpa in find_autoscaled_workloads(side.state):
        key = side.state.owners[row].full_key
        if key[0] == "Deployment" and hpa.max_replicas > 1 and side.pods.get(key) and can_miss_volume(side, key):
            hpas[key] = hpa
    return hpas


def _scale_to_zero_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of a new ``minReplicas: 0``. No input shows whether the feature gate that allows it is on.

    Source: ValidateHorizontalPodAutoscaler in kubernetes pkg/apis/autoscaling/validation/validation.go.
    """
    known = {hpa.key for hpa in change.old.state.cluster.autoscalers if hpa.min_replicas == 0}
    for hpa in change.new.state.cluster.autoscalers:
        if hpa.min_replicas == 0 and not hpa.keda_owner and hpa.key not in known:
            yield Finding.on(
                (AUTOSCALER, hpa.target[1], hpa.name),
                "refused",
                WARNING,
                "minReplicas: 0 is rejected unless the feature gate HPAScaleToZero is on",
                summary=f"the API server may reject HPA {hpa.key} for minReplicas: 0",
                fix=f"Set minReplicas: 1 in HPA {hpa.key}, or confirm that HPAScaleToZero is on",
                path=("spec", "minReplicas"),
            )
