"""The options that the capacity commands share."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.cli.common.advice import check_out_folder, write_plan
from gxsim.cli.common.output import echo
from gxsim.cli.common.view import View

if TYPE_CHECKING:
    from gxsim.commands.report.capacity_page import CapacityResult
    from gxsim.loader.case import Case
    from gxsim.report.common.answer import Answer

Growth = Annotated[
    list[str] | None,
    typer.Option("--growth", help="More workloads like today's: 20%, shop=20% or shop/db=2x. Repeatable."),
]
PageFolder = Annotated[
    Path | None,
    typer.Option(
        "--out",
        metavar="FOLDER",
        help="Write an HTML report, the tables, and the fixes as plan.yaml.",
        callback=check_out_folder,
    ),
]


def show_capacity(
    result: CapacityResult,
    answer: Answer,
    case: Case,
    out: Path | None,
    view: View,
    write_more: Callable[[Path, list[Path]], Sequence[str]] | None = None,
    beside: Sequence[Path] = (),
    *,
    holds_together: bool = False,
) -> None:
    """Print *answer*, and write the files of *result* into the folder *out* if one is given.

    *write_more* gets the folder and its files. If it adds any, it returns a line on all of them, then instructions.
    The files *beside* them are already written. For *holds_together*, see ``write_plan``.
    """
    from gxsim.cli.common.answers import show_answer

    if out is None:
        show_answer(answer, view)
        return
    from gxsim.commands.report.capacity_page import write_capacity_page  # start-up time
    from gxsim.report.page.files import summary

    # Write before printing, which a closed pipe may cut short.
    written = [*write_capacity_page(result, answer, case, out), *beside]
    lines = write_more(out, written) if write_more else ()
    location, *instructions = lines or [f"Written: {summary(written, out)}"]
    instructions += write_plan(result, case, out, holds_together=holds_together)
    show_answer(answer, view, reserved_lines=1 + len(instructions))
    echo(location, err=not view.is_terminal)
    for line in instructions:
        echo(line, err=True)
