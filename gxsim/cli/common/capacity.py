"""The options that the capacity commands share."""

from collections.abc import Mapping
from typing import Annotated

import typer

from gxsim.cli.common.output import echo
from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.report.capacity_page import CapacityResult, build_capacity_contents
lazy from gxsim.loader.case import Case
lazy from gxsim.report.common.answer import Answer
lazy from gxsim.report.page.files import list_inputs

Growth = Annotated[
    list[str] | None,
    typer.Option("--growth", help="More workloads like today's: 20%, shop=20% or shop/db=2x. Repeatable."),
]
PAGE_HELP = "Write an HTML report, the tables, and the fixes as plan.yaml."


def show_capacity(
    result: CapacityResult,
    answer: Answer,
    case: Case,
    out: OutputFolder | None,
    view: View,
    snapshot: Mapping[str, str] | None = None,
) -> None:
    """Print *answer*, and write the files of *result* and the *snapshot* into the folder *out* if one is given."""
    if out is None:
        show_answer(answer, view)
        return
    texts, (location, *instructions) = build_capacity_contents(result, answer, case, out.path, snapshot or {})
    out.write(texts, list_inputs(case))  # before printing, which a closed pipe may cut short
    show_answer(answer, view, reserved_lines=1 + len(instructions))
    echo(location, err=not view.is_terminal)
    echo(*instructions, err=True)
