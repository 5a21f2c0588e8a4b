"""The data model of a Fabric channel in one run, and of the times at which its transactions pass each stage."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.connections import Pick, Server, ServerPool, find_raft_blocks
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.fabric.peer_costs import FITTED, FittedCosts, PeerWork, compute_peer_work
from gxsim.fabric.resources import UNKNOWN, PeerResources, ResourceHistory, resources_at
from gxsim.model.spec.ledger import GATEWAY, Ledger
from gxsim.util.kernels.batching import BlockCutterRules
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import (
    ALWAYS,
    Windows,
    combine_windows,
    intersect_windows,
    subtract_windows,
    union_windows,
)

EXECUTIONS = 8  # assumed concurrency of chaincode whose duration the Model configures
StepFunction = tuple[NDArray, NDArray]  # a step function: the times of changes, and the value from each on
# Each stage of a transaction, with the field that holds its end time. It starts when the previous stage ends.
STAGES = {
    "outbox": "taken_s",
    "submission": "proposed_s",
    "endorsement": "endorsed_s",
    "broadcast": "arrival_s",
    "ordering": "handled_s",
    "consensus": "ordered_s",
    "delivery": "delivered_s",
    "validation and commit": "committed_s",
    "projection": "projected_s",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Channel:
    """One Fabric channel in one run: when each of its components is available.

    Attributes
    ----------
    orderer_names : tuple of str
        The voter name of each of the ``orderers``, if the channel was built from a run.
    outbox : Windows
        When the outbox database can be read and written.
    peers : mapping of str to Windows
        When each peer, by Service, responds and can write. A peer that is not listed always does.
    peer_servers : mapping of str to Server
        How each peer's process stopped, which decides what happens to its connections.
    pick : Pick
        Which orderer and chaincode pod the peers are connected to.
    chaincode_streams : mapping
        When each organisation's stream to the chaincode works, for each pick.
    rate : float
        Proposals per second. By default a chaincode is always running.
    delays, open : mapping
        One-way network delay of each route, and when messages get through. The routes are ``endorse/ORGANISATION``,
        ``relay/ORGANISATION`` (from the gateway), ``submit``, ``forward``, ``deliver/PEER`` and ``event``. The
        chaincode is ``chaincode/ORGANISATION`` away on average, between ``nearest/...`` and ``farthest/...``. A route
        that is not listed has no delay and is always open.
    sent_to_old_leader : StepFunction
        The fraction of submissions that a partitioned leader acknowledges but never orders.
    resources : mapping of str to ResourceHistory
        The resources of each peer over time.
    selected_peers : tuple of str
        The endorsing peers whose pods the event peer's Service selects. Empty if the event peer is a peer of its own.
    """

    ledger: Ledger
    leader_terms: LeaderTerms = field(default_factory=lambda: LeaderTerms.unbroken(0.004))
    orderers: tuple[Server, ...] = field(default_factory=lambda: (Server(),))
    orderer_names: tuple[str, ...] = ()
    outbox: Windows = field(default_factory=lambda: ALWAYS)
    submitter: Windows = field(default_factory=lambda: ALWAYS)
    chaincode: Windows = field(default_factory=lambda: ALWAYS)
    peers: Mapping[str, Windows] = field(default_factory=dict)
    peer_servers: Mapping[str, Server] = field(default_factory=dict)
    pick: Pick = Pick.WORST
    chaincode_streams: Mapping[Pick, Mapping[str, Windows]] = field(default_factory=dict)
    rate: float = math.inf
    projector: Windows = field(default_factory=lambda: ALWAYS)
    delays: Mapping[str, StepFunction] = field(default_factory=dict)
    open: Mapping[str, Windows] = field(default_factory=dict)
    sent_to_old_leader: StepFunction = field(default_factory=lambda: (np.zeros(1), np.zeros(1)))
    resources: Mapping[str, ResourceHistory] = field(default_factory=dict)
    selected_peers: tuple[str, ...] = ()
    fitted: FittedCosts = FITTED

    def peer_resources(self, peer: str, time_s: float = 0.0) -> PeerResources:
        """Return the resources of *peer* at *time_s*, or the defaults if it has no pod."""
        return resources_at(self.resources[peer], time_s) if peer in self.resources else UNKNOWN

    def delay_s(self, name: str, at_s: NDArray) -> NDArray:
        """Return the one-way delay on the route *name* for messages sent at *at_s*, including the cost of a hop."""
        if name not in self.delays:
            return np.full(len(at_s), self.ledger.costs.hop_s)
        return self.ledger.costs.hop_s + at(*self.delays[name], at_s)

    def open_windows(self, name: str) -> Windows:
        """Return the windows in which messages get through on the route *name*."""
        return self.open.get(name, ALWAYS)

    def peer_server(self, peer: str) -> Server:
        """Return *peer* as its clients' connections see it."""
        return self.peer_servers.get(peer) or Server(up=self.peers.get(peer, ALWAYS))

    def orderer_pool(self) -> ServerPool:
        """Create the pool that submissions pick an orderer from. A persistent stream blocks only its own messages."""
        ledger, patience = self.ledger, self.ledger.patience
        if ledger.broadcast != GATEWAY:
            return ServerPool(self.orderers, patience)
        return ServerPool(
            self.orderers, patience, timeout_s=patience.gateway_timeout_s, max_concurrent=ledger.costs.submitters
        )

    def endorser_pools(self) -> list[ServerPool]:
        """Create the pool that proposals pick a peer from, for each organisation.

        A gateway prefers itself, and otherwise the highest peers, so it avoids a silent one from the next block on.
        """
        ledger, has_gateway = self.ledger, self.ledger.broadcast == GATEWAY
        return [
            ServerPool(
                [self.peer_server(peer) for peer in peers],
                ledger.patience,
                timeout_s=ledger.patience.gateway_timeout_s if has_gateway else np.inf,
                max_concurrent=ledger.costs.submitters,
                avoided_after_s=ledger.batch_timeout_s if has_gateway else np.inf,
            )
            for peers in ledger.endorsers.values()
            if not (has_gateway and ledger.event_peer in peers)
        ]

    @property
    def ordering(self) -> Windows:
        """The windows in which a leader, if there is one, is not blocked by a redial."""
        return subtract_windows(ALWAYS, [find_raft_blocks(self.orderers, self.leader_terms, self.ledger.patience)])

    @property
    def up(self) -> dict[str, Windows]:
        """The availability windows of every peer of the ledger, by Service."""
        return {peer: self.peers.get(peer, ALWAYS) for peer in self.ledger.peers}

    @property
    def submitting(self) -> Windows:
        """The windows in which both a submitter and the outbox database are available."""
        return intersect_windows(self.submitter, self.outbox)

    @property
    def endorsing(self) -> list[Windows]:
        """The windows, for each organisation, in which one of its peers and the chaincode are reachable."""
        up, streams, windows = self.up, self.chaincode_streams.get(self.pick, {}), []
        for name, peers in self.ledger.endorsers.items():
            any_peer = union_windows([up[peer] for peer in peers])
            needed = [any_peer, self.chaincode, streams.get(name, ALWAYS), self.open_windows(f"endorse/{name}")]
            windows.append(combine_windows(needed, len(needed)))
        return windows

    @property
    def endorsements(self) -> int:
        """The number of organisations that must endorse a transaction."""
        return self.ledger.endorsements

    @property
    def gateway_organisation(self) -> str:
        """The organisation of the event peer, which is assumed to be the clients' gateway.

        Empty if it does not endorse.
        """
        return self.ledger.peers[self.selected_peers[0] if self.selected_peers else self.ledger.event_peer]

    @property
    def gateway_limit(self) -> int:
        """The maximum number of concurrent requests at the gateway, or 0 for no limit.

        A client that waits for a commit status counts as one (internal/peer/node/grpc_limiters.go).
        """
        ledger = self.ledger
        if ledger.gateway_limit is not None:
            return ledger.gateway_limit
        return self.peer_resources(ledger.event_peer).gateway_limit if ledger.broadcast == GATEWAY else 0

    @property
    def max_in_flight(self) -> int:
        """The maximum number of commands between proposal and commit, or 0 for no limit."""
        limits = (self.gateway_limit, self.ledger.costs.submitters if self.ledger.waits_for_commit else 0)
        return min(filter(None, limits), default=0)

    @property
    def can_fill_gateway(self) -> bool:
        """Whether more commands can be in flight than the gateway accepts."""
        is_within = self.ledger.waits_for_commit and self.ledger.costs.submitters <= self.gateway_limit
        return self.gateway_limit > 0 and not is_within

    @property
    def executions(self) -> float:
        """The maximum number of concurrent chaincode executions per organisation, or inf if only CPUs limit them."""
        costs = self.ledger.costs
        return costs.endorse_servers or (math.inf if costs.endorse_s is None else EXECUTIONS)

    @property
    def work(self) -> PeerWork:
        """A peer's cost per transaction and block, at the geometric mean of ``costs.scale``."""
        low, high = self.ledger.costs.scale or (1.0, 1.0)
        return compute_peer_work(self.ledger, self.fitted, math.sqrt(low * high))

    @property
    def endorsement_s(self) -> float:
        """The time that an idle peer takes to answer a proposal."""
        configured_s = self.ledger.costs.endorse_s
        return self.work.endorse_s if configured_s is None else configured_s

    @property
    def full_block(self) -> int:
        """The number of transactions in a block that is cut by count or size."""
        ledger = self.ledger
        return min(ledger.max_message_count, max(1, ledger.preferred_max_bytes // ledger.costs.transaction_bytes))

    @property
    def cutting(self) -> BlockCutterRules:
        """The configuration of the orderers' block cutter."""
        ledger = self.ledger
        return BlockCutterRules(
            batch_timeout_s=ledger.batch_timeout_s,
            max_message_count=ledger.max_message_count,
            preferred_max_bytes=ledger.preferred_max_bytes,
            max_inflight_blocks=ledger.max_inflight_blocks,
            write_s=ledger.costs.write_s,
            write_s_per_byte=1 / ledger.costs.write_rate_bytes,
            commit_s=tuple(self.leader_terms.commit_s.tolist()),
            commit_from_s=tuple(self.leader_terms.commit_from_s.tolist()),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Transactions:
    """Transactions in flight, as one array per timestamp. A time is NaN until that stage is passed.

    ``read_s`` is when the transaction was endorsed, which may be long ago for a resubmitted envelope.
    ``acknowledged_s`` and ``answered_s`` are the first and the latest response of an orderer. ``original_s`` is when an
    earlier attempt of the same command was committed, or inf.
    """

    created_s: NDArray
    taken_s: NDArray
    proposed_s: NDArray
    endorsed_s: NDArray
    read_s: NDArray
    acknowledged_s: NDArray
    answered_s: NDArray
    arrival_s: NDArray
    handled_s: NDArray
    original_s: NDArray
    attempts: NDArray

    @classmethod
    def from_created(cls, created_s: NDArray) -> Transactions:
        """Create new outbox entries, whose ``arrival_s`` is their creation time."""
        unset, never = np.full(len(created_s), np.nan), np.full(len(created_s), np.inf)
        columns = dict.fromkeys(cls.__slots__, unset) | {"created_s": created_s, "arrival_s": created_s}
        return cls(**columns | {"original_s": never, "attempts": np.zeros(len(created_s), np.int64)})

    def __len__(self) -> int:
        return len(self.created_s)

    def pick(self, rows: NDArray | slice) -> Transactions:
        """Select *rows* by mask, indices or slice."""
        return Transactions(**{name: getattr(self, name)[rows] for name in self.__slots__})

    def split(self, by: str, until_s: float) -> tuple[Transactions, Transactions]:
        """Split into the transactions whose column *by* is at most *until_s*, and the rest.

        That column must be sorted.
        """
        return self.split_at(int(getattr(self, by).searchsorted(until_s, "right")))

    def split_at(self, count: int) -> tuple[Transactions, Transactions]:
        """Split into the first *count* transactions and the rest."""
        if count >= len(self):
            return self, NO_TRANSACTIONS
        return (self.pick(slice(0, count)), self.pick(slice(count, None))) if count else (NO_TRANSACTIONS, self)

    def merged(self, other: Transactions) -> Transactions:
        """Merge with *other* in order of ``arrival_s``. Both must be sorted by it."""
        if not len(self) or not len(other):
            return self if len(self) else other
        combined = concatenate([self, other])
        return (
            combined
            if self.arrival_s[-1] <= other.arrival_s[0]
            else combined.pick(np.argsort(combined.arrival_s, kind="stable"))
        )


NO_TRANSACTIONS = Transactions.from_created(np.empty(0))


def concatenate(parts: list[Transactions]) -> Transactions:
    """Concatenate *parts* in order."""
    filled = [part for part in parts if len(part)] or parts[:1]
    if len(filled) == 1:
        return filled[0]
    return Transactions(
        **{name: np.concatenate([getattr(part, name) for part in filled]) for name in Transactions.__slots__}
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class TransactionSpan:
    """The transactions that entered blocks in one time span, in block order. Arrays have one entry per transaction.

    ``attempts`` counts submissions. ``acknowledged_s`` is an orderer's first response, which does not guarantee
    ordering. ``again`` marks resubmissions of a command that is already in a block. ``valid`` is False after an MVCC
    read conflict and for a duplicate envelope.

    ``left_outbox_s`` has the first acknowledgement of each command submitted in the span, whether or not it is in a
    block. The span ends at ``until_s``, and no later span has an earlier acknowledgement, block or commit.
    """

    created_s: NDArray
    taken_s: NDArray
    proposed_s: NDArray
    endorsed_s: NDArray
    acknowledged_s: NDArray
    arrival_s: NDArray
    handled_s: NDArray
    ordered_s: NDArray
    delivered_s: NDArray
    committed_s: NDArray
    projected_s: NDArray
    attempts: NDArray
    again: NDArray
    valid: NDArray
    block_s: NDArray  # per block: when the orderers committed it
    block_transactions: NDArray  # per block
    peer_s: NDArray  # shape (peers, blocks): when each peer committed it, in the ledger's peer order
    lost: int
    refused: int  # rejected at first by a full gateway
    until_s: float
    left_outbox_s: NDArray


def poisson_arrivals(
    rate: float, horizon_s: float, rng: np.random.Generator, chunk: int = 250_000
) -> Iterator[NDArray]:
    """Yield sorted Poisson arrival times at *rate* per second up to *horizon_s*, in chunks of at most *chunk*."""
    now_s = 0.0
    while now_s < horizon_s and rate > 0:
        times_s = now_s + np.cumsum(rng.exponential(1 / rate, chunk))
        now_s = float(times_s[-1])
        yield times_s[times_s < horizon_s]
