"""The messages between Raft voters. Terms and indices are as in the Raft paper and etcd-io/raft."""

from msgspec import Struct

from gxsim.simulation.raft.log import TermRun


class RaftMessage(Struct, frozen=True):
    """The base class of all messages. Each carries a term."""

    sender: int
    to: int
    term: int


class PreVote(RaftMessage, frozen=True):
    """Asks whether the receiver would vote for the sender in *term*, which the sender has not entered yet."""

    last_term: int
    last_index: int


class Vote(RaftMessage, frozen=True):
    """Requests a vote in *term*."""

    last_term: int
    last_index: int


class PreVoteResponse(RaftMessage, frozen=True):
    """The reply to a PreVote. A grant carries the requested term, and a rejection the voter's own."""

    granted: bool


class VoteResponse(RaftMessage, frozen=True):
    """The reply to a Vote."""

    granted: bool


class Append(RaftMessage, frozen=True):
    """AppendEntries: the entries after (*previous_index*, *previous_term*). *runs* may be empty."""

    previous_index: int
    previous_term: int
    runs: tuple[TermRun, ...]
    commit: int


class AppendResponse(RaftMessage, frozen=True):
    """Accepts entries up to *index*, or rejects them with the last index at which the logs may agree."""

    index: int
    accepted: bool
    hint_term: int = 0


class Heartbeat(RaftMessage, frozen=True):
    """A leader's heartbeat. *commit* never exceeds what the receiver has acknowledged."""

    commit: int


class HeartbeatResponse(RaftMessage, frozen=True):
    """A follower's reply to a heartbeat."""
