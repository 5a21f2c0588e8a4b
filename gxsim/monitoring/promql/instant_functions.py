"""PromQL functions of instant vectors and scalars. Source: prometheus/promql/functions.go.

Each takes the EvalContext followed by its arguments: Vectors, a str, or the values of a scalar with shape (times,).

The functions of classic histograms, whose buckets are series with ``le``, follow prometheus/promql/quantile.go.
"""

import math
import re
from collections.abc import Callable
from functools import partial
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, pattern_of, to_labels
from gxsim.monitoring.promql.arithmetic import mask_invalid_quantiles
from gxsim.monitoring.promql.grouping import DROP_NAME_MARKER, EvalContext, LabelGroups, drop_labels, scalar, take_rows
from gxsim.monitoring.promql.series import Bools, Floats, Ints, QueryError, Vectors
from gxsim.monitoring.promql.syntax import Expression, RangeSelector, VectorSelector
from gxsim.util.re2 import expanded

_SMALL_DELTA = 1e-12  # smallDeltaTolerance: a smaller relative difference between buckets is a rounding error.


def _truncate_date(seconds: Floats, unit: str) -> Any:
    """Truncate Unix timestamps in *seconds* to the UTC day (D), month (M) or year (Y)."""
    return seconds.astype(np.int64).astype("datetime64[s]").astype(f"datetime64[{unit}]")


def _ordinal(seconds: Floats, unit: str, period: str) -> Any:
    """Return the number of each timestamp's *unit* within its *period*, counting from 1."""
    return (_truncate_date(seconds, unit) - _truncate_date(seconds, period)).astype(np.int64) + 1


def _days_in_month(seconds: Floats) -> Any:
    month = _truncate_date(seconds, "M")
    return (month + np.timedelta64(1, "M")).astype("datetime64[D]") - month


DATE_FUNCTIONS: dict[str, Callable[[Floats], Any]] = {
    "minute": lambda seconds: np.trunc(seconds) // 60 % 60,
    "hour": lambda seconds: np.trunc(seconds) // 3600 % 24,
    "day_of_week": lambda seconds: (np.trunc(seconds) // 86_400 + 4) % 7,  # 1970 began on a Thursday
    "day_of_month": lambda seconds: _ordinal(seconds, "D", "M"),
    "day_of_year": lambda seconds: _ordinal(seconds, "D", "Y"),
    "days_in_month": _days_in_month,
    "month": lambda seconds: _ordinal(seconds, "M", "Y"),
    "year": lambda seconds: _truncate_date(seconds, "Y").astype(np.int64) + 1970,
}


def _round(values: Floats, nearest: Floats | float = 1.0) -> Floats:
    inverse = 1 / nearest
    return np.floor(values * inverse + 0.5) / inverse


_ELEMENTWISE_FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{name: getattr(np, name) for name in "abs ceil floor exp sqrt log2 log10 sin cos tan sinh cosh tanh".split()},
    **{f"a{name}": getattr(np, f"arc{name}") for name in "sin cos tan sinh cosh tanh".split()},
    **DATE_FUNCTIONS,
    "ln": np.log,
    "sgn": np.sign,
    "deg": lambda values: values * 180 / math.pi,
    "rad": lambda values: values * math.pi / 180,
    "round": _round,
    "clamp_min": np.maximum,
    "clamp_max": np.minimum,
}


def _apply_elementwise(
    function: Callable[..., Any], context: EvalContext, vectors: Vectors, *scalars: Floats
) -> Vectors:
    """Apply *function* to every sample value and drop the metric name."""
    values = function(vectors.values, *scalars).astype(float, copy=False)
    return context.without_name(vectors.labels, values, vectors.present)


def _clamp(context: EvalContext, vectors: Vectors, lower: Floats, upper: Floats) -> Vectors:
    values = np.maximum(lower, np.minimum(upper, vectors.values))
    return context.without_name(vectors.labels, values, vectors.present & ~(upper < lower))


def _scalar(context: EvalContext, vectors: Vectors) -> Vectors:
    """Evaluate ``scalar``: the value of the only series at each time, or NaN unless there is exactly one."""
    return scalar(np.where(vectors.present.sum(axis=0) == 1, vectors.values.sum(axis=0, where=vectors.present), np.nan))


def _sort(sign: int, context: EvalContext, vectors: Vectors) -> Vectors:
    """Sort rows by value, ascending if *sign* is 1 and descending if it is -1.

    Do nothing unless the query is ordered.
    """
    return take_rows(vectors, np.argsort(sign * vectors.values[:, 0], kind="stable")) if context.is_ordered else vectors


def _sort_by_label(sign: int, context: EvalContext, vectors: Vectors, *names: str) -> Vectors:
    """Sort rows by the labels *names* in natural order, ascending if *sign* is 1 and descending if it is -1."""
    return take_rows(vectors, np.array(order_by_labels(vectors.labels, list(names))[::sign], np.int64))


def _relabel(function: Callable[..., LabelGroups], context: EvalContext, vectors: Vectors, *arguments: str) -> Vectors:
    """Rewrite the labels of *vectors* with *function*, which is ``label_replace`` or ``label_join``."""
    return context.cached(function, vectors.labels, context.version, *arguments).merge(vectors.values, vectors.present)


class _BucketIndex(NamedTuple):
    """The *rows* of a vector that are buckets, sorted by their upper *bounds* and grouped by histogram."""

    rows: Ints
    bounds: Floats
    groups: LabelGroups


class Buckets(NamedTuple):
    """The buckets of several histograms at several times.

    The upper *bounds* and cumulative *counts* have shape (buckets, histograms, times). *size* is the number of buckets
    present, with shape (histograms, times). The last bucket is repeated to fill the first axis.
    """

    bounds: Floats
    counts: Floats
    size: Ints


def map_histograms(context: EvalContext, vectors: Vectors, function: Callable[[Buckets], Floats]) -> Vectors:
    """Apply *function* to each histogram in *vectors*.

    *function* returns values of shape (histograms, times). The result is NaN for a histogram that is empty or has no
    ``+Inf`` bucket.
    """
    all_rows, bounds, groups = context.cached(_index_buckets, vectors.labels)
    values = np.empty((len(groups.labels), vectors.values.shape[1]))
    for group_indices, members in groups.blocks:
        rows = all_rows[members]
        buckets = _coalesce_buckets(bounds[members], vectors.values[rows], vectors.present[rows])
        values[group_indices] = np.where(
            (buckets.bounds[-1] == np.inf) & (buckets.counts[-1] != 0), function(buckets), np.nan
        )
    return context.without_name(groups.labels, values, groups.any(vectors.present[all_rows]))


def _index_buckets(all_labels: list[Labels]) -> _BucketIndex:
    """Find the label sets with a valid ``le`` label, sort them by that bound, and group them by histogram."""
    bounds = np.array([_parse_bound(dict(labels).get("le", "")) for labels in all_labels])
    rows = np.argsort(bounds, kind="stable")[: np.count_nonzero(~np.isnan(bounds))]
    return _BucketIndex(
        rows, bounds[rows], LabelGroups.from_labels(drop_labels(all_labels[row], ("le",)) for row in rows.tolist())
    )


def _parse_bound(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        return math.nan


def _coalesce_buckets(bounds: Floats, counts: Floats, present: Bools) -> Buckets:
    """Collect the buckets that are *present*, adding up those with equal bounds, such as ``1`` and ``1.0``.

    *bounds* has shape (buckets, histograms). *counts* and *present* are modified in place.
    """
    for row in np.flatnonzero((bounds[1:] == bounds[:-1]).any(axis=1)):
        moves = (bounds[row] == bounds[row + 1])[:, None] & present[row]
        counts[row + 1] = np.where(moves, counts[row] + np.where(present[row + 1], counts[row + 1], 0), counts[row + 1])
        present[row + 1] |= moves
        present[row] &= ~moves
    size, bounds = present.sum(axis=0), np.broadcast_to(bounds[:, :, None], counts.shape)
    if ((size == 0) | (size == len(counts))).all():
        return Buckets(bounds, counts, size)
    positions = np.minimum(np.arange(len(counts))[:, None, None], size - 1)
    order = np.take_along_axis(np.argsort(~present, axis=0, kind="stable"), positions, 0)
    return Buckets(np.take_along_axis(bounds, order, 0), np.take_along_axis(counts, order, 0), size)


def _take_bucket(values: Floats, bucket: Ints) -> Floats:
    """Take one *bucket* per histogram and time from *values*. A negative index takes the first."""
    return np.take_along_axis(values, np.maximum(bucket, 0)[None], 0)[0]


def histogram_quantile(context: EvalContext, phi: Floats, vectors: Vectors) -> Vectors:
    """Evaluate ``histogram_quantile`` for *phi*, with shape (times,). Interpolate linearly within a bucket."""
    result = map_histograms(context, vectors, lambda buckets: _quantile(buckets, phi, context.version))
    return result._replace(values=mask_invalid_quantiles(phi, result.values))


def _quantile(buckets: Buckets, phi: Floats, version: int) -> Floats:
    """Interpolate the *phi* quantile of each histogram at each time, as Prometheus *version* does."""
    bounds, counts, size = buckets.bounds, buckets.counts.copy(), buckets.size
    tolerance = _SMALL_DELTA if version > 2 else 0
    for below, count in pairwise(counts):
        np.copyto(count, below, where=count - below < tolerance * (np.abs(count) + np.abs(below)))
    rank = phi * counts[-1]
    bucket = np.minimum((~(counts >= rank)).sum(axis=0), size - 1)
    upper, lower = _take_bucket(bounds, bucket), np.where(bucket > 0, _take_bucket(bounds, bucket - 1), 0)
    below = np.where(bucket > 0, _take_bucket(counts, bucket - 1), 0)
    inside = lower + (upper - lower) * ((rank - below) / (_take_bucket(counts, bucket) - below))
    cases = [(size < 2) | (counts[-1] == 0), bucket == size - 1, (bucket == 0) & (upper <= 0)]
    return np.select(cases, [np.nan, lower, upper], inside)


def histogram_fraction(context: EvalContext, lower: Floats, upper: Floats, vectors: Vectors) -> Vectors:
    """Evaluate ``histogram_fraction``, the fraction of observations between *lower* and *upper*.

    Both bounds have shape (times,).
    """

    def fraction(buckets: Buckets) -> Floats:
        share = np.where(lower >= upper, 0, (_rank(buckets, upper) - _rank(buckets, lower)) / buckets.counts[-1])
        return np.where(np.isnan(lower) | np.isnan(upper), np.nan, share)

    return map_histograms(context, vectors, fraction)


def _rank(buckets: Buckets, value: Floats) -> Floats:
    """Estimate the number of observations below *value*, with shape (histograms, times)."""
    bounds, counts, size = buckets
    bucket = np.minimum((bounds <= value).sum(axis=0), size - 1)
    upper, count = _take_bucket(bounds, bucket), _take_bucket(counts, bucket)
    lower = np.where(bucket > 0, _take_bucket(bounds, bucket - 1), np.where(upper > 0, 0, -np.inf))
    below = np.where(bucket > 0, _take_bucket(counts, bucket - 1), 0)
    inside = below + (count - below) * (value - lower) / (upper - lower)
    rank = np.select([value <= lower, (value == np.inf) | (lower == -np.inf)], [below, count], inside)
    return np.minimum(rank, counts[-1])


def check_label_name(name: str, version: int) -> None:
    """Raise QueryError if *name* is not a valid label name. Prometheus 3 allows any UTF-8."""
    if not re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*" if version == 2 else "[^\ufffd]+", name):
        raise QueryError(f'invalid label name "{name}"')


def with_label(labels: Labels, name: str, value: str) -> Labels:
    """Set the label *name* to *value*. Setting the metric name cancels its delayed removal."""
    return to_labels({**dict(labels), name: value, **({DROP_NAME_MARKER[0]: ""} if name == NAME else {})})


def label_replace(all_labels: list[Labels], version: int, *arguments: str) -> LabelGroups:
    """Apply ``label_replace`` with its four string *arguments* to each label set, and group equal results."""
    target, replacement, source, expression = arguments
    check_label_name(target, version)
    try:
        pattern = pattern_of(expression, dot_matches_newline=version > 2)
    except re.error as error:
        raise QueryError(f"invalid regular expression in label_replace(): {expression}: {error.msg}") from None
    matches = ((labels, pattern.fullmatch(dict(labels).get(source, ""))) for labels in all_labels)
    return LabelGroups.from_labels(
        with_label(labels, target, expanded(replacement, match)) if match else labels for labels, match in matches
    )


def label_join(all_labels: list[Labels], version: int, *arguments: str) -> LabelGroups:
    """Apply ``label_join`` with its string *arguments* to each label set, and group equal results."""
    target, separator, *sources = arguments
    for name in (target, *sources):
        check_label_name(name, version)
    return LabelGroups.from_labels(
        with_label(labels, target, separator.join(dict(labels).get(source, "") for source in sources))
        for labels in all_labels
    )


def absent_labels(argument: Expression) -> Labels:
    """Return the labels of ``absent(argument)``: those that its selector matches only once, with ``=``."""
    selector = argument.selector if isinstance(argument, RangeSelector) else argument
    labels: dict[str, str] = {}
    for name, operator, value in selector.matchers if isinstance(selector, VectorSelector) else ():
        if operator == "=":
            labels[name] = "" if name in labels else value
        elif name in labels:
            labels[name] = ""
    return to_labels({**labels, NAME: ""})


def order_by_labels(all_labels: list[Labels], names: list[str]) -> list[int]:
    """Return the row indices in the natural order of ``sort_by_label``, in which ``a2`` precedes ``a10``."""

    def natural(value: str) -> list[str | int]:
        return [int(part) if index % 2 else part for index, part in enumerate(re.split("([0-9]+)", value))]

    keys = [([natural(dict(labels).get(name, "")) for name in names], labels) for labels in all_labels]
    return sorted(range(len(keys)), key=keys.__getitem__)


def _histogram_quantiles(context: EvalContext, vectors: Vectors, name: str, *phis: Floats) -> Vectors:
    """Evaluate ``histogram_quantile`` for each of *phis* and write the quantile to the label *name*."""
    check_label_name(name, context.version)
    labels, values, present = [], [], []
    for phi in phis:
        result = histogram_quantile(context, phi, vectors)
        texts = np.array([repr(value).replace("nan", "NaN") for value in phi.tolist()])
        for text in dict.fromkeys(texts.tolist()):
            labels += [with_label(series_labels, name, text) for series_labels in result.labels]
            values.append(result.values)
            present.append(result.present & (texts == text))
    return LabelGroups.from_labels(labels).merge(np.vstack(values), np.vstack(present))


def _native_histogram_function(context: EvalContext, vectors: Vectors) -> Vectors:
    """Return an empty vector. These functions skip float samples, and selectors reject native histograms."""
    return take_rows(vectors, np.zeros(0, np.int64))


FLOAT_ONLY_FUNCTIONS = (*_ELEMENTWISE_FUNCTIONS, "clamp", "scalar")  # These drop native histograms.
INSTANT_FUNCTIONS: dict[str, Callable[..., Vectors]] = {
    **{name: partial(_apply_elementwise, function) for name, function in _ELEMENTWISE_FUNCTIONS.items()},
    **{f"histogram_{name}": _native_histogram_function for name in ("avg", "count", "sum", "stddev", "stdvar")},
    "clamp": _clamp,
    "scalar": _scalar,
    "vector": lambda context, values: scalar(values)._replace(is_scalar=False),
    "min_of": lambda context, left, right: scalar(np.minimum(left, right)),
    "max_of": lambda context, left, right: scalar(np.maximum(left, right)),
    "sort": partial(_sort, 1),
    "sort_desc": partial(_sort, -1),
    "sort_by_label": partial(_sort_by_label, 1),
    "sort_by_label_desc": partial(_sort_by_label, -1),
    "label_replace": partial(_relabel, label_replace),
    "label_join": partial(_relabel, label_join),
    "histogram_quantile": histogram_quantile,
    "histogram_quantiles": _histogram_quantiles,
    "histogram_fraction": histogram_fraction,
}
