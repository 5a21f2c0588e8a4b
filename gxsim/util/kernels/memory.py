"""The scores by which the Linux OOM killer picks a victim, and the adjustments that the kubelet sets.

Sources: ``pkg/kubelet/qos/policy.go`` in Kubernetes, and oom_badness in ``mm/oom_kill.c``.
"""

import numpy as np
from numpy.typing import NDArray

BEST_EFFORT, BURSTABLE, GUARANTEED = range(3)  # quality of service classes
ADJ_BEST_EFFORT, ADJ_GUARANTEED = 1000, -997
ADJ_BURSTABLE = (3, 999)  # lowest and highest of a Burstable container


def oom_score_adj(qos_class: NDArray, requested_bytes: NDArray, capacity_bytes: float) -> NDArray[np.int64]:
    """Return the oom_score_adj that the kubelet sets for each pod, given its QoS class and memory request."""
    burstable = 1000 - (1000 * np.asarray(requested_bytes, np.int64)) // int(capacity_bytes)
    adj = np.minimum(np.maximum(burstable, ADJ_BURSTABLE[0]), ADJ_BURSTABLE[1])
    return np.where(qos_class == BEST_EFFORT, ADJ_BEST_EFFORT, np.where(qos_class == GUARANTEED, ADJ_GUARANTEED, adj))


def badness(usage_bytes: NDArray, adj: NDArray, capacity_bytes: float) -> NDArray[np.float64]:
    """Return the OOM score of each process: its usage plus *adj* thousandths of total memory.

    The highest is killed. An *adj* of -1000 exempts a process, and gives -inf.
    """
    points = usage_bytes + np.asarray(adj) * (capacity_bytes / 1000.0)
    return np.where(np.asarray(adj) <= -1000, -np.inf, points)
