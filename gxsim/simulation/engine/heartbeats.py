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
from gxsim.util.kernels.retransmission import timeout_probability
from gxsim.util.rng import Streams

MAX_HARMLESS_FAILURES = 3  # consecutive failures that leave the last renewal less than five periods old
MIN_FAILURE_PROBABILITY = 1e-4  # below this probability, the next gap is a hundred thousand years away


@dataclass(slots=True)
class Renewals:
    """State record with each node's renewal failure probability, next mute or unmute time, and draw count.

    ``revision`` is the revision of the degradations that the probabilities are based on.
    """

    failure_probability: NDArray[np.float64]
    toggle_s: NDArray[np.float64]
    draws: NDArray[np.int64]
    revision: int = 0

    @classmethod
    def reliable(cls, nodes: int) -> Renewals:
        """Return the record for *nodes* nodes whose renewals never fail."""
        return cls(np.zeros(nodes), np.full(nodes, np.inf), np.zeros(nodes, np.int64))


class Heartbeats:
    """Mutes and unmutes the heartbeats of nodes on degraded links."""

    def __init__(self, state: ClusterState, leases: Leases, control_plane_nodes: Sequence[int], streams: Streams):
        self._state, self._leases, self._streams = state, leases, streams
        self._control_plane_nodes = sorted(control_plane_nodes) or [OUTSIDE]
        self._renewals = state.records.get_or_create(Renewals, lambda: Renewals.reliable(len(state.nodes)))
        self._probability, self._toggle_s = self._renewals.failure_probability, self._renewals.toggle_s
        self.due_s = float(self._toggle_s.min(initial=math.inf))  # when the next node is muted or unmuted

    def update(self, now: float) -> None:
        """React to changed links, and stop or resume the Lease renewals of the nodes that are due at *now*."""
        if self._state.degradations.revision != self._renewals.revision:
            self._renewals.revision = self._state.degradations.revision
            self._refresh_probabilities(now)
        elif now < self.due_s:
            return
        for node in np.flatnonzero(self._toggle_s <= now).tolist():
            self._toggle(node, now)
        self.due_s = float(self._toggle_s.min(initial=math.inf))

    def _refresh_probabilities(self, now: float) -> None:
        """Resume Lease renewals on nodes whose failure probability changed, and redraw when they next stop."""
        probability = self._failure_probabilities(now)
        for node in np.flatnonzero(probability != self._probability).tolist():
            self._probability[node] = probability[node]
            self._state.degradations.unmute_heartbeats(node)
            self._toggle_s[node] = self._draw_gap_start_s(node, now)

    def _toggle(self, node: int, now: float) -> None:
        """Stop or resume the Lease renewals of *node*, and draw the time of the next switch."""
        degradations = self._state.degradations
        if degradations.silent[node]:
            degradations.unmute_heartbeats(node)
            self._toggle_s[node] = self._draw_gap_start_s(node, now)
        else:
            degradations.mute_heartbeats(node)
            self._toggle_s[node] = now + self._leases.period_s * (1 + self._draw_gap_length(node))

    def _failure_probabilities(self, now: float) -> NDArray[np.float64]:
        """Return each node's renewal failure probability on its best link to an API server (0 if it runs one)."""
        probability = np.zeros(len(self._state.nodes))
        if not any(degradation.action in (DELAY, LOSS) for degradation in self._state.degradations.open):
            return probability
        ends = np.array([*range(len(probability)), *self._control_plane_nodes])
        links = links_at(self._state.degradations.open, now, ends, np.full(len(ends), OUTSIDE))
        for node in set(range(len(probability))) - set(self._control_plane_nodes):
            targets = range(len(probability), len(ends))
            probability[node] = min(
                self._link_failure_probability(links.loss, links.delay_s, node, server) for server in targets
            )
        return probability

    def _link_failure_probability(self, loss: NDArray, delay_s: NDArray, node: int, server: int) -> float:
        """Return the probability that a Lease renewal from *node* to the API server on the node *server* times out."""
        there, back = float(loss[node, server]), float(loss[server, node])
        round_trip_s = float(delay_s[node, server] + delay_s[server, node])
        if there == back == round_trip_s == 0:
            return 0.0
        return timeout_probability(there, back, round_trip_s, self._leases.period_s)

    def _draw_gap_start_s(self, node: int, now: float) -> float:
        """Draw when *node* last renews its Lease before more than ``MAX_HARMLESS_FAILURES`` renewals in a row fail.

        Return inf if failures are too unlikely for that.
        """
        probability = float(self._probability[node])
        if probability < MIN_FAILURE_PROBABILITY:
            return math.inf
        last_s = float(self._leases.renewed_s(now)[node])
        return max(now, last_s + self._leases.period_s * renewals_before_silence(probability, self._rng(node)))

    def _draw_gap_length(self, node: int) -> float:
        """Draw how many Lease renewals of *node* fail in a row, given that more than ``MAX_HARMLESS_FAILURES`` do."""
        probability = float(self._probability[node])
        if probability >= 1:
            return math.inf
        return MAX_HARMLESS_FAILURES + float(self._rng(node).geometric(1 - probability))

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
    short_runs = int(rng.geometric(probability**MAX_HARMLESS_FAILURES)) - 1
    good = int(rng.negative_binomial(short_runs + 1, probability)) + short_runs  # each short run ends with a success
    weights = probability ** np.arange(MAX_HARMLESS_FAILURES)
    failed = rng.multinomial(short_runs, weights / weights.sum()) @ np.arange(1, MAX_HARMLESS_FAILURES + 1)
    return good + int(failed)
