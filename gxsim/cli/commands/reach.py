"""``gxsim reach``: check which connections NetworkPolicies allow."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import MoreFiles, ScenarioName
from gxsim.cli.common.view import View
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.traffic.reach.reach import reach as ask
lazy from gxsim.commands.traffic.reach.report import reach_answer

PARTY = "a workload, svc/NAME, a pod, node/NAME, an IP address, a CIDR or outside"


@with_cluster_input(without=["scheduler", "autoscaling"])
def reach(
    scenario: ScenarioName = "",
    filename: MoreFiles = None,
    source: Annotated[str, typer.Option("--from", metavar="A", help=f"Source: {PARTY}.")] = "",
    target: Annotated[str, typer.Option("--to", metavar="B", help="Target, in the same form as --from.")] = "",
    port: Annotated[
        str | None, typer.Option(metavar="N[/UDP]", help="Target port, such as 443 or 53/UDP. Default: any.")
    ] = None,
    expect: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Check a file of lines such as 'shop/web -> shop/cart on 8080 allowed'."),
    ] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Check which connections NetworkPolicies allow.

    With --from and --to, shows the policies that decide that connection. With one of them, lists its peers. With
    neither, summarises all workloads. The input needs no nodes.

    Exits with 1 if the connection is denied, an expectation fails, or the answer is unknown.
    """
    case = inputs.load_scenario(scenario, filename)
    answer = ask(case, source, target, port, namespace=view.namespace, expect=expect)
    show_answer(reach_answer(answer, table=view.table), view)
    raise typer.Exit(1 if answer.fails else 0)
