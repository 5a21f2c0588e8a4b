"""Scrape a run as a Prometheus would. Series are built lazily, when a query first names their metric."""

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
from gxsim.monitoring.scrape.relabel import name_after, stored_labels
from gxsim.monitoring.scrape.replicas import Replica, needed_replicas, pods_of
from gxsim.monitoring.scrape.sampling import Grid, Scrapes, merged, windows_of
from gxsim.monitoring.scrape.scrape_notes import Doubt, notes_on_doubled, notes_on_scrapes
from gxsim.monitoring.scrape.scraped import Scraped, Target
from gxsim.monitoring.scrape.targets import Listing, as_seen_by, destination_of, interval_s, listings
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import object_key

UP = "up"


@collector_paused()
def scraped(run: Run, prometheus: Prometheus) -> list[Scraped]:
    """Scrape *run* with each replica of *prometheus*.

    Only one replica is returned if it runs throughout and reaches every target.
    """
    return [_Scraper(run, prometheus, replica).result() for replica in needed_replicas(run, prometheus)]


class _Page:
    """The metrics page that *target* reads from one endpoint."""

    def __init__(self, target: Target, grid: Grid, route: Route, lives_s: Sequence[tuple[float, float]]):
        self.target, self.endpoint = target, route.endpoint
        self._grid, self._succeeds, self._lives_s = grid, route.answered, lives_s

    @cached_property
    def scrapes(self) -> Scrapes:
        """The successful scrapes of this page."""
        return Scrapes(self._grid, windows_of(self._grid, self._succeeds, self.target.listed, self._lives_s))

    @cached_property
    def without_markers(self) -> Scrapes:
        """The same scrapes without staleness markers, for samples that carry their own timestamps."""
        windows = windows_of(self._grid, self._succeeds, self.target.listed, self._lives_s)
        return Scrapes(self._grid, windows, marks_stale=False)


class _Source(NamedTuple):
    """The metric *name* of *exporter* on all of its *pages* in one job."""

    exporter: Exporter
    name: str
    pages: list[_Page]


class _Scraper:
    """Discovers the targets of one Prometheus replica and builds the series of each metric on demand."""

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
        """Return the targets, the notes and a lazily filled store."""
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
        """Return, for each endpoint with simulated metrics, the jobs that scrape it."""
        jobs = defaultdict[Endpoint, list[ScrapeConfig]](list)
        for (job, _), pages in self._pages.items():
            for page in pages:
                jobs[page.endpoint].append(job)
        return jobs.values()

    def _target(self, job: ScrapeConfig, listing: Listing) -> Target:
        """Build the target for *listing* and register its metrics pages."""
        run, request = self._run, listing.request
        listed_by_pod = {pod: as_seen_by(run, pod, listing) for pod in self._alive}
        listed = next(iter(listed_by_pod.values()), listing.listed)
        if any(signal is not listed for signal in listed_by_pod.values()):
            listed = any_of(*(all_of(listed_by_pod[pod], alive) for pod, alive in self._alive.items()))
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
        """Yield each endpoint behind *listing* with the times at which scrapes succeed, and the exporters that serve
        it.

        *destinations* is keyed by the row index of the Prometheus pod that scrapes.
        """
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
        """Return True if more than ``sample_limit`` simulated samples remain after relabeling.

        The samples are counted when the target is first discovered.
        """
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
        """Index the metric sources by the name under which they are stored after relabeling.

        A source whose stored name depends on its labels has to be read right away.
        """
        sources = defaultdict[str, list[_Source]](list)
        for (job, exporter), pages in self._pages.items():
            for name, stored in _stored_names(job, exporter):
                source = _Source(exporter, name, pages)
                names = [stored] if stored is not None else [dict(series.labels)[NAME] for series in self._read(source)]
                for stored_name in dict.fromkeys(filter(None, names)):
                    sources[stored_name].append(source)
        return sources

    @collector_paused()
    def _series(self, name: str) -> Iterable[Series]:
        """Build all series that are stored under the metric *name*."""
        parts = defaultdict[Labels, list[Series]](list)
        for page in self._reports if name == UP else ():
            if series := page.scrapes.series(tuple(sorted(((NAME, UP), *page.target.labels))), page.target.up):
                parts[series.labels].append(series)
        for source in self._sources.get(name, ()):
            for series in self._read(source):
                if (NAME, name) in series.labels:
                    parts[series.labels].append(series)
        return [merged(same_labels) for same_labels in parts.values()]

    def _read(self, source: _Source) -> Iterator[Series]:
        """Yield the relabeled series of *source* from each of its pages."""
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
    """Pair each metric of *exporter* with its name after relabeling: "" if dropped, None if it depends on labels."""
    return [(name, name_after(name, job.metric_relabelings)) for name in exporter.metrics]


@lru_cache(maxsize=2**16)
def _offset(labels: Labels) -> int:
    """Hash target labels to spread scrapes over their interval, like Target.offset in prometheus scrape/target.go."""
    return object_key("", labels_text(labels))
