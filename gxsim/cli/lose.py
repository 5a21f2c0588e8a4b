"""``gxsim lose``: what happens if this node, zone or workload fails."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.cli.output import Files, Runs, Scheduler, Shapes, Strict, Variables, echo
from gxsim.cli.view import Format, View, with_view
from gxsim.progress import SIMULATE, step

if TYPE_CHECKING:
    from gxsim.loader.case import Case
    from gxsim.plan.advice import Play
    from gxsim.plan.advice_changes import Change
    from gxsim.plan.lose import LossAnswer
    from gxsim.report.advice import Advice


@with_view()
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
    out: Annotated[
        Path | None, typer.Option(help="Folder for the page report.html, result.json and tables/ of this loss.")
    ] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Seed of everything that depends on chance.")] = None,
    runs: Runs = 1,
    changes: Annotated[
        list[str] | None,
        typer.Option(
            "--with",
            metavar="CHANGE=WORKLOAD",
            help="Make a change before the loss, such as spread=shop/cart: replica, spread, zone-spread or "
            "toleration. Repeatable.",
        ),
    ] = None,
    advise: Annotated[
        bool, typer.Option("--advise", help="Try changes that avoid the worst outages also with more than 300 pods.")
    ] = False,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """What happens if this node, zone or workload fails?

    Exits with 1 if a Service, or a workload without one, loses its last ready endpoint, a store its majority, or the
    control plane is down, in any run.
    """
    from gxsim.cli.output import variables_of
    from gxsim.plan.advice_changes import change_of, with_changes
    from gxsim.plan.lose import lose as play_loss
    from gxsim.study.case import case_of

    case = case_of(filename, node_shape or (), variables_of(set_var), scheduler_config, strict=strict)
    case = case.with_seed(seed)  # also of the changes
    made = [change_of(text, case.cluster, view.namespace) for text in changes or ()]
    play = partial(play_loss, targets=targets, duration_s=duration or None, at=at, namespace=view.namespace, seed=seed)
    with step(SIMULATE, "runs" if runs > 1 else "the loss") as all_runs:
        answer = play(with_changes(case, made), runs=runs, progress=lambda done: all_runs.advance(done, runs))
    options: dict[str, Sequence[object]] = {
        "-f": filename,
        "--at": [at],
        "--for": [duration],
        "-n": [view.namespace],
        "--seed": [seed],
        "--node-shape": node_shape or (),
        "--scheduler-config": [scheduler_config],
        "--set-var": set_var or (),
        "--with": changes or (),
    }
    given = [(name, str(value)) for name, values in options.items() for value in values if value not in ("", None)]
    command = ["gxsim", "lose", *targets, *(word for pair in given for word in pair)]
    is_shown = not view.quiet and (view.output != Format.csv or view.table == "advice")
    advice = _advice(answer, case, play, made, command, is_asked=advise) if is_shown else None
    _print_answer(answer, view, advice)
    if out is not None or (view.verbose and view.is_terminal):
        _print_run(answer, out, seed, verbose=view.verbose and view.is_terminal)
    raise typer.Exit(1 if answer.is_outage else 0)


def _advice(
    answer: LossAnswer, case: Case, play: Play, made: Sequence[Change], command: Sequence[str], *, is_asked: bool
) -> Advice | None:
    """What would have avoided the worst outages; None where there is none that a change may avoid."""
    from gxsim.plan.advice import MOST_PODS, advice, can_advise
    from gxsim.report.advice import Advice

    if not can_advise(answer):
        return None
    if answer.state.pod_active.sum() > MOST_PODS and not is_asked:
        return Advice(None, len(answer.lost), command)
    with step(SIMULATE, "changes that may help"):
        return Advice(advice(answer, case, play, made), len(answer.lost), command)


def _print_answer(answer: LossAnswer, view: View, advice: Advice | None) -> None:
    from shutil import get_terminal_size

    from gxsim.report.lose import ABOUT_LOSSES, headline, markdown, paragraphs

    if view.is_data or view.quiet:
        from gxsim.cli.answers import show_answer
        from gxsim.plan.advice import ADVICE
        from gxsim.report.advice import advice_title
        from gxsim.report.answer import Answer
        from gxsim.report.document import tables_document

        tables = [*answer.tables.values(), advice.table if advice and advice.table else ADVICE.table(())]
        shown = Answer(
            sentences=[headline(answer)],
            document=lambda: tables_document("LoseResult", tables, headline=headline(answer)),
            main_table="services",
            beginning=answer.beginning,
            about=ABOUT_LOSSES,
            is_of_namespace=True,
        )
        show_answer(shown, view)
        if advice and advice.table is None:
            echo(advice_title(advice), err=True)
    elif view.output == Format.markdown:
        echo(*markdown(answer, full=view.verbose, advice=advice).split("\n"))
    else:
        echo(*paragraphs(answer, full=view.verbose, width=get_terminal_size().columns, advice=advice))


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
