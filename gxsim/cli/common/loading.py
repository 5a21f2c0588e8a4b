"""The options that say how a command loads its input."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Annotated

import typer

from gxsim.analysis.inputs.load_options import LoadOptions
from gxsim.cli.common.view import Command, parameters_of, with_options
from gxsim.errors import ScenarioError
from gxsim.util.shell_command import check_not_masked
lazy from gxsim.analysis.inputs.case import resolve_case
lazy from gxsim.loader.case import Case
lazy from gxsim.loader.scenario.kinds import CLUSTER, bundled_folder, find_scenario

SHAPES_HELP = (
    "Add nodes before any pod is placed: count=4,cpu=16,memory=64Gi, a machine type (m6i.xlarge,count=2) or a copy "
    "(like=NODE). Other keys: gpu, pods, storage, volumes, zone, name, price (per hour). Repeatable."
)
VARIABLES_HELP = "Substitute ${NAME} in manifests, like envsubst. Repeatable."
NO_AUTOSCALING_HELP = "Keep the cluster at its size: no node pool adds or replaces nodes."

Scheduler = Annotated[
    Path | None, typer.Option("--scheduler-config", metavar="FILE", help="Use this KubeSchedulerConfiguration.")
]


def _read_options(
    node_shape: Annotated[list[str] | None, typer.Option("--node-shape", metavar="SHAPE", help=SHAPES_HELP)] = None,
    scheduler_config: Scheduler = None,
    set_var: Annotated[list[str] | None, typer.Option("--set-var", metavar="NAME=VALUE", help=VARIABLES_HELP)] = None,
    strict: Annotated[bool, typer.Option("--strict", help="Fail on invalid objects instead of skipping them.")] = False,
    no_autoscaling: Annotated[bool, typer.Option("--no-autoscaling", help=NO_AUTOSCALING_HELP)] = False,
) -> LoadOptions:
    """Declare the options, and turn their values into the record. Raises ScenarioError."""
    variables = _parse_variables(set_var or ())
    return LoadOptions(node_shape or (), scheduler_config, variables, strict=strict, autoscaling=not no_autoscaling)


def with_loading(*, without: Sequence[str] = ()) -> Callable[[Command], Command]:
    """Return a decorator that adds the loading options, *without* these. The command receives them as ``loading``."""
    options = [option for name, option in parameters_of(_read_options).items() if name not in without]
    return lambda command: with_options(command, options, "loading", _read_options)


def load_scenario(scenario: str, files: Sequence[Path] | None, loading: LoadOptions) -> Case:
    """Load the input of a command that takes a SCENARIO, *files* with ``-f``, or both. Raises ScenarioError."""
    if not scenario and not files:
        raise typer.BadParameter("give a scenario (see gxsim scenarios), -f FILE or --live")
    is_bundled = bool(scenario) and not Path(scenario).exists()
    inputs: list[str | Path] = [*filter(None, [scenario]), *(files or ())]
    try:
        if is_bundled:
            find_scenario(scenario)  # raises with the nearest name
        return resolve_case(inputs, loading)
    except ScenarioError as error:
        is_about_example = error.path in (scenario, CLUSTER) or error.path.startswith(str(bundled_folder()))
        if is_bundled and files and is_about_example:
            error.add_note("A bundled scenario has its own cluster, so leave out -f. For yours, use gxsim lose.")
        raise


def _parse_variables(texts: Sequence[str]) -> dict[str, str]:
    pairs = [text.partition("=") for text in texts]
    for name, equals, value in pairs:
        if not equals or not name.isidentifier():
            raise ScenarioError("--set-var", f"expected NAME=VALUE, got {name + equals!r}")
        check_not_masked("--set-var", f"{name}={value}")
    return {name: value for name, _, value in pairs}
