"""Infer live workloads from their pods when a snapshot lacks the workload objects that manifests update.

Also note the placement fields that admission is assumed to have added to those pods.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from gxsim.loader.objects.pod_owners import Key, workload_key
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster, Workload
from gxsim.model.k8s.pod import HASH_LABEL, REVISION_LABEL, Pod
from gxsim.util.grouping import group_by
from gxsim.util.units import listed


def notes_on_admission_mutations(cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each workload whose running pods have placement fields that its manifest lacks.

    Without the live workload, it is unknown whether admission added the fields or the manifest dropped them. Admission
    is assumed, so no rollout starts.
    """
    manifests = [
        workload for workload in cluster.workloads if not workload.uid and workload.kind in POD_REPLACING_KINDS
    ]
    if not manifests:
        return
    pods = group_by((pod for pod in cluster.pods if pod.uid and pod.owner), lambda pod: pod.template.namespace)
    for workload in manifests:
        if workload.selector is None or (workload.live and workload.live.template is not workload.template):
            continue
        selector = workload.selector
        running_pod = next((pod for pod in pods[workload.namespace] if selector.matches(pod.template.labels)), None)
        fields = workload.template.added_placement_fields(running_pod.template) if running_pod else ()
        if fields:
            yield Note(
                category=ASSUMED,
                subject=f"{workload.kind} {workload.key}",
                reason=f"its pods' {listed(fields)} are assumed to come from admission",
                source=workload.source,
                missing=(workload.kind,),
            )


TERMINAL_PHASES = ("Succeeded", "Failed")


def infer_live_workloads(cluster: Cluster, without_replicas: Collection[Key]) -> Cluster:
    """Return *cluster* with each manifest workload linked to the live workload that its pods imply.

    This is for snapshots that hold only nodes and pods. *without_replicas* has the keys of the manifests that omit
    ``replicas``; applying those keeps the current pod count. A workload without pods in the snapshot is marked
    ``added``.
    """
    manifests = [
        workload for workload in cluster.workloads if not workload.uid and workload.kind in POD_REPLACING_KINDS
    ]
    if not manifests or not any(pod.uid for pod in cluster.pods):
        return cluster
    pods, workloads = _pods_by_workload(cluster, manifests), []
    for workload in cluster.workloads:
        if workload.uid or workload.kind not in POD_REPLACING_KINDS:
            workloads.append(workload)
            continue
        key = workload.full_key
        live_pods = pods.get(key, [])
        if live_pods and key in without_replicas:
            workload = replace(workload, replicas=len(live_pods))
        workloads.append(_with_live(workload, live_pods) if live_pods else replace(workload, added=True))
    return replace(cluster, workloads=tuple(workloads))


def infer_running_versions(workloads: Sequence[Workload], cluster: Cluster) -> dict[Key, Workload]:
    """Return those of *workloads* that have pods in the snapshot *cluster*, as these pods imply them."""
    candidates = {workload.full_key: workload for workload in workloads if workload.kind in POD_REPLACING_KINDS}
    versions = {}
    for key, pods in _pods_by_workload(cluster, [*candidates.values()]).items() if candidates else ():
        linked = _with_live(replace(candidates[key], live=None), pods)
        versions[key] = linked.live or linked
    return versions


def _with_live(workload: Workload, pods: Sequence[Pod]) -> Workload:
    """Return *workload* with ``live``, its version in the cluster, inferred from its running *pods*.

    It is returned unchanged if the pods already match its template and replica count.
    """
    same_template = any(workload.template.matches_running_pod(pod.template) for pod in pods)
    replicas = workload.replicas if workload.kind == "DaemonSet" else len(pods)
    if same_template and replicas == workload.replicas:
        return workload
    template = workload.template
    if not same_template:
        running_template = pods[-1].template
        labels = {
            name: value for name, value in running_template.labels.items() if name not in (HASH_LABEL, REVISION_LABEL)
        }
        template = replace(running_template, labels=labels)
        if workload.stand_in:  # roles and PVCs differ between its pods
            template = replace(template, labels=workload.template.labels, claims=())
    return replace(workload, live=replace(workload, template=template, replicas=replicas))


def _pods_by_workload(cluster: Cluster, workloads: Sequence[Workload]) -> dict[Key, list[Pod]]:
    """Group the snapshot's pods by the key of their owner among *workloads*.

    Finished and terminating pods are skipped.
    """
    known = {workload.full_key for workload in workloads}
    stand_ins = {workload.owner_key: workload.full_key for workload in workloads if workload.stand_in}
    owned = (workload for workload in cluster.workloads if workload.owner and workload.owner.kind == "Deployment")
    parents = {workload.full_key: workload.owner_key for workload in owned}
    by_workload = defaultdict[Key, list[Pod]](list)
    for pod in cluster.pods:
        owner = pod.owner_key
        if owner is None or not pod.uid or pod.phase in TERMINAL_PHASES or pod.terminating:
            continue
        template_hash = pod.template.labels.get(HASH_LABEL, "")
        key = owner if owner in known else stand_ins.get(owner) or workload_key(owner, template_hash, parents)
        if key in known:
            by_workload[key].append(pod)
    return by_workload
