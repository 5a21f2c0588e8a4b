"""The flow of transactions through a Fabric channel, from the ledger simulation or else from a fluid queue model.

The endorsement load, commit time and gossip messages of each peer follow from it.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import NamedTuple

import numpy as np

from gxsim.fabric.assembly import build_channel, writing_path_windows
from gxsim.fabric.capacity import COMMIT, PROJECTOR, stage_limits, without_faults
from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import PeerSpeed, SpeedHistory, build_speed_history, speed_at
from gxsim.fabric.peers import pull_windows
from gxsim.fabric.series import LedgerSeries
from gxsim.model.base.table import SOONEST_S
from gxsim.model.spec.ledger import Ledger
from gxsim.model.spec.rates import write_rate
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import (
    ALWAYS,
    HISTORY_S,
    NEVER,
    Signal,
    all_of,
    combine,
    counter,
    interval_signal,
    product,
    step_signal,
    sum_signals,
)
from gxsim.monitoring.promql.series import Floats
from gxsim.simulation.dependencies.delays import node_delays
from gxsim.util.kernels.uptime import Windows

UNLIMITED_RATE = 1e9  # Per second. Stands for a stage that takes no time and clears a backlog at once.
MIN_BACKLOG = 0.5  # From this much fluid on, a queue more likely than not holds a transaction.
# Defaults of peer.gossip in Fabric's sampleconfig/core.yaml. A Model may set pullInterval.
PUSH_FAN_OUT, PULL_FAN_OUT = 3, 3  # propagatePeerNum, pullPeerNum
ALIVE_S, STATE_INFO_S = 5.0, 4.0  # aliveTimeInterval; publishStateInfoInterval and requestStateInfoInterval
MESSAGES_PER_PULL = 2  # In a pull that finds nothing new, a peer sends one request and, on average, one response.


class ChannelFlow(NamedTuple):
    """The rates and backlogs of a *channel*. Rates are per second.

    *submitted* is the rate of commands that leave the outbox, *blocks* the rate of ordered blocks, and *block_size* the
    commands per block. The peer lists hold each peer's commit rates. *outbox* is the number of waiting commands.
    """

    channel: Channel
    submitted: Signal
    block_size: Signal
    blocks: Signal
    peer_blocks: list[Signal]
    peer_transactions: list[Signal]
    outbox: Signal
    projector_lag_s: Signal


class FluidQueue(NamedTuple):
    """The rate per second at which a queue is *served*, and the amount *waiting* in it."""

    served: Signal
    waiting: Signal


def compute_flow(run: MonitoredRun, ledger: Ledger) -> ChannelFlow:
    """Compute the rates and backlogs of the Fabric channel of *ledger*, whose orderers must be part of the run.

    They come from the ledger simulation if the run has one, and from a fluid queue model otherwise.
    """
    if series := next((candidate for candidate in run.ledgers if candidate.name == ledger.name), None):
        return _simulated_flow(series, _fluid_flow(run, series.channel))
    history = next(candidate for candidate in run.histories if candidate.members.group.name == ledger.orderers)
    delays_s = node_delays(run.case.model.network, run.state.nodes)
    return _fluid_flow(run, build_channel(ledger, history, run.health, delays_s))


def _fluid_flow(run: MonitoredRun, channel: Channel) -> ChannelFlow:
    """Model *channel* as a fluid: commands arrive evenly, and each stage with a backlog runs at its limit.

    The limits are those of ``gxsim ledger``.
    """
    ledger, terms, baseline = channel.ledger, channel.leader_terms, without_faults(channel)
    has_leader = interval_signal(zip(terms.from_s, terms.to_s, strict=True))
    is_endorsed = combine(
        lambda count: count >= channel.endorsements, sum_signals(map(interval_signal, channel.endorsing))
    )
    submits = all_of(interval_signal(channel.submitting), is_endorsed, has_leader)
    outbox = simulate_queue(_command_rate(run, channel), submits.scaled(_max_submit_rate(baseline)))
    ordered = simulate_queue(_delay(outbox.served, ledger.batch_timeout_s), has_leader.scaled(UNLIMITED_RATE)).served
    blocks = combine(lambda rates: rates / _block_size(channel, rates), ordered)
    baseline_rate, paces = write_rate(run.case.model, ledger), speed_at(baseline, 0.0).peers
    sizes = combine(lambda rates: _block_size(channel, rates.clip(min=baseline_rate)), ordered)
    commits = {peer: _max_commit_rate(channel, peer, paces[peer], sizes) for peer in ledger.peers}
    committed = {peer: simulate_queue(ordered, capacity).served for peer, capacity in commits.items()}
    projects = all_of(
        interval_signal(channel.projector),
        interval_signal(channel.up[ledger.event_peer]),
        interval_signal(channel.open_windows("event")),
    )
    projected = simulate_queue(
        committed[ledger.event_peer], projects.scaled(1 / max(ledger.costs.project_s, 1 / UNLIMITED_RATE))
    )
    return ChannelFlow(
        channel=channel,
        submitted=outbox.served,
        block_size=sizes,
        blocks=blocks,
        peer_blocks=[
            simulate_queue(blocks, combine(np.divide, capacity, sizes)).served for capacity in commits.values()
        ],
        peer_transactions=list(committed.values()),
        outbox=outbox.waiting,
        projector_lag_s=oldest_age_s(ordered, projected.served, run.timeline.horizon_s),
    )


def _command_rate(run: MonitoredRun, channel: Channel) -> Signal:
    """Return the rate per second at which commands are written to the outbox."""
    paths = [(share, works) for share, works in writing_path_windows(channel.ledger, run.health) if share]
    shares = sum(share for share, _ in paths)
    written = sum_signals(interval_signal(works).scaled(share / shares) for share, works in paths) if paths else ALWAYS
    return product(written, interval_signal(channel.outbox)).scaled(write_rate(run.case.model, channel.ledger))


def _max_submit_rate(baseline: Channel) -> float:
    """Return the maximum rate at which commands leave the outbox. A full gateway limits it to the commit rate."""
    bounds = (
        limit
        for limit in stage_limits(baseline)
        if limit.kind != PROJECTOR and (limit.stage != COMMIT or baseline.can_fill_gateway)
    )
    return min(next(bounds).rate, UNLIMITED_RATE)


def _max_commit_rate(channel: Channel, peer: str, pace: PeerSpeed, sizes: Signal) -> Signal:
    """Return the maximum transactions per second that *peer* can commit in blocks of *sizes* commands.

    *pace* is the peer's speed without faults. The rate is 0 while the peer is down or no blocks can be delivered to it.
    """
    rates = step_signal(
        sizes.times_s, [1 / max(pace.interval_s(round(size)), 1 / UNLIMITED_RATE) for size in sizes.values]
    )
    return product(rates, interval_signal(channel.up[peer]), interval_signal(channel.open_windows(f"deliver/{peer}")))


def _block_size(channel: Channel, commands_per_s: np.ndarray) -> np.ndarray:
    """Return the commands per block. A batch starts with a command and ends when full or at the batch timeout."""
    return np.minimum(1 + commands_per_s * channel.ledger.batch_timeout_s, channel.full_block)


def _delay(rate: Signal, delay_s: float) -> Signal:
    """Shift the changes of *rate* later by *delay_s*."""
    return step_signal(np.append(0.0, rate.times_s[1:] + delay_s), rate.values)


def simulate_queue(arriving: Signal, capacity: Signal) -> FluidQueue:
    """Simulate a fluid queue that is empty at t = 0, with the *arriving* rate and the service rate *capacity*."""
    times_s = np.union1d(np.union1d(arriving.times_s, capacity.times_s), [0.0])[1:]
    rates = zip(arriving.at(times_s).tolist(), capacity.at(times_s).tolist(), strict=True)
    pieces = [(-HISTORY_S, min(arriving.values[0], capacity.values[0]), 0.0, 0.0)]  # Start, served, waiting, growth.
    waiting = 0.0
    for begin_s, end_s, (inflow, outflow) in zip(times_s, [*times_s[1:], np.inf], rates, strict=True):
        empty_s = begin_s + waiting / (outflow - inflow) if outflow > inflow else np.inf
        if empty_s > begin_s:
            pieces.append((begin_s, outflow, waiting, inflow - outflow))
        if empty_s < end_s:
            pieces.append((empty_s, inflow, 0.0, 0.0))
        waiting = waiting + (inflow - outflow) * (end_s - begin_s) if end_s < empty_s else 0.0
    begins_s, served, levels, growths = np.array(pieces).T
    return FluidQueue(step_signal(begins_s, served), Signal(begins_s, levels, growths))


def oldest_age_s(arrivals: Signal, departures: Signal, horizon_s: float) -> Signal:
    """Return the age of the oldest transaction in a queue that is empty at t = 0, from its in and out rates."""
    times_s = np.union1d(np.union1d(arrivals.times_s, departures.times_s).clip(0.0, horizon_s), [horizon_s])
    arrived, departed = (counter(rate).at(times_s) - counter(rate).at(0.0) for rate in (arrivals, departures))
    oldest = departed + MIN_BACKLOG
    # The slope changes where a rate changes, where the oldest arrived at such a change, and where waiting starts or
    # ends.
    beyond = arrived - oldest
    turning = np.flatnonzero(beyond[:-1] * beyond[1:] < 0)
    zeros_s = times_s[turning] - beyond[turning] * np.diff(times_s)[turning] / np.diff(beyond)[turning]
    reached_s = _time_to_reach_s(times_s, oldest, arrived[arrived > MIN_BACKLOG]).clip(max=horizon_s)
    turns_s = np.unique(np.concatenate([times_s, zeros_s, reached_s]).round(6))
    inner_s = turns_s[:-1] + np.diff(turns_s) * np.array([[0.25], [0.75]])
    early_s, late_s = (inner_s - _time_to_reach_s(times_s, arrived, np.interp(inner_s, times_s, oldest))).clip(min=0.0)
    slopes = (late_s - early_s) / (np.diff(turns_s) / 2)
    ages_s = early_s - slopes * np.diff(turns_s) / 4
    return Signal(np.append(-HISTORY_S, turns_s[:-1]), np.append(0.0, ages_s.clip(min=0.0)), np.append(0.0, slopes))


def _time_to_reach_s(times_s: np.ndarray, sums: np.ndarray, wanted: np.ndarray) -> np.ndarray:
    """Return when a piecewise linear, increasing total reaches each of *wanted*, or inf if it never does.

    *sums* holds the values of the total at *times_s*.
    """
    return np.interp(wanted, sums, times_s, right=np.inf)


def _simulated_flow(series: LedgerSeries, fluid: ChannelFlow) -> ChannelFlow:
    """Build the flow from the simulated time bins in *series*. Before t = 0 it equals the *fluid* model."""
    begins_s = np.append(SOONEST_S, series.time_s[:-1])

    def rate(counts: np.ndarray, before: Signal) -> Signal:
        return step_signal(begins_s, counts / np.diff(series.time_s, prepend=0.0), float(before.values[0]))

    return fluid._replace(
        submitted=rate(series.created - np.diff(series.outbox, prepend=0), fluid.submitted),
        blocks=rate(series.blocks, fluid.blocks),
        peer_blocks=[rate(counts, fluid.blocks) for counts in series.peer_blocks],
        peer_transactions=[
            rate(series.committed, before) if peer == series.ledger.event_peer else before
            for peer, before in zip(series.ledger.peers, fluid.peer_transactions, strict=True)
        ],
        outbox=step_signal(series.time_s, series.outbox),
        projector_lag_s=step_signal(series.time_s, series.projector_lag_s),
    )


class PeerWork(NamedTuple):
    """The *proposals* per second that a peer receives, and the time that it takes to commit a validated block."""

    proposals: Signal
    commit_s: Signal


def compute_peer_work(flow: ChannelFlow) -> list[PeerWork]:
    """Return the work of each peer, in the order of the ledger's peers."""
    channel, paces = flow.channel, build_speed_history(flow.channel)
    return [
        PeerWork(
            product(flow.submitted, _proposal_share(channel, paces, peer)), _commit_s(paces, peer, flow.block_size)
        )
        for peer in channel.ledger.peers
    ]


def _proposal_share(channel: Channel, paces: SpeedHistory, peer: str) -> Signal:
    """Return the fraction of all proposals that *peer* receives. *paces* holds the channel's speeds over time.

    The running peers of an organisation share its proposals in proportion to their CPUs.
    """
    organisation = channel.ledger.peers[peer]
    peers = channel.ledger.endorsers.get(organisation, ())
    if peer not in peers:
        return NEVER
    cpus = {name: _working_cpus(channel, name, paces.times_s.tolist()) for name in peers}
    share = combine(
        lambda peer_cpus, all_cpus: peer_cpus / np.where(all_cpus > 0, all_cpus, 1.0),
        cpus[peer],
        sum_signals(cpus.values()),
    )
    return product(share, step_signal(paces.times_s, [pace.asked[organisation] for pace in paces.paces]))


def _working_cpus(channel: Channel, peer: str, times_s: list[float]) -> Signal:
    """Return the CPUs of *peer* while it is up, sampled at *times_s*."""
    cpus = step_signal(times_s, [channel.peer_resources(peer, time_s).cpus for time_s in times_s])
    return product(cpus, interval_signal(channel.up[peer]))


def _commit_s(paces: SpeedHistory, peer: str, block_size: Signal) -> Signal:
    """Return the time that *peer* takes to commit a block of *block_size* transactions."""
    peer_paces = [pace.peers[peer] for pace in paces.paces]
    per_transaction_s = step_signal(paces.times_s, [pace.commit_s for pace in peer_paces])
    return sum_signals(
        [step_signal(paces.times_s, [pace.block_s for pace in peer_paces]), product(block_size, per_transaction_s)]
    )


def messages_sent(channels: Sequence[tuple[ChannelFlow, str]]) -> Signal:
    """Return the messages per second of a peer, given the flow and its Service name in each of its *channels*.

    Alive messages and pulls of members and identities are sent once for all channels (gossip/gossip/gossip_impl.go).
    """
    own_names = {peer for _, peer in channels}
    known = {name: up for flow, _ in channels for name, up in flow.channel.up.items() if name not in own_names}
    others, pull_s = _count_up(known.values()), min(flow.channel.ledger.patience.pull_s for flow, _ in channels)
    process_rate = combine(
        lambda count: _broadcast_messages(count) / ALIVE_S + 2 * MESSAGES_PER_PULL * _pull_targets(count) / pull_s,
        others,
    )
    return sum_signals([process_rate, *(_channel_rate(flow, peer) for flow, peer in channels)])


def _channel_rate(flow: ChannelFlow, peer: str) -> Signal:
    """Return the messages per second of *peer* for one channel, including those within its organisation.

    It publishes its height when that changes, and pulls the heights of the others (gossip/gossip/channel/channel.go).
    """
    channel = flow.channel
    others = _count_up(up for name, up in channel.up.items() if name != peer)
    published = combine(partial(np.minimum, 1 / STATE_INFO_S), flow.blocks)
    asked = combine(lambda count: MESSAGES_PER_PULL * _pull_targets(count) / STATE_INFO_S, others)
    return sum_signals(
        [product(published, combine(_broadcast_messages, others)), asked, _organisation_rate(flow, peer)]
    )


def _organisation_rate(flow: ChannelFlow, peer: str) -> Signal:
    """Return the messages per second with which *peer* pushes and pulls blocks within its organisation.

    A peer without blocks to pass on does not answer pulls (gossip/gossip/algo/pull.go).
    """
    channel, ledger = flow.channel, flow.channel.ledger
    colleagues = (
        name for name, organisation in ledger.peers.items() if organisation == ledger.peers[peer] and name != peer
    )
    others = _count_up(channel.up[name] for name in colleagues)
    pulls = combine(_pull_targets, others).scaled((MESSAGES_PER_PULL if ledger.gossip else 1) / ledger.patience.pull_s)
    if not ledger.gossip:
        return pulls
    from_orderers = interval_signal(pull_windows(ledger, channel.up)[peer])
    return sum_signals([pulls, product(flow.blocks, combine(_pushed_blocks, others, from_orderers))])


def _count_up(windows: Iterable[Windows]) -> Signal:
    """Count the peers that are up, given the uptime *windows* of each."""
    return sum_signals(map(interval_signal, windows))


def _pull_targets(others: Floats) -> Floats:
    """Return how many of *others* further peers a peer contacts in each pull."""
    return np.minimum(others, PULL_FAN_OUT)


def _broadcast_messages(others: Floats) -> Floats:
    """Return the messages that a peer sends when it and *others* further peers each broadcast one.

    It forwards their messages, but not to the sender.
    """
    return np.minimum(others, PUSH_FAN_OUT) + others * np.clip(others - 1, 0, PUSH_FAN_OUT)


def _pushed_blocks(others: Floats, from_orderers: Floats) -> Floats:
    """Return how many of the *others* peers in its organisation a peer pushes each block to, on average.

    *from_orderers* is above 0 while it gets its blocks from the orderers. Otherwise the peer that sent the block is
    removed from the recipients (removeSelfLoop).
    """
    return np.minimum(others, PUSH_FAN_OUT) * np.where(from_orderers > 0, 1.0, 1 - 1 / others.clip(min=1))
