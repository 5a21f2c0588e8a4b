"""The options that say how a command loads its input."""

from collections.abc import Callable, Sequence
from inspect import Parameter
from typing import Annotated, Any

import typer

from gxsim.cli.common.view import Command, with_options
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import DEFAULT_OPTIONS, LoadFlag, LoadOptions
from gxsim.util.shell_command import check_not_masked


def with_loading(*, without: Sequence[str] = ()) -> Callable[[Command], Command]:
    """Return a decorator that adds the flags of ``LoadOptions``, *without* those of these fields.

    The command receives the record as ``loading``.
    """
    options = [_declare(name, flag) for name, flag in LoadOptions.list_flags().items() if name not in without]
    return lambda command: with_options(command, options, "loading", _read_options)


def _declare(name: str, flag: LoadFlag) -> Parameter:
    kind: Any = bool if flag.kind is bool else flag.kind | None
    annotation = Annotated[kind, typer.Option(flag.name, metavar=flag.metavar, help=flag.help)]
    return Parameter(name, Parameter.KEYWORD_ONLY, default=False if kind is bool else None, annotation=annotation)


def _read_options(**values: Any) -> LoadOptions:
    """Turn the *values* of the flags into the record. Raises ScenarioError."""
    given = {name: value for name, value in values.items() if value is not None and value is not False}
    for name, value in given.items():
        if value is True:
            given[name] = not getattr(DEFAULT_OPTIONS, name)
    given["variables"] = _parse_variables(given.get("variables", ()))
    return LoadOptions(**given)


def _parse_variables(texts: Sequence[str]) -> dict[str, str]:
    pairs = [text.partition("=") for text in texts]
    for name, equals, value in pairs:
        if not equals or not name.isidentifier():
            raise ScenarioError("--set-var", f"expected NAME=VALUE, got {name + equals!r}")
        check_not_masked("--set-var", f"{name}={value}")
    return {name: value for name, _, value in pairs}
