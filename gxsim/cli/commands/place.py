"""``gxsim place``: show the node of each pod."""

from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files
from gxsim.cli.common.view import View
lazy from gxsim.analysis.fit.placement.place import place as place_pods
lazy from gxsim.analysis.inputs.case import resolve_case
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.capacity.place.report import place_answer


@with_cluster_input()
def place(
    filename: Files,
    seed: Annotated[
        int | None, typer.Option(min=0, help="Break ties at random, as kube-scheduler does (default: by node name).")
    ] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Show the node of each pod.

    Pods without a node are placed as kube-scheduler would place them. Pods of a snapshot stay where they run.

    --table also prints the tables of the cluster, such as nodes, workloads, quotas and eligibility.

    Exits with 1 if a pod is Pending or rejected, or if a Placement overfills a node.
    """
    case = resolve_case(filename, inputs.loading)
    placed = place_pods(inputs.apply_edits(case), seed=seed)
    changed = placed.find_changed_workloads(case) if inputs.edits.flags else set()
    answer = place_answer(
        placed, view.namespace, has_scheduler_config=inputs.loading.scheduler is not None, changed=changed
    )
    show_answer(answer, view)
    raise typer.Exit(int(placed.fails_in(view.namespace)))
