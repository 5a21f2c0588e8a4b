"""The time series database of a simulated Prometheus. Series are built when a query first names their metric."""

from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import chain

from gxsim.model.prometheus.labels import NAME, Matcher
from gxsim.monitoring.promql.series import TimeSeries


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
