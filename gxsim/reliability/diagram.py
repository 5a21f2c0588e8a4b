"""The decision diagram of one gate, whose nodes each ask for the state of one part."""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from heapq import heappop, heappush

import numpy as np
from numpy.typing import NDArray

from gxsim.reliability.binary_diagrams import Coded, binary_diagrams
from gxsim.reliability.part_order import depth_first, interleaved
from gxsim.reliability.part_states import PartStates, Shares, states_of
from gxsim.reliability.system import TRUE, Effect, Part, System

# Each order of the parts with its share of the limit. The first is low, because a bad order is dear.
_TRIES = ((interleaved, 0.05), (depth_first, 0.5), (interleaved, 1.0))


@dataclass(frozen=True)
class Layer:
    """The *nodes* that ask about one part, and their *children* as (nodes, states).

    States that differ only in effects outside of *mask*, on which the gate does not depend, are one. *columns* has
    the column of each; UP has the first.
    """

    part: int
    states: PartStates
    mask: int
    columns: dict[int, int]
    nodes: slice
    children: NDArray[np.int64]

    def column_of(self, state: int) -> int:
        return self.columns[state & self.mask]

    def by_column(self, shares: Shares) -> NDArray[np.float64]:
        """The share of the time of each column."""
        columns = [self.column_of(state) for state in shares.of_state]
        return np.bincount(columns, list(shares.of_state.values()), len(self.columns)).astype(np.float64)

    @cached_property
    def probabilities(self) -> NDArray[np.float64]:
        return self.by_column(self.states.shares)


@dataclass(frozen=True)
class Diagram:
    """*size* nodes: FALSE, TRUE, and those of the *layers* from the *root* downwards.

    *is_monotone* says that no further effect can make the gate false.
    """

    root: int
    size: int
    layers: list[Layer]
    is_monotone: bool

    @cached_property
    def depth(self) -> NDArray[np.int64]:
        """The index of each node's layer; FALSE and TRUE lie below the last."""
        counts = [2, *(len(layer.children) for layer in self.layers)]
        return np.repeat([len(self.layers), *range(len(self.layers))], counts)

    def following(self, columns: Sequence[int]) -> NDArray[np.int64]:
        """The child of each node, with one of *columns* for each layer; FALSE and TRUE stay."""
        children = (layer.children[:, column] for layer, column in zip(self.layers, columns, strict=True))
        return np.concatenate([np.arange(2), *children])


def diagrams_of(system: System, roots: Sequence[int], most_nodes: int) -> dict[int, Diagram]:
    """The diagram of each of the gates *roots* that is not too large in some order of the parts."""
    found: dict[int, Diagram] = {}
    states = cache(states_of)
    for order, share in _TRIES:
        limit = round(most_nodes * share)
        if missing := [gate for gate in dict.fromkeys(roots) if gate not in found]:
            shared = _Shared(system, missing, parts=order(system, missing), states=states, most_nodes=limit)
            found |= {gate: diagram for gate in missing if (diagram := shared.of(gate))}
    return found


class _Shared:
    """The diagrams of the gates *roots* of a system, which share their nodes. A few bits spell the state of a part."""

    def __init__(
        self,
        system: System,
        roots: Sequence[int],
        *,
        parts: list[int],
        states: Callable[[Part, tuple[Effect, ...]], PartStates],
        most_nodes: int,
    ) -> None:
        self._system = system
        self._parts = parts
        self._states_of = states
        self._bit_of: dict[int, int] = {}
        self._states: list[PartStates] = []
        self._levels: list[range] = []
        self._binary = binary_diagrams(system.formula, roots, events=self._code_events(), most_nodes=most_nodes)
        self._position = np.searchsorted([levels.stop for levels in self._levels], self._binary.level, side="right")

    def of(self, gate: int) -> Diagram | None:
        """The diagram of one of the roots; None if it is too large."""
        if gate not in self._binary.roots:
            return None
        root = self._binary.roots[gate]
        gates = [self._system.formula.gates[one] for one in self._system.formula.below([gate])]
        masks: dict[int, int] = defaultdict(int)
        for event in (one.number for one in gates if one.kind == "event"):
            masks[self._system.effects[event].part] |= self._bit_of[event]
        layers = self._layers(root, masks)
        is_monotone = not any(one.kind in ("not", "xor") for one in gates)
        return Diagram(min(root, 2), layers[-1].nodes.stop if layers else 2, layers, is_monotone)

    def _code_events(self) -> dict[int, Coded]:
        """Give each part its states and its bits, and return the codes of each event."""
        events_of = defaultdict(list)
        for event, effect in enumerate(self._system.effects):
            events_of[effect.part].append(event)
        coded = {}
        for part in self._parts:
            effects = tuple(self._system.effects[event] for event in events_of[part])
            of_part = self._states_of(self._system.parts[part], effects)
            first = self._levels[-1].stop if self._levels else 0
            levels = range(first, first + (len(of_part.states) - 1).bit_length())
            self._states.append(of_part)
            self._levels.append(levels)
            for bit, event in enumerate(events_of[part]):
                self._bit_of[event] = 1 << bit
                codes = frozenset(code for code, state in enumerate(of_part.states) if state >> bit & 1)
                coded[event] = Coded(levels, codes)
        return coded

    def _layers(self, root: int, masks: dict[int, int]) -> list[Layer]:
        """The layers below the binary node *root*, with their nodes numbered anew."""
        numbers = np.empty(len(self._position), dtype=np.int64)
        numbers[:2] = range(2)
        layers, size = [], 2
        waiting = {int(self._position[root]): {root}} if root > TRUE else {}
        positions = list(waiting)
        while positions:
            position = heappop(positions)
            nodes = np.array(sorted(waiting.pop(position)))
            part, states = self._parts[position], self._states[position]
            codes = {state & masks[part]: code for code, state in enumerate(states.states)}
            children = self._children(nodes, self._levels[position], np.array(list(codes.values())))
            inner = children[children > TRUE]
            for child, below in zip(inner.tolist(), self._position[inner].tolist(), strict=True):
                if below not in waiting:
                    waiting[below] = set()
                    heappush(positions, below)
                waiting[below].add(child)
            numbers[nodes] = np.arange(size, size + len(nodes))
            columns = {state: column for column, state in enumerate(codes)}
            layers.append(Layer(part, states, masks[part], columns, slice(size, size + len(nodes)), children))
            size += len(nodes)
        for layer in layers:
            layer.children[:] = numbers[layer.children]
        return layers

    def _children(self, nodes: NDArray[np.int64], levels: range, codes: NDArray[np.int64]) -> NDArray[np.int64]:
        binary = self._binary
        children = np.repeat(nodes[:, None], len(codes), axis=1)
        for bit, level in enumerate(levels):
            chosen = np.where(codes >> bit & 1, binary.high[children], binary.low[children])
            children = np.where(binary.level[children] == level, chosen, children)
        return children
