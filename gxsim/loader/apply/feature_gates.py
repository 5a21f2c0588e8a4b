"""Fields of manifests that the cluster's API server drops, because their feature gate is off."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.kube.apiserver.default_values import DEFAULTS
from gxsim.kube.decode.pods import pod_template
from gxsim.loader.control_plane.releases import UNNAMED, release_of
from gxsim.loader.control_plane.versions import LIMIT_PER_INDEX, POD_REPLACEMENT_POLICY, RULES, SUCCESS_POLICY
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import is_returned
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model

MAX_UNAVAILABLE = (
    "rollingUpdate.maxUnavailable needs a feature gate that is assumed off; set "
    "controlPlane.maxUnavailableStatefulSet in a Model"
)
POD_LEVEL = "pod-level resources need a feature gate that is assumed off; set controlPlane.podLevelResources in a Model"


def without_gated_fields(cluster: Cluster, model: Model, documents: Sequence[Document]) -> Cluster:
    """*cluster* without the fields that the control plane of *model* does not have, and with a note for each.

    *documents* are those of its objects. Pod-level resources, and the fields that are not modelled, stay if an API
    server returned an object with them: that shows that their gate is on.
    """
    if not model.control_plane.pod_level_resources and not any(map(_has_pod_level, _stored_templates(cluster))):
        cluster = _without_pod_level(cluster)
    if not model.control_plane.max_unavailable_stateful_set:
        several = [w for w in cluster.workloads if w.kind == "StatefulSet" and w.max_unavailable != 1]
        notes = [_note(f"StatefulSet {workload.key}", MAX_UNAVAILABLE, workload.source) for workload in several]
        cluster = replace(cluster, notes=(*cluster.notes, *notes))
    return _without_unmodelled(_without_job_fields(cluster, model), model, documents)


def _without_job_fields(cluster: Cluster, model: Model) -> Cluster:
    """*cluster* without the fields of Jobs in manifests that its version does not have yet."""
    known = release_of(model, cluster.nodes)
    if known is UNNAMED:
        return cluster
    workloads, notes = list(cluster.workloads), list(cluster.notes)
    for rule in (rule for rule in RULES if rule.name in JOB_FIELDS and not rule.applies(known.release)):
        for row, workload in enumerate(workloads):
            if not workload.uid and (stored := JOB_FIELDS[rule.name](workload)) is not workload:
                reason = f"{rule.name} needs a feature gate that is off by default; {known.reason}"
                workloads[row] = stored
                notes.append(_note(f"{workload.kind} {workload.key}", reason, workload.source))
    return replace(cluster, workloads=tuple(workloads), notes=tuple(notes))


def _without_replacement_policy(job: Workload) -> Workload:
    """With a podFailurePolicy only failed pods are replaced in every version."""
    policy = DEFAULTS["JobSpec"]["podReplacementPolicy"]
    is_same = job.pod_replacement_policy == policy or job.job_rules.failure_rules
    return job if is_same else replace(job, pod_replacement_policy=policy)


def _without_limit_per_index(job: Workload) -> Workload:
    """The Job keeps the ``backoffLimit`` that it got by default with the field, which is dropped after that."""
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


def _without_unmodelled(cluster: Cluster, model: Model, documents: Sequence[Document]) -> Cluster:
    """*cluster* with the fields as without effect that would not be modelled if its version had them."""
    known = release_of(model, cluster.nodes)
    if known is UNNAMED:
        return cluster
    dropped: dict[Note, Note] = {}
    for rule in (rule for rule in RULES if rule.fields and not rule.applies(known.release)):
        entries = [entry for entry in cluster.unmodelled if entry.field in rule.fields]
        sources = {entry.source for entry in entries}
        if entries and not any(
            d.source in sources and isinstance(d.value, dict) and is_returned(d.value) for d in documents
        ):
            reason = f"{rule.name} needs a feature gate that is off by default; {known.reason}"
            dropped |= {entry.note: replace(entry.note, category=NO_EFFECT, reason=reason) for entry in entries}
    if not dropped:
        return cluster
    unmodelled = tuple(entry for entry in cluster.unmodelled if entry.note not in dropped)
    undistributed = {e.name for e in cluster.unmodelled if e.note in dropped and e.kind == "Service"}
    services = tuple(replace(s, traffic_distribution="") if s.key in undistributed else s for s in cluster.services)
    notes = tuple(dropped.get(note, note) for note in cluster.notes)
    return replace(cluster, services=services, unmodelled=unmodelled, notes=notes)


def _stored_templates(cluster: Cluster) -> Iterator[PodTemplate]:
    """The templates of the pods and workloads of a snapshot, as they are before manifests change them."""
    yield from (pod.template for pod in cluster.pods if pod.uid)
    yield from ((workload.live or workload).template for workload in cluster.workloads if workload.uid)


def _has_pod_level(template: PodTemplate) -> bool:
    return bool((template.manifest.get("spec") or {}).get("resources"))


def _without_pod_level(cluster: Cluster) -> Cluster:
    """*cluster* without pod-level resources (dropDisabledPodLevelResources in kubernetes pkg/api/pod/util.go)."""
    notes = [
        *(_note(f"{w.kind} {w.key}", POD_LEVEL, w.source) for w in cluster.workloads if _has_pod_level(w.template)),
        *(_note(f"Pod {pod.key}", POD_LEVEL, pod.source) for pod in cluster.pods if _has_pod_level(pod.template)),
    ]
    if not notes:
        return cluster
    return replace(
        cluster,
        workloads=tuple(_stored_workload(w) if _has_pod_level(w.template) else w for w in cluster.workloads),
        pods=tuple(replace(p, template=_stored(p.template)) if _has_pod_level(p.template) else p for p in cluster.pods),
        notes=(*cluster.notes, *notes),
    )


def _stored_workload(workload: Workload) -> Workload:
    """*workload* without pod-level resources; if its manifest changes nothing else of its pods, they stay."""
    template, live = _stored(workload.template), workload.live
    if live is None or live.template.manifest != template.manifest:
        return replace(workload, template=template)
    return replace(workload, template=live.template, live=None if live.replicas == workload.replicas else live)


def _stored(template: PodTemplate) -> PodTemplate:
    spec = {name: value for name, value in template.manifest["spec"].items() if name != "resources"}
    stored = pod_template(template.namespace, template.manifest["metadata"], spec)
    return replace(stored, node_name=template.node_name, written=template.written)


def _note(subject: str, reason: str, source: str) -> Note:
    return Note(category=NO_EFFECT, subject=subject, reason=reason, source=source)
