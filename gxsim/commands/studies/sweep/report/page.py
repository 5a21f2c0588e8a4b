"""Build the files of ``sweep``: a page with charts, JSON and tables."""

import msgspec

from gxsim.commands.studies.sweep.plan import ASSUMED_FILE
from gxsim.commands.studies.sweep.report.pictures import list_sweep_charts
from gxsim.commands.studies.sweep.report.screen import sweep_answer
from gxsim.commands.studies.sweep.results import Sweep
from gxsim.report.charts.figure_svg import render_svg
from gxsim.report.page.answer_page import answer_texts
from gxsim.report.text.name_lists import use_name_lists

HEADER = (
    "# Values that the run assumed. Copy this file, edit the ranges, and pass it to gxsim sweep with the same input.\n"
)


@use_name_lists(None)
def sweep_files(result: Sweep) -> dict[str, str]:
    """Return the text of each file for *result* by its name."""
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
    return texts
