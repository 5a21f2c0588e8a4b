"""Detail tables about requests: success rate, latency, utilisation and capacity."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.questions.scenario.traffic_problems import Problem, Tables, all_users, format_rate, step_name
from gxsim.model.base.table import Table
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Population
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.unknown import NO_VALUE, UNKNOWN_CELL, percent_cell
from gxsim.report.text.formatting import latency, listed, percent
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, heading, row
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.traffic.results.saturation import SaturationRow
from gxsim.traffic.results.tables import (
    ALL,
    FAILURES,
    PATHS,
    QUANTILES,
    DelayModelRow,
    LoadLatencyRow,
    NodeTrafficRow,
    PathRow,
    StationRow,
    WaterfallRow,
)

TOO_FEW = Cell("too few", "quiet")
UNBOUNDED = Cell("unbounded", "bad")
MAIN_QUANTILES = ("p50", "p99")
GOOD_PERCENT = 99.0  # success rate shown in green; not a verdict
MIN_FAILURE_SHARE = 0.0005  # rarer causes are not listed
PHASE_MEANINGS = {
    "degraded": "slowed only",
    "undetected": "dead endpoints still get traffic",
    "outage": "detected, not yet over",
    "stopped": "no responses",
}


def request_grids(tables: Tables, model: Model) -> list[Grid]:
    """Return the detail tables for the requests of a run. Empty if it simulated none."""
    if "paths" not in tables:
        return []
    return [users_grid(tables["paths"], model.populations), paths_grid(tables["paths"]), *timing_grids(tables, model)]


def timing_grids(tables: Tables, model: Model) -> list[Grid]:
    """Return the tables that depend entirely on service times."""
    return [
        capacity_grid(tables["saturation"], model.populations),
        _latency_grid(tables["paths"]),
        _waterfall_grid(tables["waterfall"], has_network=model.network is not None),
        _stations_grid(tables["stations"]),
        _nodes_grid(tables["traffic_nodes"]),
    ]


def users_grid(table: Table[PathRow], populations: Sequence[Population] = ()) -> Grid:
    """Tabulate success rate and latency by population and phase."""
    phases = [phase for phase in table.records() if phase.path == ALL]
    shown = {phase.phase for phase in phases}
    legend = "; ".join(f"{name}: {meaning}" for name, meaning in PHASE_MEANINGS.items() if name in shown)
    title = f"Requests by users{_describe_load(populations)}"
    columns = "population", "phase", (heading(PATHS["rate"], 92), _rate), *_list_outcome_columns()
    return draw_table(table, title, *columns, rows=phases, legend=legend and f"Phase {legend}.")


def paths_grid(table: Table[PathRow]) -> Grid:
    """Tabulate success rate and latency by path and phase."""
    users = all_users(table)
    phases = (phase for phase in table.records() if phase.path != ALL and phase.population in users and phase.sent)
    grid = draw_table(table, "Requests by path", "path", "phase", *_list_outcome_columns(), rows=phases)
    return replace(grid, name="paths-detail")


def without_columns(grid: Grid, titles: Iterable[str]) -> Grid:
    """Drop the columns with these *titles*."""
    dropped = set(titles)
    kept = [index for index, column in enumerate(grid.columns) if column.title not in dropped]
    rows = tuple(tuple(cells[index] for index in kept) for cells in grid.rows)
    return replace(grid, columns=tuple(grid.columns[index] for index in kept), rows=rows)


def _describe_load(populations: Sequence[Population]) -> str:
    """Return the configured load in parentheses, or nothing if all requests come from traces."""
    parts = []
    if users := sum(population.users for population in populations):
        parts.append(f"{users:,} concurrent users")
    if rate := sum(population.rate for population in populations if population.trace is None):
        parts.append(f"{rate:g} requests/s")
    if not parts:
        return ""
    parts += [name for name in ("profile", "bursts", "trace") if any(getattr(group, name) for group in populations)]
    return f" (load: {', '.join(parts)})"


def _rate(phase: PathRow) -> str:
    if phase.attempts is not None and phase.attempts > phase.sent:
        return f"{format_rate(phase.rate)} ({format_rate(phase.attempts / phase.lasts_s)} with retries)"
    return format_rate(phase.rate)


def _list_outcome_columns() -> list[DrawnColumn[PathRow]]:
    return [
        ("answered_percent", success_cell),
        *((f"{name}_s", partial(quantile_cell, name=name)) for name in MAIN_QUANTILES),
        (Heading("Failures", min_terminal_width=100), _failures),
    ]


def success_cell(phase: PathRow) -> Cell:
    """Format the success rate of *phase* without rounding it up to 100%."""
    success = phase.answered_percent
    if success is None:
        return NO_VALUE
    tone: Tone = "warn" if success > 50 else "bad"
    text = f"{min(success, 99.99):.2f}%" if 0 < success < 100 else f"{success:.0f}%"
    return Cell(text, "good" if success >= GOOD_PERCENT and not phase.excess else tone)


def _failures(phase: PathRow) -> str:
    counts = Counter(phase.failures).most_common()
    shares = [
        f"{percent(100 * count / phase.sent)} {FAILURES[cause]}"
        for cause, count in counts
        if count and count >= MIN_FAILURE_SHARE * phase.sent
    ]
    return listed(shares, 3) if shares else "–"


def quantile_cell(phase: PathRow, name: str, *, with_interval: bool = False) -> Cell:
    """Format the latency quantile *name* of *phase*. *with_interval* adds its margin of error if that exceeds 1%."""
    if not phase.answered:
        return NO_VALUE
    if phase.is_endless(name):
        return UNBOUNDED
    if phase.mean_s is None:
        return UNKNOWN_CELL
    value_s, low_s, high_s = phase.get_quantile_s(name)
    if (
        with_interval
        and value_s
        and low_s is not None
        and high_s
        and (margin_s := (high_s - low_s) / 2) > 0.01 * value_s
    ):
        return Cell(f"{latency(value_s)} ±{100 * margin_s / value_s:.0f}%")
    return _latency(value_s)


def _latency(seconds: float | None) -> Cell:
    if seconds is None:
        return TOO_FEW
    return Cell(latency(seconds if seconds >= 1e-6 else 0.0))


def _latency_grid(table: Table[PathRow]) -> Grid:
    grid = draw_table(
        table.keep(lambda phase: phase.path == ALL and phase.mean_s is not None),
        "Latency",
        "population",
        "phase",
        *((f"{name}_s", partial(quantile_cell, name=name, with_interval=True)) for name in QUANTILES),
        legend="± is the 95% confidence interval, shown if it exceeds 1%.",
    )
    return replace(grid, name="latency")


def _waterfall_grid(table: Table[WaterfallRow], *, has_network: bool) -> Grid:
    """Tabulate the mean network, queueing and service time of each step before any fault."""
    users = all_users(table)
    return draw_table(
        table.keep(lambda step: step.population in users and step.phase == "before"),
        "Mean latency by step, before any fault",
        "path",
        "step",
        ("travel_s", lambda step: _latency(step.travel_s) if has_network else UNKNOWN_CELL),
        ("wait_s", lambda step: UNKNOWN_CELL if step.wait_s is None else _latency(step.wait_s)),
        ("service_s", lambda step: UNKNOWN_CELL if step.service_s is None else _latency(step.service_s)),
    )


def _stations_grid(table: Table[StationRow]) -> Grid:
    """Tabulate the request rate, utilisation and queueing time of each step of the request paths."""

    def format_servers(step: StationRow) -> str | Cell:
        return NO_VALUE if step.servers_per_pod is None else f"{step.pods} x {step.servers_per_pod:g}"

    def format_unserved(step: StationRow) -> str | Cell:
        return format_rate(step.unserved_per_second) if step.unserved_per_second >= 0.05 else NO_VALUE

    return draw_table(
        table,
        "Utilisation by step",
        "step",
        "phase",
        (Heading("Pods x servers", numeric=True, min_terminal_width=120), format_servers),
        ("visits_per_second", lambda step: format_rate(step.visits_per_second)),
        ("utilisation_percent", lambda step: percent_cell(step.utilisation_percent)),
        ("busiest_percent", lambda step: percent_cell(step.busiest_percent)),
        ("wait_s", lambda step: NO_VALUE if step.wait_s is None else _latency(step.wait_s)),
        ("unserved_per_second", format_unserved),
    )


def _nodes_grid(table: Table[NodeTrafficRow]) -> Grid:
    return draw_table(
        table.keep(lambda node: node.visits_per_second > 0),
        "Request load by node",
        "node",
        "phase",
        ("visits_per_second", lambda node: format_rate(node.visits_per_second)),
        (
            "busy_cores",
            lambda node: UNKNOWN_CELL if node.busy_cores is None else f"{node.busy_cores:.2f} of {node.cores:.0f}",
        ),
        ("documented_percent", lambda node: percent_cell(node.documented_percent)),
        legend="Assumes that all service time is CPU time.",
    )


def capacity_grid(table: Table[SaturationRow], populations: Sequence[Population] = ()) -> Grid:
    """Tabulate the request rate at which each step saturates, the bottleneck first."""
    return draw_table(
        table.keep(lambda step: step.saturation_rate is not None),
        f"Capacity{_describe_load(populations)}",
        ("step", lambda step: Cell(step_name(step.step), "warn" if step.bottleneck else "")),
        "limit",
        ("saturation_rate", lambda step: _capacity(step, step.saturation_rate)),
        ("later_rate", lambda step: _capacity(step, step.later_rate)),
        ("rate_without_cache", lambda step: _capacity(step, step.rate_without_cache)),
        ("peak_percent", lambda step: percent_cell(step.peak_percent)),
        ("rate_without_it", lambda step: _capacity(step, step.rate_without_it)),
        ("worst_node", lambda step: step.worst_node or NO_VALUE),
        legend="Rates are the total requests, over all paths, that saturate the busiest pod. N-1 assumes no failover.",
    )


def _capacity(step: SaturationRow, rate: float | None) -> Cell:
    """Format the saturation rate in *column* of *step*, marked as bad unless it exceeds the offered load."""
    if rate is None or math.isinf(rate):
        return NO_VALUE
    return Cell(format_rate(rate), "bad" if rate <= step.offered_rate else "")


def delays_grid(table: Table[DelayModelRow]) -> Grid:
    """Compare the latency of each path under several models of network delay."""
    latencies = [column for column in table.schema.columns if column.key]
    rows = tuple(
        row(path.path, path.population, *(_latency(column.reader(path)) for column in latencies))
        for path in table.records()
        if path.has_latency
    )
    quantiles = (Heading(column.name.removesuffix("_s").replace("_", " "), numeric=True) for column in latencies)
    columns = (Heading("Path"), Heading("Users"), *quantiles)
    return Grid(name="delays", title="Latency by delay model, before any fault", columns=columns, rows=rows)


def sweep_grid(table: Table[LoadLatencyRow]) -> Grid:
    """Tabulate latency as the load rises to saturation."""
    return draw_table(
        table,
        "Latency under load, before any fault",
        ("rate", lambda load: format_rate(load.rate)),
        "saturation_percent",
        ("mean_s", lambda load: _latency(load.mean_s)),
        ("p50_s", lambda load: _latency(load.p50_s)),
        ("p99_s", lambda load: _latency(load.p99_s)),
    )


def problems_grid(problems: Sequence[Problem]) -> Grid:
    """Tabulate *problems* with their fixes."""
    rows = tuple(
        row(Cell(problem.kind, verdict_tone(problem.verdict)), problem.text, problem.fix) for problem in problems
    )
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Problem", "Detail", "Fix"))
    return Grid(name="traffic_problems", title="Traffic problems", columns=columns, rows=rows)
