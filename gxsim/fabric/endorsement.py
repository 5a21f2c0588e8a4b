"""Proposals at the organisations that the policy needs: the gateway's own first, then the others side by side."""

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.channel import Channel
from gxsim.fabric.pace import Paces, proposal_interval_s
from gxsim.fabric.silence import Callees
from gxsim.kernels.uptime import both, window_end, windows_of
from gxsim.model.ledger import GATEWAY
from gxsim.traffic.servers import Servers


class Endorsers:
    """One queue for each organisation, in which a proposal weighs as much as the share that it is asked for.

    Source of the order: planFromFirstEndorser in internal/pkg/gateway/endorse.go. A client without a gateway asks all
    at once.
    """

    def __init__(self, channel: Channel, paces: Paces, rng: np.random.Generator):
        ledger, up = channel.ledger, channel.up
        self.channel, self.rng, self.times_s = channel, rng, paces.times_s
        self.endorsement_s = channel.endorsement_s
        self.intervals_s = {
            name: np.array([proposal_interval_s(channel, pace, name) for pace in paces.paces])
            for name in ledger.endorsers
        }
        asked = {name: np.array([pace.asked[name] > 0 for pace in paces.paces]) for name in ledger.endorsers}
        self.queues = {
            name: Servers(both(windows, windows_of(paces.times_s, asked[name])))
            for name, windows in zip(ledger.endorsers, channel.endorsing, strict=True)
        }
        self.callees = [
            Callees(
                [(up[peer], channel.vanished_s.get(peer, np.empty(0))) for peer in peers],
                ledger.patience.call_timeout_s,
            )
            for peers in ledger.endorsers.values()
        ]

    def endorsed_s(self, proposed_s: NDArray) -> NDArray:
        """(proposals,) when enough organisations have answered those that are sent in order at *proposed_s*."""
        channel, own = self.channel, self.channel.gateway_organisation
        sent_s, answers_s, way = self._past_vanished_peers(proposed_s), [], "endorse"
        if own and channel.ledger.broadcast == GATEWAY:
            answers_s.append(self._answered_s(own, way, sent_s))
            sent_s, way = np.minimum(answers_s[0], window_end(sent_s, self.queues[own].windows)), "relay"
        others = [name for name in self.queues if name != own or not answers_s]
        answers_s += [self._answered_s(name, way, sent_s) for name in others]
        if channel.endorsements == len(answers_s):
            return np.maximum.reduce(answers_s)
        return np.sort(answers_s, axis=0)[channel.endorsements - 1]

    def _answered_s(self, organisation: str, way: str, sent_s: NDArray) -> NDArray:
        delay_s = self.channel.delay_s(f"{way}/{organisation}", sent_s)
        interval_s = self.intervals_s[organisation][np.searchsorted(self.times_s, sent_s, side="right") - 1]
        passed_s = self.queues[organisation].pass_through(np.maximum.accumulate(sent_s + delay_s), interval_s)
        return passed_s + np.maximum(self.endorsement_s - interval_s, 0.0) + delay_s

    def _past_vanished_peers(self, proposed_s: NDArray) -> NDArray:
        """When proposals go to peers that answer; each organisation is asked as often as the policy needs it."""
        asked, sent_s = self.channel.endorsements / len(self.callees), proposed_s
        for peers in self.callees:
            if peers.may_hang(proposed_s):
                sent_s = np.maximum(sent_s, peers.passed_s(proposed_s, self.rng.random(len(proposed_s)) / asked))
        return sent_s
