"""Estimate the gossip messages that a Fabric peer sends, from its known peers and committed blocks."""

from collections.abc import Iterable, Sequence
from functools import partial

import numpy as np

from gxsim.fabric.delivery import pulling
from gxsim.monitoring.base.signals import Signal, combined, product, total, within
from gxsim.monitoring.exporters.channel_flow import Flow
from gxsim.monitoring.promql.series import Floats
from gxsim.util.kernels.uptime import Windows

# Defaults of peer.gossip in Fabric's sampleconfig/core.yaml. A Model may set pullInterval.
PUSHED_TO, PULLED_FROM = 3, 3  # propagatePeerNum, pullPeerNum
ALIVE_S, STATE_INFO_S = 5.0, 4.0  # aliveTimeInterval; publishStateInfoInterval and requestStateInfoInterval
ROUND = 2  # Messages per pull that finds nothing new: a peer sends one request and, on average, one response.


def messages_sent(channels: Sequence[tuple[Flow, str]]) -> Signal:
    """Return the messages per second of a peer, given the flow and its Service name in each of its *channels*.

    Alive messages and pulls of members and identities are sent once for all channels (gossip/gossip/gossip_impl.go).
    """
    own_names = {peer for _, peer in channels}
    known = {name: up for flow, _ in channels for name, up in flow.channel.up.items() if name not in own_names}
    others, pull_s = _count(known.values()), min(flow.channel.ledger.patience.pull_s for flow, _ in channels)
    process_rate = combined(lambda count: _spread(count) / ALIVE_S + 2 * ROUND * _pulled(count) / pull_s, others)
    return total([process_rate, *(_in_channel(flow, peer) for flow, peer in channels)])


def _in_channel(flow: Flow, peer: str) -> Signal:
    """Return the messages per second of *peer* for one channel, including those within its organisation.

    It publishes its height when that changes, and pulls the heights of the others (gossip/gossip/channel/channel.go).
    """
    channel = flow.channel
    others = _count(up for name, up in channel.up.items() if name != peer)
    published = combined(partial(np.minimum, 1 / STATE_INFO_S), flow.blocks)
    asked = combined(lambda count: ROUND * _pulled(count) / STATE_INFO_S, others)
    return total([product(published, combined(_spread, others)), asked, _in_organisation(flow, peer)])


def _in_organisation(flow: Flow, peer: str) -> Signal:
    """Return the messages per second with which *peer* pushes and pulls blocks within its organisation.

    A peer without blocks to pass on does not answer pulls (gossip/gossip/algo/pull.go).
    """
    channel, ledger = flow.channel, flow.channel.ledger
    colleagues = (
        name for name, organisation in ledger.peers.items() if organisation == ledger.peers[peer] and name != peer
    )
    others = _count(channel.up[name] for name in colleagues)
    pulls = combined(_pulled, others).scaled((ROUND if ledger.gossip else 1) / ledger.patience.pull_s)
    if not ledger.gossip:
        return pulls
    from_orderers = within(pulling(ledger, channel.up)[peer])
    return total([pulls, product(flow.blocks, combined(_pushed_blocks, others, from_orderers))])


def _count(windows: Iterable[Windows]) -> Signal:
    """Count the peers that are up, given the uptime *windows* of each."""
    return total(map(within, windows))


def _pulled(others: Floats) -> Floats:
    return np.minimum(others, PULLED_FROM)


def _spread(others: Floats) -> Floats:
    """Return the messages that a peer sends when it and *others* further peers each broadcast one.

    It forwards their messages, but not to the sender.
    """
    return np.minimum(others, PUSHED_TO) + others * np.clip(others - 1, 0, PUSHED_TO)


def _pushed_blocks(others: Floats, from_orderers: Floats) -> Floats:
    """Return the push messages per block. The block's sender is removed from the recipients (removeSelfLoop)."""
    return np.minimum(others, PUSHED_TO) * np.where(from_orderers > 0, 1.0, 1 - 1 / others.clip(min=1))
