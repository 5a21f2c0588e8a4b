"""Write the files of ``sweep``: a page with charts, JSON and tables."""

from pathlib import Path

import msgspec

from gxsim.analysis.sweep.plan import ASSUMED_FILE
from gxsim.analysis.sweep.results import Sweep
from gxsim.report.charts.figure_svg import render_svg
from gxsim.report.commands.sweep import sweep_answer
from gxsim.report.files.sweep_pictures import list_sweep_charts
from gxsim.report.page.answer_page import answer_texts
from gxsim.report.page.files import write_texts

HEADER = (
    "# Values that the run assumed. Copy this file, edit the ranges, and pass it to gxsim sweep with the same input.\n"
)


def write_sweep(result: Sweep, folder: Path) -> list[Path]:
    """Write *result* into *folder* and return the files. Raises ScenarioError."""
    plan = result.plan
    texts = answer_texts(
        sweep_answer(result),
        result.tables,
        name=plan.name,
        question=plan.study.question or f"How does {plan.measures[0].text} depend on these values?",
        pictures={title: render_svg(chart, title) for title, chart in list_sweep_charts(result).items()},
    )
    if plan.not_varied is not None:
        texts[ASSUMED_FILE] = HEADER + msgspec.yaml.encode(plan.document.value).decode()
    return write_texts(texts, folder, plan.given.case)
