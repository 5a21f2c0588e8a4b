"""The data types of the PromQL engine: stored series, query results and query errors.

A series is stored as runs of samples. A run is what promtool writes as ``1+2x5``, so a month without change takes one
row.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gxsim.model.prometheus.labels import Labels

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]
Bools = NDArray[np.bool_]


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class TimeSeries:
    """A time series as non-overlapping runs of samples. All arrays have shape (runs,) and are sorted by time.

    Sample ``k < count`` of a run has the Unix timestamp ``start_ms + k * step_ms`` and the value ``value + k *
    increment``. ``step_ms`` is at least 1. A run with ``is_stale`` is a single staleness marker. If ``is_histogram`` is
    set, the samples are native histograms and only their timestamps are meaningful.
    """

    labels: Labels
    start_ms: Ints
    step_ms: Ints
    count: Ints
    value: Floats
    increment: Floats
    is_stale: Bools
    is_histogram: bool = False

    @classmethod
    def from_samples(
        cls, labels: Labels, times_ms: ArrayLike, values: ArrayLike, is_stale: ArrayLike = False
    ) -> TimeSeries:
        """Build a series with one run per sample."""
        start_ms = np.asarray(times_ms, np.int64)
        unit = np.ones(len(start_ms), np.int64)
        return cls(
            labels=labels,
            start_ms=start_ms,
            step_ms=unit,
            count=unit,
            value=np.asarray(values, float),
            increment=np.zeros(len(start_ms)),
            is_stale=np.broadcast_to(np.asarray(is_stale, bool), start_ms.shape),
        )

    def trim(self, skipped: Ints, kept: Bools) -> TimeSeries:
        """Return the runs that are *kept*, each without its first *skipped* samples."""
        return TimeSeries(
            labels=self.labels,
            start_ms=(self.start_ms + skipped * self.step_ms)[kept],
            step_ms=self.step_ms[kept],
            count=(self.count - skipped)[kept],
            value=(self.value + skipped * self.increment)[kept],
            increment=self.increment[kept],
            is_stale=self.is_stale[kept],
        )

    def samples(self) -> tuple[Ints, Floats, Bools]:
        """Expand the runs into the timestamp in milliseconds, the value and the staleness flag of every sample."""
        run = np.repeat(np.arange(len(self.count)), self.count)
        k: Ints = np.arange(len(run)) - (np.cumsum(self.count) - self.count)[run]
        times_ms: Ints = self.start_ms[run] + k * self.step_ms[run]
        return times_ms, self.value[run] + k * self.increment[run], self.is_stale[run]


class QueryError(Exception):
    """An expression that Prometheus rejects or cannot evaluate.

    *fails* marks the evaluation times at which the error occurs. It is None if the error does not depend on the time.
    """

    def __init__(self, message: str, fails: Bools | None = None):
        super().__init__(message)
        self.fails = fails


class NotSupported(QueryError):
    """An expression that Prometheus evaluates but gxsim does not. The message names the feature."""


class Vectors(NamedTuple):
    """An instant vector at each of several times. *values* and *present* have shape (series, times).

    A value is meaningless where *present* is False; NaN is an ordinary value. A scalar is one series without labels.
    """

    labels: list[Labels]
    values: Floats
    present: Bools
    is_scalar: bool = False
