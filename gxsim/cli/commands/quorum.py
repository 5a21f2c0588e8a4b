"""``gxsim quorum``: failure tolerance and latency of consensus groups."""

from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, ScenarioName
from gxsim.cli.common.view import View
from gxsim.util.progress import SIMULATE, step
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.failures.quorum.quorum import quorum as check_quorum
lazy from gxsim.commands.report.render import render


@with_cluster_input(without=["scheduler"])
def quorum(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    members: Annotated[bool, typer.Option("--members", help="List every combination of failed members.")] = False,
    seed: Annotated[int | None, typer.Option(min=0, help="Random seed; overrides that of the Scenario.")] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Show which failures each consensus group survives.

    Checks the consensusGroups of the Model and the datastores recognised by image against each node, zone,
    region and declared failure domain. If a Scenario has faults, it shows each group at its worst moment.
    """
    with step(SIMULATE, "elections"):
        case = inputs.load_scenario(scenario, filename)
        answer = check_quorum(case, seed=seed, namespace=view.namespace)
    show_answer(render(answer, members=members), view)
