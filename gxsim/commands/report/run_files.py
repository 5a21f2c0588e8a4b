"""Build the files of a run or a failure: the page, the JSON document, the tables and the fixes."""

from collections import ChainMap
from dataclasses import replace

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.failures.outage.impact import IMPACTS
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES
from gxsim.analysis.fixes.advice.advice_tables import AdviceTables
from gxsim.analysis.fixes.advice.patch_plan import collect_fixes, plan_fixes
from gxsim.analysis.fixes.advice.whole_plan import list_steps, prepare_checker
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.report.folder_contents import FolderContents
from gxsim.commands.report.render import render
from gxsim.report.common import document
from gxsim.report.common.input_summary import list_statements
from gxsim.report.common.plan_file import describe_patch_trade_offs, describe_trade_offs
from gxsim.report.failures.pull_request import fix_files
from gxsim.report.page.files import table_files
from gxsim.report.text.name_lists import use_name_lists
from gxsim.util.output_record import DOCUMENT, PAGE
lazy from gxsim.commands.failures.lose.lose import rerun_as_scenario
lazy from gxsim.commands.failures.lose.result import LossAnswer
lazy from gxsim.commands.failures.run.report.page.html import render as render_page


@use_name_lists(None)
def build_loss_contents(loss: LossAnswer, *, page: bool = True) -> FolderContents:
    """Return the files that a run of the same failure as *loss* has, and lines on what their plan makes worse."""
    return _build_contents(rerun_as_scenario(loss), page=page, loss=loss)


@use_name_lists(None)
def run_files(result: Result, *, page: bool = True, with_plan: bool = True) -> dict[str, str]:
    """Return the text of each file for *result* by its name. A plan and its patches take further simulations."""
    return _build_contents(result, page=page, with_plan=with_plan).texts


def _build_contents(
    result: Result, *, page: bool, with_plan: bool = True, loss: LossAnswer | None = None
) -> FolderContents:
    """Return the files for *result*. If it repeats a *loss*, the answer is that of the loss."""
    if loss is not None:
        impacts = {name: loss.tables[name] for name in (IMPACTS.name, ROOT_CAUSES.name)}
        result = replace(result, tables=ChainMap(impacts, result.tables))  # type: ignore[arg-type]  # only read
    answer = render(result, with_fixes=False)
    content = answer.json_document()
    tables = table_files(result.tables)
    if loss is not None:  # the same answer as in the terminal and on the page
        answer = render(loss, with_fixes=False)
        content |= {"verdict": str(answer.verdict), "headline": answer.headline}
        content["answer"] = list_statements(answer)
    texts = {DOCUMENT: document.format_json(content) + "\n", **tables}
    if page:
        texts[PAGE] = render_page(result, loss)
    if not with_plan:
        return FolderContents(texts, [])
    advice, fixes = result.advice, list_fixes(result.fixes)
    is_checked = loss is not None or (isinstance(advice, AdviceTables) and advice.advise is True)
    checker = prepare_checker(result.case) if is_checked and list_steps(fixes) else None
    written = collect_fixes(plan_fixes(result.case, fixes, checker))
    trade_offs = [*describe_trade_offs(written.whole), *describe_patch_trade_offs(written.whole)]
    return FolderContents(texts | fix_files(written, answer.risks), trade_offs)
