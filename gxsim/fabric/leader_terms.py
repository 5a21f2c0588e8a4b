"""The terms in which a Raft leader orders a channel's transactions, from its first commit to its failure."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.simulation.raft.history import LeaderHistory
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import Windows


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderTerms:
    """The leader terms of the ordering service, with one entry per term in each of the first four arrays.

    ``noticed_s`` is when the other orderers detect the leader's failure. ``commit_s`` is the time for a block to get
    from the leader's disk to a quorum, from each time in ``commit_from_s`` on. It can change within a term, as members
    fail, return or are delayed.
    """

    from_s: NDArray
    to_s: NDArray
    noticed_s: NDArray
    leader: NDArray
    commit_from_s: NDArray
    commit_s: NDArray

    @classmethod
    def unbroken(cls, commit_s: float) -> LeaderTerms:
        """Create a single term that never ends, in which each commit takes *commit_s*."""
        return cls.from_intervals([(-np.inf, np.inf, np.inf)], commit_s)

    @classmethod
    def from_intervals(cls, leader_terms: list[tuple[float, float, float]], commit_s: float) -> LeaderTerms:
        """Create terms from (start, end, detection) times, each with a new leader. Every commit takes *commit_s*."""
        from_s, to_s, noticed_s = np.array(leader_terms, float).reshape(-1, 3).T
        return cls(
            from_s=from_s,
            to_s=to_s,
            noticed_s=noticed_s,
            leader=np.arange(len(from_s)),
            commit_from_s=np.array([-np.inf]),
            commit_s=np.array([commit_s]),
        )

    @property
    def accepting(self) -> Windows:
        """The windows in which submissions are not rejected: from a term's start until its failure is detected."""
        next_start_s = np.append(self.from_s[1:], np.inf)
        return np.column_stack([self.from_s, np.minimum(self.noticed_s, next_start_s)])

    @property
    def orphaned(self) -> Windows:
        """The windows in which followers still forward to a leader that has failed."""
        next_start_s = np.append(self.from_s[1:], np.inf)
        return np.column_stack([self.to_s, np.minimum(self.noticed_s, next_start_s)])

    def next_start_s(self, time_s: NDArray) -> NDArray:
        """Return the start of the next term after each of *time_s*, or inf if there is none."""
        return np.append(self.from_s, np.inf)[np.searchsorted(self.from_s, time_s, side="right")]

    def has_leader(self, time_s: NDArray) -> NDArray[np.bool_]:
        """Return a mask of the times in *time_s* at which a leader is ordering."""
        return time_s < at(self.from_s, self.to_s, time_s, -np.inf)


def extract_leader_terms(history: LeaderHistory) -> LeaderTerms:
    """Extract from *history* the periods in which the group accepted writes under one leader and one Raft term."""
    leader = np.where(history.writable, history.leader, -1)
    starts = np.flatnonzero(
        (leader >= 0) & ((np.diff(leader, prepend=-2) != 0) | (np.diff(history.term, prepend=-1) != 0))
    )
    if len(starts) == 0:
        return LeaderTerms.from_intervals([(np.inf, np.inf, np.inf)], 0.0)
    times_s = np.append(history.times_s, np.inf)
    ends, noticed_s = [], []
    for start in starts:
        changed = np.flatnonzero((leader[start:] != leader[start]) | (history.term[start:] != history.term[start]))
        end = start + int(changed[0]) if len(changed) else len(leader)
        detections = np.flatnonzero(~history.believed[end:])
        ends.append(times_s[end])
        noticed_s.append(times_s[end + int(detections[0])] if len(detections) else times_s[end])
    from_s = history.times_s[starts].astype(float)
    from_s[0] = -np.inf if starts[0] == 0 else from_s[0]
    has_leader = leader >= 0
    return LeaderTerms(
        from_s=from_s,
        to_s=np.array(ends),
        noticed_s=np.array(noticed_s),
        leader=history.leader[starts],
        commit_from_s=history.times_s[has_leader].astype(float),
        commit_s=history.commit_s[has_leader],
    )
