"""Node lease renewals over slow or lossy links: which nodes miss their heartbeats, and when.

A renewal times out after one renewal period and is retried at once. Each period therefore fails with the probability
that one exchange fails. Only gaps that are long enough for the node monitor to notice are written to the state.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.state import ClusterState
from gxsim.kube.state.degradation import DELAY, LOSS, OUTSIDE, links_at
from gxsim.util.kernels.retransmission import exchange_failure
from gxsim.util.rng import Streams

SHORT = 3  # consecutive failures that leave the last renewal less than five periods old
RARE = 1e-4  # below this probability, the next gap is a hundred thousand years away


@dataclass(slots=True)
class Renewals:
    """State record with each node's renewal failure probability, next mute or unmute time, and draw count.

    ``revision`` is the revision of the degradations that the probabilities are based on.
    """

    chance: NDArray[np.float64]
    turn_s: NDArray[np.float64]
    draws: NDArray[np.int64]
    revision: int = 0

    @classmethod
    def sure(cls, nodes: int) -> "Renewals":
        """Return the record for *nodes* nodes whose renewals never fail."""
        return cls(np.zeros(nodes), np.full(nodes, np.inf), np.zeros(nodes, np.int64))


class Heartbeats:
    """Mutes and unmutes the heartbeats of nodes on degraded links."""

    def __init__(self, state: ClusterState, leases: Leases, control_plane_nodes: Sequence[int], streams: Streams):
        self._state, self._leases, self._streams = state, leases, streams
        self._servers = sorted(control_plane_nodes) or [OUTSIDE]
        self._renewals = state.records.take(Renewals, lambda: Renewals.sure(len(state.nodes)))
        self._chance, self._turn_s = self._renewals.chance, self._renewals.turn_s
        self.due_s = float(self._turn_s.min(initial=math.inf))  # when the next node is muted or unmuted

    def follow(self, now: float) -> None:
        """React to changed links, and mute or unmute the nodes that are due at *now*."""
        if self._state.degradations.revision != self._renewals.revision:
            self._renewals.revision = self._state.degradations.revision
            self._look(now)
        elif now < self.due_s:
            return
        for node in np.flatnonzero(self._turn_s <= now).tolist():
            self._turn(node, now)
        self.due_s = float(self._turn_s.min(initial=math.inf))

    def _look(self, now: float) -> None:
        """Redraw the next gap for each node whose failure probability has changed."""
        probability = self._chances(now)
        for node in np.flatnonzero(probability != self._chance).tolist():
            self._chance[node] = probability[node]
            self._state.degradations.unmute_heartbeats(node)
            self._turn_s[node] = self._falls_silent_s(node, now)

    def _turn(self, node: int, now: float) -> None:
        degradations = self._state.degradations
        if degradations.silent[node]:
            degradations.unmute_heartbeats(node)
            self._turn_s[node] = self._falls_silent_s(node, now)
        else:
            degradations.mute_heartbeats(node)
            self._turn_s[node] = now + self._leases.period_s * (1 + self._failures(node))

    def _chances(self, now: float) -> NDArray[np.float64]:
        """Return each node's renewal failure probability on its best link to an API server (0 if it runs one)."""
        probability = np.zeros(len(self._state.nodes))
        if not any(degradation.action in (DELAY, LOSS) for degradation in self._state.degradations.open):
            return probability
        ends = np.array([*range(len(probability)), *self._servers])
        links = links_at(self._state.degradations.open, now, ends, np.full(len(ends), OUTSIDE))
        for node in set(range(len(probability))) - set(self._servers):
            targets = range(len(probability), len(ends))
            probability[node] = min(self._failing(links.loss, links.delay_s, node, server) for server in targets)
        return probability

    def _failing(self, loss: NDArray, delay_s: NDArray, node: int, server: int) -> float:
        there, back = float(loss[node, server]), float(loss[server, node])
        round_trip_s = float(delay_s[node, server] + delay_s[server, node])
        if there == back == round_trip_s == 0:
            return 0.0
        return exchange_failure(there, back, round_trip_s, self._leases.period_s)

    def _falls_silent_s(self, node: int, now: float) -> float:
        """Draw the time of the last successful renewal of *node* before its next noticeable gap."""
        probability = float(self._chance[node])
        if probability < RARE:
            return math.inf
        last_s = float(self._leases.renewed_s(now)[node])
        return max(now, last_s + self._leases.period_s * renewals_before_silence(probability, self._rng(node)))

    def _failures(self, node: int) -> float:
        """Draw the number of failed renewals in a gap of *node*, given that the gap is noticeable."""
        probability = float(self._chance[node])
        return math.inf if probability >= 1 else SHORT + float(self._rng(node).geometric(1 - probability))

    def _rng(self, node: int) -> np.random.Generator:
        """Return the generator for the next draw of *node*."""
        self._renewals.draws[node] += 1
        key, count = int(self._state.node_draw_key[node]), int(self._renewals.draws[node])
        return self._streams.generator("kubelet/heartbeats", key, count)


def renewals_before_silence(probability: float, rng: np.random.Generator) -> int:
    """Draw the number of renewals before the first run of more than ``MAX_HARMLESS_FAILURES`` failures.

    Each renewal fails with *probability*. The length of a run of failures is geometric, and so is the number of short
    runs before the first long one.
    """
    if probability >= 1:
        return 0
    short_runs = int(rng.geometric(probability**SHORT)) - 1
    good = int(rng.negative_binomial(short_runs + 1, probability)) + short_runs  # each short run ends with a success
    weights = probability ** np.arange(SHORT)
    failed = rng.multinomial(short_runs, weights / weights.sum()) @ np.arange(1, SHORT + 1)
    return good + int(failed)
