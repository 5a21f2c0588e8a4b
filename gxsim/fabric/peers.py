"""Simulate when each peer of a channel receives and commits its blocks."""

import copy
from itertools import permutations

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.delivery import gossip_pull_s, gossip_push_s, poll_blocks_s, pull_windows, simulate_deliver_streams
from gxsim.fabric.peer_speed import CFS_PERIOD_S, PeerSpeed, build_speed_history
from gxsim.fabric.periods import build_periods, process_in_periods
from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.uptime import Windows, intersect_windows, next_up, union_windows, window_end


class Committer:
    """The commit queue of one peer. A block is done when it has been processed in order and has had enough CPU time."""

    def __init__(self, up: Windows):
        self.serial, self.cpus, self.done_s = IntermittentServers(up), IntermittentServers(up), -np.inf

    def work(self, pace: PeerSpeed, delivered_s: NDArray, sizes: NDArray) -> NDArray:
        """Return the commit time of each block, given its delivery time and size.

        The CPU time of a block's endorsements is charged to that block, but was spent before it arrived.
        """
        endorsing_s = sizes * pace.endorsing_s
        computed_s = self.cpus.serve(delivered_s, sizes * pace.cpu_s + endorsing_s) - endorsing_s - CFS_PERIOD_S
        done_s = np.maximum(self.serial.serve(delivered_s, pace.block_time_s(sizes)), computed_s)
        done_s = np.maximum(np.maximum.accumulate(next_up(done_s, self.serial.windows)), self.done_s)
        self.done_s = float(done_s[-1])
        return done_s


def connect_peers(channel: Channel) -> dict[str, Windows]:
    """Return the windows in which each peer has a working Deliver stream from an orderer."""
    patience, accepting, streams = channel.ledger.patience, channel.leader_terms.accepting, {}
    for peer, leading in pull_windows(channel.ledger, channel.up).items():
        pulls = intersect_windows(leading, channel.open_windows(f"deliver/{peer}"))
        streams[peer] = simulate_deliver_streams(pulls, channel.orderers, accepting, patience, channel.pick)
    return streams


class Peers:
    """The block delivery and commit state of all peers of a channel, in the ledger's peer order."""

    def __init__(self, channel: Channel):
        self.channel, self.ledger, self.up = channel, channel.ledger, channel.up
        self.paces = paces = build_speed_history(channel)
        self.gossip_s = channel.ledger.patience.gossip_s + channel.ledger.costs.hop_s
        self.streams = connect_peers(channel)
        self.lock_s = np.array([[pace.peers[peer].lock_s for pace in paces.paces] for peer in self.up])
        self.stations = {peer: Committer(windows) for peer, windows in self.up.items()}
        self.periods = {
            peer: build_periods(paces.times_s, [pace.peers[peer] for pace in paces.paces]) for peer in self.up
        }
        self.latest_s = dict.fromkeys(self.up, -np.inf)  # arrival of each peer's last block
        position = {peer: i for i, peer in enumerate(self.up)}
        self.endorsing = [[position[peer] for peer in peers] for peers in channel.ledger.endorsers.values()]
        self.endorsements, self.event = channel.endorsements, position[channel.ledger.event_peer]

    def commit(self, sent_s: NDArray, sizes: NDArray) -> tuple[NDArray, NDArray]:
        """Deliver and commit the blocks that the orderers can send at *sent_s*.

        Return the delivery times and the commit times, both with shape (peers, blocks).
        """
        delay_s = {peer: self.channel.delay_s(f"deliver/{peer}", sent_s) for peer in self.up}
        arrival_s = {peer: next_up(sent_s, windows) + delay_s[peer] for peer, windows in self.streams.items()}
        if self.channel.selected_peers:  # the event peer is only a Service, which has no stream of its own
            arrival_s[self.ledger.event_peer] = np.full(len(sent_s), np.inf)
        if self.ledger.gossip and len(sent_s):
            arrival_s = self._apply_gossip(arrival_s)
        if self.ledger.state_transfer and len(sent_s):
            prompt_s = sent_s + np.max(list(delay_s.values()), axis=0)
            arrival_s = self._apply_state_transfer(arrival_s, prompt_s, sizes)
        if self.channel.selected_peers:
            arrival_s[self.ledger.event_peer] = self._arrival_at_selected_s(sent_s, arrival_s)
        delivered_s = np.array([self._in_order(peer, times_s) for peer, times_s in arrival_s.items()])
        for peer, times_s in zip(self.up, delivered_s, strict=True):
            self.latest_s[peer] = float(times_s[-1]) if len(times_s) else self.latest_s[peer]
        lock_s = self.lock_s[:, np.searchsorted(self.paces.times_s, sent_s, side="right") - 1]
        unlocked_s = np.maximum.accumulate(delivered_s + lock_s, axis=1)
        return delivered_s, np.array(
            [
                process_in_periods(station, self.periods[peer], times_s, sizes)
                for (peer, station), times_s in zip(self.stations.items(), unlocked_s, strict=True)
            ]
        )

    def notified_s(self, sent_s: NDArray, committed_s: NDArray) -> NDArray:
        """Return when clients learn of each block's commit: from the event peer or, if it is down, from any peer.

        *sent_s* is when the orderers can send each block. *committed_s* has shape (peers, blocks).
        """
        down_s = window_end(sent_s, self.up[self.ledger.event_peer])
        heard_s = np.minimum(committed_s[self.event], np.maximum(committed_s.min(axis=0), down_s))
        return heard_s + self.channel.delay_s(f"endorse/{self.channel.gateway_organisation}", heard_s)

    def visible_s(self, committed_s: NDArray) -> NDArray:
        """Return when enough endorsing organisations have committed each block.

        *committed_s* has shape (peers, blocks).
        """
        first_s = np.array([committed_s[peers].min(axis=0) for peers in self.endorsing])
        return np.sort(first_s, axis=0)[self.endorsements - 1]

    def _in_order(self, peer: str, arrival_s: NDArray) -> NDArray:
        """Delay the block arrivals at *peer* so that none comes before an earlier block."""
        return np.maximum(np.maximum.accumulate(arrival_s), self.latest_s[peer])

    def _arrival_at_selected_s(self, sent_s: NDArray, arrival_s: dict[str, NDArray]) -> NDArray:
        """Return when each block reaches the peer that clients of the event peer's Service follow, in the worst case.

        A client may follow any selected peer. It stays until that peer stops or, if it falls silent, until its
        keepalive expires. Peers reject pings more often than every 60s (peer.keepalive.minInterval in core.yaml).
        """
        peers = self.channel.selected_peers
        latest_s = np.min([arrival_s[peer] for peer in peers], axis=0)
        for peer in peers:
            hanging = self.channel.peer_server(peer).hangs(self.ledger.patience, is_sending=False)
            left_s = window_end(sent_s, union_windows([self.up[peer], hanging]))
            latest_s = np.maximum(latest_s, np.minimum(arrival_s[peer], left_s))
        return latest_s

    def _apply_gossip(self, streamed_s: dict[str, NDArray]) -> dict[str, NDArray]:
        """Return when each peer first gets each block: from the orderers, or by gossip within its organisation.

        *streamed_s* holds each peer's arrival times from the orderers alone.
        """
        organisation, arrival_s = self.ledger.peers, dict(streamed_s)
        for peer, source in permutations(streamed_s, 2):
            if organisation[peer] == organisation[source] and (streamed_s[source] < streamed_s[peer]).any():
                pushed_s = gossip_push_s([streamed_s[source]], [self.up[source]], self.up[peer], self.gossip_s)
                if np.isinf(pushed_s).any():
                    pulled_s = gossip_pull_s(streamed_s[source], self.up[source], self.up[peer], self.ledger)
                    pushed_s = np.where(np.isinf(pushed_s), pulled_s, pushed_s)
                arrival_s[peer] = np.minimum(arrival_s[peer], pushed_s)
        return arrival_s

    def _apply_state_transfer(
        self, arrival_s: dict[str, NDArray], prompt_s: NDArray, sizes: NDArray
    ) -> dict[str, NDArray]:
        """Return each peer's block arrivals, improved by state transfer from any other peer.

        Only blocks that the source committed without state transfer are available. Nothing changes if all blocks
        arrived soon after *prompt_s*, when a working stream would have delivered them.
        """
        patience, arrival_s = self.ledger.patience, dict(arrival_s)
        if all((times_s <= prompt_s + self.gossip_s).all() for times_s in arrival_s.values()):
            return arrival_s
        committed_s = {
            peer: process_in_periods(
                copy.deepcopy(self.stations[peer]), self.periods[peer], self._in_order(peer, times_s), sizes
            )
            for peer, times_s in arrival_s.items()
        }
        for peer in arrival_s:
            others = [other for other in committed_s if other != peer]
            if others:
                sources = [self.up[other] for other in others]
                fetched_s = poll_blocks_s(
                    [committed_s[other] for other in others], sources, self.up[peer], patience.state_check_s
                )
                arrival_s[peer] = np.minimum(arrival_s[peer], fetched_s)
        return arrival_s
