"""The options of a command that loads a cluster, changes it, and prints an answer about it."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import typer

from gxsim.cli.common.edits import Edits, with_edits
from gxsim.cli.common.loading import with_loading
from gxsim.cli.common.view import Command, View, with_view, wrapping
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import LoadOptions
lazy from gxsim.analysis.fixes.edits.revisions import apply_changes
lazy from gxsim.analysis.inputs.case import resolve_case
lazy from gxsim.loader.case import Case
lazy from gxsim.loader.scenario.kinds import CLUSTER, bundled_folder, find_scenario


class ClusterInput(NamedTuple):
    """A command's loading options and ``edits``. Names in the edits refer to the namespace of ``view``."""

    loading: LoadOptions
    edits: Edits
    view: View

    @property
    def changes(self) -> dict[str, Any]:
        """The edits as arguments of ``whatif``."""
        return self.edits.changes(self.view.in_namespace)

    def apply_edits(self, case: Case) -> Case:
        """Return *case* with the changes applied and rolled out."""
        if not self.edits.flags:
            return case
        return apply_changes(case, self.changes, self.loading.variables, strict=self.loading.strict)

    def load(self, files: Sequence[Path], **options: Any) -> Case:
        """Load *files* and apply the edits. *options* go to ``resolve_case``. Raises ScenarioError."""
        return self.apply_edits(resolve_case(files, self.loading, **options))

    def load_scenario(self, scenario: str, files: Sequence[Path] | None) -> Case:
        """Do the same for a command that takes a SCENARIO, *files* with ``-f``, or both."""
        if not scenario and not files:
            raise typer.BadParameter("give a scenario (see gxsim scenarios), -f FILE or --live")
        is_bundled = bool(scenario) and not Path(scenario).exists()
        paths: list[str | Path] = [*filter(None, [scenario]), *(files or ())]
        try:
            if is_bundled:
                find_scenario(scenario)  # raises with the nearest name
            case = resolve_case(paths, self.loading)
        except ScenarioError as error:
            is_about_example = error.path in (scenario, CLUSTER) or error.path.startswith(str(bundled_folder()))
            if is_bundled and files and is_about_example:
                error.add_note("A bundled scenario has its own cluster, so leave out -f. For yours, use gxsim lose.")
            raise
        return self.apply_edits(case)


def with_cluster_input(*, without: Sequence[str] = (), **view_options: Any) -> Callable[[Command], Command]:
    """Return a decorator that joins ``with_loading``, ``with_view`` and ``with_edits``, and takes their arguments.

    The command receives ``inputs`` and ``view``.
    """

    def decorate(command: Command) -> Command:
        @wrapping(command, without="inputs")
        def run(**arguments: Any) -> None:
            inputs = ClusterInput(arguments.pop("loading"), arguments.pop("edits"), arguments["view"])
            command(**arguments, inputs=inputs)

        return with_loading(without=without)(with_view(**view_options)(with_edits(run)))

    return decorate
