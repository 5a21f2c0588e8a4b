"""``gxsim place``: show the node of each pod."""

from typing import Annotated

import typer

from gxsim.cli.common.edits import Edits, with_edits
from gxsim.cli.common.loading import with_loading
from gxsim.cli.common.output import Files
from gxsim.cli.common.view import View, with_view
from gxsim.loader.load_options import LoadOptions
lazy from gxsim.analysis.fit.placement.place import place as place_pods
lazy from gxsim.analysis.inputs.case import resolve_case
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.capacity.place.report import place_answer


@with_loading()
@with_view()
@with_edits
def place(
    filename: Files,
    seed: Annotated[
        int | None, typer.Option(min=0, help="Break ties at random, as kube-scheduler does (default: by node name).")
    ] = None,
    *,
    loading: LoadOptions,
    edits: Edits,
    view: View,
) -> None:
    """Show the node of each pod.

    Pods without a node are placed as kube-scheduler would place them. Pods of a snapshot stay where they run.

    --table also prints the tables of the cluster, such as nodes, workloads, quotas and eligibility.

    Exits with 1 if a pod is Pending or rejected, or if a Placement overfills a node.
    """
    case = resolve_case(filename, loading)
    placed = place_pods(edits.made_to(case, view, loading), seed=seed)
    changed = placed.find_changed_workloads(case) if edits.flags else set()
    answer = place_answer(placed, view.namespace, has_scheduler_config=loading.scheduler is not None, changed=changed)
    show_answer(answer, view)
    raise typer.Exit(int(placed.fails_in(view.namespace)))
