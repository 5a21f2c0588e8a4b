"""The input options and printing helpers that commands share."""

import os
import signal
import sys
from contextlib import suppress
from enum import StrEnum
from io import TextIOWrapper
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from gxsim.errors import ScenarioError
from gxsim.report.progress import without_progress
from gxsim.report.text.printable import printable_line
from gxsim.util.shell_command import check_not_masked

if TYPE_CHECKING:
    from gxsim.analysis.base.verdict import Verdict
    from gxsim.loader.case import Case


class VerdictLevel(StrEnum):
    """The mildest verdict on which a command exits with 1."""

    error = "error"
    warning = "warning"
    never = "never"


FILES_HELP = (
    "Snapshot, manifests, usage, traces, Model or Scenario: a file, folder, archive, - for standard input, or a "
    "bundled example such as gx. Repeatable."
)
SHAPES_HELP = (
    "Add nodes before any pod is placed: count=4,cpu=16,memory=64Gi, a machine type (m6i.xlarge,count=2) or a copy "
    "(like=NODE). Other keys: gpu, pods, storage, volumes, zone, name, price (per hour). Repeatable."
)

Files = Annotated[list[Path], typer.Option("--filename", "-f", metavar="PATH", help=FILES_HELP)]
MoreFiles = Annotated[list[Path] | None, typer.Option("--filename", "-f", metavar="PATH", help=FILES_HELP)]
ScenarioName = Annotated[
    str, typer.Argument(help="A Scenario file, or a bundled scenario such as gx/node-loss.", show_default=False)
]
Strict = Annotated[bool, typer.Option("--strict", help="Fail on invalid objects instead of skipping them.")]
NoAutoscaling = Annotated[
    bool, typer.Option("--no-autoscaling", help="Keep the cluster at its size: no node pool adds or replaces nodes.")
]
Shapes = Annotated[list[str] | None, typer.Option("--node-shape", metavar="SHAPE", help=SHAPES_HELP)]
Scheduler = Annotated[
    Path | None, typer.Option("--scheduler-config", metavar="FILE", help="Use this KubeSchedulerConfiguration.")
]
Variables = Annotated[
    list[str] | None,
    typer.Option("--set-var", metavar="NAME=VALUE", help="Substitute ${NAME} in manifests, like envsubst. Repeatable."),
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


def case_from(
    scenario: str,
    filename: list[Path] | None,
    node_shape: list[str] | None,
    set_var: list[str] | None,
    *,
    strict: bool,
    autoscaling: bool = True,
) -> Case:
    """Load the input of a command that takes a SCENARIO, files with ``-f``, or both. Raises ScenarioError."""
    from gxsim.analysis.inputs.case import resolve_case
    from gxsim.loader.scenario.kinds import CLUSTER, bundled_folder, find_scenario

    if not scenario and not filename:
        raise typer.BadParameter("give a scenario (see gxsim scenarios), -f FILE or --live")
    is_bundled = bool(scenario) and not Path(scenario).exists()
    inputs: list[str | Path] = [*filter(None, [scenario]), *(filename or ())]
    try:
        if is_bundled:
            find_scenario(scenario)  # raises with the nearest name
        return resolve_case(inputs, node_shape or (), variables_of(set_var), strict=strict, autoscaling=autoscaling)
    except ScenarioError as error:
        is_about_example = error.path in (scenario, CLUSTER) or error.path.startswith(str(bundled_folder()))
        if is_bundled and filename and is_about_example:
            error.add_note("A bundled scenario has its own cluster, so leave out -f. For yours, use gxsim lose.")
        raise


def variables_of(texts: list[str] | None) -> dict[str, str]:
    """Parse ``NAME=VALUE`` pairs. Raises ScenarioError."""
    pairs = [text.partition("=") for text in texts or ()]
    for name, equals, value in pairs:
        if not equals or not name.isidentifier():
            raise ScenarioError("--set-var", f"expected NAME=VALUE, got {name + equals!r}")
        check_not_masked("--set-var", f"{name}={value}")
    return {name: value for name, _, value in pairs}


def stopped_code(interrupt: KeyboardInterrupt) -> int:
    """Return the shell's exit code for the signal behind *interrupt*, SIGINT by default."""
    return 128 + int((interrupt.args or (signal.SIGINT,))[0])


def echo(*lines: str, err: bool = False) -> None:
    """Print *lines* with control characters escaped, to standard error if *err* is set."""
    text = "\n".join(map(printable_line, lines))
    with without_progress():
        typer.echo(text, err=err)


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


def verdict_exit_code(verdict: Verdict, fail_on: VerdictLevel | None, *, fails_by_default: bool) -> int:
    """Return the exit code for *verdict* under *fail_on*, or by the command's own condition if that is not given."""
    failures = {None: fails_by_default, VerdictLevel.error: verdict.is_error, VerdictLevel.warning: bool(verdict)}
    return int(failures.get(fail_on, False))
