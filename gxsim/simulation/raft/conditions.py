"""The conditions that a Raft group faces during a run: which members run, and how links and disks perform."""

from collections.abc import Sequence
from dataclasses import dataclass, fields

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import (
    DELAY,
    DISK_SLOW,
    LOSS,
    PARTITION,
    Degradation,
    change_times,
    links_at,
    write_delays,
)
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import group_profile
from gxsim.util.kernels.pairs import PairMatrix, submatrix

RAFT_FAULT_ACTIONS = (PARTITION, DELAY, LOSS, DISK_SLOW)


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupConditions:
    """The environment of a group from ``time_s`` on.

    ``running`` and ``persist_s`` (the time of one synchronous write) have one entry per voter. The others are (sender,
    receiver) matrices. Where a link ``passes`` messages, they take ``delays_s`` plus up to ``jitter_s``. ``loss`` is
    the fraction of packets that are retransmitted.
    """

    time_s: float
    running: NDArray
    delays_s: NDArray
    jitter_s: NDArray
    loss: NDArray
    passes: NDArray
    persist_s: NDArray


def condition_changes(
    members: Members, delays_s: PairMatrix, degradations: Sequence[Degradation] = ()
) -> list[GroupConditions]:
    """Return which *members* run, and the state of their links and disks, at each time when any of that changes.

    *delays_s* holds the one-way node delays. A member that never ran is placed on the first node. Bandwidth limits are
    ignored, because Raft messages are small.
    """
    relevant = [degradation for degradation in degradations if degradation.action in RAFT_FAULT_ACTIONS]
    changes: list[GroupConditions] = []
    for time_s in np.unique(np.concatenate([members.times_s, change_times(relevant)])):
        current = _conditions_at(members, delays_s, relevant, float(time_s))
        if not changes or not _is_unchanged(changes[-1], current):
            changes.append(current)
    return changes


def _conditions_at(
    members: Members, delays_s: PairMatrix, degradations: Sequence[Degradation], time_s: float
) -> GroupConditions:
    """Return which *members* run at *time_s*, with their link delays, packet loss and disk write times."""
    change = int(np.searchsorted(members.times_s, time_s, side="right")) - 1
    node, pod = np.maximum(members.node[change], 0), members.pod[change]
    links = links_at(degradations, time_s, node, pod)
    min_delay_s = np.maximum(links.delay_s - links.jitter_s, 0.0)
    return GroupConditions(
        time_s=time_s,
        running=members.running[change],
        delays_s=submatrix(delays_s, node) + min_delay_s,
        jitter_s=links.delay_s + links.jitter_s - min_delay_s,
        loss=links.loss,
        passes=links.passes if members.passes is None else links.passes & members.passes[change],
        persist_s=group_profile(members.group).persist_s + write_delays(degradations, time_s, node, pod),
    )


def _is_unchanged(earlier: GroupConditions, later: GroupConditions) -> bool:
    names = [field.name for field in fields(earlier) if field.name != "time_s"]
    return all(np.array_equal(getattr(earlier, name), getattr(later, name)) for name in names)
