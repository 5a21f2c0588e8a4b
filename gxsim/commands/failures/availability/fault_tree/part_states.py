"""Model a part as one multi-state variable, where a state is a set of effects that hold together.

The effects of one failure are not independent: a pod that is rescheduled after six minutes and one that waits for its
node go down together.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

from msgspec import Struct

from gxsim.commands.failures.availability.fault_tree.system import FailureEffect, RepairablePart

UP = 0  # no effect holds; in other states, bit i is set while the part's i-th effect holds


class StateShares(Struct, frozen=True):
    """Long-run statistics of a part: the fraction of time in each state, and the transitions per second between states.

    *out* is the fraction of time between a failure and the end of its repair and of all effects except the aftermath.
    *aftermath_by_state* is the fraction of time in each state after that.
    """

    by_state: dict[int, float]
    transitions: dict[tuple[int, int], float]
    out: float
    aftermath_by_state: dict[int, float]


class PartStates(Struct, frozen=True):
    """The *states* of a part, UP first, with their *shares*, and with the shares if repairs were twice as fast.

    *longest* lists (time, state) for each transition after a failure with the longest possible repair.
    """

    states: list[int]
    shares: StateShares
    faster: StateShares
    longest: list[tuple[float, int]]

    def state_at(self, time_s: float) -> int:
        """Return the state *time_s* after a failure that has the longest repair."""
        return self.longest[bisect_right(self.longest, (time_s, math.inf)) - 1][1]


def compute_part_states(part: RepairablePart, effects: Sequence[FailureEffect]) -> PartStates:
    """Compute the states of *part* and their shares of time. *effects* must be all effects of the part."""
    if math.isinf(part.mtbf_s):
        never = StateShares({UP: 1.0}, {}, 0.0, {})
        return PartStates([UP], never, never, [(0.0, UP)])
    shares = _compute_shares(part, effects)
    faster = _compute_shares(replace(part, repair_s=(part.repair_s[0] / 2, part.repair_s[1] / 2)), effects)
    longest = _state_sequence(effects, math.inf if part.is_exponential else part.repair_s[1])
    states = sorted({*shares.by_state, *faster.by_state, *(state for _, state in longest)})
    return PartStates(states, shares, faster, longest)


def compensate_for_aftermath(part: RepairablePart, effects: Sequence[FailureEffect]) -> RepairablePart:
    """Return *part* with its MTBF shortened by the time that its ``is_aftermath`` *effects* outlast the others.

    These only remember a past failure, and would otherwise lengthen each cycle and lower the failure frequency.
    """
    acute = [effect for effect in effects if not effect.is_aftermath]
    longer_s = _state_sequence(effects, part.mean_repair_s)[-1][0] - _state_sequence(acute, part.mean_repair_s)[-1][0]
    return replace(part, mtbf_s=part.mtbf_s - longer_s)


def _state_sequence(effects: Sequence[FailureEffect], repair_s: float) -> list[tuple[float, int]]:
    """Return (time, new state) for each time after a failure at which the state may change, given one repair time.

    A state is a bit mask in which bit i is set while ``effects[i]`` holds.
    """
    flips = defaultdict(int, {0.0: 0, repair_s: 0})
    for bit, effect in enumerate(effects):
        end_s = min(effect.until_s, repair_s + effect.after_repair_s)
        if effect.from_s < end_s:
            flips[effect.from_s] ^= 1 << bit
            flips[end_s] ^= 1 << bit
    state = UP
    return [(time_s, state := state ^ flips[time_s]) for time_s in sorted(flips)]


def _compute_shares(part: RepairablePart, effects: Sequence[FailureEffect]) -> StateShares:
    """Compute the long-run fraction of time that *part* spends in each state, and its transitions per second.

    A state is a set of *effects* that hold together. By the renewal-reward theorem, each value is its mean per failure
    cycle divided by the mean cycle length.
    """
    time_in: dict[int, float] = defaultdict(float)
    transitions: dict[tuple[int, int], float] = defaultdict(float)
    aftermath: dict[int, float] = defaultdict(float)
    acute = sum(1 << bit for bit, effect in enumerate(effects) if not effect.is_aftermath)
    out_s = 0.0
    for probability, repair_s in _repair_ranges(part, effects):
        sequence = _state_sequence(effects, repair_s)
        out_s += probability * sequence[-1][0]
        for (start_s, state), (end_s, _) in pairwise(sequence):
            time_in[state] += probability * (end_s - start_s)
            if state and not state & acute and start_s >= repair_s:
                aftermath[state] += probability * (end_s - start_s)
        for transition in pairwise([UP, *(state for _, state in sequence)]):
            transitions[transition] += probability
    time_in[UP] += part.mtbf_s
    cycle_s = part.mtbf_s + out_s
    return StateShares(
        {state: time_s / cycle_s for state, time_s in time_in.items()},
        {transition: count / cycle_s for transition, count in transitions.items() if transition[0] != transition[1]},
        (out_s - sum(aftermath.values())) / cycle_s,
        {state: time_s / cycle_s for state, time_s in aftermath.items()},
    )


def _repair_ranges(part: RepairablePart, effects: Sequence[FailureEffect]) -> Iterator[tuple[float, float]]:
    """Yield (probability, mean) for each range of repair times within which effects begin and end in the same order.

    Within such a range every duration is linear in the repair time, so using the mean is exact.
    """
    mean_s = part.mean_repair_s
    low_s, high_s = (0.0, math.inf) if part.is_exponential and mean_s else part.repair_s
    if low_s == high_s:
        yield 1.0, low_s
        return
    fixed = {time_s for effect in effects for time_s in (effect.from_s, effect.until_s)}
    lags = {0.0, *(effect.after_repair_s for effect in effects)}
    bounds = {time_s - lag_s for time_s in fixed for lag_s in lags if low_s < time_s - lag_s < high_s}
    for start_s, end_s in pairwise([low_s, *sorted(bounds), high_s]):
        width_s = end_s - start_s
        if not part.is_exponential:
            yield width_s / (high_s - low_s), (start_s + end_s) / 2
        elif math.isinf(width_s):
            yield math.exp(-start_s / mean_s), start_s + mean_s
        else:
            within = -math.expm1(-width_s / mean_s)
            excess_s = mean_s - width_s * math.exp(-width_s / mean_s) / within
            yield math.exp(-start_s / mean_s) * within, start_s + excess_s
