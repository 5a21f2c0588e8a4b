"""Turn sampled part failures into the outages of one subject. Both Monte Carlo estimators use this."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.failures.availability.fault_tree.system import (
    FALSE,
    FailureEffect,
    FaultTree,
    Formula,
    RepairablePart,
)
from gxsim.util.kernels.intervals import runs
from gxsim.util.rng import Streams

Floats = NDArray[np.float64]
Ints = NDArray[np.int64]
Flags = NDArray[np.bool_]

YEAR_S = 365 * 86_400.0
MAX_MATRIX_CELLS = 1 << 24  # size limit of an (effects, cases) matrix


class FailureHistory(NamedTuple):
    """Sampled failures as columns, one row per failure. The part can fail again from *end_s* on."""

    part: Ints
    start_s: Floats
    repair_s: Floats
    end_s: Floats

    def select(self, which: Flags | Ints | slice) -> FailureHistory:
        """Return the failures that *which* selects: a mask, row indices or a slice."""
        return FailureHistory(self.part[which], self.start_s[which], self.repair_s[which], self.end_s[which])

    @staticmethod
    def concatenate(pieces: Sequence[FailureHistory]) -> FailureHistory:
        return FailureHistory(*(np.concatenate(column) for column in zip(*pieces, strict=True)))


@dataclass(frozen=True)
class SubjectTree:
    """The fault tree of one subject, reduced to the parts that it depends on, which are sorted by name.

    Event i of *formula* is ``effects[i]``. The effects are distinct and sorted by part. *all_effects* also lists, for
    each part, the effects that do not affect this subject, because they delay the part's next failure.
    """

    parts: Sequence[RepairablePart]
    effects: Sequence[FailureEffect]
    all_effects: Sequence[Sequence[FailureEffect]]
    formula: Formula
    gate: int

    def is_down(self, events: Flags) -> Flags:
        """Return whether the subject is down in each case, given *events* with the shape (effects, cases)."""
        down: Flags = self.formula.evaluate([self.gate], events)[0]
        return down

    @cached_property
    def first_effect(self) -> Ints:
        """The index of each part's first effect, followed by the total number of effects."""
        return np.searchsorted([effect.part for effect in self.effects], np.arange(len(self.parts) + 1))

    @cached_property
    def times_s(self) -> Floats:
        """The ``from_s``, ``until_s`` and ``after_repair_s`` of all effects, with the shape (3, effects)."""
        return effect_times_s(self.effects)

    @cached_property
    def keys(self) -> Ints:
        """A random 63-bit key per effect.

        Their XOR identifies a set of effects, with a collision probability of 2**-63.
        """
        return Streams(0).generator("availability/keys").integers(1, 1 << 63, len(self.effects))

    def busy_s(self, part: int, repair_s: Floats) -> Floats:
        """Return the time from a failure until *part* can fail again, for each repair time in *repair_s*."""
        return busy_times_s(self.last_effects[part], repair_s)

    @cached_property
    def last_effects(self) -> list[list[FailureEffect]]:
        """The effects of each part that can be the last to end after a repair."""
        effects_by_part = []
        for effects in self.all_effects:
            full_length = [
                effect
                for effect in effects
                if not effect.from_s and effect.until_s == np.inf and effect.after_repair_s > 0
            ]
            last = sorted(full_length, key=lambda effect: effect.after_repair_s)[-1:]
            after_s = last[0].after_repair_s if last else 0.0
            effects_by_part.append(last + [effect for effect in effects if effect.after_repair_s > after_s])
        return effects_by_part


def busy_times_s(effects: Iterable[FailureEffect], repair_s: Floats) -> Floats:
    """Return the time from a failure until both the repair and all *effects* have ended, for each repair time."""
    busy_s = repair_s
    for effect in effects:
        end_s = np.minimum(repair_s + effect.after_repair_s, effect.until_s)
        busy_s = np.maximum(busy_s, np.where(end_s > effect.from_s, end_s, 0.0))
    return busy_s


def effect_times_s(effects: Iterable[FailureEffect]) -> Floats:
    """Return ``from_s``, ``until_s`` and ``after_repair_s`` of *effects* as an array with the shape (3, effects)."""
    return np.array([(effect.from_s, effect.until_s, effect.after_repair_s) for effect in effects], dtype=np.float64).T


def split_by_subject(system: FaultTree) -> dict[int, SubjectTree]:
    """Extract the fault tree of each subject of *system*, keyed by its gate.

    Parts with an infinite MTBF are left out.
    """
    effects_by_part: list[dict[FailureEffect, None]] = [{} for _ in system.parts]
    for effect in system.effects:
        effects_by_part[effect.part][effect] = None
    all_effects = [list(effects) for effects in effects_by_part]
    system = replace(system, parts=list(_with_unique_names(system.parts)))
    return {gate: _extract_subtree(system, gate, all_effects) for gate in system.subjects.values()}


def _with_unique_names(parts: Iterable[RepairablePart]) -> Iterator[RepairablePart]:
    """Yield *parts* with unique names.

    Random draws are keyed by kind and name, so two parts that share both would always fail together.
    """
    taken = set[tuple[str, str]]()
    for part in parts:
        name = part.name
        while (part.kind, name) in taken:
            name += "'"
        taken.add((part.kind, name))
        yield replace(part, name=name)


def _extract_subtree(system: FaultTree, top: int, all_effects: list[list[FailureEffect]]) -> SubjectTree:
    """Copy the gate *top* of *system* and everything below it into a tree of its own, with renumbered parts.

    *all_effects* lists the effects of each part of *system*. Parts with an infinite MTBF are left out.
    """
    used = dict.fromkeys(system.effects[event] for event in system.formula.events_below([top]))
    effects = [effect for effect in used if np.isfinite(system.parts[effect.part].mtbf_s)]
    effects.sort(key=lambda effect: (system.parts[effect.part].name, effect.part))
    parts = {part: index for index, part in enumerate(dict.fromkeys(effect.part for effect in effects))}
    formula = Formula()
    events = {effect: formula.event(index) for index, effect in enumerate(effects)}
    return SubjectTree(
        parts=[system.parts[part] for part in parts],
        effects=[effect._replace(part=parts[effect.part]) for effect in effects],
        all_effects=[all_effects[part] for part in parts],
        formula=formula,
        gate=formula.copy_gate(system.formula, top, lambda event: events.get(system.effects[event], FALSE)),
    )


def draw_repair_times_s(part: RepairablePart, generator: np.random.Generator, count: int) -> Floats:
    """Draw the durations of the next *count* repairs of *part*."""
    if part.is_exponential:
        return generator.standard_exponential(count) * part.mean_repair_s
    return part.repair_s[0] + (part.repair_s[1] - part.repair_s[0]) * generator.random(count)


def find_outages(
    subject: SubjectTree, failures: FailureHistory, window_s: tuple[float, float]
) -> tuple[Floats, Floats]:
    """Return the start and end times of the outages that *failures* cause, sorted and clipped to *window_s*.

    The formula is evaluated once for each distinct set of simultaneous effects.
    """
    first = subject.first_effect
    row, effect = expand_ranges(first[failures.part], first[failures.part + 1])
    from_s, until_s, after_repair_s = subject.times_s
    start_s = failures.start_s[row]
    begin_s = np.maximum(start_s + from_s[effect], window_s[0])
    end_s = start_s + np.minimum(until_s[effect], failures.repair_s[row] + after_repair_s[effect])
    end_s = np.minimum(end_s, window_s[1])
    holds = begin_s < end_s
    effect, begin_s, end_s = effect[holds], begin_s[holds], end_s[holds]

    times_s = np.concatenate([window_s[:1], begin_s, end_s, window_s[1:]])
    order = np.argsort(times_s, kind="stable")
    times_s = times_s[order]
    keys = subject.keys[effect]
    sets = np.bitwise_xor.accumulate(np.concatenate([[0], keys, keys, [0]])[order])
    nonempty = np.flatnonzero(times_s[1:] > times_s[:-1])
    edges_s = np.append(times_s[nonempty], window_s[1])

    distinct, set_index = np.unique(sets[nonempty], return_inverse=True)
    moments_s = np.empty(len(distinct))
    moments_s[set_index] = edges_s[:-1]  # any moment of a set represents all of them
    down = _is_down_at(subject, moments_s, effect=effect, begin_s=begin_s, end_s=end_s)[set_index]
    starts, ends = runs(down)
    return edges_s[starts], edges_s[ends]


def _is_down_at(subject: SubjectTree, moments_s: Floats, *, effect: Ints, begin_s: Floats, end_s: Floats) -> Flags:
    """Return whether the subject is down at each of *moments_s*, if each *effect* holds from *begin_s* to *end_s*."""
    order = np.argsort(moments_s)
    first, last = np.searchsorted(moments_s[order], begin_s), np.searchsorted(moments_s[order], end_s)
    down = np.empty(len(order), dtype=np.bool_)
    step = max(MAX_MATRIX_CELLS // len(subject.effects), 1)
    for low in range(0, len(order), step):
        high = min(low + step, len(order))
        rows = np.flatnonzero((first < high) & (last > low) & (first < last))
        row, case = expand_ranges(np.maximum(first[rows], low), np.minimum(last[rows], high))
        events = np.zeros((len(subject.effects), high - low), dtype=np.bool_)
        events[effect[rows[row]], case - low] = True
        down[order[low:high]] = subject.is_down(events)
    return down


def expand_ranges(starts: Ints, stops: Ints) -> tuple[Ints, Ints]:
    """Expand the ranges from *starts* to *stops*. Return two arrays: the range index of each number, and the number."""
    counts = stops - starts
    row = np.repeat(np.arange(len(counts)), counts)
    return row, np.arange(len(row)) + (stops - np.cumsum(counts))[row]
