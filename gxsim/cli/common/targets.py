"""The options by which a command takes recovery targets and exceptions."""

from pathlib import Path
from typing import Annotated

import typer

Suites = Annotated[
    list[Path] | None,
    typer.Option("--suite", metavar="FILE", help="Suite with recovery targets and exceptions, besides those in -f."),
]
Objectives = Annotated[
    list[Path] | None,
    typer.Option("--suite", metavar="FILE", help="Suite with objectives such as p99(all) < 1s, besides those in -f."),
]
MaxDowntime = Annotated[
    str | None,
    typer.Option("--max-downtime", metavar="DURATION", help="Recovery target wherever the suite has none, such as 2m."),
]
