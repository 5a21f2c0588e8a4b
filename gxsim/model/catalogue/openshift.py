"""Recognise the workloads that OpenShift's cluster operators reconcile. Many of them have no owner reference."""

from gxsim.model.k8s.cluster import Workload

# The namespaces of the operands in "Cluster Operators reference" of the OpenShift documentation. The prefix alone does
# not tell: the documentation has users create Deployments of their own in openshift-logging, for example.
OPERAND_NAMESPACES = frozenset(
    {
        "openshift-apiserver",
        "openshift-authentication",
        "openshift-cloud-controller-manager",
        "openshift-cloud-credential-operator",
        "openshift-cluster-csi-drivers",
        "openshift-cluster-storage-operator",
        "openshift-console",
        "openshift-controller-manager",
        "openshift-image-registry",
        "openshift-ingress",
        "openshift-kube-storage-version-migrator",
        "openshift-machine-api",
        "openshift-machine-config-operator",
        "openshift-monitoring",
        "openshift-oauth-apiserver",
        "openshift-route-controller-manager",
        "openshift-service-ca",
        "openshift-user-workload-monitoring",
    }
)


def is_openshift_operand(workload: Workload) -> bool:
    """Return True if a cluster operator reverts edits of *workload*. Those operators install nothing with Helm."""
    is_from_chart = workload.labels.get("app.kubernetes.io/managed-by") == "Helm"
    return workload.namespace in OPERAND_NAMESPACES and not is_from_chart
