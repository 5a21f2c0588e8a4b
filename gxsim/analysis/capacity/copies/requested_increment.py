"""Build the increment that ``headroom`` counts from a manifest, a workload, a tenant or the median pod."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.increments import (
    PodIncrement,
    ReplicaIncrement,
    StatefulSetIncrement,
    Tenant,
    find_pod_creators,
)
from gxsim.analysis.fit.placement.place import Placed
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.kube.state import CPU, MEMORY, NO_OWNER, ClusterState, pod_top_owners
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.apply.storage_classes import note_on_class, with_platform_classes
from gxsim.loader.case import Case, admit_manifests
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.problems import raise_if_any_left_out
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.scenario.inputs import read_additions
from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.loader.scenario.targets import list_targets, match_one
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, PriorityClass, Workload
from gxsim.model.k8s.pod import Container, Pod, PodTemplate
from gxsim.util.units import counted, human_bytes, human_cpu

# DefaultMilliCPURequest and DefaultMemoryRequest in kubernetes pkg/scheduler/util/pod_resources.go
SMALL_POD = 100, 200 * 2**20
EXCLUDED_KINDS = ("DaemonSet", "Job", "CronJob")  # DaemonSets already run on every node; Jobs finish


def load_increment_objects(
    case: Case,
    *,
    podspec: str | Path | None = None,
    workload: str = "",
    mix: Sequence[str | Path] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> tuple[Cluster, tuple[Note, ...]]:
    """Load the manifests in *podspec* or *mix*, and admit them to the cluster of *case*.

    Return the new objects and their notes, both empty if no manifest is given. Raises ScenarioError if they are
    invalid, or if more than one of *podspec*, *workload* and *mix* is given.
    """
    if sum(map(bool, (podspec, workload, mix))) > 1:
        raise ScenarioError(
            "headroom", "give one of ", Argument("podspec"), ", ", Argument("workload"), " and ", Argument("mix")
        )
    paths, notes = [podspec] if podspec else mix, list[Note]()
    if not paths:
        return Cluster(), ()
    documents = read_additions([_bundled_path(path) for path in paths], variables, case.objects, notes)
    objects, admission = admit_manifests(case, map(_extract_pod, documents) if podspec else documents, strict=strict)
    notes += admission
    if not objects.workloads and not objects.pods:
        raise_if_any_left_out(notes)
        raise ScenarioError(" ".join(map(str, paths)), "contains no workload or pod")
    return objects, tuple(notes)


def with_device_objects(case: Case, objects: Cluster) -> Case:
    """Return *case* with the device classes, claims and claim templates among the new *objects*."""
    if not (objects.device_classes or objects.resource_claims or objects.resource_claim_templates):
        return case
    cluster = replace(
        case.cluster,
        device_classes=(*case.cluster.device_classes, *objects.device_classes),
        resource_claims=(*case.cluster.resource_claims, *objects.resource_claims),
        resource_claim_templates=(*case.cluster.resource_claim_templates, *objects.resource_claim_templates),
    )
    return replace(case, cluster=cluster)


def _extract_pod(document: Document) -> Document:
    """Convert an object of an unknown kind that has a pod template into a Pod. Return other documents unchanged."""
    value = document.value if isinstance(document.value, dict) else {}
    spec = value.get("spec")
    template = value.get("template") or (isinstance(spec, dict) and spec.get("template"))
    template = template if isinstance(template, dict) else {}
    pod_spec = template.get("spec")
    if value.get("kind") in WORKLOADS or not isinstance(pod_spec, dict) or "containers" not in pod_spec:
        return document
    object_metadata, metadata = value.get("metadata") or {}, template.get("metadata") or {}
    names = {name: object_metadata[name] for name in ("name", "namespace") if object_metadata.get(name)}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {**metadata, **names}, "spec": pod_spec}
    return document.with_value(pod)


def build_pod_increment(cluster: Cluster) -> PodIncrement | StatefulSetIncrement:
    """Build an increment from the only Pod or workload in *cluster*.

    Raises ScenarioError unless there is exactly one.
    """
    pods = [(pod.name, replace(pod.template, node_name=pod.node_name)) for pod in cluster.pods]
    pods += [(workload.name, workload.template) for workload in cluster.workloads]
    if len(pods) != 1:
        raise ScenarioError(Argument("podspec"), f"expected one Pod or workload, found {len(pods)}")
    name, template = pods[0]
    if cluster.workloads and cluster.workloads[0].claim_templates:
        return StatefulSetIncrement(name=name, workload=cluster.workloads[0], claims=cluster.claims)
    return PodIncrement(name=name, single=template, claims=cluster.claims)


def median_pod(*states: ClusterState, namespace: str = "") -> PodIncrement:
    """Return a pod with the median non-zero requests of the first of *states* that has any, or else a small pod.

    DaemonSet pods count only if no other pod has requests. With a *namespace*, its pods are preferred and its quotas
    apply. The pod has the cluster's default priority.
    """
    default = _default_priority(states)
    for state, pods, where in _samples(states, namespace):
        requests = state.requests_of(pods)
        size = _median_request(requests[:, CPU]), _median_request(requests[:, MEMORY])
        if any(size):
            return _build_plain_pod(f"a pod of the median size {where}", *size, default, namespace=namespace)
    return _build_plain_pod("a small pod, as no pod has requests", *SMALL_POD, default, namespace=namespace)


def pod_of_size(state: ClusterState, cpu_milli: int, memory_bytes: int) -> PodIncrement:
    """Return a pod with these requests and the default priority of *state*."""
    return _build_plain_pod("the reference pod", cpu_milli, memory_bytes, _default_priority([state]), namespace="")


def _default_priority(states: Sequence[ClusterState]) -> PriorityClass | None:
    classes = (priority for state in states for priority in state.cluster.priority_classes)
    return next((priority for priority in classes if priority.manifest.get("globalDefault")), None)


def _samples(states: Sequence[ClusterState], namespace: str) -> Iterator[tuple[ClusterState, NDArray[np.bool_], str]]:
    """Yield the sets of pods that may define the median pod size, the most representative first.

    Each is a state, a mask of its pods, and a phrase for where they run, such as ``in shop``.
    """
    for state in states if namespace else ():
        in_namespace = np.array([template.namespace == namespace for template in state.templates], bool)
        yield state, state.pod_active & in_namespace[state.pod_template], f"in {namespace}"
    for state in states:
        daemon_sets = [row for row, owner in enumerate(state.owners) if owner.kind == "DaemonSet"]
        yield state, state.pod_active & ~np.isin(pod_top_owners(state), daemon_sets), "here"
    for state in states:
        yield state, state.pod_active, "here"


def _median_request(amounts: NDArray[np.integer]) -> int:
    """Return the median of the non-zero *amounts*, or 0 if all are zero."""
    return int(np.median(amounts[amounts > 0])) if amounts.any() else 0


def _build_plain_pod(
    name: str, cpu: int, memory: int, priority: PriorityClass | None, *, namespace: str
) -> PodIncrement:
    """Build an increment of one pod that requests *cpu* millicores and *memory* bytes."""
    requests = {"cpu": cpu, "memory": memory}
    limits = {name: amount for name, amount in requests.items() if amount and namespace}  # a quota may require limits
    container = Container(name="main", requests=requests, limits=limits)
    template = PodTemplate(
        namespace=namespace, containers=(container,), requests=requests, limits=limits, scored_requests=(cpu, memory)
    )
    if priority:
        policy = priority.manifest.get("preemptionPolicy") or template.preemption_policy
        template = replace(template, priority=priority.value, preemption_policy=policy)
    size = f"{human_cpu(cpu)}, {human_bytes(memory)}"
    short = f"of {human_cpu(cpu)} CPU" + (f" and {human_bytes(memory)}" if memory else "")
    short += f" in {namespace}" if namespace else ""
    return PodIncrement(name=f"{name} ({size})", single=template, size=short)


def build_replica_increment(state: ClusterState, name: str) -> ReplicaIncrement:
    """Build an increment of one more replica of the workload ``[namespace/][kind/]name``.

    Raises ScenarioError if the workload does not exist or is a DaemonSet.
    """
    owner = find_workload(state, name)
    controller = state.owners[owner]
    if controller.kind == "DaemonSet":
        raise ScenarioError(name, "a DaemonSet runs one pod per node and cannot be scaled")
    return ReplicaIncrement(
        name=f"{controller.kind} {controller.key}",
        kind=controller.kind,
        namespace=controller.namespace,
        workload=controller.name,
        maker=find_pod_creators(state)[owner],
    )


def find_workload(state: ClusterState, name: str) -> int:
    """Return the owner index of the workload ``[namespace/][kind/]name``. Kinds may use kubectl's short names.

    Raises ScenarioError if there is no such workload.
    """
    owned = (target for target in list_targets(state) if target.owners)
    known = [target for target in owned if state.owners[target.owners[0]].parent == NO_OWNER]
    target = match_one(name, known)
    if target is None:
        names = [target.qualified_name for target in known]
        raise ScenarioError(name, f"no such workload; {suggest_name(name, names)}")
    return target.owners[0]


def _bundled_path(path: str | Path) -> str | Path:
    """Return *path*, or the bundled file or folder of that name if *path* does not exist."""
    inside = bundled_folder() / path
    return inside if not Path(path).exists() and inside.exists() else path


def build_tenant_increment(cluster: Cluster, state: ClusterState, *, quotas: bool = True) -> Tenant:
    """Build an increment that copies the workloads, bare pods, namespaces and quotas of *cluster* into *state*.

    Here *cluster* holds only the tenant's objects, and *state* supplies the namespace names that are already in use. If
    *quotas* is False, the tenant's ResourceQuotas are ignored.
    """
    namespaces = {workload.namespace for workload in cluster.workloads}
    namespaces |= {pod.template.namespace for pod in cluster.pods}
    taken = frozenset(state.cluster.namespaces) | {template.namespace for template in state.templates}
    return Tenant(name=f"tenant {', '.join(sorted(namespaces))}", cluster=cluster, taken=taken, quotas=quotas)


def extract_tenant(placed: Placed, namespaces: Sequence[str]) -> tuple[Cluster, Note]:
    """Return the objects that make up one copy of *namespaces*, and a note on its size.

    Raises ScenarioError if a namespace has no pods to copy.
    """
    state, cluster = placed.state, placed.state.cluster
    workloads, pods = _find_long_running(state)
    pods += placed.case.removed.pods
    known = sorted({workload.namespace for workload in workloads} | {pod.template.namespace for pod in pods})
    if absent := next((name for name in namespaces if name not in known), None):
        problem = "no such namespace has pods to copy (static, DaemonSet and Job pods do not count)"
        raise ScenarioError(Argument("tenant", absent), f"{problem}; {suggest_name(absent, known)}")
    workloads = [workload for workload in workloads if workload.namespace in namespaces]
    pods = [_unbound(pod) for pod in pods if pod.template.namespace in namespaces]
    templates = [workload.template for workload in workloads for _ in range(workload.replicas)]
    templates += [pod.template for pod in pods]
    used = {key for template in templates for key in template.claim_keys}
    # includes PVCs that are only known from their pods
    pvcs = (pvc for pvc in state.storage.claims.values() if pvc.key in used)
    tenant = Cluster(
        workloads=tuple(workloads),
        pods=tuple(pods),
        claims=tuple(replace(pvc, selected_node="", uid="", volume="", bound=False) for pvc in pvcs),
        quotas=tuple(quota for quota in cluster.quotas if object_namespace(quota) in namespaces),
        autoscalers=tuple(hpa for hpa in cluster.autoscalers if hpa.target[1] in namespaces),
    )
    cpu, memory = (sum(template.requests.get(name, 0) for template in templates) for name in ("cpu", "memory"))
    size = f"{counted(len(templates), 'pod')}, {human_cpu(cpu)} CPU and {human_bytes(memory)}"
    subject = f"a copy of {', '.join(namespaces)} needs {size}"
    return tenant, Note(category=ASSUMED, subject=subject, reason="without DaemonSets, Jobs and CronJobs", first=True)


def add_missing_storage_classes(tenant: Cluster, cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Add the StorageClasses that copies of *tenant* need and *cluster* lacks, with a note for each.

    Nothing is added if the snapshot lists its StorageClasses.
    """
    if "StorageClass" in cluster.exported_kinds:
        return tenant, []
    combined = replace(tenant, nodes=cluster.nodes, volumes=cluster.volumes, storage_classes=cluster.storage_classes)
    combined, assumed = with_platform_classes(combined)
    return replace(tenant, claims=combined.claims, storage_classes=tuple(assumed)), [*map(note_on_class, assumed)]


def _find_long_running(state: ClusterState) -> tuple[list[Workload], list[Pod]]:
    """Return the workloads that have replicas, and the pods that are bare or whose workload is not in the input."""
    given = {workload.full_key for workload in state.cluster.workloads}
    workloads, rows = list[Workload](), pods_by_top_owner(state)
    for row, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        if owner.kind in EXCLUDED_KINDS or owner.full_key in given:
            rows.pop(row, None)
        if owner.kind not in EXCLUDED_KINDS and owner.full_key in given and owner.replicas:
            template = apply_webhook_mutations(state, row, owner.workload.template)  # includes injected sidecars
            workloads.append(replace(owner.workload, template=template, replicas=owner.replicas, uid=""))
    is_copied = state.pod_active & ~state.pod_static
    others = sorted(pod for owner_pods in rows.values() for pod in owner_pods if is_copied[pod])
    return workloads, [Pod(name=state.pod_names[pod], template=state.template_of(pod)) for pod in others]


def _unbound(pod: Pod) -> Pod:
    """Return a new pod with the name and template of *pod*, but without a node or a status."""
    return Pod(name=pod.name, template=replace(pod.template, node_name=""))
