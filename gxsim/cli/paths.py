"""``gxsim paths``: what users feel of a scenario, request by request."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Format, MoreFiles, Output, Runs, ScenarioName, Shapes, Strict, Variables, Verbose


def paths(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    delays: Annotated[
        str,
        typer.Option("--delays", help="Delays between nodes: distance, links, or both to compare; as the model says."),
    ] = "",
    sweep: Annotated[bool, typer.Option("--sweep", help="Also raise the load up to saturation.")] = False,
    plot: Annotated[Path | None, typer.Option("--plot", help="Draw into this file (.svg, .png or .pdf).")] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Seed in place of the scenario's own.")] = None,
    runs: Runs = 1,
    node_shape: Shapes = None,
    set_var: Variables = None,
    strict: Strict = False,
    output: Output = Format.table,
    verbose: Verbose = False,
) -> None:
    """Follow every request of a scenario: success, latency by region and phase, bottlenecks, how much more fits."""
    from gxsim.cli.output import case_from, show_grids
    from gxsim.cli.progress import progress_of
    from gxsim.dependencies.graph import PATH
    from gxsim.model.notes import ABOUT_SERVICES
    from gxsim.report.document import tables_document
    from gxsim.report.paths import answer_grids
    from gxsim.report.paths_opening import opening_lines
    from gxsim.study.paths import paths as follow

    case = case_from(scenario, filename, node_shape, set_var, strict=strict)
    with progress_of(case.scenario.name, 1.0) as progress:
        answer = follow(case, delays=delays, load_sweep=sweep, seed=seed, runs=runs, progress=progress)
    if plot is not None:
        from gxsim.report.paths_plot import draw

        draw(answer.traffic, answer.tables, plot)
    document = tables_document("PathsResult", answer.tables.values(), scenario=case.scenario.name)
    grids, about = answer_grids(answer), (ABOUT_SERVICES,)
    opening = opening_lines(answer.tables, case.model, PATH)
    show_grids(grids, document, output, answer.beginning, about=about, opening=opening, verbose=verbose)
