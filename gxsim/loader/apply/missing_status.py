"""Say what is assumed of objects without a status, which backups strip. It is unknown, and no sign of a failure."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace

from gxsim.loader.nodes.unknown_sizes import with_unknown_sizes
from gxsim.loader.objects.pod_owners import Key, workload_key
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import HASH_LABEL, Pod
from gxsim.util.units import counted


def with_assumed_status(cluster: Cluster) -> Cluster:
    """Return *cluster* in which the exported pods without a status run on their nodes, and unknown sizes are marked.

    Such pods are Ready, except as far as the status of their workload says otherwise.
    """
    if any(pod.is_status_stripped for pod in cluster.pods):
        cluster = _with_pod_statuses(cluster)
    return with_unknown_sizes(cluster)


def _with_pod_statuses(cluster: Cluster) -> Cluster:
    workloads = {workload.full_key: workload for workload in cluster.workloads}
    parents = {key: workload.owner_key for key, workload in workloads.items()}
    reporters = [_find_reporter(pod, workloads, parents) for pod in cluster.pods]
    ready = Counter(owner.full_key for pod, owner in zip(cluster.pods, reporters, strict=True) if owner and pod.ready)
    pods, assumed = list[Pod](), list[Pod]()
    for pod, reporter in zip(cluster.pods, reporters, strict=True):
        if not pod.is_status_stripped:
            pods.append(pod)
        elif reporter and reporter.finished:
            has_succeeded = reporter.job_progress.end is not None and reporter.job_progress.end.succeeded
            pods.append(replace(pod, phase="Succeeded" if has_succeeded else "Failed"))
        elif reporter and reporter.ready_pods is not None and ready[reporter.full_key] >= reporter.ready_pods:
            pods.append(replace(pod, phase="Running"))
        else:
            assumed.append(pod)
            pods.append(replace(pod, phase="Running", ready=True))
            if reporter and not pod.terminating:
                ready[reporter.full_key] += 1
    return replace(cluster, pods=tuple(pods), notes=(*cluster.notes, *([_note(assumed)] if assumed else [])))


def _find_reporter(pod: Pod, workloads: Mapping[Key, Workload], parents: Mapping[Key, Key | None]) -> Workload | None:
    """Return the workload whose status counts *pod*: its Deployment if that has a count, or else its controller."""
    if pod.owner_key is None:
        return None
    top = workloads.get(workload_key(pod.owner_key, pod.template.labels.get(HASH_LABEL, ""), parents))
    return top if top and top.ready_pods is not None else workloads.get(pod.owner_key)


def _note(assumed: list[Pod]) -> Note:
    subject, reason = f"{counted(len(assumed), 'pod')} without a status", "assumed to be running and Ready"
    # Nothing else shows whether they have finished, and taking them for finished would overstate free capacity.
    if job_pods := sum(pod.owner is not None and pod.owner.kind == "Job" for pod in assumed):
        reason += f", although {counted(job_pods, 'Job pod')} may have finished"
    return Note(category=ASSUMED, subject=subject, reason=reason, first=True)
