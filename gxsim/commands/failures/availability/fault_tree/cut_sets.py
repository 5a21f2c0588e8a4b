"""Read minimal cut sets from a decision diagram.

A cut set is a set of parts whose simultaneous failure, each with its longest repair, takes the subject down at some
time while all other parts are up. It is minimal if no part can be left out. Parts that cause an outage only if one
fails well after the other add to the unavailability, but are not a cut set.
"""

import heapq
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations, islice

import numpy as np
from msgspec import Struct

from gxsim.commands.failures.availability.fault_tree.diagram import DecisionDiagram
from gxsim.commands.failures.availability.fault_tree.system import TRUE

MAX_CANDIDATES = 500_000  # candidate sets and their prefixes, per subject and order
_BATCH_SIZE = 10_000

Members = tuple[int, ...]


@dataclass(frozen=True)
class CutSet:
    """Part indices in ascending order, and the subject's unavailability if only these parts ever failed."""

    parts: Members
    unavailability: float


class CutSets(Struct, frozen=True):
    """The unavailability of each minimal cut set, keyed by its parts. Complete for sets of up to *order* parts.

    *order* is lower than requested if the next order has too many candidates. A subject that is down while all parts
    are up has only the empty set.
    """

    unavailability: Mapping[Members, float]
    order: int

    def __len__(self) -> int:
        return len(self.unavailability)

    def __iter__(self) -> Iterator[CutSet]:
        return iter(self.worst(len(self)))

    def worst(self, count: int) -> list[CutSet]:
        """Return the *count* sets with the highest unavailability. Smaller sets win ties."""
        entries = heapq.nsmallest(
            count, self.unavailability.items(), lambda entry: (-round_for_ranking(entry[1]), len(entry[0]), entry[0])
        )
        return [CutSet(*entry) for entry in entries]


def round_for_ranking(share: float) -> float:
    """Round *share* to ten digits, so that equal values that were summed in different orders compare equal."""
    return float(f"{share:.9e}")


def find_minimal_cut_sets(diagram: DecisionDiagram, order: int) -> CutSets:
    """Find the minimal sets of up to *order* parts whose joint failure makes *diagram* true (the subject is down).

    If a set size has more than ``MAX_CANDIDATES`` candidates, the search stops and the result has a lower ``order``.
    """
    low = diagram.next_nodes([0] * len(diagram.layers)).tolist()
    moments = [_DiagramAtTime(diagram, columns, low) for columns in _states_over_time(diagram)]
    if moments[0].min_failures[diagram.root] == 0:
        return CutSets({(): 1.0}, order)
    layer_sets: set[Members] = set()
    shares: dict[Members, float] = {}
    for size in range(1, order + 1):
        paths = (path for moment in moments for path in moment.find_paths(diagram.root, (), size, layer_sets))
        candidates = list(islice(paths, MAX_CANDIDATES + 1))
        if len(candidates) > MAX_CANDIDATES:
            return CutSets(shares, size - 1)
        new = sorted({members for members in candidates if members})
        layer_sets.update(new)
        for start in range(0, len(new), _BATCH_SIZE):
            batch = new[start : start + _BATCH_SIZE]
            parts = np.sort(np.array([layer.part for layer in diagram.layers])[np.array(batch)], axis=1)
            shares.update(zip(map(tuple, parts.tolist()), _unavailabilities(diagram, batch), strict=True))
    return CutSets(shares, order)


def _states_over_time(diagram: DecisionDiagram) -> list[Members]:
    """Return the distinct combinations of part states that occur after all parts fail at the same moment.

    Each combination has, for every layer of *diagram*, the column that its part's state selects.
    """
    times = {0.0}
    for layer in diagram.layers:
        before = 0
        for time_s, state in layer.states.longest:
            # In a monotone diagram only the beginning of an effect can start an outage.
            changed = state & ~before if diagram.is_monotone else state ^ before
            if changed & layer.mask and time_s < np.inf:
                times.add(time_s)
            before = state
    return sorted(
        {tuple(layer.column_for(layer.states.state_at(time_s)) for layer in diagram.layers) for time_s in times}
    )


class _DiagramAtTime:
    """A diagram reduced to a BDD at one time after the failures.

    A node leads to ``low`` if its part is up, and to ``high`` if the part has failed.
    """

    def __init__(self, diagram: DecisionDiagram, columns: Members, low: list[int]) -> None:
        self.low = low
        self.high: list[int] = diagram.next_nodes(columns).tolist()
        self.depth: list[int] = diagram.depth.tolist()
        self.min_failures = [np.inf] * diagram.size  # fewest failures that lead from each node to TRUE
        self.min_failures[TRUE] = 0
        for node in range(diagram.size - 1, TRUE, -1):
            self.min_failures[node] = min(self.min_failures[low[node]], self.min_failures[self.high[node]] + 1)

    def find_paths(self, node: int, failed: Members, remaining: int, smaller: set[Members]) -> Iterator[Members]:
        """Yield each set of layers that extends *failed* by *remaining* failures and leads from *node* to TRUE.

        Supersets of the cut sets *smaller* are skipped. Every other candidate yields ``()``, so that the caller can
        limit the work.
        """
        subsets = [subset for size in range(len(failed) + 1) for subset in combinations(failed, size)]
        while node > TRUE and self.min_failures[node] <= remaining:
            high, layer = self.high[node], self.depth[node]
            if self.min_failures[high] < remaining and high != self.low[node]:
                if any((*subset, layer) in smaller for subset in subsets):
                    yield ()
                elif remaining == 1:
                    yield (*failed, layer)
                else:
                    yield ()
                    yield from self.find_paths(high, (*failed, layer), remaining - 1, smaller)
            node = self.low[node]


def _unavailabilities(diagram: DecisionDiagram, sets: list[Members]) -> list[float]:
    """Return, for each of *sets*, the subject's unavailability if only the parts in that set ever failed.

    Each set is a tuple of ascending layer indices of *diagram*, one per part. All sets must have the same size.
    """
    members = np.array(sets)
    layers, depth = diagram.layers, diagram.depth
    low = diagram.next_nodes([0] * len(layers))
    widths = np.array([len(layer.columns) for layer in layers])
    first_column = np.cumsum(widths) - widths
    probabilities = np.concatenate([layer.probabilities for layer in layers])
    children = np.concatenate([[0, 1], *(layer.children.ravel() for layer in layers)])
    node_widths = np.append(widths, 1)[depth]
    first_child = np.cumsum(node_widths) - node_widths
    jumps = [low]  # skips 1, 2, 4, ... parts that are up
    for _ in range(len(layers).bit_length()):
        jumps.append(jumps[-1][jumps[-1]])
    row, node, weight = np.arange(len(sets)), np.full(len(sets), diagram.root), np.ones(len(sets))
    for member in members.T:
        layer = member[row]
        for jump in reversed(jumps):
            node = np.where(depth[jump[node]] < layer, jump[node], node)
        node = np.where(depth[node] < layer, low[node], node)
        counts = widths[layer]
        column = np.arange(counts.sum()) - np.repeat(np.cumsum(counts) - counts, counts)
        row, node, weight, layer = (np.repeat(values, counts) for values in (row, node, weight, layer))
        weight = weight * probabilities[first_column[layer] + column]
        tests_layer = depth[node] == layer
        node = np.where(tests_layer, children[first_child[node] + column * tests_layer], node)
        keys, same = np.unique(row * diagram.size + node, return_inverse=True)
        (row, node), weight = np.divmod(keys, diagram.size), np.bincount(same, weight).astype(np.float64)
    return np.bincount(row, weight * (jumps[-1][node] == TRUE), len(sets)).tolist()
