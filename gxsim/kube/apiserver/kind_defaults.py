"""Defaulting functions for every kind except Pod, as in ``pkg/apis/*/v1/defaults.go``.

They modify their argument, which is the private copy made by ``defaulting``.
"""

import uuid
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from gxsim.kube.apiserver.admission_context import Object, object_name, object_namespace
from gxsim.kube.apiserver.default_values import DEFAULTS, fill_defaults
from gxsim.kube.apiserver.limit_range import container_defaults
from gxsim.kube.apiserver.pod_defaults import (
    canonicalize_quantities,
    default_claim_spec,
    default_pod,
    default_pod_spec,
    set_if_zero,
)

_GENERATION = {"deprecated.daemonset.template.generation": "1"}
JOB_LABELS = ("batch.kubernetes.io/controller-uid", "batch.kubernetes.io/job-name", "controller-uid", "job-name")


def _default_deployment(obj: Object) -> None:
    spec = obj["spec"]
    _default_pod_template(spec)
    fill_defaults(spec, "DeploymentSpec")
    strategy = spec.setdefault("strategy", {})
    fill_defaults(strategy, "DeploymentStrategy")
    if strategy["type"] == "RollingUpdate":
        fill_defaults(strategy.setdefault("rollingUpdate", {}), "RollingUpdateDeployment")


def _default_stateful_set(obj: Object) -> None:
    spec = obj["spec"]
    _default_pod_template(spec)
    fill_defaults(spec, "StatefulSetSpec")
    strategy = spec.setdefault("updateStrategy", {})
    if not strategy.get("type"):  # An explicit type gets no rollingUpdate (SetDefaults_StatefulSet).
        set_if_zero(strategy, "rollingUpdate", {})
    fill_defaults(strategy, "StatefulSetUpdateStrategy")
    if strategy["type"] == "RollingUpdate" and strategy.get("rollingUpdate") is not None:
        fill_defaults(strategy["rollingUpdate"], "RollingUpdateStatefulSetStrategy")
    retention = spec.setdefault("persistentVolumeClaimRetentionPolicy", {})
    fill_defaults(retention, "StatefulSetPersistentVolumeClaimRetentionPolicy")
    for claim in spec.get("volumeClaimTemplates") or ():
        claim |= {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Pending"}}
        default_claim_spec(claim["spec"])


def _default_daemon_set(obj: Object) -> None:
    spec = obj["spec"]
    _default_pod_template(spec)
    strategy = spec.setdefault("updateStrategy", {})
    fill_defaults(strategy, "DaemonSetUpdateStrategy")
    if strategy["type"] == "RollingUpdate":
        fill_defaults(strategy.setdefault("rollingUpdate", {}), "RollingUpdateDaemonSet")
    fill_defaults(spec, "DaemonSetSpec")
    obj["metadata"]["annotations"] = _GENERATION | (obj["metadata"].get("annotations") or {})


def _default_replica_set(obj: Object) -> None:
    _default_pod_template(obj["spec"])
    fill_defaults(obj["spec"], "ReplicaSetSpec")


def _default_replication_controller(obj: Object) -> None:
    spec = obj["spec"]
    _default_pod_template(spec)
    fill_defaults(spec, "ReplicationControllerSpec")
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if labels:
        set_if_zero(spec, "selector", dict(labels))
        set_if_zero(obj["metadata"], "labels", dict(labels))


def _default_job(obj: Object) -> None:
    spec = obj["spec"]
    _default_pod_template(spec)
    spec |= with_job_defaults(spec)
    for rule in (spec.get("podFailurePolicy") or {}).get("rules") or ():
        for pattern in rule.get("onPodConditions") or ():
            fill_defaults(pattern, "PodFailurePolicyOnPodConditionsPattern")
    if not spec["manualSelector"]:
        _generate_job_selector(obj)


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


def _generate_job_selector(obj: Object) -> None:
    """Add the Job's name and UID to its pod labels, and select the pods by that UID.

    An object from a manifest has no UID yet, so a deterministic one is derived from its name.
    """
    name, metadata, template = object_name(obj), obj["metadata"], obj["spec"]["template"]
    labels = (template.get("metadata") or {}).get("labels") or {}
    derived = uuid.uuid5(uuid.NAMESPACE_URL, f"{object_namespace(obj)}/jobs/{name}")
    uid = metadata.get("uid") or labels.get(JOB_LABELS[0]) or str(derived)
    generated = dict(zip(JOB_LABELS, (uid, name, uid, name), strict=True))
    template["metadata"] = (template.get("metadata") or {}) | {"labels": labels | generated}
    # In Go, a Job without labels shares its template's map and therefore gets these labels too.
    if labels:
        set_if_zero(metadata, "labels", labels | generated)
    selector = obj["spec"].setdefault("selector", {})
    selector["matchLabels"] = (selector.get("matchLabels") or {}) | {JOB_LABELS[0]: uid}


def _default_cron_job(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "CronJobSpec")
    # The Job spec is defaulted when a Job is created, but its pod template is defaulted now.
    _default_pod_template(spec.setdefault("jobTemplate", {}).setdefault("spec", {}))


def _default_hpa(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "HorizontalPodAutoscalerSpec")
    if str(obj.get("apiVersion")).endswith("/v1"):
        if spec.get("targetCPUUtilizationPercentage") is None:
            spec["targetCPUUtilizationPercentage"] = 80
        return
    target = {"type": "Utilization", "averageUtilization": 80}
    set_if_zero(spec, "metrics", [{"type": "Resource", "resource": {"name": "cpu", "target": target}}])
    if spec.get("behavior") is not None:
        percent = {"type": "Percent", "value": 100, "periodSeconds": 15}
        up = spec["behavior"].setdefault("scaleUp", {})
        up.setdefault("stabilizationWindowSeconds", 0)
        fill_defaults(up, "HPAScalingRules")
        up.setdefault("policies", [{"type": "Pods", "value": 4, "periodSeconds": 15}, percent])
        down = spec["behavior"].setdefault("scaleDown", {})
        fill_defaults(down, "HPAScalingRules")
        down.setdefault("policies", [dict(percent)])


def _default_service(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "ServiceSpec")
    if spec["sessionAffinity"] == "ClientIP":
        fill_defaults(spec.setdefault("sessionAffinityConfig", {}).setdefault("clientIP", {}), "ClientIPConfig")
    for port in spec.get("ports") or ():
        fill_defaults(port, "ServicePort")
        set_if_zero(port, "targetPort", port.get("port"))
    if spec["type"] in ("NodePort", "LoadBalancer") or spec.get("externalIPs"):
        set_if_zero(spec, "externalTrafficPolicy", "Cluster")
    if spec["type"] != "ExternalName":
        set_if_zero(spec, "internalTrafficPolicy", "Cluster")
    if spec["type"] == "LoadBalancer":
        spec.setdefault("allocateLoadBalancerNodePorts", True)


def _default_pvc(obj: Object) -> None:
    default_claim_spec(obj["spec"])


def _default_pv(obj: Object) -> None:
    spec = obj["spec"]
    fill_defaults(spec, "PersistentVolumeSpec")
    canonicalize_quantities(spec, "capacity")
    if spec.get("hostPath"):
        fill_defaults(spec["hostPath"], "HostPathVolumeSource")


def _default_namespace(obj: Object) -> None:
    metadata = obj["metadata"]
    metadata["labels"] = (metadata.get("labels") or {}) | {"kubernetes.io/metadata.name": object_name(obj)}


def _default_network_policy(obj: Object) -> None:
    spec = obj["spec"]
    spec.setdefault("podSelector", {})
    if not spec.get("policyTypes"):
        spec["policyTypes"] = ["Ingress", "Egress"] if spec.get("egress") else ["Ingress"]
    for rule in (*(spec.get("ingress") or ()), *(spec.get("egress") or ())):
        for port in rule.get("ports") or ():
            fill_defaults(port, "NetworkPolicyPort")


def _default_limit_range(obj: Object) -> None:
    for limit in obj["spec"].get("limits") or ():
        for field in ("max", "min", "default", "defaultRequest", "maxLimitRequestRatio"):
            canonicalize_quantities(limit, field)
        if limit.get("type") != "Container":
            continue
        offered = container_defaults(limit)
        if offered["limits"]:
            limit["default"] = offered["limits"]
        if offered["requests"]:
            limit["defaultRequest"] = offered["requests"]


def _default_resource_quota(obj: Object) -> None:
    canonicalize_quantities(obj["spec"], "hard")


def _default_node(obj: Object) -> None:
    status = obj.setdefault("status", {})
    if status.get("capacity") and not status.get("allocatable"):
        status["allocatable"] = dict(status["capacity"])
    canonicalize_quantities(status, "capacity")
    canonicalize_quantities(status, "allocatable")


def _default_role_binding(obj: Object) -> None:
    if obj.get("roleRef"):
        fill_defaults(obj["roleRef"], "RoleRef")
    for subject in obj.get("subjects") or ():
        if subject.get("kind") in ("User", "Group"):
            set_if_zero(subject, "apiGroup", DEFAULTS["RoleRef"]["apiGroup"])


def _default_pod_template(spec: Object) -> None:
    default_pod_spec(spec.setdefault("template", {}).setdefault("spec", {}))


KIND_DEFAULTS: dict[str, Callable[[Object], None]] = {
    "ClusterRoleBinding": _default_role_binding,
    "CronJob": _default_cron_job,
    "DaemonSet": _default_daemon_set,
    "Deployment": _default_deployment,
    "HorizontalPodAutoscaler": _default_hpa,
    "Job": _default_job,
    "LimitRange": _default_limit_range,
    "Namespace": _default_namespace,
    "NetworkPolicy": _default_network_policy,
    "Node": _default_node,
    "PersistentVolume": _default_pv,
    "PersistentVolumeClaim": _default_pvc,
    "Pod": default_pod,
    "PriorityClass": partial(fill_defaults, struct="PriorityClass"),
    "ReplicaSet": _default_replica_set,
    "ReplicationController": _default_replication_controller,
    "ResourceQuota": _default_resource_quota,
    "RoleBinding": _default_role_binding,
    "Secret": partial(fill_defaults, struct="Secret"),
    "Service": _default_service,
    "StatefulSet": _default_stateful_set,
    "StorageClass": partial(fill_defaults, struct="StorageClass"),
}
