"""The input options and printing helpers that commands share."""

import os
import signal
import sys
from contextlib import suppress
from io import TextIOWrapper
from pathlib import Path
from typing import Annotated

import typer

from gxsim.analysis.base.gate import VerdictLevel
from gxsim.report.progress import without_progress
from gxsim.report.text.printable import printable_line

FILES_HELP = (
    "Snapshot, manifests, usage, traces, Model or Scenario: a file, folder, archive, - for standard input, or a "
    "bundled example such as gx. Repeatable."
)

Files = Annotated[list[Path], typer.Option("--filename", "-f", metavar="PATH", help=FILES_HELP)]
MoreFiles = Annotated[list[Path] | None, typer.Option("--filename", "-f", metavar="PATH", help=FILES_HELP)]
ScenarioName = Annotated[
    str, typer.Argument(help="A Scenario file, or a bundled scenario such as gx/node-loss.", show_default=False)
]
FailOn = Annotated[
    str, typer.Option(metavar="error|warning|never", help="Exit with 1 on findings of this severity or worse.")
]
FailOnVerdict = Annotated[
    VerdictLevel | None,
    typer.Option(help="Exit with 1 on a verdict of this severity or worse, instead of the default condition."),
]
Runs = Annotated[int, typer.Option(help="Simulate N runs with different seeds, and report ranges.")]
Usage = Annotated[
    bool,
    typer.Option("--usage", help="Use measured usage. Pass kubectl top output, Prometheus responses or CSV with -f."),
]


def stopped_code(interrupt: KeyboardInterrupt) -> int:
    """Return the shell's exit code for the signal behind *interrupt*, SIGINT by default."""
    return 128 + int((interrupt.args or (signal.SIGINT,))[0])


def echo(*lines: str, err: bool = False) -> None:
    """Print *lines* with control characters escaped, to standard error if *err* is set."""
    if lines:
        with without_progress():
            typer.echo("\n".join(map(printable_line, lines)), err=err)


def echo_text(text: str) -> None:
    """Print *text* unchanged. Its writer has already escaped control characters."""
    with without_progress():
        typer.echo(text, nl=False)


def use_utf8_output() -> None:
    """Encode redirected standard output as UTF-8, which readers of Markdown, JSON and YAML expect in any locale."""
    if isinstance(sys.stdout, TextIOWrapper) and not sys.stdout.isatty():
        sys.stdout.reconfigure(encoding="utf-8", errors=sys.stdout.errors)


def close_output() -> None:
    """Discard pending output to a closed or full stream, which Python would otherwise complain about on exit."""
    with suppress(OSError, ValueError, AttributeError):  # standard output may have no descriptor
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
