"""The endorsement load and block commit time of each peer of a Fabric channel over a run."""

from typing import NamedTuple

import numpy as np

from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import SpeedHistory, build_speed_history
from gxsim.monitoring.base.signals import NEVER, Signal, combine, interval_signal, product, step_signal, sum_signals
from gxsim.monitoring.exporters.channel_flow import ChannelFlow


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
