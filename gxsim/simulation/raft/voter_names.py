"""Map member pods to stable voter names, for workloads that give each new pod a new name."""

import math

import numpy as np
from msgspec import Struct

from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.kube.state.ownership import pod_top_owners


class EndedMembers(Struct):
    """State record of when each member pod finished or started terminating, by pod row."""

    since_s: dict[int, float] = {}


def voter_name_for_pod(state: ClusterState, pod: int) -> str:
    """Return the voter name of *pod*: its own name, or that of the original pod that it replaces."""
    root = pod_top_owner(state, pod)
    if root == NO_OWNER or (owner := state.owners[root]).kind not in ("Deployment", "ReplicaSet", "DaemonSet"):
        return state.pod_names[pod]
    pods = np.flatnonzero(pod_top_owners(state)[: pod + 1] == root).tolist()
    replicas = 0 if owner.kind == "DaemonSet" else owner.workload.replicas
    return state.pod_names[pods[0] if replicas == 1 else _find_original_pod(state, pods, replicas)]


def _find_original_pod(state: ClusterState, pods: list[int], replicas: int) -> int:
    """Return the first pod in the chain of replacements that ends with the last of *pods*, all from one workload.

    A new pod replaces one that has ended, preferably on its own node. A surge pod beyond *replicas* replaces the old
    pod that ends next. Any other pod is an additional member, and is its own original.
    """
    is_active, since_s = state.pod_active, state.records.read(EndedMembers).since_s
    ends_s = {pod: math.inf if is_active[pod] else since_s.get(pod, 0.0) for pod in pods}
    originals = dict[int, int]()  # by the pod that holds the slot now
    for pod in pods:
        free = [holder for holder in originals if ends_s[holder] <= max(0.0, state.pod_created_s[pod])]
        on_its_node = [holder for holder in free if state.pod_node[holder] == state.pod_node[pod]]
        old = [
            holder
            for holder in originals
            if state.pod_owner[holder] != state.pod_owner[pod] and len(originals) >= replicas
        ]
        predecessor = min(on_its_node or free or old, key=ends_s.__getitem__, default=pod)
        originals[pod] = originals.pop(predecessor, pod)
    return originals[pods[-1]]
