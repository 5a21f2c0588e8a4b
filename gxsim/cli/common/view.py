"""The options that say how an answer is printed: the same names with the same meaning in every command."""

import inspect
from collections.abc import Callable, Sequence
from enum import StrEnum
from functools import wraps
from typing import Annotated, Any, NamedTuple, get_type_hints

import typer

from gxsim.util.shell_command import command_words

Command = Callable[..., None]


class Format(StrEnum):
    """How an answer is printed."""

    table = "table"
    wide = "wide"
    json = "json"
    yaml = "yaml"
    csv = "csv"
    markdown = "markdown"
    rows = "rows"


class View(NamedTuple):
    """What the user wants to see of an answer. ``output`` is a Format, or a further one of the command."""

    output: str = Format.table
    table: str = ""
    namespace: str = ""
    quiet: bool = False
    verbose: bool = False
    input_options: tuple[str, ...] = ()  # the options that selected the cluster, repeated in a suggested command

    def in_namespace(self, name: str) -> str:
        """The *name* of an object, as ``web`` or ``deploy/web``, with the namespace of ``-n`` before it."""
        is_whole = not (name and self.namespace) or name.startswith(f"{self.namespace}/")
        return name if is_whole else f"{self.namespace}/{name}"

    @property
    def is_data(self) -> bool:
        """Whether a program reads the output."""
        return self.output in (Format.json, Format.yaml, Format.csv, Format.rows)

    @property
    def is_terminal(self) -> bool:
        """Whether the output is text and tables for a terminal."""
        return self.output in (Format.table, Format.wide)


NAMESPACE_HELP = (
    "Simulate the whole cluster, and answer for this namespace and what belongs to none; names are looked up in it."
)
FORMATS_HELP = "How to print. wide: all columns, each row in one line; rows: JSON with one object for each row"


def with_view(
    *, more_formats: tuple[str, ...] = (), formats_help: str = "", has_namespaces: bool = True
) -> Callable[[Command], Command]:
    """Give a command ``-o``, ``--json``, ``--table``, ``-n``, ``-q`` and ``-v``, as its argument ``view``."""
    formats: Any = StrEnum("Format", [*Format, *more_formats]) if more_formats else Format
    options = [
        option("output", formats, formats.table, "-o", "; ".join(filter(None, (FORMATS_HELP, formats_help))) + "."),
        option("json", bool, False, "", "Short for -o json."),
        option("table", str, "", "", "Only this table of -o csv, json, yaml or rows; csv has the main one otherwise."),
        *[option("namespace", str, "", "-n", NAMESPACE_HELP)] * has_namespaces,
        option("quiet", bool, False, "-q", "The answer only; of a scenario with expectations, their verdict."),
        option("verbose", bool, False, "-v", "All details, and every object that is not modelled or assumed."),
    ]

    def decorate(command: Command) -> Command:
        @wraps(command)
        def with_input_options(*, view: View, **arguments: Any) -> None:
            command(**arguments, view=view._replace(input_options=_input_options(arguments)))

        return with_options(with_input_options, options, "view", _view)

    return decorate


def _input_options(arguments: dict[str, Any]) -> tuple[str, ...]:
    options = {
        "-f": [*filter(None, [arguments.get("scenario")]), *(arguments.get("filename") or ())],
        "--node-shape": arguments.get("node_shape"),
        "--scheduler-config": [arguments.get("scheduler_config")],
        "--set-var": arguments.get("set_var"),
    }
    return command_words([], options)[1:]


def with_options(
    command: Command, options: Sequence[inspect.Parameter], name: str, make: Callable[..., Any]
) -> Command:
    """*command* with *options*; it gets what *make* returns for their values as its keyword *name*."""

    @wraps(command)
    def with_values(**arguments: Any) -> None:
        value = make(**{one.name: arguments.pop(one.name) for one in options})
        command(**arguments, **{name: value})

    hints, own = get_type_hints(command, include_extras=True), inspect.signature(command).parameters.values()
    parameters = [*(one.replace(annotation=hints[one.name]) for one in own if one.name != name), *options]
    with_values.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    with_values.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return with_values


def option(name: str, kind: Any, default: Any, short: str, text: str) -> inspect.Parameter:
    """The option *name* of the type *kind*, with its *short* name and the *text* of its help."""
    declared = typer.Option(*filter(None, (f"--{name.replace('_', '-')}", short)), help=text, show_default=False)
    return inspect.Parameter(
        name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=Annotated[kind, declared]
    )


def _view(*, output: str, json: bool, **others: Any) -> View:
    view = View(Format.json if json else output, **others)
    if view.table and not view.is_data:
        raise typer.BadParameter("--table chooses among the tables of -o csv, json, yaml or rows; add one of these")
    return view
