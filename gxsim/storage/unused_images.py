"""What the kubelet's image garbage collection may remove from each disk, and when it begins to."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.storage import HostGrowth
from gxsim.state import ClusterState


@dataclass(frozen=True, slots=True, kw_only=True)
class UnusedImages:
    """Of the images that a disk holds at the start, *bytes*, which are a *share* of them, are unused.

    The kubelet removes them while more than the share *limit* of the disk is used. What grows is taken to stay.
    """

    bytes: float
    share: float
    limit: float

    def left(self, levels_bytes: NDArray, size_bytes: float) -> NDArray:
        """What is on the disk where *levels_bytes* would be without the kubelet."""
        return np.asarray(levels_bytes - np.clip(levels_bytes - self.limit * size_bytes, 0.0, self.bytes))

    def removed_bytes(self, share: float) -> float:
        """What is removed before the disk gets fuller than *share*."""
        return self.bytes if share > self.limit else 0.0


def image_bytes(state: ClusterState, entries: Sequence[HostGrowth]) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """(nodes,) the unused bytes by the middle of each range, and all bytes of the entries that have any."""
    unused, held = np.zeros((2, len(state.nodes)))
    for entry in (entry for entry in entries if entry.unused_share[1]):
        amounts = np.array([entry.node_selector.items() <= node.labels.items() for node in state.nodes], float)
        amounts *= sum(entry.level_bytes) / 2
        unused += amounts * sum(entry.unused_share) / 2
        held += amounts
    return unused, held
