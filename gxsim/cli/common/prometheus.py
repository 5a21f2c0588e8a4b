"""``--prometheus``, ``--prometheus-selector`` and ``--since``: read usage from a server, as one more input."""

from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, wrapping
lazy from gxsim.loader.usage.prometheus_client import query_usage

PROMETHEUS_HELP = (
    "Read usage and observed calls from this Prometheus server. Credentials come from GXSIM_PROMETHEUS_TOKEN, _USER, "
    "_PASSWORD or _HEADERS."
)
COMMANDS_WITH_USAGE = (
    "advise availability check diff drain explain forecast headroom lose optimise place run size survive whatif".split()
)
COMMANDS_WITH_CALLS_ONLY = ("graph",)
Server = Annotated[str, typer.Option(metavar="URL", help=PROMETHEUS_HELP)]
Selector = Annotated[
    str, typer.Option(metavar="LABELS", help="Read only the series with these labels, such as cluster=prod.")
]
Since = Annotated[str, typer.Option(metavar="DURATION", help="Period to read from Prometheus (default: 7d).")]


def with_prometheus(command: Command, *, calls_only: bool) -> Command:
    """Add the Prometheus options to *command*, which receives the server's response last in ``filename``."""

    @wrapping(command)
    def run(
        *, prometheus: Server = "", prometheus_selector: Selector = "", since: Since = "", **arguments: Any
    ) -> None:
        if prometheus or prometheus_selector or since:
            usage = query_usage(prometheus, since, prometheus_selector, calls_only=calls_only)
            arguments["filename"] = [*(arguments["filename"] or ()), usage]
        command(**arguments)

    return run
