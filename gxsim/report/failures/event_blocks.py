"""The blocks of ``survive``, ``lose`` and ``drain`` for the fixes that belong to no risk."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.advice.risk_fixes import NODE_POOLS, OTHER_ORDERS, PENDING_PODS
from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.runs.races import Outcome, race_objects
from gxsim.model.base.table import Table
from gxsim.report.common.block import Block
from gxsim.report.failures.races import ORDER_MATTERS
from gxsim.report.text.formatting import listed

MAX_NAMES = 3


def build_block(fixes: Sequence[Fix], subject: str, title: str, why: str) -> Iterator[Block]:
    """Yield a block for those of *fixes* that are for *subject*, if there are any."""
    if rows := select_fixes(fixes, [subject]):
        yield Block(title=title, why=why, fixes=rows)


def build_pending_block(fixes: Sequence[Fix], when: str) -> Iterator[Block]:
    """Yield the block on the pods that find no node. *when* is a phrase such as "if a node fails"."""
    why = "The remaining nodes cannot take all pods that have to move."
    return build_block(fixes, PENDING_PODS, f"Some pods stay Pending {when}", why)


def build_event_blocks(fixes: Sequence[Fix], races: Table) -> Iterator[Block]:
    """Yield the blocks on Pending pods, on node pools, and on what only the other orders of *races* take down."""
    yield from build_pending_block(fixes, "after the failure")
    yield from build_block(fixes, NODE_POOLS, "Node pools: may add no node", "Some pods wait for a new node.")
    services = race_objects(races.where(lambda race: not race["value"]), Outcome.GOES_DOWN)
    title = f"{listed(services, MAX_NAMES)}: may go down in another scheduling order"
    yield from build_block(fixes, OTHER_ORDERS, title, f"Pods compete for the remaining capacity. {ORDER_MATTERS}")
