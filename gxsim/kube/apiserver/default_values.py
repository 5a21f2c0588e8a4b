"""Constant field defaults by API struct, as in ``pkg/apis/*/v1/defaults.go``.

Defaults that depend on other fields are in ``pod_defaults`` and ``kind_defaults``.
"""

from typing import Any

from gxsim.kube.apiserver.schema import pointers

DEFAULT_NAMESPACE = "default"
DEFAULT_PROTOCOL = "TCP"
STORAGE_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
_FILE_MODE = 0o644

DEFAULTS: dict[str, dict[str, Any]] = {
    # core/v1: pods
    "PodSpec": {
        "restartPolicy": "Always",
        "dnsPolicy": "ClusterFirst",
        "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30,
    },
    "Container": {"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File"},
    "ContainerPort": {"protocol": DEFAULT_PROTOCOL},
    "Probe": {"timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3},
    "HTTPGetAction": {"path": "/", "scheme": "HTTP"},
    "GRPCAction": {"service": ""},
    "ObjectFieldSelector": {"apiVersion": "v1"},
    "SecretVolumeSource": {"defaultMode": _FILE_MODE},
    "ConfigMapVolumeSource": {"defaultMode": _FILE_MODE},
    "DownwardAPIVolumeSource": {"defaultMode": _FILE_MODE},
    "ProjectedVolumeSource": {"defaultMode": _FILE_MODE},
    "HostPathVolumeSource": {"type": ""},
    "ISCSIVolumeSource": {"iscsiInterface": "default"},
    "ServiceAccountTokenProjection": {"expirationSeconds": 3600},
    # apps/v1, batch/v1, autoscaling/v2
    "DeploymentSpec": {"replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600},
    "DeploymentStrategy": {"type": "RollingUpdate"},
    "RollingUpdateDeployment": {"maxUnavailable": "25%", "maxSurge": "25%"},
    "StatefulSetSpec": {
        "podManagementPolicy": "OrderedReady",
        "replicas": 1,
        "revisionHistoryLimit": 10,
        "serviceName": "",
    },
    "StatefulSetUpdateStrategy": {"type": "RollingUpdate"},
    "RollingUpdateStatefulSetStrategy": {"partition": 0},
    "StatefulSetPersistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain", "whenScaled": "Retain"},
    "DaemonSetSpec": {"revisionHistoryLimit": 10},
    "DaemonSetUpdateStrategy": {"type": "RollingUpdate"},
    "RollingUpdateDaemonSet": {"maxUnavailable": 1, "maxSurge": 0},
    "ReplicaSetSpec": {"replicas": 1},
    "ReplicationControllerSpec": {"replicas": 1},
    "JobSpec": {
        "parallelism": 1,
        "backoffLimit": 6,
        "completionMode": "NonIndexed",
        "suspend": False,
        "manualSelector": False,
        "podReplacementPolicy": "TerminatingOrFailed",
    },
    "PodFailurePolicyOnPodConditionsPattern": {"status": "True"},
    "CronJobSpec": {
        "concurrencyPolicy": "Allow",
        "suspend": False,
        "successfulJobsHistoryLimit": 3,
        "failedJobsHistoryLimit": 1,
    },
    "HorizontalPodAutoscalerSpec": {"minReplicas": 1},
    "HPAScalingRules": {"selectPolicy": "Max"},
    # Services, storage, classes, RBAC
    "ServiceSpec": {"sessionAffinity": "None", "type": "ClusterIP"},
    "ServicePort": {"protocol": DEFAULT_PROTOCOL},
    "ClientIPConfig": {"timeoutSeconds": 10_800},
    "NetworkPolicyPort": {"protocol": DEFAULT_PROTOCOL},
    "PersistentVolumeClaimSpec": {"volumeMode": "Filesystem"},
    "PersistentVolumeSpec": {"persistentVolumeReclaimPolicy": "Retain", "volumeMode": "Filesystem"},
    "StorageClass": {"reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"},
    "CSIDriverSpec": {"attachRequired": True},
    "PriorityClass": {"preemptionPolicy": "PreemptLowerPriority"},
    "Secret": {"type": "Opaque"},
    "RoleRef": {"apiGroup": "rbac.authorization.k8s.io"},
}


def fill_defaults(target: dict[str, Any], struct: str) -> None:
    """Set the missing fields of *target*, an instance of the API *struct*, to their defaults.

    A zero value such as "" or 0 counts as missing unless the field's Go type is a pointer.
    """
    for field, value in DEFAULTS[struct].items():
        present = target.get(field)
        if present is None or (not present and (struct, field) not in pointers()):
            target[field] = value
