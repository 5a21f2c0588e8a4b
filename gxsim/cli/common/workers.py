"""The options that say where simulations run."""

from functools import wraps
from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, parameters_of, set_parameters
lazy from gxsim.analysis.base.runs.parallel import use_workers

COMMANDS_WITH_WORKERS = (
    "advise alerts availability check diff drain forecast headroom ledger lose paths run size survive whatif"
).split()
WorkerCount = Annotated[int, typer.Option(min=0, help="Most worker processes to use (0: automatic).")]
DaskAddress = Annotated[str, typer.Option(metavar="tcp://HOST:PORT", help="Run on the Dask cluster of this scheduler.")]


def _declarations(jobs: WorkerCount = 0, dask: DaskAddress = "") -> None:
    """Declare the options."""


def with_workers(command: Command) -> Command:
    """Add ``--jobs`` and ``--dask``, which apply to all that *command* simulates."""

    @wraps(command)
    def run(*, jobs: int, dask: str, **arguments: Any) -> None:
        with use_workers(jobs, dask):
            command(**arguments)

    set_parameters(run, [*parameters_of(command).values(), *parameters_of(_declarations).values()])
    return run
