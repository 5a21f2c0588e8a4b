"""The options that say where simulations run."""

from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, wrapping
lazy from gxsim.analysis.base.runs.parallel import use_workers

COMMANDS_WITH_WORKERS = (
    "advise alerts availability check diff drain forecast headroom ledger lose paths run size survive whatif"
).split()
WorkerCount = Annotated[int, typer.Option(min=0, help="Most worker processes to use (0: automatic).")]
DaskAddress = Annotated[str, typer.Option(metavar="tcp://HOST:PORT", help="Run on the Dask cluster of this scheduler.")]


def with_workers(command: Command) -> Command:
    """Add ``--jobs`` and ``--dask``, which apply to all that *command* simulates."""

    @wrapping(command)
    def run(*, jobs: WorkerCount = 0, dask: DaskAddress = "", **arguments: Any) -> None:
        with use_workers(jobs, dask):
            command(**arguments)

    return run
