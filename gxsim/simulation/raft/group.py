"""A discrete-event simulation of a Raft group on links with delay, loss and partitions.

Every message is an event. Ticks on which nothing happens are counted rather than simulated.
"""

import heapq
import itertools
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.simulation.raft.messages import Append, Heartbeat, RaftMessage
from gxsim.simulation.raft.profiles import RaftProfile
from gxsim.simulation.raft.voter import NO_MEMBER, Voter, VoterRole, become_follower, campaign, propose, step, tick
from gxsim.util.kernels.retransmission import MIN_RTO_S, TRIES, retransmission_s

DRAWS = 256  # election timeouts drawn per batch
STALLED_S = 5.0  # rafthttp closes a connection that is silent for this long (DefaultConnReadTimeout)
_visible_state = attrgetter("role", "term", "leader", "commit")  # what a VoterChange reports


class Timeout(int):
    """A drawn election timeout. Its identity, rather than its value, shows whether a voter has used it."""


@dataclass(frozen=True, slots=True)
class VoterChange:
    """A change in a voter's role, term, leader or commit index."""

    time_s: float
    before: Voter
    after: Voter


class RaftCluster:
    """A Raft group of the voters 0 to n - 1. ``advance`` runs the clock and yields their changes.

    Each directed link has a one-way delay, uniform between ``delays_s`` and ``delays_s + jitter_s``, and keeps messages
    in order like a TCP connection. Messages in flight still arrive after their link is cut. *loss* is the fraction of
    messages that are dropped permanently. The loss in ``relink`` is packet loss, which TCP retransmits.
    """

    delays_s: list[list[float]]
    jitter_s: list[list[float]]
    packet_loss: list[list[float]]
    linked: list[list[bool]]

    def __init__(
        self,
        profile: RaftProfile,
        delays_s: NDArray,  # (voters, voters)
        rng: np.random.Generator,
        *,
        jitter_s: float = 0.0,
        loss: float = 0.0,
        phases_s: NDArray | None = None,
    ):
        voters = len(delays_s)
        self.profile, self.rng, self.loss = profile, rng, loss
        self.now_s = 0.0
        self.relink(delays_s, jitter_s=np.full((voters, voters), jitter_s))
        self.persist_s = [profile.persist_s] * voters
        self.phases_s = [*map(float, rng.uniform(0.0, profile.tick_s, voters) if phases_s is None else phases_s)]
        self._timeouts = self._draw_timeouts()
        rules = profile.rules(voters)
        self.voters = [Voter(id=i, rules=rules, timeout=next(self._timeouts)) for i in range(voters)]
        self._offered = next(self._timeouts)  # for the next voter that needs one; heartbeats need none
        self.alive = [True] * voters
        self._stale: set[tuple[int, int]] = set()
        self._ticked = [0] * voters  # the ticks that each voter has counted
        self._due_s = [math.inf] * voters  # each voter's earliest wake-up in the queue
        self._arrived_s = [[-math.inf] * voters for _ in range(voters)]
        self._queue: list[tuple[float, int, int, RaftMessage | None]] = []
        self._sequence = itertools.count()
        for i in range(voters):
            self._schedule_wake_up(i)

    # ---- actions of an operator or a fault ----------------------------------------------------------------------

    def cut(self, links: Iterable[tuple[int, int]]) -> None:
        """Block all further messages on the directed (sender, receiver) *links*."""
        for sender, receiver in links:
            self.linked[sender][receiver] = False

    def heal(self) -> None:
        """Unblock all links."""
        self.linked = [[True] * len(row) for row in self.linked]

    def relink(
        self,
        delays_s: NDArray,
        *,
        jitter_s: NDArray | None = None,
        loss: NDArray | None = None,
        passes: NDArray | None = None,
    ) -> None:
        """Set the delay, jitter, packet loss and connectivity of all links, as (sender, receiver) matrices.

        *passes* is True where a link is connected. By default all links are connected, without jitter or loss.
        """
        zeros = np.zeros_like(delays_s, float)
        self.delays_s = np.asarray(delays_s, float).tolist()
        self.jitter_s = (zeros if jitter_s is None else jitter_s).tolist()
        self.packet_loss = (zeros if loss is None else loss).tolist()
        self.linked = (zeros == 0 if passes is None else passes).tolist()

    def crash(self, member: int) -> None:
        """Stop *member*. Its messages in flight still arrive. Its streams break, which the next message discovers."""
        self.alive[member] = False
        if self.profile.stale_streams:
            others = (i for i in range(len(self.voters)) if i != member)
            self._stale.update(pair for i in others for pair in ((i, member), (member, i)))

    def restart(self, member: int) -> Iterator[VoterChange]:
        """Restart *member* from its persisted state. A sole voter (solo ordering) becomes leader at once."""
        self.alive[member] = True
        self.phases_s[member] = float(self.now_s % self.profile.tick_s)
        self._ticked[member] = self._ticks_until(member, self.now_s)
        before = self.voters[member]
        yield from self._apply(member, become_follower(before, before.term, NO_MEMBER, self._offered))
        if len(self.voters) == 1:
            yield from self._apply(member, *campaign(self.voters[member], self._offered))

    def propose(self, member: int, count: int = 1) -> Iterator[VoterChange]:
        """Submit *count* entries to *member*. Only a leader accepts them."""
        if self.alive[member]:
            yield from self._apply(member, *propose(self.voters[member], count))

    # ---- the clock ----------------------------------------------------------------------------------------------

    @property
    def next_s(self) -> float:
        """The time of the next event; inf if all voters are down."""
        return self._queue[0][0] if self._queue else math.inf

    def advance(self, until_s: float) -> Iterator[VoterChange]:
        """Process all events up to *until_s*, yielding each voter change."""
        while self._queue and self._queue[0][0] <= until_s:
            self.now_s, _, member, message = heapq.heappop(self._queue)
            if not self.alive[member]:
                self._due_s[member] = math.inf
                continue
            if message is None:
                yield from self._on_wake_up(member)
            else:
                self._count_ticks(member)
                yield from self._apply(member, *step(self.voters[member], message, self._offered))
        self.now_s = max(self.now_s, until_s)

    def run(self, duration_s: float) -> None:
        """Advance the clock by *duration_s*, discarding the voter changes."""
        for _ in self.advance(self.now_s + duration_s):
            pass

    def fast_forward(self, duration_s: float) -> None:
        """Skip *duration_s*, a whole number of ticks, in a steady group that would only exchange heartbeats."""
        ticks = round(duration_s / self.profile.tick_s)
        if not math.isclose(ticks * self.profile.tick_s, duration_s, rel_tol=1e-9, abs_tol=1e-9):
            raise InvariantError(f"cannot skip {duration_s} s: not a whole number of ticks")
        self.now_s += duration_s
        self._queue = [(t + duration_s, number, member, message) for t, number, member, message in self._queue]
        self._ticked = [count + ticks for count in self._ticked]
        self._due_s = [time_s + duration_s for time_s in self._due_s]
        self._arrived_s = [[time_s + duration_s for time_s in row] for row in self._arrived_s]

    # ---- queries ------------------------------------------------------------------------------------------------

    @property
    def leader(self) -> int:
        """The running leader with the highest term; NO_MEMBER if there is none."""
        leading = [v for v in self.voters if v.role is VoterRole.LEADER and self.alive[v.id]]
        return max(leading, key=lambda v: v.term).id if leading else NO_MEMBER

    @property
    def stale_leaders(self) -> list[int]:
        """The other running voters that still consider themselves leader, in older terms."""
        leader = self.leader
        return [v.id for v in self.voters if v.role is VoterRole.LEADER and self.alive[v.id] and v.id != leader]

    @property
    def is_lossy(self) -> bool:
        """True if message or packet loss can delay a heartbeat beyond an election timeout."""
        return self.loss > 0 or any(map(any, self.packet_loss))

    @property
    def is_stalling(self) -> bool:
        """True if the leader's disk writes can delay its heartbeats by about an election timeout."""
        return self.leader != NO_MEMBER and self.persist_s[self.leader] >= self.profile.election_timeout_s / 2

    def is_writable(self) -> bool:
        """Return True if a write submitted to the leader now would commit, provided nothing changes."""
        if self.leader == NO_MEMBER:
            return False
        leader = self.voters[self.leader]
        reached = [v for v in self.voters if v.term <= leader.term and self._is_connected(leader.id, v.id)]
        return leader.log.term_at(leader.commit) == leader.term and len(reached) >= leader.rules.quorum

    def is_steady(self) -> bool:
        """Return True if only heartbeats and futile campaigns remain, so that ``fast_forward`` is safe.

        Every voter connected to the leader must follow it. No other voter may be able to win an election, raise the
        term or disturb the followers.
        """
        if not self.is_writable():
            return False
        leader = self.voters[self.leader]
        following = [v for v in self.voters if self._is_connected(leader.id, v.id)]
        separated = [v for v in self.voters if self.alive[v.id] and not self._is_connected(leader.id, v.id)]
        return all(
            v.leader == leader.id and v.log == leader.log and v.commit == leader.commit and v.term == leader.term
            for v in following
        ) and all(self._is_at_rest(voter, following) for voter in separated)

    def _is_connected(self, voter: int, other: int) -> bool:
        """Return True if the two voters are the same, or both run and can exchange messages."""
        both = self.alive[voter] and self.alive[other]
        return voter == other or (both and self.linked[voter][other] and self.linked[other][voter])

    def _is_at_rest(self, voter: Voter, following: Sequence[Voter]) -> bool:
        """Return True if *voter*, which is separated from the leader, will stay as it is.

        That holds if it hears its own leader, leads without CheckQuorum, or campaigns in vain. With PreVote it does not
        raise its term, and the voters in *following* ignore it because of their lease or a cut.
        """
        if voter.leader != NO_MEMBER:
            leader = self.voters[voter.leader]
            is_linked = self.alive[leader.id] and self.linked[leader.id][voter.id]
            stays = voter.role is not VoterRole.LEADER or not voter.rules.check_quorum
            return is_linked and leader.role is VoterRole.LEADER and stays
        listened = any(self.linked[voter.id][v.id] for v in following)
        return voter.rules.pre_vote and (voter.rules.check_quorum or not listened)

    # ---- internals ----------------------------------------------------------------------------------------------

    def _on_wake_up(self, member: int) -> Iterator[VoterChange]:
        """Handle a wake-up of *member*: apply its ticks if it is really due, and otherwise reschedule it."""
        self._due_s[member] = math.inf
        voter = self.voters[member]
        ticks = self._ticks_until(member, self.now_s) - self._ticked[member]
        if ticks < voter.due_ticks:
            self._schedule_wake_up(member)
            return
        self._ticked[member] += ticks
        yield from self._apply(member, *tick(voter, self._offered, ticks))

    def _count_ticks(self, member: int) -> None:
        """Bring the tick count of *member* up to now, without firing a timer, before it handles a message.

        A tick that is due at this instant follows the message.
        """
        passed = self._ticks_until(member, self.now_s) - self._ticked[member]
        if passed > 0 and (ticks := min(passed, self.voters[member].due_ticks - 1)) > 0:
            self._ticked[member] += ticks
            self.voters[member], _ = tick(self.voters[member], 0, ticks)

    def _apply(self, member: int, voter: Voter, messages: Iterable[RaftMessage] = ()) -> Iterator[VoterChange]:
        """Store the new state *voter* of *member*, send its *messages* once persisted, and yield any change."""
        before = self.voters[member]
        self.voters[member] = voter
        if voter.timeout is self._offered:
            self._offered = next(self._timeouts)
        written_s = self.persist_s[member] if messages and before.durable != voter.durable else 0.0
        for message in messages:
            self._send(message, self.now_s + written_s)
        self._schedule_wake_up(member)
        if _visible_state(before) != _visible_state(voter):
            yield VoterChange(self.now_s, before, voter)

    def _send(self, message: RaftMessage, time_s: float) -> None:
        """Queue *message*, sent at *time_s*, unless it is blocked or lost."""
        sender, to = message.sender, message.to
        if not self.linked[sender][to] or (self.loss and self.rng.random() < self.loss):
            return
        if self._stale and (sender, to) in self._stale:
            self._stale.discard((sender, to))
            if not isinstance(message, Append | Heartbeat) and self.voters[to].role is not VoterRole.LEADER:
                return
        delay_s = self.delays_s[sender][to]
        if self.jitter_s[sender][to]:
            delay_s += self.jitter_s[sender][to] * self.rng.random()
        if self.packet_loss[sender][to]:
            resent_s = self._draw_retransmission_s(self.packet_loss[sender][to], delay_s)
            if resent_s > STALLED_S:
                return
            delay_s += resent_s
        arrives_s = max(self._departure_s(sender, time_s) + delay_s, self._arrived_s[sender][to])
        self._arrived_s[sender][to] = arrives_s
        heapq.heappush(self._queue, (arrives_s, next(self._sequence), to, message))

    def _departure_s(self, sender: int, time_s: float) -> float:
        """Return when a message sent at *time_s* departs. A sender with a slow disk sends only between writes.

        Such a member is assumed to write continuously. etcd and etcdraft write and send in one loop
        (etcdserver/raft.go, etcdraft/node.go).
        """
        write_s = self.persist_s[sender]
        if write_s <= self.profile.persist_s:
            return time_s
        return math.ceil(time_s / write_s - 1e-9) * write_s

    def _draw_retransmission_s(self, loss: float, delay_s: float) -> float:
        """Draw the delay that packet loss adds to a message. TCP's retransmission timeout doubles each time."""
        lost = min(int(self.rng.geometric(1 - loss)) - 1, TRIES) if loss < 1 else TRIES
        return float(retransmission_s(np.array(lost), MIN_RTO_S + 2 * delay_s)) if lost else 0.0

    def _schedule_wake_up(self, member: int) -> None:
        """Schedule a wake-up for when *member* is next due. An early wake-up is harmless."""
        tick_number = self._ticked[member] + self.voters[member].due_ticks
        due_s = self.phases_s[member] + tick_number * self.profile.tick_s
        if due_s < self._due_s[member]:
            self._due_s[member] = due_s
            heapq.heappush(self._queue, (due_s, next(self._sequence), member, None))

    def _ticks_until(self, member: int, time_s: float) -> int:
        """Count the Raft ticks of *member* up to *time_s*.

        A small epsilon keeps rounding errors from dropping a tick that falls exactly on *time_s*, even after years.
        """
        return math.floor((time_s - self.phases_s[member]) / self.profile.tick_s + 1e-6)

    def _draw_timeouts(self) -> Iterator[Timeout]:
        """Yield random election timeouts forever, from ``election_ticks`` to just under twice that."""
        low = self.profile.election_ticks
        while True:
            yield from map(Timeout, self.rng.integers(low, 2 * low, DRAWS).tolist())


def uniform_delays(delay_s: float, voters: int) -> NDArray:
    """Return a (voters, voters) matrix with *delay_s* between all pairs of different voters."""
    return delay_s * (1.0 - np.eye(voters))
