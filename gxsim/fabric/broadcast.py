"""Model the orderers' Broadcast API: when a leader accepts a transaction that a client sends."""

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.model.spec.ledger import LedgerPatience
from gxsim.util.kernels.uptime import within

# accepted by a leader; forwarded to a failed leader; rejected for lack of a leader
ACCEPTED, FORWARDED, REJECTED = range(3)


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
