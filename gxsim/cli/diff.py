"""``gxsim diff``: two placements side by side."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import Format, MoreFiles, Output, Scheduler, Shapes, Strict, Variables, Verbose
from gxsim.progress import SIMULATE, step

Side = Annotated[Path, typer.Argument(help="Manifests (file, folder or -), or a scenario with its starting placement.")]


def diff(
    old: Side,
    new: Side,
    filename: MoreFiles = None,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    output: Output = Format.table,
    verbose: Verbose = False,
) -> None:
    """Show which pods run elsewhere, which are newly Pending, and what that does to headroom.

    What -f names belongs to both sides. Where only one side has nodes, they are those of both. Pods that the change
    does not touch stay where they are. Exits with 1 if a pod is newly Pending, if the API server refuses the change, or
    if a Service has no ready endpoint on the way.
    """
    from gxsim.cli.output import show_grids, variables_of
    from gxsim.plan.diff import diff as compare
    from gxsim.report.changes import change_verdict
    from gxsim.report.document import tables_document
    from gxsim.report.planned import difference_grids

    sides = [[*(filename or ()), side] for side in (old, new)]
    with step(SIMULATE, "the change"):
        difference = compare(
            *sides,
            node_shapes=node_shape or (),
            scheduler=scheduler_config,
            variables=variables_of(set_var),
            strict=strict,
        )
    document = tables_document("DiffResult", difference.tables.values())
    opening, grids = change_verdict(difference), difference_grids(difference)
    show_grids(grids, document, output, difference.beginning, opening=opening, verbose=verbose)
    raise typer.Exit(1 if difference.fails else 0)
