"""Estimate the availability of each subject by Monte Carlo, with the estimator that gives the narrowest interval.

Subjects share their random numbers, so subjects with the same structure err in the same direction.
"""

from dataclasses import dataclass, field, replace
from functools import partial
from typing import Literal

import numpy as np

from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.commands.failures.availability.fault_tree.histories import YEAR_S, Floats, SubjectTree, split_by_subject
from gxsim.commands.failures.availability.fault_tree.importance_sampling import WeightedEstimate, estimate_by_importance
from gxsim.commands.failures.availability.fault_tree.renewal import OutageCount, count_outages, failure_rate
from gxsim.commands.failures.availability.fault_tree.system import FALSE, TRUE, FaultTree
from gxsim.util.rng import Streams

Method = Literal["constant", "renewal Monte Carlo", "importance sampling"]
Quantiles = dict[float, float | None]

QUANTILES = (0.5, 0.9, 0.99)
MIN_SAMPLES_ABOVE_QUANTILE = 10  # a quantile is known only if this many samples lie above it
EVENTS = 10_000_000
MIN_EVENTS = 4096  # per subject, however many subjects there are
FIRST_EVENTS = 100_000  # budget of a subject's first count
FIRST_YEARS = 2000  # length of the first count if the budget allows; enough for yearly quantiles
MAX_YEARS = 1_000_000  # a float time is still accurate to 4 ms after this long
ENOUGH_OUTAGES = 1000  # from this many counted outages on, their rate and lengths come from the count
PARTS_PER_EVENT = 8  # drawing a moment costs as much as one failure per this many parts


@dataclass(frozen=True)
class AvailabilityEstimate:
    """The sampled unavailability of a subject, with its 95% interval from *low* to *high*.

    If no outage was seen, *unavailability* is 0, *high* is an upper bound and *outages_per_year* is None. *outage_s*
    holds the quantiles of outage length and *year_minutes* those of yearly downtime. Both are keyed by probability,
    with None if there were too few samples. *outages_seen* were counted in *years* of simulated time.
    """

    unavailability: float
    low: float
    high: float
    method: Method
    outages_per_year: float | None
    outage_s: Quantiles = field(default_factory=lambda: dict.fromkeys(QUANTILES))
    year_minutes: Quantiles = field(default_factory=lambda: dict.fromkeys(QUANTILES))
    years: float = 0.0
    outages_seen: int = 0

    def is_within(self, precision: float) -> bool:
        """Return True if both ends of the interval are within the fraction *precision* of the value."""
        return max(self.high - self.unavailability, self.unavailability - self.low) <= precision * self.unavailability


def estimate(
    system: FaultTree, *, seed: int, precision: float = 0.01, events: int = EVENTS, years: float | None = None
) -> dict[str, AvailabilityEstimate]:
    """Estimate the unavailability of each subject of *system* by Monte Carlo.

    Sampling of a subject stops when its interval is within *precision* of its value, or when its share of *events* is
    used up. Events are failures and drawn moments, and subjects share them by their number of parts. If *years* is
    given, simulate exactly that long and use only the renewal count.
    """
    streams = Streams(seed)
    subjects = split_by_subject(system)
    parts = sum(len(subject.parts) for subject in subjects.values())
    sample = partial(_sample_subject, streams, precision=precision, events=events, all_parts=parts, years=years)
    estimates = dict(zip(subjects, map_failures(sample, list(subjects.values()), "random years"), strict=True))
    return {name: estimates[gate] for name, gate in system.subjects.items()}


def _sample_subject(
    streams: Streams, subject: SubjectTree, *, precision: float, events: int, all_parts: int, years: float | None
) -> AvailabilityEstimate:
    if subject.gate in (FALSE, TRUE):
        return _constant_estimate(float(subject.gate == TRUE))
    if years is not None:
        return _estimate_from_count(count_outages(subject, streams, years * YEAR_S))
    share = max(events * len(subject.parts) // all_parts, MIN_EVENTS)
    return _estimate_subject(subject, streams, precision=precision, events=share)


def _estimate_subject(subject: SubjectTree, streams: Streams, *, precision: float, events: int) -> AvailabilityEstimate:
    """Estimate the unavailability of *subject* to the relative *precision*, within a budget of *events*.

    Try a short simulation, then importance sampling, then a long simulation, and stop when precise enough. The long
    simulation is skipped unless it is expected to narrow the interval.
    """
    rate = failure_rate(subject)
    longest_s = min(events / 2 / rate, MAX_YEARS * YEAR_S)
    first_s = min(max(FIRST_EVENTS / rate, FIRST_YEARS * YEAR_S), events / 4 / rate, longest_s)
    counted = _estimate_from_count(count_outages(subject, streams, first_s))
    if counted.is_within(precision):
        return counted
    cases = max(events // 4 // -(-len(subject.parts) // PARTS_PER_EVENT), MIN_EVENTS // 4)
    weighted = estimate_by_importance(
        subject, streams.generator("availability/moments"), cases=cases, precision=precision
    )
    best = _merge_estimates(counted, weighted)
    expected_width = (counted.high - counted.low) * (first_s / longest_s) ** (0.5 if counted.outages_seen else 1.0)
    if best.is_within(precision) or longest_s == first_s or expected_width >= best.high - best.low:
        return best
    return _merge_estimates(_estimate_from_count(count_outages(subject, streams, longest_s)), weighted)


def _constant_estimate(unavailability: float) -> AvailabilityEstimate:
    """Return the exact result for a subject whose state never changes."""
    minutes: Quantiles = dict.fromkeys(QUANTILES, unavailability * YEAR_S / 60)
    return AvailabilityEstimate(unavailability, unavailability, unavailability, "constant", 0.0, year_minutes=minutes)


def _estimate_from_count(count: OutageCount) -> AvailabilityEstimate:
    """Convert the outages counted in a simulation to an estimate with yearly rates and quantiles."""
    years = count.duration_s / YEAR_S
    return AvailabilityEstimate(
        count.unavailability,
        *count.interval,
        method="renewal Monte Carlo",
        outages_per_year=count.outages / years if count.outages else None,
        outage_s=_quantiles(count.lengths_s),
        year_minutes=_quantiles(count.year_down_s / 60),
        years=years,
        outages_seen=count.outages,
    )


def _merge_estimates(counted: AvailabilityEstimate, weighted: WeightedEstimate | None) -> AvailabilityEstimate:
    """Combine the estimate *counted* in simulated years with the importance sampling estimate *weighted*, if any.

    The unavailability comes from *weighted* if its interval is narrower or no outage was counted. Outage frequency and
    lengths come from *weighted* if it has them and fewer than ``ENOUGH_OUTAGES`` were counted.
    """
    if weighted is None:
        return counted
    low, high = weighted.interval
    best = counted
    if not counted.outages_seen or high - low < counted.high - counted.low:
        best = replace(best, unavailability=weighted.unavailability, low=low, high=high, method="importance sampling")
    if counted.outages_seen < ENOUGH_OUTAGES and len(weighted.rates):
        outages_per_year = float(weighted.rates.sum()) * YEAR_S
        best = replace(best, outages_per_year=outages_per_year, outage_s=_quantiles(weighted.lengths_s, weighted.rates))
    return best


def _quantiles(values: Floats, weights: Floats | None = None) -> Quantiles:
    """Return the ``QUANTILES`` of *values* by probability, weighting each value by its entry of *weights* if given.

    A quantile is None if fewer than ``MIN_SAMPLES_ABOVE_QUANTILE`` samples lie above it.
    """
    quantiles: Quantiles = dict.fromkeys(QUANTILES)
    if len(values):
        if weights is None:
            values, sums = np.sort(values), np.arange(1.0, len(values) + 1)
        else:
            order = np.argsort(values, kind="stable")
            values, sums = values[order], np.cumsum(weights[order])
        for probability in QUANTILES:
            index = int(np.searchsorted(sums, probability * sums[-1]))
            if len(values) - 1 - index >= MIN_SAMPLES_ABOVE_QUANTILE:
                quantiles[probability] = float(values[index])
    return quantiles
