"""What ClusterOperators, APIServices and workloads report about themselves, where pods alone do not show it."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

from gxsim.model.k8s.names import NamespacedName

CLUSTER_OPERATOR, API_SERVICE = "ClusterOperator", "APIService"
CLUSTER_OPERATOR_RESOURCE = f"{CLUSTER_OPERATOR}.config.openshift.io"
API_SERVICE_RESOURCE = f"{API_SERVICE}.apiregistration.k8s.io"
# Custom resources with the replicas, pod template and conditions of a Deployment.
DEPLOYMENT_LIKE_RESOURCES = ("DeploymentConfig.apps.openshift.io", "Rollout.argoproj.io")
# Without these ClusterOperators' components, no pod is replaced, or no request arrives.
FOUNDATION_OPERATORS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "dns", "ingress")


class Trouble(Enum):
    """What a condition means, worst first. The value completes "it is"."""

    DOWN = "down"
    DEGRADED = "degraded"
    STALLED = "stalled"


# The trouble by (type, status) of a condition. "Available=False means at least part of the component is
# non-functional", and Degraded is only set if it persists (config/v1/types_cluster_operator.go in openshift/api).
_UNAVAILABLE = {("Available", "False"): Trouble.DOWN}
_OF_WORKLOADS = _UNAVAILABLE | {("Progressing", "False"): Trouble.STALLED, ("ReplicaFailure", "True"): Trouble.STALLED}
TROUBLES: Mapping[str, Mapping[tuple[str, str], Trouble]] = {
    CLUSTER_OPERATOR_RESOURCE: _UNAVAILABLE | {("Degraded", "True"): Trouble.DEGRADED},
    API_SERVICE_RESOURCE: _UNAVAILABLE,
    **dict.fromkeys(("Deployment.apps", "Deployment.extensions", *DEPLOYMENT_LIKE_RESOURCES), _OF_WORKLOADS),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusReport(NamespacedName):
    """The worst *trouble* in the status of one object, with the *condition* that shows it, such as ``Available=False``.

    *service* is the key of the Service behind an APIService, and *pod_labels* are those of a workload's template.
    """

    kind: str
    namespace: str
    name: str
    trouble: Trouble
    condition: str
    reason: str = ""
    message: str = ""
    since_unix_s: float | None = None
    service: str = ""
    pod_labels: Mapping[str, str] = field(default_factory=dict, hash=False)

    @property
    def full_key(self) -> tuple[str, str, str]:
        return self.kind, self.namespace, self.name

    @property
    def title(self) -> str:
        return f"{self.kind} {self.key}"

    @property
    def is_of_workload(self) -> bool:
        return self.kind not in (CLUSTER_OPERATOR, API_SERVICE)

    @property
    def is_foundation_down(self) -> bool:
        """True if a part of the platform is down that every workload relies on."""
        return self.kind == CLUSTER_OPERATOR and self.name in FOUNDATION_OPERATORS and self.trouble is Trouble.DOWN
