"""Validate a new object by dispatching to the rules for its kind."""

from collections.abc import Callable

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.field_errors import FieldError, FieldErrors, Object
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.pod_security import validate_pod_security_labels
from gxsim.kube.apiserver.validation.batch import cron_job_violations, job_violations
from gxsim.kube.apiserver.validation.metadata import metadata_violations
from gxsim.kube.apiserver.validation.network import ingress_violations, network_policy_violations
from gxsim.kube.apiserver.validation.pods import pod_violations
from gxsim.kube.apiserver.validation.policy import (
    binding_violations,
    config_map_violations,
    limit_range_violations,
    priority_class_violations,
    quota_violations,
    role_violations,
    secret_violations,
)
from gxsim.kube.apiserver.validation.scaling import hpa_violations, pdb_violations
from gxsim.kube.apiserver.validation.services import service_configuration_violations, service_violations
from gxsim.kube.apiserver.validation.storage import claim_violations, storage_class_violations, volume_violations
from gxsim.kube.apiserver.validation.workloads import (
    daemon_set_violations,
    deployment_violations,
    replica_set_violations,
    stateful_set_violations,
)

_RULES: dict[str, Callable[[Object], FieldErrors]] = {
    "ClusterRole": role_violations,
    "ClusterRoleBinding": binding_violations,
    "ConfigMap": config_map_violations,
    "CronJob": cron_job_violations,
    "DaemonSet": daemon_set_violations,
    "Deployment": deployment_violations,
    "HorizontalPodAutoscaler": hpa_violations,
    "Ingress": ingress_violations,
    "Job": job_violations,
    "LimitRange": limit_range_violations,
    "Namespace": validate_pod_security_labels,
    "NetworkPolicy": network_policy_violations,
    "PersistentVolume": volume_violations,
    "PersistentVolumeClaim": claim_violations,
    "Pod": pod_violations,
    "PodDisruptionBudget": pdb_violations,
    "PriorityClass": priority_class_violations,
    "ReplicaSet": replica_set_violations,
    "ResourceQuota": quota_violations,
    "Role": role_violations,
    "RoleBinding": binding_violations,
    "Secret": secret_violations,
    "Service": service_violations,
    "StatefulSet": stateful_set_violations,
    "StorageClass": storage_class_violations,
}


def validate_object(obj: Object, context: AdmissionContext | None = None) -> list[FieldError]:
    """Return the validation errors of a decoded and defaulted object, or an empty list if it is valid.

    Unknown kinds are accepted. Rules that depend on API server flags are checked only if *context* is given.
    """
    kind = lookup_kind(obj)
    if kind is None:
        return []
    rules = _RULES.get(kind.name)
    problems = list(metadata_violations(obj))
    problems += rules(obj) if rules is not None else ()
    if kind.name == "Service" and context is not None:
        problems += service_configuration_violations(obj, context.ip_families, context.node_ports)
    return problems
