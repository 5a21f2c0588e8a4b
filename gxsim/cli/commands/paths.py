"""``gxsim paths``: simulate the requests of a scenario."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, Runs, ScenarioName, echo
from gxsim.cli.common.targets import Objectives
from gxsim.cli.common.view import View
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.analysis.questions.latency.request_load import complete_before_load
lazy from gxsim.cli.common.answers import preview_findings, show_answer
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.traffic.paths.paths import paths as simulate_paths
lazy from gxsim.report.charts.picture_file import check_picture, write_picture
lazy from gxsim.report.common.model_file import model_file_lines

ADVISE_HELP = "Also try local routing and check the fixes against every other failure and drain, or skip the fixes."


@with_cluster_input(
    without=["scheduler"], more_formats=("model",), formats_help="model prints the Model to edit and pass with -f"
)
def paths(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    rate: Annotated[
        list[str] | None,
        typer.Option("--rate", help="Requests per second: 200 in total, or shop/web=100 for one Service. Repeatable."),
    ] = None,
    delays: Annotated[
        str,
        typer.Option("--delays", help="Network delay model: distance, links, or both to compare."),
    ] = "",
    sweep: Annotated[bool, typer.Option("--sweep", help="Show latency as the load rises to saturation.")] = False,
    plot: Annotated[
        Path | None,
        typer.Option("--plot", help="Draw latency against load, or failed requests, to this .svg, .png or .pdf file."),
    ] = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed; overrides that of the Scenario.")] = None,
    runs: Runs = 1,
    advise: Annotated[bool | None, typer.Option(help=ADVISE_HELP, show_default=False)] = None,
    suite: Objectives = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find failed or slow requests and the bottleneck.

    Without a Model, request paths are inferred from Ingresses, Services and the dependency graph. With --load,
    --remove-node or another change, the requests meet the changed cluster once it has settled. The objectives of a
    Suite or Scenario, such as p99(all) < 600ms, are shown beside their values.
    """
    if plot is not None:
        check_picture(plot)
    case = inputs.load_scenario(scenario, filename)
    if view.output == "model":
        echo(*model_file_lines(complete_before_load(case, rate)))
        return
    with step(SIMULATE, "runs" if runs > 1 else "requests") as all_runs:
        progress = all_runs.advance if runs > 1 else None
        answer = simulate_paths(
            case,
            rate=rate,
            delays=delays,
            load_sweep=sweep,
            seed=seed,
            runs=runs,
            progress=progress,
            advise=advise,
            namespace=view.namespace,
            suite=suite,
            local_routing=bool(advise) or view.is_data,
        )
    preview_findings(answer, view)
    if plot is not None:
        write_picture(answer.plot, plot)
    show_answer(render(answer), view)
