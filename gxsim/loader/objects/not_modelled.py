"""Report the fields of supported kinds that gxsim does not simulate.

Pod spec fields are in ``unmodelled_pod_fields``.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.model.base.notes import ABOUT_SERVICES
from gxsim.model.k8s.cluster import Unmodelled
from gxsim.model.k8s.job import JOB_GANG_FIELD
from gxsim.model.k8s.network_policy import CNI_TIER, NetworkPolicy
from gxsim.util.nested_fields import field_at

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
