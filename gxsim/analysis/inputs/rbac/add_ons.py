"""Decide which elevated privileges a cluster add-on needs to do its job."""

from gxsim.analysis.inputs.rbac.pod_groups import WorkloadPods
from gxsim.kube.decode.pods import MIRROR
from gxsim.model.catalogue.lookup import find_container_software, find_software
from gxsim.model.catalogue.software import OPERATOR_PRIVILEGES, Category

NEEDS_HOST_ACCESS = frozenset({Category.NETWORK, Category.LOAD_BALANCER, Category.STORAGE, Category.NODE_AGENT})
BORROWING_KINDS = ("Job", "CronJob", "Pod")
NEEDS_API_ACCESS = frozenset({Category.NETWORK, Category.STORAGE, Category.GITOPS})


def classify_add_on(group: WorkloadPods) -> Category | None:
    """Return the category of the pods if privileges are expected of it, or None.

    Jobs and bare pods often borrow an add-on's image for its CLI, and applications run log shippers as sidecars.
    Neither counts. Static pods are installed by whoever administers the node.
    """
    if MIRROR in group.template.annotations:
        return Category.NODE_AGENT
    kind = group.workload[0]
    if kind in BORROWING_KINDS:
        return None
    for index, container in enumerate(group.template.containers):
        software = find_container_software(container)
        if software is None:
            continue
        is_node_agent = software.category in NEEDS_HOST_ACCESS and kind == "DaemonSet" and index == 0
        if is_node_agent or software.category in NEEDS_API_ACCESS:
            return software.category
    return None


def find_needed_privileges(group: WorkloadPods) -> frozenset[str]:
    """Return the names of the risky RBAC permissions that the software of *group* needs for its job."""
    if group.workload[0] in BORROWING_KINDS:
        return frozenset()
    if group.template.operator_of:
        return frozenset(OPERATOR_PRIVILEGES)
    software = find_software(group.template)
    return frozenset(software.privileges if software else ())


def needs_host_access(group: WorkloadPods) -> bool:
    """Return True if the pods cannot work without host access. A DaemonSet exists to work on its nodes."""
    software = (find_container_software(container) for container in group.template.containers)
    return group.workload[0] == "DaemonSet" or any(entry and entry.category in NEEDS_HOST_ACCESS for entry in software)
