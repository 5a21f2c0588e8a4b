"""Drop the manifest fields whose feature gate is off on the cluster's API server."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.loader.control_plane.releases import DEFAULT_RELEASE, ClusterRelease, detect_release
from gxsim.loader.control_plane.versions import (
    LIMIT_PER_INDEX,
    POD_REPLACEMENT_POLICY,
    RULES,
    SUCCESS_POLICY,
    VersionRule,
)
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import is_from_server
from gxsim.model.base.notes import NO_EFFECT, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.sentences import set_in_model

MAX_UNAVAILABLE_REASON = (
    "rollingUpdate.maxUnavailable needs a feature gate that is assumed off; if it is on, add "
    f"{set_in_model('controlPlane.maxUnavailableStatefulSet=true')}"
)
POD_LEVEL_REASON = (
    "pod-level resources need a feature gate that is assumed off; if it is on, add "
    f"{set_in_model('controlPlane.podLevelResources=true')}"
)


def drop_gated_fields(cluster: Cluster, model: Model, documents: Sequence[Document]) -> Cluster:
    """Return *cluster* without the fields that the Model's control plane does not support, with a note for each.

    *documents* are the cluster's source documents. Pod-level resources and unmodelled fields stay if a live object has
    them, because that shows that their gate is on.
    """
    if not model.control_plane.pod_level_resources and not any(map(_has_pod_level_resources, _live_templates(cluster))):
        cluster = _without_pod_level(cluster)
    if not model.control_plane.max_unavailable_stateful_set:
        affected = [w for w in cluster.workloads if w.kind == "StatefulSet" and w.max_unavailable != 1]
        notes = [
            _no_effect_note(f"StatefulSet {workload.key}", MAX_UNAVAILABLE_REASON, workload.source)
            for workload in affected
        ]
        cluster = replace(cluster, notes=(*cluster.notes, *notes))
    cluster_release = detect_release(model, cluster.nodes)
    if cluster_release is DEFAULT_RELEASE:
        return cluster
    return _mark_gated_as_no_effect(_without_job_fields(cluster, cluster_release), cluster_release, documents)


def _find_disabled_rules(cluster: Cluster, cluster_release: ClusterRelease) -> list[VersionRule]:
    return [rule for rule in RULES if not rule.is_enabled(cluster_release.release, cluster.flags)]


def _without_job_fields(cluster: Cluster, cluster_release: ClusterRelease) -> Cluster:
    """Drop the fields of Job manifests that the cluster's Kubernetes version does not have yet."""
    workloads, notes = list(cluster.workloads), list(cluster.notes)
    for rule in (rule for rule in _find_disabled_rules(cluster, cluster_release) if rule.name in JOB_FIELDS):
        for row, workload in enumerate(workloads):
            if not workload.uid and (stored := JOB_FIELDS[rule.name](workload)) is not workload:
                reason = f"{rule.name} needs a feature gate that is off by default; {cluster_release.reason}"
                workloads[row] = stored
                notes.append(_no_effect_note(f"{workload.kind} {workload.key}", reason, workload.source))
    return replace(cluster, workloads=tuple(workloads), notes=tuple(notes))


def _without_replacement_policy(job: Workload) -> Workload:
    """Reset ``podReplacementPolicy``, unless a ``podFailurePolicy`` implies ``Failed``, as it does in every version."""
    policy = DEFAULTS["JobSpec"]["podReplacementPolicy"]
    is_same = job.pod_replacement_policy == policy or job.job_rules.failure_rules
    return job if is_same else replace(job, pod_replacement_policy=policy)


def _without_limit_per_index(job: Workload) -> Workload:
    """Drop ``backoffLimitPerIndex``. Defaulting runs first, so the Job keeps the ``backoffLimit`` that it implied."""
    if job.job_rules.backoff_limit_per_index is None:
        return job
    return replace(job, job_rules=replace(job.job_rules, backoff_limit_per_index=None, max_failed_indexes=None))


def _without_success_policy(job: Workload) -> Workload:
    return replace(job, job_rules=replace(job.job_rules, success_rules=())) if job.job_rules.success_rules else job


JOB_FIELDS = {
    POD_REPLACEMENT_POLICY: _without_replacement_policy,
    LIMIT_PER_INDEX: _without_limit_per_index,
    SUCCESS_POLICY: _without_success_policy,
}


def _mark_gated_as_no_effect(
    cluster: Cluster, cluster_release: ClusterRelease, documents: Sequence[Document]
) -> Cluster:
    """Change the notes on unmodelled fields to "no effect" if the cluster's version would drop those fields."""
    dropped: dict[Note, Note] = {}
    for rule in (rule for rule in _find_disabled_rules(cluster, cluster_release) if rule.fields):
        entries = [entry for entry in cluster.unmodelled if entry.field in rule.fields]
        sources = {entry.source for entry in entries}
        if entries and not any(
            document.source in sources and isinstance(document.value, dict) and is_from_server(document.value)
            for document in documents
        ):
            reason = f"{rule.name} needs a feature gate that is off by default; {cluster_release.reason}"
            dropped |= {
                entry.note: replace(entry.note, category=NO_EFFECT, reason=reason, code=NoteCode.GATED_FIELD)
                for entry in entries
            }
    if not dropped:
        return cluster
    unmodelled = tuple(entry for entry in cluster.unmodelled if entry.note not in dropped)
    undistributed = {entry.name for entry in cluster.unmodelled if entry.note in dropped and entry.kind == "Service"}
    services = tuple(
        replace(service, traffic_distribution="") if service.key in undistributed else service
        for service in cluster.services
    )
    notes = tuple(dropped.get(note, note) for note in cluster.notes)
    return replace(cluster, services=services, unmodelled=unmodelled, notes=notes)


def _live_templates(cluster: Cluster) -> Iterator[PodTemplate]:
    """Yield the templates of the snapshot's pods and workloads, as they were before manifests were applied."""
    yield from (pod.template for pod in cluster.pods if pod.uid)
    yield from ((workload.live or workload).template for workload in cluster.workloads if workload.uid)


def _has_pod_level_resources(template: PodTemplate) -> bool:
    return bool((template.manifest.get("spec") or {}).get("resources"))


def _without_pod_level(cluster: Cluster) -> Cluster:
    """Drop pod-level resources (dropDisabledPodLevelResources in kubernetes pkg/api/pod/util.go)."""
    workloads, pods, notes = [], [], []
    for workload in cluster.workloads:
        if _has_pod_level_resources(workload.template):
            notes.append(_no_effect_note(f"{workload.kind} {workload.key}", POD_LEVEL_REASON, workload.source))
            workload = _workload_without_pod_level(workload)
        workloads.append(workload)
    for pod in cluster.pods:
        if _has_pod_level_resources(pod.template):
            notes.append(_no_effect_note(f"Pod {pod.key}", POD_LEVEL_REASON, pod.source))
            pod = replace(pod, template=_template_without_pod_level(pod.template))
        pods.append(pod)
    if not notes:
        return cluster
    return replace(cluster, workloads=tuple(workloads), pods=tuple(pods), notes=(*cluster.notes, *notes))


def _workload_without_pod_level(workload: Workload) -> Workload:
    """Drop the workload's pod-level resources. If they were the only template change, no rollout starts."""
    template, live = _template_without_pod_level(workload.template), workload.live
    if live is None or live.template.manifest != template.manifest:
        return replace(workload, template=template)
    return replace(workload, template=live.template, live=None if live.replicas == workload.replicas else live)


def _template_without_pod_level(template: PodTemplate) -> PodTemplate:
    spec = {name: value for name, value in template.manifest["spec"].items() if name != "resources"}
    stored = decode_pod_template(template.namespace, template.manifest["metadata"], spec)
    return replace(stored, node_name=template.node_name, written=template.written)


def _no_effect_note(subject: str, reason: str, source: str) -> Note:
    return Note(category=NO_EFFECT, subject=subject, reason=reason, source=source)
