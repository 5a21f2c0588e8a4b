"""Define a repairable fault tree: parts that fail, the effects of their failures, and gates over these effects."""

import math
from collections.abc import Callable, Container, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property, reduce
from operator import and_, or_
from typing import Literal, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.util.graph_search import reachable

FALSE = 0
TRUE = 1


@dataclass(frozen=True)
class RepairablePart:
    """A component that fails and is repaired independently of all others.

    Its uptime is exponential with the mean *mtbf_s*. Its repair time is uniform between the two values of *repair_s*,
    or exponential with their mean. It can fail again once it is repaired and its last effect has ended.
    """

    name: str
    kind: str
    mtbf_s: float
    repair_s: tuple[float, float]
    is_exponential: bool = False

    @property
    def mean_repair_s(self) -> float:
        return (self.repair_s[0] + self.repair_s[1]) / 2


class FailureEffect(NamedTuple):
    """A basic event: a temporary consequence of the failure of the part with the index *part*.

    It begins *from_s* after the failure. It ends *until_s* after the failure or *after_repair_s* after the repair,
    whichever is earlier, and never holds if that is not after its beginning. An effect with *is_aftermath* only
    remembers the failure, and does not make its part count as down.
    """

    part: int
    from_s: float = 0.0
    until_s: float = math.inf
    after_repair_s: float = 0.0
    is_aftermath: bool = False


class Gate(NamedTuple):
    """One gate of a formula.

    *number* is the index of an event, the k of an at_least gate, or the value of a constant.
    """

    kind: Literal["constant", "event", "at_least", "not", "xor"]
    number: int
    inputs: tuple[int, ...] = ()


class Formula:
    """Boolean gates over events. A gate is identified by its index in ``gates``, which is above those of its inputs.

    Equal gates are shared and constants are folded. OR and AND are special cases of at_least.
    """

    def __init__(self) -> None:
        self.gates = [Gate("constant", FALSE), Gate("constant", TRUE)]
        self._indices: dict[Gate, int] = {}
        self._below: dict[frozenset[int], tuple[int, ...]] = {}

    def event(self, index: int) -> int:
        """Return the gate that is true while the effect *index* holds."""
        return self._intern(Gate("event", int(index)))

    def any_of(self, gates: Iterable[int]) -> int:
        return self.at_least(1, gates)

    def all_of(self, gates: Iterable[int]) -> int:
        distinct = set(gates)
        return self.at_least(len(distinct), distinct)

    def at_least(self, count: int, gates: Iterable[int]) -> int:
        """Return the gate that is true while at least *count* of *gates* are true. A gate given twice counts twice."""
        given = list(gates)
        count = int(count) - given.count(TRUE)
        inputs = sorted(int(gate) for gate in given if gate not in (FALSE, TRUE))
        if count <= 0:
            return TRUE
        if count > len(inputs):
            return FALSE
        distinct = sorted(set(inputs))
        if len(distinct) == 1:
            return distinct[0]
        if count in (1, len(inputs)):
            count, inputs = min(count, len(distinct)), distinct
        return self._intern(Gate("at_least", count, tuple(inputs)))

    def negate(self, gate: int) -> int:
        if gate in (FALSE, TRUE):
            return TRUE - gate
        if self.gates[gate].kind == "not":
            return self.gates[gate].inputs[0]
        return self._intern(Gate("not", 0, (gate,)))

    def xor(self, left: int, right: int) -> int:
        left, right = sorted((left, right))
        if left == right:
            return FALSE
        if left in (FALSE, TRUE):
            return self.negate(right) if left == TRUE else right
        return self._intern(Gate("xor", 0, (left, right)))

    def without_events(self, gate: int, events: Container[int]) -> int:
        """Return the gate that *gate* reduces to if *events* never hold."""
        return self.copy_gate(self, gate, lambda event: FALSE if event in events else self.event(event))

    def copy_gate(self, other: Formula, gate: int, map_event: Callable[[int], int]) -> int:
        """Copy *gate* from the formula *other* into this one, replacing each event by the gate ``map_event(index)``."""
        copies = {FALSE: FALSE, TRUE: TRUE}
        for index in other.below([gate]):
            kind, number, old_inputs = other.gates[index]
            inputs = [copies[child] for child in old_inputs]
            if kind == "event":
                copies[index] = map_event(number)
            elif kind == "at_least":
                copies[index] = self.at_least(number, inputs)
            elif kind == "not":
                copies[index] = self.negate(*inputs)
            elif kind == "xor":
                copies[index] = self.xor(*inputs)
        return copies[gate]

    def below(self, gates: Iterable[int]) -> tuple[int, ...]:
        """Return *gates* and all gates that they depend on, each after its inputs."""
        roots = frozenset(gates)
        if roots not in self._below:
            self._below[roots] = tuple(sorted(reachable(roots, lambda gate: self.gates[gate].inputs)))
        return self._below[roots]

    def events_below(self, gates: Iterable[int]) -> list[int]:
        """Return the indices of the events that *gates* depend on, in ascending order."""
        return sorted(self.gates[gate].number for gate in self.below(gates) if self.gates[gate].kind == "event")

    def evaluate(self, gates: Sequence[int], events: NDArray[np.bool_]) -> NDArray[np.bool_]:
        """Evaluate *gates* for *events* with the shape (events, cases).

        Return an array with the shape (gates, cases).
        """
        packed = np.packbits(events, axis=1)
        width = packed.shape[1]
        values = {FALSE: 0, TRUE: (1 << 8 * width) - 1}  # one bit per case
        for index in self.below(gates):
            kind, number, inputs = self.gates[index]
            if kind == "event":
                values[index] = int.from_bytes(packed[number].tobytes())
            elif kind == "at_least":
                values[index] = _bitwise_at_least(number, [values[child] for child in inputs])
            elif kind == "not":
                values[index] = values[inputs[0]] ^ values[TRUE]
            elif kind == "xor":
                values[index] = values[inputs[0]] ^ values[inputs[1]]
        rows = np.frombuffer(b"".join(values[gate].to_bytes(width) for gate in gates), np.uint8)
        return np.unpackbits(rows.reshape(len(gates), width), axis=1, count=events.shape[1]).view(np.bool_)

    def _intern(self, gate: Gate) -> int:
        """Return the index of *gate*, adding it if no equal gate exists."""
        if gate not in self._indices:
            self._indices[gate] = len(self.gates)
            self.gates.append(gate)
        return self._indices[gate]


def _bitwise_at_least(threshold: int, rows: Sequence[int]) -> int:
    """Return the bits that are set in at least *threshold* of *rows*."""
    if threshold in (1, len(rows)):
        return reduce(or_ if threshold == 1 else and_, rows)
    reached = [-1] + [0] * threshold  # reached[k]: set in at least k of the rows so far
    for done, row in enumerate(rows, 1):
        for count in range(min(done, threshold), max(0, threshold - len(rows) + done - 1), -1):
            reached[count] |= reached[count - 1] & row
    return reached[threshold]


@dataclass(frozen=True)
class FaultTree:
    """A fault tree with several top events. Event i of *formula* is ``effects[i]``.

    *subjects* maps each name to the gate that is true while that subject is down. *order* optionally lists the parts so
    that those that take down the same replica are adjacent, which keeps decision diagrams small.
    """

    parts: Sequence[RepairablePart]
    effects: Sequence[FailureEffect]
    formula: Formula
    subjects: dict[str, int]
    order: Sequence[int] = ()

    @cached_property
    def positions(self) -> dict[int, int]:
        """The position of each part in ``order``."""
        return {part: position for position, part in enumerate(self.order)}
