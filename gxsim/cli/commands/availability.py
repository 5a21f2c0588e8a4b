"""``gxsim availability``: estimate the yearly downtime of each Service."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files, echo, echo_text
from gxsim.cli.common.output_paths import with_output_folder
from gxsim.cli.common.view import View
from gxsim.errors import ScenarioError
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import CUT_SETS, REPORT_FILES
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.failures.availability.availability import estimate_availability
lazy from gxsim.commands.failures.availability.replay import scenario_for_cut_set
lazy from gxsim.commands.failures.availability.report.page import availability_files, scenario_text
lazy from gxsim.commands.report.render import render
lazy from gxsim.report.page.files import list_inputs, summary

OUT_HELP = "Write an HTML report, the tables, and Scenarios for the top causes."


@with_cluster_input()
@with_output_folder(OUT_HELP, (*REPORT_FILES, CUT_SETS))
def availability(
    filename: Files,
    out: OutputFolder | None = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed for the sampled values.")] = None,
    all_cut_sets: Annotated[
        bool, typer.Option("--all-cut-sets", help="List every cut set instead of the top 1000 per Service.")
    ] = False,
    scenario_of: Annotated[
        str | None,
        typer.Option(metavar="FAILURE", help="Print the Scenario for one cut set, such as 'node a + node b'."),
    ] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Estimate the yearly downtime of each Service, and rank its causes.

    Nodes, disks, zones, links, pods and the control plane fail at the failureRates of the Model, or at default rates.
    Causes are cut sets: combinations of up to three failures. The result never sets exit code 1.
    """
    if scenario_of is not None:
        if out is not None:
            raise ScenarioError("--scenario-of", "cannot be combined with --out; redirect the output to a file instead")
        case = inputs.load(filename)
        echo_text(scenario_text(scenario_for_cut_set(case, scenario_of), case, Path()))
        return
    result = estimate_availability(
        filename, inputs.loading, inputs.changes, seed=seed, all_cut_sets=all_cut_sets, namespace=view.namespace
    )
    if out is None:
        show_answer(render(result), view)
        return
    texts = availability_files(result, out.path)
    out.write(texts, list_inputs(result.case))  # before printing, which a closed pipe may cut short
    show_answer(render(result), view, reserved_lines=1)
    echo(summary(texts, out.path), err=not view.is_terminal)
