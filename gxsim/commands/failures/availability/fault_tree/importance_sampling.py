"""Estimate rare outages by importance sampling: draw moments with too many failed parts, then reweight them.

In the long run the parts are independent at any one moment, whatever the distribution of their repair times. A moment
is therefore one state per part, and its true probability is a product. More nines need no more draws.
"""

import math
from dataclasses import replace
from functools import lru_cache
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.commands.failures.availability.fault_tree.histories import (
    MAX_MATRIX_CELLS,
    FailureHistory,
    Flags,
    Floats,
    Ints,
    SubjectTree,
    busy_times_s,
    draw_repair_times_s,
    effect_times_s,
    expand_ranges,
    find_outages,
)
from gxsim.commands.failures.availability.fault_tree.system import FailureEffect, RepairablePart

Z_975 = 1.96
REPAIR_CELLS = 64  # bins of the repair time distribution; more are added where effects change order
LEARNING_CASES = 2048
LEARNING_ROUNDS = 2
ROUND_CASES = 16384
MIN_EFFECTIVE_CASES = 100  # with fewer, the variance of the weights is unreliable
MAX_FAILURES = 1 << 21  # drawn around the moments whose outage lengths are measured


class FailurePhases(NamedTuple):
    """Intervals after a part's failure in which no effect begins or ends, for all repair times.

    *share* is the fraction of all time spent in each phase. *holds* has the shape (states, effects of the part). No
    effect holds in state 0.
    """

    repair_s: Floats
    from_s: Floats
    until_s: Floats
    share: Floats
    state: Ints
    holds: Flags


class WeightedEstimate(Struct, frozen=True):
    """An importance sampling result: the unavailability, the half-width of its 95% interval, and sampled outages.

    *rates* is the frequency per second that each outage in *lengths_s* represents. Both are empty if the outages are
    too long to follow to their ends.
    """

    unavailability: float
    half_width: float
    lengths_s: Floats
    rates: Floats

    @property
    def interval(self) -> tuple[float, float]:
        """The 95% confidence interval of the unavailability, clipped to the range from 0 to 1."""
        return max(self.unavailability - self.half_width, 0.0), min(self.unavailability + self.half_width, 1.0)


class _Moments(NamedTuple):
    """Moments at which the subject is down: a *weight* per moment, and a (*case*, *state*) row per affected part."""

    weight: Floats
    case: Ints
    state: Ints


def estimate_by_importance(
    subject: SubjectTree, generator: np.random.Generator, *, cases: int, precision: float
) -> WeightedEstimate | None:
    """Estimate the unavailability of *subject* by importance sampling: oversample failures, then reweight them.

    Draw random moments (one state per part) until the 95% interval is within the fraction *precision* of the value, or
    until about *cases* are drawn. Return None if too few found the subject down for the interval to be trusted.
    """
    states = _StateSampler(subject)
    if not len(states.share):
        return None
    ladder = states.initial_proposals()
    proposals, step = ladder, max(MAX_MATRIX_CELLS // len(subject.effects), 1)
    for _ in range(LEARNING_ROUNDS):
        moments = states.draw(generator, proposals, min(LEARNING_CASES, step, cases))
        if moments.weight.any():
            proposals = [(probabilities, share / 2) for probabilities, share in ladder] + [
                (states.learn_proposal(moments), 0.5)
            ]
    step = min(step, ROUND_CASES, cases)
    kept: list[_Moments] = []
    total = squares = half_width = 0.0
    for drawn in range(step, cases + 1, step):
        moments = states.draw(generator, proposals, step)
        total, squares = total + float(moments.weight.sum()), squares + float((moments.weight**2).sum())
        half_width = Z_975 * math.sqrt(max(squares - total**2 / drawn, 0.0) / (drawn - 1) / drawn)
        if sum(len(batch.case) for batch in kept) < MAX_FAILURES // 8:
            kept.append(moments)
        if total**2 > MIN_EFFECTIVE_CASES * squares and half_width <= precision * total / drawn:
            break
    if not total**2 > MIN_EFFECTIVE_CASES * squares > 0:
        return None
    lengths_s, rates = states.sample_outages(
        generator, _concatenate_moments(kept), min(max(step // 2, 1), MAX_MATRIX_CELLS // 8 // len(subject.parts))
    )
    return WeightedEstimate(total / drawn, half_width, lengths_s, rates * total / drawn)


def _concatenate_moments(pieces: list[_Moments]) -> _Moments:
    """Concatenate batches of moments and renumber their cases."""
    firsts = np.cumsum([0, *(len(piece.weight) for piece in pieces)])
    shifted = [piece._replace(case=piece.case + first) for piece, first in zip(pieces, firsts, strict=False)]
    return _Moments(*(np.concatenate(column) for column in zip(*shifted, strict=True)))


def part_phases(subject: SubjectTree, index: int) -> FailurePhases:
    """Split the time after a failure of the part *index* of *subject* into intervals with constant effects."""
    relevant = subject.effects[subject.first_effect[index] : subject.first_effect[index + 1]]
    effects = (tuple(effect._replace(part=0) for effect in group) for group in (relevant, subject.last_effects[index]))
    return _compute_phases(replace(subject.parts[index], name=""), *effects)


@lru_cache(maxsize=256)  # many parts are alike, and many subjects depend on the same effects
def _compute_phases(
    part: RepairablePart, relevant: tuple[FailureEffect, ...], last: tuple[FailureEffect, ...]
) -> FailurePhases:
    """Split the time after a failure of *part* into intervals with constant effects, each with its share of all time.

    *relevant* are the effects that the subject depends on. *last* are those that can end last, and so decide when the
    part can fail again. Within one bin of repair times, interval lengths are linear in the repair time, so the shares
    are exact.
    """
    repair_s, probability = _repair_cells(part, relevant + last)
    busy_s = busy_times_s(last, repair_s)[:, None]
    from_s, until_s, after_s = effect_times_s(relevant)
    end_s = np.minimum(until_s, repair_s[:, None] + after_s)
    edges_s = np.sort(np.minimum(np.hstack([0 * busy_s, busy_s, 0 * busy_s + from_s, end_s]), busy_s))
    cell, phase = np.nonzero(np.diff(edges_s) > 0)
    low_s, high_s = edges_s[cell, phase], edges_s[cell, phase + 1]
    holds = (from_s <= low_s[:, None]) & (low_s[:, None] < end_s[cell])
    holds = np.vstack([np.zeros(len(from_s), dtype=np.bool_), holds])
    _, first, state = np.unique(holds.view(f"V{len(from_s)}").ravel(), return_index=True, return_inverse=True)
    time_s = probability[cell] * (high_s - low_s)
    share = time_s / (part.mtbf_s + time_s.sum())
    return FailurePhases(repair_s[cell], low_s, high_s, share, state[1:], holds[first])


def _repair_cells(part: RepairablePart, effects: tuple[FailureEffect, ...]) -> tuple[Floats, Floats]:
    """Split the repair time distribution of *part* into bins. Return each bin's mean, in seconds, and its probability.

    Bins are also split at the repair times at which the beginnings and ends of *effects* change order.
    """
    (low_s, high_s), mean_s = part.repair_s, part.mean_repair_s
    if mean_s == 0 or (low_s == high_s and not part.is_exponential):
        return np.array([mean_s]), np.ones(1)
    afters_s = {0.0, *(effect.after_repair_s for effect in effects)}
    times_s = {time_s for effect in effects for time_s in (effect.from_s, effect.until_s) if time_s < math.inf}
    kinks_s = np.array([time_s - after_s for time_s in times_s for after_s in afters_s])
    if part.is_exponential:
        edges = np.union1d(np.linspace(0, 3, REPAIR_CELLS) ** 2, kinks_s[kinks_s > 0] / mean_s)
        edges = edges[np.append(True, np.diff(edges) > 1e-9) & (edges < 500)]
        widths = np.diff(edges)
        means = edges + 1 - np.append(widths / np.expm1(widths), 0.0)
        return means * mean_s, np.exp(-edges) * np.append(-np.expm1(-widths), 1.0)
    edges_s = np.union1d(np.linspace(low_s, high_s, REPAIR_CELLS), np.clip(kinks_s, low_s, high_s))
    return (edges_s[1:] + edges_s[:-1]) / 2, np.diff(edges_s) / (high_s - low_s)


Proposals = list[tuple[Floats, float]]  # the probability of each state, and the share of cases drawn from them


class _StateSampler:
    """All part states in which some effect holds, sorted by part, with the fraction of time spent in each."""

    def __init__(self, subject: SubjectTree):
        self.subject = subject
        self.phases = [part_phases(subject, index) for index in range(len(subject.parts))]
        shares = [np.bincount(phases.state, phases.share, len(phases.holds))[1:] for phases in self.phases]
        self.first = np.cumsum([0, *map(len, shares)])
        self.part = np.repeat(np.arange(len(shares)), np.diff(self.first))
        self.share = np.concatenate(shares).astype(np.float64)

    def initial_proposals(self) -> Proposals:
        """Return the sampling distributions to start with, as (probability of each state, share of draws) pairs.

        The first has the true probabilities. Under the others, about 1, 2, 4, ... parts have failed. Each failure count
        has two distributions: one proportional to the true probabilities, and one uniform.
        """
        parts = len(self.phases)
        rungs = [self.share]
        for failed in 2 ** np.arange(parts.bit_length() + 1):
            odds = self.share * max(failed / self.share.sum(), 1.0)
            rungs.append(odds / (1 + self._sum_by_part(odds))[self.part])
            rungs.append(failed / (failed + parts) / np.diff(self.first)[self.part])
        return [(probabilities, 1 / len(rungs)) for probabilities in rungs]

    def learn_proposal(self, moments: _Moments) -> Floats:
        """Return state probabilities close to those seen while the subject is down (the cross-entropy method)."""
        seen = np.bincount(moments.state, moments.weight[moments.case], len(self.share)) / moments.weight.sum()
        return 0.9 * seen + 0.1 * self.share

    def draw(self, generator: np.random.Generator, proposals: Proposals, cases: int) -> _Moments:
        """Draw *cases* random moments (one state per part) from the mixture of the distributions *proposals*.

        Return those at which the subject is down. Each is weighted by its true probability divided by its probability
        under the mixture.
        """
        table = np.array([probabilities for probabilities, _ in proposals]).T
        counts = generator.multinomial(cases, [share for _, share in proposals])
        proposal = np.repeat(np.arange(len(proposals)), counts)
        events = np.zeros((cases, len(self.subject.effects)), dtype=np.bool_)
        rows = []
        for index in np.flatnonzero(np.diff(self.first)):
            limits = table[self.first[index] : self.first[index + 1]].cumsum(axis=0)
            uniforms = generator.random(cases)
            (case,) = (uniforms < limits[-1].repeat(counts)).nonzero()
            state = (uniforms[case] >= limits.take(proposal[case], axis=1)).sum(axis=0)
            effects = slice(*self.subject.first_effect[index : index + 2])
            events[case, effects] = self.phases[index].holds.take(state + 1, axis=0)
            rows.append((case, state + self.first[index]))
        down = self.subject.is_down(events.T)
        case, state = (np.concatenate(column) for column in zip(*rows, strict=True))
        case, state = (np.cumsum(down) - 1)[case[down[case]]], state[down[case]]
        true_all_up, true_odds = self._log_odds(self.share)
        mixture = np.zeros(np.count_nonzero(down))
        for probabilities, share in proposals:
            all_up, odds = self._log_odds(probabilities)
            ratio = np.bincount(case, (odds - true_odds)[state], len(mixture)) + (all_up - true_all_up)
            mixture += share * np.exp(np.minimum(ratio, 600.0))
        return _Moments(1 / mixture, case, state)

    def sample_outages(self, generator: np.random.Generator, moments: _Moments, cases: int) -> tuple[Floats, Floats]:
        """Pick *cases* of the *moments* at which the subject is down, and simulate the whole outage around each.

        Return the outage lengths in seconds, and the outages per second that each represents. The caller must multiply
        these rates by the unavailability. A moment hits an outage of length L with a probability proportional to L, so
        the outage counts 1 / L. Moments in short states are picked more often, because their outages count more.
        """
        turnover = [
            np.bincount(phases.state, phases.share / (phases.until_s - phases.from_s), len(phases.holds))[1:]
            for phases in self.phases
        ]
        pace = np.bincount(moments.case, (np.concatenate(turnover) / self.share)[moments.state], len(moments.weight))
        weight = moments.weight / moments.weight.sum()
        favour = 0.5 + 0.5 * pace / (weight * pace).sum() if pace.any() else np.ones(len(pace))
        picked = _weighted_choice(weight * favour, (np.arange(cases) + generator.random()) / cases)
        case, row = expand_ranges(*(np.searchsorted(np.sort(moments.case), picked + side) for side in (0, 1)))
        state = moments.state[np.argsort(moments.case, kind="stable")[row]]
        local = np.zeros((len(self.phases), cases), dtype=np.int64)
        local[self.part[state], case] = state - self.first[self.part[state]] + 1
        lengths_s = _ConditionalHistories(self.subject, generator, phases=self.phases, states=local).outage_lengths_s()
        has_outage = lengths_s > 0
        return lengths_s[has_outage], 1 / (lengths_s[has_outage] * favour[picked[has_outage]] * cases)

    def _sum_by_part(self, probabilities: Floats) -> Floats:
        return np.bincount(self.part, probabilities, len(self.phases)).astype(np.float64)

    def _log_odds(self, probabilities: Floats) -> tuple[float, Floats]:
        """Return the log probability that no effect holds, and the log of the factor by which each state changes it."""
        log_up = np.log1p(-self._sum_by_part(probabilities))
        return float(log_up.sum()), np.log(probabilities) - log_up[self.part]


def _weighted_choice(weights: Floats, uniforms: Floats) -> Ints:
    """Map each number in *uniforms* to an index, with probabilities proportional to *weights*."""
    sums = np.cumsum(weights)
    return np.searchsorted(sums[:-1], uniforms * sums[-1], side="right")


class _ConditionalHistories:
    """Unbiased failure histories before and after time 0 for many cases.

    They are conditioned on the part *states* at time 0, which have the shape (parts, cases).
    """

    def __init__(
        self, subject: SubjectTree, generator: np.random.Generator, *, phases: list[FailurePhases], states: Ints
    ):
        self._subject, self._generator = subject, generator
        self._cases: list[Ints] = []
        self._failures: list[FailureHistory] = []
        # how far forward and back failures have been drawn
        self._reached_s = np.zeros((len(phases), 2, states.shape[1]))
        for index, part_phases in enumerate(phases):
            for state in np.unique(states[index]):
                case, rows = np.flatnonzero(states[index] == state), np.flatnonzero(part_phases.state == state)
                up_share = 1 - part_phases.share.sum() if state == 0 else 0.0
                picked = _weighted_choice(np.append(part_phases.share[rows], up_share), generator.random(len(case)))
                case, phase = case[picked < len(rows)], rows[picked[picked < len(rows)]]
                age_s = generator.uniform(part_phases.from_s[phase], part_phases.until_s[phase])
                end_s = subject.busy_s(index, part_phases.repair_s[phase]) - age_s
                self._add(case, FailureHistory(np.full(len(case), index), -age_s, part_phases.repair_s[phase], end_s))
                self._reached_s[index][:, case] = end_s, age_s
        mtbf_s = np.array([part.mtbf_s for part in subject.parts])
        self._horizon_s = 2 * float(self._reached_s.max(axis=(0, 1)).mean()) or float(mtbf_s.min())
        self._reached_s += generator.standard_exponential(self._reached_s.shape) * mtbf_s[:, None, None]

    def outage_lengths_s(self) -> Floats:
        """Return the length of the outage that spans time 0 in each case, or 0 if there is none.

        Return all zeros if following the outages to their ends takes more than ``MAX_FAILURES`` failures.
        """
        lengths_s = np.zeros(self._reached_s.shape[2])
        is_open = np.ones(len(lengths_s), dtype=np.bool_)
        while is_open.any():
            if not self._extend(is_open):
                return 0 * lengths_s
            case, failures = np.concatenate(self._cases), FailureHistory.concatenate(self._failures)
            case, failures = case[is_open[case]], failures.select(is_open[case])
            # Lay the cases out one after another on a single time axis.
            reach_s = 2 * max(self._horizon_s, failures.end_s.max(initial=0), -failures.start_s.min(initial=0))
            zero_s = (2 * np.cumsum(is_open) - 1) * reach_s
            failures = failures._replace(start_s=failures.start_s + zero_s[case], end_s=failures.end_s + zero_s[case])
            begin_s, end_s = find_outages(self._subject, failures, (0.0, zero_s[-1] + reach_s))
            case = np.flatnonzero(is_open)
            outage = np.searchsorted(begin_s, zero_s[case], side="right")
            back_s = zero_s[case] - np.append(0.0, begin_s)[outage]
            ahead_s = np.append(0.0, end_s)[outage] - zero_s[case]
            lengths_s[case] = np.where(ahead_s > 0, back_s + ahead_s, 0.0)
            is_open[case] = (ahead_s > 0) & (np.maximum(back_s, ahead_s) >= self._horizon_s)
            self._horizon_s *= 4
        return lengths_s

    def _extend(self, is_open: Flags) -> bool:
        """Draw more failures before and after time 0, out to the current horizon, for the cases in the mask *is_open*.

        Return False if the total exceeds ``MAX_FAILURES``.
        """
        count = sum(map(len, self._cases))
        for index, part in enumerate(self._subject.parts):
            reached_s = self._reached_s[index]
            while (short := (reached_s < self._horizon_s) & is_open).any():
                is_back, case = np.nonzero(short)
                repair_s = draw_repair_times_s(part, self._generator, len(case))
                near_s = reached_s[short]
                far_s = near_s + self._subject.busy_s(index, repair_s)
                start_s, end_s = np.where(is_back, -far_s, near_s), np.where(is_back, -near_s, far_s)
                self._add(case, FailureHistory(np.full(len(case), index), start_s, repair_s, end_s))
                reached_s[short] = far_s + self._generator.exponential(part.mtbf_s, len(case))
                count += len(case)
                if count > MAX_FAILURES:
                    return False
        return True

    def _add(self, case: Ints, failures: FailureHistory) -> None:
        """Store *failures*, with *case* giving the index of the sampled history that each belongs to."""
        self._cases.append(case)
        self._failures.append(failures)
