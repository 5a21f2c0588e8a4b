"""The time series database of a simulated Prometheus. Series are built when a query first names their metric."""

from collections.abc import Callable, Collection, Iterable, Sequence
from enum import Enum, auto
from itertools import chain
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.labels import NAME, Labels, Matcher
from gxsim.monitoring.promql.runs import RunTable
from gxsim.monitoring.promql.series import NotSupported, TimeSeries


class SeriesStore:
    """Series by metric name. *source* is called once for each of *names*, on first use; other series can be added."""

    def __init__(self, names: Collection[str] = (), source: Callable[[str], Iterable[TimeSeries]] = lambda name: ()):
        self._unread, self._source = dict.fromkeys(names), source
        self._series: dict[str, list[TimeSeries]] = {}
        self._recorded: dict[str, Callable[[], Sequence[TimeSeries]]] = {}

    @property
    def names(self) -> list[str]:
        """The sorted names of all metrics that may have series."""
        return sorted({*self._unread, *self._series, *self._recorded})

    def series_named(self, name: str) -> Sequence[TimeSeries]:
        """Return the ingested and recorded series of the metric *name*."""
        ingested = self.ingested(name)
        return [*ingested, *self._recorded[name]()] if name in self._recorded else ingested

    def record(self, name: str, source: Callable[[], Sequence[TimeSeries]]) -> None:
        """Register *source* as the provider of the series that rules write under *name*.

        The first registration wins.
        """
        self._recorded.setdefault(name, source)

    def ingested(self, name: str) -> Sequence[TimeSeries]:
        """Return the series of the metric *name*, excluding those that rules wrote."""
        if name in self._unread:
            del self._unread[name]
            self._series.setdefault(name, []).extend(self._source(name))
        return self._series.get(name, ())

    def add(self, series: Iterable[TimeSeries]) -> None:
        """Add *series* to the store."""
        for entry in series:
            self._series.setdefault(dict(entry.labels).get(NAME, ""), []).append(entry)

    def candidates(self, matchers: Sequence[Matcher]) -> list[TimeSeries]:
        """Return the series whose metric name satisfies all ``__name__`` matchers. Other matchers are ignored."""
        exact = [matcher.value for matcher in matchers if matcher[:2] == (NAME, "=")]
        name_matchers = [matcher for matcher in matchers if matcher.name == NAME]
        names = [name for name in exact[:1] or self.names if all(matcher.matches(name) for matcher in name_matchers)]
        return list(chain.from_iterable(map(self.series_named, names)))

    def select(self, matchers: Sequence[Matcher], *, dot_matches_newline: bool = True) -> list[TimeSeries]:
        """Return the series that satisfy all *matchers*. The metric name is the label ``__name__``."""
        candidates = self.candidates(matchers)
        if all(matcher[:2] == (NAME, "=") for matcher in matchers):
            return candidates
        selected = [(series, dict(series.labels)) for series in candidates]
        for matcher in matchers:
            values = {labels.get(matcher.name, "") for _, labels in selected}
            matching = {value for value in values if matcher.matches(value, dot_matches_newline=dot_matches_newline)}
            selected = [(series, labels) for series, labels in selected if labels.get(matcher.name, "") in matching]
        return [series for series, _ in selected]


class HistogramHandling(Enum):
    """How an operation treats native histograms in its operand. gxsim does not store their values."""

    DROP = auto()
    COUNT = auto()
    REJECT = auto()


class SelectedSeries(NamedTuple):
    """The distinct *labels* of the selected series, and their *runs*."""

    labels: list[Labels]
    runs: RunTable


class SelectorCache:
    """A cache of what selectors match in *store*, using the regular expression rules of Prometheus *version*."""

    def __init__(self, store: SeriesStore, version: int):
        self._store, self._version = store, version
        self._selections: dict[
            tuple[tuple[Matcher, ...], HistogramHandling], tuple[list[TimeSeries], SelectedSeries]
        ] = {}

    def select(
        self, matchers: tuple[Matcher, ...], histograms: HistogramHandling = HistogramHandling.REJECT
    ) -> SelectedSeries:
        """Return the series that satisfy all *matchers*, in store order.

        Raise NotSupported for rejected native histograms.
        """
        key, candidates = (matchers, histograms), self._store.candidates(matchers)
        if key not in self._selections or self._selections[key][0] != candidates:
            by_labels: dict[Labels, list[TimeSeries]] = {}
            for series in self._store.select(matchers, dot_matches_newline=self._version > 2):
                part = self._as_floats(series, histograms) if series.is_histogram else series
                by_labels.setdefault(series.labels, []).append(part)
            runs = RunTable.from_series([_merge_series(parts) for parts in by_labels.values()])
            self._selections[key] = candidates, SelectedSeries(list(by_labels), runs)
        return self._selections[key][1]

    def _as_floats(self, series: TimeSeries, histograms: HistogramHandling) -> TimeSeries:
        """Return the float series that stands in for a native histogram *series*, or raise NotSupported.

        Only Prometheus 3 drops histograms. A dropped sample hides the preceding float, like a staleness marker.
        """
        if histograms is HistogramHandling.COUNT:
            return series
        if histograms is HistogramHandling.DROP and self._version > 2:
            return TimeSeries.from_samples(series.labels, *series.samples()[:2], is_stale=True)
        raise NotSupported("gxsim does not evaluate native histograms")


def _merge_series(parts: Sequence[TimeSeries]) -> TimeSeries:
    """Merge series with equal labels. If two samples share a timestamp, the first wins, as in Prometheus."""
    if len(parts) == 1:
        return parts[0]
    names = ("start_ms", "step_ms", "count", "value", "increment", "is_stale")
    order = np.argsort(np.concatenate([part.start_ms for part in parts]), kind="stable")
    columns = {name: np.concatenate([getattr(part, name) for part in parts])[order] for name in names}
    series = TimeSeries(labels=parts[0].labels, is_histogram=False, **columns)
    if ((series.start_ms + (series.count - 1) * series.step_ms)[:-1] < series.start_ms[1:]).all():
        return series
    times_ms, values, is_stale = map(np.concatenate, zip(*(part.samples() for part in parts), strict=True))
    times_ms, first = np.unique(times_ms, return_index=True)
    return TimeSeries.from_samples(series.labels, times_ms, values[first], is_stale[first])
