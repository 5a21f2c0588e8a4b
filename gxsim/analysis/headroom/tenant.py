"""Namespaces of a cluster as a tenant, of which ``headroom`` counts copies."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.placement.place import Placed
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.admission_context import namespace_of
from gxsim.kube.controllers.admission.observed_mutations import admitted
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.names import pods_by_root
from gxsim.loader.apply.storage_classes import note_on_class, with_platform_classes
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import Pod
from gxsim.util.units import counted, human_bytes, human_cpu

LEFT_OUT = ("DaemonSet", "Job", "CronJob")  # each node runs the first anyway; the others end


def own_tenant(placed: Placed, namespaces: Sequence[str]) -> tuple[Cluster, Note]:
    """What a copy of *namespaces* consists of, and the note on that. Raises ScenarioError where it has no pod."""
    state, cluster = placed.state, placed.state.cluster
    workloads, pods = _lasting(state)
    pods += placed.case.removed.pods
    known = sorted({one.namespace for one in workloads} | {pod.template.namespace for pod in pods})
    if absent := next((name for name in namespaces if name not in known), None):
        problem = "no such namespace has pods to copy (static, DaemonSet and Job pods do not count)"
        raise ScenarioError(Argument("tenant", absent), f"{problem}; {unknown_name(absent, known)}")
    workloads = [one for one in workloads if one.namespace in namespaces]
    pods = [_unbound(pod) for pod in pods if pod.template.namespace in namespaces]
    templates = [*(one.template for one in workloads for _ in range(one.replicas)), *(pod.template for pod in pods)]
    used = {key for template in templates for key in template.claim_keys}
    claims = (claim for claim in state.storage.claims.values() if claim.key in used)  # also those that pods prove
    tenant = Cluster(
        workloads=tuple(workloads),
        pods=tuple(pods),
        claims=tuple(replace(claim, selected_node="", uid="", volume="", bound=False) for claim in claims),
        quotas=tuple(quota for quota in cluster.quotas if namespace_of(quota) in namespaces),
        autoscalers=tuple(one for one in cluster.autoscalers if one.target[1] in namespaces),
    )
    cpu, memory = (sum(template.requests.get(name, 0) for template in templates) for name in ("cpu", "memory"))
    reason = (
        f"a copy has {counted(len(templates), 'pod')} that request {human_cpu(cpu)} CPU and {human_bytes(memory)}, "
        "without DaemonSets, Jobs and CronJobs"
    )
    return tenant, Note(category=ASSUMED, subject=f"tenant {', '.join(namespaces)}", reason=reason, first=True)


def with_lacking_classes(tenant: Cluster, cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """*tenant* with the StorageClasses that its copies need and *cluster* lacks, unless that lists its classes."""
    if "StorageClass" in cluster.exported_kinds:
        return tenant, []
    beside = replace(tenant, nodes=cluster.nodes, volumes=cluster.volumes, storage_classes=cluster.storage_classes)
    beside, assumed = with_platform_classes(beside)
    return replace(tenant, claims=beside.claims, storage_classes=tuple(assumed)), [*map(note_on_class, assumed)]


def _lasting(state: ClusterState) -> tuple[list[Workload], list[Pod]]:
    """The workloads with replicas, and the pods whose workload the input lacks or that have none."""
    given = {workload.full_key for workload in state.cluster.workloads}
    workloads, rows = list[Workload](), pods_by_root(state)
    for row, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        if owner.kind in LEFT_OUT or owner.full_key in given:
            rows.pop(row, None)
        if owner.kind not in LEFT_OUT and owner.full_key in given and owner.replicas:
            template = admitted(state, row, owner.workload.template)  # with the sidecars that its pods were given
            workloads.append(replace(owner.workload, template=template, replicas=owner.replicas, uid=""))
    others = sorted(pod for own in rows.values() for pod in own if state.pod_active[pod] and not state.pod_static[pod])
    return workloads, [
        Pod(name=state.pod_names[pod], template=state.templates[state.pod_template[pod]]) for pod in others
    ]


def _unbound(pod: Pod) -> Pod:
    return Pod(name=pod.name, template=replace(pod.template, node_name=""))
