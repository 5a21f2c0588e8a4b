"""Name what goes down in a failure however many nodes a plan has."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.pinned_outages import PINNED_OUTAGES
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Block
from gxsim.report.text.formatting import plural
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.sentences import gxsim_command


def with_pinned_outages(answer: Answer, outages: Table | None, *, is_asked: bool, fixes: Sequence[Fix] = ()) -> Answer:
    """Add the *outages* to *answer*. If surviving a failure *is_asked* for, they get a block with their *fixes*."""
    if not outages:
        return answer
    names = join_names(list(outages.columns["workload"]), 44)
    details = answer.details
    answer = replace(answer, details=lambda: [*details(), _outage_grid(outages)])
    if not is_asked:
        outage = f"A failure can take down {names} until repair, however many nodes there are; "
        sentence = Essential(outage, gxsim_command("survive"), " ranks such outages.")
        return replace(answer, foot=replace(answer.foot, checked=[*answer.foot.checked, sentence]))
    first = next(outages.rows())
    block = Block(
        title=f"{names}: {plural(len(outages), 'stays', 'stay')} down after a failure, however many nodes there are",
        why=f"Losing {first['failure']} takes down {first['workload']} until repair: {first['why']}.",
        fixes=select_fixes(fixes, [Concern.PINNED_OUTAGE]),
    )
    headline = answer.headline + f" No number of nodes keeps {names} up in a failure."
    return replace(answer, headline=headline, blocks=[*answer.blocks, block])


def _outage_grid(outages: Table) -> Grid:
    rows = tuple(row(outage["workload"], outage["failure"], outage["why"]) for outage in outages.rows())
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Workload", "Goes down with", "Why"))
    return Grid(name=PINNED_OUTAGES.name, title="Down until repair", columns=columns, rows=rows)
