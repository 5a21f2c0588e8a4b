"""The options that say which files are read, and how charts and GitOps repositories are rendered."""

import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated, Any

import typer

from gxsim.cli.common.output import echo
from gxsim.cli.common.view import Command, parameters_of, wrapping
from gxsim.errors import ScenarioError
from gxsim.loader.render.options import use_render_options
from gxsim.loader.render.path_patterns import exclusions_for
from gxsim.loader.render.unrendered import collect_fetchable
from gxsim.util.shell_command import mask_command_line

Exclude = Annotated[
    list[str] | None,
    typer.Option(metavar="PATTERN", help="Files or folders to leave out, such as samples or '*.jsonnet'. Repeatable."),
]


def _declarations(
    values: Annotated[
        list[Path] | None, typer.Option(metavar="FILE", help="Helm values file for the charts in -f. Repeatable.")
    ] = None,
    release: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="What a chart in -f is installed as: [CHART=]NAMESPACE[/NAME]. Repeatable."),
    ] = None,
    fetch_charts: Annotated[
        bool, typer.Option("--fetch-charts", help="Download the remote charts and bases that the chart cache lacks.")
    ] = False,
    destination: Annotated[
        str, typer.Option(metavar="NAME", help="The cluster to use if Argo CD deploys to several.", show_default=False)
    ] = "",
) -> None:
    """Declare the options."""


def with_rendering(command: Command) -> Command:
    """Add the rendering options that *command* does not declare itself. They apply to all that it loads."""
    parameters = parameters_of(command)
    added = {name: option for name, option in parameters_of(_declarations).items() if name not in parameters}

    @wrapping(command, *added.values())
    def run(**arguments: Any) -> None:
        given = {name: arguments.pop(name) for name in added}
        given["releases"] = given.pop("release", None)
        with use_render_options(**{name: value for name, value in given.items() if value}), _suggest_fetching():
            command(**arguments)

    return run


def with_exclusions(command: Command) -> Command:
    """Add ``--exclude``, unless *command* declares it. It applies to all folders and archives it reads."""
    if "exclude" in parameters_of(command):
        return command

    @wrapping(command)
    def run(*, exclude: Exclude = None, **arguments: Any) -> None:
        paths = [path for value in arguments.values() for path in (value if isinstance(value, list) else [value])]
        with use_render_options(excluded=exclusions_for(exclude or (), paths)):
            command(**arguments)

    return run


@contextmanager
def _suggest_fetching() -> Iterator[None]:
    """If the command lacks charts, end its error or its output with the command line that downloads them."""
    words = ["gxsim", *mask_command_line(sys.argv[1:]), "--fetch-charts"]
    line = f"To download what is missing: {shlex.join(words)}"
    with collect_fetchable() as fetchable:
        try:
            yield
        except ScenarioError as error:
            if fetchable:
                error.add_note(line)
                fetchable.clear()
            raise
        finally:
            if fetchable:
                echo(line, err=True)
