"""The page of a run: one offline HTML file with verdict, tiles and timeline first, and collapsed details."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.scenario.result import Result
from gxsim.report.charts.time_axis import STEPS_S, all_marks, spans
from gxsim.report.commands.run import describe_faults, impact_answer
from gxsim.report.common.advice import in_documents
from gxsim.report.common.recorded import recorded_lines
from gxsim.report.files.answer_page import page_context
from gxsim.report.page.dashboards import dashboard_section
from gxsim.report.page.details import page_details
from gxsim.report.page.placement_map import placement
from gxsim.report.page.plots import PODS_BY_NODE, TIMELINE, Chart, page_charts
from gxsim.report.page.tiles import tiles
from gxsim.report.run.expectations import describe_expectations
from gxsim.report.run.impact import Impact
from gxsim.report.text.grid import Grid, telling
from gxsim.report.text.templating import render_page

MAX_BYTES = 1_000_000  # so that the page can be sent by mail
SCALES = (1, 0.7, 0.5, 0.3, 0.2, 0.1, 0.05)  # of the limits below; the first that fits MAX_BYTES is used
MAX_ROWS, MAX_MARKS, MAX_CHART_BYTES, MAX_DASHBOARD_BYTES = 300, 1000, 200_000, 400_000
MAX_NAMES_LENGTH = 160  # in a row of the main table


class Drawing(NamedTuple):
    """A chart with the SVG of each of its panels."""

    chart: Chart
    images: list[str]


class Section(NamedTuple):
    """A collapsed table, with the chart that illustrates it and the file that has all its rows."""

    grid: Grid
    drawing: Drawing | None
    source: str


def render(result: Result) -> str:
    """Return the page. A large result is cut to ``MAX_BYTES``, and the page says where."""
    impact, scenario = Impact(result, result.namespace), result.case.scenario
    answer = impact_answer(impact, command=in_documents(result.command, result.case))
    table = impact.grid(names_width=MAX_NAMES_LENGTH)
    context = page_context(replace(answer, table=table, facts=recorded_lines(scenario)))
    details = [grid for grid in context.pop("details") if grid.name != "recorded"]
    details += map(telling, page_details(result))
    context |= {
        "name": scenario.name,
        "question": scenario.question or scenario.name,
        "faults": describe_faults(result),
        "expectations": describe_expectations(result),
        "passed": result.passed,
        "tiles": tiles(impact),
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


def _scaled_context(result: Result, details: Sequence[Grid], scale: float) -> dict[str, Any]:
    """Return the parts that grow with the cluster and the run, within *scale* times their limits."""
    marks = all_marks(result)
    drawings = {chart.name: Drawing(chart, images) for chart, images in page_charts(result, MAX_CHART_BYTES * scale)}
    return {
        "axis": {
            "start_s": result.case.scenario.clock_s,
            "horizon_s": result.timeline.horizon_s,
            "spans": [(span.title, span.from_s, span.to_s) for span in spans(result)],
            "marks": marks[: int(MAX_MARKS * scale)],
            "all_marks": len(marks),
            "steps_s": STEPS_S,
        },
        "timeline": drawings.get(TIMELINE),
        "node_chart": drawings.get(PODS_BY_NODE),
        "placement": placement(result, scale),
        "sections": _sections(result, details, drawings),
        "max_rows": int(MAX_ROWS * scale),
    }


def _sections(result: Result, details: Sequence[Grid], drawings: Mapping[str, Drawing]) -> list[Section]:
    """Attach each chart to the first table that has its name."""
    unused = dict(drawings)
    return [
        Section(
            grid,
            unused.pop(grid.name, None),
            f"tables/{grid.name}.csv" if grid.name in result.tables else "result.json",
        )
        for grid in details
    ]
