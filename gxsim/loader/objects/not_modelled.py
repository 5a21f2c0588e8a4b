"""Report the fields of supported kinds that gxsim does not simulate.

In a pod spec, these are the fields that affect where or whether pods run, and fractional byte quantities such as
``512m`` written for ``512Mi``.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import AdmissionContext, object_namespace
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster, Unmodelled, Workload
from gxsim.model.k8s.job import JOB_GANG_FIELD
from gxsim.model.k8s.network_policy import CNI_TIER, NetworkPolicy
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.model.k8s.volume_drivers import ATTACHED_SOURCES
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.util.nested_fields import field_at
from gxsim.util.units import parse_quantity

Object = Mapping[str, Any]

JOB_CONTROLLER = "kubernetes.io/job-controller"  # JobControllerName in k8s.io/api batch/v1/types.go
NODE_PORTS = range(30_000, 32_768)  # DefaultServiceNodePortRange in kubernetes pkg/kubeapiserver/options/options.go
NO_SOURCE = "whether its volume's dataSource exists"
UNREAD_RULES = "its rules, which may allow or deny connections of the selected pods"
IN_GRAPH = "in the dependency graph; it applies only to request paths"
TOPOLOGY_MODES = ("service.kubernetes.io/topology-mode", "service.kubernetes.io/topology-aware-hints")
# Quota resources that gxsim counts when controllers create them, or that no built-in controller creates.
COUNTED = frozenset(
    """pods persistentvolumeclaims replicasets.apps jobs.batch deployments.apps statefulsets.apps daemonsets.apps
    cronjobs.batch replicationcontrollers services secrets resourcequotas limitranges ingresses.networking.k8s.io
    networkpolicies.networking.k8s.io horizontalpodautoscalers.autoscaling poddisruptionbudgets.policy""".split()
)
DEVICES = "deviceclass.resource.k8s.io/"  # part of the quota keys for devices (kubernetes pkg/quota/v1/evaluator/core)
IN_BYTES = ("memory", "ephemeral-storage")  # warningsForPodSpec in kubernetes pkg/api/pod/warnings.go
MIN_INTENDED_BYTES = 2**20  # larger fractions are intentional: the API server writes 1.2Gi as 1288490188800m


def unmodelled_parts(obj: Object, source: str) -> Iterator[Unmodelled]:
    """Yield an entry for each field of *obj* that is not simulated."""
    kind, metadata, spec = obj["kind"], obj["metadata"], obj.get("spec") or {}
    namespace = metadata.get("namespace")
    name = f"{namespace}/{metadata['name']}" if namespace else metadata["name"]
    if kind == "ResourceQuota" and (keys := sorted(filter(_is_uncounted, spec.get("hard") or ()))):
        reason = f"enforcement of {', '.join(keys)} for objects that controllers create"
        yield Unmodelled(kind=kind, name=name, source=source, reason=reason)
    elif kind == "Service":
        ports = (port.get("nodePort") for port in spec.get("ports") or ())
        if not metadata.get("uid") and any(port and port not in NODE_PORTS for port in ports):
            reason = "whether its nodePort is allowed (the default range is 30000-32767)"
            yield Unmodelled(kind=kind, name=name, source=source, reason=reason)
        for field, reason in _service_reasons(spec, metadata.get("annotations") or {}):
            yield Unmodelled(kind=kind, name=name, source=source, reason=reason, about=ABOUT_SERVICES, field=field)
    elif kind == "StatefulSet":
        if any(_has_pending_data_source(claim.get("spec") or {}) for claim in spec.get("volumeClaimTemplates") or ()):
            yield Unmodelled(kind=kind, name=name, source=source, reason=NO_SOURCE)
    elif kind == "PersistentVolumeClaim" and _has_pending_data_source(spec):
        yield Unmodelled(kind=kind, name=name, source=source, reason=NO_SOURCE)
    elif kind in ("Job", "CronJob"):
        job = spec["jobTemplate"]["spec"] if kind == "CronJob" else spec
        for reason in _job_reasons(job):
            yield Unmodelled(kind=kind, name=name, source=source, reason=reason)
        spec = job
    if (
        kind in ("Job", "CronJob", "Deployment")
        and field_at(spec, JOB_GANG_FIELD, "schedulingPolicy", "gang") is not None
    ):
        reason = "gang scheduling (schedulingPolicy)"
        yield Unmodelled(kind=kind, name=name, source=source, reason=reason, field=JOB_GANG_FIELD)


def _is_uncounted(key: str) -> bool:
    """Return True if the quota *key* limits objects that only real controllers create, such as ControllerRevisions."""
    if key.startswith("count/"):
        return key.removeprefix("count/") not in COUNTED
    return key == "configmaps" or DEVICES in key  # every namespace gets the ConfigMap kube-root-ca.crt


def unmodelled_policy(policy: NetworkPolicy) -> Iterator[Unmodelled]:
    """Yield an entry for *policy* if it is a CNI policy, whose rules are not evaluated."""
    if policy.tier == CNI_TIER:
        yield Unmodelled(kind=policy.kind, name=policy.key, source=policy.source, reason=UNREAD_RULES)


def has_topology_mode(annotations: Object) -> bool:
    """Return True if a Service enables topology aware routing, which overrides its ``trafficDistribution``."""
    return any(str(annotations.get(name)).lower() == "auto" for name in TOPOLOGY_MODES)


def _service_reasons(spec: Object, annotations: Object) -> Iterator[tuple[str, str]]:
    """Yield each unmodelled field with its reason.

    Requests follow traffic policies, but the dependency graph does not.
    """
    if spec.get("externalTrafficPolicy") == "Local":
        yield "externalTrafficPolicy", f"externalTrafficPolicy Local {IN_GRAPH}"
    if spec.get("internalTrafficPolicy") == "Local":
        yield "internalTrafficPolicy", f"internalTrafficPolicy Local {IN_GRAPH}"
    if has_topology_mode(annotations):
        yield "annotations", "topology-mode Auto (same-zone routing)"
    elif spec.get("trafficDistribution"):
        yield "trafficDistribution", f"trafficDistribution {spec['trafficDistribution']} {IN_GRAPH}"
    if spec.get("loadBalancerSourceRanges"):
        yield "loadBalancerSourceRanges", "loadBalancerSourceRanges (client filtering)"


def _has_pending_data_source(claim: Object) -> bool:
    """Return True if a PVC spec has a data source and no volume yet."""
    return not claim.get("volumeName") and bool(claim.get("dataSource") or claim.get("dataSourceRef"))


def _job_reasons(spec: Object) -> Iterator[str]:
    """Yield a description of each field in a Job's *spec* that is not simulated."""
    if spec.get("managedBy") not in (None, JOB_CONTROLLER):
        yield "its managedBy"
    rules = (spec.get("podFailurePolicy") or {}).get("rules") or ()
    patterns = [pattern for rule in rules for pattern in rule.get("onPodConditions") or ()]
    if any(p.get("type") != "DisruptionTarget" or p.get("status") in ("False", "Unknown") for p in patterns):
        yield "podFailurePolicy.onPodConditions other than DisruptionTarget"


# ---- pod specs ------------------------------------------------------------------------------------------------------


def notes_on_fractional_bytes(cluster: Cluster) -> Iterator[Note]:
    """Yield the API server's warning for each workload or bare pod with a fractional byte value."""
    templates = [
        (f"{workload.kind} {workload.key}", workload.template, workload.source) for workload in cluster.workloads
    ]
    templates += [(f"Pod {pod.key}", pod.template, pod.source) for pod in cluster.pods if pod.owner is None]
    for subject, template, source in templates:
        spec = template.manifest.get("spec") or {}
        amount = next(
            _fractional_quantities((*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))), ""
        )
        if amount:
            reason = f'fractional byte value "{amount}" is invalid, must be an integer; rounded up, did you mean Mi?'
            is_typo = parse_quantity(amount) < MIN_INTENDED_BYTES
            yield Note(category=ASSUMED, subject=subject, reason=reason, source=source, first=is_typo)


def _fractional_quantities(containers: Iterable[Mapping[str, Any]]) -> Iterator[str]:
    for resources in (container.get("resources") or {} for container in containers):
        for amounts in (resources.get("requests") or {}, resources.get("limits") or {}):
            for name in IN_BYTES:
                text = str(amounts.get(name, ""))
                if text.endswith(("m", "u", "n")) and parse_quantity(text).denominator != 1:
                    yield text


OS_LABEL = "kubernetes.io/os"
FIELDS = {  # pod spec field -> what is unknown if it is set
    "resourceClaims": "device availability for its resourceClaims",
    "readinessGates": "readinessGates of new pods; assumed to pass immediately",
    "workloadRef": "gang scheduling (workloadRef)",
    "schedulingGroup": "gang scheduling (schedulingGroup)",
}
RESTART_RULES = "container restartPolicyRules"

SAFE_SYSCTLS = {  # every kubelet allows these (kubernetes pkg/kubelet/sysctl/safe_sysctls.go)
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
}


def unmodelled_fields(workloads: Sequence[Workload], pods: Sequence[Pod]) -> Iterator[Unmodelled]:
    """Yield an entry for each unsimulated pod spec field of *workloads* and *pods*."""
    return _entries(workloads, pods, _pod_reasons)


def unmodelled_disk_limits(cluster: Cluster, model: Model, faults: Sequence[Fault]) -> Iterator[Unmodelled]:
    """Yield an entry for each unsimulated ephemeral storage limit, if the Model or a fault makes pods write to disk."""
    if any(entry.each in ("container", "emptyDir") for entry in model.host_growth) or _fills_pod_disks(faults):
        yield from _entries(cluster.workloads, cluster.pods, _disk_limit_reasons)


def _fills_pod_disks(faults: Sequence[Fault]) -> bool:
    return any(fault.action == "pod-disk-fill" or _fills_pod_disks(fault.steps) for fault in faults)


def _entries(
    workloads: Sequence[Workload], pods: Sequence[Pod], reasons: Callable[[PodTemplate], Iterator[tuple[str, str]]]
) -> Iterator[Unmodelled]:
    """Yield an entry per (field, reason) that *reasons* finds in a template.

    Objects owned by *workloads* are skipped.
    """
    known = {workload.full_key for workload in workloads}
    users: list[Workload | Pod] = [*workloads, *pods]
    for user in users:
        if user.owner_key not in known:
            kind = user.kind if isinstance(user, Workload) else "Pod"
            for field, reason in reasons(user.template):
                yield Unmodelled(kind=kind, name=user.key, source=user.source, reason=reason, field=field)


def _pod_reasons(template: PodTemplate) -> Iterator[tuple[str, str]]:
    """Yield each unsimulated field of *template* with its reason."""
    spec = template.manifest.get("spec") or {}
    yield from ((field, reason) for field, reason in FIELDS.items() if spec.get(field))
    if template.scheduler_name != "default-scheduler":
        yield (
            "schedulerName",
            f"custom scheduler {template.scheduler_name}; kube-scheduler's rules are used instead",
        )
    if why := template.why_never_ready:
        yield "containers", f"an error that keeps its pods from becoming Ready: {why}"
    if spec.get("hostUsers") is False:
        yield "hostUsers", "node support for user namespaces (hostUsers)"
    system = (spec.get("os") or {}).get("name")
    if system not in (None, "linux") and OS_LABEL not in template.node_selector:
        yield "os", f"spec.os, which restricts its pods to {system} nodes; add a nodeSelector for {OS_LABEL}"
    for source in sorted({name for volume in template.volumes for name in ATTACHED_SOURCES.intersection(volume)}):
        yield "volumes", f"exclusive attachment of its {source} volume"
    yield from _security_reasons(spec)
    yield from _container_reasons(template, spec)


def _disk_limit_reasons(template: PodTemplate) -> Iterator[tuple[str, str]]:
    """Yield the storage limits above which the kubelet evicts (localStorageEviction in pkg/kubelet/eviction)."""
    if template.limits.get("ephemeral-storage"):
        yield "limits", "eviction for exceeding limits.ephemeral-storage"
    empty_dirs = [volume["emptyDir"] or {} for volume in template.volumes if "emptyDir" in volume]
    if any(source.get("sizeLimit") and source.get("medium") != "Memory" for source in empty_dirs):
        yield "sizeLimit", "eviction for exceeding an emptyDir sizeLimit"


def _security_reasons(spec: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the security context fields that need node support: unsafe sysctls and Localhost profiles."""
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    contexts = [part.get("securityContext") or {} for part in (spec, *containers)]
    names = [sysctl.get("name") for sysctl in contexts[0].get("sysctls") or ()]
    if not SAFE_SYSCTLS.issuperset(names):
        yield "sysctls", "which nodes allow its sysctls"
    profiles = (context.get(kind) or {} for context in contexts for kind in ("seccompProfile", "appArmorProfile"))
    if any(profile.get("type") == "Localhost" for profile in profiles):
        yield "localhostProfile", "which nodes have its localhostProfile"


def _container_reasons(template: PodTemplate, spec: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the unsimulated lifecycle hooks and restart rules of the containers."""
    containers = spec.get("containers") or ()
    hooks = [container.get("lifecycle") or {} for container in containers]
    if any(hook.get("postStart") for hook in hooks):
        yield "postStart", "duration of its postStart hooks; assumed to be 0"
    if any(
        hook.get("preStop") and not container.pre_stop_s
        for hook, container in zip(hooks, template.containers, strict=True)
    ):
        yield "preStop", "duration of its preStop hooks; assumed to be 0"
    if any(container.get("restartPolicyRules") for container in containers):
        yield "restartPolicyRules", RESTART_RULES


def notes_on_missing_runtime_classes(
    objects: Iterable[Mapping[str, Any]], context: AdmissionContext, live: Sequence[Mapping[str, Any]] = ()
) -> Iterator[Note]:
    """Yield a note for each workload or pod in *objects* whose RuntimeClass is not in *context*.

    The note leads the answer if there are *live* objects and none of them uses that class.
    """
    for obj in objects:
        name = _runtime_class(obj)
        if name and context.runtime_class(name) is None:
            subject = f"{obj['kind']} {object_namespace(obj)}/{obj['metadata'].get('name')}"
            reason = f"RuntimeClass {name} is not in the input; assumed to add no overhead or node selector"
            unseen = bool(live) and name not in map(_runtime_class, live)
            if unseen:  # plugin/pkg/admission/runtimeclass/admission.go
                reason += f'; if the cluster lacks it, pods are rejected: RuntimeClass "{name}" not found'
            yield Note(category=ASSUMED, subject=subject, reason=reason, first=unseen)


def _runtime_class(obj: Mapping[str, Any]) -> Any:
    """Return the ``runtimeClassName`` of a pod or of a workload's template, or None."""
    path = {"Pod": (), "CronJob": ("jobTemplate", "spec", "template", "spec")}.get(obj["kind"], ("template", "spec"))
    return field_at(obj, "spec", *path, "runtimeClassName")
