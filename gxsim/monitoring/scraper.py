"""Scrape a run as a Prometheus would. Series are built lazily, when a query first names their metric.

Notes say what the simulated scrapes assume or leave out.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from itertools import islice, permutations
from typing import NamedTuple

from gxsim.kube.state.applied_objects import AppliedObjects
from gxsim.kube.state.degradation import LINK_ACTIONS
from gxsim.model.base.notes import ASSUMED, NOT_MODELLED, NamedAssumption, Note
from gxsim.model.prometheus.labels import NAME, Labels, format_series
from gxsim.model.prometheus.prometheus import PROMETHEUS, Prometheus, ScrapeConfig
from gxsim.monitoring.base.exporter import NONE, Exporter, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.sidecars import sidecar_notes
from gxsim.monitoring.base.signals import NEVER, Signal, all_of, any_of, interval_signal
from gxsim.monitoring.exporters import registry
from gxsim.monitoring.promql.series import TimeSeries
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.scrape.reachability import Destination, EndpointRoute
from gxsim.monitoring.scrape.relabel import relabel_metric_name, stored_labels
from gxsim.monitoring.scrape.replicas import ReplicaLifetimes, replicas_to_simulate, workload_pods
from gxsim.monitoring.scrape.sampling import ScrapeGrid, ScrapeWindow, TargetScrapes, find_scrape_windows, merge_series
from gxsim.monitoring.scrape.scraped import ScrapedReplica, ScrapeTarget
from gxsim.monitoring.scrape.targets import (
    KNOWN_ROLES,
    TargetListing,
    list_targets,
    listed_for_pod,
    resolve_target,
    scrape_interval_s,
)
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import object_key
from gxsim.util.units import listed

UP = "up"


@collector_paused()
def scrape_run(run: MonitoredRun, prometheus: Prometheus) -> list[ScrapedReplica]:
    """Scrape *run* with each replica of *prometheus*.

    Only one replica is returned if it runs throughout and reaches every target.
    """
    return [_Scraper(run, prometheus, replica).result() for replica in replicas_to_simulate(run, prometheus)]


class _MetricsPage:
    """The metrics page that *target* reads from one endpoint."""

    def __init__(
        self, target: ScrapeTarget, grid: ScrapeGrid, route: EndpointRoute, lives_s: Sequence[tuple[float, float]]
    ):
        self.target, self.endpoint = target, route.endpoint
        self._grid, self._succeeds, self._lives_s = grid, route.answered, lives_s

    @cached_property
    def scrapes(self) -> TargetScrapes:
        """The successful scrapes of this page."""
        return _shared_scrapes(self._grid, self._windows, marks_stale=True)

    @cached_property
    def scrapes_without_staleness(self) -> TargetScrapes:
        """The same scrapes without staleness markers, for samples that carry their own timestamps."""
        return _shared_scrapes(self._grid, self._windows, marks_stale=False)

    @cached_property
    def _windows(self) -> tuple[ScrapeWindow, ...]:
        return tuple(find_scrape_windows(self._grid, self._succeeds, self.target.listed, self._lives_s))


class _MetricSource(NamedTuple):
    """The metric *name* of *exporter* on all of its *pages* in one job."""

    exporter: Exporter
    name: str
    pages: list[_MetricsPage]


class _Scraper:
    """Discovers the targets of one Prometheus replica and builds the series of each metric on demand."""

    def __init__(self, run: MonitoredRun, prometheus: Prometheus, replica: ReplicaLifetimes):
        self._run, self._prometheus, self._replica = run, prometheus, replica
        self._prometheus_pods = set(workload_pods(run, prometheus.workload))
        self._lives_s = tuple(life[:2] for life in replica)
        pods = dict.fromkeys(life.pod for life in replica)
        self._alive = {pod: interval_signal(life[:2] for life in replica if life.pod == pod) for pod in pods}
        self._scrape_problems: list[TargetAssumption] = []
        self._endpoints: list[ScrapeEndpoint] = []
        self._up_pages: list[_MetricsPage] = []
        self._pages = defaultdict[tuple[ScrapeConfig, Exporter], list[_MetricsPage]](list)
        self._targets = [
            self._add_target(job, listing) for job in prometheus.jobs for listing in list_targets(run, job)
        ]
        self._sources = self._sources_by_name()

    def result(self) -> ScrapedReplica:
        """Return the targets, the notes and a lazily filled store."""
        pods = tuple(life.pod for life in self._replica if life.pod != NONE)
        return ScrapedReplica(
            prometheus=self._prometheus,
            name=self._run.state.pod_names[pods[0]] if pods else self._prometheus.name,
            store=SeriesStore([UP, *self._sources], self._build_series),
            targets=tuple(self._targets),
            lifetimes_s=self._lives_s,
            pods=pods,
            notes=(
                *scrape_notes(self._run, self._prometheus, self._scrape_problems),
                *duplicate_job_notes(self._jobs_per_endpoint()),
                *sidecar_notes(self._run, self._endpoints),
            ),
        )

    def _jobs_per_endpoint(self) -> Iterable[list[ScrapeConfig]]:
        """Return, for each endpoint with simulated metrics, the jobs that scrape it."""
        jobs = defaultdict[ScrapeEndpoint, list[ScrapeConfig]](list)
        for (job, _), pages in self._pages.items():
            for page in pages:
                jobs[page.endpoint].append(job)
        return jobs.values()

    def _add_target(self, job: ScrapeConfig, listing: TargetListing) -> ScrapeTarget:
        """Build the target for *listing* and register its metrics pages."""
        run, request = self._run, listing.request
        listed_by_pod = {pod: listed_for_pod(run, pod, listing) for pod in self._alive}
        listed = next(iter(listed_by_pod.values()), listing.listed)
        if any(signal is not listed for signal in listed_by_pod.values()):
            listed = any_of(*(all_of(listed_by_pod[pod], alive) for pod, alive in self._alive.items()))
        destinations = {pod: resolve_target(run, listing, pod) for pod in self._alive}
        routes = list(self._find_routes(job, listing, listed, destinations))
        target = ScrapeTarget(
            job=job,
            labels=request.labels,
            listed=listed,
            up=any_of(*(route.answered for route, _ in routes)),
            exporters=tuple(dict.fromkeys(exporter for _, exporters in routes for exporter in exporters)),
            blocks=tuple(block for destination in destinations.values() for block in destination.blocks),
        )
        interval_ms = max(round(scrape_interval_s(job, request) * 1000), 1)
        zero_ms = run.unix_ms(0.0)
        grid = ScrapeGrid(zero_ms, _scrape_offset(request.labels) % interval_ms, interval_ms, run.timeline.horizon_s)
        self._up_pages.append(_MetricsPage(target, grid, EndpointRoute(ScrapeEndpoint(), listed), self._lives_s))
        for route, exporters in routes:
            self._endpoints.append(route.endpoint)
            page = _MetricsPage(target, grid, route, self._lives_s)
            for exporter in exporters:
                self._pages[job, exporter].append(page)
        return target

    def _find_routes(
        self, job: ScrapeConfig, listing: TargetListing, listed: Signal, destinations: Mapping[int, Destination]
    ) -> Iterator[tuple[EndpointRoute, list[Exporter]]]:
        """Yield each endpoint behind the target *listing*, with the times at which scrapes succeed, and its exporters.

        *listed* is 1 while this Prometheus replica knows the target. *destinations* is keyed by the row index of the
        Prometheus pod that scrapes. Assumptions and exceeded sample limits are recorded for the notes.
        """
        run = self._run
        for pod, alive in self._alive.items():
            destination = destinations[pod]
            if destination.assumption:
                self._scrape_problems.append(TargetAssumption(job, listing.request.address, destination.assumption))
            for endpoint, answered in destination.routes:
                if endpoint.process == PROMETHEUS and (endpoint.pod == NONE or endpoint.pod in self._prometheus_pods):
                    endpoint = endpoint._replace(prometheus=self._prometheus)
                exporters = [exporter for exporter in registry.EXPORTERS if exporter.serves(run, endpoint)]
                answers = [exporter.answers(run, endpoint) for exporter in exporters if exporter.answers]
                if job.sample_limit and self._exceeds_sample_limit(job, listing, endpoint, exporters):
                    reason = f"it exceeds its sample limit of {job.sample_limit}, so every scrape fails"
                    self._scrape_problems.append(TargetAssumption(job, listing.request.address, reason))
                    answers.append(NEVER)
                yield EndpointRoute(endpoint, all_of(answered, alive, listed, *answers)), exporters

    def _exceeds_sample_limit(
        self, job: ScrapeConfig, listing: TargetListing, endpoint: ScrapeEndpoint, exporters: Iterable[Exporter]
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

    def _sources_by_name(self) -> dict[str, list[_MetricSource]]:
        """Index the metric sources by the name under which they are stored after relabeling.

        A source whose stored name depends on its labels has to be read right away.
        """
        sources = defaultdict[str, list[_MetricSource]](list)
        for (job, exporter), pages in self._pages.items():
            for name, stored in _stored_names(job, exporter):
                source = _MetricSource(exporter, name, pages)
                if stored is not None:
                    names = [stored]
                else:
                    names = [dict(series.labels)[NAME] for series in self._read_source(source)]
                for stored_name in dict.fromkeys(filter(None, names)):
                    sources[stored_name].append(source)
        return sources

    @collector_paused()
    def _build_series(self, name: str) -> Iterable[TimeSeries]:
        """Build all series that are stored under the metric *name*."""
        parts = defaultdict[Labels, list[TimeSeries]](list)
        for page in self._up_pages if name == UP else ():
            if series := page.scrapes.sample(tuple(sorted(((NAME, UP), *page.target.labels))), page.target.up):
                parts[series.labels].append(series)
        for source in self._sources.get(name, ()):
            for series in self._read_source(source):
                if (NAME, name) in series.labels:
                    parts[series.labels].append(series)
        return [merge_series(same_labels) for same_labels in parts.values()]

    def _read_source(self, source: _MetricSource) -> Iterator[TimeSeries]:
        """Yield the relabeled series of *source* from each of its pages."""
        exporter, name, pages = source
        job, metric, version = pages[0].target.job, exporter.metrics[name], self._prometheus.version
        lacks_markers = exporter.has_timestamps(name) and job.honor_timestamps and not job.track_timestamps_staleness
        for page in pages:
            for exposed, signal in metric(self._run, page.endpoint):
                labels = stored_labels(job, page.target.labels, name, tuple(exposed.items()), version)
                scrapes = page.scrapes_without_staleness if lacks_markers else page.scrapes
                if labels and (series := scrapes.sample(labels, signal)):
                    yield series


@lru_cache(maxsize=1024)
def _shared_scrapes(grid: ScrapeGrid, windows: tuple[ScrapeWindow, ...], *, marks_stale: bool) -> TargetScrapes:
    """Share the samples of a target between runs. A failure leaves the scrapes of most targets as they were."""
    return TargetScrapes(grid, windows, marks_stale=marks_stale)


@lru_cache(maxsize=1024)
def _stored_names(job: ScrapeConfig, exporter: Exporter) -> list[tuple[str, str | None]]:
    """Pair each metric of *exporter* with its name after relabeling: "" if dropped, None if it depends on labels."""
    return [(name, relabel_metric_name(name, job.metric_relabelings)) for name in exporter.metrics]


@lru_cache(maxsize=2**16)
def _scrape_offset(labels: Labels) -> int:
    """Hash target labels to spread scrapes over their interval, like Target.offset in prometheus scrape/target.go."""
    return object_key("", format_series(labels))


class TargetAssumption(NamedTuple):
    """An assumption (*reason*) about the target at *address* of *job*, made where the input is not conclusive."""

    job: ScrapeConfig
    address: str
    reason: str


def scrape_notes(run: MonitoredRun, prometheus: Prometheus, assumptions: Iterable[TargetAssumption]) -> Iterator[Note]:
    """Yield notes on *assumptions* about targets, on unsupported discovery and on ignored network effects."""
    addresses = defaultdict[tuple[ScrapeConfig, str], dict[str, None]](dict)
    for job, address, reason in assumptions:
        addresses[job, reason][address] = None
    for (job, reason), job_addresses in addresses.items():
        subject = f"target {listed(list(job_addresses), 3)} of job {job.job_name}"
        yield Note(category=ASSUMED, subject=subject, reason=reason, source=job.source)
    for job in prometheus.jobs:
        for role in sorted({discovery.role for discovery in job.discoveries} - set(KNOWN_ROLES)):
            reason = f"discovery by {role} finds no targets"
            yield Note(
                category=NOT_MODELLED,
                subject=f"job {job.job_name}",
                reason=reason,
                source=job.source,
                no_gap=NamedAssumption.PLAIN_MONITORING,
            )
    if prometheus.jobs:
        yield from _network_notes(run, prometheus)


def duplicate_job_notes(jobs_per_endpoint: Iterable[Iterable[ScrapeConfig]]) -> Iterator[Note]:
    """Yield a note for each assumed job that scrapes the same endpoint as a job from the input."""
    pairs = (*permutations(dict.fromkeys(jobs), 2) for jobs in jobs_per_endpoint)
    for assumed, configured in dict.fromkeys(pairs):
        if configured.source and not assumed.source:
            reason = f"it duplicates job {configured.job_name}, so a rule without a job matcher sees each series twice"
            yield Note(category=ASSUMED, subject=f"job {assumed.job_name}", reason=reason, source=configured.source)


def _network_notes(run: MonitoredRun, prometheus: Prometheus) -> Iterator[Note]:
    """Yield notes on NetworkPolicies, slow links and Service changes that scrapes do not account for."""
    if run.health.denials and prometheus.workload is None:
        reason = "the input lacks the pods of Prometheus, so NetworkPolicies are assumed to allow every scrape"
        yield Note(category=ASSUMED, subject="scrapes", reason=reason)
    slowed = (
        degradation.fault
        for degradation in run.timeline.degradations
        if degradation.action in LINK_ACTIONS and not degradation.severs
    )
    for fault in dict.fromkeys(slowed):
        reason = "scrapes over slow or lossy links are assumed to succeed within their timeout"
        yield Note(category=ASSUMED, subject=f"fault {fault}", reason=reason)
    for change in run.state.records.get_or_create(AppliedObjects).services:
        reason = "discovery ignores the labels and annotations that are applied to it during the run"
        yield Note(
            category=NOT_MODELLED,
            subject=f"Service {change.after.key}",
            reason=reason,
            no_gap=NamedAssumption.PLAIN_MONITORING,
        )
