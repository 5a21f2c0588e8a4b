"""The panels of a run with their values: few lines for each, at the times that a picture needs."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.scenario.collected import Collected, collected
from gxsim.analysis.scenario.result import Result
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.prometheus.labels import Labels
from gxsim.monitoring.base.focus import MOST_UNSTEADY_PODS, Focus, focus_of
from gxsim.monitoring.diagnosis.panels import OF_A_LEDGER, OF_ANY_CLUSTER, RATE_INTERVAL, WITH_A_FOCUS, Dashboard, Panel
from gxsim.monitoring.promql.engine import Engine
from gxsim.monitoring.promql.series import Bools, Floats
from gxsim.monitoring.promql.syntax import parse, selectors
from gxsim.monitoring.promql.vectors import QueryError
from gxsim.simulation.results.nodes import coverage_at_start
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.units import listed

MOST_NODES, MOST_PODS = 50, 500  # of a run without a Focus; the series of a pod cost about 1 ms
SCRAPES_PER_RATE = 4  # as in Grafana's $__rate_interval
DECIMALS = 6  # lines that differ only beyond them, by rounding, are equal
NO_SERIES = "this Prometheus has no such series"
NO_USAGE = "the input has no CPU or memory usage"
TOO_MANY_PODS = f"more than {MOST_UNSTEADY_PODS:,} pods change or are not Ready"


class Line(NamedTuple):
    """The *values* that the series with these *names* have in common; NaN where they have none.

    The line that *is_rest* has their sum, highest or lowest value, as its panel says. One that *has_gaps* lacks a
    value at some time at which Prometheus has run long enough for one.
    """

    names: list[str]
    values: Floats
    is_rest: bool = False
    has_gaps: bool = False

    @property
    def changes(self) -> bool:
        return self.has_gaps or bool(np.nanmin(self.values) < np.nanmax(self.values))


class Graph(NamedTuple):
    """A *panel* with its *query* as it was evaluated, and its *lines* or *why_not*."""

    panel: Panel
    query: str
    lines: Sequence[Line] = ()
    why_not: str = ""


class Dashboards(NamedTuple):
    """The graphs of each dashboard at *times_s*; *away_s* are the stretches of the run in which no Prometheus ran."""

    graphs: list[tuple[Dashboard, list[Graph]]]
    times_s: Floats
    away_s: list[tuple[float, float]]
    notes: list[Note]
    focus: Focus | None


@collector_paused()
def dashboards(result: Result, times_s: Floats) -> Dashboards:
    """The dashboards of *result* at *times_s*, and at the times at which Prometheus stops or starts.

    Raises ScenarioError for what is wrong in the configuration of the monitoring.
    """
    state = result.timeline.state
    focus = focus_of(result.timeline) if len(state.nodes) > MOST_NODES or len(state.pod_names) > MOST_PODS else None
    seen = collected(result, focus)
    away_s = _away_s(seen)
    times_s = np.union1d(times_s, np.minimum(away_s, result.timeline.horizon_s))
    reader = _Reader(seen, times_s, away_s, has_usage=not coverage_at_start(result.tables["nodes"]).is_unknown)
    graphs = [
        (dashboard, [reader.graph(WITH_A_FOCUS.get(panel, panel) if focus else panel) for panel in dashboard.panels])
        for dashboard in (OF_A_LEDGER if result.case.model.ledgers else OF_ANY_CLUSTER)
    ]
    drawn = [graph for _, own in graphs for graph in own if graph.lines]
    return Dashboards(graphs, times_s, away_s, [*seen.notes, *_assumptions(seen, drawn)], focus)


class _Reader:
    """Evaluates panels on the series of *seen* at *times_s*; no Grafana gets an answer during *away_s*."""

    def __init__(self, seen: Collected, times_s: Floats, away_s: Sequence[tuple[float, float]], *, has_usage: bool):
        self._seen, self._has_usage = seen, has_usage
        self._engine = Engine(
            seen.store(), version=seen.prometheus.version, lookback_ms=round(seen.prometheus.lookback_s * 1000)
        )
        self._times_ms = np.array([seen.run.unix_ms(time_s) for time_s in times_s.tolist()])
        self._times_s, self._away_s = times_s, away_s

    def _is_away(self, longer_s: float = 0.0) -> Bools:
        """(times,) whether Prometheus is away, or back for less than *longer_s*."""
        is_away = np.zeros(len(self._times_s), bool)
        for from_s, to_s in self._away_s:
            is_away |= (from_s <= self._times_s) & (self._times_s < to_s + longer_s)
        return is_away

    def graph(self, panel: Panel) -> Graph:
        interval_s = max(map(self._seen.interval_s, _metrics(panel)))
        query = panel.query.replace(RATE_INTERVAL, f"{max(1, math.ceil(SCRAPES_PER_RATE * interval_s / 60))}m")
        if panel.needs_usage and not self._has_usage:
            return Graph(panel, query, why_not=NO_USAGE)
        focus = self._seen.run.focus
        if focus and panel.about == "pods" and not focus.with_unsteady_pods:
            return Graph(panel, query, why_not=TOO_MANY_PODS)
        try:
            labels, values, present, _ = self._engine.evaluate(query, self._times_ms)
        except QueryError as error:
            return Graph(panel, query, why_not=f"its query fails: {error}")
        values = np.where(present & np.isfinite(values) & ~self._is_away(), values.round(DECIMALS) + 0.0, np.nan)
        rows = np.flatnonzero(~np.isnan(values).all(axis=1)).tolist()
        if focus and panel.about == "nodes":  # other nodes have the series of only some of their pods
            names = {"", *(self._seen.run.state.nodes[node].name for node in focus.nodes)}
            rows = [row for row in rows if dict(labels[row]).get("node", "") in names]
        if not rows:
            return Graph(panel, query, why_not=NO_SERIES)
        if panel.if_zero and not np.nanmax(np.abs(values[rows])):
            return Graph(panel, query, why_not=panel.if_zero)
        lines = few_lines(*named_rows([labels[row] for row in rows], values[rows]), panel)
        has_scraped = ~self._is_away(SCRAPES_PER_RATE * interval_s)
        gaps = [bool(np.isnan(line.values[has_scraped]).any()) for line in lines]
        return Graph(panel, query, [line._replace(has_gaps=has) for line, has in zip(lines, gaps, strict=True)])


def few_lines(names: Sequence[str], values: Floats, panel: Panel) -> list[Line]:
    """The lines of *panel* for the (series, times) *values*: those that change most, equal ones as one, and the rest.

    A change counts as a share of the highest value, so that a fall to 0 comes first. Where a series has no value and
    others have, that is such a fall.
    """
    alike = dict[bytes, list[int]]()
    for row in sorted(range(len(names)), key=names.__getitem__):
        alike.setdefault(values[row].tobytes(), []).append(row)
    known = np.nan_to_num(values[:, ~np.isnan(values).all(axis=0)])
    change, highest = np.ptp(known, axis=1), known.max(axis=1)
    share = change / np.maximum(np.abs(known).max(axis=1), 10.0**-DECIMALS)
    groups = sorted(alike.values(), key=lambda rows: (-share[rows[0]], -change[rows[0]], -highest[rows[0]]))
    shown = groups if len(groups) <= panel.most_lines else groups[: panel.most_lines - 1]
    lines = [Line([names[row] for row in rows], values[rows[0]]) for rows in shown]
    if others := [row for rows in groups[len(shown) :] for row in rows]:
        lines.append(Line([names[row] for row in others], _folded(values[others], panel.rest), is_rest=True))
    return lines


def _folded(values: Floats, rest: str) -> Floats:
    if rest == "sum":
        return np.where(np.isnan(values).all(axis=0), np.nan, np.nansum(values, axis=0))
    return (np.fmax if rest == "highest" else np.fmin).reduce(values)


def named_rows(labels: Sequence[Labels], values: Floats) -> tuple[list[str], Floats]:
    """The names and values of series; those that follow each other under one name, as pods can, are one."""
    by_name, named = dict[str, list[int]](), dict[str, Floats]()
    for row, own in enumerate(labels):
        by_name.setdefault(_name(_without_address(own)), []).append(row)
    for name, rows in by_name.items():
        if (~np.isnan(values[rows])).sum(axis=0).max() > 1:
            named |= {_name(labels[row]): values[row] for row in rows}
        else:
            named[name] = np.fmax.reduce(values[rows])
    return list(named), np.array(list(named.values()))


def _without_address(labels: Labels) -> Labels:
    """*labels* without ``instance`` where they name a node, a pod or a database."""
    is_named = any(name in ("node", "pod", "database") for name, _ in labels)
    return tuple(label for label in labels if label[0] != "instance") if is_named else labels


def _name(labels: Labels) -> str:
    """``shop/cart``."""
    return "/".join(value for _, value in sorted(labels, key=lambda label: label[0] != "namespace"))


def _metrics(panel: Panel) -> list[str]:
    return [selector.name for selector in selectors(parse(panel.query.replace(RATE_INTERVAL, "1m")))]


def _away_s(seen: Collected) -> list[tuple[float, float]]:
    lives_s = sorted(life for replica in seen.replicas for life in replica.lives_s)
    ends_s, starts_s = [0.0, *(to_s for _, to_s in lives_s)], [*(from_s for from_s, _ in lives_s), math.inf]
    return [(end_s, start_s) for end_s, start_s in zip(ends_s, starts_s, strict=True) if end_s < start_s]


def _assumptions(seen: Collected, graphs: Sequence[Graph]) -> list[Note]:
    """What the metrics of *graphs* rest on; those with the same assumption share a note."""
    metrics = dict[str, set[str]]()
    for metric in (metric for graph in graphs for metric in _metrics(graph.panel)):
        for reason in seen.assumptions(metric):
            metrics.setdefault(reason, set()).add(metric)
    return [Note(category=ASSUMED, subject=listed(sorted(names)), reason=reason) for reason, names in metrics.items()]
