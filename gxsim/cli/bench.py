"""``gxsim bench``: the placement regression benchmark, for CI."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import echo
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view(has_namespaces=False)
def bench(
    suite: Annotated[Path, typer.Argument(help="A BenchSuite file.")],
    baseline: Annotated[Path | None, typer.Option(help="The figures to compare with.")] = None,
    update: Annotated[bool, typer.Option("--update", help="Write the figures of this run as the baseline.")] = False,
    junit: Annotated[Path | None, typer.Option(help="Write the comparison as JUnit XML.")] = None,
    markdown: Annotated[
        Path | None, typer.Option(help="Append the comparison as markdown, as to a job summary.")
    ] = None,
    only: Annotated[list[str] | None, typer.Option(help="A case to run; all unless given. Repeatable.")] = None,
    speed: Annotated[bool, typer.Option("--speed/--no-speed", help="Whether to measure speed.")] = True,
    *,
    view: View,
) -> None:
    """Place and measure the cases of a suite, and compare every figure with a baseline.

    Exits with 1 if a figure is worse than the baseline by more than the suite tolerates.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.errors import ScenarioError
    from gxsim.gate.bench import bench as measure
    from gxsim.gate.bench import check_replaceable, write_baseline
    from gxsim.report.answer import Answer
    from gxsim.report.document import plain, tables_document
    from gxsim.report.footer import footer, footer_document
    from gxsim.report.gate import gate_grids
    from gxsim.report.gate import junit as as_junit
    from gxsim.report.markdown import markdown as as_markdown
    from gxsim.whole_files import append_to_file, check_not_input, write_file

    if update and (baseline is None or only):
        raise ScenarioError("--update", "needs --baseline FILE, and every case of the suite")
    if update and baseline is not None:
        check_replaceable(baseline)
    check_not_input(filter(None, (junit, markdown)), filter(None, (suite, baseline)), "name another file")
    with step(SIMULATE, "cases"):
        answer = measure(suite, baseline=None if update else baseline, only=only or (), speed=speed)
    for name, missing in answer.left_out.items():
        echo(f"Left out: {name}, as {missing} is not there.", err=True)
    if update and baseline is not None:
        write_baseline(baseline, answer.suite, answer.measured)
    grids = gate_grids(answer.measured, answer.findings)
    beginnings = {case.name: case.beginning for case in answer.measured if case.beginning is not None}
    document = tables_document("BenchResult", answer.tables.values(), suite=answer.suite.name)
    document["cases"] = {name: plain(footer_document(beginning)) for name, beginning in beginnings.items()}
    closing = [
        f"{name}: {line}" for name, beginning in beginnings.items() for line in footer(beginning, full=view.verbose)
    ]
    shown = Answer(
        grids=lambda: grids,
        closing=closing,
        document=lambda: document,
    )
    show_answer(shown, view)
    if junit is not None:
        write_file(junit, [as_junit(answer.suite.name, answer.findings or ()).encode()])
    if markdown is not None:
        append_to_file(markdown, ("\n\n".join(as_markdown(grid) for grid in grids) + "\n").encode())
    raise typer.Exit(0 if answer.passed else 1)
