"""Certain bounds of the unavailability of a subject that is down when any of some solved gates is.

The states in which one part alone takes it down are counted exactly. While no part is in such a state the parts are
still independent, and the subject is down at least as much as its worst gate, and at most as all of them in sum.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.reliability.diagram import Diagram, Layer


def bounds_of_any(diagrams: Sequence[Diagram]) -> tuple[float, float]:
    """The least and the most share of the time in which any of *diagrams*, all of one system, is true."""
    fatal = defaultdict[int, dict[int, float]](dict)  # by part and state, the share of the time
    for diagram in (diagram for diagram in diagrams if diagram.is_monotone):
        for layer, state in _fatal_states(diagram):
            fatal[layer.part][state] = layer.states.shares.of_state[state]
    alone = -math.expm1(math.fsum(math.log1p(-math.fsum(shares.values())) for shares in fatal.values()))
    others = [
        float(diagram.chances([_without(layer, fatal[layer.part]) for layer in diagram.layers])[diagram.root])
        for diagram in diagrams
    ]
    return alone + (1 - alone) * max(others), alone + (1 - alone) * min(math.fsum(others), 1.0)


def _fatal_states(diagram: Diagram) -> Iterator[tuple[Layer, int]]:
    """The states that make *diagram* true while all other parts are up."""
    is_down = diagram.chances([np.eye(len(layer.columns))[0] for layer in diagram.layers]) > 0
    node = diagram.root
    for layer in diagram.layers:
        if layer.nodes.start <= node < layer.nodes.stop:
            children = layer.children[node - layer.nodes.start]
            states = layer.states.shares.of_state
            yield from ((layer, state) for state in states if is_down[children[layer.column_of(state)]])
            node = children[0]


def _without(layer: Layer, states: Collection[int]) -> NDArray[np.float64]:
    """The probability of each column, given that the part is in none of *states*."""
    shares = np.zeros(len(layer.columns))
    for state, share in layer.states.shares.of_state.items():
        shares[layer.column_of(state)] += share * (state not in states)
    return shares / shares.sum()
