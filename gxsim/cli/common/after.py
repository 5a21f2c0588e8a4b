"""The options about the cluster after a failure or a change: ``--by``, ``--sort-by``, and the snapshot of ``--out``."""

from collections.abc import Mapping
from typing import Annotated, NamedTuple

import typer

from gxsim.cli.common.view import View
from gxsim.util.output_folder import OutputFolder
lazy from gxsim.analysis.base.result import CommandResult
lazy from gxsim.analysis.failures.after.final_state import HasFinalState
lazy from gxsim.commands.report.folder_contents import after_file, build_plan_contents
lazy from gxsim.loader.case import Case
lazy from gxsim.report.capacity.totals_change import with_totals_change
lazy from gxsim.report.common.answer import Answer
lazy from gxsim.report.page.files import list_inputs

KEYS_HELP = "pool, node, zone, namespace, workload, application or a label. A second key subdivides: pool,team."
By = Annotated[
    str,
    typer.Option(metavar="KEY[,KEY]", help=f"Compare capacity before and after, by {KEYS_HELP}", show_default=False),
]
SortBy = Annotated[
    str,
    typer.Option(metavar="COLUMN", help="Sort the totals by this column. The largest come first.", show_default=False),
]
AFTER_HELP = "Save the changed cluster as after.json, and the fixes as plan.yaml."


class AfterOptions(NamedTuple):
    """The options about the cluster afterwards, which is built only if one is given."""

    by: str
    sort_by: str
    out: OutputFolder | None

    @property
    def wants_totals(self) -> bool:
        return bool(self.by or self.sort_by)

    def __bool__(self) -> bool:
        return self.wants_totals or self.out is not None

    def apply(self, answer: Answer, result: HasFinalState, view: View) -> tuple[Answer, dict[str, str]]:
        """Return *answer* with the totals, and the text of the snapshot by its name. Raises ScenarioError."""
        if not self:
            return answer, {}
        final = result.final_state
        if self.wants_totals:
            answer = with_totals_change(answer, final.compare(self.by, namespace=view.namespace, sort_by=self.sort_by))
        if self.out is None:
            return answer, {}
        return answer, after_file(final)


def write_changed_cluster(
    result: CommandResult, case: Case, snapshot: Mapping[str, str], out: OutputFolder
) -> list[str]:
    """Write the *snapshot* and the plan for *result*, which ends with *case*. Return lines on how to use them."""
    plan = build_plan_contents(result, case, out.path)
    out.write({**snapshot, **plan.texts}, list_inputs(case))
    return [*(f"Written: {out.path / name}" for name in snapshot), *plan.instructions]
