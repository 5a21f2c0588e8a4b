"""The gates of a formula as binary decision diagrams, made by the library dd and handed over as arrays."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gxsim.reliability.system import FALSE, TRUE, Formula, Gate

Function = Any  # of dd.cudd or of dd.autoref
Manager = Any
_PAIRS_PER_NODE = 5_000  # a step may cost the product of two sizes, and cannot be stopped once it has begun


@dataclass(frozen=True)
class BinaryDiagram:
    """Nodes that ask for the bit *level* and lead to *low* or *high*; the first two are FALSE and TRUE.

    No edge is complemented, so a small probability is never computed as one minus a large one. The numbers of the
    nodes follow from the function alone.
    """

    level: NDArray[np.int64]
    low: NDArray[np.int64]
    high: NDArray[np.int64]
    root: int


@dataclass(frozen=True)
class Coded:
    """An event that holds where the bits *levels*, the highest first, spell one of *codes*."""

    levels: range
    codes: frozenset[int]


def binary_diagram(
    manager: Manager, formula: Formula, root: int, *, events: Mapping[int, Coded], most_nodes: int
) -> BinaryDiagram | None:
    """The diagram of the gate *root*; None if one on the way to it has more than *most_nodes* nodes."""
    bits = max((event.levels.stop for event in events.values()), default=0)
    manager.configure(reordering=False)
    manager.declare(*(f"x{level}" for level in range(len(manager.vars), bits)))
    functions = {FALSE: manager.false, TRUE: manager.true}
    with _deeper_recursion(bits):
        for index in (index for index in formula.below([root]) if index > TRUE):
            gate = formula.gates[index]
            if gate.kind == "event":
                function = _event(manager, events[gate.number].levels, events[gate.number].codes)
            else:
                function = _gate(manager, gate, [functions[one] for one in gate.inputs], most_nodes=most_nodes)
            if function is None:
                return None
            functions[index] = function
    return _as_arrays(manager, functions[root], bits)


def new_manager() -> Any:
    """A manager of CUDD where dd comes with it, else dd's own in Python. Imported here for the start-up time."""
    try:
        from dd import cudd
    except ImportError:
        from dd import autoref

        return autoref.BDD()
    return cudd.BDD(memory_estimate=2**28)


@contextmanager
def _deeper_recursion(bits: int) -> Iterator[None]:
    """dd.autoref calls itself once for each bit."""
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(before + 2 * bits)
    try:
        yield
    finally:
        sys.setrecursionlimit(before)


def _event(manager: Manager, levels: range, codes: frozenset[int]) -> Function:
    functions = [manager.true if code in codes else manager.false for code in range(1 << len(levels))]
    for level in reversed(levels):
        bit = manager.var(f"x{level}")
        functions = [manager.ite(bit, high, low) for low, high in zip(functions[::2], functions[1::2], strict=True)]
    return functions[0]


def _gate(manager: Manager, gate: Gate, inputs: list[Function], *, most_nodes: int) -> Function | None:
    if gate.kind == "not":
        return ~inputs[0]
    if gate.kind == "xor":
        function = manager.apply("xor", *inputs)
        return function if function.dag_size <= most_nodes else None
    # From the last bit upwards, so that each step adds to the top of what is there.
    inputs = sorted(inputs, key=lambda one: -sys.maxsize if one.var is None else -one.level)
    reached = [manager.true] + [manager.false] * gate.number  # at least so many of the inputs so far
    size = 1
    for done, function in enumerate(inputs, 1):
        if size * function.dag_size > most_nodes * _PAIRS_PER_NODE:
            return None
        needed = range(max(1, gate.number - len(inputs) + done), min(done, gate.number) + 1)
        for count in reversed(needed):
            reached[count] = manager.ite(function, reached[count - 1], reached[count])
        size = reached[needed[len(needed) // 2]].dag_size
        if size > most_nodes:
            return None
    return reached[gate.number]


def _as_arrays(manager: Manager, root: Function, bits: int) -> BinaryDiagram:
    functions = [manager.false, manager.true]
    numbers = {int(function): number for number, function in enumerate(functions)}

    def number_of(function: Function) -> int:
        number = numbers.setdefault(int(function), len(functions))
        if number == len(functions):
            functions.append(function)
        return number

    first = number_of(root)
    rows = [(bits, FALSE, FALSE), (bits, TRUE, TRUE)]
    while len(rows) < len(functions):
        function = functions[len(rows)]
        low, high = (~function.low, ~function.high) if function.negated else (function.low, function.high)
        rows.append((function.level, number_of(low), number_of(high)))
    level, low, high = np.array(rows, dtype=np.int64).T.copy()
    return BinaryDiagram(level, low, high, first)
