"""PromQL binary operators and vector matching. Source: ``VectorBinop`` in prometheus/promql/engine.go."""

from collections import defaultdict
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.promql.grouping import (
    DROP_NAME_MARKER,
    METADATA,
    EvalContext,
    LabelGroups,
    drop_labels,
    drop_name,
    keep_labels,
    scalar,
    signatures,
)
from gxsim.monitoring.promql.series import Bools, Floats, Ints, Vectors
from gxsim.monitoring.promql.syntax import COMPARISONS, SET_OPERATORS, Binary

_MULTIPLE_MATCHES = "multiple matches for labels {}: "
_NOT_UNIQUE = _MULTIPLE_MATCHES + "grouping labels must ensure unique matches"
OPERATORS: dict[str, Callable[[Floats, Floats], Any]] = {
    "+": np.add,
    "-": np.subtract,
    "*": np.multiply,
    "/": np.divide,
    "%": np.fmod,
    "^": np.power,
    "atan2": np.arctan2,
    "==": np.equal,
    "!=": np.not_equal,
    "<": np.less,
    "<=": np.less_equal,
    ">": np.greater,
    ">=": np.greater_equal,
}


def apply_binary(context: EvalContext, node: Binary, left: Vectors, right: Vectors) -> Vectors:
    """Apply the binary operator of *node* to *left* and *right*."""
    if node.operator in SET_OPERATORS:
        return _set_operation(context, node, left, right)
    if not left.is_scalar and not right.is_scalar:
        return _apply_to_vectors(context, node, left, right)
    result = OPERATORS[node.operator](left.values, right.values)
    if left.is_scalar and right.is_scalar:
        return scalar(result[0].astype(float))
    vectors = right if left.is_scalar else left
    if _is_filter(node):
        return vectors._replace(present=vectors.present & result)
    return context.without_name(vectors.labels, result.astype(float, copy=False), vectors.present)


def _is_filter(node: Binary) -> bool:
    """Return True if *node* is a comparison without ``bool``, which filters series."""
    return node.operator in COMPARISONS and not node.is_bool


def _set_operation(context: EvalContext, node: Binary, left: Vectors, right: Vectors) -> Vectors:
    """Evaluate ``and``, ``or`` or ``unless``."""
    tested, other = (right, left) if node.operator == "or" else (left, right)
    groups, partner = context.cached(_find_partners, node, tested.labels, other.labels)
    has_partner = np.vstack([groups.any(other.present), np.zeros(other.present.shape[1], bool)])[partner]
    present = tested.present & (has_partner if node.operator == "and" else ~has_partner)
    if node.operator != "or":
        return left._replace(present=present)
    union = context.cached(_union, left.labels, right.labels)
    return union.merge(np.vstack([left.values, right.values]), np.vstack([left.present, present]))


def _find_partners(node: Binary, tested: list[Labels], other: list[Labels]) -> tuple[LabelGroups, Ints]:
    """Return the match groups of *other*, and the index of the matching group for each row of *tested* (-1 if none)."""
    groups = LabelGroups.from_labels(signatures(other, node.labels, node.is_on))
    indices = {labels: index for index, labels in enumerate(groups.labels)}
    return groups, np.array([indices.get(key, -1) for key in signatures(tested, node.labels, node.is_on)], np.int64)


def _union(left: list[Labels], right: list[Labels]) -> LabelGroups:
    return LabelGroups.from_labels([*left, *right])


class _VectorMatching(NamedTuple):
    """The pairs of rows that match if both are present at the same time.

    *partners* groups the rows of the "one" side that contribute the same labels to the result. Each pair consists of an
    entry of *rows*, a row of the "many" side, and an entry of *partner*, an index into *partners*.
    """

    match_groups: LabelGroups
    partners: LabelGroups
    rows: Ints
    partner: Ints
    pairs_by_partner: LabelGroups
    results: LabelGroups


def _match_labels(
    node: Binary, many_side: list[Labels], one_side: list[Labels], delays_name_removal: bool
) -> _VectorMatching:
    """Pair the label sets of the "many" side with those of the "one" side."""
    keys = signatures(one_side, node.labels, node.is_on)
    copied = [keep_labels(labels, node.group_labels) for labels in one_side]
    partners = LabelGroups.from_labels(key + extra for key, extra in zip(keys, copied, strict=True))
    by_key: dict[Labels, dict[int, Labels]] = defaultdict(dict)
    for key, partner_index, extra in zip(keys, partners.group.tolist(), copied, strict=True):
        by_key[key][partner_index] = extra
    rows, partner, pair_keys, results = [], [], [], []
    for row, key in enumerate(signatures(many_side, node.labels, node.is_on)):
        for partner_index, extra in by_key.get(key, {}).items():
            rows.append(row)
            partner.append(partner_index)
            pair_keys.append(key)
            results.append(_result_labels(node, many_side[row], extra, delays_name_removal))
    return _VectorMatching(
        match_groups=LabelGroups.from_labels(keys),
        partners=partners,
        rows=np.array(rows, np.int64),
        partner=np.array(partner, np.int64),
        pairs_by_partner=LabelGroups.from_labels(() if node.group else pair_keys),
        results=LabelGroups.from_labels(results),
    )


def _result_labels(node: Binary, labels: Labels, copied: Labels, delays_name_removal: bool) -> Labels:
    """Return the labels of a result series, from *labels* of the "many" side and those *copied* from the "one" side."""
    if node.operator not in COMPARISONS:
        labels = drop_labels(labels, (*METADATA, DROP_NAME_MARKER[0]))
    if not node.group and (node.is_on or node.labels):
        labels = keep_labels(labels, node.labels) if node.is_on else drop_labels(labels, node.labels)
    if node.group_labels:
        labels = tuple(sorted(drop_labels(labels, node.group_labels) + copied))
    return drop_name(labels, delays_name_removal) if node.is_bool else labels


def _apply_to_vectors(context: EvalContext, node: Binary, left: Vectors, right: Vectors) -> Vectors:
    """Apply an arithmetic or comparison operator to two instant vectors."""
    many_side, one_side, side = (right, left, "left") if node.group == "right" else (left, right, "right")
    matching = context.cached(_match_labels, node, many_side.labels, one_side.labels, context.delays_name_removal)
    # Prometheus ignores duplicates if the other side is empty.
    one_present = one_side.present & many_side.present.any(axis=0)
    matching.match_groups.reject_duplicates(
        one_present,
        f"found duplicate series for the match group {{}} on the {side} hand-side of the operation; "
        "many-to-many matching not allowed: matching labels must be unique on one side",
    )
    partners = matching.partners.merge(one_side.values, one_present)
    present: Bools = many_side.present[matching.rows] & partners.present[matching.partner]
    operands = [many_side.values[matching.rows], partners.values[matching.partner]]
    if node.group == "right":
        operands.reverse()
    result = OPERATORS[node.operator](*operands)
    values, kept = (operands[0], present & result) if _is_filter(node) else (result.astype(float, copy=False), present)
    # Until December 2025, Prometheus checked only the pairs that a comparison kept.
    checked = kept if context.version == 2 else present
    matching.pairs_by_partner.reject_duplicates(
        checked, _MULTIPLE_MATCHES + "many-to-one matching must be explicit (group_left/group_right)"
    )
    if node.group and _is_filter(node):
        matching.results.reject_duplicates(checked, _NOT_UNIQUE)
    return matching.results.merge(values, kept, _NOT_UNIQUE)
