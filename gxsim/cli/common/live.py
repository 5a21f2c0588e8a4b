"""``--live``, ``--context`` and ``--kubeconfig``: read a live cluster wherever a command takes ``-f``."""

from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from gxsim.cli.common.output import echo
from gxsim.cli.common.view import Command, option, parameters_of, wrapping
from gxsim.errors import ScenarioError
from gxsim.util.memory_files import mounted
lazy from gxsim.commands.inputs.snapshot.kubectl import Connection
lazy from gxsim.commands.inputs.snapshot.live import live_snapshot

Context = Annotated[str | None, typer.Option(metavar="NAME", help="Read the cluster of this kubeconfig context.")]
Kubeconfig = Annotated[
    Path | None, typer.Option(metavar="FILE", exists=True, dir_okay=False, help="Read a cluster of this kubeconfig.")
]
LIVE_HELP = "Read the cluster of the current kubectl context. Nothing is changed or saved. -f adds files on top."
INPUT_ARGUMENTS = ("scenario", "clusters")  # positional alternatives to -f
INPUT_HINTS = (
    "  --live     the cluster of your current kubectl context (read-only)",
    "  -f FILE    a snapshot, manifests or a Scenario",
    "  -f gx      the bundled example cluster",
)
SCENARIO_HINT = "  SCENARIO   a Scenario file, or a name from gxsim scenarios"


def with_live_cluster(command: Command) -> Command:
    """Add the live options to *command*, which receives the snapshot as the first path in ``filename``."""
    parameters = parameters_of(command)
    files = parameters["filename"]
    needs_input = files.default is files.empty or any(name in parameters for name in INPUT_ARGUMENTS)

    @wrapping(command, files.replace(default=None), option("live", bool, False, "", LIVE_HELP))
    def run(*, context: Context = None, kubeconfig: Kubeconfig = None, **arguments: Any) -> None:
        if context == "":
            raise typer.BadParameter("--context is empty; check for an unset shell variable")
        if arguments.pop("live") or context or kubeconfig:
            _run_live(command, arguments, context or "", kubeconfig)
        elif needs_input and not any(arguments.get(name) for name in ("filename", *INPUT_ARGUMENTS)):
            raise _no_input_error(takes_scenario="scenario" in arguments)
        else:
            command(**arguments)

    return run


def _no_input_error(*, takes_scenario: bool) -> ScenarioError:
    error = ScenarioError("", "no input. Give one of:")
    for hint in (SCENARIO_HINT, *INPUT_HINTS) if takes_scenario else INPUT_HINTS:
        error.add_note(hint)
    return error


def _run_live(command: Command, arguments: dict[str, Any], context: str, kubeconfig: Path | None) -> None:
    """Call *command* with an in-memory snapshot of the live cluster as its first input file."""
    connection = Connection(context=context, kubeconfig=kubeconfig)
    snapshot = live_snapshot(connection, partial(echo, err=True), fallback=arguments.get("namespace") or "")
    with mounted(snapshot):
        command(**arguments | {"filename": [Path(snapshot.name), *(arguments["filename"] or ())]})
