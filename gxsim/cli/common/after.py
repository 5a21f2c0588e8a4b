"""The options about the cluster after a failure or a change: ``--by``, ``--sort-by``, and the snapshot of ``--out``."""

from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer

from gxsim.cli.common.advice import check_out_folder
from gxsim.cli.common.view import View

if TYPE_CHECKING:
    from gxsim.analysis.after.final_state import HasFinalState
    from gxsim.report.common.answer import Answer

KEYS_HELP = "pool, node, zone, namespace, workload, application or a label. A second key subdivides: pool,team."
By = Annotated[
    str,
    typer.Option(metavar="KEY[,KEY]", help=f"Compare capacity before and after, by {KEYS_HELP}", show_default=False),
]
SortBy = Annotated[
    str,
    typer.Option(metavar="COLUMN", help="Sort the totals by this column. The largest come first.", show_default=False),
]
AfterFolder = Annotated[
    Path | None,
    typer.Option(
        "--out",
        metavar="FOLDER",
        help="Save the changed cluster as after.json, and the fixes as plan.yaml.",
        callback=check_out_folder,
    ),
]


class AfterOptions(NamedTuple):
    """The options about the cluster afterwards, which is built only if one is given."""

    by: str
    sort_by: str
    out: Path | None

    @property
    def wants_totals(self) -> bool:
        return bool(self.by or self.sort_by)

    def __bool__(self) -> bool:
        return self.wants_totals or self.out is not None

    def apply(self, answer: Answer, result: HasFinalState, view: View) -> tuple[Answer, list[Path]]:
        """Add the totals to *answer*, and write the snapshot. Return the answer and the files. Raises ScenarioError."""
        if not self:
            return answer, []
        final = result.final_state
        if self.wants_totals:
            from gxsim.report.capacity.totals_change import with_totals_change

            answer = with_totals_change(answer, final.compare(self.by, namespace=view.namespace, sort_by=self.sort_by))
        if self.out is None:
            return answer, []
        from gxsim.commands.report.write import write_after

        return answer, write_after(final, self.out)
