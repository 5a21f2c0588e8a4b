"""Reproduce scheduling failures that a snapshot shows but does not explain.

The capacity may be used by pods in namespaces that were not exported, or a custom scheduler may be in use. A node that
rejected a pod keeps rejecting all pods of the same owner.
"""

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.status import UNRESOLVABLE, Rejection
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.model.k8s.fit_error import Constraint

RejectionKey = tuple[int, int]  # (owner row, pod row for a bare pod or else -1)
OBSERVED_REJECTION = Rejection.of("RefusedBefore", UNRESOLVABLE, Constraint.REJECTED_IN_SNAPSHOT)


class ObservedRejections(Struct):
    """State record of each node's requested resources when it rejected a pod, by the pod's owner."""

    requested: dict[RejectionKey, dict[int, NDArray[np.int64]]] = {}


def record_observed_rejection(state: ClusterState, pod: int, nodes: NDArray[np.bool_]) -> None:
    """Make the nodes in the mask *nodes* reject *pod* and its siblings until enough capacity is freed."""
    requested = {node: state.requested[node].copy() for node in np.flatnonzero(nodes).tolist()}
    state.records.get_or_create(ObservedRejections).requested.setdefault(_key(state, pod), requested)


def nodes_still_rejecting(state: ClusterState, pod: int, record: ObservedRejections) -> list[int]:
    """Return the nodes that still reject *pod* because they have freed less than it requests."""
    requests = state.requests_of(pod)
    requested = record.requested.get(_key(state, pod), {})
    return [
        node
        for node, initial in requested.items()
        if np.any((initial - state.requested[node] < requests) & (requests > 0))
    ]


def _key(state: ClusterState, pod: int) -> RejectionKey:
    owner = int(state.pod_owner[pod])
    return owner, pod if owner == NO_OWNER else -1
