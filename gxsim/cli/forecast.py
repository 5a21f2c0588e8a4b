"""``gxsim forecast``: when volumes and disks are full, what a loss costs, and whether documented figures agree."""

from datetime import datetime
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import MoreFiles, ScenarioName, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step


@with_view()
def forecast(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    horizon: Annotated[str, typer.Option("--horizon", help="How far to look, such as 90d, 52w or 3y.")] = "3y",
    start: Annotated[
        datetime | None,
        typer.Option(
            "--start",
            formats=["%Y-%m-%d", "%Y/%m/%d"],
            metavar="YYYY-MM-DD",
            help="Date of day 0; absent: times are ahead.",
        ),
    ] = None,
    traffic: Annotated[
        bool,
        typer.Option("--traffic", help="Take growth per write, where it is given, in place of that per day."),
    ] = False,
    paths: Annotated[int, typer.Option(min=100, help="Draws of the ranges in the model.")] = 10_000,
    seed: Annotated[int | None, typer.Option(min=0, help="Seed in place of the scenario's own.")] = None,
    plot: Annotated[
        Path | None, typer.Option("--plot", help="Draw the levels into this file (.svg, .png or .pdf).")
    ] = None,
    node_shape: Shapes = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """When are disks, volumes and nodes full?

    Also what to resize by when; with -v what a loss of data costs, and which documented figures the model contradicts.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import case_from
    from gxsim.model.notes import ABOUT_ETCD
    from gxsim.plan.forecast import forecast as ask
    from gxsim.report.answer import Answer
    from gxsim.report.document import tables_document
    from gxsim.report.forecast import forecast_document, main_grids, storage_grids
    from gxsim.report.forecast_opening import forecast_lines, forecast_sentences

    case, first_day = case_from(scenario, filename, node_shape, set_var, strict=strict), start.date() if start else None
    with step(SIMULATE, "growth"):
        answer = ask(case, horizon_days=horizon, from_traffic=traffic, paths=paths, seed=seed, namespace=view.namespace)
    if plot is not None:
        from gxsim.report.forecast_plot import draw

        draw(answer.levels, plot, first_day)
    main = main_grids(answer.levels)
    shown = Answer(
        sentences=forecast_sentences(answer, first_day),
        lines=forecast_lines(answer, first_day),
        grids=lambda: [grid for grid in storage_grids(answer, first_day) if grid.name in main],
        details=lambda: [grid for grid in storage_grids(answer, first_day) if grid.name not in main],
        main_table="disks",
        document=lambda: forecast_document(answer) | tables_document("ForecastResult", answer.tables.values()),
        beginning=answer.beginning,
        about=(ABOUT_ETCD,),
        of_all_namespaces="the disks of nodes, etcd and documented figures",
        has_own_rows=True,
    )
    show_answer(shown, view)
