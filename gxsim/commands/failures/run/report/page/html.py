"""The page of a run: one offline HTML file with verdict, tiles and timeline first, and collapsed details."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.scenario.result import Result
from gxsim.commands.failures.lose.report.screen import lose_answer
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.run.report.expectations import describe_expectations
from gxsim.commands.failures.run.report.page.dashboards import dashboard_section
from gxsim.commands.failures.run.report.page.details import page_details
from gxsim.commands.failures.run.report.page.placement_map import placement
from gxsim.commands.failures.run.report.page.plots import ERRORS, PODS_BY_NODE, TIMELINE, Chart, page_charts
from gxsim.commands.failures.run.report.page.tiles import tiles
from gxsim.commands.failures.run.report.screen import summary_answer
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.report.charts.time_axis import STEPS_S, all_marks, zoom_spans
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.faults import describe_faults
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.outline import build_outline
from gxsim.report.common.recorded import recorded_lines
from gxsim.report.page.cause_picture import draw_causes
from gxsim.report.page.page_blocks import ListedBlock, list_first_steps
from gxsim.report.page.templating import page_context, render_page
from gxsim.report.text.formatting import duration
from gxsim.report.text.grid import Grid, drop_constant_columns

MAX_BYTES = 1_000_000  # so that the page can be sent by mail
SCALES = (1, 0.7, 0.5, 0.3, 0.2, 0.1, 0.05)  # of the limits below; the first that fits MAX_BYTES is used
MAX_ROWS, MAX_MARKS, MAX_CHART_BYTES, MAX_DASHBOARD_BYTES = 300, 1000, 200_000, 400_000

IMPACT, PODS_AND_NODES = "Impact", "Pods and nodes"
# The groups of collapsed tables, each with the beginnings of its tables' names. IMPACT also takes any other table.
GROUPS: dict[str, tuple[str, ...]] = {
    IMPACT: (),
    "Timeline": ("faults", "incident", "events", "returns", "node_losses", "races"),
    PODS_AND_NODES: ("pod", "workloads", "node", "headroom", "scal", "new_nodes", "pool", "jobs", "cron_jobs", "evict"),
    "Requests and connections": (
        *("path", "request", "traffic", "latency", "load_latency", "stations", "saturation", "waterfall", "delays"),
        *("connections", "refused_connections", "denied_calls", "network"),
    ),
    "Quorum and data": (
        *("quorum", "consensus", "leaders", "write_gaps", "round_trips", "ledger", "lags"),
        *("volumes", "data_at_risk", "disks", "full_disks"),
    ),
    "Input and assumptions": ("assumptions", "notes", "placement", "documented_load", "tables"),
}


class Drawing(NamedTuple):
    """A chart with the SVG of each of its panels."""

    chart: Chart
    images: list[str]


class RunPageSection(NamedTuple):
    """A collapsed table, with the chart that illustrates it and the file that has all its rows."""

    grid: Grid
    drawing: Drawing | None
    source: str


def render(result: Result, loss: LossAnswer | None = None) -> str:
    """Return the page. A large result is cut to ``MAX_BYTES``, and the page says where.

    If *result* is the run of a *loss*, the page opens with the verdict, root causes and fixes of ``gxsim lose``.
    """
    summary, scenario = RunSummary(result, result.namespace), result.case.scenario
    answer = summary_answer(summary, with_fixes=loss is None)
    answer = replace(
        answer, foot=replace(answer.foot, checked=[*map(Essential, recorded_lines(scenario))], next_step=None)
    )
    answer = _explain_gaps_portably(answer) if loss is None else _as_loss(answer, loss)
    picture = draw_causes(loss.judged) if loss is not None and loss.judged else None
    context: dict[str, Any] = page_context(answer) | {"picture": picture}
    if picture:  # it stands for the causes, so the fixes follow it at once
        context["first_steps"] = list_first_steps(map(ListedBlock, build_outline(answer).blocks))
    is_until_repair = loss is not None and loss.duration_s is None
    details = [grid for grid in context.pop("details") if grid.name != "recorded"]
    details += map(drop_constant_columns, page_details(result))
    context |= {
        "name": scenario.name,
        "question": scenario.question or scenario.name,
        "faults": describe_faults(result)
        if loss is None
        else f"Simulated {duration(scenario.horizon_s - loss.lost_s)}.",
        "expectations": describe_expectations(result),
        "passed": result.passed,
        "tiles": tiles(summary, is_until_repair=is_until_repair),
        "seed": result.seed,
        "digests": sorted(result.case.digests.items()),
    }
    dashboards = dashboard_section(result)
    for scale in SCALES:
        context["dashboards"] = dashboards.within(MAX_DASHBOARD_BYTES * scale)
        page = render_page("run.html.j2", **context, **_scaled_context(result, details, scale))
        if len(page.encode()) < MAX_BYTES:
            break
    return page


def _explain_gaps_portably(answer: Answer) -> Answer:
    """Add the gaps to *answer*, with file names that do not depend on the working directory."""
    return explain_gaps(replace(answer, beginning=answer.beginning and answer.beginning.with_portable_paths()))


def _as_loss(answer: Answer, loss: LossAnswer) -> Answer:
    """Return the summary of *loss* with the details of its run."""
    summary = _explain_gaps_portably(lose_answer(loss))
    return replace(
        summary,
        foot=replace(summary.foot, next_step=None),
        details=answer.details,
        beginning=answer.beginning,
        about=answer.about,
    )


def _scaled_context(result: Result, details: Sequence[Grid], scale: float) -> dict[str, Any]:
    """Return the parts that grow with the cluster and the run, within *scale* times their limits."""
    marks = all_marks(result)
    drawings = {chart.name: Drawing(chart, images) for chart, images in page_charts(result, MAX_CHART_BYTES * scale)}
    return {
        "axis": {
            "start_s": result.case.scenario.clock_s,
            "horizon_s": result.timeline.horizon_s,
            "spans": [(span.title, span.from_s, span.to_s) for span in zoom_spans(result)],
            "marks": marks[: int(MAX_MARKS * scale)],
            "all_marks": len(marks),
            "steps_s": STEPS_S,
        },
        "timeline": drawings.get(TIMELINE),
        "error_chart": drawings.get(ERRORS),
        "node_chart": drawings.get(PODS_BY_NODE),
        "placement": placement(result, scale),
        "groups": _group_sections(_sections(result, details, drawings)),
        "map_group": PODS_AND_NODES,
        "max_rows": int(MAX_ROWS * scale),
    }


def _group_sections(sections: Sequence[RunPageSection]) -> dict[str, list[RunPageSection]]:
    """Sort *sections* into ``GROUPS`` and drop the empty ones. The group with the map of the pods always stays."""
    groups: dict[str, list[RunPageSection]] = {title: [] for title in GROUPS}
    for section in sections:
        titles = (title for title, prefixes in GROUPS.items() if section.grid.name.startswith(prefixes))
        groups[next(titles, IMPACT)].append(section)
    return {title: members for title, members in groups.items() if members or title == PODS_AND_NODES}


def _sections(result: Result, details: Sequence[Grid], drawings: Mapping[str, Drawing]) -> list[RunPageSection]:
    """Attach each chart to the first table that has its name."""
    unused = dict(drawings)
    return [
        RunPageSection(
            grid,
            unused.pop(grid.name, None),
            f"tables/{grid.name}.csv" if grid.name in result.tables else "result.json",
        )
        for grid in details
    ]
