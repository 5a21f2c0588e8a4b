"""``gxsim graph``: list or draw the dependency graph."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, ScenarioName, echo
from gxsim.cli.common.view import Format, View
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.traffic.graph.graph import graph as build_graph
lazy from gxsim.commands.traffic.graph.report.model_lines import model_lines
lazy from gxsim.commands.traffic.graph.report.plot import build_drawing, dot_lines, figure
lazy from gxsim.model.base.notes import ABOUT_SERVICES
lazy from gxsim.report.charts.picture_file import picture_bytes, write_picture
lazy from gxsim.report.common.caveats import input_gaps


@with_cluster_input(
    without=["scheduler", "autoscaling"],
    more_formats=("model", "dot", "svg"),
    formats_help="yaml and model print a Model to pass with -f; dot and svg draw the graph",
)
def graph(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    plot: Annotated[
        Path | None, typer.Option("--plot", help="Draw the graph to this file (.svg, .png or .pdf).")
    ] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """List the dependencies of each workload.

    Combines those in the Model with those inferred from host names in the manifests. --prometheus adds the calls that
    OpenTelemetry, Istio or Linkerd have observed. No nodes are required.
    """
    case = inputs.load_scenario(scenario, filename)
    answer = build_graph(case, namespace=view.namespace)
    output, verbose = view.output, view.verbose
    if plot is not None or output in ("dot", "svg"):
        drawing = build_drawing(answer, verbose=verbose)
        if plot is not None:
            write_picture(lambda: figure(drawing), plot)
        if output == "dot":
            echo(*dot_lines(drawing))
        elif output == "svg":
            echo(*picture_bytes(lambda: figure(drawing), ".svg").decode().splitlines())
    if output in (Format.yaml, "model"):
        echo(*model_lines(answer))
    if output in (Format.yaml, "model", "dot", "svg"):
        echo(*input_gaps(answer.beginning, about=(ABOUT_SERVICES,)), err=True)
        return
    show_answer(render(answer), view)
