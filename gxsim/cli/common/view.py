"""The output options, which have the same names and meaning in every command."""

import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum
from functools import wraps
from typing import Annotated, Any, NamedTuple

import typer

from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.options import current_render_options, prefer_namespace
from gxsim.report.text.name_lists import ALL_NAMES, NameLists, use_name_lists
from gxsim.util.shell_command import command_words

Command = Callable[..., None]

FORMATS_HELP = (
    "Output format: table (default), wide (all rows, columns and names), markdown, json, yaml, csv, "
    "rows (JSON with one object per row)"
)
NAMESPACE_HELP = "Report on this namespace and resolve names in it. The whole cluster is still simulated."
TABLE_HELP = "Print only this table, with -o csv, json, yaml or rows."
VERBOSE_HELP = "Add details and assumptions. With -o wide, nothing is shortened."
VERBOSE_NAMES = 12  # of each list in the answer


class Format(StrEnum):
    """An output format."""

    table = "table"
    wide = "wide"
    json = "json"
    yaml = "yaml"
    csv = "csv"
    markdown = "markdown"
    rows = "rows"


class View(NamedTuple):
    """How the user wants to see an answer. ``output`` is a Format, or an extra format of the command."""

    output: str = Format.table
    table: str = ""
    namespace: str = ""
    quiet: bool = False
    verbose: bool = False
    input_options: tuple[str, ...] = ()  # the options that selected the cluster, repeated in a suggested command

    def in_namespace(self, name: str) -> str:
        """Prefix *name*, such as ``web`` or ``deploy/web``, with the namespace of ``-n``, unless it has its own.

        A field or a value may follow the name, as in ``web=3``.
        """
        has_namespace = re.split("[:=]", name)[0].count("/") >= 2 or name.startswith(f"{self.namespace}/")
        if not name or not self.namespace or has_namespace:
            return name
        return f"{self.namespace}/{name}"

    def with_changes(self, changes: Mapping[str, Sequence[object]]) -> View:
        """Add the options in *changes* to ``input_options``, with the ``-n`` that their names are resolved in."""
        if not any(changes.values()):
            return self
        words = command_words([], {**changes, "-n": [self.namespace]})[1:]
        return self._replace(input_options=(*self.input_options, *words))

    def choose_name_lists(self, *, has_selector: bool = False) -> NameLists | None:
        """Decide how many names the lists of a terminal report show. Other formats keep their own limits.

        ``-n`` asks for all names but those of nodes, and a node selector for those of nodes.
        """
        if self.quiet or not self.is_terminal:
            return None
        if self.output == Format.wide:
            return NameLists(ALL_NAMES, ALL_NAMES)
        count = VERBOSE_NAMES if self.verbose else 0
        return NameLists(ALL_NAMES if self.namespace else count, ALL_NAMES if has_selector else count)

    @property
    def is_data(self) -> bool:
        """Return True if the output is meant for a program."""
        return self.output in (Format.json, Format.yaml, Format.csv, Format.rows)

    @property
    def shows_fixes(self) -> bool:
        """Return True if a person gets the whole report."""
        return not (self.quiet or self.is_data)

    @property
    def is_terminal(self) -> bool:
        """Return True if the output is text for a terminal."""
        return self.output in (Format.table, Format.wide)

    @property
    def is_default_screen(self) -> bool:
        """Return True if only the default screen or its verdict is printed. ``--out`` and ``--advise`` ask for more."""
        return self.output == Format.table and not (self.verbose or self.table)


def with_view(
    *, more_formats: tuple[str, ...] = (), formats_help: str = "", has_namespaces: bool = True
) -> Callable[[Command], Command]:
    """Return a decorator that adds ``-o``, ``--table``, ``-n``, ``-q`` and ``-v`` to a command.

    The command receives them as ``view``. *more_formats* are further values of ``-o``, which *formats_help* describes.
    """
    formats: Any = StrEnum("Format", [*Format, *more_formats]) if more_formats else Format
    output_help = "; ".join(filter(None, (FORMATS_HELP, formats_help)))
    options = [
        option("output", formats, formats.table, "-o", f"{output_help}."),
        option("table", str, "", "", TABLE_HELP),
        option("quiet", bool, False, "-q", "Print only the verdict. Caveats about the input go to stderr."),
        option("verbose", bool, False, "-v", VERBOSE_HELP),
    ]
    if has_namespaces:
        options.insert(0, option("namespace", str, "", "-n", NAMESPACE_HELP))

    def decorate(command: Command) -> Command:
        @wraps(command)
        def with_input_options(*, view: View, **arguments: Any) -> None:
            lists = view.choose_name_lists(has_selector=bool(arguments.get("selector")))
            with prefer_namespace(view.namespace), use_name_lists(lists):
                command(**arguments, view=view._replace(input_options=_input_options(arguments)))

        return with_options(with_input_options, options, "view", _make_view)

    return decorate


def with_options(
    command: Command, options: Sequence[inspect.Parameter], name: str, make: Callable[..., Any]
) -> Command:
    """Add *options* to *command*. Their values go to *make*, and its result to the command's keyword *name*."""

    @wrapping(command, *options, without=name)
    def run(**arguments: Any) -> None:
        arguments[name] = make(**{parameter.name: arguments.pop(parameter.name) for parameter in options})
        if name == "edits" and "view" in arguments:
            arguments["view"] = arguments["view"].with_changes(arguments["edits"].options)
        command(**arguments)

    return run


def wrapping(command: Command, *options: inspect.Parameter, without: str = "") -> Callable[[Command], Command]:
    """Return a decorator for a wrapper of *command*, which then has its help and its parameters, *without* one.

    The *options* and the wrapper's own keywords are added, or replace the parameters of their names.
    """

    def decorate(run: Command) -> Command:
        keywords = [entry for entry in inspect.signature(run).parameters.values() if entry.kind is entry.KEYWORD_ONLY]
        parameters = parameters_of(command) | {entry.name: entry for entry in (*options, *keywords)}
        parameters.pop(without, None)
        set_parameters(wraps(command)(run), list(parameters.values()))
        return run

    return decorate


def parameters_of(command: Callable[..., object]) -> dict[str, inspect.Parameter]:
    """Return the parameters of *command* as keywords, with their annotations resolved."""
    # A wrapper inherits the signature, but not annotations that were assigned.
    parameters = inspect.signature(command, eval_str=True).parameters
    return {name: parameter.replace(kind=parameter.KEYWORD_ONLY) for name, parameter in parameters.items()}


def set_parameters(command: Command, parameters: Sequence[inspect.Parameter]) -> None:
    """Declare the *parameters* from which Typer builds the options of *command*."""
    command.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    command.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}


def option(name: str, kind: Any, default: Any, short: str, text: str) -> inspect.Parameter:
    """Declare the option *name* of type *kind*. *text* is its help."""
    spellings = filter(None, (f"--{name.replace('_', '-')}", short))
    declared = typer.Option(*spellings, help=text, show_default=False)
    return inspect.Parameter(
        name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=Annotated[kind, declared]
    )


def _input_options(arguments: dict[str, Any]) -> tuple[str, ...]:
    """Rebuild the options, such as ``-f FILE``, that give another command the same input as these *arguments*."""
    clusters = arguments.get("clusters") or ()  # several are alternatives, which -f would merge
    loading: LoadOptions = arguments.get("loading") or LoadOptions()
    options = {
        "-f": [
            arguments.get("scenario"),
            *(clusters if len(clusters) == 1 else ()),
            *(arguments.get("filename") or ()),
        ],
        **loading.flags,
        **current_render_options().flags,
    }
    return (*command_words([], options)[1:], *([] if loading.autoscaling else ["--no-autoscaling"]))


def _make_view(**options: Any) -> View:
    view = View(**options)
    if view.table and not view.is_data:
        raise typer.BadParameter("--table needs -o csv, json, yaml or rows")
    return view
