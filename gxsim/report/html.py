"""The report page: one self-contained HTML file, every text escaped, pictures and script inline."""

import json
from collections import Counter
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup, escape

from gxsim.model.notes import NOT_MODELLED
from gxsim.report.details import details
from gxsim.report.footer import footer, input_lines
from gxsim.report.grid import Grid, telling
from gxsim.report.incident import NOTE, TITLE, chronicle
from gxsim.report.palette import PALETTE
from gxsim.report.placement_map import placement
from gxsim.report.plots import Chart, charts, svg
from gxsim.report.printable import printable
from gxsim.report.ranges import first_run_title, of_first_run
from gxsim.report.sections import sections
from gxsim.report.story import headline, verdict, what_goes_wrong
from gxsim.report.tiles import tiles
from gxsim.report.time_axis import STEPS_S, all_marks, spans
from gxsim.report.words import duration
from gxsim.study.result import Result
from gxsim.version import VERSION

MOST_ROWS, MOST_MARKS = 300, 300
OPENING = "services"  # the section that follows the tiles
# The section that each chart illustrates.
CHART_OF = {
    "services": "service-chart",
    "quorum": "quorum-chart",
    "ledger": "ledger-chart",
    "pods": "node-chart",
    "nodes": "load-chart",
    "pods-detail": "place-chart",
}


def render(result: Result) -> str:
    """The page as text; equal results give equal text."""
    environment = Environment(
        loader=PackageLoader("gxsim.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["breakable"] = _breakable
    environment.filters["json"] = lambda value: json.dumps(value, separators=(",", ":"))
    return printable(environment.get_template("report.html.j2").render(**_context(result)))


def _breakable(text: str) -> Markup:
    """Names may break after a slash."""
    return escape(text).replace("/", Markup("/<wbr>"))


def _context(result: Result) -> dict[str, Any]:
    scenario = result.case.scenario
    pictures = {chart.name: _picture(chart, result.runs) for chart in charts(result)}
    parts = _parts(sections(result), pictures)
    kinds = Counter((item.kind, item.reason) for item in result.case.cluster.unmodelled)
    return {
        "name": scenario.name,
        "question": scenario.question or scenario.name,
        "headline": headline(result),
        "verdict": verdict(result) if result.verdicts else "",
        "tiles": tiles(result),
        "advice": [],
        "runs": result.runs,
        "placement": {"title": first_run_title("Placement", result.runs), **placement(result)},
        "axis": _axis(result),
        "passed": result.passed,
        "missing": input_lines(result.beginning.in_documents(), full=True) if result.beginning is not None else [],
        "faults": [what_goes_wrong(fault, scenario.clock_s) for fault in scenario.faults],
        "run": f"{duration(scenario.horizon_s)} from {scenario.clock}",
        "incident": {"title": first_run_title(TITLE, result.runs), "note": NOTE, **chronicle(result)},
        "opening": [part for part in parts if part["grid"].name == OPENING],
        "parts": [part for part in parts if part["grid"].name != OPENING],
        "details": _parts([of_first_run(grid, result.runs) for grid in details(result)], pictures),
        "assumptions": (*result.assumptions, *_closing_lines(result)),
        "unmodelled": [(kind, reason, count) for (kind, reason), count in sorted(kinds.items())],
        "provenance": {"gxsim": VERSION, **_flat(result), "seed": result.seed},
        "digests": sorted(result.case.digests.items()),
        "palette": PALETTE,
        "most_rows": MOST_ROWS,
    }


def _axis(result: Result) -> dict[str, Any]:
    """The time axis that the script gives all charts."""
    return {
        "start_s": result.case.scenario.clock_s,
        "horizon_s": result.timeline.horizon_s,
        "spans": spans(result),
        "marks": all_marks(result)[:MOST_MARKS],
        "steps_s": STEPS_S,
    }


def _closing_lines(result: Result) -> list[str]:
    """What there is to say about the input; what is not modelled has a list of its own on the page."""
    if result.beginning is None:
        return []
    return footer(result.beginning.in_documents(), without=(NOT_MODELLED,), full=True, missing=False)


def _parts(grids: list[Grid], pictures: dict[str, dict[str, Any]]) -> list[dict[str, Any]]:
    """Sections, each with its picture if it has one."""
    return [{"grid": telling(grid), "picture": pictures.get(CHART_OF.get(grid.name, ""))} for grid in grids]


def _picture(chart: Chart, runs: int) -> dict[str, Any]:
    label = f"{chart.title}; the figures are in the table below"
    panels = [(p.title, Markup(svg(p, f"{chart.name}/{i}", label))) for i, p in enumerate(chart.panels)]
    return {
        "title": first_run_title(chart.title, runs),
        "caption": chart.caption,
        "legend": chart.legend,
        "panels": panels,
    }


def _flat(result: Result) -> dict[str, Any]:
    """What the result says about its making, where it is one word or number."""
    return {key: value for key, value in sorted(result.provenance.items()) if isinstance(value, str | int | float)}
