"""``gxsim explain``: explain where a pod is scheduled, or why a Service is down."""

from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files
from gxsim.cli.common.view import View
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.capacity.explain.explain import explain as explain_pod
lazy from gxsim.commands.capacity.explain.report import explain_answer


@with_cluster_input()
def explain(
    pod: Annotated[
        str,
        typer.Argument(help="A pod or workload as [NAMESPACE/]NAME, or svc/NAME, path/NAME or channel/NAME."),
    ],
    filename: Files,
    node: Annotated[str, typer.Argument(help="Check only this node.")] = "",
    at: Annotated[str, typer.Option(help="Explain the state at this time of the scenario, such as 14:05 or 10m.")] = "",
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Explain where a pod is scheduled, or why a Service is down.

    For a pod, shows the scheduler's score or rejection for each node. For a Service, shows the chain of causes in a
    scenario.

    Exits with 1 if the pod fits no node, if it does not fit NODE, or if the Service is down.
    """
    case = inputs.load(filename)
    explained = explain_pod(case, view.in_namespace(pod), node, at=at)
    show_answer(explain_answer(explained), view)
    raise typer.Exit(int(explained.fails))
