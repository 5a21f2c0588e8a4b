"""``gxsim init``: create a starter Model, Scenario and Suite for a cluster."""

from pathlib import Path
from typing import Annotated

import typer

from gxsim.cli.common.loading import with_loading
from gxsim.cli.common.output import MoreFiles
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import LoadOptions
lazy from gxsim.cli.common.answers import show_summary
lazy from gxsim.commands.inputs.init.report.scaffold import write_examples, write_starter
lazy from gxsim.commands.inputs.init.report.screen import examples_answer, starter_answer


@with_loading(without=["autoscaling"])
def init(
    filename: MoreFiles = None,
    examples: Annotated[
        bool, typer.Option("--examples", help="Write the manual's examples and notebooks to gxsim-examples/ instead.")
    ] = False,
    out: Annotated[
        Path, typer.Option(metavar="FOLDER", help="Folder to write to, instead of the current one.", show_default=False)
    ] = Path(),
    force: Annotated[bool, typer.Option("--force", help="Overwrite existing files.")] = False,
    *,
    loading: LoadOptions,
) -> None:
    """Create a starter Model, Scenario and Suite for a cluster, or write out the examples.

    The Model has commented examples for what manifests lack, such as usage and growth. The Scenario simulates a node
    failure. The Suite has commented recovery targets. JSON Schemas give editors completion and validation.
    """
    if examples and not filename:
        show_summary(examples_answer(write_examples(out, force=force)))
        return
    if examples or not filename:
        raise ScenarioError("", "pass either a cluster with -f, or --examples")
    show_summary(starter_answer(write_starter(filename, out, loading, force=force)))
