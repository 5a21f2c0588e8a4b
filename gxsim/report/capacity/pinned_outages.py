"""Name what goes down in a failure however many nodes a plan has."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.pinned_outages import PinnedOutageRow
from gxsim.model.base.table import Table
from gxsim.report.capacity.names import join_names
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.text.formatting import plural
from gxsim.report.text.grid import keep_constant_columns
from gxsim.report.text.table_drawing import draw_table


def with_pinned_outages(
    answer: Answer, outages: Table[PinnedOutageRow] | None, *, is_asked: bool, fixes: Sequence[Fix] = ()
) -> Answer:
    """Add the *outages* to *answer*. If surviving a failure *is_asked* for, they get a block with their *fixes*."""
    if not outages:
        return answer
    names = join_names([outage.workload for outage in outages.records()], 44)
    details = answer.details
    grid = keep_constant_columns(draw_table(outages, "Down until repair", "workload", "failure", "why"))
    answer = replace(answer, details=lambda: [*details(), grid])
    if not is_asked:
        verb, owner = ("are", "their") if len(outages) > 1 else ("is", "its")
        outage = f"{names} {verb} down until repair if {owner} node fails; more nodes do not help."
        return replace(answer, foot=answer.foot + Foot(findings=[outage]))
    first = outages.records()[0]
    block = Block(
        title=f"{names}: {plural(len(outages), 'stays', 'stay')} down after a failure, however many nodes there are",
        why=f"Losing {first.failure} takes down {first.workload} until repair: {first.why}.",
        fixes=select_fixes(fixes, [Concern.PINNED_OUTAGE]),
    )
    headline = answer.headline + f" No number of nodes keeps {names} up in a failure."
    return replace(answer, headline=headline, blocks=[*answer.blocks, block])
