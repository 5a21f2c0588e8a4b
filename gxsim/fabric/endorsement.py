"""Simulate endorsement: the gateway's organisation first, then in parallel the others that the policy requires."""

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.peer_speed import SpeedHistory, build_periods, process_in_periods, sustained_endorsement_s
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
