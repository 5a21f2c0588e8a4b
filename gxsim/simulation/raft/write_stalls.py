"""Write stalls in a consensus group that has quorum: slow disks, and long periods without a stable leader."""

import math
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ClusterState
from gxsim.kube.state.degradation import DISK_SLOW, OUTSIDE, write_delays
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.members import live_voter_nodes, live_voter_pods
from gxsim.simulation.raft.profiles import RaftProfile, group_profile
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.intervals import at, durations, runs
from gxsim.util.kernels.quorum import majority
lazy from gxsim.simulation.raft.history import LeaderHistory

LEADERLESS = "leaderless"  # with a group's name, the key of a Timeline level that is 1 while it keeps no leader
MIN_STALL_TIMEOUTS = 10  # election timeouts without a write; an election takes one or two, and a split vote two more
MIN_STABLE_TIMEOUTS = 3  # a leader that lasts fewer timeouts has passed at most two quorum checks, and is not stable


def find_leaderless_periods(history: LeaderHistory, horizon_s: float) -> tuple[NDArray, NDArray]:
    """Return change times, and a mask of whether the group has quorum but is stalled from each time on.

    Ordinary elections are too short to count. Gaps without a stable leader between them count together.
    """
    members, timeout_s = history.members, group_profile(history.members.group).election_timeout_s
    times_s = np.union1d(history.times_s, members.times_s)
    durations_s = durations(times_s, horizon_s)
    writable = at(history.times_s, history.writable, times_s, False).astype(bool)
    has_majority = at(members.times_s, members.up.sum(axis=1), times_s, 0) >= majority(len(members.names))
    is_stalled, is_stable = has_majority & ~writable, np.zeros(len(times_s), bool)
    for first, end in zip(*runs(~is_stalled), strict=True):
        is_stable[first:end] = durations_s[first:end].sum() >= MIN_STABLE_TIMEOUTS * timeout_s
    for first, end in zip(*runs(~is_stable), strict=True):
        is_stalled[first:end] &= durations_s[first:end][is_stalled[first:end]].sum() >= MIN_STALL_TIMEOUTS * timeout_s
    return times_s, is_stalled


def has_slow_disks(state: ClusterState) -> bool:
    """Return True if a fault is slowing down any disk."""
    return any(degradation.action == DISK_SLOW for degradation in state.degradations.open)


def slow_commit_s(
    state: ClusterState,
    profile: RaftProfile,
    now: float,
    *,
    nodes: Sequence[int],
    up: Sequence[bool],
    pods: Sequence[int] = (),
) -> float:
    """Return the commit latency of the fastest majority's disks; 0 if they are not slow or there is no quorum.

    *nodes*, *up* and (for members in pods) *pods* have one entry per voter. A member without a node is ``OUTSIDE``.
    """
    voters = len(nodes)
    delays_s = write_delays(state.degradations.open, now, np.array(nodes), np.array(pods or [OUTSIDE] * voters))
    links_s, writes_first = np.zeros((voters, voters)), profile.leader_writes_first
    by_leader_s = commit_latency(links_s, np.array(up), persist_s=delays_s, leader_writes_first=writes_first)
    delay_s = float(by_leader_s.min())
    return profile.persist_s + delay_s if 0 < delay_s < math.inf else 0.0


def is_too_slow(state: ClusterState, group: ConsensusGroup, now: float) -> bool:
    """Return True if every majority of the running members of *group* has a disk too slow to keep a leader."""
    if not has_slow_disks(state):
        return False
    profile, (nodes, voters) = group_profile(group), live_voter_nodes(state, group)
    down = [OUTSIDE] * (voters - len(nodes))
    pods = [*live_voter_pods(state, group), *[OUTSIDE] * group.outside, *down] if group.namespace else []
    up = [True] * len(nodes) + [False] * len(down)
    commit_s = slow_commit_s(state, profile, now, nodes=[*nodes, *down], up=up, pods=pods) if nodes else 0.0
    return not profile.keeps_leader(voters, commit_s)
