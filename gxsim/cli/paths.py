"""``gxsim paths``: what users feel of a scenario, request by request."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Format, MoreFiles, Runs, ScenarioName, Shapes, Strict, Variables
from gxsim.progress import SIMULATE, step


class PathsFormat(StrEnum):
    """How the answer is printed, or the Model in its place."""

    table = "table"
    json = "json"
    markdown = "markdown"
    yaml = "yaml"


def paths(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    rate: Annotated[
        list[str] | None,
        typer.Option("--rate", help="Requests a second: 200 in all, or shop/web=100 to one Service. Repeatable."),
    ] = None,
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
    output: Annotated[
        PathsFormat,
        typer.Option("--output", "-o", help="How to print; yaml is the Model, to correct and give with -f."),
    ] = PathsFormat.table,
    verbose: Annotated[
        bool, typer.Option("--verbose", "-v", help="Also all assumptions and notes, and what assumed times give.")
    ] = False,
) -> None:
    """Which requests fail, for how long and why; latency, bottlenecks, how much more fits.

    Needs no Model: paths come from Ingresses, Services and the dependency graph.
    """
    from gxsim.cli.output import case_from, echo, show_grids
    from gxsim.model.notes import ABOUT_PATHS, ABOUT_SERVICES
    from gxsim.report.assumed_times import closing_lines, shown_grids
    from gxsim.report.document import tables_document
    from gxsim.report.failed_requests import first_lines
    from gxsim.report.model_file import model_file_lines
    from gxsim.report.paths import answer_grids
    from gxsim.study.paths import paths as follow
    from gxsim.study.request_model import with_requests

    case = case_from(scenario, filename, node_shape, set_var, strict=strict)
    if output is PathsFormat.yaml:
        echo(*model_file_lines(with_requests(case, rate)))
        return
    with step(SIMULATE, "runs" if runs > 1 else "requests") as all_runs:
        progress = all_runs.advance if runs > 1 else None
        answer = follow(case, rate=rate, delays=delays, load_sweep=sweep, seed=seed, runs=runs, progress=progress)
    if plot is not None:
        from gxsim.report.paths_plot import draw

        draw(answer.traffic, answer.tables, plot)
    show_grids(
        shown_grids(answer_grids(answer), answer, verbose=verbose),
        tables_document("PathsResult", answer.tables.values(), scenario=case.scenario.name),
        Format(output.value),
        answer.beginning,
        about=(ABOUT_SERVICES, ABOUT_PATHS),
        opening=first_lines(answer),
        closing=closing_lines(answer, verbose=verbose),
        verbose=verbose,
    )
