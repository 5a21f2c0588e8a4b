"""The leader history of a consensus group: who led in which term, and when writes could commit."""

from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.simulation.raft.conditions import GroupConditions
from gxsim.simulation.raft.group import RaftCluster
from gxsim.simulation.raft.members import Members
from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.simulation.raft.voter import NO_MEMBER
from gxsim.util.kernels.commit import commit_latency
from gxsim.util.kernels.retransmission import MIN_RTO_S, mean_retransmission_s


@dataclass(frozen=True, slots=True)
class LeaderHistory:
    """The leadership of a group over time. Each array has one value per change, which holds from ``times_s`` on.

    Attributes
    ----------
    leader, term
        The leader's member index and its term. Without a leader, -1 and the highest term of a running member.
    rival
        A partitioned member that still considers itself leader in an older term; -1 if there is none.
    writable
        Whether a write would commit.
    believed
        Whether every running member believes that there is a leader, and so still forwards requests to it.
    commit_s
        The time from a proposal to its commit; inf while the group is not writable.
    """

    members: Members
    times_s: NDArray
    leader: NDArray
    term: NDArray
    rival: NDArray
    writable: NDArray
    believed: NDArray
    commit_s: NDArray


@dataclass(slots=True)
class HistoryRecorder:
    """Collects the change-points of a ``LeaderHistory`` while *group* is simulated."""

    group: RaftCluster
    rows: list[tuple[float, int, int, int, bool, bool, float]] = field(default_factory=list)

    def record(self, time_s: float, current: GroupConditions) -> None:
        """Record the group's state at *time_s* under the *current* conditions, if it has changed.

        A later call with the same *time_s* replaces this one.
        """
        group = self.group
        leader, writable = group.leader, group.is_writable()
        alive = [v for v in group.voters if group.alive[v.id]]
        term = group.voters[leader].term if leader != NO_MEMBER else max((v.term for v in alive), default=0)
        believed = bool(alive) and all(v.leader != NO_MEMBER for v in alive)
        commit_s = _commit_s(group.profile, leader, current) if writable else float("inf")
        rival = max(group.stale_leaders, default=NO_MEMBER)
        row = (max(0.0, round(time_s, 9)), leader, term, rival, writable, believed, commit_s)
        if self.rows and self.rows[-1][0] == row[0]:
            self.rows.pop()
        if not self.rows or self.rows[-1][1:] != row[1:]:
            self.rows.append(row)

    def history(self, members: Members) -> LeaderHistory:
        """Convert the recorded rows into a ``LeaderHistory``, whose arrays have the same order."""
        return LeaderHistory(members, *map(np.array, zip(*self.rows, strict=True)))


def _commit_s(profile: RaftProfile, leader: int, current: GroupConditions) -> float:
    """Return the mean commit latency at *leader*, using the members with links to it in both directions."""
    reached = current.running & current.passes[leader] & current.passes[:, leader]
    delays_s = current.delays_s + current.jitter_s / 2
    if current.loss.any():
        delays_s = delays_s + mean_retransmission_s(current.loss, MIN_RTO_S + delays_s + delays_s.T)
    by_leader_s = commit_latency(
        delays_s, reached, persist_s=current.persist_s, leader_writes_first=profile.leader_writes_first
    )
    return float(by_leader_s[leader])
