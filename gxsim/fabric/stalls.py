"""Predict when a channel cannot commit from its connections alone, without simulating its transactions.

The pipeline simulates the worst of Fabric's random picks. These closed forms give the other end of that range, and an
upper bound for the commands that simulate no ledger. Tests compare both with the pipeline.
"""

from dataclasses import replace

import numpy as np

from gxsim.fabric.backlog import STALLED, Pause, normal_latency_limit_s
from gxsim.fabric.channel import Channel
from gxsim.fabric.connections import Pick, find_raft_blocks
from gxsim.fabric.peers import connect_peers
from gxsim.util.kernels.uptime import ALWAYS, Windows, combine_windows, subtract_windows, union_windows

# Two rounds, in case of a split vote. Each takes up to twice the election timeout (etcd-io/raft raft.go).
ELECTION_TIMEOUTS = 4


def with_ranges(channel: Channel, pauses: tuple[Pause, ...]) -> tuple[Pause, ...]:
    """Return the simulated *pauses* of *channel*, with the shortest duration of each stall that depends on a pick."""
    if not any(pause.state == STALLED for pause in pauses):
        return pauses
    worst, best, ranged = find_hung_windows(channel), find_certain_stalls(channel), []
    usual_s = normal_latency_limit_s(channel)
    for pause in pauses:
        worst_s, best_s = (overlap_s(windows, pause.from_s, pause.to_s) for windows in (worst, best))
        is_random = pause.state == STALLED and worst_s - best_s > usual_s
        ranged.append(replace(pause, shortest_s=best_s) if is_random else pause)
    return tuple(ranged)


def overlap_s(windows: Windows, from_s: float, to_s: float) -> float:
    """Return how much of the time between *from_s* and *to_s* lies in *windows*."""
    return float(np.diff(windows.clip(from_s, to_s)).sum())


def find_certain_stalls(channel: Channel) -> Windows:
    """Return the windows in which *channel* commits nothing, even if each connection picked the best server."""
    return _find_blocked(replace(channel, pick=Pick.BEST))


def find_possible_stalls(channel: Channel, election_timeout_s: float) -> Windows:
    """Return the windows in which *channel* may commit nothing, whichever orderer leads.

    Each is extended by the time that the first write then needs to commit.
    """
    patience = channel.ledger.patience
    stops_s = np.concatenate([orderer.up[:, 1] for orderer in channel.orderers])
    election_s = ELECTION_TIMEOUTS * election_timeout_s + patience.forward_timeout_s
    blocked = [
        find_hung_windows(channel),
        find_raft_blocks(channel.orderers, None, patience),
        np.column_stack([stops_s, stops_s + election_s]),
    ]
    return union_windows([union_windows(blocked) + np.array([0.0, normal_latency_limit_s(channel)])])


def find_hung_windows(channel: Channel) -> Windows:
    """Return the windows in which a stage does not work, or the clients may all be waiting for a silent server."""
    patience = channel.ledger.patience
    calls = [pool.hanging for pool in (channel.orderer_pool(), *channel.endorser_pools())]
    events = [channel.peer_server(peer).hangs(patience, is_sending=False) for peer in channel.selected_peers]
    return union_windows([_find_blocked(channel), *calls, *events])


def _find_blocked(channel: Channel) -> Windows:
    """Return the windows in which some stage between the outbox and the event peer does not work."""
    ledger, terms = channel.ledger, channel.leader_terms
    sources = list(channel.selected_peers or [ledger.event_peer])
    if ledger.state_transfer:
        sources = list(ledger.peers)
    elif ledger.gossip:
        sources = [peer for peer, name in ledger.peers.items() if name == channel.gateway_organisation]
    streams = connect_peers(channel)
    stages = [
        channel.submitting,
        channel.open_windows("submit"),
        combine_windows(channel.endorsing, channel.endorsements),
        np.column_stack([terms.from_s, terms.to_s]),
        channel.ordering,
        union_windows([streams[peer] for peer in sources]),
        union_windows([channel.up[peer] for peer in channel.selected_peers or [ledger.event_peer]]),
    ]
    if channel.pick is Pick.WORST:
        stages.append(channel.up[ledger.event_peer])
    return subtract_windows(ALWAYS, [combine_windows(stages, len(stages))])
