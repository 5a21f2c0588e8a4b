"""Custom resources that neither run long-lived pods nor change the pods, nodes or traffic of workloads."""

from typing import NamedTuple

ALL_KINDS = ("*",)
# By API group. A Secret that one of them creates is judged as a Secret.
KINDS_WITHOUT_PODS: dict[str, tuple[str, ...]] = {
    # Monitoring
    "monitoring.coreos.com": (
        *("ServiceMonitor", "PodMonitor", "Probe", "ScrapeConfig", "PrometheusRule", "AlertmanagerConfig"),
    ),
    "monitoring.googleapis.com": ("PodMonitoring", "ClusterPodMonitoring", "Rules", "ClusterRules", "GlobalRules"),
    "operator.victoriametrics.com": (
        *("VMServiceScrape", "VMPodScrape", "VMNodeScrape", "VMStaticScrape", "VMScrapeConfig", "VMProbe", "VMRule"),
        "VMAlertmanagerConfig",
    ),
    "grafana.integreatly.org": (
        *("GrafanaDashboard", "GrafanaDatasource", "GrafanaFolder", "GrafanaAlertRuleGroup", "GrafanaContactPoint"),
        "GrafanaNotificationPolicy",
    ),
    "logging.banzaicloud.io": ("Flow", "ClusterFlow", "Output", "ClusterOutput"),
    # Secrets, certificates and DNS records
    "external-secrets.io": ALL_KINDS,
    "generators.external-secrets.io": ALL_KINDS,
    "bitnami.com": ("SealedSecret",),
    "k8s.bitwarden.com": ("BitwardenSecret",),
    "onepassword.com": ("OnePasswordItem",),
    "ricoberger.de": ("VaultSecret",),
    "secrets.hashicorp.com": ALL_KINDS,
    "cert-manager.io": ("Certificate", "Issuer", "ClusterIssuer"),
    "networking.gke.io": ("ManagedCertificate",),
    "externaldns.k8s.io": ("DNSEndpoint",),
    # GitOps. What a source delivers is judged through the releases that use it.
    "source.toolkit.fluxcd.io": ("GitRepository", "HelmRepository", "OCIRepository", "Bucket"),
    "image.toolkit.fluxcd.io": ALL_KINDS,
    "notification.toolkit.fluxcd.io": ALL_KINDS,
    "argoproj.io": ("AppProject",),
    # Backups
    "velero.io": ("Schedule", "Backup", "BackupStorageLocation", "VolumeSnapshotLocation"),
    "volsync.backube": ("ReplicationSource",),
    "k8up.io": ("Schedule", "Backup"),
    "postgresql.cnpg.io": ("ScheduledBackup", "Backup"),
    "longhorn.io": ("RecurringJob",),
    "snapshot.storage.k8s.io": ("VolumeSnapshot", "VolumeSnapshotClass"),
    # Objects inside a running server
    "kafka.strimzi.io": ("KafkaTopic", "KafkaUser"),
}


def runs_no_pods(group: str, kind: str) -> bool:
    """Return True if objects of this API *group* and *kind* are known not to affect placement or resilience."""
    kinds = KINDS_WITHOUT_PODS.get(group, ())
    return kinds == ALL_KINDS or kind in kinds


class ReplicaSetting(NamedTuple):
    """The *field* that sets the pod count, the *replicas* that survive a node failure, and their *software*."""

    field: str
    replicas: int
    software: str = ""


# By kind. Other operators have kinds of the same name, so the software has to match too.
REPLICA_SETTINGS = {
    "Cluster": ReplicaSetting("spec.instances", 3, "PostgreSQL"),  # CloudNativePG
    "Prometheus": ReplicaSetting("spec.replicas", 2, "Prometheus"),
    "Alertmanager": ReplicaSetting("spec.replicas", 3, "Alertmanager"),
    "ScaledObject": ReplicaSetting("spec.minReplicaCount", 2),  # KEDA
}
