"""Closed-form rules for control-plane failures: which side of a partition survives, and how long recovery takes.

Recovery outlasts the outage itself because of process exits, back-offs and unexpired leases.
"""

import math
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.control_plane import NetworkPartition
from gxsim.model.k8s.control_plane import ControlPlane

# The API server reconnects to etcd with DefaultConfig of grpc-go backoff/backoff.go.
GRPC_BACKOFF_S, GRPC_BACKOFF_FACTOR, GRPC_BACKOFF_CAP_S = 1.0, 1.6, 120.0
# It has one connection per resource, each with a jitter of 20%. With Kubernetes 1.34, the last was 7 to 10% late.
SLOWEST_CONNECTION_FACTOR = 1.1


def resolve_partitions(
    cuts: Sequence[NetworkPartition], members: Sequence[int], up: NDArray[np.bool_], outside: int = 0
) -> tuple[frozenset[int], bool]:
    """Return the node rows that *cuts* separate from the control plane, and whether etcd still has a leader.

    A leader is one of the *members* (node rows) that is *up* and directly reaches a majority. Every node reaches the
    *outside* members. Among several candidates, the one that reaches the most nodes wins. Without a leader, the first
    side of each cut is cut off. Without members on the nodes, the same holds, but only for cuts that divide all nodes.
    """
    first = frozenset(node for side, _ in cuts for node in side)
    if not members or not cuts:
        return frozenset(node for side, other in cuts if len(side | other) == len(up) for node in side), True
    reach = np.ones((len(up), len(up)), bool)
    for side, other in cuts:
        reach[np.ix_(sorted(side), sorted(other))] = reach[np.ix_(sorted(other), sorted(side))] = False
    quorum = (len(members) + outside) // 2 + 1 - outside
    leaders = [m for m in members if up[m] and np.count_nonzero(reach[m, members] & up[members]) >= quorum]
    if not leaders:
        return first, False
    leader = max(leaders, key=lambda m: (int(np.count_nonzero(reach[m])), -m))
    return frozenset(np.flatnonzero(~reach[leader]).tolist()), True


def leader_exit_time_s(control_plane: ControlPlane, lost_s: float) -> float:
    """Return when a leader that has failed to renew since *lost_s* exits. Its last attempt adds one retry period."""
    return lost_s + control_plane.renew_deadline_s + control_plane.retry_period_s


def lease_acquired_time_s(control_plane: ControlPlane, connected_s: float) -> float:
    """Return when a process that reaches the API at *connected_s* becomes leader, after waiting out the old lease."""
    return connected_s + control_plane.lease_duration_s + control_plane.retry_period_s


def etcd_reached_time_s(control_plane: ControlPlane, lost_s: float, back_s: float) -> float:
    """Return when a leader that lost etcd at *lost_s* reaches it again, given that etcd is back at *back_s*.

    After each restart, its first request hangs until it times out or the API server has reconnected to etcd. If etcd is
    still down, the process exits and is restarted again.
    """
    tries_s = leader_exit_time_s(control_plane, lost_s) + control_plane.supervisor_restart_s
    while tries_s < back_s:
        answered_s = tries_s + control_plane.request_timeout_s
        if answered_s >= back_s:
            return min(answered_s, _etcd_reconnected_time_s(lost_s, back_s))
        tries_s = answered_s + control_plane.supervisor_restart_s
    return tries_s


def _etcd_reconnected_time_s(lost_s: float, back_s: float) -> float:
    """Return when an API server that lost its connections to etcd at *lost_s* has restored all of them."""
    pause_s, tries_s = GRPC_BACKOFF_S, lost_s
    while tries_s < back_s:
        tries_s += pause_s * SLOWEST_CONNECTION_FACTOR
        pause_s = min(GRPC_BACKOFF_FACTOR * pause_s, GRPC_BACKOFF_CAP_S)
    return tries_s


def informer_relist_time_s(
    control_plane: ControlPlane, lost_s: float, back_s: float, jitter: float, *, starting_s: float = math.inf
) -> float:
    """Return when an informer that lost its watch at *lost_s* has relisted: one back-off after its first response.

    A new API server answers the first attempt with "too old resource version" (getAllEventsSinceLocked in apiserver
    pkg/storage/cacher/watch_cache.go). The list follows with the same back-off (watch and RunWithContext in client-go
    tools/cache/reflector.go). An attempt made from *starting_s* on waits for its response until *back_s*. Pauses double
    up to their cap, and each is extended by the fraction *jitter*.
    """
    pause_s, tries_s = control_plane.watch_backoff_s, lost_s
    while tries_s < min(starting_s, back_s):
        tries_s += pause_s * (1 + jitter)
        pause_s = min(2 * pause_s, control_plane.watch_backoff_cap_s)
    return max(tries_s, back_s) + pause_s * (1 + jitter)
