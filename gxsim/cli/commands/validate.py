"""``gxsim validate``: compare gxsim's predictions with a later snapshot or with recordings."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.view import View, with_view
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import SCHEDULER_HELP
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed
lazy from gxsim.cli.common.answers import show_answer
lazy from gxsim.commands.report.render import render
lazy from gxsim.commands.studies.validate.backtest.compare import are_snapshots, compare
lazy from gxsim.commands.studies.validate.conformance import has_recordings
lazy from gxsim.commands.studies.validate.conformance import validate as replay
lazy from gxsim.loader.files.cache import shared_load_cache


@with_view(has_namespaces=False)
def validate(
    paths: Annotated[
        list[Path],
        typer.Argument(
            metavar="BEFORE AFTER | RECORDING…",
            help="Two snapshots from before and after a node failure or a drain, or recordings of real components.",
        ),
    ],
    scheduler_config: Annotated[
        Path | None, typer.Option("--scheduler-config", metavar="FILE", help=SCHEDULER_HELP)
    ] = None,
    drained: Annotated[
        str, typer.Option(metavar="NODE", help="A node that was drained and uncordoned between the snapshots.")
    ] = "",
    *,
    view: View,
) -> None:
    """Compare gxsim's predictions with what really happened.

    Given two snapshots, simulates the node changes on the first and compares each pod with the second. Exits with 1 if
    a pod differs for no visible reason, or if a family of recordings is below its required agreement.
    """
    is_recorded = any(path.is_dir() for path in paths) and has_recordings(paths)  # a folder may hold both kinds
    with shared_load_cache():  # both calls read the files
        if not is_recorded and are_snapshots(paths):
            with step(SIMULATE, "the change"):
                comparison = compare(paths[0], paths[1], scheduler=scheduler_config, drained=drained)
            show_answer(render(comparison), view)
            raise typer.Exit(0 if comparison.good else 1)
    if scheduler_config or drained:
        raise typer.BadParameter("--scheduler-config and --drained require two snapshots")
    with step(SIMULATE, "recordings"):
        agreement = replay(paths)
    if not agreement.families:
        raise ScenarioError(
            listed([str(path) for path in paths], 3),
            "no known recording found; to validate a cluster, pass exactly two files from gxsim snapshot (with uids), "
            "one from before the change and one from after",
        )
    show_answer(render(agreement), view)
    raise typer.Exit(0 if agreement.good else 1)
