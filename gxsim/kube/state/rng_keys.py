"""Common random numbers for comparing inputs whose Deployments have different pod templates.

A pod's random draws are keyed by its ReplicaSet, whose name contains the template hash. Without these functions,
changing only an image would also change every random timing.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence

import numpy as np

from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.util.rng import part_key

NO_ORDINAL = -1  # Ordinal of ReplicaSet pods.


def get_draw_keys(state: ClusterState) -> dict[str, tuple[int, ...]]:
    """Return the random stream keys of each Deployment's ReplicaSet and pods, by ``namespace/name``."""
    return {
        name: (state.owner_draw_key[owner], *state.pod_draw_key[pods].tolist())
        for name, (owner, pods) in _replica_sets(state).items()
    }


def set_draw_keys(state: ClusterState, keys: Mapping[str, Sequence[int]]) -> None:
    """Make the Deployments in *state* use the random stream *keys* of another state. Call this before any draw."""
    if not keys:
        return
    for name, (owner, pods) in _replica_sets(state).items():
        if name in keys and keys[name][0] != state.owner_draw_key[owner]:
            owner_key, *pod_keys = keys[name]
            pod_keys += [part_key(owner_key, NO_ORDINAL, number) for number in range(len(pod_keys), len(pods))]
            state.owner_draw_key[owner] = owner_key
            state.pod_draw_key[pods] = np.array(pod_keys[: len(pods)], np.uint64)


def _replica_sets(state: ClusterState) -> dict[str, tuple[int, list[int]]]:
    """Return the ReplicaSet row and pod rows of each Deployment that is not in the middle of a rollout."""
    pods_by_workload = defaultdict[str, list[int]](list)
    for pod in np.flatnonzero(state.pod_active).tolist():
        if pod_workload_kind(state, pod) == "Deployment":
            pods_by_workload[pod_workload_key(state, pod)].append(pod)
    owners = {name: set(state.pod_owner[pods].tolist()) for name, pods in pods_by_workload.items()}
    return {name: (owners[name].pop(), pods) for name, pods in pods_by_workload.items() if len(owners[name]) == 1}
