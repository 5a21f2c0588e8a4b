"""PromQL aggregation operators. Source: ``aggregation`` and ``aggregationK`` in prometheus/promql/engine.go.

The reductions take values and a presence mask of shape (group size, groups, times), and reduce the first axis.
"""

from collections.abc import Callable
from functools import partial

import numpy as np
import xxhash

from gxsim.model.prometheus.labels import NAME, Labels, to_labels
from gxsim.monitoring.promql.arithmetic import OVERFLOW_SCALE, compensate, quantile, rounding_error
from gxsim.monitoring.promql.grouping import (
    DROP_NAME_MARKER,
    EvalContext,
    LabelGroups,
    drop_name,
    signatures,
    take_rows,
)
from gxsim.monitoring.promql.instant_functions import check_label_name
from gxsim.monitoring.promql.series import Bools, Floats, QueryError, Vectors
from gxsim.monitoring.promql.syntax import Aggregation, String

_MIN_WIDTH_FOR_LOOP = 256  # From this row width on, a loop over rows is faster than np.cumsum.


def _sum(values: Floats, present: Bools, *, is_compensated: bool = True) -> Floats:
    """Add the rows in order, so that rounding does not depend on the number of evaluation times.

    Prometheus 3 uses compensated (Kahan) summation.
    """
    values = np.where(present, values, 0)
    if values[0].size < _MIN_WIDTH_FOR_LOOP:
        totals = np.cumsum(values, axis=0)
        if not is_compensated or len(values) < 3:
            return totals[-1]
        return compensate(totals[-1], np.cumsum(rounding_error(totals[:-1], values[1:], totals[1:]), axis=0)[-1])
    if not is_compensated or len(values) < 3:
        return values.sum(axis=0)
    total, error = values[0], np.zeros(values[0].shape)
    for row in values[1:]:
        before, total = total, total + row
        error += rounding_error(before, row, total)
    return compensate(total, error)


def _mean(values: Floats, present: Bools) -> Floats:
    """Average the *present* values of each group. A sum that overflows is repeated with scaled values."""
    count = present.sum(axis=0)
    mean = _sum(values, present) / count
    overflows = ~np.isfinite(mean) & (count > 0)
    if overflows.any():
        return np.where(overflows, _sum(values * OVERFLOW_SCALE, present) / count / OVERFLOW_SCALE, mean)
    return mean


def _variance(values: Floats, present: Bools) -> Floats:
    deviations = values - _REDUCTIONS["min"](values, present)  # Exactly 0 for equal values.
    return _mean((deviations - _mean(deviations, present)) ** 2, present)


def _quantile(values: Floats, present: Bools, *, share: Floats) -> Floats:
    return quantile(share, np.where(present, values, np.inf), present.sum(axis=0, dtype=float))


_REDUCTIONS: dict[str, Callable[..., Floats]] = {
    "sum": _sum,
    "avg": _mean,
    "min": lambda values, present: np.fmin.reduce(np.where(present, values, np.nan)),
    "max": lambda values, present: np.fmax.reduce(np.where(present, values, np.nan)),
    "count": lambda values, present: present.sum(axis=0),
    "group": lambda values, present: np.ones(values.shape[1:]),
    "stdvar": _variance,
    "stddev": lambda values, present: np.sqrt(_variance(values, present)),
    "quantile": _quantile,
}


def aggregate(context: EvalContext, node: Aggregation, vectors: Vectors, parameter: Floats | None) -> Vectors:
    """Evaluate the aggregation *node* over *vectors*. *parameter* is its scalar argument, with shape (times,)."""
    if isinstance(node.parameter, String):
        return _count_values(context, node, vectors, node.parameter.value)
    groups = context.cached(_group_by_labels, vectors.labels, node.labels, node.is_without)
    if parameter is not None and node.operator != "quantile":
        return _limit_series(context, node.operator, vectors, groups, parameter)
    reduce = _REDUCTIONS[node.operator]
    if parameter is not None:
        reduce = partial(reduce, share=parameter)
    elif node.operator == "sum":
        reduce = partial(reduce, is_compensated=context.version > 2)
    values = np.empty((len(groups.labels), vectors.values.shape[1]))
    for group_indices, rows in groups.blocks:
        values[group_indices] = reduce(vectors.values[rows], vectors.present[rows])
    labels = groups.labels
    if context.delays_name_removal and NAME in node.labels:
        is_marked = np.array([DROP_NAME_MARKER in series_labels for series_labels in vectors.labels], bool)[:, None]
        loses_name = np.asarray(groups.any(vectors.present & is_marked).any(axis=1))
        labels = [
            drop_name(series_labels, True) if loses else series_labels
            for series_labels, loses in zip(labels, loses_name, strict=True)
        ]
    return Vectors(labels, values, groups.any(vectors.present))


def _group_by_labels(labels: list[Labels], names: tuple[str, ...], is_without: bool) -> LabelGroups:
    return LabelGroups.from_labels(signatures(labels, names, not is_without))


def _limit_series(context: EvalContext, operator: str, vectors: Vectors, groups: LabelGroups, limit: Floats) -> Vectors:
    """Keep the series in each of *groups* that ``topk``, ``bottomk``, ``limitk`` or ``limit_ratio`` selects.

    *limit* is the operator's k or ratio, with shape (times,). The first series wins a tie.
    """
    if (fails := np.isnan(limit)).any():
        raise QueryError(f"the parameter of {operator} is NaN", fails)
    if operator == "limit_ratio":
        offset = context.cached(_sample_offsets, vectors.labels)[:, None]
        return vectors._replace(present=vectors.present & np.where(limit >= 0, offset < limit, offset >= 1 + limit))
    if (fails := limit >= 2.0**63).any():
        raise QueryError(f"the parameter of {operator} overflows int64", fails)
    if operator == "limitk":
        keys = np.zeros(vectors.values.shape)
    else:
        keys = {"topk": -1, "bottomk": 1}[operator] * vectors.values
    keep = vectors.present & (limit >= 1)
    for _, rows in groups.blocks:
        present = vectors.present[rows]
        if (present.sum(axis=0) > limit).any():
            rank = np.lexsort((keys[rows], ~present), axis=0).argsort(axis=0)
            keep[rows] &= rank + 1 <= limit
    result = vectors._replace(present=keep)
    return take_rows(result, np.lexsort((keys[:, 0], groups.group))) if context.is_ordered else result


def label_hash(labels: Labels) -> int:
    """Hash *labels* as Prometheus does: XXH64 over each name and value, prefixed with its length.

    Source: ``Labels.Hash`` in prometheus/model/labels/labels_stringlabels.go.
    """
    parts = [text.encode() for label in labels for text in label]
    sizes = [bytes([len(part)]) if len(part) < 255 else b"\xff" + len(part).to_bytes(3, "little") for part in parts]
    return xxhash.xxh64_intdigest(b"".join(size + part for size, part in zip(sizes, parts, strict=True)))


def _sample_offsets(all_labels: list[Labels]) -> Floats:
    """Map each label set to the number in [0, 1) that ``limit_ratio`` compares with its ratio."""
    return np.array([label_hash(labels) / 2**64 for labels in all_labels])


def _count_values(context: EvalContext, node: Aggregation, vectors: Vectors, name: str) -> Vectors:
    """Evaluate ``count_values``, which writes each distinct value to the label *name*."""
    check_label_name(name, context.version)
    groups = context.cached(_group_by_labels, vectors.labels, node.labels, node.is_without)
    rows, times = np.nonzero(vectors.present)
    values, value_of_cell = np.unique(vectors.values[rows, times], return_inverse=True)
    pairs, pair_of_cell = np.unique(groups.group[rows] * len(values) + value_of_cell, return_inverse=True)
    texts = [_format_value(value) for value in values]
    is_kept = not (node.is_without and name in (*node.labels, NAME))
    counted = LabelGroups.from_labels(
        to_labels({**dict(groups.labels[pair // len(values)]), name: texts[pair % len(values)] if is_kept else ""})
        for pair in pairs.tolist()
    )
    counts = np.zeros((len(counted.labels), vectors.values.shape[1]))
    np.add.at(counts, (counted.group[pair_of_cell], times), 1)
    return Vectors(counted.labels, counts, counts > 0)


def _format_value(value: float) -> str:
    """Format *value* like Go's ``strconv.FormatFloat(value, 'f', -1, 64)``."""
    text = np.format_float_positional(value, trim="-")
    return {"inf": "+Inf", "-inf": "-Inf", "nan": "NaN"}.get(text, text)
