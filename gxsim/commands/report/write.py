"""Write any result that has a page to a folder."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from pathlib import Path
from typing import Protocol

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.report.render import render
from gxsim.commands.report.run_files import build_loss_contents, run_files
from gxsim.errors import ScenarioError
from gxsim.report.page.files import list_inputs
from gxsim.report.text.name_lists import use_name_lists
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import PAGE
lazy from gxsim.analysis.capacity.sizing.result import Sizing
lazy from gxsim.analysis.questions.drain.drain_plan import DrainPlan
lazy from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
lazy from gxsim.analysis.questions.scenario.replay import Replay
lazy from gxsim.commands.capacity.forecast.result import StorageForecast
lazy from gxsim.commands.capacity.headroom.result import Headroom
lazy from gxsim.commands.failures.availability.availability import Availability
lazy from gxsim.commands.failures.availability.report.page import availability_files
lazy from gxsim.commands.failures.lose.result import LossAnswer
lazy from gxsim.commands.failures.survive.report.page import survive_files
lazy from gxsim.commands.failures.survive.report.written_plan import plan_files
lazy from gxsim.commands.failures.survive.result import Survival
lazy from gxsim.commands.failures.survive.written_plan import write_plan
lazy from gxsim.commands.report.capacity_page import build_capacity_contents, capacity_files
lazy from gxsim.commands.report.folder_contents import build_drain_contents
lazy from gxsim.commands.studies.audit.audit import Audit
lazy from gxsim.commands.studies.audit.report.page import audit_files
lazy from gxsim.commands.studies.sweep.report.page import sweep_files
lazy from gxsim.commands.studies.sweep.results import Sweep
lazy from gxsim.loader.case import Case

WITH_PAGE = "run, lose, drain, upgrade, survive, availability, headroom, size, forecast, replay, audit and sweep"


class HasAnswer(Protocol):
    """An object that stands for its result, such as a ``Reply``."""

    @property
    def answer(self) -> CommandResult: ...


@use_name_lists(None)
def write(result: CommandResult | HasAnswer, folder: str | Path, *, page: bool = True) -> list[Path]:
    """Write the page, the tables and the fixes of a result to a folder, as ``--out`` does.

    The files replace those of an earlier result, all at once. Your own files and your edits are never lost.

    Parameters
    ----------
    result
        The result or the ``Reply`` of ``run``, ``lose``, ``drain``, ``upgrade``, ``survive``, ``availability``,
        ``headroom``, ``size``, ``forecast``, ``replay``, ``audit`` or ``sweep``.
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
        If the result has no page, or the folder cannot be written. Also if a file would be overwritten that is input,
        that you have edited, or that gxsim did not write.

    Notes
    -----
    Files of the earlier result that no longer apply are deleted. If a run fails or is stopped, the earlier files stay.
    Of two runs at the same time, the one that finishes last wins. A copy of a written file in another folder is input
    like any other file. An option that names one file, such as ``--junit``, replaces it unless it is input.

    Examples
    --------
    >>> paths = gxsim.write(gxsim.run("shop.yaml"), "out", page=False)
    >>> [path.name for path in paths if path.suffix == ".json"]
    ['result.json']
    """
    out = OutputFolder(Path(folder).expanduser())
    texts, case = _build_files(getattr(result, "answer", result), out.path, page=page)
    if not page:
        texts.pop(PAGE, None)
    out.write(texts, list_inputs(case))
    return sorted(out.path / name for name in texts)


def _build_files(result: object, folder: Path, *, page: bool) -> tuple[dict[str, str], Case]:
    """Return the text of each file for *result* by its name, and the input that it is about."""
    match result:
        case Result():
            return run_files(result, page=page), result.case
        case LossAnswer():
            return build_loss_contents(result, page=page).texts, result.case
        case DrainPlan() | UpgradePlan() if result.judged:
            case = result.judged.judge.classifier.case
            return build_drain_contents(result, case, folder, render(result).risks, {}).texts, case
        case Survival():
            written = write_plan(result) if result.planning else None
            fixes = plan_files(result, written) if written else {}
            return survive_files(result.with_step_names(), written) | fixes, result.judge.classifier.case
        case Availability():
            return availability_files(result, folder), result.case
        case Headroom() | Sizing() | StorageForecast() if result.case:
            return build_capacity_contents(result, render(result), result.case, folder, {}).texts, result.case
        case Replay():
            return capacity_files(result, render(result), result.case, has_page=page), result.case
        case Audit():
            return audit_files(result), result.case
        case Sweep():
            return sweep_files(result), result.plan.given.case
    raise ScenarioError("write", f"a {type(result).__name__} has no page; only the results of {WITH_PAGE} have one")
