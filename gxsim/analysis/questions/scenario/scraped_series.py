"""Collect the series that Grafana would read during a run, from the cluster's main Prometheus."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, partial

from gxsim.analysis.questions.scenario.result import Result
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NoGap, Note
from gxsim.model.prometheus.prometheus import Prometheus, ScrapeConfig
from gxsim.monitoring.base.exporter import Exporter
from gxsim.monitoring.base.focus import SeriesFocus
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.promql.series import TimeSeries
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.scrape.sampling import merge_series
from gxsim.monitoring.scrape.scraped import ScrapedReplica
from gxsim.monitoring.scraper import UP, scrape_run
from gxsim.simulation.dependencies.health import Health
from gxsim.util.grouping import group_by
from gxsim.util.units import listed


@dataclass(frozen=True, kw_only=True)
class ScrapedSeries:
    """What the *replicas* of *prometheus* scraped during *run*. No two of these replicas run at the same time."""

    run: MonitoredRun
    prometheus: Prometheus
    replicas: tuple[ScrapedReplica, ...]
    notes: tuple[Note, ...]

    def store(self) -> SeriesStore:
        """Merge the replicas' series into one Store, with one series per label set."""
        stores = [replica.store for replica in self.replicas]
        return SeriesStore({name for store in stores for name in store.names}, partial(_merge_series, stores))

    def assumptions(self, metric: str) -> list[str]:
        """Return the assumptions behind the values of *metric*."""
        texts = (exporter.assumption(metric) for _, exporter in self._scrapes if metric in exporter.metrics)
        return list(dict.fromkeys(filter(None, texts)))

    def interval_s(self, metric: str) -> float:
        """Return the longest scrape interval of *metric*, or 0 if no exporter has it."""
        if metric == UP:
            return max((job.interval_s for job in self.prometheus.jobs), default=0.0)
        return max((job.interval_s for job, exporter in self._scrapes if metric in exporter.metrics), default=0.0)

    @cached_property
    def _scrapes(self) -> list[tuple[ScrapeConfig, Exporter]]:
        """The distinct pairs of a scrape job and an exporter that it scrapes, over all replicas."""
        targets = (target for replica in self.replicas for target in replica.targets)
        return list(dict.fromkeys((target.job, exporter) for target in targets for exporter in target.exporters))


def collect_series(result: Result, focus: SeriesFocus | None = None) -> ScrapedSeries:
    """Scrape *result* with the Prometheus that has the most jobs, or with kube-prometheus defaults if there is none.

    Raise ScenarioError if the monitoring configuration is invalid.
    """
    case, setup = result.case, monitoring_setup(result.case, at_least_one=True)
    health = Health(result.timeline, case.model, result.services)
    run = MonitoredRun(
        case=case,
        health=health,
        tables=result.tables,
        histories=result.histories,
        traffic=result.traffic,
        ledgers=result.ledgers,
        focus=focus,
    )
    prometheus = max(setup.prometheuses, key=lambda instance: len(instance.jobs))
    all_replicas = scrape_run(run, prometheus)
    replicas = _choose_replicas(all_replicas, result.timeline.horizon_s)
    others = [instance.name for instance in setup.prometheuses if instance is not prometheus]
    others += [replica.name for replica in all_replicas if replica not in replicas]
    notes = [
        *(note for note in setup.notes if note.first or note.category == ASSUMED),
        *(note for replica in replicas for note in replica.notes),
        *_replica_notes(replicas, others),
    ]
    unique = {(note.subject, note.reason): note for note in notes}
    return ScrapedSeries(run=run, prometheus=prometheus, replicas=tuple(replicas), notes=tuple(unique.values()))


def _choose_replicas(replicas: Sequence[ScrapedReplica], horizon_s: float) -> list[ScrapedReplica]:
    """Choose the longest-running replica, and further ones whose lifetimes do not overlap those chosen."""

    def running_s(replica: ScrapedReplica) -> float:
        return sum(min(to_s, horizon_s) - max(from_s, 0.0) for from_s, to_s in replica.lifetimes_s)

    chosen: list[ScrapedReplica] = []
    for replica in sorted(replicas, key=running_s, reverse=True):
        taken_s = [life for other in chosen for life in other.lifetimes_s]
        if not any(
            from_s < end_s and start_s < to_s for from_s, to_s in replica.lifetimes_s for start_s, end_s in taken_s
        ):
            chosen.append(replica)
    return chosen


def _replica_notes(replicas: Sequence[ScrapedReplica], others: Sequence[str]) -> Iterator[Note]:
    """Yield notes on the instances that are left out, and on samples that a restart would have lost."""
    name = replicas[0].name
    if others:
        reason = f"only the series of {name} are used"
        yield Note(
            category=LEFT_OUT,
            subject=f"the series of {listed(others)}",
            reason=reason,
            first=True,
            no_gap=NoGap.NOT_ASKED,
        )
    if len(replicas) > 1 and not replicas[0].prometheus.keeps_data:
        reason = "they are shown, although a replacement pod starts without them"
        yield Note(category=ASSUMED, subject="samples of failed Prometheus pods", reason=reason, first=True)


def _merge_series(stores: Sequence[SeriesStore], name: str) -> Iterator[TimeSeries]:
    """Yield the series of the metric *name* from all *stores*, merging those with equal labels."""
    parts = group_by((series for store in stores for series in store.series_named(name)), lambda series: series.labels)
    return map(merge_series, parts.values())
