"""Estimate the gossip messages that a Fabric peer sends, from its known peers and committed blocks."""

from collections.abc import Iterable, Sequence
from functools import partial

import numpy as np

from gxsim.fabric.delivery import pull_windows
from gxsim.monitoring.base.signals import Signal, combine, interval_signal, product, sum_signals
from gxsim.monitoring.exporters.channel_flow import ChannelFlow
from gxsim.monitoring.promql.series import Floats
from gxsim.util.kernels.uptime import Windows

# Defaults of peer.gossip in Fabric's sampleconfig/core.yaml. A Model may set pullInterval.
PUSH_FAN_OUT, PULL_FAN_OUT = 3, 3  # propagatePeerNum, pullPeerNum
ALIVE_S, STATE_INFO_S = 5.0, 4.0  # aliveTimeInterval; publishStateInfoInterval and requestStateInfoInterval
MESSAGES_PER_PULL = (
    2  # Messages per pull that finds nothing new: a peer sends one request and, on average, one response.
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
