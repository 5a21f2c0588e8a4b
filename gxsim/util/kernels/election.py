"""Simulate many Raft elections at once, message by message, with the rules of etcd-io/raft.

These are the rules of ``raft/voter.py`` for the time between the failure of a leader and the next election win, when
there are no entries or heartbeats. Times are integer microseconds, so that tick boundaries are exact. Each array row is
one group, and each step handles the earliest event of every group. A directed link holds at most one message of each
kind, so the link delay must stay below the election timeout.
"""

from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

FOLLOWER, PRE_CANDIDATE, CANDIDATE = 0, 1, 2
NEVER = np.iinfo(np.int64).max // 4
NO_MEMBER = -1
KINDS = 4  # PreVote, Vote, and their responses
GROUPS_AT_ONCE = 8192  # batch size: small enough for the cache, large enough to amortise numpy calls
PerGroup = NDArray | int  # a value for each group, or one for all


@dataclass(frozen=True, slots=True, kw_only=True)
class ElectionConfig:
    """The parameters of an election among the survivors of a leader failure.

    ``delays_us`` has the one-way delays from row to column: (survivors, survivors), or (trials, survivors, survivors)
    for different links in each trial. ``voters`` includes failed members. ``persist_us`` delays messages that need a
    disk write first. ``stale`` marks links that lose their first message. An election that takes longer than
    ``give_up_ticks`` has no result.
    """

    voters: int
    tick_us: int
    delays_us: NDArray
    jitter_us: int = 0
    loss: float = 0.0
    persist_us: int = 0
    election_ticks: int = 10
    pre_vote: bool = True
    check_quorum: bool = True
    stale: NDArray | None = None
    give_up_ticks: int = 600


@dataclass(frozen=True, slots=True, kw_only=True)
class Elections:
    """The outcome of each trial, in microseconds since the crash. One without a result has NEVER and NO_MEMBER."""

    first_campaign_us: NDArray
    new_leader_us: NDArray
    leader: NDArray
    terms: NDArray


def simulate_elections(
    config: ElectionConfig, heard_us: NDArray, phases_us: NDArray, rng: np.random.Generator
) -> Elections:
    """Simulate one election per row of *heard_us* (trials, survivors): when each survivor last heard the leader.

    *phases_us* are the offsets within a tick at which each survivor's clock ticks.
    """
    trials = len(heard_us)
    times = np.full((3, trials), NEVER)
    terms = np.zeros(trials, np.int64)
    for start in range(0, trials, GROUPS_AT_ONCE):
        rows = slice(start, min(start + GROUPS_AT_ONCE, trials))
        batch_config = config if config.delays_us.ndim == 2 else replace(config, delays_us=config.delays_us[rows])
        _Groups(batch_config, heard_us[rows], phases_us[rows], rng).run(times[:, rows], terms[rows])
    leader = np.where(times[1] < NEVER, times[2], NO_MEMBER)
    return Elections(first_campaign_us=times[0], new_leader_us=times[1], leader=leader, terms=terms)


def draw_last_heard(
    config: ElectionConfig,
    delays_us: NDArray,
    rng: np.random.Generator,
    *,
    trials: int,
    heartbeat_ticks: int = 1,
    proposals_per_tick: int = 0,
) -> NDArray:
    """Draw when each survivor receives the last message of a leader that crashes at time 0, as (trials, survivors).

    *delays_us* from the leader is (survivors,) or (trials, survivors). An idle leader sends only heartbeats. A leader
    under steady load sends each proposal after its own disk write, and again once a majority has it; its delays must be
    the same in all trials.
    """
    tick_us, persist_us = config.tick_us, config.persist_us
    interval = tick_us // proposals_per_tick if proposals_per_tick else tick_us * heartbeat_ticks
    back = 1 + (int(delays_us.max()) + config.jitter_us + persist_us) // interval + (20 if config.loss else 0)
    sent = -rng.integers(0, interval, (trials, 1)) - interval * np.arange(back)  # (trials, back), latest first
    if proposals_per_tick:
        round_trip = np.sort(2 * delays_us + 2 * persist_us)[max(0, (len(delays_us) + 1) // 2 - 1)]
        offsets = np.array([persist_us, round_trip])  # a proposal leaves, and its commit is announced
        proposed = -rng.integers(0, interval, (trials, 1)) - interval * np.arange(back + 1 + round_trip // interval)
        sent = (proposed[..., None] + offsets).reshape(trials, -1)
        sent = -np.sort(-np.where(sent < 0, sent, -NEVER), axis=1)
    arrives = np.empty((trials, delays_us.shape[-1]), np.int64)
    for survivor in range(delays_us.shape[-1]):
        arrival = sent + delays_us[..., survivor, None]
        if config.jitter_us:
            arrival = arrival + rng.integers(0, config.jitter_us + 1, sent.shape)
        if config.loss:
            arrival = np.where(rng.random(sent.shape) < config.loss, -NEVER, arrival)
        arrives[:, survivor] = arrival.max(axis=1)  # links preserve order
    return arrives


def _positions(chosen: NDArray) -> NDArray:
    """Return the indices of True, like ``np.flatnonzero`` but without its overhead, which dominates for few groups."""
    return chosen.nonzero()[0]


class _Groups:
    """The state of one batch of groups. Arrays are (groups, survivors) or (groups, links), flattened for indexing."""

    def __init__(self, config: ElectionConfig, heard_us: NDArray, phases_us: NDArray, rng: np.random.Generator):
        self.config, self.rng = config, rng
        groups, self.size = heard_us.shape
        shape = groups * self.size
        self.links = self.size**2
        self.columns = KINDS * self.links + self.size
        self.quorum = config.voters // 2 + 1
        self.lost_votes = config.voters - self.quorum  # more rejections than this lose a campaign
        self.delays = config.delays_us.astype(np.int64).ravel()
        self.has_own_links = config.delays_us.ndim == 3  # each group has its own delays
        self.phase = phases_us.astype(np.int64).ravel()
        self.reset_tick = (heard_us.ravel() - self.phase) // config.tick_us
        self.term = np.zeros(shape, np.int64)
        self.vote = np.full(shape, self.size, np.int64)  # all voted for the failed leader
        self.role = np.zeros(shape, np.int8)
        self.leaderless = np.zeros(shape, bool)
        self.timeout = self._draw_timeouts(shape)
        self.granted, self.rejected = np.zeros(shape, np.int64), np.zeros(shape, np.int64)
        self.message_terms = np.zeros(groups * KINDS * self.links, np.int64)  # of messages in flight
        self.yes = np.zeros(groups * KINDS * self.links, bool)
        self.arrived = np.full(groups * self.links, -NEVER)
        stale = np.zeros((self.size, self.size), bool) if config.stale is None else config.stale
        self.stale = np.tile(stale.ravel(), groups)
        self.when = np.full(groups * self.columns, NEVER)
        # lookup tables by column are faster than dividing
        self.kind_of, link = np.divmod(np.arange(self.columns), self.links)
        self.sender_of, self.to_of = np.divmod(link, self.size)
        voters = np.arange(shape)
        self._set_due(voters // self.size, voters % self.size)

    def run(self, times: NDArray, terms: NDArray) -> None:
        """Handle events until every group has a leader or gives up.

        Fills *times* (first campaign, new leader's time, new leader) and *terms* in place.
        """
        give_up = self.config.give_up_ticks * self.config.tick_us
        when = self.when.reshape(-1, self.columns)
        times[0] = when.min(axis=1)
        groups = np.arange(len(when))
        while len(groups):
            is_mostly_active = 2 * len(groups) > len(when)  # then copying their rows is slower than searching all
            column = when.argmin(axis=1)[groups] if is_mostly_active else when.take(groups, axis=0).argmin(axis=1)
            event = groups * self.columns + column
            now = self.when[event]
            self.when[event] = NEVER
            won, node = self._handle(groups, column, now)
            times[1, won], times[2, won] = self.now_won, node
            terms[won] = self.term[won * self.size + node]
            groups = groups[(now < give_up) & (times[2][groups] == NEVER)]

    def _handle(self, groups: NDArray, column: NDArray, now: NDArray) -> tuple[NDArray, NDArray]:
        """Handle one event per group. Return the groups that elected a leader, and those leaders."""
        kind, sender, to = self.kind_of[column], self.sender_of[column], self.to_of[column]
        if len(due := _positions(kind == KINDS)):
            self._campaign(groups[due], to[due], now[due])
        if len(asks := _positions(kind < 2)):
            self._request(groups[asks], sender[asks], to[asks], kind[asks] == 1, now[asks])
        won = answers = _positions((kind == 2) | (kind == 3))
        if len(answers):
            won = self._response(groups[answers], sender[answers], to[answers], kind[answers] == 3, now[answers])
        won = answers[won]
        self.now_won = now[won]
        return groups[won], to[won]

    # ---- what voters do -----------------------------------------------------------------------------------------

    def _campaign(self, groups: NDArray, node: NDArray, now: NDArray) -> None:
        """Start a pre-vote or a vote at each *node* whose election timeout has expired."""
        if not self.config.pre_vote:
            self._become_candidate(groups, node, now)
            return
        at = groups * self.size + node
        self.reset_tick[at] = self._tick(at, now)
        self.role[at] = PRE_CANDIDATE
        self.leaderless[at] = True
        self.granted[at], self.rejected[at] = 1 << node, 0
        self._set_due(groups, node)
        self._ask(groups, node, 0, self.term[at] + 1, now)

    def _become_candidate(self, groups: NDArray, node: NDArray, now: NDArray) -> None:
        """Make each *node* a candidate in the next term, and request votes."""
        at = groups * self.size + node
        self.term[at] += 1
        self._reset(groups, node, now)
        self.role[at], self.vote[at] = CANDIDATE, node
        self.granted[at] = 1 << node
        self._ask(groups, node, 1, self.term[at], now + self.config.persist_us)

    def _request(self, groups: NDArray, sender: NDArray, to: NDArray, real: NDArray, now: NDArray) -> None:
        """Handle Vote requests, or PreVote where *real* is False. A voter within its leader lease ignores them."""
        at = groups * self.size + to
        message_term = self.message_terms[(groups * KINDS + real) * self.links + sender * self.size + to]
        ahead = message_term > self.term[at]
        if self.config.check_quorum:
            elapsed = self._tick(at, now) - self.reset_tick[at]
            leased = ~self.leaderless[at] & (elapsed < self.config.election_ticks)
            heard = _positions(~(ahead & leased) & ((message_term >= self.term[at]) | ~real))
        else:
            heard = _positions((message_term >= self.term[at]) | ~real)
        if len(heard) < len(groups):
            groups, sender, to, real, now = (a[heard] for a in (groups, sender, to, real, now))
            at, message_term, ahead = at[heard], message_term[heard], ahead[heard]
        newer = _positions(ahead & real)
        self.term[at[newer]] = message_term[newer]
        self.vote[at[newer]] = NO_MEMBER
        self._reset(groups[newer], to[newer], now[newer])
        term, vote = self.term[at], self.vote[at]
        free = (vote == sender) | ((vote == NO_MEMBER) & self.leaderless[at])
        granted = (free & (message_term == term)) | (~real & ahead)
        cast = _positions(granted & real)
        self.vote[at[cast]] = sender[cast]
        self.reset_tick[at[cast]] = self._tick(at[cast], now[cast])
        self._set_due(groups[cast], to[cast])
        leaves = now + np.where(granted & real, self.config.persist_us, 0)
        self._send(groups, to, sender, 2 + real, np.where(granted, message_term, term), granted, leaves)

    def _response(self, groups: NDArray, sender: NDArray, to: NDArray, real: NDArray, now: NDArray) -> NDArray:
        """Count vote responses, and return the positions of those that elect a leader."""
        at = groups * self.size + to
        slot = (groups * KINDS + 2 + real) * self.links + sender * self.size + to
        message_term, yes = self.message_terms[slot], self.yes[slot]
        newer = _positions((message_term > self.term[at]) & (real | ~yes))
        self.term[at[newer]], self.vote[at[newer]] = message_term[newer], NO_MEMBER
        self._reset(groups[newer], to[newer], now[newer])
        counts = (message_term >= self.term[at]) & (self.role[at] == np.where(real, CANDIDATE, PRE_CANDIDATE))
        bit = np.where(counts & ((self.granted[at] | self.rejected[at]) >> sender & 1 == 0), 1 << sender, 0)
        self.granted[at] |= np.where(yes, bit, 0)
        self.rejected[at] |= np.where(yes, 0, bit)
        majority = counts & (np.bitwise_count(self.granted[at]) >= self.quorum)
        if len(stand := _positions(majority & ~real)):
            self._become_candidate(groups[stand], to[stand], now[stand])
        beaten = _positions(counts & (np.bitwise_count(self.rejected[at]) > self.lost_votes))
        self._reset(groups[beaten], to[beaten], now[beaten])
        return _positions(majority & real)

    # ---- bookkeeping --------------------------------------------------------------------------------------------

    def _reset(self, groups: NDArray, node: NDArray, now: NDArray) -> None:
        """Make each *node* a follower without a leader, with a new random election timeout."""
        if not len(groups):
            return
        at = groups * self.size + node
        self.role[at] = FOLLOWER
        self.leaderless[at] = True
        self.granted[at] = self.rejected[at] = 0
        self.reset_tick[at] = self._tick(at, now)
        self.timeout[at] = self._draw_timeouts(len(at))
        self._set_due(groups, node)

    def _set_due(self, groups: NDArray, node: NDArray) -> None:
        """Schedule the election timeout of each *node*."""
        at = groups * self.size + node
        due = self.phase[at] + (self.reset_tick[at] + self.timeout[at]) * self.config.tick_us
        self.when[groups * self.columns + KINDS * self.links + node] = due

    def _tick(self, at: NDArray, now: NDArray) -> NDArray:
        """Return the number of the latest tick of the voters at the flat indices *at*."""
        return (now - self.phase[at]) // self.config.tick_us

    def _draw_timeouts(self, count: int) -> NDArray:
        return self.rng.integers(self.config.election_ticks, 2 * self.config.election_ticks, count)

    def _ask(self, groups: NDArray, node: NDArray, kind: int, term: NDArray, leaves: NDArray) -> None:
        """Send a vote request to every other survivor."""
        # with both, their random draws must alternate per receiver
        if not (self.config.jitter_us and self.config.loss):
            tos, others = np.nonzero(node != np.arange(self.size)[:, None])
            self._send(groups[others], node[others], tos, kind, term[others], False, leaves[others])
            return
        for to in range(self.size):
            others = _positions(node != to)
            self._send(groups[others], node[others], to, kind, term[others], False, leaves[others])

    def _send(
        self,
        groups: NDArray,
        sender: NDArray,
        to: PerGroup,
        kind: PerGroup,
        term: NDArray,
        yes: PerGroup,
        leaves: NDArray,
    ) -> None:
        """Send messages with delay, jitter and loss. Each link preserves the order of its messages."""
        link = sender * self.size + to
        at = groups * self.links + link
        arrives = leaves + self.delays[at if self.has_own_links else link]
        if self.config.jitter_us:
            arrives += self.rng.integers(0, self.config.jitter_us + 1, len(arrives))
        if self.config.jitter_us or self.config.persist_us:
            arrives = np.maximum(arrives, self.arrived[at])
            self.arrived[at] = arrives
        if self.config.loss:
            arrives = np.where(self.rng.random(len(arrives)) < self.config.loss, NEVER, arrives)
        if self.config.stale is not None:
            arrives = np.where(self.stale[at], NEVER, arrives)
            self.stale[at] = False
        slot = (groups * KINDS + kind) * self.links + link
        self.message_terms[slot], self.yes[slot] = term, yes
        self.when[groups * self.columns + kind * self.links + link] = arrives
