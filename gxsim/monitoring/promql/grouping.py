"""Group the rows of a vector by their labels, and cache what an operation derives from labels."""

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, format_series
from gxsim.monitoring.promql.series import Bools, Floats, Ints, QueryError, Vectors

# With delayed name removal, this label marks a series whose name is dropped at the end. It sorts last.
DROP_NAME_MARKER = ("\U0010ffff", "1")
METADATA = (NAME, "__type__", "__unit__")  # These labels are dropped together: prometheus/schema/labels.go.
SAME_LABELS = "vector cannot contain metrics with the same labelset {}"


class GroupBlock(NamedTuple):
    """All groups of one size.

    *groups* has shape (groups,), and *rows* holds their row indices with shape (size, groups).
    """

    groups: Ints
    rows: Ints


@dataclass(frozen=True, slots=True, eq=False)
class LabelGroups:
    """Rows grouped by equal labels.

    *labels* holds the distinct label sets in order of first appearance, and *group* the group index of each row.
    *blocks* batches the groups by size for vectorized reductions.
    """

    labels: list[Labels]
    group: Ints
    blocks: list[GroupBlock]

    @classmethod
    def from_labels(cls, row_labels: Iterable[Labels]) -> LabelGroups:
        """Group the rows that have equal *row_labels*."""
        indices: dict[Labels, int] = {}
        group = np.array([indices.setdefault(labels, len(indices)) for labels in row_labels], np.int64)
        sizes, rows = np.bincount(group), np.argsort(group, kind="stable")
        starts = np.cumsum(sizes) - sizes
        by_size = ((size, np.flatnonzero(sizes == size)) for size in sorted(set(sizes.tolist())))
        blocks = [GroupBlock(groups, rows[starts[groups] + np.arange(size)[:, None]]) for size, groups in by_size]
        return cls(list(indices), group, blocks)

    @property
    def is_one_to_one(self) -> bool:
        """True if every group has exactly one row."""
        return len(self.labels) == len(self.group)

    def any(self, present: Bools) -> Bools:
        """Reduce a (rows, times) presence mask to a (groups, times) mask that is True where any row is present."""
        if self.is_one_to_one:
            return present
        result = np.empty((len(self.labels), present.shape[1]), bool)
        for groups, rows in self.blocks:
            result[groups] = present[rows].any(axis=0)
        return result

    def reject_duplicates(self, present: Bools, problem: str) -> None:
        """Raise QueryError if two rows of a group are *present* at the same time.

        *problem* is the message, with ``{}`` standing for the labels of the group.
        """
        if self.is_one_to_one:
            return
        is_duplicate = np.zeros((len(self.labels), present.shape[1]), bool)
        for groups, rows in self.blocks:
            if len(rows) > 1:
                is_duplicate[groups] = present[rows].sum(axis=0, dtype=np.int32) > 1
        if (fails := np.asarray(is_duplicate.any(axis=0))).any():
            labels = self.labels[is_duplicate[:, fails.argmax()].argmax()]
            raise QueryError(problem.replace("{}", format_series(labels)), fails)

    def merge(self, values: Floats, present: Bools, problem: str = SAME_LABELS) -> Vectors:
        """Collapse each group to the value of its present row.

        Raise QueryError with *problem* if two rows are present.
        """
        if self.is_one_to_one:
            return Vectors(self.labels, values, present)
        self.reject_duplicates(present, problem)
        result = np.empty((len(self.labels), present.shape[1]))
        for groups, rows in self.blocks:
            result[groups] = values[rows[0]] if len(rows) == 1 else values[rows].sum(axis=0, where=present[rows])
        return Vectors(self.labels, result, self.any(present))


def keep_labels(labels: Labels, names: Collection[str]) -> Labels:
    """Keep only the labels with one of *names*."""
    return tuple([label for label in labels if label[0] in names])


def drop_labels(labels: Labels, names: Collection[str]) -> Labels:
    """Drop the labels with one of *names*."""
    return tuple([label for label in labels if label[0] not in names])


def signatures(all_labels: list[Labels], names: Iterable[str], keep_listed: bool) -> list[Labels]:
    """Return the grouping key of each label set.

    With *keep_listed* (``by``, ``on``) the key is the labels in *names*. Otherwise it is all other labels except the
    metric name.
    """
    keep, listed = (keep_labels, set(names)) if keep_listed else (drop_labels, {*names, NAME, DROP_NAME_MARKER[0]})
    return [keep(labels, listed) for labels in all_labels]


def drop_name(labels: Labels, is_delayed: bool) -> Labels:
    """Drop the metric name from *labels*, or only mark it for removal if *is_delayed*."""
    return (
        (*drop_labels(labels, DROP_NAME_MARKER[:1]), DROP_NAME_MARKER) if is_delayed else drop_labels(labels, METADATA)
    )


def _group_without_name(all_labels: list[Labels], is_delayed: bool) -> LabelGroups:
    return LabelGroups.from_labels(drop_name(labels, is_delayed) for labels in all_labels)


@dataclass(frozen=True, slots=True)
class EvalContext:
    """The settings and the cache for evaluating one node of an expression.

    Rows may be sorted by value only if *is_ordered* is set, which implies a single evaluation time.
    """

    version: int
    delays_name_removal: bool
    is_ordered: bool
    cache: dict[Callable[..., Any], tuple[tuple[Any, ...], Any]]

    def cached[T](self, function: Callable[..., T], *arguments: Any) -> T:
        """Return ``function(*arguments)``, reusing the last result if the arguments are unchanged."""
        if function not in self.cache or self.cache[function][0] != arguments:
            self.cache[function] = arguments, function(*arguments)
        return self.cache[function][1]

    def without_name(self, labels: list[Labels], values: Floats, present: Bools) -> Vectors:
        """Build vectors without metric names. Raise QueryError if that makes two series identical."""
        return self.cached(_group_without_name, labels, self.delays_name_removal).merge(values, present)


def scalar(values: Floats) -> Vectors:
    """Wrap *values*, with shape (times,), as a PromQL scalar."""
    return Vectors([()], values[None], np.ones((1, len(values)), bool), is_scalar=True)


def take_rows(vectors: Vectors, rows: Ints) -> Vectors:
    """Return the given *rows* of *vectors*, in that order."""
    return Vectors([vectors.labels[row] for row in rows], vectors.values[rows], vectors.present[rows])
