"""The kubelet's rules under node pressure: eviction thresholds, the node condition, image GC and eviction order.

They apply alike to memory, disk space and inodes. Sources: ``pkg/kubelet/eviction`` and ``pkg/kubelet/images``.
"""

import numpy as np
from numpy.typing import NDArray

CRITICAL_PRIORITY = 2_000_000_000  # system-cluster-critical and above; such pods are never evicted


def is_threshold_met(available: NDArray, minimum: NDArray, reclaim: NDArray, met: NDArray) -> NDArray:
    """Return a mask of the nodes whose hard eviction threshold is met. *met* is the previous result.

    The threshold is met below *minimum*, and stays met until the minimum *reclaim* is available too. For example, K3s
    needs 15% of a disk free once less than 5% was left.
    """
    return available < minimum + np.where(met, reclaim, 0.0)


def threshold(share: float, capacity: NDArray | float) -> NDArray:
    """Convert a threshold given as a *share* of *capacity* to whole units, rounding down as the kubelet does."""
    return np.floor(share * np.asarray(capacity, float))


def has_pressure_condition(starved_now: bool, last_starved_s: float, now: float, transition_s: float) -> bool:
    """Return True if the node reports pressure: while the threshold is met, and for *transition_s* afterwards."""
    return starved_now or now - last_starved_s < transition_s


def collected_bytes(
    used_bytes: NDArray, disk_bytes: NDArray, unused_image_bytes: NDArray, *, high_share: float, low_share: float
) -> NDArray:
    """Return the bytes that one image GC pass frees: none below *high_share*, else down to *low_share* if it can."""
    excess = np.where(used_bytes >= high_share * disk_bytes, used_bytes - low_share * disk_bytes, 0.0)
    return np.minimum(np.maximum(excess, 0.0), unused_image_bytes)


def eviction_order(
    usage: NDArray, request: NDArray, priority: NDArray, *, exempt: NDArray | None = None
) -> NDArray[np.intp]:
    """Return the indices of pods in the order in which the kubelet evicts them to reclaim a resource.

    Pods that exceed their request go first, then lower priority, then larger excess (``rankMemoryPressure``,
    ``rankDiskPressureFunc``). For a disk, *usage* covers writable layers, logs and emptyDirs. Critical pods and
    *exempt* (static) pods are left out.
    """
    over = usage - request
    order = np.lexsort((-over, priority, ~(over > 0)))
    evictable = priority[order] < CRITICAL_PRIORITY
    if exempt is not None:
        evictable &= ~exempt[order]
    return order[evictable]
