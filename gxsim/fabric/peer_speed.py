"""Compute how fast a channel's peers endorse and commit at a given time, from their work and resources.

A queue whose speed changes during a run processes each job at the speed that holds when it starts.
"""

import copy
import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_costs import PeerWork
from gxsim.fabric.resources import PeerHost, PeerResources
from gxsim.model.spec.ledger import COUCHDB
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import next_up, within

CFS_PERIOD_S = 0.1  # the kubelet's cpuCFSQuotaPeriod; a container can use one period's quota in a burst
# Per block: private data, block file, block index, state and history (commit in core/ledger/kvledger/kv_ledger.go).
SYNCHRONOUS_WRITES = 5
# Per block: read versions, write documents, read and write the savepoint (statecouchdb/statecouchdb.go).
COUCHDB_ROUND_TRIPS, COUCHDB_WRITES = 4, 2


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerSpeed:
    """The processing times of one peer. It handles blocks one at a time: parallel validation, then a serial commit.

    All of its work must also fit within its CPUs. ``endorsing_s`` is how long endorsement occupies all of them, per
    transaction of the channel. ``crowded`` is the peer's or its database's node, if CPU contention there slows it down.

    A block waits for running chaincode. ``lock_s`` is such a wait that delays no other block, and ``serial_lock_s`` one
    that is part of ``block_s``.
    """

    resources: PeerResources
    validate_s: float
    commit_s: float
    block_s: float
    cpu_s: float  # how long validating and committing one transaction occupies all its CPUs
    endorsing_s: float
    crowded: PeerHost | None = None
    lock_s: float = 0.0
    serial_lock_s: float = 0.0

    @property
    def computes_s(self) -> float:
        """The peer's total CPU seconds per transaction of the channel."""
        return (self.cpu_s + self.endorsing_s) * self.resources.cpus

    def validation_s(self, sizes: NDArray | float) -> NDArray:
        """Return the time to validate blocks of these *sizes*, without CPU throttling."""
        return np.ceil(sizes / self.resources.validators) * self.validate_s

    def block_time_s(self, sizes: NDArray | float) -> NDArray:
        """Return the time to validate and commit blocks of these *sizes*, without CPU throttling."""
        return self.validation_s(sizes) + self.block_s + sizes * self.commit_s

    def latency_s(self, size: float) -> float:
        """Return the time that an idle peer takes to validate and commit a block of *size* transactions.

        The peer is throttled once it has used one CFS period's CPU quota.
        """
        return self.lock_s + max(float(self.block_time_s(size)), size * self.cpu_s - CFS_PERIOD_S)

    def interval_s(self, size: int) -> float:
        """Return the minimum sustained time per transaction with blocks of *size*."""
        return max(float(self.block_time_s(size)) / size, self.cpu_s + self.endorsing_s)


@dataclass(frozen=True, slots=True, kw_only=True)
class ChannelSpeed:
    """The speed of all ``peers`` of a channel at one time.

    By organisation, ``asked`` is the fraction of proposals that it endorses, and ``endorsing_s`` the minimum time
    between two transactions that its endorsement allows.
    """

    peers: Mapping[str, PeerSpeed]
    asked: Mapping[str, float]
    endorsing_s: Mapping[str, float]
    chaincode_s: Mapping[str, float]  # by organisation: what the distance to its chaincode adds to a proposal
    best: Mapping[str, str]  # by organisation: the peer that commits fastest
    computes_s: Mapping[str, float]  # by node: CPU seconds per transaction of all its peers and databases


@dataclass(frozen=True, slots=True)
class SpeedHistory:
    """The channel's speed from each of ``times_s`` on. The first time is -inf."""

    times_s: NDArray
    paces: tuple[ChannelSpeed, ...]


def build_speed_history(channel: Channel) -> SpeedHistory:
    """Compute the speed of *channel* at every change in its peers' availability or resources."""
    edges_s = [windows.ravel() for windows in (*channel.up.values(), *channel.endorsing)]
    changes_s = [time_s for history in channel.resources.values() for time_s, _ in history]
    for route, (from_s, delays_s) in channel.delays.items():
        if route.startswith("chaincode/"):
            changes_s += from_s[1:][np.diff(delays_s) != 0].tolist()
    times_s = np.unique(np.concatenate([[-np.inf], changes_s, *edges_s]))
    times_s = times_s[times_s < np.inf]
    return SpeedHistory(times_s, tuple(speed_at(channel, time_s) for time_s in times_s.tolist()))


def speed_at(channel: Channel, time_s: float) -> ChannelSpeed:
    """Compute the speed of *channel* at *time_s*.

    An organisation's running peers share its endorsements by CPU count.
    """
    ledger, work, now_s = channel.ledger, channel.work, np.array([time_s])
    resources = {peer: channel.peer_resources(peer, time_s) for peer in ledger.peers}
    up = {peer for peer, windows in channel.up.items() if within(now_s, windows)[0]}
    working = {name: [peer for peer in peers if peer in up] or peers for name, peers in ledger.endorsers.items()}
    cpus = {name: sum(resources[peer].cpus for peer in peers) for name, peers in working.items()}
    asked = _endorsement_shares(channel, cpus, now_s)
    endorsing_s = {name: asked[name] * work.endorse_s / cpus[name] for name in working}
    paces = {
        peer: _peer_speed(channel, work, resources[peer], endorsing_s.get(organisation, 0.0))
        for peer, organisation in ledger.peers.items()
    }
    computes_s, database_s = defaultdict[str, float](float), work.database_s * channel.fitted.couchdb_cpus
    for peer in (pace for name, pace in paces.items() if name in up):
        for host, each_s in ((peer.resources.host, peer.computes_s), (peer.resources.database_host, database_s)):
            if host is not None:
                computes_s[host.name] += each_s
    paces = {name: _apply_node_contention(peer, computes_s) for name, peer in paces.items()}
    chaincode_s = {}
    for name, peers in working.items():
        chaincode_s[name], lock_s = _chaincode_waits_s(channel, name, asked[name], time_s)
        gateway = [ledger.event_peer] if name == channel.gateway_organisation else []
        for member in {*peers, *gateway} if lock_s else ():
            if len(peers) > 1:  # a peer that falls behind gets no proposals until it has caught up
                paces[member] = replace(paces[member], lock_s=lock_s)
            else:
                paces[member] = replace(paces[member], block_s=paces[member].block_s + lock_s, serial_lock_s=lock_s)
    each_s = channel.endorsement_s / channel.executions
    return ChannelSpeed(
        peers=paces,
        asked=asked,
        chaincode_s=chaincode_s,
        computes_s=dict(computes_s),
        endorsing_s={name: max(endorsing_s[name], asked[name] * each_s) for name in working},
        best={
            name: min(peers, key=lambda peer: paces[peer].interval_s(channel.full_block))
            for name, peers in working.items()
        },
    )


def _chaincode_waits_s(channel: Channel, organisation: str, share: float, time_s: float) -> tuple[float, float]:
    """Return the mean time that the distance to the chaincode adds to a proposal, and to a block.

    A running chaincode holds commitRWLock (core/ledger/kvledger/txmgmt/txmgr/lockbased_txmgr.go). A block waits for the
    latest proposal to finish, and new proposals wait for the block. *organisation* gets a *share* of the proposals,
    which are assumed to arrive as a Poisson process.
    """
    ledger, delays = channel.ledger, channel.delays.get(f"chaincode/{organisation}")
    running_s = 2 * ledger.chaincode_round_trips * float(at(*delays, max(time_s, 0.0))) if delays else 0.0
    if not (running_s and share and channel.rate):
        return running_s, 0.0
    rate = share * channel.rate
    lock_s = running_s + math.expm1(-rate * running_s) / rate
    interval_s = min(ledger.batch_timeout_s + 1 / channel.rate, channel.full_block / channel.rate)
    locked_share = lock_s / max(interval_s, lock_s)
    return running_s + locked_share * lock_s / 2, lock_s


def sustained_endorsement_s(channel: Channel, pace: ChannelSpeed, organisation: str) -> float:
    """Return the minimum sustained time between two proposals at *organisation*.

    Its fastest peer also needs its CPUs for blocks. If that peer commits more slowly than the event peer, it limits
    endorsement too: a lagging peer reads an older state, and endorsements only count if their results match.
    """
    best, size = pace.peers[pace.best[organisation]], channel.full_block
    is_weaker = best.interval_s(size) > pace.peers[channel.ledger.event_peer].interval_s(size)
    return best.interval_s(size) if is_weaker else best.cpu_s + best.endorsing_s


def _peer_speed(channel: Channel, work: PeerWork, resources: PeerResources, endorsing_s: float) -> PeerSpeed:
    """Compute the speed of one peer from its *work* and *resources*, ignoring other pods on its node.

    *endorsing_s* is how long endorsement occupies all of the peer's CPUs, per transaction of the channel.
    """
    couchdb_s = (
        COUCHDB_ROUND_TRIPS * resources.database_round_trip_s + COUCHDB_WRITES * resources.database_write_delay_s
    )
    waiting_s = SYNCHRONOUS_WRITES * resources.write_delay_s
    if channel.ledger.state_database == COUCHDB:
        waiting_s += couchdb_s
    return PeerSpeed(
        resources=resources,
        validate_s=work.validate_s,
        commit_s=work.configured_s
        + work.commit_s
        + work.database_s * max(channel.fitted.couchdb_cpus / resources.database_cpus, 1.0),
        block_s=work.block_s + waiting_s,
        cpu_s=(work.validate_s + work.commit_s) / resources.cpus,
        endorsing_s=endorsing_s,
    )


def _apply_node_contention(peer: PeerSpeed, computes_s: Mapping[str, float]) -> PeerSpeed:
    """Slow *peer* down if its node or its database's node is short of CPU. *computes_s* is the demand by node.

    Peers and databases on one node all process each transaction, so they share its CPUs in proportion to their work.
    """
    resources = peer.resources
    intervals_s = {
        host: computes_s.get(host.name, 0.0) / host.cpus for host in (resources.host, resources.database_host) if host
    }
    host = max(intervals_s, key=lambda candidate: intervals_s[candidate], default=None)
    slowdown = intervals_s[host] / (peer.cpu_s + peer.endorsing_s) if host and peer.computes_s else 0.0
    if slowdown <= 1 + 1e-9:
        return peer
    cpu_s, endorsing_s = peer.cpu_s * slowdown, peer.endorsing_s * slowdown
    return replace(
        peer,
        resources=replace(resources, cpus=resources.cpus / slowdown),
        cpu_s=cpu_s,
        endorsing_s=endorsing_s,
        crowded=host,
    )


def _endorsement_shares(channel: Channel, cpus: Mapping[str, float], now_s: NDArray) -> dict[str, float]:
    """Return the fraction of proposals that each organisation endorses at *now_s*, given its *cpus*.

    The gateway asks as many as the policy requires, its own first (internal/pkg/gateway/registry.go). Fabric picks the
    others at random. This picks the available ones with the most CPUs, and shares the load among equals.
    """
    rank = {
        name: (float(next_up(now_s, windows)[0]), name != channel.gateway_organisation, -cpus[name])
        for name, windows in zip(cpus, channel.endorsing, strict=True)
    }
    ranks = sorted(rank.values())
    last = ranks[channel.endorsements - 1]
    share = (channel.endorsements - ranks.index(last)) / ranks.count(last)
    shares = {name: float(position < last) for name, position in rank.items()}
    return shares | {name: share for name, position in rank.items() if position == last}


class FifoServer[Speed](Protocol):
    """A FIFO server that is busy until ``done_s``."""

    done_s: float

    def work(self, speed: Speed, arrival_s: NDArray, amounts: NDArray) -> NDArray:
        """Process jobs of these *amounts* at *speed*, and return their completion times."""


type Periods[Speed] = tuple[list[float], list[Speed]]  # the end time of each period (inf for the last), and its speed


def build_periods[Speed](times_s: NDArray, speeds: Sequence[Speed]) -> Periods[Speed]:
    """Return the end time and the speed of each period of constant speed, as two lists. The last end is inf.

    Each of *speeds* holds from the matching entry of *times_s* on.
    """
    changes = [number for number, speed in enumerate(speeds) if number == 0 or speed != speeds[number - 1]]
    return [*times_s[changes[1:]].tolist(), np.inf], [speeds[number] for number in changes]


def process_in_periods[Speed](
    station: FifoServer[Speed], periods: Periods[Speed], arrival_s: NDArray, amounts: NDArray
) -> NDArray:
    """Return when the server *station* completes each job, given sorted arrivals and the job sizes *amounts*.

    A job is processed at the speed of the period in which it starts.
    """
    (ends_s, speeds), parts = periods, []
    while len(amounts):
        period = min(bisect_right(ends_s, max(arrival_s[0], station.done_s)), len(speeds) - 1)
        speed, end_s, count = speeds[period], ends_s[period], len(amounts)
        before = None
        if end_s < np.inf and count > 1:
            count, before = int(np.searchsorted(arrival_s, end_s)), copy.deepcopy(vars(station))
        done_s = station.work(speed, arrival_s[:count], amounts[:count])
        if before and (begun := int(np.searchsorted(done_s, end_s)) + 1) < count:  # the rest start in a later period
            vars(station).update(before)
            count, done_s = begun, station.work(speed, arrival_s[:begun], amounts[:begun])
        parts.append(done_s)
        arrival_s, amounts = arrival_s[count:], amounts[count:]
    return parts[0] if len(parts) == 1 else np.concatenate([np.empty(0), *parts])
