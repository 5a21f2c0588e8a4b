"""Compute the results of an expression on a whole schedule from as few evaluations as possible.

A segment is a sequence of evaluations during which no run of a selected series enters or leaves a range. A long segment
is evaluated only at a few probes. Its results are interpolated if all probes give the same series, no comparison comes
close to flipping, and the relevant values lie on a straight line. Otherwise it is split. Short segments are evaluated
in full. A month without changes therefore costs little more than an hour.
"""

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.engine import PromQLEngine
from gxsim.monitoring.promql.instant_functions import DATE_FUNCTIONS
from gxsim.monitoring.promql.series import Bools, Floats, Ints, QueryError, Vectors
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Aggregation,
    Binary,
    Expression,
    FunctionCall,
    RangeSelector,
    Subquery,
    VectorSelector,
    children,
    walk,
)
from gxsim.monitoring.rules.results import (
    EvaluationSchedule,
    ResultRuns,
    RuleResults,
    assign_rows,
    expand_counts,
    is_same,
)

MAX_SHORT_SEGMENT = 48  # In evaluations.
PARTS_PER_SPLIT = 8
# Uneven, so that a periodic pattern cannot hide between them.
PROBE_POSITIONS = np.array([0.0, 0.137, 0.382, 0.618, 0.854, 1.0])
MAX_PERIOD = 20  # Evaluations until scrapes and evaluations are in phase again.
TOLERANCE = 1e-9  # Larger than the rounding error of a rate over a month-old counter.
CHUNK_CELLS = 1 << 20  # Series times evaluations per query.
_PERIODIC_FUNCTIONS = (*DATE_FUNCTIONS, "sin", "cos", "tan")


class _ProbeResult(NamedTuple):
    """A query result with shape (series, times). Nothing is present at the times that *failed* with *error*."""

    labels: list[Labels]
    values: Floats
    present: Bools
    failed: Bools
    error: str


class ExpressionSampler:
    """Evaluates *expression* at the times of *schedule* minus *query_offset_ms*.

    QueryError is raised only if the expression fails regardless of the time.
    """

    def __init__(
        self, engine: PromQLEngine, expression: Expression, schedule: EvaluationSchedule, query_offset_ms: int
    ):
        self._engine, self._expression, self._schedule = engine, expression, schedule
        self._query_times_ms = schedule.times_ms - query_offset_ms if query_offset_ms else schedule.times_ms
        selected = [
            (*reading, engine.select_runs(reading[0])) for reading in dict.fromkeys(_selectors_with_ranges(expression))
        ]
        self._selected = [(selector, range_ms, runs) for selector, range_ms, runs in selected if runs.series_count]
        self._chunk = max(CHUNK_CELLS // (1 + sum(runs.series_count for _, _, runs in self._selected)), 1)
        self._rows: dict[Labels, int] = {}
        self._failed: list[Ints] = []
        self._error = ""

    def results(self, *, needs_values: bool, step_by_step: bool) -> RuleResults:
        """Return the results at all evaluations. Unless *needs_values* is set, all values are 0.

        With *step_by_step*, every evaluation is computed and none is interpolated.
        """
        schedule, parts = self._schedule, list[ResultRuns]()
        is_pending = np.ones(len(schedule.times_ms), bool)
        if not step_by_step and self._period <= MAX_PERIOD and all(map(_can_interpolate, walk(self._expression))):
            parts += self._interpolated_runs(is_pending, needs_values)
        for indices in self._chunks(np.flatnonzero(is_pending), 1):
            labels, values, present, failed, error = self._probe(self._expression, indices)
            values = values if needs_values else np.broadcast_to(0.0, present.shape)
            runs = ResultRuns.from_samples(schedule.times_ms[indices], values, present, schedule.interval_ms)
            parts.append(runs._replace(row=assign_rows(labels, self._rows)[runs.row]))
            self._record_failure(indices[failed], error)
        schedule = schedule.without(schedule.times_ms[np.concatenate([np.empty(0, np.int64), *self._failed])])
        return RuleResults(
            [*self._rows], ResultRuns.concatenate(parts, schedule.interval_ms).clip_to(schedule), schedule, self._error
        )

    def values_at(self, labels: list[Labels], times_ms: Ints) -> Floats:
        """Return the value of each series in *labels* at the matching one of *times_ms*."""
        indices = np.searchsorted(self._schedule.times_ms, times_ms)
        values = np.zeros(len(labels))
        for chunk in self._chunks(np.unique(indices), 1):
            probed = self._probe(self._expression, chunk)
            rows = {label_set: row for row, label_set in enumerate(probed.labels)}
            in_chunk = np.flatnonzero((chunk[0] <= indices) & (indices <= chunk[-1]))
            values[in_chunk] = probed.values[
                [rows[labels[k]] for k in in_chunk], np.searchsorted(chunk, indices[in_chunk])
            ]
        return values

    def _interpolated_runs(self, is_pending: Bools, needs_values: bool) -> Iterator[ResultRuns]:
        """Yield interpolated results for long stretches of evaluations in which the results are constant or linear.

        The evaluations that this covers are set to False in *is_pending*.
        """
        breaks = self._segment_bounds()
        first, count = breaks[:-1], np.diff(breaks)
        consecutive = np.arange(1, self._period)
        while (is_long := count > MAX_SHORT_SEGMENT).any():
            first, count = first[is_long], count[is_long]
            offsets = (np.outer(count - 1, PROBE_POSITIONS).astype(np.int64), np.tile(consecutive, (len(first), 1)))
            probes = first[:, None] + np.sort(np.hstack(offsets))
            is_interpolated = np.zeros(len(first), bool)
            for chunk in self._chunks(np.arange(len(first)), probes.shape[1]):
                is_interpolated[chunk], runs = self._interpolate(probes[chunk], needs_values)
                yield runs
            for begin, length in zip(first[is_interpolated].tolist(), count[is_interpolated].tolist(), strict=True):
                is_pending[begin : begin + length] = False
            bounds = (
                first[~is_interpolated, None]
                + np.outer(count[~is_interpolated], np.arange(PARTS_PER_SPLIT + 1)) // PARTS_PER_SPLIT
            )
            first, count = bounds[:, :-1].ravel(), np.diff(bounds).ravel()

    def _interpolate(self, probes: Ints, needs_values: bool) -> tuple[Bools, ResultRuns]:
        """Evaluate a few points of each stretch (segment) of evaluations, and interpolate between them.

        *probes* holds their schedule indices, with shape (segments, probes). Return a mask of the segments that can be
        interpolated, and their results. Evaluations that fail in those segments are recorded.
        """
        probed = self._probe(self._expression, probes.ravel())
        values, present, failed = _reshape_by_segment(probed, probes)
        is_interpolated = _is_uniform(failed) & _is_uniform(present).all(axis=0)
        value = increment = np.zeros(present.shape[:2])
        if needs_values:
            value, increment, is_straight = _fit_lines(values, probes)
            is_interpolated &= (is_straight | ~present[..., 0]).all(axis=0)
        for margin in self._margins:
            if is_interpolated.any():
                is_interpolated[is_interpolated] = self._keeps_sign(margin, probes[is_interpolated])
        first, count = probes[:, 0], probes[:, -1] - probes[:, 0] + 1
        segment, k = expand_counts(count * (is_interpolated & failed[:, 0]))
        self._record_failure(first[segment] + k, probed.error)
        row, segment = cells = np.nonzero(present[..., 0] & is_interpolated)
        start_ms = self._schedule.times_ms[first[segment]]
        rows = assign_rows(probed.labels, self._rows)[row]
        return is_interpolated, ResultRuns(rows, start_ms, count[segment], value[cells], increment[cells])

    @cached_property
    def _margins(self) -> list[Binary]:
        """The expression ``left - right`` for each comparison whose operands can drift between evaluations."""
        moving = {selector for selector, range_ms, runs in self._selected if range_ms or runs.increment.any()}

        def moves(node: Expression) -> bool:
            if isinstance(node, FunctionCall):
                return node.function in ("time", "timestamp")
            return isinstance(node, VectorSelector) and node in moving

        return [
            replace(node, operator="-", is_bool=False)
            for node in walk(self._expression)
            if isinstance(node, Binary) and node.operator in COMPARISONS and any(map(moves, walk(node)))
        ]

    def _keeps_sign(self, margin: Binary, probes: Ints) -> Bools:
        """Return, for each row of schedule indices in *probes*, whether a comparison keeps its result between them.

        *margin* is the difference of its operands. It must be constant, or stay on one side of 0 and be linear or far
        from 0.
        """
        probed = self._probe(margin, probes.ravel())
        values, present, failed = _reshape_by_segment(probed, probes)
        with np.errstate(all="ignore"):
            low, high = values.min(axis=-1), values.max(axis=-1)
            distance = np.maximum(low, -high)
            is_clear = (distance > TOLERANCE) & ((distance > 2 * (high - low)) | _fit_lines(values, probes)[2])
        is_safe = _is_uniform(present) & (is_clear | _is_uniform(values) | ~present[..., 0])
        return is_safe.all(axis=0) & ~failed.any(axis=-1)

    def _segment_bounds(self) -> Ints:
        """Split the schedule wherever it has a gap or a selected series changes its trend, starts or ends.

        Return the sorted index at which each part starts, followed by the number of evaluations.
        """
        times_ms = [np.empty(0)]
        for selector, range_ms, runs in self._selected:
            reach_ms, has_samples = range_ms or self._engine.lookback_ms, runs.count > 0
            last_ms = runs.start_ms + runs.last_k * runs.step_ms
            continues = has_samples[1:] & (runs.start_ms[1:] - last_ms[:-1] < reach_ms)
            ends_ms = last_ms[:-1][has_samples[:-1] & ~continues] + selector.offset_ms
            edges_ms = np.concatenate([runs.start_ms[has_samples] + selector.offset_ms, ends_ms])
            times_ms += [edges_ms, (edges_ms if range_ms else ends_ms) + reach_ms]
        distinct_ms = np.unique(np.concatenate(times_ms)).astype(np.int64)
        return np.union1d(np.searchsorted(self._query_times_ms, distinct_ms), self._schedule.breaks)

    @cached_property
    def _period(self) -> int:
        """The number of evaluations after which the offsets between evaluations and scrapes repeat."""
        steps_ms = {int(step) for _, _, runs in self._selected for step in np.unique(runs.step_ms)}
        return math.lcm(self._schedule.interval_ms, *steps_ms) // self._schedule.interval_ms

    def _chunks(self, indices: Ints, evaluations_each: int) -> Iterator[Ints]:
        """Split *indices* into batches that fit in one query. Each index takes *evaluations_each* evaluations."""
        size = max(self._chunk // evaluations_each, 1)
        return (indices[begin : begin + size] for begin in range(0, len(indices), size))

    def _record_failure(self, indices: Ints, error: str) -> None:
        """Record that the evaluations at the schedule *indices* failed. Only the first *error* is kept."""
        if len(indices):
            self._failed.append(indices)
            self._error = self._error or error

    def _probe(self, expression: Expression, indices: Ints) -> _ProbeResult:
        """Evaluate *expression* at the schedule *indices*, retrying without the times at which it fails."""
        failed, error, result = np.zeros(len(indices), bool), "", None
        while result is None and not failed.all():
            try:
                result = self._engine.evaluate(expression, self._query_times_ms[indices[~failed]])
            except QueryError as failure:
                if failure.fails is None or not failure.fails.any():
                    raise
                failed[~failed], error = failure.fails, error or str(failure)
        if result is None or failed.any():
            result = _pad_missing_times(result, ~failed)
        return _ProbeResult(result.labels, result.values, result.present, failed, error)


def _selectors_with_ranges(node: Expression) -> list[tuple[VectorSelector, int]]:
    """Return each selector in *node* with its range in milliseconds, which is 0 for an instant selector."""
    match node:
        case RangeSelector():
            return [(node.selector, node.range_ms)]
        case VectorSelector():
            return [(node, 0)]
    return [reading for child in children(node) for reading in _selectors_with_ranges(child)]


def _can_interpolate(node: Expression) -> bool:
    """Return True if *node* itself allows interpolating between evaluations, unlike a subquery or periodic function."""
    match node:
        case Subquery():
            return False
        case VectorSelector():
            return node.at is None
        case FunctionCall():
            return node.function not in _PERIODIC_FUNCTIONS
        case Binary() | Aggregation():
            return node.operator not in ("%", "count_values")
    return True


def _pad_missing_times(result: Vectors | None, is_evaluated: Bools) -> Vectors:
    """Pad *result* with an empty column for each time at which *is_evaluated* is False."""
    labels = result.labels if result else []
    values, present = np.zeros((len(labels), len(is_evaluated))), np.zeros((len(labels), len(is_evaluated)), bool)
    if result:
        values[:, is_evaluated], present[:, is_evaluated] = result.values, result.present
    return Vectors(labels, values, present)


def _reshape_by_segment(probed: _ProbeResult, probes: Ints) -> tuple[Floats, Bools, Bools]:
    """Reshape the values, presence mask and failure mask of *probed* to end in the axes (segments, probes)."""
    shape = (len(probed.labels), *probes.shape)
    return probed.values.reshape(shape), probed.present.reshape(shape), probed.failed.reshape(probes.shape)


def _is_uniform(array: Floats | Bools) -> Bools:
    """Return where all entries along the last axis are equal."""
    return np.asarray(is_same(array, array[..., :1]).all(axis=-1))


def _fit_lines(values: Floats, probes: Ints) -> tuple[Floats, Floats, Bools]:
    """Fit a line through the first and last of *values*, which have the shape (series, segments, probes).

    *probes* holds the schedule index of each value. Return each line's first value, its increment per evaluation, and
    whether all values lie on it.
    """
    with np.errstate(all="ignore"):
        first, k = values[..., 0], probes - probes[:, :1]
        size, rise, is_constant = np.abs(values).max(axis=-1), values[..., -1] - first, _is_uniform(values)
        # Tiny values are the residue of subtracting equal rates.
        tolerance = TOLERANCE * np.where(size < TOLERANCE, 1, size)
        increment = np.where(is_constant | (np.abs(rise) <= tolerance), 0.0, rise / k[:, -1])
        deviation = np.abs(values - first[..., None] - increment[..., None] * k).max(axis=-1)
        value = np.where(is_constant | (size >= TOLERANCE), first, 0.0)
        return value, increment, is_constant | ((deviation <= tolerance) & np.isfinite(size))
