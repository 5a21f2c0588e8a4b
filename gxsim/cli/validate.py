"""``gxsim validate``: gxsim against recordings of real components, and against what happened on the user's cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.output import AsJson, Format, Output, Scheduler, Verbose, echo
from gxsim.errors import ScenarioError
from gxsim.progress import SIMULATE, step
from gxsim.units import listed


def validate(
    paths: Annotated[
        list[Path],
        typer.Argument(
            metavar="BEFORE AFTER | RECORDING…",
            help="Two snapshots of your cluster, from before and after a node loss or a drain; or recordings of real "
            "components: files or folders.",
        ),
    ],
    scheduler_config: Scheduler = None,
    drained: Annotated[
        str,
        typer.Option(
            metavar="NODE",
            help="A node that was drained and uncordoned between the two snapshots, where they do not show it.",
        ),
    ] = "",
    output: Output = Format.table,
    verbose: Verbose = False,
    as_json: AsJson = False,
) -> None:
    """Does gxsim agree with what happened on your cluster, and with the real components?

    Of two snapshots, the first is played with what was done to its nodes, and each pod compared with the second.
    Exits with 1 if a pod differs without a cause that the snapshots show, or if a family of recordings agrees less than
    its bound.
    """
    from gxsim.plan.compare import are_snapshots
    from gxsim.recordings import holds_recordings

    output = Format.json if as_json else output
    is_recorded = any(path.is_dir() for path in paths) and holds_recordings(paths)  # maybe beside snapshots
    if not is_recorded and are_snapshots(paths):
        _compare(paths, scheduler_config, drained, output, verbose=verbose)
    elif scheduler_config or drained:
        raise typer.BadParameter("--scheduler-config and --drained are for two snapshots")
    else:
        _replay(paths, output)


def _compare(paths: list[Path], scheduler: Path | None, drained: str, output: Format, *, verbose: bool) -> None:
    from gxsim.cli.output import show_grids
    from gxsim.plan.compare import compare
    from gxsim.report.comparison import closing_lines, comparison_document, comparison_grids, first_lines

    with step(SIMULATE, "the change"):
        comparison = compare(paths[0], paths[1], scheduler=scheduler, drained=drained)
    if output is not Format.json:
        echo(*first_lines(comparison, full=verbose))
    grids, closing = comparison_grids(comparison, full=verbose), closing_lines(comparison, full=verbose)
    show_grids(grids, comparison_document(comparison), output, closing=closing)
    raise typer.Exit(0 if comparison.good else 1)


def _replay(paths: list[Path], output: Format) -> None:
    from gxsim.cli.output import show_grids
    from gxsim.recordings import validate as replay
    from gxsim.report.agreement import agreement_grid
    from gxsim.report.document import tables_document

    with step(SIMULATE, "recordings"):
        agreement = replay(paths)
    if not agreement.families:
        raise ScenarioError(
            listed([str(path) for path in paths], 3),
            "no recording that gxsim knows; to compare snapshots of a cluster, name two, one from before the change "
            "and one from after it, each as gxsim snapshot saves it, with the uids of its objects",
        )
    document = tables_document("ValidateResult", agreement.tables.values(), **agreement.as_dict())
    show_grids([agreement_grid(agreement)], document, output)
    raise typer.Exit(0 if agreement.good else 1)
