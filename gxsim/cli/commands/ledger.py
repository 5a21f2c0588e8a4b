"""``gxsim ledger``: simulate the Hyperledger Fabric channels of a scenario."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, Runs, ScenarioName, echo
from gxsim.cli.common.view import Format, View
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.traffic.ledger.ledger import ledger as simulate_ledger
lazy from gxsim.report.sections.channel_grids import latency_caveats


@with_cluster_input(without=["scheduler"])
def ledger(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    rate: Annotated[
        list[float] | None,
        typer.Option("--rate", min=0.001, help="Simulate this many writes per second. Repeatable."),
    ] = None,
    resubmission: Annotated[
        str, typer.Option("--resubmission", help="Override what clients resubmit: lost, envelope or anew.")
    ] = "",
    broadcast: Annotated[
        str, typer.Option("--broadcast", help="Override how clients reach orderers: gateway or persistent.")
    ] = "",
    waits_for_commit: Annotated[
        bool, typer.Option("--waits-for-commit", help="Make each submitter wait for a commit before its next write.")
    ] = False,
    fit: Annotated[
        Path | None,
        typer.Option(
            "--fit",
            metavar="REPORT",
            help="Calibrate peer costs from a Caliper report (HTML, log, Markdown, CSV or -).",
        ),
    ] = None,
    fit_round: Annotated[
        str, typer.Option("--round", metavar="NAME", help="Round of the report to use, by name or number.")
    ] = "",
    fit_channel: Annotated[
        str, typer.Option("--channel", metavar="NAME", help="Channel that the report measured, if there are several.")
    ] = "",
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed; overrides that of the Scenario.")] = None,
    runs: Runs = 1,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Estimate write latency, stalls and capacity of Fabric channels.

    The Model must describe the channels under spec.ledgers. Capacity and mean latency are given as ranges.
    """
    case = inputs.load_scenario(scenario, filename)
    with step(SIMULATE, "runs" if runs > 1 else "ledger") as all_runs:
        answer = simulate_ledger(
            case,
            rates=rate or (),
            resubmission=resubmission,
            broadcast=broadcast,
            waits_for_commit=waits_for_commit,
            fit=fit,
            fit_round=fit_round,
            fit_channel=fit_channel,
            seed=seed,
            runs=runs,
            progress=all_runs.advance if runs > 1 else None,
            namespace=view.namespace,
        )
    show_answer(render(answer, has_rates=bool(rate)), view)
    if view.output == Format.csv:  # CSV has latencies, but no place for a caveat
        echo(*latency_caveats(answer.result.ledgers), err=True)
