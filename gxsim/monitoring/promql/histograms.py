"""Functions of classic histograms, whose buckets are series with ``le``. Source: prometheus/promql/quantile.go."""

import math
from collections.abc import Callable
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.arithmetic import mask_invalid_quantiles
from gxsim.monitoring.promql.grouping import EvalContext, LabelGroups, drop_labels
from gxsim.monitoring.promql.series import Bools, Floats, Ints, Vectors

_SMALL_DELTA = 1e-12  # smallDeltaTolerance: a smaller relative difference between buckets is a rounding error.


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
