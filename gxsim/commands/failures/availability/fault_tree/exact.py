"""Compute exact unavailability, outage frequency, importance and cut sets with decision diagrams.

Failure probabilities are only multiplied and added, so an unavailability of 1e-13 keeps its digits.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.failures.availability.fault_tree.cut_sets import CutSets, find_minimal_cut_sets
from gxsim.commands.failures.availability.fault_tree.diagram import DecisionDiagram, DiagramLayer, build_diagrams
from gxsim.commands.failures.availability.fault_tree.system import FALSE, TRUE, FaultTree
from gxsim.errors import GxsimError

MAX_DIAGRAM_NODES = 200_000

# node before, node after, rate per second
NodeTransitions = tuple[NDArray[np.int64], NDArray[np.int64], NDArray[np.float64]]


@dataclass(frozen=True)
class PartImportance:
    """Importance measures of one part for one subject.

    *birnbaum* is the probability that the subject is down while the part is down, minus that while the part is up.
    *gain* is the unavailability that disappears if the part never fails, and *fussell_vesely* is that gain as a
    fraction of the total. *gain_if_faster* is the unavailability that disappears if the part is repaired twice as fast.
    """

    birnbaum: float
    fussell_vesely: float
    gain: float
    gain_if_faster: float


@dataclass(frozen=True)
class ExactSolution:
    """The exact long-run result for one subject. *importance* is keyed by the index of each part that it depends on."""

    unavailability: float
    outages_per_s: float
    importance: Mapping[int, PartImportance]
    diagram: DecisionDiagram = field(repr=False, compare=False)
    _order: int = field(repr=False, compare=False)

    @property
    def bounds(self) -> tuple[float, float]:
        """The lower and upper bound of the unavailability, which are equal."""
        return self.unavailability, self.unavailability

    @cached_property
    def cut_sets(self) -> CutSets:
        """The minimal cut sets, computed on first access."""
        return find_minimal_cut_sets(self.diagram, self._order)


def solve(system: FaultTree, order: int = 3, *, max_nodes: int = MAX_DIAGRAM_NODES) -> dict[str, ExactSolution]:
    """Do as ``solve_each``, but raise GxsimError if a subject is too large."""
    results = solve_each(system, order, max_nodes=max_nodes)
    if too_large := [subject for subject in system.subjects if subject not in results]:
        raise GxsimError(f"the decision diagram of {too_large[0]} has more than {max_nodes:,} nodes")
    return results


def solve_each(system: FaultTree, order: int = 3, *, max_nodes: int = MAX_DIAGRAM_NODES) -> dict[str, ExactSolution]:
    """Compute the exact availability results of each subject of *system*, keyed by subject name.

    Cut sets have up to *order* parts. A subject whose decision diagram exceeds *max_nodes* is omitted.
    """
    diagrams = build_diagrams(system, list(system.subjects.values()), max_nodes)
    solved = {gate: _solve_diagram(diagram, order) for gate, diagram in diagrams.items()}
    return {name: solved[gate] for name, gate in system.subjects.items() if gate in solved}


def _solve_diagram(diagram: DecisionDiagram, order: int) -> ExactSolution:
    """Compute unavailability, outage frequency and importance from *diagram*.

    An upward pass gives the probability of TRUE below each node. A downward pass gives the probability of reaching each
    node.
    """
    down = diagram.node_probabilities([layer.probabilities for layer in diagram.layers])
    unavailability = float(down[diagram.root])
    reach = np.zeros(diagram.size)
    reach[diagram.root] = 1.0
    importance, outages_per_s = {}, 0.0
    two_way: list[NodeTransitions] = []
    for layer in diagram.layers:
        here, below = reach[layer.nodes], down[layer.children]
        np.add.at(reach, layer.children, here[:, None] * layer.probabilities)
        excess = (here[:, None] * (below - below[:, :1])).sum(axis=0)  # per state, relative to UP
        importance[layer.part] = _importance(layer, excess, unavailability)
        for (before, after), per_s in _transition_rates(layer).items():
            old, new = layer.columns[before], layer.columns[after]
            if not diagram.is_monotone or before & after not in (before, after):
                two_way.append((layer.children[:, old], layer.children[:, new], here * per_s))
            elif before & after == before:  # effects only begin, so no outage ends
                outages_per_s += per_s * float(excess[new] - excess[old])
    outages_per_s += _outages_per_s(diagram, two_way, down)
    return ExactSolution(unavailability, outages_per_s, dict(sorted(importance.items())), diagram, order)


def _importance(layer: DiagramLayer, excess: NDArray[np.float64], unavailability: float) -> PartImportance:
    """Compute how much the part that *layer* tests contributes to the subject's *unavailability*.

    *excess* holds, per column of the layer, how much higher the unavailability is in those states of the part than
    while it is up.
    """
    gain = min(float((layer.probabilities * excess).sum()), unavailability)
    faster = float(((layer.probabilities - layer.sum_by_column(layer.states.faster)) * excess).sum())
    shares = layer.states.shares
    aftermath_gain = sum(
        share * float(excess[layer.column_for(state)]) for state, share in shares.aftermath_by_state.items()
    )
    birnbaum = (gain - aftermath_gain) / shares.out if shares.out else 0.0
    return PartImportance(birnbaum, gain / unavailability if unavailability else 0.0, gain, faster)


def _transition_rates(layer: DiagramLayer) -> dict[tuple[int, int], float]:
    """Return the transitions per second between those states of the layer's part that the diagram distinguishes."""
    changes: dict[tuple[int, int], float] = defaultdict(float)
    for (before, after), per_s in layer.states.shares.transitions.items():
        if (before ^ after) & layer.mask:
            changes[before & layer.mask, after & layer.mask] += per_s
    return changes


def _outages_per_s(diagram: DecisionDiagram, transitions: list[NodeTransitions], down: NDArray[np.float64]) -> float:
    """Return the rate at which outages begin through state changes of parts that could also end one.

    Each of *transitions* has the diagram nodes before and after a change, and its rate. Both nodes are followed down
    the diagram side by side. *down* is the probability of reaching TRUE from each node.
    """
    total = 0.0
    waiting: dict[int, list[NodeTransitions]] = defaultdict(list, {-1: transitions} if transitions else {})
    while waiting:
        depth = min(waiting)
        before, after, per_s = (np.concatenate(column) for column in zip(*waiting.pop(depth), strict=True))
        if depth >= 0:
            layer = diagram.layers[depth]
            keys, same = np.unique(before * diagram.size + after, return_inverse=True)
            before, after = (_descend(layer, nodes) for nodes in np.divmod(keys, diagram.size))
            per_s = np.outer(np.bincount(same, per_s), layer.probabilities).ravel()
        total += float((per_s * down[after])[before == FALSE].sum())
        is_open = (before > TRUE) & (after != FALSE) & (before != after)
        before, after, per_s = before[is_open], after[is_open], per_s[is_open]
        depths = np.minimum(diagram.depth[before], diagram.depth[after])
        for next_depth in np.unique(depths).tolist():
            waiting[next_depth].append(
                (before[depths == next_depth], after[depths == next_depth], per_s[depths == next_depth])
            )
    return total


def _descend(layer: DiagramLayer, nodes: NDArray[np.int64]) -> NDArray[np.int64]:
    """Return the child of each of *nodes* for each column of *layer*, flattened.

    Nodes of lower layers map to themselves.
    """
    children = np.repeat(nodes[:, None], len(layer.columns), axis=1)
    is_in_layer = (nodes >= layer.nodes.start) & (nodes < layer.nodes.stop)
    children[is_in_layer] = layer.children[nodes[is_in_layer] - layer.nodes.start]
    return children.ravel()
