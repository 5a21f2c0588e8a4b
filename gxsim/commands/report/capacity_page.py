"""Build the files of ``--out`` for capacity questions: a page with verdict, chart and tables, JSON and CSV."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

from gxsim.analysis.capacity.sizing.result import Sizing
from gxsim.analysis.questions.scenario.replay import Replay
from gxsim.commands.capacity.forecast.demand import DemandForecast
from gxsim.commands.capacity.forecast.report.plan_page import budget_context
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.headroom.demand import DemandSummary
from gxsim.commands.capacity.headroom.result import Headroom
from gxsim.commands.report.folder_contents import FolderContents, build_patch_contents, build_plan_contents
from gxsim.loader.case import Case
from gxsim.report.common.answer import Answer
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.page.answer_page import answer_texts
from gxsim.report.page.files import summary
from gxsim.report.text.name_lists import use_name_lists
from gxsim.util.output_record import PAGE
lazy from gxsim.analysis.fixes.advice.patch_plan import FixPlan
lazy from gxsim.analysis.fixes.advice.whole_plan import WholePlan

CapacityResult = Headroom | Sizing | StorageForecast | Replay | DemandSummary | DemandForecast
TOTALS_TITLE, IDLE_TITLE = "Where capacity goes", "Why capacity is idle"


def build_capacity_contents(
    result: CapacityResult, answer: Answer, case: Case, folder: Path, after: Mapping[str, str]
) -> FolderContents:
    """Return the report on *result*, its fixes and the snapshot *after*. The first instruction says where they are."""
    texts = {**capacity_files(result, answer, case), **after}
    instructions = [f"Written: {summary(texts, folder)}"]
    if isinstance(result, Sizing) and result.plan:
        texts, instructions = build_patch_contents(FixPlan(WholePlan(), result.plan), folder, beside=texts)
    holds_together = isinstance(result, Sizing | StorageForecast)  # They have simulated their whole plan.
    plan = build_plan_contents(result, case, folder, holds_together=holds_together)
    return FolderContents(texts | plan.texts, [*instructions, *plan.instructions])


@use_name_lists(None)
def capacity_files(result: CapacityResult, answer: Answer, case: Case, *, has_page: bool = True) -> dict[str, str]:
    """Return the text of each file for *result*, which *answer* reports, by its name."""
    answer = explain_gaps(answer)
    plan = result.plan if isinstance(result, StorageForecast) else None
    context: dict[str, Any] = {}
    match result:
        case Headroom():
            name, question, title = "Headroom", "How much more does the cluster carry?", "Headroom"
        case Sizing():
            name, question, title = "Size", "Which nodes does the cluster need?", "The recommended nodes"
            if result.lacks_n_minus_1:
                title = "The present nodes"
        case StorageForecast() if plan:
            name, question, title = "Budget", "What do we change or buy, when, and at what cost?", ""
            context = {"template": "plan.html.j2", **budget_context(plan, answer, case)}
        case StorageForecast():
            name, question, title = "Forecast", "When does capacity run out?", ""
        case DemandSummary() | DemandForecast():
            name, question, title = "Demand", "What do the pods request?", ""  # there is no chart
        case Replay():
            name, question = case.scenario.name, "What does the recorded load cost, and does the cluster hold?"
            title = "The cluster under the recorded load"
    pictures: dict[str, str] = {}
    # Only a page imports matplotlib.
    if has_page and isinstance(result, StorageForecast):
        from gxsim.commands.capacity.forecast.report.forecast_plot import render_page_charts

        pictures = render_page_charts(result)
    elif has_page and title:
        from gxsim.commands.capacity.size.report.size_plot import draw_planned_nodes
        from gxsim.commands.report.result_charts import draw_result
        from gxsim.report.charts.figure_svg import render_svg

        pictures = {title: render_svg(partial(draw_result, result), title)}
        if isinstance(result, Headroom) and result.capacity:
            pictures = {TOTALS_TITLE: render_svg(partial(draw_result, result.capacity), TOTALS_TITLE), **pictures}
        elif isinstance(result, Sizing) and result.idle is not None and result.resilience is None:
            pictures = {IDLE_TITLE: pictures[title], title: render_svg(partial(draw_planned_nodes, result), title)}
    texts = answer_texts(answer, result.tables, name=name, question=question, pictures=pictures, **context)
    if not has_page:
        del texts[PAGE]
    return texts
