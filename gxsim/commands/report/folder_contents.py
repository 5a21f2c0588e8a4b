"""Build the files with the fixes of a result, and the lines that say how to use them."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.advice.advice_tables import advised_plan
from gxsim.analysis.advice.cluster_plan import prepare_outcomes
from gxsim.analysis.advice.whole_plan import build_whole_plan, list_steps
from gxsim.analysis.advice.written_fixes import collect_fixes
from gxsim.analysis.base.fix_table import FIXES, Fix, list_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.inputs.edit import Patch
from gxsim.analysis.remediation.plan import PatchPlan
from gxsim.loader.case import Case
from gxsim.report.common.plan_file import describe_written_plan, plan_file
from gxsim.report.common.risk import Risk
from gxsim.report.failures.pull_request import fix_files
from gxsim.report.failures.source import source_instructions, with_location
from gxsim.report.page.files import summary
from gxsim.util.output_record import AFTER, PATCHES
from gxsim.util.units import counted
lazy from gxsim.analysis.after.final_state import FinalState
lazy from gxsim.analysis.drain.drain_plan import DrainPlan
lazy from gxsim.analysis.drain.upgrade_plan import UpgradePlan
lazy from gxsim.commands.failures.drain.report.page import drain_files
lazy from gxsim.commands.inputs.snapshot.saved_state import encode_cluster


class FolderContents(NamedTuple):
    """The *texts* of files by their names, and *instructions* to print once they are written."""

    texts: dict[str, str]
    instructions: list[str]


def after_file(final: FinalState) -> dict[str, str]:
    """Return the snapshot of the cluster that *final* ends with, by its name. Raises ScenarioError."""
    return {AFTER: encode_cluster(final.after).decode()}


def build_patch_contents(
    patches: Sequence[Patch],
    folder: Path,
    case: Case,
    plan: PatchPlan | None,
    *,
    beside: Mapping[str, str] | None = None,
    risks: Sequence[Risk] = (),
    fixes: Sequence[Fix] = (),
) -> FolderContents:
    """Return the files of *patches* and of their edits of the source, and the files *beside* them.

    With the *plan* that they come from, the edited source is simulated. The summary for a pull request quotes the
    *risks*. If there are tried *fixes*, they and the patches become ``plan.yaml``.
    """
    collected = collect_fixes(case, patches, plan, fixes)
    texts = fix_files(collected, risks)
    patch_files = [name for name in texts if name.startswith(f"{PATCHES}/")]
    instructions = list(source_instructions(collected.change, folder))
    if not patch_files:
        instructions = ["No patches written: none of the fixes is a manifest change."]
    if beside:
        instructions = with_location(instructions, folder, summary([*beside, *patch_files], folder))
    elif patch_files:
        instructions.insert(0, f"Written: {folder / PATCHES}/ ({counted(len(patch_files), 'file')})")
    return FolderContents({**(beside or {}), **texts}, [*instructions, *describe_written_plan(collected.whole, folder)])


def build_plan_contents(
    result: CommandResult, case: Case, folder: Path, *, holds_together: bool = False
) -> FolderContents:
    """Return ``plan.yaml`` with the tried fixes of *result*, which is about *case*.

    They are checked against all failures first, unless the command has shown that its plan *holds_together*.
    """
    fixes = result.tables.get(FIXES.name)
    steps = [] if fixes is None else list_steps(list_fixes(fixes))
    plan = build_whole_plan(steps, prepare_outcomes(case) if steps and not holds_together else None)
    return FolderContents(plan_file(plan), describe_written_plan(plan, folder))


def build_drain_contents(
    plan: DrainPlan | UpgradePlan, case: Case, folder: Path, risks: Sequence[Risk], after: Mapping[str, str]
) -> FolderContents:
    """Return the report on the drain *plan* of *case*, the fixes for its *risks*, and the snapshot *after*."""
    report = {**drain_files(plan), **after}
    planned, fixes = advised_plan(plan.advice), list_fixes(plan.fixes)
    patches = [*plan.remedy_patches, *(planned.patches if planned else ())]
    return build_patch_contents(patches, folder, case, planned, beside=report, risks=risks, fixes=fixes)
