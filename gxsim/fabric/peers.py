"""Simulate the peers of a channel: when they endorse its proposals, and receive and commit its blocks.

Blocks reach the leader peers through Deliver streams from the orderers, and the other peers through gossip.

The gateway's organisation endorses first, and then in parallel the others that the policy requires.
"""

import copy
from collections.abc import Mapping, Sequence
from itertools import permutations

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.connections import Pick, Server
from gxsim.fabric.peer_speed import (
    CFS_PERIOD_S,
    PeerSpeed,
    SpeedHistory,
    build_periods,
    build_speed_history,
    process_in_periods,
    sustained_endorsement_s,
)
from gxsim.model.spec.ledger import ELECTED, EVERY, GATEWAY, Ledger, LedgerPatience
from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.intervals import at, running_max
from gxsim.util.kernels.uptime import (
    Windows,
    intersect_windows,
    next_up,
    union_windows,
    window_end,
    windows_from_steps,
    within,
)

BLOCKS_AHEAD = 2  # assumed number of blocks by which endorsement may run ahead of an organisation's peers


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
                pushed_s = gossip_push_s(streamed_s[source], self.up[source], self.up[peer], self.gossip_s)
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


def pull_windows(ledger: Ledger, up: Mapping[str, Windows]) -> dict[str, Windows]:
    """Return, by peer, the windows in which it pulls blocks from the orderers. *up* has each peer's availability."""
    if ledger.leader_peers == EVERY:
        return {peer: up[peer] for peer in ledger.peers}
    pulls = {peer: np.empty((0, 2)) for peer in ledger.peers}
    for organisation in dict.fromkeys(ledger.peers.values()):
        peers = [peer for peer, peer_organisation in ledger.peers.items() if peer_organisation == organisation]
        if ledger.leader_peers == ELECTED:
            pulls |= elect_leader_peers(peers, up, ledger.patience)
        else:
            pulls[peers[0]] = up[peers[0]]
    return pulls


def elect_leader_peers(peers: Sequence[str], up: Mapping[str, Windows], patience: LedgerPatience) -> dict[str, Windows]:
    """Return the windows in which each of one organisation's *peers* is its elected gossip leader.

    After a leader fails, the first peer that is up takes over once the failure is detected and an election has run.
    """
    failover_s = patience.leader_alive_s + patience.leader_election_s
    edges = sorted({float(start) for peer in peers for start in up[peer][:, 0]})
    leader_terms: dict[str, list[tuple[float, float]]] = {peer: [] for peer in peers}
    now_s = edges[0] if edges else np.inf
    while now_s < np.inf:
        leader = next((peer for peer in peers if within(np.array([now_s]), up[peer])[0]), None)
        if leader is None:  # no peer is up; the next to return also needs an election
            later = [start for start in edges if start > now_s]
            now_s = later[0] + failover_s if later else np.inf
            continue
        end_s = window_end(np.array([now_s]), up[leader]).item()
        leader_terms[leader].append((now_s, end_s))
        now_s = end_s + failover_s
    return {peer: np.array(rows, float).reshape(-1, 2) for peer, rows in leader_terms.items()}


def simulate_deliver_streams(
    pulls: Windows,
    orderers: Sequence[Server],
    accepting: Windows,
    patience: LedgerPatience,
    pick: Pick,
) -> Windows:
    """Return the windows within *pulls* in which a peer is connected to an orderer that can deliver blocks.

    The peer dials orderers at random, with exponential backoff. With the worst *pick*, it first tries each one that is
    down, and ends up with the one whose stream will hang longest. A dial to a silent orderer times out. A stopped one
    refuses it at once (internal/pkg/comm/config.go, FailOnNonTempDialError), as does one without a leader (outside
    *accepting*). A stream breaks when its orderer stops or loses its leader.
    """
    serving = [intersect_windows(orderer.up, accepting) for orderer in orderers]
    last_s = max((float(end) for windows in serving for end in windows[:, 1]), default=-np.inf)
    connected: list[tuple[float, float]] = []
    for from_s, to_s in pulls.tolist():
        now_s, failures = from_s, 0
        while now_s < min(to_s, last_s):
            streams, down = [], []
            for orderer, windows in zip(orderers, serving, strict=True):
                if within(np.array([now_s]), windows)[0]:
                    end_s = min(window_end(np.array([now_s]), windows).item(), to_s)
                    hang_s = orderer.closed_s(end_s, patience) - end_s if end_s < to_s else 0.0
                    streams.append((hang_s, end_s))
                else:
                    down.append(orderer)
            if streams and (pick is Pick.BEST or failures >= len(down) or now_s == -np.inf):
                streams.sort(key=lambda stream: (stream[0], -stream[1]))
                hang_s, end_s = streams[-1 if pick is Pick.WORST else 0]
                connected.append((now_s, end_s))
                now_s, failures = end_s + hang_s + patience.reconnect_s, 0
                continue
            now_s = max(now_s, 0.0)
            if within(np.array([now_s]), down[failures % len(down)].silent)[0]:
                now_s += patience.connect_timeout_s
            failures += 1
            now_s += min(patience.reconnect_s * patience.reconnect_growth**failures, patience.reconnect_cap_s)
    return np.array(connected, float).reshape(-1, 2)


def gossip_push_s(received_s: NDArray, source: Windows, to: Windows, delay_s: float) -> NDArray:
    """Return when another peer pushes each block to a peer by gossip, or inf if it never does.

    *to* holds the windows in which the receiving peer is up. *received_s* and *source* give the other peer's block
    arrivals and availability.
    """
    arrival_s = received_s + delay_s
    return np.where(within(received_s, source) & within(arrival_s, to), arrival_s, np.inf)


def gossip_pull_s(received_s: NDArray, source: Windows, to: Windows, ledger: Ledger) -> NDArray:
    """Return when a peer pulls each block from another peer's gossip cache, or inf if the block is evicted first.

    *to* holds the windows in which the pulling peer is up. *received_s* and *source* give the other peer's block
    arrivals and availability. Later blocks are assumed to follow at the mean interval, or else at the batch timeout.
    """
    patience, known_s = ledger.patience, received_s[np.isfinite(received_s)]
    interval_s = float(np.diff(known_s).mean()) if len(known_s) > 1 else ledger.batch_timeout_s
    later_s = received_s[-1] + interval_s * np.arange(1, min(patience.recent_blocks, len(received_s)) + 1)
    later_s += interval_s * max(patience.recent_blocks - len(received_s), 0)
    dropped_s = np.concatenate([received_s[patience.recent_blocks :], later_s])
    fetched_s = poll_blocks_s([received_s], [source], to, patience.pull_s)
    return np.where(fetched_s < dropped_s, fetched_s, np.inf)


def poll_blocks_s(available_s: Sequence[NDArray], sources: Sequence[Windows], to: Windows, period_s: float) -> NDArray:
    """Return when a peer that polls every *period_s* during *to* gets each block from another peer, or inf if never.

    *available_s* and *sources* give, for each other peer, when it has each block and when it is up.
    """
    best_s = np.full(len(available_s[0]), np.inf)
    for times_s, windows in zip(available_s, sources, strict=True):
        together = intersect_windows(windows, to)
        if len(together) == 0:
            continue
        ready_s = next_up(times_s, together)
        poll_s = np.ceil(ready_s / period_s) * period_s
        best_s = np.minimum(best_s, next_up(poll_s, together))
    return best_s


class _Queue:
    """A single FIFO server that works only within *windows*."""

    def __init__(self, windows: Windows):
        self.server, self.done_s = IntermittentServers(windows), -np.inf

    def work(self, interval_s: float, arrival_s: NDArray, amounts: NDArray) -> NDArray:
        """Return the completion time of each arrival, which takes *interval_s* times its amount."""
        done_s = self.server.serve(arrival_s, interval_s * amounts)
        self.done_s = float(done_s[-1])
        return done_s


class EndorsingOrganisation:
    """The endorsement queue of one organisation.

    Every proposal passes through it and costs the organisation's average share of the work. A proposal is answered once
    it has been processed and the peers have kept up with the blocks.
    """

    def __init__(self, channel: Channel, paces: SpeedHistory, name: str, answering: Windows):
        self.times_s, self.is_asked = paces.times_s, np.array([pace.asked[name] > 0 for pace in paces.paces])
        self.asked = intersect_windows(answering, windows_from_steps(self.times_s, self.is_asked))
        turns_s = [pace.endorsing_s[name] for pace in paces.paces]
        blocks_s = [sustained_endorsement_s(channel, pace, name) for pace in paces.paces]
        self.turns, self.turn_periods = _Queue(self.asked), build_periods(self.times_s, turns_s)
        self.blocks, self.block_periods = _Queue(self.asked), build_periods(self.times_s, blocks_s)
        self.rest_s = np.maximum(channel.endorsement_s - np.array(turns_s), 0.0)
        self.chaincode_s = np.array([pace.chaincode_s[name] for pace in paces.paces])
        self.ahead_s = BLOCKS_AHEAD * channel.full_block * np.array(blocks_s)
        event_s = [pace.peers[channel.ledger.event_peer].interval_s(channel.full_block) for pace in paces.paces]
        is_bounded = 0 < channel.max_in_flight <= BLOCKS_AHEAD * channel.full_block
        # the event peer already throttles everything
        self.keeps_up = is_bounded and bool(np.less_equal(blocks_s, event_s).all())

    def answered_s(self, arrival_s: NDArray) -> NDArray:
        """Return the response time of each proposal with a local chaincode, given sorted arrivals.

        While the organisation is not asked to endorse, its responses wait until it is asked again.
        """
        amounts, rest_s = at(self.times_s, self.is_asked, arrival_s, 0.0), at(self.times_s, self.rest_s, arrival_s)
        turn_s = process_in_periods(self.turns, self.turn_periods, arrival_s, amounts) + rest_s
        if self.keeps_up:
            return turn_s
        kept_up_s = process_in_periods(self.blocks, self.block_periods, arrival_s, amounts)
        return np.maximum(turn_s, kept_up_s - at(self.times_s, self.ahead_s, kept_up_s))


class Endorsers:
    """Collects the endorsements for a channel's proposals.

    The order follows planFromFirstEndorser in internal/pkg/gateway/endorse.go. A client without a gateway asks all
    organisations at once.
    """

    def __init__(self, channel: Channel, paces: SpeedHistory, rng: np.random.Generator):
        ledger = channel.ledger
        self.channel, self.rng = channel, rng
        self.organisations = {
            name: EndorsingOrganisation(channel, paces, name, windows)
            for name, windows in zip(ledger.endorsers, channel.endorsing, strict=True)
        }
        self.callees = channel.endorser_pools()

    def endorse(self, proposed_s: NDArray) -> tuple[NDArray, NDArray]:
        """Return when each proposal first reads its keys, and when enough organisations have endorsed it.

        *proposed_s* is sorted. A write between two organisations' reads makes their results differ, which fails the
        transaction as a read conflict does.
        """
        channel, gateway_org = self.channel, self.channel.gateway_organisation
        sent_s, calls, route = proposed_s, [], "endorse"
        if gateway_org and channel.ledger.broadcast == GATEWAY:
            calls.append(self._call(gateway_org, route, sent_s))
            sent_s, route = np.minimum(calls[0][1], window_end(sent_s, self.organisations[gateway_org].asked)), "relay"
        others = [name for name in self.organisations if name != gateway_org or not calls]
        calls += [self._call(name, route, sent_s) for name in others]
        reads_s, answers_s = [read_s for read_s, _ in calls], [answer_s for _, answer_s in calls]
        endorsed_s: NDArray
        if channel.endorsements == len(calls):
            endorsed_s = np.maximum.reduce(answers_s)
        else:
            endorsed_s = np.sort(answers_s, axis=0)[channel.endorsements - 1]
        read_s: NDArray = np.minimum.reduce(reads_s)
        is_repeated: NDArray = endorsed_s > read_s + channel.ledger.patience.gateway_timeout_s  # the attempt timed out
        return np.where(is_repeated, endorsed_s, read_s), endorsed_s

    def _call(self, name: str, route: str, sent_s: NDArray) -> tuple[NDArray, NDArray]:
        """Return when the organisation *name* reads the state, and when its responses arrive over *route*."""
        organisation, delay_s = self.organisations[name], self.channel.delay_s(f"{route}/{name}", sent_s)
        read_s = organisation.answered_s(running_max(sent_s + delay_s))
        return read_s, read_s + at(organisation.times_s, organisation.chaincode_s, read_s) + delay_s

    def after_hung_calls(self, proposed_s: NDArray) -> NDArray:
        """Return when each proposal is past any call to a silent peer. Other proposals overtake one that hangs.

        Each organisation is asked as often as the policy requires on average.
        """
        ask_probability, sent_s = self.channel.endorsements / len(self.organisations), proposed_s
        for peers in self.callees:
            if peers.may_hang(proposed_s):
                sent_s = np.maximum(
                    sent_s, peers.passed_s(proposed_s, self.rng.random(len(proposed_s)) / ask_probability)
                )
        return sent_s
