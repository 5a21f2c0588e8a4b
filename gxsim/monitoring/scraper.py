"""From a run and a Prometheus to its series, which are made when an expression first names them."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import islice
from typing import NamedTuple

from gxsim.model.prometheus.labels import NAME, Labels, labels_text
from gxsim.model.prometheus.prometheus import PROMETHEUS, Prometheus, ScrapeConfig
from gxsim.monitoring.base.exporter import NONE, Endpoint, Exporter
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.sidecars import notes_on_sidecars
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, within
from gxsim.monitoring.exporters import registry
from gxsim.monitoring.promql.series import Series
from gxsim.monitoring.promql.store import Store
from gxsim.monitoring.scrape.reachability import Destination, Route
from gxsim.monitoring.scrape.relabel import name_after
from gxsim.monitoring.scrape.replicas import Replica, needed_replicas, pods_of
from gxsim.monitoring.scrape.sample_labels import stored_labels
from gxsim.monitoring.scrape.sampling import Grid, Scrapes, merged, windows_of
from gxsim.monitoring.scrape.scrape_notes import Doubt, notes_on_doubled, notes_on_scrapes
from gxsim.monitoring.scrape.scraped import Scraped, Target
from gxsim.monitoring.scrape.targets import Listing, as_seen_by, destination_of, interval_s, listings
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import object_key

UP = "up"


@collector_paused()
def scraped(run: Run, prometheus: Prometheus) -> list[Scraped]:
    """What each replica of *prometheus* has seen of *run*; only one where that runs throughout and reaches all."""
    return [_Scraper(run, prometheus, replica).result() for replica in needed_replicas(run, prometheus)]


class _Page:
    """What *target* reads at one *endpoint* while *succeeds* is 1."""

    def __init__(self, target: Target, grid: Grid, route: Route, lives_s: Sequence[tuple[float, float]]):
        self.target, self.endpoint = target, route.endpoint
        self._grid, self._succeeds, self._lives_s = grid, route.answered, lives_s

    @cached_property
    def scrapes(self) -> Scrapes:
        return Scrapes(self._grid, windows_of(self._grid, self._succeeds, self.target.listed, self._lives_s))

    @cached_property
    def without_markers(self) -> Scrapes:
        windows = windows_of(self._grid, self._succeeds, self.target.listed, self._lives_s)
        return Scrapes(self._grid, windows, marks_stale=False)


class _Source(NamedTuple):
    """The metric *name* of *exporter* at all its *pages* in one job."""

    exporter: Exporter
    name: str
    pages: list[_Page]


class _Scraper:
    """The targets of one replica, and the series of each metric."""

    def __init__(self, run: Run, prometheus: Prometheus, replica: Replica):
        self._run, self._prometheus, self._replica = run, prometheus, replica
        self._own_pods = set(pods_of(run, prometheus.workload))
        self._lives_s = tuple(life[:2] for life in replica)
        pods = dict.fromkeys(life.pod for life in replica)
        self._alive = {pod: within(life[:2] for life in replica if life.pod == pod) for pod in pods}
        self._doubts: list[Doubt] = []
        self._endpoints: list[Endpoint] = []
        self._reports: list[_Page] = []
        self._pages = defaultdict[tuple[ScrapeConfig, Exporter], list[_Page]](list)
        self._targets = [self._target(job, listing) for job in prometheus.jobs for listing in listings(run, job)]
        self._sources = self._sources_by_name()

    def result(self) -> Scraped:
        pods = tuple(life.pod for life in self._replica if life.pod != NONE)
        return Scraped(
            prometheus=self._prometheus,
            name=self._run.state.pod_names[pods[0]] if pods else self._prometheus.name,
            store=Store([UP, *self._sources], self._series),
            targets=tuple(self._targets),
            lives_s=self._lives_s,
            pods=pods,
            notes=(
                *notes_on_scrapes(self._run, self._prometheus, self._doubts),
                *notes_on_doubled(self._readers()),
                *notes_on_sidecars(self._run, self._endpoints),
            ),
        )

    def _readers(self) -> Iterable[list[ScrapeConfig]]:
        """The jobs that read each page of an exporter."""
        jobs = defaultdict[Endpoint, list[ScrapeConfig]](list)
        for (job, _), pages in self._pages.items():
            for page in pages:
                jobs[page.endpoint].append(job)
        return jobs.values()

    def _target(self, job: ScrapeConfig, listing: Listing) -> Target:
        """The target of *listing*; its pages are kept."""
        run, request = self._run, listing.request
        seen = {pod: as_seen_by(run, pod, listing) for pod in self._alive}
        listed = next(iter(seen.values()), listing.listed)
        if any(signal is not listed for signal in seen.values()):
            listed = any_of(*(all_of(seen[pod], alive) for pod, alive in self._alive.items()))
        destinations = {pod: destination_of(run, listing, pod) for pod in self._alive}
        routes = list(self._routes(job, listing, listed, destinations))
        target = Target(
            job=job,
            labels=request.labels,
            listed=listed,
            up=any_of(*(route.answered for route, _ in routes)),
            exporters=tuple(dict.fromkeys(exporter for _, exporters in routes for exporter in exporters)),
            blocks=tuple(block for destination in destinations.values() for block in destination.blocks),
        )
        interval_ms = max(round(interval_s(job, request) * 1000), 1)
        zero_ms = run.unix_ms(0.0)
        grid = Grid(zero_ms, _offset(request.labels) % interval_ms, interval_ms, run.timeline.horizon_s)
        self._reports.append(_Page(target, grid, Route(Endpoint(), listed), self._lives_s))
        for route, exporters in routes:
            self._endpoints.append(route.endpoint)
            page = _Page(target, grid, route, self._lives_s)
            for exporter in exporters:
                self._pages[job, exporter].append(page)
        return target

    def _routes(
        self, job: ScrapeConfig, listing: Listing, listed: Signal, destinations: Mapping[int, Destination]
    ) -> Iterator[tuple[Route, list[Exporter]]]:
        """Where and when scrapes of *listing* succeed, and what serves them; *destinations* are by scraper."""
        run = self._run
        for pod, alive in self._alive.items():
            destination = destinations[pod]
            if destination.doubt:
                self._doubts.append(Doubt(job, listing.request.address, destination.doubt))
            for endpoint, answered in destination.routes:
                if endpoint.process == PROMETHEUS and (endpoint.pod == NONE or endpoint.pod in self._own_pods):
                    endpoint = endpoint._replace(prometheus=self._prometheus)
                exporters = [exporter for exporter in registry.EXPORTERS if exporter.serves(run, endpoint)]
                answers = [exporter.answers(run, endpoint) for exporter in exporters if exporter.answers]
                if job.sample_limit and self._exceeds_limit(job, listing, endpoint, exporters):
                    reason = f"it exceeds its sample limit of {job.sample_limit}, so every scrape fails"
                    self._doubts.append(Doubt(job, listing.request.address, reason))
                    answers.append(NEVER)
                yield Route(endpoint, all_of(answered, alive, listed, *answers)), exporters

    def _exceeds_limit(
        self, job: ScrapeConfig, listing: Listing, endpoint: Endpoint, exporters: Iterable[Exporter]
    ) -> bool:
        """Whether more simulated samples than ``sample_limit`` are left after relabeling, when it is first listed."""
        first_s, version = max(listing.listed.intervals()[0][0], 0.0), self._prometheus.version
        samples = (
            stored_labels(job, listing.request.labels, name, tuple(exposed.items()), version)
            for exporter in exporters
            for name, metric in exporter.metrics.items()
            for exposed, signal in metric(self._run, endpoint)
            if not math.isnan(signal.at(first_s))
        )
        return any(islice(filter(None, samples), job.sample_limit, None))

    def _sources_by_name(self) -> dict[str, list[_Source]]:
        """The sources of each name that is stored; one whose name depends on labels is read at once to know it."""
        sources = defaultdict[str, list[_Source]](list)
        for (job, exporter), pages in self._pages.items():
            for name, stored in _stored_names(job, exporter):
                source = _Source(exporter, name, pages)
                names = [stored] if stored is not None else [dict(one.labels)[NAME] for one in self._read(source)]
                for one in dict.fromkeys(filter(None, names)):
                    sources[one].append(source)
        return sources

    @collector_paused()
    def _series(self, name: str) -> Iterable[Series]:
        parts = defaultdict[Labels, list[Series]](list)
        for page in self._reports if name == UP else ():
            if series := page.scrapes.series(tuple(sorted(((NAME, UP), *page.target.labels))), page.target.up):
                parts[series.labels].append(series)
        for source in self._sources.get(name, ()):
            for series in self._read(source):
                if (NAME, name) in series.labels:
                    parts[series.labels].append(series)
        return [merged(same) for same in parts.values()]

    def _read(self, source: _Source) -> Iterator[Series]:
        exporter, name, pages = source
        job, metric, version = pages[0].target.job, exporter.metrics[name], self._prometheus.version
        lacks_markers = exporter.has_timestamps(name) and job.honor_timestamps and not job.track_timestamps_staleness
        for page in pages:
            for exposed, signal in metric(self._run, page.endpoint):
                labels = stored_labels(job, page.target.labels, name, tuple(exposed.items()), version)
                scrapes = page.without_markers if lacks_markers else page.scrapes
                if labels and (series := scrapes.series(labels, signal)):
                    yield series


@lru_cache(maxsize=1024)
def _stored_names(job: ScrapeConfig, exporter: Exporter) -> list[tuple[str, str | None]]:
    return [(name, name_after(name, job.metric_relabelings)) for name in exporter.metrics]


@lru_cache(maxsize=2**16)
def _offset(labels: Labels) -> int:
    """What spreads the scrapes over their interval, as Target.offset in prometheus scrape/target.go does by a hash."""
    return object_key("", labels_text(labels))
