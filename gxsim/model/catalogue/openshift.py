"""Recognise OpenShift's own components. Its cluster operators reconcile them, and many have no owner reference."""

from gxsim.model.k8s.cluster import Workload

# OpenShift reserves such namespaces for its components ("Working with projects" in its documentation).
OPENSHIFT_PREFIX = "openshift-"


def is_openshift_operand(workload: Workload) -> bool:
    """Return True if a cluster operator reverts edits of *workload*. A manifest or a Helm release is the user's own."""
    is_users = not workload.uid or workload.labels.get("app.kubernetes.io/managed-by") == "Helm"
    return workload.namespace.startswith(OPENSHIFT_PREFIX) and not is_users
