"""Find when a datastore with a full disk rejects writes but still serves reads, and query such time windows."""

from collections.abc import Mapping

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import identify_datastore
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.timeline import Timeline
from gxsim.traffic.topology.endpoints import ReplicaLifetimes
from gxsim.util.kernels.uptime import ALWAYS, Windows, windows_from_steps


def replica_writable_windows(timeline: Timeline, replicas: ReplicaLifetimes) -> Mapping[int, Windows]:
    """Return when each pod accepts writes, by index into *replicas*. Pods that always accept them are omitted.

    A datastore that exits on its first failed write is not running at such times (``kubelet.full_disk``).
    """
    state = timeline.state
    by_replica: dict[int, Windows] = {}
    for replica, (pod, node) in enumerate(zip(replicas.pod.tolist(), replicas.node.tolist(), strict=True)):
        if pod == OUTSIDE or identify_datastore(state.template_of(pod)).at_full != "refuses":
            continue
        windows = writable_windows(timeline, timeline.node_names[node])
        if not bool(np.isinf(windows).all()):
            by_replica[replica] = windows
    return by_replica


def is_outside_windows(windows_by_key: Mapping[int, Windows], key: NDArray, at_s: NDArray) -> NDArray[np.bool_]:
    """Return a mask of the calls whose time *at_s* lies outside the time windows of their *key*.

    A key is a pod or node index. One that is not in *windows_by_key* is never outside.
    """
    is_outside = np.zeros(len(key), bool)
    for windowed_key, windows in windows_by_key.items():
        visits = np.flatnonzero(key == windowed_key)
        position = np.searchsorted(windows[:, 0], at_s[visits], side="right") - 1
        is_outside[visits] = (position < 0) | (at_s[visits] >= np.append(windows[:, 1], -np.inf)[position])
    return is_outside


def window_edges_s(windows_by_key: Mapping[int, Windows]) -> NDArray:
    """Return the sorted, finite start and end times of all windows in *windows_by_key*."""
    edges = np.concatenate([np.empty(0), *(windows.ravel() for windows in windows_by_key.values())])
    return np.unique(edges[np.isfinite(edges)])


def writable_windows(timeline: Timeline, node: str) -> Windows:
    """Return the time windows in which the disk and local volumes of *node* were writable."""
    times_s, values = timeline.levels("writable", node)
    if len(times_s) == 0:
        return ALWAYS
    return windows_from_steps(np.append(0.0, times_s), np.append(1.0, values) > 0)
