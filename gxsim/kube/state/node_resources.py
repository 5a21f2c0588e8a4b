"""State records of disk usage and node pressure. Arrays have shape (nodes,) and are modified in place."""

import math
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.records import LogCursor
from gxsim.util.kernels.levels import Levels


@dataclass(slots=True)
class DiskWriter:
    """The data that one writer has on a disk: ``amount_bytes`` at the disk clock time ``clock_s``, plus a rate."""

    node: int
    amount_bytes: float
    rate_bytes: float
    clock_s: float
    max_bytes: float = math.inf

    def copy(self) -> DiskWriter:
        return DiskWriter(self.node, self.amount_bytes, self.rate_bytes, self.clock_s, self.max_bytes)


@dataclass(slots=True, kw_only=True)
class DiskUse:
    """The fill level of each disk, and each writer's contribution to it."""

    levels: Levels
    unused_image_bytes: NDArray[np.float64]
    inodes_used: NDArray[np.float64]  # Fraction of the inodes used by faults.
    pods: dict[int, DiskWriter] = field(default_factory=dict)  # Data outside PVCs, by pod.
    claim_rates: dict[int, float] = field(default_factory=dict)  # pod -> bytes per second written to its PVCs
    fills: dict[tuple[str, int, int], DiskWriter] = field(default_factory=dict)  # Keyed by (fault, node, pod or HOST).
    touched: LogCursor = field(default_factory=LogCursor)
    began: bool = False


@dataclass(slots=True, kw_only=True)
class FullDisks:
    """Which disks are writable and since when. ``exited`` holds the nodes whose control plane died of a full disk."""

    watched: bool  # True if disks are simulated.
    writable: NDArray[np.bool_]
    since_s: NDArray[np.float64]
    exited: set[int] = field(default_factory=set)


@dataclass(slots=True, kw_only=True)
class PressureState:
    """One pressure condition of every node, and the schedule of the kubelets' eviction managers."""

    starved: NDArray[np.bool_]  # A threshold was met at the last check.
    condition: NDArray[np.bool_]  # The condition according to the kubelet.
    reported: NDArray[np.bool_]  # The condition according to the API server.
    starved_s: NDArray[np.float64]  # When a threshold was last met.
    changed_s: NDArray[np.float64]  # When the kubelet's condition last changed.
    next_s: NDArray[np.float64]  # Earliest time of the next eviction check.
    next_gc_s: NDArray[np.float64]  # Earliest time of the next image garbage collection.
    pods: LogCursor = field(default_factory=LogCursor)
    # Pod that the kubelet will reject -> time of the rejection
    rejecting: dict[int, float] = field(default_factory=dict)

    @classmethod
    def none(cls, nodes: int) -> PressureState:
        """Create the state of *nodes* nodes that have never been under pressure."""
        starved, says, reported = np.zeros((3, nodes), bool)
        starved_s, said_s, next_s, next_gc_s = np.full((4, nodes), -math.inf)
        return cls(
            starved=starved,
            condition=says,
            reported=reported,
            starved_s=starved_s,
            changed_s=said_s,
            next_s=next_s,
            next_gc_s=next_gc_s,
        )
