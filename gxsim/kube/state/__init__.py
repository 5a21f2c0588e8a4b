"""The mutable state of a simulated cluster, and its history.

Start with ``cluster_state``, which holds nodes and pods as numpy columns, and ``columns``, which declares them. Pods,
nodes, owners and templates are identified by their row index, or "row". ``records`` stores everything else that
components remember, and ``timeline`` records how the state changed during a run.

This package decides:

- Which Services select a pod? ``ServiceLookup`` in ``label_index``.
- Which owners have this parent, kind or key? ``OwnerIndex`` in ``ownership``.
- How much memory do a node's pods use, and when? ``PodUsage`` in ``usage``.
"""

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import (
    CONDITIONS,
    CPU,
    ENDPOINT_NOT_READY,
    ENDPOINT_READY,
    ENDPOINT_SERVING,
    ENDPOINT_TERMINATING,
    ENDPOINTS,
    MEMORY,
    NO_ENDPOINT,
    NO_OWNER,
    NOT_READY,
    ORIGIN_PLACEMENT,
    ORIGIN_SCHEDULER,
    ORIGIN_SNAPSHOT,
    PENDING,
    PHASE_FAILED,
    PHASE_PENDING,
    PHASE_RUNNING,
    PHASE_SUCCEEDED,
    PHASES,
    PODS,
    READY,
    RESOURCES,
    STORAGE,
    UNKNOWN,
    Event,
    Owner,
)
from gxsim.kube.state.ownership import (
    owner_name,
    pod_top_owner,
    pod_top_owners,
    pod_workload_key,
    pod_workload_kind,
    top_owner,
)

__all__ = [
    "CONDITIONS",
    "CPU",
    "ENDPOINTS",
    "ENDPOINT_NOT_READY",
    "ENDPOINT_READY",
    "ENDPOINT_SERVING",
    "ENDPOINT_TERMINATING",
    "MEMORY",
    "NOT_READY",
    "NO_ENDPOINT",
    "NO_OWNER",
    "ORIGIN_PLACEMENT",
    "ORIGIN_SCHEDULER",
    "ORIGIN_SNAPSHOT",
    "PENDING",
    "PHASES",
    "PHASE_FAILED",
    "PHASE_PENDING",
    "PHASE_RUNNING",
    "PHASE_SUCCEEDED",
    "PODS",
    "READY",
    "RESOURCES",
    "STORAGE",
    "UNKNOWN",
    "ClusterState",
    "Event",
    "Owner",
    "owner_name",
    "pod_top_owner",
    "pod_top_owners",
    "pod_workload_key",
    "pod_workload_kind",
    "top_owner",
]
