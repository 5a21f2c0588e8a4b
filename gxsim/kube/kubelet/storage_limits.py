"""Evict pods that exceed their own ephemeral storage limit, regardless of the free space on the node.

Source: localStorageEviction in pkg/kubelet/eviction/eviction_manager.go.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from gxsim.kube.controllers.common.informer import TOLERANCE_S, next_tick_s
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.kubelet.disks import Disks, disk_empty_dirs
from gxsim.kube.state import PHASE_FAILED, PHASE_RUNNING, ClusterState, Event
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels.pressure import CRITICAL_PRIORITY
from gxsim.util.units import parse_whole_quantity

STORAGE = "ephemeral-storage"


class StorageLimit(NamedTuple):
    """A pod's effective ephemeral storage limit, with the kubelet's message and signal for exceeding it."""

    max_bytes: float
    message: str
    signal: str


def ephemeral_storage_limit(template: PodTemplate) -> StorageLimit:
    """Return the ephemeral storage limit that a pod of *template* reaches first.

    A pod is assumed to write to its emptyDir, or to the largest one if it has several.
    """
    total = template.limits.get(STORAGE) or math.inf
    message = f"Pod ephemeral local storage usage exceeds the total limit of containers {total}. "
    sizes = [(_size_bytes(volume), volume["name"]) for volume in disk_empty_dirs(template)]
    size, name = max(sizes, default=(math.inf, ""))
    if size < total:
        return StorageLimit(
            size, f'Usage of EmptyDir volume "{name}" exceeds the limit "{size:.0f}". ', "emptydirfs.limit"
        )
    return StorageLimit(total, message, "ephemeralpodfs.limit")


def _size_bytes(volume: Mapping[str, Any]) -> float:
    """Return the sizeLimit of an emptyDir, or inf if it is unset or 0."""
    return float(parse_whole_quantity((volume["emptyDir"] or {}).get("sizeLimit") or 0)) or math.inf


class StorageLimits:
    """Enforces per-pod ephemeral storage limits on the pods that a fault makes write."""

    def __init__(self, disks: Disks, parameters: Parameters, *, leases: Leases, phases: SyncOffsets):
        self.disks, self.parameters, self.leases, self.eviction_s = disks, parameters, leases, phases.eviction_s

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Evict the pods that a due check finds over their storage limit, and return True if there were any."""
        self.disks.sync(state, now)
        over_limit = [
            pod for pod in self._evictable_writers(state) if self._next_check_s(state, pod, now) <= now + TOLERANCE_S
        ]
        over_limit = [pod for pod in over_limit if self._exceeds_s(state, pod, now) <= now]
        for pod in over_limit:
            message = ephemeral_storage_limit(state.template_of(pod)).message
            state.emit(Event(now, "Pod", state.pod_key(pod), "Evicted", message, resource=STORAGE))
            state.finish(pod, PHASE_FAILED)
        if over_limit:
            self.disks.sync(state, now)
        return bool(over_limit)

    def due(self, state: ClusterState, now: float) -> float:
        """Return the first eviction check after *now* that finds a pod over its limit."""
        after_s = now + 2 * TOLERANCE_S
        exceeds = ((pod, self._exceeds_s(state, pod, now)) for pod in self._evictable_writers(state))
        return min(
            (self._next_check_s(state, pod, max(time_s, after_s)) for pod, time_s in exceeds if time_s < math.inf),
            default=math.inf,
        )

    def _evictable_writers(self, state: ClusterState) -> list[int]:
        """Return the writing pods that may be evicted (IsCriticalPod in pkg/kubelet/types/pod_update.go)."""
        return [
            pod
            for pod in self.disks.writers()
            if self.leases.online[state.pod_node[pod]]
            and state.pod_phase[pod] <= PHASE_RUNNING
            and not state.details.pod_static[pod]
            and state.template_of(pod).priority < CRITICAL_PRIORITY
        ]

    def _exceeds_s(self, state: ClusterState, pod: int, now: float) -> float:
        """Return when *pod* exceeds its ephemeral storage limit: *now* if it already does, inf if never."""
        limit = ephemeral_storage_limit(state.template_of(pod))
        return self.disks.exceeds_s(pod, limit.max_bytes, now)

    def _next_check_s(self, state: ClusterState, pod: int, time_s: float) -> float:
        """Return the first eviction check on the pod's node at or after *time_s*."""
        phase = self.eviction_s if isinstance(self.eviction_s, float) else self.eviction_s[state.pod_node[pod]]
        return float(next_tick_s(phase, self.parameters.eviction_period_s, time_s))
