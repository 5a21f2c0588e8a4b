"""Evaluate a PromQL expression for all series at many times at once."""

import math
from collections import defaultdict
from functools import cache
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.aggregations import aggregate
from gxsim.monitoring.promql.grouping import DROP_NAME_MARKER, METADATA, EvalContext, LabelGroups, drop_labels, scalar
from gxsim.monitoring.promql.instant_functions import (
    DATE_FUNCTIONS,
    FLOAT_ONLY_FUNCTIONS,
    INSTANT_FUNCTIONS,
    absent_labels,
)
from gxsim.monitoring.promql.operators import apply_binary
from gxsim.monitoring.promql.range_functions import range_functions
from gxsim.monitoring.promql.runs import RangeWindows, RunTable
from gxsim.monitoring.promql.series import Bools, Floats, Ints, NotSupported, QueryError, TimeSeries, Vectors
from gxsim.monitoring.promql.store import HistogramHandling, SelectedSeries, SelectorCache, SeriesStore
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Aggregation,
    Binary,
    Expression,
    FunctionCall,
    Number,
    RangeSelector,
    String,
    Subquery,
    Unary,
    VectorSelector,
    find_selectors,
    parse,
    walk,
)

_QUERY_FUNCTIONS = ("start", "end", "range", "step")
_OTHER_FUNCTIONS = ("time", "pi", "timestamp", "absent", "absent_over_time", *_QUERY_FUNCTIONS)
_SERIES_CREATING_FUNCTIONS = ("vector", "absent", "absent_over_time")
_RENAMED = {"holt_winters": "double_exponential_smoothing", "double_exponential_smoothing": "holt_winters"}
_MAX_SUBQUERY_STEPS = 50_000_000  # --query.max-samples, in prometheus/docs/command-line/prometheus.md
# As in prometheus/promql/engine.go and functions.go. Other operations reject native histograms.
_HISTOGRAM_HANDLING = {
    **dict.fromkeys(
        ("min", "max", "stddev", "stdvar", "quantile", "topk", "bottomk", *FLOAT_ONLY_FUNCTIONS), HistogramHandling.DROP
    ),
    **dict.fromkeys(
        ("count", "absent", "absent_over_time", "count_over_time", "present_over_time"), HistogramHandling.COUNT
    ),
}


class _Query(NamedTuple):
    """The times at which a node is evaluated, with the start, end and step of the enclosing query."""

    times_ms: Ints
    start_ms: int
    end_ms: int
    step_ms: int = 0
    is_ordered: bool = False

    def shifted_times_ms(self, node: VectorSelector | Subquery) -> Floats:
        """Return the evaluation times in milliseconds after applying the ``@`` and ``offset`` modifiers of *node*."""
        at_ms = {"start": self.start_ms, "end": self.end_ms}[node.at] if isinstance(node.at, str) else node.at
        times_ms = self.times_ms if at_ms is None else np.full(len(self.times_ms), at_ms)
        return times_ms.astype(float) - node.offset_ms


class PromQLEngine:
    """Evaluates PromQL on the series of *store* as Prometheus *version* (2 or 3) does.

    Everything that depends only on labels is cached, so evaluating an expression again costs only the arithmetic.
    *delays_name_removal* is the feature flag ``promql-delayed-name-removal``.
    """

    def __init__(
        self,
        store: SeriesStore,
        *,
        version: int = 3,
        lookback_ms: int = 300_000,
        subquery_step_ms: int = 60_000,
        delays_name_removal: bool = False,
    ):
        self.store, self.version = store, version
        self.lookback_ms, self.subquery_step_ms = lookback_ms, subquery_step_ms
        self._delays_name_removal = delays_name_removal
        self._selections = SelectorCache(store, version)
        self._range_functions = range_functions(version)
        self._node_caches: dict[Expression, dict[Any, Any]] = defaultdict(dict)

    def evaluate(self, expression: str | Expression, times_ms: ArrayLike) -> Vectors:
        """Run an instant query at each of the sorted *times_ms*. Raise QueryError if it fails at any of them.

        The result has the same rows at all times, present or not, except for ``count_values`` and
        ``histogram_quantiles``, which derive rows from values. The arrays may be shared and must not be modified.
        """
        node, times = self.validate(expression), np.asarray(times_ms, np.int64)
        if len(times) > 1 and any(map(_uses_query_bounds, walk(node))):
            return self._evaluate_separately(node, times)
        start_ms = int(times[0]) if len(times) else 0
        return self._evaluate_root(node, _Query(times, start_ms, start_ms))

    def query(self, expression: str | Expression, time_ms: int) -> list[tuple[Labels, float]]:
        """Run one instant query and return each sample's labels and value, in the order of ``sort`` or ``topk``."""
        result = self._evaluate_root(
            self.validate(expression), _Query(np.array([time_ms]), time_ms, time_ms, is_ordered=True)
        )
        return [(result.labels[row], float(result.values[row, 0])) for row in np.flatnonzero(result.present)]

    def query_range(self, expression: str | Expression, *, start_ms: int, end_ms: int, step_ms: int) -> Vectors:
        """Run a range query. ``start()`` and ``end()`` refer to the whole range."""
        times_ms = np.arange(start_ms, end_ms + 1, step_ms)
        return self._evaluate_root(self.validate(expression), _Query(times_ms, start_ms, end_ms, step_ms))

    def query_matrix(self, expression: RangeSelector | Subquery, time_ms: int) -> list[TimeSeries]:
        """Run an instant query for the range vector *expression* and return the raw samples of each series."""
        self.validate(expression)
        with np.errstate(all="ignore"):
            query = _Query(np.array([time_ms]), time_ms, time_ms)
            labels, windows = self._select_windows(expression, query, HistogramHandling.REJECT, min_samples=1)
            rows, runs = np.flatnonzero(windows.present), windows.runs
            return [
                TimeSeries.from_samples(_apply_name_removal(labels[rows[window]]), times_ms, values)
                for chunk, samples in windows.iter_samples(np.arange(len(rows)))
                for window, times_ms, values in zip(
                    chunk, runs.times_ms(samples).T, runs.values(samples).T, strict=True
                )
            ]

    def select_runs(self, selector: VectorSelector) -> RunTable:
        """Return the sample runs of the series that match *selector*."""
        return self._selections.select(selector.matchers).runs

    def is_always_empty(self, expression: Expression) -> bool:
        """Return True if *expression* is guaranteed to give neither a sample nor an error.

        This is detected only where none of its metrics has any series. False is inconclusive.
        """
        needed = _required_selectors(expression, self.version)
        return needed is not None and not any(self.store.candidates(selector.matchers) for selector in needed)

    def validate(self, expression: str | Expression) -> Expression:
        """Parse *expression* if needed and return its tree.

        Raise QueryError if it calls a function that this engine lacks.
        """
        tree = parse(expression) if isinstance(expression, str) else expression
        for name in (node.function for node in walk(tree) if isinstance(node, FunctionCall)):
            if name in INSTANT_FUNCTIONS or name in self._range_functions or name in _OTHER_FUNCTIONS:
                continue
            if name in _RENAMED:
                raise QueryError(f"Prometheus {self.version} has no function {name}; write {_RENAMED[name]}")
            raise NotSupported(f"gxsim does not evaluate the function {name}()")
        return tree

    def _evaluate_root(self, node: Expression, query: _Query) -> Vectors:
        """Evaluate the root *node* of a query and apply the delayed removal of metric names."""
        with np.errstate(all="ignore"):
            result = self._evaluate_node(node, query)
        if self._delays_name_removal and not result.is_scalar:
            return LabelGroups.from_labels(map(_apply_name_removal, result.labels)).merge(result.values, result.present)
        return result

    def _evaluate_separately(self, node: Expression, times_ms: Ints) -> Vectors:
        """Run a separate query per time and join the results, for expressions that use ``start()`` or ``end()``."""
        results, errors = [], {}
        for column in range(len(times_ms)):
            try:
                results.append(self.evaluate(node, times_ms[column : column + 1]))
            except QueryError as error:
                if error.fails is None:
                    raise
                errors[column] = str(error)
        if errors:
            raise QueryError(next(iter(errors.values())), np.isin(np.arange(len(times_ms)), list(errors)))
        groups = LabelGroups.from_labels(labels for result in results for labels in result.labels)
        cells = groups.group, np.repeat(np.arange(len(results)), [len(result.labels) for result in results])
        values = np.zeros((len(groups.labels), len(results)))
        present = np.zeros(values.shape, bool)
        values[cells] = np.concatenate([result.values[:, 0] for result in results])
        present[cells] = np.concatenate([result.present[:, 0] for result in results])
        return Vectors(groups.labels, values, present, results[0].is_scalar)

    def _context(self, node: Expression, query: _Query) -> EvalContext:
        return EvalContext(self.version, self._delays_name_removal, query.is_ordered, self._node_caches[node])

    def _evaluate_node(
        self, node: Expression, query: _Query, histograms: HistogramHandling = HistogramHandling.REJECT
    ) -> Vectors:
        """Evaluate *node* to an instant vector or a scalar. *histograms* applies only if *node* is a selector."""
        match node:
            case Number():
                return scalar(np.full(len(query.times_ms), float(node.value)))
            case VectorSelector():
                labels, runs = self._selections.select(node.matchers, histograms)
                return Vectors(
                    labels, *runs.latest(query.shifted_times_ms(node), self.lookback_ms + (self.version == 2))
                )
            case FunctionCall():
                return self._evaluate_call(node, query)
            case Aggregation():
                is_number = node.parameter is not None and not isinstance(node.parameter, String)
                parameter = self._evaluate_argument(node.parameter, query) if node.parameter and is_number else None
                operand = self._evaluate_node(node.expression, query, _histogram_handling(node))
                return aggregate(self._context(node, query), node, operand, parameter)
            case Binary():
                left, right = (
                    self._evaluate_node(side, query, _histogram_handling(node)) for side in (node.left, node.right)
                )
                return apply_binary(self._context(node, query), node, left, right)
            case Unary():
                labels, values, present, is_scalar = self._evaluate_node(node.expression, query)
                if is_scalar:
                    return scalar(-values[0])
                return self._context(node, query).without_name(labels, -values, present)
        kind = "a string" if isinstance(node, String) else "a range vector"
        raise QueryError(f"{node} is {kind}; write an expression that gives an instant vector or a scalar")

    def _evaluate_argument(
        self, node: Expression, query: _Query, histograms: HistogramHandling = HistogramHandling.REJECT
    ) -> Any:
        """Evaluate a function argument to a str, to Vectors, or to the values of a scalar with shape (times,)."""
        if isinstance(node, String):
            return node.value
        vectors = self._evaluate_node(node, query, histograms)
        return vectors.values[0] if vectors.is_scalar else vectors

    def _evaluate_call(self, node: FunctionCall, query: _Query) -> Vectors:
        """Evaluate a PromQL function call. Time functions, ``absent*`` and ``timestamp`` are handled here directly."""
        context, name, times_s = self._context(node, query), node.function, query.times_ms / 1000
        histograms = _histogram_handling(node)
        match name, node.arguments:
            case "time", ():
                return scalar(times_s)
            case "pi", ():
                return self._evaluate_node(Number(math.pi), query)
            case _, () if name in DATE_FUNCTIONS:
                return INSTANT_FUNCTIONS[name](context, scalar(times_s))
            case _, ():
                times_ms = query.start_ms, query.end_ms, query.end_ms - query.start_ms, query.step_ms
                return self._evaluate_node(Number(times_ms[_QUERY_FUNCTIONS.index(name)] / 1000), query)
            case "absent", (argument,):
                return _absent(argument, self._evaluate_node(argument, query, histograms).present)
            case "absent_over_time", (RangeSelector() | Subquery() as argument,):
                return _absent(argument, self._select_windows(argument, query, histograms, min_samples=1)[1].present)
            case "timestamp", (argument,):
                labels, _, present, _ = self._evaluate_node(argument, query)
                if isinstance(argument, VectorSelector):
                    runs = self._selections.select(argument.matchers).runs
                    times_s = runs.times_ms(runs.sample_at(query.shifted_times_ms(argument))) / 1000
                return context.without_name(labels, np.broadcast_to(times_s, present.shape), present)
        if name in self._range_functions:
            return self._evaluate_range_function(node, query)
        return INSTANT_FUNCTIONS[name](
            context, *(self._evaluate_argument(operand, query, histograms) for operand in node.arguments)
        )

    def _evaluate_range_function(self, node: FunctionCall, query: _Query) -> Vectors:
        """Evaluate a call of a function that takes a range vector."""
        function = self._range_functions[node.function]
        (source,) = (argument for argument in node.arguments if isinstance(argument, RangeSelector | Subquery))
        scalars = [self._evaluate_argument(argument, query) for argument in node.arguments if argument is not source]
        if node.function == "predict_linear":
            scalars.append(query.times_ms)
        labels, windows = self._select_windows(
            source, query, _histogram_handling(node), min_samples=function.min_samples
        )
        values = np.zeros(windows.present.shape)
        values[windows.present] = function.values(windows, *scalars)
        if function.keeps_name:
            return Vectors(labels, values, windows.present)
        return self._context(node, query).without_name(labels, values, windows.present)

    def _select_windows(
        self, node: RangeSelector | Subquery, query: _Query, histograms: HistogramHandling, *, min_samples: int
    ) -> tuple[list[Labels], RangeWindows]:
        """Return the labels of the range vector *node*, and its windows with at least *min_samples* samples."""
        if isinstance(node, RangeSelector):
            ends_ms = query.shifted_times_ms(node.selector)
            labels, runs = self._selections.select(node.selector.matchers, histograms)
        else:
            ends_ms = query.shifted_times_ms(node)
            labels, runs = self._evaluate_subquery(node, query, histograms)
        is_left_open = self.version > 2
        windows = RangeWindows.from_runs(
            runs.without_stale, ends_ms, node.range_ms, is_left_open=is_left_open, min_samples=min_samples
        )
        return labels, windows

    def _evaluate_subquery(self, node: Subquery, query: _Query, histograms: HistogramHandling) -> SelectedSeries:
        """Evaluate the inner expression at every multiple of the step that falls into the range of some query time."""
        step_ms, ends_ms = node.step_ms or self.subquery_step_ms, query.shifted_times_ms(node).astype(np.int64)
        firsts, stops = (ends_ms - node.range_ms - (self.version == 2)) // step_ms + 1, ends_ms // step_ms + 1
        # Skip steps that the previous range covers.
        counts = stops - np.maximum(firsts, np.concatenate([firsts[:1], stops[:-1]]))
        if (fails := stops - firsts > _MAX_SUBQUERY_STEPS).any():
            raise QueryError("query processing would load too many samples into memory in query execution", fails)
        steps = np.arange(counts.sum()) + np.repeat(stops - np.cumsum(counts), counts)
        try:
            inner = query._replace(times_ms=steps * step_ms, is_ordered=False)
            result = self._evaluate_node(node.expression, inner, histograms)
        except QueryError as error:
            if error.fails is not None:
                failing = steps[error.fails]
                error.fails = np.searchsorted(failing, firsts) < np.searchsorted(failing, stops)
            raise
        return SelectedSeries(
            result.labels, RunTable.from_grid(steps * step_ms, step_ms, result.values, result.present)
        )


@cache
def _required_selectors(node: Expression, version: int) -> list[VectorSelector] | None:
    """Return the selectors of *node* if it is empty and error-free whenever they match nothing, or None otherwise."""
    calls = (child for child in walk(node) if isinstance(child, FunctionCall))
    if any(call.function in _SERIES_CREATING_FUNCTIONS or not call.arguments for call in calls):
        return None
    try:
        return None if PromQLEngine(SeriesStore(), version=version).evaluate(node, [0]).labels else find_selectors(node)
    except QueryError:
        return None


def _uses_query_bounds(node: Expression) -> bool:
    """Return True if *node* depends on the start or end of the query."""
    if isinstance(node, VectorSelector | Subquery):
        return isinstance(node.at, str)
    return isinstance(node, FunctionCall) and node.function in ("start", "end")


def _histogram_handling(node: Aggregation | Binary | FunctionCall) -> HistogramHandling:
    """Return how *node* treats native histograms in its operands."""
    if isinstance(node, Binary):
        has_number = isinstance(node.left, Number) or isinstance(node.right, Number)
        return HistogramHandling.DROP if has_number and node.operator in COMPARISONS else HistogramHandling.REJECT
    return _HISTOGRAM_HANDLING.get(
        node.function if isinstance(node, FunctionCall) else node.operator, HistogramHandling.REJECT
    )


def _absent(argument: Expression, present: Bools) -> Vectors:
    """Build the result of ``absent(argument)`` from the (series, times) presence mask of its argument."""
    return Vectors([absent_labels(argument)], np.ones((1, present.shape[1])), np.atleast_2d(~present.any(axis=0)))


def _apply_name_removal(labels: Labels) -> Labels:
    """Drop the metric name from *labels* if they are marked for delayed name removal."""
    return drop_labels(labels, (*METADATA, DROP_NAME_MARKER[0])) if DROP_NAME_MARKER in labels else labels
