"""Network and disk conditions that faults cause between processes at one instant."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import DELAY, DISK_SLOW, LINK_ACTIONS, LOSS, Degradation


@dataclass(frozen=True, slots=True, kw_only=True)
class Links:
    """Link conditions as (processes, processes) arrays, with the sender as the row.

    ``delay_s`` is the mean added delay, which varies uniformly by up to ``jitter_s`` either way. ``loss`` is the
    fraction of packets lost. ``passes`` is False where all traffic is blocked.
    """

    delay_s: NDArray
    jitter_s: NDArray
    loss: NDArray
    passes: NDArray


def links_at(degradations: Sequence[Degradation], time_s: float, node: NDArray, pod: NDArray) -> Links:
    """Compute the link conditions at *time_s* between all pairs of processes.

    *node* and *pod* hold each process's rows, or ``OUTSIDE``. The delays of overlapping faults add up, and their packet
    losses are independent.
    """
    ends = (node[:, None], pod[:, None], node[None, :], pod[None, :])
    shape = (len(node), len(node))
    delay_s, jitter_s = np.zeros((2, *shape))
    survive, passes = np.ones(shape), np.ones(shape, bool)
    for degradation in degradations:
        if degradation.action not in LINK_ACTIONS or not degradation.begin_s <= time_s < degradation.end_s:
            continue
        affected = degradation.meets(*ends) & ~np.eye(len(node), dtype=bool)
        if degradation.severs:
            passes &= ~affected
        elif degradation.action == DELAY:
            delay_s += degradation.amount * affected
            jitter_s += degradation.spread * affected
        elif degradation.action == LOSS:
            survive *= 1 - degradation.amount * affected
    return Links(delay_s=delay_s, jitter_s=jitter_s, loss=1 - survive, passes=passes)


def write_delays(degradations: Sequence[Degradation], time_s: float, node: NDArray, pod: NDArray) -> NDArray:
    """Return the seconds that slow disks add to a synchronous write at *time_s*, for each (*node*, *pod*) pair."""
    delay_s = np.zeros(len(node))
    for degradation in degradations:
        if degradation.action == DISK_SLOW and degradation.begin_s <= time_s < degradation.end_s:
            delay_s += degradation.amount * degradation.near.has(node, pod)
    return delay_s
