"""Recognise OpenShift's own components. Its cluster operators reconcile them, and many have no owner reference."""

from gxsim.model.k8s.cluster import Workload

# OpenShift reserves such namespaces for its components ("Working with projects" in its documentation).
OPENSHIFT_PREFIX = "openshift-"
# The cluster-wide singletons through which the Cluster Version Operator and the Cluster Network Operator own theirs.
PLATFORM_OWNERS = frozenset({("ClusterVersion", "version"), ("Network", "cluster")})


def is_openshift_operand(workload: Workload) -> bool:
    """Return True if a cluster operator reverts edits of *workload*. A manifest or a Helm release is the user's own."""
    is_users = not workload.uid or workload.labels.get("app.kubernetes.io/managed-by") == "Helm"
    return workload.namespace.startswith(OPENSHIFT_PREFIX) and not is_users


def is_owned_by_openshift(workload: Workload) -> bool:
    """Return True if *workload* is an operand that has no custom resource of its own, in which to configure it."""
    owner = workload.owner or workload.other_owner
    has_own_resource = (owner.kind, owner.name) not in PLATFORM_OWNERS if owner else workload.is_reconciled
    return is_openshift_operand(workload) and not has_own_resource
