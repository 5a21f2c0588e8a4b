"""Build the files with the fixes of a result, and the lines that say how to use them."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.base.fix_table import FIXES, list_fixes
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.fixes.advice.patch_plan import FixPlan, collect_fixes, plan_fixes
from gxsim.analysis.fixes.advice.whole_plan import join_steps, list_steps, prepare_checker
from gxsim.loader.case import Case
from gxsim.report.common.plan_file import describe_written_plan, plan_file
from gxsim.report.common.risk import Risk
from gxsim.report.common.runbook import write_runbook
from gxsim.report.failures.pull_request import fix_files
from gxsim.report.failures.source import source_instructions, with_location
from gxsim.report.page.files import summary
from gxsim.util.output_record import AFTER, PATCHES, SUMMARY
from gxsim.util.units import counted
lazy from gxsim.analysis.failures.after.final_state import FinalState
lazy from gxsim.analysis.questions.drain.drain_plan import DrainPlan
lazy from gxsim.analysis.questions.drain.upgrade_plan import UpgradePlan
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
    planned: FixPlan,
    folder: Path,
    other_patches: Sequence[Patch] = (),
    *,
    beside: Mapping[str, str] | None = None,
    risks: Sequence[Risk] = (),
) -> FolderContents:
    """Return the files of the fixes that were *planned* and of the *other_patches*, and the files *beside* them.

    The summary for a pull request quotes the *risks*.
    """
    collected = collect_fixes(planned, other_patches)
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
    checker = prepare_checker(case) if steps and not holds_together else None
    plan = checker.build(steps) if checker else join_steps(steps)
    texts = plan_file(plan, case)
    if any(step.stage for step in plan.steps):  # the files of a migration are of no use without their order
        texts[SUMMARY] = "\n\n".join(write_runbook(plan)) + "\n"
    return FolderContents(texts, describe_written_plan(plan, folder))


def build_drain_contents(
    plan: DrainPlan | UpgradePlan, case: Case, folder: Path, risks: Sequence[Risk], after: Mapping[str, str]
) -> FolderContents:
    """Return the report on the drain *plan* of *case*, the fixes for its *risks*, and the snapshot *after*."""
    report = {**drain_files(plan), **after}
    fixes = list_fixes(plan.fixes)
    planned = plan_fixes(case, fixes, prepare_checker(case) if list_steps(fixes) else None)
    patches = [patch for fix in planned.whole.fixes for patch in fix.patches]
    return build_patch_contents(planned, folder, patches, beside=report, risks=risks)
