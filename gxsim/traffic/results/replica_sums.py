"""Sum the visits, waiting time and work of each replica of a stop over selected slots."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from gxsim.traffic.vectorized.tally import SERVICE

if TYPE_CHECKING:
    from gxsim.traffic.run import Traffic


def replica_sums(traffic: Traffic, stop_index: int, slots: NDArray) -> tuple[NDArray, NDArray]:
    """Return a stop's (4, replicas) sums for the requests sent in *slots*, and each replica's seconds alive then.

    The rows are ``VISITS``, ``TRAVEL``, ``WAIT`` and ``SERVICE``.
    """
    edges_s, replicas = traffic.slots.edges_s, traffic.plan.stops[stop_index].endpoints.replicas
    by_slot = traffic.tally.replicas[stop_index].reshape(
        4, len(replicas.node), len(traffic.plan.entry), len(traffic.slots.phase)
    )
    begin, end = edges_s[:-1][slots], edges_s[1:][slots]
    overlap_s = np.minimum(replicas.end_s[:, None], end) - np.maximum(replicas.begin_s[:, None], begin)
    return by_slot[..., slots].sum(axis=(2, 3)), overlap_s.clip(min=0.0).sum(axis=1)


def work_offered_s(traffic: Traffic, stop_index: int, slots: NDArray, held: bool = False) -> NDArray:
    """Return the service time at each replica of the requests sent in *slots*, or their holding time if *held*."""
    if not held:
        return replica_sums(traffic, stop_index, slots)[0][SERVICE]
    held_s = traffic.tally.held_s[traffic.tally.held[stop_index]]
    by_slot = held_s.reshape(len(held_s), len(traffic.plan.entry), len(traffic.slots.phase))
    return by_slot[..., slots].sum(axis=(1, 2))


def work_done_s(traffic: Traffic, stop_index: int, slots: NDArray, taken: bool = False) -> NDArray:
    """Return the service that each replica performed within *slots*, whenever its requests were sent.

    If *taken* is set, return the time for which its servers were held instead.
    """
    moved_s = traffic.tally.moved_s[stop_index][:, slots].sum(axis=1)
    return (work_offered_s(traffic, stop_index, slots, taken) + moved_s).clip(min=0.0)


def work_done_by_slot_s(traffic: Traffic, stop_index: int) -> NDArray:
    """Return the (replicas, slots) seconds for which the servers of a stop were occupied within each slot."""
    tally, slots = traffic.tally, len(traffic.slots.phase)
    offered_s = (
        tally.held_s[tally.held[stop_index]] if stop_index in tally.held else tally.replicas[stop_index][SERVICE]
    )
    by_slot_s = offered_s.reshape(len(offered_s), len(traffic.plan.entry), slots).sum(axis=1)
    return (by_slot_s + tally.moved_s[stop_index][:, :slots]).clip(min=0.0)
