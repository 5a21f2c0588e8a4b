"""The terms in which a Raft leader orders a channel's transactions, from its first commit to its failure.

They decide when the orderers' Broadcast API accepts a transaction that a client sends.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.model.spec.ledger import LedgerPatience
from gxsim.simulation.raft.history import LeaderHistory
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import Windows, within

# accepted by a leader; forwarded to a failed leader; rejected for lack of a leader
ACCEPTED, FORWARDED, REJECTED = range(3)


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


def classify_responses(sent_s: NDArray, leader_terms: LeaderTerms) -> NDArray:
    """Return ``ACCEPTED``, ``FORWARDED`` or ``REJECTED`` for each transaction, given its send time."""
    return np.where(
        leader_terms.has_leader(sent_s), ACCEPTED, np.where(within(sent_s, leader_terms.orphaned), FORWARDED, REJECTED)
    )


def taken_s(sent_s: NDArray, leader_terms: LeaderTerms, patience: LedgerPatience) -> NDArray:
    """Return when a leader accepts each transaction sent on its own stream, or inf if no leader returns.

    A follower that has not noticed the leader's failure forwards to it and answers after a timeout. One that has
    noticed rejects at once. The client retries until there is a leader.
    """
    if leader_terms.has_leader(sent_s).all():
        return sent_s
    response, next_term_s = classify_responses(sent_s, leader_terms), leader_terms.next_start_s(sent_s)
    retry_s = sent_s + np.where(response == FORWARDED, patience.forward_timeout_s, 0.0)
    with np.errstate(invalid="ignore"):
        tries = np.maximum(np.ceil((next_term_s - retry_s) / patience.retry_s), 0)
        later_s = np.where(np.isfinite(next_term_s), retry_s + tries * patience.retry_s, np.inf)
    return np.where(response == ACCEPTED, sent_s, later_s)


class PersistentStreams:
    """Long-lived Broadcast streams that handle one message at a time, so a blocked message delays all later ones.

    ``held_s`` is the time until which each stream waits for a message that was forwarded to a failed leader.
    """

    def __init__(self, streams: int, leader_terms: LeaderTerms, patience: LedgerPatience):
        self.leader_terms, self.patience = leader_terms, patience
        self.held_s = np.full(streams, -np.inf)
        self.sent = 0  # messages so far; streams are used round-robin

    def next_streams(self, count: int) -> NDArray:
        """Return the stream index of each of the next *count* messages."""
        return (self.sent + np.arange(count)) % len(self.held_s)

    def taken_s(self, sent_s: NDArray) -> NDArray:
        """Return when a leader accepts each transaction, given the sorted send times. Streams are used round-robin."""
        stream = self.next_streams(len(sent_s))
        self.sent += len(sent_s)
        waiting_s = np.maximum(sent_s, self.held_s[stream])
        for orphaned in self.leader_terms.orphaned:
            if len(sent_s) and sent_s.min() < orphaned[1] and waiting_s.max() >= orphaned[0]:
                for index in range(len(self.held_s)):
                    on_stream = np.flatnonzero(stream == index)
                    waiting_s[on_stream] = self._delay_stream(index, waiting_s[on_stream], orphaned)
        return taken_s(waiting_s, self.leader_terms, self.patience)

    def _delay_stream(self, stream: int, waiting_s: NDArray, orphaned: NDArray) -> NDArray:
        """Delay the send times *waiting_s* of one *stream* past the timeouts of messages forwarded during *orphaned*.

        *orphaned* is a window in which the leader has failed unnoticed. *waiting_s* is modified and returned.
        """
        first = int(np.searchsorted(waiting_s, orphaned[0]))
        while first < len(waiting_s) and waiting_s[first] < orphaned[1]:
            self.held_s[stream] = waiting_s[first] + self.patience.forward_timeout_s
            waiting_s[first:] = np.maximum(waiting_s[first:], self.held_s[stream])
        return waiting_s
