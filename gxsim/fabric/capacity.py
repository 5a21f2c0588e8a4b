"""Compute the maximum throughput of each stage of a channel in closed form, with its bottleneck and its range.

Tests check each formula against the simulated pipeline. A search by simulation would be slower and give no range.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from gxsim.fabric.channel import Channel
from gxsim.fabric.connections import Server
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.fabric.peer_speed import COUCHDB_ROUND_TRIPS, ChannelSpeed, PeerSpeed, speed_at
from gxsim.fabric.resources import ASSUMED_CPUS
from gxsim.model.spec.ledger import COUCHDB, GATEWAY, GOLEVELDB
from gxsim.util.kernels.intervals import at
from gxsim.util.units import human_duration

# Kinds of bottleneck. Each needs a different fix.
SUBMITTER, ENDORSEMENT, ORDER, VALIDATION, DATABASE = "submitter", "endorsement", "order", "validation", "database"
PROJECTOR = "projector"
SUBMISSION, COMMIT = "submission", "validation and commit"  # names of stages
MIN_RATE, MAX_RATE, BISECTION_STEPS = 1e-6, 1e9, 40
# The conditions covered by the benchmarks that the costs are fitted to.
MIN_CPUS, MAX_CPUS = 6, 40  # the machines have 8 to 40, and a node may reserve some
OLDEST, NEWEST, NEWEST_WITH_COUCHDB = (1, 1), (2, 5), (2, 1)
MAX_BYTES, MAX_KEYS, MAX_ENDORSEMENTS = 410_000, 50, 3
# The published results for Fabric 2.4 and 2.5 cannot confirm simulated latencies (benchmarks/fit_ledger.py).
UNCONFIRMED_SINCE = (2, 4)
MAX_LOCAL_ROUND_TRIP_S = 0.01  # assumed; all benchmarks ran in one data centre
DISTANT, DISTANCE_SPREAD = "distant orderers", 1.5  # assumed factor by which their round trips may be off


@dataclass(frozen=True, slots=True, kw_only=True)
class StageLimit:
    """The maximum ``rate`` of one ``stage``, in commands per second. ``kind`` and ``cause`` describe the bottleneck."""

    stage: str
    rate: float
    kind: str
    cause: str


def without_faults(channel: Channel) -> Channel:
    """Return *channel* frozen at time 0, with every member up and the slowest consensus round that it ever has."""
    return Channel(
        ledger=channel.ledger,
        leader_terms=LeaderTerms.unbroken(float(channel.leader_terms.commit_s.max(initial=0.0))),
        orderers=tuple(Server() for _ in channel.orderers),
        delays={name: (np.zeros(1), np.array([at(*steps, 0.0)])) for name, steps in channel.delays.items()},
        resources={peer: ((-math.inf, channel.peer_resources(peer)),) for peer in channel.resources},
        selected_peers=channel.selected_peers,
        fitted=channel.fitted,
    )


def with_chaincode_at(channel: Channel, route: str | None) -> Channel:
    """Return *channel* with its peers connected to the ``nearest`` or ``farthest`` chaincode pod, or a local one."""
    delays = dict(channel.delays)
    for name in channel.ledger.endorsers:
        choices = {kind: delays.pop(f"{kind}/{name}", None) for kind in ("chaincode", "nearest", "farthest")}
        if route and (steps := choices[route] or choices["chaincode"]):
            delays[f"chaincode/{name}"] = steps
    return replace(channel, delays=delays)


def with_cost_scale(channel: Channel, scale: float) -> Channel:
    """Return *channel* with peer costs that are *scale* times the published ones."""
    costs = replace(channel.ledger.costs, scale=(scale, scale))
    return replace(channel, ledger=replace(channel.ledger, costs=costs))


def stage_limits(channel: Channel) -> list[StageLimit]:
    """Return the limit of every stage of a fault-free *channel*, lowest first."""
    ledger, costs, pace = channel.ledger, channel.ledger.costs, speed_at(channel, 0.0)
    polling = f"each outbox poll fetches {costs.outbox_batch:,} commands, one every {human_duration(ledger.poll_s)}"
    ordering = f"the leading orderer takes {human_duration(costs.order_s)} per transaction"
    projecting = f"the projector takes {human_duration(costs.project_s)} per transaction"
    stages = [
        StageLimit(stage="outbox", rate=costs.outbox_batch / ledger.poll_s, kind=SUBMITTER, cause=polling),
        _submission_limit(channel, pace),
        commit_limit(channel, pace),
        _endorsement_limit(channel, pace),
        StageLimit(stage="ordering", rate=_rate(1, costs.order_s), kind=ORDER, cause=ordering),
        _consensus_limit(channel),
        StageLimit(stage="projection", rate=_rate(1, costs.project_s), kind=PROJECTOR, cause=projecting),
    ]
    if channel.can_fill_gateway:
        stages.append(_gateway_limit(channel, pace))
    return sorted(stages, key=lambda limit: limit.rate)


def commit_latency_s(channel: Channel, pace: ChannelSpeed, size: float) -> float:
    """Return the time from a proposal to the client's commit notification, without queueing.

    *pace* is the speed of the peers, and *size* the number of transactions in the block. The wait for the block to fill
    is not included.
    """
    ledger, costs, now_s = channel.ledger, channel.ledger.costs, np.zeros(1)

    def delay_s(route: str) -> float:
        return float(channel.delay_s(route, now_s)[0])

    def answer_s(route: str, name: str) -> float:
        return (
            2 * delay_s(f"{route}/{name}") + max(channel.endorsement_s, pace.endorsing_s[name]) + pace.chaincode_s[name]
        )

    gateway_org = channel.gateway_organisation if ledger.broadcast == GATEWAY else ""
    others = [name for name, share in pace.asked.items() if share and name != gateway_org]
    answers_s = [0.0, *sorted(answer_s("relay" if gateway_org else "endorse", name) for name in others)]
    endorsing_s = (answer_s("endorse", gateway_org) if gateway_org else 0.0) + answers_s[
        channel.endorsements - bool(gateway_org)
    ]
    routes = ("submit", "forward", f"deliver/{ledger.event_peer}", f"endorse/{channel.gateway_organisation}")
    ordering_s = costs.order_s + _write_s(channel, size) + float(channel.leader_terms.commit_s.max(initial=0.0))
    return endorsing_s + sum(map(delay_s, routes)) + ordering_s + pace.peers[ledger.event_peer].latency_s(size)


def _closed_loop_rate(channel: Channel, pace: ChannelSpeed, count: int, pause_s: float) -> float:
    """Return the throughput of *count* commands in flight, each sent *pause_s* after the previous commit.

    If they are too few to fill a block, every block waits for the batch timeout.
    """
    size = channel.full_block
    if count < size:
        return count / (pause_s + channel.ledger.batch_timeout_s + commit_latency_s(channel, pace, count))
    missing = size - count % size  # from the next block when a commit releases them
    filling_s = (missing - 1) * max(channel.ledger.costs.order_s, *pace.endorsing_s.values())
    return _rate(count // size * size, pause_s + filling_s + commit_latency_s(channel, pace, size))


def max_in_flight_s(channel: Channel, pace: ChannelSpeed, rate: float) -> float:
    """Return the time from proposal to commit of a block's first command, which waits longest for the block to fill.

    Commands arrive evenly at *rate* per second. *pace* is the speed of the peers.
    """
    timeout_s = channel.ledger.batch_timeout_s
    size = min(max(rate * timeout_s, 1.0), channel.full_block)
    return min(timeout_s, (channel.full_block - 1) / rate) + commit_latency_s(channel, pace, size)


def gateway_rejection_rate(channel: Channel, pace: ChannelSpeed) -> float:
    """Return the even rate above which the gateway rejects requests. It is fullest just before a commit."""
    return _bisect_rate(lambda rate: rate * max_in_flight_s(channel, pace, rate) <= channel.gateway_limit, MAX_RATE)


def needed_peers(channel: Channel, pace: ChannelSpeed) -> list[str]:
    """Return the peers that limit throughput: the one that sends commit events, and each endorser's fastest.

    An endorser is an organisation that is asked to endorse at least some proposals.
    """
    return [channel.ledger.event_peer, *(pace.best[name] for name, share in pace.asked.items() if share)]


def commit_limit(channel: Channel, pace: ChannelSpeed) -> StageLimit:
    """Return the validation and commit limit of the slowest peer that throughput depends on."""
    rates = {name: _peer_commit_rate(channel, pace.peers[name]) for name in needed_peers(channel, pace)}
    name = min(rates, key=lambda peer: rates[peer][0])
    kind, cause = _explain_peer_limit(channel, pace, name, rates[name][1])
    return StageLimit(stage=COMMIT, rate=rates[name][0], kind=kind, cause=cause)


def _peer_commit_rate(channel: Channel, peer: PeerSpeed) -> tuple[float, int]:
    """Return the highest rate that *peer* sustains, and the block size at that rate.

    The batch timeout may cut blocks before they are full.
    """
    size, timeout_s = channel.full_block, channel.ledger.batch_timeout_s
    rate = _rate(1, peer.interval_s(size))
    if channel.ledger.waits_for_commit or 1 + rate * timeout_s >= size:
        return rate, size
    rate = _bisect_rate(lambda rate: rate * peer.block_time_s(1 + rate * timeout_s) <= 1 + rate * timeout_s, rate)
    return rate, int(1 + rate * timeout_s)


def _bisect_rate(holds: Callable[[float], Any], high: float) -> float:
    """Bisect for the highest rate up to *high* for which *holds* is true. It must be true for all lower rates."""
    if holds(high):
        return high
    return bisect_highest(holds, MIN_RATE, high) if high > MIN_RATE else MIN_RATE


def bisect_highest(holds: Callable[[float], Any], low: float, high: float) -> float:
    """Bisect for the highest value from *low* to *high* for which *holds* is true.

    It must be true for all lower values.
    """
    for _ in range(BISECTION_STEPS):
        middle = math.sqrt(low * high)
        low, high = (middle, high) if holds(middle) else (low, middle)
    return low


def _explain_peer_limit(channel: Channel, pace: ChannelSpeed, name: str, size: int) -> tuple[str, str]:
    """Return the kind and description of the bottleneck of the peer *name* with blocks of *size*.

    It is either the peer's CPUs or the longest of its sequential steps.
    """
    ledger, peer = channel.ledger, pace.peers[name]
    resources = peer.resources
    if peer.cpu_s + peer.endorsing_s >= peer.interval_s(size):
        cpus = format_cpus(resources.cpus) + (" beside other channels" if resources.shares_cpus else "")
        cause = f"{name} has {cpus} and computes for {human_duration(peer.computes_s)} per transaction"
        if host := peer.crowded:
            computes = f"compute {human_duration(pace.computes_s[host.name])} per transaction"
            cause = f"the peers and databases on {host.name} share {format_cpus(host.cpus)}, and {computes}"
        if peer.endorsing_s > peer.cpu_s:
            return ENDORSEMENT, f"{cause}, more to endorse than to validate and commit"
        return VALIDATION, cause
    if 2 * peer.serial_lock_s > peer.block_time_s(size):
        return ENDORSEMENT, f"each block at {name} waits {human_duration(peer.serial_lock_s)} for a distant chaincode"
    if ledger.costs.commit_s is not None and size * peer.commit_s >= peer.block_s:
        return VALIDATION, f"costs.commit is {human_duration(peer.commit_s)} per transaction"
    if peer.validation_s(size) > peer.block_s + size * peer.commit_s:
        at_a_time = min(resources.validators, size)
        return VALIDATION, f"{name} validates {at_a_time} at a time, in {human_duration(peer.validate_s)} each"
    if peer.block_s > size * peer.commit_s:
        is_far = (
            ledger.state_database == COUCHDB
            and 2 * COUCHDB_ROUND_TRIPS * resources.database_round_trip_s > peer.block_s
        )
        why = f" because its CouchDB is {human_duration(resources.database_round_trip_s)} away" if is_far else ""
        return DATABASE, f"{name} takes {human_duration(peer.block_s)} to store each block of {size:,}{why}"
    is_short = ledger.state_database == COUCHDB and resources.database_cpus < channel.fitted.couchdb_cpus
    database = (ledger.state_database or GOLEVELDB) + (
        f", which has {format_cpus(resources.database_cpus)}" if is_short else ""
    )
    return DATABASE, f"{name} takes {human_duration(peer.commit_s)} to commit a transaction to {database}"


def _submission_limit(channel: Channel, pace: ChannelSpeed) -> StageLimit:
    """Return the limit of the submitters, which is lower if each waits for its commit."""
    costs = channel.ledger.costs
    rate = _rate(costs.submitters, costs.submit_s)
    cause = f"commands are prepared {costs.submitters:,} at a time, in {human_duration(costs.submit_s)} each"
    if channel.ledger.waits_for_commit and not channel.can_fill_gateway:
        rate = _closed_loop_rate(channel, pace, costs.submitters, costs.submit_s)
        duration = human_duration(costs.submitters / rate)
        cause = f"commands are submitted {costs.submitters:,} at a time, and each takes {duration} until its commit"
    return StageLimit(stage=SUBMISSION, rate=rate, kind=SUBMITTER, cause=cause)


def _gateway_limit(channel: Channel, pace: ChannelSpeed) -> StageLimit:
    """Return the limit of the gateway, assuming that clients retry.

    A gateway that can hold a whole block then sustains more than the rate at which it first rejects requests.
    """
    concurrency, rate = channel.gateway_limit, gateway_rejection_rate(channel, pace)
    if concurrency >= channel.full_block:
        rate = max(rate, _closed_loop_rate(channel, pace, concurrency, 0.0))
    is_shared = (
        channel.ledger.gateway_limit is None and channel.peer_resources(channel.ledger.event_peer).shares_gateway
    )
    takes = (
        f"the gateway takes {concurrency:,} requests at a time{' beside those of other channels' if is_shared else ''}"
    )
    cause = f"{takes}, and each waits up to {human_duration(concurrency / rate)} for its commit"
    return StageLimit(stage=GATEWAY, rate=rate, kind=GATEWAY, cause=cause)


def _endorsement_limit(channel: Channel, pace: ChannelSpeed) -> StageLimit:
    """Return the maximum rate at which the slowest organisation endorses, limited by its CPUs or its concurrency."""
    name = max(pace.endorsing_s, key=lambda organisation: pace.endorsing_s[organisation])
    if pace.endorsing_s[name] == pace.asked[name] * (channel.endorsement_s / channel.executions) > 0:
        cause = f"{name} executes {channel.executions:,.0f} at a time, in {human_duration(channel.endorsement_s)} each"
    else:
        cpus = sum(channel.peer_resources(peer).cpus for peer in channel.ledger.endorsers[name])
        cause = f"the peers of {name} have {format_cpus(cpus)}, and one takes {human_duration(channel.work.endorse_s)}"
    return StageLimit(stage="endorsement", rate=_rate(1, pace.endorsing_s[name]), kind=ENDORSEMENT, cause=cause)


def _consensus_limit(channel: Channel) -> StageLimit:
    """Return the limit from the orderers' disk writes and their blocks in flight."""
    size, inflight = channel.full_block, channel.ledger.max_inflight_blocks
    write_s = _write_s(channel, size)
    agreed_s = write_s + float(channel.leader_terms.commit_s.max(initial=0.0))
    if write_s * inflight >= agreed_s:
        cause = f"the orderers take {human_duration(write_s)} to write a block of {size:,}"
    else:
        cause = f"the orderers agree on {inflight:,} blocks of {size:,} at a time, in {human_duration(agreed_s)}"
    return StageLimit(stage="consensus", rate=_rate(size, max(write_s, agreed_s / inflight)), kind=ORDER, cause=cause)


def _write_s(channel: Channel, size: float) -> float:
    """Return the time that an orderer takes to write a block of *size* transactions."""
    costs = channel.ledger.costs
    return costs.write_s + size * costs.transaction_bytes / costs.write_rate_bytes


def format_cpus(count: float) -> str:
    """Format a CPU count, such as ``2 CPUs``."""
    return f"{count:.3g} CPU{'s' if count > 1 else ''}"


def _rate(count: float, time_s: float) -> float:
    return count / time_s if time_s > 0 else math.inf


@dataclass(frozen=True, slots=True, kw_only=True)
class CostRange:
    """A channel with its peer costs and the distance to its chaincode at both ends of their range.

    ``unmeasured`` lists its conditions that no benchmark covers. ``is_configured`` is True if the Model sets the range.
    """

    slowest: Channel
    fastest: Channel
    unmeasured: tuple[str, ...]
    is_configured: bool


def cost_range(channel: Channel) -> CostRange:
    """Return the slowest and fastest variants of a fault-free *channel*. Unmeasured conditions widen the range."""
    configured = channel.ledger.costs.scale
    unmeasured = () if configured else tuple(dict.fromkeys(_find_unmeasured_conditions(channel)))
    spread = channel.fitted.far_spread if unmeasured else channel.fitted.near_spread
    low, high = configured or (1 / spread, spread)
    distance_factor = DISTANCE_SPREAD if DISTANT in unmeasured else 1.0
    return CostRange(
        slowest=_scale_consensus(with_cost_scale(with_chaincode_at(channel, "farthest"), high), distance_factor),
        fastest=_scale_consensus(with_cost_scale(with_chaincode_at(channel, "nearest"), low), 1 / distance_factor),
        unmeasured=unmeasured,
        is_configured=configured is not None,
    )


def has_unconfirmed_latency(channel: Channel) -> bool:
    """Return True unless every peer is known to run a Fabric version whose latencies match the benchmarks."""
    versions = (channel.peer_resources(peer).version for peer in channel.ledger.peers)
    return any(version is None or version >= UNCONFIRMED_SINCE for version in versions)


def _scale_consensus(channel: Channel, factor: float) -> Channel:
    """Return *channel* with orderers that take *factor* times as long to agree on a block."""
    return replace(channel, leader_terms=replace(channel.leader_terms, commit_s=channel.leader_terms.commit_s * factor))


def _find_unmeasured_conditions(channel: Channel) -> Iterator[str]:
    """Yield a description of each condition of *channel* that the published benchmarks do not cover."""
    ledger, pace = channel.ledger, speed_at(channel, 0.0)
    names = needed_peers(channel, pace)
    peers = [channel.peer_resources(name) for name in names]
    crowded = [pace.peers[name] for name in names if pace.peers[name].crowded]
    shares = [
        peer.resources.cpus for peer in crowded if peer.crowded == peer.resources.host != peer.resources.database_host
    ]
    fewest = min(*shares, *(peer.cpus for peer in peers), np.inf)
    if not all(peer.has_known_cpus for peer in peers):
        yield f"peers whose CPUs are unknown ({ASSUMED_CPUS} are assumed)"
    if not MIN_CPUS <= fewest <= MAX_CPUS:
        is_share = fewest in shares or any(peer.shares_cpus for peer in peers)
        yield f"peers with {'a share of ' if is_share else ''}{format_cpus(fewest)}"
    for major, minor in (peer.version for peer in peers if peer.version and not OLDEST <= peer.version <= NEWEST):
        yield f"Fabric {major}.{minor}"
    if ledger.state_database == COUCHDB:
        if (version := max(peer.version or NEWEST for peer in peers)) > NEWEST_WITH_COUCHDB:
            yield f"CouchDB on Fabric {version[0]}.{version[1]}"
        if not all(peer.has_known_database for peer in peers):
            yield "a CouchDB that is not in the input (assumed to be nearby with no CPU limit; see stateDatabases)"
        if (cpus := min(peer.database_cpus for peer in peers)) < channel.fitted.couchdb_cpus:
            yield f"a CouchDB with {format_cpus(cpus)}"
        if max(peer.database_round_trip_s for peer in peers) > MAX_LOCAL_ROUND_TRIP_S:
            yield "a distant CouchDB"
    delays_s = [float(channel.delay_s(route, np.zeros(1))[0]) for route in ("submit", f"deliver/{ledger.event_peer}")]
    if max(channel.leader_terms.commit_s.max(initial=0.0), 2 * max(delays_s)) > MAX_LOCAL_ROUND_TRIP_S:
        yield DISTANT
    if ledger.costs.transaction_bytes > MAX_BYTES or ledger.keys_written > MAX_KEYS:
        yield "very large transactions"
    if ledger.endorsements > MAX_ENDORSEMENTS:
        yield f"{ledger.endorsements} endorsements"
