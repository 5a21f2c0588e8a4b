"""``gxsim place``: where every pod goes."""

from typing import Annotated

import typer

from gxsim.cli.output import Files, Format, Output, Scheduler, Shapes, Strict, Variables, Verbose


def place(
    filename: Files,
    node_shape: Shapes = None,
    scheduler_config: Scheduler = None,
    set_var: Variables = None,
    strict: Strict = False,
    seed: Annotated[
        int | None, typer.Option(min=0, help="Break ties at random, as the real scheduler does; else by node name.")
    ] = None,
    output: Output = Format.table,
    verbose: Verbose = False,
) -> None:
    """Place every pod that has no node yet as kube-scheduler would.

    Pods of a snapshot stay where they run. Exits with 1 if a pod stays Pending or is refused.
    """
    from gxsim.cli.output import show_grids, variables_of
    from gxsim.plan.place import place as place_pods
    from gxsim.report.document import tables_document
    from gxsim.report.planned import placed_grids

    variables = variables_of(set_var)
    placed = place_pods(
        filename, node_shape or (), scheduler=scheduler_config, variables=variables, seed=seed, strict=strict
    )
    beginning = placed.beginning
    if output is Format.json:
        show_grids((), tables_document("PlaceResult", placed.tables.values()), output, beginning)
    else:
        show_grids(placed_grids(placed, beginning.notes), {}, output, beginning, verbose=verbose)
    raise typer.Exit(1 if placed.waiting else 0)
