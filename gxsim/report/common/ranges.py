"""Tables of the ranges over several runs, and of availability within a run."""

import math
from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from gxsim.analysis.questions.scenario.result import Result
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import duration, format_availability, listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, GROUP, PATH, SERVICE
from gxsim.simulation.results import ranges as metrics
from gxsim.simulation.results.health import UPTIME, UPTIME_KINDS, UptimeRow
from gxsim.simulation.results.ranges import RangeRow

FORMATS: Mapping[str, Callable[[float], str]] = {"duration": duration, "percent": "{:.1f}%".format}
METRIC_NAMES = {
    metrics.DETECTED: "time to NotReady",
    metrics.WITHOUT: "pod downtime",
    metrics.NO_ENDPOINT: "no ready endpoint",
    metrics.NO_POD: "no ready pod",
    metrics.UNAVAILABLE: "downtime",
    metrics.SKEW: "final skew",
    metrics.WRITE_GAP: "write pause",
    metrics.BACK: "recovery time",
    metrics.LAST_BACK: "last recovery",
    metrics.SUCCEEDED: "completed Jobs",
    metrics.FAILED: "failed Jobs",
    metrics.SKIPPED: "skipped runs",
    metrics.LATE: "late runs",
    metrics.NO_SUCCESS: "time without success",
    metrics.TOOK: "run time",
    metrics.LASTS: "duration",
    metrics.NOT_ANSWERED: "error rate",
    metrics.OUTBOX: "largest outbox",
    metrics.COMMIT_P99: "p99 to commit",
    metrics.LOST: "lost commands",
    metrics.MAY_FAIL_FOR: "possible downtime",
    metrics.NO_MAJORITY: "no quorum",
}
NAMED_WITH_KIND = (PATH, CHANNEL, metrics.USERS, metrics.PHASE, CONTROL_PLANE.kind)


def span(metric: RangeRow) -> str:
    """Format a row of ``ranges`` as ``7m37s–17m13s``, or return an empty string if all runs agree."""
    low, high = _format(metric, metric.low), _format(metric, metric.high)
    return "" if low == high else f"{low}–{high}"


def _format(metric: RangeRow, value: float | None) -> str:
    if value is None:
        return "–"
    if value == math.inf and metric.measure == metrics.UNAVAILABLE:
        return "permanent"
    if metric.unit in FORMATS:
        return FORMATS[metric.unit](value)
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.4g}"


def grid_of_ranges(ranges: Table[RangeRow] | None, seed: int, runs: int) -> Grid:
    """Tabulate the metrics that differ between *runs* runs from *seed* on, the widest range first."""
    by_key = metrics.index_ranges(ranges)
    varying = [
        metric
        for metric in by_key.values()
        if span(metric) and metric.kind != metrics.EXPECTATION and metric.measure not in metrics.FLAGS
        if not _repeats_downtime(metric, by_key)
    ]
    varying.sort(key=lambda metric: (metric.unit != "count", metric.low - metric.high))
    rows = tuple(
        row(
            _title(metric) if metric.kind in NAMED_WITH_KIND else metric.object,
            _metric_name(metric),
            _format(metric, metric.first),
            _format(metric, metric.median),
            span(metric),
            "first" if metric.high_seed == seed else str(metric.high_seed),  # --seed would break ties at random
        )
        for metric in varying
    )
    values = (Heading(title, numeric=True) for title in ("First run", "Median", "Range", "Worst seed"))
    return Grid(
        name="ranges",
        title=f"Ranges over {runs} runs",
        legend=f"Metrics that differ between seeds {seed} to {seed + runs - 1}.",
        columns=(Heading("Object"), Heading("Metric"), *values),
        rows=rows,
    )


def request_range_grids(ranges: Table[RangeRow] | None, seed: int, runs: int) -> list[Grid]:
    """Return the table of ranges, or no table for a single run."""
    return [] if ranges is None else [grid_of_ranges(ranges, seed, runs)]


def _metric_name(metric: RangeRow) -> str:
    if (metric.kind, metric.measure) == (GROUP, metrics.UNAVAILABLE):
        return METRIC_NAMES[metrics.NO_MAJORITY]
    return METRIC_NAMES.get(metric.measure, metric.measure.replace("_", " "))


def _repeats_downtime(metric: RangeRow, by_key: Mapping[Any, RangeRow]) -> bool:
    """Return True if *metric* is a Service's time without endpoints and has the same range as its downtime."""
    downtime = by_key.get((SERVICE, metric.object, metrics.UNAVAILABLE))
    return metric.measure == metrics.NO_ENDPOINT and downtime is not None and span(downtime) == span(metric)


def _title(item: RangeRow | UptimeRow) -> str:
    if item.kind == CONTROL_PLANE.kind:
        return "Control plane"
    return f"{'Consensus group' if item.kind == GROUP else item.kind} {item.object}"


def of_first_run(grid: Grid, runs: int) -> Grid:
    """Say in the title of *grid* that it shows only the first of several *runs*."""
    return replace(grid, title=f"{grid.title} (first run)") if runs > 1 else grid


def format_uptime(percent: float) -> str:
    """Format the availability within a run. Unlike an estimate, it can be perfect."""
    return "100%" if math.isclose(percent, 100) else format_availability(percent)


def uptime_grid(result: Result) -> Grid:
    """Tabulate the availability of each object that goes down in some run, unless it is always down."""

    def lowest(item: UptimeRow) -> float:
        return (item.available_low_percent or 0.0) if result.runs > 1 else item.available_percent

    failing = [item for item in UPTIME.read(result.tables) if lowest(item) < 100]
    failing = [item for item in failing if item.available_percent or item.available_high_percent]
    groups = defaultdict[tuple[str, ...], list[UptimeRow]](list)
    for item in sorted(failing, key=lambda item: (UPTIME_KINDS.index(item.kind), lowest(item))):
        cells = [format_uptime(item.available_percent)]
        cells += [duration(item.failing_s or None), str(item.outages), duration(item.longest_s or None)]
        if result.runs > 1:
            shares = (item.available_low_percent, item.available_high_percent, item.available_mean_percent)
            low, high, mean = (format_uptime(share or 0.0) for share in shares)
            cells += ["–".join(dict.fromkeys((low, high))), mean]
        groups[item.kind, *cells].append(item)
    rows = []
    for (_, available, *others), items in groups.items():
        name = listed([_title(item) for item in items], 1)
        rows.append(row(name, Cell(available, "warn"), *others))
    titles = ["Available", "Downtime", "Outages", "Longest"]
    if result.runs > 1:
        titles += [f"In {result.runs} runs", "Mean"]
    columns = (Heading("Object"), *(Heading(title, numeric=True) for title in titles))
    title = f"Availability over {duration(result.case.scenario.horizon_s)}"
    return Grid(name="uptime", title=title, columns=columns, rows=tuple(rows))
