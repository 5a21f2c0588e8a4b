"""The unused images that the kubelet's image garbage collection can remove from each disk."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.model.spec.storage import HostGrowth


@dataclass(frozen=True, slots=True, kw_only=True)
class UnusedImages:
    """The unused images on a disk: *bytes* at the start, which is a *share* of all its images.

    The same share of later images is unused. The kubelet removes them while disk usage exceeds the fraction *limit*.
    """

    bytes: float
    share: float
    limit: float

    def usage_after_gc(self, levels_bytes: NDArray, needed_bytes: NDArray, size_bytes: float) -> NDArray:
        """Return the usage of a disk of *size_bytes* after image garbage collection.

        *levels_bytes* is the usage without garbage collection, and *needed_bytes* the part that it cannot remove.
        """
        return np.asarray(np.maximum(np.minimum(levels_bytes, self.limit * size_bytes), needed_bytes))


class ImageBytes(NamedTuple):
    """For each node, the *unused* image bytes at the start, their growth *per_day*, and their *share* of all images."""

    unused: NDArray[np.float64]
    per_day: NDArray[np.float64]
    share: NDArray[np.float64]


def unused_image_bytes(state: ClusterState, entries: Sequence[HostGrowth]) -> ImageBytes:
    """Compute each node's unused images from the middle of the ranges in *entries*. The share is for the first day."""
    unused, per_day, held = np.zeros((3, len(state.nodes)))
    for entry in (entry for entry in entries if entry.unused_share[1]):
        selected = np.array([entry.node_selector.items() <= node.labels.items() for node in state.nodes], float)
        level, growth = selected * sum(entry.level_bytes) / 2, selected * sum(entry.per_day_bytes) / 2
        unused += level * sum(entry.unused_share) / 2
        per_day += growth * sum(entry.unused_share) / 2
        held += level + growth
    return ImageBytes(unused, per_day, (unused + per_day) / np.maximum(held, 1.0))
