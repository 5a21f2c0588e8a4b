"""Evaluate dashboard panels on the series of a run, reduced to the few lines that a chart can show."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.scraped_series import ScrapedSeries, collect_series
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.base.focus import MAX_UNSTEADY_PODS, SeriesFocus, select_focus
from gxsim.monitoring.diagnosis.panels import (
    CLUSTER_DASHBOARDS,
    FOCUS_SUBSTITUTES,
    LEDGER_DASHBOARDS,
    RATE_INTERVAL,
    Dashboard,
    DashboardPanel,
)
from gxsim.monitoring.promql.engine import PromQLEngine
from gxsim.monitoring.promql.series import Bools, Floats, QueryError
from gxsim.monitoring.promql.syntax import find_selectors, parse
from gxsim.simulation.results.nodes import NODES, initial_usage_coverage
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.grouping import group_by
from gxsim.util.units import listed

MAX_NODES, MAX_PODS = 50, 500  # larger runs get a Focus; a pod's series cost about 1 ms
SCRAPES_PER_RATE = 4  # as in Grafana's $__rate_interval
DECIMALS = 6  # lines are compared after rounding to this precision
NO_SERIES = "this Prometheus has no such series"
NO_USAGE = "the input has no CPU or memory usage"
TOO_MANY_PODS = f"more than {MAX_UNSTEADY_PODS:,} pods change or are not Ready"


class ChartLine(NamedTuple):
    """One line of a chart: the *values* shared by the series in *names*, with NaN for missing samples.

    The line with *is_rest* aggregates the remaining series. *has_gaps* means that samples are missing although
    Prometheus had been running long enough.
    """

    names: list[str]
    values: Floats
    is_rest: bool = False
    has_gaps: bool = False

    @property
    def changes(self) -> bool:
        """True if the line has gaps or is not constant."""
        return self.has_gaps or bool(np.nanmin(self.values) < np.nanmax(self.values))


class PanelData(NamedTuple):
    """A *panel* with its evaluated *query*, and either its *lines* or the reason why it has none."""

    panel: DashboardPanel
    query: str
    lines: Sequence[ChartLine] = ()
    why_not: str = ""


class Dashboards(NamedTuple):
    """The panels of each dashboard, sampled at *times_s*. No Prometheus ran during the intervals *downtimes_s*."""

    graphs: list[tuple[Dashboard, list[PanelData]]]
    times_s: Floats
    downtimes_s: list[tuple[float, float]]
    notes: list[Note]
    focus: SeriesFocus | None


@collector_paused()
def evaluate_dashboards(result: Result, times_s: Floats) -> Dashboards:
    """Evaluate the dashboards of *result* at *times_s*, and whenever Prometheus stops or starts.

    Raise ScenarioError if the monitoring configuration is invalid.
    """
    state = result.timeline.state
    focus = select_focus(result.timeline) if len(state.nodes) > MAX_NODES or len(state.pod_names) > MAX_PODS else None
    scraped = collect_series(result, focus)
    downtimes_s = _prometheus_downtimes_s(scraped)
    times_s = np.union1d(times_s, np.minimum(downtimes_s, result.timeline.horizon_s))
    reader = _PanelEvaluator(
        scraped, times_s, downtimes_s, has_usage=not initial_usage_coverage(NODES.read(result.tables)).is_unknown
    )
    graphs = []
    for dashboard in LEDGER_DASHBOARDS if result.case.model.ledgers else CLUSTER_DASHBOARDS:
        shown = (FOCUS_SUBSTITUTES.get(panel, panel) if focus else panel for panel in dashboard.panels)
        graphs.append((dashboard, [reader.evaluate(panel) for panel in shown]))
    drawn = [graph for _, panels in graphs for graph in panels if graph.lines]
    return Dashboards(graphs, times_s, downtimes_s, [*scraped.notes, *_assumption_notes(scraped, drawn)], focus)


class _PanelEvaluator:
    """Evaluate panels on the *scraped* series at *times_s*. Queries return nothing during *downtimes_s*."""

    def __init__(
        self, scraped: ScrapedSeries, times_s: Floats, downtimes_s: Sequence[tuple[float, float]], *, has_usage: bool
    ):
        self._scraped, self._has_usage = scraped, has_usage
        self._engine = PromQLEngine(
            scraped.store(), version=scraped.prometheus.version, lookback_ms=round(scraped.prometheus.lookback_s * 1000)
        )
        self._times_ms = np.array([scraped.run.unix_ms(time_s) for time_s in times_s.tolist()])
        self._times_s, self._downtimes_s = times_s, downtimes_s

    def _is_down(self, warm_up_s: float = 0.0) -> Bools:
        """Return a mask of the sample times at which Prometheus is down, or restarted less than *warm_up_s* ago."""
        is_down = np.zeros(len(self._times_s), bool)
        for from_s, to_s in self._downtimes_s:
            is_down |= (from_s <= self._times_s) & (self._times_s < to_s + warm_up_s)
        return is_down

    def evaluate(self, panel: DashboardPanel) -> PanelData:
        """Run the panel's query, and return its lines or the reason why there are none."""
        interval_s = max(map(self._scraped.interval_s, _metrics(panel)))
        query = panel.query.replace(RATE_INTERVAL, f"{max(1, math.ceil(SCRAPES_PER_RATE * interval_s / 60))}m")
        if panel.needs_usage and not self._has_usage:
            return PanelData(panel, query, why_not=NO_USAGE)
        focus = self._scraped.run.focus
        if focus and panel.about == "pods" and not focus.with_unsteady_pods:
            return PanelData(panel, query, why_not=TOO_MANY_PODS)
        try:
            labels, values, present, _ = self._engine.evaluate(query, self._times_ms)
        except QueryError as error:
            return PanelData(panel, query, why_not=f"its query fails: {error}")
        values = np.where(present & np.isfinite(values) & ~self._is_down(), values.round(DECIMALS) + 0.0, np.nan)
        rows = np.flatnonzero(~np.isnan(values).all(axis=1)).tolist()
        if focus and panel.about == "nodes":  # other nodes have the series of only some of their pods
            names = {"", *(self._scraped.run.state.nodes[node].name for node in focus.nodes)}
            rows = [row for row in rows if dict(labels[row]).get("node", "") in names]
        if not rows:
            return PanelData(panel, query, why_not=NO_SERIES)
        if panel.if_zero and not np.nanmax(np.abs(values[rows])):
            return PanelData(panel, query, why_not=panel.if_zero)
        lines = select_lines(*name_series([labels[row] for row in rows], values[rows]), panel)
        has_scraped = ~self._is_down(SCRAPES_PER_RATE * interval_s)
        gaps = [bool(np.isnan(line.values[has_scraped]).any()) for line in lines]
        return PanelData(
            panel, query, [line._replace(has_gaps=has_gaps) for line, has_gaps in zip(lines, gaps, strict=True)]
        )


def select_lines(names: Sequence[str], values: Floats, panel: DashboardPanel) -> list[ChartLine]:
    """Reduce the (series, times) *values* to the panel's line limit, keeping the series that change most.

    Equal series share a line, and the remainder is aggregated into one. Change is relative to the highest value, so a
    drop to 0 ranks first. A missing sample counts as 0 if other series have one.
    """
    by_values = group_by(sorted(range(len(names)), key=names.__getitem__), lambda row: values[row].tobytes())
    known = np.nan_to_num(values[:, ~np.isnan(values).all(axis=0)])
    change, highest = np.ptp(known, axis=1), known.max(axis=1)
    share = change / np.maximum(np.abs(known).max(axis=1), 10.0**-DECIMALS)
    groups = sorted(by_values.values(), key=lambda rows: (-share[rows[0]], -change[rows[0]], -highest[rows[0]]))
    shown = groups if len(groups) <= panel.max_lines else groups[: panel.max_lines - 1]
    lines = [ChartLine([names[row] for row in rows], values[rows[0]]) for rows in shown]
    if others := [row for rows in groups[len(shown) :] for row in rows]:
        lines.append(ChartLine([names[row] for row in others], _aggregate(values[others], panel.rest), is_rest=True))
    return lines


def _aggregate(values: Floats, rest: str) -> Floats:
    """Aggregate series by "sum", "highest" or "lowest", ignoring NaN."""
    if rest == "sum":
        return np.where(np.isnan(values).all(axis=0), np.nan, np.nansum(values, axis=0))
    return (np.fmax if rest == "highest" else np.fmin).reduce(values)


def name_series(labels: Sequence[Labels], values: Floats) -> tuple[list[str], Floats]:
    """Return a display name and the values of each series. Non-overlapping series with the same name are merged."""
    named = dict[str, Floats]()
    for name, rows in group_by(range(len(labels)), lambda row: _name(_without_address(labels[row]))).items():
        if (~np.isnan(values[rows])).sum(axis=0).max() > 1:
            named |= {_name(labels[row]): values[row] for row in rows}
        else:
            named[name] = np.fmax.reduce(values[rows])
    return list(named), np.array(list(named.values()))


def _without_address(labels: Labels) -> Labels:
    """Drop the label ``instance`` if the other labels identify a node, a pod or a database."""
    is_named = any(name in ("node", "pod", "database") for name, _ in labels)
    return tuple(label for label in labels if label[0] != "instance") if is_named else labels


def _name(labels: Labels) -> str:
    """Join the label values with the namespace first, as in ``shop/cart``."""
    return "/".join(value for _, value in sorted(labels, key=lambda label: label[0] != "namespace"))


def _metrics(panel: DashboardPanel) -> list[str]:
    """Return the names of the metrics that the panel's query reads."""
    return [selector.name for selector in find_selectors(parse(panel.query.replace(RATE_INTERVAL, "1m")))]


def _prometheus_downtimes_s(scraped: ScrapedSeries) -> list[tuple[float, float]]:
    """Return the intervals in which no chosen Prometheus replica runs."""
    lives_s = sorted(life for replica in scraped.replicas for life in replica.lifetimes_s)
    ends_s, starts_s = [0.0, *(to_s for _, to_s in lives_s)], [*(from_s for from_s, _ in lives_s), math.inf]
    return [(end_s, start_s) for end_s, start_s in zip(ends_s, starts_s, strict=True) if end_s < start_s]


def _assumption_notes(scraped: ScrapedSeries, graphs: Sequence[PanelData]) -> list[Note]:
    """Return one note per assumption behind the metrics in *graphs*."""
    metrics = dict[str, set[str]]()
    for metric in (metric for graph in graphs for metric in _metrics(graph.panel)):
        for reason in scraped.assumptions(metric):
            metrics.setdefault(reason, set()).add(metric)
    return [Note(category=ASSUMED, subject=listed(sorted(names)), reason=reason) for reason, names in metrics.items()]
