"""Recognise OpenShift's own components. Its cluster operators reconcile them, and many have no owner reference."""

import re

from gxsim.model.k8s.cluster import Workload

# OpenShift reserves such namespaces for its components ("Working with projects" in its documentation).
OPENSHIFT_PREFIX = "openshift-"
# The cluster-wide singletons through which the Cluster Version Operator and the Cluster Network Operator own theirs.
PLATFORM_OWNERS = frozenset({("ClusterVersion", "version"), ("Network", "cluster")})
# oc adm policy add-cluster-role-to-user names a binding after its role (openshift/oc pkg/cli/admin/policy).
ADMIN_BINDING_BY_OC = re.compile(r"cluster-admin(-\d+)?")


def is_openshift_operand(workload: Workload) -> bool:
    """Return True if a cluster operator reverts edits of *workload*. What a user writes or applies is the user's."""
    if not workload.namespace.startswith(OPENSHIFT_PREFIX):
        return False
    owner = workload.owner or workload.other_owner
    if owner and (owner.kind, owner.name) in PLATFORM_OWNERS:
        return True
    is_manifest = not (workload.uid or owner) and workload.ready_pods is None
    return not (is_manifest or workload.is_applied)


def is_openshift_component(namespace: str, workload: Workload | None) -> bool:
    """Like ``is_openshift_operand``, for pods in *namespace* whose *workload* may be unknown."""
    return is_openshift_operand(workload) if workload else namespace.startswith(OPENSHIFT_PREFIX)


def is_owned_by_openshift(workload: Workload) -> bool:
    """Return True if *workload* is an operand that has no custom resource of its own, in which to configure it."""
    owner = workload.owner or workload.other_owner
    has_own_resource = (owner.kind, owner.name) not in PLATFORM_OWNERS if owner else workload.is_reconciled
    return is_openshift_operand(workload) and not has_own_resource
