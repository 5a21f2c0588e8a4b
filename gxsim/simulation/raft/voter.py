"""One Raft voter as a pure state machine, following etcd-io/raft 3.6 (raft/raft.go).

Each function takes a voter and returns its next state and the messages to send. There is no clock and no randomness:
the caller counts ticks, and passes the election *timeout* to use if a new one is needed.
"""

from collections.abc import Callable, Sequence
from enum import IntEnum
from typing import NamedTuple

from gxsim.errors import InvariantError
from gxsim.simulation.raft.log import RaftLog
from gxsim.simulation.raft.messages import (
    Append,
    AppendResponse,
    Heartbeat,
    HeartbeatResponse,
    PreVote,
    PreVoteResponse,
    RaftMessage,
    Vote,
    VoteResponse,
)
from gxsim.simulation.raft.profiles import RaftConfig

NO_MEMBER = -1


class VoterRole(IntEnum):
    """The role that a voter believes it has."""

    FOLLOWER = 0
    PRE_CANDIDATE = 1
    CANDIDATE = 2
    LEADER = 3


class Progress(NamedTuple):
    """A leader's view of one voter. ``heard`` is True if it has responded since the last quorum check.

    While the leader is ``probing`` for the index at which the logs agree, it sends one append at a time and is
    ``paused`` until the response.
    """

    match: int = 0
    next: int = 1
    heard: bool = False
    probing: bool = True
    paused: bool = False


class Voter(NamedTuple):
    """The state of one member. Ticks count from the last reset, and ``timeout`` is its drawn election timeout.

    It is a NamedTuple because every message creates a new one, which costs a fifth of replacing a frozen dataclass.
    """

    id: int
    rules: RaftConfig
    timeout: int
    term: int = 0
    vote: int = NO_MEMBER
    role: VoterRole = VoterRole.FOLLOWER
    leader: int = NO_MEMBER
    elapsed: int = 0
    since_heartbeat: int = 0
    granted: frozenset[int] = frozenset()
    rejected: frozenset[int] = frozenset()
    log: RaftLog = RaftLog()
    commit: int = 0
    progress: tuple[Progress, ...] = ()  # one entry per voter while this one leads

    @property
    def in_lease(self) -> bool:
        """True if the voter heard from a leader so recently that it ignores vote requests."""
        return self.rules.check_quorum and self.leader != NO_MEMBER and self.elapsed < self.rules.election_ticks

    @property
    def due_ticks(self) -> int:
        """The number of ticks until its next timer fires."""
        if self.role is not VoterRole.LEADER:
            return max(1, self.timeout - self.elapsed)
        to_heartbeat = self.rules.heartbeat_ticks - self.since_heartbeat
        return max(1, min(to_heartbeat, self.rules.election_ticks - self.elapsed))

    @property
    def durable(self) -> tuple[int, int, RaftLog]:
        """The state that must be on disk before messages are sent."""
        return self.term, self.vote, self.log

    def check(self) -> None:
        """Raise InvariantError if the voter's state is inconsistent."""
        if self.commit > self.log.last_index:
            raise InvariantError(f"voter {self.id} committed {self.commit} of {self.log.last_index} entries")
        if (self.role is VoterRole.LEADER) != bool(self.progress):
            raise InvariantError(f"voter {self.id} is {self.role.name} but tracks {len(self.progress)} followers")
        if self.role in (VoterRole.CANDIDATE, VoterRole.LEADER) and self.vote != self.id:
            raise InvariantError(f"voter {self.id} is {self.role.name} but voted for {self.vote}")


Outcome = tuple[Voter, tuple[RaftMessage, ...]]


def tick(voter: Voter, timeout: int, ticks: int = 1) -> Outcome:
    """Advance *voter* by *ticks*, at most ``due_ticks``. *timeout* is its next election timeout if it needs one."""
    if ticks > voter.due_ticks:
        raise InvariantError(f"cannot advance {ticks} ticks: a timer fires after {voter.due_ticks}")
    elapsed = voter.elapsed + ticks
    if voter.role is VoterRole.LEADER:
        return _tick_leader(voter, elapsed, voter.since_heartbeat + ticks, timeout)
    if elapsed < voter.timeout:
        return voter._replace(elapsed=elapsed), ()
    return campaign(voter._replace(elapsed=0), timeout)


def step(voter: Voter, message: RaftMessage, timeout: int) -> Outcome:
    """Process *message*, and return the voter's next state and the messages to send."""
    if message.term < voter.term:
        return voter, _reply_to_stale_term(voter, message)
    if message.term > voter.term:
        if isinstance(message, PreVote | Vote) and voter.in_lease:
            return voter, ()
        if not _has_future_term(message):
            leader = message.sender if isinstance(message, Append | Heartbeat) else NO_MEMBER
            voter = become_follower(voter, message.term, leader, timeout)
    return HANDLERS[type(message)](voter, message, timeout)


def campaign(voter: Voter, timeout: int) -> Outcome:
    """Start an election, with a PreVote round first if that is enabled."""
    if voter.role is VoterRole.LEADER:
        return voter, ()
    if not voter.rules.pre_vote:
        return _become_candidate(voter, timeout)
    voter = voter._replace(
        role=VoterRole.PRE_CANDIDATE, leader=NO_MEMBER, granted=frozenset((voter.id,)), rejected=frozenset()
    )
    if voter.rules.quorum == 1:
        return _become_candidate(voter, timeout)
    return voter, _to_others(voter, PreVote, voter.term + 1, voter.log.last_term, voter.log.last_index)


def propose(voter: Voter, count: int = 1) -> Outcome:
    """Append *count* entries if *voter* is the leader. Other voters drop them."""
    if voter.role is not VoterRole.LEADER:
        return voter, ()
    voter = voter._replace(log=voter.log.append(voter.term, count))
    return _replicate(_advance_commit(_acknowledge(voter, voter.id, voter.log.last_index)))


def become_follower(voter: Voter, term: int, leader: int, timeout: int) -> Voter:
    """Return *voter* as a follower of *leader* in *term* with a fresh *timeout*. A new term clears its vote."""
    return voter._replace(
        term=term,
        vote=voter.vote if term == voter.term else NO_MEMBER,
        role=VoterRole.FOLLOWER,
        leader=leader,
        elapsed=0,
        since_heartbeat=0,
        timeout=timeout,
        granted=frozenset(),
        rejected=frozenset(),
        progress=(),
    )


# ---- campaigns ------------------------------------------------------------------------------------------------------


def _become_candidate(voter: Voter, timeout: int) -> Outcome:
    """Enter the next term as a candidate and request votes from all other voters."""
    voter = become_follower(voter, voter.term + 1, NO_MEMBER, timeout)
    voter = voter._replace(vote=voter.id, role=VoterRole.CANDIDATE, granted=frozenset((voter.id,)))
    if voter.rules.quorum == 1:
        return _become_leader(voter, timeout)
    return voter, _to_others(voter, Vote, voter.term, voter.log.last_term, voter.log.last_index)


def _become_leader(voter: Voter, timeout: int) -> Outcome:
    """Become leader and append the empty entry of the new term."""
    last = voter.log.last_index
    progress = [Progress(next=last + 1)] * voter.rules.voters
    progress[voter.id] = Progress(match=last, next=last + 1, heard=True)
    voter = become_follower(voter, voter.term, voter.id, timeout)
    return propose(voter._replace(vote=voter.id, role=VoterRole.LEADER, progress=tuple(progress)))


def _on_vote_request(voter: Voter, message: PreVote | Vote, timeout: int) -> Outcome:
    """Grant the vote to the first candidate whose log is up to date. A PreVote grant is not recorded."""
    is_real_vote = isinstance(message, Vote)
    is_uncommitted = voter.vote == message.sender or (voter.vote == NO_MEMBER and voter.leader == NO_MEMBER)
    can_vote = is_uncommitted or (not is_real_vote and message.term > voter.term)
    granted = can_vote and voter.log.is_up_to_date(message.last_term, message.last_index)
    response = VoteResponse if is_real_vote else PreVoteResponse
    term = message.term if granted else voter.term
    if granted and is_real_vote:
        voter = voter._replace(elapsed=0, vote=message.sender)
    return voter, (response(voter.id, message.sender, term, granted),)


def _on_vote_response(voter: Voter, message: PreVoteResponse | VoteResponse, timeout: int) -> Outcome:
    """Count a vote for the current campaign, which ends once a majority has granted or rejected it."""
    expected_role = VoterRole.CANDIDATE if isinstance(message, VoteResponse) else VoterRole.PRE_CANDIDATE
    if voter.role is not expected_role:
        return voter, ()
    if message.sender not in voter.granted | voter.rejected:
        if message.granted:
            voter = voter._replace(granted=voter.granted | {message.sender})
        else:
            voter = voter._replace(rejected=voter.rejected | {message.sender})
    if len(voter.granted) >= voter.rules.quorum:
        if expected_role is VoterRole.PRE_CANDIDATE:
            return _become_candidate(voter, timeout)
        return _become_leader(voter, timeout)
    if len(voter.rejected) > voter.rules.voters - voter.rules.quorum:
        return become_follower(voter, voter.term, NO_MEMBER, timeout), ()
    return voter, ()


def _has_future_term(message: RaftMessage) -> bool:
    """Return True for a PreVote or its grant, whose term nobody has entered and must not be adopted."""
    return isinstance(message, PreVote) or (isinstance(message, PreVoteResponse) and message.granted)


def _reply_to_stale_term(voter: Voter, message: RaftMessage) -> tuple[RaftMessage, ...]:
    """Return the reply that tells a leader or pre-candidate from an older term that it is behind."""
    if isinstance(message, Append | Heartbeat) and (voter.rules.check_quorum or voter.rules.pre_vote):
        return (AppendResponse(voter.id, message.sender, voter.term, 0, True),)
    if isinstance(message, PreVote):
        return (PreVoteResponse(voter.id, message.sender, voter.term, False),)
    return ()


# ---- replication ----------------------------------------------------------------------------------------------------


def _on_append(voter: Voter, message: Append, timeout: int) -> Outcome:
    """Follow the sender, and append its entries if the logs agree at the preceding index."""
    voter = _follow_sender(voter, message, timeout)
    log = voter.log
    if log.term_at(message.previous_index) != message.previous_term:
        hint = log.find_conflict_by_term(min(message.previous_index, log.last_index), message.previous_term)
        rejection = AppendResponse(voter.id, message.sender, voter.term, hint, False, log.term_at(hint))
        return voter, (rejection,)
    last = message.runs[-1][1] if message.runs else message.previous_index
    log = log.spliced(message.previous_index, message.runs)
    voter = voter._replace(log=log, commit=max(voter.commit, min(message.commit, last)))
    return voter, (AppendResponse(voter.id, message.sender, voter.term, max(last, voter.commit), True),)


def _on_heartbeat(voter: Voter, message: Heartbeat, timeout: int) -> Outcome:
    """Follow the sender, adopt its commit index if that is higher, and respond."""
    voter = _follow_sender(voter, message, timeout)
    if message.commit > voter.commit:
        voter = voter._replace(commit=message.commit)
    return voter, (HeartbeatResponse(voter.id, message.sender, voter.term),)


def _on_append_response(voter: Voter, message: AppendResponse, timeout: int) -> Outcome:
    """Advance the follower's match and the commit index, or probe further back after a rejection."""
    if voter.role is not VoterRole.LEADER:
        return voter, ()
    if not message.accepted:
        agreed = voter.log.find_conflict_by_term(message.index, message.hint_term)
        progress = voter.progress[message.sender]
        probing = Progress(match=progress.match, next=max(progress.match, agreed) + 1, heard=True)
        return _replicate(_with_progress(voter, message.sender, probing), only=message.sender)
    paused = voter.progress[message.sender].paused
    advanced = _advance_commit(_acknowledge(voter, message.sender, message.index))
    if advanced.commit > voter.commit:
        return _replicate(advanced)
    return _replicate(advanced, only=message.sender) if paused else (advanced, ())


def _on_heartbeat_response(voter: Voter, message: HeartbeatResponse, timeout: int) -> Outcome:
    """Mark the follower as active, and send it any entries that it lacks."""
    if voter.role is not VoterRole.LEADER:
        return voter, ()
    progress = voter.progress[message.sender]
    if progress.paused or not progress.heard:
        voter = _with_progress(voter, message.sender, progress._replace(heard=True, paused=False))
    if progress.match < voter.log.last_index:
        return _replicate(voter, only=message.sender)
    return voter, ()


def _follow_sender(voter: Voter, message: RaftMessage, timeout: int) -> Voter:
    """Return *voter* as a follower of the sender of *message*. Only a change of role takes a new *timeout*."""
    if voter.role is VoterRole.FOLLOWER:
        has_changed = voter.elapsed or voter.leader != message.sender
        return voter._replace(elapsed=0, leader=message.sender) if has_changed else voter
    return become_follower(voter, message.term, message.sender, timeout)


def _tick_leader(voter: Voter, elapsed: int, since_heartbeat: int, timeout: int) -> Outcome:
    """Send heartbeats when due. With CheckQuorum, step down unless a majority responded within an election timeout.

    *elapsed* and *since_heartbeat* are the ticks since the last quorum check and the last heartbeat. *timeout* is the
    election timeout to use after stepping down.
    """
    if elapsed >= voter.rules.election_ticks:
        elapsed = 0
        if voter.rules.check_quorum:
            if sum(p.heard for p in voter.progress) < voter.rules.quorum:
                return become_follower(voter, voter.term, NO_MEMBER, timeout), ()
            progress = tuple(p._replace(heard=i == voter.id) for i, p in enumerate(voter.progress))
            voter = voter._replace(progress=progress)
    if since_heartbeat < voter.rules.heartbeat_ticks:
        return voter._replace(elapsed=elapsed, since_heartbeat=since_heartbeat), ()
    voter = voter._replace(elapsed=elapsed, since_heartbeat=0)
    beats = (Heartbeat(voter.id, to, voter.term, min(p.match, voter.commit)) for to, p in _others(voter))
    return voter, tuple(beats)


def _replicate(voter: Voter, only: int | None = None) -> Outcome:
    """Send pending entries to all followers, or *only* to one. Unless probing, assume that they arrive."""
    log, sent = voter.log, []
    for to, follower in _others(voter):
        if follower.paused or (only is not None and to != only):
            continue
        previous = follower.next - 1 if only is None or follower.next <= log.last_index else follower.match
        sent.append(
            Append(voter.id, to, voter.term, previous, log.term_at(previous), log.after(previous), voter.commit)
        )
    progress = list(voter.progress)
    for message in sent:
        follower = progress[message.to]
        if follower.probing:
            progress[message.to] = follower._replace(paused=bool(message.runs))
        elif follower.next != log.last_index + 1:
            progress[message.to] = follower._replace(next=log.last_index + 1)
    return voter._replace(progress=tuple(progress)), tuple(sent)


def _acknowledge(voter: Voter, sender: int, index: int) -> Voter:
    """Record that *sender* has the log up to *index*."""
    progress = voter.progress[sender]
    if index <= progress.match < progress.next and progress.heard and not (progress.probing or progress.paused):
        return voter  # the response to an append that only announced a commit
    match = max(progress.match, index)
    progress = Progress(match=match, next=max(progress.next, match + 1), heard=True, probing=False)
    return _with_progress(voter, sender, progress)


def _advance_commit(voter: Voter) -> Voter:
    """Commit the highest index that a majority has, if its entry is from the current term."""
    matches = sorted((p.match for p in voter.progress), reverse=True)
    index = matches[voter.rules.quorum - 1]
    if index > voter.commit and voter.log.term_at(index) == voter.term:
        return voter._replace(commit=index)
    return voter


def _with_progress(voter: Voter, member: int, progress: Progress) -> Voter:
    return voter._replace(progress=(*voter.progress[:member], progress, *voter.progress[member + 1 :]))


def _others(voter: Voter) -> Sequence[tuple[int, Progress]]:
    """Return the ID and replication progress of each follower of the leader *voter*."""
    return [(i, p) for i, p in enumerate(voter.progress) if i != voter.id]


def _to_others(voter: Voter, kind: type[PreVote] | type[Vote], term: int, *rest: int) -> tuple[RaftMessage, ...]:
    """Build a vote request of type *kind* for every other voter. *rest* is the last term and index of the log."""
    return tuple(kind(voter.id, to, term, *rest) for to in range(voter.rules.voters) if to != voter.id)


HANDLERS: dict[type[RaftMessage], Callable[..., Outcome]] = {
    PreVote: _on_vote_request,
    Vote: _on_vote_request,
    PreVoteResponse: _on_vote_response,
    VoteResponse: _on_vote_response,
    Append: _on_append,
    AppendResponse: _on_append_response,
    Heartbeat: _on_heartbeat,
    HeartbeatResponse: _on_heartbeat_response,
}
