"""Tell the Services of operators from those that applications call, so that no fix points a client at an operator."""

import re

from gxsim.model.catalogue.openshift import OPENSHIFT_PREFIX, is_openshift_operand
from gxsim.model.k8s.cluster import Cluster

# Kubebuilder and the Operator SDK name the Deployment of an operator PROJECT-controller-manager.
OPERATOR_NAME = re.compile(r"(?<![a-z])(operator|controller-manager)(?![a-z])")


def is_operator_service(cluster: Cluster, key: str) -> bool:
    """Return True if the Service *key* leads to an operator, or to a component that OpenShift's operators run."""
    namespace, _, name = key.partition("/")
    if OPERATOR_NAME.search(name):
        return True
    services = [service for service in cluster.services if service.key == key]
    workloads = (workload for workload in cluster.workloads if workload.kind != "ReplicaSet")
    backends = [workload for workload in workloads if any(service.selects(workload.template) for service in services)]
    if not backends:
        return namespace.startswith(OPENSHIFT_PREFIX)
    return all(
        workload.template.operator_of or OPERATOR_NAME.search(workload.name) or is_openshift_operand(workload)
        for workload in backends
    )
