"""Defaulting functions for every kind except Pod, as in ``pkg/apis/*/v1/defaults.go``.

They modify their argument, which is the private copy made by ``defaulting``.
"""

import uuid
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.kube.apiserver.default_values import DEFAULTS, fill_defaults
from gxsim.kube.apiserver.limit_range import container_defaults
from gxsim.kube.apiserver.pod_defaults import canonical, default_claim_spec, default_pod, default_pod_spec, fill

Object = dict[str, Any]


_GENERATION = {"deprecated.daemonset.template.generation": "1"}
JOB_LABELS = ("batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name")


def _deployment(obj: Object) -> None:
    spec = obj["spec"]
    _template(spec)
    fill_defaults(spec, "DeploymentSpec")
    strategy = spec.setdefault("strategy", {})
    fill_defaults(strategy, "DeploymentStrategy")
    if strategy["type"] == "RollingUpdate":
        fill_defaults(strategy.setdefault("rollingUpdate", {}), "RollingUpdateDeployment")


def _stateful_set(obj: Object) -> None:
    spec = obj["spec"]
    _template(spec)
    fill_defaults(spec, "StatefulSetSpec")
    strategy = spec.setdefault("updateStrategy", {})
    if not strategy.get("type"):  # An explicit type gets no rollingUpdate (SetDefaults_StatefulSet).
        fill(strategy, "rollingUpdate", {})
    fill_defaults(strategy, "StatefulSetUpdateStrategy")
    if strategy["type"] == "RollingUpdate" and strategy.get("rollingUpdate") is not None:
        fill_defaults(strategy["rollingUpdate"], "RollingUpdateStatefulSetStrategy")
    retention = spec.setdefault("persistentVolumeClaimRetentionPolicy", {})
    fill_defaults(retention, "StatefulSetPersistentVolumeClaimRetentionPolicy")
    for claim in spec.get("volumeClaimTemplates") or ():
        claim |= {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Pending"}}
        default_claim_spec(claim["spec"])


def _daemon_set(obj: Object) -> None:
    spec = obj["spec"]
    _template(spec)
    strategy = spec.setdefault("updateStrategy", {})
    fill_defaults(strategy, "DaemonSetUpdateStrategy")
    if strategy["type"] == "RollingUpdate":
        fill_defaults(strategy.setdefault("rollingUpdate", {}), "RollingUpdateDaemonSet")
    fill_defaults(spec, "DaemonSetSpec")
    obj["metadata"]["annotations"] = _GENERATION | (obj["metadata"].get("annotations") or {})


def _replica_set(obj: Object) -> None:
    _template(obj["spec"])
    fill_defaults(obj["spec"], "ReplicaSetSpec")


def _replication_controller(obj: Object) -> None:
    spec = obj["spec"]
    _template(spec)
    fill_defaults(spec, "ReplicationControllerSpec")
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if labels:
        fill(spec, "selector", dict(labels))
        fill(obj["metadata"], "labels", dict(labels))


def _job(obj: Object) -> None:
    spec = obj["spec"]
    _template(spec)
    spec |= with_job_defaults(spec)
    for rule in (spec.get("podFailurePolicy") or {}).get("rules") or ():
        for pattern in rule.get("onPodConditions") or ():
            fill_defaults(pattern, "PodFailurePolicyOnPodConditionsPattern")
    if not spec["manualSelector"]:
        _job_selector(obj)


def with_job_defaults(job_spec: Mapping[str, Any]) -> Object:
    """Return a copy of *job_spec* with its top-level defaults, excluding the selector and nested fields."""
    spec = {field: value for field, value in job_spec.items() if value is not None}
    if spec.get("completions") is None and spec.get("parallelism") is None:
        spec["completions"] = 1
    if spec.get("backoffLimitPerIndex") is not None:
        spec.setdefault("backoffLimit", 2**31 - 1)
    if "podFailurePolicy" in spec:
        spec.setdefault("podReplacementPolicy", "Failed")
    fill_defaults(spec, "JobSpec")
    return spec


def _job_selector(obj: Object) -> None:
    """Add the Job's name and UID to its pod labels, and select the pods by that UID.

    An object from a manifest has no UID yet, so a deterministic one is derived from its name.
    """
    name, metadata, template = name_of(obj), obj["metadata"], obj["spec"]["template"]
    labels = (template.get("metadata") or {}).get("labels") or {}
    derived = uuid.uuid5(uuid.NAMESPACE_URL, f"{namespace_of(obj)}/jobs/{name}")
    uid = metadata.get("uid") or labels.get(JOB_LABELS[0]) or str(derived)
    generated = dict(zip(JOB_LABELS, (uid, name, uid, name), strict=True))
    template["metadata"] = (template.get("metadata") or {}) | {"labels": labels | generated}
    # In Go, a Job without labels shares its template's map and therefore gets these labels too.
    if labels:
        fill(metadata, "labels", labels | generated)
    selector = obj["spec"].setdefault("selector", {})
    selector["matchLabels"] = (selector.get("matchLabels") or {}) | {JOB_LABELS[0]: uid}


def _cron_job(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "CronJobSpec")
    # The Job spec is defaulted when a Job is created, but its pod template is defaulted now.
    _template(spec.setdefault("jobTemplate", {}).setdefault("spec", {}))


def _autoscaler(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "HorizontalPodAutoscalerSpec")
    if str(obj.get("apiVersion")).endswith("/v1"):
        if spec.get("targetCPUUtilizationPercentage") is None:
            spec["targetCPUUtilizationPercentage"] = 80
        return
    target = {"type": "Utilization", "averageUtilization": 80}
    fill(spec, "metrics", [{"type": "Resource", "resource": {"name": "cpu", "target": target}}])
    if spec.get("behavior") is not None:
        percent = {"type": "Percent", "value": 100, "periodSeconds": 15}
        up = spec["behavior"].setdefault("scaleUp", {})
        up.setdefault("stabilizationWindowSeconds", 0)
        fill_defaults(up, "HPAScalingRules")
        up.setdefault("policies", [{"type": "Pods", "value": 4, "periodSeconds": 15}, percent])
        down = spec["behavior"].setdefault("scaleDown", {})
        fill_defaults(down, "HPAScalingRules")
        down.setdefault("policies", [dict(percent)])


def _service(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "ServiceSpec")
    if spec["sessionAffinity"] == "ClientIP":
        fill_defaults(spec.setdefault("sessionAffinityConfig", {}).setdefault("clientIP", {}), "ClientIPConfig")
    for port in spec.get("ports") or ():
        fill_defaults(port, "ServicePort")
        fill(port, "targetPort", port.get("port"))
    if spec["type"] in ("NodePort", "LoadBalancer") or spec.get("externalIPs"):
        fill(spec, "externalTrafficPolicy", "Cluster")
    if spec["type"] != "ExternalName":
        fill(spec, "internalTrafficPolicy", "Cluster")
    if spec["type"] == "LoadBalancer":
        spec.setdefault("allocateLoadBalancerNodePorts", True)


def _claim(obj: Object) -> None:
    default_claim_spec(obj["spec"])


def _volume(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "PersistentVolumeSpec")
    canonical(spec, "capacity")
    if spec.get("hostPath"):
        fill_defaults(spec["hostPath"], "HostPathVolumeSource")


def _namespace(obj: Object) -> None:
    obj["metadata"]["labels"] = (obj["metadata"].get("labels") or {}) | {"kubernetes.io/metadata.name": name_of(obj)}


def _network_policy(obj: Object) -> None:
    spec = obj["spec"]
    spec.setdefault("podSelector", {})
    if not spec.get("policyTypes"):
        spec["policyTypes"] = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]
    for rule in (*(spec.get("ingress") or ()), *(spec.get("egress") or ())):
        for port in rule.get("ports") or ():
            fill_defaults(port, "NetworkPolicyPort")


def _limit_range(obj: Object) -> None:
    for limit in obj["spec"].get("limits") or ():
        for field in ("max", "min", "default", "defaultRequest", "maxLimitRequestRatio"):
            canonical(limit, field)
        if limit.get("type") != "Container":
            continue
        offered = container_defaults(limit)
        if offered["limits"]:
            limit["default"] = offered["limits"]
        if offered["requests"]:
            limit["defaultRequest"] = offered["requests"]


def _resource_quota(obj: Object) -> None:
    canonical(obj["spec"], "hard")


def _node(obj: Object) -> None:
    status = obj.setdefault("status", {})
    if status.get("capacity") and not status.get("allocatable"):
        status["allocatable"] = dict(status["capacity"])
    canonical(status, "capacity")
    canonical(status, "allocatable")


def _binding(obj: Object) -> None:
    if obj.get("roleRef"):
        fill_defaults(obj["roleRef"], "RoleRef")
    for subject in obj.get("subjects") or ():
        if subject.get("kind") in ("User", "Group"):
            fill(subject, "apiGroup", DEFAULTS["RoleRef"]["apiGroup"])


def _template(spec: Object) -> None:
    default_pod_spec(spec.setdefault("template", {}).setdefault("spec", {}))


KIND_DEFAULTS: dict[str, Callable[[Object], None]] = {
    "ClusterRoleBinding": _binding,
    "CronJob": _cron_job,
    "DaemonSet": _daemon_set,
    "Deployment": _deployment,
    "HorizontalPodAutoscaler": _autoscaler,
    "Job": _job,
    "LimitRange": _limit_range,
    "Namespace": _namespace,
    "NetworkPolicy": _network_policy,
    "Node": _node,
    "PersistentVolume": _volume,
    "PersistentVolumeClaim": _claim,
    "Pod": default_pod,
    "PriorityClass": partial(fill_defaults, struct="PriorityClass"),
    "ReplicaSet": _replica_set,
    "ReplicationController": _replication_controller,
    "ResourceQuota": _resource_quota,
    "RoleBinding": _binding,
    "Secret": partial(fill_defaults, struct="Secret"),
    "Service": _service,
    "StatefulSet": _stateful_set,
    "StorageClass": partial(fill_defaults, struct="StorageClass"),
}
