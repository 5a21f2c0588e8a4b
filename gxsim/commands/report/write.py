"""Write a run or a failure to a folder."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from collections import ChainMap
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from gxsim.analysis.advice.advice_tables import AdviceTables, advised_plan
from gxsim.analysis.advice.written_fixes import collect_fixes
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.outage.impact import IMPACTS
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.targets.root_causes import ROOT_CAUSES
from gxsim.loader.files.reader import AFTER
from gxsim.report.common import document
from gxsim.report.common.input_summary import list_statements
from gxsim.report.failures.pull_request import fix_files
from gxsim.report.page.files import DOCUMENT, PAGE, check_input_is_kept, table_files, write_texts
from gxsim.report.text.name_lists import use_name_lists
from gxsim.util.atomic_write import write_file

if TYPE_CHECKING:
    from gxsim.analysis.after.final_state import FinalState
    from gxsim.commands.failures.lose.result import LossAnswer


@use_name_lists(None)
def write(result: Result | LossAnswer, folder: str | Path, *, page: bool = True) -> list[Path]:
    """Write the files of a run or a failure to a folder.

    No file is replaced until all are complete. The page and tables of an earlier run are removed.

    Parameters
    ----------
    result
        The result of ``run`` or ``lose``.
    folder
        Receives ``result.json``, ``tables/*.csv``, the tried fixes as ``plan.yaml`` and the safe ones as
        ``patches/*.yaml``.
    page
        Also write ``report.html``.

    Returns
    -------
    list of Path
        The files that were written.

    Raises
    ------
    ScenarioError
        If the folder cannot be written, or an input file would be overwritten.

    Examples
    --------
    >>> paths = gxsim.write(gxsim.run("shop.yaml"), "out", page=False)
    >>> [path.name for path in paths if path.suffix == ".json"]
    ['result.json']
    """
    if isinstance(result, Result):
        return _write_run(result, folder, page=page)
    return write_loss(result, folder, page=page)


@use_name_lists(None)
def write_loss(loss: LossAnswer, folder: str | Path, *, page: bool = True) -> list[Path]:
    """Write *loss* like the run of the same failure."""
    from gxsim.commands.failures.lose.lose import rerun_as_scenario

    return _write_run(rerun_as_scenario(loss), folder, page=page, loss=loss)


def write_after(final: FinalState, folder: Path) -> list[Path]:
    """Write the cluster of *final* to *folder*, as a snapshot that only its owner can read. Raises ScenarioError."""
    from gxsim.commands.inputs.snapshot.saved_state import encode_cluster  # start-up time

    path, content = folder / AFTER, encode_cluster(final.after)
    check_input_is_kept(final.case, folder, [path])
    write_texts({}, folder, final.case, replaces_run=False, replaces_patches=False)  # creates the folder
    write_file(path, [content], private=True)
    return [path]


def _write_run(result: Result, folder: str | Path, *, page: bool, loss: LossAnswer | None = None) -> list[Path]:
    from gxsim.commands.report.render import (
        render as render_answer,  # start-up time: other commands only need the helpers below
    )

    if loss is not None:
        impacts = {name: loss.tables[name] for name in (IMPACTS.name, ROOT_CAUSES.name)}
        result = replace(result, tables=ChainMap(impacts, result.tables))  # type: ignore[arg-type]  # only read
    answer = render_answer(result, with_fixes=False)
    content = answer.json_document()
    tables = table_files(result.tables)
    if loss is not None:  # the same answer as in the terminal and on the page
        answer = render_answer(loss, with_fixes=False)
        content |= {"verdict": str(answer.verdict), "headline": answer.headline}
        content["answer"] = list_statements(answer)
    texts = {DOCUMENT: document.format_json(content) + "\n", **tables}
    if page:
        from gxsim.commands.failures.run.report.page.html import render

        texts[PAGE] = render(result, loss)
    advice, fixes = result.advice, list_fixes(result.fixes)
    is_thorough = isinstance(advice, AdviceTables) and advice.advise is True
    if loss is not None and isinstance(advice, AdviceTables) and advice.advise is None:
        advice = replace(advice, advise=True)  # a patch must make no other failure worse
    plan = advised_plan(advice)
    written = collect_fixes(result.case, plan.patches if plan else (), plan, fixes, checks_all_failures=is_thorough)
    texts |= fix_files(written, answer.risks)
    return write_texts(texts, Path(folder), result.case)
