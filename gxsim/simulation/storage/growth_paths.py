"""Compute on every Monte Carlo path when the rows of a storage plan reach their limits, and what they hold.

Stored bytes are a sum of terms, each a random factor per path times a curve over the days. Retention and backups are
linear, so they apply to a curve instead of to each path. Only a range of trends changes the shape of a curve. Such a
curve is "drawn": it has one row per path instead of one for all.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.growth import (
    DayWindows,
    accumulate_growth,
    backup_sizes,
    first_days_at_limit,
    oldest_kept,
    weighted_sum,
)

# Chosen to stay in the processor's cache. A path takes every day of a drawn curve, but one window of a shared one.
DRAWN_PATHS_AT_ONCE, PATHS_AT_ONCE = 128, 1024
BLOCK_BYTES = 64 << 20  # limit for the arrays of one batch of paths; a block of rows may keep twice this
MAX_DRAWN_CURVES = 100  # per block of many rows; with more, only a few paths fit in one batch
SPARE_CURVES = 8  # temporary arrays, each as large as the values of one curve


@dataclass(frozen=True, slots=True)
class ConstantCurve:
    """One byte on every day."""

    is_drawn = False

    def evaluate(self, values: CurveValues) -> NDArray:
        return np.ones((1, len(values.days)))


@dataclass(frozen=True, slots=True)
class GrowthCurve:
    """The bytes stored on each day by a source that writes one byte per day and purges expired data.

    *trends* is a float array as bytes, so that equal curves hash alike.
    """

    trends: bytes = field(repr=False)
    is_drawn: bool
    age_days: float
    retention_days: float | None
    purge_days: float

    def evaluate(self, values: CurveValues) -> NDArray:
        trends = np.frombuffer(self.trends)[values.paths if self.is_drawn else slice(1)]
        per_day = np.ones(len(trends))
        level = accumulate_growth(per_day, trends, values.days, self.age_days)
        if self.retention_days is not None:
            cut = oldest_kept(values.days, self.retention_days, self.purge_days)
            level -= accumulate_growth(per_day, trends, cut, self.age_days)
        return level


@dataclass(frozen=True, slots=True)
class BackupCurve:
    """The last *keep* copies of *source*. It has no closed form, and needs consecutive whole days."""

    source: Curve
    every_days: float
    keep: int

    @property
    def is_drawn(self) -> bool:
        return self.source.is_drawn

    def evaluate(self, values: CurveValues) -> NDArray:
        return backup_sizes(values[self.source], values.days, every=self.every_days, keep=self.keep)


Curve = ConstantCurve | GrowthCurve | BackupCurve


class CurveValues(dict[Curve, NDArray]):
    """The (1 or paths, days) values of curves on *days* in the draws *paths*, each computed when it is first read."""

    def __init__(self, days: NDArray, paths: slice):
        self.days, self.paths = days, paths

    def __missing__(self, curve: Curve) -> NDArray:
        self[curve] = curve.evaluate(self)
        return self[curve]


class Term(NamedTuple):
    """*curve* times *weight* times each of *draws*, which have one non-negative value per path."""

    curve: Curve
    draws: tuple[NDArray, ...]
    weight: float = 1.0

    def scale(self, times: float) -> Term:
        return self._replace(weight=self.weight * times)


def sum_factors(terms: Iterable[Term], paths: slice) -> dict[Curve, NDArray]:
    """Return the total (paths, 1) factor of each distinct curve of *terms* in the draws *paths*."""
    factors: dict[Curve, NDArray] = {}
    for curve, draws, weight in terms:
        factor = weight * draws[0][paths, None]
        for draw in draws[1:]:
            factor *= draw[paths, None]
        factors[curve] = factor + factors.get(curve, 0.0)
    return factors


class RowGrowth(NamedTuple):
    """The *terms* that add up to the bytes on a disk or volume, and the levels whose first days are wanted."""

    terms: Sequence[Term]
    limits_bytes: NDArray

    @property
    def drawn_curves(self) -> set[Curve]:
        return {term.curve for term in self.terms if term.curve.is_drawn}


class RowPaths(NamedTuple):
    """The (limits, paths) first days at each limit, past the horizon if never, and the (paths, shown) levels."""

    first_days: NDArray
    levels_bytes: NDArray


class GrowthPaths:
    """Evaluates rows on *paths* draws. *shown* are the days to report, of which the last is the horizon.

    Backups begin *lead_days* before day 0. A curve that all paths share is computed once. Drawn curves are too large to
    keep, so they are computed in batches of paths, once for each block of rows.
    """

    def __init__(self, paths: int, shown: NDArray, lead_days: int):
        self._paths, self._shown, self._lead_days = paths, shown, lead_days
        self._days = np.arange(-lead_days, shown[-1] + 1, dtype=float)
        self._shared = CurveValues(self._days, slice(1))
        self._shared_windows: dict[Curve, DayWindows] = {}

    def evaluate(self, rows: Iterable[RowGrowth]) -> Iterator[RowPaths]:
        """Yield the result of each row, in order. It is fastest if rows with the same drawn curves are adjacent."""
        for block in self._split_into_blocks(rows):
            yield from self._evaluate_block(block)

    def _split_into_blocks(self, rows: Iterable[RowGrowth]) -> Iterator[list[RowGrowth]]:
        """Group rows that may share drawn curves into the largest blocks that fit in memory."""
        budget = 2 * BLOCK_BYTES // (8 * self._paths)  # values per path; a row's two dates take as much as one level
        block, drawn = list[RowGrowth](), set[Curve]()
        for row in rows:
            together, count = drawn | row.drawn_curves, len(block) + 1
            kept = min(count, len(_select_backups(together))) if len(together) <= MAX_DRAWN_CURVES else count
            if block and (not drawn or kept * len(self._shown) + count > budget):
                yield block
                block, drawn = [], set()
            block.append(row)
            drawn |= row.drawn_curves
        if block:
            yield block

    def _evaluate_block(self, rows: Sequence[RowGrowth]) -> Iterator[RowPaths]:
        """Search all days for the limits of *rows*, and then yield each row with its levels.

        A drawn backup depends on all earlier days. The search therefore keeps its values on the shown days, or the
        levels of the rows if there are fewer of those.
        """
        drawn = {curve for row in rows for curve in row.drawn_curves}
        backups, shape = _select_backups(drawn), (self._paths, len(self._shown))
        keeps_rows = len(rows) <= max(len(backups), 1)
        kept_rows = [np.empty(shape) for _ in rows if keeps_rows]
        kept_curves: dict[Curve, NDArray] = {curve: np.empty(shape) for curve in backups if not keeps_rows}
        first_days = [np.full((len(row.limits_bytes), self._paths), self._shown[-1] + 1, np.int32) for row in rows]

        def search(batch: slice) -> None:
            values = CurveValues(self._days, batch)
            windows = {curve: DayWindows(values[curve][:, self._lead_days :]) for curve in drawn}
            for curve, kept in kept_curves.items():
                kept[batch] = windows[curve].values[:, self._shown]
            for index, row in enumerate(rows):
                factors = sum_factors(row.terms, batch)
                curves = [windows.get(curve) or self._get_shared(curve) for curve in factors]
                if curves:
                    first_days[index][:, batch] = first_days_at_limit(curves, list(factors.values()), row.limits_bytes)
                else:
                    first_days[index][row.limits_bytes <= 0] = 0
                if keeps_rows:
                    shown = (curve.values[:, self._shown] for curve in curves)
                    kept_rows[index][batch] = weighted_sum(shown, factors.values(), kept_rows[index][batch].shape)

        batch_size = self._choose_batch_size(drawn)
        for start in range(0, self._paths, batch_size):
            search(slice(start, start + batch_size))
        for row, first in zip(rows, first_days, strict=True):
            yield RowPaths(first, kept_rows.pop(0) if keeps_rows else self._sum_levels(row, kept_curves))

    def _choose_batch_size(self, drawn: set[Curve]) -> int:
        computed = drawn.union(backup.source for backup in _select_backups(drawn))
        path_bytes = 8 * len(self._days) * (len(computed) + SPARE_CURVES)
        return min(DRAWN_PATHS_AT_ONCE if drawn else PATHS_AT_ONCE, max(1, BLOCK_BYTES // path_bytes))

    def _get_shared(self, curve: Curve) -> DayWindows:
        if curve not in self._shared_windows:
            self._shared_windows[curve] = DayWindows(self._shared[curve][:, self._lead_days :])
        return self._shared_windows[curve]

    def _sum_levels(self, row: RowGrowth, backups: dict[Curve, NDArray]) -> NDArray:
        """Return the (paths, shown) levels of *row*, given those of the drawn *backups*."""

        def on_shown_days(curve: Curve) -> NDArray:
            if not curve.is_drawn:
                return self._get_shared(curve).values[:, self._shown]
            return backups[curve] if curve in backups else CurveValues(self._shown.astype(float), slice(None))[curve]

        factors = sum_factors(row.terms, slice(None))
        return weighted_sum(map(on_shown_days, factors), factors.values(), (self._paths, len(self._shown)))


def _select_backups(curves: Iterable[Curve]) -> list[BackupCurve]:
    return [curve for curve in curves if isinstance(curve, BackupCurve)]
