"""Bound and estimate the unavailability of a subject that is down when any of several solved gates is true.

States in which one part alone takes the subject down are counted exactly. Outside those states the parts are still
independent, and the subject is down at least as much as its worst gate and at most as much as all gates in sum. The
sum counts a moment once for each gate that is true in it. Only that multiplicity is sampled (the Karp-Luby
estimator), so the precision does not depend on how rare outages are.
"""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.failures.availability.fault_tree.diagram import DecisionDiagram
from gxsim.commands.failures.availability.fault_tree.histories import Flags, Floats
from gxsim.commands.failures.availability.fault_tree.renewal import UNSEEN_EVENTS
from gxsim.commands.failures.availability.fault_tree.system import TRUE

DRAWS = 10_000  # at worst ±1% of the sum
Z_975 = 1.96
SampledStates = dict[int, NDArray[np.int16]]  # for each part, its state at each moment, as a position in its shares


class UnavailabilitySample(NamedTuple):
    """A sampled unavailability with its 95% confidence interval."""

    unavailability: float
    low: float
    high: float


class UnionEstimator:
    """The fraction of time during which any of *diagrams* is true. It is guaranteed to lie within ``bounds``.

    All diagrams must belong to one fault tree.
    """

    def __init__(self, diagrams: Sequence[DecisionDiagram]):
        layers = {layer.part: layer for diagram in diagrams for layer in diagram.layers}
        shares = {part: np.array([*layers[part].states.shares.by_state.values()]) for part in sorted(layers)}
        is_fatal = {part: np.zeros(len(shares[part]), bool) for part in shares}
        for diagram in (diagram for diagram in diagrams if diagram.is_monotone):
            for part, mask in _mask_fatal_states(diagram):
                is_fatal[part] |= mask
        self._single_part_share = -math.expm1(
            math.fsum(math.log1p(-math.fsum(shares[part][is_fatal[part]])) for part in shares)
        )
        self._diagrams = diagrams
        self._shares = {part: _conditional_shares(shares[part], is_fatal[part]) for part in shares}
        self._gate_shares = np.array([self._node_probabilities(diagram)[diagram.root] for diagram in diagrams])
        self.bounds = self._total_unavailability(0.0), self._total_unavailability(1.0)

    def sample(self, generator: np.random.Generator, draws: int = DRAWS) -> UnavailabilitySample:
        """Estimate the unavailability from *draws* moments.

        Each moment is conditioned on one diagram being true, which is picked in proportion to its probability.
        """
        if self.bounds[0] == self.bounds[1]:
            return UnavailabilitySample(self.bounds[0], *self.bounds)
        states = {
            part: generator.choice(len(shares), draws, p=shares).astype(np.int16)
            for part, shares in self._shares.items()
        }
        chosen = generator.choice(len(self._diagrams), draws, p=self._gate_shares / self._gate_shares.sum())
        for index in np.unique(chosen).tolist():
            self._redraw_given_true(
                self._diagrams[index], states, moments=np.flatnonzero(chosen == index), generator=generator
            )
        weights = 1 / np.sum([_evaluate(diagram, states, draws) for diagram in self._diagrams], axis=0)
        mean, half = float(weights.mean()), Z_975 * float(weights.std()) / math.sqrt(draws) + UNSEEN_EVENTS / draws
        return UnavailabilitySample(*map(self._total_unavailability, (mean, mean - half, min(mean + half, 1.0))))

    def _total_unavailability(self, distinct_fraction: float) -> float:
        """Return the fraction of time during which any diagram is true, given how much they overlap.

        *distinct_fraction* is the ratio of their union to their sum, for outages that no single part causes alone. 0
        gives the lower bound, and 1 the upper bound.
        """
        multi_part_share = min(
            max(distinct_fraction * math.fsum(self._gate_shares), float(self._gate_shares.max())), 1.0
        )
        return self._single_part_share + (1 - self._single_part_share) * multi_part_share

    def _node_probabilities(self, diagram: DecisionDiagram) -> Floats:
        """Return the probability of reaching TRUE from each node of *diagram*, if no part causes an outage alone."""
        shares = (
            np.bincount(layer.state_columns, self._shares[layer.part], len(layer.columns)) for layer in diagram.layers
        )
        return diagram.node_probabilities([column_shares.astype(np.float64) for column_shares in shares])

    def _redraw_given_true(
        self,
        diagram: DecisionDiagram,
        states: SampledStates,
        *,
        moments: NDArray[np.int64],
        generator: np.random.Generator,
    ) -> None:
        """Redraw the part *states* at *moments* in place, conditioned on *diagram* being true."""
        probabilities, nodes = self._node_probabilities(diagram), np.full(len(moments), diagram.root)
        for layer in diagram.layers:
            here = np.flatnonzero((nodes >= layer.nodes.start) & (nodes < layer.nodes.stop))
            children = layer.children[nodes[here] - layer.nodes.start][:, layer.state_columns]
            sums = np.cumsum(probabilities[children] * self._shares[layer.part], axis=1)
            drawn = (sums > generator.random((len(here), 1)) * sums[:, -1:]).argmax(axis=1)
            states[layer.part][moments[here]], nodes[here] = drawn, children[np.arange(len(here)), drawn]


def _evaluate(diagram: DecisionDiagram, states: SampledStates, moment_count: int) -> NDArray[np.bool_]:
    """Return whether *diagram* is true at each of *moment_count* moments, given the sampled part *states*."""
    nodes, following = np.full(moment_count, diagram.root), np.arange(diagram.size)
    for layer in diagram.layers:  # a part is in the same state at nearly every moment
        columns, part_states = layer.state_columns, states[layer.part]
        others = np.flatnonzero(part_states != part_states[0])
        others = others[(nodes[others] >= layer.nodes.start) & (nodes[others] < layer.nodes.stop)]
        nodes[others] = layer.children[nodes[others] - layer.nodes.start, columns[part_states[others]]]
        following[layer.nodes] = layer.children[:, columns[part_states[0]]]
        nodes = following[nodes]
    return nodes == TRUE


def _mask_fatal_states(diagram: DecisionDiagram) -> Iterator[tuple[int, Flags]]:
    """Yield parts, each with a mask of its states that make *diagram* true while all other parts are up."""
    is_down = diagram.node_probabilities([np.eye(len(layer.columns))[0] for layer in diagram.layers]) > 0
    node = diagram.root
    for layer in diagram.layers:
        if layer.nodes.start <= node < layer.nodes.stop:
            children = layer.children[node - layer.nodes.start]
            yield layer.part, is_down[children][layer.state_columns]
            node = children[0]


def _conditional_shares(shares: Floats, is_excluded: Flags) -> Floats:
    """Return the probability of each state of a part, given that it is in none of the excluded ones."""
    remaining = np.where(is_excluded, 0.0, shares.clip(min=0.0))
    return remaining / float(remaining.sum())
