"""Build the multi-valued decision diagram of a gate, in which each node tests the state of one part."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from msgspec import Struct, field
from numpy.typing import NDArray
from oxidd.bcdd import BCDDFunction, BCDDManager
from oxidd.util import DDMemoryError

from gxsim.analysis.base.runs.parallel import map_runs
from gxsim.commands.failures.availability.fault_tree.part_states import PartStates, StateShares, compute_part_states
from gxsim.commands.failures.availability.fault_tree.system import FALSE, TRUE, FailureEffect, FaultTree, Formula
from gxsim.util.grouping import group_by
from gxsim.util.progress import SIMULATE, step

_START = -1
NODE_CAPACITY = 1 << 23  # of a manager, which cannot grow; memory is taken only as it fills
# Entries of the operation cache for each node of the limit. With too few, an operation of seconds takes many minutes.
CACHE_ENTRIES_PER_NODE = 10
MAX_BITS = 1 << 14  # OxiDD recurses once per bit, with about 130 bytes of the native stack, whose overflow is a crash
_PAIRS_PER_NODE = 5_000  # a BDD operation can cost the product of two sizes and cannot be interrupted


@dataclass(frozen=True)
class DiagramLayer:
    """The diagram *nodes* that test one part, and their *children* with the shape (nodes, columns).

    *mask* has the bits of the effects that the gate depends on. States that differ only in other bits share a column.
    *columns* maps each masked state to its column; UP has the first.
    """

    part: int
    states: PartStates
    mask: int
    columns: dict[int, int]
    nodes: slice
    children: NDArray[np.int64]

    def column_for(self, state: int) -> int:
        """Return the column of ``children`` to follow while the part is in *state*, a bit mask of its effects."""
        return self.columns[state & self.mask]

    def sum_by_column(self, shares: StateShares) -> NDArray[np.float64]:
        """Sum the per-state *shares* of time into one value per column."""
        columns = [self.column_for(state) for state in shares.by_state]
        return np.bincount(columns, list(shares.by_state.values()), len(self.columns)).astype(np.float64)

    @cached_property
    def state_columns(self) -> NDArray[np.unsignedinteger]:
        """The column of each state of ``states.shares``, in the smallest type, because a zone has many states."""
        columns = [self.column_for(state) for state in self.states.shares.by_state]
        return np.array(columns, np.min_scalar_type(len(self.columns)))

    @cached_property
    def probabilities(self) -> NDArray[np.float64]:
        """The probability of following each column of ``children``."""
        shares = list(self.states.shares.by_state.values())
        return np.bincount(self.state_columns, shares, len(self.columns)).astype(np.float64)


@dataclass(frozen=True)
class DecisionDiagram:
    """A decision diagram of *size* nodes: FALSE, TRUE, then the nodes of the *layers* from the *root* down.

    *is_monotone* is True if no additional effect can turn the gate false.
    """

    root: int
    size: int
    layers: list[DiagramLayer]
    is_monotone: bool

    @cached_property
    def depth(self) -> NDArray[np.int64]:
        """The layer index of each node. FALSE and TRUE lie below the last layer."""
        counts = [2, *(len(layer.children) for layer in self.layers)]
        return np.repeat([len(self.layers), *range(len(self.layers))], counts)

    def node_probabilities(self, probabilities: Sequence[NDArray[np.float64]]) -> NDArray[np.float64]:
        """Return the probability of reaching TRUE from each node, given the column *probabilities* of each layer."""
        down = np.zeros(self.size)
        down[TRUE] = 1.0
        for layer, column_probabilities in zip(reversed(self.layers), reversed(probabilities), strict=True):
            down[layer.nodes] = (down[layer.children] * column_probabilities).sum(axis=1)
        return down

    def next_nodes(self, columns: Sequence[int]) -> NDArray[np.int64]:
        """Return the child of each node if each layer takes its entry of *columns*.

        FALSE and TRUE map to themselves.
        """
        children = (layer.children[:, column] for layer, column in zip(self.layers, columns, strict=True))
        return np.concatenate([np.arange(2), *children])


def build_diagrams(system: FaultTree, roots: Sequence[int], max_nodes: int) -> dict[int, DecisionDiagram]:
    """Build the diagram of each gate in *roots*. Omit the gates that exceed *max_nodes* in every part order.

    A gate that depends on such a gate is omitted without an attempt.
    """
    system = replace(system, order=system.order or interleaved_order(system, roots))
    coding, diagrams, too_large = _StateEncoding(system), dict[int, DecisionDiagram](), set[int]()
    with step(SIMULATE, "decision diagrams", lambda: (len(diagrams) + len(too_large)) / max(1, len(roots))):
        for generation in _group_by_depth(system.formula, roots):
            too_large |= {gate for gate in generation if not too_large.isdisjoint(system.formula.below([gate]))}
            gates = [gate for gate in generation if gate not in too_large]
            with closing(map_runs(partial(_compile_gate, coding, max_nodes), gates)) as results:
                for gate, compiled in zip(gates, results, strict=True):
                    if compiled is None:
                        too_large.add(gate)
                    else:
                        diagrams[gate] = _DiagramBuilder(coding, gate, compiled.parts).build(compiled.binary)
    return diagrams


def _group_by_depth(formula: Formula, roots: Sequence[int]) -> list[list[int]]:
    """Group the distinct *roots*, so that each depends only on those of earlier groups."""
    depths: dict[int, int] = {}
    for root in sorted(set(roots)):
        depths[root] = 1 + max((depths.get(gate, 0) for gate in formula.below([root])), default=0)
    groups = group_by(depths, depths.__getitem__)
    return [groups[depth] for depth in sorted(groups)]


class _CompiledGate(NamedTuple):
    """The *binary* diagram of a gate, and the order of the *parts* that it tests."""

    parts: list[int]
    binary: BinaryDiagram


def _compile_gate(coding: _StateEncoding, max_nodes: int, gate: int) -> _CompiledGate | None:
    system = coding.system
    # Each order of the parts gets a share of the node limit. The first share is low, because a bad order is expensive.
    for order, share in ((given_order, 0.1), (depth_first_order, 0.5), (given_order, 1.0)):
        parts = order(system, [gate])
        events = _DiagramBuilder(coding, gate, parts).events
        if binary := compile_bdd(system.formula, gate, events=events, max_nodes=round(max_nodes * share)):
            return _CompiledGate(parts, binary)
    return None


class _StateEncoding:
    """The states of each part of *system*, and the bit that each event occupies in the states of its part."""

    def __init__(self, system: FaultTree) -> None:
        self.system, self.bits = system, list[int]()
        self._effects = defaultdict[int, list[FailureEffect]](list)
        for effect in system.effects:
            self.bits.append(1 << len(self._effects[effect.part]))
            self._effects[effect.part].append(effect)
        self._states: dict[int, PartStates] = {}

    def states(self, part: int) -> PartStates:
        if part not in self._states:
            self._states[part] = compute_part_states(self.system.parts[part], self._effects[part])
        return self._states[part]


class _DiagramBuilder:
    """Builds the diagram of *gate* for one order of its *parts*.

    Each part gets just enough BDD bits to encode the states that the gate distinguishes.
    """

    def __init__(self, coding: _StateEncoding, gate: int, parts: list[int]) -> None:
        self._coding, self._gate, self._parts = coding, gate, parts
        system = coding.system
        events_by_part = group_by(system.formula.events_below([gate]), lambda event: system.effects[event].part)
        self._masks = [sum(coding.bits[event] for event in events_by_part[part]) for part in parts]
        self._columns, self._levels, self.events = list[dict[int, int]](), list[range](), dict[int, EncodedEvent]()
        for part, mask in zip(parts, self._masks, strict=True):
            states = sorted(
                {state & mask for state in coding.states(part).states}, key=lambda state: (state.bit_count(), state)
            )
            first = self._levels[-1].stop if self._levels else 0
            self._levels.append(range(first, first + (len(states) - 1).bit_length()))
            self._columns.append({state: column for column, state in enumerate(states)})
            for event in events_by_part[part]:
                codes = frozenset(code for code, state in enumerate(states) if state & coding.bits[event])
                self.events[event] = EncodedEvent(self._levels[-1], codes)

    def build(self, binary: BinaryDiagram) -> DecisionDiagram:
        """Build the diagram from the *binary* one, which tests the bits of ``events``."""
        formula = self._coding.system.formula
        layers = self._layers(binary)
        is_monotone = not any(formula.gates[gate].kind in ("not", "xor") for gate in formula.below([self._gate]))
        return DecisionDiagram(min(binary.root, 2), layers[-1].nodes.stop if layers else 2, layers, is_monotone)

    def _layers(self, binary: BinaryDiagram) -> list[DiagramLayer]:
        """Collapse the bits of each part in *binary* into one layer, and renumber the nodes."""
        positions = np.searchsorted([levels.stop for levels in self._levels], binary.level, side="right")
        numbers = np.arange(len(positions))
        is_reached = numbers == binary.root
        by_position = np.argsort(positions, kind="stable")
        firsts = np.searchsorted(positions[by_position], np.arange(len(self._parts) + 1)).tolist()
        layers, size = [], 2
        for position, (part, mask, columns) in enumerate(zip(self._parts, self._masks, self._columns, strict=True)):
            nodes = by_position[firsts[position] : firsts[position + 1]]
            if len(nodes := nodes[is_reached[nodes]]):
                children = _children(binary, nodes, levels=self._levels[position], states=len(columns))
                is_reached[children] = True
                numbers[nodes] = np.arange(size, size + len(nodes))
                states = self._coding.states(part)
                layers.append(DiagramLayer(part, states, mask, columns, slice(size, size + len(nodes)), children))
                size += len(nodes)
        for layer in layers:
            layer.children[:] = numbers[layer.children]
        return layers


def _children(binary: BinaryDiagram, nodes: NDArray[np.int64], *, levels: range, states: int) -> NDArray[np.int64]:
    """Follow each of the BDD *nodes* through the bits of one part, and return the node reached in each of its states.

    *levels* are the bits that encode the part's state, and *states* is the number of states. The result has the shape
    (nodes, states).
    """
    children = np.repeat(nodes[:, None], states, axis=1)
    for level in levels:
        chosen = np.where(np.arange(states) >> (levels[-1] - level) & 1, binary.high[children], binary.low[children])
        children = np.where(binary.level[children] == level, chosen, children)
    return children


def given_order(system: FaultTree, roots: Sequence[int]) -> list[int]:
    """Return the parts that the gates *roots* depend on, in the order of ``system.order``."""
    parts = {system.effects[event].part for event in system.formula.events_below(roots)}
    return sorted(parts, key=system.positions.__getitem__)


def depth_first_order(system: FaultTree, roots: Sequence[int]) -> list[int]:
    """Return the parts that the gates *roots* depend on, in depth-first order. This suits hand-drawn trees."""
    return list(dict.fromkeys(_walk_parts(system, roots)))


def interleaved_order(system: FaultTree, roots: Sequence[int]) -> list[int]:
    """Return the parts that the gates *roots* depend on, inserting each right after the part visited before it.

    A zone is then followed by its nodes, and a node by its pods, whichever subjects they belong to.
    """
    following: dict[int, int | None] = {_START: None}
    for before, part in pairwise([_START, *_walk_parts(system, roots)]):
        if part not in following:
            following[part], following[before] = following[before], part
    parts = [_START]
    while (after := following[parts[-1]]) is not None:
        parts.append(after)
    return parts[1:]


def _walk_parts(system: FaultTree, roots: Sequence[int]) -> Iterator[int]:
    """Yield parts in a depth-first walk that visits the inputs of a gate from the most widely shared to the least.

    A gate that has already been visited yields its least shared part.
    """
    gates = system.formula.gates
    rarest = _rarest_parts(system, roots)
    visited = set()
    stack = list(reversed(roots))
    while stack:
        gate = stack.pop()
        if gates[gate].inputs and gate not in visited:
            visited.add(gate)
            stack += [gate, *sorted(gates[gate].inputs, key=lambda child: (rarest[child][0], -child))]
        elif gate in rarest:
            yield rarest[gate][1]


def _rarest_parts(system: FaultTree, roots: Sequence[int]) -> dict[int, tuple[int, int]]:
    """Map each gate to its least shared part, as (number of paths from *roots* to the part, part index)."""
    gates = system.formula.gates
    below = system.formula.below(roots)
    part_by_gate = {gate: system.effects[gates[gate].number].part for gate in below if gates[gate].kind == "event"}
    paths = defaultdict(int, dict.fromkeys(roots, 1))
    paths_to_part: dict[int, int] = defaultdict(int)
    for gate in reversed(below):
        for child in gates[gate].inputs:
            paths[child] += paths[gate]
        if gate in part_by_gate:
            paths_to_part[part_by_gate[gate]] += paths[gate]
    rarest = {gate: (paths_to_part[part], part) for gate, part in part_by_gate.items()}
    for gate in below:
        if gates[gate].inputs:
            rarest[gate] = min(rarest[child] for child in gates[gate].inputs)
    return rarest


class BinaryDiagram(Struct, frozen=True):
    """A BDD as arrays. Each node tests the bit *level* and leads to *low* or *high*. Nodes 0 and 1 are FALSE and TRUE.

    No edge is complemented, so a small probability is never computed as one minus a large one. The node numbering
    depends only on the Boolean function.
    """

    level: NDArray[np.int64]
    low: NDArray[np.int64]
    high: NDArray[np.int64]
    root: int


@dataclass(frozen=True)
class EncodedEvent:
    """An event that holds when the bits *levels*, most significant first, encode one of *codes*."""

    levels: range
    codes: frozenset[int]


def compile_bdd(
    formula: Formula, root: int, *, events: Mapping[int, EncodedEvent], max_nodes: int
) -> BinaryDiagram | None:
    """Compile the gate *root* of *formula* to a binary decision diagram (BDD).

    *events* maps each event index to its encoding in BDD bits. Return None if an intermediate diagram exceeds
    *max_nodes*, if it would be too expensive to compute, or if all of them together exceed ``NODE_CAPACITY``.
    """
    bits = max((event.levels.stop for event in events.values()), default=0)
    if bits > MAX_BITS:
        return None
    # No result depends on earlier gates, and no worker is forked with the threads of a manager.
    manager = BCDDManager(NODE_CAPACITY, CACHE_ENTRIES_PER_NODE * max_nodes, 1)
    manager.add_vars(bits)
    try:
        return _as_arrays(manager, _BddBuilder(manager, formula, events, max_nodes).build_root(root), bits)
    except _TooManyNodes, DDMemoryError:
        return None


class _TooManyNodes(Exception):
    pass


class _BddBuilder(Struct):
    """Builds the BDDs of the gates of *formula* in *manager*. Raises _TooManyNodes beyond the node limit."""

    manager: BCDDManager
    formula: Formula
    events: Mapping[int, EncodedEvent]
    max_nodes: int
    _built: dict[int, BCDDFunction] = field(default_factory=dict)
    _first_bits: dict[int, int] = field(default_factory=dict)

    def build_root(self, root: int) -> BCDDFunction:
        """Build the BDD of the gate *root*. Inputs are built on demand, so that an oversized root fails early."""
        self._built = {FALSE: self.manager.false(), TRUE: self.manager.true()}
        if root <= TRUE:
            return self._built[root]
        for index in self.formula.below([root]):
            _, number, inputs = self.formula.gates[index]
            bits = map(self._first_bits.__getitem__, inputs)
            self._first_bits[index] = min(bits) if inputs else self.events[number].levels.start
        return self._build_gate(root)

    def _get_or_build(self, gate: int) -> BCDDFunction:
        """Return the BDD of *gate*, building it and its inputs if necessary."""
        if gate not in self._built:
            for index in self.formula.below([gate]):
                if index not in self._built:
                    self._built[index] = self._build_gate(index)
        return self._built[gate]

    def _build_gate(self, gate: int) -> BCDDFunction:
        """Build the BDD of *gate* from those of its inputs, without looking in the cache for *gate* itself."""
        kind, number, inputs = self.formula.gates[gate]
        if kind == "event":
            return self._build_event(self.events[number])
        if kind == "not":
            return ~self._get_or_build(*inputs)
        if kind == "xor":
            first, second = map(self._get_or_build, inputs)
            self._checked_size(function := self._allocate(first.ite, ~second, second))
            return function
        # Go from the last bit upward, so that each step adds nodes on top of the existing diagram.
        return self._at_least(number, sorted(inputs, key=self._first_bits.__getitem__, reverse=True))

    def _at_least(self, threshold: int, inputs: list[int]) -> BCDDFunction:
        """Build the BDD that is true while at least *threshold* of the gates *inputs* are true."""
        # reached[k]: at least k of the inputs so far are true
        reached = [self.manager.true()] + [self.manager.false()] * threshold
        size = 1
        for done, function in enumerate(map(self._get_or_build, inputs), 1):
            if size > _PAIRS_PER_NODE and size * function.node_count() > self.max_nodes * _PAIRS_PER_NODE:
                raise _TooManyNodes
            needed = range(max(1, threshold - len(inputs) + done), min(done, threshold) + 1)
            for count in reversed(needed):
                reached[count] = self._allocate(function.ite, reached[count - 1], reached[count])
            size = self._checked_size(reached[needed[len(needed) // 2]])
        return reached[threshold]

    def _build_event(self, event: EncodedEvent) -> BCDDFunction:
        true, false = self._built[TRUE], self._built[FALSE]
        functions = [true if code in event.codes else false for code in range(1 << len(event.levels))]
        for level in reversed(event.levels):
            bit = self._allocate(self.manager.var, level)
            pairs = zip(functions[::2], functions[1::2], strict=True)
            functions = [low if low == high else self._allocate(bit.ite, high, low) for low, high in pairs]
        return functions[0]

    def _allocate[*Arguments](
        self, operation: Callable[[*Arguments], BCDDFunction], *arguments: *Arguments
    ) -> BCDDFunction:
        """Call *operation*, so that it fails only if the nodes that are still in use leave no room."""
        try:
            return operation(*arguments)
        except DDMemoryError:
            self.manager.gc()
            return operation(*arguments)

    def _checked_size(self, function: BCDDFunction) -> int:
        """Return the node count of *function*, or raise _TooManyNodes if it exceeds the limit."""
        if (size := function.node_count()) > self.max_nodes:
            raise _TooManyNodes
        return size


def _as_arrays(manager: BCDDManager, root: BCDDFunction, bits: int) -> BinaryDiagram:
    """Export the BDD *root* as arrays, numbering nodes breadth first and resolving complemented edges."""
    functions = [manager.false(), manager.true()]
    numbers = {function: number for number, function in enumerate(functions)}

    def node_number(function: BCDDFunction) -> int:
        number = numbers.setdefault(function, len(functions))
        if number == len(functions):
            functions.append(function)
        return number

    first = node_number(root)
    rows = [(bits, FALSE, FALSE), (bits, TRUE, TRUE)]
    while len(rows) < len(functions):
        function = functions[len(rows)]
        level, cofactors = function.node_level(), function.cofactors()
        assert level is not None  # both terminals have their rows
        assert cofactors is not None
        high, low = cofactors
        rows.append((level, node_number(low), node_number(high)))
    levels, lows, highs = np.array(rows, dtype=np.int64).T.copy()
    return BinaryDiagram(levels, lows, highs, first)
