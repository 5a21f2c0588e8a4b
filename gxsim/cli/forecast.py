"""``gxsim forecast``: when volumes and disks are full, what a loss costs, and whether documented figures agree."""

from datetime import datetime
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Format, MoreFiles, Output, ScenarioName, Shapes, Strict, Variables, Verbose
from gxsim.progress import SIMULATE, step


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
    output: Output = Format.table,
    verbose: Verbose = False,
) -> None:
    """Say when volumes and disks are full, what to buy when, what a loss of data costs, and what contradicts itself."""
    from gxsim.cli.output import case_from, show_grids
    from gxsim.model.notes import ABOUT_ETCD
    from gxsim.plan.forecast import forecast as ask
    from gxsim.report.document import tables_document
    from gxsim.report.forecast import forecast_document, storage_grids

    case, first_day = case_from(scenario, filename, node_shape, set_var, strict=strict), start.date() if start else None
    with step(SIMULATE, "growth"):
        answer = ask(case, horizon_days=horizon, from_traffic=traffic, paths=paths, seed=seed)
    if plot is not None:
        from gxsim.report.forecast_plot import draw

        draw(answer.levels, plot, first_day)
    document = {}
    if output is Format.json:  # its table of levels has a row for each disk and month
        document = forecast_document(answer) | tables_document("ForecastResult", answer.tables.values())
    show_grids(
        storage_grids(answer, first_day), document, output, answer.beginning, about=(ABOUT_ETCD,), verbose=verbose
    )
