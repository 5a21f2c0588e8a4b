"""``--out`` and the options that name an output file. Both are checked before a command loads or simulates."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, wrapping
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.options import current_render_options, is_excluded
from gxsim.util.atomic_write import check_output_file
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import list_applied_paths
lazy from gxsim.loader.files.files import is_manifest_file

# The parameters that name a file to write, in any command. The baseline and the history of bench are read as well.
OUTPUT_FILES = (
    *("badge", "benchmark_bigger", "benchmark_smaller", "code_quality", "junit", "markdown", "metrics"),
    *("openmetrics", "patches", "plot", "sarif"),
)
# The parameters that name input as text, because it may also be a bundled example.
TEXT_INPUTS = ("files", "path", "record", "scenario")


def with_output_folder(help_text: str, names: Sequence[str] = ()) -> Callable[[Command], Command]:
    """Return a decorator that turns the parameter ``out`` into the option ``--out``.

    The command receives an OutputFolder in which writing the files *names* loses nothing, or else None.
    """
    declaration = typer.Option("--out", metavar="FOLDER", help=help_text)

    def decorate(command: Command) -> Command:
        @wrapping(command)
        def run(*, out: Annotated[Path | None, declaration] = None, **arguments: Any) -> None:
            folder = None
            if out is not None:
                folder = OutputFolder(out, tuple(_list_named_inputs(arguments)))
                folder.check(names)
            command(**arguments, out=folder)

        return run

    return decorate


def with_checked_output_files(command: Command) -> Command:
    """Make *command* reject an output file that cannot be written or is input."""

    @wrapping(command)
    def run(**arguments: Any) -> None:
        for file in filter(None, map(arguments.get, OUTPUT_FILES)):
            inputs = list(_list_named_inputs(arguments))
            check_output_file(file, [*inputs, file] if _is_read_with(file, inputs) else inputs)
        command(**arguments)

    return run


def _is_read_with(file: Path, inputs: Sequence[Path]) -> bool:
    """Return True if *file* is a manifest in one of the folders among *inputs*."""
    is_inside = any(file.resolve().is_relative_to(path.resolve()) for path in inputs if path.is_dir())
    return is_inside and is_manifest_file(file) and not is_excluded(file)


def _list_named_inputs(arguments: Mapping[str, Any]) -> Iterator[Path]:
    """Yield the files and folders that the *arguments* of a command name as input."""
    yield from current_render_options().values
    if inputs := arguments.get("inputs"):
        arguments = {**arguments, "apply": inputs.edits.given["apply"], "loading": inputs.loading}
    for name, value in arguments.items():
        if isinstance(value, LoadOptions):
            value = list(value.keywords.values())
        for item in filter(None, value if isinstance(value, list) else [value]):
            if name == "apply":
                yield from list_applied_paths(item)
                yield from list_applied_paths(str(item).rsplit("@", 1)[0])  # forecast takes PATH@DATE
            elif name in TEXT_INPUTS or (isinstance(item, Path) and name not in OUTPUT_FILES):
                yield Path(item)
