"""``gxsim survive``: every loss of one or two nodes, and of a region."""

from typing import Annotated

import typer

from gxsim.cli.output import Files, Scheduler, Shapes, Strict, Variables, echo
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view()
def survive(
    filename: Files,
    region: Annotated[str, typer.Option(help="Node label whose values are lost as a whole.")] = "",
    duration: Annotated[str, typer.Option(help="How long nodes are gone, such as 6h; for ever unless given.")] = "",
    horizon: Annotated[str, typer.Option(help="When to look at what is left.")] = "1h",
    max_losses: Annotated[
        int, typer.Option(min=0, help="Most losses of each size, the dearest; 0: all but in very large clusters.")
    ] = 0,
    jobs: Annotated[int, typer.Option(min=0, help="Worker processes; 0: as many as pay.")] = 0,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """Lose every node, every two nodes and every region on the clock, and show what is left.

    Exits with 1 if a consensus group loses its majority, or a Service its last endpoint, when a single node is lost.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.model.notes import ABOUT_OUTAGES, ABOUT_SERVERS
    from gxsim.plan.survive import survive as run_all
    from gxsim.report.answer import Answer
    from gxsim.report.document import tables_document
    from gxsim.report.survival import survival_grids
    from gxsim.study.case import case_of

    case = case_of(filename, node_shape or (), variables_of(set_var), scheduler_config, strict=strict)
    with step(SIMULATE, "losses") as losses:
        answer = run_all(
            case,
            label=region,
            horizon_s=horizon,
            duration_s=duration or None,
            most=max_losses,
            jobs=jobs,
            progress=losses.advance,
        )
    for warning in answer.warnings:
        echo(f"warning: {warning}", err=True)
    fields = {"warnings": answer.warnings, "groups": answer.groups}
    shown = Answer(
        grids=lambda: survival_grids(answer),
        document=lambda: tables_document("SurviveResult", answer.tables.values(), **fields),
        beginning=answer.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_SERVERS),
    )
    show_answer(shown, view)
    single = [row for row in answer.matrix.rows() if row["loss"] == "1 node"]
    is_stopped = any(row["quorum_lost"] or row["services_lost"] for row in single)
    raise typer.Exit(1 if is_stopped or answer.runs_nothing else 0)
