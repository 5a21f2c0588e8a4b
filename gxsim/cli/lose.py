"""``gxsim lose``: what happens if this node, zone or workload fails."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.cli.output import Files, Format, Output, Runs, Scheduler, Shapes, Strict, Variables, echo
from gxsim.progress import SIMULATE, step

if TYPE_CHECKING:
    from gxsim.plan.lose import LossAnswer


def lose(
    targets: Annotated[
        list[str],
        typer.Argument(
            metavar="TARGET",
            help="Nodes, or a zone, a region, a failure domain, a workload or a Service: worker-2, zone/a, "
            "domain/rack-1, deploy/web, svc/web.",
        ),
    ],
    filename: Files,
    duration: Annotated[
        str, typer.Option("--for", help="How long it lasts, such as 1h; until repaired if absent.")
    ] = "",
    at: Annotated[
        str, typer.Option(help="Time of day (UTC) at which it begins, such as 22:10; at once if absent.")
    ] = "",
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", help="Only workloads and Services of this namespace.")
    ] = "",
    out: Annotated[
        Path | None, typer.Option(help="Folder for the page report.html, result.json and tables/ of this loss.")
    ] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Seed of everything that depends on chance.")] = None,
    runs: Runs = 1,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Print the first sentence only.")] = False,
    verbose: Annotated[
        bool, typer.Option("--verbose", "-v", help="Name all objects, and print what happens step by step.")
    ] = False,
    output: Output = Format.table,
) -> None:
    """What happens if this node, zone or workload fails?

    Exits with 1 if a Service, or a workload without one, loses its last ready endpoint, a store its majority, or the
    control plane is down, in any run.
    """
    from gxsim.cli.output import variables_of
    from gxsim.plan.lose import lose as play_loss
    from gxsim.study.case import case_of

    case = case_of(filename, node_shape or (), variables_of(set_var), scheduler_config, strict=strict)
    with step(SIMULATE, "runs" if runs > 1 else "the loss") as all_runs:
        answer = play_loss(
            case,
            targets,
            duration_s=duration or None,
            at=at,
            namespace=namespace,
            seed=seed,
            runs=runs,
            progress=lambda done: all_runs.advance(done, runs),
        )
    _print_answer(answer, output, quiet=quiet, verbose=verbose)
    if out is not None or (verbose and output is Format.table):
        _print_run(answer, out, seed, verbose=verbose and output is Format.table)
    raise typer.Exit(1 if answer.is_outage else 0)


def _print_answer(answer: LossAnswer, output: Format, *, quiet: bool, verbose: bool) -> None:
    from shutil import get_terminal_size

    from gxsim.report.footer import input_lines
    from gxsim.report.lose import ABOUT_LOSSES, headline, markdown, paragraphs

    if output is Format.json:
        from gxsim.cli.output import echo_json
        from gxsim.report.document import plain, tables_document
        from gxsim.report.footer import footer_document

        document = tables_document("LoseResult", answer.tables.values(), headline=headline(answer))
        echo_json(document | plain(footer_document(answer.beginning, about=ABOUT_LOSSES)))
    elif quiet:
        echo(headline(answer))
        for line in input_lines(answer.beginning, about=ABOUT_LOSSES):
            echo(line, err=True)
    elif output is Format.markdown:
        echo(*markdown(answer, full=verbose).split("\n"))
    else:
        echo(*paragraphs(answer, full=verbose, width=get_terminal_size().columns))


def _print_run(answer: LossAnswer, out: Path | None, seed: int | None, *, verbose: bool) -> None:
    """The same loss as ``gxsim run`` shows it: in the terminal, and as page and tables in *out*."""
    from gxsim.plan.lose import loss_case
    from gxsim.study.simulate import simulate

    result = simulate(loss_case(answer), seed=seed, runs=answer.runs)
    if verbose:
        from gxsim.cli.output import show
        from gxsim.report.terminal import story

        echo("")
        show(story(result, full=True))
    if out is not None:
        from gxsim.report import files

        echo(f"Written: {files.summary(files.write(result, out), out)}", err=True)
