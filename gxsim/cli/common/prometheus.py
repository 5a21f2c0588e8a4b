"""``--prometheus``, ``--prometheus-selector`` and ``--since``: read usage from a server, as one more input."""

from functools import wraps
from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, parameters_of, set_parameters
lazy from gxsim.loader.usage.prometheus_client import query_usage

PROMETHEUS_HELP = (
    "Read usage and observed calls from this Prometheus server. Credentials come from GXSIM_PROMETHEUS_TOKEN, _USER, "
    "_PASSWORD or _HEADERS."
)
COMMANDS_WITH_USAGE = (
    "advise availability check diff drain explain forecast headroom lose optimise place run size survive whatif".split()
)
COMMANDS_WITH_CALLS_ONLY = ("graph",)


def _declarations(
    prometheus: Annotated[str, typer.Option(metavar="URL", help=PROMETHEUS_HELP)] = "",
    prometheus_selector: Annotated[
        str, typer.Option(metavar="LABELS", help="Read only the series with these labels, such as cluster=prod.")
    ] = "",
    since: Annotated[str, typer.Option(metavar="DURATION", help="Period to read from Prometheus (default: 7d).")] = "",
) -> None:
    """Declare the options."""


def with_prometheus(command: Command, *, calls_only: bool) -> Command:
    """Add the Prometheus options to *command*, which receives the server's response last in ``filename``."""

    @wraps(command)
    def run(*, prometheus: str, prometheus_selector: str, since: str, **arguments: Any) -> None:
        if prometheus or prometheus_selector or since:
            arguments["filename"] = [
                *(arguments["filename"] or ()),
                query_usage(prometheus, since, prometheus_selector, calls_only=calls_only),
            ]
        command(**arguments)

    set_parameters(run, [*parameters_of(command).values(), *parameters_of(_declarations).values()])
    return run
