"""``gxsim diff``: two placements side by side."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import MoreFiles, Scheduler, Shapes, Strict, Variables
from gxsim.cli.view import View, with_view
from gxsim.progress import SIMULATE, step

NOT_COMPARED = "Outages after the loss of a node are not compared: gxsim survive gives them for each side."
Side = Annotated[Path, typer.Argument(help="Manifests (file, folder or -), or a scenario with its starting placement.")]


@with_view()
def diff(
    old: Side,
    new: Side,
    filename: MoreFiles = None,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    *,
    view: View,
) -> None:
    """Is this change safe?

    Says which pods run elsewhere, which are newly Pending, and what the loss of a node then leaves Pending.
    What -f names belongs to both sides. Where only one side has nodes, they are those of both. Pods that the change
    does not touch stay where they are. Exits with 1 if a pod is newly Pending, if the API server refuses the change, or
    if a Service has no ready endpoint on the way.
    """
    from gxsim.cli.answers import show_answer
    from gxsim.cli.output import variables_of
    from gxsim.plan.diff import diff as compare
    from gxsim.report.answer import Answer
    from gxsim.report.changes import change_sentences, unready_grid
    from gxsim.report.document import tables_document
    from gxsim.report.planned import changed_nodes_grid, moves_grids

    sides = [[*(filename or ()), side] for side in (old, new)]
    with step(SIMULATE, "the change"):
        difference = compare(
            *sides,
            node_shapes=node_shape or (),
            scheduler=scheduler_config,
            variables=variables_of(set_var),
            strict=strict,
        )
    sentences, lines = change_sentences(difference, namespace=view.namespace)
    shown = Answer(
        sentences=sentences,
        lines=lines,
        grids=lambda: moves_grids(difference),
        details=lambda: [unready_grid(difference), changed_nodes_grid(difference)],
        document=lambda: tables_document("DiffResult", difference.tables.values()),
        closing=[NOT_COMPARED],
        main_table="moves",
        new_namespaces=difference.namespaces,
        of_all_namespaces="the figures of nodes",
        beginning=difference.beginning,
    )
    show_answer(shown, view)
    raise typer.Exit(1 if difference.in_namespace(view.namespace).fails else 0)
