"""``gxsim advise``: make one plan for a cluster."""

from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files, Usage, echo
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import FIX_FILES
from gxsim.util.sentences import Option
lazy from gxsim.cli.common.answers import previewing_findings, show_answer
lazy from gxsim.commands.changes.advise.advise import advise as rank_changes
lazy from gxsim.commands.changes.advise.report import advise_answer
lazy from gxsim.commands.report.folder_contents import build_patch_contents
lazy from gxsim.report.page.files import list_inputs

OUT_HELP = "Write the fixes to FOLDER: all as plan.yaml, and the safe ones as patches and changes of their source."


@with_cluster_input()
@with_output_folder(OUT_HELP, FIX_FILES)
def advise(
    filename: Files,
    shape: Annotated[
        list[str] | None,
        typer.Option(
            help="A node type to try instead of the workers: m6i.xlarge, or cpu=8,memory=32Gi,price=0.38 (per hour)."
        ),
    ] = None,
    usage: Usage = False,
    most: Annotated[
        int, typer.Option(min=0, help="Maximum node failures, and zone failures, to simulate (0: automatic).")
    ] = 0,
    tries: Annotated[int, typer.Option(min=0, help="Maximum changes to try per goal (0: automatic).")] = 0,
    out: OutputFolder | None = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Make one plan against outages, blocked drains, overloads, full disks and cost.

    Joins the tried fixes of survive, drain --all, headroom and forecast. Then tries fewer nodes, other node types and,
    with --usage, lower requests. A saving that undoes a gain is rejected. Also says what the plan makes worse.

    Never exits with 1.
    """
    case = inputs.load(filename)
    with previewing_findings(view):
        result = rank_changes(case, shape or (), usage=usage, namespace=view.namespace, most=most, tries=tries)
    given = {"--most": most, "--tries": tries, "-n": "" if "-n" in view.input_options else view.namespace}
    options = [Option(name, str(value)) for name, value in given.items() if value]
    options += [Option("--usage")] if usage else []
    answer = advise_answer(result, out_options=None if out else options)
    instructions: list[str] = []
    if out is not None:
        texts, instructions = build_patch_contents(result.planning.planned, out.path, result.request_patches)
        out.write(texts, list_inputs(case))
    show_answer(answer, view, reserved_lines=len(instructions))
    echo(*instructions, err=True)
