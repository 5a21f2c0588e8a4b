"""Simulate endorsement: the gateway's organisation first, then in parallel the others that the policy requires."""

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.hung_calls import ServerPool
from gxsim.fabric.peer_speed import SpeedHistory, sustained_endorsement_s
from gxsim.fabric.periods import build_periods, process_in_periods
from gxsim.model.spec.ledger import GATEWAY
from gxsim.traffic.vectorized.servers import IntermittentServers
from gxsim.util.kernels.intervals import at, running_max
from gxsim.util.kernels.uptime import Windows, intersect_windows, window_end, windows_from_steps

BLOCKS_AHEAD = 2  # assumed number of blocks by which endorsement may run ahead of an organisation's peers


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
        self.ahead_s = BLOCKS_AHEAD * channel.full_block * np.array(blocks_s)
        event_s = [pace.peers[channel.ledger.event_peer].interval_s(channel.full_block) for pace in paces.paces]
        is_bounded = 0 < channel.max_in_flight <= BLOCKS_AHEAD * channel.full_block
        # the event peer already throttles everything
        self.keeps_up = is_bounded and bool(np.less_equal(blocks_s, event_s).all())

    def answered_s(self, arrival_s: NDArray) -> NDArray:
        """Return the response time of each proposal, given sorted arrivals.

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
        ledger, up = channel.ledger, channel.up
        self.channel, self.rng = channel, rng
        self.organisations = {
            name: EndorsingOrganisation(channel, paces, name, windows)
            for name, windows in zip(ledger.endorsers, channel.endorsing, strict=True)
        }
        self.callees = [
            ServerPool(
                [(up[peer], channel.vanished_s.get(peer, np.empty(0))) for peer in peers],
                ledger.patience.call_timeout_s,
            )
            for peers in ledger.endorsers.values()
        ]

    def endorsed_s(self, proposed_s: NDArray) -> NDArray:
        """Return when enough organisations have endorsed each proposal, given the sorted send times."""
        channel, gateway_org = self.channel, self.channel.gateway_organisation
        sent_s, answers_s, route = self._after_hung_calls(proposed_s), [], "endorse"
        if gateway_org and channel.ledger.broadcast == GATEWAY:
            answers_s.append(self._answered_s(gateway_org, route, sent_s))
            sent_s, route = np.minimum(answers_s[0], window_end(sent_s, self.organisations[gateway_org].asked)), "relay"
        others = [name for name in self.organisations if name != gateway_org or not answers_s]
        answers_s += [self._answered_s(name, route, sent_s) for name in others]
        if channel.endorsements == len(answers_s):
            return np.maximum.reduce(answers_s)
        return np.sort(answers_s, axis=0)[channel.endorsements - 1]

    def _answered_s(self, organisation: str, route: str, sent_s: NDArray) -> NDArray:
        """Return when the responses of *organisation* arrive, including the round trip on *route*."""
        delay_s = self.channel.delay_s(f"{route}/{organisation}", sent_s)
        return self.organisations[organisation].answered_s(running_max(sent_s + delay_s)) + delay_s

    def _after_hung_calls(self, proposed_s: NDArray) -> NDArray:
        """Return the send times of proposals after any timeouts on peers whose node has failed.

        Each organisation is asked as often as the policy requires on average.
        """
        ask_probability, sent_s = self.channel.endorsements / len(self.callees), proposed_s
        for peers in self.callees:
            if peers.may_hang(proposed_s):
                sent_s = np.maximum(
                    sent_s, peers.passed_s(proposed_s, self.rng.random(len(proposed_s)) / ask_probability)
                )
        return sent_s
