"""How many commands a second each stage of a channel can take, in closed form, and what limits it to that."""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from gxsim.fabric.channel import Channel
from gxsim.fabric.delivery import Orderer
from gxsim.fabric.leader_terms import LeaderTerms
from gxsim.fabric.peer_speed import COUCHDB_ROUND_TRIPS, Pace, PeerPace, pace_at
from gxsim.model.spec.ledger import COUCHDB, GATEWAY, GOLEVELDB
from gxsim.util.kernels.intervals import at
from gxsim.util.units import human_duration

# What limits a channel: each needs another remedy.
SUBMITTER, ENDORSEMENT, ORDER, VALIDATION, DATABASE = "submitter", "endorsement", "order", "validation", "database"
PROJECTOR = "projector"
SUBMISSION, COMMIT = "submission", "validation and commit"  # stages
LEAST_RATE, MOST_RATE, HALVINGS = 1e-6, 1e9, 40


@dataclass(frozen=True, slots=True, kw_only=True)
class Limit:
    """A ``stage`` takes at most ``rate``; ``kind`` is what limits it, and ``cause`` says that with its figures."""

    stage: str
    rate: float
    kind: str
    cause: str


def without_faults(channel: Channel) -> Channel:
    """The channel as it is at the start with every member there, under the leader with the slowest commit."""
    return Channel(
        ledger=channel.ledger,
        leader_terms=LeaderTerms.unbroken(float(channel.leader_terms.commit_s.max(initial=0.0))),
        orderers=tuple(Orderer.always() for _ in channel.orderers),
        delays={name: (np.zeros(1), np.array([at(*steps, 0.0)])) for name, steps in channel.delays.items()},
        resources={peer: ((-math.inf, channel.resources_of(peer)),) for peer in channel.resources},
        fitted=channel.fitted,
    )


def scaled(channel: Channel, scale: float) -> Channel:
    """The channel with peers whose costs are *scale* times the published ones."""
    costs = replace(channel.ledger.costs, scale=(scale, scale))
    return replace(channel, ledger=replace(channel.ledger, costs=costs))


def limits(channel: Channel) -> list[Limit]:
    """Of all stages of a channel ``without_faults``, the least first."""
    ledger, costs, pace = channel.ledger, channel.ledger.costs, pace_at(channel, 0.0)
    looks = f"each outbox poll fetches {costs.outbox_batch:,} commands, one every {human_duration(ledger.poll_s)}"
    ordering = f"the leading orderer takes {human_duration(costs.order_s)} per transaction"
    projecting = f"the projector takes {human_duration(costs.project_s)} per transaction"
    stages = [
        Limit(stage="outbox", rate=costs.outbox_batch / ledger.poll_s, kind=SUBMITTER, cause=looks),
        _submission(channel, pace),
        commit_limit(channel, pace),
        _endorsement(channel, pace),
        Limit(stage="ordering", rate=_rate(1, costs.order_s), kind=ORDER, cause=ordering),
        _consensus(channel),
        Limit(stage="projection", rate=_rate(1, costs.project_s), kind=PROJECTOR, cause=projecting),
    ]
    if channel.gateway_fills:
        stages.append(_gateway(channel, pace))
    return sorted(stages, key=lambda limit: limit.rate)


def commit_latency_s(channel: Channel, pace: Pace, size: float) -> float:
    """From a proposal until its client hears of the commit of a block of *size*, without any wait."""
    ledger, costs, now_s = channel.ledger, channel.ledger.costs, np.zeros(1)

    def delay_s(way: str) -> float:
        return float(channel.delay_s(way, now_s)[0])

    def answer_s(way: str, name: str) -> float:
        return 2 * delay_s(f"{way}/{name}") + max(channel.endorsement_s, pace.endorsing_s[name])

    own = channel.gateway_organisation if ledger.broadcast == GATEWAY else ""
    others = [name for name, share in pace.asked.items() if share and name != own]
    answers_s = [0.0, *sorted(answer_s("relay" if own else "endorse", name) for name in others)]
    endorsing_s = (answer_s("endorse", own) if own else 0.0) + answers_s[channel.endorsements - bool(own)]
    ways = ("submit", "forward", f"deliver/{ledger.event_peer}", f"endorse/{channel.gateway_organisation}")
    ordering_s = costs.order_s + _write_s(channel, size) + float(channel.leader_terms.commit_s.max(initial=0.0))
    return endorsing_s + sum(map(delay_s, ways)) + ordering_s + pace.peers[ledger.event_peer].latency_s(size)


def _waiting_rate(channel: Channel, pace: Pace, count: int, pause_s: float) -> float:
    """What *count* commands at a time carry, each *pause_s* after a commit: too few for a block wait its timeout."""
    size = channel.full_block
    if count < size:
        return count / (pause_s + channel.ledger.batch_timeout_s + commit_latency_s(channel, pace, count))
    missing = size - count % size  # in the next block, when a commit lets them all go at once
    filling_s = (missing - 1) * max(channel.ledger.costs.order_s, *pace.endorsing_s.values())
    return _rate(count // size * size, pause_s + filling_s + commit_latency_s(channel, pace, size))


def longest_open_s(channel: Channel, pace: Pace, rate: float) -> float:
    """For how long the first command of a block is under way, at an even *rate*."""
    timeout_s = channel.ledger.batch_timeout_s
    size = min(max(rate * timeout_s, 1.0), channel.full_block)
    return min(timeout_s, (channel.full_block - 1) / rate) + commit_latency_s(channel, pace, size)


def refusing_rate(channel: Channel, pace: Pace) -> float:
    """The even rate from which the gateway is full just before a commit: of that block and all that came since."""
    return _highest(lambda rate: rate * longest_open_s(channel, pace, rate) <= channel.gateway_limit, MOST_RATE)


def needed_peers(channel: Channel, pace: Pace) -> list[str]:
    """The event peer, and the best one of each organisation that is asked to endorse."""
    return [channel.ledger.event_peer, *(pace.best[name] for name, share in pace.asked.items() if share)]


def commit_limit(channel: Channel, pace: Pace) -> Limit:
    """Of the weakest peer that is needed."""
    rates = {name: _committing(channel, pace.peers[name]) for name in needed_peers(channel, pace)}
    name = min(rates, key=lambda peer: rates[peer][0])
    kind, cause = _peer_cause(channel, pace, name, rates[name][1])
    return Limit(stage=COMMIT, rate=rates[name][0], kind=kind, cause=cause)


def _committing(channel: Channel, peer: PeerPace) -> tuple[float, int]:
    """The rate that a peer keeps up with, and its blocks then: the batch timeout cuts them before they are full."""
    size, timeout_s = channel.full_block, channel.ledger.batch_timeout_s
    rate = _rate(1, peer.interval_s(size))
    if channel.ledger.waits_for_commit or 1 + rate * timeout_s >= size:
        return rate, size
    rate = _highest(lambda rate: rate * peer.in_a_row_s(1 + rate * timeout_s) <= 1 + rate * timeout_s, rate)
    return rate, int(1 + rate * timeout_s)


def _highest(holds: Callable[[float], Any], high: float) -> float:
    """The highest rate up to *high* for which something *holds* that does so for all lower ones."""
    low = high if holds(high) else LEAST_RATE
    for _ in range(HALVINGS * (low < high)):
        middle = math.sqrt(low * high)
        low, high = (middle, high) if holds(middle) else (low, middle)
    return low


def _peer_cause(channel: Channel, pace: Pace, name: str, size: int) -> tuple[str, str]:
    """The kind of limit of a peer, and its cause: its CPUs, or the largest part of what it does in a row."""
    ledger, peer = channel.ledger, pace.peers[name]
    has = peer.resources
    if peer.cpu_s + peer.endorsing_s >= peer.interval_s(size):
        cpus = cpus_text(has.cpus) + (" beside other channels" if has.shares_cpus else "")
        cause = f"{name} has {cpus} and computes for {human_duration(peer.computes_s)} per transaction"
        if host := peer.crowded:
            computes = f"compute {human_duration(pace.computes_s[host.name])} per transaction"
            cause = f"the peers and databases on {host.name} share {cpus_text(host.cpus)}, and {computes}"
        if peer.endorsing_s > peer.cpu_s:
            return ENDORSEMENT, f"{cause}, more to endorse than to validate and commit"
        return VALIDATION, cause
    if ledger.costs.commit_s is not None and size * peer.commit_s >= peer.block_s:
        return VALIDATION, f"costs.commit is {human_duration(peer.commit_s)} per transaction"
    if peer.validation_s(size) > peer.block_s + size * peer.commit_s:
        at_a_time = min(has.validators, size)
        return VALIDATION, f"{name} validates {at_a_time} at a time, in {human_duration(peer.validate_s)} each"
    if peer.block_s > size * peer.commit_s:
        is_far = ledger.state_database == COUCHDB and 2 * COUCHDB_ROUND_TRIPS * has.database_round_trip_s > peer.block_s
        why = f" because its CouchDB is {human_duration(has.database_round_trip_s)} away" if is_far else ""
        return DATABASE, f"{name} takes {human_duration(peer.block_s)} to store each block of {size:,}{why}"
    is_short = ledger.state_database == COUCHDB and has.database_cpus < channel.fitted.couchdb_cpus
    database = (ledger.state_database or GOLEVELDB) + (
        f", which has {cpus_text(has.database_cpus)}" if is_short else ""
    )
    return DATABASE, f"{name} takes {human_duration(peer.commit_s)} to commit a transaction to {database}"


def _submission(channel: Channel, pace: Pace) -> Limit:
    costs = channel.ledger.costs
    rate = _rate(costs.submitters, costs.submit_s)
    cause = f"commands are prepared {costs.submitters:,} at a time, in {human_duration(costs.submit_s)} each"
    if channel.ledger.waits_for_commit and not channel.gateway_fills:
        rate = _waiting_rate(channel, pace, costs.submitters, costs.submit_s)
        lasts = human_duration(costs.submitters / rate)
        cause = f"commands are submitted {costs.submitters:,} at a time, and each takes {lasts} until its commit"
    return Limit(stage=SUBMISSION, rate=rate, kind=SUBMITTER, cause=cause)


def _gateway(channel: Channel, pace: Pace) -> Limit:
    """With clients that try again; a gateway that holds a whole block then carries more than where it first refuses."""
    most, rate = channel.gateway_limit, refusing_rate(channel, pace)
    if most >= channel.full_block:
        rate = max(rate, _waiting_rate(channel, pace, most, 0.0))
    is_shared = channel.ledger.gateway_limit is None and channel.resources_of(channel.ledger.event_peer).shares_gateway
    takes = f"it takes {most:,} requests at a time{' beside those of other channels' if is_shared else ''}"
    cause = f"{takes}, and each waits up to {human_duration(most / rate)} for its commit"
    return Limit(stage=GATEWAY, rate=rate, kind=GATEWAY, cause=cause)


def _endorsement(channel: Channel, pace: Pace) -> Limit:
    name = max(pace.endorsing_s, key=lambda organisation: pace.endorsing_s[organisation])
    if pace.endorsing_s[name] == pace.asked[name] * (channel.endorsement_s / channel.executions) > 0:
        cause = f"{name} executes {channel.executions:,.0f} at a time, in {human_duration(channel.endorsement_s)} each"
    else:
        cpus = sum(channel.resources_of(peer).cpus for peer in channel.ledger.endorsers[name])
        cause = f"the peers of {name} have {cpus_text(cpus)}, and one takes {human_duration(channel.work.endorse_s)}"
    return Limit(stage="endorsement", rate=_rate(1, pace.endorsing_s[name]), kind=ENDORSEMENT, cause=cause)


def _consensus(channel: Channel) -> Limit:
    size, inflight = channel.full_block, channel.ledger.max_inflight_blocks
    write_s = _write_s(channel, size)
    agreed_s = write_s + float(channel.leader_terms.commit_s.max(initial=0.0))
    if write_s * inflight >= agreed_s:
        cause = f"the orderers take {human_duration(write_s)} to write a block of {size:,}"
    else:
        cause = f"the orderers agree on {inflight:,} blocks of {size:,} at a time, in {human_duration(agreed_s)}"
    return Limit(stage="consensus", rate=_rate(size, max(write_s, agreed_s / inflight)), kind=ORDER, cause=cause)


def _write_s(channel: Channel, size: float) -> float:
    costs = channel.ledger.costs
    return costs.write_s + size * costs.transaction_bytes / costs.write_rate_bytes


def cpus_text(count: float) -> str:
    """So many CPUs, in words."""
    return f"{count:.3g} CPU{'s' if count > 1 else ''}"


def _rate(count: float, time_s: float) -> float:
    return count / time_s if time_s > 0 else math.inf
