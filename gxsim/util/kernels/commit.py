"""The time that a Raft leader waits for a majority to acknowledge an entry."""

import numpy as np
from numpy.typing import NDArray


def commit_latency(delays_s: NDArray, up: NDArray, *, persist_s: NDArray | float, leader_writes_first: bool) -> NDArray:
    """Return the seconds from proposal to commit with each voter as leader, with shape (..., voters).

    *delays_s* (voters, voters) are one-way delays, *up* is a (..., voters) mask, and *persist_s* is the time of one
    disk write, for all voters or for each. Followers write before they answer. The leader writes before it sends, or
    concurrently. The result is inf without a majority, or if the leader is down.
    """
    voters = up.shape[-1]
    writes_s = np.broadcast_to(persist_s, voters)
    is_leader = np.eye(voters, dtype=bool)
    first_s = writes_s[:, None] if leader_writes_first else np.zeros((voters, 1))  # before a leader sends
    # The shape is (leader, follower).
    answers_s = np.where(is_leader, writes_s - first_s, delays_s + delays_s.T + writes_s) + first_s
    reached_s = np.where(up[..., None, :], answers_s, np.inf)
    majority_s = np.sort(reached_s, axis=-1)[..., voters // 2]
    return np.where(up, majority_s, np.inf)
