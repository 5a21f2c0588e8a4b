"""The options that search for fixes, apply them and write them as patches."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.cli.common.output import echo
from gxsim.util.atomic_write import check_folder

if TYPE_CHECKING:
    from gxsim.analysis.base.fix_table import Fix
    from gxsim.analysis.base.result import CommandResult
    from gxsim.analysis.edits.at_source import SourceChange
    from gxsim.analysis.inputs.edit import Patch
    from gxsim.analysis.remediation.plan import PatchPlan
    from gxsim.loader.case import Case
    from gxsim.report.common.risk import Risk

ConfirmedReplicas = Annotated[
    list[str] | None,
    typer.Option(
        "--confirm-replica",
        metavar="WORKLOAD",
        help="Confirm that this workload can run as two pods, so that the fixes give it a second replica. Repeatable.",
    ),
]
Advise = Annotated[
    bool | None,
    typer.Option(
        "--advise/--no-advise",
        help="Try the fixes of all risks without a limit, or try none.",
        show_default=False,
    ),
]


def with_confirmed_replicas(case: Case, names: Sequence[str] | None, namespace: str) -> Case:
    """Return *case* with the values of ``--confirm-replica``. Raises ScenarioError."""
    if not names:
        return case
    from gxsim.analysis.remediation.second_replica import confirm_replicas

    return confirm_replicas(case, names, namespace)


def check_out_folder(folder: Path | None) -> Path | None:
    """Reject a *folder* that cannot be written before the simulation starts. Raises ScenarioError."""
    if folder is not None:
        check_folder(folder, folder)
    return folder


PatchFolder = Annotated[
    Path | None,
    typer.Option(
        "--out",
        metavar="FOLDER",
        help="Write the fixes to FOLDER: all as plan.yaml, and the safe ones as patches and changes of their source.",
        callback=check_out_folder,
    ),
]


def write_patches(
    patches: Sequence[Patch],
    folder: Path,
    case: Case,
    plan: PatchPlan | None = None,
    *,
    beside: Sequence[Path] = (),
    risks: Sequence[Risk] = (),
    fixes: Sequence[Fix] = (),
) -> list[str]:
    """Write *patches* and their edits of the source in place of those of an earlier run.

    With the *plan* that they come from, the edited source is simulated. Returns lines on how to use the files.
    The first also names the files *beside* them, which the command has written already. The summary for a pull
    request quotes the *risks*. If there are tried *fixes*, they and the patches become ``plan.yaml``.
    """
    from gxsim.analysis.advice.written_fixes import collect_fixes
    from gxsim.loader.files.reader import PATCHES
    from gxsim.report.common.plan_file import describe_written_plan
    from gxsim.report.failures.pull_request import fix_files
    from gxsim.report.failures.source import source_instructions, with_location
    from gxsim.report.page.files import summary, write_texts
    from gxsim.util.units import counted

    collected = collect_fixes(case, patches, plan, fixes)
    written = write_texts(fix_files(collected, risks), folder, case, replaces_run=False)
    patch_files = [path for path in written if path.parent == folder / PATCHES]
    instructions = list(source_instructions(collected.change, folder))
    if not patch_files:
        instructions = ["No patches written: none of the fixes is a manifest change."]
    if beside:
        instructions = with_location(instructions, folder, summary([*beside, *patch_files], folder))
    elif patch_files:
        instructions.insert(0, f"Written: {folder / PATCHES}/ ({counted(len(patch_files), 'file')})")
    return [*instructions, *describe_written_plan(collected.whole, folder)]


def write_plan(result: CommandResult, case: Case, folder: Path, *, holds_together: bool = False) -> list[str]:
    """Write the tried fixes of *result*, which is about *case*, to ``plan.yaml``. Return lines on how to use it.

    They are checked against all failures first, unless the command has shown that its plan *holds_together*.
    """
    from gxsim.analysis.advice.cluster_plan import prepare_outcomes
    from gxsim.analysis.advice.whole_plan import build_whole_plan, list_steps
    from gxsim.analysis.base.fix_table import FIXES, list_fixes
    from gxsim.report.common.plan_file import describe_written_plan, plan_file
    from gxsim.report.page.files import write_texts

    fixes = result.tables.get(FIXES.name)
    steps = [] if fixes is None else list_steps(list_fixes(fixes))
    plan = build_whole_plan(steps, prepare_outcomes(case) if steps and not holds_together else None)
    if plan.steps:
        write_texts(plan_file(plan), folder, case, replaces_run=False, replaces_patches=False)
    return describe_written_plan(plan, folder)


def echo_source_instructions(change: SourceChange, folder: Path) -> None:
    from gxsim.report.failures.source import source_instructions

    for sentence in source_instructions(change, folder):
        echo(sentence, err=True)
