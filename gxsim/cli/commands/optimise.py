"""``gxsim optimise``: find the moves that improve a placement."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.cluster_input import ClusterInput, with_cluster_input
from gxsim.cli.common.output import Files
from gxsim.cli.common.view import View
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.capacity.optimise.optimise import optimise as optimise_placement
lazy from gxsim.commands.capacity.optimise.report import optimise_answer, patches_text
lazy from gxsim.util.atomic_write import write_file


@with_cluster_input(without=["autoscaling"])
def optimise(
    filename: Files,
    goal: Annotated[
        str, typer.Option(metavar="nodes|pending|load", help="List the moves for this goal.", show_default=False)
    ] = "",
    patches: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write the placement as node affinity patches.")
    ] = None,
    *,
    inputs: ClusterInput,
    view: View,
) -> None:
    """Find pod moves that free nodes, fit Pending pods or balance load.

    Lists the evictions for one goal, and simulates them with PDBs and volumes. Emptying nodes and balancing load keep
    the capacity for a node failure that the cluster has today.

    Exits with 0 even if the placement can be improved.
    """
    case = inputs.load(filename)
    result = optimise_placement(case, goal=goal, patches=patches is not None)
    if patches:
        write_file(patches, [patches_text(result).encode()])
    show_answer(optimise_answer(result), view)
