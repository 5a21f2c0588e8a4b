"""Evaluate a PromQL expression for all series at many times at once."""

import math
from collections import defaultdict
from functools import cache
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.aggregations import aggregated
from gxsim.monitoring.promql.grouping import METADATA, NAME_GOES, Context, Groups, scalar, without
from gxsim.monitoring.promql.instant_functions import DATE_FUNCTIONS, INSTANT_FUNCTIONS, OF_FLOATS
from gxsim.monitoring.promql.label_functions import absent_labels
from gxsim.monitoring.promql.operators import combined
from gxsim.monitoring.promql.range_functions import range_functions
from gxsim.monitoring.promql.runs import Runs, Windows
from gxsim.monitoring.promql.selection import Histograms, Selection, Selections
from gxsim.monitoring.promql.series import Bools, Floats, Ints, NotSupported, QueryError, Series, Vectors
from gxsim.monitoring.promql.store import Store
from gxsim.monitoring.promql.syntax import (
    COMPARISONS,
    Aggregation,
    Binary,
    Call,
    Expression,
    Number,
    Range,
    Selector,
    String,
    Subquery,
    Unary,
    parse,
    selectors,
    walk,
)

_QUERY_FUNCTIONS = ("start", "end", "range", "step")
_OTHER_FUNCTIONS = ("time", "pi", "timestamp", "absent", "absent_over_time", *_QUERY_FUNCTIONS)
_MAKING_SERIES = ("vector", "absent", "absent_over_time")
_RENAMED = {"holt_winters": "double_exponential_smoothing", "double_exponential_smoothing": "holt_winters"}
_MOST_SUBQUERY_STEPS = 50_000_000  # --query.max-samples, in prometheus/docs/command-line/prometheus.md
_HISTOGRAMS = {  # As in prometheus/promql/engine.go and functions.go. Other operations reject native histograms.
    **dict.fromkeys(("min", "max", "stddev", "stdvar", "quantile", "topk", "bottomk", *OF_FLOATS), Histograms.DROP),
    **dict.fromkeys(("count", "absent", "absent_over_time", "count_over_time", "present_over_time"), Histograms.COUNT),
}


class _Query(NamedTuple):
    """The times at which a node is evaluated, with the start, end and step of the enclosing query."""

    times_ms: Ints
    start_ms: int
    end_ms: int
    step_ms: int = 0
    is_ordered: bool = False

    def shifted(self, node: Selector | Subquery) -> Floats:
        """Return the evaluation times in milliseconds after applying the ``@`` and ``offset`` modifiers of *node*."""
        at_ms = {"start": self.start_ms, "end": self.end_ms}[node.at] if isinstance(node.at, str) else node.at
        times_ms = self.times_ms if at_ms is None else np.full(len(self.times_ms), at_ms)
        return times_ms.astype(float) - node.offset_ms


class Engine:
    """Evaluates PromQL on the series of *store* as Prometheus *version* (2 or 3) does.

    Everything that depends only on labels is cached, so evaluating an expression again costs only the arithmetic.
    *delays_name_removal* is the feature flag ``promql-delayed-name-removal``.
    """

    def __init__(
        self,
        store: Store,
        *,
        version: int = 3,
        lookback_ms: int = 300_000,
        subquery_step_ms: int = 60_000,
        delays_name_removal: bool = False,
    ):
        self.store, self.version = store, version
        self.lookback_ms, self.subquery_step_ms = lookback_ms, subquery_step_ms
        self._delays_name_removal = delays_name_removal
        self._selections = Selections(store, version)
        self._range_functions = range_functions(version)
        self._memories: dict[Expression, dict[Any, Any]] = defaultdict(dict)

    def evaluate(self, expression: str | Expression, times_ms: ArrayLike) -> Vectors:
        """Run an instant query at each of the sorted *times_ms*. Raise QueryError if it fails at any of them.

        The result has the same rows at all times, present or not, except for ``count_values`` and
        ``histogram_quantiles``, which derive rows from values. The arrays may be shared and must not be modified.
        """
        node, times = self.checked(expression), np.asarray(times_ms, np.int64)
        if len(times) > 1 and any(map(_reads_query, walk(node))):
            return self._one_by_one(node, times)
        start_ms = int(times[0]) if len(times) else 0
        return self._result(node, _Query(times, start_ms, start_ms))

    def query(self, expression: str | Expression, time_ms: int) -> list[tuple[Labels, float]]:
        """Run one instant query and return each sample's labels and value, in the order of ``sort`` or ``topk``."""
        result = self._result(self.checked(expression), _Query(np.array([time_ms]), time_ms, time_ms, is_ordered=True))
        return [(result.labels[row], float(result.values[row, 0])) for row in np.flatnonzero(result.present)]

    def query_range(self, expression: str | Expression, *, start_ms: int, end_ms: int, step_ms: int) -> Vectors:
        """Run a range query. ``start()`` and ``end()`` refer to the whole range."""
        times_ms = np.arange(start_ms, end_ms + 1, step_ms)
        return self._result(self.checked(expression), _Query(times_ms, start_ms, end_ms, step_ms))

    def samples(self, expression: Range | Subquery, time_ms: int) -> list[Series]:
        """Run an instant query for the range vector *expression* and return the raw samples of each series."""
        self.checked(expression)
        with np.errstate(all="ignore"):
            query = _Query(np.array([time_ms]), time_ms, time_ms)
            labels, windows = self._windows(expression, query, Histograms.REFUSE, min_samples=1)
            rows, runs = np.flatnonzero(windows.present), windows.runs
            return [
                Series.of_samples(_final(labels[rows[window]]), times_ms, values)
                for chunk, samples in windows.expanded(np.arange(len(rows)))
                for window, times_ms, values in zip(
                    chunk, runs.times_ms(samples).T, runs.values(samples).T, strict=True
                )
            ]

    def runs_of(self, selector: Selector) -> Runs:
        """Return the sample runs of the series that match *selector*."""
        return self._selections.of(selector.matchers).runs

    def gives_nothing(self, expression: Expression) -> bool:
        """Return True if *expression* is guaranteed to give neither a sample nor an error because its metrics have no
        series.
        """
        needed = _needed_selectors(expression, self.version)
        return needed is not None and not any(self.store.candidates(selector.matchers) for selector in needed)

    def checked(self, expression: str | Expression) -> Expression:
        """Parse *expression* if needed and return its tree.

        Raise QueryError if it calls a function that this engine lacks.
        """
        tree = parse(expression) if isinstance(expression, str) else expression
        for name in (node.function for node in walk(tree) if isinstance(node, Call)):
            if name in INSTANT_FUNCTIONS or name in self._range_functions or name in _OTHER_FUNCTIONS:
                continue
            if name in _RENAMED:
                raise QueryError(f"Prometheus {self.version} has no function {name}; write {_RENAMED[name]}")
            raise NotSupported(f"gxsim does not evaluate the function {name}()")
        return tree

    def _result(self, node: Expression, query: _Query) -> Vectors:
        """Evaluate the root *node* of a query and apply the delayed removal of metric names."""
        with np.errstate(all="ignore"):
            result = self._vectors(node, query)
        if self._delays_name_removal and not result.is_scalar:
            return Groups.of(map(_final, result.labels)).merged(result.values, result.present)
        return result

    def _one_by_one(self, node: Expression, times_ms: Ints) -> Vectors:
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
        groups = Groups.of(labels for result in results for labels in result.labels)
        cells = groups.group, np.repeat(np.arange(len(results)), [len(result.labels) for result in results])
        values = np.zeros((len(groups.labels), len(results)))
        present = np.zeros(values.shape, bool)
        values[cells] = np.concatenate([result.values[:, 0] for result in results])
        present[cells] = np.concatenate([result.present[:, 0] for result in results])
        return Vectors(groups.labels, values, present, results[0].is_scalar)

    def _context(self, node: Expression, query: _Query) -> Context:
        return Context(self.version, self._delays_name_removal, query.is_ordered, self._memories[node])

    def _vectors(self, node: Expression, query: _Query, histograms: Histograms = Histograms.REFUSE) -> Vectors:
        """Evaluate *node* to an instant vector or a scalar. *histograms* applies only if *node* is a selector."""
        match node:
            case Number():
                return scalar(np.full(len(query.times_ms), float(node.value)))
            case Selector():
                labels, runs = self._selections.of(node.matchers, histograms)
                return Vectors(labels, *runs.latest(query.shifted(node), self.lookback_ms + (self.version == 2)))
            case Call():
                return self._call(node, query)
            case Aggregation():
                is_number = node.parameter is not None and not isinstance(node.parameter, String)
                parameter = self._argument(node.parameter, query) if node.parameter and is_number else None
                operand = self._vectors(node.expression, query, _histograms(node))
                return aggregated(self._context(node, query), node, operand, parameter)
            case Binary():
                left, right = (self._vectors(side, query, _histograms(node)) for side in (node.left, node.right))
                return combined(self._context(node, query), node, left, right)
            case Unary():
                labels, values, present, is_scalar = self._vectors(node.expression, query)
                if is_scalar:
                    return scalar(-values[0])
                return self._context(node, query).without_name(labels, -values, present)
        kind = "a string" if isinstance(node, String) else "a range vector"
        raise QueryError(f"{node} is {kind}; write an expression that gives an instant vector or a scalar")

    def _argument(self, node: Expression, query: _Query, histograms: Histograms = Histograms.REFUSE) -> Any:
        """Evaluate a function argument to a str, to Vectors, or to the values of a scalar with shape (times,)."""
        if isinstance(node, String):
            return node.value
        vectors = self._vectors(node, query, histograms)
        return vectors.values[0] if vectors.is_scalar else vectors

    def _call(self, node: Call, query: _Query) -> Vectors:
        context, name, times_s = self._context(node, query), node.function, query.times_ms / 1000
        histograms = _histograms(node)
        match name, node.arguments:
            case "time", ():
                return scalar(times_s)
            case "pi", ():
                return self._vectors(Number(math.pi), query)
            case _, () if name in DATE_FUNCTIONS:
                return INSTANT_FUNCTIONS[name](context, scalar(times_s))
            case _, ():
                times_ms = query.start_ms, query.end_ms, query.end_ms - query.start_ms, query.step_ms
                return self._vectors(Number(times_ms[_QUERY_FUNCTIONS.index(name)] / 1000), query)
            case "absent", (argument,):
                return _absent(argument, self._vectors(argument, query, histograms).present)
            case "absent_over_time", (Range() | Subquery() as argument,):
                return _absent(argument, self._windows(argument, query, histograms, min_samples=1)[1].present)
            case "timestamp", (argument,):
                labels, _, present, _ = self._vectors(argument, query)
                if isinstance(argument, Selector):
                    runs = self._selections.of(argument.matchers).runs
                    times_s = runs.times_ms(runs.sample_at(query.shifted(argument))) / 1000
                return context.without_name(labels, np.broadcast_to(times_s, present.shape), present)
        if name in self._range_functions:
            return self._over_time(node, query)
        return INSTANT_FUNCTIONS[name](
            context, *(self._argument(operand, query, histograms) for operand in node.arguments)
        )

    def _over_time(self, node: Call, query: _Query) -> Vectors:
        """Evaluate a call of a function that takes a range vector."""
        function = self._range_functions[node.function]
        (source,) = (argument for argument in node.arguments if isinstance(argument, Range | Subquery))
        scalars = [self._argument(argument, query) for argument in node.arguments if argument is not source]
        if node.function == "predict_linear":
            scalars.append(query.times_ms)
        labels, windows = self._windows(source, query, _histograms(node), min_samples=function.fewest)
        values = np.zeros(windows.present.shape)
        values[windows.present] = function.values(windows, *scalars)
        if function.keeps_name:
            return Vectors(labels, values, windows.present)
        return self._context(node, query).without_name(labels, values, windows.present)

    def _windows(
        self, node: Range | Subquery, query: _Query, histograms: Histograms, *, min_samples: int
    ) -> tuple[list[Labels], Windows]:
        """Return the labels of the range vector *node*, and its windows with at least *min_samples* samples."""
        if isinstance(node, Range):
            ends_ms = query.shifted(node.selector)
            labels, runs = self._selections.of(node.selector.matchers, histograms)
        else:
            ends_ms = query.shifted(node)
            labels, runs = self._subquery(node, query, histograms)
        is_left_open = self.version > 2
        windows = Windows.of(runs.without_stale, ends_ms, node.range_ms, is_left_open=is_left_open, fewest=min_samples)
        return labels, windows

    def _subquery(self, node: Subquery, query: _Query, histograms: Histograms) -> Selection:
        """Evaluate the inner expression at every multiple of the step that falls into the range of some query time."""
        step_ms, ends_ms = node.step_ms or self.subquery_step_ms, query.shifted(node).astype(np.int64)
        firsts, stops = (ends_ms - node.range_ms - (self.version == 2)) // step_ms + 1, ends_ms // step_ms + 1
        # Skip steps that the previous range covers.
        counts = stops - np.maximum(firsts, np.concatenate([firsts[:1], stops[:-1]]))
        if (fails := stops - firsts > _MOST_SUBQUERY_STEPS).any():
            raise QueryError("query processing would load too many samples into memory in query execution", fails)
        steps = np.arange(counts.sum()) + np.repeat(stops - np.cumsum(counts), counts)
        try:
            inner = query._replace(times_ms=steps * step_ms, is_ordered=False)
            result = self._vectors(node.expression, inner, histograms)
        except QueryError as error:
            if error.fails is not None:
                failing = steps[error.fails]
                error.fails = np.searchsorted(failing, firsts) < np.searchsorted(failing, stops)
            raise
        return Selection(result.labels, Runs.of_grid(steps * step_ms, step_ms, result.values, result.present))


@cache
def _needed_selectors(node: Expression, version: int) -> list[Selector] | None:
    """Return the selectors of *node* if it is empty and error-free whenever they match nothing, or None otherwise."""
    calls = (child for child in walk(node) if isinstance(child, Call))
    if any(call.function in _MAKING_SERIES or not call.arguments for call in calls):
        return None
    try:
        return None if Engine(Store(), version=version).evaluate(node, [0]).labels else selectors(node)
    except QueryError:
        return None


def _reads_query(node: Expression) -> bool:
    """Return True if *node* depends on the start or end of the query."""
    if isinstance(node, Selector | Subquery):
        return isinstance(node.at, str)
    return isinstance(node, Call) and node.function in ("start", "end")


def _histograms(node: Aggregation | Binary | Call) -> Histograms:
    """Return how *node* treats native histograms in its operands."""
    if isinstance(node, Binary):
        has_number = isinstance(node.left, Number) or isinstance(node.right, Number)
        return Histograms.DROP if has_number and node.operator in COMPARISONS else Histograms.REFUSE
    return _HISTOGRAMS.get(node.function if isinstance(node, Call) else node.operator, Histograms.REFUSE)


def _absent(argument: Expression, present: Bools) -> Vectors:
    """Build the result of ``absent(argument)`` from the (series, times) presence mask of its argument."""
    return Vectors([absent_labels(argument)], np.ones((1, present.shape[1])), np.atleast_2d(~present.any(axis=0)))


def _final(labels: Labels) -> Labels:
    """Drop the metric name from *labels* if they are marked for delayed name removal."""
    return without(labels, (*METADATA, NAME_GOES[0])) if NAME_GOES in labels else labels
