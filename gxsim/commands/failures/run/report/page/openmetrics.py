"""Export the Prometheus series of a run for ``promtool tsdb create-blocks-from openmetrics``."""

import math
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.scraped_series import ScrapedSeries, collect_series
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.model.base.notes import NOT_MODELLED, NoGap, Note
from gxsim.model.prometheus.labels import NAME
from gxsim.monitoring.promql.series import QueryError, TimeSeries
from gxsim.monitoring.promql.store import SeriesStore
from gxsim.monitoring.promql.syntax import VectorSelector, parse
from gxsim.monitoring.rules.manager import evaluate_run
from gxsim.monitoring.scrape.openmetrics import encode_openmetrics, samples_from
from gxsim.util.atomic_write import check_output_file, write_file
from gxsim.util.units import human_bytes

MAX_SAMPLES = 50_000_000  # about 11 GB; promtool reads the whole file once for each block
SERVER = "prometheus --config.file=/dev/null --storage.tsdb.path=blocks --storage.tsdb.retention.time=10y"
EXAMPLE = """'{__name__=~"up|kube_node_.*|kube_deployment_.*"}'"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Export:
    """A written OpenMetrics file. ``interval_s`` is the longest scrape or evaluation interval of its series."""

    path: Path
    series: int
    samples: int
    start: datetime
    end: datetime
    interval_s: float
    notes: tuple[Note, ...]


def write_openmetrics(result: Result, path: str | Path, *, match: str | Sequence[str] = ()) -> Export:
    """Write the series that the cluster's Prometheus scrapes and records during a run.

    An input without a Prometheus gets one with the jobs of kube-prometheus.

    Parameters
    ----------
    result
        The result of ``run``.
    path
        The file to write. It is replaced atomically.
    match
        Series selectors such as ``{job="kubelet"}``. By default, all series are written.

    Returns
    -------
    Export
        The path, the number of series and samples, and the time range.

    Raises
    ------
    ScenarioError
        If there are no samples, or more than 50 million.

    Examples
    --------
    >>> export = gxsim.write_openmetrics(gxsim.run("shop.yaml"), "series.om", match="kube_node_info")
    >>> export.series  # one per node
    3
    """
    path, match = Path(path).expanduser(), ([match] if isinstance(match, str) else match)
    check_export(result.case, path, match)
    scraped = collect_series(result)
    notes = (*scraped.notes, *_evaluate_rules(scraped))
    start_ms, end_ms = scraped.run.unix_ms(0.0), scraped.run.unix_ms(result.timeline.horizon_s)
    kept, samples = [], 0
    for series in _selected(scraped.store(), match, start_ms):
        kept.append(series)
        samples += int(series.count.sum())
        if samples > MAX_SAMPLES:
            remedy = f"give the scenario a shorter horizon, or select series: --match {EXAMPLE}"
            raise ScenarioError(str(path), f"would have more than {MAX_SAMPLES:,} samples; {remedy}")
    if not kept:
        why = f"no series matches {' or '.join(match)}" if match else "Prometheus scrapes nothing in this run"
        raise ScenarioError(str(path), f"would be empty: {why}")
    write_file(path, encode_openmetrics(kept, lambda metric: "; ".join(scraped.assumptions(metric))))
    start, end = (datetime.fromtimestamp(time_ms / 1000, UTC) for time_ms in (start_ms, end_ms))
    step_ms = max(int(series.step_ms[series.count > 1].max(initial=0)) for series in kept)
    interval_s = step_ms / 1000 or scraped.prometheus.lookback_s
    return Export(
        path=path, series=len(kept), samples=samples, start=start, end=end, interval_s=interval_s, notes=notes
    )


def check_export(case: Case, path: Path, match: Sequence[str]) -> None:
    """Raise ScenarioError for a bad *path* or *match*, before *case* is simulated."""
    check_output_file(path, case.file_names)
    for text in match:
        _selector(text)


def export_lines(export: Export) -> Iterator[str]:
    """Yield the lines that say what was written and how to open it in Grafana."""
    path, lookback = export.path, f"{math.floor(export.interval_s) + 1}s"
    size = f", {human_bytes(path.stat().st_size)}" if path.is_file() else ""
    yield f"Written: {path} ({export.series:,} series, {export.samples:,} samples{size})"
    yield from (f"  {note.category}: {note.subject}: {note.reason}" for note in export.notes)
    yield "  The # HELP line of each metric lists its assumptions."
    yield f"  OpenMetrics has no staleness markers, so a series stays visible for {lookback} after it ends."
    yield "Build a TSDB from it, and add it to Grafana as the data source http://localhost:9090:"
    yield f"  promtool tsdb create-blocks-from openmetrics --max-block-duration=18h {shlex.quote(str(path))} blocks"
    yield f"  {SERVER} --query.lookback-delta={lookback}"
    yield f"In Grafana choose the time zone UTC and {export.start:%Y-%m-%d %H:%M:%S} to {export.end:%Y-%m-%d %H:%M:%S}."


def _evaluate_rules(scraped: ScrapedSeries) -> list[Note]:
    """Add ALERTS and the recorded series to the stores, and return a note on each unsupported rule."""
    unsupported = {
        rule.name: reason
        for replica in scraped.replicas
        for rule, reason in evaluate_run(scraped.run, replica, every_rule=True).unsupported.items()
    }
    return [
        Note(category=NOT_MODELLED, subject=f"rule {name}", reason=why, no_gap=NoGap.NOT_ASKED)
        for name, why in unsupported.items()
    ]


def _selected(store: SeriesStore, match: Sequence[str], from_ms: int) -> Iterator[TimeSeries]:
    """Yield the series that *match* and have samples from *from_ms* on, sorted by name and labels."""
    selectors = [_selector(text).matchers for text in match] or [()]
    for name in store.names:
        if not any(
            all(matcher.matches(name) for matcher in matchers if matcher.name == NAME) for matchers in selectors
        ):
            continue
        for series in sorted(store.series_named(name), key=lambda series: series.labels):
            labels = dict(series.labels)
            if any(all(rule.matches(labels.get(rule.name, "")) for rule in matchers) for matchers in selectors):
                within = samples_from(series, from_ms)
                if len(within.count):
                    yield within


def _selector(text: str) -> VectorSelector:
    expected = f"expected a selector of series, such as {EXAMPLE}"
    try:
        selector = parse(text)
    except QueryError as error:
        raise ScenarioError(f"--match {text}", f"{error}; {expected}") from None
    if not isinstance(selector, VectorSelector) or selector.offset_ms or selector.at is not None:
        raise ScenarioError(f"--match {text}", expected)
    return selector
